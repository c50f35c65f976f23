//! Monte Carlo simulation of a strategy on the real table engine.
//!
//! A hand lasts until the shooter sevens out, and hands are grouped into sessions. Each session
//! has its own dice and all counts are integers, so the result depends on the seed but not on the
//! number of threads.
//!
//! The player never runs out of chips, which keeps hands comparable. The simulation separately
//! counts the sessions in which a given bankroll would not have covered all bets.

mod report;

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;

use bitcraps_protocol::craps::hand::{Hand, Why};
use bitcraps_protocol::craps::{Bet, Chips, Dice, Number, Refusal, Rules};
use bitcraps_protocol::rng::Rng;

use super::{Stakes, Strategy};
use crate::hands::BadLine;
pub use report::{Interval, Report};

/// The parameters of a simulation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Plan {
    /// The number of hands.
    pub hands: u64,
    /// The number of hands per session.
    pub session: u64,
    /// The starting bankroll of each session.
    pub bankroll: Chips,
    /// The seed for all dice.
    pub seed: u64,
    /// The number of worker threads.
    pub threads: usize,
}

/// Groups bets with the same house edge: by bet, stake and point.
type Kind = (Bet, Chips, Option<Number>);

/// Aggregated results. Tallies can be merged in any order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Tally {
    rolls: u64,
    nets: BTreeMap<i64, u64>,
    lengths: BTreeMap<u64, u64>,
    /// The number of times that each bet was placed.
    made: BTreeMap<Kind, u64>,
    /// The number of complete sessions.
    sessions: u64,
    /// The number of sessions that exhausted the bankroll.
    ruined: u64,
}

/// Runs the simulation. Calls `progress` after each session with the number of hands played.
///
/// # Errors
///
/// Fails if a table with these rules never accepts one of the strategy's bets.
pub fn run(
    strategy: &Strategy,
    rules: &Rules,
    plan: &Plan,
    progress: impl Fn(u64) + Sync,
) -> Result<Report, BadLine> {
    let length = plan.session.max(1);
    let sessions = plan.hands.div_ceil(length);
    let (next, played) = (AtomicU64::new(0), AtomicU64::new(0));
    let is_over = AtomicBool::new(false);
    let refused: Mutex<Option<(u64, BadLine)>> = Mutex::new(None);
    let work = || {
        let mut player = Player::new(strategy, rules, plan);
        while !is_over.load(Ordering::Relaxed) {
            let session = next.fetch_add(1, Ordering::Relaxed);
            if session >= sessions {
                break;
            }
            let hands = length.min(plan.hands - session * length);
            if let Err(bad) = player.play(session, hands) {
                is_over.store(true, Ordering::Relaxed);
                let mut refused = refused.lock().expect("the lock is not poisoned");
                // Sessions start in order, so the same error wins for any number of threads.
                if refused.as_ref().is_none_or(|(first, _)| session < *first) {
                    *refused = Some((session, bad));
                }
            }
            progress(played.fetch_add(hands, Ordering::Relaxed) + hands);
        }
        player.tally
    };
    let mut tally = Tally::default();
    thread::scope(|scope| {
        let threads: Vec<_> = (0..plan.threads.max(1)).map(|_| scope.spawn(work)).collect();
        for thread in threads {
            tally.add(thread.join().expect("a simulation does not panic"));
        }
    });
    match refused.into_inner().expect("the lock is not poisoned") {
        Some((_, bad)) => Err(bad),
        None => Ok(Report::of(&tally, rules, plan)),
    }
}

struct Player<'a> {
    strategy: &'a Strategy,
    plan: &'a Plan,
    /// The initial state of the table.
    fresh: Hand,
    rng: Rng,
    /// A cache of the accepted odds by flat bet, which are slow to compute.
    odds: BTreeMap<(Bet, Chips, Option<Number>), Option<Stakes>>,
    tally: Tally,
}

impl<'a> Player<'a> {
    fn new(strategy: &'a Strategy, rules: &Rules, plan: &'a Plan) -> Self {
        let fresh = Hand::new(rules.clone(), Hand::MAX_BANKROLL, Hand::BANK)
            .expect("the rules are valid, and the chips fit");
        let mut seed = [0; 32];
        seed[..8].copy_from_slice(&plan.seed.to_le_bytes());
        let rng = Rng::new(seed);
        Self { strategy, plan, fresh, rng, odds: BTreeMap::new(), tally: Tally::default() }
    }

    /// Plays one session of `hands` hands.
    fn play(&mut self, session: u64, hands: u64) -> Result<(), BadLine> {
        let mut dice = self.rng.fork(&format!("session {session}"));
        let mut hand = self.fresh.clone();
        let mut worth = Hand::MAX_BANKROLL.0;
        let mut least = u128::from(worth);
        let (mut up, mut has_changed) = (Vec::new(), true);
        for _ in 0..hands {
            let mut rolls = 0;
            loop {
                if has_changed {
                    self.bet(&mut hand, &mut up)?;
                    least = least.min(hand.bankroll(None));
                }
                let settlement = hand.roll(throw(&mut dice));
                rolls += 1;
                // If nothing changed, no new bet can be missing. A 7 opens some bets.
                has_changed = !settlement.resolved.is_empty()
                    || !settlement.moved.is_empty()
                    || settlement.point_before != settlement.point_after
                    || settlement.dice.total() == 7;
                for stays in settlement.resolved.iter().filter(|resolved| resolved.stays) {
                    // A winning bet that stays up counts as placed again.
                    let kind = (stays.bet, stays.stake, settlement.point_before);
                    *self.tally.made.entry(kind).or_default() += 1;
                }
                if settlement.seven_out {
                    break;
                }
            }
            let stakes: u128 = hand.table().bets().map(|(.., stake)| u128::from(stake.0)).sum();
            let now = u64::try_from(hand.bankroll(None) + stakes).expect("the bank held no more");
            let net = now.wrapping_sub(worth).cast_signed();
            worth = now;
            self.tally.rolls += rolls;
            *self.tally.nets.entry(net).or_default() += 1;
            *self.tally.lengths.entry(rolls).or_default() += 1;
        }
        if hands == self.plan.session {
            let spent = u128::from(Hand::MAX_BANKROLL.0) - least;
            self.tally.sessions += 1;
            self.tally.ruined += u64::from(spent > u128::from(self.plan.bankroll.0));
        }
        Ok(())
    }

    /// Places every missing bet that is open.
    fn bet(&mut self, hand: &mut Hand, up: &mut Vec<(Bet, Chips)>) -> Result<(), BadLine> {
        loop {
            up.clear();
            up.extend(hand.table().bets().map(|(_, bet, stake)| (bet, stake)));
            let point = hand.table().point();
            let odds = |bet: Bet| {
                let flat = up.iter().find(|(flat, _)| bet.flat() == Some(*flat))?.1;
                *self.odds.entry((bet, flat, point)).or_insert_with(|| {
                    let choice = hand.table().choice_of(hand.player(None), bet, Hand::MAX_BANKROLL);
                    choice.ok().as_ref().map(Stakes::of)
                })
            };
            let mut is_done = true;
            for wanted in self.strategy.missing(point, up, odds) {
                match hand.bet(wanted.bet, wanted.amount) {
                    Ok(()) => {
                        let kind = (wanted.bet, wanted.amount, point);
                        *self.tally.made.entry(kind).or_default() += 1;
                        // Only put bets can take odds immediately.
                        is_done &= !matches!(wanted.bet, Bet::Put(_));
                    }
                    Err(Why::Table(refusal)) if is_early(&refusal) => {}
                    Err(why) => {
                        let error = format!("{} {}: {why}", wanted.bet, wanted.amount);
                        return Err(BadLine { line: wanted.line, field: String::new(), error });
                    }
                }
            }
            if is_done {
                return Ok(());
            }
        }
    }
}

/// Returns whether the bet was refused only because it is not open yet.
const fn is_early(refusal: &Refusal) -> bool {
    matches!(
        refusal,
        Refusal::PuckOn { .. }
            | Refusal::PuckOff
            | Refusal::HandUnderway
            | Refusal::NoSevenBefore
            | Refusal::NoFlatBet { .. }
    )
}

fn throw(rng: &mut Rng) -> Dice {
    let outcome = rng.below(36) as u8;
    Dice::new(outcome / 6 + 1, outcome % 6 + 1).expect("both are faces")
}

impl Tally {
    fn add(&mut self, other: Self) {
        fn sum<K: Ord>(into: &mut BTreeMap<K, u64>, from: BTreeMap<K, u64>) {
            for (key, count) in from {
                *into.entry(key).or_default() += count;
            }
        }
        self.rolls += other.rolls;
        sum(&mut self.nets, other.nets);
        sum(&mut self.lengths, other.lengths);
        sum(&mut self.made, other.made);
        self.sessions += other.sessions;
        self.ruined += other.ruined;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plan(hands: u64, threads: usize) -> Plan {
        Plan { hands, session: 50, bankroll: Chips(500), seed: 7, threads }
    }

    fn report(strategy: &str, plan: &Plan) -> Report {
        let strategy = Strategy::parse(strategy.as_bytes()).unwrap();
        run(&strategy, &Rules::default(), plan, |_| {}).unwrap()
    }

    #[test]
    fn the_result_depends_on_the_seed_but_not_on_the_threads() {
        let molly = "pass 10\ncome 10, at most 2\nodds 2x";
        let one = report(molly, &plan(1_020, 1));
        assert_eq!(one, report(molly, &plan(1_020, 3)));
        assert_ne!(one, report(molly, &Plan { seed: 8, ..plan(1_020, 1) }));
        assert_eq!((one.hands, one.sessions), (1_020, 20));
    }

    #[test]
    fn mean_matches_the_exact_house_edge() {
        for strategy in
            ["pass 10\nodds 2x", "point: place 5 10, place 6 12, field 5", "dont pass 10"]
        {
            let report = report(strategy, &plan(20_000, 2));
            let Interval { low, high, .. } = report.mean;
            let computed = report.computed_mean.unwrap();
            assert!(computed < 0.0, "{strategy}");
            assert!(
                (low..=high).contains(&computed),
                "{strategy}: {low} to {high}, not {computed}"
            );
        }
    }

    #[test]
    fn bet_that_is_never_accepted_is_an_error() {
        let strategy = Strategy::parse(b"pass 10\nplace 6 10").unwrap();
        let bad = run(&strategy, &Rules::default(), &plan(1_000, 2), |_| {}).unwrap_err();
        assert!(
            bad.to_string().starts_with("line 2: place:6 10: the stake must be a multiple of 6")
        );
    }

    #[test]
    fn a_small_bankroll_is_ruined_more_often() {
        let ruined = |bankroll| {
            let plan = Plan { bankroll: Chips(bankroll), ..plan(5_000, 2) };
            report("pass 10\nodds 2x", &plan).ruined
        };
        assert_eq!((ruined(9), ruined(1_000_000)), (100, 0));
        assert!((1..100).contains(&ruined(300)), "{}", ruined(300));
    }
}
