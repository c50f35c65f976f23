//! The first lines of a run's report: the verdict, what was checked, what the hostile nodes tried,
//! and who was caught.

use std::path::Path;

use bitcraps_protocol::collections::SortedSet;
use bitcraps_sim::checks::Caught;
use bitcraps_sim::run::RunReport;
use bitcraps_sim::swarm::Summary;

use super::files::replay_command;

/// The most items that a line names.
const NAMED: usize = 5;

/// Formats the verdict on a run, which is saved at `kept` if it failed. `summary` has the findings
/// that are no violation of the run itself.
pub(super) fn verdict(report: &RunReport, summary: &Summary, kept: &Path) -> String {
    if let Some(violation) = &report.violation {
        return format!("VIOLATED: {violation}\n  {}\n", replay_command(kept));
    }
    if !summary.failures.is_empty() {
        return summary.failures.keys().map(|message| format!("VIOLATED: {message}\n")).collect();
    }
    let blocks = counted(report.tally.height, "block");
    let (rolls, game) = match report.settled_rolls() {
        0 => ("no roll was settled".to_owned(), ""),
        rolls => (format!("{} settled", counted(rolls, "roll")), " dice, payouts,"),
    };
    let recovery = if report.liveness.is_some() { ", recovery in time" } else { "" };
    let word = summary.verdict();
    format!(
        "{word}: no check failed; {blocks} final, {rolls}\n\
         checked: one chain, votes, chips,{game} journals, blame{recovery}\n"
    )
}

/// Formats what the hostile nodes did, if there are any.
pub(super) fn attacks(report: &RunReport, caught: &Caught) -> String {
    let hostile = u64::from(report.config.byzantine) + u64::from(report.config.hostile_players);
    if hostile == 0 {
        return String::new();
    }
    let mut strategies: Vec<_> = report.followed.iter().collect();
    strategies.sort_by_key(|(_, times)| std::cmp::Reverse(**times));
    let tried = match strategies.iter().map(|(_, times)| **times).sum() {
        0 => "no attack".to_owned(),
        times => format!(
            "{} of {}: {}",
            counted(times, "attack"),
            counted(strategies.len() as u64, "kind"),
            listed(strategies.iter().map(|(name, _)| name), strategies.len() as u64)
        ),
    };
    let idle = report.idle_strategies().into_iter();
    let idle: Vec<_> = idle.map(|(name, why)| format!("\n  {name} never acted: {why}")).collect();
    let tried = tried + &idle.concat();
    let distinct = caught.accused.union(&caught.penalised).count();
    let mut text =
        format!("tried: {tried}\ncaught: {distinct} of {}\n", counted(hostile, "hostile node"));
    let line = |nodes: &SortedSet<usize>, how| {
        format!(
            "  {how}: {}\n",
            listed(nodes.iter().map(|node| format!("node {node}")), nodes.len() as u64)
        )
    };
    for (nodes, how) in [
        (&caught.accused, "accused, with evidence"),
        (&caught.penalised, "penalised by a neighbour"),
    ] {
        text.extend((!nodes.is_empty()).then(|| line(nodes, how)));
    }
    text
}

pub(super) fn counted(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// Names the first of `count` items.
pub(super) fn listed(items: impl Iterator<Item = impl ToString>, count: u64) -> String {
    let more = count.saturating_sub(NAMED as u64);
    let named = items.take(NAMED).map(|item| item.to_string()).collect::<Vec<_>>().join(", ");
    if more == 0 { named } else { format!("{named} and {more} more") }
}
