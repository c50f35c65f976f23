//! The data that a full node gives to guests who join over Bluetooth.

use bitcraps_api::ticket::RoutedTicket;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::chain::game::InvitationTerms;
use bitcraps_protocol::keyring::NetworkKey;
use bitcraps_protocol::node::Node;
use bitcraps_store::data_dir::{DataDir, DataDirError};

/// The file with the group ticket of a guest on Bluetooth. Unlike `group-ticket`, it outlasts the
/// claim.
const TICKET_FILE: &str = "bluetooth-ticket";

/// The data for guests who join over Bluetooth.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RadioOffer {
    /// The genesis, for any holder of a ticket.
    pub genesis: Genesis,
    /// The newest key of a private network, which that ticket must have.
    pub key: Option<NetworkKey>,
    /// The game's current group ticket, for guests who know its code.
    pub ticket: Option<RoutedTicket>,
    /// Whether that ticket has expired, and must be withheld.
    pub has_expired: bool,
}

impl RadioOffer {
    /// Returns the offer of `node`. It has the `held` ticket, with the newest key, unless the host
    /// has revoked or replaced it.
    pub fn of(node: &Node, held: Option<RoutedTicket>) -> Self {
        let key = node.network_key().cloned();
        let terms = held.as_ref().and_then(|ticket| current_terms(node, ticket));
        let mut ticket = terms.and(held);
        if let Some(ticket) = &mut ticket {
            ticket.invitation.ticket.key.clone_from(&key);
        }
        let has_expired = terms.is_some_and(|terms| terms.expires <= node.header().time);
        Self { genesis: node.genesis().clone(), key, ticket, has_expired }
    }

    /// Stores a guest's group ticket, which its node then passes on.
    pub fn store_ticket(data_dir: &DataDir, ticket: &RoutedTicket) -> Result<(), DataDirError> {
        data_dir.write(TICKET_FILE, ticket.to_string().as_bytes())
    }

    /// Returns the stored ticket. A damaged one is ignored, since the next `join` replaces it.
    pub fn stored_ticket(data_dir: &DataDir) -> Option<RoutedTicket> {
        data_dir.read(TICKET_FILE).ok()??.parse().ok()
    }
}

/// Returns the terms of a group ticket, unless it is revoked or replaced.
pub(super) fn current_terms(node: &Node, ticket: &RoutedTicket) -> Option<InvitationTerms> {
    let pass = ticket.pass.as_ref()?;
    let invitation = node.state().game(&pass.host)?.invitation.as_ref()?;
    let is_current = !invitation.is_revoked && invitation.terms.key == pass.keypair().peer();
    is_current.then_some(invitation.terms)
}
