//! The person at the keyboard. After the opening of a night, the host types the first printed
//! command whose condition holds, and adds only the values of `DIR`, `FILE` and `LINK`.

use std::fs;
use std::path::{Path, PathBuf};

use bitcraps_api::ticket::{Invitation, RoutedTicket, Ticket};

use super::super::{DAY, pick};
use super::delete;
use super::oracle::Best;
use super::program::{Exit, Input, Output, Program, network_key};
use crate::data_dir::DataDir;
use crate::journal;
use crate::rescue::step::{Argument, Command, Purpose, RestoreMode, StartCommand};
use crate::rescue::tests::machine::Machine;
use crate::rescue::tests::{files_in, guide};
use crate::rescue::{ExistingKey, Message, Start, clear_acceptance, is_game};

/// More commands than the worst night needs.
const MAX_COMMANDS: usize = 20;
/// The secret of the game's network keys.
const SECRET: u8 = 7;

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Night {
    pub(super) opening: Opening,
    /// Whether the usual command is `host`, and not `node`. The next three fields are its flags.
    pub(super) hosts: bool,
    pub(super) accepts_loss: bool,
    pub(super) names_backup: bool,
    pub(super) names_private: bool,
    /// Whether the host types the usual command after the first restore, without reading its
    /// output.
    pub(super) is_hasty: bool,
    /// Whether a guest still has the last link.
    pub(super) has_link: bool,
    /// Whether the host can get an export from the other computer.
    pub(super) has_other_computer: bool,
    /// Whether the schedule makes a full backup and prunes.
    pub(super) is_late: bool,
    pub(super) rotates_key: bool,
    pub(super) removes_dealers: bool,
    /// Whether somebody gets chips in a game that is founded by mistake, so that it has to stay.
    pub(super) has_early_guest: bool,
    /// The number of renames and removals after which the stop is killed.
    pub(super) kill: Option<usize>,
}

/// The commands that the host types before reading anything. Those with `Key` first import the
/// recovery phrase, if the directory has no identity.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Opening {
    #[default]
    Status,
    /// The usual command.
    Habit,
    KeyAndHabit,
    /// The `host` of 0.5.0, which founds a network in which an imported key cannot vote.
    KeyAndOldHost,
    /// `game restore` without `--target`.
    KeyAndRestore,
}

pub(super) struct Host {
    pub(super) program: Program,
    pub(super) second: PathBuf,
    /// The disk from which the second one was copied. It is kept until the next night.
    pub(super) old_disk: PathBuf,
    /// The data directory on the other computer.
    other: DataDir,
    is_private: bool,
    night: Night,
    /// The version of the network key in the last link.
    key: u32,
    /// The commands that were run tonight, each with the directory as it was then.
    tried: Vec<(PathBuf, Input, Listing)>,
}

/// The entries of a directory, with the contents of its files.
type Listing = Vec<(PathBuf, Option<Vec<u8>>)>;

/// A printed command, with its placeholders filled in.
struct Suggestion {
    purpose: Purpose,
    home: PathBuf,
    input: Input,
    /// The next step, if it continues this one.
    then: Option<Message>,
}

impl Host {
    pub(super) fn new(root: &Path, is_private: bool) -> Self {
        Self {
            program: Program::new(Machine::new(root, "my laptop", 1)),
            second: root.join("second disk"),
            old_disk: root.join("old disk"),
            other: DataDir::new(&root.join("my desktop")),
            is_private,
            night: Night { hosts: true, names_backup: true, ..Night::default() },
            key: 0,
            tried: Vec::new(),
        }
    }

    pub(super) fn first_night(&mut self) {
        self.run(Command::ImportKey(ExistingKey::Keep));
        journal::prepare(&self.program.machine.journal()).unwrap();
        self.program.transcript.clear();
        self.rotate_key();
        self.enter(&self.habit());
        self.play();
    }

    /// Gets the game to run, checks it, and plays. Returns `false` if it is lost for good.
    pub(super) fn night(&mut self, night: Night) -> bool {
        self.program.now += if night.is_late { 40 * DAY } else { 60 };
        let first_line = self.program.transcript.len();
        self.program.transcript.push(format!("# {night:?}"));
        self.program.has_early_guest = night.has_early_guest;
        let mut best = self.best();
        self.program.note("old copy", best.is_behind());
        // With the flag, the host would choose an older journal or a new start on purpose.
        let accepts_loss = night.accepts_loss && best.has_blocks() && !best.is_behind();
        self.night = Night { accepts_loss, ..night };
        // Nothing can tell a directory that has lost its keys and its record from a public game's.
        let has = |name| self.program.home().join(name).exists();
        let looks_public = has("group-link") && !has("game-state") && !best.has_key();
        let started = self.follow_advice(&mut best);

        let old = self.program.oracle.copies(&self.old_disk);
        let has_spare = night.has_link || old.iter().any(|copy| copy.key.is_some());
        let keys = self.program.machine.data_dir.keys().unwrap().keys;
        let is_exposed = self.is_private && keys.is_empty();
        if !started {
            let is_lost = !best.has_blocks() || is_exposed && !best.has_key() && !has_spare;
            assert!(is_lost, "the advice gives up at block {}", best.own.max(best.backed_up));
            return false;
        }
        if is_exposed {
            assert!(looks_public, "the game has become public");
            return false;
        }
        let is_own = |key: &_| (1..=self.key).any(|version| *key == network_key(version, SECRET));
        assert!(keys.iter().all(is_own), "the game has the key of another network");
        self.program.oracle.check(&self.program.machine, &best);
        let is_kept = |disk| self.program.jobs.iter().any(|(_, target)| target == disk);
        if !is_kept(&self.second) {
            // A disk that is empty looks like a mount point. The backups may then wait for it, or
            // continue on the restored disk, if the program has said so. They may also continue
            // there if no record of the other is left.
            let is_empty = fs::read_dir(&self.second).is_ok_and(|it| it.count() == 0);
            let lines = &self.program.transcript[first_line..];
            let has_said = |text: String| is_empty && lines.iter().any(|line| line.contains(&text));
            let is_waiting = has_said(format!("{} is missing or empty", place(&self.second)));
            let is_announced = has_said(format!("new backups go to {}", place(&self.old_disk)));
            let is_replaced = (best.is_blank() || is_announced) && is_kept(&self.old_disk);
            assert!(is_waiting || is_replaced, "the backups to the second disk end in silence");
            self.program.stop(None);
            self.run(Command::Start(self.start(Start { hosts: true, accepts_loss: false }, true)));
        }
        self.play();
        delete(&self.old_disk);
        true
    }

    /// Returns whether the host gets to a start that they are content with.
    fn follow_advice(&mut self, best: &mut Best) -> bool {
        self.tried.clear();
        let mut skips_output = self.night.is_hasty;
        let mut text = self.open();
        if self.program.is_foreign() {
            // Only files that were left without a journal and a game may be abandoned.
            best.copies = self.program.oracle.copies(&self.second);
        }
        for _ in 0..MAX_COMMANDS {
            let mut next = self.choose(&text);
            if self.program.machine.running.is_some() {
                if next.is_none() {
                    return true;
                }
                self.program.stop(None);
            }
            next = next.or_else(|| self.ask_again());
            let Some(Suggestion { purpose, home, input, then }) = next else { return false };
            let attempt = (home.clone(), input.clone(), self.listing());
            let output = self.program.run(&home, &input);
            text = output.text;
            if matches!(output.exit, Exit::Interrupted | Exit::LockedOut) {
                continue;
            }
            if self.program.machine.running.is_none() {
                let is_start = matches!(purpose, Purpose::Continue | Purpose::ContinueIfPublic);
                assert!(!is_start, "the advised start does not vote");
                self.tried.extend([attempt, (home.clone(), input.clone(), self.listing())]);
            }
            if output.exit == Exit::Failure {
                continue;
            }
            let (is_restore, target) = match &input {
                Input::Plain(
                    Command::RestoreGame(Argument::Target(place), _)
                    | Command::RestoreBackup { place, .. },
                ) => (true, Some(Path::new(place))),
                Input::Plain(Command::RestoreGame(..)) | Input::RestoreLink(_) => (true, None),
                _ => (false, None),
            };
            if matches!(input, Input::Import(_)) {
                *best = self.best();
            } else if target == Some(&self.old_disk) {
                best.copies.extend(self.program.oracle.copies(&self.old_disk));
                self.program.note("missing .files, found again", true);
            }
            if let Some(then) = then {
                text = then;
            } else if skips_output && is_restore && self.program.has_game() {
                skips_output = false;
                self.night.accepts_loss = false;
                text = self.enter(&self.habit()).text;
            }
        }
        panic!("the advice goes in circles");
    }

    /// Types the night's opening, and returns its last output.
    fn open(&mut self) -> Message {
        let Night { opening, names_backup, names_private, .. } = self.night;
        let is_empty = files_in(self.program.home()).is_empty();
        let has_identity = self.program.home().join("identity").exists();
        if !has_identity && !matches!(opening, Opening::Status | Opening::Habit) {
            self.run(Command::ImportKey(ExistingKey::Keep));
        }
        let input = match opening {
            Opening::Status => Input::Plain(Command::Status),
            Opening::KeyAndOldHost if is_empty => {
                let keypair = self.program.machine.keypair.clone();
                let backup = names_backup.then_some(self.second.as_path());
                self.program.found(keypair, false, self.is_private && names_private, backup);
                self.program.note("host of 0.5.0 before game restore", true);
                Input::Plain(Command::Status)
            }
            Opening::Habit | Opening::KeyAndHabit | Opening::KeyAndOldHost => self.habit(),
            Opening::KeyAndRestore => {
                self.program.note("forgotten --target", is_empty);
                Input::Plain(Command::RestoreGame(Argument::None, RestoreMode::Plain))
            }
        };
        self.enter(&input).text
    }

    fn habit(&self) -> Input {
        let Night { hosts, accepts_loss, names_backup, names_private, .. } = self.night;
        let command = self.start(Start { hosts, accepts_loss }, names_backup);
        match hosts && names_private && self.is_private {
            true => Input::Private(command),
            false => Input::Plain(Command::Start(command)),
        }
    }

    fn start(&self, start: Start, names_backup: bool) -> StartCommand {
        let backup = names_backup.then(|| place(&self.second));
        StartCommand { start, typed: None, options: Vec::new(), backup, peers: None }
    }

    /// Asks `status`. In another game, which knows nothing of the lost one, the host then turns to
    /// the note that every start with `--backup` has printed.
    fn ask_again(&mut self) -> Option<Suggestion> {
        let status = self.run(Command::Status).text;
        let guide = guide(&self.program.machine.data_dir, self.program.now);
        let note = guide.steps_after_loss(&place(&self.second));
        let note =
            note.steps().map(|it| it.shell.step(Purpose::Restore, it.command.clone())).collect();
        self.choose(&status).or_else(|| self.choose(&note).filter(|_| self.program.is_foreign()))
    }

    /// Returns the first step of `message` that applies, and has not been tried in vain.
    fn choose(&self, message: &Message) -> Option<Suggestion> {
        let listing = self.listing();
        let steps: Vec<_> = message.steps().collect();
        let mut applicable = steps.iter().enumerate().filter(|(_, it)| self.wants(&it.purpose));
        applicable.find_map(|(index, step)| {
            let home = step.shell.data_dir.clone().expect("the step names its directory");
            let is_new =
                |it: &Input| !self.tried.contains(&(home.clone(), it.clone(), listing.clone()));
            let input = self.fill_in(&step.command).into_iter().find(is_new)?;
            let then = steps.get(index + 1).filter(|next| next.purpose == Purpose::ThenRestore);
            let then = then.map(|next| next.shell.step(Purpose::Restore, next.command.clone()));
            Some(Suggestion { purpose: step.purpose.clone(), home, input, then })
        })
    }

    /// Returns whether a step applies. The host wants the game back, with its backups, and has no
    /// friend with a node.
    fn wants(&self, purpose: &Purpose) -> bool {
        use Purpose::*;
        let (has_game, is_foreign) = (self.program.has_game(), self.program.is_foreign());
        match purpose {
            UsePrivateLink => self.is_private && has_game,
            FindFiles => has_game,
            Continue => !is_foreign,
            ContinueIfPublic => !is_foreign && !self.is_private,
            MoveBack => self.night.has_other_computer,
            LeaveWrongGame | ImportOtherKey | RestoreOtherGame | UseOtherDirectory => !has_game,
            ConnectDisk(_) => true,
            RestoreAnyGame | RestoreHostedGame | SeeNextStep | Restore | NameSource
            | NameOtherSource | UseLocalBackups | ImportKey | ImportKeyAfterLoss
            | ReplacePassphrase | ReplaceIdentity | SetGameAside | ImportElsewhere
            | UseImportedKey | RepeatImport | TakeBackExport | TakeBackImport
            | NameLaterBackups | GiveUpLaterNights => true,
            BeginNewGame | BeginNewGameWithOptions | GiveUpChips | GiveUpPrivacy => false,
            PlayWithBots | JoinFriends | JoinAgain | SetUpValidators | RejoinAsGuest
            | KeepOlderState | ChooseBranch(..) | ThenRestore | AskFriend | FetchFromPeers
            | SetJournalAside | PreviewOtherBranch | SwitchBranch => false,
        }
    }

    /// Returns `command` with each value that the host knows for its placeholder.
    fn fill_in(&self, command: &Command) -> Vec<Input> {
        match command {
            Command::RestoreGame(Argument::AnyTarget, mode) => {
                let disks = [&self.second, &self.old_disk].into_iter().filter(|disk| disk.exists());
                let targets = disks.map(|disk| Argument::Target(place(disk)));
                targets.map(|target| Input::Plain(Command::RestoreGame(target, *mode))).collect()
            }
            Command::RestoreGame(Argument::Link, _) => {
                Vec::from_iter(self.night.has_link.then(|| Input::RestoreLink(self.link().into())))
            }
            Command::ImportGame => {
                self.program.exports.iter().rev().map(|it| Input::Import(it.0.clone())).collect()
            }
            command => vec![Input::Plain(command.clone())],
        }
    }

    fn link(&self) -> RoutedTicket {
        let genesis = &self.program.machine.genesis;
        let ticket = Ticket {
            network: genesis.network(),
            name: genesis.name.clone(),
            hints: Default::default(),
            table: None,
            voucher: None,
            key: self.is_private.then(|| network_key(self.key, SECRET)),
            work_bits: 0,
        };
        Invitation { ticket, milestone: None }.to_string().parse().unwrap()
    }

    fn play(&mut self) {
        let Night { is_late, rotates_key, removes_dealers, kill, .. } = self.night;
        if is_late {
            self.program.run_schedules();
        }
        if rotates_key {
            self.rotate_key();
        }
        let Program { machine, oracle, .. } = &mut self.program;
        if is_game(&machine.data_dir) {
            machine.host_game();
        }
        assert!(machine.play(1, false), "it does not play");
        oracle.close_night(&machine.data_dir, machine.tip(), removes_dealers);
        if kill.is_none() {
            clear_acceptance(&machine.data_dir).unwrap();
        }
        self.program.stop(kill);
    }

    fn rotate_key(&mut self) {
        if self.is_private {
            self.key += 1;
            self.program.machine.data_dir.adopt_key(network_key(self.key, SECRET)).unwrap();
        }
    }

    pub(super) fn move_game(&mut self) {
        let file = self.second.with_file_name(format!("export {}", self.program.exports.len()));
        if self.enter(&Input::Export(file)).exit == Exit::Success {
            self.switch();
            self.import(0);
        }
    }

    /// Imports the file at `index` from the newest.
    pub(super) fn import(&mut self, index: usize) {
        if let Some((file, ..)) = pick(self.program.exports.clone(), index) {
            self.enter(&Input::Import(file));
        }
    }

    pub(super) fn switch(&mut self) {
        std::mem::swap(&mut self.program.machine.data_dir, &mut self.other);
    }

    /// Types a command from memory, in the directory that was used last.
    pub(super) fn run(&mut self, command: Command) -> Output {
        self.enter(&Input::Plain(command))
    }

    fn enter(&mut self, input: &Input) -> Output {
        let home = self.program.home().to_owned();
        self.program.run(&home, input)
    }

    fn best(&self) -> Best {
        self.program.oracle.best(&self.program.machine, &self.second)
    }

    fn listing(&self) -> Listing {
        let paths = files_in(self.program.home()).into_iter();
        paths.map(|path| (path.clone(), fs::read(path).ok())).collect()
    }
}

fn place(disk: &Path) -> String {
    disk.display().to_string()
}
