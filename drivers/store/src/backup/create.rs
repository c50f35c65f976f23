//! Creates backups. An incremental one extends only a backup that can be read, and whose last block
//! the journal has.

use std::path::{Path, PathBuf};

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::identity::Keypair;
use bitcraps_protocol::wire::Hash;

use super::attachment::Attachment;
use super::file::{GENESIS, RECORD, Writer, random_salt};
use super::name::{Tag, Tags};
use super::{Backup, BackupError, Catalog, Header, Target, chain};
use crate::journal::{self, JournalError, Origin, Salvage, Scanner, Tip};

/// The node to back up, which may be running.
#[derive(Clone, Copy, Debug)]
pub struct Subject<'a> {
    data_dir: &'a Path,
    genesis: &'a Genesis,
    pub(super) keypair: &'a Keypair,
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
        let Some(tags) = Tags::of(&latest.name) else { return Ok(None) };
        let block = Tip::find(&self.journal(), self.origin(), latest.newest)?;
        if block.is_none_or(|block| Tag::from(block.hash) != tags.tip) {
            return Ok(None);
        }
        let chain = match trusted == Some(&latest) {
            true => chain(&catalog.backups, &latest).ok(),
            false => catalog.verify(&latest, self.keypair).ok().map(|intact| intact.chain),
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
        let after = base.map_or(Height(0), |base| base.newest);
        let key = (self.keypair, self.origin());
        let genesis = self.genesis.encode();
        let backup = write(self.data_dir, &genesis, key, catalog.target, after, catalog.now)?;
        let index = catalog.backups.partition_point(|old| old.created <= backup.created);
        catalog.backups.insert(index, backup.clone());
        Ok(backup)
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
    match damage(&journal, origin)? {
        Some(damage) => Err(damage.into()),
        None => write(data_dir, genesis, (keypair, origin), target, after, created),
    }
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

fn write(
    data_dir: &Path,
    genesis: &[u8],
    (keypair, origin): (&Keypair, Origin),
    target: &dyn Target,
    after: Height,
    created: u64,
) -> Result<Backup, BackupError> {
    let journal = &journal::directory(data_dir);
    let base = if after > Height(0) { Tip::find(journal, origin, after)? } else { None };
    let base = base.unwrap_or(Tip::genesis(origin.network));
    let header = Header { origin, created, after: base.height, salt: random_salt()? };
    let mut writer = Writer::begin(target.begin(&header)?, header, keypair)?;
    writer.item(GENESIS, genesis)?;
    // After a power cut, a backup with a block that was not durable would be ahead of the journal.
    let end = journal::durable_end(journal, origin)?;
    let mut records = Salvage::after(base, Scanner::open(journal, origin)?.before(end));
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
    let backup = Backup { name, origin, created, after: base.height, newest: tip.height, bytes };
    // Read after the blocks, so that it has the secret of every invitation in them.
    let attachment = Attachment::collect(data_dir);
    let attach = || attachment.iter().try_for_each(|files| files.write(target, &backup, keypair));
    if target.accepts_attachment_first() {
        attach()?;
        writer.commit(&backup.name)?;
    } else {
        writer.commit(&backup.name)?;
        attach()?;
    }
    Ok(backup)
}
