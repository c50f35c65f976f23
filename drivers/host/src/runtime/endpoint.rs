//! Peer addresses as the protocol's endpoints, which the runtime stores and logs.

use std::borrow::Cow;

use bitcraps_api::endpoint::is_endpoint;
use bitcraps_api::gateway::IrohEndpoint;
use bitcraps_protocol::event::Endpoint;
use bytes::Bytes;

/// The tag of TCP in an [`Endpoint`].
pub const TRANSPORT: u8 = Endpoint::TCP;

/// The endpoint of `peer`, given as `host:port`.
pub fn endpoint_of(peer: &str) -> Endpoint {
    Endpoint { transport: TRANSPORT, bytes: Bytes::copy_from_slice(peer.as_bytes()) }
}

/// The `host:port` of an endpoint. It is not checked.
pub fn peer_of(endpoint: &Endpoint) -> Cow<'_, str> {
    String::from_utf8_lossy(&endpoint.bytes)
}

/// The text with which a later run can dial `endpoint`, if it is a valid TCP or iroh endpoint.
pub(crate) fn lasting_address(endpoint: &Endpoint) -> Option<String> {
    match endpoint.transport {
        TRANSPORT => Some(peer_of(endpoint).into_owned()).filter(|peer| is_endpoint(peer)),
        _ => IrohEndpoint::from_endpoint(endpoint).map(|endpoint| endpoint.to_string()),
    }
}
