//! Checks that a node makes a snapshot again if the end of an epoch interrupts it. Otherwise its
//! journal is not pruned, and its next start replays a whole further interval.

use bitcraps_protocol::block::Height;
use bitcraps_protocol::event::Label;

/// A node gives up on a snapshot whose block no finalization proves within this many blocks.
const PROVABLE_BLOCKS: u64 = 64;

/// The events that may finalize blocks before the new snapshot begins. Normally it begins in the first.
const GRACE_EVENTS: u32 = 3;

/// The state of a process's newest snapshot, as its journal shows it.
#[derive(Debug, Default)]
pub(super) struct Snapshot {
    /// The height of the newest checkpoint, while its snapshot is incomplete.
    unfinished: Option<Height>,
    /// The newest final block.
    height: Height,
    /// After an interruption: the number of events that have finalized blocks, and the last of them.
    delay: Option<(u32, u64)>,
}

impl Snapshot {
    /// Notes a record that was written in the `event`th event. Returns the height of an interrupted
    /// snapshot whose replacement is overdue.
    pub(super) fn note(&mut self, label: Label, event: u64) -> Option<Height> {
        match label {
            Label::Base { height, follows } => {
                (self.unfinished, self.delay) = (follows.then_some(height), None);
            }
            Label::Whole(height) if Some(height) >= self.unfinished => {
                (self.unfinished, self.delay) = (None, None);
            }
            Label::Block(height) => {
                self.height = height;
                let (events, last) = self.delay.as_mut()?;
                *events += u32::from(std::mem::replace(last, event) != event);
                return self.unfinished.filter(|_| *events > GRACE_EVENTS);
            }
            Label::Whole(_) | Label::Plain => {}
        }
        None
    }

    /// Notes that an epoch ended in the `event`th event. Returns whether that interrupts a snapshot.
    pub(super) fn end_epoch(&mut self, event: u64) -> bool {
        self.unfinished.take_if(|at| self.height.0 > at.0 + PROVABLE_BLOCKS);
        self.delay = self.unfinished.map(|_| (0, event));
        self.delay.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_interrupted_snapshot_must_begin_again() {
        let base = |height| Label::Base { height: Height(height), follows: true };
        let overdue = |before: Label, after: Label| {
            let mut snapshot = Snapshot::default();
            snapshot.note(base(8), 1);
            snapshot.note(before, 2);
            snapshot.end_epoch(3);
            snapshot.note(after, 4);
            (9..20).find_map(|height| snapshot.note(Label::Block(Height(height)), height))
        };
        assert_eq!(overdue(Label::Plain, Label::Plain), Some(Height(8)));
        assert_eq!(overdue(Label::Whole(Height(4)), Label::Plain), Some(Height(8)));
        assert_eq!(overdue(Label::Whole(Height(8)), Label::Plain), None);
        assert_eq!(overdue(Label::Plain, base(9)), None);
    }
}
