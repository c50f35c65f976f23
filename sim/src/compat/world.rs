//! Former names in [`world`](crate::world), and its constructors that take a [`Config`].

use std::collections::BTreeSet;

use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::keyring::NetworkKey;
use bitcraps_protocol::rng::Rng;

use super::config::Config;
use crate::decision::Decision;
use crate::extension::Extensions;
use crate::network::Network;
use crate::topology::Links;
use crate::world::World;
pub use crate::world::{SimNode as Place, node_of as place_of};

impl World {
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `create`")]
    pub fn new(config: Config, listed: Option<&[Decision]>) -> Self {
        Self::with(config, listed, Extensions::default())
    }

    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `create`")]
    pub fn with(config: Config, listed: Option<&[Decision]>, extensions: Extensions) -> Self {
        Self::create(config.upgraded(), listed, extensions).following(config)
    }

    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `with_separate_verification`")]
    pub fn without_shared_verification(config: Config) -> Self {
        Self::with_separate_verification(config.upgraded()).following(config)
    }

    fn following(mut self, config: Config) -> Self {
        self.config = config;
        self.follows_copy = true;
        self
    }

    /// Applies the changes that a program has made to the field `config`.
    pub(crate) fn apply_config_copy(&mut self) {
        if self.follows_copy {
            self.run_config = self.config.upgraded();
        }
    }

    /// The former name of [`World::node_of_peer`].
    #[doc(hidden)]
    #[deprecated(since = "0.5.0", note = "use `node_of_peer`")]
    pub fn place_of_peer(&self, peer: &PeerId) -> Option<usize> {
        self.node_of_peer(peer)
    }

    /// Issues new invitations to members of a private network that lack its newest key because its
    /// validators have changed too. Their nodes restart with the invitations.
    #[doc(hidden)]
    #[deprecated(since = "0.5.0", note = "members get the key from their peers")]
    pub fn invite_again(&mut self, members: &BTreeSet<usize>) {
        let newest = |node: &usize| self.places[*node].keys.keys.first().cloned();
        let newest = members.iter().filter_map(newest).max_by_key(NetworkKey::version);
        let Some(newest) = newest.filter(|_| self.config.changes > 0) else { return };
        for node in members.range(..self.config.member_count()) {
            let keys = self.places[*node].keys.clone();
            let version = keys.keys.first().map(NetworkKey::version);
            if version < Some(newest.version()) {
                self.stop(*node);
                self.places[*node].keys = keys.with(newest.clone());
            }
        }
    }
}

impl Network {
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `from_config`")]
    pub fn new(config: &Config, links: &Links, rng: &Rng) -> Self {
        Self::from_config(&config.upgraded(), links, rng)
    }
}
