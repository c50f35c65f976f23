//! The fuzz target `keyring`: key rotation in a private network with one hostile member, and two
//! that are sometimes excluded.

use alloc::vec::Vec;

use crate::block::ValidatorIndex;
use crate::choices::{Choices, Decisions};
use crate::collections::{SortedMap, SortedSet};
use crate::identity::{Context, Epoch, PeerId};
use crate::keyring::{Endorsed, Heard, Keyring, NetworkKey, Opened, RotationError, StoredKeys};
use crate::rng::Rng;
use crate::testing::keypair;
use crate::time::Time;
use crate::wire::{Hash, decode, encode};

const STEPS: usize = 48;
const VALIDATORS: usize = 4;
const MEMBERS: usize = 6;
/// The index of the validator that signs anything.
const HOSTILE: usize = 0;
const CONTEXT: Context = Context { network: Hash([1; 32]), epoch: Epoch(0) };

struct KeyringCluster {
    now: Time,
    rings: Vec<Keyring>,
    /// Every rotation that has been sent.
    said: Vec<Endorsed>,
    /// The recipients of each rotation that an honest node has adopted.
    followed: SortedMap<Hash, SortedSet<usize>>,
    rng: Rng,
}

/// Fuzzes key rotation. The input chooses who proposes rotations for which members, who endorses
/// them, which messages are delivered, what the hostile validator modifies and signs, and when
/// members restart.
///
/// An honest node adopts a rotation only if at least two validators have signed it, and every
/// honest member that it names has its key. A sealed message decrypts to its plaintext or not at
/// all. In the end, all members that the newest rotation names have the same key.
pub fn keyring(bytes: &[u8]) {
    let mut choices = Choices::new(bytes);
    let validators: Vec<PeerId> = (0..VALIDATORS).map(|index| keypair(index).peer()).collect();
    let first = NetworkKey::first(&mut Rng::new([9; 32]));
    let ring = |index| {
        Keyring::new(StoredKeys::of(first.clone()), keypair(index), CONTEXT, validators.clone(), 1)
    };
    let mut cluster = KeyringCluster {
        now: Time::ZERO,
        rings: (0..MEMBERS).map(ring).collect(),
        said: Vec::new(),
        followed: SortedMap::new(),
        rng: Rng::new([7; 32]),
    };
    for _ in 0..STEPS {
        if choices.is_over() {
            break;
        }
        cluster.step(&mut choices, &validators);
        for ring in &cluster.rings {
            assert_eq!(ring.self_check(cluster.now), Ok(()));
        }
    }
    cluster.settle();
}

impl KeyringCluster {
    fn step(&mut self, choices: &mut Choices<'_>, validators: &[PeerId]) {
        let who = choices.index(MEMBERS);
        match choices.below(9) {
            0 => self.propose(who, choices),
            1 | 2 => self.endorse(who, choices),
            3 | 4 if !self.said.is_empty() => {
                let said = self.said[choices.index(self.said.len())].clone();
                self.hear(who, &said);
            }
            5 if !self.said.is_empty() => self.forge(who, choices),
            6 => self.whisper(who, choices),
            7 => {
                let kept = StoredKeys::decode(&self.rings[who].kept().encode()).expect("its own");
                let validators = validators.to_vec();
                self.rings[who] = Keyring::new(kept, keypair(who), CONTEXT, validators, 1);
            }
            _ => self.now = self.now + choices.millis(1 << 17),
        }
    }

    fn propose(&mut self, who: usize, choices: &mut Choices<'_>) {
        let chosen = choices.below(1 << (MEMBERS - VALIDATORS));
        let members: SortedSet<PeerId> = (0..MEMBERS)
            .filter(|index| *index < VALIDATORS || chosen & 1 << (index - VALIDATORS) == 0)
            .map(|index| keypair(index).peer())
            .collect();
        match self.rings[who].propose(self.now, &mut self.rng, &members, crate::block::Height(0)) {
            Ok((endorsed, heard)) => {
                assert_eq!(heard, Heard::Pending, "two must stand by it");
                self.said.push(endorsed);
            }
            Err(RotationError::NotAValidator) => assert!(who >= VALIDATORS),
            Err(RotationError::Full) => {}
            Err(reason) => panic!("{who} cannot make a key: {reason}"),
        }
    }

    fn endorse(&mut self, who: usize, choices: &mut Choices<'_>) {
        let pending: Vec<Hash> = self.rings[who].pending().map(|rotation| rotation.id).collect();
        if pending.is_empty() {
            return;
        }
        let id = pending[choices.index(pending.len())];
        if let Ok((endorsed, heard)) = self.rings[who].endorse(self.now, id) {
            self.note(who, &endorsed, heard);
            self.said.push(endorsed);
        }
    }

    fn hear(&mut self, who: usize, endorsed: &Endorsed) {
        if let Ok(heard) = self.rings[who].hear(self.now, endorsed) {
            self.note(who, endorsed, heard);
        }
    }

    /// Checks that a rotation that an honest node adopts has a key for each honest member in it.
    fn note(&mut self, who: usize, endorsed: &Endorsed, heard: Heard) {
        if who == HOSTILE || !matches!(heard, Heard::Changed | Heard::LeftOut) {
            return;
        }
        let named = endorsed.is_for(&keypair(who).peer());
        assert_eq!(named, heard == Heard::Changed, "{who} has the key that is for it");
        let members =
            (0..MEMBERS).filter(|member| endorsed.is_for(&keypair(*member).peer())).collect();
        self.followed.insert(endorsed.id(), members);
    }

    /// Lets the hostile validator modify a rotation, perhaps sign it, and send it to a member.
    fn forge(&mut self, who: usize, choices: &mut Choices<'_>) {
        let said = &self.said[choices.index(self.said.len())];
        let mut bytes = encode(said);
        for _ in 0..=choices.below(3) {
            let position = choices.index(bytes.len());
            bytes[position] ^= choices.byte();
        }
        let Ok(mut forged) = decode::<Endorsed>(&bytes, bytes.len()) else { return };
        if choices.rarely(2) {
            forged = forged.unsigned();
            forged.endorse(ValidatorIndex(HOSTILE as u16), &keypair(HOSTILE), &CONTEXT);
        }
        self.hear(who, &forged);
        self.said.push(forged);
    }

    /// Delivers a sealed message, perhaps modified, or in a context in which it must not decrypt.
    fn whisper(&mut self, who: usize, choices: &mut Choices<'_>) {
        let (message, to) = (choices.bytes(32), choices.index(MEMBERS));
        let sealed = self.rings[who].seal(None, b"here", &message).expect("it has a key");
        let mut bytes = encode(&sealed);
        if choices.rarely(2) {
            let position = choices.index(bytes.len());
            bytes[position] ^= choices.byte();
        }
        let Ok(envelope) = decode(&bytes, bytes.len()) else { return };
        let place = choices.pick(&[b"here".as_slice(), b"there"]);
        match self.rings[to].open(self.now, place, &envelope) {
            Opened::Message(opened) | Opened::Late(opened) => {
                assert_eq!((&*opened, place), (&*message, b"here".as_slice()));
                assert_eq!(envelope, sealed, "there is one way to seal a message");
            }
            Opened::Foreign | Opened::Forged => {}
        }
    }

    /// Delivers all messages and serves all requests for adopted rotations. Checks that every
    /// member that the newest rotation names has its key.
    fn settle(&mut self) {
        let mut said = self.said.clone();
        for round in 0..2 {
            if round > 0 {
                said = self.rings.iter().filter_map(|ring| ring.newest().cloned()).collect();
            }
            for said in &said {
                for who in 0..MEMBERS {
                    self.hear(who, said);
                }
            }
        }
        let newest = |ring: &Keyring| ring.newest().map(Endorsed::id);
        // A member that the winner excludes cannot rank it, and may keep a rival.
        let honest = &self.rings[HOSTILE + 1..VALIDATORS];
        let all: SortedSet<Option<Hash>> = honest.iter().map(newest).collect();
        assert_eq!(all.len(), 1, "all validators follow one");
        let Some(members) = all.first().copied().flatten().and_then(|id| self.followed.get(&id))
        else {
            return;
        };
        let key = |who: usize| self.rings[who].key().map(|key| key.id(CONTEXT.network));
        let keys: SortedSet<_> = members
            .iter()
            .filter(|member| **member != HOSTILE)
            .map(|member| key(*member))
            .collect();
        assert_eq!(keys.len(), 1, "the members of the newest have its key");
    }
}

/// Inputs in which successive keys take effect, with forgeries in between.
pub(super) fn seeds() -> Vec<Vec<u8>> {
    let member = |decisions: &mut Decisions, who: usize, kind: u64| {
        decisions.put(who as u64, MEMBERS as u64).put(kind, 9);
    };
    let mut seeds = Vec::new();
    for left_out in 0..4 {
        let mut decisions = Decisions::default();
        for round in 0..3 {
            member(&mut decisions, 1, 0);
            decisions.put(left_out, 4);
            let newest = 2 * round + 1;
            member(&mut decisions, 2, 3);
            decisions.put(newest - 1, newest);
            member(&mut decisions, 2, 1);
            decisions.put(0, 1);
            member(&mut decisions, 4, 6);
            decisions.put(3, 33).put(7, 1 << 8).put(8, 1 << 8).put(9, 1 << 8).put(2, 6).put(0, 2);
        }
        member(&mut decisions, 3, 5);
        decisions.put(0, 6).put(0, 3).put(90, 500).put(1, 1 << 8).put(1, 2);
        member(&mut decisions, 3, 7);
        seeds.push(decisions.into_bytes());
    }
    seeds
}
