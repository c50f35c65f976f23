//! A node's dice: one beacon for each dice key, and this validator's part in making the keys.
//!
//! Only final keys get a beacon: on another fork, the same name may be that of another key.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::time::Duration;

use crate::beacon::generation::{BadRecord, SignedRecord, Step, Untrue};
use crate::beacon::{self, Beacon, CoinShare, DiceKeyId, SealingSecret};
use crate::block::{BlockHash, ValidatorIndex, View};
use crate::chain::{Offence, RecordRefusal};
use crate::consensus::{self, Message, Statement, Vote, Voters};
use crate::event::{Fault, LinkId, Notice};
use crate::identity::Epoch;
use crate::mesh::Attempt;
use crate::node::common::packet::{Agreement, Packet};
use crate::node::{Node, OFFER_INTERVAL};
use crate::time::Time;

/// The pause between two pieces of work on a key, for whatever else there is to do.
const WORK_PAUSE: Duration = Duration::from_millis(1);

/// The cost of verifying a record, in signature checks: one signature and two proofs, and the
/// group elements that grow with its size.
fn verification_cost(signed: &SignedRecord) -> u64 {
    3 + signed.size() as u64 / 512
}

impl Node {
    /// Makes beacons for the keys of the final state that are in use or that rolls wait for,
    /// and drops the others.
    pub(crate) fn follow_keys(&mut self) {
        let meta = self.chain.state().meta();
        let epoch = meta.epoch;
        let in_force = meta.dice_key.map(|version| DiceKeyId { epoch, version });
        let mut wanted: BTreeSet<DiceKeyId> = self.pending().into_values().collect();
        wanted.extend(in_force);
        // These beacons have yet to be told that their rolls are settled.
        wanted.extend(self.rolling.values());
        self.beacons.retain(|key, _| wanted.contains(key));
        for key in wanted {
            if !self.beacons.contains_key(&key) {
                let mut beacon = self.new_beacon(key);
                if let Some(secret) = self.shares.remove(&key) {
                    beacon.adopt(secret);
                }
                self.shares.retain(|other, _| other.epoch >= key.epoch);
                beacon.handle(self.now, beacon::Input::Entered { view: self.consensus.view() });
                self.beacons.insert(key, beacon);
            }
        }
    }

    fn new_beacon(&self, id: DiceKeyId) -> Beacon {
        let key = self.chain.state().dice_key(id.epoch, id.version);
        let key = key.expect("every key that was in force is kept");
        let key = key.table_by(&self.hooks);
        let dealt = self.genesis.dealt().filter(|_| id.epoch == Epoch(0));
        let secret = dealt.and_then(|dealt| {
            let index = self.consensus.validators().index(&self.keypair.peer())?;
            dealt.open_share(index, &SealingSecret::of(&self.keypair)).ok()
        });
        Beacon::new(beacon::Setup {
            network: self.chain.network(),
            epoch: id.epoch,
            key: key.expect("checked before it came into force"),
            secret,
            release: self.genesis.dice_release,
            config: self.beacon_config,
        })
        .with_hooks(self.hooks.clone())
    }

    /// The views whose rolls wait for their coin in the final state, with their dice keys.
    pub(crate) fn pending(&self) -> BTreeMap<View, DiceKeyId> {
        let pending = self.chain.state().meta().pending.iter();
        let named = |roll: &crate::chain::PendingRoll| {
            (roll.view, DiceKeyId { epoch: roll.epoch, version: roll.key_version })
        };
        pending.map(named).collect()
    }

    pub(crate) fn tell_beacons(&mut self, input: beacon::Input) {
        for beacon in self.beacons.values_mut() {
            beacon.handle(self.now, input);
        }
    }

    pub(crate) fn tell_beacon(&mut self, key: DiceKeyId, input: beacon::Input) {
        if let Some(beacon) = self.beacons.get_mut(&key) {
            beacon.handle(self.now, input);
        }
    }

    pub(crate) fn beacons_deadline(&self) -> Option<Time> {
        self.beacons.values().filter_map(Beacon::deadline).min()
    }

    pub(crate) fn poll_beacons(&mut self) -> Option<(DiceKeyId, beacon::Output)> {
        self.beacons.iter_mut().find_map(|(key, beacon)| Some((*key, beacon.poll()?)))
    }

    /// Gives a share to the beacon of its key. Returns whether the share is known to be valid, which
    /// it never is if its key is not final here.
    pub(crate) fn is_sound(
        &mut self,
        key: DiceKeyId,
        link: LinkId,
        view: View,
        index: ValidatorIndex,
        share: CoinShare,
    ) -> bool {
        self.tell_beacon(key, beacon::Input::Share { link, index, view, share });
        let Some(beacon) = self.beacons.get(&key) else { return false };
        let is_sound = beacon.vouches_for(view, index, &share);
        if let Some(public) = beacon.public_key(index).filter(|_| is_sound) {
            self.chain.vouch(key, view, public, share);
        }
        is_sound
    }

    /// A finalize vote came with a share of its view's coin. They are judged apart: a bad share does
    /// not spoil the vote, and is the fault of the neighbour that relayed it, not of the voter.
    pub(crate) fn on_finalize(
        &mut self,
        link: LinkId,
        vote: Vote,
        key: DiceKeyId,
        share: CoinShare,
    ) {
        let Statement::Finalize { view, .. } = vote.statement else {
            return self.penalise(link, Fault::Malformed);
        };
        if !self.is_sound(key, link, view, vote.voter, share)
            && let Some(gossip) = &mut self.gossip
        {
            let alone = Agreement::Consensus(Message::Vote(vote));
            gossip.message = Packet::of_agreement(self.consensus.epoch(), alone).encode();
            // Anybody can vary the share, so gossip cannot recognise the vote as a duplicate.
            if self.consensus.is_counted(&vote) {
                self.gossip = None;
            }
        }
        let message = Message::Vote(vote);
        self.consensus.handle(self.now, consensus::Input::Received { link, message });
    }

    /// Sends a neighbour the shares of a coin that it lacks.
    pub(crate) fn give_shares(&mut self, link: LinkId, view: View, key: DiceKeyId, held: &Voters) {
        for (index, share) in self.known_shares(key, view) {
            if !held.contains(index) {
                self.unicast(link, &Packet::Share { view, key, index, share });
            }
        }
    }

    pub(crate) fn known_shares(
        &self,
        key: DiceKeyId,
        view: View,
    ) -> Vec<(ValidatorIndex, CoinShare)> {
        self.beacons.get(&key).map(|beacon| beacon.known_shares(view)).unwrap_or_default()
    }

    /// Whom to ask for shares after so many attempts: one neighbour, then two others, then four, and
    /// in the end all. Each answers with all missing shares that it knows.
    pub(crate) fn to_ask(&self, view: View, times: u32) -> Vec<LinkId> {
        let links = self.mesh.peers().map(|known| known.link);
        let mut links: Vec<LinkId> = links.chain(self.circuits.links()).collect();
        let count = links.len().min(1 << times.min(16));
        let first = (view.0 + (1 << times.min(16))) as usize % links.len().max(1);
        links.rotate_left(first);
        links.truncate(count);
        links
    }

    /// R1: this node's share for the rolls in `block`, to be attached to the finalize vote that it is
    /// about to send. `None` if their key is not final here yet; the share then leaves by R2.
    pub(crate) fn vote_for_rolls(
        &mut self,
        view: View,
        block: &BlockHash,
    ) -> Option<(DiceKeyId, CoinShare)> {
        let (key, hash) = self.chain.roll_key(block)?;
        let known = self.chain.state().dice_key(key.epoch, key.version)?;
        if known.hash() != hash {
            return None;
        }
        let beacon = self.beacons.get_mut(&key)?;
        beacon.handle(self.now, beacon::Input::Voted { view });
        Some((key, beacon.attachment(view)?))
    }

    /// Schedules this validator's work on a dice key, if it has a part in making one.
    pub(crate) fn expect_work(&mut self) {
        self.follow_generations();
        if !self.participants.is_empty() {
            self.work_at.get_or_insert(self.now + WORK_PAUSE);
        }
    }

    /// Does one piece of this validator's part in making a dice key, if it is time.
    pub(crate) fn work_on_key(&mut self) {
        if self.work_at.is_none_or(|at| at > self.now) {
            return;
        }
        self.work_at = None;
        // Done before this validator attests: once all have, the next block may make the key.
        if self.chain.work_ahead() {
            self.expect_work();
            return;
        }
        let (chain, state) = (&self.chain, self.chain.state());
        let generations = [state.generation(), state.next_generation()].into_iter().flatten();
        let steps = generations.filter_map(|generation| {
            let participant = self.participants.get_mut(&generation.epoch)?;
            let index = participant.index();
            let deals = |version, dealer| state.deal_in(generation.epoch, version, dealer);
            let is_said = |kind| chain.is_said(generation, index, kind);
            Some(participant.step(generation, &deals, is_said))
        });
        let step = { steps }.find(|step| !matches!(step, Step::Idle));
        match step.unwrap_or(Step::Idle) {
            Step::Idle => return,
            Step::Opened => {}
            Step::Share(key, secret) => match self.beacons.get_mut(&key) {
                Some(beacon) => beacon.adopt(secret),
                None => _ = self.shares.insert(key, secret),
            },
            Step::Say(signed) => {
                // A validator that lost its journal may have published another record before.
                if self.chain.submit_record(signed.clone()).is_err() {
                    return;
                }
                self.broadcast(&Packet::KeyGeneration(signed), Attempt::default());
                self.offer_at = self.offer_at.max(self.now + OFFER_INTERVAL);
            }
        }
        self.expect_work();
    }

    /// This validator's records for a dice key that are pending.
    pub(crate) fn own_records(&self) -> impl Iterator<Item = &SignedRecord> {
        let participants = self.participants.iter();
        participants.flat_map(|(epoch, it)| self.chain.records_of(*epoch, it.index()))
    }

    pub(crate) fn on_record(&mut self, link: LinkId, signed: SignedRecord) {
        let cost = verification_cost(&signed);
        let outcome = self.chain.submit_record(signed);
        #[cfg(feature = "simulation")]
        crate::node::simulated::count_record(&outcome, &self.hooks.coverage);
        if !matches!(outcome, Ok(()) | Err(RecordRefusal::Known)) {
            self.spend(link, cost);
        }
        match outcome {
            Ok(()) | Err(RecordRefusal::Known) => self.relay(),
            Err(RecordRefusal::Untrue(untrue)) => match untrue {
                Untrue::Malformed(malformed) => self.penalise(link, malformed.into()),
                Untrue::NotAMember => self.penalise(link, Fault::NotAValidator),
                Untrue::BadSignature => self.penalise(link, Fault::BadSignature),
                // This node may be an epoch behind: it takes the record when that is offered again.
                Untrue::Epoch => self.forget(),
                // It comes as evidence.
                Untrue::BadDeal(..) => {}
            },
            Err(RecordRefusal::Evidence(evidence)) => {
                let offence = evidence.offence;
                self.on_bad_deal(evidence);
                match offence {
                    // An honest neighbour would not have relayed it.
                    Offence::BadDeal => self.penalise(link, Fault::Malformed),
                    // A neighbour that has already excluded the dealer relays it unchecked.
                    Offence::FalseComplaint => {}
                    Offence::TwoDeals | Offence::WrongShare | Offence::TwoVotes => {}
                }
            }
            Err(RecordRefusal::Bad(BadRecord::Early)) => self.forget(),
            // This node or the neighbour is behind: nobody's fault, and not relayed.
            Err(RecordRefusal::Bad(_) | RecordRefusal::Occupied) => {}
        }
    }

    /// Reports a validator's misconduct, once for each validator.
    pub(crate) fn accuse(&mut self, validator: ValidatorIndex, what: &'static str) {
        if self.accused.insert(validator) {
            self.notify(Notice::Evidence { validator, what });
        }
    }
}
