//! A player becomes a validator with one command and one confirmation, in real processes.

use std::path::Path;
use std::process::Stdio;

use bitcraps_api::ApplicationStage;
use bitcraps_tokio::api_client::Client;
use tokio::process::Child;

use crate::cli::{answer, command, fails};
use crate::cluster::{Cluster, until};

fn start(data_dir: &Path, arguments: &[&str]) -> Child {
    let mut command = command(data_dir, arguments);
    command.args(["--listen", "127.0.0.1:0", "--log", "error"]).env("BITCRAPS_LAN", "off");
    command.stdout(Stdio::null()).spawn().unwrap()
}

async fn reaches(client: &Client, stage: ApplicationStage) -> String {
    until(&format!("{stage:?}"), async || {
        let application = client.changes().await.ok()?.application?;
        (application.stage == stage).then_some(application.state)
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn applicant_is_declined_withdraws_restarts_and_is_confirmed() {
    let cluster = Cluster::start(1).await;
    cluster.comes_to(1).await;
    let (host, home) = (&cluster.members[0], cluster.home("anna"));
    let alone = "The host's computer, the only validator, can know the dice in advance.";
    assert!(cluster.says(0, &["status"]).await.contains(alone));
    let ticket = cluster.says(0, &["invite"]).await;
    let light = fails(&home, &["join", &ticket, "--validate", "--light"]).await;
    assert!(light.contains("a light node cannot validate"), "{light}");

    let (mut node, anna) = (start(&home, &["join", &ticket, "--validate"]), Client::new(&home));
    assert!(reaches(&anna, ApplicationStage::Waiting).await.contains("at least one chip"));
    let status = anna.status().await.unwrap();
    let key = &status.peer[..8];
    host.pay(&status.address).await;
    let told = reaches(&anna, ApplicationStage::Applied).await;
    assert!(told.ends_with(&format!("\"bitcraps network confirm {key}\"")), "{told}");
    answer(&home, &["name", "anna"]).await;
    let listed = cluster.says(0, &["status"]).await;
    assert!(listed.contains(&format!("anna ({key}) wants to validate")), "{listed}");
    assert!(fails(&home, &["network", "confirm", "anna"]).await.contains("only a validator"));
    // The only applicant with a name may be an impostor of a player who has not applied.
    cluster.says(0, &["name", "anna"]).await;
    let shared = fails(&host.data_dir, &["network", "confirm", "anna"]).await;
    assert!(shared.contains("matches none of anna#"), "{shared}");
    cluster.says(0, &["name", "--clear"]).await;

    cluster.says(0, &["network", "decline", "anna"]).await;
    assert!(reaches(&anna, ApplicationStage::Ended).await.contains("declined"));
    answer(&home, &["network", "apply"]).await;
    answer(&home, &["network", "apply", "--withdraw"]).await;
    assert_eq!(cluster.changes(0).await.applicants, []);

    let card = answer(&home, &["key", "card"]).await;
    cluster.says(0, &["network", "change", "--add", &card]).await;
    cluster.says(0, &["network", "withdraw"]).await;
    assert_eq!(cluster.changes(0).await.proposals, []);

    answer(&home, &["network", "apply"]).await;
    node.kill().await.unwrap();
    let _node = start(&home, &["node"]);
    cluster.says(0, &["network", "confirm", "anna"]).await;
    reaches(&anna, ApplicationStage::Validating).await;
    let trust = until("the status has both validators", async || {
        anna.condition().await.unwrap().trust.filter(|trust| trust.dice != alone)
    })
    .await;
    assert_eq!(trust.dice, "Nobody can know the dice in advance unless both validators collude.");
    assert_eq!(anna.changes().await.unwrap().applicants, []);
}
