//! The strategy parser: one rule per line, with informal bet names.

use bitcraps_api::saved_text;
use bitcraps_protocol::craps::Bet;
use bitcraps_protocol::craps::spoken::{self, Typed};

use super::{Part, Phase, Size, Strategy, Wager};
use crate::hands::BadLine;

/// The maximum size of a strategy file.
const MAX_BYTES: usize = 64 * 1024;
/// The maximum number of bets in a strategy.
const MAX_PARTS: usize = 200;

/// The accepted spellings of each phase.
const PHASES: [(&str, Phase); 9] = [
    ("come-out", Phase::ComeOut),
    ("come out", Phase::ComeOut),
    ("comeout", Phase::ComeOut),
    ("on the come-out", Phase::ComeOut),
    ("no point", Phase::ComeOut),
    ("point", Phase::Point),
    ("with a point", Phase::Point),
    ("point on", Phase::Point),
    ("always", Phase::Open),
];

pub(super) fn strategy(file: &[u8]) -> Result<Strategy, BadLine> {
    if file.len() > MAX_BYTES {
        return Err(bad(1, format!("a strategy must be at most {MAX_BYTES} bytes long")));
    }
    let text = String::from_utf8(saved_text::decoded(file))
        .map_err(|_| bad(1, "not a text file: a strategy lists one bet per line".into()))?;
    let mut strategy = Strategy { about: String::new(), parts: Vec::new() };
    for (number, line) in (1..).zip(text.lines()) {
        let (line, comment) = line.split_once('#').unwrap_or((line, ""));
        if strategy.about.is_empty() && strategy.parts.is_empty() {
            // It is printed as a title.
            strategy.about = comment.replace(char::is_control, " ").trim().to_owned();
        }
        // Allow list bullets.
        let line = line.trim().trim_start_matches(['-', '*', '•']).trim_start();
        if line.is_empty() {
            continue;
        }
        let (when, bets) = when(line);
        for text in pieces(bets) {
            match most(text) {
                Some(most) => {
                    let most = most.map_err(|reason| bad(number, reason))?;
                    limit(strategy.parts.last_mut(), number, most)?;
                }
                None => {
                    let what = what(text).map_err(|reason| bad(number, hinted(line, reason)))?;
                    strategy.parts.push(Part { line: number, when, what });
                }
            }
        }
        if strategy.parts.len() > MAX_PARTS {
            return Err(bad(number, format!("a strategy can list at most {MAX_PARTS} bets")));
        }
    }
    if strategy.parts.is_empty() {
        return Err(bad(1, "no bets found: write one per line, such as pass 10".into()));
    }
    Ok(strategy)
}

/// Parses a limit such as `at most 2`. Returns `None` if `text` is not a limit.
fn most(text: &str) -> Option<Result<usize, String>> {
    let lower = text.to_lowercase();
    let number =
        ["at most", "up to", "no more than"].iter().find_map(|it| lower.strip_prefix(it))?;
    Some(number.trim().parse().map_err(|_| format!("{text:?}: expected a limit such as at most 2")))
}

/// Splits off a line's phase prefix.
fn when(line: &str) -> (Phase, &str) {
    let split = line.split_once(':').and_then(|(time, bets)| {
        let time = time.trim().to_lowercase();
        PHASES.iter().find(|(name, _)| *name == time).map(|(_, when)| (*when, bets))
    });
    split.unwrap_or((Phase::Open, line))
}

/// Splits at commas and semicolons, except for thousands separators as in `1,000`.
fn pieces(text: &str) -> impl Iterator<Item = &str> {
    let bytes = text.as_bytes();
    let is_digit = |index: usize| bytes.get(index).is_some_and(u8::is_ascii_digit);
    let mut index = 0;
    let split = move |symbol: char| {
        let at = index;
        index += symbol.len_utf8();
        symbol == ';' || symbol == ',' && !(at > 0 && is_digit(at - 1) && is_digit(at + 1))
    };
    text.split(split).map(str::trim).filter(|piece| !piece.is_empty())
}

/// Parses one bet and its amount.
fn what(text: &str) -> Result<Wager, String> {
    let wrong = |misread: spoken::Misread| misread.to_string();
    let (first, last) = (text.split_whitespace().next(), text.split_whitespace().next_back());
    for word in [last, first].into_iter().flatten() {
        let Some(size) = size(word) else { continue };
        let rest = text.strip_suffix(word).or_else(|| text.strip_prefix(word)).unwrap_or(text);
        let among = match spoken::bet(rest).map_err(wrong)? {
            Typed::Odds(odds) => odds.among().to_vec(),
            Typed::Bet(bet) if bet.flat().is_some() => vec![bet],
            Typed::Bet(bet) => {
                return Err(format!("only odds can be {word}: give an amount in chips for {bet}"));
            }
        };
        return Ok(Wager::Odds { among, size });
    }
    let (typed, amount) = spoken::stake(text).map_err(wrong)?;
    let amount = spoken::some(amount).map_err(wrong)?;
    Ok(match typed {
        Typed::Odds(odds) => {
            Wager::Odds { among: odds.among().to_vec(), size: Size::Chips(amount) }
        }
        Typed::Bet(bet) if bet.flat().is_some() => {
            Wager::Odds { among: vec![bet], size: Size::Chips(amount) }
        }
        Typed::Bet(bet) => Wager::Flat { bet, amount, most: usize::MAX },
    })
}

/// Parses a relative size of odds, such as `2x` or `full`.
fn size(word: &str) -> Option<Size> {
    let word = word.to_lowercase();
    match word.as_str() {
        "full" | "max" | "maximum" => Some(Size::Full),
        "single" => Some(Size::Times(1)),
        "double" => Some(Size::Times(2)),
        word => word.strip_suffix(['x', '×'])?.parse().ok().map(Size::Times),
    }
}

/// Applies a limit to the preceding bet.
fn limit(part: Option<&mut Part>, line: u64, to: usize) -> Result<(), BadLine> {
    match part {
        Some(Part {
            line: its,
            what: Wager::Flat { bet: Bet::Come | Bet::DontCome, most, .. },
            ..
        }) if *its == line => {
            *most = to;
            Ok(())
        }
        _ => Err(bad(
            line,
            "only come and don't come bets take a limit: put it right after one, on the same line"
                .into(),
        )),
    }
}

/// Adds a hint to `reason` if the line seems to start with an unknown phase.
fn hinted(line: &str, reason: String) -> String {
    match line.split_once(": ") {
        Some((time, _)) if !time.contains(|symbol: char| symbol.is_ascii_digit()) => {
            format!("{reason}; expected come-out or point before the colon")
        }
        _ => reason,
    }
}

fn bad(line: u64, error: String) -> BadLine {
    BadLine { line, field: String::new(), error }
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::craps::Chips;

    use super::*;

    fn wrong(text: &str) -> String {
        Strategy::parse(text.as_bytes()).unwrap_err().to_string()
    }

    #[test]
    fn informal_syntax_is_accepted() {
        let plain =
            Strategy::parse(b"point: place 6 1200, field 5\ncome 10, at most 2\nodds 2x").unwrap();
        let typed = "\u{feff}\r\n- Point: Place the 6 $1,200; 5 on field\r\n* Come line 10 chips, up to 2 # two\r\n2x odds\r\n";
        let typed = Strategy::parse(typed.as_bytes()).unwrap();
        let what = |strategy: &Strategy| -> Vec<(Phase, Wager)> {
            strategy.parts.iter().map(|part| (part.when, part.what.clone())).collect()
        };
        assert_eq!(what(&typed), what(&plain));
        assert_eq!(Strategy::parse(b"# Field: fun\nfield 5").unwrap().about(), "Field: fun");
        assert_eq!(what(&Strategy::parse(b"place:6 12").unwrap()).len(), 1);
    }

    #[test]
    fn errors_name_their_line() {
        assert_eq!(wrong("pass 10\n\npas 10"), "line 3: \"pas\": not a bet: did you mean pass?");
        assert!(wrong("pass").starts_with("line 1: how many chips?"), "{}", wrong("pass"));
        assert!(wrong("pass 0").contains("zero"));
        assert!(wrong("pass 2x").contains("only odds can be 2x"));
        assert!(
            wrong("later: pass 10").contains("before the colon"),
            "{}",
            wrong("later: pass 10")
        );
        assert!(wrong("pass 10, at most 2").contains("only come"));
        assert!(wrong("come 10, at most two").contains("at most 2"));
        assert!(wrong("# nothing").contains("no bets found"));
        assert!(wrong(&"x".repeat(MAX_BYTES + 1)).contains("at most"));
        assert!(wrong("\u{0}\u{1}").starts_with("line 1:"));
    }

    #[test]
    fn amounts_keep_their_commas() {
        assert_eq!(pieces("a 1,000,b 5, c 1").collect::<Vec<_>>(), ["a 1,000", "b 5", "c 1"]);
        let Chips(amount) = Chips(1000);
        let parsed = Strategy::parse(b"pass 1,000").unwrap();
        assert!(
            matches!(parsed.parts[0].what, Wager::Flat { amount: Chips(it), .. } if it == amount)
        );
    }

    proptest::proptest! {
        #[test]
        fn any_text_is_read_or_refused(
            text in "[-#:;,$ 0-9a-z\n]{0,80}|.{0,80}",
            bytes in proptest::collection::vec(0u8..255, 0..80),
        ) {
            let _ = Strategy::parse(text.as_bytes());
            let _ = Strategy::parse(&bytes);
        }
    }
}
