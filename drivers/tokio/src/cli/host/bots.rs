//! The bots of `host --bots`. Each has its own node and key, and is an ordinary member of the game.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use anyhow::Context as _;
use bitcraps_host::api::OperationRequest;
use bitcraps_host::runtime::old_branch;
use bitcraps_tokio::client::Client;
use bitcraps_tokio::config::{self, Flags, Layer};
use bitcraps_tokio::data_dir::DataDir;
use bitcraps_tokio::runtime::Running;
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::sleep;

use super::night::{Night, execute};
use crate::cli::dev::{self, Humans, Wait};
use crate::cli::exit::{Stopped, Usage, sentence};
use crate::cli::operate::key::load_or_create;
use crate::cli::operate::reset::reset;
use crate::cli::output::aside;

/// The directory of the bots' nodes, inside the host's.
const DIRECTORY: &str = "bots";
/// A bot with less than this fraction of a buy-in gets a re-buy at startup.
const REBUY_DIVISOR: u64 = 10;
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Starts the bots in the background. They stop when the result is dropped.
pub(super) fn start(
    running: &Running,
    host: &Client,
    night: &Night,
    count: u8,
    humans: &Humans,
) -> anyhow::Result<JoinSet<()>> {
    let mut bots = JoinSet::new();
    if count == 0 {
        return Ok(bots);
    }
    let listen = running.listens_on().map(local_address);
    let peer =
        listen.ok_or_else(|| Usage("bots need a node that listens; omit --listen off".into()))?;
    let home = DataDir::new(running.data_dir());
    let Night { table, buy_in, .. } = *night;
    let mut data_dirs = Vec::new();
    for number in 1..=count {
        let data_dir = DataDir::new(&home.directory().join(DIRECTORY).join(number.to_string()));
        data_dir.adopt(&home.genesis()?)?;
        let keys = home.keys()?;
        if !keys.keys.is_empty() {
            data_dir.keep_keys(&keys.encode())?;
        }
        data_dirs.push(data_dir);
    }
    humans.set_wait(Wait::Always);
    let seat = Seat { host: host.clone(), peer, table, buy_in, humans: humans.clone() };
    bots.spawn(async move {
        // Each bot must know the others before it plays, or it would take them for people.
        let all = data_dirs.clone();
        let Ok(keys) = spawn_blocking(move || all.iter().filter_map(key).collect()).await else {
            return;
        };
        seat.humans.set_bots(keys);
        let mut bots = JoinSet::new();
        for (data_dir, number) in data_dirs.into_iter().zip(1..) {
            let seat = seat.clone();
            bots.spawn(async move {
                let name = dev::bot_name(number);
                if let Err(error) = run(&seat, &data_dir, &name).await {
                    aside(&format!("warning: {name} has stopped: {}", sentence(&error)));
                }
            });
        }
        bots.join_all().await;
    });
    Ok(bots)
}

/// The settings that all bots of a game share.
#[derive(Clone)]
struct Seat {
    host: Client,
    /// The address of the host's node.
    peer: SocketAddr,
    table: u32,
    buy_in: u64,
    humans: Humans,
}

/// Returns a bot's public key, which it creates if necessary. The bot's node reports a failure.
fn key(data_dir: &DataDir) -> Option<String> {
    Some(load_or_create(data_dir, None).ok()?.0.address().peer.to_string())
}

async fn run(seat: &Seat, data_dir: &DataDir, name: &str) -> anyhow::Result<()> {
    let played = play(seat, data_dir, name).await;
    if !old_branch::is_marked(data_dir.directory()) {
        return played;
    }
    // The bots belong to the host, who chose to restore the game.
    let stopped = data_dir.clone();
    spawn_blocking(move || reset(&stopped, false)).await??;
    aside(&format!("{name} now follows the restored game; no action is needed"));
    play(seat, data_dir, name).await
}

/// Runs one bot's node, and plays.
async fn play(seat: &Seat, data_dir: &DataDir, name: &str) -> anyhow::Result<()> {
    let Seat { ref host, peer, table, buy_in, ref humans } = *seat;
    let off = || Some("off".to_owned());
    let peers = Some(vec![peer.to_string()]);
    let history = Some("light".to_owned());
    let layer =
        Layer { listen: off(), lan: off(), exchange: off(), peers, history, ..Layer::default() };
    let flags = Flags { data_dir: Some(data_dir.directory().into()), layer, ..Flags::default() };
    let node = Running::start(&config::load(flags, [])?.config, None, false).await?;
    let (client, player) = (Client::new(data_dir.directory()), node.address().to_string());
    let account = host.account(&player).await?;
    if account.balance < buy_in.div_ceil(REBUY_DIVISOR).max(1) {
        let grant = OperationRequest::Grant { player: player.clone(), amount: buy_in };
        execute(&host.with_retries(u32::MAX), grant).await.context("cannot pay its buy-in")?;
    }
    let height = host.status().await?.height;
    let playing = async {
        while client.status().await?.height < height {
            sleep(POLL_INTERVAL).await;
        }
        if account.nonce == 0 {
            let rename = OperationRequest::SetName { name: name.to_owned() };
            execute(&client.with_retries(u32::MAX), rename).await?;
        }
        dev::play_as_bot(client, table, humans.clone()).await
    };
    let played = tokio::select! {
        played = playing => played,
        _ = node.ended() => Ok(()),
    };
    Stopped::check(node.stop().await)?;
    played
}

/// Returns the address at which this machine reaches its own listener.
fn local_address(mut address: SocketAddr) -> SocketAddr {
    if address.ip().is_unspecified() {
        let is_v4 = address.is_ipv4();
        address.set_ip(if is_v4 { Ipv4Addr::LOCALHOST.into() } else { Ipv6Addr::LOCALHOST.into() });
    }
    address
}
