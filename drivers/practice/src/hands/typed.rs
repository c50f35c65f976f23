//! Lenient parsing of steps: informal bet names, and `odds` without naming the flat bet.

use std::fmt;

use bitcraps_api::saved_text;
use bitcraps_protocol::craps::hand::{Action, Hand, Name, Op, Step};
use bitcraps_protocol::craps::spoken::{self, ParseError, Typed};
use bitcraps_protocol::craps::{Bet, Chips, Dice, DiceError};
use serde::de::{DeserializeOwned, Error, IntoDeserializer as _, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};

use super::names::Names;

/// A step whose bets may be ambiguous without the table's state.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct TypedStep {
    #[serde(default, rename = "do")]
    pub(super) actions: Vec<TypedAction>,
    #[serde(default, deserialize_with = "dice")]
    pub(super) dice: Option<Dice>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct TypedAction {
    #[serde(deserialize_with = "op")]
    op: Op,
    #[serde(default, deserialize_with = "bet")]
    bet: Option<Typed>,
    amount: Option<Chips>,
    #[serde(default, deserialize_with = "scalar")]
    working: Option<bool>,
    #[serde(rename = "player")]
    name: Option<String>,
    /// The id of `name`, set by [`TypedStep::identify`].
    #[serde(skip)]
    player: Option<Name>,
}

impl TypedStep {
    /// Looks up the players, or returns the index and error of the action with an invalid name.
    pub(super) fn identify(&mut self, names: &mut Names) -> Result<(), (usize, String)> {
        for (index, action) in self.actions.iter_mut().enumerate() {
            let id = action.name.as_deref().map(|name| names.id(name)).transpose();
            action.player = id.map_err(|reason| (index, reason))?;
        }
        Ok(())
    }

    /// Returns the step with a placeholder for each ambiguous odds bet.
    pub(super) fn outline(&self) -> Step {
        let any = |odds: &Typed| match odds {
            Typed::Bet(bet) => *bet,
            Typed::Odds(_) => Bet::PassOdds,
        };
        let actions = self.actions.iter().map(|typed| typed.with(typed.bet.as_ref().map(any)));
        Step { actions: actions.collect(), dice: self.dice }
    }

    /// Resolves the step against `hand`, or returns the index and error of the ambiguous action.
    pub(super) fn at(&self, hand: &Hand) -> Result<Step, (usize, ParseError)> {
        let mut step = Step { actions: Vec::with_capacity(self.actions.len()), dice: None };
        for (index, typed) in self.actions.iter().enumerate() {
            let bet = match &typed.bet {
                None => None,
                Some(Typed::Bet(bet)) => Some(*bet),
                Some(Typed::Odds(odds)) => {
                    let mut earlier = hand.clone();
                    earlier.step(&step).expect("its actions are checked first");
                    let (table, player) = (earlier.table(), earlier.player(typed.player));
                    let odds = match typed.op {
                        Op::Bet => odds.to_make(table, player),
                        _ => odds.that_are_up(table, player),
                    };
                    Some(odds.map_err(|error| (index, error))?)
                }
            };
            step.actions.push(typed.with(bet));
        }
        Ok(Step { dice: self.dice, ..step })
    }
}

impl TypedAction {
    fn with(&self, bet: Option<Bet>) -> Action {
        let Self { op, amount, working, player, .. } = *self;
        Action { op, bet, amount, working, player }
    }
}

fn bet<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Typed>, D::Error> {
    let text = Option::<String>::deserialize(deserializer)?;
    text.map(|text| spoken::bet(&text)).transpose().map_err(D::Error::custom)
}

fn op<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Op, D::Error> {
    let text = String::deserialize(deserializer)?;
    Op::deserialize(text.trim().to_lowercase().into_deserializer())
}

/// Parses a number or boolean that may be in quotes.
pub(super) fn scalar<'de, D: Deserializer<'de>, T: DeserializeOwned>(
    deserializer: D,
) -> Result<T, D::Error> {
    let value = serde_json::Value::deserialize(deserializer)?;
    serde_json::from_value(saved_text::scalar(&value).unwrap_or(value)).map_err(D::Error::custom)
}

/// Parses dice written as `[3, 4]` or `"3-4"`.
pub(super) fn dice<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Dice>, D::Error> {
    struct Faces;

    impl<'de> Visitor<'de> for Faces {
        type Value = Option<Dice>;

        fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
            formatter.write_str("two dice, such as [3, 4]")
        }

        fn visit_unit<E: Error>(self) -> Result<Option<Dice>, E> {
            Ok(None)
        }

        fn visit_str<E: Error>(self, text: &str) -> Result<Option<Dice>, E> {
            // In `2x3` and `2d6`, the first number could count the dice.
            let is_operator = |symbol: char| symbol.is_alphabetic() || "*×".contains(symbol);
            if text.to_lowercase().replace("and", "").contains(is_operator) {
                return Err(E::custom("write both faces, such as [2, 3] or [3, 3]"));
            }
            let faces = text.split(|symbol: char| !symbol.is_ascii_digit());
            let faces = faces.filter(|face| !face.is_empty()).map(|face| face.parse().ok());
            two(faces.map(|face| face.unwrap_or(0)).collect())
        }

        fn visit_seq<A: SeqAccess<'de>>(self, mut all: A) -> Result<Option<Dice>, A::Error> {
            let mut faces = Vec::new();
            // Also accepts numbers saved as strings.
            while let Some(Chips(face)) = all.next_element()? {
                faces.push(face);
            }
            two(faces)
        }
    }

    fn two<E: Error>(faces: Vec<u64>) -> Result<Option<Dice>, E> {
        let face = |index: usize| faces.get(index).and_then(|face| u8::try_from(*face).ok());
        let faces = (faces.len() == 2).then(|| (face(0).unwrap_or(0), face(1).unwrap_or(0)));
        let dice = faces.and_then(|(first, second)| Dice::new(first, second));
        dice.map(Some).ok_or_else(|| E::custom(DiceError))
    }

    deserializer.deserialize_any(Faces)
}
