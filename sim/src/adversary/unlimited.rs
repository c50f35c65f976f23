//! Sends floods on demand, without the pauses and limits that keep drawn runs short.

use bitcraps_protocol::consensus::Message;
use bitcraps_protocol::mesh::Attempt;
use bitcraps_protocol::simulation::{Outgoing, Packet, To};
use bitcraps_protocol::time::Time;

use super::attacks::REQUEST_BURST;
use super::{Hostile, How, details, flooding, named};

impl Hostile {
    /// Applies the first rule of a strategy to the newest vote that it knows.
    pub(crate) fn follow_now(&mut self, now: Time, strategy: &str, choice: u32) {
        let How::Rules(rules) = named(strategy).unwrap().how else { panic!("it has no rules") };
        let vote =
            self.history.iter().rfind(|it| matches!(it, Packet::Consensus(Message::Vote(_))));
        let packet = vote.or(self.history.back()).unwrap().clone();
        let to = To::Everybody { attempt: Attempt::default() };
        let outgoing = Outgoing { to, message: self.forger.encode(packet.clone()) };
        self.floods %= flooding::PUPPETS;
        self.act(now, rules[0].act, outgoing, &packet, details(choice));
    }

    /// Sends a burst of costly requests to one neighbour.
    pub(crate) fn request_now(&mut self, now: Time, choice: u32) {
        let Some(link) = self.any_link(&mut details(choice)) else { return };
        (0..REQUEST_BURST)
            .for_each(|_| self.send_to(now, link, Packet::AskGenesis.encode(), false));
    }
}
