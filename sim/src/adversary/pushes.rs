//! Applies the rules for proofs and responses to the messages of subscriptions.

use std::time::Duration;

use bitcraps_protocol::light::{Push, PushMessage};
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::simulation::{Outgoing, To};
use bitcraps_protocol::time::Time;

use super::fields::mutate;
use super::mutants::weaken;
use super::rules::{Act, Attack, On};
use super::{Hostile, pick};
use crate::decision::Decisions;

impl Hostile {
    /// Sends, withholds, delays, repeats or forges an offer or a push.
    pub(super) fn say_push(
        &mut self,
        now: Time,
        outgoing: Outgoing,
        message: &PushMessage,
        decisions: &mut Decisions,
    ) {
        let chosen = self.chance(|on| matches!(on, On::Proof | On::Response), decisions);
        let Some((rule, mut rng)) = chosen else { return self.inner[0].release(now, outgoing) };
        let rng = &mut rng;
        let forged = match (rule.act, message) {
            (Act::Drop, _) => return self.followed("kept silent"),
            (Act::Late { most_ms, .. }, _) => {
                self.followed("spoke late");
                let delay = Duration::from_millis(rng.below(u64::from(most_ms) + 1));
                return self.wait(now, delay, outgoing);
            }
            (Act::Repeat | Act::Replay { .. }, _) => {
                self.inner[0].release(now, outgoing.clone());
                None
            }
            (Act::Attack(Attack::WeakCertificate), _) => weaken(message, rng),
            (Act::Attack(Attack::Fork), PushMessage::Push(push)) if rng.below(3) == 0 => {
                let header_chain = self.forger.forged_header_chain(&push.header_chain, rng);
                header_chain.map(|header_chain| {
                    PushMessage::Push(Box::new(Push { header_chain, ..(**push).clone() }))
                })
            }
            _ => {
                self.forge_subscription(now, rng);
                mutate(message, rng).map(|(mutant, _)| mutant)
            }
        };
        let Some(forged) = forged else { return self.inner[0].release(now, outgoing) };
        self.followed("forged");
        self.inner[0].release(now, Outgoing { to: outgoing.to, message: forged.encode() });
    }

    /// Sometimes sends a neighbour the last subscription that this node received, with one field
    /// changed.
    fn forge_subscription(&mut self, now: Time, rng: &mut Rng) {
        let heard = self.subscription.as_ref().filter(|_| rng.below(4) == 0);
        let Some((mutant, _)) = heard.and_then(|it| mutate(it, rng)) else { return };
        let links: Vec<_> = self.links.keys().copied().collect();
        if let Some(link) = pick(&links, rng) {
            let (to, message) = (To::Link(*link), mutant.encode());
            self.inner[0].release(now, Outgoing { to, message });
        }
    }
}
