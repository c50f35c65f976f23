//! `odds`: the exact odds and house edge of bets.

use bitcraps_api::{OddsView, Share};
use bitcraps_protocol::craps::spoken::whole_bet;

use crate::cli::exit::Usage;
use crate::cli::output::Output;
use crate::cli::{args, house_rules};

/// Prints the odds of one bet, or of every bet that the rules allow.
pub(crate) fn run(arguments: &args::Odds, output: Output) -> anyhow::Result<()> {
    let rules = house_rules::rules(arguments.rules.as_deref())?;
    if arguments.bet.is_empty() {
        let views = OddsView::all(&rules);
        return output.answer(&views, || sheet(&views));
    }
    let typed = arguments.bet.join(" ");
    let bet = whole_bet(&typed).map_err(|error| Usage(format!("{typed:?}: {error}")))?;
    let not_offered = || Usage(format!("these rules do not allow {bet}"));
    let view = OddsView::of(bet, &rules).ok_or_else(not_offered)?;
    output.answer(&view, || in_words(&view))
}

/// Formats one line per bet, with the house edge in percent.
fn sheet(views: &[OddsView]) -> String {
    let mut text = format!(
        "house edge in percent, per bet made, per bet resolved and per roll\n{:<18} {:>6} {:>6} \
         {:>10} {:>10} {:>10}  {}\n",
        "bet", "unit", "stake", "per bet", "resolved", "per roll", "how it is decided"
    );
    for view in views {
        let line = format!(
            "{:<18} {:>6} {:>6} {:>10} {:>10} {:>10}  {}\n",
            view.bet,
            view.unit,
            view.possible_stake,
            view.per_bet_made.percent,
            view.per_bet_resolved.percent,
            view.per_roll.percent,
            view.help
        );
        text.push_str(&line);
    }
    text
}

/// Formats a table's house edges, grouping bets of the same kind and edge on one line.
pub(crate) fn edges(views: &[OddsView]) -> String {
    let mut lines: Vec<(&OddsView, Vec<&str>)> = Vec::new();
    for view in views {
        let alike = |other: &OddsView| {
            other.help == view.help && other.per_bet_resolved == view.per_bet_resolved
        };
        match lines.iter_mut().find(|(first, _)| alike(first)) {
            Some((_, bets)) => bets.push(&view.bet),
            None => lines.push((view, vec![&view.bet])),
        }
    }
    let mut text = String::from("house edge per resolved bet\n");
    for (view, bets) in lines {
        let Share { fraction, percent } = &view.per_bet_resolved;
        // Bets that last a whole hand have very long fractions; `bitcraps odds BET` prints them.
        let fraction = if fraction.len() > 16 { "" } else { fraction };
        text.push_str(&format!("{percent:>9} %  {fraction:<16}  {}\n", bets.join(" ")));
    }
    text
}

fn in_words(view: &OddsView) -> String {
    let share = |share: &Share| format!("{} % = {}", share.percent, share.fraction);
    let mut lines = vec![
        format!("{}: {}", view.bet, view.help),
        format!("can be placed {}, in multiples of {}", view.when, view.unit),
        format!("a stake of {} costs {}", view.possible_stake, view.possible_price),
        format!("house edge per bet made      {}", share(&view.per_bet_made)),
        format!("house edge per bet resolved  {}", share(&view.per_bet_resolved)),
        format!("house edge per roll          {}", share(&view.per_roll)),
        format!("wins                         {}", share(&view.wins)),
        format!("pushes                       {}", share(&view.pushes)),
        format!("rolls until it is resolved   {}", view.rolls),
    ];
    if view.minimum != view.possible_stake {
        let edge = share(&view.minimum_per_bet_made);
        lines.push(format!(
            "with a stake of only {}, the house edge per bet made is {edge}",
            view.minimum
        ));
    }
    lines.join("\n")
}
