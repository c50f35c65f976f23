//! House rules: fixed when a table opens, and checked so that no bet favours the player by
//! accident.

use serde::{Deserialize, Serialize};

use super::pays::{Field, Hardways, Hops, Ladder, Props, Sides, Vig};
use super::terms::{Opens, Reserve, Terms};
use super::{Bet, Chips, Dice, Number, PerNumber, Ratio};

/// A table's house rules (`docs/craps.md`, "House rules"). Fields that a rules file leaves out have
/// the standard value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields)]
pub struct Rules {
    /// Whether 2, 3, 11 and 12 are points, too. Such a table has no don't bets and no side bets
    /// that follow the puck.
    pub crapless: bool,
    /// The roll on which don't pass and don't come push.
    pub bar: Bar,
    /// The maximum pass, come and put odds, as a multiple of the flat bet.
    pub odds: PerNumber<Ratio>,
    /// The maximum odds laid behind don't bets, as a multiple of the flat bet.
    pub dont_odds: PerNumber<Ratio>,
    /// Payouts of place bets.
    pub place: PerNumber<Ratio>,
    /// Payouts of place-to-lose bets.
    pub place_to_lose: PerNumber<Ratio>,
    /// Payout of big 6 and big 8.
    pub big: Ratio,
    /// The vig (commission) on buy and lay bets.
    pub vig: Vig,
    /// Whether a put bet must stay up until it is decided.
    pub put_is_contract: bool,
    /// Payouts of the field on 2 and 12.
    pub field: Field,
    /// Payouts of hardways.
    pub hardways: Hardways,
    /// Payouts of one-roll proposition bets.
    pub props: Props,
    /// Payouts of hop bets.
    pub hops: Hops,
    /// Payouts of multi-roll side bets.
    pub sides: Sides,
    /// Whether yes, no and next accept only stakes that can be paid without rounding.
    pub exact_units: bool,
    /// The bets that work on the come-out roll.
    pub works_on_come_out: OnComeOut,
    /// The bets that stay up after a win.
    pub stays_after_win: Stays,
    /// The table limits.
    pub limits: Limits,
    /// Whether bets may favour the player.
    pub allow_player_edge: bool,
    /// The minimum length of the betting window in blocks; at least 2.
    pub window_blocks: u32,
    /// The minimum length of the betting window in milliseconds of block time.
    pub window_ms: u64,
    /// Milliseconds of block time that a shooter has before the house throws for them.
    pub shooter_ms: u64,
    /// The number of seats. Players who left keep theirs while contract bets are up.
    pub max_seats: u16,
    /// The maximum number of bets per player.
    pub max_bets: u16,
}

/// The craps roll on which don't bets push instead of winning.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum Bar {
    /// 1-1 pushes.
    Two,
    /// 1-2 pushes, twice as often as the others.
    Three,
    /// 6-6 pushes, as in nearly all casinos.
    Twelve,
    /// Nothing pushes, which favours the player.
    None,
}

/// The bets that work on the come-out roll. Flat bets always do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields)]
pub struct OnComeOut {
    /// Come odds; if off, they are returned when their number or a 7 is thrown.
    pub come_odds: bool,
    /// Don't-come odds; if not, they are returned likewise.
    pub dont_come_odds: bool,
    /// Odds on put bets; likewise.
    pub put_odds: bool,
    /// Place bets, to win and to lose; if off, they neither win nor lose and stay up.
    pub place: bool,
    /// Buy bets; likewise.
    pub buy: bool,
    /// Lay bets; likewise.
    pub lay: bool,
    /// Hardways; likewise.
    pub hardways: bool,
    /// Big 6 and big 8; likewise.
    pub big: bool,
    /// Yes and No; likewise.
    pub yes_no: bool,
}

/// The bets that stay up after a win, which then pays only the profit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields)]
pub struct Stays {
    /// Place bets, to win and to lose.
    pub place: bool,
    /// Buy bets.
    pub buy: bool,
    /// Lay bets.
    pub lay: bool,
    /// Hardways.
    pub hardways: bool,
    /// Big 6 and big 8.
    pub big: bool,
    /// Yes and No.
    pub yes_no: bool,
}

/// Limits on one player's stake and winnings on one bet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Limit {
    /// The minimum stake, at least 1.
    pub min: Chips,
    /// The maximum stake.
    pub max: Chips,
    /// The maximum profit: a stake that could win more is refused.
    #[serde(default = "unlimited")]
    pub max_win: Chips,
    /// The maximum combined profit of all players on one bet; likewise.
    #[serde(default = "unlimited")]
    pub max_win_of_all: Chips,
}

/// Limits by kind of bet. Odds are limited by their multiple of the flat bet instead.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields)]
pub struct Limits {
    /// Pass, don't pass, come, don't come and put.
    pub line: Limit,
    /// Place, buy, lay and big bets.
    pub place: Limit,
    /// The field.
    pub field: Limit,
    /// Hardways.
    pub hardways: Limit,
    /// The other one-roll bets.
    pub props: Limit,
    /// Side bets over several rolls.
    pub sides: Limit,
    /// Yes, No and Next.
    pub own: Limit,
}

/// The reason house rules are invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum RulesError {
    /// The bet favours the player, or one of its payouts exceeds every published table with a
    /// known house edge.
    #[error(
        "{bet} would favour the player, or pays more than any published table: lower its payout, \
         or set allow_player_edge to true"
    )]
    PlayerEdge {
        /// The bet.
        bet: Bet,
    },
    /// No stake satisfies the bet's limits.
    #[error(
        "the limits of {bet} are invalid: the minimum must be at least 1 and must not exceed the \
         maximum"
    )]
    Limit {
        /// The bet.
        bet: Bet,
    },
    /// The bet's pay table is empty, too long, or has scores that cannot be reached.
    #[error(
        "the pay table of {bet} needs 1 to {} entries, all with reachable scores",
        Ladder::MAX_RUNGS
    )]
    Table {
        /// The bet.
        bet: Bet,
    },
    /// The vig is above 100 %.
    #[error("the vig is above 100 %: write 5 % as 1:20")]
    Vig,
    /// Odds of more than [`Rules::MAX_ODDS`] times the flat bet.
    #[error("odds can be at most {} times the flat bet", Rules::MAX_ODDS)]
    Odds,
    /// A betting window of fewer than 2 blocks, or more than [`Rules::MAX_WINDOW_BLOCKS`].
    #[error("window_blocks must be {} to {}", Rules::MIN_WINDOW_BLOCKS, Rules::MAX_WINDOW_BLOCKS)]
    WindowBlocks,
    /// A betting window longer than [`Rules::MAX_MILLIS`].
    #[error("window_ms must be at most {}", Rules::MAX_MILLIS)]
    WindowMillis,
    /// A shooter timeout below [`Rules::MIN_SHOOTER_MILLIS`] or the betting window, or above
    /// [`Rules::MAX_MILLIS`].
    #[error(
        "shooter_ms must be {} to {} and not below window_ms",
        Rules::MIN_SHOOTER_MILLIS,
        Rules::MAX_MILLIS
    )]
    ShooterMillis,
    /// No seats, or more than [`Rules::MAX_SEATS`].
    #[error("max_seats must be 1 to {}", Rules::MAX_SEATS)]
    Seats,
    /// No bets, or more than [`Rules::MAX_BETS`].
    #[error("max_bets must be 1 to {}", Rules::MAX_BETS)]
    Bets,
}

impl Rules {
    /// The maximum odds multiple.
    pub const MAX_ODDS: u32 = 1000;
    /// The minimum betting window in blocks: one for the bets and one for the roll.
    pub const MIN_WINDOW_BLOCKS: u32 = 2;
    /// The maximum betting window in blocks.
    pub const MAX_WINDOW_BLOCKS: u32 = 1000;
    /// The minimum shooter timeout.
    pub const MIN_SHOOTER_MILLIS: u64 = 1000;
    /// The maximum betting window or shooter timeout: one day.
    pub const MAX_MILLIS: u64 = 86_400_000;
    /// The maximum number of seats at a table.
    pub const MAX_SEATS: u16 = 32;
    /// The maximum number of bets per player.
    pub const MAX_BETS: u16 = 128;

    /// The names of the presets, the standard one first.
    pub const PRESETS: [&str; 2] = ["standard", "crapless"];

    /// The preset of this name, if it is one of [`Rules::PRESETS`].
    pub fn preset(name: &str) -> Option<Self> {
        match name {
            "standard" => Some(Self::default()),
            "crapless" => Some(Self { crapless: true, ..Self::default() }),
            _ => None,
        }
    }

    /// The point that these dice set on a come-out, if any.
    pub(super) const fn point_of(&self, dice: Dice) -> Option<Number> {
        if self.crapless { Number::from_total(dice.total()) } else { dice.number() }
    }

    /// Checks that every field is within its bounds and, unless
    /// [`allow_player_edge`](Self::allow_player_edge) is set, that no bet favours the player.
    pub fn validate(&self) -> Result<(), RulesError> {
        if let Some(bet) = self.sides.invalid_table() {
            return Err(RulesError::Table { bet });
        }
        let (over, under) = self.vig.rate.terms();
        if over > under {
            return Err(RulesError::Vig);
        }
        if let Some(bet) = Bet::all().find(|bet| !Terms::of(*bet, self, None).limit.is_valid()) {
            return Err(RulesError::Limit { bet });
        }
        if !self.allow_player_edge
            && let Some(bet) = self.too_generous()
        {
            return Err(RulesError::PlayerEdge { bet });
        }
        let caps = Number::ALL.iter().flat_map(|n| [*self.odds.on(*n), *self.dont_odds.on(*n)]);
        let expect = |holds: bool, refusal| if holds { Ok(()) } else { Err(refusal) };
        let mut odds = caps.map(Ratio::terms);
        expect(odds.all(|(over, under)| over <= under * Self::MAX_ODDS), RulesError::Odds)?;
        expect(
            (Self::MIN_WINDOW_BLOCKS..=Self::MAX_WINDOW_BLOCKS).contains(&self.window_blocks),
            RulesError::WindowBlocks,
        )?;
        expect(self.window_ms <= Self::MAX_MILLIS, RulesError::WindowMillis)?;
        let shortest = self.window_ms.max(Self::MIN_SHOOTER_MILLIS);
        expect(
            (shortest..=Self::MAX_MILLIS).contains(&self.shooter_ms),
            RulesError::ShooterMillis,
        )?;
        expect((1..=Self::MAX_SEATS).contains(&self.max_seats), RulesError::Seats)?;
        expect((1..=Self::MAX_BETS).contains(&self.max_bets), RulesError::Bets)
    }

    /// The first bet that may favour the player. Flat bets pay even money and odds pay true
    /// odds, so of these only don't bets without a bar do.
    fn too_generous(&self) -> Option<Bet> {
        // A crapless table has no don't bets, so its bar does not matter.
        if self.bar == Bar::None && !self.crapless {
            return Some(Bet::DontPass);
        }
        let has_configurable_payout = |terms: &Terms<'_>| match terms.reserve {
            Reserve::NextRoll | Reserve::InFull => true,
            Reserve::Undecided(_) | Reserve::Number(..) => false,
        };
        let favours_player = |bet: &Bet| {
            let terms = Terms::of(*bet, self, None);
            terms.opens != Opens::NotOffered
                && has_configurable_payout(&terms)
                && terms.favours_player()
        };
        Bet::all().find(favours_player).or_else(|| self.sides.too_generous())
    }
}

impl Limit {
    /// No limit, for odds: their flat bet limits them.
    pub(super) const NONE: Self = Self { max: Chips(u64::MAX), ..Self::ANY };

    const ANY: Self = Self {
        min: Chips(1),
        max: Chips(1_000_000),
        max_win: unlimited(),
        max_win_of_all: unlimited(),
    };

    const fn is_valid(&self) -> bool {
        self.min.0 >= 1 && self.min.0 <= self.max.0
    }
}

const fn unlimited() -> Chips {
    Chips(u64::MAX)
}

impl Default for Rules {
    /// The standard rules (`docs/craps.md`, "House rules").
    fn default() -> Self {
        let to = Ratio::to;
        Self {
            crapless: false,
            bar: Bar::Twelve,
            odds: PerNumber {
                four_ten: to(3, 1),
                five_nine: to(4, 1),
                six_eight: to(5, 1),
                ..PerNumber::all(to(3, 1))
            },
            dont_odds: PerNumber::all(to(6, 1)),
            place: PerNumber {
                two_twelve: to(11, 2),
                three_eleven: to(11, 4),
                four_ten: to(9, 5),
                five_nine: to(7, 5),
                six_eight: to(7, 6),
            },
            place_to_lose: PerNumber {
                five_nine: to(5, 8),
                six_eight: to(4, 5),
                ..PerNumber::all(to(5, 11))
            },
            big: Ratio::EVEN,
            vig: Vig::default(),
            put_is_contract: true,
            field: Field::default(),
            hardways: Hardways::default(),
            props: Props::default(),
            hops: Hops::default(),
            sides: Sides::default(),
            exact_units: false,
            works_on_come_out: OnComeOut::default(),
            stays_after_win: Stays::default(),
            limits: Limits::default(),
            allow_player_edge: false,
            window_blocks: 2,
            window_ms: 20_000,
            shooter_ms: 60_000,
            max_seats: 20,
            max_bets: 32,
        }
    }
}

impl Default for OnComeOut {
    fn default() -> Self {
        Self {
            come_odds: false,
            dont_come_odds: true,
            put_odds: true,
            place: false,
            buy: false,
            lay: false,
            hardways: false,
            big: false,
            yes_no: false,
        }
    }
}

impl Default for Stays {
    fn default() -> Self {
        Self { place: true, buy: true, lay: true, hardways: true, big: true, yes_no: true }
    }
}

impl Default for Limits {
    fn default() -> Self {
        let any = Limit::ANY;
        let (max_win, max_win_of_all) = (Chips(1_000_000), Chips(10_000_000));
        let long_shot = Limit { max_win, max_win_of_all, ..any };
        Self {
            line: any,
            place: any,
            field: any,
            hardways: any,
            props: long_shot,
            sides: long_shot,
            own: any,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::craps::HardNumber;
    use crate::wire::{decode, encode};

    fn refused(change: impl FnOnce(&mut Rules)) -> Option<RulesError> {
        let mut rules = Rules::default();
        change(&mut rules);
        rules.validate().err()
    }

    #[test]
    fn the_standard_rules_are_valid_and_have_one_encoding() {
        let rules = Rules::default();
        assert_eq!(rules.validate(), Ok(()));
        assert_eq!(decode(&encode(&rules), 2048), Ok(rules));
    }

    #[test]
    fn a_pay_table_with_a_player_edge_is_refused_by_the_name_of_its_bet() {
        let to = Ratio::to;
        let edge = |bet| Some(RulesError::PlayerEdge { bet });
        assert_eq!(
            refused(|r| r.field = Field { two: to(3, 1), twelve: to(3, 1), ..Field::default() }),
            None
        );
        assert_eq!(
            refused(|r| r.field = Field { two: to(3, 1), twelve: to(4, 1), ..Field::default() }),
            edge(Bet::Field)
        );
        assert_eq!(refused(|r| r.place.six_eight = to(6, 5)), None);
        assert_eq!(refused(|r| r.place.six_eight = to(5, 4)), edge(Bet::Place(Number::Six)));
        assert_eq!(refused(|r| r.hardways.four_ten = to(8, 1)), None);
        assert_eq!(refused(|r| r.hardways.four_ten = to(17, 2)), edge(Bet::Hard(HardNumber::Four)));
        assert_eq!(refused(|r| r.props.any_seven = to(5, 1)), None);
        assert_eq!(refused(|r| r.props.any_seven = to(51, 10)), edge(Bet::AnySeven));
        assert_eq!(refused(|r| r.props.any_craps = to(8, 1)), None);
        assert_eq!(refused(|r| r.props.any_craps = to(10_000, 1)), edge(Bet::AnyCraps));
        assert_eq!(refused(|r| r.props.two_twelve = to(35, 1)), None);
        assert_eq!(refused(|r| r.props.two_twelve = to(36, 1)), edge(Bet::Two));
        assert_eq!(refused(|r| r.props.three_eleven = to(17, 1)), None);
        assert_eq!(refused(|r| r.props.three_eleven = to(18, 1)), edge(Bet::Three));
    }

    #[test]
    fn every_bound_is_checked() {
        assert_eq!(refused(|r| r.window_blocks = 1), Some(RulesError::WindowBlocks));
        assert_eq!(refused(|r| r.window_blocks = 1001), Some(RulesError::WindowBlocks));
        assert_eq!(refused(|r| r.window_ms = 86_400_001), Some(RulesError::WindowMillis));
        assert_eq!(refused(|r| r.window_ms = 0), None);
        assert_eq!(refused(|r| r.shooter_ms = 19_999), Some(RulesError::ShooterMillis));
        assert_eq!(refused(|r| r.shooter_ms = u64::MAX), Some(RulesError::ShooterMillis));
        assert_eq!(refused(|r| r.max_seats = 0), Some(RulesError::Seats));
        assert_eq!(refused(|r| r.max_seats = 33), Some(RulesError::Seats));
        assert_eq!(refused(|r| r.max_bets = 0), Some(RulesError::Bets));
        assert_eq!(refused(|r| r.max_bets = 129), Some(RulesError::Bets));
        assert_eq!(refused(|r| r.odds.six_eight = Ratio::to(1001, 1)), Some(RulesError::Odds));
        assert_eq!(refused(|r| r.dont_odds.four_ten = Ratio::to(100, 1)), None);
        assert_eq!(
            refused(|r| r.limits.line.min = Chips(0)),
            Some(RulesError::Limit { bet: Bet::Pass })
        );
        assert_eq!(
            refused(|r| r.limits.field = Limit { max: Chips(4), min: Chips(5), ..r.limits.field }),
            Some(RulesError::Limit { bet: Bet::Field })
        );
    }

    #[test]
    fn player_edge_rules_require_allow_player_edge() {
        let edge = |bet| Some(RulesError::PlayerEdge { bet });
        assert_eq!(refused(|r| r.bar = Bar::None), edge(Bet::DontPass));
        assert_eq!(refused(|r| (r.bar, r.allow_player_edge) = (Bar::None, true)), None);
        assert_eq!(refused(|r| r.sides.all = Ratio::to(176, 1)), edge(Bet::All));
        assert_eq!(refused(|r| r.sides.fire.pays = Ladder::new(&[(4, 25)])), edge(Bet::Fire));
        assert_eq!(refused(|r| r.sides.fire.pays = Ladder::new(&[(3, 1)])), edge(Bet::Fire));
        assert_eq!(refused(|r| r.sides.fire.pays = Ladder::new(&[(5, 200)])), None);
        assert_eq!(refused(|r| r.big = Ratio::to(5, 4)), edge(Bet::BigSix));
        let aces = "hop:1-1".parse().unwrap();
        assert_eq!(refused(|r| r.hops.hard = Ratio::to(36, 1)), edge(aces));
        assert_eq!(refused(|r| r.hops.hard = Ratio::to(35, 1)), None);
        for table in Sides::ride_the_line_tables() {
            assert_eq!(refused(|r| r.sides.ride_the_line = table), None);
        }
    }

    #[test]
    fn pay_tables_have_bounds() {
        let table = |bet| Some(RulesError::Table { bet });
        assert_eq!(refused(|r| r.sides.fire.pays = Ladder::new(&[])), table(Bet::Fire));
        assert_eq!(refused(|r| r.sides.fire.pays = Ladder::new(&[(7, 1)])), table(Bet::Fire));
        let zero = |r: &mut Rules| r.sides.repeater_plus_3.times = 0;
        assert_eq!(refused(zero), table(Bet::RepeaterPlus(crate::craps::RepeaterPlus::ALL[2])));
        assert_eq!(refused(|r| r.vig.rate = Ratio::to(2, 1)), Some(RulesError::Vig));
    }
}
