//! Strategies against the rule by which failing leaders lose their turn. Their rules depend on the
//! validator's place in the order of leaders.

use bitcraps_protocol::block::View;
use bitcraps_protocol::simulation::Packet;

use super::forge::{self, Forger};
use super::strategies::{rule, strategy};
use super::timing::{ADJACENT_OVERDUE, ADJACENT_PUNCTUAL, EARLY_VOTER};
use super::{Act, Audience, Hostile, How, Mutation, On, Strategy};

const ADJACENT: &str = "adjacent-leaders";
const ALTERNATING: &str = "alternating-leader";
pub(crate) const FRAMING: &str = "frame-next-leader";

/// They are not in [`STRATEGIES`](super::STRATEGIES), from which seeds draw.
pub(crate) const AGAINST_PROBATION: &[Strategy] = &[
    strategy(
        43,
        ADJACENT,
        "leads right after the other hostile validators, and never proposes",
        How::Rules(&[rule(On::Proposal, 1_000, Act::Drop)]),
    ),
    strategy(
        43,
        ALTERNATING,
        "proposes only in every other turn",
        How::Rules(&[rule(On::Proposal, 1_000, Act::Drop)]),
    ),
    strategy(
        43,
        FRAMING,
        "keeps its block from the next leader, and votes to nullify that one's view",
        How::Rules(&[
            rule(On::Proposal, 1_000, Act::OnlyTo(Audience::AllButNextLeader)),
            rule(On::BlockResponse, 1_000, Act::Drop),
            rule(On::Notarize, 1_000, Act::Instead(Mutation::Nullify)),
            // It would be evidence.
            rule(On::Finalize, 1_000, Act::Drop),
        ]),
    ),
];

/// Whether the world makes consecutive leaders hostile for a strategy.
pub(crate) fn needs_adjacent_leaders(strategy: &str) -> bool {
    [ADJACENT, ADJACENT_PUNCTUAL, ADJACENT_OVERDUE, EARLY_VOTER].contains(&strategy)
}

/// The place of a vote's view in the order of leaders.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Turn {
    is_odd_rotation: bool,
    follows_own: bool,
}

impl Turn {
    pub(super) fn of(packet: &Packet, forger: &Forger) -> Self {
        let Some(View(view)) = forge::vote_of(packet).map(|vote| vote.view()) else {
            return Self::default();
        };
        let previous = forger.validators.leader(View(view.saturating_sub(1)));
        Self {
            is_odd_rotation: view / forger.validators.len() as u64 % 2 == 1,
            follows_own: forger.member == Some(previous),
        }
    }

    /// Whether a strategy's rule for `on` applies in this turn.
    pub(super) fn suits(self, strategy: &str, on: On) -> bool {
        match strategy {
            ALTERNATING => self.is_odd_rotation,
            FRAMING if matches!(on, On::Notarize | On::Finalize) => self.follows_own,
            _ => true,
        }
    }
}

impl Hostile {
    /// Makes this process honest until it is given a strategy.
    pub(crate) const fn await_strategy(&mut self) {
        self.is_silent = false;
    }

    /// Replaces its rules with those of a strategy for leaders, or with none.
    pub(crate) fn set_strategy(&mut self, strategy: Option<&Strategy>) {
        self.rules.clear();
        if let Some(Strategy { name, how: How::Rules(rules), .. }) = strategy {
            self.rules.extend(rules.iter().map(|rule| (*name, *rule)));
        }
    }
}
