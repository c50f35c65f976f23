//! The promise of "backed up": while that one file is intact, a restore on a new computer returns its
//! blocks, its files and its privacy. It names exactly the older blocks that it lacks, and only harm to
//! the target can cost one.
//!
//! Sequences mix nights, restores, returns to an earlier state, wrong clocks, cleanups by age, and lost
//! or damaged files in the journal and the target.

use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};

use bitcraps_protocol::block::{BlockHash, Header, Height};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::event::Label;
use proptest::prelude::*;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;

use super::super::machine::{Machine, START_SECONDS};
use super::super::{days, files_in, plans, scratch};
use super::{DAY, Damage, DamageKind, damage, pick};
use crate::backup::{Catalog, Directory, Restore, Schedule, Unusable, earlier};
use crate::data_dir::DataDir;
use crate::journal::{self, Scanner, tips};
use crate::rescue::{Refusal, Restored, Restorer};

/// The files that each night replaces.
const FILES: [&str; 3] = ["nights", "group-terms", "key-copies"];

#[derive(Clone, Copy, Debug)]
enum Step {
    /// A week passes, and the host plays these numbers of payments, with a scheduled run after each.
    Night([u8; 2]),
    /// The data directory is lost, and restored from the target.
    LoseComputer,
    /// The host restores an earlier backup on purpose.
    Return(usize),
    /// The clock is wrong by this many days from now on.
    SetClock(i64),
    /// A job deletes the files that are really older than this many days.
    CleanUp(u64),
    DamageJournal(Damage),
    DamageTarget(Damage),
    /// `backup prune` with this many days.
    Prune(u64),
    /// A restore on a new computer is compared with the promise.
    Check,
}

struct Model {
    machine: Machine,
    folder: PathBuf,
    is_private: bool,
    /// The real time, and the error of the clock.
    time: u64,
    error: i64,
    nights: u64,
    /// The real time at which each file in the target appeared.
    written: SortedMap<PathBuf, u64>,
    promise: Option<Promise>,
    /// The blocks that the target must have, unless it is harmed.
    held: SortedSet<BlockHash>,
    /// Whether a file in the target may be damaged, which the node finds only after some days.
    has_damage: bool,
    has_set_clock: bool,
    /// Whether nothing has touched the last night's other backups.
    has_earlier_backup: bool,
}

/// The last backup of which a stop has said "backed up".
struct Promise {
    path: PathBuf,
    bytes: Vec<u8>,
    tip: Header,
    night: u64,
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        9 => [1..9_u8, 0..5].prop_map(Step::Night),
        1 => Just(Step::LoseComputer),
        2 => (1..9_usize).prop_map(Step::Return),
        2 => prop::sample::select(&[0, 0, 370, -370, 20, -3]).prop_map(Step::SetClock),
        1 => prop::sample::select(&[1, 10, 30]).prop_map(Step::CleanUp),
        2 => damage().prop_map(Step::DamageJournal),
        2 => (damage(), 0..40_usize).prop_map(|(it, file)| Step::DamageTarget(Damage { file, ..it })),
        1 => prop::sample::select(&[0, 10]).prop_map(Step::Prune),
        2 => Just(Step::Check),
    ]
}

fn sequence() -> impl Strategy<Value = (bool, Vec<Step>)> {
    (any::<bool>(), prop::collection::vec(step(), 2..24))
}

proptest! {
    #![proptest_config(ProptestConfig {
        max_shrink_iters: 200,
        failure_persistence: None,
        ..ProptestConfig::with_cases(bitcraps_protocol::testing::sampling::choose(10, 48))
    })]

    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn newest_backup_is_enough((is_private, steps) in sequence()) {
        run(is_private, &steps);
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn backups_that_continue_each_other_break_the_promise() {
    earlier::set(true);
    let mut runner = TestRunner::deterministic();
    let mut drawn = (0..200).map(|_| sequence().new_tree(&mut runner).unwrap().current());
    let is_broken = |(is_private, steps): (bool, Vec<Step>)| {
        let failure = catch_unwind(AssertUnwindSafe(|| run(is_private, &steps))).err();
        let text = failure.and_then(|panic| panic.downcast::<String>().ok());
        text.is_some_and(|text| text.contains("the promised"))
    };
    assert!(drawn.any(is_broken));
}

/// The abandoned branch ends at a snapshot, and the history file with its last blocks is damaged.
#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn higher_branch_without_readable_blocks_stays_abandoned() {
    use Step::{CleanUp, DamageTarget, LoseComputer, Night, Return};
    let damage = Damage { file: 24, offset: 0, kind: DamageKind::Flip };
    let first = [LoseComputer, Night([1, 1]), Return(8), Night([2, 4]), Night([3, 3])];
    let second = [Night([3, 0]), Return(1), Night([7, 1]), Night([8, 1]), Night([3, 2])];
    let third = [Night([8, 1]), Return(3), CleanUp(30), DamageTarget(damage)];
    run(false, &[&first[..], &second, &third].concat());
}

fn run(is_private: bool, steps: &[Step]) {
    let root = scratch();
    let machine = Machine::new(root.path(), "game", 1);
    if is_private {
        machine.data_dir.keep_keys(&plans::keys(1)).unwrap();
    }
    let mut model = Model {
        machine,
        folder: root.path().join("usb"),
        is_private,
        time: START_SECONDS,
        error: 0,
        nights: 0,
        written: SortedMap::new(),
        promise: None,
        held: SortedSet::new(),
        has_damage: false,
        has_set_clock: false,
        has_earlier_backup: false,
    };
    for step in [Step::Night([1, 0])].iter().chain(steps).chain(&[Step::Check]) {
        model.time += 60;
        if !model.apply(*step) {
            return;
        }
        for path in files_in(&model.folder) {
            model.written.entry(path).or_insert(model.time);
        }
    }
}

impl Model {
    /// Returns `false` if the game cannot go on.
    fn apply(&mut self, step: Step) -> bool {
        let target = Directory::new(&self.folder);
        let Machine { data_dir, keypair, .. } = &self.machine;
        match step {
            Step::Night(payments) => return self.night(payments),
            Step::LoseComputer => {
                fs::remove_dir_all(data_dir.directory()).unwrap();
                let restored = self.restore(data_dir);
                return restored.is_ok_and(|it| it.effect.is_some() && !it.is_privacy_unknown);
            }
            Step::Return(index) => {
                let mut catalog = self.catalog(&target);
                let named = pick(catalog.backups.clone(), index);
                if let Some(intact) = named.and_then(|it| catalog.verify(&it, keypair).ok()) {
                    let backups = (&target as _, &intact.chain[..]);
                    let plan = Restore::plan(data_dir.directory(), backups, keypair, true);
                    plan.unwrap().run().unwrap();
                    return self.night([1, 0]);
                }
            }
            Step::SetClock(days) => (self.error, self.has_set_clock) = (days * DAY as i64, true),
            Step::CleanUp(days) => {
                let is_old = |path: &PathBuf| self.written[path] + days * DAY < self.time;
                for path in files_in(&self.folder).into_iter().filter(is_old) {
                    fs::remove_file(path).unwrap();
                    self.held.clear();
                }
            }
            Step::DamageJournal(damage) => drop(damage.apply(files_in(&self.machine.journal()))),
            Step::DamageTarget(damage) => {
                // The names have random parts, so the order goes by the other fields.
                let mut files = files_in(&self.folder);
                files.sort_by_key(|path| (self.written[path], span(path)));
                let harmed = damage.apply(files);
                self.has_damage |= harmed.as_ref().is_some_and(|path| path.exists());
                self.has_earlier_backup &=
                    harmed == self.promise.as_ref().map(|it| it.path.clone());
                self.held.clear();
            }
            Step::Prune(count) => {
                let catalog = self.catalog(&target);
                let plan = catalog.plan_pruning(days(count), Some(keypair)).unwrap();
                catalog.prune(&plan, Some(keypair)).unwrap();
                self.has_earlier_backup &= count > 0;
            }
            Step::Check => self.check(),
        }
        true
    }

    fn night(&mut self, payments: [u8; 2]) -> bool {
        self.time += 7 * DAY;
        self.machine.sleep(7 * DAY);
        if self.machine.stored_tip().is_none() && self.restore(&self.machine.data_dir).is_err() {
            return false;
        }
        self.nights += 1;
        for name in FILES {
            self.machine.data_dir.write(name, format!("{}\n", self.nights).as_bytes()).unwrap();
        }
        // A journal that has lost its end may sign a view again.
        self.machine.signed.clear();
        let (target, mut schedule) = (Directory::new(&self.folder), Schedule::NODE);
        for payments in payments {
            if !self.machine.play(payments, true) {
                return false;
            }
            self.time += 60 * 60;
            let mut run = || schedule.run(self.machine.subject(), &target, self.now(), |_| {});
            assert!((0..100).any(|_| run().unwrap().wait.as_secs() > 1), "the history never ends");
        }
        let tip = self.machine.tip();
        self.machine.running = None;
        self.time += 60;
        let (height, _) = schedule.finish(self.machine.subject(), &target, self.now()).unwrap();
        assert_eq!(height, tip.height, "the stop does not back up the last block");
        let is_new = |path: &PathBuf| {
            path.extension().is_some_and(|it| it == "backup")
                && path.file_name().unwrap().to_str().unwrap().starts_with(&self.now().to_string())
                && !self.written.contains_key(path)
        };
        let path = files_in(&self.folder).into_iter().find(is_new).unwrap();
        self.promise =
            Some(Promise { bytes: fs::read(&path).unwrap(), path, tip, night: self.nights });
        self.has_earlier_backup = true;
        let is_journal_intact = journal::check(&self.machine.journal(), |_| {}).unwrap().damage;
        if !self.has_damage && is_journal_intact.is_none() {
            self.held.extend(self.blocks_in(&self.machine.data_dir).into_values());
        }
        true
    }

    fn check(&self) {
        let Some(promise) = &self.promise else { return };
        let content = fs::read(&promise.path).ok();
        let is_kept = content.as_ref() == Some(&promise.bytes);
        let name = promise.path.file_name().unwrap().to_str().unwrap();
        let home = scratch();
        let new = DataDir::new(home.path());
        let restored = match self.restore(&new) {
            Err(Refusal::Unusable(Unusable::Undecided(branches))) => {
                assert!(self.has_set_clock, "it asks, although the clock was always right");
                assert!(!is_kept || branches.iter().any(|branch| branch.backup.name == name));
                return assert!(files_in(home.path()).is_empty(), "it asks after a change");
            }
            result => result.unwrap(),
        };
        let Some(effect) = restored.effect else {
            return assert!(!is_kept, "the promised backup of night {} is unusable", promise.night);
        };
        let blocks = self.blocks_in(&new);
        let origin = self.machine.origin();
        let last = tips(Scanner::open(&journal::directory(home.path()), origin).unwrap()).last();
        let ancestry = self.machine.ancestry(&self.machine.blocks[&last.unwrap().hash]);
        assert!(blocks.iter().all(|(height, hash)| ancestry[height] == *hash), "it mixes branches");
        let named = effect.missing.0.iter().flat_map(|(first, last)| first.0..=last.0).map(Height);
        let absent = ancestry.keys().copied().filter(|height| !blocks.contains_key(height));
        assert_eq!(Vec::from_iter(named), Vec::from_iter(absent), "the missing blocks");
        let is_private = !new.keys().unwrap().keys.is_empty();
        assert!(is_private == self.is_private || restored.is_privacy_unknown, "it is public");
        if !is_kept {
            let is_named = effect.faults.iter().any(|fault| fault.contains(name));
            let is_lower = effect.height < promise.tip.height;
            let is_own = self.machine.ancestry(&promise.tip).get(&effect.height)
                == ancestry.get(&effect.height);
            assert!(
                is_own || content.is_none() || !self.has_earlier_backup,
                "it revives another branch"
            );
            return assert!(content.is_none() || is_named || !is_lower, "it hides the damage");
        }
        assert_eq!(last.unwrap().hash, promise.tip.hash(), "the promised block");
        assert!(!restored.is_privacy_unknown, "the promised privacy of night {}", promise.night);
        for file in FILES {
            let text = new.read(file).unwrap().unwrap_or_default();
            assert_eq!(
                text.lines().next(),
                Some(&*promise.night.to_string()),
                "the promised {file}"
            );
        }
        let lost =
            ancestry.iter().find(|(at, hash)| self.held.contains(hash) && !blocks.contains_key(at));
        assert_eq!(lost, None, "the promised history");
    }

    fn restore(&self, data_dir: &DataDir) -> Result<Restored, Refusal> {
        let Machine { genesis, keypair, .. } = &self.machine;
        let target = Directory::new(&self.folder);
        Restorer::new(data_dir, Some(&target), self.now()).restore(genesis, keypair)
    }

    fn blocks_in(&self, data_dir: &DataDir) -> SortedMap<Height, BlockHash> {
        let directory = journal::directory(data_dir.directory());
        let records = Scanner::open(&directory, self.machine.origin()).unwrap();
        let blocks = tips(records.filter(|record| matches!(record.label, Label::Block(_))));
        blocks.map(|tip| (tip.height, tip.hash)).collect()
    }

    fn catalog<'a>(&self, target: &'a Directory) -> Catalog<'a> {
        Catalog::open(target, self.machine.origin(), self.now()).unwrap()
    }

    fn now(&self) -> u64 {
        self.time.saturating_add_signed(self.error)
    }
}

/// Returns the fields of a file's name other than its tags.
fn span(path: &Path) -> Vec<String> {
    let name = path.file_name().unwrap().to_str().unwrap();
    name.split('-').enumerate().filter(|(index, _)| *index != 1).map(|it| it.1.into()).collect()
}
