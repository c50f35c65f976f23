//! Rare states that a large swarm must reach. A check proves nothing if no run ever comes near what
//! it forbids, so a large swarm that misses one of these states fails.

use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::craps::Bet;

use crate::adversary;
use crate::run::RunReport;

/// Minimum number of drawn runs at which a swarm must reach every state. Each state is frequent
/// enough that none is missed by chance.
pub const RUNS: u64 = 400;

/// Minimum number of drawn runs at which a swarm must follow every strategy.
pub const RUNS_FOR_STRATEGIES: u64 = 1_000;

/// The states, by their names in [`RunReport::counters`].
pub const STATES: &[&str] = &[
    // Views.
    "view skipped",
    "several views skipped at once",
    "final by a descendant",
    "evidence found",
    "peer blamed",
    // Faults and their consequences.
    "partition",
    "one-way partition",
    "partition healed",
    "crash",
    "restarted",
    "restarted from a base",
    "state fetched",
    "signature job finished",
    "snapshot job finished",
    "records lost in a crash",
    "torn tail",
    "disk lied",
    "disk wiped",
    "disk full",
    "read error",
    "damaged journal refused",
    "validator abstained",
    "wall clock jumped",
    "delivery schemed",
    "new key proposed",
    "network key changed",
    "member excluded",
    "excluded member kept sending",
    "member missed an exclusion",
    // Light nodes and relays.
    "light node restarted",
    "light node's command accepted",
    "light node verified an entry",
    "light node verified an absence",
    "light node verified a receipt",
    "light node saw its dice",
    "relay forwarded",
    "dial led to a link",
    // After recovery.
    "roll due after recovery",
    "gossip probe passed",
    "finality probe passed",
    // Epochs.
    "restarted several epochs behind",
    "epoch ended",
    "epoch begun with votes forgotten",
    "preparation given up",
    // Players.
    "operation refused",
    "command failed",
    "player left the network",
    "newcomer joined",
    "shooter let the time pass",
    "the house threw the dice",
    // Rules 3.
    "upgraded with bets up",
    "state with standings",
    "light node claimed an invitation",
    "empty account removed",
    // Dice.
    "share given after finality",
    "block final before there was a dice key",
    "dice key made without every dealer",
    "bad dealer left out",
    // New networks.
    "first block in time",
    // Frozen rolls.
    "frozen roll carried over",
    "frozen roll redrawn in a differential test",
    "receipt of a redrawn roll verified",
    "released a withheld share",
    "dice withheld",
    "roll under an unconfirmed key",
    "dealer's removal approved automatically",
    "dealer's removal left to the owners",
    "offered the receipt of a pending roll",
    // Automatic proposals and approvals.
    "automatic vote checked",
    "near miss of a removal",
    "near miss of an upgrade",
    // Going back in time.
    "validator started from an old copy",
    "validator restored from a backup",
    "validator returned to an abandoned branch",
    "lost blocks fetched",
    "newcomer met a lost branch",
    "restored validator accused",
    "quorum restored",
    "validator went back after a fast clock",
    "all validators of four or more rolled back",
    // Deferred and aggregated votes.
    "late vote contradicted",
    "deferred vote forged",
    "nullification gathered",
    "gathered nullify vote broadcast",
    "gathered share broadcast",
    // Fallbacks that succeeded.
    "key fetched through a relay",
    "epoch ends fetched through a relay",
    "key verified with fetched epoch ends",
    "key fork repaired",
    "requested share received",
    "validator recovered from amnesia",
    "invalid command after recovery",
    "light node found a validator",
    "next leader requested its notarization",
    "light node was polled with a refused command",
    // Budgets of links between honest nodes.
    "honest peer throttled: requests",
    "honest peer throttled: players",
    "honest peer throttled: validators",
    "honest peer throttled: proposals",
    "honest peer paced: bytes",
    "honest peer paced: frames",
    "honest peer paced: announcements",
    // Scaled-down limits.
    "light node confirmed a refusal",
    "light node sent a burst",
    "light node's frames held",
    "hostile player re-signed a transaction",
    "link throttled",
    "relay's gossip throttled",
    "transaction cache full",
    "record cache full",
    "coin cache full",
    "share cache full",
    "proof cache full",
    "receipt cache full",
    "page of epoch ends full",
    "circuit limit reached",
    "idle circuit closed",
    "pause used up",
    "table abandoned",
    "settlement limit reached",
    "house roll limit reached",
    "reserved table slot withheld",
    "reserved table slot used",
    // Bounded waits of calm runs.
    "wait for a command",
    "wait for a roll at a busy table",
    "wait for a light node's bet",
    "wait for a bet",
    "wait for a light node's dice",
    "wait for the dice",
    "wait for a settlement",
    "wait for a pushed roll",
    "wait for a pushed bet",
    "wait for an idle block",
    "wait for a heartbeat",
    "wait for the end of the betting time",
    "wait for a house roll",
    "wait for a burst",
    "wait for a block after a partition",
    "wait for a roll after a sleep",
    "wait for a house roll after a sleep",
    "wait for a roll after a restart",
    "wait for an idle block after a restart",
    "wait for a roll after a player's restart",
    "wait for rolls after a leader's crash",
    "wait for a roll after the quorum's return",
    "wait for a later roll after an outage",
    "wait for the first dice key",
    "wait for a validator change",
    "wait for a roll around a validator change",
    "wait for a newcomer's blocks",
    "wait for a newcomer's snapshot",
    "wait for a light newcomer",
    "wait for an unconfirmed key",
    "wait for a change without a validator",
    "wait for shares that an aggregator kept",
    "wait for a roll among failing leaders",
    "wait for a leader's return",
    "wait for a roll among slow leaders",
];

/// Returns all kinds of bets. A large swarm must make a bet of each.
pub fn kinds() -> SortedSet<String> {
    Bet::all().map(kind).collect()
}

/// Returns the kind of a bet: its name without the number.
pub fn kind(bet: Bet) -> String {
    let name = bet.to_string();
    name.split_once(':').map_or(name.clone(), |(kind, _)| kind.to_owned())
}

/// Returns the states that the `drawn` runs of a swarm should have reached and did not. It is empty
/// for small swarms.
pub fn unreached(drawn: &[&RunReport]) -> Vec<String> {
    if (drawn.len() as u64) < RUNS {
        return Vec::new();
    }
    let mut counters = SortedMap::<&str, u64>::new();
    let mut bet_on = SortedSet::new();
    let mut followed = SortedSet::new();
    for report in drawn {
        for (name, count) in &report.counters {
            *counters.entry(name).or_default() += count;
        }
        let bets = report.tally.bets.keys().filter_map(|bet| bet.parse().ok());
        bet_on.extend(bets.map(kind));
        followed.extend(report.followed.keys().map(String::as_str));
    }
    let states = STATES.iter().copied().filter(|name| !counters.contains_key(name));
    let bets = kinds().into_iter().filter(|kind| !bet_on.contains(kind));
    let enough = drawn.len() as u64 >= RUNS_FOR_STRATEGIES;
    let strategies =
        adversary::playable().filter(|strategy| enough && !followed.contains(strategy.name));
    let states = states.map(str::to_owned).chain(bets.map(|bet| format!("a bet on {bet}")));
    states.chain(strategies.map(|strategy| format!("strategy {}", strategy.name))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::RunConfig;

    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn large_swarm_missing_a_coverage_goal_is_vacuous() {
        let config = RunConfig { faulty_ms: 1, stabilises_ms: 1, blocks: 1, ..RunConfig::dealt() };
        let mut report = config.run().report;
        report.counters = STATES.iter().map(|name| ((*name).to_owned(), 1)).collect();
        report.followed = adversary::playable().map(|it| (it.name.to_owned(), 1)).collect();
        report.tally.bets = Bet::all().map(|bet| (bet.to_string(), 1)).collect();
        let size = RUNS as usize;
        assert_eq!(unreached(&vec![&report; size]), Vec::<String>::new());
        report.counters.remove("torn tail");
        report.tally.bets.remove("field");
        report.followed.remove("torsion");
        assert_eq!(unreached(&vec![&report; size]), ["torn tail", "a bet on field"]);
        let lacking = ["torn tail", "a bet on field", "strategy torsion"];
        let larger = RUNS_FOR_STRATEGIES as usize;
        assert_eq!(unreached(&vec![&report; larger]), lacking);
        assert_eq!(unreached(&vec![&report; size - 1]), Vec::<String>::new());
        assert_eq!(unreached(&[]), Vec::<String>::new());
    }
}
