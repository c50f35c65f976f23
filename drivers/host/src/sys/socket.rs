//! The Unix socket of the API, in a data directory whose path may be of any length.
//!
//! A Unix socket address holds about 100 bytes. A longer path is reached through a short symbolic
//! link to its directory, which is needed only during `bind` or `connect`. The link is in the
//! temporary directory, or in `/tmp` if that is itself too long.

use std::io;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::os::unix::net::UnixListener;
use std::path::{Path, PathBuf};

use bitcraps_store::access;
use bitcraps_store::files::ignore_missing;

/// The maximum socket path length on all systems: 103 bytes on macOS, 107 on Linux.
const PATH_BYTES: usize = 103;

/// A path to a socket that fits a socket address. Dropping it removes its symbolic link, if any.
#[derive(Debug)]
pub struct ShortPath {
    path: PathBuf,
    link: Option<PathBuf>,
}

impl ShortPath {
    /// Returns a short path to `socket`.
    ///
    /// # Errors
    ///
    /// Fails if a symbolic link cannot be created in the temporary directory.
    pub fn to(socket: &Path) -> io::Result<Self> {
        Self::through(&std::env::temp_dir(), socket)
    }

    fn through(temporary: &Path, socket: &Path) -> io::Result<Self> {
        let (Some(directory), Some(name)) = (socket.parent(), socket.file_name()) else {
            return Ok(Self { path: socket.to_owned(), link: None });
        };
        if socket.as_os_str().len() <= PATH_BYTES {
            return Ok(Self { path: socket.to_owned(), link: None });
        }
        let mut random = [0; 8];
        getrandom::fill(&mut random).map_err(io::Error::other)?;
        let link = format!("bitcraps-{}", bitcraps_api::hex(&random));
        let fits = temporary.join(&link).join(name).as_os_str().len() <= PATH_BYTES;
        let link = if fits { temporary } else { Path::new("/tmp") }.join(link);
        // Fails if the name exists, so another user cannot redirect this process.
        symlink(std::path::absolute(directory)?, &link)?;
        Ok(Self { path: link.join(name), link: Some(link) })
    }
}

impl AsRef<Path> for ShortPath {
    fn as_ref(&self) -> &Path {
        &self.path
    }
}

impl Drop for ShortPath {
    fn drop(&mut self) {
        if let Some(link) = &self.link {
            // A leftover link is harmless: it grants no access.
            drop(std::fs::remove_file(link));
        }
    }
}

/// Fails if [`listen`] could not create a socket at `path`. It changes nothing.
pub fn check_socket(path: &Path) -> io::Result<()> {
    access::replaceable(&path.with_extension("new"))?;
    access::replaceable(path)
}

/// Creates the API's socket at `path`, in non-blocking mode. Replaces the socket of an earlier
/// process, so the caller must hold the data directory's lock.
pub fn listen(path: &Path) -> io::Result<UnixListener> {
    // Created under another name, so that nobody can connect before the permissions are set.
    let fresh = path.with_extension("new");
    ignore_missing(std::fs::remove_file(&fresh))?;
    let listener = UnixListener::bind(ShortPath::to(&fresh)?)?;
    listener.set_nonblocking(true)?;
    std::fs::set_permissions(&fresh, std::fs::Permissions::from_mode(0o600))?;
    std::fs::rename(&fresh, path)?;
    Ok(listener)
}

#[cfg(test)]
mod tests {
    use std::os::unix::net::UnixStream;

    use super::*;

    #[test]
    fn a_socket_can_be_used_however_long_its_path_is() {
        let directory = tempfile::tempdir().unwrap();
        for length in [1, 80, 90, 100, 110, 250] {
            let deep = directory.path().join("d".repeat(length)).join("e".repeat(length));
            std::fs::create_dir_all(&deep).unwrap();
            let path = deep.join("api.sock");
            let listener = listen(&path).unwrap();
            let short = ShortPath::to(&path).unwrap();
            let stream = UnixStream::connect(&short).unwrap();
            let link = short.link.clone();
            drop(short);
            assert!(link.is_none_or(|link| link.symlink_metadata().is_err()), "{length}");
            // On macOS, a stream has no peer address once its peer has closed.
            let accepted = listener.accept();
            assert!(accepted.is_ok() && stream.peer_addr().is_ok(), "{length}");
        }
    }

    #[test]
    fn a_socket_can_be_used_however_long_the_temporary_directory_is() {
        let directory = tempfile::tempdir().unwrap();
        let long = directory.path().join("t".repeat(PATH_BYTES));
        std::fs::create_dir(&long).unwrap();
        let path = long.join("api.sock");
        UnixListener::bind(ShortPath::through(&long, &path).unwrap()).unwrap();
        assert!(path.exists());
    }
}
