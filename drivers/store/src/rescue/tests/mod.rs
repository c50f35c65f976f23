//! Backup, repair and restore with the journals of a real validator.

mod copies;
#[cfg(unix)]
mod crashes;
pub(super) mod flaw;
mod machine;
mod model;
mod plans;
mod schedules;
mod sources;

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::slice::from_ref;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::event::{Label, Record};
use bitcraps_protocol::identity::Keypair;
use bitcraps_protocol::journal::Entry;
use tempfile::TempDir;

use self::machine::{INTERVAL, Machine, START_SECONDS};
use super::advice::{Advice, Remedy};
use super::facts::Options;
use super::inspect::Inspection;
use super::plan::Plan;
use super::*;
use crate::backup::{
    Backup, Catalog, Directory, Kind, Restore, Retention, Schedule, Target as _, Unusable, earlier,
};
use crate::journal::{Repair, Scanner};

const DAY: u64 = 24 * 60 * 60;

const fn days(count: u64) -> Retention {
    Retention { seconds: count * DAY, blocks: None }
}

/// Returns a directory in memory if there is one, because these tests sync thousands of times.
fn scratch() -> TempDir {
    tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).unwrap()
}

fn files_in(directory: &Path) -> Vec<PathBuf> {
    let mut paths = files::entries(directory).unwrap();
    paths.sort();
    paths
}

fn contents(directory: &Path) -> Vec<(OsString, Vec<u8>)> {
    let read = |path: PathBuf| (path.file_name().unwrap().to_owned(), fs::read(&path).unwrap());
    files_in(directory).into_iter().map(read).collect()
}

/// Returns the guide of a command whose only flag is `--data-dir`.
fn guide(data_dir: &DataDir, now: u64) -> Guide<'_> {
    let shell = Shell {
        program: "bitcraps".into(),
        data_dir: Some(data_dir.directory().to_owned()),
        quote: |word| format!("\"{word}\""),
        time: |time| time.as_millis().to_string(),
    };
    Guide {
        data_dir,
        backup: None,
        backup_flag: None,
        peers_flag: None,
        typed_host: None,
        has_peers: false,
        is_isolated: false,
        replays: true,
        now,
        shell,
    }
}

fn flip(path: &Path, offset: usize) {
    let mut bytes = fs::read(path).unwrap();
    bytes[offset] ^= 1;
    fs::write(path, bytes).unwrap();
}

/// The stages of `game restore` without arguments, for a known genesis.
impl Restorer<'_> {
    fn restore(&self, genesis: &Genesis, keypair: &Keypair) -> Result<Restored, Refusal> {
        let (inspection, mut plan) = self.prepare(genesis, keypair)?;
        inspection.execute(&mut plan)?;
        Ok(plan.restored)
    }

    fn prepare<'a>(
        &'a self,
        genesis: &Genesis,
        keypair: &'a Keypair,
    ) -> Result<(Inspection<'a>, Plan), Refusal> {
        let inspection = self.inspect(genesis.clone(), keypair, None)?;
        let plan = plan::plan(&inspection.facts, &Options::default());
        inspection.check(&plan)?;
        Ok((inspection, plan))
    }
}

/// A stopped validator with its local backups.
struct Game {
    machine: Machine,
    target: Directory,
    now: u64,
    _home: TempDir,
}

impl Game {
    fn at_height(height: u64) -> Self {
        let home = scratch();
        let machine = Machine::new(home.path(), "game", 1);
        let target = Directory::new(&machine.data_dir.game_backups());
        let mut game = Self { machine, target, now: START_SECONDS, _home: home };
        game.play_to(height);
        game
    }

    /// Like [`at_height`](Self::at_height), with the backups of 0.8.0 for the rest of the test.
    fn of_earlier_release(height: u64) -> Self {
        earlier::set(true);
        Self::at_height(height)
    }

    fn play_to(&mut self, height: u64) {
        self.machine.crashes_at = Some(Height(height + 1));
        assert!(!self.machine.play(u8::MAX, true));
        self.machine.crashes_at = None;
        assert_eq!(self.height(), height);
    }

    fn height(&self) -> u64 {
        self.machine.stored_tip().unwrap().height.0
    }

    /// Damages the last record that `is_wanted`, by the bytes at its end.
    fn damage(&self, is_wanted: impl Fn(&Record) -> bool) {
        let journal = self.machine.journal();
        let records = Scanner::open(&journal, self.machine.origin()).unwrap();
        let bytes = records.filter(is_wanted).last().unwrap().bytes;
        let find = |path: PathBuf| {
            Some((memchr::memmem::find(&fs::read(&path).ok()?, &bytes[bytes.len() - 32..])?, path))
        };
        let (offset, path) = files_in(&journal).into_iter().filter_map(find).next().unwrap();
        flip(&path, offset);
    }

    /// Damages the entry of a final block, which has the height before its checksum.
    fn damage_block(&self, height: u64) {
        let journal = self.machine.journal();
        let mut follower = journal::Follower::new(&journal, Default::default());
        let mut records = std::iter::from_fn(|| follower.next().unwrap());
        let found = records.find(|(_, record)| record.label == Label::Block(Height(height)));
        let fields = [found.unwrap().0.0.to_le_bytes(), height.to_le_bytes()].concat();
        for path in files_in(&journal) {
            if let Some(offset) = memchr::memmem::find(&fs::read(&path).unwrap(), &fields) {
                flip(&path, offset + fields.len());
            }
        }
    }

    fn repair(&self, from: Option<&Path>) -> Repair {
        let plan = Repair::plan(&self.machine.data_dir, Some(&self.machine.genesis), from).unwrap();
        plan.run(false).unwrap();
        plan
    }

    fn catalog(&self) -> Catalog<'_> {
        Catalog::open(&self.target, self.machine.origin(), self.now).unwrap()
    }

    fn back_up(&mut self) -> Backup {
        self.now += 1;
        self.machine.back_up(&mut self.catalog(), Kind::Requested).unwrap()
    }

    fn back_up_fully(&mut self) -> Backup {
        self.now += 1;
        self.machine.back_up(&mut self.catalog(), Kind::Full).unwrap()
    }

    /// Prunes with the key, and returns the backups that are gone.
    fn prune(&self, retention: Retention) -> Vec<Backup> {
        let (catalog, keypair) = (self.catalog(), Some(&self.machine.keypair));
        catalog.prune(&catalog.plan_pruning(retention, keypair).unwrap(), keypair).unwrap();
        let remaining = self.target.list_names().unwrap();
        catalog.backups.into_iter().filter(|backup| !remaining.contains(&backup.name)).collect()
    }

    fn path(&self, backup: &Backup) -> PathBuf {
        self.machine.data_dir.game_backups().join(&backup.name)
    }

    fn problem(&self) -> Option<Problem> {
        self.advice().problem
    }

    fn advice(&self) -> Advice {
        guide(&self.machine.data_dir, self.now).advise(Key::Open(&self.machine.keypair)).unwrap()
    }

    fn restore(&self) -> Effect {
        let Machine { genesis, keypair, .. } = &self.machine;
        self.restorer().restore(genesis, keypair).unwrap().effect.unwrap()
    }

    fn restorer(&self) -> Restorer<'_> {
        Restorer::new(&self.machine.data_dir, None, self.now)
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn repair_loses_only_blocks_between_the_damage_and_the_next_snapshot() {
    let last = 2 * INTERVAL + 3;
    for damaged in 1..last {
        let mut game = Game::at_height(last);
        game.damage_block(damaged);
        let repair = game.repair(None);
        let is_covered = damaged <= 2 * INTERVAL;
        let height = if is_covered { last } else { damaged - 1 };
        assert_eq!((game.height(), repair.lost_blocks), (height, last - height), "{damaged}");
        let gap = if is_covered { damaged.next_multiple_of(INTERVAL) - damaged + 1 } else { 0 };
        assert_eq!(repair.findings.blocks, height - gap, "{damaged}");
        assert_eq!(game.machine.play(1, false), is_covered, "it votes only with all its votes");
    }
}

#[test]
fn damaged_vote_loses_no_block_but_stops_voting() {
    let mut game = Game::at_height(INTERVAL + 3);
    game.damage(|record| matches!(Entry::from_bytes(&record.bytes), Ok(Entry::Vote(_))));
    assert!(game.machine.stored_tip().is_none());
    game.repair(None);
    assert_eq!(game.height(), INTERVAL + 3);
    assert!(!game.machine.play(1, false));
}

#[test]
fn journal_of_an_earlier_repair_is_used_unless_the_chain_has_forked() {
    for new_blocks in [0, 5] {
        let mut game = Game::at_height(INTERVAL + 3);
        game.damage_block(1);
        // This is all that 0.3.0 did.
        let old = game.machine.journal().with_extension("damaged-1");
        fs::rename(game.machine.journal(), &old).unwrap();
        game.play_to(new_blocks);
        let repair = game.repair(None);
        if new_blocks > 0 {
            assert_eq!(repair.branches, [(old.clone(), Height(INTERVAL + 3))]);
            assert_eq!(game.height(), new_blocks);
            assert_eq!(game.repair(Some(&old)).lost_blocks, new_blocks);
        }
        assert_eq!(game.height(), INTERVAL + 3);
        assert!(!game.machine.play(1, false), "its key may have voted since");
    }
}

#[test]
fn rescue_joins_a_backup_with_the_blocks_after_the_damage() {
    for was_repaired in [false, true] {
        let mut game = Game::at_height(INTERVAL + 2);
        game.back_up();
        game.play_to(INTERVAL + 5);
        game.damage_block(INTERVAL + 1);
        assert!(matches!(game.problem(), Some(Problem::Damaged)));
        if was_repaired {
            assert_eq!(game.repair(None).lost_blocks, 5);
            assert!(matches!(game.problem(), Some(Problem::Behind)));
        }
        let effect = game.restore();
        assert_eq!((game.height(), effect.lost_blocks), (INTERVAL + 5, 0));
        assert!(game.problem().is_none() && is_loss_accepted(&game.machine.data_dir));
    }
}

/// Backs up a branch of 7 blocks, and then, `seconds` later, another of 5. The journal is lost.
fn two_branches(seconds: i64) -> (Game, [Backup; 2]) {
    let mut game = Game::at_height(0);
    let backups = [(7, 0), (5, seconds)].map(|(height, seconds)| {
        game.play_to(height);
        game.now = game.now.saturating_add_signed(seconds);
        let backup = game.back_up();
        fs::remove_dir_all(game.machine.journal()).unwrap();
        backup
    });
    (game, backups)
}

#[test]
fn restore_takes_the_branch_that_was_played_last() {
    // The clock of the abandoned branch was right, or a year ahead.
    for (is_earlier_release, seconds) in [(true, 60), (false, 60), (false, -365 * DAY as i64)] {
        earlier::set(is_earlier_release);
        let (game, [abandoned, last]) = two_branches(seconds);
        let choice = game.catalog().choose(&game.machine.keypair).unwrap();
        assert_eq!(choice.intact.unwrap().chain.last(), Some(&last));
        assert_eq!(game.catalog().shortfall(&last, &game.machine.keypair), None);
        let effect = game.restore();
        let other = Some((game.target.place(), abandoned.name));
        assert_eq!((effect.height, effect.lost_blocks, effect.other_branch), (Height(5), 0, other));
        let advice = game.advice();
        assert_eq!((advice.problem, advice.survey.stray), (None, None));
    }
}

#[test]
fn return_to_an_earlier_state_holds_from_its_first_block_and_despite_damage() {
    let mut game = Game::at_height(2);
    let early = game.back_up();
    game.play_to(INTERVAL + 4);
    game.machine.data_dir.write("key-copies", b"removed later\n").unwrap();
    game.back_up();
    let Machine { data_dir, keypair, .. } = &game.machine;
    let plan = Restore::plan(data_dir.directory(), (&game.target, from_ref(&early)), keypair, true);
    plan.unwrap().run().unwrap();
    data_dir.remove("key-copies").unwrap();
    game.machine.signed.clear();
    let mut schedule = Schedule::NODE;
    schedule.expedite();
    let mut run = |game: &mut Game| {
        game.now += 2;
        let run = schedule.run(game.machine.subject(), &game.target, game.now, |_| {}).unwrap();
        (run.wait.as_secs(), run.problem)
    };
    assert_eq!([(); 2].map(|()| run(&mut game)), [(2, None), (2, None)]);
    game.play_to(4);
    assert_eq!(run(&mut game), (60 * 60, None));

    let last = game.catalog().latest().unwrap().clone();
    let intact = fs::read(game.path(&last)).unwrap();
    for (length, height) in [(intact.len(), 4), (intact.len() - 1, 2), (0, 2)] {
        fs::write(game.path(&last), &intact[..length]).unwrap();
        let home = scratch();
        let (new, Machine { genesis, keypair, .. }) = (DataDir::new(home.path()), &game.machine);
        let restored = Restorer::new(&new, Some(&game.target), game.now).restore(genesis, keypair);
        let effect = restored.unwrap().effect.unwrap();
        let is_named = effect.faults.iter().any(|fault| fault.contains(&last.name));
        assert_eq!((effect.height.0, is_named), (height, height == 2));
        assert_eq!(new.read("key-copies").unwrap(), None);
    }
}

#[test]
fn history_of_an_abandoned_branch_does_not_pass_for_the_new_one() {
    let mut game = Game::at_height(2);
    let early = game.back_up();
    game.play_to(2 * INTERVAL + 1);
    let lost = game.back_up();
    game.target.remove(&lost.name).unwrap();
    fs::remove_dir_all(game.machine.journal()).unwrap();
    assert_eq!(game.restore().height, early.newest);
    game.machine.signed.clear();
    game.play_to(INTERVAL + 1);
    let last = game.back_up();
    assert!(game.missing(&last).is_empty());
}

#[test]
fn private_network_that_has_lost_its_keys_gets_no_public_backup() {
    let mut game = Game::at_height(2);
    game.machine.data_dir.keep_keys(&plans::keys(1)).unwrap();
    game.back_up();
    let Machine { data_dir, keypair, .. } = &game.machine;
    data_dir.remove("network-keys").unwrap();
    for _ in 0..2 {
        let subject = game.machine.subject().private(game.catalog().is_private(keypair));
        let created = subject.create(&mut game.catalog(), Kind::Requested).unwrap();
        assert!(created.fault.unwrap().to_string().contains("network-keys: it is gone"));
    }
    assert_eq!(game.prune(days(0)).len(), 1);
    assert!(game.catalog().is_private(keypair));
}

#[test]
fn restore_asks_if_dates_contradict_the_order_of_two_branches() {
    let (mut game, [first, second]) = two_branches(-3600);
    game.now += DAY;
    let Machine { data_dir, keypair, .. } = &game.machine;
    assert!(matches!(game.catalog().choose(keypair), Err(Unusable::Undecided(_))));
    assert_eq!(game.advice().remedy, Remedy::Restore(None));
    let refusal = guide(data_dir, game.now).restore(keypair, Request::default());
    let Err(Refusal::Usage(question)) = refusal else { panic!("{refusal:?}") };
    let text = question.to_string();
    assert!(question.steps().count() == 2 && text.contains(&first.name), "{text}");
    assert!(text.contains(&second.name) && !game.machine.journal().exists(), "{text}");
}

#[test]
fn recent_backup_of_old_blocks_does_not_hide_those_that_continue_them() {
    let mut game = Game::at_height(3);
    let early = game.back_up();
    game.play_to(2 * INTERVAL + 1);
    let highest = game.back_up();
    let Machine { data_dir, keypair, .. } = &game.machine;
    let plan = Restore::plan(data_dir.directory(), (&game.target, from_ref(&early)), keypair, true);
    plan.unwrap().run().unwrap();
    let recent = game.back_up();
    assert!(game.catalog().shortfall(&recent, &game.machine.keypair).is_some());
    assert_eq!(game.restore().height, highest.newest);
}

#[test]
fn damaged_backup_is_named_and_not_offered_as_a_branch() {
    let mut game = Game::at_height(3);
    game.back_up();
    game.play_to(5);
    let damaged = game.back_up();
    flip(&game.path(&damaged), 300);
    fs::remove_dir_all(game.machine.journal()).unwrap();
    let Machine { data_dir, keypair, .. } = &game.machine;
    let report = guide(data_dir, game.now).restore(keypair, Request::default()).unwrap();
    let [warning] = &report.warnings[..] else { panic!("{report:?}") };
    assert!(warning.to_string().starts_with(&format!("{} is damaged", damaged.name)));
    assert_eq!((warning.steps().count(), report.restored.effect.unwrap().lost_blocks), (0, 2));
}

#[test]
fn advice_names_the_backup_of_a_game_that_was_restarted_from_genesis() {
    let mut game = Game::at_height(7);
    let backup = game.back_up();
    fs::remove_dir_all(game.machine.journal()).unwrap();
    game.play_to(5);
    let advice = game.advice();
    assert_eq!((advice.problem, advice.survey.stray), (None, Some((game.target.place(), backup))));
}

#[test]
fn file_that_cannot_be_written_stops_a_restore_before_any_change() {
    let mut game = Game::at_height(5);
    game.machine.data_dir.write("group-link", b"secret\n").unwrap();
    game.back_up();
    let Machine { data_dir, genesis, keypair, .. } = &game.machine;
    let (guide, request) = (guide(data_dir, game.now), Request::default());
    for name in ["group-link", "genesis"] {
        let path = data_dir.directory().join(name);
        fs::remove_file(&path).unwrap();
        for obstacle in [path.clone(), files::unfinished(&path)] {
            fs::create_dir(&obstacle).unwrap();
            for refused in [guide.preview(keypair, request), guide.restore(keypair, request)] {
                let text = refused.unwrap_err().to_string();
                assert!(text.starts_with(&format!("cannot write {}: ", path.display())), "{text}");
            }
            fs::remove_dir(&obstacle).unwrap();
        }
        assert_eq!(guide.preview(keypair, request).unwrap().restored.files, [name]);
        assert_eq!(game.restorer().restore(genesis, keypair).unwrap().files, [name]);
    }
}

/// Replaces `path` with a link to itself, which not even root can read.
#[cfg(unix)]
fn make_unreadable(path: &Path) {
    fs::remove_file(path).unwrap();
    std::os::unix::fs::symlink(path, path).unwrap();
}

#[cfg(unix)]
#[test]
fn unreadable_target_is_not_an_absent_disk() {
    let disk = scratch();
    let place = disk.path().join("backups");
    let is_absent = || markers::is_absent(place.to_str().unwrap());
    assert!(is_absent());
    fs::create_dir(&place).unwrap();
    assert!(is_absent(), "an unused mount point");
    fs::remove_dir(&place).unwrap();
    std::os::unix::fs::symlink(&place, &place).unwrap();
    assert!(!is_absent() && !markers::is_present(place.to_str().unwrap()));
}

#[cfg(unix)]
#[test]
fn restore_keeps_an_unreadable_file_beside_its_copy() {
    let mut game = Game::at_height(5);
    game.machine.data_dir.write("group-link", b"secret\n").unwrap();
    game.back_up();
    let Machine { data_dir, keypair, .. } = &game.machine;
    let (guide, request) = (guide(data_dir, game.now), Request::default());
    for (name, number) in [("group-link", 1), ("genesis", 1), ("group-link", 2)] {
        let path = data_dir.directory().join(name);
        let content = fs::read(&path).unwrap();
        make_unreadable(&path);
        let aside = path.with_extension(format!("{number}.unreadable"));
        for report in [guide.preview(keypair, request), guide.restore(keypair, request)] {
            let [warning] = &report.unwrap().warnings[..] else { panic!("{name}") };
            assert!(warning.to_string().ends_with(&format!("it to {}", aside.display())));
        }
        assert!(aside.is_symlink());
        assert_eq!(fs::read(&path).unwrap(), content);
    }
}

#[cfg(unix)]
#[test]
fn start_without_network_keys_warns_of_every_copy_that_it_cannot_read() {
    let mut game = Game::of_earlier_release(5);
    let backups = [(); 3].map(|()| game.back_up());
    let bot = game.machine.data_dir.directory().join(facts::BOT_KEYS);
    execute::write_file(&bot, b"").unwrap();
    let attachments = backups.map(|backup| game.path(&backup).with_extension("files"));
    for path in attachments.iter().chain([&bot]) {
        let content = fs::read(path).unwrap();
        make_unreadable(path);
        let start = Start { hosts: true, accepts_loss: false };
        let guide = guide(&game.machine.data_dir, game.now);
        let [warning] = &guide.check_start(&game.machine.keypair, start).unwrap()[..] else {
            panic!("{path:?}")
        };
        assert!(warning.to_string().contains(&format!("cannot read {}: ", path.display())));
        fs::remove_file(path).unwrap();
        fs::write(path, content).unwrap();
    }
}

#[cfg(unix)]
#[test]
fn unreadable_network_keys_never_make_a_game_public() {
    let mut game = Game::of_earlier_release(5);
    game.machine.data_dir.keep_keys(&plans::keys(1)).unwrap();
    let backups = [(); 2].map(|()| game.back_up());
    let Machine { data_dir, keypair, .. } = &game.machine;
    let (guide, path) = (guide(data_dir, game.now), data_dir.directory().join("network-keys"));
    make_unreadable(&path);
    let refusal = guide.check_start(keypair, Start { hosts: true, accepts_loss: false });
    let Err(Refusal::Unsafe(text)) = refusal else { panic!("{refusal:?}") };
    assert!(text.to_string().contains("keys cannot be read"), "{text}");
    assert_eq!(game.advice().remedy, Remedy::Restore(None));

    // The restore is killed once it has written the record, and moved the file.
    let before = files::quota::CHANGES.replace(Some(3));
    assert!(guide.restore(keypair, Request::default()).is_err());
    files::quota::CHANGES.set(before);
    files::quota::FREE.set(usize::MAX);
    assert!(data_dir.keys().unwrap_err().to_string().contains("repeat that restore"));
    assert!(guide.reminders()[0].to_string().contains("do not delete"));
    let elsewhere = scratch();
    let target = Directory::new(elsewhere.path());
    let mut catalog = Catalog::open(&target, game.machine.origin(), game.now).unwrap();
    earlier::set(false);
    let created = game.machine.subject().create(&mut catalog, Kind::Requested).unwrap();
    let files = crate::backup::attachment::Attachment::read(&target, &created.backup, keypair);
    assert!(files.unwrap().is_none(), "they would pass for a public game's");
    assert!(created.fault.unwrap().to_string().contains("network-keys"));
    let newest = game.path(&backups[1]).with_extension("files");
    make_unreadable(&newest);
    assert_eq!(game.problem(), Some(Problem::NoKeys), "the earlier copy has the key");

    fs::remove_file(newest).unwrap();
    let report = guide.restore(keypair, Request::default()).unwrap();
    assert_eq!(data_dir.keys().unwrap().encode(), plans::keys(1));
    assert!(report.warnings[0].to_string().contains("network-keys.1.unreadable"));
}

#[cfg(unix)]
#[test]
fn backup_replaces_a_journal_that_cannot_be_diagnosed() {
    let mut game = Game::at_height(5);
    let chain = [game.back_up()];
    make_unreadable(&game.machine.journal().join("durable"));
    let Machine { data_dir, genesis, keypair, .. } = &game.machine;
    assert!(facts::Journal::read(data_dir, genesis, game.machine.origin()).is_err());
    let plan = Restore::plan(data_dir.directory(), (&game.target, &chain), keypair, true).unwrap();
    let verified = crate::backup::verify((&game.target, &chain), keypair).unwrap();
    game.restorer().restore_secrets(&verified, keypair, (&game.target, &chain)).unwrap();
    assert_eq!(plan.run().unwrap(), Height(5));
}

#[test]
fn advice_names_what_cannot_be_read() {
    let mut game = Game::at_height(5);
    game.back_up();
    let Machine { data_dir, keypair, .. } = &game.machine;
    let next = || guide(data_dir, game.now).next(Key::Open(keypair)).unwrap();
    let genesis = data_dir.genesis_path();
    remember_target(data_dir, &genesis.with_file_name("absent")).unwrap();
    assert!(next().warnings.is_empty());
    remember_target(data_dir, &genesis).unwrap();
    let expected = format!("cannot read {}: ", genesis.display());
    assert!(next().warnings[0].to_string().contains(&expected));

    fs::remove_file(&genesis).unwrap();
    fs::create_dir(&genesis).unwrap();
    let advice = next().to_string();
    assert!(advice.starts_with(&format!("a file of the game cannot be read.\n{expected}")));
}

#[test]
fn prune_keeps_the_blocks_of_an_abandoned_branch_without_its_secrets() {
    for (is_earlier_release, has_tags) in [(false, true), (true, true), (true, false)] {
        earlier::set(is_earlier_release);
        let mut game = Game::at_height(5);
        let abandoned = game.back_up();
        if !has_tags {
            let path = game.path(&abandoned);
            fs::remove_file(path.with_extension("files")).unwrap();
            fs::rename(&path, path.with_file_name("1-00000000-0-5.backup")).unwrap();
        }
        fs::remove_dir_all(game.machine.journal()).unwrap();
        earlier::set(false);
        game.play_to(7);
        game.back_up();
        game.play_to(8);
        let last = game.back_up();
        assert_eq!(game.prune(days(0)).len(), 2);
        let mut catalog = game.catalog();
        assert_eq!(catalog.backups, from_ref(&last));
        let kept = catalog.history.iter().find(|file| file.newest == Height(5)).unwrap().clone();
        assert_eq!(catalog.verify(&kept, &game.machine.keypair).unwrap().verified.height.0, 5);
        // Without the history of its own branch, a restore does not borrow the other's.
        let own = catalog.verify(&last, &game.machine.keypair).unwrap().chain.remove(0);
        game.target.remove(&own.name).unwrap();
        assert_eq!(game.catalog().verify(&last, &game.machine.keypair).unwrap().chain, [last]);
        assert_eq!(files_in(&game.machine.data_dir.game_backups()).len(), 2);
    }
}

#[test]
fn damage_to_the_highest_backup_is_an_obstacle_until_the_node_moves_on() {
    // In the magic, in the node's key, and in the content.
    for offset in [0, 50, 300] {
        let mut game = Game::at_height(5);
        let older = game.back_up();
        game.play_to(7);
        let newest = game.back_up();
        flip(&game.path(&newest), offset);
        let keypair = game.machine.keypair.clone();
        let choice = game.catalog().choose(&keypair).unwrap();
        assert!(choice.obstacle.unwrap().to_string().contains(&newest.name));
        let chain = choice.intact.unwrap().chain;
        assert_eq!(chain, [older]);
        let home = game.machine.data_dir.directory();
        let plan = Restore::plan(home, (&game.target, &chain), &keypair, true).unwrap();
        assert_eq!((plan.lost_blocks, plan.run().unwrap()), (2, Height(5)));
        game.play_to(8);
        game.back_up();
        let choice = game.catalog().choose(&keypair).unwrap();
        assert!(choice.obstacle.is_none());
        assert_eq!(choice.intact.unwrap().verified.height, Height(8));
    }
}
