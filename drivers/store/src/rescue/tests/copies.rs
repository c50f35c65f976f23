//! The files beside the journal: the copy that wins in a restore, and the backups that hold them.

use std::fs;
use std::path::PathBuf;
use std::slice::from_ref;

use super::{Game, Machine, contents, days, guide, scratch};
use crate::backup::{Backup, Directory, attachment_name};
use crate::data_dir::DataDir;
use crate::files::quota::{CHANGES, FREE};
use crate::rescue::{Privacy, Restorer, Staging, Start, privacy_problem, record_start};

mod overdue;

const CHANGING: [&str; 5] = ["nights", "group-terms", "timeline", "peers", "remove-dealers"];

impl Game {
    fn put(&self, names: &[&str], text: &str) {
        names.iter().for_each(|name| self.machine.data_dir.write(name, text.as_bytes()).unwrap());
    }

    fn text(&self, name: &str) -> String {
        self.machine.data_dir.read(name).unwrap().unwrap()
    }

    fn attachment(&self, backup: &Backup) -> PathBuf {
        self.path(backup).with_file_name(attachment_name(&backup.name))
    }
}

/// Kills `work` after this many renames and removals, and returns whether it has failed.
fn fails_after<T, E>(changes: usize, work: impl FnOnce() -> Result<T, E>) -> bool {
    CHANGES.set(Some(changes));
    let has_failed = work().is_err();
    CHANGES.set(Some(usize::MAX));
    FREE.set(usize::MAX);
    has_failed
}

#[test]
fn old_copy_takes_the_files_of_the_restored_backup() {
    let mut game = Game::at_height(5);
    let journal = game.machine.journal();
    let old = contents(&journal);
    game.play_to(8);
    game.put(&CHANGING, "new");
    game.put(&["key-copies"], "header\nann\nben\n");
    game.back_up();
    fs::remove_dir_all(&journal).unwrap();
    fs::create_dir(&journal).unwrap();
    old.iter().for_each(|(name, bytes)| fs::write(journal.join(name), bytes).unwrap());
    game.put(&CHANGING, "old");
    game.put(&["key-copies"], "header\ncy\nann\n");
    game.restore();
    assert_eq!(CHANGING.map(|name| game.text(name)), ["new"; 5]);
    assert_eq!(game.text("key-copies"), "header\ncy\nann\nben\n");
}

#[test]
fn lost_journal_undoes_no_change_since_the_backup() {
    let mut game = Game::at_height(5);
    game.put(&CHANGING, "old");
    game.put(&["key-copies", "key-copies.off"], "header\nann\nben\n");
    game.back_up();
    game.put(&CHANGING, "new");
    game.put(&["key-copies"], "header\nann\n");
    let off = game.machine.data_dir.directory().join("key-copies.off");
    fs::remove_file(&off).unwrap();
    fs::remove_dir_all(game.machine.journal()).unwrap();
    game.restore();
    assert_eq!(CHANGING.map(|name| game.text(name)), ["new"; 5]);
    assert_eq!((game.text("key-copies"), off.exists()), ("header\nann\n".into(), false));
}

#[test]
fn directory_of_unknown_age_takes_the_nights_and_keeps_its_terms() {
    for has_attachment in [true, false] {
        let mut game = Game::of_earlier_release(3);
        game.put(&CHANGING, "saved");
        let backup = game.back_up();
        if !has_attachment {
            fs::remove_file(game.attachment(&backup)).unwrap();
        }
        game.put(&CHANGING, "own");
        let Machine { data_dir, genesis, keypair, .. } = &game.machine;
        let disk = data_dir.directory().with_file_name("disk");
        fs::rename(data_dir.game_backups(), &disk).unwrap();
        fs::remove_dir_all(game.machine.journal()).unwrap();
        let disk = Directory::new(&disk);
        let restorer = Restorer::new(data_dir, Some(&disk), game.now);
        let restored = restorer.restore(genesis, keypair).unwrap();
        assert_eq!(restored.are_files_stale, !has_attachment);
        assert_eq!(game.text("nights"), if has_attachment { "saved" } else { "own" });
        assert_eq!(game.text("group-terms"), "own");
    }
}

#[test]
fn nights_of_another_branch_return_only_with_its_blocks() {
    for height in [5, 9] {
        let mut game = Game::at_height(7);
        game.put(&["nights"], "abandoned");
        let abandoned = game.back_up();
        fs::remove_dir_all(game.machine.journal()).unwrap();
        game.play_to(height);
        game.put(&["nights"], "current");
        let Machine { genesis, keypair, .. } = &game.machine;
        let restorer = game.restorer();
        restorer.restore(genesis, keypair).unwrap();
        assert_eq!(game.text("nights"), "current");
        let chain = from_ref(&abandoned);
        let verified = crate::backup::verify((&game.target, chain), keypair).unwrap();
        restorer.restore_secrets(&verified, keypair, (&game.target, chain)).unwrap();
        assert_eq!(game.text("nights"), "abandoned");
    }
}

#[cfg(unix)]
#[test]
fn prune_keeps_the_last_backup_with_the_network_keys() {
    let mut game = Game::at_height(3);
    game.put(&["network-keys"], "keys");
    let [superseded, _whole] = [(); 2].map(|()| game.back_up());
    super::make_unreadable(&game.machine.data_dir.directory().join("network-keys"));
    let [bare, _latest] = [(); 2].map(|()| game.back_up());
    assert_eq!(game.prune(days(0)), [superseded, bare]);
}

#[test]
fn doubt_about_privacy_survives_an_interrupted_restore() {
    let mut game = Game::at_height(3);
    game.put(&["privacy-unknown", "group-link", "nights"], "text\n");
    game.back_up();
    let Machine { genesis, keypair, .. } = &game.machine;
    let is_killed = |changes: &usize| {
        let home = scratch();
        let new = DataDir::new(home.path());
        let restorer = Restorer::new(&new, Some(&game.target), game.now);
        let is_killed = fails_after(*changes, || restorer.restore(genesis, keypair));
        let has_journal = home.path().join("journal").exists();
        assert!(restorer.restore(genesis, keypair).unwrap().is_privacy_unknown, "{changes}");
        is_killed && !has_journal
    };
    assert!((0..).take_while(is_killed).count() > 5);
}

#[test]
fn private_game_that_has_lost_its_keys_and_backups_starts_only_if_declared_public() {
    let mut game = Game::at_height(3);
    let (data_dir, keypair) = (&game.machine.data_dir.clone(), &game.machine.keypair.clone());
    let now = game.now;
    data_dir.keep_keys(&super::plans::keys(1)).unwrap();
    game.put(&["group-link"], "link\n");
    record_start(data_dir).unwrap();
    data_dir.remove("network-keys").unwrap();
    let start = |hosts, declared| {
        guide(data_dir, now).start(keypair, Start { hosts, accepts_loss: false }, declared)
    };
    for hosts in [true, false] {
        let refusal = start(hosts, None).unwrap_err().to_string();
        assert!(refusal.contains("is private, but its network keys are missing"), "{refusal}");
    }
    game.back_up();
    start(true, Some(Privacy::Public)).unwrap();
    game.restorer().restore(&game.machine.genesis, keypair).unwrap();
    start(true, None).unwrap();
}

#[test]
fn damaged_record_is_named_and_costs_no_setting() {
    let game = Game::at_height(3);
    game.put(&["game-backups.other"], "/usb\n");
    game.put(&["game-state"], "");
    let Machine { data_dir, keypair, .. } = &game.machine;
    let start = Start { hosts: false, accepts_loss: false };
    let refusal = guide(data_dir, game.now).check_start(keypair, start).unwrap_err().to_string();
    assert!(
        refusal.contains("`game-state` is damaged") && !refusal.contains("--public"),
        "{refusal}"
    );
    game.restorer().restore(&game.machine.genesis, keypair).unwrap();
    assert_eq!(
        (privacy_problem(data_dir), game.text("game-backups.other")),
        (None, "/usb\n".into())
    );
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn directory_of_unknown_age_keeps_its_terms_through_several_restores() {
    let is_killed = |changes: usize, has_attachment: bool| {
        let mut game = Game::of_earlier_release(3);
        game.put(&CHANGING, "saved");
        let backup = game.back_up();
        let files = game.attachment(&backup);
        let content = fs::read(&files).unwrap();
        if !has_attachment {
            fs::remove_file(&files).unwrap();
        }
        game.put(&CHANGING, "own");
        let Machine { data_dir, genesis, keypair, .. } = &game.machine;
        let disk = data_dir.directory().with_file_name("disk");
        fs::rename(data_dir.game_backups(), &disk).unwrap();
        fs::remove_dir_all(game.machine.journal()).unwrap();
        let target = Directory::new(&disk);
        let restore = || Restorer::new(data_dir, Some(&target), game.now).restore(genesis, keypair);
        let is_killed = fails_after(changes, restore);
        fs::write(disk.join(files.file_name().unwrap()), content).unwrap();
        restore().unwrap();
        assert_eq!(
            ["nights", "group-terms"].map(|it| game.text(it)),
            ["saved", "own"],
            "{changes}"
        );
        is_killed
    };
    for has_attachment in [true, false] {
        assert!((0..).take_while(|changes| is_killed(*changes, has_attachment)).count() > 5);
    }
}

#[test]
fn killed_restore_leaves_no_settings_that_outlast_later_backups() {
    let mut game = Game::at_height(3);
    game.put(&CHANGING, "old");
    game.back_up();
    let earlier = scratch();
    for (name, content) in contents(&game.machine.data_dir.game_backups()) {
        fs::write(earlier.path().join(name), content).unwrap();
    }
    game.play_to(5);
    game.put(&CHANGING, "new");
    game.back_up();
    let Machine { genesis, keypair, .. } = &game.machine;
    let is_killed = |changes: &usize| {
        let home = scratch();
        let new = DataDir::new(home.path());
        let restore = |target: &Directory| {
            Restorer::new(&new, Some(target), game.now).restore(genesis, keypair)
        };
        let is_killed = fails_after(*changes, || restore(&Directory::new(earlier.path())));
        let has_journal = home.path().join("journal").exists();
        restore(&game.target).unwrap();
        let texts = CHANGING.map(|name| new.read(name).unwrap().unwrap());
        assert_eq!(texts, ["new"; 5], "after {changes} changes");
        is_killed && !has_journal
    };
    assert!((0..).take_while(is_killed).count() > 10);
}

#[test]
fn import_keeps_this_computers_target_and_takes_the_other_choices() {
    let game = Game::at_height(3);
    game.put(&CHANGING, "moved");
    game.put(&["game-backups.other", "identity"], "/there");
    let Machine { data_dir, genesis, keypair, .. } = &game.machine;
    let leaving = Staging::new(data_dir).unwrap();
    let home = scratch();
    let new = DataDir::new(home.path());
    new.write("game-backups.other", b"/here").unwrap();
    new.write("key-copies.off", b"").unwrap();
    let arriving = Staging::new(&new).unwrap();
    for (name, path) in leaving.export(genesis, keypair, game.now).unwrap().1 {
        fs::copy(path, arriving.path().join(name)).unwrap();
    }
    arriving.import(keypair, None, game.now).unwrap();
    let text = |name| new.read(name).unwrap();
    assert_eq!(CHANGING.map(|name| text(name).unwrap()), ["moved"; 5]);
    assert_eq!((text("game-backups.other"), text("key-copies.off")), (Some("/here".into()), None));
}
