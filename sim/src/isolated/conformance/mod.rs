//! Conformance tests: one consensus state machine or beacon gets drawn inputs outside the network,
//! and each of its responses is compared with the documented rules (`sim/docs/components.md`).
//!
//! In a network most mistakes of one node are masked by the others, and many rules apply only
//! after a rare sequence of faults. Here the simulator plays all other validators, so it can
//! produce that sequence in every run.

mod amnesia;
mod beacon;
mod branches;
mod catch_up;
mod epochs;
mod harness;
mod jumps;
mod key_generation;
mod limits;
mod model;
mod peers;
mod retries;
mod sync;
mod timers;
mod voting;

use std::fmt::Debug;

use bitcraps_protocol::rng::Rng;

pub(super) use amnesia::response_to;

/// The result of a test: a description of the first broken rule.
type Outcome<T = ()> = Result<T, String>;

type Test = fn(&mut Rng) -> Outcome;

/// Each test with its name, and the number of runs of which one includes it.
const TESTS: [(&str, u64, Test); 34] = [
    ("voting", 1, voting::in_first_epoch),
    ("voting in a later epoch", 2, voting::in_later_epoch),
    ("amnesia recovery", 1, amnesia::recovery),
    ("amnesia without fault tolerance", 8, amnesia::operator),
    ("jumps of an intact validator", 2, jumps::intact),
    ("jumps with the operator's consent", 2, jumps::consent),
    ("jumps of a restored validator", 1, jumps::restored),
    ("jumps of a restarted validator", 1, jumps::restarted),
    ("doubt at an epoch's end", 2, jumps::vouched_at_an_end),
    ("jumps of a stuck validator", 2, jumps::stuck),
    ("jumps from an accepted copy", 2, jumps::accepted_copy),
    ("jumps of two or three validators", 2, jumps::few),
    ("jumps of a sole validator", 2, jumps::sole),
    ("ancestors after a jump", 2, jumps::ancestors),
    ("other branches at a validator", 2, branches::validator),
    ("other branches at an observer", 1, branches::observer),
    ("ends of epochs", 1, epochs::ends),
    ("snapshots", 1, epochs::snapshot),
    ("catch-up", 1, catch_up::fetching),
    ("catch-up turns", 4, catch_up::turns),
    ("catch-up turns after timeouts", 8, catch_up::turns_after_timeouts),
    ("serving blocks", 4, catch_up::serving),
    ("response rate", 8, catch_up::throttle),
    ("status and certificates", 4, sync::certificates),
    ("vote sync", 4, sync::votes),
    ("missing blocks", 4, sync::blocks),
    ("gathered votes", 2, sync::gathering),
    ("retries", 2, retries::test),
    ("vote limits", 4, limits::votes),
    ("invalid own blocks", 8, limits::invalid_builds),
    ("unfinalized blocks", 12, limits::unfinalized),
    ("block time", 4, limits::clock),
    ("coin shares", 2, beacon::shares),
    ("key generation", 2, key_generation::stages),
];

/// Runs the tests that `rng` selects.
pub(crate) fn run(rng: &Rng) -> Outcome {
    for (name, one_in, test) in TESTS {
        let mut rng = rng.fork(name);
        if rng.below(one_in) == 0 {
            test(&mut rng).map_err(|why| format!("conformance test \"{name}\": {why}"))?;
        }
    }
    Ok(())
}

fn require(holds: bool, otherwise: &str) -> Outcome {
    if holds { Ok(()) } else { Err(otherwise.to_owned()) }
}

fn expect<T: PartialEq + Debug>(what: &str, actual: T, expected: T) -> Outcome {
    if actual == expected { Ok(()) } else { Err(format!("{what}: {actual:?}, not {expected:?}")) }
}

fn pick<T: Copy>(items: &[T], rng: &mut Rng) -> T {
    items[rng.below(items.len() as u64) as usize]
}
