//! The first rules of a new network (`docs/epochs.md`, "First rules"): passes the other founders'
//! greetings and proposals to the chain's policy, and explains a disagreement.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::block::{Height, ValidatorIndex};
use crate::chain::rules;
use crate::consensus::Block;
use crate::diagnostic::{Diagnostic, Validators};
use crate::identity::{Epoch, PeerId};
use crate::node::full::Node;

impl Node {
    /// Starts a network that has no blocks with the newest rules that its validators support. Has
    /// no effect on a network that has blocks. Call it at every start.
    pub const fn begin_with_newest_rules(&mut self) {
        self.begin_with_rules(rules::NEWEST);
    }

    /// Like [`begin_with_newest_rules`](Self::begin_with_newest_rules), with no rules later than
    /// `version`. With [`rules::FIRST`], the network stays in epoch 0.
    pub const fn begin_with_rules(&mut self, version: u32) {
        self.chain.want_start_with(version);
    }

    /// Like [`begin_with_rules`](Self::begin_with_rules), but this validator votes for no older
    /// rules either, whatever the others announce. It still follows a quorum that outvotes it.
    pub const fn require_first_rules(&mut self, version: u32) {
        self.chain.founding_mut().want(version, true);
    }

    /// Records the newest rules that a peer supports, according to its greeting.
    pub(super) fn on_supported_rules(&mut self, peer: PeerId, version: u32) {
        // Every release that greets has rules 2.
        self.note_release(peer, version.max(rules::RECONFIGURATION));
    }

    fn note_release(&mut self, peer: PeerId, version: u32) {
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
            self.chain.founding_mut().on_greeting(validator, version);
            // A player without blocks is more likely joining an existing network.
            if self.consensus.index().is_some() {
                needed = self.chain.founding().wanted();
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
        let leader = self.consensus.validators().leader(view);
        if self.consensus.is_leader() {
            self.chain.founding_mut().on_own_proposal(version);
        } else if let Some(peer) = self.validator(leader) {
            self.chain.founding_mut().on_proposal(leader, version, self.mesh.is_linked(peer));
            let quorum = self.consensus.validators().quorum();
            if let Some(implied) = self.chain.founding().implied_greeting(leader, quorum) {
                self.note_release(peer, implied);
            }
        }
    }

    /// Reports if the first block, which has just become final, has other founders' rules.
    pub(crate) fn report_first_rules(&mut self) {
        let (rules, wanted) = (self.chain.state().rules(), self.chain.founding().wanted());
        let dissenters =
            self.chain.founding().dissenters().filter(|(_, version)| *version == rules);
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
        let founding = self.chain.founding();
        let mut by_rules: BTreeMap<u32, Vec<ValidatorIndex>> = BTreeMap::new();
        for (founder, rules) in founding.dissenters() {
            by_rules.entry(rules).or_default().push(founder);
        }
        if by_rules.is_empty() {
            return None;
        }
        let wishes = by_rules.iter().map(|(rules, who)| format!("{} for {rules}", Validators(who)));
        let description = format!(
            "the founders disagree about the first rules: this one asks for rules {}, {}",
            founding.wanted(),
            wishes.collect::<Vec<_>>().join(", ")
        );
        Some((founding.dissenters().map(|(founder, _)| founder).collect(), description))
    }
}
