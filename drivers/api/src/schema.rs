//! JSON Schemas that cannot be derived, because serialization or validation is hand-written.

use alloc::borrow::Cow;
use alloc::string::String;

use bitcraps_protocol::craps::Rules;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde_json::json;

use crate::house::House;

/// A number of chips: an integer, or a string such as `"1,000"`.
#[derive(JsonSchema)]
#[serde(untagged)]
#[expect(dead_code, reason = "it only describes what `Chips` deserializes from")]
pub(crate) enum Amount {
    Number(u64),
    Text(String),
}

impl JsonSchema for House {
    fn schema_name() -> Cow<'static, str> {
        "House".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "A preset plus overrides. Any part of `Rules` can be overridden, either at \
                the top level or under `overrides`. `odds` and `dont_odds` also accept multiples \
                such as `3-4-5x`.",
            "type": "object",
            "properties": {
                "preset": { "type": ["string", "null"], "examples": (Rules::PRESETS) },
                "overrides": { "type": ["object", "null"] },
            },
            "examples": [{ "preset": "standard", "odds": "10x", "window_ms": 5000 }],
        })
    }
}

/// Requires exactly one of a `ChatRequest`'s `table` and `peer`. Client generators would take a
/// `oneOf` for a union of two types without `text`.
pub(crate) fn require_one_room(schema: &mut Schema) {
    let table = json!({ "required": ["table"], "properties": { "table": { "type": "integer" } } });
    let peer = json!({ "required": ["peer"], "properties": { "peer": { "type": "string" } } });
    schema.insert("if".into(), table);
    schema.insert("then".into(), json!({ "not": peer }));
    schema.insert("else".into(), peer);
}
