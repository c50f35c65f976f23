//! Hand files: scripted craps hands, as a stream of JSON objects. Playback uses bounded memory.
//!
//! For hands exported from real tables, an action may name its `player`, take `down` only an
//! `amount` of a bet, and have the op `stand` (the player leaves), `fund` or `draw` (chips go into
//! or out of the bank). A hand may state its `bank`. It may also state the `table` and the first
//! `round`, which are informational.

mod names;
mod typed;

use std::io::{self, BufRead, Write};

use bitcraps_api::house::{BadField, House, parse};
use bitcraps_api::rounding;
use bitcraps_api::saved_text::{Piece, Values, blank_notes, check};
use bitcraps_protocol::chain::TableId;
use bitcraps_protocol::craps::hand::{Action, ActionError, Hand, Step};
use bitcraps_protocol::craps::{Chips, Dice, Round, Rules};
use serde::{Deserialize, Serialize};

use names::Names;
use typed::{TypedAction, TypedStep};

/// The maximum size of an object. A longer hand continues in single-step objects.
pub const LINE_BYTES: u64 = 1 << 20;
/// The number of consecutive lines without an object that shows that a file is not a hand file.
const MAX_STRAY_LINES: u32 = 1000;
const NOT_AN_OBJECT: &str = r#"expected a JSON object, such as {"bankroll": 100} for a hand or {"dice": [3, 4]} for a roll"#;

/// A line of a hand file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HandLine {
    /// A hand begins.
    Begins {
        /// The table.
        table: TableId,
        /// The number of its first roll.
        round: Round,
        /// The table's house rules.
        rules: Box<Rules>,
        /// Each player's starting chips.
        bankroll: Chips,
        /// The chips in the table's bank.
        bank: Chips,
    },
    /// A step of the hand.
    Step(Step),
}

/// An error in a file, with its location.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, thiserror::Error)]
#[error("line {line}: {}{error}", if field.is_empty() { String::new() } else { format!("{field}: ") })]
pub struct BadLine {
    /// The line number, from 1.
    pub line: u64,
    /// The path of the field, such as `steps[0].do[1].bet`; empty for the whole line.
    pub field: String,
    /// The error message.
    pub error: String,
}

/// An error playing a hand file.
#[derive(Debug, thiserror::Error)]
pub enum PlayError {
    /// Reading the file or writing the results failed.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// A line cannot be played.
    #[error(transparent)]
    Bad(#[from] BadLine),
}

/// Statistics of a played file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Played {
    /// The number of steps played.
    pub steps: u64,
    /// The number of invalid lines.
    pub bad_lines: u64,
}

/// A line: a new hand, or the next step of the current one.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields, bound(deserialize = "S: Deserialize<'de>, A: Deserialize<'de>"))]
struct Line<S = Step, A = Action> {
    #[serde(default, deserialize_with = "typed::scalar", skip_serializing_if = "Option::is_none")]
    table: Option<u32>,
    #[serde(default, deserialize_with = "typed::scalar", skip_serializing_if = "Option::is_none")]
    round: Option<Round>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    rules: Option<House>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    bankroll: Option<Chips>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    bank: Option<Chips>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    steps: Option<Vec<S>>,
    #[serde(default, rename = "do", skip_serializing_if = "Option::is_none")]
    actions: Option<Vec<A>>,
    #[serde(default, deserialize_with = "typed::dice", skip_serializing_if = "Option::is_none")]
    dice: Option<Dice>,
}

impl Line {
    const EMPTY: Self = Self {
        table: None,
        round: None,
        rules: None,
        bankroll: None,
        bank: None,
        steps: None,
        actions: None,
        dice: None,
    };
}

/// Encodes part of an exported hand as a line of a hand file.
pub fn line(played: HandLine) -> Vec<u8> {
    let line = match played {
        HandLine::Begins { table, round, rules, bankroll, bank } => Line {
            table: Some(table.0),
            round: Some(round),
            rules: Some(House::of(&rules)),
            bankroll: Some(bankroll),
            bank: Some(bank),
            ..Line::EMPTY
        },
        HandLine::Step(Step { actions, dice }) => {
            Line { actions: (!actions.is_empty()).then_some(actions), dice, ..Line::EMPTY }
        }
    };
    let mut text = Vec::new();
    rounding::serialize(&line, &mut serde_json::Serializer::new(&mut text))
        .expect("plain data has a JSON form");
    text.push(b'\n');
    text
}

/// Plays `input` and writes one line per step to `output`. `rules` is the default for each hand.
///
/// Stops at the first invalid line, unless `keep_going` is set, in which case the error is written
/// to `output`. An invalid line also ends its hand, so that hand's later steps are invalid too.
/// Input that is evidently not a hand file is not read to its end.
pub fn play(
    mut input: impl BufRead,
    mut output: impl Write,
    rules: &Rules,
    keep_going: bool,
) -> Result<Played, PlayError> {
    play_lines(&mut input, &mut output, rules, keep_going)
}

// Not generic, so that it is optimised even if the caller's crate is not.
fn play_lines(
    input: &mut dyn BufRead,
    output: &mut dyn Write,
    rules: &Rules,
    keep_going: bool,
) -> Result<Played, PlayError> {
    let mut player = Script { rules, last_house: None, hand: None, names: Names::default() };
    let mut played = Played::default();
    let mut values = Values::new(input, LINE_BYTES as usize);
    let mut stray_lines = 0;
    while stray_lines < MAX_STRAY_LINES
        && let Some(Piece { line: first, text }) = values.next_piece()?
    {
        let is_object = text.as_ref().is_ok_and(|text| text.starts_with(b"{"));
        stray_lines = if is_object { 0 } else { stray_lines + 1 };
        let outcome = match text {
            Ok(mut text) if is_object => {
                blank_notes(&mut text);
                player.line(&text, output, &mut played.steps)
            }
            other => {
                player.hand = None;
                Err(bad("", other.err().unwrap_or_else(|| NOT_AN_OBJECT.into())).into())
            }
        };
        match outcome {
            Ok(()) => {}
            Err(Stop::Io(error)) => return Err(error.into()),
            Err(Stop::Bad(BadField { field, reason }, line)) => {
                // `line` is relative to the start of the object.
                let line = first + line.saturating_sub(1);
                let bad = BadLine { line, field, error: reason };
                if !keep_going {
                    output.flush()?;
                    return Err(bad.into());
                }
                played.bad_lines += 1;
                write_line(output, &bad)?;
            }
        }
    }
    output.flush()?;
    Ok(played)
}

enum Stop {
    Io(io::Error),
    /// An invalid field, and its line within the object (0 if unknown).
    Bad(BadField, u64),
}

impl From<io::Error> for Stop {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}

impl From<BadField> for Stop {
    fn from(bad: BadField) -> Self {
        Self::Bad(bad, 0)
    }
}

struct Script<'r> {
    rules: &'r Rules,
    /// The last rules that a hand has stated, and their meaning. An export repeats them.
    last_house: Option<(House, Rules)>,
    hand: Option<Hand>,
    names: Names,
}

impl Script<'_> {
    fn line(&mut self, line: &[u8], output: &mut dyn Write, steps: &mut u64) -> Result<(), Stop> {
        let parsed: Result<Line<TypedStep, TypedAction>, _> =
            check(line).and_then(|()| parse(line));
        let Line { table, round, rules, bankroll, bank, steps: script, actions, dice } =
            match parsed {
                Ok(parsed) => parsed,
                Err((bad, line)) => {
                    // Skipping this step would change the rest of the hand.
                    self.hand = None;
                    return Err(Stop::Bad(bad, line));
                }
            };
        let names_table = table.is_some() || round.is_some() || bank.is_some();
        let is_hand = names_table || rules.is_some() || bankroll.is_some() || script.is_some();
        let is_step = actions.is_some() || dice.is_some();
        let script = match (is_hand, is_step) {
            (true, true) => {
                self.hand = None;
                return Err(bad("", "a line is a hand or a step, not both".into()).into());
            }
            (false, false) => {
                let reason = "a line needs a bankroll and steps, or do and dice";
                return Err(bad("", reason.into()).into());
            }
            (true, false) => {
                self.hand = None;
                self.names = Names::default();
                self.hand = Some(self.begin(rules, bankroll, bank)?);
                script.unwrap_or_default()
            }
            (false, true) => vec![TypedStep { actions: actions.unwrap_or_default(), dice }],
        };
        for (index, mut typed) in script.into_iter().enumerate() {
            let at = if is_hand { format!("steps[{index}].") } else { String::new() };
            let at = |action: usize, field: &str| format!("{at}do[{action}].{field}");
            if let Err((action, reason)) = typed.identify(&mut self.names) {
                self.hand = None;
                return Err(bad(&at(action, "player"), reason).into());
            }
            // Validate with placeholder odds, since the real ones depend on the table's bets.
            if let Err(ActionError { index: action, field, reason }) = typed.outline().check() {
                self.hand = None;
                return Err(bad(&at(action, field), reason.into()).into());
            }
            let Some(hand) = &mut self.hand else {
                let reason = "no hand in progress: start one with a line that sets a bankroll";
                return Err(bad("", reason.into()).into());
            };
            let step = match typed.at(hand) {
                Ok(step) => step,
                Err((action, error)) => {
                    self.hand = None;
                    return Err(bad(&at(action, "bet"), error.to_string()).into());
                }
            };
            let result = hand.step(&step).expect("its actions were checked above");
            let json = serde_json::to_string(&result).map_err(io::Error::from)?;
            writeln!(output, "{}", self.names.restore(json))?;
            *steps += 1;
        }
        Ok(())
    }

    fn begin(
        &mut self,
        house: Option<House>,
        bankroll: Option<Chips>,
        bank: Option<Chips>,
    ) -> Result<Hand, BadField> {
        let rules = match (house, &self.last_house) {
            (Some(house), Some((last, rules))) if house == *last => rules.clone(),
            (Some(house), _) => {
                let rules = house.clone().normalized().rules("rules")?;
                self.last_house = Some((house, rules.clone()));
                rules
            }
            (None, _) => self.rules.clone(),
        };
        let bankroll = bankroll.ok_or_else(|| bad("bankroll", "a hand needs a bankroll".into()))?;
        let field = if bank == Some(Chips::ZERO) { "bank" } else { "bankroll" };
        Hand::new(rules, bankroll, bank.unwrap_or(Hand::BANK))
            .map_err(|refusal| bad(field, refusal.to_string()))
    }
}

fn bad(field: &str, reason: String) -> BadField {
    BadField { field: field.into(), reason }
}

fn write_line(output: &mut dyn Write, value: &impl Serialize) -> io::Result<()> {
    output.write_all(&serde_json::to_vec(value)?)?;
    output.write_all(b"\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn played(text: &str, keep_going: bool) -> (Result<Played, String>, String) {
        let mut answers = Vec::new();
        let played = play(text.as_bytes(), &mut answers, &Rules::default(), keep_going);
        (played.map_err(|error| error.to_string()), String::from_utf8(answers).unwrap())
    }

    #[test]
    fn export_quotes_chips_that_javascript_would_round() {
        let (table, round, rules) = (TableId(1), Round(1), Box::default());
        let bank = Chips((1 << 53) + 1);
        let text = line(HandLine::Begins { table, round, rules, bankroll: Chips(100), bank });
        let text = String::from_utf8(text).unwrap();
        assert!(text.starts_with(r#"{"bank":"9007199254740993","bankroll":100,"#), "{text}");
        assert_eq!(played(&text, false).0, Ok(Played::default()));
    }

    #[test]
    fn each_step_outputs_one_line() {
        let text = r#"{"bankroll":100,"steps":[{"do":[{"op":"bet","bet":"pass","amount":10},
            {"op":"bet","bet":"place:6","amount":5},{"op":"bet","bet":"come","amount":200}],
            "dice":[3,3]}]}"#;
        let (steps, answers) = played(&text.replace('\n', ""), false);
        assert_eq!(steps, Ok(Played { steps: 1, bad_lines: 0 }));
        assert_eq!(
            answers,
            concat!(
                r#"{"do":[{"accepted":"pass","bankroll":90},"#,
                r#"{"refused":{"NotAMultiple":{"unit":6}},"bankroll":90},"#,
                r#"{"refused":{"NotEnoughChips":{"needed":200}},"bankroll":90}],"#,
                r#""dice":[3,3],"point":6,"bankroll":90,"up":{"pass":10},"settled":[]}"#,
                "\n"
            )
        );
    }

    #[test]
    fn each_hand_has_the_rules_that_it_states() {
        let steps = r#""bankroll":100,"steps":[{"dice":[1,1]}]"#;
        let hand = |preset: Option<&str>| match preset {
            Some(preset) => format!(r#"{{"rules":{{"preset":"{preset}"}},{steps}}}"#),
            None => format!("{{{steps}}}"),
        };
        let (crapless, standard) = (Some("crapless"), Some("standard"));
        let text = [crapless, crapless, None, crapless, standard].map(hand).concat();
        let answers = played(&text, false).1;
        let has_point = answers.lines().map(|line| line.contains(r#""point":2"#));
        assert_eq!(Vec::from_iter(has_point), [true, true, false, true, false]);
    }

    #[test]
    fn players_are_identified_by_name() {
        let text = concat!(
            r#"{"bankroll":100,"bank":500}"#,
            "\n",
            r#"{"do":[{"op":"bet","bet":"pass","amount":10,"player":"anna"},"#,
            r#"{"op":"bet","bet":"dont_pass","amount":5,"player":"bert"},"#,
            r#"{"op":"bet","bet":"field","amount":5,"player":"bert"},"#,
            r#"{"op":"down","bet":"field","amount":3,"player":"bert"},"#,
            r#"{"op":"fund","amount":7},{"op":"draw","amount":900}],"dice":[1,1]}"#,
            "\n",
            r#"{"do":[{"op":"stand","player":"bert"}]}"#,
        );
        let (steps, answers) = played(text, false);
        assert_eq!(steps, Ok(Played { steps: 2, bad_lines: 0 }));
        let answers: Vec<&str> = answers.lines().collect();
        assert_eq!(
            answers[0],
            concat!(
                r#"{"do":[{"accepted":"pass","bankroll":90},{"accepted":"dont_pass","bankroll":95},"#,
                r#"{"accepted":"field","bankroll":90},{"accepted":"field","bankroll":93},"#,
                r#"{"accepted":"fund","bankroll":507},"#,
                r#"{"refused":{"Reserved":{"free":491}},"bankroll":507}],"#,
                r#""dice":[1,1],"point":0,"bankroll":100,"up":{},"#,
                r#""settled":[["pass","lose",0,"down","anna"],["dont_pass","win",10,"down","bert"],"#,
                r#"["field","win",6,"down","bert"]],"#,
                r#""players":{"anna":{"bankroll":90,"up":{}},"bert":{"bankroll":109,"up":{}}}}"#,
            )
        );
        assert_eq!(
            answers[1],
            concat!(
                r#"{"do":[{"accepted":"stand","bankroll":109}],"point":0,"bankroll":100,"#,
                r#""up":{},"settled":[],"players":{"bert":{"bankroll":109,"up":{}}}}"#,
            )
        );
    }

    #[test]
    fn players_may_have_any_name_that_a_table_allows() {
        let hand = |names: [&str; 2]| {
            let [one, other] = names.map(|name| {
                let bet = r#""op":"bet","bet":"field","amount":60"#;
                format!(r#"{{"do":[{{{bet},"player":"{name}"}}],"dice":[3,3]}}"#)
            });
            played(&format!(r#"{{"bankroll":100}}{one}{other}"#), false)
        };
        let (result, answers) = hand(["anna", "anna"]);
        let expected = (result, answers.replace("anna", r#"Zoë \"Z\" Park"#));
        assert_eq!(hand([r#"Zoë \"Z\" Park"#, r#" Zoe\u0308  \"Z\" Park"#]), expected);
        let (result, answers) = hand(["anna", "bert"]);
        let expected = (result, answers.replace("anna", "安娜").replace("bert", "B B"));
        assert_eq!(hand(["安娜", "B B"]), expected);
        assert!(hand(["anna", " "]).0.unwrap_err().ends_with("1 to 64 bytes long"));
    }

    #[test]
    fn a_wrong_file_is_not_read_to_its_end() {
        let bad_lines = |input: &mut dyn BufRead| {
            play(input, io::sink(), &Rules::default(), true).unwrap().bad_lines
        };
        assert_eq!(bad_lines(&mut io::BufReader::new(io::repeat(0))), 1);
        assert_eq!(bad_lines(&mut "y\n".repeat(5000).as_bytes()), u64::from(MAX_STRAY_LINES));
    }

    #[test]
    fn steps_may_follow_line_by_line() {
        let text = r#"{"bankroll":100}
            {"do":[{"op":"bet","bet":"pass","amount":10}],"dice":[5,6]}
            {"dice":[6,6]}"#;
        let (steps, answers) = played(text, false);
        assert_eq!(steps, Ok(Played { steps: 2, bad_lines: 0 }));
        let first = answers.lines().next().unwrap();
        assert!(first.ends_with(r#""up":{},"settled":[["pass","win",20,"down"]]}"#), "{first}");
    }

    #[test]
    fn errors_name_line_field_and_reason() {
        let wrong = |line: &str| {
            let (result, answers) = played(&format!("{{\"bankroll\":9}}\n\n{line}\n"), false);
            assert_eq!(answers, "");
            result.unwrap_err()
        };
        assert!(wrong(r#"{"dice":[3,7]}"#).starts_with("line 3: dice: not two dice"));
        let bet = wrong(r#"{"do":[{"op":"bet","bet":"passs","amount":1}]}"#);
        assert!(bet.starts_with("line 3: do[0].bet: not a bet"), "{bet}");
        let wrongs = [
            (r#"{"do":[{"op":"bet","bet":"pass"}]}"#, "do[0].amount: a bet needs an amount"),
            (
                r#"{"bankroll":1,"steps":[{},{"do":[{"op":"on","bet":"big6","amount":1}]}]}"#,
                "steps[1].do[0].amount: a bet is called on or off as a whole",
            ),
            (
                r#"{"bankroll":1,"steps":[{"do":[{"op":"down"}]}]}"#,
                "steps[0].do[0].bet: this needs the name of a bet",
            ),
            (
                r#"{"bankroll":1,"steps":[{"do":[{"op":"fund","amount":1,"player":"ann"}]}]}"#,
                "steps[0].do[0].player: the bank is its owner's",
            ),
            (r#"{"bankroll":1,"bank":0}"#, "bank: a table needs a bank: fund it when opening it"),
            (r#"{"steps":[]}"#, "bankroll: a hand needs a bankroll"),
            (r#"{"bankroll":1,"dice":[1,1]}"#, "a line is a hand or a step, not both"),
            (r#"{}"#, "a line needs a bankroll and steps, or do and dice"),
        ];
        for (line, message) in wrongs {
            let (result, _) = played(line, false);
            assert_eq!(result, Err(format!("line 1: {message}")));
        }
        assert!(wrong(r#"{"dise":[1,1]}"#).starts_with("line 3: dise: unknown field"));
        assert_eq!(wrong("3 4"), format!("line 3: {NOT_AN_OBJECT}"));
        assert_eq!(
            wrong(r#"{"do":5}"#),
            "line 3: do: invalid type: integer `5`, expected a sequence"
        );
        let long = wrong(&"9".repeat(LINE_BYTES as usize + 5));
        assert_eq!(long, "line 3: longer than 1048576 bytes");
    }

    #[test]
    fn informal_syntax_and_encodings_are_accepted() {
        let plain = concat!(
            r#"{"bankroll":100}"#,
            r#"{"do":[{"op":"bet","bet":"pass","amount":10}],"dice":[3,3]}"#,
            r#"{"do":[{"op":"bet","bet":"odds:pass","amount":10},"#,
            r#"{"op":"bet","bet":"hop:4-6","amount":1}],"dice":[4,6]}"#,
        );
        let typed = r#"[
            {"bankroll": "100"},
            {
                "do": [{"op": "Bet", "bet": "Pass Line", "amount": "$10"}],
                "dice": ["3", 3.0]
            },
            {"do": [{"op": "bet", "bet": "odds", "amount": 10.0},
                {"op": "bet", "bet": "hop 6-4", "amount": 1}], "dice": "4-6"}
        ]"#;
        let expected = played(plain, false);
        assert_eq!(expected.0, Ok(Played { steps: 2, bad_lines: 0 }));
        assert!(expected.1.contains(r#"["hop:4-6","win","#), "{}", expected.1);
        assert_eq!(played(typed, false), expected);
        let (refused, _) =
            played("{\"bankroll\":9}\n{\n\"do\":[\n{\"op\":\"bet\",\n\"bet\":\"pas\"}]}", false);
        assert_eq!(refused, Err("line 5: do[0].bet: not a bet: did you mean pass?".into()));
        let odds = r#"{"bankroll":9,"steps":[{"do":[{"op":"bet","bet":"odds","amount":1}]}]}"#;
        let (refused, _) = played(odds, false);
        assert!(refused.unwrap_err().starts_with("line 1: steps[0].do[0].bet: you have no"));
    }

    #[test]
    fn hand_written_json_plays_like_its_plain_form() {
        let plain = r#"{"bankroll":100,"table":1,"round":2,"rules":{"hardways":{"six_eight":"8:1"}}}
            {"do":[{"op":"bet","bet":"hard:6","amount":10,"working":true}],"dice":[3,3]}"#;
        let typed = r#"{"bankroll": 100, "table": "1", "round": "2", "comment": "Friday",
                "rules": {"hardways": {"six_eight": "9-for-1"},},},
            {"do": [ // the dealer's call
                {"note": "late", "op": "bet", "bet": "hard 6", "amount": 10, "working": "true"},
            ], "dice": [3, 3], "remarks": "checked"},"#;
        let expected = played(plain, false);
        assert!(expected.1.contains(r#"["hard:6","win",80,"#), "{}", expected.1);
        assert_eq!(played(typed, false), expected);
    }

    #[test]
    fn line_with_two_meanings_is_refused() {
        for (line, start) in [
            (
                r#"{"bankroll":9,"rules":{"odds":"2x","odds":"5x"}}"#,
                "rules.odds: this key is repeated",
            ),
            (r#"{"do":[{"op":"fund","amount":1.000}]}"#, "do[0].amount: 1.000 could be 1 or 1000"),
            (r#"{"do":[{"op":"bet","bet":"no 4","amount":41}]}"#, "do[0].bet: this could be a lay"),
            (r#"{"dice":"2x3"}"#, "dice: write both faces, such as [2, 3] or [3, 3]"),
            (
                r#"{"do":[{"op":"stand","player":"Mira"},{"op":"stand","player":"MIRA"}]}"#,
                r#"do[1].player: "Mira" and "MIRA" could be one player or two"#,
            ),
        ] {
            let (result, answers) = played(&format!("{{\"bankroll\":99}}\n{line}"), false);
            let error = result.unwrap_err();
            assert!(
                error.starts_with(&format!("line 2: {start}")) && answers.is_empty(),
                "{error}"
            );
        }
        let spoken = played(r#"{"bankroll":9} {"dice":"2 and 3"} {"dice":"(2, 3)"}"#, false);
        assert_eq!(spoken.1.matches("[2,3]").count(), 2);
    }

    #[test]
    fn keep_going_reports_bad_lines_and_plays_the_rest() {
        let text = "{\"bankroll\":9}\n{\"dice\":[0,1]}\n{\"dice\":[1,1]}\n{\"bankroll\":9}\n{\"dice\":[1,1]}";
        let (steps, answers) = played(text, true);
        assert_eq!(steps, Ok(Played { steps: 1, bad_lines: 2 }));
        let answers: Vec<&str> = answers.lines().collect();
        assert!(answers[0].starts_with(r#"{"line":2,"field":"dice","error":"not two dice"#));
        assert!(answers[1].starts_with(r#"{"line":3,"field":"","error":"no hand in progress"#));
        assert_eq!(
            answers[2],
            r#"{"do":[],"dice":[1,1],"point":0,"bankroll":9,"up":{},"settled":[]}"#
        );
    }
}
