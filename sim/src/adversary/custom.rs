//! The API through which a [custom strategy](crate::extension::CustomStrategy) controls a hostile node.

use std::time::Duration;

use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::consensus::{Statement, Vote};
use bitcraps_protocol::event::LinkId;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::mesh::Attempt;
use bitcraps_protocol::node::Node;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::simulation::{Outgoing, Packet, To};
use bitcraps_protocol::time::Time;

use super::Hostile;
use crate::decision::Decisions;
use crate::extension::{CustomStrategy, Extensions, Original, lock};

/// The name under which reports count the actions of a custom strategy.
const NAME: &str = "custom";

/// A hostile node, under the control of a custom strategy.
#[derive(Debug)]
pub struct Attacker<'a> {
    hostile: &'a mut Hostile,
    decisions: &'a mut Decisions,
    now: Time,
}

/// The timers of a custom strategy in one process.
#[derive(Debug, Default)]
pub(super) struct Timers {
    has_started: bool,
    /// Deadlines and tokens.
    pending: SortedSet<(Time, u64)>,
}

impl Attacker<'_> {
    /// Returns the node's index.
    pub fn index(&self) -> usize {
        usize::from(self.hostile.node)
    }

    /// Returns the wrapped honest node, whose packets the strategy sees.
    pub fn node(&self) -> &Node {
        self.hostile.node()
    }

    /// Returns the node's neighbours.
    pub fn peers(&self) -> Vec<PeerId> {
        self.hostile.links.values().copied().collect()
    }

    /// Returns a random stream derived from the seed.
    pub const fn rng(&mut self) -> &mut Rng {
        &mut self.hostile.custom_rng
    }

    /// Returns true with a probability of `permille` thousandths. Unlike numbers from
    /// [`rng`](Self::rng), each true result is a [decision](crate::decision) that shrinking can
    /// remove.
    pub fn chance(&mut self, permille: u32) -> bool {
        let draw = |rng: &mut Rng| u32::from(rng.below(1_000) < u64::from(permille));
        self.decisions.choose(self.hostile.node, &mut self.hostile.rng, draw) != 0
    }

    /// Returns the time on the node's monotonic clock.
    pub const fn now(&self) -> Time {
        self.now
    }

    /// Schedules a call of [`CustomStrategy::on_timer`] with `token`, after at least a microsecond.
    /// A crash of the node cancels it.
    pub fn set_timer(&mut self, delay: Duration, token: u64) {
        let deadline = self.now + delay.max(Duration::from_micros(1));
        self.hostile.custom_timers.pending.insert((deadline, token));
    }

    /// Signs a vote with the node's key, for its current epoch.
    pub fn sign(&self, statement: Statement) -> Vote {
        self.hostile.forger.sign(statement)
    }

    /// Gossips a packet to one neighbour, which relays it if it is valid.
    pub fn send_to(&mut self, peer: PeerId, packet: Packet, delay: Duration) {
        let link = self.hostile.links.iter().find(|(_, other)| **other == peer);
        if let Some((&link, _)) = link {
            self.send(To::Whisper { link, attempt: Attempt::default() }, packet, delay);
        }
    }

    /// Gossips a packet to all neighbours.
    pub fn broadcast(&mut self, packet: Packet, delay: Duration) {
        self.send(To::Everybody { attempt: Attempt::default() }, packet, delay);
    }

    fn send(&mut self, to: To, packet: Packet, delay: Duration) {
        let outgoing = Outgoing { to, message: self.hostile.forger.encode(packet) };
        self.hostile.following = NAME;
        self.hostile.followed("sent a custom packet");
        if delay.is_zero() {
            self.hostile.inner[0].release(self.now, outgoing);
        } else {
            self.hostile.wait(self.now, delay, outgoing);
        }
    }
}

impl Hostile {
    /// Makes the node follow the custom strategy, if there is one.
    pub(crate) fn extend(&mut self, extensions: &Extensions) {
        self.is_silent &= extensions.strategy.is_none();
        self.extensions = extensions.clone();
    }

    /// Passes an outgoing packet to the custom strategy.
    pub(super) fn custom_send(
        &mut self,
        now: Time,
        packet: &Packet,
        decisions: &mut Decisions,
    ) -> Original {
        let original =
            self.call_custom(now, decisions, |it, attacker| it.on_send(attacker, packet));
        self.count_drop(original, "kept silent")
    }

    /// Passes a received packet to the custom strategy.
    pub(super) fn custom_receive(
        &mut self,
        now: Time,
        link: LinkId,
        packet: &Packet,
        decisions: &mut Decisions,
    ) -> Original {
        let original = self.call_custom(now, decisions, |strategy, attacker| {
            let from = attacker.hostile.links.get(&link).copied();
            strategy.on_receive(attacker, from, packet)
        });
        self.count_drop(original, "heard nothing")
    }

    /// Tells the custom strategy about the start of the process and about expired timers.
    pub(super) fn run_custom_timers(&mut self, now: Time, decisions: &mut Decisions) {
        if !std::mem::replace(&mut self.custom_timers.has_started, true) {
            self.call_custom(now, decisions, |strategy, attacker| strategy.on_start(attacker));
        }
        while let Some(token) = self.custom_timers.pop_expired(now) {
            self.call_custom(now, decisions, |it, attacker| it.on_timer(attacker, token));
        }
    }

    /// Calls a hook of the custom strategy. Returns `None` if there is no strategy.
    fn call_custom<R>(
        &mut self,
        now: Time,
        decisions: &mut Decisions,
        hook: impl FnOnce(&mut dyn CustomStrategy, &mut Attacker<'_>) -> R,
    ) -> Option<R> {
        let strategy = self.extensions.strategy.clone()?;
        self.follow_epoch();
        Some(hook(&mut *lock(&strategy), &mut Attacker { hostile: self, decisions, now }))
    }

    fn count_drop(&mut self, original: Option<Original>, counter: &'static str) -> Original {
        if original == Some(Original::Drop) {
            self.following = NAME;
            self.followed(counter);
        }
        original.unwrap_or(Original::Send)
    }
}

impl Timers {
    /// Returns the earliest deadline.
    pub(super) fn next(&self) -> Option<Time> {
        self.pending.first().map(|(deadline, _)| *deadline)
    }

    fn pop_expired(&mut self, now: Time) -> Option<u64> {
        self.next().filter(|deadline| *deadline <= now)?;
        self.pending.pop_first().map(|(_, token)| token)
    }
}
