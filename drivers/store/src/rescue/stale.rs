//! The record that a restore has left files beside newer blocks, because it lacked their `.files`.
//!
//! The journal then no longer shows the age of the files. With this record, a later restore merges
//! three ways: the overdue copy replaces only what has not changed since. The format is in
//! `protocol/docs/formats.md`.

use std::collections::BTreeSet;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::wire::{Hash, encode};

use crate::backup::attachment::{Attachment, lines, union};
use crate::data_dir::layout::{self, NIGHTS, PRIVACY_UNKNOWN, RECOVERED_NIGHTS, Rule, STALE_FILES};
use crate::data_dir::{DataDir, DataDirError};
use crate::idempotency_log;

const HEADER: &str = "bitcraps stale files 1";

/// The height and the creation time of a backup. Settings can change without a new block.
pub(super) type Rank = (Height, u64);

pub(super) struct Stale {
    /// The rank of the latest backup whose files the directory has.
    pub(super) files: Rank,
    /// The rank of the restored backup.
    pub(super) blocks: Rank,
    /// Whether the node has started since.
    pub(super) has_started: bool,
    /// The contents that a newer copy may replace, and the spare keys that the directory has had.
    digests: BTreeSet<Hash>,
}

impl Stale {
    pub(super) const fn new(files: Rank, blocks: Rank) -> Self {
        Self { files, blocks, has_started: false, digests: BTreeSet::new() }
    }

    pub(super) fn read(data_dir: &DataDir) -> Option<Self> {
        Self::decode(&std::fs::read(data_dir.directory().join(STALE_FILES)).ok()?)
    }

    /// Returns the record of the directory from which `copy` was made.
    pub(super) fn of(copy: &Attachment) -> Option<Self> {
        Self::decode(copy.get(STALE_FILES)?)
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let mut words = str::from_utf8(bytes).ok()?.strip_prefix(HEADER)?.split_whitespace();
        let mut number = || words.next()?.parse().ok();
        let (files, blocks) = ((Height(number()?), number()?), (Height(number()?), number()?));
        let has_started = number()? != 0;
        let digests = words.map(|word| word.parse().ok()).collect::<Option<_>>()?;
        Some(Self { files, blocks, has_started, digests })
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        let [files, blocks] = [self.files, self.blocks]
            .map(|(Height(height), created)| format!("{height} {created}"));
        let mut text = format!("{HEADER}\n{files} {blocks} {}\n", u8::from(self.has_started));
        text.extend(self.digests.iter().map(|digest| format!("{digest}\n")));
        text.into_bytes()
    }

    /// Returns whether a backup of this `rank` has newer files for the restored blocks.
    pub(super) fn lacks(&self, rank: Rank) -> bool {
        self.files < rank && rank.0 <= self.blocks.0
    }

    /// Returns whether a journal at `height` has blocks of the restore, and has not run since.
    pub(super) fn needs_warning(&self, height: Height) -> bool {
        !self.has_started && self.lacks((height, u64::MAX))
    }

    /// Returns whether `copy` is only a later backup of the stale files. A game that has played on
    /// from an earlier restore has newer files, although it keeps that restore's record.
    pub(super) fn is_shared_by(&self, copy: &Attachment) -> bool {
        let has_played_on = |record: &Self| record.has_started && record.blocks < self.blocks;
        Self::of(copy).is_some_and(|record| record.blocks > self.files && !has_played_on(&record))
    }

    /// Returns the names of the `current` files that a newer copy may replace. A file that equals
    /// the `overdue` one may come from an interrupted restore.
    pub(super) fn unchanged(
        &self,
        current: &Attachment,
        overdue: Option<&Attachment>,
    ) -> BTreeSet<String> {
        let is_unchanged = |(name, rule): &(String, Rule)| {
            let content = current.get(name);
            self.digests.contains(&digest(name, content))
                || content.is_none() && *rule != Rule::Optional
                || content.is_some() && content == overdue.and_then(|copy| copy.get(name))
        };
        let names: BTreeSet<_> = replaceable().filter(is_unchanged).map(|(name, _)| name).collect();
        // After a start, even an unchanged setting may be a choice. Older releases record no start.
        if !self.has_started && names.contains(NIGHTS) { names } else { BTreeSet::new() }
    }

    /// Updates `files` from the `overdue` copy, of which only the `unchanged` ones are replaced.
    pub(super) fn merge(
        &self,
        files: &mut Attachment,
        unchanged: &BTreeSet<String>,
        overdue: &Attachment,
    ) {
        for (name, rule) in layout::attached() {
            let Some(newer) = overdue.get(&name) else { continue };
            let own = files.get(&name).into_iter();
            let merged = if rule == Rule::UnionIfNewer {
                // A line that the directory has had was removed on purpose.
                let is_new = |line: &&[u8]| !self.digests.contains(&digest(&name, Some(line)));
                union(own.chain(lines(newer).filter(is_new)))
            } else if rule == Rule::Joined {
                idempotency_log::join(own.chain([newer]))
            } else {
                unchanged.contains(&name).then(|| newer.to_vec())
            };
            files.0.extend(merged.map(|content| (name, content)));
        }
        if !unchanged.contains(NIGHTS)
            && let Some(nights) = overdue.get(NIGHTS)
        {
            files.0.insert(RECOVERED_NIGHTS.into(), nights.to_vec());
        }
    }

    /// Records the `files` that a restore leaves, of which a newer copy may replace `names`.
    pub(super) fn record(&mut self, files: &Attachment, names: &BTreeSet<String>) {
        self.digests.extend(names.iter().map(|name| digest(name, files.get(name))));
        for (name, _) in layout::attached().filter(|(_, rule)| *rule == Rule::UnionIfNewer) {
            let lines = lines(files.get(&name).unwrap_or_default());
            self.digests.extend(lines.map(|line| digest(&name, Some(line))));
        }
    }
}

/// Records that the node starts, so that `.files` that turn up later do not replace its settings.
/// The caller must hold the data directory's lock.
pub fn keep_settings(data_dir: &DataDir) -> Result<(), DataDirError> {
    let stale = data_dir.read(STALE_FILES)?.and_then(|text| Stale::decode(text.as_bytes()));
    let Some(stale) = stale else { return Ok(()) };
    if stale.has_started {
        return Ok(());
    }
    data_dir.write(STALE_FILES, &Stale { has_started: true, ..stale }.encode())
}

/// Returns the files of which the newer copy wins as a whole.
pub(super) fn replaceable() -> impl Iterator<Item = (String, Rule)> {
    layout::attached().filter(|(name, rule)| {
        matches!(rule, Rule::Newer | Rule::WithBlocks | Rule::Optional)
            && ![PRIVACY_UNKNOWN, STALE_FILES].contains(&name.as_str())
    })
}

fn digest(name: &str, content: Option<&[u8]>) -> Hash {
    Hash::of_bytes("bitcraps 2026 stale file", &encode(&(name, content)))
}
