//! Changes to a node's night records, which run on its thread. The released [`Input`] has no
//! variant for them, so they wait beside the inbox, and a tick has them run.

use bitcraps_protocol::event::Event;
use bitcraps_protocol::night::{Dossier, NightId, Record};
use bitcraps_protocol::receipt::Material;
use bitcraps_protocol::time::Time;

use super::Handle;
use super::inbox::{Input, Shared};
use super::machine::Machine;
use crate::sys::sync::lock;

/// A call that changes the node's night records, or the rolls with which guests check them.
pub(crate) enum RecordCall {
    Follow(NightId),
    Add(Box<Dossier>),
    Publish(Box<Record>),
    Recall(Box<Material>),
}

/// The guard from [`Handle::begin_night`].
#[doc(hidden)]
pub struct NightStart(Handle);

impl Drop for NightStart {
    fn drop(&mut self) {
        *lock(&self.0.shared().night_starts) -= 1;
    }
}

impl Handle {
    /// Has the node sign a record of its own game, and send it to the guests.
    #[doc(hidden)]
    pub fn publish_night_record(&self, record: Record) {
        self.call_records([RecordCall::Publish(Box::new(record))]);
    }

    /// Has the node fetch the records of a game, up to its latest `night`.
    #[doc(hidden)]
    pub fn follow_night(&self, night: NightId) {
        self.call_records([RecordCall::Follow(night)]);
    }

    /// Keeps a backup from being started by a night that begins, until the guard is dropped. The
    /// caller stores the night's terms meanwhile.
    #[doc(hidden)]
    pub fn begin_night(&self) -> NightStart {
        *lock(&self.shared().night_starts) += 1;
        NightStart(self.clone())
    }

    /// Whether a guard from [`begin_night`](Self::begin_night) exists.
    #[doc(hidden)]
    pub fn is_night_starting(&self) -> bool {
        *lock(&self.shared().night_starts) > 0
    }

    /// Later queries see the effect of these calls.
    pub(crate) fn call_records(&self, calls: impl IntoIterator<Item = RecordCall>) {
        if !self.has_stopped() {
            lock(&self.shared().record_calls).extend(calls);
            self.request(Input::Event(Event::Tick));
        }
    }
}

/// Runs the calls that wait. Their actions are performed with those of the tick.
pub(super) fn run_calls(shared: &Shared, machine: &mut Machine, now: Time) {
    let calls = std::mem::take(&mut *lock(&shared.record_calls));
    for call in calls {
        let result = match (call, &mut *machine) {
            (RecordCall::Follow(night), Machine::Full(node)) => {
                node.follow_night(now, night);
                Ok(())
            }
            (RecordCall::Follow(night), Machine::Light(node)) => {
                node.follow_night(now, night);
                Ok(())
            }
            (RecordCall::Add(dossier), Machine::Full(node)) => {
                node.add_night_records(now, &dossier)
            }
            (RecordCall::Add(dossier), Machine::Light(node)) => node.add_night_records(&dossier),
            (RecordCall::Publish(record), Machine::Full(node)) => {
                node.publish_night_record(now, *record)
            }
            (RecordCall::Recall(material), Machine::Full(node)) => {
                node.recall_roll(*material);
                Ok(())
            }
            (RecordCall::Publish(_) | RecordCall::Recall(_), Machine::Light(_))
            | (_, Machine::Relay(_)) => Ok(()),
        };
        if result.is_err() {
            tracing::warn!("a night's stored record has an invalid signature, and is ignored");
        }
    }
}
