//! Differential tests: the core and the oracle get the same drawn actions, and must agree on which
//! are legal and on what they do.
//!
//! Final blocks never show a legal transaction that the core refuses, and seldom a long hand or a
//! stake at a limit. So a few times in a run, copies of the final state continue in this way,
//! outside the network. The fuzz targets `craps` and `transactions` do the same from their input.

mod actions;
mod chain;
mod rules;
mod table;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{Genesis, State};
use bitcraps_protocol::craps::Rules;
use bitcraps_protocol::identity::{Epoch, Keypair, ProofOfWork};
use bitcraps_protocol::rng::Rng;

use super::{Check, Verdict};
use crate::oracle::{Oracle, same, standard_rules};
use crate::report::transcript;
use crate::world::SimNode;
pub(crate) use chain::{Actor, ChainPair};
pub(crate) use table::TablePair;

/// The first height that is tested, and the factor between one and the next.
const FIRST_HEIGHT: u64 = 5;
const HEIGHT_FACTOR: u64 = 5;
/// Epochs whose first state is tested as well.
const EPOCHS: u64 = 3;
/// Epochs in whose first state a validator change is prepared too.
const PREPARED_EPOCHS: u64 = 2;
const CHAIN_STEPS: usize = 60;
const TABLE_STEPS: usize = 900;
/// The steps after which the table is converted to rules 3.
const UNHOSTED_STEPS: usize = 400;
const ACTORS: usize = 10;

/// A source of decisions: returns a number below its argument. Zero is always the ordinary choice.
pub(crate) struct Draws<'a>(pub(crate) &'a mut dyn FnMut(u64) -> u64);

/// Runs the differential tests of one run.
#[derive(Clone, Debug)]
pub(super) struct Differential {
    genesis: Genesis,
    identities: Vec<(Keypair, ProofOfWork)>,
    due: Height,
    epoch: Epoch,
    /// Whether a test has redrawn a frozen roll since this was last reset.
    pub(super) has_redrawn: bool,
}

impl Draws<'_> {
    pub(crate) fn below(&mut self, end: u64) -> u64 {
        (self.0)(end)
    }

    /// True once in `times`.
    pub(crate) fn rarely(&mut self, times: u64) -> bool {
        self.below(times) == times - 1
    }

    pub(crate) fn pick<T: Copy>(&mut self, items: &[T]) -> T {
        items[self.below(items.len() as u64) as usize]
    }

    pub(crate) fn any<T>(&mut self, items: impl Iterator<Item = T>) -> Option<T> {
        let mut items: Vec<T> = items.collect();
        let count = items.len() as u64;
        (count > 0).then(|| items.swap_remove(self.below(count) as usize))
    }
}

impl Differential {
    pub(super) fn new(genesis: &Genesis, nodes: &[SimNode]) -> Self {
        let identities = nodes.iter().take(ACTORS).map(|it| (it.keypair.clone(), it.proof));
        let (due, epoch) = (Height(FIRST_HEIGHT), Epoch(0));
        Self {
            genesis: genesis.clone(),
            identities: identities.collect(),
            due,
            epoch,
            has_redrawn: false,
        }
    }

    /// Plays on from a state that has just matched the oracle, if a test is due.
    pub(super) fn state(&mut self, oracle: &Oracle, state: &State) -> Verdict {
        let (height, model) = (oracle.height(), oracle.model());
        let is_new_epoch = model.epoch != self.epoch && model.epoch.0 <= EPOCHS;
        if height < self.due && !is_new_epoch {
            return Ok(());
        }
        (self.due, self.epoch) = (Height(height.0.max(1) * HEIGHT_FACTOR), model.epoch);
        let played = self.play(oracle, state, is_new_epoch);
        played.map_err(|why| {
            Check::Differential.broken(format!("playing on from height {height}: {why}"))
        })
    }

    fn play(&mut self, oracle: &Oracle, state: &State, is_new_epoch: bool) -> Result<(), String> {
        same("the standard preset", &Rules::default(), &standard_rules())?;
        let tip = oracle.hash(oracle.height()).expect("it was executed");
        let mut rng = Rng::new(tip.0);
        let mut below = |end| rng.below(end);
        let draws = &mut Draws(&mut below);

        let actors: Vec<Actor> =
            self.identities.iter().map(|(key, proof)| Actor::new(key, *proof)).collect();
        let pair = || {
            let start = (oracle.model().clone(), oracle.comparison().clone());
            ChainPair::new(&self.genesis, tip, state.clone(), start, &actors, &[])
        };
        let mut chains = pair();
        (0..CHAIN_STEPS).try_for_each(|_| chains.step(draws))?;
        chains.block(draws)?;
        if is_new_epoch && (1..=PREPARED_EPOCHS).contains(&oracle.model().epoch.0) {
            pair().prepare(draws)?;
            self.has_redrawn = pair().strand(draws)?;
        }

        let mut tables = TablePair::open(draws)?;
        for step in 0..TABLE_STEPS {
            if step == UNHOSTED_STEPS {
                tables.host();
            }
            tables.step(draws)?;
        }
        tables.compare()
    }
}

/// Compares whether the core and the oracle accept an action. Returns both results if they do.
fn agree<A, P>(
    action: impl FnOnce() -> String,
    actual: Result<A, impl std::fmt::Debug>,
    predicted: Result<P, impl std::fmt::Display>,
) -> Result<Option<(A, P)>, String> {
    match (actual, predicted) {
        (Ok(actual), Ok(predicted)) => Ok(Some((actual, predicted))),
        (Err(_), Err(why)) => {
            transcript::detail(|| format!("refused: {why}"));
            Ok(None)
        }
        (Ok(_), Err(why)) => Err(format!("the core accepts {}, but {why}", action())),
        (Err(why), Ok(_)) => Err(format!("the core refuses {}, which is legal: {why:?}", action())),
    }
}
