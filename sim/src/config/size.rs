//! Estimates the memory that JSON would take as a [`serde_json::Value`], without building one.

use std::fmt;

use serde::de::{Error, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};

/// The limit, which allows a timeline of about 200,000 events.
const MAX_BYTES: usize = 320 << 20;

const VALUE_BYTES: usize = 32;

/// The first allocation of a vector.
const ARRAY_BYTES: usize = 4 * VALUE_BYTES;

/// One node of a B-tree.
const OBJECT_BYTES: usize = 640;

/// The estimated heap bytes of a JSON value. Deserializing fails as soon as they exceed the limit.
#[derive(Default)]
pub(crate) struct JsonSize(usize);

impl JsonSize {
    fn grow<E: Error>(&mut self, bytes: usize) -> Result<(), E> {
        self.0 += bytes;
        if self.0 > MAX_BYTES {
            return Err(E::custom("it is too large for a configuration: shorten its timeline"));
        }
        Ok(())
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
        self.grow(ARRAY_BYTES)?;
        while let Some(Self(bytes)) = items.next_element()? {
            self.grow(VALUE_BYTES + bytes)?;
        }
        Ok(self)
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut fields: A) -> Result<Self, A::Error> {
        self.grow(OBJECT_BYTES)?;
        while let Some((IgnoredAny, Self(bytes))) = fields.next_entry()? {
            self.grow(2 * VALUE_BYTES + bytes)?;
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
