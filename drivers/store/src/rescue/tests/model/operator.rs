//! A model of a game's host, with two computers and a second disk, who types what is printed.
//!
//! Between nights, files are damaged or lost, old copies come back, and the game moves. A night may
//! begin with mistakes. From there, the [`host`] runs the printed commands in the [`program`]. They
//! must lead to the best game that the [`oracle`] knows to be recoverable.

mod host;
mod oracle;
mod program;

use std::cell::RefCell;
use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};

use bitcraps_protocol::collections::{SortedMap, SortedSet};
use proptest::prelude::*;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;

use self::host::{Host, Night, Opening};
use self::program::Interruption;
use super::super::flaw::Flaw;
use super::super::{files_in, scratch};
use super::{Damage, DamageKind, damage, pick};
use crate::backup::earlier;
use crate::files;
use crate::rescue::step::Command;

/// The number of sequences within which a flaw or a situation must occur.
const LONG_RUN: u32 = 1000;

/// The mistakes that took effect, and the rarer remedies, in nights that ended with the game.
const SITUATIONS: [&str; 15] = [
    "host before key import",
    "host before game restore",
    "host of 0.5.0 before game restore",
    "remembered --backup",
    "start of a game of unknown privacy",
    "game declared public",
    "forgotten --target",
    "forgotten passphrase",
    "missing .files, found again",
    "missing .files, replaced by a link",
    "killed restore or import",
    "killed stop",
    "old copy",
    "game taken back",
    "game set aside",
];

#[derive(Clone, Debug)]
struct Sequence {
    is_private: bool,
    /// The nights after the first, each with the events before it.
    weeks: Vec<(Vec<Event>, Night)>,
}

#[derive(Clone, Copy, Debug)]
enum Event {
    /// A system backup from after an earlier night replaces the data directory.
    Revert(usize),
    /// Deletes a file or directory; the empty name is the whole data directory.
    Delete(&'static str),
    DamageJournal(Damage),
    DamageBackup {
        is_local: bool,
        damage: Damage,
    },
    /// Replaces the second disk, and copies only the `.backup` files to the new one.
    OmitFiles {
        keeps_old_disk: bool,
    },
    /// Ends the backups of 0.8.0, with which a sequence begins if it has this event or omits `.files`.
    Upgrade,
    /// Seals the key, and forgets the passphrase.
    ForgetPassphrase,
    Repair,
    /// Exports the game, and imports it on the other computer.
    Move,
    /// Goes to the other computer without moving the game.
    Switch,
    /// Imports one of the exported files.
    Import(usize),
    /// Interrupts the next restore or import.
    Interrupt(Interruption),
}

fn night() -> impl Strategy<Value = Night> {
    use Opening::*;
    let opening =
        prop::sample::select(&[Status, Habit, Habit, KeyAndHabit, KeyAndOldHost, KeyAndRestore]);
    let flags = [0.8, 0.25, 0.65, 0.6].map(prop::bool::weighted);
    let facts = [0.4, 0.8, 0.3, 0.3, 0.3, 0.5].map(prop::bool::weighted);
    let kill = prop::option::weighted(0.2, 0..6_usize);
    (opening, flags, facts, kill, any::<bool>()).prop_map(
        |(opening, flags, facts, kill, has_early_guest)| {
            let [hosts, accepts_loss, names_backup, names_private] = flags;
            let [is_hasty, has_link, has_other_computer, is_late, rotates_key, removes_dealers] =
                facts;
            Night {
                opening,
                hosts,
                accepts_loss,
                names_backup,
                names_private,
                is_hasty,
                has_link,
                has_other_computer,
                is_late,
                rotates_key,
                removes_dealers,
                has_early_guest,
                kill,
            }
        },
    )
}

fn event() -> impl Strategy<Value = Event> {
    let names = &["journal", "journal", "game-backups", "genesis", "identity", "network-keys"];
    prop_oneof![
        4 => (0..4_usize).prop_map(Event::Revert),
        4 => Just(Event::Delete("")),
        4 => prop::sample::select(names).prop_map(Event::Delete),
        2 => damage().prop_map(Event::DamageJournal),
        2 => (any::<bool>(), damage())
            .prop_map(|(is_local, damage)| Event::DamageBackup { is_local, damage }),
        3 => any::<bool>().prop_map(|keeps_old_disk| Event::OmitFiles { keeps_old_disk }),
        2 => Just(Event::Upgrade),
        1 => Just(Event::ForgetPassphrase),
        1 => Just(Event::Repair),
        3 => Just(Event::Move),
        3 => Just(Event::Switch),
        2 => (0..3_usize).prop_map(Event::Import),
        3 => (0..40_usize).prop_map(|changes| Event::Interrupt(Interruption::Kill(changes))),
        1 => (0..3000_usize).prop_map(|bytes| Event::Interrupt(Interruption::FullDisk(bytes))),
    ]
}

fn sequence() -> impl Strategy<Value = Sequence> {
    let week = (prop::collection::vec(event(), 0..6), night());
    (prop::bool::weighted(0.6), prop::collection::vec(week, 1..5))
        .prop_map(|(is_private, weeks)| Sequence { is_private, weeks })
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
#[expect(clippy::print_stdout, reason = "`--nocapture` shows the coverage of a long run")]
fn advice_leads_to_the_best_game_that_plays() {
    let config = ProptestConfig {
        max_shrink_iters: 200,
        failure_persistence: None,
        ..ProptestConfig::with_cases(bitcraps_protocol::testing::sampling::choose(20, 64))
    };
    let counts = RefCell::new(SortedMap::<_, u32>::new());
    proptest!(config, |(sequence in sequence())| {
        for situation in sequence.run().map_err(TestCaseError::fail)? {
            *counts.borrow_mut().entry(situation).or_default() += 1;
        }
    });
    let counts = counts.into_inner();
    println!("sequences by situation: {counts:#?}");
    if counts.get("all") >= Some(&LONG_RUN) {
        for situation in SITUATIONS {
            assert!(counts.contains_key(situation), "no sequence reaches: {situation}");
        }
    }
}

#[test]
fn model_finds_a_network_that_hides_the_backups() {
    let night = Night { opening: Opening::KeyAndOldHost, ..Night::default() };
    assert_found(Flaw::DirectoryGenesisWins, vec![(vec![Event::Delete("")], night)]);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn model_finds_an_old_copy_that_rewrites_closed_nights() {
    let weeks = [vec![], vec![Event::Revert(1)]].map(|events| (events, Night::default()));
    assert_found(Flaw::OldNightsStay, weeks.into());
}

#[test]
fn model_finds_advice_that_makes_a_game_public() {
    let events = vec![Event::Delete(""), Event::OmitFiles { keeps_old_disk: true }];
    let night = Night { hosts: true, names_private: true, is_hasty: true, ..Night::default() };
    assert_found(Flaw::PrivacyDoubtIsForgotten, vec![(events, night)]);
}

#[test]
#[ignore = "draws many sequences; `.ci/long operator` runs it"]
fn drawn_sequences_find_every_flaw() {
    for flaw in [Flaw::DirectoryGenesisWins, Flaw::OldNightsStay, Flaw::PrivacyDoubtIsForgotten] {
        let mut runner = TestRunner::default();
        let mut drawn = (0..LONG_RUN).map(|_| sequence().new_tree(&mut runner).unwrap().current());
        let found = drawn.find(|sequence| sequence.reveals(flaw));
        found.unwrap_or_else(|| panic!("no sequence finds {flaw:?}")).assert_passes();
    }
}

#[test]
fn restore_from_a_link_keeps_the_second_disk() {
    let events = vec![Event::Delete(""), Event::OmitFiles { keeps_old_disk: false }];
    let weeks = vec![(events, Night { has_link: true, ..Night::default() })];
    let reached = Sequence { is_private: true, weeks }.assert_passes();
    assert!(reached.contains("missing .files, replaced by a link"));
}

#[test]
fn game_of_unknown_privacy_starts_only_if_it_is_declared_public() {
    let events = vec![Event::Delete(""), Event::OmitFiles { keeps_old_disk: false }];
    let weeks = vec![(events, Night { is_hasty: true, ..Night::default() })];
    let public = Sequence { is_private: false, weeks: weeks.clone() }.assert_passes();
    assert!(public.contains("start of a game of unknown privacy"));
    assert!(public.contains("game declared public"));
    assert!(Sequence { is_private: true, weeks }.assert_passes().contains("lost for good"));
}

#[test]
fn moved_game_returns_with_the_nights_of_a_lost_computer() {
    let weeks = [Event::Move, Event::Switch].map(|event| (vec![event], Night::default())).into();
    assert!(Sequence { is_private: true, weeks }.assert_passes().contains("game taken back"));
}

#[test]
fn moved_game_returns_to_a_directory_that_has_lost_its_identity() {
    let events = vec![Event::Move, Event::Switch, Event::Delete("identity")];
    let weeks = vec![(events, Night::default())];
    assert!(Sequence { is_private: false, weeks }.assert_passes().contains("game taken back"));
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn advice_ends_if_only_a_mistaken_game_has_a_usable_backup() {
    // In the header, the genesis and the blocks of the only backup and its history.
    let flips = [20, 108, 2000].map(|offset| (offset, DamageKind::Flip));
    for (offset, kind) in flips.into_iter().chain([(0, DamageKind::Delete)]) {
        for opening in [Opening::KeyAndOldHost, Opening::Habit] {
            let damage = |file| Damage { file, offset, kind };
            let both = [1, 0].map(|it| Event::DamageBackup { is_local: false, damage: damage(it) });
            let events = [&[Event::Delete("")], &both[..]].concat();
            let night = Night { opening, hosts: true, names_backup: true, ..Night::default() };
            let sequence = Sequence { is_private: false, weeks: vec![(events, night)] };
            assert!(sequence.assert_passes().contains("lost for good"));
        }
    }
}

#[test]
fn node_remembers_its_target_after_the_local_backups_are_lost() {
    let night = Night { opening: Opening::Habit, ..Night::default() };
    let weeks = vec![(vec![Event::Delete("game-backups")], night)];
    assert!(Sequence { is_private: false, weeks }.assert_passes().contains("remembered --backup"));
}

#[test]
fn directory_with_a_target_but_no_key_or_blocks_is_not_taken_for_new() {
    let events = ["journal", "game-backups", "identity"].map(Event::Delete).into();
    let weeks = vec![(events, Night::default())];
    assert!(!Sequence { is_private: false, weeks }.assert_passes().contains("lost for good"));
}

#[test]
fn backups_continue_on_the_restored_disk_if_no_other_is_recorded() {
    let damage = Damage { file: 0, offset: 108, kind: DamageKind::Flip };
    let events = vec![
        Event::Switch,
        Event::OmitFiles { keeps_old_disk: false },
        Event::OmitFiles { keeps_old_disk: true },
        Event::DamageBackup { is_local: false, damage },
    ];
    let weeks = [events, vec![Event::Delete("")]].map(|events| (events, Night::default())).into();
    assert!(!Sequence { is_private: false, weeks }.assert_passes().contains("lost for good"));
}

#[test]
fn restore_announces_that_backups_leave_an_emptied_disk() {
    let damage = Damage { file: 0, offset: 0, kind: DamageKind::Delete };
    let events = vec![
        Event::OmitFiles { keeps_old_disk: true },
        Event::DamageBackup { is_local: false, damage },
        Event::Delete(""),
    ];
    let weeks = vec![(events, Night::default())];
    assert!(!Sequence { is_private: false, weeks }.assert_passes().contains("lost for good"));
}

#[test]
fn restore_that_overtakes_an_interrupted_import_can_end_it() {
    let events = vec![Event::Switch, Event::Interrupt(Interruption::Kill(8)), Event::Import(0)];
    let night = Night { opening: Opening::KeyAndRestore, ..Night::default() };
    let weeks = vec![(vec![Event::Move], Night::default()), (events, night)];
    let reached = Sequence { is_private: true, weeks }.assert_passes();
    assert!(reached.contains("killed restore or import") && reached.contains("game taken back"));
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn later_backup_replaces_the_settings_of_an_interrupted_import() {
    for (changes, is_private) in (7..12).flat_map(|changes| [(changes, false), (changes, true)]) {
        let kill = Event::Interrupt(Interruption::Kill(changes));
        let weeks = vec![
            (vec![kill], Night::default()),
            (vec![Event::Move, Event::Switch], Night::default()),
            (vec![], Night::default()),
            (vec![Event::Switch], Night { opening: Opening::KeyAndRestore, ..Night::default() }),
        ];
        let reached = Sequence { is_private, weeks }.assert_passes();
        assert!(reached.contains("killed restore or import") && !reached.contains("lost for good"));
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn advice_leads_on_from_each_step_of_a_killed_set_aside() {
    let night = Night { opening: Opening::Habit, hosts: true, ..Night::default() };
    let is_killed = |changes: &usize| {
        let events = vec![Event::Interrupt(Interruption::Kill(*changes)), Event::Delete("")];
        let reached = Sequence { is_private: false, weeks: vec![(events, night)] }.assert_passes();
        assert!(!reached.contains("lost for good"));
        reached.contains("killed restore or import")
    };
    assert!((0..40).take_while(is_killed).count() > 5);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn files_that_turn_up_after_their_blocks_replace_older_ones() {
    let without_files = vec![Event::OmitFiles { keeps_old_disk: false }, Event::Delete("")];
    for (is_private, first) in [(false, without_files), (false, vec![]), (true, vec![])] {
        let last = vec![Event::Switch, Event::OmitFiles { keeps_old_disk: true }];
        let weeks =
            [first, vec![Event::Move], last].map(|events| (events, Night::default())).into();
        let reached = Sequence { is_private, weeks }.assert_passes();
        assert!(reached.contains("game taken back"));
        assert!(reached.contains("missing .files, found again"));
    }
}

/// Checks that a private game survives these `weeks`, but not with `flaw`.
fn assert_found(flaw: Flaw, weeks: Vec<(Vec<Event>, Night)>) {
    let sequence = Sequence { is_private: true, weeks };
    assert!(!sequence.assert_passes().contains("lost for good"));
    assert!(sequence.reveals(flaw));
}

impl Sequence {
    fn assert_passes(&self) -> SortedSet<&'static str> {
        self.run().unwrap_or_else(|failure| panic!("{failure}"))
    }

    /// Returns whether it fails with `flaw`, and for the right reason.
    fn reveals(&self, flaw: Flaw) -> bool {
        let symptom = match flaw {
            Flaw::DirectoryGenesisWins => "the advice gives up",
            Flaw::OldNightsStay => "`nights` is from",
            Flaw::PrivacyDoubtIsForgotten => "the game has become public",
        };
        flaw.during(|| self.run()).is_err_and(|failure| failure.starts_with(symptom))
    }

    /// Returns the situations that it reached, or the failure with a transcript.
    fn run(&self) -> Result<SortedSet<&'static str>, String> {
        let root = scratch();
        let mut host = Host::new(root.path(), self.is_private);
        let result = catch_unwind(AssertUnwindSafe(|| self.play(root.path(), &mut host)));
        Interruption::end();
        result.map_err(|panic| {
            let text = panic.downcast_ref::<String>().map(String::as_str);
            let text = text.or(panic.downcast_ref::<&str>().copied()).unwrap_or_default();
            let transcript = host.program.transcript.join("\n");
            format!("{text}\n{}\n", transcript.replace(root.path().to_str().unwrap(), ""))
        })
    }

    fn play(&self, root: &Path, host: &mut Host) -> SortedSet<&'static str> {
        let mut reached = SortedSet::from(["all"]);
        let mut copies = Vec::new();
        let mut events = self.weeks.iter().flat_map(|(events, _)| events);
        earlier::set(events.any(|event| matches!(event, Event::Upgrade | Event::OmitFiles { .. })));
        host.first_night();
        for (events, night) in &self.weeks {
            let copy = root.join(format!("copy-{}", copies.len()));
            copy_directory(host.program.home(), &copy);
            copies.push((host.program.home().to_owned(), copy));
            events.iter().for_each(|event| event.apply(host, &copies));
            if !host.night(*night) {
                reached.insert("lost for good");
                break;
            }
            reached.append(&mut host.program.reached);
        }
        reached
    }
}

impl Event {
    /// `copies` are the system backups, each after the directory that it copies.
    fn apply(self, host: &mut Host, copies: &[(PathBuf, PathBuf)]) {
        host.program.transcript.push(format!("# {self:?}"));
        let home = host.program.home().to_owned();
        match self {
            Self::Revert(index) => {
                let own = copies.iter().filter(|(of, _)| *of == home).collect();
                if let Some((_, copy)) = pick(own, index) {
                    delete(&home);
                    copy_directory(copy, &home);
                }
            }
            Self::Delete(name) => delete(&home.join(name)),
            Self::DamageJournal(damage) => drop(damage.apply(files_in(&home.join("journal")))),
            Self::DamageBackup { is_local, damage } => {
                let local = home.join("game-backups");
                damage.apply(files_in(if is_local { &local } else { &host.second }));
            }
            Self::OmitFiles { keeps_old_disk } => {
                if keeps_old_disk {
                    copy_directory(&host.second, &host.old_disk);
                }
                let is_omitted = |path: &PathBuf| path.extension().is_some_and(|it| it == "files");
                files_in(&host.second).into_iter().filter(is_omitted).for_each(|it| delete(&it));
            }
            Self::Upgrade => earlier::set(false),
            Self::ForgetPassphrase => host.program.seal(),
            Self::Repair if home.exists() => drop(host.run(Command::Repair)),
            Self::Repair => {}
            Self::Move => host.move_game(),
            Self::Switch => host.switch(),
            Self::Import(index) => host.import(index),
            Self::Interrupt(interruption) => host.program.interruption = Some(interruption),
        }
    }
}

fn copy_directory(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for path in files_in(from) {
        let copy = to.join(path.file_name().unwrap());
        if path.is_dir() {
            copy_directory(&path, &copy);
        } else {
            fs::copy(path, copy).unwrap();
        }
    }
}

fn delete(path: &Path) {
    let deleted = if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) };
    files::ignore_missing(deleted).unwrap();
}
