//! Monte Carlo simulation of a strategy on the real table engine.
//!
//! A hand lasts until the shooter sevens out, and hands are grouped into sessions. Each session
//! has its own dice and all counts are integers, so the result depends on the seed but not on the
//! number of threads.
//!
//! The player never runs out of chips, which keeps hands comparable. The simulation separately
//! counts the sessions in which a given bankroll would not have covered all bets, and those that
//! reached the win goal within that bankroll.

mod player;
mod report;

use std::num::NonZero;
use std::ops::ControlFlow;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;

use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::{Bet, Chips, Dice, Number, Rules};
use serde::Serialize;

use super::Strategy;
use super::warnings::Notes;
use crate::hands::BadLine;
use player::Player;
pub use report::{Interval, Report, Stops};

/// The parameters of a simulation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Plan {
    /// The number of hands. Fewer are played if sessions stop early.
    pub hands: u64,
    /// The number of hands per session.
    pub session: u64,
    /// The starting bankroll of each session.
    pub bankroll: Chips,
    /// The seed for all dice.
    pub seed: u64,
    /// The maximum number of threads. At most one per CPU is used.
    pub threads: usize,
}

/// One roll of a simulation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Roll {
    /// The session, from 1.
    pub session: u64,
    /// The point before the roll.
    pub point: Option<Number>,
    /// The bets that were up for the roll.
    pub up: SortedMap<Bet, Chips>,
    /// The dice.
    pub dice: Dice,
    /// The session's net result after the roll. A commission counts from when it is paid.
    pub net: i64,
}

/// Groups bets with the same house edge: by bet, stake and point.
type Kind = (Bet, Chips, Option<Number>);

/// Aggregated results. Tallies can be merged in any order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Tally {
    rolls: u64,
    nets: SortedMap<i64, u64>,
    lengths: SortedMap<u64, u64>,
    /// The number of times that each bet was placed or, if the strategy has state, decided.
    made: SortedMap<Kind, u64>,
    /// The number of complete sessions.
    sessions: u64,
    /// The number of sessions that exhausted the bankroll.
    ruined: u64,
    /// The complete sessions that reached a limit.
    stops: Stops,
    /// Whether a bet was taken down after its chances had changed, so that `made` misses its edge.
    is_edge_unknown: bool,
    notes: Notes,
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
            if let Err(bad) = player.play(session, hands, None) {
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
        let cpus = thread::available_parallelism().map_or(1, NonZero::get);
        // This thread works too, so the run completes even if the system refuses all others.
        let spawn = |_| thread::Builder::new().spawn_scoped(scope, work).ok();
        let threads: Vec<_> = (1..plan.threads.min(cpus)).map_while(spawn).collect();
        tally.add(work());
        for thread in threads {
            tally.add(thread.join().expect("a simulation does not panic"));
        }
    });
    match refused.into_inner().expect("the lock is not poisoned") {
        Some((_, bad)) => Err(bad),
        None => Ok(Report::of(&tally, strategy, rules, plan)),
    }
}

/// Plays the same hands as [`run`] on one thread, and calls `each` with every roll in order until
/// it breaks.
///
/// # Errors
///
/// Fails like [`run`].
pub fn trace(
    strategy: &Strategy,
    rules: &Rules,
    plan: &Plan,
    mut each: impl FnMut(Roll) -> ControlFlow<()>,
) -> Result<Report, BadLine> {
    let length = plan.session.max(1);
    let mut player = Player::new(strategy, rules, plan);
    for session in 0..plan.hands.div_ceil(length) {
        let hands = length.min(plan.hands - session * length);
        if player.play(session, hands, Some(&mut each))?.is_break() {
            break;
        }
    }
    Ok(Report::of(&player.tally, strategy, rules, plan))
}

impl Tally {
    fn add(&mut self, other: Self) {
        fn sum<K: Ord>(into: &mut SortedMap<K, u64>, from: SortedMap<K, u64>) {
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
        self.stops.stop_loss += other.stops.stop_loss;
        self.stops.win_goal += other.stops.win_goal;
        self.stops.win_goal_before_ruin += other.stops.win_goal_before_ruin;
        self.is_edge_unknown |= other.is_edge_unknown;
        self.notes.add(other.notes);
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
        assert_eq!(one, report(molly, &plan(1_020, usize::MAX)));
        assert_ne!(one, report(molly, &Plan { seed: 8, ..plan(1_020, 1) }));
        assert_eq!((one.hands, one.sessions), (1_020, 20));
    }

    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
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
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn chance_of_the_goal_before_ruin_matches_the_gamblers_ruin_formula() {
        // The pass line loses 251 times for every 244 wins.
        let ratio: f64 = 251.0 / 244.0;
        for (stakes, goal) in [(1_u8, 2_u8), (3, 1)] {
            let exact =
                (1.0 - ratio.powi(stakes.into())) / (1.0 - ratio.powi((stakes + goal).into()));
            let plan =
                Plan { bankroll: Chips(u64::from(stakes) * 10), session: 20, ..plan(80_000, 2) };
            let report = report(&format!("pass 10\nwin goal {}", goal * 10), &plan);
            let Interval { low, high, .. } = report.goal_before_ruin_percent.unwrap();
            assert!((low..=high).contains(&(exact * 100.0)), "{low} to {high} %, not {exact}");
            let unlimited = report.stops.unwrap().win_goal as f64 / report.sessions as f64;
            assert!(unlimited * 100.0 > high, "ruined sessions play on, and some reach the goal");
        }
    }

    #[test]
    fn chance_of_the_goal_needs_a_goal_and_a_complete_session() {
        for (strategy, hands) in [("pass 10\nstop-loss 50", 50), ("pass 10\nwin goal 50", 49)] {
            assert_eq!(report(strategy, &plan(hands, 1)).goal_before_ruin_percent, None);
        }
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
