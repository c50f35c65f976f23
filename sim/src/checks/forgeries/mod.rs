//! Checks the core's verifiers directly: real certificates, proofs and receipts of a run are changed in one
//! field, or combined with parts of others, and must then be rejected.
//!
//! Over the network such a forgery has an effect only if it reaches a node that needs just that proof.

mod blocks;
mod state;

use bitcraps_protocol::block::{Header, Height, Parent, View};
use bitcraps_protocol::chain::{Body, Genesis, State};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::consensus::{Block, Certified, Decided, Justification, Nullification, Vote};
use bitcraps_protocol::receipt::{Asked, Claim, Receipt, Trust};
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::time::Time;
use bitcraps_protocol::wire::{Hash, List};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::terms::Term;
use super::{Check, Checks, Verdict};
use crate::adversary::mutate;
use crate::oracle::{self, Oracle};

/// Number of proofs of each kind that are tested in a run, and of mutants of each.
const PROOFS: u8 = 2;
const MUTANTS: usize = 24;

/// The first height whose state is tested, and the factor between one and the next.
const FIRST_HEIGHT: u64 = 8;
const HEIGHT_FACTOR: u64 = 8;

/// Counts the proofs that have been tested.
#[derive(Clone, Debug, Default)]
pub(super) struct Forgeries {
    /// `None` if the run has no real signatures, which a new chain or follower would demand.
    genesis: Option<Genesis>,
    /// The newest final block that a node has stored, and the newest state that was compared.
    newest: Option<Decided>,
    state: Option<(Height, State)>,
    /// The lowest height whose state is tested next.
    due: Height,
    contents: SortedSet<blocks::Content>,
    blocks: u8,
    ends: u8,
    nullifications: u8,
    receipts: u8,
}

impl Checks {
    /// Checks forgeries of a receipt that a light node has accepted, with the first of `trusted` that
    /// the receipt can be verified with.
    pub(crate) fn receipt(
        &mut self,
        now: Time,
        node: usize,
        real: &Receipt,
        trusted: &[Trust<'_>],
    ) {
        let verdict = self.forgeries.as_mut().map_or(Ok(()), |it| it.receipt(real, trusted));
        self.judge(now, node, verdict);
    }
}

impl Forgeries {
    pub(super) fn new(genesis: Option<Genesis>) -> Self {
        Self { genesis, due: Height(FIRST_HEIGHT), ..Self::default() }
    }

    /// Tests the proofs of the oracle's newest state, if that is due.
    pub(super) fn state(&mut self, oracle: &Oracle, state: &State) -> Verdict {
        let height = oracle.height();
        self.state = Some((height, state.clone()));
        let newest = self.newest.as_ref().filter(|it| it.block.header.height == height);
        let finalization = newest.and_then(|it| it.finalization.as_ref());
        let Some(finalization) = finalization.filter(|_| height >= self.due) else { return Ok(()) };
        self.due = Height(height.0 * HEIGHT_FACTOR);
        let headers = (height.0 - 2..=height.0).filter_map(|it| oracle.header(Height(it)));
        let headers: Vec<_> =
            headers.filter(|it| it.epoch == state.meta().epoch).copied().collect();
        state::snapshot_part(state)?;
        let answers = |genesis| state::light_answers(genesis, state, &headers, finalization);
        self.genesis.as_ref().map_or(Ok(()), answers)
    }

    /// Tests a block that the oracle has executed, if it is the first with its kind of content whose
    /// parent's state is at hand.
    pub(super) fn block(
        &mut self,
        oracle: &Oracle,
        term: &Term,
        block: &Block,
        body: &Body,
    ) -> Verdict {
        let (Some(genesis), Some((height, state))) = (&self.genesis, &self.state) else {
            return Ok(());
        };
        let parent = oracle.header(*height).filter(|_| height.next() == block.header.height);
        match parent.zip(blocks::content(block, body)) {
            Some((parent, content)) if self.contents.insert(content) => {
                blocks::block(genesis, (parent, state), block, body, term.quorum())
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Tests the finality proof of a snapshot, made of two consecutive final blocks.
    pub(super) fn decided(&mut self, term: &Term, child: &Decided) -> Verdict {
        let header = child.block.header;
        if self.newest.as_ref().is_some_and(|it| it.block.header.height > header.height) {
            return Ok(());
        }
        let previous = self.newest.replace(child.clone()).filter(|_| self.blocks < PROOFS);
        let is_parent = |it: &Decided| {
            it.block.hash() == header.parent.hash && it.block.header.epoch == header.epoch
        };
        let Some((parent, finalization)) =
            previous.filter(is_parent).zip(child.finalization.clone())
        else {
            return Ok(());
        };
        self.blocks += 1;
        let real = Certified {
            header: parent.block.header,
            notarization: parent.notarization,
            descendants: List::new(vec![header]).expect("one header fits"),
            finalization,
        };
        let spliced = [
            Certified { descendants: List::new(Vec::new()).expect("it is empty"), ..real.clone() },
            Certified { notarization: child.notarization.clone(), ..real.clone() },
        ];
        let is_valid = |it: &Certified| {
            (it.header, &it.descendants) == (real.header, &real.descendants)
                && is_quorum_of(it.notarization.votes(), real.notarization.votes(), term.quorum())
                && is_quorum_of(it.finalization.votes(), real.finalization.votes(), term.quorum())
        };
        let _hooks = term.simulation.enter();
        let accepts = |it: &Certified| it.is_by(&term.validators, &term.context);
        test("finality proof", &real, spliced.into(), accepts, is_valid)
    }

    /// Tests the end of an epoch.
    pub(super) fn end(&mut self, term: &Term, real: &Decided) -> Verdict {
        if !take_turn(&mut self.ends) {
            return Ok(());
        }
        let votes = |end: &Decided| -> Vec<Vote> {
            end.finalization.iter().flat_map(|finalization| finalization.votes()).collect()
        };
        let is_valid = |it: &Decided| {
            (it.block.header, &it.block.body) == (real.block.header, &real.block.body)
                && is_quorum_of(votes(it), votes(real), term.quorum())
        };
        let _hooks = term.simulation.enter();
        let accepts = |it: &Decided| it.verify_end(&term.validators, &term.context).is_some();
        test("end of an epoch", real, Vec::new(), accepts, is_valid)
    }

    /// Tests which views and parents the certificates of a block that skips a view justify (rule S4).
    pub(super) fn justification(term: &Term, block: &Block) -> Verdict {
        let (Header { view, parent, .. }, real) = (block.header, &block.justification);
        let Some((notarization, skipped)) = real.parent.as_ref().zip(real.skipped.as_ref()) else {
            return Ok(());
        };
        let mut older = real.clone();
        let below = View(oracle::highest(skipped).saturating_sub(1));
        older.parent.iter_mut().for_each(|it| it.view = below);
        let direct = Justification { skipped: None, ..real.clone() };
        let unfounded = Justification { parent: None, ..real.clone() };
        let cases = [
            ("a later view", real, view.next(), parent),
            ("an earlier view", real, skipped.view, parent),
            ("another parent", real, view, Parent { hash: Hash::default(), ..parent }),
            (
                "a parent below a voter's notarization",
                &older,
                view,
                Parent { view: below, ..parent },
            ),
            ("a gap without a nullification", &direct, view, parent),
            ("a parent without a notarization", &unfounded, view, parent),
        ];
        if notarization.view <= term.base.next() || oracle::highest(skipped) <= term.base.0 {
            return Ok(());
        }
        match cases.iter().find(|(_, it, view, parent)| it.allows_above(term.base, *view, parent)) {
            None => Ok(()),
            Some((what, ..)) => Err(Check::Linkage.broken(format!("the core justifies {what}"))),
        }
    }

    /// Tests a nullification.
    pub(super) fn nullification(&mut self, term: &Term, real: &Nullification) -> Verdict {
        if !take_turn(&mut self.nullifications) {
            return Ok(());
        }
        let is_valid = |it: &Nullification| is_quorum_of(it.votes(), real.votes(), term.quorum());
        let _hooks = term.simulation.enter();
        let accepts =
            |it: &Nullification| it.verify(&term.validators, &term.context, |_| false).is_ok();
        test("nullification", real, Vec::new(), accepts, is_valid)
    }

    fn receipt(&mut self, real: &Receipt, trusted: &[Trust<'_>]) -> Verdict {
        let verifies = |receipt: &Receipt, trust: Trust<'_>| {
            // Mutants are made by serialization, which omits the ends.
            let receipt = Receipt { ends: real.ends.clone(), ..receipt.clone() };
            receipt.verify(trust, &Asked::default()).result.is_ok()
        };
        let trust = trusted.iter().find(|trust| self.receipts < PROOFS && verifies(real, **trust));
        let Some(trust) = trust else { return Ok(()) };
        self.receipts += 1;
        let quorum = oracle::quorum(real.validators.len());
        let is_valid = |it: &Receipt| {
            // A receipt holds for any player at the table.
            let claim = Claim { player: real.claim.player, ..it.claim.clone() };
            let finalization = real.finalization.clone();
            let rest = Receipt { claim, finalization, ends: real.ends.clone(), ..it.clone() };
            rest == *real
                && is_quorum_of(it.finalization.votes(), real.finalization.votes(), quorum)
        };
        test("receipt", real, Vec::new(), |it| verifies(it, *trust), is_valid)
    }
}

/// Counts a proof. Returns whether it is to be tested.
const fn take_turn(count: &mut u8) -> bool {
    *count = count.saturating_add(1);
    *count <= PROOFS
}

/// Whether `votes` are real votes of a quorum.
fn is_quorum_of(
    votes: impl IntoIterator<Item = Vote>,
    real: impl IntoIterator<Item = Vote>,
    quorum: usize,
) -> bool {
    let (real, mut voters): (Vec<Vote>, _) = (real.into_iter().collect(), SortedSet::new());
    votes.into_iter().all(|vote| real.contains(&vote) && voters.insert(vote.voter))
        && voters.len() >= quorum
}

/// Requires that the core accepts `real`, and of `spliced` and of mutants only the valid ones.
fn test<T: Serialize + DeserializeOwned>(
    what: &str,
    real: &T,
    spliced: Vec<T>,
    mut accepts: impl FnMut(&T) -> bool,
    is_valid: impl Fn(&T) -> bool,
) -> Verdict {
    if !accepts(real) {
        return Err(Check::Certificate.broken(format!("the core rejects a real {what}")));
    }
    let mut rng = Rng::new(Hash::of("bitcraps-sim 2026 forgeries", real).0);
    let mutants = (0..MUTANTS).filter_map(|_| mutate(real, &mut rng));
    let mut forgeries = spliced.into_iter().map(|it| (it, vec!["proof"])).chain(mutants);
    match forgeries.find(|(forgery, _)| accepts(forgery) && !is_valid(forgery)) {
        None => Ok(()),
        Some((_, path)) => {
            let message = format!("the core accepts a forged {what}: changed {}", path.join("."));
            Err(Check::Certificate.broken(message))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_verifier_that_ignores_a_field_is_caught() {
        let real = (7_u64, 9_u64);
        let verdict = |accepts: fn(&(u64, u64)) -> bool| {
            test("pair", &real, Vec::new(), accepts, |it| *it == real).map_err(|(check, _)| check)
        };
        assert_eq!(verdict(|it| *it == (7, 9)), Ok(()));
        assert_eq!(verdict(|it| it.0 == 7), Err(Check::Certificate));
        assert_eq!(verdict(|_| false), Err(Check::Certificate));
    }
}
