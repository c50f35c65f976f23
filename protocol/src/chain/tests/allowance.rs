//! How fast accounts can make the chain grow.

use super::super::allowance::{BLOCK_BYTES, CHIP_RATE, SAVED_MS, SHARED_RATE, SHARED_SAVED};
use super::*;
use crate::craps::Rules;

/// A leader that makes a block whenever the chain wants one, at most every 50 ms.
struct Leader {
    net: TestChain,
    now: BlockTime,
    /// The journal bytes of all blocks, as allowances count them.
    bytes: u64,
}

impl Leader {
    fn new(players: usize) -> Self {
        let net = TestChain::new(1, players);
        Self { now: net.tip.slot.time, net, bytes: 0 }
    }

    /// Funds a new account, and returns its key.
    fn fund(&mut self, index: u8, chips: u64) -> Keypair {
        let key = Keypair::from_seed([200 - index; 32]);
        let funder = self.net.players[0].clone();
        self.act(&funder, Operation::Transfer { to: address(&key), amount: Chips(chips) });
        key
    }

    fn send(&mut self, key: &Keypair, lifetime: u64, gap: u64, operation: Operation) {
        let nonce = self.net.chain.next_nonce(&key.peer()).unwrap().0 + gap;
        let expires = self.net.tip.slot.height.0 + lifetime;
        self.net.chain.submit(self.net.sign_as(key, nonce, expires, operation)).unwrap();
    }

    /// Sends a transaction and returns after how many milliseconds it is final.
    fn act(&mut self, key: &Keypair, operation: Operation) -> u64 {
        let began = self.now;
        self.send(key, 1000, 0, operation);
        while self.is_pending(key) {
            self.step();
        }
        self.now.0 - began.0
    }

    fn is_pending(&self, key: &Keypair) -> bool {
        self.net.chain.waiting_of(&key.peer()).next().is_some()
    }

    fn step(&mut self) {
        self.now = self.now.plus_millis(50);
        let pause = self.now.0 - self.net.tip.slot.time.0;
        let idle = if self.net.chain.is_brisk(&self.net.tip.hash) { 200 } else { 10_000 };
        if self.net.chain.has_content(&self.net.tip.hash, self.now) || pause >= idle {
            let (header, body) = self.net.propose(self.net.tip, self.net.tip.next(pause));
            self.net.chain.check(&header, &body).unwrap();
            self.net.tip = Tip::of(&header);
            // A node asks as soon as a block is notarized.
            self.net.chain.has_content(&self.net.tip.hash, self.now);
            self.net.chain.finalize(&self.net.tip.hash);
            self.bytes += BLOCK_BYTES + body.len() as u64;
        }
    }

    /// The bytes a second that `flood` causes once it has spent what it can save.
    fn rate(&mut self, mut flood: impl FnMut(&mut Self)) -> u64 {
        let mut run = |leader: &mut Self, seconds: u64| {
            let (end, before) = (leader.now.plus_millis(seconds * 1000), leader.bytes);
            while leader.now < end {
                flood(leader);
                leader.step();
            }
            (leader.bytes - before) / seconds
        };
        run(self, 120);
        run(self, 120)
    }
}

fn to_self(key: &Keypair) -> Operation {
    Operation::Transfer { to: address(key), amount: Chips(1) }
}

/// Has each account send a transaction as soon as its last one is final.
fn loop_payments(keys: &[Keypair]) -> impl FnMut(&mut Leader) {
    move |leader| {
        for key in keys {
            if !leader.is_pending(key) {
                leader.send(key, 1000, 0, to_self(key));
            }
        }
    }
}

/// Asserts that a rate is that of the shared allowance: not much more, and not starved either.
#[track_caller]
fn assert_shared(rate: u64) {
    assert!((SHARED_RATE / 2..2 * SHARED_RATE).contains(&rate), "{rate} bytes a second");
}

#[test]
fn more_accounts_do_not_multiply_the_allowance() {
    for accounts in [1, 8] {
        let mut leader = Leader::new(1);
        let keys: Vec<Keypair> = (0..accounts).map(|index| leader.fund(index, 1)).collect();
        assert_shared(leader.rate(loop_payments(&keys)));
    }
}

#[test]
fn passing_chips_from_account_to_account_does_not_refill_the_allowance() {
    let mut leader = Leader::new(1);
    let mut holder = leader.fund(0, 10);
    let mut hops = 0u32;
    assert_shared(leader.rate(|leader| {
        hops += 1;
        let next = Keypair::from_seed(Hash::of("bitcraps test key", &hops).0);
        leader.act(&holder, Operation::Transfer { to: address(&next), amount: Chips(10) });
        holder = next;
    }));
}

#[test]
fn transactions_that_expire_behind_a_gap_pay_for_their_empty_blocks() {
    let mut leader = Leader::new(1);
    let key = leader.fund(0, 1);
    assert_shared(leader.rate(|leader| {
        if !leader.is_pending(&key) {
            leader.send(&key, 3, 1, to_self(&key));
        }
    }));
}

#[test]
fn a_long_betting_window_is_paid_for_by_its_player() {
    let mut leader = Leader::new(1);
    let (key, table) = (leader.fund(0, 3), TableId(1));
    let rules = Rules { window_blocks: 1000, shooter_ms: 86_400_000, ..Rules::default() };
    let name = Text::new("slow").unwrap();
    leader.act(&key, Operation::OpenTable { name, rules, bank: Chips(1) });
    leader.act(&key, Operation::Sit { table });
    let bet = craps::Bet::Pass;
    leader.act(&key, Operation::Bet { table, round: Round(1), bet, amount: Chips(1) });
    assert_shared(leader.rate(|_| {}));
}

#[test]
fn a_player_with_few_chips_does_not_notice_a_flood() {
    let mut leader = Leader::new(1);
    let (player, flooders) = (leader.fund(0, 100), [leader.fund(1, 1)]);
    let mut flood = loop_payments(&flooders);
    leader.rate(&mut flood);
    for _ in 0..200 {
        flood(&mut leader);
        assert_eq!(leader.act(&player, to_self(&player)), 50, "it is in the next block");
    }
}

#[test]
fn saved_allowance_is_spent_before_pacing() {
    let mut leader = Leader::new(1);
    let key = leader.fund(0, 20);
    let before = leader.bytes;
    while leader.act(&key, to_self(&key)) == 50 {}
    let saved = 20 * CHIP_RATE * SAVED_MS / 1000 + SHARED_SAVED.unsigned_abs();
    let spent = leader.bytes - before;
    assert!((saved..saved * 11 / 10).contains(&spent), "{spent} of {saved} bytes");
}

#[test]
fn invalid_transactions_cannot_prolong_the_wait_for_a_gap() {
    let mut leader = Leader::new(1);
    let key = leader.fund(0, 1);
    let sign = |leader: &Leader, nonce, amount| {
        let operation = Operation::Transfer { to: address(&key), amount: Chips(amount) };
        let (sender, nonce, expires) = (address(&key), Nonce(nonce), Height(1000));
        Transaction { sender, nonce, expires, operation }.sign(&key, leader.net.chain.network())
    };
    leader.net.chain.submit(sign(&leader, 64, 1)).unwrap();
    for nonce in [62, 60, 58, 56] {
        leader.net.chain.submit(sign(&leader, nonce, 2)).unwrap();
        leader.step();
    }
    assert_eq!(leader.net.state().account(&key.peer()).unwrap().nonce, Nonce(64));
}

#[test]
fn blocks_that_cost_more_than_expected_are_owed() {
    let mut leader = Leader::new(1);
    let key = leader.fund(0, 25);
    let flood = |leader: &mut Leader| {
        if !leader.is_pending(&key) {
            leader.send(&key, 1000, 1, to_self(&key));
        }
    };
    assert_shared(leader.rate(flood));
}

#[test]
fn an_account_without_chips_gets_a_turn_during_a_flood() {
    let mut leader = Leader::new(1);
    let (broke, flooder, spoiler) = (leader.fund(0, 1), [leader.fund(1, 1)], leader.fund(2, 1));
    let to = address(&leader.net.players[0]);
    for key in [&broke, &spoiler] {
        leader.act(key, Operation::Transfer { to, amount: Chips(1) });
    }
    let mut pay = loop_payments(&flooder);
    let mut flood = |leader: &mut Leader| {
        pay(leader);
        if !leader.is_pending(&spoiler) {
            // It is invalid, and expires at once.
            leader.send(&spoiler, 1, 0, to_self(&spoiler));
        }
    };
    leader.rate(&mut flood);
    let name = Text::new("table").unwrap();
    let opening = Operation::OpenTable { name, rules: Rules::default(), bank: Chips(10) };
    leader.act(&leader.net.players[0].clone(), opening);
    let deadline = leader.now.plus_millis(5000);
    leader.send(&broke, 1000, 0, Operation::Sit { table: TableId(1) });
    while leader.is_pending(&broke) && leader.now < deadline {
        flood(&mut leader);
        leader.step();
    }
    assert!(!leader.is_pending(&broke));
}

#[test]
fn a_debt_cannot_be_given_away() {
    let mut leader = Leader::new(1);
    let (debtor, victim, table) = (leader.fund(0, 20), leader.fund(1, 1), TableId(1));
    let (name, rules) = (Text::new("table").unwrap(), Rules::default());
    leader.act(&debtor, Operation::OpenTable { name, rules, bank: Chips(1) });
    while leader.act(&debtor, to_self(&debtor)) == 50 {}
    let mut chips = 19;
    let rate = leader.rate(|leader| {
        chips -= 1;
        leader.act(&debtor, Operation::Fund { table, amount: Chips(chips) });
        leader.act(&debtor, Operation::Transfer { to: address(&victim), amount: Chips(1) });
        leader.act(&debtor, Operation::Draw { table, amount: Chips(chips) });
        (0..12).for_each(|_| assert!(leader.act(&debtor, to_self(&debtor)) < 10_000));
    });
    assert_shared(rate);
    assert_eq!([0; 8].map(|_| leader.act(&victim, to_self(&victim))), [50; 8]);
}
