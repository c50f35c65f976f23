//! Checks when a validator submits evidence (V1), and which evidence it keeps out of the chain (V5).

use anyhow::{Context as _, Result};
use bitcraps_protocol::beacon::generation::{self, Deal, Record, RunId, SignedRecord};
use bitcraps_protocol::block::{ValidatorIndex, View};
use bitcraps_protocol::chain::{Accusation, Operation, rules};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::consensus::{Evidence, Message, Statement};
use bitcraps_protocol::identity::{Context, Epoch};
use bitcraps_protocol::simulation::Simulation;

use super::super::{one_in, pick, same};
use super::dice::Deviations;
use super::stage::{Stage, stand_in};
use crate::isolated::rng::TestRng;

const FEW_VALIDATORS: usize = 16;
const ACCUSING_LEADERS: u64 = 4;
const LONGEST_WAIT: u64 = 16;
const JUMP_VIEWS: u64 = 1 << 20;

/// Among many validators, an accusation waits for its author's turn as the leader.
pub(crate) fn timing(rng: &mut TestRng) -> Result<()> {
    let size = pick(rng, &[4, FEW_VALIDATORS, FEW_VALIDATORS + 1, 24]);
    let simulation = Simulation { makes_no_key: true, ..stand_in() };
    let mut stage = Stage::new(size, rules::NEWEST, simulation, rng)?;
    let mut innocent = stage.others();
    // No block includes the accusations, and the mempool has room for only ten.
    innocent.truncate(9);
    let mut held = SortedMap::new();
    for _ in rng.steps(40) {
        if let Some(guilty) = innocent.pop_if(|_| one_in(rng, 3)) {
            stage.unaccused.insert(stage.peer(guilty));
            held.insert(stage.peer(guilty), stage.view);
            for statement in conflict(View(stage.view.0 + 50)) {
                stage.tell(Message::Vote(stage.vote(guilty, statement)))?;
            }
        }
        let view = stage.view.0;
        let leads = (view..view + ACCUSING_LEADERS).any(|it| stage.leader(View(it)) == stage.own);
        held.retain(|_, since| size > FEW_VALIDATORS && !leads && view < since.0 + LONGEST_WAIT);
        let what = format!("the evidence that it holds back among {size} validators");
        same(&what, &stage.unaccused, &SortedSet::from_iter(held.keys().copied()))?;
        stage.idle()?;
    }
    Ok(())
}

/// Only the votes and deals that up to three validators may have lost are excused, while the set
/// grows and shrinks.
pub(crate) fn excuses(rng: &mut TestRng) -> Result<()> {
    let mut sizes = vec![pick(rng, &[1, 3, 4]); 2];
    let mut stage = Stage::new(sizes[0], pick(rng, &[2, 4, 5]), Simulation::default(), rng)?;
    let guilty = stage.others()[0];
    let accuser = stage.players()[0];
    loop {
        for epoch in sizes.len() - 2..sizes.len() {
            let is_tolerant = |epoch: usize| sizes[epoch] > 3;
            let of = Epoch(epoch as u64);
            let cases = [
                ("two votes", two_votes(&stage, guilty, of, conflict(View(9))), is_tolerant(epoch)),
                (
                    "two deals",
                    two_deals(&stage, guilty, of)?,
                    is_tolerant(epoch) && is_tolerant(epoch.saturating_sub(1)),
                ),
                (
                    "an invalid deal",
                    Accusation::BadDeal { deal: deal(&stage, guilty, of, 1)? },
                    true,
                ),
            ];
            for (name, proof, counts) in cases {
                let what = format!(
                    "an accusation with {name} of epoch {epoch}, in epochs of {sizes:?} validators"
                );
                stage.expect_support(&what, accuser, &accuse(&stage, guilty, proof), counts)?;
            }
        }
        if sizes.len() == 4 {
            return Ok(());
        }
        let size = pick(rng, &[2, 3, 4, 4]);
        sizes.push(size);
        let others = (0..).filter(|it| *it != stage.own).take(3);
        let mut join: Vec<_> = others.chain([stage.own]).take(size).collect();
        let mut leave = stage.validators();
        leave.retain(|it| !join.contains(it));
        join.retain(|it| !stage.validators().contains(it));
        stage.next_epoch(&stage.change(&leave, &join, None), &Deviations::default())?;
    }
}

/// Among four validators, only a jump excuses anything: its own vote and two deals, in its epoch.
pub(crate) fn excuses_after_jump(rng: &mut TestRng) -> Result<()> {
    let mut stage = Stage::new(4, rules::NEWEST, Simulation::default(), rng)?;
    let guilty = pick(rng, &stage.others());
    let accuser = stage.players()[0];
    let far = [1, 2].map(|it| Statement::Nullify { view: View(2 * JUMP_VIEWS), highest: View(it) });
    let of = Epoch(1);
    for skipped in [JUMP_VIEWS - 100, JUMP_VIEWS] {
        stage.view.0 += skipped;
        for (name, proof, counts) in [
            ("ordinary votes", two_votes(&stage, guilty, of, conflict(View(9))), true),
            ("votes for a jump", two_votes(&stage, guilty, of, far), skipped < JUMP_VIEWS),
            ("two deals", two_deals(&stage, guilty, of)?, skipped < JUMP_VIEWS),
        ] {
            let what = format!("an accusation with {name}, after {skipped} skipped views");
            stage.expect_support(&what, accuser, &accuse(&stage, guilty, proof), counts)?;
        }
    }
    stage.next_epoch(&stage.change(&[], &[], None), &Deviations::default())?;
    let accusation = accuse(&stage, guilty, two_votes(&stage, guilty, Epoch(2), far));
    stage.expect_support("an accusation in the epoch after a jump", accuser, &accusation, true)
}

pub(super) fn accuse(stage: &Stage, guilty: usize, proof: Accusation) -> Operation {
    Operation::Accuse { validator: stage.peer(guilty), accusation: proof.into() }
}

pub(super) fn two_deals(stage: &Stage, guilty: usize, epoch: Epoch) -> Result<Accusation> {
    Ok(Accusation::TwoDeals {
        first: deal(stage, guilty, epoch, 0)?,
        second: deal(stage, guilty, epoch, 1)?,
    })
}

/// Signs a deal for version 0 of an epoch's key. It is invalid if it is made for another `version`.
fn deal(stage: &Stage, dealer: usize, epoch: Epoch, version: u32) -> Result<SignedRecord> {
    let network = stage.chain.network();
    let keypair = &stage.members[dealer].keypair;
    let author = ValidatorIndex(0);
    let sealing = stage.genesis.validators.first().context("there is no validator")?.sealing;
    let deal = Deal::make(&RunId { network, epoch, version }, author, &[sealing], 1, keypair);
    let statement = generation::Statement::Deal(Box::new(deal));
    Ok(Record { epoch, version: 0, author, statement }.sign(keypair, network))
}

fn two_votes(stage: &Stage, guilty: usize, epoch: Epoch, votes: [Statement; 2]) -> Accusation {
    let context = Context { network: stage.chain.network(), epoch };
    let keypair = &stage.members[guilty].keypair;
    let [first, second] =
        votes.map(|it| it.sign(ValidatorIndex(0), keypair, &context).into_inner());
    Accusation::Votes { epoch, votes: Evidence { first, second }.into() }
}

fn conflict(view: View) -> [Statement; 2] {
    [1, 2].map(|below| Statement::Nullify { view, highest: View(view.0 - below) })
}
