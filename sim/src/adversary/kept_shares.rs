//! The hostile validator of the script `kept-shares`. As an aggregator it broadcasts the
//! finalization, but makes no coin from the votes' shares. It sends no share either.

use bitcraps_protocol::consensus::Message;
use bitcraps_protocol::simulation::{Agreement, Heard, Incoming, Outgoing, Packet};
use bitcraps_protocol::time::Time;

use super::Hostile;

impl Hostile {
    /// Makes this process keep all coin shares.
    pub(crate) const fn keep_shares(&mut self) {
        self.keeps_shares = true;
    }

    pub(super) fn say_without_share(&mut self, now: Time, mut outgoing: Outgoing) {
        let packet = outgoing.packet().ok();
        if matches!(packet, Some(Packet::Share { .. })) {
            return;
        }
        if let Some(vote) = packet.and_then(bare_vote) {
            outgoing.message = vote.encode();
        }
        self.inner[0].release(now, outgoing);
    }
}

/// Removes the share from a received vote, so that the inner node cannot propose its coin.
pub(super) fn discard_share(incoming: &mut Incoming) {
    if let Heard::Message(_, message) = incoming.heard()
        && let Some(vote) = Packet::decode(message).ok().and_then(bare_vote)
    {
        incoming.replace(&vote);
    }
}

/// Returns the vote alone, if `packet` is one with a share.
fn bare_vote(packet: Packet) -> Option<Packet> {
    let Ok((epoch, Agreement::Finalize { vote, .. })) = packet.into_agreement() else {
        return None;
    };
    Some(Packet::of_agreement(epoch, Agreement::Consensus(Message::Vote(vote))))
}
