//! Checks the beacon of each dice key.

use super::DiceState;
use crate::beacon::Beacon;
use crate::self_check::Checked;

impl DiceState {
    pub(crate) fn self_check(&self) -> Checked {
        self.beacons.all().try_for_each(Beacon::self_check)
    }
}
