//! The layout of the help: commands in groups, and a short form (`-h`) that fits one screen.
//! `--help`, the man pages and the completions list everything.

use std::fmt::Write as _;

use clap::builder::StyledStr;
use clap::error::{ContextKind, ContextValue};
use clap::{Arg, Args as _, Command, Error};

use super::node_flags::NodeFlags;

/// Each group's heading and commands.
const GROUPS: [(&str, &str); 7] = [
    ("Start", "host join play dev manual"),
    ("Play", "sit bet down on off ready roll pass-dice stand break chat odds hand"),
    ("Account", "balance transfer name rebuy transaction cancel history receipt verify"),
    ("Host", "game table invite standings"),
    ("Network", "network nearby relay gateway export-page"),
    ("Operate", "node status health doctor bugreport config key backup store audit"),
    ("Shell", "completions man"),
];

/// The groups of `game`.
const GAME_GROUPS: [(&str, &str); 6] = [
    ("Night", "show start pause resume last-hand again"),
    ("Terms", "goal tournament rebuys bots"),
    ("Members", "admit decline rebuy forget revoke"),
    ("Table", "remove readmit skip mute unmute"),
    ("Browser", "return key-copies host-link"),
    ("Move", "export import restore"),
];

/// The tasks of `network`: each one's heading, commands and example.
const NETWORK_TASKS: [(&str, &str, &str); 5] = [
    ("Start a network", "new successor", "new --validator card1AAA… --validator card1BBB…"),
    ("Let a player validate", "apply confirm decline", "confirm ben"),
    ("Change validators or rules", "change approve withdraw upgrade", "change --remove anna"),
    ("Replace a private network's key", "rotate endorse", "rotate --without ben"),
    ("Inspect", "changes header", "changes"),
];

/// clap cannot group commands, so their list takes the place of the text before the help.
const TEMPLATE: &str = "{about}\n\n{usage-heading} {usage}\n\n{before-help}";

/// Options that only `--help` shows, for any command.
const RARE_OPTIONS: [&str; 4] = ["config", "log", "log_format", "idempotency_key"];
/// Options of `host` that only `--help` shows, besides the node's.
const RARE_HOST_OPTIONS: [&str; 7] =
    ["expires", "new_link", "new_night", "bank", "odds", "betting_time", "no_qr"];
/// The node options that `-h` shows for `node`, `join` and `relay`.
const COMMON_NODE_OPTIONS: [&str; 4] = ["listen", "peers", "via", "web"];

/// Of notes with more lines, `-h` shows only the first paragraph.
const SHORT_NOTES_LINES: usize = 8;

/// Applies the layout to the root command.
pub(super) fn arrange(root: Command) -> Command {
    let root = shorten(root)
        .mut_subcommand("network", arrange_network)
        .mut_subcommand("game", |game| in_groups(game, &GAME_GROUPS));
    in_groups(root, &GROUPS)
}

/// Lists the subcommands by group: in `-h` only their names, and in `--help` with descriptions.
fn in_groups(command: Command, groups: &[(&str, &'static str)]) -> Command {
    let header = *command.get_styles().get_header();
    let mut short = format!("{header}Commands:{header:#}");
    let mut long = short.clone();
    for (heading, names) in groups {
        let _ = write!(short, "\n  {header}{heading}{header:#}{:1$}{names}", "", 9 - heading.len());
        let _ =
            write!(long, "\n {header}{heading}{header:#}\n{}", describe(&command, names).ansi());
    }
    with_list(command, short).before_long_help(long.trim_end().to_owned())
}

fn arrange_network(network: Command) -> Command {
    let header = *network.get_styles().get_header();
    let tasks = NETWORK_TASKS.map(|(heading, names, example)| {
        let commands = describe(&network, names);
        format!(
            " {header}{heading}{header:#}\n{}  Example: bitcraps network {example}",
            commands.ansi()
        )
    });
    with_list(network, format!("{header}Commands:{header:#}\n{}", tasks.join("\n\n")))
}

/// Replaces clap's list of subcommands.
fn with_list(command: Command, list: String) -> Command {
    let header = *command.get_styles().get_header();
    command
        .before_help(list)
        .help_template(format!("{TEMPLATE}{header}Options:{header:#}\n{{options}}{{after-help}}"))
}

/// Points `bitcraps sim` to the simulators, where clap would suggest `sit`.
pub(super) fn with_simulator_tip(mut error: Error) -> Error {
    let typed = error.get(ContextKind::InvalidSubcommand).map(ToString::to_string);
    if typed.is_some_and(|typed| typed == "sim" || typed.starts_with("simul")) {
        let tips = [
            "networks are simulated by a separate program: bitcraps-sim --help",
            "to simulate a betting strategy: bitcraps hand simulate --help",
        ];
        error.remove(ContextKind::SuggestedSubcommand);
        error.insert(
            ContextKind::Suggested,
            ContextValue::StyledStrs(tips.map(StyledStr::from).into()),
        );
    }
    error
}

/// Renders the named commands with their descriptions.
fn describe(root: &Command, names: &'static str) -> StyledStr {
    let commands = names.split(' ').filter_map(|name| {
        Some(Command::new(name).about(root.find_subcommand(name)?.get_about()?.clone()))
    });
    Command::new("group")
        .subcommands(commands)
        .disable_help_subcommand(true)
        .max_term_width(100)
        .help_template("{subcommands}")
        .render_help()
}

/// Removes rare options and long notes from `-h` of a command and its subcommands.
fn shorten(mut command: Command) -> Command {
    let notes = command.get_after_help().map(ToString::to_string).unwrap_or_default();
    if notes.lines().count() > SHORT_NOTES_LINES
        && let Some((first, _)) = notes.split_once("\n\n")
    {
        command = command.after_help(first.to_owned()).after_long_help(notes);
    }
    let is_host = command.get_name() == "host";
    let runs_node =
        command.get_groups().any(|group| Some(group.get_id()) == NodeFlags::group_id().as_ref());
    let node = runs_node.then(|| NodeFlags::augment_args(Command::new("node")));
    let is_rare = |option: &Arg| {
        let id = option.get_id().as_str();
        if node.iter().flat_map(Command::get_arguments).any(|flag| flag.get_id() == id) {
            return is_host || !COMMON_NODE_OPTIONS.contains(&id);
        }
        RARE_OPTIONS.contains(&id) || is_host && RARE_HOST_OPTIONS.contains(&id)
    };
    command
        .mut_args(|option| if is_rare(&option) { option.hide_short_help(true) } else { option })
        .mut_subcommands(shorten)
}

#[cfg(test)]
mod tests {
    use bitcraps_host::config::DEFAULT_WEB;

    use super::*;
    use crate::cli::args::Cli;

    const SCREEN_LINES: usize = 40;

    /// Returns every command, the root first, for a terminal of 100 columns.
    fn commands() -> Vec<Command> {
        let mut root = arrange(Cli::definition()).term_width(100).disable_help_subcommand(true);
        root.build();
        let mut pending = vec![root];
        let mut all = Vec::new();
        while let Some(command) = pending.pop() {
            pending.extend(command.get_subcommands().cloned());
            all.push(command);
        }
        all
    }

    #[test]
    fn every_command_is_in_one_group() {
        let root = commands().remove(0);
        let game = root.find_subcommand("game").unwrap();
        for (command, groups) in [(&root, &GROUPS[..]), (game, &GAME_GROUPS)] {
            let mut defined: Vec<_> = command.get_subcommands().map(Command::get_name).collect();
            let mut grouped: Vec<_> =
                groups.iter().flat_map(|(_, names)| names.split(' ')).collect();
            defined.sort_unstable();
            grouped.sort_unstable();
            assert_eq!(grouped, defined);
        }
    }

    /// Scripts discover commands in that section, which ends at the next unindented line.
    #[test]
    fn long_help_lists_each_subcommand_once_under_commands() {
        for mut command in commands() {
            let help = command.render_long_help().to_string();
            let section = help.lines().skip_while(|line| *line != "Commands:").skip(1);
            let section = section.take_while(|line| line.is_empty() || line.starts_with(' '));
            for subcommand in command.get_subcommands().filter(|it| !it.is_hide_set()) {
                let entry = format!("  {}  ", subcommand.get_name());
                let entries = section.clone().filter(|line| line.starts_with(&entry));
                assert_eq!(entries.count(), 1, "{entry} in {help}");
            }
        }
    }

    #[test]
    fn network_examples_parse() {
        let mut network = commands().into_iter().find(|it| it.get_name() == "network").unwrap();
        for (.., example) in NETWORK_TASKS {
            network.try_get_matches_from_mut(format!("network {example}").split(' ')).unwrap();
        }
    }

    #[test]
    fn sim_leads_to_the_simulator_and_other_typos_to_a_command() {
        for (typed, is_simulator) in [("sim", true), ("sitt", false)] {
            let error = Cli::definition().try_get_matches_from(["bitcraps", typed]).unwrap_err();
            let text = with_simulator_tip(error).to_string();
            assert_eq!(text.contains("bitcraps-sim"), is_simulator, "{text}");
            assert_eq!(text.contains("'sit'"), !is_simulator, "{text}");
        }
    }

    #[test]
    fn short_help_fits_one_screen() {
        for mut command in commands() {
            let help = command.render_help().to_string();
            assert!(help.lines().count() <= SCREEN_LINES, "{help}");
        }
    }

    #[test]
    fn long_help_lists_every_option() {
        for mut command in commands() {
            let help = command.render_long_help().to_string();
            let options = command.get_arguments().filter(|option| !option.is_hide_set());
            for name in options.filter_map(Arg::get_long) {
                assert!(help.contains(&format!(" --{name}")), "{name} is not in {help}");
            }
        }
    }

    #[test]
    fn host_help_describes_a_host() {
        let root = Cli::definition();
        let help = |id: &str| {
            let mut options = root.find_subcommand("host").unwrap().get_arguments();
            options.find(|option| option.get_id() == id).unwrap().get_help().unwrap().to_string()
        };
        assert!(help("web").ends_with(&format!("[default: {DEFAULT_WEB}]")));
        assert!(help("light").starts_with("Not supported"));
    }
}
