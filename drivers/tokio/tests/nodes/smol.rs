//! Nodes of the light program: beside those of the usual one in one network, and under the same bad
//! treatment.

use std::path::{Path, PathBuf};
use std::process::ExitStatus;

use bitcraps_api::OperationRequest;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::UnixStream;
use tokio::process::Command;
use tokio::sync::OnceCell;

use crate::cli::BITCRAPS;
use crate::cluster::{Cluster, Member, until};
use crate::process::send_sigterm;
use crate::wait::in_time;

/// The light program, of the same profile as the usual one. A whole `cargo test` has built it;
/// where it is missing or older than its sources, it is built here.
async fn light() -> PathBuf {
    static BUILT: OnceCell<PathBuf> = OnceCell::const_new();
    let program = Path::new(BITCRAPS).with_file_name("bitcraps-smol");
    let build = async || if is_new(&program) { program.clone() } else { build().await };
    BUILT.get_or_init(build).await.clone()
}

/// Whether no source of the light program is younger than the program.
fn is_new(program: &Path) -> bool {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let crates = ["protocol", "drivers/store", "drivers/practice", "drivers/host", "drivers/smol"];
    let mut waiting = crates.map(|it| root.join(it).join("src")).to_vec();
    let age = |path: &Path| std::fs::metadata(path).and_then(|it| it.modified()).ok();
    let Some(built) = age(program) else { return false };
    while let Some(path) = waiting.pop() {
        if path.is_dir() {
            let inside = std::fs::read_dir(&path).unwrap();
            waiting.extend(inside.map(|entry| entry.unwrap().path()));
        } else if age(&path).is_none_or(|changed| changed > built) {
            return false;
        }
    }
    true
}

async fn build() -> PathBuf {
    let directory = Path::new(BITCRAPS).parent().unwrap();
    let mut cargo = Command::new(env!("CARGO"));
    cargo.arg(if cfg!(slow_tests) { "test-all" } else { "test" });
    // `program` is the test of `bitcraps-smol`. At the root and with `main`, which shares its
    // parser with the derive macros, cargo reuses the core that it has built for this test.
    cargo.args(["--quiet", "--no-run", "--test", "program", "--test", "main"]);
    cargo.arg("--target-dir").arg(directory.parent().unwrap());
    cargo.current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("../.."));
    // Cargo sets these for a test, and would compile `ring` and all its users again for them.
    for (name, _) in std::env::vars_os() {
        if ["CARGO_PKG_", "CARGO_MANIFEST_"].iter().any(|it| name.to_string_lossy().starts_with(it))
        {
            cargo.env_remove(name);
        }
    }
    if directory.ends_with("release") {
        cargo.arg("--release");
    }
    assert!(cargo.status().await.unwrap().success());
    directory.join("bitcraps-smol")
}

fn usual() -> PathBuf {
    BITCRAPS.into()
}

/// Two nodes of each program play, and all see the same results.
async fn play(rolls: u64) {
    let programs = [usual(), light().await, usual(), light().await];
    let others = |index| (0..4).filter(|other| *other != index).collect();
    let cluster = Cluster::made_of(&programs, others, &[]).await;
    let table = cluster.members[1].open_patient_table(500_000).await;
    cluster.spread().await;
    let players = &cluster.members[..2];
    let mut keys = Vec::new();
    for player in players {
        keys.push(player.client.status().await.unwrap().peer);
        player.execute(OperationRequest::Sit { table }).await;
    }
    for _ in 0..rolls {
        let view = players[0].client.table(table).await.unwrap();
        let round = view.round;
        for (player, key) in players.iter().zip(&keys) {
            let at = format!("{} is at round {round}", player.name);
            until(&at, async || {
                let view = player.client.table(table).await.unwrap();
                (view.round == round && !view.rolling).then_some(())
            })
            .await;
            let bets = player.client.table(table).await.unwrap().bets;
            let has_line = bets.iter().any(|bet| bet.player == *key);
            // A shooter needs a line bet; it stays up until it is decided, the other for a roll.
            for bet in ["pass", "field"].into_iter().skip(usize::from(has_line)) {
                let bet = bet.to_owned();
                player.execute(OperationRequest::Bet { table, round, bet, amount: 5 }).await;
            }
        }
        cluster.spread().await;
        let shooter = players[0].client.table(table).await.unwrap().shooter.unwrap();
        let shooter = keys.iter().position(|key| *key == shooter).unwrap();
        players[shooter].execute(OperationRequest::Roll { table, round }).await;
        until("the roll is settled", async || {
            (players[0].client.table(table).await.unwrap().round > round).then_some(())
        })
        .await;
    }
    let supply = cluster.level().await;
    cluster.agreement.holds();
    println!("{rolls} rolls, then everywhere: {supply:?}");
    for (member, program) in cluster.members.iter().zip(&programs) {
        let size = std::fs::metadata(program).unwrap().len();
        let name = program.file_name().unwrap().display();
        println!("{}: {name}, {size} bytes, {}", member.name, resident(member));
    }
}

/// Returns a node's resident memory, as the system reports it.
fn resident(member: &Member) -> String {
    let process = member.process.as_ref().unwrap().id().unwrap();
    let status = std::fs::read_to_string(format!("/proc/{process}/status")).unwrap_or_default();
    let line = |name: &str| status.lines().find(|line| line.starts_with(name)).map(str::to_owned);
    let [now, most] = ["VmRSS:", "VmHWM:"].map(|name| line(name).unwrap_or_default());
    format!("{now}, {most}").split_whitespace().collect::<Vec<_>>().join(" ")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn nodes_of_both_programs_play_with_equal_roots() {
    play(20).await;
}

/// `cargo test --release -p bitcraps-tokio --test nodes a_hundred_rolls -- --ignored --nocapture`
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "takes minutes where it is not optimised"]
async fn nodes_of_both_programs_play_a_hundred_rolls_with_equal_roots() {
    play(100).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn light_node_plays_on_smol() {
    crate::light::plays(&light().await).await;
}

#[tokio::test]
async fn idempotency_keys_work_on_smol() {
    crate::idempotency::duplicates_pay_once(light().await).await;
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn limits_work_on_smol() {
    crate::limits::owner_gets_through(light().await).await;
    crate::limits::overload_has_a_retry_hint(light().await).await;
}

#[tokio::test]
async fn guards_are_obeyed_on_smol() {
    crate::guards::unobeyed_guards_are_refused(light().await).await;
    crate::guards::replays_are_marked(light().await).await;
}

#[tokio::test]
async fn consistent_reads_work_on_smol() {
    crate::reads::demands_are_met(light().await, &[]).await;
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn cut_off_node_refuses_reads_on_smol() {
    crate::reads::stale_figures_need_a_request(light().await).await;
}

async fn single_validator(program: PathBuf) -> Cluster {
    Cluster::made_of(&[program], |_| Vec::new(), &[]).await
}

fn socket(member: &Member) -> PathBuf {
    member.data_dir.join("api.sock")
}

/// Sends SIGTERM, and returns the exit status.
async fn terminate(cluster: &mut Cluster) -> ExitStatus {
    let process = cluster.members[0].process.as_mut().unwrap();
    send_sigterm(process.id().unwrap());
    in_time(process.wait()).await.unwrap().unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bad_requests_get_typed_errors_on_smol() {
    let mut cluster = single_validator(light().await).await;
    crate::requests::bad_ones_get_typed_answers(&socket(&cluster.members[0])).await;
    cluster.level().await;
    assert_eq!(terminate(&mut cluster).await.code(), Some(0));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn stalled_api_clients_time_out_without_blocking_others() {
    for program in [usual(), light().await] {
        let mut cluster = single_validator(program.clone()).await;
        let member = &cluster.members[0];
        let mut stalled = Vec::new();
        for index in 0..70 {
            let mut stream = UnixStream::connect(socket(member)).await.unwrap();
            let begun: &[u8] = match index % 3 {
                0 => b"",
                1 => b"GET /v1/status HTTP/1.1\r\nHost: local",
                _ => {
                    b"POST /v1/transactions HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\
                      Content-Type: application/json\r\n\r\n{"
                }
            };
            stream.write_all(begun).await.unwrap();
            stalled.push(stream);
        }
        in_time(member.client.status()).await.unwrap().unwrap();
        for mut stream in stalled {
            let end = async { while stream.read(&mut [0; 512]).await.is_ok_and(|n| n > 0) {} };
            in_time(end).await.expect("the node ends the connection");
        }
        cluster.level().await;
        assert_eq!(terminate(&mut cluster).await.code(), Some(0));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn smol_shutdown_ends_streams_and_stalled_requests() {
    let mut cluster = single_validator(light().await).await;
    let member = &cluster.members[0];
    let mut events = member.client.events().await.unwrap();
    let mut stalled = UnixStream::connect(socket(member)).await.unwrap();
    let begun = b"POST /v1/transactions HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\
                  Content-Type: application/json\r\n\r\n{";
    stalled.write_all(begun).await.unwrap();
    assert_eq!(terminate(&mut cluster).await.code(), Some(0));
    let rest = async { while events.next().await.unwrap().is_some() {} };
    in_time(rest).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn smol_binary_does_not_depend_on_tokio() {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args([
        "tree",
        "--package",
        "bitcraps-smol",
        "--edges",
        "normal,build",
        "--prefix",
        "none",
    ]);
    let tree = cargo.current_dir(env!("CARGO_MANIFEST_DIR")).output().await.unwrap();
    let tree = String::from_utf8(tree.stdout).unwrap();
    assert!(tree.lines().any(|line| line.starts_with("smol v")), "{tree}");
    let found: Vec<_> = tree.lines().filter(|line| line.contains("tokio")).collect();
    assert!(found.is_empty(), "{found:?}");
}
