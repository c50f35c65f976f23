//! Answers to light nodes: headers, and proofs from the newest final state.

use alloc::boxed::Box;
use alloc::collections::btree_map::Entry;

use crate::chain::{PartId, StateKey};
use crate::consensus;
use crate::event::LinkId;
use crate::light::{Found, Lack, LightAnswer, Question, Subject, Trail};
use crate::mesh;
use crate::node::Node;
use crate::node::common::packet::Packet;
use crate::node::full::sync::snapshots::WHOLE_BUCKET_BYTES;
use crate::node::full::sync::submissions::Submissions;
use crate::receipt::NoReceipt;

/// Above this size of a bucket, absence is proved by a slice if the light node can read one.
const SMALL_BUCKET_BYTES: usize = 2048;

impl Node {
    /// Answers a light node's question.
    pub(crate) fn show(&mut self, link: LinkId, question: Question) {
        if let Entry::Vacant(new) = self.light_links.entry(link) {
            new.insert(Submissions::new(self.now));
            // It knows no votes and blocks: it is not asked for any, and gets no gossip.
            self.consensus.handle(self.now, consensus::Input::LinkDown { link });
            self.mesh.handle(self.now, mesh::Input::Quiet { link });
        }
        let Question { above, subject } = question;
        let trail = self.recent.above(above);
        let found = match &trail {
            _ if matches!(subject, Subject::Receipt { .. }) => self.find(link, &subject),
            Some(trail) if self.is_newest(trail) => self.find(link, &subject),
            Some(_) | None => Found::Nothing(Lack::Behind),
        };
        let packet = Packet::Light(LightAnswer { subject, trail, found });
        if self.respond(link, &packet) {
            return;
        }
        let found = Found::Nothing(Lack::TooLarge);
        self.unicast(link, &Packet::Light(LightAnswer { subject, trail: None, found }));
    }

    /// Whether a trail ends with the block whose state this node has.
    fn is_newest(&self, trail: &Trail) -> bool {
        trail.headers.last().is_some_and(|last| last.hash() == self.chain.finalized().0)
    }

    fn find(&mut self, link: LinkId, subject: &Subject) -> Found {
        match subject {
            Subject::Headers => Found::Headers,
            Subject::Entry(key) => self.find_entry(link, key),
            Subject::Receipt { table, round, player } => {
                let material = self.rolls.material(*table, *round);
                match material.and_then(|material| material.receipt(*player)) {
                    Ok(receipt) => Found::Receipt(Box::new(receipt)),
                    Err(none) => Found::Nothing(none.into()),
                }
            }
        }
    }

    fn find_entry(&mut self, link: LinkId, key: &StateKey) -> Found {
        let state = self.chain.state();
        if let Some((entry, proof)) = state.prove(key) {
            return Found::Entry(Box::new(entry.clone()), proof);
        }
        let bucket = PartId::holding(key);
        let part = if self.snapshots.reads_slices(link) {
            state.subtree(bucket, SMALL_BUCKET_BYTES).or_else(|| state.slice_around(key))
        } else {
            state.subtree(bucket, WHOLE_BUCKET_BYTES)
        };
        match part {
            Some(part) => Found::Absent(Box::new(part)),
            None => {
                self.spend_bytes(link, WHOLE_BUCKET_BYTES);
                Found::Nothing(Lack::TooLarge)
            }
        }
    }
}

impl From<NoReceipt> for Lack {
    fn from(none: NoReceipt) -> Self {
        match none {
            NoReceipt::Unknown | NoReceipt::BadCoin(_) => Self::Unknown,
            NoReceipt::Unsettled => Self::Unsettled,
            NoReceipt::Unsigned => Self::Unsigned,
            NoReceipt::NoBet => Self::NoBet,
        }
    }
}
