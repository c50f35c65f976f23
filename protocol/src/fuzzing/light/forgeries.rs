//! The changes that hostile neighbours make to responses.

use alloc::vec::Vec;

use bytes::Bytes;

use super::{HISTORY, HOSTILE, PEERS, any_moment, key, query, steps};
use crate::block::{Header, Height, ValidatorIndex, View};
use crate::chain::{PartId, StateEntry};
use crate::choices::Choices;
use crate::consensus::{Finalization, Vote};
use crate::craps::Chips;
use crate::ledger::Account;
use crate::light::{Found, HeaderChain, Request, Response, Unavailable};
use crate::mesh::PAYLOAD_BYTES;
use crate::wire::{Hash, List, decode, encode};

/// Modifies a response.
pub(super) fn bend(answer: &mut Response, request: Request, choices: &mut Choices<'_>) {
    const CHANGES: [&str; 10] = [
        "no headers",
        "other headers",
        "a forged finalization",
        "a forged finalization",
        "headers out of order",
        "a changed header",
        "another block's result",
        "another query's result",
        "a changed amount",
        "an empty result",
    ];
    let change = choices.below(10);
    steps::detail(format_args!("with {}", CHANGES[change as usize]));
    match change {
        0 => answer.header_chain = None,
        1 => answer.header_chain = any_moment(choices).recent.above(request.above),
        2 | 3 => {
            if let Some(header_chain) = &mut answer.header_chain {
                let headers = &header_chain.headers;
                if let Some(last) = headers.last().copied() {
                    header_chain.finalization = forged(&last, choices);
                }
            }
        }
        4 => {
            if let Some(header_chain) = &mut answer.header_chain {
                reorder(header_chain, choices);
            }
        }
        5 => {
            if let Some(header_chain) = &mut answer.header_chain {
                rewrite(header_chain, choices);
            }
        }
        6 => answer.found = any_moment(choices).answer(request).found,
        7 => {
            let query = query(choices);
            answer.found = any_moment(choices).answer(Request { query, ..request }).found;
        }
        8 => enrich(&mut answer.found, choices),
        _ => {
            answer.found = match choices.below(3) {
                0 => Found::Headers,
                1 => Found::Nothing(choices.pick(&[
                    Unavailable::Behind,
                    Unavailable::Unknown,
                    Unavailable::NoBet,
                ])),
                _ => {
                    let id = PartId::holding(&key(choices));
                    let part = any_moment(choices).state.part(id, 0);
                    Found::Absent(part.expect("one bucket is never too large").into())
                }
            }
        }
    }
}

/// Forges a finalization from genuine votes for any block and from votes of the hostile validators.
/// Voters may repeat.
fn forged(header: &Header, choices: &mut Choices<'_>) -> Finalization {
    let net = &HISTORY.net;
    let genuine =
        any_moment(choices).recent.above(Height(u64::MAX)).map(|chain| chain.finalization);
    let genuine: Vec<Vote> = genuine.iter().flat_map(Finalization::votes).collect();
    let own: Vec<Vote> = net.sign_with(header, HOSTILE).votes().collect();
    let votes = (0..choices.below(5)).map(|_| {
        let vote = if choices.rarely(2) { choices.pick(&genuine) } else { choices.pick(&own) };
        let voter = match choices.below(4) {
            0 => ValidatorIndex(choices.below(5) as u16),
            _ => vote.voter,
        };
        (voter, vote.signature)
    });
    let votes: Vec<_> = votes.collect();
    decode(&encode(&(header.view, header.hash(), votes)), PAYLOAD_BYTES).expect("few enough")
}

fn reorder(header_chain: &mut HeaderChain, choices: &mut Choices<'_>) {
    let mut headers = header_chain.headers.to_vec();
    if headers.is_empty() {
        return;
    }
    let (one, other) = (choices.index(headers.len()), choices.index(headers.len()));
    match choices.below(4) {
        0 => headers.swap(one, other),
        1 => _ = headers.remove(one),
        2 => _ = headers.drain(..one),
        _ => headers[one] = any_moment(choices).header,
    }
    header_chain.headers = List::new(headers).expect("no more than there were");
}

/// Modifies a header, and relinks the later ones so that they still form a chain.
fn rewrite(header_chain: &mut HeaderChain, choices: &mut Choices<'_>) {
    let mut headers = header_chain.headers.to_vec();
    if headers.is_empty() {
        return;
    }
    let at = choices.index(headers.len());
    let header = &mut headers[at];
    match choices.below(6) {
        0 | 1 => header.commitments.state = any_moment(choices).state.root(),
        2 => header.height = Height(choices.pick(&[0, 1, 9, u64::MAX])),
        3 => header.view = View(choices.pick(&[0, 1, 90, u64::MAX])),
        4 => header.parent.hash = Hash([choices.byte(); 32]),
        _ => header.commitments.validators = Hash([choices.byte(); 32]),
    }
    for above in at + 1..headers.len() {
        let below = headers[above - 1];
        headers[above].parent.hash = below.hash();
        headers[above].parent.view = below.view;
    }
    if let Some(last) = headers.last() {
        (header_chain.finalization.view, header_chain.finalization.block) =
            (last.view, last.hash());
        if choices.rarely(2) {
            header_chain.finalization = forged(last, choices);
        }
    }
    header_chain.headers = List::new(headers).expect("as many as there were");
}

/// Modifies an account's balance or a roll's payout.
fn enrich(found: &mut Found, choices: &mut Choices<'_>) {
    let chips = Chips(choices.below(1 << 20));
    match found {
        Found::Entry(entry, _) => **entry = StateEntry::Account(Account::holding(chips)),
        Found::Receipt(receipt) => {
            let mut payouts = receipt.claim.payouts.to_vec();
            match payouts.first_mut() {
                Some((_, paid)) => *paid = chips,
                None => payouts.push((PEERS[2], chips)),
            }
            receipt.claim.payouts = List::new(payouts).expect("no more than players");
        }
        Found::Nothing(_) | Found::Headers | Found::Absent(_) => {}
    }
}

/// Damages up to two bytes.
pub(super) fn changed(bytes: &Bytes, choices: &mut Choices<'_>) -> Bytes {
    let mut bytes = bytes.to_vec();
    for _ in 0..choices.below(3) {
        let at = choices.below(1 << 16) as usize % (bytes.len() + 1);
        steps::detail(format_args!("damaged at byte {at}"));
        match choices.below(4) {
            0 => bytes.truncate(at),
            1 => bytes.insert(at, choices.byte()),
            _ if at == bytes.len() => {}
            _ => bytes[at] ^= 1 << choices.below(8),
        }
    }
    Bytes::from(bytes)
}
