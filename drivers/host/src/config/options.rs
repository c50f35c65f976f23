//! Startup options of a node.

use std::path::PathBuf;

use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::identity::{Keypair, NetworkId, ProofOfWork};
use bitcraps_protocol::mesh;
use bitcraps_protocol::node::Config;
use bitcraps_store::Identity;

/// Startup options of a full or light node.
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
    /// Whether a validator whose journal was lost votes again although too few other validators
    /// can give it an upper bound on its earlier votes. Leave this decision to an
    /// operator: a vote that contradicts an earlier one is evidence of equivocation.
    pub accept_lost_journal: bool,
    /// The block retention policy.
    pub history: History,
    /// Whether to run a light node, which follows headers and proofs only and has no journal. A
    /// validator cannot be one.
    pub light: bool,
}

/// Startup options of a relay. It also needs a data directory for its lock.
pub struct RelayOptions {
    /// The network whose messages it relays.
    pub network: NetworkId,
    /// The proof of work required of peer identities, in leading zero bits.
    pub work_bits: u8,
    /// The relay's key.
    pub keypair: Keypair,
    /// The proof of work of the key.
    pub proof: ProofOfWork,
    /// The connection policy.
    pub mesh: mesh::Config,
}

/// The block retention policy. The current state is always complete.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum History {
    /// All blocks.
    #[default]
    Archive,
    /// At least the latest 131,072 blocks: a day and a half at one block per second, or seven
    /// hours with busy tables.
    Full,
    /// At least the latest 4,096 blocks, enough for lagging peers to catch up.
    Light,
}

impl Options {
    /// Returns the options for an archiving full node with the default policy.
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
    /// Returns the minimum number of recent blocks to retain, or `None` for all.
    pub const fn blocks(self) -> Option<u64> {
        match self {
            Self::Archive => None,
            Self::Full => Some(131_072),
            Self::Light => Some(4_096),
        }
    }
}
