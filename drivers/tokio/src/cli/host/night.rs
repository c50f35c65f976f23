//! Starts or continues a night: its table, the game and the group invitation. Each step reads the
//! chain first, so an interrupted start is completed by the next one.

use std::time::Duration;

use anyhow::{Context as _, bail};
use bitcraps_host::api::{
    Code, GameView, GroupInvitationRequest, OperationRequest, TableView, TransactionState,
};
use bitcraps_host::clock::unix_ms;
use bitcraps_protocol::chain::rules::{FIRST, HOSTED};
use bitcraps_protocol::craps::Rules;
use bitcraps_tokio::client::{Client, ClientError};
use tokio::time::{Instant, sleep};

use crate::cli::args::{Host, HouseOptions};
use crate::cli::exit::Usage;
use crate::cli::output::labels::{UNNAMED_HOST, has_name};
use crate::cli::output::{absence, aside, grouped};

const DEFAULT_BUY_IN: u64 = 1_000;
/// The default bank, in buy-ins.
const BANK_BUY_INS: u64 = 100;
const MIN_DEFAULT_BANK: u64 = 10_000;
/// A restart within this time of a night's start continues that night.
const NIGHT_MS: u64 = 12 * 60 * 60 * 1000;
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The interval between explanations of a delay.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);
/// The number of retries for a request that a starting node rejects as too early.
pub(super) const RETRIES: u32 = 60;

/// A night that is ready for players.
pub(super) struct Night {
    pub(super) table: u32,
    pub(super) buy_in: u64,
    /// Whether this run started it.
    pub(super) is_new: bool,
}

impl Night {
    pub(super) async fn start(
        client: &Client,
        host: &Host,
        name: &str,
        rules: Rules,
    ) -> anyhow::Result<Self> {
        let client = &client.with_retries(RETRIES);
        let own = wait_for_network(client).await?;
        set_name(client, &own, host.player.as_deref()).await.context("cannot set your name")?;
        let game = found(client.game(&own).await)?;
        let usual = game.as_ref().map_or(DEFAULT_BUY_IN, |game| game.buy_in);
        let buy_in = host.buy_in.unwrap_or(usual);
        let current = current_table(client, &own, name, game.as_ref()).await?;
        let current = without_other_rules(client, current, host, &rules).await?;
        let is_new = host.new_night
            || !game.as_ref().zip(current.as_ref()).is_some_and(|(game, table)| {
                game.table == table.id && unix_ms() < game.started_ms.saturating_add(NIGHT_MS)
            });
        let table = match current {
            Some(table) if !is_new => table.id,
            current => {
                let in_bank = current.as_ref().map_or(0, |table| table.bank);
                let escrow = game.iter().flat_map(|game| &game.invitation).map(|it| it.escrow);
                let balance = client.account(&own).await?.balance;
                let deposit = deposit(host, buy_in, balance, escrow.sum(), in_bank)?;
                prepare_table(client, current, game.as_ref(), name, rules, deposit).await?
            }
        };
        if is_new {
            execute(client, OperationRequest::StartNight { table, buy_in }).await?;
        }
        let previous = game.as_ref().and_then(|game| game.invitation.as_ref());
        if is_new || host.new_link || previous.is_none() {
            // A link that needs approval may have leaked.
            let was_restricted = previous.is_some_and(|it| it.needs_approval && !it.revoked);
            let request = GroupInvitationRequest {
                buy_in: None,
                places: host.players,
                expires_in_seconds: host.expires,
                needs_approval: host.approve || (was_restricted && !host.new_link),
                new_link: host.new_link,
                ..GroupInvitationRequest::default()
            };
            client.invite_group(&request).await.context("cannot create the link")?;
        }
        let game = client.game(&own).await?;
        let has_terms = game.invitation.as_ref().is_some_and(|it| {
            (it.buy_in, it.places) == (buy_in, host.players) && (it.needs_approval || !host.approve)
        });
        if !has_terms {
            aside(
                "warning: the night continues on its earlier terms; to apply yours, add --new-night",
            );
        }
        Ok(Self { table, buy_in: game.buy_in, is_new })
    }
}

/// Sets the host's name. One who gives none and has none would appear as hex digits.
async fn set_name(client: &Client, own: &str, name: Option<&str>) -> anyhow::Result<()> {
    if name.is_none()
        && client.labels(&[own]).await?.get(own).is_some_and(|label| has_name(own, label))
    {
        return Ok(());
    }
    let name = name.unwrap_or(UNNAMED_HOST).to_owned();
    execute(client, OperationRequest::SetName { name }).await.map(drop)
}

/// Waits until the node has caught up and has rules with games. Returns the node's public key.
async fn wait_for_network(client: &Client) -> anyhow::Result<String> {
    let mut reported = Instant::now();
    loop {
        let condition = client.condition().await?;
        let (rules, status) = (client.changes().await?.rules, &condition.status);
        let is_ready = client.health("ready").await.is_ok_and(|health| health.ok);
        // A new network leaves its first rules together with its first dice key.
        if is_ready && status.dice.version.is_some() {
            if rules >= HOSTED {
                return Ok(condition.status.peer);
            }
            if rules > FIRST || status.insecure_dealer {
                bail!(Usage(format!(
                    "this network has rules {rules}, and a game needs rules {HOSTED}: start it with \
                     `bitcraps node`, and have its validators run `bitcraps network upgrade`"
                )));
            }
        }
        // `halt` reports missing validators.
        if reported.elapsed() >= PROGRESS_INTERVAL && absence::spare_votes(&condition) >= 0 {
            reported = Instant::now();
            aside(&status.waiting_for);
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Returns the game's table unless it is closing, or else an open table of the host with this name.
async fn current_table(
    client: &Client,
    own: &str,
    name: &str,
    game: Option<&GameView>,
) -> anyhow::Result<Option<TableView>> {
    let closing = game.filter(|game| game.closing).map(|game| game.table);
    let mut tables = client.tables().await?;
    tables.retain(|table| table.owner == own && Some(table.id) != closing);
    let of_game = tables.iter().find(|table| game.is_some_and(|game| game.table == table.id));
    match of_game.or_else(|| tables.iter().rev().find(|table| table.name == name)) {
        Some(table) => Ok(found(client.table(table.id).await)?),
        None => Ok(None),
    }
}

/// Closes the table if the options ask for other rules, unless bets are up.
async fn without_other_rules(
    client: &Client,
    table: Option<TableView>,
    host: &Host,
    rules: &Rules,
) -> anyhow::Result<Option<TableView>> {
    let Some(table) = table else { return Ok(None) };
    if host.house == HouseOptions::default() || table.rules == *rules {
        return Ok(Some(table));
    }
    if !table.bets.is_empty() {
        aside(
            "warning: bets are up, so the table keeps its rules. To change them, type last-hand, \
             and start again once the table has closed",
        );
        return Ok(Some(table));
    }
    execute(client, OperationRequest::CloseTable { table: table.id }).await?;
    Ok(None)
}

/// Returns the chips to move into a bank that holds `in_bank`, leaving enough for the buy-ins.
fn deposit(
    host: &Host,
    buy_in: u64,
    balance: u64,
    escrow: u64,
    in_bank: u64,
) -> Result<u64, Usage> {
    let budget = buy_in.saturating_mul(u64::from(host.players) + u64::from(host.bots));
    let usual = buy_in.saturating_mul(BANK_BUY_INS).max(MIN_DEFAULT_BANK);
    let bank = host.bank.unwrap_or_else(|| usual.min(balance.saturating_add(in_bank) / 2));
    let deposit = bank.saturating_sub(in_bank);
    if deposit > balance || deposit.saturating_add(budget) > balance.saturating_add(escrow) {
        return Err(Usage(format!(
            "you have {} chips, but the bank needs {} and the buy-ins {}: lower --bank, --buy-in \
             or --players",
            grouped(balance),
            grouped(deposit),
            grouped(budget)
        )));
    }
    Ok(deposit)
}

/// Opens a table, or refills the current one and lifts an earlier night's pause and last hand.
async fn prepare_table(
    client: &Client,
    current: Option<TableView>,
    game: Option<&GameView>,
    name: &str,
    rules: Rules,
    deposit: u64,
) -> anyhow::Result<u32> {
    let Some(TableView { id: table, .. }) = current else {
        let (name, rules) = (name.to_owned(), Some(Box::new(rules)));
        let opened = execute(client, OperationRequest::OpenTable { name, rules, bank: deposit });
        return opened.await?.context("the node did not report the new table");
    };
    if deposit > 0 {
        execute(client, OperationRequest::Fund { table, amount: deposit }).await?;
    }
    let game = game.filter(|game| game.table == table);
    if game.is_some_and(|game| game.last_hand) {
        execute(client, OperationRequest::CancelLastHand { table }).await?;
    }
    if game.is_some_and(|game| game.paused) {
        execute(client, OperationRequest::Resume { table }).await?;
    }
    Ok(table)
}

/// Executes an operation, and returns the table that it opened, if any.
pub(super) async fn execute(
    client: &Client,
    operation: OperationRequest,
) -> anyhow::Result<Option<u32>> {
    match client.carry_out(operation, aside).await?.state {
        TransactionState::Final { table, .. } => Ok(table),
        TransactionState::Failed { reason } => bail!(reason),
        TransactionState::Waiting { .. } | TransactionState::Unknown => {
            bail!("the node lost track of a transaction; run the command again")
        }
    }
}

/// Maps "not found" to `None`.
pub(super) fn found<T>(result: Result<T, ClientError>) -> Result<Option<T>, ClientError> {
    match result {
        Err(ClientError::Refused(failure)) if failure.code == Code::NotFound => Ok(None),
        result => result.map(Some),
    }
}
