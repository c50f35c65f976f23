//! The fuzz target `ticket`: ticket payloads with a valid checksum.

use bitcraps_api::endpoint::is_endpoint;
use bitcraps_api::ticket::{
    GroupPass, GroupTicket, HINT_BYTES, HINTS, Invitation, Ticket, Voucher,
};
use bitcraps_protocol::block::{Height, Milestone};
use bitcraps_protocol::chain::{Operation, TableId};
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::identity::{Epoch, PeerId, ProofOfWork};
use bitcraps_protocol::keyring::NetworkKey;
use bitcraps_protocol::ledger::Account;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::wire::{ArmorError, Hash, List, Text, armor, encode};

use super::assert_printable;

const PREFIXES: [&str; 3] = ["ticket1", "ticket2", "ticket3"];
/// Twice the content of the longest ticket.
const CONTENT_BYTES: usize = 2_048;

/// Fuzzes the parser of tickets. The first byte chooses the version, and the rest is the content,
/// to which the right checksum is added.
///
/// A rejected payload is reported as invalid, not as mistyped. An accepted ticket has one
/// encoding, parses in every pasted form, and is rejected when truncated. Its addresses are valid,
/// its strings printable, and its voucher signs a valid payment.
pub fn ticket(bytes: &[u8]) {
    let Some((version, content)) = bytes.split_first() else { return };
    let prefix = PREFIXES[usize::from(*version) % PREFIXES.len()];
    let text = armor(prefix, &content[..content.len().min(CONTENT_BYTES)]);
    let invitation = match text.parse::<Invitation>() {
        Ok(invitation) => invitation,
        Err(error) => return assert_eq!(error, ArmorError::Content, "{text}"),
    };
    let group = text.parse::<GroupTicket>().ok();
    assert_eq!(group.is_some(), prefix == "ticket3", "{text}");
    let encoded = group.map_or_else(|| invitation.to_string(), |group| group.to_string());
    assert_eq!(encoded, text, "a ticket has one encoding");
    let (start, end) = text.split_at(usize::from(*version) % 32 + prefix.len());
    for pasted in [
        text.to_uppercase(),
        format!("http://craps.example/#{text}"),
        format!("Come and play: \"{start}\r\n> {end}\"."),
    ] {
        assert_eq!(pasted.parse().as_ref(), Ok(&invitation), "{pasted:?}");
    }
    let characters = start.len();
    assert_eq!(start.parse::<Invitation>(), Err(ArmorError::Incomplete { characters }), "{start}");
    assert!(text[..text.len() - 1].parse::<Invitation>().is_err(), "{text} may be cut off");
    check(&invitation.ticket);
}

fn check(ticket: &Ticket) {
    assert_printable(&format!("joining {}", ticket.name));
    assert!(ticket.hints.len() <= HINTS);
    for hint in ticket.hints.iter() {
        assert!(hint.len() <= HINT_BYTES && is_endpoint(hint), "{hint:?} is not an address");
    }
    let Some(voucher) = &ticket.voucher else { return };
    let (to, amount) = (voucher.address(), voucher.amount);
    let payment = voucher.payment(Account::holding(amount), Height(u64::MAX), to, ticket.network);
    assert_eq!(payment.transaction().operation, Operation::Transfer { to, amount });
    assert!(payment.signed().clone().verify(ticket.network).is_ok(), "{ticket:?} cannot pay");
}

/// Tickets of all versions, with and without their optional parts.
pub(super) fn seeds() -> Vec<Vec<u8>> {
    let hints = ["192.0.2.1:7711", "[2001:db8::1]:1", "craps.example:65535"];
    let hints = hints.map(|hint| Text::new(hint).expect("a short address"));
    let full = Ticket {
        network: Hash([7; 32]),
        name: Text::new("friends").expect("a short name"),
        hints: List::new(hints.into()).expect("a few addresses"),
        table: Some(TableId(3)),
        voucher: Some(Voucher { seed: [9; 32], proof: ProofOfWork(5), amount: Chips(100) }),
        key: Some(NetworkKey::first(&mut Rng::new([1; 32]))),
        work_bits: 16,
    };
    let bare = Ticket { table: None, voucher: None, key: None, ..full.clone() };
    let milestone = Milestone { epoch: Epoch(300), closing: Hash([4; 32]) };
    let pass = GroupPass { host: PeerId([5; 32]), secret: [6; 16] };
    let versions = |it: Ticket| {
        [
            [vec![0], encode(&it)].concat(),
            [vec![1], encode(&(&it, milestone))].concat(),
            [vec![2], encode(&(&it, Some(milestone), &pass))].concat(),
            [vec![2], encode(&(&it, None::<Milestone>, &pass))].concat(),
        ]
    };
    [full, bare].into_iter().flat_map(versions).collect()
}
