//! Formats commands and the effect of a restore for the operator's terminal.

use std::path::PathBuf;

use bitcraps_api::user_text::line;
use bitcraps_protocol::time::BlockTime;

use super::Effect;

/// The notation of commands and times on the operator's computer.
#[derive(Clone, Debug)]
pub struct Shell {
    /// The words that run this program, already quoted.
    pub program: String,
    /// The value of `--data-dir`, if commands need it.
    pub data_dir: Option<PathBuf>,
    /// Quotes an argument.
    pub quote: fn(&str) -> String,
    /// Formats the time of a block.
    pub time: fn(BlockTime) -> String,
}

impl Shell {
    /// Returns the command with these `arguments`, which are already quoted.
    pub fn command(&self, arguments: &str) -> String {
        let data_dir = self.data_dir.as_ref().map(|path| path.to_string_lossy());
        format!("{}{} {arguments}", self.program, self.flag("--data-dir", data_dir.as_deref()))
    }

    /// Returns a flag with a leading space, or nothing if it has no `value`.
    pub(super) fn flag(&self, name: &str, value: Option<&str>) -> String {
        let Some(value) = value else { return String::new() };
        // As a word of its own, it would be read as another flag.
        let separator = if value.starts_with('-') { '=' } else { ' ' };
        format!(" {name}{separator}{}", (self.quote)(value))
    }

    /// Returns the command that replaces the journal with the backup `name`.
    pub(super) fn switch_command(&self, place: &str, name: &str) -> String {
        let target = self.flag("--target", Some(place));
        self.command(&format!("backup restore --replace{target} {}", (self.quote)(name)))
    }

    /// Describes the state to which a restore returns, as the rest of a sentence.
    pub(super) fn effect(&self, effect: &Effect) -> String {
        let lost = match effect.lost_blocks {
            0 => "No later block is known; any bets and payments after that time are lost".into(),
            blocks => format!(
                "Bets and payments after that time are lost (final blocks: at least {})",
                grouped(blocks)
            ),
        };
        let kept = effect.aside.as_ref().map(|path| line(&path.to_string_lossy()));
        let kept = kept.map(|path| format!(" The old journal is kept in {path}."));
        let other = effect.other_branch.as_ref().map(|(place, name)| {
            format!(
                " The game was last played on another, lower branch, which this undoes. To keep \
                 that one instead, run `{}`.",
                self.switch_command(place, name)
            )
        });
        let notes: String = kept.into_iter().chain(other).collect();
        let time = (self.time)(effect.time);
        format!("to block {} of {time}. {lost}.{notes}", grouped(effect.height.0))
    }
}

/// Formats a number with commas between its thousands.
pub fn grouped(number: u64) -> String {
    let digits = number.to_string();
    let mut text = String::new();
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}
