//! The nodes of the network and their data directories.

use std::io;
use std::iter::repeat_with;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail, ensure};
use bitcraps_host::config;
use bitcraps_host::config::{DEFAULT_WEB, Overrides, Settings};
use bitcraps_protocol::chain::{Genesis, ValidatorCard};
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::identity::ProofOfWork;
use bitcraps_protocol::night::counted;
use bitcraps_protocol::wire::Text;
use bitcraps_store::Identity;
use bitcraps_store::data_dir::{DataDir, read_genesis, write_whole};
use bitcraps_tokio::api_client::{Client, ClientError};
use futures_util::future::try_join_all;
use tokio::task::JoinSet;

use super::funds::initial_chips;
use super::members::{Launch, Member};
use crate::cli::args::{Dev, Fault};
use crate::cli::environment::{entropy, now};
use crate::cli::exit::{Usage, sentence};
use crate::cli::measure::Shared;
use crate::cli::output::{aside, file};

/// The file name of the genesis copy, for verifying receipts.
const GENESIS: &str = "genesis";
/// The data directory of the user's own node.
const GUEST: &str = "you";
/// The data directories of the nodes that follow the validators with `--clients`.
const FULL: &str = "full";
const LIGHT: &str = "light";
/// The initial balance of every node of the bots' network except the guest.
const CHIPS: u64 = 1_000_000;
/// The link limit: enough for a full mesh, since votes are aggregated only over direct links.
const LINKS: usize = 128;
/// Half the maximum number of validators.
const NEAR: usize = 50;
/// The file descriptors that a node and its clients need, excluding links.
const FILES_PER_NODE: u64 = 16;
/// The nodes' ports. They are below the ephemeral range, where the system could give the port of a
/// node that is not running to any other socket.
const PORTS: Range<u16> = 30_000..32_768;

pub(super) struct Cluster {
    directory: PathBuf,
    is_temporary: bool,
    nodes: Vec<PathBuf>,
    validators: usize,
    /// `None` if the nodes run in this process.
    launch: Option<Launch>,
    /// For each node, the peers that override its configured ones.
    dials: Vec<Option<Vec<String>>>,
    members: Vec<Member>,
    /// The address of the first node's web server, if any.
    web: Option<String>,
}

impl Cluster {
    /// Creates the data directories, or reuses those of an earlier run.
    pub(super) async fn prepare(arguments: &Dev, measurements: &Shared) -> anyhow::Result<Self> {
        let validators = if arguments.host { 1 } else { usize::from(arguments.nodes) };
        // The last validator owns the table. Bots that do not fit on the others get player nodes.
        let players = usize::from(arguments.bots).saturating_sub(validators - 1);
        let others: Vec<_> = match arguments.clients {
            true => vec![FULL.into(), LIGHT.into()],
            false => (0..players).map(|number| format!("player-{number}")).collect(),
        };
        allow_open_files((validators + others.len()) as u64, arguments.processes)?;
        let program = || arguments.node_program.clone().map_or_else(std::env::current_exe, Ok);
        let launch = arguments.processes.then(program).transpose()?.map(|program| Launch {
            program,
            is_host: arguments.host,
            has_disk_faults: arguments.chaos.contains(&Fault::Disk),
        });
        let (directory, is_temporary) = match &arguments.state {
            Some(directory) => (directory.clone(), false),
            None => (temporary_directory()?, true),
        };
        let names = (0..validators).map(|number| format!("node-{number}")).chain(others);
        let nodes: Vec<_> = names.map(|name| directory.join(name)).collect();
        let mut cluster = Self {
            directory,
            is_temporary,
            dials: vec![None; nodes.len()],
            nodes,
            validators,
            launch,
            members: Vec::new(),
            web: web_address(arguments)?,
        };
        if cluster.nodes[0].exists() {
            cluster.check(validators)?;
        } else {
            let (nodes, measurements) = (cluster.nodes.clone(), measurements.clone());
            let insecure = arguments.insecure_dealer;
            let chips = if arguments.clients { initial_chips } else { |_| CHIPS };
            let make = move || make_network(&nodes, validators, chips, insecure, &measurements);
            tokio::task::spawn_blocking(make).await??;
        }
        if arguments.has_guest() {
            let guest = cluster.directory.join(GUEST);
            if !guest.exists() {
                let addresses = cluster.configured()?.into_iter().take(validators);
                let addresses = addresses.map(|(listen, _)| listen).collect::<Vec<_>>();
                let (first, guest) = (cluster.nodes[0].clone(), guest.clone());
                let make = move || make_guest(&guest, &first, &addresses);
                tokio::task::spawn_blocking(make).await??;
            }
            cluster.nodes.push(guest);
            cluster.dials.push(None);
        }
        let genesis = DataDir::new(&cluster.nodes[0]).genesis()?;
        for directory in [&cluster.directory].into_iter().chain(&arguments.receipts) {
            std::fs::create_dir_all(directory)
                .with_context(|| format!("cannot create {}", directory.display()))?;
            // Another network's genesis is kept as a copy: receipts of an earlier run need it.
            let path = directory.join(GENESIS);
            file::replace(&path, &genesis.encode(), |_| {
                read_genesis(&path).is_ok_and(|old| old == genesis)
            })?;
        }
        Ok(cluster)
    }

    /// Checks that the data of an earlier run is a network of this size.
    fn check(&self, validators: usize) -> anyhow::Result<()> {
        let genesis = DataDir::new(&self.nodes[0]).genesis()?;
        let missing = self.nodes.iter().find(|node| !node.exists());
        if genesis.validators.len() != validators || missing.is_some() {
            let directory = self.directory.display();
            bail!(Usage(format!(
                "{directory} holds a network with {}, or with other players; use the same \
                 --nodes, --bots and --clients again, or another --state",
                counted(genesis.validators.len() as u64, "validator")
            )));
        }
        Ok(())
    }

    pub(super) fn directory(&self) -> &Path {
        &self.directory
    }

    /// Returns all nodes, validators first.
    pub(super) fn members(&self) -> &[Member] {
        &self.members
    }

    /// Queries all nodes concurrently, since each query may take a block time on a busy machine,
    /// and returns the results in node order.
    pub(super) async fn query_all<T, F>(
        &self,
        query: impl Fn(Client) -> F,
    ) -> Result<Vec<T>, ClientError>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, ClientError>> + Send + 'static,
    {
        let mut queries = JoinSet::new();
        for (index, member) in self.members.iter().enumerate() {
            let answer = query(member.client.clone());
            queries.spawn(async move { (index, answer.await) });
        }
        let mut answers = queries.join_all().await;
        answers.sort_by_key(|(index, _)| *index);
        answers.into_iter().map(|(_, answer)| answer).collect()
    }

    /// Returns the number of validators, which are the first nodes.
    pub(super) const fn validators(&self) -> usize {
        self.validators
    }

    /// Returns the node that owns the table: the last validator.
    pub(super) fn house(&self) -> &Client {
        &self.members[self.validators - 1].client
    }

    /// Returns the user's node and its data directory, if there is one.
    pub(super) fn guest(&self) -> Option<(&Member, &Path)> {
        let (member, directory) = (self.members.last()?, self.nodes.last()?);
        directory.ends_with(GUEST).then_some((member, directory.as_path()))
    }

    /// Returns the nodes that may play: all except the table's owner.
    pub(super) fn players(&self) -> impl Iterator<Item = &Member> {
        let house = self.validators - 1;
        let members = self.members.iter().enumerate();
        members.filter(move |(index, _)| *index != house).map(|(_, member)| member)
    }

    /// Returns each node's configured listen address and peers.
    pub(super) fn configured(&self) -> anyhow::Result<Vec<(SocketAddr, Vec<String>)>> {
        let read = |directory: &PathBuf| {
            let flags = Overrides::in_dir(directory.clone());
            let config = Settings::load(flags, [])?.settings;
            let listen = config.listen.value.context("every `dev` node needs a listen address")?;
            Ok((listen, config.peers.value))
        };
        self.nodes.iter().map(read).collect()
    }

    /// Leaves node `index` only the first of its overridden peers.
    pub(super) fn keep_first_peer(&mut self, index: usize) {
        if let Some(peers) = &mut self.dials[index] {
            peers.truncate(1);
        }
    }

    /// Overrides the peers of node `index`, effective from its next start.
    pub(super) fn redirect(&mut self, index: usize, peers: Vec<String>) {
        self.dials[index] = Some(peers);
    }

    /// Kills the processes of these nodes at the same time, with SIGKILL.
    pub(super) async fn kill(&mut self, nodes: &[usize]) -> anyhow::Result<()> {
        let members = self.members.iter_mut().enumerate().filter(|(at, _)| nodes.contains(at));
        try_join_all(members.map(|(_, member)| member.kill())).await.map(drop)
    }

    /// Returns the exit status of a node whose process has ended.
    pub(super) fn exit_status(&mut self, index: usize) -> io::Result<Option<ExitStatus>> {
        self.members[index].exit_status()
    }

    /// Restarts nodes whose processes have ended, and returns their startup times.
    pub(super) async fn restart(&mut self, nodes: &[usize]) -> anyhow::Result<Vec<Duration>> {
        let started = try_join_all(nodes.iter().map(|index| self.start_member(*index))).await?;
        let mut startups = Vec::new();
        for (index, (member, took)) in nodes.iter().zip(started) {
            self.members[*index] = member;
            startups.push(took);
        }
        Ok(startups)
    }

    fn start_member(
        &self,
        index: usize,
    ) -> impl Future<Output = anyhow::Result<(Member, Duration)>> + use<> {
        let web = self.web.clone().filter(|_| index == 0);
        let launch =
            self.launch.clone().map(|it| Launch { is_host: it.is_host && index == 0, ..it });
        Member::start(self.nodes[index].clone(), launch, self.dials[index].clone(), web)
    }

    pub(super) async fn start(&mut self, measurements: &Shared) -> anyhow::Result<()> {
        let mut starting = JoinSet::new();
        for index in 0..self.nodes.len() {
            let start = self.start_member(index);
            starting.spawn(async move { (index, start.await) });
        }
        let mut started = Vec::new();
        let mut failed = None;
        while let Some(member) = starting.join_next().await {
            match member? {
                (index, Ok((member, took))) => {
                    measurements.lock().start.add(took);
                    started.push((index, member));
                }
                (_, Err(error)) => failed = Some(error),
            }
        }
        started.sort_by_key(|(index, _)| *index);
        self.members = started.into_iter().map(|(_, member)| member).collect();
        failed.map_or(Ok(()), Err)
    }

    /// Stops all nodes, and removes temporary data unless the run failed.
    pub(super) async fn stop(mut self, succeeded: bool) -> anyhow::Result<()> {
        let problems = self.stop_nodes().await?;
        self.clean_up(succeeded && problems.is_empty())?;
        if problems.is_empty() { Ok(()) } else { bail!("{}", problems.join("; ")) }
    }

    /// Stops all nodes and returns any errors.
    pub(super) async fn stop_nodes(&mut self) -> anyhow::Result<Vec<String>> {
        let mut stopping = JoinSet::new();
        for member in self.members.drain(..) {
            stopping.spawn(member.stop());
        }
        let mut problems = Vec::new();
        while let Some(stopped) = stopping.join_next().await {
            if let Err(error) = stopped? {
                problems.push(sentence(&error));
            }
        }
        Ok(problems)
    }

    /// Removes temporary data, or keeps it for debugging if the run failed.
    pub(super) fn clean_up(&self, succeeded: bool) -> io::Result<()> {
        if self.is_temporary && succeeded {
            bitcraps_store::files::remove_dir_all(&self.directory)?;
        } else if self.is_temporary {
            aside(&format!("the nodes' data is kept in {}", self.directory.display()));
        }
        Ok(())
    }

    /// Returns the data directories, validators first.
    pub(super) fn data_dirs(&self) -> &[PathBuf] {
        &self.nodes
    }
}

fn temporary_directory() -> io::Result<PathBuf> {
    let name = format!("bitcraps-dev-{}", std::process::id());
    let directory = std::env::temp_dir().join(name);
    crate::cli::sys::create_temporary_directory(&directory)?;
    Ok(directory)
}

/// Creates the identities, the genesis and the configuration files.
fn make_network(
    nodes: &[PathBuf],
    validators: usize,
    chips: fn(usize) -> u64,
    insecure_dealer: bool,
    measurements: &Shared,
) -> anyhow::Result<()> {
    let bits = ProofOfWork::DEFAULT_BITS;
    let mut identities = Vec::new();
    for node in nodes {
        let started_at = Instant::now();
        let (identity, created) = Identity::load_or_create(node, bits, None)?;
        ensure!(created, "{} already contains an identity", node.display());
        measurements.lock().identity.add(started_at.elapsed());
        identities.push(identity);
    }
    let cards = identities.iter().take(validators);
    let cards = cards.map(|identity| ValidatorCard::new(&identity.keypair, identity.proof));
    let chips = identities.iter().enumerate().map(|(at, it)| (it.address(), Chips(chips(at))));
    let name = Text::new("dev").map_err(anyhow::Error::msg)?;
    let (cards, chips) = (cards.collect(), chips.collect());
    let genesis = if insecure_dealer {
        Genesis::insecure(name, cards, chips, now(), bits, &mut entropy()?)
    } else {
        Genesis::new(name, cards, chips, now(), bits)
    };
    let genesis = genesis.map_err(anyhow::Error::msg)?;
    let addresses = free_addresses(nodes.len()).context("cannot listen on the loopback address")?;
    for (index, node) in nodes.iter().enumerate() {
        // A light node also dials the full node, so that it has a peer that can lag.
        let dialled = (0..index.max(validators))
            .filter(|other| node.ends_with(LIGHT) || (*other < validators && dials(index, *other)));
        let peers: Vec<_> = dialled.map(|other| addresses[other]).collect();
        configure(node, &genesis, addresses[index], &peers)?;
    }
    Ok(())
}

/// Returns whether node `one` dials `other`: the higher index dials unless the two are far apart.
/// This keeps every node within its limit of inbound connections per address.
const fn dials(one: usize, other: usize) -> bool {
    if one.abs_diff(other) > NEAR { one < other } else { one > other }
}

/// Raises the open file limit as needed for this many nodes.
fn allow_open_files(nodes: u64, as_processes: bool) -> anyhow::Result<()> {
    let needed = (nodes + FILES_PER_NODE) * if as_processes { 4 } else { nodes };
    // Two nodes that dial each other briefly have two links.
    ensure!(
        bitcraps_host::sys::open_files::raise_limit(2 * needed) >= needed,
        "{nodes} nodes need {needed} open files, which this system does not allow; raise the limit \
         (`ulimit -n`), or use --processes or fewer --nodes"
    );
    Ok(())
}

/// Creates a node without chips on the network of the node in `first`.
fn make_guest(guest: &Path, first: &Path, validators: &[SocketAddr]) -> anyhow::Result<()> {
    Identity::load_or_create(guest, ProofOfWork::DEFAULT_BITS, None)?;
    let addresses = free_addresses(1).context("cannot listen on the loopback address")?;
    configure(guest, &DataDir::new(first).genesis()?, addresses[0], validators)
}

fn configure(
    node: &Path,
    genesis: &Genesis,
    listen: SocketAddr,
    peers: &[SocketAddr],
) -> anyhow::Result<()> {
    DataDir::new(node).adopt(genesis)?;
    let peers = peers.iter().map(ToString::to_string);
    let mut settings = toml::Table::new();
    settings.insert("listen".into(), listen.to_string().into());
    settings.insert("peers".into(), peers.collect::<Vec<_>>().into());
    settings.insert("links".into(), LINKS.to_string().into());
    if node.ends_with(LIGHT) {
        settings.insert("light".into(), "on".into());
    }
    write_whole(&node.join(config::FILE_NAME), settings.to_string().as_bytes())?;
    Ok(())
}

/// Returns the web server's address: `--web`, or a loopback address if there is a guest.
fn web_address(arguments: &Dev) -> io::Result<Option<String>> {
    if let Some(web) = &arguments.web {
        return Ok(Some(web.clone()));
    }
    if !arguments.has_guest() {
        return Ok(None);
    }
    let port = DEFAULT_WEB.parse::<SocketAddr>().map_or(0, |address| address.port());
    let usual = TcpListener::bind((Ipv4Addr::LOCALHOST, port));
    let free = usual.or_else(|_| TcpListener::bind((Ipv4Addr::LOCALHOST, 0)))?;
    Ok(Some(free.local_addr()?.to_string()))
}

/// Returns unused loopback addresses; nodes keep theirs across restarts.
fn free_addresses(count: usize) -> io::Result<Vec<SocketAddr>> {
    let bind = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port));
    // A random start keeps networks apart whose nodes are not listening at the moment.
    let start = getrandom::u32().map_err(io::Error::other)? as usize % PORTS.len();
    let preferred = PORTS.cycle().skip(start).take(PORTS.len()).map(bind).filter(Result::is_ok);
    let bound: io::Result<Vec<_>> = preferred.chain(repeat_with(|| bind(0))).take(count).collect();
    bound?.iter().map(TcpListener::local_addr).collect()
}

#[cfg(test)]
mod tests {
    use bitcraps_host::net::tcp::Limits;
    use bitcraps_protocol::collections::SortedSet;

    use super::*;

    #[test]
    fn ports_are_distinct_and_below_the_ephemeral_range() {
        let ports: SortedSet<_> = free_addresses(5).unwrap().iter().map(SocketAddr::port).collect();
        assert_eq!(ports.len(), 5);
        assert!(ports.iter().all(|port| *port < 32_768), "{ports:?}");
    }

    #[test]
    fn a_hundred_validators_form_a_full_mesh_within_their_limits() {
        let directory = tempfile::tempdir().unwrap();
        let node = directory.path().join("node");
        make_network(std::slice::from_ref(&node), 1, |_| CHIPS, false, &Shared::default()).unwrap();
        let flags = Overrides::in_dir(node);
        let config = Settings::load(flags, []).unwrap().settings;
        Limits::reserve_files(&config);
        let limits = Limits::from_settings(&config);
        assert!(config.links.value >= 99 && limits.dials >= 99);
        for one in 0..100 {
            let others = || (0..100).filter(move |other| *other != one);
            assert!(others().all(|other| dials(one, other) != dials(other, one)));
            let inbound = others().filter(|other| dials(*other, one)).count();
            assert!(inbound <= limits.inbound_per_source, "{one}: {inbound}");
        }
    }
}
