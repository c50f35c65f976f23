//! An attack that the Byzantine validator repeats in every view, while the honest validators' links
//! are timely. The bounds follow from `docs/consensus.md`, Liveness, and `docs/timeouts.md`.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::cell::RefCell;
use core::time::Duration;

use super::{HOP, RECOVERY_TIMEOUT, TWIN, check_safety, forgery, network, play_faults};
use crate::block::{BlockHash, ValidatorIndex, View};
use crate::choices::{Choices, Decisions};
use crate::collections::{SortedMap, SortedSet};
use crate::consensus::cluster::{ConsensusCluster, validators};
use crate::consensus::{Message, Statement, ValidatorSet};

/// With the attacker's own three votes, these stay within its ten verified messages of a view.
const MAX_FORGERIES: u64 = 6;
/// The most bytes that choose one forgery.
const FORGERY_BYTES: usize = 10;
/// The attack lasts until each honest validator could have led this many final blocks.
const ROTATIONS: usize = 3;
/// The doublings that take the shortest timeout, 250 ms, to the longest, 30 s.
const DOUBLINGS: usize = 7;
/// Step 2, every view ends: after the longest timeout, and as long again for retransmissions.
const VIEW_TIMEOUT: Duration = Duration::from_secs(60);
/// The delays of the attacker's messages, where `None` drops them. Two are around the shortest timeout.
const DELAYS_MS: [Option<u64>; 6] = [None, Some(1), Some(30), Some(230), Some(260), Some(900)];

/// The messages of the attacker's node that are delayed alike.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Class {
    Notarize,
    Nullify,
    Finalize,
    Proposal,
    /// Statuses, requests and responses.
    Sync,
}

const CLASSES: [Class; 5] =
    [Class::Notarize, Class::Nullify, Class::Finalize, Class::Proposal, Class::Sync];

/// A class of messages that some validators get at another time, or never.
struct Rule {
    class: Class,
    /// One bit for each honest validator.
    victims: u64,
    delay: Option<Duration>,
}

struct Attack<'a> {
    cluster: ConsensusCluster<'a>,
    validators: ValidatorSet,
    /// The choices of each forgery. Its view and its block are relative to the newest ones.
    forgeries: Vec<Vec<u8>>,
    /// The view in which they were last sent.
    attacked: Option<View>,
    /// The view of each block that has been proposed since the links became timely.
    views: &'a RefCell<SortedMap<BlockHash, View>>,
}

/// Runs an attack from the start, or after the faults that the rest of the input chooses.
pub(super) fn run(bytes: &[u8]) {
    let mut choices = Choices::new(bytes);
    let n = choices.pick(&[4, 5]);
    let rules = Vec::from_iter((0..choices.below(4)).map(|_| Rule::choose(&mut choices, n)));
    let count = choices.below(MAX_FORGERIES + 1);
    let forgeries = (0..count).map(|_| choices.bytes(FORGERY_BYTES)).collect();
    let has_faults = choices.rarely(4);
    // Keeping a block from a leader can make its view fail, and so can a probation from earlier.
    let withholds = rules.iter().any(|rule| matches!(rule.class, Class::Proposal | Class::Sync));
    let may_frame = has_faults || withholds;

    let (choices, views) = (RefCell::new(choices), RefCell::new(SortedMap::new()));
    let twins: &[usize] = if has_faults { &[TWIN] } else { &[] };
    let mut cluster = network(n, twins);
    cluster.hostile.insert(TWIN);
    if has_faults {
        play_faults(&mut cluster, &choices, n, twins);
    }
    cluster.network = Box::new(|from, to, message, _| {
        if let Message::Proposal(proposal) = message {
            views.borrow_mut().insert(proposal.block.hash(), proposal.block.header.view);
        }
        // The twin has the slot after the last validator.
        let is_attacker = from == TWIN || from == n;
        let rule = rules.iter().find(|rule| is_attacker && rule.applies_to(message, to));
        rule.map_or(Some(HOP), |rule| rule.delay)
    });
    let mut attack =
        Attack { cluster, validators: validators(n), forgeries, attacked: None, views: &views };
    // Step 1: the honest validators meet in a view. The bounds hold from then on.
    if has_faults {
        attack.await_all_validators();
    }
    attack.bound_failed_views(may_frame);
    attack.await_all_validators();
}

impl Attack<'_> {
    /// Runs for one hop, after sending the forgeries if a view has begun.
    fn hop(&mut self) {
        let view = self.cluster.greatest_view();
        if self.attacked.replace(view) != Some(view) {
            for bytes in &self.forgeries {
                let choices = &mut Choices::new(bytes);
                if let Some((to, message)) = forgery(&self.cluster, choices, self.validators.len())
                {
                    self.cluster.hear(TWIN, to, message);
                }
            }
        }
        self.cluster.run(HOP);
    }

    /// Runs until every honest validator has two more final blocks than any has now.
    fn await_all_validators(&mut self) {
        let (height, end) = (self.cluster.greatest_height(), self.cluster.now + RECOVERY_TIMEOUT);
        while self.cluster.least_height(&[TWIN]) <= height + 1 && self.cluster.now < end {
            self.hop();
        }
        check_safety(&self.cluster, &[TWIN]);
        assert!(self.cluster.now < end, "under attack, a validator stays at height {height}");
    }

    /// Runs for some rotations, and checks which views of honest leaders fail.
    fn bound_failed_views(&mut self, may_frame: bool) {
        let (n, f) = (self.validators.len(), self.validators.faults());
        // L5 ends every probation within n views. The timeout doubles for every f + 1 views but the
        // last (step 5), and one of the next f + 1 leaders is honest (steps 4 and 6). The finalization
        // of its block arrives in the view after.
        let max_failed = (n + (DOUBLINGS + 1) * (f + 1) + 2) as u64;
        let start = self.cluster.greatest_view();
        let (mut view, mut entered_at) = (start, self.cluster.now);
        let mut finalized = SortedSet::new();
        while finalized.len() < ROTATIONS * (n - 1) {
            self.hop();
            if self.cluster.greatest_view() == view {
                let length = self.cluster.now.since(entered_at);
                assert!(length <= VIEW_TIMEOUT, "under attack, view {view} does not end");
                continue;
            }
            (view, entered_at) = (self.cluster.greatest_view(), self.cluster.now);
            finalized = self.final_honest_views().split_off(&start.next());
            let last = finalized.last().copied().unwrap_or(start);
            assert!(
                view.0.saturating_sub(last.0) <= max_failed,
                "under attack, no honest leader's block is final from view {} to {view}",
                last.next()
            );
            // Otherwise an honest leader's view takes at most seven hops, so nobody times out (step 6).
            if !may_frame {
                let mut honest = (start.0 + 1..last.0).map(View).filter(|led| self.is_honest(*led));
                let failed = honest.find(|led| !finalized.contains(led));
                assert_eq!(failed, None, "hostile votes alone make an honest leader's view fail");
            }
        }
    }

    /// Returns the views of honest leaders whose block is final at an honest validator.
    fn final_honest_views(&self) -> SortedSet<View> {
        let chains = &self.cluster.decided[TWIN + 1..self.validators.len()];
        let longest = chains.iter().max_by_key(|chain| chain.len()).expect("some are honest");
        let views = self.views.borrow();
        let views = longest.values().filter_map(|hash| views.get(hash).copied());
        views.filter(|view| self.is_honest(*view)).collect()
    }

    fn is_honest(&self, view: View) -> bool {
        self.validators.leader(view) != ValidatorIndex(TWIN as u16)
    }
}

impl Rule {
    fn choose(choices: &mut Choices<'_>, n: usize) -> Self {
        Self {
            class: choices.pick(&CLASSES),
            victims: choices.below(1 << (n - 1)) << 1,
            delay: choices.pick(&DELAYS_MS).map(Duration::from_millis),
        }
    }

    fn applies_to(&self, message: &Message, to: usize) -> bool {
        let class = if let Message::Vote(vote) = message {
            match vote.statement {
                Statement::Notarize { .. } => Class::Notarize,
                Statement::Nullify { .. } => Class::Nullify,
                Statement::Finalize { .. } => Class::Finalize,
            }
        } else if matches!(message, Message::Proposal(_)) {
            Class::Proposal
        } else {
            Class::Sync
        };
        class == self.class && self.victims >> to & 1 == 1
    }
}

/// Inputs that withhold each class of message, and that send each kind of vote to some validators.
pub(super) fn seeds() -> Vec<Vec<u8>> {
    let withheld = (0..CLASSES.len() as u64).map(|class| {
        let mut decisions = Decisions::default();
        decisions.put(0, 2).put(1, 4).put(class, 5).put(1, 8).put(0, 6);
        decisions.into_bytes()
    });
    let forged = (0..3).flat_map(|kind| [1, 3].map(|receivers| forging_seed(kind, receivers)));
    withheld.chain(forged).collect()
}

/// The first honest validators get a vote of this kind for the next view, and for an unknown block.
fn forging_seed(kind: u64, receivers: u64) -> Vec<u8> {
    let mut decisions = Decisions::default();
    decisions.put(0, 2).put(0, 4).put(receivers, MAX_FORGERIES + 1);
    for to in 0..receivers {
        decisions.put(6, FORGERY_BYTES as u64 + 1);
        decisions.put(to, 3).put(1, 6).put(0, 4).put(0, 4).put(kind, 3).put(2, 4);
    }
    decisions.into_bytes()
}
