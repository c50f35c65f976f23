//! Creates backups. An incremental one extends only a backup that can be read, and whose last block
//! the journal has.

use std::path::{Path, PathBuf};

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::event::Position;
use bitcraps_protocol::identity::Keypair;
use bitcraps_protocol::wire::Hash;

use super::attachment::Attachment;
use super::file::{GENESIS, RECORD, Writer, random_salt};
use super::name::{Tag, Tags};
use super::pairs::{self, Pairs, with_copies};
use super::{Backup, BackupError, Catalog, Header, Target, chain};
use crate::journal::{self, JournalError, Origin, Salvage, Scanner, Tip, final_height};

/// The node to back up, which may be running.
#[derive(Clone, Copy, Debug)]
pub struct Subject<'a> {
    data_dir: &'a Path,
    genesis: &'a Genesis,
    pub(super) keypair: &'a Keypair,
}

/// A backup that is yet to be written. Writing it twice makes a pair.
struct Draft<'a> {
    data_dir: &'a Path,
    genesis: Vec<u8>,
    keypair: &'a Keypair,
    origin: Origin,
    /// The block that precedes its first one.
    base: Tip,
    /// The first record of the journal that it lacks.
    end: Position,
    /// The backups that it needs, with their copies, oldest first.
    ancestors: Vec<Backup>,
}

impl<'a> Subject<'a> {
    /// Returns the node in `data_dir`.
    pub const fn new(data_dir: &'a Path, genesis: &'a Genesis, keypair: &'a Keypair) -> Self {
        Self { data_dir, genesis, keypair }
    }

    /// Returns its network and key.
    pub fn origin(&self) -> Origin {
        Origin { network: self.genesis.network(), peer: self.keypair.peer() }
    }

    /// Returns the damage after the journal's newest snapshot, if any. A backup may then lack the
    /// newest blocks.
    pub fn damage(&self) -> Result<Option<JournalError>, JournalError> {
        damage(&self.journal(), self.origin())
    }

    /// Returns the latest backup, if the next one can extend it. It is read, with those that it
    /// needs, unless it is the `trusted` one.
    pub fn base(
        &self,
        catalog: &mut Catalog<'_>,
        trusted: Option<&Backup>,
    ) -> Result<Option<Backup>, BackupError> {
        let Some(latest) = catalog.latest().cloned() else { return Ok(None) };
        if !self.has_last_block(&latest)? {
            return Ok(None);
        }
        let chain = match trusted.is_some_and(|trusted| trusted.is_same_as(&latest)) {
            true => chain(&catalog.backups, &latest).ok(),
            false => catalog.check(&latest, self.keypair).ok(),
        };
        // The operator is told to remove backups with future dates.
        let is_usable =
            chain.is_some_and(|chain| !chain.iter().any(|base| catalog.is_future(base)));
        Ok(is_usable.then_some(latest))
    }

    /// Backs up the readable, durable blocks after `base`, or all of them, and adds the backup to `catalog`.
    pub fn create(
        &self,
        catalog: &mut Catalog<'_>,
        base: Option<&Backup>,
    ) -> Result<Backup, BackupError> {
        let chain = base.and_then(|base| chain(&catalog.backups, base).ok());
        self.draft(catalog, base, chain.unwrap_or_default())?.add_to(catalog)
    }

    /// Creates a [pair](pairs) that follows the `chain` of pairs. Between the two copies of a full
    /// backup, it calls `make_room`, so that it needs no more space than one did.
    pub(super) fn create_pair(
        &self,
        catalog: &mut Catalog<'_>,
        chain: &[Backup],
        make_room: impl FnOnce(&mut Catalog<'_>),
    ) -> Result<Backup, BackupError> {
        let draft = self.draft(catalog, chain.last(), chain.to_vec())?;
        let first = draft.add_to(catalog)?;
        if first.after == Height(0) {
            make_room(catalog);
            return draft.add_to(catalog);
        }
        draft.add_to(catalog).inspect_err(|_| {
            // It is useless alone, and the next backups need its space.
            if catalog.target.remove(&first.name).is_ok() {
                catalog.backups.retain(|backup| *backup != first);
            }
        })
    }

    /// Returns the most recent chain of pairs on the journal's branch, which may be empty, or `None`
    /// if one full backup is smaller than a pair.
    pub(super) fn extensible_pairs(
        &self,
        catalog: &Catalog<'_>,
    ) -> Result<Option<Vec<Backup>>, JournalError> {
        let (Some(oldest), Some(cumulative), Some(latest)) =
            (self.oldest_block()?, catalog.latest_cumulative(), catalog.latest())
        else {
            return Ok(None);
        };
        if !pairs::is_worthwhile(oldest, cumulative.newest, latest.newest) {
            return Ok(None);
        }
        for chain in Pairs::of(&catalog.backups).chains() {
            let (Some(full), Some(last)) = (chain.first(), chain.last()) else { continue };
            // Otherwise the backups of a node that prunes its journal would grow without limit.
            let is_recent = full.newest >= oldest;
            let is_future = chain.iter().any(|pair| catalog.is_future(pair));
            if is_recent && !is_future && self.has_last_block(last)? {
                return Ok(Some(chain));
            }
        }
        Ok(Some(Vec::new()))
    }

    /// Prepares the backup that follows `base`, which is the end of `chain`.
    fn draft(
        &self,
        catalog: &Catalog<'_>,
        base: Option<&Backup>,
        mut chain: Vec<Backup>,
    ) -> Result<Draft<'a>, JournalError> {
        let after = base.map_or(Height(0), |base| base.newest);
        let key = (self.keypair, self.origin());
        let draft = Draft::new(self.data_dir, self.genesis.encode(), key, after)?;
        // No backup needs one without blocks, and a full one needs none at all.
        chain.retain(|backup| backup.adds_blocks() && backup.newest <= draft.base.height);
        Ok(Draft { ancestors: with_copies(&catalog.backups, &chain), ..draft })
    }

    fn has_last_block(&self, backup: &Backup) -> Result<bool, JournalError> {
        let Some(tags) = Tags::of(&backup.name) else { return Ok(false) };
        let block = Tip::find(&self.journal(), self.origin(), backup.newest)?;
        Ok(block.is_some_and(|block| Tag::from(block.hash) == tags.tip))
    }

    fn oldest_block(&self) -> Result<Option<Height>, JournalError> {
        let mut scanner = Scanner::open(&self.journal(), self.origin())?;
        let oldest = scanner.find_map(|record| final_height(&record));
        scanner.finish().map(|()| oldest)
    }

    fn journal(&self) -> PathBuf {
        journal::directory(self.data_dir)
    }
}

/// Backs up the node in `data_dir`, which may be running, to `target`. The backup covers the
/// blocks above `after`. It is a full backup if `after` is 0 or the journal lacks that block.
/// `created` is the current Unix time in seconds.
pub fn create(
    data_dir: &Path,
    genesis: &[u8],
    (keypair, network): (&Keypair, Hash),
    target: &dyn Target,
    after: Height,
    created: u64,
) -> Result<Backup, BackupError> {
    let journal = journal::directory(data_dir);
    let origin = Origin { network, peer: keypair.peer() };
    if let Some(damage) = damage(&journal, origin)? {
        return Err(damage.into());
    }
    Draft::new(data_dir, genesis.to_vec(), (keypair, origin), after)?.write(target, created)
}

fn damage(journal: &Path, origin: Origin) -> Result<Option<JournalError>, JournalError> {
    let check = || journal::obstacle(journal, origin, None);
    // A record that the node is writing, or a segment that it is pruning, can look damaged once.
    if let Ok(None) = check() {
        return Ok(None);
    }
    match check()? {
        Some(foreign @ JournalError::Foreign { .. }) => Err(foreign),
        damage => Ok(damage),
    }
}

impl<'a> Draft<'a> {
    fn new(
        data_dir: &'a Path,
        genesis: Vec<u8>,
        (keypair, origin): (&'a Keypair, Origin),
        after: Height,
    ) -> Result<Self, JournalError> {
        let journal = &journal::directory(data_dir);
        let base = if after > Height(0) { Tip::find(journal, origin, after)? } else { None };
        let base = base.unwrap_or(Tip::genesis(origin.network));
        // After a power cut, a backup with a block that was not durable would be ahead of the journal.
        let end = journal::durable_end(journal, origin)?;
        Ok(Self { data_dir, genesis, keypair, origin, base, end, ancestors: Vec::new() })
    }

    fn add_to(&self, catalog: &mut Catalog<'_>) -> Result<Backup, BackupError> {
        let backup = self.write(catalog.target, catalog.now)?;
        let index = catalog.backups.partition_point(|old| old.created <= backup.created);
        catalog.backups.insert(index, backup.clone());
        Ok(backup)
    }

    fn write(&self, target: &dyn Target, created: u64) -> Result<Backup, BackupError> {
        let Self { data_dir, keypair, origin, base, end, .. } = *self;
        let header = Header { origin, created, after: base.height, salt: random_salt()? };
        let mut writer = Writer::begin(target.begin(&header)?, header, keypair)?;
        writer.item(GENESIS, &self.genesis)?;
        let scanner = Scanner::open(&journal::directory(data_dir), origin)?;
        let mut records = Salvage::after(base, scanner.before(end));
        for record in records.by_ref() {
            writer.item(RECORD, &record.bytes)?;
        }
        let tip = records.finish()?;
        let (file, bytes) = writer.end()?;
        let tags = Tags {
            header: Tag::of_header(&header),
            file,
            base: base.hash.into(),
            tip: tip.hash.into(),
        };
        let name = tags.name(&header, tip.height);
        let backup =
            Backup { name, origin, created, after: base.height, newest: tip.height, bytes };
        // Read after the blocks, so that it has the secret of every invitation in them.
        let mut attachment = Attachment::collect(data_dir);
        if let Some(files) = &mut attachment {
            files.share_keys(target, &self.ancestors, keypair);
        }
        let attach =
            || attachment.iter().try_for_each(|files| files.write(target, &backup, keypair));
        if target.accepts_attachment_first() {
            attach()?;
            writer.commit(&backup.name)?;
        } else {
            writer.commit(&backup.name)?;
            attach()?;
        }
        Ok(backup)
    }
}
