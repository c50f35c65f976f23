//! The answers of a light node, which its neighbours prove, and what it submits through them.

use bitcraps_api::proved;
use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::TableId;
use bitcraps_protocol::chat::{Room, Words};
use bitcraps_protocol::craps::{Player, Round};
use bitcraps_protocol::event::Command;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::ledger::Account;

use super::elsewhere::elsewhere;
use super::{
    AccountView, ChatView, Code, Failure, HeaderView, OperationRequest, PlayerView, ReceiptView,
    RolledView, TableSummary, TableView, ask,
};
use crate::runtime::Handle;

/// The proved balance of an account.
pub(super) async fn account(handle: &Handle, id: &str) -> Result<AccountView, Failure> {
    proved::account(|subject| ask::prove(handle, subject), id).await
}

/// An account, if it exists, after the block of this height.
pub(crate) async fn proved_account(
    handle: &Handle,
    peer: PeerId,
) -> Result<(Height, Option<Account>), Failure> {
    let (header, account) = proved::balance(|subject| ask::prove(handle, subject), peer).await?;
    Ok((header.height, account))
}

/// The open tables, each of them proved.
pub(super) async fn tables(handle: &Handle) -> Result<Vec<TableSummary>, Failure> {
    let insecure_dealer = handle.status().insecure_dealer;
    proved::tables(|subject| ask::prove(handle, subject), insecure_dealer).await
}

/// What the roll of a settled transaction did to this node's player, if a neighbour proves it.
pub(super) async fn rolled(handle: &Handle, table: TableId, round: Round) -> Option<RolledView> {
    let player = handle.status().peer;
    proved::rolled(|subject| ask::prove(handle, subject), table, round, player).await.ok()
}

/// Names odds that only the table's bets tell.
pub(super) async fn with_odds_named(
    handle: &Handle,
    table: TableId,
    operation: OperationRequest,
) -> Result<OperationRequest, Failure> {
    let (_, entry) = proved::table_entry(|subject| ask::prove(handle, subject), table).await?;
    operation.with_odds_named(&entry.table, Player(handle.status().peer.0))
}

/// Says a line. Full nodes drop one at a table from somebody who may not speak there, so this is
/// checked first.
pub(super) async fn say(handle: &Handle, room: Room, words: Words) -> Result<ChatView, Failure> {
    if let Room::Table(table) = room {
        let (_, entry) = proved::table_entry(|subject| ask::prove(handle, subject), table).await?;
        proved::may_speak(&entry, handle.status().peer)?;
    }
    let id = ask::submit(handle, Command::Say { room, words }).await?;
    Ok(ChatView { id: id.to_string() })
}

/// A proved table with everything on it.
pub(super) async fn table(handle: &Handle, id: TableId) -> Result<TableView, Failure> {
    let insecure_dealer = handle.status().insecure_dealer;
    proved::table(|subject| ask::prove(handle, subject), id, insecure_dealer).await
}

/// A proved table as one player sees it, with what the last roll did if a neighbour proves that, too.
pub(super) async fn seat(
    handle: &Handle,
    id: TableId,
    player: Option<PeerId>,
) -> Result<PlayerView, Failure> {
    let status = handle.status();
    let (player, insecure_dealer) = (player.unwrap_or(status.peer), status.insecure_dealer);
    let prove = |subject| ask::prove(handle, subject);
    let (sight, last) = proved::seat(prove, id, player, insecure_dealer).await?;
    let sight = sight.with_clock(crate::sys::clock::unix_ms());
    elsewhere(move || Ok(sight.view(last))).await
}

/// The checked receipt of a roll.
pub(super) async fn receipt(
    handle: &Handle,
    table: TableId,
    round: Round,
    player: Option<PeerId>,
) -> Result<ReceiptView, Failure> {
    let prove = |subject| ask::prove(handle, subject);
    let (receipt, proven) = proved::receipt(prove, table, round, player).await?;
    Ok(ReceiptView::of(&receipt, &proven))
}

/// The newest header.
pub(super) async fn header(handle: &Handle) -> Result<HeaderView, Failure> {
    proved::header(|subject| ask::prove(handle, subject)).await
}

/// The failure of a request that a light node cannot answer.
pub(super) fn refuses(what: &str) -> Failure {
    let message = format!(
        "this is a light node: it follows headers and proofs, and cannot {what}; ask a full node"
    );
    Failure::new(Code::Refused, message)
}
