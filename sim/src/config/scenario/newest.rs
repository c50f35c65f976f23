//! The rules of a run for which none were chosen.

use bitcraps_protocol::beacon::generation::MEMBERS;
use bitcraps_protocol::chain::rules;
use bitcraps_protocol::simulation::Flaw;

use super::NetworkOptions;
use crate::canary;
use crate::config::DiceKeySource;

impl NetworkOptions {
    /// Selects what a real new network has, as the command line does: the newest rules, and a dice
    /// key that the validators generate.
    ///
    /// Options stay as they are if they choose their rules (`rules`, `upgrade`, `draw` or `base`),
    /// or if they need a dealt dice key, which only rules 1 use.
    #[must_use]
    pub fn with_newest_rules(mut self) -> Self {
        let is_chosen =
            self.rules.is_some() || self.upgrade.is_some() || self.draw || self.base.is_some();
        let needs_dealer = self.dice_key == Some(DiceKeySource::Dealer)
            || self.nodes.is_some_and(|nodes| usize::from(nodes) > MEMBERS)
            || dealer_flaw(&self.flaws).is_some();
        if !is_chosen && !needs_dealer {
            self.rules = Some(rules::NEWEST);
            self.dice_key = Some(DiceKeySource::Chain);
        }
        self
    }
}

/// Returns the flaw among these that exists only in a dealt dice key.
pub(crate) fn dealer_flaw(flaws: &[String]) -> Option<&String> {
    flaws.iter().find(|name| canary::flaw(name) == Some(Flaw::ThresholdTooLow))
}

#[cfg(test)]
mod tests {
    use super::super::options::tests::options;
    use super::*;
    use crate::config::PartialConfig;

    #[test]
    fn options_that_choose_no_rules_get_the_newest() {
        for line in ["", "--profile ble", "--nodes 128", "--changes 1", "--dice-key chain"] {
            let config = options(line).with_newest_rules().config(1).unwrap();
            let expected = (Some(rules::NEWEST), DiceKeySource::Chain);
            assert_eq!((config.rules, config.dice_key), expected, "{line}");
        }
    }

    #[test]
    fn options_that_choose_or_need_older_rules_are_unchanged() {
        let lines = [
            "--rules 2",
            "--upgrade 1s",
            "--draw",
            "--nodes 129",
            "--dice-key dealer",
            "--flaw threshold-too-low",
        ];
        let from_file = NetworkOptions {
            base: PartialConfig::from_json("{}").ok(),
            ..NetworkOptions::default()
        };
        for options in lines.map(options).into_iter().chain([from_file]) {
            for seed in 1..20 {
                let expected = options.config(seed).unwrap();
                assert_eq!(options.clone().with_newest_rules().config(seed).unwrap(), expected);
            }
        }
    }
}
