//! Changes to a node's night records. They run on its thread, before any later query.

use bitcraps_protocol::night::{Dossier, NightId, Record};
use bitcraps_protocol::receipt::Material;

use super::Handle;
use super::inbox::Input;
use crate::sys::sync::lock;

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
        self.shared().deliver(Input::PublishRecord(Box::new(record)));
    }

    /// Has the node fetch the records of a game, up to its latest `night`.
    #[doc(hidden)]
    pub fn follow_night(&self, night: NightId) {
        self.shared().deliver(Input::FollowNight(night));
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

    /// Gives the node the stored records of a night.
    pub(crate) fn add_night_records(&self, dossier: Dossier) {
        self.shared().deliver(Input::AddRecords(Box::new(dossier)));
    }

    /// Gives the node a stored roll, with which guests check the records.
    pub(crate) fn recall_roll(&self, material: Material) {
        self.shared().deliver(Input::RecallRoll(Box::new(material)));
    }
}
