//! Months of scheduled backups: what they store, and what one damaged file costs.

use std::collections::{BTreeMap, BTreeSet};
use std::{fs, io};

use bitcraps_protocol::block::Height;

use super::machine::{INTERVAL, START_SECONDS};
use super::{DAY, Game, contents, files_in, flip};
use crate::backup::attachment::Attachment;
use crate::backup::{
    Backup, BackupError, Directory, Found, Header, Retention, Schedule, Target, Unfinished,
};
use crate::idempotency_log::{FILE, HEADER};
use crate::journal;

const HOUR: u64 = 60 * 60;

impl Game {
    /// Adds a block, lets `seconds` pass, and runs the schedule. Returns the new backups.
    pub(super) fn advance(&mut self, schedule: &mut Schedule, seconds: u64) -> Vec<Backup> {
        assert!(self.machine.play(1, true));
        self.run_after(schedule, seconds)
    }

    pub(super) fn run_after(&mut self, schedule: &mut Schedule, seconds: u64) -> Vec<Backup> {
        self.now += seconds;
        schedule.run(self.machine.subject(), &self.target, self.now, |_| {}).unwrap();
        let mut backups = self.catalog().backups;
        backups.retain(|backup| backup.created == self.now);
        backups
    }

    /// Runs for `days` days, each with a cumulative backup and an incremental one.
    fn live(&mut self, schedule: &mut Schedule, days: u64) -> Vec<Backup> {
        let steps = (0..days).flat_map(|_| [DAY - HOUR, HOUR]);
        steps.flat_map(|seconds| self.advance(schedule, seconds)).collect()
    }

    /// Returns the creation times of the backups that verify.
    pub(super) fn points(&self) -> BTreeSet<u64> {
        let mut catalog = self.catalog();
        let mut backups = catalog.backups.clone();
        backups.retain(|backup| catalog.verify(backup, &self.machine.keypair).is_ok());
        backups.iter().map(|backup| backup.created).collect()
    }

    fn spans(&self) -> Vec<(u64, u64)> {
        self.catalog().backups.iter().map(|backup| (backup.after.0, backup.newest.0)).collect()
    }

    pub(super) fn write_keys(&self, numbers: std::ops::Range<u32>) -> Vec<u8> {
        let lines: String = numbers.map(|number| format!("{number:0200}\n")).collect();
        let log = format!("{HEADER}{lines}").into_bytes();
        self.machine.data_dir.write(FILE, &log).unwrap();
        log
    }

    pub(super) fn keys_in(&self, backup: &Backup) -> Vec<u8> {
        let files = Attachment::read(&self.target, backup, &self.machine.keypair).unwrap().unwrap();
        assert_eq!(files.0.keys().collect::<Vec<_>>(), [FILE]);
        files.get(FILE).unwrap().to_vec()
    }

    fn attached_bytes(&self, backup: &Backup) -> u64 {
        self.path(backup).with_extension("files").metadata().unwrap().len()
    }
}

/// Returns the largest number of `backups` that hold the same block.
fn most_copies(backups: &[Backup]) -> usize {
    let mut counts = BTreeMap::new();
    for height in backups.iter().flat_map(|backup| backup.after.0..backup.newest.0) {
        *counts.entry(height).or_insert(0) += 1;
    }
    counts.into_values().max().unwrap()
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn old_blocks_are_written_five_times_and_stored_twice() {
    for (mut schedule, kept_days) in [(Schedule::NODE, 30), (Schedule::GAME, 3)] {
        let mut game = Game::at_height(5);
        let written = game.live(&mut schedule, 64);
        assert_eq!(most_copies(&written), 5);

        let stored = game.catalog().backups;
        let is_recent = |backup: &&Backup| backup.created + kept_days * DAY + HOUR >= game.now;
        let recent: BTreeSet<_> = written.iter().filter(is_recent).map(|new| new.created).collect();
        assert!(game.points().is_superset(&recent));
        let day = |backup: &Backup| (backup.created - START_SECONDS).div_ceil(DAY);
        let old = stored.iter().filter(|backup| day(backup) <= 32);
        assert_eq!(old.map(day).collect::<Vec<_>>(), [2, 2, 32, 32]);
        assert_eq!(most_copies(&stored[..4]), 2);
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn one_damaged_file_costs_at_most_the_rest_of_its_day() {
    let mut game = Game::at_height(5);
    let mut schedule = Schedule::NODE;
    game.live(&mut schedule, 2);
    game.now += 40 * DAY;
    game.live(&mut schedule, 2);
    game.advance(&mut schedule, HOUR);
    let (all, backups) = (game.points(), game.catalog().backups);
    let keypair = &game.machine.keypair;
    assert_eq!(game.spans().iter().filter(|(after, _)| *after == 0).count(), 2);
    for backup in &backups {
        let has_copy = backups.iter().filter(|other| other.created == backup.created).count() == 2;
        let mut expected = all.clone();
        expected
            .retain(|time| has_copy || !(backup.created..backup.created + 2 * HOUR).contains(time));
        let path = game.path(backup);
        let intact = fs::read(&path).unwrap();
        // In the header, in the blocks, at the end, and all of it.
        for damage in 0..4 {
            match damage {
                0 => flip(&path, 50),
                1 => flip(&path, 300),
                2 => fs::write(&path, &intact[..intact.len() - 1]).unwrap(),
                _ => fs::remove_file(&path).unwrap(),
            }
            assert_eq!(game.points(), expected, "{backup:?} {damage}");
            assert!(!game.catalog().faults(backup, keypair).is_empty());
            let choice = game.catalog().choose(keypair).unwrap();
            assert!(!has_copy || choice.obstacle.is_none());
            fs::write(&path, &intact).unwrap();
        }
        assert!(game.catalog().faults(backup, keypair).is_empty());
    }
}

#[test]
fn copy_replaces_a_file_that_is_damaged_or_cannot_be_read() {
    let mut game = Game::at_height(5);
    let mut schedule = Schedule::NODE;
    game.live(&mut schedule, 2);
    let last = game.advance(&mut schedule, DAY);
    let keypair = &game.machine.keypair;
    for backup in &last {
        flip(&game.path(backup), 300);
        let choice = game.catalog().choose(keypair).unwrap();
        assert!(choice.obstacle.is_none());
        assert_eq!(choice.intact.unwrap().verified.height, backup.newest);
        flip(&game.path(backup), 300);
    }
    // As with a bad sector, the error comes after the listing.
    let mut catalog = game.catalog();
    let first = catalog.verify(&last[0], keypair).unwrap().chain.remove(0);
    fs::remove_file(game.path(&first)).unwrap();
    let chain = catalog.verify(&last[0], keypair).unwrap().chain;
    assert_eq!(game.catalog().lost_copy(&chain), Some(first.newest));
    flip(&game.path(&chain[0]), 300);
    assert!(!catalog.verify(&last[0], keypair).unwrap_err().is_permanent());
}

#[test]
fn copy_replaces_the_newest_file_if_that_cannot_be_read() {
    let mut game = Game::at_height(5);
    let mut schedule = Schedule::NODE;
    game.live(&mut schedule, 1);
    let pair = game.advance(&mut schedule, DAY);
    for (unreadable, other) in [(&pair[0], &pair[1]), (&pair[1], &pair[0])] {
        let (catalog, path) = (game.catalog(), game.path(unreadable));
        let bytes = fs::read(&path).unwrap();
        fs::remove_file(&path).unwrap();
        let choice = catalog.choose(&game.machine.keypair).unwrap();
        assert_eq!(choice.intact.unwrap().chain.last(), Some(other));
        fs::write(&path, bytes).unwrap();
    }
}

#[test]
fn deletion_by_age_is_reported_and_repaired_at_the_next_run() {
    let mut game = Game::at_height(5);
    let mut schedule = Schedule::NODE;
    game.live(&mut schedule, 4);
    assert_eq!(game.catalog().problem(), None);
    for old in game.catalog().backups.iter().filter(|old| old.created + 2 * DAY <= game.now) {
        game.target.remove(&old.name).unwrap();
    }
    assert!(game.points().is_empty());
    game.now += 8 * DAY;
    assert!(game.catalog().problem().is_some(), "while the node is off");
    game.advance(&mut schedule, HOUR);
    assert_eq!(Vec::from_iter(game.points()), [game.now]);
    assert!(game.catalog().problem().unwrap().contains("deletes backups by age"));
    game.advance(&mut schedule, 7 * DAY);
    assert_eq!(game.catalog().problem(), None);
}

/// A directory with room for this many backups.
#[derive(Debug)]
struct Small<'a>(&'a Directory, usize);

impl Target for Small<'_> {
    fn place(&self) -> String {
        self.0.place()
    }

    fn list(&self) -> Result<Vec<Result<Found, BackupError>>, BackupError> {
        self.0.list()
    }

    fn begin(&self, header: &Header) -> Result<Box<dyn Unfinished + '_>, BackupError> {
        if self.list()?.len() >= self.1 {
            return Err(BackupError::io("small", "write")(io::ErrorKind::StorageFull.into()));
        }
        self.0.begin(header)
    }

    fn open(&self, name: &str) -> Result<Box<dyn io::Read + '_>, BackupError> {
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
fn first_pair_needs_no_more_room_than_a_daily_full_backup() {
    let mut game = Game::at_height(5);
    for _ in 0..4 {
        assert!(game.machine.play(1, true));
        game.machine.subject().create(&mut game.catalog(), None).unwrap();
        game.now += DAY;
    }
    let mut schedule = Schedule::GAME;
    schedule.run(game.machine.subject(), &Small(&game.target, 5), game.now, |_| {}).unwrap();
    assert_eq!(game.catalog().backups.iter().filter(|new| new.created == game.now).count(), 2);
}

#[test]
fn full_backups_of_the_operator_do_not_stop_pruning() {
    let mut game = Game::at_height(5);
    let mut schedule = Schedule::GAME;
    for _ in 0..9 {
        game.now += 1;
        game.machine.subject().create(&mut game.catalog(), None).unwrap();
        game.advance(&mut schedule, 6 * HOUR);
    }
    assert_eq!(game.spans().iter().filter(|(after, _)| *after == 0).count(), 4);
}

#[test]
fn target_without_room_for_a_pair_is_still_written_and_pruned() {
    for room in [0, 1] {
        let mut game = Game::at_height(5);
        let mut schedule = Schedule::NODE;
        let expired = game.live(&mut schedule, 2).remove(0);
        game.now += 31 * DAY;
        assert!(game.machine.play(1, true));
        let small = Small(&game.target, game.catalog().backups.len() + room);
        let mut run = || schedule.run(game.machine.subject(), &small, game.now, |_| {});
        let new = || game.catalog().backups.iter().filter(|new| new.created == game.now).count();
        assert!(run().is_err());
        assert_eq!(new(), room, "an incremental backup uses the room");
        assert!(!game.catalog().backups.contains(&expired));
        assert_eq!(run().unwrap().problem, None);
        assert_eq!(new(), room + 2);
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn schedule_backs_up_again_what_follows_a_damaged_pair() {
    // A missing file shows in the listing, and a changed one when the old files are read again.
    for (is_removed, index, step, limit) in
        [(true, 1, HOUR, 1), (false, 0, DAY, 7), (false, 1, DAY, 7)]
    {
        let mut game = Game::at_height(5);
        let mut schedule = Schedule::NODE;
        game.live(&mut schedule, 5);
        let latest = game.catalog().latest().unwrap().clone();
        let victim =
            game.catalog().verify(&latest, &game.machine.keypair).unwrap().chain.remove(index);
        if is_removed {
            game.target.remove(&victim.name).unwrap();
        } else {
            flip(&game.path(&victim), 300);
        }
        let new: Vec<_> = (0..limit).flat_map(|_| game.advance(&mut schedule, step)).collect();
        assert_eq!(new.iter().filter(|backup| backup.after == victim.after).count(), 2);

        let copy = game.catalog().backups.into_iter().filter(|old| old.created == victim.created);
        copy.for_each(|old| game.target.remove(&old.name).unwrap());
        assert_eq!(game.points().last(), Some(&game.now));
    }
}

#[test]
fn prune_keeps_old_backups_while_the_pair_that_supersedes_them_is_damaged() {
    let mut game = Game::at_height(5);
    let mut schedule = Schedule::NODE;
    let last = game.live(&mut schedule, 3).pop().unwrap();
    let keypair = game.machine.keypair.clone();
    for old in game.catalog().obsolete(Retention::Seconds(0), Some(&keypair)).unwrap() {
        game.target.remove(&old.name).unwrap();
    }
    let pair = game.advance(&mut schedule, DAY);
    let obsolete = || game.catalog().obsolete(Retention::Seconds(0), Some(&keypair)).unwrap();
    assert_eq!(obsolete(), [last]);
    pair.iter().for_each(|copy| flip(&game.path(copy), 300));
    assert_eq!(obsolete(), []);
}

#[test]
fn prune_keeps_both_copies_and_an_abandoned_branch() {
    let mut game = Game::at_height(5);
    let mut schedule = Schedule::NODE;
    let written = game.live(&mut schedule, 3);
    game.machine.running = None;
    let journal = game.machine.journal();
    let earlier = contents(&journal);
    game.advance(&mut schedule, HOUR);
    game.machine.running = None;
    fs::remove_dir_all(&journal).unwrap();
    fs::create_dir(&journal).unwrap();
    earlier.iter().for_each(|(name, bytes)| fs::write(journal.join(name), bytes).unwrap());
    game.machine.signed.clear();
    game.advance(&mut schedule, DAY);
    // A truncated file must not displace its intact copy.
    let full = game.catalog().backups.into_iter().rfind(|old| old.after == Height(0)).unwrap();
    let intact = fs::read(game.path(&full)).unwrap();
    for length in [intact.len(), intact.len() - 1] {
        fs::write(game.path(&full), &intact[..length]).unwrap();
        let obsolete = game.catalog().obsolete(Retention::Seconds(0), Some(&game.machine.keypair));
        // The first day, and the second day's incremental backup.
        assert_eq!(obsolete.unwrap(), [0, 1, 4].map(|index| written[index].clone()));
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn backups_of_a_pruned_journal_stay_bounded() {
    for keep in [1, 3 * INTERVAL] {
        let mut game = Game::at_height(5);
        game.machine.keep = Some(keep);
        let mut schedule = Schedule::GAME;
        game.live(&mut schedule, 25);
        assert_eq!(game.points().last(), Some(&game.now));
        let first = game.catalog().backups.remove(0);
        let held = keep + 2 * INTERVAL;
        assert!(first.newest.0 + held + 8 >= game.height(), "{:?}", game.spans());
    }
}

#[test]
fn backups_without_new_blocks_are_pruned() {
    let mut game = Game::at_height(5);
    let mut schedule = Schedule::GAME;
    for _ in 0..8 {
        game.run_after(&mut schedule, DAY);
        assert_eq!(game.run_after(&mut schedule, HOUR).len(), 1);
    }
    assert_eq!(game.spans(), [&[(0, 5); 2][..], &[(5, 5); 12]].concat());
}

#[test]
fn daily_full_backups_of_an_earlier_release_expire_as_before() {
    let mut game = Game::at_height(5);
    for _ in 0..3 {
        game.now += DAY;
        assert!(game.machine.play(1, true));
        game.machine.subject().create(&mut game.catalog(), None).unwrap();
    }
    let mut schedule = Schedule::NODE;
    let days = |days: [u64; 2]| days.map(|day| START_SECONDS + day * DAY);
    let full = game.advance(&mut schedule, 29 * DAY)[0].newest.0;
    assert_eq!(Vec::from_iter(game.points()), [&days([2, 3])[..], &[game.now]].concat());
    let last = game.advance(&mut schedule, 2 * DAY)[0].newest.0;
    assert_eq!(game.spans(), [(0, full), (0, full), (full, last), (full, last)]);
}

#[test]
fn keys_are_stored_twice_and_survive_the_loss_of_any_attachment() {
    let mut game = Game::at_height(5);
    let mut schedule = Schedule::NODE;
    // The keys, the time until the backup, and whether it stores them all.
    let steps = [
        (0..100, HOUR, true),
        (0..100, HOUR, true),
        (0..100, HOUR, false),
        (0..100, DAY, true),
        (0..100, HOUR, false),
        (0..105, DAY, false),
        (20..105, 40 * DAY, false),
        (90..200, HOUR, true),
        (90..200, HOUR, true),
        (90..200, HOUR, false),
    ];
    let mut logs = BTreeMap::new();
    for (numbers, seconds, is_whole) in steps {
        let log = game.write_keys(numbers);
        for backup in game.advance(&mut schedule, seconds) {
            assert_eq!(game.attached_bytes(&backup) > 2000, is_whole, "{backup:?}");
            assert_eq!(game.keys_in(&backup), log);
        }
        logs.insert(game.now, log);
    }
    let backups = game.catalog().backups;
    assert_eq!(backups.len(), 7, "it has pruned");
    for damaged in &backups {
        let path = game.path(damaged).with_extension("files");
        flip(&path, 200);
        for backup in backups.iter().filter(|backup| *backup != damaged) {
            assert_eq!(game.keys_in(backup), logs[&backup.created]);
        }
        flip(&path, 200);
    }
    fs::remove_file(game.machine.data_dir.directory().join(FILE)).unwrap();
    game.machine.running = None;
    fs::remove_dir_all(game.machine.journal()).unwrap();
    game.restore();
    assert_eq!(game.machine.data_dir.read(FILE).unwrap().unwrap().as_bytes(), logs[&game.now]);
}

#[test]
fn lost_holders_cost_only_their_keys_and_are_replaced() {
    let mut game = Game::at_height(5);
    let mut schedule = Schedule::NODE;
    game.write_keys(0..100);
    let holders = [(); 2].map(|()| game.advance(&mut schedule, HOUR).remove(0));
    let later = game.write_keys(100..101);
    let log = game.write_keys(0..101);
    let sharing = game.advance(&mut schedule, HOUR).remove(0);
    let [first, second] = holders.map(|holder| game.path(&holder).with_extension("files"));
    let missing = || game.catalog().missing_holders(&sharing, &game.machine.keypair);
    assert!(missing().is_empty());
    fs::remove_file(&first).unwrap();
    assert_eq!(missing(), [first.file_name().unwrap().to_str().unwrap()]);
    let replacement = game.advance(&mut schedule, HOUR).remove(0);
    fs::remove_file(&second).unwrap();
    assert_eq!([&sharing, &replacement].map(|backup| game.keys_in(backup)), [later, log]);

    fs::create_dir(&second).unwrap();
    let error = Attachment::read(&game.target, &sharing, &game.machine.keypair).err().unwrap();
    assert!(error.to_string().contains(&*second.to_string_lossy()), "unreadable is not missing");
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
