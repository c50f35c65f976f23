//! A tournament's table and link, with real processes. Its scores have unit tests.

use bitcraps_api::GameView;
use bitcraps_host::api::NightRequest;

use crate::cli::fails;
use crate::cluster::free_place;
use crate::contest::{arguments, game_when, start};
use crate::night::Terminal;
use crate::tournament::play_come_out;

fn needs_approval(game: &GameView) -> bool {
    game.invitation.as_ref().unwrap().needs_approval
}

/// Returns the night's number, whether it is a fair tournament, and whether the whole buy-in can be
/// bet on the line.
async fn night(host: &Terminal) -> (u32, Option<bool>, bool) {
    let game = host.client.game(&host.key().await).await.unwrap();
    let maximum = host.client.table(game.table).await.unwrap().rules.limits.line.max.0;
    (game.night, game.tournament().map(|own| own.is_fair), maximum >= 500)
}

async fn quit(mut host: Terminal) {
    host.types("quit").await;
    assert!(host.process.wait().await.unwrap().success());
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn bets_are_limited_and_new_keys_need_approval_until_the_close() {
    let temporary = tempfile::tempdir().unwrap();
    let directory = temporary.path();
    let host = start(directory, &arguments(directory, 600_000, &free_place(), "--tournament=1"));
    let (link, own) = (host.link().await, host.key().await);
    let anna = Terminal::join(directory, "anna", &link, &["--light"]);
    anna.prints("your name is").await;
    anna.runs(&["sit", "1"]).await;
    let refusal = fails(&host.home, &["invite", "--group", "--chips", "900"]).await;
    assert!(refusal.contains("everybody starts with 500"), "{refusal}");
    host.runs(&["game", "start"]).await;
    let stakes = game_when(&host, &own, needs_approval).await.tournament().unwrap().stakes;
    anna.catches_up_with(&host).await;
    assert!(fails(&anna.home, &["bet", "pass", "500"]).await.contains("maximum"));

    let _second = Terminal::join(directory, "second", &link, &["--light"]);
    let waiting = game_when(&host, &own, |game| !game.waiting.is_empty()).await.waiting;
    host.runs(&["game", "admit", &waiting[0].peer]).await;
    for stake in stakes {
        play_come_out(&anna, stake).await;
    }
    game_when(&host, &own, |game| game.round.is_none() && !needs_approval(game)).await;
    host.runs(&["game", "again"]).await;
    assert_eq!(night(&host).await, (2, Some(true), false));
    assert!(!needs_approval(&host.client.game(&own).await.unwrap()));
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn limits_come_and_go_with_the_choice_of_terms() {
    let temporary = tempfile::tempdir().unwrap();
    let directory = temporary.path();
    let run = async |options: &str| {
        let host = start(directory, &arguments(directory, 600_000, &free_place(), options));
        host.prints("Type help").await;
        host
    };
    let host = run("").await;
    assert_eq!(night(&host).await, (1, None, true));
    host.client.change_night(NightRequest::SetTournament { come_outs: Some(2) }).await.unwrap();
    assert_eq!(night(&host).await, (2, Some(true), false));
    host.client.change_night(NightRequest::SetTournament { come_outs: None }).await.unwrap();
    assert_eq!(night(&host).await, (3, None, true));
    quit(host).await;

    for (options, expected) in [
        ("--tournament", (4, Some(true), false)),
        ("--tournament 3", (4, Some(true), false)),
        ("--new-night", (5, None, true)),
    ] {
        let host = run(options).await;
        assert_eq!(night(&host).await, expected, "{options}");
        quit(host).await;
    }
}
