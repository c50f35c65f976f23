//! The audit log writer.

use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};

use bitcraps_protocol::identity::{Keypair, NetworkId};
use bitcraps_protocol::wire::Hash;
use bitcraps_store::files;

use super::line::{self, Entry};
use super::verify::Reader;
use super::{AuditError, DIRECTORY, Event, LINE_BYTES, failed, log_files};
use crate::sys::clock::unix_ms;

/// The file size at which the log is rotated.
const FILE_BYTES: u64 = 8 * 1024 * 1024;

pub(super) struct Log {
    directory: PathBuf,
    keypair: Keypair,
    network: NetworkId,
    path: PathBuf,
    file: File,
    bytes: u64,
    pub(super) file_bytes: u64,
    number: u64,
    previous: Hash,
}

impl Log {
    /// Opens the log in `data_dir` after its last complete line, which this node must have
    /// written.
    pub(super) fn open(
        data_dir: &Path,
        keypair: Keypair,
        network: NetworkId,
    ) -> Result<Self, AuditError> {
        let directory = data_dir.join(DIRECTORY);
        files::create_private_directory(&directory).map_err(failed(&directory))?;
        let mut end = None;
        let mut all = log_files(&directory)?;
        while let Some(last) = all.pop().filter(|_| end.is_none()) {
            if drop_torn_line(&last).map_err(failed(&last))? == 0 {
                fs::remove_file(&last).map_err(failed(&last))?;
                continue;
            }
            let mut reader = Reader::open(&last, keypair.peer(), network)?;
            while reader.next()?.is_some() {}
            end = Some((last, reader.next_number, reader.previous));
        }
        let (path, number, previous) =
            end.unwrap_or_else(|| (directory.join(file_name(0)), 0, Hash::default()));
        let file = append_to(&path)?;
        let bytes = file.metadata().map_err(failed(&path))?.len();
        let file_bytes = FILE_BYTES;
        Ok(Self { directory, keypair, network, path, file, bytes, file_bytes, number, previous })
    }

    pub(super) fn append(&mut self, event: Event) -> Result<(), AuditError> {
        if self.bytes >= self.file_bytes {
            self.path = self.directory.join(file_name(self.number));
            self.file = append_to(&self.path)?;
            self.bytes = 0;
        }
        let entry = Entry { number: self.number, time_ms: unix_ms(), event };
        let mut line = entry.sign(&self.keypair, self.network, &self.previous);
        self.previous = line::hash(&line);
        line.push('\n');
        self.file.write_all(line.as_bytes()).map_err(failed(&self.path))?;
        self.number += 1;
        self.bytes += line.len() as u64;
        Ok(())
    }

    pub(super) fn sync(&self) -> Result<(), AuditError> {
        files::sync_data(&self.file).map_err(failed(&self.path))
    }
}

/// A file is named after the number of its first line.
fn file_name(number: u64) -> String {
    format!("{number:020}.log")
}

fn append_to(path: &Path) -> Result<File, AuditError> {
    files::private().append(true).create(true).open(path).map_err(failed(path))
}

/// Truncates a partial last line left by a crash. Returns the file's new length.
fn drop_torn_line(path: &Path) -> io::Result<u64> {
    let mut file = File::options().read(true).write(true).open(path)?;
    let length = file.metadata()?.len();
    let start = length.saturating_sub(LINE_BYTES);
    file.seek(SeekFrom::Start(start))?;
    let mut tail = Vec::new();
    file.read_to_end(&mut tail)?;
    let whole = tail.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1);
    let whole_length = start + whole as u64;
    if whole < tail.len() {
        file.set_len(whole_length)?;
    }
    Ok(whole_length)
}
