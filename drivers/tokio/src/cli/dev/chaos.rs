//! `dev --chaos`: injects faults into running nodes at random times while bots play.
//!
//! Each round injects one fault, checks that the other nodes make progress where they can, heals
//! the fault, and waits for the victims to catch up. Most rounds hit as many nodes as the network
//! tolerates; some hit one more, and then nothing may become final until they recover. At the end
//! all nodes must have the same state, chips must be conserved, and every transaction that any node
//! reported as final must be in every node's journal.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail, ensure};
use bitcraps_api::EventView;
use bitcraps_protocol::chain::Body;
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::journal::Entry;
use bitcraps_store::journal;
use bitcraps_tokio::api_client::{Client, ClientError};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::cluster::Cluster;
use super::faults::{Injector, describe, random_delay};
use super::play::{Agreement, conserves, converge, open_table};
use super::timeouts::{CONVERGE_TIMEOUT, POLL_INTERVAL, STALL_TIMEOUT};
use super::verdict::Verdict;
use crate::cli::args::{Dev, Fault};
use crate::cli::bot::Bot;
use crate::cli::bot::humans::Humans;
use crate::cli::environment::entropy;
use crate::cli::exit::sentence;
use crate::cli::measure::Shared;
use crate::cli::output::{Output, aside};

const MAX_FAULT_DELAY: Duration = Duration::from_millis(400);
/// The maximum duration of a fault, on top of the time taken by the progress checks.
const MAX_FAULT_DURATION: Duration = Duration::from_millis(1500);
/// The time allowed for in-flight messages to arrive after a fault begins.
const IN_FLIGHT_DELAY: Duration = Duration::from_millis(250);
/// How long to check that nothing becomes final without a quorum.
const HALT_CHECK_DURATION: Duration = Duration::from_millis(700);
/// One in this many rounds hits one node more than the network tolerates.
const QUORUM_LOSS_ONE_IN: u64 = 10;
/// The timeout for a status request; a paused node does not respond.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) async fn run(
    arguments: Dev,
    output: Output,
    stop: watch::Receiver<bool>,
) -> anyhow::Result<()> {
    let measurements = Shared::default();
    measurements.lock().acknowledged = Some(Vec::new());
    let mut cluster = Cluster::prepare(&arguments, &measurements).await?;
    let validators = cluster.validators();
    let faults = Injector::new(&arguments, &mut cluster, validators).await?;
    let seed = faults.seed;
    output.words(&format!(
        "validators: {}, bots: {}, seed: {seed}, data: {}",
        arguments.nodes,
        arguments.bots,
        cluster.directory().display()
    ))?;
    let started = cluster.start(&measurements).await;
    let tracker = ProgressTracker::default();
    let mut chaos = Chaos {
        verdict: Verdict::new(seed, &arguments),
        arguments,
        cluster,
        faults,
        output,
        measurements,
        agreement: Agreement::default(),
        tracker,
    };
    let played = match started {
        Ok(()) => chaos.play(stop).await,
        Err(error) => Err(error),
    };
    chaos.conclude(played).await
}

struct Chaos {
    arguments: Dev,
    cluster: Cluster,
    faults: Injector,
    output: Output,
    measurements: Shared,
    agreement: Agreement,
    tracker: ProgressTracker,
    verdict: Verdict,
}

#[derive(Clone, Default)]
struct ProgressTracker(Arc<Mutex<Progress>>);

#[derive(Default)]
struct Progress {
    /// When a new height was last finalized by any node.
    last: Option<Instant>,
    longest: Duration,
    height: u64,
}

impl ProgressTracker {
    fn lock(&self) -> MutexGuard<'_, Progress> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn note(&self, height: u64) {
        let mut progress = self.lock();
        if height <= progress.height {
            return;
        }
        let now = Instant::now();
        if let Some(last) = progress.last {
            progress.longest = progress.longest.max(now - last);
        }
        (progress.height, progress.last) = (height, Some(now));
    }

    /// Excludes the current gap from the measurement: the load has ended or the halt was expected.
    fn pause(&self) {
        self.lock().last = None;
    }
}

impl Chaos {
    async fn play(&mut self, stop: watch::Receiver<bool>) -> anyhow::Result<()> {
        let table = open_table(self.cluster.house()).await?;
        let before = self.cluster.house().table(table).await?.round;
        let watchers = self.watch_all();
        let (bots_stop, bots_stopped) = watch::channel(false);
        let mut bots = self.start_bots(table, &bots_stopped)?;
        let started_at = Instant::now();
        let mut played = Ok(());
        for round in 1..=self.arguments.rounds {
            // Stop only between rounds, so that every fault is healed first.
            if *stop.borrow() {
                break;
            }
            played = self.round(round).await;
            if played.is_err() {
                break;
            }
            self.verdict.rounds = round;
        }
        self.tracker.pause();
        self.verdict.seconds = started_at.elapsed().as_secs_f64();
        bots_stop.send_replace(true);
        bots.shutdown().await;
        played?;
        let supplies = timeout(CONVERGE_TIMEOUT, converge(&self.cluster, table)).await;
        let supplies = supplies.context("the nodes did not converge in time")??;
        drop(watchers);
        let first = supplies.first().context("there are no nodes")?;
        self.verdict.height = first.height;
        self.verdict.state_root = first.state_root.clone();
        self.verdict.roots_equal = supplies.iter().all(|it| it.state_root == first.state_root);
        self.verdict.chips_conserved = supplies.iter().all(|one| conserves(one, first));
        self.verdict.rolls = self.cluster.house().table(table).await?.round - before;
        Ok(())
    }

    /// Compares what all nodes finalize, across their restarts.
    fn watch_all(&self) -> JoinSet<()> {
        let mut watchers = JoinSet::new();
        for member in self.cluster.members() {
            let (client, name) = (member.client.clone(), member.name.clone());
            let (agreement, tracker) = (self.agreement.clone(), self.tracker.clone());
            watchers.spawn(async move {
                loop {
                    // Reconnect if the node is down.
                    let _: Result<(), ClientError> = async {
                        let mut events = client.events().await?;
                        while let Some(event) = events.next().await? {
                            if let EventView::Finalized { height, hash, .. } = event {
                                agreement.note(&name, height, hash);
                                tracker.note(height);
                            }
                        }
                        Ok(())
                    }
                    .await;
                    sleep(POLL_INTERVAL).await;
                }
            });
        }
        watchers
    }

    /// Starts bots that resume as soon as their nodes are back.
    fn start_bots(&self, table: u32, stop: &watch::Receiver<bool>) -> anyhow::Result<JoinSet<()>> {
        let mut bots = JoinSet::new();
        for member in self.cluster.players().take(usize::from(self.arguments.bots)) {
            let bot = Bot {
                humans: Humans::default(),
                client: member.client.clone(),
                table,
                rng: entropy()?,
                roll_delay: Duration::ZERO,
                last_round: None,
                measurements: self.measurements.clone(),
            };
            let stop = stop.clone();
            bots.spawn(async move {
                while !*stop.borrow() {
                    // On an error the node is down; requests in flight count as unconfirmed.
                    let _ = bot.clone().play(stop.clone()).await;
                    sleep(POLL_INTERVAL).await;
                }
            });
        }
        Ok(bots)
    }

    /// Runs one round: injects a fault, heals it and waits for recovery.
    async fn round(&mut self, round: u64) -> anyhow::Result<()> {
        sleep(random_delay(&mut self.faults.rng, MAX_FAULT_DELAY)).await;
        let faults = &self.arguments.chaos;
        let fault = faults[self.faults.rng.below(faults.len() as u64) as usize];
        let validators = self.cluster.validators();
        let tolerated = (validators - 1) / 3;
        let beyond = tolerated + 1 < validators && self.faults.rng.below(QUORUM_LOSS_ONE_IN) == 0;
        let count = (tolerated + usize::from(beyond)).max(1);
        let victims = self.faults.choose(count, validators);
        let halts = count > tolerated;
        let what = describe(&self.cluster, fault, &victims);
        let note = if halts { "   no quorum: the network must halt" } else { "" };
        let height = self.tracker.lock().height;
        self.output.words(&format!("round {round:>4}   height {height:>6}   {what}{note}"))?;

        self.faults.inject(&mut self.cluster, fault, &victims).await?;
        let others: Vec<usize> = (0..validators).filter(|it| !victims.contains(it)).collect();
        if halts {
            self.expect_halt(&others).await?;
            self.tracker.pause();
        } else {
            self.expect_progress(&others).await?;
            if fault == Fault::Partition {
                self.expect_halt(&victims).await?;
            }
        }
        sleep(random_delay(&mut self.faults.rng, MAX_FAULT_DURATION)).await;
        let goal = self.tracker.lock().height;
        for took in self.faults.heal(&mut self.cluster, fault, &victims).await? {
            self.measurements.lock().start.add(took);
        }
        for victim in victims {
            self.expect_height(victim, goal).await?;
        }
        // The quorum, if it was lost, must be back.
        self.expect_progress(&others).await
    }

    /// Waits until one of these nodes finalizes another block.
    async fn expect_progress(&self, nodes: &[usize]) -> anyhow::Result<()> {
        let before = self.highest(nodes).await;
        let began = Instant::now();
        while self.highest(nodes).await <= before {
            if began.elapsed() > STALL_TIMEOUT {
                let waiting_for = match nodes.first() {
                    Some(node) => self.waits_for(*node).await,
                    None => String::new(),
                };
                bail!("no block was finalized for {} s: {waiting_for}", STALL_TIMEOUT.as_secs());
            }
            sleep(POLL_INTERVAL / 5).await;
        }
        Ok(())
    }

    /// Checks that none of these nodes finalizes a block, once earlier decisions have arrived.
    async fn expect_halt(&self, nodes: &[usize]) -> anyhow::Result<()> {
        sleep(IN_FLIGHT_DELAY).await;
        let before = self.highest(nodes).await;
        sleep(HALT_CHECK_DURATION).await;
        let after = self.highest(nodes).await;
        ensure!(after <= before, "blocks {before} to {after} became final without a quorum");
        Ok(())
    }

    /// Waits until a victim has caught up to `goal`, the network's height before healing.
    async fn expect_height(&self, node: usize, goal: u64) -> anyhow::Result<()> {
        let began = Instant::now();
        while self.height(node).await.is_none_or(|height| height < goal) {
            let name = &self.cluster.members()[node].name;
            ensure!(began.elapsed() < STALL_TIMEOUT, "{name} has not caught up with height {goal}");
            sleep(POLL_INTERVAL / 5).await;
        }
        Ok(())
    }

    async fn highest(&self, nodes: &[usize]) -> u64 {
        let mut highest = 0;
        for node in nodes {
            highest = highest.max(self.height(*node).await.unwrap_or(0));
        }
        highest
    }

    async fn height(&self, node: usize) -> Option<u64> {
        let client: &Client = &self.cluster.members()[node].client;
        let status = timeout(STATUS_TIMEOUT, client.status()).await.ok()?.ok()?;
        Some(status.height)
    }

    async fn waits_for(&self, node: usize) -> String {
        let status = timeout(STATUS_TIMEOUT, self.cluster.members()[node].client.status()).await;
        status.ok().and_then(Result::ok).map_or_else(String::new, |status| status.waiting_for)
    }

    /// Stops the nodes, checks their journals and prints the summary.
    async fn conclude(mut self, played: anyhow::Result<()>) -> anyhow::Result<()> {
        let mut problems = Vec::new();
        if let Err(error) = played {
            problems.push(sentence(&error));
            self.faults.abandon(&self.cluster);
        }
        self.verdict.faults = self.faults.counts;
        self.verdict.lost_bytes = self.faults.lost_bytes;
        problems.extend(self.cluster.stop_nodes().await?);
        let measured = self.measurements.lock().acknowledged.take().unwrap_or_default();
        let acknowledged: SortedSet<String> = measured.into_iter().collect();
        let directories = self.cluster.data_dirs().to_vec();
        self.verdict.acknowledged = acknowledged.len() as u64;
        let search = move || missing(&directories, &acknowledged);
        let missing = tokio::task::spawn_blocking(search).await??;
        self.verdict.missing = missing.len() as u64;
        self.verdict.longest_pause_ms = self.tracker.lock().longest.as_secs_f64() * 1000.0;
        self.verdict.restart = self.measurements.lock().start.figure();
        let (compared, differences) = self.agreement.verdict();
        self.verdict.blocks_compared = compared;
        problems.extend(differences);
        self.verdict.judge(problems, missing.first());
        let succeeded = self.verdict.problems.is_empty();
        self.cluster.clean_up(succeeded)?;
        self.output.answer(&self.verdict, || self.verdict.words())?;
        if succeeded {
            return Ok(());
        }
        aside(&format!("repeat these faults with: --seed {}", self.verdict.seed));
        bail!(self.verdict.problems.join("; "))
    }
}

/// Lists the confirmed transactions that are missing from a node's journal, with the node's name.
fn missing(
    directories: &[std::path::PathBuf],
    acknowledged: &SortedSet<String>,
) -> anyhow::Result<Vec<String>> {
    let mut missing = Vec::new();
    for directory in directories {
        let mut open = acknowledged.clone();
        let findings = journal::check(&journal::directory(directory), |record| {
            if let Ok(Entry::Decided(decided)) = Entry::from_bytes(&record.bytes)
                && let Ok(body) = Body::decode(&decided.block.body)
            {
                for transaction in body.transactions.iter() {
                    open.remove(&transaction.id().to_string());
                }
            }
        })?;
        let name = directory.file_name().unwrap_or_default().to_string_lossy();
        if let Some(damage) = findings.damage {
            bail!("{name}: {damage}");
        }
        missing.extend(open.into_iter().map(|id| format!("{id} is not in the journal of {name}")));
    }
    Ok(missing)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longest_pause_is_between_two_new_blocks_under_load() {
        let tracker = ProgressTracker::default();
        tracker.note(1);
        std::thread::sleep(Duration::from_millis(20));
        tracker.note(1);
        tracker.note(2);
        let longest = tracker.lock().longest;
        assert!(longest >= Duration::from_millis(20), "{longest:?}");
        tracker.pause();
        std::thread::sleep(Duration::from_millis(60));
        tracker.note(3);
        assert_eq!(tracker.lock().longest, longest);
    }
}
