//! The API's routes and request limits.

use std::time::Duration;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{TableId, TransactionId};
use bitcraps_protocol::chat::Room;
use bitcraps_protocol::craps::Round;
use bitcraps_protocol::identity::PeerId;

use super::answer::Answer;
use super::{Code, Failure, Follow, HistoryQuery, Probe, peer};

/// The maximum number of streams, and of long waits, per listener; see
/// [`Connections`](super::Connections).
pub const CONNECTIONS: usize = 64;
/// The timeout for an idle connection and for reading a request head.
pub const HEAD_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum size of a request body.
pub const BODY_BYTES: usize = 16 * 1024;
/// The timeout for reading a request body.
pub const BODY_TIMEOUT: Duration = Duration::from_secs(10);
/// The grace period for open requests at shutdown.
pub const GRACE: Duration = Duration::from_secs(2);
/// How long a request waits for a transaction before it responds without an outcome.
pub const WAIT: Duration = Duration::from_secs(20);
/// The delay after a failed `accept`, which usually means that file descriptors ran out.
pub const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

pub(super) const GET: &str = "GET";
const POST: &str = "POST";

/// A parsed API request.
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
}

impl Route {
    /// The request with this `method` and `target` (path and query).
    pub fn of(method: &str, target: &str) -> Result<Self, Answer> {
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let segments: Vec<&str> = path.split('/').skip(1).take(MAX_SEGMENTS).collect();
        let ["v1", segments @ ..] = &segments[..] else { return Err(no_path().into()) };
        let (allowed, route) = match *segments {
            ["status"] => (GET, Ok(Self::Status)),
            ["metrics"] => (GET, Ok(Self::Metrics)),
            ["health", probe] => (GET, Probe::named(probe).map(Self::Health).ok_or_else(no_path)),
            ["supply"] => (GET, Ok(Self::Supply)),
            ["accounts", id] => (GET, Ok(Self::Account(id.to_owned()))),
            ["tables"] => (GET, Ok(Self::Tables)),
            ["tables", id] => (GET, table(id).map(Self::Table)),
            ["tables", id, "odds"] => (GET, table(id).map(Self::Odds)),
            ["tables", id, "seat"] => (GET, seat(id, query)),
            ["tables", id, "hands"] => (GET, table(id).map(Self::Hands)),
            ["tables", id, "rolls", round, "receipt"] => (GET, receipt(id, round, query)),
            ["history"] => (GET, super::history::query(query).map(Self::History)),
            ["header"] => (GET, Ok(Self::Header)),
            ["blocks"] => (GET, blocks(query)),
            ["transactions"] => (POST, Ok(Self::Submit)),
            ["transactions", id] => (GET, transaction(id, query)),
            ["cancellations"] => (POST, Ok(Self::Cancel)),
            ["chat"] => (POST, Ok(Self::Say)),
            ["tables", id, "chat"] => (GET, table(id).map(|id| Self::Lines(Room::Table(id)))),
            ["peers", id, "chat"] => (GET, peer(id).map(|id| Self::Lines(Room::Peer(id)))),
            ["invitations"] => (POST, Ok(Self::Invite)),
            ["rotations"] => (POST, Ok(Self::Rotate)),
            ["changes"] if method == POST => (POST, Ok(Self::Change)),
            ["changes"] => (GET, Ok(Self::Changes)),
            ["snapshots"] => (POST, Ok(Self::Snapshot)),
            ["events"] => (GET, events(query)),
            ["life"] => (GET, Ok(Self::Life)),
            _ => return Err(no_path().into()),
        };
        if method == allowed {
            return Ok(route?);
        }
        let message = "this path does not support this method";
        let failure = Failure::new(Code::MethodNotAllowed, message);
        Err(Answer { allow: Some(allowed), ..Answer::from(failure) })
    }

    /// Applies the `Accept` and `Last-Event-ID` headers, which only affect event streams.
    pub fn heeding(
        self,
        accept: Option<&str>,
        last_event_id: Option<&str>,
    ) -> Result<Self, Failure> {
        let mut follow = match self {
            Self::Events => Follow::default(),
            Self::Follow(follow) => follow,
            other => return Ok(other),
        };
        let mut kinds = accept.unwrap_or_default().split(',');
        let essence = |kind: &str| kind.split(';').next().unwrap_or_default().trim().to_owned();
        follow.server_sent = kinds.any(|kind| essence(kind).eq_ignore_ascii_case(SERVER_SENT));
        // A reconnecting browser repeats the URL and adds its last event id, which takes priority.
        if let Some(id) = last_event_id.filter(|id| !id.is_empty()) {
            follow.after = Some(id.parse()?);
        }
        Ok(if follow == Follow::default() { Self::Events } else { Self::Follow(follow) })
    }

    /// Whether the request has a body, which must be JSON. The content type is required because a
    /// page of another website cannot send it without a preflight request.
    pub fn takes_body(&self, content_type: Option<&str>) -> Result<bool, Failure> {
        match self {
            Self::Submit | Self::Say | Self::Invite | Self::Rotate | Self::Change => {}
            Self::Status
            | Self::Metrics
            | Self::Health(_)
            | Self::Supply
            | Self::Account(_)
            | Self::Tables
            | Self::Table(_)
            | Self::Odds(_)
            | Self::Seat(..)
            | Self::Hands(_)
            | Self::Receipt(..)
            | Self::History(_)
            | Self::Header
            | Self::Lines(_)
            | Self::Blocks(_)
            | Self::Transaction { .. }
            | Self::Cancel
            | Self::Changes
            | Self::Snapshot
            | Self::Events
            | Self::Follow(_)
            | Self::Life => return Ok(false),
        }
        let essence = content_type.and_then(|value| value.split(';').next()).map(str::trim);
        if essence.is_some_and(|essence| essence.eq_ignore_ascii_case("application/json")) {
            return Ok(true);
        }
        let message = "send the header \"Content-Type: application/json\"";
        Err(Failure::new(Code::UnsupportedMediaType, message))
    }
}

/// The media type of server-sent events.
const SERVER_SENT: &str = "text/event-stream";

/// Returns the error for a body that exceeds [`BODY_BYTES`].
pub fn body_too_long() -> Failure {
    let message = format!("the request's body is longer than {BODY_BYTES} bytes");
    Failure::new(Code::TooLarge, message)
}

/// Returns the error for a body that took longer than [`BODY_TIMEOUT`].
pub fn body_too_slow() -> Failure {
    Failure::new(Code::TimedOut, "the request's body took too long")
}

/// Returns the error for a connection that closed in the middle of the body.
pub fn body_broken() -> Failure {
    Failure::new(Code::BadRequest, "the connection ended within the request's body")
}

/// More segments than any known path has.
const MAX_SEGMENTS: usize = 8;

fn no_path() -> Failure {
    Failure::new(Code::NotFound, "there is no such path")
}

fn bad(message: String) -> Failure {
    Failure::new(Code::BadRequest, message)
}

fn table(id: &str) -> Result<TableId, Failure> {
    let number = id.parse().map_err(|_| bad(format!("{id:?} is not a table id")));
    number.map(TableId)
}

fn seat(id: &str, query: &str) -> Result<Route, Failure> {
    let table = table(id)?;
    Ok(Route::Seat(table, only(query, "player")?.map(peer).transpose()?))
}

fn receipt(id: &str, round: &str, query: &str) -> Result<Route, Failure> {
    let table = table(id)?;
    let number = round.parse().map_err(|_| bad(format!("{round:?} is not a round number")));
    let player = only(query, "player")?.map(peer).transpose()?;
    Ok(Route::Receipt(table, Round(number?), player))
}

fn blocks(query: &str) -> Result<Route, Failure> {
    let from = only(query, "from")?.and_then(|from| from.parse().ok());
    let from = from.ok_or_else(|| bad("the first height is missing: ?from=NUMBER".into()));
    from.map(|from| Route::Blocks(Height(from)))
}

fn events(query: &str) -> Result<Route, Failure> {
    let mut follow = Follow::default();
    for pair in query.split('&').filter(|pair| !pair.is_empty()) {
        match pair.split_once('=').unwrap_or((pair, "")) {
            ("after", "") => {}
            ("after", seen) => follow.after = Some(seen.parse()?),
            ("snapshot", "" | "true") => follow.snapshot = true,
            ("snapshot", "false") => follow.snapshot = false,
            _ => {
                let known = "the parameters are after=EVENT_ID and snapshot";
                return Err(bad(format!("unexpected {pair:?}: {known}")));
            }
        }
    }
    Ok(if follow == Follow::default() { Route::Events } else { Route::Follow(follow) })
}

fn transaction(id: &str, query: &str) -> Result<Route, Failure> {
    let wait = match only(query, "wait")? {
        None | Some("false") => false,
        Some("true") => true,
        Some(other) => return Err(bad(format!("wait must be true or false, not {other:?}"))),
    };
    let id = id.parse().map_err(|_| bad(format!("{id:?} is not a transaction id")))?;
    Ok(Route::Transaction { id, wait })
}

/// Returns the value of `name`, which must be the query's only parameter.
fn only<'a>(query: &'a str, name: &str) -> Result<Option<&'a str>, Failure> {
    let mut value = None;
    for pair in query.split('&').filter(|pair| !pair.is_empty()) {
        match pair.split_once('=') {
            Some((key, text)) if key == name && value.is_none() => value = Some(text),
            _ => return Err(bad(format!("unexpected {pair:?}: the only parameter is {name}=…"))),
        }
    }
    Ok(value)
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::wire::Hash;

    use super::super::After;
    use super::*;

    fn route(method: &str, target: &str) -> Result<Route, u16> {
        Route::of(method, target).map_err(|answer| answer.status)
    }

    #[test]
    fn paths_map_to_their_routes() {
        let id = "1f".repeat(32);
        let hash = Hash([0x1f; 32]);
        let cases = [
            ("/v1/status", Route::Status),
            ("/v1/status?whatever", Route::Status),
            ("/v1/metrics", Route::Metrics),
            ("/v1/supply", Route::Supply),
            ("/v1/accounts/me", Route::Account("me".into())),
            ("/v1/tables", Route::Tables),
            ("/v1/tables/7", Route::Table(TableId(7))),
            ("/v1/tables/7/odds", Route::Odds(TableId(7))),
            ("/v1/tables/7/seat", Route::Seat(TableId(7), None)),
            (
                &format!("/v1/tables/7/seat?player={id}"),
                Route::Seat(TableId(7), Some(PeerId([0x1f; 32]))),
            ),
            ("/v1/tables/7/hands", Route::Hands(TableId(7))),
            ("/v1/tables/7/rolls/9/receipt", Route::Receipt(TableId(7), Round(9), None)),
            (
                &format!("/v1/tables/7/rolls/9/receipt?player={id}"),
                Route::Receipt(TableId(7), Round(9), Some(PeerId([0x1f; 32]))),
            ),
            ("/v1/tables/7/chat", Route::Lines(Room::Table(TableId(7)))),
            (&format!("/v1/peers/{id}/chat"), Route::Lines(Room::Peer(PeerId([0x1f; 32])))),
            ("/v1/header", Route::Header),
            ("/v1/history", Route::History(HistoryQuery::default())),
            ("/v1/blocks?from=12", Route::Blocks(Height(12))),
            (&format!("/v1/transactions/{id}"), Route::Transaction { id: hash, wait: false }),
            (
                &format!("/v1/transactions/{id}?wait=true"),
                Route::Transaction { id: hash, wait: true },
            ),
            ("/v1/events", Route::Events),
            ("/v1/life", Route::Life),
        ];
        for (target, expected) in cases {
            assert_eq!(route(GET, target), Ok(expected), "{target}");
            assert_eq!(route(POST, target), Err(405), "{target}");
        }
        assert_eq!(route(POST, "/v1/transactions"), Ok(Route::Submit));
        assert_eq!(route(POST, "/v1/cancellations"), Ok(Route::Cancel));
        assert_eq!(route(POST, "/v1/invitations"), Ok(Route::Invite));
        assert_eq!(route(POST, "/v1/chat"), Ok(Route::Say));
        assert_eq!(route(POST, "/v1/snapshots"), Ok(Route::Snapshot));
        let refused = Route::of("DELETE", "/v1/transactions").err();
        assert_eq!(refused.map(|answer| answer.allow), Some(Some(POST)));
    }

    #[test]
    fn unknown_paths_get_404_and_invalid_parameters_400() {
        for target in ["", "/", "*", "/v1", "/v1/", "/v2/status", "v1/status", "/v1/status/"] {
            assert_eq!(route(GET, target), Err(404), "{target}");
        }
        let long = "/v1/tables/1/rolls/1/receipt/and/so/on/and/on";
        assert_eq!(route(GET, long), Err(404));
        for target in [
            "/v1/tables/one",
            "/v1/tables/-1",
            "/v1/tables/99999999999",
            "/v1/tables/%ff",
            "/v1/tables/",
            "/v1/tables/1/rolls/x/receipt",
            "/v1/tables/1/seat?player=me",
            "/v1/tables/1/rolls/1/receipt?player=me",
            "/v1/tables/1/rolls/1/receipt?plyer=me",
            "/v1/blocks",
            "/v1/blocks?from=-1",
            "/v1/blocks?from=1&from=2",
            "/v1/events?after=yesterday",
            "/v1/events?afer=18",
            "/v1/events?snapshot=1",
            "/v1/transactions/xyz",
        ] {
            assert_eq!(route(GET, target), Err(400), "{target}");
        }
    }

    #[test]
    fn event_stream_honours_cursor_and_accept_header() {
        let follow = |target, accept, id| {
            let route = route(GET, target).unwrap().heeding(accept, id);
            route.map_err(|failure| failure.code)
        };
        let at = |height| Some(After::Block(height));
        let plain = Follow::default();
        for target in ["/v1/events", "/v1/events?after=", "/v1/events?snapshot=false"] {
            assert_eq!(follow(target, Some("*/*"), Some("")), Ok(Route::Events), "{target}");
        }
        assert_eq!(
            follow("/v1/events?snapshot&after=18", None, None),
            Ok(Route::Follow(Follow { after: at(18), snapshot: true, ..plain }))
        );
        assert_eq!(
            follow("/v1/events?after=18", Some("text/html, Text/Event-Stream;q=0.9"), Some("20")),
            Ok(Route::Follow(Follow { after: at(20), server_sent: true, ..plain }))
        );
        assert_eq!(follow("/v1/events", None, Some("x y")), Err(Code::BadRequest));
        assert_eq!(follow("/v1/status", Some("text/event-stream"), Some("x")), Ok(Route::Status));
    }

    #[test]
    fn body_requires_the_json_content_type() {
        let code = |route: Route, text| route.takes_body(text).map_err(|failure| failure.code);
        assert_eq!(code(Route::Status, None), Ok(false));
        assert_eq!(code(Route::Submit, Some("Application/JSON; charset=utf-8")), Ok(true));
        for text in [None, Some("text/plain"), Some("application/jsonp")] {
            assert_eq!(code(Route::Invite, text), Err(Code::UnsupportedMediaType), "{text:?}");
        }
    }
}
