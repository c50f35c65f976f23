//! Incremental computation of the key from a run's deals. Summing a hundred deals takes tens of
//! milliseconds, which should not delay the block that completes the run.

use alloc::vec::Vec;

use curve25519_dalek::ristretto::RistrettoPoint;
use serde::Serialize;

use super::{Deal, Deals, Generation};
use crate::beacon::key::DiceKey;
use crate::beacon::shamir;
use crate::block::ValidatorIndex;
use crate::collections::{SortedMap, SortedSet};
use crate::hooks;
use crate::wire::{Hash, List};

/// The number of coefficients processed per step, but at least one deal or member: a millisecond or
/// two on a slow processor.
const PIECE: usize = 256;

/// The partially computed key for one set of deals. The result depends only on the deals, so nodes
/// get the same key whether or not they precompute it.
#[derive(Clone, Debug)]
pub struct Sum {
    of: Summands,
    /// The commitments to the coefficients of the sum so far.
    coefficients: Vec<RistrettoPoint>,
    /// The dealers whose deals are still to be added.
    left: SortedSet<ValidatorIndex>,
    /// The members' public keys computed so far.
    members: Vec<[u8; 32]>,
    /// The result once done; the inner `None` means that the key is invalid.
    end: Option<Option<DiceKey>>,
}

/// Identifies the inputs of a key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct Summands {
    version: u32,
    threshold: u16,
    members: u16,
    deals: SortedMap<ValidatorIndex, Hash>,
}

impl Summands {
    /// The run's deals without a valid complaint so far.
    fn of(generation: &Generation) -> Self {
        let deals = generation.qualified().map(|dealer| (dealer, generation.deals[&dealer]));
        Self {
            version: generation.version,
            threshold: generation.threshold(),
            members: u16::try_from(generation.members.len()).expect("at most 128"),
            deals: deals.collect(),
        }
    }
}

impl Sum {
    /// Starts the sum of the run's deals without a valid complaint so far.
    pub fn new(generation: &Generation) -> Self {
        let of = Summands::of(generation);
        let left = of.deals.keys().copied().collect();
        Self { of, coefficients: Vec::new(), left, members: Vec::new(), end: None }
    }

    /// Whether this sums the deals that `generation` would currently complete with.
    pub fn is_of(&self, generation: &Generation) -> bool {
        self.of == Summands::of(generation)
    }

    /// Whether the computation is complete.
    pub const fn is_done(&self) -> bool {
        self.end.is_some()
    }

    /// Performs one step. `deals` must hold the deals to add, which have passed [`Deal::check`].
    pub fn step(&mut self, deals: &Deals<'_>) {
        let mut budget = PIECE;
        while budget > 0 && self.end.is_none() {
            budget = budget.saturating_sub(usize::from(self.of.threshold));
            if let Some(dealer) = self.left.pop_first() {
                let deal = deals(self.of.version, dealer).expect("every deal of the run is stored");
                self.add(deal);
            } else if self.members.len() < usize::from(self.of.members) {
                let index = u16::try_from(self.members.len()).expect("at most 128");
                let name = || Hash::of("bitcraps 2026 shared member key", &(&self.of, index));
                let public = || shamir::evaluate_hidden(&self.coefficients, ValidatorIndex(index));
                self.members.push(*hooks::cached(name, || public().compress().to_bytes()));
            } else {
                self.finish();
            }
        }
    }

    /// The key of a completed sum. `None` if it is invalid: a member's public key can be the
    /// identity, but only with negligible probability, and nobody can force that.
    pub fn key(&self) -> Option<DiceKey> {
        self.end.clone().flatten()
    }

    fn add(&mut self, deal: &Deal) {
        let points = deal.shared_points();
        let points = points.as_deref().expect("a deal that was checked");
        self.coefficients.resize(points.len(), RistrettoPoint::default());
        for (total, point) in self.coefficients.iter_mut().zip(points) {
            *total += point;
        }
    }

    fn finish(&mut self) {
        let members = List::new(core::mem::take(&mut self.members));
        let key = DiceKey {
            version: self.of.version,
            threshold: self.of.threshold,
            members: members.expect("within the member limit"),
        };
        self.end = Some(key.table().is_ok().then_some(key));
    }
}
