//! The fuzz target `strategy`: strategy files, and what they bet.

use std::sync::LazyLock;

use bitcraps_api::saved_text;
use bitcraps_protocol::craps::spoken::{self, Typed};
use bitcraps_protocol::craps::{Bet, Chips, Number, Rules};
use bitcraps_protocol::fuzzing::{Target, assert_printable};

use super::simulation::{self, Plan};
use super::{KNOWN, Part, Size, Stakes, Strategy, What, When};
use crate::hands::BadLine;

/// Lines are parsed one by one, so longer files are slower without reaching more.
const FILE_BYTES: usize = 256;

/// The names of odds that can mean several bets, each with those bets.
static AMBIGUOUS_ODDS: LazyLock<Vec<(String, Vec<Bet>)>> = LazyLock::new(|| {
    let numbered = (2..=12).map(|number| format!("odds on {number}"));
    let names = ["odds", "come odds", "dont_come odds"].map(String::from);
    let with_bets = |name: String| match spoken::bet(&name) {
        Ok(Typed::Odds(odds)) => Some((name, odds.among().to_vec())),
        Ok(Typed::Bet(_)) | Err(_) => None,
    };
    names.into_iter().chain(numbered).filter_map(with_bets).collect()
});

/// The fuzz target `strategy`.
pub const TARGET: Target = Target { name: "strategy", body: strategy, seeds };

/// Fuzzes strategies. The input is the file.
///
/// An error names a line of the file. A strategy that is accepted parses to the same bets from its
/// canonical form, saved as UTF-16. It asks for no bet that is up and no odds that the table does
/// not take, and a hand can be simulated with it. No text for the terminal has control characters.
pub fn strategy(bytes: &[u8]) {
    let file = &bytes[..bytes.len().min(FILE_BYTES)];
    let lines = saved_text::decoded(file).split(|byte| *byte == b'\n').count() as u64;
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
    let plan = Plan { hands: 1, session: 1, bankroll: Chips(1_000), seed: 1, threads: 1 };
    if let Err(error) = simulation::run(&strategy, &Rules::default(), &plan, |_| ()) {
        check_error(error);
    }
}

fn check_round_trip(strategy: &Strategy) {
    let text: String = strategy.parts.iter().map(canonical).collect();
    let file = format!("\u{feff}{text}");
    let file: Vec<u8> = file.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let bets = |it: &Strategy| -> Vec<(When, What)> {
        it.parts.iter().map(|part| (part.when, part.what.clone())).collect()
    };
    assert_eq!(Strategy::parse(&file).as_ref().map(bets), Ok(bets(strategy)), "{text}");
}

/// The line that means `part`.
fn canonical(part: &Part) -> String {
    let when = match part.when {
        When::Open => "always",
        When::ComeOut => "come-out",
        When::Point => "point",
    };
    let what = match &part.what {
        What::Flat { bet, amount, most: usize::MAX } => format!("{} on {bet}", amount.0),
        What::Flat { bet, amount, most } => format!("{} on {bet}; at most {most}", amount.0),
        What::Odds { among, size } => {
            let ambiguous = AMBIGUOUS_ODDS.iter().find(|(_, bets)| bets == among);
            let name = ambiguous.map_or_else(|| among[0].to_string(), |(name, _)| name.clone());
            match size {
                Size::Chips(amount) => format!("{} on {name}", amount.0),
                Size::Times(times) => format!("{name} {times}x"),
                Size::Full => format!("{name} full"),
            }
        }
    };
    format!("{when}: {what}\n")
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
        "come-out: dont pass 10\nfull odds\ncome odds 5\nodds on 6 double\nodds:pass 20",
        "later: pass 10",
    ];
    KNOWN.iter().map(|(_, text)| *text).chain(others).map(Vec::from).collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn strategies_of_the_corpus_round_trip_and_can_be_played() {
        assert!(super::TARGET.replay() > 0);
    }
}
