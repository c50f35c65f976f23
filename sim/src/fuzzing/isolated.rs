//! Runs the [component and conformance tests](crate::isolated) with choices from a fuzz input.
//!
//! The first byte is the position of a test in its suite, and the second seeds its keys. The other
//! bytes are its choices, of which most take one. A random walk ends with the input. A test with a
//! fixed script draws its remaining choices from the seed.

use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::simulation::Flaws;

use super::explanation::run_explained;
use crate::isolated::Suite;
use crate::report::transcript;

/// Enough for about 200 choices. Longer seeds make every mutation slower.
const SEED_BYTES: usize = 256;

/// The input selects a component test and its choices. The core must follow the documented rules.
pub fn components(bytes: &[u8]) {
    run_explained(|bytes| check(Suite::Components, Flaws::NONE, bytes), bytes);
}

/// The input selects a conformance test and its choices. The core must follow the documented rules.
pub fn conformance(bytes: &[u8]) {
    run_explained(|bytes| check(Suite::Conformance, Flaws::NONE, bytes), bytes);
}

fn check(suite: Suite, flaws: Flaws, bytes: &[u8]) {
    let (position, seed, choices) = match *bytes {
        [] => return,
        [position] => (position, 0, &[][..]),
        [position, seed, ref choices @ ..] => (position, seed, choices),
    };
    // Positions do not wrap around, so that a new test changes the meaning of no saved input.
    let Some(test) = suite.tests().get(usize::from(position)).copied() else {
        return transcript::situation(|| format!("there is no test at position {position}"));
    };
    transcript::situation(|| format!("{test}, with the keys of seed {seed}"));
    if let Err(rule) = test.run_input(seed.into(), choices, flaws) {
        panic!("{rule}");
    }
}

/// One input with random choices for each test.
pub(super) fn seeds(suite: Suite) -> Vec<Vec<u8>> {
    let input = |(position, test): (u8, crate::isolated::Test)| {
        let mut input = vec![position; SEED_BYTES];
        Rng::new([0; 32]).fork(test.name).fill(&mut input[1..]);
        input
    };
    (0..=u8::MAX).zip(suite.tests()).map(input).collect()
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::simulation::Flaw;

    use super::*;
    use crate::fuzzing::{ISOLATED_TARGETS, explain};

    #[test]
    fn every_test_has_a_position_and_a_name_of_its_own() {
        for suite in [Suite::Components, Suite::Conformance] {
            let names = bitcraps_protocol::collections::SortedSet::from_iter(
                suite.tests().iter().map(|test| test.name),
            );
            assert_eq!([names.len(), seeds(suite).len()], [suite.tests().len(); 2]);
        }
    }

    #[test]
    fn a_failing_input_names_its_test_its_steps_and_the_rule() {
        let flawed = |bytes: &[u8]| {
            check(Suite::Components, Flaws::NONE.and(Flaw::ComplaintNotSpread), bytes);
        };
        let text = explain(flawed, &[0, 7, 2, 0]);
        let test = "component test \"roll with a pending complaint\"";
        assert!(text.starts_with(&format!("situation: {test}, with the keys of seed 7\n   1. ")));
        let rule = text.lines().last().unwrap();
        assert!(
            rule.starts_with(&format!("broken rule: {test}: the validators that lack")),
            "{rule}"
        );
        assert!(rule.contains("key_wait.rs:"), "{rule}");
    }

    #[test]
    fn truncating_an_input_shortens_its_walk() {
        let seed = &seeds(Suite::Conformance)[0];
        let steps = |length| explain(conformance, &seed[..length]).lines().count();
        let steps = [8, 64, SEED_BYTES].map(steps);
        assert!(steps[0] < steps[1] && steps[1] < steps[2], "{steps:?}");
    }

    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn components_corpus_follows_the_rules() {
        assert!(ISOLATED_TARGETS[0].replay_sample(2) > 0);
    }

    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn conformance_corpus_follows_the_rules() {
        assert!(ISOLATED_TARGETS[1].replay() > 0);
    }

    /// These find a test that relies on random choices. The fuzzer's limit is 4,096 bytes.
    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn constant_inputs_pass_every_test() {
        for (target, byte) in
            ISOLATED_TARGETS.iter().flat_map(|target| [(target, 0), (target, 255)])
        {
            let seeds = (target.seeds)().into_iter();
            for seed in bitcraps_protocol::testing::sampling::sample(seeds, 4) {
                (target.body)(&[&seed[..1], &[byte; 4_095]].concat());
            }
        }
    }
}
