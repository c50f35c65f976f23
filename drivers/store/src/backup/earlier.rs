//! Writes backups as stored by 0.5.0 to 0.8.0, for tests: each continues the latest one, and has
//! its attachment beside it.

use std::cell::Cell;
use std::path::Path;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::identity::Keypair;
use bitcraps_protocol::wire::encode;
use chacha20poly1305::aead::{Aead as _, Payload};

use super::attachment::{Attachment, MAGIC, NONCE};
use super::create::Durable;
use super::file::{GENESIS, RECORD, Writer, random_salt};
use super::name::{Tag, Tags};
use super::{Backup, BackupError, Catalog, EXTENSION, Header, Subject, Target, attachment_name};
use crate::files;
use crate::journal::Salvage;

thread_local! {
    static IS_ON: Cell<bool> = const { Cell::new(false) };
}

pub(crate) fn is_on() -> bool {
    IS_ON.get()
}

/// Chooses the format of this thread's backups.
pub(crate) fn set(is_on: bool) {
    IS_ON.set(is_on);
}

pub(super) fn create(
    subject: &Subject<'_>,
    catalog: &mut Catalog<'_>,
    is_full: bool,
) -> Result<Backup, BackupError> {
    let (origin, keypair, created) = (subject.origin(), subject.keypair, catalog.now);
    let journal = Durable::open(subject.data_dir, origin)?;
    let mut after = Height(0);
    if let Some(latest) = catalog.latest().cloned()
        && !is_full
        && journal.has_last_block(&latest)?
        && catalog.verify(&latest, keypair).is_ok_and(|it| it.verified.missing.0.is_empty())
    {
        after = latest.newest;
    }
    let base = journal.block(after)?.unwrap();
    let header = Header { version: 1, origin, created, after, salt: random_salt()? };
    let mut writer = Writer::begin(catalog.target.begin(&header)?, header, keypair)?;
    writer.item(GENESIS, &subject.genesis.encode())?;
    let mut records = Salvage::after(base, journal.scanner()?);
    records.by_ref().try_for_each(|record| writer.item(RECORD, &record.bytes))?;
    let tip = records.finish()?;
    let (file, bytes) = writer.end()?;
    let (owner, base) = (Tag::of_header(&header), base.hash.into());
    let tags = Tags { owner, file, base, tip: tip.hash.into(), stamp: None };
    let name = tags.name(&header, tip.height, EXTENSION);
    let backup =
        Backup { name, origin, created, after, newest: tip.height, bytes, tags: Some(tags) };
    if let (Some(files), _) = Attachment::collect(subject.data_dir) {
        attach(catalog.target, &backup, &files, keypair)?;
    }
    writer.commit(&backup.name)?;
    catalog.backups.push(backup.clone());
    Ok(backup)
}

/// Stores `files` beside `backup`, which is in a directory.
pub(super) fn attach(
    target: &dyn Target,
    backup: &Backup,
    files: &Attachment,
    keypair: &Keypair,
) -> Result<(), BackupError> {
    let Backup { origin, created, after, .. } = *backup;
    let header = Header { version: 1, origin, created, after, salt: random_salt()? };
    let prefix = [&MAGIC[..], &header.encode()].concat();
    let payload = Payload { msg: &encode(&files.0), aad: &prefix };
    let sealed = header.cipher(keypair).encrypt(&NONCE.into(), payload).unwrap();
    let path = Path::new(&target.place()).join(attachment_name(&backup.name));
    files::create_whole(&path, &[prefix, sealed].concat()).map_err(BackupError::at(&path, "create"))
}
