//! The sources of `game restore`, and the room that it makes for them.

use bitcraps_api::phrase;
use bitcraps_protocol::identity::ProofOfWork;

use super::*;
use crate::files::quota::{CHANGES, FREE};
use crate::host_options::{self, HostOption};
use crate::identity::Cost;
use crate::rescue::step::{Argument, Command, Purpose, RestoreMode};
use crate::{Identity, backup};

const NOW: u64 = START_SECONDS + DAY;

/// Returns a stopped game that has made `payments` to a guest, and has a local backup.
fn hosted(parent: &Path, name: &str, key: u8, payments: u8) -> Machine {
    let mut machine = Machine::new(parent, name, key);
    let identity = Identity { keypair: machine.keypair.clone(), proof: ProofOfWork(0) };
    identity.store(machine.data_dir.directory(), None, Cost::RECOMMENDED).unwrap();
    assert!(machine.play(0, false));
    machine.host_game();
    play(&mut machine, payments);
    back_up(&machine, &machine.data_dir.game_backups(), 0);
    machine
}

fn play(machine: &mut Machine, payments: u8) {
    assert!(machine.play(payments, true));
    machine.running = None;
}

fn back_up(machine: &Machine, folder: &Path, second: u64) -> Backup {
    let target = Directory::new(folder);
    let mut catalog = Catalog::open(&target, machine.origin(), START_SECONDS + second).unwrap();
    machine.back_up(&mut catalog, Kind::Requested).unwrap()
}

fn import_key(home: &DataDir, game: &Machine, existing: ExistingKey) -> Result<(), Refusal> {
    guide(home, NOW).import_key(&phrase::of(&game.keypair.seed()), 0, None, existing).map(drop)
}

/// `game restore`, or its dry run.
type Restoring = fn(&Guide<'_>, &Keypair, Request<'_>) -> Result<Report, Refusal>;
const RESTORE: Restoring = |guide, keypair, request| guide.restore(keypair, request);
const PREVIEW: Restoring = |guide, keypair, request| guide.preview(keypair, request);

fn restore(home: &DataDir, path: &Path, request: Request<'_>) -> Result<Report, Refusal> {
    run(RESTORE, home, path, request)
}

fn run(
    command: Restoring,
    home: &DataDir,
    path: &Path,
    request: Request<'_>,
) -> Result<Report, Refusal> {
    let guide = guide(home, NOW);
    guide.complete_set_aside()?;
    let source = RestoreSource::find(home, path.to_str())?;
    let key = source.identity(&guide, request.set_aside)?.unwrap_or_else(|| home.clone());
    let keypair = Identity::load(key.directory(), None)?.unwrap().keypair;
    let folder = Directory::new(path);
    let target = path.is_dir().then_some(&folder as _);
    command(&guide, &keypair, Request { target, source: Some(&source), ..request })
}

fn height(report: &Report) -> Option<Height> {
    report.restored.effect.as_ref().map(|effect| effect.height)
}

fn commands<'a>(
    messages: impl IntoIterator<Item = &'a Message>,
    purpose: &Purpose,
) -> Vec<Command> {
    let steps = messages.into_iter().flat_map(Message::steps);
    steps.filter(|step| step.purpose == *purpose).map(|step| step.command.clone()).collect()
}

/// Returns the files below `root` with their contents, without the lock.
fn tree(root: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let mut pending = files_in(root);
    let mut found = Vec::new();
    while let Some(path) = pending.pop() {
        if path.is_dir() {
            pending.extend(files_in(&path));
        } else if path.file_stem().unwrap() != "lock" {
            found.push((path.strip_prefix(root).unwrap().to_owned(), fs::read(&path).unwrap()));
        }
    }
    found
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn every_source_returns_its_last_block_and_stays_unchanged() {
    let root = scratch();
    let disks = root.path().join("disks");
    let mut game = hosted(&disks.join("laptop/home/pat/.local/share"), "bitcraps", 1, 1);
    game.data_dir.write("group-link", b"secret\n").unwrap();
    let folder = disks.join("usb/games/friday");
    let first = back_up(&game, &folder, 1);
    play(&mut game, 1);
    let second = back_up(&game, &folder, 2);
    play(&mut game, 1);
    let last = game.stored_tip().unwrap().height;
    fs::copy(folder.join(&first.name), disks.join("mail.bin")).unwrap();
    fs::write(disks.join("usb/taxes.backup"), "of another program").unwrap();
    let before = tree(&disks);
    let sources = [
        (disks.join("usb"), second.newest),
        (folder.join(&second.name), second.newest),
        (disks.join("mail.bin"), first.newest),
        (game.data_dir.directory().to_owned(), last),
        (disks.join("laptop"), last),
    ];
    for (index, (path, expected)) in sources.into_iter().enumerate() {
        let home = DataDir::new(&root.path().join(index.to_string()));
        // A data directory brings its key.
        if expected != last {
            import_key(&home, &game, ExistingKey::Keep).unwrap();
        }
        let empty = tree(home.directory());
        for (command, dry_run) in [(PREVIEW, true), (RESTORE, false)] {
            let report = run(command, &home, &path, Request::default()).unwrap();
            assert_eq!(height(&report), Some(expected), "{path:?}");
            assert_eq!(tree(home.directory()) == empty, dry_run);
            assert_eq!(commands(&report.next, &Purpose::Continue).len(), usize::from(!dry_run));
        }
        assert_eq!(home.read("group-link").unwrap().unwrap(), "secret\n");
        assert!(is_loss_accepted(&home) && !home.directory().join("restore-source").exists());
    }
    assert!(tree(&disks) == before);
}

#[test]
fn later_copy_below_a_folder_of_backups_is_reported() {
    for is_data_directory in [false, true] {
        let root = scratch();
        let usb = root.path().join("usb");
        let mut game = hosted(if is_data_directory { &usb } else { root.path() }, "old", 1, 1);
        let older = back_up(&game, &usb, 1);
        let home = DataDir::new(&root.path().join("new"));
        import_key(&home, &game, ExistingKey::Keep).unwrap();
        let trial = run(PREVIEW, &home, &usb, Request::default()).unwrap();
        assert_eq!(commands(&trial.warnings, &Purpose::Restore), []);
        play(&mut game, 1);
        if !is_data_directory {
            back_up(&game, &usb.join("friday"), 2);
        }
        let report = restore(&home, &usb, Request::default()).unwrap();
        assert_eq!(height(&report), Some(older.newest));
        let advice = commands(&report.warnings, &Purpose::Restore);
        let [Command::RestoreGame(Argument::Target(place), _)] = &advice[..] else {
            panic!("{report:?}")
        };
        let report = restore(&home, Path::new(place), Request::default()).unwrap();
        assert_eq!(height(&report), Some(game.stored_tip().unwrap().height));
    }
}

#[test]
fn blocks_that_a_damaged_directory_cannot_return_are_reported() {
    let old = Game::at_height(INTERVAL + 4);
    old.damage_block(INTERVAL + 3);
    let root = scratch();
    let home = DataDir::new(&root.path().join("new"));
    import_key(&home, &old.machine, ExistingKey::Keep).unwrap();
    let report = restore(&home, old.machine.data_dir.directory(), Request::default()).unwrap();
    assert!(report.warnings.iter().any(|it| it.to_string().contains("reaches block 10")));
    assert_eq!(report.restored.effect.unwrap().lost_blocks, 2);
}

#[test]
fn neither_a_damaged_identity_nor_that_of_another_game_is_taken() {
    let root = scratch();
    let [own, other] = [("a", 1), ("b", 2)].map(|(name, key)| hosted(root.path(), name, key, 0));
    let takes_key = |home: &DataDir| {
        let source = RestoreSource::find(home, other.data_dir.directory().to_str()).unwrap();
        source.identity(&guide(home, NOW), false).unwrap().is_some()
    };
    fs::remove_file(own.data_dir.directory().join("identity")).unwrap();
    assert!(!takes_key(&own.data_dir));
    let new = DataDir::new(&root.path().join("new"));
    // As on a memory stick, where everybody can read it.
    let identity = other.data_dir.directory().join("identity");
    let content = fs::read(&identity).unwrap();
    fs::remove_file(&identity).unwrap();
    fs::write(&identity, content).unwrap();
    assert!(takes_key(&new));
    fs::write(&identity, "damage").unwrap();
    assert!(!takes_key(&new));
}

#[test]
fn search_neither_guesses_among_games_nor_copies_a_running_one_nor_lasts() {
    let root = scratch();
    let disk = root.path().join("disk");
    let games = [("a", 1), ("b", 2)].map(|(name, key)| hosted(&disk, name, key, 0));
    let home = DataDir::new(&root.path().join("new"));
    let Err(Refusal::Usage(choices)) = restore(&home, &disk, Request::default()) else { panic!() };
    assert_eq!(commands([&choices], &Purpose::RestoreOtherGame).len(), 2);
    let running = games[0].data_dir.directory();
    let _lock = crate::lock::Lock::take(running).unwrap();
    assert!(matches!(restore(&home, running, Request::default()), Err(Refusal::Unsafe(_))));
    assert_eq!(tree(home.directory()), []);

    (0..60).for_each(|name| fs::create_dir(disk.join(name.to_string())).unwrap());
    assert!(RestoreSource::find(&home, disk.to_str()).unwrap().is_partial);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn set_aside_loses_nothing_wherever_it_is_killed() {
    let root = scratch();
    let real = hosted(root.path(), "old", 1, 1);
    kill_set_aside(root.path(), &real, real.data_dir.directory(), 2, false);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn killed_set_aside_keeps_the_key_that_both_games_have() {
    let root = scratch();
    let (real, usb) = (hosted(root.path(), "old", 1, 1), root.path().join("usb"));
    back_up(&real, &usb, 1);
    for imports_key in [false, true] {
        kill_set_aside(scratch().path(), &real, &usb, 1, imports_key);
    }
}

#[test]
fn backup_restore_marks_a_game_before_it_writes_the_journal() {
    let root = scratch();
    let (real, usb) = (hosted(root.path(), "old", 1, 1), root.path().join("usb"));
    let (chain, target) = ([back_up(&real, &usb, 1)], Directory::new(&usb));
    let home = DataDir::new(&root.path().join("new"));
    import_key(&home, &real, ExistingKey::Keep).unwrap();
    let restorer = Restorer::new(&home, Some(&target), NOW);
    let verified = backup::verify((&target, &chain), &real.keypair).unwrap();
    restorer.check_secrets(&verified, &real.keypair, (&target, &chain)).unwrap();
    assert!(!is_game(&home));
    restorer.restore_secrets(&verified, &real.keypair, (&target, &chain)).unwrap();
    assert!(is_game(&home));
}

/// Restores `real` from `source` over a mistaken game of `key`, with a kill at each step in turn.
/// With `imports_key`, a missing identity is then imported, as `status` advises.
fn kill_set_aside(root: &Path, real: &Machine, source: &Path, key: u8, imports_key: bool) {
    let request = Request { set_aside: true, ..Request::default() };
    for kill in 0.. {
        let home = hosted(root, &format!("new-{kill}"), key, 0).data_dir;
        let has_same_key = elsewhere::has_key(home.directory(), real.keypair.peer());
        let mistaken = tree(home.directory());
        home.write("bitcraps.toml", b"").unwrap();
        CHANGES.set(Some(kill));
        let first = restore(&home, source, request);
        CHANGES.set(Some(usize::MAX));
        FREE.set(usize::MAX);
        assert!(guide(&home, NOW).may_have_game(), "`status` has no advice after kill {kill}");
        if set_aside::is_interrupted(&home) {
            assert!(guide(&home, NOW).missing_identity().to_string().contains("repeat that"));
            let advice = guide(&home, NOW).next(Key::Missing).unwrap().to_string();
            assert!(advice.contains("repeat that"), "kill {kill}: {advice}");
            assert!(Identity::check_creation(home.directory()).is_err(), "kill {kill}");
        }
        if imports_key && Identity::outside(home.directory()).unwrap().is_none() {
            import_key(&home, real, ExistingKey::Keep).unwrap();
        }
        // Before any source is read, because a bucket or a friend has no key to offer.
        guide(&home, NOW).complete_set_aside().unwrap();
        let own = Identity::outside(home.directory()).unwrap().map(|own| own.address.peer);
        assert!(own == Some(real.keypair.peer()) || !has_same_key, "no key after kill {kill}");
        restore(&home, source, request).unwrap();
        assert!(tree(&home.directory().join("set-aside-1")) == mistaken, "kill {kill}");
        assert!(!home.directory().join("set-aside-2").exists());
        assert!(home.directory().join("bitcraps.toml").exists() && is_loss_accepted(&home));
        let restored = journal::highest_block(&journal::directory(home.directory()), real.origin());
        assert_eq!(restored.unwrap(), real.stored_tip().unwrap().height);
        if first.is_ok() {
            return assert!(kill > 5);
        }
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn every_start_of_a_mistaken_game_leads_to_the_real_one() {
    // With another key or the same, and without or with a guest.
    for (key, payments) in [(2, 0), (1, 0), (2, 1)] {
        let root = scratch();
        let usb = root.path().join("usb");
        let real = hosted(root.path(), "old", 1, 1);
        let mistaken = hosted(root.path(), "new", key, payments);
        back_up(&real, &usb, 1);
        back_up(&mistaken, &usb, 2);
        let (home, target) = (&mistaken.data_dir, Directory::new(&usb));
        let usual = Guide { backup: Some(&target), ..guide(home, NOW) };
        let start =
            |key| usual.check_start(key, Start { hosts: true, accepts_loss: false }).unwrap();
        let advised = |purpose| commands(&start(&mistaken.keypair), &purpose);
        let set_aside = Request { set_aside: true, ..Request::default() };
        if payments > 0 {
            let before = tree(home.directory());
            assert!(import_key(home, &real, ExistingKey::SetAside).is_err());
            assert!(restore(home, real.data_dir.directory(), set_aside).is_err());
            assert!(tree(home.directory()) == before);
            let sibling = DataDir::new(&root.path().join("new-restored"));
            restore(&sibling, real.data_dir.directory(), Request::default()).unwrap();
            assert_eq!(advised(Purpose::UseOtherDirectory), [Command::Status]);
            assert_eq!(
                commands(&usual.reminders(), &Purpose::UseOtherDirectory),
                [Command::Status]
            );
            continue;
        }
        if key == 1 {
            let command =
                Command::RestoreGame(Argument::Target(target.place()), RestoreMode::SetAside);
            assert_eq!(advised(Purpose::RestoreOtherGame), [command]);
            let [planned, done] = [PREVIEW, RESTORE]
                .map(|command| run(command, home, &usb, set_aside).unwrap().summary.to_string());
            let past = planned.replace("would move", "moved").replace("would restore", "restored");
            assert_eq!(past, done);
        } else {
            assert_eq!(
                advised(Purpose::ImportOtherKey),
                [Command::ImportKey(ExistingKey::SetAside)]
            );
            assert!(usual.import_key("mistyped", 0, None, ExistingKey::SetAside).is_err());
            assert!(import_key(home, &real, ExistingKey::Keep).is_err() && home.has_genesis());
            import_key(home, &real, ExistingKey::SetAside).unwrap();
            restore(home, &usb, Request::default()).unwrap();
        }
        assert_eq!(home.genesis().unwrap().network(), real.genesis.network());
        assert!(start(&real.keypair).is_empty());
    }
}

#[test]
fn named_source_with_another_branch_is_always_reported() {
    let root = scratch();
    let [older, later] = ["a", "b"].map(|name| root.path().join(name));
    let mut game = hosted(root.path(), "old", 1, 1);
    back_up(&game, &older, 1);
    play(&mut game, 1);
    let lost = back_up(&game, &later, 2);
    let old = std::mem::replace(&mut game.data_dir, DataDir::new(&root.path().join("new")));
    import_key(&game.data_dir, &game, ExistingKey::Keep).unwrap();
    restore(&game.data_dir, &older, Request::default()).unwrap();
    game.signed.clear();
    play(&mut game, 4);
    back_up(&game, &later, 3);
    for (path, command) in [(&*later, PREVIEW), (&*later, RESTORE), (old.directory(), RESTORE)] {
        let report = run(command, &game.data_dir, path, Request::default()).unwrap();
        let switches = commands(&report.warnings, &Purpose::SwitchBranch);
        let [Command::RestoreBackup { place, name, .. }] = &switches[..] else {
            panic!("{report:?}")
        };
        let backups = backup::list(&Directory::new(Path::new(place))).unwrap().backups;
        let named = backups.iter().find(|backup| backup.name == *name).unwrap();
        assert_eq!((height(&report), named.newest), (None, lost.newest));
    }
}

#[test]
fn restore_names_the_stored_addresses_and_the_last_options() {
    let root = scratch();
    let Machine { data_dir: old, keypair, .. } = hosted(root.path(), "old", 1, 1);
    let options = [("", "poker night"), ("min", "5"), ("peers", "a.example:1")];
    host_options::write(&old, &options.map(|(flag, value)| HostOption::new(flag, value))).unwrap();
    old.remember_peer("a.example:1").unwrap();
    old.write("known-validators", b"key b.example:2 a.example:1\n").unwrap();
    let home = DataDir::new(&root.path().join("new"));
    let report = restore(&home, old.directory(), Request::default()).unwrap();
    let replaced =
        guide(&home, NOW).after_replacement(&keypair, &Directory::new(&old.game_backups()));
    for message in [report.summary, replaced.unwrap().steps] {
        assert!(message.to_string().contains("addresses: a.example:1, b.example:2. "));
    }
    let start = Start { hosts: true, accepts_loss: false };
    for (flag, peers) in [(None, "a.example:1"), (Some("c.example:3".into()), "c.example:3")] {
        let mut guide = Guide { peers_flag: flag, ..guide(&home, NOW) };
        guide.shell.data_dir = None;
        assert_eq!(
            guide.start_step(Purpose::Continue, start, None).to_string(),
            format!(r#"Continue with: bitcraps host "poker night" "--min" "5" --peers "{peers}""#)
        );
    }
    let isolated = Guide { is_isolated: true, ..guide(&home, NOW) };
    let step = isolated.start_step(Purpose::Continue, Start { hosts: false, ..start }, None);
    assert!(step.to_string().contains("--isolated"), "{step}");
}
