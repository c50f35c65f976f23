//! A node says when it ignores a request's guard, and when a response is a replay.

use std::path::PathBuf;

use serde_json::{Value, json};
use tokio::net::UnixStream;

use crate::cli::{self, BITCRAPS, run, text};
use crate::cluster::{Cluster, Member, until};
use crate::http::{JSON, Response, request, send};

const WARNING: &str = "bitcraps-warning";
const REPLAYED: &str = "idempotent-replayed";
const PAY: &str = "POST /v1/transactions";

async fn call(node: &Member, line: &str, header: &str, body: &str) -> Response {
    let headers = if header.is_empty() { JSON.into() } else { format!("{JSON}{header}\r\n") };
    let stream = UnixStream::connect(node.data_dir.join("api.sock")).await.unwrap();
    send(stream, &request(line, &headers, body)).await
}

async fn payment(node: &Member) -> String {
    let transfer = json!({ "type": "transfer", "to": node.address().await, "amount": 1 });
    json!({ "operation": transfer, "wait": true }).to_string()
}

pub(crate) async fn ignored_guards_cause_warnings(program: PathBuf) {
    let cluster = Cluster::made_of(&[program], |_| Vec::new(), &[]).await;
    let node = &cluster.members[0];
    let (pay, key) = (payment(node).await, "Idempotency-Key: a");
    for (line, header, body, parts) in [
        (PAY, "X-Idempotency-Key: a", &*pay, &["only the header Idempotency-Key"][..]),
        ("POST /v1/transactions?idempotency_key=a", "", &pay, &["\"idempotency_key\" is ignored"]),
        ("POST /v1/invitations", key, "{}", &["Idempotency-Key is ignored"]),
        ("POST /v1/cancellations", key, "", &["Idempotency-Key is ignored"]),
        ("GET /v1/tables?min-height=999&%0D%0Aa%1B", "", "", &["min_height", r#""\r\na\u{1b}""#]),
        ("GET /v1/history?since=1800000000", "", "", &["Unix milliseconds"]),
        (PAY, key, &pay, &[]),
        ("GET /v1/tables?min_height=1", key, "", &[]),
    ] {
        let response = call(node, line, header, body).await;
        let warnings = response.headers(WARNING);
        assert_eq!((response.status, warnings.len()), (200, parts.len()), "{line}: {warnings:?}");
        for (warning, part) in warnings.iter().zip(parts) {
            assert!(warning.contains(part), "{line}: {warning}");
        }
    }

    let many: String = (0..100).map(|number| format!("p{number}&")).collect();
    let flood = call(node, &format!("GET /v1/status?{many}"), "", "").await;
    assert_eq!(flood.headers(WARNING).len(), 8);
    // The log is in order, and the flood does not hide another subject.
    let missing = call(node, "GET /v1/tables/9?fresh=perhaps", "", "").await;
    assert_eq!((missing.status, missing.headers(WARNING).len()), (404, 1));
    let log = until("the last warning is logged", async || {
        let log = std::fs::read_to_string(node.data_dir.join("log")).unwrap();
        log.contains("neither true nor false").then_some(log)
    })
    .await;
    for part in ["header Idempotency-Key", "min_height", "milliseconds", r#""\r\na\u{1b}""#] {
        assert!(log.contains(part), "{part}: {log}");
    }
    assert!(!log.contains("\"p2\""), "{log}");
}

pub(crate) async fn replays_are_marked(program: PathBuf) {
    let mut cluster = Cluster::made_of(&[program], |_| Vec::new(), &[]).await;
    let table = cluster.members[0].open_patient_table(1000).await;
    let requests = [
        (PAY, payment(&cluster.members[0]).await),
        ("POST /v1/invitations", r#"{"chips":5}"#.into()),
        ("POST /v1/group-invitations", json!({ "buy_in": 5, "table": table }).to_string()),
    ];
    let mut bodies = Vec::new();
    for attempt in 0..3 {
        if attempt == 2 {
            cluster.kill(0).await;
            cluster.restart(0).await;
        }
        for (line, body) in &requests {
            let key = format!("Idempotency-Key: {line}");
            let response = call(&cluster.members[0], line, &key, body).await;
            let expected = if attempt == 0 { vec![] } else { vec!["true"] };
            assert_eq!((response.status, response.headers(REPLAYED)), (200, expected), "{line}");
            if *line == PAY {
                bodies.push(response.json());
            }
        }
    }
    assert_eq!(bodies[..2], bodies[1..]);
}

#[tokio::test]
async fn ignored_guard_causes_a_warning_in_the_response_and_the_log() {
    ignored_guards_cause_warnings(BITCRAPS.into()).await;
}

#[tokio::test]
async fn replay_has_a_header_and_the_same_body() {
    replays_are_marked(BITCRAPS.into()).await;
}

#[tokio::test]
async fn command_says_that_it_has_replayed() {
    let cluster = Cluster::start(1).await;
    let (node, home) = (&cluster.members[0], &cluster.members[0].data_dir);
    let (table, own) = (node.open_patient_table(1000).await, node.address().await);
    let card = cli::json(&cluster.home("guest"), &["key", "card"]).await;
    for line in [
        format!("transfer {own} 1"),
        format!("transfer {own} 2 --no-wait"),
        format!("sit {table}"),
        "invite --chips 5".into(),
        format!("invite --group --chips 5 --table {table}"),
        format!("game rebuy {}", card["address"].as_str().unwrap()),
    ] {
        let key = ["--idempotency-key", &line, "--json"];
        let arguments: Vec<_> = line.split(' ').chain(key).collect();
        for is_replay in [false, true] {
            let output = run(home, &arguments).await;
            let notes = text(&output.stderr);
            assert!(output.status.success(), "{line}: {notes}");
            let result: Value = serde_json::from_slice(&output.stdout).unwrap();
            assert_eq!(result.get("replayed"), is_replay.then_some(&Value::Bool(true)), "{line}");
            assert_eq!(notes.contains("an earlier request"), is_replay, "{line}: {notes}");
        }
    }
    let refused = run(home, &["invite", "--idempotency-key", "a"]).await;
    assert_eq!(refused.status.code(), Some(2), "{refused:?}");
}
