//! API responses of a light node, built from its neighbours' proofs. Each function takes `prove`,
//! which sends a proof request immediately and returns a future of the result.

mod games;
mod lobby;

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::future::Future;

use bitcraps_protocol::block::Header;
use bitcraps_protocol::chain::game::Game;
use bitcraps_protocol::chain::{StateEntry, StateKey, TableEntry, TableId};
use bitcraps_protocol::craps::{Player, RollResult, Round, Table};
use bitcraps_protocol::event::CommandError;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::ledger::Account;
use bitcraps_protocol::light::{Proven, Query};
use bitcraps_protocol::receipt::{self, Receipt};

pub use self::games::{game, games, standings};
pub use self::lobby::{TablePage, table_page};
use crate::seat::{Sight, last_round, next, rolled_by};
use crate::{
    AccountView, CauseCode, Code, HeaderView, RequestError, RolledView, TableSummary, TableView,
    parse_peer, table_not_found,
};

/// The number of most recent table ids that are searched for open tables.
const RECENT_TABLES: u32 = 512;
/// The number of concurrent table requests; below the light node's limit on pending requests.
const TABLE_BATCH: u32 = 16;

/// Fetches the proved balance of an account.
pub async fn account<F>(prove: impl Fn(Query) -> F, id: &str) -> Result<AccountView, RequestError>
where
    F: Future<Output = Result<Proven, RequestError>>,
{
    let peer = parse_peer(id)?;
    let (header, account) = balance(prove, peer).await?;
    Ok(AccountView { proved_at: Some(header.height.0), ..AccountView::of(peer, account) })
}

/// Fetches an account, if it exists, and the header of the block at which it was proved.
pub async fn balance<F>(
    prove: impl Fn(Query) -> F,
    peer: PeerId,
) -> Result<(Header, Option<Account>), RequestError>
where
    F: Future<Output = Result<Proven, RequestError>>,
{
    match entry(prove(Query::Entry(StateKey::Account(peer)))).await? {
        (header, None) => Ok((header, None)),
        (header, Some(StateEntry::Account(account))) => Ok((header, Some(account))),
        (_, Some(_)) => Err(unexpected_proof()),
    }
}

/// Fetches an account's name, which is empty if it has none. Sends the request immediately.
pub fn name<F>(
    prove: impl FnOnce(Query) -> F,
    peer: PeerId,
) -> impl Future<Output = Result<String, RequestError>>
where
    F: Future<Output = Result<Proven, RequestError>>,
{
    let response = prove(Query::Entry(StateKey::Name(peer)));
    async {
        match entry(response).await?.1 {
            None => Ok(String::new()),
            Some(StateEntry::Name(name)) => Ok(String::from(&*name.name)),
            Some(_) => Err(unexpected_proof()),
        }
    }
}

/// Fetches the id of the next table to be opened. Every lower one has been used.
pub async fn next_table<F>(prove: impl FnOnce(Query) -> F) -> Result<TableId, RequestError>
where
    F: Future<Output = Result<Proven, RequestError>>,
{
    match entry(prove(Query::Entry(StateKey::Meta))).await?.1 {
        Some(StateEntry::Meta(meta)) => Ok(meta.next_table),
        Some(_) | None => Err(unexpected_proof()),
    }
}

/// Fetches the open tables, with a proof for each.
pub async fn tables<F>(
    prove: impl Fn(Query) -> F,
    insecure_dealer: bool,
) -> Result<Vec<TableSummary>, RequestError>
where
    F: Future<Output = Result<Proven, RequestError>>,
{
    let Some(StateEntry::Meta(meta)) = entry(prove(Query::Entry(StateKey::Meta))).await?.1 else {
        return Err(unexpected_proof());
    };
    let (mut tables, mut next) = (Vec::new(), meta.next_table.0);
    let oldest = next.saturating_sub(RECENT_TABLES).max(1);
    while tables.len() < meta.open_tables as usize && next > oldest {
        let first = next.saturating_sub(TABLE_BATCH).max(oldest);
        let request = |id| (TableId(id), prove(Query::Entry(StateKey::Table(TableId(id)))));
        let responses: Vec<_> = (first..next).rev().map(request).collect();
        for (id, response) in responses {
            if let Some(StateEntry::Table(entry)) = entry(response).await?.1 {
                tables.push(TableSummary::of(id, &entry, insecure_dealer));
            }
        }
        next = first;
    }
    tables.reverse();
    Ok(tables)
}

/// Fetches a proved table with its seats and bets.
pub async fn table<F>(
    prove: impl Fn(Query) -> F,
    id: TableId,
    insecure_dealer: bool,
) -> Result<TableView, RequestError>
where
    F: Future<Output = Result<Proven, RequestError>>,
{
    Ok(TableView::of(id, &table_entry(prove, id).await?.1, insecure_dealer))
}

/// Fetches a table and the header of the block at which it was proved.
pub async fn table_entry<F>(
    prove: impl Fn(Query) -> F,
    id: TableId,
) -> Result<(Header, Box<TableEntry>), RequestError>
where
    F: Future<Output = Result<Proven, RequestError>>,
{
    match entry(prove(Query::Entry(StateKey::Table(id)))).await? {
        (header, Some(StateEntry::Table(entry))) => Ok((header, entry)),
        (_, Some(_)) => Err(unexpected_proof()),
        (_, None) => Err(table_not_found(id)),
    }
}

/// Fetches the game of `host`, if it has one, and the header of the block at which it was proved.
pub async fn game_entry<F>(
    prove: impl Fn(Query) -> F,
    host: PeerId,
) -> Result<(Header, Option<Game>), RequestError>
where
    F: Future<Output = Result<Proven, RequestError>>,
{
    match entry(prove(Query::Entry(StateKey::Game(host)))).await? {
        (header, Some(StateEntry::Game(game))) => Ok((header, Some(*game))),
        (_, Some(_)) => Err(unexpected_proof()),
        (header, None) => Ok((header, None)),
    }
}

/// Fetches a player's view of a table, and the last roll's result if a neighbour can prove it.
pub async fn seat<F>(
    prove: impl Fn(Query) -> F,
    id: TableId,
    player: PeerId,
    insecure_dealer: bool,
) -> Result<(Sight, Option<RollResult>), RequestError>
where
    F: Future<Output = Result<Proven, RequestError>>,
{
    let (header, entry) = table_entry(&prove, id).await?;
    let account = balance(&prove, player).await?.1.unwrap_or_default();
    let last = match last_round(&entry) {
        Some(round) => receipt(&prove, id, round, None).await.ok(),
        None => None,
    };
    let last = last.map(|(receipt, proven)| {
        RollResult::of(&proven.settlement, receipt.table.table.rules(), Player(player.0))
    });
    let at = next(header.height, header.time);
    // Names would need a proof each.
    let names = Vec::new();
    Ok((Sight { id, entry: *entry, player, account, at, insecure_dealer, names }, last))
}

/// Fetches a player's result of a settled roll.
pub async fn rolled<F>(
    prove: impl Fn(Query) -> F,
    table: TableId,
    round: Round,
    player: PeerId,
) -> Result<RolledView, RequestError>
where
    F: Future<Output = Result<Proven, RequestError>>,
{
    let (receipt, proven) = receipt(&prove, table, round, None).await?;
    let account = balance(&prove, player).await?.1.unwrap_or_default();
    let rules = receipt.table.table.rules();
    Ok(rolled_by(&proven.settlement, rules, player, account.balance.0))
}

/// Checks that the player may chat at the table. Full nodes silently drop other players' messages.
pub fn may_speak(entry: &TableEntry, player: PeerId) -> Result<(), RequestError> {
    let table: &Table = &entry.table;
    if table.is_muted(Player(player.0)) || table.is_removed(Player(player.0)) {
        return Err(CommandError::Muted.into());
    }
    let is_seated = table.seats().iter().any(|seat| seat.player == Player(player.0));
    if entry.owner == player || is_seated { Ok(()) } else { Err(CommandError::NotAtTable.into()) }
}

/// Fetches the verified receipt of a roll and the facts that it proves.
pub async fn receipt<F>(
    prove: impl Fn(Query) -> F,
    table: TableId,
    round: Round,
    player: Option<PeerId>,
) -> Result<(Box<Receipt>, Box<receipt::Proven>), RequestError>
where
    F: Future<Output = Result<Proven, RequestError>>,
{
    match prove(Query::Receipt { table, round, player }).await? {
        Proven::Receipt(receipt, proven) => Ok((receipt, proven)),
        Proven::Headers(_) | Proven::Entry(..) => Err(unexpected_proof()),
    }
}

/// Fetches the latest block header.
pub async fn header<F>(prove: impl Fn(Query) -> F) -> Result<HeaderView, RequestError>
where
    F: Future<Output = Result<Proven, RequestError>>,
{
    match prove(Query::Headers).await? {
        Proven::Headers(header) => Ok(HeaderView::of(&header)),
        Proven::Entry(..) | Proven::Receipt(..) => Err(unexpected_proof()),
    }
}

/// Awaits a proved state entry and the header of the block at which it was proved.
async fn entry(
    response: impl Future<Output = Result<Proven, RequestError>>,
) -> Result<(Header, Option<StateEntry>), RequestError> {
    match response.await? {
        Proven::Entry(header, entry) => Ok((*header, entry.map(|entry| *entry))),
        Proven::Headers(_) | Proven::Receipt(..) => Err(unexpected_proof()),
    }
}

/// Returns the error for a valid proof that contains the wrong kind of entry.
fn unexpected_proof() -> RequestError {
    RequestError::new(
        Code::Failed,
        CauseCode::INTERNAL_ERROR,
        "internal error: the proof does not match the request",
    )
}
