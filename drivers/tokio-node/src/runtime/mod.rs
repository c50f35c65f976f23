//! An embeddable node: [`Running`] starts and stops the node of a data directory together with its
//! links, local API, LAN discovery and backups.

mod address_changes;
mod found;
mod monitor;
mod preflight;
mod web_server;

use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};
use std::{io, thread};

pub use bitcraps_api::group::{ClaimReport, ClaimState};
use bitcraps_api::ticket::Ticket;
use bitcraps_host::config::Settings;
pub use bitcraps_host::launch::LaunchError;
use bitcraps_host::launch::Launched;
pub use bitcraps_host::launch::group::GroupClaim;
use bitcraps_host::launch::preflight::Purpose;
use bitcraps_host::launch::redeem::redeem_ticket;
pub use bitcraps_host::launch::redeem::{Claim, ClaimError};
use bitcraps_host::net::lan::Lan;
use bitcraps_host::net::tcp::{Addresses, Limits, TcpConfig, public_address};
use bitcraps_host::net::via::Via;
use bitcraps_host::observe::audit::Auditor;
pub use bitcraps_host::{Exit, FailureKind, Handle};
use bitcraps_host::{Host, RelayOptions};
use bitcraps_protocol::identity::{Address, Keypair};
pub use bitcraps_store::Identity;
use bitcraps_store::data_dir::{DataDir, DataDirError};
pub use bitcraps_store::identity::Passphrase;
use bitcraps_store::role::Role;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;

#[doc(hidden)]
pub use self::address_changes::AddressChanges;
use self::found::found;
use self::monitor::Monitor;
pub use self::preflight::check_start;
use self::web_server::WebServer;
use crate::api::{Api, ApiError, ApiOptions};
use crate::backup::target::TargetError;
use crate::backup::watch::watch_target;
use crate::backup::{Backups, Source};
use crate::internet;
use crate::internet::{Internet, InternetConfig, InternetError};
use crate::plugin::Plugins;
use crate::radio::{Radio, RadioError};
use crate::task::blocking;
use crate::tcp::Tcp;

/// How long dropping a [`Running`] waits for the node to release its data directory.
const RELEASE_TIMEOUT: Duration = Duration::from_millis(100);
/// The polling interval during that wait.
const RELEASE_POLL_INTERVAL: Duration = Duration::from_millis(1);

/// A running node.
///
/// [`stop`](Self::stop) shuts it down gracefully and returns its exit status. Dropping it also
/// stops the node: links and API are aborted and the data directory is unlocked, so that another
/// node can start there. The drop blocks its thread for at most 100 ms; a node that is still
/// writing to a slow disk unlocks the directory when it finishes. Dropping the future of
/// [`launch`](Self::launch) or [`launch_relay`](Self::launch_relay) stops the node too.
pub struct Running {
    data_dir: DataDir,
    address: Address,
    node: NodeThread,
    services: Services,
    web: Option<WebServer>,
    plugins: Option<Plugins>,
    monitor: Option<Monitor>,
    /// Aborted on drop.
    _target_watch: JoinSet<()>,
    voted_without_journal: bool,
    /// A relay has none.
    backups: Option<Backups>,
}

/// A node's links, discovery and API.
struct Services {
    tcp: Tcp,
    internet: Option<Internet>,
    lan: Option<Lan>,
    radio: Option<Radio>,
    listens_on: Option<SocketAddr>,
    /// The first address in tickets if the node listens; possibly a wildcard.
    own_hint: Option<String>,
    api: Api,
    /// The limits shared by all connections.
    limits: Limits,
}

/// An error from starting a node.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// The node itself failed to start.
    #[error(transparent)]
    Launch(#[from] LaunchError),
    /// The data directory, such as its list of peers, cannot be read or written.
    #[error(transparent)]
    Home(#[from] DataDirError),
    /// A listen address for peers, browsers or monitoring cannot be bound.
    #[error(
        "cannot listen on {at}: {source}; choose another address with --listen, --web or --monitor"
    )]
    Listen {
        /// The address.
        at: SocketAddr,
        /// The operating system's error.
        source: io::Error,
    },
    /// The API cannot be served.
    #[error(transparent)]
    Api(#[from] ApiError),
    /// The backup settings cannot take effect.
    #[error(transparent)]
    Target(#[from] TargetError),
    /// Bluetooth is configured, but cannot be started.
    #[error(transparent)]
    Radio(#[from] RadioError),
}

impl RunError {
    /// Whether the links through gateways cannot be started. Such an error is a [`Self::Home`],
    /// because the data directory remembers the setting.
    pub fn is_about_gateways(&self) -> bool {
        let Self::Home(DataDirError::Io { source, .. }) = self else { return false };
        source.get_ref().is_some_and(|inner| inner.is::<InternetError>())
    }
}

impl From<InternetError> for RunError {
    fn from(error: InternetError) -> Self {
        Self::Home(match error {
            InternetError::Home(error) => error,
            InternetError::NotBuilt | InternetError::Roots(_) | InternetError::Start(_) => {
                DataDirError::Io { path: "--via".into(), source: io::Error::other(error) }
            }
        })
    }
}

impl Running {
    /// Starts the node in `config`'s data directory, which must already have a genesis (see
    /// [`DataDir::adopt`]).
    ///
    /// Creates an identity if there is none, and a new proof of work if the network requires a
    /// higher difficulty. `passphrase` is required if the identity is encrypted. With
    /// `accept_lost_journal`, a validator whose journal was lost votes again even if too few
    /// peers can tell how far it had voted; it may equivocate and be penalized.
    pub async fn launch(
        config: &Settings,
        passphrase: Option<Passphrase>,
        accept_lost_journal: bool,
    ) -> Result<Self, RunError> {
        let (began, config) = (Instant::now(), &config.for_start());
        check_start(config, config.role(), passphrase.as_ref(), Purpose::Start).into_result()?;
        let monitor = start_monitor(config)?;
        if let Some(monitor) = monitor.as_ref().filter(|_| !config.found.value.is_empty()) {
            found(config, passphrase.as_ref(), &monitor.founding).await?;
        }
        let launch = {
            let config = config.clone();
            let flag = monitor.as_ref().map(|monitor| monitor.has_keys.clone());
            let has_keys = move || {
                if let Some(flag) = flag {
                    flag.store(true, Relaxed);
                }
            };
            move || {
                let passphrase = passphrase.as_ref();
                Launched::start(&config, passphrase, accept_lost_journal, has_keys)
            }
        };
        let mut launched = blocking(launch).await?;
        let handle = launched.host.handle();

        let (data_dir, auditor) = (&launched.home, launched.auditor.clone());
        let services =
            Self::start_services(config, data_dir, &handle, &launched.keypair, auditor).await;
        let mut services = match services {
            Ok(services) => services,
            Err(error) => return abort_start(launched.host, error).await,
        };
        let limits = services.limits.clone();
        let web = match WebServer::start(config, &launched, services.api.service(), limits) {
            Ok(web) => web,
            Err(error) => return abort_start(launched.host, error).await,
        };
        let plugins = match Plugins::start(config, &mut services.api, &handle) {
            Ok(plugins) => plugins,
            Err(error) => return abort_start(launched.host, error).await,
        };
        if let Err(error) = launched.open_audit_log(&handle, config, services.listens_on) {
            return abort_start(launched.host, error).await;
        }
        launched.keep_settings();
        let Launched {
            host, home: data_dir, genesis, keypair, address, voted_without_journal, ..
        } = launched;
        let node = NodeThread::watch(host);
        let target_watch = watch_target(config, &handle).await;
        let source = Source {
            data_dir: data_dir.directory().to_owned(),
            genesis,
            keypair,
            kept_blocks: config.history.value.blocks(),
            is_private: handle.status().private.is_some(),
        };
        let backups = Backups::start(&handle, source, config);
        handle.note_start(began.elapsed());
        if let Some(monitor) = &monitor {
            monitor.has_started(&handle);
        }
        Ok(Self {
            data_dir,
            address,
            node,
            services,
            web,
            plugins: Some(plugins),
            _target_watch: target_watch,
            monitor,
            voted_without_journal,
            backups: Some(backups),
        })
    }

    /// Starts a relay, which forwards the encrypted traffic of the network in `ticket`.
    pub async fn launch_relay(
        config: &Settings,
        ticket: &Ticket,
        identity: Identity,
    ) -> Result<Self, RunError> {
        let (began, config) = (Instant::now(), &config.for_start());
        check_start(config, Role::Relay, None, Purpose::Start).into_result()?;
        let monitor = start_monitor(config)?;
        let data_dir = DataDir::new(&config.data_dir.value);
        let address = identity.address();
        let options = RelayOptions {
            network: ticket.network,
            work_bits: ticket.work_bits,
            keypair: identity.keypair.clone(),
            proof: identity.proof,
            mesh: config.mesh_policy(),
        };
        let host = Host::start_relay(data_dir.directory(), options).map_err(LaunchError::from)?;
        let handle = host.handle();
        if config.isolated.value {
            handle.isolate();
        }
        // A relay writes no audit log.
        let (auditor, _) = Auditor::new();
        let services =
            Self::start_services(config, &data_dir, &handle, &identity.keypair, auditor).await;
        let services = match services {
            Ok(services) => services,
            Err(error) => return abort_start(host, error).await,
        };
        handle.note_start(began.elapsed());
        if let Some(monitor) = &monitor {
            monitor.has_started(&handle);
        }
        Ok(Self {
            data_dir,
            address,
            node: NodeThread::watch(host),
            services,
            web: None,
            plugins: None,
            _target_watch: JoinSet::new(),
            monitor,
            voted_without_journal: false,
            backups: None,
        })
    }

    async fn start_services(
        config: &Settings,
        data_dir: &DataDir,
        handle: &Handle,
        keypair: &Keypair,
        auditor: Auditor,
    ) -> Result<Services, RunError> {
        let addresses = Addresses::prepare(config, data_dir)?;
        let at = config.listen.value;
        let limits = Limits::from_settings(config);
        let tcp = TcpConfig { limits: limits.clone(), ..addresses.tcp(at) };
        let tcp = Tcp::start(handle.links(), tcp);
        let unspecified = SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0));
        let tcp =
            tcp.map_err(|source| RunError::Listen { at: at.unwrap_or(unspecified), source })?;
        let listens_on = tcp.local_addr();
        addresses.tell(&handle.links(), listens_on);
        let status = handle.status();
        let internet = InternetConfig {
            via: Via::load(config, data_dir, &[])?,
            keypair,
            network: status.network,
            peers: addresses.iroh_peers().to_vec(),
            limits: limits.clone(),
            max_strangers: config.links.value,
            admits_pages: !status.light && status.relay.is_none(),
        };
        let internet = start_internet(config, data_dir, handle, internet).await?;
        let hints = addresses.lasting_hints(listens_on);
        let own_hint = listens_on.and(hints.first().cloned());
        let options = ApiOptions {
            data_dir: data_dir.directory().to_owned(),
            tcp: config.api.value,
            hints,
            auditor,
        };
        let api = Api::start(handle.clone(), options).await?;
        if let Some(page) = link_page(config, handle) {
            api.service().links_to_page_at(page);
        }
        if let Some(most) = config.max_games.value {
            api.service().limits_games(most);
        }
        if !config.chat.value {
            api.service().mutes_chat();
        }
        let lan = listens_on.and_then(|address| Lan::launch(config, handle, address));
        let radio = Radio::start(config, handle, api.service())?;
        Ok(Services { tcp, internet, lan, radio, listens_on, own_hint, api, limits })
    }

    /// Returns the node's account address.
    pub fn address(&self) -> Address {
        self.address
    }

    /// Returns whether this validator votes despite a lost journal (`accept_lost_journal`).
    pub fn voted_without_journal(&self) -> bool {
        self.voted_without_journal
    }

    /// Returns the data directory.
    pub fn data_dir(&self) -> &Path {
        self.data_dir.directory()
    }

    /// Returns the TCP listen address for peers, if any.
    pub fn listens_on(&self) -> Option<SocketAddr> {
        self.services.listens_on
    }

    /// Returns the `HOST:PORT` that tickets now name for this node, if it listens for peers.
    pub fn ticket_address(&self) -> Option<String> {
        self.services.own_hint.as_deref().map(public_address)
    }

    /// Returns whether Bluetooth is enabled.
    pub fn is_on_bluetooth(&self) -> bool {
        self.services.radio.is_some()
    }

    /// Returns the data that the node gives to guests if Bluetooth is enabled.
    #[doc(hidden)]
    pub async fn radio_offer(&self) -> Option<bitcraps_host::api::RadioOffer> {
        self.services.api.service().radio_offer().await
    }

    /// Returns the API's TCP address, if any.
    pub fn api_tcp_addr(&self) -> Option<SocketAddr> {
        self.services.api.tcp_addr()
    }

    /// Returns the web server's listen address, if any.
    pub fn page_addr(&self) -> Option<SocketAddr> {
        self.web.as_ref().map(|page| page.web.local_addr())
    }

    /// Returns the public URL that the web page had at startup, if it is served.
    pub fn page_url(&self) -> Option<&str> {
        self.web.as_ref().map(|page| page.url.as_str())
    }

    /// Returns the URL with which invitation links start now: a gateway's page, or the node's own,
    /// which follows the machine's address.
    pub fn current_link_page(&self) -> Option<String> {
        self.services.api.service().current_link_page()
    }

    /// Returns the value of [`current_link_page`](Self::current_link_page) at startup.
    pub fn link_page(&self) -> Option<&str> {
        self.services.api.service().link_page()
    }

    /// Returns the address of the unauthenticated health and metrics listener, if any.
    pub fn monitor_addr(&self) -> Option<SocketAddr> {
        self.monitor.as_ref().map(|monitor| monitor.at)
    }

    /// Returns a handle for communicating with the node from other threads.
    pub fn handle(&self) -> &Handle {
        &self.node.handle
    }

    /// Redeems the chips of the ticket this node joined with, once they are on chain. Cancel-safe.
    pub async fn redeem_ticket(&self) -> Result<Claim, ClaimError> {
        let hub = self.services.api.service().hub();
        redeem_ticket(&self.data_dir, self.handle(), hub, self.address, sleep).await
    }

    /// Returns the claim of the group ticket that this node joined with, unless it has a final
    /// result.
    pub fn group_claim(&self) -> Result<Option<GroupClaim>, DataDirError> {
        GroupClaim::stored(&self.data_dir, self.handle(), self.services.api.service())
    }

    /// Starts a hosted game's local backups, unless they are running.
    #[doc(hidden)]
    pub fn back_up_game(&self) {
        self.backups.iter().for_each(Backups::add_game);
    }

    /// Returns the API's service, for a program that runs this node's game.
    #[doc(hidden)]
    pub fn service(&self) -> &bitcraps_host::api::Service {
        self.services.api.service()
    }

    /// Takes the backups, for a caller that finishes them itself after the [stop](Self::stop).
    #[doc(hidden)]
    pub fn take_backups(&mut self) -> Option<Backups> {
        self.backups.take()
    }

    /// Waits until the node exits, and returns its exit status.
    pub async fn ended(&self) -> Exit {
        self.node.ended().await
    }

    /// Shuts down the node, its links and its API, and returns its exit status. Then it writes each
    /// backup target once more, the local one first, and waits about a minute at most.
    pub async fn stop(self) -> Exit {
        let plugins = async {
            if let Some(plugins) = self.plugins {
                plugins.stop().await;
            }
        };
        let (exit, ()) = tokio::join!(self.node.stop(), plugins);
        drop(self.services.lan);
        let radio = async {
            if let Some(radio) = self.services.radio {
                radio.stop().await;
            }
        };
        let page = async {
            if let Some(page) = self.web {
                page.web.shut_down().await;
            }
        };
        let internet = async {
            if let Some(internet) = self.services.internet {
                internet.shut_down().await;
            }
        };
        tokio::join!(
            radio,
            internet,
            self.services.api.stop(),
            page,
            self.services.tcp.shut_down()
        );
        for backup in self.backups.map(Backups::finish).unwrap_or_default() {
            let place = backup.place.clone();
            tracing::info!(place, "writing the last backup");
            if let Ok((_, Some(problem))) | Err(problem) = backup.result().await {
                tracing::warn!(place, problem, "the last backup needs attention; check it");
            }
        }
        exit
    }
}

/// Starts the links through gateways, and remembers the settings once they have proved usable.
async fn start_internet(
    config: &Settings,
    data_dir: &DataDir,
    handle: &Handle,
    internet: InternetConfig<'_>,
) -> Result<Option<Internet>, InternetError> {
    // A ticket's gateways are optional, because its TCP addresses may work.
    if !internet::IS_BUILT && config.via.value.as_ref().is_some_and(|via| !via.is_empty()) {
        return Err(InternetError::NotBuilt);
    }
    let internet = internet::start(handle.links(), internet).await?;
    Via::store(config, data_dir)?;
    Ok(internet)
}

/// Returns the page for invitation links, if the node has gateways and it is not the node's own.
fn link_page(config: &Settings, handle: &Handle) -> Option<String> {
    let gateways = handle.gateways().with_tokens();
    let is_proxied = config.web.value.is_some() && config.web_url.value.is_some();
    let served = gateways.iter().find(|it| it.serves_page() && !is_proxied).map(|it| it.url());
    config.link_page.value.clone().filter(|_| !gateways.is_empty()).or(served)
}

/// Stops a node whose services failed to start, and returns `error`.
async fn abort_start(host: Host, error: impl Into<RunError>) -> Result<Running, RunError> {
    NodeThread::watch(host).stop().await;
    Err(error.into())
}

/// Starts the monitor before the node, so that a slow start is distinguishable from a dead node.
fn start_monitor(config: &Settings) -> Result<Option<Monitor>, RunError> {
    let founds = !config.found.value.is_empty();
    let listen = |at| Monitor::start(at, founds).map_err(|source| RunError::Listen { at, source });
    config.monitor.value.map(listen).transpose()
}

/// The thread on which the node runs. Dropping this stops it.
struct NodeThread {
    handle: Handle,
    exit: watch::Receiver<Option<Exit>>,
}

impl NodeThread {
    fn watch(host: Host) -> Self {
        let handle = host.handle();
        let (sender, exit) = watch::channel(None);
        // Not a blocking task, because dropping the runtime would wait for it.
        thread::spawn(move || sender.send_replace(Some(host.join())));
        Self { handle, exit }
    }

    /// Stops the node and waits until it has exited.
    async fn stop(&self) -> Exit {
        self.handle.shut_down();
        self.ended().await
    }

    async fn ended(&self) -> Exit {
        let mut exit = self.exit.clone();
        let ended = exit.wait_for(Option::is_some).await.expect("joining a thread does not panic");
        ended.clone().expect("`wait_for` checked this")
    }
}

impl Drop for NodeThread {
    fn drop(&mut self) {
        self.handle.shut_down();
        let began = Instant::now();
        while self.exit.borrow().is_none() && began.elapsed() < RELEASE_TIMEOUT {
            thread::sleep(RELEASE_POLL_INTERVAL);
        }
    }
}
