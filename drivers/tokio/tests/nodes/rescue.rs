//! A hosted game survives the loss of its journal and a move to another computer. With
//! `--nocapture`, the test prints its transcript.

use std::fs;
use std::path::Path;

use crate::cli::blocking::{json, run};
use crate::cli::{answer, fails};
use crate::cluster::free_place;
use crate::night::{Terminal, chips, roll};

async fn quit(mut host: Terminal) {
    host.types("quit").await;
    assert!(host.process.wait().await.unwrap().success());
}

async fn standings(host: &Terminal) -> Vec<(String, u64, u64, i128)> {
    host.runs(&["standings", "--overall"]).await;
    chips(&host.client.game(&host.key().await).await.unwrap())
}

/// Plays a few rolls with two friends, and the last hand.
async fn play_night(host: &mut Terminal, directory: &Path, table: u32) {
    let link = host.link().await;
    let friends = ["anna", "ben"].map(|name| Terminal::join(directory, name, &link, &[]));
    for friend in &friends {
        friend.prints("ready").await;
        if table == 1 {
            friend.prints("your name is").await;
        }
        friend.catches_up_with(host).await;
        friend.runs(&["sit", &table.to_string()]).await;
    }
    assert!(roll(table, &friends.each_ref()).await);
    host.types("last hand").await;
    while roll(table, &friends.each_ref()).await {}
    for mut friend in friends {
        friend.process.kill().await.unwrap();
    }
}

/// Runs the command at the end of the refusal of `host` in a shell.
async fn follow_advice(home: &Path, hosting: &[&str], cause: &str) {
    let refusal = fails(home, hosting).await;
    println!("$ bitcraps host\n{refusal}");
    assert!(refusal.contains(cause), "{refusal}");
    let (_, advice) = refusal.trim().rsplit_once("Restore it with: ").unwrap();
    let done = std::process::Command::new("/bin/sh").args(["-c", advice]).output().unwrap();
    println!("$ {advice}\n{}", String::from_utf8_lossy(&done.stdout));
    assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn game_survives_a_deleted_journal_and_a_move() {
    let temporary = tempfile::tempdir().unwrap();
    let directory = temporary.path();
    let rules = directory.join("quick.json");
    fs::write(&rules, r#"{"window_ms": 0, "shooter_ms": 3000}"#).unwrap();
    let listen = free_place();
    let web = free_place();
    let mut hosting = vec!["host", "--private", "--no-qr", "--listen", &listen, "--web", &web];
    hosting.extend(["--rules", rules.to_str().unwrap()]);
    let old = directory.join("old");
    let mut expected = Vec::new();
    let mut link = String::new();
    for night in [1, 2] {
        let mut host = Terminal::start(directory, "old", &hosting);
        play_night(&mut host, directory, night).await;
        expected = standings(&host).await;
        link = host.link().await;
        host.runs(&["game", "key-copies", "off"]).await;
        quit(host).await;
    }
    assert_eq!(expected.len(), 2);

    let height = json(&old, &["store", "check"])["newest_block"].clone();
    fs::remove_dir_all(old.join("journal")).unwrap();
    assert!(String::from_utf8_lossy(&run(&old, &["doctor"]).stdout).contains("game restore"));
    assert_eq!(json(&old, &["game", "restore", "--dry-run"])["height"], height);
    let insisting = [&hosting[..], &["--accept-lost-journal"]].concat();
    assert!(fails(&old, &insisting).await.contains("game restore"));
    follow_advice(&old, &hosting, "journal is missing").await;
    assert_eq!(run(&old, &["backup", "restore", "--dry-run"]).status.code(), Some(2));
    fs::remove_file(old.join("genesis")).unwrap();
    follow_advice(&old, &hosting, "genesis is missing").await;
    let host = Terminal::start(directory, "old", &hosting);
    host.prints("night 3 begins").await;
    assert_eq!(standings(&host).await, expected);
    quit(host).await;

    let new = directory.join("new");
    let path = directory.join("friday.game");
    let file = path.to_str().unwrap();
    println!("{}", answer(&old, &["game", "export", file]).await);
    assert!(fails(&old, &hosting).await.contains("exported to another computer"));
    let whole = fs::read(&path).unwrap();
    fs::write(&path, &whole[..whole.len() - 1]).unwrap();
    assert!(fails(&new, &["game", "import", file]).await.contains("complete copy"));
    fs::write(&path, whole).unwrap();
    assert!(fails(&directory.join("anna"), &["game", "import", file]).await.contains("has a key"));
    println!("{}", answer(&new, &["game", "import", file]).await);
    assert!(new.join("key-copies.off").exists());
    let mut host = Terminal::start(directory, "new", &hosting);
    assert_eq!(host.link().await, link);
    assert_eq!(standings(&host).await, expected);
    host.runs(&["name", "hanna"]).await;
    play_night(&mut host, directory, 3).await;
    quit(host).await;
    assert!(fails(&new, &["game", "import", file]).await.contains("has a key or a game"));

    fs::remove_file(&path).unwrap();
    assert!(fails(&old, &["game", "export", file]).await.contains("already exported"));
    let height = json(&new, &["game", "export", file])["height"].clone();
    answer(&old, &["game", "import", file]).await;
    assert_eq!(json(&old, &["store", "check"])["newest_block"], height);
}
