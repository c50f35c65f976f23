//! A private network of real processes over loopback TCP, with a relay between its halves that was
//! not invited.

use std::path::{Path, PathBuf};

use bitcraps_api::ticket::Ticket;
use bitcraps_api::{RelayView, StatusView};
use bitcraps_host::api::{NewKeyRequest, NewKeyView};
use bitcraps_protocol::identity::ProofOfWork;
use bitcraps_protocol::wire::List;
use bitcraps_tokio::api_client::Client;
use tokio::process::Child;

use crate::cli::{BITCRAPS, answer, command, fails};
use crate::cluster::{Cluster, free_place, until};
use crate::process::spawn_ready;

/// Starts a process of the real program, and waits until it reports that it is ready.
async fn start(data_dir: &Path, arguments: &[&str]) -> Child {
    spawn_ready(command(data_dir, arguments)).await.0
}

async fn versions(cluster: &Cluster) -> Vec<u32> {
    let mut versions = Vec::new();
    for member in cluster.running() {
        versions.push(member.client.status().await.unwrap().private.unwrap().version);
    }
    versions
}

async fn plays(cluster: &Cluster) {
    let payee = cluster.members[0].address().await;
    for member in &cluster.members[1..] {
        member.pay(&payee).await;
    }
    cluster.level().await;
    cluster.agreement.holds();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn members_play_through_a_relay_and_change_the_key() {
    let programs = vec![PathBuf::from(BITCRAPS); 4];
    let middle = free_place();
    let flags = ["--exchange", "off", "--peers", &middle];
    // Neither half knows the addresses of the other.
    let cluster = Cluster::begun(&programs, |_| vec![], &flags, &["--private"]).await;
    let (first, last) = (&cluster.members[0], &cluster.members[3]);
    let ticket = answer(&first.data_dir, &["invite", "--relay"]).await;
    let home = cluster.home("relay");
    let relay = ["relay", &ticket, "--listen", &middle, "--exchange", "off"];
    let (mut relay, lines) = spawn_ready(command(&home, &relay)).await;
    assert!(lines.last().unwrap().contains(" on network "), "{lines:?}");
    cluster.has_dice().await;
    plays(&cluster).await;
    let carried = Client::new(&home).status().await.unwrap();
    assert!(matches!(
        carried,
        StatusView { relay: Some(RelayView { carried: 1.., in_the_clear: 0, .. }), height: 0, .. }
    ));
    for member in cluster.running() {
        // A new link counts as a stranger's until its peer has proved its membership.
        until("the relay is the only stranger", async || {
            let status = member.client.status().await.unwrap();
            (status.private.unwrap().strangers == 1).then_some(())
        })
        .await;
    }

    // A node without the key, or that is not admitted as a member, receives nothing.
    let ticket = answer(&first.data_dir, &["invite"]).await;
    let player = cluster.home("player");
    let player_flags = ["join", &ticket, "--exchange", "off", "--listen", "127.0.0.1:0"];
    assert!(fails(&player, &player_flags).await.contains("name a node with --peers"));
    let player_flags = [&player_flags[..], &["--peers", &first.place]].concat();
    let refused =
        fails(&cluster.home("nobody"), &["join", &invited_as_relay(&cluster).await]).await;
    assert!(refused.contains("does not hold its newest key"), "{refused}");
    let mut joined = start(&player, &player_flags).await;
    joined.kill().await.unwrap();

    // A ticket whose nodes cannot be reached still works through the relay.
    let hidden = Ticket { hints: List::default(), ..ticket.parse().unwrap() }.to_string();
    let flags = ["join", &hidden, "--peers", &middle, "--exchange", "off", "--listen", "off"];
    start(&cluster.home("remote"), &flags).await.kill().await.unwrap();

    let made = answer(&first.data_dir, &["network", "rotate"]).await;
    assert!(made.contains("approved by 1 of the 2 validators required"), "{made}");
    assert!(made.contains("\n  bitcraps network endorse "), "others have their own paths: {made}");
    let id = made.split_whitespace().last().unwrap();
    until("the others have heard of it", async || {
        let pending = last.client.status().await.unwrap().private.unwrap().pending;
        pending.iter().any(|it| it.id == id).then_some(())
    })
    .await;
    assert_eq!(versions(&cluster).await, [0; 4]);
    let endorsed = answer(&last.data_dir, &["network", "endorse", id]).await;
    assert_eq!(endorsed.trim(), "the new key is in use");
    until("everybody has the new key", async || (versions(&cluster).await == [1; 4]).then_some(()))
        .await;
    plays(&cluster).await;

    // A ticket from before is worth nothing any more.
    let late = fails(&cluster.home("late"), &["join", &ticket]).await;
    assert!(late.contains("does not hold its newest key"), "{late}");
    relay.kill().await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn the_member_list_is_traced_through_the_journal_and_shown() {
    let mut cluster = Cluster::begun(&[BITCRAPS.into()], |_| vec![], &[], &["--private"]).await;
    let host = cluster.members[0].data_dir.clone();
    let (mut addresses, mut players) = (Vec::new(), Vec::new());
    for home in ["cheat", "absent"].map(|name| cluster.home(name)) {
        let ticket = answer(&host, &["invite", "--chips", "9"]).await;
        players.push(start(&home, &["join", &ticket, "--listen", "127.0.0.1:0"]).await);
        addresses.push(Client::new(&home).status().await.unwrap().address);
    }
    let second_key = bitcraps_store::Identity::generate(ProofOfWork::DEFAULT_BITS).unwrap();
    answer(&cluster.home("cheat"), &["transfer", &second_key.address().to_string(), "1"]).await;
    drop(players);
    // After a start from a snapshot, the origins of accounts are only in the journal.
    cluster.members[0].client.make_snapshot().await.unwrap();
    answer(&host, &["invite", "--chips", "9"]).await;
    cluster.members[0].pay(&addresses[1]).await;
    cluster.kill(0).await;
    cluster.restart(0).await;
    let served = cluster.members[0].client.blocks(1).await.unwrap().blocks;
    assert_eq!(served[0].height, 1, "blocks before the first snapshot are still listed");

    let rotate = async |flags: &[&str]| {
        let json = answer(&host, &[&["--json", "network", "rotate"], flags].concat()).await;
        let view: NewKeyView = serde_json::from_str(&json).unwrap();
        [view.members, view.left_out].map(|keys| {
            let mut reasons: Vec<String> = keys.into_iter().map(|key| key.reason).collect();
            reasons.sort();
            reasons.join(" ")
        })
    };
    let expected = ["invited validator", "excluded linked ticket ticket ticket"];
    assert_eq!(rotate(&["--without", &addresses[0], "--dry-run"]).await, expected);
    let mut stale = NewKeyRequest::default();
    stale.digest = Some("00".repeat(32));
    let refusal = cluster.members[0].client.new_key(&stale).await.unwrap_err().to_string();
    assert!(refusal.contains("has changed"), "{refusal}");
    assert_eq!(versions(&cluster).await, [0]);
    assert_eq!(rotate(&["--without", &addresses[0]]).await, expected);
    let carried = ["listed validator", "excluded_earlier excluded_earlier ticket ticket ticket"];
    assert_eq!(rotate(&[]).await, carried);
    let members = async || cluster.members[0].client.condition().await.unwrap().members;
    assert_eq!(until("status shows the list", members).await.len(), 2);
}

async fn invited_as_relay(cluster: &Cluster) -> String {
    answer(&cluster.members[0].data_dir, &["invite", "--relay"]).await
}

#[tokio::test]
async fn a_relay_refuses_settings_that_it_would_ignore() {
    let directory = tempfile::tempdir().unwrap();
    let home = directory.path();
    for (setting, name) in [
        ("[[plugin]]\nname = 'a'\nrun = ['true']", "plugins"),
        ("web = '127.0.0.1:7713'", "`web`"),
        (&format!("backup = '{}'", home.display()), "`backup`"),
        ("backup_every = '5m'", "`backup_every`"),
    ] {
        std::fs::write(home.join("bitcraps.toml"), setting).unwrap();
        let output = command(home, &["relay", "ticket"]).output().await.unwrap();
        let said = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{said}");
        assert!(said.contains(&format!("a relay cannot use {name};")), "{said}");
    }
}
