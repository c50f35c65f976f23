//! Backups of another game than the data directory's, as after a `host` that preceded the restore.

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::identity::{Keypair, PeerId};

use super::Restorer;
use super::inspect::is_founder;
use crate::backup::{self, Backup, Catalog, Target};
use crate::data_dir::layout::GROUP_LINK;
use crate::history;
use crate::journal::{self, Aside, Origin};

/// A game with blocks that a target has, and the data directory does not.
#[derive(Debug)]
pub(super) struct OtherGame {
    pub(super) place: String,
    pub(super) peer: PeerId,
    pub(super) has_own_key: bool,
    /// Its highest usable backup, if the key has several games there.
    pub(super) name: Option<String>,
    /// Whether the place has the game's identity too, so that no recovery phrase is needed.
    pub(super) has_identity: bool,
}

impl OtherGame {
    /// Looks in `target` for a network other than `genesis` and its predecessor, by preference for
    /// one of `peer`. With its `keypair`, that counts only if it can be restored. Only backups
    /// that are `wanted` count.
    pub(super) fn find(
        target: &dyn Target,
        genesis: Option<&Genesis>,
        peer: PeerId,
        keypair: Option<&Keypair>,
        wanted: impl Fn(&Backup) -> bool,
    ) -> Option<Self> {
        let listing = match keypair {
            Some(keypair) => backup::list_with_key(target, keypair, None),
            None => backup::list(target),
        };
        let mut backups = listing.ok()?.backups;
        backups.retain(|backup| backup.newest > Height(0));
        #[cfg(test)]
        if super::tests::flaw::Flaw::DirectoryGenesisWins.is_on() {
            backups.retain(|backup| backup.origin.peer != peer);
        }
        let predecessor = genesis.and_then(Genesis::inheritance).map(|earlier| earlier.network);
        let known = [genesis.map(Genesis::network), predecessor];
        let mut others = backups.clone();
        others.retain(|backup| !known.contains(&Some(backup.origin.network)) && wanted(backup));
        others.sort_by_key(|backup| (backup.origin.peer == peer, backup.newest));
        let has_own_key = others.last()?.origin.peer == peer;
        let best = match keypair {
            Some(keypair) if has_own_key => last_usable(target, &others, keypair)?,
            Some(_) | None => others.last()?,
        };
        let is_rival = |other: &Backup| other.origin.peer == peer && other.origin != best.origin;
        let name = (has_own_key && backups.iter().any(is_rival)).then(|| best.name.clone());
        Some(Self {
            place: target.place(),
            peer: best.origin.peer,
            has_own_key,
            name,
            has_identity: false,
        })
    }
}

impl Restorer<'_> {
    /// Returns a target with a game of `peer` that may take the place of the directory's network,
    /// because `peer` has founded that alone, and nothing shows that it ever had a block.
    pub(super) fn hidden_game(
        &self,
        genesis: &Genesis,
        peer: PeerId,
        keypair: Option<&Keypair>,
    ) -> Option<&dyn Target> {
        let home = self.data_dir.directory();
        let directory = journal::directory(home);
        let origin = Origin { network: genesis.network(), peer };
        let is_empty = |target| {
            let catalog = Catalog::open_with_key(target, origin, keypair, self.now);
            catalog.is_ok_and(|catalog| catalog.height() == Height(0))
        };
        let is_unused = is_founder(genesis, peer)
            && genesis.inheritance().is_none()
            && !home.join(GROUP_LINK).exists()
            && journal::highest_block(&directory, origin).ok()? == Height(0)
            && Aside::Damaged.list(&directory).ok()?.is_empty()
            && history::indexed_height(home, origin.network) == Height(0)
            && self.targets().into_iter().all(is_empty);
        if !is_unused {
            return None;
        }
        let has_game = |target: &&dyn Target| {
            OtherGame::find(*target, Some(genesis), peer, keypair, |_| true)
                .is_some_and(|other| other.has_own_key)
        };
        // The local backups leave with the network.
        self.targets().into_iter().skip(1).find(has_game)
    }
}

/// Returns the last of the key's `backups` that is not known to be damaged.
fn last_usable<'a>(
    target: &dyn Target,
    backups: &'a [Backup],
    keypair: &Keypair,
) -> Option<&'a Backup> {
    let mut catalogs = SortedMap::new();
    backups.iter().filter(|backup| backup.origin.peer == keypair.peer()).rfind(|backup| {
        let open = || Catalog::open_with_key(target, backup.origin, Some(keypair), backup.created);
        let catalog = catalogs.entry(backup.origin.network).or_insert_with(open).as_mut();
        !catalog
            .is_ok_and(|own| own.verify(backup, keypair).is_err_and(|error| error.is_permanent()))
    })
}
