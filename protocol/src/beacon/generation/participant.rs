//! One validator's role in the DKG: it deals, decrypts the other deals, attests, and computes its
//! share of the key. All its state can be rebuilt from the chain and its secrets are derived
//! deterministically, so a crash at any moment loses nothing.

use alloc::boxed::Box;
use core::fmt;

use curve25519_dalek::scalar::Scalar;
use zeroize::Zeroizing;

use super::{
    Attest, Complaint, Deal, Deals, Generation, Kind, Record, SignedRecord, Stage, Statement,
};
use crate::beacon::key::{DiceKeyId, ShareSecret};
use crate::beacon::sealing::SealingSecret;
use crate::block::ValidatorIndex;
use crate::collections::{SortedMap, SortedSet};
use crate::hooks;
use crate::identity::{Keypair, NetworkId};
use crate::wire::{Hash, List};

/// A DKG member with its secrets.
#[cfg_attr(feature = "simulation", derive(Clone))]
pub struct Participant {
    network: NetworkId,
    index: ValidatorIndex,
    keypair: Keypair,
    sealing: SealingSecret,
    /// The decrypted shares of the current run and of retired keys that are still needed, by
    /// version. Holds no more runs than [`Generation`] refers to.
    opened: SortedMap<u32, SortedMap<ValidatorIndex, Opened>>,
    /// The key versions whose share has been returned.
    done: SortedSet<u32>,
    /// Whether its deals derive their secrets from the members too.
    binds_members: bool,
}

type Opened = Result<Zeroizing<Scalar>, Complaint>;

/// The result of one step of a participant.
#[derive(Debug)]
pub enum Step {
    /// There is nothing to do.
    Idle,
    /// A share was decrypted; there may be more to do.
    Opened,
    /// Submit this record to the chain.
    Say(SignedRecord),
    /// This member's secret share of a completed key.
    Share(DiceKeyId, ShareSecret),
}

impl Participant {
    /// Creates the participant for member `index`, which holds `keypair`.
    pub fn new(network: NetworkId, index: ValidatorIndex, keypair: &Keypair) -> Self {
        Self {
            network,
            index,
            keypair: keypair.clone(),
            sealing: SealingSecret::of(keypair),
            opened: SortedMap::new(),
            done: SortedSet::new(),
            binds_members: false,
        }
    }

    pub(crate) const fn set_binds_members(&mut self, binds_members: bool) {
        self.binds_members = binds_members;
    }

    /// The member's index.
    pub const fn index(&self) -> ValidatorIndex {
        self.index
    }

    /// Performs one step: creates a deal, decrypts one share, or attests. `deals` must belong to
    /// the same finalized state as `generation`. `is_said` returns whether this member has
    /// submitted a record of that kind in this run, even if it is not in a block yet.
    pub fn step(
        &mut self,
        generation: &Generation,
        deals: &Deals<'_>,
        is_said: impl Fn(Kind) -> bool,
    ) -> Step {
        let Generation { version, retired, .. } = generation;
        let is_live = |of: &u32| of == version || retired.contains_key(of);
        self.opened.retain(|of, _| is_live(of));
        self.done.retain(is_live);
        if let Stage::Dealing { .. } = generation.stage
            && !generation.deals.contains_key(&self.index)
            && !generation.excluded.contains(&self.index)
            && !is_said(Kind::Deal)
        {
            return Step::Say(self.deal(generation));
        }
        // All deals are opened first: a member attests only once, and cannot complain afterwards.
        if let Some((version, dealer, deal)) = self.unopened(generation, deals) {
            let run = generation.run_of(self.network, version);
            let opened = deal.open(&run, dealer, self.index, &self.sealing);
            self.opened.entry(version).or_default().insert(dealer, opened);
            return Step::Opened;
        }
        if let Stage::Attesting { .. } | Stage::Active = generation.stage
            && !generation.attested.contains(&self.index)
            && !is_said(Kind::Attest)
        {
            return Step::Say(self.attest(generation));
        }
        for (version, dealers) in made(generation) {
            if self.done.insert(version)
                && let Some(share) = self.share(version, dealers)
            {
                return Step::Share(DiceKeyId { epoch: generation.epoch, version }, share);
            }
        }
        Step::Idle
    }

    /// Returns this member's share of `key`, the active key of `generation`, if it is valid.
    ///
    /// It verifies only the sum of the dealt shares, which is much faster than [`step`](Self::step)
    /// but cannot name a cheating dealer.
    #[cfg(any(test, feature = "simulation"))]
    #[doc(hidden)]
    pub fn share_of(
        &self,
        key: &crate::beacon::DiceKey,
        generation: &Generation,
        deals: &Deals<'_>,
    ) -> Option<ShareSecret> {
        let run = generation.run_of(self.network, key.version);
        let mut sum = Zeroizing::new(Scalar::ZERO);
        for &dealer in &generation.counted {
            *sum +=
                *deals(key.version, dealer)?.decrypt(&run, dealer, self.index, &self.sealing)?;
        }
        let share = ShareSecret::new(self.index, sum);
        (key.member(self.index)? == *share.public()).then_some(share)
    }

    fn deal(&self, generation: &Generation) -> SignedRecord {
        let run = generation.run(self.network);
        let keys = generation.sealing_keys();
        let make = if self.binds_members { Deal::make_for_receivers } else { Deal::make };
        let threshold = generation.threshold();
        // Simulated attackers and restarted nodes make the same deal many times.
        let inputs = (run, self.index, &keys, threshold, self.keypair.peer(), self.binds_members);
        let name = || Hash::of("bitcraps 2026 shared deal", &inputs);
        let deal = hooks::cached(name, || make(&run, self.index, &keys, threshold, &self.keypair));
        self.say(generation, Statement::Deal(Box::new(Deal::clone(&deal))))
    }

    fn attest(&self, generation: &Generation) -> SignedRecord {
        let opened = self.opened.get(&generation.version).into_iter().flatten();
        let complaints = opened
            .filter(|(dealer, _)| !generation.excluded.contains(dealer))
            .filter_map(|(_, opened)| opened.as_ref().err().copied());
        let attest = Attest {
            deals: generation.deals_hash(self.network),
            complaints: List::new(complaints.collect()).expect("at most one per member"),
        };
        self.say(generation, Statement::Attest(attest))
    }

    fn say(&self, generation: &Generation, statement: Statement) -> SignedRecord {
        let Generation { epoch, version, .. } = *generation;
        let record = Record { epoch, version, author: self.index, statement };
        record.sign(&self.keypair, self.network)
    }

    /// The next deal that this member still needs to decrypt.
    fn unopened<'a>(
        &self,
        generation: &Generation,
        deals: &Deals<'a>,
    ) -> Option<(u32, ValidatorIndex, &'a Deal)> {
        let wanted = |(version, dealer): &(u32, ValidatorIndex)| {
            !self.opened.get(version).is_some_and(|opened| opened.contains_key(dealer))
        };
        let (version, dealer) = needed(generation).find(wanted)?;
        let deal = deals(version, dealer).expect("every counted deal is stored");
        Some((version, dealer, deal))
    }

    /// The sum of the decrypted shares, or `None` if one of them was invalid.
    fn share(&self, version: u32, dealers: &SortedSet<ValidatorIndex>) -> Option<ShareSecret> {
        let opened = self.opened.get(&version)?;
        let mut sum = Zeroizing::new(Scalar::ZERO);
        for dealer in dealers {
            *sum += **opened.get(dealer)?.as_ref().ok()?;
        }
        Some(ShareSecret::new(self.index, sum))
    }
}

/// The completed keys, with the dealers whose deals make them up.
fn made(generation: &Generation) -> impl Iterator<Item = (u32, &SortedSet<ValidatorIndex>)> {
    let present = generation.is_active().then_some((generation.version, &generation.counted));
    let retired = generation.retired.iter().map(|(version, dealers)| (*version, dealers));
    retired.chain(present)
}

/// The deals that every member must decrypt: of completed keys, and of a run that is attesting.
fn needed(generation: &Generation) -> impl Iterator<Item = (u32, ValidatorIndex)> {
    let of_made = made(generation)
        .flat_map(|(version, dealers)| dealers.iter().map(move |dealer| (version, *dealer)));
    let attesting = matches!(generation.stage, Stage::Attesting { .. });
    let dealt = attesting.then(|| generation.qualified()).into_iter().flatten();
    of_made.chain(dealt.map(|dealer| (generation.version, dealer)))
}

impl fmt::Debug for Participant {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Participant({})", self.index)
    }
}
