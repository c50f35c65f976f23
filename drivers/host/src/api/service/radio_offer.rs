//! Assembles the node's offer to guests who join over Bluetooth.

use bitcraps_api::ticket::RoutedTicket;
use bitcraps_protocol::node::Node;
use bitcraps_store::data_dir::DataDir;

use super::Service;
use crate::api::ask;
use crate::api::radio_offer::{RadioOffer, current_terms};
use crate::sys::sync::lock;

impl Service {
    /// Returns the offer with the ticket to this node's game, or else to the one that it has
    /// joined. Only a running full node has an offer.
    #[doc(hidden)]
    pub async fn radio_offer(&self) -> Option<RadioOffer> {
        if self.is_light || self.is_relay {
            return None;
        }
        let own = self.own_group_ticket().await;
        let is_host = own.is_some();
        let held =
            own.or_else(|| RadioOffer::stored_ticket(&DataDir::new(self.inviter.data_dir())));
        let read = |node: &Node| {
            let terms = held.as_ref().and_then(|ticket| current_terms(node, ticket));
            (RadioOffer::of(node, held), terms)
        };
        let (offer, terms) = ask::query(&self.handle, read).await.ok()?;
        // The last block may be old, so the clock decides.
        let expires_ms = terms.map(|terms| {
            let mut timekeeper = lock(&self.timekeeper);
            if is_host {
                timekeeper.real_terms(terms).expires.as_millis()
            } else {
                timekeeper.timeline().local_ms(terms.expires.as_millis())
            }
        });
        Some(RadioOffer { has_expired: expires_ms.is_some_and(|ms| self.has_expired(ms)), ..offer })
    }

    async fn own_group_ticket(&self) -> Option<RoutedTicket> {
        let read = |node: &Node| node.state().game(&node.address().peer)?.invitation.clone();
        let current = ask::query(&self.handle, read).await.ok()??;
        let pass = self.group_link.current_pass(self.handle.status().peer, Some(&current))?;
        let (ticket, _) = self.inviter.ticket(&self.handle, None, false).await.ok()?;
        Some(RoutedTicket { pass: Some(pass), ..ticket })
    }
}
