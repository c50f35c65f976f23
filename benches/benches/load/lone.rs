//! A lone bet on an idle network: its time to final, its blocks and its CPU time.
//!
//! With a baseline, both networks run at once and take turns, so that they see the same machine.
//!
//! Each bet goes to a random validator after 40 ms of idleness.

use std::iter;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Result;
use bitcraps_protocol::chain::Operation;
use bitcraps_protocol::craps::{Bet, Round};

use crate::Bench;
use crate::client::{Client, Measured};
use crate::operations::{bet, open_tables, rules_without_rolls, sit, table_id};
use crate::report::Section;
use crate::tally::Pacing;

/// The regression bound for the median time to final, with 0.2.0 as the baseline. On two cores,
/// it leaves a margin of at least 7 % for noise.
const MAX_PERCENT_OF_BASELINE: f64 = 100.0;
const BETS_PER_ROUND: usize = 20;
const PLAYER: usize = 0;

pub(crate) struct Contender<'a> {
    phase: &'static str,
    pub(crate) client: Client<'a>,
    pub(crate) measured: Measured,
}

pub(crate) fn run(bench: &Bench) -> Result<Section> {
    let options = &bench.options;
    let mut current = Contender::start(bench, "lone", &options.program)?;
    let baseline = options.baseline.as_ref();
    let mut baseline =
        baseline.map(|program| Contender::start(bench, "lone-baseline", program)).transpose()?;
    let deadline = Instant::now() + options.phase() * (1 + u32::from(baseline.is_some()));
    while Instant::now() < deadline {
        iter::once(&mut current).chain(&mut baseline).try_for_each(Contender::play_round)?;
    }

    let mut section = current.describe();
    let percent = |of: fn(&Measured) -> f64| {
        baseline.as_ref().map(|baseline| 100.0 * of(&current.measured) / of(&baseline.measured))
    };
    let (time, cpu) = (percent(|it| it.tally.percentile_ms(50)), percent(Measured::micros));
    match &baseline {
        Some(baseline) => section.add_baseline(baseline.describe()),
        None => section.notes.push("pass --baseline PATH for the ratios".into()),
    }
    section
        .add("percent_of_baseline", "median time to final, % of the baseline", time)
        .at_most(MAX_PERCENT_OF_BASELINE);
    section.add("cpu_percent_of_baseline", "CPU time, % of the baseline", cpu);
    Ok(section)
}

impl<'a> Contender<'a> {
    pub(crate) fn start(bench: &'a Bench, phase: &'static str, program: &Path) -> Result<Self> {
        let mut client = Client::start(bench, program, 1)?;
        client.set_up("opening a table", open_tables(1, rules_without_rolls()))?;
        client.set_up("sitting down", iter::once((PLAYER, sit(0))))?;
        Ok(Self { phase, client, measured: Measured::default() })
    }

    pub(crate) fn play_round(&mut self) -> Result<()> {
        let client = &mut self.client;
        let step = (PLAYER, bet(0, Round(1), Bet::Pass));
        // The first bet opens a betting window, which takes further blocks.
        client.set_up("placing the first bet", iter::once(step.clone()))?;
        let mut script = client.presign(iter::repeat_n(step, BETS_PER_ROUND), BETS_PER_ROUND);
        self.measured.merge(client.measure(
            self.phase,
            &mut script,
            Pacing::Lone,
            Duration::MAX,
        )?);
        // A baseline may keep producing blocks while a bet is up, and disturb the other network.
        let (table, round, bet) = (table_id(0), Round(1), Bet::Pass);
        let take_down = Operation::TakeDown { table, round, bet, amount: None };
        client.set_up("taking the bet down", iter::once((PLAYER, take_down)))
    }

    fn describe(&self) -> Section {
        let Measured { tally, blocks, .. } = &self.measured;
        let mut section = Section::default();
        section.add("bets", "bets", tally.count() as f64);
        section.add("p50_ms", "time to final, median, ms", tally.percentile_ms(50));
        section.add("p90_ms", "time to final, 90th percentile, ms", tally.percentile_ms(90));
        section.add("blocks", "blocks per bet", *blocks as f64 / tally.count() as f64);
        section.add("cpu_ms", "CPU per validator and bet, ms", self.measured.micros() / 1e3);
        section.add("checks", "  in signature checks", self.measured.checks());
        tally.report_failures(&mut section);
        section.notes.extend(self.client.notes());
        section
    }
}
