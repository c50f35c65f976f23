//! Keeps what the node knows of the faults of others, so that points and bans survive a restart.
//!
//! The file begins with the time at which it was written, in Unix milliseconds, because bans end
//! while the node is down as well. The rest is the node's own encoding.

use std::path::Path;
use std::time::Duration;

use bitcraps_protocol::time::Time;
use bytes::Bytes;

use crate::runtime::machine::Machine;
use crate::runtime::trail::Trail;
use crate::sys::clock::unix_ms;

/// The file, and whether there is something new.
pub(crate) struct Faults {
    file: Trail,
    has_changed: bool,
}

impl Faults {
    /// Reminds `machine` of what the last run knew.
    pub(crate) fn recalled(data_dir: &Path, machine: &mut Machine, now: Time) -> Self {
        let file = Trail::of_faults(data_dir);
        if let Some(bytes) = file.read() {
            let read = bytes.split_first_chunk().map(|(written, faults)| {
                // A clock that was set back has not moved.
                let elapsed = unix_ms().saturating_sub(u64::from_le_bytes(*written));
                machine.recall_faults(now, faults, Duration::from_millis(elapsed))
            });
            if !matches!(read, Some(Ok(()))) {
                tracing::warn!(
                    "the file `faults` is damaged: earlier bans are forgotten; nothing to do"
                );
            }
        }
        Self { file, has_changed: false }
    }

    /// Somebody was blamed.
    pub(crate) fn note(&mut self) {
        self.has_changed = true;
    }

    /// Writes what has changed, at most once a minute.
    pub(crate) fn write_if_due(&mut self, machine: &Machine, now: Time) {
        if self.has_changed && self.file.is_due(now) {
            self.keep(machine);
            self.file.write_if_due(now);
        }
    }

    /// Writes what has changed.
    pub(crate) fn write(&mut self, machine: &Machine) {
        if self.has_changed {
            self.keep(machine);
            self.file.write();
        }
    }

    fn keep(&mut self, machine: &Machine) {
        let written = unix_ms().to_le_bytes();
        self.file.keep(Bytes::from([&written[..], &machine.faults()].concat()));
        self.has_changed = false;
    }
}
