//! The clients of every node. They pay a few new accounts, read their balances, and record each
//! response.
//!
//! They also pass large sums between the nodes' accounts. A node that holds none must refuse, but
//! may receive one a moment later, so a refused transaction that lingers would take effect.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::{Duration, Instant};

use bitcraps_protocol::rng::Rng;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::history::{Demand, History, Outcome, Payment, Read, Span, Write};
use super::http;
use crate::cli::dev::faults::random_delay;
use crate::cli::dev::funds::LARGE_SUM;
use crate::cli::dev::timeouts::POLL_INTERVAL;

const LARGE_ONE_IN: u64 = 8;
const UNKEYED_ONE_IN: u64 = 4;
/// How often a client repeats a keyed payment whose outcome it knows.
const REPEAT_ONE_IN: u64 = 8;
/// A node that has lost track of a transaction may never report its outcome.
const MAX_ATTEMPTS: u32 = 5;
const WRITERS_PER_NODE: usize = 4;
const MAX_WRITE_DELAY: Duration = Duration::from_millis(100);
const MAX_READ_DELAY: Duration = Duration::from_millis(250);
/// The time after which a slow read gets company, so that reads also begin during a fault.
const OVERLAP_DELAY: Duration = Duration::from_millis(700);
/// The limit per node and kind of read. A linearizability check is exponential in such overlaps.
const MAX_OPEN_READS: usize = 3;

pub(super) struct Node {
    pub(super) name: String,
    pub(super) data_dir: PathBuf,
    pub(super) address: String,
}

pub(super) struct Workload {
    pub(super) nodes: Vec<Node>,
    pub(super) history: watch::Sender<History>,
    payees: Vec<String>,
    started: Instant,
    next_amount: AtomicU64,
    /// The highest block that a payment was reported to be in.
    height: AtomicU64,
    is_stopping: AtomicBool,
}

impl Workload {
    /// The `payees` must have no chips yet.
    pub(super) fn new(nodes: Vec<Node>, payees: Vec<String>) -> Arc<Self> {
        Arc::new(Self {
            nodes,
            history: watch::Sender::default(),
            payees,
            started: Instant::now(),
            next_amount: AtomicU64::new(1),
            height: AtomicU64::new(0),
            is_stopping: AtomicBool::new(false),
        })
    }

    pub(super) fn start(self: &Arc<Self>, rng: &mut Rng) -> JoinSet<()> {
        let demands: [fn(u64) -> Demand; 3] =
            [|_| Demand::Ordinary, Demand::MinHeight, |_| Demand::Fresh];
        let mut clients = JoinSet::new();
        for node in 0..self.nodes.len() {
            for _ in 0..WRITERS_PER_NODE {
                clients.spawn(self.clone().keep_paying(node, Rng::new(rng.bytes32())));
            }
            for demand in demands {
                clients.spawn(self.clone().keep_reading(node, demand, Rng::new(rng.bytes32())));
            }
        }
        clients
    }

    /// Makes the clients end after their current requests.
    pub(super) fn stop(&self) {
        self.is_stopping.store(true, Relaxed);
    }

    pub(super) fn height(&self) -> u64 {
        self.height.load(Relaxed)
    }

    pub(super) fn now_us(&self) -> u64 {
        self.started.elapsed().as_micros() as u64
    }

    /// Returns the span that ends now.
    pub(super) fn span(&self, node: usize, start_us: u64) -> Span {
        Span { node: self.nodes[node].name.clone(), start_us, end_us: self.now_us() }
    }

    async fn keep_paying(self: Arc<Self>, node: usize, mut rng: Rng) {
        let mut previous = None;
        while !self.is_stopping.load(Relaxed) {
            let mut payment = self.draw_payment(node, &mut rng);
            let mut was_unknown = false;
            for _ in 0..MAX_ATTEMPTS {
                sleep(random_delay(&mut rng, MAX_WRITE_DELAY)).await;
                let Some(outcome) = self.attempt(node, &mut payment).await else { return };
                was_unknown |= outcome == Outcome::Unknown;
                let is_final = matches!(outcome, Outcome::Final { .. });
                if is_final || !was_unknown || payment.key.is_none() {
                    break;
                }
            }
            // The node may have crashed, and must still know the last key before that.
            if let Some(previous) = &mut previous
                && (was_unknown || rng.below(REPEAT_ONE_IN) == 0)
            {
                self.attempt(node, previous).await;
            }
            if payment.key.is_some() {
                previous = Some(payment);
            }
        }
    }

    fn draw_payment(&self, node: usize, rng: &mut Rng) -> Payment {
        let amount = self.next_amount.fetch_add(1, Relaxed);
        // The payee sets the key apart from those of an earlier run.
        let key =
            (rng.below(UNKEYED_ONE_IN) > 0).then(|| format!("{:.16}-{amount}", self.payees[0]));
        if rng.below(LARGE_ONE_IN) == 0 {
            let to = self.nodes[(node + 1) % self.nodes.len()].address.clone();
            return Payment { to, amount: LARGE_SUM + amount, key, retry: 0 };
        }
        Payment { to: self.draw_payee(rng), amount, key, retry: 0 }
    }

    fn draw_payee(&self, rng: &mut Rng) -> String {
        self.payees[rng.below(self.payees.len() as u64) as usize].clone()
    }

    /// Sends a payment as soon as the node is up. Returns `None` if the run ends first.
    async fn attempt(&self, node: usize, payment: &mut Payment) -> Option<Outcome> {
        while !self.is_stopping.load(Relaxed) {
            let start_us = self.now_us();
            let Some(response) = http::pay(&self.nodes[node].data_dir, payment).await else {
                sleep(POLL_INTERVAL).await;
                continue;
            };
            let (outcome, id, error) = (response.outcome(), response.field("id"), response.error());
            self.history.send_modify(|history| {
                let span = self.span(node, start_us);
                let write = Write { span, payment: payment.clone(), outcome, id, error };
                self.height.fetch_max(write.height().unwrap_or(0), Relaxed);
                history.writes.push(write);
            });
            payment.retry += 1;
            return Some(outcome);
        }
        None
    }

    async fn keep_reading(self: Arc<Self>, node: usize, demand: fn(u64) -> Demand, mut rng: Rng) {
        let mut reads = JoinSet::new();
        while !self.is_stopping.load(Relaxed) {
            while reads.try_join_next().is_some() {}
            if reads.len() < MAX_OPEN_READS {
                let account = self.draw_payee(&mut rng);
                reads.spawn(self.clone().read(node, account, demand(self.height())));
            }
            let _ = timeout(OVERLAP_DELAY, reads.join_next()).await;
            sleep(random_delay(&mut rng, MAX_READ_DELAY)).await;
        }
        reads.shutdown().await;
    }

    async fn read(self: Arc<Self>, node: usize, account: String, demand: Demand) {
        let start_us = self.now_us();
        let response = http::read(&self.nodes[node].data_dir, &account, demand).await;
        let Some(response) = response else { return };
        self.history.send_modify(|history| {
            history.reads.push(Read {
                span: self.span(node, start_us),
                account,
                demand,
                balance: response.body["balance"].as_u64(),
                height: response.block.map(|block| block.height),
                block: response.block.map(|block| block.hash.to_string()),
                error: response.error(),
            });
        });
    }
}
