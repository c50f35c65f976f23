//! The data directory's part in a successor network: reads what it knows of the old chain, and sets
//! up a new directory with the same key. Nothing in the old directory is changed or removed; it only
//! gains a list of the successors that its key has joined.

use std::fs;
use std::io;
use std::path::Path;

use bitcraps_api::ticket::{Invitation, Ticket};
use bitcraps_protocol::block::{Header, Milestone};
use bitcraps_protocol::chain::{Genesis, Inheritance, OwnBlock, Succession};
use bitcraps_protocol::consensus::Decided;
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::keyring::NetworkKey;
use bitcraps_protocol::light::Follower;
use bitcraps_store::data_dir::layout::{self, Scope};
use bitcraps_store::data_dir::{DataDir, DataDirError, write_whole};
use bitcraps_store::history::LastFinal;
use bitcraps_store::history::{self, HistoryError};
use bitcraps_store::{files, journal};

use crate::net::via;

/// The old directory's list of joined successors, one id per line.
const JOINED: &str = "successors";
const INVITATIONS: &str = "invitations";

/// An error reading the old chain from a data directory.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ChainError {
    /// The journal cannot be replayed.
    #[error(
        "cannot read the old chain: {0}; run `bitcraps store check`, or use another node's data"
    )]
    Journal(String),
    /// Another file cannot be read.
    #[error(transparent)]
    DataDir(#[from] DataDirError),
}

/// A data directory's view of a verified succession.
#[derive(Debug)]
#[non_exhaustive]
pub struct Comparison {
    /// The position of its latest final block; `None` if it knows nothing of the old chain.
    pub position: Option<OwnBlock>,
    /// That block's header.
    pub header: Option<Header>,
    /// The accounts of a successor on that block; `None` on a light node.
    pub inheritance: Option<Inheritance>,
}

impl From<HistoryError> for ChainError {
    fn from(error: HistoryError) -> Self {
        Self::Journal(error.to_string())
    }
}

/// Returns the directory's last final state; `None` if it has none, as on a light node.
pub fn last_final(data_dir: &DataDir, genesis: &Genesis) -> Result<Option<LastFinal>, ChainError> {
    Ok(history::last_final(&journal::directory(data_dir.directory()), genesis)?)
}

/// Compares a verified succession with the chain in its predecessor's data directory.
pub fn compare(data_dir: &DataDir, succession: &Succession) -> Result<Comparison, ChainError> {
    let last = last_final(data_dir, &succession.predecessor)?;
    let kept = read(&data_dir.directory().join("light"))?.unwrap_or_default();
    let light = Follower::restored(succession.predecessor.clone(), &kept);
    // A directory may have run as both kinds of node.
    let last = last.filter(|it| it.header.height >= light.height());
    let header = last.as_ref().map(|it| it.header).or(light.tip().copied());
    let ends = last.iter().flat_map(|it| it.state.ends()).chain(light.ends());
    let starts = ends.filter_map(Decided::as_end).map(|closing| closing.milestone());
    let known: Vec<Milestone> = starts.chain(data_dir.milestone()?).collect();
    let mut position = succession.compare(header.as_ref(), &known);
    if position == Some(OwnBlock::Later) {
        let journal = journal::directory(data_dir.directory());
        let own = history::final_hash(&journal, succession.header.height)?;
        if own.is_some_and(|own| own != succession.header.hash()) {
            position = Some(OwnBlock::Conflicting);
        }
    }
    let inheritance = last.map(|it| Inheritance::of(&it.header, &it.state));
    Ok(Comparison { position, header, inheritance })
}

/// Copies the key of `peer`, the portable files and the gateways from `old` into the empty
/// directory `new`.
///
/// Only the predecessor's directory records which successors its key has joined. So only the first
/// copy from there gets a fresh journal; any other counts as lost, because the key may have voted.
pub fn copy_key(
    old: &DataDir,
    new: &DataDir,
    peer: PeerId,
    genesis: &Genesis,
) -> Result<(), DataDirError> {
    let (joined, network) = (old.read(JOINED)?.unwrap_or_default(), genesis.network().to_string());
    let is_predecessor =
        genesis.inheritance().map(|it| it.network) == Some(old.genesis()?.network());
    let is_first = is_predecessor && joined.lines().all(|line| line != network);
    files::create_private_directory(new.directory()).map_err(failed(new.directory()))?;
    for name in layout::names(Scope::Node) {
        if let Some(bytes) = read(&old.directory().join(name))? {
            write_whole(&new.directory().join(name), &bytes)?;
        }
    }
    if is_first {
        old.write(JOINED, format!("{network}\n{joined}").as_bytes())?;
        let journal = journal::directory(new.directory());
        journal::prepare_for(&journal, peer).map_err(failed(&journal))?;
    }
    Ok(())
}

/// Returns whether the directory remembers a gateway.
pub fn has_gateways(data_dir: &DataDir) -> Result<bool, DataDirError> {
    via::is_remembered(data_dir)
}

/// Returns whether the journal of a directory that has not run yet counts as lost.
pub fn has_lost_journal(data_dir: &DataDir, peer: PeerId) -> Result<bool, DataDirError> {
    let journal = journal::directory(data_dir.directory());
    Ok(!journal::is_prepared_for(&journal, peer).map_err(failed(&journal))?)
}

/// Rewrites for the successor the tickets whose chips are unclaimed: the one that `old` accepted,
/// and those that it issued. Returns the latter, each with its chips.
pub fn renew_tickets(
    old: &DataDir,
    new: &DataDir,
    genesis: &Genesis,
    key: Option<&NetworkKey>,
) -> Result<Vec<(Ticket, Chips)>, DataDirError> {
    let renew = |ticket: Ticket| {
        let chips = genesis.inheritance()?.balance(&ticket.voucher.as_ref()?.address().peer);
        let (network, name) = (genesis.network(), genesis.name.clone());
        let ticket = Ticket { network, name, table: None, key: key.cloned(), ..ticket };
        (chips > Chips::ZERO).then_some((ticket, chips))
    };
    if let Some((accepted, _)) = old.ticket()?.and_then(renew) {
        new.accept(&accepted)?;
    }
    let record = read(&old.directory().join(INVITATIONS))?.unwrap_or_default();
    let record = String::from_utf8_lossy(&record);
    let issued = record.lines().filter_map(|line| line.parse::<Invitation>().ok());
    let renewed: Vec<_> = issued.filter_map(|it| renew(it.ticket)).collect();
    if !renewed.is_empty() {
        let lines: String = renewed.iter().map(|(ticket, _)| format!("{ticket}\n")).collect();
        new.write(INVITATIONS, lines.as_bytes())?;
    }
    Ok(renewed)
}

/// Reads a file that may not exist.
fn read(path: &Path) -> Result<Option<Vec<u8>>, DataDirError> {
    match fs::read(path) {
        Ok(bytes) => Ok(Some(bytes)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(failed(path)(error)),
    }
}

fn failed(path: &Path) -> impl FnOnce(io::Error) -> DataDirError {
    let path = path.to_owned();
    |source| DataDirError::Io { path, source }
}
