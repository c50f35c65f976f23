//! An idempotency key expires after a real break, but not because of a wrong clock.

use std::time::{Duration, Instant};

use bitcraps_api::{OperationRequest, TransactionState, TransactionView};
use bitcraps_tokio::api_client::ClientError;
use tokio::time::{sleep, timeout};

use super::{Laptop, MONTH, WEEK, ticket};
use crate::cluster::until;
use crate::light::terminate;
use crate::night::Terminal;

/// A host, a full guest and a light guest, each of which has paid 5 chips with the same key.
struct Payers {
    host: Laptop,
    guests: [Laptop; 2],
    payee: String,
    /// The guests' payments.
    paid: Vec<String>,
}

/// A node that is killed may not have stored its last outcome, and then keeps that key for longer.
async fn stop(node: Terminal) {
    terminate(node.process).await;
}

impl Payers {
    /// Also returns the host's node, which still runs.
    async fn new() -> Option<(Self, Terminal)> {
        let (host, guests) = (Laptop::new()?, [Laptop::new()?, Laptop::new()?]);
        let node = host.host(0, "night 1 begins").await;
        let (ticket, payee) = (ticket(&node).await, node.client.status().await.unwrap().address);
        let mut payers = Self { host, guests, payee, paid: Vec::new() };
        let join = ["join", &ticket, "--peers", &payers.host.listen, "--name"];
        for (laptop, rest) in payers.guests.iter().zip([&["anna"][..], &["ben", "--light"]]) {
            let guest = laptop.start(0, &[&join[..], rest].concat());
            guest.prints("your name is").await;
            payers.paid.push(payers.pay(&guest, 5).await.unwrap());
            stop(guest).await;
        }
        payers.pay(&node, 5).await.unwrap();
        Some((payers, node))
    }

    fn start(&self, guest: &Laptop, hours: u64) -> Terminal {
        guest.start(hours, &["node", "--peers", &self.host.listen])
    }

    fn start_host(&self, hours: u64) -> Terminal {
        self.host.start(hours, &["node"])
    }

    async fn connected_guests(&self, hours: u64) -> [Terminal; 2] {
        let guests = self.guests.each_ref().map(|laptop| self.start(laptop, hours));
        for guest in &guests {
            until("a peer", async || guest.client.status().await.ok()?.peers.pop()).await;
        }
        guests
    }

    /// Sends one request, without retries. A key that has not expired is refused for another amount.
    async fn submit(&self, node: &Terminal, amount: u64) -> Result<TransactionView, ClientError> {
        until("the node runs", async || node.client.status().await.ok()).await;
        let client = node.client.with_idempotency_key(Some("weekly".parse().unwrap()));
        let transfer = OperationRequest::Transfer { to: self.payee.clone(), amount };
        client.with_retries(0).submit(transfer, false).await
    }

    /// Returns the id of the final payment.
    async fn pay(&self, node: &Terminal, amount: u64) -> Result<String, ClientError> {
        let id = self.submit(node, amount).await?.id;
        until("the payment is final", async || {
            let state = node.client.transaction(&id, false).await.ok()?.state;
            matches!(state, TransactionState::Final { .. }).then_some(())
        })
        .await;
        Ok(id)
    }

    /// Checks that two concurrent requests wait for 30 s in vain. Their clients wait for 40 s.
    async fn assert_undecided(&self, [first, second]: [&Terminal; 2]) {
        let began = Instant::now();
        let results = tokio::join!(self.pay(first, 5), self.pay(second, 5));
        for error in <[_; 2]>::from(results).map(Result::unwrap_err) {
            assert!(error.to_string().contains("cannot tell whether"), "{error}");
        }
        assert!(began.elapsed().as_secs() >= 30);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn a_weekly_script_can_reuse_its_key() {
    let Some((payers, host)) = Payers::new().await else { return };
    stop(host).await;

    for (hours, amount) in [(WEEK, 6), (2 * WEEK, 7)] {
        // Unlike `host`, `node` does not bring block time up to date first.
        let host = payers.start_host(hours);
        let [anna, ben] = payers.connected_guests(hours).await;
        let pay = |node| payers.pay(node, amount);
        tokio::try_join!(pay(&host), pay(&anna), pay(&ben)).unwrap();
        tokio::join!(stop(host), stop(anna), stop(ben));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn a_jump_of_the_clock_neither_repeats_a_payment_nor_skips_the_next() {
    let Some((payers, host)) = Payers::new().await else { return };
    let paid = payers.pay(&host, 5).await.unwrap();
    payers.host.set_clock(MONTH);
    // `faketime` reads the file once a second.
    sleep(Duration::from_secs(2)).await;
    assert_eq!(payers.pay(&host, 5).await.unwrap(), paid);
    stop(host).await;

    let host = payers.start_host(MONTH + WEEK);
    assert_ne!(payers.pay(&host, 5).await.unwrap(), paid);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn a_key_from_a_slow_clock_survives_its_correction() {
    let Some((payers, host)) = Payers::new().await else { return };
    stop(host).await;
    stop(payers.host.host(MONTH, "night 2 begins").await).await;
    let host = payers.start_host(WEEK);
    let paid = payers.pay(&host, 6).await.unwrap();
    stop(host).await;
    assert_eq!(payers.pay(&payers.start_host(MONTH), 6).await.unwrap(), paid);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn a_guest_with_a_fast_clock_gets_its_replay() {
    let Some((payers, _host)) = Payers::new().await else { return };
    for (guest, paid) in payers.connected_guests(WEEK).await.iter().zip(&payers.paid) {
        let id = until("the retry is decided", async || payers.pay(guest, 5).await.ok()).await;
        assert_eq!(&id, paid);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn a_guest_keeps_its_key_during_an_outage() {
    let Some((payers, host)) = Payers::new().await else { return };
    stop(host).await;
    let anna = payers.start(&payers.guests[0], WEEK);
    payers.assert_undecided([&anna; 2]).await;

    let keep_cancelling = async {
        loop {
            let pause = Duration::from_secs(1);
            let _ = tokio::join!(timeout(pause, anna.client.cancel()), sleep(pause));
        }
    };
    // A client that retries must not undo the cancellation.
    let client = anna.client.with_idempotency_key(Some("weekly".parse().unwrap())).with_retries(3);
    let transfer = OperationRequest::Transfer { to: payers.payee.clone(), amount: 5 };
    let error = tokio::select! {
        result = client.execute(transfer, |_| {}) => result.unwrap_err(),
        never = keep_cancelling => never,
    };
    assert!(error.to_string().contains("cancelled while it waited"), "{error}");
}
