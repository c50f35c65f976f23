//! A model-based test of an operator's actions on two nodes that share a backup target.
//!
//! After every step but damage, the highest recoverable state of both nodes is at least what it
//! was. Each command is also compared with the blocks that the nodes really finalized.
//! `PROPTEST_CASES` and `PROPTEST_RNG_SEED` draw more and other sequences.

mod durability;
mod operator;

use std::fs;
use std::path::{Path, PathBuf};

use bitcraps_protocol::block::{Header, Height};
use bitcraps_protocol::collections::SortedSet;
use proptest::prelude::*;

use super::machine::{INTERVAL, Machine, START_SECONDS};
use super::{contents, days, files_in, scratch};
use crate::backup::{Backup, Catalog, Directory, Intact, Kind, Restore, Schedule, Unusable};
use crate::files::quota::FREE;
use crate::journal::{self, Aside, Repair, Scanner, final_height};
use crate::rescue::{Refusal, Restorer, is_loss_accepted};

const DAY: u64 = 24 * 60 * 60;

#[derive(Clone, Copy, Debug)]
enum Step {
    Play {
        payments: u8,
        accept_loss: bool,
    },
    Kill,
    DamageJournal(Damage),
    DamageBackup(Damage),
    DeleteJournal,
    /// The next step can write only this many bytes.
    FillDisk(usize),
    /// Sets the clock forward or back by this many hours.
    MoveClock(i64),
    Create {
        full: bool,
    },
    RunSchedule,
    Prune {
        days: u64,
        has_key: bool,
    },
    Verify,
    Repair {
        from: Option<usize>,
    },
    Restore {
        backup: Option<usize>,
        replace: bool,
    },
    RestoreGame,
}

#[derive(Clone, Copy, Debug)]
struct Damage {
    /// Counted from the last file.
    file: usize,
    offset: usize,
    kind: DamageKind,
}

#[derive(Clone, Copy, Debug)]
enum DamageKind {
    Flip,
    ZeroSector,
    Truncate,
    Delete,
}

#[derive(Clone, Copy, Debug)]
struct Options {
    /// As in a network and its successor.
    share_key: bool,
    prune_journal: bool,
    index_history: bool,
    game_schedule: bool,
}

struct Model {
    options: Options,
    machines: [Machine; 2],
    schedules: [Option<Schedule>; 2],
    /// Whether the file that reveals a truncated journal is damaged.
    lacks_watermark: [bool; 2],
    backups: PathBuf,
    target: Directory,
    now: u64,
    is_disk_full: bool,
}

fn damage() -> impl Strategy<Value = Damage> {
    use DamageKind::*;
    let kind = prop::sample::select(&[Flip, Flip, Flip, ZeroSector, Truncate, Delete]);
    let offset = prop_oneof![5 => 0..20_000_usize, 1 => 0..120_usize];
    (0..8_usize, offset, kind).prop_map(|(file, offset, kind)| Damage { file, offset, kind })
}

fn step() -> impl Strategy<Value = Step> {
    let mostly = || prop::bool::weighted(0.75);
    let index = || prop::option::weighted(0.4, 0..6_usize);
    prop_oneof![
        8 => (1..7_u8, mostly())
            .prop_map(|(payments, accept_loss)| Step::Play { payments, accept_loss }),
        1 => Just(Step::Kill),
        3 => damage().prop_map(Step::DamageJournal),
        2 => damage().prop_map(Step::DamageBackup),
        1 => Just(Step::DeleteJournal),
        2 => (0..8000_usize).prop_map(Step::FillDisk),
        3 => prop::sample::select(&[2, 25, 800, 800, -3, -900]).prop_map(Step::MoveClock),
        5 => mostly().prop_map(|is_usual| Step::Create { full: !is_usual }),
        3 => Just(Step::RunSchedule),
        2 => (prop::sample::select(&[0, 30]), mostly())
            .prop_map(|(days, has_key)| Step::Prune { days, has_key }),
        1 => Just(Step::Verify),
        3 => index().prop_map(|from| Step::Repair { from }),
        2 => (index(), mostly()).prop_map(|(backup, replace)| Step::Restore { backup, replace }),
        2 => Just(Step::RestoreGame),
    ]
}

fn options() -> impl Strategy<Value = Options> {
    [prop::bool::weighted(0.3); 4].prop_map(
        |[share_key, prune_journal, index_history, game_schedule]| Options {
            share_key,
            prune_journal,
            index_history,
            game_schedule,
        },
    )
}

proptest! {
    #![proptest_config(ProptestConfig {
        max_shrink_iters: 400,
        failure_persistence: None,
        ..ProptestConfig::with_cases(bitcraps_protocol::testing::sampling::choose(20, 64))
    })]

    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn no_command_loses_the_best_state(
        options in options(),
        steps in prop::collection::vec((prop::sample::select(&[0, 0, 0, 0, 1]), step()), 1..50),
    ) {
        run(options, &steps);
    }
}

#[test]
fn history_notices_a_fork_inside_a_gap_of_the_journal() {
    run_with_history(&[
        play(5),
        Step::DamageJournal(Damage { file: 5, offset: 0, kind: DamageKind::Flip }),
        Step::Create { full: true },
        Step::DeleteJournal,
        play(1),
        Step::Restore { backup: None, replace: true },
        play(1),
    ]);
}

#[test]
fn history_notices_a_fork_inside_a_gap_of_the_index() {
    run_with_history(&[
        play(2),
        play(6),
        Step::DamageJournal(Damage { file: 7, offset: 8236, kind: DamageKind::Flip }),
        Step::RestoreGame,
        play(1),
        Step::DeleteJournal,
        Step::RestoreGame,
        play(1),
        Step::DeleteJournal,
        play(1),
    ]);
}

#[test]
fn accepting_the_loss_revives_a_journal_without_its_end_and_watermark() {
    let options = Options {
        share_key: false,
        prune_journal: true,
        index_history: false,
        game_schedule: false,
    };
    let damage = |file, offset, kind| Step::DamageJournal(Damage { file, offset, kind });
    let steps = [
        play(5),
        damage(1, 1332, DamageKind::Flip),
        play(4),
        play(2),
        Step::Repair { from: None },
        damage(4, 2560, DamageKind::ZeroSector),
        damage(0, 0, DamageKind::Flip),
        play(1),
    ];
    run(options, &steps.map(|step| (0, step)));
}

fn play(payments: u8) -> Step {
    Step::Play { payments, accept_loss: true }
}

/// Runs `steps` on the first node, and checks its history after each [`Step::Play`].
fn run_with_history(steps: &[Step]) {
    let options = Options {
        share_key: false,
        prune_journal: false,
        index_history: true,
        game_schedule: false,
    };
    run(options, &steps.iter().map(|step| (0, *step)).collect::<Vec<_>>());
}

fn run(options: Options, steps: &[(usize, Step)]) {
    FREE.set(usize::MAX);
    let home = scratch();
    let mut model = Model::new(home.path(), options);
    let mut best = [Height(0); 2];
    let mut free = None;
    for &(node, step) in steps {
        if let Step::FillDisk(bytes) = step {
            free = Some(bytes);
            continue;
        }
        model.is_disk_full = free.is_some();
        FREE.set(free.take().unwrap_or(usize::MAX));
        model.apply(node, step);
        FREE.set(usize::MAX);
        let is_damage =
            matches!(step, Step::DamageJournal(_) | Step::DamageBackup(_) | Step::DeleteJournal);
        let is_shared =
            matches!(step, Step::DamageBackup(_) | Step::Prune { .. } | Step::RunSchedule);
        for index in (0..2).filter(|index| *index == node || is_shared) {
            let height = model.recoverable(index);
            assert!(is_damage || height >= best[index], "{step:?} loses block {}", best[index]);
            best[index] = height;
        }
    }
}

impl Model {
    fn new(home: &Path, options: Options) -> Self {
        let second_key = if options.share_key { 1 } else { 2 };
        let mut machines = [Machine::new(home, "a", 1), Machine::new(home, "b", second_key)];
        machines[0].keep = options.prune_journal.then_some(INTERVAL);
        let backups = home.join("backups");
        Self {
            options,
            machines,
            schedules: [None, None],
            lacks_watermark: [false; 2],
            target: Directory::new(&backups),
            backups,
            now: START_SECONDS,
            is_disk_full: false,
        }
    }

    fn apply(&mut self, node: usize, step: Step) {
        self.now += 1;
        match step {
            Step::Play { payments, accept_loss } => self.play(node, payments, accept_loss),
            Step::Kill => self.kill(node),
            Step::DamageJournal(damage) => self.damage_journal(node, damage),
            Step::DamageBackup(damage) => drop(damage.apply(self.backup_files())),
            Step::DeleteJournal => {
                self.kill(node);
                crate::files::ignore_missing(fs::remove_dir_all(self.machines[node].journal()))
                    .unwrap();
            }
            Step::FillDisk(_) => {}
            Step::MoveClock(hours) => self.now = self.now.saturating_add_signed(hours * 60 * 60),
            Step::Create { full } => self.create(node, full),
            Step::RunSchedule => self.keeping_backups(|model| model.run_schedule(node)),
            Step::Prune { days: count, has_key } => self.keeping_backups(|model| {
                let keypair = has_key.then_some(&model.machines[node].keypair);
                let catalog = model.catalog(node);
                model.unless_full(
                    catalog.prune(&catalog.plan_pruning(days(count), keypair).unwrap(), keypair),
                );
            }),
            Step::Verify => self.verify(node),
            Step::Repair { from } => self.repair(node, from),
            Step::Restore { backup, replace } => self.restore(node, backup, replace),
            Step::RestoreGame => self.restore_game(node),
        }
    }

    fn play(&mut self, node: usize, payments: u8, accept_loss: bool) {
        let machine = &mut self.machines[node];
        let accept_loss = accept_loss || is_loss_accepted(&machine.data_dir);
        let must_play = accept_loss && !self.is_disk_full && machine.stored_tip().is_some();
        let has_played = machine.play(payments, accept_loss);
        assert!(has_played || !must_play, "it does not play on");
        let is_intact = || journal::check(&machine.journal(), |_| {}).unwrap().damage.is_none();
        if has_played && self.options.index_history && is_intact() {
            machine.check_history();
        }
        self.lacks_watermark[node] &= !has_played;
    }

    fn kill(&mut self, node: usize) {
        self.machines[node].running = None;
        self.schedules[node] = None;
    }

    fn damage_journal(&mut self, node: usize, damage: Damage) {
        if matches!(damage.kind, DamageKind::Truncate | DamageKind::Delete) {
            self.kill(node);
        }
        let machine = &mut self.machines[node];
        let file = damage.apply(files_in(&machine.journal()));
        self.lacks_watermark[node] |= file.is_some_and(|file| file.ends_with("durable"));
        if self.lacks_watermark[node] {
            // A journal that loses both its end and its watermark looks like an older copy.
            machine.signed.clear();
        }
    }

    fn create(&self, node: usize, full: bool) {
        let machine = &self.machines[node];
        let kind = if full { Kind::Full } else { Kind::Requested };
        let created = machine.back_up(&mut self.catalog(node), kind);
        let Some(created) = self.unless_full(created) else { return };
        let intact = self.catalog(node).verify(&created, &machine.keypair).expect("it verifies");
        if let Some(tip) = machine.stored_tip() {
            assert_eq!(intact.verified.height, tip.height, "it has the journal's last block");
            self.check_state(&tip, &intact);
        }
    }

    fn run_schedule(&mut self, node: usize) {
        let new = if self.options.game_schedule { Schedule::GAME } else { Schedule::NODE };
        let schedule = self.schedules[node].get_or_insert(new);
        let run = schedule.run(self.machines[node].subject(), &self.target, self.now, |_| {});
        if self.unless_full(run).is_some() {
            let is_fresh = |backup: &Backup| backup.created.abs_diff(self.now) <= 60 * 60;
            assert!(self.catalog(node).backups.iter().any(is_fresh), "no backup is made");
        }
    }

    /// Checks that `work` keeps the best backup of both nodes, whatever their journals hold.
    fn keeping_backups(&mut self, work: impl FnOnce(&mut Self)) {
        let before = [0, 1].map(|node| self.best_backup(node));
        work(self);
        for (node, before) in before.into_iter().enumerate() {
            assert!(self.best_backup(node) >= before, "node {node} loses its best backup");
        }
    }

    /// Restores the default backup on a new machine, which must play on.
    fn verify(&self, node: usize) {
        FREE.set(usize::MAX);
        let machine = &self.machines[node];
        let Some(intact) = self.default_backup(node) else { return };
        let home = scratch();
        let name = machine.genesis.name.to_string();
        let mut new = Machine::new(home.path(), &name, machine.keypair.seed()[0]);
        new.continue_clock_of(machine);
        let backups = (&self.target as _, &intact.chain[..]);
        crate::backup::restore(new.data_dir.directory(), backups, &new.keypair).unwrap();
        self.check_state(&new.stored_tip().expect("it starts"), &intact);
        assert!(!new.play(1, false), "it must abstain");
        assert!(new.play(2, true), "it does not play on");
    }

    fn repair(&mut self, node: usize, from: Option<usize>) {
        self.kill(node);
        let machine = &self.machines[node];
        let from = from.and_then(|index| pick(self.old_journals(node), index));
        let before = machine.stored_tip();
        let files = contents(&machine.journal());
        let plan = Repair::plan(&machine.data_dir, Some(&machine.genesis), from.as_deref());
        let Some(plan) = plan.inspect_err(|error| assert!(from.is_some(), "{error}")).ok() else {
            return;
        };
        plan.run(true).unwrap();
        if self.unless_full(plan.run(false)).is_none() || !plan.is_needed() {
            return assert!(contents(&machine.journal()) == files, "the journal has changed");
        }
        let after =
            self.check_replacement(node, before.zip(plan.aside.as_deref()), plan.lost_blocks);
        assert_eq!(after.height, plan.height());
        assert!(plan.aside.is_none_or(|aside| contents(&aside) == files), "the old files are kept");
        let is_lower = before.is_some_and(|before| after.height < before.height);
        assert!(from.is_some() || !is_lower, "the repair discards a working state");
    }

    fn restore(&mut self, node: usize, backup: Option<usize>, replace: bool) {
        self.kill(node);
        let machine = &self.machines[node];
        let mut catalog = self.catalog(node);
        let intact = match backup.and_then(|index| pick(catalog.backups.clone(), index)) {
            Some(named) => catalog.verify(&named, &machine.keypair).ok(),
            None => self.default_backup(node),
        };
        let Some(intact) = intact else { return };
        let before = machine.stored_tip();
        let backups = (&self.target as _, &intact.chain[..]);
        let plan = Restore::plan(machine.data_dir.directory(), backups, &machine.keypair, replace);
        assert_eq!(plan.is_ok(), replace || journal::is_unused(&machine.journal()).unwrap());
        if let Ok(plan) = plan
            && self.unless_full(plan.run()).is_some()
        {
            self.check_state(
                &self.check_replacement(node, before.zip(plan.aside.as_deref()), plan.lost_blocks),
                &intact,
            );
        }
    }

    fn restore_game(&mut self, node: usize) {
        self.kill(node);
        let machine = &self.machines[node];
        let Machine { data_dir, genesis, keypair, .. } = machine;
        let before = machine.stored_tip();
        let was_unused = journal::is_unused(&machine.journal()).unwrap();
        let restorer = Restorer::new(data_dir, Some(&self.target), self.now);
        let default = self.default_backup(node).map(|intact| intact.verified.height);
        let restored = match restorer.restore(genesis, keypair) {
            Err(Refusal::Unusable(Unusable::Undecided(_))) => None,
            result => self.unless_full(result),
        };
        let Some(restored) = restored else { return };
        if was_unused {
            let height = restored.effect.as_ref().map_or(Height(0), |effect| effect.height);
            assert!(Some(height) >= default, "it ignores the default backup");
        }
        let Some(effect) = restored.effect else { return };
        let after = self.check_replacement(node, before.zip(effect.aside.as_deref()), 0);
        assert_eq!((after.height, after.time), (effect.height, effect.time));
    }

    /// Checks a new journal, and the number of blocks that were reported as lost. Returns its tip.
    fn check_replacement(
        &self,
        node: usize,
        before: Option<(Header, &Path)>,
        reported: u64,
    ) -> Header {
        let machine = &self.machines[node];
        assert!(journal::check(&machine.journal(), |_| {}).unwrap().damage.is_none());
        let after = machine.stored_tip().expect("it starts");
        let kept = machine.ancestry(&after);
        assert_eq!(kept.len() as u64, after.height.0, "its last block was final");
        if let Some((before, aside)) = before {
            let old = machine.ancestry(&before);
            let lost = old.iter().filter(|(height, hash)| kept.get(height) != Some(hash)).count();
            // Pruned journals with no height in common cannot show that they have forked.
            let stored = |path: &Path| -> SortedSet<Height> {
                let records = Scanner::open(path, machine.origin()).unwrap();
                records.filter_map(|record| final_height(&record)).collect()
            };
            let (replaced, current) = (stored(aside), stored(&machine.journal()));
            let common = SortedSet::from_iter(replaced.intersection(&current).copied());
            let visible = match common.iter().any(|height| old.get(height) != kept.get(height)) {
                true => lost as u64,
                false => before.height.0.saturating_sub(after.height.0),
            };
            assert!(reported >= visible, "it loses {lost} blocks, but reports {reported}");
            assert!(lost > 0 || reported == 0, "it reports {reported} blocks, but loses none");
        }
        after
    }

    fn check_state(&self, tip: &Header, intact: &Intact) {
        assert_eq!(tip.height, intact.verified.height);
        assert_eq!(tip.commitments.state, intact.verified.state_root);
    }

    /// Returns the highest block that a start, a repair or a restore reaches.
    fn recoverable(&self, node: usize) -> Height {
        let machine = &self.machines[node];
        // Without the genesis, plans skip the replay, which `repair` checks when it follows one.
        let repaired = |from: Option<&Path>| {
            Repair::plan(&machine.data_dir, None, from).ok().map(|plan| plan.height())
        };
        let own = machine.stored_tip().map(|tip| tip.height).or_else(|| repaired(None));
        let old = self.old_journals(node).iter().filter_map(|path| repaired(Some(path))).max();
        own.max(old).max(self.backup_above(node, own.max(old))).unwrap_or_default()
    }

    /// The model `durability` checks that it is the right one.
    fn default_backup(&self, node: usize) -> Option<Intact> {
        match self.catalog(node).choose(&self.machines[node].keypair) {
            Err(Unusable::Undecided(_)) => None,
            choice => choice.unwrap().intact,
        }
    }

    fn best_backup(&self, node: usize) -> Option<Height> {
        self.backup_above(node, None)
    }

    /// Finds the highest file above `height` that verifies by name.
    fn backup_above(&self, node: usize, height: Option<Height>) -> Option<Height> {
        let mut catalog = self.catalog(node);
        let mut backups: Vec<_> = catalog.files().cloned().collect();
        backups.retain(|backup| Some(backup.newest) > height);
        backups.sort_by_key(|backup| backup.newest);
        let keypair = &self.machines[node].keypair;
        let intact = backups.iter().rev().find_map(|backup| catalog.verify(backup, keypair).ok());
        intact.map(|intact| intact.verified.height)
    }

    fn catalog(&self, node: usize) -> Catalog<'_> {
        Catalog::open(&self.target, self.machines[node].origin(), self.now).unwrap()
    }

    fn old_journals(&self, node: usize) -> Vec<PathBuf> {
        let journal = self.machines[node].journal();
        [Aside::Damaged, Aside::Replaced].map(|aside| aside.list(&journal).unwrap()).concat()
    }

    /// No two steps have the same time, so the order does not depend on the random part of a name.
    fn backup_files(&self) -> Vec<PathBuf> {
        files_in(&self.backups)
    }

    /// Unwraps the result of a command that only a full disk may stop.
    fn unless_full<T>(&self, result: Result<T, impl std::fmt::Display>) -> Option<T> {
        result.inspect_err(|error| assert!(FREE.get() == 0, "{error}")).ok()
    }
}

impl Damage {
    /// Damages one of `files`, and returns it.
    fn apply(self, files: Vec<PathBuf>) -> Option<PathBuf> {
        let path = pick(files, self.file)?;
        let mut bytes = fs::read(&path).unwrap();
        let offset = self.offset.checked_rem(bytes.len())?;
        match self.kind {
            DamageKind::Flip => bytes[offset] ^= 0x10,
            DamageKind::ZeroSector => bytes.chunks_mut(512).nth(offset / 512)?.fill(0),
            DamageKind::Truncate => bytes.truncate(offset),
            DamageKind::Delete => return fs::remove_file(&path).map(|()| Some(path)).unwrap(),
        }
        fs::write(&path, bytes).unwrap();
        Some(path)
    }
}

/// Returns the item at `index` from the end, wrapping around.
fn pick<T>(items: Vec<T>, index: usize) -> Option<T> {
    let index = index.checked_rem(items.len())?;
    items.into_iter().nth_back(index)
}
