//! The keys under which gateways know a node.

use bitcraps_api::gateway::RelayKey;
use bitcraps_protocol::identity::{Keypair, NetworkId};
use iroh::{PublicKey, SecretKey};

/// A node's secret keys at its gateways. They are stable across restarts, and reveal neither the
/// identity nor its keys in other networks.
#[derive(Clone, Debug)]
pub struct Keys {
    /// The key that nodes dial.
    pub link: SecretKey,
    /// The key that pages dial.
    pub page: SecretKey,
}

impl Keys {
    /// Derives the keys of the identity `keypair` in `network`.
    pub fn derive(keypair: &Keypair, network: NetworkId) -> Self {
        let derive = |label| {
            let seed = blake3::keyed_hash(&keypair.derive(label), &network.0);
            SecretKey::from_bytes(seed.as_bytes())
        };
        Self {
            link: derive("bitcraps iroh link key v1"),
            page: derive("bitcraps iroh door key v1"),
        }
    }
}

pub(crate) fn relay_key(key: PublicKey) -> RelayKey {
    RelayKey(*key.as_bytes())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use bitcraps_protocol::wire::Hash;

    use super::*;

    #[test]
    fn keys_are_stable_and_differ_by_identity_network_and_purpose() {
        let keys = |(identity, network)| {
            let keys = Keys::derive(&Keypair::from_seed([identity; 32]), Hash([network; 32]));
            [keys.link.public(), keys.page.public()]
        };
        let all: BTreeSet<_> =
            [(1, 1), (1, 1), (1, 2), (2, 1)].into_iter().flat_map(keys).collect();
        assert_eq!(all.len(), 6);
    }
}
