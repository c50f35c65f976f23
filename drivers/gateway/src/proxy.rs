//! The reverse proxies in front of a gateway on plain HTTP.

use std::net::IpAddr;
use std::sync::Once;

use bitcraps_host::net::forwarded;
use bitcraps_protocol::mesh::AddressRange;
use hyper::HeaderMap;

/// The proxies whose `X-Forwarded-For` is believed.
pub(crate) struct Proxies {
    listed: Vec<AddressRange>,
    warning: Once,
}

impl Proxies {
    /// Trusts `listed`, or this machine if it is empty.
    pub(crate) fn new(listed: Vec<AddressRange>) -> Self {
        Self { listed, warning: Once::new() }
    }

    /// Returns the client's address, if a trusted proxy reports it. Any other `peer` may be a proxy
    /// too, so its own address says nothing about the client.
    pub(crate) fn client(&self, headers: &HeaderMap, peer: IpAddr) -> Option<IpAddr> {
        let values = headers.get_all("x-forwarded-for").into_iter();
        let values = values.map(|value| value.to_str().unwrap_or_default());
        let client = forwarded::client(peer, values, |hop| self.contains(hop)).to_canonical();
        if self.contains(peer) && !self.contains(client) {
            return Some(client);
        }
        if !self.contains(peer) {
            self.warning.call_once(|| {
                tracing::warn!(
                    "--clients-per-address does not apply to connections from {peer}; if that is \
                     your proxy, add it to --trusted-proxies"
                );
            });
        }
        None
    }

    fn contains(&self, address: IpAddr) -> bool {
        if self.listed.is_empty() {
            return address.to_canonical().is_loopback();
        }
        self.listed.iter().any(|range| range.contains(address))
    }
}
