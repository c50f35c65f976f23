//! The model's `bitcraps`. It runs the typed commands of the advice with the calls that the real
//! program makes to this crate. A command knows only its own arguments and the disks.

use std::error::Error;
use std::fs;
use std::path::{Path, PathBuf};

use bitcraps_api::phrase;
use bitcraps_api::ticket::RoutedTicket;
use bitcraps_protocol::block::{Header, Height};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::identity::Keypair;
use bitcraps_protocol::keyring::NetworkKey;
use bitcraps_protocol::wire::{decode, encode};

use super::copy_directory;
use super::oracle::{Files, Oracle};
use crate::backup::location::Location;
use crate::backup::{self, Catalog, Directory, Restore, Schedule, Target};
use crate::data_dir::DataDir;
use crate::files::quota::{CHANGES, FREE};
use crate::identity::{Cost, IdentityError, Passphrase};
use crate::journal::Repair;
use crate::rescue::step::{Argument, Command, Purpose, RestoreMode, StartCommand};
use crate::rescue::tests::machine::{Machine, START_SECONDS};
use crate::rescue::tests::{contents, guide};
use crate::rescue::{
    ExistingKey, Guide, ImportError, Key, Message, Move, Privacy, Refusal, Request, RestoreSource,
    Restorer, Staging, Start, is_game, is_loss_accepted, privacy_problem, record_start,
    remember_target,
};
use crate::{Identity, files};

type Printed = Result<Message, Box<dyn Error>>;

pub(super) struct Program {
    /// The game's node, with the data directory of the last command.
    pub(super) machine: Machine,
    pub(super) oracle: Oracle,
    /// The backup targets of the last start, the local one first.
    pub(super) jobs: Vec<(Schedule, PathBuf)>,
    /// The fate of the next restore or import.
    pub(super) interruption: Option<Interruption>,
    /// The exported files, each with the state that it must bring back.
    pub(super) exports: Vec<(PathBuf, Header, Files)>,
    /// See [`Night::has_early_guest`](super::Night::has_early_guest).
    pub(super) has_early_guest: bool,
    pub(super) now: u64,
    pub(super) transcript: Vec<String>,
    /// The [`SITUATIONS`](super::SITUATIONS) since the last night.
    pub(super) reached: SortedSet<&'static str>,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Interruption {
    /// The process dies after this many renames and removals.
    Kill(usize),
    /// It can write only this many bytes.
    FullDisk(usize),
}

pub(super) struct Output {
    pub(super) text: Message,
    pub(super) exit: Exit,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Exit {
    Success,
    Failure,
    LockedOut,
    Interrupted,
}

/// A command, with the values that only the host knows.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Input {
    Plain(Command),
    /// `host --private`.
    Private(StartCommand),
    RestoreLink(Box<RoutedTicket>),
    Export(PathBuf),
    Import(PathBuf),
}

impl Program {
    pub(super) fn new(machine: Machine) -> Self {
        Self {
            machine,
            oracle: Oracle::default(),
            jobs: Vec::new(),
            interruption: None,
            exports: Vec::new(),
            has_early_guest: false,
            now: START_SECONDS,
            transcript: Vec::new(),
            reached: SortedSet::new(),
        }
    }

    /// Runs a command. If it starts the game, and that votes, the machine is left running.
    pub(super) fn run(&mut self, home: &Path, input: &Input) -> Output {
        self.now += 1;
        let data_dir = DataDir::new(home);
        self.machine.data_dir = data_dir.clone();
        let guide = guide(&data_dir, self.now);
        self.transcript.push(match input {
            Input::Plain(command) => format!("$ {}", guide.shell.render(command)),
            input => format!("$ {}", guide.shell.command(&format!("{input:?}"))),
        });
        let printed = match input {
            Input::Plain(command) => self.dispatch(&guide, command),
            Input::Private(command) => self.start(&guide, command, true),
            Input::RestoreLink(link) => self.restore(&guide, None, Some(link), RestoreMode::Plain),
            Input::Export(file) => self.export(&guide, file),
            Input::Import(file) => self.import(&guide, file),
        };
        self.note("killed restore or import", CHANGES.get().is_none());
        let (text, exit) = match (Interruption::end(), printed) {
            (true, _) => (Message::default(), Exit::Interrupted),
            (false, Ok(text)) => (text, Exit::Success),
            (false, Err(error)) => match (error.downcast_ref(), error.downcast_ref()) {
                (Some(IdentityError::NeedsPassphrase { .. }), _) => {
                    (guide.locked_out(), Exit::LockedOut)
                }
                (
                    _,
                    Some(
                        Refusal::Usage(step)
                        | Refusal::Unsafe(step)
                        | Refusal::Unreachable { step, .. },
                    ),
                ) => (step.clone(), Exit::Failure),
                _ => (error.to_string().into(), Exit::Failure),
            },
        };
        self.transcript.push(format!("[{exit:?}] {text}"));
        Output { text, exit }
    }

    fn dispatch(&mut self, guide: &Guide<'_>, command: &Command) -> Printed {
        match command {
            Command::Status => status(guide),
            Command::Start(command) => self.start(guide, command, false),
            Command::ImportKey(existing) => {
                if *existing == ExistingKey::SetAside {
                    self.interrupt();
                }
                let words = phrase::of(&self.machine.keypair.seed());
                let (_, aside) = guide.import_key(&words, 0, None, *existing)?;
                self.note("forgotten passphrase", *existing == ExistingKey::Replace);
                self.note("game set aside", aside.is_some());
                status(guide)
            }
            Command::RestoreGame(Argument::None, mode) => self.restore(guide, None, None, *mode),
            Command::RestoreGame(Argument::Target(place), mode) => {
                self.restore(guide, Some(place), None, *mode)
            }
            Command::RestoreBackup { place, name, replace, dry_run: false } => {
                self.restore_backup(guide, &Directory::new(Path::new(place)), name, *replace)
            }
            Command::Repair => {
                let genesis = guide.data_dir.genesis().ok();
                Repair::plan(guide.data_dir, genesis.as_ref(), None).unwrap().run(false).unwrap();
                status(guide)
            }
            command => panic!("the host has no reason to run {command:?}"),
        }
    }

    fn restore(
        &mut self,
        guide: &Guide<'_>,
        place: Option<&str>,
        link: Option<&RoutedTicket>,
        mode: RestoreMode,
    ) -> Printed {
        guide.complete_set_aside()?;
        let target = place.map(|place| Directory::new(Path::new(place)));
        let source = RestoreSource::find(guide.data_dir, place)?;
        let request = Request {
            target: target.as_ref().map(|target| target as _),
            source: Some(&source),
            link,
            take_back: mode == RestoreMode::TakeBack,
            set_aside: mode == RestoreMode::SetAside,
        };
        let keypair = identity(guide)?;
        self.interrupt();
        let report = guide.restore(&keypair, request)?;
        self.note("game taken back", request.take_back);
        self.note("missing .files, replaced by a link", link.is_some());
        Ok(with_warnings(&report.warnings, report.summary.and(report.next)))
    }

    fn start(&mut self, guide: &Guide<'_>, command: &StartCommand, is_private: bool) -> Printed {
        let start = command.start;
        let target = command.backup.as_ref().map(|place| Directory::new(Path::new(place)));
        let backup = target.as_ref().map(|target| target as _);
        let guide = Guide { backup, backup_flag: command.backup.clone(), ..guide.clone() };
        let data_dir = guide.data_dir;
        guide.check_move()?;
        let (Identity { keypair, .. }, is_new) = Identity::load_or_create(self.home(), 0, None)?;
        if start.hosts && !data_dir.has_genesis() && !is_game(data_dir) {
            self.note("host before key import", is_new);
            self.note("host before game restore", !is_new);
        }
        let applies = start.hosts || guide.backup.is_some() || guide.may_have_game();
        let is_public = command.options.iter().any(|option| option == "--public");
        let declared = is_private.then_some(Privacy::Private);
        let declared = declared.or(is_public.then_some(Privacy::Public));
        let was_in_doubt = data_dir.has_genesis() && privacy_problem(data_dir).is_some();
        self.note("start of a game of unknown privacy", was_in_doubt && !is_public);
        let warnings = if applies { guide.start(&keypair, start, declared)? } else { Vec::new() };
        assert!(!was_in_doubt || is_public, "a game of unknown privacy starts");
        self.note("game declared public", was_in_doubt);
        let place = guide.backup.map(|target| PathBuf::from(target.place()));
        if start.hosts && !data_dir.has_genesis() {
            self.found(keypair, start.accepts_loss, is_private, place.as_deref());
        } else if self.has_game() {
            // An old copy may sign a view again; the simulator checks the core's defence.
            self.machine.signed.clear();
            assert_eq!(privacy_problem(data_dir), None, "the preflight refuses the start");
            record_start(data_dir).unwrap();
            let accepts_loss = start.accepts_loss || start.hosts && is_loss_accepted(data_dir);
            if self.machine.play(0, accepts_loss) && start.hosts {
                begin_hosting(data_dir);
            }
            let local = is_game(data_dir).then(|| (Schedule::GAME, data_dir.game_backups()));
            let second = self.second_disk(place.as_deref()).map(|it| (Schedule::NODE, it));
            self.jobs = local.into_iter().chain(second).collect();
        }
        Ok(with_warnings(&warnings, Message::default()))
    }

    /// Returns the target to which a start backs up: the `named` one, or else the remembered one.
    fn second_disk(&mut self, named: Option<&Path>) -> Option<PathBuf> {
        let data_dir = &self.machine.data_dir;
        let location = match named {
            Some(place) => {
                remember_target(data_dir, place).unwrap();
                Location::new(place.to_str().unwrap(), false, data_dir.directory())
            }
            None => Location::remembered(data_dir),
        }?;
        if let Some(absence) = location.absence() {
            self.transcript.push(format!("warning: {}", absence.reason));
            return None;
        }
        location.remember();
        self.note("remembered --backup", named.is_none());
        Some(location.directory().to_owned())
    }

    /// Founds another network, which runs until the host sees that it is not the game.
    pub(super) fn found(
        &self,
        keypair: Keypair,
        accepts_loss: bool,
        is_private: bool,
        backup: Option<&Path>,
    ) {
        let data_dir = &self.machine.data_dir;
        if is_private {
            data_dir.adopt_key(network_key(1, 8)).unwrap();
        }
        let mut other = Machine::found(data_dir.clone(), &self.now.to_string(), keypair);
        record_start(data_dir).unwrap();
        backup.iter().for_each(|place| remember_target(data_dir, place).unwrap());
        if other.play(self.has_early_guest.into(), accepts_loss) {
            other.host_game();
            begin_hosting(data_dir);
        }
        other.running = None;
        let local = is_game(data_dir).then(|| data_dir.game_backups());
        for place in local.as_deref().into_iter().chain(backup) {
            Schedule::NODE.finish(other.subject(), &Directory::new(place), self.now).unwrap();
        }
    }

    /// Makes the running game's scheduled backups, and prunes.
    pub(super) fn run_schedules(&mut self) {
        self.now += 1;
        for (schedule, place) in &mut self.jobs {
            schedule.run(self.machine.subject(), &Directory::new(place), self.now, |_| {}).unwrap();
            self.oracle.record(&self.machine, &self.machine.tip(), place, self.now);
        }
    }

    /// Stops the running game and backs it up, unless a `kill` comes first.
    pub(super) fn stop(&mut self, kill: Option<usize>) {
        self.now += 1;
        let tip = self.machine.tip();
        self.machine.running = None;
        self.transcript.push(format!("# stops at block {}", tip.height));
        kill.map(Interruption::Kill).into_iter().for_each(Interruption::begin);
        for (schedule, place) in &self.jobs {
            let result = schedule.finish(self.machine.subject(), &Directory::new(place), self.now);
            assert!(result.is_ok() || kill.is_some(), "{result:?}");
            self.oracle.record(&self.machine, &tip, place, self.now);
        }
        self.note("killed stop", Interruption::end());
    }

    fn restore_backup(
        &mut self,
        guide: &Guide<'_>,
        target: &dyn Target,
        name: &str,
        replace: bool,
    ) -> Printed {
        let data_dir = guide.data_dir;
        let keypair = identity(guide)?;
        let named = backup::list(target)?.backups.into_iter().find(|backup| backup.name == name);
        let named = named.expect("the named backup exists");
        let intact = Catalog::open(target, named.origin, self.now)?.verify(&named, &keypair)?;
        let genesis = &intact.verified.genesis;
        let basis = (target, &intact.chain[..]);
        let plan = Restore::plan(data_dir.directory(), basis, &keypair, replace)?;
        let restorer = Restorer::new(data_dir, Some(target), self.now);
        self.interrupt();
        restorer.restore_secrets(&intact.verified, &keypair, basis)?;
        data_dir.adopt(genesis)?;
        plan.run()?;
        restorer.mark_game(genesis, &keypair)?;
        let notice = guide.after_replacement(&keypair, target)?;
        Ok(with_warnings(&notice.warnings, notice.message()))
    }

    /// A directory stands for the archive.
    fn export(&mut self, guide: &Guide<'_>, file: &Path) -> Printed {
        guide.check_move()?;
        let genesis = guide.data_dir.genesis()?;
        let keypair = identity(guide)?;
        guide.check_start(&keypair, Start { hosts: true, accepts_loss: false })?;
        let tip = self.machine.stored_tip().filter(|tip| tip.height > Height(0));
        let tip = tip.ok_or("there is nothing to move")?;
        fs::create_dir(file).unwrap();
        let staging = Staging::new(guide.data_dir).unwrap();
        for (name, path) in staging.export(&genesis, &keypair, self.now).unwrap().1 {
            fs::copy(path, file.join(name)).unwrap();
        }
        self.oracle.record(&self.machine, &tip, staging.path(), self.now);
        staging.finish_export().unwrap();
        self.exports.push((file.to_owned(), tip, Files::of(guide.data_dir)));
        Ok(Message::default())
    }

    fn import(&mut self, guide: &Guide<'_>, file: &Path) -> Printed {
        guide.complete_set_aside()?;
        let &(_, tip, files) = self.exports.iter().find(|export| export.0 == file).unwrap();
        let before = self.machine.stored_tip().filter(|tip| tip.height > Height(0));
        let has_left = Move::of(guide.data_dir) == Some(Move::Exported);
        let journal = contents(&self.machine.journal());
        let own = Identity::outside(self.home())?.map(|own| own.address.peer);
        let staging = Staging::new(guide.data_dir).unwrap();
        copy_directory(file, staging.path());
        self.interrupt();
        let machine = &self.machine;
        let imported = staging.import(&machine.keypair, own, self.now);
        let is_kept = before.is_none_or(|before| machine.leads_to(&tip, &before));
        match &imported {
            Ok(imported) => {
                assert_eq!(machine.stored_tip(), Some(tip));
                assert!(is_kept, "the import undoes blocks");
                let is_unchanged = has_left && before == Some(tip);
                assert!(imported.is_own_export || !is_unchanged, "it does not warn");
                self.oracle.check_files(machine, &tip, &[files], None);
            }
            Err(ImportError::Occupied | ImportError::Outdated(_)) => {
                assert!(contents(&machine.journal()) == journal, "the journal has changed");
                let is_newest = machine.blocks.values().all(|block| block.height <= tip.height);
                let continues = is_kept && before.is_some_and(|before| before != tip);
                let local = || self.oracle.best(machine, &guide.data_dir.game_backups()).backed_up;
                let is_needed = is_newest && continues && local() < tip.height;
                assert!(!is_needed, "the newest file is refused");
            }
            Err(error) => assert!(FREE.get() == 0, "{error}"),
        }
        imported?;
        status(guide)
    }

    /// Seals the identity, if it is open, with a passphrase that no command is given.
    pub(super) fn seal(&self) {
        if let Ok(Some(identity)) = Identity::load(self.home(), None) {
            let passphrase = Passphrase::new("forgotten".to_owned().into()).unwrap();
            let cost = Cost { memory_kib: 8, passes: 1, lanes: 1 };
            identity.store(self.home(), Some(&passphrase), cost).unwrap();
        }
    }

    fn interrupt(&mut self) {
        self.interruption.take().into_iter().for_each(Interruption::begin);
    }

    pub(super) fn note(&mut self, situation: &'static str, is_reached: bool) {
        self.reached.extend(is_reached.then_some(situation));
    }

    pub(super) fn home(&self) -> &Path {
        self.machine.data_dir.directory()
    }

    /// Returns whether the directory has another key or network, which the host sees by its name.
    pub(super) fn is_foreign(&self) -> bool {
        let Machine { data_dir, genesis, keypair, .. } = &self.machine;
        Identity::outside(self.home()).unwrap().is_some_and(|it| it.address.peer != keypair.peer())
            || data_dir.genesis().is_ok_and(|own| own.network() != genesis.network())
    }

    pub(super) fn has_game(&self) -> bool {
        self.machine.data_dir.has_genesis() && !self.is_foreign()
    }
}

impl Interruption {
    fn begin(self) {
        match self {
            Self::Kill(changes) => CHANGES.set(Some(changes)),
            Self::FullDisk(bytes) => FREE.set(bytes),
        }
    }

    /// Lifts the limits, and returns whether one was reached.
    pub(super) fn end() -> bool {
        CHANGES.set(Some(usize::MAX));
        FREE.replace(usize::MAX) == 0
    }
}

pub(super) fn network_key(version: u32, secret: u8) -> NetworkKey {
    decode(&encode(&(version, [secret; 32])), 64).unwrap()
}

fn status(guide: &Guide<'_>) -> Printed {
    if !guide.may_have_game() {
        guide.data_dir.genesis()?;
        return Ok(guide.start_step(
            Purpose::Continue,
            Start { hosts: false, accepts_loss: false },
            None,
        ));
    }
    let keypair = identity(guide);
    let key = match (&keypair, Identity::outside(guide.data_dir.directory())?) {
        (Ok(keypair), _) => Key::Open(keypair),
        (Err(_), Some(outside)) => Key::Sealed(outside.address.peer),
        (Err(_), None) => Key::Missing,
    };
    let notice = guide.next(key)?;
    Ok(with_warnings(&notice.warnings, notice.message()))
}

fn identity(guide: &Guide<'_>) -> Result<Keypair, Box<dyn Error>> {
    let loaded = Identity::load(guide.data_dir.directory(), None)?;
    Ok(loaded.ok_or_else(|| Refusal::Usage(guide.missing_identity()))?.keypair)
}

/// Starts the local backups, and replaces a link whose secret is lost.
fn begin_hosting(data_dir: &DataDir) {
    files::create_subdirectory(&data_dir.game_backups()).unwrap();
    if data_dir.read("group-link").unwrap().is_none() {
        data_dir.write("group-link", b"new\n").unwrap();
    }
}

fn with_warnings(warnings: &[Message], text: Message) -> Message {
    warnings.iter().cloned().map(Message::into_warning).chain([text]).collect()
}
