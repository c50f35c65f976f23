//! Chat: public at a table, or private with one peer.
//!
//! Chat is not part of consensus and is held in memory only. Messages are short and rate-limited
//! per author, and only the latest are retained. Table messages are signed by their author and
//! broadcast. A message to one peer is a [direct message](crate::mesh::direct), which relays
//! cannot read.

mod history;
#[cfg(any(test, feature = "simulation"))]
mod self_check;
#[cfg(test)]
mod tests;

use core::time::Duration;

use serde::{Deserialize, Serialize};

use self::history::History;
pub use self::history::{LINES, Line, ROOMS};
use crate::chain::TableId;
use crate::identity::{Address, Context, Domain, Keypair, PeerId, Signature, SignatureError};
use crate::link::LinkId;
use crate::mesh::{Authors, Bucket, Rate};
use crate::time::{BlockTime, Time};
use crate::wire::{Hash, Text, encode};

/// Maximum length of a chat message, in bytes.
pub const TEXT_BYTES: usize = 512;

/// The text of a chat message.
pub type Words = Text<TEXT_BYTES>;

/// The rate limit per author: a burst of 8 messages, then one every two seconds.
const PER_AUTHOR: Rate = Rate { burst: 16, per_second: 1 };
/// Tokens consumed per message.
const TOKENS_PER_LINE: u64 = 2;
/// The time a rate-limited author must wait before the next message.
pub const PAUSE: Duration = Duration::from_secs(TOKENS_PER_LINE / PER_AUTHOR.per_second);

/// The silence after which an author's sequence number may jump. A jump puts earlier messages
/// outside the receivers' replay windows, so they must have arrived.
const JUMP_AFTER: Duration = Duration::from_secs(3);

/// A chat channel.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Room {
    /// At a table.
    Table(TableId),
    /// Between this node and one other.
    Peer(PeerId),
}

/// The signed part of a table message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Statement {
    table: TableId,
    from: Address,
    /// A per-author sequence number, which also increases across restarts.
    number: u64,
    words: Words,
}

/// A table message as broadcast; not yet verified.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedLine {
    statement: Statement,
    signature: Signature,
}

/// The result of validating a received message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// It is new: relay it.
    News(Line),
    /// It is a duplicate, or its author is rate-limited: drop it.
    Idle,
    /// Its signature is invalid.
    Forged,
}

/// The author is rate-limited, or this node's wall clock is not known yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RateLimitError;

/// Recent chat messages and per-author rate limits.
#[derive(Clone, Debug)]
pub(crate) struct Chat {
    history: History,
    /// Rate limits for table messages.
    authors: Authors,
    /// Rate limits for the authenticated senders of direct messages.
    writers: Authors,
    /// The local player's rate limit.
    own: Bucket,
    next_number: Option<u64>,
    /// The earliest time at which `next_number` may jump.
    may_jump_at: Time,
}

impl SignedLine {
    /// The table.
    pub const fn table(&self) -> TableId {
        self.statement.table
    }

    /// The author.
    pub const fn author(&self) -> Address {
        self.statement.from
    }

    /// The message's id.
    pub fn id(&self) -> Hash {
        Hash::of("bitcraps 2026 chat line", self)
    }

    fn check(&self, context: &Context) -> Result<(), SignatureError> {
        let bytes = encode(&self.statement);
        self.statement.from.peer.verify(Domain::Chat, context, &bytes, &self.signature)
    }
}

impl Chat {
    pub(crate) const fn new(now: Time) -> Self {
        Self {
            history: History::new(),
            authors: Authors::new(PER_AUTHOR),
            writers: Authors::new(PER_AUTHOR),
            own: Bucket::new(now, PER_AUTHOR),
            next_number: None,
            may_jump_at: now,
        }
    }

    /// Seeds the sequence number from the wall clock, on the first call.
    pub(crate) fn wall_clock(&mut self, unix_ms: u64) {
        self.next_number.get_or_insert(unix_ms);
    }

    /// Raises the sequence number to the newest final block's time, so that it increases across a
    /// restart even if the wall clock was set back.
    pub(crate) fn catch_up(&mut self, now: Time, finalized: BlockTime) {
        if now >= self.may_jump_at {
            self.next_number = self.next_number.map(|number| number.max(finalized.0));
        }
    }

    /// A room's messages, oldest first.
    pub(crate) fn lines(&self, room: Room) -> impl Iterator<Item = &Line> {
        self.history.lines(room)
    }

    /// Signs and records a table message from the local player.
    pub(crate) fn say(
        &mut self,
        now: Time,
        at: BlockTime,
        speaker: (&Keypair, Address, &Context),
        table: TableId,
        words: Words,
    ) -> Result<(SignedLine, Line), RateLimitError> {
        let (keypair, from, context) = speaker;
        let number = self.next_number.ok_or(RateLimitError)?;
        self.pay(now)?;
        self.next_number = Some(number.saturating_add(1));
        self.may_jump_at = now + JUMP_AFTER;
        let statement = Statement { table, from, number, words };
        let signature = keypair.sign(Domain::Chat, context, &encode(&statement));
        let line = self.note(Room::Table(table), from.peer, at, statement.words.clone());
        Ok((SignedLine { statement, signature }, line))
    }

    /// Records a direct message from the local player.
    pub(crate) fn write(
        &mut self,
        now: Time,
        at: BlockTime,
        own: PeerId,
        to: PeerId,
        words: Words,
    ) -> Result<Line, RateLimitError> {
        self.pay(now)?;
        Ok(self.note(Room::Peer(to), own, at, words))
    }

    /// Checks that the rate limit allows the local player another message.
    pub(crate) fn affords(&mut self, now: Time) -> Result<(), RateLimitError> {
        if self.own.affords(now, TOKENS_PER_LINE) { Ok(()) } else { Err(RateLimitError) }
    }

    fn pay(&mut self, now: Time) -> Result<(), RateLimitError> {
        if self.own.take(now, TOKENS_PER_LINE) { Ok(()) } else { Err(RateLimitError) }
    }

    /// Validates a received message whose author may chat at its table, cheapest check first.
    pub(crate) fn validate(
        &mut self,
        now: Time,
        at: BlockTime,
        link: LinkId,
        line: &SignedLine,
        context: &Context,
    ) -> Verdict {
        let Statement { table, from: Address { peer, .. }, number, ref words } = line.statement;
        let awaited = self.authors.awaits(peer, number);
        if !awaited || !self.authors.affords(now, peer, TOKENS_PER_LINE) {
            return Verdict::Idle;
        }
        if line.check(context).is_err() {
            return Verdict::Forged;
        }
        self.authors.came(now, peer, link, number, TOKENS_PER_LINE);
        Verdict::News(self.note(Room::Table(table), peer, at, words.clone()))
    }

    /// Records a direct message from a peer, unless the peer is rate-limited.
    pub(crate) fn hear(
        &mut self,
        now: Time,
        at: BlockTime,
        from: PeerId,
        words: Words,
    ) -> Result<Line, RateLimitError> {
        if !self.writers.spend(now, from, TOKENS_PER_LINE) {
            return Err(RateLimitError);
        }
        Ok(self.note(Room::Peer(from), from, at, words))
    }

    fn note(&mut self, room: Room, from: PeerId, at: BlockTime, words: Words) -> Line {
        let line = Line { from, at, words };
        self.history.note(room, line.clone());
        line
    }
}
