//! One machine of a network: its identity, and what its nodes have reported.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::time::Duration;

use crate::block::Milestone;
use crate::chain::TransactionId;
use crate::cluster::Machine;
use crate::collections::SortedMap;
use crate::diagnostic::Diagnostic;
use crate::event::{CommandError, CommandId, Job, Notice};
use crate::identity::{Keypair, ProofOfWork};
use crate::light::{Proven, Query, QueryError, RequestId};
use crate::node::{AnyNode, JournalState};
use crate::self_check::{Checked, SelfCheckSchedule};

/// The fewest events between two self-checks. A prime, so that it keeps step with no cycle.
const SELF_CHECK_INTERVAL: u64 = 11;

/// A machine that runs a full node, a relay, a light node or nothing.
#[derive(Debug)]
pub struct Host {
    /// Its process and its storage, to which the host dereferences.
    pub machine: Machine<AnyNode>,
    /// The node's key pair.
    pub keypair: Keypair,
    /// The seed of a full node or relay.
    pub seed: [u8; 32],
    /// The notices that no other field has, across restarts.
    pub notices: Vec<Notice>,
    /// The diagnostics that the test has not taken yet.
    pub diagnostics: Vec<Diagnostic>,
    /// The jobs that the test has not taken yet.
    pub jobs: VecDeque<Job>,
    /// The updates of a light node's subscription that the test has not taken yet.
    pub pushed: Vec<(Query, Proven)>,
    /// How long its disk takes to sync a record that is written from now on.
    pub sync_time: Duration,
    pub(crate) proof: ProofOfWork,
    /// The transaction of each accepted command.
    pub(crate) accepted: SortedMap<CommandId, TransactionId>,
    /// The results of a light node's queries.
    pub(crate) answers: SortedMap<RequestId, Result<Proven, QueryError>>,
    pub(crate) journal_state: JournalState,
    pub(crate) milestone: Option<Milestone>,
    pub(super) self_checks: SelfCheckSchedule,
}

crate::cluster_host!(Host, AnyNode);

impl Host {
    pub(super) fn new(index: usize, work_bits: u8) -> Self {
        let keypair = crate::testing::keypair(index);
        Self {
            proof: ProofOfWork::mine(keypair.peer(), work_bits),
            keypair,
            seed: [index as u8; 32],
            machine: Machine::default(),
            notices: Vec::new(),
            diagnostics: Vec::new(),
            jobs: VecDeque::new(),
            pushed: Vec::new(),
            sync_time: Duration::from_millis(1),
            accepted: SortedMap::new(),
            answers: SortedMap::new(),
            journal_state: JournalState::Known,
            milestone: None,
            self_checks: SelfCheckSchedule::new(SELF_CHECK_INTERVAL),
        }
    }

    /// Runs the self-check of its node, if it has one.
    pub(crate) fn self_check(&self) -> Checked {
        self.process.as_ref().map_or(Ok(()), |process| process.self_check())
    }

    /// The first result of a command, if it has one. An accepted command gives its id.
    pub fn first_result(&self, id: CommandId) -> Option<Result<CommandId, CommandError>> {
        if self.accepted.contains_key(&id) {
            return Some(Ok(id));
        }
        self.notices.iter().find_map(|notice| match notice {
            Notice::Failed { id: of, error, .. } | Notice::InDoubt { id: of, error, .. } => {
                (*of == id).then(|| Err(error.clone()))
            }
            _ => None,
        })
    }

    /// The transactions that have been reported as in doubt.
    pub fn doubts(&self) -> Vec<TransactionId> {
        let doubts = self.notices.iter().filter_map(|notice| match notice {
            Notice::InDoubt { transaction, .. } => Some(*transaction),
            _ => None,
        });
        doubts.collect()
    }

    /// Files a notice for the test.
    pub(super) fn note(&mut self, notice: Notice) {
        match notice {
            Notice::Accepted { id, transaction } => drop(self.accepted.insert(id, transaction)),
            Notice::Answered { request, result } => drop(self.answers.insert(request, result)),
            Notice::Pushed { query, proven } => {
                // An entry replaces the key's earlier one.
                self.pushed.retain(|(old, _)| *old != query || !matches!(old, Query::Entry(_)));
                self.pushed.push((query, proven));
            }
            Notice::Diagnosed(diagnostic) => self.diagnostics.push(diagnostic),
            other => self.notices.push(other),
        }
    }
}
