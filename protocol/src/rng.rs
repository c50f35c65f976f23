//! Independent random streams from one seed. A node receives 32 bytes of entropy once. Each state
//! machine forks its own stream by label, so that adding a draw in one does not affect the others.

use rand_chacha::ChaCha8Rng;
use rand_core::{Rng as _, SeedableRng};

/// A deterministic stream of random numbers.
///
/// Do not use it for secrets that must survive a crash: derive those from keys.
#[derive(Clone, Debug)]
pub struct Rng {
    seed: [u8; 32],
    stream: ChaCha8Rng,
}

impl Rng {
    /// Creates a stream from `seed`.
    pub fn new(seed: [u8; 32]) -> Self {
        Self { seed, stream: ChaCha8Rng::from_seed(seed) }
    }

    /// Derives a stream from this one's seed and `label` only; earlier draws do not affect it.
    pub fn fork(&self, label: &str) -> Self {
        Self::new(
            *blake3::Hasher::new_keyed(&self.seed).update(label.as_bytes()).finalize().as_bytes(),
        )
    }

    /// Fills `destination` with random bytes.
    pub fn fill(&mut self, destination: &mut [u8]) {
        self.stream.fill_bytes(destination);
    }

    /// Returns 32 random bytes.
    pub fn bytes32(&mut self) -> [u8; 32] {
        let mut bytes = [0; 32];
        self.fill(&mut bytes);
        bytes
    }

    /// A number below `bound`, uniform up to a bias of `bound / 2^64`; 0 when `bound` is 0.
    pub fn below(&mut self, bound: u64) -> u64 {
        let wide = u128::from(self.stream.next_u64()) * u128::from(bound);
        (wide >> 64) as u64
    }
}

/// An [`Rng`] in an eighth of the memory, for simulations with a stream for each link.
#[cfg(feature = "simulation")]
#[derive(Clone, Debug)]
pub struct CompactRng {
    seed: [u8; 32],
    words: u64,
}

#[cfg(feature = "simulation")]
impl CompactRng {
    /// Continues the stream `rng`.
    pub fn new(rng: &Rng) -> Self {
        Self { seed: rng.seed, words: rng.stream.get_word_pos() as u64 }
    }

    /// Lets `draw` use the stream, whose buffer is computed again each time.
    pub fn with<T>(&mut self, draw: impl FnOnce(&mut Rng) -> T) -> T {
        let mut rng = Rng::new(self.seed);
        rng.stream.set_word_pos(self.words.into());
        let drawn = draw(&mut rng);
        *self = Self::new(&rng);
        drawn
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[cfg(feature = "simulation")]
    #[test]
    fn a_compact_stream_draws_the_same_numbers() {
        let mut rng = Rng::new([7; 32]);
        let mut compact = CompactRng::new(&rng);
        for length in (0..300).map(|it| it % 14) {
            let draw = |rng: &mut Rng| {
                let mut bytes = [0; 14];
                rng.fill(&mut bytes[..length]);
                (bytes, rng.below(u64::MAX))
            };
            assert_eq!(compact.with(draw), draw(&mut rng));
        }
    }

    #[test]
    fn a_fork_depends_on_seed_and_label_only() {
        let mut parent = Rng::new([7; 32]);
        let mut before = parent.fork("mesh");
        parent.below(10);
        let mut after = parent.fork("mesh");
        let mut other = parent.fork("session");
        let first = before.bytes32();
        assert_eq!(first, after.bytes32());
        assert_ne!(first, other.bytes32());
    }

    #[test]
    fn below_respects_its_upper_bound() {
        let mut rng = Rng::new([1; 32]);
        assert!((0..1000).all(|_| rng.below(6) < 6));
        assert_eq!(rng.below(0), 0);
    }
}
