//! Routes driver events to the components, and runs these until they are idle.

use super::Full;
use crate::consensus;
use crate::diagnostic::Diagnostic;
use crate::event::{Event, RecordKey};
use crate::journal::Entry;
use crate::light::is_page_endpoint;
use crate::mesh::{self, direct};
use crate::node::common::mesh_io::mesh_input;
use crate::time::{BlockTime, Time, earliest};

/// The components to tick.
#[derive(Clone, Copy)]
struct Due {
    mesh: bool,
    consensus: bool,
    beacons: bool,
    messenger: bool,
}

impl Due {
    const ALL: Self = Self { mesh: true, consensus: true, beacons: true, messenger: true };

    const fn any(self) -> bool {
        self.mesh || self.consensus || self.beacons || self.messenger
    }
}

impl Full {
    pub(super) fn route(&mut self, event: Event) {
        match event {
            Event::Persisted { position } => {
                self.sync.writer().on_synced();
                self.consensus.handle(self.now, consensus::Input::Persisted(position));
            }
            Event::Loaded { key: RecordKey::Block(height), bytes } => {
                let entry = bytes.and_then(|bytes| Entry::from_bytes(&bytes).ok());
                let decided = match entry {
                    Some(Entry::Decided(decided)) => Some(decided),
                    Some(_) | None => None,
                };
                if decided.is_none() {
                    self.sync.on_missing_block(height);
                }
                self.gather_leaves(height, decided.as_ref());
                self.serve_deferred_queries(height, decided.as_ref());
                self.consensus.handle(self.now, consensus::Input::Loaded { height, decided });
            }
            Event::WallClock { unix_ms } => {
                self.messenger.handle(self.now, direct::Input::WallClock { unix_ms });
                self.clock.use_driver();
                self.consensus.handle(self.now, consensus::Input::WallClock(BlockTime(unix_ms)));
            }
            Event::Ran(result) => self.finish_job(result),
            Event::SnapshotWanted => self.sync.request_snapshot(),
            // `run_until_idle` handles any other expired deadlines.
            Event::Tick if self.step_deadline().is_some() => self.take_step(),
            Event::Tick => self.tick(Due::ALL),
            Event::Reachable { endpoint } if is_page_endpoint(&endpoint) => {
                self.add_page_endpoint(endpoint.clone());
                // Neighbours put it into their tickets.
                self.mesh.handle(self.now, mesh::Input::Reachable { endpoint });
            }
            Event::LinkUp { .. }
            | Event::LinkDown { .. }
            | Event::Received { .. }
            | Event::Sent { .. }
            | Event::Discovered { .. }
            | Event::Reachable { .. }
            | Event::DialFailed { .. } => {
                if let Some(input) = mesh_input(event) {
                    self.mesh.handle(self.now, input);
                }
            }
        }
    }

    /// Runs the components until none has output or an expired deadline.
    pub(crate) fn run_until_idle(&mut self) {
        let now = self.now;
        let is_due = |deadline: Option<Time>| deadline.is_some_and(|deadline| deadline <= now);
        let finalized = self.consensus.finalized().time;
        if self.clock.advance_to(now, finalized) {
            self.consensus.handle(now, consensus::Input::WallClock(finalized));
        }
        self.step_key_generation();
        loop {
            self.drain();
            self.update_beacons();
            // A late event reaches only one component, but other deadlines may have passed too.
            let due = Due {
                mesh: is_due(self.mesh.deadline()),
                consensus: is_due(self.consensus.deadline()),
                beacons: is_due(self.dice.beacon_deadline()),
                messenger: is_due(self.messenger.deadline()),
            };
            if due.any() {
                self.tick(due);
                continue;
            }
            if self.serve_subscribers() || self.update_directory() {
                continue;
            }
            self.update_rolls();
            self.update_snapshots();
            self.update_circuits();
            self.reoffer_pending();
            // The download may just have lost its last source, or a block become final.
            let is_sync_due = is_due(self.sync.deadline()) || self.sync.has_news(now);
            let is_changed = self.proposer.measure(
                (now, self.wall_clock()),
                &self.consensus,
                &mut self.chain,
                |chain, tip| self.dice.has_coin_to_record(chain, tip),
            );
            let evicted = self.chain.evict_excess();
            if !is_changed && !is_sync_due && evicted.is_empty() {
                if self.take_overdue_step() || self.withdraw_invalid() || self.remind_leader() {
                    continue;
                }
                break;
            }
            let demand = self.proposer.demand(&self.consensus);
            self.report_evicted(evicted);
            self.consensus.handle(now, demand);
        }
        let deadlines = [
            self.step_deadline(),
            self.consensus.deadline(),
            self.dice.deadline(),
            self.offer_deadline(),
            self.reminder().map(|(at, _)| at),
            self.pending.withdraw_at(),
            self.proposer.deadline(),
            self.sync.deadline(),
            self.messenger.deadline(),
            self.circuits.deadline(self.privacy.has_strangers()),
        ];
        self.clock.set_alarm(earliest(deadlines));
        assert!(!is_due(self.deadline()), "the next deadline is in the future");
    }

    /// Routes the components' outputs until there are none left.
    pub(super) fn drain(&mut self) {
        let now = self.now;
        loop {
            if let Some(absences) = self.consensus.take_absences() {
                self.chain.set_absences(absences);
            } else if let Some(finding) = self.consensus.poll_finding() {
                self.actions.diagnostics_mut().push(Diagnostic::of(finding));
            } else if let Some(output) = self.consensus.poll() {
                self.on_consensus(output);
            } else if let Some((key, output)) = self.dice.poll() {
                self.on_beacon(key, output);
            } else if let Some(output) = self
                .messenger
                .poll(now, || self.clock.agreed_time(now, &self.consensus, &self.chain))
            {
                self.on_messenger(output);
            } else if let Some(output) = self.mesh.poll() {
                self.on_mesh(output);
            } else {
                return;
            }
        }
    }

    /// Passes the mesh's frames to the driver. Returns `false` after an output that may concern
    /// other components.
    pub(super) fn flush_frames(&mut self) -> bool {
        while let Some(output) = self.mesh.poll() {
            let causes_work = !matches!(output, mesh::Output::Send { .. });
            #[cfg(feature = "simulation")]
            let causes_work = causes_work && !self.is_held(&output);
            self.on_mesh(output);
            if causes_work {
                return false;
            }
        }
        true
    }

    /// Ticks the selected components.
    fn tick(&mut self, Due { mesh, consensus, beacons, messenger }: Due) {
        if mesh {
            self.mesh.handle(self.now, mesh::Input::Tick);
        }
        if consensus {
            self.consensus.handle(self.now, consensus::Input::Tick);
        }
        if beacons {
            self.dice.handle(self.now, crate::beacon::Input::Tick);
        }
        if messenger {
            self.messenger.handle(self.now, direct::Input::Tick);
        }
    }
}
