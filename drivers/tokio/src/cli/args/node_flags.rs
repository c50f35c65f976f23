//! The flags of the commands that run a node, built from the table of settings.

use std::sync::LazyLock;

use bitcraps_host::config;
use bitcraps_host::config::{Flag, RawSettings};
use clap::{Arg, ArgAction, ArgGroup, ArgMatches, Args, Command, FromArgMatches, Id};

const GROUP: &str = "NodeFlags";
const ON: &str = "on";

/// Each setting's name, the name of its flag, and the flag. clap needs static names.
static FLAGS: LazyLock<Vec<(&str, String, Flag)>> = LazyLock::new(|| {
    let flags = config::flags().into_iter();
    flags.map(|(name, flag)| (name, name.replace('_', "-"), flag)).collect()
});

/// The settings that the flags give.
#[derive(Clone, Debug, Default)]
pub(crate) struct NodeFlags(pub(super) RawSettings);

impl Args for NodeFlags {
    fn group_id() -> Option<Id> {
        Some(GROUP.into())
    }

    fn augment_args(command: Command) -> Command {
        let group = ArgGroup::new(GROUP).multiple(true).args(FLAGS.iter().map(|(name, ..)| *name));
        command.group(group).args(FLAGS.iter().map(|(name, long, flag)| argument(name, long, flag)))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for NodeFlags {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut flags = Self::default();
        flags.update_from_arg_matches(matches)?;
        Ok(flags)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        for (name, _, flag) in FLAGS.iter() {
            if flag.value_name.is_none() {
                if matches.get_flag(name) {
                    self.0.set(name, ON.into());
                }
            } else if let Some(values) = matches.get_many::<String>(name) {
                match RawSettings::is_list(name) {
                    true => self.0.set_list(name, values.cloned().collect()),
                    false => self.0.set(name, values.cloned().collect()),
                };
            }
        }
        Ok(())
    }
}

fn argument(name: &'static str, long: &'static str, flag: &Flag) -> Arg {
    let argument = Arg::new(name).long(long).visible_aliases(flag.visible_alias).help(flag.help);
    let Some(value_name) = flag.value_name else { return argument.action(ArgAction::SetTrue) };
    let argument = argument.value_name(value_name);
    if RawSettings::is_list(name) {
        argument.action(ArgAction::Append).value_delimiter(',')
    } else if flag.is_value_optional {
        argument.num_args(0..=1).default_missing_value(ON)
    } else {
        argument
    }
}
