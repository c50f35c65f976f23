//! The functions of [`proofs`], with [`Failure`] as their error.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

use bitcraps_protocol::block::Header;
use bitcraps_protocol::chain::game::Game;
use bitcraps_protocol::chain::{TableEntry, TableId};
use bitcraps_protocol::craps::{RollResult, Round};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::ledger::Account;
use bitcraps_protocol::light::{Proven, Query};
use bitcraps_protocol::receipt::{self, Receipt};

use super::Failure;
pub use crate::proofs::TablePage;
use crate::seat::Sight;
use crate::{
    AccountView, GameSummary, GameView, HeaderView, HostedSummary, RequestError, RolledView,
    TableSummary, TableView, proofs,
};

/// The predecessor of [`proofs::account`].
pub async fn account<F>(prove: impl Fn(Query) -> F, id: &str) -> Result<AccountView, Failure>
where
    F: Future<Output = Result<Proven, Failure>>,
{
    Ok(proofs::account(move |query| converted(prove(query)), id).await?)
}

/// The predecessor of [`proofs::balance`].
pub async fn balance<F>(
    prove: impl Fn(Query) -> F,
    peer: PeerId,
) -> Result<(Header, Option<Account>), Failure>
where
    F: Future<Output = Result<Proven, Failure>>,
{
    Ok(proofs::balance(move |query| converted(prove(query)), peer).await?)
}

/// The predecessor of [`proofs::name`].
pub fn name<F>(
    prove: impl FnOnce(Query) -> F,
    peer: PeerId,
) -> impl Future<Output = Result<String, Failure>>
where
    F: Future<Output = Result<Proven, Failure>>,
{
    let name = proofs::name(move |query| converted(prove(query)), peer);
    async { Ok(name.await?) }
}

/// The predecessor of [`proofs::tables`].
pub async fn tables<F>(
    prove: impl Fn(Query) -> F,
    insecure_dealer: bool,
) -> Result<Vec<TableSummary>, Failure>
where
    F: Future<Output = Result<Proven, Failure>>,
{
    Ok(proofs::tables(move |query| converted(prove(query)), insecure_dealer).await?)
}

/// The predecessor of [`proofs::hosted_tables`].
pub async fn hosted_tables<F>(
    prove: impl Fn(Query) -> F,
    insecure_dealer: bool,
) -> Result<Vec<HostedSummary>, Failure>
where
    F: Future<Output = Result<Proven, Failure>>,
{
    Ok(proofs::hosted_tables(move |query| converted(prove(query)), insecure_dealer).await?)
}

/// The predecessor of [`proofs::table`].
pub async fn table<F>(
    prove: impl Fn(Query) -> F,
    id: TableId,
    insecure_dealer: bool,
) -> Result<TableView, Failure>
where
    F: Future<Output = Result<Proven, Failure>>,
{
    Ok(proofs::table(move |query| converted(prove(query)), id, insecure_dealer).await?)
}

/// The predecessor of [`proofs::table_entry`].
pub async fn table_entry<F>(
    prove: impl Fn(Query) -> F,
    id: TableId,
) -> Result<(Header, Box<TableEntry>), Failure>
where
    F: Future<Output = Result<Proven, Failure>>,
{
    Ok(proofs::table_entry(move |query| converted(prove(query)), id).await?)
}

/// The predecessor of [`proofs::game_entry`].
pub async fn game_entry<F>(
    prove: impl Fn(Query) -> F,
    host: PeerId,
) -> Result<(Header, Option<Game>), Failure>
where
    F: Future<Output = Result<Proven, Failure>>,
{
    Ok(proofs::game_entry(move |query| converted(prove(query)), host).await?)
}

/// The predecessor of [`proofs::seat`].
pub async fn seat<F>(
    prove: impl Fn(Query) -> F,
    id: TableId,
    player: PeerId,
    insecure_dealer: bool,
) -> Result<(Sight, Option<RollResult>), Failure>
where
    F: Future<Output = Result<Proven, Failure>>,
{
    Ok(proofs::seat(move |query| converted(prove(query)), id, player, insecure_dealer).await?)
}

/// The predecessor of [`proofs::rolled`].
pub async fn rolled<F>(
    prove: impl Fn(Query) -> F,
    table: TableId,
    round: Round,
    player: PeerId,
) -> Result<RolledView, Failure>
where
    F: Future<Output = Result<Proven, Failure>>,
{
    Ok(proofs::rolled(move |query| converted(prove(query)), table, round, player).await?)
}

/// The predecessor of [`proofs::receipt`].
pub async fn receipt<F>(
    prove: impl Fn(Query) -> F,
    table: TableId,
    round: Round,
    player: Option<PeerId>,
) -> Result<(Box<Receipt>, Box<receipt::Proven>), Failure>
where
    F: Future<Output = Result<Proven, Failure>>,
{
    Ok(proofs::receipt(move |query| converted(prove(query)), table, round, player).await?)
}

/// The predecessor of [`proofs::header`].
pub async fn header<F>(prove: impl Fn(Query) -> F) -> Result<HeaderView, Failure>
where
    F: Future<Output = Result<Proven, Failure>>,
{
    Ok(proofs::header(move |query| converted(prove(query))).await?)
}

/// The predecessor of [`proofs::games`].
pub async fn games<F>(
    prove: impl Fn(Query) -> F,
    own: PeerId,
    candidates: Vec<PeerId>,
) -> Result<Vec<GameSummary>, Failure>
where
    F: Future<Output = Result<Proven, Failure>>,
{
    Ok(proofs::games(move |query| converted(prove(query)), own, candidates).await?)
}

/// The predecessor of [`proofs::game`].
pub async fn game<F>(prove: impl Fn(Query) -> F, host: PeerId) -> Result<GameView, Failure>
where
    F: Future<Output = Result<Proven, Failure>>,
{
    Ok(proofs::game(move |query| converted(prove(query)), host).await?)
}

/// The predecessor of [`proofs::standings`].
pub async fn standings<F>(
    prove: impl Fn(Query) -> F,
    id: TableId,
    with_accounts: bool,
) -> Result<Option<GameView>, Failure>
where
    F: Future<Output = Result<Proven, Failure>>,
{
    Ok(proofs::standings(move |query| converted(prove(query)), id, with_accounts).await?)
}

/// The predecessor of [`proofs::table_page`].
pub async fn table_page<F>(
    prove: impl Fn(Query) -> F,
    before: Option<u32>,
    insecure_dealer: bool,
) -> Result<TablePage, Failure>
where
    F: Future<Output = Result<Proven, Failure>>,
{
    Ok(proofs::table_page(move |query| converted(prove(query)), before, insecure_dealer).await?)
}

/// The predecessor of [`proofs::may_speak`].
pub fn may_speak(entry: &TableEntry, player: PeerId) -> Result<(), Failure> {
    Ok(proofs::may_speak(entry, player)?)
}

async fn converted(
    proof: impl Future<Output = Result<Proven, Failure>>,
) -> Result<Proven, RequestError> {
    Ok(proof.await?)
}
