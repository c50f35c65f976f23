//! Deprecated methods of [`Service`].

#![allow(deprecated, reason = "this module defines them")]

use std::net::IpAddr;
use std::pin::pin;

use super::{Answer, ApiRequest, Call, Caller, Guest, IdempotencyKey, Service};
use crate::api::key_copies::Source;
use crate::api::{Failure, Route};

impl Service {
    /// The predecessor of `host_page_state`.
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `host_page_state`")]
    pub async fn host_state(&self) -> Result<serde_json::Value, Failure> {
        Ok(self.host_page_state().await?)
    }

    /// Like [`respond`](Self::respond), for the owner.
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `respond`")]
    pub async fn answer(
        &self,
        route: Route,
        body: &[u8],
        timeout: impl Future<Output = ()> + Send,
    ) -> Answer {
        self.answer_with_key(route, body, None, timeout).await
    }

    /// Like [`respond`](Self::respond), for the owner.
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `respond`")]
    pub async fn answer_with_key(
        &self,
        route: Route,
        body: &[u8],
        key: Option<&IdempotencyKey>,
        timeout: impl Future<Output = ()> + Send,
    ) -> Answer {
        self.respond(route.into(), Call::new(Caller::Owner, body).key(key), timeout).await
    }

    /// Like [`respond`](Self::respond), for a plugin.
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `respond`")]
    pub async fn answer_guest(
        &self,
        guest: &Guest,
        route: Route,
        body: &[u8],
        timeout: impl Future<Output = ()> + Send,
    ) -> Answer {
        self.answer_guest_with_key(guest, route, body, None, timeout).await
    }

    /// Like [`respond`](Self::respond), for a plugin.
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `respond`")]
    pub async fn answer_guest_with_key(
        &self,
        guest: &Guest,
        route: Route,
        body: &[u8],
        key: Option<&IdempotencyKey>,
        timeout: impl Future<Output = ()> + Send,
    ) -> Answer {
        self.respond(route.into(), Call::new(Caller::Plugin(guest), body).key(key), timeout).await
    }

    /// Like [`respond`](Self::respond), for [`ApiRequest::Night`].
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `respond`")]
    pub async fn answer_night(
        &self,
        body: &[u8],
        timeout: impl Future<Output = ()> + Send,
    ) -> Answer {
        self.respond(ApiRequest::Night, Call::new(Caller::Owner, body), timeout).await
    }

    /// Like [`respond`](Self::respond), for [`ApiRequest::HostTool`].
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `respond`")]
    pub async fn use_host_tool(
        &self,
        body: &[u8],
        timeout: impl Future<Output = ()> + Send,
    ) -> Result<Answer, Failure> {
        Ok(self.host_tool(body, pin!(timeout)).await?)
    }

    /// Like [`respond`](Self::respond), for [`ApiRequest::ShortCode`].
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `respond`")]
    pub async fn answer_short_code(&self, body: &[u8], source: IpAddr) -> Result<Answer, Failure> {
        Ok(self.short_code(body, source).await?)
    }

    /// Like [`respond`](Self::respond), for [`ApiRequest::PageKeys`].
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `respond`")]
    pub async fn answer_page_from(
        &self,
        address: IpAddr,
        body: &[u8],
        admit: impl FnOnce() -> Result<(), Failure> + Send,
    ) -> Result<Answer, Failure> {
        Ok(self.answer_key_request(address.into(), None, body, || Ok(admit()?)).await?)
    }

    /// Like [`answer_page_from`](Self::answer_page_from), with one rate limit for all senders.
    #[doc(hidden)]
    #[deprecated(since = "0.5.0", note = "use `respond`")]
    pub async fn answer_page(
        &self,
        body: &[u8],
        admit: impl FnOnce() -> Result<(), Failure> + Send,
    ) -> Result<Answer, Failure> {
        Ok(self.answer_key_request(Source::Other, None, body, || Ok(admit()?)).await?)
    }
}
