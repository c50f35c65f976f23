//! The fallback for a quorum that needs intact validators of older releases, which join no jump
//! (`docs/consensus.md`, J7).

use core::time::Duration;

use super::policy::is_agreed;
use crate::block::ValidatorIndex;
use crate::consensus::{Consensus, Input};
use crate::hooks::LaterFlaw;
use crate::identity::Epoch;
use crate::link::LinkId;
use crate::time::Time;

/// How long such a quorum waits for further validators, with which it needs no fallback.
pub(crate) const FALLBACK_WAIT: Duration = Duration::from_secs(10);
/// How long it waits if a quorum has made offers that disagree. Their authors may be exchanging
/// blocks.
const DISPUTED_WAIT: Duration = Duration::from_secs(60);
/// The newest rules of release 0.5.0, the last one that does not echo offers.
const LAST_OLDER_RULES: u32 = 4;

/// The wait for the fallback.
#[derive(Clone, Copy, Debug)]
pub(super) struct Fallback {
    since: Time,
    /// Whether a quorum has made offers at any time since.
    is_disputed: bool,
}

impl Fallback {
    pub(super) fn due_at(self) -> Time {
        self.since + if self.is_disputed { DISPUTED_WAIT } else { FALLBACK_WAIT }
    }
}

impl Consensus {
    /// Notes the newest rules that a neighbour supports, according to its greeting.
    pub(crate) fn note_supported_rules(&mut self, now: Time, link: LinkId, version: u32) {
        self.jump.older_links.retain(|older| *older != link && self.sync.peer(*older).is_some());
        if version <= LAST_OLDER_RULES {
            self.jump.older_links.insert(link);
            if self.is_restored() {
                self.handle(now, Input::Tick);
            }
        }
    }

    /// Whether a validator of an older release vouches for this one. Under rules that no such
    /// release can run, its greeting is not believed.
    pub(super) fn has_older_voucher(&self) -> bool {
        let mut links = self.vouchers().filter_map(|(voter, _)| self.route_to_validator(voter));
        links.any(|link| self.jump.older_links.contains(&link)) && self.has_older_rules()
    }

    fn has_older_rules(&self) -> bool {
        let closing = self.ended().and_then(|ended| ended.end.block.closing());
        self.epoch() == Epoch(0) || closing.is_some_and(|closing| closing.rules <= LAST_OLDER_RULES)
    }

    /// Starts or continues the wait for the fallback, if that is needed.
    pub(super) fn next_fallback(&self, pending: Option<Fallback>) -> Option<Fallback> {
        let mut fallback = pending.unwrap_or(Fallback { since: self.now, is_disputed: false });
        // The `+ 1` is this validator's own offer.
        fallback.is_disputed |=
            self.jump.joint.offers.all().count() + 1 >= self.validators.quorum();
        let is_enabled = !self.validators.hooks().has_later(LaterFlaw::NoJumpFallback);
        (is_enabled && self.needs_fallback()).then_some(fallback)
    }

    /// Whether a quorum runs, but cannot jump because of an older release.
    fn needs_fallback(&self) -> bool {
        if !self.has_older_voucher() || self.withholds_offer() {
            return false;
        }
        let offers = &self.jump.joint.offers;
        let has_no_offer = |voter: ValidatorIndex| offers.get(voter).is_none();
        let offering = offers.all().count() + 1;
        let vouching = self.vouchers().filter(|(voter, _)| has_no_offer(*voter)).count();
        let quorum = self.validators.quorum();
        // J2 and J3: this validator offers the highest target, and counts only offers that agree.
        let own = self.jump.joint.target.map(|(target, _)| target);
        let target =
            offers.all().map(|received| received.offer.target).chain(own).max().unwrap_or_default();
        !is_agreed(target, &self.level_offers(), quorum) && offering + vouching >= quorum
    }

    /// Makes this validator echo no offers for `span`, like an older release.
    #[cfg(test)]
    pub(crate) fn suspend_echoes(&mut self, span: Duration) {
        self.jump.joint.echoes_from = self.now + span;
    }
}
