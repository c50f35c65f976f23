//! The terms of a hosted game and its nights, across the host's commands and restarts.

use std::fs;
use std::path::Path;
use std::time::Duration;

use bitcraps_api::group::GroupRenewal;
use bitcraps_api::{GameView, OperationRequest};
use bitcraps_host::api::{GroupTerms, HostLinkRequest};
use bitcraps_host::sys::clock::unix_ms;
use bitcraps_store::backup;
use bitcraps_store::backup::Directory;
use bitcraps_store::data_dir::DataDir;
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use proptest::sample::select;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::net::TcpStream;
use tokio::time::sleep;

use crate::cli::{answer, fails, json, run, text};
use crate::cluster::{free_place, until};
use crate::http::{JSON, exchange};
use crate::night::{Terminal, roll};

const HOUR: u64 = 60 * 60;

/// A running `host` that keeps its addresses across restarts.
struct Hosting {
    terminal: Terminal,
    directory: TempDir,
    listen: String,
    web: String,
    /// The terms that the latest start has named.
    named: GroupRenewal,
}

impl Hosting {
    async fn start(flags: &str) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let listen = free_place();
        let web = free_place();
        let terminal = run_host(directory.path(), &listen, &web, flags).await;
        Self { terminal, directory, listen, web, named: GroupRenewal::default() }
    }

    async fn stop(&mut self) {
        self.terminal.process.kill().await.unwrap();
    }

    async fn resume(&mut self, flags: &str) {
        self.terminal = run_host(self.directory.path(), &self.listen, &self.web, flags).await;
    }

    async fn restart(&mut self, flags: &str) {
        self.stop().await;
        self.resume(flags).await;
    }

    async fn quit(&mut self) {
        self.terminal.types("quit").await;
        assert!(self.terminal.process.wait().await.unwrap().success());
    }

    async fn resume_exactly(&mut self, options: &[String]) {
        let mut arguments = vec!["host", "--json"];
        arguments.extend(options.iter().map(String::as_str));
        self.terminal = Terminal::start(self.directory.path(), "host", &arguments);
        self.terminal.prints("\"hosting\"").await;
    }

    async fn wait_for_player(&self) {
        let has_one = |game: GameView| game.tonight.players.iter().any(|it| it.player != game.host);
        until("a player has joined", async || has_one(self.game().await).then_some(())).await;
    }

    async fn is_told_to_back_up(&self) -> bool {
        let output = run(&self.terminal.home, &["doctor"]).await;
        text(&output.stdout).contains("warn   second disk")
    }

    async fn runs(&self, line: &str) -> String {
        self.terminal.runs(&line.split_whitespace().collect::<Vec<_>>()).await
    }

    async fn game(&self) -> GameView {
        self.terminal.client.game(&self.terminal.key().await).await.unwrap()
    }

    /// Starts a player's node with the current link.
    async fn guest(&self, name: &'static str) -> Terminal {
        let ticket = self.terminal.client.current_invitation().await.unwrap().ticket;
        Terminal::join(self.directory.path(), name, &ticket, &["--peers", &self.listen])
    }

    /// Uses one of the host's tools in the page.
    async fn taps(&self, tool: Value) {
        let link = self.terminal.client.host_link(&HostLinkRequest::default()).await.unwrap().link;
        let (_, secret) = link.split_once("#host=").unwrap();
        let web = &self.web;
        let body = tool.to_string();
        let request = format!(
            "POST /host/tools HTTP/1.1\r\nHost: {web}\r\nOrigin: http://{web}\r\n{JSON}\
             Authorization: Bearer {secret}\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        );
        until("the page's tool is not busy", async || {
            let stream = TcpStream::connect(web).await.unwrap();
            let (status, response) = exchange(stream, request.as_bytes()).await;
            (response["error"]["code"] != "busy").then(|| assert_eq!(status, 200, "{response}"))
        })
        .await;
    }
}

async fn run_host(directory: &Path, listen: &str, web: &str, flags: &str) -> Terminal {
    let mut arguments = vec!["host", "--json", "--listen", listen, "--web", web];
    arguments.extend(flags.split_whitespace());
    let terminal = Terminal::start(directory, "host", &arguments);
    terminal.prints("\"hosting\"").await;
    terminal
}

#[derive(Clone, Debug)]
enum Step {
    ConsoleInvite(GroupRenewal),
    CommandInvite(GroupRenewal),
    PageRenew { new_link: bool },
    ConsoleRevoke,
    PageRevoke,
    PageLastHand,
    Restart { named: GroupRenewal, new_night: bool },
}

fn named_terms() -> impl Strategy<Value = GroupRenewal> {
    let buy_in = option::weighted(0.2, 100..900_u64);
    let places = option::weighted(0.2, 2..8_u16);
    let lifetime = option::weighted(0.2, select(&[2 * HOUR, 50 * HOUR]));
    let approval = option::weighted(0.2, any::<bool>());
    (buy_in, places, lifetime, approval, prop::bool::weighted(0.3)).prop_map(|drawn| {
        let mut named = GroupRenewal::default();
        (
            named.buy_in,
            named.places,
            named.expires_in_seconds,
            named.needs_approval,
            named.new_link,
        ) = drawn;
        named
    })
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        2 => named_terms().prop_map(Step::ConsoleInvite),
        1 => named_terms().prop_map(Step::CommandInvite),
        1 => any::<bool>().prop_map(|new_link| Step::PageRenew { new_link }),
        2 => select(&[Step::ConsoleRevoke, Step::PageRevoke, Step::PageLastHand]),
        3 => (named_terms(), any::<bool>())
            .prop_map(|(named, new_night)| Step::Restart { named, new_night }),
    ]
}

/// Returns the options for these terms. `host` and `invite` differ in that for the `buy_in`.
fn flags(named: &GroupRenewal, buy_in: &str) -> String {
    let flags = [
        named.buy_in.map(|chips| format!("{buy_in} {chips}")),
        named.places.map(|places| format!("--players {places}")),
        named.expires_in_seconds.map(|seconds| format!("--expires {seconds}s")),
        named.needs_approval.map(|is_on| if is_on { "--approve" } else { "--no-approve" }.into()),
        named.new_link.then(|| "--new-link".into()),
    ];
    flags.into_iter().flatten().collect::<Vec<_>>().join(" ")
}

/// Takes a step, and returns the terms that it names and that must apply.
async fn take(host: &mut Hosting, step: Step) -> GroupRenewal {
    let before = host.game().await;
    let link = before.invitation.unwrap();
    let is_open = before.table_name.is_some();
    let changed = async |host: &Hosting| {
        let changed = async || {
            let now = host.game().await.invitation.unwrap();
            ((now.expires_ms, now.revoked) != (link.expires_ms, link.revoked)).then_some(())
        };
        until("the console's command is final", changed).await;
    };
    match step {
        Step::ConsoleInvite(named) => {
            host.terminal.types(&format!("invite {}", flags(&named, "--chips"))).await;
            changed(host).await;
            return named;
        }
        Step::CommandInvite(named) => {
            host.runs(&format!("invite --group {}", flags(&named, "--chips"))).await;
            return named;
        }
        Step::PageRenew { new_link } => {
            host.taps(json!({"type": "renew", "new_link": new_link})).await;
        }
        Step::ConsoleRevoke if !link.revoked => {
            host.terminal.types("revoke").await;
            changed(host).await;
        }
        Step::PageRevoke if !link.revoked => host.taps(json!({"type": "revoke"})).await,
        Step::PageLastHand if is_open => host.taps(json!({"type": "last_hand"})).await,
        Step::ConsoleRevoke | Step::PageRevoke | Step::PageLastHand => {}
        Step::Restart { mut named, new_night } => {
            let is_new = new_night || !is_open;
            // A night that continues refuses these.
            if !is_new {
                named.buy_in = None;
                if link.revoked && !named.new_link {
                    (named.places, named.expires_in_seconds) = (None, None);
                }
            }
            let night = if new_night { "--new-night" } else { "" };
            host.restart(&format!("{} {night}", flags(&named, "--buy-in"))).await;
            let last = std::mem::replace(&mut host.named, named.clone());
            let after = host.game().await;
            assert_eq!(after.night, before.night + u32::from(is_new));
            if !is_new && !named.new_link {
                assert_eq!(after.invitation.unwrap().revoked, link.revoked);
                let is_repeated = named.places.is_none_or(|places| Some(places) == last.places)
                    && named
                        .expires_in_seconds
                        .is_none_or(|it| Some(it) == last.expires_in_seconds);
                if is_repeated {
                    (named.places, named.expires_in_seconds) = (None, None);
                }
            }
            return named;
        }
    }
    GroupRenewal::default()
}

/// After each step, a stranger tries the current link, and keeps trying during the next step.
async fn follow(steps: Vec<Step>) {
    let mut host = Hosting::start("--approve --buy-in 50 --players 9 --expires 5h").await;
    let data_dir = DataDir::new(&host.terminal.home);
    let terms = json!({"buy_in": 50, "places": 9, "expires_in_seconds": 5 * HOUR,
                       "needs_approval": true});
    let mut terms: GroupTerms = serde_json::from_value(terms).unwrap();
    let mut stranger = host.guest("stranger").await;
    let key = until("the stranger asks", async || host.game().await.waiting.pop()).await.peer;
    let is_member = |game: &GameView| game.overall.players.iter().any(|row| row.player.peer == key);
    let mut was_open = false;
    for step in steps {
        println!("{step:?}");
        terms = terms.renewed(&take(&mut host, step).await);
        let link = host.game().await.invitation.unwrap();
        assert_eq!(
            (link.buy_in, link.places, link.needs_approval),
            (terms.buy_in, terms.places, terms.needs_approval)
        );
        let left = (link.expires_ms - unix_ms()) / 1000;
        assert!(left.abs_diff(terms.expires_in_seconds) < HOUR, "{left} s, not {terms:?}");
        let is_stored = async || (GroupTerms::current(&data_dir, None, 0) == terms).then_some(());
        until("the renewal is complete", is_stored).await;

        was_open |= !terms.needs_approval;
        if !link.revoked && !is_member(&host.game().await) {
            stranger.process.kill().await.unwrap();
            stranger = host.guest("stranger").await;
            until("the stranger's claim is final", async || {
                let game = host.game().await;
                (is_member(&game) || !game.waiting.is_empty()).then_some(())
            })
            .await;
        }
        let has_joined = is_member(&host.game().await);
        assert!(was_open || !has_joined, "a stranger got in");
        assert!(terms.needs_approval || link.revoked || has_joined, "an open link admits");
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        max_shrink_iters: 8,
        failure_persistence: None,
        ..ProptestConfig::with_cases(2)
    })]

    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn renewals_keep_their_terms_and_admit_no_stranger(steps in vec(step(), 5..9)) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        runtime.unwrap().block_on(follow(steps));
    }
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn replacing_a_link_never_opens_the_old_one() {
    let mut host = Hosting::start("--approve").await;
    let stranger = host.guest("stranger").await;
    until("the stranger asks", async || host.game().await.waiting.pop()).await;
    drop(stranger);
    let old = host.game().await.invitation.unwrap();
    let home = host.terminal.home.clone();
    host.stop().await;

    // This start fails after the step that changes the approval.
    let mut arguments = vec!["host", "--no-approve", "--new-link", "--new-night"];
    arguments.extend(["--bank", "999999999", "--listen", "off", "--web", "off", "--lan", "off"]);
    assert!(fails(&home, &arguments).await.contains("lower --buy-in"));
    host.resume("").await;
    assert_eq!(host.game().await.invitation, Some(old));
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn a_table_with_other_rules_keeps_the_old_ones_bans() {
    let mut host = Hosting::start("").await;
    host.guest("ben").await.prints("your name is").await;
    until("the host knows the name", async || {
        let players = host.game().await.overall.players;
        players.iter().any(|row| row.player.called == "ben").then_some(())
    })
    .await;
    host.runs("game mute ben").await;
    host.runs("game remove ben").await;
    host.restart("--new-night --betting-time 7").await;
    let game = host.game().await;
    assert_eq!((game.table, game.muted.len(), game.removed.len()), (2, 1, 1));
}

#[tokio::test]
async fn refused_terms_create_no_network() {
    let home = tempfile::tempdir().unwrap();
    for (options, advice) in [
        ("--buy-in 100 --min 500", "below the minimum bet of 500"),
        ("--tournament --odds 10x", "omit --odds"),
        ("--approve off", "takes no value"),
        ("--open", "needs the web page"),
        ("--bots 1", "listen"),
        (&format!("--as {}", "x".repeat(80)), "the name is"),
    ] {
        let line = format!("host {options} --listen off --web off --lan off");
        let refusal = fails(home.path(), &Vec::from_iter(line.split(' '))).await;
        assert!(refusal.contains(advice), "{options}: {refusal}");
        assert!(!DataDir::new(home.path()).has_genesis());
    }
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn refused_start_changes_nothing_and_lasting_house_rules_allow_a_tournament() {
    let mut host = Hosting::start("--as anna --odds 10x --max 500").await;
    host.quit().await;
    let line = "host --new-night --approve --as bob --bank 999999999 --listen off --web off";
    let refusal = fails(&host.terminal.home, &Vec::from_iter(line.split(' '))).await;
    assert!(refusal.contains("lower --buy-in, --players or --bank"), "{refusal}");
    host.resume("--odds 10x --max 500 --tournament --new-night").await;
    let game = host.game().await;
    assert_eq!((&*game.host.called, game.invitation.unwrap().needs_approval), ("anna", false));
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn game_is_private_unless_its_first_start_says_otherwise() {
    for (options, is_private, other) in [("", true, "--public"), ("--public", false, "--private")] {
        let mut host = Hosting::start(options).await;
        host.quit().await;
        let arguments = ["host", other, "--listen", "off", "--web", "off", "--lan", "off"];
        assert!(fails(&host.terminal.home, &arguments).await.contains("another --data-dir"));
        host.resume("").await;
        assert_eq!(host.terminal.client.status().await.unwrap().private.is_some(), is_private);
        if !is_private {
            host.terminal.prints("this game is public").await;
            let refusal = fails(&host.terminal.home, &["invite", "--relay"]).await;
            assert!(refusal.contains("this one is public"), "{refusal}");
        }
    }
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn retry_with_the_same_key_opens_no_places_and_an_expired_link_says_so() {
    let host = Hosting::start("").await;
    let invite = "invite --group --players 1 --idempotency-key a";
    let ticket = host.runs(invite).await;
    let ben = host.guest("ben").await;
    ben.prints("you are in the game").await;
    let full = host.game().await.invitation;
    assert_eq!(host.runs(invite).await, ticket);
    assert_eq!(host.game().await.invitation, full);

    // The chain rejects a lifetime that ends before its block.
    let mut renewal = GroupRenewal::default();
    let link = until("a short lifetime is accepted", async || {
        *renewal.expires_in_seconds.get_or_insert(0) += 1;
        host.terminal.client.renew_group(&renewal).await.ok()
    })
    .await;
    sleep(Duration::from_millis(link.expires_ms.saturating_sub(unix_ms()))).await;
    host.guest("cleo").await.prints("this link has expired").await;
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn a_night_keeps_its_bets_and_its_standings_outlast_it() {
    let mut host = Hosting::start("--buy-in 500 --betting-time 0").await;
    let ben = host.guest("ben").await;
    ben.prints("your name is").await;
    ben.runs(&["sit", "1"]).await;
    while ben.client.table(1).await.unwrap().point.is_none() {
        assert!(roll(1, &[&ben]).await);
    }
    host.runs("game pause").await;
    assert!(!host.terminal.client.table(1).await.unwrap().bets.is_empty());

    host.stop().await;
    let line = "host --betting-time 7 --approve --listen off --web off --lan off";
    let refusal = fails(&host.terminal.home, &Vec::from_iter(line.split(' '))).await;
    assert!(refusal.contains("keeps its house rules"), "{refusal}");
    host.resume("--players 20").await;
    let GameView { night, invitation, .. } = host.game().await;
    assert_eq!(
        (night, invitation.map(|it| (it.places, it.needs_approval))),
        (1, Some((20, false)))
    );

    host.restart("--new-night").await;
    host.terminal.prints("standings --night 1").await;
    let second = host.game().await;
    assert_eq!(second.removed, []);
    assert_eq!((second.night, second.table, second.tonight.bank_net), (2, 1, 0));
    let row = second.overall.players.iter().find(|row| row.player.called == "ben").unwrap();
    assert_eq!(i128::from(row.chips), 500 + row.net, "every bet was decided and counted");
    let first = format!(",ben,{},0,500,{},0,{},0,,", row.player.peer, row.chips, row.net);
    drop(ben);

    // The API can start a night, too.
    host.runs("game rebuy ben 777").await;
    let tonight = json(&host.terminal.home, &["standings", "--tonight"]).await;
    let start = OperationRequest::StartNight { table: 1, buy_in: 500 };
    host.terminal.client.execute(start, |_| {}).await.unwrap();
    host.terminal.types("quit").await;
    assert!(host.terminal.process.wait().await.unwrap().success());

    let home = &host.terminal.home;
    assert_eq!(json(home, &["standings", "--night", "2"]).await, tonight);
    let csv = host.runs("standings --nights --csv").await;
    assert!(csv.lines().any(|row| row.starts_with("night 1,") && row.ends_with(&first)), "{csv}");
    assert_eq!(host.runs("standings --nights").await.lines().count(), 4);
    assert!(fails(home, &["standings", "--night", "4"]).await.contains("the latest is night 3"));
    fs::remove_dir_all(home.join("journal")).unwrap();
    answer(home, &["game", "restore"]).await;
    assert_eq!(host.runs("standings --nights --csv").await, csv);
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn approval_survives_a_restore_and_unseats_strangers() {
    let mut host = Hosting::start("").await;
    let home = host.terminal.home.clone();
    let ticket = host.runs("invite --chips 100").await;
    let stranger = Terminal::join(host.directory.path(), "stranger", &ticket, &[]);
    stranger.prints("your name is").await;
    stranger.runs(&["sit", "1"]).await;
    host.terminal.catches_up_with(&stranger).await;
    drop(stranger);
    let backups = host.directory.path().join("backups");
    let backups = backups.to_str().unwrap();
    answer(&home, &["backup", "create", "--target", backups]).await;
    host.runs("invite --group --approve").await;
    host.stop().await;

    fs::remove_dir_all(home.join("journal")).unwrap();
    // The host may not have made a backup of its own yet.
    let _ = fs::remove_dir_all(home.join("game-backups"));
    answer(&home, &["game", "restore", "--target", backups]).await;
    host.resume("").await;
    host.terminal.prints("have lost their seats").await;
    let game = host.game().await;
    assert!(game.invitation.unwrap().needs_approval && game.removed.is_empty());
    assert_eq!(host.terminal.client.table(1).await.unwrap().seats, []);
}

/// Returns the options of the `host` command in a printed line, except one that [`Terminal`] adds.
fn advised(line: &str) -> Vec<String> {
    shlex::split(&line.split_once(" host ").unwrap().1.replace(" --lan off", "")).unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn house_rules_outlast_their_table_and_a_tournament() {
    let mut host = Hosting::start("--rules crapless --min 5").await;
    let rules =
        async |host: &Hosting| json(&host.terminal.home, &["table", "show"]).await["rules"].clone();
    let before = rules(&host).await;
    host.runs("game last-hand").await;
    host.terminal.prints("table has closed").await;
    host.restart("--tournament").await;
    assert_ne!(rules(&host).await, before);
    host.restart("--new-night").await;
    assert_eq!(rules(&host).await, before);
    let refusal = fails(&host.terminal.home, &["invite", "--group", "--chips", "4"]).await;
    assert!(refusal.contains("below the minimum bet of 5"), "{refusal}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn host_with_guests_is_told_to_back_up_and_the_second_disk_keeps_up() {
    let mut host = Hosting::start("--bots 1 --lobby").await;
    host.wait_for_player().await;
    assert!(!host.is_told_to_back_up().await);
    let ben = host.guest("ben").await;
    ben.prints("your name is").await;
    host.terminal.catches_up_with(&ben).await;
    drop(ben);
    assert!(host.is_told_to_back_up().await);
    host.quit().await;
    assert!(host.is_told_to_back_up().await);
    let mut options = advised(&host.terminal.prints("To keep backing up").await);
    assert_eq!(options[4..].join(" "), "--bots 1 --lobby --backup FOLDER");
    host.resume("--backup off").await;
    assert!(!host.is_told_to_back_up().await);
    host.stop().await;

    let disk = host.directory.path().join("disk").display().to_string();
    options.splice(8.., [&disk, "--backup-every", "1s"].map(String::from));
    host.resume_exactly(&options).await;
    // The backup of the start may have the first payment, but not the second.
    for _ in 0..2 {
        host.runs("game rebuy ben 5").await;
        let paid = host.terminal.client.status().await.unwrap().height;
        until("the disk has the payment", async || {
            let backups = backup::list(&Directory::new(disk.as_ref())).unwrap().backups;
            backups.iter().any(|backup| backup.newest.0 >= paid).then_some(())
        })
        .await;
    }
}

#[cfg(unix)]
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn backups_resume_when_their_disk_returns() {
    let place = tempfile::tempdir().unwrap();
    let [link, disk, away] = ["link", "disk", "away"].map(|name| place.path().join(name));
    fs::create_dir(&disk).unwrap();
    std::os::unix::fs::symlink(&disk, &link).unwrap();
    let host = Hosting::start(&format!("--backup {} --backup-every 1s", link.display())).await;
    for (from, to, should_fail) in [(&disk, &away, true), (&away, &disk, false)] {
        fs::rename(from, to).unwrap();
        until("the status follows the disk", async || {
            let life = host.terminal.client.condition().await.unwrap().life?;
            (life.reasons.iter().any(|it| it.part == "backup") == should_fail).then_some(())
        })
        .await;
    }
}
