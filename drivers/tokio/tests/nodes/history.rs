//! The text and JSON output of `history` and `receipt` for past play.

use std::path::Path;

use bitcraps_api::OperationRequest;
use bitcraps_host::Exit;
use bitcraps_host::api::HistoryQuery;
use bitcraps_tokio::api_client::Client;
use bitcraps_tokio_node::runtime::Running;
use serde_json::Value;

use crate::cli::blocking::command;
use crate::cluster::until;

const ROLLS: u64 = 12;

/// Returns a command's standard output, or else its standard error, and its exit code.
fn ask(data_dir: &Path, arguments: &[&str]) -> (String, i32) {
    let output = command(data_dir, arguments).env("TZ", "UTC").output().unwrap();
    let said = if output.stdout.is_empty() { output.stderr } else { output.stdout };
    (String::from_utf8(said).unwrap(), output.status.code().unwrap())
}

async fn play(client: &Client) {
    until("there is a dice key", async || client.status().await.unwrap().dice.version).await;
    let execute = async |operation| client.execute(operation, |_| {}).await.unwrap();
    let open = OperationRequest::OpenTable { name: "=home".into(), rules: None, bank: 10_000 };
    execute(open).await;
    execute(OperationRequest::Sit { table: 1 }).await;
    for round in 1..=ROLLS {
        // The shooter needs a line bet, and this one comes down when the player leaves.
        let is_come_out = client.table(1).await.unwrap().point.is_none();
        for bet in ["field", "dont_pass"].into_iter().take(1 + usize::from(is_come_out)) {
            let bet = OperationRequest::Bet { table: 1, round, bet: bet.into(), amount: 10 };
            execute(bet).await;
        }
        execute(OperationRequest::Roll { table: 1, round }).await;
        let settled = async || (client.table(1).await.unwrap().round > round).then_some(());
        until("the roll is settled", settled).await;
    }
    execute(OperationRequest::Stand { table: 1 }).await;
}

#[tokio::test(flavor = "multi_thread")]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn yesterdays_session_can_be_looked_up_and_proved_after_a_restart() {
    let directory = tempfile::tempdir().unwrap();
    let (data_dir, address) = crate::support::one_validator(directory.path());
    let config = crate::support::config(&data_dir);
    let client = Client::new(&data_dir);
    let node = Running::launch(&config, None, false).await.unwrap();
    play(&client).await;
    // At once after the last answer.
    let before = client.history(&HistoryQuery::default()).await.unwrap();
    assert_eq!(before.account.entries.last().unwrap().event, "stand");
    assert_eq!(node.stop().await, Exit::Stopped);

    let node = Running::launch(&config, None, false).await.unwrap();
    let balance = client.account(&address.to_string()).await.unwrap().balance;
    let (text, code) = ask(&data_dir, &["history", "1", "--last", "10000", "--json"]);
    assert_eq!(code, 0, "{text}");
    let view: Value = serde_json::from_str(&text).unwrap();
    assert_eq!(view["account"]["balance"], balance);
    let sum = |ledger: &Value| -> i64 {
        let entries = ledger["entries"].as_array().unwrap();
        entries.iter().map(|entry| entry["change"].as_i64().unwrap()).sum()
    };
    assert_eq!(sum(&view["account"]), balance as i64 - 1_000_000);
    assert_eq!(sum(&view["bank"]), view["bank"]["balance"].as_i64().unwrap());
    let session = &view["account"]["sessions"][0];
    assert_eq!((session["rolls"].as_u64(), session["up"].as_u64()), (Some(ROLLS), Some(0)));
    assert_eq!(session["net"].as_i64().unwrap(), balance as i64 + 10_000 - 1_000_000);

    let (text, _) = ask(&data_dir, &["history", "--since", "1h"]);
    assert!(text.contains("sat down at table 1 \"=home\""), "{text}");
    assert!(text.contains(&format!("{ROLLS} rolls, net")), "{text}");
    let (text, _) = ask(&data_dir, &["history", "1", "--csv", "--last", "3"]);
    assert!(text.starts_with("ledger,time,event,change,balance,table,name,"), "{text}");
    assert!(text.contains(",1,'=home,"), "{text}");
    assert_eq!(ask(&data_dir, &["history", "--since", "soon"]).1, 2);

    let receipt = directory.path().join("receipt");
    let out = receipt.to_str().unwrap();
    let (text, code) = ask(&data_dir, &["receipt", "1:1", "--out", out]);
    assert_eq!(code, 0, "{text}");
    assert_eq!(ask(&data_dir, &["verify", out, "--roll", "1:1"]).1, 0);
    let next = format!("the next one there is {}", ROLLS + 1);
    for (roll, why) in [("1:99", &*next), ("7:1", "there has never been a table 7")] {
        let (text, code) = ask(&data_dir, &["receipt", roll]);
        assert!(code == 1 && text.contains(why), "{text}");
    }
    assert_eq!(node.stop().await, Exit::Stopped);
}
