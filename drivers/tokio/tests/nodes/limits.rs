//! The API under load: many connections, and more transactions than the network takes.

use std::path::{Path, PathBuf};

use bitcraps_api::OperationRequest;
use bitcraps_host::api::route::CONNECTIONS;
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::UnixStream;

use crate::cli::{BITCRAPS, fails};
use crate::cluster::{CHIPS, Cluster, until};
use crate::http::{JSON, request};
use crate::wait::in_time;

async fn send(socket: &Path, bytes: &[u8]) -> UnixStream {
    let mut stream =
        until("there is room in the backlog", async || UnixStream::connect(socket).await.ok())
            .await;
    stream.write_all(bytes).await.unwrap();
    stream
}

pub(crate) async fn owner_gets_through(program: PathBuf) {
    let cluster = Cluster::made_of(&[program], |_| Vec::new(), &[]).await;
    let node = &cluster.members[0];
    let socket = node.data_dir.join("api.sock");
    let mut open = Vec::new();
    // The cluster holds the first stream.
    for number in 2..=70 {
        let mut stream = send(&socket, &request("GET /v1/events", "", "")).await;
        let mut status = [0; 12];
        in_time(stream.read_exact(&mut status)).await.unwrap().unwrap();
        assert_eq!(&status, if number <= CONNECTIONS { b"HTTP/1.1 200" } else { b"HTTP/1.1 503" });
        open.push(stream);
    }
    // Without eviction, these would get status 408 once their bodies time out.
    let unfinished = request("POST /v1/transactions", JSON, "{}");
    let mut stalled = Vec::new();
    for _ in 0..2 * CONNECTIONS {
        stalled.push(send(&socket, &unfinished[..unfinished.len() - 1]).await);
    }
    node.client.status().await.unwrap();
    assert_eq!(stalled[0].read_u8().await.ok(), None);
    drop(open);
    until("closed streams make room", async || node.client.events().await.ok()).await;
}

pub(crate) async fn overload_has_a_retry_hint(program: PathBuf) {
    let mut cluster =
        Cluster::made_of(&[program.clone(), program], |index| vec![1 - index], &[]).await;
    let to = cluster.members[1].address().await;
    cluster.kill(1).await;
    let (client, data_dir) =
        (cluster.members[0].client.clone(), cluster.members[0].data_dir.clone());
    let pay = |amount| OperationRequest::Transfer { to: to.clone(), amount };
    // Without a quorum nothing becomes final. Pacing may delay these, but only a full queue lasts.
    let mut accepted = 0;
    while client.with_retries(2).submit(pay(1), false).await.is_ok() {
        accepted += 1;
    }
    let (headers, body) =
        (format!("{JSON}Idempotency-Key: k\r\n"), json!({"operation": pay(1000)}));
    let post = request("POST /v1/transactions", &headers, &body.to_string());
    let mut response = String::new();
    send(&data_dir.join("api.sock"), &post).await.read_to_string(&mut response).await.unwrap();
    assert!(response.to_lowercase().contains("\r\nretry-after: 1\r\n"), "{response}");
    assert!(response.ends_with(r#""retry_after_ms":1000}}"#), "{response}");
    assert_eq!(
        fails(&data_dir, &["transfer", &to, "1"]).await,
        "error: the network is busy and nothing was spent: retry in a second\n"
    );
    let retrying = client.with_idempotency_key("k".parse().ok()).with_retries(60);
    let (paid, ()) = tokio::join!(retrying.execute(pay(1000), |_| {}), cluster.restart(1));
    paid.unwrap();
    assert_eq!(client.account(&to).await.unwrap().balance, CHIPS + accepted + 1000);
}

#[tokio::test]
async fn streams_and_stalled_clients_do_not_lock_the_owner_out() {
    owner_gets_through(BITCRAPS.into()).await;
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn a_busy_refusal_says_when_to_retry_and_is_not_cached() {
    overload_has_a_retry_hint(BITCRAPS.into()).await;
}
