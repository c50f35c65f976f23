//! The fuzz target `wire`: every value that decodes has exactly one encoding.

use alloc::string::ToString;
use alloc::vec;
use alloc::vec::Vec;
use core::fmt::{Debug, Display};
use core::str::FromStr;
use core::time::Duration;

use super::Choices;
use crate::beacon::generation::{Complaint, Deal, Generation, Record, SignedRecord};
use crate::beacon::{CoinProof, DiceKey};
use crate::block::Header;
use crate::chain::{self, Body, Genesis, Operation, Part, SignedTransaction, Transaction};
use crate::chain::{ValidatorCard, model as chains};
use crate::chat::SignedLine;
use crate::consensus::{self, Certified, cluster as machines};
use crate::craps::{Bet, Rules, Table};
use crate::identity::Address;
use crate::journal::Entry;
use crate::light::PushMessage;
use crate::mesh::direct::{DirectMessage, cluster as direct};
use crate::mesh::{PAYLOAD_BYTES, cluster as meshes};
use crate::node::{Extension, Packet};
use crate::receipt::{Receipt, model as receipts};
use crate::wire::limits::{GENESIS_BYTES, MESSAGE_BYTES, TRANSACTION_BYTES};
use crate::wire::{Hash, List, Text, armor, assert_canonical, dearmor, decode, encode};

/// The types that the first byte of an input can select.
const KINDS: [fn(&[u8]); 29] = [
    node_message,
    |bytes| assert_canonical::<Entry>(bytes, MESSAGE_BYTES),
    |bytes| assert_canonical::<consensus::Message>(bytes, MESSAGE_BYTES),
    |bytes| assert_canonical::<SignedTransaction>(bytes, TRANSACTION_BYTES),
    |bytes| assert_canonical::<Transaction>(bytes, TRANSACTION_BYTES),
    |bytes| assert_canonical::<Operation>(bytes, TRANSACTION_BYTES),
    |bytes| assert_canonical::<Body>(bytes, MESSAGE_BYTES),
    |bytes| assert_canonical::<Receipt>(bytes, MESSAGE_BYTES),
    |bytes| assert_canonical::<Genesis>(bytes, GENESIS_BYTES),
    |bytes| assert_canonical::<Table>(bytes, MESSAGE_BYTES),
    |bytes| assert_canonical::<Rules>(bytes, TRANSACTION_BYTES),
    |bytes| assert_canonical::<chain::StateEntry>(bytes, MESSAGE_BYTES),
    |bytes| assert_canonical::<Part>(bytes, MESSAGE_BYTES),
    |bytes| assert_canonical::<Certified>(bytes, MESSAGE_BYTES),
    |bytes| assert_canonical::<Header>(bytes, MESSAGE_BYTES),
    |bytes| assert_canonical::<DiceKey>(bytes, MESSAGE_BYTES),
    |bytes| assert_canonical::<CoinProof>(bytes, MESSAGE_BYTES),
    |bytes| assert_canonical::<SignedRecord>(bytes, MESSAGE_BYTES),
    |bytes| assert_canonical::<Record>(bytes, MESSAGE_BYTES),
    |bytes| assert_canonical::<Deal>(bytes, MESSAGE_BYTES),
    |bytes| assert_canonical::<Complaint>(bytes, MESSAGE_BYTES),
    |bytes| assert_canonical::<Generation>(bytes, MESSAGE_BYTES),
    |bytes| assert_canonical::<Malleable>(bytes, MESSAGE_BYTES),
    texts,
    meshes::packet,
    |bytes| assert_canonical::<DirectMessage>(bytes, PAYLOAD_BYTES),
    |bytes| assert_canonical::<SignedLine>(bytes, PAYLOAD_BYTES),
    bounds,
    |bytes| assert_canonical::<PushMessage>(bytes, PAYLOAD_BYTES),
];

/// The types that have several encodings in postcard, and must have only one here.
type Malleable = (u16, u32, u64, i64, u128, Option<bool>, Vec<u64>, char);

/// Decodes the rest of the input as the type that its first byte selects.
///
/// A value that decodes must encode to the same bytes and format without panicking. It must be
/// rejected with one byte more, one byte less or a smaller limit. A value with a text form
/// round-trips through it.
pub fn wire(bytes: &[u8]) {
    let Some((kind, bytes)) = bytes.split_first() else { return };
    KINDS[usize::from(*kind) % KINDS.len()](bytes);
}

fn node_message(bytes: &[u8]) {
    assert_canonical::<Packet>(bytes, PAYLOAD_BYTES);
    if let Ok(extension) = Extension::decode(bytes) {
        assert_eq!(extension.encode().to_vec(), bytes, "{extension:?} has two encodings");
        assert!(Packet::decode(bytes).is_err(), "{extension:?} is also a packet");
    }
}

/// Lists and texts, short enough that inputs reach their bounds.
type Bounded = (List<u8, 3>, Text<5>, List<List<u16, 2>, 2>);

fn bounds(bytes: &[u8]) {
    assert_canonical::<Bounded>(bytes, MESSAGE_BYTES);
    let Ok((list, text, lists)) = decode::<Bounded>(bytes, MESSAGE_BYTES) else { return };
    assert!(list.len() <= 3 && text.len() <= 5 && lists.len() <= 2, "{lists:?} is too long");
    assert!(lists.iter().all(|list| list.len() <= 2), "{lists:?} holds what is too long");
    assert!(!text.chars().any(char::is_control), "{text:?} does something when it is printed");
}

fn texts(bytes: &[u8]) {
    let Ok(text) = core::str::from_utf8(bytes) else { return };
    text_of::<Bet>(text);
    text_of::<Hash>(text);
    text_of::<Address>(text);
    text_of::<ValidatorCard>(text);
    if let Ok(bytes) = dearmor("ticket1", text) {
        assert_eq!(dearmor("ticket1", &armor("ticket1", &bytes)), Ok(bytes));
    }
}

fn text_of<T: FromStr + Display + PartialEq + Debug>(text: &str) {
    if let Ok(value) = text.parse::<T>() {
        let again = value.to_string().parse::<T>();
        assert_eq!(again.ok().as_ref(), Some(&value), "{text:?} reads back as what it was");
    }
}

/// Values of a played game, of messages between validators and of a key generation.
pub(super) fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = Vec::new();
    let mut add = |kind: u8, bytes: Vec<u8>| seeds.push([vec![kind], bytes].concat());
    for (_, message) in machines::messages() {
        add(2, encode(&message));
        add(0, encode(&Packet::Consensus(message)));
    }
    let (net, receipt) = receipts::one();
    add(7, encode(&receipt));
    add(8, net.ledger.genesis.encode());
    add(9, encode(&receipt.table.table));
    add(10, encode(&Rules::default()));
    add(14, encode(&receipt.header));
    add(15, encode(&receipt.dice_key));
    let coin = CoinProof { view: receipt.header.view, shares: receipt.shares.clone() };
    add(16, encode(&coin));
    for part in net.ledger.chain.state().parts(1 << 16) {
        add(12, encode(&part));
    }
    for operation in chains::operations() {
        add(5, encode(&operation));
    }
    let card = &net.ledger.genesis.validators[0];
    add(23, card.to_string().into_bytes());
    add(23, card.address.to_string().into_bytes());
    add(23, receipt.header.hash().to_string().into_bytes());
    for bet in Bet::all().step_by(7) {
        add(23, bet.to_string().into_bytes());
    }
    add(23, armor("ticket1", &[1, 2, 3]).into_bytes());
    for choice in 0..12 {
        add(24, meshes::forged(&mut Choices::new(&[1, choice, 3, 1, 2, 3, 4]), &[]).to_vec());
    }
    for direct_message in direct_messages() {
        add(25, encode(&direct_message));
        add(0, encode(&Packet::Letter(direct_message)));
    }
    let bounded = |length: u16| {
        let list = vec![9_u8; usize::from(length)];
        let text = &"abcde"[..usize::from(length)];
        add(27, encode(&(list, text, vec![vec![length]; usize::from(length.min(2))])));
    };
    (0..=3).for_each(bounded);
    add(0, Extension::listing(&["slices", "later"]).encode().to_vec());
    add(0, Extension::Unknown { kind: 300, body: vec![7_u8, 8].into() }.encode().to_vec());
    add(28, encode(&super::light::sample_push()));
    add(22, encode::<Malleable>(&(300, 70_000, 1 << 40, -5, 1 << 100, None, vec![1, 300], 'é')));
    seeds
}

/// A direct message of each kind.
fn direct_messages() -> Vec<DirectMessage> {
    let mut cluster = direct::DirectCluster::line(2);
    cluster.say(0, 1, "hello");
    cluster.run(Duration::from_secs(1));
    cluster.carried.into_iter().map(|(_, _, direct_message)| direct_message).collect()
}
