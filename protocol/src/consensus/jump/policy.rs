//! The choice of a joint jump's target (`docs/going-back.md`, J2 and J3). `model.rs` explores these
//! functions exhaustively.
//!
//! A jump vote cannot be taken back, so validators first agree on its view with offers, as in
//! Bracha's broadcast: more than f offers make a validator offer as much, and a quorum makes it
//! jump. If one honest validator jumps, more than f honest ones have offered, and so all will. No
//! offer of a single validator is followed, or a faulty one could keep raising the target.

use alloc::vec::Vec;

use crate::block::View;
use crate::consensus::branches::{MIN_JUMP, is_jump};

/// The number of raises without a final block from which an offer takes longer steps.
const EXACT_RAISES: u32 = 4;
/// How often those steps are doubled at most.
const STEP_DOUBLINGS: u32 = 16;

/// Another validator's offer.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Offer {
    /// The highest view that it has offered, or jumped to.
    pub(super) target: View,
    /// The view of its jump vote; zero without one.
    pub(super) jumped: View,
}

/// This validator's own state.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stance {
    pub(super) view: View,
    /// The target that it has drawn, or offered recently.
    pub(super) target: Option<View>,
    /// Whether it wants a jump even if nobody else does.
    pub(super) is_seeking: bool,
    /// Whether its operator lets it follow a single validator's jump.
    pub(super) follows_one: bool,
}

impl Stance {
    /// J2: the target above its view that this validator offers, if any.
    pub(super) fn offer(&self, offers: &[Offer], faults: usize) -> Option<View> {
        let is_ahead = |view: &View| *view > self.view;
        let own = self.target.filter(is_ahead);
        let supported = reached_by(faults + 1, own, offers).filter(is_ahead);
        // A validator that has jumped may have counted on this one's offer.
        let jumped = offers.iter().map(|offer| offer.jumped).max().filter(is_ahead);
        // With f = 0, one offer is enough to be honest, but shows only an ordinary restart.
        let is_needed = self.is_seeking || jumped.is_some() || faults > 0 && supported.is_some();
        own.max(supported).max(jumped.filter(|_| self.follows_one)).filter(|_| is_needed)
    }
}

/// J2: what a validator with this `tip` offers when others raise its offer to `target` for the
/// `nth` time. Faulty validators could otherwise climb towards an honest offer in tiny steps, and
/// cancel a view with each. `ceiling` returns the highest offer, but at most the validator's clock.
pub(super) fn raise(target: View, tip: View, nth: u32, ceiling: impl FnOnce() -> View) -> View {
    if nth < EXACT_RAISES {
        let least = View((tip.0 + MIN_JUMP).next_multiple_of(MIN_JUMP));
        return if is_jump(tip, target) { target } else { least };
    }
    // The clock keeps running, so following it each time would never end either.
    let target = if nth.is_power_of_two() { target.max(ceiling()) } else { target };
    let step = MIN_JUMP << (nth / EXACT_RAISES).ilog2().min(STEP_DOUBLINGS);
    View(target.0.max(tip.0 + MIN_JUMP).next_multiple_of(step))
}

/// The highest target that the offers of `count` validators have reached, including this one's
/// `own`.
pub(super) fn reached_by(count: usize, own: Option<View>, offers: &[Offer]) -> Option<View> {
    let mut targets: Vec<View> = offers.iter().map(|offer| offer.target).chain(own).collect();
    targets.sort_unstable();
    targets.into_iter().nth_back(count - 1)
}

/// J3: whether a validator jumps to the target that a quorum has `agreed` on. A higher one that
/// more than f have `supported` is likely to replace that. But f of them may have told nobody else,
/// so the wait for it can be overdue.
pub(super) fn is_settled(agreed: View, supported: Option<View>, is_overdue: bool) -> bool {
    is_overdue || Some(agreed) == supported
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The raises until an offer that is always led on by one view has reached `honest`.
    fn raises_until(honest: u64, clock: u64) -> u32 {
        let mut offer = View(0);
        let has_arrived = |nth: &u32| {
            offer = raise(offer.next(), View(0), *nth, || View(honest.min(clock)));
            offer.0 >= honest
        };
        (1..).find(has_arrived).unwrap()
    }

    #[test]
    fn a_climb_reaches_the_clock_in_four_raises_and_a_day_beyond_it_in_under_a_thousand() {
        let (now, day) = (1_800_000_000_000_000, 86_400_000_000);
        assert_eq!(raises_until(now, now), 4);
        assert!(raises_until(now + day, now) < 1_000);
    }
}
