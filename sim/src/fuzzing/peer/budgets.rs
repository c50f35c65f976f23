//! The absolute budgets for what a node sends and holds. Their values are copied from the
//! specification, so that a change to the core's constants or defaults cannot move them.

use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::consensus;
use bitcraps_protocol::event::LinkId;
use bitcraps_protocol::identity::{Address, Epoch};
use bitcraps_protocol::node::tap::{Content, Message};
use bitcraps_protocol::simulation::{Agreement, Packet};
use bitcraps_protocol::time::Time;
use bitcraps_protocol::wire::{Hash, encode};

/// The frames and the bytes that a link may deliver at once (`drivers/docs/reference/limits.md`).
pub(super) const INBOUND_FRAMES: u64 = 20_000;
pub(super) const INBOUND_BYTES: u64 = 32 << 20;

/// Each of these replies needs a request of its own.
const REPLIES: [(&str, &str); 10] = [
    ("AskHeaders", "Headers"),
    ("AskEntry", "Entry"),
    ("AskReceipt", "Receipt"),
    ("AskLeaves", "Leaves"),
    ("AskDryRun", "DryRun"),
    ("AskSnapshot", "Snapshot"),
    ("AskPart", "Part"),
    ("AskGenesis", "Genesis"),
    ("AskEnds", "Ends"),
    ("AskBlock", "Block"),
];

/// A limited quantity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Budget {
    Bytes,
    Frames,
    FinalBlockBytes,
    Pushes,
    DryRuns,
    Lines,
    Letters,
    Votes,
    Proposals,
    Inquiries,
}

/// A token bucket.
struct Limit {
    what: &'static str,
    burst: u64,
    per_minute: u64,
}

impl Budget {
    const fn limit(self) -> Limit {
        let (what, burst, per_minute) = match self {
            // `limits.md`: a quarter of the inbound burst, and seven eighths of the rate.
            Self::Bytes => ("bytes on a link", INBOUND_BYTES / 4, 60 * (14 << 20)),
            Self::Frames => ("frames on a link", INBOUND_FRAMES / 4, 60 * 8_750),
            // `messages.md`, "Vote sync and catch-up".
            Self::FinalBlockBytes => ("bytes of final blocks", 8_000_000, 60 * 8_000_000),
            // `subscriptions.md` and `limits.md`: 100 a second, and a work budget lasts ten seconds.
            Self::Pushes => ("pushes on a link", 1_000, 60 * 100),
            Self::DryRuns => ("dry runs on a link", 1_000, 60 * 100),
            // `drivers/docs/play/table.md`, "Chat".
            Self::Lines => ("lines of one author", 8, 30),
            // `limits.md`.
            Self::Letters => ("direct messages of one author", 64, 60 * 4),
            // `consensus.md`, "Limits".
            Self::Votes => ("votes of one validator in one view", 10, 0),
            Self::Proposals => ("proposals of one view", 3, 0),
            Self::Inquiries => ("recovery requests of one validator", 1, 60 * 5),
        };
        Limit { what, burst, per_minute }
    }
}

/// The traffic of one process.
#[derive(Clone, Debug, Default)]
pub(super) struct Traffic {
    /// By budget and by link or author: the tokens in use, in millionths of a sixtieth, and when.
    used: SortedMap<(Budget, u64), (u64, Time)>,
    /// The neighbour's requests that have had no reply, in the order of [`REPLIES`].
    requests: [u64; REPLIES.len()],
    /// The messages that have been charged to their authors.
    relayed: SortedSet<Hash>,
}

impl Traffic {
    /// Notes the messages of a frame from the neighbour.
    pub(super) fn received(&mut self, messages: &[Message]) {
        for kind in messages.iter().map(Message::kind) {
            if let Some(at) = REPLIES.iter().position(|(request, _)| *request == kind) {
                self.requests[at] += 1;
            }
        }
    }

    /// Charges a frame to the neighbour, with the replies in it.
    pub(super) fn sent_to_neighbour(
        &mut self,
        now: Time,
        link: LinkId,
        frame: &[u8],
        messages: &[Message],
    ) -> Result<(), String> {
        self.sent(now, link, frame)?;
        // A relay's link carries the replies to other members.
        for kind in messages.iter().filter(|message| message.circuit.is_none()).map(Message::kind) {
            match kind {
                "Decided" => self.charge(now, Budget::FinalBlockBytes, link.0, frame.len())?,
                "Push" => self.charge(now, Budget::Pushes, link.0, 1)?,
                "DryRun" => self.charge(now, Budget::DryRuns, link.0, 1)?,
                _ => {}
            }
            if let Some(at) = REPLIES.iter().position(|(_, reply)| *reply == kind) {
                let left = self.requests[at].checked_sub(1);
                self.requests[at] = left.ok_or_else(|| format!("it sends {kind} unasked"))?;
            }
        }
        Ok(())
    }

    /// Charges a frame to another peer, with the messages in it that relay the neighbour's `cause`.
    pub(super) fn sent_to_other(
        &mut self,
        now: Time,
        link: LinkId,
        frame: &[u8],
        messages: &[Message],
        cause: &[Message],
    ) -> Result<(), String> {
        self.sent(now, link, frame)?;
        for message in messages {
            if cause.iter().any(|cause| cause.kind() == message.kind())
                && let Content::Packet(packet) = &message.content
                && let Some((budget, author)) = author_of(packet)
                && self.relayed.insert(Hash::of("bitcraps-sim 2027 relayed", packet))
            {
                self.charge(now, budget, author, 1)?;
            }
        }
        Ok(())
    }

    fn sent(&mut self, now: Time, link: LinkId, frame: &[u8]) -> Result<(), String> {
        self.charge(now, Budget::Frames, link.0, 1)?;
        self.charge(now, Budget::Bytes, link.0, frame.len())
    }

    fn charge(&mut self, now: Time, budget: Budget, of: u64, amount: usize) -> Result<(), String> {
        const TOKEN: u64 = 60_000_000;
        let Limit { what, burst, per_minute } = budget.limit();
        let (used, since) = self.used.entry((budget, of)).or_insert((0, now));
        let refill = (now.since(*since).as_micros() as u64).saturating_mul(per_minute);
        let before = used.saturating_sub(refill);
        (*used, *since) = (before + amount as u64 * TOKEN, now);
        // A link is charged after it has sent, so its last message may exceed the burst.
        let is_of_link = budget <= Budget::DryRuns;
        if (if is_of_link { before } else { *used }) > burst * TOKEN {
            return Err(format!("it sends more {what} than {burst} and {per_minute} a minute"));
        }
        Ok(())
    }
}

/// Returns the bytes by which a flood of this message may make a node grow.
pub(super) fn memory_budget(message: &Message, is_crowd: bool) -> u64 {
    /// Five lanes of the 64 KiB that `stage` configures, and the send window.
    const LINK: u64 = 6 * (64 << 10);
    /// The Merkle tree of the final state and of two snapshots: 8,192 hashes and 4,096 buckets each.
    const STATE_TREES: u64 = 3 * (8_192 * 32 + 4_096 * 8);
    /// Three votes for each of 64 views (`consensus.md`), or 256 bytes for each of 1,024 authors.
    const RECORDS: u64 = 256 << 10;
    /// The mempool's weight for one sender, or for all that are not ready (`mempool.md`).
    const MEMPOOL: u64 = 1 << 20;
    /// 64 peers, 16 handshakes and 320 light nodes. An idle link was measured at under 3 KiB.
    const LINKS: u64 = (64 + 16 + 320) * (4 << 10);

    let (copies, pending) = match message.kind() {
        // Three for each of 64 views.
        "Proposal" | "Compact" => (3 * 64, 0),
        "Transaction" | "Batch" => (16, MEMPOOL),
        // Each queue and cache may exceed its limit by one message.
        _ => (16, 0),
    };
    let own = copies * encode(message).len() as u64 + pending;
    LINK + STATE_TREES + RECORDS + own + if is_crowd { LINKS } else { 0 }
}

/// Returns the budget that a relayed packet uses, and a number for whose it is.
fn author_of(packet: &Packet) -> Option<(Budget, u64)> {
    let of_validator = |epoch: Epoch, message: &consensus::Message| match message {
        consensus::Message::Vote(vote) => {
            Some((Budget::Votes, encode(&(epoch, vote.voter, vote.view()))))
        }
        consensus::Message::Proposal(proposal) => {
            Some((Budget::Proposals, encode(&(epoch, proposal.vote.view()))))
        }
        consensus::Message::ViewRequest(_) => {
            Some((Budget::Inquiries, encode(&(epoch, message.author()))))
        }
        _ => None,
    };
    let (budget, author) = match packet {
        Packet::Chat(line) => (Budget::Lines, encode(&line.author().peer)),
        Packet::Letter(letter) => {
            let (_hops, from): (u8, Address) = postcard::from_bytes(&encode(letter)).ok()?;
            (Budget::Letters, encode(&from.peer))
        }
        Packet::Consensus(message) => of_validator(Epoch(0), message)?,
        Packet::InEpoch { epoch, agreement: Agreement::Consensus(message) } => {
            of_validator(*epoch, message)?
        }
        _ => return None,
    };
    let Hash(hash) = Hash::of_bytes("bitcraps-sim 2027 author", &author);
    Some((budget, u64::from_le_bytes(*hash.first_chunk()?)))
}
