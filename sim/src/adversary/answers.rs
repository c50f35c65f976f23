//! Forged responses for syncing nodes and light nodes. Each is internally consistent, so a node
//! that skips one verification accepts it.

use bitcraps_protocol::block::{Closing, Header, Height, Parent, View};
use bitcraps_protocol::chain::{
    Body, PartAnswer, PartId, Rejection, State, StateEntry, StateKey, TableId,
};
use bitcraps_protocol::consensus::{
    Aggregate, Block, Certificate, Certified, Decided, Justification, Message, Quorum, Status,
};
use bitcraps_protocol::light::{
    Found, HeaderChain, Query, Reason, RejectReason, Response, SubmitStatus,
};
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::simulation::Packet;
use bitcraps_protocol::wire::List;

use super::fields::{mutate, mutate_where};
use super::forge::{Forger, proposals};
use super::{Hostile, pick};

/// The claimed lead of a forged snapshot: more than any node syncs block by block.
const FAR_AHEAD: u64 = 5_000;

impl Hostile {
    /// Returns a response about a fork instead of the honest `answer`.
    pub(super) fn forked(&mut self, answer: &Packet, rng: &mut Rng) -> Option<Packet> {
        if let Packet::Snapshot(real) = answer {
            let mut forged = self.forged_snapshot(rng)?;
            if rng.below(2) == 0 {
                forged = Certified { header: forged.header, ..real.clone() };
            }
            return Some(Packet::Snapshot(forged));
        }
        let (forger, heard) = (&self.forger, &*self.history.make_contiguous());
        let state = self.inner[0].state();
        Some(match answer {
            Packet::Consensus(Message::Decided(blocks)) => Packet::Consensus(Message::Decided(
                List::new(forger.fork(blocks, heard, rng)?).ok()?,
            )),
            Packet::Ends(ends) => Packet::Ends(List::new(forger.fork(ends, heard, rng)?).ok()?),
            Packet::Light(answer) => Packet::Light(forger.light_answer(answer, state, rng)?),
            // It has relayed the transaction all the same.
            Packet::Reaction { id, .. } if id.0[0] % 2 == 0 => {
                let reason = Reason::of(&RejectReason::Rejected(Rejection::NothingToTransfer));
                Packet::Reaction { id: *id, status: SubmitStatus::Refused(reason) }
            }
            Packet::Reaction { id, .. } => {
                let mut other = Body::decode(&[0; 4]).ok()?;
                other.rolls = List::new(vec![TableId(0)]).ok()?;
                let (height, proof) = (self.inner[0].header().height, other.prove(0)?);
                Packet::Reaction { id: *id, status: SubmitStatus::Final { height, proof } }
            }
            _ => return None,
        })
    }

    /// Returns a status that makes a neighbour request blocks or a snapshot, and the forgery.
    pub(super) fn lure(&mut self, rng: &mut Rng) -> Option<[Packet; 2]> {
        let view = self.inner[0].current_view();
        let status = |finalized| Packet::Consensus(Message::Status(Status { view, finalized }));
        if rng.below(4) == 0 {
            let forged = self.forged_snapshot(rng)?;
            return Some([status(forged.header.height), Packet::Snapshot(forged)]);
        }
        let next = self.inner[0].block_as_leader()?;
        let (forger, heard) = (&self.forger, &*self.history.make_contiguous());
        let tip = proposals(heard).find(|it| it.block.hash() == next.header.parent.hash)?;
        let (block, notarization) = (tip.block.clone(), next.justification.parent.clone()?);
        let mut blocks = vec![Decided { block, notarization, finalization: None }];
        match rng.below(2) {
            0 => blocks[0].finalization = forger.finalization(&tip.block.header, heard, rng),
            _ => blocks.push(forger.decided(next, heard, rng)?),
        }
        let height = blocks.last()?.block.header.height;
        Some([status(height), Packet::Consensus(Message::Decided(List::new(blocks).ok()?))])
    }

    /// Returns a forged certificate that would end the current view, or make the tip final.
    pub(super) fn early_certificate(&mut self, rng: &mut Rng) -> Option<Packet> {
        let Block { header, justification, .. } = self.inner[0].block_as_leader()?;
        let (forger, heard) = (&self.forger, &*self.history.make_contiguous());
        let aggregate = |quorum| Message::Aggregate(Aggregate { by: forger.index(), quorum });
        Some(Packet::Consensus(match rng.below(4) {
            0 => Message::Certificate(Certificate::Notarization(
                forger.notarization(&header, heard, rng)?,
            )),
            1 => Message::Certificate(Certificate::Nullification(
                forger.nullification(header.view, heard, rng)?,
                justification.parent,
            )),
            2 => aggregate(Quorum::Notarization(forger.notarization(&header, heard, rng)?)),
            _ => {
                let tip = proposals(heard).find(|it| it.block.hash() == header.parent.hash)?;
                aggregate(Quorum::Finalization(forger.finalization(
                    &tip.block.header,
                    heard,
                    rng,
                )?))
            }
        }))
    }

    /// Returns the response to a request for a part of the forged snapshot that this node offered.
    pub(super) fn forged_part(&self, request: &Packet) -> Option<Packet> {
        let (Packet::AskPart { block, part }, Some((offered, state))) = (request, &self.offered)
        else {
            return None;
        };
        let part = (block == offered).then(|| state.part(*part, usize::MAX))??;
        Some(Packet::Part { block: *block, answer: PartAnswer::Part(part) })
    }

    /// Offers this node's state under a header far ahead.
    fn forged_snapshot(&mut self, rng: &mut Rng) -> Option<Certified> {
        let real = *self.inner[0].header();
        let (view, height) = (View(real.view.0 + FAR_AHEAD), Height(real.height.0 + FAR_AHEAD));
        let header = Header { view, height, ..real };
        self.offered = Some((header.hash(), self.inner[0].state().clone()));
        Some(Certified {
            header,
            notarization: self.forger.notarization(&header, &[], rng)?,
            descendants: List::new(Vec::new()).ok()?,
            finalization: self.forger.finalization(&header, &[], rng)?,
        })
    }
}

impl Forger {
    /// Cuts final blocks off at one that gets a forged certificate, or is replaced by a sibling
    /// that executes in the same way.
    fn fork(&self, real: &[Decided], heard: &[Packet], rng: &mut Rng) -> Option<Vec<Decided>> {
        let mut blocks = real.get(..=rng.below(real.len() as u64) as usize)?.to_vec();
        let last = blocks.last_mut()?;
        let mut sibling = last.block.clone();
        if let Some(closing) = sibling.closing() {
            let validators = List::new(vec![self.keypair.peer()]).ok()?;
            sibling.body = Closing { validators, ..closing }.to_body();
            sibling.header.body = Header::body_hash(&sibling.body);
        } else {
            sibling.justification = Justification::default();
            sibling.header.justification = sibling.justification.hash();
        }
        match rng.below(5) {
            0 | 1 => last.finalization = self.finalization(&last.block.header, heard, rng),
            2 => last.notarization = self.notarization(&last.block.header, heard, rng)?,
            3 => last.block = sibling,
            _ => *last = self.decided(sibling, heard, rng)?,
        }
        Some(blocks)
    }

    /// Returns a response for a light node with forged headers or a forged proof.
    pub(super) fn light_answer(
        &self,
        real: &Response,
        state: &State,
        rng: &mut Rng,
    ) -> Option<Response> {
        let mut answer = real.clone();
        match (&real.query, &real.found) {
            (Query::Entry(key), Found::Entry(..)) if rng.below(3) > 0 => {
                answer.found = self.false_entry(key, &real.found, state, rng)?;
            }
            (_, Found::Receipt(_) | Found::Absent(_)) if rng.below(3) > 0 => {
                answer.found = mutate(&real.found, rng)?.0;
            }
            // A light node distrusts a liar, so most forgeries are saved for its rarer queries.
            (Query::Headers, _) if rng.below(4) > 0 => return None,
            _ => {
                answer.header_chain =
                    Some(self.forged_header_chain(real.header_chain.as_ref()?, rng)?)
            }
        }
        Some(answer)
    }

    /// Returns a changed entry with the real proof, another key's entry, or a claim of absence.
    fn false_entry(
        &self,
        key: &StateKey,
        real: &Found,
        state: &State,
        rng: &mut Rng,
    ) -> Option<Found> {
        let Found::Entry(entry, proof) = real else { return None };
        let bucket = |key| state.part(PartId::holding(key), usize::MAX);
        let absent = |part| Found::Absent(Box::new(part));
        Some(match (rng.below(6), &**entry) {
            (0..3, StateEntry::End(end)) => {
                let end = self.fork(std::slice::from_ref(end), &[], rng)?.pop()?;
                Found::Entry(Box::new(StateEntry::End(Box::new(end))), proof.clone())
            }
            (0..3, _) => Found::Entry(mutate(entry, rng)?.0, proof.clone()),
            (3, _) => {
                let keys: Vec<_> = match key {
                    StateKey::Table(_) => state.tables().map(|it| StateKey::Table(it.0)).collect(),
                    _ => state.accounts().map(|it| StateKey::Account(it.0)).collect(),
                };
                let (entry, proof) = state.prove(pick(&keys, rng).filter(|it| *it != key)?)?;
                Found::Entry(Box::new(entry.clone()), proof)
            }
            (4, _) => absent(bucket(if rng.below(2) == 0 { key } else { &StateKey::Meta })?),
            _ => {
                let part = bucket(key)?;
                let mutants = (0..32).filter_map(|_| mutate_where(&part, Vec::is_empty, rng));
                absent(mutants.map(|(mutant, _)| mutant).find(|it| it.len() < part.len())?)
            }
        })
    }

    /// Returns headers of which one is not on the chain. They commit to the real state, so that the
    /// proofs that come with them hold.
    pub(super) fn forged_header_chain(
        &self,
        real: &HeaderChain,
        rng: &mut Rng,
    ) -> Option<HeaderChain> {
        let (mut headers, mut finalization) = (real.headers.to_vec(), real.finalization.clone());
        let last = *headers.last()?;
        let child = Header {
            view: last.view.next(),
            height: last.height.next(),
            parent: Parent { view: last.view, hash: last.hash() },
            time: last.time.plus_millis(1),
            ..last
        };
        match rng.below(4) {
            0 => {
                let at = rng.below(headers.len() as u64) as usize;
                headers[at].time.0 += 1;
            }
            1 => headers.push(child),
            _ => {
                headers.push(child);
                finalization = self.finalization(&child, &[], rng)?;
            }
        }
        Some(HeaderChain { headers: List::new(headers).ok()?, finalization })
    }
}
