//! Genuine answers to other questions. Every hash and signature in one holds, so that only the
//! guard which ties an answer to its request can reject it.

use bitcraps_protocol::event::{Action, Event};
use bitcraps_protocol::node::tap::Message;

use super::net::{LATENCY, Net};
use crate::adversary::fields::{Kind, Value};

/// Each kind of answer, with a request that causes it.
const QUESTIONS: [(&str, &str); 12] = [
    ("Headers", "AskHeaders"),
    ("Entry", "AskEntry"),
    ("Receipt", "AskReceipt"),
    ("Leaves", "AskLeaves"),
    ("DryRun", "AskDryRun"),
    ("Push", "Subscribe"),
    ("Part", "AskPart"),
    ("Ends", "AskEnds"),
    ("Block", "AskBlock"),
    ("Decided", "AskDecided"),
    ("Notarization", "AskCertificate"),
    ("Share", "AskShares"),
];
/// The most disk reads for one answer.
const MAX_LOADS: u32 = 64;

/// Returns the kind of request to which a kind of message is the answer.
pub(super) fn question_of(answer: &str) -> Option<&'static str> {
    QUESTIONS.iter().find(|(kind, _)| *kind == answer).map(|(_, question)| *question)
}

impl Net {
    /// Returns what a copy of the neighbour's node would answer if `asker` sent this request.
    pub(super) fn ask_neighbour(&self, asker: usize, request: &Message) -> Option<Message> {
        let (mut net, neighbour) = (self.clone(), self.plan.neighbour);
        let link = net.link(neighbour, asker)?;
        let request = Message { circuit: None, ..request.clone() };
        let frame = net.tap.write(&request, net.plan.peer(asker), net.plan.peer(neighbour))?;
        net.run_only(neighbour);
        net.log = Some(Vec::new());
        net.give(neighbour, Event::Received { link, frame });
        let end = net.now + LATENCY * MAX_LOADS;
        loop {
            let actions = net.log.replace(Vec::new())?;
            let frames = actions.into_iter().filter_map(|action| match action {
                Action::Send { link: to, frame } if to == link => Some(frame),
                _ => None,
            });
            let mut messages = frames.flat_map(|frame| net.read(&frame, neighbour, asker));
            if let Some(answer) = messages.find(|message| question_of(message.kind()).is_some()) {
                return Some(answer);
            }
            drop(messages);
            if !net.step(end) {
                return None;
            }
        }
    }
}

/// Copies parts of `original` into another answer: one for each bit of `mask`. Returns their names.
pub(super) fn keep_parts(answer: &mut Value, original: &Value, mask: u8) -> Vec<String> {
    let (mut original, mut kept) = (original.clone(), Vec::new());
    let pairs = main_parts(answer).iter_mut().zip(main_parts(&mut original)).take(8);
    for (at, (part, original)) in pairs.enumerate() {
        if mask >> at & 1 == 1 {
            std::mem::swap(part, original);
            kept.push(if part.name.is_empty() { format!("part {at}") } else { part.name.into() });
        }
    }
    kept
}

/// Returns the outermost parts of a message's content, below the variants that wrap them.
pub(super) fn main_parts(message: &mut Value) -> &mut [Value] {
    let is_wrapper = message.parts.len() == 1
        || message.type_name == "Message" && message.kind == Kind::Group
        || matches!(message.kind, Kind::Variant(_, "InEpoch"));
    match (is_wrapper, &mut message.parts[..]) {
        (true, [.., inner]) => main_parts(inner),
        (_, parts) => parts,
    }
}
