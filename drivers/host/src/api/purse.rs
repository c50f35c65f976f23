//! A plugin's budget. It counts everything that the node's player wins and loses at the tables
//! where the plugin plays, so that the plugin's bets cannot lose more than the budget.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::OnceLock;

use bitcraps_protocol::chain::TransactionId;
use bitcraps_protocol::identity::PeerId;
use bitcraps_store::files;
use bitcraps_store::history::{History, Played};
use serde::{Deserialize, Serialize};

use super::hub::Hub;
use super::{Code, Failure, Outcome};
use crate::sys::sync::{Mutex, StdArc, lock};

/// The chips that a plugin may still lose.
pub(super) struct Purse {
    /// The file that stores the [`Record`].
    file: PathBuf,
    state: Mutex<State>,
}

struct State {
    record: Record,
    counted: BTreeMap<u32, Played>,
    /// Bets that may not be in the account's history yet.
    open: Vec<Open>,
}

/// The persistent state, so that a restart does not reset the budget.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Record {
    budget: u64,
    /// The point from which each table is counted.
    tables: BTreeMap<u32, Since>,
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
        let state = State { record, counted: BTreeMap::new(), open: Vec::new() };
        Self { file, state: Mutex::new(state) }
    }

    /// Returns the remaining budget as of the last bet.
    pub(super) fn left(&self) -> u64 {
        lock(&self.state).left()
    }

    /// Reserves chips for a bet. Blocks while it reads the player's history.
    pub(super) fn reserve(
        &self,
        wanted: &Wanted,
        history: &History,
        hub: &Hub,
    ) -> Result<Reserved, Failure> {
        let Wanted { player, table, price, stakes, height } = *wanted;
        let mut state = lock(&self.state);
        if !state.record.tables.contains_key(&table) {
            let mut record = state.record.clone();
            record.tables.insert(table, Since { height, stakes });
            let text = serde_json::to_vec(&record).expect("plain data has a JSON form");
            files::create_whole(&self.file, &text).map_err(|error| {
                let file = self.file.display();
                Failure::new(Code::Failed, format!("cannot store the budget in {file}: {error}"))
            })?;
            state.record = record;
        }
        // Read the outcomes first, so that the history includes every bet seen as finalized.
        let outcomes = state.open.iter().map(|open| open.id.get().map(|id| hub.outcome(*id)));
        let outcomes: Vec<Option<Outcome>> = outcomes.collect();
        let mut reached = u64::MAX;
        for (table, since) in state.record.tables.clone() {
            let begins = || Played::with_stakes(since.stakes);
            let counted = state.counted.entry(table).or_insert_with(begins);
            reached = reached.min(history.follow_play(player, table, since.height, counted)?);
        }
        if reached < height {
            let message = "the node is still computing the plugin's budget; try again in a moment";
            return Err(Failure::new(Code::Busy, message));
        }
        let mut outcomes = outcomes.into_iter();
        state.open.retain(|_| match outcomes.next().flatten() {
            None | Some(Outcome::Waiting) => true,
            Some(Outcome::Final { height, .. }) => height.0 > reached,
            Some(Outcome::Failed { .. } | Outcome::Unknown) => false,
        });
        let left = state.left();
        if price > left {
            let budget = state.record.budget;
            let message = format!(
                "this bet costs {price} chips, and {left} are left of the plugin's budget of {budget}"
            );
            return Err(Failure::new(Code::Refused, message));
        }
        let id = StdArc::new(OnceLock::new());
        state.open.push(Open { price, id: id.clone() });
        Ok(Reserved(id))
    }
}

impl State {
    fn left(&mut self) -> u64 {
        // Releases reservations that were dropped without a transaction.
        self.open
            .retain_mut(|open| StdArc::get_mut(&mut open.id).is_none_or(|id| id.get().is_some()));
        let played: i128 = self.counted.values().map(|played| played.change).sum();
        let open: i128 = self.open.iter().map(|open| i128::from(open.price)).sum();
        u64::try_from(i128::from(self.record.budget) + played - open).unwrap_or_default()
    }
}

impl Reserved {
    /// Ties the reservation to the submitted transaction.
    pub(super) fn submitted(self, id: TransactionId) {
        self.0.get_or_init(|| id);
    }
}
