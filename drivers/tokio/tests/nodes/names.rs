//! Names in commands and in the API.

use bitcraps_api::EventLine;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::UnixStream;

use crate::cli::{answer, fails};
use crate::cluster::{CHIPS, Cluster, until};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn names_are_accepted_and_printed_and_a_shared_one_is_never_paid() {
    let cluster = Cluster::start(2).await;
    let [anna, bert] = &cluster.members[..] else { panic!("two members") };
    let (home, other) = (&anna.data_dir, &bert.data_dir);
    let key = bert.client.status().await.unwrap().peer;
    let balance = async || anna.client.account(&key).await.unwrap().balance;
    let table = anna.open_patient_table(1000).await;
    let id = table.to_string();
    cluster.spread().await;
    answer(other, &["name", "Bret"]).await;
    answer(other, &["name", "Bért B"]).await;
    answer(other, &["sit", &id]).await;
    cluster.spread().await;

    let paid = answer(home, &["transfer", " be\u{301}rt b", "5"]).await;
    assert!(paid.starts_with(&format!("5 chips to Bért B ({}): final", &key[..8])), "{paid}");
    let once = ["transfer", "Bért B", "2", "--idempotency-key", "once"];
    let first = answer(home, &once).await;
    assert_eq!(balance().await, CHIPS + 7);
    assert!(answer(home, &["history"]).await.contains("sent to Bért B"));
    assert!(answer(home, &["status"]).await.contains("Bért B at "));
    assert_eq!(anna.client.seat(table, Some("bért b")).await.unwrap().player, key);
    assert!(fails(home, &["transfer", "Bert B", "5"]).await.contains("did you mean Bért B?"));

    let mut socket = UnixStream::connect(home.join("api.sock")).await.unwrap();
    socket.write_all(b"GET /v1/events HTTP/1.1\r\nHost: localhost\r\n\r\n").await.unwrap();
    let mut events = BufReader::new(socket).lines();
    assert_eq!(events.next_line().await.unwrap().unwrap(), "HTTP/1.1 200 OK");
    answer(other, &["chat", &id, "hello"]).await;
    let said: EventLine = until("the chat event", async || {
        let line = events.next_line().await.unwrap().unwrap();
        line.contains("\"said\"").then(|| serde_json::from_str(&line).unwrap())
    })
    .await;
    assert_eq!(said.label.as_deref(), Some("Bért B"));
    assert_eq!(answer(home, &["chat", &id]).await, "Bért B: hello");

    // The Cyrillic letter makes this a look-alike, so the bare name pays nobody.
    answer(home, &["name", "\u{412}ért B"]).await;
    let label = anna.client.labels(&[&key]).await.unwrap().remove(&key).unwrap();
    assert!(label.starts_with(&format!("Bért B#{}", &key[..4])), "{label}");
    let refusal = fails(home, &["transfer", "Bért B", "5"]).await;
    assert!(refusal.contains("matches several players") && refusal.contains(&label), "{refusal}");
    assert_eq!(answer(home, &once).await, first);
    answer(home, &["transfer", &label, "1"]).await;
    assert_eq!(balance().await, CHIPS + 8);

    assert!(fails(home, &["name", "\u{200b} "]).await.contains("invisible"));
    answer(home, &["name", "--clear"]).await;
    assert_eq!(anna.client.seat(table, None).await.unwrap().labels[&key], "Bért B");
}
