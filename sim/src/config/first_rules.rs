//! The rules and the dice key of a run that does not name them.

use bitcraps_protocol::beacon::generation::MEMBERS;
use bitcraps_protocol::chain::rules;
use bitcraps_protocol::simulation::Flaw;

use super::{DiceKeySource, RunConfig};
use crate::canary;

impl RunConfig {
    /// Returns the default network with a dealt dice key, and with rules 1, the only ones that use
    /// it. More than 128 validators need both.
    pub fn dealt() -> Self {
        Self { rules: None, dice_key: DiceKeySource::Dealer, ..Self::default() }
    }

    /// Selects a generated dice key, unless only a dealt one can work.
    pub(super) fn fit_dice_key(&mut self) {
        let needs_dealer = usize::from(self.nodes) > MEMBERS || self.dealer_flaw().is_some();
        self.dice_key = if needs_dealer { DiceKeySource::Dealer } else { DiceKeySource::Chain };
    }

    /// Selects the newest rules, unless a dealt dice key or an upgrade needs rules 1.
    pub(super) fn fit_rules(&mut self) {
        let needs_first = self.dice_key == DiceKeySource::Dealer || self.upgrade_ms.is_some();
        self.rules = if needs_first { None } else { Some(rules::NEWEST) };
    }

    /// Returns the injected flaw that exists only in a dealt dice key.
    pub(crate) fn dealer_flaw(&self) -> Option<&String> {
        self.flaws.iter().find(|name| canary::flaw(name) == Some(Flaw::ThresholdTooLow))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::DiceKeySource::{Chain, Dealer};
    use super::*;
    use crate::config::PartialConfig;
    use crate::scenario::options::tests::options;

    const NEWEST: Option<u32> = Some(rules::NEWEST);

    #[test]
    fn options_get_the_newest_rules_and_a_generated_key_unless_they_need_others() {
        let default = RunConfig::default();
        assert_eq!((default.rules, default.dice_key), (NEWEST, Chain));
        for (line, expected) in [
            ("", (NEWEST, Chain)),
            ("--profile ble", (NEWEST, Chain)),
            ("--nodes 128", (NEWEST, Chain)),
            ("--changes 1", (NEWEST, Chain)),
            ("--rules 1", (Some(1), Chain)),
            ("--upgrade 1s", (None, Chain)),
            ("--nodes 129", (None, Dealer)),
            ("--dice-key dealer", (None, Dealer)),
            ("--flaw threshold-too-low", (None, Dealer)),
        ] {
            for base in [None, PartialConfig::from_json("{}").ok()] {
                let mut options = options(line);
                options.base = base;
                let config = options.config(1).unwrap();
                assert_eq!((config.rules, config.dice_key), expected, "{line}");
            }
        }
    }

    #[test]
    fn only_a_recorded_run_without_rules_keeps_the_first() {
        let mut old = json!(RunConfig::default());
        old.as_object_mut().unwrap().retain(|key, _| key != "rules" && key != "dice_key");
        for (file, expected) in [
            (json!({"nodes": 7}), (NEWEST, Chain)),
            (json!({"config": {"nodes": 7}}), (NEWEST, Chain)),
            (old.clone(), (NEWEST, Chain)),
            (json!({"nodes": 129}), (None, Dealer)),
            (json!({"rules": 3}), (Some(3), Chain)),
            (json!(RunConfig::dealt()), (None, Dealer)),
            (json!({"config": old, "digest": "d"}), (None, Dealer)),
            (json!({"config": {"dice_key": "chain"}, "digest": "d"}), (None, Chain)),
        ] {
            let mut options = options("");
            options.base = Some(PartialConfig::from_json(&file.to_string()).unwrap());
            for config in [options.config(1), RunConfig::from_json(&file.to_string())] {
                let config = config.unwrap();
                assert_eq!((config.rules, config.dice_key), expected, "{file}");
            }
        }
    }
}
