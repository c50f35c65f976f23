//! The next step for the operator of a stopped node, with complete commands. Every command prints it
//! from [`Guide::next`], so that none contradicts another.
//!
//! A command ends its line, after a colon. The lines of a step are alternatives, the best first,
//! unless one begins with "Then". Words in capitals stand for values that only the operator knows.

use std::fmt;
use std::path::{Path, PathBuf};

use bitcraps_api::user_text::line;
use bitcraps_protocol::block::Height;
use bitcraps_protocol::identity::PeerId;

use super::advice::Advice;
use super::other_game::OtherGame;
use super::words::{Shell, grouped};
use super::{Key, Move, Problem, Site, Start, Step, highest_block, is_game, markers};
use crate::Identity;
use crate::backup::location::remembered;
use crate::backup::{self, Target, Unusable};
use crate::data_dir::{DataDir, PRACTICE, layout};
use crate::journal::{self, Origin};

/// The advice for a sole validator's first start after a restore.
pub const ASK_FRIENDS: &str = "If friends play on their own nodes, ask them to start these now: for \
    20 seconds, the game takes back any later blocks that they have.";

/// The files in which a node finds the addresses of others.
const ADDRESS_FILES: [&str; 3] = ["peers", "known-peers", "known-validators"];

/// The suffix of a data directory that the advice proposes beside an occupied one.
const SIBLING: &str = "-restored";

/// A data directory, with the settings of the command that examines it.
#[derive(Clone, Debug)]
pub struct Guide<'a> {
    /// The data directory.
    pub data_dir: &'a DataDir,
    /// The target of `--backup`, or of that setting.
    pub backup: Option<&'a dyn Target>,
    /// The command's flags that a printed start repeats, with their values.
    pub flags: Vec<(&'static str, String)>,
    /// The whole command, quoted and without `--accept-lost-journal`, if it is `host`.
    pub typed_host: Option<String>,
    /// Whether the settings name peers.
    pub has_peers: bool,
    /// The current time, in Unix seconds.
    pub now: u64,
    /// The notation of commands.
    pub shell: Shell,
}

/// The condition of a stopped node and its next step. It displays without the warnings.
#[derive(Debug)]
pub struct Notice {
    /// The facts that do not change the next step.
    pub warnings: Vec<String>,
    /// The reason not to start, if there is one.
    pub trouble: Option<Problem>,
    /// Its description.
    pub problem: Option<String>,
    /// The next step.
    pub step: String,
}

impl Guide<'_> {
    /// Chooses the next step from the data directory and its backups. It changes nothing.
    pub fn next(&self, key: Key<'_>) -> Result<Notice, Unusable> {
        Ok(self.notice(&self.site().advise(key)?, None))
    }

    /// Returns whether the directory has a game, or may be waiting for one. Other nodes get their
    /// blocks back from the network. Unlike [`next`](Self::next), it is quick.
    pub fn is_concerned(&self) -> bool {
        let data_dir = self.data_dir;
        let directory = journal::directory(data_dir.directory());
        let founder_has_lost_all = || {
            let genesis = data_dir.genesis().ok()?;
            let peer = Identity::outside(data_dir.directory()).ok()??.address.peer;
            let origin = Origin { network: genesis.network(), peer };
            Some(
                genesis.validators.iter().all(|card| card.address.peer == peer)
                    && highest_block(&directory, origin).ok()? == Height(0)
                    && Problem::of_journal(data_dir, &genesis, origin).ok()?? != Problem::Damaged,
            )
        };
        is_game(data_dir)
            || Move::of(data_dir).is_some()
            || remembered(data_dir).is_some()
            || markers::is_privacy_unknown(data_dir)
            || !data_dir.has_genesis() && journal::is_unused(&directory).unwrap_or_default()
            || founder_has_lost_all().unwrap_or_default()
    }

    /// Returns the warnings that also apply while the node runs. It does not read the journal.
    pub fn reminders(&self) -> Vec<String> {
        let skipped = markers::skipped_target(self.data_dir).map(|it| self.skipped_backups(&it));
        self.privacy_doubt().into_iter().chain(skipped).collect()
    }

    /// Returns the step for a forgotten passphrase.
    pub fn locked_out(&self) -> String {
        let command = self.shell.command("key import --replace");
        format!("If the passphrase is forgotten, use the recovery phrase: {command}")
    }

    /// Returns the step for an identity file that is damaged.
    pub fn damaged_identity(&self) -> String {
        let command = self.shell.command("key import --replace");
        format!("Without a copy, replace it from the recovery phrase with: {command}")
    }

    /// Returns the warning of a `backup create` without a target, if the game has had one.
    pub fn omitted_backup(&self) -> Option<String> {
        let place = self.omitted_target(None)?;
        Some(format!(
            "this backup stays in the data directory.\nTo write one to {} too: {}{}",
            line(&place),
            self.shell.command("backup create"),
            self.shell.flag("--target", Some(&place))
        ))
    }

    /// Returns the steps that bring the game back from `place` after the loss of its directory.
    pub fn after_loss(&self, place: &str) -> String {
        format!(
            "After a loss, enter the phrase with: {}\nThen restore the game with: {}",
            self.shell.command("key import"),
            self.restore_command(Some(&markers::full_place(place)))
        )
    }

    pub(super) fn site(&self) -> Site<'_> {
        Site::new(self.data_dir, self.backup, self.now)
    }

    /// Puts `advice` into words. `source` is the place from which this command has restored.
    pub(super) fn notice(&self, advice: &Advice, source: Option<&str>) -> Notice {
        let problem = advice.trouble.map(|trouble| match (trouble, &advice.step, &advice.effect) {
            (Problem::NoNetwork | Problem::NotRestored, ..) => {
                format!("the data directory {} {trouble}.", self.home())
            }
            (_, Step::FindBackup, _) => format!("{trouble}, and no usable backup was found."),
            (_, _, Some(effect)) => {
                format!("{trouble}. A restore returns {}", self.shell.effect(effect))
            }
            (_, _, None) => format!("{trouble}."),
        });
        let mut warnings = self.findings(advice);
        warnings.extend(self.reminders());
        Notice { warnings, trouble: advice.trouble, problem, step: self.step(advice, source) }
    }

    /// Returns the warnings about the backups.
    pub(super) fn findings(&self, advice: &Advice) -> Vec<String> {
        let unreachable = advice.unreachable.iter();
        let unreachable =
            unreachable.map(|error| format!("cannot compare the game with its backups: {error}"));
        let stray = advice.stray.iter().map(|(place, backup)| {
            format!(
                "a backup up to block {} is damaged, or of another branch of this game. See what \
                 switching to it would lose with: {} --dry-run",
                grouped(backup.newest.0),
                self.shell.switch_command(place, &backup.name)
            )
        });
        let other = advice.other_game.iter().map(|other| self.other_game(other));
        unreachable.chain(stray).chain(other).collect()
    }

    fn step(&self, advice: &Advice, source: Option<&str>) -> String {
        let command = |arguments| self.shell.command(arguments);
        match (&advice.step, advice.trouble) {
            (Step::Start(_), Some(Problem::NoNetwork)) => format!(
                "  to play with bots: {}\n  to join friends: {}\n  to set up several validators: \
                 {}\n  to restore a game from its backups: {}",
                match self.shell.data_dir {
                    Some(_) => command("host --bots 3 --open"),
                    None => command(PRACTICE),
                },
                command("join TICKET"),
                command("network new --help"),
                self.import_command(),
            ),
            (Step::Start(start), _) => self.start_step(advice, *start, source),
            (Step::Restore(place), _) => {
                format!("Restore it with: {}", self.restore_command(place.as_deref()))
            }
            (Step::FindBackup, trouble) => self.search_step(trouble),
            (Step::ImportKey, Some(Problem::OtherKey)) => {
                let listing = self.backup.and_then(|target| backup::list(target).ok());
                let peer = listing.and_then(|listing| Some(listing.backups.last()?.origin.peer));
                self.restore_elsewhere(&self.known_target().unwrap_or_default(), peer, None)
            }
            (Step::ImportKey, _) => {
                format!("Restore it from its recovery phrase with: {}", command("key import"))
            }
            (Step::ImportGame, Some(Problem::Moved(Move::Exported))) => format!(
                "To move it back, export it there, and import that new file with: {}\nIf that \
                 computer is lost, or will never run the game, {}",
                command("game import FILE"),
                self.take_back_step(source)
            ),
            (Step::ImportGame, _) if Move::can_take_back(self.data_dir) => format!(
                "Repeat it with the same file: {}\nIf that file is lost or outdated, and no other \
                 computer will run the game, {}",
                command("game import FILE"),
                self.take_back_step(source)
            ),
            (Step::ImportGame, _) => {
                format!("Repeat it with the same file: {}", command("game import FILE"))
            }
        }
    }

    /// Returns the way to end a move without an exported file.
    fn take_back_step(&self, source: Option<&str>) -> String {
        let command = self.shell.command("game restore --take-back");
        let target = match source.or(self.known_target().as_deref()) {
            None => format!(
                " --target DIR\nIf it made no backups, give up any nights played there with: {command}"
            ),
            place => self.shell.flag("--target", place),
        };
        format!("take it back with: {command}{target}")
    }

    fn start_step(&self, advice: &Advice, start: Start, source: Option<&str>) -> String {
        let mut lines = Vec::new();
        match advice.validators {
            Some(1) => lines.push(ASK_FRIENDS.to_owned()),
            Some(_) if start.accepts_loss => lines.push(
                "Make sure that the other validators are online, and that this key runs nowhere \
                 else."
                    .into(),
            ),
            Some(_) => lines.push(
                "This validator votes once its peers have reported how far it had voted.".into(),
            ),
            None => {}
        }
        if let Some(place) = self.omitted_target(source).filter(|it| markers::is_absent(it)) {
            lines.push(format!("Connect the disk with {} first.", line(&place)));
        }
        let mut command = self.start_command(start, source);
        if advice.needs_peers && !self.knows_peers() {
            lines.push(
                "No other node's address is known. Name one with --peers, unless it is on this \
                 local network."
                    .into(),
            );
            command += " --peers HOST:PORT";
        }
        lines.push(match markers::is_privacy_unknown(self.data_dir) {
            true => format!("If the game was public, continue with: {command}"),
            false => format!("Continue with: {command}"),
        });
        // A `host` in an empty directory founds such a game, also by mistake.
        if start.hosts && advice.validators.is_none() && self.known_target().is_none() {
            let command = self.import_command();
            lines.push(format!("If this is not the game that you want, restore yours: {command}"));
        }
        lines.join("\n")
    }

    /// Returns the ways out if no known backup is usable.
    fn search_step(&self, trouble: Option<Problem>) -> String {
        let start = |hosts, accepts_loss| self.start_command(Start { hosts, accepts_loss }, None);
        let restore = self.shell.command("game restore --target DIR");
        let unread = self.known_target().filter(|place| {
            markers::is_absent(place) || markers::is_bucket(place) && self.backup.is_none()
        });
        let mut lines = Vec::from_iter(unread.map(|place| {
            let command = self.restore_command(Some(&place));
            format!("Connect {}, and restore the game with: {command}", line(&place))
        }));
        if trouble == Some(Problem::NotRestored) {
            lines.extend([
                format!("If it hosted a game, name the folder with its backups: {restore}"),
                format!("If it played in another's game: {}", self.shell.command("join TICKET")),
                match &self.typed_host {
                    Some(host) => {
                        format!("Otherwise, begin a new game with: {host} --accept-lost-journal")
                    }
                    None => format!(
                        "Otherwise, begin a new game, adding options such as --private: {}",
                        start(true, true)
                    ),
                },
            ]);
            return lines.join("\n");
        }
        lines.push(format!("If there is a backup elsewhere, name its folder: {restore}"));
        lines.extend(match trouble {
            Some(Problem::NoGenesis) => vec![format!(
                "Otherwise, copy the file `genesis` from a player's node to {}.",
                self.home()
            )],
            Some(Problem::Damaged) => vec![format!(
                "Otherwise, set the damaged journal aside with: {}",
                self.shell.command("store repair")
            )],
            _ => vec![
                format!("If other nodes have the blocks, fetch them with: {}", start(false, false)),
                format!(
                    "Otherwise, give up any chips and begin again with: {}",
                    start(false, true)
                ),
            ],
        });
        lines.join("\n")
    }

    /// Describes backups that do not belong to this directory, and how to restore them.
    pub(super) fn other_game(&self, other: &OtherGame) -> String {
        let whose = match other.has_own_key {
            true => "another game of this key",
            false => "another recovery phrase",
        };
        let steps = self.restore_elsewhere(&other.place, Some(other.peer), other.name.as_deref());
        format!("{} has backups of {whose}.\n{steps}", line(&other.place))
    }

    fn restore_elsewhere(&self, place: &str, peer: Option<PeerId>, name: Option<&str>) -> String {
        let sibling = peer.and_then(|peer| self.sibling_with(peer));
        let shell = sibling.clone().unwrap_or_else(|| self.vacant());
        let target = shell.flag("--target", Some(place));
        let restore = match name {
            Some(name) => format!("backup restore{target} {}", (shell.quote)(name)),
            None => format!("game restore{target}"),
        };
        if let Some(home) = sibling.and_then(|shell| shell.data_dir) {
            let is_restored = name.is_some() && DataDir::new(&home).has_genesis();
            let command = shell.command(if is_restored { "status" } else { &restore });
            return format!("If that is the game that you want, it has a directory: {command}");
        }
        format!(
            "If that is the game that you want, enter its recovery phrase with: {}\nThen restore it \
             with: {}",
            shell.command("key import"),
            shell.command(&restore)
        )
    }

    /// Returns the notation for a directory that can take a key: this one, or else a new one.
    pub(super) fn vacant(&self) -> Shell {
        let home = self.data_dir.directory();
        if matches!(Identity::outside(home), Ok(None)) {
            return self.shell.clone();
        }
        Shell { data_dir: self.siblings().find(|path| !path.exists()), ..self.shell.clone() }
    }

    /// Returns the notation for the directory into which earlier advice has imported `peer`. Another
    /// import would leave two validators with one key.
    pub(super) fn sibling_with(&self, peer: PeerId) -> Option<Shell> {
        let path = self.siblings().take_while(|path| path.exists()).find(|it| has_key(it, peer))?;
        Some(Shell { data_dir: Some(path), ..self.shell.clone() })
    }

    /// Returns whether earlier advice has led here from a directory of `peer`, whose game the
    /// operator therefore does not want.
    pub(super) fn has_left(&self, peer: PeerId) -> bool {
        let home = self.data_dir.directory();
        let name = home.file_name().unwrap_or_default().to_string_lossy();
        name.match_indices(SIBLING)
            .any(|(end, _)| has_key(&home.with_file_name(&name[..end]), peer))
    }

    /// Returns the command that imports an unknown key. If a sibling may have it, that is the import
    /// into this directory, whose refusal names the right one.
    fn import_command(&self) -> String {
        match self.siblings().next().is_some_and(|path| path.exists()) {
            true => self.shell.command("key import"),
            false => self.vacant().command("key import"),
        }
    }

    /// Returns the paths for further data directories beside this one.
    fn siblings(&self) -> impl Iterator<Item = PathBuf> {
        let home = self.data_dir.directory();
        let home = std::path::absolute(home).unwrap_or_else(|_| home.to_owned());
        (1..u32::MAX).map(move |number| {
            let mut name = home.file_name().unwrap_or_default().to_owned();
            name.push(if number == 1 { SIBLING.into() } else { format!("{SIBLING}-{number}") });
            home.with_file_name(name)
        })
    }

    pub(super) fn privacy_doubt(&self) -> Option<String> {
        markers::is_privacy_unknown(self.data_dir).then(|| {
            format!(
                "the game was restored from backups without their `.files`, which hold a private \
                 game's keys, so it runs as a public one.\n{}\nIf it was always public, delete the \
                 file `{}` in {} to end this warning.",
                self.privacy_remedies(),
                layout::PRIVACY_UNKNOWN,
                self.home()
            )
        })
    }

    pub(super) fn privacy_remedies(&self) -> String {
        format!(
            "To get its keys, link and nights back, name the folder with the `.files`: {}\nOr \
             use any guest's copy of its last private link: {}",
            self.shell.command("game restore --target DIR"),
            self.shell.command("game restore --link LINK")
        )
    }

    pub(super) fn skipped_backups(&self, place: &str) -> String {
        let host = self.typed_host.clone().unwrap_or_else(|| self.shell.command("host"));
        format!(
            "the game was started without --backup, so it is no longer backed up to {}.\nTo resume \
             those backups, start it with: {host}{}\nTo end them, and this warning: {host} --backup \
             off",
            line(place),
            self.shell.flag("--backup", Some(place))
        )
    }

    pub(super) fn start_command(&self, start: Start, source: Option<&str>) -> String {
        let mut command = self.shell.command(if start.hosts { "host" } else { "node" });
        if start.accepts_loss {
            command += " --accept-lost-journal";
        }
        command += &self.shell.flag("--backup", self.omitted_target(source).as_deref());
        command.extend(self.flags.iter().map(|(name, value)| self.shell.flag(name, Some(value))));
        command
    }

    pub(super) fn restore_command(&self, place: Option<&str>) -> String {
        self.shell.command("game restore") + self.shell.flag("--target", place).as_str()
    }

    /// Returns the target that a start needs as a flag, because no setting names one.
    fn omitted_target(&self, source: Option<&str>) -> Option<String> {
        if self.names_backup() {
            return None;
        }
        let source = source.filter(|place| !markers::is_local(self.data_dir, place));
        let last = remembered(self.data_dir);
        let present = last.clone().filter(|place| !markers::is_absent(place));
        present.or(source.map(markers::full_place)).or(last)
    }

    /// Returns whether the command has a target, or `--backup off`.
    pub(super) fn names_backup(&self) -> bool {
        self.backup.is_some() || self.flags.iter().any(|(name, _)| *name == "--backup")
    }

    fn known_target(&self) -> Option<String> {
        self.backup.map(|target| target.place()).or_else(|| remembered(self.data_dir))
    }

    fn knows_peers(&self) -> bool {
        let read = |name| self.data_dir.read(name).ok().flatten();
        self.has_peers || ADDRESS_FILES.into_iter().filter_map(read).any(|it| it.contains(':'))
    }

    pub(super) fn home(&self) -> String {
        line(&self.data_dir.directory().to_string_lossy())
    }
}

impl fmt::Display for Notice {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.problem.iter().try_for_each(|problem| writeln!(formatter, "{problem}"))?;
        formatter.write_str(&self.step)
    }
}

fn has_key(home: &Path, peer: PeerId) -> bool {
    matches!(Identity::outside(home), Ok(Some(key)) if key.address.peer == peer)
}
