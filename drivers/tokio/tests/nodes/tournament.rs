//! A tournament with real processes. Its score and the host's decisions have unit tests.

use bitcraps_api::{GameView, OperationRequest};
use bitcraps_host::api::night_records;
use bitcraps_store::data_dir::DataDir;
use serde_json::{Value, json};

use crate::cli::{answer, fails};
use crate::cluster::{free_place, until};
use crate::contest::{arguments, game_when, start};
use crate::night::Terminal;

/// Bets `stake` on the pass line, and rolls until that is decided.
pub(crate) async fn play_come_out(player: &Terminal, stake: u64) {
    let table = 1;
    let round = player.client.table(table).await.unwrap().round;
    let bet = OperationRequest::Bet { table, round, bet: "pass".into(), amount: stake };
    player.client.execute(bet, |_| {}).await.unwrap();
    until("the line bet is decided", async || {
        let Ok(now) = player.client.table(table).await else { return Some(()) };
        if now.round > round && now.point.is_none() {
            return Some(());
        }
        let roll = OperationRequest::Roll { table, round: now.round };
        drop(player.client.execute(roll, |_| {}).await);
        None
    })
    .await;
}

/// Returns each scored player's name, place, missed stakes, and score apart from the net result.
fn scored(standings: &Value) -> Vec<Value> {
    let rows = standings["players"].as_array().unwrap().iter().filter_map(|row| {
        let rest = row["score"].as_i64()? - row["net"].as_i64()?;
        Some(json!([row["player"]["called"], row["place"], row["missed"], rest]))
    });
    let mut rows: Vec<_> = rows.collect();
    rows.sort_by_key(Value::to_string);
    rows
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn skip_and_remove_leave_a_stake_up_and_forget_changes_no_final_result() {
    let temporary = tempfile::tempdir().unwrap();
    let directory = temporary.path();
    let host = start(directory, &arguments(directory, 600_000, &free_place(), "--tournament=1"));
    let (link, own) = (host.link().await, host.key().await);
    let [anna, ben] =
        ["anna", "ben"].map(|name| Terminal::join(directory, name, &link, &["--light"]));
    // Anna sits down first, and so gets the dice.
    for guest in [&anna, &ben] {
        guest.prints("your name is").await;
        guest.runs(&["sit", "1"]).await;
    }
    host.runs(&["game", "start"]).await;
    for guest in [&anna, &ben] {
        guest.catches_up_with(&host).await;
        guest.runs(&["bet", "pass", "10"]).await;
    }
    assert!(host.runs(&["game", "skip"]).await.contains("has the stake up"));
    let removal = OperationRequest::Remove { table: 1, player: ben.key().await };
    assert!(host.client.execute(removal, |_| {}).await.is_err());
    host.runs(&["game", "remove", "ben"]).await;
    assert_eq!(host.client.table(1).await.unwrap().bets.len(), 2);
    ben.runs(&["ready"]).await;
    anna.runs(&["roll"]).await;
    let game = game_when(&host, &own, |game| !game.removed.is_empty()).await;
    assert!(game.tournament().unwrap().scores.values().all(|score| score.missed == 0));

    host.runs(&["table", "close", "1"]).await;
    let is_final = |game: &GameView| game.score_check.as_ref().is_some_and(|own| own.is_final);
    let places = |game: GameView| {
        Vec::from_iter(
            game.tonight.shown().map(|row| (row.player.key(), row.place, row.score, row.net)),
        )
    };
    let before = places(game_when(&host, &own, is_final).await);
    host.runs(&["game", "forget", "anna"]).await;
    for node in [&host, &ben] {
        let game = game_when(node, &own, |game| is_final(game) && game.overall.players.len() == 2);
        assert_eq!(places(game.await), before);
    }
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn tournament_skips_an_offline_shooter_and_keeps_its_scores_through_a_crash() {
    let temporary = tempfile::tempdir().unwrap();
    let directory = temporary.path();
    let arguments = arguments(directory, 600_000, &free_place(), "--tournament=1");
    let mut host = start(directory, &arguments);
    let (link, own) = (host.link().await, host.key().await);
    let names = ["gone", "anna", "idle"];
    let [mut gone, anna, mut idle] =
        names.map(|name| Terminal::join(directory, name, &link, &["--light"]));
    for guest in [&gone, &anna, &idle] {
        guest.prints("your name is").await;
        guest.runs(&["sit", "1"]).await;
    }
    gone.process.kill().await.unwrap();
    let is_one_offline =
        |game: &GameView| game.plan.as_ref().is_some_and(|it| it.offline.len() == 1);
    game_when(&anna, &own, |game| is_one_offline(game) && game.is_in_lobby()).await;
    assert!(fails(&host.home, &["game", "goal", "5"]).await.contains("three rounds"));
    host.runs(&["game", "start"]).await;
    anna.catches_up_with(&host).await;
    play_come_out(&anna, 10).await;
    idle.process.kill().await.unwrap();
    until("only Anna is seated", async || {
        (host.client.table(1).await.ok()?.seats.len() == 1).then_some(())
    })
    .await;

    host.process.kill().await.unwrap();
    let mut host = start(directory, &arguments);
    host.link().await;
    game_when(&anna, &own, |game| game.removed.is_empty()).await;
    play_come_out(&anna, 20).await;
    play_come_out(&anna, 50).await;
    // The guest who left before the start has not entered.
    let expected = [json!(["anna", 1, 5, 495]), json!(["idle", null, 85, 415])];
    // The table closes a moment before the record with its last roll arrives.
    let is_final = |game: &GameView| game.score_check.as_ref().is_some_and(|own| own.is_final);
    for node in [&host, &anna] {
        let game = game_when(node, &own, is_final).await;
        assert_eq!(scored(&json!(game.tonight)), expected);
    }

    host.runs(&["game", "again"]).await;
    let next = game_when(&host, &own, GameView::is_in_lobby).await;
    assert_eq!(next.tournament().map(|it| (it.played, it.scores.len())), Some((0, 0)));
    host.types("quit").await;
    assert!(host.process.wait().await.unwrap().success());
    let stored = answer(&host.home, &["--json", "standings", "--night", "1"]).await;
    let stored: Value = serde_json::from_str(&stored).unwrap();
    assert_eq!(scored(&stored["tonight"]), expected);
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn only_the_host_lets_one_guest_of_three_play_on() {
    let temporary = tempfile::tempdir().unwrap();
    let directory = temporary.path();
    let host = start(directory, &arguments(directory, 600_000, &free_place(), "--tournament"));
    let (link, own) = (host.link().await, host.key().await);
    let [anna, mut ben, mut cleo] =
        ["anna", "ben", "cleo"].map(|name| Terminal::join(directory, name, &link, &["--light"]));
    for guest in [&anna, &ben, &cleo] {
        guest.prints("your name is").await;
        guest.runs(&["sit", "1"]).await;
    }
    host.runs(&["game", "start"]).await;
    for guest in [&ben, &cleo] {
        guest.catches_up_with(&host).await;
        guest.runs(&["bet", "pass", "10"]).await;
        guest.runs(&["ready"]).await;
    }
    anna.catches_up_with(&host).await;
    anna.runs(&["bet", "pass", "10"]).await;
    anna.runs(&["roll"]).await;
    for guest in [&mut ben, &mut cleo] {
        guest.process.kill().await.unwrap();
    }
    host.prints("play rests: over half of the players are offline").await;
    let knows_of_rest = |game: &GameView| {
        let has_hold = game.plan.as_ref().is_some_and(|plan| plan.hold.is_some());
        game.paused && has_hold && game.score_check.is_some()
    };
    game_when(&anna, &own, knows_of_rest).await;
    assert!(fails(&anna.home, &["break", "--end"]).await.contains("when the host resumes"));
    host.runs(&["game", "resume"]).await;
    host.prints("over half of the players are offline, and miss their stakes").await;
    until("only Anna is left", async || {
        let seats = host.client.table(1).await.ok()?.seats;
        (seats.iter().filter(|seat| !seat.leaving).count() == 1).then_some(())
    })
    .await;
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn restored_host_takes_its_record_back_from_a_guest_and_is_not_accused() {
    for has_backup in [true, false] {
        let temporary = tempfile::tempdir().unwrap();
        let directory = temporary.path();
        let arguments = arguments(directory, 600_000, &free_place(), "--tournament=1");
        let mut host = start(directory, &arguments);
        let (link, own) = (host.link().await, host.key().await);
        let [anna, mut ben] =
            ["anna", "ben"].map(|name| Terminal::join(directory, name, &link, &["--light"]));
        for guest in [&anna, &ben] {
            guest.prints("your name is").await;
            guest.runs(&["sit", "1"]).await;
        }
        let (nights, records) = (host.home.join("nights"), host.home.join("night-records"));
        let backup = std::fs::read(&nights).unwrap();
        host.runs(&["game", "start"]).await;
        ben.catches_up_with(&host).await;
        ben.runs(&["bet", "pass", "10"]).await;
        ben.runs(&["ready"]).await;
        ben.process.kill().await.unwrap();
        anna.catches_up_with(&host).await;
        play_come_out(&anna, 10).await;
        let scores =
            |game: &GameView| game.tournament().map(|own| (own.played, own.scores.clone()));
        let has_played = |game: &GameView| scores(game).is_some_and(|(played, _)| played == 1);
        let before = scores(&game_when(&host, &own, has_played).await);
        assert!(before.iter().flat_map(|(_, all)| all.values()).all(|score| score.missed == 0));
        let round = host.client.table(1).await.unwrap().round;
        until("Anna has the latest record", async || {
            let stored = night_records::load(&DataDir::new(&anna.home)).unwrap().pop()?;
            (stored.dossier.latest().next_roll == round).then_some(())
        })
        .await;

        host.process.kill().await.unwrap();
        std::fs::remove_file(&records).unwrap();
        std::fs::remove_file(&nights).unwrap();
        if has_backup {
            std::fs::write(&nights, backup).unwrap();
        }
        let host = start(directory, &arguments);
        host.link().await;
        game_when(&host, &own, |game| scores(game) == before).await;
        host.runs(&["game", "start"]).await;
        anna.catches_up_with(&host).await;
        play_come_out(&anna, 25).await;
        play_come_out(&anna, 50).await;
        let is_final = |game: &GameView| game.score_check.as_ref().is_some_and(|own| own.is_final);
        let (seen, signed) =
            (game_when(&anna, &own, is_final).await, game_when(&host, &own, is_final).await);
        assert_eq!(scores(&seen), scores(&signed));
        let check = seen.score_check.unwrap();
        assert_eq!((check.alarms, check.claims), (vec![], vec![]));
    }
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn plain_node_returns_no_stake_and_the_next_night_drops_no_roll() {
    let temporary = tempfile::tempdir().unwrap();
    let directory = temporary.path();
    let arguments = arguments(directory, 600_000, &free_place(), "--tournament=1");
    let place = arguments.iter().skip_while(|word| *word != "--listen").nth(1).unwrap();
    let mut host = start(directory, &arguments);
    let (link, own) = (host.link().await, host.key().await);
    let anna = Terminal::join(directory, "anna", &link, &[]);
    anna.prints("your name is").await;
    anna.runs(&["sit", "1"]).await;
    host.runs(&["game", "start"]).await;
    anna.catches_up_with(&host).await;
    play_come_out(&anna, 10).await;
    game_when(&anna, &own, |game| game.tournament().is_some_and(|own| own.played == 1)).await;
    host.types("quit").await;
    assert!(host.process.wait().await.unwrap().success());

    let mut node = Terminal::start(directory, "hanna", &["node", "--listen", place]);
    game_when(&node, &own, |game| game.tournament().is_some()).await;
    // The host stores its records a second after it signs them. Anna supplies a later one.
    until("the node has the record of the first come-out", async || {
        let stored = night_records::load(&DataDir::new(&node.home)).unwrap();
        stored.iter().any(|night| night.dossier.latest().played == 1).then_some(())
    })
    .await;
    until("Anna bets", async || {
        let round = anna.client.table(1).await.ok()?.round;
        let bet = OperationRequest::Bet { table: 1, round, bet: "pass".into(), amount: 5 };
        anna.client.execute(bet, |_| {}).await.ok()
    })
    .await;
    let removal = OperationRequest::Remove { table: 1, player: anna.key().await };
    let refusal = node.client.execute(removal, |_| {}).await.unwrap_err();
    assert!(refusal.to_string().contains("return the player's stake"), "{refusal}");
    play_come_out(&anna, 20).await;
    play_come_out(&anna, 50).await;
    node.process.kill().await.unwrap();

    let host = start(directory, &[arguments.clone(), vec!["--new-night".into()]].concat());
    host.link().await;
    until("Anna has checked all three come-outs", async || {
        let mut stored = night_records::load(&DataDir::new(&anna.home)).unwrap().into_iter();
        let report = stored.find(|night| night.dossier.latest().number == 1)?.report?;
        let is_whole = report.tournament.played == 3 && report.check.claims.is_empty();
        (is_whole && report.check.is_final).then_some(())
    })
    .await;
}
