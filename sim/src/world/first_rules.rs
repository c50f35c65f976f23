//! Checks that a network starts with the rules that its honest founders ask for
//! (`protocol/docs/epochs.md`, "First rules").

use bitcraps_protocol::beacon::generation::MEMBERS;

use super::World;
use crate::checks::Check;
use crate::verdict::OLDER_RULES_REFUSED;

impl World {
    /// Checks a sound node that has finalized a block, if it is the first to do so. No greeting or
    /// proposal of a hostile founder excuses older rules.
    pub(super) fn check_first_rules(&mut self, index: usize) {
        let Some(rules) = self.node(index).map(|node| node.state().rules()) else { return };
        let (config, wanted) = (&self.run_config, self.owners.first_rules);
        let applies =
            config.byzantine <= config.tolerated() && usize::from(config.nodes) <= MEMBERS;
        if !self.diagnosis.note_first_block(self.now) || !applies {
            return;
        }
        if rules < wanted {
            let message = format!("the network starts with rules {rules} instead of {wanted}");
            self.violate(Check::Client, index, message);
        } else if self.diagnosis.has_counted("block_rejected", "unwanted_rules") {
            self.count(OLDER_RULES_REFUSED);
        }
    }
}
