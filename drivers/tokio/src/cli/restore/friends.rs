//! Downloads a lost game from friends' nodes, for `game restore --link LINK --peers FRIEND`.
//!
//! The link names the genesis, and every block needs its validators' signatures, so a friend can
//! forge nothing. A friend can withhold blocks, or offer a branch that the game has abandoned. Each
//! friend is therefore asked separately, and the chain whose last block is the most recent wins.
//!
//! The downloads use temporary keys, so they sign nothing and displace no running node.

use std::time::Duration;

use anyhow::{bail, ensure};
use bitcraps_api::ticket::RoutedTicket;
use bitcraps_api::{CauseCode, Code, RequestError};
use bitcraps_host::config::{Overrides, Settings};
use bitcraps_host::net::tcp::TcpConfig;
use bitcraps_host::{Handle, Host, Options};
use bitcraps_protocol::block::{Header, Height};
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::identity::{Keypair, PeerId};
use bitcraps_protocol::night::{Dossier, NightId, counted};
use bitcraps_protocol::time::BlockTime;
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::rescue::RestoreSource;
use bitcraps_store::{Identity, journal};
use bitcraps_tokio::api_client::ClientError;
use bitcraps_tokio_node::fetch::fetch_genesis;
use bitcraps_tokio_node::tcp::Tcp;
use futures_util::future::join_all;
use tokio::sync::oneshot;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::cli::environment::now;
use crate::cli::exit::{Stopped, Unsafe, Usage, sentence};
use crate::cli::output::{aside, grouped, plain};
use crate::cli::shell;

/// The number of friends that one restore asks. Each needs a copy of the chain.
const MAX_FRIENDS: usize = 8;
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The time without a block or a record after which a connected friend is taken to have no more.
const QUIET_TIME: Duration = Duration::from_secs(8);
/// The time limit of a download, before any block has extended it.
const BASE_TIMEOUT: Duration = Duration::from_secs(60);
/// The extension for each block. It is too short for a friend who drags the download out.
const TIME_PER_BLOCK: Duration = Duration::from_millis(50);

/// The part of a download that a [`RestoreSource`] does not take.
#[derive(Default)]
pub(crate) struct Fetched {
    /// The records of tournaments.
    pub(crate) records: Vec<Dossier>,
    pub(crate) warnings: Vec<String>,
}

/// A friend's chain.
struct Download {
    node: DataDir,
    genesis: Genesis,
    last: Header,
    records: Vec<Dossier>,
}

/// Decides when a download ends. It counts polls, so that a pause of this process ends none.
#[derive(Default)]
struct Progress {
    height: Height,
    /// The version of the node's night records.
    records: u64,
    elapsed: Duration,
    quiet: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum End {
    Complete,
    /// Blocks were still arriving, or the link was down.
    TimedOut,
}

/// Adds the best chain of the nodes at `addresses` to `source`.
pub(crate) async fn fetch(
    source: &mut RestoreSource,
    link: &RoutedTicket,
    addresses: Vec<String>,
    keypair: &Keypair,
) -> anyhow::Result<Fetched> {
    let addresses = checked(source, addresses)?;
    aside(&format!("fetching the game from {}", plain(&addresses.join(", "))));
    let began = now();
    let downloads = addresses.iter().enumerate().map(async |(index, address)| {
        download(source.workspace(&format!("friend-{index}"))?, link, address, keypair.peer()).await
    });
    let mut chains = Vec::new();
    let mut warnings = Vec::new();
    for (address, result) in addresses.iter().zip(join_all(downloads).await) {
        let name = plain(address);
        match result? {
            Ok((chain, end)) => {
                let height = grouped(chain.last.height.0);
                let time = (shell::notation().time)(chain.last.time);
                aside(&format!("{name} has sent the game up to block {height} of {time}"));
                if end == End::TimedOut {
                    warnings.push(format!(
                        "{name} did not finish in time; repeat this command before you start"
                    ));
                }
                chains.push(chain);
            }
            Err(cause) => warnings.push(format!("{name} did not return the game: {cause}")),
        }
    }
    let blocks = |it: &Download| {
        journal::check(&journal::directory(it.node.directory()), |_| {}).map_or(0, |it| it.blocks)
    };
    chains.sort_by_cached_key(|chain| rank(&chain.last, blocks(chain)));
    let Some(best) = chains.last() else {
        let text = format!(
            "{}\nAsk a friend to start their full node, and use their computer's address with the \
             port after \"listening on\". A private game needs its latest link",
            warnings.join("\n")
        );
        let error = RequestError::new(Code::Unreachable, CauseCode::NODE_UNREACHABLE, text);
        bail!(ClientError::Refused(error));
    };
    if best.last.time > began {
        let text = "the game is still making blocks. Make sure that your key runs nowhere else";
        warnings.push(text.into());
    }
    source.add_download(&best.node, best.last.time, &best.genesis, keypair)?;
    warnings.push(
        "a friend's node cannot forge blocks, but it can lack or withhold the last ones. If the \
         game was played after the time shown, repeat this command with other friends before you \
         start"
            .into(),
    );
    let records = choose_records(chains);
    if !records.is_empty() {
        let nights = SortedSet::from_iter(records.iter().map(Dossier::night));
        aside(&format!("fetched the records of {}", counted(nights.len() as u64, "night")));
    }
    Ok(Fetched { records, warnings })
}

/// Collects the records of `chains`, of which the last is restored. Another chain's can be about
/// rolls of an abandoned branch, so they are taken only for a night that has no final record yet.
fn choose_records(chains: Vec<Download>) -> Vec<Dossier> {
    let (mut records, mut finished) = (Vec::new(), SortedSet::new());
    for dossier in chains.into_iter().rev().flat_map(|chain| chain.records) {
        if finished.contains(&dossier.night()) {
            continue;
        }
        if dossier.latest().is_complete() {
            finished.insert(dossier.night());
        }
        records.push(dossier);
    }
    records
}

/// Orders chains by their `last` block and their number of stored `blocks`. An abandoned branch may
/// be the longer one, and a friend who has pruned old blocks lacks the earlier nights.
const fn rank(last: &Header, blocks: u64) -> (BlockTime, Height, u64) {
    (last.time, last.height, blocks)
}

/// Returns the distinct `addresses`, if all are `HOST:PORT`.
fn checked(source: &RestoreSource, addresses: Vec<String>) -> anyhow::Result<Vec<String>> {
    let mut flags = Overrides::in_dir(source.workspace("settings")?.directory());
    flags.layer.peers = Some(addresses);
    let mut addresses = Settings::load(flags, [])?.settings.peers.value;
    addresses.sort();
    addresses.dedup();
    ensure!(
        (1..=MAX_FRIENDS).contains(&addresses.len())
            && !addresses.iter().any(|it| it.contains('@')),
        Usage(format!("--peers takes up to {MAX_FRIENDS} nodes, each as HOST:PORT"))
    );
    Ok(addresses)
}

/// Downloads the game of `host` into `node`. The inner error concerns only this friend.
async fn download(
    node: DataDir,
    link: &RoutedTicket,
    address: &str,
    host: PeerId,
) -> anyhow::Result<Result<(Download, End), String>> {
    let ticket = &link.invitation.ticket;
    let peers = vec![address.to_owned()];
    let genesis = match fetch_genesis(&peers, ticket.network, ticket.key.as_ref()).await {
        Ok(genesis) => genesis,
        Err(error) => return Ok(Err(sentence(&error.into()))),
    };
    node.accept_invitation(&link.invitation)?;
    let (path, network) = (node.directory().to_owned(), genesis.clone());
    let running = spawn_blocking(move || {
        let (identity, _) = Identity::load_or_create(&path, network.proof_of_work_bits, None)?;
        let mut options = Options::new(&path, network, identity);
        options.config.mesh.exchanges_contacts = false;
        // A snapshot has no earlier nights, so it is only for a friend who has pruned them.
        options.config.snapshots.threshold = u32::MAX.into();
        anyhow::Ok(Host::start(options)?)
    });
    let running = running.await??;
    let handle = running.handle();
    handle.mute_diagnostics();
    let _tcp = Tcp::start(handle.links(), TcpConfig { peers, ..TcpConfig::default() })?;
    let followed = follow(&handle, host).await;
    let records = night_records(&handle).await;
    handle.shut_down();
    let exit = spawn_blocking(|| running.join()).await?;
    if handle.halted().is_some() {
        return Ok(Err("its blocks contradict each other, or need a later release".into()));
    }
    Stopped::check(exit)?;
    Ok(followed?
        .map(|(last, end)| (Download { node, genesis, last, records }, end))
        .map_err(Into::into))
}

/// Returns the records that a node holds; none if it has stopped.
async fn night_records(handle: &Handle) -> Vec<Dossier> {
    let (sender, receiver) = oneshot::channel();
    handle.query(move |node| drop(sender.send(node.all_night_records().cloned().collect())));
    receiver.await.unwrap_or_default()
}

/// Waits for the end of a download, and returns its last block.
async fn follow(
    handle: &Handle,
    host: PeerId,
) -> anyhow::Result<Result<(Header, End), &'static str>> {
    let mut progress = Progress::default();
    loop {
        sleep(POLL_INTERVAL).await;
        let (sender, receiver) = oneshot::channel();
        handle.query(move |node| {
            let night =
                node.state().game(&host).map(|game| NightId { host, started: game.started });
            let takes_part = night.is_some() || node.validator_endpoints().contains_key(&host);
            let records = node.night_records_version();
            // The restore may have been cancelled.
            let _ = sender.send((*node.header(), node.status().peers, takes_part, night, records));
        });
        let (last, peers, takes_part, night, records) = receiver.await?;
        if let Some(night) = night {
            handle.follow_night(night);
        }
        progress.note_records(records);
        ensure!(
            peers.iter().all(|it| it.peer != host),
            Unsafe(
                "that node runs with your key, so the game is not lost. Stop it, and move the game \
                 with `game export`"
                    .into()
            )
        );
        match progress.poll(last.height, !peers.is_empty()) {
            None => {}
            Some(_) if last.height == Height(0) => {
                return Ok(Err("it has sent no block; phones and light nodes store none"));
            }
            Some(_) if !takes_part => return Ok(Err("your key hosts no game in its blocks")),
            Some(end) => return Ok(Ok((last, end))),
        }
    }
}

impl Progress {
    /// Earlier nights arrive one at a time, possibly after the last block.
    fn note_records(&mut self, version: u64) {
        if std::mem::replace(&mut self.records, version) != version {
            self.quiet = Duration::ZERO;
        }
    }

    fn poll(&mut self, height: Height, is_connected: bool) -> Option<End> {
        let is_quiet = is_connected && height == self.height && height > Height(0);
        self.quiet = if is_quiet { self.quiet + POLL_INTERVAL } else { Duration::ZERO };
        self.elapsed += POLL_INTERVAL;
        self.height = height;
        if self.quiet >= QUIET_TIME {
            return Some(End::Complete);
        }
        let blocks = u32::try_from(height.0).unwrap_or(u32::MAX);
        (self.elapsed >= BASE_TIMEOUT + TIME_PER_BLOCK * blocks).then_some(End::TimedOut)
    }
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::testing::Network;

    use super::*;

    /// Returns the end of a download and its second. `friend` gives the height and the link's state.
    fn end(friend: impl Fn(u64) -> (u64, bool)) -> (End, u64) {
        let mut progress = Progress::default();
        loop {
            let (height, is_connected) = friend(progress.elapsed.as_secs());
            if let Some(end) = progress.poll(Height(height), is_connected) {
                return (end, progress.elapsed.as_secs());
            }
        }
    }

    #[test]
    fn long_chain_is_downloaded_to_its_end() {
        assert_eq!(end(|second| (100 * second.min(600), true)), (End::Complete, 608));
    }

    #[test]
    fn silent_dripping_or_vanished_friend_times_out() {
        assert_eq!(end(|_| (0, true)), (End::TimedOut, 60));
        assert_eq!(end(|second| (second / 5, true)), (End::TimedOut, 60));
        assert_eq!(end(|second| (100, second < 3)), (End::TimedOut, 65));
    }

    #[test]
    fn most_recent_chain_wins_and_then_the_most_complete() {
        let header = *Network::validators(1).start().node(0).header();
        let chain = |time, height, blocks| {
            rank(&Header { time: BlockTime(time), height: Height(height), ..header }, blocks)
        };
        let (abandoned, lagging) = (chain(1, 90, 90), chain(2, 40, 40));
        let (pruned, whole) = (chain(3, 50, 10), chain(3, 50, 50));
        assert!(abandoned < lagging && lagging < pruned && pruned < whole);
    }
}
