//! The local HTTP API of a node.
//!
//! The API is served on a Unix socket in the data directory, which only its owner can open, and
//! optionally on a loopback address, where clients must send the token in [`TOKEN_NAME`].
//! [`bitcraps_host::api`] handles the requests.

mod guard;
mod listen;
mod plugin;
mod serve;

use std::convert::Infallible;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;
use std::{io, thread};

use bitcraps_host::Handle;
use bitcraps_host::api::route::CONNECTIONS;
use bitcraps_host::api::{Guest, SOCKET_NAME, Service};
use bitcraps_host::observe::audit::Auditor;
use bitcraps_store::data_dir::{DataDir, write_whole};
use tokio::sync::watch;

pub(crate) use self::guard::{host_name, is_loopback};
pub(crate) use self::listen::Listeners;
use self::plugin::ThrottledPlugin;
use self::serve::Server;
pub(crate) use self::serve::{carried, check_plain, read_body};
use crate::sys::LocalListener;
use crate::tcp::RebindingListener;

/// The name of the file with the TCP token in the data directory.
pub const TOKEN_NAME: &str = "api.token";
/// The name of the file with the token that only reads `GET /v1/events` over TCP.
pub const EVENTS_TOKEN_NAME: &str = "events.token";

/// Options for [`Api::start`].
pub struct ApiOptions {
    /// The data directory: it holds the socket, the token and the record of tickets.
    pub data_dir: PathBuf,
    /// An additional loopback address to listen on.
    pub tcp: Option<SocketAddr>,
    /// The node's advertised addresses, for tickets.
    pub hints: Vec<String>,
    /// The audit log, which records refused requests.
    pub auditor: Auditor,
}

/// The API of one running node.
pub struct Api {
    service: Arc<Service>,
    tcp: Option<SocketAddr>,
    stop: watch::Sender<bool>,
    listeners: Listeners,
    /// Dropping it ends the thread of [`watch_life`].
    _life: mpsc::Sender<Infallible>,
}

/// An error while starting the API.
#[derive(Debug, thiserror::Error)]
pub enum ApiError {
    /// The socket or the token file could not be created.
    #[error("cannot serve the API at {at}: {source}")]
    Io {
        /// The path or the address.
        at: String,
        /// The operating system's error.
        source: io::Error,
    },
    /// The address is not a loopback address, so other hosts could reach the API.
    #[error("the API is served on loopback addresses only, not on {0}")]
    NotLoopback(SocketAddr),
}

/// The maximum number of streams, and of long waits, per plugin.
const GUEST_CONNECTIONS: usize = 8;
/// The interval at which the lifecycle state is polled for `GET /v1/life`.
const LIFE_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Fails if the API cannot be served on `tcp` because of the address or the token files. It
/// changes nothing.
pub(crate) fn check_tcp(
    data_dir: &std::path::Path,
    tcp: Option<SocketAddr>,
) -> Result<(), ApiError> {
    let Some(address) = tcp else { return Ok(()) };
    if !address.ip().is_loopback() {
        return Err(ApiError::NotLoopback(address));
    }
    let path = data_dir.join(TOKEN_NAME);
    if path.symlink_metadata().is_ok() {
        let at = |source| ApiError::Io { at: path.display().to_string(), source };
        guard::token(&path).map_err(at)?;
    }
    // Every start replaces this file, whatever it contains.
    DataDir::new(data_dir)
        .check_write(EVENTS_TOKEN_NAME)
        .map_err(|error| ApiError::Io { at: address.to_string(), source: io::Error::other(error) })
}

impl Api {
    /// Serves the API of the node behind `handle`. Replaces a stale socket, so the caller must
    /// hold the data directory's lock.
    pub async fn start(handle: Handle, options: ApiOptions) -> Result<Self, ApiError> {
        let ApiOptions { data_dir, tcp: configured, hints, auditor } = options;
        let service = Arc::new(Service::new(handle.clone(), &data_dir, hints, auditor));
        let (stop, stopped) = watch::channel(false);
        let observer = handle.clone();
        let on_accept = Arc::new(move |accepted: &_| observer.services().accepts("api", accepted));
        let mut listeners = Listeners::new(stopped, on_accept);

        let path = data_dir.join(SOCKET_NAME);
        let at = |source| ApiError::Io { at: path.display().to_string(), source };
        let socket = LocalListener::open(&path);
        let server = Server { service: Arc::clone(&service), token: None, plugin: None };
        listeners.serve_local(socket.map_err(at)?, server.clone().into_handler(), CONNECTIONS);

        let mut tcp = None;
        if let Some(address) = configured {
            check_tcp(&data_dir, configured)?;
            let at = |source| ApiError::Io { at: address.to_string(), source };
            let token = guard::token(&data_dir.join(TOKEN_NAME)).map_err(at)?;
            let reader = guard::events_token(&token);
            write_whole(&data_dir.join(EVENTS_TOKEN_NAME), reader.as_bytes())
                .map_err(|error| at(io::Error::other(error)))?;
            let listener = RebindingListener::open(address).map_err(at)?;
            tcp = Some(listener.local_addr());
            let token = Some(Arc::from(token));
            listeners.serve_tcp(listener, Server { token, ..server }.into_handler());
        }
        let life = watch_life(&service).map_err(at)?;
        Ok(Self { service, tcp, stop, listeners, _life: life })
    }

    /// Returns the TCP address of the API, if any.
    pub fn tcp_addr(&self) -> Option<SocketAddr> {
        self.tcp
    }

    pub(crate) fn service(&self) -> &Arc<Service> {
        &self.service
    }

    /// Serves a plugin with restricted rights on a socket in `directory`.
    pub(crate) fn serve_guest(
        &mut self,
        guest: &Arc<Guest>,
        directory: &std::path::Path,
    ) -> Result<(), ApiError> {
        let path = directory.join(SOCKET_NAME);
        let at = |source| ApiError::Io { at: path.display().to_string(), source };
        bitcraps_store::files::create_subdirectory(directory).map_err(at)?;
        let socket = LocalListener::open(&path);
        let plugin = Arc::new(ThrottledPlugin::new(guest.clone()));
        let service = Arc::clone(&self.service);
        let server = Server { service, token: None, plugin: Some(plugin) };
        self.listeners.serve_local(socket.map_err(at)?, server.into_handler(), GUEST_CONNECTIONS);
        Ok(())
    }

    /// Ends all streams, gives open requests a grace period, and closes the sockets.
    pub async fn stop(self) {
        self.service.end();
        self.stop.send_replace(true);
        self.listeners.finish().await;
    }
}

/// Calls [`Service::look`] until the result is dropped. It has a thread, because a timer of tokio
/// takes three wake-ups, and because it must also report that the node's thread hangs.
fn watch_life(service: &Arc<Service>) -> io::Result<mpsc::Sender<Infallible>> {
    service.look();
    let (stop, stopped) = mpsc::channel();
    let service = Arc::downgrade(service);
    let watch = move || {
        while stopped.recv_timeout(LIFE_POLL_INTERVAL) == Err(RecvTimeoutError::Timeout)
            && let Some(service) = service.upgrade()
        {
            service.look();
        }
    };
    thread::Builder::new().name("bitcraps-life".to_owned()).spawn(watch)?;
    Ok(stop)
}
