//! Health of the services that can fail without stopping the node, such as listeners, backups and
//! logs.

use std::io;

use bitcraps_api::BluetoothView;
use bitcraps_protocol::collections::SortedMap;

use crate::sys::clock::unix_ms;
use crate::sys::sync::{Mutex, lock};

/// The health of each of a node's services.
#[derive(Debug, Default)]
pub struct Services {
    troubles: Mutex<SortedMap<&'static str, Option<Trouble>>>,
    bluetooth: Mutex<Option<BluetoothView>>,
}

/// A service and its health.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Service {
    /// The name: `peers`, `api`, `monitor`, `web`, `proxy`, `lan`, `bluetooth`, `backup`,
    /// `game-backup`, `backup-target`, `history`, `state-files`, `audit`, `plugins`, `scores` or
    /// `memory`.
    pub name: &'static str,
    /// The current failure, if any.
    pub trouble: Option<Trouble>,
}

/// A service failure.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Trouble {
    /// A short description of the failure.
    pub reason: String,
    /// The suggested fix.
    pub next: &'static str,
    /// The start of the failure, in Unix milliseconds.
    pub since_ms: u64,
}

const ACCEPT_ADVICE: &str = "the usual cause is too many open files: raise the limit (`ulimit \
    -n`, or `LimitNOFILE=` in the systemd unit)";

/// The low-memory threshold in bytes, about the maximum size of a node's caches.
const LOW_MEMORY_BYTES: u64 = 16 << 20;

const MEMORY_ADVICE: &str = "the node has dropped its caches and runs slower. Raise its memory \
    limit (`MemoryMax=` in systemd, `limits.memory` in Kubernetes), or stop other programs";

impl Services {
    /// Records the result of an `accept` on the listener `name`.
    pub fn accepts<T>(&self, name: &'static str, accepted: &io::Result<T>) {
        match accepted {
            Ok(_) => self.works(name),
            Err(error) => self.fails(name, error.to_string(), ACCEPT_ADVICE),
        }
    }

    /// Marks the service `name` as healthy.
    pub fn works(&self, name: &'static str) {
        let before = lock(&self.troubles).insert(name, None);
        if before.flatten().is_some() {
            tracing::info!(service = name, "service recovered");
        }
    }

    /// Marks the service `name` as failed, with the suggested fix `next`. Warns once per outage.
    pub fn fails(&self, name: &'static str, reason: impl Into<String>, next: &'static str) {
        let reason = reason.into();
        let mut services = lock(&self.troubles);
        let before = services.get(name).cloned().flatten();
        let since_ms = before.as_ref().map_or_else(unix_ms, |trouble| trouble.since_ms);
        services.insert(name, Some(Trouble { reason: reason.clone(), next, since_ms }));
        drop(services);
        if before.is_none() {
            tracing::warn!(service = name, reason, next, "a service has failed");
        }
    }

    /// Updates the `memory` service for `left` available bytes, and returns whether memory is low.
    pub(crate) fn check_memory(&self, left: u64) -> bool {
        if left < LOW_MEMORY_BYTES {
            self.fails(
                "memory",
                format!("only {} MiB of memory are left", left >> 20),
                MEMORY_ADVICE,
            );
        } else {
            self.works("memory");
        }
        left < LOW_MEMORY_BYTES
    }

    /// Records the state of the Bluetooth radio.
    pub fn set_bluetooth(&self, view: BluetoothView) {
        *lock(&self.bluetooth) = Some(view);
    }

    /// Returns the state of the Bluetooth radio, if the node has started one.
    pub fn bluetooth(&self) -> Option<BluetoothView> {
        lock(&self.bluetooth).clone()
    }

    /// Returns all services that have reported their health.
    pub fn all(&self) -> Vec<Service> {
        let services = lock(&self.troubles);
        let all = services.iter();
        all.map(|(name, trouble)| Service { name, trouble: trouble.clone() }).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failure_keeps_its_start_time_until_recovery() {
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
    fn memory_service_fails_while_memory_is_low() {
        let services = Services::default();
        for (left, reason) in [(4 << 20, Some("only 4 MiB of memory are left")), (99 << 20, None)] {
            assert_eq!(services.check_memory(left), reason.is_some());
            assert_eq!(services.all().remove(0).trouble.map(|it| it.reason).as_deref(), reason);
        }
    }
}
