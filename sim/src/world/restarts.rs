//! Trial restarts: a second node is built from the journal of a running one, compared with it, and
//! dropped.
//!
//! A real crash shows that something was not journalled only if the node then needs it, which is rare.
//! A trial shows it at once, and does not change the run.

use bitcraps_protocol::block::BlockHash;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::consensus::{Statement, Vote};
use bitcraps_protocol::event::Record;
use bitcraps_protocol::journal::Entry;
use bitcraps_protocol::keyring::NetworkKey;
use bitcraps_protocol::node::Node;
use bitcraps_protocol::simulation::{Coverage, Simulation};

use super::World;
use crate::checks::Check;

/// The occurrences of each milestone in a run that are followed by a trial.
const TRIED: [u32; 4] = [1, 3, 12, 64];

/// Longest journal that is replayed in a trial.
const MOST_RECORDS: usize = 1_500;

/// Number of records in which the blocks of the last views are looked for.
const RECENT_RECORDS: usize = 40;

/// A change of a node's state that its journal must reflect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Milestone {
    Nullification,
    Finalization,
    Checkpoint,
    CheckpointWhileBarred,
    FetchedSnapshot,
    EpochEnd,
    NetworkKey,
}

/// Decides which milestones are followed by a trial.
#[derive(Debug, Default)]
pub(super) struct Trials {
    counts: SortedMap<Milestone, u32>,
    due: Option<usize>,
}

impl Trials {
    /// Counts a milestone of `node`.
    pub(super) fn note(&mut self, node: usize, milestone: Milestone) {
        let count = self.counts.entry(milestone).or_default();
        *count += 1;
        if TRIED.contains(count) {
            self.due = Some(node);
        }
    }
}

impl World {
    /// Runs a trial if one is due at this node, all of whose actions have been executed.
    pub(super) fn try_restart(&mut self, node: usize) {
        if self.trials.due.take_if(|due| *due == node).is_none()
            || self.roles.byzantine.contains(&node)
        {
            return;
        }
        let it = &self.nodes[node];
        let (Some(running), Ok((begins, records))) = (self.node(node), it.disk.image()) else {
            return;
        };
        if records.len() > MOST_RECORDS {
            return;
        }
        let simulation = Simulation { coverage: Coverage::default(), ..self.simulation.clone() };
        let (setup, now) = (self.setup(node, [0; 32], begins), it.clock.local(self.now));
        let lost_block = lost_block(running, &it.disk.records, &records);
        let problem = match Node::simulated(setup, &simulation, now, records) {
            Ok(restarted) => forgotten(running, &restarted).or(lost_block),
            Err(reason) => Some(format!("fail: {reason}")),
        };
        self.count("trial restart");
        if let Some(problem) = problem {
            self.violate(Check::Recovery, node, format!("a restart would {problem}"));
        }
    }
}

/// Describes what `restarted` has lost of the state that `running` has to journal.
fn forgotten(running: &Node, restarted: &Node) -> Option<String> {
    let ((validators, context), epoch) = (running.validators(), restarted.validators().1.epoch);
    let (height, restored) = (running.header().height, restarted.header().height);
    if epoch < context.epoch || restored < height {
        return Some(format!("go back from height {height} to {restored}, in epoch {}", epoch.0));
    }
    if restored == height && restarted.state().root() != running.state().root() {
        return Some(format!("change the state at height {height}"));
    }
    let key = |node: &Node| node.network_key().map(NetworkKey::version);
    if key(restarted) < key(running) {
        return Some("lose the newest network key".to_owned());
    }
    let own = validators.index(&running.address().peer).filter(|_| epoch == context.epoch)?;
    if running.status().abstains.is_some() {
        let votes = restarted.status().abstains.is_none();
        return votes.then(|| "let a validator vote that has lost its journal".to_owned());
    }
    let (before, after) = (running.progress(), restarted.progress());
    // J6: a restored validator drops a certificate whose blocks it lacks, and leaves its view.
    let may_drop_view = || restarted.waiting_for().starts_with("this validator was restored");
    if after.view < before.view && !may_drop_view() {
        return Some(format!("go back from view {} to {}", before.view, after.view));
    }
    let kinds = [(&before.notarize, &after.notarize), (&before.nullify, &after.nullify)];
    let is_lost =
        kinds.iter().any(|(before, after)| before.contains(&own) && !after.contains(&own));
    (after.view == before.view && is_lost).then(|| format!("forget a vote in view {}", after.view))
}

/// Describes a block above the final one that `node` has voted for in the `whole` journal, and that
/// the `replayed` part lacks (rule S5).
fn lost_block(node: &Node, whole: &[Record], replayed: &[Record]) -> Option<String> {
    let newest = |records: &[Record]| -> Vec<Entry> {
        let records = records.iter().rev().take(RECENT_RECORDS);
        records.filter_map(|record| Entry::from_bytes(&record.bytes).ok()).collect()
    };
    let blocks = |entries: Vec<Entry>| {
        entries.into_iter().filter_map(|it| if let Entry::Block(it) = it { Some(it) } else { None })
    };
    let (entries, tip) = (newest(whole), node.header());
    let is_voted = |hash: BlockHash| {
        entries.iter().any(|entry| {
            matches!(entry, Entry::Vote(Vote { statement: Statement::Notarize { block, .. }, .. }) if *block == hash)
        })
    };
    let stored: Vec<_> = blocks(newest(replayed)).map(|block| block.hash()).collect();
    let epoch = node.validators().1.epoch;
    let lost = blocks(entries.clone()).find(|block| {
        (block.header.parent.hash, block.header.epoch) == (tip.hash(), epoch)
            && block.header.view.0 + 2 >= node.current_view().0
            && is_voted(block.hash())
            && !stored.contains(&block.hash())
    })?;
    Some(format!("lose the block of view {} that it has voted for", lost.header.view))
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::time::Time;

    use super::*;
    use crate::config::RunConfig;
    use crate::extension::Extensions;
    use bitcraps_protocol::cluster::Crash;

    #[test]
    fn a_journal_without_its_newest_records_fails_the_trial() {
        let mut world = World::create(RunConfig::dealt(), None, Extensions::default());
        assert_eq!(world.run_until(Time::from_micros(1_000_000)), Ok(()));
        assert!(world.counters["trial restart"] >= 3);
        world.nodes[1].disk.crash(Crash { kept_permille: 0, lied: 12 });
        world.trials.due = Some(1);
        world.try_restart(1);
        let violation = world.checks.violation().expect("blocks are missing");
        assert!(violation.message.starts_with("a restart would go back"), "{violation}");
    }
}
