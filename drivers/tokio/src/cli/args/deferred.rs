//! Adds the arguments of the commands that a command line names. Adding those of all commands would
//! take longer than most of them run, so their enums have clap's `defer`.
//!
//! Clap would add them while it parses. That is too late to adjust them, puts them after the global
//! options in the help, and replaces a command's description with the comment on its arguments.

use clap::{Arg, Command};

/// Adds the arguments of the commands for which `is_wanted` holds, as it does for their parents,
/// and passes each such command to `finish` with its path, such as `table show`.
pub(crate) fn expand(
    root: Command,
    is_wanted: &dyn Fn(&str) -> bool,
    finish: &dyn Fn(&str, Command) -> Command,
) -> Command {
    let globals = root.get_arguments().filter(|option| option.is_global_set()).cloned().collect();
    Expansion { globals, is_wanted, finish }.below("", root)
}

struct Expansion<'a> {
    globals: Vec<Arg>,
    is_wanted: &'a dyn Fn(&str) -> bool,
    finish: &'a dyn Fn(&str, Command) -> Command,
}

impl Expansion<'_> {
    fn below(&self, prefix: &str, mut parent: Command) -> Command {
        for command in parent.get_subcommands_mut() {
            if (self.is_wanted)(command.get_name()) {
                let path = format!("{prefix}{}", command.get_name());
                let taken = std::mem::take(command);
                *command = match taken.has_subcommands() {
                    true => self.below(&format!("{path} "), taken),
                    false => (self.finish)(&path, self.with_arguments(taken)),
                };
            }
        }
        parent
    }

    fn with_arguments(&self, command: Command) -> Command {
        // The enum is not deferred.
        if command.get_arguments().next().is_some() {
            return command;
        }
        // Only building runs the deferred code, and its assertions look up conflicts with `--json`.
        let with_globals = command.clone().disable_help_flag(true).args(&self.globals);
        let mut built = with_globals.next_display_order(0);
        built.build();
        let own = built.get_arguments().filter(|argument| !argument.is_global_set());
        command.defer(|command| command).args(own).groups(built.get_groups())
    }
}
