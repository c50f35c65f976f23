//! The messages that users get while validators are missing, and the state that survives a restart.

use std::process::Stdio;

use bitcraps_api::{AccountView, ConditionView};
use rustix::process::{Pid, Signal, kill_process};
use tokio::io::AsyncReadExt as _;

use crate::cli::{BITCRAPS, answer, command};
use crate::cluster::{Cluster, free_place, until};
use crate::wait::in_time;

/// A user who stops waiting learns that the payment may still execute, and can cancel it.
#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn pending_payment_names_missing_validator_and_can_be_cancelled() {
    let mut cluster = Cluster::start(2).await;
    until("`cancel` finds the payment pending", async || pay_and_cancel(&mut cluster).await).await;
}

/// Returns `None` if the absent validator was back before `cancel` reached the node.
async fn pay_and_cancel(cluster: &mut Cluster) -> Option<()> {
    let to = cluster.members[1].address().await;
    let gone = cluster.members[1].client.status().await.unwrap().peer;
    cluster.kill(1).await;
    let home = cluster.members[0].data_dir.clone();
    let balance = async || {
        let account = answer(&home, &["balance", "--stale", "--json"]).await;
        serde_json::from_str::<AccountView>(&account).unwrap().balance
    };
    let before = balance().await;

    let mut paying = command(&home, &["transfer", &to, "7"]);
    let mut paying = paying.stderr(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut said = String::new();
    let mut stderr = paying.stderr.take().unwrap();
    let waits_for = format!("Waiting for {} (not reachable since ", &gone[..8]);
    let mut bytes = [0; 1024];
    while !said.contains(&waits_for) {
        let read = in_time(stderr.read(&mut bytes)).await.expect(&said).unwrap();
        assert!(read > 0, "{said}");
        said.push_str(&String::from_utf8_lossy(&bytes[..read]));
    }
    let process = Pid::from_raw(paying.id().unwrap().try_into().unwrap()).unwrap();
    kill_process(process, Signal::INT).unwrap();
    assert_eq!(in_time(paying.wait()).await.unwrap().unwrap().code(), Some(130));
    in_time(stderr.read_to_string(&mut said)).await.unwrap().unwrap();
    assert!(said.contains("It remains valid for 10,000 blocks"), "{said}");

    let (canceled, ()) = tokio::join!(answer(&home, &["cancel"]), cluster.restart(1));
    if canceled.starts_with("nothing to cancel") {
        return None;
    }
    // The node may have proposed the payment already, and then it was too late.
    let is_taken_back = canceled.ends_with("cancelled, it will never be executed");
    assert!(is_taken_back || canceled.contains("too late, it is final in block "), "{canceled}");
    assert_eq!(balance().await, if is_taken_back { before } else { before - 7 }, "{canceled}");
    assert!(answer(&home, &["cancel"]).await.starts_with("nothing to cancel"));
    cluster.agreement.holds();
    Some(())
}

/// A peer that is not there is named with the reason, and the next start still looks for it.
#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn unreachable_peers_are_reported_and_remembered() {
    let directory = tempfile::tempdir().unwrap();
    let home = directory.path().join("node");
    let card = answer(&home, &["key", "card"]).await;
    // Remembered peers are listed only while a validator is missing.
    let absent = answer(&directory.path().join("absent"), &["key", "card"]).await;
    answer(&home, &["network", "new", "--validator", &card, "--validator", &absent]).await;
    let nobody = free_place();
    let log = |name: &str| directory.path().join(name);
    for (run, flags) in [("first", &["--peers", &nobody][..]), ("second", &[])] {
        let arguments = [&["node", "--listen", "127.0.0.1:0", "--lan", "off"][..], flags].concat();
        let mut node = command(&home, &arguments);
        let file = std::fs::File::create(log(run)).unwrap();
        let mut node = node.stdout(Stdio::null()).stderr(file).spawn().unwrap();
        until("the log names the peer", async || {
            let log = std::fs::read_to_string(log(run)).unwrap();
            log.contains("cannot reach a peer").then_some(())
        })
        .await;
        let condition = answer(&home, &["status", "--json"]).await;
        let condition: ConditionView = serde_json::from_str(&condition).unwrap();
        let [unreachable] = &condition.unreachable[..] else { panic!("{condition:?}") };
        assert_eq!(unreachable.endpoint, nobody);
        assert!(unreachable.reason.starts_with("connection refused"), "{unreachable:?}");
        assert!(answer(&home, &["status"]).await.contains(&nobody));
        node.kill().await.unwrap();
        let log = std::fs::read_to_string(log(run)).unwrap();
        assert_eq!(log.matches("cannot reach a peer").count(), 1, "{log}");
    }
}

#[tokio::test]
async fn http_port_given_as_a_peer_is_named() {
    let directory = tempfile::tempdir().unwrap();
    let home = directory.path().join("node");
    let card = answer(&home, &["key", "card"]).await;
    answer(&home, &["network", "new", "--validator", &card]).await;
    let page = free_place();
    let arguments = ["node", "--listen", "off", "--lan", "off", "--web", &page, "--peers", &page];
    let mut node =
        command(&home, &arguments).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    until("the status names the protocol", async || {
        let status = command(&home, &["status"]).output().await.unwrap().stdout;
        String::from_utf8_lossy(&status).contains("it serves HTTP").then_some(())
    })
    .await;
    node.kill().await.unwrap();
}

/// A peer that comes back and connects by itself is no longer called unreachable.
#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn inbound_reconnect_clears_the_unreachable_status() {
    let programs = vec![BITCRAPS.into(); 2];
    let mut cluster = Cluster::begun(&programs, |index| vec![1 - index], &[], &[]).await;
    let unreachable = async |cluster: &Cluster| {
        let condition = answer(&cluster.members[0].data_dir, &["status", "--json"]).await;
        let condition: ConditionView = serde_json::from_str(&condition).unwrap();
        condition.unreachable.len()
    };
    cluster.kill(1).await;
    until("the peer is named", async || (unreachable(&cluster).await == 1).then_some(())).await;
    // By the time of the warning, dials are so far apart that the peer dials first.
    let log = || std::fs::read_to_string(cluster.members[0].data_dir.join("log")).unwrap();
    until("it warns", async || log().contains("cannot reach a peer").then_some(())).await;
    cluster.restart(1).await;
    until("it is not named any more", async || (unreachable(&cluster).await == 0).then_some(()))
        .await;
}
