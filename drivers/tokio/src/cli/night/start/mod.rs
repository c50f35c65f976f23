//! Starts or continues a night: its table, the game and the group invitation. Each step reads the
//! chain first, so an interrupted start is completed by the next one. The exception is a player who
//! is being unseated during a roll, and stays removed.

mod house;
mod long_shots;
pub(crate) mod plan;
mod record;
mod renewal;
mod restart;

use std::time::Duration;

use anyhow::{Context as _, bail};
use bitcraps_api::group::GroupRenewal;
use bitcraps_api::names::visible;
use bitcraps_api::{GameView, OperationRequest, PersonView, TableView};
use bitcraps_host::api::{GroupTerms, HistoryQuery, bank_name};
use bitcraps_host::runtime::Handle;
use bitcraps_host::sys::clock::unix_ms;
use bitcraps_protocol::chain::rules::{FIRST, HOSTED};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::night::director::{Director, Lobby, Settings as NightOptions};
use bitcraps_protocol::night::has_fair_limits;
use bitcraps_protocol::night::host::NextNight;
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::host_options;
use bitcraps_tokio::api_client::Client;
use tokio::time::{Instant, sleep};

pub(crate) use self::house::HouseRules;
use self::plan::{Funds, Plan};
use self::record::Record;
pub(super) use self::renewal::renew_link;
use self::restart::{Restart, Tonight};
use super::stored;
use crate::cli::args::Host;
use crate::cli::exit::Usage;
use crate::cli::game::unseat::{self, unseat};
use crate::cli::game::{invitation, room};
use crate::cli::output::labels::{UNNAMED_HOST, has_name};
use crate::cli::output::{absence, aside};
use crate::cli::requests::{RETRIES, execute, found};
use crate::cli::session::timeline;

const DEFAULT_BUY_IN: u64 = 1_000;
/// A restart within this time of a night's start continues that night.
const NIGHT_MS: u64 = 12 * 60 * 60 * 1000;
/// So does a restart within this time of a roll.
const MAX_IDLE_MS: u64 = 3 * 60 * 60 * 1000;
/// Rolls this recent do not count, because the house may have made them since this start.
const STARTUP_MS: u64 = 60 * 1000;
/// The time without a roll after which a start stops waiting for a table to close.
const CLOSING_TIMEOUT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The age of its last block from which a node counts as having been off.
const MAX_BLOCK_AGE_MS: u64 = 60_000;
/// How long a sole validator that has been off waits before it asks for a block. Until then, a
/// friend's node can show that the data directory is an old copy.
const FRIENDS_WAIT: Duration = Duration::from_secs(10);
/// The interval between explanations of a delay.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);
pub(crate) const DEFAULT_NAME: &str = "game night";
/// The total supply of a new network, which starts in the host's account.
pub(crate) const SUPPLY: Chips = Chips(100_000_000);

/// A night that is ready for players.
pub(crate) struct Night {
    pub(crate) rules: HouseRules,
    /// Whether this run started it.
    pub(crate) is_new: bool,
}

/// The terms on which a running `host` begins another night.
#[derive(Clone)]
pub(crate) struct Rematch<'a> {
    pub(crate) host: &'a Host,
    /// The table's name.
    pub(crate) name: &'a str,
    pub(crate) rules: HouseRules,
}

impl Night {
    /// Starts or continues the night. `named` are the rules of `--rules`.
    pub(crate) async fn start(
        node: &Handle,
        client: &Client,
        host: &Host,
        name: &str,
        named: Option<HouseRules>,
    ) -> anyhow::Result<Self> {
        let client = &client.with_retries(RETRIES);
        let own = wait_for_network(client).await?;
        let game = found(client.game(&own).await)?;
        let game = game.as_ref();
        let previous = game.and_then(|game| game.invitation.as_ref());
        let usual = game.map_or(DEFAULT_BUY_IN, |game| game.buy_in);
        let data_dir = DataDir::new(client.data_dir());
        let kept = GroupTerms::current(&data_dir, previous.map(GroupTerms::from), usual);
        let renewal = named_terms(host);
        let link = kept.renewed(&renewal);
        let current = current_table(client, &own, name, game).await?;
        // The driver reports a damaged file.
        let director = stored::load_recent(&data_dir).unwrap_or_default();
        let is_limited = current.as_ref().is_some_and(|it| has_limits(&director, game, &kept, it));
        // A tournament's limits are no house rules, and end with it.
        let table_rules = current.as_ref().filter(|_| !is_limited).map(|table| &table.rules);
        let last = HouseRules::last(&data_dir, table_rules);
        let rules = HouseRules::choose(named, last.clone(), &host.house)?;
        let known = table_rules.or(last.as_ref().map(|last| &last.rules));
        let lacks_rules = known.is_some_and(|known| !rules.are_those_of(known));
        let restart = match game.zip(current.as_ref()) {
            Some((game, table))
                if !host.new_night
                    && game.table == table.id
                    && is_under_way(client, game, unix_ms()).await =>
            {
                let options = host_options::read(&data_dir);
                let night = tonight(&director, host, game, table, is_limited);
                Tonight { options, lacks_rules, ..night }.restart(host)?
            }
            Some(_) | None => Restart::NewNight,
        };
        let is_new = restart == Restart::NewNight;
        let buy_in = host.buy_in.unwrap_or(if game.is_some() { usual } else { link.buy_in });
        let starting_score = host.tournament.map(|_| buy_in.max(link.buy_in));
        let plan = |funds| Ok(Plan::new(host, &link, &rules, funds)?.limited(starting_score));
        if is_new {
            // House rules that the game already has ask for nothing, and outlast the tournament.
            if let Some(chips) = starting_score
                && (known.is_none() || lacks_rules)
            {
                plan::check_tournament(host, &rules.rules, chips)?;
            }
            plan(funds(client, &own, game, current.as_ref()).await?)?;
        }

        // This change comes first, because the link is already in use. One that is about to be replaced
        // may have leaked, and must not be opened.
        if let Some(previous) = previous
            && (link.needs_approval || !host.new_link)
            && [previous.needs_approval, kept.needs_approval] != [link.needs_approval; 2]
        {
            set_approval(client, link.needs_approval, previous.revoked).await?;
        }
        set_name(client, &own, host.player.as_deref()).await.context("cannot set your name")?;
        let record = || {
            let record = Record::new(&data_dir, host, &rules);
            node.write_with_retries("the host's options and house rules", move || record.write());
        };
        if is_new {
            // A table closes a day after its last roll, which could be during the lobby.
            let has_lobby = host.lobby || host.tournament.is_some();
            let was_tournament = game.is_some_and(|game| knows_night(&director, game))
                && director.tournament().is_some();
            let may_reuse = !lacks_rules && !has_lobby && !is_limited && !was_tournament;
            let table = prepare_table(client, &own, current, may_reuse, name, plan).await?;
            if has_lobby {
                pause_for_lobby(client, table).await?;
            }
            // The start of the night causes a backup, which should have the record.
            record();
            execute(client, OperationRequest::StartNight { table, buy_in }).await?;
            if let Some(GameView { night, .. }) = game {
                aside(&format!(
                    "For the results of night {night}, type: standings --night {night}"
                ));
            }
        }
        // The start of this night may have been interrupted before the renewal.
        let is_outdated = previous.zip(game).is_none_or(|(previous, game)| {
            !previous.revoked && previous.expires_ms <= timeline(client).local_ms(game.started_ms)
        });
        let changes_link = restart == Restart::RenewLink && link != kept;
        if is_new || host.new_link || is_outdated || changes_link {
            renew_link(client, &renewal).await.context("cannot create the link")?;
        }
        // Not before the renewal, because the next start takes recorded options to be in effect.
        if !is_new {
            record();
        }
        let game = client.game(&own).await?;
        if link.needs_approval {
            unseat_strangers(client, &game).await?;
        }
        warn_of_obstacles(client, host, &game).await?;
        room::offer(&game);
        Ok(Self { rules, is_new })
    }
}

impl Rematch<'_> {
    /// Begins a night after the game's table has closed. The link keeps its terms, and the new
    /// table gets the bans of the old one.
    pub(crate) async fn start(&self, client: &Client, next: &NextNight) -> anyhow::Result<()> {
        let own = client.status().await?.peer;
        let game = client.game(&own).await?;
        let previous = game.invitation.as_ref();
        let data_dir = DataDir::new(client.data_dir());
        let link = GroupTerms::current(&data_dir, previous.map(GroupTerms::from), game.buy_in);
        // An attempt that failed may have left a table.
        let current = current_table(client, &own, self.name, Some(&game)).await?;
        let current = current.filter(|table| table.bets.is_empty());
        let chips = next.is_tournament.then(|| game.buy_in.max(link.buy_in));
        let plan = |funds| Ok(Plan::new(self.host, &link, &self.rules, funds)?.limited(chips));
        let table =
            prepare_table(client, &own, current, !next.is_tournament, self.name, plan).await?;
        if next.has_lobby {
            pause_for_lobby(client, table).await?;
        }
        ban(client, table, &next.removed, &next.muted).await?;
        execute(client, OperationRequest::StartNight { table, buy_in: game.buy_in }).await?;
        if previous.is_some_and(|link| !link.revoked) {
            renew_link(client, &GroupRenewal::default()).await.context("cannot renew the link")?;
        }
        if link.needs_approval {
            unseat_strangers(client, &client.game(&own).await?).await?;
        }
        Ok(())
    }
}

/// Returns the options of `host` that the [`Director`] applies.
pub(crate) fn night_options(host: &Host) -> NightOptions {
    let mut options = NightOptions::default();
    options.rolls = host.rolls;
    options.rebuys = host.rebuys;
    options.bots = host.bots;
    options.tournament = host.tournament;
    options
}

/// Whether the director's file has the game's latest night. After a restore, it may not.
fn knows_night(director: &Director, game: &GameView) -> bool {
    director.results().next_back().is_some_and(|night| night.started_ms == game.started_ms)
}

/// Whether `table` has the limits of a tournament.
fn has_limits(
    director: &Director,
    game: Option<&GameView>,
    link: &GroupTerms,
    table: &TableView,
) -> bool {
    if game.is_some_and(|game| game.table == table.id && knows_night(director, game)) {
        return director.tournament().is_some_and(|tournament| tournament.is_fair);
    }
    let chips = link.buy_in.max(game.map_or(0, |game| game.buy_in));
    has_fair_limits(&table.rules, chips)
}

/// Describes the night at `table`, apart from its options and house rules.
fn tonight(
    director: &Director,
    host: &Host,
    game: &GameView,
    table: &TableView,
    has_limits: bool,
) -> Tonight {
    let is_known = knows_night(director, game);
    let mut restarted = director.clone();
    restarted.start(night_options(host), game.started_ms);
    let chosen = restarted.settings().tournament;
    let lacks_tournament = if is_known {
        chosen != director.settings().tournament && chosen != director.come_outs()
    } else {
        chosen.is_some() && !has_limits
    };
    let tournament = director.tournament().filter(|_| is_known);
    let first_round = if is_known { director.first_round() } else { 1 };
    let mut players = game.tonight.players.iter();
    Tonight {
        lacks_tournament,
        is_tournament: tournament.is_some() || has_limits,
        has_limits,
        lacks_lobby: is_known && director.lobby() == Lobby::Unused,
        has_rolled: table.rolling || table.round > first_round,
        has_bets: !table.bets.is_empty(),
        has_players: players.any(|row| row.player != game.host || row.net != 0),
        buy_in: tournament.map_or(game.buy_in, |tournament| tournament.chips),
        bank: table.bank,
        is_link_revoked: game.invitation.as_ref().is_some_and(|link| link.revoked),
        ..Tonight::default()
    }
}

/// Pauses a table before its night starts, so that no roll can count before the host's start. The
/// director takes a night that begins paused to be in the lobby.
async fn pause_for_lobby(client: &Client, table: u32) -> anyhow::Result<()> {
    execute(client, OperationRequest::Pause { table }).await?;
    // A fast program may have rolled already.
    let deadline = Instant::now() + PROGRESS_INTERVAL;
    while client.table(table).await?.rolling {
        if Instant::now() >= deadline {
            aside("warning: a roll from before the lobby is not settled yet");
            break;
        }
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

/// Sets the host's name. One who gives none and has none would appear as hex digits.
async fn set_name(client: &Client, own: &str, name: Option<&str>) -> anyhow::Result<()> {
    let label = client.labels(&[own]).await?.remove(own).unwrap_or_default();
    let keeps_name = match name {
        // The host's page has taken the name, and would get digits if this account had it too.
        Some(name) => label.split('#').next() == Some(&bank_name(&visible(name))),
        None => !label.is_empty() && has_name(own, &label),
    };
    if keeps_name {
        return Ok(());
    }
    let name = name.unwrap_or(UNNAMED_HOST).to_owned();
    execute(client, OperationRequest::SetName { name }).await.map(drop)
}

/// Checks the options for the first night of a network in which the host will have `supply`.
pub(crate) fn check_first(
    host: &Host,
    data_dir: &DataDir,
    named: Option<HouseRules>,
    supply: Chips,
) -> anyhow::Result<()> {
    let rules = HouseRules::choose(named, HouseRules::last(data_dir, None), &host.house)?;
    let link = first_terms(host, data_dir);
    Plan::new(host, &link, &rules, Funds { free: supply.0, escrow: 0 })?;
    if host.tournament.is_some() {
        plan::check_tournament(host, &rules.rules, link.buy_in)?;
    }
    Ok(())
}

fn first_terms(host: &Host, data_dir: &DataDir) -> GroupTerms {
    GroupTerms::current(data_dir, None, DEFAULT_BUY_IN).renewed(&named_terms(host))
}

fn named_terms(host: &Host) -> GroupRenewal {
    let mut renewal = GroupRenewal::default();
    renewal.buy_in = host.buy_in;
    renewal.places = host.players;
    renewal.set_lifetime(host.expires);
    renewal.needs_approval = invitation::approval(host.approve, host.no_approve);
    renewal.new_link = host.new_link;
    renewal
}

/// Waits until the node has caught up and has rules with games. Returns the node's public key.
async fn wait_for_network(client: &Client) -> anyhow::Result<String> {
    let mut reported = Instant::now();
    let mut is_explained = false;
    let mut is_upgrade_advised = false;
    let mut request_block_at = Some(reported + FRIENDS_WAIT);
    loop {
        let condition = client.condition().await?;
        let (rules, status) = (client.changes().await?.rules, &condition.status);
        // A sole validator is always current, but its data directory may be an old copy.
        let is_recent =
            status.height > 0 && unix_ms().saturating_sub(status.time_ms) < MAX_BLOCK_AGE_MS;
        if is_recent && condition.stale.is_none() && status.dice.version.is_some() {
            if rules >= HOSTED {
                return Ok(condition.status.peer);
            }
            if rules > FIRST || status.insecure_dealer && status.height > 0 {
                bail!(Usage(format!(
                    "this network has rules {rules}, and a game needs rules {HOSTED}: start it with \
                     `bitcraps node`, and have its validators run `network upgrade`"
                )));
            }
            // A new network gets its rules with its first block.
            if status.height > 0 && !std::mem::replace(&mut is_upgrade_advised, true) {
                aside(&format!(
                    "waiting for an upgrade: this network has rules {rules}, and a game needs \
                     rules {HOSTED}. Leave this running, and have each validator run `bitcraps \
                     network upgrade`"
                ));
            }
        }
        let is_outdated = !is_recent && status.validators == 1 && rules >= HOSTED;
        if is_outdated && !std::mem::replace(&mut is_explained, true) {
            aside("checking that no friend's node has newer blocks, which takes at least 10 s");
        }
        if request_block_at.take_if(|at| is_outdated && *at <= Instant::now()).is_some() {
            request_block(client, &status.address).await;
        }
        // `halt` reports missing validators.
        if reported.elapsed() >= PROGRESS_INTERVAL && absence::spare_votes(&condition) >= 0 {
            reported = Instant::now();
            // A restored host waits for its friends' blocks, as it has said.
            if status.validators > 1 || status.abstains.is_some() || status.halted.is_some() {
                match &condition.stall {
                    Some(stall) if status.height == 0 => {
                        aside(&format!("{}; {}", stall.description, stall.next));
                    }
                    _ if status.waiting_for.is_empty() => aside("waiting for the next block"),
                    _ => aside(&status.waiting_for),
                }
            }
        }
        // Nothing is expected during the wait for friends.
        let wait = request_block_at.filter(|_| is_outdated).map(|at| at - Instant::now());
        sleep(wait.unwrap_or_default().clamp(POLL_INTERVAL, 10 * POLL_INTERVAL)).await;
    }
}

/// Causes a block, which brings block time up to date. An idle node makes its first after 20 s.
async fn request_block(client: &Client, own_address: &str) {
    let no_op = OperationRequest::Transfer { to: own_address.into(), amount: 1 };
    if client.submit(no_op, false).await.is_err() {
        aside("waiting for the next block, which takes up to 10 s");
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

/// Renews the invitation with or without approval, which also decides who may sit.
async fn set_approval(client: &Client, is_needed: bool, is_revoked: bool) -> anyhow::Result<()> {
    let mut renewal = GroupRenewal::default();
    renewal.needs_approval = Some(is_needed);
    renew_link(client, &renewal).await.context("cannot change the link's approval")?;
    if is_revoked {
        execute(client, OperationRequest::Revoke {}).await?;
    }
    Ok(())
}

/// Returns whether the night is young, or was played until recently.
async fn is_under_way(client: &Client, game: &GameView, now_ms: u64) -> bool {
    let timeline = timeline(client);
    if now_ms < timeline.local_ms(game.started_ms).saturating_add(NIGHT_MS) {
        return true;
    }
    let since = Some(timeline.block_ms(now_ms.saturating_sub(MAX_IDLE_MS)));
    let query = HistoryQuery { table: Some(game.table), since, ..HistoryQuery::default() };
    // Without the history, the night's age decides.
    let bank = client.history(&query).await.ok().and_then(|history| history.bank);
    let mut entries = bank.iter().flat_map(|bank| &bank.entries);
    entries.any(|entry| {
        entry.dice.is_some() && timeline.local_ms(entry.time_ms).saturating_add(STARTUP_MS) < now_ms
    })
}

/// Returns the table for a new night: `current` if the host `may_reuse` it and can spare its bank,
/// or else a new one. Nothing is changed if `plan` fails at first.
async fn prepare_table(
    client: &Client,
    own: &str,
    current: Option<TableView>,
    may_reuse: bool,
    name: &str,
    plan: impl Fn(Funds) -> Result<Plan, Usage>,
) -> anyhow::Result<u32> {
    let game = found(client.game(own).await)?;
    let funds = funds(client, own, game.as_ref(), current.as_ref()).await?;
    let planned = plan(funds)?;
    if let Some(game) = game.as_ref().filter(|game| game.closing) {
        wait_for_bets(client, game.table).await?;
    }
    if let Some(table) = &current {
        if may_reuse && table.bank <= planned.max_bank {
            reopen(client, table, game.as_ref(), planned.bank).await?;
            if !table.bets.is_empty() {
                for player in seated(client, table.id).await? {
                    unseat(client, own, table.id, &player).await?;
                }
                wait_for_bets(client, table.id).await?;
            }
            if planned.is_exceeded_by(table.rules.limits) {
                aside(
                    "warning: at this table, one long shot can tie up the bank. For a table with \
                     limits, type last-hand and start again",
                );
            }
            return Ok(table.id);
        }
        execute(client, OperationRequest::CloseTable { table: table.id }).await?;
        wait_for_bets(client, table.id).await?;
    }
    // The bets that played out have changed the host's chips.
    let Plan { mut rules, bank, .. } =
        plan(Funds { free: client.account(own).await?.balance, ..funds })?;
    // Rules stored by 0.8.0 can have a betting time that is too short for a new table.
    if bitcraps_host::api::check_window(rules.window_ms).is_err() {
        rules.window_ms = bitcraps_host::api::MIN_WINDOW_MS;
    }
    let open =
        OperationRequest::OpenTable { name: name.into(), rules: Some(Box::new(rules)), bank };
    let table = execute(client, open).await?.context("the node did not report the new table")?;
    // The host has not closed the old table, and expects its bans to last.
    if let Some(game) = game.filter(|game| current.is_some_and(|old| old.id == game.table)) {
        let keys = |players: &[PersonView]| players.iter().map(PersonView::key).collect();
        ban(client, table, &keys(&game.removed), &keys(&game.muted)).await?;
    }
    Ok(table)
}

/// Returns the chips that the host has for a new night.
async fn funds(
    client: &Client,
    own: &str,
    game: Option<&GameView>,
    current: Option<&TableView>,
) -> anyhow::Result<Funds> {
    let closing = match game.filter(|game| game.closing) {
        Some(game) => found(client.table(game.table).await)?,
        None => None,
    };
    let escrow = game.iter().flat_map(|game| &game.invitation).map(|link| link.escrow).sum();
    let banks: u64 = current.into_iter().chain(&closing).map(|table| table.bank).sum();
    Ok(Funds { free: client.account(own).await?.balance.saturating_add(banks), escrow })
}

async fn ban(
    client: &Client,
    table: u32,
    removed: &SortedSet<PeerId>,
    muted: &SortedSet<PeerId>,
) -> anyhow::Result<()> {
    for player in removed.iter().map(PeerId::to_string) {
        execute(client, OperationRequest::Remove { table, player }).await?;
    }
    for player in muted.iter().map(PeerId::to_string) {
        execute(client, OperationRequest::Mute { table, player }).await?;
    }
    Ok(())
}

/// Waits while the house decides the bets at a table without players, so that they count for their
/// own night. A closing table is gone by then.
async fn wait_for_bets(client: &Client, table: u32) -> anyhow::Result<()> {
    let mut round = None;
    let mut rolled = Instant::now();
    while let Some(view) = found(client.table(table).await)? {
        // Somebody who sits down again could keep the night from ever starting.
        let has_player = view.seats.iter().any(|seat| !seat.leaving);
        if !view.rolling && (view.bets.is_empty() || has_player) {
            break;
        }
        if round.is_none() {
            aside("Bets of the last night are still up. The house plays them out for that night.");
        }
        if round.replace(view.round) != Some(view.round) {
            rolled = Instant::now();
        } else if rolled.elapsed() >= CLOSING_TIMEOUT {
            aside(&format!(
                "warning: table {table} is not rolling. Its bets will be paid, but will not count \
                 for their own night"
            ));
            break;
        }
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

/// Refills a table's bank, and lifts an earlier night's pause and last hand.
async fn reopen(
    client: &Client,
    view: &TableView,
    game: Option<&GameView>,
    bank: u64,
) -> anyhow::Result<()> {
    let table = view.id;
    if bank > view.bank {
        execute(client, OperationRequest::Fund { table, amount: bank - view.bank }).await?;
    }
    let game = game.filter(|game| game.table == table);
    if game.is_some_and(|game| game.last_hand) {
        execute(client, OperationRequest::CancelLastHand { table }).await?;
    }
    if game.is_some_and(|game| game.paused) {
        execute(client, OperationRequest::Resume { table }).await?;
    }
    Ok(())
}

/// Frees the seats of those who are not members. Anybody can sit down at a table until its night
/// has started and has an invitation that needs approval.
async fn unseat_strangers(client: &Client, game: &GameView) -> anyhow::Result<()> {
    let mut strangers = seated(client, game.table).await?;
    // Read after the seats, so that a player who has just been admitted is listed.
    let members = client.game(&game.host.peer).await?.overall.players;
    strangers.retain(|key| members.iter().all(|row| row.is_guest || row.player.peer != *key));
    if !strangers.is_empty() {
        aside("Players whom you have not admitted were seated, and have lost their seats.");
    }
    for player in strangers {
        unseat(client, &game.host.peer, game.table, &player).await?;
    }
    Ok(())
}

async fn seated(client: &Client, table: u32) -> anyhow::Result<Vec<String>> {
    let view = found(client.table(table).await)?;
    Ok(view.iter().flat_map(unseat::seated).map(str::to_owned).collect())
}

/// Warns of terms under which some players cannot play.
async fn warn_of_obstacles(client: &Client, host: &Host, game: &GameView) -> anyhow::Result<()> {
    let Some(link) = game.invitation.as_ref().filter(|link| !link.revoked) else { return Ok(()) };
    if let Some(table) = found(client.table(game.table).await)? {
        let players = u64::from(link.places) + u64::from(host.bots);
        for obstacle in plan::obstacles(link.buy_in, players, &table.rules, table.bank) {
            aside(&format!("warning: {obstacle}"));
        }
    }
    Ok(())
}
