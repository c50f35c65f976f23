//! A host with the defaults lives through a year, and is restored after a month and at the end.
//!
//! The core, the journal and both backup schedules are the real ones, on a real disk, but this file
//! drives them with a simulated clock. The restores and starts run the real program. `YEAR_DAYS`
//! shortens the year. With `YEAR_DIRECTORY`, the files stay there, and a later run continues them.
//!
//! Pruning leaves one of an hour's backups after two days, and no backup needs another. So the
//! schedules use their real interval only in nights, and in the days before a measurement.

use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::game::GameOperation;
use bitcraps_protocol::chain::{Genesis, Operation, TableId, Transaction, ValidatorCard};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::craps::{Bet, Chips, Phase, Rules};
use bitcraps_protocol::event::{Action, Command, Event};
use bitcraps_protocol::identity::{Address, Keypair, ProofOfWork};
use bitcraps_protocol::ledger::Nonce;
use bitcraps_protocol::node::{Node, Setup};
use bitcraps_protocol::time::{BlockTime, Time};
use bitcraps_protocol::wire::Text;
use bitcraps_store::backup::{Directory, KEPT_DAYS, Schedule, Subject, list};
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::journal::{Journal, Recovery};
use bitcraps_store::{Identity, files, journal};
use bitcraps_tokio_node::backup::unix_seconds;
use rustix::process::Signal;

use crate::cli::blocking::{command, json};
use crate::cluster::block_until;
use crate::process::Process;
use crate::support::resident_kilobytes;

const DAY: u64 = 24 * 60 * 60;
const MONTH_DAYS: u64 = 30;
/// The days before a measurement on which no backup is left out. They hold all that are not thinned.
const DENSE_DAYS: u64 = 3;
const SNAPSHOT_BLOCKS: u64 = 1024;
const GUESTS: u8 = 8;
/// A night has this many rolls, at this interval: three hours.
const ROLLS: u64 = 240;
const ROLL_SECONDS: u64 = 45;
/// The bytes that a night adds to the files in every backup. Only `host` writes the real ones.
const RESULT_BYTES: usize = 3000;
/// The size of a folder after a year, in journals.
const MAX_FOLDER_RATIO: u64 = 5;

/// A sole validator that hosts a game.
struct Host {
    data_dir: DataDir,
    folder: PathBuf,
    genesis: Genesis,
    identity: Identity,
    guests: Vec<Keypair>,
    node: Node,
    journal: Journal,
    jobs: Vec<Job>,
    /// The time since the genesis.
    now: Time,
    /// The next second at which the node is told the time.
    clock_due: u64,
    /// The shortest time between two backups to a target, in seconds.
    backup_pause: u64,
}

/// The backups to one target.
struct Job {
    schedule: Schedule,
    target: Directory,
    due: u64,
}

#[test]
#[ignore = "takes an hour; `.ci/long year` runs it"]
fn backups_of_a_year_stay_small_and_restore() {
    let days: u64 = std::env::var("YEAR_DAYS").map_or(365, |days| days.parse().unwrap());
    assert!(days >= 2, "set YEAR_DAYS to 2 or more, for a night and an idle day");
    // The usual temporary directory may be in memory.
    let temporary = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let directory =
        std::env::var_os("YEAR_DIRECTORY").map_or(temporary.path().into(), PathBuf::from);
    // The year ends before the real program's clock begins.
    let mut host = Host::resume(&directory)
        .unwrap_or_else(|| Host::found(&directory, unix_seconds() - (days + 1) * DAY));
    let first_day = host.seconds() / DAY + 1;
    assert!(first_day < days, "the host has already lived for {days} days");
    let mut known: SortedSet<_> = host.backups().map(|(path, _)| path).collect();
    let began = Instant::now();
    for day in first_day..=days {
        let is_before = |end: u64| (day..day + DENSE_DAYS).contains(&end);
        let pause = if [1, MONTH_DAYS, days].into_iter().any(is_before) { 0 } else { 60 * 60 };
        if day % 7 == 1 {
            host.run_until((day - 1) * DAY + 60 * 60);
            host = host.restart();
            host.play_night();
        }
        host.backup_pause = pause;
        host.run_until(day * DAY);
        // No backup is pruned on the day on which it was written.
        let new = host.backups().filter(|(path, _)| known.insert(path.clone()));
        let written = new.map(|(_, bytes)| bytes).sum();
        if [1, MONTH_DAYS, days].contains(&day) {
            // A backup has the blocks since the last snapshot, so only equal numbers compare.
            while host.node.header().height.0 % SNAPSHOT_BLOCKS != SNAPSHOT_BLOCKS / 2 {
                host.step();
            }
            host.print_sizes(day, began.elapsed(), written);
        } else if day % MONTH_DAYS == 0 {
            println!("day {day} ({:.0?})", began.elapsed());
        }
        if day == MONTH_DAYS || day == days {
            host = host.restart();
            host.restore_and_start(&directory.join("restored"));
        }
    }
    for folder in [host.folder.clone(), host.data_dir.game_backups()] {
        // The recent backups take the same space at any age of the chain.
        let journal_of_a_year = total(&host.journal_directory()) * 365 / days;
        assert!(total(&folder) <= MAX_FOLDER_RATIO * journal_of_a_year, "{folder:?}");
        let is_pruned = |path: &PathBuf| path.starts_with(&folder) && !path.exists();
        assert!(days <= KEPT_DAYS + 2 || known.iter().any(is_pruned), "{folder:?}");
    }
}

impl Host {
    fn found(parent: &Path, unix_seconds: u64) -> Self {
        let data_dir = DataDir::new(&parent.join("host"));
        let (identity, _) = Identity::load_or_create(data_dir.directory(), 0, None).unwrap();
        let card = ValidatorCard::new(&identity.keypair, identity.proof);
        let chips = vec![(identity.address(), Chips(1_000_000_000))];
        let (name, time) = (Text::new("year").unwrap(), BlockTime(unix_seconds * 1000));
        let genesis = Genesis::new(name, vec![card], chips, time, 0).unwrap();
        data_dir.adopt(&genesis).unwrap();
        Self::start(data_dir, parent.join("backups"), genesis, identity, Time::ZERO)
    }

    /// Starts the host of an interrupted run, if there is one, and lets it finish its day.
    fn resume(parent: &Path) -> Option<Self> {
        let data_dir = DataDir::new(&parent.join("host"));
        let genesis = data_dir.genesis().ok()?;
        let (identity, _) = Identity::load_or_create(data_dir.directory(), 0, None).unwrap();
        let local = list(&Directory::new(&data_dir.game_backups())).unwrap().backups;
        // No block is more than one interval of the game's backups newer than the last one.
        let seconds = local.last()?.created + 5 * 60 - genesis.time.as_millis() / 1000;
        let now = Time::ZERO + Duration::from_secs(seconds);
        let mut host = Self::start(data_dir, parent.join("backups"), genesis, identity, now);
        host.close_tables();
        host.run_until(seconds.next_multiple_of(DAY));
        Some(host)
    }

    fn start(
        data_dir: DataDir,
        folder: PathBuf,
        genesis: Genesis,
        identity: Identity,
        now: Time,
    ) -> Self {
        let origin = Subject::new(data_dir.directory(), &genesis, &identity.keypair).origin();
        let mut recovery =
            Recovery::open(&journal::directory(data_dir.directory()), origin).unwrap();
        let mut setup =
            Setup::new(genesis.clone(), identity.keypair.clone(), identity.proof, [3; 32]);
        setup.begins = recovery.begins();
        let node = Node::new(setup, now, recovery.by_ref()).unwrap();
        let journal = recovery.finish().unwrap();
        let job = |schedule, path: &Path| Job { schedule, target: Directory::new(path), due: 0 };
        let jobs = vec![
            job(Schedule::GAME, &data_dir.game_backups()),
            job(Schedule::NODE.every(Duration::from_secs(5 * 60)), &folder),
        ];
        let guests = (1..=GUESTS).map(|seed| Keypair::from_seed([seed; 32])).collect();
        let mut host = Self {
            data_dir,
            folder,
            genesis,
            identity,
            guests,
            node,
            journal,
            jobs,
            now,
            clock_due: 0,
            backup_pause: 0,
        };
        host.expedite_backups();
        host
    }

    /// Stops as a node does, with a last backup to each target, and starts again.
    fn restart(mut self) -> Self {
        self.persist();
        let now = self.unix_ms() / 1000;
        let Self { data_dir, folder, genesis, identity, node, journal, jobs, now: time, .. } = self;
        drop((node, journal));
        let subject = Subject::new(data_dir.directory(), &genesis, &identity.keypair);
        for Job { schedule, target, .. } in jobs {
            assert_eq!(schedule.finish(subject, &target, now).unwrap().1, None);
        }
        Self::start(data_dir, folder, genesis, identity, time + Duration::from_secs(5))
    }

    fn play_night(&mut self) {
        let (name, bank) = (self.genesis.name.clone(), Chips(1_000_000));
        self.operate(Operation::OpenTable { name, rules: Rules::default(), bank });
        let table = self.node.state().tables().next().expect("the table opens").0;
        let amount = Chips(5 * ROLLS);
        self.operate(Operation::Game(GameOperation::StartNight { table, buy_in: amount }));
        self.expedite_backups();
        for player in self.guests.iter().map(address).collect::<Vec<_>>() {
            self.operate(Operation::Game(GameOperation::Grant { player, amount }));
        }
        self.all_guests(&Operation::Sit { table });
        for _ in 0..ROLLS {
            let next = self.seconds() + ROLL_SECONDS;
            self.roll(table);
            self.run_until(next);
        }
        self.close_tables();
        let path = self.data_dir.directory().join("nights.earlier");
        let mut results = files::private().create(true).append(true).open(path).unwrap();
        writeln!(results, "{:0RESULT_BYTES$}", self.seconds()).unwrap();
        self.expedite_backups();
    }

    fn close_tables(&mut self) {
        for table in self.node.state().tables().map(|(table, _)| table).collect::<Vec<_>>() {
            self.operate(Operation::CloseTable { table });
            self.run_while(|host| host.node.state().table(table).is_some());
        }
    }

    /// Everybody bets, and the shooter rolls.
    fn roll(&mut self, table: TableId) {
        let game = &self.node.state().table(table).unwrap().table;
        let round = game.round();
        let bet = if game.point().is_none() { Bet::Pass } else { Bet::Field };
        self.all_guests(&Operation::Bet { table, round, bet, amount: Chips(5) });
        self.all_guests(&Operation::Ready { table, round });
        let shooter = self.node.state().table(table).unwrap().table.shooter().unwrap();
        let shooter = self.guests.iter().find(|guest| guest.peer().0 == shooter.0).unwrap().clone();
        self.submit(&shooter, Operation::Roll { table, round });
        self.run_while(|host| {
            let game = &host.node.state().table(table).unwrap().table;
            game.round() == round || !matches!(game.phase(), Phase::Betting { .. })
        });
    }

    fn operate(&mut self, operation: Operation) {
        self.node.submit(self.now, Command::Operate(operation)).unwrap();
        self.finalize();
    }

    fn all_guests(&mut self, operation: &Operation) {
        for guest in self.guests.clone() {
            self.submit(&guest, operation.clone());
        }
        self.finalize();
    }

    fn submit(&mut self, guest: &Keypair, operation: Operation) {
        let nonce = Nonce(self.node.state().account(&guest.peer()).unwrap().nonce.0 + 1);
        let expires = Height(self.node.header().height.0 + 100);
        let transaction = Transaction { sender: address(guest), nonce, expires, operation };
        let signed = transaction.sign(guest, self.genesis.network()).signed().clone();
        self.node.submit(self.now, Command::Submit(signed)).unwrap();
    }

    fn finalize(&mut self) {
        self.run_while(|host| host.node.status().waiting_transactions > 0);
    }

    fn run_while(&mut self, condition: impl Fn(&Self) -> bool) {
        let deadline = self.seconds() + 10 * 60;
        while condition(self) {
            assert!(self.seconds() < deadline, "play is stuck: {:?}", self.node.status());
            self.step();
        }
    }

    fn run_until(&mut self, seconds: u64) {
        while self.seconds() < seconds {
            self.step();
        }
    }

    /// Jumps to the node's next deadline, and makes the backups that are due by then.
    fn step(&mut self) {
        self.persist();
        self.now = self.node.deadline().expect("it has not halted").max(self.now);
        let (seconds, unix_ms) = (self.seconds(), self.unix_ms());
        if seconds >= self.clock_due {
            self.node.handle(self.now, Event::WallClock { unix_ms });
            self.clock_due = seconds + 60;
        }
        self.node.handle(self.now, Event::Tick);
        self.persist();
        let subject =
            Subject::new(self.data_dir.directory(), &self.genesis, &self.identity.keypair);
        for job in self.jobs.iter_mut().filter(|job| job.due <= seconds) {
            let run = job.schedule.run(subject, &job.target, unix_ms / 1000, |_| {}).unwrap();
            assert_eq!(run.problem, None);
            // A short wait means that history is left to write.
            let wait = run.wait.as_secs();
            job.due = seconds + if wait < 60 { wait } else { wait.max(self.backup_pause) };
        }
    }

    fn persist(&mut self) {
        loop {
            while let Some(action) = self.node.poll() {
                if let Action::Persist { position, record } = action {
                    self.journal.append(position, &record).unwrap();
                }
            }
            let Some(position) = self.journal.sync().unwrap() else { return };
            self.node.handle(self.now, Event::Persisted { position });
        }
    }

    fn expedite_backups(&mut self) {
        for job in &mut self.jobs {
            job.schedule.expedite();
            job.due = 0;
        }
    }

    /// Restores the game in the new data directory `new`, and measures a start there.
    fn restore_and_start(&self, new: &Path) {
        files::create_private_directory(new).unwrap();
        fs::copy(self.data_dir.directory().join("identity"), new.join("identity")).unwrap();
        let height = self.node.header().height.0;
        let began = Instant::now();
        let restored = json(new, &["game", "restore", "--target", self.folder.to_str().unwrap()]);
        let restore = began.elapsed();
        assert_eq!(restored["height"], height);

        let start = |flags: &[&str]| {
            let mut node = command(new, &["node", "--listen", "127.0.0.1:0", "--log", "error"]);
            Process::spawn_ready(node.args(flags).env("BITCRAPS_LAN", "off"))
        };
        let began = Instant::now();
        let node = start(&["--accept-lost-journal"]);
        // Each step must make progress in time, however many blocks there are.
        let mut indexed = 0;
        while indexed < height {
            indexed = block_until("the history is indexed", || {
                json(new, &["history"])["height"].as_u64().filter(|now| *now > indexed)
            });
        }
        let indexing = began.elapsed();
        assert!(node.stop(Signal::TERM).success());

        let began = Instant::now();
        let node = start(&[]);
        let start = began.elapsed();
        let guest = address(&self.guests[0]).to_string();
        json(new, &["transfer", &guest, "1"]);
        let memory = megabytes(resident_kilobytes(node.child.id()) * 1024);
        println!(
            "  restore {restore:.1?}, first start with indexing {indexing:.1?}, later start \
             {start:.2?}, memory {memory}, history index {}",
            megabytes(new.join("history.redb").metadata().unwrap().len())
        );
        drop(node);
        fs::remove_dir_all(new).unwrap();
    }

    fn print_sizes(&self, day: u64, elapsed: Duration, written: u64) {
        let describe = |folder: &Path| {
            format!("{} in {} files", megabytes(total(folder)), sizes(folder).len())
        };
        println!(
            "day {day} ({elapsed:.0?}): {} blocks, journal {}, backups {}, game-backups {}; \
             {} written to both that day; `backup create` takes {:.0?}",
            self.node.header().height,
            megabytes(total(&self.journal_directory())),
            describe(&self.folder),
            describe(&self.data_dir.game_backups()),
            megabytes(written),
            self.time_backup(),
        );
    }

    /// Returns the shortest of a few runs of `backup create`, whose files it removes again.
    fn time_backup(&self) -> Duration {
        let run = |_| {
            let began = Instant::now();
            let arguments = ["backup", "create", "--target", self.folder.to_str().unwrap()];
            let created = json(self.data_dir.directory(), &arguments);
            let elapsed = began.elapsed();
            fs::remove_file(self.folder.join(created["name"].as_str().unwrap())).unwrap();
            elapsed
        };
        (0..20).map(run).min().unwrap()
    }

    /// Returns the files of both targets, with their sizes.
    fn backups(&self) -> impl Iterator<Item = (PathBuf, u64)> {
        // A folder does not exist before its first backup.
        let folders = [self.folder.clone(), self.data_dir.game_backups()];
        folders.into_iter().filter(|folder| folder.exists()).flat_map(|folder| sizes(&folder))
    }

    fn journal_directory(&self) -> PathBuf {
        journal::directory(self.data_dir.directory())
    }

    fn seconds(&self) -> u64 {
        self.now.as_micros() / 1_000_000
    }

    fn unix_ms(&self) -> u64 {
        self.genesis.time.as_millis() + self.now.as_micros() / 1000
    }
}

fn address(guest: &Keypair) -> Address {
    Address { peer: guest.peer(), proof: ProofOfWork(0) }
}

fn sizes(folder: &Path) -> Vec<(PathBuf, u64)> {
    let entries = fs::read_dir(folder).unwrap().map(Result::unwrap);
    entries.map(|entry| (entry.path(), entry.metadata().unwrap().len())).collect()
}

fn total(folder: &Path) -> u64 {
    sizes(folder).iter().map(|(_, bytes)| bytes).sum()
}

fn megabytes(bytes: u64) -> String {
    format!("{}.{} MB", bytes / 1_000_000, bytes / 100_000 % 10)
}
