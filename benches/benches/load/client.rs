//! A network with its load generator, which submits the transactions of many accounts over
//! light-client links and tracks each until it is final, rejected or lost.
//!
//! Results come from the validators' responses alone, because reading blocks through the API would
//! add to the CPU time that is measured. A transaction that is refused as busy is retried.

use std::collections::{HashMap, VecDeque};
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{Nonce, Operation, TransactionId};
use bitcraps_protocol::identity::Address;
use bitcraps_protocol::time::Time;
use bitcraps_protocol::wire::limits;

use crate::Bench;
use crate::counts::Counts;
use crate::link::{self, Link, Response};
use crate::meter::{Meter, Usage};
use crate::network::Network;
use crate::process::Interrupt;
use crate::tally::{LONE_PAUSE, Pacing, REQUEST_TIMEOUT, Tally};
use crate::wallet::{self, SENDERS, Submission, Wallet};

/// Consecutive accounts that share a link: as many as a congested node admits from one.
pub(crate) const ACCOUNTS_PER_LINK: usize = 3;

/// The pause between iterations. Waking for every packet would take CPU time from the validators.
const TICK: Duration = Duration::from_millis(1);

const RETRY_DELAY: Duration = Duration::from_millis(100);
const SWEEP_INTERVAL: Duration = Duration::from_secs(1);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);

/// Transactions in flight during set-up. A block creates few accounts, and more would only wait.
const SET_UP_WINDOW: usize = 3 * limits::BLOCK_NEW_ACCOUNTS;

/// Set-up is not measured, so it may be slow on a busy machine.
const SET_UP_TIMEOUT: Duration = Duration::from_secs(180);

/// Signing more would take so long that idle links time out.
const MAX_PRESIGNED: usize = 200_000;

/// An operation with the index of the account that sends it.
pub(crate) type Step = (usize, Operation);

pub(crate) struct Client<'a> {
    pub(crate) network: Network,
    interrupt: &'a Interrupt,
    started: Instant,
    links: Vec<Link>,
    /// Rotates the assignment of accounts to links.
    shift: usize,
    /// Each account with its last nonce.
    accounts: Vec<(Wallet, Nonce)>,
    pending: HashMap<TransactionId, Pending>,
    /// Pending transactions that are still to be sent, each with the earliest time.
    unsent: Vec<(Time, TransactionId)>,
    /// The highest block in which one of the transactions is final.
    height: Height,
    /// The age at which a pending transaction counts as lost.
    timeout: Duration,
    sweep_at: Time,
    retried: Counts,
}

/// A sequence of transactions, of which the first are presigned.
pub(crate) struct Script<I> {
    signed: VecDeque<Order>,
    rest: I,
}

/// A signed transaction.
pub(crate) struct Order {
    account: usize,
    submission: Submission,
}

/// The end of a transaction: the time from when it was due until it was final, or why it failed.
pub(crate) struct Ended {
    pub(crate) account: usize,
    pub(crate) result: Result<Duration, String>,
}

/// The results of one or more measured phases.
#[derive(Default)]
pub(crate) struct Measured {
    pub(crate) tally: Tally,
    pub(crate) usage: Usage,
    pub(crate) blocks: u64,
}

struct Pending {
    order: Order,
    due: Time,
    /// The start of the timeout. A sender that is behind its schedule submits long after `due`.
    submitted: Time,
}

impl<'a> Client<'a> {
    /// Starts a network of `program`, and opens `links` links to each validator.
    pub(crate) fn start(bench: &'a Bench, program: &Path, links: usize) -> Result<Self> {
        let mut client = Self {
            network: Network::start(program, bench.options.validators, None, &bench.interrupt)?,
            interrupt: &bench.interrupt,
            started: Instant::now(),
            links: Vec::new(),
            shift: 0,
            accounts: Vec::new(),
            pending: HashMap::new(),
            unsent: Vec::new(),
            height: Height(0),
            timeout: REQUEST_TIMEOUT,
            sweep_at: Time::ZERO,
            retried: Counts::default(),
        };
        client.add_accounts(SENDERS);
        // One link per validator at a time, because a node limits concurrent handshakes.
        (0..links).try_for_each(|_| client.add_links())?;
        Ok(client)
    }

    /// Derives the keys of further accounts. The genesis funds only the first [`SENDERS`].
    pub(crate) fn add_accounts(&mut self, count: usize) {
        let indices = (self.accounts.len()..).take(count);
        self.accounts.extend(indices.map(|index| (Wallet::sender(index), Nonce(0))));
    }

    pub(crate) fn addresses(&self) -> Vec<Address> {
        self.accounts.iter().map(|(wallet, _)| wallet.address()).collect()
    }

    /// Moves every account `by` links further. Nothing should be in flight, or nonces may overtake.
    pub(crate) const fn rotate_links(&mut self, by: usize) {
        self.shift += by;
    }

    /// Runs steps that must all succeed, and waits until every validator has executed them.
    pub(crate) fn set_up(&mut self, task: &str, steps: impl Iterator<Item = Step>) -> Result<()> {
        let mut script = self.presign(steps, 0);
        self.timeout = SET_UP_TIMEOUT;
        let tally = self.run(&mut script, Pacing::Window(SET_UP_WINDOW), Duration::MAX)?;
        self.timeout = REQUEST_TIMEOUT;
        ensure!(tally.failed.total() == 0, "transactions failed while {task}: {}", tally.failed);
        self.network.wait_for_block(self.height, self.interrupt).map(drop)
    }

    /// Signs up to `count` steps now. No other script may run until this one is used up, because it
    /// would leave gaps in the nonces.
    pub(crate) fn presign<I: Iterator<Item = Step>>(
        &mut self,
        mut steps: I,
        count: usize,
    ) -> Script<I> {
        let first = steps.by_ref().take(count.min(MAX_PRESIGNED));
        Script { signed: first.map(|step| self.sign(step)).collect(), rest: steps }
    }

    /// Like [`run`](Self::run), and measures the validators until their history has caught up.
    pub(crate) fn measure(
        &mut self,
        phase: &str,
        script: &mut Script<impl Iterator<Item = Step>>,
        pacing: Pacing,
        duration: Duration,
    ) -> Result<Measured> {
        let first = self.network.wait_for_history(self.height, self.interrupt)?;
        let meter = Meter::start(phase, &self.network.pids())?;
        let tally = self.run(script, pacing, duration)?;
        let last = self.network.wait_for_history(self.height, self.interrupt)?;
        let usage = meter.stop()?;
        ensure!(tally.count() > 0, "no transaction became final: {}", tally.failed);
        Ok(Measured { tally, usage, blocks: last.0 - first.0 })
    }

    /// Submits transactions for `duration` or until the script ends, and waits for their results.
    pub(crate) fn run(
        &mut self,
        script: &mut Script<impl Iterator<Item = Step>>,
        pacing: Pacing,
        duration: Duration,
    ) -> Result<Tally> {
        let (start, mut tally) = (self.now(), Tally::default());
        let (mut sent, mut is_offering) = (0, true);
        while is_offering || !self.pending.is_empty() {
            is_offering &= self.now().since(start) < duration;
            while is_offering && let Some(due) = self.next_due(pacing, start, sent) {
                let order = script.signed.pop_front();
                match order.or_else(|| script.rest.next().map(|step| self.sign(step))) {
                    Some(order) => self.submit(order, due),
                    None => is_offering = false,
                }
                sent += 1;
            }
            let ended = match pacing {
                Pacing::Window(_) | Pacing::Rate(_) => self.tick()?,
                // A lone transaction is timed precisely.
                Pacing::Lone => self.exchange(Duration::ZERO, LONE_PAUSE)?,
            };
            ended.iter().for_each(|ended| tally.record(&ended.result));
        }
        tally.elapsed = self.now().since(start);
        Ok(tally)
    }

    /// Signs a step with its account's next nonce.
    pub(crate) fn sign(&mut self, (account, operation): Step) -> Order {
        // Within the limit even for a validator that is behind.
        let expires = Height(self.height.0 + limits::EXPIRY_BLOCKS / 2);
        let (wallet, nonce) = &mut self.accounts[account];
        nonce.0 += 1;
        Order {
            account,
            submission: wallet.sign_until(self.network.id, *nonce, expires, operation),
        }
    }

    /// Queues a transaction for the next tick. Its latency counts from `due`.
    pub(crate) fn submit(&mut self, order: Order, due: Time) {
        self.unsent.push((due, order.submission.id));
        self.pending.insert(order.submission.id, Pending { order, due, submitted: self.now() });
    }

    /// Sends what is queued, sleeps briefly, and returns the transactions that have ended.
    pub(crate) fn tick(&mut self) -> Result<Vec<Ended>> {
        self.exchange(TICK, Duration::ZERO)
    }

    /// Describes any retries and closed links, which both distort the results.
    pub(crate) fn notes(&self) -> impl Iterator<Item = String> {
        let mut closed = Counts::default();
        self.links.iter().filter_map(Link::close_reason).for_each(|reason| closed.add(reason));
        [self.retried.note("refused and retried"), closed.note("links closed")]
            .into_iter()
            .flatten()
    }

    pub(crate) fn now(&self) -> Time {
        Time::ZERO + self.started.elapsed()
    }

    /// Opens one link to each validator.
    fn add_links(&mut self) -> Result<()> {
        for &address in &self.network.addresses {
            self.links.push(Link::connect(self.now(), self.network.id, self.links.len(), address)?);
        }
        let deadline = self.now() + CONNECT_TIMEOUT;
        while !self.links.iter().all(Link::is_ready) {
            if let Some(reason) = self.links.iter().find_map(Link::close_reason) {
                bail!("a link failed while opening: {reason}");
            }
            ensure!(self.now() < deadline, "timeout while opening links");
            self.tick()?;
        }
        Ok(())
    }

    /// Returns when the next transaction was due, if it is. For a lone one, waits until it is.
    fn next_due(&mut self, pacing: Pacing, start: Time, sent: usize) -> Option<Time> {
        match pacing {
            Pacing::Window(window) => (self.pending.len() < window).then(|| self.now()),
            Pacing::Rate(rate) => {
                let due = start + Duration::from_secs_f64(sent as f64 / rate);
                (due <= self.now()).then_some(due)
            }
            Pacing::Lone => self.pending.is_empty().then(|| {
                // A fixed order could keep in step with the rotation of leaders.
                self.rotate_links(wallet::seed("lone", self.shift + sent)[0].into());
                thread::sleep(LONE_PAUSE);
                self.now()
            }),
        }
    }

    /// Sends, sleeps for `pause`, waits up to `timeout` for responses, and processes them.
    fn exchange(&mut self, pause: Duration, timeout: Duration) -> Result<Vec<Ended>> {
        self.interrupt.check()?;
        self.send(self.now());
        thread::sleep(pause);
        link::receive(self.links.iter_mut(), timeout, || Time::ZERO + self.started.elapsed())?;

        let now = self.now();
        let mut ended = self.process_responses(now);
        if now >= self.sweep_at {
            self.sweep_at = now + SWEEP_INTERVAL;
            self.network.check_running()?;
            let lost = self.pending.extract_if(|_, it| now.since(it.submitted) > self.timeout);
            let lost = lost.map(|(_, pending)| pending.order.account);
            ended.extend(lost.map(|account| Ended { account, result: Err("lost".into()) }));
        }
        Ok(ended)
    }

    fn send(&mut self, now: Time) {
        let count = self.links.len();
        self.unsent.retain(|(at, id)| {
            let Some(pending) = self.pending.get(id) else { return false };
            // The accounts of a closed link use the next one.
            let first = pending.order.account / ACCOUNTS_PER_LINK + self.shift;
            let mut indices = (first..first + count).map(|index| index % count);
            let Some(index) = indices.find(|it| self.links[*it].is_ready()) else { return true };
            let link = &mut self.links[index];
            let must_wait = now < *at || link.blocked_by(now).is_some();
            if !must_wait {
                link.submit(now, &pending.order.submission);
            }
            must_wait
        });
        self.links.iter_mut().for_each(|link| link.flush(now));
    }

    fn process_responses(&mut self, now: Time) -> Vec<Ended> {
        let mut ended = Vec::new();
        for link in &mut self.links {
            for (id, response) in link.take_responses() {
                let Some(pending) = self.pending.get(&id) else { continue };
                let result = match response {
                    Response::Accepted => continue,
                    Response::Refused(refusal) if refusal.is_busy => {
                        self.retried.add(&refusal.reason);
                        self.unsent.push((now + RETRY_DELAY, id));
                        continue;
                    }
                    Response::Refused(refusal) => Err(refusal.reason),
                    Response::Final(height) => {
                        self.height = self.height.max(height);
                        Ok(now.since(pending.due))
                    }
                };
                ended.push(Ended { account: pending.order.account, result });
                self.pending.remove(&id);
            }
        }
        ended
    }
}

impl Measured {
    pub(crate) fn merge(&mut self, other: Self) {
        self.tally.merge(other.tally);
        self.usage += other.usage;
        self.blocks += other.blocks;
    }

    /// The average validator's CPU time per final transaction, in microseconds.
    pub(crate) fn micros(&self) -> f64 {
        self.usage.micros_each(self.tally.count())
    }

    /// The same, in signature checks.
    pub(crate) fn checks(&self) -> f64 {
        self.usage.checks_each(self.tally.count())
    }
}
