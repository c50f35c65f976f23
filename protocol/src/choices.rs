//! Turns fuzzer input into a sequence of choices.

use alloc::vec::Vec;
use core::time::Duration;

use arbitrary::Unstructured;

/// A sequence of choices read from bytes, one or two bytes each. Once the input is exhausted, every
/// choice is the first option.
#[derive(Debug)]
pub struct Choices<'a>(Unstructured<'a>);

impl<'a> Choices<'a> {
    /// Creates a sequence that reads from `bytes`.
    pub fn new(bytes: &'a [u8]) -> Self {
        Self(Unstructured::new(bytes))
    }

    /// Whether the input is exhausted.
    pub fn is_over(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns a number below `end`, which must not be 0. Consumes as many bytes as `end - 1` has.
    pub fn below(&mut self, end: u64) -> u64 {
        self.0.int_in_range(0..=end - 1).unwrap_or(0)
    }

    /// Returns an index below `length`, which must not be 0.
    pub fn index(&mut self, length: usize) -> usize {
        self.below(length as u64) as usize
    }

    /// Returns a byte.
    pub fn byte(&mut self) -> u8 {
        self.below(1 << 8) as u8
    }

    /// Returns `true` one time in `often`, and `false` once the input is exhausted.
    pub fn rarely(&mut self, often: u64) -> bool {
        self.below(often) == often - 1
    }

    /// Picks one of `items`, or the first once the input is exhausted.
    pub fn pick<T: Clone>(&mut self, items: &[T]) -> T {
        items[self.index(items.len())].clone()
    }

    /// Returns a duration of less than `end` milliseconds.
    pub fn millis(&mut self, end: u64) -> Duration {
        Duration::from_millis(self.below(end))
    }

    /// Reads a length-prefixed string of at most `most` bytes.
    pub fn bytes(&mut self, most: usize) -> Vec<u8> {
        let length = self.index(most + 1).min(self.0.len());
        self.0.bytes(length).map(<[u8]>::to_vec).unwrap_or_default()
    }

    /// Returns the remaining input.
    pub fn rest(self) -> &'a [u8] {
        self.0.take_rest()
    }
}

/// The inverse of [`Choices`]: encodes choices, to build seed inputs.
#[derive(Clone, Debug, Default)]
pub struct Decisions(Vec<u8>);

impl Decisions {
    /// Appends bytes that make [`Choices::below`] return `value` for the bound `end`.
    pub fn put(&mut self, value: u64, end: u64) -> &mut Self {
        assert!(value < end, "{value} is not below {end}");
        let bytes = (64 - (end - 1).leading_zeros()).div_ceil(8) as usize;
        self.0.extend(&value.to_be_bytes()[8 - bytes..]);
        self
    }

    /// Appends `count` choices of the first option, each among at most 256 options.
    pub fn zeros(&mut self, count: usize) -> &mut Self {
        self.0.resize(self.0.len() + count, 0);
        self
    }

    /// Returns the encoded choices.
    pub fn into_bytes(self) -> Vec<u8> {
        self.0
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn decisions_round_trip_through_choices(ends in proptest::collection::vec((any::<u64>(), 2u64..), 0..9)) {
            let mut decisions = Decisions::default();
            for (value, end) in &ends {
                decisions.put(value % end, *end);
            }
            let bytes = decisions.into_bytes();
            let mut choices = Choices::new(&bytes);
            for (value, end) in ends {
                prop_assert_eq!(choices.below(end), value % end);
            }
            prop_assert!(choices.is_over());
        }
    }

    #[test]
    fn without_bytes_every_choice_is_the_first() {
        let mut choices = Choices::new(&[]);
        assert!(choices.is_over() && !choices.rarely(2));
        assert_eq!((choices.below(9), choices.byte(), choices.bytes(5)), (0, 0, alloc::vec![]));
        assert_eq!(choices.pick(&[7, 8]), 7);
    }
}
