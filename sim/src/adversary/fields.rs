//! Changes one field of any wire value. A serializer records where each field lies in the encoding,
//! so a field that is added to a message is covered without a change here.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;

use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::wire::decode;
use serde::de::DeserializeOwned;
use serde::{Serialize, ser};

use super::pick;

/// Attempts to find a change that can be decoded.
const ATTEMPTS: usize = 12;

/// Arrays of at least this length, such as hashes and keys, count as one field.
const OPAQUE_LENGTH: usize = 12;

/// The names of the struct fields and enum variants that lead to a field.
pub(crate) type Path = Vec<&'static str>;

/// Returns `value` with one field changed, and the path of that field.
pub(crate) fn mutate<T: Serialize + DeserializeOwned>(
    value: &T,
    rng: &mut Rng,
) -> Option<(T, Path)> {
    mutate_where(value, |_| true, rng)
}

/// Like [`mutate`], for the fields whose path is `wanted`. All paths are equally likely, so the
/// elements of a long list do not crowd out the other fields.
pub(super) fn mutate_where<T: Serialize + DeserializeOwned>(
    value: &T,
    wanted: impl Fn(&Path) -> bool,
    rng: &mut Rng,
) -> Option<(T, Path)> {
    let layout = Layout::of(value)?;
    let mut by_path = BTreeMap::<&Path, Vec<&Field>>::new();
    for field in layout.fields.iter().filter(|field| wanted(&field.path)) {
        by_path.entry(&field.path).or_default().push(field);
    }
    let groups: Vec<_> = by_path.into_values().collect();
    (0..ATTEMPTS).find_map(|_| {
        let field = *pick(pick(&groups, rng)?, rng)?;
        let mut bytes = layout.bytes.clone();
        bytes.splice(field.range.clone(), layout.replacement(field, rng)?);
        let changed = decode(&bytes, bytes.len()).ok().filter(|_| bytes != layout.bytes)?;
        Some((changed, field.path.clone()))
    })
}

/// The wire encoding of a value, with the positions of its fields.
#[derive(Default)]
struct Layout {
    bytes: Vec<u8>,
    fields: Vec<Field>,
    path: Path,
    /// Whether an array is being written that counts as one field.
    is_opaque: bool,
}

struct Field {
    path: Path,
    range: Range<usize>,
    kind: Kind,
}

enum Kind {
    /// A variable-length integer, or the index of an enum variant.
    Number(u64),
    Flag,
    Bytes,
    /// An option that has a value.
    Present,
    /// A list or a map, with the positions of its elements.
    List(Vec<Range<usize>>),
}

impl Layout {
    fn of(value: &impl Serialize) -> Option<Self> {
        let mut layout = Self::default();
        value.serialize(&mut layout).ok()?;
        Some(layout)
    }

    /// Returns other bytes for a field.
    fn replacement(&self, field: &Field, rng: &mut Rng) -> Option<Vec<u8>> {
        let old = &self.bytes[field.range.clone()];
        Some(match &field.kind {
            Kind::Number(number) => varint(match rng.below(8) {
                0..3 => number.wrapping_add(1),
                3..5 => number.wrapping_sub(1),
                5 => 0,
                6 => number.saturating_add(1 << (20 + rng.below(44))),
                _ => u64::MAX >> [0, 32, 48][rng.below(3) as usize],
            }),
            Kind::Flag => vec![old[0] ^ 1],
            Kind::Present => vec![0],
            Kind::Bytes => match rng.below(4) {
                0 => vec![0; old.len()],
                1 => {
                    let is_alike =
                        |it: &&Field| matches!(it.kind, Kind::Bytes) && it.range.len() == old.len();
                    let alike: Vec<_> = self.fields.iter().filter(is_alike).collect();
                    self.bytes[pick(&alike, rng)?.range.clone()].to_vec()
                }
                _ => {
                    let mut bytes = old.to_vec();
                    *bytes.get_mut(rng.below(old.len() as u64) as usize)? ^= 1 << rng.below(8);
                    bytes
                }
            },
            Kind::List(elements) => {
                let mut elements = elements.clone();
                let at = rng.below(elements.len() as u64) as usize;
                let (element, next) = (elements.get(at)?.clone(), (at + 1) % elements.len());
                match rng.below(8) {
                    0..3 => drop(elements.remove(at)),
                    3..5 => elements[next] = element,
                    5 => elements.insert(at, element),
                    6 => elements.swap(at, next),
                    _ => elements.clear(),
                }
                let length = varint(elements.len() as u64);
                let bytes = elements.into_iter().flat_map(|range| &self.bytes[range]).copied();
                length.into_iter().chain(bytes).collect()
            }
        })
    }

    /// Records that the bytes from `start` on are a field.
    fn record(&mut self, start: usize, kind: Kind) {
        if !self.is_opaque {
            let (path, range) = (self.path.clone(), start..self.bytes.len());
            self.fields.push(Field { path, range, kind });
        }
    }

    fn write(&mut self, bytes: &[u8], kind: Kind) -> fmt::Result {
        let start = self.bytes.len();
        self.bytes.extend_from_slice(bytes);
        self.record(start, kind);
        Ok(())
    }

    fn number(&mut self, number: u64) -> fmt::Result {
        self.write(&varint(number), Kind::Number(number))
    }

    fn named(&mut self, name: &'static str, value: &(impl Serialize + ?Sized)) -> fmt::Result {
        self.path.push(name);
        value.serialize(&mut *self)?;
        self.path.pop();
        Ok(())
    }

    fn begin(&mut self, shape: Shape) -> Compound<'_> {
        Compound { start: self.bytes.len(), layout: self, shape, elements: Vec::new() }
    }

    fn list(&mut self, length: Option<usize>) -> Result<Compound<'_>, fmt::Error> {
        let list = self.begin(Shape::List);
        list.layout.bytes.extend(varint(length.ok_or(fmt::Error)? as u64));
        Ok(list)
    }

    fn variant(&mut self, index: u32, name: &'static str) -> Result<Compound<'_>, fmt::Error> {
        self.number(index.into())?;
        self.path.push(name);
        Ok(self.begin(Shape::Variant))
    }
}

fn varint(mut number: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    while number >= 0x80 {
        bytes.push(number as u8 | 0x80);
        number >>= 7;
    }
    bytes.push(number as u8);
    bytes
}

/// A value with several parts that is being written.
struct Compound<'a> {
    layout: &'a mut Layout,
    start: usize,
    shape: Shape,
    elements: Vec<Range<usize>>,
}

enum Shape {
    Plain,
    Opaque,
    List,
    Variant,
}

impl Compound<'_> {
    fn element(&mut self, value: &(impl Serialize + ?Sized)) -> fmt::Result {
        let start = self.layout.bytes.len();
        value.serialize(&mut *self.layout)?;
        if matches!(self.shape, Shape::List) {
            self.elements.push(start..self.layout.bytes.len());
        }
        Ok(())
    }

    fn finish(self) -> fmt::Result {
        match self.shape {
            Shape::Plain => {}
            Shape::Opaque => {
                self.layout.is_opaque = false;
                self.layout.record(self.start, Kind::Bytes);
            }
            Shape::List => self.layout.record(self.start, Kind::List(self.elements)),
            Shape::Variant => drop(self.layout.path.pop()),
        }
        Ok(())
    }
}

/// Defines serializer methods whose result follows from their one argument.
macro_rules! scalars {
    ($($method:ident($layout:ident, $value:tt: $type:ty) => $result:expr;)*) => {
        $(fn $method($layout, $value: $type) -> fmt::Result { $result })*
    };
}

impl<'a> ser::Serializer for &'a mut Layout {
    type Ok = ();
    type Error = fmt::Error;
    type SerializeSeq = Compound<'a>;
    type SerializeTuple = Compound<'a>;
    type SerializeTupleStruct = Compound<'a>;
    type SerializeTupleVariant = Compound<'a>;
    type SerializeMap = Compound<'a>;
    type SerializeStruct = Compound<'a>;
    type SerializeStructVariant = Compound<'a>;

    scalars! {
        serialize_bool(self, flag: bool) => self.write(&[flag.into()], Kind::Flag);
        serialize_u8(self, byte: u8) => self.write(&[byte], Kind::Bytes);
        serialize_u16(self, number: u16) => self.number(number.into());
        serialize_u32(self, number: u32) => self.number(number.into());
        serialize_u64(self, number: u64) => self.number(number);
        serialize_i8(self, byte: i8) => self.serialize_u8(byte as u8);
        serialize_i16(self, number: i16) => self.serialize_i64(number.into());
        serialize_i32(self, number: i32) => self.serialize_i64(number.into());
        serialize_i64(self, number: i64) => self.number((number << 1 ^ number >> 63) as u64);
        serialize_f32(self, _: f32) => Err(fmt::Error);
        serialize_f64(self, _: f64) => Err(fmt::Error);
        serialize_char(self, message: char) => self.serialize_str(&message.to_string());
        serialize_str(self, text: &str) => self.serialize_bytes(text.as_bytes());
        serialize_unit_struct(self, _: &'static str) => Ok(());
    }

    fn is_human_readable(&self) -> bool {
        false
    }

    fn serialize_bytes(self, bytes: &[u8]) -> fmt::Result {
        self.bytes.extend(varint(bytes.len() as u64));
        self.write(bytes, Kind::Bytes)
    }

    fn serialize_none(self) -> fmt::Result {
        self.bytes.push(0);
        Ok(())
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> fmt::Result {
        let start = self.bytes.len();
        self.bytes.push(1);
        value.serialize(&mut *self)?;
        self.record(start, Kind::Present);
        Ok(())
    }

    fn serialize_unit(self) -> fmt::Result {
        Ok(())
    }

    fn serialize_unit_variant(self, _: &'static str, index: u32, _: &'static str) -> fmt::Result {
        self.number(index.into())
    }

    fn serialize_newtype_struct<T>(self, _: &'static str, value: &T) -> fmt::Result
    where
        T: Serialize + ?Sized,
    {
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &'static str,
        index: u32,
        name: &'static str,
        value: &T,
    ) -> fmt::Result {
        self.number(index.into())?;
        self.named(name, value)
    }

    fn serialize_seq(self, length: Option<usize>) -> Result<Compound<'a>, fmt::Error> {
        self.list(length)
    }

    fn serialize_map(self, length: Option<usize>) -> Result<Compound<'a>, fmt::Error> {
        self.list(length)
    }

    fn serialize_tuple(self, length: usize) -> Result<Compound<'a>, fmt::Error> {
        let begins_opaque = length >= OPAQUE_LENGTH && !self.is_opaque;
        self.is_opaque |= begins_opaque;
        Ok(self.begin(if begins_opaque { Shape::Opaque } else { Shape::Plain }))
    }

    fn serialize_tuple_struct(self, _: &'static str, _: usize) -> Result<Compound<'a>, fmt::Error> {
        Ok(self.begin(Shape::Plain))
    }

    fn serialize_struct(self, _: &'static str, _: usize) -> Result<Compound<'a>, fmt::Error> {
        Ok(self.begin(Shape::Plain))
    }

    fn serialize_tuple_variant(
        self,
        _: &'static str,
        index: u32,
        name: &'static str,
        _: usize,
    ) -> Result<Compound<'a>, fmt::Error> {
        self.variant(index, name)
    }

    fn serialize_struct_variant(
        self,
        _: &'static str,
        index: u32,
        name: &'static str,
        _: usize,
    ) -> Result<Compound<'a>, fmt::Error> {
        self.variant(index, name)
    }
}

/// Implements serde's traits for compound values, whose parts have names or not.
macro_rules! compounds {
    ($($serializer:ident::$method:ident($($name:ident)?);)*) => {
        $(impl ser::$serializer for Compound<'_> {
            type Ok = ();
            type Error = fmt::Error;

            fn $method<T>(&mut self, $($name: &'static str,)? value: &T) -> fmt::Result
            where
                T: Serialize + ?Sized,
            {
                let depth = self.layout.path.len();
                $(self.layout.path.push($name);)?
                self.element(value)?;
                self.layout.path.truncate(depth);
                Ok(())
            }

            fn end(self) -> fmt::Result {
                self.finish()
            }
        })*
    };
}

compounds! {
    SerializeSeq::serialize_element();
    SerializeTuple::serialize_element();
    SerializeTupleStruct::serialize_field();
    SerializeTupleVariant::serialize_field();
    SerializeStruct::serialize_field(name);
    SerializeStructVariant::serialize_field(name);
}

impl ser::SerializeMap for Compound<'_> {
    type Ok = ();
    type Error = fmt::Error;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> fmt::Result {
        self.element(key)
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> fmt::Result {
        value.serialize(&mut *self.layout)?;
        self.elements.last_mut().ok_or(fmt::Error)?.end = self.layout.bytes.len();
        Ok(())
    }

    fn end(self) -> fmt::Result {
        self.finish()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use bitcraps_protocol::craps::Rules;
    use bitcraps_protocol::wire::{Hash, encode};
    use serde::Deserialize;

    use super::*;

    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    struct Sample {
        number: u64,
        flag: bool,
        hash: Hash,
        optional: Option<i32>,
        list: Vec<u16>,
        map: BTreeMap<u32, String>,
    }

    fn sample() -> Sample {
        let (list, map) = (vec![1, 200, 3], [(1, "one".into()), (900, "many".into())].into());
        Sample { number: 300, flag: true, hash: Hash([7; 32]), optional: Some(-70), list, map }
    }

    #[test]
    fn the_layout_has_the_bytes_of_the_wire_format() {
        let value = (sample(), Rules::default());
        assert_eq!(Layout::of(&value).unwrap().bytes, encode(&value));
    }

    #[test]
    fn exactly_the_named_field_changes_and_every_field_has_its_turn() {
        let (old, mut rng, mut changed) = (sample(), Rng::new([1; 32]), BTreeSet::new());
        for _ in 0..200 {
            let (new, path) = mutate(&old, &mut rng).unwrap();
            let fields = [
                ("number", new.number != old.number),
                ("flag", new.flag != old.flag),
                ("hash", new.hash != old.hash),
                ("optional", new.optional != old.optional),
                ("list", new.list != old.list),
                ("map", new.map != old.map),
            ];
            let differing: Path = fields.iter().filter(|it| it.1).map(|it| it.0).collect();
            assert_eq!(differing, path);
            changed.insert(path);
        }
        assert_eq!(changed.len(), 6);
    }
}
