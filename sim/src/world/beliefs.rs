//! Checks that every header, balance, table and dice result that a light node accepts is that of
//! the final chain, as sound full nodes report it.
//!
//! A light node may learn of a block from a hostile node before any sound node has it. Such a
//! belief is checked when a sound node reaches its height.

use bitcraps_protocol::block::{BlockHash, Height};
use bitcraps_protocol::chain::{State, StateEntry, StateKey, TableId};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::{Dice, Round};
use bitcraps_protocol::event::Notice;

use super::World;
use crate::checks::Check;

/// Number of recent states whose accounts, tables and games are kept.
const STATES: usize = 256;

/// Something that a light node believes about the chain at some height.
#[derive(Debug)]
pub(super) enum Belief {
    /// The block has this hash.
    Block(BlockHash),
    /// The state has this entry, or none.
    Entry(StateKey, Option<Box<StateEntry>>),
    /// A roll had this result.
    Dice(TableId, Round, Dice),
    /// It reported this notice to its player.
    Notice(Notice),
}

/// The final chain, and the beliefs that are ahead of it. It stays empty without light nodes.
#[derive(Debug, Default)]
pub(super) struct Beliefs {
    blocks: SortedMap<Height, BlockHash>,
    /// The accounts, tables and games after recent blocks.
    entries: SortedMap<Height, SortedMap<StateKey, StateEntry>>,
    newest: Option<(Height, State)>,
    ahead: SortedMap<Height, Vec<(usize, Belief)>>,
}

impl Beliefs {
    /// Returns the newest final state of any sound node.
    pub(super) fn newest_state(&self) -> Option<&State> {
        self.newest.as_ref().map(|(_, state)| state)
    }

    /// Returns the lowest height above the final chain that a light node believes in, and that node.
    pub(super) fn first_ahead(&self) -> Option<(Height, usize)> {
        let (height, beliefs) = self.ahead.first_key_value()?;
        Some((*height, beliefs.first()?.0))
    }

    /// Records a final block of a sound node.
    pub(super) fn finalized(&mut self, height: Height, hash: BlockHash) {
        self.blocks.entry(height).or_insert(hash);
    }

    /// Records a final state of a sound node.
    pub(super) fn executed(&mut self, height: Height, state: &State) {
        if height > self.height() || self.newest.is_none() {
            self.newest = Some((height, state.clone()));
        }
        if height.0 + STATES as u64 <= self.height().0 {
            return;
        }
        self.entries.entry(height).or_insert_with(|| {
            let account = |(peer, account)| (StateKey::Account(peer), StateEntry::Account(account));
            let tables = state.tables().map(|(id, entry)| {
                (StateKey::Table(id), StateEntry::Table(Box::new(entry.clone())))
            });
            let games = state.games().map(|(host, game)| {
                (StateKey::Game(host), StateEntry::Game(Box::new(game.clone())))
            });
            state.accounts().map(account).chain(tables).chain(games).collect()
        });
        if self.entries.len() > STATES {
            self.entries.pop_first();
        }
    }

    fn height(&self) -> Height {
        self.newest.as_ref().map_or(Height(0), |(height, _)| *height)
    }
}

impl World {
    /// Checks a belief of a light node, now or when the final chain reaches its height.
    pub(super) fn believe(&mut self, node: usize, height: Height, belief: Belief) {
        if self.has_branches() {
            return;
        }
        if height > self.beliefs.height() {
            return self.beliefs.ahead.entry(height).or_default().push((node, belief));
        }
        match belief {
            Belief::Block(hash) => {
                if self.beliefs.blocks.get(&height).is_some_and(|known| *known != hash) {
                    let message =
                        format!("a light node believes a wrong header of height {height}");
                    self.violate(Check::Agreement, node, message);
                }
            }
            Belief::Entry(key, believed) => {
                let Some(entries) = self.beliefs.entries.get(&height) else { return };
                let real = entries.get(&key);
                if real != believed.as_deref() {
                    let message = format!(
                        "a light node believes a wrong state entry: {key:?} at height {height} is \
                         {real:?}, not {believed:?}"
                    );
                    self.violate(Check::StateRoot, node, message);
                }
                self.count(match believed {
                    Some(_) => "light node verified an entry",
                    None => "light node verified an absence",
                });
            }
            Belief::Dice(table, round, dice) => {
                self.checks.rolled(self.now, node, table, round, dice);
            }
            Belief::Notice(notice) => self.checks.notified(self.now, node, &notice),
        }
    }

    /// Checks the beliefs whose height the final chain has reached.
    pub(super) fn check_beliefs(&mut self) {
        let reached = self.beliefs.height();
        while let Some(first) = self.beliefs.ahead.first_entry().filter(|it| *it.key() <= reached) {
            let (height, beliefs) = first.remove_entry();
            beliefs.into_iter().for_each(|(node, belief)| self.believe(node, height, belief));
        }
    }
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::craps::Chips;
    use bitcraps_protocol::ledger::Account;
    use bitcraps_protocol::time::Time;
    use bitcraps_protocol::wire::Hash;

    use super::*;
    use crate::config::RunConfig;
    use crate::extension::Extensions;

    const LIGHT: usize = 4;

    fn world() -> World {
        let mut world = World::create(
            RunConfig { players: 1, light: 1, ..RunConfig::dealt() },
            None,
            Extensions::default(),
        );
        assert_eq!(world.run_until(Time::from_micros(500_000)), Ok(()));
        world
    }

    fn caught(world: &mut World, height: Height, belief: Belief) -> Option<Check> {
        world.believe(LIGHT, height, belief);
        world.checks.violation().map(|violation| violation.check)
    }

    #[test]
    fn a_wrong_header_or_balance_is_caught() {
        let world = &mut world();
        let (height, key) = (world.beliefs.height(), StateKey::Account(world.address(0).peer));
        let (hash, entry) = (world.beliefs.blocks[&height], &world.beliefs.entries[&height][&key]);
        let real = Belief::Entry(key, Some(Box::new(entry.clone())));
        assert_eq!(caught(world, height, real), None);
        assert_eq!(caught(world, height, Belief::Block(hash)), None);
        assert_eq!(caught(world, height, Belief::Block(Hash([1; 32]))), Some(Check::Agreement));
        let poor = Box::new(StateEntry::Account(Account::holding(Chips(1))));
        for wrong in [Some(poor), None] {
            assert_eq!(caught(world, height, Belief::Entry(key, wrong)), Some(Check::StateRoot));
        }
    }

    #[test]
    fn a_forged_header_above_the_chain_is_caught_when_the_chain_gets_there() {
        let world = &mut world();
        let ahead = Height(world.beliefs.height().0 + 2);
        assert_eq!(caught(world, ahead, Belief::Block(Hash([1; 32]))), None);
        let violation = world.run_until(Time::from_micros(3_000_000)).unwrap_err();
        assert_eq!((violation.check, violation.node), (Check::Agreement, Some(LIGHT as u16)));
    }
}
