//! File operations whose rules differ on Windows.
//!
//! An open file cannot be replaced, and a directory with an open file cannot be renamed, so callers
//! close their files first. Virus scanners and indexers also open new files for a moment, so
//! operations that they can block are retried.

use std::fs::{self, File};
use std::io;
use std::os::windows::fs::OpenOptionsExt as _;
use std::path::Path;
use std::sync::Once;
use std::thread;
use std::time::Duration;

use windows_permissions::constants::{SeObjectType, SecurityInformation};
use windows_permissions::utilities::current_process_sid;
use windows_permissions::wrappers::{
    ConvertSecurityDescriptorToStringSecurityDescriptor, GetNamedSecurityInfo, SetNamedSecurityInfo,
};
use windows_permissions::{LocalBox, SecurityDescriptor};
use winsafe::co::ERROR;

const RETRIES: u32 = 100;
const RETRY_INTERVAL: Duration = Duration::from_millis(20);

const FILE_ADD_FILE: u32 = 0x2;
const FILE_ADD_SUBDIRECTORY: u32 = 0x4;
const FILE_SHARE_READ: u32 = 0x1;
const FILE_SHARE_WRITE: u32 = 0x2;
/// Required to open a directory.
const FILE_FLAG_BACKUP_SEMANTICS: u32 = 0x0200_0000;

/// The share mode that keeps an open file from being renamed or deleted.
pub(crate) const NO_DELETE: u32 = FILE_SHARE_READ | FILE_SHARE_WRITE;

/// Parts of a security descriptor's text (SDDL) that open a file to all users: an entry for
/// Everyone, Interactive, Authenticated Users or Users, or no list at all, as on FAT.
const ALL_USERS: [&str; 5] = [";WD)", ";IU)", ";AU)", ";BU)", "NO_ACCESS_CONTROL"];

/// Renames a file or directory. A file is synced again, because not every file system can sync the
/// directory.
pub(crate) fn rename(from: &Path, to: &Path) -> io::Result<()> {
    retry(|| fs::rename(from, to))?;
    match to.is_file().then(|| retry(|| File::options().write(true).open(to))) {
        Some(Ok(file)) => file.sync_all(),
        // A read-only file, or one that another program has taken.
        Some(Err(error)) if is_in_use(&error) => Ok(()),
        Some(Err(error)) => Err(error),
        None => Ok(()),
    }
}

/// Repeats `operation` for about two seconds while another program blocks it.
pub(crate) fn retry<T>(mut operation: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    for _ in 0..RETRIES {
        match operation() {
            Err(error) if is_in_use(&error) => thread::sleep(RETRY_INTERVAL),
            result => return result,
        }
    }
    operation()
}

/// Returns whether an open handle can cause `error`. Renames report it as a denied access.
pub(crate) fn is_in_use(error: &io::Error) -> bool {
    is_any(error, &[ERROR::ACCESS_DENIED, ERROR::SHARING_VIOLATION, ERROR::LOCK_VIOLATION])
}

fn is_any(error: &io::Error, codes: &[ERROR]) -> bool {
    codes.iter().any(|code| error.raw_os_error() == Some(code.raw().cast_signed()))
}

/// Syncs the entries of `directory`, if this user and the file system can.
pub(crate) fn sync_directory(directory: &Path) -> io::Result<()> {
    let unsupported = [
        ERROR::INVALID_FUNCTION,
        ERROR::INVALID_HANDLE,
        ERROR::INVALID_PARAMETER,
        ERROR::NOT_SUPPORTED,
    ];
    // `FlushFileBuffers` needs a handle with write access.
    match open_for_writing(directory).and_then(|directory| directory.sync_all()) {
        Err(error) if is_in_use(&error) || is_any(&error, &unsupported) => Ok(()),
        synced => synced,
    }
}

/// Opens `directory` with the right to add files, or else subdirectories, as in `C:\`.
pub(crate) fn open_for_writing(directory: &Path) -> io::Result<File> {
    let open = |access| {
        File::options().access_mode(access).custom_flags(FILE_FLAG_BACKUP_SEMANTICS).open(directory)
    };
    open(FILE_ADD_FILE).or_else(|_| open(FILE_ADD_SUBDIRECTORY))
}

pub(crate) fn free_bytes(directory: &Path) -> Option<u64> {
    // A network path needs the trailing separator.
    let directory = std::path::absolute(directory).ok()?.join("");
    let mut free = 0;
    winsafe::GetDiskFreeSpaceEx(Some(directory.to_str()?), Some(&mut free), None, None).ok()?;
    Some(free)
}

/// Restricts a new file or directory to this user, the system and the administrators, if it has
/// inherited access for all users. In a user's profile it has not.
pub(crate) fn make_private(path: &Path) {
    static WARNING: Once = Once::new();
    if !is_shared(path) {
        return;
    }
    if let Err(error) = restrict(path) {
        WARNING.call_once(|| {
            tracing::warn!(
                path = %path.display(), %error,
                "other users of this computer can read this; use a folder on an NTFS drive"
            );
        });
    }
}

fn restrict(path: &Path) -> io::Result<()> {
    let inherited = if path.is_dir() { "OICI" } else { "" };
    let entries = [&current_process_sid()?.to_string(), "SY", "BA"]
        .map(|trustee| format!("(A;{inherited};FA;;;{trustee})"));
    let descriptor: LocalBox<SecurityDescriptor> = format!("D:P{}", entries.concat()).parse()?;
    let parts = SecurityInformation::Dacl | SecurityInformation::ProtectedDacl;
    let list = descriptor.dacl();
    SetNamedSecurityInfo(path, SeObjectType::SE_FILE_OBJECT, parts, None, None, list, None)
}

/// Returns whether the access control list of `path` admits all users.
pub(crate) fn is_shared(path: &Path) -> bool {
    let part = SecurityInformation::Dacl;
    // As text, because `SecurityDescriptor::dacl` panics if the list is null.
    let text = GetNamedSecurityInfo(path, SeObjectType::SE_FILE_OBJECT, part)
        .and_then(|found| ConvertSecurityDescriptorToStringSecurityDescriptor(&found, part));
    let Ok(text) = text else { return false };
    let text = text.to_string_lossy();
    let mut granting = text.split('(').filter(|entry| !entry.starts_with("D;"));
    granting.any(|entry| ALL_USERS.iter().any(|users| entry.ends_with(users)))
}
