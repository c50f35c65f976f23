//! Records that a node's last run ended because the game was restored from a backup, so that other
//! commands can say why it is not running.

use std::path::Path;

use bitcraps_protocol::node::RESTORED_GAME;
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::files;

/// The marker file in the data directory.
pub const FILE: &str = "old-branch";

/// Returns whether the last run in `data_dir` halted with [`RESTORED_GAME`].
pub fn is_marked(data_dir: &Path) -> bool {
    data_dir.join(FILE).exists()
}

pub(super) fn mark(data_dir: &DataDir) {
    if let Err(error) = data_dir.write(FILE, format!("{RESTORED_GAME}\n").as_bytes()) {
        tracing::warn!(%error, "cannot record why the node has halted; check the disk");
    }
}

/// Removes the marker at a start: the host may have found the lost blocks meanwhile.
pub(super) fn clear(data_dir: &Path) {
    if let Err(error) = files::ignore_missing(files::remove_file(data_dir.join(FILE))) {
        tracing::warn!(%error, "cannot remove the file `old-branch`; check the disk");
    }
}
