//! The host's tools and the standings, with a host, a player on a full node and a light node.

use std::path::{Path, PathBuf};
use std::process::Stdio;

use bitcraps_api::OperationRequest;
use bitcraps_tokio::api_client::Client;
use serde_json::json;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};

use crate::cli::{BITCRAPS, answer, command, fails, json};
use crate::cluster::{Cluster, until};
use crate::wait::in_time;

async fn assert_refused(data_dir: &Path, arguments: &[&str], reason: &str) {
    let error = fails(data_dir, arguments).await;
    assert!(error.contains(reason), "{arguments:?}: {error}");
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn host_manages_a_night_and_the_standings_add_up() {
    let programs = [BITCRAPS; 2].map(PathBuf::from);
    let cluster = Cluster::with_guests(&programs, 1, |index| vec![1 - index], &[], &[]).await;
    cluster.has_dice().await;
    let (host, player) = (&cluster.members[0], &cluster.members[1]);
    let (home, away) = (&*host.data_dir, &*player.data_dir);
    let (address, key) = (player.address().await, player.client.status().await.unwrap().peer);
    let table = host.open_patient_table(20_000).await;
    let number = &*table.to_string();
    // Each node has the other's transaction before the next command.
    let run = async |data_dir: &Path, arguments: &[&str]| {
        let output = answer(data_dir, arguments).await;
        cluster.spread().await;
        output
    };

    // The table's tools need no game.
    assert_refused(home, &["standings"], "no game was found").await;
    assert_eq!(run(home, &["game", "pause"]).await, "paused table 1");
    host.execute(OperationRequest::StartNight { table, buy_in: 500 }).await;
    assert_refused(home, &["game", "rebuy", &key], "has no account yet").await;
    for chips in [&[][..], &["500"]] {
        let rebuy = ["game", "rebuy", "--idempotency-key", "first", &address];
        run(home, &[&rebuy, chips].concat()).await;
    }
    assert_eq!(run(away, &["balance"]).await, "500 chips");
    run(away, &["name", "=1+1"]).await;
    run(away, &["sit", number]).await;
    assert_refused(away, &["bet", number, "any7", "10"], "the table is paused").await;
    assert_refused(away, &["game", "resume"], "only a table's owner").await;
    assert_refused(away, &["game", "resume", "--table", "kitchen"], "only the table's owner").await;
    assert_refused(away, &["game", "rebuy", &address], "only a game's host").await;
    run(home, &["game", "resume"]).await;

    // Re-buys: withdrawn, declined, and approved in `play`.
    run(away, &["rebuy"]).await;
    assert_refused(away, &["rebuy"], "already asked").await;
    run(away, &["rebuy", "--cancel"]).await;
    assert_refused(home, &["game", "decline", &key], "no such request").await;
    run(away, &["rebuy"]).await;
    assert!(run(home, &["status"]).await.contains("\nre-buys   =1+1"));
    run(home, &["game", "decline", &key]).await;
    assert!(!run(home, &["status"]).await.contains("re-buys"));
    let mut play = command(home, &["play"]);
    let mut play = play.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(play.stdout.take().unwrap()).lines();
    let mut hear = async |text: &str| {
        let heard = async { while !lines.next_line().await.unwrap().unwrap().contains(text) {} };
        in_time(heard).await.unwrap_or_else(|_| panic!("no {text:?}"));
    };
    run(away, &["rebuy"]).await;
    hear("Request from =1+1").await;
    let line = format!("rebuy {key} 200\nquit\n");
    play.stdin.as_mut().unwrap().write_all(line.as_bytes()).await.unwrap();
    hear("bought in for 200 chips").await;
    cluster.spread().await;

    // A one-roll bet is decided whatever the dice show.
    run(away, &["bet", number, "pass", "5"]).await;
    run(away, &["bet", number, "any7", "10"]).await;
    let roll = json(away, &["roll", number]).await;
    cluster.spread().await;
    let net = roll["roll"]["net"].as_i64().unwrap();
    let standings = json(away, &["standings"]).await;
    assert_eq!(standings["tonight"], standings["overall"]);
    let rows = standings["tonight"]["players"].as_array().unwrap();
    let row = rows.iter().find(|row| row["player"]["peer"] == key).unwrap();
    let label = row["player"]["called"].as_str().unwrap();
    assert_eq!(json!([row["bought_in"], row["chips"], row["net"]]), json!([700, 700 + net, net]));
    assert_eq!((rows.len(), &standings["tonight"]["bank_net"]), (2, &json!(-net)));
    let csv = answer(home, &["standings", "--overall", "--csv"]).await;
    let (place, chips, on_table) = (&row["place"], &row["chips"], &row["on_table"]);
    for line in [
        "period,kind,place,player,key,brought,bought_in,chips,on_table,net,received,score,missed"
            .to_owned(),
        format!("overall,player,{place},'{label},{key},,700,{chips},{on_table},{net},,,"),
        format!("overall,bank,,,,,,{},,{},,,", 20_000 - net, -net),
    ] {
        assert!(csv.lines().any(|it| it == line), "no {line} in:\n{csv}");
    }
    let text = answer(away, &["standings", "--tonight"]).await;
    let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(words.starts_with("Tonight (night 1) # player buy-ins chips net"), "{text}");
    assert!(words.contains(&format!("1 {label} 700 {chips} {net:+}")), "{text}");
    assert!(words.ends_with(" total 0"), "{text}");

    // A light node finds the game and proves the same standings.
    let light = cluster.home("light");
    let mut node = command(&light, &["node", "--light", "--log", "error"]);
    node.args(["--peers", &host.place, "--genesis"]).arg(home.join("genesis"));
    let _node = node.stdout(Stdio::null()).spawn().unwrap();
    let (client, owner) = (Client::new(&light), standings["host"].as_str().unwrap());
    let game = host.client.game(owner).await.unwrap();
    until("the light node has the game", async || {
        client.game(owner).await.ok().filter(|proved| *proved == game)
    })
    .await;
    assert_eq!(json(&light, &["standings"]).await, standings);

    run(home, &["game", "mute", &key]).await;
    assert_refused(away, &["chat", number, "hello"], "muted").await;
    run(home, &["game", "unmute", &key]).await;
    run(away, &["chat", number, "hello"]).await;
    run(home, &["game", "remove", &key]).await;
    assert_refused(away, &["sit", number], "has removed you").await;
    let shown = run(away, &["game", "show"]).await;
    assert!(shown.contains(&format!("\nremoved   {label}")), "{shown}");
    run(home, &["game", "readmit", &key]).await;
    run(away, &["sit", number]).await;

    // The host passes the dice on, and the player can sit down again at once.
    assert_refused(home, &["game", "skip"], "nobody else is seated").await;
    run(home, &["sit", number]).await;
    let skipped = run(home, &["game", "skip"]).await;
    assert!(skipped.starts_with(&format!("passed the dice on from {label};")), "{skipped}");
    assert_eq!(host.client.table(table).await.unwrap().shooter.as_deref(), Some(owner));
    run(away, &["sit", number]).await;
    assert_eq!(run(home, &["game", "skip"]).await, "passed the dice on");
    run(home, &["stand", number]).await;

    assert_eq!(run(home, &["game", "admit", "--all"]).await, "nobody is waiting to join");
    assert_refused(home, &["game", "admit", &key], "no such request").await;
    assert_refused(home, &["game", "revoke"], "invitation").await;

    // The next night starts from zero, and a forgotten member counts for the others.
    let table = host.open_patient_table(1_000).await;
    host.execute(OperationRequest::StartNight { table, buy_in: 500 }).await;
    // The pass bet may have played out since the removal.
    let bank_net = host.client.game(owner).await.unwrap().overall.bank_net;
    assert!([-5, 0, 5].contains(&(bank_net + i128::from(net))), "{bank_net}, {net}");
    run(home, &["game", "forget", &key]).await;
    run(home, &["game", "last-hand", "--cancel"]).await;
    assert!(host.client.game(owner).await.unwrap().table_name.is_some());
    run(home, &["game", "last-hand"]).await;
    let game = host.client.game(owner).await.unwrap();
    assert_eq!((game.night, game.table_name, game.tonight.bank_net), (2, None, 0));
    assert_eq!((game.overall.others_net, game.overall.bank_net), (-bank_net, bank_net));
}
