//! A page that follows a table: with pushes, and without.

use std::time::Duration;

use bitcraps_protocol::craps::{Bet, Round};

use super::*;

const TABLE: TableId = TableId(1);

impl PageFixture {
    /// A page with chips that follows the table, at which the validator has a seat.
    fn following(wants_pushes: bool) -> Self {
        let mut fixture = Self::new();
        if !wants_pushes {
            fixture.reconnect();
            let page = Page::start(setup(&ticket(fixture.net.node(0).genesis())), fixture.net.now)
                .unwrap();
            fixture.page = page.without_pushes();
        }
        fixture.ask(json!({"ask": "claim"})).unwrap();
        fixture.operate(Operation::Sit { table: TABLE });
        fixture.page.follow(fixture.net.now, Some(TABLE));
        fixture.wait(1);
        assert_eq!(fixture.net.node(0).standing().subscribers, u32::from(wants_pushes));
        fixture
    }

    fn reconnect(&mut self) {
        self.events.clear();
        if let Some(link) = self.link.take() {
            self.net.deliver(0, Event::LinkDown { link });
            self.page.handle(self.net.now, Happened::Down { link });
        }
    }

    fn wait(&mut self, seconds: u64) {
        let until = self.net.now + Duration::from_secs(seconds);
        self.run_until(|fixture| fixture.net.now >= until && fixture.events.is_empty());
    }

    fn operate(&mut self, operation: Operation) {
        self.net.submit(0, operation).unwrap();
        self.run_until(|fixture| fixture.net.node(0).status().waiting_transactions == 0);
    }

    /// Lets the validator bet and roll, and returns the event that the page should report.
    fn roll(&mut self) -> Value {
        let table = |fixture: &Self| fixture.net.table(0).clone();
        let round = table(self).round();
        let bet = if table(self).point().is_some() { Bet::Field } else { Bet::Pass };
        self.operate(Operation::Bet { table: TABLE, round, bet, amount: Chips(5) });
        self.operate(Operation::Roll { table: TABLE, round });
        self.run_until(|fixture| table(fixture).round() > round);
        let (first, second) = table(self).history().last().unwrap().faces();
        json!({"type": "settled", "table": 1, "round": round.0, "dice": [first, second]})
    }

    fn settled(&self) -> Vec<Value> {
        self.reported.iter().filter(|event| event["type"] == "settled").cloned().collect()
    }

    /// Sends a request that must be answered at once and without traffic.
    fn ask_locally(&mut self, request: Value) -> Value {
        self.page.request(self.net.now, 0, serde_json::from_value(request).unwrap()).unwrap();
        let outputs: Vec<_> = std::iter::from_fn(|| self.page.poll_output()).collect();
        let [PageOutput::Response { response: Ok(answer), .. }] = &outputs[..] else {
            panic!("{outputs:?}")
        };
        answer.clone()
    }
}

#[test]
fn each_of_30_quick_rolls_is_reported_and_its_receipt_needs_no_request() {
    let mut fixture = PageFixture::following(true);
    let rolls: Vec<Value> = (0..30).map(|_| fixture.roll()).collect();
    fixture.wait(1);
    assert_eq!(fixture.settled(), rolls);
    for (round, roll) in (1..).zip(&rolls) {
        let receipt = fixture.ask_locally(json!({"ask": "receipt", "table": 1, "round": round}));
        assert_eq!(receipt["verdict"]["shows"]["dice"], roll["dice"]);
    }
    let seat = fixture.ask_locally(json!({"ask": "seat", "id": 1}));
    assert_eq!((&seat["last_roll"]["round"], &seat["balance"]), (&json!(30), &json!(CHIPS)));
    assert_eq!(fixture.ask_locally(json!({"ask": "membership", "id": 1})), Value::Null);
}

#[test]
fn an_idle_page_reports_nothing_and_uses_under_100_bytes_a_second() {
    let mut fixture = PageFixture::following(true);
    fixture.roll();
    // A bet on the table would start the shooter's timer, whose end is pushed.
    while fixture.net.table(0).bets().next().is_some() {
        fixture.roll();
    }
    fixture.wait(1);
    let (traffic, changes) = (fixture.traffic, fixture.changes);
    fixture.wait(60);
    assert!(fixture.traffic - traffic < 60 * 100, "{} bytes", fixture.traffic - traffic);
    assert_eq!(fixture.changes, changes);

    let peer = Keypair::from_seed([5; 32]).peer();
    let to = Address { peer, proof: ProofOfWork::mine(peer, WORK_BITS) };
    fixture.operate(Operation::Transfer { to, amount: Chips(7) });
    fixture.run_until(|fixture| fixture.changes > changes);
    assert_eq!(fixture.ask_locally(json!({"ask": "seat", "id": 1}))["balance"], CHIPS + 7);
}

#[test]
fn a_page_without_pushes_polls() {
    let mut fixture = PageFixture::following(false);
    let rolls = [fixture.roll(), fixture.roll()];
    fixture.wait(2);
    assert_eq!(fixture.settled(), rolls);
}

#[test]
fn a_read_after_an_own_transaction_shows_it() {
    let mut fixture = PageFixture::following(true);
    fixture.submit(json!({"type": "sit", "table": 1}));
    for bets in 1..=5 {
        fixture.submit(json!({"type": "bet", "table": 1, "round": 1, "bet": "pass", "amount": 5}));
        let seat = fixture.seat();
        assert_eq!(
            (&seat["on_table"], &seat["balance"]),
            (&json!(5 * bets), &json!(CHIPS - 5 * bets))
        );
    }
}

#[test]
fn a_silent_server_is_noticed_and_missed_rolls_arrive_after_a_reconnect() {
    let mut fixture = PageFixture::following(true);
    let mut rolls = vec![fixture.roll()];
    fixture.wait(1);
    fixture.is_link_dead = true;
    rolls.extend([fixture.roll(), fixture.roll()]);
    let changes = fixture.changes;
    fixture.wait(16);
    assert!(fixture.ask(json!({"ask": "seat", "id": 1})).is_err(), "the old table is still shown");
    fixture.run_until(|fixture| fixture.changes > changes);
    fixture.is_link_dead = false;
    fixture.reconnect();
    fixture.run_until(|fixture| fixture.settled() == rolls);
    fixture.wait(1);
    assert_eq!(fixture.ask_locally(json!({"ask": "seat", "id": 1}))["round"], 4);
}

#[test]
fn the_last_roll_of_a_closing_table_is_reported() {
    let mut fixture = PageFixture::following(true);
    while fixture.net.table(0).point().is_none() {
        fixture.roll();
    }
    fixture.operate(Operation::CloseTable { table: TABLE });
    let mut round = Round(0);
    while let Some(entry) = fixture.net.node(0).state().table(TABLE) {
        round = entry.table.round();
        fixture.run_until(|it| {
            it.net.node(0).state().table(TABLE).is_none_or(|it| it.table.round() > round)
        });
    }
    fixture.wait(1);
    let rounds: Vec<Value> = fixture.settled().iter().map(|event| event["round"].clone()).collect();
    assert_eq!(rounds, (1..=round.0).map(Value::from).collect::<Vec<_>>());
    assert_eq!(fixture.net.node(0).standing().subscribers, 1);
    fixture.page.follow(fixture.net.now, None);
    fixture.run_until(|fixture| fixture.net.node(0).standing().subscribers == 0);
}
