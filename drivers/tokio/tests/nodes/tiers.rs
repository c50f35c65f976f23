//! Checks that `cargo test-all` runs the slow tests.

use std::path::Path;

use crate::cli::BITCRAPS;

#[test]
fn profile_of_all_tests_enables_the_slow_ones() {
    let is_full = Path::new(BITCRAPS).parent().unwrap().ends_with("full");
    assert!(
        !is_full || cfg!(slow_tests),
        "the slow tests were skipped: use `cargo test-all`, and if RUSTFLAGS is set, add \
         `--cfg slow_tests` to it"
    );
}
