//! Starts and stops the processes of full nodes, light nodes and relays.

use bitcraps_protocol::block::Height;
use bitcraps_protocol::event::{Position, Record};
use bitcraps_protocol::identity::Epoch;
use bitcraps_protocol::journal::Entry;
use bitcraps_protocol::node::{
    CannotStart, LightNode, LightSetup, Node, Past, Relay, RelaySetup, Setup,
};

use super::{NodeKind, Step, World};
use crate::adversary::{Hostile, Part};
use crate::checks::Check;
use crate::config::Script;
use crate::disk::Crash;
use crate::plan;
use crate::process::Process;
use crate::queue::Queue as _;
use crate::recorder::Kind;

impl World {
    /// Repairs the disk of a node, and starts a process from its journal unless one is running.
    pub fn start(&mut self, place: usize) {
        let it = &mut self.places[place];
        (it.disk.full, it.disk.unreadable) = (false, false);
        if it.process.is_some() || it.gone {
            return;
        }
        it.life += 1;
        (it.height, it.synced_at) = (Height(0), self.now);
        (it.snapshot, it.client.receipts) = Default::default();
        let (life, kind) = (it.life, self.config.node_kind(place));
        let seed = self.seeds.fork(&format!("{place} {life}")).bytes32();
        let process = match kind {
            NodeKind::Full => self.new_full_node(place, seed),
            NodeKind::Light => Ok(self.new_light_node(place, seed)),
            NodeKind::Relay => Ok(self.new_relay(place, seed)),
        };
        match process {
            Ok(process) => self.places[place].process = Some(process),
            Err(reason) => return self.violate(Check::Recovery, place, reason.to_string()),
        }
        if life > 1 {
            self.count("restarted");
            match kind {
                NodeKind::Full => {}
                NodeKind::Light => self.count("light node restarted"),
                NodeKind::Relay => self.count("relay restarted"),
            }
        }
        self.note(Kind::Start, place, u64::from(life));
        if kind == NodeKind::Light {
            self.subscribe(place);
        }
        self.carry_out(place);
        self.queue.push(self.now, Step::WallClock { place: place as u32, life });
        if self.nodes_choose() && kind != NodeKind::Light {
            self.advertise(place);
        }
        for pair in self.network.pairs_of(place).to_vec() {
            self.dial(pair);
        }
    }

    fn new_full_node(&mut self, place: usize, seed: [u8; 32]) -> Result<Process, CannotStart> {
        // A driver syncs the journal when it opens it.
        self.lose_unsynced(place, Crash { kept_permille: 1_000, lied: 0 });
        let it = &mut self.places[place];
        let (begins, records) = it.disk.image().unwrap_or_else(|_| {
            // A driver refuses the journal. An operator then removes it and declares it lost.
            *self.counters.entry("damaged journal refused").or_default() += 1;
            it.disk.wipe();
            it.lost = true;
            self.checks.lost_journal(place);
            (Position(0), Vec::new())
        });
        let (life, local) = (it.life, it.clock.local(self.now));
        let journal_epoch = last_epoch(&records);
        let setup = || self.setup(place, seed, begins);
        let process = if self.roles.byzantine.contains(&place) {
            let nth = self.roles.byzantine.range(..place).count();
            let part = Part::of(&self.config, place, nth);
            let rng = self.seeds.fork(&format!("hostile {place} {life}"));
            let mut hostile = Hostile::new(part, setup, &self.simulation, rng, local, records)?;
            hostile.extend(&self.extensions);
            let victim = self.places.get(plan::first_honest(&self.roles));
            if let Some(victim) = victim.filter(|_| self.config.has_script(Script::StrandedRoll)) {
                hostile.strand_rolls_of(victim.keypair.peer(), self.owners.first_rules);
            }
            Process::Hostile(Box::new(hostile))
        } else {
            let mut node = Node::simulated(setup(), &self.simulation, local, records)?;
            node.begin_with_rules(self.owners.first_rules);
            node.set_dealer_removal(!self.config.has_script(Script::ManualRemoval));
            if self.config.offloading && self.jobs.draw_use() {
                node.enable_offloading();
            }
            Process::Honest(Box::new(node))
        };
        let height = process.node().map(|node| node.status().height).unwrap_or_default();
        self.places[place].height = height;
        self.places[place].overrides = false;
        let epoch = process.node().map_or(Epoch(0), |node| node.validators().1.epoch);
        if begins > Position(0) {
            self.count("restarted from a base");
        }
        let newest = self.owners.epoch();
        if life > 1 && self.is_sound(place) && epoch.0 + 2 <= newest.0 {
            self.count("restarted several epochs behind");
        }
        self.checks.restarted(place, height, begins > Position(0));
        // A sole validator can end an epoch while it starts, and has yet to write those records.
        // Conversely, a node ignores an incomplete snapshot of a later epoch.
        self.checks.began_in(place, epoch.min(journal_epoch));
        Ok(process)
    }

    /// Returns the setup of a full node whose journal is read from position `begins`.
    pub(super) fn setup(&self, place: usize, seed: [u8; 32], begins: Position) -> Setup {
        let it = &self.places[place];
        Setup {
            genesis: self.genesis.clone(),
            keypair: it.keypair.clone(),
            proof: it.proof,
            seed,
            config: self.settings.clone(),
            past: match (it.lost, it.overrides) {
                (false, false) => Past::Known,
                (false, true) => Past::Accepted,
                (true, false) => Past::Lost,
                (true, true) => Past::Overridden,
            },
            begins,
            keys: it.keys.clone(),
        }
    }

    fn new_light_node(&self, place: usize, seed: [u8; 32]) -> Process {
        let it = &self.places[place];
        let setup = LightSetup {
            mesh: self.settings.mesh.clone(),
            kept: it.client.kept.clone(),
            keys: it.keys.clone(),
            ..LightSetup::new(self.genesis.clone(), it.keypair.clone(), it.proof, seed)
        };
        let node = LightNode::simulated(setup, &self.simulation, it.clock.local(self.now));
        Process::Light(Box::new(node))
    }

    fn new_relay(&self, place: usize, seed: [u8; 32]) -> Process {
        let it = &self.places[place];
        let setup = RelaySetup {
            network: self.genesis.network(),
            work_bits: self.genesis.proof_of_work_bits,
            keypair: it.keypair.clone(),
            proof: it.proof,
            seed,
            mesh: self.settings.mesh.clone(),
        };
        Process::Relay(Box::new(Relay::simulated(
            setup,
            &self.simulation,
            it.clock.local(self.now),
        )))
    }

    /// Stops the process of a node. Its links go down.
    pub fn stop(&mut self, place: usize) {
        self.count_relayed_by(place);
        let it = &mut self.places[place];
        if it.process.take().is_none() {
            return;
        }
        it.commands.clear();
        it.client.submissions.clear();
        it.client.questions.clear();
        it.client.pushed = None;
        self.note(Kind::Stop, place, 0);
        for pair in self.network.pairs_of(place).to_vec() {
            self.disconnect(pair, Some(place));
        }
    }
}

/// Returns the epoch in which a journal ends.
fn last_epoch(records: &[Record]) -> Epoch {
    for record in records.iter().rev() {
        if let Ok(Entry::Ended(ended) | Entry::BaseInEpoch { ended, .. }) =
            Entry::from_bytes(&record.bytes)
        {
            return Epoch(ended.end.block.header.epoch.0 + 1);
        }
    }
    Epoch(0)
}
