//! A dealer's contribution to a key, and the complaints that receivers can raise against it.
//!
//! A deal is the dealer's polynomial, committed to in the exponent (Feldman 1987), with each
//! member's share encrypted to that member. The key is the sum of the qualified deals' polynomials
//! (Pedersen 1991, "joint Feldman"), which nobody knows as long as one dealer is honest.

use alloc::sync::Arc;
use alloc::vec::Vec;

use curve25519_dalek::ristretto::RistrettoPoint;
use curve25519_dalek::scalar::Scalar;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use super::MEMBERS;
use crate::beacon::dleq::Dleq;
use crate::beacon::group::Element;
use crate::beacon::sealing::{
    Possession, Purpose, SealedShare, SealingKey, SealingSecret, ShareContext, reveals,
};
use crate::beacon::shamir;
use crate::block::ValidatorIndex;
use crate::hooks::{self, Hint};
use crate::identity::{Epoch, Keypair, NetworkId};
use crate::wire::{Hash, List, encode};

/// Identifies one DKG run. All messages of a run are bound to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct RunId {
    /// The network id.
    pub network: NetworkId,
    /// The epoch of the key.
    pub epoch: Epoch,
    /// The version of the key within its epoch.
    pub version: u32,
}

/// One dealer's contribution. Its size is 160 + 32 × threshold + 48 × members bytes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deal {
    /// The coefficients of the dealer's polynomial, times the generator, lowest first: as many as
    /// the threshold.
    pub commitments: List<[u8; 32], MEMBERS>,
    /// The dealer's one-time key, under which the shares are sealed.
    pub one_time: SealingKey,
    /// Proof that the dealer knows the secret of its one-time key. Without it a cheater could deal
    /// under an honest dealer's key, and a complaint would reveal a share of the honest deal.
    pub knows_one_time: Possession,
    /// Proof that the dealer knows its polynomial's value at 0, so it cannot depend on other deals.
    pub knows_secret: Possession,
    /// The encrypted shares, in member order.
    pub sealed: List<SealedShare, MEMBERS>,
}

/// The reason why a deal fails the public checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DealError {
    /// The number of commitments is not the threshold, or that of shares not the member count.
    #[error("the deal's size does not match the threshold and member count")]
    Size,
    /// A commitment is the identity or is not a canonical encoding of an element.
    #[error("a commitment of the deal is not a valid group element")]
    Commitment,
    /// The proof of possession of the one-time key is invalid.
    #[error("the proof of possession of the one-time key is invalid")]
    OneTimeKey,
    /// The proof of knowledge of the polynomial's value at 0 is invalid.
    #[error("the proof of knowledge of the dealt secret is invalid")]
    Secret,
}

/// A receiver's claim that its share from a dealer is undecryptable or wrong. It reveals their
/// shared secret, so that everybody can decrypt that one share and check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Complaint {
    /// The accused dealer.
    pub dealer: ValidatorIndex,
    revealed: [u8; 32],
    proof: Dleq,
}

const ONE_TIME: Purpose = Purpose {
    challenge: "bitcraps 2026 deal one-time key possession",
    nonce: "bitcraps 2026 deal one-time key possession nonce",
};

const SECRET: Purpose = Purpose {
    challenge: "bitcraps 2026 deal secret possession",
    nonce: "bitcraps 2026 deal secret possession nonce",
};

impl RunId {
    fn hash(&self) -> Hash {
        Hash::of("bitcraps 2026 key generation run", self)
    }

    /// The hash to which a dealer's proofs in this run are bound.
    fn bound(&self, dealer: ValidatorIndex) -> Hash {
        Hash::of("bitcraps 2026 deal of a run", &(self, dealer))
    }

    fn context(&self, dealer: ValidatorIndex, receiver: ValidatorIndex) -> ShareContext {
        ShareContext { deal: self.hash(), dealer: Some(dealer), receiver }
    }
}

impl Deal {
    /// Creates the deal of `keypair` as `dealer` in `run`. It is deterministic, so that a crash
    /// neither loses a secret nor makes the dealer equivocate.
    pub fn make(
        run: &RunId,
        dealer: ValidatorIndex,
        receivers: &[SealingKey],
        threshold: u16,
        keypair: &Keypair,
    ) -> Self {
        Self::drawn(run, dealer, receivers, threshold, secrets(run, keypair))
    }

    /// Like [`make`](Self::make), with other secrets for other receivers (`docs/epochs.md`, P2).
    pub(super) fn make_for_receivers(
        run: &RunId,
        dealer: ValidatorIndex,
        receivers: &[SealingKey],
        threshold: u16,
        keypair: &Keypair,
    ) -> Self {
        Self::drawn(run, dealer, receivers, threshold, secrets(&(run, receivers), keypair))
    }

    fn drawn(
        run: &RunId,
        dealer: ValidatorIndex,
        receivers: &[SealingKey],
        threshold: u16,
        mut draw: impl FnMut(&mut [u8]),
    ) -> Self {
        let mut entropy = Zeroizing::new([0; 32]);
        draw(entropy.as_mut_slice());
        let one_time = SealingSecret::one_time(&entropy);
        let mut wide = Zeroizing::new([0; 64]);
        let mut coefficient = || {
            draw(wide.as_mut_slice());
            Scalar::from_bytes_mod_order_wide(&wide)
        };
        let polynomial: Zeroizing<Vec<Scalar>> =
            Zeroizing::new((0..threshold).map(|_| coefficient()).collect());
        Self::of(run, dealer, receivers, &one_time, &polynomial)
    }

    /// Creates the deal of `polynomial` under the key `one_time`.
    pub(super) fn of(
        run: &RunId,
        dealer: ValidatorIndex,
        receivers: &[SealingKey],
        one_time: &SealingSecret,
        polynomial: &[Scalar],
    ) -> Self {
        let commitments: Vec<Element> = polynomial.iter().map(Element::of_secret).collect();
        let sealed = (0..).map(ValidatorIndex).zip(receivers).map(|(receiver, key)| {
            let share = Zeroizing::new(shamir::evaluate(polynomial, &shamir::abscissa(receiver)));
            one_time.seal(*key, &run.context(dealer, receiver), &share)
        });
        let bound = run.bound(dealer).0;
        let fits = "within the member limit";
        Self {
            one_time: one_time.public(),
            knows_one_time: one_time.prove(ONE_TIME, &bound),
            knows_secret: Possession::prove(&polynomial[0], &commitments[0], SECRET, &bound),
            sealed: List::new(sealed.collect()).expect(fits),
            commitments: List::new(commitments.iter().map(|point| *point.bytes()).collect())
                .expect(fits),
        }
    }

    /// The deal's hash, by which its receivers attest to it.
    pub fn hash(&self) -> Hash {
        let hint = |deal: &Self| Hint::of(deal.commitments.as_flattened());
        hooks::once(self, hint, |deal| Hash::of("bitcraps 2026 deal", deal))
    }

    /// Performs all checks that need no receiver's secret.
    pub fn check(
        &self,
        run: &RunId,
        dealer: ValidatorIndex,
        members: usize,
        threshold: u16,
    ) -> Result<(), DealError> {
        self.check_shape(members, threshold)?;
        let bound = run.bound(dealer).0;
        if !self.knows_one_time.proves(&self.one_time.element(), ONE_TIME, &bound) {
            return Err(DealError::OneTimeKey);
        }
        let lowest = self.commitments.first().and_then(Element::decode);
        let knows = lowest.is_some_and(|lowest| self.knows_secret.proves(&lowest, SECRET, &bound));
        if knows { Ok(()) } else { Err(DealError::Secret) }
    }

    /// Checks the sizes and the elements, but neither proof.
    pub(super) fn check_shape(&self, members: usize, threshold: u16) -> Result<(), DealError> {
        let sizes = (self.commitments.len(), self.sealed.len());
        if threshold == 0 || sizes != (usize::from(threshold), members) {
            return Err(DealError::Size);
        }
        if self.shared_points().is_some() { Ok(()) } else { Err(DealError::Commitment) }
    }

    /// Decrypts and verifies the share of `receiver`, whose sealing secret is `secret`. On failure,
    /// returns a complaint against `dealer`.
    pub fn open(
        &self,
        run: &RunId,
        dealer: ValidatorIndex,
        receiver: ValidatorIndex,
        secret: &SealingSecret,
    ) -> Result<Zeroizing<Scalar>, Complaint> {
        self.decrypt(run, dealer, receiver, secret)
            // A value off the committed polynomial would invalidate all this member's coin shares.
            .filter(|share| self.fits(receiver, share))
            .ok_or_else(|| {
                let (revealed, proof) = secret.reveal(self.one_time);
                Complaint { dealer, revealed: *revealed.bytes(), proof }
            })
    }

    /// Decrypts the share of `receiver`, without comparing it with the commitments.
    pub(super) fn decrypt(
        &self,
        run: &RunId,
        dealer: ValidatorIndex,
        receiver: ValidatorIndex,
        secret: &SealingSecret,
    ) -> Option<Zeroizing<Scalar>> {
        let sealed = self.sealed.get(usize::from(receiver.0))?;
        secret.open(self.one_time, &run.context(dealer, receiver), sealed).ok()
    }

    /// Whether `share` is the polynomial's value at `receiver`.
    fn fits(&self, receiver: ValidatorIndex, share: &Scalar) -> bool {
        let Some(points) = &*self.shared_points() else { return false };
        shamir::evaluate_hidden(points, receiver) == RistrettoPoint::mul_base(share)
    }

    /// The decoded commitments, which simulated nodes share.
    pub(super) fn shared_points(&self) -> Arc<Option<Vec<RistrettoPoint>>> {
        let name = || {
            let mut hasher = Hash::hasher("bitcraps 2026 shared commitments");
            hasher.update(self.commitments.as_flattened());
            Hash::from(&mut hasher)
        };
        hooks::cached(name, || self.points())
    }

    pub(super) fn points(&self) -> Option<Vec<RistrettoPoint>> {
        self.commitments.iter().map(|bytes| Some(*Element::decode(bytes)?.point())).collect()
    }
}

impl Complaint {
    /// Whether this proves that `deal` gave `receiver`, whose sealing key is `key`, an
    /// undecryptable or wrong share.
    pub fn holds(
        &self,
        run: &RunId,
        deal: &Deal,
        receiver: ValidatorIndex,
        key: SealingKey,
    ) -> bool {
        let inputs = || (self, run, deal.hash(), receiver, key);
        let name = || Hash::of("bitcraps 2026 shared complaint", &inputs());
        *hooks::cached(name, || self.convicts(run, deal, receiver, key))
    }

    fn convicts(
        &self,
        run: &RunId,
        deal: &Deal,
        receiver: ValidatorIndex,
        key: SealingKey,
    ) -> bool {
        let Some(revealed) = Element::decode(&self.revealed) else { return false };
        let (receives, deals) = (key.element(), deal.one_time.element());
        // Any wrong secret fails to decrypt the share, and would convict an honest dealer.
        if !self.proof.proves(reveals(&receives, &deals, &revealed)) {
            return false;
        }
        let context = run.context(self.dealer, receiver);
        let opened = deal
            .sealed
            .get(usize::from(receiver.0))
            .and_then(|sealed| sealed.open(&revealed, deal.one_time, key, &context).ok());
        !opened.is_some_and(|share| deal.fits(receiver, &share))
    }

    /// Tries to decrypt another deal's share with this complaint, to test that it fails.
    #[cfg(test)]
    pub(super) fn opens(
        &self,
        run: &RunId,
        deal: &Deal,
        dealer: ValidatorIndex,
        receiver: ValidatorIndex,
        key: SealingKey,
    ) -> Option<Zeroizing<Scalar>> {
        let revealed = Element::decode(&self.revealed)?;
        let context = run.context(dealer, receiver);
        let sealed = deal.sealed.get(usize::from(receiver.0))?;
        let share = sealed.open(&revealed, deal.one_time, key, &context).ok()?;
        deal.fits(receiver, &share).then_some(share)
    }
}

/// A deterministic, unbounded stream of secret bytes for `keypair` in one run.
pub(super) fn secrets<R: Serialize>(run: &R, keypair: &Keypair) -> impl FnMut(&mut [u8]) + use<R> {
    let seed = keypair.derive("bitcraps 2026 dealing");
    let mut hasher = Hash::hasher("bitcraps 2026 dealing secrets");
    hasher.update(seed.as_slice()).update(&encode(run));
    let mut stream = hasher.finalize_xof();
    move |bytes| stream.fill(bytes)
}
