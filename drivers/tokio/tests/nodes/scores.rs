//! The guests' check of a tournament's scores, and its result on disk, with real processes.

use std::path::Path;
use std::process::Stdio;

use bitcraps_api::{GameView, OperationRequest};
use bitcraps_host::api::night_records;
use bitcraps_protocol::craps::Dice;
use bitcraps_protocol::night::NightProof;
use bitcraps_protocol::receipt::Receipt;
use bitcraps_store::data_dir::DataDir;
use serde_json::{Value, json};
use tokio::io::AsyncWriteExt as _;

use crate::cli::{answer, command, json, run, text};
use crate::cluster::{free_place, until};
use crate::contest::{arguments, game_when, start};
use crate::night::Terminal;
use crate::process::send_sigterm;
use crate::tournament::play_come_out;

const STAKES: [u64; 3] = [10, 25, 50];
const CHECKED: &str = "Final scores checked on this computer";

/// A tournament of three come-outs in its lobby, in which only Anna has a seat.
struct Night {
    arguments: Vec<String>,
    host: Terminal,
    own: String,
    link: String,
    anna: Terminal,
}

impl Night {
    async fn open(directory: &Path, annas_flags: &[&str]) -> Self {
        let arguments = arguments(directory, 600_000, &free_place(), "--tournament=1");
        let host = start(directory, &arguments);
        let (link, own) = (host.link().await, host.key().await);
        host.prints("Each round has 1 come-out.").await;
        let anna = Terminal::join(directory, "anna", &link, annas_flags);
        anna.prints("your name is").await;
        anna.runs(&["sit", "1"]).await;
        Self { arguments, host, own, link, anna }
    }

    /// Starts the tournament, and plays a come-out for each of `stakes`.
    async fn play(&self, stakes: &[u64]) {
        self.host.runs(&["game", "start"]).await;
        self.anna.catches_up_with(&self.host).await;
        for stake in stakes {
            play_come_out(&self.anna, *stake).await;
        }
    }

    /// Waits until `node` has checked the end, and returns Anna's score there.
    async fn final_score(&self, node: &Terminal) -> i64 {
        let is_final = |game: &GameView| {
            game.round.is_none() && game.score_check.as_ref().is_some_and(|check| check.is_final)
        };
        let game = game_when(node, &self.own, is_final).await;
        let (check, first) = (game.score_check.unwrap(), &game.tonight.players[0]);
        assert_eq!((check.is_computed, check.alarms, check.claims), (true, vec![], vec![]));
        assert_eq!((first.player.called.as_str(), first.place), ("anna", Some(1)));
        assert_eq!(first.score.map(i128::from), Some(500 + first.net));
        first.score.unwrap()
    }
}

async fn stop(node: &mut Terminal) {
    send_sigterm(node.process.id().unwrap());
    until("the node stops", async || node.process.try_wait().unwrap()).await;
}

/// Runs a command, and returns its exit code, standard output and standard error.
async fn outputs(home: &Path, arguments: &[&str]) -> (i32, String, String) {
    let output = run(home, arguments).await;
    let (out, errors) = (text(&output.stdout), text(&output.stderr));
    println!("$ bitcraps {}\n{out}{errors}", arguments.join(" "));
    (output.status.code().unwrap(), out, errors)
}

/// Exports the first night from `home`, and returns the place and the score that the file proves.
async fn proved_result(home: &Path, file: &Path) -> Value {
    let file = file.to_str().unwrap();
    answer(home, &["standings", "--night", "1", "--export", file]).await;
    let elsewhere = home.with_extension("unused");
    let result = json(&elsewhere, &["verify", file]).await;
    let shows = &result["shows"];
    assert_eq!(shows["network"]["is_known"], false);
    assert_eq!(json(home, &["verify", file]).await["shows"]["network"]["is_known"], true);
    assert_eq!(json!([result["holds"], shows["score_check"]["is_final"]]), json!([true, true]));
    json!([shows["places"][0]["place"], shows["places"][0]["score"]])
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn guests_check_an_honest_tournament_and_its_export_needs_every_roll() {
    let temporary = tempfile::tempdir().unwrap();
    let directory = temporary.path();
    let night = Night::open(directory, &["--light"]).await;
    let full = Terminal::join(directory, "full", &night.link, &[]);
    let mut absent = Terminal::join(directory, "absent", &night.link, &["--light"]);
    for guest in [&full, &absent] {
        guest.prints("your name is").await;
    }
    stop(&mut absent).await;
    night.play(&STAKES).await;
    let score = night.final_score(&night.host).await;
    night.host.prints(&format!("anna wins the tournament with {score}")).await;
    night.host.prints(CHECKED).await;

    let absent = Terminal::start(directory, "absent", &["node", "--listen", &free_place()]);
    let file = directory.join("friday.night");
    for guest in [&night.anna, &full, &absent] {
        assert_eq!(night.final_score(guest).await, score);
        for command in [&["standings"][..], &["game", "show"]] {
            assert!(guest.runs(command).await.contains(CHECKED));
        }
        assert_eq!(proved_result(&guest.home, &file).await, json!([1, score]));
    }
    let (_, csv, _) = outputs(&full.home, &["standings", "--csv"]).await;
    assert!(csv.lines().nth(1).unwrap().ends_with(&format!(",{score},0")), "{csv}");

    let verify = async || outputs(&full.home, &["verify", file.to_str().unwrap()]).await;
    let (code, shown, _) = verify().await;
    let row = format!("1  {:.8}  {score:>5}       0  \"anna\"", night.anna.key().await);
    assert_eq!(code, 0);
    assert!(shown.contains(&row) && shown.contains("label (not proved)"), "{row}");

    let proof = NightProof::decode(&std::fs::read(&file).unwrap()).unwrap();
    let receipts: Vec<Receipt> = proof.receipts().collect();
    let mut changed = receipts.clone();
    let (first, second) = changed[1].claim.dice.faces();
    changed[1].claim.dice = Dice::new(first % 6 + 1, second).unwrap();
    let without = |index| {
        let mut receipts = receipts.clone();
        receipts.remove(index);
        receipts
    };
    for (receipts, cause) in [
        (changed, "the receipt of roll 2 fails at dice".to_owned()),
        (without(1), "the receipt of roll 2 is missing".to_owned()),
        (without(receipts.len() - 1), format!("the receipt of roll {} is missing", receipts.len())),
    ] {
        let forged = NightProof::new(
            proof.genesis().unwrap().clone(),
            proof.dossier().clone(),
            receipts,
            [],
        );
        std::fs::write(&file, forged.encode()).unwrap();
        let (code, shown, error) = verify().await;
        assert_eq!(code, 1);
        assert!(error.contains(&cause) && shown.contains("Nothing is proved"), "{cause}");
    }
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn stopped_nodes_keep_a_tournaments_result_and_say_if_they_lack_its_record() {
    let temporary = tempfile::tempdir().unwrap();
    let directory = temporary.path();
    let mut night = Night::open(directory, &[]).await;
    let (host, anna) = (night.host.home.clone(), night.anna.home.clone());
    night.play(&STAKES[..1]).await;
    let read_records = async || std::fs::read_to_string(anna.join("night-records")).ok();
    let unfinished = until("Anna has stored a record", read_records).await;
    for stake in &STAKES[1..] {
        play_come_out(&night.anna, *stake).await;
    }
    let score = night.final_score(&night.anna).await;
    for home in [&host, &anna] {
        until("the verdict is stored", async || {
            let report = night_records::load(&DataDir::new(home)).unwrap().pop()?.report?;
            report.check.is_final.then_some(())
        })
        .await;
    }
    stop(&mut night.anna).await;
    stop(&mut night.host).await;
    for home in [&host, &anna] {
        let (code, shown, note) = outputs(home, &["standings"]).await;
        assert_eq!(code, 0);
        assert!(shown.contains(&format!(" {score}       0\n")) && shown.contains(CHECKED));
        assert!(note.contains("the node is not running") && !note.contains("lacks"));
        assert_eq!(proved_result(home, &directory.join("friday.night")).await, json!([1, score]));
    }

    // The next start begins night 2, with a new file `nights`.
    std::fs::remove_file(host.join("nights")).unwrap();
    let mut restarted = start(directory, &night.arguments);
    restarted.link().await;
    let first_night = async |expected_note: &str| {
        let (_, shown, note) = outputs(&host, &["--json", "standings", "--night", "1"]).await;
        let shown: Value = serde_json::from_str(&shown).unwrap();
        assert!(note.contains(expected_note));
        json!([shown["tonight"]["players"][0]["score"], shown["score_check"]["is_computed"]])
    };
    assert_eq!(first_night("").await, json!([score, true]));
    stop(&mut restarted).await;
    assert_eq!(proved_result(&host, &directory.join("friday.night")).await, json!([1, score]));

    // A record that a friend has sent comes without a verdict.
    let records = host.join("night-records");
    let stored = std::fs::read_to_string(&records).unwrap();
    let (header, line) = (stored.lines().next().unwrap(), stored.lines().last().unwrap());
    let dossier = &serde_json::from_str::<Value>(line).unwrap()["dossier"];
    std::fs::write(&records, format!("{header}\n{}\n", json!({"dossier": dossier}))).unwrap();
    assert_eq!(first_night("the host's signed word").await, json!([score, false]));
    std::fs::write(&records, unfinished).unwrap();
    first_night("shows no places").await;
    std::fs::remove_file(records).unwrap();
    assert!(host.join("nights").exists());
    assert_eq!(
        first_night("final record of night 1, so it shows no places").await,
        json!([null, null])
    );
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn restore_from_a_friend_who_then_leaves_has_the_scores_of_earlier_nights() {
    let temporary = tempfile::tempdir().unwrap();
    let directory = temporary.path();
    let mut night = Night::open(directory, &["--light"]).await;
    let place = free_place();
    let mut ben = Terminal::start(
        directory,
        "ben",
        &["join", &night.link, "--name", "ben", "--listen", &place],
    );
    ben.prints("your name is").await;
    night.play(&STAKES).await;
    let score = night.final_score(&ben).await;
    night.final_score(&night.host).await;
    night.host.runs(&["game", "again"]).await;
    game_when(&ben, &night.own, GameView::is_in_lobby).await;
    stop(&mut night.host).await;

    let home = directory.join("new");
    let phrase = json(&night.host.home, &["key", "export"]).await["phrase"].take();
    let mut import = command(&home, &["key", "import"]);
    import.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
    let mut import = import.spawn().unwrap();
    import.stdin.take().unwrap().write_all(phrase.as_str().unwrap().as_bytes()).await.unwrap();
    assert!(import.wait().await.unwrap().success());
    answer(&home, &["game", "restore", "--link", &night.link, "--peers", &place]).await;
    stop(&mut ben).await;
    let first = &json(&home, &["standings", "--night", "1"]).await["tonight"]["players"][0];
    assert_eq!(json!([first["place"], first["score"]]), json!([1, score]));
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn bot_plays_the_tournament_that_the_console_has_chosen() {
    let temporary = tempfile::tempdir().unwrap();
    let directory = temporary.path();
    let arguments = arguments(directory, 600_000, &free_place(), "--lobby --bots 1");
    let mut host = start(directory, &arguments);
    let (link, own) = (host.link().await, host.key().await);
    let anna = Terminal::join(directory, "anna", &link, &["--light"]);
    anna.prints("your name is").await;
    host.types("tournament 1").await;
    host.prints("is a tournament: three rounds of 1 come-out").await;
    host.prints("a roll-off breaks a tie").await;
    let table = game_when(&anna, &own, |game| game.night == 2).await.table;
    // Bots play only with a person who is not away. Anna bets nothing, and leaves them the dice.
    anna.runs(&["sit", &table.to_string()]).await;
    host.runs(&["game", "start"]).await;
    until("the table closes", async || {
        let Some(round) = host.client.game(&own).await.ok()?.round else { return Some(()) };
        let steps =
            [OperationRequest::PassDice { table, round }, OperationRequest::Ready { table, round }];
        for step in steps {
            drop(anna.client.execute(step, |_| {}).await);
        }
        None
    })
    .await;
    host.prints(CHECKED).await;
    let game = host.client.game(&own).await.unwrap();
    let winner = game.tonight.players.iter().find(|row| row.place == Some(1)).unwrap();
    assert_eq!((game.tournament().unwrap().is_fair, winner.missed), (true, Some(0)));
    assert_ne!(winner.player.called, "anna");
}

/// Lets the host `edit` its tournament after the first come-out, and returns the night and the
/// warning in Anna's standings.
async fn catch(
    directory: &Path,
    flags: &[&str],
    edit: impl Fn(&mut Value, &str),
) -> (Night, String) {
    let mut night = Night::open(directory, flags).await;
    night.play(&STAKES[..1]).await;
    until("Anna has the record of the first come-out", async || {
        let stored = night_records::load(&DataDir::new(&night.anna.home)).unwrap().pop()?;
        (stored.dossier.latest().played == 1).then_some(())
    })
    .await;
    assert!(!night.anna.runs(&["standings"]).await.contains("WARNING"));
    stop(&mut night.host).await;

    let file = night.host.home.join("nights");
    let stored = std::fs::read_to_string(&file).unwrap();
    let (header, state) = stored.split_once('\n').unwrap();
    let mut state: Value = serde_json::from_str(state).unwrap();
    edit(&mut state["tonight"]["results"]["tournament"], &night.anna.key().await);
    std::fs::write(&file, format!("{header}\n{state}\n")).unwrap();

    night.host = start(directory, &night.arguments);
    let has_alarm =
        |game: &GameView| game.score_check.as_ref().is_some_and(|check| !check.alarms.is_empty());
    game_when(&night.anna, &night.own, has_alarm).await;
    let (code, shown, _) = outputs(&night.anna.home, &["standings", "--tonight"]).await;
    assert_eq!(code, 1);
    let warning = shown.lines().find_map(|line| line.strip_prefix("WARNING: ")).unwrap().to_owned();
    (night, warning)
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn guest_catches_an_edited_score_and_exports_the_evidence() {
    let directory = tempfile::tempdir().unwrap();
    let edit =
        |tournament: &mut Value, anna: &str| tournament["scores"][anna]["score"] = json!(900);
    let (Night { anna, host: _running, .. }, warning) =
        catch(directory.path(), &["--light"], edit).await;
    let (_, report, _) = outputs(&anna.home, &["--json", "standings"]).await;
    let report: Value = serde_json::from_str(&report).unwrap();
    let row = &report["tonight"]["players"][0];
    let score = 500 + row["net"].as_i64().unwrap();
    assert_eq!(row["score"], score);
    let computed = format!("the rolls give a score of {score}");
    assert_eq!(warning, format!("The host gives anna a score of 900, but {computed}."));
    assert_eq!(report["score_check"]["alarms"][0]["type"], "wrong_score");

    let file = directory.path().join("evidence.night");
    let file = file.to_str().unwrap();
    assert_eq!(outputs(&anna.home, &["standings", "--export", file]).await.0, 1);
    let (code, shown, _) = outputs(&anna.home, &["verify", file]).await;
    assert_eq!(code, 1);
    assert!(shown.contains(&warning.replace("The host gives anna", "\"anna\"")));
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn guest_catches_edited_stakes() {
    let directory = tempfile::tempdir().unwrap();
    let edit = |tournament: &mut Value, _: &str| tournament["stakes"][2] = json!(400);
    let (_, warning) = catch(directory.path(), &[], edit).await;
    assert_eq!(warning, "The host has signed two records that differ in the terms.");
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn guest_catches_a_dropped_entrant() {
    let directory = tempfile::tempdir().unwrap();
    let edit = |tournament: &mut Value, _: &str| {
        (tournament["admissions"], tournament["scores"]) = (json!([]), json!({}));
    };
    let (_, warning) = catch(directory.path(), &["--light"], edit).await;
    let subject = "whether anna competes from roll 1 on";
    assert_eq!(warning, format!("The host has signed two records that differ in {subject}."));
}
