//! What a node needs to start.

use std::path::PathBuf;

use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::identity::{Keypair, NetworkId, ProofOfWork};
use bitcraps_protocol::mesh;
use bitcraps_protocol::node::Config;
use bitcraps_store::Identity;

/// What a full node or a light node needs to start.
pub struct Options {
    /// The data directory, which holds the journal and the lock.
    pub data_dir: PathBuf,
    /// The network to join.
    pub genesis: Genesis,
    /// The node's key.
    pub keypair: Keypair,
    /// The proof of work of the key.
    pub proof: ProofOfWork,
    /// The node's local policy.
    pub config: Config,
    /// Whether a validator whose journal was lost votes at once, without asking the other
    /// validators how far its earlier votes may reach. Leave that decision to a person: a vote that
    /// contradicts an earlier one is evidence against the validator.
    pub accept_lost_journal: bool,
    /// How many blocks the node keeps.
    pub history: History,
    /// Whether to run a light node, which follows headers and proofs only and has no journal. A
    /// validator cannot be one.
    pub light: bool,
}

/// What a relay needs to start, besides a data directory for its lock.
pub struct RelayOptions {
    /// The network whose messages it relays.
    pub network: NetworkId,
    /// The proof of work that the identities of neighbours need, in leading zero bits.
    pub work_bits: u8,
    /// The relay's key.
    pub keypair: Keypair,
    /// The proof of work of the key.
    pub proof: ProofOfWork,
    /// How it connects with others.
    pub mesh: mesh::Config,
}

/// How many blocks a node keeps. The current state is complete in any case.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum History {
    /// All blocks.
    #[default]
    Archive,
    /// At least the newest 131,072 blocks: a day and a half at one block a second, seven hours at
    /// the pace of busy tables.
    Full,
    /// At least the newest 4,096 blocks, which is what neighbours that have fallen behind need.
    Light,
}

impl Options {
    /// A full node that keeps all blocks, with the default policy.
    ///
    /// A validator whose `identity` did not come from [`Identity::load_or_create`] needs
    /// [`Identity::mark_as_new`] before its first start.
    pub fn new(data_dir: impl Into<PathBuf>, genesis: Genesis, identity: Identity) -> Self {
        let Identity { keypair, proof } = identity;
        Self {
            data_dir: data_dir.into(),
            genesis,
            keypair,
            proof,
            config: Config::default(),
            accept_lost_journal: false,
            history: History::default(),
            light: false,
        }
    }
}

impl History {
    /// How many of the newest blocks are kept at least; `None` for all.
    pub const fn blocks(self) -> Option<u64> {
        match self {
            Self::Archive => None,
            Self::Full => Some(131_072),
            Self::Light => Some(4_096),
        }
    }
}
