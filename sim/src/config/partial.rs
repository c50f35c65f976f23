//! Partial JSON configurations, which list only the differences from the defaults.

use anyhow::{Context as _, anyhow, bail, ensure};
use bitcraps_api::saved_text::{scalar, single_value};
use bitcraps_api::user_file::TEXT_BYTES;
use bitcraps_api::user_text;
use bitcraps_protocol::chain::rules;
use bitcraps_protocol::collections::SortedMap;
use serde::de::{self, IgnoredAny, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

use super::size::JsonSize;
use super::{RunConfig, Script};
use crate::scenario::KEYS;
use crate::verdict::Requested;

/// The fields whose value is a struct. Other objects are variants of enums, which are replaced as a
/// whole.
const SECTIONS: [&str; 3] = ["link", "faults", "workload"];

/// The fields that hold names, which may consist of digits and keep their case.
const NAMES: [&str; 3] = ["strategies", "flaws", "names"];

const NOT_AN_OBJECT: &str = r#"a configuration is a JSON object, such as {"nodes": 7}"#;

/// A configuration from a file, and which fields the file sets.
#[derive(Clone, Debug)]
pub struct PartialConfig {
    /// The configuration, with defaults for the fields that the file omits.
    pub config: RunConfig,
    given: Value,
    digest: Option<String>,
    version: Option<String>,
    is_drawn: bool,
}

impl PartialConfig {
    /// Parses a configuration, or a report or saved run that contains one. Does not validate it.
    pub fn from_json(text: &str) -> anyhow::Result<Self> {
        let text = text.trim_start_matches('\u{feff}');
        let mut given = parse(text)?;
        let digest = given["digest"].as_str().map(str::to_owned);
        let version = given["version"].as_str().map(str::to_owned);
        let is_drawn = digest.is_some() && may_be_drawn(&given);
        if let Some(config) = given.get_mut("config") {
            given = config.take();
        }
        ensure!(given.is_object(), NOT_AN_OBJECT);
        super::rounding::check_integers(&given)?;
        convert_scalars(&mut given);
        if let Some(Value::Array(scripts)) = given.get_mut("scripts") {
            scripts.retain(|name| !name.as_str().is_some_and(Script::is_retired));
        }
        let defaults = if digest.is_some() { RunConfig::dealt() } else { RunConfig::default() };
        // A complete file from an earlier version must not get today's defaults for newer fields.
        let config = RunConfig::deserialize(&given).or_else(|_| complete(&given, &defaults))?;
        check_fields(&given, &config)?;
        let mut partial = Self { config, given, digest, version, is_drawn };
        if !partial.fixes("/dice_key") {
            partial.config.fit_dice_key();
        }
        if !partial.fixes("/rules") {
            partial.config.fit_rules();
        }
        Ok(partial)
    }

    /// Whether the file decides the field at a JSON pointer. A recorded run decides all of them,
    /// also those that its release did not have.
    pub(super) fn fixes(&self, pointer: &str) -> bool {
        self.digest.is_some() || self.sets(pointer)
    }

    /// Returns the digest of the recorded run, if the file is a report or a saved run.
    pub fn digest(&self) -> Option<&str> {
        self.digest.as_deref()
    }

    /// Returns the [version](crate::VERSION) that made the recorded run, if the file names it.
    pub fn version(&self) -> Option<&str> {
        self.version.as_deref()
    }

    /// Whether the configuration was drawn from its seed, by this release or possibly by another.
    pub(super) fn is_drawn(&self) -> bool {
        let mut drawn = RunConfig::drawn(self.config.seed);
        if self.is_drawn || self.config == drawn {
            return true;
        }
        // A drawn configuration that was stored by 0.5.0 has at most rules 4.
        if drawn.rules >= Some(rules::REDRAW) {
            drawn.rules = Some(rules::REDRAW);
            drawn.upgrade_ms = None;
        }
        self.config == drawn
    }

    /// Whether the file sets the field at a JSON pointer, such as `/link/clear`.
    pub fn sets(&self, pointer: &str) -> bool {
        self.given.pointer(pointer).is_some()
    }
}

/// Returns the configuration that has the `given` fields, and otherwise the `defaults`.
fn complete(given: &Value, defaults: &RunConfig) -> anyhow::Result<RunConfig> {
    let mut whole = serde_json::to_value(defaults)?;
    for (name, value) in given.as_object().into_iter().flatten() {
        match value.as_object().filter(|_| SECTIONS.contains(&name.as_str())) {
            Some(fields) => fields.iter().for_each(|(key, it)| whole[name][key] = it.clone()),
            None => whole[name] = value.clone(),
        }
    }
    if given.get("stabilises_ms").is_none() {
        whole["stabilises_ms"] = whole["faulty_ms"].clone();
    }
    serde_path_to_error::deserialize(whole).map_err(|error| {
        anyhow!("{}: {}", error.path(), error.inner()).context("invalid configuration")
    })
}

/// Refuses a field that is `given`, but did not reach `config`.
fn check_fields(given: &Value, config: &RunConfig) -> anyhow::Result<()> {
    let mut known = serde_json::to_value(config)?;
    if let Value::Object(fields) = &mut known {
        for name in field_names() {
            fields.entry(*name).or_insert(Value::Null);
        }
    }
    match unknown_field(given, &known) {
        Some(path) => bail!("{}: unknown field: remove it", user_text::line(&path)),
        None => Ok(()),
    }
}

/// Converts numbers and booleans in quotes, whole numbers with an exponent, and keywords in another
/// case.
fn convert_scalars(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            let others = fields.iter_mut().filter(|(name, _)| !NAMES.contains(&name.as_str()));
            others.for_each(|(_, field)| convert_scalars(field));
        }
        Value::Array(items) => items.iter_mut().for_each(convert_scalars),
        _ => {
            let keyword = || Some(value.as_str()?.trim().to_lowercase().into());
            if let Some(converted) = scalar(value).or_else(keyword) {
                *value = converted;
            }
        }
    }
}

/// Returns the path of a field that is `given` but not `known`. Structs refuse such a field, but
/// the variants of enums drop it.
fn unknown_field(given: &Value, known: &Value) -> Option<String> {
    if let (Value::Array(given), Value::Array(known)) = (given, known) {
        return given.iter().zip(known).find_map(|(given, known)| unknown_field(given, known));
    }
    let known = known.as_object()?;
    given.as_object()?.iter().find_map(|(name, given)| match known.get(name) {
        Some(known) => unknown_field(given, known).map(|path| format!("{name}.{path}")),
        None => Some(name.clone()),
    })
}

/// Whether a report or saved run may be of a drawn configuration. Files stored by 0.4.0 or earlier
/// do not say so, but one that lists missing events has requested them.
fn may_be_drawn(file: &Value) -> bool {
    match &file["requested"] {
        Value::Null => file["vacuous"].as_array().is_none_or(Vec::is_empty),
        requested => !requested["among_drawn"].is_null(),
    }
}

/// The parts of a report or saved run that matter here.
#[derive(Serialize, Deserialize)]
struct Envelope<C, D = C> {
    config: C,
    #[serde(default)]
    digest: D,
    #[serde(default)]
    version: D,
    #[serde(default)]
    requested: Option<Requested>,
    #[serde(default)]
    vacuous: Vec<String>,
}

/// Parses JSON as people write it.
fn parse(text: &str) -> anyhow::Result<Value> {
    if text.len() > TEXT_BYTES {
        return parse_large(text);
    }
    let json = single_value(text.as_bytes(), TEXT_BYTES).map_err(anyhow::Error::msg)?;
    let json = json.with_context(|| format!("the file is empty: {NOT_AN_OBJECT}"))?;
    let value: Value = serde_json::from_slice(&json).context("this is not JSON")?;
    if let Some(fields) = value.as_object().filter(|it| it.contains_key("config")) {
        check_beside_config(fields.keys(), value["views"].is_number())?;
    }
    Ok(value)
}

/// Refuses a setting among the keys beside `config`. A report has `views` of its own, which is not a
/// number.
fn check_beside_config<'a>(
    keys: impl Iterator<Item = &'a String>,
    sets_views: bool,
) -> anyhow::Result<()> {
    for key in keys.filter(|key| *key != "views" || sets_views) {
        let option = key.replace('_', "-");
        if field_names().contains(&key.as_str()) {
            bail!("{key} has no effect beside \"config\": set it inside \"config\"");
        } else if KEYS.split(' ').any(|known| known == option) {
            bail!("{key} has no effect beside \"config\": remove it, and use --{option}");
        }
    }
    Ok(())
}

/// Parses JSON that a program wrote. A [`Value`] takes dozens of times the size of its text, so
/// only the configuration is kept, and only after its size and field names are checked.
fn parse_large(text: &str) -> anyhow::Result<Value> {
    type Fields = SortedMap<String, IgnoredAny>;
    let wrong = "this is not a configuration, report or saved run: check the file name";
    let mut fields: Fields = serde_json::from_str(text).context(wrong)?;
    let is_nested = fields.contains_key("config");
    if is_nested {
        check_beside_config(fields.keys(), false)?;
        let sizes: Envelope<JsonSize> = serde_json::from_str(text).context(wrong)?;
        [sizes.config, sizes.digest, sizes.version].iter().try_for_each(JsonSize::check)?;
        fields = serde_json::from_str::<Envelope<Fields, IgnoredAny>>(text).context(wrong)?.config;
    }
    if let Some(name) = fields.keys().find(|name| !field_names().contains(&name.as_str())) {
        return Err(anyhow!("unknown field `{name}`").context(wrong));
    }
    if is_nested {
        let envelope: Envelope<Value> = serde_json::from_str(text).context(wrong)?;
        return Ok(serde_json::to_value(envelope)?);
    }
    serde_json::from_str::<JsonSize>(text)?.check()?;
    serde_json::from_str(text).context("this is not JSON")
}

/// Returns the names of all fields of a configuration. Its JSON omits some while they are empty.
fn field_names() -> &'static [&'static str] {
    /// Records the fields that a struct asks for, and provides none.
    struct Probe<'a>(&'a mut &'static [&'static str]);

    impl<'de> Deserializer<'de> for Probe<'_> {
        type Error = de::value::Error;

        fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Self::Error> {
            Err(de::Error::custom("a probe has no value"))
        }

        fn deserialize_struct<V: Visitor<'de>>(
            self,
            _: &'static str,
            fields: &'static [&'static str],
            visitor: V,
        ) -> Result<V::Value, Self::Error> {
            *self.0 = fields;
            self.deserialize_any(visitor)
        }

        serde::forward_to_deserialize_any! {
            bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit
            unit_struct newtype_struct seq tuple tuple_struct map enum identifier ignored_any
        }
    }

    let mut names = &[][..];
    RunConfig::deserialize(Probe(&mut names)).expect_err("a probe has no value");
    names
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::latency::Latency;

    #[test]
    fn nested_fields_keep_their_defaults() {
        let text = r#"{"faulty_ms": 900, "link": {"latency": {"constant": {"micros": 7}}},
                       "workload": {"tables": 9}}"#;
        let mut expected = RunConfig { faulty_ms: 900, stabilises_ms: 900, ..RunConfig::default() };
        (expected.link.latency, expected.workload.tables) = (Latency::Constant { micros: 7 }, 9);
        assert_eq!(RunConfig::from_json(text).unwrap(), expected);
    }

    #[test]
    fn a_large_file_is_parsed_only_if_it_has_a_configuration() {
        let items = format!("[{}0]", r#"{"a":1},"#.repeat(TEXT_BYTES / 8));
        let saved = format!(r#"{{"config": {{"nodes": 7}}, "digest": "d", "decisions": {items}}}"#);
        let kept = json!({
            "config": {"nodes": 7}, "digest": "d", "version": null, "requested": null, "vacuous": []
        });
        assert_eq!(parse(&saved).unwrap(), kept);
        let padded = format!(r#"{{"nodes": 7{}}}"#, " ".repeat(TEXT_BYTES));
        assert_eq!(parse(&padded).unwrap(), json!({"nodes": 7}));
        let other = format!(r#"{{"items": {items}}}"#);
        for wrong in [format!(r#"{{"config": {other}}}"#), other, items] {
            assert!(parse(&wrong).unwrap_err().to_string().ends_with("check the file name"));
        }
    }

    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn a_configuration_that_would_exhaust_the_memory_is_refused() {
        let config = format!(r#"{{"timeline": [{}0]}}"#, "{},".repeat(1 << 20));
        for text in [format!(r#"{{"config": {config}}}"#), config] {
            let error = parse(&text).unwrap_err().to_string();
            assert!(error.starts_with("it needs about 1409 MB of memory"), "{error}");
        }
    }

    #[test]
    fn a_long_timeline_that_fits_in_memory_is_accepted() {
        let events = r#"[1,{"restart":{"place":1}}],"#.repeat(250_000);
        serde_json::from_str::<JsonSize>(&format!("[{events}0]")).unwrap().check().unwrap();
    }

    #[test]
    fn a_configuration_that_0_5_0_drew_with_rules_4_counts_as_drawn() {
        let drawn = (1..100).map(RunConfig::drawn).find(|it| it.rules == Some(rules::NEWEST));
        let old = RunConfig { rules: Some(rules::REDRAW), ..drawn.unwrap() };
        let is_drawn = |it| PartialConfig::from_json(&json!(it).to_string()).unwrap().is_drawn();
        assert!(is_drawn(old.clone()));
        assert!(!is_drawn(RunConfig { blocks: old.blocks + 1, ..old }));
    }

    #[test]
    fn hand_written_json_equals_its_plain_form() {
        let plain = r#"{"nodes": 7, "private": true, "faulty_ms": 2000, "link": {"mtu": 510}}"#;
        let typed = "```json\n// ours\n{\"nodes\": \"7\", \"private\": \"true\",\n\
                     \"note\": \"slow\", \"faulty_ms\": 2e3, /* BLE */ \
                     \"link\": {\"mtu\": 510.0,},}\n```\n";
        let ring = RunConfig::from_json(r#"{"topology": "RING "}"#).unwrap();
        assert_eq!(ring.topology, crate::topology::Topology::Ring);
        let typed = PartialConfig::from_json(typed).unwrap();
        assert_eq!(typed.config, RunConfig::from_json(plain).unwrap());
    }

    #[test]
    fn parts_without_effect_or_with_two_meanings_are_refused() {
        for (text, advice) in [
            (r#"{"disk": {"constant": {"micros": 7, "most": 9}}}"#, "disk.constant.most: unknown"),
            (r#"{"config": {}, "seed": 9}"#, r#"set it inside "config""#),
            (r#"{"config": {}, "rolls": 3}"#, "use --rolls"),
            (r#"{"nodes": 5, "nodes": 7}"#, "repeated"),
            (r#"{"faulty_ms": 5.000}"#, "5000"),
        ] {
            let error = format!("{:#}", PartialConfig::from_json(text).unwrap_err());
            assert!(error.contains(advice), "{text}: {error}");
        }
        let large = format!(r#"{{"config": {{}}, "seed": 9{}}}"#, " ".repeat(TEXT_BYTES));
        assert!(parse(&large).unwrap_err().to_string().starts_with("seed has no effect"));
    }

    #[test]
    fn a_retired_script_is_dropped() {
        for key in ["flaws", "scripts"] {
            let text = json!({key: ["older-rules", "named-rules"]}).to_string();
            assert_eq!(RunConfig::from_json(&text).unwrap().scripts, [Script::OlderRules].into());
        }
    }

    #[test]
    fn fields_that_the_default_omits_are_known() {
        let text = r#"{"scaled": [], "scripts": ["Rollback"]}"#;
        for text in [text.to_owned(), text.to_owned() + &" ".repeat(TEXT_BYTES)] {
            let partial = PartialConfig::from_json(&text).unwrap();
            assert_eq!(partial.config.scripts, [Script::Rollback].into());
        }
    }

    #[test]
    fn errors_name_the_field() {
        let error = |text| format!("{:#}", RunConfig::from_json(text).unwrap_err());
        assert!(error(r#"{"link": {"mtu": "big"}}"#).contains("link.mtu: invalid type: string"));
        assert!(error(r#"{"faults": {"los": 1}}"#).contains("unknown field `los`"));
        assert!(error(r#"{"notes": "7"}"#).contains("unknown field `notes`"));
        assert!(error("[]").contains("a JSON object"));
    }
}
