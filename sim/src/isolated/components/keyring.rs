//! Checks which rotations change a member's network key, and which messages it accepts afterwards.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use bitcraps_protocol::block::{Height, ValidatorIndex};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::identity::{Context, Domain, Epoch, NetworkId, PeerId, Signature};
use bitcraps_protocol::keyring::{Endorsed, NetworkKey, RotationError, StoredKeys};
use bitcraps_protocol::simulation::MemberKeys;
use bitcraps_protocol::time::Time;
use bitcraps_protocol::wire::{Hash, encode};
use chacha20poly1305::aead::{Aead as _, KeyInit as _};
use chacha20poly1305::{ChaCha20Poly1305, Nonce};
use curve25519_dalek::MontgomeryPoint;
use serde::{Deserialize, Serialize};

use super::fixture::{Identity, NETWORK, recode};
use super::{pick, same};
use crate::isolated::rng::TestRng;

const GRACE: Duration = Duration::from_secs(60);
const NOW: Time = Time::from_micros(100_000_000);

/// The end of a handover that begins now.
const LAST_MOMENT: Time = Time::from_micros(NOW.as_micros() + GRACE.as_micros() as u64 - 1);

/// The encoding of a rotation: the new key, encrypted to each member.
#[derive(Clone, Serialize, Deserialize)]
struct Rotation {
    version: u32,
    one_time: [u8; 32],
    copies: Vec<(PeerId, [u8; 32], [u8; 16])>,
}

type Endorsement = (ValidatorIndex, Signature);

impl Rotation {
    fn id(&self) -> Hash {
        Hash::of("bitcraps 2026 network key rotation id", self)
    }

    /// The endorsements of `signers`, who are the first validators of `epoch`.
    fn signed(&self, signers: &[Identity], epoch: u64) -> Vec<Endorsement> {
        let sign =
            |it: &Identity| it.keypair.sign(Domain::Rotation, &context(epoch), &encode(&self.id()));
        (0..).map(ValidatorIndex).zip(signers.iter().map(sign)).collect()
    }

    fn with(&self, endorsements: &[Endorsement]) -> Endorsed {
        recode(&(self, endorsements))
    }
}

struct Test {
    validators: Vec<Identity>,
    /// The validators of epoch 1, none of which validates in epoch 0.
    successors: Vec<Identity>,
    member: Identity,
    outcast: Identity,
    first: StoredKeys,
    /// f + 1.
    needed: usize,
}

pub(super) fn test(rng: &mut TestRng) -> Result<()> {
    let (count, next_count) = pick(rng, &[(4, 7), (7, 4), (6, 4)]);
    let test = Test {
        validators: Identity::many(count, rng),
        successors: Identity::many(next_count, rng),
        member: Identity::new(rng),
        outcast: Identity::new(rng),
        first: StoredKeys::of(NetworkKey::first(rng.stream())),
        needed: (count - 1) / 3 + 1,
    };
    let rotation = test.propose(test.first.clone(), rng)?;
    test.endorsements(&rotation, rng).context("endorsements")?;
    test.forgeries(&rotation).context("forged endorsements")?;
    test.validator(&rotation, rng).context("a validator")?;
    test.grace(&rotation, rng).context("after a rotation")?;
    test.epochs(&rotation).context("after an epoch change")?;
    test.remaining(&rotation).context("validators that remain")?;
    test.supplements(&rotation, rng).context("supplements")?;
    test.abandoned(rng).context("an abandoned proposal")?;
    test.proposals(&rotation).context("proposals")
}

impl Test {
    /// Only f + 1 valid endorsements of different validators change the key.
    fn endorsements(&self, rotation: &Rotation, rng: &mut TestRng) -> Result<()> {
        let (real, faults) = (rotation.signed(&self.validators[..self.needed], 0), self.needed - 1);
        let last = |index: usize, signature| {
            [&real[..faults], &[(ValidatorIndex(index as u16), signature)]].concat()
        };
        let cases = [
            ("f + 1", vec![real.clone()], 1),
            ("f + 1 in two messages", vec![real[..faults].to_vec(), real[faults..].to_vec()], 1),
            ("f, twice", vec![real[..faults].to_vec(); 2], 0),
            ("a forged one later", vec![real[..faults].to_vec(), last(faults, real[0].1)], 0),
            ("a repeated one", vec![last(faults - 1, real[faults - 1].1)], 0),
            ("an unknown validator", vec![last(self.validators.len(), real[0].1)], 0),
            ("another epoch's", vec![rotation.signed(&self.validators[..self.needed], 1)], 0),
        ];
        for (what, messages, expected) in cases {
            let mut keys = self.keys(&self.member, self.first.clone());
            for endorsements in messages {
                keys.receive(NOW, &rotation.with(&endorsements));
            }
            same(&format!("the key version after {what}"), version(&keys), expected)?;
        }
        let left_out = self.validators[rng.below(self.validators.len() as u64) as usize].peer();
        let mut partial = rotation.clone();
        partial.copies.retain(|(member, ..)| *member != left_out);
        let mut keys = self.keys(&self.member, self.first.clone());
        keys.receive(NOW, &self.endorsed(&partial));
        same("the key version after a rotation without a validator", version(&keys), 0)
    }

    /// A message is relayed as it is, so one forged endorsement spoils it, even that of a validator
    /// whose real one is known.
    fn forgeries(&self, rotation: &Rotation) -> Result<()> {
        let real = rotation.signed(&self.validators[..self.needed], 0);
        let foreign = rotation.signed(&self.successors[..self.needed], 0);
        for known in 0..self.needed {
            let mut keys = self.keys(&self.member, self.first.clone());
            keys.receive(NOW, &rotation.with(&real[..known]));
            for forged in 0..self.needed {
                let mut endorsements = real.clone();
                endorsements[forged] = foreign[forged];
                let is_accepted = keys.receive(NOW, &rotation.with(&endorsements));
                let what =
                    format!("acceptance and key version, with {known} known and {forged} forged");
                same(&what, (is_accepted, version(&keys)), (false, 0))?;
            }
        }
        Ok(())
    }

    /// A validator endorses a rotation only if every member's copy is valid.
    fn validator(&self, rotation: &Rotation, rng: &mut TestRng) -> Result<()> {
        let mut broken = rotation.clone();
        let copy = broken.copies.iter_mut().find(|it| it.0 == self.member.peer());
        copy.context("a member has no copy")?.1[0] ^= 1;
        for (rotation, expected) in [(rotation, Ok(())), (&broken, Err(RotationError::Unsound))] {
            let mut keys = self.keys(&self.validators[1], self.first.clone());
            keys.receive(NOW, &rotation.with(&rotation.signed(&self.validators[..1], 0)));
            same("an approval", keys.endorse(NOW, rotation.id()).map(drop), expected)?;
        }
        let mut members = self.members();
        let mut propose =
            |by, members: &_| self.keys(by, self.first.clone()).propose(NOW, rng.stream(), members);
        ensure!(propose(&self.member, &members).is_err(), "a player proposes a key");
        members.remove(&self.validators[1].peer());
        ensure!(propose(&self.validators[0], &members).is_err(), "a validator is excluded");
        Ok(())
    }

    /// The old key expires after the grace period or with a restart, and never comes back.
    fn grace(&self, rotation: &Rotation, rng: &mut TestRng) -> Result<()> {
        let [mut keys, mut outcast] =
            [&self.member, &self.outcast].map(|it| self.keys(it, self.first.clone()));
        let seal = |keys: &MemberKeys| keys.seal(b"here", b"text").context("there is no key");
        keys.receive(NOW, &self.endorsed(rotation));
        outcast.receive(NOW, &self.endorsed(rotation));
        let restarted = self.keys(&self.member, StoredKeys::decode(&keys.stored().encode())?);
        let (old, new, late) = (seal(&outcast)?, seal(&keys)?, NOW + GRACE);
        let in_time = Time::from_micros(late.as_micros() - 1);
        // A replay does not extend the grace period.
        keys.receive(in_time, &self.endorsed(rotation));
        let cases = [
            ("the old key within the grace period", &keys, in_time, b"here", &old, true),
            ("the old key after the grace period", &keys, late, b"here", &old, false),
            ("the new key", &keys, late + GRACE, b"here", &new, true),
            ("a message for another scope", &keys, NOW, b"else", &new, false),
            ("the new key by an excluded member", &outcast, NOW, b"here", &new, false),
            ("the old key after a restart", &restarted, late, b"here", &old, false),
            ("the new key after a restart", &restarted, late, b"here", &new, true),
        ];
        for (what, keys, now, scope, envelope, expected) in cases {
            same(
                &format!("{what} is accepted"),
                keys.open(now, scope, envelope).is_some(),
                expected,
            )?;
        }

        // Rivals for the next version arrive in either order, and the first rotation again.
        let rivals = [self.propose(keys.stored(), rng)?, self.propose(keys.stored(), rng)?];
        let mut members = [keys, restarted];
        for (keys, order) in members.iter_mut().zip([[0, 1], [1, 0]]) {
            for rotation in order.map(|at| &rivals[at]).into_iter().chain([rotation]) {
                keys.receive(late, &self.endorsed(rotation));
            }
            same("the key version after a replay", version(keys), 2)?;
            ensure!(keys.open(late, b"here", &old).is_none(), "a rotation revives an expired key");
            let accepted = [in_time, late].map(|it| keys.open(it + GRACE, b"here", &new).is_some());
            same(
                "a key is accepted around the end of a second grace period",
                accepted,
                [true, false],
            )?;
        }
        ensure!(seal(&members[0])? == seal(&members[1])?, "rival rotations split the members");
        Ok(())
    }

    /// Former validators can change the key only during the handover.
    fn epochs(&self, rotation: &Rotation) -> Result<()> {
        let faults = (self.successors.len() - 1) / 3;
        let new = |count| rotation.signed(&self.successors[..count], 1);
        let former = |count| rotation.signed(&self.validators[..count], 0);
        let cases = [
            ("f + 1 new validators", new(faults + 1), NOW, 1),
            ("f new validators", new(faults), NOW, 0),
            ("f + 1 former validators in the handover", former(self.needed), NOW, 1),
            ("f + 1 former validators at its end", former(self.needed), LAST_MOMENT, 1),
            ("f former validators in the handover", former(self.needed - 1), NOW, 0),
            ("all former validators later", former(self.validators.len()), NOW + GRACE, 0),
        ];
        for (what, endorsements, now, expected) in cases {
            let mut keys = self.keys(&self.member, self.first.clone());
            keys.enter_epoch(NOW, context(1), &peers(&self.successors));
            keys.receive(now, &rotation.with(&endorsements));
            same(&format!("the key version after {what}"), version(&keys), expected)?;
        }
        for (now, expected) in [(LAST_MOMENT, 1), (NOW + GRACE, 0)] {
            let mut keys = self.keys(&self.member, self.first.clone());
            keys.enter_epoch(Time::ZERO, context(1), &peers(&self.successors));
            keys.enter_epoch(NOW, context(2), &peers(&self.validators));
            keys.receive(now, &rotation.with(&new(faults + 1)));
            same("the key version around the end of a second handover", version(&keys), expected)?;
        }
        let mut keys = self.keys(&self.member, self.first.clone());
        keys.receive(NOW, &rotation.with(&former(1)));
        keys.enter_epoch(NOW, context(1), &peers(&self.successors));
        keys.receive(NOW, &rotation.with(&new(faults + 1)[1..]));
        same("the key version after one former and f new validators", version(&keys), 0)?;
        Ok(())
    }

    /// Outside the handover from their epoch, only signers that still validate count.
    fn remaining(&self, rotation: &Rotation) -> Result<()> {
        let needed = (self.successors.len() - 1) / 3 + 1;
        let signed = rotation.with(&rotation.signed(&self.validators, 0));
        for (remaining, expected) in [(needed - 1, 0), (needed, 1)] {
            let next = [&self.successors[remaining..], &self.validators[..remaining]].concat();
            for (epochs, now) in [(1, NOW + GRACE), (2, NOW)] {
                let mut keys = self.keys(&self.member, self.first.clone());
                (1..=epochs).for_each(|epoch| keys.enter_epoch(NOW, context(epoch), &peers(&next)));
                keys.receive(now, &signed);
                let what =
                    format!("the key version in epoch {epochs} with {remaining} of the signers");
                same(&what, version(&keys), expected)?;
            }
        }
        Ok(())
    }

    /// A supplement gives an unlisted member the key, if it is the endorsed one.
    fn supplements(&self, rotation: &Rotation, rng: &mut TestRng) -> Result<()> {
        let plain = self.endorsed(rotation);
        let mut listed = self.keys(&self.member, self.first.clone());
        listed.receive(NOW, &plain);
        let key = listed.stored().keys[0].clone();
        let real = with_supplement(&plain, NETWORK, &self.outcast, &key)?;
        let other_key = recode(&(key.version(), rng.bytes32()));
        let proposal = rotation.with(&rotation.signed(&self.validators[..self.needed - 1], 0));
        let cases = [
            ("a supplement", vec![real.clone()], 1),
            ("a supplement after the rotation", vec![plain.clone(), real.clone()], 1),
            (
                "one with another key",
                vec![with_supplement(&plain, NETWORK, &self.outcast, &other_key)?],
                0,
            ),
            (
                "one with f endorsements",
                vec![with_supplement(&proposal, NETWORK, &self.outcast, &key)?],
                0,
            ),
        ];
        for (what, messages, expected) in cases {
            let mut keys = self.keys(&self.outcast, self.first.clone());
            messages.iter().for_each(|it| _ = keys.receive(NOW, it));
            same(&format!("the key version after {what}"), version(&keys), expected)?;
        }
        let mut keys = self.keys(&self.member, self.first.clone());
        keys.receive(NOW, &real);
        ensure!(keys.stored() == listed.stored(), "another member's supplement makes a difference");
        Ok(())
    }

    /// A proposal that is completed late loses to a later one, in either order and after a restart.
    fn abandoned(&self, rng: &mut TestRng) -> Result<()> {
        let mut proposer = self.keys(&self.validators[0], self.first.clone());
        let everybody = &self.members() | &[self.outcast.peer()].into();
        let old = unsigned(&proposer.propose_at(NOW, rng.stream(), &everybody, Height(5))?);
        let height = Height(pick(rng, &[5, 5, 6, 300]));
        // After a restart it does not know the id to exceed.
        proposer = self.keys(&self.validators[0], self.first.clone());
        if height == Height(5) {
            // A further proposal at one height has a higher revision.
            proposer.propose_at(NOW, rng.stream(), &everybody, height)?;
        }
        let new = unsigned(&proposer.propose_at(NOW, rng.stream(), &self.members(), height)?);
        let mut outcast = self.keys(&self.outcast, self.first.clone());
        outcast.receive(NOW, &self.endorsed(&old));
        for [first, second] in [[&new, &old], [&old, &new]] {
            let mut keys = self.keys(&self.member, self.first.clone());
            keys.receive(NOW, &self.endorsed(first));
            let mut keys = self.keys(&self.member, keys.stored());
            keys.receive(NOW + GRACE, &self.endorsed(second));
            let stored = keys.stored();
            ensure!(stored.keys[0] != outcast.stored().keys[0], "it readmits an excluded member");
            ensure!(stored.rotation == Some(self.endorsed(&new)), "the later one is not stored");
            let (_, secret): (u32, [u8; 32]) = recode(&stored.keys[0]);
            same("it has revision 1", secret[20..24] == *b"REV\x01", height == Height(5))?;
        }
        Ok(())
    }

    /// A validator may make eight proposals, then one every ten seconds. Each replaces its last.
    fn proposals(&self, rotation: &Rotation) -> Result<()> {
        let (mut keys, mut expected) = (self.keys(&self.member, self.first.clone()), Vec::new());
        for (number, seconds) in (0..).zip([0, 0, 0, 0, 0, 0, 0, 0, 9, 10, 10]) {
            let proposal = Rotation { one_time: [number; 32], ..rotation.clone() };
            let endorsed = proposal.with(&proposal.signed(&self.validators[..1], 0));
            keys.receive(NOW + Duration::from_secs(seconds), &endorsed);
            if number != 8 && number != 10 {
                expected = vec![proposal.id()];
            }
            let pending: Vec<Hash> = keys.pending().iter().map(|it| it.id).collect();
            same(&format!("pending after proposal {number}"), &pending, &expected)?;
        }
        let other = rotation.with(&rotation.signed(&self.validators[..2], 0)[1..]);
        keys.receive(NOW + Duration::from_secs(10), &other);
        same("pending after another validator's proposal", keys.pending().len(), 2)
    }

    fn keys(&self, own: &Identity, stored: StoredKeys) -> MemberKeys {
        MemberKeys::new(stored, own.keypair.clone(), context(0), &peers(&self.validators))
    }

    /// Everybody but the outcast.
    fn members(&self) -> SortedSet<PeerId> {
        let members = self.validators.iter().chain(&self.successors).chain([&self.member]);
        members.map(Identity::peer).collect()
    }

    fn propose(&self, stored: StoredKeys, rng: &mut TestRng) -> Result<Rotation> {
        let endorsed =
            self.keys(&self.validators[0], stored).propose(NOW, rng.stream(), &self.members())?;
        Ok(unsigned(&endorsed))
    }

    fn endorsed(&self, rotation: &Rotation) -> Endorsed {
        rotation.with(&rotation.signed(&self.validators[..self.needed], 0))
    }
}

/// Appends a copy of `key` for `member`, twice (`protocol/docs/formats.md`, "Messages").
pub(super) fn with_supplement(
    endorsed: &Endorsed,
    network: NetworkId,
    member: &Identity,
    key: &NetworkKey,
) -> Result<Endorsed> {
    let (mut rotation, endorsements): (Rotation, Vec<Endorsement>) = recode(endorsed);
    let (version, secret): (u32, [u8; 32]) = recode(key);
    let shared = member.agree(MontgomeryPoint(rotation.one_time));
    let input =
        [&network.0[..], &version.to_le_bytes(), &rotation.one_time, &member.peer().0, &shared];
    let Hash(cipher_key) = Hash::of_bytes("bitcraps 2026 network key copy", &input.concat());
    let sealed = ChaCha20Poly1305::new(&cipher_key.into()).encrypt(&Nonce::default(), &secret[..]);
    let sealed = sealed.ok().context("a key cannot be encrypted")?;
    let copy = (member.peer(), sealed[..32].try_into()?, sealed[32..].try_into()?);
    rotation.copies.extend([copy; 2]);
    Ok(rotation.with(&endorsements))
}

fn unsigned(endorsed: &Endorsed) -> Rotation {
    recode::<(Rotation, Vec<Endorsement>)>(endorsed).0
}

const fn context(epoch: u64) -> Context {
    Context { network: NETWORK, epoch: Epoch(epoch) }
}

fn peers(identities: &[Identity]) -> Vec<PeerId> {
    identities.iter().map(Identity::peer).collect()
}

fn version(keys: &MemberKeys) -> u32 {
    keys.stored().keys.first().map_or(0, NetworkKey::version)
}
