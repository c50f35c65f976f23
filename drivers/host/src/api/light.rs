//! API requests on a light node, which relies on its neighbours for proofs and for submitting
//! transactions.

use bitcraps_api::{
    AccountView, CauseCode, ChatView, Code, HeaderView, OperationRequest, PlayerView, ReceiptView,
    RequestError, RolledView, TableSummary, TableView, proofs,
};
use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::TableId;
use bitcraps_protocol::chat::{Room, Words};
use bitcraps_protocol::craps::{Player, Round};
use bitcraps_protocol::event::Command;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::ledger::Account;
use bitcraps_protocol::node::Node;

use super::ask;
use super::blocking::spawn_blocking;
use super::labels::Labeller;
use super::reads::reader::Reader;
use crate::runtime::Handle;

pub(super) async fn account(reader: &Reader<'_>, id: &str) -> Result<AccountView, RequestError> {
    proofs::account(|query| reader.prove(query), id).await
}

/// Returns the latest height, and the account of `peer` at that height if it exists. A light node
/// fetches a proof of it.
pub(crate) async fn latest_account(
    handle: &Handle,
    peer: PeerId,
) -> Result<(Height, Option<Account>), RequestError> {
    if !handle.status().light {
        let find = move |node: &Node| (node.header().height, node.state().account(&peer));
        return ask::query(handle, find).await;
    }
    let (header, account) = proofs::balance(|query| ask::prove(handle, query), peer).await?;
    Ok((header.height, account))
}

/// Fetches the open tables, with a proof for each.
pub(super) async fn tables(reader: &Reader<'_>) -> Result<Vec<TableSummary>, RequestError> {
    let insecure_dealer = reader.handle.status().insecure_dealer;
    proofs::tables(|query| reader.prove(query), insecure_dealer).await
}

/// Fetches this player's result of a settled roll, if a neighbour can prove it.
pub(super) async fn rolled(handle: &Handle, table: TableId, round: Round) -> Option<RolledView> {
    let player = handle.status().peer;
    proofs::rolled(|query| ask::prove(handle, query), table, round, player).await.ok()
}

/// Resolves odds without their flat bet against the table's bets.
pub(super) async fn with_odds_named(
    handle: &Handle,
    table: TableId,
    operation: OperationRequest,
) -> Result<OperationRequest, RequestError> {
    let (_, entry) = proofs::table_entry(|query| ask::prove(handle, query), table).await?;
    operation.resolve_odds(&entry.table, Player(handle.status().peer.0))
}

/// Sends a chat message. Checks first that the player may chat at the table, because full nodes
/// would drop the message silently.
pub(super) async fn say(
    handle: &Handle,
    room: Room,
    words: Words,
) -> Result<ChatView, RequestError> {
    if let Room::Table(table) = room {
        let (_, entry) = proofs::table_entry(|query| ask::prove(handle, query), table).await?;
        proofs::may_speak(&entry, handle.status().peer)?;
    }
    let id = ask::submit(handle, Command::Say { room, words }).await?;
    Ok(ChatView { id: id.to_string() })
}

/// Fetches a proved table with its seats and bets.
pub(super) async fn table(reader: &Reader<'_>, id: TableId) -> Result<TableView, RequestError> {
    let insecure_dealer = reader.handle.status().insecure_dealer;
    let (_, entry) = proofs::table_entry(|query| reader.prove(query), id).await?;
    Ok(TableView::of(id, &entry, insecure_dealer))
}

/// Fetches a player's view of a table, with the last roll's result if a neighbour can prove it.
pub(super) async fn seat(
    reader: &Reader<'_>,
    labeller: &Labeller,
    id: TableId,
    player: Option<PeerId>,
) -> Result<PlayerView, RequestError> {
    let status = reader.handle.status();
    let (player, insecure_dealer) = (player.unwrap_or(status.peer), status.insecure_dealer);
    let prove = |query| reader.prove(query);
    let (sight, last) = proofs::seat(prove, id, player, insecure_dealer).await?;
    let sight = sight.with_clock(crate::sys::clock::unix_ms());
    let labels = labeller.at_table(id, &sight.entry).await?;
    let mut view = spawn_blocking(move || Ok(sight.view(last))).await?;
    view.labels = labels;
    Ok(view)
}

pub(super) async fn receipt(
    reader: &Reader<'_>,
    table: TableId,
    round: Round,
    player: Option<PeerId>,
) -> Result<ReceiptView, RequestError> {
    let prove = |query| reader.prove(query);
    let (receipt, proven) = match proofs::receipt(prove, table, round, player).await {
        Err(error) if reader.is_strict && error.code == Code::NotFound => {
            let message = format!("{error}, but peers cannot prove that: ask a full node");
            return Err(RequestError::new(Code::Busy, CauseCode::NO_PROOF, message));
        }
        found => found?,
    };
    reader.note_latest().await?;
    Ok(ReceiptView::of(&receipt, &proven))
}

pub(super) async fn header(reader: &Reader<'_>) -> Result<HeaderView, RequestError> {
    proofs::header(|query| reader.prove(query)).await
}

/// Returns the error for a request that a light node cannot serve.
pub(super) fn refuses(what: &str) -> RequestError {
    let message = format!(
        "this is a light node: it follows headers and proofs, and cannot {what}; ask a full node"
    );
    RequestError::new(Code::Refused, CauseCode::NEEDS_FULL_NODE, message)
}
