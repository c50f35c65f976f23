//! A plugin's budget. It counts everything that the node's player wins and loses at the tables
//! where the plugin plays, so that the plugin's bets cannot lose more than the budget.

use std::mem;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use bitcraps_api::{CauseCode, Code, Outcome, RequestError};
use bitcraps_protocol::chain::TransactionId;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::identity::PeerId;
use bitcraps_store::files;
use bitcraps_store::history::{History, Played};
use serde::{Deserialize, Serialize};

use super::hub::Hub;
use crate::sys::sync::{Mutex, StdArc, lock};

/// The chips that a plugin may still lose.
pub(super) struct Purse {
    /// The file that stores the [`Record`].
    file: PathBuf,
    state: Mutex<State>,
}

struct State {
    record: Record,
    counted: SortedMap<u32, Played>,
    /// Bets that may not be in the account's history yet.
    open: Vec<Open>,
    /// The height from which `open` has all of the plugin's bets, once known. Bets from before a
    /// restart are only in the history.
    open_since: Option<u64>,
    /// The price of the bets that were open at the last stop, until the count has caught up.
    open_before: u64,
    /// The price of the bets whose blocks were pruned before they were counted. They count as lost.
    forfeited: u64,
}

/// The persistent state, so that no restart or history rebuild resets the budget.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Record {
    budget: u64,
    /// The point from which each table is counted.
    tables: SortedMap<u32, Since>,
    /// The newest counted height and the net result, by table.
    #[serde(default)]
    counted: SortedMap<u32, (u64, i128)>,
    /// The price of the bets that `counted` may lack.
    #[serde(default)]
    open: u64,
    #[serde(default)]
    forfeited: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Since {
    /// Blocks after this height are counted.
    height: u64,
    /// The player's stakes on the table at that height.
    stakes: u64,
}

struct Open {
    price: u64,
    /// Its transaction, once there is one.
    id: StdArc<OnceLock<TransactionId>>,
}

/// Chips reserved for a bet. Dropping it without submitting the bet releases them. It takes no
/// lock, so it can be used on the node's thread.
pub(super) struct Reserved(StdArc<OnceLock<TransactionId>>);

/// A request to reserve chips for a bet.
#[derive(Clone, Copy)]
pub(super) struct Wanted {
    pub(super) player: PeerId,
    pub(super) table: u32,
    pub(super) price: u64,
    /// The player's stakes on the table.
    pub(super) stakes: u64,
    /// The height of the latest finalized block.
    pub(super) height: u64,
}

impl Purse {
    /// Loads the recorded usage of `budget`. A different budget starts from zero.
    pub(super) fn open(budget: u64, file: PathBuf) -> Self {
        let text = std::fs::read(&file).unwrap_or_default();
        let record = serde_json::from_slice::<Record>(&text).ok();
        let record = record.filter(|record| record.budget == budget);
        let record = record.unwrap_or(Record { budget, ..Record::default() });
        let open_since = record.tables.is_empty().then_some(0);
        let counted = record.counted.iter();
        let counted =
            counted.map(|(&table, &(height, change))| (table, Played::resume(height, change)));
        let (counted, open_before, forfeited) = (counted.collect(), record.open, record.forfeited);
        let state = State { record, counted, open: Vec::new(), open_since, open_before, forfeited };
        Self { file, state: Mutex::new(state) }
    }

    /// Returns the remaining budget as of the last count.
    pub(super) fn left(&self) -> u64 {
        lock(&self.state).left()
    }

    /// Counts the player's history as far as it is indexed. `height` is that of the latest finalized
    /// block. Blocks while it reads.
    pub(super) fn count(
        &self,
        player: PeerId,
        height: u64,
        history: &History,
        hub: &Hub,
    ) -> Result<(), RequestError> {
        let mut state = lock(&self.state);
        state.count(player, height, history, hub)?;
        state.save(&self.file)
    }

    /// Reserves chips for a bet. Blocks while it reads the player's history. Fails with
    /// [`Code::Busy`] if the decision depends on blocks that are not indexed yet.
    pub(super) fn reserve(
        &self,
        wanted: &Wanted,
        history: &History,
        hub: &Hub,
    ) -> Result<Reserved, RequestError> {
        let Wanted { player, table, price, stakes, height } = *wanted;
        let mut state = lock(&self.state);
        if !state.record.tables.contains_key(&table) {
            let mut record = state.record.clone();
            record.tables.insert(table, Since { height, stakes });
            record.write(&self.file)?;
            state.record = record;
        }
        let reached = state.count(player, height, history, hub)?;
        let reserved = state.admit(price, reached, height).map(|()| {
            let id = StdArc::new(OnceLock::new());
            state.open.push(Open { price, id: id.clone() });
            Reserved(id)
        });
        state.save(&self.file)?;
        reserved
    }
}

impl State {
    /// Updates the counts, and returns the height up to which they are complete.
    fn count(
        &mut self,
        player: PeerId,
        height: u64,
        history: &History,
        hub: &Hub,
    ) -> Result<u64, RequestError> {
        // Read the outcomes first, so that the history includes every bet seen as finalized.
        let outcome = |id: &TransactionId| hub.certain(*id, hub.outcome(*id));
        let outcomes = self.open.iter().map(|open| open.id.get().map(outcome));
        let outcomes: Vec<Option<Outcome>> = outcomes.collect();
        let mut reached = u64::MAX;
        for (&table, since) in &self.record.tables {
            let begins = || Played::with_stakes(since.stakes);
            let counted = self.counted.entry(table).or_insert_with(begins);
            reached = reached.min(history.follow_play(player, table, since.height, counted)?);
        }
        self.forfeit_across_gaps();
        if reached >= height {
            self.open_before = 0;
        }
        let mut outcomes = outcomes.into_iter();
        self.open.retain(|_| match outcomes.next().flatten() {
            None | Some(Outcome::Waiting) => true,
            Some(Outcome::Final { height, .. }) => height.0 > reached,
            Some(Outcome::Unknown) => height > reached,
            Some(Outcome::Failed { .. }) => false,
        });
        Ok(reached)
    }

    /// Counts the open bets as lost if the history lacks blocks that may contain them.
    fn forfeit_across_gaps(&mut self) {
        let mut has_gap = false;
        for played in self.counted.values_mut() {
            has_gap |= mem::take(&mut played.has_gap);
        }
        if has_gap {
            self.forfeited = self.forfeited.saturating_add(self.open_price());
            self.open_before = 0;
        }
    }

    fn open_price(&self) -> u64 {
        self.open.iter().fold(self.open_before, |sum, open| sum.saturating_add(open.price))
    }

    /// Stores the counts, if an amount has changed.
    fn save(&mut self, file: &Path) -> Result<(), RequestError> {
        let counted = self.counted.iter().map(|(&table, it)| (table, (it.height, it.change)));
        let record = Record {
            counted: counted.collect(),
            open: self.open_price(),
            forfeited: self.forfeited,
            ..self.record.clone()
        };
        if record.amounts() != self.record.amounts() {
            record.write(file)?;
            self.record = record;
        }
        Ok(())
    }

    /// Checks that the budget covers `price`, given counts up to `reached` of `height` blocks.
    ///
    /// The index may lag: bets that it lacks are in `open`, and count as lost.
    fn admit(&mut self, price: u64, reached: u64, height: u64) -> Result<(), RequestError> {
        let has_all_bets = reached >= *self.open_since.get_or_insert(height);
        let (left, budget) = (self.left(), self.record.budget);
        if has_all_bets && price <= left {
            return Ok(());
        }
        if reached < height {
            let message = "the node is still computing the plugin's budget; try again in a moment";
            return Err(RequestError::new(Code::Busy, CauseCode::CATCHING_UP, message));
        }
        let message = format!(
            "this bet costs {price} chips, and {left} are left of the plugin's budget of {budget}"
        );
        Err(RequestError::new(Code::Refused, CauseCode::OVER_BUDGET, message))
    }

    fn left(&mut self) -> u64 {
        // Releases reservations that were dropped without a transaction.
        self.open
            .retain_mut(|open| StdArc::get_mut(&mut open.id).is_none_or(|id| id.get().is_some()));
        let played: i128 = self.counted.values().map(|played| played.change).sum();
        let open: i128 = self.open.iter().map(|open| i128::from(open.price)).sum();
        let spent = open + i128::from(self.forfeited);
        u64::try_from(i128::from(self.record.budget) + played - spent).unwrap_or_default()
    }
}

impl Record {
    fn amounts(&self) -> (Vec<i128>, u64, u64) {
        (self.counted.values().map(|(_, change)| *change).collect(), self.open, self.forfeited)
    }

    fn write(&self, file: &Path) -> Result<(), RequestError> {
        let text = serde_json::to_vec(self).expect("plain data has a JSON form");
        files::create_whole(file, &text).map_err(|error| {
            let file = file.display();
            RequestError::new(
                Code::Failed,
                CauseCode::STORAGE_ERROR,
                format!("cannot store the budget in {file}: {error}"),
            )
        })
    }
}

impl Reserved {
    /// Ties the reservation to the submitted transaction.
    pub(super) fn submitted(self, id: TransactionId) {
        self.0.get_or_init(|| id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lagging_history_delays_only_bets_that_depend_on_it() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("bot.budget");
        let admit = |purse: &Purse, price, reached, height| {
            lock(&purse.state).admit(price, reached, height).map_err(|failure| failure.code)
        };
        let new = Purse::open(100, file.clone());
        let id = StdArc::new(OnceLock::new());
        lock(&new.state).open.push(Open { price: 60, id: id.clone() });
        assert_eq!(admit(&new, 40, 1, 9), Ok(()));
        assert_eq!(admit(&new, 41, 1, 9), Err(Code::Busy));
        assert_eq!(admit(&new, 41, 9, 9), Err(Code::Refused));

        std::fs::write(&file, r#"{"budget":100,"tables":{"1":{"height":2,"stakes":0}}}"#).unwrap();
        let restarted = Purse::open(100, file);
        assert_eq!(admit(&restarted, 1, 8, 9), Err(Code::Busy));
        assert_eq!(admit(&restarted, 1, 9, 20), Ok(()));
    }

    #[test]
    fn losses_and_bets_in_pruned_blocks_stay_spent_after_a_restart() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("bot.budget");
        let first = Purse::open(100, file.clone());
        let mut state = lock(&first.state);
        state.counted.insert(1, Played::resume(9, -70));
        state.open.push(Open { price: 20, id: StdArc::new(OnceLock::new()) });
        state.save(&file).unwrap();

        let second = Purse::open(100, file.clone());
        assert_eq!(second.left(), 30);
        let mut state = lock(&second.state);
        state.counted.get_mut(&1).unwrap().has_gap = true;
        state.forfeit_across_gaps();
        state.save(&file).unwrap();
        assert_eq!(Purse::open(100, file).left(), 10);
    }
}
