//! A game at its limit of 128 members.

use std::path::Path;

use bitcraps_api::OperationRequest;
use bitcraps_protocol::chain::game::MEMBERS;
use bitcraps_protocol::identity::{Address, Keypair, ProofOfWork};

use crate::cli::{fails, json, run, text};
use crate::cluster::free_place;
use crate::night::Terminal;

const ADVICE: &str = " game forget --absent";

fn address(seed: usize) -> Address {
    let peer = Keypair::from_seed([seed as u8; 32]).peer();
    Address { peer, proof: ProofOfWork::mine(peer, ProofOfWork::DEFAULT_BITS) }
}

async fn new_night(directory: &Path) -> Terminal {
    let flags =
        ["host", "--new-night", "--no-qr", "--listen", &free_place(), "--web", &free_place()];
    let host = Terminal::start(directory, "host", &flags);
    host.prints("Type help").await;
    host
}

async fn buy_in(host: &Terminal, seed: usize) {
    let grant = OperationRequest::Grant { player: address(seed).to_string(), amount: 7 };
    host.client.execute(grant, |_| {}).await.unwrap();
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn every_command_gives_the_advice_that_lets_a_newcomer_in() {
    let temporary = tempfile::tempdir().unwrap();
    let directory = temporary.path();
    // Eight members come only on the first night, and the others on the second.
    let (early, late) = (1..9, 9..MEMBERS);
    let mut host = new_night(directory).await;
    for seed in early.clone() {
        buy_in(&host, seed).await;
    }
    assert!(fails(&host.home, &["game", "forget", "--absent"]).await.contains("forget PLAYER"));
    assert!(!host.runs(&["status"]).await.contains("room"));
    host.process.kill().await.unwrap();
    let mut host = new_night(directory).await;
    for seed in late {
        buy_in(&host, seed).await;
    }
    assert!(host.prints("the game is full").await.ends_with(ADVICE));
    host.process.kill().await.unwrap();

    let mut host = new_night(directory).await;
    let link = host.link().await;
    host.prints("keep their chips").await;
    let offer = host.prints("To forget them").await;
    let printed = host.take_output();
    assert!(printed.contains(&format!("{ADVICE}\n")) && !printed.contains("places left"));
    let stranger = address(MEMBERS).to_string();
    for command in [
        &["game", "show"][..],
        &["status"],
        &["doctor"],
        &["invite", "--group"],
        &["game", "rebuy", &stranger],
    ] {
        let output = run(&host.home, command).await;
        let output = text(&output.stdout) + text(&output.stderr).as_str();
        let is_advice = |line: &str| line.contains("128 members") && line.ends_with(ADVICE);
        assert!(output.lines().any(is_advice), "{command:?}: {output}");
    }
    let mut ben = Terminal::join(directory, "ben", &link, &[]);
    assert!(ben.prints("128 members").await.contains("`game forget --absent`"));
    ben.process.kill().await.unwrap();
    let cleo = Terminal::join(directory, "cleo", &link, &["--json", "--light"]);
    cleo.prints(r#"{"game":{"at_member_limit":true,"state":"full"}}"#).await;

    let listed = json(&host.home, &["game", "forget", "--absent"]).await;
    let members = listed["members"].as_array().unwrap().iter();
    let mut keys: Vec<_> = members.map(|row| row["player"]["peer"].as_str().unwrap()).collect();
    let mut expected: Vec<_> = early.map(|seed| address(seed).peer.to_string()).collect();
    keys.sort_unstable();
    expected.sort_unstable();
    assert_eq!(keys, expected);
    assert_eq!(json(&host.home, &["game", "show"]).await["is_full"], true);

    host.types(offer.split_once("run: ").unwrap().1).await;
    host.types("link").await;
    host.prints("8 places left").await;
    let game = host.client.game(&host.key().await).await.unwrap();
    assert!(game.overall.players.iter().all(|row| !expected.contains(&row.player.peer)));
    assert_eq!((game.room(), game.is_full), (8, false));
    assert_eq!(host.client.account(&expected[0]).await.unwrap().balance, 7);
    Terminal::join(directory, "ben", &link, &[]).prints("you are in the game").await;
}
