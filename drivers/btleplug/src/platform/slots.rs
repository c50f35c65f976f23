//! Gives each central a characteristic of its own, so that it receives only its own frames.
//!
//! BlueZ sends a notification to all subscribers of a characteristic. A peripheral therefore offers
//! several, called slots. A central reads the number of a free one from slot 0, subscribes to it,
//! and writes to it. The peripheral responds on the slot that a device wrote to last. Sharing
//! a slot only costs copies, since frames name their link.
//!
//! BlueZ's sockets per subscriber (`AcquireNotify`) are no alternative. They need version 5.76, and
//! in 5.87 a device that disconnects closes the oldest socket, whoever owns it (`clear_ccc_state`
//! and `ccc_write_cb` in `src/gatt-database.c`).

use bitcraps_protocol::collections::{SortedMap, SortedSet};

use crate::radio::Device;

/// The slot from which a central reads the number of its own.
pub(crate) const SHARED: u8 = 0;
/// The number of further slots: for six inbound links, and two guests who are joining.
pub(crate) const EXCLUSIVE: u8 = 8;
/// Maximum number of devices, far above an adapter's connections. An evicted one is added again by
/// its next write.
const DEVICES: usize = 64;

/// The slots of one adapter.
#[derive(Debug, Default)]
pub(crate) struct Slots {
    /// The connected devices, each with the slot of its latest write.
    devices: SortedMap<Device, u8>,
    subscribed: SortedSet<u8>,
    last_assigned: u8,
}

impl Slots {
    /// Returns the least used slot. Equal ones take turns, since several centrals may ask before
    /// the first subscribes.
    pub(crate) fn assign(&mut self) -> u8 {
        let in_turn = (0..EXCLUSIVE).map(|step| (self.last_assigned + step) % EXCLUSIVE + 1);
        let slot = in_turn.min_by_key(|slot| (self.users(*slot), self.subscribed.contains(slot)));
        self.last_assigned = slot.unwrap_or(SHARED);
        self.last_assigned
    }

    pub(crate) fn subscribed(&mut self, slot: u8) {
        self.subscribed.insert(slot);
    }

    /// Notes that a slot has lost its last subscriber.
    pub(crate) fn unsubscribed(&mut self, slot: u8) {
        self.subscribed.remove(&slot);
        self.devices.retain(|_, used| *used != slot);
    }

    pub(crate) fn written(&mut self, device: Device, slot: u8) {
        if self.devices.len() >= DEVICES && !self.devices.contains_key(&device) {
            self.devices.pop_first();
        }
        self.devices.insert(device, slot);
    }

    pub(crate) fn disconnected(&mut self, device: &Device) {
        self.devices.remove(device);
    }

    /// Returns the slot that reaches `device`, and the number of other devices that it reaches.
    pub(crate) fn route(&self, device: &Device) -> Option<(u8, usize)> {
        self.devices.get(device).map(|slot| (*slot, self.users(*slot) - 1))
    }

    fn users(&self, slot: u8) -> usize {
        self.devices.values().filter(|used| **used == slot).count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn device(number: u8) -> Device {
        Device(number.to_string().into())
    }

    #[test]
    fn centrals_share_a_slot_only_when_all_are_taken() {
        let mut slots = Slots::default();
        let assigned = [(); 8].map(|()| slots.assign());
        assert_eq!(assigned, [1, 2, 3, 4, 5, 6, 7, 8]);
        for slot in assigned {
            slots.subscribed(slot);
            slots.written(device(slot), slot);
        }
        slots.unsubscribed(5);
        assert_eq!(slots.route(&device(5)), None);
        for (number, route) in [(9, (5, 0)), (10, (6, 1))] {
            let slot = slots.assign();
            slots.subscribed(slot);
            slots.written(device(number), slot);
            assert_eq!(slots.route(&device(number)), Some(route));
        }
    }

    #[test]
    fn older_centrals_are_reached_on_the_shared_slot_with_a_copy_for_each() {
        let mut slots = Slots::default();
        (0..3).for_each(|number| slots.written(device(number), SHARED));
        slots.written(device(3), 1);
        assert_eq!(slots.route(&device(0)), Some((SHARED, 2)));
        slots.disconnected(&device(1));
        assert_eq!(slots.route(&device(0)), Some((SHARED, 1)));
        (0..=255).for_each(|number| slots.written(device(number), SHARED));
        assert_eq!(slots.route(&device(255)), Some((SHARED, DEVICES - 1)));
    }
}
