//! The keys of a private network: what members say to one another is sealed under the newest, so
//! that relays which were not invited carry what they cannot read.
//!
//! Holding the key gives access, and each rotation lists the members that receive the next key.
//! A network is private if its nodes were
//! given one when they were made. Validators give it a [successor](Endorsed), sealed to all who are
//! to stay, and f + 1 of them must stand by it. Whoever was left out hears nothing more, and is not
//! heard after [`GRACE`]; whoever was only away asks the first member it meets for the newest rotation,
//! which is given to those whom it names.

mod key;
mod rotation;
#[cfg(test)]
mod tests;

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::fmt;
use core::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

pub(crate) use key::SEAL_BYTES;
use key::Sealer;
pub use key::{Envelope, KeyId, NetworkKey};
pub use rotation::{Endorsed, MEMBERS, NoKey};
use rotation::{NotEndorsed, Rotation};

use crate::block::{Height, ValidatorIndex};
use crate::identity::{Context, Epoch, Keypair, PeerId};
use crate::link::Fault;
use crate::rng::Rng;
use crate::time::Time;
use crate::wire::{Hash, List, Malformed, decode, encode};

/// How long a key that has a successor is still heard: what was said before the successor was known
/// everywhere arrives.
pub const GRACE: Duration = Duration::from_secs(60);
/// Keys that are remembered, to know members who were away; the oldest is forgotten.
pub const KEYS: usize = 8;
/// Rotations that too few stand by yet; a further one is refused.
const PENDING: usize = 8;
/// Proposals that one validator may make at once, and the interval at which it gains another. Each is
/// up to 82 kB that every node relays.
const PROPOSAL_BURST: u32 = 8;
const PROPOSAL_INTERVAL: Duration = Duration::from_secs(10);
/// Earlier epochs whose validators are remembered.
const FORMER: usize = 8;
/// Bytes of an encoded [`Kept`]: the keys, and a rotation with its signatures.
const KEPT_BYTES: usize = 256 * 1024;

/// What a member remembers from one life to the next. As secret as the keys in it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Kept {
    /// The newest first; none in a network that is not private.
    pub keys: List<NetworkKey, KEYS>,
    /// What brought the newest key, for those who were away.
    pub rotation: Option<Endorsed>,
}

impl Kept {
    /// What a member of a network that is not private remembers: nothing.
    pub fn nothing() -> Self {
        Self { keys: List::new(Vec::new()).expect("no keys are few"), rotation: None }
    }

    /// What a new member remembers, who was given this key.
    pub fn of(key: NetworkKey) -> Self {
        Self { keys: List::new(alloc::vec![key]).expect("one key"), rotation: None }
    }

    /// The same with a key that the member was given, if that is newer than those it has: whoever was
    /// left out of a key can be invited again.
    #[must_use]
    pub fn with(self, key: NetworkKey) -> Self {
        let Self { keys, rotation } = self;
        if keys.first().is_some_and(|newest| newest.version() >= key.version()) {
            return Self { keys, rotation };
        }
        let version = key.version();
        let keys = core::iter::once(key).chain(keys.into_vec()).take(KEYS).collect();
        Self {
            keys: List::new(keys).expect("no more than that"),
            rotation: rotation.filter(|endorsed| endorsed.rotation.version >= version),
        }
    }

    /// The bytes that [`decode`](Self::decode) reads.
    pub fn encode(&self) -> Vec<u8> {
        encode(self)
    }

    /// What a former life kept.
    ///
    /// # Errors
    ///
    /// If that was something else.
    pub fn decode(bytes: &[u8]) -> Result<Self, Malformed> {
        decode(bytes, KEPT_BYTES)
    }
}

/// What became of an envelope.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Opened {
    /// A member says this.
    Message(Bytes),
    /// So does somebody who has not heard of the newest key.
    Late(Bytes),
    /// It is sealed under a key that is not known here.
    Foreign,
    /// Nobody who has that key sealed it, or it was not for this place.
    Forged,
}

/// What became of a rotation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Heard {
    /// It is known, or no longer of interest.
    Known,
    /// It is new, or one more validator stands by it.
    Pending,
    /// There is a new key.
    Changed,
    /// There is a new key, and it is not for this node.
    LeftOut,
}

/// Why a rotation cannot be made or endorsed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoRotation {
    /// The network is not private.
    NotPrivate,
    /// Only validators make and endorse new keys.
    NotAValidator,
    /// More than [`MEMBERS`] would have it.
    TooManyMembers,
    /// A validator cannot be left out.
    LeavesOutValidator,
    /// Nothing can be sealed to somebody who is to have it.
    NoKey(PeerId),
    /// None of that name waits.
    Unknown,
    /// A member could be left without the key: the proposal does not give this node a valid copy,
    /// or this node lacks the history to decide on every account.
    Unsound,
    /// Too many wait already.
    Full,
}

/// A rotation that too few stand by yet, for people.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pending {
    /// Its name.
    pub id: Hash,
    /// The version of its key.
    pub version: u32,
    /// Who stands by it.
    pub by: Vec<ValidatorIndex>,
    /// Who is to have the key.
    pub members: Vec<PeerId>,
}

/// A key that is or was in use.
#[derive(Debug)]
struct Held {
    key: NetworkKey,
    sealer: Sealer,
    /// Until when it is heard, if it has a successor.
    until: Option<Time>,
}

/// Those who make and endorse new keys in one epoch.
#[derive(Debug)]
struct Council {
    context: Context,
    validators: Vec<PeerId>,
    /// How many must stand by a rotation.
    needed: usize,
}

/// The keys of one member.
#[derive(Debug)]
pub(crate) struct Keyring {
    own: Keypair,
    present: Council,
    /// The newest first; at most [`FORMER`]. Their rotations may arrive late.
    former: VecDeque<Council>,
    /// Until then, endorsements of validators that left with the last epoch still count.
    handover_until: Time,
    /// When each present validator has its full burst of proposals again.
    proposers: BTreeMap<ValidatorIndex, Time>,
    /// Those of epochs that this node has not reached, one after the other. Their ends were shown to it
    /// because it was away while the key changed too, and cannot read how the epochs went.
    later: Vec<Council>,
    /// The newest rotation that the validators of no known epoch stand by.
    unjudged: Option<Endorsed>,
    /// The newest first; at most [`KEYS`].
    held: Vec<Held>,
    /// The newest rotation that is in force, whether its key is known here or not.
    newest: Option<Endorsed>,
    /// At most [`PENDING`].
    pending: BTreeMap<Hash, Endorsed>,
}

impl Council {
    /// Whether enough of these validators have signed a rotation.
    fn has_endorsed(&self, endorsed: &Endorsed) -> bool {
        endorsed.count() >= self.needed
            && !self.is_left_out_of(&endorsed.rotation)
            && Endorsed::new(endorsed.rotation.clone())
                .learn(endorsed, &self.validators, &self.context)
                .is_ok()
    }

    /// Whether a rotation has no copy for one of them.
    fn is_left_out_of(&self, rotation: &Rotation) -> bool {
        self.validators.iter().any(|validator| !rotation.has(validator))
    }
}

impl Keyring {
    /// The keys that a former life kept.
    pub(crate) fn new(
        kept: Kept,
        own: Keypair,
        context: Context,
        validators: Vec<PeerId>,
        faults: usize,
    ) -> Self {
        let Kept { keys, rotation } = kept;
        let hold = |(position, key): (usize, NetworkKey)| Held {
            sealer: Sealer::new(&key, context.network),
            key,
            until: (position > 0).then_some(Time::ZERO),
        };
        Self {
            held: keys.into_vec().into_iter().enumerate().map(hold).collect(),
            newest: rotation,
            own,
            present: Council { context, validators, needed: faults + 1 },
            former: VecDeque::new(),
            handover_until: Time::ZERO,
            proposers: BTreeMap::new(),
            later: Vec::new(),
            unjudged: None,
            pending: BTreeMap::new(),
        }
    }

    /// Other validators make and endorse new keys.
    pub(crate) fn enter_epoch(&mut self, epoch: Epoch, validators: Vec<PeerId>, faults: usize) {
        let context = Context { epoch, ..self.present.context };
        let next = Council { context, validators, needed: faults + 1 };
        self.former.push_front(core::mem::replace(&mut self.present, next));
        self.former.truncate(FORMER);
        self.later.retain(|council| council.context.epoch > epoch);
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
        (rotation.version == self.key()?.version()).then(|| rotation.members())
    }

    /// Whether the key in use has a member list that this node has not seen.
    pub(crate) fn lacks_members(&self) -> bool {
        self.newest.is_none() && self.key().is_some_and(|key| key.version() > 0)
    }

    /// Stores `endorsed` if it is the missing rotation of the key in use. Returns whether it was.
    pub(crate) fn learn_members(&mut self, endorsed: &Endorsed) -> bool {
        let mut councils = core::iter::once(&self.present).chain(&self.former);
        let is_of = |key| endorsed.rotation.is_of(key, self.present.context.network);
        let is_missing = self.lacks_members()
            && endorsed.is_in_order()
            && self.key().is_some_and(|key| key.version() == endorsed.rotation.version)
            && councils.any(|council| council.has_endorsed(endorsed))
            && self.key().is_some_and(is_of);
        if is_missing {
            self.newest = Some(endorsed.clone());
        }
        is_missing
    }

    /// The epoch whose end would help to judge a rotation; `None` if there is none to judge.
    pub(crate) fn wants_end_of(&self) -> Option<Epoch> {
        self.unjudged.as_ref()?;
        Some(self.later.last().unwrap_or(&self.present).context.epoch)
    }

    /// The last epoch whose validators are known here, and who they are.
    pub(crate) fn last_known(&self) -> (Context, &[PeerId]) {
        let council = self.later.last().unwrap_or(&self.present);
        (council.context, &council.validators)
    }

    /// Learns the validators of the epoch after the last known one.
    pub(crate) fn learn_epoch(&mut self, epoch: Epoch, validators: Vec<PeerId>, faults: usize) {
        let context = Context { epoch, ..self.present.context };
        self.later.push(Council { context, validators, needed: faults + 1 });
    }

    /// What becomes of the rotation that waited for its validators, if they are known now.
    pub(crate) fn judge_again(&mut self, now: Time) -> Option<(Hash, Heard)> {
        let endorsed = self.unjudged.take()?;
        let heard = self.hear(now, &endorsed).ok()?;
        Some((endorsed.id(), heard))
    }

    /// What to remember for the next life.
    pub(crate) fn kept(&self) -> Kept {
        let keys = self.held.iter().map(|held| held.key.clone()).collect();
        let keys = List::new(keys).expect("no more are held");
        Kept { keys, rotation: self.newest.clone() }
    }

    /// The newest key; nothing if the network is not private.
    pub(crate) fn key(&self) -> Option<&NetworkKey> {
        self.held.first().map(|held| &held.key)
    }

    /// Whether there is a newer key that this node was not given.
    pub(crate) fn is_left_out(&self) -> bool {
        let newest = self.newest.as_ref().map(|newest| newest.rotation.version);
        newest.zip(self.key()).is_some_and(|(newest, key)| newest > key.version())
    }

    /// Rotations that too few stand by yet.
    pub(crate) fn pending(&self) -> impl Iterator<Item = Pending> {
        self.pending.iter().map(|(id, endorsed)| Pending {
            id: *id,
            version: endorsed.rotation.version,
            by: endorsed.by().collect(),
            members: endorsed.rotation.members().collect(),
        })
    }

    /// How many validators must stand by a rotation.
    pub(crate) const fn needed(&self) -> usize {
        self.present.needed
    }

    /// Seals a message under the newest key, or under `key` if that is still known; nothing if the
    /// network is not private.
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

    /// Opens what came.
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

    /// Makes a new key for `members`, and stands by it. `rng` must be a stream that nobody else
    /// knows. To be spread; [`Heard::Changed`] if this validator alone is enough.
    pub(crate) fn propose(
        &mut self,
        now: Time,
        rng: &mut Rng,
        members: &BTreeSet<PeerId>,
        listed_at: Height,
    ) -> Result<(Endorsed, Heard), NoRotation> {
        let key = self.key().ok_or(NoRotation::NotPrivate)?;
        if !self.present.validators.contains(&self.own.peer()) {
            return Err(NoRotation::NotAValidator);
        }
        if members.len() > MEMBERS {
            return Err(NoRotation::TooManyMembers);
        }
        if !self.present.validators.iter().all(|validator| members.contains(validator)) {
            return Err(NoRotation::LeavesOutValidator);
        }
        if self.pending.len() >= PENDING {
            return Err(NoRotation::Full);
        }
        let next = key.next(rng, listed_at);
        let rotation = Rotation::make(&next, self.present.context.network, members)
            .map_err(|NoKey(peer)| NoRotation::NoKey(peer))?;
        let endorsed = Endorsed::new(rotation);
        let id = endorsed.id();
        self.pending.insert(id, endorsed);
        self.endorse(now, id)
    }

    /// Stands by a rotation that waits, once every copy in it is checked. To be spread.
    pub(crate) fn endorse(&mut self, now: Time, id: Hash) -> Result<(Endorsed, Heard), NoRotation> {
        let me = self.own.peer();
        let index = self.present.validators.iter().position(|validator| *validator == me);
        let index = index.ok_or(NoRotation::NotAValidator)?;
        let waiting = self.pending.get_mut(&id).ok_or(NoRotation::Unknown)?;
        let network = self.present.context.network;
        let key = waiting.rotation.open(&self.own, network).ok_or(NoRotation::Unsound)?;
        if !waiting.rotation.is_of(&key, network) {
            return Err(NoRotation::Unsound);
        }
        waiting.endorse(ValidatorIndex(index as u16), &self.own, &self.present.context);
        let endorsed = waiting.clone();
        let heard = self.follow(now, id, self.present.needed);
        Ok((endorsed, heard))
    }

    /// Judges a rotation that somebody brings. What seems wrong may be of an epoch that this node has not
    /// reached.
    pub(crate) fn hear(&mut self, now: Time, endorsed: &Endorsed) -> Result<Heard, Fault> {
        let rotation = &endorsed.rotation;
        if !endorsed.is_in_order() {
            return Err(Fault::Malformed);
        }
        let id = endorsed.id();
        if !self.is_newer(rotation.version, id) {
            return Ok(Heard::Known);
        }
        if let Some(needed) = self.needed_elsewhere(now, endorsed) {
            self.pending.insert(id, endorsed.clone());
            return Ok(self.follow(now, id, needed));
        }
        if self.present.is_left_out_of(rotation) {
            self.unjudged = Some(endorsed.clone());
            return Err(Fault::Malformed);
        }
        let is_known = self.pending.contains_key(&id);
        let mut all =
            self.pending.get(&id).cloned().unwrap_or_else(|| Endorsed::new(rotation.clone()));
        let is_news = all.learn(endorsed, &self.present.validators, &self.present.context);
        match is_news {
            Ok(true) => {}
            Ok(false) => return Ok(Heard::Known),
            Err(NotEndorsed) => {
                self.unjudged = Some(endorsed.clone());
                return Err(Fault::BadSignature);
            }
        }
        let is_enough = all.count() >= self.present.needed;
        if !is_known && !is_enough && !self.has_room(now, rotation.version, &all) {
            return Ok(Heard::Known);
        }
        self.pending.insert(id, all);
        Ok(self.follow(now, id, self.present.needed))
    }

    /// If enough validators of another epoch stand by a rotation, how many that are.
    ///
    /// After the handover only signers that still validate count. Otherwise a founder who was once
    /// the only validator could replace the key for ever, even after being excluded.
    fn needed_elsewhere(&self, now: Time, endorsed: &Endorsed) -> Option<usize> {
        let has_authority = |(age, council): &(usize, &Council)| {
            let signers = endorsed.by().filter_map(|it| council.validators.get(usize::from(it.0)));
            let remaining = signers.filter(|signer| self.present.validators.contains(signer));
            *age == 0 && now < self.handover_until || remaining.count() >= self.present.needed
        };
        let former = self.former.iter().enumerate().filter(has_authority).map(|(_, it)| it);
        let mut councils = former.chain(&self.later);
        councils.find(|council| council.has_endorsed(endorsed)).map(|council| council.needed)
    }

    /// The rotation that brought the newest key, for somebody who was away.
    pub(crate) const fn newest(&self) -> Option<&Endorsed> {
        self.newest.as_ref()
    }

    /// Whether one that too few stand by may wait: it must be the next one, and no other of the same
    /// validator alone.
    fn has_room(&mut self, now: Time, version: u32, endorsed: &Endorsed) -> bool {
        let next = self.key().map(|key| key.version().saturating_add(1));
        if next != Some(version) {
            return false;
        }
        let by: BTreeSet<ValidatorIndex> = endorsed.by().collect();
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

    /// Of two of one version, the one with the higher name: everybody chooses alike.
    fn is_newer(&self, version: u32, id: Hash) -> bool {
        match &self.newest {
            Some(newest) => (version, id) > (newest.rotation.version, newest.id()),
            None => self.key().is_some_and(|key| version > key.version()),
        }
    }

    /// Changes to the key of a rotation, if enough stand by it.
    fn follow(&mut self, now: Time, id: Hash, needed: usize) -> Heard {
        let enough = |it: &&Endorsed| it.count() >= needed;
        let Some(endorsed) = self.pending.get(&id).filter(enough).cloned() else {
            return Heard::Pending;
        };
        let version = endorsed.rotation.version;
        let key = endorsed.rotation.open(&self.own, self.present.context.network);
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

impl fmt::Display for NoRotation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotPrivate => formatter.write_str("this network is not private: it has no key"),
            Self::NotAValidator => {
                formatter.write_str("only validators make new keys and stand by them")
            }
            Self::TooManyMembers => {
                write!(formatter, "more than {MEMBERS} members; name some who are left out")
            }
            Self::LeavesOutValidator => formatter.write_str("a validator cannot be left out"),
            Self::NoKey(peer) => write!(formatter, "{peer} is nobody's key"),
            Self::Unknown => formatter.write_str("no new key by that name waits"),
            Self::Unsound => formatter.write_str(
                "a member could be left without the new key. When proposing: this node lacks the \
                 old blocks that show who is a member, so include or exclude each undecided \
                 account by name. When approving: this node's copy of the key is missing or invalid",
            ),
            Self::Full => formatter.write_str("too many new keys wait already"),
        }
    }
}
