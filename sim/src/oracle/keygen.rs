//! The generation of dice keys (`protocol/docs/dice.md`, "The dice key"). The zero-knowledge
//! proofs in deals and complaints are taken as valid.

use std::sync::Arc;

use bitcraps_protocol::beacon::generation::{
    Generation, Member, Record, SignedRecord, Stage, Statement,
};
use bitcraps_protocol::block::{Height, ValidatorIndex};
use bitcraps_protocol::chain::{Offence, ValidatorCard};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::identity::{Epoch, PeerId};
use bitcraps_protocol::wire::{List, decode};

use super::crypto::{self, hash, quorum};
use super::model::Model;
use super::{Illegal, require};

pub(super) const RECORD_BYTES: usize = 16 * 1024;
const STAGE_MS: u64 = 5_000;

/// The least deadline that holds a timer (`protocol/docs/formats.md`, "The chain").
const FIRST_TIMER: u64 = 2_u64.pow(63);

impl Model {
    /// Applies a deal or an attestation. Returns the epoch of its key.
    pub(super) fn record(&mut self, signed: &SignedRecord) -> Result<Epoch, Illegal> {
        let (bytes, _) = crypto::unwrap_signed(signed);
        let claimed: Record = decode(&bytes, RECORD_BYTES).map_err(|_| "is malformed")?;
        let (epoch, author) = (claimed.epoch, claimed.author);
        let run = self.generations.get(&epoch).ok_or("is for no key generation")?;
        let member = run.members.get(usize::from(author.0)).ok_or("is not by a member")?;
        let record = self.record_by(&member.peer, signed).ok_or("has an invalid signature")?;
        let run = self.generations.get_mut(&epoch).expect("it was found above");
        require(record.version == run.version, "is for another run")?;
        let members = run.members.len();
        match record.statement {
            Statement::Deal(deal) => {
                require(matches!(run.stage, Stage::Dealing { .. }), "deals too late")?;
                require(!run.excluded.contains(&author), "is by an excluded dealer")?;
                let sizes = (deal.commitments.len(), deal.sealed.len());
                require(sizes == (quorum(members), members), "deals for other members")?;
                require(run.deals.insert(author, hash("deal", &deal)).is_none(), "deals twice")?;
                self.deals.insert((epoch, run.version, author), deal.into());
            }
            Statement::Attest(attest) => {
                let is_due = matches!(run.stage, Stage::Attesting { .. } | Stage::Active);
                require(is_due, "attests at the wrong stage")?;
                let deals = (self.verifier.network, epoch, run.version, &run.deals);
                require(attest.deals == hash("attested deals", &deals), "attests to other deals")?;
                require(run.attested.insert(author), "attests twice")?;
                let dealers = attest.complaints.iter().map(|complaint| complaint.dealer);
                require(dealers.clone().is_sorted_by(|a, b| a < b), "has unordered complaints")?;
                let mut guilty = Vec::new();
                for dealer in dealers.filter(|dealer| run.excluded.insert(*dealer)) {
                    require(run.deals.contains_key(&dealer), "complains about no deal")?;
                    guilty.push(run.members[usize::from(dealer.0)].peer);
                }
                guilty.into_iter().for_each(|peer| self.mark(peer, Offence::WrongShare));
            }
        }
        Ok(epoch)
    }

    /// Decodes a record if `peer` signed it.
    pub(super) fn record_by(&self, peer: &PeerId, signed: &SignedRecord) -> Option<Record> {
        let (bytes, signature) = crypto::unwrap_signed(signed);
        let record: Record = decode(&bytes, RECORD_BYTES).ok()?;
        self.verifier
            .verify(peer, "key-generation", record.epoch, &bytes, &signature)
            .then_some(record)
    }

    /// Ends a block with records for these epochs: each generation takes at most one step.
    pub(super) fn advance_generations(&mut self, recorded: &[Epoch]) {
        for epoch in [self.epoch, self.next_epoch()] {
            let Some(mut run) = self.generations.remove(&epoch) else { continue };
            let key = self.dice_key;
            let timer = take_timer(&mut run, self.slot.height);
            let is_quiet = self.features.stage_timers && !recorded.contains(&epoch);
            let now = self.slot.time.0;
            self.advance(&mut run, is_quiet && timer.is_some_and(|end| now >= end));
            if is_quiet {
                store_timer(&mut run, timer.unwrap_or(now.saturating_add(STAGE_MS)));
            }
            let waits = |version| {
                self.pending.iter().any(|it| (it.epoch, it.key_version) == (epoch, version))
            };
            run.retired.retain(|version, _| waits(*version));
            self.generations.insert(epoch, run);
            if let (Some((version, _)), None) = (key, self.dice_key) {
                self.after_retirement(version);
            }
        }
        // Deals are kept while somebody may need a share of them.
        self.deals.retain(|(epoch, version, dealer), _| {
            self.generations.get(epoch).is_some_and(|run| match run.stage {
                _ if *version != run.version => {
                    run.retired.get(version).is_some_and(|dealers| dealers.contains(dealer))
                }
                Stage::Active => run.counted.contains(dealer),
                Stage::Dealing { .. } | Stage::Attesting { .. } | Stage::Exhausted => true,
            })
        });
    }

    fn advance(&mut self, run: &mut Generation, has_timed_out: bool) {
        let (height, members) = (self.slot.height, run.members.len());
        let is_over = |have, all, until| {
            have >= all || (has_timed_out || height >= until) && have >= quorum(members)
        };
        let qualified = || run.deals.keys().copied().filter(|it| !run.excluded.contains(it));
        let key = (run.epoch, run.version);
        match run.stage {
            Stage::Dealing { until }
                if is_over(run.deals.len(), members - run.excluded.len(), until) =>
            {
                run.stage = Stage::Attesting { until: deadline(members, height) };
            }
            Stage::Attesting { .. } if qualified().count() < quorum(members) => {
                restart(run, height)
            }
            Stage::Attesting { until } if is_over(run.attested.len(), members, until) => {
                let counted: SortedSet<ValidatorIndex> = qualified().collect();
                let deals = counted.iter().map(|dealer| &*self.deals[&(key.0, key.1, *dealer)]);
                let Some(made) = crypto::dice_key(run.version, members, deals) else {
                    return restart(run, height);
                };
                if run.epoch == self.epoch {
                    self.dice_key = Some((run.version, hash("dice key", &made)));
                }
                self.dice_keys.insert(key, Arc::new(made));
                (run.stage, run.counted) = (Stage::Active, counted);
            }
            Stage::Active if !run.counted.is_disjoint(&run.excluded) => {
                if run.epoch == self.epoch {
                    self.dice_key = None;
                } else {
                    self.dice_keys.remove(&key);
                }
                run.retired.insert(run.version, std::mem::take(&mut run.counted));
                restart(run, height);
            }
            Stage::Dealing { .. } | Stage::Attesting { .. } | Stage::Active | Stage::Exhausted => {}
        }
    }
}

/// The first run of a key generation, which begins in the block of this height.
pub(super) fn begin(
    epoch: Epoch,
    version: u32,
    cards: &[ValidatorCard],
    height: Height,
) -> Generation {
    let member = |card: &ValidatorCard| Member { peer: card.address.peer, sealing: card.sealing };
    Generation {
        epoch,
        version,
        members: List::new(cards.iter().map(member).collect()).expect("at most 128 make a key"),
        stage: Stage::Dealing { until: deadline(cards.len(), height) },
        excluded: SortedSet::new(),
        deals: SortedMap::new(),
        attested: SortedSet::new(),
        counted: SortedSet::new(),
        retired: SortedMap::new(),
    }
}

/// Turns a stage's deadline back into a height. Returns the end of the timer that it held.
fn take_timer(run: &mut Generation, height: Height) -> Option<u64> {
    let (Stage::Dealing { until } | Stage::Attesting { until }) = &mut run.stage else {
        return None;
    };
    let packed = until.0.checked_sub(FIRST_TIMER)?;
    until.0 = (height.0..height.0 + 256).find(|it| it % 256 == packed % 256)?;
    Some(packed / 256)
}

/// Stores a timer in a stage that has a quorum's records (D1).
fn store_timer(run: &mut Generation, end: u64) {
    let (until, records) = match &mut run.stage {
        Stage::Dealing { until } => (until, run.deals.len()),
        Stage::Attesting { until } => (until, run.attested.len()),
        Stage::Active | Stage::Exhausted => return,
    };
    if records >= quorum(run.members.len()) {
        until.0 = FIRST_TIMER + 256 * end.min(2_u64.pow(55) - 1) + until.0 % 256;
    }
}

fn restart(run: &mut Generation, height: Height) {
    let members = run.members.len();
    run.version += 1;
    run.deals.clear();
    run.attested.clear();
    run.stage = if members - run.excluded.len() < quorum(members) {
        Stage::Exhausted
    } else {
        Stage::Dealing { until: deadline(members, height) }
    };
}

const fn deadline(members: usize, height: Height) -> Height {
    Height(height.0 + 32 + members as u64)
}
