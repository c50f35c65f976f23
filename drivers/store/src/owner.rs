//! Gives the files that root creates to the owner of their directory, so that a command run with
//! `sudo` does not lock a service's user out of its data.

use std::fs::{File, OpenOptions};
use std::io;
use std::path::Path;

/// Opens `path`. In another user's directory, root does not follow a symbolic link, with which that
/// user could make it overwrite any file.
pub(crate) fn open(options: &OpenOptions, path: &Path) -> io::Result<File> {
    #[cfg(unix)]
    if rustix::process::geteuid().is_root() && is_in_foreign_directory(path) {
        use std::os::unix::fs::OpenOptionsExt as _;
        let no_follow = rustix::fs::OFlags::NOFOLLOW.bits().cast_signed();
        return options.clone().custom_flags(no_follow).open(path).map_err(|error| {
            let reason = "it is a symbolic link in another user's directory; run the command as \
                          that user, not as root";
            if path.is_symlink() { io::Error::other(reason) } else { error }
        });
    }
    options.open(path)
}

/// Returns whether the directory of `path`, or the link to it, belongs to a user other than root.
#[cfg(unix)]
fn is_in_foreign_directory(path: &Path) -> bool {
    use std::os::unix::fs::MetadataExt as _;
    let parent = Path::new(".").join(path.parent().unwrap_or(path));
    [parent.metadata(), parent.symlink_metadata()].iter().flatten().any(|it| it.uid() != 0)
}

/// If this process is root, gives `file`, which it opened at `path`, to the owner and group of the
/// directory that contains it.
///
/// That user controls the directory, so only a direct entry changes hands: never the target of a
/// symbolic link, nor a file with another name elsewhere.
#[cfg(unix)]
pub(crate) fn inherit(file: &File, path: &Path) -> io::Result<()> {
    use std::os::unix::fs::{MetadataExt as _, fchown};

    use rustix::fs::{AtFlags, fstat, statat};

    const ROOT: u32 = 0;
    let (Some(parent), Some(name)) = (path.parent(), path.file_name()) else { return Ok(()) };
    if !rustix::process::geteuid().is_root() {
        return Ok(());
    }
    let parent = File::open(Path::new(".").join(parent))?;
    let (directory, own) = (parent.metadata()?, file.metadata()?);
    if directory.uid() == ROOT || own.uid() != ROOT {
        return Ok(());
    }
    let (entry, opened) = (statat(&parent, name, AtFlags::SYMLINK_NOFOLLOW)?, fstat(file)?);
    let is_entry = (entry.st_dev, entry.st_ino) == (opened.st_dev, opened.st_ino);
    if !is_entry || !(own.is_dir() || own.nlink() == 1) {
        return Ok(());
    }
    // Some containers and file systems do not let root change owners. The file is still usable.
    if let Err(error) = fchown(file, Some(directory.uid()), Some(directory.gid())) {
        tracing::warn!(
            path = %path.display(), %error,
            "cannot give the file to the owner of its directory; run the command as that user"
        );
    }
    Ok(())
}

/// Does nothing: there is no root user.
#[cfg(not(unix))]
pub(crate) fn inherit(_file: &File, _path: &Path) -> io::Result<()> {
    Ok(())
}

#[cfg(all(test, unix))]
mod tests {
    use std::fs;
    use std::os::unix::fs::{MetadataExt as _, chown, symlink};

    use crate::files::{create_private_directory, create_subdirectory, create_whole, private};

    const SERVICE: u32 = 65532;

    #[test]
    fn root_creates_files_for_the_directory_owner_and_gives_away_no_others() {
        let home = tempfile::tempdir().unwrap();
        let data = home.path().join("data");
        fs::create_dir(&data).unwrap();
        if chown(&data, Some(SERVICE), Some(SERVICE)).is_err() {
            return crate::skip::left_out("root");
        }
        let owner = |name: &str| fs::metadata(data.join(name)).map(|it| (it.uid(), it.gid()));
        let append = |name: &str| private().append(true).create(true).open(data.join(name));
        create_subdirectory(&data.join("a/b")).unwrap();
        create_whole(&data.join("a/b/whole"), b"new").unwrap();
        append("log").unwrap();
        for name in ["a", "a/b", "a/b/whole", "log"] {
            assert_eq!(owner(name).unwrap(), (SERVICE, SERVICE), "{name}");
        }

        create_private_directory(&data.join("own/node")).unwrap();
        create_whole(&data.join("own/node/identity"), b"new").unwrap();
        for name in ["own", "own/node", "own/node/identity"] {
            assert_eq!(owner(name).unwrap().0, 0, "{name}");
        }

        let outside = ["one", "other"].map(|name| home.path().join(name));
        outside.iter().for_each(|path| fs::write(path, "root's").unwrap());
        symlink(&outside[0], data.join("symbolic")).unwrap();
        fs::hard_link(&outside[1], data.join("hard")).unwrap();
        symlink(home.path(), data.join("directory")).unwrap();
        append("symbolic").unwrap_err();
        symlink(&outside[0], data.join("lock")).unwrap();
        crate::lock::Lock::check(&data).unwrap_err();
        crate::lock::Lock::take(&data).unwrap_err();
        assert_eq!(fs::read(&outside[0]).unwrap(), b"root's");
        for name in ["hard", "directory/one"] {
            append(name).unwrap();
            assert_eq!(owner(name).unwrap().0, 0, "{name}");
        }
    }
}
