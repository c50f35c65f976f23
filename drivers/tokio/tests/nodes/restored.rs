//! Players' nodes and a bot return to a game that was restored from a backup.

use std::path::Path;

use bitcraps_tokio::api_client::Client;
use serde_json::Value;

use crate::cli::blocking::{json, run};
use crate::cli::{answer, fails};
use crate::cluster::{free_place, until};
use crate::night::Terminal;

const MESSAGE: &str = "probably restored from a backup";

async fn reaches_view(home: &Path, view: u64) {
    let client = Client::new(home);
    let is_there = async || (client.status().await.ok()?.view >= view).then_some(());
    until("a node follows the host", is_there).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn returning_nodes_explain_a_restore_and_continue_after_a_reset() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let listen = free_place();
    let hosting = ["host", "--bots", "1", "--listen", &listen, "--web", "off", "--no-qr"];
    let mut host = Terminal::start(directory, "host", &hosting);
    let link = host.prints("ticket3").await.trim().to_owned();
    let home = host.home.clone();
    let bot = home.join("bots/1");
    let target = directory.join("backups").display().to_string();
    answer(&home, &["backup", "create", "--target", &target]).await;
    let roles: [(_, &[&str]); 2] = [("ben", &[]), ("lea", &["--light"])];
    let players = roles.map(|(name, flags)| Terminal::join(directory, name, &link, flags));
    for player in &players {
        player.prints("your name is").await;
    }
    assert_eq!(run(&players[0].home, &["store", "reset"]).status.code(), Some(4), "it is running");
    reaches_view(&bot, host.client.status().await.unwrap().view).await;

    host.process.kill().await.unwrap();
    assert!(fails(&home, &["store", "reset", "--dry-run"]).await.contains("only validator"));
    std::fs::remove_dir_all(home.join("journal")).unwrap();
    answer(&home, &["backup", "restore", "--target", &target]).await;
    // Without links, it cannot fetch the lost blocks.
    let alone = ["node", "--accept-lost-journal", "--listen", "off", "--deny", "peer:*"];
    let mut host = Terminal::start(directory, "host", &alone);
    host.prints("ready").await;
    answer(&home, &["name", "anna"]).await;
    host.process.kill().await.unwrap();
    let host = Terminal::start(directory, "host", &hosting);
    host.prints("ticket3").await;

    for (mut player, (name, flags)) in players.into_iter().zip(roles) {
        player.prints(MESSAGE).await;
        assert_eq!(player.process.wait().await.unwrap().code(), Some(4));
        let home = &player.home;
        for command in ["status", "play"] {
            assert!(fails(home, &[command]).await.contains(MESSAGE), "{command}");
        }
        let printed: Value =
            serde_json::from_slice(&run(home, &["status", "--json"]).stdout).unwrap();
        let cause = serde_json::json!({ "code": "halted", "value": "game_restored" });
        assert_eq!(printed["error"]["cause"], cause);
        assert!(String::from_utf8_lossy(&run(home, &["doctor"]).stdout).contains(MESSAGE));

        let aside = home.join("journal.replaced-1");
        let mut plan = json(home, &["store", "reset", "--dry-run"]);
        assert_eq!(plan["blocks"] == 0, name == "lea");
        assert!(!aside.exists());
        plan["changed"] = true.into();
        assert_eq!(json(home, &["store", "reset"]), plan);
        assert!(aside.join(if name == "lea" { "light" } else { "history.redb" }).exists());
        assert_eq!(json(home, &["store", "reset"])["changed"], false);

        let player = Terminal::join(directory, name, &link, flags);
        player.prints("your name is").await;
        assert_eq!(json(home, &["balance"])["balance"], 1_000);
    }
    let status = host.client.status().await.unwrap();
    assert!(status.bans.is_empty());
    reaches_view(&bot, status.view).await;
    assert!(bot.join("journal.replaced-1").exists());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn newcomer_that_met_a_lost_branch_joins_again_by_itself() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let [listen, bens] = [free_place(), free_place()];
    let hosting = ["host", "--listen", &listen, "--web", "off", "--no-qr"];
    let mut host = Terminal::start(directory, "host", &hosting);
    let link = host.prints("ticket3").await.trim().to_owned();
    host.process.kill().await.unwrap();
    let home = host.home.clone();
    let copy = directory.join("copy");
    let copied = std::process::Command::new("cp").arg("-Rp").args([&home, &copy]).status();
    assert!(copied.unwrap().success());

    let mut host = Terminal::start(directory, "host", &hosting);
    host.prints("ticket3").await;
    let mut ben =
        Terminal::start(directory, "ben", &["join", &link, "--name", "ben", "--listen", &bens]);
    ben.prints("your name is").await;
    let lost = ben.client.status().await.unwrap().height;
    host.process.kill().await.unwrap();
    let lea = Terminal::join(directory, "lea", &link, &["--peers", &bens]);
    let has_all = async || (lea.client.status().await.ok()?.height >= lost).then_some(());
    until("the newcomer has the lost blocks", has_all).await;
    ben.process.kill().await.unwrap();

    std::fs::remove_dir_all(&home).unwrap();
    std::fs::rename(copy, &home).unwrap();
    let alone = ["node", "--listen", "off", "--deny", "peer:*"];
    let mut host = Terminal::start(directory, "host", &alone);
    host.prints("ready").await;
    answer(&home, &["name", "anna"]).await;
    host.process.kill().await.unwrap();
    let _host = Terminal::start(directory, "host", &hosting);
    lea.prints("joining again").await;
    lea.prints("your name is").await;
    assert_eq!(json(&lea.home, &["balance"])["balance"], 1_000);
}
