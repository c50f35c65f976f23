//! Advice as data: sentences, and the commands that the operator can run next. Only
//! [`words`](super::words) turns a step into text.

use bitcraps_protocol::block::Height;

use super::{Shell, Start};

/// The lines of one piece of advice. Its steps are alternatives, the best first, except that
/// `Purpose::ThenRestore` continues the step before it.
#[derive(Clone, Debug, Default)]
pub struct Message(pub(super) Vec<Line>);

#[derive(Clone, Debug)]
pub(super) enum Line {
    Text(String),
    Step(Box<Step>),
}

/// A command, and the reason to run it.
#[derive(Clone, Debug)]
pub(super) struct Step {
    pub(super) purpose: Purpose,
    /// The notation, which includes the command's data directory.
    pub(super) shell: Shell,
    pub(super) command: Command,
}

/// The goal of a step, or the condition under which it applies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    // In a new data directory.
    PlayWithBots,
    JoinFriends,
    SetUpValidators,
    RestoreAnyGame,
    RestoreHostedGame,
    RejoinAsGuest,
    BeginNewGame,
    BeginNewGameWithOptions,

    // Starting.
    Continue,
    ContinueIfPublic,
    KeepOlderState,
    SeeNextStep,

    // Finding blocks.
    Restore,
    ThenRestore,
    ConnectDisk(String),
    NameSource,
    NameOtherSource,
    UseLocalBackups,
    AskFriend,
    FetchFromPeers,
    SetJournalAside,
    GiveUpChips,
    PreviewOtherBranch,
    SwitchBranch,
    ChooseBranch(Height, String),

    // Finding keys.
    ImportKey,
    ImportKeyAfterLoss,
    ReplacePassphrase,
    ReplaceIdentity,
    FindFiles,
    UsePrivateLink,
    JoinAgain,
    GiveUpPrivacy,

    // In the directory of another game.
    LeaveWrongGame,
    ImportOtherKey,
    RestoreOtherGame,
    UseOtherDirectory,
    SetGameAside,
    ImportElsewhere,
    UseImportedKey,

    // Moving.
    MoveBack,
    RepeatImport,
    TakeBackExport,
    TakeBackImport,
    NameLaterBackups,
    GiveUpLaterNights,
}

/// A command of `bitcraps`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Command {
    Status,
    Start(StartCommand),
    Practice,
    Join,
    NewNetwork,
    ImportKey(ExistingKey),
    RestoreGame(Argument, RestoreMode),
    RestoreBackup { place: String, name: String, replace: bool, dry_run: bool },
    ImportGame,
    Repair,
}

/// `host` or `node`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct StartCommand {
    pub(super) start: Start,
    /// The quoted command that the operator has typed, which replaces the program and `options`.
    pub(super) typed: Option<String>,
    /// The unquoted options of the last `host`.
    pub(super) options: Vec<String>,
    pub(super) backup: Option<String>,
    pub(super) peers: Option<String>,
}

/// The handling of an existing identity in `key import`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExistingKey {
    /// It refuses.
    Keep,
    /// It replaces the same key's passphrase, or a damaged file.
    Replace,
    /// It sets the key aside with its game, if nobody has joined that.
    SetAside,
}

/// The source of `game restore`. Except for a `Target`, only the operator knows its value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Argument {
    None,
    Target(String),
    AnyTarget,
    Link,
    Friend,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RestoreMode {
    Plain,
    TakeBack,
    SetAside,
}

impl Message {
    /// Appends the lines of `rest`.
    #[must_use]
    pub fn and(mut self, rest: impl Into<Self>) -> Self {
        self.push(rest);
        self
    }

    pub(super) fn push(&mut self, rest: impl Into<Self>) {
        self.0.extend(rest.into().0);
    }

    pub(super) fn steps(&self) -> impl Iterator<Item = &Step> {
        self.0.iter().filter_map(|line| match line {
            Line::Text(_) => None,
            Line::Step(step) => Some(&**step),
        })
    }

    /// Labels its first sentence, for a warning that is part of another message.
    pub(super) fn into_warning(mut self) -> Self {
        if let Some(Line::Text(text)) = self.0.first_mut() {
            text.insert_str(0, "warning: ");
        }
        self
    }
}

impl From<String> for Message {
    fn from(text: String) -> Self {
        Self(vec![Line::Text(text)])
    }
}

impl From<&str> for Message {
    fn from(text: &str) -> Self {
        text.to_owned().into()
    }
}

impl<T: Into<Self>> From<Option<T>> for Message {
    fn from(part: Option<T>) -> Self {
        part.map(Into::into).unwrap_or_default()
    }
}

impl FromIterator<Self> for Message {
    fn from_iter<I: IntoIterator<Item = Self>>(parts: I) -> Self {
        parts.into_iter().fold(Self::default(), Self::and)
    }
}

impl Shell {
    pub(super) fn step(&self, purpose: Purpose, command: Command) -> Message {
        Message(vec![Line::Step(Box::new(Step { purpose, shell: self.clone(), command }))])
    }

    /// Returns a step with a `game restore` that has no further flag.
    pub(super) fn restore_step(&self, purpose: Purpose, source: Argument) -> Message {
        self.step(purpose, Command::RestoreGame(source, RestoreMode::Plain))
    }
}
