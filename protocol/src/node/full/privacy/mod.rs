//! A node in a private network: who of its neighbours is a member, and which key is in use.
//!
//! Messages are sealed when they leave and opened when they arrive. The machines behind see neither
//! seals nor neighbours that are not members.
//!
//! A neighbour is a member once it has sent something sealed for this node alone. Until then it may
//! be a relay: it carries gossip and direct messages, is asked for nothing, and is not blamed for
//! what it cannot check.

pub(crate) mod circuits;
pub(crate) mod members;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use bytes::Bytes;

use crate::consensus::{Decided, ValidatorSet};
use crate::event::{Action, CommandId, Fault, LinkId, Notice, Refusal};
use crate::hooks::Hooks;
use crate::identity::{Address, Epoch, PeerId};
use crate::keyring::{Endorsed, Heard, Kept, KeyId, Keyring, NetworkKey, NoRotation};
use crate::mesh::{self, Attempt, Bucket, Buckets, Lane, Rate, direct};
use crate::node::Node;
use crate::node::common::packet::{ENDS, Packet};
use crate::node::common::sealing::{Place, Unsealed, seal, unseal};
use crate::node::common::status::{PrivateStatus, RotationStatus};
use crate::node::full::privacy::members::{MemberChanges, Membership, Sponsors};
use crate::node::full::receive::{Delivery, FromPeer};
use crate::rng::Rng;
use crate::time::Time;
use crate::wire::{Hash, List, encode};

/// How often this node broadcasts the newest key for somebody far away who does not have it, and
/// asks a neighbour for it: four times at once, then every ten seconds.
const REMINDERS: Rate = Rate { burst: 40, per_second: 1 };
/// What one of them costs.
const REMINDER_COSTS: u64 = 10;
/// What it costs a neighbour to bring a new key that the validators of no known epoch stand by.
const UNKNOWN_ROTATION: u64 = 100;
/// Bytes of ends in one answer: it fits into one record of a session, so that datagram links can carry it
/// too.
const ENDS_BYTES: usize = 48 * 1024;
/// Links that are counted.
const LINKS: usize = 128;

/// What a node knows of a private network.
#[derive(Debug)]
pub(crate) struct Privacy {
    keyring: Keyring,
    pub(crate) sponsors: Sponsors,
    rng: Rng,
    /// Links to neighbours that have not proved to be members. The mesh bounds them.
    strangers: BTreeMap<LinkId, Address>,
    members: BTreeSet<LinkId>,
    reminders: Bucket,
    questions: Buckets<LinkId>,
    reminded: Attempt,
    /// Whether neighbours use a key that this node does not have.
    hears_sealed: bool,
    /// The relay that brought the latest message, if it was sealed gossip, which a relay cannot check.
    pub(crate) forwarded_by: Option<LinkId>,
}

impl Privacy {
    pub(crate) const fn keyring(&self) -> &Keyring {
        &self.keyring
    }

    /// Links to those who have not shown that they are members.
    pub(crate) fn strangers(&self) -> impl Iterator<Item = LinkId> {
        self.strangers.keys().copied()
    }

    pub(crate) fn has_strangers(&self) -> bool {
        !self.strangers.is_empty()
    }

    /// Whether who is at the other end of a link has not shown that it is a member.
    pub(crate) fn is_stranger(&self, link: LinkId) -> bool {
        self.strangers.contains_key(&link)
    }

    /// Other validators make and endorse new keys.
    pub(crate) fn enter_epoch(&mut self, epoch: Epoch, validators: Vec<PeerId>, faults: usize) {
        self.keyring.enter_epoch(epoch, validators, faults);
    }

    pub(crate) fn new(keyring: Keyring, rng: Rng, now: Time) -> Self {
        Self {
            keyring,
            sponsors: Sponsors::default(),
            rng,
            strangers: BTreeMap::new(),
            members: BTreeSet::new(),
            reminders: Bucket::new(now, REMINDERS),
            questions: Buckets::new(REMINDERS, LINKS),
            reminded: Attempt(0),
            hears_sealed: false,
            forwarded_by: None,
        }
    }

    fn is_private(&self) -> bool {
        self.keyring.key().is_some()
    }
}

impl Node {
    /// Opens the seal of a message. The machines behind hear nothing of neighbours that are not
    /// members.
    pub(crate) fn open(&mut self, event: FromPeer) -> Option<FromPeer> {
        if !self.privacy.is_private() {
            return Some(event);
        }
        match event {
            FromPeer::Up { link, peer } => {
                self.privacy.strangers.insert(link, peer);
                self.circuits.expect_relay(self.now);
                self.meet(link, peer.peer);
                self.unicast(link, &Packet::Hello);
                None
            }
            FromPeer::Down { link, peer } => {
                self.part(link, peer);
                self.close_circuits_over(link);
                self.privacy.strangers.remove(&link);
                let was_member = self.privacy.members.remove(&link);
                was_member.then_some(FromPeer::Down { link, peer })
            }
            FromPeer::Message(delivery) => self.open_message(delivery).map(FromPeer::Message),
        }
    }

    fn open_message(&mut self, delivery: Delivery) -> Option<Delivery> {
        let Delivery { link, peer, ref message, gossip, .. } = delivery;
        self.privacy.forwarded_by = None;
        let place = match gossip {
            Some(_) => Place::Everywhere,
            None => Place::Between { from: peer, to: self.address.peer },
        };
        match unseal(&self.privacy.keyring, self.now, place, message.clone()) {
            Unsealed::Open { message, key } => {
                if gossip.is_none() && key.is_some() {
                    self.prove_member(link);
                }
                return Some(Delivery { message, key, ..delivery });
            }
            Unsealed::Late { message, key } => self.on_late(&delivery, key, &message),
            // A relay passes on what it cannot check.
            Unsealed::Forged if self.privacy.members.contains(&link) => {
                self.penalise(link, Fault::BadSignature);
            }
            // It is not charged either, or anybody could get it banned. The link's byte and frame
            // limits bound the work.
            Unsealed::Forged => {}
            Unsealed::Foreign => {
                self.privacy.hears_sealed = true;
                if self.privacy.questions.take(self.now, &link, REMINDER_COSTS) {
                    self.unicast(link, &Packet::AskRotation);
                }
            }
            Unsealed::Clear => self.penalise(link, Fault::Unsealed),
            Unsealed::Bad(fault) => self.penalise(link, fault),
        }
        None
    }

    /// A neighbour has proved to be a member.
    fn prove_member(&mut self, link: LinkId) {
        if let Some(peer) = self.privacy.strangers.remove(&link) {
            self.privacy.members.insert(link);
            self.admit(FromPeer::Up { link, peer });
            self.ask_for_members(link);
        }
    }

    /// An epoch has just ended, and this node may have become a validator.
    pub(crate) fn hand_over_keys(&mut self) {
        self.privacy.keyring.begin_handover(self.now);
        for link in self.privacy.members.clone() {
            self.ask_for_members(link);
        }
    }

    /// A validator that got the key from a ticket needs its member list to carry it over.
    fn ask_for_members(&mut self, link: LinkId) {
        if self.consensus.index().is_some() && self.privacy.keyring.lacks_members() {
            self.unicast(link, &Packet::AskRotation);
        }
    }

    /// Somebody uses an old key: it was away, or it was left out of the newest. Both are sent the
    /// newest rotation, which only a member can open.
    fn on_late(&mut self, sealed: &Delivery, key: KeyId, said: &[u8]) {
        let Delivery { link, ref message, gossip, .. } = *sealed;
        if gossip.is_none() && self.privacy.members.remove(&link) {
            let address = self.mesh.peers().find(|known| known.link == link);
            if let Some(peer) = address.map(|known| known.address) {
                self.privacy.strangers.insert(link, peer);
                self.admit(FromPeer::Down { link, peer: peer.peer });
            }
        }
        let Some(attempt) = gossip else { return self.give_rotation(link) };
        if !matches!(Packet::decode(said), Ok(Packet::Rotation(_))) {
            return self.remind_of_rotation(key);
        }
        let Some(packet) = self.take_reminder() else { return };
        // Others that were away may be reachable only through those that were not.
        let (lane, author, serial) = (packet.traits().lane, None, None);
        let (message, from) = (message.clone(), Some(link));
        let input = mesh::Input::Broadcast { lane, author, serial, attempt, message, from };
        self.mesh.handle(self.now, input);
    }

    /// Broadcasts the newest rotation to those who still use `key`, unless that is the newest key.
    pub(crate) fn remind_of_rotation(&mut self, key: KeyId) {
        let newest = self.privacy.keyring.key().map(|key| key.id(self.chain.network()));
        if newest != Some(key)
            && let Some(packet) = self.take_reminder()
        {
            self.privacy.reminded = self.privacy.reminded.next();
            let attempt = self.privacy.reminded;
            self.broadcast_under(Some(key), packet.traits().lane, attempt, packet.encode());
        }
    }

    /// The newest rotation, if there is one and the rate limit allows another reminder.
    fn take_reminder(&mut self) -> Option<Packet> {
        let Privacy { keyring, reminders, .. } = &mut self.privacy;
        let newest = keyring.newest()?;
        reminders.take(self.now, REMINDER_COSTS).then(|| Packet::Rotation(newest.clone()))
    }

    /// Sends a neighbour the newest rotation, if it is a member. The rotation is encrypted for its
    /// receivers.
    pub(crate) fn give_rotation(&mut self, link: LinkId) {
        let Some(newest) = self.privacy.keyring.newest() else { return };
        let is_listed = self.mesh.peer(link).is_some_and(|peer| newest.is_for(&peer));
        if is_listed || self.privacy.members.contains(&link) {
            let packet = Packet::Rotation(newest.clone());
            self.respond(link, &packet);
        }
    }

    /// Broadcasts to everybody who has `key`.
    fn broadcast_under(&mut self, key: Option<KeyId>, lane: Lane, attempt: Attempt, plain: Bytes) {
        let message = self.seal_gossip(key, lane, plain);
        let author = Some(self.address.peer);
        let (serial, from) = (None, None);
        let input = mesh::Input::Broadcast { lane, author, serial, attempt, message, from };
        self.mesh.handle(self.now, input);
    }

    /// Gossip as it travels.
    pub(crate) fn seal_gossip(&self, key: Option<KeyId>, lane: Lane, message: Bytes) -> Bytes {
        seal(&self.privacy.keyring, key, lane, Place::Everywhere, message)
    }

    /// A message for one neighbour as it travels.
    pub(crate) fn seal_for(&self, link: LinkId, lane: Lane, message: Bytes) -> Bytes {
        let from = self.address.peer;
        match self.peer_at(link) {
            Some(to) => {
                seal(&self.privacy.keyring, None, lane, Place::Between { from, to }, message)
            }
            // The link is down, and the mesh drops the message.
            None => message,
        }
    }

    /// A sealed message arrived that was not opened.
    pub(crate) fn on_sealed(&mut self, link: LinkId) {
        if self.privacy.is_private() {
            // One seal inside another.
            return self.penalise(link, Fault::Malformed);
        }
        // The network is private, and this node was given no key.
        self.privacy.hears_sealed = true;
        self.spend(link, 1);
    }

    /// Proposes a new key for the member list with these changes.
    pub(crate) fn rotate(
        &mut self,
        without: &[PeerId],
        with: &[PeerId],
    ) -> Result<CommandId, Refusal> {
        let roster = self.roster()?;
        let plan = roster.plan(&MemberChanges {
            without: without.iter().copied().collect(),
            with: with.iter().copied().collect(),
            ..MemberChanges::default()
        });
        if self.consensus.index().is_some() && plan.values().any(|it| *it == Membership::Undecided)
        {
            return Err(NoRotation::Unsound.into());
        }
        let members = plan.iter().filter(|(_, it)| it.is_member()).map(|(peer, _)| *peer).collect();
        let Privacy { keyring, rng, .. } = &mut self.privacy;
        let before = keyring.key().map(|key| key.id(self.chain.network()));
        let (endorsed, heard) = keyring.propose(self.now, rng, &members, roster.height())?;
        Ok(self.broadcast_rotation(before, endorsed, heard))
    }

    /// Approves a new key that another validator proposed.
    pub(crate) fn endorse(&mut self, id: Hash) -> Result<CommandId, Refusal> {
        let keyring = &mut self.privacy.keyring;
        let before = keyring.key().map(|key| key.id(self.chain.network()));
        let (endorsed, heard) = keyring.endorse(self.now, id)?;
        Ok(self.broadcast_rotation(before, endorsed, heard))
    }

    fn broadcast_rotation(
        &mut self,
        key: Option<KeyId>,
        endorsed: Endorsed,
        heard: Heard,
    ) -> CommandId {
        let id = endorsed.id();
        let packet = Packet::Rotation(endorsed);
        self.broadcast_under(key, packet.traits().lane, Attempt::default(), packet.encode());
        self.report_rotation(id, heard);
        id
    }

    pub(crate) fn on_rotation(&mut self, link: LinkId, endorsed: &Endorsed) {
        if self.consensus.index().is_some() && self.privacy.keyring.lacks_members() {
            self.spend(link, UNKNOWN_ROTATION);
            if self.privacy.keyring.learn_members(endorsed) {
                return self.keep_keys();
            }
        }
        match self.privacy.keyring.hear(self.now, endorsed) {
            Ok(Heard::Known) => self.spend(link, 1),
            Ok(heard) => {
                self.relay();
                self.report_rotation(endorsed.id(), heard);
            }
            // It may be of a later epoch.
            Err(_) => {
                self.spend(link, UNKNOWN_ROTATION);
                self.ask_for_ends(link);
            }
        }
    }

    fn ask_for_ends(&mut self, link: LinkId) {
        if let Some(epoch) = self.privacy.keyring.wants_end_of() {
            self.unicast(link, &Packet::AskEnds(epoch));
        }
    }

    /// A neighbour that was away asks how epochs ended. In a private network, only members are told.
    pub(crate) fn give_ends(&mut self, link: LinkId, from: Epoch) {
        let Privacy { keyring, members, .. } = &self.privacy;
        let is_named = |peer: PeerId| keyring.newest().is_some_and(|newest| newest.is_for(&peer));
        let is_member = members.contains(&link) || self.mesh.peer(link).is_some_and(is_named);
        if self.privacy.is_private() && !is_member {
            return;
        }
        let last = self.consensus.ended().map(|ended| &ended.end);
        let ends = self.chain.state().ends().chain(last);
        let ends = page_of_ends(ends.filter(|end| end.block.header.epoch >= from));
        self.respond(link, &Packet::Ends(ends));
    }

    pub(crate) fn on_ends(&mut self, link: LinkId, ends: &[Decided]) {
        self.spend(link, 1 + ends.len() as u64);
        if ends.is_empty() {
            return;
        }
        self.extend_path(link, ends);
        if self.privacy.keyring.wants_end_of().is_none() {
            return;
        }
        match learn_ends(&mut self.privacy.keyring, self.now, ends, &self.hooks) {
            Ok(Some((id, heard))) => self.report_rotation(id, heard),
            // There may be more of them.
            Ok(None) => self.ask_for_ends(link),
            Err(fault) => self.penalise(link, fault),
        }
    }

    fn report_rotation(&mut self, id: Hash, heard: Heard) {
        let keyring = &self.privacy.keyring;
        let needed = keyring.needed() as u16;
        match heard {
            Heard::Known => {}
            Heard::Pending => {
                let Some(pending) = keyring.pending().find(|pending| pending.id == id) else {
                    return;
                };
                let by = pending.by.len() as u16;
                self.notify(Notice::RotationProposed { id, version: pending.version, by, needed });
            }
            Heard::Changed => {
                self.privacy.hears_sealed = false;
                let version = keyring.key().map_or(0, NetworkKey::version);
                self.keep_keys();
                self.notify(Notice::KeyChanged { version });
                self.greet();
            }
            Heard::LeftOut => {
                self.keep_keys();
                self.notify(Notice::LeftOut);
            }
        }
    }

    fn keep_keys(&mut self) {
        let kept: Kept = self.privacy.keyring.kept();
        self.actions.push_back(Action::KeepKeys(kept.encode().into()));
    }

    /// Proves to all neighbours that this node has the newest key.
    fn greet(&mut self) {
        let links = self.privacy.strangers.keys().chain(&self.privacy.members);
        for link in links.copied().collect::<Vec<LinkId>>() {
            self.unicast(link, &Packet::Hello);
        }
    }

    /// A link to a neighbour is up, whether it is a member or not.
    pub(crate) fn meet(&mut self, link: LinkId, peer: PeerId) {
        self.tell_direct(direct::Input::LinkUp { link, peer });
        self.notify(Notice::PeerUp { peer, link });
    }

    /// That link is down.
    pub(crate) fn part(&mut self, link: LinkId, peer: PeerId) {
        self.tell_direct(direct::Input::LinkDown { link });
        if !self.mesh.is_linked(peer) {
            self.notify(Notice::PeerDown { peer });
        }
    }

    pub(crate) fn is_private(&self) -> bool {
        self.privacy.is_private()
    }

    /// The key of this node's network if it is private: what an invited player needs.
    pub fn network_key(&self) -> Option<&NetworkKey> {
        self.privacy.keyring.key()
    }

    pub(crate) fn private_status(&self) -> Option<PrivateStatus> {
        let keyring = &self.privacy.keyring;
        let key = keyring.key()?;
        let pending = keyring.pending().map(|it| RotationStatus {
            id: it.id,
            version: it.version,
            endorsed_by: it.by.iter().map(|index| index.0).collect(),
            members: it.members,
        });
        Some(PrivateStatus {
            version: key.version(),
            is_left_out: keyring.is_left_out(),
            endorsements_needed: keyring.needed() as u16,
            pending: pending.collect(),
            strangers: self.privacy.strangers.len() as u16,
        })
    }

    /// Why this node cannot read its neighbours' messages, if it cannot.
    pub(crate) fn misses_key(&self) -> Option<String> {
        if !self.privacy.hears_sealed {
            return None;
        }
        let why = if self.privacy.keyring.is_left_out() {
            "the network has a new key, and this node was left out; ask a member for an invitation"
        } else if self.privacy.is_private() {
            "neighbours use a network key that this node does not have; the first member that it is \
             linked to sends it newer keys"
        } else {
            "this network is private, and this node was given no key; ask a member for an invitation"
        };
        Some(why.to_string())
    }
}

/// The ends for one response. The first is always included: without it the requester is stuck.
pub(crate) fn page_of_ends<'a>(ends: impl Iterator<Item = &'a Decided>) -> List<Decided, ENDS> {
    let (mut page, mut bytes) = (Vec::new(), 0);
    for end in ends.take(ENDS) {
        bytes += encode(end).len();
        if bytes > ENDS_BYTES && !page.is_empty() {
            break;
        }
        page.push(end.clone());
    }
    page.dedup_by_key(|end| end.block.header.epoch);
    List::new(page).expect("no more were taken")
}

/// Somebody shows how later epochs began, one after the other. Returns what became of the new key that
/// waited for it, if its validators are known now.
///
/// # Errors
///
/// If an end is not what the validators before it agreed on.
pub(crate) fn learn_ends(
    keyring: &mut Keyring,
    now: Time,
    ends: &[Decided],
    hooks: &Hooks,
) -> Result<Option<(Hash, Heard)>, Fault> {
    for end in ends {
        let (context, validators) = keyring.last_known();
        if end.block.header.epoch != context.epoch {
            continue;
        }
        let validators = ValidatorSet::new(validators.to_vec(), &context).with_hooks(hooks.clone());
        let closing = end.verify_end(&validators, &context).ok_or(Fault::BadCertificate)?;
        let next = ValidatorSet::new(closing.validators.to_vec(), &context);
        keyring.learn_epoch(closing.epoch, closing.validators.into_vec(), next.faults());
    }
    Ok(keyring.judge_again(now))
}

impl From<NoRotation> for Refusal {
    fn from(reason: NoRotation) -> Self {
        Self::NoRotation(reason)
    }
}
