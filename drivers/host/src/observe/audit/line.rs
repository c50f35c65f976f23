//! The line format: an event as JSON, a space, and a hexadecimal signature over the previous
//! line's hash and the JSON.

use bitcraps_protocol::identity::{Context, Domain, Epoch, Keypair, NetworkId, PeerId, Signature};
use bitcraps_protocol::wire::Hash;
use data_encoding::HEXLOWER;
use serde::{Deserialize, Serialize};

use super::Event;

/// An event with its number and time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The sequence number, starting at 0.
    pub number: u64,
    /// The local time of writing, in Unix milliseconds.
    pub time_ms: u64,
    /// The event.
    #[serde(flatten)]
    pub event: Event,
}

impl Entry {
    /// Returns the signed line, without a newline. `previous` is the hash of the previous line.
    pub(super) fn sign(&self, keypair: &Keypair, network: NetworkId, previous: &Hash) -> String {
        let text = serde_json::to_string(self).expect("plain data has a JSON form");
        let Signature(signature) =
            keypair.sign(Domain::Audit, &context(network), &signed_bytes(previous, &text));
        format!("{text} {}", HEXLOWER.encode(&signature))
    }
}

/// A parsed line with an unverified signature.
pub(super) struct Signed<'a> {
    pub(super) entry: Entry,
    text: &'a str,
    signature: Signature,
}

impl<'a> Signed<'a> {
    /// Parses a line, or describes why it is invalid.
    pub(super) fn parse(line: &'a str) -> Result<Self, &'static str> {
        let signed = line.rsplit_once(' ').and_then(|(text, hex)| {
            let signature = HEXLOWER.decode(hex.as_bytes()).ok()?;
            Some((text, Signature(signature.try_into().ok()?)))
        });
        let (text, signature) = signed.ok_or("the signature is missing")?;
        let entry = serde_json::from_str(text).map_err(|_| "the entry is not a valid event")?;
        Ok(Self { entry, text, signature })
    }

    /// Returns whether `peer` signed this line as the successor of the line with hash `previous`.
    pub(super) fn is_by(&self, peer: PeerId, network: NetworkId, previous: &Hash) -> bool {
        let bytes = signed_bytes(previous, self.text);
        peer.verify(Domain::Audit, &context(network), &bytes, &self.signature).is_ok()
    }
}

/// Returns the hash that chains the next line to this one.
pub(super) fn hash(line: &str) -> Hash {
    Hash::of_bytes("bitcraps 2026 audit line", line.as_bytes())
}

fn signed_bytes(previous: &Hash, text: &str) -> Vec<u8> {
    [&previous.0, text.as_bytes()].concat()
}

const fn context(network: NetworkId) -> Context {
    Context { network, epoch: Epoch(0) }
}
