//! The API through which a [custom strategy](crate::extension::CustomStrategy) controls a hostile node.

use std::time::Duration;

use bitcraps_protocol::consensus::{Statement, Vote};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::mesh::Attempt;
use bitcraps_protocol::node::Node;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::simulation::{Outgoing, Packet, To};
use bitcraps_protocol::time::Time;

use super::Hostile;
use crate::extension::{Extensions, Original, lock};

/// The name under which reports count the actions of a custom strategy.
const NAME: &str = "custom";

/// A hostile node, under the control of a custom strategy.
#[derive(Debug)]
pub struct Attacker<'a> {
    hostile: &'a mut Hostile,
    now: Time,
}

impl Attacker<'_> {
    /// Returns the node's index.
    pub fn place(&self) -> usize {
        usize::from(self.hostile.place)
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

    /// Passes a packet to the custom strategy, if there is one.
    pub(super) fn ask_custom(&mut self, now: Time, packet: &Packet) -> Original {
        let Some(strategy) = self.extensions.strategy.clone() else { return Original::Send };
        let original = lock(&strategy).on_send(&mut Attacker { hostile: self, now }, packet);
        if original == Original::Drop {
            self.following = NAME;
            self.followed("kept silent");
        }
        original
    }
}
