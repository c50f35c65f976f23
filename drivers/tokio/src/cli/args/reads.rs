//! The options of the commands that show the chain's state once.

use bitcraps_host::api::Consistency;
use clap::{Arg, ArgAction, ArgMatches, Command, value_parser};

const COMMANDS: [&str; 12] = [
    "balance",
    "history",
    "standings",
    "receipt",
    "game show",
    "hand export",
    "network changes",
    "network header",
    "table list",
    "table odds",
    "table show",
    "table stats",
];

const FRESH: &str = "fresh";
const STALE: &str = "stale";
const MIN_HEIGHT: &str = "min-height";

/// Adds the options to the command at `path`, if it takes them.
pub(super) fn add_options(path: &str, command: Command) -> Command {
    if !COMMANDS.contains(&path) {
        return command;
    }
    let fresh = Arg::new(FRESH).long(FRESH).action(ArgAction::SetTrue);
    let stale = Arg::new(STALE).long(STALE).action(ArgAction::SetTrue).conflicts_with(FRESH);
    let height = Arg::new(MIN_HEIGHT).long(MIN_HEIGHT).value_parser(value_parser!(u64));
    command.args([
        fresh.help("Have the network confirm that the figures are current, or fail"),
        stale.help("Show the last known figures if the node is cut off or behind"),
        height
            .value_name("N")
            .help("Wait until the node has block N, or fail")
            .hide_short_help(true),
    ])
}

/// Returns the demand of a parsed command line, if its command takes these options.
pub(super) fn demand(mut matches: &ArgMatches) -> Option<Consistency> {
    while let Some((_, inner)) = matches.subcommand() {
        matches = inner;
    }
    let mut demand = Consistency::default();
    demand.fresh = *matches.try_get_one(FRESH).ok()??;
    demand.stale = matches.get_flag(STALE);
    demand.min_height = matches.get_one(MIN_HEIGHT).copied();
    Some(demand)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::args::Cli;

    #[test]
    fn only_reading_commands_have_a_demand() {
        let parse = |line: &str| {
            let words = ["bitcraps"].into_iter().chain(line.split(' '));
            demand(&Cli::definition().try_get_matches_from(words).unwrap())
        };
        for command in COMMANDS {
            let line = command.replace("receipt", "receipt 1:1");
            assert_eq!(parse(&format!("{line} --fresh")), Some(Consistency::FRESH), "{line}");
            assert_eq!(parse(&format!("{line} --stale")), Some(Consistency::STALE), "{line}");
        }
        assert_eq!(parse("balance"), Some(Consistency::default()));
        assert_eq!(parse("balance --min-height 7"), Some(Consistency::at_least(7)));
        assert_eq!(parse("host"), None);
    }
}
