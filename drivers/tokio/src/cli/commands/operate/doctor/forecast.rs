//! Warns while there is still time that the journal and its backups will fill a disk.

use std::path::PathBuf;

use bitcraps_host::History;
use bitcraps_host::config::Settings;
use bitcraps_protocol::night::counted;
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::rescue::is_game;
use bitcraps_store::{files, journal};

/// The warning begins this long before a disk is full. Once a month, backups need the space of up to
/// a month at once.
const WARNING_DAYS: u64 = 90;
/// The copies of each block in a backup target. None is larger than the journal's.
const COPIES: u64 = 2;

/// Returns the warnings for the disks of the data directory and of the backups.
pub(super) fn warnings(config: &Settings, data_dir: &DataDir) -> Vec<String> {
    // Only an archive keeps growing.
    if config.history.value != History::Archive {
        return Vec::new();
    }
    let directory = journal::directory(data_dir.directory());
    let Some(daily) = journal::daily_growth(&directory) else { return Vec::new() };
    let mut own_copies = if is_game(data_dir) { 1 + COPIES } else { 1 };
    let mut disks = Vec::new();
    match config.backup_location() {
        Some(location) if location.shares_disk() => own_copies += COPIES,
        Some(location) => disks.push((location.directory().to_owned(), COPIES)),
        None => {}
    }
    disks.insert(0, (directory, own_copies));
    let warn = |(path, copies): (PathBuf, u64)| {
        warning(&path.to_string_lossy(), files::free_bytes(&path), daily.saturating_mul(copies))
    };
    disks.into_iter().filter_map(warn).collect()
}

fn warning(place: &str, free_bytes: u64, daily_bytes: u64) -> Option<String> {
    let days = free_bytes.checked_div(daily_bytes)?;
    (days < WARNING_DAYS).then(|| {
        format!(
            "warning: the disk of {place} may be full in {}: it has {} MB free, and needs up to {} \
             MB a day. Free up space, use a larger disk, or set history = \"full\" to keep only \
             recent blocks",
            counted(days, "day"),
            free_bytes / 1_000_000,
            daily_bytes.div_ceil(1_000_000)
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warning_begins_three_months_before_the_disk_is_full() {
        let warn =
            |free_mb: u64, daily_mb: u64| warning("/a", free_mb * 1_000_000, daily_mb * 1_000_000);
        assert_eq!([warn(2700, 30), warn(0, 0)], [None, None]);
        let expected = "warning: the disk of /a may be full in 89 days: it has 2699 MB free, and \
                        needs up to 30 MB a day. ";
        assert!(warn(2699, 30).unwrap().starts_with(expected));
    }
}
