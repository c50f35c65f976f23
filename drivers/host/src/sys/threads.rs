//! The scheduler's view of this process's threads. Only Linux provides it.

use std::fs;
use std::time::Duration;

/// The length to which Linux cuts a thread's name.
const NAME_BYTES: usize = 15;

/// The other threads that were running or waiting for a core at one moment.
pub(crate) struct Runnable(Vec<String>);

impl Runnable {
    /// Returns `None` if the system does not tell.
    pub(crate) fn now() -> Option<Self> {
        let own = fs::read_link("/proc/thread-self").ok()?;
        let threads = fs::read_dir("/proc/self/task").ok()?.flatten();
        let others = threads.filter(|thread| !own.ends_with(thread.file_name()));
        // A thread may end meanwhile.
        let stats = others.filter_map(|thread| fs::read_to_string(thread.path().join("stat")).ok());
        Some(Self::parse(stats))
    }

    /// Parses lines of `/proc/PID/task/TID/stat`, which begin with `TID (NAME) STATE`.
    pub(crate) fn parse(stats: impl Iterator<Item = String>) -> Self {
        let names = stats.filter_map(|stat| {
            let (name, rest) = stat.split_once('(')?.1.rsplit_once(") ")?;
            rest.starts_with('R').then(|| name.to_owned())
        });
        Self(names.collect())
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns whether a thread with one of these names is among them.
    pub(crate) fn has_any(&self, names: &[&str]) -> bool {
        let mut names = names.iter().map(|name| name.get(..NAME_BYTES).unwrap_or(name));
        names.any(|name| self.0.iter().any(|runnable| runnable == name))
    }
}

/// Returns how long the calling thread has run or waited for a core, and so has not slept.
pub(crate) fn awake_time() -> Option<Duration> {
    let counters = fs::read_to_string("/proc/thread-self/schedstat").ok()?;
    let nanos = counters.split(' ').take(2).map(|counter| counter.parse::<u64>().ok());
    nanos.sum::<Option<u64>>().map(Duration::from_nanos)
}
