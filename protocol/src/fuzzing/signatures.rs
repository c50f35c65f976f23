//! Crafted Ed25519 signatures: every way in which a node verifies them must give the verdict of
//! ed25519-dalek's `verify_strict`, or honest nodes could disagree about a block.
//!
//! The input chooses a key and a commitment R, each of prime, small or mixed order, in a canonical
//! encoding or not. The response satisfies the equation as far as possible, and may then be
//! altered.

use alloc::vec::Vec;

use curve25519_dalek::constants::EIGHT_TORSION;
use curve25519_dalek::{EdwardsPoint, Scalar};
use ed25519_dalek::VerifyingKey;
use sha2::{Digest as _, Sha512};

use super::Choices;
use crate::identity::{Context, Domain, Epoch, KeyCache, Keypair, PeerId, Signature, VoteChecks};
use crate::multiples::{KnownKeys, PLAIN_USES};
use crate::rng::Rng;
use crate::wire::Hash;

const CONTEXT: Context = Context { network: Hash([7; 32]), epoch: Epoch(1) };

/// With mixed orders, the equation holds for only one challenge in eight.
const MESSAGES: u8 = 8;

/// Compares the verdicts on the signatures that `bytes` describe.
pub fn signatures(bytes: &[u8]) {
    accepted(bytes);
}

/// Returns the number of valid signatures.
fn accepted(bytes: &[u8]) -> usize {
    let choices = &mut Choices::new(bytes);
    let (secret, key) = point(choices);
    let (nonce, commitment) = point(choices);
    let alteration = choices.below(8);
    let bit = choices.byte();
    let salt = choices.byte();
    let peer = PeerId(key);
    let honest = Keypair::from_seed([1; 32]);
    let valid = honest.sign(Domain::Vote, &CONTEXT, &[]);
    // The number of keys determines the shape of their tables.
    let tables = KnownKeys::new(choices.pick(&[512, 200, 2]));
    for index in [0, 1].repeat(PLAIN_USES.into()) {
        tables.get(index, || None);
    }
    // Checks a signature together with this many valid ones.
    let among = |others, message: &[u8], signature: &Signature| {
        let mut checks = VoteChecks::new(&tables, &CONTEXT);
        for position in 0..=others {
            if position == usize::from(salt) % (others + 1) {
                checks.start(&peer, 0, message, signature)?;
            } else {
                checks.start(&honest.peer(), 1, &[], &valid)?;
            }
        }
        checks.finish()
    };
    let mut cache = KeyCache::default();
    let is_valid = |message: &[u8; 2]| {
        let signed = Domain::Vote.covers(&CONTEXT, message);
        let hash = Sha512::digest([&commitment[..], &key, &signed].concat());
        let response = nonce + Scalar::from_bytes_mod_order_wide(&hash.into()) * secret;
        let mut response = response.to_bytes();
        match alteration {
            6 => response = add(response, add((-Scalar::ONE).to_bytes(), Scalar::ONE.to_bytes())),
            7 => response[usize::from(bit / 8)] ^= 1 << (bit % 8),
            _ => {}
        }
        let signature = ed25519_dalek::Signature::from_components(commitment, response);
        let expected = VerifyingKey::from_bytes(&key)
            .is_ok_and(|key| key.verify_strict(&signed, &signature).is_ok());
        let signature = Signature(signature.to_bytes());
        let verdicts = [
            peer.verify(Domain::Vote, &CONTEXT, message, &signature),
            cache.verify(&peer, Domain::Vote, &CONTEXT, message, &signature),
            among(0, message, &signature),
            among(2, message, &signature),
        ];
        assert_eq!(
            verdicts.map(|verdict| verdict.is_ok()),
            [expected; 4],
            "key {key:?}, {signature:?}"
        );
        expected
    };
    (0..MESSAGES).map(|message| [salt, message]).filter(is_valid).count()
}

/// Returns the discrete logarithm of a point's prime-order part, if it is known, and an encoding.
fn point(choices: &mut Choices<'_>) -> (Scalar, [u8; 32]) {
    let random = Rng::new([choices.byte(); 32]).bytes32();
    let scalar =
        if choices.rarely(3) { Scalar::ZERO } else { Scalar::from_bytes_mod_order(random) };
    let torsion = EIGHT_TORSION[choices.index(12).saturating_sub(4)];
    let mut bytes = (EdwardsPoint::mul_base(&scalar) + torsion).compress().0;
    match choices.below(8) {
        // Not canonical if x is 0.
        5 => bytes[31] ^= 0x80,
        // The 19 values of y from the field's modulus on. The first two have small order.
        6 => {
            bytes = [0xff; 32];
            bytes[0] = 0xed + choices.pick(&[0, 1, random[0] % 19]);
            bytes[31] = choices.pick(&[0x7f, 0xff]);
        }
        // Half of these are not on the curve.
        7 => bytes = random,
        _ => {}
    }
    (scalar, bytes)
}

/// Adds little-endian numbers without reducing the sum.
fn add(mut sum: [u8; 32], other: [u8; 32]) -> [u8; 32] {
    let mut carry = 0;
    for (byte, other) in sum.iter_mut().zip(other) {
        [*byte, carry] = (u16::from(*byte) + u16::from(other) + u16::from(carry)).to_le_bytes();
    }
    sum
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    (0..32).map(|seed| Rng::new([seed; 32]).bytes32()[..16].to_vec()).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(crate::testing::sampling::choose(300, 1_000)))]

        #[test]
        fn every_check_agrees_with_verify_strict(bytes in any::<[u8; 16]>()) {
            signatures(&bytes);
        }
    }

    #[test]
    fn inputs_reach_valid_and_partly_valid_signatures() {
        assert_eq!(accepted(&[]), usize::from(MESSAGES));
        // A key of mixed order, whose signatures are valid for some challenges.
        let mixed: usize = (0..8).map(|seed| accepted(&[seed, 0, 5])).sum();
        assert!((1..32).contains(&mixed), "{mixed}");
    }
}
