//! The fuzz target `strategy`: strategy files and the bets that they produce.

use std::ops::ControlFlow;
use std::sync::LazyLock;

use bitcraps_api::user_file;
use bitcraps_protocol::craps::spoken::{self, Typed};
use bitcraps_protocol::craps::{Bet, Chips, Number, Outcome, Rules};
use bitcraps_protocol::fuzzing::{Target, assert_printable};

use super::part::{
    Condition, Flat, Group, Part, Phase, Progression, Size, Skip, Step, Steps, Test, Wager, is_laid,
};
use super::read::GROUPS;
use super::simulation::{self, Plan, Report, Roll};
use super::{BUILT_IN, Stakes, Strategy};
use crate::hands::BadLine;

/// Lines are parsed independently, so longer files are slower without adding coverage.
const FILE_BYTES: usize = 256;

/// The ambiguous names of odds, each after a verb and with the bets that they can mean.
static AMBIGUOUS_ODDS: LazyLock<Vec<(&str, String, Vec<Bet>)>> = LazyLock::new(|| {
    let numbered = (2..=12).map(|number| format!("odds on {number}"));
    let names = ["odds", "come odds", "dont_come odds"].map(String::from);
    let mut all = Vec::new();
    for name in names.into_iter().chain(numbered) {
        let Ok(Typed::Odds(odds)) = spoken::bet(&name) else { continue };
        let (laid, taken) = odds.among().iter().partition(|odds| is_laid(**odds));
        let verbs = [("", odds.among().to_vec()), ("take ", taken), ("lay ", laid)];
        all.extend(verbs.map(|(verb, bets)| (verb, name.clone(), bets)));
    }
    all
});

/// The fuzz target `strategy`.
pub const TARGET: Target = Target { name: "strategy", body: strategy, seeds };

/// Fuzzes strategies. The input is the file.
///
/// An error names a line of the file. An accepted strategy round-trips through its canonical form,
/// saved as UTF-16. It requests no bet that is already up and no odds that the table rejects, and
/// hands can be simulated with it. They contain only bets that it names, and no new ones after a
/// stop. A strategy without state plays the same hands in the engine for those with state. Warnings
/// name a line, and no terminal output contains control characters.
pub fn strategy(bytes: &[u8]) {
    let file = &bytes[..bytes.len().min(FILE_BYTES)];
    let lines = user_file::text(file).map_or(1, |text| text.split('\n').count() as u64);
    let check_error = |error: BadLine| {
        assert!((1..=lines).contains(&error.line), "{error} is not about a line of the file");
        assert_printable(&error.to_string());
    };
    let strategy = match Strategy::parse(file) {
        Ok(strategy) => strategy,
        Err(error) => return check_error(error),
    };
    assert_printable(&format!("# {}", strategy.about()));
    check_round_trip(&strategy);
    check_bets(&strategy);
    let (report, rolls) = match play(&strategy) {
        Ok(played) => played,
        Err(error) => return check_error(error),
    };
    for warning in &report.warnings {
        assert!((1..=lines).contains(&warning.line), "{warning} is not about a line of the file");
        assert_printable(&warning.to_string());
    }
    check_rolls(&strategy, &rolls);
    if strategy.is_stateless() {
        let with_state = Strategy { win_goal: Some(Chips(u64::MAX)), ..strategy };
        // The engines order odds differently, which matters at the table's limit on bets.
        let is_crowded = rolls.iter().any(|roll| roll.up.len() >= Rules::default().max_bets.into());
        assert!(is_crowded || play(&with_state).map(|(_, rolls)| rolls) == Ok(rolls));
    }
}

fn play(strategy: &Strategy) -> Result<(Report, Vec<Roll>), BadLine> {
    let plan = Plan { hands: 2, session: 2, bankroll: Chips(1_000), seed: 1, threads: 1 };
    let mut rolls = Vec::new();
    let report = simulation::trace(strategy, &Rules::default(), &plan, |roll| {
        rolls.push(roll);
        ControlFlow::Continue(())
    })?;
    Ok((report, rolls))
}

fn check_rolls(strategy: &Strategy, rolls: &[Roll]) {
    let mut has_stopped = false;
    for roll in rolls {
        for bet in roll.up.keys() {
            let names = |part: &Part| match &part.what {
                Wager::Flat(flat) => flat.bet == super::part::origin(*bet),
                Wager::Odds { among, .. } => among.contains(bet),
                Wager::Down(_) => false,
            };
            assert!(strategy.parts.iter().any(names), "{bet} is not in the strategy");
            let is_new = matches!(bet, Bet::Come | Bet::DontCome | Bet::Field | Bet::Place(_));
            assert!(!(has_stopped && is_new), "{bet} is up after a stop");
        }
        has_stopped |= strategy.stop_at(roll.net.into()).is_some();
    }
}

fn check_round_trip(strategy: &Strategy) {
    let mut text: String = strategy.parts.iter().map(canonical).collect();
    text.extend(strategy.stop_loss.map(|chips| format!("stop-loss {}\n", chips.0)));
    text.extend(strategy.win_goal.map(|chips| format!("win goal {}\n", chips.0)));
    let file = format!("\u{feff}{text}");
    let file: Vec<u8> = file.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let rules = |it: &Strategy| {
        let parts: Vec<Part> = it.parts.iter().map(|it| Part { line: 0, ..it.clone() }).collect();
        (parts, it.stop_loss, it.win_goal)
    };
    assert_eq!(Strategy::parse(&file).as_ref().map(rules), Ok(rules(strategy)), "{text}");
}

/// Formats `part` as a line of a strategy file.
fn canonical(part: &Part) -> String {
    let when = match part.when {
        Phase::Open => "always",
        Phase::ComeOut => "come-out",
        Phase::Point => "point",
    };
    let only: String = part.only.iter().map(canonical_condition).collect();
    let what = match &part.what {
        Wager::Flat(flat) => canonical_flat(flat),
        Wager::Odds { among, size } => {
            let ambiguous = AMBIGUOUS_ODDS.iter().find(|(.., bets)| bets == among);
            let (verb, name) = match ambiguous {
                Some((verb, name, _)) => (*verb, name.clone()),
                None => ("", among[0].to_string()),
            };
            let odds = match size {
                Size::Chips(amount) => format!("{} on {name}", amount.0),
                Size::Times(times) => format!("{name} {times}x"),
                Size::Full => format!("{name} full"),
                Size::PerNumber(times) => {
                    let [four, five, six] =
                        [times.four_ten, times.five_nine, times.six_eight].map(|it| it.terms().0);
                    format!("{name} {four}-{five}-{six}x")
                }
                Size::ToWin(times) => format!("{name} to win {times}x"),
            };
            format!("{verb}{odds}")
        }
        Wager::Down(Group::One(bet)) => format!("take down {bet}"),
        Wager::Down(group) => {
            let (name, _) = GROUPS.iter().find(|(_, it)| it == group).expect("it has a name");
            format!("take down {name}")
        }
    };
    format!("{when}{only}: {what}\n")
}

fn canonical_condition(condition: &Condition) -> String {
    let test = match &condition.test {
        Test::PointIn(numbers) => {
            numbers.iter().fold("point".into(), |it, on| format!("{it} {on}"))
        }
        Test::Rolls(count) => format!("after {count} rolls"),
        Test::Hits(count) => format!("after {count} hits"),
        Test::Points(count) => format!("after {count} points"),
        Test::Ahead(chips) => format!("ahead {}", chips.0),
        Test::Behind(chips) => format!("behind {}", chips.0),
    };
    format!("; {}{test}", if condition.is_negated { "not " } else { "" })
}

fn canonical_flat(flat: &Flat) -> String {
    let Flat { bet, amount, most, counting, skip, resizes, progression } = flat;
    let verb = if *resizes { "press to " } else { "" };
    let mut pieces = vec![format!("{verb}{} on {bet}", amount.0)];
    match counting {
        Some(other) => pieces.push(format!("at most {most} counting {other}")),
        None if *most < usize::MAX => pieces.push(format!("at most {most}")),
        None => {}
    }
    pieces.extend(skip.map(|skip| match skip {
        Skip::Point => "except the point".into(),
        Skip::Covered => "unless covered".into(),
    }));
    if let Some(Progression { on, steps, repeats }) = progression {
        let step = |step: &Step| match step {
            Step::Chips(chips) => format!("${}", chips.0),
            Step::Times(times) => format!("{times}x"),
        };
        let steps = match steps {
            Steps::Listed(steps) => steps.iter().map(step).collect::<Vec<_>>().join(" "),
            Steps::Doubling => "double".into(),
            Steps::Adding(chips) => format!("add {}", chips.0),
            Steps::UpAndDown(chips) => {
                let other = if *on == Outcome::Win { "loss" } else { "win" };
                format!("add {0}; on a {other} subtract {0}", chips.0)
            }
        };
        pieces.push(format!("on a {} {steps}", if *on == Outcome::Win { "win" } else { "loss" }));
        pieces.extend(repeats.then(|| "repeat".into()));
    }
    pieces.join("; ")
}

fn check_bets(strategy: &Strategy) {
    let stakes = Stakes { unit: Chips(5), minimum: Chips(10), maximum: Chips(52) };
    let six = Number::try_from(6).expect("it is a point");
    let up = [Bet::Pass, Bet::DontPass, Bet::DontPassOdds, Bet::ComeOn(six), Bet::Field];
    let up = up.map(|bet| (bet, Chips(11)));
    for (point, up) in [(None, &up[..0]), (Some(six), &up[..])] {
        for missing in strategy.missing(point, up, |_| Some(stakes)) {
            assert!(missing.amount > Chips::ZERO, "{missing:?}");
            assert!(up.iter().all(|(bet, _)| *bet != missing.bet), "{missing:?} is up");
            if let Some(flat) = missing.bet.flat() {
                assert!(up.iter().any(|(bet, _)| *bet == flat), "{missing:?} has no flat bet");
                assert!(stakes.take(missing.amount), "the table refuses {missing:?}");
            }
        }
    }
}

/// The built-in strategies, and examples of every form.
fn seeds() -> Vec<Vec<u8>> {
    let others = [
        "\u{feff}- Point: Place the 6 $1,200; 5 on field\r\n* don't come 10 chips, up to 2 # two\r\n",
        "come-out: dont pass 10\nfull odds\ncome odds 5\npoint 6: odds on 6 double\nodds:pass 20",
        "later: pass 10",
        "```\n1. pass 10, on a win 1-3-2-6\n2) field 5, d'alembert\n\
         3. $5 horn high yo, $41 no:4\n```",
        "10 pass with 2x odds, parlay\nlay $6 odds\npoint 4,10: 27 across, press a unit\nfield 5, on a win 6,7",
        "stop-loss 20, win goal 10\nwait 1 roll\ncome 5, double on a loss\n$5 hard 8, press by 1",
        "point: $20 outside, on a win 10, 3x, repeat\nahead 5 and before 2 points: down place 4",
        "pass 5\nodds 10x\nfield 5\npoint: field 5\ncome-out: come 5",
        "$1 each on the hardways\nput 6 5\nodds 1-2-3x\nafter 3 rolls: take down everything",
    ];
    BUILT_IN.iter().map(|(_, text)| *text).chain(others).map(Vec::from).collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn strategies_of_the_corpus_round_trip_and_can_be_played() {
        assert!(super::TARGET.replay() > 0);
    }

    /// Random bytes rarely form a rule, so this combines phrases.
    fn lines() -> impl proptest::strategy::Strategy<Value = String> {
        concat!(
            "((stop-loss 30|win goal 20|wait 2 rolls)\n)?(",
            "((point|come-out|point not 6|after [0-3] (hits|rolls)|before 1 point|behind 9): )?",
            "((press to )?(pass 10|dont pass 10|come 5|dont come 6|put 6 5|field 5|fire 1|",
            "\\$22 inside|place 6 (6|30)|buy 4 20)",
            "(, (press|press twice, repeat|on a loss 2x 30|at most [0-2]|unless covered|",
            "on a win 1-3-2|d'alembert))?|",
            "(take |lay )?odds (2x|10x|3-4-5x|to win 1x|4)|come 5 with 2x odds|take down (place|odds|everything|pass))\n){1,5}",
        )
    }

    proptest::proptest! {
        #![proptest_config(proptest::test_runner::Config::with_cases(64))]

        #[test]
        fn combinations_of_rules_round_trip_and_can_be_played(text in lines()) {
            super::strategy(text.as_bytes());
        }
    }
}
