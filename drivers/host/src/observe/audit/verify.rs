//! Reads and verifies the audit log.

use std::fs::File;
use std::io::{BufRead as _, BufReader, Read as _, Seek as _, SeekFrom, Take};
use std::ops::Range;
use std::path::{Path, PathBuf};

use bitcraps_protocol::identity::{NetworkId, PeerId};
use bitcraps_protocol::wire::Hash;

use super::line::{self, Entry, Signed};
use super::{AUDIT_DIRECTORY, AuditError, LINE_BYTES, failed, log_files};

/// Verifies that `peer` wrote every line of the log in `data_dir`, in order, and passes each entry
/// and its line to `visit`.
///
/// Returns the number of entries and the number of the first one, which is more than 0 if older
/// files were removed.
pub fn verify(
    data_dir: &Path,
    peer: PeerId,
    network: NetworkId,
    mut visit: impl FnMut(&Entry, &str),
) -> Result<(u64, u64), AuditError> {
    let mut before: Option<Reader> = None;
    let (mut count, mut first) = (0, None);
    for path in log_files(&data_dir.join(AUDIT_DIRECTORY))? {
        let mut reader = Reader::open(&path, peer, network)?;
        if let Some(before) = before.take() {
            (reader.next_number, reader.previous) = (before.next_number, before.previous);
            reader.knows_previous = true;
        }
        while let Some((entry, line)) = reader.next()? {
            first.get_or_insert(entry.number);
            count += 1;
            visit(&entry, &line);
        }
        before = Some(reader);
    }
    Ok((count, first.unwrap_or(0)))
}

pub(super) struct Reader {
    path: PathBuf,
    lines: BufReader<Take<File>>,
    peer: PeerId,
    network: NetworkId,
    /// The current line number in the file, starting at 1.
    line: u64,
    pub(super) next_number: u64,
    knows_number: bool,
    /// The hash of the previous line.
    pub(super) previous: Hash,
    /// Whether `previous` is known. It is not for the first line of a part that is read alone,
    /// whose signature is therefore not checked.
    knows_previous: bool,
}

impl Reader {
    pub(super) fn open(path: &Path, peer: PeerId, network: NetworkId) -> Result<Self, AuditError> {
        let stem = path.file_stem().and_then(|stem| stem.to_str()).unwrap_or_default();
        let next_number = stem.parse().unwrap_or(0);
        let file = File::open(path).map_err(failed(path))?;
        Ok(Self {
            path: path.to_owned(),
            lines: BufReader::new(file.take(u64::MAX)),
            peer,
            network,
            line: 0,
            next_number,
            knows_number: true,
            previous: Hash::default(),
            knows_previous: next_number == 0,
        })
    }

    /// Reads only these `bytes` of the file, which are whole lines.
    pub(super) fn within(mut self, bytes: Range<u64>) -> Result<Self, AuditError> {
        let file = self.lines.get_mut();
        file.get_mut().seek(SeekFrom::Start(bytes.start)).map_err(failed(&self.path))?;
        file.set_limit(bytes.end - bytes.start);
        self.knows_number = bytes.start == 0;
        self.knows_previous &= self.knows_number;
        Ok(self)
    }

    /// The next entry and its line; `None` at the end of the file.
    pub(super) fn next(&mut self) -> Result<Option<(Entry, String)>, AuditError> {
        let mut line = String::new();
        let mut limited = (&mut self.lines).take(LINE_BYTES);
        let count = limited.read_line(&mut line).map_err(failed(&self.path))?;
        if count == 0 {
            return Ok(None);
        }
        self.line += 1;
        if line.pop() != Some('\n') {
            return Err(self.broken("the line is incomplete"));
        }
        let signed = Signed::parse(&line).map_err(|what| self.broken(what))?;
        if self.knows_number && signed.entry.number != self.next_number {
            return Err(self.broken("the entry number is out of sequence"));
        }
        if self.knows_previous && !signed.is_by(self.peer, self.network, &self.previous) {
            return Err(
                self.broken("the signature does not match this node's key and the previous line")
            );
        }
        (self.knows_previous, self.knows_number) = (true, true);
        self.next_number = signed.entry.number.saturating_add(1);
        self.previous = line::hash(&line);
        Ok(Some((signed.entry, line)))
    }

    fn broken(&self, what: &'static str) -> AuditError {
        AuditError::Broken { path: self.path.clone(), line: self.line, what }
    }
}
