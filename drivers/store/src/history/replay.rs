//! Re-executes a journal's final blocks on a copy of the state.

use std::path::{Path, PathBuf};

use bitcraps_protocol::block::{BlockHash, Header, Height};
use bitcraps_protocol::chain::{BlockError, Body, Effects, Genesis, Replica, Slot, State, TableId};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::consensus::Decided;
use bitcraps_protocol::craps::Rules;
use bitcraps_protocol::event::{Label, Position, Record};
use bitcraps_protocol::journal::{Beginnings, Entry};

use super::HistoryError;
use crate::journal::Follower;

/// The number of later checkpoints to scan past for the rest of a snapshot. The node completes a
/// snapshot before the next one starts, or never.
const LATER_CHECKPOINTS: u32 = 2;

/// Executes a journal's final blocks, starting from a state in the journal.
pub(super) struct Replay {
    directory: PathBuf,
    replica: Replica,
    /// The hash of the replica's last block.
    hash: BlockHash,
    follower: Follower,
    beginnings: Beginnings,
    /// A record to process after the last returned state.
    held: Option<(Position, Record)>,
    /// Whether a state was returned. Genesis is deferred, since the journal may start later.
    began: bool,
}

pub(super) enum Next {
    /// The replay continues from the state after this block, or from genesis.
    State {
        /// The block's view, height and time.
        slot: Slot,
        /// Whether the state was downloaded, so that this node never had the earlier blocks.
        fetched: bool,
    },
    Block(Box<Executed>),
    /// A replay can start at this position, with the state at this height.
    Checkpoint(Height, Position),
}

/// A final block and its effects.
pub(super) struct Executed {
    pub(super) decided: Decided,
    pub(super) body: Body,
    pub(super) effects: Effects,
    /// The rules of the tables that had a pending roll before the block, if it has coins.
    pub(super) rules: SortedMap<TableId, Rules>,
}

/// The result of searching for a checkpoint's state.
enum Found {
    State(Box<(Header, State)>),
    /// The snapshot was never completed.
    Never,
    /// The node may still be writing it.
    NotYet,
}

impl Replay {
    /// Starts at the checkpoint at `position`, or at the first later one that exists.
    pub(super) fn new(directory: &Path, genesis: &Genesis, position: Position) -> Self {
        Self {
            directory: directory.to_owned(),
            replica: Replica::new(genesis),
            hash: genesis.network(),
            follower: Follower::new(directory, position),
            beginnings: Beginnings::default(),
            held: None,
            began: false,
        }
    }

    /// Returns the state after the last item. Its root and proofs are valid only once it is checked.
    pub(super) const fn state(&self) -> &State {
        self.replica.state()
    }

    /// Returns the slot and hash of the last block.
    pub(super) const fn tip(&self) -> (Slot, BlockHash) {
        (self.replica.slot(), self.hash)
    }

    /// Returns the next item, or `None` if the node has not written it yet.
    pub(super) fn next(&mut self) -> Result<Option<Next>, HistoryError> {
        let next = self.next_unchecked()?;
        self.check()?;
        Ok(next)
    }

    /// Compares the state root with the last block's header, which confirms all items so far.
    pub(super) fn check(&mut self) -> Result<(), HistoryError> {
        self.replica.check_root().map_err(|why| invalid(self.replica.slot().height, &why))
    }

    /// Like [`next`](Self::next), but the item must not be published before a [`check`](Self::check).
    pub(super) fn next_unchecked(&mut self) -> Result<Option<Next>, HistoryError> {
        loop {
            let next = match self.held.take() {
                Some(held) => Some(held),
                None => self.follower.next()?,
            };
            let Some((position, record)) = next else { return Ok(None) };
            let before = self.beginnings.newest();
            self.beginnings.note(position, record.label);
            let newest = self.beginnings.newest();
            let at = self.replica.slot().height;
            match record.label {
                Label::Block(height) if height == at.next() => {
                    if !self.began {
                        self.held = Some((position, record));
                        return Ok(Some(self.begin(false)));
                    }
                    return Ok(Some(Next::Block(Box::new(self.execute(&record)?))));
                }
                Label::Base { height, follows } if height > at || !self.began => {
                    match find_state(&self.directory, position)? {
                        Found::State(found) => {
                            let (header, state) = *found;
                            self.check()?;
                            self.replica.adopt(&header, state);
                            self.hash = header.hash();
                            return Ok(Some(self.begin(!follows)));
                        }
                        Found::Never => {}
                        Found::NotYet => {
                            self.held = Some((position, record));
                            return Ok(None);
                        }
                    }
                }
                Label::Whole(height) => {
                    if let Some(newest) = newest.filter(|_| newest != before) {
                        return Ok(Some(Next::Checkpoint(height, newest)));
                    }
                }
                Label::Block(_) | Label::Base { .. } | Label::Plain => {}
            }
        }
    }

    fn begin(&mut self, fetched: bool) -> Next {
        self.began = true;
        Next::State { slot: self.replica.slot(), fetched }
    }

    fn execute(&mut self, record: &Record) -> Result<Executed, HistoryError> {
        let Ok(Entry::Decided(decided)) = Entry::from_bytes(&record.bytes) else {
            return Err(HistoryError::Journal(
                "a block record in the journal cannot be decoded".into(),
            ));
        };
        let header = &decided.block.header;
        // A settlement may close its table, so the rules are read first. A body begins with its
        // number of coins.
        let (state, has_coins) = (self.replica.state(), decided.block.body.first() != Some(&0));
        let pending = if has_coins { &state.meta().pending[..] } else { &[] };
        let rolling = pending
            .iter()
            .filter_map(|roll| Some((roll.table, state.table(roll.table)?.table.rules().clone())));
        let rules = rolling.collect();
        let executed = self.replica.execute(header, &decided.block.body);
        let (body, effects) = executed.map_err(|why| invalid(header.height, &why))?;
        self.hash = header.hash();
        Ok(Executed { decided, body, effects, rules })
    }
}

/// Reads the state of the checkpoint at `position` from parts interleaved with later records.
fn find_state(directory: &Path, position: Position) -> Result<Found, HistoryError> {
    let mut follower = Follower::new(directory, position);
    let mut wanted: Option<BlockHash> = None;
    let (mut parts, mut later) = (Vec::new(), 0);
    while let Some((_, record)) = follower.next()? {
        // Only snapshots are read in full.
        if matches!(record.label, Label::Block(_)) {
            continue;
        }
        match Entry::from_bytes(&record.bytes) {
            Ok(Entry::Base { header, .. } | Entry::BaseInEpoch { header, .. }) => match wanted {
                None => wanted = Some(header.hash()),
                // After a crash its parts are written again.
                Some(block) if block == header.hash() => parts.clear(),
                Some(_) if later == LATER_CHECKPOINTS => return Ok(Found::Never),
                Some(_) => later += 1,
            },
            Ok(Entry::Part { block, part }) if Some(block) == wanted => parts.push(part),
            Ok(Entry::Snapshot(certified)) if Some(certified.header.hash()) == wanted => {
                let header = certified.header;
                let state = State::of_parts(std::mem::take(&mut parts));
                return Ok(match state.filter(|it| it.root() == header.commitments.state) {
                    Some(state) => Found::State(Box::new((header, state))),
                    None => Found::Never,
                });
            }
            // A backup or a crash cut this snapshot short, and a later one is complete.
            Ok(Entry::Snapshot(_)) if later > 0 => return Ok(Found::Never),
            Ok(_) | Err(_) => {}
        }
    }
    Ok(Found::NotYet)
}

fn invalid(height: Height, why: &BlockError) -> HistoryError {
    HistoryError::Journal(format!("block {height} in the journal is invalid: {why}"))
}
