//! Invalid requests, and every node's responses to them.

use std::path::Path;

use bitcraps_api::CauseCode;
use serde_json::json;

use crate::cluster::until;
use crate::http::{JSON, request, unix};

/// That the node behind `socket`, the only validator of a network without tables, gives each bad
/// request its typed answer.
pub(crate) async fn bad_ones_get_typed_answers(socket: &Path) {
    let post = "POST /v1/transactions";
    let huge = format!("{{\"operation\":\"{}\"}}", "x".repeat(100_000));
    let sit = json!({"operation": {"type": "sit", "table": 1}}).to_string();
    let surplus = json!({"operation": {"type": "sit", "table": 1, "chair": 2}}).to_string();
    let cases = [
        (request("GET /v1/nothing", "", ""), 404, "not_found"),
        (request("GET /", "", ""), 404, "not_found"),
        (request("GET /v1/tables/1", "", ""), 404, "not_found"),
        (request("GET /v1/tables/one", "", ""), 400, "bad_request"),
        (request("GET /v1/tables/-1", "", ""), 400, "bad_request"),
        (request("GET /v1/tables/99999999999", "", ""), 400, "bad_request"),
        (request("GET /v1/tables/%ff", "", ""), 400, "bad_request"),
        (request("GET /v1/accounts/me", "", ""), 400, "bad_request"),
        (request("GET /v1/transactions/xyz", "", ""), 400, "bad_request"),
        (request(&format!("GET /v1/transactions/{}", "0".repeat(64)), "", ""), 404, "not_found"),
        (request("GET /v1/transactions/xyz?wait=perhaps", "", ""), 400, "bad_request"),
        (request("GET /v1/transactions/xyz?hurry=true", "", ""), 400, "bad_request"),
        (request("DELETE /v1/status", "", ""), 405, "method_not_allowed"),
        (request("GET /v1/transactions", "", ""), 405, "method_not_allowed"),
        (request("GET /v1/night", "", ""), 405, "method_not_allowed"),
        (request("POST /v1/night?", JSON, r#"{"type":"play_again"}"#), 409, "refused"),
        (request(post, "", &sit), 415, "unsupported_media_type"),
        (request(post, "Content-Type: text/plain\r\n", &sit), 415, "unsupported_media_type"),
        (request(post, JSON, ""), 400, "bad_request"),
        (request(post, JSON, "{\"operation\":"), 400, "bad_request"),
        (request(post, JSON, "[]"), 400, "bad_request"),
        (request(post, JSON, &surplus), 400, "bad_request"),
        (request(post, JSON, &huge), 413, "too_large"),
        (request(post, JSON, &sit), 409, "refused"),
        (request("POST /v1/invitations", JSON, "{\"table\":7}"), 404, "not_found"),
        (request("POST /v1/invitations", JSON, "{\"chips\":9000000}"), 409, "refused"),
    ];
    for (request, status, code) in cases {
        let shown = String::from_utf8_lossy(&request).chars().take(200).collect::<String>();
        // A node reports a transaction as missing only once it has indexed its blocks.
        let (answered, body) = until("the index has caught up", async || {
            let (answered, body) = unix(socket, &request).await;
            let is_indexing = answered == 503
                && body["error"]["cause"]["code"] == CauseCode::UNKNOWN_TRANSACTION.as_str();
            (!is_indexing).then_some((answered, body))
        })
        .await;
        assert_eq!((answered, body["error"]["code"].as_str()), (status, Some(code)), "{shown}");
        let cause = body["error"]["cause"]["code"].as_str();
        assert!(CauseCode::ALL.iter().any(|known| Some(known.as_str()) == cause), "{body}");
        assert!(body["error"]["message"].as_str().is_some_and(|text| !text.is_empty()));
    }
    for garbage in [&b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03"[..], b"GET\r\n\r\n", &[0; 100_000]]
    {
        let (status, _) = unix(socket, garbage).await;
        assert!(status == 0 || status == 400 || status == 431, "{status}");
    }
}
