//! Starts a node's web listener, and keeps the page's URL current when the machine's address
//! changes.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use bitcraps_host::Links;
use bitcraps_host::api::Service;
use bitcraps_host::config::Settings;
use bitcraps_host::launch::Launched;
use bitcraps_host::net::tcp::{Addresses, Limits};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::RunError;
use crate::sys::NetworkChanges;
use crate::task::blocking;
use crate::web::{Web, WebConfig};

/// The minimum interval between two checks of the machine's address.
const ADDRESS_POLL_INTERVAL: Duration = Duration::from_secs(2);

pub(super) struct WebServer {
    pub(super) web: Web,
    /// The page's URL at startup.
    pub(super) url: String,
    /// Signals each new URL.
    pub(super) moves: watch::Receiver<()>,
    /// Aborted on drop.
    _follower: JoinSet<()>,
}

impl WebServer {
    pub(super) fn start(
        config: &Settings,
        launched: &Launched,
        service: &Arc<Service>,
        limits: Limits,
    ) -> Result<Option<Self>, RunError> {
        let Some(at) = config.web.value else { return Ok(None) };
        let addresses = Addresses::prepare(config, &launched.home)?;
        service.keeps_key_copies(launched.home.directory(), &launched.keypair);
        service.serves_key_copies_at_gateways();
        let own = config.web_url.value.clone();
        let is_proxied = own.is_some();
        let can_move = !is_proxied && addresses.page_follows_machine(at);
        let url = |at| own.clone().unwrap_or_else(|| addresses.page(at));
        // The listener accepts its page at any IP address. It must not also trust the origin of
        // the first one, which may pass to another machine.
        let trusted = if can_move { (Ipv4Addr::LOCALHOST, at.port()).into() } else { at };
        let options = WebConfig { at, url: url(trusted), is_proxied, limits };
        let links = launched.host.handle().links();
        let (routes, proxies) = (Some(service.clone()), config.trusted_proxies.value.clone());
        let (genesis, status) = (&launched.genesis, launched.host.handle().status());
        let is_private = status.private.is_some();
        let web = Web::with_service(links.clone(), genesis, is_private, options, routes, proxies);
        let web = web.map_err(|source| RunError::Listen { at, source })?;
        // Use the actual port, in case port 0 was requested.
        let at = web.local_addr();
        let url = url(at);
        links.listeners().opened(at);
        Web::announce(&links, &url);
        service.serves_page_at(url.clone());
        service.listens_for_pages_on(at);
        let mut follower = JoinSet::new();
        let (moved, moves) = watch::channel(());
        if can_move {
            let addresses = Arc::new(addresses);
            follower.spawn(follow(addresses, at, url.clone(), service.clone(), links, moved));
        }
        Ok(Some(Self { web, url, moves, _follower: follower }))
    }
}

/// Reports each new URL of the page on `at` to the API and the node's directory.
async fn follow(
    addresses: Arc<Addresses>,
    at: SocketAddr,
    mut url: String,
    service: Arc<Service>,
    links: Links,
    moved: watch::Sender<()>,
) {
    let mut changes = NetworkChanges::subscribe();
    loop {
        let addresses = addresses.clone();
        let current = blocking(move || addresses.page(at)).await;
        if current != url {
            url = current;
            tracing::info!(url, "the page has a new address");
            Web::announce(&links, &url);
            service.moves_page_to(url.clone());
            moved.send_replace(());
        }
        sleep(ADDRESS_POLL_INTERVAL).await;
        changes.next().await;
    }
}
