//! Searches bets by name prefix or by their spoken name, with an optional amount.

use bitcraps_api::PlayerView;
use bitcraps_practice::strategy::calls;
use bitcraps_protocol::craps::spoken::{self, Typed};
use bitcraps_protocol::craps::{Bet, BetChoice, Chips, Number};

use crate::cli::output::grouped;
use crate::cli::output::names::bet_name;

/// The action to apply to the selected bet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Task {
    /// Place it.
    Bet,
    /// Take it down.
    Down,
    /// Turn it on or off.
    Toggle,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Item {
    pub(super) bet: String,
    pub(super) name: String,
    /// The payout, the current stake, or the reason the bet is closed.
    pub(super) detail: String,
    /// The amount that was typed, if any.
    pub(super) amount: Option<u64>,
    /// Whether it can win or lose on the next roll.
    pub(super) is_on: bool,
    /// Whether the table would reject it.
    pub(super) is_closed: bool,
}

impl Task {
    pub(super) const fn prompt(self) -> &'static str {
        match self {
            Self::Bet => "bet on: ",
            Self::Down => "take down: ",
            Self::Toggle => "turn on or off: ",
        }
    }

    pub(super) const fn verb(self) -> &'static str {
        match self {
            Self::Bet => "bet",
            Self::Down => "take down",
            Self::Toggle => "toggle",
        }
    }

    pub(super) const fn empty_message(self) -> &'static str {
        match self {
            Self::Bet => "no matching bet at this table",
            Self::Down | Self::Toggle => "you have no matching bet",
        }
    }

    pub(super) fn items(self, seat: &PlayerView, text: &str) -> Vec<Item> {
        let all = match self {
            Self::Bet => open(seat).chain(closed(seat)).collect::<Vec<_>>(),
            Self::Down | Self::Toggle => up(seat).collect(),
        };
        let find = |(bet, amount): &(Bet, Option<Chips>)| {
            let item = all.iter().find(|item| item.bet == bet.to_string())?;
            Some(Item { amount: amount.map(|Chips(amount)| amount), ..item.clone() })
        };
        let exact = self.exact(seat, text).and_then(|bets| bets.iter().map(find).collect());
        if let Some(items) = exact {
            return items;
        }
        let typed = words(text);
        all.into_iter().filter(|item| matches(&item.name, &typed)).collect()
    }

    /// Returns the bets that `text` names exactly. A call such as `44 inside` names several.
    pub(super) fn exact(self, seat: &PlayerView, text: &str) -> Option<Vec<(Bet, Option<Chips>)>> {
        let typed = match self {
            Self::Bet => {
                let stakes = calls::parse_with_point(text, seat.point.and_then(Number::from_total));
                stakes.ok()?.into_iter().map(|(bet, amount)| (bet, Some(amount))).collect()
            }
            Self::Down => vec![spoken::part(text).ok()?],
            Self::Toggle => return None,
        };
        let whole = |(typed, amount)| match typed {
            Typed::Bet(bet) => Some((bet, amount)),
            Typed::Odds(_) => None,
        };
        typed.into_iter().map(whole).collect()
    }
}

fn open(seat: &PlayerView) -> impl Iterator<Item = Item> {
    seat.choices.iter().map(|choice| Item {
        detail: format!("pays {}, takes {}", choice.pays, limits(choice)),
        ..item(choice.bet.to_string())
    })
}

fn closed(seat: &PlayerView) -> impl Iterator<Item = Item> {
    let each =
        seat.closed.iter().flat_map(|closed| closed.bets.iter().map(|bet| (bet, &closed.why)));
    each.map(|(bet, why)| Item { detail: why.clone(), is_closed: true, ..item(bet.clone()) })
}

fn up(seat: &PlayerView) -> impl Iterator<Item = Item> {
    seat.bets.iter().map(|up| {
        let off = if up.working { "" } else { ", off" };
        let detail = format!("{} up{off}", grouped(up.amount));
        Item { detail, is_on: up.working, ..item(up.bet.clone()) }
    })
}

fn item(bet: String) -> Item {
    let name = bet_name(&bet);
    Item { bet, name, detail: String::new(), amount: None, is_on: true, is_closed: false }
}

/// Formats the amounts that the table accepts.
fn limits(choice: &BetChoice) -> String {
    let range = format!("{} to {}", grouped(choice.minimum.0), grouped(choice.maximum.0));
    match choice.unit.0 {
        0 | 1 => range,
        unit => format!("{range} by {unit}"),
    }
}

fn words(text: &str) -> Vec<String> {
    let plain = text.to_lowercase().replace(['\'', '’'], "");
    // A currency sign stays with its number, so that `place $10` does not find the 10.
    let words = plain.split(|symbol: char| !symbol.is_alphanumeric() && !"$€£¥¢".contains(symbol));
    words.filter(|word| !word.is_empty()).map(str::to_owned).collect()
}

/// Returns whether every typed word is a prefix of some word in the name.
fn matches(name: &str, typed: &[String]) -> bool {
    let name = words(name);
    typed.iter().all(|typed| name.iter().any(|word| word.starts_with(typed.as_str())))
}

pub(super) fn help(bet: &str) -> &'static str {
    bet.parse::<Bet>().map_or("", Bet::help)
}
