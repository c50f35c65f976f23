//! Votes: a validator's signed statements about a view.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::{CertificateError, Finalization, Notarization, Nullification, ValidatorSet};
use crate::block::{BlockHash, ValidatorIndex, View};
use crate::identity::{Context, Domain, Keypair, Signature};
use crate::time::BlockTime;
use crate::wire::encode;

/// A statement about one view.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Statement {
    /// "This block is valid in this view" (`docs/consensus.md`, S4).
    Notarize {
        /// The view.
        view: View,
        /// The block.
        block: BlockHash,
        /// The voter's wall clock. The median of these is the next block's time.
        time: BlockTime,
    },
    /// "This view failed, and I will never finalize a view above `highest` up to this one"
    /// (`docs/consensus.md`, S2).
    Nullify {
        /// The view.
        view: View,
        /// The view of the highest notarization that the voter holds; 0 if it holds none.
        highest: View,
    },
    /// "I hold this block's notarization" (`docs/consensus.md`, S3).
    Finalize {
        /// The view.
        view: View,
        /// The block.
        block: BlockHash,
    },
}

/// A signed statement, not verified.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vote {
    /// The claimed signer.
    pub voter: ValidatorIndex,
    /// The signed statement.
    pub statement: Statement,
    /// The voter's signature over the statement's encoding, as [`Domain::Vote`].
    pub signature: Signature,
}

/// A value whose signatures were verified.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Verified<T>(T);

impl Statement {
    /// The view that the statement is about.
    pub const fn view(&self) -> View {
        match self {
            Self::Notarize { view, .. }
            | Self::Nullify { view, .. }
            | Self::Finalize { view, .. } => *view,
        }
    }

    /// Signs the statement.
    pub fn sign(self, voter: ValidatorIndex, key: &Keypair, context: &Context) -> Verified<Vote> {
        let signature = key.sign(Domain::Vote, context, &encode(&self));
        Verified(Vote { voter, statement: self, signature })
    }
}

impl Vote {
    /// Checks that the voter is a validator and signed the statement.
    pub fn verify(self, validators: &ValidatorSet, context: &Context) -> Option<Verified<Self>> {
        validators.verify(&[self], context).ok()?;
        Some(Verified(self))
    }

    /// The view that the vote is about.
    pub const fn view(&self) -> View {
        self.statement.view()
    }
}

impl Verified<Vote> {
    /// Verifies votes together, which is faster than one by one. Fails if any is invalid.
    pub(super) fn all(
        votes: Vec<Vote>,
        validators: &ValidatorSet,
        context: &Context,
    ) -> Option<impl Iterator<Item = Self> + use<>> {
        validators.verify(&votes, context).ok()?;
        Some(votes.into_iter().map(Self))
    }
}

macro_rules! impl_verified_votes {
    ($($certificate:ty),*) => {$(
        impl $certificate {
            /// Like [`verify`](Self::verify), and returns the votes.
            pub(super) fn verified_votes(
                &self,
                validators: &ValidatorSet,
                context: &Context,
                known: impl Fn(&Vote) -> bool,
            ) -> Result<Vec<Verified<Vote>>, CertificateError> {
                self.verify(validators, context, known)?;
                Ok(self.votes().map(Verified).collect())
            }
        }
    )*};
}

impl_verified_votes!(Notarization, Nullification, Finalization);

impl<T> Verified<T> {
    /// Wraps a value from the local journal, which was verified before it was written.
    pub(super) const fn from_journal(inner: T) -> Self {
        Self(inner)
    }

    /// The verified value.
    pub const fn get(&self) -> &T {
        &self.0
    }

    /// The verified value.
    pub fn into_inner(self) -> T {
        self.0
    }
}
