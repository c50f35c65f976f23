//! Strategies and checks that are defined in another crate. [`run_with`](crate::run::run_with) runs
//! them; `examples/custom.rs` has one of each.

use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bitcraps_protocol::event::Notice;
use bitcraps_protocol::simulation::Packet;

pub use crate::adversary::Attacker;
use crate::checks::Check;
use crate::world::World;

/// A strategy that all hostile validators follow together, before their configured strategies.
///
/// A run can be repeated and replayed if the strategy takes random numbers from [`Attacker::rng`] only.
pub trait CustomStrategy: Send {
    /// Called for each packet that a hostile node is about to send or relay. Consensus packets are
    /// in the form of epoch 0, regardless of the current epoch.
    fn on_send(&mut self, attacker: &mut Attacker<'_>, packet: &Packet) -> Original;
}

/// Whether the packet that a [`CustomStrategy`] was called for is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Original {
    /// Sends it, unless a configured strategy intervenes.
    Send,
    /// Drops it.
    Drop,
}

/// A property that must hold throughout a run.
pub trait CustomCheck: Send {
    /// Called for each notice of a sound node.
    ///
    /// # Errors
    ///
    /// The description of a violation, which ends the run with [`Check::Custom`].
    fn on_notice(&mut self, world: &World, place: usize, notice: &Notice) -> Result<(), String>;
}

/// The custom strategy and checks of a run; by default none.
#[derive(Clone, Default)]
pub struct Extensions {
    pub(crate) strategy: Option<Arc<Mutex<dyn CustomStrategy>>>,
    checks: Vec<Arc<Mutex<dyn CustomCheck>>>,
}

impl Extensions {
    /// Sets the strategy.
    #[must_use]
    pub fn strategy(mut self, strategy: impl CustomStrategy + 'static) -> Self {
        self.strategy = Some(Arc::new(Mutex::new(strategy)));
        self
    }

    /// Adds a check.
    #[must_use]
    pub fn check(mut self, check: impl CustomCheck + 'static) -> Self {
        self.checks.push(Arc::new(Mutex::new(check)));
        self
    }
}

/// Passes the notice of a sound node to the custom checks.
pub(crate) fn notified(world: &mut World, place: usize, notice: &Notice) {
    let mut checks = world.extensions.checks.iter();
    let failure = checks.find_map(|check| lock(check).on_notice(world, place, notice).err());
    if let Some(message) = failure {
        world.violate(Check::Custom, place, message);
    }
}

/// Locks an extension. A panic in it fails only the run in which it happened.
pub(crate) fn lock<T: ?Sized>(extension: &Mutex<T>) -> MutexGuard<'_, T> {
    extension.lock().unwrap_or_else(PoisonError::into_inner)
}

// Programs may move a world between threads.
const _: fn() = || {
    const fn is_send_and_sync<T: Send + Sync>() {}
    is_send_and_sync::<World>();
};

impl fmt::Debug for Extensions {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("Extensions")
            .field("strategy", &self.strategy.is_some())
            .field("checks", &self.checks.len())
            .finish()
    }
}
