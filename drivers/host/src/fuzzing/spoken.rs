//! The fuzz target `spoken`: bets, amounts and ratios as people type them.

use bitcraps_protocol::craps::spoken::{self, ParseError, Typed};
use bitcraps_protocol::craps::{Bet, Chips};

use super::assert_printable;

/// Twice the longest text that the parser reads.
const TEXT_BYTES: usize = 200;

/// Fuzzes the parsers of typed bets. The input is the text.
///
/// Whatever is accepted must parse to the same value from its canonical form. A bet's name is
/// case-insensitive, an amount has the digits that were typed, the parsers for making and taking
/// down a bet do not disagree, and error messages have no control characters.
pub fn spoken(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(&bytes[..bytes.len().min(TEXT_BYTES)]) else { return };
    check_bet(text);
    check_stake(text);
    if let Some(amount) = accepted(spoken::chips(text)) {
        assert_eq!(u128::from(amount.0), reference_amount(text), "{text:?}");
    }
    if let Some(ratio) = spoken::ratio(text) {
        assert_eq!(ratio.to_string().parse().ok(), Some(ratio), "{text:?}");
    }
    if let Some(odds) = spoken::odds_multiples(text) {
        let canonical = format!("{} {} {}", odds.four_ten, odds.five_nine, odds.six_eight);
        assert_eq!(spoken::odds_multiples(&canonical), Some(odds), "{text:?}");
    }
}

fn check_bet(text: &str) {
    let typed = accepted(spoken::bet(text));
    if let Ok(canonical) = text.parse::<Bet>() {
        assert_eq!(typed, Some(Typed::Bet(canonical)), "{text:?}");
    }
    let Some(typed) = typed else { return };
    assert_eq!(spoken::bet(&typed.to_string()).as_ref(), Ok(&typed), "{text:?}");
    assert_eq!(spoken::bet(&text.to_ascii_uppercase()).as_ref(), Ok(&typed), "{text:?}");
    let whole = accepted(spoken::whole_bet(text));
    match typed {
        Typed::Bet(bet) => assert_eq!(whole, Some(bet), "{text:?}"),
        Typed::Odds(odds) => {
            assert_eq!(whole, None, "{text:?}");
            assert!(odds.among().len() > 1, "{text:?} is not ambiguous");
            assert!(odds.among().iter().all(|bet| bet.flat().is_some()), "{text:?}");
        }
    }
}

fn check_stake(text: &str) {
    let stake = accepted(spoken::stake(text));
    if let Some((typed, Some(amount))) = accepted(spoken::part(text)) {
        assert_eq!(stake, Some((typed, amount)), "{text:?}");
    }
    if let Some((typed, Chips(amount))) = stake {
        let canonical = format!("{amount} on {typed}");
        assert_eq!(spoken::stake(&canonical), Ok((typed, Chips(amount))), "{text:?}");
    }
}

fn accepted<T>(result: Result<T, ParseError>) -> Option<T> {
    result.inspect_err(|error| assert_printable(&error.to_string())).ok()
}

/// The value of a text that is known to be an amount, from its digits alone.
fn reference_amount(text: &str) -> u128 {
    let digits = |text: &str| text.chars().filter(char::is_ascii_digit).collect::<String>();
    // A point before fewer than three digits is a decimal point.
    let whole = match text.rsplit_once('.') {
        Some((whole, decimals)) if digits(decimals).len() < 3 => whole,
        _ => text,
    };
    let is_thousands = text.to_lowercase().replace("bucks", "").contains('k');
    let value: u128 = digits(whole).parse().expect("an amount has digits");
    if is_thousands { value * 1_000 } else { value }
}

/// Examples of every form.
pub(super) fn seeds() -> Vec<Vec<u8>> {
    let texts = [
        "pass line",
        "Don’t Come",
        "odds:come:5",
        "odds behind my don't pass",
        "odds on 6",
        "come odds 20",
        "place 6 12 chips",
        "10 on pass",
        "place $10 on the 5",
        "8 the hard way 5",
        "hop 5-2 1",
        "10 hard 8",
        "place 6, 8",
        "snake eyes",
        "pas",
        "$1,000.00",
        "20k bucks",
        "1.000",
        "18446744073709551616",
        "7 to 6",
        "8 for 1",
        "5 %",
        "3-4-5x odds",
    ];
    texts.map(Vec::from).into()
}
