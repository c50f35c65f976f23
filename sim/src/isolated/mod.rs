//! Tests that drive one part of the core outside the network. They depend only on the seed.

mod components;
mod conformance;

use bitcraps_protocol::simulation::Flaws;

use crate::config::root;
pub(crate) use components::fixture::{Identity, decided};

/// The number of consecutive seeds that together run every component test.
pub const COMPONENT_GROUPS: u64 = components::GROUPS.len() as u64;

/// Runs the component tests that `seed` selects. Returns the first failure.
pub fn test_components(seed: u64) -> Result<(), String> {
    test_components_with(Flaws::NONE, seed).map(drop)
}

/// Like [`test_components`], but with flaws only the test that takes them runs. Returns its name.
pub(crate) fn test_components_with(flaws: Flaws, seed: u64) -> Result<&'static str, String> {
    let rng = root(seed).fork("components");
    if flaws == Flaws::NONE {
        components::run(seed, &rng)?;
    }
    components::run_with(flaws, &rng)
}

/// Runs the conformance tests that `seed` selects. Returns the first failure.
pub fn test_conformance(seed: u64) -> Result<(), String> {
    conformance::run(&root(seed).fork("conformance"))
}
