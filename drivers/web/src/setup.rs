//! The startup parameters of the page's node: its key, its stored state, and the ticket in its
//! URL.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use bitcraps_api::ticket::{GroupPass, RoutedTicket, Ticket};
use bitcraps_api::{RequestError, unhex};
use bitcraps_protocol::block::Milestone;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::identity::{Address, Keypair, NetworkId, ProofOfWork};
use bitcraps_protocol::keyring::StoredKeys;
use serde::Deserialize;

/// The startup parameters from the page's script. Bytes are hex-encoded.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Setup {
    /// The seed of the page's key: 32 random bytes that the page stores.
    pub seed: String,
    /// 32 random bytes, new for each start.
    pub entropy: String,
    /// The key's proof of work, if it was found before.
    pub proof: Option<u64>,
    /// The ticket that the page was opened with.
    pub ticket: Option<String>,
    /// The network of the server, for a page without a ticket.
    pub server: Option<Server>,
    /// The network to which the following stored values belong.
    pub kept_for: Option<String>,
    /// The stored genesis, if any.
    pub genesis: Option<String>,
    /// The stored recent headers, if any.
    #[serde(rename = "trail")]
    pub header_chain: Option<String>,
    /// The stored keys of a private network, if any.
    pub keys: Option<String>,
    /// The server of the links that come up by [`Happened::Up`](crate::Happened::Up), as
    /// `HOST:PORT`.
    pub endpoint: String,
}

/// The network of the server that served the page.
#[derive(Clone, Debug, Deserialize)]
pub struct Server {
    /// The network's id.
    pub network: String,
    /// Its name.
    pub name: String,
    /// The proof of work that the network requires of an identity, in leading zero bits.
    pub work_bits: u8,
}

/// A validated [`Setup`].
#[derive(Debug)]
pub(crate) struct Start {
    pub(crate) keypair: Keypair,
    pub(crate) entropy: [u8; 32],
    pub(crate) proof: Option<ProofOfWork>,
    pub(crate) ticket: Option<Ticket>,
    pub(crate) pass: Option<GroupPass>,
    /// The start of the epoch in which the ticket was created.
    pub(crate) milestone: Option<Milestone>,
    pub(crate) network: NetworkId,
    pub(crate) name: String,
    pub(crate) work_bits: u8,
    pub(crate) genesis: Option<Genesis>,
    pub(crate) header_chain: Option<Vec<u8>>,
    pub(crate) keys: StoredKeys,
    pub(crate) endpoint: String,
}

impl Setup {
    pub(crate) fn check(self) -> Result<Start, RequestError> {
        let routed = self.ticket.as_deref().map(read_ticket).transpose()?;
        let (invitation, pass) = routed.map(|it| (it.invitation, it.pass)).unzip();
        let milestone = invitation.as_ref().and_then(|it| it.milestone);
        let ticket = invitation.map(|it| it.ticket);
        let (network, name, work_bits) = match (&ticket, &self.server) {
            (Some(it), _) => (it.network, it.name.to_string(), it.work_bits),
            (None, Some(it)) => {
                let network =
                    it.network.parse().map_err(|_| bad("invalid network id from the server"))?;
                (network, it.name.clone(), it.work_bits)
            }
            (None, None) => return Err(bad("there is neither a ticket nor a network")),
        };
        if let (Some(ticket), Some(server)) = (&ticket, &self.server)
            && server.network != network.to_string()
        {
            return Err(bad(&format!(
                "this link to {:?} is out of date, or for another game; ask the host for a new one",
                &*ticket.name
            )));
        }
        // State stored for another network, or by another version, is fetched again.
        let is_same_network = self.kept_for.is_some_and(|of| of == network.to_string());
        let stored =
            |digits: Option<String>| digits.as_deref().filter(|_| is_same_network).and_then(unhex);
        let genesis = stored(self.genesis);
        let genesis = genesis.and_then(|bytes| Genesis::decode(&bytes).ok());
        let genesis = genesis.filter(|it| it.network() == network && it.check().is_ok());
        let keys = stored(self.keys);
        let keys = keys
            .and_then(|bytes| StoredKeys::decode(&bytes).ok())
            .unwrap_or_else(StoredKeys::nothing);
        let keys = match ticket.as_ref().and_then(|it| it.key.clone()) {
            Some(key) => keys.with(key),
            None => keys,
        };
        Ok(Start {
            keypair: Keypair::from_seed(bytes32(&self.seed)?),
            entropy: bytes32(&self.entropy)?,
            proof: self.proof.map(ProofOfWork),
            ticket,
            pass: pass.flatten(),
            milestone,
            network,
            name,
            work_bits,
            genesis,
            header_chain: stored(self.header_chain),
            keys,
            endpoint: self.endpoint,
        })
    }
}

impl Start {
    /// Returns the proof of work that the network requires, in bits.
    pub(crate) fn bits(&self) -> u8 {
        self.genesis.as_ref().map_or(self.work_bits, |genesis| genesis.proof_of_work_bits)
    }

    pub(crate) fn address(&self) -> Address {
        Address { peer: self.keypair.peer(), proof: self.proof.unwrap_or(ProofOfWork(0)) }
    }
}

pub(crate) fn read_ticket(text: &str) -> Result<RoutedTicket, RequestError> {
    text.parse().map_err(|error| bad(&format!("the ticket {error}")))
}

fn bytes32(digits: &str) -> Result<[u8; 32], RequestError> {
    unhex(digits).and_then(|bytes| bytes.try_into().ok()).ok_or_else(|| bad("a seed has 32 bytes"))
}

pub(crate) fn bad(message: &str) -> RequestError {
    RequestError::invalid(message)
}
