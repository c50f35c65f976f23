//! The game on a running test network: opens the table, runs the bots, watches every node and
//! compares them at the end.

use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use bitcraps_api::ticket::RoutedTicket;
use bitcraps_api::{
    Code, EventView, InvitationRequest, OperationRequest, SupplyView, TransactionState,
};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::craps::Rules;
use bitcraps_protocol::night::counted;
use bitcraps_tokio::api_client::{Client, ClientError, Events};
use futures_util::future::try_join_all;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::cluster::Cluster;
use super::report::{Figures, Report};
use super::screen::Screen;
use super::timeouts::{CONVERGE_TIMEOUT, POLL_INTERVAL, STALL_TIMEOUT};
use super::volume::{BytesPerBlock, Volume};
use crate::cli::args::Dev;
use crate::cli::bot::humans::{Humans, Wait};
use crate::cli::bot::{Bot, ROLL_DELAY, bot_name};
use crate::cli::browser::open_in_browser;
use crate::cli::commands::account::receipt::{file_name, save};
use crate::cli::environment::entropy;
use crate::cli::events::non_table_event;
use crate::cli::exit::sentence;
use crate::cli::measure::{Shared, binary_bytes, is_debug_build};
use crate::cli::output::labels::{UNNAMED_HOST, has_name};
use crate::cli::output::{Output, aside, grouped, names, words};
use crate::cli::shell::start;
use crate::cli::sys::resident_bytes;
use crate::cli::which_table;

const BANK: u64 = 500_000;
const TABLE_NAME: &str = "bots";
/// The chips given to the user, and attached to each printed ticket.
const PLAY_CHIPS: u64 = 1_000;
/// The time that people get to bet, as under the default rules. The bots' table has no window.
const BETTING_TIME: Duration = Duration::from_secs(20);
/// The interval for checking whether somebody has joined with the link.
const JOIN_INTERVAL: Duration = Duration::from_millis(250);
/// The interval between progress messages during dice key generation.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);
/// The number of finalized views whose timestamps are stored; the lowest is evicted first.
const MAX_VIEWS: usize = 64;
/// The number of retries for a receipt that is not available yet.
const RECEIPT_ATTEMPTS: usize = 20;
/// The number of block hashes stored for comparison; the lowest height is evicted first.
const MAX_HEIGHTS: usize = 4096;

pub(super) struct Game<'a> {
    arguments: &'a Dev,
    cluster: &'a Cluster,
    output: Output,
    measurements: Shared,
    agreement: Agreement,
    humans: Humans,
}

/// The blocks that nodes have reported, by height.
#[derive(Clone, Default)]
pub(super) struct Agreement(Arc<Mutex<Blocks>>);

#[derive(Default)]
struct Blocks {
    by_height: SortedMap<u64, (String, String)>,
    compared: u64,
    differences: Vec<String>,
}

impl<'a> Game<'a> {
    pub(super) fn new(
        arguments: &'a Dev,
        cluster: &'a Cluster,
        output: Output,
        measurements: Shared,
    ) -> Self {
        let agreement = Agreement::default();
        Self { arguments, cluster, output, measurements, agreement, humans: Humans::default() }
    }

    fn first(&self) -> &Client {
        &self.cluster.members()[0].client
    }

    /// Plays until enough rolls are settled or `stop`, then compares the nodes.
    pub(super) async fn play(self, mut stop: watch::Receiver<bool>) -> anyhow::Result<Report> {
        let prepared = async {
            wait_for_dice(self.first()).await?;
            anyhow::Ok((self.watch_all().await?, open_table(self.cluster.house()).await?))
        };
        let (mut watchers, table) = tokio::select! {
            prepared = prepared => prepared?,
            _ = stop.wait_for(|stopping| *stopping) => bail!("stopped before play began"),
        };
        let mut events = self.first().events().await?;
        // Measurements start after dice key generation.
        let volume = Volume::of(self.cluster).await?;
        let started = Instant::now();
        let instructions = self.invite(table).await?;
        self.output.words(&instructions.join("\n"))?;
        let screen = match self.output.is_screen() {
            true => Some(Screen::new(self.cluster, &instructions).await?),
            false => None,
        };
        if self.first().status().await?.insecure_dealer {
            self.output.words(&format!("the dice are {}", words::INSECURE))?;
        }
        let (bots_stop, bots_stopped) = watch::channel(false);
        let mut bots = self.start_bots(table, &bots_stopped).await?;
        let mut problems = tokio::select! {
            followed = self.follow(table, screen, &mut events) => problem(followed),
            failed = first_end(&mut bots) => problem(failed),
            failed = first_end(&mut watchers) => problem(failed),
            _ = stop.wait_for(|stopping| *stopping) => Vec::new(),
        };
        bots_stop.send_replace(true);
        while bots.join_next().await.is_some() {}
        let supplies = match timeout(CONVERGE_TIMEOUT, converge(self.cluster, table)).await {
            Ok(Ok(supplies)) => supplies,
            Ok(Err(error)) => {
                problems.push(sentence(&error.into()));
                Vec::new()
            }
            Err(_) => {
                problems.push(format!(
                    "the nodes did not converge within {} s",
                    CONVERGE_TIMEOUT.as_secs()
                ));
                Vec::new()
            }
        };
        watchers.shutdown().await;
        let took = started.elapsed();
        let bytes = Volume::of(self.cluster).await.ok().and_then(|end| end.since(volume));
        self.report(took, bytes, &supplies, problems).await
    }

    /// Compares the blocks of all nodes as they become final.
    async fn watch_all(&self) -> anyhow::Result<JoinSet<Result<(), ClientError>>> {
        let mut watchers = JoinSet::new();
        let all = self.cluster.query_all(|node| async move { node.events().await }).await?;
        for (index, (member, mut events)) in self.cluster.members().iter().zip(all).enumerate() {
            let (name, agreement) = (member.name.clone(), self.agreement.clone());
            let measurements = (index == 0).then(|| self.measurements.clone());
            watchers.spawn(async move {
                let mut latest = SortedMap::<u64, Instant>::new();
                while let Some(event) = events.next().await? {
                    let now = Instant::now();
                    if let EventView::Finalized { height, view, hash, .. } = event {
                        agreement.note(&name, height, hash);
                        let last = latest.last_key_value().map(|(_, at)| *at);
                        if let (Some(measurements), Some(last)) = (&measurements, last) {
                            measurements.lock().block_time.add(now - last);
                        }
                        latest.insert(view, now);
                        if latest.len() > MAX_VIEWS {
                            latest.pop_first();
                        }
                    } else if let (EventView::Rolled { view, .. }, Some(measurements)) =
                        (event, &measurements)
                        && let Some(at) = latest.get(&view)
                    {
                        measurements.lock().final_to_dice.add(now - *at);
                    }
                }
                Err(ClientError::Broken(format!("{name} has stopped")))
            });
        }
        Ok(watchers)
    }

    /// Returns the instructions for each way to play, most important first.
    async fn invite(&self, table: u32) -> anyhow::Result<Vec<String>> {
        // The owner's node may learn of the table before the first node does.
        wait_for_table(self.first(), table).await?;
        let mut instructions = Vec::from_iter(self.link(table).await?);
        let ticket = self.ticket(table).await?;
        let join = format!("{} join {ticket}", start(Some(Path::new("friend"))));
        let Some((guest, directory)) = self.cluster.guest() else {
            instructions.push(format!("join from another terminal: {join}"));
            return Ok(instructions);
        };
        let status = guest.client.status().await?;
        if self.first().account(&status.peer).await?.balance == 0 {
            let to = status.address;
            let give = OperationRequest::Transfer { to, amount: PLAY_CHIPS };
            self.first().with_retries(u32::MAX).execute(give, |_| {}).await?;
            // The guest's node may finalize the transfer slightly later.
            while guest.client.account(&status.peer).await?.balance == 0 {
                sleep(POLL_INTERVAL).await;
            }
        }
        let play = start(Some(directory));
        instructions.extend([
            format!("Play full-screen in another terminal:\n  {play} play"),
            format!(
                "Play from another terminal with single commands:\n  {play} sit {table}\n  \
                 {play} bet {table} pass 10\n  {play} roll {table}"
            ),
            format!("A friend joins with:\n  {join}"),
        ]);
        Ok(instructions)
    }

    async fn ticket(&self, table: u32) -> anyhow::Result<String> {
        let request = InvitationRequest { chips: PLAY_CHIPS, table: Some(table), relay: false };
        Ok(self.first().invite(&request).await?.ticket)
    }

    /// Returns a link for playing in a browser, if the page is served.
    async fn link(&self, table: u32) -> anyhow::Result<Option<String>> {
        let Some(page) = self.first().condition().await?.web else { return Ok(None) };
        let ticket = self.ticket(table).await?;
        let link = format!("{page}#{ticket}");
        if self.arguments.open {
            self.humans.set_wait(Wait::Once);
            open_in_browser(&link);
        } else if self.arguments.has_guest() {
            tokio::spawn(expect_guest(self.first().clone(), ticket, self.humans.clone()));
        }
        Ok(Some(format!("Play in a browser:\n  {link}")))
    }

    async fn start_bots(
        &self,
        table: u32,
        stop: &watch::Receiver<bool>,
    ) -> anyhow::Result<JoinSet<Result<(), ClientError>>> {
        let members = self.cluster.players().take(usize::from(self.arguments.bots));
        let members = members.collect::<Vec<_>>();
        if self.cluster.guest().is_some() {
            let mut keys = SortedSet::new();
            for member in &members {
                keys.insert(member.client.status().await?.peer);
            }
            self.humans.set_bots(keys);
            self.humans.set_extra_time(BETTING_TIME);
            let bots = members.iter().zip(1..);
            let bots = bots.map(|(member, number)| (&member.client, bot_name(number)));
            let all = bots.chain([(self.cluster.house(), UNNAMED_HOST.into())]);
            try_join_all(all.map(|(client, name)| name_if_unnamed(client, table, name))).await?;
        }
        // A resumed table does not start at round 1, and one of these nodes may be behind.
        let mut first_round = 1;
        for client in [self.first(), self.cluster.house()] {
            first_round =
                first_round.max(which_table::find(client, table).await?.map_or(1, |it| it.round));
        }
        let last_round = self.arguments.rolls.map(|rolls| rolls.saturating_add(first_round - 1));
        let mut bots = JoinSet::new();
        for member in members {
            let bot = Bot {
                humans: self.humans.clone(),
                client: member.client.clone(),
                table,
                rng: entropy()?,
                roll_delay: if self.arguments.rolls.is_some() {
                    Duration::ZERO
                } else {
                    ROLL_DELAY
                },
                last_round,
                measurements: self.measurements.clone(),
            };
            bots.spawn(bot.play(stop.clone()));
        }
        Ok(bots)
    }

    /// Shows each settled roll until `--rolls` is reached.
    async fn follow(
        &self,
        table: u32,
        mut screen: Option<Screen<'_>>,
        events: &mut Events,
    ) -> anyhow::Result<()> {
        loop {
            let Ok(event) = timeout(STALL_TIMEOUT, events.next()).await else {
                let waiting_for = self.first().status().await?.waiting_for;
                bail!("no progress for {} s: {waiting_for}", STALL_TIMEOUT.as_secs());
            };
            match event?.context("the first node has stopped")? {
                EventView::Settled { table: at, round, dice } if at == table => {
                    let rolls = {
                        let mut measurements = self.measurements.lock();
                        measurements.rolls += 1;
                        measurements.rolls
                    };
                    self.save_receipt(table, round).await?;
                    self.show(table, screen.as_mut(), round, dice).await?;
                    if self.arguments.rolls.is_some_and(|wanted| rolls >= wanted) {
                        return Ok(());
                    }
                }
                EventView::Missed { events } => {
                    bail!("missed {events} events from the first node")
                }
                EventView::Halted { reason } => bail!("the first node has stopped: {reason}"),
                EventView::Settled { .. }
                | EventView::Finalized { .. }
                | non_table_event!()
                | EventView::Rolled { .. }
                | EventView::Said { .. } => {}
            }
        }
    }

    /// Saves the receipt of a settled roll if `--receipts` was given.
    async fn save_receipt(&self, table: u32, round: u64) -> anyhow::Result<()> {
        let Some(directory) = &self.arguments.receipts else { return Ok(()) };
        let mut attempts = 0;
        let receipt = loop {
            match self.first().receipt(table, round, None).await {
                // The next block may have to be certified first.
                Err(ClientError::Refused(failure))
                    if failure.code == Code::Busy && attempts < RECEIPT_ATTEMPTS =>
                {
                    attempts += 1;
                    sleep(POLL_INTERVAL).await;
                }
                other => break other?,
            }
        };
        save(&receipt, &directory.join(file_name(table, round)))
    }

    async fn show(
        &self,
        table: u32,
        screen: Option<&mut Screen<'_>>,
        round: u64,
        dice: [u8; 2],
    ) -> anyhow::Result<()> {
        if self.output.json {
            return Ok(());
        }
        let view = self.first().table(table).await?;
        if let Some(screen) = screen {
            return screen.draw(self.first(), &view, self.output).await;
        }
        let puck = view.point.map_or("come-out".into(), |point| format!("point {point}"));
        self.output.words(&format!(
            "roll {round:>5}   {:<9}   {puck:<8}   bank {}",
            words::dice_text(dice),
            grouped(view.bank)
        ))?;
        Ok(())
    }

    async fn report(
        &self,
        took: Duration,
        bytes_per_block: Option<BytesPerBlock>,
        supplies: &[SupplyView],
        mut problems: Vec<String>,
    ) -> anyhow::Result<Report> {
        let status = self.first().status().await?;
        let first = supplies.first();
        let root = first.map_or(&status.state_root, |supply| &supply.state_root);
        let roots_equal = first.is_some() && supplies.iter().all(|other| other.state_root == *root);
        if first.is_some() && !roots_equal {
            problems.push("the nodes' states differ".into());
        }
        let supply = first.map_or(0, |supply| supply.supply);
        let conserved = |first| supplies.iter().all(|one| conserves(one, first));
        let chips_conserved = first.is_some_and(conserved);
        if first.is_some() && !chips_conserved {
            problems.push("chips were created or lost".into());
        }
        let (blocks_compared, differences) = self.agreement.verdict();
        problems.extend(differences);
        let measurements = self.measurements.lock();
        if let Some(wanted) = self.arguments.rolls
            && measurements.rolls < wanted
        {
            problems.push(format!("only {} of {wanted} rolls were settled", measurements.rolls));
        }
        let figures = Figures {
            bet_to_final: measurements.bet_to_final.figure(),
            roll_to_dice: measurements.roll_to_dice.figure(),
            final_to_dice: measurements.final_to_dice.figure(),
            block_time: measurements.block_time.figure(),
            bytes_per_block,
            start: measurements.start.figure(),
            identity: measurements.identity.figure(),
            resident_bytes_per_node: self.resident_bytes_per_node(),
            binary_bytes: binary_bytes(),
            debug_build: is_debug_build(),
        };
        Ok(Report {
            validators: self.arguments.nodes,
            bots: self.arguments.bots,
            processes: self.arguments.processes,
            insecure_dealer: status.insecure_dealer,
            rolls: measurements.rolls,
            bets: measurements.bets,
            refusals: measurements.refusals,
            seconds: took.as_secs_f64(),
            view: status.view,
            height: first.map_or(status.height, |supply| supply.height),
            state_root: root.clone(),
            roots_equal,
            blocks_compared,
            chips: supply,
            chips_conserved,
            figures,
            problems,
        })
    }

    fn resident_bytes_per_node(&self) -> Option<u64> {
        let members = self.cluster.members();
        if self.arguments.processes {
            return members.iter().filter_map(|member| resident_bytes(member.process()?)).max();
        }
        Some(resident_bytes(std::process::id())? / members.len() as u64)
    }
}

/// Makes the bots wait once somebody has taken the chips of `ticket`.
async fn expect_guest(node: Client, ticket: String, humans: Humans) -> Option<()> {
    let voucher = ticket.parse::<RoutedTicket>().ok()?.invitation.ticket.voucher?;
    let account = voucher.address().to_string();
    // The payment to the voucher may not be final yet.
    for has_chips in [true, false] {
        while (node.account(&account).await.ok()?.balance > 0) != has_chips {
            sleep(JOIN_INTERVAL).await;
        }
    }
    humans.set_wait(Wait::Once);
    Some(())
}

async fn name_if_unnamed(node: &Client, table: u32, name: String) -> Result<(), ClientError> {
    // A node that has not caught up may still have a new network's first rules, which lack names.
    wait_for_table(node, table).await?;
    let own = node.status().await?.peer;
    if !node.labels(&[&own]).await?.get(&own).is_some_and(|label| has_name(&own, label)) {
        node.with_retries(u32::MAX).execute(OperationRequest::SetName { name }, |_| {}).await?;
    }
    Ok(())
}

async fn wait_for_table(node: &Client, table: u32) -> Result<(), ClientError> {
    while which_table::find(node, table).await?.is_none() {
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

/// Waits until the validators have a dice key, printing progress if that is slow.
async fn wait_for_dice(node: &Client) -> anyhow::Result<()> {
    let (mut view, mut entered, mut reported) = (0, Instant::now(), Instant::now());
    loop {
        let status = node.status().await?;
        if status.dice.version.is_some() {
            return Ok(());
        }
        if status.view > view {
            (view, entered) = (status.view, Instant::now());
        } else if entered.elapsed() > STALL_TIMEOUT {
            bail!("no progress for {} s: {}", STALL_TIMEOUT.as_secs(), status.waiting_for);
        }
        if reported.elapsed() >= PROGRESS_INTERVAL {
            reported = Instant::now();
            let (peers, state) = (status.peers.len(), status.dice.state);
            aside(&format!(
                "still waiting: {}, view {view}; dice key {state}",
                counted(peers as u64, "peer")
            ));
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Returns the bots' table, opening it unless an earlier run did.
pub(super) async fn open_table(house: &Client) -> anyhow::Result<u32> {
    let tables = house.tables().await?;
    if let Some(table) = tables.iter().find(|table| table.name == TABLE_NAME) {
        return Ok(table.id);
    }
    let rules = Rules { window_ms: 0, ..Rules::default() };
    let open = OperationRequest::OpenTable {
        name: TABLE_NAME.into(),
        rules: Some(Box::new(rules)),
        bank: BANK,
    };
    let report_waiting = |waiting_for: &str| aside(&format!("still waiting: {waiting_for}"));
    let opened = house.with_retries(u32::MAX).execute(open, report_waiting).await?;
    match opened.state {
        TransactionState::Final { table: Some(table), .. } => Ok(table),
        state => bail!("cannot open the table: {state:?}"),
    }
}

/// Waits until no roll is pending and all nodes are at one height, and returns each node's supply.
pub(super) async fn converge(
    cluster: &Cluster,
    table: u32,
) -> Result<Vec<SupplyView>, ClientError> {
    loop {
        let query = |node: Client| async move {
            tokio::try_join!(which_table::find(&node, table), node.supply())
        };
        let (views, supplies): (Vec<_>, Vec<_>) =
            cluster.query_all(query).await?.into_iter().unzip();
        let is_busy = views.into_iter().any(|view| view.is_none_or(|view| view.rolling));
        let height = supplies.first().map(|supply| supply.height);
        let are_equal = supplies.iter().all(|supply| Some(supply.height) == height);
        if are_equal && !is_busy {
            return Ok(supplies);
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Returns whether `one` conserves chips and has the same supply as `first`.
pub(super) fn conserves(one: &SupplyView, first: &SupplyView) -> bool {
    one.conserved && one.supply == first.supply && one.accounts + one.tables == first.supply
}

impl Agreement {
    fn lock(&self) -> std::sync::MutexGuard<'_, Blocks> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn note(&self, name: &str, height: u64, hash: String) {
        let mut blocks = self.lock();
        match blocks.by_height.get(&height) {
            Some((_, first)) if *first == hash => blocks.compared += 1,
            Some((other, first)) => {
                let (hash, first) = (names::short(&hash), names::short(first));
                let difference =
                    format!("at height {height} {name} has {hash}, {other} has {first}");
                // Only the first difference is reported.
                if blocks.differences.is_empty() {
                    blocks.differences.push(difference);
                }
            }
            None => {
                blocks.by_height.insert(height, (name.to_owned(), hash));
                if blocks.by_height.len() > MAX_HEIGHTS {
                    blocks.by_height.pop_first();
                }
            }
        }
    }

    pub(super) fn verdict(&self) -> (u64, Vec<String>) {
        let blocks = self.lock();
        (blocks.compared, blocks.differences.clone())
    }
}

fn problem(result: anyhow::Result<()>) -> Vec<String> {
    result.err().map(|error| sentence(&error)).into_iter().collect()
}

/// Waits for the first task to end; these tasks end only with an error.
async fn first_end(tasks: &mut JoinSet<Result<(), ClientError>>) -> anyhow::Result<()> {
    match tasks.join_next().await {
        Some(ended) => Ok(ended??),
        None => std::future::pending().await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn conflicting_blocks_at_one_height_are_reported() {
        let agreement = Agreement::default();
        agreement.note("node-1", 1, "aa".into());
        agreement.note("node-2", 1, "aa".into());
        assert_eq!(agreement.verdict(), (1, vec![]));
        agreement.note("node-3", 1, "bb".into());
        let difference = "at height 1 node-3 has bb, node-1 has aa".to_owned();
        assert_eq!(agreement.verdict(), (1, vec![difference]));
    }
}
