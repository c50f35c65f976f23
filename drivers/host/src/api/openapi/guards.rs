//! Describes the headers with which a response reports a warning or a replay.

use serde_json::{Value, json};

use super::Description;
use crate::api::{ApiResponse, IdempotencyKey};

/// Adds them to `headers`, and to the successful responses that can have them.
pub(super) fn describe(api: &mut Description, headers: &mut Value) {
    headers[ApiResponse::WARNING] = json!({
        "description": "A sentence about a header or parameter that was ignored, or a value that \
                        may be mistaken. It can be repeated, and errors can have it too.",
        "schema": { "type": "string" },
    });
    headers[ApiResponse::REPLAYED] = json!({
        "description": "`true` if the response is about the transaction of an earlier request with \
                        the same `Idempotency-Key`. Otherwise absent.",
        "schema": { "type": "boolean" },
    });
    let is_key = |parameter: &Value| {
        parameter["name"].as_str().unwrap().eq_ignore_ascii_case(IdempotencyKey::HEADER)
    };
    for operation in api.paths.values_mut().flat_map(|methods| methods.values_mut()) {
        let takes_key = operation["parameters"].as_array().into_iter().flatten().any(is_key);
        let responses = operation["responses"].as_object_mut().unwrap();
        for (_, response) in responses.iter_mut().filter(|(status, _)| status.starts_with('2')) {
            for name in
                [ApiResponse::WARNING].into_iter().chain(takes_key.then_some(ApiResponse::REPLAYED))
            {
                response["headers"][name] =
                    json!({ "$ref": format!("#/components/headers/{name}") });
            }
        }
    }
}
