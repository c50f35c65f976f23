//! One group link in a private network of real processes.

use std::path::PathBuf;
use std::process::Stdio;

use bitcraps_api::OperationRequest;
use bitcraps_tokio::api_client::Client;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdout};

use crate::cli::{BITCRAPS, answer, command, fails};
use crate::cluster::{Cluster, until};

struct Player {
    home: PathBuf,
    process: Child,
    lines: Lines<BufReader<ChildStdout>>,
}

impl Player {
    fn start(home: PathBuf, arguments: &[&str]) -> Self {
        let arguments = [arguments, &["--json", "--listen", "127.0.0.1:0"]].concat();
        let mut command = command(&home, &arguments);
        let mut process = command.stdout(Stdio::piped()).spawn().unwrap();
        let lines = BufReader::new(process.stdout.take().unwrap()).lines();
        Self { home, process, lines }
    }

    /// Returns the value of `key` in the next line that has it.
    async fn next(&mut self, key: &str) -> Value {
        until(key, async || {
            let line = self.lines.next_line().await.unwrap().unwrap();
            serde_json::from_str::<Value>(&line).unwrap().get(key).cloned()
        })
        .await
    }

    async fn restart(mut self, arguments: &[&str]) -> Self {
        self.process.kill().await.unwrap();
        Self::start(self.home, arguments)
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn one_link_pays_each_player_once_until_it_is_full_or_revoked() {
    let cluster = Cluster::begun(&[BITCRAPS.into()], |_| vec![], &[], &["--private"]).await;
    cluster.has_dice().await;
    let host = &cluster.members[0];
    let table = host.open_patient_table(1_000).await;
    let refusal = fails(&host.data_dir, &["invite", "--group"]).await;
    assert!(refusal.contains("you host no game yet"), "{refusal}");
    let invite = async |flags: &[&str]| {
        let arguments = [&["invite", "--group", "--json", "--players", "2"], flags].concat();
        let view: Value = serde_json::from_str(&answer(&host.data_dir, &arguments).await).unwrap();
        assert_eq!(view["budget"], 200);
        view["ticket"].as_str().unwrap().to_owned()
    };
    let link = invite(&["--chips", "100", "--table", &table.to_string()]).await;
    let joined = json!({"state": "joined", "amount": 100, "table": table});

    let mut anna = Player::start(cluster.home("anna"), &["join", &link]);
    let mut bert = Player::start(cluster.home("bert"), &["join", &link, "--light"]);
    assert_eq!(
        [anna.next("game").await, bert.next("game").await],
        [joined.clone(), joined.clone()]
    );
    drop(bert);
    let mut anna = anna.restart(&["join", &link]).await;
    let mut carl = Player::start(cluster.home("carl"), &["join", &link]);
    assert_eq!(anna.next("game").await, json!({"state": "member", "table": table}));
    let address = anna.next("address").await;
    assert_eq!(host.client.account(address.as_str().unwrap()).await.unwrap().balance, 100);
    drop(anna);
    assert_eq!(carl.next("game").await, json!({"state": "full"}));

    assert_eq!(invite(&["--approve"]).await, link);
    let mut carl = carl.restart(&["join", &link, "--name", "Carl"]).await;
    assert_eq!(carl.next("game").await, json!({"state": "waiting"}));
    let player = carl.next("address").await.as_str().unwrap().to_owned();
    let own = host.address().await;
    let game = serde_json::to_string(&host.client.game(&own).await.unwrap().waiting).unwrap();
    assert!(game.contains("Carl"), "{game}");
    // The stored invitation resumes the claim.
    let mut carl = carl.restart(&["node"]).await;
    assert_eq!(carl.next("game").await, json!({"state": "waiting"}));
    answer(&host.data_dir, &["game", "admit", "--all", "--idempotency-key", "k"]).await;
    assert_eq!(carl.next("game").await, joined);
    assert_eq!(Client::new(&carl.home).account(&player).await.unwrap().balance, 100);
    drop(carl);

    host.execute(OperationRequest::Revoke {}).await;
    let mut dora = Player::start(cluster.home("dora"), &["join", &link, "--light"]);
    assert_eq!(dora.next("game").await, json!({"state": "revoked"}));
    assert_ne!(invite(&[]).await, link);
}
