//! The strategies of hostile validators, by name. Most are rules that modify the messages of an
//! honest node.

use super::leaders::AGAINST_PROBATION;
use super::rules::{self, Act, Audience, Mutation, On, Rule};
use super::timing::AGAINST_TIMEOUT;

/// A strategy.
#[derive(Debug)]
pub struct Strategy {
    /// Its number. Strategies with the same number attack the same mechanism.
    pub number: u8,
    /// Its name, as passed to `--strategy`.
    pub name: &'static str,
    /// A description of the validator's behaviour.
    pub what: &'static str,
    /// Its implementation.
    pub how: How,
}

/// The implementation of a strategy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum How {
    /// These rules are applied to the messages of an honest node.
    Rules(&'static [Rule]),
    /// Two honest nodes share a key, and in each view reach different peers.
    Twins,
    /// Simulated by these disk faults, not by hostile nodes.
    Faults(&'static str),
    /// Not simulated, for this reason.
    Absent(&'static str),
}

pub(super) const fn rule(on: On, permille: u16, act: Act) -> Rule {
    Rule { on, permille, act }
}

const fn attack(on: On, permille: u16, attack: rules::Attack) -> Rule {
    rule(on, permille, Attack(attack))
}

pub(super) const fn strategy(
    number: u8,
    name: &'static str,
    what: &'static str,
    how: How,
) -> Strategy {
    Strategy { number, name, what, how }
}

use Act::*;
use How::*;
use rules::Attack::{
    Burst, DamageFrame, Fork, IllegalEntry, Mutate, Stuff, Usurp, WeakCertificate,
};

/// The strategies from which seeds draw, by number. [`all_strategies`] also has later ones.
pub const STRATEGIES: [Strategy; 59] = [
    strategy(1, "equivocate", "proposes two valid blocks in one view, and votes for both", Twins),
    strategy(
        2,
        "equivocate-widely",
        "sends different proposals to different peers",
        Rules(&[
            rule(On::Proposal, 400, EachItsOwn(Mutation::Payload)),
            rule(On::Proposal, 400, Split(Mutation::Payload)),
            rule(On::Notarize, 300, Split(Mutation::Block)),
        ]),
    ),
    strategy(3, "silent-leader", "makes no proposals", Rules(&[rule(On::Proposal, 700, Drop)])),
    strategy(
        4,
        "selective-proposal",
        "sends its proposal to one peer, or to almost a quorum",
        Rules(&[
            rule(On::Proposal, 300, OnlyTo(Audience::One)),
            rule(On::Proposal, 300, OnlyTo(Audience::QuorumLessOne)),
            rule(On::Proposal, 300, OnlyTo(Audience::Some)),
        ]),
    ),
    strategy(
        5,
        "late-proposal",
        "sends its proposal at about the time when others give up",
        Rules(&[rule(On::Proposal, 800, Late { least_ms: 200, most_ms: 1_500 })]),
    ),
    strategy(
        6,
        "stale-parent",
        "proposes a block on another parent than the newest notarized one",
        Rules(&[rule(On::Proposal, 600, Instead(Mutation::Parent))]),
    ),
    strategy(
        7,
        "invalid-payload",
        "proposes a block with a wrong body, state root, epoch or network",
        Rules(&[rule(On::Proposal, 700, Instead(Mutation::Payload))]),
    ),
    strategy(
        7,
        "misplaced-body",
        "proposes closing, opening and ordinary blocks at any position in an epoch",
        Rules(&[rule(On::Proposal, 900, Instead(Mutation::BodyKind))]),
    ),
    strategy(
        8,
        "withhold-body",
        "votes for a block that hardly any peer has, and does not hand it out",
        Rules(&[
            rule(On::Proposal, 700, OnlyTo(Audience::QuorumLessOne)),
            rule(On::BlockResponse, 900, Drop),
        ]),
    ),
    strategy(
        9,
        "impersonate",
        "votes in the name of others, and proposes in their views",
        Rules(&[
            rule(On::Notarize, 60, Also(Mutation::Usurped)),
            rule(On::Vote, 30, Also(Mutation::Voter)),
        ]),
    ),
    strategy(
        10,
        "double-notarize",
        "votes to notarize two blocks of a view",
        Rules(&[
            rule(On::Notarize, 400, Also(Mutation::Block)),
            rule(On::Notarize, 400, Split(Mutation::Block)),
        ]),
    ),
    strategy(
        11,
        "nullify-and-finalize",
        "votes both to nullify and to finalize a view",
        Rules(&[
            rule(On::Finalize, 500, Also(Mutation::Nullify)),
            rule(On::Finalize, 300, Split(Mutation::Nullify)),
            rule(On::Nullify, 500, Also(Mutation::Finalize)),
        ]),
    ),
    strategy(
        12,
        "nullify-only",
        "votes only to nullify",
        Rules(&[
            rule(On::Proposal, 1_000, Drop),
            rule(On::Notarize, 1_000, Instead(Mutation::Nullify)),
            rule(On::Finalize, 1_000, Drop),
        ]),
    ),
    strategy(
        13,
        "unfounded-votes",
        "votes to finalize what it did not notarize, and to notarize after it nullified",
        Rules(&[
            rule(On::Notarize, 500, Instead(Mutation::Finalize)),
            rule(On::Nullify, 500, Also(Mutation::Kind)),
            rule(On::Finalize, 200, Also(Mutation::View)),
        ]),
    ),
    strategy(
        14,
        "release-to-one",
        "sends its votes to one peer, or late",
        Rules(&[
            rule(On::Vote, 400, OnlyTo(Audience::One)),
            rule(On::Vote, 300, Late { least_ms: 20, most_ms: 3_000 }),
            rule(On::Certificate, 900, OnlyTo(Audience::One)),
        ]),
    ),
    strategy(
        15,
        "hidden-certificate",
        "holds certificates and answers back, and shows them to one peer much later",
        Rules(&[
            rule(On::Certificate, 600, Late { least_ms: 500, most_ms: 6_000 }),
            rule(On::Certificate, 1_000, OnlyTo(Audience::One)),
            rule(On::BlockResponse, 700, Drop),
            rule(On::Relay, 700, Drop),
            rule(On::Finalize, 500, OnlyTo(Audience::One)),
        ]),
    ),
    strategy(
        16,
        "amnesia",
        "forgets its votes and votes again",
        Faults("disks that lose durable records: `faults.liars` in a configuration"),
    ),
    strategy(
        17,
        "cross-domain",
        "signs votes for another epoch or network",
        Rules(&[rule(On::Vote, 60, Also(Mutation::Context))]),
    ),
    strategy(
        18,
        "far-future",
        "votes for views far in the future",
        Rules(&[rule(On::Vote, 900, Also(Mutation::FarView))]),
    ),
    strategy(
        19,
        "outdated",
        "repeats old votes and certificates",
        Rules(&[rule(On::Vote, 500, Replay { count: 4 })]),
    ),
    strategy(
        20,
        "forged-certificate",
        "sends certificates with too few, repeated or unrelated votes",
        Rules(&[rule(On::Vote, 60, Also(Mutation::Certificate))]),
    ),
    strategy(
        21,
        "torsion",
        "sends signatures that a careless verifier accepts",
        Rules(&[rule(On::Vote, 60, Instead(Mutation::Signature))]),
    ),
    strategy(
        22,
        "bad-signatures",
        "sends an invalid signature now and then",
        Rules(&[rule(On::Vote, 15, Also(Mutation::Signature))]),
    ),
    strategy(
        23,
        "malleable",
        "sends messages in other than the canonical encoding",
        Rules(&[rule(On::Vote, 60, Instead(Mutation::Encoding))]),
    ),
    strategy(
        24,
        "sync-lies",
        "sends false statuses and epoch ends, and changed, late or no answers",
        Rules(&[
            rule(On::Status, 500, Instead(Mutation::FalseResponse)),
            rule(On::BlockResponse, 200, Instead(Mutation::FalseResponse)),
            rule(On::BlockResponse, 400, Drop),
            rule(On::BlockResponse, 300, Late { least_ms: 100, most_ms: 3_000 }),
        ]),
    ),
    strategy(
        24,
        "stonewall",
        "sends false statuses, so that lagging nodes ask it, and never answers",
        Rules(&[
            rule(On::Status, 1_000, Instead(Mutation::FalseResponse)),
            rule(On::BlockResponse, 1_000, Drop),
        ]),
    ),
    strategy(
        25,
        "replay-flood",
        "replays everything it has received to all peers",
        Rules(&[rule(On::Vote, 300, Replay { count: 32 })]),
    ),
    strategy(
        26,
        "garbage",
        "sends random bytes",
        Rules(&[rule(On::Vote, 40, Garbage), rule(On::BlockResponse, 100, Garbage)]),
    ),
    strategy(27, "deaf", "ignores most messages", Rules(&[rule(On::Heard, 700, Drop)])),
    strategy(
        28,
        "desynchronise",
        "sends nullify votes and certificates to some peers, so that others fall behind",
        Rules(&[
            rule(On::Nullify, 800, OnlyTo(Audience::Some)),
            rule(On::Certificate, 800, OnlyTo(Audience::Some)),
            rule(On::Notarize, 400, OnlyTo(Audience::Some)),
            rule(On::Finalize, 400, Drop),
        ]),
    ),
    strategy(
        29,
        "gray-leader",
        "is slow, but not too slow, and sends the next leader nothing",
        Rules(&[
            rule(On::Proposal, 900, Late { least_ms: 150, most_ms: 240 }),
            rule(On::Vote, 500, OnlyTo(Audience::AllButNextLeader)),
        ]),
    ),
    strategy(
        30,
        "censor",
        "puts only its own transactions into blocks",
        Rules(&[rule(On::HeardTransaction, 1_000, Drop)]),
    ),
    strategy(
        31,
        "wrong-clock",
        "votes with absurd times",
        Rules(&[rule(On::Notarize, 700, Instead(Mutation::Time))]),
    ),
    strategy(
        32,
        "bad-relay",
        "relays messages not at all, several times, late or changed",
        Rules(&[
            rule(On::Relay, 400, Drop),
            rule(On::Relay, 200, Repeat),
            rule(On::Relay, 200, Late { least_ms: 10, most_ms: 2_000 }),
            rule(On::Relay, 20, Instead(Mutation::Encoding)),
        ]),
    ),
    strategy(
        33,
        "relay-flood",
        "repeats messages that others must relay",
        Rules(&[rule(On::Vote, 600, Repeat), rule(On::Transaction, 600, Repeat)]),
    ),
    strategy(
        34,
        "last-revealer",
        "sends its share of a coin late or never",
        Rules(&[
            rule(On::Share, 500, Instead(Mutation::NoShare)),
            rule(On::Share, 400, Late { least_ms: 50, most_ms: 3_000 }),
        ]),
    ),
    strategy(
        35,
        "abort-grinding",
        "votes to nullify views whose dice it may know",
        Rules(&[rule(On::Share, 900, Instead(Mutation::Nullify))]),
    ),
    strategy(
        36,
        "bad-share",
        "sends invalid shares of coins",
        Rules(&[rule(On::Share, 500, Instead(Mutation::Share))]),
    ),
    strategy(
        37,
        "bad-shares",
        "deals invalid shares to some members",
        Rules(&[rule(On::Deal, 1_000, Instead(Mutation::Shares))]),
    ),
    strategy(
        37,
        "wrong-degree",
        "deals with a polynomial of the wrong degree",
        Rules(&[rule(On::Deal, 1_000, Instead(Mutation::Degree))]),
    ),
    strategy(
        37,
        "copied-key",
        "deals with the one-time key of another dealer, so that complaints reveal that one's shares",
        Rules(&[rule(On::Deal, 1_000, Instead(Mutation::CopiedKey))]),
    ),
    strategy(
        37,
        "rogue-key",
        "deals a secret that depends on another dealer's, or with an invalid one-time key",
        Rules(&[
            rule(On::Deal, 300, Instead(Mutation::NoKey)),
            rule(On::Deal, 1_000, Instead(Mutation::RogueKey)),
        ]),
    ),
    strategy(
        37,
        "two-deals",
        "sends different deals to different members",
        Rules(&[rule(On::Deal, 1_000, Split(Mutation::SecondDeal))]),
    ),
    strategy(
        37,
        "false-complaints",
        "complains about good deals",
        Rules(&[
            rule(On::Attest, 800, Instead(Mutation::FalseComplaint)),
            rule(On::Attest, 1_000, EachItsOwn(Mutation::OtherDeals)),
        ]),
    ),
    strategy(
        37,
        "no-deal",
        "takes no part in making the key",
        Rules(&[rule(On::Deal, 1_000, Drop), rule(On::Attest, 1_000, Drop)]),
    ),
    strategy(
        37,
        "late-dealer",
        "deals and confirms late, or too late",
        Rules(&[
            rule(On::Deal, 900, Late { least_ms: 500, most_ms: 8_000 }),
            rule(On::Attest, 900, Late { least_ms: 500, most_ms: 8_000 }),
        ]),
    ),
    strategy(
        37,
        "early-deal",
        "deals for the next version of the key, before its members are known",
        Rules(&[rule(On::Deal, 1_000, Instead(Mutation::EarlyDeal))]),
    ),
    strategy(
        38,
        "late-bet",
        "bets on a roll that has already been thrown",
        Rules(&[rule(On::Vote, 500, LateBet)]),
    ),
    strategy(
        39,
        "double-spend",
        "sends conflicting transfers to different peers",
        Rules(&[rule(On::Vote, 200, DoubleSpend)]),
    ),
    strategy(
        39,
        "unpayable-flood",
        "fills the mempool with transfers that many poor accounts cannot pay",
        Rules(&[rule(On::Vote, 500, UnpayableFlood)]),
    ),
    strategy(
        39,
        "payment-flood",
        "has accounts with one chip pay themselves without end",
        Rules(&[rule(On::Vote, 500, PaymentFlood)]),
    ),
    strategy(
        40,
        "adaptive",
        "the faulty validators change with every epoch",
        Faults("validators that change: `changes` in a configuration"),
    ),
    strategy(
        41,
        "bad-gatherer",
        "does not say what the votes that it gathered add up to, or says it to few, late or wrongly",
        Rules(&[
            rule(On::Aggregate, 300, Drop),
            rule(On::Aggregate, 300, OnlyTo(Audience::Some)),
            rule(On::Aggregate, 300, Late { least_ms: 50, most_ms: 1_500 }),
            rule(On::Aggregate, 500, Instead(Mutation::Certificate)),
        ]),
    ),
    strategy(
        42,
        "mutate",
        "changes one field of any message, or replays it in another epoch, and signs it properly",
        Rules(&[
            attack(On::Proposal, 220, Mutate),
            attack(On::Share, 100, Mutate),
            attack(On::Vote, 15, Mutate),
            attack(On::Aggregate, 100, Mutate),
            attack(On::Key, 200, Mutate),
            attack(On::Proof, 200, Mutate),
            attack(On::Response, 50, Mutate),
            attack(On::View, 200, Mutate),
            attack(On::View, 60, rules::Attack::Replay),
            attack(On::Proposal, 30, Burst),
            attack(On::View, 10, Burst),
        ]),
    ),
    strategy(
        42,
        "weak-certificates",
        "sends certificates with a missing, repeated or wrongly signed vote, wherever they occur",
        Rules(&[
            attack(On::Proposal, 120, WeakCertificate),
            attack(On::Aggregate, 150, WeakCertificate),
            attack(On::Proof, 300, WeakCertificate),
            attack(On::Response, 150, WeakCertificate),
            attack(On::View, 80, WeakCertificate),
        ]),
    ),
    strategy(
        42,
        "illegal-blocks",
        "proposes well-formed blocks with illegal transactions, coins, rolls and commitments",
        Rules(&[attack(On::Block, 850, Stuff), attack(On::Proposal, 330, IllegalEntry)]),
    ),
    strategy(
        42,
        "usurp",
        "proposes valid blocks in the views of other leaders",
        Rules(&[attack(On::View, 120, Usurp)]),
    ),
    strategy(
        42,
        "forged-answers",
        "answers lagging nodes and light nodes with forks, snapshots and proofs that are not final",
        Rules(&[attack(On::Proof, 400, Fork), attack(On::View, 150, Fork)]),
    ),
    strategy(
        42,
        "damaged-frames",
        "changes, truncates and replays frames, also in handshakes",
        Rules(&[attack(On::View, 150, DamageFrame)]),
    ),
];

/// Returns all strategies, by number.
pub fn all_strategies() -> impl Iterator<Item = &'static Strategy> {
    STRATEGIES.iter().chain(AGAINST_PROBATION).chain(AGAINST_TIMEOUT)
}

/// Returns the strategy with this name.
pub fn named(name: &str) -> Option<&'static Strategy> {
    all_strategies().find(|strategy| strategy.name == name)
}

impl Strategy {
    /// Whether it attacks key generation, and so has no effect if the key came from a dealer.
    pub const fn makes_keys(&self) -> bool {
        self.number == 37
    }

    /// Whether it attacks vote aggregation, and so has no effect if votes are not aggregated.
    pub const fn gathers(&self) -> bool {
        self.number == 41
    }

    /// Whether it acts only while dice are rolled.
    pub(crate) fn needs_rolls(&self) -> bool {
        let needs_roll = |rule: &Rule| rule.on == On::Share || rule.act == LateBet;
        matches!(self.how, Rules(rules) if rules.iter().all(needs_roll))
    }

    /// Whether it is one of the generic adversaries, which every hostile node of a run follows.
    pub const fn is_generic(&self) -> bool {
        self.number == 42
    }
}

/// Returns those of [`STRATEGIES`] that a hostile validator can follow.
pub fn playable() -> impl Iterator<Item = &'static Strategy> {
    STRATEGIES.iter().filter(|strategy| matches!(strategy.how, Rules(_) | Twins))
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::collections::SortedSet;

    use super::*;
    use crate::config::{DiceKeySource, RunConfig, Workload};

    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn each_strategy_runs_without_violations_among_four_nodes() {
        let strategies = playable().chain(AGAINST_PROBATION).chain(AGAINST_TIMEOUT);
        for strategy in bitcraps_protocol::testing::sampling::sample(strategies, 3) {
            let workload = Workload { every_ms: 40, mix: [2, 4, 5, 3, 0], ..Workload::default() };
            let strategies = vec![strategy.name.to_owned()];
            let mut config = RunConfig { byzantine: 1, strategies, workload, ..RunConfig::dealt() };
            if strategy.makes_keys() {
                config.dice_key = DiceKeySource::Chain;
            }
            if strategy.gathers() {
                config.gathers_from = Some(4);
            }
            let follows = |seed| {
                let report = RunConfig { seed, ..config.clone() }.run().report;
                assert_eq!(report.violation, None, "{}, seed {seed}", strategy.name);
                // Funding puppets only prepares a flood.
                let prepared = report.counters.get("funded puppets").copied().unwrap_or(0);
                report.followed.get(strategy.name).is_some_and(|times| *times > prepared)
            };
            assert!((1..=8).any(follows), "{} was never followed", strategy.name);
        }
    }

    #[test]
    fn all_strategies_are_listed_in_order() {
        let mut numbers: Vec<u8> = all_strategies().map(|strategy| strategy.number).collect();
        assert!(numbers.is_sorted());
        numbers.dedup();
        assert_eq!(numbers, (1..=44).collect::<Vec<u8>>());
        let names: SortedSet<_> = all_strategies().map(|strategy| strategy.name).collect();
        assert_eq!(names.len(), all_strategies().count());
        assert!(STRATEGIES.iter().all(|strategy| named(strategy.name).is_some()));
        assert!(!STRATEGIES.iter().any(|it| matches!(it.how, Absent(_))), "each can be tried");
    }
}
