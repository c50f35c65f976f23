//! The `.files` that turn up after a restore has used their blocks.

use serde_json::json;

use super::*;
use crate::nights_file;
use crate::rescue::{Refusal, Restored};

const SETTINGS: [&str; 3] = ["group-terms", "peers", "game-backups.other"];

/// A data directory from block 5, whose backups at blocks 7 and 9 lack their `.files`.
struct OldCopy {
    game: Game,
    backups: [Backup; 2],
}

impl OldCopy {
    fn new() -> Self {
        Self::with_nights(|height| height.to_string())
    }

    fn with_nights(nights: impl Fn(u64) -> String) -> Self {
        let mut game = Game::of_earlier_release(5);
        let journal = game.machine.journal();
        let old = contents(&journal);
        let close_night = |game: &Game, height| {
            game.put(&SETTINGS, &format!("{height}"));
            game.put(&["nights"], &nights(height));
            game.put(&["key-copies", "group-link"], &format!("header\nann\n{height}\n"));
        };
        let backups = [7, 9].map(|height| {
            game.play_to(height);
            close_night(&game, height);
            let backup = game.back_up();
            let path = game.attachment(&backup);
            fs::rename(&path, path.with_extension("lost")).unwrap();
            backup
        });
        fs::remove_dir_all(&journal).unwrap();
        fs::create_dir(&journal).unwrap();
        old.iter().for_each(|(name, bytes)| fs::write(journal.join(name), bytes).unwrap());
        close_night(&game, 5);
        Self { game, backups }
    }

    fn restored() -> Self {
        let copy = Self::new();
        assert!(copy.restore().are_files_stale);
        assert_eq!((copy.game.height(), copy.texts()), (9, "5 5 5 5".into()));
        copy
    }

    fn find_files(&self, height: u64) {
        let backup = self.backups.iter().find(|backup| backup.newest.0 == height).unwrap();
        let path = self.game.attachment(backup);
        fs::rename(path.with_extension("lost"), path).unwrap();
    }

    fn restore(&self) -> Restored {
        self.try_restore().unwrap()
    }

    fn try_restore(&self) -> Result<Restored, Refusal> {
        let Machine { genesis, keypair, .. } = &self.game.machine;
        self.game.restorer().restore(genesis, keypair)
    }

    /// Returns the contents of `nights` and the [`SETTINGS`].
    fn texts(&self) -> String {
        let settings = SETTINGS.map(|name| self.game.text(name));
        format!("{} {}", self.game.text("nights"), settings.join(" "))
    }

    fn has(&self, name: &str) -> bool {
        self.game.machine.data_dir.directory().join(name).exists()
    }
}

#[test]
fn each_newer_copy_replaces_the_files_but_returns_no_deleted_key() {
    let copy = OldCopy::restored();
    copy.game.put(&["key-copies"], "header\n5\n");
    assert!(copy.restore().are_files_stale);
    copy.find_files(7);
    assert!(copy.restore().are_files_stale);
    assert_eq!(copy.texts(), "7 7 7 7");
    copy.find_files(9);
    let Machine { genesis, keypair, .. } = &copy.game.machine;
    let planned = copy.game.restorer().prepare(genesis, keypair).unwrap().1.restored.files;
    assert_eq!(copy.texts(), "7 7 7 7");
    let restored = copy.restore();
    assert_eq!((restored.files, restored.are_files_stale), (planned, false));
    assert_eq!(copy.texts(), "9 9 9 9");
    assert_eq!(copy.game.text("key-copies"), "header\n5\n7\n9\n");
}

#[test]
fn game_that_has_continued_keeps_its_settings_and_recovers_its_nights() {
    let nights = |starts: &[u64]| {
        let night = |at: &u64| json!({"started_ms": at, "bettors": [], "closed": null});
        let (tonight, earlier) = starts.split_last().unwrap();
        let earlier = Vec::from_iter(earlier.iter().map(night));
        let state = json!({"earlier": earlier, "tonight": {"results": night(tonight)}});
        nights_file::encode(&serde_json::from_value(state).unwrap())
    };
    let mut copy = OldCopy::with_nights(|height| nights(&Vec::from_iter(5..=height)));
    copy.restore();
    copy.game.play_to(12);
    copy.game.put(&["nights"], &nights(&[5, 12]));
    copy.game.back_up();
    assert!(!copy.restore().are_files_stale);
    copy.find_files(9);
    copy.restore();
    assert_eq!(copy.texts(), format!("{} 5 5 5", nights(&[5, 6, 7, 8, 9, 12])));
    assert!(copy.restore().files.is_empty());
    for name in ["key-copies", "group-link"] {
        assert_eq!(copy.game.text(name), "header\nann\n5\n9\n");
    }
}

#[test]
fn later_files_of_the_same_height_are_used() {
    let mut copy = OldCopy::restored();
    copy.find_files(9);
    copy.restore();
    copy.game.put(&["key-copies.off"], "");
    let last = copy.game.back_up();
    let path = copy.game.attachment(&last);
    fs::rename(&path, path.with_extension("lost")).unwrap();

    let home = scratch();
    let new = DataDir::new(home.path());
    let Machine { genesis, keypair, .. } = &copy.game.machine;
    let restorer = Restorer::new(&new, Some(&copy.game.target), copy.game.now);
    let is_stale = || restorer.restore(genesis, keypair).unwrap().are_files_stale;
    assert!(is_stale());
    fs::rename(path.with_extension("lost"), path).unwrap();
    assert!(!is_stale() && home.path().join("key-copies.off").exists());
}

#[test]
fn backup_of_the_stale_files_does_not_hide_the_overdue_ones() {
    let mut copy = OldCopy::restored();
    copy.game.back_up_fully();
    assert!(copy.restore().are_files_stale);
    copy.find_files(9);

    let home = scratch();
    let new = DataDir::new(home.path());
    let Machine { genesis, keypair, .. } = &copy.game.machine;
    let restorer = Restorer::new(&new, Some(&copy.game.target), copy.game.now);
    restorer.restore(genesis, keypair).unwrap();
    assert_eq!(new.read("nights").unwrap().unwrap(), "9");

    copy.restore();
    assert_eq!(copy.texts(), "9 9 9 9");
}

#[test]
fn record_of_an_earlier_restore_does_not_hide_later_files() {
    let mut copy = OldCopy::restored();
    record_start(&copy.game.machine.data_dir).unwrap();
    copy.game.play_to(12);
    copy.game.put(&["nights", "group-terms"], "12");
    let last = copy.game.back_up_fully();
    let path = copy.game.attachment(&last);
    fs::rename(&path, path.with_extension("lost")).unwrap();
    copy.find_files(7);

    let home = scratch();
    let new = DataDir::new(home.path());
    let Machine { genesis, keypair, .. } = &copy.game.machine;
    let restorer = Restorer::new(&new, Some(&copy.game.target), copy.game.now);
    let is_stale = || restorer.restore(genesis, keypair).unwrap().are_files_stale;
    let text = |name| new.read(name).unwrap().unwrap();
    assert!(is_stale());
    fs::rename(path.with_extension("lost"), path).unwrap();
    assert!(!is_stale());
    assert_eq!(["nights", "group-terms"].map(text), ["12"; 2]);

    copy.find_files(9);
    assert_eq!(restorer.restore(genesis, keypair).unwrap().files, ["group-link", "key-copies"]);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn killed_restore_can_be_repeated_with_later_backups() {
    let is_killed = |changes: &usize| {
        let mut game = Game::of_earlier_release(3);
        let back_up = |game: &mut Game, height| {
            game.play_to(height);
            game.put(&["nights"], &format!("{height}"));
            game.back_up()
        };
        back_up(&mut game, 5);
        let bare = back_up(&mut game, 7);
        let path = game.attachment(&bare);
        fs::rename(&path, path.with_extension("lost")).unwrap();

        let home = scratch();
        let new = DataDir::new(home.path());
        let restore = |game: &Game| {
            let Machine { genesis, keypair, .. } = &game.machine;
            Restorer::new(&new, Some(&game.target), game.now).restore(genesis, keypair)
        };
        let is_killed = fails_after(*changes, || restore(&game));
        fs::rename(path.with_extension("lost"), path).unwrap();
        back_up(&mut game, 9);
        assert!(!restore(&game).unwrap().are_files_stale);
        assert_eq!(new.read("nights").unwrap().unwrap(), "9", "after {changes} changes");
        is_killed
    };
    assert!((0..).take_while(is_killed).count() > 5);
}

#[test]
fn copy_of_another_branch_replaces_nothing() {
    let mut copy = OldCopy::new();
    let journal = copy.game.machine.journal();
    let aside = journal.with_file_name("aside");
    fs::rename(&journal, &aside).unwrap();
    copy.game.play_to(8);
    copy.game.put(&["nights"], "abandoned");
    let abandoned = copy.game.back_up_fully();
    let path = copy.game.attachment(&abandoned);
    fs::rename(&path, path.with_extension("lost")).unwrap();
    copy.game.put(&["nights"], "5");
    fs::remove_dir_all(&journal).unwrap();
    fs::rename(aside, journal).unwrap();
    copy.restore();

    fs::rename(path.with_extension("lost"), path).unwrap();
    assert!(copy.restore().are_files_stale);
    assert_eq!(copy.texts(), "5 5 5 5");
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn repetition_completes_a_restore_that_is_killed_at_any_step() {
    let is_killed = |changes: &usize| {
        let copy = OldCopy::new();
        let kills = [None, Some(7), Some(9)].map(|found| {
            found.into_iter().for_each(|height| copy.find_files(height));
            let is_killed = fails_after(*changes, || copy.try_restore());
            copy.restore();
            is_killed
        });
        assert_eq!(copy.texts(), "9 9 9 9", "after {changes} changes");
        assert!(copy.game.text("game-state").contains(r#""gap":null"#), "after {changes} changes");
        kills.contains(&true)
    };
    assert!((0..).take_while(is_killed).count() > 5);
}

#[test]
fn backup_restore_warns_until_it_finds_the_files() {
    let copy = OldCopy::restored();
    let Game { machine: Machine { data_dir, keypair, .. }, target, now, .. } = &copy.game;
    let verified = crate::backup::verify((target, &copy.backups), keypair).unwrap();
    let warns = || {
        copy.game.restorer().restore_secrets(&verified, keypair, (target, &copy.backups)).unwrap();
        let notice = guide(data_dir, *now).after_replacement(keypair, target).unwrap();
        notice.warnings.iter().any(|it| it.to_string().contains("came without their `.files`"))
    };
    assert!(warns());
    copy.find_files(9);
    assert!(!warns());
    assert_eq!(copy.texts(), "9 9 9 9");
}

#[test]
fn record_has_the_documented_format() {
    let copy = OldCopy::restored();
    assert_eq!(copy.game.text("game-state"), include_str!("game-state-1.golden"));
}

#[test]
fn marker_of_release_0_8_is_imported_by_a_restore_and_by_a_start() {
    for starts_first in [false, true] {
        let copy = OldCopy::restored();
        let data_dir = &copy.game.machine.data_dir;
        data_dir.remove("game-state").unwrap();
        copy.game.put(&["stale-files"], include_str!("stale-files-1.golden"));
        copy.game.put(&["key-copies"], "header\n5\n");
        assert!(copy.restore().are_files_stale);
        if starts_first {
            record_start(data_dir).unwrap();
            assert!(!copy.has("stale-files"));
        }
        copy.find_files(9);
        assert!(!copy.restore().are_files_stale && !copy.has("stale-files"));
        assert_eq!(copy.texts(), if starts_first { "5 5 5 5" } else { "9 9 9 9" });
        assert_eq!(copy.game.text("key-copies"), "header\n5\n9\n");
    }
}

#[test]
fn game_of_release_0_6_that_is_declared_public_still_gets_its_spare_keys() {
    let copy = OldCopy::restored();
    let Machine { data_dir, keypair, .. } = &copy.game.machine;
    data_dir.remove("game-state").unwrap();
    copy.game.put(&["privacy-unknown"], "");
    let start = Start { hosts: true, accepts_loss: true };
    guide(data_dir, copy.game.now).start(keypair, start, Some(Privacy::Public)).unwrap();
    record_start(data_dir).unwrap();
    copy.find_files(9);
    copy.restore();
    assert_eq!(copy.game.text("key-copies"), "header\nann\n5\n9\n");
}
