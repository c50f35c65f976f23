//! Events on their way to the machines, and the loop in which these answer one another.

use crate::beacon;
use crate::consensus;
use crate::event::{Event, RecordKey};
use crate::journal::Entry;
use crate::mesh::{self, direct};
use crate::node::{Node, mesh_input};
use crate::time::{BlockTime, Time};

impl Node {
    /// Gives an event to the machines that it concerns.
    pub(crate) fn route(&mut self, event: Event) {
        match event {
            Event::Persisted { position } => {
                self.consensus.handle(self.now, consensus::Input::Persisted(position));
            }
            Event::Loaded { key: RecordKey::Block(height), bytes } => {
                let entry = bytes.and_then(|bytes| Entry::from_bytes(&bytes).ok());
                let decided = match entry {
                    Some(Entry::Decided(decided)) => Some(decided),
                    Some(_) | None => None,
                };
                self.consensus.handle(self.now, consensus::Input::Loaded { height, decided });
            }
            Event::WallClock { unix_ms } => {
                self.chat.wall_clock(unix_ms);
                self.tell_direct(direct::Input::WallClock { unix_ms });
                self.set_clock(BlockTime(unix_ms));
            }
            Event::SnapshotWanted => self.snapshots.want(),
            Event::Tick => {
                self.mesh.handle(self.now, mesh::Input::Tick);
                self.consensus.handle(self.now, consensus::Input::Tick);
                self.tell_beacons(beacon::Input::Tick);
                self.tell_direct(direct::Input::Tick);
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

    /// Runs the machines until none has anything left to say.
    pub(crate) fn settle_down(&mut self) {
        self.estimate_clock();
        self.work_on_key();
        loop {
            self.drain();
            if self.to_follow {
                self.follow_keys();
            }
            if self.tick_what_is_due() {
                continue;
            }
            if self.to_follow {
                self.follow_rolls();
            }
            self.follow_snapshots();
            self.tend_circuits();
            self.offer();
            // The machines may just have learned that no neighbour has the state any more.
            let fetches = self.snapshots.deadline().is_some_and(|it| it <= self.now);
            let demand = self.measure_demand();
            let evicted = self.chain.evict_excess();
            if demand == self.demand && !fetches && evicted.is_empty() {
                break;
            }
            self.report_evicted(evicted);
            self.demand = demand;
            self.consensus.handle(self.now, consensus::Input::Demand(demand));
        }
        self.due = self.find_due();
        let now = self.now;
        assert!(self.deadline().is_none_or(|deadline| deadline > now), "deadlines lie ahead");
    }

    /// Takes what the machines put out, until they have nothing left.
    pub(crate) fn drain(&mut self) {
        loop {
            if let Some(output) = self.consensus.poll() {
                self.on_consensus(output);
            } else if let Some((key, output)) = self.poll_beacons() {
                self.on_beacon(key, output);
            } else if let Some(output) = self.direct.poll() {
                self.on_direct(output);
            } else if let Some(output) = self.mesh.poll() {
                // The last message has been dealt with: whoever found it valid has relayed it.
                self.gossip = None;
                self.on_mesh(output);
            } else {
                return;
            }
        }
    }

    /// Gives frames of the mesh to the driver. Returns whether the mesh had nothing else to say.
    pub(crate) fn pass_frames_on(&mut self) -> bool {
        while let Some(output) = self.mesh.poll() {
            let is_frame = matches!(output, mesh::Output::Send { .. });
            self.on_mesh(output);
            if !is_frame {
                return false;
            }
        }
        true
    }

    /// Ticks every machine whose deadline has passed: an event that comes late reaches only one of
    /// them. Returns whether there was one.
    fn tick_what_is_due(&mut self) -> bool {
        let now = self.now;
        let is_due = |deadline: Option<Time>| deadline.is_some_and(|deadline| deadline <= now);
        let due = (
            is_due(self.mesh.deadline()),
            is_due(self.consensus.deadline()),
            is_due(self.beacons_deadline()),
            is_due(self.direct.deadline()),
        );
        if due.0 {
            self.mesh.handle(now, mesh::Input::Tick);
        }
        if due.1 {
            self.consensus.handle(now, consensus::Input::Tick);
        }
        if due.2 {
            self.tell_beacons(beacon::Input::Tick);
        }
        if due.3 {
            self.tell_direct(direct::Input::Tick);
        }
        due.0 || due.1 || due.2 || due.3
    }
}
