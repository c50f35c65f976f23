//! The JSON format of house rules: a preset plus overrides.

#[cfg(feature = "std")]
mod posted;
#[cfg(feature = "std")]
mod side_bets;

use alloc::borrow::ToOwned as _;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use bitcraps_protocol::craps::spoken::{odds_multiples, ratio};
use bitcraps_protocol::craps::{PerNumber, Ratio, Rules};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Map, Value};

#[cfg(feature = "std")]
use crate::saved_text::{is_note, single_value};

/// House rules as a preset plus overrides: `{"preset": "standard", "vig": {"when": "upfront"}}`.
/// The overrides may also be nested under `overrides`.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct House {
    #[serde(skip_serializing_if = "Option::is_none")]
    preset: Option<String>,
    #[serde(skip_serializing_if = "Map::is_empty", serialize_with = "crate::rounding::serialize")]
    overrides: Map<String, Value>,
    /// Whether the overrides were at the top level rather than under `overrides`.
    #[serde(skip)]
    is_flat: bool,
}

/// An invalid field in a file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}{reason}", if field.is_empty() { String::new() } else { format!("{field}: ") })]
pub struct BadField {
    /// The path of the field, such as `steps[0].do[1].bet`; empty for the whole file.
    pub field: String,
    /// The reason why it is invalid.
    pub reason: String,
}

#[cfg(feature = "std")]
const FILE_BYTES: usize = 1 << 20;

/// The shooter's minimum time after the betting window, unless `shooter_ms` is overridden.
const SHOOTER_MILLIS: u64 = 40_000;

impl House {
    /// Expresses `rules` as the preset that needs the fewest overrides.
    pub fn of(rules: &Rules) -> Self {
        let value = |rules: &Rules| serde_json::to_value(rules).expect("rules are plain data");
        let houses = Rules::PRESETS.into_iter().filter_map(|name| {
            match difference(&value(&Rules::preset(name)?), &value(rules)) {
                Value::Object(overrides) => {
                    Some(Self { preset: Some(name.into()), overrides, is_flat: false })
                }
                _ => None,
            }
        });
        let shortest = houses.min_by_key(|house| house.overrides.len());
        let mut house = shortest.expect("there are presets");
        if house.unchecked("").as_ref() != Ok(rules) {
            house.overrides.insert("shooter_ms".into(), rules.shooter_ms.into());
        }
        house
    }

    /// Selects a preset without overrides. The name is validated by [`rules`](Self::rules).
    pub fn preset(name: &str) -> Self {
        Self { preset: Some(name.into()), ..Self::default() }
    }

    /// Parses and validates a rules file.
    #[cfg(feature = "std")]
    pub fn read(text: &[u8]) -> Result<Rules, BadField> {
        Self::parse(text)?.rules("")
    }

    /// Parses a rules file without validating it. Accepts the formats of [`crate::saved_text`].
    #[cfg(feature = "std")]
    pub fn parse(text: &[u8]) -> Result<Self, BadField> {
        let bad = |reason: String| BadField { field: String::new(), reason };
        let Some(json) = single_value(text, FILE_BYTES).map_err(bad)? else {
            return Err(bad("the file has no rules: write {} for the standard rules".into()));
        };
        let house: Self = parse(&json).map_err(|(bad, line)| match line {
            0 | 1 => bad,
            line => BadField { reason: format!("{} (line {line})", bad.reason), ..bad },
        })?;
        Ok(house.normalized())
    }

    /// Rewrites the forms that files accept and requests do not, such as `"8-for-1"` or a number
    /// in quotes.
    #[cfg(feature = "std")]
    #[must_use]
    pub fn normalized(mut self) -> Self {
        posted::normalize(&mut self.overrides);
        self
    }

    /// Sets the length of the betting window.
    pub fn set_window(&mut self, milliseconds: u64) {
        self.overrides.insert("window_ms".into(), milliseconds.into());
    }

    /// Sets the minimum and maximum stake of all bets. `None` leaves that limit unchanged.
    pub fn set_limits(&mut self, min: Option<u64>, max: Option<u64>) {
        let kinds = serde_json::to_value(Rules::default().limits).expect("limits are plain data");
        let kinds = kinds.as_object().into_iter().flat_map(Map::keys);
        let limits = kinds.map(|kind| {
            let min = min.map(|min| ("min".to_owned(), Value::from(min)));
            let max = max.map(|max| ("max".to_owned(), Value::from(max)));
            (kind.clone(), Value::Object(min.into_iter().chain(max).collect()))
        });
        self.set("limits", Value::Object(limits.collect()));
    }

    /// Sets the maximum odds, such as `3-4-5x` or `10x`.
    pub fn set_odds(&mut self, multiples: &str) {
        self.overrides.remove("dont_odds");
        self.overrides.insert("odds".into(), multiples.into());
    }

    fn set(&mut self, name: &str, over: Value) {
        merge(self.overrides.entry(name).or_insert(Value::Null), &over);
    }

    /// Resolves and validates the rules. `at` is their path in the file, for error messages.
    pub fn rules(&self, at: &str) -> Result<Rules, BadField> {
        let rules = self.unchecked(at)?;
        let refused = |refusal: bitcraps_protocol::craps::RulesError| BadField {
            field: self.field(at, ""),
            #[cfg(feature = "std")]
            reason: side_bets::explain(&rules, refusal).unwrap_or_else(|| refusal.to_string()),
            #[cfg(not(feature = "std"))]
            reason: refusal.to_string(),
        };
        rules.validate().map_err(refused)?;
        Ok(rules)
    }

    /// Resolves the rules without validating them. `at` is their path in the file, for error
    /// messages.
    pub fn unchecked(&self, at: &str) -> Result<Rules, BadField> {
        let preset = self.preset.as_deref().unwrap_or(Rules::PRESETS[0]);
        let Some(rules) = Rules::preset(preset.trim().to_lowercase().as_str()) else {
            let reason = format!("no such preset: use one of {}", Rules::PRESETS.join(", "));
            let field = if at.is_empty() { "preset".into() } else { format!("{at}.preset") };
            return Err(BadField { field, reason });
        };
        let overrides = self.with_multiples(at)?;
        let mut value = serde_json::to_value(&rules).expect("rules are plain data");
        merge(&mut value, &Value::Object(overrides));
        let mut rules: Rules = rules_of(value).map_err(|BadField { field, reason }| BadField {
            field: self.field(at, field.trim_start_matches('.')),
            reason,
        })?;
        if !self.overrides.contains_key("shooter_ms") {
            let needed = rules.window_ms.saturating_add(SHOOTER_MILLIS).min(Rules::MAX_MILLIS);
            rules.shooter_ms = rules.shooter_ms.max(needed);
        }
        Ok(rules)
    }

    /// Returns the overrides with odds such as `10x` expanded per number. Unless `dont_odds` is
    /// set, lay odds are allowed to win the same amount.
    fn with_multiples(&self, at: &str) -> Result<Map<String, Value>, BadField> {
        let mut overrides = self.overrides.clone();
        for name in ["odds", "dont_odds"] {
            let text = match self.overrides.get(name) {
                Some(Value::String(text)) => text.clone(),
                Some(times @ Value::Number(_)) => times.to_string(),
                _ => continue,
            };
            let odds = odds_multiples(&text);
            #[cfg(feature = "std")]
            let odds = odds.or_else(|| posted::odds(&text));
            let Some(odds) = odds else {
                let reason = format!(
                    "{text:?}: write odds like 10x or 2.5x, or like 1-2-3x with a multiple each \
                     for 4 and 10, 5 and 9, and 6 and 8"
                );
                return Err(BadField { field: self.field(at, name), reason });
            };
            // Casinos post 3-4-5x for what laid odds may win, but this rule limits their stake.
            if name == "dont_odds" && odds == Rules::default().odds {
                let reason = format!(
                    "{text:?} could limit the win or the stake: write \"6x\" to win 3-4-5x, or \
                     the stakes as {{\"four_ten\": \"3:1\", \"five_nine\": \"4:1\", \
                     \"six_eight\": \"5:1\"}}"
                );
                return Err(BadField { field: self.field(at, name), reason });
            }
            let value = |odds| serde_json::to_value(odds).expect("ratios are plain data");
            overrides.insert(name.into(), value(odds));
            if name == "odds" && !self.overrides.contains_key("dont_odds") {
                let laid = |odds: Ratio, over: u32, under: u32| {
                    ratio(&format!("{}:{}", odds.terms().0 * over, odds.terms().1 * under))
                };
                let default = Rules::default().dont_odds;
                let dont_odds = PerNumber {
                    four_ten: laid(odds.four_ten, 2, 1).unwrap_or(default.four_ten),
                    five_nine: laid(odds.five_nine, 3, 2).unwrap_or(default.five_nine),
                    six_eight: laid(odds.six_eight, 6, 5).unwrap_or(default.six_eight),
                    ..default
                };
                overrides.insert("dont_odds".into(), value(dont_odds));
            }
        }
        Ok(overrides)
    }

    /// Returns the path of an override in the file.
    fn field(&self, at: &str, name: &str) -> String {
        let within = if self.is_flat { "" } else { "overrides" };
        let parts = [at, within, name].into_iter().filter(|part| !part.is_empty());
        parts.collect::<Vec<_>>().join(".")
    }
}

impl<'de> Deserialize<'de> for House {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut fields = Map::<String, Value>::deserialize(deserializer)?;
        for (name, field) in &mut fields {
            crate::rounding::restore(name, field).map_err(D::Error::custom)?;
        }
        let preset = match fields.remove("preset") {
            None | Some(Value::Null) => None,
            Some(Value::String(name)) => Some(name),
            Some(_) => return Err(D::Error::custom("preset: expected a preset name")),
        };
        match fields.remove("overrides") {
            None | Some(Value::Null) => Ok(Self { preset, is_flat: true, overrides: fields }),
            Some(Value::Object(overrides)) => match fields.keys().next() {
                None => Ok(Self { preset, overrides, is_flat: false }),
                Some(other) => Err(D::Error::custom(format!(
                    "unknown field `{other}` beside `overrides`: move it inside"
                ))),
            },
            Some(_) => Err(D::Error::custom("overrides: expected an object")),
        }
    }
}

#[cfg(feature = "std")]
fn rules_of(value: Value) -> Result<Rules, BadField> {
    serde_path_to_error::deserialize(&value).map_err(|error| {
        let field = error.path().to_string();
        let mut reason = error.inner().to_string();
        let given = field.split('.').try_fold(&value, |value, name| value.get(name));
        if let Some(text) = given.and_then(Value::as_str)
            && takes_ratio(&value, &field)
        {
            // A ratio's own error blames lowest terms, which only the wire format requires.
            reason = match posted::ratio(field.split('.').next().unwrap_or_default(), text) {
                Ok(ratio) => format!("not a ratio: write {text:?} as \"{ratio}\""),
                Err(cause) => format!("not a ratio: {cause}"),
            };
        }
        if reason.starts_with("invalid ")
            && let Some(example) = example(&field)
        {
            reason = format!("{reason}: write it like {example}");
        }
        with_note_hint(BadField { field, reason })
    })
}

/// Adds the cause to the error about a note that was not removed, and so is an unknown field.
#[cfg(feature = "std")]
fn with_note_hint(mut bad: BadField) -> BadField {
    if bad.field.rsplit('.').next().is_some_and(|key| is_note(key.as_bytes())) {
        bad.reason.push_str("; a note in a file is one text in quotes, not a number or a list");
    }
    bad
}

/// Whether the invalid `field` of `rules` becomes valid with a ratio. Serde's errors have no kind.
#[cfg(feature = "std")]
fn takes_ratio(rules: &Value, field: &str) -> bool {
    let mut rules = rules.clone();
    let Some(value) = field.split('.').try_fold(&mut rules, |value, name| value.get_mut(name))
    else {
        return false;
    };
    *value = "1:1".into();
    serde_path_to_error::deserialize::<_, Rules>(&rules)
        .err()
        .is_none_or(|error| error.path().to_string() != field)
}

/// Returns the JSON of a field in the standard rules. An object is shortened to its first field.
#[cfg(feature = "std")]
fn example(field: &str) -> Option<String> {
    let standard = serde_json::to_value(Rules::default()).expect("rules are plain data");
    let mut value = field.split('.').try_fold(&standard, |value, name| value.get(name))?;
    let mut names = Vec::new();
    while let Some((name, first)) = value.as_object().and_then(|fields| fields.iter().next()) {
        names.push(name);
        value = first;
    }
    Some(names.iter().rfold(value.to_string(), |json, name| format!("{{\"{name}\": {json}}}")))
}

/// Omits the field path to keep the web page small: its form only produces well-formed rules.
#[cfg(not(feature = "std"))]
fn rules_of(value: Value) -> Result<Rules, BadField> {
    serde_json::from_value(value)
        .map_err(|error| BadField { field: String::new(), reason: error.to_string() })
}

/// Parses JSON. An error holds the invalid field and its 1-based line number, or 0 if unknown.
#[cfg(feature = "std")]
pub fn parse<'de, T: Deserialize<'de>>(text: &'de [u8]) -> Result<T, (BadField, u64)> {
    let mut json = serde_json::Deserializer::from_slice(text);
    let value = serde_path_to_error::deserialize(&mut json)
        .map_err(|error| located(field_name(error.path()), error.inner()))?;
    json.end().map_err(|error| located(String::new(), &error))?;
    Ok(value)
}

/// Returns the path of an invalid field, or an empty string if the error concerns the whole value.
#[cfg(feature = "std")]
pub(crate) fn field_name(path: &serde_path_to_error::Path) -> String {
    match path.to_string() {
        // The error is at the top level, or the input ends before the field name.
        path if matches!(path.as_str(), "." | "?") => String::new(),
        path => path,
    }
}

/// Splits a JSON error into its message and its line number.
#[cfg(feature = "std")]
fn located(field: String, error: &serde_json::Error) -> (BadField, u64) {
    let position = format!(" at line {} column {}", error.line(), error.column());
    let text = error.to_string();
    let reason = text.strip_suffix(&position).unwrap_or(&text).to_owned();
    (with_note_hint(BadField { field, reason }), error.line() as u64)
}

/// Overrides `value` with `over`. Unknown fields are added, so that parsing the rules reports them.
/// A pay table is replaced as a whole.
fn merge(value: &mut Value, over: &Value) {
    match (value, over) {
        (Value::Object(value), Value::Object(over)) if !is_pay_table(over) => {
            for (name, over) in over {
                merge(value.entry(name).or_insert(Value::Null), over);
            }
        }
        (value, over) => *value = over.clone(),
    }
}

/// Returns the overrides that turn `value` into `wanted`.
fn difference(value: &Value, wanted: &Value) -> Value {
    match (value, wanted) {
        (Value::Object(value), Value::Object(wanted)) if !is_pay_table(wanted) => {
            let differs = wanted.iter().filter(|(name, wanted)| value.get(*name) != Some(*wanted));
            let over = differs.map(|(name, wanted)| {
                let value = value.get(name).unwrap_or(&Value::Null);
                (name.clone(), difference(value, wanted))
            });
            Value::Object(over.collect())
        }
        (_, wanted) => wanted.clone(),
    }
}

/// Whether all keys are numbers, as in a pay table.
fn is_pay_table(value: &Map<String, Value>) -> bool {
    let is_score = |name: &String| name.bytes().all(|byte| byte.is_ascii_digit());
    !value.is_empty() && value.keys().all(is_score)
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::craps::{Chips, Ladder, VigWhen};

    use super::*;

    #[test]
    fn unset_fields_come_from_the_preset() {
        let rules =
            House::read(br#"{"overrides":{"vig":{"when":"upfront"},"odds":{"six_eight":"2:1"}}}"#);
        let mut expected = Rules::default();
        expected.vig.when = VigWhen::Upfront;
        expected.odds.six_eight = Ratio::to(2, 1);
        assert_eq!(rules, Ok(expected));
        assert_eq!(
            House::read(br#"{"preset":"crapless"}"#),
            Ok(Rules::preset("crapless").unwrap())
        );
        assert_eq!(House::read(b"{}"), Ok(Rules::default()));
    }

    #[test]
    fn amount_that_is_not_a_whole_number_of_chips_is_refused() {
        for amount in ["12.5", "-5.0"] {
            let file = format!(r#"{{"limits":{{"place":{{"max":{amount}}}}}}}"#);
            let error = House::read(file.as_bytes()).unwrap_err().to_string();
            assert!(error.contains("a whole number of chips"), "{amount}: {error}");
        }
    }

    #[test]
    fn parses_flat_partial_and_utf16_files() {
        let mut expected = Rules::preset("crapless").unwrap();
        expected.limits.place.min = Chips(25);
        expected.window_ms = 90_000;
        expected.shooter_ms = 130_000;
        let flat = r#"{"preset":"Crapless","limits":{"place":{"min":25.0}},"window_ms":90000.0}"#;
        let units = flat.encode_utf16().flat_map(u16::to_le_bytes);
        let utf16: Vec<u8> = [0xff, 0xfe].into_iter().chain(units).collect();
        let with_mark = [b"\xef\xbb\xbf", flat.as_bytes()].concat();
        for file in [flat.as_bytes(), &utf16, &with_mark] {
            assert_eq!(House::read(file), Ok(expected.clone()));
        }
        let both = House::read(br#"{"overrides":{},"big":"1:1"}"#).unwrap_err();
        assert!(both.to_string().contains("move it inside"), "{both}");
        let copied = format!("```json\n// ours\n{flat}\n```\n");
        assert_eq!(House::read(copied.as_bytes()), Ok(expected));
        assert!(House::read(b"").unwrap_err().to_string().contains("no rules"));
        assert!(House::read(b"{}\n{}").unwrap_err().to_string().ends_with("(line 2)"));
        let broken = House::read(b"{\n\"big\": \"1:1\"\n\"bar\": 1}").unwrap_err().to_string();
        assert_eq!(broken, "expected `,` or `}` (line 3)");
    }

    #[test]
    fn typed_rules_equal_their_plain_form() {
        let plain = r#"{"hardways":{"four_ten":"6:1"},"odds":{"six_eight":"5:2","four_ten":"2:1"},
            "field":{"two":"3:1","twelve":"2:1"},"sides":{"fire":{"pays":{"6":"499:1"}}},
            "vig":{"when":"upfront"},"max_seats":8,"window_ms":30000,"exact_units":true}"#;
        let typed = r#"{
            "comment": "Fridays",
            "hardways": {"four_ten": "7-for-1"}, // as on the felt
            "odds": {"six_eight": "2.5x", "four_ten": 2,},
            "field": {"two": "triple", "twelve": "double"},
            "sides": {"fire": {"pays": {"6": "500-for-1", "note": "only six points"}}},
            "vig": {"when": " Upfront"}, "max_seats": "8", "window_ms": 3e4, "exact_units": "true",
        }"#;
        assert_eq!(House::read(typed.as_bytes()).unwrap(), House::read(plain.as_bytes()).unwrap());
    }

    #[test]
    fn rules_with_two_meanings_are_refused() {
        for (file, start) in [
            (r#"{"field": {"twelve": "2:1"}, "field": {}}"#, "field: this key is repeated"),
            (
                r#"{"limits": {"line": {"max": 1.000}}}"#,
                "limits.line.max: 1.000 could be 1 or 1000",
            ),
            (
                r#"{"odds": "2 1/2x"}"#,
                r#"odds: "2 1/2x": write odds like 10x or 2.5x, or like 1-2-3x"#,
            ),
            (r#"{"odds": 123}"#, r#"odds: "123": write odds like"#),
            (r#"{"dont_odds": "345x"}"#, r#"dont_odds: "345x" could limit the win or the stake"#),
            ("/* not yet\n{}", "this comment is not closed"),
        ] {
            let error = House::read(file.as_bytes()).unwrap_err().to_string();
            assert!(error.starts_with(start), "{error}");
        }
    }

    #[test]
    fn request_is_told_the_plain_form_of_a_posted_ratio() {
        let house: House = serde_json::from_str(r#"{"hardways":{"four_ten":"8-for-1"}}"#).unwrap();
        assert_eq!(
            house.rules("").unwrap_err().to_string(),
            r#"hardways.four_ten: not a ratio: write "8-for-1" as "7:1""#
        );
    }

    #[test]
    fn parses_odds_multiples() {
        let odds = |text: &str| House::read(format!(r#"{{"odds":"{text}"}}"#).as_bytes());
        assert_eq!(odds("3-4-5x"), Ok(Rules::default()));
        let tenfold = odds("10x").unwrap();
        assert_eq!(House::read(br#"{"odds": 10}"#).as_ref(), Ok(&tenfold));
        assert_eq!(tenfold.odds, PerNumber::all(Ratio::to(10, 1)));
        assert_eq!(tenfold.dont_odds.five_nine, Ratio::to(15, 1));
        assert_eq!(odds("triple").unwrap(), odds("3x").unwrap());
        assert_eq!(odds("2.5x").unwrap().dont_odds.six_eight, Ratio::to(3, 1));
        assert!(odds("plenty").unwrap_err().to_string().starts_with("odds: \"plenty\""));
    }

    #[test]
    fn rules_round_trip_and_pay_tables_are_replaced_whole() {
        let mut rules = Rules { crapless: true, max_bets: 5, ..Rules::default() };
        rules.sides.fire.pays = Ladder::new(&[(5, 200), (6, 2000)]);
        rules.vig.when = VigWhen::Upfront;
        let hurried = Rules { window_ms: 50_000, ..Rules::default() };
        for rules in [rules, hurried, Rules::default(), Rules::preset("crapless").unwrap()] {
            let text = serde_json::to_string(&House::of(&rules)).unwrap();
            assert_eq!(House::read(text.as_bytes()), Ok(rules), "{text}");
        }
        let standard = serde_json::to_string(&House::of(&Rules::default())).unwrap();
        assert_eq!(standard, r#"{"preset":"standard"}"#);
    }

    #[test]
    fn errors_name_the_invalid_field() {
        let error = |text: &str| House::read(text.as_bytes()).unwrap_err().to_string();
        assert_eq!(
            error(r#"{"preset":"lunar"}"#),
            "preset: no such preset: use one of standard, crapless"
        );
        assert!(
            error(r#"{"overrides":{"vig":{"wen":1}}}"#)
                .starts_with("overrides.vig.wen: unknown field")
        );
        assert!(error(r#"{"overrides":{"big":"3:0"}}"#).starts_with("overrides.big: not a ratio"));
        assert!(
            error(r#"{"overrides":{"bar":"none"}}"#).contains("dont_pass would favour the player")
        );
        assert_eq!(
            error(r#"{"bar": 12}"#),
            r#"bar: invalid type: integer `12`, expected string or map: write it like "twelve""#
        );
        assert_eq!(
            error(r#"{"window_ms": "20s"}"#),
            r#"window_ms: invalid type: string "20s", expected u64: write it like 20000"#
        );
        assert!(error(r#"{"limits": 5}"#).contains(": write it like {"));
        assert!(error(r#"{"notes": ["a"]}"#).ends_with("in quotes, not a number or a list"));
        let allowed = br#"{"overrides":{"bar":"none","allow_player_edge":true}}"#;
        assert!(House::read(allowed).is_ok());
    }
}
