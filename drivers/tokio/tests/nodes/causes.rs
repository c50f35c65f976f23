//! The machine-readable causes of errors: in the API, in `--json`, and in the reference.

use bitcraps_api::{CauseCode, OperationRequest};
use bitcraps_protocol::collections::SortedSet;
use serde_json::{Value, json};

use crate::api::Node;
use crate::cli;
use crate::http::{JSON, request, unix};

/// Runs a command with `--json`, and returns its exit code and its error.
async fn error_of(data_dir: &std::path::Path, line: &str) -> (Option<i32>, Value) {
    let arguments: Vec<_> = line.split(' ').chain(["--json"]).collect();
    let output = cli::run(data_dir, &arguments).await;
    let mut printed: Value = serde_json::from_slice(&output.stdout).expect(line);
    (output.status.code(), printed["error"].take())
}

#[tokio::test]
async fn refused_bets_have_their_own_causes_in_the_api_and_in_json() {
    let node = Node::start().await;
    let table = node.open_table().await;
    node.execute(OperationRequest::Sit { table }).await;
    let field = OperationRequest::Bet { table, round: 1, bet: "field".into(), amount: 5 };
    node.execute(field).await;
    let pass = OperationRequest::Bet { table, round: 1, bet: "pass".into(), amount: 5 };
    node.execute(pass).await;
    node.execute(OperationRequest::Roll { table, round: 1 }).await;
    // A second table takes all chips but 20 as its bank.
    let bank = node.client.seat(table, None).await.unwrap().balance - 20;
    node.execute(OperationRequest::OpenTable { name: "rest".into(), rules: None, bank }).await;

    for (table, round, bet, amount, code, value) in [
        (table, 2, "field", 25, "insufficient_funds", "25"),
        (table, 2, "place:6", 7, "not_a_multiple", "6"),
        (table, 1, "field", 5, "wrong_round", "2"),
        (9, 2, "field", 5, "no_such_table", "9"),
    ] {
        let cause = json!({ "code": code, "value": value });
        let operation =
            json!({ "type": "bet", "table": table, "round": round, "bet": bet, "amount": amount });
        let body = json!({ "operation": operation, "wait": true }).to_string();
        let (status, body) =
            unix(&node.socket(), &request("POST /v1/transactions", JSON, &body)).await;
        let error = &body["error"];
        assert_eq!((status, &error["code"], &error["cause"]), (409, &json!("refused"), &cause));
        assert_eq!(error["effect"], "none");

        let line = format!("bet {table} {bet} {amount} --round {round}");
        let (exit, error) = error_of(&node.data_dir, &line).await;
        assert_eq!((exit, &error["cause"]), (Some(1), &cause), "{line}: {error}");
        assert_eq!(error["effect"], "none");
    }
}

#[tokio::test]
async fn errors_of_the_command_line_itself_have_a_cause() {
    let directory = tempfile::tempdir().unwrap();
    for (line, exit, code, cause) in [
        ("balance", 3, "unreachable", "node_unreachable"),
        ("verify no-such-receipt --genesis no-such-genesis", 2, "bad_request", "invalid_usage"),
        ("transfer guest 12.5", 2, "bad_request", "invalid_usage"),
        ("table open kitchen", 2, "bad_request", "invalid_usage"),
        ("table", 2, "bad_request", "invalid_usage"),
        ("balanse", 2, "bad_request", "invalid_usage"),
    ] {
        let (found, error) = error_of(directory.path(), line).await;
        let expected = (Some(exit), &json!(code), &json!({ "code": cause }));
        assert_eq!((found, &error["code"], &error["cause"]), expected, "{line}");
    }
}

#[test]
fn reference_lists_every_cause() {
    let read = |path: &str| {
        std::fs::read_to_string(format!("{}/../../{path}", env!("CARGO_MANIFEST_DIR"))).unwrap()
    };
    let between = |text: &str, start: &str, end: char| -> SortedSet<String> {
        text.split(start).skip(1).map(|rest| rest.split(end).next().unwrap().into()).collect()
    };
    let page = read("drivers/docs/reference/causes.md");
    let (codes, values) = page.split_once("\n## Values").unwrap();
    let known = CauseCode::ALL.iter().map(|code| code.as_str().into());
    assert_eq!(between(codes, "\n| `", '`'), known.collect());
    // The variants of an enum cannot be listed at run time, so this reads their names' `match`.
    let source = read("drivers/api/src/cause.rs") + &read("protocol/src/consensus/halt.rs");
    assert_eq!(between(values, "\n| `", '`'), between(&source, "=> \"", '"'));
}
