//! Deprecated items. Each stays available at its released path through a re-export.

use std::collections::BTreeSet;

use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::keyring::NetworkKey;

use crate::RunOptions;
use crate::adversary::Attacker;
use crate::config::Config;
use crate::failure::Failure;
use crate::run::Report;
use crate::swarm::Swarm;
use crate::world::World;

pub(crate) mod run {
    use crate::config::Config;
    use crate::decision::Decision;
    use crate::extension::Extensions;
    use crate::run::{Outcome, Watch, execute};

    /// Like [`run`](crate::run::run), with a custom strategy and custom checks.
    #[doc(hidden)]
    #[deprecated(since = "0.5.0", note = "use `RunOptions::extensions`")]
    pub fn run_with(
        config: &Config,
        listed: Option<&[Decision]>,
        watch: Watch<'_>,
        extensions: &Extensions,
    ) -> Outcome {
        execute(config, listed, watch, extensions, true)
    }

    /// Like [`run`](crate::run::run), without the isolated tests. The digest is the same.
    #[doc(hidden)]
    #[deprecated(since = "0.5.0", note = "use `RunOptions::isolated_tests`")]
    pub fn run_network(config: &Config, listed: Option<&[Decision]>, watch: Watch<'_>) -> Outcome {
        execute(config, listed, watch, &Extensions::default(), false)
    }
}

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

impl Swarm {
    /// Like [`Self::run`], but stops at the first error of `config` or `seen`, and returns it with
    /// the reports so far.
    #[doc(hidden)]
    #[deprecated(since = "0.5.0", note = "use `RunOptions::try_swarm`")]
    pub fn try_run(
        &self,
        config: impl Fn(u64) -> anyhow::Result<Config> + Sync,
        seen: impl FnMut(&Report, Option<&Failure>) -> anyhow::Result<()>,
    ) -> (Vec<Report>, anyhow::Result<()>) {
        RunOptions::new().try_swarm(self, config, seen)
    }
}

impl World {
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

impl Attacker<'_> {
    /// The former name of [`Attacker::index`].
    #[doc(hidden)]
    #[deprecated(since = "0.5.0", note = "use `index`")]
    pub fn place(&self) -> usize {
        self.index()
    }
}
