//! The house rules of a hosted game, which last until the host names others.

use bitcraps_api::house::House;
use bitcraps_host::api::check_window;
use bitcraps_protocol::craps::Rules;
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::data_dir::layout::NIGHT_RULES;
use bitcraps_store::host_options;
use bitcraps_store::host_options::HostOption;

use super::long_shots::without_additions;
use crate::cli::args::HouseOptions;
use crate::cli::exit::Usage;
use crate::cli::house_rules::{has_rules_file, house_rules, overridden};

/// House rules, without the limits that follow from a night's bank or from a tournament.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct HouseRules {
    pub(super) rules: Rules,
    /// Whether they come from a file, to which a night's plan adds nothing.
    pub(super) is_exact: bool,
}

impl HouseRules {
    /// Returns the rules if `--rules` names them. Those replace all earlier ones.
    pub(crate) fn named(options: &HouseOptions) -> anyhow::Result<Option<Self>> {
        if options.rules.is_none() {
            return Ok(None);
        }
        let rules = house_rules(options)?;
        check_window(rules.window_ms).map_err(|error| Usage(error.message))?;
        Ok(Some(Self { rules, is_exact: has_rules_file(options) }))
    }

    /// Returns the latest night's rules: those of its open `table`, or else the stored ones.
    pub(super) fn last(data_dir: &DataDir, table: Option<&Rules>) -> Option<Self> {
        let stored = || House::read(data_dir.read(NIGHT_RULES).ok()??.as_bytes()).ok();
        let rules = table.cloned().or_else(stored)?;
        let is_exact = host_options::read(data_dir).iter().any(HostOption::is_rules_copy);
        Some(Self { rules: if is_exact { rules } else { without_additions(&rules) }, is_exact })
    }

    /// Returns the `named` rules, or else the `last` ones with the terms that `options` change.
    pub(super) fn choose(
        named: Option<Self>,
        last: Option<Self>,
        options: &HouseOptions,
    ) -> anyhow::Result<Self> {
        if let Some(named) = named {
            return Ok(named);
        }
        let Self { rules, is_exact } = last.unwrap_or_default();
        Ok(Self { rules: overridden(House::of(&rules), options)?, is_exact })
    }

    /// Whether a table with `rules` has these.
    pub(super) fn are_those_of(&self, rules: &Rules) -> bool {
        if self.is_exact {
            return self.rules == *rules;
        }
        without_additions(&self.rules) == without_additions(rules)
    }
}
