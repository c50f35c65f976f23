//! Arguments of `dev`: the test network and the faults to inject.

use std::path::PathBuf;

use clap::Args;

use super::positive;

#[derive(Debug, Args)]
pub(crate) struct Dev {
    /// Number of validators
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u16).range(1..=100))]
    pub(crate) nodes: u16,
    /// Number of bots; they use the validators' nodes (except the table owner's), then their own
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=16))]
    pub(crate) bots: u16,
    /// Stop after this many rolls [default: run until Ctrl-C]
    #[arg(long, value_name = "N", value_parser = positive())]
    pub(crate) rolls: Option<u64>,
    /// Store node data here, and resume from it if it exists [default: a temporary directory]
    #[arg(long, value_name = "DIR")]
    pub(crate) state: Option<PathBuf>,
    /// Run each node in a separate process
    #[arg(long)]
    pub(crate) processes: bool,
    /// Save the receipt of every roll in this directory, with the `genesis` that verifies them
    #[arg(long, value_name = "DIR")]
    pub(crate) receipts: Option<PathBuf>,
    /// Put a dice key from this machine into the genesis. Up to 128 validators replace it with their
    /// own before the first roll
    #[arg(long)]
    pub(crate) insecure_dealer: bool,
    /// Serve the web page on this address, or off. With no address, other machines on the network
    /// can connect too [default: 127.0.0.1:7713, or another port if that is in use]
    #[arg(long, value_name = "IP:PORT", num_args = 0..=1, default_missing_value = "on")]
    pub(crate) web: Option<String>,
    /// Open the web page in a browser, with a ticket for some chips
    #[arg(long, conflicts_with_all = ["rolls", "chaos"])]
    pub(crate) open: bool,
    /// Inject these faults into running nodes at random times, then check that the nodes agree and
    /// lost no confirmed data
    #[arg(
        long,
        value_enum,
        value_delimiter = ',',
        requires = "processes",
        conflicts_with = "rolls"
    )]
    pub(crate) chaos: Vec<Fault>,
    /// Number of faults to inject
    #[arg(long, default_value_t = 20, requires = "chaos", value_parser = positive())]
    pub(crate) rounds: u64,
    /// Seed for the faults and their timing, to repeat a run [default: random, and printed]
    #[arg(long, requires = "chaos")]
    pub(crate) seed: Option<u64>,
    /// Run API clients instead of bots, and check every response against the final chain. Adds a
    /// full node and a light node, which get faults too
    #[arg(long, requires = "chaos", conflicts_with_all = ["bots", "receipts"])]
    pub(crate) clients: bool,
    /// With --clients, run `bitcraps host` as the only validator
    #[arg(long, requires = "clients", conflicts_with_all = ["nodes", "insecure_dealer"])]
    pub(crate) host: bool,
    /// With --clients, save the requests, responses, faults and blocks in this JSON file
    #[arg(long, value_name = "FILE", requires = "clients")]
    pub(crate) save_history: Option<PathBuf>,
    /// With --clients, run the nodes with this build of bitcraps [default: this one]
    #[arg(long, value_name = "FILE", requires = "clients")]
    pub(crate) node_program: Option<PathBuf>,
}

impl Dev {
    /// Returns whether the network gets an extra node for the user. Measurement runs have none.
    pub(crate) const fn has_guest(&self) -> bool {
        self.rolls.is_none() && self.chaos.is_empty()
    }
}

/// A fault to inject into a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Fault {
    /// Kill the process (SIGKILL) and restart it
    Kill,
    /// Suspend the process (SIGSTOP) and resume it
    Pause,
    /// Close or blackhole the node's connections, then restore them
    Partition,
    /// Kill the process, drop or corrupt its unsynced writes, and restart it
    Power,
    /// Make the node's writes to files fail, and restart it if it stops; needs --clients and Linux
    Disk,
}
