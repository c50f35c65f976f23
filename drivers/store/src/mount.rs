//! Finds out which file system holds a path. Only Unix can tell; Windows shows a folder with a
//! mounted volume as a link.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

/// Fails if `path` is, or lies below, a symbolic link without a target. Such a path must not be taken
/// for one that does not exist yet: its files are usually on a disk that is not mounted.
pub fn check_links(path: &Path) -> io::Result<()> {
    // A trailing slash would follow the link.
    let mut ancestors = path.components().as_path().ancestors();
    let Some(link) = ancestors.find(|it| it.symlink_metadata().is_ok()) else { return Ok(()) };
    let is_broken = link.try_exists().is_ok_and(|exists| !exists);
    let Some(target) = fs::read_link(link).ok().filter(|_| is_broken) else { return Ok(()) };
    let reason = format!(
        "{} is a link to {}, which does not exist; mount its disk, or fix the link",
        link.display(),
        target.display()
    );
    Err(io::Error::new(io::ErrorKind::NotADirectory, reason))
}

/// Returns whether something is mounted at the directory `path`, which then cannot be renamed.
pub(crate) fn is_mount_point(path: &Path) -> bool {
    // A bind mount, such as a container's volume, may be on the same device as its parent.
    #[cfg(target_os = "linux")]
    {
        use rustix::fs::{AtFlags, CWD, StatxAttributes, StatxFlags, statx};
        if let Ok(found) = statx(CWD, path, AtFlags::SYMLINK_NOFOLLOW, StatxFlags::empty())
            && found.stx_attributes.contains(StatxAttributes::MOUNT_ROOT)
        {
            return true;
        }
    }
    path.symlink_metadata().is_ok_and(|found| found.is_dir())
        && device(path).zip(device(&path.join(".."))).is_some_and(|(own, parent)| own != parent)
}

/// Returns the mount point of the file system that holds `path`, or would once it is created. Bind
/// mounts within a file system do not count, so the result is the same inside a service's sandbox.
pub(crate) fn root_of(path: &Path) -> Option<PathBuf> {
    let existing = nearest(path)?;
    let own = device(&existing)?;
    existing.ancestors().take_while(|it| device(it) == Some(own)).last().map(Into::into)
}

/// Returns whether two paths are known to be on one file system.
pub(crate) fn is_same_disk(one: &Path, other: &Path) -> bool {
    let disk = |path| device(&nearest(path)?);
    disk(one).is_some_and(|one| Some(one) == disk(other))
}

/// Returns the canonical form of `path`, or of its nearest ancestor that exists.
fn nearest(path: &Path) -> Option<PathBuf> {
    std::path::absolute(path).ok()?.ancestors().find_map(|it| it.canonicalize().ok())
}

#[cfg(unix)]
fn device(path: &Path) -> Option<u64> {
    Some(std::os::unix::fs::MetadataExt::dev(&path.metadata().ok()?))
}

#[cfg(not(unix))]
fn device(_path: &Path) -> Option<u64> {
    None
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    fn link_without_a_target_is_not_a_missing_directory() {
        let home = tempfile::tempdir().unwrap();
        let at = |name: &str| home.path().join(name);
        std::os::unix::fs::symlink(at("disk"), at("link")).unwrap();
        for name in ["link", "link/", "link/a/b"] {
            let error = check_links(&at(name)).unwrap_err().to_string();
            assert!(error.contains(&format!("a link to {}", at("disk").display())), "{error}");
        }
        check_links(&at("new/a")).unwrap();
        fs::create_dir(at("disk")).unwrap();
        check_links(&at("link/a/b")).unwrap();
    }
}
