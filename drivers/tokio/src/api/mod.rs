//! The local HTTP API of a node, and the types of its requests and answers.
//!
//! It is served on a Unix socket in the data directory, which only its owner can open, and if
//! configured on a loopback address, for clients that send the token in [`TOKEN_NAME`].
//! [`bitcraps_host::api`] decides what is answered.

mod guard;
mod listen;
mod plugin;
mod serve;

use std::fs::DirBuilder;
use std::io;
use std::net::SocketAddr;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bitcraps_host::Handle;
use bitcraps_host::api::route::CONNECTIONS;
pub use bitcraps_host::api::{
    AccountView, AwayView, BanView, BetView, BlockView, BlocksView, ChatRequest, ChatView,
    CheckView, ClosedView, Code, ConditionView, DecidedView, DiceKeyView, DiceView, EntryView,
    EventView, Failure, FailureBody, HandLine, HeaderView, HealthView, HistoryQuery, HistoryView,
    IdempotencyKey, InvitationRequest, InvitationView, LedgerView, LineView, LinesView, MemberView,
    NewKeyRequest, NewKeyView, OddsView, OperationRequest, Path, PeerView, PendingKeyView,
    PlayedView, PlayerView, PrivateView, ReceiptView, RelayView, ResultView, RolledView,
    RotationRequest, RotationView, SeatView, SessionView, Share, SnapshotView, StandingView,
    StatusView, SupplyView, TableSummary, TableView, TransactionRequest, TransactionState,
    TransactionView, UnreachableView,
};
use bitcraps_host::api::{Guest, Hub, SOCKET_NAME, Service};
use bitcraps_host::audit::Auditor;
use tokio::net::UnixListener;
use tokio::sync::watch;
use tokio::time::sleep;

pub(crate) use self::guard::host_name;
pub(crate) use self::listen::Listeners;
use self::serve::Server;
pub(crate) use self::serve::carried;
use self::plugin::Visitor;
use crate::tcp::Door;

/// The name of the file with the TCP token in the data directory.
pub const TOKEN_NAME: &str = "api.token";

/// What [`Api::start`] needs besides the node.
pub struct ApiOptions {
    /// The data directory: it holds the socket, the token and the record of tickets.
    pub data_dir: PathBuf,
    /// A loopback address on which to serve the API too.
    pub tcp: Option<SocketAddr>,
    /// The addresses at which others can reach this node; they go into tickets.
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
}

/// Why the API cannot be served.
#[derive(Debug, thiserror::Error)]
pub enum ApiError {
    /// The socket or the token could not be made.
    #[error("cannot serve the API at {at}: {source}")]
    Io {
        /// The path or the address.
        at: String,
        /// The operating system's error.
        source: io::Error,
    },
    /// The address is not a loopback address: others on the network could reach it.
    #[error("the API is served on loopback addresses only, not on {0}")]
    NotLoopback(SocketAddr),
}

/// The most streams, and the most long waits, of a plugin.
const GUEST_CONNECTIONS: usize = 8;
/// How often the node's state is looked at, for those who watch it.
const LOOK_EVERY: Duration = Duration::from_secs(1);

impl Api {
    /// Serves the API of the node behind `handle`. Replaces a socket that an earlier process left
    /// behind: the caller holds the data directory's lock.
    pub async fn start(handle: Handle, options: ApiOptions) -> Result<Self, ApiError> {
        let ApiOptions { data_dir, tcp: wanted, hints, auditor } = options;
        let service = Arc::new(Service::new(handle.clone(), &data_dir, hints, auditor));
        let (stop, stopped) = watch::channel(false);
        let witness = handle.clone();
        let witness = Arc::new(move |accepted: &_| witness.services().accepts("api", accepted));
        let mut listeners = Listeners::new(stopped, witness);

        let path = data_dir.join(SOCKET_NAME);
        let at = |source| ApiError::Io { at: path.display().to_string(), source };
        let socket = bitcraps_host::api::listen(&path).and_then(UnixListener::from_std);
        let server = Server { service: Arc::clone(&service), token: None, visitor: None };
        listeners.serve_unix(socket.map_err(at)?, server.clone().answers(), CONNECTIONS);

        let mut tcp = None;
        if let Some(address) = wanted {
            if !address.ip().is_loopback() {
                return Err(ApiError::NotLoopback(address));
            }
            let at = |source| ApiError::Io { at: address.to_string(), source };
            let token = guard::token(&data_dir.join(TOKEN_NAME)).map_err(at)?;
            let door = Door::open(address).map_err(at)?;
            tcp = Some(door.local_addr());
            let token = Some(Arc::from(token));
            listeners.serve_tcp(door, Server { token, ..server }.answers());
        }
        let looking = Arc::clone(&service);
        listeners.spawn(async move {
            loop {
                looking.look();
                sleep(LOOK_EVERY).await;
            }
        });
        Ok(Self { service, tcp, stop, listeners })
    }

    /// The TCP address on which it is served, if any.
    pub fn tcp_addr(&self) -> Option<SocketAddr> {
        self.tcp
    }

    /// Follows outcomes and events.
    pub(crate) fn hub(&self) -> &Hub {
        self.service.hub()
    }

    /// What answers the requests.
    pub(crate) fn service(&self) -> &Arc<Service> {
        &self.service
    }

    /// Serves a program with some rights only, on a socket in `directory`.
    pub(crate) fn serve_guest(
        &mut self,
        guest: &Arc<Guest>,
        directory: &std::path::Path,
    ) -> Result<(), ApiError> {
        let path = directory.join(SOCKET_NAME);
        let at = |source| ApiError::Io { at: path.display().to_string(), source };
        DirBuilder::new().recursive(true).mode(0o700).create(directory).map_err(at)?;
        let socket = bitcraps_host::api::listen(&path).and_then(UnixListener::from_std);
        let visitor = Arc::new(Visitor::new(guest.clone()));
        let service = Arc::clone(&self.service);
        let server = Server { service, token: None, visitor: Some(visitor) };
        self.listeners.serve_unix(socket.map_err(at)?, server.answers(), GUEST_CONNECTIONS);
        Ok(())
    }

    /// The node's player may own so many open tables.
    pub(crate) fn limits_games(&self, most: usize) {
        self.service.limits_games(most);
    }

    /// The node also serves the page for browsers, which others find at `url`.
    pub(crate) fn serves_page_at(&self, url: String) {
        self.service.serves_page_at(url);
    }

    /// Ends all streams, gives requests a moment to finish, and closes the sockets.
    pub async fn stop(self) {
        self.service.end();
        self.stop.send_replace(true);
        self.listeners.finish().await;
    }
}
