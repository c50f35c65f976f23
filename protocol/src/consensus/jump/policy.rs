//! The choice of a joint jump's target (`docs/consensus.md`, J2 and J3). `model.rs` explores these
//! functions exhaustively.
//!
//! A jump vote cannot be taken back, so validators first agree on its view with offers, as in
//! Bracha's broadcast: more than f offers make a validator offer too, and a quorum makes it jump.
//! If one honest validator jumps, more than f honest ones have offered, and so all will.

use alloc::vec::Vec;

use crate::block::View;

/// Another validator's offer.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Offer {
    /// The highest view that it has offered, or jumped to.
    pub(super) target: View,
    /// Whether it has cast a jump vote.
    pub(super) has_jumped: bool,
    /// Whether it agrees to any target, as release 0.5.0 does.
    pub(super) is_open: bool,
}

/// This validator's own state.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stance {
    pub(super) view: View,
    /// The target that it has drawn, or offered recently.
    pub(super) target: Option<View>,
    /// Whether it is in doubt, or cannot complete its jump.
    pub(super) is_seeking: bool,
    /// Whether one validator's jump is enough for it: none is faulty, or its operator says so.
    pub(super) follows_one: bool,
}

impl Stance {
    /// J2: the target above its view that this validator offers, if any.
    pub(super) fn offer(&self, offers: &[Offer], faults: usize) -> Option<View> {
        let own = self.target.filter(|target| *target > self.view);
        let ahead = || offers.iter().filter(|offer| offer.target > self.view);
        let highest = ahead().map(|offer| offer.target).chain(own).max()?;
        let has_one_jumped = ahead().any(|offer| offer.has_jumped);
        if self.is_seeking || has_one_jumped && self.follows_one {
            return Some(highest);
        }
        let others = offers.iter().map(|offer| if offer.is_open { highest } else { offer.target });
        let mut targets: Vec<View> =
            others.chain(own).filter(|target| *target > self.view).collect();
        targets.sort_unstable();
        // With f = 0, one offer is enough to be honest, but shows only an ordinary restart.
        let echo = if faults > 0 { targets.into_iter().nth_back(faults) } else { None };
        // A validator that has jumped may have counted on this one's offer.
        if has_one_jumped || echo.is_some() { echo.max(own) } else { None }
    }
}

/// J3: whether a validator that offers `target` may jump to it.
pub(super) fn is_agreed(target: View, offers: &[Offer], quorum: usize) -> bool {
    // The `+ 1` is this validator's own offer.
    offers.iter().filter(|offer| offer.is_open || offer.target >= target).count() + 1 >= quorum
}
