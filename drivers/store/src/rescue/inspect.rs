//! Reads a stopped node's data directory and its backups into [`Facts`]. It changes nothing.

use std::cmp::Reverse;
use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::identity::{Keypair, PeerId};

use super::blocks::{self, Source};
use super::facts::{
    BOT_KEYS, Basis, Facts, GENESIS, Journal, Occupant, Role, Snapshot, Unreadable,
};
use super::state::GameState;
use super::{Problem, is_game, markers, merge, set_aside};
use crate::backup::attachment::{Attachment, NETWORK_KEYS};
use crate::backup::{
    self, Backup, BackupError, Catalog, Directory, Records, Target, Unusable, Verified,
};
use crate::data_dir::DataDir;
use crate::data_dir::layout::{self, Scope};
use crate::journal::{self, Aside, JournalError, Loss, Origin, Reached, Scanner, Tail, Tip, tips};
use crate::{files, history};

type ReadJournal = fn(&DataDir, &Genesis, Origin) -> Result<Journal, JournalError>;

/// A stopped node's data directory, with the targets that may hold its backups.
#[derive(Debug)]
pub struct Restorer<'a> {
    pub(super) data_dir: &'a DataDir,
    /// The current time, in Unix seconds.
    pub(super) now: u64,
    pub(super) local: Directory,
    pub(super) configured: Option<&'a dyn Target>,
    /// The further folders of a [`RestoreSource`](super::RestoreSource).
    pub(super) found: &'a [Directory],
    /// The directory to which the game was last backed up, if it is there and not configured, or
    /// the reason why it cannot be read.
    pub(super) remembered: Option<Result<Directory, String>>,
}

/// The facts of a game, with what is needed to execute a plan for them.
pub(super) struct Inspection<'a> {
    pub(super) facts: Facts,
    pub(super) restorer: &'a Restorer<'a>,
    pub(super) genesis: Genesis,
    pub(super) keypair: &'a Keypair,
    /// The records behind the facts' effect.
    pub(super) source: Option<Source<'a>>,
}

impl<'a> Restorer<'a> {
    /// Returns the restorer of `data_dir` with its `configured` target. `now` is in Unix seconds.
    pub fn new(data_dir: &'a DataDir, configured: Option<&'a dyn Target>, now: u64) -> Self {
        let named = configured.and_then(|target| std::path::absolute(target.place()).ok());
        let open = |place: String| match fs::read_dir(&place) {
            _ if markers::is_bucket(&place) || named.as_deref() == Some(Path::new(&place)) => None,
            Ok(_) => Some(Ok(Directory::new(Path::new(&place)))),
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            Err(error) => Some(Err(BackupError::io(&place, "read")(error).to_string())),
        };
        let remembered = backup::location::remembered(data_dir).and_then(open);
        let local = Directory::new(&data_dir.game_backups());
        Self { data_dir, now, local, configured, found: &[], remembered }
    }

    /// Returns the targets that the operator has named.
    pub(super) fn named(&self) -> Vec<&dyn Target> {
        self.configured.into_iter().chain(self.found.iter().map(|folder| folder as _)).collect()
    }

    /// Returns all targets, with the game's own backups first.
    pub(super) fn targets(&self) -> Vec<&dyn Target> {
        let remembered = self.remembered.iter().flatten().map(|folder| folder as _);
        [&self.local as &dyn Target].into_iter().chain(self.named()).chain(remembered).collect()
    }

    /// Returns the genesis of the data directory, or else that in the key's most recent readable
    /// backup. If there is a journal, only its network is considered.
    pub(super) fn genesis(&self, keypair: &Keypair) -> Result<Option<Genesis>, BackupError> {
        if let Ok(genesis) = self.data_dir.genesis() {
            return Ok(Some(genesis));
        }
        let own = journal::origin(&journal::directory(self.data_dir.directory()))?;
        let fits = |origin: Origin| own.is_none_or(|own| own == origin);
        let unwanted = set_aside::networks(self.data_dir);
        let is_wanted = |origin: Origin| fits(origin) && !unwanted.contains(&origin.network);
        match backed_up_genesis(&self.targets(), keypair, is_wanted)? {
            // A game that was set aside is the last resort.
            None if !unwanted.is_empty() => backed_up_genesis(&self.targets(), keypair, fits),
            found => Ok(found),
        }
    }

    /// Inspects the game of `genesis` and its best chain, as if the `occupant` had already left.
    pub(super) fn inspect(
        &'a self,
        genesis: Genesis,
        keypair: &'a Keypair,
        occupant: Option<Occupant>,
    ) -> Result<Inspection<'a>, Unusable> {
        let mut inspection = self.inspect_directory(genesis, keypair, occupant, Journal::read)?;
        let mut catalogs = inspection.catalogs()?;
        let site = inspection.facts.site(self.data_dir);
        let found = blocks::find(&site, &inspection.genesis, keypair, &mut catalogs)?;
        let (effect, source) = found.unzip();
        let hosts = effect.as_ref().is_some_and(|effect| effect.role.hosts);
        let basis = match &source {
            Some(Source::Backups(splice)) => Some((splice.target, &splice.chain[..])),
            Some(Source::Journal(_)) | None => None,
        };
        inspection.read_copies(&catalogs, basis, hosts)?;
        inspection.facts.effect = effect;
        Ok(Inspection { source, ..inspection })
    }

    /// Inspects the game for a chain of backups that the operator has chosen.
    pub(super) fn inspect_backups(
        &'a self,
        Verified { genesis, reached, .. }: &Verified,
        keypair: &'a Keypair,
        (target, chain): (&dyn Target, &[Backup]),
    ) -> Result<Inspection<'a>, BackupError> {
        // The journal is about to be replaced, so one that cannot be diagnosed is only damaged.
        let read: ReadJournal = |data_dir, genesis, origin| {
            Journal::read(data_dir, genesis, origin).or_else(|_| Journal::damaged(data_dir, origin))
        };
        let mut inspection = self.inspect_directory(genesis.clone(), keypair, None, read)?;
        let hosts = is_founder(genesis, keypair.peer())
            && !inspection.facts.is_game
            && reached.hosts.contains(&keypair.peer());
        inspection.read_copies(&inspection.catalogs()?, Some((target, chain)), hosts)?;
        Ok(inspection)
    }

    /// Inspects the data directory without any backups.
    pub(super) fn inspect_directory(
        &'a self,
        genesis: Genesis,
        keypair: &'a Keypair,
        occupant: Option<Occupant>,
        read_journal: ReadJournal,
    ) -> Result<Inspection<'a>, JournalError> {
        let names = layout::attached().map(|(name, _)| name);
        let mut facts = self.read_files(names, occupant);
        let origin = Origin { network: genesis.network(), peer: keypair.peer() };
        facts.journal = read_journal(&facts.site(self.data_dir), &genesis, origin)?;
        facts.uncompared.append(&mut facts.journal.unreadable);
        facts.genesis = genesis.encode();
        Ok(Inspection { facts, restorer: self, genesis, keypair, source: None })
    }

    /// Reads the files `names`, the genesis and a bot's keys, unless the `occupant` takes them.
    pub(super) fn read_files(
        &self,
        names: impl IntoIterator<Item = String>,
        occupant: Option<Occupant>,
    ) -> Facts {
        let uncompared = self.remembered.iter().filter_map(|disk| disk.clone().err()).collect();
        let mut facts = Facts { occupant, uncompared, ..Facts::default() };
        for name in names.into_iter().chain([GENESIS, BOT_KEYS].map(str::to_owned)) {
            let path = self.data_dir.directory().join(&name);
            match fs::read(&path) {
                _ if facts.occupant.as_ref().is_some_and(|other| other.takes(&name)) => {}
                Ok(content) => {
                    facts.files.0.insert(name, content);
                }
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                Err(error) => {
                    let error = BackupError::at(&path, "read")(error).to_string();
                    let aside = files::unused(&path, |number| format!(".{number}.unreadable"));
                    facts.unreadable.insert(name, Unreadable { error, aside });
                }
            }
        }
        let site = facts.site(self.data_dir);
        Facts { is_genesis_intact: site.genesis().is_ok(), is_game: is_game(&site), ..facts }
    }
}

impl<'a> Inspection<'a> {
    pub(super) fn origin(&self) -> Origin {
        Origin { network: self.genesis.network(), peer: self.keypair.peer() }
    }

    fn catalogs(&self) -> Result<Vec<Catalog<'a>>, BackupError> {
        let Self { restorer, keypair, .. } = *self;
        // The local backups leave with an occupant.
        let skipped = usize::from(self.facts.occupant.is_some());
        let targets = restorer.targets().into_iter().skip(skipped);
        let origin = self.origin();
        let open = |target| Catalog::open_with_key(target, origin, Some(keypair), restorer.now);
        targets.map(open).collect()
    }

    /// Reads the copies of the files, and what shows their age. `basis` is the chain of backups
    /// that is about to replace the journal, and `hosts` whether the key has a game in it.
    fn read_copies(
        &mut self,
        catalogs: &[Catalog<'_>],
        basis: Option<(&dyn Target, &[Backup])>,
        hosts: bool,
    ) -> Result<(), BackupError> {
        let (data_dir, origin, keypair) = (self.restorer.data_dir, self.origin(), self.keypair);
        let (facts, directory) = (&mut self.facts, journal::directory(data_dir.directory()));
        for catalog in catalogs {
            facts.copies.extend(attachments(catalog, keypair, usize::MAX, &mut facts.uncompared)?);
        }
        facts.copies.sort_by_key(|(rank, _)| Reverse(*rank));
        if facts.occupant.is_none() {
            facts.files_height = files_height(data_dir, origin, &facts.journal, &catalogs[0]);
        }
        let blocks = |(target, chain)| tips(Records::open(target, chain, keypair));
        if let Some((target, chain @ [.., last])) = basis {
            let (place, is_dated) = (target.place(), facts.files_height > Height(0));
            facts.basis = Some(Basis {
                date: (last.newest, last.created),
                state: first_intact(target, chain.iter().rev(), keypair)?.map(|(_, state)| state),
                is_fork: is_dated && Loss::of(&directory, origin, blocks((target, chain)))?.is_fork,
                hosts,
                target: if markers::is_local(data_dir, &place) {
                    None
                } else {
                    Some(markers::full_place(&place))
                },
            });
        }
        let state = merge::with_basis(facts);
        facts.overdue = match basis {
            _ if state.gap.is_none() => None,
            Some(basis) => overdue(&state, catalogs, blocks(basis), keypair)?,
            None => overdue(&state, catalogs, tips(Scanner::open(&directory, origin)?), keypair)?,
        };
        Ok(())
    }
}

impl Facts {
    /// Returns the directory that stands for `data_dir`. After an occupant has left, that is as
    /// empty as the occupant's new place, which does not exist yet.
    fn site(&self, data_dir: &DataDir) -> DataDir {
        self.occupant.as_ref().map_or(data_dir.clone(), |occupant| DataDir::new(occupant.place()))
    }
}

impl Occupant {
    pub(super) fn place(&self) -> &Path {
        let (Self::Game { place, .. } | Self::Network { place, .. }) = self;
        place
    }

    /// Returns whether the file `name` leaves with it.
    pub(super) fn takes(&self, name: &str) -> bool {
        let scope = layout::find(name).map_or(Scope::Network, |row| row.scope);
        match self {
            Self::Game { .. } => scope != Scope::Directory || set_aside::OF_KEY.contains(&name),
            Self::Network { .. } => scope == Scope::Network,
        }
    }
}

impl Journal {
    /// Reads the journal as a start would.
    pub(super) fn read(
        data_dir: &DataDir,
        genesis: &Genesis,
        origin: Origin,
    ) -> Result<Self, JournalError> {
        Self::check(data_dir, genesis, origin, true)
    }

    /// Verifies the journal's checksums. A trial node `replays` it on request, and after a restore,
    /// to find the key's role.
    pub(super) fn check(
        data_dir: &DataDir,
        genesis: &Genesis,
        origin: Origin,
        replays: bool,
    ) -> Result<Self, JournalError> {
        let directory = journal::directory(data_dir.directory());
        let tail = Tail::read(&directory, origin).and_then(|tail| {
            let reached = (replays || tail.is_voteless).then(|| tail.replay(genesis));
            Ok((reached.transpose()?, tail))
        });
        let (reached, tail) = match tail {
            Err(error) if error.is_damage() => return Self::damaged(data_dir, origin),
            tail => tail?,
        };
        let mut found = Self::at(tail.height, data_dir, origin)?;
        let is_prepared = || journal::is_prepared_for(&directory, origin.peer).unwrap_or_default();
        if journal::origin(&directory)?.is_none() && !is_prepared() {
            found.problem = Some(Problem::Missing);
        } else if found.height > Height(0) {
            let reached = reached.filter(|it| tail.is_voteless && it.header.height > Height(0));
            found.voteless = reached.map(|reached| Role::of(&reached, origin.peer));
        } else if tail.is_after_loss {
            found.problem = Some(Problem::Empty);
        }
        Ok(found)
    }

    /// Reads only the heights of a journal from which no node can start.
    fn damaged(data_dir: &DataDir, origin: Origin) -> Result<Self, JournalError> {
        let height = journal::highest_block(&journal::directory(data_dir.directory()), origin)?;
        Ok(Self { problem: Some(Problem::Damaged), ..Self::at(height, data_dir, origin)? })
    }

    /// Describes a journal of this `height`, with the journals that were moved aside.
    fn at(height: Height, data_dir: &DataDir, origin: Origin) -> Result<Self, JournalError> {
        let mut found = Self { height, ..Self::default() };
        for path in Aside::Damaged.list(&journal::directory(data_dir.directory()))? {
            match journal::highest_block(&path, origin) {
                Ok(height) => found.earlier_height = found.earlier_height.max(height),
                // It must not stop a game whose journal works.
                Err(error) => found.unreadable.push(error.to_string()),
            }
        }
        Ok(found)
    }
}

impl Role {
    pub(super) fn of(Reached { validators, hosts, .. }: &Reached, peer: PeerId) -> Self {
        let validators = validators.contains(&peer).then_some(validators.len());
        Self { validators, hosts: hosts.contains(&peer) }
    }
}

/// Returns whether `peer` is the only validator of `genesis`.
pub(super) fn is_founder(genesis: &Genesis, peer: PeerId) -> bool {
    genesis.validators.iter().all(|card| card.address.peer == peer)
}

/// Returns the genesis in the key's most recent readable backup that `is_wanted`.
pub(super) fn backed_up_genesis(
    targets: &[&dyn Target],
    keypair: &Keypair,
    is_wanted: impl Fn(Origin) -> bool,
) -> Result<Option<Genesis>, BackupError> {
    for target in targets.iter().copied() {
        let read = |backup: Backup| {
            Genesis::decode(&Records::open(target, &[backup], keypair).genesis().ok()?).ok()
        };
        let mut own = backup::list_with_key(target, keypair, None)?.backups;
        own.retain(|backup| backup.origin.peer == keypair.peer() && is_wanted(backup.origin));
        // A network without blocks must not hide a game.
        own.sort_by_key(|backup| backup.newest.0 > 0);
        if let Some(genesis) = own.into_iter().rev().find_map(read) {
            return Ok(Some(genesis));
        }
    }
    Ok(None)
}

/// Returns the height that the data directory's files have seen, or 0 if that is unknown.
fn files_height(data_dir: &DataDir, origin: Origin, own: &Journal, local: &Catalog<'_>) -> Height {
    let mut height = own.height.max(own.earlier_height);
    // An old copy that is written over the directory leaves the newer backups in place.
    if own.height == Height(0) || own.problem == Some(Problem::Damaged) {
        height = height.max(local.height());
    }
    // The index lags, so it cannot show by itself that the files are old.
    if height > Height(0) {
        height = height.max(history::indexed_height(data_dir.directory(), origin.network));
    }
    height
}

/// Reads the highest and the most recent intact attachment, among `limit` backups each.
/// They differ after a restore, which does not undo a rotation of the network's key. If neither has
/// that key, the node may have lost it, so earlier attachments are searched too. Those that cannot be
/// read must not prevent the restore of a public network, so their errors are only `skipped`.
pub(super) fn attachments(
    catalog: &Catalog<'_>,
    keypair: &Keypair,
    limit: usize,
    skipped: &mut Vec<String>,
) -> Result<Vec<Snapshot>, BackupError> {
    let recent = || catalog.backups.iter().rev().take(limit);
    let mut found = Vec::new();
    found.extend(first_intact(catalog.target, catalog.ranked().iter().take(limit), keypair)?);
    found.extend(first_intact(catalog.target, recent(), keypair)?);
    let has_keys = |(_, state): &Snapshot| state.files.0.contains_key(NETWORK_KEYS);
    if !found.is_empty() && !found.iter().any(has_keys) {
        let read = |backup| {
            let copy = first_intact(catalog.target, [backup], keypair);
            copy.inspect_err(|error| skipped.push(error.to_string())).ok()?
        };
        let mut certain =
            recent().skip(1).filter_map(read).filter(|(_, copy)| copy.privacy.is_some());
        if !found.iter().any(|(_, copy)| copy.privacy.is_some()) {
            found.extend(certain.next());
        }
        if !found.iter().any(has_keys) {
            found.extend(certain.find(has_keys));
        }
    }
    Ok(found)
}

/// Reads the newest copy that `state` lacks on the branch of `blocks`.
fn overdue(
    state: &GameState,
    catalogs: &[Catalog<'_>],
    blocks: impl Iterator<Item = Tip>,
    keypair: &Keypair,
) -> Result<Option<GameState>, BackupError> {
    let mut candidates = ranked(catalogs);
    candidates.retain(|(_, it)| state.gap.is_some_and(|gap| gap.contains((it.newest, it.created))));
    let mut reached = Height(0);
    for tip in blocks {
        reached = tip.height;
        candidates.retain(|(_, backup)| !backup.contradicts(tip));
        if candidates.first().is_none_or(|(_, highest)| highest.newest <= reached) {
            break;
        }
    }
    for (target, backup) in candidates.into_iter().filter(|(_, backup)| backup.newest <= reached) {
        if let Some((_, copy)) = first_intact(target, [backup], keypair)?
            && state.lacks(&copy)
        {
            return Ok(Some(copy));
        }
    }
    Ok(None)
}

/// Returns the backups of all `catalogs` with their targets, highest first.
fn ranked<'a>(catalogs: &'a [Catalog<'_>]) -> Vec<(&'a dyn Target, &'a Backup)> {
    let mut all = Vec::new();
    for catalog in catalogs {
        all.extend(catalog.backups.iter().map(|backup| (catalog.target, backup)));
    }
    all.sort_by_key(|(_, backup)| Reverse((backup.newest, backup.created)));
    all
}

/// Reads the first intact attachment of `backups`.
pub(super) fn first_intact<'a>(
    target: &dyn Target,
    backups: impl IntoIterator<Item = &'a Backup>,
    keypair: &Keypair,
) -> Result<Option<Snapshot>, BackupError> {
    for backup in backups {
        let date = (backup.newest, backup.created);
        match Attachment::read(target, backup, keypair) {
            Ok(Some(files)) => return Ok(Some((date, GameState::of_backup(files, date)))),
            Ok(None) => {}
            Err(error) if error.is_damage() => {}
            Err(error) => return Err(error),
        }
    }
    Ok(None)
}
