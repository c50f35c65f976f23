//! Applications to become a validator.

use super::*;
use crate::chain::game::{APPLICANTS, APPLICATION_MS};

const VALIDATOR: u8 = 100;

fn card_of(who: u8) -> ValidatorCard {
    ValidatorCard::new(&key(who), address(&key(who)).proof)
}

fn apply(who: u8) -> Op {
    Op::Apply { card: Box::new(card_of(who)) }
}

fn remove(who: u8) -> Op {
    Op::RemoveApplicant { applicant: peer(who) }
}

fn listed(night: &Night) -> Vec<PeerId> {
    let applicants = night.net.state().applicants().into_iter();
    applicants.flat_map(|it| it.current(night.net.tip.slot.time)).map(|it| it.peer()).collect()
}

#[test]
fn an_application_is_withdrawn_declined_or_expires() {
    let mut night = Night::new();
    night.run(HOST, grant(9, 0));
    night.refuses(9, apply(9), No::NoChips);
    night.refuses(2, apply(3), No::NotYourCard);
    night.refuses(VALIDATOR, apply(VALIDATOR), No::AlreadyValidator);
    let mut forged = card_of(2);
    forged.sealing = card(0).sealing;
    night.refuses(2, Op::Apply { card: Box::new(forged) }, No::BadCard(CardError::Signature));
    for who in [2, 3, 4, 2] {
        night.run(who, apply(who));
    }
    assert_eq!(listed(&night), [3, 4, 2].map(peer));
    night.refuses(2, remove(3), Rejection::NotAValidator);
    night.run(3, remove(3));
    night.run(VALIDATOR, remove(4));
    night.refuses(VALIDATOR, remove(4), No::NoApplication);
    night.block(APPLICATION_MS);
    assert_eq!(listed(&night), []);
    night.run(3, apply(3));
    night.run(3, remove(3));
    assert_eq!(night.net.state().applicants(), None);
}

#[test]
fn a_full_list_gives_way_to_more_chips() {
    let mut night = Night::new();
    for who in (10..).take(APPLICANTS) {
        night.run(HOST, grant(who, 2));
        night.run(who, apply(who));
    }
    night.run(HOST, grant(9, 2));
    night.refuses(9, apply(9), No::TooManyApplicants);
    night.run(20, Operation::Transfer { to: address(&key(21)), amount: Chips(1) });
    night.run(9, apply(9));
    let expected: Vec<PeerId> = (10..20).chain(21..42).chain([9]).map(peer).collect();
    assert_eq!(listed(&night), expected);
}
