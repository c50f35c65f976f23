//! The block that a read names, minimum heights, fresh reads and nodes that are not current.

use std::path::PathBuf;

use bitcraps_api::{CauseCode, Code, Effect, EventView, OperationRequest, TransactionState};
use bitcraps_host::api::route::CONNECTIONS;
use bitcraps_host::api::{Consistency, HistoryQuery};
use bitcraps_tokio::api_client::{Client, ClientError};
use futures_util::future::{join_all, select_all};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::UnixListener;

use crate::cli::{BITCRAPS, answer, run, text};
use crate::cluster::{Cluster, Member, until};
use crate::http;

/// Starts one validator, and a guest without chips that runs `program` with `flags`.
async fn with_guest(program: PathBuf, flags: &[&str]) -> Cluster {
    let (programs, peers) = ([BITCRAPS.into(), program], |index: usize| (0..index).collect());
    let mut cluster = Cluster::with_guests(&programs, 1, peers, &[], &[]).await;
    cluster.has_dice().await;
    if !flags.is_empty() {
        cluster.kill(1).await;
        let guest = &mut cluster.members[1];
        std::fs::remove_dir_all(&guest.data_dir).unwrap();
        answer(&guest.data_dir, &["key", "card"]).await;
        guest.flags = flags.iter().map(|&flag| flag.into()).collect();
        cluster.restart(1).await;
    }
    cluster
}

fn has_cause<T>(result: Result<T, ClientError>, cause: CauseCode) -> bool {
    matches!(result, Err(ClientError::Refused(error)) if error.cause.is(cause))
}

async fn pay(from: &Member, to: &str) -> u64 {
    let paid = from.execute(OperationRequest::Transfer { to: to.into(), amount: 100 }).await;
    let TransactionState::Final { height, .. } = paid.state else { panic!("{paid:?}") };
    height
}

/// Checks both demands on a guest's node, and leaves it with 200 chips.
pub(crate) async fn demands_are_met(program: PathBuf, flags: &[&str]) -> Cluster {
    let cluster = with_guest(program, flags).await;
    let (host, guest) = (&cluster.members[0], &cluster.members[1]);
    let address = guest.address().await;
    let fresh = guest.client.with_consistency(Consistency::FRESH).with_retries(10);
    assert!(has_cause(fresh.account(&address).await, CauseCode::NO_ACCOUNT));

    let height = pay(host, &address).await;
    let later = fresh.with_consistency(Consistency::at_least(height + 1));
    let (header, _) = tokio::join!(later.header(), pay(host, &address));
    let (header, block) = (header.unwrap(), later.newest_block().unwrap());
    assert!(block.height > height);
    assert_eq!((block.height, block.hash.to_string()), (header.height, header.hash));

    let before = host.client.header().await.unwrap().height;
    for account in join_all((0..8).map(|_| fresh.account(&address))).await {
        assert_eq!(account.unwrap().balance, 200);
    }
    assert!(fresh.newest_block().unwrap().height > before);
    assert!(has_cause(fresh.table(9).await, CauseCode::NO_SUCH_TABLE));

    // The client refuses a response that names no block.
    let table = host.open_patient_table(1000).await;
    fresh.seat(table, None).await.unwrap();
    later.status().await.unwrap();
    later.tables().await.unwrap();
    later.games().await.unwrap();
    later.labels(&[&address]).await.unwrap();
    cluster
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn light_node_meets_demands_and_declares_skipped_blocks() {
    let cluster = demands_are_met(BITCRAPS.into(), &["--light"]).await;
    let client = cluster.members[1].client.with_consistency(Consistency::FRESH).with_retries(10);
    let mut events = client.events_after("1").await.unwrap();
    client.header().await.unwrap();
    loop {
        if let EventView::Finalized { height, .. } = events.next().await.unwrap().unwrap() {
            return assert_eq!(events.last_skipped(), height - 2);
        }
    }
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn full_node_meets_demands_until_it_is_cut_off() {
    let mut cluster = demands_are_met(BITCRAPS.into(), &[]).await;
    let (client, home) = (cluster.members[1].client.clone(), cluster.members[1].data_dir.clone());
    let fresh = client.with_consistency(Consistency::FRESH).with_retries(10);
    let history = fresh.history(&HistoryQuery::default()).await.unwrap();
    assert_eq!(history.height, fresh.newest_block().unwrap().height);
    assert_eq!(history.account.entries.len(), 2, "fresh reads leave no entries");
    let any = fresh.with_consistency(Consistency::at_least(1));
    any.supply().await.unwrap();
    any.activity(0).await.unwrap();
    any.blocks(1).await.unwrap();
    any.changes().await.unwrap();
    any.hands(1).await.unwrap();
    assert!(has_cause(any.receipt(1, 5, None).await, CauseCode::NO_SUCH_ROLL));
    assert_eq!(answer(&home, &["balance", "--fresh"]).await, "200 chips");
    assert_eq!(text(&run(&cluster.members[0].data_dir, &["balance"]).await.stderr), "");

    cluster.kill(0).await;
    until("it is alone", async || client.status().await.ok().filter(|it| it.peers.is_empty()))
        .await;
    assert!(has_cause(any.supply().await, CauseCode::NO_PEER), "a height does not excuse that");

    // Beyond the limit on waits, a request fails after one second instead of twenty.
    for (demand, cause) in [
        (Consistency::FRESH, CauseCode::NOT_FINAL),
        (Consistency::at_least(u64::MAX), CauseCode::CATCHING_UP),
    ] {
        let strict = client.with_consistency(demand);
        let reads = (0..=CONNECTIONS).map(|_| Box::pin(strict.tables()));
        assert!(has_cause(select_all(reads).await.0, cause));
    }
    assert_eq!(any.status().await.unwrap().waiting_transactions, 1, "they share one barrier");
    cluster.restart(0).await;
    fresh.tables().await.unwrap();
}

/// Checks a guest's full node that misses a payment, and comes back before its host does.
pub(crate) async fn stale_figures_need_a_request(program: PathBuf) {
    let mut cluster = with_guest(program, &[]).await;
    let (client, home) = (cluster.members[1].client.clone(), cluster.members[1].data_dir.clone());
    let address = cluster.members[1].address().await;
    pay(&cluster.members[0], &address).await;
    cluster.spread().await;
    cluster.stop(1).await;
    pay(&cluster.members[0], &address).await;
    cluster.stop(0).await;
    cluster.restart(1).await;

    let Err(ClientError::Refused(error)) = client.account(&address).await else { panic!() };
    assert_eq!((error.code, error.effect()), (Code::Busy, Effect::None));
    assert!(error.cause.is(CauseCode::NO_PEER) && error.message.contains("--stale"), "{error}");
    for command in [&["balance"][..], &["table", "list"], &["health", "ready"]] {
        assert_eq!(run(&home, command).await.status.code(), Some(1), "{command:?}");
    }
    let probe = http::request("GET /v1/health/ready", "", "");
    let (status, view) = http::unix(&home.join("api.sock"), &probe).await;
    assert_eq!((status, view["ok"].as_bool()), (503, Some(false)));
    assert_eq!(answer(&home, &["balance", "--stale"]).await, "100 chips");
    assert!(answer(&home, &["status"]).await.contains("this node is cut off"));
    assert!(text(&run(&home, &["doctor"]).await.stdout).contains("this node is cut off"));

    // The host needs nobody, and its guest's first read waits for the blocks that it has missed.
    cluster.stop(1).await;
    cluster.restart(0).await;
    answer(&cluster.members[0].data_dir, &["health", "ready"]).await;
    assert_eq!(cluster.members[0].client.account(&address).await.unwrap().balance, 200);
    cluster.restart(1).await;
    assert_eq!(client.with_retries(10).account(&address).await.unwrap().balance, 200);
    answer(&home, &["health", "ready"]).await;
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn node_that_is_cut_off_is_not_ready_and_shows_old_figures_only_on_request() {
    stale_figures_need_a_request(BITCRAPS.into()).await;
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn validators_without_a_quorum_are_not_current_although_they_have_peers() {
    let mut cluster = Cluster::start(3).await;
    let client = cluster.members[0].client.clone();
    cluster.kill(2).await;
    until("it notices", async || {
        has_cause(client.tables().await, CauseCode::NO_NEW_BLOCKS).then_some(())
    })
    .await;
    cluster.stop(0).await;
    cluster.restart(0).await;
    until("it has a peer", async || client.status().await.ok().filter(|it| !it.peers.is_empty()))
        .await;
    assert!(!client.health("ready").await.unwrap().ok);
    cluster.restart(2).await;
    until("it is ready", async || client.health("ready").await.unwrap().ok.then_some(())).await;
}

#[tokio::test]
async fn fresh_read_does_not_overtake_a_roll_that_waits_for_other_players() {
    let cluster = with_guest(BITCRAPS.into(), &[]).await;
    let (host, guest) = (&cluster.members[0], &cluster.members[1]);
    answer(&host.data_dir, &["table", "open", "slow", "10000", "--betting-time", "600"]).await;
    pay(host, &guest.address().await).await;
    let (table, round) = (1, 1);
    for player in [host, guest] {
        cluster.spread().await;
        player.execute(OperationRequest::Sit { table }).await;
        player.execute(OperationRequest::Bet { table, round, bet: "pass".into(), amount: 5 }).await;
    }
    host.execute(OperationRequest::Ready { table, round }).await;
    let roll = host.client.submit(OperationRequest::Roll { table, round }, false).await.unwrap();
    let fresh = host.client.with_consistency(Consistency::FRESH).with_retries(10);
    let (shown, _) = tokio::join!(fresh.table(table), async {
        // A block in which a barrier could overtake the roll.
        guest.pay(&host.address().await).await;
        guest.execute(OperationRequest::Ready { table, round }).await
    });
    let state = host.client.transaction(&roll.id, true).await.unwrap().state;
    assert!(matches!(state, TransactionState::Final { .. }), "{state:?}");
    assert_eq!(shown.unwrap().id, table);
}

#[tokio::test]
async fn client_asks_to_upgrade_a_node_that_ignores_its_demand() {
    let directory = tempfile::tempdir().unwrap();
    let listener = UnixListener::bind(directory.path().join("api.sock")).unwrap();
    tokio::spawn(async move {
        loop {
            let mut lines = BufReader::new(listener.accept().await.unwrap().0).lines();
            while lines.next_line().await.unwrap().is_some_and(|line| !line.is_empty()) {}
            let response = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n[]";
            lines.get_mut().write_all(response).await.unwrap();
        }
    });
    let client = Client::new(directory.path());
    assert_eq!((client.tables().await.unwrap(), client.newest_block()), (vec![], None));
    let fresh = client.with_consistency(Consistency::FRESH);
    let advice = "request to the node failed: the response names no block; if the node runs a \
                  release before 0.8.0, upgrade it and start it again";
    assert_eq!(fresh.tables().await.unwrap_err().to_string(), advice);
    assert_eq!(fresh.diagnostics().await.unwrap(), []);
}
