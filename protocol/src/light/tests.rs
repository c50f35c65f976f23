//! A light node among neighbours, some of which forge responses.

use alloc::vec;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;

use super::*;
use crate::chain::PartId;
use crate::collections::SortedMap;
use crate::craps::Chips;
use crate::event::{Action, Notice};
use crate::fuzzing::light::cluster as model;
use crate::ledger::Account;
use crate::light::QueryError;
use crate::link::{Fault, LinkId};
use crate::node::{Packet, Status};
use crate::receipt::model::{Net, keypair};
use crate::testing::TABLE;
use crate::wire::Hash;

mod conflicts;
mod guards;
mod peers;

const STRANGER: u16 = 77;

fn account(index: u16) -> Query {
    Query::Entry(StateKey::Account(keypair(index).peer()))
}

/// Returns the response of an honest full node with this chain.
fn answer(net: &Net, request: Request) -> Response {
    let found = match request.query {
        Query::Receipt { table, round, player } => {
            let receipt = net.rolls.material(table, round).and_then(|it| it.receipt(player));
            receipt.map_or_else(|none| Found::Nothing(none.into()), |it| Found::Receipt(it.into()))
        }
        query @ (Query::Headers | Query::Entry(_)) => {
            model::found(net.ledger.state(), &query).unwrap()
        }
    };
    model::answer(&model::recent(net), request, found)
}

fn verify(follower: &mut Follower, net: &Net, query: Query) -> Result<Verified, VerifyError> {
    let least = follower.height();
    let given = answer(net, Request { above: least, query });
    follower.verify(&query, least, given)
}

fn proven(verified: Result<Verified, VerifyError>) -> Proven {
    match verified {
        Ok(Verified::Proven(proven)) => proven,
        other => panic!("{other:?}"),
    }
}

fn balance(verified: Result<Verified, VerifyError>) -> Option<Chips> {
    match proven(verified) {
        Proven::Entry(_, entry) => entry.map(|entry| match *entry {
            StateEntry::Account(account) => account.balance,
            other => panic!("{other:?}"),
        }),
        other => panic!("{other:?}"),
    }
}

const UNPROVEN: Result<Verified, VerifyError> = Err(VerifyError::Unproven(Fault::BadBlock));

#[test]
fn proofs_verify_from_the_genesis() {
    let mut net = Net::new(4, "light");
    let mut follower = Follower::new(net.ledger.genesis.clone());
    assert_eq!(follower.height(), Height(0));
    let state = |net: &Net, index| net.ledger.state().account(&keypair(index).peer()).unwrap();
    assert_eq!(balance(verify(&mut follower, &net, account(1))), Some(state(&net, 1).balance));
    assert_eq!(balance(verify(&mut follower, &net, account(STRANGER))), None);
    let round = net.roll();
    assert_eq!(balance(verify(&mut follower, &net, account(2))), Some(state(&net, 2).balance));
    assert_eq!(follower.tip().unwrap().hash(), net.ledger.tip.hash, "an answer brings its headers");

    let table = proven(verify(&mut follower, &net, Query::Entry(StateKey::Table(TABLE))));
    let entry = net.ledger.state().table(TABLE).unwrap().clone();
    let header = Box::new(*follower.tip().unwrap());
    assert_eq!(table, Proven::Entry(header, Some(Box::new(StateEntry::Table(Box::new(entry))))));

    let player = Some(net.ledger.players[2].peer());
    let query = Query::Receipt { table: TABLE, round, player };
    let Proven::Receipt(receipt, shown) = proven(verify(&mut follower, &net, query)) else {
        panic!("a receipt was asked for")
    };
    assert_eq!((*receipt, shown.player), (net.receipt(round, Some(2)), player));
    let unknown = Query::Receipt { table: TABLE, round: Round(99), player };
    assert_eq!(verify(&mut follower, &net, unknown), Ok(Verified::Nothing(Unavailable::Unknown)));
}

#[test]
fn tampered_proof_is_rejected() {
    let mut net = Net::new(4, "light");
    net.roll();
    let query = account(1);
    let honest = answer(&net, Request { above: Height(0), query });
    let stranger = answer(&net, Request { above: Height(0), query: account(STRANGER) });
    let other = answer(&net, Request { above: Height(0), query: account(2) });
    let (Found::Entry(entry, proof), Found::Entry(_, others)) = (&honest.found, &other.found)
    else {
        panic!("both have accounts")
    };
    let richer = Box::new(StateEntry::Account(Account::holding(Chips(1_000_000))));
    let with = |found: Found| Response { found, ..honest.clone() };
    let absent = net.ledger.state().part(PartId::holding(&StateKey::Meta), 0).unwrap();
    let own = PartId::holding(&StateKey::Account(keypair(1).peer()));
    let present = net.ledger.state().part(own, 0).unwrap();
    for forgery in [
        with(Found::Entry(richer, proof.clone())),
        with(Found::Entry(entry.clone(), others.clone())),
        with(other.found.clone()),
        with(stranger.found.clone()),
        with(Found::Absent(Box::new(absent))),
        with(Found::Absent(Box::new(present))),
        with(Found::Headers),
        other.clone(),
    ] {
        let mut follower = Follower::new(net.ledger.genesis.clone());
        assert_eq!(follower.verify(&query, Height(0), forgery.clone()), UNPROVEN, "{forgery:?}");
    }
    // A proof against a state that nobody signed, and none at all.
    let mut before = Net::new(4, "light");
    before.roll();
    before.is_signed = false;
    before.act(
        0,
        crate::chain::Operation::Transfer {
            to: crate::testing::address(&keypair(STRANGER)),
            amount: Chips(1),
        },
    );
    before.advance();
    let mut follower = Follower::new(net.ledger.genesis.clone());
    let unsigned = answer(&before, Request { above: Height(0), query });
    assert_eq!(unsigned.header_chain, None);
    let behind = Ok(Verified::Nothing(Unavailable::Behind));
    assert_eq!(follower.verify(&query, Height(0), unsigned), behind);
    // A stale response, for a node that knows a later height.
    follower.verify(&query, Height(0), honest.clone()).unwrap();
    net.roll();
    assert!(balance(verify(&mut follower, &net, query)).is_some());
    let least = follower.height();
    assert_eq!(follower.verify(&query, least, honest), behind);
    assert_eq!(follower.height(), least);
}

#[test]
fn headers_require_a_quorum_of_genesis_validators() {
    let mut net = Net::new(4, "light");
    for _ in 0..3 {
        net.advance();
    }
    let good = model::recent(&net).above(Height(0)).unwrap();
    let (headers, last) = (good.headers.to_vec(), *good.headers.last().unwrap());
    let header_chain = |headers: Vec<Header>, finalization: &Finalization| HeaderChain {
        headers: List::new(headers).unwrap(),
        finalization: finalization.clone(),
    };
    let bent = |change: &dyn Fn(&mut Header)| {
        let mut header = last;
        change(&mut header);
        header_chain(vec![header], &net.sign(&header))
    };
    let mut richer = last;
    richer.commitments.state = Hash::default();
    let stranger = Net::new(4, "other");
    let bad = [
        header_chain(Vec::new(), &good.finalization),
        header_chain(vec![richer], &good.finalization),
        header_chain(headers[1..].iter().rev().copied().collect(), &good.finalization),
        header_chain(vec![headers[0], last], &good.finalization),
        header_chain(vec![last], &net.sign_with(&last, 2)),
        header_chain(vec![last], &stranger.sign(&last)),
        bent(&|header| header.epoch.0 = 1),
        bent(&|header| header.commitments.validators = Hash::default()),
        bent(&|header| header.network = stranger.ledger.genesis.network()),
    ];
    for bad in bad {
        let mut follower = Follower::new(net.ledger.genesis.clone());
        let unproven = Err(VerifyError::Unproven(Fault::BadCertificate));
        assert_eq!(follower.follow(&bad), unproven, "{bad:?}");
        assert_eq!((follower.height(), follower.newest()), (Height(0), None));
    }
    let mut follower = Follower::new(net.ledger.genesis.clone());
    assert_eq!(follower.follow(&good), Ok(()));
    assert_eq!(follower.height(), last.height);
    assert_eq!(follower.newest(), Some(header_chain(vec![last], &good.finalization)));
}

#[test]
fn lagging_follower_gets_only_the_newest_header() {
    let mut net = Net::new(4, "light");
    let mut follower = Follower::new(net.ledger.genesis.clone());
    let mut late = follower.clone();
    while net.ledger.tip.slot.height.0 < HEADERS as u64 + 10 {
        net.advance();
        follower.follow(&model::recent(&net).above(follower.height()).unwrap()).unwrap();
    }
    assert_eq!(follower.header(Height(10)), None);
    assert_eq!(follower.header(Height(11)).unwrap().height, Height(11));
    let header_chain = model::recent(&net).above(late.height()).unwrap();
    assert_eq!(header_chain.headers.len(), 1);
    late.follow(&header_chain).unwrap();
    assert_eq!(late.tip(), follower.tip());
}

/// A neighbour's modification of its response.
type Bend = fn(Response) -> Response;

fn honestly(answer: Response) -> Response {
    answer
}

/// Inflates an account's balance.
fn enriching(answer: Response) -> Response {
    let found = match answer.found {
        Found::Entry(_, proof) => {
            Found::Entry(Box::new(StateEntry::Account(Account::holding(Chips(1_000_000)))), proof)
        }
        other => other,
    };
    Response { found, ..answer }
}

/// A light node, and full ones that respond to every request.
struct LightFixture {
    net: Net,
    light: model::LightCluster,
    bends: SortedMap<LinkId, Bend>,
    requests: usize,
}

impl LightFixture {
    fn new(bends: &[Bend]) -> Self {
        let mut net = Net::new(4, "light");
        net.advance();
        let mut light = model::LightCluster::new(net.ledger.genesis.clone(), None);
        let bends = bends.iter().map(|bend| (light.link(), *bend)).collect();
        let mut fixture = Self { net, light, bends, requests: 0 };
        fixture.settle();
        fixture
    }

    /// Answers everything that was asked.
    fn settle(&mut self) {
        while let Some((link, request)) = self.light.asked.pop_front() {
            self.requests += 1;
            let answer = self.bends[&link](answer(&self.net, request));
            self.light.tell(link, Packet::Light(answer).encode());
        }
    }

    fn pass(&mut self, time: Duration) {
        let end = self.light.now + time;
        while self.light.tick(end) {
            self.settle();
        }
    }

    fn status(&self) -> Status {
        self.light.light.status()
    }

    fn ask(&mut self, query: Query) -> Vec<Result<Proven, QueryError>> {
        let id = self.light.ask(query).unwrap();
        self.settle();
        self.pass(Duration::from_secs(30));
        let answers = self.light.said.drain(..).filter_map(|action| match action {
            Action::Notify(Notice::Answered { request, result }) if request == id => Some(result),
            _ => None,
        });
        answers.collect()
    }
}

#[test]
fn idle_light_node_polls_with_backoff() {
    let mut fixture = LightFixture::new(&[honestly, honestly]);
    assert_eq!(fixture.status().height, fixture.net.ledger.tip.slot.height);
    assert_eq!(fixture.status().state_root, fixture.net.ledger.state().root());
    fixture.net.advance();
    fixture.pass(Duration::from_secs(2));
    assert_eq!(fixture.status().block, fixture.net.ledger.tip.hash);
    fixture.pass(Duration::from_secs(100));
    let before = fixture.requests;
    fixture.pass(Duration::from_secs(160));
    assert!(fixture.requests - before <= 10, "{} requests", fixture.requests - before);
}

#[test]
fn forged_response_closes_link_and_query_is_retried() {
    let mut fixture = LightFixture::new(&[enriching, honestly]);
    let truth = fixture.net.ledger.state().account(&keypair(2).peer()).unwrap();
    let header = Box::new(*fixture.light.light.follower().tip().unwrap());
    let entry = Some(Box::new(StateEntry::Account(truth)));
    let id = fixture.light.ask(account(2)).unwrap();
    fixture.settle();
    let closed = |it: &Action| matches!(it, Action::Close { link: LinkId(1), .. });
    assert!(fixture.light.said.iter().any(closed));
    let blamed = |it: &Action| match it {
        Action::Notify(Notice::Misbehaved { link, fault, .. }) => {
            (*link, *fault) == (LinkId(1), Fault::BadBlock)
        }
        _ => false,
    };
    assert!(fixture.light.said.iter().any(blamed));
    let answer = Ok(Proven::Entry(header, entry));
    assert!(
        fixture
            .light
            .said
            .contains(&Action::Notify(Notice::Answered { request: id, result: answer }))
    );
}

#[test]
fn query_fails_without_an_honest_peer() {
    let mut fixture = LightFixture::new(&[enriching]);
    assert_eq!(fixture.ask(account(2)), [Err(QueryError::InvalidProofs)]);
    let mut fixture = LightFixture::new(&[]);
    assert_eq!(fixture.ask(account(2)), [Err(QueryError::NoNeighbour)]);
    let mut fixture = LightFixture::new(&[|answer| Response { header_chain: None, ..answer }]);
    assert_eq!(fixture.ask(account(2)), [Err(QueryError::Unavailable(Unavailable::Behind))]);
    // A response to another query is ignored, and is not a fault.
    let mut fixture = LightFixture::new(&[|answer| Response { query: account(1), ..answer }]);
    assert_eq!(fixture.ask(account(2)), [Err(QueryError::TooSlow)]);
}

#[test]
fn restart_verifies_and_resumes_stored_headers() {
    let fixture = LightFixture::new(&[honestly]);
    let kept = fixture.light.said.iter().rev().find_map(|action| match action {
        Action::KeepHeaders(bytes) => Some(bytes.clone()),
        _ => None,
    });
    let kept = kept.unwrap();
    let begin = |fixture: &LightFixture, kept: Bytes| {
        model::LightCluster::new(fixture.net.ledger.genesis.clone(), Some(kept))
            .light
            .status()
            .height
    };
    assert_eq!(begin(&fixture, kept.clone()), fixture.net.ledger.tip.slot.height);
    for byte in 0..kept.len() {
        let mut bent = kept.to_vec();
        bent[byte] ^= 1;
        assert_eq!(begin(&fixture, bent.into()), Height(0), "byte {byte}");
    }
}
