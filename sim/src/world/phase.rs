//! A run's phase, the time of its first settled roll, and the faults that count from that roll.

use std::ops::Range;
use std::time::Duration;

use bitcraps_protocol::beacon::generation::{Generation, Stage};
use bitcraps_protocol::time::Time;
use serde::Serialize;

use super::{Task, World};
use crate::checks::Violation;
use crate::config::AFTER_TIMELINE_MS;

/// Simulated time for which the fault phase is extended to wait for the first roll.
const FIRST_ROLL_TIMEOUT: Duration = Duration::from_secs(600);

/// Simulated time between two checks for that roll.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The progress of a run.
#[derive(Debug, Default)]
pub(super) struct Phase {
    /// What the current step of the recovery lacks; `None` before the recovery.
    pub(super) recovery: Option<String>,
    first_roll: Option<FirstRoll>,
    /// Whether the fault phase is being extended until the first roll.
    awaits_first_roll: bool,
    pub(super) anchor: Option<Anchor>,
}

/// The times of the faults that count from the first roll. They are the last of the timed faults.
#[derive(Clone, Copy, Debug)]
pub(super) struct Anchor {
    /// The index of the first of them.
    pub(super) index: usize,
    /// The time from which they count.
    pub(super) origin: Time,
    /// The time until which the fault phase lasts for them.
    end: Time,
}

/// When a sound node first saw a roll settled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
#[doc(hidden)]
pub struct FirstRoll {
    /// The height of the block that settled it.
    pub height: u64,
    /// The simulated time, in microseconds.
    pub simulated_us: u64,
}

impl World {
    /// Runs for the configured length of the fault phase, and then until the faults that count from
    /// the first roll are over. If that roll does not come, the audit of faults reports it.
    pub(crate) fn run_timed_faults(&mut self) -> Result<(), Violation> {
        self.run_until(Time::from_micros(self.run_config.faulty_ms * 1_000))?;
        if self.decisions.after_first_roll().next().is_none() {
            return Ok(());
        }
        let deadline = self.now + FIRST_ROLL_TIMEOUT;
        self.phase.awaits_first_roll = true;
        while self.phase.first_roll.is_none() && self.now < deadline {
            self.run_until(self.now + POLL_INTERVAL)?;
        }
        self.phase.awaits_first_roll = false;
        match self.phase.anchor {
            Some(Anchor { end, .. }) if self.now < end => self.run_until(end),
            Some(_) | None => Ok(()),
        }
    }

    /// Returns the time until which timed faults can come, as far as that is known.
    pub(crate) fn faults_end(&self) -> Time {
        let configured = Time::from_micros(self.run_config.faulty_ms * 1_000);
        self.phase.anchor.map_or(configured, |anchor| anchor.end.max(configured))
    }

    pub(crate) fn is_in_tournament(&self) -> bool {
        self.nights.as_ref().is_some_and(|nights| !nights.is_over)
    }

    /// Returns the phase of the run, with what it waits for.
    #[doc(hidden)]
    pub fn phase(&self) -> String {
        let is_faulty = self.now <= self.faults_end();
        let wait = crate::workload::strategies::wait(self).or_else(|| self.dice_wait());
        match (&self.phase.recovery, wait) {
            (Some(missing), _) => format!("recovery: {missing}"),
            (None, Some(wait)) => wait,
            (None, None) if self.phase.awaits_first_roll => "waits for the first roll".to_owned(),
            (None, None) if self.is_in_tournament() => "tournament".to_owned(),
            (None, None) => if is_faulty { "faults" } else { "play" }.to_owned(),
        }
    }

    /// Returns when the first roll was settled.
    #[doc(hidden)]
    pub const fn first_roll(&self) -> Option<FirstRoll> {
        self.phase.first_roll
    }

    pub(super) fn note_settled(&mut self, node: usize) {
        if self.phase.first_roll.is_some() {
            return;
        }
        let (height, simulated_us) = (self.nodes[node].height.0, self.now.as_micros());
        self.phase.first_roll = Some(FirstRoll { height, simulated_us });
        for index in self.anchor_faults(self.now) {
            let at = Time::from_micros(self.timed[index].0);
            self.cluster.schedule(at, Task::Timed { index: index as u32 });
        }
    }

    /// Adds the faults that count from the first roll to the timed ones, unless that has been done.
    /// Returns the new indexes.
    pub(super) fn anchor_faults(&mut self, origin: Time) -> Range<usize> {
        let index = self.timed.len();
        let last_us = self.decisions.after_first_roll().map(|(after, _)| after).max();
        if let (None, Some(last_us)) = (self.phase.anchor, last_us) {
            let faults = self.decisions.after_first_roll();
            self.timed.extend(faults.map(|(after, it)| (origin.as_micros() + after, it.clone())));
            let end = origin + Duration::from_micros(last_us + AFTER_TIMELINE_MS * 1_000);
            self.phase.anchor = Some(Anchor { index, origin, end });
            // The views of stopped validators are skipped.
            self.checks.require_timeouts(Duration::ZERO);
        }
        index..self.timed.len()
    }

    /// Returns the dice key for which all rolls wait: it is being generated, or lacks attestations.
    pub(crate) fn awaited_key(&self) -> Option<&Generation> {
        let sound = (0..self.run_config.full_node_count()).filter(|node| self.is_sound(*node));
        let front = sound.filter_map(|node| self.node(node)).max_by_key(|it| it.header().height)?;
        let key = front.state().generation()?;
        (key.is_running() || key.is_active() && front.awaits_attestations()).then_some(key)
    }

    /// Describes the wait for that key.
    fn dice_wait(&self) -> Option<String> {
        let key = self.awaited_key()?;
        let members = key.members.len();
        let attestations = || format!("{}/{members} attestations", key.attested.len());
        let (received, until) = match key.stage {
            Stage::Dealing { until } => (format!("{}/{members} deals", key.deals.len()), until),
            Stage::Attesting { until } => (attestations(), until),
            Stage::Active | Stage::Exhausted => {
                return Some(format!("new dice key: {}, rolls wait for the rest", attestations()));
            }
        };
        Some(match key.stage.ends_at() {
            Some(_) => format!("dice key: {received}, waits 5 s for the rest"),
            None => format!("dice key: {received}, waits until height {until}"),
        })
    }
}
