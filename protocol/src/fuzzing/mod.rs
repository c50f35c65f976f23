//! The bodies of the fuzz targets in `fuzz/`. Each interprets its input as the actions of an
//! untrusted party, and panics if an invariant is violated. The tests run each on its committed
//! corpus. The feature `fuzzing` changes no existing behaviour.
//!
//! Most targets drive the same model as the property tests of their module, so that each invariant
//! is stated once. [`Choices`] turns bytes into decisions: every input is valid, and once the bytes
//! run out, all decisions take their defaults.

mod consensus;
mod craps;
mod fragments;
mod keygen;
mod keyring;
pub(crate) mod light;
mod mesh;
mod night;
mod post;
mod receipts;
mod session;
mod signatures;
#[cfg(test)]
mod tests;
mod transactions;
mod wire;

use alloc::string::ToString;
use alloc::vec::Vec;
use std::path::Path;

pub use crate::choices::{Choices, Decisions};
pub use consensus::consensus;
pub use craps::craps;
pub use fragments::fragments;
pub use keygen::keygen;
pub use keyring::keyring;
pub use light::light;
pub use mesh::mesh;
pub use night::{DIRECTOR, NIGHT, director, night};
pub use post::post;
pub use receipts::receipts;
pub use session::session;
pub use signatures::signatures;
pub use transactions::transactions;
pub use wire::wire;

/// A fuzz target: its body and its seed inputs.
#[derive(Clone, Copy, Debug)]
pub struct Target {
    /// Its name, and that of its corpus.
    pub name: &'static str,
    /// The body, which panics if an invariant is violated.
    pub body: fn(&[u8]),
    /// Returns the seed inputs, which are built from real values.
    pub seeds: fn() -> Vec<Vec<u8>>,
}

/// The targets of this crate, apart from [`SIGNATURES`], [`NIGHT`] and [`DIRECTOR`].
pub const TARGETS: [Target; 12] = [
    Target { name: "wire", body: wire, seeds: wire::seeds },
    Target { name: "session", body: session, seeds: session::seeds },
    Target { name: "fragments", body: fragments, seeds: fragments::seeds },
    Target { name: "mesh", body: mesh, seeds: mesh::seeds },
    Target { name: "consensus", body: consensus, seeds: consensus::seeds },
    Target { name: "transactions", body: transactions, seeds: transactions::seeds },
    Target { name: "craps", body: craps, seeds: craps::seeds },
    Target { name: "keygen", body: keygen, seeds: keygen::seeds },
    Target { name: "keyring", body: keyring, seeds: keyring::seeds },
    Target { name: "post", body: post, seeds: post::seeds },
    Target { name: "light", body: light, seeds: light::seeds },
    Target { name: "receipts", body: receipts, seeds: receipts::seeds },
];

/// The target for signature checks. It cannot join [`TARGETS`], whose length is part of its type.
pub const SIGNATURES: Target =
    Target { name: "signatures", body: signatures, seeds: signatures::seeds };

/// Panics if a message is empty, or has control characters that a terminal would interpret.
#[track_caller]
pub fn assert_printable(message: &str) {
    assert!(!message.is_empty(), "a message is empty");
    assert!(!message.contains(char::is_control), "{message:?} has control characters");
}

impl Target {
    /// Runs the seed inputs, the corpus and the regressions. Returns the number of files.
    ///
    /// Panics if the corpus is empty, or if the body panics. In that case it first names the input
    /// on standard error.
    pub fn replay(&self) -> usize {
        self.replay_sample(1)
    }

    /// Like [`replay`](Self::replay), with every `step`th file of the corpus, unless the run is
    /// exhaustive.
    #[doc(hidden)]
    pub fn replay_sample(&self, step: usize) -> usize {
        let fuzz = Path::new(env!("CARGO_MANIFEST_DIR")).join("../fuzz");
        let list = |kind| {
            let files = std::fs::read_dir(fuzz.join(kind).join(self.name)).ok()?;
            let mut paths: Vec<_> =
                files.map(|file| file.expect("the corpus can be read").path()).collect();
            paths.sort();
            Some(paths)
        };
        let corpus = list("corpus").expect("every target has a corpus");
        let corpus = crate::testing::sampling::sample(corpus.into_iter(), step);
        let paths: Vec<_> = corpus.chain(list("regressions").unwrap_or_default()).collect();
        for (index, bytes) in (self.seeds)().iter().enumerate() {
            self.execute(&std::format!("its seed {index}"), bytes);
        }
        for path in &paths {
            let bytes = std::fs::read(path).expect("the corpus can be read");
            self.execute(&path.display().to_string(), &bytes);
        }
        assert!(!paths.is_empty(), "{} has no corpus", self.name);
        paths.len()
    }

    #[expect(clippy::print_stderr, reason = "the panic's message does not know the input")]
    fn execute(&self, name: &str, bytes: &[u8]) {
        if let Err(panic) = std::panic::catch_unwind(|| (self.body)(bytes)) {
            std::eprintln!("{} fails on {name}", self.name);
            std::panic::resume_unwind(panic);
        }
    }
}
