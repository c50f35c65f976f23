//! Precomputed multiples of the keys that are fixed for an epoch.
//!
//! Verifying a signature or a share computes `s·G − c·K` for a public key K. Most of that work is
//! doublings, which tables of multiples avoid. The result is the same point, so no verdict changes.
//! The arithmetic is curve25519-dalek's. Its own tables do not help: they either keep the doublings
//! or read every entry to run in constant time. These tables must not be used with secret scalars.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;
use core::hint::black_box;
use core::ops::{AddAssign, Neg, SubAssign};
use core::sync::atomic::{AtomicU8, Ordering};

use curve25519_dalek::constants::{ED25519_BASEPOINT_POINT, RISTRETTO_BASEPOINT_POINT};
use curve25519_dalek::traits::Identity;
use curve25519_dalek::{EdwardsPoint, RistrettoPoint, Scalar};
use once_cell::race::OnceBox;

/// Browsers verify few signatures, and small devices lack the memory.
const ENABLED: bool = cfg!(target_pointer_width = "64");

/// The uses of a key before it gets a table, which costs up to ten signature checks.
/// Verifying a receipt or passing through an old epoch therefore builds none.
pub(crate) const PLAIN_USES: u8 = 16;

/// The bits of a reduced scalar.
const SCALAR_BITS: usize = 253;

/// At most 195 kB.
type KeyTable<P> = Table<P, 7>;

/// The rows of all tables for one list of keys: 31 MB. An epoch has lists for votes and for shares.
const MAX_ROWS: usize = 3_072;

/// 2.1 MB, once for each group and process.
type GeneratorTable<P> = Table<P, 10>;

/// An element of a group whose keys get tables.
pub(crate) trait Point:
    Copy
    + Identity
    + Neg<Output = Self>
    + for<'a> AddAssign<&'a Self>
    + for<'a> SubAssign<&'a Self>
    + 'static
{
    fn generator_table() -> &'static GeneratorTable<Self>;

    /// Returns `2^times · self`.
    fn doubled(self, times: usize) -> Self {
        (0..times).fold(self, |mut point, _| {
            point += &{ point };
            point
        })
    }
}

impl Point for EdwardsPoint {
    fn generator_table() -> &'static GeneratorTable<Self> {
        static TABLE: OnceBox<GeneratorTable<EdwardsPoint>> = OnceBox::new();
        TABLE.get_or_init(|| Box::new(Table::new(ED25519_BASEPOINT_POINT, 1)))
    }

    /// Multiplying by the cofactor 8 is the only public use of the cheaper doubling formula.
    fn doubled(self, times: usize) -> Self {
        let point = (0..times / 3).fold(self, |point, _| point.mul_by_cofactor());
        (0..times % 3).fold(point, |point, _| point + point)
    }
}

impl Point for RistrettoPoint {
    fn generator_table() -> &'static GeneratorTable<Self> {
        static TABLE: OnceBox<GeneratorTable<RistrettoPoint>> = OnceBox::new();
        TABLE.get_or_init(|| Box::new(Table::new(RISTRETTO_BASEPOINT_POINT, 1)))
    }
}

/// The multiples of a point for signed digits of `WIDTH` bits (the comb of Lim and Lee, 1994). It
/// has a row for every `stride`th digit; each of the others costs `WIDTH` doublings for all rows
/// together.
pub(crate) struct Table<P, const WIDTH: usize> {
    multiples: Vec<P>,
    stride: usize,
}

impl<P: Point, const WIDTH: usize> Table<P, WIDTH> {
    /// The last digit has room for a carry.
    const DIGITS: usize = (SCALAR_BITS + 1).div_ceil(WIDTH);
    /// The largest digit, and the length of a row.
    const COLUMNS: usize = 1 << (WIDTH - 1);

    fn new(mut point: P, stride: usize) -> Self {
        let rows = Self::DIGITS.div_ceil(stride);
        let mut multiples = Vec::with_capacity(rows * Self::COLUMNS);
        for _ in 0..rows {
            let mut multiple = P::identity();
            for _ in 0..Self::COLUMNS {
                multiple += &point;
                multiples.push(multiple);
            }
            point = multiple.doubled(WIDTH * (stride - 1) + 1);
        }
        Self { multiples, stride }
    }

    /// The digits of a scalar, lowest first, each above `-COLUMNS` and at most `COLUMNS`.
    fn digits(scalar: &Scalar) -> [i16; 64] {
        const { assert!(4 <= WIDTH && WIDTH <= 14) };
        let byte = |index: usize| scalar.as_bytes().get(index).copied().unwrap_or(0);
        let mut digits = [0; 64];
        let mut carry = 0;
        for (index, digit) in digits.iter_mut().enumerate().take(Self::DIGITS) {
            let bit = index * WIDTH;
            let window =
                u32::from_le_bytes([0, 1, 2, 3].map(|offset| byte(bit / 8 + offset))) >> (bit % 8);
            let value = (window % (1 << WIDTH)) as i16 + carry;
            carry = i16::from(value > Self::COLUMNS as i16);
            *digit = value - (carry << WIDTH);
        }
        digits
    }

    /// Adds the entries for every `stride`th of the `digits` to `sum`.
    fn add_entries(&self, digits: &[i16], sum: &mut P) {
        let rows = self.multiples.chunks(Self::COLUMNS);
        let entries = rows.zip(digits.iter().step_by(self.stride)).filter_map(|(row, digit)| {
            Some((&row[usize::from(digit.unsigned_abs()).checked_sub(1)?], *digit > 0))
        });
        // Tables do not fit into the caches. Reading all entries first lets the misses overlap.
        for (entry, _) in entries.clone() {
            black_box(*entry);
        }
        for (entry, is_positive) in entries {
            if is_positive { *sum += entry } else { *sum -= entry }
        }
    }

    fn product(&self, scalar: &Scalar) -> P {
        let digits = Self::digits(scalar);
        let mut sum = P::identity();
        for offset in (0..self.stride).rev() {
            self.add_entries(&digits[offset..], &mut sum);
            if offset > 0 {
                sum = sum.doubled(WIDTH);
            }
        }
        sum
    }
}

/// The table of one public key K.
pub(crate) struct KnownKey<P>(KeyTable<P>);

impl<P: Point> KnownKey<P> {
    /// Builds the table for one of `keys` keys. More keys get fewer rows, and so more doublings.
    fn new(key: P, keys: usize) -> Self {
        let rows = (MAX_ROWS / keys).max(1);
        // A stride of 1 would double the size, and save only 2 % of a check.
        let stride = KeyTable::<P>::DIGITS.div_ceil(rows).max(2);
        // Negates the point, not the scalar: an Ed25519 key need not have prime order.
        Self(Table::new(-key, stride))
    }

    /// Returns `response·G − challenge·K`, in variable time.
    pub(crate) fn commitment(&self, response: &Scalar, challenge: &Scalar) -> P {
        let mut sum = self.0.product(challenge);
        sum += &P::generator_table().product(response);
        sum
    }
}

/// The tables for a list of keys, built when they are first worth it. Clones share them.
#[derive(Clone)]
pub(crate) struct KnownKeys<P>(Option<Arc<[Slot<P>]>>);

struct Slot<P> {
    uses: AtomicU8,
    /// Holds `None` for an invalid key.
    table: OnceBox<Option<KnownKey<P>>>,
}

impl<P: Point> KnownKeys<P> {
    pub(crate) fn new(count: usize) -> Self {
        let slot = |_| Slot { uses: AtomicU8::new(0), table: OnceBox::new() };
        Self(ENABLED.then(|| (0..count).map(slot).collect()))
    }

    /// Counts a use of the key with this index, and returns its table if it has one. `key` must
    /// always give the same result for one index.
    pub(crate) fn get(
        &self,
        index: usize,
        key: impl FnOnce() -> Option<P>,
    ) -> Option<&KnownKey<P>> {
        // There would be no slots anyway, but the constant lets the compiler omit the tables' code.
        if !ENABLED {
            return None;
        }
        let slots = self.0.as_ref()?;
        let slot = slots.get(index)?;
        let uses = slot.uses.load(Ordering::Relaxed);
        if uses < PLAIN_USES {
            slot.uses.store(uses + 1, Ordering::Relaxed);
            return None;
        }
        let table = || key().map(|key| KnownKey::new(key, slots.len()));
        slot.table.get_or_init(|| Box::new(table())).as_ref()
    }
}

impl<P> fmt::Debug for KnownKeys<P> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("KnownKeys")
    }
}

#[cfg(test)]
mod tests {
    use curve25519_dalek::constants::EIGHT_TORSION;
    use proptest::prelude::*;

    use super::*;

    /// Random scalars, and those whose digits are all at or next to the limit where they carry.
    fn scalars() -> impl Strategy<Value = Scalar> {
        let repeated =
            (prop_oneof![Just(7usize), Just(10)], any::<u16>()).prop_map(|(width, digit)| {
                let radix = Scalar::from(1u16 << width);
                let digit = Scalar::from(digit % (1 << width));
                (0..252 / width).fold(Scalar::ZERO, |sum, _| sum * radix + digit)
            });
        prop_oneof![
            any::<[u8; 32]>().prop_map(Scalar::from_bytes_mod_order),
            any::<u8>().prop_map(Scalar::from),
            any::<u8>().prop_map(|it| -Scalar::from(it)),
            repeated,
        ]
    }

    proptest! {
        #[test]
        fn tables_give_the_same_point(
            secret in scalars(), torsion in 0..8usize, keys in 1..=512usize,
            s in scalars(), c in scalars(),
        ) {
            let key = EdwardsPoint::mul_base(&secret) + EIGHT_TORSION[torsion];
            let expected = EdwardsPoint::vartime_double_scalar_mul_basepoint(&c, &-key, &s);
            prop_assert_eq!(KnownKey::new(key, keys).commitment(&s, &c), expected);
            let key = RistrettoPoint::mul_base(&secret);
            let expected = RistrettoPoint::vartime_double_scalar_mul_basepoint(&c, &-key, &s);
            prop_assert_eq!(KnownKey::new(key, keys).commitment(&s, &c), expected);
        }
    }

    #[test]
    fn only_frequent_valid_keys_get_a_table() {
        let keys = KnownKeys::new(3);
        let valid = || Some(ED25519_BASEPOINT_POINT);
        for _ in 0..PLAIN_USES {
            assert!(keys.get(0, valid).is_none());
            assert!(keys.get(1, || None).is_none());
        }
        assert_eq!(keys.clone().get(0, valid).is_some(), ENABLED);
        assert!(keys.get(1, || None).is_none());
        assert!(keys.get(2, valid).is_none());
        assert!(keys.get(3, valid).is_none());
    }

    #[test]
    fn tables_have_the_documented_size() {
        let size = |keys| size_of_val(&*KnownKey::new(ED25519_BASEPOINT_POINT, keys).0.multiples);
        assert_eq!([1, 161, 162, 512].map(size), [194_560, 194_560, 133_120, 61_440]);
        assert!((1..=512).all(|keys| keys * size(keys) <= 31_457_280));
        assert_eq!(size_of_val(&*EdwardsPoint::generator_table().multiples), 2_129_920);
    }
}
