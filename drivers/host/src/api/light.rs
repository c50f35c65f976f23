//! What only a light node does for the API: it refuses the requests that need blocks or the whole
//! state, and checks by proofs what a full node would.

use bitcraps_api::reads::Source as _;
use bitcraps_api::{CauseCode, Code, RequestError, RolledView, proofs};
use bitcraps_protocol::chain::TableId;
use bitcraps_protocol::chat::Room;
use bitcraps_protocol::craps::Round;

use super::ApiRequest;
use super::reads::reader::Reader;
use super::reads::source::Untracked;
use super::table_blocks::check_has_existed;
use crate::runtime::Handle;

/// Refuses a request that a light node cannot serve.
pub(super) async fn admit(reader: &Reader<'_>, request: &ApiRequest) -> Result<(), RequestError> {
    let what = match request {
        ApiRequest::Supply => "add up all chips",
        ApiRequest::Hands(id) => {
            // Commands tell a closed table from an unused number by this error.
            check_has_existed(*id, proofs::next_table(reader).await?)?;
            "export hands"
        }
        ApiRequest::Blocks(_) | ApiRequest::Dice(..) => "show blocks",
        ApiRequest::History(_) | ApiRequest::HistoryPage(..) | ApiRequest::Activity(_) => {
            "keep history"
        }
        ApiRequest::Invite | ApiRequest::InviteGroup => "invite",
        ApiRequest::KeyCopies
        | ApiRequest::SetKeyCopies
        | ApiRequest::ReturnKey
        | ApiRequest::HostLink => "serve the web page",
        ApiRequest::Rotate => "change the network's key",
        ApiRequest::Changes | ApiRequest::Change => "change validators",
        ApiRequest::Snapshot => "make snapshots",
        ApiRequest::Status
        | ApiRequest::Metrics
        | ApiRequest::Diagnostics
        | ApiRequest::Health(_)
        | ApiRequest::Account(_)
        | ApiRequest::Labels(_)
        | ApiRequest::ByName(..)
        | ApiRequest::Consistent(..)
        | ApiRequest::Tables
        | ApiRequest::Table(_)
        | ApiRequest::Odds(_)
        | ApiRequest::Seat(..)
        | ApiRequest::Receipt(..)
        | ApiRequest::Games
        | ApiRequest::Game(_)
        | ApiRequest::Header
        | ApiRequest::Submit
        | ApiRequest::Transaction { .. }
        | ApiRequest::Cancel
        | ApiRequest::Say
        | ApiRequest::Lines(_)
        | ApiRequest::Night
        | ApiRequest::OpenApi
        | ApiRequest::HostTool
        | ApiRequest::PageKeys
        | ApiRequest::ShortCode
        | ApiRequest::Events(_)
        | ApiRequest::Life => return Ok(()),
    };
    let message = format!(
        "this is a light node: it follows headers and proofs, and cannot {what}; ask a full node"
    );
    Err(RequestError::new(Code::Refused, CauseCode::NEEDS_FULL_NODE, message))
}

/// Checks that the player may chat in `room`, because full nodes would drop the message silently.
pub(super) async fn may_speak(handle: &Handle, room: Room) -> Result<(), RequestError> {
    let Room::Table(table) = room else { return Ok(()) };
    let (_, entry) = Untracked { handle }.table_entry(table).await?;
    proofs::may_speak(&entry, handle.status().peer)
}

/// Fetches this player's result of a settled roll, if a neighbour can prove it.
pub(super) async fn rolled(handle: &Handle, table: TableId, round: Round) -> Option<RolledView> {
    proofs::rolled(&Untracked { handle }, table, round, handle.status().peer).await.ok()
}
