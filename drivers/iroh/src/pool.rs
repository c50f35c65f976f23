//! Limits inbound connections. A relayed peer shows no IP address and keys are free, so all
//! strangers share one limit, which does not apply to known validators. At the limit, a new
//! stranger displaces another.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bitcraps_api::gateway::RelayKey;

/// The maximum number of permits of one key: one for each gateway, and as many left by a crash.
const PER_KEY: usize = 8;

/// A bounded set of permits.
pub(crate) struct Pool {
    max_strangers: usize,
    next_id: AtomicU64,
    /// Oldest first.
    taken: Mutex<Vec<Taken>>,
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
    id: u64,
}

/// The pool's record of a permit.
struct Taken {
    id: u64,
    holder: Holder,
    evict: Box<dyn FnOnce() + Send>,
}

impl Pool {
    pub(crate) fn new(max_strangers: usize) -> Arc<Self> {
        Arc::new(Self { max_strangers, next_id: AtomicU64::new(0), taken: Mutex::default() })
    }

    /// Acquires a permit, or returns `None` if a limit is reached. `evict` must end the connection;
    /// it is called if the permit goes to another stranger.
    pub(crate) fn take(
        self: &Arc<Self>,
        holder: Holder,
        evict: impl FnOnce() + Send + 'static,
    ) -> Option<Permit> {
        let mut taken = self.taken();
        let own = count(&taken, holder);
        let is_full = taken.iter().filter(|it| !it.is_validator()).count() >= self.max_strangers;
        let evicted = match holder {
            // UDP sources can be forged, so leave room for those that a gateway has admitted.
            Holder::Anonymous if is_full || own >= self.max_strangers / 2 => return None,
            Holder::Stranger(_) | Holder::Validator(_) if own >= PER_KEY => return None,
            Holder::Stranger(_) if is_full => {
                let index = victim(&taken, own)?;
                Some(taken.remove(index))
            }
            Holder::Anonymous | Holder::Stranger(_) | Holder::Validator(_) => None,
        };
        let id = self.next_id.fetch_add(1, Relaxed);
        taken.push(Taken { id, holder, evict: Box::new(evict) });
        drop(taken);
        if let Some(evicted) = evicted {
            (evicted.evict)();
        }
        Some(Permit { pool: self.clone(), id })
    }

    fn taken(&self) -> MutexGuard<'_, Vec<Taken>> {
        self.taken.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Taken {
    fn is_validator(&self) -> bool {
        matches!(self.holder, Holder::Validator(_))
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.pool.taken().retain(|it| it.id != self.id);
    }
}

/// Returns the index of the oldest permit of the stranger that holds the most, if that is more than
/// `own`. Among equals it chooses the one that came last, so that established players stay.
fn victim(taken: &[Taken], own: usize) -> Option<usize> {
    let strangers = taken.iter().enumerate().filter(|(_, it)| !it.is_validator());
    let oldest = strangers.filter(|(index, it)| count(&taken[..*index], it.holder) == 0);
    let (most, index) = oldest.map(|(index, it)| (count(taken, it.holder), index)).max()?;
    (most > own).then_some(index)
}

fn count(taken: &[Taken], holder: Holder) -> usize {
    taken.iter().filter(|it| it.holder == holder).count()
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;

    fn stranger(key: u8) -> Holder {
        Holder::Stranger(RelayKey([key; 32]))
    }

    #[test]
    fn strangers_are_bounded_and_cannot_keep_validators_out() {
        let pool = Pool::new(20);
        let fill =
            |holder| std::iter::from_fn(|| pool.take(holder, || {})).take(99).collect::<Vec<_>>();
        let validator = |key| Holder::Validator(RelayKey([key; 32]));
        let holders = [Holder::Anonymous, stranger(1), stranger(2), validator(4), validator(5)];
        let permits = holders.map(fill);
        assert_eq!(permits.each_ref().map(Vec::len), [10, PER_KEY, 7, PER_KEY, PER_KEY]);
        assert_eq!(pool.taken().len(), 20 + 2 * PER_KEY);
        drop(permits);
        assert!(pool.taken().is_empty());
    }

    #[test]
    fn full_pool_evicts_from_the_greediest_key_and_then_the_youngest_link() {
        let (pool, (sender, evicted)) = (Pool::new(3), mpsc::channel());
        let take = |(order, key): (usize, u8)| {
            let sender = sender.clone();
            pool.take(stranger(key), move || sender.send(order).unwrap())
        };
        let permits: Vec<_> = [1, 2, 2, 3, 4, 4].into_iter().enumerate().map(take).collect();
        assert_eq!(evicted.try_iter().collect::<Vec<_>>(), [1, 3]);
        assert_eq!(permits.iter().position(Option::is_none), Some(5));
    }
}
