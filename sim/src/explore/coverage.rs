//! Coverage of the core's rejection and fault variants, as reported by honest nodes. A guard that
//! no run triggers could be missing without any run failing.
//!
//! Nodes count the variants themselves, with exhaustive matches. Each variant is a counter of the
//! run, under a name such as `Rejection::NoAccount`.

use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::simulation::counted_variants;

use crate::world::World;

/// The variants that drawn runs cannot trigger, each with the reason.
pub const UNREACHABLE: &[(&str, &str)] = &[
    ("Invalid::UnknownParent", "consensus executes a block's ancestors first"),
    ("Invalid::OutOfOrder", "consensus checks height, view and time before the chain does"),
    ("BadRecord::NoRoom", "a body with more records cannot be decoded"),
    ("BadRecord::Excluded", "no adversary deals again after a complaint has excluded it"),
    ("Refusal::MempoolFull", "no drawn workload has 1,024 executable transactions pending at once"),
    ("Refusal::Unproven", "only a light node's results have it, and those count rejections"),
    ("Refusal::UnknownRefusal", "no simulated peer is of a later release"),
    ("Refusal::NoPlayer", "no workload submits at a relay"),
    ("Refusal::TooManyLetters", "the rate limit of chat applies first in a burst"),
    ("Refusal::Halted", "a run ends when an honest node halts"),
    ("Fault::WrongIdentity", "no adversary completes a Noise handshake under another identity"),
];

/// The variants that fewer than one in 14 drawn runs trigger. A swarm may miss them by chance.
const RARE: &[&str] = &[
    "BadChange::Card",
    "BadRecord::FalseComplaint",
    "BadRecord::Late",
    "BadRecord::NoSuchDeal",
    "BadRecord::OtherDeals",
    "Fault::Flooding",
    "Fault::Handshake",
    "Fault::NotAValidator",
    "Fault::Replay",
    "Fault::TooLarge",
    "Fault::TooLittleWork",
    "Fault::Unsealed",
    "Fault::WrongNetwork",
    "GameRejection::NoChips",
    "GameRejection::TooManyApplicants",
    "GameRejection::TooManyMembers",
    "GameRejection::TooManyWaiting",
    "Invalid::BadCoin",
    "Invalid::BadEnd",
    "Invalid::BadRecord",
    "Invalid::EpochIsOver",
    "Invalid::NoPendingRoll",
    "Invalid::TooManySettlements",
    "Invalid::Untrue",
    "Invalid::WrongBody",
    "RecordRefusal::Evidence",
    "RecordRefusal::Occupied",
    "Refusal::Muted",
    "Refusal::TooManyTables",
    "Rejection::DiceRest",
    "Rejection::NoRoom",
    "Rejection::TooManyTables",
    "RulesRefusal::Bets",
    "RulesRefusal::Odds",
    "RulesRefusal::Seats",
    "RulesRefusal::Vig",
    "RulesRefusal::WindowMillis",
    "Suspicion::Replay",
    "Untrue::BadDeal",
    "Untrue::Malformed",
    "Untrue::NotAMember",
    "craps::Refusal::NoSevenBefore",
    "craps::Refusal::NothingToRoll",
    "craps::Refusal::PauseUsedUp",
    "craps::Refusal::ShooterHasTime",
    "craps::Refusal::TooManyChips",
];

/// Adds the rejections and faults of a finished run to its counters.
pub(crate) fn collect(world: &mut World) {
    // All honest nodes share one set of counters, which outlives their processes.
    let honest = (0..world.nodes.len()).filter(|index| !world.roles.byzantine.contains(index));
    let node = honest.filter_map(|index| world.node(index)).next();
    for (name, count) in node.map(|node| node.coverage().take()).unwrap_or_default() {
        *world.counters.entry(name).or_default() += count;
    }
}

/// Whether a counter of a run counts a variant.
pub fn is_variant(counter: &str) -> bool {
    counter.contains("::")
}

/// Returns the variants that these counters lack, although runs can trigger them.
pub fn missed(counters: &SortedMap<String, u64>) -> Vec<&'static str> {
    let is_reachable = |name: &&str| UNREACHABLE.iter().all(|(listed, _)| listed != name);
    let variants = counted_variants().into_iter().filter(is_reachable);
    variants.filter(|name| !counters.contains_key(*name)).collect()
}

/// Returns the variants that these counters lack, although many drawn runs trigger them. Their guard
/// is probably gone.
pub fn missed_common(counters: &SortedMap<String, u64>) -> Vec<&'static str> {
    missed(counters).into_iter().filter(|name| !RARE.contains(name)).collect()
}

/// Returns summary lines that list the rejections and faults missing from these counters.
pub fn summary(counters: &SortedMap<String, u64>) -> Vec<String> {
    let variants = counted_variants();
    let reached = variants.iter().filter(|name| counters.contains_key(**name)).count();
    let mut lines =
        vec![format!("rejections and faults: {reached} of {} triggered", variants.len())];
    let missed = missed(counters);
    if !missed.is_empty() {
        lines.push(format!("  not triggered in these runs: {}", missed.join(", ")));
    }
    let unreachable = UNREACHABLE.iter().filter(|(name, _)| !counters.contains_key(*name));
    lines.extend(unreachable.map(|(name, reason)| format!("  out of reach: {name} ({reason})")));
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_variants_that_exist_are_listed_as_unreachable() {
        let variants = counted_variants();
        assert!(variants.iter().all(|name| is_variant(name)));
        for name in UNREACHABLE.iter().map(|(name, _)| name).chain(RARE) {
            assert!(variants.contains(name), "{name}");
        }
    }

    #[test]
    fn summary_lists_untriggered_variants() {
        let variants = counted_variants();
        let triggered = variants.iter().filter(|name| **name != "Fault::BadShare");
        let counters = triggered.map(|name| ((*name).to_owned(), 1)).collect();
        let (all, reached) = (variants.len(), variants.len() - 1);
        let expected = [
            format!("rejections and faults: {reached} of {all} triggered"),
            "  not triggered in these runs: Fault::BadShare".to_owned(),
        ];
        assert_eq!(summary(&counters), expected);
        assert_eq!(missed_common(&counters), ["Fault::BadShare"]);
        assert_eq!(summary(&SortedMap::new()).len(), 2 + UNREACHABLE.len());
    }
}
