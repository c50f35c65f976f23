//! The keys of a private network. Members' messages are encrypted under the newest key, so that
//! relays outside the network can carry them but not read them.
//!
//! Holding the key gives access, and each rotation lists the members that receive the next key. A
//! network is private if its nodes were created with a key. Validators propose a
//! [successor](Endorsed), encrypted to all remaining members, and f + 1 of them must endorse it. An
//! excluded member can read nothing further, and its messages are rejected after [`GRACE`]. A
//! member that was only offline requests the latest rotation from the first member it meets, which
//! serves it to the members that it lists.
//!
//! A faulty validator can complete a proposal at any time. To a node that was offline, that looks
//! like a rotation that it missed, so refusing old proposals would split the network. Instead, a
//! later proposal outranks an earlier one, and members that joined since are sent the key too.

mod approvers;
mod key;
mod pairwise;
mod rotation;
#[cfg(any(test, feature = "simulation"))]
mod self_check;
#[cfg(test)]
mod tests;

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use approvers::Approvers;

use crate::collections::{SortedMap, SortedSet};

pub(crate) use key::SEAL_BYTES;
use key::Sealer;
pub use key::{Envelope, KeyId, NetworkKey};
pub use rotation::{Endorsed, MEMBERS, MemberKeyError};
use rotation::{EndorsementError, Rotation};

use crate::block::{Height, ValidatorIndex};
use crate::identity::{Context, Epoch, Keypair, PeerId};
use crate::link::Fault;
use crate::rng::Rng;
use crate::time::Time;
use crate::wire::{DecodeError, Hash, List, decode, encode};

/// How long messages under a superseded key are still accepted, so that those sent before the
/// rotation reached everybody arrive.
pub const GRACE: Duration = Duration::from_secs(60);
/// Maximum number of keys retained to recognize members that were offline. The oldest is evicted.
pub const KEYS: usize = 8;
/// Maximum number of rotations that await endorsements. Further ones are rejected.
const PENDING: usize = 8;
/// The rate limit on a validator's proposals: the burst, and the refill interval. Each proposal is
/// up to 82 kB that every node relays.
const PROPOSAL_BURST: u32 = 8;
const PROPOSAL_INTERVAL: Duration = Duration::from_secs(10);
/// The number of earlier epochs whose validators are retained.
const FORMER: usize = 8;
/// Maximum size of an encoded [`StoredKeys`]: the keys, and a rotation with its signatures.
const STORED_BYTES: usize = 256 * 1024;

/// The keyring state that a member persists across restarts. It contains secret keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredKeys {
    /// The keys, newest first; empty if the network is not private.
    pub keys: List<NetworkKey, KEYS>,
    /// The rotation that introduced the newest key, for members that were offline.
    pub rotation: Option<Endorsed>,
}

impl StoredKeys {
    /// The empty state, for a network that is not private.
    pub fn nothing() -> Self {
        Self { keys: List::new(Vec::new()).expect("an empty list fits"), rotation: None }
    }

    /// The state of a new member that was given `key`.
    pub fn of(key: NetworkKey) -> Self {
        Self { keys: List::new(alloc::vec![key]).expect("one key"), rotation: None }
    }

    /// Adds `key` if it is newer than all stored keys, so that a member that was excluded from a
    /// rotation can be invited again.
    #[must_use]
    pub fn with(self, key: NetworkKey) -> Self {
        let Self { keys, rotation } = self;
        if keys.first().is_some_and(|newest| newest.version() >= key.version()) {
            return Self { keys, rotation };
        }
        let version = key.version();
        let keys = core::iter::once(key).chain(keys.into_vec()).take(KEYS).collect();
        Self {
            keys: List::new(keys).expect("truncated above"),
            rotation: rotation.filter(|endorsed| endorsed.rotation.version >= version),
        }
    }

    /// Encodes the state for [`decode`](Self::decode).
    pub fn encode(&self) -> Vec<u8> {
        encode(self)
    }

    /// Decodes a persisted state.
    ///
    /// # Errors
    ///
    /// If the bytes are not a valid encoding.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        decode(bytes, STORED_BYTES)
    }
}

/// The result of decrypting an envelope.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Opened {
    /// A member's message.
    Message(Bytes),
    /// A message under a superseded key whose grace period has expired.
    Late(Bytes),
    /// The envelope is encrypted under an unknown key.
    Foreign,
    /// Authentication failed: it was not encrypted by a key holder, or not for this context.
    Forged,
}

/// The result of processing a rotation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Heard {
    /// It is already known, or obsolete.
    Known,
    /// It is new or has gained an endorsement, but needs more.
    Pending,
    /// It took effect, and this node has the new key.
    Changed,
    /// It took effect, but excludes this node.
    LeftOut,
}

/// The reason why a rotation cannot be proposed or endorsed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RotationError {
    /// The network is not private.
    #[error("this network is not private: it has no key")]
    NotPrivate,
    /// Only validators can propose and endorse new keys.
    #[error("only validators can propose and approve new keys")]
    NotAValidator,
    /// It lists more than [`MEMBERS`] members.
    #[error("more than {MEMBERS} members: exclude some of them")]
    TooManyMembers,
    /// It excludes a validator, which is not allowed.
    #[error("a validator cannot be excluded")]
    LeavesOutValidator,
    /// The key cannot be encrypted to this member.
    #[error("{0} is not a valid public key")]
    NoKey(PeerId),
    /// No pending rotation has this id.
    #[error("no pending key has that id")]
    Unknown,
    /// A member could be left without the key: the proposal does not give this node a valid copy,
    /// or this node lacks the history to decide on every account.
    #[error(
        "a member could be left without the new key. When proposing: this node lacks the old \
         blocks that show who is a member, so include or exclude each undecided account by name. \
         When approving: this node's copy of the key is missing or invalid, or the member list \
         is older than the current one or newer than this node's last block"
    )]
    Unsound,
    /// Too many rotations are already pending.
    #[error("too many new keys are already pending")]
    Full,
}

/// A summary of a rotation that awaits endorsements, for display.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pending {
    /// The rotation's id.
    pub id: Hash,
    /// The version of its key.
    pub version: u32,
    /// The validators that have endorsed it.
    pub by: Vec<ValidatorIndex>,
    /// The members that would receive the key.
    pub members: Vec<PeerId>,
}

/// A current or superseded key.
#[derive(Clone, Debug)]
struct Held {
    key: NetworkKey,
    sealer: Sealer,
    /// The end of its grace period, if it is superseded.
    until: Option<Time>,
}

/// The keys of one member.
#[derive(Clone, Debug)]
pub(crate) struct Keyring {
    own: Keypair,
    present: Approvers,
    /// Earlier epochs, newest first; at most [`FORMER`]. Their rotations may arrive late.
    former: VecDeque<Approvers>,
    /// Until then, endorsements of validators that left with the last epoch still count.
    handover_until: Time,
    /// When each present validator has its full burst of proposals again.
    proposers: SortedMap<ValidatorIndex, Time>,
    /// Consecutive epochs that this node has not reached. It was sent their ends because it was
    /// offline while the key also changed, and so cannot read those epochs' blocks.
    later: Vec<Approvers>,
    /// The newest rotation that is not endorsed by the validators of any known epoch.
    unverified: Option<Endorsed>,
    /// The newest first; at most [`KEYS`].
    held: Vec<Held>,
    /// The newest rotation that is in force, whether its key is known here or not.
    newest: Option<Endorsed>,
    /// At most [`PENDING`].
    pending: SortedMap<Hash, Endorsed>,
}

impl Keyring {
    /// Creates a keyring from its persisted state.
    pub(crate) fn new(
        kept: StoredKeys,
        own: Keypair,
        context: Context,
        validators: Vec<PeerId>,
        faults: usize,
    ) -> Self {
        let StoredKeys { keys, rotation } = kept;
        let hold = |(position, key): (usize, NetworkKey)| Held {
            sealer: Sealer::new(&key, context.network),
            key,
            until: (position > 0).then_some(Time::ZERO),
        };
        Self {
            held: keys.into_vec().into_iter().enumerate().map(hold).collect(),
            newest: rotation,
            own,
            present: Approvers { context, validators, needed: faults + 1 },
            former: VecDeque::new(),
            handover_until: Time::ZERO,
            proposers: SortedMap::new(),
            later: Vec::new(),
            unverified: None,
            pending: SortedMap::new(),
        }
    }

    /// Switches to the validators of a new epoch.
    pub(crate) fn enter_epoch(&mut self, epoch: Epoch, validators: Vec<PeerId>, faults: usize) {
        let context = Context { epoch, ..self.present.context };
        let next = Approvers { context, validators, needed: faults + 1 };
        self.former.push_front(core::mem::replace(&mut self.present, next));
        self.former.truncate(FORMER);
        self.later.retain(|approvers| approvers.context.epoch > epoch);
        self.pending.clear();
        self.proposers.clear();
    }

    /// Accepts rotations of the epoch that has just ended for [`GRACE`]: one may be in flight.
    pub(crate) fn begin_handover(&mut self, now: Time) {
        self.handover_until = now + GRACE;
    }

    /// The member list of the key in use; `None` for a first key, or one that came with a ticket.
    pub(crate) fn members(&self) -> Option<impl Iterator<Item = PeerId>> {
        let rotation = &self.newest.as_ref()?.rotation;
        if rotation.version != self.key()?.version() {
            return None;
        }
        Some(rotation.members())
    }

    /// Whether the key in use has a member list that this node has not seen.
    pub(crate) fn lacks_members(&self) -> bool {
        self.newest.is_none() && self.key().is_some_and(|key| key.version() > 0)
    }

    /// Stores `endorsed` if it is the missing rotation of the key in use. Returns whether it was.
    pub(crate) fn learn_members(&mut self, endorsed: &Endorsed) -> bool {
        let mut approver_sets = core::iter::once(&self.present).chain(&self.former);
        let is_of = |key| endorsed.rotation.is_of(key, self.present.context.network);
        let is_missing = self.lacks_members()
            && endorsed.is_in_order()
            && self.key().is_some_and(|key| key.version() == endorsed.rotation.version)
            && approver_sets.any(|approvers| approvers.has_endorsed(endorsed))
            && self.key().is_some_and(is_of);
        if is_missing {
            self.newest = Some(endorsed.clone());
        }
        is_missing
    }

    /// The epoch whose end is needed to verify a rotation; `None` if none awaits verification.
    pub(crate) fn wants_end_of(&self) -> Option<Epoch> {
        self.unverified.as_ref()?;
        Some(self.later.last().unwrap_or(&self.present).context.epoch)
    }

    /// The context of the present epoch.
    pub(crate) const fn context(&self) -> Context {
        self.present.context
    }

    /// The context and validators of the last known epoch.
    pub(crate) fn last_known(&self) -> (Context, &[PeerId]) {
        let approvers = self.later.last().unwrap_or(&self.present);
        (approvers.context, &approvers.validators)
    }

    /// Learns the validators of the epoch after the last known one.
    pub(crate) fn learn_epoch(&mut self, epoch: Epoch, validators: Vec<PeerId>, faults: usize) {
        let context = Context { epoch, ..self.present.context };
        self.later.push(Approvers { context, validators, needed: faults + 1 });
    }

    /// Retries the rotation whose validators were unknown, in case they are known now.
    pub(crate) fn retry_rotation(&mut self, now: Time) -> Option<(Hash, Heard)> {
        let endorsed = self.unverified.take()?;
        let heard = self.hear(now, &endorsed).ok()?;
        Some((endorsed.id(), heard))
    }

    /// The state to persist.
    pub(crate) fn kept(&self) -> StoredKeys {
        let keys = self.held.iter().map(|held| held.key.clone()).collect();
        let keys = List::new(keys).expect("at most KEYS are held");
        StoredKeys { keys, rotation: self.newest.clone() }
    }

    /// The newest key; `None` if the network is not private.
    pub(crate) fn key(&self) -> Option<&NetworkKey> {
        self.held.first().map(|held| &held.key)
    }

    /// The ids of the superseded keys, newest first.
    pub(crate) fn old_keys(&self) -> impl Iterator<Item = KeyId> {
        self.held.iter().skip(1).map(|held| held.sealer.id)
    }

    /// Whether a rotation may replace the newest one, as far as is known without decrypting it.
    pub(crate) fn may_follow(&self, endorsed: &Endorsed) -> bool {
        self.version().is_some_and(|version| endorsed.rotation.version >= version)
            && self.newest.as_ref().is_none_or(|newest| newest.rotation != endorsed.rotation)
    }

    /// The newest version that is in force, whether its key is known here or not.
    fn version(&self) -> Option<u32> {
        let newest = self.newest.as_ref().map(|newest| newest.rotation.version);
        newest.or_else(|| self.key().map(NetworkKey::version))
    }

    /// Whether there is a newer key that this node was not given.
    pub(crate) fn is_left_out(&self) -> bool {
        let newest = self.newest.as_ref().map(|newest| newest.rotation.version);
        newest.zip(self.key()).is_some_and(|(newest, key)| newest > key.version())
    }

    /// The rotations that await endorsements.
    pub(crate) fn pending(&self) -> impl Iterator<Item = Pending> {
        self.pending.iter().map(|(id, endorsed)| Pending {
            id: *id,
            version: endorsed.rotation.version,
            by: endorsed.by().collect(),
            members: endorsed.rotation.members().collect(),
        })
    }

    /// The number of endorsements that a rotation needs.
    pub(crate) const fn needed(&self) -> usize {
        self.present.needed
    }

    /// Encrypts a message under `key` if that is still held, or else under the newest key. Returns
    /// `None` if the network is not private.
    pub(crate) fn seal(
        &self,
        key: Option<KeyId>,
        place: &[u8],
        message: &[u8],
    ) -> Option<Envelope> {
        let asked = |held: &&Held| key.is_none_or(|key| held.sealer.id == key);
        let held = self.held.iter().find(asked).or(self.held.first())?;
        Some(held.sealer.seal(place, message))
    }

    /// Decrypts a received envelope.
    pub(crate) fn open(&self, now: Time, place: &[u8], envelope: &Envelope) -> Opened {
        let Some(held) = self.held.iter().find(|held| held.sealer.id == envelope.key) else {
            return Opened::Foreign;
        };
        match held.sealer.open(place, envelope) {
            Some(message) if held.until.is_none_or(|until| now < until) => {
                Opened::Message(message.into())
            }
            Some(message) => Opened::Late(message.into()),
            None => Opened::Forged,
        }
    }

    /// Proposes and endorses a new key for `members`. `rng` must be secret. Returns the rotation to
    /// broadcast, with [`Heard::Changed`] if this validator's endorsement is enough.
    pub(crate) fn propose(
        &mut self,
        now: Time,
        rng: &mut Rng,
        members: &SortedSet<PeerId>,
        listed_at: Height,
    ) -> Result<(Endorsed, Heard), RotationError> {
        let key = self.key().ok_or(RotationError::NotPrivate)?;
        if !self.present.validators.contains(&self.own.peer()) {
            return Err(RotationError::NotAValidator);
        }
        if members.len() > MEMBERS {
            return Err(RotationError::TooManyMembers);
        }
        if !self.present.validators.iter().all(|validator| members.contains(validator)) {
            return Err(RotationError::LeavesOutValidator);
        }
        if self.pending.len() >= PENDING {
            return Err(RotationError::Full);
        }
        let rivals: Vec<_> = self.pending.keys().filter_map(|id| self.pending_key(id)).collect();
        let mut next = key.next(rng, listed_at);
        rivals.iter().for_each(|rival| next.supersede(rival));
        let rotation = Rotation::make(&next, self.present.context.network, members)
            .map_err(|MemberKeyError(peer)| RotationError::NoKey(peer))?;
        let endorsed = Endorsed::new(rotation);
        let id = endorsed.id();
        self.pending.insert(id, endorsed);
        self.endorse(now, id)
    }

    /// The key of a pending rotation.
    pub(crate) fn pending_key(&self, id: &Hash) -> Option<NetworkKey> {
        self.pending.get(id)?.rotation.open(&self.own, self.present.context.network)
    }

    /// Verifies every copy in a pending rotation and endorses it. Returns it for broadcast.
    pub(crate) fn endorse(
        &mut self,
        now: Time,
        id: Hash,
    ) -> Result<(Endorsed, Heard), RotationError> {
        let me = self.own.peer();
        let index = self.present.validators.iter().position(|validator| *validator == me);
        let index = index.ok_or(RotationError::NotAValidator)?;
        let waiting = self.pending.get_mut(&id).ok_or(RotationError::Unknown)?;
        let network = self.present.context.network;
        let key = waiting.rotation.open(&self.own, network).ok_or(RotationError::Unsound)?;
        if !waiting.rotation.is_of(&key, network) {
            return Err(RotationError::Unsound);
        }
        waiting.endorse(ValidatorIndex(index as u16), &self.own, &self.present.context);
        let endorsed = waiting.clone();
        let heard = self.follow(now, id, self.present.needed, Some(key));
        Ok((endorsed, heard))
    }

    /// Processes a received rotation. One that appears invalid may belong to an epoch that this
    /// node has not reached.
    pub(crate) fn hear(&mut self, now: Time, received: &Endorsed) -> Result<Heard, Fault> {
        let network = self.present.context.network;
        let (endorsed, key) = received.split_supplement(&self.own, network).unzip();
        let endorsed = endorsed.as_ref().unwrap_or(received);
        let rotation = &endorsed.rotation;
        if !endorsed.is_in_order() {
            return Err(Fault::Malformed);
        }
        let id = endorsed.id();
        let key = key.flatten().or_else(|| rotation.open(&self.own, network));
        if !self.is_newer(rotation.version, key.as_ref(), id) {
            return Ok(Heard::Known);
        }
        if let Some(needed) = self.needed_elsewhere(now, endorsed) {
            self.pending.insert(id, endorsed.clone());
            return Ok(self.follow(now, id, needed, key));
        }
        // It may belong to a later epoch, in which the excluded member no longer validates.
        if self.present.is_left_out_of(rotation) {
            self.defer(received);
            return Err(Fault::Malformed);
        }
        let is_known = self.pending.contains_key(&id);
        let mut all =
            self.pending.get(&id).cloned().unwrap_or_else(|| Endorsed::new(rotation.clone()));
        let is_news = all.learn(endorsed, &self.present.validators, &self.present.context);
        match is_news {
            Ok(true) => {}
            Ok(false) => return Ok(Heard::Known),
            Err(EndorsementError) => {
                self.defer(received);
                return Err(Fault::BadSignature);
            }
        }
        let is_enough = all.count() >= self.present.needed;
        if !is_known && !is_enough && !self.has_room(now, rotation.version, &all) {
            return Ok(Heard::Known);
        }
        self.pending.insert(id, all);
        Ok(self.follow(now, id, self.present.needed, key))
    }

    /// Holds a rotation until its validators are known. It keeps a supplement that arrived earlier.
    fn defer(&mut self, received: &Endorsed) {
        let network = self.present.context.network;
        let held =
            self.unverified.as_ref().and_then(|held| held.split_supplement(&self.own, network));
        if held.is_none_or(|(held, _)| held != *received) {
            self.unverified = Some(received.clone());
        }
    }

    /// Like [`hear`](Self::hear), but an invalid rotation does not displace one that waits for
    /// the ends of epochs.
    pub(crate) fn hear_late(&mut self, now: Time, endorsed: &Endorsed) -> Option<Heard> {
        let unverified = self.unverified.take();
        let heard = self.hear(now, endorsed);
        self.unverified = unverified;
        heard.ok()
    }

    /// If enough validators of another epoch have endorsed a rotation, that epoch's threshold.
    ///
    /// After the handover only signers that still validate count. Otherwise a founder who was once
    /// the only validator could replace the key for ever, even after being excluded.
    fn needed_elsewhere(&self, now: Time, endorsed: &Endorsed) -> Option<usize> {
        let has_authority = |(age, approvers): &(usize, &Approvers)| {
            *age == 0 && now < self.handover_until
                || approvers.has_signers_in(&self.present, endorsed)
        };
        let former =
            self.former.iter().enumerate().filter(has_authority).map(|(_, approvers)| approvers);
        let mut approver_sets = former.chain(&self.later);
        approver_sets
            .find(|approvers| approvers.has_endorsed(endorsed))
            .map(|approvers| approvers.needed)
    }

    /// The rotation that introduced the newest key, for a member that was offline.
    pub(crate) const fn newest(&self) -> Option<&Endorsed> {
        self.newest.as_ref()
    }

    /// The newest rotation, with a supplement if it does not list `member`.
    pub(crate) fn newest_for(&self, member: PeerId) -> Option<Endorsed> {
        let newest = self.newest.as_ref()?;
        if newest.is_for(&member) {
            return Some(newest.clone());
        }
        newest.with_supplement(self.key()?, self.present.context.network, member)
    }

    /// Whether a rotation with too few endorsements may be stored: it must be for the next version.
    /// It replaces pending ones that only the same validators have endorsed.
    fn has_room(&mut self, now: Time, version: u32, endorsed: &Endorsed) -> bool {
        let next = self.key().map(|key| key.version().saturating_add(1));
        if next != Some(version) {
            return false;
        }
        let by: SortedSet<ValidatorIndex> = endorsed.by().collect();
        if !by.iter().any(|validator| self.charge_proposal(now, *validator)) {
            return false;
        }
        self.pending.retain(|_, other| !other.by().all(|index| by.contains(&index)));
        self.pending.len() < PENDING
    }

    /// Counts a proposal against a validator's rate limit; returns whether it is within it.
    fn charge_proposal(&mut self, now: Time, validator: ValidatorIndex) -> bool {
        let refilled = self.proposers.entry(validator).or_insert(now);
        let after = (*refilled).max(now) + PROPOSAL_INTERVAL;
        let is_allowed = after <= now + PROPOSAL_INTERVAL * PROPOSAL_BURST;
        if is_allowed {
            *refilled = after;
        }
        is_allowed
    }

    /// Ties within a version go to the later proposal and then to the higher id, so all recipients
    /// of the winner choose it. A rotation whose `key` is unknown ranks lowest.
    fn is_newer(&self, version: u32, key: Option<&NetworkKey>, id: Hash) -> bool {
        let Some(current) = self.version() else { return false };
        let held = self.key().filter(|held| held.version() == current);
        let held_id = self.newest.as_ref().map_or(id, Endorsed::id);
        (version, key.map(NetworkKey::date), id) > (current, held.map(NetworkKey::date), held_id)
    }

    /// Switches to a rotation's key, if it has enough endorsements.
    fn follow(&mut self, now: Time, id: Hash, needed: usize, key: Option<NetworkKey>) -> Heard {
        let endorsed = match self.pending.get(&id) {
            Some(endorsed) if endorsed.count() >= needed => endorsed.clone(),
            Some(_) | None => return Heard::Pending,
        };
        let version = endorsed.rotation.version;
        self.newest = Some(endorsed);
        self.pending.retain(|_, other| other.rotation.version > version);
        let Some(key) = key else { return Heard::LeftOut };
        if let Some(former) = self.held.first_mut() {
            former.until = Some(now + GRACE);
        }
        let sealer = Sealer::new(&key, self.present.context.network);
        self.held.insert(0, Held { key, sealer, until: None });
        self.held.truncate(KEYS);
        Heard::Changed
    }
}
