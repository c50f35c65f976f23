//! Keeps a running node's [`Timeline`], and ends its group invitation in real time.
//!
//! The chain compares an invitation's expiry with block time. If that would be too late, the node
//! replaces the invitation with one that expires at once. Revoking it instead would give the next
//! night another link.

use std::ops::ControlFlow;
use std::path::Path;
use std::time::Duration;

use bitcraps_api::GameInvitationView;
use bitcraps_protocol::chain::game::{GameOperation, InvitationTerms};
use bitcraps_protocol::chain::{SignedTransaction, TransactionId};
use bitcraps_protocol::event::Command;
use bitcraps_protocol::node::{EXPIRES_AFTER_BLOCKS, Node};
use bitcraps_protocol::time::{BlockTime, Time};
use bitcraps_store::data_dir::DataDir;

use super::{Link, Reading, Timeline};
use crate::api::GroupTerms;
use crate::runtime::Handle;
use crate::sys::clock::{Clock, MIN_CLOCK_MS, unix_ms};
use crate::sys::sync::{Mutex, StdArc, lock};

/// The error of a reading. A full node updates its time every second.
const TOLERANCE_MS: u64 = 3_000;
/// The same for a light node, which has only the time of the latest block.
pub(in crate::api) const LIGHT_TOLERANCE_MS: u64 = 30_000;
/// The lifetime of the invitation that ends a link. The chain rejects one that has expired on its
/// way, so each retry doubles it.
const CLOSING_MS: u64 = 500;
/// The delay before a failed write is repeated.
const RETRY_AFTER: Duration = Duration::from_secs(60);

/// The timeline of a running node.
pub(in crate::api) struct Timekeeper {
    data_dir: DataDir,
    timeline: Timeline,
    /// The timeline at the latest write.
    stored: Timeline,
    store_from: Time,
    /// The timeline at the start, which applies again if the clock turns out to have been slow.
    loaded: Timeline,
    clock: Clock,
    /// The wall clock minus `clock` at the latest reading. It changes when the wall clock is set.
    origin_ms: Option<u64>,
    /// The block time of the latest reading.
    previous_ms: u64,
    closing_ms: u64,
    attempt: Option<Attempt>,
}

/// The latest transaction that should end the link.
struct Attempt {
    id: TransactionId,
    expires: BlockTime,
    withdrawal: Option<TransactionId>,
}

impl Timekeeper {
    /// Loads the timeline, and updates it every second. Later queries of the node see it updated.
    pub(in crate::api) fn start(handle: &Handle, data_dir: &Path) -> StdArc<Mutex<Self>> {
        let this = StdArc::new(Mutex::new(Self::load(data_dir, handle.initial_time())));
        let weak = StdArc::downgrade(&this);
        let own = handle.clone();
        let advance = move |node: Option<&Node>| {
            let Some(this) = weak.upgrade() else { return ControlFlow::Break(()) };
            lock(&this).advance(&own, node);
            ControlFlow::Continue(())
        };
        let first = advance.clone();
        if handle.status().light {
            let _ = first(None);
        } else {
            handle.query(move |node| _ = first(Some(node)));
        }
        handle.every_second(move |node| advance(node.full()));
        this
    }

    pub(super) fn load(data_dir: &Path, initial_time: BlockTime) -> Self {
        let data_dir = DataDir::new(data_dir);
        let timeline = Timeline::load(&data_dir);
        Self {
            data_dir,
            stored: timeline.clone(),
            store_from: Time::ZERO,
            loaded: timeline.clone(),
            timeline,
            clock: Clock::start(),
            origin_ms: None,
            previous_ms: initial_time.as_millis(),
            closing_ms: CLOSING_MS,
            attempt: None,
        }
    }

    /// Takes a reading, and ends the link if it is due. `node` is that of a full node.
    fn advance(&mut self, handle: &Handle, node: Option<&Node>) {
        let Some(node) = node else {
            let status = handle.status();
            if status.light && status.time.as_millis() != self.previous_ms {
                self.observe(status.time, LIGHT_TOLERANCE_MS);
            }
            return;
        };
        self.observe(block_time(node), TOLERANCE_MS);
        if let Some(transaction) = self.close_link(node) {
            // The next reading retries.
            handle.submit(Command::Submit(transaction), drop);
        }
    }

    pub(in crate::api) const fn timeline(&self) -> &Timeline {
        &self.timeline
    }

    /// Returns the expiry for a link that is created at block time `now`, and records its end.
    pub(in crate::api) fn begin_link(&mut self, now: BlockTime, lifetime_ms: u64) -> BlockTime {
        let created_ms = unix_ms();
        let expires = now.max(BlockTime(created_ms)).plus_millis(lifetime_ms);
        let ends_ms = created_ms.saturating_add(lifetime_ms);
        if created_ms >= MIN_CLOCK_MS {
            self.timeline.add_link(Link { expires_ms: expires.0, created_ms, ends_ms, taken: 0 });
            self.store();
        }
        expires
    }

    /// Returns the terms of this node's invitation as the host chose them, with the real end.
    pub(in crate::api) fn real_terms(&mut self, terms: InvitationTerms) -> InvitationTerms {
        let Some(link) = self.link(terms.expires.as_millis()) else { return terms };
        let places = terms.places.saturating_add(link.taken);
        InvitationTerms { places, expires: BlockTime(link.ends_ms), ..terms }
    }

    /// Does the same to a view of this node's invitation.
    pub(in crate::api) fn correct(&mut self, view: &mut GameInvitationView) {
        let Some(link) = self.link(view.expires_ms) else { return };
        view.expires_ms = link.ends_ms;
        view.places = view.places.saturating_add(link.taken);
        view.taken = view.taken.saturating_add(link.taken);
        view.expired |= link.ends_ms <= unix_ms();
    }

    fn observe(&mut self, time: BlockTime, tolerance_ms: u64) {
        let now = Reading { block_ms: time.as_millis(), local_ms: unix_ms() };
        self.record(self.clock.now(), now, tolerance_ms);
    }

    /// Records a reading that was taken at `uptime`.
    pub(super) fn record(&mut self, uptime: Time, now: Reading, tolerance_ms: u64) {
        let previous_ms = std::mem::replace(&mut self.previous_ms, now.block_ms);
        let origin_ms = now.local_ms.saturating_sub(uptime.as_micros() / 1000);
        let step =
            self.origin_ms.replace(origin_ms).and_then(|it| Timeline::lead_ms(origin_ms, it));
        // The clock was set forward to block time or beyond, so block time only seemed ahead.
        if step.is_some() && Timeline::lead_ms(previous_ms, now.local_ms).is_none() {
            self.timeline.clone_from(&self.loaded);
        }
        self.timeline.observe(previous_ms, now, tolerance_ms);
        self.store();
    }

    /// Returns the transaction that ends the link, if only its real lifetime is over. It has the
    /// next nonce, so it cannot undo a concurrent renewal or revocation.
    fn close_link(&mut self, node: &Node) -> Option<SignedTransaction> {
        if let Some(attempt) = &mut self.attempt {
            if block_time(node) < attempt.expires
                || attempt.withdrawal.is_some_and(|id| node.is_waiting(&id))
            {
                return None;
            }
            // One that came too late stays in the mempool, where renewals would wait for it.
            if let Some((_, no_op)) =
                node.withdrawals().into_iter().find(|(id, _)| *id == attempt.id)
            {
                attempt.withdrawal = Some(no_op.id());
                return Some(no_op);
            }
            self.attempt = None;
        }
        let invitation = node.state().game(&node.address().peer)?.invitation.as_ref()?;
        let link = self.link(invitation.terms.expires.as_millis())?;
        if unix_ms() < link.ends_ms {
            self.closing_ms = CLOSING_MS;
            return None;
        }
        let expires = block_time(node).plus_millis(self.closing_ms);
        let places = invitation.terms.places.saturating_sub(invitation.taken);
        let is_open = !invitation.is_revoked && places > 0 && expires < invitation.terms.expires;
        if !is_open || !node.withdrawals().is_empty() {
            return None;
        }
        self.closing_ms = self.closing_ms.saturating_mul(2);
        let taken = link.taken.saturating_add(invitation.taken);
        self.timeline.add_link(Link { expires_ms: expires.as_millis(), taken, ..link });
        self.store();
        let terms = InvitationTerms { places, expires, ..invitation.terms };
        let signed =
            node.presign(GameOperation::Invite(terms).into(), EXPIRES_AFTER_BLOCKS).ok()?;
        self.attempt = Some(Attempt { id: signed.id(), expires, withdrawal: None });
        Some(signed)
    }

    fn link(&mut self, expires_ms: u64) -> Option<Link> {
        let seconds = || GroupTerms::current(&self.data_dir, None, 0).expires_in_seconds;
        let link = self.timeline.link(expires_ms, || seconds().saturating_mul(1000))?;
        self.store();
        // A fast clock may have used up the link's time on the chain.
        Some(Link { ends_ms: link.ends_ms.min(self.timeline.local_ms(expires_ms)), ..link })
    }

    fn store(&mut self) {
        if self.timeline == self.stored || self.clock.now() < self.store_from {
            return;
        }
        if let Err(error) = self.timeline.store(&self.data_dir) {
            self.store_from = self.clock.now() + RETRY_AFTER;
            tracing::warn!(%error, "cannot store how far block time is ahead; check the disk");
        } else {
            self.stored.clone_from(&self.timeline);
        }
    }
}

/// Returns the time that a block would have now.
pub(in crate::api) fn block_time(node: &Node) -> BlockTime {
    node.wall_clock().max(node.header().time)
}
