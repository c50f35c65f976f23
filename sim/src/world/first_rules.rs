//! Checks that a network starts with the rules that its honest founders ask for
//! (`protocol/docs/epochs.md`, "First rules").

use bitcraps_protocol::beacon::generation::MEMBERS;

use super::World;
use crate::checks::Check;
use crate::config::Script;

impl World {
    /// Checks a sound node that has finalized a block, if it is the first to do so. Older rules need
    /// a founder that was reported for announcing them.
    pub(super) fn check_first_rules(&mut self, index: usize) {
        let Some(rules) = self.node(index).map(|node| node.state().rules()) else { return };
        let (config, wanted) = (&self.run_config, self.owners.first_rules);
        let applies =
            config.byzantine <= config.tolerated() && usize::from(config.nodes) <= MEMBERS;
        if !self.diagnosis.note_first_block(self.now) || !applies {
            return;
        }
        let announced =
            self.diagnosis.oldest_announced().filter(|_| !config.has_script(Script::NamedRules));
        if rules < announced.unwrap_or(wanted) {
            let message = format!("the network starts with rules {rules} instead of {wanted}");
            self.violate(Check::Client, index, message);
        } else if rules < wanted {
            self.count("first rules lowered by a greeting");
        } else if self.diagnosis.has_counted("block_rejected", "unwanted_rules") {
            self.count("older first rules refused");
        }
    }
}
