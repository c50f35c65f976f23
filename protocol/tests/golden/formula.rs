//! Evaluates the notation of `docs/hashes.md`, without any code of BitCraps.

use bitcraps_protocol::collections::SortedMap;
use chacha20poly1305::ChaCha20Poly1305;
use chacha20poly1305::aead::{Aead as _, KeyInit as _, Payload};
use curve25519_dalek::constants::RISTRETTO_BASEPOINT_POINT;
use curve25519_dalek::{MontgomeryPoint, RistrettoPoint, Scalar};
use ed25519_dalek::{SigningKey, VerifyingKey};
use rand_chacha::ChaCha8Rng;
use rand_core::{Rng as _, SeedableRng as _};

use crate::vectors::literal;

pub(crate) type Values = SortedMap<&'static str, Value>;

#[derive(Clone, Debug)]
pub(crate) enum Value {
    Number(u64),
    Bytes(Vec<u8>),
    Scalar(Scalar),
    Point(RistrettoPoint),
}

impl Value {
    pub(crate) fn bytes(&self) -> Vec<u8> {
        match self {
            Self::Number(number) => postcard::to_vec(number).unwrap(),
            Self::Bytes(bytes) => bytes.clone(),
            Self::Scalar(scalar) => scalar.to_bytes().into(),
            Self::Point(point) => point.compress().0.into(),
        }
    }

    fn array<const N: usize>(&self) -> [u8; N] {
        self.bytes().try_into().unwrap()
    }

    fn text(&self) -> String {
        String::from_utf8(self.bytes()).unwrap()
    }

    fn number(&self) -> u64 {
        let Self::Number(number) = self else { panic!("{self:?} is not a number") };
        *number
    }

    fn scalar(&self) -> Scalar {
        if let Self::Scalar(scalar) = self { *scalar } else { self.number().into() }
    }
}

pub(crate) fn evaluate(formula: &str, values: &Values) -> Value {
    let mut parser = Parser { rest: formula, values };
    let value = parser.expression(OPERATORS);
    assert_eq!(parser.rest, "", "in {formula}");
    value
}

/// From the loosest to the tightest.
const OPERATORS: &[&str] = &["‖", "+", "-", "·"];

struct Parser<'a> {
    rest: &'a str,
    values: &'a Values,
}

impl Parser<'_> {
    fn expression(&mut self, operators: &[&str]) -> Value {
        let Some((operator, tighter)) = operators.split_first() else { return self.slice() };
        let mut value = self.expression(tighter);
        while self.skip(operator) {
            value = apply(operator, &[value, self.expression(tighter)]);
        }
        value
    }

    fn slice(&mut self) -> Value {
        let value = self.atom();
        if !self.skip("[") {
            return value;
        }
        let [start, end] = ["..", "]"].map(|delimiter| {
            let (index, rest) = self.rest.split_once(delimiter).unwrap();
            self.rest = rest;
            index.parse::<usize>().unwrap()
        });
        Value::Bytes(value.bytes()[start..end].into())
    }

    fn atom(&mut self) -> Value {
        let text = self.rest.trim_start();
        let length = match text.chars().next() {
            Some(quote @ ('"' | '\'')) => text[1..].find(quote).unwrap() + 2,
            _ => text.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(text.len()),
        };
        let (word, rest) = text.split_at(length);
        self.rest = rest;
        if self.skip("(") {
            let mut arguments = vec![self.expression(OPERATORS)];
            while self.skip(",") {
                arguments.push(self.expression(OPERATORS));
            }
            assert!(self.skip(")"), "before {}", self.rest);
            apply(word, &arguments)
        } else if let Some(bytes) = literal(word) {
            Value::Bytes(bytes)
        } else if let Ok(number) = word.parse() {
            Value::Number(number)
        } else if word == "G" {
            Value::Point(RISTRETTO_BASEPOINT_POINT)
        } else {
            self.values.get(word).expect(word).clone()
        }
    }

    fn skip(&mut self, token: &str) -> bool {
        let Some(rest) = self.rest.trim_start().strip_prefix(token) else { return false };
        self.rest = rest;
        true
    }
}

fn apply(function: &str, arguments: &[Value]) -> Value {
    let reduce = |wide| Value::Scalar(Scalar::from_bytes_mod_order_wide(&wide));
    match (function, arguments) {
        ("+", [a, b]) => Value::Scalar(a.scalar() + b.scalar()),
        ("-", [Value::Point(a), Value::Point(b)]) => Value::Point(a - b),
        ("·", [a, Value::Point(b)]) => Value::Point(a.scalar() * b),
        ("·", [a, b]) => Value::Scalar(a.scalar() * b.scalar()),
        ("reduce", [x]) => reduce(x.array()),
        ("scalar", [context, x]) => reduce(xof(context, x)),
        ("point", [context, x]) => {
            Value::Point(RistrettoPoint::from_uniform_bytes(&xof(context, x)))
        }
        _ => Value::Bytes(apply_to_bytes(function, arguments)),
    }
}

fn apply_to_bytes(function: &str, arguments: &[Value]) -> Vec<u8> {
    match (function, arguments) {
        ("‖", [a, b]) => [a.bytes(), b.bytes()].concat(),
        ("u32", [n]) => u32::try_from(n.number()).unwrap().to_le_bytes().into(),
        ("u64", [n]) => n.number().to_le_bytes().into(),
        ("derive", [context, x]) => blake3::derive_key(&context.text(), &x.bytes()).into(),
        ("hash", [context, x]) => xof::<32>(context, x).into(),
        ("xof", [context, x]) => xof::<256>(context, x).into(),
        ("keyed", [key, x]) => blake3::keyed_hash(&key.array(), &x.bytes()).as_bytes().into(),
        ("seal", [key, nonce, associated, x]) => {
            let cipher = ChaCha20Poly1305::new(&key.array::<32>().into());
            let payload = Payload { msg: &x.bytes(), aad: &associated.bytes() };
            cipher.encrypt(&nonce.array::<12>().into(), payload).unwrap()
        }
        ("ed25519", [seed]) => {
            SigningKey::from_bytes(&seed.array()).verifying_key().to_bytes().into()
        }
        ("montgomery", [key]) => {
            VerifyingKey::from_bytes(&key.array()).unwrap().to_montgomery().0.into()
        }
        ("x25519", [secret]) => MontgomeryPoint::mul_base_clamped(secret.array()).0.into(),
        ("x25519", [secret, public]) => {
            MontgomeryPoint(public.array()).mul_clamped(secret.array()).0.into()
        }
        ("shuffle", [seed, n]) => shuffle(seed.array(), n.number() as u8),
        ("base21", [x, n]) => {
            let number = u128::from_be_bytes(*x.bytes().first_chunk().unwrap());
            let digits = (0..n.number() as u32).map(|place| number / 21_u128.pow(place) % 21);
            digits.map(|digit| b"34679ACDEFHJKMNPRTWXY"[digit as usize]).collect()
        }
        _ => panic!("{function} is not defined for {arguments:?}"),
    }
}

fn xof<const N: usize>(context: &Value, input: &Value) -> [u8; N] {
    let mut hasher = blake3::Hasher::new_derive_key(&format!("bitcraps 2026 {}", context.text()));
    let mut output = [0; N];
    hasher.update(&input.bytes()).finalize_xof().fill(&mut output);
    output
}

fn shuffle(seed: [u8; 32], count: u8) -> Vec<u8> {
    let mut stream = ChaCha8Rng::from_seed(seed);
    let mut order: Vec<u8> = (0..count).collect();
    for last in (1..count).rev() {
        let other = (u128::from(stream.next_u64()) * u128::from(last + 1)) >> 64;
        order.swap(last.into(), other as usize);
    }
    order
}
