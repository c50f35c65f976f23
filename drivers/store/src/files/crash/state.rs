//! A directory tree as a power cut has left it.

use std::cmp::Ordering;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::{fmt, fs};

use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::rng::Rng;
use bytes::Bytes;

use super::recorder::walk;
use crate::files;

/// The unit that a disk writes atomically.
const SECTOR_BYTES: usize = 512;

/// The files of a tree, by their relative paths.
#[derive(Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct State(pub(super) SortedMap<String, Item>);

#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Item {
    Directory,
    Link(String),
    /// A file with content that it really had.
    File(Version),
    /// A file that was extended with zeros to this length.
    Zeroed(Version, usize),
    Torn {
        synced: Version,
        current: Version,
        seed: [u8; 32],
    },
}

/// The content of a file at some time. Versions are compared by their numbers.
#[derive(Clone, Debug, Default)]
pub(super) struct Version {
    pub(super) number: u64,
    pub(super) bytes: Bytes,
}

/// The effect of a power cut on a file's unsynced data.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Fate {
    Missing,
    /// The new length has reached the disk, but not the data.
    Zeroed,
    Complete,
    /// The length, and each sector's content, are drawn from this seed.
    Torn([u8; 32]),
}

impl Fate {
    /// The fates that treat all of the data alike.
    pub(super) const WHOLE: [Self; 3] = [Self::Missing, Self::Zeroed, Self::Complete];
}

impl State {
    /// Returns the paths of all files and directories.
    pub fn paths(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    /// Returns the paths of the files that are zeroed or torn.
    pub fn damaged(&self) -> impl Iterator<Item = &str> {
        let is_damaged = |item: &Item| matches!(item, Item::Zeroed(..) | Item::Torn { .. });
        self.0.iter().filter(move |(_, item)| is_damaged(item)).map(|(path, _)| path.as_str())
    }

    /// Changes the tree at `root`, which must not be in use, into this one. Returns the number of
    /// bytes that its files have lost.
    pub fn write_to(&self, root: &Path) -> io::Result<u64> {
        let mut lost = 0;
        for (name, found) in walk(root)?.into_iter().rev() {
            if self.0.contains_key(&name) {
                continue;
            }
            if found.is_dir() {
                fs::remove_dir_all(root.join(name))?;
            } else {
                lost += found.len();
                fs::remove_file(root.join(name))?;
            }
        }
        for (name, item) in &self.0 {
            let path = root.join(name);
            if let Some(new) = item.content() {
                let old = fs::read(&path).ok();
                if old.as_deref() != Some(&new[..]) {
                    lost += changed_bytes(&old.unwrap_or_default(), &new);
                    // It may be a hard link.
                    files::ignore_missing(fs::remove_file(&path))?;
                    files::private().write(true).create_new(true).open(&path)?.write_all(&new)?;
                }
            } else if path.symlink_metadata().is_err() {
                #[cfg(unix)]
                if let Item::Link(target) = item {
                    std::os::unix::fs::symlink(target, path)?;
                    continue;
                }
                files::create_private_directory(&path)?;
            }
        }
        Ok(lost)
    }

    pub(super) fn differences(&self, other: &Self) -> SortedSet<PathBuf> {
        let paths = self.paths().chain(other.paths());
        paths.filter(|path| self.0.get(*path) != other.0.get(*path)).map(PathBuf::from).collect()
    }
}

impl fmt::Debug for State {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|(path, item)| match item {
            Item::Directory => writeln!(out, "{path}/"),
            Item::Link(target) => writeln!(out, "{path} -> {target}"),
            Item::File(version) => writeln!(out, "{path}: {} bytes", version.bytes.len()),
            Item::Zeroed(synced, length) => {
                writeln!(out, "{path}: zeros from byte {} to {length}", synced.bytes.len())
            }
            Item::Torn { synced, current, .. } => {
                let (old, new) = (synced.bytes.len(), current.bytes.len());
                writeln!(out, "{path}: torn between versions of {old} and {new} bytes")
            }
        })
    }
}

impl Item {
    pub(super) fn file(synced: &Version, current: &Version, fate: Fate) -> Self {
        let (synced, current) = (synced.clone(), current.clone());
        match fate {
            Fate::Zeroed if current.bytes.len() > synced.bytes.len() => {
                Self::Zeroed(synced, current.bytes.len())
            }
            Fate::Missing | Fate::Zeroed => Self::File(synced),
            Fate::Complete => Self::File(current),
            Fate::Torn(seed) => Self::Torn { synced, current, seed },
        }
    }

    fn content(&self) -> Option<Bytes> {
        match self {
            Self::Directory | Self::Link(_) => None,
            Self::File(version) => Some(version.bytes.clone()),
            Self::Zeroed(synced, length) => Some(resized(&synced.bytes, *length).into()),
            Self::Torn { synced, current, seed } => {
                let (old, new, mut rng) = (&synced.bytes, &current.bytes, Rng::new(*seed));
                let shortest = old.len().min(new.len());
                let between =
                    shortest + rng.below(old.len().abs_diff(new.len()) as u64 + 1) as usize;
                let mut bytes = resized(old, if rng.below(2) == 0 { new.len() } else { between });
                for (sector, new) in bytes.chunks_mut(SECTOR_BYTES).zip(new.chunks(SECTOR_BYTES)) {
                    if rng.below(2) == 0 {
                        let length = sector.len().min(new.len());
                        sector[..length].copy_from_slice(&new[..length]);
                    }
                }
                Some(bytes.into())
            }
        }
    }

    /// Returns whether a file with `found` is this one, for some seed.
    fn explains(&self, found: &[u8]) -> bool {
        let Self::Torn { synced, current, .. } = self else {
            return self.content().is_some_and(|content| content == found);
        };
        let (old, new) = (&synced.bytes, &current.bytes);
        let is_between = |(at, byte): (usize, &u8)| {
            Some(byte) == new.get(at) || byte == old.get(at).unwrap_or(&0)
        };
        (old.len().min(new.len())..=old.len().max(new.len())).contains(&found.len())
            && found.iter().enumerate().all(is_between)
    }
}

/// Returns the paths whose presence, absence or content at `root` is in none of `states`.
pub(super) fn unexplained(states: &[State], root: &Path) -> io::Result<Vec<PathBuf>> {
    let found = walk(root)?;
    let names = found.keys().map(String::as_str).chain(states.iter().flat_map(State::paths));
    let mut paths = Vec::new();
    for name in names.collect::<SortedSet<_>>() {
        let mut items = states.iter().map(|state| state.0.get(name));
        let is_explained = match found.get(name) {
            Some(found) if found.is_file() => {
                let bytes = fs::read(root.join(name))?;
                items.flatten().any(|item| item.explains(&bytes))
            }
            found => items.any(|item| item.is_some() == found.is_some()),
        };
        paths.extend((!is_explained).then(|| name.into()));
    }
    Ok(paths)
}

pub(super) fn resized(bytes: &[u8], length: usize) -> Vec<u8> {
    let mut resized = vec![0; length];
    let kept = length.min(bytes.len());
    resized[..kept].copy_from_slice(&bytes[..kept]);
    resized
}

fn changed_bytes(old: &[u8], new: &[u8]) -> u64 {
    let sectors = old.chunks(SECTOR_BYTES).zip(new.chunks(SECTOR_BYTES));
    let bytes = sectors.filter(|(old, new)| old != new).flat_map(|(old, new)| old.iter().zip(new));
    (bytes.filter(|(old, new)| old != new).count() + old.len().saturating_sub(new.len())) as u64
}

impl PartialEq for Version {
    fn eq(&self, other: &Self) -> bool {
        self.number == other.number
    }
}

impl Eq for Version {}

impl PartialOrd for Version {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Version {
    fn cmp(&self, other: &Self) -> Ordering {
        self.number.cmp(&other.number)
    }
}
