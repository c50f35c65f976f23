//! Reads the text of a strategy: a line for each kind of bet, with what players call it.

use bitcraps_api::saved_text;
use bitcraps_protocol::craps::Bet;
use bitcraps_protocol::craps::spoken::{self, Typed};

use super::{Part, Size, Strategy, What, When};
use crate::hands::BadLine;

/// The most bytes of a strategy.
const MOST_BYTES: usize = 64 * 1024;
/// The most bets that it may name.
const MOST_PARTS: usize = 200;

/// Before what bets are made, as people write it.
const TIMES: [(&str, When); 9] = [
    ("come-out", When::ComeOut),
    ("come out", When::ComeOut),
    ("comeout", When::ComeOut),
    ("on the come-out", When::ComeOut),
    ("no point", When::ComeOut),
    ("point", When::Point),
    ("with a point", When::Point),
    ("point on", When::Point),
    ("always", When::Open),
];

pub(super) fn strategy(file: &[u8]) -> Result<Strategy, BadLine> {
    if file.len() > MOST_BYTES {
        return Err(bad(1, format!("a strategy has at most {MOST_BYTES} bytes")));
    }
    let text = String::from_utf8(saved_text::decoded(file))
        .map_err(|_| bad(1, "this is no text: a strategy names a bet on each line".into()))?;
    let mut strategy = Strategy { about: String::new(), parts: Vec::new() };
    for (number, line) in (1..).zip(text.lines()) {
        let (line, comment) = line.split_once('#').unwrap_or((line, ""));
        if strategy.about.is_empty() && strategy.parts.is_empty() {
            // It is printed as a title.
            strategy.about = comment.replace(char::is_control, " ").trim().to_owned();
        }
        // Lists are written with these, too.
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
                    let what = what(text).map_err(|reason| bad(number, unclear(line, reason)))?;
                    strategy.parts.push(Part { line: number, when, what });
                }
            }
        }
        if strategy.parts.len() > MOST_PARTS {
            return Err(bad(number, format!("a strategy names at most {MOST_PARTS} bets")));
        }
    }
    if strategy.parts.is_empty() {
        return Err(bad(1, "no bet is named: write one on each line, such as pass 10".into()));
    }
    Ok(strategy)
}

/// How many bets may be up, if a text is about that.
fn most(text: &str) -> Option<Result<usize, String>> {
    let lower = text.to_lowercase();
    let number =
        ["at most", "up to", "no more than"].iter().find_map(|it| lower.strip_prefix(it))?;
    Some(number.trim().parse().map_err(|_| format!("{text:?}: write it like at most 2")))
}

/// Splits off when the bets of a line are made.
fn when(line: &str) -> (When, &str) {
    let split = line.split_once(':').and_then(|(time, bets)| {
        let time = time.trim().to_lowercase();
        TIMES.iter().find(|(name, _)| *name == time).map(|(_, when)| (*when, bets))
    });
    split.unwrap_or((When::Open, line))
}

/// What stands between commas and semicolons, except for the commas in `1,000`.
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

/// One bet with its amount.
fn what(text: &str) -> Result<What, String> {
    let wrong = |misread: spoken::Misread| misread.to_string();
    let (first, last) = (text.split_whitespace().next(), text.split_whitespace().next_back());
    for word in [last, first].into_iter().flatten() {
        let Some(size) = size(word) else { continue };
        let rest = text.strip_suffix(word).or_else(|| text.strip_prefix(word)).unwrap_or(text);
        let among = match spoken::bet(rest).map_err(wrong)? {
            Typed::Odds(odds) => odds.among().to_vec(),
            Typed::Bet(bet) if bet.flat().is_some() => vec![bet],
            Typed::Bet(bet) => {
                return Err(format!("only odds can be {word}: say how many chips on {bet}"));
            }
        };
        return Ok(What::Odds { among, size });
    }
    let (typed, amount) = spoken::stake(text).map_err(wrong)?;
    let amount = spoken::some(amount).map_err(wrong)?;
    Ok(match typed {
        Typed::Odds(odds) => What::Odds { among: odds.among().to_vec(), size: Size::Chips(amount) },
        Typed::Bet(bet) if bet.flat().is_some() => {
            What::Odds { among: vec![bet], size: Size::Chips(amount) }
        }
        Typed::Bet(bet) => What::Flat { bet, amount, most: usize::MAX },
    })
}

/// A size of odds that is no number of chips: `2x` or `full`.
fn size(word: &str) -> Option<Size> {
    let word = word.to_lowercase();
    match word.as_str() {
        "full" | "max" | "maximum" => Some(Size::Full),
        "single" => Some(Size::Times(1)),
        "double" => Some(Size::Times(2)),
        word => word.strip_suffix(['x', '×'])?.parse().ok().map(Size::Times),
    }
}

/// Limits how many of the bet before it may be up.
fn limit(part: Option<&mut Part>, line: u64, to: usize) -> Result<(), BadLine> {
    match part {
        Some(Part {
            line: its,
            what: What::Flat { bet: Bet::Come | Bet::DontCome, most, .. },
            ..
        }) if *its == line => {
            *most = to;
            Ok(())
        }
        _ => Err(bad(
            line,
            "only come and don't come can be up several times: write it behind them".into(),
        )),
    }
}

/// A reason, with what else may be wrong with a line whose beginning is not known.
fn unclear(line: &str, reason: String) -> String {
    match line.split_once(": ") {
        Some((time, _)) if !time.contains(|symbol: char| symbol.is_ascii_digit()) => {
            format!("{reason}; before a colon stands come-out or point")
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
    fn people_write_in_many_ways() {
        let plain =
            Strategy::parse(b"point: place 6 1200, field 5\ncome 10, at most 2\nodds 2x").unwrap();
        let typed = "\u{feff}\r\n- Point: Place the 6 $1,200; 5 on field\r\n* Come line 10 chips, up to 2 # two\r\n2x odds\r\n";
        let typed = Strategy::parse(typed.as_bytes()).unwrap();
        let what = |strategy: &Strategy| -> Vec<(When, What)> {
            strategy.parts.iter().map(|part| (part.when, part.what.clone())).collect()
        };
        assert_eq!(what(&typed), what(&plain));
        assert_eq!(Strategy::parse(b"# Field: fun\nfield 5").unwrap().about(), "Field: fun");
        assert_eq!(what(&Strategy::parse(b"place:6 12").unwrap()).len(), 1);
    }

    #[test]
    fn what_is_wrong_is_named_with_its_line() {
        assert_eq!(wrong("pass 10\n\npas 10"), "line 3: \"pas\": not a bet: did you mean pass?");
        assert!(wrong("pass").starts_with("line 1: how many chips?"), "{}", wrong("pass"));
        assert!(wrong("pass 0").contains("zero"));
        assert!(wrong("pass 2x").contains("only odds can be 2x"));
        assert!(
            wrong("later: pass 10").contains("before a colon stands"),
            "{}",
            wrong("later: pass 10")
        );
        assert!(wrong("pass 10, at most 2").contains("only come"));
        assert!(wrong("come 10, at most two").contains("at most 2"));
        assert!(wrong("# nothing").contains("no bet is named"));
        assert!(wrong(&"x".repeat(MOST_BYTES + 1)).contains("at most"));
        assert!(wrong("\u{0}\u{1}").starts_with("line 1:"));
    }

    #[test]
    fn amounts_keep_their_commas() {
        assert_eq!(pieces("a 1,000,b 5, c 1").collect::<Vec<_>>(), ["a 1,000", "b 5", "c 1"]);
        let Chips(amount) = Chips(1000);
        let parsed = Strategy::parse(b"pass 1,000").unwrap();
        assert!(
            matches!(parsed.parts[0].what, What::Flat { amount: Chips(it), .. } if it == amount)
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
