//! A complete node inside a program: [`Running`] starts the node of a data directory with its
//! links, its local API, discovery on the local network and backups, and shuts it down.

mod found;
mod monitor;

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;
use std::thread;
use std::time::{Duration, Instant};

use bitcraps_host::Host;
use bitcraps_host::RelayOptions;
use bitcraps_host::audit::Auditor;
pub use bitcraps_host::identity::Passphrase;
pub use bitcraps_host::launch::LaunchError;
use bitcraps_host::launch::{Launched, mesh_policy};
pub use bitcraps_host::redeem::{Chips, Claim, TakeError};
use bitcraps_host::redeem::{claim, take_chips};
use bitcraps_host::tcp::{Limits, Places, TcpConfig};
pub use bitcraps_host::{Exit, FailureKind, Handle, Identity};
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::identity::Address;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;

use self::found::found;
use self::monitor::Monitor;
use crate::api::{Api, ApiError, ApiOptions};
use crate::backup::target::{self, TargetError};
use crate::backup::{Source, keep_making_for};
use crate::config::Config;
use crate::data_dir::{DataDir, DataDirError};
use crate::lan::Lan;
use crate::plugin::Plugins;
use crate::radio::{Radio, RadioError};
use crate::task::blocking;
use crate::tcp::Tcp;
use crate::ticket::Ticket;
use crate::web::{Web, WebConfig};

/// How long dropping a [`Running`] waits for the node to release its data directory.
const RELEASE: Duration = Duration::from_millis(100);
/// How often it looks whether that has happened.
const RELEASE_LOOK: Duration = Duration::from_millis(1);

/// A running node.
///
/// [`stop`](Self::stop) shuts it down in order and returns how it ended. Dropping it stops the
/// node as well: links and API are cut off, and the data directory is unlocked, so that a node can
/// start there again. The drop waits for that, but blocks its thread for at most 100 ms; a node
/// that is still writing to a slow disk unlocks the directory when it is done. Dropping the future
/// of [`start`](Self::start) or [`relay`](Self::relay) stops the node too.
pub struct Running {
    home: DataDir,
    address: Address,
    node: NodeThread,
    tcp: Tcp,
    lan: Option<Lan>,
    radio: Option<Radio>,
    listens_on: Option<SocketAddr>,
    api: Api,
    web: Option<Page>,
    plugins: Option<Plugins>,
    monitor: Option<Monitor>,
    voted_without_journal: bool,
    /// Ends when this is dropped.
    _backups: JoinSet<()>,
}

/// The page for browsers, and where others find it.
struct Page {
    web: Web,
    url: String,
}

/// A node's links, discovery and API.
struct Around {
    tcp: Tcp,
    lan: Option<Lan>,
    radio: Option<Radio>,
    listens_on: Option<SocketAddr>,
    api: Api,
    /// What all connections share.
    limits: Limits,
}

/// Why a node could not be started.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// The node itself did not start.
    #[error(transparent)]
    Launch(#[from] LaunchError),
    /// The peers in its data directory cannot be read.
    #[error(transparent)]
    Home(#[from] DataDirError),
    /// It cannot listen for peers or for browsers.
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
    /// The place for backups cannot be used.
    #[error(transparent)]
    Target(#[from] TargetError),
    /// Bluetooth is configured, but cannot be started.
    #[error(transparent)]
    Radio(#[from] RadioError),
}

impl Running {
    /// Starts the node of `config`'s data directory, which must know its network (see
    /// [`DataDir::adopt`]).
    ///
    /// Creates an identity if there is none, and a new proof of work if the network demands more
    /// than the identity has. `passphrase` is needed if the identity is encrypted. With
    /// `accept_lost_journal` a validator whose journal was lost votes at once, without asking the
    /// others how far it had voted; it may contradict itself and be punished.
    pub async fn start(
        config: &Config,
        passphrase: Option<Passphrase>,
        accept_lost_journal: bool,
    ) -> Result<Self, RunError> {
        let began = Instant::now();
        let monitor = start_monitor(config)?;
        if let Some(monitor) = monitor.as_ref().filter(|_| !config.found.value.is_empty()) {
            found(config, passphrase.as_ref(), monitor.founding()).await?;
        }
        let target = config.backup.value.as_ref();
        let target = target.map(|place| target::open(place, &config.data_dir.value)).transpose()?;
        let launch = {
            let config = config.clone();
            let told = monitor.as_ref().map(Monitor::has_keys);
            let has_keys = move || {
                if let Some(told) = told {
                    told.store(true, Relaxed);
                }
            };
            move || {
                let passphrase = passphrase.as_ref();
                Launched::reporting(&config, passphrase, accept_lost_journal, has_keys)
            }
        };
        let mut launched = blocking(launch).await?;
        let handle = launched.host.handle();

        let (home, auditor) = (&launched.home, launched.auditor.clone());
        let around = Self::start_around(config, home, &handle, auditor).await;
        let Around { tcp, lan, radio, listens_on, mut api, limits } = match around {
            Ok(around) => around,
            Err(error) => {
                NodeThread::watch(launched.host).stop().await;
                return Err(error);
            }
        };
        let web = match Page::start(config, home, &handle, &launched.genesis, limits) {
            Ok(web) => web,
            Err(error) => {
                NodeThread::watch(launched.host).stop().await;
                return Err(error);
            }
        };
        if let Some(page) = &web {
            api.serves_page_at(page.url.clone());
        }
        let plugins = match Plugins::start(config, &mut api, &handle) {
            Ok(plugins) => plugins,
            Err(error) => {
                NodeThread::watch(launched.host).stop().await;
                return Err(error.into());
            }
        };
        if let Err(error) = launched.start_audit(&handle, config, listens_on) {
            NodeThread::watch(launched.host).stop().await;
            return Err(error.into());
        }
        let Launched { host, home, genesis, keypair, address, voted_without_journal, .. } =
            launched;
        let node = NodeThread::watch(host);
        let mut backups = JoinSet::new();
        if let Some(target) = target {
            let data_dir = home.directory().to_owned();
            let source = Source { data_dir, genesis, keypair };
            backups.spawn(keep_making_for(Some(handle.clone()), source, target));
        }
        handle.note_start(began.elapsed());
        if let Some(monitor) = &monitor {
            monitor.has_started(&handle);
        }
        Ok(Self {
            home,
            address,
            node,
            tcp,
            lan,
            radio,
            listens_on,
            api,
            web,
            plugins: Some(plugins),
            monitor,
            voted_without_journal,
            _backups: backups,
        })
    }

    /// Starts a relay, which passes on the encrypted traffic of the network in `ticket`.
    pub async fn relay(
        config: &Config,
        ticket: &Ticket,
        identity: Identity,
    ) -> Result<Self, RunError> {
        let began = Instant::now();
        let monitor = start_monitor(config)?;
        let home = DataDir::new(&config.data_dir.value);
        let address = identity.address();
        let options = RelayOptions {
            network: ticket.network,
            work_bits: ticket.work_bits,
            keypair: identity.keypair,
            proof: identity.proof,
            mesh: mesh_policy(config),
        };
        let host = Host::start_relay(home.directory(), options).map_err(LaunchError::from)?;
        let handle = host.handle();
        // Nothing it does is worth a signed log.
        let (auditor, _) = Auditor::new();
        let around = Self::start_around(config, &home, &handle, auditor).await;
        let Around { tcp, lan, radio, listens_on, api, .. } = match around {
            Ok(around) => around,
            Err(error) => {
                NodeThread::watch(host).stop().await;
                return Err(error);
            }
        };
        handle.note_start(began.elapsed());
        if let Some(monitor) = &monitor {
            monitor.has_started(&handle);
        }
        Ok(Self {
            home,
            address,
            node: NodeThread::watch(host),
            tcp,
            lan,
            radio,
            listens_on,
            api,
            web: None,
            plugins: None,
            monitor,
            voted_without_journal: false,
            _backups: JoinSet::new(),
        })
    }

    async fn start_around(
        config: &Config,
        home: &DataDir,
        handle: &Handle,
        auditor: Auditor,
    ) -> Result<Around, RunError> {
        let places = Places::of(config, home)?;
        let at = config.listen.value;
        let limits = Limits::of(config);
        let tcp = TcpConfig { limits: limits.clone(), ..places.tcp(at) };
        let tcp = Tcp::start(handle.links(), tcp);
        let nowhere = SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0));
        let tcp = tcp.map_err(|source| RunError::Listen { at: at.unwrap_or(nowhere), source })?;
        let listens_on = tcp.local_addr();
        places.tell(&handle.links(), listens_on);
        let options = ApiOptions {
            data_dir: home.directory().to_owned(),
            tcp: config.api.value,
            hints: places.lasting_hints(listens_on),
            auditor,
        };
        let api = Api::start(handle.clone(), options).await?;
        if let Some(most) = config.max_games.value {
            api.limits_games(most);
        }
        if !config.chat.value {
            api.service().mutes_chat();
        }
        let lan = listens_on.and_then(|address| Lan::join(config, handle, address));
        let radio = Radio::start(config, handle)?;
        Ok(Around { tcp, lan, radio, listens_on, api, limits })
    }

    /// The node's address.
    pub fn address(&self) -> Address {
        self.address
    }

    /// Whether it is a validator that votes although its journal was lost, because it was started
    /// with `accept_lost_journal`.
    pub fn voted_without_journal(&self) -> bool {
        self.voted_without_journal
    }

    /// Its data directory.
    pub fn data_dir(&self) -> &Path {
        self.home.directory()
    }

    /// The address on which it accepts peers over TCP, if it does.
    pub fn listens_on(&self) -> Option<SocketAddr> {
        self.listens_on
    }

    /// Whether it connects over Bluetooth.
    pub fn is_on_bluetooth(&self) -> bool {
        self.radio.is_some()
    }

    /// The address on which it serves the API over TCP, if it does.
    pub fn api_tcp_addr(&self) -> Option<SocketAddr> {
        self.api.tcp_addr()
    }

    /// The address on which the page for browsers is served, if it is.
    pub fn page_addr(&self) -> Option<SocketAddr> {
        self.web.as_ref().map(|page| page.web.local_addr())
    }

    /// Where others find the page for browsers, if it is served.
    pub fn page_url(&self) -> Option<&str> {
        self.web.as_ref().map(|page| page.url.as_str())
    }

    /// The address on which health and metrics are served to anybody, if they are.
    pub fn monitor_addr(&self) -> Option<SocketAddr> {
        self.monitor.as_ref().map(Monitor::local_addr)
    }

    /// The handle with which other threads talk to the node.
    pub fn handle(&self) -> &Handle {
        &self.node.handle
    }

    /// Redeems the chips of the ticket with which the data directory joined, as soon as this node
    /// sees them on the chain. Can be cancelled and called again.
    pub async fn take_chips(&self) -> Result<Chips, TakeError> {
        take_chips(&self.home, self.handle(), self.api.hub(), self.address, sleep).await
    }

    /// Like [`take_chips`](Self::take_chips), and tells chips that this node received earlier from
    /// those that somebody else has taken.
    pub async fn claim_chips(&self) -> Result<Claim, TakeError> {
        claim(&self.home, self.handle(), self.api.hub(), self.address, sleep).await
    }

    /// Waits until the node ends, and returns how.
    pub async fn ended(&self) -> Exit {
        self.node.ended().await
    }

    /// Shuts the node down with its links and its API, and returns how it ended.
    pub async fn stop(self) -> Exit {
        let plugins = async {
            if let Some(plugins) = self.plugins {
                plugins.stop().await;
            }
        };
        let (exit, ()) = tokio::join!(self.node.stop(), plugins);
        drop(self.lan);
        let radio = async {
            if let Some(radio) = self.radio {
                radio.stop().await;
            }
        };
        let page = async {
            if let Some(page) = self.web {
                page.web.shut_down().await;
            }
        };
        tokio::join!(radio, self.api.stop(), page, self.tcp.shut_down());
        exit
    }
}

/// Listens from the beginning, so that a long start can be told from a dead node.
fn start_monitor(config: &Config) -> Result<Option<Monitor>, RunError> {
    let founds = !config.found.value.is_empty();
    let listen = |at| Monitor::start(at, founds).map_err(|source| RunError::Listen { at, source });
    config.monitor.value.map(listen).transpose()
}

impl Page {
    fn start(
        config: &Config,
        home: &DataDir,
        handle: &Handle,
        genesis: &Genesis,
        limits: Limits,
    ) -> Result<Option<Self>, RunError> {
        let Some(at) = config.web.value else { return Ok(None) };
        let places = Places::of(config, home)?;
        let own = config.web_url.value.clone();
        let is_proxied = own.is_some();
        let url = |at| own.clone().unwrap_or_else(|| places.page(at));
        let options = WebConfig { at, url: url(at), is_proxied, limits };
        let web = Web::start(handle, genesis, options);
        let web = web.map_err(|source| RunError::Listen { at, source })?;
        // With port 0 the operating system has chosen one.
        let url = url(web.local_addr());
        Ok(Some(Self { web, url }))
    }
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
        // A thread of its own: a runtime that is dropped would wait for a blocking task.
        thread::spawn(move || sender.send_replace(Some(host.join())));
        Self { handle, exit }
    }

    /// Stops the node, and waits until it has ended.
    async fn stop(&self) -> Exit {
        self.handle.shut_down();
        self.ended().await
    }

    /// Waits until the node has ended.
    async fn ended(&self) -> Exit {
        let mut exit = self.exit.clone();
        let ended = exit.wait_for(Option::is_some).await.expect("joining a thread does not panic");
        ended.clone().expect("that is what was waited for")
    }
}

impl Drop for NodeThread {
    fn drop(&mut self) {
        self.handle.shut_down();
        let began = Instant::now();
        while self.exit.borrow().is_none() && began.elapsed() < RELEASE {
            thread::sleep(RELEASE_LOOK);
        }
    }
}
