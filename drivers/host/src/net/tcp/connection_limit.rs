//! Limits the number of incoming connections.

use std::net::IpAddr;

use bitcraps_protocol::collections::SortedMap;

use crate::net::client::limit_key;
use crate::sys::sync::{Arc, Mutex, lock};

/// Limits inbound connections, in total and per source.
#[derive(Clone)]
pub struct ConnectionLimiter {
    max: usize,
    max_per_source: usize,
    taken: Arc<Mutex<SortedMap<IpAddr, usize>>>,
}

/// A permit for one connection, released on drop.
pub struct ConnectionPermit {
    limiter: ConnectionLimiter,
    source: IpAddr,
}

impl ConnectionLimiter {
    /// Creates a limiter for `max` connections, with `max_per_source` from any one source.
    pub fn new(max: usize, max_per_source: usize) -> Self {
        Self { max, max_per_source, taken: Arc::new(Mutex::new(SortedMap::new())) }
    }

    /// Acquires a permit for a connection from `address`, or returns `None` if a limit is reached.
    pub fn take(&self, address: IpAddr) -> Option<ConnectionPermit> {
        let source = limit_key(address);
        let mut taken = lock(&self.taken);
        let from_source = taken.get(&source).copied().unwrap_or(0);
        if taken.values().sum::<usize>() >= self.max || from_source >= self.max_per_source {
            return None;
        }
        taken.insert(source, from_source + 1);
        drop(taken);
        Some(ConnectionPermit { limiter: self.clone(), source })
    }
}

impl ConnectionPermit {
    /// Whether over half of a limit is taken, so that not every client could connect a second time.
    pub fn is_scarce(&self) -> bool {
        let ConnectionLimiter { max, max_per_source, taken } = &self.limiter;
        let taken = lock(taken);
        taken.values().sum::<usize>() > max / 2
            || taken.get(&self.source).is_some_and(|count| *count > max_per_source / 2)
    }
}

impl Drop for ConnectionPermit {
    fn drop(&mut self) {
        let mut taken = lock(&self.limiter.taken);
        let left = taken.get(&self.source).map_or(0, |count| count - 1);
        if left == 0 {
            taken.remove(&self.source);
        } else {
            taken.insert(self.source, left);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(text: &str) -> IpAddr {
        text.parse().unwrap()
    }

    #[test]
    fn total_and_per_source_limits_are_enforced() {
        let limiter = ConnectionLimiter::new(3, 2);
        let first = limiter.take(address("192.0.2.1"));
        let second = limiter.take(address("::ffff:192.0.2.1"));
        assert!(first.is_some() && second.is_some());
        assert!(limiter.take(address("192.0.2.1")).is_none());
        let third = limiter.take(address("2001:db8::1"));
        assert!(third.is_some());
        assert!(limiter.take(address("192.0.2.2")).is_none());
        drop(first);
        let fourth = limiter.take(address("2001:db8::ffff"));
        assert!(fourth.is_some());
        drop((second, third, fourth));
        assert!(lock(&limiter.taken).is_empty());
    }
}
