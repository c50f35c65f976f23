//! Judging what neighbours say, from the genesis on.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::{Found, Lack, LightAnswer, Subject, Trail};
use crate::block::{Commitments, Header, Height, Milestone};
use crate::chain::{Genesis, StateEntry, StateKey, is_closing_header};
use crate::consensus::{Decided, Finalization, ValidatorSet};
use crate::hooks::Hooks;
use crate::identity::{Context, Epoch};
use crate::link::Fault;
use crate::receipt::{self, Asked, Receipt, Trust};
use crate::wire::{Hash, List, decode, encode};

/// Headers that are remembered; the oldest goes. Each is compared with what neighbours say of its
/// height. 1,024 are some 350 kB.
pub const HEADERS: usize = 1024;

/// The first byte of what is kept with ends. A trail by itself has fewer headers.
const KEPT_WITH_ENDS: u8 = 127;
/// Bytes that may be kept: a thousand ends of small networks.
const MOST_KEPT_BYTES: usize = 16 << 20;

/// What is known of a network by its headers alone.
#[derive(Clone, Debug)]
pub struct Follower {
    genesis: Genesis,
    /// How the earlier epochs ended.
    ends: Vec<Decided>,
    /// Whether somebody has shown headers of a later epoch.
    lacks_end: bool,
    /// What has to be met on the way.
    milestone: Option<Milestone>,
    context: Context,
    validators: ValidatorSet,
    validators_hash: Hash,
    /// Oldest first, each the parent of the next; at most [`HEADERS`].
    headers: VecDeque<Header>,
    /// The signatures under the last of them.
    finalization: Option<Finalization>,
}

/// What an answer is good for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Judged {
    /// It proves this.
    Proven(Proven),
    /// It proves nothing, and whoever gave it may be honest.
    Nothing(Lack),
}

/// What an answer proves.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Proven {
    /// Headers, up to this one.
    Headers(Box<Header>),
    /// What lies under a key in the state after this block; nothing, if `None`.
    Entry(Box<Header>, Option<Box<StateEntry>>),
    /// How a roll came out.
    Receipt(Box<Receipt>, Box<receipt::Proven>),
}

/// What an honest neighbour does not say.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Lie {
    /// It does not prove what it says; nothing else is known to be wrong.
    Unproven(Fault),
    /// A quorum signed it, and a quorum signed the opposite: nothing on this network can be
    /// believed. In a sentence.
    Contradiction(String),
}

impl Trail {
    /// Whether each header stands on the one before and the signatures are of the last; says
    /// nothing of the signatures.
    fn is_linked(&self) -> bool {
        let stands = |pair: &[Header]| {
            let [parent, header] = pair else { return false };
            header.height == parent.height.next()
                && (header.parent.view, header.parent.hash) == (parent.view, parent.hash())
        };
        self.headers.windows(2).all(stands)
            && self.headers.last().is_some_and(|last| {
                (self.finalization.view, self.finalization.block) == (last.view, last.hash())
            })
    }
}

impl Follower {
    /// Knows the genesis, which must have passed [`Genesis::check`], and nothing above it.
    pub fn new(genesis: Genesis) -> Self {
        let context = Context { network: genesis.network(), epoch: Epoch(0) };
        let members = genesis.validators.iter().map(|card| card.address.peer).collect();
        Self {
            validators: ValidatorSet::new(members, &context),
            validators_hash: genesis.validators_hash(),
            context,
            genesis,
            ends: Vec::new(),
            lacks_end: false,
            milestone: None,
            headers: VecDeque::new(),
            finalization: None,
        }
    }

    /// The same follower with a simulation's hooks.
    pub(crate) fn with_hooks(self, hooks: Hooks) -> Self {
        Self { validators: self.validators.with_hooks(hooks), ..self }
    }

    /// The network is known to have come to this epoch in this way. Headers of earlier epochs are old
    /// or forged, and are not believed.
    ///
    /// # Errors
    ///
    /// If the epoch is known to have begun in another way.
    pub fn expect_milestone(&mut self, milestone: Milestone) -> Result<(), Lie> {
        let mut closings = self.ends.iter().filter_map(Decided::as_end);
        if closings.any(|closing| milestone.contradicts(&closing)) {
            return Err(Lie::Contradiction(milestone.contradiction()));
        }
        self.milestone = Some(milestone);
        Ok(())
    }

    /// Whether the network is known to have come to a later epoch than this node.
    fn is_early(&self) -> bool {
        self.milestone.is_some_and(|milestone| milestone.epoch > self.context.epoch)
    }

    /// The network's beginning.
    pub const fn genesis(&self) -> &Genesis {
        &self.genesis
    }

    /// Those who sign headers.
    pub const fn validators(&self) -> &ValidatorSet {
        &self.validators
    }

    /// The newest header that a quorum signed, as far as anybody has shown.
    pub fn tip(&self) -> Option<&Header> {
        self.headers.back()
    }

    /// Its height; 0 if none was shown yet.
    pub fn height(&self) -> Height {
        self.tip().map_or(Height(0), |tip| tip.height)
    }

    /// The newest header with its signatures, to begin with another time.
    pub fn newest(&self) -> Option<Trail> {
        let headers = List::new(alloc::vec![*self.tip()?]).ok()?;
        Some(Trail { headers, finalization: self.finalization.clone()? })
    }

    /// The bytes that [`resume`](Self::resume) reads; `None` if there is no header yet.
    pub(crate) fn kept(&self) -> Option<Vec<u8>> {
        let trail = self.newest()?;
        Some(match self.ends.is_empty() {
            true => encode(&trail),
            false => [&[KEPT_WITH_ENDS], &encode(&(&self.ends, &trail))[..]].concat(),
        })
    }

    /// Takes in what was kept another time, as far as it holds.
    pub(crate) fn resume(&mut self, bytes: &[u8]) {
        let most = MOST_KEPT_BYTES;
        let (ends, trail) = match bytes.strip_prefix(&[KEPT_WITH_ENDS]) {
            Some(rest) => match decode::<(Vec<Decided>, Trail)>(rest, most) {
                Ok(kept) => kept,
                Err(_) => return,
            },
            None => match decode(bytes, most) {
                Ok(trail) => (Vec::new(), trail),
                Err(_) => return,
            },
        };
        if ends.into_iter().all(|end| self.cross(&end).is_ok()) {
            // If it does not hold, this node asks its neighbours.
            let _ = self.follow(&trail);
        }
    }

    /// The epoch whose validators are known.
    pub const fn epoch(&self) -> Epoch {
        self.context.epoch
    }

    /// Whether the network has come to a later epoch, so that the end of this one has to be asked for:
    /// it is in the state under [`StateKey::End`].
    pub const fn lacks_end(&self) -> bool {
        self.lacks_end
    }

    /// Whether these are headers of a later epoch, whose validators are not known yet.
    fn is_later(&self, trail: &Trail) -> bool {
        let is_later =
            |last: &Header| last.network == self.context.network && last.epoch > self.context.epoch;
        trail.headers.last().is_some_and(is_later)
    }

    /// Whether these are headers of an epoch that has ended, as an honest neighbour that lags sends.
    fn is_earlier(&self, trail: &Trail) -> bool {
        trail.headers.last().is_some_and(|last| last.epoch < self.context.epoch)
    }

    /// The end of the epoch, whoever shows it.
    fn cross(&mut self, end: &Decided) -> Result<(), Lie> {
        let unproven = Lie::Unproven(Fault::BadCertificate);
        let closing = end.verify_end(&self.validators, &self.context).ok_or(unproven)?;
        let is_last = self.height() <= closing.height;
        let known = self.header(closing.height);
        if !is_last || known.is_some_and(|known| known.hash() != closing.last.hash) {
            return Err(self.contradiction(closing.height));
        }
        if let Some(milestone) = self.milestone.filter(|it| it.contradicts(&closing)) {
            return Err(Lie::Contradiction(milestone.contradiction()));
        }
        let context = Context { network: self.context.network, epoch: closing.epoch };
        let hooks = self.validators.hooks().clone();
        self.validators =
            ValidatorSet::new(closing.validators.to_vec(), &context).with_hooks(hooks);
        self.validators_hash = Commitments::hash_of_validators(&closing.validators);
        self.context = context;
        self.lacks_end = false;
        self.ends.push(end.clone());
        Ok(())
    }

    /// What to believe of a receipt of this epoch without it; `None` if the epoch is not known yet.
    fn trust(&self, epoch: Epoch) -> Option<Trust<'_>> {
        if epoch == Epoch(0) {
            return Some(Trust::Genesis(&self.genesis));
        }
        let end = self.ends.get(usize::try_from(epoch.0 - 1).ok()?)?;
        Some(Trust::End(end))
    }

    /// Takes in headers, whoever shows them.
    ///
    /// # Errors
    ///
    /// Nothing has changed.
    pub fn follow(&mut self, trail: &Trail) -> Result<(), Lie> {
        let unproven = Lie::Unproven(Fault::BadCertificate);
        let last = *trail.headers.last().ok_or(unproven.clone())?;
        let is_of_us = |header: &Header| {
            (header.network, header.epoch) == (self.context.network, self.context.epoch)
                && header.commitments.validators == self.validators_hash
                && !is_closing_header(header, self.ends.last())
        };
        if !trail.headers.iter().all(is_of_us) || !trail.is_linked() {
            return Err(unproven);
        }
        if self.tip().is_none_or(|tip| tip.hash() != last.hash()) {
            let verified =
                trail.finalization.verify(&self.validators, &self.context, |_: &_| false);
            verified.map_err(|_| unproven)?;
        }
        for header in trail.headers.iter() {
            self.compare(header)?;
        }
        self.extend(trail);
        Ok(())
    }

    /// Adds headers that hold, above those that are here already.
    fn extend(&mut self, trail: &Trail) {
        let news: Vec<Header> = {
            let height = self.height();
            trail.headers.iter().filter(|header| header.height > height).copied().collect()
        };
        let Some(first) = news.first() else { return };
        if first.height != self.height().next() {
            self.headers.clear();
        }
        for header in news {
            if self.headers.len() == HEADERS {
                self.headers.pop_front();
            }
            self.headers.push_back(header);
        }
        self.finalization = Some(trail.finalization.clone());
    }

    /// The header of this height, if it is remembered.
    pub fn header(&self, height: Height) -> Option<&Header> {
        let first = self.headers.front()?.height.0;
        let index = height.0.checked_sub(first)?;
        self.headers.get(usize::try_from(index).ok()?)
    }

    /// Whether a header that a quorum made final goes with those that are remembered.
    fn compare(&self, header: &Header) -> Result<(), Lie> {
        let below = header.height.0.checked_sub(1).map(Height);
        let parent = below.and_then(|height| self.header(height));
        let fits = self.header(header.height).is_none_or(|known| known == header)
            && parent.is_none_or(|parent| parent.hash() == header.parent.hash);
        if fits { Ok(()) } else { Err(self.contradiction(header.height)) }
    }

    fn contradiction(&self, height: Height) -> Lie {
        let (n, f) = (self.validators.len(), self.validators.faults());
        Lie::Contradiction(format!(
            "two chains that contradict each other at height {height} both bear a quorum's \
             signatures: at least {} of the {n} validators signed both; nothing on this network can be \
             believed",
            n - 2 * f
        ))
    }

    /// Judges what was answered to a question about `subject`, by somebody who was told that this
    /// node has the header of height `least`. What headers it brings are taken in.
    pub fn judge(
        &mut self,
        subject: &Subject,
        least: Height,
        answer: LightAnswer,
    ) -> Result<Judged, Lie> {
        let LightAnswer { subject: of, trail, found } = answer;
        let unproven = Err(Lie::Unproven(Fault::BadBlock));
        if of != *subject {
            return unproven;
        }
        if let (Subject::Entry(StateKey::End(epoch)), Found::Entry(entry, _)) = (subject, &found)
            && let StateEntry::End(end) = &**entry
            && *epoch == self.context.epoch
        {
            self.cross(end)?;
        }
        let last = match &trail {
            Some(trail) if self.is_later(trail) || self.is_early() => {
                // It may be a lie. Then nobody has the end, and an honest neighbour proves that.
                self.lacks_end = true;
                None
            }
            Some(trail) if self.is_earlier(trail) => None,
            Some(trail) => {
                self.follow(trail)?;
                trail.headers.last().copied()
            }
            None => None,
        };
        let newest = last.filter(|last| last.height >= least);
        match (subject, found, newest) {
            (_, Found::Nothing(lack), _) => Ok(Judged::Nothing(lack)),
            (Subject::Headers, Found::Headers, None)
            | (Subject::Entry(_), Found::Entry(..) | Found::Absent(_), None) => {
                Ok(Judged::Nothing(Lack::Behind))
            }
            (Subject::Headers, Found::Headers, Some(header)) => {
                Ok(Judged::Proven(Proven::Headers(Box::new(header))))
            }
            (Subject::Entry(key), Found::Entry(entry, proof), Some(header)) => {
                let holds = proof.verify(&header.commitments.state, key, &entry);
                let proven = Proven::Entry(Box::new(header), Some(entry));
                if holds { Ok(Judged::Proven(proven)) } else { unproven }
            }
            (Subject::Entry(key), Found::Absent(part), Some(header)) => {
                let holds = part.lacks(key, &header.commitments.state);
                if holds && *key == StateKey::End(self.context.epoch) {
                    self.lacks_end = false;
                }
                let proven = Proven::Entry(Box::new(header), None);
                if holds { Ok(Judged::Proven(proven)) } else { unproven }
            }
            (Subject::Receipt { table, round, player }, Found::Receipt(mut receipt), _) => {
                let asked = Asked { table: Some(*table), round: Some(*round), player: *player };
                let Some(trust) = self.trust(receipt.header.epoch) else {
                    self.lacks_end = true;
                    return Ok(Judged::Nothing(Lack::Behind));
                };
                let verdict = receipt.verify(trust, &asked);
                let Ok(proven) = verdict.end else { return unproven };
                if proven.player != *player {
                    return unproven;
                }
                self.compare(&proven.header)?;
                // Others may know nothing but the genesis.
                receipt.ends =
                    self.ends.iter().take(receipt.header.epoch.0 as usize).cloned().collect();
                Ok(Judged::Proven(Proven::Receipt(receipt, proven)))
            }
            (
                Subject::Headers | Subject::Entry(_) | Subject::Receipt { .. },
                Found::Headers | Found::Entry(..) | Found::Absent(_) | Found::Receipt(_),
                _,
            ) => unproven,
        }
    }
}
