//! TCP addresses as the protocol's endpoints, which the runtime stores and logs.

use std::borrow::Cow;

use bitcraps_protocol::event::Endpoint;
use bytes::Bytes;

/// The tag of TCP in an [`Endpoint`].
pub const TRANSPORT: u8 = 0;

/// The endpoint of `peer`, given as `host:port`.
pub fn endpoint_of(peer: &str) -> Endpoint {
    Endpoint { transport: TRANSPORT, bytes: Bytes::copy_from_slice(peer.as_bytes()) }
}

/// The `host:port` of an endpoint. It is not checked.
pub fn peer_of(endpoint: &Endpoint) -> Cow<'_, str> {
    String::from_utf8_lossy(&endpoint.bytes)
}
