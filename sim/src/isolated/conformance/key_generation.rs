//! Tests the steps of key generation at their thresholds and deadlines
//! (`protocol/docs/dice.md`, "The dice key"), on drawn states without deals.

use bitcraps_protocol::beacon::generation::{Generation, Member, Stage};
use bitcraps_protocol::beacon::{DiceKey, SealingSecret};
use bitcraps_protocol::block::{Height, ValidatorIndex};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::identity::{Epoch, Keypair};
use bitcraps_protocol::time::BlockTime;
use bitcraps_protocol::wire::Hash;

use super::peers::list;
use super::{Outcome, expect, pick};
use crate::isolated::rng::{TestRng, shuffle};
use crate::oracle::quorum;

const CASES: usize = 40;
const TIMER_CASES: usize = 8;
const DEADLINE: Height = Height(100);

pub(super) fn stages(rng: &mut TestRng) -> Outcome {
    let keypair = Keypair::from_seed(rng.bytes32());
    let member = Member { peer: keypair.peer(), sealing: SealingSecret::of(&keypair).public() };
    for _ in rng.steps(CASES) {
        let members = pick(&[1, 3, 4, 5, 7], rng);
        let before = draw(Generation::open(Epoch(0), list(vec![member; members]), Height(0)), rng);
        let height = Height(DEADLINE.0 - 1 + rng.below(3));
        let mut after = before.clone();
        let key = DiceKey { version: 0, threshold: 1, members: list(Vec::new()) };
        after.advance(height, |_| Some(key));
        let summary = |it: Generation| {
            let dealers = Vec::from_iter(it.deals.into_keys());
            (it.stage, it.version, dealers, it.attested, it.excluded, it.counted, it.retired)
        };
        let what =
            format!("{:?} among {members} at height {height} becomes", summary(before.clone()));
        expect(&what, summary(after), summary(predict(before, height)))?;
    }
    rng.steps(TIMER_CASES).try_for_each(|_| timer(member, rng))
}

/// Follows a dealing stage under rules 5 to its end (D1 to D3). One member stays silent.
fn timer(member: Member, rng: &mut TestRng) -> Outcome {
    let all = pick(&[4, 7, 10], rng);
    let opened = rng.below(1_000);
    let last = opened + 32 + all as u64;
    let mut run = Generation::open(Epoch(1), list(vec![member; all]), Height(opened));
    let gaps: &[u64] = if rng.below(3) == 0 { &[1] } else { &[1, 1, 4_998, 4_999, 5_000, 60_000] };
    let mut time = rng.below(1 << 42);
    let mut quiet_since = None;
    for height in opened + 1..=last {
        time += pick(gaps, rng);
        let has_record = run.deals.len() < all - 1 && rng.below(2) == 0;
        if has_record {
            run.deals.insert(ValidatorIndex(run.deals.len() as u16), Hash::default());
        }
        let has_enough = run.deals.len() >= quorum(all);
        quiet_since = (has_enough && !has_record).then(|| quiet_since.unwrap_or(time));
        let is_over =
            has_enough && height == last || quiet_since.is_some_and(|since| time - since >= 5_000);
        run.update_timer(Height(height), BlockTime(time), has_record);
        run.advance(Height(height), |_| None);
        let what = format!("dealing ends at {time} ms, quiet since {quiet_since:?}");
        expect(&what, matches!(run.stage, Stage::Attesting { .. }), is_over)?;
        if is_over {
            break;
        }
    }
    Ok(())
}

/// Draws a stage with about as many deals, attestations and exclusions as decide it.
fn draw(mut run: Generation, rng: &mut TestRng) -> Generation {
    let (all, enough) = (run.members.len(), quorum(run.members.len()));
    let mut some = |counts: &[usize]| -> SortedSet<ValidatorIndex> {
        let mut members: Vec<_> = (0..all as u16).map(ValidatorIndex).collect();
        shuffle(&mut members, rng);
        members.into_iter().take(pick(counts, rng)).collect()
    };
    let excluded = some(&[0, 0, 1, all - enough, all - enough + 1]);
    let (dealers, attested) = (some(&[enough, all]), some(&[enough - 1, enough, all - 1, all]));
    let dealing = &some(&[enough - 1, enough, all - 1, all]) - &excluded;
    let deals = |dealers: &SortedSet<_>| dealers.iter().map(|it| (*it, Hash::default())).collect();
    match rng.below(3) {
        0 if all - excluded.len() >= enough => {
            (run.stage, run.deals) = (Stage::Dealing { until: DEADLINE }, deals(&dealing));
        }
        1 => {
            (run.stage, run.deals, run.attested) = (Stage::Active, deals(&dealers), attested);
            run.counted = dealers;
        }
        _ => {
            run.stage = Stage::Attesting { until: DEADLINE };
            (run.deals, run.attested) = (deals(&dealers), attested);
        }
    }
    Generation { excluded, ..run }
}

fn predict(mut run: Generation, height: Height) -> Generation {
    let (all, enough) = (run.members.len(), quorum(run.members.len()));
    let (until, eligible) = (Height(height.0 + 32 + all as u64), all - run.excluded.len());
    let is_over = |done, of| done == of || height >= DEADLINE && done >= enough;
    let remaining = &run.deals.keys().copied().collect::<SortedSet<_>>() - &run.excluded;
    let restarts = match run.stage {
        Stage::Dealing { .. } if is_over(run.deals.len(), eligible) => {
            run.stage = Stage::Attesting { until };
            false
        }
        Stage::Attesting { .. } if remaining.len() < enough => true,
        Stage::Attesting { .. } if is_over(run.attested.len(), all) => {
            (run.stage, run.counted) = (Stage::Active, remaining);
            false
        }
        Stage::Active if remaining != run.counted => {
            run.retired.insert(run.version, std::mem::take(&mut run.counted));
            true
        }
        Stage::Dealing { .. } | Stage::Attesting { .. } | Stage::Active | Stage::Exhausted => false,
    };
    if restarts {
        run.stage = if eligible < enough { Stage::Exhausted } else { Stage::Dealing { until } };
        (run.version, run.deals, run.attested) = (run.version + 1, [].into(), [].into());
    }
    run
}
