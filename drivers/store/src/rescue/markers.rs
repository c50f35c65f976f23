//! The small files in which one command leaves facts for the advice of later ones.

use std::path::Path;

use bitcraps_api::endpoint::is_peer_address;
use bitcraps_protocol::collections::SortedSet;

use crate::backup::location;
use crate::data_dir::layout::BACKUP_TARGET;
use crate::data_dir::{DataDir, DataDirError};

/// Records the directory or bucket to which a node is backed up, for the starts and commands that
/// name none.
pub fn remember_target(data_dir: &DataDir, place: &Path) -> Result<(), DataDirError> {
    let text = full_place(&place.to_string_lossy()) + "\n";
    if data_dir.read(BACKUP_TARGET).is_ok_and(|known| known.as_ref() == Some(&text)) {
        return Ok(());
    }
    data_dir.write(BACKUP_TARGET, text.as_bytes())
}

/// Returns the addresses that a node in `data_dir` dials without `--peers`.
pub fn stored_addresses(data_dir: &DataDir) -> Vec<String> {
    let validators = data_dir.read("known-validators").ok().flatten().unwrap_or_default();
    let validators = validators.lines().flat_map(|line| line.split(' ').skip(1));
    let validators = validators.filter(|word| is_peer_address(word)).map(str::to_owned);
    let peers = [data_dir.peers(), data_dir.remembered_peers()].into_iter().flatten().flatten();
    // A gateway's token follows its address.
    let public = |address: String| address.split('?').next().unwrap_or_default().to_owned();
    Vec::from_iter(peers.chain(validators).map(public).collect::<SortedSet<_>>())
}

/// Returns `place` in a form that does not depend on the working directory.
pub(super) fn full_place(place: &str) -> String {
    match std::path::absolute(place) {
        Ok(path) if !is_bucket(place) => path.display().to_string(),
        Ok(_) | Err(_) => place.to_owned(),
    }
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
    !is_bucket(place) && location::is_absent(Path::new(place))
}

/// Returns whether `place` is a bucket, or a readable directory with entries. An unreadable
/// directory is neither present nor absent.
pub(super) fn is_present(place: &str) -> bool {
    is_bucket(place) || Path::new(place).read_dir().is_ok_and(|mut names| names.next().is_some())
}
