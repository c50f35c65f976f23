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
    CONTENT_TYPE, ETAG, HeaderMap, HeaderName, HeaderValue, IF_NONE_MATCH, REFERRER_POLICY,
    SEC_WEBSOCKET_ACCEPT, SEC_WEBSOCKET_KEY, SEC_WEBSOCKET_VERSION, UPGRADE, VARY,
    X_CONTENT_TYPE_OPTIONS,
};
use hyper::{Method, Request, Response, StatusCode};
use serde::Serialize;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;

use super::files::{self, File};
use super::guard::{AllowedHosts, may_link, single_header};
use super::routes::{PageRoute, Routes};
use super::{Client, link};
use crate::tcp::until;

const LINK: &str = "/link";
const NETWORK: &str = "/network.json";
/// The content security policy, which `index.html` repeats for static hosts. Code and data come only
/// from this origin. WebSockets may go anywhere, because tickets and peers name their addresses.
const POLICY: &str = "default-src 'none'; script-src 'self' 'wasm-unsafe-eval'; style-src 'self'; \
    img-src 'self' data: blob:; media-src 'self'; font-src 'self'; manifest-src 'self'; \
    connect-src 'self' ws: wss:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

pub(super) type HttpResponse = Response<Full<Bytes>>;

pub(super) struct Site {
    links: Links,
    hosts: AllowedHosts,
    is_proxied: bool,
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
    name: String,
    work_bits: u8,
}

impl Site {
    pub(super) fn new(
        links: Links,
        genesis: &Genesis,
        hosts: AllowedHosts,
        is_proxied: bool,
        limits: Limits,
        routes: Option<Routes>,
    ) -> Self {
        let network = serde_json::to_vec(&Network {
            network: genesis.network().to_string(),
            name: genesis.name.to_string(),
            work_bits: genesis.proof_of_work_bits,
        });
        let network = network.expect("names are plain data").into();
        let limiter = ConnectionLimiter::new(limits.inbound, limits.inbound_per_source);
        Self { links, hosts, is_proxied, limits: Arc::new(limits), limiter, network, routes }
    }

    pub(super) async fn answer(&self, request: Request<Incoming>, client: Client) -> HttpResponse {
        let host = match self.hosts.host(request.headers()) {
            Ok(host) => host.to_owned(),
            Err(why) => return error_response(StatusCode::MISDIRECTED_REQUEST, why),
        };
        if let (&Method::POST, Some(routes)) = (request.method(), &self.routes)
            && let Some(route) = PageRoute::of(request.uri().path())
        {
            let source = self.source(request.headers(), &client).ip();
            let answer = routes.answer(route, request, &host, source).await;
            return json_response(answer.unwrap_or_else(Answer::from));
        }
        if !matches!(*request.method(), Method::GET | Method::HEAD) {
            return method_not_allowed();
        }
        let mut answer = match request.uri().path() {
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
        let is_upgrade = has(&UPGRADE, "websocket") && has(&CONNECTION, "upgrade");
        let key = single_header(headers, &SEC_WEBSOCKET_KEY)
            .filter(|_| has(&SEC_WEBSOCKET_VERSION, "13"));
        let (true, Some(key)) = (is_upgrade, key) else {
            let mut answer = error_response(
                StatusCode::UPGRADE_REQUIRED,
                "this path requires a WebSocket upgrade",
            );
            answer.headers_mut().insert(UPGRADE, HeaderValue::from_static("websocket"));
            return answer;
        };
        if !may_link(headers, host) {
            return error_response(
                StatusCode::FORBIDDEN,
                "only pages of this node or of its local network may connect",
            );
        }
        let accept = derive_accept_key(key.as_bytes());
        let accept = HeaderValue::from_str(&accept).expect("a hash in base64 is ASCII");
        let source = self.source(headers, &client);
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
            link::serve(upgrade, endpoint_of(&source), &links, &limits).await;
            drop(permit);
        }));
        let mut answer = Response::new(Full::default());
        *answer.status_mut() = StatusCode::SWITCHING_PROTOCOLS;
        let headers = answer.headers_mut();
        headers.insert(UPGRADE, HeaderValue::from_static("websocket"));
        headers.insert(CONNECTION, HeaderValue::from_static("upgrade"));
        headers.insert(SEC_WEBSOCKET_ACCEPT, accept);
        answer
    }

    /// Returns the client's address, for limits and bans. Behind a local reverse proxy, it is
    /// taken from `X-Forwarded-For`.
    fn source(&self, headers: &HeaderMap, client: &Client) -> SocketAddr {
        let source = client.source;
        if self.is_proxied && source.ip().to_canonical().is_loopback() {
            let forwarded = headers.get_all("x-forwarded-for").iter().next_back();
            let forwarded = forwarded.and_then(|value| value.to_str().ok());
            let last = forwarded.and_then(|forwarded| forwarded.rsplit(',').next()).map(str::trim);
            if let Some(Ok(browser)) = last.map(str::parse) {
                return SocketAddr::new(browser, source.port());
            }
        }
        source
    }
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
    fn markup_has_the_same_policy_as_the_header() {
        let page = str::from_utf8(&files::find("/").unwrap().plain).unwrap();
        // Browsers ignore this directive in markup.
        let policy = POLICY.strip_suffix("; frame-ancestors 'none'").unwrap();
        assert!(page.contains(&format!("\"Content-Security-Policy\" content=\"{policy}\"")));
    }
}
