//! The bots of `host --bots`. Each has its own node and key, and is an ordinary member of the game.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::{Duration, Instant};

use anyhow::{Context as _, anyhow, ensure};
use bitcraps_api::{CauseCode, OperationRequest};
use bitcraps_host::config::{Overrides, Settings};
use bitcraps_host::runtime::old_branch;
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::data_dir::layout::GAME_STATE;
use bitcraps_store::{Identity, files};
use bitcraps_tokio::api_client::{Client, ClientError};
use bitcraps_tokio_node::runtime::Running;
use tokio::sync::watch;
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::{sleep, timeout};

use crate::cli::bot;
use crate::cli::bot::humans::{Humans, Wait};
use crate::cli::exit::{Stopped, cause, sentence};
use crate::cli::keys::load_or_create;
use crate::cli::output::aside;
use crate::cli::requests::execute;
use crate::cli::restore::reset::reset;

/// The directory of the bots' nodes, inside the host's.
const DIRECTORY: &str = "bots";
/// A bot with less than this fraction of a buy-in gets a re-buy when it joins a table.
const REBUY_DIVISOR: u64 = 10;
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The bounds of the delay before a restart after a disk error, which doubles.
const FIRST_DELAY: Duration = Duration::from_secs(1);
const MAX_DELAY: Duration = Duration::from_secs(30);
const LEAVE_TIMEOUT: Duration = Duration::from_secs(30);
pub(crate) const NO_LISTENER: &str =
    "bots need a node that listens; omit --listen off and --isolated";

/// The bots that a night needs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Wanted {
    pub(super) count: u8,
    pub(super) table: u32,
    pub(super) buy_in: u64,
    pub(super) has_equal_chips: bool,
}

/// The settings that all bots of a game share.
#[derive(Clone)]
struct Seat {
    host: Client,
    /// The address of the host's node.
    peer: SocketAddr,
    humans: Humans,
    wanted: watch::Receiver<Wanted>,
}

/// Runs the bots that are `wanted` in the background. They stop when the result is dropped.
pub(crate) fn start(
    running: &Running,
    host: &Client,
    wanted: watch::Receiver<Wanted>,
    humans: &Humans,
) -> JoinSet<()> {
    let mut task = JoinSet::new();
    if let Some(peer) = running.listens_on().map(local_address) {
        humans.set_wait(Wait::Always);
        let seat = Seat { host: host.clone(), peer, humans: humans.clone(), wanted };
        task.spawn(supervise(DataDir::new(running.data_dir()), seat));
    }
    task
}

/// Starts each bot's task when it is first wanted.
async fn supervise(home: DataDir, mut seat: Seat) {
    // Each bot must know the others before they play, or it would take them for people.
    let known = watch::Sender::new(Wanted::default());
    let mut requested = std::mem::replace(&mut seat.wanted, known.subscribe());
    let mut bots = JoinSet::new();
    let mut started = 0;
    seat.humans.set_bots(seat.humans.bots());
    loop {
        let wanted = *requested.borrow_and_update();
        let numbers = started + 1..=wanted.count;
        started = started.max(wanted.count);
        for number in numbers.clone() {
            // The bot's task repeats this, and reports a failure.
            drop(introduce(&seat, &home, number).await);
        }
        known.send_replace(wanted);
        for number in numbers {
            bots.spawn(serve(seat.clone(), home.clone(), number));
        }
        if requested.changed().await.is_err() {
            return;
        }
    }
}

/// Returns the public keys of all bots that the game in `home` has had.
pub(super) fn keys(home: &DataDir) -> Vec<String> {
    let bots = files::entries(&home.directory().join(DIRECTORY)).unwrap_or_default();
    let identities = bots.iter().filter_map(|bot| Identity::outside(bot).ok()?);
    identities.map(|identity| identity.address.peer.to_string()).collect()
}

/// Prepares a bot's directory, and tells the others that its key is not a person's.
async fn introduce(seat: &Seat, home: &DataDir, number: u8) -> anyhow::Result<DataDir> {
    let home = home.clone();
    let (data_dir, key) = spawn_blocking(move || prepare(&home, number)).await??;
    seat.humans.add_bot(key);
    Ok(data_dir)
}

/// Creates a bot's directory if necessary, and returns it with the bot's key.
fn prepare(home: &DataDir, number: u8) -> anyhow::Result<(DataDir, String)> {
    let data_dir = DataDir::new(&home.directory().join(DIRECTORY).join(number.to_string()));
    data_dir.adopt(&home.genesis()?)?;
    let keys = home.keys()?;
    if keys.keys.is_empty() {
        // The game may have been private before `host --public`.
        files::ignore_missing(files::remove_file(data_dir.directory().join(GAME_STATE)))?;
    } else {
        data_dir.keep_keys(&keys.encode())?;
    }
    let key = load_or_create(&data_dir, None)?.0.address().peer.to_string();
    Ok((data_dir, key))
}

/// Runs a bot whenever it is wanted, until it fails for another reason than the disk.
async fn serve(mut seat: Seat, home: DataDir, number: u8) {
    let (name, mut delay) = (bot::bot_name(number.into()), FIRST_DELAY);
    while seat.wanted.wait_for(|wanted| wanted.count >= number).await.is_ok() {
        let started = Instant::now();
        let played = async { run(&seat, &introduce(&seat, &home, number).await?, number).await };
        let Err(error) = played.await else { continue };
        if !is_disk_error(&error) {
            return aside(&format!("warning: {name} has stopped: {}", sentence(&error)));
        }
        if started.elapsed() > MAX_DELAY {
            delay = FIRST_DELAY;
        }
        if delay == FIRST_DELAY {
            let reason = sentence(&error);
            aside(&format!("warning: {name} pauses until it can write its files: {reason}"));
        }
        sleep(delay).await;
        delay = MAX_DELAY.min(2 * delay);
    }
}

fn is_disk_error(error: &anyhow::Error) -> bool {
    let cause = cause(error);
    let is_io = !error.is::<ClientError>() && error.chain().any(|it| it.is::<std::io::Error>());
    is_io || cause.is(CauseCode::DISK_FULL) || cause.is(CauseCode::STORAGE_ERROR)
}

async fn run(seat: &Seat, data_dir: &DataDir, number: u8) -> anyhow::Result<()> {
    let played = run_node(seat, data_dir, number).await;
    if !old_branch::is_marked(data_dir.directory()) {
        return played;
    }
    // The bots belong to the host, who chose to restore the game.
    let stopped = data_dir.clone();
    spawn_blocking(move || reset(&stopped, false)).await??;
    let name = bot::bot_name(number.into());
    aside(&format!("{name} now follows the restored game; no action is needed"));
    run_node(seat, data_dir, number).await
}

/// Runs one bot's node, and plays from night to night until the bot is no longer wanted.
async fn run_node(seat: &Seat, data_dir: &DataDir, number: u8) -> anyhow::Result<()> {
    let off = || Some("off".to_owned());
    let mut flags = Overrides::in_dir(data_dir.directory());
    flags.layer.listen = off();
    flags.layer.lan = off();
    flags.layer.exchange = off();
    flags.layer.peers = Some(vec![seat.peer.to_string()]);
    flags.layer.history = Some("light".to_owned());
    let node = Running::launch(&Settings::load(flags, [])?.settings, None, false).await?;
    // The host's node knows the cause of a stall. This one would call the host absent.
    node.handle().mute_diagnostics();
    let client = Client::new(data_dir.directory());
    let address = node.address().to_string();
    let nights = async {
        let mut wanted = seat.wanted.clone();
        loop {
            let night = *wanted.borrow();
            if night.count < number {
                return Ok(());
            }
            let is_over = |now: &Wanted| now.count < number || now.table != night.table;
            tokio::select! {
                played = play(seat, &client, &address, number, night) => return played,
                is_open = async { wanted.wait_for(is_over).await.is_ok() } => {
                    ensure!(is_open, "the host has stopped");
                }
            }
            leave(&client, night.table).await;
        }
    };
    let played = tokio::select! {
        played = nights => played,
        _ = node.ended() => Err(anyhow!("its node has ended")),
    };
    Stopped::check(node.stop().await)?;
    played
}

/// Buys in if necessary, and plays at one table.
async fn play(
    seat: &Seat,
    client: &Client,
    address: &str,
    number: u8,
    Wanted { table, buy_in, has_equal_chips, .. }: Wanted,
) -> anyhow::Result<()> {
    let host = &seat.host;
    let account = host.account(address).await?;
    if account.balance < buy_in.div_ceil(REBUY_DIVISOR).max(1) {
        let amount = if has_equal_chips { buy_in.saturating_sub(account.balance) } else { buy_in };
        let grant = OperationRequest::Grant { player: address.to_owned(), amount };
        execute(&host.with_retries(u32::MAX), grant).await.context("cannot pay its buy-in")?;
    }
    let height = host.status().await?.height;
    while client.status().await?.height < height {
        sleep(POLL_INTERVAL).await;
    }
    if account.nonce == 0 {
        let rename = OperationRequest::SetName { name: bot::bot_name(number.into()) };
        execute(&client.with_retries(u32::MAX), rename).await?;
    }
    bot::play_as_bot(client.clone(), table, seat.humans.clone()).await
}

/// Gives up the bot's seat. The house plays out its contract bets.
async fn leave(client: &Client, table: u32) {
    let stand = async {
        loop {
            // It follows a pending `Sit`, is refused during a roll, and is then repeated.
            let _ = client.execute(OperationRequest::Stand { table }, |_| {}).await;
            if !client.seat(table, None).await.is_ok_and(|seat| seat.seated) {
                return;
            }
            sleep(POLL_INTERVAL).await;
        }
    };
    // Otherwise the table frees the seat later.
    let _ = timeout(LEAVE_TIMEOUT, stand).await;
}

/// Returns the address at which this machine reaches its own listener.
fn local_address(mut address: SocketAddr) -> SocketAddr {
    if address.ip().is_unspecified() {
        let is_v4 = address.is_ipv4();
        address.set_ip(if is_v4 { Ipv4Addr::LOCALHOST.into() } else { Ipv6Addr::LOCALHOST.into() });
    }
    address
}
