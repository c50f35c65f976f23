//! The progress of long commands, on standard error.

use std::cell::RefCell;
use std::io::{self, IsTerminal as _, Write as _};
use std::time::{Duration, Instant};

use bitcraps_sim::checks::Caught;
use bitcraps_sim::failure::FailedRun;
use bitcraps_sim::run::RunReport;
use bitcraps_sim::world::{FirstRoll, World};

use super::print::seconds;
use super::resources::is_debug_build;

/// The most characters of a phase that are shown: it may list hundreds of nodes.
const PHASE_CHARS: usize = 100;

thread_local! {
    /// Progress of the run on this thread.
    static RUN: RefCell<Progress> = RefCell::new(Progress::new(0));
}

/// Periodically shows the progress of the run on this thread.
pub(super) fn show(world: &World) {
    RUN.with(|run| run.borrow_mut().runs(world));
}

/// Removes the progress line when the run is over. Returns what its report does not hold.
pub(super) fn finish() -> Observed {
    RUN.with_borrow(|run| {
        run.end();
        run.observed.clone()
    })
}

/// Results of a run that are not in its report, whose fields are fixed.
#[derive(Clone, Default)]
pub(super) struct Observed {
    pub(super) caught: Caught,
    pub(super) first_roll: Option<FirstRoll>,
}

/// The progress of a long command, on standard error: a line that is updated on a terminal,
/// otherwise a new line every ten seconds.
pub(super) struct Progress {
    total: u64,
    budget: Option<Duration>,
    done: u64,
    failed: u64,
    events: u64,
    simulated_us: u64,
    started: Instant,
    said: Instant,
    terminal: bool,
    observed: Observed,
}

impl Progress {
    pub(super) fn new(total: u64) -> Self {
        let (started, terminal) = (Instant::now(), io::stderr().is_terminal());
        #[cfg(windows)]
        let terminal = terminal && super::windows::enable_escape_sequences();
        let (done, failed, events, simulated_us) = (0, 0, 0, 0);
        Self {
            total,
            budget: None,
            done,
            failed,
            events,
            simulated_us,
            started,
            said: started,
            terminal,
            observed: Observed::default(),
        }
    }

    /// Caps the estimate of the remaining time at a budget.
    pub(super) fn within(self, budget: Option<Duration>) -> Self {
        Self { budget, ..self }
    }

    pub(super) fn ran(&mut self, report: &RunReport) {
        self.done += 1;
        self.failed += u64::from(report.violation.is_some());
        self.events += report.events;
        self.simulated_us += report.simulated_us;
        let real = self.started.elapsed().as_micros().max(1) as u64;
        let left = (real / self.done).saturating_mul(self.total.saturating_sub(self.done));
        let budget = self.budget.map_or(u64::MAX, |budget| budget.as_micros() as u64);
        let left = left.min(budget.saturating_sub(real));
        self.print(&format!(
            "seeds {}/{}  {} events/ms  {}x real time  {} failed  {} left",
            self.done,
            self.total,
            self.events * 1_000 / real,
            self.simulated_us / real,
            self.failed,
            seconds(left)
        ));
    }

    fn runs(&mut self, world: &World) {
        self.observed.caught.clone_from(&world.checks.caught);
        self.observed.first_roll = world.first_roll();
        if !self.is_due() {
            return;
        }
        let (tally, config) = (&world.checks.tally, world.config());
        let (now, rolls) = (world.now.as_micros(), tally.rolls.iter().sum::<u64>());
        let goal = match (config.workload.rolls, config.faulty_ms * 1_000) {
            (0, end) if now <= end => format!("of {}  rolls {rolls}", seconds(end)),
            (0, _) => format!("simulated  rolls {rolls}"),
            (goal, _) => format!(
                "simulated  bets {}  rolls {rolls}/{goal}",
                tally.bets.values().sum::<u64>()
            ),
        };
        let phase = shorten(&world.phase());
        self.print(&format!(
            "{} {goal}  height {}  view {}  {} events  {phase}",
            seconds(now),
            tally.height,
            tally.view,
            world.events
        ));
    }

    pub(super) fn shrinks(&mut self, best: &FailedRun) {
        self.print(&format!(
            "{} decisions, {} ms of faults, {} operations",
            best.decisions.len(),
            best.config.faulty_ms,
            best.config.workload.operations
        ));
    }

    fn is_due(&self) -> bool {
        let pause = if self.terminal { 100 } else { 10_000 };
        self.said.elapsed() >= Duration::from_millis(pause)
    }

    fn print(&mut self, line: &str) {
        if !self.is_due() {
            return;
        }
        self.said = Instant::now();
        let note = if is_debug_build() { "  (debug build: --release is faster)" } else { "" };
        // A command does not fail because its progress cannot be shown.
        let _ = match self.terminal {
            // Wrapping is off meanwhile, or a long line could not be overwritten.
            true => write!(io::stderr(), "\r\x1b[K\x1b[?7l{line}{note}\x1b[?7h"),
            false => writeln!(io::stderr(), "{line}{note}"),
        };
    }

    pub(super) fn end(&self) {
        if self.terminal {
            let _ = write!(io::stderr(), "\r\x1b[K");
        }
    }
}

/// Omits the middle of a long phase, because its reason comes last.
fn shorten(phase: &str) -> String {
    let length = phase.chars().count();
    if length <= PHASE_CHARS {
        return phase.to_owned();
    }
    let start = phase.chars().take(PHASE_CHARS / 2 - 1);
    start.chain(['…']).chain(phase.chars().skip(length - PHASE_CHARS / 2)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_phase_keeps_its_reason() {
        let roll = "recovery: node 127 has not settled round 12 at table 20: at its height 278, the \
                    coin is missing";
        assert_eq!(shorten(roll), roll);
        let nodes = Vec::from_iter(0..128);
        assert_eq!(
            shorten(&format!("recovery: nodes {nodes:?} have no share of a dice key")),
            "recovery: nodes [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10\
             …3, 124, 125, 126, 127] have no share of a dice key"
        );
    }
}
