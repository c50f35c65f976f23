//! A separate listener for health checks and metrics, for supervisors, load balancers and
//! Prometheus. It responds from before the node starts until after it stops.

use std::io;
use std::net::SocketAddr;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};

use bitcraps_host::Handle;
use bitcraps_host::api::{Answer, monitor, unexpected_body};
use futures_util::future::FutureExt as _;
use hyper::Request;
use hyper::body::{Body as _, Incoming};
use tokio::sync::watch;

use super::found;
use crate::api::{Listeners, carried, check_plain};
use crate::tcp::RebindingListener;

/// The monitor listener, which closes on drop.
pub(crate) struct Monitor {
    pub(super) at: SocketAddr,
    node: Arc<OnceLock<Handle>>,
    /// Whether the node has loaded its keys and is replaying its journal.
    pub(super) has_keys: Arc<AtomicBool>,
    /// The offer published to the other founders.
    pub(super) founding: found::SharedOffer,
    _stop: watch::Sender<bool>,
    _listeners: Listeners,
}

impl Monitor {
    /// Listens on `at` for a node that is about to start.
    ///
    /// With `founds`, it also publishes this node's offer for bootstrapping a network.
    pub(crate) fn start(at: SocketAddr, founds: bool) -> io::Result<Self> {
        let listener = RebindingListener::open(at)?;
        let at = listener.local_addr();
        let node = Arc::new(OnceLock::<Handle>::new());
        let (stop, stopped) = watch::channel(false);
        let on_accept = node.clone();
        let on_accept = move |accepted: &io::Result<()>| {
            if let Some(node) = on_accept.get() {
                node.services().accepts("monitor", accepted);
            }
        };
        let mut listeners = Listeners::new(stopped, Arc::new(on_accept));
        let has_keys = Arc::<AtomicBool>::default();
        let (examined, reads) = (node.clone(), has_keys.clone());
        let founding = found::SharedOffer::default();
        let offered = founding.clone();
        let answers = move |request: Request<Incoming>, _| {
            let (method, path) = (request.method().as_str(), request.uri().path());
            if founds && (method, path) == ("GET", found::PATH) {
                let answer = carried(Answer::of(&found::answer(&offered)));
                return std::future::ready(Ok(answer)).boxed();
            }
            let phase = if reads.load(Relaxed) { "starting" } else { "initializing" };
            let answer = match check_plain(&request) {
                Err(error) => error.into(),
                Ok(()) if method == "GET" && !request.body().is_end_stream() => {
                    unexpected_body().into()
                }
                Ok(()) => monitor(method, path, examined.get().ok_or(phase)),
            };
            std::future::ready(Ok(carried(answer))).boxed()
        };
        listeners.serve_tcp(listener, Arc::new(answers));
        Ok(Self { at, node, has_keys, founding, _stop: stop, _listeners: listeners })
    }

    /// Attaches the node once it has started.
    pub(crate) fn has_started(&self, node: &Handle) {
        // Called only once.
        let _ = self.node.set(node.clone());
    }
}
