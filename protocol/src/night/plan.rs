//! A night's plan: its goal, limit on re-buys and breaks, and the notice that announces them.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::ops::Deref;

use serde::{Deserialize, Serialize};

use super::{Term, Tournament, counted};
use crate::chat;

/// The chat message with which a seated player asks for a break.
pub const BREAK: &str = "/break";
/// The chat message with which a seated player ends a break or a rest.
pub const BACK: &str = "/back";
/// The direct message with which a player asks the host for another tournament.
pub const REMATCH: &str = "/rematch";
/// The notice of a host who stops while the table is open.
pub const STOPPED: &str = "[night] the host has stopped";
/// The host's message while breaks are off. It is no `[night]` notice, because a page of release
/// 0.5.0 takes any of those for the whole plan.
pub const BREAKS_OFF: &str = "[breaks] the host has turned breaks off";
/// The host's message that withdraws [`BREAKS_OFF`] during the same night.
pub const BREAKS_ON: &str = "[breaks] the host has turned breaks on";
/// The start of every notice.
pub(super) const PREFIX: &str = "[night] ";
/// The notice of a plan without a goal, a limit or a hold.
const OPEN_PLAY: &str = "no goal, limit or break";

/// A night's goal and limit, and the reason for a pause.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct NightPlan {
    /// The round of the night's first roll. Only the host's node knows it.
    pub first_round: Option<u64>,
    /// The number of rolls, while the table is open.
    pub goal: Option<NightGoal>,
    /// The limit on re-buys.
    pub rebuys: Option<RebuyLimit>,
    /// Why the table is paused; `None` if it is not, or if the host has paused it.
    pub hold: Option<Hold>,
    /// When players may ask for a break, while the table is open. Only the host's node knows it.
    pub next_break: Option<NextBreak>,
    /// Whether the host has turned breaks off, whatever `next_break` says.
    #[serde(default)]
    pub breaks_off: bool,
    /// Whether the table is paused until the host says that everybody is in.
    #[serde(default)]
    pub lobby: bool,
    /// The keys of the members who have come to the lobby. Only the host's node knows them.
    #[serde(default)]
    pub arrivals: BTreeSet<String>,
    /// The number of chips to which the host tops up every member, in a rematch with equal chips.
    pub equal_chips: Option<u64>,
    /// The part of `equal_chips` that each member already had, by key. For the limit on re-buys,
    /// it counts as bought in. Only the host's node knows it.
    #[serde(default)]
    pub brought: BTreeMap<String, u64>,
    /// The terms and scores, if the night is a tournament.
    pub tournament: Option<Tournament>,
    /// The keys of tonight's players who have lost their connection to the host. Other nodes have
    /// only their first digits, and only in a night with a lobby.
    #[serde(default)]
    pub offline: BTreeSet<String>,
    /// The number of tournaments that each member has won in the last 100 nights, by key. Only the
    /// host's node knows this and the next two.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub wins: BTreeMap<String, u32>,
    /// The keys of the winners of the latest finished tournament.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub holders: BTreeSet<String>,
    /// The keys of the players who have asked for a rematch since the table closed.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub rematch: BTreeSet<String>,
}

/// A number of rolls, after which the hand is played to its seven-out and the table closes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct NightGoal {
    /// The number of rolls, from the start of the night.
    pub rolls: u32,
    /// The round of the last of them.
    pub last_round: u64,
}

/// A limit on re-buys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct RebuyLimit {
    /// The number of re-buys that a player can get after one buy-in per night.
    pub limit: u32,
    /// The same in chips: a request is declined if tonight's `bought_in` would exceed it.
    pub max_bought_in: u64,
}

/// A pause that players can end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Hold {
    /// The cause.
    pub kind: HoldKind,
    /// The key of the player who asked for the break. Only the host's node knows it.
    pub by: Option<String>,
    /// The time at which it ends by itself. Only the host's node knows it.
    pub until_ms: Option<u64>,
}

/// The cause of a [`Hold`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum HoldKind {
    /// A player has asked for a break.
    Break,
    /// Everybody with bets is away or, in a tournament, too many players are offline.
    Rest,
}

/// The earliest moment for the next break.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct NextBreak {
    /// The first round in which anybody may ask.
    pub round: u64,
    /// The time from which each player who has had a break may ask again, by key.
    pub players: BTreeMap<String, u64>,
}

/// A driver's view of a hosted game, which can pick the host's messages from its table's chat.
pub trait HostChat {
    /// A line of the chat.
    type Line;

    /// Returns the host's messages of this night, newest first.
    fn host_texts<'a>(&self, lines: &'a [Self::Line]) -> Vec<&'a str>;

    /// Returns the usual number of chips in a re-buy.
    fn buy_in(&self) -> u64;

    /// Returns the chips that the game's link pays; 0 without one.
    fn link_buy_in(&self) -> u64;
}

/// Accepts the references and boxes that coerced to a game before the functions were generic.
impl<T: Deref<Target: HostChat>> HostChat for T {
    type Line = <T::Target as HostChat>::Line;

    fn host_texts<'a>(&self, lines: &'a [Self::Line]) -> Vec<&'a str> {
        (**self).host_texts(lines)
    }

    fn buy_in(&self) -> u64 {
        (**self).buy_in()
    }

    fn link_buy_in(&self) -> u64 {
        (**self).link_buy_in()
    }
}

impl NightPlan {
    /// Returns the chat message that announces the plan (`docs/formats.md`, Night
    /// notices). Older clients show it as it is.
    pub fn notice(&self) -> String {
        let goal = self.goal.map(|goal| {
            format!("{}, through roll {}", counted(goal.rolls, "roll"), goal.last_round)
        });
        let rebuys = self.rebuys.map(|rebuys| format!("{} each", counted(rebuys.limit, "re-buy")));
        let hold = self.hold.as_ref().map(|hold| hold.kind.notice().to_string());
        let parts: Vec<_> = [goal, rebuys, hold].into_iter().flatten().collect();
        format!("{PREFIX}{}", if parts.is_empty() { OPEN_PLAY.into() } else { parts.join("; ") })
    }

    /// Returns the plan in the host's latest notice among `lines`, the chat of the game's table,
    /// completed by the latest messages about the other terms.
    pub fn from_chat<G: HostChat>(game: &G, lines: &[G::Line]) -> Option<Self> {
        let texts = game.host_texts(lines);
        let mut lobby = None;
        let mut equal_chips = None;
        let mut tournament = None;
        let mut offline = BTreeSet::new();
        for term in texts.iter().rev().filter_map(|text| Term::parse(text)) {
            match term {
                Term::Lobby(is_open) => lobby = Some(is_open),
                Term::EqualChips(chips) => equal_chips = Some(chips),
                Term::Tournament(latest) => tournament = latest,
                Term::Offline(keys) => offline = keys,
                Term::Contenders(_) | Term::Received(_) => {}
            }
        }
        let first_buy_in = equal_chips.unwrap_or(game.link_buy_in());
        let plan = texts.iter().find_map(|text| Self::parse(text, game.buy_in(), first_buy_in));
        let has_terms = lobby.is_some() || equal_chips.is_some() || tournament.is_some();
        let plan = match Self::with_breaks(plan, &texts, lines.len() >= chat::LINES) {
            Some(plan) => plan,
            None if has_terms => Self::default(),
            None => return None,
        };
        Some(Self { lobby: lobby == Some(true), equal_chips, tournament, offline, ..plan })
    }

    /// Whether the player with this key has lost their connection to the host.
    pub fn is_offline(&self, key: &str) -> bool {
        self.offline.iter().any(|digits| key.starts_with(digits))
    }

    /// Whether `player`, who has `bought_in` chips tonight, may get a re-buy of `amount`.
    pub fn allows_rebuy(&self, player: &str, bought_in: u64, amount: u64) -> bool {
        let brought = self.brought.get(player).copied().unwrap_or(0);
        self.tournament.is_none()
            && self
                .rebuys
                .is_none_or(|limit| limit.allows(bought_in.saturating_add(brought), amount))
    }

    /// Applies the first message about breaks in `texts`. A host need not announce open play, but a
    /// missing `plan` is unknown if the chat `is_truncated`.
    fn with_breaks(plan: Option<Self>, texts: &[&str], is_truncated: bool) -> Option<Self> {
        let Some(latest) = texts.iter().find(|text| [BREAKS_OFF, BREAKS_ON].contains(text)) else {
            return plan;
        };
        if plan.is_none() && is_truncated {
            return None;
        }
        let plan = plan.unwrap_or_default();
        Some(Self { breaks_off: *latest == BREAKS_OFF, ..plan })
    }

    fn parse(text: &str, buy_in: u64, link_buy_in: u64) -> Option<Self> {
        let mut plan = Self::default();
        for part in text.strip_prefix(PREFIX)?.split("; ") {
            match part.split(' ').collect::<Vec<_>>()[..] {
                [rolls, _, "through", "roll", last] => {
                    let (rolls, last_round) = (rolls.parse().ok()?, last.parse().ok()?);
                    plan.goal = Some(NightGoal { rolls, last_round });
                }
                [limit, _, "each"] => {
                    plan.rebuys = Some(RebuyLimit::new(limit.parse().ok()?, buy_in, link_buy_in));
                }
                _ => {
                    let mut kinds = [HoldKind::Break, HoldKind::Rest].into_iter();
                    let kind = kinds.find(|kind| kind.notice() == part);
                    plan.hold = kind.map(|kind| Hold { kind, by: None, until_ms: None });
                }
            }
        }
        // The loop skips words and unknown parts, so only a round trip proves the text valid.
        (plan.notice() == text).then_some(plan)
    }
}

impl NightGoal {
    /// Returns the goal of a night whose first roll is in `first_round`.
    pub const fn new(rolls: u32, first_round: u64) -> Self {
        Self { rolls, last_round: first_round.saturating_add(rolls as u64).saturating_sub(1) }
    }

    /// Returns the number of rolls that are left while the table is in `round`.
    pub const fn left(self, round: u64) -> u64 {
        self.last_round.saturating_add(1).saturating_sub(round)
    }
}

impl RebuyLimit {
    /// Returns the limit for a game whose re-buys have `buy_in` chips, and whose link pays
    /// `link_buy_in`.
    pub fn new(limit: u32, buy_in: u64, link_buy_in: u64) -> Self {
        let rebuys = buy_in.saturating_mul(limit.into());
        Self { limit, max_bought_in: rebuys.saturating_add(buy_in.max(link_buy_in)) }
    }

    /// Whether a player who has `bought_in` chips tonight may get `amount` more.
    pub const fn allows(self, bought_in: u64, amount: u64) -> bool {
        bought_in.saturating_add(amount) <= self.max_bought_in
    }
}

impl Hold {
    /// Creates a hold that ends at `until_ms`.
    pub const fn new(kind: HoldKind, by: Option<String>, until_ms: u64) -> Self {
        Self { kind, by, until_ms: Some(until_ms) }
    }
}

impl HoldKind {
    const fn notice(self) -> &'static str {
        match self {
            Self::Break => "break until somebody says /back",
            Self::Rest => "play rests until a player with bets is back",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::night::is_signal;

    /// The golden file.
    #[derive(Deserialize)]
    struct Golden {
        buy_in: u64,
        link_buy_in: u64,
        plans: BTreeMap<String, NightPlan>,
        stopped: String,
        breaks_off: String,
        breaks_on: String,
        not_plans: Vec<String>,
        terms: BTreeMap<String, Term>,
        not_terms: Vec<String>,
    }

    #[test]
    fn replies_about_breaks_do_not_replace_a_plan_that_has_left_the_chat() {
        let off = Some(NightPlan { breaks_off: true, ..NightPlan::default() });
        assert_eq!(NightPlan::with_breaks(None, &[BREAKS_OFF, BREAKS_ON], false), off);
        assert_eq!(NightPlan::with_breaks(None, &[BREAKS_OFF], true), None);
        assert_eq!(NightPlan::with_breaks(Some(NightPlan::default()), &[BREAKS_OFF], true), off);
    }

    #[test]
    fn notices_match_the_golden_file() {
        let golden: Golden = serde_json::from_str(include_str!("notices.json")).unwrap();
        let parse = |text: &str| NightPlan::parse(text, golden.buy_in, golden.link_buy_in);
        for (text, plan) in &golden.plans {
            assert_eq!(plan.notice(), *text);
            assert_eq!(parse(text).as_ref(), Some(plan), "{text}");
        }
        let others = [golden.stopped, golden.breaks_off, golden.breaks_on];
        assert_eq!(others, [STOPPED, BREAKS_OFF, BREAKS_ON]);
        for (text, term) in &golden.terms {
            assert_eq!(term.notice(), *text);
            assert_eq!(Term::parse(text).as_ref(), Some(term), "{text}");
            assert!(is_signal(text, true) && !is_signal(text, false), "{text}");
        }
        for text in golden.not_terms.iter().chain(golden.plans.keys()) {
            assert_eq!(Term::parse(text), None, "{text}");
        }
        for text in golden.not_plans.iter().chain(&others).chain(golden.terms.keys()) {
            assert_eq!(parse(text), None, "{text}");
        }
    }
}
