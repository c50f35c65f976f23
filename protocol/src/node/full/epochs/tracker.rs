//! The node's current epoch, the peers that support epochs, and evidence against validators.

use alloc::format;
use alloc::string::String;

use crate::block::{Closing, Milestone, ValidatorIndex, View};
use crate::chain::{Accusation, rules};
use crate::collections::{SortedMap, SortedSet};
use crate::consensus::halt::{Halt, HaltCause};
use crate::event::LinkId;
use crate::identity::{Epoch, PeerId};

/// The progress of the exchange of greetings with a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Greeting {
    /// The peer's greeting has arrived.
    Received,
    /// This node's has arrived too: the peer has since sent its status in an epoch after 0.
    Mutual,
}

#[derive(Clone, Debug)]
pub(crate) struct Epochs {
    /// The epoch of the consensus outputs being handled. Consensus itself may already be ahead.
    current: Epoch,
    /// Links to peers that support epochs. Bounded by the mesh's link limit.
    greetings: SortedMap<LinkId, Greeting>,
    /// The epoch start that the chain must pass through.
    milestone: Option<Milestone>,
    /// Validators already reported in this epoch for misconduct in key generation.
    reported: SortedSet<ValidatorIndex>,
    /// Accusations to submit, with the view in which each was queued. At most one per validator of
    /// this epoch and the next.
    accusations: SortedMap<PeerId, (View, Accusation)>,
    /// The validators of this epoch whose latest greeting named older rules, with that version.
    outdated: SortedMap<PeerId, u32>,
    /// The first rules that each other founder has last announced or proposed.
    founders: SortedMap<ValidatorIndex, u32>,
    /// The rules version to which the operator wants to upgrade.
    requested_rules: Option<u32>,
    /// Whether this node votes by itself to remove a dealer that has frozen a roll.
    removes_dealers: bool,
}

impl Epochs {
    pub(crate) const fn new() -> Self {
        Self {
            current: Epoch(0),
            greetings: SortedMap::new(),
            milestone: None,
            reported: SortedSet::new(),
            accusations: SortedMap::new(),
            outdated: SortedMap::new(),
            founders: SortedMap::new(),
            requested_rules: None,
            removes_dealers: true,
        }
    }

    /// Records the newest rules that a validator's release supports. Returns whether they changed.
    pub(super) fn set_supported_rules(&mut self, peer: PeerId, version: u32) -> bool {
        if version < rules::NEWEST {
            self.outdated.insert(peer, version) != Some(version)
        } else {
            self.outdated.remove(&peer).is_some()
        }
    }

    pub(crate) fn is_outdated(&self, peer: PeerId) -> bool {
        self.outdated.contains_key(&peer)
    }

    pub(super) fn outdated(&self) -> impl Iterator<Item = (PeerId, u32)> {
        self.outdated.iter().map(|(peer, version)| (*peer, *version))
    }

    /// The newest rules that no validator is known to lack. Nobody can veto leaving rules 1.
    pub(super) fn supported_rules(&self) -> u32 {
        rules::after_first(self.outdated.values().copied().min().unwrap_or(rules::NEWEST))
    }

    pub(super) fn note_founder(&mut self, founder: ValidatorIndex, version: u32) {
        self.founders.insert(founder, version);
    }

    pub(super) fn founders(&self) -> impl Iterator<Item = (ValidatorIndex, u32)> {
        self.founders.iter().map(|(founder, version)| (*founder, *version))
    }

    pub(super) const fn request_rules(&mut self, version: u32) {
        self.requested_rules = Some(version);
    }

    /// The requested rules version; `None` once the `current` one has reached it.
    pub(super) fn requested_rules(&self, current: u32) -> Option<u32> {
        self.requested_rules.filter(|version| *version > current)
    }

    pub(crate) const fn set_removes_dealers(&mut self, removes: bool) {
        self.removes_dealers = removes;
    }

    pub(super) const fn removes_dealers(&self) -> bool {
        self.removes_dealers
    }

    pub(crate) const fn current(&self) -> Epoch {
        self.current
    }

    /// Enters the epoch that `closing` starts, or returns the reason why the node must halt.
    pub(super) fn enter(&mut self, closing: &Closing) -> Result<(), Halt> {
        let (Epoch(epoch), required, supported) = (closing.epoch, closing.rules, rules::NEWEST);
        if required > supported {
            let reason = format!(
                "epoch {epoch} uses rules {required}, but this release supports only rules up to \
                 {supported}: install a newer release, which will resume from here"
            );
            return Err(Halt::new(HaltCause::UnknownRules, reason));
        }
        if let Some(milestone) = self.milestone
            && milestone.contradicts(closing)
        {
            return Err(Halt::contradicted(&milestone));
        }
        self.current = closing.epoch;
        self.reported.clear();
        self.outdated.retain(|peer, _| closing.validators.contains(peer));
        Ok(())
    }

    /// Sets the milestone, or returns the reason to halt if one of the `past` epochs contradicts
    /// it.
    pub(super) fn expect(
        &mut self,
        milestone: Milestone,
        mut past: impl Iterator<Item = Closing>,
    ) -> Result<(), Halt> {
        if past.any(|closing| milestone.contradicts(&closing)) {
            return Err(Halt::contradicted(&milestone));
        }
        self.milestone = Some(milestone);
        Ok(())
    }

    /// Describes the progress while the node has not reached the epoch of its milestone.
    pub(crate) fn catching_up(&self) -> Option<String> {
        let (Epoch(target), Epoch(current)) = (self.milestone?.epoch, self.current);
        (current < target).then(|| {
            format!("this node is catching up from epoch {current} to epoch {target} of its ticket")
        })
    }

    pub(crate) fn greeting(&self, link: LinkId) -> Option<Greeting> {
        self.greetings.get(&link).copied()
    }

    #[cfg(any(test, feature = "simulation"))]
    pub(crate) fn greeted_links(&self) -> impl Iterator<Item = LinkId> {
        self.greetings.keys().copied()
    }

    /// Whether a peer can read messages of `epoch`.
    pub(crate) fn is_supported_by(&self, link: LinkId, epoch: Epoch) -> bool {
        epoch == Epoch(0) || self.greeting(link).is_some()
    }

    /// Whether this node's greeting matters and may not have reached a peer.
    pub(super) fn needs_greeting(&self, link: LinkId) -> bool {
        self.current > Epoch(0) && self.greeting(link) != Some(Greeting::Mutual)
    }

    /// Records a peer's greeting. Returns whether messages were being withheld from the peer.
    pub(super) fn on_greeting(&mut self, link: LinkId) -> bool {
        self.greetings.insert(link, Greeting::Received).is_none() && self.current > Epoch(0)
    }

    /// Records that a peer sent its consensus status for `epoch`.
    pub(super) fn on_status(&mut self, link: LinkId, epoch: Epoch) {
        // A peer sends messages of later epochs only after this node's greeting has arrived.
        if epoch > Epoch(0)
            && let Some(greeting) = self.greetings.get_mut(&link)
        {
            *greeting = Greeting::Mutual;
        }
    }

    pub(crate) fn remove_link(&mut self, link: LinkId) {
        self.greetings.remove(&link);
    }

    /// Returns `true` only the first time that it is called for a validator in an epoch.
    pub(super) fn mark_reported(&mut self, validator: ValidatorIndex) -> bool {
        self.reported.insert(validator)
    }

    /// Queues an accusation, unless one against that validator is already queued.
    pub(super) fn queue_accusation(&mut self, validator: PeerId, view: View, proof: Accusation) {
        self.accusations.entry(validator).or_insert((view, proof));
    }

    pub(super) fn take_accusations(&mut self) -> SortedMap<PeerId, (View, Accusation)> {
        core::mem::take(&mut self.accusations)
    }

    #[cfg(test)]
    pub(crate) fn queued_accusations(&self) -> usize {
        self.accusations.len()
    }
}
