//! A node obeys a request's guard or refuses the request, and says when a response is a replay.

use std::path::PathBuf;

use serde_json::{Value, json};
use tokio::net::UnixStream;

use crate::cli::{self, BITCRAPS, run, text};
use crate::cluster::{Cluster, Member};
use crate::http::{JSON, Response, request, send};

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

pub(crate) async fn unobeyed_guards_are_refused(program: PathBuf) {
    let cluster = Cluster::made_of(&[program], |_| Vec::new(), &[]).await;
    let node = &cluster.members[0];
    let (pay, key) = (payment(node).await, "Idempotency-Key: a");
    let open = |rest| format!(r#"{{"operation":{{"type":"open_table","name":"a",{rest}}}}}"#);
    let (dotted, hurried) =
        (open(r#""bank":500.000"#), open(r#""bank":5,"rules":{"window_ms":20}"#));
    let account = format!("GET /v1/accounts/{}", node.address().await);
    assert_eq!(call(node, PAY, "", &pay).await.status, 200);
    let before = call(node, &account, "", "").await.json()["nonce"].as_u64().unwrap();
    for (line, header, body, part) in [
        (PAY, "X-Idempotency-Key: a", &*pay, "name it Idempotency-Key"),
        ("POST /v1/transactions?dry_run=true", "", &pay, "takes no parameters"),
        ("POST /v1/invitations", key, "{}", "send it without one"),
        ("POST /v1/cancellations", key, "", "send it without one"),
        ("POST /v1/cancellations", "", r#"{"id":"1f"}"#, "cannot select one"),
        ("POST /v1/group-invitations", "", r#"{"expires_in_seconds":3600000}"#, "write 3600 "),
        ("GET /v1/tables?fresh", "", r#"{"min_height":9}"#, "takes no body"),
        ("GET /v1/tables?minHeight=999", "", "", "min_height"),
        ("GET /v1/life?after=1", "", "", "takes no parameters"),
        ("GET /v1/health/ready?fresh", "", "", "takes no parameters"),
        ("GET /v1/history?since=1800000000", "", "", "Unix milliseconds"),
        (PAY, "", &dotted, "500000"),
        (PAY, "", &hurried, "20000"),
    ] {
        let response = call(node, line, header, body).await;
        assert_eq!(response.status, 400, "{line} {body}");
        let error = &response.json()["error"];
        assert_eq!((&error["code"], &error["effect"]), (&json!("bad_request"), &json!("none")));
        assert!(error["message"].as_str().unwrap().contains(part), "{line}: {error}");
    }
    // It is final after any transaction that a refused request might have caused.
    assert_eq!(call(node, PAY, key, &pay).await.status, 200);
    assert_eq!(call(node, &account, key, "").await.json()["nonce"], before + 1);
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
async fn unobeyed_guard_is_refused_without_any_effect() {
    unobeyed_guards_are_refused(BITCRAPS.into()).await;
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
    assert_eq!((refused.status.code(), &*refused.stdout), (Some(2), &[][..]));
    // The unit is explicit, although the number of seconds looks like milliseconds.
    cli::json(home, &["invite", "--group", "--expires", "125d"]).await;
    cli::json(home, &["history", "--since", "1971-01-01"]).await;
}
