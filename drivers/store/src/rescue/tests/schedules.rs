//! Months of scheduled backups: what they store, what they read, and what a lost file costs.

use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::{fs, io};

use bitcraps_protocol::block::Height;
use bitcraps_protocol::collections::SortedSet;

use super::machine::INTERVAL;
use super::{DAY, Game, days, files_in, flip};
use crate::backup::attachment::Attachment;
use crate::backup::{
    Backup, BackupError, Catalog, Directory, FILE_BLOCKS, Found, Header, Intact, Kind, Schedule,
    Target, Unfinished, check, earlier,
};
use crate::idempotency_log::{FILE, HEADER};
use crate::journal;

const HOUR: u64 = 60 * 60;

impl Game {
    /// Adds a block, lets `seconds` pass, and runs the schedule. Returns the new backup.
    pub(super) fn advance(&mut self, schedule: &mut Schedule, seconds: u64) -> Backup {
        assert!(self.machine.play(1, true));
        self.run_after(schedule, seconds)
    }

    pub(super) fn run_after(&mut self, schedule: &mut Schedule, seconds: u64) -> Backup {
        self.now += seconds;
        let mut run = || schedule.run(self.machine.subject(), &self.target, self.now, |_| {});
        while run().unwrap().wait.as_secs() <= 1 {}
        self.catalog().backups.pop().filter(|new| new.created == self.now).unwrap()
    }

    /// Runs for `days` days, with one backup on each.
    fn live(&mut self, schedule: &mut Schedule, days: u64) -> Vec<Backup> {
        (0..days).map(|_| self.advance(schedule, DAY)).collect()
    }

    /// Verifies `backup`, and returns the blocks that a restore of it lacks.
    pub(super) fn missing(&self, backup: &Backup) -> Vec<[u64; 2]> {
        self.catalog().verify(backup, &self.machine.keypair).unwrap().verified.missing.heights()
    }

    pub(super) fn write_keys(&self, numbers: std::ops::Range<u32>) -> Vec<u8> {
        let lines: String = numbers.map(|number| format!("{number:0200}\n")).collect();
        let log = format!("{HEADER}{lines}").into_bytes();
        self.machine.data_dir.write(FILE, &log).unwrap();
        log
    }

    pub(super) fn keys_in(&self, backup: &Backup) -> Vec<u8> {
        let files = Attachment::read(&self.target, backup, &self.machine.keypair).unwrap().unwrap();
        files.get(FILE).unwrap().to_vec()
    }

    fn history_spans(&self) -> Vec<(u64, u64)> {
        self.catalog().history.iter().map(|file| (file.after.0, file.newest.0)).collect()
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn old_blocks_are_stored_once_and_secrets_only_for_the_retention_period() {
    for (mut schedule, kept) in [(Schedule::NODE, 31), (Schedule::GAME, 5)] {
        let mut game = Game::at_height(5);
        let written = game.live(&mut schedule, 64);
        let catalog = game.catalog();
        assert_eq!(catalog.backups, written[written.len() - kept..]);
        assert!(catalog.backups.iter().all(|backup| game.missing(backup).is_empty()));
        let spans = game.history_spans();
        assert_eq!(spans[..2], [(0, FILE_BLOCKS), (FILE_BLOCKS, 2 * FILE_BLOCKS)]);
        assert!(spans.windows(2).all(|pair| pair[0].1 == pair[1].0), "{spans:?}");
        for file in &catalog.history {
            assert!(Attachment::read(&game.target, file, &game.machine.keypair).unwrap().is_none());
        }
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn lost_file_costs_only_its_own_blocks() {
    let mut game = Game::at_height(5);
    let last = game.live(&mut Schedule::NODE.clone(), 3 * INTERVAL).pop().unwrap();
    game.prune(days(0));
    let history = game.catalog().history;
    assert!(history.len() >= 3);
    for file in &history {
        let path = game.path(file);
        let intact = fs::read(&path).unwrap();
        // In the header, in the blocks, at the end, all of it, and as in an archive.
        for damage in 0..5 {
            match damage {
                0 => flip(&path, 50),
                1 => flip(&path, 300),
                2 => fs::write(&path, &intact[..intact.len() - 1]).unwrap(),
                _ => fs::remove_file(&path).unwrap(),
            }
            if damage == 4 {
                fs::create_dir(&path).unwrap();
            }
            assert_eq!(game.missing(&last), [[file.after.0 + 1, file.newest.0]], "{damage}");
            assert!(game.catalog().choose(&game.machine.keypair).unwrap().obstacle.is_none());
            let _ = fs::remove_dir(&path);
            fs::write(&path, &intact).unwrap();
        }
    }
}

#[test]
fn newest_backup_alone_restores_the_game() {
    let mut game = Game::at_height(2 * INTERVAL + 2);
    let keys = game.write_keys(0..3);
    let last = game.back_up();
    game.catalog().history.iter().for_each(|file| game.target.remove(&file.name).unwrap());
    fs::remove_dir_all(game.machine.journal()).unwrap();
    fs::remove_file(game.machine.data_dir.directory().join(FILE)).unwrap();
    let effect = game.restore();
    assert_eq!((effect.height, effect.missing.heights()), (last.newest, vec![[1, 2 * INTERVAL]]));
    assert_eq!(game.machine.data_dir.read(FILE).unwrap().unwrap().as_bytes(), keys);
    assert!(game.machine.play(1, true));
}

#[test]
fn golden_backup_restores_with_its_history() {
    let target = Directory::new(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src/backup/golden"));
    let Game { machine, now, .. } = Game::at_height(0);
    let mut catalog = Catalog::open(&target, machine.origin(), now).unwrap();
    let last = catalog.latest().unwrap().clone();
    let Intact { chain, verified, .. } = catalog.verify(&last, &machine.keypair).unwrap();
    assert_eq!((chain.len(), verified.height.0, verified.missing.count()), (2, INTERVAL + 1, 0));
    let files = Attachment::read(&target, &last, &machine.keypair).unwrap().unwrap();
    assert_eq!(files.get("group-link").unwrap(), b"secret\n");
    assert!(last.stands_alone() && chain.iter().all(|file| check(&target, file, None).is_ok()));
}

#[test]
fn backups_of_an_earlier_release_restore_from_their_next_snapshot() {
    let mut game = Game::of_earlier_release(2);
    let backups = [3, 4, INTERVAL + 2, INTERVAL + 3].map(|height| {
        game.play_to(height);
        game.back_up()
    });
    let last = &backups[3];
    flip(&game.path(&backups[1]), 300);
    assert_eq!(game.missing(last), [[4, INTERVAL]]);
    game.target.remove(&backups[0].name).unwrap();
    assert_eq!(game.missing(last), [[1, INTERVAL]]);
    game.target.remove(&backups[2].name).unwrap();
    assert!(game.catalog().verify(last, &game.machine.keypair).unwrap_err().is_permanent());
}

#[test]
fn backups_of_an_earlier_release_expire_together() {
    let mut game = Game::of_earlier_release(5);
    let mut schedule = Schedule::NODE;
    let old = [(); 3].map(|()| game.advance(&mut schedule, 7 * DAY));
    earlier::set(false);
    for _ in 0..4 {
        game.advance(&mut schedule, 7 * DAY);
        assert!(old.iter().all(|backup| game.missing(backup).is_empty()));
    }
    let last = game.advance(&mut schedule, 7 * DAY);
    let catalog = game.catalog();
    assert!(catalog.backups.iter().all(Backup::stands_alone) && game.missing(&last).is_empty());
    assert_eq!(files_in(&game.machine.data_dir.game_backups()).len(), catalog.files().count());
}

#[test]
fn lost_or_damaged_files_are_written_again() {
    let mut game = Game::at_height(2 * INTERVAL + 1);
    let mut schedule = Schedule::NODE;
    let first = game.run_after(&mut schedule, 1);
    flip(&game.path(&first), 300);
    game.target.remove(&game.catalog().history[0].name).unwrap();
    let second = game.run_after(&mut schedule, 1);
    assert_eq!(game.missing(&second), [[0; 2]; 0]);
    for offset in [20, 300] {
        flip(&game.path(&game.catalog().history[0]), offset);
        let next = game.run_after(&mut schedule, DAY);
        assert_eq!((game.missing(&next), game.history_spans()), (vec![], vec![(0, 2 * INTERVAL)]));
    }
}

#[test]
fn blocks_that_the_journal_has_lost_outlast_the_backup_that_has_them() {
    for kind in [Kind::Requested, Kind::Full] {
        let mut game = Game::at_height(4);
        let only_copy = game.back_up();
        game.play_to(2 * INTERVAL + 1);
        game.damage_block(2);
        let (subject, mut catalog) = (game.machine.subject(), game.catalog());
        let last = subject.create(&mut catalog, kind).unwrap().backup;
        let warning = subject.add_history(&mut catalog, &last, days(30)).unwrap().unwrap();
        assert!(warning.starts_with("the journal is damaged after block 1,"), "{warning}");
        assert_eq!(game.prune(days(0)), [only_copy]);
        assert_eq!(game.missing(&last), [[0; 2]; 0]);
    }
}

#[test]
fn backup_continues_past_damage_that_the_previous_one_covers() {
    let mut game = Game::at_height(INTERVAL + 2);
    game.back_up();
    game.play_to(INTERVAL + 4);
    game.damage_block(INTERVAL + 1);
    let created = game.machine.subject().create(&mut game.catalog(), Kind::Scheduled).unwrap();
    assert_eq!(created.backup.newest, Height(INTERVAL + 4));
    assert!(created.fault.is_some() && game.missing(&created.backup).is_empty());
}

#[test]
fn prune_keeps_the_blocks_of_a_damaged_history_file() {
    let mut game = Game::at_height(INTERVAL - 1);
    game.back_up();
    game.play_to(INTERVAL + 1);
    let last = game.back_up();
    flip(&game.path(&game.catalog().history[0]), 300);
    assert!(
        game.catalog().plan_pruning(days(0), None).unwrap().removed.is_empty(),
        "without the key"
    );
    game.prune(days(0));
    assert_eq!(game.missing(&last), [[INTERVAL, INTERVAL]]);
}

#[test]
fn joining_short_history_files_across_damage_repeats_none() {
    let mut game = Game::at_height(INTERVAL + 1);
    game.back_up();
    game.play_to(2 * INTERVAL + 1);
    game.back_up();
    game.play_to(4 * INTERVAL + 1);
    game.damage_block(INTERVAL + 1);
    let last = game.back_up();
    let ends: Vec<_> = game.catalog().history.iter().map(|file| file.newest.0).collect();
    assert_eq!(ends, [INTERVAL, 2 * INTERVAL, 4 * INTERVAL]);
    assert_eq!(game.missing(&last), [[0; 2]; 0]);
}

#[test]
fn wrong_clock_expires_at_most_a_quarter_of_the_period() {
    for error in [370 * DAY as i64, -370 * DAY as i64] {
        let mut game = Game::at_height(5);
        let mut schedule = Schedule::NODE;
        let mut written = Vec::from([(); 5].map(|()| game.advance(&mut schedule, 5 * DAY)));
        for jump in [error, -error].repeat(5) {
            game.now = game.now.saturating_add_signed(jump);
            written.extend([(); 2].map(|()| game.advance(&mut schedule, HOUR)));
        }
        assert_eq!(game.catalog().backups, written);
        assert_eq!(game.catalog().problem(), None);
    }
}

#[test]
fn prune_spares_a_renamed_backup_and_goes_on_after_a_file_that_it_cannot_delete() {
    let mut game = Game::at_height(2);
    let [stuck, renamed, _, last] = [(); 4].map(|()| game.back_up());
    fs::remove_file(game.path(&stuck)).unwrap();
    fs::create_dir(game.path(&stuck)).unwrap();
    let kept = format!("keep-{}", renamed.name);
    fs::rename(game.path(&renamed), game.path(&renamed).with_file_name(&kept)).unwrap();
    let (catalog, keypair) = (game.catalog(), Some(&game.machine.keypair));
    let error =
        catalog.prune(&catalog.plan_pruning(days(0), keypair).unwrap(), keypair).unwrap_err();
    assert!(error.to_string().contains(&stuck.name));
    let names: SortedSet<_> = game.target.list_names().unwrap().into_iter().collect();
    assert_eq!(names, SortedSet::from([stuck.name, kept, last.name]));
}

#[test]
fn frequent_backups_are_thinned_out_except_the_operators() {
    let mut game = Game::at_height(2);
    let mut schedule = Schedule::GAME;
    game.now = game.now.next_multiple_of(HOUR);
    let requested = game.back_up();
    let written: Vec<_> = (0..60).map(|_| game.run_after(&mut schedule, 5 * 60)).collect();
    game.prune(days(30));
    let kept = game.catalog().backups;
    assert!(kept[0] == requested && kept.ends_with(&written[30..]));
    let hours: SortedSet<_> = kept[1..].iter().map(|backup| backup.created / HOUR).collect();
    assert_eq!((kept.len(), hours.len()), (33, 6));
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn backups_of_a_pruned_journal_stay_bounded() {
    for keep in [1, 3 * INTERVAL] {
        let mut game = Game::at_height(5);
        game.machine.keep = Some(keep);
        let last =
            game.live(&mut Schedule::GAME.keeping(Some(keep)), 3 * FILE_BLOCKS).pop().unwrap();
        let [_, end] = game.missing(&last).pop().unwrap();
        let oldest = game.catalog().files().map(|file| file.after.0).min().unwrap();
        let is_bounded = oldest + keep + FILE_BLOCKS + INTERVAL >= last.newest.0;
        assert!(end + keep <= last.newest.0 + 1 && is_bounded, "{oldest} {end} {last:?}");
    }
}

/// A directory with room for this many files, which counts those that are read.
#[derive(Debug)]
struct Small<'a>(&'a Directory, usize, AtomicUsize);

impl Target for Small<'_> {
    fn place(&self) -> String {
        self.0.place()
    }

    fn list(&self) -> Result<Vec<Result<Found, BackupError>>, BackupError> {
        self.0.list().inspect(|all| _ = self.2.fetch_add(all.len(), Ordering::Relaxed))
    }

    fn list_names(&self) -> Result<Vec<String>, BackupError> {
        self.0.list_names()
    }

    fn begin(&self, header: &Header) -> Result<Box<dyn Unfinished + '_>, BackupError> {
        if self.list_names()?.len() >= self.1 {
            return Err(BackupError::io("small", "write")(io::ErrorKind::StorageFull.into()));
        }
        self.0.begin(header)
    }

    fn open(&self, name: &str) -> Result<Box<dyn io::Read + '_>, BackupError> {
        self.2.fetch_add(1, Ordering::Relaxed);
        self.0.open(name)
    }

    fn remove(&self, name: &str) -> Result<(), BackupError> {
        self.0.remove(name)
    }

    fn leftovers(&self, began: u64) -> Result<Vec<String>, BackupError> {
        self.0.leftovers(began)
    }

    fn remove_leftover(&self, name: &str) -> Result<(), BackupError> {
        self.0.remove_leftover(name)
    }
}

#[test]
fn backup_reads_no_other_file() {
    let mut game = Game::at_height(5);
    let mut schedule = Schedule::NODE;
    game.live(&mut schedule, 2 * INTERVAL);
    let counting = Small(&game.target, usize::MAX, AtomicUsize::new(0));
    schedule.finish(game.machine.subject(), &counting, game.now + 1).unwrap();
    assert_eq!(counting.2.into_inner(), 1);
}

#[test]
fn full_target_is_pruned_and_then_written() {
    let mut game = Game::at_height(2);
    let mut schedule = Schedule::GAME;
    let expired = (0..5).map(|_| game.run_after(&mut schedule, DAY)).min_by_key(|it| it.created);
    game.now += DAY;
    let small = Small(&game.target, 5, AtomicUsize::new(0));
    let mut run = || schedule.run(game.machine.subject(), &small, game.now, |_| {});
    assert!(run().is_err());
    assert!(!game.catalog().backups.contains(&expired.unwrap()));
    assert_eq!(run().unwrap().problem, None);
}

#[test]
fn growth_of_a_journal_is_measured_in_block_time() {
    let mut game = Game::at_height(INTERVAL + 1);
    let directory = game.machine.journal();
    assert_eq!(journal::daily_growth(&directory), None);
    for _ in 0..4 {
        game.machine.running = None;
        game.machine.sleep(2 * DAY);
        assert!(game.machine.play(INTERVAL as u8, true));
    }
    let all: u64 = files_in(&directory).iter().map(|path| path.metadata().unwrap().len()).sum();
    let growth = journal::daily_growth(&directory).unwrap();
    assert!((all / 12..all / 8).contains(&growth), "{growth} of {all}");
}
