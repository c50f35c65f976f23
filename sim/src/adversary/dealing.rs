//! Forged key generation messages, signed with the hostile validator's own key.

use std::cell::LazyCell;

use bitcraps_protocol::beacon::generation::{
    Attest, Deal, Generation, Kind, Participant, Record, SignedRecord, Statement, Step,
};
use bitcraps_protocol::beacon::{SealedShare, SealingSecret};
use bitcraps_protocol::block::ValidatorIndex;
use bitcraps_protocol::chain::State;
use bitcraps_protocol::identity::{Domain, Epoch, Keypair, PeerId, Signature};
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::simulation::{Outgoing, Packet, To};
use bitcraps_protocol::time::Time;
use bitcraps_protocol::wire::{Hash, List, decode, encode};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::forge::Forger;
use super::rules::Mutation;
use super::{Hostile, pick};
use crate::decision::Decisions;

/// A record as it is sent.
#[derive(Serialize, Deserialize)]
struct Raw {
    bytes: Bytes,
    signature: Signature,
}

/// Decodes a record without checking its signature.
pub fn read(signed: &SignedRecord) -> Option<Record> {
    signed.read().ok()
}

/// Returns the kind of statement about a dice key in a message, if it is one.
pub(super) fn kind_of(packet: &Packet) -> Option<Kind> {
    let Packet::KeyGeneration(signed) = packet else { return None };
    read(signed).map(|record| record.statement.kind())
}

impl Hostile {
    /// Sends its messages about the dice keys of this epoch and the next one, repeatedly until they are
    /// on the chain.
    pub(super) fn work_on_keys(&mut self, now: Time, decisions: &mut Decisions) {
        let state = self.inner[0].state();
        let generations = [state.generation(), state.next_generation()].into_iter().flatten();
        let epochs: Vec<Epoch> = generations.map(|generation| generation.epoch).collect();
        self.participants.retain(|epoch, _| epochs.contains(epoch));
        epochs.into_iter().for_each(|epoch| self.work_on_key(now, epoch, decisions));
    }

    fn work_on_key(&mut self, now: Time, epoch: Epoch, decisions: &mut Decisions) {
        let state = self.inner[0].state();
        let generations = [state.generation(), state.next_generation()];
        let is_it = |generation: &&Generation| generation.epoch == epoch;
        let Some(generation) = generations.into_iter().flatten().find(is_it) else { return };
        let keypair = self.makes_keys.as_ref().expect("asked before");
        let own = keypair.peer();
        let Some(index) = generation.members.iter().position(|member| member.peer == own) else {
            return;
        };
        let index = ValidatorIndex(index as u16);
        let network = self.forger.context.network;
        let new = || Participant::new(network, index, keypair);
        let participant = self.participants.entry(epoch).or_insert_with(new);
        if participant.index() != index {
            *participant = new();
        }
        let said = loop {
            // The participant uses the cache of the nodes.
            let _hooks = self.simulation.enter();
            let deals = |version, dealer| state.deal_in(epoch, version, dealer);
            match participant.step(generation, &deals, |_| false) {
                Step::Say(signed) => break signed,
                Step::Share(key, secret) => {
                    if let Some(stranding) = &mut self.stranding {
                        stranding.add_secret(key, secret);
                    }
                }
                Step::Opened => {}
                Step::Idle => return,
            }
        };
        self.attempt = self.attempt.next();
        let to = To::Everybody { attempt: self.attempt };
        let victim = self.stranding.as_ref().map(|it| it.victim);
        if let Some(deal) = victim.and_then(|it| self.forger.cheat(&said, generation, it)) {
            self.following = "bad-shares";
            self.followed("forged");
            return self.inner[0].release(now, Outgoing::new(to, &deal));
        }
        let outgoing = Outgoing::new(to, &Packet::KeyGeneration(said));
        self.say(now, 0, outgoing, decisions);
    }
}

impl Forger {
    /// Returns a forged version of this validator's own message about a dice key.
    pub(super) fn dealing(
        &self,
        packet: &Packet,
        mutation: Mutation,
        state: &State,
        history: &[Packet],
        rng: &mut Rng,
    ) -> Option<Packet> {
        let Packet::KeyGeneration(signed) = packet else { return None };
        let record = read(signed)?;
        let generations = [state.generation(), state.next_generation()];
        let generation = generations.into_iter().flatten().find(|it| it.epoch == record.epoch)?;
        // Decoding all deals takes milliseconds, and most forgeries need none.
        let others = LazyCell::new(|| self.deals(&record, generation, state, history));
        match (mutation, &record.statement) {
            (Mutation::Shares, Statement::Deal(deal)) => {
                // A member that is away complains late, when the key may be in use already.
                let has_dealt = |it: &ValidatorIndex| others.iter().any(|(dealer, _)| dealer == it);
                let mut members = (0..generation.members.len() as u16).map(ValidatorIndex);
                let deal = match members.find(|it| *it != record.author && !has_dealt(it)) {
                    Some(away) if rng.below(4) > 0 => spoil_share_of(deal, away)?,
                    Some(_) | None => spoil_shares(deal, usize::from(record.author.0), rng)?,
                };
                Some(self.say(&record, Statement::Deal(Box::new(deal))))
            }
            (Mutation::Degree, Statement::Deal(deal)) => {
                let mut deal = deal.clone();
                let mut commitments = deal.commitments.to_vec();
                match rng.below(2) {
                    0 => drop(commitments.pop()),
                    _ => commitments.push(*commitments.last()?),
                }
                deal.commitments = List::new(commitments).ok()?;
                Some(self.say(&record, Statement::Deal(deal)))
            }
            (Mutation::CopiedKey, Statement::Deal(deal)) => {
                let (_, other) = pick(&others, rng)?;
                let mut deal = deal.clone();
                deal.one_time = other.one_time;
                if rng.below(2) == 0 {
                    deal.knows_one_time = other.knows_one_time;
                }
                Some(self.say(&record, Statement::Deal(deal)))
            }
            (Mutation::RogueKey, Statement::Deal(deal)) => {
                let (_, other) = pick(&others, rng)?;
                let mut commitments = deal.commitments.to_vec();
                *commitments.first_mut()? = *other.commitments.first()?;
                let mut deal = deal.clone();
                deal.commitments = List::new(commitments).ok()?;
                Some(self.say(&record, Statement::Deal(deal)))
            }
            (Mutation::NoKey, Statement::Deal(deal)) => {
                // The identity as one-time key: such a deal cannot even be decoded.
                let (bytes, key) = (encode(&record), deal.one_time.to_bytes());
                let at = bytes.windows(key.len()).position(|window| window == key)?;
                let mut bytes = bytes;
                bytes[at..at + key.len()].fill(0);
                self.say_bytes(bytes)
            }
            (Mutation::SecondDeal, Statement::Deal(_)) => {
                let deal = self.another_deal(&record, generation, rng);
                Some(self.say(&record, Statement::Deal(Box::new(deal))))
            }
            (Mutation::EarlyDeal, Statement::Deal(_)) => {
                let early = Record { version: record.version + 1, ..record.clone() };
                let run = generation.run_of(self.context.network, early.version);
                let (keys, threshold) = (generation.sealing_keys(), generation.threshold());
                let deal = Deal::make(&run, early.author, &keys, threshold, &self.keypair);
                Some(self.say(&early, Statement::Deal(Box::new(deal))))
            }
            (Mutation::FalseComplaint, Statement::Attest(attest)) => {
                let run = generation.run_of(self.context.network, record.version);
                let own = SealingSecret::of(&self.keypair);
                let all = rng.below(2) == 0;
                let accused: Vec<_> = match all {
                    true => others.iter().collect(),
                    false => pick(&others, rng).into_iter().collect(),
                };
                let complain = |(dealer, deal): &(ValidatorIndex, Deal)| {
                    // The complaint would be justified only for this spoilt copy.
                    let spoilt = spoil_share_of(deal, record.author)?;
                    spoilt.open(&run, *dealer, record.author, &own).err()
                };
                let complaints = accused.into_iter().filter_map(complain).collect();
                let complaints = List::new(complaints).ok()?;
                let deals = attest.deals;
                Some(self.say(&record, Statement::Attest(Attest { deals, complaints })))
            }
            (Mutation::OtherDeals, Statement::Attest(attest)) => {
                let complaints = attest.complaints.clone();
                let attest = Attest { deals: Hash(rng.bytes32()), complaints };
                Some(self.say(&record, Statement::Attest(attest)))
            }
            _ => None,
        }
    }

    /// Returns this validator's deal with an invalid share for `victim`, if `signed` is a deal and
    /// the victim a member.
    fn cheat(&self, signed: &SignedRecord, run: &Generation, victim: PeerId) -> Option<Packet> {
        let record = read(signed)?;
        let Statement::Deal(deal) = &record.statement else { return None };
        let index = run.members.iter().position(|member| member.peer == victim)?;
        let deal = spoil_share_of(deal, ValidatorIndex(index as u16))?;
        Some(self.say(&record, Statement::Deal(Box::new(deal))))
    }

    /// Returns properly signed records for the current run of `generation` that only its state or
    /// a proof can refute, each with a label. `None` if this validator is no member.
    pub(super) fn doubtful_records(
        &self,
        generation: &Generation,
        rng: &mut Rng,
    ) -> Option<Vec<(&'static str, SignedRecord)>> {
        let (network, own) = (self.context.network, self.keypair.peer());
        let author = generation.members.iter().position(|member| member.peer == own)?;
        let (author, run) = (ValidatorIndex(author as u16), generation.run(network));
        let (keys, threshold) = (generation.sealing_keys(), generation.threshold());
        let deal = |threshold| Deal::make(&run, author, &keys, threshold, &self.keypair);
        let (valid, secret) = (deal(threshold), SealingSecret::of(&self.keypair));
        let complaint =
            spoil_share_of(&valid, author)?.open(&run, author, author, &secret).err()?;
        let complain = |dealer| {
            let mut complaint = complaint;
            complaint.dealer = dealer;
            let (deals, complaints) = (generation.deals_hash(network), List::new(vec![complaint]));
            Some(Statement::Attest(Attest { deals, complaints: complaints.ok()? }))
        };
        let dealer = ValidatorIndex(rng.below(keys.len() as u64) as u16);
        let statements = [
            ("wrong degree", Statement::Deal(Box::new(deal(threshold + 1)))),
            ("further deal", Statement::Deal(Box::new(valid.clone()))),
            ("false complaint", complain(dealer)?),
            ("complaint without a deal", complain(ValidatorIndex(keys.len() as u16))?),
        ];
        let (epoch, version) = (generation.epoch, generation.version);
        let sign =
            |statement| Record { epoch, version, author, statement }.sign(&self.keypair, network);
        Some(statements.into_iter().map(|(label, statement)| (label, sign(statement))).collect())
    }

    fn say(&self, record: &Record, statement: Statement) -> Packet {
        let Record { epoch, version, author, .. } = *record;
        let record = Record { epoch, version, author, statement };
        Packet::KeyGeneration(record.sign(&self.keypair, self.context.network))
    }

    fn say_bytes(&self, bytes: Vec<u8>) -> Option<Packet> {
        let signature = self.keypair.sign(Domain::KeyGeneration, &self.context, &bytes);
        let raw = encode(&Raw { bytes: bytes.into(), signature });
        decode(&raw, raw.len()).ok().map(Packet::KeyGeneration)
    }

    /// Returns a second valid deal of this validator.
    fn another_deal(&self, record: &Record, generation: &Generation, rng: &mut Rng) -> Deal {
        let run = generation.run_of(self.context.network, record.version);
        let (keys, other) = (generation.sealing_keys(), Keypair::from_seed(rng.bytes32()));
        Deal::make(&run, record.author, &keys, generation.threshold(), &other)
    }

    /// Returns the deals of others in the run of `record`, from the chain or from received
    /// messages.
    fn deals(
        &self,
        record: &Record,
        generation: &Generation,
        state: &State,
        history: &[Packet],
    ) -> Vec<(ValidatorIndex, Deal)> {
        let members = (0..generation.members.len() as u16).map(ValidatorIndex);
        let others = members.filter(|index| *index != record.author);
        let heard: Vec<Record> = history
            .iter()
            .filter_map(|packet| match packet {
                Packet::KeyGeneration(signed) => read(signed),
                _ => None,
            })
            .filter(|heard| (heard.epoch, heard.version) == (record.epoch, record.version))
            .collect();
        let of = |dealer: ValidatorIndex| {
            let said = || {
                heard.iter().find_map(|heard| match &heard.statement {
                    Statement::Deal(deal) if heard.author == dealer => Some(&**deal),
                    Statement::Deal(_) | Statement::Attest(_) => None,
                })
            };
            let deal = state.deal_in(record.epoch, record.version, dealer).or_else(said)?.clone();
            Some((dealer, deal))
        };
        others.filter_map(of).collect()
    }
}

/// Makes the shares of some receivers invalid, at least one, but not the dealer's own.
fn spoil_shares(deal: &Deal, dealer: usize, rng: &mut Rng) -> Option<Deal> {
    let mut sealed = deal.sealed.to_vec();
    let certain = (dealer + 1 + rng.below(sealed.len().max(2) as u64 - 1) as usize) % sealed.len();
    for (receiver, share) in sealed.iter_mut().enumerate() {
        if receiver == certain || (receiver != dealer && rng.below(3) == 0) {
            *share = spoilt(share)?;
        }
    }
    Some(Deal { sealed: List::new(sealed).ok()?, ..deal.clone() })
}

fn spoil_share_of(deal: &Deal, receiver: ValidatorIndex) -> Option<Deal> {
    let mut sealed = deal.sealed.to_vec();
    let share = sealed.get_mut(usize::from(receiver.0))?;
    *share = spoilt(share)?;
    Some(Deal { sealed: List::new(sealed).ok()?, ..deal.clone() })
}

fn spoilt(share: &SealedShare) -> Option<SealedShare> {
    let mut bytes = encode(share);
    *bytes.first_mut()? ^= 1;
    decode(&bytes, bytes.len()).ok()
}
