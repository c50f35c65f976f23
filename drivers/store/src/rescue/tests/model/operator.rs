//! A model of a game's host, with two computers and a second disk, who follows the advice.
//!
//! Between nights, files are damaged or lost, old copies come back, and the game moves. Each night
//! begins with the host's usual command. Following the advice from there must lead to a game that
//! plays, from the best block that can be recovered, and that is still private.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};

use bitcraps_api::phrase;
use bitcraps_protocol::block::{Header, Height};
use bitcraps_protocol::keyring::{NetworkKey, StoredKeys};
use bitcraps_protocol::wire::{decode, encode};
use proptest::prelude::*;

use super::super::machine::{Machine, START_SECONDS};
use super::super::{contents, files_in, scratch};
use super::{DAY, Damage, damage, pick};
use crate::backup::attachment::{Attachment, BACKUP_TARGET, GROUP_LINK, KEY_COPIES, NETWORK_KEYS};
use crate::backup::{Catalog, Directory, Records, Schedule, Target};
use crate::data_dir::DataDir;
use crate::files::quota::FREE;
use crate::journal::{self, Repair, Scanner, tips};
use crate::rescue::{
    Advice, ImportError, Key, Move, Problem, Site, Staging, Start, Step, clear_acceptance, is_game,
    is_loss_accepted, remember_target,
};
use crate::{Identity, files};

/// More steps than the longest advice has: an import, the key, two restores and a start.
const MAX_ADVICE: usize = 8;
const HOST: Start = Start { hosts: true, accepts_loss: false };

#[derive(Clone, Copy, Debug)]
enum Event {
    Night(Night),
    /// A system backup copies the data directory.
    Copy,
    /// One of those copies replaces it.
    Revert(usize),
    /// Deletes a file or directory; the empty name is the whole data directory.
    Delete(&'static str),
    DamageJournal(Damage),
    DamageBackup {
        is_local: bool,
        damage: Damage,
    },
    Repair,
    /// Exports the game, and imports it on the other computer.
    Move,
    /// Goes to the other computer without moving the game.
    Switch,
    /// Imports one of the exported files.
    Import(usize),
    /// The next restore or import can write only this many bytes.
    FillDisk(usize),
}

#[derive(Clone, Copy, Debug)]
struct Night {
    /// The command that the host tries first.
    habit: Start,
    /// Whether it has `--backup`.
    uses_second: bool,
    /// Whether the schedule makes a full backup and prunes.
    is_late: bool,
    rotates_key: bool,
    payments: u8,
    is_killed: bool,
}

/// The state at a clean stop that wrote to the second disk.
struct Promise {
    tip: Header,
    key: Option<u32>,
    /// The line that this night added to the link's secrets and to the spare keys.
    secret: String,
}

struct Model {
    /// Its data directory is that of the current computer.
    machine: Machine,
    other: DataDir,
    is_private: bool,
    root: PathBuf,
    second: Directory,
    /// The system backups, each with the directory that it copies.
    copies: Vec<(PathBuf, PathBuf)>,
    exports: Vec<(PathBuf, Header)>,
    promise: Option<Promise>,
    free: Option<usize>,
    now: u64,
}

fn night() -> impl Strategy<Value = Night> {
    let flags = [0.75, 0.25, 0.8, 0.3, 0.3, 0.2].map(prop::bool::weighted);
    (flags, 1..3_u8).prop_map(|(flags, payments)| {
        let [hosts, accepts_loss, uses_second, is_late, rotates_key, is_killed] = flags;
        let habit = Start { hosts, accepts_loss };
        Night { habit, uses_second, is_late, rotates_key, payments, is_killed }
    })
}

fn event() -> impl Strategy<Value = Event> {
    let names =
        &["", "", "journal", "journal", "game-backups", "genesis", "identity", NETWORK_KEYS];
    prop_oneof![
        7 => night().prop_map(Event::Night),
        3 => Just(Event::Copy),
        3 => (0..3_usize).prop_map(Event::Revert),
        5 => prop::sample::select(names).prop_map(Event::Delete),
        2 => damage().prop_map(Event::DamageJournal),
        2 => (any::<bool>(), damage())
            .prop_map(|(is_local, damage)| Event::DamageBackup { is_local, damage }),
        1 => Just(Event::Repair),
        3 => Just(Event::Move),
        2 => Just(Event::Switch),
        2 => (0..3_usize).prop_map(Event::Import),
        1 => (0..3000_usize).prop_map(Event::FillDisk),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig {
        max_shrink_iters: 200,
        failure_persistence: None,
        ..ProptestConfig::with_cases(64)
    })]

    #[test]
    fn advice_leads_to_the_best_game_that_plays(
        is_private: bool,
        first in night(),
        events in prop::collection::vec(event(), 1..14),
        last in night(),
    ) {
        FREE.set(usize::MAX);
        let root = scratch();
        let mut model = Model::new(root.path(), is_private);
        let first = Event::Night(Night { habit: HOST, ..first });
        for event in [first].into_iter().chain(events).chain([Event::Night(last)]) {
            if model.apply(event).is_none() {
                break;
            }
        }
    }
}

impl Model {
    fn new(root: &Path, is_private: bool) -> Self {
        let model = Self {
            machine: Machine::new(root, "laptop", 1),
            other: DataDir::new(&root.join("desktop")),
            is_private,
            root: root.to_owned(),
            second: Directory::new(&root.join("second")),
            copies: Vec::new(),
            exports: Vec::new(),
            promise: None,
            free: None,
            now: START_SECONDS,
        };
        model.import_key();
        journal::prepare(&model.machine.journal()).unwrap();
        if is_private {
            model.rotate_key();
        }
        model
    }

    /// Returns `None` if the game is lost for good.
    fn apply(&mut self, event: Event) -> Option<()> {
        self.now += 1;
        let home = self.home().to_owned();
        match event {
            Event::Night(night) => return self.night(night),
            Event::Copy => {
                let copy = self.root.join(format!("copy-{}", self.copies.len()));
                copy_directory(&home, &copy);
                self.copies.push((home, copy));
            }
            Event::Revert(index) => {
                let own = self.copies.iter().filter(|(of, _)| *of == home).collect();
                if let Some((_, copy)) = pick(own, index) {
                    delete(&home);
                    copy_directory(copy, &home);
                }
            }
            Event::Delete(name) => delete(&home.join(name)),
            Event::DamageJournal(damage) => drop(damage.apply(files_in(&self.machine.journal()))),
            Event::DamageBackup { is_local: true, damage } => {
                damage.apply(files_in(&self.machine.data_dir.game_backups()));
            }
            Event::DamageBackup { is_local: false, damage } => {
                damage.apply(files_in(&self.root.join("second")));
                self.promise = None;
            }
            Event::Repair if home.exists() => {
                let genesis = self.machine.data_dir.genesis().ok();
                let plan = Repair::plan(&self.machine.data_dir, genesis.as_ref(), None).unwrap();
                plan.run(false).unwrap();
            }
            Event::Repair => {}
            Event::Move if self.export() => {
                self.switch();
                self.import(0);
            }
            Event::Move => {}
            Event::Switch => self.switch(),
            Event::Import(index) => drop(self.import(index)),
            Event::FillDisk(bytes) => self.free = Some(bytes),
        }
        Some(())
    }

    fn night(&mut self, night: Night) -> Option<()> {
        self.now += if night.is_late { 40 * DAY } else { 60 };
        self.finish_move();
        // Without the record of the second disk, the host follows the note of the first night.
        let is_known = is_game(&self.machine.data_dir) && self.home().join(BACKUP_TARGET).exists();
        let uses_second = night.uses_second || !is_known;
        let own = self.own_height();
        let best = self.best_backup(own).unwrap_or(own);
        let knows_key = self.key_version().is_some() || self.backups_have_key();
        let Some((start, tip)) = self.follow_advice(night.habit, uses_second) else {
            let has_blocks = own > Height(0) && self.machine.data_dir.has_genesis();
            assert!(best == own && !has_blocks, "it gives up although block {best} is there");
            return None;
        };
        assert!(tip.height >= best, "it starts from block {}, and not {best}", tip.height);
        if self.is_private && self.key_version().is_none() {
            assert!(!knows_key, "the game has become public");
            return None;
        }
        self.check_promise(&tip);
        self.play(night, start, uses_second);
        Some(())
    }

    /// Tries `habit`, and then does what the advice says until the node votes. Returns the command
    /// that started it and the block that it started from, or `None` if the advice gives up.
    fn follow_advice(&mut self, habit: Start, uses_second: bool) -> Option<(Start, Header)> {
        let mut habit = Some(habit);
        for _ in 0..MAX_ADVICE {
            let advice = self.advise(uses_second);
            // With the flag, the host chooses an older journal or a new start on purpose.
            let is_choice =
                advice.trouble == Some(Problem::Behind) || advice.step == Step::FindBackup;
            let has_network = self.has_key() && self.machine.data_dir.has_genesis();
            let attempt = habit.take().filter(|habit| {
                has_network && !advice.refuses(*habit) && !(habit.accepts_loss && is_choice)
            });
            if let Some(start) = attempt {
                match self.start(start) {
                    Some(tip) => return Some((start, tip)),
                    None => continue,
                }
            }
            match advice.step {
                Step::Start(_) if !has_network => return None,
                Step::Start(start) => {
                    assert!(!advice.refuses(start), "the advised start is refused");
                    return Some((start, self.start(start).expect("the advised start votes")));
                }
                Step::Restore(place) => self.restore(place.as_deref())?,
                Step::ImportKey if !self.has_key() => self.import_key(),
                Step::ImportKey | Step::FindBackup => return None,
                Step::ImportGame => panic!("the move is finished"),
            }
        }
        panic!("the advice goes in circles: {:?}", self.advise(uses_second));
    }

    fn advise(&self, uses_second: bool) -> Advice {
        let Machine { data_dir, keypair, .. } = &self.machine;
        let site = Site::new(data_dir, uses_second.then_some(&self.second as _), self.now);
        let advice = site.advise(if self.has_key() { Key::Open(keypair) } else { Key::Missing });
        let advice = advice.unwrap();
        if advice.effect.is_some() {
            let sealed = site.advise(Key::Sealed(keypair.peer())).unwrap();
            assert!(matches!(sealed.step, Step::Restore(_)), "without the passphrase: {sealed:?}");
        }
        advice
    }

    /// Starts the node. Returns the block that it started from, if it votes.
    fn start(&mut self, start: Start) -> Option<Header> {
        // An old copy may sign a view again; the simulator checks the core's defence.
        self.machine.signed.clear();
        let is_accepted = start.hosts && is_loss_accepted(&self.machine.data_dir);
        let is_voting = self.machine.play(0, start.accepts_loss || is_accepted);
        self.machine.running.as_ref().filter(|_| is_voting).map(|(node, _)| *node.header())
    }

    /// Runs `game restore`. Returns `None` if no backup has the genesis.
    fn restore(&mut self, place: Option<&str>) -> Option<()> {
        let Machine { data_dir, keypair, .. } = &self.machine;
        let named = place.map(|place| Directory::new(Path::new(place)));
        // The error of a restore that finds no genesis asks for a target.
        let (site, genesis) =
            [named.as_ref(), Some(&self.second)].into_iter().find_map(|target| {
                let site = Site::new(data_dir, target.map(|target| target as _), self.now);
                site.genesis(keypair).unwrap().map(|genesis| (site, genesis))
            })?;
        FREE.set(self.free.take().unwrap_or(usize::MAX));
        let restored = site.restore(&genesis, keypair, None, false);
        assert!(FREE.replace(usize::MAX) == 0 || restored.is_ok(), "{restored:?}");
        Some(())
    }

    fn play(&mut self, night: Night, start: Start, uses_second: bool) {
        let data_dir = self.machine.data_dir.clone();
        let local = Directory::new(&data_dir.game_backups());
        let mut jobs = Vec::new();
        if start.hosts || is_game(&data_dir) {
            files::create_subdirectory(&data_dir.game_backups()).unwrap();
            jobs.push((Schedule::GAME, local));
        }
        if uses_second {
            remember_target(&data_dir, &self.root.join("second")).unwrap();
            jobs.push((Schedule::NODE, self.second.clone()));
        }
        for (schedule, target) in jobs.iter_mut().filter(|_| night.is_late) {
            schedule.run(self.machine.subject(), target, self.now, |_| {}).unwrap();
        }
        if self.is_private && night.rotates_key {
            self.rotate_key();
        }
        let secret = format!("{}\n", self.now);
        for name in [GROUP_LINK, KEY_COPIES] {
            let text = data_dir.read(name).unwrap().unwrap_or_default() + &secret;
            data_dir.write(name, text.as_bytes()).unwrap();
        }
        assert!(self.machine.play(night.payments, false), "it does not play");
        let tip = *self.machine.running.take().unwrap().0.header();
        if night.is_killed {
            return;
        }
        self.now += 1;
        clear_acceptance(&data_dir).unwrap();
        for (schedule, target) in &jobs {
            schedule.finish(self.machine.subject(), target, self.now).unwrap();
        }
        if uses_second {
            self.promise = Some(Promise { tip, key: self.key_version(), secret });
        }
    }

    /// Checks that the game at `tip` has everything from its last clean stop. After a fork, another
    /// branch may be the best.
    fn check_promise(&self, tip: &Header) {
        let blocks = &self.machine.blocks;
        let heights: BTreeSet<_> = blocks.values().map(|header| header.height).collect();
        let Some(promise) = self.promise.as_ref().filter(|_| heights.len() == blocks.len()) else {
            return;
        };
        assert!(self.leads_to(tip, &promise.tip), "it lacks the last night");
        assert!(self.machine.balance() >= self.machine.balances[&promise.tip.hash()]);
        assert!(self.key_version() >= promise.key, "it has an older network key");
        for name in [GROUP_LINK, KEY_COPIES] {
            let text = self.machine.data_dir.read(name).unwrap().unwrap_or_default();
            assert!(text.contains(&promise.secret), "{name} lacks the last night");
        }
    }

    /// Runs `game export`, and returns whether it was allowed.
    fn export(&mut self) -> bool {
        let Machine { data_dir, genesis, keypair, .. } = &self.machine;
        if !self.has_key() || !data_dir.has_genesis() || self.advise(false).refuses(HOST) {
            return false;
        }
        let Some(tip) = self.machine.stored_tip().filter(|tip| tip.height > Height(0)) else {
            return false;
        };
        let file = self.root.join(format!("export-{}", self.exports.len()));
        fs::create_dir(&file).unwrap();
        let staging = Staging::new(data_dir).unwrap();
        for (name, path) in staging.export(genesis, keypair, self.now).unwrap().1 {
            fs::copy(path, file.join(name)).unwrap();
        }
        staging.finish_export().unwrap();
        self.exports.push((file, tip));
        true
    }

    /// Runs `game import` with the file at `index` from the newest, and returns whether it worked.
    fn import(&mut self, index: usize) -> bool {
        let Some((file, tip)) = pick(self.exports.clone(), index) else { return false };
        let Machine { data_dir, keypair, .. } = &self.machine;
        let before = self.machine.stored_tip().filter(|tip| tip.height > Height(0));
        let has_left = Move::of(data_dir) == Some(Move::Exported);
        let journal = contents(&self.machine.journal());
        let staging = Staging::new(data_dir).unwrap();
        copy_directory(&file, staging.path());
        FREE.set(self.free.take().unwrap_or(usize::MAX));
        let imported = staging.import(keypair, None, self.now);
        let is_full = FREE.replace(usize::MAX) == 0;
        match &imported {
            Ok(imported) => {
                assert_eq!(self.machine.stored_tip(), Some(tip));
                let is_kept = before.is_none_or(|before| self.leads_to(&tip, &before));
                assert!(is_kept, "the import undoes blocks");
                let is_unchanged = has_left && before == Some(tip);
                assert!(imported.is_own_export || !is_unchanged, "it does not warn");
            }
            Err(ImportError::Occupied | ImportError::Outdated(_)) => {
                self.check_refusal(before, &tip, &journal);
            }
            Err(error) => assert!(is_full, "{error}"),
        }
        imported.is_ok()
    }

    /// Checks that a refused file with `tip` changed nothing, and was not the best state.
    fn check_refusal(&self, before: Option<Header>, tip: &Header, journal: &[(OsString, Vec<u8>)]) {
        assert!(contents(&self.machine.journal()) == journal, "the journal has changed");
        let is_newest = self.machine.blocks.values().all(|block| block.height <= tip.height);
        let continues = before.is_some_and(|before| before != *tip && self.leads_to(tip, &before));
        let is_restorable = || self.best_backup(Height(tip.height.0 - 1)).is_some();
        assert!(!is_newest || !continues || is_restorable(), "the newest file is refused");
    }

    /// Follows the advice for a directory that takes part in a move.
    fn finish_move(&mut self) {
        if Move::of(&self.machine.data_dir).is_none() {
            return;
        }
        let advice = self.advise(false);
        assert!(advice.step == Step::ImportGame && advice.refuses(HOST), "{advice:?}");
        self.free = None;
        if !(0..self.exports.len()).any(|index| self.import(index)) {
            assert_eq!(Move::of(&self.machine.data_dir), Some(Move::Exported));
            delete(&self.machine.data_dir.moved_marker());
        }
    }

    fn switch(&mut self) {
        std::mem::swap(&mut self.machine.data_dir, &mut self.other);
    }

    /// Returns the height that the journal reaches by itself.
    fn own_height(&self) -> Height {
        let repaired = || Repair::plan(&self.machine.data_dir, None, None).unwrap().height();
        self.machine.stored_tip().map_or_else(repaired, |tip| tip.height)
    }

    /// Returns the height of the best intact backup above `height` on the journal's branch. It judges
    /// by the blocks that were really finalized, and not by the code that plans a restore.
    fn best_backup(&self, height: Height) -> Option<Height> {
        let Machine { keypair, blocks, .. } = &self.machine;
        let scanner = Scanner::open(&self.machine.journal(), self.machine.origin()).unwrap();
        let own = tips(scanner).last().map(|tip| &blocks[&tip.hash]);
        let best_in = |target: &Directory| {
            let mut catalog = self.catalog(target);
            catalog.ranked().into_iter().filter(|it| it.newest > height).find_map(|backup| {
                let chain = catalog.verify(&backup, keypair).ok()?.chain;
                let mut records = Records::open(target, &chain, keypair);
                records.by_ref().for_each(drop);
                let tip = &blocks[&records.tip()?.hash];
                let fits = own.is_none_or(|own| self.leads_to(tip, own) || self.leads_to(own, tip));
                fits.then_some(tip.height)
            })
        };
        self.targets().iter().filter_map(best_in).max()
    }

    fn backups_have_key(&self) -> bool {
        self.targets().iter().any(|target| {
            self.catalog(target).backups.iter().any(|backup| {
                let attachment = Attachment::read(target, backup, &self.machine.keypair);
                attachment.ok().flatten().is_some_and(|it| it.0.contains_key(NETWORK_KEYS))
            })
        })
    }

    fn leads_to(&self, tip: &Header, block: &Header) -> bool {
        self.machine.ancestry(tip).get(&block.height) == Some(&block.hash())
    }

    fn targets(&self) -> [Directory; 2] {
        [Directory::new(&self.machine.data_dir.game_backups()), self.second.clone()]
    }

    fn catalog<'a>(&self, target: &'a dyn Target) -> Catalog<'a> {
        Catalog::open(target, self.machine.origin(), self.now).unwrap()
    }

    fn home(&self) -> &Path {
        self.machine.data_dir.directory()
    }

    fn has_key(&self) -> bool {
        Identity::outside(self.home()).unwrap().is_some()
    }

    fn import_key(&self) {
        Identity::import(self.home(), &phrase::of(&self.machine.keypair.seed()), 0, None).unwrap();
    }

    fn key_version(&self) -> Option<u32> {
        self.machine.data_dir.keys().unwrap().keys.first().map(NetworkKey::version)
    }

    fn rotate_key(&self) {
        let version = self.key_version().map_or(1, |version| version + 1);
        let key = decode(&encode(&(version, [7_u8; 32])), 64).unwrap();
        self.machine.data_dir.keep_keys(&StoredKeys::of(key).encode()).unwrap();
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
