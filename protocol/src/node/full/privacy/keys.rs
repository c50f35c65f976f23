//! The keys of a private network, and which peers have proved that they hold one.
//!
//! A peer is a member once it has sent a message sealed for this node alone. Until then it is a
//! *stranger*, and may be a relay: it carries gossip and direct messages, gets no requests, and is
//! not penalised for contents that it cannot check. Invalid contents use up a work budget instead,
//! and gossip over its link is dropped while that is empty.

use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use super::members::{MemberChanges, Membership, Roster, Sponsors};
use crate::block::{Closing, Height};
use crate::chain::Chain;
use crate::collections::{SortedMap, SortedSet};
use crate::consensus::{Block, Decided};
use crate::event::{Action, Fault, LinkId, Notice};
use crate::identity::{Address, Epoch, NetworkId, PeerId};
use crate::keyring::{Endorsed, Heard, KEYS, KeyId, Keyring, NetworkKey, RotationError};
use crate::mesh::{Attempt, Bucket, Buckets, Rate};
use crate::node::common::packet::Packet;
use crate::node::common::sealing::{learn_ends, replay_epochs};
use crate::node::common::status::{PrivateStatus, RotationStatus};
use crate::node::full::actions::Actions;
use crate::rng::Rng;
use crate::time::Time;
use crate::wire::Hash;

/// The rate limit for rebroadcasting the newest rotation to distant nodes that lack it, and for
/// requesting it from a peer: a burst of four, then one every ten seconds.
const REMINDER_RATE: Rate = Rate { burst: 4 * REMINDER_COST, per_second: 1 };
const REMINDER_COST: u64 = 10;
/// A node suspects a fork of the keys if gossip under an unknown key lasts this long. During an
/// ordinary rotation it ends sooner.
const FORK_DELAY: Duration = Duration::from_secs(2);
/// The interval between attempts to repair a fork. Any stranger can cause them, so it doubles up to
/// a limit.
const MIN_REPAIR_INTERVAL: Duration = Duration::from_secs(10);
const MAX_REPAIR_INTERVAL: Duration = Duration::from_secs(160);
/// The maximum number of links tracked for each rate limit.
const MAX_LINKS: usize = 128;
/// The work that must be left for a forwarded message to be handled: that of a false accusation.
/// With less, each refilled unit would buy a whole check.
const RESERVED_WORK: u64 = 50;
/// The number of blocks by which a validator may be behind the proposer of a key that it endorses.
const MAX_ENDORSER_LAG: u64 = 2;

#[derive(Clone, Debug)]
pub(crate) struct Privacy {
    keyring: Keyring,
    network: NetworkId,
    sponsors: Sponsors,
    /// The accounts that joined between the proposal of the current key and its taking effect.
    latecomers: SortedSet<PeerId>,
    rng: Rng,
    /// Both are bounded by the mesh's link limit.
    strangers: SortedMap<LinkId, Address>,
    members: SortedSet<LinkId>,
    reminders: Bucket,
    last_reminder: Attempt,
    requests: Buckets<LinkId>,
    /// Whether peers use a key that this node does not have.
    saw_unknown_key: bool,
    /// The earliest time to repair a fork, if a stranger has forwarded gossip under an unknown key.
    repair_from: Option<Time>,
    repair_interval: Duration,
    /// Limits the verification of rotations under each outdated key, which excluded members have.
    late_rotations: Buckets<KeyId>,
    /// The stranger that forwarded the latest message, if that was sealed gossip.
    forwarded_by: Option<LinkId>,
    /// The work budget of each stranger's sealed gossip; reconnecting does not refill it.
    forwarded_work: Buckets<PeerId>,
}

impl Privacy {
    pub(crate) fn new(
        keyring: Keyring,
        network: NetworkId,
        rng: Rng,
        work: Rate,
        now: Time,
    ) -> Self {
        Self {
            keyring,
            network,
            sponsors: Sponsors::default(),
            latecomers: SortedSet::new(),
            rng,
            strangers: SortedMap::new(),
            members: SortedSet::new(),
            reminders: Bucket::new(now, REMINDER_RATE),
            last_reminder: Attempt(0),
            requests: Buckets::new(REMINDER_RATE, MAX_LINKS),
            saw_unknown_key: false,
            repair_from: None,
            repair_interval: MIN_REPAIR_INTERVAL,
            late_rotations: Buckets::new(REMINDER_RATE, KEYS),
            forwarded_by: None,
            forwarded_work: Buckets::new(work, MAX_LINKS),
        }
    }

    pub(crate) const fn keyring(&self) -> &Keyring {
        &self.keyring
    }

    pub(crate) fn is_private(&self) -> bool {
        self.keyring.key().is_some()
    }

    pub(crate) fn key_id(&self) -> Option<KeyId> {
        self.keyring.key().map(|key| key.id(self.network))
    }

    pub(super) fn strangers(&self) -> impl Iterator<Item = LinkId> {
        self.strangers.keys().copied()
    }

    pub(super) fn members(&self) -> impl Iterator<Item = LinkId> {
        self.members.iter().copied()
    }

    pub(crate) fn has_strangers(&self) -> bool {
        !self.strangers.is_empty()
    }

    pub(crate) fn is_stranger(&self, link: LinkId) -> bool {
        self.strangers.contains_key(&link)
    }

    pub(super) fn is_member(&self, link: LinkId) -> bool {
        self.members.contains(&link)
    }

    /// Whether the newest rotation is addressed to `peer`.
    pub(super) fn is_listed(&self, peer: PeerId) -> bool {
        self.keyring.newest().is_some_and(|rotation| rotation.is_for(&peer))
    }

    pub(super) fn is_latecomer(&self, peer: PeerId) -> bool {
        self.latecomers.contains(&peer)
    }

    pub(super) fn set_latecomers(&mut self, latecomers: SortedSet<PeerId>) {
        self.latecomers = latecomers;
    }

    pub(super) fn add_stranger(&mut self, link: LinkId, peer: Address) {
        self.strangers.insert(link, peer);
    }

    /// Makes a stranger a member, and returns its address.
    pub(super) fn promote(&mut self, link: LinkId) -> Option<Address> {
        let address = self.strangers.remove(&link)?;
        self.members.insert(link);
        Some(address)
    }

    /// Forgets a link. Returns whether it led to a member.
    pub(super) fn remove_link(&mut self, link: LinkId) -> bool {
        self.strangers.remove(&link);
        self.members.remove(&link)
    }

    /// Records how the message about to be handled arrived.
    pub(crate) fn begin_message(&mut self, link: LinkId, is_sealed_gossip: bool) {
        self.forwarded_by = (is_sealed_gossip && self.is_stranger(link)).then_some(link);
    }

    /// Whether `link` only forwarded the current message. A relay is not penalised for the contents
    /// of sealed gossip, or one member could get it banned everywhere.
    pub(crate) fn is_excused(&self, link: LinkId) -> bool {
        self.forwarded_by == Some(link)
    }

    /// Charges the work that a stranger's sealed gossip has wasted.
    pub(crate) fn charge_forwarded(&mut self, now: Time, link: LinkId, work: u64) {
        if let Some(stranger) = self.strangers.get(&link) {
            self.forwarded_work.charge(now, &stranger.peer, work);
        }
    }

    /// Whether a stranger's sealed gossip has used up its work budget.
    pub(crate) fn is_over_budget(&mut self, now: Time, link: LinkId) -> bool {
        let Some(stranger) = self.strangers.get(&link) else { return false };
        !self.forwarded_work.affords(now, &stranger.peer, RESERVED_WORK)
    }

    pub(super) const fn on_unknown_key(&mut self) {
        self.saw_unknown_key = true;
    }

    /// Applies the rate limit for requesting the newest rotation from a peer.
    pub(super) fn may_request_rotation(&mut self, now: Time, link: LinkId) -> bool {
        self.requests.take(now, &link, REMINDER_COST)
    }

    /// Returns the newest rotation, if there is one and the rate limit allows another reminder.
    pub(super) fn take_reminder(&mut self, now: Time) -> Option<Packet> {
        let newest = self.keyring.newest()?;
        self.reminders.take(now, REMINDER_COST).then(|| Packet::Rotation(newest.clone()))
    }

    /// Returns a reminder to broadcast to the users of `key`, unless that is the newest key.
    pub(super) fn reminder_for(&mut self, now: Time, key: KeyId) -> Option<(Packet, Attempt)> {
        if self.key_id() == Some(key) {
            return None;
        }
        let packet = self.take_reminder(now)?;
        self.last_reminder = self.last_reminder.next();
        Some((packet, self.last_reminder))
    }

    /// Handles forwarded gossip under an unknown key. Returns the newest rotation and the keys to
    /// broadcast it with, if the keys may have forked.
    ///
    /// Two parts of a partitioned network can each rotate the key. If only a relay connects them
    /// afterwards, they can communicate only under a key from before the fork.
    pub(super) fn fork_repair(&mut self, now: Time) -> Option<(Packet, Attempt, Vec<KeyId>)> {
        if now < *self.repair_from.get_or_insert(now + FORK_DELAY) {
            return None;
        }
        self.repair_from = Some(now + self.repair_interval);
        self.repair_interval = (self.repair_interval * 2).min(MAX_REPAIR_INTERVAL);
        let packet = Packet::Rotation(self.keyring.newest()?.clone());
        self.last_reminder = self.last_reminder.next();
        Some((packet, self.last_reminder, self.keyring.old_keys().collect()))
    }

    /// Processes a rotation that arrived under an outdated key, if it is new and the rate limit
    /// allows it.
    pub(super) fn on_late_rotation(
        &mut self,
        now: Time,
        key: KeyId,
        endorsed: &Endorsed,
    ) -> Option<Heard> {
        if !self.keyring.may_follow(endorsed) || !self.late_rotations.take(now, &key, REMINDER_COST)
        {
            return None;
        }
        self.keyring.hear_late(now, endorsed)
    }

    /// Switches to the validators that propose and endorse keys in a new epoch.
    pub(crate) fn enter_epoch(&mut self, closing: &Closing, faults: usize) {
        self.keyring.enter_epoch(closing.epoch, closing.validators.to_vec(), faults);
    }

    /// See [`replay_epochs`].
    pub(crate) fn replay_epochs(&mut self, chain: &Chain, current: Epoch) {
        replay_epochs(&mut self.keyring, chain.state().ends(), current);
    }

    pub(super) fn begin_handover(&mut self, now: Time) {
        self.keyring.begin_handover(now);
    }

    /// Proposes a new key for the roster with these changes.
    pub(super) fn propose(
        &mut self,
        now: Time,
        roster: &Roster,
        changes: &MemberChanges,
        is_validator: bool,
    ) -> Result<(Endorsed, Heard), RotationError> {
        let plan = roster.plan(changes);
        if is_validator && plan.values().any(|membership| *membership == Membership::Undecided) {
            return Err(RotationError::Unsound);
        }
        let members = plan
            .iter()
            .filter(|(_, membership)| membership.is_member())
            .map(|(peer, _)| *peer)
            .collect();
        self.keyring.propose(now, &mut self.rng, &members, roster.height())
    }

    /// Endorses a key, unless it is misdated. After `height`, it would outrank later proposals.
    /// Before the current key, it would turn excluded members into latecomers.
    pub(super) fn endorse(
        &mut self,
        now: Time,
        id: Hash,
        height: Height,
    ) -> Result<(Endorsed, Heard), RotationError> {
        let listed_at = self.keyring.pending_key(&id).and_then(|key| key.listed_at());
        let earliest = self.keyring.key().and_then(NetworkKey::listed_at).unwrap_or(Height(0));
        if let Some(listed_at) = listed_at
            && (listed_at < earliest || listed_at.0 > height.0 + MAX_ENDORSER_LAG)
        {
            return Err(RotationError::Unsound);
        }
        self.keyring.endorse(now, id)
    }

    pub(super) fn on_rotation(&mut self, now: Time, endorsed: &Endorsed) -> Result<Heard, Fault> {
        self.keyring.hear(now, endorsed)
    }

    /// Takes the current key's member list from a rotation and persists it. Returns whether it did.
    pub(super) fn learn_members(&mut self, endorsed: &Endorsed, actions: &mut Actions) -> bool {
        let has_learned = self.keyring.learn_members(endorsed);
        if has_learned {
            self.persist(actions);
        }
        has_learned
    }

    /// See [`learn_ends`].
    pub(super) fn learn_ends(
        &mut self,
        now: Time,
        ends: &[Decided],
    ) -> Result<Option<(Hash, Heard)>, Fault> {
        learn_ends(&mut self.keyring, now, ends)
    }

    /// Reports the effect of rotation `id` to the driver, which also persists changed keys.
    pub(super) fn report(&mut self, id: Hash, heard: Heard, actions: &mut Actions) {
        let notice = match heard {
            Heard::Known => None,
            Heard::Pending => {
                self.keyring.pending().find(|rotation| rotation.id == id).map(|pending| {
                    let (by, needed) = (pending.by.len() as u16, self.keyring.needed() as u16);
                    Notice::RotationProposed { id, version: pending.version, by, needed }
                })
            }
            Heard::Changed => {
                (self.saw_unknown_key, self.repair_from) = (false, None);
                self.repair_interval = MIN_REPAIR_INTERVAL;
                self.persist(actions);
                Some(Notice::KeyChanged {
                    version: self.keyring.key().map_or(0, NetworkKey::version),
                })
            }
            Heard::LeftOut => {
                self.persist(actions);
                Some(Notice::LeftOut)
            }
        };
        actions.notify_all(notice);
    }

    fn persist(&self, actions: &mut Actions) {
        actions.push(Action::KeepKeys(self.keyring.kept().encode().into()));
    }

    pub(super) const fn sponsors(&self) -> &Sponsors {
        &self.sponsors
    }

    /// Restarts the sponsor index from the finalized state, whose blocks this node has not
    /// executed.
    pub(crate) fn reset_sponsors(&mut self, chain: &Chain) {
        if self.is_private() {
            self.sponsors = Sponsors::starting_at(chain.finalized().1.height, chain.state());
        }
    }

    pub(crate) fn index_block(&mut self, block: &Block) {
        if self.is_private() {
            self.sponsors.note(block);
        }
    }

    pub(crate) fn status(&self) -> Option<PrivateStatus> {
        let pending = self.keyring.pending().map(|rotation| RotationStatus {
            id: rotation.id,
            version: rotation.version,
            endorsed_by: rotation.by.iter().map(|index| index.0).collect(),
            members: rotation.members,
        });
        let (strangers, status) = (self.strangers.len() as u16, PrivateStatus::of(&self.keyring)?);
        Some(PrivateStatus { pending: pending.collect(), strangers, ..status })
    }

    /// Explains why this node cannot decrypt its peers' messages, if that is the case.
    pub(crate) fn missing_key(&self) -> Option<String> {
        if !self.saw_unknown_key {
            return None;
        }
        let why = if self.keyring.is_left_out() {
            "the network has a new key, and this node was left out; ask a member for an invitation"
        } else if self.is_private() {
            "peers use a network key that this node does not have; it will get newer keys from the \
             first member that it connects to"
        } else {
            "this network is private, and this node has no key; ask a member for an invitation"
        };
        Some(why.to_string())
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;
    use crate::identity::Context;
    use crate::keyring::StoredKeys;
    use crate::testing::keypair;

    const CONTEXT: Context = Context { network: Hash([1; 32]), epoch: Epoch(0) };
    const NOW: Time = Time::ZERO;

    /// The keyring of `owner`, who takes `validator` for the only validator.
    fn keyring(owner: usize, validator: usize) -> Keyring {
        let keys = StoredKeys::of(NetworkKey::first(&mut Rng::new([9; 32])));
        Keyring::new(keys, keypair(owner), CONTEXT, vec![keypair(validator).peer()], 0)
    }

    /// A member of validator 0's network, and the id of its first key.
    fn member() -> (Privacy, KeyId) {
        let rng = Rng::new([0; 32]);
        let privacy = Privacy::new(keyring(1, 0), CONTEXT.network, rng, REMINDER_RATE, NOW);
        let key = privacy.key_id().unwrap();
        (privacy, key)
    }

    fn rotate(validator: &mut Keyring, seed: u8) -> Endorsed {
        let members = (0..3).map(|index| keypair(index).peer()).collect();
        validator.propose(NOW, &mut Rng::new([seed; 32]), &members, Height(0)).unwrap().0
    }

    #[test]
    fn forged_rotations_use_up_the_budget_of_their_outdated_key() {
        let (mut member, key) = member();
        let (genuine, forged) = (rotate(&mut keyring(0, 0), 1), rotate(&mut keyring(2, 2), 2));
        for _ in 0..4 {
            assert_eq!(member.on_late_rotation(NOW, key, &forged), None);
        }
        assert_eq!(member.on_late_rotation(NOW, key, &genuine), None);

        let later = NOW + Duration::from_secs(10);
        assert_eq!(member.on_late_rotation(later, key, &genuine), Some(Heard::Changed));
    }

    #[test]
    fn repeats_of_the_newest_rotation_leave_the_budget_to_the_next() {
        let (mut member, key) = member();
        let mut validator = keyring(0, 0);
        let (first, second) = (rotate(&mut validator, 1), rotate(&mut validator, 2));
        assert_eq!(member.on_late_rotation(NOW, key, &first), Some(Heard::Changed));
        for _ in 0..4 {
            assert_eq!(member.on_late_rotation(NOW, key, &first), None);
        }
        assert_eq!(member.on_late_rotation(NOW, key, &second), Some(Heard::Changed));
    }
}
