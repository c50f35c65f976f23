use std::string::ToString as _;

use super::super::{Dice, Moment, Number, Player, Rules, Table};
use super::*;

fn named(text: &str) -> String {
    bet(text).map_or_else(|error| format!("! {error}"), |typed| typed.to_string())
}

/// The name of a bet with spaces for its punctuation, unless that is also the call for a lay.
fn spaced(bet: Bet) -> String {
    match bet {
        Bet::No(on) if Number::POINTS.contains(&on) => bet.to_string(),
        _ => bet.to_string().replace([':', '_'], " "),
    }
}

#[test]
fn calls_with_two_meanings_are_refused_with_both_spellings() {
    for (text, spellings) in [
        ("no 4", ["\"lay 4\"", "\"no:4\""]),
        ("No Four 41", ["\"lay 4\"", "\"no:4\""]),
        ("20 on no10", ["\"lay 10\"", "\"no:10\""]),
        ("10 5", ["\"5 on the 10\"", "\"10 on the 5\""]),
    ] {
        for error in [stake(text).unwrap_err(), part(text).unwrap_err()] {
            assert!(spellings.iter().all(|it| error.to_string().contains(it)), "{text}: {error}");
        }
    }
    for text in ["no:4 41", "lay 4 40", "no 2 6", "no pass 5", "5 5", "10 $5", "5 on the 10"] {
        assert!(stake(text).is_ok(), "{text}");
    }
}

#[test]
fn bet_names_parse_in_any_case_and_punctuation() {
    for own in Bet::all() {
        let name = own.to_string();
        let dresses = [name.clone(), name.to_uppercase(), spaced(own)];
        for dress in dresses {
            assert_eq!(bet(&dress), Ok(Typed::Bet(own)), "{dress}");
        }
        let tight = name.replace([':', '_', '-'], "");
        match bet(&tight) {
            Ok(typed) => assert_eq!(typed, Typed::Bet(own), "{tight}"),
            Err(error) => {
                let has_two_meanings = ["hop11", "hop12"].contains(&&*tight);
                assert!(has_two_meanings || error.names_two_bets(), "{tight}");
            }
        }
    }
}

#[test]
fn players_words_are_read() {
    let words = [
        ("Pass Line", "pass"),
        ("the pass line", "pass"),
        ("don't pass", "dont_pass"),
        ("Don’t Pass", "dont_pass"),
        ("DONT PASS", "dont_pass"),
        ("don't come", "dont_come"),
        ("place 6", "place:6"),
        ("Place6", "place:6"),
        ("place the six", "place:6"),
        ("6", "place:6"),
        ("hard8", "hard:8"),
        ("hard 8", "hard:8"),
        ("hard eight", "hard:8"),
        ("8 the hard way", "hard:8"),
        ("hardway 4", "hard:4"),
        ("any seven", "any7"),
        ("any 7", "any7"),
        ("seven", "any7"),
        ("big six", "big6"),
        ("yo", "yo"),
        ("yo-leven", "yo"),
        ("Eleven", "yo"),
        ("twelve", "boxcars"),
        ("Two", "two"),
        ("snake eyes", "two"),
        ("any craps", "any_craps"),
        ("C&E", "c_and_e"),
        ("c and e", "c_and_e"),
        ("hi-lo", "hi_lo"),
        ("hop 6-4", "hop:4-6"),
        ("hop:6-4", "hop:4-6"),
        ("hop 6 4", "hop:4-6"),
        ("hop64", "hop:4-6"),
        ("horn high 12", "horn_high:12"),
        ("come 6", "come:6"),
        ("odds", "odds"),
        ("pass odds", "odds:pass"),
        ("odds behind pass line", "odds:pass"),
        ("odds on come 6", "odds:come:6"),
        ("odds don't pass", "odds:dont_pass"),
        ("come odds", "come odds"),
    ];
    for (text, name) in words {
        assert_eq!(named(text), name, "{text}");
    }
}

#[test]
fn ambiguous_and_mistyped_bets_get_hints() {
    let told = [
        ("2", "! this could be two (on the next roll) or place:2: specify which"),
        ("dont", "! this could be dont_pass or dont_come: specify which"),
        ("hop 12", "! this could be hop:1-2 or boxcars, which is 6-6: specify which"),
        ("place", "! this bet needs one of its numbers: place:2 to place:12"),
        ("place 7", "! this bet needs one of its numbers: place:2 to place:12"),
        ("place 1 0", "! this bet needs one of its numbers: place:2 to place:12"),
        ("passs", "! not a bet: did you mean pass?"),
        ("plce 6", "! not a bet: did you mean place:6?"),
        ("field odds", "! field takes no odds"),
        ("roulette", "! not a bet: bets are written like pass, odds:come:6, place:8 or any7"),
        ("", "! not a bet: bets are written like pass, odds:come:6, place:8 or any7"),
    ];
    for (text, message) in told {
        assert_eq!(named(text), message, "{text}");
    }
    assert!(bet(&"pass ".repeat(1000)).is_err());
}

#[test]
fn a_stake_is_a_bet_and_an_amount() {
    let staked = |text: &str| match stake(text) {
        Ok((bet, amount)) => format!("{amount} on {bet}"),
        Err(error) => format!("! {error}"),
    };
    let read = [
        ("pass 10", "10 on pass"),
        ("pass line $10", "10 on pass"),
        ("pass line 10 chips", "10 on pass"),
        ("place 6 12", "12 on place:6"),
        ("6 12", "12 on place:6"),
        ("12 on the 6", "12 on place:6"),
        ("hop 6 4 5", "5 on hop:4-6"),
        ("come 6", "6 on come"),
        ("odds 10", "10 on odds"),
        ("don't pass 1,000", "1000 on dont_pass"),
    ];
    for (text, expected) in read {
        assert_eq!(staked(text), expected, "{text}");
    }
    let place = staked("place 6");
    assert!(place.contains("place:6 without an amount") && place.contains("6 chips on"), "{place}");
    for text in ["pass", "6", "hard 8", "any 7", "hop 6 4"] {
        assert!(staked(text).contains("amount") || staked(text).contains("how many"), "{text}");
    }
    assert_eq!(staked("pass 1.5"), "! \"1.5\": not a number of chips: write it like 1000");
    assert_eq!(staked("passs 10"), "! \"passs\": not a bet: did you mean pass?");
}

#[test]
fn a_part_is_a_bet_and_perhaps_an_amount() {
    let read =
        |text: &str| part(text).map(|(bet, amount)| (bet.to_string(), amount.map(|it| it.0)));
    assert_eq!(read("place 6"), Ok(("place:6".into(), None)));
    assert_eq!(read("place 6 12"), Ok(("place:6".into(), Some(12))));
    assert_eq!(read("pass"), Ok(("pass".into(), None)));
    assert_eq!(read("dont_come 6"), Ok(("dont_come".into(), Some(6))));
    let either = read("don't come 6").unwrap_err().to_string();
    assert!(either.contains("dont_come:6") && either.contains("6 chips of dont_come"), "{either}");
}

#[test]
fn amounts_are_read_or_refused_but_never_guessed() {
    let read = [
        ("10", 10),
        ("$10", 10),
        ("10 $", 10),
        ("10 chips", 10),
        ("1,000", 1000),
        ("1 000", 1000),
        ("1'000'000", 1_000_000),
        ("1.000.000", 1_000_000),
        ("10.0", 10),
        ("1,000.00", 1000),
        ("20k", 20_000),
    ];
    for (text, amount) in read {
        assert_eq!(chips(text), Ok(Chips(amount)), "{text}");
    }
    let wrongs = ["", "-5", "1.5", "1,00", "1,0000", "10,50", "ten", "1e3", "0x10", "$", "1..000"];
    for text in wrongs {
        assert!(chips(text).is_err(), "{text}");
    }
    let either = chips("1.000").unwrap_err().to_string();
    assert_eq!(either, "this could be 1 or 1000: write it without the dot");
    assert!(chips("99999999999999999999").is_err());
}

#[test]
fn ratios_and_multiples_are_read_as_houses_write_them() {
    let ratios = [
        ("7:6", "7:6"),
        ("7 to 6", "7:6"),
        ("18:10", "9:5"),
        ("8 for 1", "7:1"),
        ("5%", "1:20"),
        ("Even", "1:1"),
    ];
    for (text, expected) in ratios {
        assert_eq!(ratio(text).map(|ratio| ratio.to_string()), Some(expected.into()), "{text}");
    }
    for text in ["", "1:0", "3:0", "0:0", "0 for 1", "1.5:1", "7", "99999:1"] {
        assert_eq!(ratio(text), None, "{text}");
    }
    let standard = Some(Rules::default().odds);
    for text in ["3-4-5x", "3/4/5", "345x", "3x-4x-5x", "3x 4x 5x", "3, 4, 5x", "3-4-5x odds"] {
        assert_eq!(odds_multiples(text), standard, "{text}");
    }
    let tenfold = odds_multiples("10x").unwrap();
    assert_eq!(tenfold.six_eight.to_string(), "10:1");
    assert_eq!([odds_multiples("3-4x"), odds_multiples("x"), odds_multiples("much")], [None; 3]);
    for text in ["2 1/2x", "1-1/2 odds", "123x", "235", "1,000,000x"] {
        assert_eq!(odds_multiples(text), None, "{text}");
    }
    assert!(["100x", "1000x", "2-1-2x", "0-0-0x"].iter().all(|it| odds_multiples(it).is_some()));
}

#[test]
fn bare_odds_resolve_to_the_only_eligible_bet() {
    let (house, player) = (Player([0; 32]), Player([1; 32]));
    let mut table = Table::open(Rules::default(), house, Chips(10_000), Moment::default()).unwrap();
    table.sit(player).unwrap();
    let Ok(Typed::Odds(odds)) = bet("odds") else { panic!("odds are odds") };
    assert!(odds.to_make(&table, player).is_err());
    let put = |table: &mut Table, bet: Bet, amount| {
        table.bet(player, table.round(), bet, Chips(amount), Moment::default()).unwrap();
    };
    put(&mut table, Bet::Pass, 10);
    let early = odds.to_make(&table, player).unwrap_err().to_string();
    assert!(early.contains("once there is a point"), "{early}");
    table.throw(Dice::new(3, 3).unwrap());
    assert_eq!(odds.to_make(&table, player), Ok(Bet::PassOdds));
    assert!(odds.that_are_up(&table, player).is_err());
    put(&mut table, Bet::PassOdds, 10);
    assert_eq!(odds.that_are_up(&table, player), Ok(Bet::PassOdds));
    put(&mut table, Bet::Come, 10);
    table.throw(Dice::new(4, 4).unwrap());
    let both = odds.to_make(&table, player).unwrap_err().to_string();
    assert_eq!(both, "which odds? You could mean odds:pass or odds:come:8");
    let Ok(Typed::Odds(on_eight)) = bet("odds on 8") else { panic!("odds are odds") };
    assert_eq!(on_eight.to_make(&table, player), Ok("odds:come:8".parse().unwrap()));
}

#[test]
fn amount_and_number_never_change_places() {
    for (text, name, amount) in [
        ("place $10 on the 5", "place:5", 10),
        ("Lay 10 chips ON the 4", "lay:4", 10),
        ("bet $6 on 8", "place:8", 6),
        ("10\tOn the 5", "place:5", 10),
        ("hop $5 on 3 2", "hop:2-3", 5),
        ("odds $10 on the 6", "odds on 6", 10),
        ("odds on 6 10", "odds on 6", 10),
        ("place bet on the 10 5", "place:10", 5),
        ("8 the hard way 10", "hard:8", 10),
        ("10 hard $8", "hard:10", 8),
        ("place 6, 30", "place:6", 30),
        ("pass $ 10", "pass", 10),
    ] {
        let typed = bet(name).unwrap();
        assert_eq!(stake(text), Ok((typed.clone(), Chips(amount))), "{text}");
        assert_eq!(part(text), Ok((typed, Some(Chips(amount)))), "{text}");
    }
    for text in [
        "place 10 on the 5",
        "place ten on 5",
        "ten on the 5",
        "place $10 5",
        "place $10",
        "$10 6",
        "6 on $10",
        "10 hard 8",
        "bet 10 place 6",
        "10 odds on 6",
        "odds 10 behind the 6",
        "hop 5 on 3 2",
        "place 6 and 8",
        "place 6 & 8",
        "place 6, 8",
    ] {
        assert_eq!(
            (stake(text).ok(), part(text).ok(), bet(text).ok()),
            (None, None, None),
            "{text}"
        );
    }
    for text in ["odds on the 6", "come on 6"] {
        assert_eq!(stake(text).ok(), None, "{text}");
        assert_eq!(part(text), Ok((bet(text).unwrap(), None)), "{text}");
    }
}

#[test]
fn every_bet_takes_any_amount_in_both_documented_orders() {
    for own in Bet::all() {
        let name = spaced(own);
        for amount in [4, 25] {
            for text in [format!("{name} {amount}"), format!("{amount} on {name}")] {
                assert_eq!(stake(&text), Ok((Typed::Bet(own), Chips(amount))), "{text}");
            }
        }
    }
}
