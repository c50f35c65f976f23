//! Finds numbers in a configuration that JavaScript or jq may have rounded, such as a large seed.

use bitcraps_api::rounding::may_be_rounded;
use serde_json::{Number, Value};

use super::RunConfig;

impl RunConfig {
    /// Describes the first number that may have been rounded on its way through JavaScript. It may
    /// also be exact: only the digest of the run can tell.
    pub fn rounded_number(&self) -> Option<String> {
        let json = serde_json::to_value(self).expect("a configuration is plain data");
        find("", &json, may_be_rounded)
    }
}

/// Fails if a number in a JSON configuration was rounded to one that is not a 64-bit integer.
pub(crate) fn check_integers(config: &Value) -> anyhow::Result<()> {
    match find("", config, |number| number.is_f64() && may_be_rounded(number)) {
        Some(cause) => anyhow::bail!("{cause}: copy the exact number from the original file"),
        None => Ok(()),
    }
}

fn find(name: &str, value: &Value, is_rounded: fn(&Number) -> bool) -> Option<String> {
    match value {
        Value::Object(fields) => {
            fields.iter().find_map(|(name, field)| find(name, field, is_rounded))
        }
        Value::Array(items) => items.iter().find_map(|item| find(name, item, is_rounded)),
        Value::Number(number) => is_rounded(number)
            .then(|| format!("`{name}` is {number}, which looks rounded by JavaScript or jq")),
        Value::Null | Value::Bool(_) | Value::String(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rounded_numbers_are_named() {
        let rounded = |json| RunConfig::from_json(json).unwrap().rounded_number();
        assert_eq!(rounded(r#"{"seed": 7310582946120483917}"#), None);
        assert_eq!(
            rounded(r#"{"seed": 7310582946120484000}"#).unwrap(),
            "`seed` is 7310582946120484000, which looks rounded by JavaScript or jq"
        );
        let twins = r#"{"byzantine": 1, "twins": [[1, 9223372036854776000]]}"#;
        assert!(rounded(twins).unwrap().starts_with("`twins` is"));
        let error = RunConfig::from_json(r#"{"seed": 18446744073709552000}"#).unwrap_err();
        assert!(error.to_string().contains("looks rounded"), "{error}");
    }
}
