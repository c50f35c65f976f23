//! Distributed key generation (DKG) for the dice: joint Feldman, broadcasting over the chain.
//!
//! A run generates one key. Each member **deals** a secret of its own, shared among all. Once all
//! have dealt, or enough by the deadline, each member decrypts its shares and **attests** to that,
//! or complains with a proof. Once all have attested, or enough by the deadline, the key is the sum
//! of the deals without a valid complaint. If there are too few, the next run starts without the
//! faulty dealers. A member that was offline attests later. If it then makes a valid complaint, the
//! key is retired for new rolls and the next run starts; a key never changes, and the rolls made
//! under it are still settled with it.
//!
//! [`Generation`] is the state of a run: a pure function of the records in executed blocks and
//! their heights and times. [`Participant`] is one validator's role, also pure apart from its
//! secrets. Neither knows about links or other validators' state. Being offline excludes nobody.

#[cfg(any(test, feature = "fuzzing"))]
pub(crate) mod ceremony;
mod deal;
mod participant;
mod record;
mod sum;
#[cfg(test)]
mod tests;
mod timer;

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::key::{DiceKey, DiceKeyId};
use super::sealing::SealingKey;
use crate::block::{Height, ValidatorIndex};
use crate::collections::{SortedMap, SortedSet};
use crate::identity::{Epoch, NetworkId, PeerId};
use crate::wire::{Hash, List};

pub use deal::{Complaint, Deal, DealError, RunId};
pub use record::{
    Attest, Kind, RECORD_BYTES, Record, RecordError, SignedRecord, Statement, VerifiedRecord,
};

internal! {
    use self::{
        participant::{Participant, Step},
        sum::Sum,
    };
}

/// Maximum number of DKG members; larger networks cannot use the DKG. Every member deals to every
/// other, which for 128 takes a megabyte of blocks and a second of CPU time.
pub const MEMBERS: usize = 128;

/// The timeout of the dealing and attesting stages, in blocks, plus one block per member.
const STAGE_TIMEOUT_BLOCKS: u64 = 32;

/// The state of the DKG for an epoch's dice key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Generation {
    /// The epoch of the key.
    pub epoch: Epoch,
    /// The version of the key that is being generated, or was generated last.
    pub version: u32,
    /// The participants, in validator order.
    pub members: List<Member, MEMBERS>,
    /// The stage of the run.
    pub stage: Stage,
    /// The members whose deals are ignored in this and all later runs of the epoch, because of a
    /// valid complaint. They remain members.
    pub excluded: SortedSet<ValidatorIndex>,
    /// The run's deals, by their hashes. At most one for each member.
    pub deals: SortedMap<ValidatorIndex, Hash>,
    /// The members that attested in this run: once the key is complete, those with a usable share.
    pub attested: SortedSet<ValidatorIndex>,
    /// The dealers whose deals make up the key, once it is complete.
    pub counted: SortedSet<ValidatorIndex>,
    /// Earlier keys that pending rolls still need, with the dealers whose deals make them up. Each
    /// was retired for a different excluded dealer, so there are fewer of them than members.
    pub retired: SortedMap<u32, SortedSet<ValidatorIndex>>,
}

/// A DKG member: a validator with the key to which its shares are encrypted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// Its identity.
    pub peer: PeerId,
    /// Its registered sealing key, for which it has proved possession.
    pub sealing: SealingKey,
}

/// The stage of a DKG run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    /// Waiting for deals: from all members until the deadline, then until there are enough.
    Dealing {
        /// The deadline, as a block height, unless [`Stage::ends_at`] returns a time.
        until: Height,
    },
    /// Waiting for attestations: from all members until the deadline, then until there are enough.
    Attesting {
        /// The deadline, as a block height, unless [`Stage::ends_at`] returns a time.
        until: Height,
    },
    /// The key is in force, and late attestations are accepted.
    Active,
    /// Too many dealers are excluded. Only a different validator set could continue.
    Exhausted,
}

/// The DKG's transition at the end of a block.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Advance {
    /// No change.
    Nothing,
    /// The dealing stage has ended.
    Dealt,
    /// The key is complete, and takes effect in the next block.
    Made(DiceKey),
    /// The run failed and the next one starts. Holds the dealers whose deals can be discarded.
    Restarted(SortedSet<ValidatorIndex>),
    /// This run's key is retired and the next run starts.
    Retired,
}

/// The reason why a record cannot be in the next block.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InclusionError {
    /// There is no DKG for it.
    #[error("this network's dice key came from a dealer")]
    NoGeneration,
    /// Its run or stage has not started.
    #[error("it is for a run or a stage that has not begun")]
    Early,
    /// Its run or stage is over.
    #[error("it is for a run or a stage that is over")]
    Late,
    /// Its author is excluded from dealing for an earlier bad deal.
    #[error("its author is excluded for a bad deal")]
    Excluded,
    /// Its author has already submitted a record of this kind.
    #[error("its author has already submitted one")]
    Repeated,
    /// It attests to a different set of deals than the run's.
    #[error("it attests to a different set of deals")]
    OtherDeals,
    /// It complains about a member that has not dealt.
    #[error("it complains about validator {0}, which has not dealt")]
    NoSuchDeal(ValidatorIndex),
    /// Its complaint about this dealer is invalid.
    #[error("its complaint about validator {0} is invalid")]
    FalseComplaint(ValidatorIndex),
    /// The block already has the maximum number of records.
    #[error("the block has no room for more records")]
    NoRoom,
}

/// Looks up a deal of an executed block by run version and dealer.
pub type Deals<'a> = dyn Fn(u32, ValidatorIndex) -> Option<&'a Deal> + 'a;

impl Generation {
    /// Starts the first run of an epoch among `members`, in the block at `height`.
    pub fn open(epoch: Epoch, members: List<Member, MEMBERS>, height: Height) -> Self {
        Self::open_from(epoch, 0, members, height)
    }

    /// Like `open`, but starts at `version`, since the versions of failed runs are never reused.
    pub fn open_from(
        epoch: Epoch,
        version: u32,
        members: List<Member, MEMBERS>,
        height: Height,
    ) -> Self {
        let mut generation = Self {
            epoch,
            version,
            members,
            stage: Stage::Exhausted,
            excluded: SortedSet::new(),
            deals: SortedMap::new(),
            attested: SortedSet::new(),
            counted: SortedSet::new(),
            retired: SortedMap::new(),
        };
        generation.begin(height);
        generation
    }

    /// K = n − f: the minimum number of shares for a coin, and of dealers and attesters for a key.
    pub fn threshold(&self) -> u16 {
        super::threshold(self.members.len())
    }

    /// The member at `index`.
    pub fn member(&self, index: ValidatorIndex) -> Option<&Member> {
        self.members.get(usize::from(index.0))
    }

    /// The members' sealing keys, in member order.
    pub fn sealing_keys(&self) -> Vec<SealingKey> {
        self.members.iter().map(|member| member.sealing).collect()
    }

    /// The id of the current run.
    pub const fn run(&self, network: NetworkId) -> RunId {
        self.run_of(network, self.version)
    }

    /// The id of the run with this version.
    pub const fn run_of(&self, network: NetworkId, version: u32) -> RunId {
        RunId { network, epoch: self.epoch, version }
    }

    /// The id of the key that the current run generates.
    pub const fn key(&self) -> DiceKeyId {
        DiceKeyId { epoch: self.epoch, version: self.version }
    }

    /// Whether the current run's key is in force.
    pub const fn is_active(&self) -> bool {
        match self.stage {
            Stage::Active => true,
            Stage::Dealing { .. } | Stage::Attesting { .. } | Stage::Exhausted => false,
        }
    }

    /// Whether the next blocks may advance the run, even without new records.
    pub const fn is_running(&self) -> bool {
        match self.stage {
            Stage::Dealing { .. } | Stage::Attesting { .. } => true,
            Stage::Active | Stage::Exhausted => false,
        }
    }

    /// Whether the stage has enough records, so that it ends at its deadline if not before.
    pub(crate) fn awaits_deadline(&self) -> bool {
        let count = match self.stage {
            Stage::Dealing { .. } => self.deals.len(),
            Stage::Attesting { .. } => self.attested.len(),
            Stage::Active | Stage::Exhausted => return false,
        };
        count >= usize::from(self.threshold())
    }

    /// The run's dealers against which there is no valid complaint.
    pub fn qualified(&self) -> impl Iterator<Item = ValidatorIndex> + '_ {
        self.deals.keys().copied().filter(|dealer| !self.excluded.contains(dealer))
    }

    /// The hash that this run's attestations must contain; fixed once the dealing stage has ended.
    pub fn deals_hash(&self, network: NetworkId) -> Hash {
        Hash::of("bitcraps 2026 attested deals", &(self.run(network), &self.deals))
    }

    /// Checks whether a record could come next, without verifying its complaints.
    pub fn expects(
        &self,
        network: NetworkId,
        record: &VerifiedRecord,
    ) -> Result<(), InclusionError> {
        let record = record.record();
        if record.version != self.version {
            let early = record.version > self.version;
            return Err(if early { InclusionError::Early } else { InclusionError::Late });
        }
        match &record.statement {
            Statement::Deal(_) => {
                if self.deals.contains_key(&record.author) {
                    return Err(InclusionError::Repeated);
                }
                if self.excluded.contains(&record.author) {
                    return Err(InclusionError::Excluded);
                }
                match self.stage {
                    Stage::Dealing { .. } => Ok(()),
                    Stage::Attesting { .. } | Stage::Active | Stage::Exhausted => {
                        Err(InclusionError::Late)
                    }
                }
            }
            Statement::Attest(attest) => match self.stage {
                Stage::Dealing { .. } => Err(InclusionError::Early),
                Stage::Exhausted => Err(InclusionError::Late),
                Stage::Attesting { .. } | Stage::Active => {
                    if self.attested.contains(&record.author) {
                        Err(InclusionError::Repeated)
                    } else if attest.deals != self.deals_hash(network) {
                        Err(InclusionError::OtherDeals)
                    } else {
                        Ok(())
                    }
                }
            },
        }
    }

    /// Checks whether a record can come next, and returns the dealers against which it has valid
    /// complaints. Complaints about dealers that are already excluded are not verified.
    pub fn check_record(
        &self,
        network: NetworkId,
        record: &VerifiedRecord,
        deals: &Deals<'_>,
    ) -> Result<SortedSet<ValidatorIndex>, InclusionError> {
        self.expects(network, record)?;
        let Record { author, statement, .. } = record.record();
        let complaints = match statement {
            Statement::Deal(_) => return Ok(SortedSet::new()),
            Statement::Attest(attest) => &attest.complaints,
        };
        let member = self.member(*author).expect("a verified record is by a member");
        let mut held = SortedSet::new();
        let is_new = |complaint: &&Complaint| !self.excluded.contains(&complaint.dealer);
        for complaint in complaints.iter().filter(is_new) {
            let dealer = complaint.dealer;
            if !self.deals.contains_key(&dealer) {
                return Err(InclusionError::NoSuchDeal(dealer));
            }
            let deal = deals(self.version, dealer).expect("every deal of the run is stored");
            // Unproved complaints would let one faulty member exclude all honest dealers.
            if !complaint.holds(&self.run(network), deal, *author, member.sealing) {
                return Err(InclusionError::FalseComplaint(dealer));
            }
            held.insert(dealer);
        }
        Ok(held)
    }

    /// Applies a record, or rejects it without changing anything. The caller must store a deal so
    /// that `deals` finds it from now on.
    pub fn apply(
        &mut self,
        network: NetworkId,
        record: &VerifiedRecord,
        deals: &Deals<'_>,
    ) -> Result<(), InclusionError> {
        let held = self.check_record(network, record, deals)?;
        let Record { author, statement, .. } = record.record();
        match statement {
            Statement::Deal(deal) => _ = self.deals.insert(*author, deal.hash()),
            Statement::Attest(_) => {
                self.attested.insert(*author);
                self.excluded.extend(held);
            }
        }
        Ok(())
    }

    /// Advances the run by at most one step at the end of the block at `height`. `sum` returns the
    /// result of a [`Sum`] of the current deals, which may be precomputed.
    pub fn advance(
        &mut self,
        height: Height,
        sum: impl FnOnce(&Self) -> Option<DiceKey>,
    ) -> Advance {
        let enough = usize::from(self.threshold());
        match self.stage {
            Stage::Dealing { until } => {
                let able = self.members.len() - self.excluded.len();
                let count = self.deals.len();
                // The deadline alone is not enough: K deals include an honest one, which keeps the
                // key secret. It depends only on blocks, so all nodes end the stage together.
                if count < able && (height < until || count < enough) {
                    return Advance::Nothing;
                }
                self.stage = Stage::Attesting { until: self.deadline(height) };
                Advance::Dealt
            }
            Stage::Attesting { until } => {
                if self.qualified().count() < enough {
                    return self.restart(height);
                }
                let count = self.attested.len();
                // A key of which fewer than K members hold a share could never produce a coin.
                if count < self.members.len() && (height < until || count < enough) {
                    return Advance::Nothing;
                }
                self.close(height, sum)
            }
            Stage::Active => {
                // A late complaint shows that a member has no valid share. The key is retired
                // rather than changed, because pending rolls are bound to it (F1).
                if self.counted.is_disjoint(&self.excluded) {
                    return Advance::Nothing;
                }
                let counted = core::mem::take(&mut self.counted);
                self.retired.insert(self.version, counted);
                self.next_run(height);
                Advance::Retired
            }
            Stage::Exhausted => Advance::Nothing,
        }
    }

    /// Drops the retired keys that no pending roll needs, and returns their dealers, whose deals
    /// can be discarded.
    pub fn forget(
        &mut self,
        is_waited_for: impl Fn(u32) -> bool,
    ) -> SortedMap<u32, SortedSet<ValidatorIndex>> {
        let (kept, forgotten) = core::mem::take(&mut self.retired)
            .into_iter()
            .partition(|(version, _)| is_waited_for(*version));
        self.retired = kept;
        forgotten
    }

    fn close(&mut self, height: Height, sum: impl FnOnce(&Self) -> Option<DiceKey>) -> Advance {
        let Some(key) = sum(self) else { return self.restart(height) };
        self.stage = Stage::Active;
        self.counted = self.qualified().collect();
        Advance::Made(key)
    }

    fn restart(&mut self, height: Height) -> Advance {
        let dealers = self.deals.keys().copied().collect();
        self.next_run(height);
        Advance::Restarted(dealers)
    }

    fn next_run(&mut self, height: Height) {
        // Deals derive their secrets from the version (P2). Reusing it would deal the same secrets
        // again, including the shares that complaints have revealed.
        self.version += 1;
        self.begin(height);
    }

    fn begin(&mut self, height: Height) {
        self.deals.clear();
        self.attested.clear();
        let able = self.members.len() - self.excluded.len();
        self.stage = if able < usize::from(self.threshold()) {
            Stage::Exhausted
        } else {
            Stage::Dealing { until: self.deadline(height) }
        };
    }

    fn deadline(&self, height: Height) -> Height {
        let blocks = STAGE_TIMEOUT_BLOCKS + self.members.len() as u64;
        Height(height.0.saturating_add(blocks))
    }
}

impl InclusionError {
    /// Whether this proves misbehaviour by the record's author: an honest validator never submits
    /// such a record, in any state.
    pub const fn is_false_complaint(&self) -> bool {
        match self {
            Self::FalseComplaint(_) => true,
            Self::NoGeneration
            | Self::Early
            | Self::Late
            | Self::Excluded
            | Self::Repeated
            | Self::OtherDeals
            | Self::NoSuchDeal(_)
            | Self::NoRoom => false,
        }
    }
}
