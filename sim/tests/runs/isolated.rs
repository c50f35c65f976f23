//! The component and conformance tests, without a run before them.

use bitcraps_protocol::testing::sampling::choose;
use bitcraps_sim::isolated::{COMPONENT_GROUPS, test_components, test_conformance};

#[test]
fn core_passes_every_component_group() {
    for seed in 0..choose(1, 2) * COMPONENT_GROUPS {
        assert_eq!(test_components(seed), Ok(()), "seed {seed}");
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn core_passes_the_conformance_tests() {
    for seed in 0..64 {
        assert_eq!(test_conformance(seed), Ok(()), "seed {seed}");
    }
}
