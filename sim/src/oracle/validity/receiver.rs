//! The parts of a message that its receiver may rightly leave unverified, while it uses the rest.

use bitcraps_protocol::beacon::CoinShare;
use bitcraps_protocol::block::{Header, View};
use bitcraps_protocol::chain::StateEntry;
use bitcraps_protocol::consensus::{Decided, Message, Vote};
use bitcraps_protocol::light::{Found, PushMessage, Response};
use bitcraps_protocol::node::tap::Content;
use bitcraps_protocol::simulation::{Agreement, Packet};
use bitcraps_protocol::wire::List;

use super::{Validity, Verdict, any};

impl Validity {
    /// Checks the parts of a message on which its receiver acts. `tip` is a light node's, and
    /// `final_view` a full node's.
    pub(crate) fn needed_parts(
        &self,
        content: &Content,
        tip: Option<&Header>,
        final_view: Option<View>,
    ) -> Verdict {
        let Err(error) = self.message(content) else { return Ok(()) };
        // A finalize vote and its share count separately.
        let either = |epoch, vote: &Vote, key, share: &CoinShare| {
            self.vote(epoch, vote).or_else(|_| self.share(key, vote.view(), vote.voter, share))
        };
        // A light node does not verify the finalization of its newest header again.
        let holder = || Self { held: tip.copied(), ..self.clone() };
        // A node skips the final blocks that it has, and those after the end of its epoch.
        let new_block = |decided: &Decided| {
            let is_old = Some(decided.block.header.view) <= final_view;
            if is_old { Ok(()) } else { self.decided(decided) }
        };
        let any_block = |blocks: &[Decided]| any(blocks.iter().map(new_block), error);
        if let Content::Packet(packet) = content {
            match packet.clone().into_agreement() {
                Ok((epoch, Agreement::Finalize { vote, key, share })) => {
                    return either(epoch, &vote, key, &share);
                }
                Ok((_, Agreement::Consensus(Message::Decided(blocks)))) => {
                    return any_block(&blocks);
                }
                Err(Packet::Ends(ends)) => return any_block(&ends),
                Ok(_) | Err(_) => {}
            }
        }
        match (content, tip) {
            (Content::Packet(Packet::Light(Response { found: Found::Entry(entry, _), .. })), _) => {
                match &**entry {
                    // The end of an epoch proves itself, and the headers after it need it.
                    StateEntry::End(end) => self.end(end),
                    _ => holder().message(content),
                }
            }
            // A receipt of an unknown epoch is put aside, after the headers with it have been used.
            (
                Content::Packet(Packet::Light(Response { found: Found::Receipt(receipt), .. })),
                _,
            ) if receipt.header.epoch > tip.map(|tip| tip.epoch).unwrap_or_default() => Ok(()),
            // Any other receipt proves itself, if the headers with it are of a later epoch.
            (
                Content::Packet(Packet::Light(
                    response @ Response { found: Found::Receipt(_), .. },
                )),
                _,
            ) => self.response(&Response { header_chain: None, ..response.clone() }),
            // It skips a pushed receipt whose validators it does not know yet, or whose roll
            // another peer may have pushed already.
            (Content::Push(PushMessage::Push(push)), Some(tip)) => {
                let (mut push, mut receipts) = (push.clone(), push.receipts.to_vec());
                receipts.retain(|receipt| {
                    receipt.header.epoch <= tip.epoch && receipt.header.height > tip.height
                });
                push.receipts = List::new(receipts).expect("there are no more than before");
                holder().push(&push)
            }
            // It compares the last header of a page of leaves with its own, if it has that.
            (Content::Extension(_), Some(tip)) => {
                Self { held_up_to: Some(tip.height), ..holder() }.message(content)
            }
            (_, Some(_)) => holder().message(content),
            (_, None) => Err(error),
        }
    }
}
