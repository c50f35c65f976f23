//! The leader's policy: when a block is needed, and how large it may be. Also tracks this node's
//! failures to build a valid block.

use alloc::format;
use alloc::string::String;
use core::ops::Range;
use core::time::Duration;

use crate::beacon::generation::Generation;
use crate::block::{BlockHash, Header, Height, View};
use crate::chain::rules::Features;
use crate::chain::{BlockError, Body, Chain};
use crate::consensus::{Consensus, Demand, Input};
use crate::time::{BlockTime, Time};
use crate::wire::Hash;
use crate::wire::limits::{BODY_GROWN_BYTES, BODY_TARGET_BYTES};

/// The longest wait before demand is measured again. Later deadlines could overflow.
const MAX_WAIT: Duration = Duration::from_secs(3600);

/// The body sizes that indicate moderate load: about 8 to 240 transfers. Below that, waiting would
/// collect little; above it, a block's fixed cost no longer matters.
const MODERATE_BYTES: Range<usize> = 1024..BODY_TARGET_BYTES / 2;

#[derive(Clone, Debug)]
pub(super) struct Proposer {
    /// The hash of a body without content.
    empty_body: Hash,
    tip: Option<Tip>,
    demand: Demand,
    /// When the passage of time alone may next change the demand.
    deadline: Option<Time>,
    failures: u64,
    last_failure: Option<String>,
}

/// The properties of the executed block on which the next one builds.
#[derive(Clone, Copy, Debug)]
struct Tip {
    hash: BlockHash,
    /// The size of its body; 0 if it was finalized before it became the tip.
    bytes: usize,
    has_content: bool,
    /// The height that must be finalized for all content up to this block to be final.
    content_until: Height,
    /// The lead of this validator's clock, if its vote for the block shows one.
    clock_lead_ms: Option<u64>,
}

impl Proposer {
    pub(super) fn new() -> Self {
        let (coins, key_generation, transactions, rolls) = Default::default();
        let empty = Body { coins, key_generation, transactions, rolls };
        Self {
            empty_body: Header::body_hash(&empty.encode()),
            tip: None,
            demand: Demand::default(),
            deadline: None,
            failures: 0,
            last_failure: None,
        }
    }

    /// Measures the demand for a block on the tip, at agreed time `clock`. Returns whether
    /// consensus has to be given the [result](Self::demand).
    pub(super) fn measure(
        &mut self,
        (now, clock): (Time, BlockTime),
        consensus: &Consensus,
        chain: &mut Chain,
        has_coin_to_record: impl FnOnce(&Chain, &BlockHash) -> bool,
    ) -> bool {
        (self.demand, self.deadline) = (Demand::default(), None);
        let hash = consensus.tip().hash;
        if consensus.tip_is_executed() && chain.knows(&hash) {
            let tip = self.tip(consensus, hash);
            // A deadline may have passed only here. After a timeout, this validator could not vote
            // for the leader's block, so it goes by the median until another one times out.
            let clock = match tip.clock_lead_ms {
                Some(lead) if !consensus.is_leader() && !consensus.has_nullify_vote() => {
                    BlockTime(clock.0.saturating_sub(lead)).max(consensus.finalized().time)
                }
                Some(_) | None => clock,
            };
            let has_coin = has_coin_to_record(chain, &hash);
            let mut content = chain.has_content(&hash, clock) || has_coin;
            let due = chain.next_check(&hash).filter(|due| *due > clock);
            self.deadline =
                due.map(|due| now + Duration::from_millis(due.0 - clock.0).min(MAX_WAIT));
            let is_brisk = chain.is_brisk(&hash);
            // Only the leader adds to the plain demand, so no other timer depends on that.
            if consensus.is_leader() {
                // A roll needs its coin next, but a betting window and a DKG count blocks.
                let counts_blocks = || is_brisk && chain.unrecorded(&hash).is_empty();
                content =
                    content || tip.has_content && (consensus.wants_successor() || counts_blocks());
                if is_brisk && !Features::of(chain.state().rules()).stage_timers {
                    // A stage of a large DKG waits for a silent member for about a hundred blocks,
                    // which is long enough even without pauses between them.
                    content = content || consensus.gathers() && awaits_dkg_deadline(chain);
                    content = content || dice_await_absentee(chain);
                }
                // Under moderate load, waiting briefly lets one block take more transactions.
                let is_moderate = MODERATE_BYTES.contains(&tip.bytes) && !chain.is_congested();
                let until = consensus.batch_until();
                if content && is_moderate && !has_coin && now < until {
                    content = false;
                    self.deadline = Some(self.deadline.map_or(until, |due| due.min(until)));
                }
            }
            // If a block's finalization fails, only that of a descendant can replace it.
            let is_unsettled = consensus.finalized().height < tip.content_until;
            self.demand = Demand { content, brisk: is_brisk || is_unsettled };
        }
        consensus.is_new_demand(hash, self.demand)
    }

    /// Describes the tip, whose hash is `hash`.
    fn tip(&mut self, consensus: &Consensus, hash: BlockHash) -> Tip {
        if let Some(tip) = self.tip
            && tip.hash == hash
        {
            return tip;
        }
        let has_content =
            |header: &&Header| header.body != self.empty_body && header.height > Height(0);
        let newest = consensus.headers_from_tip().find(has_content);
        let tip = Tip {
            hash,
            bytes: consensus.body_bytes(&hash).unwrap_or(0),
            has_content: consensus.header(&hash).filter(has_content).is_some(),
            content_until: newest.map_or(Height(0), |header| header.height),
            clock_lead_ms: consensus.clock_lead_ms(),
        };
        *self.tip.insert(tip)
    }

    /// The last measurement, as an input for consensus.
    pub(super) fn demand(&self, consensus: &Consensus) -> Input {
        Input::DemandOn { tip: consensus.tip().hash, demand: self.demand }
    }

    /// The size up to which a body on `parent` is filled. It doubles from block to block under a
    /// backlog, unless views are slow or have failed, or this node `has_radio` links.
    pub(super) fn body_limit(
        &self,
        consensus: &Consensus,
        parent: &BlockHash,
        has_radio: bool,
    ) -> usize {
        let may_grow = consensus.has_headroom() && !has_radio;
        match self.tip {
            Some(tip) if may_grow && tip.hash == *parent => {
                (2 * tip.bytes).clamp(BODY_TARGET_BYTES, BODY_GROWN_BYTES)
            }
            Some(_) | None => BODY_TARGET_BYTES,
        }
    }

    pub(super) const fn deadline(&self) -> Option<Time> {
        self.deadline
    }

    pub(super) fn record_failure(&mut self, view: View, invalid: &BlockError) {
        self.failures += 1;
        self.last_failure =
            Some(format!("this validator built an invalid block in view {view}: {invalid}"));
    }

    /// Returns the number of invalid blocks built, and the latest error.
    pub(super) fn failures(&self) -> (u64, Option<&str>) {
        (self.failures, self.last_failure.as_deref())
    }
}

fn awaits_dkg_deadline(chain: &Chain) -> bool {
    let state = chain.state();
    state.generation().into_iter().chain(state.next_generation()).any(Generation::awaits_deadline)
}

/// Whether no table can roll until a DKG deadline passes for an absent member. F6 gives it its time
/// afterwards.
fn dice_await_absentee(chain: &Chain) -> bool {
    chain.has_absences() && chain.state().generation().is_some_and(Generation::awaits_deadline)
}
