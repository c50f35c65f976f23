//! The messages that the neighbour has overheard, to send again or to borrow values from.

use std::sync::{Arc, OnceLock};

use bitcraps_protocol::beacon::generation::{Record, Statement};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::mesh::Lane;
use bitcraps_protocol::node::tap::{Content, Message};
use bitcraps_protocol::simulation::Packet;

use super::forge;
use crate::adversary::fields::Value;

/// A message, and its fields once they are needed.
#[derive(Debug)]
pub(super) struct Sample {
    pub(super) message: Message,
    /// Whether it is from another network.
    pub(super) is_foreign: bool,
    value: OnceLock<Value>,
}

/// The newest and the oldest message of each kind.
#[derive(Clone, Debug, Default)]
pub(super) struct Samples(SortedMap<&'static str, [Arc<Sample>; 2]>);

impl Sample {
    pub(super) fn new(message: Message) -> Arc<Self> {
        Arc::new(Self { message, is_foreign: false, value: OnceLock::new() })
    }

    pub(super) fn value(&self) -> &Value {
        self.value.get_or_init(|| forge::unpack(&self.message))
    }
}

/// Complaints are rare, so they are kept apart from the other records of a key generation.
fn slot_of(message: &Message) -> &'static str {
    if let Content::Packet(Packet::KeyGeneration(signed)) = &message.content
        && let Ok(Record { statement: Statement::Attest(attest), .. }) = signed.read()
        && !attest.complaints.is_empty()
    {
        return "complaint";
    }
    message.kind()
}

impl Samples {
    pub(super) fn add(&mut self, sample: &Arc<Sample>) {
        let both = self.0.entry(slot_of(&sample.message));
        both.or_insert_with(|| [sample.clone(), sample.clone()])[0] = sample.clone();
    }

    pub(super) fn get(&self, kind: &str, is_oldest: bool) -> Option<&Sample> {
        Some(&self.0.get(kind)?[usize::from(is_oldest)])
    }

    /// Returns the newest messages, in the form in which any other network accepts them.
    pub(super) fn exported(&self) -> Self {
        let mut exported = Self::default();
        for [Sample { message, .. }, _] in self.0.values().map(|it| it.each_ref().map(|it| &**it)) {
            let has_seal = !matches!(message.content, Content::Mesh(_))
                && !["Sealed", "Letter", "Relayed"].contains(&message.kind());
            let sealed = has_seal.then_some(Lane::Control);
            let message = Message { sealed, circuit: None, ..message.clone() };
            exported.add(&Arc::new(Sample { message, is_foreign: true, value: OnceLock::new() }));
        }
        exported
    }

    /// Adds the kinds that are missing. They must come from another network: a later message of
    /// the same one would have honest signatures on what may never happen.
    pub(super) fn complete_from(&mut self, other: &Self) {
        for (kind, both) in &other.0 {
            self.0.entry(kind).or_insert_with(|| both.clone());
        }
    }

    /// Returns one of the distinct fields that are `wanted`.
    pub(super) fn find(&self, wanted: impl Fn(&Value) -> bool, nth: usize) -> Option<&Value> {
        let mut open: Vec<&Value> = self.0.values().flatten().map(|it| it.value()).collect();
        open.dedup_by(|one, other| std::ptr::eq(*one, *other));
        let mut found: Vec<&Value> = Vec::new();
        let nth = nth % 32;
        while let Some(value) = open.pop().filter(|_| found.len() <= nth) {
            if wanted(value)
                && !found.iter().any(|it| (&it.kind, &it.parts) == (&value.kind, &value.parts))
            {
                found.push(value);
            }
            open.extend(&value.parts);
        }
        found.get(nth % found.len().max(1)).copied()
    }
}
