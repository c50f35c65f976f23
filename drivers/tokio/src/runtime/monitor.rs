//! Health and metrics on a listener of their own, which others may reach: supervisors, balancers and
//! Prometheus. It answers from before the node starts until it has stopped.

use std::io;
use std::net::SocketAddr;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};

use bitcraps_host::Handle;
use bitcraps_host::api::{Answer, monitor};
use futures_util::future::FutureExt as _;
use hyper::Request;
use hyper::body::Incoming;
use tokio::sync::watch;

use super::found;
use crate::api::{Listeners, carried};
use crate::tcp::Door;

/// The listener. Dropping it closes it.
pub(crate) struct Monitor {
    at: SocketAddr,
    node: Arc<OnceLock<Handle>>,
    /// Whether the node has its keys and reads its journal.
    has_keys: Arc<AtomicBool>,
    founding: found::Shown,
    _stop: watch::Sender<bool>,
    _listeners: Listeners,
}

impl Monitor {
    /// Listens on `at` for a node that is about to start.
    ///
    /// With `founds`, it also offers what others need to found a network with this node.
    pub(crate) fn start(at: SocketAddr, founds: bool) -> io::Result<Self> {
        let door = Door::open(at)?;
        let at = door.local_addr();
        let node = Arc::new(OnceLock::<Handle>::new());
        let (stop, stopped) = watch::channel(false);
        let witness = node.clone();
        let witness = move |accepted: &io::Result<()>| {
            if let Some(node) = witness.get() {
                node.services().accepts("monitor", accepted);
            }
        };
        let mut listeners = Listeners::new(stopped, Arc::new(witness));
        let has_keys = Arc::<AtomicBool>::default();
        let (examined, reads) = (node.clone(), has_keys.clone());
        let founding = found::Shown::default();
        let offered = founding.clone();
        let answers = move |request: Request<Incoming>, _| {
            let (method, path) = (request.method().as_str(), request.uri().path());
            if founds && (method, path) == ("GET", found::PATH) {
                let answer = carried(Answer::of(&found::answer(&offered)));
                return std::future::ready(Ok(answer)).boxed();
            }
            let begins = if reads.load(Relaxed) { "starting" } else { "initializing" };
            let answer = carried(monitor(method, path, examined.get().ok_or(begins)));
            std::future::ready(Ok(answer)).boxed()
        };
        listeners.serve_tcp(door, Arc::new(answers));
        Ok(Self { at, node, has_keys, founding, _stop: stop, _listeners: listeners })
    }

    /// What it offers to others that found a network with this node.
    pub(crate) fn founding(&self) -> &found::Shown {
        &self.founding
    }

    /// The node has its keys, and reads its journal.
    pub(crate) fn has_keys(&self) -> Arc<AtomicBool> {
        self.has_keys.clone()
    }

    /// The node has started.
    pub(crate) fn has_started(&self, node: &Handle) {
        // It starts once.
        let _ = self.node.set(node.clone());
    }

    pub(crate) fn local_addr(&self) -> SocketAddr {
        self.at
    }
}
