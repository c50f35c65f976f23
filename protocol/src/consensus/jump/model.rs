//! An exhaustive model of the joint jump, on the real [`policy`](super::policy).
//!
//! A message may arrive at any time, often or never, and each start draws either of two clocks.
//! That covers all start orders, relays and replays. View 0 stands for all views before the jump,
//! even views are targets, and an odd one follows its target's certificate. Blocks are left out.

use alloc::vec;
use alloc::vec::Vec;

use super::policy::{Offer, Stance, is_settled, reached_by};
use crate::block::View;
use crate::collections::SortedSet;

const CLOCKS: [u8; 2] = [2, 4];

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Validator {
    is_in_doubt: bool,
    view: u8,
    target: Option<u8>,
    /// The target from its own clock, while it is in doubt.
    drawn: Option<u8>,
    /// The views of all offers and jump votes that it has sent, as bit sets.
    offered: u32,
    voted: u32,
}

#[derive(Clone, Copy, Debug, Default)]
struct Model {
    restored: usize,
    intact: usize,
    /// Validators that never start.
    absent: usize,
    /// Validators that send any offer and any jump vote.
    faulty: usize,
    /// Whether validators restart, or let their offers expire.
    forgets: bool,
    /// A flaw: a restart ends the doubt.
    forgets_doubt: bool,
}

/// The worst outcome over all reachable states, once messages arrive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Outcome {
    Plays,
    /// A validator has jumped alone, and the others join it once they are stuck.
    PlaysLater,
    Halts,
}

const fn offer(target: u8, has_jumped: bool) -> Offer {
    let target = View(target as u64);
    Offer { target, jumped: if has_jumped { target } else { View(0) } }
}

impl Validator {
    const fn is_jumping(self) -> bool {
        self.view > 0 && self.view.is_multiple_of(2)
    }

    const fn votes(self) -> bool {
        !self.is_in_doubt && !self.is_jumping()
    }

    fn needs_target(self) -> bool {
        self.is_in_doubt && self.drawn <= Some(self.view)
    }

    fn drawing(self, view: u8) -> Self {
        Self { drawn: Some(view), target: self.target.max(Some(view)), ..self }
    }

    fn vouched_for(self) -> Self {
        Self { is_in_doubt: false, drawn: None, ..self }
    }

    /// Each offer that another validator may hold of it, including none.
    fn known_as(self) -> Vec<Offer> {
        let sent = |set: u32| CLOCKS.into_iter().filter(move |view| set >> view & 1 == 1);
        let offers = sent(self.offered).map(|view| offer(view, false));
        let votes = sent(self.voted).map(|view| offer(view, true));
        offers.chain(votes).chain([Offer::default()]).collect()
    }
}

impl Model {
    const fn faults(self) -> usize {
        (self.restored + self.intact + self.absent + self.faulty - 1) / 3
    }

    const fn quorum(self) -> usize {
        self.restored + self.intact + self.absent + self.faulty - self.faults()
    }

    /// J2 and J3. Returns the validator's next state, and the offer that it repeats.
    fn react(
        self,
        mut validator: Validator,
        offers: &[Offer],
        is_overdue: bool,
        is_stuck: bool,
    ) -> (Validator, Offer) {
        let (faults, view) = (self.faults(), View(validator.view.into()));
        // J5. All targets are within the reach of its clock.
        let highest = offers.iter().map(|offer| offer.target).max();
        let lasting = highest.filter(|target| is_stuck && faults > 0 && *target > view);
        let stance = Stance {
            view,
            target: validator.target.map(|view| View(view.into())).max(lasting),
            is_seeking: validator.is_in_doubt
                || lasting.is_some()
                || faults == 0 && validator.is_jumping(),
            follows_one: false,
        };
        let jumped = |validator: Validator| match validator.is_jumping() {
            true => offer(validator.view, true),
            false => Offer::default(),
        };
        let Some(own) = stance.offer(offers, faults) else { return (validator, jumped(validator)) };
        validator.target = Some(own.0 as u8);
        validator.offered |= 1 << own.0;
        let supported = reached_by(faults + 1, Some(own), offers);
        if let Some(agreed) = reached_by(self.quorum(), Some(own), offers)
            && agreed > view
            && is_settled(agreed, supported, is_overdue && faults > 0)
        {
            validator.view = agreed.0 as u8;
            validator.voted |= 1 << validator.view;
            validator.target = validator.target.filter(|target| *target > validator.view);
            if validator.drawn <= Some(validator.view) {
                validator = validator.vouched_for();
            }
        }
        (validator, Offer { target: own, ..jumped(validator) })
    }

    /// J1: whether enough validators vouch for this one. A faulty one does.
    fn is_vouched_for(self, validator: Validator, all: &[Validator]) -> bool {
        let vouching = all.iter().filter(|other| other.votes() && other.view <= validator.view);
        vouching.count() + self.faulty > self.faults()
    }

    /// The views that can be entered with a certificate from these validators.
    fn certified(self, all: &[Validator]) -> impl Iterator<Item = u8> {
        let voters =
            |view: u8| all.iter().filter(|validator| validator.voted >> view & 1 == 1).count();
        let jumps = (2..32).filter(move |view| voters(*view) + self.faulty >= self.quorum());
        jumps
            .map(|view| view + 1)
            .chain(all.iter().map(|validator| validator.view).filter(|view| view % 2 == 1))
    }

    /// All states that one validator can take next.
    fn steps(self, all: &[Validator], index: usize) -> Vec<Validator> {
        let validator = all[index];
        let later = self.certified(all).filter(|view| *view > validator.view);
        let mut next: Vec<_> = later.map(|view| Validator { view, ..validator }).collect();
        if self.is_vouched_for(validator, all) {
            next.push(validator.vouched_for());
        }
        if self.forgets {
            let is_in_doubt = validator.is_in_doubt && !self.forgets_doubt;
            next.push(Validator { is_in_doubt, target: None, drawn: None, ..validator });
        }
        if validator.needs_target() {
            next.extend(CLOCKS.map(|view| validator.drawing(view)));
            return next;
        }
        let faulty = Validator { offered: u32::MAX, voted: u32::MAX, ..Validator::default() };
        let mut heard = vec![Vec::new()];
        for other in [&all[..index], &all[index + 1..], &vec![faulty; self.faulty]].concat() {
            let with = |offer| {
                heard.iter().map(move |offers: &Vec<Offer>| [offers, &[offer][..]].concat())
            };
            heard = other.known_as().into_iter().flat_map(with).collect();
        }
        for offers in heard {
            next.extend(
                [false, true].map(|overdue| self.react(validator, &offers, overdue, false).0),
            );
        }
        next.sort_unstable();
        next.dedup();
        next
    }

    /// All reachable states, up to the order of the validators.
    fn reachable(self) -> SortedSet<Vec<Validator>> {
        let restored = Validator { is_in_doubt: true, ..Validator::default() };
        let start = [vec![Validator::default(); self.intact], vec![restored; self.restored]];
        let mut pending = vec![start.concat()];
        let mut seen = SortedSet::from([start.concat()]);
        while let Some(all) = pending.pop() {
            for index in 0..all.len() {
                for validator in self.steps(&all, index) {
                    let mut next = all.clone();
                    next[index] = validator;
                    next.sort_unstable();
                    if seen.insert(next.clone()) {
                        pending.push(next);
                    }
                }
            }
        }
        seen
    }

    /// Delivers only what these validators repeat. Returns whether all then vote in one view.
    fn settles(self, all: &mut [Validator], is_stuck: bool) -> bool {
        let mut repeated = vec![Offer::default(); all.len()];
        for index in (0..all.len()).cycle().take(8 * all.len()) {
            let mut validator = all[index];
            validator.view = self.certified(all).fold(validator.view, u8::max);
            if self.is_vouched_for(validator, all) {
                validator = validator.vouched_for();
            }
            if validator.needs_target() {
                validator = validator.drawing((validator.view + 1).next_multiple_of(2));
            }
            let offers = [&repeated[..index], &repeated[index + 1..]].concat();
            (all[index], repeated[index]) = self.react(validator, &offers, true, is_stuck);
        }
        all.iter().all(|validator| validator.votes() && validator.view == all[0].view)
    }

    fn outcome(self, mut all: Vec<Validator>) -> Outcome {
        if self.settles(&mut all, false) {
            Outcome::Plays
        } else if all.iter().any(|validator| validator.is_jumping()) && self.settles(&mut all, true)
        {
            Outcome::PlaysLater
        } else {
            Outcome::Halts
        }
    }

    fn worst_outcome(self) -> Option<Outcome> {
        self.reachable().into_iter().map(|all| self.outcome(all)).max()
    }

    /// Whether a restored validator can vote in a view from before the jump.
    fn reuses_views(self) -> bool {
        let old_voters = |all: &Vec<Validator>| {
            all.iter().filter(|validator| validator.votes() && validator.view == 0).count()
        };
        self.reachable().iter().any(|all| old_voters(all) > self.intact)
    }
}

fn model(restored: usize, intact: usize, absent: usize) -> Model {
    Model { restored, intact, absent, forgets: true, ..Model::default() }
}

#[test]
fn small_networks_and_single_restores_play_after_any_restarts() {
    for model in [model(2, 0, 0), model(3, 0, 0), model(2, 1, 0), model(1, 3, 0), model(1, 2, 1)] {
        assert_eq!(model.worst_outcome(), Some(Outcome::Plays), "{model:?}");
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn nobody_jumps_alone_unless_offers_are_forgotten() {
    for model in [model(2, 1, 1), model(2, 2, 0), model(3, 0, 1), model(3, 1, 0), model(4, 0, 0)] {
        let model = Model { forgets: false, ..model };
        assert_eq!(model.worst_outcome(), Some(Outcome::Plays), "{model:?}");
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn stuck_validators_always_get_together_even_if_one_stops() {
    for restored in 2..=4 {
        let model = model(restored, 4 - restored, 0);
        let outcomes = model.reachable().into_iter().flat_map(|all| {
            let without = |index| [&all[..index], &all[index + 1..]].concat();
            let quorums: Vec<_> = (0..4).map(without).collect();
            quorums.into_iter().chain([all]).map(move |running| model.outcome(running))
        });
        assert_eq!(outcomes.max(), Some(Outcome::PlaysLater), "{model:?}");
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_restored_quorum_reuses_no_view_unless_a_restart_ends_the_doubt() {
    for model in [model(2, 0, 0), model(3, 1, 0), model(4, 0, 0)] {
        assert!(!model.reuses_views(), "{model:?}");
    }
    assert!(!Model { faulty: 1, ..model(3, 0, 0) }.reuses_views());
    assert!(Model { forgets_doubt: true, ..model(3, 0, 1) }.reuses_views());
}

#[test]
fn up_to_f_validators_cause_no_jump() {
    let jumps =
        |model: Model| model.reachable().iter().flatten().any(|validator| validator.view > 0);
    assert!(!jumps(Model { faulty: 1, ..model(0, 3, 0) }));
    assert!(!jumps(Model { faulty: 1, ..model(1, 5, 0) }));
    assert!(!jumps(model(2, 1, 0)));
    assert!(jumps(Model { faulty: 1, ..model(1, 2, 0) }));
}
