//! `POST /v1/invitations`: creates a ticket for the network, optionally with chips. This node's
//! account pays the chips to a new one-time key in the ticket.

use std::collections::BTreeSet;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use bitcraps_api::ticket::{HINTS, Invitation, Ticket, Voucher};
use bitcraps_protocol::chain::{Operation, TableId};
use bitcraps_protocol::consensus::Decided;
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::identity::{Keypair, PeerId, ProofOfWork};
use bitcraps_protocol::wire::{List, Text};
use bitcraps_store::files;
use serde::{Deserialize, Serialize};

use super::elsewhere::elsewhere;
use super::{Code, Failure, InvitationRequest, ask};
use crate::net::tcp::public_address;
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
    pub(super) fn ticket_keys(&self) -> Result<BTreeSet<PeerId>, Failure> {
        let text = match std::fs::read_to_string(&self.record) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
            Err(error) => {
                let message =
                    format!("cannot read {}: {error}; fix or move the file", self.record.display());
                return Err(Failure::new(Code::Failed, message));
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
    ) -> Result<(InvitationView, Option<Operation>), Failure> {
        let InvitationRequest { chips, table, relay } = request;
        let table = table.map(TableId);
        if relay && (chips > 0 || table.is_some()) {
            let message = "a relay has no use for chips or a table: invite it without them";
            return Err(Failure::new(Code::BadRequest, message));
        }
        let (mut invitation, addresses) = self.ticket(handle, table, relay).await?;
        let bits = invitation.ticket.work_bits;
        let mut payment = None;
        if chips > 0 {
            let voucher = elsewhere(move || make_voucher(bits, chips).map_err(internal)).await?;
            let to = voucher.address();
            invitation.ticket.voucher = Some(voucher);
            record(&self.record, &invitation).map_err(internal)?;
            payment = Some(Operation::Transfer { to, amount: Chips(chips) });
        }
        Ok((InvitationView { ticket: invitation.to_string(), chips, hints: addresses }, payment))
    }

    /// Creates a ticket without chips, and returns it with its addresses.
    pub(super) async fn ticket(
        &self,
        handle: &Handle,
        table: Option<TableId>,
        relay: bool,
    ) -> Result<(Invitation, Vec<String>), Failure> {
        let (network, name, bits, key, milestone) = ask::query(handle, move |node| {
            if let Some(table) = table {
                super::table(node.state(), table)?;
            }
            let genesis = node.genesis();
            let key = node.network_key().filter(|_| !relay).cloned();
            let bits = genesis.proof_of_work_bits;
            let milestone = node.state().ends().last().and_then(Decided::as_end);
            let milestone = milestone.map(|closing| closing.milestone());
            Ok::<_, Failure>((genesis.network(), node.status().name, bits, key, milestone))
        })
        .await??;
        let addresses: Vec<String> = self.hints.iter().map(|hint| public_address(hint)).collect();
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
        Ok((Invitation { ticket, milestone }, addresses))
    }
}

fn internal(error: impl std::fmt::Display) -> Failure {
    Failure::new(Code::Failed, format!("cannot create a ticket: {error}"))
}

/// Generates a one-time key with its proof of work.
fn make_voucher(bits: u8, chips: u64) -> io::Result<Voucher> {
    let mut seed = [0; 32];
    getrandom::fill(&mut seed).map_err(io::Error::other)?;
    let proof = ProofOfWork::mine(Keypair::from_seed(seed).peer(), bits);
    Ok(Voucher { seed, proof, amount: Chips(chips) })
}

fn record(path: &Path, invitation: &Invitation) -> io::Result<()> {
    let mut file = files::private().append(true).create(true).open(path)?;
    writeln!(file, "{invitation}")?;
    files::sync_data(&file)
}
