//! The API's Unix socket.

use std::io;
use std::path::Path;

use bitcraps_host::api::ShortPath;
pub(crate) use bitcraps_host::api::check_socket;
use tokio::net::{UnixListener, UnixStream};

/// Accepts connections from the owner of the data directory.
pub(crate) struct LocalListener(UnixListener);

impl LocalListener {
    /// Listens at `path`. The caller must hold the data directory's lock.
    pub(crate) fn open(path: &Path) -> io::Result<Self> {
        bitcraps_host::api::listen(path).and_then(UnixListener::from_std).map(Self)
    }

    /// Cancel-safe.
    pub(crate) async fn accept(&mut self) -> io::Result<UnixStream> {
        Ok(self.0.accept().await?.0)
    }
}

/// Connects to the API at `path`.
pub async fn connect(path: &Path) -> io::Result<UnixStream> {
    let short = ShortPath::to(path)?;
    UnixStream::connect(&short).await
}
