//! A redb backend that reads a file and keeps all writes in memory, for commands that must change
//! nothing. redb writes whenever it opens a database, and its read-only mode refuses the file that
//! a crash leaves.

use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::sync::{Mutex, MutexGuard, PoisonError};

use redb::{BackendError, StorageBackend};

/// It takes no lock, and suits only the few writes of opening and closing.
#[derive(Debug)]
pub(super) struct Overlay(Mutex<Layers>);

#[derive(Debug)]
struct Layers {
    file: File,
    /// The length of the file's part that has not been truncated away.
    file_len: u64,
    len: u64,
    /// Offsets and data, oldest first.
    writes: Vec<(u64, Vec<u8>)>,
}

impl Overlay {
    pub(super) fn new(file: File) -> io::Result<Self> {
        let len = file.metadata()?.len();
        Ok(Self(Mutex::new(Layers { file, file_len: len, len, writes: Vec::new() })))
    }

    fn layers(&self) -> MutexGuard<'_, Layers> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl StorageBackend for Overlay {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.layers().len)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let mut layers = self.layers();
        if count_before(layers.len, offset, out) < out.len() {
            return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
        }
        let (stored, rest) = out.split_at_mut(count_before(layers.file_len, offset, out));
        layers.file.seek(SeekFrom::Start(offset))?;
        layers.file.read_exact(stored)?;
        rest.fill(0);
        for (start, data) in &layers.writes {
            let (from, to) =
                (count_before(offset, *start, data), count_before(*start, offset, out));
            let count = usize::min(data.len() - from, out.len() - to);
            out[to..][..count].copy_from_slice(&data[from..][..count]);
        }
        Ok(())
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        let mut layers = self.layers();
        layers.len = len;
        layers.file_len = layers.file_len.min(len);
        for (start, data) in &mut layers.writes {
            data.truncate(count_before(len, *start, data));
        }
        Ok(())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        let mut layers = self.layers();
        layers.len = layers.len.max(offset.saturating_add(data.len() as u64));
        layers.writes.push((offset, data.to_vec()));
        Ok(())
    }
}

/// Returns how many of the `bytes` at `offset` lie before `end`.
fn count_before(end: u64, offset: u64, bytes: &[u8]) -> usize {
    usize::try_from(end.saturating_sub(offset)).map_or(bytes.len(), |it| it.min(bytes.len()))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use proptest::collection::vec;
    use proptest::option;
    use proptest::prelude::*;
    use redb::backends::FileBackend;

    use super::*;

    proptest! {
        #[test]
        fn reads_equal_those_of_a_real_file_and_the_original_stays(
            original in vec(any::<u8>(), 0..40),
            steps in vec((0..50_u64, option::of(vec(any::<u8>(), 1..20)), 0..50_u64, 1..30_usize), 1..8),
        ) {
            let [kept, changed] = [(); 2].map(|()| tempfile::NamedTempFile::new().unwrap());
            fs::write(&kept, &original).unwrap();
            fs::write(&changed, &original).unwrap();
            let overlay = Overlay::new(kept.reopen().unwrap()).unwrap();
            let real = FileBackend::new(changed.reopen().unwrap());
            for (position, data, offset, count) in steps {
                let step = |backend: &dyn StorageBackend| {
                    match &data {
                        Some(data) => backend.write(position, data).unwrap(),
                        None => backend.set_len(position).unwrap(),
                    }
                    let mut out = vec![9; count];
                    (backend.len().unwrap(), backend.read(offset, &mut out).ok().map(|()| out))
                };
                prop_assert_eq!(step(&overlay), step(&real));
            }
            prop_assert_eq!(fs::read(&kept).unwrap(), original);
        }
    }
}
