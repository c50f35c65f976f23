//! Finds the condition of a stopped game and the kind of its next step, which a
//! [`Guide`](super::Guide) turns into commands.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::identity::{Keypair, PeerId};

use super::other_game::OtherGame;
use super::secrets::Secrets;
use super::{
    Effect, Move, Plan, Restorer, elsewhere, highest_block, is_game, is_loss_accepted, set_aside,
};
use crate::backup::{self, Backup, BackupError, Catalog, Target as _, Unusable};
use crate::data_dir::DataDir;
use crate::files;
use crate::journal::{self, Aside, JournalError, Origin, Recovery, Scanner, Tip, tips};

/// The largest network in which a validator cannot learn its lost votes from the others.
const MAX_WITHOUT_RECOVERY: usize = 3;

/// The identity, as far as a command can read it.
#[derive(Clone, Copy, Debug)]
pub enum Key<'a> {
    /// There is none.
    Missing,
    /// It needs a passphrase, so backups are judged by their names.
    Sealed(PeerId),
    /// It can decrypt backups.
    Open(&'a Keypair),
}

/// A reason not to start a game as it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Problem {
    /// The game is on its way to or from another computer.
    #[error(transparent)]
    Moved(Move),
    /// The directory has a game, but not its key.
    #[error("the game's identity is missing")]
    NoIdentity,
    /// The directory is unused, but its target is not. It may be shared with another node.
    #[error("the backup target has backups of another key")]
    OtherKey,
    /// The directory is new. Its name precedes the message.
    #[error("has no network yet")]
    NoNetwork,
    /// The same, but its key was imported, and could not vote in a network that it founds.
    #[error("has no network yet, and its key has been used before")]
    NotRestored,
    /// The key has founded another network before the restore.
    #[error("the network here has no blocks, but the backups have another game of this key")]
    HidesGame,
    /// The key has a game, but the directory has no usable genesis.
    #[error("the game's genesis is missing")]
    NoGenesis,
    /// A start would make a private game public.
    #[error("the game is private, but its network keys are missing")]
    NoKeys,
    /// The key has been used, but there is no journal.
    #[error("the game's journal is missing")]
    Missing,
    /// The journal was started again from genesis.
    #[error("the game's journal has lost all its blocks")]
    Empty,
    /// A node cannot start from it.
    #[error("the game's journal is damaged")]
    Damaged,
    /// A backup or an earlier journal continues it.
    #[error("the game's journal lacks its newest blocks")]
    Behind,
}

/// The kind of the operator's next step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Remedy {
    /// Start the node.
    Start(Start),
    /// Run `game restore`, with this `--target` if any.
    Restore(Option<String>),
    /// Look for blocks elsewhere, because no known backup is usable.
    FindBackup,
    /// Run `key import`.
    ImportKey,
    /// Run `game import`.
    ImportGame,
}

/// A way to start a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Start {
    /// Whether the command is `host`, and not `node`.
    pub hosts: bool,
    /// Whether it has `--accept-lost-journal`.
    pub accepts_loss: bool,
}

/// The condition of a stopped game, and the next step.
#[derive(Debug)]
pub struct Advice {
    /// The problem, if there is any.
    pub problem: Option<Problem>,
    /// The next step.
    pub remedy: Remedy,
    /// The effect of a restore on the journal, if that is the step and the key is open.
    pub effect: Option<Effect>,
    /// The number of validators, if the key is one of them and starts without its votes.
    pub validators: Option<usize>,
    /// A higher backup, or a target's latest, that does not continue the journal, and its place.
    pub stray: Option<(String, Backup)>,
    /// Another game in a target, which the operator may have meant.
    pub(super) other_game: Option<OtherGame>,
    /// Whether the journal was restored, and the node cannot make blocks alone.
    pub(super) needs_peers: bool,
    /// The errors of targets that could not be listed.
    pub unreachable: Vec<BackupError>,
    /// Whether no other validator has the blocks.
    is_sole: bool,
    /// Whether the game's own backups show that it was played.
    was_played: bool,
}

impl Advice {
    /// Returns whether `start` must be refused, because it would abandon blocks that can be restored,
    /// begin again from genesis, or make the game public.
    pub fn refuses(&self, start: Start) -> bool {
        let Some(problem) = self.problem else { return false };
        let can_restore = matches!(self.remedy, Remedy::Restore(_));
        // A node among other validators gets its blocks back from them.
        let needs_blocks = start.hosts || self.is_sole;
        match problem {
            Problem::OtherKey | Problem::NoNetwork => false,
            // Without the flag, `host` would wait for its own vote forever.
            Problem::NotRestored | Problem::HidesGame => start.hosts && !start.accepts_loss,
            Problem::Moved(_)
            | Problem::NoIdentity
            | Problem::NoGenesis
            | Problem::NoKeys
            | Problem::Damaged => true,
            Problem::Behind => needs_blocks && !start.accepts_loss,
            Problem::Missing | Problem::Empty if can_restore => needs_blocks,
            // `node` may fetch the blocks from players, and `host` waits for them after a loss.
            Problem::Missing => start.hosts && (self.was_played || !start.accepts_loss),
            Problem::Empty => false,
        }
    }
}

impl Problem {
    /// Checks a journal by itself.
    pub(super) fn of_journal(
        data_dir: &DataDir,
        genesis: &Genesis,
        origin: Origin,
    ) -> Result<Option<Self>, JournalError> {
        let directory = journal::directory(data_dir.directory());
        if journal::obstacle(&directory, origin, Some(genesis))?.is_some() {
            return Ok(Some(Self::Damaged));
        }
        if journal::origin(&directory)?.is_none()
            && !journal::is_prepared_for(&directory, origin.peer).unwrap_or_default()
        {
            return Ok(Some(Self::Missing));
        }
        let is_empty = Recovery::open(&directory, origin)?.opened().journal_lost
            && highest_block(&directory, origin)? == Height(0);
        Ok(is_empty.then_some(Self::Empty))
    }
}

impl Restorer<'_> {
    /// Examines the data directory and its backups. It changes nothing.
    pub fn advise(&self, key: Key<'_>) -> Result<Advice, Unusable> {
        if let Some(moved) = Move::of(self.data_dir) {
            return Ok(self.advice(Some(Problem::Moved(moved)), Remedy::ImportGame));
        }
        let (peer, keypair) = match key {
            Key::Missing => return Ok(self.without_network(None)?),
            Key::Sealed(peer) => (peer, None),
            Key::Open(keypair) => (keypair.peer(), Some(keypair)),
        };
        match self.data_dir.genesis() {
            Ok(genesis) => self.with_network(&genesis, peer, keypair),
            Err(_) => Ok(self.without_network(Some(peer))?),
        }
    }

    /// Advises a directory that lacks its genesis, or else its key.
    fn without_network(&self, peer: Option<PeerId>) -> Result<Advice, BackupError> {
        let directory = journal::directory(self.data_dir.directory());
        let is_used = is_game(self.data_dir)
            || !journal::is_unused(&directory).map_err(BackupError::at(&directory, "read"))?;
        let is_new = |peer| journal::is_prepared_for(&directory, peer).unwrap_or_default();
        if let Some(peer) = peer.filter(|peer| is_used || !is_new(*peer)) {
            for target in self.targets() {
                if !self.own_backups(backup::list(target)?, peer)?.is_empty() {
                    let remedy = Remedy::Restore(self.flag_for(target.place()));
                    return Ok(self.advice(Some(Problem::NoGenesis), remedy));
                }
            }
        }
        let has_others = || {
            let listing = self.configured.and_then(|target| backup::list(target).ok());
            listing.is_some_and(|listing| !listing.backups.is_empty())
        };
        let has_genesis = self.data_dir.has_genesis();
        Ok(match (is_used, peer) {
            (true, Some(_)) => self.advice(Some(Problem::NoGenesis), Remedy::FindBackup),
            (true, None) => self.advice(Some(Problem::NoIdentity), Remedy::ImportKey),
            (false, Some(peer)) if !has_genesis && !is_new(peer) => {
                self.advice(Some(Problem::NotRestored), Remedy::FindBackup)
            }
            (false, _) if has_others() => self.advice(Some(Problem::OtherKey), Remedy::ImportKey),
            (false, _) => {
                self.advice((!has_genesis).then_some(Problem::NoNetwork), self.plain_start())
            }
        })
    }

    fn with_network(
        &self,
        genesis: &Genesis,
        peer: PeerId,
        keypair: Option<&Keypair>,
    ) -> Result<Advice, Unusable> {
        let origin = Origin { network: genesis.network(), peer };
        let mut advice = self.advice(None, self.plain_start());
        let mut catalogs = Vec::new();
        for target in self.targets() {
            match Catalog::open_with_key(target, origin, keypair, self.now) {
                Ok(catalog) => catalogs.push(catalog),
                // It must not stop a game whose journal works.
                Err(error) => advice.unreachable.push(error),
            }
        }
        let directory = journal::directory(self.data_dir.directory());
        let height = highest_block(&directory, origin)?;
        let mut known = catalogs.iter().map(Catalog::height).max().unwrap_or_default();
        for path in Aside::Damaged.list(&directory)? {
            known = known.max(highest_block(&path, origin).unwrap_or_default());
        }
        let is_founder = genesis.validators.iter().all(|card| card.address.peer == peer);
        let lag = if height == Height(0) { Problem::Empty } else { Problem::Behind };
        let problem = Problem::of_journal(self.data_dir, genesis, origin)?;
        let problem = problem.or((height < known).then_some(lag));
        advice.is_sole = is_founder;

        let restore = match (problem, keypair) {
            (None, _) => None,
            (Some(problem), Some(keypair)) => {
                self.plan(genesis, keypair, &catalogs, problem, &mut advice)?
            }
            (Some(problem), None) => {
                (known > Height(0) || problem == Problem::Damaged).then(|| highest(&catalogs))
            }
        };
        let lacks_keys = keypair.is_some_and(|key| Secrets::lacks_keys(self, &catalogs, key));
        (advice.problem, advice.remedy) = match (problem, restore) {
            _ if lacks_keys => {
                let place = self.configured.map(|target| target.place());
                (Some(Problem::NoKeys), self.restore_from(place, &catalogs))
            }
            (_, Some(place)) => (problem, self.restore_from(place, &catalogs)),
            (Some(Problem::Damaged), None) => (problem, Remedy::FindBackup),
            (Some(Problem::Missing | Problem::Empty), None) if is_founder => {
                match self.hidden_game(genesis, peer, keypair) {
                    Some(target) => {
                        (Some(Problem::HidesGame), Remedy::Restore(Some(target.place())))
                    }
                    None => (problem, Remedy::FindBackup),
                }
            }
            (_, None) => {
                advice.stray = stray(&catalogs, self.data_dir, origin, height)?;
                (None, self.start(genesis, origin, &mut advice)?)
            }
        };
        if is_founder && advice.problem != Some(Problem::HidesGame) {
            let unwanted = elsewhere::abandoned_networks(self.data_dir);
            advice.other_game = catalogs.iter().find_map(|catalog| {
                // A game that was founded by mistake has written its backups after the real ones.
                let first = catalog.backups.first().map(|own| own.created);
                let wanted = |it: &Backup| {
                    !unwanted.contains(&it.origin.network)
                        && first.is_none_or(|first| it.created <= first)
                };
                OtherGame::find(catalog.target, Some(genesis), peer, keypair, wanted)
                    .filter(|_| first.is_none() || set_aside::is_unjoined(self.data_dir))
            });
        }
        Ok(advice)
    }

    /// Returns the most recent backup of another branch in the targets that the operator has named,
    /// however old it is. Unlike [`advise`](Self::advise), it may read the whole journal.
    pub(super) fn other_branch(
        &self,
        origin: Origin,
    ) -> Result<Option<(String, Backup)>, BackupError> {
        let mut by_height = BTreeMap::<_, Vec<_>>::new();
        for target in self.configured.into_iter().chain(self.found.iter().map(|it| it as _)) {
            for backup in Catalog::open(target, origin, self.now)?.backups {
                by_height.entry(backup.newest).or_default().push((target.place(), backup));
            }
        }
        let Some(lowest) = by_height.keys().next().copied() else { return Ok(None) };
        let directory = journal::directory(self.data_dir.directory());
        let strays = tips(Scanner::open(&directory, origin)?.near(lowest)).flat_map(|tip| {
            let backups = by_height.remove(&tip.height).into_iter().flatten();
            backups.filter(move |(_, backup)| backup.contradicts(tip))
        });
        Ok(strays.max_by_key(|(_, backup)| (backup.created, backup.newest)))
    }

    /// Plans a restore. Returns `None` if it gains nothing, and otherwise the place of its backups.
    fn plan(
        &self,
        genesis: &Genesis,
        keypair: &Keypair,
        catalogs: &[Catalog<'_>],
        problem: Problem,
        advice: &mut Advice,
    ) -> Result<Option<Option<String>>, Unusable> {
        let targets: Vec<_> = catalogs.iter().map(|catalog| catalog.target).collect();
        match Plan::new(self.data_dir, genesis, keypair, &targets, self.now) {
            Ok(None) => Ok(None),
            Ok(Some(Plan { effect, .. })) => {
                advice.is_sole = effect.is_sole;
                Ok(Some(advice.effect.insert(effect).place.clone()))
            }
            // The operator can still choose this journal, and the restore reports the error.
            Err(_) if problem == Problem::Behind => Ok(Some(highest(catalogs))),
            Err(error) => Err(error),
        }
    }

    /// Returns the step that restores the backups in `place`.
    fn restore_from(&self, place: Option<String>, reachable: &[Catalog<'_>]) -> Remedy {
        let is_reachable = |place| reachable.iter().any(|catalog| catalog.target.place() == place);
        if self.configured.is_some_and(|target| !is_reachable(target.place())) {
            // The flag replaces the setting.
            return Remedy::Restore(Some(self.local.place()));
        }
        Remedy::Restore(place.and_then(|place| self.flag_for(place)))
    }

    /// Returns `place` unless `game restore` reads it without being told to.
    fn flag_for(&self, place: String) -> Option<String> {
        (place != self.local.place()).then_some(place)
    }

    /// Returns the step that starts a journal without problem.
    fn start(
        &self,
        genesis: &Genesis,
        origin: Origin,
        advice: &mut Advice,
    ) -> Result<Remedy, JournalError> {
        let Some(node) = self.node_without_votes(genesis, origin)? else {
            return Ok(self.plain_start());
        };
        let hosts = is_game(self.data_dir) || node.state().game(&origin.peer).is_some();
        let validators = node.validator_endpoints();
        advice.validators = validators.contains_key(&origin.peer).then_some(validators.len());
        advice.needs_peers = advice.validators != Some(1);
        let is_waiting = advice.validators.is_some_and(|count| count <= MAX_WITHOUT_RECOVERY);
        let accepts_loss = is_waiting && !(hosts && is_loss_accepted(self.data_dir));
        Ok(Remedy::Start(Start { hosts, accepts_loss }))
    }

    fn plain_start(&self) -> Remedy {
        Remedy::Start(Start { hosts: is_game(self.data_dir), accepts_loss: false })
    }

    pub(super) fn advice(&self, problem: Option<Problem>, remedy: Remedy) -> Advice {
        Advice {
            problem,
            remedy,
            effect: None,
            validators: None,
            stray: None,
            other_game: None,
            needs_peers: false,
            unreachable: Vec::new(),
            is_sole: false,
            was_played: files::bytes_in(&self.data_dir.game_backups()) > 0,
        }
    }
}

/// Returns the first place whose backups claim the greatest height.
fn highest(catalogs: &[Catalog<'_>]) -> Option<String> {
    let best = catalogs.iter().rev().max_by_key(|catalog| catalog.height());
    best.map(|catalog| catalog.target.place())
}

/// Finds a backup with blocks that the journal of `height` lacks, although no restore uses it.
fn stray(
    catalogs: &[Catalog<'_>],
    data_dir: &DataDir,
    origin: Origin,
    height: Height,
) -> Result<Option<(String, Backup)>, JournalError> {
    let placed = |catalog: &Catalog<'_>, backup: &Backup| (catalog.target.place(), backup.clone());
    let mut latest: Vec<_> =
        catalogs.iter().filter_map(|it| Some(placed(it, it.latest()?))).collect();
    latest.sort_by_key(|(_, backup)| Reverse(backup.created));
    // Each target counts, because a host may use two disks in turn.
    for (place, latest) in latest {
        let own = Tip::find(&journal::directory(data_dir.directory()), origin, latest.newest)?;
        if own.is_some_and(|own| latest.contradicts(own)) {
            return Ok(Some((place, latest)));
        }
    }
    let best = catalogs.iter().filter_map(|it| Some(placed(it, it.ranked().first()?)));
    Ok(best.filter(|(_, backup)| backup.newest > height).max_by_key(|(_, backup)| backup.newest))
}
