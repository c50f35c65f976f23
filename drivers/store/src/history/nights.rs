//! Finds the ends of a game's nights in a journal. The chain keeps only the current night's results,
//! so earlier ones are derived from the blocks. The journal is only read, so its node may be running.

use std::path::Path;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::game::GameOperation;
use bitcraps_protocol::chain::{Body, Genesis, Operation, State};
use bitcraps_protocol::event::{Label, Position, Record};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::journal::{Beginnings, Entry};

use super::HistoryError;
use super::replay::{Next, Replay};
use crate::journal::Follower;

/// Calls `each` with the states before and after every stored block in which `host` starts a night,
/// oldest first. Only the blocks since the preceding checkpoint are executed.
pub fn night_starts(
    directory: &Path,
    genesis: &Genesis,
    host: PeerId,
    mut each: impl FnMut(&State, &State),
) -> Result<(), HistoryError> {
    let mut follower = Follower::new(directory, Position(0));
    let mut beginnings = Beginnings::default();
    let mut scanned = Height(0);
    while let Some((position, record)) = follower.next()? {
        beginnings.note(position, record.label);
        let Label::Block(height) = record.label else { continue };
        if height > scanned && starts_night(&record, host) {
            let checkpoint = beginnings.newest().unwrap_or(Position(0));
            visit(Replay::new(directory, genesis, checkpoint), height, &mut each)?;
        }
        scanned = scanned.max(height);
    }
    Ok(())
}

fn starts_night(record: &Record, host: PeerId) -> bool {
    let Ok(Entry::Decided(decided)) = Entry::from_bytes(&record.bytes) else { return false };
    let Ok(body) = Body::decode(&decided.block.body) else { return false };
    body.transactions.iter().filter_map(|signed| signed.read().ok()).any(|transaction| {
        transaction.sender.peer == host
            && matches!(transaction.operation, Operation::Game(GameOperation::StartNight { .. }))
    })
}

/// Calls `each` with the states around the block at `height`, unless the first one is pruned.
fn visit(
    mut replay: Replay,
    height: Height,
    each: &mut impl FnMut(&State, &State),
) -> Result<(), HistoryError> {
    let mut before = None;
    while let Some(next) = replay.next_unchecked()? {
        let reached = replay.tip().0.height;
        if reached.next() == height {
            replay.check()?;
            before = Some(replay.state().clone());
        } else if reached >= height {
            replay.check()?;
            if let (Some(before), Next::Block(_)) = (&before, next) {
                each(before, replay.state());
            }
            break;
        }
    }
    Ok(())
}
