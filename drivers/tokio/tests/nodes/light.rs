//! A light node beside four validators, all processes of the real program: it follows what they
//! sign, shows what they prove, and refuses the rest in a sentence.

use std::path::Path;

use bitcraps_api::{OperationRequest, StatusView};
use bitcraps_tokio::api_client::Client;
use tokio::process::Child;

use crate::cli::{BITCRAPS, answer, command, command_for, fails, json, run};
use crate::cluster::{CHIPS, Cluster, free_place, until};
use crate::process::{send_sigterm, spawn_ready};
use crate::wait::in_time;

/// Starts a light node and waits until it is ready. Also returns its last output.
pub(crate) async fn light(data_dir: &Path, genesis: &Path, peers: &str) -> (Child, String) {
    let mut command = command(data_dir, &["node", "--light", "--log", "warn", "--peers", peers]);
    command.arg("--genesis").arg(genesis);
    let (child, mut said) = spawn_ready(command).await;
    (child, said.pop().unwrap())
}

pub(crate) async fn terminate(mut process: Child) {
    send_sigterm(process.id().unwrap());
    in_time(process.wait()).await.unwrap().unwrap();
}

/// Redeems a ticket with a light node of this program, which `join` has prepared. The node plays
/// and is paid, with a restart in between.
pub(crate) async fn plays(program: &Path) {
    let cluster = Cluster::start(4).await;
    let first = &cluster.members[0];
    let table = first.open_patient_table(20_000).await.to_string();
    let ticket = answer(&first.data_dir, &["invite", "--chips", "500", "--table", &table]).await;
    let directory = tempfile::tempdir().unwrap();
    let data_dir = directory.path().join("light");
    let peers = format!("{},{}", first.place, cluster.members[1].place);
    let flags = ["--light", "--log", "warn", "--peers", &peers];
    let (process, said) = if program == Path::new(BITCRAPS) {
        spawn_ready(command(&data_dir, &[&["join", &ticket][..], &flags].concat())).await
    } else {
        // The small program has no `join`: it starts where that was.
        let (process, said) = spawn_ready(command(&data_dir, &["join", &ticket, "--light"])).await;
        terminate(process).await;
        let mut command = command_for(program, &data_dir, &["node"]);
        command.args(flags);
        (spawn_ready(command).await.0, said)
    };
    assert!(said.contains(&"received 500 chips".to_owned()), "{said:?}");
    let listed = run(&data_dir, &["table", "list"]).await;
    assert!(String::from_utf8_lossy(&listed.stdout).contains("kitchen"));
    assert_eq!(listed.status.code(), Some(1), "there may be others");

    answer(&data_dir, &["sit", &table]).await;
    cluster.spread().await;
    let told = answer(&data_dir, &["bet", &table, "pass", "10"]).await;
    cluster.spread().await;
    assert!(told.starts_with("10 more on pass, final in block "), "{told}");
    assert_eq!(json(&data_dir, &["balance"]).await["balance"], 490);
    let refused = run(&data_dir, &["bet", &table, "pass", "1000000"]).await;
    let full = first.client.table(table.parse().unwrap()).await.unwrap();
    let words = String::from_utf8_lossy(&refused.stderr);
    assert_eq!(refused.status.code(), Some(1));
    assert!(words.contains("this needs") || words.contains("at most"), "{words}");
    assert_eq!(full.bets.len(), 1, "{full:?}");

    let rolled = json(&data_dir, &["roll", &table]).await;
    cluster.spread().await;
    let dice = first.client.table(table.parse().unwrap()).await.unwrap().history;
    assert_eq!(rolled["dice"], serde_json::to_value(dice.last()).unwrap());
    assert_eq!(rolled["roll"]["balance"], json(&data_dir, &["balance"]).await["balance"]);

    // Its next life plays on.
    terminate(process).await;
    let mut command = command_for(program, &data_dir, &["node"]);
    command.args(flags);
    let (process, _) = spawn_ready(command).await;
    for _ in 0..80 {
        cluster.spread().await;
        let shown = json(&data_dir, &["table", "show", &table]).await;
        if shown["bets"].as_array().unwrap().is_empty() {
            break;
        }
        let rolled = run(&data_dir, &["roll", &table]).await;
        // The table that a neighbour has proved may be a roll behind.
        let why = String::from_utf8_lossy(&rolled.stderr);
        let excuses = ["needs a line bet", "the next roll is round", "the dice are in the air"];
        assert!(rolled.status.success() || excuses.iter().any(|it| why.contains(it)), "{why}");
    }
    let to = first.address().await;
    answer(&data_dir, &["stand", &table]).await;
    let own = json(&data_dir, &["balance"]).await["balance"].as_u64().unwrap();
    assert!(own == 490 || own == 510, "{own}");
    answer(&data_dir, &["transfer", &to, "90"]).await;
    assert_eq!(json(&data_dir, &["balance"]).await["balance"], own - 90);
    let opened = json(&data_dir, &["table", "open", "mine", "300"]).await;
    assert_eq!((&opened["state"], &opened["table"]), (&"final".into(), &2.into()));
    let said = answer(&data_dir, &["cancel"]).await;
    assert!(!said.is_empty(), "there is nothing to take back, and it says so");
    terminate(process).await;
    cluster.agreement.holds();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn a_light_node_redeems_a_ticket_plays_is_paid_and_starts_again() {
    plays(Path::new(BITCRAPS)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn light_node_does_not_take_a_closed_table_for_an_amount() {
    let cluster = Cluster::start(1).await;
    let host = &cluster.members[0];
    for _ in 0..2 {
        host.open_patient_table(20_000).await;
    }
    answer(&host.data_dir, &["table", "close", "2"]).await;
    let height = host.client.status().await.unwrap().height;
    let directory = tempfile::tempdir().unwrap();
    let home = directory.path().join("light");
    let _node = light(&home, &host.data_dir.join("genesis"), &host.place).await;
    let client = Client::new(&home);
    until("it follows", async || (status(&client).await?.height >= height).then_some(())).await;

    for (words, error) in [
        (["bet", "2", "field"], "at table 2, play has ended"),
        (["hand", "export", "3"], "there has never been a table 3"),
    ] {
        let said = run(&home, &words).await.stderr;
        assert!(String::from_utf8_lossy(&said).contains(error), "{}", crate::cli::text(&said));
    }
}

async fn status(client: &Client) -> Option<StatusView> {
    client.status().await.ok()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn light_node_plays_on_without_its_first_peer_and_finds_it_at_another_address() {
    let mut cluster = Cluster::start(4).await;
    let directory = tempfile::tempdir().unwrap();
    let data_dir = directory.path().join("light");
    let host = &cluster.members[0];
    let (genesis, place, to) =
        (host.data_dir.join("genesis"), host.place.clone(), host.address().await);
    let (process, _) = light(&data_dir, &genesis, &place).await;
    let client = Client::new(&data_dir);
    let own = client.status().await.unwrap().address;
    host.execute(OperationRequest::Transfer { to: own, amount: 300 }).await;
    let stored = || std::fs::read_to_string(data_dir.join("known-validators")).ok();
    until("it stores four validators", async || (stored()?.lines().count() == 4).then_some(()))
        .await;
    cluster.spread().await;

    cluster.kill(0).await;
    answer(&data_dir, &["transfer", &to, "1"]).await;
    terminate(process).await;
    // Without the addresses that it has dialled, only the validators' own remain.
    let _ = std::fs::remove_file(data_dir.join("known-peers"));
    let (_process, _) = light(&data_dir, &genesis, &place).await;
    answer(&data_dir, &["transfer", &to, "1"]).await;

    let moved = free_place();
    cluster.members[0].place.clone_from(&moved);
    cluster.restart(0).await;
    until("it stores the new address", async || stored()?.contains(&moved).then_some(())).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn light_node_serves_only_verified_data() {
    let cluster = Cluster::start(4).await;
    let first = &cluster.members[0];
    let directory = tempfile::tempdir().unwrap();
    let data_dir = directory.path().join("light");
    let genesis = first.data_dir.join("genesis");
    let peers = format!("{},{}", first.place, cluster.members[1].place);
    let (process, line) = light(&data_dir, &genesis, &peers).await;
    assert!(line.contains("a light node") && !line.contains("listening"), "{line}");

    let client = Client::new(&data_dir);
    let follows = async || {
        let (own, theirs) = (status(&client).await?, status(&first.client).await?);
        (own.light && own.height > 0 && own.height >= theirs.height).then_some(own)
    };
    let before = until("it follows", follows).await;
    let (mut lines, mut metrics) = (client.metrics().await.unwrap(), Vec::new());
    while let Some(line) = lines.next().await.unwrap() {
        metrics.push(String::from_utf8_lossy(&line).trim().to_owned());
    }
    let reports = |start: &str| metrics.iter().any(|line| line.starts_with(start));
    assert!(reports("bitcraps_role{role=\"light\"} 1"), "{metrics:?}");
    assert!(reports("# TYPE bitcraps_build info"), "{metrics:?}");
    assert!(!reports("bitcraps_dice_available"), "{metrics:?}");
    let after = {
        let to = first.address().await;
        cluster.members[1].pay(&to).await;
        cluster.spread().await;
        until("it goes on following", async || {
            follows().await.filter(|own| own.height > before.height)
        })
        .await
    };
    assert!(after.state_root != before.state_root);

    // The balances of a validator, of a new account, and of an unknown address.
    let to = answer(&data_dir, &["--json", "status"]).await;
    let own: StatusView = serde_json::from_str(&to).unwrap();
    assert_eq!(answer(&data_dir, &["balance"]).await.split(',').next(), Some("0 chips"));
    let pay = OperationRequest::Transfer { to: own.address.clone(), amount: 300 };
    first.execute(pay).await;
    cluster.spread().await;
    let words = answer(&data_dir, &["balance"]).await;
    assert!(words.starts_with("300 chips, proved at block "), "{words}");
    for member in &cluster.members {
        let address = member.address().await;
        let full = member.client.account(&address).await.unwrap();
        let proved = client.account(&address).await.unwrap();
        assert!(proved.proved_at.is_some(), "{proved:?}");
        assert_eq!((proved.balance, proved.exists), (full.balance, true), "of {CHIPS} at first");
    }

    // A table, and the receipt of a roll on it.
    let table = first.open_patient_table(20_000).await;
    first.execute(OperationRequest::Sit { table }).await;
    let (round, bet) = (1, "pass".into());
    first.execute(OperationRequest::Bet { table, round, bet, amount: 10 }).await;
    first.execute(OperationRequest::Roll { table, round }).await;
    let seen = until("the roll is settled", async || {
        client.table(table).await.ok().filter(|view| view.round > 1)
    })
    .await;
    assert_eq!(seen.history.len(), 1);
    let file = directory.path().join("receipt");
    let roll = format!("{table}:1");
    let out = file.to_str().unwrap();
    until("the receipt is there", async || {
        let arguments = ["receipt", &roll, "--anybody", "--out", out];
        run(&data_dir, &arguments).await.status.success().then_some(())
    })
    .await;
    answer(&data_dir, &["verify", out]).await;
    let address = first.address().await;
    let proved = client.seat(table, Some(&address)).await.unwrap();
    let full = first.client.seat(table, None).await.unwrap();
    assert!(full.last_roll.is_some());
    assert_eq!((proved.last_roll, proved.bets), (full.last_roll, full.bets));
    let shown = answer(&data_dir, &["table", "show", &table.to_string()]).await;
    assert!(shown.contains(&format!("{table} \"")), "{shown}");

    for (arguments, what) in
        [(&["invite"][..], "invite"), (&["store", "snapshot"], "make snapshots")]
    {
        let said = fails(&data_dir, arguments).await;
        let sentence = format!(
            "this is a light node: it follows headers and proofs, and cannot {what}; ask a full node"
        );
        assert!(said.contains(&sentence), "{arguments:?}: {said}");
    }
    // Of a journal there is what a new identity promises: that it has promised nothing.
    let journal = std::fs::read_dir(data_dir.join("journal")).unwrap();
    let bytes = journal.map(|file| file.unwrap().metadata().unwrap().len()).sum::<u64>();
    assert!(bytes < 256, "it keeps no blocks, yet has {bytes} bytes of a journal");

    // Its next life begins where this one ended, even while nobody is there to ask.
    let height = status(&client).await.unwrap().height;
    terminate(process).await;
    std::fs::remove_file(data_dir.join("known-peers")).unwrap();
    // It is written a second after the first link.
    let _ = std::fs::remove_file(data_dir.join("known-validators"));
    let (_again, _) = light(&data_dir, &genesis, "127.0.0.1:1").await;
    let kept = status(&client).await.unwrap();
    assert!(kept.height >= height, "{} after {height}", kept.height);
    assert_eq!(
        kept.waiting_for,
        "no full node is linked, so headers and proofs cannot be requested"
    );
    let said = in_time(fails(&data_dir, &["balance"])).await.unwrap();
    assert!(said.contains("this node is cut off") && !said.contains("--stale"), "{said}");

    // A validator's key votes.
    let validator = cluster.members[2].data_dir.clone();
    let mut cluster = cluster;
    cluster.kill(2).await;
    let said = fails(&validator, &["node", "--light"]).await;
    assert!(said.contains("a light node does not vote"), "{said}");
    cluster.agreement.holds();
}
