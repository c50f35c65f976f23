//! The ways in which the page reaches nodes, as JSON for its script, and the proof with which it
//! signs in at a gateway. The script (`page/node/routes.js`) decides which of them it may use.

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use bitcraps_api::gateway::{Gateway, NodeKeys, PageEndpoint, RelayKey, Routes};
use bitcraps_api::ticket::RoutedTicket;
use bitcraps_api::{RequestError, hex};
use bitcraps_protocol::event::Endpoint;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::wire::{Hash, List};
use ed25519_dalek::{Signer as _, SigningKey};
use serde_json::{Value, json};

use crate::setup::bad;

/// The context in which iroh's relay protocol derives the signed message from its challenge.
const CHALLENGE_CONTEXT: &str = "iroh-relay handshake v1 challenge signature";

/// Returns a ticket's network, its gateways with their tokens, and the keys of its nodes.
pub(crate) fn describe(RoutedTicket { invitation, routes, .. }: &RoutedTicket) -> Value {
    let ticket = &invitation.ticket;
    let gateway = |it: &Gateway| json!({ "url": it.url(), "token": it.token() });
    let node = |it: &NodeKeys| Some(json!({ "link": hex(&it.link.0), "door": hex(&it.page?.0) }));
    json!({
        "server": {
            "network": ticket.network.to_string(),
            "name": ticket.name.to_string(),
            "work_bits": ticket.work_bits,
        },
        "gateways": routes.gateways.iter().map(gateway).collect::<Value>(),
        "nodes": routes.nodes.iter().filter_map(node).collect::<Value>(),
    })
}

/// Builds a ticket's routes from gateway URLs, and from pairs of a link key and a page key.
pub(crate) fn routes(gateways: &[String], keys: &[[u8; 32]]) -> Result<Routes, RequestError> {
    let gateways = gateways.iter().map(|it| it.parse().ok()).collect::<Option<Vec<Gateway>>>();
    let node = |[link, page_key]: &[[u8; 32]; 2]| NodeKeys {
        link: RelayKey(*link),
        page: Some(RelayKey(*page_key)),
    };
    let nodes = List::new(keys.as_chunks().0.iter().map(node).collect()).ok();
    let routes = gateways.and_then(|it| List::new(it).ok()).zip(nodes);
    let (gateways, nodes) = routes.ok_or_else(|| bad("the stored gateways are damaged"))?;
    Ok(Routes { gateways, nodes })
}

/// Lists the well-formed entries of a peer's directory.
pub(crate) fn directory(entries: &[(PeerId, Endpoint)]) -> Value {
    let entry = |(peer, endpoint): &(PeerId, Endpoint)| {
        let peer = peer.to_string();
        Some(match PageEndpoint::from_endpoint(endpoint)? {
            PageEndpoint::Gateway { key, gateway } => {
                json!({ "peer": peer, "door": hex(&key.0), "url": gateway.url() })
            }
            PageEndpoint::Local(address) => json!({ "peer": peer, "address": address }),
        })
    };
    entries.iter().filter_map(entry).collect()
}

/// Answers a relay's challenge with the throwaway key of `seed`: the public key, the signature's
/// length, and the signature.
pub(crate) fn relay_proof(seed: [u8; 32], challenge: [u8; 16]) -> Vec<u8> {
    let key = SigningKey::from_bytes(&seed);
    let signature = key.sign(&Hash::of_bytes(CHALLENGE_CONTEXT, &challenge).0).to_bytes();
    [key.verifying_key().as_bytes(), &[signature.len() as u8][..], &signature].concat()
}
