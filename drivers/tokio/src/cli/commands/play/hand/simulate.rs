//! `hand simulate`: simulates a strategy over many hands.

use std::io::{self, IsTerminal as _, Write as _};
use std::num::NonZero;
use std::ops::ControlFlow;
use std::sync::Mutex;
use std::thread::available_parallelism;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use bitcraps_api::{user_file, user_text};
use bitcraps_practice::strategy::simulation::{Interval, Plan, Report, Roll};
use bitcraps_practice::strategy::{Strategy, simulation};
use bitcraps_protocol::craps::Chips;
use serde::Serialize;

use super::chart::Chart;
use crate::cli::args::HandSimulate;
use crate::cli::exit::Usage;
use crate::cli::house_rules;
use crate::cli::output::{Output, aside, file, quantity, signed};
use crate::cli::sys::has_unicode;

const PROGRESS_INTERVAL: Duration = Duration::from_millis(200);

/// The JSON output.
#[derive(Serialize)]
struct SimulationView<'a> {
    strategy: &'a str,
    #[serde(flatten)]
    report: &'a Report,
}

pub(super) fn run(arguments: &HandSimulate, output: Output) -> anyhow::Result<()> {
    let name = arguments.strategy.join(" ");
    let strategy = read(&name)?;
    let rules = house_rules::rules(arguments.rules.as_deref())?;
    let seed = match arguments.seed {
        Some(seed) => seed,
        // 32 bits, so that it is easy to type again.
        None => u64::from(getrandom::u32().context("cannot get random bytes from the OS")?),
    };
    let threads = arguments.threads.or_else(|| available_parallelism().ok());
    let plan = Plan {
        hands: arguments.hands,
        session: arguments.session,
        bankroll: Chips(arguments.bankroll),
        seed,
        threads: threads.map_or(1, NonZero::get),
    };
    let name = user_text::line(&name);
    let mut printed = Ok(());
    let report = if arguments.trace {
        simulation::trace(&strategy, &rules, &plan, |roll| {
            printed = output.answer(&roll, || roll_words(&roll));
            if printed.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })
    } else {
        let progress = Progress::new(plan.hands);
        let report = simulation::run(&strategy, &rules, &plan, |played| progress.update(played));
        progress.end();
        report
    };
    printed?;
    let warn = |warning| aside(&format!("warning: {name}: {warning}"));
    let report = report.map_err(|bad| Usage(format!("{name}: {bad}")))?;
    let chart = Chart::of(&report.results);
    let title = if strategy.about().is_empty() { &name } else { strategy.about() };
    if let Some(path) = &arguments.svg {
        file::write(path, chart.svg(title, &report).as_bytes(), Chart::is_svg)?;
    }
    output.answer(&SimulationView { strategy: &name, report: &report }, || {
        format!("{title}\n\n{}\n\n{}", words(&report), chart.text(has_unicode()))
    })?;
    // After the chart, so that they do not scroll away.
    report.warnings.iter().filter(|_| !output.json).for_each(warn);
    Ok(())
}

/// Reads a strategy from a file or standard input, or looks up a built-in one.
fn read(name: &str) -> anyhow::Result<Strategy> {
    let strategy = match name {
        "-" => user_file::read_stdin(Strategy::MAX_BYTES)
            .map_err(|error| error.to_string())
            .and_then(|text| Strategy::parse(text.as_bytes()).map_err(|bad| format!("-: {bad}"))),
        name => Strategy::load(name),
    };
    Ok(strategy.map_err(|error| Usage(user_text::line(&error)))?)
}

/// Formats one roll of a trace.
fn roll_words(roll: &Roll) -> String {
    let (first, second) = roll.dice.faces();
    let point = roll.point.map_or_else(|| "come-out".into(), |point| format!("point {point}"));
    let up: Vec<String> = roll.up.iter().map(|(bet, stake)| format!("{bet} {stake}")).collect();
    let up = if up.is_empty() { "no bets".into() } else { up.join(", ") };
    let (session, total, net) = (roll.session, roll.dice.total(), signed(roll.net));
    format!("session {session}, {point}: {up}; {first}-{second} = {total}; net {net}")
}

/// Formats the report, one statistic per line.
fn words(report: &Report) -> String {
    let Report { hands, rolls, seed, mean, deviation, .. } = report;
    let mut lines = vec![
        format!(
            "{}, {}; reproduce with --seed {seed}",
            quantity(*hands, "hand"),
            quantity(*rolls, "roll")
        ),
        format!("mean      {} per hand, 95 % confidence interval", between(mean, 2)),
    ];
    if let Some(computed) = report.computed_mean {
        lines.push(format!("computed  {computed:.2} per hand, from the exact edges of its bets"));
    }
    if let (Some(edge), Some(computed), Some(bet)) =
        (&report.edge_percent, report.computed_edge_percent, report.bet_per_hand)
    {
        let edge = edge.value;
        lines.push(format!(
            "edge      {edge:.2} % of {bet:.0} wagered per hand; computed {computed:.2} %"
        ));
    }
    lines.push(format!(
        "spread    standard deviation {deviation:.1}; 90 % of hands end between {} and {}",
        signed(report.bad_hand),
        signed(report.good_hand)
    ));
    lines.push(format!(
        "hands     typically {} rolls, longest {}; worst {}, best {}",
        report.typical_rolls,
        report.most_rolls,
        signed(report.extremes[0]),
        signed(report.extremes[1])
    ));
    if let Some(ruin) = &report.ruin_percent {
        lines.push(format!(
            "ruin      {:.1} % of {} of {} needed more than {}",
            ruin.value,
            quantity(report.sessions, "session"),
            quantity(report.session_hands, "hand"),
            quantity(report.bankroll, "chip")
        ));
    }
    if let Some(goal) = &report.goal_before_ruin_percent {
        lines.push(format!(
            "goal      {:.1} % of sessions reached the win goal before going broke",
            goal.value
        ));
    }
    if let Some(stops) = report.stops.filter(|_| report.sessions > 0) {
        let percent = |count: u64| count as f64 * 100.0 / report.sessions as f64;
        lines.push(format!(
            "stops     {:.1} % of sessions reached the win goal, {:.1} % the stop-loss, with \
             unlimited chips",
            percent(stops.win_goal),
            percent(stops.stop_loss)
        ));
    }
    lines.join("\n")
}

fn between(Interval { value, low, high }: &Interval, decimals: usize) -> String {
    format!("{value:.decimals$} ({low:.decimals$} to {high:.decimals$})")
}

struct Progress {
    hands: u64,
    started: Instant,
    /// The time of the last update; `None` if standard error is not a terminal.
    updated: Option<Mutex<Instant>>,
}

impl Progress {
    fn new(hands: u64) -> Self {
        let started = Instant::now();
        let is_terminal = io::stderr().is_terminal();
        Self { hands, started, updated: is_terminal.then(|| Mutex::new(started)) }
    }

    fn update(&self, played: u64) {
        // Skip the update if another thread is printing one.
        let Some(Ok(mut updated)) = self.updated.as_ref().map(Mutex::try_lock) else { return };
        if updated.elapsed() < PROGRESS_INTERVAL {
            return;
        }
        *updated = Instant::now();
        let share = played as f64 / self.hands as f64;
        let left = self.started.elapsed().as_secs_f64() * (1.0 - share) / share;
        let text = format!("\r{:.0} % played, {left:.0} s left\u{1b}[K", share * 100.0);
        let _ = io::stderr().write_all(text.as_bytes());
    }

    fn end(&self) {
        if self.updated.is_some() {
            let _ = io::stderr().write_all(b"\r\x1b[K");
        }
    }
}
