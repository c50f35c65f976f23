//! Runs a node with its TCP links, local discovery and API.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Instant;
use std::{io, thread};

use bitcraps_host::api::SOCKET_NAME;
use bitcraps_host::config::Settings;
use bitcraps_host::launch::group::GroupClaim;
use bitcraps_host::launch::redeem::{Claim, ClaimError, redeem_ticket};
use bitcraps_host::launch::{LaunchError, Launched};
use bitcraps_host::net::lan::Lan;
use bitcraps_host::net::tcp::{Addresses, Limits, TcpConfig};
use bitcraps_host::{Exit, Handle, Host};
use bitcraps_protocol::identity::Address;
use bitcraps_store::data_dir::{DataDir, DataDirError};
use bitcraps_store::identity::Passphrase;
use smol::channel::{Receiver, bounded};
use smol::lock::OnceCell;

use crate::api::Api;
pub use crate::tasks::Executor;
use crate::tasks::sleep;
use crate::tcp::Tcp;

/// A running node. Dropping it stops the node and waits until it has released its data directory;
/// [`stop`](Self::stop) also lets open requests finish.
pub struct Running {
    data_dir: DataDir,
    address: Address,
    handle: Handle,
    transports: Transports,
    exit: ExitWatcher,
    voted_without_journal: bool,
}

struct Transports {
    tcp: Tcp,
    lan: Option<Lan>,
    listens_on: Option<SocketAddr>,
    api: Api,
}

/// Waits for the node's exit. Dropping it stops the node.
struct ExitWatcher {
    handle: Handle,
    receiver: Receiver<Exit>,
    exit: OnceCell<Exit>,
}

/// An error while starting a node.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// The node itself cannot start.
    #[error(transparent)]
    Launch(#[from] LaunchError),
    /// The data directory cannot be read.
    #[error(transparent)]
    Home(#[from] DataDirError),
    /// The node cannot accept connections.
    #[error("cannot listen on {at}: {source}; choose another address with --listen")]
    Listen {
        /// The address.
        at: SocketAddr,
        /// The operating system's error.
        source: io::Error,
    },
    /// The API cannot be served.
    #[error("cannot serve the API at {at}: {source}")]
    Api {
        /// The path of the socket.
        at: String,
        /// The operating system's error.
        source: io::Error,
    },
}

impl Running {
    /// Starts the node in the data directory of `config`, with its tasks on `executor`. Blocks for
    /// a while; see [`Launched::start`].
    pub fn launch(
        executor: &Arc<Executor>,
        config: &Settings,
        passphrase: Option<&Passphrase>,
        accept_lost_journal: bool,
    ) -> Result<Self, RunError> {
        let (began, config) = (Instant::now(), &config.for_start());
        let mut launched = Launched::start(config, passphrase, accept_lost_journal, || {})?;
        let handle = launched.host.handle();
        let transports = Transports::start(executor, config, &launched, &handle)?;
        launched.open_audit_log(&handle, config, transports.listens_on)?;
        launched.keep_settings();
        handle.note_start(began.elapsed());
        let Launched { host, home: data_dir, address, voted_without_journal, .. } = launched;
        let exit = ExitWatcher::of(host);
        Ok(Self { data_dir, address, handle, transports, exit, voted_without_journal })
    }

    /// Whether the validator votes despite a lost journal, because of `accept_lost_journal`.
    pub fn voted_without_journal(&self) -> bool {
        self.voted_without_journal
    }

    /// Returns the address on which the node accepts peers, if any.
    pub fn listens_on(&self) -> Option<SocketAddr> {
        self.transports.listens_on
    }

    /// Returns the node's handle.
    pub fn handle(&self) -> &Handle {
        &self.handle
    }

    /// Claims the chips of the accepted invitation, as soon as the chain shows them. May be
    /// cancelled and called again.
    pub async fn redeem_ticket(&self) -> Result<Claim, ClaimError> {
        redeem_ticket(
            &self.data_dir,
            &self.handle,
            self.transports.api.service.hub(),
            self.address,
            sleep,
        )
        .await
    }

    /// Returns the claim of the group ticket that this node joined with, unless it has a final
    /// result.
    pub fn group_claim(&self) -> Result<Option<GroupClaim>, DataDirError> {
        GroupClaim::stored(&self.data_dir, &self.handle, &self.transports.api.service)
    }

    /// Waits until the node exits, which it does on its own only after a failure.
    pub async fn ended(&self) -> Exit {
        self.exit.wait().await
    }

    /// Stops the node, its transports and its API. Returns the node's exit status.
    pub async fn stop(self) -> Exit {
        self.handle.shut_down();
        let exit = self.exit.wait().await;
        let Transports { tcp, lan, listens_on: _, api } = self.transports;
        drop(lan);
        api.stop().await;
        tcp.shut_down().await;
        exit
    }
}

impl Transports {
    fn start(
        executor: &Arc<Executor>,
        config: &Settings,
        launched: &Launched,
        handle: &Handle,
    ) -> Result<Self, RunError> {
        let data_dir = &launched.home;
        let addresses = Addresses::prepare(config, data_dir)?;
        let at = config.listen.value;
        let tcp = Tcp::start(
            executor,
            handle.links(),
            TcpConfig { limits: Limits::from_settings(config), ..addresses.tcp(at) },
        );
        let unspecified = SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0));
        let tcp =
            tcp.map_err(|source| RunError::Listen { at: at.unwrap_or(unspecified), source })?;
        let listens_on = tcp.local_addr();
        addresses.tell(&handle.links(), listens_on);
        let (directory, hints) = (data_dir.directory(), addresses.lasting_hints(listens_on));
        let api = Api::start(executor, handle.clone(), directory, hints, launched.auditor.clone());
        let api = api.map_err(|source| {
            let at = directory.join(SOCKET_NAME).display().to_string();
            RunError::Api { at, source }
        })?;
        if !config.chat.value {
            api.service.mutes_chat();
        }
        let lan = listens_on.and_then(|address| Lan::launch(config, handle, address));
        Ok(Self { tcp, lan, listens_on, api })
    }
}

impl ExitWatcher {
    fn of(host: Host) -> Self {
        let (handle, (sender, receiver)) = (host.handle(), bounded(1));
        thread::spawn(move || {
            // Fails only if the receiver is dropped.
            let _ = sender.send_blocking(host.join());
        });
        Self { handle, receiver, exit: OnceCell::new() }
    }

    async fn wait(&self) -> Exit {
        let receiver =
            async { self.receiver.recv().await.expect("joining a thread does not panic") };
        self.exit.get_or_init(|| receiver).await.clone()
    }
}

impl Drop for ExitWatcher {
    fn drop(&mut self) {
        self.handle.shut_down();
        if !self.exit.is_initialized() {
            // Fails only if the exit was received by a `wait` that was cancelled.
            let _ = self.receiver.recv_blocking();
        }
    }
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::testing::GenesisBuilder;
    use bitcraps_store::Identity;
    use bitcraps_store::lock::Lock;

    use super::*;

    #[test]
    fn a_dropped_node_has_released_its_data_directory() {
        let path = std::env::temp_dir().join(format!("bitcraps-smol-{}", std::process::id()));
        let (identity, _) = Identity::load_or_create(&path, 0, None).unwrap();
        let genesis = GenesisBuilder::new([&identity.keypair]).work_bits(0).build();
        DataDir::new(&path).adopt(&genesis).unwrap();

        let executor = Arc::new(Executor::new());
        let running = Running::launch(&executor, &Settings::embedded(&path), None, false).unwrap();
        assert_eq!(running.listens_on(), None);
        assert!(Lock::take(&path).is_err());
        drop(running);
        Lock::take(&path).unwrap();
        std::fs::remove_dir_all(path).unwrap();
    }
}
