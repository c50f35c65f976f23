//! Tests that drive one part of the core outside the network. They depend only on the seed.

mod components;
mod conformance;

use crate::config::root;
pub(crate) use components::fixture::{Identity, decided};

/// The number of consecutive seeds that together run every component test.
pub const COMPONENT_GROUPS: u64 = components::GROUPS.len() as u64;

/// Runs the component tests that `seed` selects. Returns the first failure.
pub fn test_components(seed: u64) -> Result<(), String> {
    components::run(seed, &root(seed).fork("components"))
}

/// Runs the conformance tests that `seed` selects. Returns the first failure.
pub fn test_conformance(seed: u64) -> Result<(), String> {
    conformance::run(&root(seed).fork("conformance"))
}
