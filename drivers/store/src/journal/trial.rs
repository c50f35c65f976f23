//! Checks a journal by starting a node from it, so that `store check`, `store repair` and `doctor`
//! agree with a real start. Checksums alone do not prove that the core accepts the records.
//!
//! The trial node has a throwaway key, since the identity may be sealed. It decodes the owner's
//! votes but does not replay them, and it writes and sends nothing.

use std::io;
use std::path::Path;

use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::event::Record;
use bitcraps_protocol::identity::{Keypair, ProofOfWork};
use bitcraps_protocol::journal::Entry;
use bitcraps_protocol::node::{Node, Setup, StartError};
use bitcraps_protocol::time::Time;
use bitcraps_protocol::wire::Hash;

use super::{JournalError, Origin, Recovery};

/// Starts a trial node from the records of `recovery`, and fails if it rejects them.
pub fn replay(genesis: &Genesis, mut recovery: Recovery) -> Result<(), JournalError> {
    let directory = recovery.directory.clone();
    let mut unreadable = None;
    let records = (recovery.begins().0..).zip(recovery.by_ref()).filter(|(position, record)| {
        let entry = Entry::from_bytes(&record.bytes).inspect_err(|malformed| {
            unreadable.get_or_insert(StartError(format!("record {position} is {malformed}")));
        });
        entry.is_ok_and(|entry| entry.proves_itself())
    });
    let started = start(genesis, records.map(|(_, record)| record));
    recovery.verified()?;
    unreadable.or(started.err()).map_or(Ok(()), |reason| Err(refusal(&directory, reason)))
}

/// Returns the damage that prevents a start from the journal at `directory`, if any. Without
/// `genesis`, only checksums are verified.
pub(crate) fn obstacle(
    directory: &Path,
    origin: Origin,
    genesis: Option<&Genesis>,
) -> Result<Option<JournalError>, JournalError> {
    let started = match genesis {
        Some(genesis) => Recovery::open(directory, origin).and_then(|all| replay(genesis, all)),
        None => Recovery::verify_newest(directory, origin),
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
    records: impl Iterator<Item = Record>,
) -> Result<Node, StartError> {
    let Hash(seed) = Hash::of_bytes("bitcraps 2026 observer", &genesis.network().0);
    let setup = Setup::new(genesis.clone(), Keypair::from_seed(seed), ProofOfWork(0), [0; 32]);
    Node::new(setup, Time::ZERO, records)
}
