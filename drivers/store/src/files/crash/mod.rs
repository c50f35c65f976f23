//! A model of power cuts, for tests and `dev --chaos power`. Killing a process preserves all of its
//! writes, but a power cut is only guaranteed to preserve the synced ones.
//!
//! A [`Trace`] records what real code does to a directory tree. Each [`State`] that it derives is a
//! tree that a file system may leave:
//!
//! * A file's unsynced data is missing, zeroed, complete, or a mixture of these by sector.
//! * An unsynced creation, rename or removal is present or absent, independently of those with other
//!   names. Syncing a file does not sync its name. A rename is atomic.
//!
//! The recorder finds changes by reading the tree around every sync, rename and removal in
//! [`files`](super), so it also sees writes that bypass that module. A sync that bypasses it counts
//! for nothing. Recording needs inode numbers, and therefore Unix.

mod disk;
mod recorder;
mod state;
#[cfg(test)]
#[cfg(unix)]
mod tests;

use std::io;
use std::path::{Path, PathBuf};

use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::rng::Rng;

use disk::{Disk, Event};
use recorder::Recorder;
pub(super) use recorder::{record_change, record_sync};
pub use state::State;

/// The environment variable that makes a process record into the trace of the directory it names.
pub const VARIABLE: &str = "BITCRAPS_DISK_TRACE";

/// The record of a directory tree. It is stored beside the tree, with a copy of every file.
#[derive(Debug)]
pub struct Trace(Recorder);

/// The result of a power cut at some point of a trace.
#[derive(Debug)]
pub struct Crash {
    /// The files.
    pub state: State,
    /// The number of acknowledgements before the last point that can leave this state.
    pub acknowledged: usize,
}

impl Trace {
    /// Starts a trace of the directory `root`, whose present content counts as durable.
    pub fn begin(root: &Path) -> io::Result<Self> {
        Recorder::create(root).map(Self)
    }

    /// Returns whether a trace of `root` has begun.
    pub fn exists(root: &Path) -> bool {
        recorder::log_path(root).exists()
    }

    /// Runs `work`, and records what it does on this thread.
    ///
    /// # Panics
    ///
    /// If the trace or its tree cannot be read.
    pub fn record<T>(&mut self, work: impl FnOnce(&mut Self) -> T) -> T {
        recorder::OF_THREAD.set(Some(Recorder::open(&self.0.root).expect("the trace exists")));
        let result = work(self);
        recorder::OF_THREAD.set(None);
        self.0.observe().expect("the tree is readable");
        result
    }

    /// Records that something was reported to the user, and must survive from now on.
    pub fn acknowledge(&mut self) -> io::Result<()> {
        self.0.locked(|recorder| recorder.append(Event::Acknowledged))
    }

    /// Returns the paths whose content or name a power cut could change now.
    pub fn unsynced(&mut self) -> io::Result<SortedSet<PathBuf>> {
        Ok(self.0.observe()?.unsynced_paths())
    }

    /// Returns the source locations of the recorded syncs.
    pub fn syncs(&self) -> io::Result<SortedSet<String>> {
        let site = |event| if let Event::Synced { site, .. } = event { Some(site) } else { None };
        Ok(self.0.events()?.into_iter().filter_map(site).collect())
    }

    /// Returns the distinct results of a power cut at any point, in order. The syncs at the source
    /// location `ignored` count as removed from the code.
    ///
    /// A point has every combination of its unsynced files and names if there are at most `limit`.
    /// Otherwise all of them share one fate, except for any one that has just changed.
    pub fn crashes(&self, limit: usize, ignored: Option<&str>) -> io::Result<Vec<Crash>> {
        let mut disk = Disk::default();
        let mut found = SortedMap::new();
        let mut acknowledged = 0;
        let mut rng = Rng::new([0; 32]);
        let mut cut = |disk: &mut Disk, acknowledged| {
            for state in disk.states(limit, &mut rng) {
                let order = found.len();
                found.entry(state).or_insert((order, 0)).1 = acknowledged;
            }
        };
        for event in self.0.events()? {
            match &event {
                Event::Acknowledged => acknowledged += 1,
                Event::Synced { site, .. } if Some(&**site) == ignored => continue,
                // Only a sync rules out states, so the points before syncs stand for all others.
                Event::Synced { .. } => cut(&mut disk, acknowledged),
                Event::Began | Event::Created { .. } | Event::Written { .. } | Event::Named(_) => {}
            }
            disk.apply(event);
        }
        cut(&mut disk, acknowledged);
        let mut found: Vec<_> = found.into_iter().collect();
        found.sort_by_key(|(_, (order, _))| *order);
        let crash = |(state, (_, acknowledged))| Crash { state, acknowledged };
        Ok(found.into_iter().map(crash).collect())
    }

    /// Draws the result of a power cut now.
    pub fn draw(&mut self, rng: &mut Rng) -> io::Result<State> {
        Ok(self.0.observe()?.draw(rng))
    }

    /// Runs `cut`, which cuts the power of the real file system and mounts it again. Returns the
    /// paths that it has left in a state that the model rules out.
    pub fn compare(&mut self, cut: impl FnOnce()) -> io::Result<Vec<PathBuf>> {
        let states = self.0.observe()?.by_names();
        cut();
        state::unexplained(&states, &self.0.root)
    }
}

impl Drop for Trace {
    fn drop(&mut self) {
        // Otherwise the next trace of this directory replaces it.
        let _ = std::fs::remove_file(recorder::log_path(&self.0.root));
    }
}
