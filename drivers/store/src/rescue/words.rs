//! Renders steps, and the effect of a restore, for the operator's terminal.
//!
//! A command ends its line, after a colon. Words in capitals stand for values that only the operator
//! knows.

use std::borrow::Cow;
use std::fmt;
use std::path::PathBuf;

use bitcraps_api::user_text::line;
use bitcraps_protocol::time::BlockTime;

use super::step::{Argument, Command, Line, Purpose, RestoreMode, StartCommand};
use super::{Effect, ExistingKey, Message};
use crate::data_dir::PRACTICE;
use crate::digits::grouped;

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
    fn flag(&self, name: &str, value: Option<&str>) -> String {
        let Some(value) = value else { return String::new() };
        // As a word of its own, it would be read as another flag.
        let separator = if value.starts_with('-') { '=' } else { ' ' };
        format!(" {name}{separator}{}", (self.quote)(value))
    }

    pub(super) fn render(&self, command: &Command) -> String {
        let target = |place: &str| self.flag("--target", Some(place));
        let arguments: Cow<'_, str> = match command {
            Command::Start(start) => return self.render_start(start),
            Command::Status => "status".into(),
            Command::Practice if self.data_dir.is_some() => "host --bots 3 --open".into(),
            Command::Practice => PRACTICE.into(),
            Command::Join => "join TICKET".into(),
            Command::NewNetwork => "network new --help".into(),
            Command::ImportKey(ExistingKey::Keep) => "key import".into(),
            Command::ImportKey(ExistingKey::Replace) => "key import --replace".into(),
            Command::ImportKey(ExistingKey::SetAside) => "key import --set-aside".into(),
            Command::RestoreGame(source, mode) => {
                let mode = match mode {
                    RestoreMode::Plain => "",
                    RestoreMode::TakeBack => " --take-back",
                    RestoreMode::SetAside => " --set-aside",
                };
                let source = match source {
                    Argument::None => "",
                    Argument::Target(place) => &target(place),
                    Argument::AnyTarget => " --target DIR",
                    Argument::Link => " --link LINK",
                    Argument::Friend => " --link LINK --peers HOST:PORT",
                };
                format!("game restore{mode}{source}").into()
            }
            Command::RestoreBackup { place, name, replace, dry_run } => {
                let replace = if *replace { " --replace" } else { "" };
                let dry_run = if *dry_run { " --dry-run" } else { "" };
                let name = (self.quote)(name);
                format!("backup restore{replace}{} {name}{dry_run}", target(place)).into()
            }
            Command::ImportGame => "game import FILE".into(),
            Command::Repair => "store repair".into(),
        };
        self.command(&arguments)
    }

    fn render_start(&self, command: &StartCommand) -> String {
        let StartCommand { start, typed, options, backup, peers } = command;
        let consent = if start.accepts_loss { " --accept-lost-journal" } else { "" };
        let mut text = typed.clone().map(|typed| typed + consent).unwrap_or_else(|| {
            let name = self.command(if start.hosts { "host" } else { "node" }) + consent;
            options.iter().fold(name, |text, word| format!("{text} {}", (self.quote)(word)))
        });
        text += &self.flag("--backup", backup.as_deref());
        text += &self.flag("--peers", peers.as_deref());
        text
    }

    /// Describes the state to which a restore returns, in a sentence that begins with `opening`.
    pub(super) fn effect(&self, opening: &str, effect: &Effect) -> Message {
        let lost = match effect.lost_blocks {
            0 => "No later block is known; any bets and payments after that time are lost".into(),
            blocks => format!(
                "Bets and payments after that time are lost (final blocks: at least {})",
                grouped(blocks)
            ),
        };
        let kept = effect.aside.as_ref().map(|path| line(&path.to_string_lossy()));
        let kept = kept.map(|path| format!(" The old journal is kept in {path}."));
        let other = effect.other_branch.clone().map(|(place, name)| {
            let switch = Command::RestoreBackup { place, name, replace: true, dry_run: false };
            Message::from("The backups also have a longer branch, which the game has left.")
                .and(self.step(Purpose::SwitchBranch, switch))
        });
        let (height, time) = (grouped(effect.height.0), (self.time)(effect.time));
        let kept = kept.unwrap_or_default();
        Message::from(format!("{opening} to block {height} of {time}. {lost}.{kept}")).and(other)
    }
}

impl fmt::Display for Message {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lines = self.0.iter().map(|line| match line {
            Line::Text(text) => text.clone(),
            Line::Step(step) => format!("{}: {}", step.purpose, step.shell.render(&step.command)),
        });
        formatter.write_str(&lines.collect::<Vec<_>>().join("\n"))
    }
}

/// Messages are equal if they read the same.
impl PartialEq for Message {
    fn eq(&self, other: &Self) -> bool {
        self.to_string() == other.to_string()
    }
}

impl fmt::Display for Purpose {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = match self {
            Self::PlayWithBots => "  to play with bots",
            Self::JoinFriends => "  to join friends",
            Self::SetUpValidators => "  to set up several validators",
            Self::RestoreAnyGame => "  to restore a game from its backups",
            Self::RestoreHostedGame => {
                "If it hosted a game, name its backups, old data directory or export"
            }
            Self::RejoinAsGuest => "If it played in another's game",
            Self::BeginNewGame => "Otherwise, begin a new game with",
            Self::BeginNewGameWithOptions => {
                "Otherwise, begin a new game, adding options such as --public"
            }
            Self::Continue => "Continue with",
            Self::ContinueIfPublic => "If the game was public, continue with",
            Self::KeepOlderState => "Otherwise, keep this older state with",
            Self::SeeNextStep => "For the next step, run",
            Self::Restore => "Restore it with",
            Self::ThenRestore => "Then restore the game with",
            Self::NameSource => "Name the game's backups, old data directory or export",
            Self::NameOtherSource => "If there is a backup elsewhere, name its folder",
            Self::UseLocalBackups => "To use only the local backups",
            Self::AskFriend => "Without a backup, a friend's own node can return the game",
            Self::FetchFromPeers => "If other nodes have the blocks, fetch them with",
            Self::SetJournalAside => "Otherwise, set the damaged journal aside with",
            Self::GiveUpChips => "Otherwise, give up any chips and begin again with",
            Self::PreviewOtherBranch => "See what switching to it would lose with",
            Self::SwitchBranch => "To switch to that branch",
            Self::ImportKey => "Restore it from its recovery phrase with",
            Self::ImportKeyAfterLoss => "After a loss, enter the phrase with",
            Self::ReplacePassphrase => "If the passphrase is forgotten, use the recovery phrase",
            Self::ReplaceIdentity => "Without a copy, replace it from the recovery phrase with",
            Self::FindFiles => {
                "To get its keys, link and nights back, name the folder with its backups and any \
                 `.files`"
            }
            Self::UsePrivateLink => "Or use any guest's copy of its last private link",
            Self::JoinAgain => "Or ask a member for a new ticket",
            Self::GiveUpPrivacy => "If its keys are lost for good, make the game public with",
            Self::LeaveWrongGame => "If this is not the game that you want, restore yours",
            Self::ImportOtherKey => {
                "If that is the game that you want, enter its recovery phrase with"
            }
            Self::RestoreOtherGame => "If that is the game that you want, restore it with",
            Self::UseOtherDirectory => "If that is the game that you want, it has a directory",
            Self::SetGameAside => {
                "Nobody has joined its game. To set both aside, and import yours here"
            }
            Self::ImportElsewhere => "Import yours into a new directory with",
            Self::UseImportedKey => "Yours is already imported. See",
            Self::MoveBack => "To move it back, export it there, and import that new file with",
            Self::RepeatImport => "Repeat it with the same file",
            Self::TakeBackExport => {
                "If that computer is lost, or will never run the game, take it back with"
            }
            Self::TakeBackImport => {
                "If that file is lost or outdated, and no other computer will run the game, take \
                 it back with"
            }
            Self::NameLaterBackups => "Name the folder with the other computer's backups",
            Self::GiveUpLaterNights => {
                "If it made no backups, give up any nights played there with"
            }
            Self::ChooseBranch(height, time) => {
                &format!("For the one up to block {}, backed up on {time}", grouped(height.0))
            }
            Self::ConnectDisk(place) => {
                &format!("Connect {}, and restore the game with", line(place))
            }
        };
        formatter.write_str(text)
    }
}
