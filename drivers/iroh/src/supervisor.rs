//! Keeps a node connected to one gateway, and reports why it is not.
//!
//! iroh reconnects by itself, but its backoff grows to half a minute and cannot be reset. So the
//! supervisor probes a lost gateway, and binds a new socket if the gateway is back before iroh is.
//! The old socket keeps its direct links, and takes over again unless it has none and the new one
//! is in use.

use std::mem::replace;
use std::sync::Arc;
use std::time::Duration;

use bitcraps_api::GatewayProblem;
use bitcraps_api::gateway::Gateway;
use bitcraps_host::Links;
use futures_util::future::OptionFuture;
use iroh::SecretKey;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use crate::client::Client;
use crate::problem::{no_connection, retry_delay};
use crate::socket::Socket;
use crate::transport::Acceptor;

/// The time that iroh gets to connect by itself, before a probe and after a successful one.
const HEAD_START: Duration = Duration::from_millis(500);
/// The interval between probes of an unreachable gateway, and of one that answers but is unusable.
/// It grows while the gateway refuses this node.
const RETRY_UNREACHABLE: Duration = Duration::from_secs(1);
const RETRY_UNUSABLE: Duration = Duration::from_secs(5);
/// The interval for a gateway that has never connected, once that much time has passed. A ticket
/// can name any host.
const RETRY_UNPROVEN: Duration = Duration::from_secs(60);
/// The time for a new socket to come online. Without UDP, iroh first probes for 3 s.
const ONLINE_TIMEOUT: Duration = Duration::from_secs(10);

/// The current socket of a gateway.
#[derive(Clone)]
pub(crate) struct Uplink {
    pub(crate) socket: Arc<Socket>,
    /// Whether the socket is offline and a probe has failed.
    pub(crate) is_down: bool,
}

/// The task of one gateway.
pub(crate) struct Supervisor {
    pub(crate) client: Client,
    pub(crate) gateway: Gateway,
    pub(crate) key: SecretKey,
    pub(crate) is_relay_only: bool,
    pub(crate) links: Links,
    pub(crate) acceptor: Acceptor,
    pub(crate) uplink: watch::Sender<Uplink>,
}

impl Supervisor {
    /// Runs until it is cancelled.
    pub(crate) async fn run(self) {
        let mut tasks = JoinSet::new();
        let mut current = self.uplink.borrow().socket.clone();
        tasks.spawn(self.acceptor.clone().run(current.clone(), self.uplink.subscribe()));
        // A replaced socket that had streams. It is kept until it is back at the gateway.
        let mut former: Option<Arc<Socket>> = None;
        let mut slows_at = Some(Instant::now() + RETRY_UNPROVEN);
        loop {
            let replacement = tokio::select! {
                replacement = self.follow(&current, slows_at.take()) => Some(Arc::new(replacement)),
                Some(()) = OptionFuture::from(former.as_ref().map(|it| it.until_online(true))) => None,
            };
            // Two sockets cannot share a key at a gateway. Prefer the one whose streams are in use,
            // and never let a gateway cost the older one its direct links.
            let (kept, closed) = match former.take() {
                Some(former) if current.is_idle() || former.has_direct_stream() => {
                    (former, Some(current))
                }
                former => (current, former),
            };
            let mut closed = Vec::from_iter(closed);
            current = match replacement {
                Some(new) => {
                    tasks.spawn(self.acceptor.clone().run(new.clone(), self.uplink.subscribe()));
                    match kept.is_idle() {
                        true => closed.push(kept),
                        false => former = Some(kept),
                    }
                    new
                }
                None => kept,
            };
            self.uplink.send_modify(|uplink| uplink.socket = current.clone());
            for socket in closed {
                tasks.spawn(async move { socket.endpoint.close().await });
            }
            while tasks.try_join_next().is_some() {}
        }
    }

    /// Reports the state of `socket` until another one has come online in its place. Probes
    /// become rare at `slows_at`, unless the socket has been online by then.
    async fn follow(&self, socket: &Socket, mut slows_at: Option<Instant>) -> Socket {
        loop {
            tokio::select! {
                biased;
                () = socket.until_online(true) => {}
                replacement = self.recover(slows_at) => return replacement,
            }
            slows_at = None;
            self.uplink.send_modify(|uplink| uplink.is_down = false);
            self.links.gateways().set_connected(&self.gateway, true);
            socket.until_online(false).await;
            self.links.gateways().set_connected(&self.gateway, false);
        }
    }

    /// Waits until the gateway is usable, and returns a new socket that is online.
    async fn recover(&self, slows_at: Option<Instant>) -> Socket {
        sleep(HEAD_START).await;
        // A new socket has no backoff to wait out, and a second one would only displace it.
        let mut head_start = if slows_at.is_some() { ONLINE_TIMEOUT } else { HEAD_START };
        let mut retry = Duration::ZERO;
        loop {
            let problem = match self.reconnect(replace(&mut head_start, HEAD_START)).await {
                Ok(socket) => return socket,
                Err(problem) => problem,
            };
            self.uplink.send_modify(|uplink| uplink.is_down = true);
            self.links.gateways().fails(&self.gateway, &problem);
            let is_unreachable = matches!(problem.kind.as_str(), "name" | "connection");
            let usual = if is_unreachable { RETRY_UNREACHABLE } else { RETRY_UNUSABLE };
            retry = retry_delay(&problem, &self.gateway, retry, usual);
            let is_slow = slows_at.is_some_and(|at| at <= Instant::now());
            sleep(if is_slow { RETRY_UNPROVEN } else { retry }).await;
        }
    }

    async fn reconnect(&self, head_start: Duration) -> Result<Socket, GatewayProblem> {
        self.client.check(&self.gateway).await?;
        sleep(head_start).await;
        let socket =
            Socket::bind(&self.client, &self.gateway, self.key.clone(), self.is_relay_only);
        let socket = socket.await.map_err(|error| no_connection(&error.to_string(), None))?;
        timeout(ONLINE_TIMEOUT, socket.until_online(true)).await.map_err(|_| {
            let next = "check that any proxy in front of the gateway passes /ping and /relay";
            GatewayProblem::new(
                "protocol",
                "it admits clients, but iroh cannot use it".into(),
                next,
            )
        })?;
        Ok(socket)
    }
}
