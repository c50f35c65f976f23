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

const TIMED_OUT: &str = "the handshake timed out";

/// Resolves when an admitted client has disconnected.
pub(crate) type Disconnected = oneshot::Receiver<()>;

pub(crate) struct Admission {
    token: Option<String>,
    limiter: ConnectionLimiter,
    next_id: AtomicU64,
    max_pending: usize,
    pending: Mutex<BTreeMap<u64, (IpAddr, oneshot::Sender<Disconnected>)>>,
    clients: Mutex<HashMap<ConnectionId, (ConnectionPermit, oneshot::Sender<()>)>>,
}

/// A connection that has not been admitted to the relay yet.
pub(crate) struct Applicant {
    admission: Arc<Admission>,
    id: u64,
}

impl Admission {
    pub(crate) fn new(token: Option<String>, limits: &Limits) -> Self {
        Self {
            token,
            limiter: ConnectionLimiter::new(limits.clients, limits.clients_per_address),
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
        source: IpAddr,
    ) -> (Applicant, oneshot::Receiver<Disconnected>) {
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        let (admit, admitted) = oneshot::channel();
        let mut pending = lock(&self.pending);
        if pending.len() >= self.max_pending {
            let mut counts = BTreeMap::<IpAddr, usize>::new();
            for (source, _) in pending.values() {
                *counts.entry(network_of(*source)).or_default() += 1;
            }
            let crowded = pending.iter().rev().max_by_key(|(_, it)| counts[&network_of(it.0)]);
            if let Some((&oldest, (source, _))) = crowded {
                tracing::warn!(%source, "too many connections; closing the oldest of this source");
                pending.remove(&oldest);
            }
        }
        pending.insert(id, (source, admit));
        (Applicant { admission: self.clone(), id }, admitted)
    }

    /// A refused connection stays pending until it times out, so that the client gets the reason.
    fn admit(&self, request: &ClientRequest) -> Result<(), &'static str> {
        let header = request.headers().get(CONNECTION_HEADER);
        let id: u64 = header.and_then(|id| id.to_str().ok()?.parse().ok()).ok_or(TIMED_OUT)?;
        let mut pending = lock(&self.pending);
        let source = pending.get(&id).ok_or(TIMED_OUT)?.0;
        if let Some(token) = &self.token {
            let given = request.auth_token().unwrap_or_default();
            if !bool::from(given.as_bytes().ct_eq(token.as_bytes())) {
                tracing::warn!(%source, "refused a client with a wrong or missing token");
                return Err("the access token is wrong or missing");
            }
        }
        let Some(permit) = self.limiter.take(source) else {
            tracing::warn!(%source, "refused a client: see --clients and --clients-per-address");
            return Err("the gateway has too many clients");
        };
        let (connected, disconnected) = oneshot::channel();
        let (_, admit) = pending.remove(&id).ok_or(TIMED_OUT)?;
        admit.send(disconnected).map_err(|_| TIMED_OUT)?;
        lock(&self.clients).insert(request.connection_id(), (permit, connected));
        Ok(())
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
    /// Marks a request as this connection's, replacing any value that the client sent.
    pub(crate) fn mark(&self, headers: &mut HeaderMap) {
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
