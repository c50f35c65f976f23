//! The list of all fuzz targets. Their bodies are in the `fuzzing` modules of the crates that they
//! test.

use bitcraps_protocol::fuzzing::{SIGNATURES, TARGETS, Target};

/// Returns all targets.
pub fn targets() -> impl Iterator<Item = Target> {
    let targets = TARGETS.into_iter().chain([SIGNATURES]);
    #[cfg(feature = "drivers")]
    let targets = targets
        .chain(bitcraps_sim::fuzzing::TARGETS)
        .chain(bitcraps_host::fuzzing::TARGETS)
        .chain(bitcraps_smol::fuzzing::TARGETS);
    targets
}
