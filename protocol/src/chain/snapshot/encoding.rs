//! The encoding of parts and their ids (`docs/formats.md`).
//!
//! A subtree is encoded as in every release. A slice has [`SLICE`] in place of the depth, and one
//! more field at the end of both its id and its part.

use core::fmt;

use serde::de::{Error as _, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{DEPTH, Part, PartId};

/// Marks version 1 of the slice format.
const SLICE: u8 = 0x81;

impl Serialize for PartId {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.start {
            None => (self.depth, self.index).serialize(serializer),
            Some(start) => (SLICE, self.index, start).serialize(serializer),
        }
    }
}

impl Serialize for Part {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match &self.range {
            None => (self.id, &self.entries, &self.siblings).serialize(serializer),
            Some(range) => (self.id, &self.entries, &self.siblings, range).serialize(serializer),
        }
    }
}

impl<'de> Deserialize<'de> for PartId {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_tuple(3, IdVisitor)
    }
}

impl<'de> Deserialize<'de> for Part {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_tuple(4, PartVisitor)
    }
}

struct IdVisitor;

impl<'de> Visitor<'de> for IdVisitor {
    type Value = PartId;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a part id")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut fields: A) -> Result<PartId, A::Error> {
        let (depth, index) = (next(&mut fields)?, next(&mut fields)?);
        Ok(match depth {
            SLICE => PartId { depth: DEPTH, index, start: Some(next(&mut fields)?) },
            depth => PartId { depth, index, start: None },
        })
    }
}

struct PartVisitor;

impl<'de> Visitor<'de> for PartVisitor {
    type Value = Part;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a part")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut fields: A) -> Result<Part, A::Error> {
        let id: PartId = next(&mut fields)?;
        let (entries, siblings) = (next(&mut fields)?, next(&mut fields)?);
        let range = if id.is_slice() { Some(next(&mut fields)?) } else { None };
        Ok(Part { id, entries, siblings, range })
    }
}

fn next<'de, T: Deserialize<'de>, A: SeqAccess<'de>>(fields: &mut A) -> Result<T, A::Error> {
    fields.next_element()?.ok_or_else(|| A::Error::custom("missing field"))
}
