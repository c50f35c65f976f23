//! Hosted games on a light node. The entries of one response may be proved at different heights.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use core::future::Future;

use bitcraps_protocol::chain::{StateEntry, StateKey, TableId};
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::light::{Proven, Query};

use super::{TABLE_BATCH, entry, game_entry, table_entry, tables};
use crate::game::{Source, expect_games, no_game, person};
use crate::names::Directory;
use crate::{GameSummary, GameView, RequestError, parse_peer};

/// Proved entries of the state.
#[derive(Default)]
struct Entries(BTreeMap<StateKey, StateEntry>);

/// Fetches the games of `own`, of `candidates` and of the owners of open tables. Proofs cannot
/// enumerate games, so others are not found.
pub async fn games<F>(
    prove: impl Fn(Query) -> F,
    own: PeerId,
    candidates: Vec<PeerId>,
) -> Result<Vec<GameSummary>, RequestError>
where
    F: Future<Output = Result<Proven, RequestError>>,
{
    check_rules(&prove).await?;
    let mut hosts: BTreeSet<PeerId> = candidates.into_iter().chain([own]).collect();
    for table in tables(&prove, false).await? {
        hosts.insert(parse_peer(&table.owner)?);
    }
    let mut entries = Entries::default();
    entries.fetch(&prove, hosts.iter().copied().map(StateKey::Game).collect()).await?;
    hosts.retain(|host| entries.0.contains_key(&StateKey::Game(*host)));
    entries.fetch(&prove, hosts.iter().copied().map(StateKey::Name).collect()).await?;
    let names = entries.directory(&hosts);
    let summary = |host: PeerId| {
        let game = entries.0.get(&StateKey::Game(host))?.game()?;
        Some(GameSummary::of(person(host, names.label(&host)), game, own))
    };
    Ok(hosts.into_iter().filter_map(summary).collect())
}

/// Fetches a game, with proofs of its table and of each member's account and name.
pub async fn game<F>(prove: impl Fn(Query) -> F, host: PeerId) -> Result<GameView, RequestError>
where
    F: Future<Output = Result<Proven, RequestError>>,
{
    let (header, found) = entry(prove(Query::Entry(StateKey::Game(host)))).await?;
    let Some(StateEntry::Game(game)) = found else {
        check_rules(&prove).await?;
        return Err(no_game(host));
    };
    let table = match entry(prove(Query::Entry(StateKey::Table(game.table)))).await?.1 {
        Some(StateEntry::Table(table)) => Some(table),
        _ => None,
    };
    let mut people: BTreeSet<PeerId> = game.members.keys().chain(game.waiting()).copied().collect();
    if let Some(entry) = &table {
        let listed = entry.table.removed().iter().chain(entry.table.muted());
        people.extend(listed.map(|player| PeerId(player.0)));
    }
    let mut keys: Vec<StateKey> = people.iter().copied().map(StateKey::Name).collect();
    keys.extend(game.members.keys().copied().map(StateKey::Account));
    let mut entries = Entries::default();
    entries.fetch(&prove, keys).await?;
    let names = entries.directory(&people).hosted_by(host);
    let source = Source {
        host,
        game: &game,
        table: table.as_deref(),
        now: header.time,
        called: &|peer| names.label(peer),
        balance: &|peer| entries.balance(peer),
    };
    Ok(source.view())
}

/// Fetches the game that is played at a table, if any, without names. The members' accounts need a
/// proof each; unless `with_accounts` is set, `chips` counts only the stakes.
pub async fn standings<F>(
    prove: impl Fn(Query) -> F,
    id: TableId,
    with_accounts: bool,
) -> Result<Option<GameView>, RequestError>
where
    F: Future<Output = Result<Proven, RequestError>>,
{
    let (header, table) = table_entry(&prove, id).await?;
    // Only a hosted table can have a game.
    if !table.table.is_hosted() {
        return Ok(None);
    }
    let game = game_entry(&prove, table.owner).await?.1;
    let Some(game) = game.filter(|game| game.table == id) else { return Ok(None) };
    let mut entries = Entries::default();
    if with_accounts {
        let accounts = game.members.keys().copied().map(StateKey::Account);
        entries.fetch(&prove, accounts.collect()).await?;
    }
    let source = Source {
        host: table.owner,
        game: &game,
        table: Some(&table),
        now: header.time,
        called: &|_| String::new(),
        balance: &|peer| entries.balance(peer),
    };
    Ok(Some(source.view()))
}

async fn check_rules<F>(prove: impl Fn(Query) -> F) -> Result<(), RequestError>
where
    F: Future<Output = Result<Proven, RequestError>>,
{
    match entry(prove(Query::Entry(StateKey::Reconfiguration))).await?.1 {
        Some(StateEntry::Reconfiguration(reconfiguration)) => expect_games(reconfiguration.rules),
        _ => expect_games(1),
    }
}

impl Entries {
    async fn fetch<F>(
        &mut self,
        prove: impl Fn(Query) -> F,
        keys: Vec<StateKey>,
    ) -> Result<(), RequestError>
    where
        F: Future<Output = Result<Proven, RequestError>>,
    {
        for batch in keys.chunks(TABLE_BATCH as usize) {
            let responses: Vec<_> =
                batch.iter().map(|key| (*key, prove(Query::Entry(*key)))).collect();
            for (key, response) in responses {
                self.0.extend(entry(response).await?.1.map(|found| (key, found)));
            }
        }
        Ok(())
    }

    /// Returns the labels of `people`, which are unique only among them.
    fn directory(&self, people: &BTreeSet<PeerId>) -> Directory {
        Directory::among(people.iter().map(|peer| match self.0.get(&StateKey::Name(*peer)) {
            Some(StateEntry::Name(name)) => (*peer, &*name.name),
            _ => (*peer, ""),
        }))
    }

    fn balance(&self, peer: &PeerId) -> Chips {
        match self.0.get(&StateKey::Account(*peer)) {
            Some(StateEntry::Account(account)) => account.balance,
            _ => Chips::ZERO,
        }
    }
}
