//! The chips that members get from outside the game during a night. They follow from the members'
//! ledgers, so they are right again after a restart or a restore.

use alloc::vec::Vec;
use core::time::Duration;

use super::Step;
use crate::collections::{SortedMap, SortedSet};
use crate::identity::PeerId;
use crate::night::director::{Member, Scene};
use crate::time::Time;

/// The minimum interval between requests for ledgers.
const READ_INTERVAL: Duration = Duration::from_secs(1);

/// An entry in an account's ledger.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Movement {
    /// The cause.
    pub kind: MovementKind,
    /// The change of the balance.
    pub change: i128,
}

/// The cause of a [`Movement`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MovementKind {
    /// A transfer from this account.
    Received(PeerId),
    /// A transfer to another account.
    Sent,
    /// A buy-in of this host's game.
    BoughtIn(PeerId),
    /// A roll that has decided a bet at this table.
    Decided(u32),
    /// Anything else, at this table or at none.
    Other(Option<u32>),
}

/// One member's chips from outside the game.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Income {
    /// The sum of the transfers, even if they were sent back, and of the gain elsewhere.
    pub chips: u64,
    /// The senders of the transfers.
    pub senders: SortedSet<PeerId>,
    /// Whether the member has gained at other tables and games.
    pub has_gained_elsewhere: bool,
    /// Whether the member has had a bet decided at the game's table.
    has_bet: bool,
}

/// The figures whose change makes a member's ledger worth reading again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Mark {
    /// Receiving chips changes it.
    surplus: i128,
    /// The table's round, while the member is seated and no bet is known. One may break even.
    round: Option<u64>,
}

/// Keeps the members' incomes current.
#[derive(Clone, Debug, Default)]
pub(super) struct Incomes {
    started_ms: u64,
    /// Each member's income, and the marks from before it was read.
    known: SortedMap<PeerId, (Mark, Income)>,
    /// The request under way: its night, whether its table had closed, and the marks.
    reading: Option<(u64, bool, SortedMap<PeerId, Mark>)>,
    next_read: Time,
    /// Whether the ledgers were read after the close.
    is_final: bool,
}

impl Income {
    /// Adds up a member's `ledger` since the start of a night of `host` at `table`.
    pub fn of(host: PeerId, table: u32, ledger: &[Movement]) -> Self {
        let mut income = Self::default();
        let (mut transfers, mut elsewhere, mut peak) = (0, 0, 0);
        for &Movement { kind, change } in ledger {
            match kind {
                MovementKind::Received(from) => {
                    transfers += change;
                    income.senders.insert(from);
                }
                MovementKind::Sent => {}
                MovementKind::BoughtIn(from) if from == host => {}
                MovementKind::Decided(at) if at == table => income.has_bet = true,
                MovementKind::Other(at) if at == Some(table) => {}
                // A second key can also hand over chips through a table's bank or a game of its own.
                MovementKind::BoughtIn(_) | MovementKind::Decided(_) | MovementKind::Other(_) => {
                    elsewhere += change;
                    peak = elsewhere.max(peak);
                }
            }
        }
        income.chips = u64::try_from(transfers + peak).unwrap_or(u64::MAX);
        income.has_gained_elsewhere = peak > 0;
        income
    }
}

impl Incomes {
    /// Returns the request that is due: for the members whose mark has changed or, when the night
    /// `is_closing`, for all.
    pub(super) fn request(&mut self, now: Time, scene: &Scene, is_closing: bool) -> Option<Step> {
        if self.started_ms != scene.started_ms {
            let (started_ms, reading) = (scene.started_ms, self.reading.take());
            *self = Self { started_ms, reading, ..Self::default() };
        }
        self.is_final &= scene.table.is_none();
        self.known.retain(|key, _| scene.members.contains_key(key));
        let is_due = if is_closing { !self.is_final } else { now >= self.next_read };
        let marks = self.wanted(scene, is_closing);
        if self.reading.is_some() || !is_due || marks.is_empty() && !is_closing {
            return None;
        }
        let players = marks.keys().copied().collect();
        (self.reading, self.next_read) =
            (Some((scene.started_ms, is_closing, marks)), now + READ_INTERVAL);
        Some(Step::ReadLedgers(scene.started_ms, players))
    }

    pub(super) fn add(&mut self, scene: &Scene, ledgers: &SortedMap<PeerId, Vec<Movement>>) {
        let reading = self.reading.take().filter(|(night, ..)| *night == scene.started_ms);
        let Some((_, is_final, marks)) = reading else { return };
        self.is_final = is_final;
        for (key, mark) in marks {
            if let Some(ledger) = ledgers.get(&key) {
                self.known.insert(key, (mark, Income::of(scene.host, scene.table_id, ledger)));
            }
        }
    }

    /// Adds what is known to the members.
    pub(super) fn complete(&self, scene: &mut Scene) {
        for (key, (_, income)) in &self.known {
            if let Some(member) = scene.members.get_mut(key) {
                member.received = Some(income.chips);
                // A win and a loss between two steps leave no trace in the standings.
                member.has_bet |= income.has_bet;
            }
        }
    }

    pub(super) const fn is_final(&self) -> bool {
        self.is_final
    }

    /// Whether a later step must request a ledger.
    pub(super) fn is_behind(&self, scene: &Scene) -> bool {
        !self.wanted(scene, false).is_empty()
    }

    fn wanted(&self, scene: &Scene, is_closing: bool) -> SortedMap<PeerId, Mark> {
        let mark = |key: &PeerId, member: &Member| {
            let has_bet = member.has_bet || self.known.get(key).is_some_and(|(_, own)| own.has_bet);
            let table =
                scene.table.as_ref().filter(|table| !has_bet && table.seats.contains_key(key));
            Mark { surplus: member.surplus(), round: table.map(|table| table.round) }
        };
        let members = scene.members.iter().filter(|(key, _)| **key != scene.host);
        let wanted = members.map(|(key, member)| (*key, mark(key, member))).filter(|(key, now)| {
            let has_changed = self.known.get(key).is_none_or(|(before, _)| before != now);
            is_closing || has_changed && scene.table.is_some()
        });
        wanted.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::MovementKind::{BoughtIn, Decided, Other, Received, Sent};
    use super::*;
    use crate::night::director::{Seat, Table};

    #[test]
    fn transfers_and_gains_elsewhere_count_even_if_they_are_handed_back() {
        let [host, ben] = [1, 2].map(|byte| PeerId([byte; 32]));
        let mut ledger = Vec::new();
        for (kind, change, chips) in [
            (BoughtIn(host), 500, 0),
            (Decided(1), 40, 0),
            (Received(ben), 100, 100),
            (Sent, -100, 100),
            (Other(Some(2)), -50, 100),
            (Other(Some(2)), 70, 120),
            (BoughtIn(ben), 5, 125),
            (Other(Some(3)), -25, 125),
        ] {
            ledger.push(Movement { kind, change });
            assert_eq!(Income::of(host, 1, &ledger).chips, chips, "{kind:?}");
        }
    }

    #[test]
    fn ledger_of_a_player_without_a_result_is_read_after_each_roll_until_it_shows_a_bet() {
        let ben = PeerId([2; 32]);
        let table = Table { seats: [(ben, Seat::default())].into(), ..Table::default() };
        let members = [(ben, Member::default())].into();
        let (mut scene, mut incomes) =
            (Scene { table: Some(table), members, ..Scene::default() }, Incomes::default());
        let even = alloc::vec![Movement { kind: Decided(0), change: 0 }];
        for (round, ledger) in [(1, Vec::new()), (2, even.clone()), (2, even)] {
            scene.table.as_mut().unwrap().round = round;
            assert!(incomes.request(incomes.next_read, &scene, false).is_some(), "{round}");
            incomes.add(&scene, &[(ben, ledger)].into());
        }
        scene.table.as_mut().unwrap().round = 3;
        assert!(!incomes.is_behind(&scene));
        incomes.complete(&mut scene);
        assert!(scene.members[&ben].has_bet);
    }
}
