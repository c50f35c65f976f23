//! Checks the member lists of a private network over several key rotations
//! (`drivers/docs/host/private-networks.md`), and how full and light nodes learn of a new key.

use anyhow::{Context as _, Result, ensure};
use bitcraps_protocol::chain::game::{Claim, GameOperation, InvitationTerms};
use bitcraps_protocol::chain::{Genesis, Operation, TableId};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::craps::{Chips, Rules};
use bitcraps_protocol::event::{
    Action, Command, CommandError, Event, Fault, LinkId, Notice, Position,
};
use bitcraps_protocol::identity::{Context, Epoch, PeerId};
use bitcraps_protocol::keyring::{Endorsed, NetworkKey, RotationError, StoredKeys};
use bitcraps_protocol::mesh::Lane;
use bitcraps_protocol::node::{Node, Setup};
use bitcraps_protocol::simulation::{MemberKeys, Packet};
use bitcraps_protocol::time::Time;
use bitcraps_protocol::wire::{Text, encode};

use super::fixture::{Identity, START, recode};
use super::neighbours::{Machine, Rig};
use super::script::{Script, ends, forged_ends, start, start_light};
use super::snapshots::checkpoint;
use super::{one_in, same};
use crate::isolated::rng::TestRng;

const GRACE_MS: u64 = 60_000;

/// The only validator of a private network, and all identities by name.
struct Club {
    script: Script,
    names: Vec<&'static str>,
    rig: Rig<Node>,
    rng: TestRng,
}

pub(super) fn lists(rng: &mut TestRng) -> Result<()> {
    let mut club = Club::new(rng)?;

    // A first transfer of the whole balance makes an account a ticket.
    club.pay(&[
        ("host", "ticket", 100),
        ("ticket", "cheat", 100),
        ("cheat", "alias", 5),
        ("alias", "alias2", 1),
    ])?;
    club.pay(&[
        ("cheat", "guest", 50),
        ("host", "anna", 60),
        ("host", "anna", 40),
        ("anna", "bob", 99),
    ])?;
    club.pay(&[("host", "last", 10)])?;
    // The issuer of a ticket keeps its key, also after a member has redeemed it.
    club.pay(&[("cheat", "bait", 10), ("bait", "founder", 10)])?;
    club.pay(&[("cheat", "bait", 2), ("bait", "mole", 1)])?;
    let first = ["host", "founder", "other", "guest", "anna", "bob"];
    club.rotate(&["cheat", "rival", "last"], &["guest"], &first).context("the first list")?;

    club.pay(&[
        ("bob", "next", 10),
        ("host", "cheat", 1),
        ("cheat", "alias3", 1),
        ("rival", "alias4", 1),
    ])?;
    club.pay(&[("guest", "ticket2", 20), ("ticket2", "carl", 20), ("carl", "dora", 1)])?;
    let second = [&first[..], &["next", "carl", "dora"]].concat();
    club.restart(Position(0), 2)?;
    club.rotate(&[], &[], &second).context("the second list")?;
    club.rotate(&["cheat"], &[], &second).context("a repeated exclusion")?;

    club.pay(&[("next", "newest", 1)])?;
    let third = ["host", "founder", "other", "guest", "carl", "dora", "rival", "unfunded"];
    club.restart(Position(0), 2)?;
    club.rotate(&["anna"], &["rival", "unfunded"], &third)
        .context("an exclusion with its guests")?;
    club.pay(&[("dora", "carl", 1)])?;
    club.rotate(&[], &[], &third).context("a member that has spent all its chips")?;

    club.pay(&[("founder", "untraced", 5)])?;
    club.rig.give(Event::SnapshotWanted)?;
    club.pay(&[("host", "founder", 1)])?;
    club.restart(checkpoint(&club.rig.journal)?, 1)?;
    let command = Command::Rotate { without: Vec::new(), with: Vec::new() };
    let refused = club.rig.call(|node, now| node.submit(now, command))?;
    same(
        "a rotation with undecided accounts",
        refused,
        Err(CommandError::Rotation(RotationError::Unsound)),
    )
}

/// A list stored by 0.2.0 or earlier has no height, and includes redeemed tickets.
pub(super) fn earlier_lists(rng: &mut TestRng) -> Result<()> {
    let mut club = Club::new(rng)?;
    club.pay(&[("host", "cheat", 10), ("host", "ticket", 50), ("ticket", "anna", 50)])?;
    let key: NetworkKey = recode(&(1_u32, rng.bytes32()));
    let listed = club.peers(&["host", "founder", "other", "ticket", "anna"]).into_iter().collect();
    // Only the version and the members of a stored rotation are read.
    let rotation = Some(club.keys_of("host")?.propose(Time::ZERO, rng.stream(), &listed)?);
    club.rig.keys = Some(StoredKeys { rotation, ..StoredKeys::of(key) });
    club.restart(Position(0), 1)?;

    // Only a ticket shows that an account is newer than the list.
    club.pay(&[("anna", "ticket2", 20), ("ticket2", "bob", 20), ("host", "undated", 5)])?;
    club.pay(&[("cheat", "alias", 1)])?;
    let command = Command::Rotate { without: Vec::new(), with: Vec::new() };
    let refused = club.rig.call(|node, now| node.submit(now, command))?;
    same("a rotation with an undated account", refused, Err(RotationError::Unsound.into()))?;
    club.rotate(&[], &["undated"], &["host", "founder", "other", "anna", "bob", "undated"])
}

/// A proposal that takes effect late excludes nobody whom a remaining member has brought in since.
pub(super) fn latecomers(rng: &mut TestRng) -> Result<()> {
    let mut club = Club::new(rng)?;
    club.pay(&[("host", "cheat", 10)])?;
    let listed = club.peers(&["host", "founder", "other", "rival"]).into_iter().collect();
    let height = club.rig.machine.header().height;
    let rotation = club.keys_of("host")?.propose_at(Time::ZERO, rng.stream(), &listed, height)?;
    club.pay(&[("founder", "anna", 10), ("cheat", "alias", 1), ("anna", "bob", 1)])?;
    // Anybody may have the key of a redeemed ticket.
    club.pay(&[("host", "ticket", 10), ("ticket", "carl", 10)])?;
    club.pay(&[("cheat", "ticket", 2), ("ticket", "guest", 1)])?;
    club.restart(Position(0), 2)?;
    club.complete(
        rotation,
        &["anna", "bob", "carl"],
        &["cheat", "alias", "spy", "ticket", "guest"],
    )?;
    // An operator reviews the next list, so it includes the guests of a ticket's redeemer.
    club.rotate(&[], &[], &["host", "founder", "other", "rival", "anna", "bob", "carl", "guest"])?;

    // Former latecomers have no claim to a later key, nor has an account that is newer than the key.
    club.rotate(&["anna"], &[], &["host", "founder", "other", "rival", "carl", "guest"])?;
    club.pay(&[("host", "anna", 1), ("host", "dora", 1)])?;
    for name in ["anna", "bob", "cheat", "dora", "carl"] {
        let identity = club.identity(name);
        let link = club.rig.connect(&identity)?;
        let responses = club.rig.request(link, &Packet::AskRotation)?;
        same(&format!("rotations served to {name}"), responses.len(), usize::from(name == "carl"))?;
    }
    Ok(())
}

/// A player who joins through a group link is a latecomer only if the host has approved it.
pub(super) fn invited_latecomers(rng: &mut TestRng) -> Result<()> {
    let mut club = Club::new(rng)?;
    club.rig.call(|node, now| node.submit(now, Command::Upgrade))??;
    club.rig.wait_ms(1_000)?;
    let opening =
        Operation::OpenTable { name: Text::default(), rules: Rules::default(), bank: Chips(1_000) };
    club.operate("host", opening.clone())?;
    let buy_in = Chips(100);
    club.operate("host", Operation::Game(GameOperation::StartNight { table: TableId(1), buy_in }))?;
    let listed = club.peers(&["host", "founder"]).into_iter().collect();
    let height = club.rig.machine.header().height;
    let rotation = club.keys_of("host")?.propose_at(Time::ZERO, rng.stream(), &listed, height)?;

    let host = club.identity("host").peer();
    for (needs_approval, names) in [(true, &["approved", "waiting"][..]), (false, &["unasked"])] {
        let link = Identity::new(rng).keypair;
        let expires = START.plus_millis(3_600_000);
        let terms =
            InvitationTerms { key: link.peer(), buy_in, places: 4, expires, needs_approval };
        club.operate("host", Operation::Game(GameOperation::Invite(terms)))?;
        for name in names {
            let player = club.identity(name).peer();
            let claim = Claim::sign(&link, club.script.genesis.network(), host, player);
            club.operate(name, Operation::Game(GameOperation::Claim(claim)))?;
            if *name == "approved" {
                club.operate("host", Operation::Game(GameOperation::Admit { player }))?;
            }
        }
    }
    // Another host's grant is no approval by this one.
    club.operate("founder", opening)?;
    let player = club.identity("waiting").address;
    let night = GameOperation::StartNight { table: TableId(2), buy_in };
    for operation in [night, GameOperation::Grant { player, amount: Chips(1) }] {
        club.operate("founder", Operation::Game(operation))?;
    }
    club.complete(rotation, &["approved"], &["waiting", "unasked"])
}

impl Club {
    fn new(rng: &mut TestRng) -> Result<Self> {
        let script = Script::new(1, rng)?;
        let keys = StoredKeys::of(NetworkKey::first(rng.stream()));
        let mut rig = start(Setup { keys: keys.clone(), ..script.setup(0) }, &[])?;
        rig.keys = Some(keys);
        let names = vec!["host", "founder", "other", "rival"];
        Ok(Self { script, names, rig, rng: rng.fork("club") })
    }

    /// A member's keyring with the validator's current keys.
    fn keys_of(&mut self, name: &'static str) -> Result<MemberKeys> {
        let stored = self.rig.keys.clone().context("no key is stored")?;
        let (_, context) = self.rig.machine.validators();
        Ok(MemberKeys::new(stored, self.identity(name).keypair, context, &self.peers(&["host"])))
    }

    fn pay(&mut self, payments: &[(&'static str, &'static str, u64)]) -> Result<()> {
        for &(from, to, chips) in payments {
            let payment = self.identity(to).payment(chips);
            self.operate(from, payment)?;
        }
        Ok(())
    }

    /// Puts an old proposal into effect. Of the peers that it does not list, only `latecomers` get
    /// the key: at once if they are connected, and otherwise on request.
    fn complete(
        &mut self,
        rotation: Endorsed,
        latecomers: &[&'static str],
        others: &[&'static str],
    ) -> Result<()> {
        let mut peers = Vec::new();
        for name in latecomers.iter().chain(others) {
            let identity = self.identity(name);
            let link = one_in(&mut self.rng, 2).then(|| self.rig.connect(&identity)).transpose()?;
            peers.push((name, identity, self.keys_of(name)?, link));
        }
        let source = self.rig.join(&mut self.rng)?;
        self.rig.unicast(source, &Packet::Rotation(rotation))?;
        for (name, identity, mut keys, link) in peers {
            let packets = match link {
                Some(link) => self.rig.packets(link),
                None => {
                    let link = self.rig.connect(&identity)?;
                    self.rig.request(link, &Packet::AskRotation)?
                }
            };
            for packet in packets {
                if let Packet::Rotation(rotation) = packet {
                    keys.receive(Time::ZERO, &rotation);
                }
            }
            let has_key = keys.stored().keys.first() == self.rig.machine.network_key();
            same(
                &format!("{name} has the key of an old proposal"),
                has_key,
                latecomers.contains(name),
            )?;
        }
        Ok(())
    }

    fn operate(&mut self, name: &'static str, operation: Operation) -> Result<()> {
        let from = self.identity(name);
        let nonce = self.rig.machine.state().account(&from.peer()).unwrap_or_default().nonce;
        let signed = from.sign(self.script.genesis.network(), nonce.0 + 1, operation);
        let command = Command::Submit(signed.signed().clone());
        let id = self.rig.call(|node, now| node.submit(now, command))??;
        for _ in 0..100 {
            if self.rig.machine.is_waiting(&id) {
                self.rig.wait_ms(10)?;
            }
        }
        ensure!(!self.rig.machine.is_waiting(&id), "a transaction does not become final");
        Ok(())
    }

    fn rotate(
        &mut self,
        without: &[&'static str],
        with: &[&'static str],
        expected: &[&'static str],
    ) -> Result<()> {
        let command = Command::Rotate { without: self.peers(without), with: self.peers(with) };
        self.rig.call(|node, now| node.submit(now, command))??;
        let stored =
            self.rig.keys.clone().and_then(|it| it.rotation).context("no key is stored")?;
        let recipients = recipients(&stored);
        let listed = self
            .names
            .iter()
            .zip(&self.script.members)
            .filter(|it| recipients.contains(&it.1.peer()));
        same("the members", listed.map(|it| it.0).collect(), SortedSet::from_iter(expected))
    }

    /// Restarts the validator once in `times`.
    fn restart(&mut self, begins: Position, times: u64) -> Result<()> {
        if one_in(&mut self.rng, times) {
            let keys = self.rig.keys.clone().context("no key is stored")?;
            self.rig = start(
                Setup { keys: keys.clone(), begins, ..self.script.setup(0) },
                &self.rig.journal,
            )?;
            self.rig.keys = Some(keys);
        }
        Ok(())
    }

    fn peers(&mut self, names: &[&'static str]) -> Vec<PeerId> {
        names.iter().map(|name| self.identity(name).peer()).collect()
    }

    fn identity(&mut self, name: &'static str) -> Identity {
        let at = self.names.iter().position(|it| *it == name).unwrap_or_else(|| {
            self.names.push(name);
            self.script.members.push(Identity::new(&mut self.rng));
            self.names.len() - 1
        });
        self.script.members[at].clone()
    }
}

/// The members that a rotation has a copy of the key for.
fn recipients(rotation: &Endorsed) -> Vec<PeerId> {
    type Copies = Vec<(PeerId, [u8; 32], [u8; 16])>;
    type Endorsements = Vec<(u16, [[u8; 32]; 2])>;
    let (_, _, copies, _): (u32, [u8; 32], Copies, Endorsements) = recode(rotation);
    copies.into_iter().map(|(member, ..)| member).collect()
}

/// The keys of `own`, as if it were the only validator of `epoch`.
pub(super) fn keys_of(
    stored: &StoredKeys,
    genesis: &Genesis,
    own: &Identity,
    epoch: u64,
) -> MemberKeys {
    let context = Context { network: genesis.network(), epoch: Epoch(epoch) };
    MemberKeys::new(stored.clone(), own.keypair.clone(), context, &[own.peer()])
}

/// Seals a packet for a sender and a receiver, or else as gossip.
pub(super) fn seal(
    keys: &MemberKeys,
    packet: &Packet,
    ends: Option<(PeerId, PeerId)>,
) -> Result<Packet> {
    let lane = Lane::Control;
    let envelope =
        keys.seal(&encode(&(lane, ends)), &packet.encode()).context("there is no key")?;
    Ok(Packet::Sealed { lane, envelope })
}

/// Decrypts a packet that is sealed for a sender and a receiver, or else as gossip.
pub(super) fn open(
    keys: &MemberKeys,
    packet: &Packet,
    ends: Option<(PeerId, PeerId)>,
) -> Option<Packet> {
    let Packet::Sealed { lane, envelope } = packet else { return None };
    Packet::decode(&keys.open(Time::ZERO, &encode(&(lane, ends)), envelope)?).ok()
}

/// A node that was offline learns a key that later validators made, and passes it on to members.
pub(super) fn rotations(rng: &mut TestRng) -> Result<()> {
    let (script, stored) =
        (Script::in_epoch_2(rng)?, StoredKeys::of(NetworkKey::first(rng.stream())));
    let [excluded, validator, own, member] = [0, 1, 2, 3].map(|at| &script.members[at]);
    let [old, mut new] = [(); 2].map(|()| keys_of(&stored, &script.genesis, validator, 2));
    let rotation = new.propose(
        Time::ZERO,
        rng.stream(),
        &[validator, own, member].map(Identity::peer).into(),
    )?;
    let rotation = Packet::Rotation(rotation);

    for (at, notice) in [(2, Notice::KeyChanged { version: 1 }), (0, Notice::LeftOut)] {
        let mut rig = start_light(Setup { keys: stored.clone(), ..script.light_setup(at) });
        let link = learn(&script, &mut rig, (at, &new), &rotation, rng).context("a light node")?;
        let is_stored = |it: &Action| matches!(it, Action::KeepKeys(_));
        ensure!(rig.reports.iter().any(is_stored), "a light node does not store a rotation");
        let is_it = |it: &Action| matches!(it, Action::Notify(of) if *of == notice);
        ensure!(rig.reports.iter().any(is_it), "a light node does not report {notice:?}");
        // A member asks for the next key too.
        let mut next = keys_of(&new.stored(), &script.genesis, validator, 2);
        next.propose(Time::ZERO, rng.stream(), &[validator.peer(), own.peer()].into())?;
        let hello =
            seal(&next, &Packet::Hello, Some((validator.peer(), script.members[at].peer())))?;
        let asks = rig.request(link, &hello)?.contains(&Packet::AskRotation);
        same(
            &format!("a light node asks again after {notice:?}"),
            asks,
            notice != Notice::LeftOut,
        )?;
    }
    let mut rig = start(Setup { keys: stored.clone(), ..script.setup(2) }, &[])?;
    let link = learn(&script, &mut rig, (2, &new), &rotation, rng)?;
    ensure!(rig.keys == Some(new.stored()), "it does not store the new key");
    ensure!(
        rig.reports.contains(&Notice::KeyChanged { version: 1 }),
        "it does not report the new key"
    );
    let is_greeting =
        |it: &Packet| open(&new, it, Some((own.peer(), validator.peer()))) == Some(Packet::Hello);
    ensure!(rig.packets(link).iter().any(is_greeting), "it does not prove that it has the new key");

    let links = [rig.connect(member)?, rig.connect(excluded)?];
    for (link, expected) in links.into_iter().zip([vec![rotation.clone()], vec![]]) {
        ensure!(
            rig.request(link, &Packet::AskRotation)? == expected,
            "it serves the rotation to the wrong peer"
        );
    }
    // The old key is accepted during the grace period. Then only members are sent the new one.
    for (pause, is_late) in [(GRACE_MS - 1, false), (1, true)] {
        rig.wait_ms(pause)?;
        for (link, peer) in links.into_iter().zip([member.peer(), excluded.peer()]) {
            let responses =
                rig.request(link, &seal(&old, &Packet::AskGenesis, Some((peer, own.peer())))?)?;
            let is_genesis = |it: &Packet| {
                matches!(open(&new, it, Some((own.peer(), peer))), Some(Packet::Genesis(_)))
            };
            let outcome = (responses.iter().any(is_genesis), responses.contains(&rotation));
            let expected = (!is_late, is_late && peer == member.peer());
            same("a request with the old key is served, and gets the rotation", outcome, expected)?;
        }
    }
    same(
        "ends served to an excluded member",
        rig.request(links[1], &Packet::AskEnds(Epoch(0)))?,
        vec![],
    )?;
    rig.received(link);
    rig.gossip(links[0], &seal(&old, &Packet::Hello, None)?)?;
    ensure!(
        rig.relayed(link) == [seal(&old, &rotation, None)?],
        "gossip with the old key causes no reminder"
    );

    let ends = Some((member.peer(), own.peer()));
    let nested = seal(&new, &seal(&new, &Packet::Hello, ends)?, ends)?;
    rig.unicast(links[0], &nested)?;
    rig.blames(links[0], Fault::Malformed, "nested seals")?;
    rig.unicast(link, &seal(&new, &Packet::Hello, Some((validator.peer(), own.peer())))?)?;
    rig.unicast(link, &seal(&new, &Packet::Hello, ends)?)?;
    rig.blames(link, Fault::BadSignature, "a member's message for other ends")
}

/// Leads a node from a message with an unknown key to the rotation. Returns the validator's link.
fn learn<M: Machine>(
    script: &Script,
    rig: &mut Rig<M>,
    (own, keys): (usize, &MemberKeys),
    rotation: &Packet,
    rng: &mut TestRng,
) -> Result<LinkId> {
    let validator = &script.members[1];
    let link = rig.connect(validator)?;
    let hello = seal(keys, &Packet::Hello, Some((validator.peer(), script.members[own].peer())))?;
    same("responses to an unknown key", rig.request(link, &hello)?, vec![Packet::AskRotation])?;
    let mut requests = 1;
    for _ in 0..5 {
        requests += rig.request(link, &hello)?.len();
    }
    ensure!(requests <= 4, "it requests the rotation {requests} times at once");
    let mut responses = rig.request(link, rotation)?;
    for (epoch, end) in (0..).map(Epoch).zip(&script.ends) {
        same("requests for a rotation of a later epoch", responses, vec![Packet::AskEnds(epoch)])?;
        for forgery in forged_ends(end, validator)? {
            let liar = rig.join(rng)?;
            rig.unicast(liar, &ends(&[forgery])?)?;
            rig.blames(liar, Fault::BadCertificate, "a forged end")?;
        }
        rig.unicast(link, &ends(std::slice::from_ref(end))?)?;
        responses = if epoch == Epoch(0) { rig.packets(link) } else { Vec::new() };
    }
    Ok(link)
}
