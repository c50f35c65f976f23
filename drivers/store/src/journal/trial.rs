//! Checks a journal by starting a node from it, so that `store check`, `store repair` and `doctor`
//! agree with a real start. Checksums alone do not prove that the core accepts the records.
//!
//! The trial node has a throwaway key, since the identity may be sealed. It decodes the owner's
//! votes but does not replay them, and it writes and sends nothing.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use bitcraps_protocol::block::{Header, Height};
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::event::{Label, Record};
use bitcraps_protocol::identity::{Keypair, PeerId, ProofOfWork};
use bitcraps_protocol::journal::Entry;
use bitcraps_protocol::node::{Node, Setup, StartError};
use bitcraps_protocol::time::Time;
use bitcraps_protocol::wire::{Hash, Hasher};

use super::{JournalError, Origin, Recovery};

/// The last successful trial of a journal, by the hash of its genesis and records. The stages of a
/// restore each ask about the same journal.
static LAST_TRIAL: Mutex<Option<(Hash, Reached)>> = Mutex::new(None);

/// The records that a start reads: those from the newest complete checkpoint on. Their checksums
/// are intact.
#[derive(Debug)]
pub(crate) struct Tail {
    /// The height of the newest block.
    pub(crate) height: Height,
    /// Whether the journal replaces a lost one.
    pub(crate) is_after_loss: bool,
    /// Whether it does so, and has no vote since.
    pub(crate) is_voteless: bool,
    hash: Hash,
    directory: PathBuf,
    origin: Origin,
}

/// The state in which a trial node starts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Reached {
    pub(crate) header: Header,
    pub(crate) validators: SortedSet<PeerId>,
    /// The keys that have a game.
    pub(crate) hosts: SortedSet<PeerId>,
    /// The keys that have an account, or are members of a game.
    pub(crate) players: Vec<PeerId>,
}

impl Tail {
    /// Reads the journal at `directory`. It opens no older segment.
    pub(crate) fn read(directory: &Path, origin: Origin) -> Result<Self, JournalError> {
        let mut records = Recovery::open_newest(directory, origin)?;
        let is_after_loss = records.opened().journal_lost;
        let (mut height, mut is_voteless) = (Height(0), is_after_loss);
        let mut hasher = Hasher::new_keyed(&origin.network.0);
        for Record { label, bytes } in records.by_ref() {
            if let Label::Base { height: at, .. } | Label::Block(at) | Label::Whole(at) = label {
                height = height.max(at);
            }
            is_voteless = is_voteless
                && !matches!(Entry::from_bytes(&bytes), Ok(Entry::Vote(_) | Entry::Overridden));
            hasher.update(&(bytes.len() as u64).to_le_bytes()).update(&bytes);
        }
        records.verified()?;
        let (hash, directory) = (Hash::from(&mut hasher), directory.to_owned());
        Ok(Self { height, is_after_loss, is_voteless, hash, directory, origin })
    }

    /// Starts a trial node from the records, and fails if it rejects them.
    pub(crate) fn replay(&self, genesis: &Genesis) -> Result<Reached, JournalError> {
        let key = Hash::from(Hasher::new_keyed(&genesis.network().0).update(&self.hash.0));
        let last = || LAST_TRIAL.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, reached)) = last().as_ref().filter(|(known, _)| *known == key) {
            return Ok(reached.clone());
        }
        let reached = run(genesis, Recovery::open_newest(&self.directory, self.origin)?)?;
        *last() = Some((key, reached.clone()));
        Ok(reached)
    }
}

/// Starts a trial node from the journal at `directory`, and fails if it rejects the records.
pub fn replay(directory: &Path, origin: Origin, genesis: &Genesis) -> Result<(), JournalError> {
    Tail::read(directory, origin)?.replay(genesis).map(drop)
}

fn run(genesis: &Genesis, mut recovery: Recovery) -> Result<Reached, JournalError> {
    let directory = recovery.directory.clone();
    let mut unreadable = None;
    let records = (recovery.begins().0..).zip(recovery.by_ref()).filter(|(position, record)| {
        let entry = Entry::from_bytes(&record.bytes).inspect_err(|malformed| {
            unreadable.get_or_insert(StartError(format!("record {position} is {malformed}")));
        });
        entry.is_ok_and(|entry| entry.proves_itself())
    });
    let started = start(genesis, &mut records.map(|(_, record)| record));
    recovery.verified()?;
    unreadable.map_or(started, Err).map_err(|reason| refusal(&directory, reason))
}

/// Returns the damage that prevents a start from the journal at `directory`, if any. Without
/// `genesis`, only checksums are verified.
pub(crate) fn obstacle(
    directory: &Path,
    origin: Origin,
    genesis: Option<&Genesis>,
) -> Result<Option<JournalError>, JournalError> {
    let started = match genesis {
        Some(genesis) => replay(directory, origin, genesis),
        None => Tail::read(directory, origin).map(drop),
    };
    match started {
        Err(error) if !error.is_damage() => Err(error),
        started => Ok(started.err()),
    }
}

pub(crate) fn refusal(directory: &Path, reason: StartError) -> JournalError {
    JournalError::io(directory, "start from")(io::Error::new(io::ErrorKind::InvalidData, reason))
}

/// Starts a trial node from records without votes.
pub(crate) fn start(
    genesis: &Genesis,
    records: &mut dyn Iterator<Item = Record>,
) -> Result<Reached, StartError> {
    let Hash(seed) = Hash::of_bytes("bitcraps 2026 observer", &genesis.network().0);
    let setup = Setup::new(genesis.clone(), Keypair::from_seed(seed), ProofOfWork(0), [0; 32]);
    let node: Node = Node::new(setup, Time::ZERO, records)?;
    let state = node.state();
    let members = state.games().flat_map(|(_, game)| game.members.keys().copied());
    Ok(Reached {
        header: *node.header(),
        validators: node.validator_endpoints().into_keys().collect(),
        hosts: state.games().map(|(host, _)| host).collect(),
        players: state.accounts().map(|(player, _)| player).chain(members).collect(),
    })
}
