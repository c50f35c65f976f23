//! What a node is made of.

use alloc::string::String;
use core::fmt;

use crate::chain::Genesis;
use crate::consensus::{self, Past};
use crate::event::Position;
use crate::identity::{Keypair, ProofOfWork};
use crate::keyring::Kept;
use crate::node::SnapshotConfig;
use crate::{beacon, mesh};

/// What a node is made of.
#[derive(Debug)]
pub struct Setup {
    /// The network it belongs to; must have passed [`Genesis::check`].
    pub genesis: Genesis,
    /// Its identity.
    pub keypair: Keypair,
    /// The proof of work of that identity.
    pub proof: ProofOfWork,
    /// Entropy, drawn anew for each process.
    pub seed: [u8; 32],
    /// Local policy.
    pub config: Config,
    /// Whether the journal holds all of this node's past.
    pub past: Past,
    /// The position of the first record that the node is given: 0, or that of a checkpoint.
    pub begins: Position,
    /// The keys of a private network: those of the ticket, or the bytes of the last
    /// [`Action::KeepKeys`](crate::event::Action::KeepKeys). [`Kept::nothing`] in an open network.
    pub keys: Kept,
}

/// Local policy. The defaults suit a node on the internet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// Time-outs and intervals of consensus.
    pub consensus: consensus::Config,
    /// Links and lanes.
    pub mesh: mesh::Config,
    /// How shares of coins are requested.
    pub beacon: beacon::Config,
    /// How snapshots are made and fetched.
    pub snapshots: SnapshotConfig,
    /// How often one identity may open a table: five times at once, then every twelve seconds. Each
    /// costs [`OPENING_COSTS`](Config::OPENING_COSTS), and one is gained per second.
    pub openings: mesh::Rate,
}

/// Why a node cannot start from its journal, in a sentence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CannotStart(pub String);

impl Setup {
    /// A new node in an open network, with an empty journal and the default policy.
    pub fn new(genesis: Genesis, keypair: Keypair, proof: ProofOfWork, seed: [u8; 32]) -> Self {
        let (config, past, begins) = (Config::default(), Past::default(), Position(0));
        Self { genesis, keypair, proof, seed, config, past, begins, keys: Kept::nothing() }
    }
}

impl Config {
    /// What it costs to open a table.
    pub const OPENING_COSTS: u64 = 12;
}

impl Default for Config {
    fn default() -> Self {
        Self {
            consensus: consensus::Config::default(),
            mesh: mesh::Config::default(),
            beacon: beacon::Config::default(),
            snapshots: SnapshotConfig::default(),
            openings: mesh::Rate { burst: 5 * Self::OPENING_COSTS, per_second: 1 },
        }
    }
}

impl fmt::Display for CannotStart {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

impl core::error::Error for CannotStart {}
