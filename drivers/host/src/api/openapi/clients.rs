//! Rewrites the derived schemas into the forms that client generators support.
//!
//! Each rewrite accepts the same JSON as before. `drivers/tokio/tests/clients.sh` tests the result
//! with real generators.

use serde_json::{Map, Value, json};

/// The unions, and the suffix of their variants' names: `bet` becomes `BetOperation`.
const UNIONS: [(&str, &str); 9] = [
    ("ChangeRequest", "Change"),
    ("EventLine", "Event"),
    ("HostClaim", "Claim"),
    ("NightRequest", "Night"),
    ("OperationRequest", "Operation"),
    ("PlayedView", "Play"),
    ("RotationRequest", "Rotation"),
    ("ScoreAlarm", "Alarm"),
    ("TransactionView", "Transaction"),
];

/// The path of a reference to a schema, without the name.
pub(super) const SCHEMAS: &str = "#/components/schemas/";

/// Rewrites all schemas, and adds one for each variant of a union.
pub(super) fn adapt(schemas: &mut Map<String, Value>) {
    schemas.values_mut().for_each(simplify);
    let unions = schemas.iter().filter(|(_, schema)| schema.get("oneOf").is_some());
    for name in unions.map(|(name, _)| name.clone()).collect::<Vec<_>>() {
        let suffix = UNIONS.iter().find(|(union, _)| *union == name);
        let (_, suffix) = suffix.unwrap_or_else(|| panic!("add {name} to `UNIONS`"));
        name_variants(schemas, &name, suffix);
    }
}

/// Returns a reference to the schema with this name.
pub(super) fn reference(name: &str) -> Value {
    json!({ "$ref": format!("{SCHEMAS}{name}") })
}

/// Adds a schema under an unused name, and returns a reference to it.
pub(super) fn define(schemas: &mut Map<String, Value>, name: &str, schema: Value) -> Value {
    assert!(schemas.insert(name.into(), schema).is_none(), "two schemas are named {name}");
    reference(name)
}

/// Simplifies a schema and its subschemas.
fn simplify(schema: &mut Value) {
    let Some(schema) = schema.as_object_mut() else { return };
    list_constants(schema);
    describe_default(schema);
    if let Some(Value::Array(items)) = schema.remove("prefixItems") {
        assert!(items.iter().all(|item| *item == items[0]), "generators do not support tuples");
        schema.insert("items".into(), items[0].clone());
    }
    if let Some(Value::Object(patterns)) = schema.remove("patternProperties") {
        assert_eq!(patterns.len(), 1, "generators support one type of value per map");
        for (pattern, values) in patterns {
            schema.insert("propertyNames".into(), json!({ "pattern": pattern }));
            schema.insert("additionalProperties".into(), values);
        }
    }
    for (keyword, value) in schema {
        match (keyword.as_str(), value) {
            ("properties", Value::Object(fields)) => fields.values_mut().for_each(simplify),
            ("oneOf" | "anyOf", Value::Array(variants)) => variants.iter_mut().for_each(simplify),
            ("items" | "additionalProperties", inner) => simplify(inner),
            _ => {}
        }
    }
}

/// Turns a `oneOf` of string constants into an `enum`, whose description explains the values.
fn list_constants(schema: &mut Map<String, Value>) {
    let Some(Value::Array(variants)) = schema.get("oneOf") else { return };
    let values = variants.iter().map(|variant| variant["const"].as_str());
    let Some(values) = values.collect::<Option<Vec<_>>>() else { return };
    let lines = values.iter().zip(variants).map(|(value, variant)| {
        format!("* `{value}`: {}", variant["description"].as_str().unwrap())
    });
    let (list, values) = (lines.collect::<Vec<_>>().join("\n"), json!(values));
    add_paragraph(schema, &list);
    schema.remove("oneOf");
    schema.insert("type".into(), "string".into());
    schema.insert("enum".into(), values);
}

/// Moves a default into the description. Generators make such a field required, or send the default
/// when the field is omitted.
fn describe_default(schema: &mut Map<String, Value>) {
    if let Some(default) = schema.remove("default").filter(|default| !default.is_null()) {
        add_paragraph(schema, &format!("Default: `{default}`."));
    }
}

fn add_paragraph(schema: &mut Map<String, Value>, text: &str) {
    let description = format!("{}\n\n{text}", schema["description"].as_str().unwrap());
    schema.insert("description".into(), description.into());
}

/// Replaces the variants of a union with references. Generators ignore fields beside a `oneOf`, so
/// those move to a schema that every variant includes.
fn name_variants(schemas: &mut Map<String, Value>, name: &str, suffix: &str) {
    let mut union = schemas[name].take();
    let common = union.get("properties").is_some().then(|| {
        let mut fields = union.as_object().unwrap().clone();
        fields.remove("oneOf");
        fields["description"] = format!("The fields that every `{name}` has.").into();
        define(schemas, &format!("{name}Base"), fields.into())
    });
    let mut named = json!({ "description": union["description"], "oneOf": [] });
    for variant in union["oneOf"].as_array_mut().unwrap() {
        let (tag, value) = tag_of(variant);
        let schema = match &common {
            Some(common) => {
                let description = variant.as_object_mut().unwrap().remove("description");
                json!({ "description": description, "allOf": [common, variant] })
            }
            None => variant.take(),
        };
        let words = value.split('_').map(|word| word[..1].to_uppercase() + &word[1..]);
        let reference = define(schemas, &(words.collect::<String>() + suffix), schema);
        if let Some(tag) = tag {
            named["discriminator"]["propertyName"] = tag.into();
            named["discriminator"]["mapping"][value] = reference["$ref"].clone();
        }
        named["oneOf"].as_array_mut().unwrap().push(reference);
    }
    schemas[name] = named;
}

/// Returns the field and value that identify a variant. An externally tagged variant has no such
/// field, and is identified by its only key.
fn tag_of(variant: &Value) -> (Option<String>, String) {
    let mut fields = variant["properties"].as_object().unwrap().iter();
    match fields.find_map(|(name, field)| Some((name, field["const"].as_str()?))) {
        Some((tag, value)) => (Some(tag.clone()), value.into()),
        None => (None, variant["required"][0].as_str().unwrap().into()),
    }
}
