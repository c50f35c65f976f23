//! Limits inbound connections. A relayed peer shows no IP address and keys are free, so all
//! strangers share one limit, which does not apply to known validators.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bitcraps_host::gateway::RelayKey;

/// The maximum number of permits of one key: one for each gateway, and as many left by a crash.
const PER_KEY: usize = 8;

/// A bounded set of permits.
pub(crate) struct Pool {
    max_strangers: usize,
    taken: Mutex<Vec<Holder>>,
}

/// The remote side of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Holder {
    /// A peer whose handshake arrived over UDP and is incomplete.
    Anonymous,
    Stranger(RelayKey),
    Validator(RelayKey),
}

/// A permit for one connection, released on drop.
pub(crate) struct Permit {
    pool: Arc<Pool>,
    holder: Holder,
}

impl Pool {
    pub(crate) fn new(max_strangers: usize) -> Arc<Self> {
        Arc::new(Self { max_strangers, taken: Mutex::default() })
    }

    /// Acquires a permit, or returns `None` if a limit is reached.
    pub(crate) fn take(self: &Arc<Self>, holder: Holder) -> Option<Permit> {
        let mut taken = self.taken();
        let own = taken.iter().filter(|other| **other == holder).count();
        let strangers = taken.iter().filter(|it| !matches!(it, Holder::Validator(_))).count();
        let has_room = match holder {
            // UDP sources can be forged, so leave room for those that a gateway has admitted.
            Holder::Anonymous => strangers < self.max_strangers && own < self.max_strangers / 2,
            Holder::Stranger(_) => strangers < self.max_strangers && own < PER_KEY,
            Holder::Validator(_) => own < PER_KEY,
        };
        has_room.then(|| {
            taken.push(holder);
            Permit { pool: self.clone(), holder }
        })
    }

    fn taken(&self) -> MutexGuard<'_, Vec<Holder>> {
        self.taken.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let mut taken = self.pool.taken();
        if let Some(index) = taken.iter().position(|holder| *holder == self.holder) {
            taken.swap_remove(index);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strangers_are_bounded_and_cannot_keep_validators_out() {
        let pool = Pool::new(20);
        let fill = |holder| std::iter::from_fn(|| pool.take(holder)).take(99).collect::<Vec<_>>();
        let stranger = |key| Holder::Stranger(RelayKey([key; 32]));
        let validator = |key| Holder::Validator(RelayKey([key; 32]));
        let holders =
            [Holder::Anonymous, stranger(1), stranger(2), stranger(3), validator(4), validator(5)];
        let permits = holders.map(fill);
        assert_eq!(permits.each_ref().map(Vec::len), [10, PER_KEY, 2, 0, PER_KEY, PER_KEY]);
        drop(permits);
        assert_eq!(*pool.taken(), []);
    }
}
