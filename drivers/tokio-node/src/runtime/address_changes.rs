//! Waits for a change of the addresses in a running node's tickets and links.

use tokio::sync::watch;

use super::Running;
use crate::sys::NetworkChanges;

/// The subscription from [`Running::address_changes`].
#[doc(hidden)]
pub struct AddressChanges {
    network: NetworkChanges,
    /// The page's URL follows the network a moment later.
    page: Option<watch::Receiver<()>>,
}

impl Running {
    /// Subscribes to changes of [`ticket_address`](Self::ticket_address),
    /// [`current_link_page`](Self::current_link_page) and the machine's other addresses.
    #[doc(hidden)]
    pub fn address_changes(&self) -> AddressChanges {
        let page = self.web.as_ref().map(|web| web.moves.clone());
        AddressChanges { network: NetworkChanges::subscribe(), page }
    }
}

impl AddressChanges {
    /// Waits until an address may have changed since the last call. It returns at once on a system
    /// that announces no changes, so leave an interval between calls.
    pub async fn wait(&mut self) {
        let page_move = async { self.page.as_mut()?.changed().await.ok() };
        tokio::select! {
            () = self.network.next() => {}
            Some(()) = page_move => {}
        }
    }
}
