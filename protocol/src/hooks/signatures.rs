//! Signatures in a simulation: real ones with cached verification, or a cheap stand-in.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;
use core::sync::atomic::{AtomicU64, Ordering};

use crate::identity::{
    Context, Domain, Keypair, PeerId, Signature, SignatureError, Simulated, stand_in,
};

/// How votes and transactions are signed and checked. Cards and sessions always use Ed25519.
#[derive(Clone, Debug, Default)]
pub enum Signatures {
    /// Ed25519. Every node verifies every signature, as outside a simulation.
    #[default]
    Strict,
    /// Ed25519. Nodes that share the cache verify each distinct signature once, and none that one
    /// of them made.
    Remembered(Verdicts),
    /// A keyed hash, for swarms of small networks. Knowing this secret is enough to forge it, but
    /// honest code does not, and the simulator's adversaries are not given honest keys.
    StandIn([u8; 32]),
}

/// A cache of signature verdicts, shared by the nodes of one world. A verdict is a pure function of
/// the bytes, so a miss costs only time. It is therefore a lock-free table in which a new entry
/// replaces the old one.
#[derive(Clone)]
pub struct Verdicts(Arc<[AtomicU64]>);

impl Verdicts {
    /// Room for 2^`bits` verdicts of eight bytes each.
    pub fn with_room_for(bits: u8) -> Self {
        assert!(bits < 32, "more than any world needs");
        Self((0..1_u64 << bits).map(|_| AtomicU64::new(0)).collect::<Vec<_>>().into())
    }

    /// Returns the cached verdict for this fingerprint, or else calls `decide`. Two fingerprints
    /// share an entry only if they share an index and 63 more bits.
    pub(super) fn on(
        &self,
        Fingerprint(fingerprint): Fingerprint,
        decide: impl FnOnce() -> bool,
    ) -> bool {
        let (index, tag) = ((fingerprint >> 64) as u64, fingerprint as u64);
        let slot = &self.0[(index % self.0.len() as u64) as usize];
        let known = slot.load(Ordering::Relaxed);
        // An entry is the tag with the verdict as its lowest bit; no entry is 0.
        if known != 0 && known >> 1 == tag >> 1 {
            return known & 1 == 1;
        }
        let good = decide();
        slot.store(tag & !1 | u64::from(good), Ordering::Relaxed);
        good
    }
}

impl Signatures {
    /// Ed25519 with a cache of 2^18 verdicts, two megabytes.
    pub fn remembered() -> Self {
        Self::Remembered(Verdicts::with_room_for(18))
    }

    /// Adapts a keypair to sign in this way.
    pub fn equip(&self, keypair: &Keypair) -> Keypair {
        match self {
            Self::Strict => keypair.clone(),
            Self::Remembered(verdicts) => {
                let verdicts = verdicts.clone();
                keypair.simulated(Simulated::Witnessed(Arc::new(
                    move |peer, domain, context, bytes, signature| {
                        verdicts.on(fingerprint(peer, domain, context, bytes, signature), || true);
                    },
                )))
            }
            Self::StandIn(secret) => keypair.simulated(Simulated::StandIn(*secret)),
        }
    }

    /// The secret of the stand-in; `None` for Ed25519.
    pub(crate) const fn secret(&self) -> Option<&[u8; 32]> {
        match self {
            Self::Strict | Self::Remembered(_) => None,
            Self::StandIn(secret) => Some(secret),
        }
    }

    pub(crate) fn verify(
        &self,
        peer: &PeerId,
        domain: Domain,
        context: &Context,
        bytes: &[u8],
        signature: &Signature,
    ) -> Result<(), SignatureError> {
        let good = match self {
            Self::Strict => return peer.verify(domain, context, bytes, signature),
            Self::Remembered(verdicts) => {
                let fingerprint = fingerprint(peer, domain, context, bytes, signature);
                verdicts.on(fingerprint, || peer.verify(domain, context, bytes, signature).is_ok())
            }
            Self::StandIn(_) if !domain.has_stand_in() => {
                return peer.verify(domain, context, bytes, signature);
            }
            Self::StandIn(secret) => {
                stand_in(secret, peer, &domain.covers(context, bytes)) == *signature
            }
        };
        if good { Ok(()) } else { Err(SignatureError) }
    }
}

fn fingerprint(
    peer: &PeerId,
    domain: Domain,
    context: &Context,
    bytes: &[u8],
    signature: &Signature,
) -> Fingerprint {
    Fingerprint::default()
        .with(&peer.0)
        .with(&signature.0)
        .with(&[domain as u8])
        .with(&context.network.0)
        .with(&context.epoch.0.to_le_bytes())
        .with(bytes)
}

/// The 128-bit cache key of a verdict. It does not collide by chance. Collisions can be
/// constructed, but no adversary of the simulator does that, and it is several times as fast as a
/// cryptographic hash.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Fingerprint(u128);

impl Fingerprint {
    /// An odd number without a pattern: the first bits of the golden ratio's fraction.
    const FACTOR: u128 = 0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835;

    #[must_use]
    pub(super) fn with(self, bytes: &[u8]) -> Self {
        let (words, rest) = bytes.as_chunks::<8>();
        let mut last = [0; 8];
        last[..rest.len()].copy_from_slice(rest);
        let words = words.iter().chain([&last]).map(|word| u64::from_le_bytes(*word));
        [bytes.len() as u64].into_iter().chain(words).fold(self, |Self(before), word| {
            let mixed = (before ^ u128::from(word)).wrapping_mul(Self::FACTOR);
            Self(mixed ^ mixed >> 67)
        })
    }
}

impl fmt::Debug for Verdicts {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Verdicts({} at most)", self.0.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::identity::Epoch;
    use crate::wire::Hash;

    const CONTEXT: Context = Context { network: Hash([7; 32]), epoch: Epoch(0) };

    fn kinds() -> [Signatures; 3] {
        let verdicts = Verdicts::with_room_for(0);
        [Signatures::Strict, Signatures::Remembered(verdicts), Signatures::StandIn([3; 32])]
    }

    #[test]
    fn every_kind_of_signature_counts_for_its_own_bytes_key_domain_and_context_only() {
        for signatures in kinds() {
            let keypair = signatures.equip(&Keypair::from_seed([1; 32]));
            let other = Keypair::from_seed([2; 32]).peer();
            let epoch = Context { epoch: Epoch(1), ..CONTEXT };
            let signature = keypair.sign(Domain::Vote, &CONTEXT, b"yes");
            let check = |peer: PeerId, domain, context: &Context, bytes: &[u8]| {
                signatures.verify(&peer, domain, context, bytes, &signature)
            };
            // Twice, because the second time the verdict may be remembered.
            for _ in 0..2 {
                assert_eq!(check(keypair.peer(), Domain::Vote, &CONTEXT, b"yes"), Ok(()));
                for wrong in [
                    check(keypair.peer(), Domain::Vote, &CONTEXT, b"no"),
                    check(other, Domain::Vote, &CONTEXT, b"yes"),
                    check(keypair.peer(), Domain::Transaction, &CONTEXT, b"yes"),
                    check(keypair.peer(), Domain::Vote, &epoch, b"yes"),
                ] {
                    assert_eq!(wrong, Err(SignatureError), "{signatures:?}");
                }
            }
        }
    }

    #[test]
    fn stand_in_uses_real_signatures_for_rare_domains() {
        let signatures = Signatures::StandIn([3; 32]);
        let keypair = signatures.equip(&Keypair::from_seed([1; 32]));
        for domain in [Domain::Session, Domain::Card, Domain::KeyGeneration] {
            let signature = keypair.sign(domain, &CONTEXT, b"me");
            assert_eq!(keypair.peer().verify(domain, &CONTEXT, b"me", &signature), Ok(()));
            let verdict = signatures.verify(&keypair.peer(), domain, &CONTEXT, b"me", &signature);
            assert_eq!(verdict, Ok(()), "{domain:?}");
        }
    }
}
