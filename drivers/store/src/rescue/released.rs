//! The importer of the directories and backups stored by 0.1.0 to 0.8.0. They have no [`Record`],
//! so it infers one from their files. It does no I/O.

use bitcraps_protocol::block::Height;

use super::facts::{Facts, GENESIS};
use super::state::{BLANK, Date, Gap, Privacy, Record};
use crate::backup::attachment::{Attachment, lines};
use crate::data_dir::layout::{GROUP_LINK, PRIVACY_UNKNOWN, STALE_FILES};

/// The files that a record replaces.
pub(super) const MARKERS: [&str; 2] = [PRIVACY_UNKNOWN, STALE_FILES];

/// Returns the record of `files`. See [`Record::of`].
pub(super) fn record(files: &Attachment, assumed: Option<Privacy>, blocks: Option<Date>) -> Record {
    let is_in_doubt = files.get(PRIVACY_UNKNOWN).is_some();
    let without_files = || {
        let (height, _) = blocks.filter(|_| is_in_doubt)?;
        Some((Gap { after: BLANK, until: (height, 0) }, files.get(GROUP_LINK).is_some()))
    };
    let gap = files.get(STALE_FILES).and_then(read_stale_files).or_else(without_files);
    let restored = gap.filter(|(_, has_started)| !has_started).map(|(gap, _)| gap.after);
    // The hashes follow the header and the line of numbers.
    let hashes = lines(files.get(STALE_FILES).unwrap_or_default()).skip(2);
    Record {
        privacy: assumed.filter(|_| !is_in_doubt),
        restored,
        gap: gap.map(|(gap, _)| gap),
        keeps_settings: false,
        known_keys: hashes.map(|hash| String::from_utf8_lossy(hash).into()).collect(),
    }
}

/// Returns the privacy of a directory without keys. One that has kept its link would have kept those.
pub(super) fn assumed_privacy(facts: &Facts) -> Option<Privacy> {
    (facts.has(GROUP_LINK) || facts.has(GENESIS) && !facts.is_game).then_some(Privacy::Public)
}

/// Returns the gap, and whether the node has started since.
fn read_stale_files(file: &[u8]) -> Option<(Gap, bool)> {
    let text = str::from_utf8(file).ok()?.strip_prefix("bitcraps stale files 1")?;
    let mut words = text.split_whitespace();
    let mut number = || words.next()?.parse().ok();
    let (after, until) = ((Height(number()?), number()?), (Height(number()?), number()?));
    Some((Gap { after, until }, number()? != 0))
}
