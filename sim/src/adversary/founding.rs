//! Hostile founders, which try to start a network with older rules. Without one of their scripts,
//! they ask for the same rules as honest ones.

use bitcraps_protocol::block::View;
use bitcraps_protocol::chain::rules;
use bitcraps_protocol::consensus::{Message, Request};
use bitcraps_protocol::identity::Epoch;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::simulation::Packet;

use super::Hostile;
use crate::config::{RunConfig, Script};

/// The greeting of a release that supports these rules.
pub(super) fn greeting(rules: u32) -> Packet {
    let at_least = View(u64::MAX - u64::from(rules - 1));
    Packet::Consensus(Message::Request(Request::Notarization { at_least }))
}

impl Hostile {
    /// Sets its part in founding a network whose honest nodes ask for `first_rules`.
    pub(crate) fn found(&mut self, config: &RunConfig, first_rules: u32, mut rng: Rng) {
        let asks_for_less = config.has_script(Script::OlderRules) && first_rules > rules::FIRST;
        let wanted = match asks_for_less {
            true => rules::FIRST + rng.below((first_rules - rules::FIRST).into()) as u32,
            false => first_rules,
        };
        self.inner.iter_mut().for_each(|node| node.begin_with_rules(wanted));
        self.false_greetings = config.has_script(Script::FalseGreetings).then_some(rng);
    }

    /// Returns the greeting to send instead of `packet`, if that is one of epoch 0.
    pub(super) fn false_greeting(&mut self, packet: &Packet) -> Option<Packet> {
        let rng = self.false_greetings.as_mut()?;
        let is_due = self.forger.context.epoch == Epoch(0) && *packet == greeting(rules::NEWEST);
        is_due.then(|| greeting(rules::NEWEST - rng.below((rules::NEWEST - 1).into()) as u32))
    }
}
