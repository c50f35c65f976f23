//! Moves a journal file by file, where its directory must stay: at a mount point, or behind a link
//! to another disk.
//!
//! A crash must not leave something that passes for an intact journal but lacks the newest votes.
//! So segments leave and arrive oldest first, and the watermark, which reveals a missing end, is
//! there whenever a segment is.

use std::path::{Path, PathBuf};
use std::{fs, io};

use super::{segment_path, segments, watermark};
use crate::{files, mount};

/// Returns whether the journal at `directory` must be replaced in place.
pub(super) fn is_needed(directory: &Path) -> bool {
    directory.is_symlink() || mount::is_mount_point(directory)
}

/// Returns the journal's files in a safe order of removal. Subdirectories, such as `lost+found` and
/// earlier journals, are not part of it.
pub(super) fn contents(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let segments = segments(directory)?.into_iter().map(|first| segment_path(directory, first));
    let last: Vec<_> = segments.chain([directory.join(watermark::NAME)]).collect();
    let mut paths = files::entries(directory)?;
    paths.retain(|path| !path.is_dir());
    paths.sort_by_cached_key(|path| last.iter().position(|other| other == path));
    Ok(paths)
}

/// Moves the files at `directory` into its new subdirectory `aside`.
pub(super) fn move_out(directory: &Path, aside: &Path) -> io::Result<()> {
    let paths = contents(directory)?;
    let kept = |path: &Path| aside.join(path.file_name().unwrap_or_default());
    files::create_subdirectory(aside)?;
    // With hard links, `aside` is complete before anything is removed.
    let is_linked: Vec<_> = paths.iter().map(|it| fs::hard_link(it, kept(it)).is_ok()).collect();
    files::sync_directory(aside)?;
    for (path, is_linked) in paths.iter().zip(is_linked) {
        if is_linked {
            files::remove_file(path)?;
        } else {
            files::rename(path, kept(path))?;
        }
    }
    Ok(())
}

/// Moves the journal in `staging` into `directory`, which has none.
pub(super) fn move_in(staging: &Path, directory: &Path) -> io::Result<()> {
    let watermark = staging.join(watermark::NAME);
    files::sync(&files::private().write(true).open(&watermark)?)?;
    let segments = segments(staging)?.into_iter().map(|first| segment_path(staging, first));
    for path in std::iter::once(watermark).chain(segments) {
        files::rename(&path, directory.join(path.file_name().unwrap_or_default()))?;
    }
    Ok(())
}
