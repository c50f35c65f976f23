//! The state of the iroh transport that the core does not know: the connection to each gateway,
//! and whether each link is direct. The transport writes it, and the status and metrics read it.

use std::pin::Pin;
use std::sync::Weak;
use std::time::{Duration, Instant};

use bitcraps_api::gateway::{Gateway, IrohEndpoint, NodeKeys, RelayKey};
use bitcraps_api::{GatewayProblem, GatewayView};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::event::LinkId;
use bytes::Bytes;

use crate::sys::sync::{Mutex, StdArc, lock};

/// The time for which a passing problem is shown. A relay does not report the end of throttling.
const DEGRADED_FOR: Duration = Duration::from_secs(600);

/// A node's gateways and the routes of its iroh links. Empty if it has no gateway.
#[derive(Debug, Default)]
pub struct Gateways(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    keys: Option<NodeKeys>,
    gateways: Vec<(Gateway, GatewayView)>,
    degraded: SortedMap<Gateway, (GatewayProblem, Instant)>,
    routes: SortedMap<LinkId, Route>,
    validators: SortedSet<RelayKey>,
    refused: u64,
    /// Weak, because the service holds the node's handle.
    key_service: Option<Weak<dyn KeyService>>,
}

/// The API's side of a page's session for spare keys, which a transport carries through a gateway.
pub trait KeyService: Send + Sync {
    /// Signs a session's one-time keys with the node's identity. Returns `None` if the node keeps
    /// no spare keys.
    fn sign_session(&self, page: &[u8; 32], node: &[u8; 32]) -> Option<[u8; 64]>;

    /// Returns the JSON response to a request of the page with the relay key `page`.
    fn respond<'a>(
        &'a self,
        page: RelayKey,
        request: &'a [u8],
    ) -> Pin<Box<dyn Future<Output = Bytes> + Send + 'a>>;
}

/// The route of an iroh link.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Route {
    /// The peer's key, and the gateway at which the link was opened.
    pub endpoint: IrohEndpoint,
    /// Whether packets bypass the gateway.
    pub is_direct: bool,
}

impl State {
    fn degradation(&self, gateway: &Gateway) -> Option<&GatewayProblem> {
        let (problem, since) = self.degraded.get(gateway)?;
        (since.elapsed() < DEGRADED_FOR).then_some(problem)
    }
}

impl Gateways {
    /// Records that the node starts connecting to `gateways` under `keys`.
    pub fn start(&self, keys: NodeKeys, gateways: &[Gateway]) {
        let entry = |gateway: &Gateway| {
            let own = IrohEndpoint { key: keys.link, gateway: gateway.clone() };
            (gateway.clone(), GatewayView::new(&own))
        };
        let mut state = lock(&self.0);
        state.keys = Some(keys);
        state.gateways = gateways.iter().map(entry).collect();
    }

    /// Returns the node's own keys, if it has a gateway.
    pub fn keys(&self) -> Option<NodeKeys> {
        lock(&self.0).keys
    }

    /// Returns the gateways with their tokens, for tickets.
    pub fn with_tokens(&self) -> Vec<Gateway> {
        lock(&self.0).gateways.iter().map(|(gateway, _)| gateway.clone()).collect()
    }

    /// Returns the state of each gateway.
    pub fn views(&self) -> Vec<GatewayView> {
        let state = lock(&self.0);
        let view = |(gateway, view): &(Gateway, GatewayView)| {
            let mut view = view.clone();
            view.problem = view.problem.or_else(|| state.degradation(gateway).cloned());
            view
        };
        state.gateways.iter().map(view).collect()
    }

    /// Records whether the node is connected to `gateway`, and clears its problem.
    pub fn set_connected(&self, gateway: &Gateway, is_connected: bool) {
        self.update(gateway, is_connected, None);
        if is_connected {
            tracing::info!(%gateway, "connected to a gateway");
        }
    }

    /// Records why `gateway` cannot be used. Warns once per outage and kind of problem.
    pub fn fails(&self, gateway: &Gateway, problem: &GatewayProblem) {
        let before = self.update(gateway, false, Some(problem.clone()));
        if before.is_none_or(|before| before.kind != problem.kind) {
            let (reason, next) = (problem.reason.as_str(), problem.next.as_str());
            tracing::warn!(%gateway, reason, next, "cannot use a gateway; retrying");
        }
    }

    /// Records a problem of `gateway` that leaves the node connected, such as throttling. It is
    /// logged once, and shown for ten minutes.
    pub fn degrades(&self, gateway: &Gateway, problem: GatewayProblem) {
        let mut state = lock(&self.0);
        let is_new = state.degradation(gateway).is_none();
        state.degraded.insert(gateway.clone(), (problem.clone(), Instant::now()));
        drop(state);
        if is_new {
            let GatewayProblem { reason, next, .. } = problem;
            tracing::warn!(%gateway, reason, next, "a gateway is degraded");
        }
    }

    /// Updates a gateway's state, and returns its previous problem.
    fn update(
        &self,
        gateway: &Gateway,
        is_connected: bool,
        problem: Option<GatewayProblem>,
    ) -> Option<GatewayProblem> {
        let mut state = lock(&self.0);
        let (_, view) = state.gateways.iter_mut().find(|(known, _)| known.is_same(gateway))?;
        view.connected = is_connected;
        std::mem::replace(&mut view.problem, problem)
    }

    /// Whether a current validator has announced the link key `key`, in this or an earlier run.
    pub fn is_validator(&self, key: RelayKey) -> bool {
        lock(&self.0).validators.contains(&key)
    }

    pub(crate) fn set_validators(&self, keys: SortedSet<RelayKey>) {
        lock(&self.0).validators = keys;
    }

    /// Returns the service for pages' spare keys, if the node keeps any.
    pub fn key_service(&self) -> Option<StdArc<dyn KeyService>> {
        lock(&self.0).key_service.as_ref()?.upgrade()
    }

    pub(crate) fn set_key_service(&self, service: Weak<dyn KeyService>) {
        lock(&self.0).key_service = Some(service);
    }

    /// Counts an inbound connection that was refused because of a limit.
    pub fn count_refusal(&self) {
        lock(&self.0).refused += 1;
    }

    /// Returns the number of inbound connections that were refused because of a limit.
    pub fn refusals(&self) -> u64 {
        lock(&self.0).refused
    }

    /// Returns the route of `link`, if it is an open iroh link.
    pub fn route(&self, link: LinkId) -> Option<Route> {
        lock(&self.0).routes.get(&link).cloned()
    }

    pub(crate) fn set_route(&self, link: LinkId, route: Route) {
        lock(&self.0).routes.insert(link, route);
    }

    pub(crate) fn remove_route(&self, link: LinkId) {
        lock(&self.0).routes.remove(&link);
    }
}
