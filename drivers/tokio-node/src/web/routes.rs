//! The page's JSON routes: key copies for players, the short code for the local network, and the
//! host's tools for the holder of a host link. They accept only `POST` requests from the page's own
//! origin.

use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use bitcraps_api::{CauseCode, Code, RequestError, user_file};
use bitcraps_host::api::route::WAIT;
use bitcraps_host::api::{Answer, ApiRequest, Call, Caller, Service};
use bitcraps_host::net::client::limit_key;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::wire::Hash;
use hyper::Request;
use hyper::body::Incoming;
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, HeaderMap};
use serde::Deserialize;
use serde_json::json;
use tokio::time::sleep;

use super::guard::{self, single_header};
use crate::api::{check_plain, read_body};

/// The sender of a request.
#[derive(Clone, Copy)]
pub(super) struct Sender {
    /// The browser's address.
    pub(super) source: IpAddr,
    /// Whether the request comes from the page, and not from another site.
    pub(super) is_own_page: bool,
    /// Whether the browser is on this machine, with no proxy between.
    pub(super) is_local: bool,
    /// Whether the browser is on the local network, with no proxy between.
    pub(super) is_nearby: bool,
}

/// The maximum delay of a response to `/host/state` while nothing changes.
const LONG_POLL: Duration = Duration::from_secs(25);
/// The interval at which a long poll looks for changes.
const CHECK_INTERVAL: Duration = Duration::from_millis(300);
/// The number of deposits, host tools and wrong secrets that one address may send per [`WINDOW`].
const REQUESTS_PER_WINDOW: u32 = 100;
const WINDOW: Duration = Duration::from_secs(5);
/// The number of addresses that are counted per window. Further ones share one allowance.
const MAX_SOURCES: usize = 1024;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PageRoute {
    ShortCode,
    Keys,
    HostState,
    HostTools,
}

impl PageRoute {
    pub(super) fn of(path: &str) -> Option<Self> {
        match path {
            "/code" => Some(Self::ShortCode),
            "/keys" => Some(Self::Keys),
            "/host/state" => Some(Self::HostState),
            "/host/tools" => Some(Self::HostTools),
            _ => None,
        }
    }
}

pub(super) struct Routes {
    service: Arc<Service>,
    guests: Mutex<RateLimit>,
    /// Separate, so that a guest at the host's address cannot lock the host out.
    hosts: Mutex<RateLimit>,
    /// Separate, so that guessing codes does not delay the key deposits of joining players.
    codes: Mutex<RateLimit>,
    /// Held while a tool runs.
    tool: tokio::sync::Mutex<()>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct StateRequest {
    /// The tag of the state that the page has. The response waits until that is outdated.
    after: Option<String>,
}

impl Routes {
    pub(super) fn new(service: Arc<Service>) -> Self {
        let limit = || Mutex::new(RateLimit::new(Instant::now()));
        Self {
            service,
            guests: limit(),
            hosts: limit(),
            codes: limit(),
            tool: tokio::sync::Mutex::new(()),
        }
    }

    /// Offers the short code while the page has a local address.
    pub(super) fn offer_short_codes(&self) {
        self.service.offers_short_codes(guard::is_local);
    }

    pub(super) fn local_name(&self) -> String {
        self.service.local_name()
    }

    /// Handles a `POST` request.
    pub(super) async fn answer(
        &self,
        route: PageRoute,
        request: Request<Incoming>,
        Sender { source, is_own_page, is_local, is_nearby }: Sender,
    ) -> Result<Answer, RequestError> {
        check_headers(request.headers(), is_own_page)?;
        check_plain(&request)?;
        let (head, body) = request.into_parts();
        let admit = |limit: &Mutex<RateLimit>| {
            limit.lock().unwrap_or_else(PoisonError::into_inner).admit(source, Instant::now())
        };
        let authorize = || {
            if bearer(&head.headers).is_some_and(|it| self.service.is_host_secret(it, is_local)) {
                return Ok(());
            }
            admit(&self.guests)?;
            let message =
                "this host link is not valid here; get one with `bitcraps game host-link`";
            Err(RequestError::new(Code::Unauthorized, CauseCode::INVALID_TOKEN, message))
        };
        let token = bearer(&head.headers);
        let page = Caller::Page { address: source, token, admit: &|| admit(&self.guests) };
        match route {
            PageRoute::ShortCode if !is_nearby => {
                let message = "codes work only on the host's local network: ask for the link";
                Err(RequestError::new(Code::NotFound, CauseCode::WRONG_ORIGIN, message))
            }
            PageRoute::ShortCode => {
                admit(&self.codes)?;
                Ok(self.respond(ApiRequest::ShortCode, page, &read_body(body).await?).await)
            }
            PageRoute::Keys => {
                Ok(self.respond(ApiRequest::PageKeys, page, &read_body(body).await?).await)
            }
            PageRoute::HostState => {
                authorize()?;
                admit(&self.hosts)?;
                let request = user_file::json::<StateRequest>(&read_body(body).await?);
                let request = request.map_err(RequestError::invalid)?;
                self.next_state(request.after, authorize).await
            }
            PageRoute::HostTools => {
                authorize()?;
                admit(&self.hosts)?;
                let body = read_body(body).await?;
                let _running = self.tool.lock().await;
                authorize()?;
                Ok(self.respond(ApiRequest::HostTool, Caller::Owner, &body).await)
            }
        }
    }

    async fn respond(&self, request: ApiRequest, caller: Caller<'_>, body: &[u8]) -> Answer {
        self.service.respond(request, Call::new(caller, body), sleep(WAIT)).await
    }

    /// Waits for a state other than `after`. A link that is replaced meanwhile gets none.
    async fn next_state(
        &self,
        after: Option<String>,
        authorize: impl Fn() -> Result<(), RequestError>,
    ) -> Result<Answer, RequestError> {
        let began = Instant::now();
        loop {
            let state = self.service.host_page_state().await?;
            authorize()?;
            let tag = Hash::of_bytes("bitcraps 2026 host state", state.to_string().as_bytes());
            let tag = tag.to_string();
            if after.as_ref() != Some(&tag) || began.elapsed() >= LONG_POLL {
                return Ok(Answer::of(&json!({ "tag": tag, "state": state })));
            }
            sleep(CHECK_INTERVAL).await;
        }
    }
}

/// Refuses requests that a page of another site could make.
fn check_headers(headers: &HeaderMap, is_own_page: bool) -> Result<(), RequestError> {
    if !is_own_page {
        return Err(RequestError::new(
            Code::Forbidden,
            CauseCode::WRONG_ORIGIN,
            "cross-origin requests are not allowed",
        ));
    }
    if single_header(headers, &CONTENT_TYPE) != Some("application/json") {
        let message = "send the header \"Content-Type: application/json\"";
        return Err(RequestError::new(
            Code::UnsupportedMediaType,
            CauseCode::WRONG_CONTENT_TYPE,
            message,
        ));
    }
    Ok(())
}

fn bearer(headers: &HeaderMap) -> Option<&str> {
    single_header(headers, &AUTHORIZATION)?.strip_prefix("Bearer ")
}

/// Counts requests per address in fixed windows.
struct RateLimit {
    began: Instant,
    /// `None` stands for all addresses beyond [`MAX_SOURCES`].
    counts: SortedMap<Option<IpAddr>, u32>,
}

impl RateLimit {
    const fn new(now: Instant) -> Self {
        Self { began: now, counts: SortedMap::new() }
    }

    fn admit(&mut self, source: IpAddr, now: Instant) -> Result<(), RequestError> {
        if now.duration_since(self.began) >= WINDOW {
            *self = Self::new(now);
        }
        let source = limit_key(source);
        let has_room = self.counts.len() < MAX_SOURCES || self.counts.contains_key(&Some(source));
        let count = self.counts.entry(has_room.then_some(source)).or_default();
        if *count == REQUESTS_PER_WINDOW {
            return Err(RequestError::new(
                Code::Busy,
                CauseCode::TOO_MANY_REQUESTS,
                "too many requests; retry in a few seconds",
            ));
        }
        *count += 1;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use hyper::header::{HeaderName, HeaderValue};

    use super::*;

    fn headers(pairs: &[(&'static str, &'static str)]) -> HeaderMap {
        let header =
            |&(name, value)| (HeaderName::from_static(name), HeaderValue::from_static(value));
        pairs.iter().map(header).collect()
    }

    #[test]
    fn requests_need_the_same_origin_and_json() {
        let check = |pairs: &[_]| {
            let is_own_page = guard::is_same_origin(&headers(pairs), "192.0.2.1:1");
            check_headers(&headers(pairs), is_own_page).map_err(|it| it.code)
        };
        let (own, json) = (("origin", "http://192.0.2.1:1"), ("content-type", "application/json"));
        assert_eq!(check(&[own, json]), Ok(()));
        assert_eq!(check(&[json]), Err(Code::Forbidden));
        assert_eq!(check(&[("origin", "http://192.0.2.1:2"), json]), Err(Code::Forbidden));
        assert_eq!(check(&[own, ("content-type", "text/plain")]), Err(Code::UnsupportedMediaType));
    }

    #[test]
    fn remote_ipv6_network_has_one_rate_limit() {
        let now = Instant::now();
        let mut limit = RateLimit::new(now);
        let sources = (1..500).map(|host| IpAddr::from([0x2001, 0xdb8, 9, 9, 0, 0, 0, host]));
        let admitted = sources.filter(|source| limit.admit(*source, now).is_ok()).count();
        assert_eq!(admitted, REQUESTS_PER_WINDOW as usize);
    }

    #[test]
    fn rate_limit_is_per_address_bounded_and_temporary() {
        let (now, address) = (Instant::now(), |number: u32| IpAddr::from(Ipv4Addr::from(number)));
        let mut limit = RateLimit::new(now);
        let admitted = (0..500).filter(|_| limit.admit(address(0), now).is_ok()).count();
        assert_eq!(admitted, REQUESTS_PER_WINDOW as usize);
        let others = (1..5000).filter(|number| limit.admit(address(*number), now).is_ok()).count();
        assert_eq!((others, limit.counts.len()), (MAX_SOURCES - 1 + admitted, MAX_SOURCES + 1));
        assert_eq!(limit.admit(address(0), now + WINDOW), Ok(()));
    }
}
