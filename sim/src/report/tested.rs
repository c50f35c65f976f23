//! The rules and the dice keys that runs have tested. They are counted in the final blocks, because
//! a network may never reach the rules of its configuration.

use std::fmt;

use bitcraps_protocol::beacon::generation::MEMBERS;
use bitcraps_protocol::chain::rules;
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::identity::Epoch;
use serde::Serialize;

use crate::config::{DiceKeySource, RunConfig};
use crate::oracle::Model;
use crate::run::RunReport;

/// The counters of final blocks under each version of the rules, from the first on.
const RULES_COUNTERS: [&str; rules::NEWEST as usize] = [
    "block under rules 1",
    "block under rules 2",
    "block under rules 3",
    "block under rules 4",
    "block under rules 5",
];

/// The counter of final blocks with the dice key of epoch 0, whose source is configured.
const FIRST_KEY_COUNTER: &str = "block with a dice key of epoch 0";

/// The counter of final blocks with the dice key of a later epoch, which is always generated.
const LATER_KEY_COUNTER: &str = "block with a dice key of a later epoch";

/// The checks that a run may have to skip. Each has a counter with the suffix " skipped".
const SKIPPABLE: [&str; 6] = [
    "check of an automatic vote",
    "check of the wait for attestations",
    "check of a table slot",
    "deadline of a dealer's removal",
    "gossip probe",
    "finality probe",
];

/// The rules and the dice keys of the final blocks of one or more runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Tested {
    /// The versions of the simulator that made the runs.
    pub versions: SortedSet<String>,
    /// Number of final blocks under each version of the rules.
    pub blocks_by_rules: SortedMap<u32, u64>,
    /// Number of final blocks with a dealt dice key.
    pub blocks_with_dealt_key: u64,
    /// Number of final blocks with a dice key that the validators generated.
    pub blocks_with_generated_key: u64,
    /// The configured rules of runs that recorded no block: those that ended before the first one, and
    /// those stored by 0.4.0 or earlier.
    pub rules_without_blocks: SortedSet<u32>,
    /// The reasons for older rules that were neither requested by number nor drawn.
    pub reasons: SortedSet<String>,
    /// Number of times that each check was skipped, if it was.
    pub skipped_checks: SortedMap<String, u64>,
    /// Number of runs with [ineffective faults](RunReport::ineffective_faults).
    pub runs_with_ineffective_faults: u64,
}

impl Tested {
    /// Adds up the reports of runs.
    pub fn of<'a>(reports: impl IntoIterator<Item = &'a RunReport>) -> Self {
        let mut tested = Self::default();
        reports.into_iter().for_each(|report| tested.add(report));
        tested
    }

    /// Adds the report of another run.
    pub fn add(&mut self, report: &RunReport) {
        let version = report.version.as_deref().unwrap_or("before 0.6.0"); // Stored by 0.5.0.
        self.versions.insert(version.to_owned());
        let count = |name: &str| report.counters.get(name).copied().unwrap_or(0);
        let counts = (rules::FIRST..).zip(RULES_COUNTERS.map(count));
        let counts: Vec<_> = counts.filter(|(_, blocks)| *blocks > 0).collect();
        for (version, blocks) in &counts {
            *self.blocks_by_rules.entry(*version).or_default() += blocks;
        }
        match report.config.dice_key {
            DiceKeySource::Dealer => self.blocks_with_dealt_key += count(FIRST_KEY_COUNTER),
            DiceKeySource::Chain => self.blocks_with_generated_key += count(FIRST_KEY_COUNTER),
        }
        self.blocks_with_generated_key += count(LATER_KEY_COUNTER);
        let first_rules = counts.first().map(|(version, _)| *version);
        if first_rules.is_none() {
            self.rules_without_blocks.insert(report.config.final_rules());
        }
        for check in SKIPPABLE {
            if let Some(times) = report.counters.get(&format!("{check} skipped")) {
                *self.skipped_checks.entry(check.to_owned()).or_default() += times;
            }
        }
        self.runs_with_ineffective_faults += u64::from(!report.ineffective_faults.is_empty());
        self.reasons.extend(reason(&report.config, first_rules));
    }

    /// Returns the rules and the dice keys as two short phrases.
    pub(crate) fn phrases(&self) -> [String; 2] {
        let versions =
            self.blocks_by_rules.iter().map(|(it, blocks)| (format!("rules {it}"), *blocks));
        let keys = [
            ("a dealt dice key".to_owned(), self.blocks_with_dealt_key),
            ("a generated dice key".to_owned(), self.blocks_with_generated_key),
        ];
        let configured = self.rules_without_blocks.iter().map(|it| format!(" under rules {it}"));
        let no_block = format!("no recorded block{}", Vec::from_iter(configured).join(" or"));
        [list(versions, &no_block), list(keys, "no dice key")]
    }
}

/// One line for the rules and the dice keys, and one for each version, reason and skipped check.
impl fmt::Display for Tested {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.versions.iter().try_for_each(|it| writeln!(formatter, "version: {it}"))?;
        writeln!(formatter, "tested: {}", self.phrases().join("; "))?;
        self.reasons
            .iter()
            .try_for_each(|it| writeln!(formatter, "  older rules, because {it}"))?;
        let mut skipped = self.skipped_checks.iter();
        skipped.try_for_each(|(check, times)| writeln!(formatter, "  skipped: {check} ({times})"))
    }
}

/// Returns the counters to increment for the block that the oracle has just executed.
pub(crate) fn counters(model: &Model) -> impl Iterator<Item = &'static str> + use<> {
    let version = model
        .reconfiguration
        .as_ref()
        .map_or(rules::FIRST, |reconfiguration| reconfiguration.rules);
    let key = if model.epoch == Epoch(0) { FIRST_KEY_COUNTER } else { LATER_KEY_COUNTER };
    let version = RULES_COUNTERS.get((version - rules::FIRST) as usize).copied();
    version.into_iter().chain(model.dice_key.map(|_| key))
}

/// Explains why a run started with older rules, unless its configuration names them. `first_rules` are
/// those of its first block.
fn reason(config: &RunConfig, first_rules: Option<u32>) -> Option<String> {
    if let Some(configured) = config.rules {
        let reason = "a hostile founder prevented the start under the configured rules";
        return first_rules.filter(|it| *it < configured).map(|_| reason.to_owned());
    }
    Some(if usize::from(config.nodes) > MEMBERS {
        format!("later rules generate a dice key, which at most {MEMBERS} validators can do")
    } else if config.upgrade_ms.is_some() {
        "an upgrade has to start from them".to_owned()
    } else if let Some(flaw) = config.dealer_flaw() {
        format!("the flaw {flaw} is in a dealt dice key, which only rules 1 use")
    } else if config.dice_key == DiceKeySource::Dealer {
        "the configuration has a dealt dice key, which only rules 1 use, and no `rules`".to_owned()
    } else {
        "the configuration was saved without `rules`".to_owned()
    })
}

/// Lists the items that have blocks. If there are several, each is followed by its number of blocks.
fn list(items: impl IntoIterator<Item = (String, u64)>, if_empty: &str) -> String {
    let items: Vec<_> = items.into_iter().filter(|(_, blocks)| *blocks > 0).collect();
    let counted = |(name, blocks): &(String, u64)| {
        format!("{name} ({blocks} block{})", if *blocks == 1 { "" } else { "s" })
    };
    match &items[..] {
        [] => if_empty.to_owned(),
        [(name, _)] => name.clone(),
        several => several.iter().map(counted).collect::<Vec<_>>().join(", "),
    }
}
