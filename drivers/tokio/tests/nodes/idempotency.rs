//! Requests with an `Idempotency-Key` pay once, whatever happens to the client or the node.

use std::path::PathBuf;

use bitcraps_api::{Code, Effect, OperationRequest, TransactionState, TransactionView};
use bitcraps_tokio::api_client::{Client, ClientError};
use futures_util::future::join_all;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::UnixListener;

use crate::cli::{BITCRAPS, answer, json, run, text};
use crate::cluster::{CHIPS, Cluster, until};
use crate::http::{JSON, request, unix};
use crate::wait::in_time;

fn keyed(client: &Client, key: &str) -> Client {
    client.with_idempotency_key(Some(key.parse().unwrap())).with_retries(60)
}

fn transfer(to: &str, amount: u64) -> OperationRequest {
    OperationRequest::Transfer { to: to.into(), amount }
}

async fn pay(client: &Client, key: &str, to: &str, amount: u64) -> Result<TransactionView, Code> {
    let client = keyed(client, key);
    let paid = in_time(client.execute(transfer(to, amount), |_| {})).await;
    paid.unwrap().map_err(|error| match error {
        ClientError::Refused(failure) => failure.code,
        other => panic!("{other}"),
    })
}

/// A validator with its address, and the client of a player who has 1,000 chips.
async fn with_player(program: PathBuf, is_light: bool) -> (Cluster, String, Client) {
    let programs = [BITCRAPS.into(), program];
    let mut cluster =
        Cluster::with_guests(&programs, 1, |index| (0..index).collect(), &[], &[]).await;
    let (player, address) = (cluster.members[1].client.clone(), cluster.members[1].address().await);
    cluster.members[0].execute(transfer(&address, 1000)).await;
    if is_light {
        cluster.members[1].flags.push("--light".into());
        crash(&mut cluster, 1).await;
    }
    until("the player has chips", async || {
        player.account(&address).await.ok().filter(|it| it.exists)
    })
    .await;
    let to = cluster.members[0].address().await;
    (cluster, to, player)
}

async fn crash(cluster: &mut Cluster, index: usize) {
    cluster.kill(index).await;
    cluster.restart(index).await;
}

/// The chips that the validator got back from the player.
async fn received(cluster: &Cluster, to: &str) -> u64 {
    cluster.members[0].client.account(to).await.unwrap().balance + 1000 - CHIPS
}

/// Restarts a node as if it had been killed before it stored the outcome of its only key.
async fn crash_before_outcome(cluster: &mut Cluster, index: usize) {
    cluster.kill(index).await;
    let path = cluster.members[index].data_dir.join("idempotency-keys");
    let log = std::fs::read_to_string(&path).unwrap();
    std::fs::write(path, log.split_inclusive('\n').take(2).collect::<String>()).unwrap();
    cluster.restart(index).await;
}

pub(crate) async fn duplicates_pay_once(program: PathBuf) {
    for is_light in [false, true] {
        let (mut cluster, to, player) = with_player(program.clone(), is_light).await;
        assert_eq!(pay(&player, "a", &to, 5000).await, Err(Code::Refused));
        let retrying = player.with_retries(60);
        let (with_keys, without) = tokio::join!(
            join_all(["a", "b", "a", "b", "a"].map(|key| pay(&player, key, &to, 100))),
            join_all((0..3).map(|_| retrying.execute(transfer(&to, 1), |_| {})))
        );
        assert!(without.iter().all(Result::is_ok), "{without:?}");
        assert_eq!(with_keys[..3], with_keys[2..]);
        assert_eq!(pay(&player, "a", &to, 99).await, Err(Code::BadRequest));
        crash(&mut cluster, 1).await;
        assert_eq!(pay(&player, "a", &to, 100).await, with_keys[0]);
        let data_dir = &cluster.members[1].data_dir;
        answer(data_dir, &["transfer", &to, "100", "--idempotency-key", "b"]).await;
        let body = serde_json::json!({"operation": transfer(&to, 1)}).to_string();
        for bad in ["", "é", &"k".repeat(256), "c\r\nIdempotency-Key: d"] {
            let post = request(
                "POST /v1/transactions",
                &format!("{JSON}Idempotency-Key: {bad}\r\n"),
                &body,
            );
            assert_eq!(unix(&data_dir.join("api.sock"), &post).await.0, 400, "{bad}");
        }
        assert_eq!(received(&cluster, &to).await, 203);
    }
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn concurrent_and_later_duplicates_pay_once() {
    duplicates_pay_once(BITCRAPS.into()).await;
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn a_payment_whose_outcome_was_not_stored_is_found() {
    for is_light in [false, true] {
        let (mut cluster, to, player) = with_player(BITCRAPS.into(), is_light).await;
        let first = pay(&player, "a", &to, 100).await.unwrap();
        cluster.members[1].pay(&to).await;
        crash_before_outcome(&mut cluster, 1).await;
        assert_eq!(pay(&player, "a", &to, 100).await, Ok(first));
        assert_eq!(received(&cluster, &to).await, 101);
    }
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn a_light_node_finds_an_old_outcome_in_the_blocks_of_its_peer() {
    let (mut cluster, to, player) = with_player(BITCRAPS.into(), true).await;
    let first = pay(&player, "a", &to, 100).await.unwrap();
    cluster.members[1].pay(&to).await;
    // The usual proof covers only the newest 64 blocks.
    for _ in 0..64 {
        cluster.members[0].client.with_retries(60).execute(transfer(&to, 1), |_| {}).await.unwrap();
    }
    crash_before_outcome(&mut cluster, 1).await;
    assert_eq!(pay(&player, "a", &to, 100).await, Ok(first.clone()));
    assert_eq!(received(&cluster, &to).await, 101);

    // A stored outcome needs no peer.
    assert_eq!(pay(&player, "a", &to, 100).await, Ok(first.clone()));
    cluster.kill(0).await;
    cluster.stop(1).await;
    cluster.restart(1).await;
    assert_eq!(pay(&player, "a", &to, 100).await, Ok(first));
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn a_refused_key_is_a_new_attempt_after_a_light_node_restarts() {
    for is_refusal_stored in [true, false] {
        let (mut cluster, to, player) = with_player(BITCRAPS.into(), true).await;
        assert_eq!(pay(&player, "a", &to, 1500).await, Err(Code::Refused));
        // This takes its nonce.
        cluster.members[1].pay(&to).await;
        cluster.members[0].execute(transfer(&cluster.members[1].address().await, 1000)).await;
        match is_refusal_stored {
            true => crash(&mut cluster, 1).await,
            false => crash_before_outcome(&mut cluster, 1).await,
        }
        let client = keyed(&player, "a");
        let retry = async || in_time(client.execute(transfer(&to, 1500), |_| {})).await.unwrap();
        let paid = retry().await.unwrap();
        assert!(!client.was_replayed());
        assert_eq!((retry().await.unwrap(), client.was_replayed()), (paid, true));
        assert_eq!(received(&cluster, &to).await, 501);
    }
}

#[tokio::test]
async fn a_copy_from_before_the_retry_of_a_refused_key_does_not_pay_again() {
    for _ in 0..10 {
        let (mut cluster, to, player) = with_player(BITCRAPS.into(), true).await;
        let (host, address) = (&cluster.members[0], cluster.members[1].address().await);
        let nonce = host.client.account(&address).await.unwrap().nonce;
        assert_eq!(pay(&player, "a", &to, 1500).await, Err(Code::Refused));
        let file = cluster.members[1].data_dir.join("idempotency-keys");
        let copy = std::fs::read(&file).unwrap();
        host.execute(transfer(&address, 3000)).await;
        // A link that was still new makes the node confirm the refusal with a no-op. The retry then
        // has another nonce, which the copy cannot know (`api.md`, after the loss of a disk).
        if host.client.account(&address).await.unwrap().nonce != nonce {
            continue;
        }
        let paid = pay(&player, "a", &to, 1500).await.unwrap();
        cluster.stop(1).await;
        std::fs::write(&file, copy).unwrap();
        cluster.restart(1).await;
        assert_eq!(pay(&player, "a", &to, 1500).await, Ok(paid));
        return;
    }
    panic!("the refusal of a sole validator is never believed");
}

#[tokio::test]
async fn a_light_node_signs_no_payment_from_an_empty_account() {
    let (_cluster, to, player) = with_player(BITCRAPS.into(), true).await;
    pay(&player, "a", &to, 1000).await.unwrap();
    let result = keyed(&player, "b").submit(transfer(&to, 1), true).await;
    let Err(ClientError::Refused(error)) = result else { panic!("{result:?}") };
    assert_eq!((error.code, error.effect(), error.id()), (Code::Refused, Effect::None, None));
}

#[tokio::test]
async fn a_restarted_light_node_proves_a_payment_without_a_key() {
    let (mut cluster, to, player) = with_player(BITCRAPS.into(), true).await;
    let paid = cluster.members[1].execute(transfer(&to, 100)).await;
    crash_before_outcome(&mut cluster, 1).await;
    until("it has a peer", async || player.account(&to).await.ok()).await;
    assert_eq!(player.transaction(&paid.id, false).await.unwrap(), paid);
    let unknown = player.transaction(&"ab".repeat(32), false).await.unwrap_err();
    assert_eq!(unknown.effect(), Effect::Unknown);

    // The proved outcome is stored.
    cluster.kill(0).await;
    cluster.stop(1).await;
    cluster.restart(1).await;
    assert_eq!(player.transaction(&paid.id, false).await.unwrap(), paid);
}

/// Like [`with_player`], after a refused payment whose nonce is still unused.
async fn with_refused_payment(is_light: bool) -> (Cluster, String, Client) {
    // A light node replaces it with a no-op if a copy may survive, as after a change of link.
    for _ in 0..10 {
        let (cluster, to, player) = with_player(BITCRAPS.into(), is_light).await;
        let (host, address) = (&cluster.members[0], cluster.members[1].address().await);
        let before = host.client.account(&address).await.unwrap().nonce;
        let refusal = keyed(&player, "a").submit(transfer(&to, 1500), false).await;
        assert!(matches!(refusal, Err(ClientError::Refused(_))), "{refusal:?}");
        // It is now affordable, so asking for it must not send it.
        host.execute(transfer(&address, 1000)).await;
        if host.client.account(&address).await.unwrap().nonce == before {
            return (cluster, to, player);
        }
        assert!(is_light, "a full node needs no no-op");
    }
    panic!("the refusal of a sole validator is never believed");
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn a_lost_payment_is_unknown_until_blocks_rule_it_out() {
    for is_light in [false, true] {
        let (mut cluster, to, player) = with_refused_payment(is_light).await;
        let home = cluster.members[1].data_dir.clone();
        crash_before_outcome(&mut cluster, 1).await;
        until("it has a peer", async || player.account(&to).await.ok()).await;
        let open = until("it is listed", async || player.condition().await.ok()?.undecided).await;
        for command in ["status", "doctor"] {
            let said = text(&run(&home, &[command]).await.stdout);
            assert!(said.contains("the outcome of 1 transaction is not known yet"), "{said}");
            assert!(said.contains(&format!(" transaction {}\n", open.oldest)), "{said}");
        }
        assert_eq!(player.played(&open.oldest, false).await.unwrap_err().effect(), Effect::Unknown);
        // A restarted node skips fewer than 32 nonces.
        for _ in 0..32 {
            cluster.members[1].pay(&to).await;
        }
        // A light node has to search the blocks first.
        let played = player.played(&open.oldest, true).await.unwrap();
        assert_eq!(played.effect, Some(Effect::None), "{:?}", played.transaction.state);
        assert_eq!(player.condition().await.unwrap().undecided, None);
    }
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn payments_that_were_stored_but_never_sent_are_made_once() {
    let (mut cluster, to, player) = with_player(BITCRAPS.into(), false).await;
    cluster.kill(0).await;
    let skipped = keyed(&player, "a").submit(transfer(&to, 100), false).await.unwrap();
    let resent = keyed(&player, "b").submit(transfer(&to, 10), false).await.unwrap();
    crash(&mut cluster, 1).await;
    cluster.restart(0).await;
    for _ in 0..2 {
        assert_eq!(pay(&player, "b", &to, 10).await.unwrap().id, resent.id);
        assert_ne!(pay(&player, "a", &to, 100).await.unwrap().id, skipped.id);
    }
    assert_eq!(received(&cluster, &to).await, 110);
}

#[tokio::test]
async fn outcomes_without_a_key_are_found_after_a_restart() {
    let mut cluster = Cluster::start(1).await;
    let (node, mut views) = (&cluster.members[0], Vec::new());
    // The name does not tell these tables apart.
    for _ in 0..2 {
        views.push(
            node.execute(OperationRequest::OpenTable {
                name: "same".into(),
                rules: None,
                bank: 1000,
            })
            .await,
        );
    }
    node.pay(&node.address().await).await;
    crash(&mut cluster, 0).await;
    let node = &cluster.members[0];
    for view in &views {
        until("it is indexed", async || node.client.transaction(&view.id, false).await.ok()).await;
        assert_eq!(json(&node.data_dir, &["transaction", &view.id]).await, serde_json::json!(view));
    }
    let similar = format!("{:0<64}", &views[0].id[..16]);
    let error = node.client.transaction(&similar, false).await.unwrap_err();
    assert_eq!(error.effect(), Effect::Unknown);
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn keys_follow_the_chain_through_a_restore() {
    let mut cluster = Cluster::start(1).await;
    let (client, home) = (cluster.members[0].client.clone(), cluster.members[0].data_dir.clone());
    let card = json(&cluster.home("payee"), &["key", "card"]).await;
    let (to, disk) =
        (card["address"].as_str().unwrap(), cluster.home("disk").display().to_string());
    let kept = pay(&client, "kept", to, 100).await;
    cluster.members[0].pay(to).await;
    cluster.members[0].pay(&cluster.members[0].address().await).await;
    answer(&home, &["backup", "create", "--target", &disk]).await;
    pay(&client, "undone", to, 10).await.unwrap();
    // A retry stores the outcome.
    let undone = pay(&client, "undone", to, 10).await.unwrap();
    cluster.members[0].flags.push("--accept-lost-journal".into());
    for loses_keys in [false, true] {
        cluster.kill(0).await;
        std::fs::remove_dir_all(home.join("journal")).unwrap();
        if loses_keys {
            std::fs::remove_file(home.join("idempotency-keys")).unwrap();
        }
        answer(&home, &["game", "restore", "--target", &disk]).await;
        cluster.restart(0).await;
        assert_eq!(pay(&client, "kept", to, 100).await, kept);
        // The restored validator still waits for blocks that its peers may have.
        let restored = client.accepting_stale();
        assert_eq!(restored.account(to).await.unwrap().balance, 101);
        if !loses_keys {
            let retry = keyed(&client, "undone").submit(transfer(to, 10), false).await.unwrap();
            let is_paid = restored.account(to).await.unwrap().balance == 111;
            assert_eq!(retry.id, undone.id);
            assert!(
                is_paid || matches!(retry.state, TransactionState::Waiting { .. }),
                "{retry:?}"
            );
        }
    }
}

#[tokio::test]
async fn a_retry_returns_the_same_dice_and_the_same_ticket() {
    let mut cluster = Cluster::start(1).await;
    let node = &cluster.members[0];
    let (table, address) = (node.open_patient_table(1000).await, node.address().await);
    node.execute(OperationRequest::Sit { table }).await;
    node.execute(OperationRequest::Bet { table, round: 1, bet: "pass".into(), amount: 5 }).await;
    let (client, data_dir) = (keyed(&node.client, "roll"), node.data_dir.clone());
    let roll =
        async || client.execute(OperationRequest::Roll { table, round: 1 }, |_| {}).await.unwrap();
    let first = roll().await;
    assert!(matches!(first.state, TransactionState::Final { dice: Some(_), .. }));
    crash_before_outcome(&mut cluster, 0).await;
    assert_eq!(roll().await, first);

    let before = client.account(&address).await.unwrap().balance;
    let invite = ["invite", "--chips", "50", "--idempotency-key", "guest"];
    let ticket = answer(&data_dir, &invite).await;
    crash(&mut cluster, 0).await;
    assert_eq!((answer(&data_dir, &invite).await, roll().await), (ticket, first));
    assert_eq!(client.account(&address).await.unwrap().balance, before - 50);
}

#[tokio::test]
async fn every_error_of_execute_after_the_submission_has_an_unknown_effect() {
    let id = "ab".repeat(32);
    let waiting = format!(r#"{{"id":"{id}","state":"waiting","waiting_for":""}}"#);
    let failed = format!(r#"{{"id":"{id}","state":"failed","reason":"","effect":"unknown"}}"#);
    let busy = r#"{"error":{"code":"busy","message":"","effect":"none"}}"#;
    for second in [None, Some((200, "cut")), Some((503, busy)), Some((200, &*failed))] {
        let directory = tempfile::tempdir().unwrap();
        let (client, socket) = (Client::new(directory.path()), directory.path().join("api.sock"));
        let execute = || client.execute(transfer("bert", 1), |_| {});
        assert_eq!(execute().await.unwrap_err().effect(), Effect::None);
        let listener = UnixListener::bind(&socket).unwrap();
        let node = async {
            for (status, body) in [(202, &*waiting)].into_iter().chain(second) {
                let mut stream = listener.accept().await.unwrap().0;
                if second.is_none() {
                    std::fs::remove_file(&socket).unwrap();
                }
                stream.read_u8().await.unwrap();
                let response = format!("HTTP/1.1 {status} \r\n\r\n{body}");
                stream.write_all(response.as_bytes()).await.unwrap();
                stream.shutdown().await.unwrap();
                stream.read_to_end(&mut Vec::new()).await.unwrap();
            }
        };
        let error = tokio::join!(execute(), node).0.unwrap_err();
        assert_eq!(error.effect(), Effect::Unknown, "{error:?}");
        assert!(format!("{error:?}").contains(&id), "{error:?}");
    }
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn backup_has_all_keys_however_many() {
    let mut cluster = Cluster::start(1).await;
    cluster.stop(0).await;
    let (home, disk) = (&cluster.members[0].data_dir, cluster.home("disk").display().to_string());
    let keys = "line\n".repeat(2 << 20);
    std::fs::write(home.join("idempotency-keys"), &keys).unwrap();
    assert!(run(home, &["backup", "create", "--target", &disk]).await.status.success());
    std::fs::remove_file(home.join("idempotency-keys")).unwrap();
    let output = run(home, &["backup", "restore", "--replace", "--target", &disk]).await;
    assert!(output.status.success(), "{}", text(&output.stderr));
    assert!(std::fs::read(home.join("idempotency-keys")).unwrap() == keys.as_bytes());
}
