//! The CPU time per transaction of a saturated network: transfers, bets, and bets at a crowded
//! table.
//!
//! The loop is closed and stays below congestion, and no table rolls. For the crowded table, rounds
//! of 1,000 bets alternate between two tables of 20 players, with 100 in flight.

use std::cmp::Reverse;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use bitcraps_protocol::craps::{Bet, Chips, Moment, Number, Player, Round, Table};

use crate::Bench;
use crate::client::{ACCOUNTS_PER_LINK, Client, Measured, Step};
use crate::operations::{self, BANK, STAKE, bet, open_tables, rules_without_rolls, sit};
use crate::options::Options;
use crate::report::Section;
use crate::tally::Pacing;
use crate::wallet::SENDERS;

const MAX_TRANSFER_CHECKS: f64 = 2.5;
const MAX_NODE_THREAD_CHECKS: f64 = 1.0;
const MAX_BET_CHECKS: f64 = 3.0;
const MAX_CROWDED_RATIO: f64 = 1.3;

const NODE_THREAD: &str = "bitcraps-node";

/// Transactions in flight. From 1,024 on, nodes refuse some.
const WINDOW: usize = 1000;

/// The throughput for which transactions are presigned. Any further ones are signed when due.
const PRESIGNED_PER_SECOND: usize = 6000;

const PLAYERS_PER_TABLE: usize = 8;
const USUAL_BETS: [Bet; 5] =
    [Bet::Place(Number::Six), Bet::Place(Number::Eight), Bet::Field, Bet::AnyCraps, Bet::Pass];

const CROWD: usize = 20;
const CROWD_KINDS: usize = 32;
const CROWD_WINDOW: usize = 100;

/// Bets per round and table: few enough for one link per player to carry them in a burst.
const CROWD_ROUND: usize = 1000;

/// A stake that the limits must allow each player, because bets are added to in every round.
const CROWD_STAKE: Chips = Chips(20_000);

pub(crate) fn transfers(bench: &Bench) -> Result<Section> {
    on_each_program(bench, "transfers", |phase, program| {
        let mut client = Client::start(bench, program, bench.options.links)?;
        let steps = operations::transfers(client.addresses());
        let measured = saturate(&bench.options, &mut client, phase, steps)?;
        Ok(describe(bench, &client, &measured, MAX_TRANSFER_CHECKS, Some(MAX_NODE_THREAD_CHECKS)))
    })
}

pub(crate) fn bets(bench: &Bench) -> Result<Section> {
    on_each_program(bench, "bets", |phase, program| {
        let mut client = Client::start(bench, program, bench.options.links)?;
        let table = |player| player / PLAYERS_PER_TABLE;
        client.set_up("opening tables", open_tables(table(SENDERS), rules_without_rolls()))?;
        client.set_up("sitting down", (0..SENDERS).map(|player| (player, sit(table(player)))))?;
        let steps = USUAL_BETS.into_iter().cycle().flat_map(|kind| {
            (0..SENDERS).map(move |player| (player, bet(table(player), Round(1), kind)))
        });
        let measured = saturate(&bench.options, &mut client, phase, steps)?;
        Ok(describe(bench, &client, &measured, MAX_BET_CHECKS, None))
    })
}

/// Compares two tables of 20 players, with 1 and 32 bets each, in alternating rounds.
pub(crate) fn crowded(bench: &Bench) -> Result<Section> {
    let options = &bench.options;
    let mut client = Client::start(bench, &options.program, options.links)?;
    let players = || (0..CROWD).map(|seat| seat * ACCOUNTS_PER_LINK);
    let layout = |table, kinds: Vec<Bet>| -> Vec<Step> {
        let row = |kind| players().map(move |player| (player, bet(table, Round(1), kind)));
        kinds.into_iter().flat_map(row).collect()
    };
    let layouts = [layout(0, vec![Bet::Pass]), layout(1, varied_bets()?)];
    client.set_up("opening tables", open_tables(layouts.len(), rules_without_rolls()))?;
    for (table, layout) in layouts.iter().enumerate() {
        client.set_up("sitting down", players().map(|player| (player, sit(table))))?;
        client.set_up("placing bets", layout.iter().cloned())?;
    }

    let mut results = [Measured::default(), Measured::default()];
    let deadline = Instant::now() + 2 * options.phase();
    while Instant::now() < deadline {
        for (layout, result) in layouts.iter().zip(&mut results) {
            // Heavy bets use up a link's budget faster.
            client.rotate_links(CROWD);
            let steps = layout.iter().cloned().cycle().take(CROWD_ROUND);
            let mut script = client.presign(steps, CROWD_ROUND);
            let (phase, pacing) =
                (format!("crowded-{}", layout.len()), Pacing::Window(CROWD_WINDOW));
            result.merge(client.measure(&phase, &mut script, pacing, Duration::MAX)?);
        }
    }

    let mut section = Section::default();
    for (bets, result) in layouts.iter().map(Vec::len).zip(&results) {
        let label = format!("CPU per validator, a bet beside {bets}, µs");
        section.add(&format!("beside_{bets}_us"), &label, result.micros());
        section.add(&format!("beside_{bets}_checks"), "  in signature checks", result.checks());
    }
    let [mut quiet, crowded] = results;
    let ratio = crowded.checks() / quiet.checks();
    section.add("ratio", "crowded / quiet, in signature checks", ratio).at_most(MAX_CROWDED_RATIO);
    quiet.merge(crowded);
    quiet.tally.report_failures(&mut section);
    section.notes.extend(client.notes());
    Ok(section)
}

/// Measures a closed loop of `steps` for one phase.
pub(crate) fn saturate(
    options: &Options,
    client: &mut Client<'_>,
    phase: &str,
    steps: impl Iterator<Item = Step>,
) -> Result<Measured> {
    let mut script = client.presign(steps, presigned(options.phase()));
    client.measure(phase, &mut script, pacing(options), options.phase())
}

pub(crate) fn pacing(options: &Options) -> Pacing {
    Pacing::Window(options.window.unwrap_or(WINDOW))
}

/// The number of transactions to presign for `duration` at saturation.
pub(crate) const fn presigned(duration: Duration) -> usize {
    PRESIGNED_PER_SECOND * duration.as_millis() as usize / 1000
}

fn on_each_program(
    Bench { options, .. }: &Bench,
    phase: &str,
    run: impl Fn(&str, &Path) -> Result<Section>,
) -> Result<Section> {
    let mut section = run(phase, &options.program)?;
    if let Some(baseline) = options.baseline.as_ref().filter(|_| options.compare) {
        section.add_baseline(run(&format!("{phase}-baseline"), baseline)?);
    }
    Ok(section)
}

fn describe(
    bench: &Bench,
    client: &Client<'_>,
    measured: &Measured,
    max_checks: f64,
    max_node_checks: Option<f64>,
) -> Section {
    let Measured { tally, usage, blocks } = measured;
    let micros = |time: &Duration| 1e6 * time.as_secs_f64() / tally.count() as f64;
    let (mut section, check) = (Section::default(), usage.checks.micros());
    section.add("check_us", "one signature check in this phase, µs", check);
    section
        .add("checks", "CPU per validator, in signature checks", measured.checks())
        .at_most(max_checks);
    let node = usage.threads.get(NODE_THREAD).map(|time| micros(time) / check);
    let node = section.add("node_thread_checks", "node thread, in signature checks", node);
    if let Some(limit) = max_node_checks {
        node.at_most(limit);
    }
    section.add("cpu_us", "CPU per validator, µs", measured.micros());
    let mut threads: Vec<_> = usage.threads.iter().filter(|(_, time)| !time.is_zero()).collect();
    threads.sort_by_key(|(_, time)| Reverse(**time));
    for (name, time) in threads {
        section.add(&format!("thread_{name}_us"), &format!("  thread {name}"), micros(time));
    }
    let exited = usage.cpu.saturating_sub(usage.threads.values().sum());
    section.add("exited_threads_us", "  threads that have exited", micros(&exited));
    section.add("final_per_second", "final per second", tally.per_second());
    section.add("per_block", "transactions per block", tally.count() as f64 / *blocks as f64);
    section.add("p50_ms", "median time to final, ms", tally.percentile_ms(50));
    let cores = usage.cores(usage.cpu) * bench.options.validators as f64;
    section.add("validator_cores", "cores used by all validators", cores);
    section.add("generator_cores", "cores used by the generator", usage.cores(usage.generator));
    tally.report_failures(&mut section);
    section.notes.extend(client.notes());
    section
}

/// Selects different bets, spread evenly over those that a new table offers.
fn varied_bets() -> Result<Vec<Bet>> {
    let player = Player([0; 32]);
    let table = Table::open(rules_without_rolls(), player, BANK, Moment::default())?;
    let choices = table.choices(player, BANK).filter_map(|(_, choice)| choice.ok());
    let offered: Vec<_> = choices
        .filter(|it| it.minimum <= STAKE && STAKE.0.is_multiple_of(it.unit.0))
        .filter(|it| it.maximum >= CROWD_STAKE)
        .map(|it| it.bet)
        .collect();
    ensure!(offered.len() >= CROWD_KINDS, "a table offers only {} suitable bets", offered.len());
    Ok((0..CROWD_KINDS).map(|index| offered[index * offered.len() / CROWD_KINDS]).collect())
}
