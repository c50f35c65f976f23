//! Writes one backup or history file.

use bitcraps_protocol::block::Height;
use bitcraps_protocol::event::{Label, Record};
use bitcraps_protocol::identity::Keypair;

use super::attachment::Attachment;
use super::file::{GENESIS, RECORD, VERSION, Writer, random_salt};
use super::name::{Stamp, Tag, Tags};
use super::{Backup, BackupError, Header, Target, check};
use crate::journal::{Origin, Tip, final_height};

/// The node whose files are written, and their target.
#[derive(Clone, Copy)]
pub(super) struct Output<'a> {
    pub(super) target: &'a dyn Target,
    pub(super) genesis: &'a [u8],
    pub(super) keypair: &'a Keypair,
    pub(super) origin: Origin,
    /// The date of the files, in Unix seconds.
    pub(super) created: u64,
}

/// A file that is being written. It is removed on drop, unless it is committed.
pub(super) struct Draft<'a> {
    target: &'a dyn Target,
    header: Header,
    writer: Writer<'a>,
    base: Tag,
    /// The height of its last block so far, and the record that proves it.
    pub(super) newest: Height,
    last: Option<Record>,
    pub(super) has_gaps: bool,
}

impl<'a> Output<'a> {
    /// Begins a file with the blocks that follow `base`.
    pub(super) fn begin(
        self,
        (after, base): (Height, Tag),
        files: Option<&Attachment>,
    ) -> Result<Draft<'a>, BackupError> {
        let Self { target, genesis, keypair, origin, created } = self;
        let header = Header { version: VERSION, origin, created, after, salt: random_salt()? };
        let mut writer = Writer::begin(target.begin(&header)?, header, keypair)?;
        writer.item(GENESIS, genesis)?;
        files.iter().try_for_each(|files| files.write(&mut writer))?;
        Ok(Draft { target, header, writer, base, newest: after, last: None, has_gaps: false })
    }
}

impl Draft<'_> {
    /// Returns whether blocks are missing between its last one and `record`.
    pub(super) fn is_cut_off(&self, record: &Record) -> bool {
        matches!(record.label, Label::Base { height, .. } if height > self.newest)
    }

    pub(super) fn push(&mut self, record: Record) -> Result<(), BackupError> {
        self.has_gaps |= self.is_cut_off(&record);
        self.writer.item(RECORD, &record.bytes)?;
        if let Some(height) = final_height(&record).filter(|height| *height > self.newest) {
            (self.newest, self.last) = (height, Some(record));
        }
        Ok(())
    }

    /// Returns whether `file` has the same blocks.
    pub(super) fn repeats(&self, file: &Backup) -> bool {
        (file.after, file.newest) == (self.header.after, self.newest)
            && file.tags.is_some_and(|tags| (tags.base, tags.tip) == (self.base, self.tip()))
    }

    fn tip(&self) -> Tag {
        self.last.as_ref().and_then(Tip::of_record).map_or(self.base, |tip| tip.hash.into())
    }

    /// Stores the file, and reads it back.
    pub(super) fn commit(mut self, stamp: Stamp, extension: &str) -> Result<Backup, BackupError> {
        let Header { origin, created, after, .. } = self.header;
        let (file, bytes) = self.writer.end()?;
        let tags = Tags {
            owner: Tag::of_origin(origin),
            file,
            base: self.base,
            tip: self.tip(),
            stamp: Some(Stamp { has_gaps: self.has_gaps, ..stamp }),
        };
        let (name, newest) = (tags.name(&self.header, self.newest, extension), self.newest);
        self.writer.commit(&name)?;
        let stored = Backup { name, origin, created, after, newest, bytes, tags: Some(tags) };
        match check(self.target, &stored, None) {
            Err(error) if error.is_damage() => {
                self.target.remove(&stored.name)?;
                let cause = std::io::Error::other("it does not return what was written");
                Err(BackupError::io(&self.target.place(), "back up to")(cause))
            }
            result => result.map(|()| stored),
        }
    }
}

impl Tip {
    pub(super) fn tagged(self) -> (Height, Tag) {
        (self.height, self.hash.into())
    }
}

/// Returns an identifier for a branch that no earlier file is known to share.
pub(super) fn new_branch() -> Result<u32, BackupError> {
    let [a, b, c, d, ..] = random_salt()?;
    Ok(u32::from_be_bytes([a, b, c, d]).max(1))
}
