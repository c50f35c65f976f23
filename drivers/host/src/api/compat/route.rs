//! [`Route`], the predecessor of [`ApiRequest`].

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{TableId, TransactionId};
use bitcraps_protocol::chat::Room;
use bitcraps_protocol::craps::Round;
use bitcraps_protocol::identity::PeerId;

use super::Failure;
use crate::api::route::{OPENAPI, no_path, oversized_body, slow_body, truncated_body};
use crate::api::{
    ActiveRequest, Answer, ApiRequest, Connection, Follow, HistoryCursor, HistoryQuery, Probe,
};

/// A parsed API request.
#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `ApiRequest`")]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Route {
    /// `GET /v1/status`
    Status,
    /// `GET /v1/metrics`
    Metrics,
    /// `GET /v1/health/{live,ready,startup}`
    Health(Probe),
    /// `GET /v1/supply`
    Supply,
    /// `GET /v1/accounts/{id}`
    Account(String),
    /// `GET /v1/tables`
    Tables,
    /// `GET /v1/tables/{id}`
    Table(TableId),
    /// `GET /v1/tables/{id}/odds`
    Odds(TableId),
    /// `GET /v1/tables/{id}/seat?player=…`
    Seat(TableId, Option<PeerId>),
    /// `GET /v1/tables/{id}/hands`
    Hands(TableId),
    /// `GET /v1/tables/{id}/rolls/{round}/receipt?player=…`
    Receipt(TableId, Round, Option<PeerId>),
    /// `GET /v1/history?table=…&last=…&since=…&player=…`
    History(HistoryQuery),
    /// `GET /v1/header`
    Header,
    /// `GET /v1/blocks?from=…`
    Blocks(Height),
    /// `POST /v1/transactions`
    Submit,
    /// `GET /v1/transactions/{id}?wait=…`
    Transaction {
        /// The transaction.
        id: TransactionId,
        /// Whether to delay the response until there is an outcome.
        wait: bool,
    },
    /// `POST /v1/cancellations`
    Cancel,
    /// `POST /v1/chat`
    Say,
    /// `GET /v1/tables/{id}/chat` and `GET /v1/peers/{id}/chat`
    Lines(Room),
    /// `POST /v1/invitations`
    Invite,
    /// `POST /v1/rotations`
    Rotate,
    /// `GET /v1/changes`
    Changes,
    /// `POST /v1/changes`
    Change,
    /// `POST /v1/snapshots`
    Snapshot,
    /// `GET /v1/events`
    Events,
    /// `GET /v1/events?after=…&snapshot`, or as server-sent events
    Follow(Follow),
    /// `GET /v1/life`
    Life,
    /// `POST /v1/group-invitations`
    InviteGroup,
    /// `GET /v1/games`
    Games,
    /// `GET /v1/games/{host}`
    Game(PeerId),
    /// `GET /v1/labels?keys=…`
    Labels(Vec<PeerId>),
    /// A request whose player is given by this name, which the node has yet to resolve.
    ByName(Box<Self>, String),
    /// `GET /v1/activity?after=…`
    Activity(u64),
    /// `GET /v1/key-copies`
    KeyCopies,
    /// `POST /v1/key-copies`
    SetKeyCopies,
    /// `POST /v1/key-returns`
    ReturnKey,
    /// `POST /v1/host-links`
    HostLink,
    /// `GET /v1/history/pages?from=…&bank=…`, with the parameters of [`History`](Self::History)
    HistoryPage(HistoryQuery, HistoryCursor),
}

/// Defines both conversions, given the variants that the two types share.
macro_rules! conversions {
    ($($variant:ident $(($($field:ident),+))?),+ $(,)?) => {
        impl From<Route> for ApiRequest {
            fn from(route: Route) -> Self {
                match route {
                    $(Route::$variant $(($($field),+))? => Self::$variant $(($($field),+))?,)+
                    Route::Transaction { id, wait } => Self::Transaction { id, wait },
                    Route::Events => Self::Events(Follow::default()),
                    Route::Follow(follow) => Self::Events(follow),
                    Route::ByName(route, name) => Self::ByName(Box::new((*route).into()), name),
                }
            }
        }

        /// Returns `None` for a request that has no `Route`.
        fn route_of(request: ApiRequest) -> Option<Route> {
            Some(match request {
                $(ApiRequest::$variant $(($($field),+))? => Route::$variant $(($($field),+))?,)+
                ApiRequest::Transaction { id, wait } => Route::Transaction { id, wait },
                ApiRequest::Events(follow) if follow == Follow::default() => Route::Events,
                ApiRequest::Events(follow) => Route::Follow(follow),
                ApiRequest::ByName(it, name) => Route::ByName(Box::new(route_of(*it)?), name),
                _ => return None,
            })
        }
    };
}

conversions! {
    Status, Metrics, Health(probe), Supply, Account(id), Tables, Table(id), Odds(id),
    Seat(id, player), Hands(id), Receipt(id, round, player), History(query), Header, Blocks(from),
    Submit, Cancel, Say, Lines(room), Invite, Rotate, Changes, Change, Snapshot, Life, InviteGroup,
    Games, Game(host), Labels(keys), Activity(after), KeyCopies, SetKeyCopies, ReturnKey, HostLink,
    HistoryPage(query, cursor),
}

impl Route {
    /// Like [`ApiRequest::parse`]. The response to `GET /v1/openapi.json` is returned as an error,
    /// and a request without a `Route`, such as one with `min_height` or `fresh`, gets status 404.
    pub fn of(method: &str, target: &str) -> Result<Self, Answer> {
        match ApiRequest::parse(method, target)? {
            ApiRequest::OpenApi => Err(Answer::json(200, OPENAPI.into())),
            request => route_of(request).ok_or_else(|| no_path().into()),
        }
    }

    /// The predecessor of [`ApiRequest::with_headers`].
    pub fn heeding(
        self,
        accept: Option<&str>,
        last_event_id: Option<&str>,
    ) -> Result<Self, Failure> {
        let request = ApiRequest::from(self).with_headers(accept, last_event_id)?;
        Ok(route_of(request).expect("headers do not change the kind of a request"))
    }

    /// The predecessor of [`ApiRequest::takes_body`].
    pub fn takes_body(&self, content_type: Option<&str>) -> Result<bool, Failure> {
        Ok(ApiRequest::from(self.clone()).takes_body(content_type)?)
    }
}

impl Connection {
    /// The predecessor of [`Connection::start`].
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `start`")]
    pub fn begin(&self, route: &Route) -> Result<ActiveRequest, Failure> {
        Ok(self.start(&route.clone().into())?)
    }
}

/// The predecessor of `oversized_body`.
#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `oversized_body`")]
pub fn body_too_long() -> Failure {
    oversized_body().into()
}

/// The predecessor of `slow_body`.
#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `slow_body`")]
pub fn body_too_slow() -> Failure {
    slow_body().into()
}

/// The predecessor of `truncated_body`.
#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `truncated_body`")]
pub fn body_broken() -> Failure {
    truncated_body().into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn routes_convert_to_requests_and_back() {
        for target in ["/v1/events", "/v1/events?snapshot", "/v1/tables/7/seat?player=anna"] {
            let route = Route::of("GET", target).ok().unwrap();
            assert_eq!(route.clone().heeding(None, None).as_ref(), Ok(&route));
            assert_eq!(Some(route.into()), ApiRequest::parse("GET", target).ok());
        }
        assert_eq!(Route::of("GET", "/v1/events").ok(), Some(Route::Events));
        let status = |method, target| Route::of(method, target).map_err(|answer| answer.status);
        assert_eq!(status("GET", "/v1/openapi.json"), Err(200));
        assert_eq!(status("POST", "/v1/night"), Err(404));
    }
}
