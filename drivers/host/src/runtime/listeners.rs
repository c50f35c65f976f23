//! Counts the connections that a node's TCP listeners accept from other machines. None at all
//! suggests a firewall or a wrong address.

use std::io;
use std::net::SocketAddr;

use bitcraps_protocol::collections::SortedMap;

use crate::sys::sync::{Mutex, lock};

/// A node's listeners for peers and pages.
#[derive(Debug, Default)]
pub struct Listeners(Mutex<SortedMap<SocketAddr, u64>>);

impl Listeners {
    /// Registers a listener that is bound to `at`.
    pub fn opened(&self, at: SocketAddr) {
        lock(&self.0).entry(at).or_default();
    }

    /// Records that the listener on `at` has accepted a connection from `source` to `local`.
    pub fn accepted(&self, at: SocketAddr, source: SocketAddr, local: io::Result<SocketAddr>) {
        let is_own = source.ip().to_canonical().is_loopback()
            || local.is_ok_and(|local| local.ip() == source.ip());
        *lock(&self.0).entry(at).or_default() += u64::from(!is_own);
    }

    /// Returns each listener's address, with its number of connections from other machines.
    pub fn remote_connections(&self) -> SortedMap<SocketAddr, u64> {
        lock(&self.0).clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_from_this_machine_are_not_counted() {
        let at = "[::]:7713".parse().unwrap();
        for (source, local, count) in [
            ("127.0.0.1:1", "127.0.0.2:7713", 0),
            ("[::ffff:127.0.0.1]:1", "[::ffff:127.0.0.2]:7713", 0),
            ("192.168.1.20:1", "192.168.1.20:7713", 0),
            ("192.168.1.21:1", "192.168.1.20:7713", 1),
        ] {
            let listeners = Listeners::default();
            listeners.accepted(at, source.parse().unwrap(), Ok(local.parse().unwrap()));
            assert_eq!(listeners.remote_connections(), [(at, count)].into(), "{source}");
        }
    }
}
