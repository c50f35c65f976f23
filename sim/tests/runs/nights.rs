//! Whole tournaments, and the flaw that their oracle must catch.

use bitcraps_sim::checks::Check;
use bitcraps_sim::nights::play;

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_game_passes_and_depends_only_on_its_seed() {
    for seed in 1..=3 {
        let report = play(seed, &[]);
        assert_eq!(report.violation, None, "bitcraps-sim nights --seeds {seed}..{seed} --details");
        assert!(report.counters["roll scored"] > 0);
        assert_eq!(play(seed, &[]), report);
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_scoring_flaw_that_the_host_and_the_guests_share_is_caught() {
    let flaws = ["opposite-lines-add".to_owned()];
    let violation = (1..=3).find_map(|seed| play(seed, &flaws).violation).unwrap();
    assert_eq!(violation.check, Check::Prediction, "{violation}");
}
