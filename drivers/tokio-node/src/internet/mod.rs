//! Links across routers through gateways, available with the `internet` feature.
//!
//! A node without a gateway opens no socket here and contacts nobody.

#[cfg(not(feature = "internet"))]
mod absent;
#[cfg(feature = "internet")]
mod built;

use std::io;

use bitcraps_api::gateway::{IROH_TRANSPORT, IrohEndpoint};
use bitcraps_host::Links;
use bitcraps_host::config::Settings;
use bitcraps_host::net::tcp::Limits;
use bitcraps_host::net::via::Via;
use bitcraps_protocol::identity::{Keypair, NetworkId};
use bitcraps_store::data_dir::{DataDir, DataDirError};

#[cfg(not(feature = "internet"))]
use self::absent as imp;
#[cfg(feature = "internet")]
use self::built as imp;
pub(crate) use self::imp::Internet;
pub use self::imp::{Stream, check, connect};

/// Whether this build can use gateways.
pub const IS_BUILT: bool = cfg!(feature = "internet");

/// An error from starting the links through gateways. An unreachable gateway is not an error; it is
/// retried.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum InternetError {
    /// The crate was built without the `internet` feature.
    #[error(
        "this build cannot use gateways; use --via off, or reinstall with: {}",
        crate::features::install_command("internet")
    )]
    NotBuilt,
    /// The stored gateways cannot be read or written.
    #[error(transparent)]
    Home(#[from] DataDirError),
    /// The file with root certificates cannot be used.
    #[error("{0}")]
    Roots(String),
    /// A gateway's address is invalid, or the operating system provides no socket.
    #[error("cannot start the links through the gateway {0}; check --via")]
    Start(io::Error),
}

/// The parameters of a node's links through gateways.
#[cfg_attr(not(feature = "internet"), expect(dead_code, reason = "only iroh reads them"))]
pub(crate) struct InternetConfig<'a> {
    pub(crate) via: Via,
    pub(crate) keypair: &'a Keypair,
    pub(crate) network: NetworkId,
    /// The bootstrap peers.
    pub(crate) peers: Vec<IrohEndpoint>,
    /// The limits shared with TCP.
    pub(crate) limits: Limits,
    /// The maximum number of inbound connections, not counting those of known validators.
    pub(crate) max_strangers: usize,
    /// Whether pages may connect through the gateways.
    pub(crate) admits_pages: bool,
}

/// Checks the settings as a start does, without contacting anybody. Returns a description of the
/// gateways, or `None` if the node uses none.
pub(crate) fn preflight(
    config: &Settings,
    data_dir: &DataDir,
) -> Result<Option<String>, InternetError> {
    let via = Via::load(config, data_dir, &[])?;
    let is_named = config.via.value.as_ref().is_some_and(|via| !via.is_empty());
    // A ticket's gateways are optional, because its TCP addresses may work.
    if via.gateways.is_empty() || !(IS_BUILT || is_named) {
        return Ok(None);
    }
    imp::validate(&via)?;
    let names: Vec<_> = via.gateways.iter().map(ToString::to_string).collect();
    Ok(Some(names.join(", ")))
}

/// Starts the links through the gateways in `config`, if there are any.
pub(crate) async fn start(
    links: Links,
    config: InternetConfig<'_>,
) -> Result<Option<Internet>, InternetError> {
    if IS_BUILT && !config.via.gateways.is_empty() {
        return Internet::start(links, config).await.map(Some);
    }
    // The status then says why these peers are unreachable.
    let reason = match IS_BUILT {
        true => "this node has no gateway: set --via".to_owned(),
        false => InternetError::NotBuilt.to_string(),
    };
    let failing = links.clone();
    links.dialer(IROH_TRANSPORT, move |endpoint| failing.dial_failed_because(endpoint, &reason));
    config.peers.iter().for_each(|peer| links.discovered(peer.to_endpoint()));
    Ok(None)
}
