//! Every state that a power cut can leave of a validator's journal and backups, in all combinations.
//! The test `crashes` of `bitcraps-tokio` covers whole processes, and their other files.

use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};

use bitcraps_protocol::block::{BlockHash, Header, Height, View};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::event::RecordKey;
use bitcraps_protocol::identity::{Epoch, Keypair};
use bitcraps_protocol::testing::sampling;

use super::machine::{INTERVAL, Machine, START_SECONDS};
use super::{DAY, Game, days, files_in, flip, scratch};
use crate::backup::{Directory, FILE_BLOCKS, Restore, Schedule, chain, earlier};
use crate::data_dir::DataDir;
use crate::files;
use crate::files::crash::{Crash, Trace};
use crate::journal::{self, Recovery};

/// More combinations than any point of these scenarios has.
const COMBINATIONS: usize = 100_000;
const SAMPLED: usize = 23;

/// The results that have been reported so far.
#[derive(Clone, Default)]
struct Promise {
    is_founded: bool,
    block: Option<Header>,
    proposals: SortedMap<(Epoch, View), BlockHash>,
    backup: Height,
    /// The idempotency keys in the backups from then on, if there are any.
    keys: Option<Vec<u8>>,
    /// The command that is running, which its user repeats after a power cut.
    unfinished: Option<fn(&Game)>,
    /// Whether a restore has discarded the key's votes.
    has_lost_votes: bool,
}

struct Scenario {
    game: Game,
    root: PathBuf,
    /// The promise before the first acknowledgement, and after each.
    promises: Vec<Promise>,
}

type Recording = (Scenario, Trace);

impl Scenario {
    /// Founds a network whose backups go to a new folder.
    fn found() -> Recording {
        let home = scratch();
        let root = home.path().join("root");
        fs::create_dir(&root).unwrap();
        let mut trace = Trace::begin(&root).unwrap();
        let machine = trace.record(|_| {
            let (directory, keypair) = (root.join("data/game"), Keypair::from_seed([1; 32]));
            journal::prepare_for(&journal::directory(&directory), keypair.peer()).unwrap();
            Machine::found(DataDir::new(&directory), "game", keypair)
        });
        let target = Directory::new(&root.join("disk/backups"));
        let game = Game { machine, target, now: START_SECONDS, _home: home };
        let mut scenario = Self { game, root, promises: vec![Promise::default()] };
        scenario.promise(&mut trace, |promise| promise.is_founded = true);
        (scenario, trace)
    }

    /// Records `command` on a stopped game with a backup, after `prepare`.
    fn of_command(prepare: impl FnOnce(&mut Self), command: fn(&Game)) -> Recording {
        let (mut scenario, mut trace) = Self::found();
        scenario.play_to(&mut trace, INTERVAL + 3);
        scenario.back_up(&mut trace);
        scenario.game.machine.running = None;
        drop(trace);
        let last = scenario.promises.pop().unwrap();
        scenario.promises =
            vec![Promise { unfinished: Some(command), has_lost_votes: true, ..last }];
        prepare(&mut scenario);
        let mut trace = Trace::begin(&scenario.root).unwrap();
        trace.record(|_| command(&scenario.game));
        scenario.promise(&mut trace, |promise| promise.unfinished = None);
        (scenario, trace)
    }

    fn promise(&mut self, trace: &mut Trace, change: impl FnOnce(&mut Promise)) {
        let mut promise = self.promises.last().unwrap().clone();
        change(&mut promise);
        self.promises.push(promise);
        trace.acknowledge().unwrap();
    }

    fn play_to(&mut self, trace: &mut Trace, height: u64) {
        loop {
            let machine = &mut self.game.machine;
            assert!(trace.record(|_| machine.play(1, false)));
            let (block, proposals) = (machine.tip(), machine.signed.clone());
            self.promise(trace, |it| (it.block, it.proposals) = (Some(block), proposals));
            if block.height.0 >= height {
                return;
            }
        }
    }

    fn back_up(&mut self, trace: &mut Trace) {
        let height = trace.record(|_| self.game.back_up()).newest;
        self.promise(trace, |promise| promise.backup = height);
    }

    /// Kills the node when it has written the records of one more payment, but synced none of them.
    fn kill_before_a_sync(&mut self, trace: &mut Trace) {
        let directory = self.game.machine.journal();
        let before = files_in(&directory);
        let watermark = fs::read(directory.join("durable")).unwrap();
        let (machine, origin) = (&self.game.machine, self.game.machine.origin());
        let known = Recovery::open_whole(&machine.journal(), origin).unwrap().count();
        let segment = &before[before.len() - 2];
        let content = fs::read(segment).unwrap();
        assert!(self.game.machine.play(1, false));
        self.game.machine.running = None;
        let new: Vec<_> = Recovery::open_whole(&directory, origin).unwrap().skip(known).collect();

        for path in files_in(&directory).iter().filter(|path| !before.contains(path)) {
            fs::remove_file(path).unwrap();
        }
        fs::write(segment, content).unwrap();
        fs::write(directory.join("durable"), watermark).unwrap();
        trace.record(|_| {
            let mut journal = Recovery::open(&directory, origin).unwrap().finish().unwrap();
            new.iter().for_each(|record| journal.append(journal.next(), record).unwrap());
            // A load flushes the buffer.
            journal.load(RecordKey::Block(Height(1))).unwrap();
        });
    }

    fn move_journal_to_another_disk(&self) {
        let (link, place) = (self.game.machine.journal(), self.root.join("other-disk"));
        fs::rename(&link, &place).unwrap();
        std::os::unix::fs::symlink(place, link).unwrap();
    }

    /// Returns the first of `crashes` that breaks a promise.
    fn find_failure(&mut self, mut crashes: impl Iterator<Item = Crash>) -> Option<Crash> {
        crashes.find(|crash| catch_unwind(AssertUnwindSafe(|| self.check(crash))).is_err())
    }

    fn check(&mut self, Crash { state, acknowledged }: &Crash) {
        let (game, promise) = (&mut self.game, &self.promises[*acknowledged]);
        game.machine.running = None;
        state.write_to(&self.root).unwrap();
        if !promise.is_founded && !game.machine.data_dir.has_genesis() {
            return;
        }
        assert_eq!(game.machine.data_dir.genesis().unwrap(), game.machine.genesis);
        let findings = |game: &Game| journal::check_start(&game.machine.data_dir, |_| {}).unwrap();
        let height = promise.block.map(|block| block.height);
        if let Some(command) = promise.unfinished {
            let found = findings(game);
            let seems_whole = found.segments > 0 && found.damage.is_none();
            assert!(!seems_whole || found.newest_block >= height, "a part passes for the journal");
            command(game);
        }
        let found = findings(game);
        assert!(found.damage.is_none() && found.newest_block >= height, "{found:?}");
        let is_unused =
            journal::is_prepared_for(&game.machine.journal(), game.machine.keypair.peer());
        assert!(height.is_none() || !is_unused.unwrap(), "a key that has voted seems unused");

        let catalog = game.catalog();
        assert!(catalog.unreadable.is_empty(), "{:?}", catalog.unreadable);
        let choice = catalog.choose(&game.machine.keypair).unwrap();
        let intact = choice.intact;
        let backed_up = intact.as_ref().map(|intact| intact.verified.height).unwrap_or_default();
        assert!(backed_up >= promise.backup, "a backup is lost");
        assert!(backed_up <= found.newest_block.unwrap_or_default(), "a backup is ahead");

        if let Some((keys, intact)) = promise.keys.as_ref().zip(intact) {
            assert_eq!(game.keys_in(intact.chain.last().unwrap()), *keys);
            let mut gaps = intact.verified.missing.0.iter();
            assert!(gaps.all(|(first, _)| *first > promise.backup), "old blocks are lost");
            check_next_run(game);
        }

        let machine = &mut game.machine;
        // The machine fails if it contradicts one of these.
        machine.signed.clone_from(&promise.proposals);
        assert!(machine.play(1, promise.has_lost_votes), "the validator does not vote");
        assert!(promise.block.is_none_or(|block| machine.leads_to(&machine.tip(), &block)));
    }
}

/// A first start, the change of epoch that follows it, snapshots, and the pruning of both kinds.
fn play() -> Recording {
    let (mut scenario, mut trace) = Scenario::found();
    scenario.game.machine.keep = Some(INTERVAL);
    for snapshots in 1..=2 {
        scenario.play_to(&mut trace, snapshots * INTERVAL + 1);
        scenario.back_up(&mut trace);
    }
    scenario.play_to(&mut trace, 3 * INTERVAL + 2);
    let game = &mut scenario.game;
    let oldest = Recovery::open_whole(&game.machine.journal(), game.machine.origin()).unwrap();
    assert!(oldest.begins().0 > 0, "nothing was pruned");
    trace.record(|_| {
        game.back_up();
        assert_eq!(game.prune(days(0)).len(), 2);
    });
    (scenario, trace)
}

/// Checks that the schedule completes whatever a power cut has left.
fn check_next_run(game: &mut Game) {
    let now = game.now;
    let mut schedule = Schedule::NODE;
    let new = game.run_after(&mut schedule, DAY);
    assert!(game.missing(&new).is_empty());
    game.now = now;
}

/// Records a scheduled run, `seconds` and some `blocks` after those that `prepare` makes.
fn schedule(prepare: fn(&mut Game, &mut Schedule), blocks: u8, seconds: u64) -> Recording {
    let (mut scenario, trace) = Scenario::found();
    drop(trace);
    let (game, mut schedule) = (&mut scenario.game, Schedule::NODE);
    let mut promise = scenario.promises.pop().unwrap();
    promise.keys = Some(game.write_keys(0..25));
    prepare(game, &mut schedule);
    promise.backup = game.catalog().latest().unwrap().newest;
    assert!(game.machine.play(blocks, false));
    scenario.promises = vec![promise];
    let before = game.catalog().files().cloned().collect::<Vec<_>>();
    let mut trace = Trace::begin(&scenario.root).unwrap();
    let new = trace.record(|_| game.run_after(&mut schedule, seconds));
    assert!(before.iter().any(|old| game.catalog().files().all(|file| file != old)), "it prunes");
    scenario.promise(&mut trace, |promise| promise.backup = new.newest);
    (scenario, trace)
}

/// A backup and a start each find records that a killed node has left in the page cache.
fn kills() -> Recording {
    let (mut scenario, mut trace) = Scenario::found();
    scenario.play_to(&mut trace, INTERVAL + 1);
    scenario.kill_before_a_sync(&mut trace);
    scenario.back_up(&mut trace);
    assert_eq!(scenario.promises.last().unwrap().backup.0, scenario.game.height());
    scenario.play_to(&mut trace, 0);
    scenario.kill_before_a_sync(&mut trace);
    scenario.play_to(&mut trace, 0);
    (scenario, trace)
}

/// A start finds a journal and a segment that a killed process has renamed without a sync.
fn unsynced_names() -> Recording {
    let hide = |scenario: &mut Scenario| {
        let directory = scenario.game.machine.journal();
        let segment = files_in(&directory).into_iter().nth_back(1).unwrap();
        for path in [segment, directory] {
            fs::rename(&path, files::unfinished(&path)).unwrap();
        }
    };
    Scenario::of_command(hide, |game| {
        let directory = game.machine.journal();
        for parent in [game.machine.data_dir.directory(), &directory] {
            for path in files_in(parent).iter().filter(|path| files::is_unfinished(path)) {
                fs::rename(path, path.with_extension("")).unwrap();
            }
        }
        Recovery::open(&directory, game.machine.origin()).unwrap().finish().unwrap();
    })
}

fn restore_backup(game: &Game) {
    let Machine { data_dir, keypair, .. } = &game.machine;
    let catalog = game.catalog();
    let chain = chain(&catalog.history, catalog.latest().unwrap());
    Restore::plan(data_dir.directory(), (&game.target, &chain), keypair, true)
        .unwrap()
        .run()
        .unwrap();
}

fn restore() -> Recording {
    Scenario::of_command(|_| {}, restore_backup)
}

fn restore_in_place() -> Recording {
    Scenario::of_command(|scenario| scenario.move_journal_to_another_disk(), restore_backup)
}

fn damage_old_segment(scenario: &mut Scenario) {
    flip(&files_in(&scenario.game.machine.journal())[0], 200);
}

fn repair() -> Recording {
    Scenario::of_command(damage_old_segment, |game| drop(game.repair(None)))
}

fn repair_in_place() -> Recording {
    let prepare = |scenario: &mut Scenario| {
        scenario.move_journal_to_another_disk();
        damage_old_segment(scenario);
    };
    Scenario::of_command(prepare, |game| drop(game.repair(None)))
}

#[expect(clippy::print_stdout, reason = "`--nocapture` shows the number of states")]
fn assert_survives((mut scenario, trace): Recording) {
    let crashes = trace.crashes(COMBINATIONS, None).unwrap();
    println!("{} states", crashes.len());
    let failure = scenario.find_failure(sampling::sample(crashes.into_iter(), SAMPLED));
    assert!(failure.is_none(), "{failure:?}");
}

#[test]
fn play_snapshots_pruning_and_backups_survive_every_power_cut() {
    assert_survives(play());
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn history_and_pruning_survive_every_power_cut() {
    // Short history files become one.
    let short_files = |game: &mut Game, schedule: &mut Schedule| {
        while game.height() + INTERVAL < FILE_BLOCKS {
            game.advance(schedule, 60 * 60);
        }
    };
    assert_survives(schedule(short_files, 2 * INTERVAL as u8, DAY));
    // The backups of 0.8.0 expire.
    let upgrade = |game: &mut Game, schedule: &mut Schedule| {
        for week in 0..6 {
            earlier::set(week < 2);
            game.advance(schedule, 7 * DAY);
        }
    };
    assert_survives(schedule(upgrade, 1, 7 * DAY));
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn records_of_a_killed_node_are_durable_before_they_are_used() {
    assert_survives(kills());
    assert_survives(unsynced_names());
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn interrupted_restore_can_be_repeated() {
    assert_survives(restore());
    assert_survives(restore_in_place());
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn interrupted_repair_can_be_repeated() {
    assert_survives(repair());
    assert_survives(repair_in_place());
}

/// Returns the file and the function of a source location.
fn function_at(site: &str) -> String {
    let [path, line, _] = site.split(':').collect::<Vec<_>>()[..] else { panic!("{site}") };
    let path = path.split_once("src/").unwrap().1;
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("src").join(path);
    let source = fs::read_to_string(source).unwrap();
    let before = source.lines().take(line.parse().unwrap());
    let names = before.filter_map(|line| line.split_once("fn ")?.1.split(['(', '<']).next());
    format!("{path} {}", names.last().unwrap())
}

#[test]
#[ignore = "slow; `.ci/long crashes` runs it"]
#[expect(clippy::print_stdout, reason = "`--nocapture` shows the verdict on each sync")]
fn scenarios_fail_without_any_sync_that_they_need() {
    let scenarios =
        [unsynced_names, kills, restore, repair_in_place, restore_in_place, play, repair];
    let mut recordings = scenarios.map(|record| record());
    let sites: SortedSet<_> = recordings.iter().flat_map(|it| it.1.syncs().unwrap()).collect();
    let mut unneeded = Vec::new();
    for site in sites {
        let fails = recordings.iter_mut().any(|(scenario, trace)| {
            let all = trace.crashes(100, None).unwrap().into_iter();
            let known: SortedMap<_, _> = all.map(|it| (it.state, it.acknowledged)).collect();
            let crashes = trace.crashes(100, Some(&site)).unwrap().into_iter();
            let new = crashes.filter(|crash| known.get(&crash.state) != Some(&crash.acknowledged));
            scenario.find_failure(new).is_some()
        });
        println!(
            "without {} ({site}): {}",
            function_at(&site),
            if fails { "fails" } else { "passes" }
        );
        unneeded.extend((!fails).then(|| function_at(&site)));
    }
    let expected = [
        // Its second sync is for file systems on which a rename is not atomic.
        "files.rs rename",
        // It removes only staging directories, which their next user removes again.
        "files.rs remove_dir_all",
        // Readers accept a torn last mark, but those of releases up to 0.6.0 do not.
        "journal/mod.rs begin_segment",
    ];
    assert_eq!(unneeded, expected);
}
