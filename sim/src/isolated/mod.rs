//! Checks that drive parts of the core directly, apart from the simulated network.

pub(crate) mod components;
pub(crate) mod conformance;
