//! `dev --chaos --clients`: checks that every response of the API is true. Clients use validators,
//! a full node and a light node during faults, and their history is compared with the final chain.

mod check;
mod history;
mod http;
mod rounds;
mod workload;

use std::path::Path;
use std::time::Instant;

use anyhow::{Context as _, bail};
use bitcraps_api::{OperationRequest, TransactionState};
use bitcraps_protocol::chain::rules::FIRST;
use bitcraps_protocol::identity::ProofOfWork;
use bitcraps_store::Identity;
use bitcraps_tokio::api_client::Client;
use futures_util::future::try_join_all;
use serde::Serialize;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use self::check::Tally;
use self::history::{History, read_chain};
use self::rounds::Rounds;
use self::workload::{Node, Workload};
use super::cluster::Cluster;
use super::faults::{Counts, Injector};
use super::members::Member;
use super::report::table;
use super::timeouts::{POLL_INTERVAL, STALL_TIMEOUT};
use crate::cli::args::Dev;
use crate::cli::exit::sentence;
use crate::cli::measure::Shared;
use crate::cli::output::{Output, aside, file, grouped};

/// The number of accounts that clients pay and read. A linearizability checker takes each alone.
const PAYEES: usize = 8;

pub(super) async fn run(
    arguments: &Dev,
    output: Output,
    stop: watch::Receiver<bool>,
) -> anyhow::Result<()> {
    if let Some(directory) = arguments.save_history.as_deref().and_then(Path::parent) {
        // A wrong path must fail now, and not after the run.
        std::fs::create_dir_all(directory)
            .with_context(|| format!("cannot create {}", directory.display()))?;
    }
    let started = Instant::now();
    let mut cluster = Cluster::prepare(arguments, &Shared::default()).await?;
    let (validators, nodes) = (cluster.validators(), cluster.data_dirs().len());
    let light = nodes - 1;
    let faults = Injector::new(arguments, &mut cluster, nodes).await?;
    if arguments.host {
        // A phone talks only to the host, whose refusals it then trusts.
        cluster.keep_first_peer(light);
    }
    let (seed, directory) = (faults.seed, cluster.directory().display());
    output.words(&format!("validators: {validators}, seed: {seed}, data: {directory}"))?;
    let mut run = Run { cluster, faults, history: History::default(), first_height: 0, rounds: 0 };
    let played = run.play(arguments, output, stop).await;
    let Run { mut cluster, faults, mut history, first_height, rounds } = run;

    let mut problems = Vec::from_iter(played.err().map(|error| sentence(&error)));
    problems.extend(cluster.stop_nodes().await?);
    problems.extend((rounds == 0).then(|| "no round was completed".into()));
    match read_chain(&cluster.data_dirs()[..light], first_height) {
        Ok(blocks) => {
            history.blocks = blocks;
            problems.extend(check::problems(&history));
        }
        Err(error) => problems.push(sentence(&error)),
    }
    problems.extend(save(arguments, &history).err().map(|error| sentence(&error)));
    cluster.clean_up(problems.is_empty())?;
    let summary = Summary {
        seed,
        validators,
        rounds,
        faults: faults.counts,
        lost_bytes: faults.lost_bytes,
        seconds: started.elapsed().as_secs_f64(),
        height: history.blocks.last_key_value().map_or(0, |(height, _)| *height),
        tally: Tally::of(&history),
        problems,
    };
    output.answer(&summary, || summary.words())?;
    if summary.problems.is_empty() {
        return Ok(());
    }
    aside(&format!("repeat these faults with: --seed {seed}"));
    bail!(summary.problems.join("; "))
}

struct Run {
    cluster: Cluster,
    faults: Injector,
    history: History,
    /// The height before the first client's request. Earlier runs have used the same amounts.
    first_height: u64,
    rounds: u64,
}

impl Run {
    async fn play(
        &mut self,
        arguments: &Dev,
        output: Output,
        stop: watch::Receiver<bool>,
    ) -> anyhow::Result<()> {
        self.cluster.start(&Shared::default()).await?;
        let founded = wait_for_network(self.cluster.house(), arguments.host);
        timeout(STALL_TIMEOUT, founded).await.context("the network did not become ready")??;
        self.first_height = self.flush().await?;
        let mut nodes = Vec::new();
        for Member { name, client, .. } in self.cluster.members() {
            let address = client.status().await?.address;
            nodes.push(Node { name: name.clone(), data_dir: client.data_dir().into(), address });
        }
        let payee = |_| Ok(Identity::generate(ProofOfWork::DEFAULT_BITS)?.address().to_string());
        let workload = Workload::new(nodes, (0..PAYEES).map(payee).collect::<anyhow::Result<_>>()?);
        let clients = workload.start(&mut self.faults.rng);
        let mut rounds = Rounds::new(&mut self.cluster, &mut self.faults, &workload);
        let played = async {
            // Stop only between rounds, so that every fault is healed first.
            while self.rounds < arguments.rounds && !*stop.borrow() {
                rounds.play(self.rounds + 1, &arguments.chaos, output).await?;
                self.rounds += 1;
            }
            rounds.complete().await
        };
        let played = played.await;
        if played.is_err() {
            self.faults.abandon(&self.cluster);
        }
        workload.stop();
        clients.join_all().await;
        self.history = workload.history.send_replace(History::default());
        played?;
        self.flush().await.map(drop)
    }

    /// Has every node finalize a transaction, which decides all its earlier ones. Returns the
    /// highest of their blocks.
    async fn flush(&self) -> anyhow::Result<u64> {
        let flush = async |Member { name, client, .. }: &Member| {
            let paid = timeout(STALL_TIMEOUT, pay_self(client)).await;
            paid.with_context(|| format!("{name} has not finalized a transaction"))?
        };
        let heights = try_join_all(self.cluster.members().iter().map(flush)).await?;
        Ok(heights.into_iter().max().unwrap_or(0))
    }
}

/// Waits until a new network has its usual rules, and a host has started its night.
async fn wait_for_network(node: &Client, is_host: bool) -> anyhow::Result<()> {
    loop {
        let (rules, status) = (node.changes().await?.rules, node.status().await?);
        let is_ready = match is_host {
            true => node.game(&status.peer).await.is_ok_and(|game| game.invitation.is_some()),
            false => status.insecure_dealer || (rules > FIRST && status.dice.version.is_some()),
        };
        if is_ready {
            return Ok(());
        }
        sleep(POLL_INTERVAL).await;
    }
}

async fn pay_self(node: &Client) -> anyhow::Result<u64> {
    loop {
        let transfer = OperationRequest::Transfer { to: node.status().await?.address, amount: 1 };
        let state = node.execute(transfer, |_| {}).await.map(|view| view.state);
        if let Ok(TransactionState::Final { height, .. }) = state {
            return Ok(height);
        }
        sleep(POLL_INTERVAL).await;
    }
}

fn save(arguments: &Dev, history: &History) -> anyhow::Result<()> {
    let Some(path) = &arguments.save_history else { return Ok(()) };
    file::write(path, &serde_json::to_vec(history)?, |old| old.starts_with(history::PREFIX))
        .context("cannot save the history")
}

#[derive(Serialize)]
struct Summary {
    seed: u64,
    validators: usize,
    rounds: u64,
    faults: Counts,
    lost_bytes: u64,
    seconds: f64,
    height: u64,
    #[serde(flatten)]
    tally: Tally,
    /// The failed checks; empty on success.
    problems: Vec<String>,
}

impl Summary {
    fn words(&self) -> String {
        let Self { rounds, seconds, tally, .. } = *self;
        let list = |counts: &[(u64, &str)]| {
            let counts = counts.iter().map(|(count, what)| format!("{} {what}", grouped(*count)));
            counts.collect::<Vec<_>>().join(", ")
        };
        let reads = [
            (tally.ordinary_reads, "ordinary"),
            (tally.min_height_reads, "with min_height"),
            (tally.fresh_reads, "fresh"),
        ];
        let rows = [
            ("rounds", format!("{} in {seconds:.1} s: {}", grouped(rounds), self.faults.words())),
            ("payments", list(&[(tally.acknowledged, "acknowledged"), (tally.retries, "retries")])),
            (
                "other effects",
                list(&[(tally.effect_none, "none"), (tally.effect_unknown, "unknown")]),
            ),
            ("reads", list(&reads)),
            ("blocks", grouped(self.height)),
            ("seed", self.seed.to_string()),
        ];
        table(rows, &self.problems)
    }
}
