//! A wire value as a tree of named fields, and the edits that apply to it.

use bitcraps_protocol::wire::decode;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The names of the struct fields and enum variants that lead to a field.
pub(crate) type Path = Vec<&'static str>;

/// A value or a part of one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Value {
    /// Its name in a struct, or empty.
    pub(crate) name: &'static str,
    /// The name of its struct or enum, or empty.
    pub(crate) type_name: &'static str,
    pub(crate) kind: Kind,
    pub(crate) parts: Vec<Self>,
    pub(crate) is_edited: bool,
}

/// The encoding that precedes a value's parts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A variable-length integer, and the bits of its type.
    Number(u64, u32),
    Flag(bool),
    Byte(u8),
    /// A hash, a key or another long array.
    Array(Vec<u8>),
    /// A string of bytes. If it embeds another value, that is its part, and follows these bytes.
    Bytes(Vec<u8>),
    Option,
    /// A list or a map.
    List,
    /// The index and the name of an enum's variant.
    Variant(u64, &'static str),
    /// A struct or a tuple.
    Group,
}

/// A part of a value, at any depth.
pub(crate) struct Field<'a> {
    /// Its number for [`Value::nth_mut`].
    pub(crate) index: usize,
    pub(crate) path: Path,
    pub(crate) value: &'a Value,
}

/// A change to one field. The result need not decode.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Edit {
    /// Sets a number, a flag or the index of a variant.
    Set(u64),
    /// Replaces bytes.
    Write(Vec<u8>),
    /// Truncates a list or an option, or extends a list by repeating it.
    Resize(usize),
    Remove(usize),
    Insert(usize, Value),
    CopyOverNext(usize),
    SwapWithNext(usize),
    #[cfg(any(test, feature = "fuzzing-peer"))]
    Replace(Value),
}

impl Value {
    pub(crate) const fn new(kind: Kind) -> Self {
        Self { name: "", type_name: "", kind, parts: Vec::new(), is_edited: false }
    }

    pub(crate) fn of(value: &impl Serialize) -> Option<Self> {
        value.serialize(super::serializer::ToValue).ok()
    }

    pub(crate) fn decode<T: Serialize + DeserializeOwned>(&self) -> Option<T> {
        decode(&self.encode(), usize::MAX).ok()
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(256);
        self.write(&mut bytes);
        bytes
    }

    pub(super) fn write(&self, out: &mut Vec<u8>) {
        match &self.kind {
            Kind::Number(number, _) | Kind::Variant(number, _) => write_varint(*number, out),
            Kind::Flag(flag) => out.push((*flag).into()),
            Kind::Byte(byte) => out.push(*byte),
            Kind::Array(bytes) => out.extend_from_slice(bytes),
            Kind::Bytes(_) => {
                let content = self.content();
                write_varint(content.len() as u64, out);
                return out.extend_from_slice(&content);
            }
            Kind::Option | Kind::List => write_varint(self.parts.len() as u64, out),
            Kind::Group => {}
        }
        self.parts.iter().for_each(|part| part.write(out));
    }

    /// Returns a string of bytes with the value that it embeds.
    pub(crate) fn content(&self) -> Vec<u8> {
        let mut content = self.bytes().unwrap_or_default().to_vec();
        self.parts.iter().for_each(|part| part.write(&mut content));
        content
    }

    pub(crate) fn bytes(&self) -> Option<&[u8]> {
        match &self.kind {
            Kind::Byte(byte) => Some(std::slice::from_ref(byte)),
            Kind::Array(bytes) | Kind::Bytes(bytes) => Some(bytes),
            _ => None,
        }
    }

    /// Returns all fields, each after its parts. The last one is the value itself.
    pub(crate) fn fields(&self) -> Vec<Field<'_>> {
        let mut fields = Vec::new();
        self.collect(&mut Path::new(), &mut fields);
        fields
    }

    fn collect<'a>(&'a self, path: &mut Path, fields: &mut Vec<Field<'a>>) {
        let outer = path.len();
        path.extend((!self.name.is_empty()).then_some(self.name));
        let own = path.clone();
        if let Kind::Variant(_, name) = self.kind {
            path.push(name);
        }
        self.parts.iter().for_each(|part| part.collect(path, fields));
        path.truncate(outer);
        fields.push(Field { index: fields.len(), path: own, value: self });
    }

    /// The number of [`fields`](Self::fields).
    pub(crate) fn count(&self) -> usize {
        1 + self.parts.iter().map(Self::count).sum::<usize>()
    }

    pub(crate) fn nth_mut(&mut self, mut index: usize) -> Option<&mut Self> {
        for position in 0..self.parts.len() {
            let count = self.parts[position].count();
            if index < count {
                return self.parts[position].nth_mut(index);
            }
            index -= count;
        }
        (index == 0).then_some(self)
    }

    /// Applies an edit that was made for this field.
    pub(crate) fn apply(&mut self, edit: &Edit) {
        let (length, parts) = (self.parts.len(), &mut self.parts);
        match (edit, &mut self.kind) {
            (Edit::Set(new), Kind::Number(old, _) | Kind::Variant(old, _)) => *old = *new,
            (Edit::Set(new), Kind::Flag(old)) => *old = *new != 0,
            (Edit::Set(new), Kind::Byte(old)) => *old = *new as u8,
            (Edit::Write(new), Kind::Byte(old)) => *old = new[0],
            (Edit::Write(new), Kind::Array(old) | Kind::Bytes(old)) => {
                old.clone_from(new);
                parts.clear();
            }
            (Edit::Set(_) | Edit::Write(_), kind) => unreachable!("{edit:?} does not fit {kind:?}"),
            (Edit::Resize(new), _) => *parts = parts.iter().cycle().take(*new).cloned().collect(),
            (Edit::Remove(at), _) => drop(parts.remove(*at)),
            (Edit::Insert(at, part), _) => parts.insert(*at, part.clone()),
            (Edit::CopyOverNext(at), _) => parts[(at + 1) % length] = parts[*at].clone(),
            (Edit::SwapWithNext(at), _) => parts.swap(*at, (at + 1) % length),
            #[cfg(any(test, feature = "fuzzing-peer"))]
            (Edit::Replace(new), _) => *self = Self { name: self.name, ..new.clone() },
        }
        self.is_edited = true;
    }
}

fn write_varint(mut number: u64, out: &mut Vec<u8>) {
    while number >= 0x80 {
        out.push(number as u8 | 0x80);
        number >>= 7;
    }
    out.push(number as u8);
}
