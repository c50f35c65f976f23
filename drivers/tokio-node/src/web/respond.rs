//! Handles HTTP requests from browsers.

use std::net::SocketAddr;
use std::sync::Arc;

use bitcraps_host::Links;
use bitcraps_host::api::{Answer, Body};
use bitcraps_host::net::tcp::{ConnectionLimiter, Limits, endpoint_of};
use bitcraps_protocol::chain::Genesis;
use bytes::Bytes;
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::header::{
    ACCEPT_ENCODING, ALLOW, CACHE_CONTROL, CONNECTION, CONTENT_ENCODING, CONTENT_SECURITY_POLICY,
    CONTENT_TYPE, ETAG, HeaderMap, HeaderName, HeaderValue, IF_NONE_MATCH, LOCATION,
    REFERRER_POLICY, SEC_WEBSOCKET_ACCEPT, SEC_WEBSOCKET_KEY, SEC_WEBSOCKET_VERSION, UPGRADE, VARY,
    X_CONTENT_TYPE_OPTIONS,
};
use hyper::{Method, Request, Response, StatusCode, Version};
use serde::Serialize;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;

use super::files::{self, File};
use super::guard::{AllowedHosts, may_link, single_header};
use super::proxy::{ProxyMonitor, TrustedProxies, WrongHeader, looks_nearby};
use super::routes::{PageRoute, Routes, Sender};
use super::{Client, link};
use crate::tcp::until;

const LINK: &str = "/link";
const NETWORK: &str = "/network.json";
/// The content security policy, which `index.html` repeats for static hosts. Code and data come only
/// from this origin. WebSockets may go anywhere, because tickets and peers name their addresses.
pub(super) const POLICY: &str = "default-src 'none'; script-src 'self' 'wasm-unsafe-eval'; style-src 'self'; \
    img-src 'self' data: blob:; media-src 'self'; font-src 'self'; manifest-src 'self'; \
    connect-src 'self' ws: wss:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

pub(super) type HttpResponse = Response<Full<Bytes>>;

pub(super) struct Site {
    links: Links,
    hosts: AllowedHosts,
    proxies: TrustedProxies,
    monitor: ProxyMonitor,
    limits: Arc<Limits>,
    /// Limits WebSockets by client address.
    limiter: ConnectionLimiter,
    network: Bytes,
    /// `None` if the page is served without a node's API.
    routes: Option<Routes>,
}

/// The network details that a page without a ticket needs.
#[derive(Serialize)]
struct Network {
    network: String,
    /// Empty if the network is private. Its members have the name from their tickets.
    name: String,
    work_bits: u8,
    /// Another address for browsers that open no WebSocket to an IP address.
    #[serde(skip_serializing_if = "Option::is_none")]
    local_name: Option<String>,
}

impl Site {
    pub(super) fn new(
        links: Links,
        genesis: &Genesis,
        is_private: bool,
        hosts: AllowedHosts,
        proxies: TrustedProxies,
        limits: Limits,
        routes: Option<Routes>,
    ) -> Self {
        let network = serde_json::to_vec(&Network {
            network: genesis.network().to_string(),
            name: if is_private { String::new() } else { genesis.name.to_string() },
            work_bits: genesis.proof_of_work_bits,
            local_name: routes.as_ref().map(Routes::local_name),
        });
        let network = network.expect("names are plain data").into();
        // A proxy may expose the page to the internet, where anybody could use up the guesses.
        if let (TrustedProxies::None, Some(routes)) = (&proxies, &routes) {
            routes.offer_short_codes();
        }
        let limiter = ConnectionLimiter::new(limits.inbound, limits.inbound_per_source);
        let (monitor, limits) = (ProxyMonitor::new(links.clone()), Arc::new(limits));
        Self { links, hosts, proxies, monitor, limits, limiter, network, routes }
    }

    pub(super) async fn answer(&self, request: Request<Incoming>, client: Client) -> HttpResponse {
        let (headers, peer) = (request.headers(), client.source.ip());
        if self.hosts.is_public_page(headers) {
            self.monitor.public_request(headers, peer);
        }
        let host = match self.hosts.host(request.headers()) {
            Ok(host) => host.to_owned(),
            Err(why) => {
                self.monitor.refused(&self.proxies, WrongHeader::Host, headers, peer);
                return error_response(StatusCode::MISDIRECTED_REQUEST, why);
            }
        };
        let path = self.hosts.route(request.uri().path());
        if let (&Method::POST, Some(routes)) = (request.method(), &self.routes)
            && let Some(route) = PageRoute::of(path)
        {
            let sender = Sender {
                source: self.proxies.client(headers, peer),
                is_own_page: self.hosts.is_own_page(headers, &host),
                is_local: self.monitor.is_local(headers, peer),
                is_nearby: looks_nearby(headers, &host, peer),
            };
            let answer = routes.answer(route, request, sender).await;
            return json_response(answer.unwrap_or_else(Answer::from));
        }
        if !matches!(*request.method(), Method::GET | Method::HEAD) {
            return method_not_allowed();
        }
        let target = request.uri().path_and_query().map_or("", |target| target.as_str());
        if let Some(page) = bitcraps_api::link::redirect(target) {
            return redirect(&page);
        }
        if let Some(code) = short_code(path).filter(|_| looks_nearby(headers, &host, peer)) {
            return redirect(&format!("/#code={code}"));
        }
        let mut answer = match path {
            LINK => return self.link(request, &host, client),
            NETWORK => {
                let mut answer = Response::new(Full::new(self.network.clone()));
                let json = HeaderValue::from_static("application/json");
                answer.headers_mut().insert(CONTENT_TYPE, json);
                answer.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
                answer
            }
            path => match files::find(path) {
                Some(file) => file_response(file, request.headers()),
                None => return error_response(StatusCode::NOT_FOUND, "not found"),
            },
        };
        answer.headers_mut().insert(CONTENT_SECURITY_POLICY, HeaderValue::from_static(POLICY));
        with_security_headers(answer)
    }

    /// Upgrades the connection to a WebSocket and opens a link to the node over it.
    fn link(&self, mut request: Request<Incoming>, host: &str, client: Client) -> HttpResponse {
        let headers = request.headers();
        let has = |name: &HeaderName, wanted: &str| {
            let value = single_header(headers, name).unwrap_or_default();
            value.split(',').any(|one| one.trim().eq_ignore_ascii_case(wanted))
        };
        let peer = client.source.ip();
        let wrong = if !has(&UPGRADE, "websocket") {
            Some(WrongHeader::Upgrade)
        } else if !has(&CONNECTION, "upgrade") || request.version() < Version::HTTP_11 {
            Some(WrongHeader::Connection)
        } else {
            None
        };
        let key = single_header(headers, &SEC_WEBSOCKET_KEY)
            .filter(|_| has(&SEC_WEBSOCKET_VERSION, "13"));
        let (None, Some(key)) = (wrong, key) else {
            // A browser that sends a key also asks for the upgrade, so a proxy has dropped that.
            if let (Some(wrong), Some(_)) = (wrong, key) {
                self.monitor.refused(&self.proxies, wrong, headers, peer);
            }
            let mut answer = error_response(
                StatusCode::UPGRADE_REQUIRED,
                "this path requires a WebSocket upgrade",
            );
            answer.headers_mut().insert(UPGRADE, HeaderValue::from_static("websocket"));
            return answer;
        };
        if !self.hosts.is_own_page(headers, host) && !may_link(headers, host) {
            self.monitor.refused(&self.proxies, WrongHeader::Origin, headers, peer);
            return error_response(
                StatusCode::FORBIDDEN,
                "only pages of this node or of its local network may connect",
            );
        }
        let accept = derive_accept_key(key.as_bytes());
        let accept = HeaderValue::from_str(&accept).expect("a hash in base64 is ASCII");
        self.monitor.connected(&self.proxies, headers, peer, self.hosts.is_public_page(headers));
        let source = SocketAddr::new(self.proxies.client(headers, peer), client.source.port());
        let Some(permit) = self.limiter.take(source.ip()) else {
            tracing::debug!(%source, "too many pages");
            return error_response(
                StatusCode::SERVICE_UNAVAILABLE,
                "too many pages are open; close some",
            );
        };
        let source = source.to_string();
        let upgrade = hyper::upgrade::on(&mut request);
        let (links, limits) = (self.links.clone(), self.limits.clone());
        tokio::spawn(until(client.stop, async move {
            link::serve(upgrade, endpoint_of(&source), &links, &limits, permit).await;
        }));
        let mut answer = Response::new(Full::default());
        *answer.status_mut() = StatusCode::SWITCHING_PROTOCOLS;
        let headers = answer.headers_mut();
        headers.insert(UPGRADE, HeaderValue::from_static("websocket"));
        headers.insert(CONNECTION, HeaderValue::from_static("upgrade"));
        headers.insert(SEC_WEBSOCKET_ACCEPT, accept);
        answer
    }
}

/// Returns the code in the path of a short link, even a mistyped one, for which the page has advice.
/// Only the page's `POST` checks a code, because any site can cause a `GET`.
fn short_code(path: &str) -> Option<String> {
    let path = percent_encoding::percent_decode_str(path).decode_utf8().ok()?;
    let typed = path.trim_matches('/').trim_end_matches(['.', ',', ')']).replace(' ', "-");
    let code = typed.replace('-', "");
    let is_code = matches!(code.len(), 8 | 16) || typed.contains('-') && code.len() <= 10;
    (is_code && code.bytes().all(|byte| byte.is_ascii_alphanumeric())).then_some(typed)
}

/// Redirects to `location`, which contains a ticket and must not be cached.
pub(super) fn redirect(location: &str) -> HttpResponse {
    let Ok(location) = HeaderValue::from_str(location) else {
        return error_response(StatusCode::NOT_FOUND, "not found");
    };
    let mut answer = Response::new(Full::default());
    *answer.status_mut() = StatusCode::SEE_OTHER;
    answer.headers_mut().insert(LOCATION, location);
    answer.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    with_security_headers(answer)
}

/// Responds with a file, or with 304 if the browser's cached copy is current.
pub(super) fn file_response(file: &File, headers: &HeaderMap) -> HttpResponse {
    let has = |name, wanted: &str| {
        let values =
            headers.get_all(name).iter().filter_map(|value: &HeaderValue| value.to_str().ok());
        values.flat_map(|value| value.split(',')).any(|one| {
            one.split(';').next().is_some_and(|one| one.trim().trim_start_matches("W/") == wanted)
        })
    };
    let mut answer = Response::new(Full::default());
    let is_cached = has(IF_NONE_MATCH, &file.tag);
    match &file.gzip {
        _ if is_cached => *answer.status_mut() = StatusCode::NOT_MODIFIED,
        Some(compressed) if has(ACCEPT_ENCODING, "gzip") => {
            *answer.body_mut() = Full::new(compressed.clone());
            answer.headers_mut().insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
        }
        Some(_) | None => *answer.body_mut() = Full::new(file.plain.clone()),
    }
    let headers = answer.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(file.content_type));
    headers.insert(ETAG, HeaderValue::from_str(&file.tag).expect("a tag is hexadecimal"));
    // Always revalidated, so that a page never mixes files of two versions.
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-cache"));
    headers.insert(VARY, HeaderValue::from_static("accept-encoding"));
    answer
}

fn json_response(answer: Answer) -> HttpResponse {
    let (Ok(status), Body::Json(json)) = (StatusCode::from_u16(answer.status), answer.body) else {
        unreachable!("the page's routes respond with JSON")
    };
    let mut response = Response::new(Full::new(json));
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    // A reused connection could reach the end of its lifetime in the middle of a request.
    headers.insert(CONNECTION, HeaderValue::from_static("close"));
    with_security_headers(response)
}

pub(super) fn method_not_allowed() -> HttpResponse {
    let mut answer =
        error_response(StatusCode::METHOD_NOT_ALLOWED, "only GET and HEAD are allowed");
    answer.headers_mut().insert(ALLOW, HeaderValue::from_static("GET, HEAD"));
    answer
}

pub(super) fn error_response(status: StatusCode, why: &'static str) -> HttpResponse {
    let mut answer = Response::new(Full::new(Bytes::from(format!("{why}\n"))));
    *answer.status_mut() = status;
    let text = HeaderValue::from_static("text/plain; charset=utf-8");
    answer.headers_mut().insert(CONTENT_TYPE, text);
    with_security_headers(answer)
}

pub(super) fn with_security_headers(mut answer: HttpResponse) -> HttpResponse {
    let headers = answer.headers_mut();
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.insert(REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
    let resource = HeaderName::from_static("cross-origin-resource-policy");
    headers.insert(resource, HeaderValue::from_static("same-origin"));
    answer
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_links_are_distinguished_from_other_paths() {
        for path in ["/k7hm-3xpd", "/k7hm%203xpd/", "/k7hm-3xpd."] {
            assert_eq!(short_code(path).as_deref(), Some("k7hm-3xpd"), "{path}");
        }
        assert!(
            ["/K7HM3XPD", "/K7HM3XPDK7HM3XPD", "/K7HM-3XP"]
                .map(short_code)
                .iter()
                .all(Option::is_some)
        );
        for path in ["/", LINK, NETWORK, "/icon.svg", "/metrics", "/a-b/c", "/abcd&key"] {
            assert_eq!(short_code(path), None, "{path}");
        }
    }

    #[test]
    fn markup_has_the_same_policy_as_the_header() {
        let page = str::from_utf8(&files::find("/").unwrap().plain).unwrap();
        // Browsers ignore this directive in markup.
        let policy = POLICY.strip_suffix("; frame-ancestors 'none'").unwrap();
        assert!(page.contains(&format!("\"Content-Security-Policy\" content=\"{policy}\"")));
    }
}
