//! A game night with real processes, from an empty data directory. With `--nocapture`, the test
//! prints its transcript.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::{Arc, Mutex};

use bitcraps_api::{GameView, OperationRequest, TableView};
use bitcraps_tokio::api_client::Client;
use tokio::io::{AsyncBufReadExt as _, AsyncRead, AsyncWriteExt as _, BufReader};
use tokio::process::{Child, Command};

use crate::cli::{answer, command, fails};
use crate::cluster::{free_place, until};

const BUY_IN: u64 = 500;
const ROLLS: u64 = 30;

/// A running `host` or `join`, with everything that it has printed.
pub(crate) struct Terminal {
    name: &'static str,
    pub(crate) home: PathBuf,
    pub(crate) client: Client,
    pub(crate) process: Child,
    printed: Arc<Mutex<String>>,
}

impl Terminal {
    pub(crate) fn start(directory: &Path, name: &'static str, arguments: &[&str]) -> Self {
        println!("{name}$ bitcraps {}", arguments.join(" "));
        let home = directory.join(name);
        let command = command(&home, arguments);
        Self::spawn(name, home, command)
    }

    pub(crate) fn spawn(name: &'static str, home: PathBuf, mut command: Command) -> Self {
        command.args(["--lan", "off", "--log", "error"]);
        Self::attach(name, home, command)
    }

    /// Runs any command, such as one that talks to the node in `home`.
    pub(crate) fn attach(name: &'static str, home: PathBuf, mut command: Command) -> Self {
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut process = command.spawn().unwrap();
        let printed = Arc::default();
        tokio::spawn(record(name, process.stdout.take().unwrap(), Arc::clone(&printed)));
        tokio::spawn(record(name, process.stderr.take().unwrap(), Arc::clone(&printed)));
        Self { name, client: Client::new(&home).with_retries(100), home, process, printed }
    }

    pub(crate) fn join(directory: &Path, name: &'static str, link: &str, extra: &[&str]) -> Self {
        let listen = free_place();
        let arguments = ["join", link, "--name", name, "--listen", &listen];
        Self::start(directory, name, &[&arguments, extra].concat())
    }

    /// Waits for a line that contains `text`, and returns it.
    pub(crate) async fn prints(&self, text: &str) -> String {
        let find = |printed: &str| printed.lines().find(|it| it.contains(text)).map(str::to_owned);
        until(&format!("{} prints {text}", self.name), async || find(&self.printed.lock().unwrap()))
            .await
    }

    /// Like [`Self::prints`], but returns all output as the error if the process exits first.
    pub(crate) async fn prints_or_exits(&mut self, text: &str) -> Result<String, String> {
        until(&format!("{} prints {text}", self.name), async || {
            let printed = self.printed.lock().unwrap();
            match self.process.try_wait().unwrap() {
                Some(status) => Some(Err(format!("{}: {status}: {printed}", self.name))),
                None => printed.lines().find(|it| it.contains(text)).map(|it| Ok(it.to_owned())),
            }
        })
        .await
    }

    /// Returns what it has printed since the last call.
    pub(crate) fn take_output(&self) -> String {
        std::mem::take(&mut self.printed.lock().unwrap())
    }

    pub(crate) async fn link(&self) -> String {
        self.prints("#ticket3").await.trim().to_owned()
    }

    pub(crate) async fn types(&mut self, line: &str) {
        println!("{}> {line}", self.name);
        let stdin = self.process.stdin.as_mut().unwrap();
        stdin.write_all(format!("{line}\n").as_bytes()).await.unwrap();
    }

    pub(crate) async fn runs(&self, arguments: &[&str]) -> String {
        let text = answer(&self.home, arguments).await;
        println!("{}$ bitcraps {}\n{text}", self.name, arguments.join(" "));
        text
    }

    pub(crate) async fn key(&self) -> String {
        self.client.status().await.unwrap().peer
    }

    /// Waits until this node has the blocks that `other` has now.
    pub(crate) async fn catches_up_with(&self, other: &Self) {
        // The status can be a block behind; the supply is read from the live state.
        let goal = other.client.supply().await.unwrap().height;
        let is_there = async || (self.client.status().await.unwrap().height >= goal).then_some(());
        until("a node catches up", is_there).await;
    }
}

#[cfg(feature = "internet")]
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_link_through_a_gateway_admits_a_validator_whose_ticket_names_both() {
    use bitcraps_api::ticket::RoutedTicket;
    use bitcraps_gateway::{Config, Gateway};

    let mut config = Config::new("127.0.0.1:0".parse().unwrap());
    config.token = Some("secret".into());
    let gateway = Gateway::start(config).await.unwrap();
    let page = format!("http://{}/", gateway.local_addr());
    let (via, directory) = (format!("{page}?token=secret"), tempfile::tempdir().unwrap());
    let flags = ["host", "--via", &via, "--listen", "off", "--web", "off", "--no-qr"];
    let mut host = Terminal::start(directory.path(), "host", &flags);
    let link = host.prints(&format!("{page}#ticket4")).await;
    until("the host is at the gateway", async || {
        host.client.condition().await.unwrap().gateways[0].connected.then_some(())
    })
    .await;

    let flags = ["join", link.trim(), "--name", "ben", "--validate", "--listen", "off"];
    let ben = Terminal::start(directory.path(), "ben", &flags);
    ben.prints("your name is ben").await;
    host.prints("wants to validate").await;
    host.types(&format!("confirm {}", ben.key().await)).await;
    until("ben validates", async || ben.client.status().await.unwrap().validator).await;
    until("ben's link names both validators", async || {
        let link = ben.runs(&["invite", "--link"]).await;
        assert!(link.starts_with(&page), "{link}");
        (link.parse::<RoutedTicket>().unwrap().routes.nodes.len() == 2).then_some(())
    })
    .await;
    // The game is private, so a relay can carry it.
    host.runs(&["invite", "--relay"]).await;
}

async fn record(name: &str, stream: impl AsyncRead + Unpin, printed: Arc<Mutex<String>>) {
    let mut lines = BufReader::new(stream).lines();
    while let Ok(Some(line)) = lines.next_line().await {
        println!("{name}| {line}");
        *printed.lock().unwrap() += &(line + "\n");
    }
}

/// Plays one roll, in which each of `players` bets. Returns `false` if the table has closed.
pub(crate) async fn roll(table: u32, players: &[&Terminal]) -> bool {
    let view = async |player: &Terminal| player.client.table(table).await.ok();
    let Some(TableView { round, point, .. }) = view(players[0]).await else { return false };
    for player in players {
        if !std::ptr::eq(*player, players[0]) {
            player.catches_up_with(players[0]).await;
        }
        // A short betting window may have ended, and the table's last roll may have begun.
        let bet = if point.is_some() { "field" } else { "pass" }.to_owned();
        let bet = OperationRequest::Bet { table, round, bet, amount: 5 };
        for operation in [bet, OperationRequest::Ready { table, round }] {
            drop(player.client.execute(operation, |_| {}).await);
        }
    }
    until("the roll is settled", async || {
        let Some(now) = view(players[0]).await else { return Some(false) };
        if now.round > round {
            return Some(true);
        }
        for player in players {
            if now.shooter == Some(player.key().await) && !now.rolling {
                drop(player.client.execute(OperationRequest::Roll { table, round }, |_| {}).await);
            }
        }
        None
    })
    .await
}

pub(crate) fn chips(game: &GameView) -> Vec<(String, u64, u64, i128)> {
    let players = game.overall.players.iter().filter(|row| row.player.peer != game.host.peer);
    players.map(|row| (row.player.called.clone(), row.bought_in, row.chips, row.net)).collect()
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn five_friends_play_a_night_resume_it_and_take_over_as_validators() {
    let temporary = tempfile::tempdir().unwrap();
    let directory = temporary.path();
    let rules = directory.join("quick.json");
    std::fs::write(&rules, r#"{"window_ms": 0, "shooter_ms": 3000}"#).unwrap();
    let (listen, web, buy_in) = (free_place(), free_place(), BUY_IN.to_string());
    let mut arguments = vec!["host", "friday", "--as", "hanna", "--buy-in", &buy_in, "--no-qr"];
    arguments.extend(["--players", "5", "--rules", rules.to_str().unwrap()]);
    arguments.extend(["--listen", &listen, "--web", &web]);

    let mut host = Terminal::start(directory, "hanna", &arguments);
    let link = host.link().await;
    host.prints("a leaked link costs at most 2,500 chips").await;
    host.types("help").await;
    host.prints("the only validator, it can know the dice").await;
    let names = ["anna", "ben", "cleo", "dan", "eve"];
    let [anna, ben, cleo, dan, mut eve] = names.map(|it| Terminal::join(directory, it, &link, &[]));
    for friend in [&anna, &ben, &cleo, &dan, &eve] {
        friend.prints("your name is").await;
        friend.prints("the only validator, can know the dice").await;
        friend.runs(&["sit", "1"]).await;
    }
    let own = host.key().await;
    assert!(fails(&ben.home, &["game", "pause", "--table", "1"]).await.contains("own"));

    // Eve goes home with a bet up.
    eve.runs(&["bet", "1", "place", "6", "12"]).await;
    let eve_key = eve.key().await;
    eve.process.kill().await.unwrap();
    for number in 1..=ROLLS {
        let everybody = [&anna, &ben, &cleo, &dan];
        assert!(roll(1, &everybody[..if number > 20 { 3 } else { 4 }]).await);
        if number == 10 {
            ben.runs(&["rebuy"]).await;
            host.prints("ben asks for a re-buy; type: rebuy ben").await;
            host.types("rebuy ben").await;
        } else if number == 20 {
            host.types("remove dan").await;
            host.prints("removed dan").await;
            dan.catches_up_with(&host).await;
            assert!(fails(&dan.home, &["sit", "1"]).await.contains("removed"));
        }
    }
    let table = anna.client.table(1).await.unwrap();
    assert!(table.round >= ROLLS && table.shooter != Some(eve_key), "{table:?}");
    host.types("last hand").await;
    host.prints("called the last hand").await;
    while roll(1, &[&anna, &ben, &cleo]).await {}
    host.prints("the table has closed").await;

    let night = host.client.game(&own).await.unwrap();
    let net: i128 = night.tonight.players.iter().map(|row| row.net).sum();
    assert_eq!((net + night.tonight.bank_net, night.tonight.others_net), (0, 0));
    assert_eq!(chips(&night).len(), names.len());
    for (name, bought_in, chips, net) in chips(&night) {
        assert_eq!(bought_in, if name == "ben" { 2 * BUY_IN } else { BUY_IN }, "{name}");
        assert_eq!(i128::from(chips), i128::from(bought_in) + net, "{name}");
    }
    host.types("standings").await;
    host.prints("Overall (1 night)").await;
    host.types("quit").await;
    assert!(host.process.wait().await.unwrap().success());
    for mut friend in [anna, ben, cleo, dan] {
        friend.process.kill().await.unwrap();
    }

    // Next week: the same command, the same link and the same chips.
    let mut host = Terminal::start(directory, "hanna", &arguments);
    assert_eq!(host.link().await, link);
    host.prints("night 2 begins at table 2").await;
    assert_eq!(chips(&host.client.game(&own).await.unwrap()), chips(&night));

    let friends =
        ["anna", "ben", "cleo"].map(|it| Terminal::join(directory, it, &link, &["--validate"]));
    host.prints("add all 3 applicants").await;
    host.types("confirm anna ben cleo").await;
    for friend in &friends {
        friend.prints("unless 3 of the 4 validators collude").await;
        until("the validators are connected and have their shares", async || {
            let status = friend.client.status().await.unwrap();
            (status.peers.len() == 3 && status.dice.usable_shares == 4).then_some(())
        })
        .await;
    }
    assert_eq!(chips(&host.client.game(&own).await.unwrap()), chips(&night));
    host.process.kill().await.unwrap();
    println!("hanna's computer is off");
    let [anna, ben, _] = &friends;
    anna.runs(&["sit", "2"]).await;
    ben.runs(&["sit", "2"]).await;
    for _ in 0..3 {
        assert!(roll(2, &[anna, ben]).await);
    }
    assert!(anna.runs(&["standings"]).await.contains("cleo"));
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn a_restart_continues_the_night_with_its_bots_and_waiting_players() {
    let temporary = tempfile::tempdir().unwrap();
    let directory = temporary.path();
    let (listen, web) = (free_place(), free_place());
    let mut arguments = vec!["host", "--approve", "--bots", "1", "--min", "25"];
    arguments.extend(["--betting-time", "1", "--listen", &listen, "--web", &web]);
    let mut host = Terminal::start(directory, "host", &arguments);
    let link = host.link().await;
    host.prints("▀").await;
    let anna = Terminal::join(directory, "anna", &link, &[]);
    host.prints("anna asks to join").await;
    let is_seated = async || (!host.client.table(1).await.ok()?.seats.is_empty()).then_some(());
    until("the bot sits down", is_seated).await;
    host.process.kill().await.unwrap();

    let other = fails(&host.home, &["host", "saturday"]).await;
    assert!(other.contains("holds the network \"game night\""), "{other}");
    let mut host = Terminal::start(directory, "host", &arguments);
    host.prints("night 1 continues at table 1").await;
    host.prints("anna asks to join").await;
    host.types("rebuy anna").await;
    host.prints("anna is not a member of your game").await;
    host.types("admit anna").await;
    anna.prints("play with").await;
    assert!(anna.runs(&["balance"]).await.contains("1,000"));

    // A restart does not reopen a link that the host has closed.
    host.types("revoke").await;
    host.prints("revoked the invitation").await;
    host.process.kill().await.unwrap();
    let mut host = Terminal::start(directory, "host", &arguments);
    host.prints("The link was revoked").await;
    host.types("invite").await;
    assert_ne!(host.link().await, link);
}
