//! Verifies a chain of files by replay, and single files by their checksums.

use std::io::{self, BufRead as _, BufReader};

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::identity::Keypair;
use bitcraps_protocol::node::StartError;
use bitcraps_protocol::wire::Hash;

use super::name::{Tag, checksum};
use super::{Backup, BackupError, Missing, Records, Target};
use crate::journal::{self, JournalError, Reached};

/// An error from [`verify`].
#[derive(Debug, thiserror::Error)]
pub enum Unusable {
    /// The backup cannot be read.
    #[error(transparent)]
    Backup(#[from] BackupError),
    /// The backup is readable, but a node cannot start from it.
    #[error("cannot start a node from {name}: {reason}")]
    Refused {
        /// The backup's name.
        name: String,
        /// The reason.
        reason: String,
    },
    /// The operator has to name one of these backups.
    #[error(
        "the backups have two branches of the game, and their dates do not show which was played \
         last; name {} or {}",
        .0[0].backup.name, .0[1].backup.name
    )]
    Undecided(Box<[Branch; 2]>),
}

/// The last backup of a branch of the chain.
#[derive(Clone, Debug)]
pub struct Branch {
    /// The place of its target.
    pub place: String,
    /// The backup.
    pub backup: Backup,
}

/// The tip of the chain in a verified backup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verified {
    /// The network's genesis.
    pub genesis: Genesis,
    /// The height of the last block.
    pub height: Height,
    /// The state root after that block, which matches the block's header.
    pub state_root: Hash,
    /// The earlier blocks that the files lack.
    pub missing: Missing,
    pub(crate) reached: Reached,
}

impl From<JournalError> for Unusable {
    fn from(error: JournalError) -> Self {
        Self::Backup(error.into())
    }
}

impl Unusable {
    /// Returns whether the backup is at fault, so that a retry would not help.
    pub(crate) const fn is_permanent(&self) -> bool {
        match self {
            Self::Backup(BackupError::Missing { .. }) | Self::Refused { .. } => true,
            Self::Backup(error) => error.is_damage(),
            Self::Undecided(_) => false,
        }
    }
}

/// Verifies a [`chain`](super::chain) of files by replaying them as a starting node would.
///
/// Checks every state root against its block's header. Does not re-verify the votes.
pub fn verify(
    (target, chain): (&dyn Target, &[Backup]),
    keypair: &Keypair,
) -> Result<Verified, Unusable> {
    let name = chain.last().map(|last| last.name.clone()).unwrap_or_default();
    let refused = |reason: String| Unusable::Refused { name: name.clone(), reason };
    let mut records = Records::open(target, chain, keypair);
    let genesis = Genesis::decode(&records.genesis()?);
    let genesis = genesis.map_err(|malformed| refused(format!("its genesis {malformed}")))?;
    genesis.check().map_err(|refusal| refused(refusal.to_string()))?;
    if chain.iter().any(|backup| backup.origin.network != genesis.network()) {
        return Err(refused("its genesis belongs to another network".into()));
    }
    let reached = journal::start(&genesis, &mut records);
    let missing = records.missing().clone();
    let newest = records.finish()?;
    let reached = reached.map_err(|StartError(reason)| refused(reason))?;
    let height = reached.header.height;
    if height < newest {
        return Err(refused(format!("it only reaches height {height}")));
    }
    Ok(Verified { genesis, height, state_root: reached.header.commitments.state, missing, reached })
}

/// Reads `file`, and fails if any byte has changed. Without a `keypair`, it compares the checksum in
/// the name; a name stored by 0.3.0 or earlier has none, and passes.
pub fn check(
    target: &dyn Target,
    file: &Backup,
    keypair: Option<&Keypair>,
) -> Result<(), BackupError> {
    if let Some(keypair) = keypair {
        return Records::of_file(target, file, keypair).finish().map(drop);
    }
    let Backup { name, tags: Some(tags), .. } = file else { return Ok(()) };
    let damaged = || BackupError::Damaged { name: name.clone(), what: "its content was modified" };
    let mut input = BufReader::with_capacity(1 << 16, target.open(name)?);
    let mut hasher = checksum();
    loop {
        match input.fill_buf() {
            Ok([]) => break,
            Ok(bytes) => hasher.update(bytes),
            Err(error) if error.kind() == io::ErrorKind::InvalidData => return Err(damaged()),
            Err(error) => return Err(BackupError::io(name, "read")(error)),
        };
        input.consume(input.buffer().len());
    }
    if Tag::from(Hash::from(&mut hasher)) == tags.file { Ok(()) } else { Err(damaged()) }
}
