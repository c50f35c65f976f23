//! Observes a run with branches, for its checks and for the figures and events of its report.

use bitcraps_protocol::block::View;
use bitcraps_protocol::chain::{Body, Operation, TableId};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::consensus::{Certificate, Decided};
use bitcraps_protocol::event::{Notice, Record};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::journal::Entry;

use super::is_jump;
use crate::checks::{Branches, Check, Violation};
use crate::world::World;

/// The facts of the whole run that the script needs.
#[derive(Debug, Default)]
pub(in crate::world) struct History {
    pub(super) branches: Branches,
    has_begun: bool,
    /// The peers that each process, by node and life, was linked to before it had any block.
    pub(super) early_links: SortedSet<((usize, u32), PeerId)>,
    /// The highest view that each node has reached with its present disk.
    pub(super) views: SortedMap<usize, View>,
    /// The highest view of all branches.
    pub(super) highest_view: View,
    rolls: SortedSet<(TableId, View)>,
    nullified: SortedSet<View>,
}

impl World {
    /// Whether validators may have gone back in time, so that the ordinary checks have ended.
    pub(crate) const fn has_branches(&self) -> bool {
        self.history.has_begun
    }

    /// Ends the checks that assume one chain.
    pub(crate) fn begin_branches(&mut self) {
        self.history.has_begun = true;
        self.checks.end();
    }

    /// Lets the oracle execute a running node's branch, and requires that nobody is wrongly marked.
    pub(crate) fn check_branch_of(&self, index: usize) -> Result<(), Violation> {
        let node = self.node(index).expect("the node runs");
        let oracle = self.checks.oracle().renewed(&self.genesis);
        let peer_of = |index| self.address(index).peer;
        let verdict =
            self.history.branches.check_state(oracle, node.header(), node.state(), peer_of);
        verdict.map_err(|(check, message)| self.failure(check, Some(index), message))
    }

    /// Adds an event of the script to the report and the page.
    pub(super) fn log(&mut self, node: Option<usize>, description: String) {
        self.diagnosis.script_event(self.now, node, description);
    }

    /// Adds a record that a node writes to the history.
    pub(in crate::world) fn note_record(&mut self, node: usize, record: &Record) {
        if !self.run_config.goes_back_in_time() {
            return;
        }
        let counts = self.has_branches();
        match Entry::from_bytes(&record.bytes) {
            Ok(Entry::Decided(decided)) => self.note_block(node, decided),
            Ok(Entry::Vote(vote)) => {
                self.note_view(node, vote.view());
                let is_new = self.history.branches.add_vote(node, vote);
                self.checks.tally.votes += u64::from(is_new && counts);
            }
            Ok(Entry::Certificate(Certificate::Nullification(it, _))) => {
                let is_new = self.history.nullified.insert(it.view);
                self.checks.tally.nullified += u64::from(is_new && counts);
            }
            Ok(_) | Err(_) => {}
        }
    }

    fn note_block(&mut self, node: usize, decided: Decided) {
        let header = decided.block.header;
        if self.has_branches() && !self.history.branches.has(header.hash()) {
            self.recorder.newest_height(self.now, header.height.0);
            self.diagnosis.newest_view(header.view);
            if is_jump(header.parent.view, header.view) {
                let text = format!(
                    "The chain jumps from view {} to {}, with block {} of height {}",
                    header.parent.view,
                    header.view,
                    header.hash().short(),
                    header.height
                );
                self.log(None, text);
            }
            let body = Body::decode(&decided.block.body);
            for signed in body.iter().flat_map(|body| body.transactions.iter()) {
                if let Ok(Operation::Bet { bet, .. }) = signed.read().map(|it| it.operation) {
                    *self.checks.tally.bets.entry(bet.to_string()).or_default() += 1;
                }
            }
        }
        if let Err((check, message)) = self.history.branches.add(self.now, decided) {
            self.violate(check, node, message);
        }
    }

    fn note_view(&mut self, node: usize, view: View) {
        let known = self.history.views.entry(node).or_default();
        *known = view.max(*known);
        self.history.highest_view = view.max(self.history.highest_view);
    }

    /// Adds a node's notice to the history.
    pub(in crate::world) fn note_in_history(&mut self, node: usize, notice: &Notice) {
        if !self.run_config.goes_back_in_time() {
            return;
        }
        if let Notice::Entered { view } | Notice::Finalized { view, .. } = *notice {
            self.note_view(node, view);
        } else if let Notice::Rolled { table, view, dice, .. } = *notice
            && self.history.rolls.insert((table, view))
            && self.has_branches()
        {
            self.checks.tally.count_roll(dice);
        }
    }

    /// Checks and counts a notice of this phase, in which all nodes are honest.
    pub(in crate::world) fn note_on_branch(&mut self, index: usize, notice: &Notice) {
        self.stopwatch.notified(self.now, index, notice);
        let tally = &mut self.checks.tally;
        tally.view = tally.view.max(self.history.highest_view.0);
        if let Notice::Finalized { height, transactions, .. } = notice {
            tally.height = tally.height.max(height.0);
            tally.transactions += u64::from(*transactions);
        } else if let Notice::PeerUp { peer, .. } = notice {
            let it = &self.nodes[index];
            let view =
                self.node(index).map(|node| (node.validators().1.epoch.0, node.current_view().0));
            if it.height.0 == 0 && view.is_none_or(|view| view == (0, 1)) {
                self.history.early_links.insert(((index, it.life), *peer));
            }
        } else if let Notice::Misbehaved { peer, fault, .. } = notice {
            let culprit = peer.and_then(|peer| self.node_of_peer(&peer));
            let culprit = culprit.map_or("a peer".to_owned(), |it| format!("honest node {it}"));
            self.violate(Check::Blame, index, format!("{culprit} is blamed for {fault:?}"));
        }
    }
}
