//! Programs that real nodes run beside themselves: those that come with the project do their work, and
//! broken ones leave the node as it is.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use bitcraps_api::{Code, EventView, OperationRequest, PluginView, StatusView};
use bitcraps_host::api::Consistency;
use bitcraps_tokio::api_client::{Client, ClientError};
use rustix::process::{Pid, Signal, kill_process, test_kill_process};
use serde_json::Value;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::time::timeout;

use crate::cli::{answer, fails, run};
use crate::cluster::{Cluster, Member, until};
use crate::deadline::cpu_share;
use crate::wait::in_time;

const OURS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/plugins");

/// Returns whether a plugin can run Python, and reports it if not. The tests' nodes have no `PATH`,
/// so they use the default one. On macOS, that may have only a stub which fails.
fn has_python() -> bool {
    let mut python = std::process::Command::new("python3");
    python.env_clear().env("PATH", "/usr/local/bin:/usr/bin:/bin");
    let found =
        python.args(["-c", "import http.client"]).output().is_ok_and(|it| it.status.success());
    if !found {
        crate::skip::left_out("`python3` in /usr/local/bin or /usr/bin");
    }
    found
}

/// Starts a node again with these plugins.
async fn with_plugins(cluster: &mut Cluster, index: usize, plugins: &str) -> Client {
    let member = &mut cluster.members[index];
    std::fs::write(member.data_dir.join("bitcraps.toml"), plugins).unwrap();
    if member.process.is_some() {
        cluster.kill(index).await;
    }
    cluster.restart(index).await;
    cluster.members[index].client.clone()
}

async fn plugin(node: &Client, name: &str) -> PluginView {
    let plugins = node.condition().await.unwrap().plugins;
    plugins.into_iter().find(|plugin| plugin.name == name).unwrap()
}

fn folder(member: &Member, name: &str) -> PathBuf {
    member.data_dir.join("plugins").join(name)
}

fn code<T>(answer: Result<T, ClientError>) -> Option<Code> {
    match answer {
        Ok(_) => None,
        Err(ClientError::Refused(failure)) => Some(failure.code),
        Err(error) => panic!("{error}"),
    }
}

fn bet(table: u32, round: u64, bet: &str, amount: u64) -> OperationRequest {
    OperationRequest::Bet { table, round, bet: bet.into(), amount }
}

fn resident_kilobytes(member: &Member) -> u64 {
    crate::support::resident_kilobytes(member.process.as_ref().unwrap().id().unwrap())
}

/// Prints and asks without end, in as many threads as it has connections.
const FLOOD: &str = r#"
import http.client, json, socket, threading
class Node(http.client.HTTPConnection):
    def connect(self):
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.connect("api.sock")
def ask(path, body=None):
    while True:
        try:
            node = Node("localhost")
            node.request("POST" if body else "GET", path, body, {"Content-Type": "application/json"})
            node.getresponse().read(100000)
            node.close()
        except (OSError, http.client.HTTPException):
            pass
bet = json.dumps({"operation": {"type": "bet", "table": 1, "round": 1, "bet": "pass", "amount": 5}})
for path, body in [("/v1/supply", None), ("/v1/tables/1/hands", None), ("/v1/events?after=0", None), ("/v1/transactions", bet)] * 3:
    threading.Thread(target=ask, args=(path, body), daemon=True).start()
while True:
    print("x" * 5000, flush=True)
"#;

/// Does so many payments. Returns the views and blocks that they took, and how many there were a second.
async fn pay(member: &Member, to: &str, times: u32) -> (u64, u64, f64) {
    let (before, begun) = (member.client.status().await.unwrap(), Instant::now());
    for _ in 0..times {
        member.pay(to).await;
    }
    let pace = f64::from(times) / begun.elapsed().as_secs_f64();
    let after = member.client.status().await.unwrap();
    (after.view - before.view, after.height - before.height, pace)
}

/// Counts the views without a block for each of four leaders, who take turns, until the node ends.
async fn count_missed_views(member: &Member, missed: &mut [u64; 4]) {
    let mut events = member.client.events().await.unwrap();
    let mut expected = None;
    while let Some(event) = events.next().await.unwrap() {
        if let EventView::Finalized { view, .. } = event {
            for empty in expected.unwrap_or(view)..view {
                missed[(empty % 4) as usize] += 1;
            }
            expected = Some(view + 1);
        }
    }
}

/// Pays until the first node's peak memory stops growing faster than the second's.
///
/// The flood's concurrent replays take up to 25 MB, in steps whose timing depends on the scheduler
/// and on huge pages. That can exceed the limit in two rounds, whereas a leak does so in all.
async fn assert_memory_levels_off(cluster: &Cluster, to: &str) {
    const ROUNDS: usize = 6;
    const MAX_GROWTH_KILOBYTES: u64 = 10_000;
    let memory = |index: usize| resident_kilobytes(&cluster.members[index]);
    let mut peaks = vec![[0, 1].map(memory)];
    for round in 0..ROUNDS {
        pay(&cluster.members[0], to, 400).await;
        let before = peaks[round];
        let after = [0, 1].map(|index| memory(index).max(before[index]));
        println!("peak memory: {before:?} kB became {after:?} kB");
        if after[0] - before[0] < after[1] - before[1] + MAX_GROWTH_KILOBYTES {
            return;
        }
        peaks.push(after);
    }
    panic!("memory keeps growing: {peaks:?} kB");
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn a_node_goes_on_as_before_beside_plugins_that_crash_hang_and_flood() {
    if !has_python() {
        return;
    }
    let mut cluster = Cluster::start(4).await;
    let to = cluster.members[1].address().await;
    cluster.members[0].open_table(1000).await;
    let (views, blocks, pace) = pay(&cluster.members[0], &to, 40).await;
    println!("alone: {views} views, {blocks} blocks, {pace:.0} payments a second");
    let plugins = "[[plugin]]\nname = 'crash'\nrun = ['sh', '-c', 'echo out of luck >&2; exit 3']\n\
                   [[plugin]]\nname = 'hang'\nrun = 'sleep 100000'\n\
                   [[plugin]]\nname = 'flood'\nrun = 'python3 flood.py'\nrights = 'read, play'\nbudget = 5\n";
    let flood = folder(&cluster.members[0], "flood");
    std::fs::create_dir_all(&flood).unwrap();
    std::fs::write(flood.join("flood.py"), FLOOD).unwrap();
    let node = with_plugins(&mut cluster, 0, plugins).await;
    let crash = until("the first has crashed again", async || {
        Some(plugin(&node, "crash").await).filter(|crash| crash.restarts > 0)
    })
    .await;
    assert_eq!(crash.reason.as_deref(), Some("exit status: 3: out of luck"));
    pay(&cluster.members[0], &to, 40).await;
    // A view without a block is one whose leader was too slow, which other programs can cause too.
    until("the plugins cost almost no block", async || {
        let mut missed = [0; 4];
        let (views, blocks, pace) = tokio::select! {
            paid = pay(&cluster.members[0], &to, 200) => paid,
            () = count_missed_views(&cluster.members[1], &mut missed) => panic!("no more events"),
        };
        println!("beside them: {views} views, {blocks} blocks, {pace:.0} payments a second");
        println!("views without a block, by leader: {missed:?}");
        // A busy machine delays all leaders, whereas plugins would delay the one that runs them.
        missed.sort_unstable();
        let is_even = missed[3] <= missed[2] + blocks / 20;
        (views <= blocks + blocks / 20 || (is_even && cpu_share() < 0.5)).then_some(())
    })
    .await;
    assert_memory_levels_off(&cluster, &to).await;
    for name in ["hang", "flood"] {
        let plugin = plugin(&node, name).await;
        assert_eq!((plugin.state.as_str(), plugin.restarts), ("running", 0), "{name}");
    }
    let life = node.condition().await.unwrap().life.unwrap();
    assert!(life.reasons.iter().any(|it| it.part == "plugins"), "{life:?}");
    cluster.level().await;
    cluster.agreement.holds();
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn plugin_is_limited_by_its_rights_and_budget() {
    let mut cluster = Cluster::start(1).await;
    let table = cluster.members[0].open_patient_table(10_000).await;
    let plugins = "[[plugin]]\nname = 'reader'\nrun = 'cat'\n\
                   [[plugin]]\nname = 'player'\nrun = 'cat'\nrights = ['read', 'play']\nbudget = 100\n";
    let node = with_plugins(&mut cluster, 0, plugins).await;
    let [reader, player] =
        ["reader", "player"].map(|name| Client::new(&folder(&cluster.members[0], name)));
    let sit = OperationRequest::Sit { table };
    assert_eq!(code(reader.table(table).await), None);
    assert_eq!(code(reader.submit(sit.clone(), true).await), Some(Code::Forbidden));
    assert_eq!(code(reader.chat_lines(Some(table), None).await), Some(Code::Forbidden));
    for (plugin, demand, expected) in [
        (&reader, Consistency::at_least(1), None),
        (&reader, Consistency::FRESH, Some(Code::Forbidden)),
        (&player, Consistency::FRESH, None),
    ] {
        assert_eq!(code(plugin.with_consistency(demand).table(table).await), expected);
    }
    assert_eq!(code(player.cancel().await), Some(Code::Forbidden));
    let to = cluster.members[0].address().await;
    for tool in [
        OperationRequest::StartNight { table, buy_in: 1 },
        OperationRequest::Grant { player: to.clone(), amount: 1 },
        OperationRequest::Remove { table, player: to.clone() },
        OperationRequest::Pause { table },
    ] {
        assert_eq!(code(player.submit(tool, true).await), Some(Code::Forbidden));
    }
    let transfer = OperationRequest::Transfer { to, amount: 1 };
    assert_eq!(code(player.submit(transfer, true).await), Some(Code::Forbidden));

    let waiting = player.with_consistency(Consistency::at_least(u64::MAX));
    let play = async {
        player.table(table).await.unwrap();
        player.execute(sit, |_| {}).await.unwrap();
    };
    tokio::select! {
        biased;
        read = waiting.tables() => panic!("a waiting read held up the plugin: {read:?}"),
        () = play => {}
    }
    let begun = player.seat(table, None).await.unwrap();
    let begun = begun.balance + begun.on_table;
    // All at once, they are still not more than the budget.
    let bets = (0..8).map(|_| player.submit(bet(table, 1, "pass", 30), true));
    let bets = futures_util::future::join_all(bets).await;
    let accepted = bets.into_iter().filter(|bet| bet.is_ok()).count();
    assert_eq!(accepted, 3);
    assert_eq!(plugin(&node, "player").await.left, Some(10));
    // It may win before it loses: whatever happens, the budget holds.
    let mut refused = 0;
    for _ in 0..40 {
        let seat = player.seat(table, None).await.unwrap();
        assert!(seat.balance + 100 >= begun, "{} of {begun}", seat.balance);
        let line = if seat.point.is_none() { "pass" } else { "any7" };
        refused +=
            u32::from(code(player.submit(bet(table, seat.round, line, 45), true).await).is_some());
        let roll = OperationRequest::Roll { table, round: seat.round };
        if code(player.submit(roll, true).await).is_some() {
            break;
        }
    }
    println!("{refused} bets refused");

    // A restart does not renew the budget.
    let left = plugin(&node, "player").await.left.unwrap();
    let node = with_plugins(&mut cluster, 0, plugins).await;
    let seat = player.seat(table, None).await.unwrap();
    let stake = seat.choices.iter().find(|it| it.bet.to_string() == "field").unwrap();
    let whole = player.submit(bet(table, seat.round, "field", stake.minimum.0 + 300), true).await;
    if left < 300 {
        assert_eq!(code(whole), Some(Code::Refused));
    }
    let counted = plugin(&node, "player").await.left.unwrap();
    assert!(counted <= left.max(seat.balance + 100 - begun), "{counted} of {left}");
}

#[tokio::test]
async fn ledger_plugin_is_complete_and_escapes_formulas() {
    if !has_python() {
        return;
    }
    let mut cluster = Cluster::start(1).await;
    let plugins = format!("[[plugin]]\nname = 'ledger'\nrun = ['python3', '{OURS}/ledger.py']\n");
    let node = with_plugins(&mut cluster, 0, &plugins).await;
    let open = OperationRequest::OpenTable { name: "=1+1".into(), rules: None, bank: 1000 };
    cluster.members[0].execute(open).await;
    let file = folder(&cluster.members[0], "ledger").join("ledger.csv");
    let rows = |file: &Path| -> Vec<Vec<String>> {
        let text = std::fs::read_to_string(file).unwrap_or_default();
        let mut reader = csv::Reader::from_reader(text.trim_start_matches('\u{feff}').as_bytes());
        reader.records().map(|row| row.unwrap().iter().map(Into::into).collect()).collect()
    };
    let is_whole = async |node: &Client| {
        let own = node.status().await.unwrap().address;
        let balance = node.account(&own).await.unwrap().balance;
        let rows = rows(&file);
        let sum: i64 = rows.iter().map(|row| row[9].parse::<i64>().unwrap()).sum();
        (sum == balance as i64).then_some(rows)
    };
    let found = until("the ledger has the table", async || {
        is_whole(&node).await.filter(|rows| rows.iter().any(|row| row[4] == "'=1+1"))
    })
    .await;
    // It receives the events that it missed, and none twice.
    let node = with_plugins(&mut cluster, 0, "").await;
    cluster.members[0].execute(OperationRequest::Fund { table: 1, amount: 7 }).await;
    drop(node);
    let node = with_plugins(&mut cluster, 0, &plugins).await;
    let more = until("the ledger goes on", async || {
        is_whole(&node).await.filter(|rows| rows.len() > found.len())
    })
    .await;
    assert_eq!(more[..found.len()], found);
    assert_eq!(more.len(), found.len() + 1, "{more:?}");
}

/// Starts a chat service that rate-limits every other request. Returns its URL and messages.
async fn chat() -> (String, mpsc::UnboundedReceiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/hook", listener.local_addr().unwrap());
    let (sender, told) = mpsc::unbounded_channel();
    tokio::spawn(async move {
        for is_limited in [true, false].into_iter().cycle() {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut request = Vec::new();
            // The body is one JSON object, and the last thing that comes.
            while !request.ends_with(b"}") {
                assert_ne!(stream.read_buf(&mut request).await.unwrap(), 0);
            }
            if is_limited {
                let refusal = b"HTTP/1.1 429 Too Many Requests\r\nRetry-After: 0\r\n\r\n";
                stream.write_all(refusal).await.unwrap();
                continue;
            }
            stream
                .write_all(b"HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n")
                .await
                .unwrap();
            let body = request.split(|byte| *byte == b'\n').next_back().unwrap();
            let body: Value = serde_json::from_slice(body).unwrap();
            sender.send(body["text"].as_str().unwrap().to_owned()).unwrap();
        }
    });
    (url, told)
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn webhook_posts_new_players_and_rolls() {
    if !has_python() {
        return;
    }
    let (url, mut told) = chat().await;
    let mut cluster = Cluster::start(1).await;
    let table = cluster.members[0].open_patient_table(10_000).await;
    let plugins = format!(
        "[[plugin]]\nname = 'webhook'\nrun = ['python3', '{OURS}/webhook.py']\n\
         environment = {{ WEBHOOK_URL = '{url}' }}\n"
    );
    let node = with_plugins(&mut cluster, 0, &plugins).await;
    let member = &cluster.members[0];
    // It learns who sits there when it starts, which takes a while.
    let sat_down = until("the chat is told who sits down", async || {
        member.execute(OperationRequest::Sit { table }).await;
        if let Ok(told) = timeout(Duration::from_secs(2), told.recv()).await {
            return told;
        }
        member.execute(OperationRequest::Stand { table }).await;
        None
    })
    .await;
    let StatusView { peer, .. } = node.status().await.unwrap();
    assert_eq!(sat_down, format!("{} has sat down at table 1", &peer[..8]));
    member.execute(bet(table, 1, "pass", 5)).await;
    member.execute(OperationRequest::Roll { table, round: 1 }).await;
    let [one, other] = node.table(table).await.unwrap().history[0];
    let expected = format!("table 1, roll 1: {one}-{other} = {}", one + other);
    until("the chat is told the dice", async || (told.recv().await? == expected).then_some(()))
        .await;
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn the_player_plays_by_a_file_until_its_bankroll_is_lost() {
    let mut cluster = Cluster::start(1).await;
    let table = cluster.members[0].open_table(100_000).await;
    let own = cluster.members[0].address().await;
    let balance = cluster.members[0].client.account(&own).await.unwrap().balance;
    let home = folder(&cluster.members[0], "reckless");
    std::fs::create_dir_all(&home).unwrap();
    std::fs::write(home.join("strategy.txt"), "pass 5\nany7 5\n").unwrap();
    let plugins = format!(
        "[[plugin]]\nname = 'reckless'\nrun = ['bitcraps-player', 'strategy.txt', '{table}', '30']\n\
         rights = ['read', 'play']\nbudget = 30\n"
    );
    let node = with_plugins(&mut cluster, 0, &plugins).await;
    // The dice are real, and a lucky player lasts for hundreds of rolls: the time limit is for each.
    let (mut round, mut is_finished) = (0, false);
    while !is_finished {
        (round, is_finished) = until("it rolls again or has lost enough", async || {
            let reckless = plugin(&node, "reckless").await;
            assert_eq!((reckless.restarts, reckless.reason), (0, None));
            let is_finished = reckless.state == "finished";
            let next = node.table(table).await.unwrap().round;
            (is_finished || next > round).then_some((next, is_finished))
        })
        .await;
        assert!(round < 5_000, "nobody is that lucky");
    }
    let after = node.account(&own).await.unwrap().balance;
    assert!((balance - 30..balance - 25).contains(&after), "{balance} became {after}");
    let table = node.table(table).await.unwrap();
    println!("{} rolls, {} chips lost", table.round - 1, balance - after);
    assert!(table.seats.is_empty() && table.round > 1);
}

#[tokio::test]
async fn plugin_that_finishes_does_not_hide_one_that_fails() {
    let mut cluster = Cluster::start(1).await;
    let plugins = "[[plugin]]\nname = 'broken'\nrun = ['sh', '-c', 'exit 1']\n\
                   [[plugin]]\nname = 'brief'\nrun = ['sh', '-c', 'echo > up; until [ -e go ]; do sleep 0.05; done']\n";
    let node = with_plugins(&mut cluster, 0, plugins).await;
    let brief = folder(&cluster.members[0], "brief");
    until("one has failed, and the other runs", async || {
        (plugin(&node, "broken").await.reason.is_some() && brief.join("up").exists()).then_some(())
    })
    .await;
    std::fs::write(brief.join("go"), "").unwrap();
    until("it finishes", async || (plugin(&node, "brief").await.state == "finished").then_some(()))
        .await;
    let life = node.condition().await.unwrap().life.unwrap();
    assert!(life.reasons.iter().any(|reason| reason.part == "plugins"), "{life:?}");
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn stopping_a_node_terminates_even_unresponsive_plugins() {
    let mut cluster = Cluster::start(1).await;
    let plugins = "[[plugin]]\nname = 'polite'\nrun = ['sh', '-c', 'trap \"\" TERM; echo > up; cat > /dev/null; echo bye > said']\n\
                   [[plugin]]\nname = 'stubborn'\nrun = ['sh', '-c', 'trap \"\" TERM; echo $$ > id; while :; do sleep 1; done']\n";
    let node = with_plugins(&mut cluster, 0, plugins).await;
    let member = &mut cluster.members[0];
    let [up, said, id] = [("polite", "up"), ("polite", "said"), ("stubborn", "id")]
        .map(|(name, file)| folder(member, name).join(file));
    let id = until("both run", async || {
        let polite = plugin(&node, "polite").await;
        let id = std::fs::read_to_string(&id).ok().filter(|id| id.ends_with('\n'))?;
        (polite.state == "running" && up.exists()).then_some(id)
    })
    .await;
    let mut process = member.process.take().unwrap();
    let group = Pid::from_raw(process.id().unwrap().cast_signed()).unwrap();
    kill_process(group, Signal::TERM).unwrap();
    let ended = in_time(process.wait()).await.unwrap().unwrap();
    assert!(ended.success());
    assert_eq!(std::fs::read_to_string(said).unwrap(), "bye\n");
    assert!(test_kill_process(Pid::from_raw(id.trim().parse().unwrap()).unwrap()).is_err());
}

#[tokio::test]
async fn a_killed_node_takes_its_plugins_and_their_children_with_it() {
    let mut cluster = Cluster::start(1).await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    // The connection is open while either process lives. Neither reads after the first event.
    let plugins = format!(
        "[[plugin]]\nname = 'deaf'\nrun = ['bash', '-c', 'trap \"\" TERM; \
         exec 3<>/dev/tcp/127.0.0.1/{port}; read event; sleep 600 & echo >&3; wait']\n"
    );
    with_plugins(&mut cluster, 0, &plugins).await;
    let (mut stream, _) = in_time(listener.accept()).await.unwrap().unwrap();
    cluster.members[0].open_table(1000).await;
    assert_eq!(in_time(stream.read_u8()).await.unwrap().unwrap(), b'\n');
    cluster.kill(0).await;
    assert_eq!(in_time(stream.read(&mut [0])).await.unwrap().unwrap(), 0);
}

#[tokio::test]
async fn status_and_config_check_report_plugins() {
    let mut cluster = Cluster::start(1).await;
    let plugins = "chat = false\n[[plugin]]\nname = 'a'\nrun = 'cat'\n\
                   [[plugin]]\nname = 'b'\nrun = './missing x'\nenabled = false\n";
    with_plugins(&mut cluster, 0, plugins).await;
    let home = cluster.members[0].data_dir.clone();
    let status = answer(&home, &["status"]).await;
    assert!(status.contains("plugin a: running\n") && status.contains("plugin b: off"), "{status}");
    answer(&home, &["config", "check"]).await;
    let silent = fails(&home, &["chat", "1", "hello"]).await;
    assert!(silent.contains("the chat is switched off here"), "{silent}");
    let shown = answer(&home, &["config", "show"]).await;
    assert!(shown.contains("a: cat (read)") && shown.contains("(read, off)"), "{shown}");
    std::fs::write(home.join("bitcraps.toml"), plugins.replace("enabled = false", "")).unwrap();
    let output = run(&home, &["config", "check"]).await;
    let said = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{said}");
    assert!(said.contains("plugin b: run: cannot find"), "{said}");
    std::fs::create_dir(home.join("plugins/b")).unwrap();
    std::fs::write(home.join("plugins/b/missing"), "#!/bin/sh\n").unwrap();
    let output = run(&home, &["config", "check"]).await;
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(said.contains("is not executable; run: chmod +x"), "{said}");
}

#[tokio::test]
async fn a_plugin_has_its_own_idempotency_keys_and_retries_cost_no_budget() {
    let mut cluster = Cluster::start(1).await;
    let table = cluster.members[0].open_patient_table(10_000).await;
    let settings = "[[plugin]]\nname = 'bot'\nrun = ['/bin/sh', '-c', 'while read line; do :; done']\n\
                    rights = ['read', 'play']\nbudget = 10\n";
    let keyed = |client: &Client, key: &str| client.with_idempotency_key(key.parse().ok());
    let bot = Client::new(&folder(&cluster.members[0], "bot"));
    let stake = async |key| keyed(&bot, key).execute(bet(table, 1, "pass", 10), |_| {}).await;
    for _ in 0..2 {
        let owner = with_plugins(&mut cluster, 0, settings).await;
        keyed(&owner, "a").execute(OperationRequest::Sit { table }, |_| {}).await.unwrap();
        let (one, other) = tokio::join!(stake("a"), stake("a"));
        assert_eq!(one.unwrap(), other.unwrap());
        assert_eq!(code(stake("b").await), Some(Code::Refused));
        assert_eq!(owner.seat(table, None).await.unwrap().on_table, 10);
    }
    let owner = with_plugins(&mut cluster, 0, settings).await;
    until("the status shows the spent budget before any new bet", async || {
        (plugin(&owner, "bot").await.left == Some(0)).then_some(())
    })
    .await;
}
