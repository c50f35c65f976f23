use alloc::vec;

use proptest::prelude::{ProptestConfig, prop_assert_ne, proptest};

use super::*;
use crate::identity::Epoch;
use crate::testing::keypair;

const CONTEXT: Context = Context { network: Hash([1; 32]), epoch: Epoch(0) };
const NOW: Time = Time::ZERO;
const PLACE: &[u8] = b"here";

fn first_key() -> NetworkKey {
    NetworkKey::first(&mut Rng::new([9; 32]))
}

/// Four validators are the first of them; all have the first key.
fn ring(index: usize) -> Keyring {
    let validators = (0..4).map(|index| keypair(index).peer()).collect();
    Keyring::new(StoredKeys::of(first_key()), keypair(index), CONTEXT, validators, 1)
}

fn members(count: usize) -> SortedSet<PeerId> {
    (0..count).map(|index| keypair(index).peer()).collect()
}

fn propose(ring: &mut Keyring, seed: u8, count: usize) -> Endorsed {
    let rng = &mut Rng::new([seed; 32]);
    let (endorsed, heard) = ring.propose(NOW, rng, &members(count), Height(0)).unwrap();
    assert_eq!(heard, Heard::Pending);
    endorsed
}

/// A rotation by which two stand.
fn endorsed(seed: u8, count: usize) -> Endorsed {
    let (mut one, mut other) = (ring(0), ring(1));
    let rotation = propose(&mut one, seed, count);
    assert_eq!(other.hear(NOW, &rotation), Ok(Heard::Pending));
    let (both, heard) = other.endorse(NOW, rotation.id()).unwrap();
    assert_eq!(heard, Heard::Changed);
    both
}

#[test]
fn two_of_four_endorsements_rotate_the_key() {
    let both = endorsed(1, 6);
    let mut versions = vec![];
    for index in 0..8 {
        let mut ring = ring(index);
        let heard = ring.hear(NOW, &both).unwrap();
        assert_eq!(heard, if index < 6 { Heard::Changed } else { Heard::LeftOut });
        assert_eq!(ring.hear(NOW, &both), Ok(Heard::Known));
        assert_eq!(ring.is_left_out(), index >= 6);
        versions.push(ring.key().unwrap().version());
        let again = Keyring::new(ring.kept(), keypair(index), CONTEXT, vec![], 1);
        assert_eq!(again.kept(), ring.kept());
        assert_eq!(StoredKeys::decode(&ring.kept().encode()), Ok(ring.kept()));
    }
    assert_eq!(versions, [1, 1, 1, 1, 1, 1, 0, 0]);
}

#[test]
fn previous_key_has_a_grace_period() {
    let (mut ring, old) = (ring(2), ring(3));
    let sealed = old.seal(None, PLACE, b"said").unwrap();
    let said = Bytes::from_static(b"said");
    assert_eq!(ring.open(NOW, PLACE, &sealed), Opened::Message(said.clone()));
    ring.hear(NOW, &endorsed(1, 4)).unwrap();
    assert_eq!(ring.open(NOW, PLACE, &sealed), Opened::Message(said.clone()));
    assert_eq!(ring.open(NOW + GRACE, PLACE, &sealed), Opened::Late(said));
    let new = ring.seal(None, PLACE, b"said").unwrap();
    assert_eq!(old.open(NOW, PLACE, &new), Opened::Foreign);
    assert_eq!(ring.seal(Some(sealed.key), PLACE, b"said").unwrap(), sealed);
    assert_eq!(ring.open(NOW, b"there", &new), Opened::Forged);
}

#[test]
fn unreadable_key_copies_are_not_endorsed() {
    for spoilt in 0..5 {
        let (mut one, mut other) = (ring(0), ring(1));
        let mut bytes = encode(&propose(&mut one, 1, 5).rotation);
        // Version, one-time key, number of copies; then a member, a ciphertext and a tag each.
        let flipped = 1 + 32 + 1 + spoilt * 80 + 32;
        bytes[flipped] ^= 1;
        let rotation: Rotation = decode(&bytes, bytes.len()).unwrap();
        let mut bad = Endorsed::new(rotation);
        bad.endorse(ValidatorIndex(0), &keypair(0), &CONTEXT);
        assert_eq!(other.hear(NOW, &bad), Ok(Heard::Pending));
        assert_eq!(other.endorse(NOW, bad.id()).unwrap_err(), RotationError::Unsound);
    }
}

#[test]
fn unsigned_or_incomplete_rotation_is_a_fault() {
    let good = endorsed(1, 5);
    let mut forged = Endorsed::new(good.rotation.clone());
    forged.endorse(ValidatorIndex(2), &keypair(3), &CONTEXT);
    assert_eq!(ring(2).hear(NOW, &forged), Err(Fault::BadSignature));
    let mut stranger = Endorsed::new(good.rotation.clone());
    stranger.endorse(ValidatorIndex(9), &keypair(9), &CONTEXT);
    assert_eq!(ring(2).hear(NOW, &stranger), Err(Fault::BadSignature));
    let key = first_key().next(&mut Rng::new([1; 32]), Height(0));
    let few = Rotation::make(&key, CONTEXT.network, &members(3)).unwrap();
    assert_eq!(ring(2).hear(NOW, &Endorsed::new(few)), Err(Fault::Malformed));
    let nobody = Endorsed::new(good.rotation);
    assert_eq!(ring(2).hear(NOW, &nobody), Ok(Heard::Known), "nobody stands by it");
}

#[test]
fn pending_rotations_are_bounded_per_validator() {
    let mut other = ring(1);
    for seed in 0..20 {
        let rotation = propose(&mut ring(0), seed, 4);
        assert_eq!(
            other.hear(NOW + PROPOSAL_INTERVAL * u32::from(seed), &rotation),
            Ok(Heard::Pending)
        );
        assert_eq!(other.pending().count(), 1);
    }
    let early =
        first_key().next(&mut Rng::new([1; 32]), Height(0)).next(&mut Rng::new([2; 32]), Height(0));
    let early = Rotation::make(&early, CONTEXT.network, &members(4)).unwrap();
    let mut early = Endorsed::new(early);
    early.endorse(ValidatorIndex(2), &keypair(2), &CONTEXT);
    assert_eq!(other.hear(NOW, &early), Ok(Heard::Known), "it is not the next one");
    assert_eq!(other.pending().count(), 1);
}

#[test]
fn invalid_public_key_gets_no_copy() {
    let mut all = members(4);
    let mut identity = [0; 32];
    identity[0] = 1;
    for nobody in [PeerId(identity), PeerId([2; 32])] {
        all.insert(nobody);
        let outcome = ring(0).propose(NOW, &mut Rng::new([1; 32]), &all, Height(0));
        assert_eq!(outcome.unwrap_err(), RotationError::NoKey(nobody));
        all.remove(&nobody);
    }
}

#[test]
fn stored_keys_are_bounded() {
    let mut ring = ring(0);
    ring.present.needed = 1;
    for seed in 0..20 {
        let rng = &mut Rng::new([seed; 32]);
        assert_eq!(ring.propose(NOW, rng, &members(4), Height(0)).unwrap().1, Heard::Changed);
    }
    assert_eq!(ring.key().unwrap().version(), 20);
    assert_eq!(ring.kept().keys.len(), KEYS);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn a_changed_rotation_changes_no_key(position in 0usize..600, bit in 0u32..8) {
        let mut bytes = encode(&endorsed(1, 4));
        let position = position % bytes.len();
        bytes[position] ^= 1 << bit;
        let Ok(changed) = decode::<Endorsed>(&bytes, bytes.len()) else { return Ok(()) };
        prop_assert_ne!(ring(2).hear(NOW, &changed), Ok(Heard::Changed));
    }
}

#[test]
fn endorsement_outlasts_its_epoch() {
    let (alone, both) = (propose(&mut ring(0), 1, 6), endorsed(1, 6));
    let mut late = ring(2);
    late.enter_epoch(Epoch(1), vec![keypair(2).peer(), keypair(1).peer()], 0);
    assert_eq!(late.hear(NOW, &alone), Err(Fault::BadSignature), "too few for the old epoch");
    assert_eq!(late.hear(NOW, &both), Ok(Heard::Changed));
    assert_eq!(late.key().unwrap().version(), 1);
}

#[test]
fn a_repeated_endorsement_does_not_count_twice() {
    let single = propose(&mut ring(0), 1, 4);
    let (rotation, signatures): (Rotation, Vec<(ValidatorIndex, crate::identity::Signature)>) =
        decode(&encode(&single), STORED_BYTES).unwrap();
    let doubled = decode(&encode(&(rotation, signatures.repeat(2))), STORED_BYTES).unwrap();
    let mut ring = ring(2);
    ring.enter_epoch(Epoch(1), members(4).into_iter().collect(), 1);
    assert_eq!(ring.hear(NOW, &doubled), Err(Fault::Malformed));
    assert_eq!(ring.key(), Some(&first_key()));
}

#[test]
fn validators_that_left_cannot_rotate_after_the_handover() {
    for (first, at, version) in [(2, NOW, 1), (2, NOW + GRACE, 0), (0, NOW + GRACE, 1)] {
        let mut ring = ring(2);
        ring.enter_epoch(Epoch(1), (first..6).map(|index| keypair(index).peer()).collect(), 1);
        ring.begin_handover(NOW);
        assert_eq!(ring.hear(at, &endorsed(1, 6)).is_ok(), version == 1);
        assert_eq!(ring.key().unwrap().version(), version);
    }
}

#[test]
fn proposals_are_rate_limited_for_each_validator() {
    let mut hearer = ring(2);
    let mut is_relayed =
        |at, by, seed| hearer.hear(at, &propose(&mut ring(by), seed, 4)) == Ok(Heard::Pending);
    assert_eq!((0..20).filter(|seed| is_relayed(NOW, 0, *seed)).count(), 8);
    assert!(is_relayed(NOW, 1, 20));
    assert!(is_relayed(NOW + PROPOSAL_INTERVAL, 0, 21));
}

#[test]
fn the_last_proposal_at_one_height_wins() {
    let mut proposer = ring(0);
    let mut proposals: Vec<_> = (0..6).map(|seed| propose(&mut proposer, seed, 4)).collect();
    let revisions = proposals.iter().map(|it| proposer.pending_key(&it.id()).unwrap().date().1);
    assert!(revisions.eq(0..6));
    let mut member = ring(2);
    for proposal in &mut proposals {
        proposal.endorse(ValidatorIndex(3), &keypair(3), &CONTEXT);
        assert_eq!(member.hear(NOW, proposal), Ok(Heard::Changed));
    }
    assert!(proposals.iter().all(|it| member.hear(NOW, it) == Ok(Heard::Known)));
}

#[test]
fn a_supplement_gives_only_its_recipient_the_key() {
    let mut member = ring(2);
    member.hear(NOW, &endorsed(1, 4)).unwrap();
    let supplemented = member.newest_for(keypair(5).peer()).unwrap();
    assert_eq!(ring(4).hear(NOW, &supplemented), Ok(Heard::LeftOut));
    let mut late = ring(5);
    assert_eq!(late.hear(NOW, &supplemented.clone().unsigned()), Ok(Heard::Known));
    assert_eq!(late.hear(NOW, &endorsed(1, 4)), Ok(Heard::LeftOut));
    assert_eq!(late.hear(NOW, &supplemented), Ok(Heard::Changed));
    assert_eq!(late.hear(NOW, &supplemented), Ok(Heard::Known));
    assert_eq!(late.kept(), member.kept());
}

#[test]
fn a_key_copy_with_a_wrong_tag_is_not_opened() {
    let rotation = Rotation::make(&first_key(), CONTEXT.network, &members(1)).unwrap();
    assert_eq!(rotation.open(&keypair(0), CONTEXT.network), Some(first_key()));
    // The encoding ends with the only copy's tag.
    let mut bytes = encode(&rotation);
    *bytes.last_mut().unwrap() ^= 1;
    let changed: Rotation = decode(&bytes, bytes.len()).unwrap();
    assert_eq!(changed.open(&keypair(0), CONTEXT.network), None);
}
