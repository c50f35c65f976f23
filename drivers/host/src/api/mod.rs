//! The local API of a node, for other programs on the same machine.
//!
//! [`Head::parse`] maps a method, target and headers to a request, and [`Service::serve`] handles it
//! for a running node; a driver transports both over HTTP. Most responses are computed by the plain
//! functions here, from the node's state and the request.
//!
//! Clients and servers share the request and response types. Keys, hashes and ids are strings,
//! chips and heights are numbers, and times are Unix milliseconds. `GET /v1/openapi.json` serves
//! their OpenAPI description.

mod activity;
mod answer;
mod application;
pub(crate) mod ask;
mod blocking;
mod blocks;
mod condition;
mod connections;
mod dice;
mod events;
mod games;
mod group_link;
mod group_terms;
mod guest;
mod hand_file;
mod hands;
mod head;
mod history;
mod history_json;
mod hub;
mod idempotency;
mod inclusion;
mod invite;
mod key_copies;
mod labels;
mod light;
mod monitor;
mod night_checker;
mod night_link;
#[doc(hidden)]
pub mod night_records;
mod odds_memory;
#[cfg(test)]
mod openapi;
mod page;
mod purse;
mod query_string;
mod radio_offer;
mod reads;
mod receipt;
mod request;
mod rotation;
pub mod route;
mod seat;
mod service;
mod short_code;
mod stream;
mod submitter;
mod table_blocks;
mod table_name;
mod timeline;
mod undecided;
#[cfg(test)]
#[path = "../../../../protocol/tests/golden/vectors.rs"]
mod vectors;
mod window;

pub use activity::{ActivityEvent, ActivityView};
pub use answer::{Answer, ApiResponse, Body, ErrorBody, Lines};
pub use application::apply_on_start;
pub use blocks::{BlockView, BlocksView, DiceKeyView, blocks_frame, fill_blocks};
pub use condition::condition;
pub use connections::{ActiveRequest, Connection, Connections};
pub use dice::TableDiceView;
pub use events::{After, EventId, Follow};
pub use group_terms::GroupTerms;
pub use guest::Guest;
pub use hands::BANKROLL;
pub use head::{Head, Header, unexpected_body};
pub use history::{
    EntryView, HISTORY_ENTRIES, HISTORY_LAST, HISTORY_SINCE, HistoryCursor, HistoryPageView,
    HistoryQuery, HistoryView, LedgerView, ResultView, SessionView,
};
pub use hub::Hub;
pub use idempotency::IdempotencyKey;
pub use invite::InvitationView;
pub use labels::LABEL_KEYS;
pub use monitor::monitor;
pub use night_link::{NIGHT_PATH, NightRequest, NightSettings};
#[doc(hidden)]
pub use night_link::{NightLink, PendingCommand, bank_name};
pub use page::{HostLinkRequest, HostLinkView, KeyCopiesRequest, KeyCopiesView, KeyReturnRequest};
#[doc(hidden)]
pub use radio_offer::RadioOffer;
pub(crate) use reads::source::{latest_account, latest_game};
pub use reads::{BlockStamp, Consistency};
pub use request::{ApiRequest, Call, Caller};
pub use rotation::{MemberView, NewKeyRequest, NewKeyView};
pub use service::{SOCKET_NAME, Service};
#[doc(hidden)]
pub use short_code::radio::{RadioCode, RadioCodeError};
pub use stream::EventStream;
pub use table_name::table_named;
#[doc(hidden)]
pub use timeline::Timeline;
pub use window::{MIN_WINDOW_MS, check_window};

pub use crate::observe::health::{CheckView, HealthView, Probe};
pub use crate::runtime::{PAGE_BLOCKS, PAGE_BYTES};
#[cfg(unix)]
pub use crate::sys::socket::{ShortPath, check_socket, listen};
use bitcraps_api::{hex, unhex};
