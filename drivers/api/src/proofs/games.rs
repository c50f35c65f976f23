//! Hosted games on a light node. The entries of one response may be proved at different heights.

use alloc::string::String;
use alloc::vec::Vec;

use bitcraps_protocol::chain::{StateEntry, StateKey, TableId};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::light::Query;

use super::{Prover, TABLE_BATCH, entry, tables};
use crate::game::{GameParts, expect_games, no_game, person};
use crate::names::Directory;
use crate::reads::Source as _;
use crate::{GameSummary, GameView, RequestError, parse_peer};

/// Proved entries of the state.
#[derive(Default)]
struct Entries(SortedMap<StateKey, StateEntry>);

/// Fetches the games of `own`, of `candidates` and of the owners of open tables. Proofs cannot
/// enumerate games, so others are not found.
pub async fn games(
    prover: &impl Prover,
    own: PeerId,
    candidates: Vec<PeerId>,
) -> Result<Vec<GameSummary>, RequestError> {
    check_rules(prover).await?;
    let mut hosts: SortedSet<PeerId> = candidates.into_iter().chain([own]).collect();
    for table in tables(prover, false).await? {
        hosts.insert(parse_peer(&table.owner)?);
    }
    let mut entries = Entries::default();
    entries.fetch(prover, hosts.iter().copied().map(StateKey::Game).collect()).await?;
    hosts.retain(|host| entries.0.contains_key(&StateKey::Game(*host)));
    entries.fetch(prover, hosts.iter().copied().map(StateKey::Name).collect()).await?;
    let names = entries.directory(&hosts);
    let summary = |host: PeerId| {
        let game = entries.0.get(&StateKey::Game(host))?.game()?;
        Some(GameSummary::of(person(host, names.label(&host)), game, own))
    };
    Ok(hosts.into_iter().filter_map(summary).collect())
}

/// Fetches a game, with proofs of its table and of each member's account and name.
pub(super) async fn game(prover: &impl Prover, host: PeerId) -> Result<GameView, RequestError> {
    let (header, found) = entry(prover.prove(Query::Entry(StateKey::Game(host)))).await?;
    let Some(StateEntry::Game(game)) = found else {
        check_rules(prover).await?;
        return Err(no_game(host));
    };
    let table = match entry(prover.prove(Query::Entry(StateKey::Table(game.table)))).await?.1 {
        Some(StateEntry::Table(table)) => Some(table),
        _ => None,
    };
    let mut people: SortedSet<PeerId> =
        game.members.keys().chain(game.waiting()).copied().collect();
    if let Some(entry) = &table {
        let listed = entry.table.removed().iter().chain(entry.table.muted());
        people.extend(listed.map(|player| PeerId(player.0)));
    }
    let mut keys: Vec<StateKey> = people.iter().copied().map(StateKey::Name).collect();
    keys.extend(game.members.keys().copied().map(StateKey::Account));
    let mut entries = Entries::default();
    entries.fetch(prover, keys).await?;
    let names = entries.directory(&people).hosted_by(host);
    let parts = GameParts {
        host,
        game: &game,
        table: table.as_deref(),
        now: header.time,
        called: &|peer| names.label(peer),
        balance: &|peer| entries.balance(peer),
    };
    Ok(parts.view())
}

/// Fetches the game that is played at a table, if any, without names. The members' accounts need a
/// proof each; unless `with_accounts` is set, `chips` counts only the stakes.
pub async fn standings(
    prover: &impl Prover,
    id: TableId,
    with_accounts: bool,
) -> Result<Option<GameView>, RequestError> {
    let (header, table) = prover.table_entry(id).await?;
    // Only a hosted table can have a game.
    if !table.table.is_hosted() {
        return Ok(None);
    }
    let game = prover.game_entry(table.owner).await?.1;
    let Some(game) = game.filter(|game| game.table == id) else { return Ok(None) };
    let mut entries = Entries::default();
    if with_accounts {
        let accounts = game.members.keys().copied().map(StateKey::Account);
        entries.fetch(prover, accounts.collect()).await?;
    }
    let parts = GameParts {
        host: table.owner,
        game: &game,
        table: Some(&table),
        now: header.time,
        called: &|_| String::new(),
        balance: &|peer| entries.balance(peer),
    };
    Ok(Some(parts.view()))
}

async fn check_rules(prover: &impl Prover) -> Result<(), RequestError> {
    match entry(prover.prove(Query::Entry(StateKey::Reconfiguration))).await?.1 {
        Some(StateEntry::Reconfiguration(reconfiguration)) => expect_games(reconfiguration.rules),
        _ => expect_games(1),
    }
}

impl Entries {
    async fn fetch(
        &mut self,
        prover: &impl Prover,
        keys: Vec<StateKey>,
    ) -> Result<(), RequestError> {
        for batch in keys.chunks(TABLE_BATCH as usize) {
            let responses: Vec<_> =
                batch.iter().map(|key| (*key, prover.prove(Query::Entry(*key)))).collect();
            for (key, response) in responses {
                self.0.extend(entry(response).await?.1.map(|found| (key, found)));
            }
        }
        Ok(())
    }

    /// Returns the labels of `people`, which are unique only among them.
    fn directory(&self, people: &SortedSet<PeerId>) -> Directory {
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
