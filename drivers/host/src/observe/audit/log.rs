//! The audit log writer.

use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};

use bitcraps_protocol::identity::{Keypair, NetworkId, PeerId};
use bitcraps_protocol::wire::Hash;
use bitcraps_store::{access, files};

use super::line::{self, Entry};
use super::verify::Reader;
use super::{AUDIT_DIRECTORY, AuditError, Event, LINE_BYTES, failed, log_files};

/// The file size at which the log is rotated.
const FILE_BYTES: u64 = 8 * 1024 * 1024;
/// The most data that awaits a sync. Only this end of a file can be torn by a power cut.
const UNSYNCED_BYTES: u64 = 16 * 1024;
const SECTOR_BYTES: u64 = 512;

pub(super) struct Log {
    directory: PathBuf,
    keypair: Keypair,
    network: NetworkId,
    path: PathBuf,
    file: File,
    bytes: u64,
    unsynced: u64,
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
        let directory = data_dir.join(AUDIT_DIRECTORY);
        let End { path, bytes, number, previous, empty } =
            End::find(data_dir, keypair.peer(), network)?;
        files::create_subdirectory(&directory).map_err(failed(&directory))?;
        for path in empty {
            files::remove_file(&path).map_err(failed(&path))?;
        }
        let file = append_to(&path)?;
        // Drops a partial last line left by a crash. Windows cannot truncate in append mode.
        let writable = files::private().write(true).open(&path);
        let truncate = |file: File| file.set_len(bytes).and_then(|()| files::sync_data(&file));
        writable.and_then(truncate).map_err(failed(&path))?;
        let file_bytes = FILE_BYTES;
        Ok(Self {
            directory,
            keypair,
            network,
            path,
            file,
            bytes,
            unsynced: 0,
            file_bytes,
            number,
            previous,
        })
    }

    pub(super) fn append(&mut self, time_ms: u64, event: Event) -> Result<(), AuditError> {
        if self.bytes >= self.file_bytes {
            // Otherwise a power cut could leave a gap before the new file.
            self.sync()?;
            self.path = self.directory.join(file_name(self.number));
            self.file = append_to(&self.path)?;
            self.bytes = 0;
        }
        let entry = Entry { number: self.number, time_ms, event };
        let mut line = entry.sign(&self.keypair, self.network, &self.previous);
        self.previous = line::hash(&line);
        line.push('\n');
        if self.unsynced + line.len() as u64 > UNSYNCED_BYTES {
            self.sync()?;
        }
        self.unsynced += line.len() as u64;
        self.file.write_all(line.as_bytes()).map_err(failed(&self.path))?;
        self.number += 1;
        self.bytes += line.len() as u64;
        Ok(())
    }

    pub(super) fn sync(&mut self) -> Result<(), AuditError> {
        self.unsynced = 0;
        files::sync_data(&self.file).map_err(failed(&self.path))
    }
}

/// The place at which a log continues.
pub(super) struct End {
    path: PathBuf,
    /// The length of the file's complete lines.
    bytes: u64,
    number: u64,
    previous: Hash,
    /// Later files without a complete line.
    empty: Vec<PathBuf>,
}

impl End {
    /// Finds the last complete line, and checks that `peer` has signed it. Earlier lines are left to
    /// [`verify`](super::verify). It changes nothing.
    pub(super) fn find(
        data_dir: &Path,
        peer: PeerId,
        network: NetworkId,
    ) -> Result<Self, AuditError> {
        let directory = data_dir.join(AUDIT_DIRECTORY);
        access::directory(&directory).map_err(failed(&directory))?;
        let mut empty = Vec::new();
        for path in log_files(&directory)?.into_iter().rev() {
            let (tail, bytes) = last_lines(&path).map_err(failed(&path))?;
            if bytes == 0 {
                empty.push(path);
                continue;
            }
            let read_from = |start| {
                let mut reader = Reader::open(&path, peer, network)?.within(start..bytes)?;
                while reader.next()?.is_some() {}
                Ok((reader.next_number, reader.previous))
            };
            // Only the whole file tells which line is at fault.
            let (number, previous) = read_from(tail).or_else(|_: AuditError| read_from(0))?;
            return Ok(Self { path, bytes, number, previous, empty });
        }
        let path = directory.join(file_name(0));
        Ok(Self { path, bytes: 0, number: 0, previous: Hash::default(), empty })
    }
}

/// A file is named after the number of its first line.
fn file_name(number: u64) -> String {
    format!("{number:020}.log")
}

fn append_to(path: &Path) -> Result<File, AuditError> {
    let file = files::private().append(true).create(true).open(path);
    file.and_then(|file| files::sync_name(path).map(|()| file)).map_err(failed(path))
}

/// Returns the offsets before and after the last two lines of a file, without those that a crash has
/// torn. Fails if it is not writable.
fn last_lines(path: &Path) -> io::Result<(u64, u64)> {
    let mut file = File::options().read(true).write(true).open(path)?;
    let length = file.metadata()?.len();
    let start = length.saturating_sub(LINE_BYTES);
    file.seek(SeekFrom::Start(start))?;
    let mut tail = Vec::new();
    file.read_to_end(&mut tail)?;
    // A sector that was never written reads as zeros, even if later ones were written.
    let mut unsynced = tail.len().saturating_sub(UNSYNCED_BYTES as usize)..tail.len();
    let is_hole = |at: &usize| {
        let offset = start + *at as u64;
        let begins_write = offset.is_multiple_of(SECTOR_BYTES) || tail[..*at].ends_with(b"\n");
        let mut sector = tail[*at..].iter().take((SECTOR_BYTES - offset % SECTOR_BYTES) as usize);
        begins_write && sector.all(|byte| *byte == 0)
    };
    if let Some(hole) = unsynced.find(is_hole) {
        let (path, bytes) = (path.display(), tail.len() - hole);
        tracing::warn!(%path, bytes, "a power cut has torn the audit log's end; a start drops it");
        tail.truncate(hole);
    }
    let mut ends =
        (0..tail.len()).rev().filter(|at| tail[*at] == b'\n').map(|at| start + at as u64 + 1);
    let end = ends.next().unwrap_or(start);
    Ok((ends.nth(1).unwrap_or(0), end))
}
