//! One line of the log: an event as JSON, a space, and a signature in hexadecimal over the hash of
//! the line before and the JSON.

use bitcraps_protocol::identity::{Context, Domain, Epoch, Keypair, NetworkId, PeerId, Signature};
use bitcraps_protocol::wire::Hash;
use data_encoding::HEXLOWER;
use serde::{Deserialize, Serialize};

use super::Event;

/// An event with its number and time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// Its number, from 0.
    pub number: u64,
    /// When it was written, in milliseconds since the Unix epoch, by this machine's clock.
    pub time_ms: u64,
    /// What happened.
    #[serde(flatten)]
    pub event: Event,
}

impl Entry {
    /// The line of this entry, without its end, after the line with the hash `previous`.
    pub(super) fn sign(&self, keypair: &Keypair, network: NetworkId, previous: &Hash) -> String {
        let text = serde_json::to_string(self).expect("plain data has a JSON form");
        let Signature(signature) =
            keypair.sign(Domain::Audit, &context(network), &signed_bytes(previous, &text));
        format!("{text} {}", HEXLOWER.encode(&signature))
    }
}

/// A line that was read, with its signature not checked yet.
pub(super) struct Signed<'a> {
    pub(super) entry: Entry,
    text: &'a str,
    signature: Signature,
}

impl<'a> Signed<'a> {
    /// Fails with what is wrong with the line.
    pub(super) fn parse(line: &'a str) -> Result<Self, &'static str> {
        let signed = line.rsplit_once(' ').and_then(|(text, hex)| {
            let signature = HEXLOWER.decode(hex.as_bytes()).ok()?;
            Some((text, Signature(signature.try_into().ok()?)))
        });
        let (text, signature) = signed.ok_or("there is no signature")?;
        let entry = serde_json::from_str(text).map_err(|_| "it is not an event")?;
        Ok(Self { entry, text, signature })
    }

    /// Whether `peer` signed this line for the place after the line with the hash `previous`.
    pub(super) fn is_by(&self, peer: PeerId, network: NetworkId, previous: &Hash) -> bool {
        let bytes = signed_bytes(previous, self.text);
        peer.verify(Domain::Audit, &context(network), &bytes, &self.signature).is_ok()
    }
}

/// The hash that binds the next line to this one.
pub(super) fn hash(line: &str) -> Hash {
    Hash::of_bytes("bitcraps 2026 audit line", line.as_bytes())
}

fn signed_bytes(previous: &Hash, text: &str) -> Vec<u8> {
    [&previous.0, text.as_bytes()].concat()
}

const fn context(network: NetworkId) -> Context {
    Context { network, epoch: Epoch(0) }
}
