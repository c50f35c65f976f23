//! Checks the timers that run only after something was lost, which a calm run cannot show.

pub(super) mod full;
pub(super) mod light;
pub(super) mod mesh;

use std::ops::RangeInclusive;
use std::time::Duration;

use anyhow::{Result, bail, ensure};

use super::neighbours::{Machine, Rig};

/// How long a wait is followed beyond its bound, so that the failure can state its length.
const OVERTIME_MS: u64 = 300_000;

/// Requires that the wait for `what` takes a number of milliseconds in `bounds`.
fn expect<M: Machine>(
    rig: &mut Rig<M>,
    what: &str,
    bounds: RangeInclusive<u64>,
    mut is_over: impl FnMut(&mut Rig<M>) -> bool,
) -> Result<()> {
    let mut waited_ms = 0;
    while !is_over(rig) {
        let Some(due) = rig.machine.due().filter(|_| waited_ms < bounds.end() + OVERTIME_MS) else {
            bail!("the wait for {what} does not end; its timer allows {bounds:?} ms");
        };
        let step_ms = due.since(rig.now).max(Duration::from_millis(1)).as_millis() as u64;
        rig.wait_ms(step_ms)?;
        waited_ms += step_ms;
    }
    within(what, waited_ms, bounds)
}

fn within(what: &str, waited_ms: u64, bounds: RangeInclusive<u64>) -> Result<()> {
    ensure!(
        bounds.contains(&waited_ms),
        "the wait for {what} took {waited_ms} ms; its timer allows {bounds:?} ms"
    );
    Ok(())
}

const fn exactly(millis: u64) -> RangeInclusive<u64> {
    millis..=millis
}
