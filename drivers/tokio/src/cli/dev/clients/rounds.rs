//! The rounds of a run with clients. Each injects a fault, heals it, and waits until every node
//! serves payments and fresh reads again.

use std::time::{Duration, Instant};

use anyhow::{bail, ensure};
use tokio::time::{sleep, timeout};

use super::check::Tally;
use super::history::{Demand, History, Outage, Span, Write};
use super::workload::Workload;
use crate::cli::args::Fault;
use crate::cli::dev::cluster::Cluster;
use crate::cli::dev::faults::{Injector, describe, random_delay};
use crate::cli::dev::members::LOG_NAME;
use crate::cli::dev::timeouts::{POLL_INTERVAL, STALL_TIMEOUT};
use crate::cli::output::Output;

/// The minimum number of new payments in a round, so that a slow machine tests as much.
const PAYMENTS_PER_ROUND: usize = 50;
/// The payments that a quorum must make before a fault's own duration begins.
const PAYMENTS_PER_FAULT: usize = 5;
const MAX_FAULT_DELAY: Duration = Duration::from_millis(200);
const MAX_FAULT_DURATION: Duration = Duration::from_secs(1);
/// The duration of some faults, which outlast a light node's timeouts.
const LONG_FAULT_DURATION: Duration = Duration::from_secs(6);
const LONG_ONE_IN: u64 = 16;
const PANIC_EXIT_CODE: i32 = 101;

#[derive(Clone, Copy)]
enum Target {
    Validator,
    Full,
    Light,
    /// All nodes, or half of them for a pause or a partition.
    Many,
}

pub(super) struct Rounds<'a> {
    cluster: &'a mut Cluster,
    faults: &'a mut Injector,
    workload: &'a Workload,
    /// The combinations that come up before any is repeated.
    remaining: Vec<(Fault, Target)>,
    /// The nodes that the last disk fault may still stop.
    failing: Vec<usize>,
}

impl<'a> Rounds<'a> {
    pub(super) fn new(
        cluster: &'a mut Cluster,
        faults: &'a mut Injector,
        workload: &'a Workload,
    ) -> Self {
        Self { cluster, faults, workload, remaining: Vec::new(), failing: Vec::new() }
    }

    pub(super) async fn play(
        &mut self,
        round: u64,
        kinds: &[Fault],
        output: Output,
    ) -> anyhow::Result<()> {
        let workload = self.workload;
        let (fault, victims) = self.draw(kinds);
        let (what, height) = (describe(self.cluster, fault, &victims), workload.height());
        output.words(&format!("round {round:>4}   height {height:>6}   {what}"))?;
        let began_us = workload.now_us();
        // Half of the faults follow an acknowledgement at once, when a missing sync would show.
        if self.faults.rng.below(2) == 0 {
            let victim = victims[self.faults.rng.below(victims.len() as u64) as usize];
            self.expect_payment(victim, began_us).await?;
        } else {
            sleep(random_delay(&mut self.faults.rng, MAX_FAULT_DELAY)).await;
        }
        self.faults.inject(self.cluster, fault, &victims).await?;
        let injected_us = workload.now_us();
        let held = self.hold(&victims, injected_us).await;
        let outage = |it: &usize| Outage { span: workload.span(*it, injected_us), round, fault };
        workload.history.send_modify(|it| it.outages.extend(victims.iter().map(outage)));
        held?;
        self.faults.heal(self.cluster, fault, &victims).await?;
        self.failing = if fault == Fault::Disk { victims } else { Vec::new() };
        let healed_us = workload.now_us();
        for node in 0..workload.nodes.len() {
            self.expect_payment(node, healed_us).await?;
            self.expect_fresh_read(node, healed_us).await?;
        }
        let is_complete = |it: &History| paid_since(it, began_us).count() >= PAYMENTS_PER_ROUND;
        self.expect("the payments of a round", &[], is_complete).await
    }

    /// Waits until every check has something to check, which a short run may lack by chance.
    pub(super) async fn complete(&mut self) -> anyhow::Result<()> {
        self.expect("every kind of response", &[], |it| Tally::of(it).gaps().is_empty()).await
    }

    fn draw(&mut self, kinds: &[Fault]) -> (Fault, Vec<usize>) {
        if self.remaining.is_empty() {
            let targets = [Target::Validator, Target::Full, Target::Light, Target::Many];
            self.remaining.extend(kinds.iter().flat_map(|fault| targets.map(|it| (*fault, it))));
        }
        let next = self.faults.rng.below(self.remaining.len() as u64) as usize;
        let (fault, target) = self.remaining.swap_remove(next);
        let (validators, nodes) = (self.cluster.validators(), self.workload.nodes.len());
        let victims = match (target, fault) {
            (Target::Validator, _) => self.faults.choose(1, validators),
            (Target::Full, _) => vec![validators],
            (Target::Light, _) => vec![validators + 1],
            (Target::Many, Fault::Pause | Fault::Partition) => {
                self.faults.choose(nodes.div_ceil(2), nodes)
            }
            (Target::Many, Fault::Kill | Fault::Power | Fault::Disk) => (0..nodes).collect(),
        };
        (fault, victims)
    }

    /// Lets a fault last. If the other nodes have a quorum, they must leave the victims behind.
    async fn hold(&mut self, victims: &[usize], since_us: u64) -> anyhow::Result<()> {
        let validators = self.cluster.validators();
        if victims.iter().filter(|it| **it < validators).count() <= (validators - 1) / 3 {
            let has_paid = |it: &History| paid_since(it, since_us).count() >= PAYMENTS_PER_FAULT;
            self.expect("payments during the fault", victims, has_paid).await?;
        }
        let duration = match self.faults.rng.below(LONG_ONE_IN) {
            0 => LONG_FAULT_DURATION,
            _ => random_delay(&mut self.faults.rng, MAX_FAULT_DURATION),
        };
        sleep(duration).await;
        Ok(())
    }

    async fn expect_payment(&mut self, node: usize, since_us: u64) -> anyhow::Result<()> {
        let name = &self.workload.nodes[node].name;
        let has_paid = |it: &History| paid_since(it, since_us).any(|it| it.node == *name);
        self.expect(&format!("a payment on {name}"), &[], has_paid).await
    }

    async fn expect_fresh_read(&mut self, node: usize, since_us: u64) -> anyhow::Result<()> {
        let name = &self.workload.nodes[node].name;
        let has_read = |history: &History| {
            let mut reads = history.reads.iter().rev().take_while(|it| it.span.end_us >= since_us);
            reads.any(|it| {
                it.demand == Demand::Fresh && it.balance.is_some() && it.span.node == *name
            })
        };
        self.expect(&format!("a fresh read on {name}"), &[], has_read).await
    }

    /// Waits for a condition of the history. Fails if a node exits, other than the `victims`.
    async fn expect(
        &mut self,
        what: &str,
        victims: &[usize],
        holds: impl Fn(&History) -> bool,
    ) -> anyhow::Result<()> {
        let (began, mut history) = (Instant::now(), self.workload.history.subscribe());
        while timeout(POLL_INTERVAL, history.wait_for(&holds)).await.is_err() {
            let limit = STALL_TIMEOUT.as_secs();
            ensure!(
                began.elapsed() < STALL_TIMEOUT,
                "timed out after {limit} s waiting for {what}"
            );
            self.supervise(victims).await?;
        }
        Ok(())
    }

    /// Restarts each node that a disk fault has stopped, once.
    async fn supervise(&mut self, victims: &[usize]) -> anyhow::Result<()> {
        let mut stopped = Vec::new();
        for node in (0..self.workload.nodes.len()).filter(|it| !victims.contains(it)) {
            let Some(status) = self.cluster.exit_status(node)? else { continue };
            let has_crashed = status.code().is_none_or(|code| code == PANIC_EXIT_CODE);
            if has_crashed || !self.failing.contains(&node) {
                let log = self.cluster.data_dirs()[node].join(LOG_NAME);
                bail!("a node ended with {status}; see {}", log.display());
            }
            stopped.push(node);
        }
        self.failing.retain(|it| !stopped.contains(it));
        self.cluster.restart(&stopped).await.map(drop)
    }
}

/// Returns the payments that began since then, and were acknowledged at their first attempt.
fn paid_since(history: &History, since_us: u64) -> impl Iterator<Item = &Span> {
    let recent = history.writes.iter().rev().take_while(move |it| it.span.end_us >= since_us);
    let is_new = move |it: &&Write| it.span.start_us >= since_us && it.payment.retry == 0;
    recent.filter(is_new).filter(|it| it.height().is_some()).map(|it| &it.span)
}
