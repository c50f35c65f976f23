//! Checks that a backup directory is the place that the operator means.
//!
//! The data directory records where the backups went, so that a later run notices if the same
//! setting now leads elsewhere: to an empty mount point, or into another working directory. A start
//! that names no target uses the [`remembered`] one.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use super::attachment::BACKUP_TARGET;
use super::{Directory, EXTENSION};
use crate::data_dir::{DataDir, DataDirError};
use crate::{local_path, mount};

/// The file with the [`Record`].
const FILE: &str = "backup-target";
/// The directories in which systems and people mount other disks.
const MOUNT_DIRECTORIES: [&str; 4] = ["/mnt", "/media", "/run/media", "/Volumes"];

const RELATIVE: &str = "depends on the working directory";
const MOUNT_ADVICE: &str = "connect and mount the disk; a running node then backs up to it by \
    itself. If it is gone for good, start with --backup and another directory, or --backup off";
const UNKNOWN_ADVICE: &str = "connect and mount its disk; a running node then backs up to it by \
    itself. Otherwise, start with --backup and a directory of this computer, or --backup off";
const EMPTY_ADVICE: &str = "if they are on a disk that is not mounted, mount it, and restart the \
    node. If you have removed them, this warning ends with the next start";
const MOVED_ADVICE: &str =
    "set `backup` to the full path of the directory that you mean, and restart the node";

/// A directory that is configured as a node's backup target.
#[derive(Clone, Debug)]
pub struct Location {
    setting: String,
    directory: PathBuf,
    /// Whether the setting comes from a file or variable, which outlasts the working directory.
    is_stored: bool,
    /// Whether no setting names it. A restore may have brought another computer's path.
    is_remembered: bool,
    data_dir: DataDir,
}

/// A reason to doubt that the backups are where the operator expects them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Concern {
    /// The problem.
    pub reason: String,
    /// The suggested fix.
    pub next: &'static str,
}

/// The place to which a setting has led. Each field is one line of the file.
#[derive(Debug, PartialEq, Eq)]
struct Record {
    setting: String,
    directory: PathBuf,
    /// The mount point of its file system; empty if unknown.
    disk: PathBuf,
    has_backups: bool,
}

impl Location {
    /// Returns the location that `setting` names, or `None` for a bucket.
    pub fn new(setting: &str, is_stored: bool, data_dir: &Path) -> Option<Self> {
        (!setting.starts_with("s3://")).then(|| Self {
            setting: setting.to_owned(),
            directory: std::path::absolute(setting).unwrap_or_else(|_| setting.into()),
            is_stored,
            is_remembered: false,
            data_dir: DataDir::new(data_dir),
        })
    }

    /// Returns the [`remembered`] location, or `None` if there is none or it is a bucket.
    pub fn remembered(data_dir: &DataDir) -> Option<Self> {
        let location = Self::new(&remembered(data_dir)?, false, data_dir.directory())?;
        Some(Self { is_remembered: true, ..location })
    }

    /// Returns the directory's full path.
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// Returns the most important concern, if any. It changes nothing.
    pub fn concern(&self) -> Option<Concern> {
        self.absence().or_else(|| self.misspelled())
    }

    /// Returns the reason why nothing may be written to the directory now, if there is one. A
    /// backup under an empty mount point would be on the wrong disk, and hidden by the right one.
    pub fn absence(&self) -> Option<Concern> {
        self.unmounted().or_else(|| self.unknown())
    }

    /// Returns the most important advice that is no concern.
    pub fn remark(&self) -> Option<String> {
        let missing =
            self.missing_disk().map(|Concern { reason, next }| format!("{reason}; {next}"));
        missing.or_else(|| self.relative_remark())
    }

    /// Returns a warning if the directory lies where disks are mounted, but none is. That is a
    /// [`concern`](Self::concern) only on the data directory's file system: another one may be
    /// another disk, but also a subvolume of the same disk, or memory.
    pub fn missing_disk(&self) -> Option<Concern> {
        let disk = mount::root_of(&self.directory)?;
        // On some systems, /mnt and /media are links.
        let lacks_disk = |usual: &Path| {
            let resolved = resolve(usual);
            let is_inside = self.directory.starts_with(usual)
                || resolve(&self.directory).starts_with(&resolved);
            is_inside && resolved != disk && resolved.starts_with(&disk)
        };
        MOUNT_DIRECTORIES.iter().map(Path::new).any(lacks_disk).then(|| Concern {
            reason: format!(
                "no disk is mounted for {}, so it is on the file system of {}",
                self.directory.display(),
                disk.display()
            ),
            next: MOUNT_ADVICE,
        })
    }

    /// Returns advice on a stored relative path, which works as long as the working directory stays
    /// the same.
    pub fn relative_remark(&self) -> Option<String> {
        let is_relative =
            Path::new(&self.setting).is_relative() && local_path::is_plain(&self.setting);
        (is_relative && self.is_stored && self.earlier_directory().is_none()).then(|| {
            format!(
                "{:?} {RELATIVE}; to be safe, use its full path, {}",
                self.setting,
                self.directory.display()
            )
        })
    }

    /// Returns the place to which the setting has led the node, whatever this process's working
    /// directory is.
    pub fn as_recorded(self) -> Self {
        match self.record().filter(|record| record.setting == self.setting) {
            Some(Record { directory, .. }) => Self { directory, ..self },
            None => self,
        }
    }

    /// Returns a concern if the directory had backups, but has none now. The next backup hides that.
    pub fn emptied(&self) -> Option<Concern> {
        let had_backups = self.own_record()?.has_backups;
        (had_backups && !self.has_backups()).then(|| Concern {
            reason: format!("the earlier backups in {} are missing", self.directory.display()),
            next: EMPTY_ADVICE,
        })
    }

    /// Returns whether the backups would be lost with the data directory's disk.
    pub fn shares_disk(&self) -> bool {
        mount::is_same_disk(&self.directory, self.data_dir.directory())
    }

    /// Returns whether no earlier run has used this directory.
    pub fn is_new(&self) -> bool {
        self.own_record().is_none()
    }

    /// Records where the backups go, unless that would hide a [`concern`](Self::concern).
    pub fn remember(&self) {
        if self.absence().is_some() || self.earlier_directory().is_some() {
            return;
        }
        let before = self.own_record();
        let record = Record {
            setting: self.setting.clone(),
            directory: self.directory.clone(),
            disk: mount::root_of(&self.directory).unwrap_or_default(),
            has_backups: before.as_ref().is_some_and(|it| it.has_backups) || self.has_backups(),
        };
        if before.as_ref() != Some(&record)
            && let Err(error) = self.data_dir.write(FILE, record.encode().as_bytes())
        {
            tracing::debug!(%error, "cannot record the backup target");
        }
    }

    fn unmounted(&self) -> Option<Concern> {
        if let Err(error) = mount::check_links(&self.directory) {
            let next = "a running node then backs up to it by itself";
            return Some(Concern { reason: error.to_string(), next });
        }
        let disk = mount::root_of(&self.directory)?;
        let is_below = |path: &Path| path != disk && path.starts_with(&disk);
        let directory = self.directory.display();
        if let Some(record) = self.own_record().filter(|record| is_below(&record.disk)) {
            let reason = format!(
                "no disk is mounted at {}, so the earlier backups in {directory} are missing",
                record.disk.display()
            );
            return Some(Concern { reason, next: MOUNT_ADVICE });
        }
        let mut usual = MOUNT_DIRECTORIES.iter().map(Path::new);
        let expects_disk = usual.any(|it| self.directory.starts_with(it) && is_below(it));
        (expects_disk && self.shares_disk()).then(|| Concern {
            reason: format!("no disk is mounted for {directory}, so it is on the node's own disk"),
            next: MOUNT_ADVICE,
        })
    }

    /// Finds a remembered directory that this data directory has never used, and that has no files.
    fn unknown(&self) -> Option<Concern> {
        (self.is_remembered && self.is_new() && is_absent(&self.directory)).then(|| Concern {
            reason: format!("the backup target {} is missing or empty", self.setting),
            next: UNKNOWN_ADVICE,
        })
    }

    fn misspelled(&self) -> Option<Concern> {
        let (reason, next) = if !local_path::is_plain(&self.setting) {
            (local_path::REASON, local_path::ADVICE)
        } else if Path::new(&self.setting).is_relative() && self.earlier_directory().is_some() {
            (RELATIVE, MOVED_ADVICE)
        } else {
            return None;
        };
        let mut reason = format!("{:?} {reason}", self.setting);
        if let Some(earlier) = self.earlier_directory() {
            reason += &format!(", and the node's earlier backups are in {}", earlier.display());
        } else if self.has_backups() {
            reason += &format!(", and has led to {}", self.directory.display());
        }
        Some(Concern { reason, next })
    }

    /// Returns the other directory to which the same setting has led, if it still has backups, or
    /// had them on a disk that is no longer mounted.
    fn earlier_directory(&self) -> Option<PathBuf> {
        let record = self.record().filter(|record| record.setting == self.setting)?;
        let is_other = resolve(&record.directory) != resolve(&self.directory);
        let is_unmounted = record.has_backups
            && mount::root_of(&record.directory).is_some_and(|disk| disk != record.disk);
        (is_other && (is_unmounted || has_backups(&record.directory))).then_some(record.directory)
    }

    fn has_backups(&self) -> bool {
        has_backups(&self.directory)
    }

    fn own_record(&self) -> Option<Record> {
        self.record().filter(|record| record.directory == self.directory)
    }

    fn record(&self) -> Option<Record> {
        Record::decode(&self.data_dir.read(FILE).ok()??)
    }
}

/// Returns the last target that a start in `data_dir` has named, unless backups were turned off.
pub fn remembered(data_dir: &DataDir) -> Option<String> {
    let text = data_dir.read(BACKUP_TARGET).ok()??;
    // The file can come from an import, and its text is printed in commands.
    let place = text.trim_end_matches('\n');
    (!place.is_empty() && !place.contains(char::is_control)).then(|| place.to_owned())
}

/// Returns whether the node in `data_dir` has a [`remembered`] target, or has turned it off.
#[doc(hidden)]
pub fn is_decided(data_dir: &DataDir) -> bool {
    data_dir.directory().join(BACKUP_TARGET).exists()
}

/// Turns the backups of `data_dir` off, and returns their last target. The existing ones stay.
pub fn forget(data_dir: &DataDir) -> Result<Option<String>, DataDirError> {
    let record = data_dir.read(FILE).ok().flatten().and_then(|text| Record::decode(&text));
    let place = remembered(data_dir);
    if place.is_some() || !is_decided(data_dir) {
        // A restore would bring back a file that is missing.
        data_dir.write(BACKUP_TARGET, b"")?;
    }
    data_dir.remove(FILE)?;
    Ok(place.or_else(|| Some(record?.directory.display().to_string())))
}

/// Returns whether `directory` is missing, or empty like an unused mount point.
pub(crate) fn is_absent(directory: &Path) -> bool {
    match directory.read_dir() {
        Ok(mut names) => names.next().is_none(),
        Err(error) => matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory),
    }
}

fn resolve(path: &Path) -> PathBuf {
    path.canonicalize().unwrap_or_else(|_| path.into())
}

fn has_backups(directory: &Path) -> bool {
    Directory::new(directory).names(EXTENSION).is_ok_and(|names| !names.is_empty())
}

impl Record {
    fn encode(&self) -> String {
        let Self { setting, directory, disk, has_backups } = self;
        format!("{setting}\n{}\n{}\n{has_backups}\n", directory.display(), disk.display())
    }

    fn decode(text: &str) -> Option<Self> {
        let lines: Vec<_> = text.lines().collect();
        let [setting, directory, disk, has_backups] = lines[..] else { return None };
        Some(Self {
            setting: setting.into(),
            directory: directory.into(),
            disk: disk.into(),
            has_backups: has_backups.parse().ok()?,
        })
    }
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use std::fs;

    use super::*;

    fn put_backup(directory: &Path) {
        fs::create_dir_all(directory).unwrap();
        fs::write(directory.join("1-00000000-0-0.backup"), "").unwrap();
    }

    #[test]
    fn emptied_directory_is_noticed_only_if_it_had_backups() {
        let home = tempfile::tempdir().unwrap();
        let target = home.path().join("backups");
        let location = Location::new(target.to_str().unwrap(), true, home.path()).unwrap();
        location.remember();
        assert_eq!((location.emptied(), location.concern()), (None, None));
        put_backup(&target);
        location.remember();
        assert_eq!(location.emptied(), None);
        fs::remove_dir_all(&target).unwrap();
        location.remember();
        assert_eq!(location.emptied().unwrap().next, EMPTY_ADVICE);
    }

    #[test]
    fn remembered_directory_is_created_only_where_it_was_used() {
        let home = tempfile::tempdir().unwrap();
        let (data_dir, target) = (DataDir::new(home.path()), home.path().join("backups"));
        data_dir.write(BACKUP_TARGET, target.to_str().unwrap().as_bytes()).unwrap();
        let location = Location::remembered(&data_dir).unwrap();
        let advice = || {
            location.remember();
            location.absence().map(|concern| concern.next)
        };
        assert_eq!(advice(), Some(UNKNOWN_ADVICE));
        fs::create_dir(&target).unwrap();
        assert_eq!(advice(), Some(UNKNOWN_ADVICE));
        put_backup(&target);
        assert_eq!(advice(), None);
        fs::remove_dir_all(&target).unwrap();
        assert_eq!(advice(), None);
    }

    #[test]
    fn unmounted_disk_is_reported_until_the_setting_changes() {
        let home = tempfile::tempdir().unwrap();
        let disk = home.path().canonicalize().unwrap().join("disk");
        let at = |name| Location::new(disk.join(name).to_str().unwrap(), true, home.path());
        let location = at("backups").unwrap();
        let Location { setting, directory, .. } = location.clone();
        let mounted = Record { setting, directory, disk: disk.clone(), has_backups: true };
        location.data_dir.write(FILE, mounted.encode().as_bytes()).unwrap();
        put_backup(&location.directory);
        location.remember();
        let reason = location.concern().unwrap().reason;
        assert!(reason.starts_with(&format!("no disk is mounted at {},", disk.display())));
        assert_eq!(at("other").unwrap().concern(), None);
    }

    #[test]
    #[cfg(unix)]
    fn relative_path_does_not_forget_backups_on_an_unmounted_disk() {
        let home = tempfile::tempdir().unwrap();
        let location = Location {
            directory: home.path().join("backups"),
            ..Location::new("backups", true, home.path()).unwrap()
        };
        let disk = home.path().join("disk");
        let directory = disk.join("backups");
        let record = Record { setting: "backups".into(), directory, disk, has_backups: true };
        location.data_dir.write(FILE, record.encode().as_bytes()).unwrap();
        location.remember();
        assert_eq!(location.concern().map(|concern| concern.next), Some(MOVED_ADVICE));
        assert_eq!(location.record().unwrap().directory, record.directory);
    }

    #[test]
    fn relative_path_is_a_concern_once_it_leads_elsewhere() {
        for is_stored in [false, true] {
            let home = tempfile::tempdir().unwrap();
            let started_in = |name: &str| Location {
                directory: home.path().join(name).join("backups"),
                ..Location::new("backups", is_stored, home.path()).unwrap()
            };
            let first = started_in("one");
            put_backup(&first.directory);
            first.remember();
            assert_eq!((first.concern(), first.remark().is_some()), (None, is_stored));
            let second = started_in("two");
            put_backup(&second.directory);
            second.remember();
            let Concern { reason, next } = second.concern().unwrap();
            assert!(reason.ends_with(&format!("are in {}", first.directory.display())), "{reason}");
            assert_eq!((next, second.remark()), (MOVED_ADVICE, None));
            assert_eq!(second.as_recorded().directory, first.directory);
        }
    }
}
