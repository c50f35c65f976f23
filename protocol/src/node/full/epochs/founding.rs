//! The first rules of a new network (`docs/epochs.md`, "First rules"): notes what the other founders
//! announce and propose, only to explain a disagreement. Nothing here changes a vote on them.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::block::{Height, ValidatorIndex};
use crate::chain::rules;
use crate::collections::SortedMap;
use crate::consensus::Block;
use crate::diagnostic::{Diagnostic, Validators};
use crate::identity::{Epoch, PeerId};
use crate::node::full::Full;

impl Full {
    /// Starts a network that has no blocks with these rules instead of the newest. With
    /// rules 1, it stays in epoch 0. Call it at every start, on every founder.
    #[cfg(any(test, feature = "simulation"))]
    pub fn begin_with_rules(&mut self, version: u32) {
        let _hooks = self.hooks.enter();
        self.chain.want_start_with(version);
    }

    /// Records the newest rules that a peer supports, according to its greeting.
    pub(super) fn on_supported_rules(&mut self, peer: PeerId, version: u32) {
        let version = rules::after_first(version);
        let validator = self.consensus.validators().index(&peer);
        // A circuit can claim any name.
        let validator = validator.filter(|index| Some(*index) != self.consensus.index());
        // Only another validator's release can hold back an upgrade.
        let version = if validator.is_some() { version } else { rules::NEWEST };
        let is_news = self.epochs.set_supported_rules(peer, version);
        self.chain.set_supported_rules(self.epochs.supported_rules());
        let Some(validator) = validator else { return };
        let mut needed = self.chain.state().rules();
        if self.consensus.finalized().height == Height(0) && self.consensus.epoch() == Epoch(0) {
            self.epochs.note_founder(validator, version.min(self.chain.first_rules()));
            // A player without blocks is more likely joining an existing network.
            if self.consensus.index().is_some() {
                needed = self.chain.first_rules();
            }
        }
        if is_news && version < needed {
            let diagnostic = Diagnostic::OlderRelease { validator, rules: version };
            self.actions.diagnostics_mut().push(diagnostic);
        }
    }

    /// Records a valid block if it proposes the first rules in the current view.
    pub(crate) fn note_first_proposal(&mut self, block: &Block) {
        let view = block.header.view;
        let is_current = view == self.consensus.view() && self.consensus.index().is_some();
        if !is_current {
            return;
        }
        let Some(version) = self.chain.first_rules_of(block) else { return };
        if !self.consensus.is_leader() {
            self.epochs.note_founder(self.consensus.validators().leader(view), version);
        }
    }

    /// The founders whose latest greeting or proposal has other first rules, with those rules.
    fn dissenters(&self) -> impl Iterator<Item = (ValidatorIndex, u32)> {
        self.epochs.founders().filter(|(_, version)| *version != self.chain.first_rules())
    }

    /// Reports if the first block, which has just become final, has other founders' rules.
    pub(crate) fn report_first_rules(&mut self) {
        let (rules, wanted) = (self.chain.state().rules(), self.chain.first_rules());
        let dissenters = self.dissenters().filter(|(_, version)| *version == rules);
        let validators: Vec<_> = dissenters.map(|(founder, _)| founder).collect();
        if !validators.is_empty() && self.consensus.index().is_some() {
            let diagnostic = Diagnostic::OtherFirstRules { rules, wanted, validators };
            self.actions.diagnostics_mut().push(diagnostic);
        }
    }

    /// The founders that want other first rules than this one, and a description.
    pub(crate) fn first_rules_dispute(&self) -> Option<(Vec<ValidatorIndex>, String)> {
        if self.consensus.index().is_none()
            || self.consensus.epoch() > Epoch(0)
            || self.consensus.tip().hash != self.chain.network()
        {
            return None;
        }
        let mut by_rules: SortedMap<u32, Vec<ValidatorIndex>> = SortedMap::new();
        for (founder, rules) in self.dissenters() {
            by_rules.entry(rules).or_default().push(founder);
        }
        if by_rules.is_empty() {
            return None;
        }
        let wishes = by_rules.iter().map(|(rules, who)| format!("{} for {rules}", Validators(who)));
        let description = format!(
            "the founders disagree about the first rules: this one asks for rules {}, {}",
            self.chain.first_rules(),
            wishes.collect::<Vec<_>>().join(", ")
        );
        Some((self.dissenters().map(|(founder, _)| founder).collect(), description))
    }
}
