//! Starts the node of a data directory as its settings say, before any transport is connected.

pub mod exit;
pub mod redeem;

use std::net::SocketAddr;
use std::ops::ControlFlow;

use bitcraps_protocol::block::{Height, View};
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::chat::Room;
use bitcraps_protocol::event::Notice;
use bitcraps_protocol::identity::{Address, Keypair};
use bitcraps_store::Identity;
use bitcraps_store::data_dir::{DataDir, DataDirError};
use bitcraps_store::identity::{IdentityError, Passphrase};

use crate::config::Options;
pub use crate::config::mesh_policy;
use crate::config::{Config, Security, Source, Sourced};
use crate::observe::audit;
use crate::observe::audit::{Auditor, Waiting};
use crate::runtime::{Handle, Host, StartError};

/// A running node that is not connected to anything yet.
pub struct Launched {
    /// The node.
    pub host: Host,
    /// Its data directory.
    pub home: DataDir,
    /// Its network.
    pub genesis: Genesis,
    /// Its key.
    pub keypair: Keypair,
    /// Its address.
    pub address: Address,
    /// Sends events to its audit log.
    pub auditor: Auditor,
    /// The events for the audit log, until that is started.
    pub waiting: Option<Waiting>,
    /// Whether it votes although its journal was lost, because it was told to.
    pub voted_without_journal: bool,
}

/// Why a node does not start.
#[derive(Debug, thiserror::Error)]
pub enum LaunchError {
    /// The data directory cannot be used.
    #[error(transparent)]
    Home(#[from] DataDirError),
    /// The identity cannot be used.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// The node cannot start.
    #[error(transparent)]
    Start(#[from] StartError),
}

impl Launched {
    /// Starts the node in the data directory of `config`, which must have a genesis. Blocks for a
    /// while.
    ///
    /// Creates an identity if there is none, and replaces a proof of work that is too low for the
    /// network. A sealed identity needs its `passphrase`.
    pub fn new(
        config: &Config,
        passphrase: Option<&Passphrase>,
        accept_lost_journal: bool,
    ) -> Result<Self, LaunchError> {
        Self::reporting(config, passphrase, accept_lost_journal, || {})
    }

    /// Does the same, and calls `has_keys` when only the journal is left to read.
    pub fn reporting(
        config: &Config,
        passphrase: Option<&Passphrase>,
        accept_lost_journal: bool,
        has_keys: impl FnOnce(),
    ) -> Result<Self, LaunchError> {
        let home = DataDir::new(&config.data_dir.value);
        let genesis = home.genesis()?;
        let bits = genesis.proof_of_work_bits;
        let (identity, _) = Identity::load_or_create(home.directory(), bits, passphrase)?;
        let is_sealed = Identity::outside(home.directory())?.is_some_and(|it| it.is_sealed);
        let security = &config.security;
        if let Some(what) = security.value.lacks_in(is_sealed, genesis.is_insecure()).first() {
            return Err(demands(security, what));
        }
        let (address, keypair) = (identity.address(), identity.keypair.clone());
        let mut options = Options::new(home.directory(), genesis.clone(), identity);
        options.config.mesh = mesh_policy(config);
        options.accept_lost_journal = accept_lost_journal;
        options.history = config.history.value;
        options.light = config.light.value;
        has_keys();
        let host = Host::start(options)?;
        log_notices(&host.handle(), address);
        let (auditor, waiting) = Auditor::new();
        Ok(Self {
            voted_without_journal: accept_lost_journal && host.opened().journal_lost,
            host,
            home,
            genesis,
            keypair,
            address,
            auditor,
            waiting: Some(waiting),
        })
    }

    /// Starts the audit log. If that fails, the node continues without one.
    ///
    /// # Errors
    ///
    /// If it fails and the level of security demands a log: then stop the node.
    pub fn start_audit(
        &mut self,
        handle: &Handle,
        config: &Config,
        listens_on: Option<SocketAddr>,
    ) -> Result<(), LaunchError> {
        let first = audit::Event::Started {
            version: env!("CARGO_PKG_VERSION").into(),
            address: self.address.to_string(),
            listen: listens_on.map_or("off".to_owned(), |address| address.to_string()),
            peers: config.peers.value.clone(),
            overridden: self.voted_without_journal,
        };
        let (keypair, network) = (self.keypair.clone(), self.genesis.network());
        let Some(waiting) = self.waiting.take() else { return Ok(()) };
        let events = (&self.auditor, waiting);
        let data_dir = self.home.directory();
        if let Err(error) = audit::start(data_dir, keypair, network, handle, events, first) {
            if config.security.value.demands_audit() {
                let what = format!("an audit log, and {error}; {}", audit::AUDIT_NEXT);
                return Err(demands(&config.security, &what));
            }
            handle.services().fails("audit", error.to_string(), audit::AUDIT_NEXT);
        }
        Ok(())
    }
}

/// Why a node does not start at this level of security.
fn demands(security: &Sourced<Security>, what: &str) -> LaunchError {
    let Sourced { value, source } = security;
    StartError::Refused(format!("security: {:?} demands {what} ({source})", value.name())).into()
}

/// Leaves the port open if the node was invited and no address is configured, so that several nodes can
/// share a machine. [`Places`](crate::net::tcp::Places) then reuses the port of the last run if
/// it is free.
pub fn choose_port(config: &mut Config, data_dir: &DataDir) {
    if config.listen.source == Source::Default
        && data_dir.was_invited()
        && let Some(listen) = &mut config.listen.value
    {
        listen.set_port(0);
    }
}

/// Logs the node's notices, each with where the node was then.
fn log_notices(handle: &Handle, address: Address) {
    let node = address.peer.short();
    let status = handle.status();
    let (mut view, mut height) = (status.view, status.height);
    handle.subscribe(move |notice| {
        match notice {
            Notice::Entered { view: entered } => view = *entered,
            Notice::Finalized { height: newest, .. } => height = *newest,
            _ => {}
        }
        log(&node, view, height, notice);
        ControlFlow::Continue(())
    });
}

fn log(node: &str, view: View, height: Height, notice: &Notice) {
    /// Logs at a level, with the fields that every line has.
    macro_rules! say {
        ($level:ident, $($rest:tt)*) => {
            tracing::$level!(node, %view, %height, $($rest)*)
        };
    }
    match notice {
        Notice::PeerUp { peer, link } => say!(info, peer = %peer.short(), %link, "connected"),
        Notice::PeerDown { peer } => say!(info, peer = %peer.short(), "disconnected"),
        Notice::Misbehaved { link, peer, fault, response } => {
            let peer = peer.map(|peer| peer.short());
            say!(
                warn, peer, %link, ?fault, %response,
                "a peer broke the protocol; nothing to do, unless it is yours: then update it, or \
                 admit it with --allow"
            );
        }
        Notice::Suspicious { suspicion, peer, severity, response } => {
            let peer = peer.map(|peer| peer.short());
            say!(
                warn, peer, %suspicion, %severity, %response,
                "someone behaves as attackers do; keep a peer out that goes on with --deny"
            );
        }
        Notice::Evidence { validator, what } => {
            say!(
                error, %validator, what,
                "a validator contradicted itself; if it is yours, its key runs twice: stop one"
            );
        }
        Notice::Entered { .. } => say!(trace, "entered"),
        Notice::Finalized { view: proposed, hash, time, transactions, .. } => {
            let hash = hash.short();
            say!(debug, %proposed, hash, block_time = %time, transactions, "final");
        }
        Notice::Done { id, height: _, table } => {
            let table = table.map(|table| table.0);
            say!(debug, id = id.short(), table, "transaction final");
        }
        Notice::Failed { id, rejection } => {
            say!(info, id = id.short(), %rejection, "transaction failed");
        }
        Notice::Rolled { table, round, dice, view: _ } => {
            say!(debug, table = table.0, round = round.0, %dice, "rolled");
        }
        Notice::Settled { table, round, dice } => {
            say!(debug, table = table.0, round = round.0, %dice, "settled");
        }
        Notice::RotationProposed { id, version, by, needed } => {
            let id = id.to_string();
            say!(info, id, version, by, needed, "new network key proposed");
        }
        Notice::KeyChanged { version } => say!(info, version, "new network key"),
        Notice::LeftOut => {
            say!(warn, "left out of the new network key; ask a member for a new ticket");
        }
        Notice::Abstains { reason } => {
            say!(
                warn,
                reason,
                "this validator does not vote; wait if it says so, and never start a copy of its \
                 data directory"
            );
        }
        // The text of a chat message is private.
        Notice::Said { room, line } => {
            let table = match room {
                Room::Table(table) => Some(table.0),
                Room::Peer(_) => None,
            };
            say!(debug, table, from = line.from.short(), "chat message");
        }
        Notice::Delivered { id, to } => {
            say!(debug, id = id.short(), to = to.short(), "direct message delivered");
        }
        Notice::Undelivered { id, to } => {
            say!(info, id = id.short(), to = to.short(), "direct message not delivered");
        }
        Notice::Halted { reason } => {
            say!(error, reason, "the node has halted; keep its data directory, and report this");
        }
    }
}
