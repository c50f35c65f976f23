//! Tests of group links. The validator is the host.

use bitcraps_api::ticket::{GroupPass, GroupTicket};
use bitcraps_protocol::chain::game::{GameOperation, InvitationTerms};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::keyring::{NetworkKey, StoredKeys};
use bitcraps_protocol::rng::Rng;

use super::*;

const HOUR_MS: u64 = 3_600_000;

fn pass(secret: u8) -> GroupPass {
    GroupPass { host: keypair(0).peer(), secret: [secret; 16] }
}

fn player(seed: u8) -> PeerId {
    Keypair::from_seed([seed; 32]).peer()
}

impl PageFixture {
    fn hosted() -> Self {
        let mut fixture = Self::new();
        fixture.host(GameOperation::StartNight { table: TableId(1), buy_in: Chips(CHIPS) });
        fixture
    }

    /// Finalizes an operation of the host, and waits until the page's cached proofs are stale.
    fn host(&mut self, operation: GameOperation) {
        self.net.submit(0, operation.into()).unwrap();
        let later = self.net.now + core::time::Duration::from_secs(2);
        self.run_until(|fixture| {
            fixture.net.node(0).withdrawals().is_empty() && fixture.net.now >= later
        });
    }

    /// Invites one player for `lifetime_ms`.
    fn invite(&mut self, secret: u8, lifetime_ms: u64, needs_approval: bool) {
        let key = pass(secret).keypair().peer();
        let expires = BlockTime(self.net.unix_ms() + lifetime_ms);
        let terms =
            InvitationTerms { key, buy_in: Chips(CHIPS), places: 1, expires, needs_approval };
        self.host(GameOperation::Invite(terms));
    }

    /// Opens the first link in a new page with the key of `seed`, and returns its claim's state.
    fn open(&mut self, seed: u8) -> Value {
        let ticket = Ticket { table: None, voucher: None, ..ticket(self.net.node(0).genesis()) };
        let setup = setup(&ticket);
        let link =
            GroupTicket { invitation: Invitation { ticket, milestone: None }, pass: pass(1) };
        let (seed, ticket) = (bitcraps_api::hex(&[seed; 32]), Some(link.to_string()));
        let entropy = format!("{:064x}", self.links);
        self.run_until(|fixture| fixture.events.is_empty());
        if let Some(link) = self.link.take() {
            self.net.deliver(0, Event::LinkDown { link });
        }
        self.page = Page::start(Setup { seed, entropy, ticket, ..setup }, self.net.now).unwrap();
        let unix_ms = self.net.unix_ms();
        self.page.handle(self.net.now, Happened::Clock { unix_ms });
        self.claim()
    }

    fn claim(&mut self) -> Value {
        self.ask(json!({"ask": "claim"})).unwrap()
    }
}

#[test]
fn group_link_pays_once_and_reports_each_refusal() {
    let mut fixture = PageFixture::hosted();
    fixture.invite(1, HOUR_MS, false);
    assert_eq!(fixture.open(10), json!({"state": "joined", "amount": CHIPS, "table": 1}));
    assert_eq!(fixture.open(10), json!({"state": "member", "table": 1}));
    assert_eq!(fixture.seat()["balance"], CHIPS);

    let (host, membership) = (pass(1).host.to_string(), json!({"ask": "membership", "id": 1}));
    assert_eq!(fixture.submit(json!({"type": "request_rebuy", "host": host}))["state"], "final");
    let expected = json!({"host": host, "buy_in": CHIPS, "bought": CHIPS, "wants_rebuy": true});
    assert_eq!(fixture.ask(membership.clone()), Ok(expected));

    assert_eq!(fixture.open(11), json!({"state": "full"}));
    assert_eq!(fixture.ask(membership), Ok(Value::Null));
    fixture.invite(1, 1_000, false);
    // No block proves the expiry yet, so the page sends the claim and the validator refuses it.
    let refusal = fixture.ask(json!({"ask": "claim"})).unwrap_err();
    assert!(refusal.message.contains("has expired"), "{refusal}");
    // A block's time comes from the votes for its parent.
    for _ in 0..2 {
        fixture.host(GameOperation::StartNight { table: TableId(1), buy_in: Chips(CHIPS) });
    }
    assert_eq!(fixture.claim(), json!({"state": "expired"}));
    fixture.host(GameOperation::Revoke);
    assert_eq!(fixture.claim(), json!({"state": "revoked"}));
    fixture.invite(2, HOUR_MS, false);
    assert_eq!(fixture.claim(), json!({"state": "replaced"}));
}

#[test]
fn waiting_player_survives_a_reload_and_a_renewal_and_learns_the_answer() {
    let (mut fixture, waiting) = (PageFixture::hosted(), json!({"state": "waiting"}));
    fixture.invite(1, HOUR_MS, true);
    assert_eq!(fixture.open(10), waiting);
    assert_eq!(fixture.submit(json!({"type": "set_name", "name": "Anna"}))["state"], "final");
    fixture.host(GameOperation::Decline { player: player(10) });
    assert_eq!(fixture.claim(), json!({"state": "declined"}));

    assert_eq!(fixture.open(11), waiting);
    assert_eq!(fixture.open(11), waiting);
    fixture.invite(1, HOUR_MS, true);
    assert_eq!(fixture.claim(), waiting);
    fixture.host(GameOperation::Admit { player: player(11) });
    assert_eq!(fixture.claim(), json!({"state": "joined", "amount": CHIPS, "table": 1}));
}

#[test]
fn network_key_of_a_ticket_is_stored_for_a_reload() {
    let key = NetworkKey::first(&mut Rng::new([1; 32]));
    let ticket = Ticket { key: Some(key.clone()), ..ticket(&genesis()) };
    let mut page = Page::start(setup(&ticket), Time::ZERO).unwrap();
    let value = json!(bitcraps_api::hex(&StoredKeys::nothing().with(key).encode()));
    assert_eq!(page.poll_output(), Some(PageOutput::Keep { name: "keys", value }));
}

#[test]
fn night_is_found_by_its_host_after_its_table_has_closed() {
    let night = |fixture: &mut PageFixture, host: PeerId| {
        let request = json!({"ask": "night", "host": host.to_string()});
        fixture.page.request(fixture.net.now, 0, serde_json::from_value(request).unwrap()).unwrap();
        fixture.answer(0).unwrap()
    };
    let (mut fixture, host) = (PageFixture::hosted(), keypair(0).peer());
    let mut expected = night(&mut fixture, host);
    let row = json!({"key": host.to_string(), "bought_in": 0, "net": 0});
    assert_eq!(expected["tonight"], json!({"players": [row], "others_net": 0, "bank_net": 0}));
    assert_eq!((&expected["table"], &expected["is_open"]), (&json!(1), &json!(true)));

    fixture.net.submit(0, Operation::CloseTable { table: TableId(1) }).unwrap();
    let later = fixture.net.now + core::time::Duration::from_secs(2);
    fixture.run_until(|fixture| {
        fixture.net.node(0).state().table(TableId(1)).is_none() && fixture.net.now >= later
    });
    expected["is_open"] = json!(false);
    assert_eq!(night(&mut fixture, host), expected);
    assert_eq!(night(&mut fixture, player(10)), Value::Null);
}
