//! Deprecated items.

use crate::gateway::{PageEndpoint, Routes};

impl Routes {
    /// Returns the page endpoint of each node at each gateway, with the gateway's token.
    #[doc(hidden)]
    #[deprecated(since = "0.5.0", note = "build them from `nodes` and `gateways`")]
    pub fn doors(&self) -> impl Iterator<Item = PageEndpoint> {
        self.nodes.iter().filter_map(|node| node.door).flat_map(|key| {
            self.gateways.iter().cloned().map(move |gateway| PageEndpoint::Door { key, gateway })
        })
    }
}
