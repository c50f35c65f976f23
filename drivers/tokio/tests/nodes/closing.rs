//! A table that is closed in the middle of a hand: every chip is reported, and the hand replays.

use bitcraps_api::OperationRequest;
use bitcraps_host::api::{BANKROLL, HistoryQuery};
use bitcraps_protocol::craps::Rules;
use serde_json::Value;

use crate::api::Node;
use crate::cli::{answer, fails};
use crate::cluster::until;

const CHIPS: u64 = 1_000_000;

#[tokio::test]
async fn table_closed_behind_a_point_accounts_for_every_chip() {
    let node = Node::start().await;
    let (client, home) = (&node.client, &node.data_dir);
    let table = node.open_table_with(Some(Box::new(Rules::default()))).await;
    until("the table is hosted", async || client.table(table).await.unwrap().hosting).await;
    node.execute(OperationRequest::Sit { table }).await;
    let bet = async |bet: &str, amount| {
        let round = client.table(table).await.unwrap().round;
        node.execute(OperationRequest::Bet { table, round, bet: bet.into(), amount }).await;
        round
    };
    while client.table(table).await.unwrap().point.is_none() {
        bet("dont_pass", 5).await;
        let round = bet("pass", 10).await;
        node.execute(OperationRequest::Roll { table, round }).await;
    }
    bet("odds:dont_pass", 30).await;
    bet("hard:8", 2).await;

    let drawable = client.table(table).await.unwrap().hosting.unwrap().drawable;
    let refused = fails(home, &["table", "draw", "1", &(drawable + 1).to_string()]).await;
    assert!(refused.contains("the odds that players may still take"), "{refused}");

    let closed = answer(home, &["table", "close", "1", "--json"]).await;
    let bank = serde_json::from_str::<Value>(&closed).unwrap()["bank"].as_u64().unwrap();
    assert_eq!(client.tables().await.unwrap(), []);
    let events = client.activity(0).await.unwrap().events;
    let mut events: Vec<_> = events.iter().map(|it| (&*it.kind, it.chips)).collect();
    events[2..4].sort_unstable();
    let returned = [("returned", Some(2)), ("returned", Some(30))];
    let ending = [("closing", None), ("unseated", None)];
    assert_eq!(events, [&ending[..], &returned, &[("closed", Some(bank))]].concat());

    // The owner was the only player, and so has all chips again.
    let query = HistoryQuery { table: Some(table), last: Some(10_000), ..Default::default() };
    let history = client.history(&query).await.unwrap();
    assert_eq!((history.account.balance, history.account.change), (CHIPS, 0));
    assert_eq!(history.bank.unwrap().balance, 0);
    let [session] = &history.account.sessions[..] else { panic!("one session") };
    let won = 10_000 - i128::from(bank);
    assert_eq!((session.net, session.ended_ms.is_some()), (won, true));

    let file = home.join("hand.json");
    std::fs::write(&file, answer(home, &["hand", "export", "1"]).await).unwrap();
    let played = answer(home, &["hand", "play", file.to_str().unwrap()]).await;
    let last: Value = serde_json::from_str(played.lines().last().unwrap()).unwrap();
    let player = &last["players"][&history.player];
    let bankroll = i128::from(player["bankroll"].as_u64().unwrap());
    assert_eq!(bankroll - i128::from(BANKROLL.0), won, "{played}");
    assert_eq!(player["up"], serde_json::json!({}));

    // The roll that closed the table can still be proved.
    let round = history.account.entries.iter().rev().find_map(|entry| entry.round).unwrap();
    client.receipt(table, round, None).await.unwrap();
}
