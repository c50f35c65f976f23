//! Strategies and checks that are defined in another crate. `docs/extending.md` is the guide, and
//! `examples/custom.rs` has one of each.
//!
//! Pass them to [`Runner::extensions`](crate::Runner::extensions).

use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bitcraps_protocol::event::Notice;
use bitcraps_protocol::identity::{Epoch, PeerId};
use bitcraps_protocol::simulation::Packet;

pub use crate::adversary::Attacker;
use crate::checks::{Check, Violation};
use crate::run::RunReport;
use crate::world::World;

/// The counter in the report of a run that cannot be reproduced without its extensions.
const REQUIRED: &str = "run needs extensions";

/// The start of the counter that says which custom check failed.
const FAILED_CHECK: &str = "failed custom check";

/// A strategy that all hostile validators follow together, before their configured strategies.
///
/// A run can be repeated and replayed if the strategy takes random numbers only from
/// [`Attacker::chance`] and [`Attacker::rng`]. Consensus packets are in the form of epoch 0,
/// regardless of the current epoch.
#[expect(unused_variables, reason = "the names document the parameters")]
pub trait CustomStrategy: Send {
    /// Called when a hostile node has started or restarted, before it has links.
    fn on_start(&mut self, attacker: &mut Attacker<'_>) {}

    /// Called for each packet that a hostile node is about to send or relay.
    fn on_send(&mut self, attacker: &mut Attacker<'_>, packet: &Packet) -> Original {
        Original::Send
    }

    /// Called for each packet that a hostile node has received, before the node handles it. `from`
    /// is the neighbour, or `None` if it is not a member of a private network, such as a relay.
    fn on_receive(
        &mut self,
        attacker: &mut Attacker<'_>,
        from: Option<PeerId>,
        packet: &Packet,
    ) -> Original {
        Original::Send
    }

    /// Called when a timer from [`Attacker::set_timer`] expires.
    fn on_timer(&mut self, attacker: &mut Attacker<'_>, token: u64) {}
}

/// Whether the packet that a [`CustomStrategy`] was called for is passed on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Original {
    /// Sends it, or passes a received packet to the node, unless a configured strategy intervenes.
    Send,
    /// Drops it.
    Drop,
}

/// A property that must hold throughout a run, or at its end. It does not influence the run.
///
/// An error from a method describes a violation, and ends the run with [`Check::Custom`].
#[expect(unused_variables, reason = "the names document the parameters")]
pub trait CustomCheck: Send {
    /// Called for each notice of a sound node.
    fn on_notice(&mut self, world: &World, node: usize, notice: &Notice) -> Result<(), String> {
        Ok(())
    }

    /// Called after the network has recovered, unless a check has failed.
    fn on_end(&mut self, world: &World) -> Result<(), String> {
        Ok(())
    }
}

/// Like a [`CustomCheck`], but also sees the packets that sound full nodes receive.
///
/// Nodes queue their packets for such a check, which changes the order of their work within one
/// event. A seed therefore gives another run than without it.
#[expect(unused_variables, reason = "the names document the parameters")]
pub trait PacketCheck: Send {
    /// Called for each packet, before the node validates and handles it.
    fn on_receive(&mut self, world: &World, received: &Received) -> Result<(), String>;

    /// See [`CustomCheck::on_notice`].
    fn on_notice(&mut self, world: &World, node: usize, notice: &Notice) -> Result<(), String> {
        Ok(())
    }

    /// See [`CustomCheck::on_end`].
    fn on_end(&mut self, world: &World) -> Result<(), String> {
        Ok(())
    }
}

/// A decrypted packet that a node has received.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Received {
    /// The index of the receiver.
    pub node: usize,
    /// The index of the neighbour that sent or relayed it; `None` if it came through a relay's
    /// circuit.
    pub from: Option<usize>,
    /// The epoch of a consensus packet.
    pub epoch: Option<Epoch>,
    /// The packet. A consensus packet is in the form of epoch 0.
    pub packet: Packet,
}

/// The custom strategy and checks of a run; by default none. Clones share their state, so create a
/// new value for each run.
#[derive(Clone, Default)]
pub struct Extensions {
    pub(crate) strategy: Option<Arc<Mutex<dyn CustomStrategy>>>,
    checks: Vec<Arc<Mutex<dyn PacketCheck>>>,
    /// Whether a check needs the received packets.
    pub(crate) sees_packets: bool,
    /// The index of the first check that failed in the world that owns this value.
    failed_check: Option<usize>,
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
        self.checks.push(Arc::new(Mutex::new(WithoutPackets(check))));
        self
    }

    /// Adds a check that sees received packets.
    #[must_use]
    pub fn packet_check(mut self, check: impl PacketCheck + 'static) -> Self {
        self.checks.push(Arc::new(Mutex::new(check)));
        self.sees_packets = true;
        self
    }

    /// Whether a run differs from one without these extensions.
    pub(crate) const fn changes_run(&self) -> bool {
        self.strategy.is_some() || self.sees_packets
    }

    /// Adds the counters for [`are_required`] and [`failed_check`] to the report of their run.
    pub(crate) fn annotate(&self, report: &mut RunReport) {
        let check = report.violation.as_ref().map(|violation| violation.check);
        // A panic may come from a custom check.
        let is_built_in = check.is_some_and(|it| !matches!(it, Check::Custom | Check::Panic));
        if self.changes_run() || !(self.checks.is_empty() || is_built_in) {
            report.counters.insert(REQUIRED.to_owned(), 1);
        }
        if let Some(index) = self.failed_check.filter(|_| check == Some(Check::Custom)) {
            report.counters.insert(format!("{FAILED_CHECK} {index}"), 1);
        }
    }
}

struct WithoutPackets<C>(C);

impl<C: CustomCheck> PacketCheck for WithoutPackets<C> {
    fn on_receive(&mut self, _: &World, _: &Received) -> Result<(), String> {
        Ok(())
    }

    fn on_notice(&mut self, world: &World, node: usize, notice: &Notice) -> Result<(), String> {
        self.0.on_notice(world, node, notice)
    }

    fn on_end(&mut self, world: &World) -> Result<(), String> {
        self.0.on_end(world)
    }
}

/// Whether the result of a run depends on extensions.
pub(crate) fn are_required(report: &RunReport) -> bool {
    report.counters.contains_key(REQUIRED)
}

/// Identifies the custom check that failed in a run.
pub(crate) fn failed_check(report: &RunReport) -> Option<String> {
    report.counters.keys().find(|name| name.starts_with(FAILED_CHECK)).cloned()
}

/// Passes the notice of a sound node to the custom checks.
pub(crate) fn notified(world: &mut World, node: usize, notice: &Notice) {
    if let Err(message) = call_checks(world, |check, world| check.on_notice(world, node, notice)) {
        world.violate(Check::Custom, node, message);
    }
}

/// Passes a packet that a sound node has received to the custom checks.
pub(crate) fn received(world: &mut World, node: usize, from: Option<usize>, packet: Packet) {
    let (epoch, packet) = match packet.into_agreement() {
        Ok((epoch, agreement)) => (Some(epoch), Packet::of_agreement(Epoch(0), agreement)),
        Err(other) => (None, other),
    };
    let received = Received { node, from, epoch, packet };
    if let Err(message) = call_checks(world, |check, world| check.on_receive(world, &received)) {
        world.violate(Check::Custom, node, message);
    }
}

/// Lets the custom checks judge the end of a run.
pub(crate) fn ended(world: &mut World) -> Result<(), Violation> {
    let at = world.now.as_micros();
    call_checks(world, |check, world| check.on_end(world)).map_err(|message| Violation {
        at,
        check: Check::Custom,
        node: None,
        message,
    })
}

/// Calls the checks in order, up to the first that fails.
fn call_checks(
    world: &mut World,
    hook: impl Fn(&mut dyn PacketCheck, &World) -> Result<(), String>,
) -> Result<(), String> {
    for index in 0..world.extensions.checks.len() {
        let result = hook(&mut *lock(&world.extensions.checks[index]), world);
        if result.is_err() {
            world.extensions.failed_check.get_or_insert(index);
            return result;
        }
    }
    Ok(())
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
