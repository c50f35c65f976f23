//! Refuses input that would exhaust the memory. There is no fixed limit, because whatever fits stays
//! valid.

use std::fmt;

use anyhow::ensure;
use serde::de::{IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};

/// The memory that input may take without asking the system.
pub(super) const UNCHECKED_BYTES: usize = 64 << 20;

const VALUE_BYTES: usize = 32;

/// The first allocation of a vector.
const ARRAY_BYTES: usize = 4 * VALUE_BYTES;

/// One node of a B-tree.
const OBJECT_BYTES: usize = 640;

/// Whether this process could use this many more bytes.
pub(super) fn fits_in_memory(bytes: usize) -> bool {
    let can_allocate = || {
        let mut probe = Vec::<u8>::new();
        let is_reserved = probe.try_reserve_exact(bytes).is_ok();
        // The compiler may assume that an unused allocation succeeds.
        std::hint::black_box(probe);
        is_reserved
    };
    bytes <= UNCHECKED_BYTES || total_memory().is_none_or(|total| bytes <= total) && can_allocate()
}

/// Returns the bytes of RAM and swap on Linux, which may grant allocations beyond them.
fn total_memory() -> Option<usize> {
    // Unit tests must not depend on the machine.
    if cfg!(test) {
        return Some(1 << 30);
    }
    let text = std::fs::read_to_string("/proc/meminfo").ok()?;
    let kibibytes = |key: &str| {
        let value = text.lines().find_map(|line| line.strip_prefix(key))?;
        value.split_whitespace().next()?.parse::<usize>().ok()
    };
    (kibibytes("MemTotal:")? + kibibytes("SwapTotal:")?).checked_mul(1024)
}

/// The estimated heap bytes of JSON as a [`serde_json::Value`], found without building one.
#[derive(Default)]
pub(crate) struct JsonSize(usize);

impl JsonSize {
    /// Returns an error unless the value fits in memory twice, as reading a configuration requires.
    pub(crate) fn check(&self) -> anyhow::Result<()> {
        let bytes = self.0.saturating_mul(2);
        ensure!(
            fits_in_memory(bytes),
            "it needs about {} MB of memory, which is not available: shorten its timeline",
            bytes / 1_000_000
        );
        Ok(())
    }

    const fn grow(&mut self, overhead: usize, bytes: usize) {
        self.0 = self.0.saturating_add(overhead).saturating_add(bytes);
    }
}

impl<'de> Deserialize<'de> for JsonSize {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(Self(0))
    }
}

impl<'de> Visitor<'de> for JsonSize {
    type Value = Self;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a JSON value")
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut items: A) -> Result<Self, A::Error> {
        self.grow(ARRAY_BYTES, 0);
        while let Some(Self(bytes)) = items.next_element()? {
            self.grow(VALUE_BYTES, bytes);
        }
        Ok(self)
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut fields: A) -> Result<Self, A::Error> {
        self.grow(OBJECT_BYTES, 0);
        while let Some((IgnoredAny, Self(bytes))) = fields.next_entry()? {
            self.grow(2 * VALUE_BYTES, bytes);
        }
        Ok(self)
    }

    fn visit_str<E>(self, text: &str) -> Result<Self, E> {
        Ok(Self(text.len()))
    }

    fn visit_bool<E>(self, _: bool) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_i64<E>(self, _: i64) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_u64<E>(self, _: u64) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_f64<E>(self, _: f64) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_unit<E>(self) -> Result<Self, E> {
        Ok(self)
    }
}
