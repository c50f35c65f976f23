//! Appends the changes of a tree to its log, which several processes share under a file lock.

use std::cell::RefCell;
use std::fs::{self, File, Metadata};
use std::io;
use std::panic::Location;
use std::path::{Path, PathBuf};
use std::sync::{LazyLock, Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::wire::{decode, encode};
use bytes::Bytes;

use super::VARIABLE;
use super::disk::{Disk, Event, Id, Inode, Kind, Names, Naming};
use crate::files;

const PAGE_BYTES: usize = 4096;
/// The coarsest resolution of modification times. A file this recent may change without a new time.
const TIME_RESOLUTION: Duration = Duration::from_secs(2);

static OF_PROCESS: LazyLock<Option<Mutex<Recorder>>> = LazyLock::new(|| {
    let recorder = Recorder::open(Path::new(&std::env::var_os(VARIABLE)?));
    let warn = |error: &io::Error| tracing::warn!(%error, "{VARIABLE} names no trace; unset it");
    recorder.inspect_err(warn).ok().map(Mutex::new)
});

thread_local! {
    pub(super) static OF_THREAD: RefCell<Option<Recorder>> = const { RefCell::new(None) };
}

#[derive(Debug)]
pub(super) struct Recorder {
    pub(super) root: PathBuf,
    log: File,
    /// The length of the events that `disk` has.
    offset: u64,
    disk: Disk,
    /// The modification times of the files that need not be read again.
    unchanged: SortedMap<Id, SystemTime>,
}

/// Runs `change`, a rename or a removal, and records it if this process is traced.
pub(in crate::files) fn record_change(change: impl Fn() -> io::Result<()>) -> io::Result<()> {
    let recorded = with_recorder(|recorder| change().and_then(|()| recorder.scan()));
    recorded.unwrap_or_else(change)
}

/// Runs `sync`, which syncs `file`, and records it if this process is traced.
#[track_caller]
pub(in crate::files) fn record_sync(
    file: &File,
    sync: impl Fn() -> io::Result<()>,
) -> io::Result<()> {
    let site = Location::caller();
    let recorded = with_recorder(|recorder| {
        sync()?;
        match recorder.disk.ids().get(&inode(&file.metadata()?)?) {
            Some(&id) => recorder.append(Event::Synced { id, site: site.to_string() }),
            None => Ok(()),
        }
    });
    recorded.unwrap_or_else(sync)
}

fn with_recorder(work: impl Fn(&mut Recorder) -> io::Result<()>) -> Option<io::Result<()>> {
    let of_thread = OF_THREAD.try_with(|it| it.borrow_mut().as_mut().map(|it| it.locked(&work)));
    if let Ok(Some(done)) = of_thread {
        return Some(done);
    }
    Some(OF_PROCESS.as_ref()?.lock().unwrap_or_else(PoisonError::into_inner).locked(work))
}

pub(super) fn log_path(root: &Path) -> PathBuf {
    let mut path = root.components().as_path().as_os_str().to_owned();
    path.push(".trace");
    path.into()
}

impl Recorder {
    pub(super) fn create(root: &Path) -> io::Result<Self> {
        let inode = inode(&root.metadata()?)?;
        files::private().write(true).create(true).truncate(true).open(log_path(root))?;
        let mut recorder = Self::open(root)?;
        recorder.append(Event::Created { inode, kind: Kind::Directory })?;
        recorder.locked(|recorder| recorder.append(Event::Began))?;
        Ok(recorder)
    }

    pub(super) fn open(root: &Path) -> io::Result<Self> {
        let log = File::options().read(true).write(true).open(log_path(root))?;
        let (disk, unchanged) = Default::default();
        Ok(Self { root: root.to_owned(), log, offset: 0, disk, unchanged })
    }

    /// Records the latest changes, and returns the result.
    pub(super) fn observe(&mut self) -> io::Result<&Disk> {
        self.locked(|_| Ok(()))?;
        Ok(&self.disk)
    }

    /// Records the latest changes and runs `work`. Meanwhile, nobody else syncs, renames or removes.
    pub(super) fn locked(
        &mut self,
        work: impl FnOnce(&mut Self) -> io::Result<()>,
    ) -> io::Result<()> {
        self.log.lock()?;
        let done = self.catch_up().and_then(|()| self.scan()).and_then(|()| work(self));
        self.log.unlock().and(done)
    }

    pub(super) fn append(&mut self, event: Event) -> io::Result<()> {
        let payload = encode(&event);
        let frame = [&(payload.len() as u64).to_le_bytes()[..], &payload].concat();
        files::write_at(&self.log, self.offset, &frame)?;
        self.offset += frame.len() as u64;
        self.disk.apply(event);
        Ok(())
    }

    pub(super) fn events(&self) -> io::Result<Vec<Event>> {
        let mut offset = 0;
        std::iter::from_fn(|| read_event(&self.log, &mut offset).transpose()).collect()
    }

    /// Reads the events of other processes, and drops an incomplete one that a kill has left.
    fn catch_up(&mut self) -> io::Result<()> {
        while let Some(event) = read_event(&self.log, &mut self.offset)? {
            self.disk.apply(event);
        }
        self.log.set_len(self.offset)
    }

    fn scan(&mut self) -> io::Result<()> {
        let now = SystemTime::now();
        let found = walk(&self.root)?;
        let mut ids = self.disk.ids();
        let mut by_path = SortedMap::from([("", Id::default())]);
        let mut names = Names::new();
        for (name, found) in &found {
            let (path, inode) = (self.root.join(name), inode(found)?);
            let id = *ids.entry(inode).or_insert(self.disk.next);
            if id == self.disk.next {
                let kind = match fs::read_link(&path) {
                    Ok(target) => Kind::Link(target.to_string_lossy().into_owned()),
                    Err(_) if found.is_dir() => Kind::Directory,
                    Err(_) => Kind::File,
                };
                self.append(Event::Created { inode, kind })?;
            }
            let modified = found.modified()?;
            if found.is_file() && self.unchanged.get(&id) != Some(&modified) {
                files::ignore_missing(self.scan_file(id, &path))?;
                if modified + TIME_RESOLUTION < now {
                    self.unchanged.insert(id, modified);
                }
            }
            let (parent, last) = name.rsplit_once('/').unwrap_or(("", name));
            names.insert((by_path[parent], last.to_owned()), id);
            by_path.insert(name, id);
        }
        let namings = namings(&self.disk.current, &names);
        namings.into_iter().try_for_each(|naming| self.append(Event::Named(naming)))
    }

    fn scan_file(&mut self, id: Id, path: &Path) -> io::Result<()> {
        let (old, new) = (self.disk.content(id), fs::read(path)?);
        if old == new {
            return Ok(());
        }
        let pages = (0..).step_by(PAGE_BYTES).zip(new.chunks(PAGE_BYTES));
        let changed = pages.filter(|(at, page)| old.get(*at..at + page.len()) != Some(page));
        let pages = changed.map(|(at, page)| (at, Bytes::copy_from_slice(page))).collect();
        self.append(Event::Written { id, length: new.len(), pages })
    }
}

fn read_event(log: &File, offset: &mut u64) -> io::Result<Option<Event>> {
    let Some(rest) = log.metadata()?.len().checked_sub(*offset + 8) else { return Ok(None) };
    let mut length = [0; 8];
    files::read_at(log, *offset, &mut length)?;
    let length = u64::from_le_bytes(length);
    if length > rest {
        return Ok(None);
    }
    let mut payload = vec![0; length as usize];
    files::read_at(log, *offset + 8, &mut payload)?;
    *offset += 8 + length;
    decode(&payload, payload.len()).map(Some).map_err(io::Error::other)
}

/// Returns the changes from `old` to `new`. A file that has lost one name and gained another was
/// renamed.
fn namings(old: &Names, new: &Names) -> Vec<Naming> {
    let mut removed: Vec<_> = old.iter().filter(|(name, _)| !new.contains_key(name)).collect();
    let mut namings = Vec::new();
    for (to, id) in new.iter().filter(|(name, id)| old.get(name) != Some(id)) {
        let from = removed.iter().position(|(_, other)| *other == id);
        let from = from.map(|index| removed.remove(index).0.clone());
        namings.push(Naming { id: *id, from, to: Some(to.clone()) });
    }
    for (from, id) in removed {
        namings.push(Naming { id: *id, from: Some(from.clone()), to: None });
    }
    namings
}

/// Returns the files, directories and links below `root`, by their relative paths. Names that are
/// not Unicode are not ours, and are skipped.
pub(super) fn walk(root: &Path) -> io::Result<SortedMap<String, Metadata>> {
    let mut found = SortedMap::new();
    let mut waiting = vec![String::new()];
    while let Some(prefix) = waiting.pop() {
        for path in files::entries(&root.join(&prefix))? {
            let Some(name) = path.file_name().and_then(|name| name.to_str()) else { continue };
            let metadata = match path.symlink_metadata() {
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                metadata => metadata?,
            };
            if metadata.is_dir() {
                waiting.push(format!("{prefix}{name}/"));
            }
            if metadata.is_dir() || metadata.is_file() || metadata.is_symlink() {
                found.insert(format!("{prefix}{name}"), metadata);
            }
        }
    }
    Ok(found)
}

#[cfg(unix)]
fn inode(file: &Metadata) -> io::Result<Inode> {
    use std::os::unix::fs::MetadataExt as _;
    let created = file.created().ok().and_then(|it| it.duration_since(SystemTime::UNIX_EPOCH).ok());
    let created_ns = created.unwrap_or_default().as_nanos();
    Ok(Inode { device: file.dev(), number: file.ino(), created_ns })
}

#[cfg(not(unix))]
fn inode(_: &Metadata) -> io::Result<Inode> {
    Err(io::ErrorKind::Unsupported.into())
}
