//! Runs the examples of the API reference against a node, in the order of the page.
//!
//! A response must have the example's status, media type, fields, types, flags and words. Numbers
//! and abbreviated strings may differ, and an example may omit items of a list or a stream.

#[path = "../../../host/tests/shared/api_examples.rs"]
mod api_examples;

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpStream;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::Command;

use bitcraps_api::key_copy::{Deposit, Recipient};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_store::Identity;
use data_encoding::HEXLOWER;
use serde_json::{Value, json};

use self::api_examples::{Example, JSON, examples};
use crate::cli::blocking::{answer, json};
use crate::cluster::{TIMEOUT, free_place};
use crate::http;
use crate::skip::left_out;
use crate::walkthrough::{start_node, wait_for_first_upgrade};

/// The fields whose type or words depend on the dice or on timing.
const VARYING: [&str; 10] = [
    "betting_left_ms",
    "call",
    "life",
    "moved",
    "point",
    "result",
    "stays",
    "voted",
    "waiting_for",
    "words",
];

/// The number of lines of an endless stream within which its example must appear.
const STREAM_LINES: usize = 1000;

/// The real values of the page's placeholders, such as `c863cb09…`.
type Placeholders = SortedMap<String, String>;

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn api_examples_match_a_real_node() {
    let directory = tempfile::tempdir().unwrap();
    let alice = directory.path().join("alice");
    let bert = directory.path().join("bert");
    let card = answer(&alice, &["key", "card"]);
    answer(&alice, &["network", "new", "--name", "friends", "--private", "--validator", &card]);
    let web = free_place();
    let _alice =
        start_node(&alice, &["node", "--listen", &free_place(), "--web", &web, "--lan", "off"]);
    wait_for_first_upgrade(&alice);
    let ticket = answer(&alice, &["invite", "--chips", "500"]);
    let _bert = start_node(&bert, &["join", &ticket, "--listen", "127.0.0.1:0", "--lan", "off"]);
    wait_for_first_upgrade(&bert);
    answer(&bert, &["name", "bert"]);
    let mut placeholders = Placeholders::from([("card1…".into(), answer(&bert, &["key", "card"]))]);

    let examples = examples();
    assert!(!examples.is_empty());
    let mut failures = Vec::new();
    for (index, example) in examples.iter().enumerate() {
        if example.request.first_line == "GET /v1/key-copies" {
            placeholders.insert("K7Q-M2X-PD4".into(), ask_for_spare_key(&web, &bert));
        }
        if let Err(actual) = run(&alice, example, examples.get(index + 1), &mut placeholders) {
            let request = &example.request;
            failures.push(format!("{}\n{}\nreturned {actual}", request.first_line, request.body));
        }
    }
    assert!(failures.is_empty(), "stale examples:\n\n{}", failures.join("\n\n"));
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn retry_recipe_prints_one_response_and_retries_only_an_open_outcome() {
    let curl = Command::new("curl").args(["--json", "{}", "--version"]).output();
    if !curl.is_ok_and(|output| output.status.success()) {
        return left_out("`curl` with the option `--json`");
    }
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path();
    let (alice, bert) = (root.join("alice"), root.join("bert"));
    let no_node = json!({ "error": { "code": "unreachable", "effect": "unknown" } });
    assert_eq!(run_retry_recipe(root, "sleep() { :; }"), (no_node, 6));

    let card = answer(&alice, &["key", "card"]);
    answer(&alice, &["network", "new", "--name", "friends", "--validator", &card]);
    let _alice = start_node(&alice, &["node", "--listen", &free_place(), "--lan", "off"]);
    wait_for_first_upgrade(&alice);
    // Nobody is called bert yet.
    let (refusal, attempts) = run_retry_recipe(root, "");
    assert_eq!((refusal["error"]["effect"].as_str(), attempts), (Some("none"), 1), "{refusal}");

    let ticket = answer(&alice, &["invite", "--chips", "500"]);
    let _bert = start_node(&bert, &["join", &ticket, "--listen", "127.0.0.1:0", "--lan", "off"]);
    wait_for_first_upgrade(&bert);
    answer(&bert, &["name", "bert"]);
    // The node pays, but its first response is lost, and the second one is a temporary error.
    let faults = r#"send() {
        case $attempt in
        1) command curl "$@" >/dev/null; return 52 ;;
        2) echo '{"error":{"code":"busy","effect":"none","retry_after_ms":1000}}' ;;
        *) command curl "$@" ;;
        esac
    }"#;
    let (payment, attempts) = run_retry_recipe(root, faults);
    assert_eq!((payment["state"].as_str(), attempts), (Some("final"), 3), "{payment}");
    assert_eq!(json(&alice, &["balance", "bert"])["balance"].as_u64(), Some(600));
}

/// Runs the page's recipe for a safe retry, and returns its output and its number of requests.
/// The shell code `overrides` may redefine `sleep`, or `send`, which makes request `$attempt`.
fn run_retry_recipe(directory: &Path, overrides: &str) -> (Value, usize) {
    const COUNTING_CURL: &str = r#"
        send() { command curl "$@"; }
        curl() { echo >>attempts; attempt=$(grep -c '' attempts); send "$@"; }"#;
    let page = std::fs::read_to_string(api_examples::PAGE).unwrap();
    let (_, section) = page.split_once("\nTo retry safely").unwrap();
    let (_, block) = section.split_once("```sh\n").unwrap();
    let (recipe, _) = block.split_once("```").unwrap();
    let attempts = directory.join("attempts");
    std::fs::write(&attempts, "").unwrap();
    let script = [COUNTING_CURL, overrides, recipe].join("\n");
    let output = Command::new("sh").arg("-c").arg(script).current_dir(directory).output().unwrap();
    let response = serde_json::from_slice(&output.stdout)
        .unwrap_or_else(|error| panic!("not one JSON value: {error}: {output:?}"));
    (response, std::fs::read_to_string(attempts).unwrap().lines().count())
}

/// Does what a player's page does to leave a spare key and ask for it back. Returns its code.
pub(crate) fn ask_for_spare_key(web: &str, home: &Path) -> String {
    let post = |body: Value| {
        let headers = format!("Origin: http://localhost\r\n{}", http::JSON);
        let request = http::request("POST /keys", &headers, &body.to_string());
        let stream = TcpStream::connect(web).unwrap();
        let response = http::blocking_send(stream, str::from_utf8(&request).unwrap()).unwrap();
        assert_eq!(response.status, 200, "{:?}", response.body);
        response.json()
    };
    let bytes = |hex: &Value| HEXLOWER.decode(hex.as_str().unwrap().as_bytes()).unwrap();
    let keypair = Identity::load(home, None).unwrap().unwrap().keypair;
    let player = keypair.peer().to_string();
    let terms = post(json!({ "type": "terms", "player": player }));
    let challenge = bytes(&terms["challenge"]).try_into().unwrap();
    let deposit = Deposit { is_wanted: true, challenge, seed: keypair.seed() };
    let message = deposit.seal(&bytes(&terms["to"]).try_into().unwrap(), [1; 32]).unwrap();
    post(json!({ "type": "deposit", "message": HEXLOWER.encode(&message) }));
    let to = HEXLOWER.encode(&Recipient::new([2; 32]).public());
    post(json!({ "type": "return", "player": player, "to": to }))["code"].as_str().unwrap().into()
}

/// Sends an example's request. If the response differs from the example's, returns what was read.
fn run(
    home: &Path,
    example: &Example,
    next: Option<&Example>,
    placeholders: &mut Placeholders,
) -> Result<(), String> {
    let request = &example.request;
    let fill = |text: &str| {
        placeholders.iter().fold(text.to_owned(), |text, (short, real)| text.replace(short, real))
    };
    let body = fill(&request.body);
    let headers: String = request.headers.iter().map(|header| header.clone() + "\r\n").collect();
    let mut stream = UnixStream::connect(home.join("api.sock")).unwrap();
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    // HTTP/1.0, so that streams are not chunked.
    let line = fill(&request.first_line);
    let length = body.len();
    write!(
        stream,
        "{line} HTTP/1.0\r\nContent-Length: {length}\r\n{}{headers}\r\n{body}",
        http::JSON
    )
    .unwrap();

    let mut lines = BufReader::new(stream).lines().map_while(Result::ok);
    let head = lines.by_ref().take_while(|line| !line.is_empty()).collect::<Vec<_>>().join("\n");
    // A transaction may be final before the response, which then has the next example's outcome.
    let is_early = request.first_line == "POST /v1/transactions"
        && example.status() == "202"
        && head.starts_with("HTTP/1.0 200");
    let example = next.filter(|_| is_early).unwrap_or(example);
    let response = &example.response;
    let media_type = response.media_type();
    let has_head = head.starts_with(&format!("HTTP/1.0 {}", example.status()))
        && head.contains(&format!("content-type: {media_type}"));
    let mut read = Vec::new();
    let has_body = if media_type == JSON {
        read.extend(lines);
        let actual = serde_json::from_str(&read.concat()).unwrap_or_default();
        matches(&response.values()[0], &actual, placeholders)
    } else {
        let mut lines = lines.take(STREAM_LINES).inspect(|line| read.push(line.clone()));
        if media_type.ends_with("json") {
            let actual = lines.map(|line| serde_json::from_str(&line).unwrap());
            has_in_order(&response.values(), actual, placeholders)
        } else {
            let words = |line: &str| line.replace(char::is_numeric, "");
            response.body.lines().all(|wanted| lines.any(|line| words(&line) == words(wanted)))
        }
    };
    let status = head.lines().next().unwrap_or_default();
    if has_head && has_body { Ok(()) } else { Err(format!("{status}\n{}", read.join("\n"))) }
}

/// Compares a value with its example, and notes what the abbreviated strings stand for.
fn matches(example: &Value, actual: &Value, placeholders: &mut Placeholders) -> bool {
    match (example, actual) {
        (Value::Number(_), Value::Number(_)) => true,
        (Value::String(short), Value::String(real)) if short.ends_with('…') => {
            placeholders.insert(short.clone(), real.clone());
            true
        }
        (Value::Array(shown), Value::Array(all)) if !shown.is_empty() => {
            has_in_order(shown, all.iter().cloned(), placeholders)
        }
        (Value::Object(shown), Value::Object(_)) if shown.is_empty() => true,
        (Value::Object(shown), Value::Object(all)) => {
            shown.len() == all.len()
                && shown.iter().all(|(name, value)| {
                    all.get(placeholders.get(name).unwrap_or(name)).is_some_and(|actual| {
                        VARYING.contains(&name.as_str()) || matches(value, actual, placeholders)
                    })
                })
        }
        _ => example == actual,
    }
}

fn has_in_order(
    examples: &[Value],
    mut actual: impl Iterator<Item = Value>,
    placeholders: &mut Placeholders,
) -> bool {
    examples.iter().all(|example| {
        actual.any(|item| {
            // An item that matches only in part must not define placeholders.
            let mut tried = placeholders.clone();
            let is_match = matches(example, &item, &mut tried);
            if is_match {
                *placeholders = tried;
            }
            is_match
        })
    })
}
