//! The parts of a running node that may fail while the node goes on: its listeners, backups, logs.

use std::collections::BTreeMap;
use std::io;

use crate::sys::clock::unix_ms;
use crate::sys::sync::{Mutex, lock};

/// How each part is.
#[derive(Debug, Default)]
pub struct Services(Mutex<BTreeMap<&'static str, Option<Trouble>>>);

/// A part that runs.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Service {
    /// Its name: `peers`, `api`, `web`, `lan`, `bluetooth`, `backup`, `audit`, `plugins` or `memory`.
    pub name: &'static str,
    /// What is wrong with it, if anything is.
    pub trouble: Option<Trouble>,
}

/// What is wrong with a part.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Trouble {
    /// What happened, in a few words.
    pub reason: String,
    /// What to do about it.
    pub next: &'static str,
    /// Since when, in Unix milliseconds.
    pub since_ms: u64,
}

/// What to do about a listener that cannot accept connections.
const ACCEPT_NEXT: &str = "usually too many files are open: raise the limit (`ulimit -n`, or \
                           `LimitNOFILE=` in a unit of systemd)";

/// With fewer bytes than these left, memory is short: about what a node's caches can come to.
const SHORT_BYTES: u64 = 16 << 20;

const MEMORY_NEXT: &str = "the node keeps its caches empty, which makes it slower. Raise its limit \
                    (`MemoryMax=` of systemd, `limits.memory` of Kubernetes), or stop other programs";

impl Services {
    /// The listener `name` has accepted a connection, or could not.
    pub fn accepts<T>(&self, name: &'static str, accepted: &io::Result<T>) {
        match accepted {
            Ok(_) => self.works(name),
            Err(error) => self.fails(name, error.to_string(), ACCEPT_NEXT),
        }
    }

    /// The part `name` works.
    pub fn works(&self, name: &'static str) {
        let before = lock(&self.0).insert(name, None);
        if before.flatten().is_some() {
            tracing::info!(service = name, "works again");
        }
    }

    /// The part `name` does not work, and `next` is to be done about it. The log says so once, until it
    /// works again.
    pub fn fails(&self, name: &'static str, reason: impl Into<String>, next: &'static str) {
        let reason = reason.into();
        let mut services = lock(&self.0);
        let before = services.get(name).cloned().flatten();
        let since_ms = before.as_ref().map_or_else(unix_ms, |trouble| trouble.since_ms);
        services.insert(name, Some(Trouble { reason: reason.clone(), next, since_ms }));
        drop(services);
        if before.is_none() {
            tracing::warn!(service = name, reason, next, "a part of the node does not work");
        }
    }

    /// Reports the part `memory` with `left` bytes available, and returns whether memory is short.
    pub(crate) fn check_memory(&self, left: u64) -> bool {
        if left < SHORT_BYTES {
            self.fails(
                "memory",
                format!("only {} MiB of memory are left", left >> 20),
                MEMORY_NEXT,
            );
        } else {
            self.works("memory");
        }
        left < SHORT_BYTES
    }

    /// All parts that run or should run.
    pub fn all(&self) -> Vec<Service> {
        let services = lock(&self.0);
        let all = services.iter();
        all.map(|(name, trouble)| Service { name, trouble: trouble.clone() }).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn trouble_lasts_from_its_first_report_until_the_part_works() {
        let services = Services::default();
        services.works("api");
        services.fails("backup", "the disk is full", "make room");
        let first = services.all()[1].trouble.clone().unwrap().since_ms;
        services.fails("backup", "the disk is gone", "check the disk");
        let trouble = services.all()[1].trouble.clone().unwrap();
        assert_eq!((trouble.since_ms, trouble.reason.as_str()), (first, "the disk is gone"));
        services.works("backup");
        let names = services.all().into_iter().map(|it| (it.name, it.trouble));
        assert_eq!(names.collect::<Vec<_>>(), [("api", None), ("backup", None)]);
    }

    #[test]
    fn memory_is_a_part_in_trouble_for_as_long_as_it_is_short() {
        let services = Services::default();
        for (left, reason) in [(4 << 20, Some("only 4 MiB of memory are left")), (99 << 20, None)] {
            assert_eq!(services.check_memory(left), reason.is_some());
            assert_eq!(services.all().remove(0).trouble.map(|it| it.reason).as_deref(), reason);
        }
    }
}
