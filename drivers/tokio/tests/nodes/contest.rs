//! A night with a goal, breaks and a rematch, with real processes. The decisions themselves are
//! tested without a node, in `src/cli/night/director`.

use std::net::SocketAddr;
use std::path::Path;

use bitcraps_api::{GameView, OperationRequest};
use bitcraps_host::api::night_records;
use bitcraps_protocol::night::{BREAK, HoldKind, NightView};
use bitcraps_store::data_dir::DataDir;
use serde_json::{Value, json};
use tokio::net::TcpStream;

use crate::cli::{answer, fails};
use crate::cluster::{free_place, until};
use crate::http;
use crate::night::{Terminal, chips, roll};
use crate::web::Browser;

/// Returns the arguments of a host at whose table the shooter has `shooter_ms`.
pub(crate) fn arguments(directory: &Path, shooter_ms: u64, web: &str, extra: &str) -> Vec<String> {
    let rules = directory.join("quick.json");
    std::fs::write(&rules, json!({"window_ms": 0, "shooter_ms": shooter_ms}).to_string()).unwrap();
    let listen = free_place();
    let words =
        format!("host --as hanna --buy-in 500 --no-qr --listen {listen} --web {web} {extra}");
    words.split_whitespace().chain(["--rules", rules.to_str().unwrap()]).map(Into::into).collect()
}

pub(crate) fn start(directory: &Path, arguments: &[String]) -> Terminal {
    Terminal::start(directory, "hanna", &arguments.iter().map(String::as_str).collect::<Vec<_>>())
}

/// Waits until the game of `host`, as `node` knows it, satisfies `condition`.
pub(crate) async fn game_when(
    node: &Terminal,
    host: &str,
    condition: impl Fn(&GameView) -> bool,
) -> GameView {
    until("the game changes", async || node.client.game(host).await.ok().filter(&condition)).await
}

fn hold(game: &GameView) -> Option<HoldKind> {
    Some(game.plan.as_ref()?.hold.as_ref().filter(|_| game.paused)?.kind)
}

/// Makes a page's request.
async fn post(web: SocketAddr, path: &str, secret: &str, body: Value) -> Value {
    let headers = format!(
        "Origin: http://localhost\r\nContent-Type: application/json\r\nAuthorization: Bearer \
         {secret}\r\n"
    );
    let request = http::request(&format!("POST {path}"), &headers, &body.to_string());
    let (status, body) = http::exchange(TcpStream::connect(web).await.unwrap(), &request).await;
    assert_eq!(status, 200, "{body}");
    body
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn goal_and_break_survive_a_restart_and_the_closed_night_is_played_again() {
    let temporary = tempfile::tempdir().unwrap();
    let directory = temporary.path();
    let arguments = arguments(directory, 600_000, &free_place(), "--rolls 4 --rebuys 0");
    let mut host = start(directory, &arguments);
    let link = host.link().await;
    let own = host.key().await;
    let anna = Terminal::join(directory, "anna", &link, &["--light"]);
    anna.prints("your name is").await;
    anna.runs(&["sit", "1"]).await;
    game_when(&anna, &own, |game| game.plan.is_some()).await;
    assert!(fails(&anna.home, &["rebuy"]).await.contains("all re-buys"));
    let request = OperationRequest::RequestRebuy { host: own.clone() };
    anna.client.execute(request, |_| {}).await.unwrap();
    game_when(&host, &own, |game| game.rebuys.is_empty()).await;
    assert!(roll(1, &[&anna]).await);
    assert!(fails(&host.home, &["game", "again"]).await.contains("still open"));

    anna.runs(&["break"]).await;
    host.prints("anna has called a break").await;
    game_when(&anna, &own, |game| hold(game) == Some(HoldKind::Break)).await;
    let shown = anna.runs(&["game", "show"]).await;
    assert!(shown.contains("a break; 3 of 4 rolls left; 0 re-buys each"), "{shown}");
    host.types("quit").await;
    host.prints("Tonight (night 1)").await;
    assert!(host.process.wait().await.unwrap().success());
    until("anna hears of the stop", async || {
        let stored = night_records::load(&DataDir::new(&anna.home)).unwrap().pop()?;
        stored.dossier.view(None).plan.stopped_ms
    })
    .await;

    let mut host = start(directory, &arguments);
    host.link().await;
    let status = host.runs(&["status"]).await;
    assert!(status.contains("anna has called a break; 3 of 4 rolls left"), "{status}");
    game_when(&anna, &own, |game| game.paused).await;
    anna.runs(&["break", "--end"]).await;
    while roll(1, &[&anna]).await {}
    host.prints("the table has closed").await;
    until("the fourth roll has a receipt", async || host.client.receipt(1, 4, None).await.ok())
        .await;
    let tonight = async |host: &Terminal, arguments: &[&str]| {
        let report = host.runs(&[&["--json", "standings"], arguments].concat()).await;
        let report: Value = serde_json::from_str(&report).unwrap();
        let row = |row: &Value| json!([row["player"]["called"], row["place"], row["bought_in"]]);
        let mut rows =
            Vec::from_iter(report["tonight"]["players"].as_array().unwrap().iter().map(row));
        rows.sort_by_key(Value::to_string);
        rows
    };
    let closed = [json!(["anna", 1, 500]), json!(["hanna", null, 0])];
    let late = Terminal::join(directory, "late", &link, &["--light"]);
    late.prints("your name is").await;
    assert_eq!(tonight(&host, &[]).await, closed);

    host.types("goal 9").await;
    host.types("again").await;
    host.prints("night 2 has begun at table 2").await;
    assert!(host.runs(&["game", "show"]).await.contains("9 of 9 rolls left; 0 re-buys each"));
    assert_eq!(tonight(&host, &["--night", "1"]).await, closed);

    host.types("quit").await;
    assert!(host.process.wait().await.unwrap().success());
    let nights = host.home.join("nights");
    let stored = std::fs::read_to_string(&nights).unwrap();
    std::fs::remove_file(&nights).unwrap();
    std::fs::remove_dir_all(host.home.join("journal")).unwrap();
    answer(&host.home, &["game", "restore"]).await;
    assert_eq!(std::fs::read_to_string(&nights).unwrap(), stored, "a restore keeps the goal");
}

/// The last night's table could reach its time limit while the lobby forbids bets.
#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn new_night_reuses_the_open_table_only_without_a_lobby() {
    let temporary = tempfile::tempdir().unwrap();
    let directory = temporary.path();
    for (options, table) in [("", 1), ("--new-night", 1), ("--new-night --lobby", 2)] {
        let mut host = start(directory, &arguments(directory, 600_000, &free_place(), options));
        host.link().await;
        let game = host.client.game(&host.key().await).await.unwrap();
        assert_eq!((game.table, game.paused), (table, table == 2), "{options}");
        host.process.kill().await.unwrap();
    }
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn night_with_a_lobby_a_late_second_key_and_a_rematch_with_equal_chips() {
    let temporary = tempfile::tempdir().unwrap();
    let directory = temporary.path();
    let web = free_place();
    let arguments = arguments(directory, 600_000, &web, "--rolls 1 --rebuys 0 --lobby");
    let mut host = start(directory, &arguments);
    let link = host.link().await;
    host.prints("Win the most chips in one shooter's turn. No extra chips if you run out.").await;
    let own = host.key().await;
    let anna = Terminal::join(directory, "anna", &link, &["--light"]);
    anna.prints("your name is").await;
    anna.runs(&["sit", "1"]).await;
    host.prints("in the lobby: anna so far").await;
    fails(&anna.home, &["bet", "1", "pass", "5"]).await;
    game_when(&anna, &own, GameView::is_in_lobby).await;
    assert!(fails(&anna.home, &["break", "--end"]).await.contains("in the lobby"));
    host.types("start").await;
    host.prints("night 1 has begun").await;
    anna.catches_up_with(&host).await;
    assert!(roll(1, &[&anna]).await);
    host.prints("this is the last hand").await;

    let second = Terminal::join(directory, "second", &link, &[]);
    second.prints("your name is").await;
    second.runs(&["sit", "1"]).await;
    second.runs(&["bet", "1", "field", "1"]).await;
    second.runs(&["transfer", "anna", "400"]).await;
    host.prints("anna has received 400 chips tonight, from second").await;
    let is_marked = |game: &GameView| {
        let rows = game.tonight.players.iter().filter(|row| row.player != game.host);
        let mut rows = Vec::from_iter(rows.map(|it| (&*it.player.called, it.place, it.received)));
        rows.sort_unstable();
        rows == [("anna", Some(1), 400), ("second", None, 0)]
    };
    for node in [&host, &anna, &second] {
        game_when(node, &own, is_marked).await;
    }
    while roll(1, &[&second, &anna]).await {}
    host.prints("the table has closed").await;
    let closed = game_when(&host, &own, is_marked).await;
    let csv = ["standings", "--night", "1", "--csv"];
    let figures = host.runs(&csv).await;
    assert!(
        figures.lines().any(|it| it.contains(",1,anna,") && it.ends_with(",400,,")),
        "{figures}"
    );
    second.catches_up_with(&host).await;
    assert_eq!(second.runs(&csv).await, figures);

    let stacks = |game: &GameView| Vec::from_iter(chips(game).into_iter().map(|row| row.2));
    let level = stacks(&closed).into_iter().fold(500, u64::max);
    host.runs(&["game", "again", "--equal-chips"]).await;
    let figures = host.runs(&csv).await;
    assert!(figures.contains(",400,,\n"), "{figures}");
    host.process.kill().await.unwrap();
    assert_eq!(host.runs(&csv).await, figures);
    let host = start(directory, &arguments);
    let private = host.prints("#host=").await;
    assert!(host.runs(&["status"]).await.contains("waiting in the lobby"));
    for player in [&anna, &second] {
        game_when(player, &own, |game| game.night == 2).await;
        player.runs(&["sit", "2"]).await;
    }
    let secret = private.split_once("#host=").unwrap().1.trim();
    post(web.parse().unwrap(), "/host/tools", secret, json!({"type": "start"})).await;
    let game = host.client.game(&own).await.unwrap();
    assert_eq!((game.paused, stacks(&game)), (false, vec![level; 2]));
    assert!(game.tonight.players.iter().all(|row| !row.is_late && row.received == 0));
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn host_turns_breaks_off_and_on_again() {
    let temporary = tempfile::tempdir().unwrap();
    let directory = temporary.path();
    let usual = arguments(directory, 600_000, &free_place(), "--rolls 40");
    let mut host = start(directory, &[&usual[..], &["--breaks=off".into()]].concat());
    let link = host.link().await;
    let own = host.key().await;
    let anna = Terminal::join(directory, "anna", &link, &["--light"]);
    anna.prints("your name is").await;
    anna.runs(&["sit", "1"]).await;
    assert!(fails(&anna.home, &["break"]).await.contains("the host has turned breaks off"));
    assert!(host.runs(&["status"]).await.contains("40 of 40 rolls left; no breaks"));
    let game = game_when(&anna, &own, |it| it.plan.as_ref().is_some_and(|it| it.goal.is_some()));
    assert!(game.await.plan.unwrap().breaks_off);

    anna.runs(&["chat", "1", BREAK]).await;
    until("the host has the request", async || {
        host.client.chat_lines(Some(1), None).await.ok()?.lines.pop().filter(|it| it.text == BREAK)
    })
    .await;
    assert!(roll(1, &[&anna]).await);
    assert!(!host.client.game(&own).await.unwrap().paused);

    host.types("quit").await;
    assert!(host.process.wait().await.unwrap().success());
    let host = start(directory, &usual);
    host.link().await;
    game_when(&anna, &own, |game| game.plan.as_ref().is_some_and(|plan| !plan.breaks_off)).await;
    anna.runs(&["break"]).await;
    host.prints("anna has called a break").await;
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn page_of_the_host_takes_her_name_and_adds_a_bot_that_follows_the_rematch() {
    let temporary = tempfile::tempdir().unwrap();
    let web = free_place();
    let arguments = arguments(temporary.path(), 600_000, &web, "");
    let mut host = start(temporary.path(), &arguments);
    let link = host.prints("#host=").await;
    let secret = link.split_once("#host=").unwrap().1.trim();
    let own = host.key().await;
    let web = web.parse().unwrap();
    let tool = async |tool| post(web, "/host/tools", secret, tool).await;
    let seats = async |host: &Terminal, table, count| {
        let view =
            async || host.client.table(table).await.ok().filter(|it| it.seats.len() == count);
        until("the seats change", view).await;
    };

    tool(json!({"type": "take_name"})).await;
    tool(json!({"type": "take_name"})).await;
    tool(json!({"type": "set_goal", "rolls": 20})).await;
    tool(json!({"type": "set_bots", "count": 1})).await;
    let state = post(web, "/host/state", secret, json!({"after": null})).await["state"].take();
    let settings = json!({"rolls": 20, "rebuys": null, "bots": 1, "max_bots": 8, "in_lobby": false,
               "tournament": null});
    assert_eq!((&state["name"], &state["night"]), (&json!("hanna"), &settings));
    seats(&host, 1, 1).await;
    tool(json!({"type": "last_hand"})).await;
    tool(json!({"type": "play_again"})).await;
    seats(&host, 2, 1).await;
    let bot = host.client.table(2).await.unwrap().seats.remove(0).player;
    until("the record names the goal and the bot", async || {
        let stored = night_records::load(&DataDir::new(&host.home)).unwrap().pop()?;
        let NightView { plan, bots, .. } = stored.dossier.view(None);
        (json!([plan.goal, bots]) == json!([{"rolls": 20, "last_round": 20}, [bot]])).then_some(())
    })
    .await;
    tool(json!({"type": "set_bots", "count": 0})).await;
    seats(&host, 2, 0).await;

    host.types("quit").await;
    assert!(host.process.wait().await.unwrap().success());
    let host = start(temporary.path(), &arguments);
    host.link().await;
    assert_eq!(host.client.game(&own).await.unwrap().host.called, "Host hanna");
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn play_rests_for_an_absent_page_until_a_program_sits_down() {
    let temporary = tempfile::tempdir().unwrap();
    let web = free_place();
    let host = start(temporary.path(), &arguments(temporary.path(), 2_000, &web, ""));
    let link = host.link().await;
    let own = host.key().await;
    let mut browser = Browser::open(web.parse().unwrap(), &link).await;
    browser.wait_for_proofs().await;
    assert_eq!(browser.ask(json!({"ask": "claim"})).await["state"], "joined");
    let submit = |operation| json!({"ask": "submit", "operation": operation});
    browser.ask(submit(json!({"type": "sit", "table": 1}))).await;
    // The house rolls and marks the shooter away. Unless that roll sets a point, no bet is left.
    for round in 1.. {
        let bet = json!({"type": "bet", "table": 1, "round": round, "bet": "pass", "amount": 5});
        assert_eq!(browser.ask(submit(bet)).await["state"], "final");
        game_when(&host, &own, |game| game.round > Some(round)).await;
        if host.client.table(1).await.unwrap().point.is_some() {
            break;
        }
    }
    drop(browser);
    let resting = game_when(&host, &own, |game| hold(game) == Some(HoldKind::Rest)).await;
    host.prints("play rests").await;
    host.runs(&["sit", "1"]).await;
    game_when(&host, &own, |game| game.round > resting.round).await;
}
