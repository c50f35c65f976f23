//! The last known addresses of the validators, stored for the next start.
//!
//! `known-peers` holds only addresses that this node dialled, and players evict them. Here both
//! ends of a link store the other's announced address, so they reconnect even if one has moved.

use bitcraps_api::endpoint::is_peer_address;
use bitcraps_api::gateway::{IrohEndpoint, RelayKey};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::event::Endpoint;
use bitcraps_protocol::identity::PeerId;
use bitcraps_store::data_dir::DataDir;

use crate::runtime::endpoint::lasting_address;
use crate::runtime::pending_writes::PendingWrites;

const FILE: &str = "known-validators";
/// The maximum number of stored validators; the rest are discovered through them.
const MAX_VALIDATORS: usize = 16;
/// The maximum number of addresses of each. At 152 bytes, the file stays below 16 KiB.
const MAX_ADDRESSES: usize = 6;

/// The content of the file: one line per validator, with its key and its addresses.
pub(crate) struct KnownValidators {
    data_dir: DataDir,
    addresses: SortedMap<PeerId, Vec<String>>,
}

impl KnownValidators {
    /// Reads the file. Addresses are only hints, so anything unreadable is ignored.
    pub(crate) fn load(data_dir: &DataDir) -> Self {
        let text = data_dir.read(FILE).ok().flatten().unwrap_or_default();
        let lines = text.lines().filter_map(|line| {
            let mut words = line.split(' ');
            let peer = bitcraps_api::parse_peer(words.next()?).ok()?;
            Some((peer, words.filter(|word| is_peer_address(word)).map(Into::into).collect()))
        });
        Self { data_dir: data_dir.clone(), addresses: lines.take(MAX_VALIDATORS).collect() }
    }

    pub(crate) fn addresses(self) -> impl Iterator<Item = String> {
        self.addresses.into_values().flatten()
    }

    /// Returns the iroh keys in the stored addresses.
    pub(crate) fn link_keys(&self) -> impl Iterator<Item = RelayKey> {
        let addresses = self.addresses.values().flatten();
        addresses.filter_map(|address| Some(address.parse::<IrohEndpoint>().ok()?.key))
    }

    /// Stores the current validators' announcements. One that is offline keeps its last addresses.
    pub(crate) fn update(
        &mut self,
        validators: SortedMap<PeerId, Vec<Endpoint>>,
        writes: &PendingWrites,
    ) {
        let known = validators.into_iter().filter_map(|(peer, endpoints)| {
            let new: Vec<String> =
                endpoints.iter().filter_map(lasting_address).take(MAX_ADDRESSES).collect();
            Some((peer, if new.is_empty() { self.addresses.get(&peer)?.clone() } else { new }))
        });
        let addresses: SortedMap<_, _> = known.take(MAX_VALIDATORS).collect();
        if addresses == self.addresses {
            return;
        }
        let lines = addresses.iter().map(|(peer, at)| format!("{peer} {}\n", at.join(" ")));
        let (data_dir, text) = (self.data_dir.clone(), lines.collect::<String>());
        writes.replace("the validators' addresses", move || data_dir.write(FILE, text.as_bytes()));
        self.addresses = addresses;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::runtime::endpoint::endpoint_of;

    #[test]
    fn addresses_are_kept_while_offline_replaced_on_a_move_and_dropped_on_removal() {
        let home = tempfile::tempdir().unwrap();
        let data_dir = DataDir::new(home.path());
        let after = |key: u8, announced: &[&str]| {
            let endpoints = announced.iter().map(|it| endpoint_of(it)).collect();
            KnownValidators::load(&data_dir)
                .update([(PeerId([key; 32]), endpoints)].into(), &PendingWrites::default());
            KnownValidators::load(&data_dir).addresses().collect::<Vec<_>>().join(",")
        };
        assert_eq!(after(1, &["a.example:1", "x:1\ny z:2"]), "a.example:1");
        assert_eq!(data_dir.read(FILE).unwrap(), Some("01".repeat(32) + " a.example:1\n"));
        assert_eq!(after(1, &[]), "a.example:1");
        assert_eq!(after(1, &["a.example:2"]), "a.example:2");
        assert_eq!(after(2, &[]), "");
    }

    #[test]
    fn iroh_endpoints_are_stored_as_text() {
        let home = tempfile::tempdir().unwrap();
        let data_dir = DataDir::new(home.path());
        let iroh = IrohEndpoint { key: RelayKey([10; 32]), gateway: "a.example".parse().unwrap() };
        let announced = [(PeerId([1; 32]), vec![iroh.to_endpoint()])];
        KnownValidators::load(&data_dir).update(announced.into(), &PendingWrites::default());
        let stored = KnownValidators::load(&data_dir);
        assert_eq!(stored.link_keys().collect::<Vec<_>>(), [iroh.key]);
        assert_eq!(stored.addresses().collect::<Vec<_>>(), [iroh.to_endpoint().to_string()]);
    }
}
