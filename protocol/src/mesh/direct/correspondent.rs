//! The exchange of direct messages with one peer.

#[cfg(any(test, feature = "simulation"))]
mod self_check;

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::time::Duration;

use serde::{Deserialize, Serialize};

use super::conversation::{Conversation, ConversationId, Secret};
use super::envelope::TEXT_BYTES;
use crate::time::Time;
use crate::wire::List;

/// Maximum pending messages per peer; further ones are refused.
const WAITING: usize = 16;
/// Delivered message ids stored per peer for deduplication; the oldest are evicted first.
const DELIVERED: usize = 64;
/// The timeout for each step of the first attempt at a message; doubles with each attempt.
const INITIAL_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum attempts per message. All except the first are floods.
const ATTEMPTS: u8 = 4;

/// A random message id, known only to the author and the recipient.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct MessageId(pub(super) [u8; 16]);

/// A pending message.
#[derive(Clone, Debug)]
pub(super) struct Message {
    pub(super) id: MessageId,
    pub(super) text: List<u8, TEXT_BYTES>,
}

/// The encrypted content.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Inner {
    Message {
        id: MessageId,
        text: List<u8, TEXT_BYTES>,
    },
    /// An acknowledgement of that message.
    Receipt(MessageId),
}

/// A peer with whom this node exchanges messages.
#[derive(Clone, Debug)]
pub(super) struct Correspondent {
    /// Pending messages. Only the first is being sent.
    waiting: VecDeque<Message>,
    attempt: u8,
    /// When to try again.
    pub(super) due: Option<Time>,
    /// This node's unanswered call.
    pub(super) calling: Option<Secret>,
    /// The conversation that this node initiated: for its messages and the peer's
    /// acknowledgements.
    pub(super) outgoing: Option<Conversation>,
    /// The conversation that the peer initiated, once the peer has used it.
    incoming: Option<Conversation>,
    /// The peer's latest conversation before its first use. Replayed old calls never get further.
    offered: Option<Conversation>,
    delivered: VecDeque<MessageId>,
    pub(super) active: Time,
}

impl Correspondent {
    pub(super) const fn new(now: Time) -> Self {
        Self {
            waiting: VecDeque::new(),
            attempt: 0,
            due: None,
            calling: None,
            outgoing: None,
            incoming: None,
            offered: None,
            delivered: VecDeque::new(),
            active: now,
        }
    }

    /// Whether a message is pending, so that the entry must be kept.
    pub(super) fn is_busy(&self) -> bool {
        !self.waiting.is_empty()
    }

    pub(super) fn is_full(&self) -> bool {
        self.waiting.len() >= WAITING
    }

    pub(super) fn push(&mut self, message: Message) {
        self.waiting.push_back(message);
    }

    /// The message that is being sent.
    pub(super) fn first(&self) -> Option<&Message> {
        self.waiting.front()
    }

    /// Whether to flood it, because the known route failed.
    pub(super) const fn is_repeated(&self) -> bool {
        self.attempt > 0
    }

    /// Starts the retransmission timer.
    pub(super) fn wait(&mut self, now: Time) {
        self.due = Some(now + INITIAL_TIMEOUT * (1 << self.attempt));
    }

    /// Handles a timeout: retries, or gives up on the message and returns its id.
    pub(super) fn fail(&mut self) -> Option<MessageId> {
        (self.calling, self.outgoing) = (None, None);
        self.attempt += 1;
        if self.attempt < ATTEMPTS { None } else { self.next() }
    }

    /// Removes and returns the first message.
    fn next(&mut self) -> Option<MessageId> {
        (self.attempt, self.due) = (0, None);
        self.waiting.pop_front().map(|message| message.id)
    }

    /// Handles an acknowledgement; returns whether its message was pending.
    pub(super) fn arrived(&mut self, id: MessageId) -> bool {
        let awaited = self.waiting.front().is_some_and(|first| first.id == id);
        if awaited {
            self.next();
        }
        awaited
    }

    /// Stores the conversation from the peer's call; returns whether it replaces an unused one.
    pub(super) fn offer(&mut self, conversation: Conversation) -> bool {
        self.offered.replace(conversation).is_some()
    }

    /// Decrypts a message in the conversation that the peer initiated.
    pub(super) fn open(&mut self, id: ConversationId, nonce: u64, text: &[u8]) -> Option<Vec<u8>> {
        if let Some(offered) = self.offered.as_mut().filter(|offered| offered.id == id) {
            let text = offered.open(nonce, text)?;
            self.incoming = self.offered.take();
            return Some(text);
        }
        self.incoming.as_mut().filter(|incoming| incoming.id == id)?.open(nonce, text)
    }

    /// The conversation that the peer initiated, for replies.
    pub(super) const fn incoming(&mut self) -> Option<&mut Conversation> {
        self.incoming.as_mut()
    }

    /// Records a message from the peer; returns whether it is new.
    pub(super) fn deliver(&mut self, id: MessageId) -> bool {
        if self.delivered.contains(&id) {
            return false;
        }
        if self.delivered.len() >= DELIVERED {
            self.delivered.pop_front();
        }
        self.delivered.push_back(id);
        true
    }
}
