//! Shows the packets that honest full nodes receive to a
//! [`PacketCheck`](crate::extension::PacketCheck).

use bitcraps_protocol::simulation::{Heard, Incoming, Packet};

use super::{World, links};
use crate::process::Process;

impl World {
    /// Passes each packet that a node has queued to the custom checks, and then to the node.
    pub(super) fn release_packets(&mut self, place: usize) {
        if !self.extensions.sees_packets {
            return;
        }
        while let Some(incoming) = self.next_incoming(place) {
            if let Heard::Message(link, message) = incoming.heard()
                && self.is_sound(place)
                && let Ok(packet) = Packet::decode(message)
            {
                // Nodes number their circuits downwards from the highest id.
                let edge = Some(links::edge_of(link)).filter(|it| it / 2 < self.network.pairs());
                let from = edge.map(|edge| self.network.receiver(edge));
                crate::extension::received(self, place, from, packet);
            }
            let now = self.places[place].clock.local(self.now);
            if let Some(Process::Honest(node)) = &mut self.places[place].process {
                node.take(now, incoming);
            }
        }
    }

    fn next_incoming(&mut self, place: usize) -> Option<Incoming> {
        match self.places[place].process.as_mut()? {
            Process::Honest(node) => node.incoming(),
            Process::Hostile(_) | Process::Light(_) | Process::Relay(_) => None,
        }
    }
}
