//! The serializer that builds a [`Value`].

use std::fmt;

use serde::{Serialize, ser};

use super::{Kind, Value};

/// Arrays of at least this length, such as hashes and keys, count as one field.
const OPAQUE_LENGTH: usize = 12;

type Built = Result<Value, fmt::Error>;
type Name = &'static str;

pub(super) struct ToValue;

fn typed(type_name: Name, kind: Kind) -> Built {
    Ok(Value { type_name, ..Value::new(kind) })
}

impl Value {
    fn push(&mut self, name: Name, part: &(impl Serialize + ?Sized)) -> fmt::Result {
        self.push_value(name, part.serialize(ToValue)?);
        Ok(())
    }

    fn push_value(&mut self, name: Name, part: Self) {
        match &mut self.kind {
            Kind::Array(bytes) => part.write(bytes),
            _ => self.parts.push(Self { name, ..part }),
        }
    }

    fn with(mut self, part: &(impl Serialize + ?Sized)) -> Built {
        self.push("", part).map(|()| self)
    }
}

/// Defines serializer methods whose result follows from their arguments.
macro_rules! methods {
    ($($method:ident($($argument:tt: $type:ty),*) => $result:expr;)*) => {
        $(fn $method(self, $($argument: $type),*) -> Built { $result })*
    };
}

impl ser::Serializer for ToValue {
    type Ok = Value;
    type Error = fmt::Error;
    type SerializeSeq = Value;
    type SerializeTuple = Value;
    type SerializeTupleStruct = Value;
    type SerializeTupleVariant = Value;
    type SerializeMap = Value;
    type SerializeStruct = Value;
    type SerializeStructVariant = Value;

    methods! {
        serialize_bool(flag: bool) => typed("", Kind::Flag(flag));
        serialize_u8(byte: u8) => typed("", Kind::Byte(byte));
        serialize_u16(number: u16) => typed("", Kind::Number(number.into(), 16));
        serialize_u32(number: u32) => typed("", Kind::Number(number.into(), 32));
        serialize_u64(number: u64) => typed("", Kind::Number(number, 64));
        serialize_i8(byte: i8) => Self.serialize_u8(byte as u8);
        serialize_i16(number: i16) => Self.serialize_u16((number << 1 ^ number >> 15) as u16);
        serialize_i32(number: i32) => Self.serialize_u32((number << 1 ^ number >> 31) as u32);
        serialize_i64(number: i64) => Self.serialize_u64((number << 1 ^ number >> 63) as u64);
        serialize_u128(number: u128) => Self.serialize_u64(number.try_into().or(Err(fmt::Error))?);
        serialize_i128(number: i128) => Self.serialize_i64(number.try_into().or(Err(fmt::Error))?);
        serialize_f32(_: f32) => Err(fmt::Error);
        serialize_f64(_: f64) => Err(fmt::Error);
        serialize_char(letter: char) => Self.serialize_str(&letter.to_string());
        serialize_str(text: &str) => Self.serialize_bytes(text.as_bytes());
        serialize_bytes(bytes: &[u8]) => typed("", Kind::Bytes(bytes.to_vec()));
        serialize_none() => typed("", Kind::Option);
        serialize_seq(_: Option<usize>) => typed("", Kind::List);
        serialize_map(_: Option<usize>) => typed("", Kind::List);
        serialize_unit() => typed("", Kind::Group);
        serialize_unit_struct(of: Name) => typed(of, Kind::Group);
        serialize_tuple_struct(of: Name, _: usize) => typed(of, Kind::Group);
        serialize_struct(of: Name, _: usize) => typed(of, Kind::Group);
        serialize_unit_variant(of: Name, index: u32, name: Name) =>
            typed(of, Kind::Variant(index.into(), name));
        serialize_tuple_variant(of: Name, index: u32, name: Name, _: usize) =>
            Self.serialize_unit_variant(of, index, name);
        serialize_struct_variant(of: Name, index: u32, name: Name, _: usize) =>
            Self.serialize_unit_variant(of, index, name);
    }

    fn is_human_readable(&self) -> bool {
        false
    }

    fn serialize_tuple(self, length: usize) -> Built {
        let is_opaque = length >= OPAQUE_LENGTH;
        typed("", if is_opaque { Kind::Array(Vec::with_capacity(length)) } else { Kind::Group })
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Built {
        Value::new(Kind::Option).with(value)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, type_name: Name, value: &T) -> Built {
        Ok(Value { type_name, ..value.serialize(self)? })
    }

    fn serialize_newtype_variant<T>(self, of: Name, index: u32, name: Name, value: &T) -> Built
    where
        T: Serialize + ?Sized,
    {
        self.serialize_unit_variant(of, index, name)?.with(value)
    }
}

/// Implements serde's traits for compound values, whose parts have names or not.
macro_rules! compounds {
    ($($serializer:ident::$method:ident($($argument:ident)?) => $name:expr;)*) => {
        $(impl ser::$serializer for Value {
            type Ok = Self;
            type Error = fmt::Error;

            fn $method<T>(&mut self, $($argument: Name,)? value: &T) -> fmt::Result
            where
                T: Serialize + ?Sized,
            {
                self.push($name, value)
            }

            fn end(self) -> Built {
                Ok(self)
            }
        })*
    };
}

compounds! {
    SerializeSeq::serialize_element() => "";
    SerializeTuple::serialize_element() => "";
    SerializeTupleStruct::serialize_field() => "";
    SerializeTupleVariant::serialize_field() => "";
    SerializeStruct::serialize_field(name) => name;
    SerializeStructVariant::serialize_field(name) => name;
}

impl ser::SerializeMap for Value {
    type Ok = Self;
    type Error = fmt::Error;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> fmt::Result {
        self.parts.push(Self::new(Kind::Group).with(key)?);
        Ok(())
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> fmt::Result {
        self.parts.last_mut().ok_or(fmt::Error)?.push("", value)
    }

    fn end(self) -> Built {
        Ok(self)
    }
}
