//! The small files in which one command leaves facts for the advice of later ones.

use std::io;
use std::path::Path;

use crate::backup::location::remembered;
use crate::data_dir::DataDir;
use crate::data_dir::layout::PRIVACY_UNKNOWN;
use crate::files;

/// Exists if the last start did not back up to the [`remembered`] target.
pub(super) const SKIPPED: &str = "game-backups.skipped";

/// Creates or removes the marker `name`.
pub(super) fn set(data_dir: &DataDir, name: &str, exists: bool) -> io::Result<()> {
    let path = data_dir.directory().join(name);
    match (path.exists(), exists) {
        (false, true) => files::create_whole(&path, &[]),
        (true, false) => files::remove_file(path),
        (false, false) | (true, true) => Ok(()),
    }
}

/// Returns whether the game may have been private, although it has no network key.
pub(super) fn is_privacy_unknown(data_dir: &DataDir) -> bool {
    #[cfg(test)]
    if super::tests::flaw::Flaw::PrivacyDoubtIsForgotten.is_on() {
        return false;
    }
    data_dir.directory().join(PRIVACY_UNKNOWN).exists() && is_public(data_dir)
}

pub(super) fn is_public(data_dir: &DataDir) -> bool {
    data_dir.keys().is_ok_and(|stored| stored.keys.is_empty())
}

/// Returns the [`remembered`] target, if the last start left it out.
pub(super) fn skipped_target(data_dir: &DataDir) -> Option<String> {
    remembered(data_dir).filter(|_| data_dir.directory().join(SKIPPED).exists())
}

/// Returns `place` in a form that does not depend on the working directory.
pub(super) fn full_place(place: &str) -> String {
    let path = std::path::absolute(place).ok().filter(|_| !is_bucket(place));
    path.map_or_else(|| place.to_owned(), |path| path.display().to_string())
}

/// Returns whether `place` is the `game-backups` of this or another data directory.
pub(super) fn is_local(data_dir: &DataDir, place: &str) -> bool {
    Path::new(place).file_name() == data_dir.game_backups().file_name()
}

pub(super) fn is_bucket(place: &str) -> bool {
    place.starts_with("s3://")
}

/// Returns whether `place` is a directory that is missing, or empty like an unused mount point.
pub(super) fn is_absent(place: &str) -> bool {
    !is_bucket(place) && !Path::new(place).read_dir().is_ok_and(|mut it| it.next().is_some())
}
