//! The validators that propose and endorse new keys in one epoch.

use alloc::vec::Vec;

use super::rotation::{Endorsed, Rotation};
use crate::identity::{Context, PeerId};

#[derive(Clone, Debug)]
pub(super) struct Approvers {
    pub(super) context: Context,
    pub(super) validators: Vec<PeerId>,
    /// The number of endorsements that a rotation needs.
    pub(super) needed: usize,
}

impl Approvers {
    /// Whether enough of these validators have signed a rotation.
    pub(super) fn has_endorsed(&self, endorsed: &Endorsed) -> bool {
        endorsed.count() >= self.needed
            && !self.is_left_out_of(&endorsed.rotation)
            && Endorsed::new(endorsed.rotation.clone())
                .learn(endorsed, &self.validators, &self.context)
                .is_ok()
    }

    /// Whether the claimed signers of this epoch's rotation would suffice in `present`.
    pub(super) fn has_signers_in(&self, present: &Self, endorsed: &Endorsed) -> bool {
        let signers = endorsed.by().filter_map(|index| self.validators.get(usize::from(index.0)));
        signers.filter(|signer| present.validators.contains(signer)).count() >= present.needed
    }

    /// Whether a rotation excludes one of these validators.
    pub(super) fn is_left_out_of(&self, rotation: &Rotation) -> bool {
        self.validators.iter().any(|validator| !rotation.has(validator))
    }
}
