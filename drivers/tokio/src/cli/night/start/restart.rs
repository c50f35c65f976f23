//! Decides what the options of a start mean for a night that is under way. It does no I/O.
//!
//! An option that the last start had too asks for nothing, so the same command always resumes a
//! night, whatever the host has changed in it since.

use bitcraps_store::host_options::HostOption;

use crate::cli::args::Host;
use crate::cli::exit::Usage;
use crate::cli::output::grouped;

/// The night that a start finds under way.
#[derive(Clone, Debug, Default)]
pub(super) struct Tonight {
    /// The options of the last start.
    pub(super) options: Vec<HostOption>,
    /// Whether the start asks for house rules that the table lacks.
    pub(super) lacks_rules: bool,
    /// Whether the start asks for a tournament that the night is not.
    pub(super) lacks_tournament: bool,
    pub(super) is_tournament: bool,
    /// Whether the table has a tournament's limits.
    pub(super) has_limits: bool,
    /// Whether the night is known to have had no lobby.
    pub(super) lacks_lobby: bool,
    pub(super) has_rolled: bool,
    pub(super) has_bets: bool,
    /// Whether anybody but the host has taken part.
    pub(super) has_players: bool,
    pub(super) buy_in: u64,
    pub(super) bank: u64,
    pub(super) is_link_revoked: bool,
}

/// The effect of a start on the night.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Restart {
    Continue,
    /// It continues, and the link gets the terms that the start names.
    RenewLink,
    NewNight,
}

impl Tonight {
    /// Fails if an option needs a new night, which would end one that people have begun.
    pub(super) fn restart(&self, host: &Host) -> Result<Restart, Usage> {
        let changes = |flag: &str| {
            host.typed.iter().any(|option| option.flag == flag && !self.options.contains(option))
        };
        let is_played = self.has_rolled || self.has_bets;
        let changes_link = changes("players") || changes("expires");
        let changes_buy_in = changes("buy-in") && host.buy_in != Some(self.buy_in);
        let conflict: String = if self.lacks_rules {
            "its table keeps its house rules: omit the options that change them".into()
        } else if self.lacks_tournament && (self.has_rolled || is_played && !self.has_limits) {
            "it is too late for that tournament: omit --tournament".into()
        } else if self.is_tournament && (changes("rolls") || changes("rebuys")) {
            "it is a tournament: omit --rolls and --rebuys".into()
        } else if changes_buy_in && (self.is_tournament || !host.new_link) {
            format!("its buy-in is {}: omit --buy-in", grouped(self.buy_in))
        } else if changes("bank") && host.bank != Some(self.bank) {
            "its table has its bank: omit --bank, and use `table fund` or `table draw`".into()
        } else if changes("lobby") && self.lacks_lobby && self.has_rolled {
            "it has had a roll: omit --lobby".into()
        } else if changes_link && self.is_link_revoked && !host.new_link {
            let text = "the link was revoked: omit --players and --expires, or add --new-link";
            return Err(Usage(text.into()));
        } else if self.lacks_tournament && !self.has_limits {
            // As after `tournament on`, those in the lobby move to a table with limits.
            return Ok(Restart::NewNight);
        } else {
            let renews = changes_link || changes("buy-in") && !self.is_link_revoked;
            return Ok(if renews { Restart::RenewLink } else { Restart::Continue });
        };
        if !is_played && !self.has_players {
            return Ok(Restart::NewNight);
        }
        Err(Usage(format!(
            "a night is under way, and {conflict}. To end it and begin one with these options, add \
             --new-night"
        )))
    }
}

#[cfg(test)]
mod tests {
    use super::Restart::{Continue, NewNight, RenewLink};
    use super::*;
    use crate::cli::args::{Cli, Command};

    fn parse(line: &str) -> Host {
        let words = ["bitcraps", "host"].into_iter().chain(line.split_whitespace());
        let cli = Cli::of(Cli::definition().get_matches_from(words)).unwrap();
        let Command::Host(host) = cli.command else { panic!("{line}") };
        host
    }

    #[test]
    fn option_takes_effect_or_is_refused() {
        let usual = "--buy-in 500 --bank 9000 --players 5 --rolls 50";
        let options = parse(usual).typed;
        let empty = Tonight { options, buy_in: 500, lacks_lobby: true, ..Tonight::default() };
        let joined = Tonight { has_players: true, ..empty.clone() };
        let played = Tonight { has_rolled: true, ..joined.clone() };
        let lobby = Tonight { is_tournament: true, has_limits: true, ..joined.clone() };
        let other_rules = |night: &Tonight| Tonight { lacks_rules: true, ..night.clone() };
        let other_kind = |night: &Tonight| Tonight { lacks_tournament: true, ..night.clone() };
        let revoked = Tonight { is_link_revoked: true, ..played.clone() };
        for (night, line, expected) in [
            (&played, usual, Ok(Continue)),
            (&lobby, usual, Ok(Continue)),
            (&revoked, usual, Ok(Continue)),
            (&played, "--rolls 80 --rebuys 1 --bots 2", Ok(Continue)),
            (&lobby, "--rebuys 1", Err("omit --rolls and --rebuys")),
            (&other_rules(&empty), "--min 5", Ok(NewNight)),
            (&other_rules(&lobby), "--min 5", Err("keeps its house rules")),
            (&other_kind(&joined), "--tournament", Ok(NewNight)),
            (&other_kind(&lobby), "--tournament=2", Ok(Continue)),
            (&other_kind(&played), "--tournament", Err("omit --tournament")),
            (&empty, "--buy-in 700", Ok(NewNight)),
            (&played, "--buy-in 700", Err("its buy-in is 500")),
            (&played, "--buy-in 700 --new-link", Ok(RenewLink)),
            (&lobby, "--buy-in 700 --new-link", Err("its buy-in is 500")),
            (&joined, "--bank 5000", Err("omit --bank")),
            (&joined, "--lobby", Ok(Continue)),
            (&played, "--lobby", Err("omit --lobby")),
            (&played, "--players 20", Ok(RenewLink)),
            (&lobby, "--expires 2d", Ok(RenewLink)),
            (&revoked, "--players 20", Err("add --new-link")),
        ] {
            match (night.restart(&parse(line)), expected) {
                (Err(Usage(text)), Err(advice)) => assert!(text.contains(advice), "{line}: {text}"),
                (result, _) => assert_eq!(result.ok(), expected.ok(), "{line}"),
            }
        }
    }
}
