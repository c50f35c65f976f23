//! The next step for the operator of a stopped node, with complete commands. Every command prints it
//! from [`Guide::next`], so that none contradicts another.

use std::fmt;

use bitcraps_api::user_text::line;
use bitcraps_protocol::block::Height;

use super::advice::{Advice, Remedy};
use super::facts::{Facts, Journal, Unreadable};
use super::inspect::is_founder;
use super::step::{Argument, Command, Purpose, RestoreMode, StartCommand};
use super::words::Shell;
use super::{
    ExistingKey, Key, Message, Move, Problem, Restorer, Start, is_game, markers, privacy_problem,
    set_aside, stored_addresses,
};
use crate::backup::location::{is_decided, remembered};
use crate::backup::{Backup, Target, Unusable};
use crate::data_dir::{DataDir, layout};
use crate::digits::grouped;
use crate::journal::{self, Origin};
use crate::{Identity, host_options};

/// The advice for a sole validator's first start after a restore.
pub const ASK_FRIENDS: &str = "If friends play on their own nodes, ask them to start these now: for \
    20 seconds, the game takes back any later blocks that they have.";

/// A data directory, with the settings of the command that examines it.
#[derive(Clone, Debug)]
pub struct Guide<'a> {
    /// The data directory.
    pub data_dir: &'a DataDir,
    /// The target of `--backup`, or of that setting.
    pub backup: Option<&'a dyn Target>,
    /// The value of `--backup`, or `off` from any setting, which a printed start repeats.
    pub backup_flag: Option<String>,
    /// The value of `--peers`, which a printed start repeats.
    pub peers_flag: Option<String>,
    /// The whole command, quoted and without `--accept-lost-journal`, if it is `host`.
    pub typed_host: Option<String>,
    /// Whether the settings name peers.
    pub has_peers: bool,
    /// Whether the node is isolated, which a printed start must keep it.
    pub is_isolated: bool,
    /// Whether a trial node replays the journal. A command that starts a node from it needs none.
    pub replays: bool,
    /// The current time, in Unix seconds.
    pub now: u64,
    /// The notation of commands.
    pub shell: Shell,
}

/// The condition of a stopped node and its next step. It displays without the warnings.
#[derive(Debug)]
pub struct Notice {
    /// The facts that do not change the next step.
    pub warnings: Vec<Message>,
    /// The reason not to start, if there is one.
    pub diagnosis: Option<Diagnosis>,
    /// The next step, with its alternatives.
    pub steps: Message,
}

/// A reason not to start.
#[derive(Clone, Debug)]
pub struct Diagnosis {
    /// Its kind.
    pub problem: Problem,
    /// Its description, with the effect of a restore.
    pub description: Message,
}

impl Guide<'_> {
    /// Chooses the next step from the data directory and its backups. It changes nothing.
    pub fn next(&self, key: Key<'_>) -> Result<Notice, Unusable> {
        Ok(self.notice(&self.advise(key)?, None))
    }

    /// Returns whether the directory has a game, or may be waiting for one. Other nodes get their
    /// blocks back from the network. Unlike [`next`](Self::next), it is quick.
    pub fn may_have_game(&self) -> bool {
        let data_dir = self.data_dir;
        let directory = journal::directory(data_dir.directory());
        let founder_has_lost_all = || {
            let genesis = data_dir.genesis().ok()?;
            let peer = Identity::outside(data_dir.directory()).ok()??.address.peer;
            let origin = Origin { network: genesis.network(), peer };
            Some(
                is_founder(&genesis, peer)
                    && journal::highest_block(&directory, origin).ok()? == Height(0)
                    && Journal::read(data_dir, &genesis, origin).ok()?.problem? != Problem::Damaged,
            )
        };
        // The record outlasts the loss of a game's local backups.
        let has_own_target = || {
            let has_others = data_dir.genesis().is_ok_and(|genesis| genesis.validators.len() > 1);
            remembered(data_dir).is_some() && !has_others
        };
        is_game(data_dir)
            || Move::of(data_dir).is_some()
            || set_aside::is_interrupted(data_dir)
            || has_own_target()
            || privacy_problem(data_dir).is_some()
            || !data_dir.has_genesis() && journal::is_unused(&directory).unwrap_or_default()
            || founder_has_lost_all().unwrap_or_default()
    }

    /// Returns the warnings that also apply while the node runs. It does not read the journal.
    pub fn reminders(&self) -> Vec<Message> {
        self.key_warning().map(Message::from).into_iter().chain(self.sibling_warnings()).collect()
    }

    /// Returns the step for a forgotten passphrase.
    pub fn locked_out(&self) -> Message {
        self.shell.step(Purpose::ReplacePassphrase, Command::ImportKey(ExistingKey::Replace))
    }

    /// Returns the step for an identity file that is damaged.
    pub fn damaged_identity(&self) -> Message {
        self.shell.step(Purpose::ReplaceIdentity, Command::ImportKey(ExistingKey::Replace))
    }

    /// Returns the error of a command that needs the identity to read backups, and finds none.
    pub fn missing_identity(&self) -> Message {
        let cause = format!(
            "there is no identity in {}, and only the identity that created a backup can decrypt it.",
            self.home()
        );
        Message::from(cause)
            .and(self.shell.step(Purpose::ImportKey, Command::ImportKey(ExistingKey::Keep)))
            .and(self.repeat_set_aside())
    }

    fn repeat_set_aside(&self) -> Message {
        let repeat = "Or, as a --set-aside was interrupted, repeat that command without --dry-run.";
        set_aside::is_interrupted(self.data_dir).then_some(repeat).into()
    }

    /// Returns the steps that bring the game back from `place` after the loss of its directory.
    pub fn after_loss(&self, place: &str) -> String {
        self.steps_after_loss(place).to_string()
    }

    pub(super) fn steps_after_loss(&self, place: &str) -> Message {
        let source = Argument::Target(markers::full_place(place));
        self.shell
            .step(Purpose::ImportKeyAfterLoss, Command::ImportKey(ExistingKey::Keep))
            .and(self.shell.restore_step(Purpose::ThenRestore, source))
    }

    /// Returns the step that restores the game from `place`.
    pub fn restore_from(&self, place: &str) -> Message {
        self.shell.restore_step(Purpose::Restore, Argument::Target(place.into()))
    }

    pub(super) fn advise(&self, key: Key<'_>) -> Result<Advice, Unusable> {
        Restorer::new(self.data_dir, self.backup, self.now)
            .survey(key, self.replays)
            .map(Advice::of)
    }

    /// Turns `advice` into steps. `source` is the place from which this command has restored.
    pub(super) fn notice(&self, advice: &Advice, source: Option<&str>) -> Notice {
        let unreadable = &advice.survey.facts.unreadable;
        let describe = |problem| match (problem, &advice.remedy, &advice.survey.facts.effect) {
            (_, Remedy::FixFiles, _) => "a file of the game cannot be read.".into(),
            (Problem::NoKeys, ..) if unreadable.contains_key(layout::NETWORK_KEYS) => {
                "the game's network keys cannot be read. They may be newer than the backups, so \
                 check their permissions before you restore them."
                    .into()
            }
            (Problem::PrivacyUnknown | Problem::UnreadableState, ..) => {
                format!("{problem}.").into()
            }
            (Problem::NoNetwork | Problem::NotRestored, ..) => {
                format!("the data directory {} {problem}.", self.home()).into()
            }
            (_, Remedy::FindBackup, _) => {
                format!("{problem}, and no usable backup was found.").into()
            }
            (_, _, Some(effect)) => {
                self.shell.effect(&format!("{problem}. A restore returns"), effect)
            }
            (_, _, None) => format!("{problem}.").into(),
        };
        // A restore that mends another problem may also bring the keys.
        let problem = advice.problem.or_else(|| privacy_problem(self.data_dir));
        let diagnosis =
            problem.map(|problem| Diagnosis { problem, description: describe(problem) });
        let mut warnings = self.findings(advice);
        warnings.extend(self.reminders());
        let steps = self.steps(advice, source).and(self.repeat_set_aside());
        Notice { warnings, diagnosis, steps }
    }

    /// Returns the warnings about the backups.
    pub(super) fn findings(&self, advice: &Advice) -> Vec<Message> {
        let Advice { survey, .. } = advice;
        let stray = survey.stray.iter().map(|(place, backup)| self.stray_warning(place, backup));
        let other = survey.other_game.iter().map(|other| self.other_game(other));
        let mut warnings = survey.facts.uncompared_warnings();
        // Otherwise they are the next step.
        if advice.remedy != Remedy::FixFiles {
            warnings.extend(survey.facts.unreadable.values().map(Unreadable::advice));
        }
        warnings.into_iter().chain(stray).chain(other).collect()
    }

    pub(super) fn stray_warning(&self, place: &str, backup: &Backup) -> Message {
        let switch = |dry_run| Command::RestoreBackup {
            place: place.into(),
            name: backup.name.clone(),
            replace: true,
            dry_run,
        };
        let text = format!(
            "{} has blocks that the game lacks: a backup up to block {} is of another branch of this \
             game. Two branches cannot be combined.",
            line(place),
            grouped(backup.newest.0),
        );
        Message::from(text)
            .and(self.shell.step(Purpose::PreviewOtherBranch, switch(true)))
            .and(self.shell.step(Purpose::SwitchBranch, switch(false)))
    }

    fn steps(&self, advice: &Advice, source: Option<&str>) -> Message {
        let step = |purpose, command| self.shell.step(purpose, command);
        match (&advice.remedy, advice.problem) {
            (Remedy::Start(_), Some(Problem::NoNetwork)) => {
                step(Purpose::PlayWithBots, Command::Practice)
                    .and(step(Purpose::JoinFriends, Command::Join))
                    .and(step(Purpose::SetUpValidators, Command::NewNetwork))
                    .and(self.import_step(Purpose::RestoreAnyGame))
            }
            (Remedy::Start(start), _) => self.start_steps(advice, *start, source),
            (Remedy::Restore(Some(place)), _) => self.restore_from(place),
            (Remedy::Restore(None), _) => self.shell.restore_step(Purpose::Restore, Argument::None),
            (Remedy::FindBackup, problem) => self.search_steps(problem),
            (Remedy::FixFiles, _) => {
                advice.survey.facts.unreadable.values().map(Unreadable::advice).collect()
            }
            (Remedy::ImportKey, Some(Problem::OtherKey)) => self.restore_other_key(),
            (Remedy::ImportKey, _) => {
                step(Purpose::ImportKey, Command::ImportKey(ExistingKey::Keep))
            }
            (Remedy::ImportGame, Some(Problem::Moved(Move::Exported))) => {
                step(Purpose::MoveBack, Command::ImportGame)
                    .and(self.take_back_steps(Purpose::TakeBackExport, source))
            }
            (Remedy::ImportGame, _) => {
                let mut steps = step(Purpose::RepeatImport, Command::ImportGame);
                if Move::can_take_back(self.data_dir) {
                    steps.push(self.take_back_steps(Purpose::TakeBackImport, source));
                }
                steps
            }
        }
    }

    /// Returns the way to end a move without an exported file.
    fn take_back_steps(&self, purpose: Purpose, source: Option<&str>) -> Message {
        match source.map(str::to_owned).or_else(|| self.known_target()) {
            Some(place) => self.take_back_step(purpose, Argument::Target(place)),
            None => self
                .take_back_step(purpose, Argument::AnyTarget)
                .and(self.take_back_step(Purpose::GiveUpLaterNights, Argument::None)),
        }
    }

    pub(super) fn take_back_step(&self, purpose: Purpose, source: Argument) -> Message {
        self.shell.step(purpose, Command::RestoreGame(source, RestoreMode::TakeBack))
    }

    fn start_steps(&self, advice: &Advice, start: Start, source: Option<&str>) -> Message {
        let voteless = advice.survey.facts.journal.voteless;
        let validators = voteless.and_then(|role| role.validators);
        let mut steps = Message::from(validators.map(|count| match count {
            1 => ASK_FRIENDS,
            _ if start.accepts_loss => {
                "Make sure that the other validators are online, and that this key runs nowhere \
                 else."
            }
            _ => "This validator votes once its peers have reported how far it had voted.",
        }));
        let mut command = self.start_command(start, source);
        if command.backup.is_none()
            && self.backup.is_none()
            && let Some(place) = remembered(self.data_dir)
            && markers::is_absent(&place)
        {
            steps.push(format!("Connect the disk with {} first.", line(&place)));
        }
        let has_peers = self.has_peers || command.peers.is_some();
        // A restored node that cannot make blocks alone has to find the others.
        let needs_peers = voteless.is_some_and(|role| !role.is_sole());
        if needs_peers && !has_peers && stored_addresses(self.data_dir).is_empty() {
            steps.push(
                "No other node's address is known. Name one with --peers, unless it is on this \
                 local network.",
            );
            command.peers = Some("HOST:PORT".into());
        }
        if privacy_problem(self.data_dir).is_some() {
            steps = self.privacy_steps(steps, command);
        } else {
            steps.push(self.shell.step(Purpose::Continue, Command::Start(command)));
        }
        // A `host` in an empty directory founds such a game, also by mistake.
        if start.hosts
            && validators.is_none()
            && (self.known_target().is_none() || set_aside::is_unjoined(self.data_dir))
        {
            steps.push(self.import_step(Purpose::LeaveWrongGame));
        }
        steps
    }

    /// Returns the ways out if no known backup is usable.
    fn search_steps(&self, problem: Option<Problem>) -> Message {
        let restore = |purpose, source| self.shell.restore_step(purpose, source);
        let unread = self.known_target().filter(|place| {
            markers::is_absent(place) || markers::is_bucket(place) && self.backup.is_none()
        });
        let connect =
            unread.map(|disk| restore(Purpose::ConnectDisk(disk.clone()), Argument::Target(disk)));
        let node = |purpose, accepts_loss| {
            self.start_step(purpose, Start { hosts: false, accepts_loss }, None)
        };
        let last_resorts = match problem {
            Some(Problem::NotRestored) => {
                let start = Start { hosts: true, accepts_loss: true };
                let begin = match self.typed_command(start) {
                    Some(typed) => self.shell.step(Purpose::BeginNewGame, Command::Start(typed)),
                    None => self.start_step(Purpose::BeginNewGameWithOptions, start, None),
                };
                self.shell.step(Purpose::RejoinAsGuest, Command::Join).and(begin)
            }
            Some(Problem::NoGenesis) => {
                let home = self.home();
                format!("Otherwise, copy the file `genesis` from a player's node to {home}.").into()
            }
            Some(Problem::Damaged) => self.shell.step(Purpose::SetJournalAside, Command::Repair),
            // Such a start would be refused.
            _ if privacy_problem(self.data_dir).is_some() => Message::default(),
            _ => node(Purpose::FetchFromPeers, false).and(node(Purpose::GiveUpChips, true)),
        };
        let purpose = if problem == Some(Problem::NotRestored) {
            Purpose::RestoreHostedGame
        } else {
            Purpose::NameOtherSource
        };
        Message::from(connect)
            .and(restore(purpose, Argument::AnyTarget))
            .and(restore(Purpose::AskFriend, Argument::Friend))
            .and(last_resorts)
    }

    /// Returns the warning about network keys that a restore has moved aside.
    fn key_warning(&self) -> Option<String> {
        self.data_dir.has_unreadable_keys().then(|| {
            let advice = if self.data_dir.awaits_restored_keys() {
                "It was interrupted: repeat it, and do not delete that file"
            } else {
                "If they are newer than the backups, move them back; otherwise delete that file"
            };
            format!(
                "a restore could not read the network's keys, and moved them to `{}` in {}. \
                 {advice}.",
                layout::UNREADABLE_KEYS,
                self.home()
            )
        })
    }

    /// Returns the ways to start a game that has a [`privacy_problem`]: with its keys, or as a public
    /// one with the options of `command`, after the `notes` for that start.
    pub(super) fn privacy_steps(&self, notes: Message, mut command: StartCommand) -> Message {
        let problem = privacy_problem(self.data_dir);
        let is_private = problem == Some(Problem::NoKeys);
        let is_guest = !command.start.hosts && !is_game(self.data_dir);
        if is_guest && problem != Some(Problem::PrivacyUnknown) {
            let copy =
                format!("Or copy the file `network-keys` from another node to {}.", self.home());
            let restore = self.shell.restore_step(Purpose::FindFiles, Argument::AnyTarget);
            return restore.and(self.shell.step(Purpose::JoinAgain, Command::Join)).and(copy);
        }
        command.start.hosts = true;
        command.options.push("--public".into());
        let purpose = if is_private { Purpose::GiveUpPrivacy } else { Purpose::ContinueIfPublic };
        self.privacy_remedies().and(notes).and(self.shell.step(purpose, Command::Start(command)))
    }

    pub(super) fn privacy_remedies(&self) -> Message {
        self.shell
            .restore_step(Purpose::FindFiles, Argument::AnyTarget)
            .and(self.shell.restore_step(Purpose::UsePrivateLink, Argument::Link))
    }

    pub(super) fn start_step(
        &self,
        purpose: Purpose,
        start: Start,
        source: Option<&str>,
    ) -> Message {
        self.shell.step(purpose, Command::Start(self.start_command(start, source)))
    }

    /// Returns a start with the options of the last `host`. This command's own settings win.
    pub(super) fn start_command(&self, start: Start, source: Option<&str>) -> StartCommand {
        let stored = if start.hosts { host_options::read(self.data_dir) } else { Vec::new() };
        let (peers, others): (Vec<_>, Vec<_>) =
            stored.into_iter().partition(|option| option.flag == "peers");
        let peers: Vec<_> = peers.into_iter().filter_map(|option| option.value).collect();
        let peers = (!self.has_peers && !peers.is_empty()).then(|| peers.join(","));
        StartCommand {
            start,
            typed: None,
            options: others
                .iter()
                .flat_map(|option| option.words(self.data_dir))
                .chain(self.is_isolated.then(|| "--isolated".into()))
                .collect(),
            backup: self.backup_flag.clone().or_else(|| self.replacement_target(source?)),
            peers: self.peers_flag.clone().or(peers),
        }
    }

    /// Returns this command, if it is `host`.
    fn typed_command(&self, start: Start) -> Option<StartCommand> {
        let typed = Some(self.typed_host.clone()?);
        Some(StartCommand { start, typed, options: Vec::new(), backup: None, peers: None })
    }

    /// Returns the `source` of a restore as the target that a start should name, unless the game
    /// has one that works, or wants none. The disk may be mounted elsewhere now.
    fn replacement_target(&self, source: &str) -> Option<String> {
        let is_settled = match remembered(self.data_dir) {
            Some(last) => markers::is_present(&last),
            None => is_decided(self.data_dir),
        };
        let is_kept = is_settled || self.backup.is_some();
        (!is_kept && !markers::is_local(self.data_dir, source)).then(|| markers::full_place(source))
    }

    pub(super) fn known_target(&self) -> Option<String> {
        self.backup.map(|target| target.place()).or_else(|| remembered(self.data_dir))
    }

    pub(super) fn home(&self) -> String {
        line(&self.data_dir.directory().to_string_lossy())
    }
}

impl Facts {
    pub(super) fn uncompared_warnings(&self) -> Vec<Message> {
        let warning = |error| format!("cannot compare the game with its backups: {error}").into();
        self.uncompared.iter().map(warning).collect()
    }
}

impl Unreadable {
    pub(super) fn advice(&self) -> Message {
        format!("{}; check its permissions", self.error).into()
    }
}

impl Notice {
    /// Returns the kind of the reason not to start, if there is one.
    pub fn problem(&self) -> Option<Problem> {
        self.diagnosis.as_ref().map(|diagnosis| diagnosis.problem)
    }

    /// Returns the diagnosis and the steps.
    pub(super) fn message(&self) -> Message {
        Message::from(self.diagnosis.clone().map(|found| found.description)).and(self.steps.clone())
    }
}

impl fmt::Display for Notice {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.message().fmt(formatter)
    }
}
