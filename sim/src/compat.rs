//! Deprecated items. Each stays available at its released path through a re-export.

use bitcraps_protocol::identity::PeerId;

use crate::adversary::Attacker;
use crate::config::Config;
use crate::world::World;

pub(crate) mod world {
    pub use crate::world::{SimNode as Place, node_of as place_of};
}

impl Config {
    /// The former name of [`Config::node_count`].
    #[doc(hidden)]
    #[deprecated(since = "0.5.0", note = "use `node_count`")]
    pub fn places(&self) -> usize {
        self.node_count()
    }

    /// The former name of [`Config::full_node_count`].
    #[doc(hidden)]
    #[deprecated(since = "0.5.0", note = "use `full_node_count`")]
    pub fn full_places(&self) -> usize {
        self.full_node_count()
    }

    /// The former name of [`Config::member_count`].
    #[doc(hidden)]
    #[deprecated(since = "0.5.0", note = "use `member_count`")]
    pub fn member_places(&self) -> usize {
        self.member_count()
    }
}

impl World {
    /// The former name of [`World::node_of_peer`].
    #[doc(hidden)]
    #[deprecated(since = "0.5.0", note = "use `node_of_peer`")]
    pub fn place_of_peer(&self, peer: &PeerId) -> Option<usize> {
        self.node_of_peer(peer)
    }
}

impl Attacker<'_> {
    /// The former name of [`Attacker::index`].
    #[doc(hidden)]
    #[deprecated(since = "0.5.0", note = "use `index`")]
    pub fn place(&self) -> usize {
        self.index()
    }
}
