//! The requests of the API, who makes them, and how each is treated.
//!
//! A new route is a variant here with its [`Policy`], an arm of the router in `route.rs`, a handler
//! in `service/dispatch.rs`, an arm of `admit` in `light.rs` and a description in `openapi.rs`.
//! Drivers need no change.

use std::net::IpAddr;

use bitcraps_api::RequestError;
use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{TableId, TransactionId};
use bitcraps_protocol::chat::Room;
use bitcraps_protocol::craps::Round;
use bitcraps_protocol::identity::PeerId;

use super::{Consistency, Follow, Guest, HistoryCursor, HistoryQuery, IdempotencyKey, Probe};

/// A parsed API request, without its body. [`parse`](Self::parse) routes one, and
/// [`Service::serve`](super::Service::serve) handles it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ApiRequest {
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
    /// `GET /v1/tables/{id}/dice?from=…`
    Dice(TableId, Height),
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
    /// `GET /v1/events?after=…&snapshot`
    Events(Follow),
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
    /// `POST /v1/night`
    Night,
    /// `GET /v1/openapi.json`
    OpenApi,
    /// `POST /keys` on the web listener, from a [`Caller::Page`].
    PageKeys,
    /// `POST /code` on the web listener, from a [`Caller::Page`]. The driver must check that it
    /// comes directly from the local network.
    ShortCode,
    /// `POST /host/tools` on the web listener. The driver must check
    /// [`is_host_secret`](super::Service::is_host_secret), and run one tool at a time.
    HostTool,
    /// `GET /v1/diagnostics`
    Diagnostics,
    /// A [read of the chain](Self::reads_chain) with `?min_height=…`, `?fresh` or `?stale`.
    Consistent(Box<Self>, Consistency),
}

/// The sender of a request, and what came with it.
#[non_exhaustive]
pub struct Call<'a> {
    /// The sender.
    pub caller: Caller<'a>,
    /// The body, which has passed [`Head::check_body`](super::Head::check_body).
    pub body: &'a [u8],
    /// The `Idempotency-Key` header. A write that would not obey it is refused.
    pub key: Option<&'a IdempotencyKey>,
}

/// The sender of a request.
#[derive(Clone, Copy)]
#[non_exhaustive]
pub enum Caller<'a> {
    /// The node's owner, who has every right.
    Owner,
    /// A plugin, within its rights. It has its own idempotency keys.
    Plugin(&'a Guest),
    /// A web page, which may make only the requests for pages.
    Page {
        /// The browser's address, by which guesses are rate-limited.
        address: IpAddr,
        /// The request's bearer token, which shows that the page has a private network's key.
        token: Option<&'a str>,
        /// Called before a request that may write to disk, and can refuse it.
        admit: &'a (dyn Fn() -> Result<(), RequestError> + Sync),
    },
}

/// How a request is admitted and scheduled.
#[derive(Clone, Copy)]
pub(super) struct Policy {
    pub(super) permission: Permission,
    pub(super) has_body: bool,
    pub(super) pace: Pace,
}

/// The right that a request requires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Permission {
    Anybody,
    Read,
    Chat,
    Play,
    Owner,
    /// Only a page can make the request, because it needs the browser's address.
    Page,
}

/// How long a request occupies its connection.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Pace {
    Short,
    /// It may wait for a transaction or a block.
    Waits,
    Streams,
}

impl ApiRequest {
    /// Whether the request mostly waits, which costs the node nothing.
    pub fn is_mostly_idle(&self) -> bool {
        if let Self::Consistent(request, _) = self {
            return request.is_mostly_idle();
        }
        match self.policy().pace {
            Pace::Short => matches!(self, Self::Transaction { .. }),
            Pace::Waits => true,
            // Hands are computed as they are streamed.
            Pace::Streams => !matches!(self, Self::Hands(_)),
        }
    }

    /// Whether the response shows the chain at a block, and so accepts a [`Consistency`].
    pub fn reads_chain(&self) -> bool {
        if let Self::ByName(request, _) | Self::Consistent(request, _) = self {
            return request.reads_chain();
        }
        matches!(
            self,
            Self::Status
                | Self::Supply
                | Self::Account(_)
                | Self::Labels(_)
                | Self::Tables
                | Self::Table(_)
                | Self::Odds(_)
                | Self::Seat(..)
                | Self::Hands(_)
                | Self::Dice(..)
                | Self::Receipt(..)
                | Self::Games
                | Self::Game(_)
                | Self::History(_)
                | Self::HistoryPage(..)
                | Self::Activity(_)
                | Self::Header
                | Self::Blocks(_)
                | Self::Changes
        )
    }

    /// Whether an idempotency key can keep it from being repeated.
    pub(super) const fn takes_key(&self) -> bool {
        matches!(self, Self::Submit | Self::Invite | Self::InviteGroup)
    }

    /// Whether its method is `POST`.
    pub(super) fn is_write(&self) -> bool {
        self.policy().has_body || matches!(self, Self::Cancel | Self::Snapshot)
    }

    pub(super) fn policy(&self) -> Policy {
        use Pace::{Short, Streams, Waits};
        use Permission::{Anybody, Chat, Owner, Page, Play, Read};
        let bare = |permission, pace| Policy { permission, has_body: false, pace };
        let json = |permission, pace| Policy { permission, has_body: true, pace };
        match self {
            Self::ByName(request, _) => request.policy(),
            Self::Consistent(request, demand) if !demand.needs_block() => request.policy(),
            Self::Consistent(request, _) => {
                let policy = request.policy();
                Policy { pace: if policy.pace == Streams { Streams } else { Waits }, ..policy }
            }
            Self::OpenApi => bare(Anybody, Short),
            Self::Status
            | Self::Metrics
            | Self::Diagnostics
            | Self::Health(_)
            | Self::Supply
            | Self::Account(_)
            | Self::Tables
            | Self::Table(_)
            | Self::Odds(_)
            | Self::Seat(..)
            | Self::Games
            | Self::Game(_)
            | Self::Receipt(..)
            | Self::History(_)
            | Self::HistoryPage(..)
            | Self::Activity(_)
            | Self::Header
            | Self::Blocks(_)
            | Self::Dice(..)
            | Self::Transaction { wait: false, .. }
            | Self::Changes
            | Self::Labels(_) => bare(Read, Short),
            Self::Transaction { wait: true, .. } => bare(Read, Waits),
            Self::Events(_) | Self::Life | Self::Hands(_) => bare(Read, Streams),
            Self::Lines(_) => bare(Chat, Short),
            Self::Say => json(Chat, Short),
            Self::Submit => json(Play, Waits),
            Self::KeyCopies | Self::Snapshot => bare(Owner, Short),
            Self::Cancel => bare(Owner, Waits),
            Self::Rotate | Self::SetKeyCopies | Self::ReturnKey | Self::HostLink => {
                json(Owner, Short)
            }
            Self::Invite | Self::InviteGroup | Self::Change | Self::Night | Self::HostTool => {
                json(Owner, Waits)
            }
            Self::PageKeys | Self::ShortCode => json(Page, Short),
        }
    }
}

impl<'a> Call<'a> {
    /// Creates a call without an idempotency key.
    pub const fn new(caller: Caller<'a>, body: &'a [u8]) -> Self {
        Self { caller, body, key: None }
    }

    /// Sets the idempotency key.
    #[must_use]
    pub const fn key(self, key: Option<&'a IdempotencyKey>) -> Self {
        Self { key, ..self }
    }
}
