//! A game's state beside the chain, as one dated value, and the merge of two of them. It does no I/O.
//!
//! A data directory and each backup store it in the same way: the attached files of the [`layout`],
//! of which `game-state` has the [`Record`].

use bitcraps_protocol::block::Height;
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::keyring::StoredKeys;
use bitcraps_protocol::wire::{Hash, encode};
use serde::{Deserialize, Serialize};

use super::released;
use crate::backup::attachment::{Attachment, lines, union};
use crate::data_dir::layout::{self, GAME_STATE, KEY_COPIES, NETWORK_KEYS, Rule};
use crate::{idempotency_log, nights_file};

const HEADER: &str = "bitcraps game state 1";

/// The height and the creation time of a backup. Settings can change without a new block.
pub(super) type Date = (Height, u64);
/// The time in the date of a data directory, which is newer than any backup of the same height.
pub(super) const LIVE: u64 = u64::MAX;
/// The date of a state that any other replaces.
pub(super) const BLANK: Date = (Height(0), 0);

/// Whether a network has keys. In a merge, the greater one wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Privacy {
    /// Anybody can connect.
    Public,
    /// Only those with its key can.
    Private,
}

/// The state of a game that is not in its blocks.
#[derive(Clone, Default)]
pub(super) struct GameState {
    /// `None` if nothing shows it.
    pub(super) privacy: Option<Privacy>,
    /// The moment that the files describe. `None`, which is older than any date, if that is unknown.
    pub(super) date: Option<Date>,
    pub(super) gap: Option<Gap>,
    /// Whether its settings are of unknown age. They could be newer, and stricter, than any backup's.
    pub(super) keeps_settings: bool,
    /// The hashes of the spare keys that it has had beside its gap. One that is gone was deleted.
    pub(super) known_keys: SortedSet<String>,
    pub(super) files: Attachment,
}

/// The period whose blocks a restore has brought without their files.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Gap {
    pub(super) after: Date,
    pub(super) until: Date,
}

/// The stored form of all but the files. The format is in `protocol/docs/formats.md`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Record {
    pub(super) privacy: Option<Privacy>,
    /// The date that a restore has given the files. From a start on, they follow the blocks.
    pub(super) restored: Option<Date>,
    pub(super) gap: Option<Gap>,
    pub(super) keeps_settings: bool,
    pub(super) known_keys: SortedSet<String>,
}

impl GameState {
    /// Returns the state in the attachment of a backup that has this `date`.
    pub(super) fn of_backup(files: Attachment, date: Date) -> Self {
        let mut record = Record::of(&files, Some(Privacy::Public), Some(date));
        // Files that were backed up belong to their blocks, unless they are known to be older.
        let gap = record.gap;
        record.restored.take_if(|it| it.0 > date.0 || gap.is_none());
        Self::new(record, files, Some(date))
    }

    /// Returns the state of `files` that lie beside `blocks`, if there are any.
    pub(super) fn new(record: Record, files: Attachment, blocks: Option<Date>) -> Self {
        let Record { privacy, restored, gap, keeps_settings, known_keys } = record;
        let (height, _) = blocks.unwrap_or(BLANK);
        let (date, gap) = match (restored, gap) {
            // That restore did not get to its blocks, or they are lost again.
            (Some((restored, _)), _) if restored > height => (Some(BLANK), None),
            (Some(BLANK), None) => (Some(BLANK), None),
            // The game has not continued from the restored blocks.
            (Some(date), Some(gap)) if date == gap.after && height <= gap.until.0 => {
                (Some(date), Some(gap))
            }
            _ => (blocks, gap),
        };
        Self { privacy, date, gap, keeps_settings, known_keys, files }
    }

    pub(super) fn record(&self) -> Record {
        let restored = self.date.filter(|(_, time)| *time != LIVE || self.is_stale());
        let Self { privacy, gap, keeps_settings, .. } = *self;
        let spare_keys = lines(self.files.get(KEY_COPIES).unwrap_or_default()).map(digest);
        let known_keys = self.known_keys.iter().cloned().chain(spare_keys);
        let known_keys = known_keys.filter(|_| gap.is_some()).collect();
        Record { privacy, restored, gap, keeps_settings, known_keys }
    }

    /// Returns whether its blocks are newer than its files, and the game has not continued.
    pub(super) fn is_stale(&self) -> bool {
        self.gap.is_some_and(|gap| Some(gap.after) == self.date)
    }

    /// Puts it beside restored `blocks`.
    pub(super) fn beside(self, blocks: Date) -> Self {
        let after = self.date.unwrap_or(BLANK);
        if after >= blocks {
            return self;
        }
        Self { date: Some(after), gap: Some(Gap { after, until: blocks }), ..self }
    }

    /// Returns whether `other` has files of its gap, and is not a later backup with the same gap.
    pub(super) fn lacks(&self, other: &Self) -> bool {
        self.gap.zip(other.date).is_some_and(|(gap, date)| {
            gap.contains(date)
                && other.privacy.is_some()
                && other.gap.is_none_or(|theirs| theirs.until < gap.until)
        })
    }

    /// Merges `other` into it. Neither may undo the other: an old backup must not readmit an excluded
    /// member, nor an old directory drop a spare key. A copy from another branch must have no date.
    pub(super) fn merge(mut self, other: &Self) -> Self {
        let (is_newer, fills_gap) = (other.date > self.date, self.lacks(other));
        // What it lacks was then removed on purpose.
        let is_current = !is_newer && !fills_gap && self.date > Some(BLANK);
        let is_live = is_current && self.date.is_some_and(|(_, time)| time == LIVE);
        for (name, rule) in layout::attached() {
            let Some(theirs) = other.files.get(&name) else { continue };
            let own = self.files.get(&name);
            let both = || own.into_iter().chain([theirs]);
            let merged = match rule {
                Rule::Record => None,
                Rule::HighestKey => {
                    (version(theirs) > own.and_then(version)).then(|| theirs.into())
                }
                Rule::Union => union(both()),
                Rule::UnionIfNewer if fills_gap && own.is_some() => {
                    let is_new = |line: &&[u8]| !self.known_keys.contains(&digest(line));
                    union(own.into_iter().chain(lines(theirs).filter(is_new)))
                }
                Rule::UnionIfNewer if !is_current => union(both()),
                Rule::Joined if !is_live || own.is_none() => idempotency_log::join(both()),
                Rule::Optional if is_current => None,
                _ if own.is_none() => Some(theirs.into()),
                #[cfg(test)]
                _ if super::tests::flaw::Flaw::OldNightsStay.is_on() => None,
                Rule::WithBlocks if is_newer => Some(theirs.into()),
                Rule::WithBlocks if fills_gap => {
                    own.and_then(|own| nights_file::recover(own, theirs))
                }
                Rule::Newer | Rule::Optional if is_newer && !self.keeps_settings => {
                    Some(theirs.into())
                }
                _ => None,
            };
            self.files.0.extend(merged.map(|content| (name, content)));
        }
        let rest = self.gap.zip(other.date).map(|(gap, after)| Gap { after, ..gap });
        let rest = rest.filter(|gap| gap.after < gap.until);
        let gap = match (fills_gap, is_newer) {
            (true, true) => rest.or(other.gap),
            (true, false) => rest,
            (false, true) => other.gap,
            (false, false) => self.gap,
        };
        // An older copy without keys must not undo `host --public`.
        let counts = is_newer || self.privacy.is_none() || has_key(&other.files);
        let privacy = self.privacy.max(other.privacy.filter(|_| counts));
        Self { privacy, date: self.date.max(other.date), gap, ..self }
    }
}

impl Gap {
    /// Returns whether a backup of this `date` has newer files for its blocks.
    pub(super) fn contains(self, date: Date) -> bool {
        self.after < date && date.0 <= self.until.0
    }
}

impl Record {
    /// Reads the record of `files`, which lie beside `blocks`. A damaged one shows nothing. Without
    /// one, they are of an earlier release, and have the `assumed` privacy unless they show another.
    pub(super) fn of(files: &Attachment, assumed: Option<Privacy>, blocks: Option<Date>) -> Self {
        let record = match files.get(GAME_STATE) {
            Some(file) => Self::decode(file).unwrap_or_default(),
            None => released::record(files, assumed, blocks),
        };
        Self {
            privacy: record.privacy.max(files.get(NETWORK_KEYS).map(Privacy::of_keys)),
            ..record
        }
    }

    pub(super) fn decode(file: &[u8]) -> Option<Self> {
        serde_json::from_slice(file.strip_prefix(HEADER.as_bytes())?).ok()
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        let json = serde_json::to_string(self).expect("the record is plain data");
        format!("{HEADER}\n{json}\n").into_bytes()
    }
}

impl Privacy {
    /// Returns that of a network with this file of keys. A damaged file was not empty.
    pub(super) fn of_keys(file: &[u8]) -> Self {
        let is_empty = StoredKeys::decode(file).is_ok_and(|stored| stored.keys.is_empty());
        if is_empty { Self::Public } else { Self::Private }
    }
}

/// Returns whether `files` have a usable network key.
pub(super) fn has_key(files: &Attachment) -> bool {
    files.get(NETWORK_KEYS).and_then(version).is_some()
}

/// Returns the version of the newest key in an encoded list.
fn version(keys: &[u8]) -> Option<u32> {
    Some(StoredKeys::decode(keys).ok()?.keys.first()?.version())
}

/// Returns the hash of a spare key, in the form stored by 0.7.0.
fn digest(line: &[u8]) -> String {
    Hash::of_bytes("bitcraps 2026 stale file", &encode(&(KEY_COPIES, Some(line)))).to_string()
}
