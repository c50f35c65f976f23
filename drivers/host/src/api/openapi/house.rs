//! Adds the individual rules to the schema `House`, by deriving their optional forms from `Rules`.

use serde_json::{Map, Value, json};

use super::clients::{SCHEMAS, define, reference};

/// Lists every rule in `House`, both at the top level and under `overrides`.
pub(super) fn add_rules(schemas: &mut Map<String, Value>) {
    // No maximum, because JavaScript rounds 2^64 - 1 up.
    let chips = json!({
        "description": "A number of chips in house rules: an integer, or a string such as \
            `\"1,000\"`. As a limit, 2^64 - 1 means unlimited, and so does 2^64, to which \
            JavaScript rounds it.",
        "anyOf": [{ "type": "integer", "minimum": 0 }, { "type": "string" }],
    });
    define(schemas, "ChipsOverride", chips);
    let overrides = override_of(schemas, "Rules");

    let rules = &mut schemas["RulesOverride"]["properties"];
    for name in ["odds", "dont_odds"] {
        let per_number = json!({ "$ref": rules[name]["$ref"] });
        let multiples = json!({ "type": "string", "examples": ["3-4-5x", "10x"] });
        let forms = [per_number, multiples, json!({ "type": "number" })];
        rules[name] = json!({ "description": rules[name]["description"], "anyOf": forms });
    }
    let rules = rules.as_object().unwrap().clone();

    let house = &mut schemas["House"];
    house["properties"]["overrides"] = json!({ "anyOf": [overrides, { "type": "null" }] });
    house["properties"].as_object_mut().unwrap().extend(rules);
    house["additionalProperties"] = false.into();
}

/// Returns a reference to the schema that overrides `name`, and defines it if needed. All fields of
/// a struct become optional; other values are replaced as a whole.
fn override_of(schemas: &mut Map<String, Value>, name: &str) -> Value {
    let partial = format!("{name}Override");
    if schemas.contains_key(&partial) {
        return reference(&partial);
    }
    let mut schema = schemas[name].clone();
    let Some(Value::Object(fields)) = schema.get_mut("properties") else { return reference(name) };
    for target in fields.values_mut().filter_map(|field| field.get_mut("$ref")) {
        let name = target.as_str().unwrap().strip_prefix(SCHEMAS).unwrap();
        *target = override_of(schemas, name)["$ref"].take();
    }
    schema.as_object_mut().unwrap().remove("required");
    schema["additionalProperties"] = false.into();
    schema["description"] =
        format!("Changes to `{name}`. Omitted fields keep their values.").into();
    define(schemas, &partial, schema)
}
