//! Finds the best recoverable game from a record of what was really played and written. A backup is
//! intact if its bytes are unchanged, so the code that verifies, ranks and merges backups has no
//! say.

use std::cmp::Reverse;
use std::fs;
use std::path::{Path, PathBuf};

use bitcraps_protocol::block::{Header, Height};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::keyring::NetworkKey;

use crate::backup::{self, Directory};
use crate::data_dir::DataDir;
use crate::journal::{self, Repair, Scanner, tips};
use crate::rescue::tests::machine::Machine;

/// The files that every night replaces with its number: the closed nights, and settings.
const REPLACED: [&str; 3] = ["nights", "group-terms", "port"];
/// The files to which every night adds its number.
const EXTENDED: [&str; 2] = ["group-link", "key-copies"];

#[derive(Default)]
pub(super) struct Oracle {
    /// The last block of each night, and its `--remove-dealers`.
    nights: Vec<(Header, bool)>,
    backups: SortedMap<String, Written>,
}

/// A backup as it was written.
struct Written {
    bytes: Vec<u8>,
    /// The `.files` beside it, if it is of an earlier release.
    attachment: Option<Vec<u8>>,
    /// The last block of the backup that it extends.
    base: Option<Header>,
    /// The number of backups before it.
    number: usize,
    tip: Header,
    files: Files,
}

/// One copy of the files that are not in the chain.
#[derive(Clone, Copy, Debug)]
pub(super) struct Files {
    /// The night that wrote them.
    pub(super) night: Option<usize>,
    /// The version of the network's key.
    pub(super) key: Option<u32>,
}

/// The state that can be recovered.
pub(super) struct Best {
    /// The height that the journal reaches by itself.
    pub(super) own: Height,
    /// The height of the intact backup on the journal's branch that was played last.
    pub(super) backed_up: Height,
    pub(super) copies: Vec<Files>,
    /// Whether the directory has its genesis.
    has_genesis: bool,
    /// The night of its files, if it has neither a block nor a backup that shows their age.
    undated: Option<usize>,
}

impl Oracle {
    /// Writes the files of a night that has ended at `tip`.
    pub(super) fn close_night(&mut self, data_dir: &DataDir, tip: Header, removes_dealers: bool) {
        let line = format!("{}\n", self.nights.len());
        for name in REPLACED {
            data_dir.write(name, line.as_bytes()).unwrap();
        }
        for name in EXTENDED {
            data_dir.write(name, (read(data_dir, name) + line.as_str()).as_bytes()).unwrap();
        }
        data_dir.set_removes_dealers(removes_dealers).unwrap();
        self.nights.push((tip, removes_dealers));
    }

    /// Records the backups that the game, which is at `tip`, has just written to `place`.
    pub(super) fn record(&mut self, machine: &Machine, tip: &Header, place: &Path, now: u64) {
        let chain = machine.ancestry(tip);
        let block = |height| chain.get(&height).map(|hash| machine.blocks[hash]);
        let backups = backup::list(&Directory::new(place)).unwrap().backups;
        for backup in backups.into_iter().filter(|backup| backup.created == now) {
            let path = place.join(&backup.name);
            let Some(tip) = block(backup.newest) else { continue };
            let (number, is_earlier) = (self.backups.len(), !backup.stands_alone());
            let attachment = || fs::read(path.with_extension("files")).expect("a backup is whole");
            self.backups.entry(backup.name).or_insert_with(|| Written {
                bytes: fs::read(&path).unwrap(),
                attachment: is_earlier.then(attachment),
                base: block(backup.after).filter(|_| is_earlier),
                number,
                tip,
                files: Files::of(&machine.data_dir),
            });
        }
    }

    /// Returns the best state in the machine's data directory and on the `second` disk.
    pub(super) fn best(&self, machine: &Machine, second: &Path) -> Best {
        let data_dir = &machine.data_dir;
        let origin = journal::origin(&machine.journal()).unwrap();
        let is_foreign = origin.is_some_and(|origin| origin != machine.origin())
            || data_dir.genesis().is_ok_and(|own| own.network() != machine.genesis.network());
        let mut own = Height(0);
        let mut branch = None;
        let mut copies = Vec::new();
        if !is_foreign {
            // The model of the parent module checks repairs.
            let repaired = || Repair::plan(data_dir, None, None).unwrap().height();
            own = machine.stored_tip().map_or_else(repaired, |tip| tip.height);
            let scanner = Scanner::open(&machine.journal(), machine.origin()).unwrap();
            branch = tips(scanner).last().map(|tip| machine.blocks[&tip.hash]);
            copies.push(Files::of(data_dir));
        }
        let fits = |tip: &Header| {
            branch.is_none_or(|own| machine.leads_to(tip, &own) || machine.leads_to(&own, tip))
        };
        let local = data_dir.game_backups();
        let places = [local.as_path(), second];
        let intact = places.iter().flat_map(|place| self.intact(place));
        let mut intact: Vec<_> = intact.map(|(_, it)| it).filter(|it| fits(&it.tip)).collect();
        intact.sort_by_key(|backup| Reverse(backup.number));
        let continued = |last, other| if machine.leads_to(&other, &last) { other } else { last };
        let backed_up = intact.iter().map(|it| it.tip).reduce(continued).map(|tip| tip.height);
        copies.extend(places.iter().flat_map(|place| self.copies(place)));
        let has_genesis = data_dir.has_genesis();
        let is_undated = branch.is_none() && self.intact(&local).is_empty();
        let undated = night_of(data_dir, "port").filter(|_| is_undated);
        Best { own, backed_up: backed_up.unwrap_or_default(), copies, has_genesis, undated }
    }

    /// Returns the files that accompany the intact backups in `place`.
    pub(super) fn copies(&self, place: &Path) -> Vec<Files> {
        let mut intact = self.intact(place);
        intact.retain(|(path, it)| {
            it.attachment
                .as_ref()
                .is_none_or(|bytes| has_content(&path.with_extension("files"), bytes))
        });
        intact.into_iter().map(|(_, backup)| backup.files).collect()
    }

    fn intact(&self, place: &Path) -> Vec<(PathBuf, &Written)> {
        let mut all: Vec<_> =
            self.backups.iter().map(|(name, it)| (place.join(name), it)).collect();
        all.sort_by_key(|(_, backup)| backup.base.map(|base| base.height));
        let mut reached = vec![None];
        all.retain(|(path, backup)| {
            let is_intact = reached.contains(&backup.base) && has_content(path, &backup.bytes);
            reached.extend(is_intact.then_some(Some(backup.tip)));
            is_intact
        });
        all
    }

    /// Checks that the running game has the `best` balances, closed nights, secrets and settings.
    pub(super) fn check(&self, machine: &Machine, best: &Best) {
        let tip = machine.tip();
        let height = best.own.max(best.backed_up);
        assert!(tip.height >= height, "it starts from block {}, and not {height}", tip.height);
        if let Some(balance) = machine.balances.get(&tip.hash()) {
            assert_eq!(machine.balance(), *balance, "the balance at block {}", tip.height);
        }
        self.check_files(machine, &tip, &best.copies, best.undated);
    }

    /// Checks that no file is older than the last of the `copies` whose night leads to `tip`.
    /// Settings of the `undated` night may stay: they could be newer, and stricter, than any
    /// backup's.
    pub(super) fn check_files(
        &self,
        machine: &Machine,
        tip: &Header,
        copies: &[Files],
        undated: Option<usize>,
    ) {
        let data_dir = &machine.data_dir;
        let end = |night: usize| &self.nights[night].0;
        let copies = copies.iter().filter_map(|copy| Some((copy.night?, copy.key)));
        let best = copies.filter(|(night, _)| machine.leads_to(tip, end(*night))).max();
        let Some((best, key)) = best else { return };
        for name in REPLACED {
            let night = night_of(data_dir, name);
            let is_current = night.is_some_and(|night| machine.leads_to(end(night), end(best)));
            let may_stay = name != "nights" && night.is_some() && night == undated;
            assert!(is_current || may_stay, "`{name}` is from night {night:?}, and not {best}");
        }
        let setting = night_of(data_dir, "port").map(|night| self.nights[night].1);
        assert_eq!(data_dir.removes_dealers().ok(), setting, "--remove-dealers");
        // A later night may itself have begun without the earlier secrets.
        let own = night_of(data_dir, "nights").unwrap();
        for name in EXTENDED {
            let has_night = |line: &str| line.parse().is_ok_and(|it| [best, own].contains(&it));
            assert!(read(data_dir, name).lines().any(has_night), "`{name}` lacks night {best}");
        }
        assert!(Files::of(data_dir).key >= key, "it has an older network key");
    }
}

impl Files {
    pub(super) fn of(data_dir: &DataDir) -> Self {
        let key = data_dir.keys().unwrap().keys.first().map(NetworkKey::version);
        Self { night: night_of(data_dir, "nights"), key }
    }
}

impl Best {
    pub(super) fn has_blocks(&self) -> bool {
        self.backed_up > Height(0) || self.own > Height(0) && self.has_genesis
    }

    /// Returns whether it has neither a block nor a copy of the settings.
    pub(super) fn is_blank(&self) -> bool {
        !self.has_blocks() && self.copies.iter().all(|copy| copy.night.is_none())
    }

    pub(super) fn has_key(&self) -> bool {
        self.copies.iter().any(|copy| copy.key.is_some())
    }

    /// Returns whether the journal has blocks, and a backup has later ones.
    pub(super) fn is_behind(&self) -> bool {
        Height(0) < self.own && self.own < self.backed_up
    }
}

fn has_content(path: &Path, bytes: &[u8]) -> bool {
    fs::read(path).is_ok_and(|content| content == bytes)
}

fn night_of(data_dir: &DataDir, name: &str) -> Option<usize> {
    read(data_dir, name).trim().parse().ok()
}

fn read(data_dir: &DataDir, name: &str) -> String {
    data_dir.read(name).unwrap().unwrap_or_default()
}
