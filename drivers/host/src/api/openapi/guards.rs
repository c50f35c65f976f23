//! Describes the header with which a response reports a replay.

use serde_json::{Value, json};

use super::Description;
use crate::api::{ApiResponse, IdempotencyKey};

/// Adds it to `headers`, and to the successful responses that can have it.
pub(super) fn describe(api: &mut Description, headers: &mut Value) {
    headers[ApiResponse::REPLAYED] = json!({
        "description": "`true` if the response is about the transaction of an earlier request with \
                        the same `Idempotency-Key`. Otherwise absent.",
        "schema": { "type": "boolean" },
    });
    let is_key = |parameter: &Value| {
        parameter["name"].as_str().unwrap().eq_ignore_ascii_case(IdempotencyKey::HEADER)
    };
    for operation in api.paths.values_mut().flat_map(|methods| methods.values_mut()) {
        if !operation["parameters"].as_array().into_iter().flatten().any(is_key) {
            continue;
        }
        let name = ApiResponse::REPLAYED;
        let responses = operation["responses"].as_object_mut().unwrap();
        for (_, response) in responses.iter_mut().filter(|(status, _)| status.starts_with('2')) {
            response["headers"][name] = json!({ "$ref": format!("#/components/headers/{name}") });
        }
    }
}
