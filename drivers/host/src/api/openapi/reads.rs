//! Describes the parameters and headers that all reads of the chain share.

use serde_json::{Value, json};

use super::{Description, KEY, Operation, integer};
use crate::api::route::WAIT;
use crate::api::{ApiRequest, BlockStamp};

/// Adds them to each operation that the router treats as such a read. Returns the headers.
pub(super) fn describe(api: &mut Description) -> Value {
    let header = |text: &str, schema: Value| json!({ "description": text, "schema": schema });
    let number = || integer(0, u64::MAX);
    let headers = json!({
        BlockStamp::HEIGHT: header("The height of the block that the response shows.", number()),
        BlockStamp::HASH: header("The hash of that block.", json!({ "type": "string" })),
        BlockStamp::AGE: header("Its age; up to about 20,000 on an idle network.", number()),
    });
    let min_height = format!("Wait up to {} seconds for this block, or fail.", WAIT.as_secs());
    let fresh = "Include every write that was final before the request, or fail.";
    let stale = "Accept the last known figures of a node that is cut off or behind.";
    for (_, methods) in api.paths.iter_mut().filter(|(path, _)| reads_chain(path)) {
        let json = methods.get_mut("get").unwrap();
        for name in headers.as_object().unwrap().keys() {
            json["responses"]["200"]["headers"][name] =
                json!({ "$ref": format!("#/components/headers/{name}") });
        }
        Operation { json, requests: &mut api.requests, responses: &mut api.responses }
            .parameter("query", "min_height", &min_height, number())
            .parameter("query", "fresh", fresh, json!({ "type": "boolean" }))
            .parameter("query", "stale", stale, json!({ "type": "boolean" }));
    }
    headers
}

fn reads_chain(path: &str) -> bool {
    let segments = path.split('/').map(|segment| match segment {
        "{table}" | "{round}" => "1",
        "blocks" => "blocks?from=1",
        _ if segment.starts_with('{') => KEY,
        _ => segment,
    });
    let target = segments.collect::<Vec<_>>().join("/");
    ApiRequest::parse("GET", &target).is_ok_and(|request| request.reads_chain())
}
