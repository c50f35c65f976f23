//! The ticket and the genesis that `join` needs, from a file, the network or Bluetooth.

use std::path::Path;

use anyhow::bail;
use bitcraps_api::gateway::IrohEndpoint;
use bitcraps_api::ticket::RoutedTicket;
use bitcraps_host::api::{RadioCode, RadioCodeError, RadioOffer};
use bitcraps_host::config::{Settings, Source};
use bitcraps_host::net::via::Via;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::wire::ArmorError;
use bitcraps_store::data_dir::{DataDir, read_genesis};
use bitcraps_tokio::api_client::ClientError;
use bitcraps_tokio_node::fetch::fetch_genesis_via;
use bitcraps_tokio_node::radio;

use crate::cli::exit::Usage;
use crate::cli::output::aside;

const NO_TICKET: &str = "the ticket is missing: `join` needs the host's whole link, which the host \
    gets by typing `link`. The short address and code on the host's screen are for browsers";
const SEARCHING: &str = "searching for the game over Bluetooth, for up to two minutes";

/// Returns the ticket that `text` stands for, and its genesis if that is in `file` or came with it.
/// A code turns Bluetooth on. Nothing is stored.
pub(crate) async fn resolve(
    config: &mut Settings,
    text: &str,
    file: Option<&Path>,
) -> anyhow::Result<(RoutedTicket, Option<Genesis>)> {
    let given = file.map(read_genesis).transpose()?;
    let (ticket, received) = match (text.parse(), text.parse()) {
        (Ok(ticket), _) => (ticket, None),
        (Err(_), Ok(code)) => redeem(config, code).await?,
        (Err(ArmorError::Prefix(_)), Err(typo)) if typo != RadioCodeError::Unrelated => {
            bail!(Usage(format!("{typo}")))
        }
        (Err(ArmorError::Prefix(_)), Err(_)) if !text.to_lowercase().contains("ticket") => {
            bail!(Usage(NO_TICKET.into()))
        }
        (Err(error), Err(_)) => bail!(Usage(format!("the ticket {error}"))),
    };
    let wanted = ticket.invitation.ticket.network;
    if let Some((path, other)) = file.zip(given.as_ref()).filter(|(_, it)| it.network() != wanted) {
        bail!(Usage(format!(
            "{} is the genesis of network {}, but the ticket is for {}; copy the file `genesis` \
             from the host's data directory",
            path.display(),
            other.network().short(),
            wanted.short()
        )));
    }
    Ok((ticket, given.or(received)))
}

async fn redeem(
    config: &mut Settings,
    code: RadioCode,
) -> anyhow::Result<(RoutedTicket, Option<Genesis>)> {
    if !config.bluetooth.value && config.bluetooth.source != Source::Default {
        bail!(Usage("a code works only over Bluetooth: use --bluetooth on, or the link".into()));
    }
    radio::check()
        .map_err(|error| Usage(format!("without the link, you need Bluetooth: {error}")))?;
    config.bluetooth.value = true;
    let stored = RadioOffer::stored_ticket(&DataDir::new(&config.data_dir.value));
    if let Some(ticket) = stored.filter(|ticket| RadioCode::of(ticket).as_ref() == Some(&code)) {
        return Ok((ticket, None));
    }
    aside(SEARCHING);
    let found = radio::redeem_code(config, code, aside).await;
    let (routed, genesis) = found.map_err(ClientError::from)?;
    Ok((routed, Some(genesis)))
}

/// Refuses settings with which a joining node would dial nobody.
pub(crate) fn check_peers(config: &Settings) -> Result<(), Usage> {
    if config.exchange.value || config.bluetooth.value || !config.peers.value.is_empty() {
        return Ok(());
    }
    Err(Usage(format!(
        "with `exchange` off ({}), the node does not dial the ticket's addresses: name a node with \
         --peers HOST:PORT, or pass --exchange on",
        config.exchange.source
    )))
}

/// Fetches the genesis from the nodes in the settings and in the ticket, or else over Bluetooth. It
/// stores nothing, so a failed join leaves no gateway behind for later starts to contact.
pub(crate) async fn fetch(
    config: &Settings,
    data_dir: &DataDir,
    routed: &RoutedTicket,
) -> anyhow::Result<Genesis> {
    let ticket = &routed.invitation.ticket;
    let via = Via::load(config, data_dir, &routed.routes.gateways)?;
    let mut tcp = Vec::new();
    let mut keys = Vec::new();
    for peer in &config.peers.value {
        match peer.parse::<IrohEndpoint>() {
            Ok(peer) => keys.push(peer.key),
            Err(_) => tcp.push(peer.clone()),
        }
    }
    if config.exchange.value {
        tcp.extend(ticket.hints.iter().map(ToString::to_string));
        keys.extend(routed.routes.nodes.iter().map(|node| node.link));
    }
    let at_each =
        |key| via.gateways.iter().cloned().map(move |gateway| IrohEndpoint { key, gateway });
    let iroh: Vec<IrohEndpoint> = keys.into_iter().flat_map(at_each).collect();
    let roots = via.roots.as_deref();
    let fetched = fetch_genesis_via(&tcp, &iroh, roots, ticket.network, ticket.key.as_ref()).await;
    let error = match fetched {
        Ok(genesis) => return Ok(genesis),
        Err(error) => anyhow::Error::from(error),
    };
    if !config.bluetooth.value {
        return Err(error.context(
            "cannot fetch the network's genesis from the nodes in the ticket (ask for a new \
             ticket, name a running node with --peers, or near the host try --bluetooth on)",
        ));
    }
    if radio::check().is_ok() {
        aside(SEARCHING);
    }
    radio::fetch_genesis(config, routed, aside).await.map_err(|reason| {
        error.context(format!(
            "cannot fetch the network's genesis: {reason}\nthe nodes in the ticket failed too"
        ))
    })
}
