//! Direct messages to one peer, which may be several hops away.
//!
//! A message is signed by its author and relayed hop by hop: over the link on which its recipient
//! was last heard, or over all links if no such route is known or it has failed. Two peers first
//! agree on session keys that last as long as both processes, so relays can drop messages but
//! cannot read, forge or replay them. A message is retransmitted over all links until the
//! recipient acknowledges it, for up to 30 seconds. It is delivered at most once.
//!
//! A relay keeps a replay window of each author's last 128 messages and relays each message once.
//! It rate-limits each author, each inbound and each outbound link, and drops the excess. A link is
//! charged for verifying what it delivers; see [`Allowance::work`](super::Allowance::work).
//!
//! Sequence numbers start from the wall clock, so that relays which remember an author still
//! accept its messages after a restart. A node whose clock was set back is ignored by relays for
//! as long as they remember it.

#[cfg(any(test, feature = "fuzzing"))]
pub(crate) mod cluster;
mod conversation;
mod correspondent;
mod envelope;
#[cfg(any(test, feature = "simulation"))]
mod self_check;
#[cfg(test)]
mod tests;

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::time::Duration;

use self::conversation::{Secret, Side};

use crate::collections::{SortedMap, SortedSet};

pub use self::correspondent::MessageId;
use self::correspondent::{Correspondent, Inner, Message};
use self::envelope::{Content, Envelope, Spread};
pub use self::envelope::{DirectMessage, TEXT_BYTES};
use super::authors::Authors;
use super::budget::{Bucket, Buckets, Rate};
use crate::identity::{Address, Context, Epoch, Keypair, NetworkId, PeerId};
use crate::link::{Fault, LinkId};
use crate::rng::Rng;
use crate::time::Time;
use crate::wire::{List, decode, encode};

/// Each author's rate limit at a relay: a burst of 16 floods, then one per second.
const PER_AUTHOR: Rate = Rate { burst: 64, per_second: 4 };
/// The cost of a message over a known route.
const PATH_COSTS: u64 = 1;
/// The cost of a flood.
const FLOOD_COSTS: u64 = 4;
/// The rate limit on floods from one link, across all authors.
const FLOODS_PER_LINK: Rate = Rate { burst: 64, per_second: 16 };
/// The rate limit on messages forwarded to one link, across all authors. The peer charges this node
/// for each, so even calls must use only a quarter of its default work budget.
const FORWARDS_PER_LINK: Rate = Rate { burst: 2048, per_second: 250 };
/// Maximum links tracked for each rate limit.
const LINKS: usize = 128;
/// Maximum peers with which this node exchanges messages. The least recently active one without
/// pending messages is evicted first.
const CORRESPONDENTS: usize = 64;
/// The work charged to a link per message: one signature check.
const MESSAGE_WORK: u64 = 1;
/// The work charged for a call to this node: two key operations and a signed answer.
const CALL_WORK: u64 = 4;
/// How long to wait for the wall clock before trying again.
const CLOCK_PAUSE: Duration = Duration::from_secs(1);

/// An input to [`DirectMessages`].
#[derive(Clone, Debug)]
pub(crate) enum Input {
    /// A link to a neighbour is established.
    LinkUp { link: LinkId, peer: PeerId },
    /// A link went down.
    LinkDown { link: LinkId },
    /// The wall-clock time, in milliseconds since the Unix epoch.
    WallClock { unix_ms: u64 },
    /// This link was the first to deliver a verified message of this author.
    Heard { link: LinkId, author: PeerId },
    /// A neighbour delivered a message.
    Received { link: LinkId, direct_message: DirectMessage },
    /// The deadline has passed.
    Tick,
}

/// An output from [`DirectMessages`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Output {
    /// Send a message to a neighbour.
    Send { link: LinkId, direct_message: DirectMessage },
    /// A message for this node arrived.
    Deliver { from: PeerId, message: Vec<u8> },
    /// A message from this node was delivered.
    Arrived { to: PeerId, id: MessageId },
    /// A message from this node was not acknowledged, and retries have stopped.
    Lost { to: PeerId, id: MessageId },
    /// A message on this link violated the protocol; the neighbour is at fault.
    Blame { link: LinkId, fault: Fault },
    /// Charge this link for the work that its message caused.
    Spend { link: LinkId, work: u64 },
}

/// Too many messages are pending, for this peer or in total.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Full;

/// This node's identity as an author.
#[derive(Clone, Debug)]
pub(crate) struct Author {
    pub(crate) keypair: Keypair,
    pub(crate) address: Address,
    pub(crate) network: NetworkId,
    /// The network's proof-of-work difficulty, in leading zero bits.
    pub(crate) work_bits: u8,
}

/// The direct messages that a node sends, receives and relays.
#[derive(Debug)]
#[cfg_attr(feature = "simulation", derive(Clone))]
pub(crate) struct DirectMessages {
    own: Author,
    context: Context,
    rng: Rng,
    /// The established links and their peers; the mesh limits their number.
    links: SortedMap<LinkId, PeerId>,
    authors: Authors,
    floods: Buckets<LinkId>,
    forwards: Buckets<LinkId>,
    correspondents: SortedMap<PeerId, Correspondent>,
    /// The number of this node's next message, once the wall clock is known.
    next_number: Option<u64>,
    /// Mirrors the rate limit that relays apply to this node.
    budget: Bucket,
    outputs: VecDeque<Output>,
}

/// A message's next hop.
enum Way {
    Here,
    Over(LinkId),
    Everywhere,
}

impl DirectMessages {
    /// Creates the state for a node without links. `rng` must be a secret, dedicated stream.
    pub(crate) fn new(now: Time, own: Author, rng: Rng) -> Self {
        Self {
            context: Context { network: own.network, epoch: Epoch(0) },
            own,
            rng,
            links: SortedMap::new(),
            authors: Authors::new(PER_AUTHOR),
            floods: Buckets::new(FLOODS_PER_LINK, LINKS),
            forwards: Buckets::new(FORWARDS_PER_LINK, LINKS),
            correspondents: SortedMap::new(),
            next_number: None,
            budget: Bucket::new(now, PER_AUTHOR),
            outputs: VecDeque::new(),
        }
    }

    /// Sends a message, which must not be addressed to this node. The result is reported as
    /// [`Output::Arrived`] or [`Output::Lost`].
    pub(crate) fn submit(
        &mut self,
        now: Time,
        to: PeerId,
        text: List<u8, TEXT_BYTES>,
    ) -> Result<MessageId, Full> {
        assert!(to != self.own.address.peer, "a direct message must not be addressed to this node");
        let mut bytes = [0; 16];
        self.rng.fill(&mut bytes);
        let id = MessageId(bytes);
        let known = self.correspondent(now, to).ok_or(Full)?;
        if known.is_full() {
            return Err(Full);
        }
        let is_first = !known.is_busy();
        known.push(Message { id, text });
        known.active = now;
        if is_first {
            self.advance(now, to);
        }
        Ok(id)
    }

    /// Handles an input at `now`.
    pub(crate) fn handle(&mut self, now: Time, input: Input) {
        match input {
            Input::LinkUp { link, peer } => {
                self.links.insert(link, peer);
            }
            Input::LinkDown { link } => {
                self.links.remove(&link);
                self.authors.link_down(link);
            }
            Input::WallClock { unix_ms } => {
                self.next_number.get_or_insert(unix_ms);
            }
            Input::Heard { link, author } => {
                if self.links.contains_key(&link) && author != self.own.address.peer {
                    self.authors.heard(now, author, link);
                }
            }
            Input::Received { link, direct_message } => self.received(now, link, direct_message),
            Input::Tick => {}
        }
        self.keep_time(now);
    }

    /// The next output, oldest first.
    pub(crate) fn poll(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// When to call [`handle`](Self::handle) with [`Input::Tick`] if nothing else happens before.
    pub(crate) fn deadline(&self) -> Option<Time> {
        self.correspondents.values().filter_map(|known| known.due).min()
    }

    /// Handles a message from a neighbour. Cheap checks come first: duplicates, rate limits and
    /// the hop limit need no signature check.
    fn received(&mut self, now: Time, link: LinkId, direct_message: DirectMessage) {
        let Envelope { from: Address { peer: from, .. }, to, number, .. } = direct_message.envelope;
        if !self.links.contains_key(&link)
            || from == self.own.address.peer
            || !self.authors.awaits(from, number)
        {
            return;
        }
        self.outputs.push_back(Output::Spend { link, work: MESSAGE_WORK });
        let way = self.way(to, direct_message.envelope.spread, Some(link));
        let next = direct_message.hops.next();
        let (cost, goes_on) = match way {
            Way::Here => (PATH_COSTS, true),
            Way::Over(_) => (PATH_COSTS, next.is_some()),
            Way::Everywhere => (FLOOD_COSTS, next.is_some()),
        };
        if !goes_on || !self.authors.affords(now, from, cost) {
            return;
        }
        if matches!(way, Way::Everywhere) && !self.floods.take(now, &link, 1) {
            return;
        }
        if !direct_message.envelope.from.is_worth(self.own.work_bits) {
            let fault = Fault::TooLittleWork;
            return self.outputs.push_back(Output::Blame { link, fault });
        }
        if direct_message.check(&self.context).is_err() {
            let fault = Fault::BadSignature;
            return self.outputs.push_back(Output::Blame { link, fault });
        }
        self.authors.came(now, from, link, number, cost);
        match (way, next) {
            (Way::Here, _) => self.read(now, link, direct_message.envelope),
            (Way::Over(_) | Way::Everywhere, None) => {}
            (way @ (Way::Over(_) | Way::Everywhere), Some(hops)) => {
                self.pass_on(now, &way, Some(link), DirectMessage { hops, ..direct_message });
            }
        }
    }

    /// A message for a neighbour goes to it directly, which avoids a flood.
    fn way(&self, to: PeerId, spread: Spread, from: Option<LinkId>) -> Way {
        if to == self.own.address.peer {
            return Way::Here;
        }
        if let Some((&link, _)) = self.links.iter().rev().find(|(_, peer)| **peer == to) {
            return Way::Over(link);
        }
        match spread {
            Spread::Path => match self.authors.route(to).filter(|link| Some(*link) != from) {
                Some(link) => Way::Over(link),
                None => Way::Everywhere,
            },
            Spread::Flood => Way::Everywhere,
        }
    }

    fn pass_on(
        &mut self,
        now: Time,
        way: &Way,
        from: Option<LinkId>,
        direct_message: DirectMessage,
    ) {
        let mut send = |link, direct_message| {
            // This node's own messages are limited by its `budget` instead.
            if from.is_none() || self.forwards.take(now, &link, 1) {
                self.outputs.push_back(Output::Send { link, direct_message });
            }
        };
        match way {
            Way::Here => {}
            Way::Over(link) => send(*link, direct_message),
            Way::Everywhere => {
                let author = direct_message.envelope.from.peer;
                let giver = from.and_then(|link| self.links.get(&link)).copied();
                // Each peer gets one copy, even if it has several links.
                let mut told: SortedSet<PeerId> = giver.into_iter().chain([author]).collect();
                for (&link, peer) in self.links.iter().rev() {
                    if told.insert(*peer) {
                        send(link, direct_message.clone());
                    }
                }
            }
        }
    }

    /// Signs and sends a message, unless that would exceed this node's rate limit at relays.
    fn write(&mut self, now: Time, to: PeerId, spread: Spread, content: Content) {
        let Some(number) = self.next_number else { return };
        let way = self.way(to, spread, None);
        let cost = match way {
            Way::Here | Way::Over(_) => PATH_COSTS,
            Way::Everywhere => FLOOD_COSTS,
        };
        if !self.budget.take(now, cost) {
            return;
        }
        self.next_number = Some(number + 1);
        let envelope = Envelope { from: self.own.address, to, number, spread, content };
        let direct_message = DirectMessage::new(envelope, &self.own.keypair, &self.context);
        self.pass_on(now, &way, None, direct_message);
    }

    /// Handles a message for this node. Its author is charged regardless of the content.
    fn read(&mut self, now: Time, link: LinkId, envelope: Envelope) {
        let (from, own) = (envelope.from.peer, self.own.address.peer);
        match envelope.content {
            Content::Call { key } => {
                self.outputs.push_back(Output::Spend { link, work: CALL_WORK });
                let secret = Secret::new(&mut self.rng);
                let Some(conversation) = secret.agree(Side::Callee, own, from, key) else { return };
                let Some(known) = self.correspondent(now, from) else { return };
                // An unused earlier offer suggests that its answer was lost on the known route.
                let spread = if known.offer(conversation) { Spread::Flood } else { Spread::Path };
                known.active = now;
                let answer = Content::Answer { call: key, key: secret.public };
                self.write(now, from, spread, answer);
            }
            Content::Answer { call, key } => {
                let Some(known) = self.correspondents.get_mut(&from) else { return };
                let Some(secret) = known.calling.take_if(|secret| secret.public == call) else {
                    return;
                };
                known.outgoing = secret.agree(Side::Caller, own, from, key);
                if known.outgoing.is_some() {
                    self.advance(now, from);
                }
            }
            Content::Sealed { conversation, nonce, text } => {
                let Some(known) = self.correspondents.get_mut(&from) else { return };
                if let Some(outgoing) =
                    known.outgoing.as_mut().filter(|outgoing| outgoing.id == conversation)
                {
                    if let Some(text) = outgoing.open(nonce, &text)
                        && let Ok(Inner::Receipt(id)) = decode(&text, text.len())
                        && known.arrived(id)
                    {
                        known.active = now;
                        self.outputs.push_back(Output::Arrived { to: from, id });
                        self.advance(now, from);
                    }
                } else if let Some(text) = known.open(conversation, nonce, &text)
                    && let Ok(Inner::Message { id, text }) = decode(&text, text.len())
                {
                    self.take_in(now, from, id, text, envelope.spread);
                }
            }
        }
    }

    /// Handles a decrypted message, which may be a retransmission after a lost acknowledgement.
    fn take_in(
        &mut self,
        now: Time,
        from: PeerId,
        id: MessageId,
        text: List<u8, TEXT_BYTES>,
        spread: Spread,
    ) {
        let Some(known) = self.correspondents.get_mut(&from) else { return };
        known.active = now;
        if known.deliver(id) {
            let message = text.into_vec();
            self.outputs.push_back(Output::Deliver { from, message });
        }
        if let Some(incoming) = known.incoming() {
            let (nonce, text) = incoming.seal(&encode(&Inner::Receipt(id)));
            let conversation = incoming.id;
            self.write(now, from, spread, Content::Sealed { conversation, nonce, text });
        }
    }

    /// Takes the next step for the pending message to `peer`.
    fn advance(&mut self, now: Time, peer: PeerId) {
        let Some(known) = self.correspondents.get_mut(&peer) else { return };
        let Some(Message { id, text }) = known.first().cloned() else { return };
        if self.next_number.is_none() {
            known.due = Some(now + CLOCK_PAUSE);
            return;
        }
        known.wait(now);
        // Relays of a call learn the route back to its author.
        let spread = if known.is_repeated() { Spread::Flood } else { Spread::Path };
        let content = match &mut known.outgoing {
            Some(outgoing) => {
                let (nonce, text) = outgoing.seal(&encode(&Inner::Message { id, text }));
                Content::Sealed { conversation: outgoing.id, nonce, text }
            }
            None => {
                let secret = Secret::new(&mut self.rng);
                let key = secret.public;
                known.calling = Some(secret);
                Content::Call { key }
            }
        };
        self.write(now, peer, spread, content);
    }

    fn keep_time(&mut self, now: Time) {
        let is_due = |known: &Correspondent| known.due.is_some_and(|due| due <= now);
        let due: Vec<PeerId> = self
            .correspondents
            .iter()
            .filter(|(_, known)| is_due(known))
            .map(|(peer, _)| *peer)
            .collect();
        for to in due {
            let Some(known) = self.correspondents.get_mut(&to) else { continue };
            known.due = None;
            // Without the wall clock nothing was sent, so no attempt has failed.
            if self.next_number.is_some()
                && let Some(id) = known.fail()
            {
                self.outputs.push_back(Output::Lost { to, id });
            }
            self.advance(now, to);
        }
    }

    /// The entry of a peer; `None` if there is no room for another one.
    fn correspondent(&mut self, now: Time, peer: PeerId) -> Option<&mut Correspondent> {
        if !self.correspondents.contains_key(&peer) && self.correspondents.len() >= CORRESPONDENTS {
            let idle = self.correspondents.iter().filter(|(_, known)| !known.is_busy());
            let victim = idle.min_by_key(|(_, known)| known.active).map(|(peer, _)| *peer)?;
            self.correspondents.remove(&victim);
        }
        Some(self.correspondents.entry(peer).or_insert_with(|| Correspondent::new(now)))
    }
}
