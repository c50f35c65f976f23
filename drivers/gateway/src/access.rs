//! Admits relay clients by token, within the connection limits.

use std::collections::{BTreeMap, HashMap};
use std::fmt;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bitcraps_host::net::tcp::{ConnectionLimiter, ConnectionPermit};
use hyper::HeaderMap;
use hyper::header::HeaderValue;
use iroh::EndpointId;
use iroh_relay::server::{Access, AccessControl, ClientRequest, ConnectionId};
use subtle::ConstantTimeEq as _;
use tokio::sync::oneshot;

use crate::Limits;

/// The request header that identifies a connection to [`Admission::on_connect`]. The relay passes
/// on nothing else that the server can set.
const CONNECTION_HEADER: &str = "x-gateway-connection";

// These reasons are a released format: see "Gateway denials" in `protocol/docs/formats.md`.
const TIMED_OUT: &str = "the handshake timed out";
const FULL: &str = "the gateway has too many clients";
const ADDRESS_FULL: &str = "the gateway has too many clients from this address";
const WRONG_TOKEN: &str = "the access token is wrong or missing";

/// Resolves when an admitted client has disconnected.
pub(crate) type Disconnected = oneshot::Receiver<()>;

pub(crate) struct Admission {
    token: Option<String>,
    total: ConnectionLimiter,
    per_address: ConnectionLimiter,
    next_id: AtomicU64,
    max_pending: usize,
    pending: Mutex<BTreeMap<u64, Pending>>,
    clients: Mutex<HashMap<ConnectionId, Admitted>>,
}

struct Pending {
    peer: IpAddr,
    /// The client's own address, which behind a proxy may stay unknown.
    client: Option<IpAddr>,
    admit: oneshot::Sender<Disconnected>,
}

/// The connection permits of an admitted client, released when it disconnects.
struct Admitted {
    _total: ConnectionPermit,
    _per_address: Option<ConnectionPermit>,
    _connected: oneshot::Sender<()>,
}

/// A connection that has not been admitted to the relay yet.
pub(crate) struct Applicant {
    admission: Arc<Admission>,
    id: u64,
    pub(crate) peer: IpAddr,
}

impl Admission {
    pub(crate) fn new(token: Option<String>, limits: &Limits) -> Self {
        Self {
            token,
            total: ConnectionLimiter::new(limits.clients, limits.clients),
            per_address: ConnectionLimiter::new(limits.clients, limits.clients_per_address),
            next_id: AtomicU64::new(0),
            max_pending: limits.clients * 2,
            pending: Mutex::default(),
            clients: Mutex::default(),
        }
    }

    /// Registers a new connection. The receiver resolves on admission, and fails on eviction: when
    /// too many are pending, the oldest from the most crowded source makes room, so that strangers
    /// cannot lock clients out.
    pub(crate) fn register(
        self: &Arc<Self>,
        peer: IpAddr,
    ) -> (Applicant, oneshot::Receiver<Disconnected>) {
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        let (admit, admitted) = oneshot::channel();
        let mut pending = lock(&self.pending);
        if pending.len() >= self.max_pending {
            let mut counts = BTreeMap::<IpAddr, usize>::new();
            for connection in pending.values() {
                *counts.entry(network_of(connection.source())).or_default() += 1;
            }
            let sources = pending.iter().rev().map(|(&id, connection)| (id, connection.source()));
            if let Some((oldest, source)) =
                sources.max_by_key(|&(_, source)| counts[&network_of(source)])
            {
                tracing::warn!(%source, "too many connections; closing the oldest of this source");
                pending.remove(&oldest);
            }
        }
        pending.insert(id, Pending { peer, client: None, admit });
        (Applicant { admission: self.clone(), id, peer }, admitted)
    }

    /// A refused connection stays pending until it times out, so that the client gets the reason.
    fn admit(&self, request: &ClientRequest) -> Result<(), &'static str> {
        let header = request.headers().get(CONNECTION_HEADER);
        let id: u64 = header.and_then(|id| id.to_str().ok()?.parse().ok()).ok_or(TIMED_OUT)?;
        let mut pending = lock(&self.pending);
        let connection = pending.get(&id).ok_or(TIMED_OUT)?;
        let source = connection.source();
        if let Some(token) = &self.token {
            let given = request.auth_token().unwrap_or_default();
            if !bool::from(given.as_bytes().ct_eq(token.as_bytes())) {
                tracing::warn!(%source, "refused a client with a wrong or missing token");
                return Err(WRONG_TOKEN);
            }
        }
        let Some(total) = self.total.take(source) else {
            tracing::warn!(%source, "refused a client: see --clients");
            return Err(FULL);
        };
        let per_address = connection.client.and_then(|client| self.per_address.take(client));
        if connection.client.is_some() && per_address.is_none() {
            tracing::warn!(%source, "refused a client: see --clients-per-address");
            return Err(ADDRESS_FULL);
        }
        let (connected, disconnected) = oneshot::channel();
        let Pending { admit, .. } = pending.remove(&id).ok_or(TIMED_OUT)?;
        admit.send(disconnected).map_err(|_| TIMED_OUT)?;
        let admitted = Admitted { _total: total, _per_address: per_address, _connected: connected };
        lock(&self.clients).insert(request.connection_id(), admitted);
        Ok(())
    }
}

impl Pending {
    fn source(&self) -> IpAddr {
        self.client.unwrap_or(self.peer)
    }
}

/// Returns the addresses that one party probably controls: an IPv4 address, or an IPv6 /48 network.
fn network_of(address: IpAddr) -> IpAddr {
    match address {
        IpAddr::V4(_) => address,
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 80 << 80).into(),
    }
}

impl AccessControl for Admission {
    async fn on_connect(&self, request: &ClientRequest) -> Access {
        match self.admit(request) {
            Ok(()) => Access::Allow,
            Err(reason) => Access::Deny { reason: Some(reason.into()) },
        }
    }

    fn on_disconnect(&self, _: EndpointId, connection: ConnectionId) {
        lock(&self.clients).remove(&connection);
    }
}

impl fmt::Debug for Admission {
    /// Leaves out the token.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Admission").finish_non_exhaustive()
    }
}

impl Applicant {
    /// Marks a request as this connection's, replacing any value that the client sent, and notes
    /// the address of its `client`.
    pub(crate) fn mark(&self, headers: &mut HeaderMap, client: Option<IpAddr>) {
        if let Some(connection) = lock(&self.admission.pending).get_mut(&self.id) {
            connection.client = client;
        }
        headers.insert(CONNECTION_HEADER, HeaderValue::from(self.id));
    }
}

impl Drop for Applicant {
    fn drop(&mut self) {
        lock(&self.admission.pending).remove(&self.id);
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
