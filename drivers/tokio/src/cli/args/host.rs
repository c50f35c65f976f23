//! Arguments of `host`.

use std::ffi::OsString;

use bitcraps_protocol::night::Tournament;
use bitcraps_protocol::night::director::{MAX_BOTS, MAX_REBUYS, MAX_ROLLS};
use bitcraps_store::host_options::HostOption;
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Args, Command};

use super::network::lifetime;
use super::node::player_name;
use super::node_flags::NodeFlags;
use super::table::HouseOptions;
use super::words::{any_chips, chips};

/// Appended to the help of `host`.
pub(crate) const EXAMPLES: &str = "\
Examples:
  bitcraps host                                     # defaults: 8 players with 1,000 chips each
  bitcraps host friday --buy-in 500 --tournament    # three rounds, and a winner
  bitcraps host --approve --bots 2 --min 5 --as anna

While it runs, type `help` for the host's commands. To play, open your private link, or run
`bitcraps play` in another terminal. Run the same command next time: everybody keeps their chips.";

/// Replaces the node's help for `--web`, whose default differs.
const WEB_HELP: &str =
    "Address on which to serve the web page, or off [env: BITCRAPS_WEB=] [default: 0.0.0.0:7713]";

/// Replaces the node's help for `--light`.
const LIGHT_HELP: &str = "Not supported: a host needs a full node [env: BITCRAPS_LIGHT=on]";

#[derive(Debug, Args)]
#[command(mut_arg("web", |flag| flag.help(WEB_HELP)))]
#[command(mut_arg("light", |flag| flag.help(LIGHT_HELP)))]
pub(crate) struct Host {
    /// The name of the network and its table [default: the existing network's, or game night]
    pub(crate) name: Option<String>,
    /// Your own name as a player
    #[arg(long = "as", value_name = "NAME", value_parser = player_name)]
    pub(crate) player: Option<String>,
    /// Chips that each new player receives [default: as last time, or 1,000]
    #[arg(long, value_name = "CHIPS", value_parser = any_chips)]
    pub(crate) buy_in: Option<u64>,
    /// Maximum number of new players, up to 128; later starts keep it [default: 8]
    #[arg(long, value_name = "N")]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=128))]
    pub(crate) players: Option<u16>,
    /// Time after which the link admits no new players, such as 90m or 7d; later starts keep it
    /// [default: 12h]
    #[arg(long, value_name = "TIME", value_parser = lifetime)]
    pub(crate) expires: Option<u64>,
    /// Let players in only after you admit them; stays on until --no-approve
    #[arg(long)]
    pub(crate) approve: bool,
    /// Let in everybody who has the link, without your approval
    #[arg(long, conflicts_with = "approve")]
    pub(crate) no_approve: bool,
    /// Invalidate the previous link; players who have joined stay
    #[arg(long)]
    pub(crate) new_link: bool,
    /// Begin a new night, even if the last one is still under way
    #[arg(long)]
    pub(crate) new_night: bool,
    /// Chips in the table's bank at the start of a night [default: 1,000 buy-ins, at least 100,000
    /// minimum bets, and at most half of your chips]
    #[arg(long, value_name = "CHIPS", value_parser = chips)]
    pub(crate) bank: Option<u64>,
    #[command(flatten)]
    pub(crate) house: HouseOptions,
    /// Play three rounds of N come-outs (8), with a rising stake and limits
    #[arg(long, value_name = "N", num_args = 0..=1, require_equals = true)]
    #[arg(default_missing_value = "8", value_parser = come_outs)]
    #[arg(conflicts_with_all = ["rolls", "rebuys"])]
    pub(crate) tournament: Option<u32>,
    /// End the night with the hand in which this many rolls are reached
    #[arg(long, value_name = "N")]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=i64::from(MAX_ROLLS)))]
    pub(crate) rolls: Option<u32>,
    /// Number of re-buys per player and night [default: no limit]
    #[arg(long, value_name = "N")]
    #[arg(value_parser = clap::value_parser!(u32).range(0..=i64::from(MAX_REBUYS)))]
    pub(crate) rebuys: Option<u32>,
    /// Allow no bets until you say that everybody is in, with `start`
    #[arg(long)]
    pub(crate) lobby: bool,
    /// Number of bots at the table
    #[arg(long, value_name = "N", default_value_t = 0)]
    #[arg(value_parser = clap::value_parser!(u8).range(0..=i64::from(MAX_BOTS)))]
    pub(crate) bots: u8,
    /// Let anybody watch a new game without its link, or confirm that a restored one was public
    #[arg(long, conflicts_with = "private")]
    pub(crate) public: bool,
    /// Start only if the game is private, as a new one is
    #[arg(long, hide_short_help = true)]
    pub(crate) private: bool,
    /// Open your private link, with the host's tools, in your browser
    #[arg(long)]
    pub(crate) open: bool,
    /// Vote even though the journal was repaired or restored, or is behind its backups. Try
    /// `game restore` first
    #[arg(long, hide_short_help = true)]
    pub(crate) accept_lost_journal: bool,
    /// Do not print the QR code
    #[arg(long)]
    pub(crate) no_qr: bool,
    #[command(flatten, next_help_heading = "Node options")]
    pub(crate) flags: NodeFlags,
    /// The options on the command line, in their order.
    #[arg(skip)]
    pub(crate) typed: Vec<HostOption>,
}

impl Host {
    /// Refuses a new game's name that reads as the value of the switch before it: `--approve off`.
    pub(crate) fn check_new_name(&self) -> Result<(), String> {
        let name = self.name.as_deref().unwrap_or_default();
        let mut pairs = self.typed.array_windows();
        match pairs.find(|[switch, next]| switch.value.is_none() && next.flag.is_empty()) {
            Some([HostOption { flag, .. }, _]) if is_value(name) => Err(format!(
                "--{flag} takes no value: write --{flag} alone, or omit it. For a game called \
                 \"{name}\", write: host {name} --{flag}"
            )),
            Some(_) | None => Ok(()),
        }
    }
}

/// Whether a word after an option reads as its value, and not as a game's name.
fn is_value(word: &str) -> bool {
    word.starts_with(|first: char| first.is_ascii_digit()) && !word.contains(' ')
        || ["on", "off", "yes", "no", "true", "false"].contains(&word.to_lowercase().as_str())
}

/// Rewrites `--tournament 3` as `--tournament=3`. Clap cannot tell an optional value from a name.
pub(super) fn join_length(words: impl Iterator<Item = OsString>) -> Vec<OsString> {
    let mut joined: Vec<OsString> = Vec::new();
    for word in words {
        let is_length = word.to_str().is_some_and(is_value) && !joined.contains(&"--".into());
        match joined.last_mut() {
            Some(flag) if is_length && flag == "--tournament" => flag.extend(["=".into(), word]),
            Some(_) | None => joined.push(word),
        }
    }
    joined
}

fn come_outs(text: &str) -> Result<u32, String> {
    let max = Tournament::MAX_COME_OUTS;
    text.parse().ok().filter(|length| (1..=max).contains(length)).ok_or_else(|| {
        format!(
            "give 1 to {max} come-outs for each round, as in --tournament=4. For a game called \
             \"{text}\", write: host {text} --tournament"
        )
    })
}

/// Returns the options of `host` that `matches` has from the command line.
pub(super) fn typed(matches: &ArgMatches) -> Vec<HostOption> {
    let command = Host::augment_args(Command::new("host"));
    let is_typed = |argument: &&Arg| {
        matches.value_source(argument.get_id().as_str()) == Some(ValueSource::CommandLine)
    };
    let mut arguments: Vec<_> = command.get_arguments().filter(is_typed).collect();
    arguments.sort_by_key(|argument| matches.index_of(argument.get_id().as_str()));
    let option = |argument: &Arg| {
        let values = matches.get_raw(argument.get_id().as_str()).into_iter().flatten();
        let values: Vec<_> = values.map(|value| value.to_string_lossy()).collect();
        HostOption {
            flag: argument.get_long().unwrap_or_default().into(),
            value: argument.get_action().takes_values().then(|| values.join(",")),
        }
    };
    arguments.into_iter().map(option).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::args::{Cli, Command};

    fn parse(line: &str) -> Result<Host, String> {
        let line = format!("bitcraps host {line}");
        let matches =
            Cli::definition().try_get_matches_from(join_length(line.split(' ').map(Into::into)));
        let matches = matches.map_err(|error| error.to_string())?;
        let Command::Host(host) = Cli::of(matches).unwrap().command else { panic!("{line}") };
        host.check_new_name()?;
        Ok(host)
    }

    #[test]
    fn number_after_tournament_is_its_length() {
        for (line, name, length) in [
            ("--tournament 3", None, 3),
            ("friday --tournament 3", Some("friday"), 3),
            ("--tournament 3 friday", Some("friday"), 3),
            ("--tournament friday", Some("friday"), 8),
            ("3 --tournament", Some("3"), 8),
            ("--tournament=5 3", Some("3"), 5),
        ] {
            let host = parse(line).unwrap();
            assert_eq!((host.name.as_deref(), host.tournament), (name, Some(length)), "{line}");
        }
    }

    #[test]
    fn input_with_two_meanings_or_no_effect_is_refused() {
        for (line, advice) in [
            ("--tournament 2h", "host 2h --tournament"),
            ("--tournament off", "as in --tournament=4"),
            ("--tournament 500", "1 to 100"),
            ("--approve off", "host off --approve"),
            ("--lobby 5", "--lobby takes no value"),
            ("--expires 12", "12h for hours"),
            ("--expires 0s", "expected a duration"),
            ("--expires 4000d", "between one second and ten years"),
            ("--tournament --rolls 50", "cannot be used with"),
            ("--rebuys 1 --tournament=2", "cannot be used with"),
            ("--public --private", "cannot be used with"),
        ] {
            let refusal = parse(line).unwrap_err();
            assert!(refusal.contains(advice), "{line}: {refusal}");
        }
        assert_eq!(parse("--approve friday --expires 12s").unwrap().expires, Some(12));
    }
}
