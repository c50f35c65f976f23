//! Predicts whether files can be written, without changing anything.

use std::fs::{self, File};
use std::io;
use std::path::Path;

/// Checks that `path` is a directory in which files can be created, or can be created as one.
pub fn directory(path: &Path) -> io::Result<()> {
    let path = if path.as_os_str().is_empty() { Path::new(".") } else { path };
    match (fs::metadata(path), path.parent()) {
        (Ok(found), _) if found.is_dir() => permits_writing(path),
        (Ok(_), _) => Err(io::ErrorKind::NotADirectory.into()),
        (Err(error), Some(parent))
            if error.kind() == io::ErrorKind::NotFound && path != Path::new(".") =>
        {
            crate::mount::check_links(path).and_then(|()| directory(parent))
        }
        (Err(error), _) => Err(error),
    }
}

/// Checks that the file at `path` can be opened for reading and writing, or created.
pub fn writable(path: &Path) -> io::Result<()> {
    match crate::owner::open(File::options().read(true).write(true), path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => replaceable(path),
        opened => opened.map(drop),
    }
}

/// Checks that another file can be renamed to `path`.
pub fn replaceable(path: &Path) -> io::Result<()> {
    if fs::symlink_metadata(path).is_ok_and(|found| found.is_dir()) {
        // Opening it for writing yields the operating system's own error.
        return File::options().write(true).open(path).map(drop);
    }
    path.parent().map_or(Ok(()), directory)
}

#[cfg(unix)]
fn permits_writing(directory: &Path) -> io::Result<()> {
    use rustix::fs::{Access, AtFlags, CWD, accessat};
    use rustix::io::Errno;
    match accessat(CWD, directory, Access::WRITE_OK | Access::EXEC_OK, AtFlags::EACCESS) {
        Err(denied @ (Errno::ACCESS | Errno::ROFS)) => Err(denied.into()),
        // Some sandboxes reject the system call itself, which says nothing about the directory.
        Ok(()) | Err(_) => Ok(()),
    }
}

#[cfg(windows)]
fn permits_writing(directory: &Path) -> io::Result<()> {
    match crate::windows::open_for_writing(directory) {
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Err(error),
        Ok(_) | Err(_) => Ok(()),
    }
}

#[cfg(not(any(unix, windows)))]
fn permits_writing(_directory: &Path) -> io::Result<()> {
    Ok(())
}
