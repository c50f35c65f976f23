//! Generates `openapi.json`, the OpenAPI description that nodes serve, and tests that it is current.
//!
//! Schemas and their descriptions are derived from the Rust types; the operations are listed here,
//! and their examples come from the API reference.
//! Only tests compile this module, so an ordinary build does not pay for the derives.

mod clients;
mod examples;
mod guards;
mod house;
mod reads;

use bitcraps_api::{
    AccountView, ChangeRequest, ChangesView, ChatRequest, ChatView, ConditionView, EventLine,
    HeaderView, InvitationRequest, LifeView, OddsView, PlayedView, PlayerView, ReceiptView,
    RotationView, SnapshotView, TransactionRequest, TransactionView,
};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use schemars::generate::SchemaSettings;
use schemars::transform::RecursiveTransform;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde_json::{Value, json};

use super::route::{BODY_BYTES, OPENAPI, WAIT};
use super::stream::{Missed, Snapshot};
use super::{
    ApiRequest, BlocksView, ErrorBody, HISTORY_ENTRIES, HISTORY_LAST, HealthView, HistoryView,
    InvitationView, NewKeyView, PAGE_BLOCKS, rotation,
};

const REGENERATE: &str = "BITCRAPS_UPDATE_OPENAPI=1 cargo test -p bitcraps-host --lib openapi";

/// An example of a public key or an id.
const KEY: &str = "850808203d708b69c863cb09927f32b67db82381d6259dd2161ab8caae40e3aa";

const JSON: &str = "application/json";
const NDJSON: &str = "application/x-ndjson";

const INTRODUCTION: &str = "\
The local API of a BitCraps node. It is served on the Unix socket `api.sock` in the node's data \
directory, without a token, and with `--api` also on a loopback TCP address.

Keys, hashes and ids are strings of 64 hex digits, chips and heights are integers up to 2^64 - 1, \
and times are Unix milliseconds. Responses may gain fields. Unknown fields in a request, and \
unknown or repeated parameters, are refused. Labels may be percent-encoded. For `application/x-ndjson`, the schema describes \
one line. Light nodes and relays respond with `refused` to operations that they cannot serve.";

/// The error responses: status, component name and description.
const ERRORS: [(u16, &str, &str); 9] = [
    (400, "BadRequest", "`bad_request`: a parameter, a header or the body is invalid."),
    (401, "Unauthorized", "`unauthorized`: the token is missing or wrong."),
    (
        403,
        "Forbidden",
        "`forbidden`: `Host` or `Origin` is not allowed, or a plugin lacks a right.",
    ),
    (404, "NotFound", "`not_found`: the table, game, roll, transaction or key does not exist."),
    (408, "TimedOut", "`timed_out`: the body was not received in time."),
    (409, "Conflict", "`refused` in the current state, or accepted and then `failed`."),
    (413, "TooLarge", "`too_large`: the body exceeds the size limit."),
    (415, "UnsupportedMediaType", "`unsupported_media_type`: the body is not `application/json`."),
    (503, "Unavailable", "`busy` or `halted`. Read the `effect` before repeating a write."),
];

/// The API's paths and schemas.
struct Description {
    paths: SortedMap<&'static str, SortedMap<&'static str, Value>>,
    requests: SchemaGenerator,
    responses: SchemaGenerator,
}

/// Adds details to one operation of a [`Description`].
struct Operation<'a> {
    json: &'a mut Value,
    requests: &'a mut SchemaGenerator,
    responses: &'a mut SchemaGenerator,
}

fn describe_node(api: &mut Description) {
    api.get("/v1/status", "getStatus", "Get the status of the node and its network")
        .returns::<ConditionView>(200, "The status.");
    api.get("/v1/diagnostics", "listDiagnostics", "List the node's recent diagnostics")
        .returns::<Vec<bitcraps_api::DiagnosticView>>(200, "Up to 300 diagnostics, oldest first.");
    let text = json!({ "type": "string" });
    api.get("/v1/metrics", "getMetrics", "Get the node's metrics").content(
        200,
        "The metrics.",
        "application/openmetrics-text",
        text.clone(),
    );
    let probes = json!({ "type": "string", "enum": ["live", "ready", "startup"] });
    api.get("/v1/health/{probe}", "getHealth", "Run a health probe")
        .parameter("path", "probe", "The probe.", probes)
        .returns::<HealthView>(200, "All checks have passed.")
        .returns::<HealthView>(503, "A check has failed.");
    api.get("/v1/openapi.json", "getOpenApi", "Get this description").content(
        200,
        "The OpenAPI description.",
        JSON,
        json!({ "type": "object" }),
    );
    api.post("/v1/snapshots", "createSnapshot", "Start writing a snapshot of the state")
        .returns::<SnapshotView>(202, "The snapshot was requested.");

    let life = api.schema::<LifeView>();
    api.get("/v1/life", "streamLife", "Stream the node's lifecycle state").content(
        200,
        "The current state, then one line per change.",
        NDJSON,
        life,
    );
    let lines = [api.schema::<EventLine>(), api.schema::<Snapshot>(), api.schema::<Missed>()];
    let cursor = json!({ "type": "string", "pattern": "^([0-9]*|[0-9a-f]{12}(-[0-9]+){3})$" });
    let events = "One line per event until the node stops, or the same lines as server-sent events \
                  with `Accept: text/event-stream`.";
    let snapshot = "Start with a `snapshot` event. With `after`, only if events are missing.";
    let token = "Over TCP only: the token in `events.token`, instead of `Authorization`.";
    api.get("/v1/events", "streamEvents", "Stream the node's events")
        .parameter("query", "after", "The `event_id` or height to resume after.", cursor.clone())
        .parameter("query", "snapshot", snapshot, json!({ "type": "boolean" }))
        .parameter("query", "token", token, json!({ "type": "string" }))
        .parameter("header", "Last-Event-ID", "Overrides `after`.", cursor)
        .content(200, events, NDJSON, json!({ "anyOf": lines }))
        .content(200, events, "text/event-stream", text);
}

fn describe_chain(api: &mut Description) {
    api.get("/v1/accounts/{account}", "getAccount", "Get an account's balance")
        .account("path", "account", "The account.")
        .returns::<AccountView>(200, "The account, with a balance of 0 if it does not exist.");
    api.get("/v1/supply", "getSupply", "Get the distribution of the chip supply")
        .returns::<bitcraps_api::SupplyView>(200, "The supply after the latest finalized block.");
    let keys =
        format!("Up to {} public keys or addresses, separated by commas.", super::LABEL_KEYS);
    api.get("/v1/labels", "getLabels", "Get the labels of accounts")
        .parameter("query", "keys", &keys, json!({ "type": "string" }))
        .content(
            200,
            "The labels, by public key.",
            JSON,
            json!({ "type": "object", "additionalProperties": { "type": "string" } }),
        );
    let last = format!("The number of latest entries; {HISTORY_LAST} by default without `since`.");
    let since = "Only entries from this time on, in Unix milliseconds. A time in another unit is \
                 refused.";
    let (earliest, latest) = super::HISTORY_SINCE.into_inner();
    let time = json!({
        "type": "integer",
        "anyOf": [{ "minimum": earliest, "maximum": latest }, { "minimum": 0, "maximum": 0 }],
        "examples": [0],
    });
    api.get("/v1/history", "getHistory", "Get an account's history")
        .account("query", "player", "The account; this node's by default.")
        .parameter("query", "table", "Only entries at this table.", integer(0, u32::MAX.into()))
        .parameter("query", "last", &last, integer(1, HISTORY_ENTRIES as u64))
        .parameter("query", "since", since, time.clone())
        .returns::<HistoryView>(200, "The history.");
    let (newest, bank) = ("Start this many entries before the end.", "Read the bank of `table`.");
    api.get("/v1/history/pages", "getHistoryPage", "Read a whole ledger, oldest entries first")
        .account("query", "player", "The account; this node's by default.")
        .parameter("query", "table", "Only entries at this table.", integer(0, u32::MAX.into()))
        .parameter("query", "last", newest, integer(1, HISTORY_ENTRIES as u64))
        .parameter("query", "since", since, time)
        .parameter("query", "from", "The `next` of the previous page.", integer(0, u64::MAX))
        .parameter("query", "bank", bank, json!({ "type": "boolean" }))
        .fails(&[404])
        .returns::<super::HistoryPageView>(200, "Up to 1,000 entries.");
    let page = format!("Whole blocks, up to about {} events.", super::activity::PAGE_EVENTS);
    api.get("/v1/activity", "getActivity", "List the events at hosted tables and in games")
        .parameter("query", "after", "Only blocks after this height.", integer(0, u64::MAX))
        .returns::<super::ActivityView>(200, &page);
    api.get("/v1/header", "getHeader", "Get the latest block header")
        .returns::<HeaderView>(200, "The header of the latest finalized block.");
    let blocks = api
        .get("/v1/blocks", "listBlocks", "List finalized blocks")
        .parameter("query", "from", "The first height.", integer(0, u64::MAX))
        .returns::<BlocksView>(200, &format!("A page of up to {PAGE_BLOCKS} blocks."));
    blocks.json["parameters"][0]["required"] = true.into();
}

fn describe_tables(api: &mut Description) {
    api.get("/v1/tables", "listTables", "List the open tables")
        .returns::<Vec<bitcraps_api::TableSummary>>(200, "The open tables.");
    api.get("/v1/tables/{table}", "getTable", "Get a table")
        .table()
        .returns::<bitcraps_api::TableView>(200, "The table.");
    api.get("/v1/tables/{table}/odds", "getOdds", "Get the limits and odds of a table's bets")
        .table()
        .returns::<Vec<OddsView>>(200, "One entry per bet that the table offers.");
    api.get("/v1/tables/{table}/seat", "getSeat", "Get a player's view of a table")
        .table()
        .account("query", "player", "The player; this node's by default.")
        .returns::<PlayerView>(200, "The player's view.");
    let hands = "A hand file, as `bitcraps hand` replays it. If reading fails midway, the last \
                 line is an error.";
    api.get(
        "/v1/tables/{table}/hands",
        "exportHands",
        "Export the hands of an open or closed table",
    )
    .table()
    .content(200, hands, NDJSON, json!({ "type": "object" }));
    api.get("/v1/tables/{table}/dice", "listDice", "List the dice of an open or closed table")
        .table()
        .parameter(
            "query",
            "from",
            "The first height; by default, its opening.",
            integer(0, u64::MAX),
        )
        .returns::<super::TableDiceView>(200, "A page of its rolls.");
    api.get("/v1/tables/{table}/rolls/{round}/receipt", "getReceipt", "Get the receipt of a roll")
        .table()
        .parameter("path", "round", "The round of the roll.", integer(0, u64::MAX))
        .account("query", "player", "List only this player's bets.")
        .returns::<ReceiptView>(200, "The receipt.");
}

fn describe_games(api: &mut Description) {
    let found = "The games. A light node finds only those of its own account, of validators and of \
                 the owners of open tables.";
    api.get("/v1/games", "listGames", "List the hosted games")
        .returns::<Vec<bitcraps_api::GameSummary>>(200, found);
    api.get("/v1/games/{host}", "getGame", "Get a game with its requests and standings")
        .account("path", "host", "The host.")
        .returns::<bitcraps_api::GameView>(200, "The game.");
    api.post("/v1/night", "changeNight", "Set the goal, the re-buys or the bots, or play again")
        .body::<super::NightRequest>()
        .returns::<super::NightSettings>(200, "The settings, once the request has taken effect.");
}

fn describe_page(api: &mut Description) {
    api.get("/v1/key-copies", "getKeyCopies", "List the copies of web players' keys")
        .returns::<super::KeyCopiesView>(200, "The players who have a copy, and who asks for one.");
    api.post("/v1/key-copies", "setKeyCopies", "Allow or stop new key copies")
        .body::<super::KeyCopiesRequest>()
        .returns::<super::KeyCopiesView>(200, "The new state.");
    api.post("/v1/key-returns", "returnKey", "Return a player's key to the page that shows a code")
        .body::<super::KeyReturnRequest>()
        .returns::<bitcraps_api::PersonView>(
            200,
            "The player, whose page can now collect the key.",
        );
    api.post("/v1/host-links", "createHostLink", "Get the private link to the host's tools")
        .body::<super::HostLinkRequest>()
        .returns::<super::HostLinkView>(200, "The link.");
}

fn describe_transactions(api: &mut Description) {
    let pending = "The transaction is still pending.";
    api.post("/v1/transactions", "submitTransaction", "Sign and submit an operation")
        .idempotent()
        .body::<TransactionRequest>()
        .returns::<PlayedView>(200, "The transaction is finalized.")
        .returns::<PlayedView>(202, pending);
    let id = json!({ "type": "string", "pattern": "^[0-9a-f]{64}$" });
    let wait = format!("Wait up to {} seconds for an outcome.", WAIT.as_secs());
    api.get("/v1/transactions/{id}", "getTransaction", "Get the outcome of a transaction")
        .parameter("path", "id", "The transaction id.", id)
        .parameter("query", "wait", &wait, json!({ "type": "boolean" }))
        .returns::<PlayedView>(200, "The transaction is finalized or has failed.")
        .returns::<PlayedView>(202, pending);
    let cancelled = "One entry per transaction: `failed` if it was cancelled, `final` if it was too \
                     late, and `waiting` if other nodes may still hold a copy.";
    api.post("/v1/cancellations", "cancelTransactions", "Cancel this node's pending transactions")
        .returns::<Vec<TransactionView>>(200, cancelled);
}

fn describe_chat(api: &mut Description) {
    api.post("/v1/chat", "sendMessage", "Send a chat message")
        .body::<ChatRequest>()
        .returns::<ChatView>(200, "The message was accepted.");
    api.get("/v1/tables/{table}/chat", "getTableChat", "Get a table's recent messages")
        .table()
        .returns::<bitcraps_api::LinesView>(200, "The messages.");
    api.get(
        "/v1/peers/{peer}/chat",
        "getPeerChat",
        "Get the recent messages exchanged with a peer",
    )
    .account("path", "peer", "The peer.")
    .returns::<bitcraps_api::LinesView>(200, "The messages.");
}

fn describe_membership(api: &mut Description) {
    api.post("/v1/invitations", "createInvitation", "Create an invitation ticket")
        .idempotent()
        .body::<InvitationRequest>()
        .returns::<InvitationView>(200, "The invitation.");
    api.post(
        "/v1/group-invitations",
        "inviteGroup",
        "Create or renew the link to this node's game; omitted terms keep their current values",
    )
    .idempotent()
    .body::<bitcraps_api::group::GroupRenewal>()
    .returns::<bitcraps_api::group::GroupInvitationView>(200, "The invitation, once it is final.");
    let keys = json!({ "anyOf": [api.schema::<NewKeyView>(), api.schema::<RotationView>()] });
    api.post("/v1/rotations", "rotateKey", "Propose or approve a new key for a private network")
        .body::<rotation::Request>()
        .content(200, "The member list for `make`, or the proposal id for `endorse`.", JSON, keys);
    api.get("/v1/changes", "getChanges", "Get the validators, the rules version and proposals")
        .returns::<ChangesView>(200, "The current state.");
    api.post("/v1/changes", "submitChange", "Propose or approve a change of validators or rules")
        .body::<ChangeRequest>()
        .returns::<ChangesView>(200, "The state after the request is finalized or the wait ends.");
}

impl Description {
    fn generate() -> Value {
        let settings = SchemaSettings::draft2020_12()
            .with(|settings| settings.definitions_path = "/components/schemas".into())
            .with_transform(RecursiveTransform(clean_up));
        let responses = settings.clone().with_transform(RecursiveTransform(allow_new_fields));
        let mut api = Self {
            paths: SortedMap::new(),
            requests: settings.for_deserialize().into_generator(),
            responses: responses.for_serialize().into_generator(),
        };
        describe_node(&mut api);
        describe_chain(&mut api);
        describe_tables(&mut api);
        describe_games(&mut api);
        describe_page(&mut api);
        describe_transactions(&mut api);
        describe_chat(&mut api);
        describe_membership(&mut api);
        let mut headers = reads::describe(&mut api);
        guards::describe(&mut api, &mut headers);
        let errors = api.errors();
        let mut schemas = api.responses.take_definitions(true);
        for (name, schema) in api.requests.take_definitions(true) {
            assert!(!schemas.contains_key(&name), "{name} is both a request and a response type");
            schemas.insert(name, schema);
        }
        house::add_rules(&mut schemas);
        clients::adapt(&mut schemas);
        // The event stream appends these keys.
        let finalized = &mut schemas["FinalizedEvent"]["allOf"][1]["properties"];
        finalized["skipped"] = integer(0, u64::MAX);
        finalized["skipped"]["description"] =
            "The number of blocks before this one that the stream left out; 0 if absent.".into();
        finalized["partial"] = json!({
            "description": "Set by a light node, which reports 0 `transactions` and may omit `settled`.",
            "type": "boolean",
        });
        let mut paths = json!(api.paths);
        examples::add(&mut paths);
        let license = env!("CARGO_PKG_LICENSE");
        json!({
            "openapi": "3.1.0",
            "info": {
                "title": "BitCraps node API",
                "version": "1",
                "description": INTRODUCTION,
                "license": { "name": license, "identifier": license },
            },
            "security": [{ "token": [] }],
            "paths": paths,
            "components": {
                "schemas": schemas,
                "responses": errors,
                "headers": headers,
                "securitySchemes": { "token": {
                    "type": "http",
                    "scheme": "bearer",
                    "description": "The contents of `api.token` in the node's data directory.",
                } },
            },
        })
    }

    fn errors(&mut self) -> Value {
        let content = json!({ JSON: { "schema": self.schema::<ErrorBody>() } });
        let mut errors = json!({});
        for (status, name, description) in ERRORS {
            errors[name] = json!({ "description": description, "content": content });
            if matches!(status, 409 | 503) {
                errors[name]["headers"]["Retry-After"] = json!({
                    "description": "Seconds before a retry. Present only if the error is temporary.",
                    "schema": { "type": "integer" },
                });
            }
        }
        errors
    }

    fn schema<T: JsonSchema>(&mut self) -> Value {
        self.responses.subschema_for::<T>().to_value()
    }

    fn get(&mut self, path: &'static str, id: &str, summary: &str) -> Operation<'_> {
        self.add("get", path, json!({ "operationId": id, "summary": summary }))
    }

    fn post(&mut self, path: &'static str, id: &str, summary: &str) -> Operation<'_> {
        self.add("post", path, json!({ "operationId": id, "summary": summary }))
    }

    fn add(&mut self, method: &'static str, path: &'static str, json: Value) -> Operation<'_> {
        let json = self.paths.entry(path).or_default().entry(method).or_insert(json);
        Operation { json, requests: &mut self.requests, responses: &mut self.responses }
            .fails(&[400, 401, 403, 409, 503])
    }
}

impl Operation<'_> {
    fn parameter(self, location: &str, name: &str, description: &str, schema: Value) -> Self {
        let is_required = location == "path";
        let mut all = self.json["parameters"].as_array().cloned().unwrap_or_default();
        all.push(json!({
            "name": name,
            "in": location,
            "required": is_required,
            "description": description,
            "schema": schema,
        }));
        self.json["parameters"] = all.into();
        self.fails(if is_required { &[404] } else { &[] })
    }

    fn table(self) -> Self {
        self.parameter("path", "table", "The table id.", integer(0, u32::MAX.into()))
    }

    fn account(self, location: &str, name: &str, description: &str) -> Self {
        let description =
            format!("{description} A name or label, an address (`craps1…`) or a hex public key.");
        self.parameter(location, name, &description, json!({ "type": "string", "examples": [KEY] }))
    }

    fn idempotent(self) -> Self {
        let description = "Makes the request take effect at most once, so that it is safe to retry. \
                           Keys are kept for at least 24 hours.";
        let key = json!({ "type": "string", "pattern": "^[ -~]{1,255}$" });
        self.parameter("header", "Idempotency-Key", description, key)
    }

    fn body<T: JsonSchema>(self) -> Self {
        self.json["requestBody"] = json!({
            "description": format!("At most {BODY_BYTES} bytes."),
            "required": true,
            "content": { JSON: { "schema": self.requests.subschema_for::<T>() } },
        });
        self.fails(&[404, 408, 413, 415])
    }

    fn returns<T: JsonSchema>(self, status: u16, description: &str) -> Self {
        let schema = self.responses.subschema_for::<T>().to_value();
        self.content(status, description, JSON, schema)
    }

    fn content(self, status: u16, description: &str, media_type: &str, schema: Value) -> Self {
        let response = &mut self.json["responses"][status.to_string()];
        // It replaces a shared error response.
        if response.get("$ref").is_some() {
            *response = json!({});
        }
        response["description"] = description.into();
        response["content"][media_type]["schema"] = schema;
        self
    }

    fn fails(self, statuses: &[u16]) -> Self {
        for (status, name, _) in ERRORS.iter().filter(|(status, ..)| statuses.contains(status)) {
            let reference = json!({ "$ref": format!("#/components/responses/{name}") });
            self.json["responses"][status.to_string()] = reference;
        }
        self
    }
}

fn integer(minimum: u64, maximum: u64) -> Value {
    json!({ "type": "integer", "minimum": minimum, "maximum": maximum, "examples": [1] })
}

/// Turns rustdoc into a description, and spells out the bounds that only `format` implies.
fn clean_up(schema: &mut Schema) {
    if let Some(Value::String(text)) = schema.get_mut("description") {
        let paragraphs: Vec<String> = text.split("\n\n").map(|it| it.replace('\n', " ")).collect();
        *text = paragraphs.join("\n\n").replace("`None`", "`null`");
        *text = text.replace("[`", "`").replace("`]", "`");
    }
    match schema.get("format").and_then(Value::as_str) {
        Some("uint32") => schema.insert("maximum".into(), u32::MAX.into()),
        Some("uint64") => schema.insert("maximum".into(), u64::MAX.into()),
        _ => None,
    };
}

/// Removes what only concerns deserialization from a response schema: responses may gain fields.
fn allow_new_fields(schema: &mut Schema) {
    if schema.get("additionalProperties") == Some(&Value::Bool(false)) {
        schema.remove("additionalProperties");
    }
    schema.remove("default");
}

/// Adds the cursor that the event stream appends to a serialized snapshot.
pub(super) fn add_event_id(schema: &mut Schema) {
    schema.ensure_object()["properties"]["event_id"] =
        json!({ "description": "The cursor for resuming after this event.", "type": "string" });
}

/// Returns the described operations as method, path and details.
fn operations() -> Vec<(String, String, Value)> {
    let description = Description::generate();
    let mut all = Vec::new();
    for (path, methods) in description["paths"].as_object().unwrap() {
        for (method, operation) in methods.as_object().unwrap() {
            all.push((method.to_uppercase(), path.clone(), operation.clone()));
        }
    }
    all
}

#[test]
fn committed_description_is_current() {
    let generated = format!("{:#}\n", Description::generate());
    if std::env::var_os("BITCRAPS_UPDATE_OPENAPI").is_some() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/src/api/openapi.json");
        return std::fs::write(path, generated).unwrap();
    }
    assert!(generated == OPENAPI, "openapi.json is stale; regenerate it with `{REGENERATE}`");
}

/// A `match` cannot be enumerated at run time, so this reads the router's arms from its source.
#[test]
fn every_route_is_described() {
    let arms = include_str!("route.rs").lines().filter_map(|line| {
        let (pattern, arm) = line.strip_prefix("            [")?.split_once(']')?;
        let arm = Some(arm).filter(|arm| !arm.contains("wrong_method"))?;
        let method = if arm.contains("POST") { "POST" } else { "GET" };
        let segments = pattern.split(", ").map(|it| it.split('"').nth(1).unwrap_or("*"));
        Some(format!("{method} /v1/{}", segments.collect::<Vec<_>>().join("/")))
    });
    let described = operations().into_iter().map(|(method, path, _)| {
        let segments = path.split('/').map(|it| if it.starts_with('{') { "*" } else { it });
        format!("{method} {}", segments.collect::<Vec<_>>().join("/"))
    });
    assert_eq!(
        arms.collect::<SortedSet<_>>(),
        described.collect(),
        "describe each route in openapi.rs, then run `{REGENERATE}`"
    );
}

#[test]
fn router_accepts_exactly_the_described_parameters_keys_and_bodies() {
    for (method, path, operation) in operations() {
        let (mut target, mut names, mut takes_key) = (format!("{path}?"), SortedSet::new(), false);
        for parameter in operation["parameters"].as_array().into_iter().flatten() {
            let name = parameter["name"].as_str().unwrap();
            let value = match (name, parameter["schema"]["type"].as_str().unwrap()) {
                ("probe", _) => "live",
                ("since", _) => "0",
                // It excludes `fresh`.
                ("stale", _) => "false",
                ("after", _) | (_, "integer") => "1",
                (_, "boolean") => "true",
                _ => KEY,
            };
            match parameter["in"].as_str().unwrap() {
                "path" => target = target.replace(&format!("{{{name}}}"), value),
                // The TCP listener removes the token before routing.
                "query" if name == "token" => {}
                "query" => {
                    target += &format!("{name}={value}&");
                    names.insert(name);
                }
                _ => takes_key |= name == "Idempotency-Key",
            }
        }
        let request = ApiRequest::parse(&method, &target).ok().expect(&target);
        let has_body = operation.get("requestBody").is_some();
        assert_eq!(request.takes_body(Some(JSON)), Ok(has_body), "{method} {target}");
        assert_eq!(request.is_write(), method == "POST", "{method} {target}");
        assert_eq!(request.takes_key(), takes_key, "{method} {target}");

        // The refusal of any other parameter lists those that the router reads.
        target += "unknown=1";
        let refusal = ApiRequest::parse(&method, &target).expect_err(&target);
        let super::Body::Json(refusal) = refusal.body else { panic!("an error is JSON") };
        let ErrorBody { error } = serde_json::from_slice(&refusal).unwrap();
        let listed = error.message.split_once("takes only ").map_or("", |(_, listed)| listed);
        assert_eq!(listed, Vec::from_iter(names).join(", "), "{method} {target}");
    }
}
