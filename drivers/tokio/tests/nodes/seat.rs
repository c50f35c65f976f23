//! The messages that a player gets at a table, and bets that directly follow a roll.

use bitcraps_api::{OperationRequest, PlayerView};
use serde_json::{Value, json};

use crate::api::Node;
use crate::cli::{answer, command};
use crate::http::{JSON, request, unix};

/// Rolls in a row, each followed by a bet at once.
const ROLLS: usize = 60;

/// The shooter needs a line bet on the come-out; with a point, any bet will do.
fn next_bet(point: &Value) -> &'static str {
    if point.is_null() { "pass" } else { "field" }
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn every_bet_right_after_a_roll_is_taken_by_command() {
    let node = Node::start().await;
    node.open_table().await;
    answer(&node.data_dir, &["sit", "1"]).await;
    let mut bet = "pass";
    let rolls = crate::sampling::choose(ROLLS / 4, ROLLS);
    for _ in 0..rolls {
        answer(&node.data_dir, &["bet", "1", bet, "5"]).await;
        let rolled: Value =
            serde_json::from_str(&answer(&node.data_dir, &["roll", "1", "--json"]).await).unwrap();
        bet = next_bet(&rolled["roll"]["point"]);
    }
    let account = node.client.seat(1, None).await.unwrap();
    assert_eq!(account.round, rolls as u64 + 1);
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn every_bet_right_after_a_roll_is_taken_over_http() {
    let node = Node::start().await;
    let table = node.open_table().await;
    node.execute(OperationRequest::Sit { table }).await;
    let socket = node.socket();
    let execute = async |operation: Value| {
        let body = json!({"operation": operation, "wait": true}).to_string();
        unix(&socket, &request("POST /v1/transactions", JSON, &body)).await
    };
    let mut bet = "pass";
    for round in 1..=ROLLS {
        let operation =
            json!({"type": "bet", "table": table, "round": round, "bet": bet, "amount": 5});
        let (status, taken) = execute(operation).await;
        assert_eq!((status, &taken["state"]), (200, &"final".into()), "{taken}");
        assert_eq!(taken.get("roll"), None, "{taken}");
        let (status, rolled) =
            execute(json!({"type": "roll", "table": table, "round": round})).await;
        assert_eq!((status, &rolled["state"]), (200, &"final".into()), "{rolled}");
        assert_eq!(rolled["dice"], rolled["roll"]["dice"], "{rolled}");
        bet = next_bet(&rolled["roll"]["point"]);
    }
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn roll_output_and_seat_show_the_same_winnings() {
    let node = Node::start().await;
    let table = node.open_table().await;
    answer(&node.data_dir, &["sit", "1"]).await;
    let before = node.client.seat(table, None).await.unwrap();
    assert_eq!((before.seated, before.on_table, before.last_roll), (true, 0, None));
    assert!(before.choices.iter().any(|choice| choice.bet.to_string() == "pass"));
    assert!(before.closed.iter().any(|closed| closed.bets.contains(&"come".to_owned())));

    let told = answer(&node.data_dir, &["bet", "1", "pass", "10"]).await;
    assert!(told.starts_with("10 more on pass, final in block "), "{told}");
    assert!(told.contains(". You have 10 on the table and 989,990 off it. "), "{told}");
    let told: Value =
        serde_json::from_str(&answer(&node.data_dir, &["bet", "1", "any7", "1", "--json"]).await)
            .unwrap();
    assert_eq!((&told["state"], &told["balance"]), (&"final".into(), &989_989.into()), "{told}");

    let told = answer(&node.data_dir, &["roll", "1"]).await;
    let seat: PlayerView = node.client.seat(table, None).await.unwrap();
    let last = seat.last_roll.unwrap();
    assert_eq!(i64::try_from(seat.balance + seat.on_table).unwrap(), 990_000 + last.net);
    let verb = if last.net < 0 { "You lose" } else { "You win" };
    assert!(told.contains(&format!("{verb} {}", last.net.abs())), "{told}");
    assert!(told.contains(&format!("Balance {},{:03}", seat.balance / 1000, seat.balance % 1000)));

    let shown = answer(&node.data_dir, &["table", "show", "1"]).await;
    assert!(shown.lines().count() < 24, "{shown}");
    // A command to be copied is not broken, and here it names a data directory.
    let own = shown.lines().filter(|line| !line.contains("--data-dir"));
    assert!(own.into_iter().all(|line| line.chars().count() <= 80), "{shown}");
    assert!(answer(&node.data_dir, &["table", "odds", "1"]).await.contains("1.414 %  7/495"));
}

#[tokio::test]
async fn table_watch_streams_rolls_and_chat() {
    use tokio::io::{AsyncBufReadExt as _, BufReader};
    let node = Node::start().await;
    node.open_table().await;
    answer(&node.data_dir, &["sit", "1"]).await;
    let mut command = command(&node.data_dir, &["table", "watch", "1"]);
    let mut watching = command.stdout(std::process::Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(watching.stdout.take().unwrap()).lines();
    let mut until = async |part: &str| loop {
        let line = lines.next_line().await.unwrap().unwrap();
        if line.contains(part) {
            return line;
        }
    };
    until("table").await;
    until("and").await;
    answer(&node.data_dir, &["bet", "1", "pass", "10"]).await;
    assert_eq!(until("you:").await, "you: pass 10");
    answer(&node.data_dir, &["chat", "1", "come on, seven"]).await;
    assert_eq!(until("seven").await, "you: come on, seven");
    let told = answer(&node.data_dir, &["roll", "1"]).await;
    let line = until("roll 1: ").await;
    assert!(told.starts_with(line.trim_start_matches("roll 1: ")), "{told}");
}
