//! `POST /v1/invitations`: creates a ticket for the network, optionally with chips. This node's
//! account pays the chips to a new one-time key in the ticket. A ticket also names validators, so
//! that it works when this node is gone.

use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};

use bitcraps_api::endpoint::is_endpoint;
use bitcraps_api::gateway::{
    IrohEndpoint, NodeKeys, PageEndpoint, Routes, TICKET_GATEWAYS, TICKET_NODES,
};
use bitcraps_api::ticket::{HINTS, Invitation, RoutedTicket, Ticket, Voucher};
use bitcraps_api::{CauseCode, Code, InvitationRequest, RequestError};
use bitcraps_protocol::chain::{Operation, TableId};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::consensus::Decided;
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::event::Endpoint;
use bitcraps_protocol::identity::{Keypair, PeerId, ProofOfWork};
use bitcraps_protocol::wire::{List, Text};
use bitcraps_store::files;
use serde::{Deserialize, Serialize};

use super::ask;
use super::blocking::spawn_blocking;
use crate::net::tcp::{TRANSPORT, peer_of, public_address};
use crate::runtime::Handle;

/// The file in the data directory that lists all tickets with chips, so that none is lost if the
/// process exits between the payment and the response.
const RECORD_NAME: &str = "invitations";

/// An invitation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct InvitationView {
    /// The ticket. Anyone who has it can claim its chips.
    pub ticket: String,
    /// The chips that it carries.
    pub chips: u64,
    /// The node addresses in the ticket.
    pub hints: Vec<String>,
}

pub(super) struct Inviter {
    record: PathBuf,
    hints: Vec<String>,
}

impl Inviter {
    pub(super) fn new(data_dir: &Path, mut hints: Vec<String>) -> Self {
        hints.truncate(HINTS);
        Self { record: data_dir.join(RECORD_NAME), hints }
    }

    pub(super) fn data_dir(&self) -> &Path {
        self.record.parent().expect("it was joined to the data directory")
    }

    /// Returns the one-time keys of all tickets with chips that this node created.
    pub(super) fn ticket_keys(&self) -> Result<SortedSet<PeerId>, RequestError> {
        let text = match std::fs::read_to_string(&self.record) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
            Err(error) => {
                let message =
                    format!("cannot read {}: {error}; fix or move the file", self.record.display());
                return Err(RequestError::new(Code::Failed, CauseCode::STORAGE_ERROR, message));
            }
        };
        let vouchers =
            text.lines().filter_map(|line| line.parse::<Invitation>().ok()?.ticket.voucher);
        Ok(vouchers.map(|voucher| voucher.address().peer).collect())
    }

    /// Creates a ticket. If it carries chips, also returns the payment that the caller must
    /// submit.
    pub(super) async fn invite(
        &self,
        handle: &Handle,
        request: InvitationRequest,
    ) -> Result<(InvitationView, Option<Operation>), RequestError> {
        let InvitationRequest { chips, table, relay } = request;
        let table = table.map(TableId);
        if relay && (chips > 0 || table.is_some()) {
            let message = "a relay has no use for chips or a table: invite it without them";
            return Err(RequestError::invalid(message));
        }
        let (mut routed, addresses) = self.ticket(handle, table, relay).await?;
        let bits = routed.invitation.ticket.work_bits;
        let mut payment = None;
        if chips > 0 {
            let voucher =
                spawn_blocking(move || make_voucher(bits, chips).map_err(internal)).await?;
            let to = voucher.address();
            routed.invitation.ticket.voucher = Some(voucher);
            record(&self.record, &routed).map_err(internal)?;
            payment = Some(Operation::Transfer { to, amount: Chips(chips) });
        }
        Ok((InvitationView { ticket: routed.to_string(), chips, hints: addresses }, payment))
    }

    /// Creates a ticket without chips, and returns it with its addresses.
    pub(super) async fn ticket(
        &self,
        handle: &Handle,
        table: Option<TableId>,
        relay: bool,
    ) -> Result<(RoutedTicket, Vec<String>), RequestError> {
        let (network, name, bits, key, milestone, validators) = ask::query(handle, move |node| {
            if let Some(table) = table {
                node.state().table(table).ok_or_else(|| bitcraps_api::table_not_found(table))?;
            }
            let genesis = node.genesis();
            let key = node.network_key().filter(|_| !relay).cloned();
            let bits = genesis.proof_of_work_bits;
            let milestone = node.state().ends().last().and_then(Decided::as_end);
            let milestone = milestone.map(|closing| closing.milestone());
            let validators: Vec<_> = node.validator_endpoints().into_values().collect();
            Ok::<_, RequestError>((
                genesis.network(),
                node.status().name,
                bits,
                key,
                milestone,
                validators,
            ))
        })
        .await??;
        let addresses = self.addresses(&validators);
        let hints =
            addresses.iter().filter_map(|address| Text::new(address.as_str()).ok()).collect();
        let ticket = Ticket {
            network,
            name: Text::new(name).map_err(internal)?,
            hints: List::new(hints).map_err(internal)?,
            table,
            voucher: None,
            key,
            work_bits: bits,
        };
        let (invitation, routes) = (Invitation { ticket, milestone }, routes(handle, &validators));
        Ok((RoutedTicket { invitation, pass: None, routes }, addresses))
    }

    /// Returns this node's and its bootstrap peers' TCP addresses, and those of a few connected
    /// validators, which displace the last of the others.
    fn addresses(&self, validators: &[Vec<Endpoint>]) -> Vec<String> {
        let mut addresses: Vec<String> = self.hints.iter().map(|it| public_address(it)).collect();
        let tcp =
            validators.iter().filter_map(|all| all.iter().find(|it| it.transport == TRANSPORT));
        let tcp = tcp.map(|it| peer_of(it).into_owned()).filter(|it| is_endpoint(it));
        let mut others: Vec<String> = tcp.take(TICKET_NODES).collect();
        addresses.truncate(HINTS - others.len());
        others.retain(|other| !addresses.contains(other));
        addresses.append(&mut others);
        addresses
    }
}

/// Returns this node's gateways, its own keys there, and those of a few connected validators.
fn routes(handle: &Handle, validators: &[Vec<Endpoint>]) -> Routes {
    let Some(own) = handle.gateways().keys() else { return Routes::default() };
    let keys = |endpoints: &Vec<Endpoint>| {
        let link = endpoints.iter().find_map(IrohEndpoint::from_endpoint)?.key;
        let page_key =
            endpoints.iter().filter_map(PageEndpoint::from_endpoint).find_map(|it| match it {
                PageEndpoint::Gateway { key, .. } => Some(key),
                PageEndpoint::Local(_) => None,
            });
        Some(NodeKeys { link, page: page_key })
    };
    let nodes = [own].into_iter().chain(validators.iter().filter_map(keys)).take(TICKET_NODES);
    let gateways = handle.gateways().with_tokens().into_iter().take(TICKET_GATEWAYS);
    Routes {
        gateways: List::new(gateways.collect()).expect("the list is capped"),
        nodes: List::new(nodes.collect()).expect("the list is capped"),
    }
}

fn internal(error: impl std::fmt::Display) -> RequestError {
    RequestError::new(
        Code::Failed,
        CauseCode::INTERNAL_ERROR,
        format!("cannot create a ticket: {error}"),
    )
}

/// Generates a one-time key with its proof of work.
fn make_voucher(bits: u8, chips: u64) -> io::Result<Voucher> {
    let mut seed = [0; 32];
    getrandom::fill(&mut seed).map_err(io::Error::other)?;
    let proof = ProofOfWork::mine(Keypair::from_seed(seed).peer(), bits);
    Ok(Voucher { seed, proof, amount: Chips(chips) })
}

fn record(path: &Path, invitation: &impl std::fmt::Display) -> io::Result<()> {
    let mut file = files::private().read(true).append(true).create(true).open(path)?;
    let mut last = *b"\n";
    if file.metadata()?.len() > 0 {
        file.seek(SeekFrom::End(-1))?;
        file.read_exact(&mut last)?;
    }
    // A failed write may have left a partial line.
    let separator = if last == *b"\n" { "" } else { "\n" };
    file.write_all(format!("{separator}{invitation}\n").as_bytes())?;
    files::sync_data(&file)?;
    files::sync_name(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partial_line_does_not_spoil_the_next_ticket() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("invitations");
        std::fs::write(&path, "tick").unwrap();
        for ticket in ["ticket1", "ticket2"] {
            record(&path, &ticket).unwrap();
        }
        assert_eq!(std::fs::read_to_string(path).unwrap(), "tick\nticket1\nticket2\n");
    }
}
