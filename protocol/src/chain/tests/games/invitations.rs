//! Group invitations, and claims in the mempool.

use super::*;
use crate::chain::game::{GUESTS, MEMBERS, Member, WAITING};
use MovementKind::{BuyIn, Escrow, Refund};

#[test]
fn each_player_is_paid_once_until_the_places_are_taken() {
    let mut night = Night::new();
    night.refuses(9, night.claim(9), No::UnknownInvitation);
    assert_eq!(night.run(HOST, Op::Invite(night.terms(100, 2))), [(Escrow, 200)]);
    assert_eq!(night.run(9, night.claim(9)), [(BuyIn(peer(9)), 100)]);
    night.refuses(9, night.claim(9), No::AlreadyMember);
    night.refuses(HOST, night.claim(HOST), No::AlreadyMember);
    night.run(REGULAR, night.claim(REGULAR));
    night.refuses(10, night.claim(10), No::Full);
    let balances = [HOST, REGULAR, 9, 10, LINK].map(|who| night.balance(who));
    assert_eq!(balances, [Some(3800), Some(CHIPS + 100), Some(100), None, None]);

    night.run(HOST, Op::Invite(night.terms(0, 1)));
    night.refuses(9, night.claim(9), No::AlreadyMember);
    assert_eq!(night.run(10, night.claim(10)), []);
    assert_eq!(night.balance(10), Some(0));
}

#[test]
fn replacing_and_revoking_refund_the_escrow_even_after_expiry() {
    let mut night = Night::new();
    night.refuses(HOST, Op::Revoke, No::UnknownInvitation);
    night.run(HOST, Op::Invite(night.terms(1000, 4)));
    night.run(9, night.claim(9));
    let other = InvitationTerms { key: peer(251), ..night.terms(500, 6) };
    assert_eq!(night.run(HOST, Op::Invite(other)), [(Refund, 3000), (Escrow, 3000)]);
    night.refuses(10, night.claim(10), No::UnknownInvitation);
    night.run(HOST, Op::Invite(night.terms(10, 3)));
    night.block(HOUR_MS - 2);
    night.refuses(10, night.claim(10), No::Expired);
    assert_eq!(night.run(HOST, Op::Revoke), [(Refund, 30)]);
    night.refuses(10, night.claim(10), No::Revoked);
    night.refuses(HOST, Op::Revoke, No::Revoked);
    assert_eq!(night.balance(HOST), Some(3000));
}

#[test]
fn bad_terms_are_rejected() {
    let mut night = Night::new();
    night.refuses(HOST, Op::Invite(night.terms(1, 0)), No::BadPlaces);
    night.refuses(HOST, Op::Invite(night.terms(1, 129)), No::BadPlaces);
    let late = InvitationTerms { expires: night.net.tip.slot.time, ..night.terms(1, 1) };
    night.refuses(HOST, Op::Invite(late), No::BadExpiry);
    for (buy_in, need) in [(2001, 4002), (1 << 63, u64::MAX)] {
        let why = Rejection::InsufficientFunds { have: Chips(4000), need: Chips(need) };
        night.refuses(HOST, Op::Invite(night.terms(buy_in, 2)), why);
    }
}

#[test]
fn with_approval_only_admitted_players_are_paid_and_seated() {
    let mut night = Night::new();
    let (sit, admit) = (Operation::Sit { table: TABLE }, |who| Op::Admit { player: peer(who) });
    night.run(HOST, Op::Invite(InvitationTerms { needs_approval: true, ..night.terms(100, 1) }));
    for who in 9..14 {
        assert_eq!(night.run(who, night.claim(who)), []);
    }
    night.refuses(9, night.claim(9), No::AlreadyWaiting);
    night.run(9, Operation::SetName { name: Text::new("anna").unwrap() });
    night.refuses(9, sit.clone(), No::MembersOnly);
    night.run(HOST, Op::Decline { player: peer(10) });
    night.refuses(HOST, admit(10), No::NoRequest);
    night.block(HOUR_MS);
    assert_eq!(night.run(HOST, admit(9)), [(BuyIn(peer(9)), 100)]);
    night.refuses(HOST, admit(11), No::Full);
    night.run(HOST, grant(11, 5));
    assert_eq!(night.game().waiting(), [12, 13].map(peer));
    night.run(HOST, Op::Revoke);
    assert_eq!(night.game().waiting(), []);
    night.refuses(REGULAR, sit.clone(), No::MembersOnly);
    for who in [HOST, 9, 11] {
        night.run(who, sit.clone());
    }
    night.run(HOST, open(10));
    night.run(REGULAR, Operation::Sit { table: TableId(2) });
}

#[test]
fn the_lists_are_bounded_and_guests_take_no_room() {
    let mut night = Night::new();
    let filler = |number: usize| PeerId([number as u8; 32]);
    night.run(HOST, Op::Invite(InvitationTerms { needs_approval: true, ..night.terms(1, 9) }));
    night.edit_game(|game| {
        let member = |number| Member { is_guest: number < GUESTS, ..Member::default() };
        game.members.extend((0..GUESTS + MEMBERS - 2).map(|it| (filler(it), member(it))));
        game.invitation.as_mut().unwrap().waiting.extend((2..WAITING).map(filler));
    });
    night.run(9, night.claim(9));
    night.run(10, night.claim(10));
    night.refuses(11, night.claim(11), No::TooManyWaiting);
    night.run(HOST, Op::Admit { player: peer(9) });
    night.refuses(HOST, Op::Admit { player: peer(10) }, No::TooManyMembers);
    night.refuses(11, night.claim(11), No::TooManyMembers);
    night.refuses(HOST, grant(11, 1), No::TooManyMembers);
    night.run(HOST, grant(9, 1));
}

#[test]
fn a_claim_is_bound_to_its_player_host_network_and_key() {
    let mut night = Night::new();
    night.run(HOST, Op::Invite(night.terms(100, 5)));
    // Another host who names the same key gains nothing and blocks nothing.
    night.run(REGULAR, open(10));
    night.run(REGULAR, Op::StartNight { table: TableId(2), buy_in: Chips(0) });
    night.run(REGULAR, Op::Invite(night.terms(0, 5)));
    let (network, host, player) = (night.net.chain.network(), peer(HOST), peer(9));
    for claim in [
        night.claim(10),
        Claim { host: peer(REGULAR), ..night.claim(9) },
        Claim::sign(&key(LINK), Hash([1; 32]), host, player),
        Claim { key: peer(LINK), ..Claim::sign(&key(9), network, host, player) },
    ] {
        night.refuses(9, claim, No::BadSignature);
        let refusal = night.net.chain.submit(night.sign(9, claim));
        assert_eq!(refusal, Err(MempoolError::Rejected(No::BadSignature.into())));
    }
    night.refuses(LINK, Op::Revoke, Rejection::NoAccount);

    let proof = (0..).map(ProofOfWork).find(|proof| proof.bits(player) == 0).unwrap();
    let valid = night.sign(9, night.claim(9)).transaction().clone();
    let lazy = Transaction { sender: Address { peer: player, proof }, ..valid };
    let (lazy, why) = (lazy.sign(&key(9), network), Rejection::TooLittleWork { bits: WORK_BITS });
    assert_eq!(night.net.trial(&lazy), Err(why.clone()));
    assert_eq!(night.net.chain.submit(lazy), Err(MempoolError::Rejected(why)));
    night.run(9, night.claim(9));
}

#[test]
fn simultaneous_claims_share_a_block_and_the_losers_are_dropped() {
    let mut night = Night::new();
    night.run(HOST, Op::Invite(night.terms(100, 20)));
    for who in 10..33 {
        night.net.chain.submit(night.sign(who, night.claim(who))).unwrap();
    }
    assert!(night.net.has_content());
    let Finalized { effects, dropped } = night.block(1);
    let indexes: Vec<usize> = effects.movements.iter().map(|it| it.transaction).collect();
    assert_eq!(indexes, (0..20).collect::<Vec<_>>());
    let reasons: Vec<Rejection> = dropped.into_iter().map(|(_, why)| why).collect();
    assert_eq!(reasons, vec![Rejection::Game(No::Full); 3]);
    assert_eq!((night.net.chain.mempool_len(), night.game().escrow()), (0, Chips(0)));
}
