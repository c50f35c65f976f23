//! A host whose clock was once a month fast: nights and links still end in real time. So do
//! idempotency keys after a break. The tests need `faketime`.

mod idempotency;

use std::fs;

use bitcraps_api::{GameInvitationView, GameView};
use bitcraps_host::sys::clock::unix_ms;
use jiff::Timestamp;
use tempfile::TempDir;

use crate::cli::command;
use crate::cluster::{free_place, until};
use crate::night::Terminal;
use crate::support::{FAKETIME_LIBRARY, has};

const HOUR_MS: u64 = 3_600_000;
const WEEK: u64 = 7 * 24;
const MONTH: u64 = 30 * 24;

/// A computer whose clock can be set.
struct Laptop {
    directory: TempDir,
    listen: String,
}

impl Laptop {
    fn new() -> Option<Self> {
        has("faketime", "the tests of a fast clock")
            .then(|| Self { directory: tempfile::tempdir().unwrap(), listen: free_place() })
    }

    /// Sets the clock that many hours after the test's own.
    fn set_clock(&self, hours: u64) {
        let draft = self.directory.path().join("draft");
        fs::write(&draft, format!("+{hours}h\n")).unwrap();
        fs::rename(draft, self.directory.path().join("clock")).unwrap();
    }

    fn start(&self, hours: u64, arguments: &[&str]) -> Terminal {
        self.set_clock(hours);
        let home = self.directory.path().join("host");
        let mut command = command(&home, arguments);
        command
            .args(["--listen", &self.listen, "--web", "off", "--lan", "off", "--log", "warn"])
            .env("LD_PRELOAD", &*FAKETIME_LIBRARY)
            .env("FAKETIME_TIMESTAMP_FILE", self.directory.path().join("clock"))
            .envs(["FAKETIME_CACHE_DURATION", "DONT_FAKE_MONOTONIC"].map(|name| (name, "1")));
        Terminal::attach("host", home, command)
    }

    async fn host(&self, hours: u64, expected: &str) -> Terminal {
        let host = self.start(hours, &["host", "--no-qr"]);
        let line = host.prints("hosting ").await;
        assert!(line.contains(expected), "{line}");
        host
    }

    fn guest(&self, name: &'static str, ticket: &str) -> Terminal {
        Terminal::join(self.directory.path(), name, ticket, &["--peers", &self.listen])
    }
}

async fn stop(mut terminal: Terminal) {
    terminal.process.kill().await.unwrap();
}

async fn game(host: &Terminal) -> GameView {
    let own = until("the node runs", async || host.client.status().await.ok()).await.peer;
    host.client.game(&own).await.unwrap()
}

async fn link(host: &Terminal) -> GameInvitationView {
    game(host).await.invitation.unwrap()
}

async fn ticket(host: &Terminal) -> String {
    host.client.current_invitation().await.unwrap().ticket
}

/// Asserts that the link ends `hours` after a moment since `since_ms`, within a reading's error.
async fn assert_ends(host: &Terminal, since_ms: u64, hours: u64) {
    let ends_ms = link(host).await.expires_ms;
    assert!((since_ms..unix_ms() + 3_000).contains(&(ends_ms - hours * HOUR_MS)), "{ends_ms}");
    assert_eq!(host.client.current_invitation().await.unwrap().expires_ms, ends_ms);
}

/// Waits until another node, which has only the chain, finds the link expired.
async fn expires_on_chain(guest: &Terminal, host: &str) {
    let has_expired =
        async || guest.client.game(host).await.ok()?.invitation?.expired.then_some(());
    until("the link expires on the chain", has_expired).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn a_new_night_begins_after_a_real_week() {
    let Some(laptop) = Laptop::new() else { return };
    let since_ms = unix_ms();
    stop(laptop.host(MONTH, "night 1 begins").await).await;
    let host = laptop.host(0, "night 1 continues").await;
    host.prints("the game's time is 30 days ahead").await;
    stop(host).await;
    stop(laptop.host(WEEK, "night 2 begins").await).await;

    let host = laptop.host(WEEK + 11, "night 2 continues").await;
    assert_ends(&host, since_ms, WEEK + 12).await;
    let shown = command(&host.home, &["game", "show"]).env("TZ", "UTC0").output().await.unwrap();
    let shown = String::from_utf8(shown.stdout).unwrap();
    let is_shown = |ms: u64| {
        let time = Timestamp::from_millisecond((ms + WEEK * HOUR_MS).cast_signed()).unwrap();
        shown.contains(&format!("2, since {}", time.strftime("%F")))
    };
    assert!(is_shown(since_ms) || is_shown(unix_ms()), "{shown}");
    stop(host).await;
    laptop.host(WEEK + 13, "night 3 begins").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn a_link_admits_for_twelve_real_hours() {
    let Some(laptop) = Laptop::new() else { return };
    let since_ms = unix_ms();
    let host = laptop.host(MONTH, "night 1 begins").await;
    let own = host.key().await;
    let first = ticket(&host).await;
    stop(host).await;
    stop(laptop.host(0, "night 1 continues").await).await;

    let host = laptop.host(11, "night 1 continues").await;
    assert_ends(&host, since_ms, 12).await;
    let anna = laptop.guest("anna", &first);
    anna.prints("your name is anna").await;
    // The block after a restart has the time of the last votes. After a pause between two blocks,
    // that is too late for the node's first attempt to end the link.
    let height = async || host.client.status().await.unwrap().height;
    let played = height().await;
    until("an idle block", async || (height().await > played).then_some(())).await;
    stop(host).await;

    // `host` would begin a night, and renew the link.
    let host = laptop.start(13, &["node"]);
    let ended = link(&host).await;
    assert_eq!((ended.expired, ended.revoked, ended.taken, ended.places), (true, false, 1, 8));
    expires_on_chain(&anna, &own).await;
    laptop.guest("ben", &first).prints("this link has expired").await;
    assert_eq!(link(&host).await, ended);

    host.runs(&["invite", "--group"]).await;
    let renewed = link(&host).await;
    assert_eq!((renewed.key, renewed.places, renewed.expired), (ended.key, 8, false));
    assert_ends(&host, since_ms, 25).await;
    anna.catches_up_with(&host).await;
    laptop.set_clock(26);
    expires_on_chain(&anna, &own).await;
}
