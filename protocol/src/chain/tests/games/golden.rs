//! Golden bytes of the operations, entries and rejections of games.

use alloc::string::String;

use data_encoding::HEXLOWER;

use super::*;
use crate::wire::{decode, encode};

fn line<T>(name: &str, value: &T) -> String
where
    T: serde::Serialize + serde::de::DeserializeOwned + PartialEq + core::fmt::Debug,
{
    let bytes = encode(value);
    assert_eq!(decode(&bytes, bytes.len()).as_ref(), Ok(value));
    alloc::format!("{name} {}", HEXLOWER.encode(&bytes))
}

#[test]
fn the_encoding_of_games_is_stable() {
    let mut night = Night::new();
    let terms = InvitationTerms { needs_approval: true, ..night.terms(100, 3) };
    let (host, player) = (peer(HOST), peer(9));
    let card = Box::new(ValidatorCard::new(&key(9), address(&key(9)).proof));
    let mut lines = Vec::new();
    for (who, operation) in [
        (HOST, Op::StartNight { table: TABLE, buy_in: Chips(100) }),
        (HOST, Op::Invite(terms)),
        (HOST, Op::Revoke),
        (HOST, Op::Invite(terms)),
        (9, Op::Claim(night.claim(9))),
        (10, Op::Claim(night.claim(10))),
        (HOST, Op::Admit { player }),
        (9, Op::RequestRebuy { host, wanted: true }),
        (HOST, Op::Decline { player }),
        (HOST, grant(11, 5)),
        (HOST, Op::Forget { player: peer(11) }),
        (9, Op::Apply { card: card.clone() }),
        (9, Op::RemoveApplicant { applicant: player }),
        (9, Op::Apply { card }),
    ] {
        // The enclosing variants' indexes are listed separately.
        lines.push(line("operation", &operation));
        night.run(who, operation);
    }
    night.edit_game(|game| (game.bank.overall, game.others.overall) = (-300, 300));
    lines.push(line("game", night.game()));
    lines.push(line("applicants", night.net.state().applicants().unwrap()));
    lines.push(line("rejection", &No::NoApplication));
    lines.push(line("Operation", &Operation::Game(Op::Revoke)));
    lines.push(line("Rejection", &Rejection::Game(No::Full)));
    lines.push(line("StateKey", &[StateKey::Game(host), StateKey::Applicants]));
    assert_eq!(lines, include_str!("golden.txt").lines().collect::<Vec<_>>());
}
