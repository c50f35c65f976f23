//! Checks when a restored validator votes without a jump, beside an intact validator of release
//! 0.5.0 (`protocol/docs/consensus.md`, J7).

use anyhow::{Context as _, Result};
use bitcraps_protocol::block::{ValidatorIndex, View};
use bitcraps_protocol::chain::rules;
use bitcraps_protocol::consensus::{JournalState, Message, ViewResponse};
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::simulation::{Flaws, Simulation};

use super::super::{pick, same};
use super::stage::{Stage, stand_in};
use crate::isolated::conformance::response_to;
use crate::oracle::quorum;
use crate::plan::shuffle;

const FALLBACK_MS: u64 = 10_000;
/// The time after its start in which a restored validator makes no offer.
const GRACE_MS: u64 = 2_000;
/// More time than it takes to find out whether the node votes.
const PROBE_MS: u64 = 200;

/// The conditions of J7.
#[derive(Clone, Copy, Debug)]
struct Case {
    rules: u32,
    /// The rules in the intact validator's greeting.
    supported: u32,
    /// The number of validators by which the running ones fall short of a quorum.
    missing: usize,
    wait_ms: u64,
}

/// The node votes if all conditions hold, and not if any one is missed.
pub(crate) fn test(flaws: Flaws, rng: &mut Rng) -> Result<()> {
    let met = Case {
        rules: pick(rng, &[rules::HOSTED, rules::REDRAW]),
        supported: rules::REDRAW,
        missing: 0,
        wait_ms: FALLBACK_MS,
    };
    for (case, expected) in [
        (met, true),
        (Case { rules: rules::NEWEST, ..met }, false),
        (Case { supported: rules::NEWEST, ..met }, false),
        (Case { missing: 1, ..met }, false),
        (Case { wait_ms: FALLBACK_MS - PROBE_MS, ..met }, false),
    ] {
        restore(case, expected, flaws, rng).with_context(|| format!("{case:?}"))?;
    }
    Ok(())
}

/// Restores the node. One validator only responds to it, and others only offer a jump.
fn restore(case: Case, must_vote: bool, flaws: Flaws, rng: &mut Rng) -> Result<()> {
    let size = pick(rng, &[4, 4, 5, 7]);
    let simulation = Simulation { flaws, makes_no_key: true, ..stand_in() };
    let mut stage = Stage::new(size, case.rules, simulation, rng)?;
    stage.restart_with(JournalState::Overridden, rng)?;
    wait(&mut stage, GRACE_MS + rng.below(3_000))?;

    let context = stage.rig.machine.validators().1;
    let mut others: Vec<_> = (0..).map(ValidatorIndex).zip(stage.validators()).collect();
    others.retain(|(_, member)| *member != stage.own);
    shuffle(&mut others, rng);
    let target = View(stage.clock.0 * 1_000);
    for (index, member) in &others[1..quorum(size) - 1 - case.missing] {
        let key = &stage.members[*member].keypair;
        let offer = ViewResponse::offer(*index, key, &context, stage.tip().view, target);
        stage.tell(Message::Testimony(offer))?;
    }
    let (index, intact) = others[0];
    stage.link(intact, case.supported)?;
    let request = stage.view_request.as_ref().context("it does not ask for the others' views")?;
    let response =
        response_to(request, index, &stage.members[intact].keypair, &context, stage.view);
    stage.tell(Message::Answer(response))?;
    wait(&mut stage, case.wait_ms)?;
    let what = format!("it votes after the status {:?}", stage.rig.machine.waiting_for());

    // J1: it only nullifies up to the view after that of the response.
    stage.idle()?;
    same(&what, stage.votes_for_empty_block()?, must_vote)
}

/// Advances both of the node's clocks.
fn wait(stage: &mut Stage, millis: u64) -> Result<()> {
    stage.rig.wait_ms(millis)?;
    stage.wait_until(stage.clock.plus_millis(millis))
}
