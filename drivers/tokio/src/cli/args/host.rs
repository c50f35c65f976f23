//! Arguments of `host`.

use bitcraps_host::api::night::{Tournament, counted};
use bitcraps_host::host_options::HostOption;
use bitcraps_protocol::night::director::{MAX_BOTS, MAX_REBUYS, MAX_ROLLS};
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Args, Command};

use super::network::seconds;
use super::node_flags::NodeFlags;
use super::table::HouseOptions;
use super::words::{any_chips, chips};

/// Appended to the help of `host`.
pub(crate) const EXAMPLES: &str = "\
Examples:
  bitcraps host                                     # defaults: 8 players with 1,000 chips each
  bitcraps host friday --buy-in 500 --fair          # three rounds, and a winner
  bitcraps host --approve --private --bots 2 --min 5 --as anna

While it runs, type `help` for the host's commands. To play, open your private link, or run
`bitcraps play` in another terminal. Run the same command next time: everybody keeps their chips.";

/// Replaces the node's help for `--web`, whose default differs.
pub(super) const WEB_HELP: &str =
    "Address on which to serve the web page, or off [env: BITCRAPS_WEB=] [default: 0.0.0.0:7713]";

/// Replaces the node's help for `--light`.
pub(super) const LIGHT_HELP: &str =
    "Not supported: a host needs a full node [env: BITCRAPS_LIGHT=on]";

/// The flags after which a number looks like a tournament's length.
const TOURNAMENT_FLAGS: [&str; 2] = ["tournament", "fair"];

#[derive(Debug, Args)]
pub(crate) struct Host {
    /// The name of the network and its table [default: the existing network's, or game night]
    pub(crate) name: Option<String>,
    /// Your own name as a player
    #[arg(long = "as", value_name = "NAME")]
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
    #[arg(long, value_name = "TIME", value_parser = seconds)]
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
    /// Play three rounds of N come-outs (8), with a rising stake
    #[arg(long, value_name = "N", num_args = 0..=1, require_equals = true)]
    #[arg(default_missing_value = "8")]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=i64::from(Tournament::MAX_COME_OUTS)))]
    pub(crate) tournament: Option<u32>,
    /// Play a tournament with bet limits, approved latecomers and a tie-break
    #[arg(long)]
    pub(crate) fair: bool,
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
    /// Make a new network private: its traffic can be read only with the link
    #[arg(long)]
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
    /// Returns the number of come-outs in each round, if the night is a tournament.
    pub(crate) fn come_outs(&self) -> Option<u32> {
        self.tournament.or(self.fair.then_some(Tournament::COME_OUTS))
    }

    /// Returns a warning if the game's name looks like the length in `--tournament 3`.
    pub(crate) fn length_warning(&self) -> Option<String> {
        let index = self.typed.iter().position(|option| option.flag.is_empty())?;
        let before = &self.typed[index.checked_sub(1)?];
        let length = parse_length(self.name.as_ref()?)?;
        let is_default = self.come_outs() == Some(Tournament::COME_OUTS);
        (is_default && TOURNAMENT_FLAGS.contains(&before.flag.as_str())).then(|| {
            format!("warning: {length} is taken for the game's name. {}", length_advice(length))
        })
    }
}

/// Explains an unexpected argument among `words` that comes from `--tournament 3`.
pub(super) fn with_length_tip(mut error: clap::Error, words: &[String]) -> clap::Error {
    let length = words.windows(2).find_map(|pair| {
        let is_flag = TOURNAMENT_FLAGS.contains(&pair[0].strip_prefix("--")?);
        if is_flag { parse_length(&pair[1]) } else { None }
    });
    let is_value =
        error.get(ContextKind::InvalidArg).is_some_and(|word| !word.to_string().starts_with('-'));
    if let Some(length) = length
        && error.kind() == ErrorKind::UnknownArgument
        && is_value
        && words.iter().any(|word| word == "host")
    {
        let tip = ContextValue::StyledStrs(vec![length_advice(length).into()]);
        error.insert(ContextKind::Suggested, tip);
    }
    error
}

/// Parses a word that could be a tournament's number of come-outs in each round.
pub(crate) fn parse_length(word: &str) -> Option<u32> {
    word.parse().ok().filter(|length| (1..=Tournament::MAX_COME_OUTS).contains(length))
}

fn length_advice(length: u32) -> String {
    format!("For rounds of {}, write --tournament={length}", counted(length, "come-out"))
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
    use clap::CommandFactory as _;

    use super::*;
    use crate::cli::args::{Cli, Command};

    fn parse(line: &str) -> Result<Host, String> {
        let words = Vec::from_iter(format!("bitcraps host {line}").split(' ').map(String::from));
        let matches = Cli::command().try_get_matches_from(&words);
        let matches = matches.map_err(|error| with_length_tip(error, &words).to_string())?;
        let Command::Host(host) = Cli::of(matches).unwrap().command else { panic!("{line}") };
        Ok(host)
    }

    #[test]
    fn length_without_an_equals_sign_gets_a_warning_or_a_tip() {
        const ADVICE: &str = "For rounds of 3 come-outs, write --tournament=3";
        for (line, is_advised) in [
            ("--tournament 3", true),
            ("--fair 3 --lobby", true),
            ("friday --tournament 3", true),
            ("--tournament 3 friday", true),
            ("--tournament=3", false),
            ("3 --tournament", false),
            ("--tournament=5 3", false),
            ("--tournament friday", false),
            ("friday saturday --tournament", false),
        ] {
            let text = parse(line).map_or_else(Some, |host| host.length_warning());
            assert_eq!(text.is_some_and(|text| text.contains(ADVICE)), is_advised, "{line}");
        }
    }

    #[test]
    fn fair_is_among_the_options_that_advice_repeats() {
        let typed = parse("--fair --tournament=3").unwrap().typed;
        let fair = HostOption { flag: "fair".into(), value: None };
        assert_eq!(typed, [fair, HostOption::new("tournament", "3")]);
        assert!(typed.iter().all(HostOption::is_repeatable));
    }
}
