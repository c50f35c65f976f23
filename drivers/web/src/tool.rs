//! Stateless functions for the page's script: the messages of key copies and of a gateway's
//! handshake, addresses, QR codes, tickets and the terms of bets.
//! Browsers withhold their own cryptography from pages that are served over plain HTTP.

use alloc::string::{String, ToString as _};
use alloc::vec;
use alloc::vec::Vec;

use bitcraps_api::key_copy::{Deposit, Recipient};
use bitcraps_api::ticket::{Invitation, RoutedTicket, Ticket};
use bitcraps_api::{RequestError, hex, phrase, unhex};
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::identity::{Address, Keypair, PeerId, ProofOfWork};
use bitcraps_protocol::keyring::{NetworkKey, StoredKeys};
use bitcraps_protocol::wire::{List, Text};
use qrcodegen_no_heap::{QrCode, QrCodeEcc, Version};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::quote::quote;
use crate::routes::{describe, relay_proof, routes};
use crate::setup::{Server, bad, read_ticket};

/// A call of a stateless function. Bytes are hex-encoded.
#[derive(Deserialize)]
#[serde(tag = "tool", rename_all = "snake_case", deny_unknown_fields)]
enum Tool {
    /// Encrypts a [`Deposit`].
    Deposit { seed: String, is_wanted: bool, challenge: String, to: String, entropy: String },
    /// Returns the public key of a [`Recipient`].
    Recipient { secret: String },
    /// Decrypts a returned key, and returns its seed.
    Open { secret: String, message: String },
    /// Returns the public key and the recovery phrase of a seed.
    Key { seed: String },
    /// Returns an address for paying an existing account, which needs no proof of work.
    Address { peer: String },
    /// Returns the rows of a QR code, with `1` for a dark module.
    Qr { text: String },
    /// Returns a ticket without chips if the stored keys are those of a private network, or if
    /// there are gateways. `nodes` has the link key and then the page key of each node.
    Ticket {
        server: Server,
        keys: String,
        #[serde(default)]
        gateways: Vec<String>,
        #[serde(default)]
        nodes: Vec<String>,
    },
    /// Returns the access token of the newest stored key, if they are those of a private network.
    AccessToken { keys: String },
    /// Returns the network and the routes of a ticket.
    Routes { text: String },
    /// Answers a gateway's challenge.
    RelayProof { seed: String, challenge: String },
    /// Returns the terms of a bet; see [`quote`].
    Quote { rules: Value, bet: String, point: u8, stake: u64 },
}

/// Runs the stateless function that the JSON in `call` describes.
pub fn call_tool(call: &[u8]) -> Result<Value, RequestError> {
    Ok(match serde_json::from_slice(call).map_err(|error| bad(&error.to_string()))? {
        Tool::Deposit { seed, is_wanted, challenge, to, entropy } => {
            let (challenge, seed) = (bytes(&challenge)?, bytes::<32>(&seed)?.into());
            let message =
                Deposit { is_wanted, challenge, seed }.seal(&bytes(&to)?, bytes(&entropy)?);
            json!(hex(&message.ok_or_else(|| bad("the server's key is invalid"))?))
        }
        Tool::Recipient { secret } => json!(hex(&Recipient::new(bytes(&secret)?).public())),
        Tool::Open { secret, message } => {
            let recipient = Recipient::new(bytes(&secret)?);
            let seed = unhex(&message).and_then(|message| recipient.open_return(&message));
            json!(hex(&*seed.ok_or_else(|| bad("the returned key is damaged"))?))
        }
        Tool::Key { seed } => {
            let seed = bytes(&seed)?;
            let peer = Keypair::from_seed(seed).peer().to_string();
            json!({ "peer": peer, "words": *phrase::of(&seed) })
        }
        Tool::Address { peer } => {
            json!(Address { peer: PeerId(bytes(&peer)?), proof: ProofOfWork(0) }.to_string())
        }
        Tool::Quote { rules, bet, point, stake } => {
            quote(rules, &bet, point, Chips(stake)).ok_or_else(|| bad("unknown bet or rules"))?
        }
        Tool::Qr { text } => json!(qr_rows(&text)?),
        Tool::Ticket { server, keys, gateways, nodes } => {
            let nodes = nodes.iter().map(|key| bytes(key)).collect::<Result<Vec<_>, _>>()?;
            let routes = routes(&gateways, &nodes)?;
            let ticket = ticket(server, &keys).filter(|it| it.key.is_some() || !routes.is_empty());
            json!(ticket.map(|ticket| {
                let invitation = Invitation { ticket, milestone: None };
                RoutedTicket { invitation, pass: None, routes }.to_string()
            }))
        }
        Tool::AccessToken { keys } => {
            json!(newest_key(&keys).map(|key| key.access_token().to_string()))
        }
        Tool::Routes { text } => describe(&read_ticket(&text)?),
        Tool::RelayProof { seed, challenge } => {
            json!(hex(&relay_proof(bytes(&seed)?, bytes(&challenge)?)))
        }
    })
}

fn bytes<const N: usize>(digits: &str) -> Result<[u8; N], RequestError> {
    let bytes = unhex(digits).and_then(|bytes| bytes.try_into().ok());
    bytes.ok_or_else(|| bad("the key is incomplete or damaged"))
}

fn qr_rows(text: &str) -> Result<Vec<String>, RequestError> {
    let (mut work, mut out) =
        (vec![0; Version::MAX.buffer_len()], vec![0; Version::MAX.buffer_len()]);
    let (level, min, max) = (QrCodeEcc::Low, Version::MIN, Version::MAX);
    let code = QrCode::encode_text(text, &mut work, &mut out, level, min, max, None, true);
    let code = code.map_err(|_| bad("the link is too long for a QR code"))?;
    let row = |y| (0..code.size()).map(|x| if code.get_module(x, y) { '1' } else { '0' }).collect();
    Ok((0..code.size()).map(row).collect())
}

fn newest_key(keys: &str) -> Option<NetworkKey> {
    let stored = StoredKeys::decode(&unhex(keys)?).ok()?;
    stored.keys.iter().cloned().max_by_key(NetworkKey::version)
}

fn ticket(server: Server, keys: &str) -> Option<Ticket> {
    Some(Ticket {
        network: server.network.parse().ok()?,
        name: Text::new(server.name).ok()?,
        hints: List::new(Vec::new()).ok()?,
        table: None,
        voucher: None,
        key: newest_key(keys),
        work_bits: server.work_bits,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(call: Value) -> Result<Value, RequestError> {
        call_tool(call.to_string().as_bytes())
    }

    #[test]
    fn qr_code_is_square_with_finder_patterns_and_has_a_size_limit() {
        let rows = qr_rows("http://192.0.2.1:7713/#table=1").unwrap();
        assert!(rows.len() == 25 && rows.iter().all(|row| row.len() == 25));
        assert!(rows[0].starts_with("11111110") && rows[0].ends_with("01111111"));
        assert!(qr_rows(&"a".repeat(5000)).is_err());
    }

    #[test]
    fn ticket_preserves_gateways_and_page_endpoints() {
        let server = json!({ "network": "ab".repeat(32), "name": "kitchen", "work_bits": 8 });
        let ticket = |gateways: &[&str], nodes: &[&str]| {
            run(json!({
                "tool": "ticket", "server": server, "keys": "", "gateways": gateways, "nodes": nodes,
            }))
        };
        assert_eq!(ticket(&[], &[]), Ok(Value::Null));
        let (link, page_key) = ("01".repeat(32), "02".repeat(32));
        let text = ticket(&["https://a.example/?token=T"], &[&link, &page_key]).unwrap();
        let gateways = json!([{ "url": "https://a.example/", "token": "T" }]);
        let nodes = json!([{ "link": link, "door": page_key }]);
        let routes = json!({ "server": server, "gateways": gateways, "nodes": nodes });
        assert_eq!(run(json!({ "tool": "routes", "text": text })), Ok(routes));
        assert!(ticket(&["http://a.example/"], &[]).is_err());
    }

    #[test]
    fn address_of_a_key_pays_that_key() {
        let text = run(json!({ "tool": "address", "peer": "07".repeat(32) })).unwrap();
        assert_eq!(text.as_str().unwrap().parse::<Address>().unwrap().peer, PeerId([7; 32]));
    }

    #[test]
    fn damaged_input_is_an_error() {
        assert!(run(json!({ "tool": "key", "seed": "07".repeat(32) })).is_ok());
        assert!(run(json!({ "tool": "key", "seed": "07".repeat(31) })).is_err());
        assert!(
            run(json!({ "tool": "open", "secret": "07".repeat(32), "message": "00" })).is_err()
        );
    }
}
