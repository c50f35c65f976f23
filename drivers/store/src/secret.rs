//! Whether a file with a secret can be read by others.
//!
//! Permission bits alone do not say so. systemd gives a service its credentials by an access control
//! list, whose mask shows up as the permissions of the group. Docker's secrets are readable by
//! everybody in the container, and only there.

use std::fs::Metadata;
use std::path::Path;

/// The permission bits of the file at `path`, if users other than root and this one can read it.
/// Files that only its owner can read are not exposed, and neither are those that systemd
/// (`$CREDENTIALS_DIRECTORY`) or Docker (`/run/secrets`) manages.
#[cfg(unix)]
pub fn exposed(path: &Path, metadata: &Metadata) -> Option<u32> {
    use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
    let mode = metadata.permissions().mode() & 0o777;
    if mode & 0o077 == 0 || list::admits_only_this_user(path, mode) {
        return None;
    }
    let systemd = std::env::var_os("CREDENTIALS_DIRECTORY");
    let managed = systemd.iter().map(Path::new).chain([Path::new("/run/secrets")]);
    let is_managed = is_managed(path, metadata.uid(), mode, managed);
    (!is_managed).then_some(mode)
}

/// Always `None`: there are no permission bits.
#[cfg(not(unix))]
pub fn exposed(_path: &Path, _metadata: &Metadata) -> Option<u32> {
    None
}

/// Whether the file is in one of these directories, and nobody but root can have put it there.
#[cfg(unix)]
fn is_managed<'a>(
    path: &Path,
    owner: u32,
    mode: u32,
    mut directories: impl Iterator<Item = &'a Path>,
) -> bool {
    const ROOT: u32 = 0;
    const OTHERS_WRITE: u32 = 0o022;
    let Ok(path) = path.canonicalize() else { return false };
    let holds = |directory: &Path| directory.canonicalize().is_ok_and(|it| path.starts_with(it));
    owner == ROOT && mode & OTHERS_WRITE == 0 && directories.any(holds)
}

/// Access control lists as Linux stores them (`linux/posix_acl_xattr.h`): a version, then entries of
/// tag, permissions and user or group.
#[cfg(target_os = "linux")]
mod list {
    use std::path::Path;

    const NAME: &str = "system.posix_acl_access";
    const VERSION: u32 = 2;
    const USER: u16 = 0x02;
    const GROUP_OWNER: u16 = 0x04;
    const GROUP: u16 = 0x08;
    const OTHER: u16 = 0x20;
    /// More than any list that names a user or two.
    const BYTES: usize = 1024;

    /// Whether the file has a list, and by it nobody but its owner, root and this user any right.
    pub(super) fn admits_only_this_user(path: &Path, mode: u32) -> bool {
        let mut list = [0; BYTES];
        let length = rustix::fs::getxattr(path, NAME, &mut list);
        let list = length.ok().and_then(|length| list.get(..length));
        let me = rustix::process::geteuid().as_raw();
        mode & 0o007 == 0 && list.is_some_and(|list| admits_only(list, me))
    }

    /// Whether the list gives no right to a group, to others or to users but `me` and root. What its
    /// mask takes away again counts as given.
    pub(super) fn admits_only(list: &[u8], me: u32) -> bool {
        let Some((version, entries)) = list.split_first_chunk() else { return false };
        let (entries, rest) = entries.as_chunks::<8>();
        let admits_others = |entry: &[u8; 8]| {
            let [tag, tag_high, rights, rights_high, id @ ..] = *entry;
            let (tag, id) = (u16::from_le_bytes([tag, tag_high]), u32::from_le_bytes(id));
            let is_other = match tag {
                USER => id != me && id != 0,
                GROUP_OWNER | GROUP | OTHER => true,
                // The owner, and the mask.
                _ => false,
            };
            is_other && (rights, rights_high) != (0, 0)
        };
        let is_known = u32::from_le_bytes(*version) == VERSION && rest.is_empty();
        is_known && !entries.is_empty() && !entries.iter().any(admits_others)
    }
}

#[cfg(all(unix, not(target_os = "linux")))]
mod list {
    /// Elsewhere the permission bits do not show what a list gives.
    pub(super) fn admits_only_this_user(_path: &std::path::Path, _mode: u32) -> bool {
        false
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::fs;
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    const ME: u32 = 1000;

    /// A list of entries: tag, rights, user or group.
    fn list(entries: &[(u16, u16, u32)]) -> Vec<u8> {
        let mut bytes = 2_u32.to_le_bytes().to_vec();
        for (tag, rights, id) in entries {
            bytes.extend([tag.to_le_bytes(), rights.to_le_bytes()].concat());
            bytes.extend(id.to_le_bytes());
        }
        bytes
    }

    /// The list that systemd sets: its owner and one user may read, the group and others may not.
    fn credential(user: u32) -> Vec<u8> {
        let nobody = u32::MAX;
        list(&[(1, 4, nobody), (2, 4, user), (4, 0, nobody), (16, 4, nobody), (32, 0, nobody)])
    }

    #[test]
    fn a_list_that_admits_only_this_user_exposes_nothing() {
        assert!(list::admits_only(&credential(ME), ME));
        assert!(!list::admits_only(&credential(ME + 1), ME));
        for open in [(4, 4, u32::MAX), (8, 4, 7), (32, 4, u32::MAX)] {
            let open = [credential(ME), list(&[open])[4..].to_vec()].concat();
            assert!(!list::admits_only(&open, ME));
        }
        for length in 0..credential(ME).len() {
            let is_whole = length > 4 && length % 8 == 4;
            assert_eq!(list::admits_only(&credential(ME)[..length], ME), is_whole, "{length}");
        }
    }

    #[test]
    fn a_file_with_such_a_list_is_not_exposed_and_one_of_the_group_is() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("passphrase");
        fs::write(&path, "secret").unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o440)).unwrap();
        let exposed = || exposed(&path, &fs::metadata(&path).unwrap());
        assert_eq!(exposed(), Some(0o440));
        let me = rustix::process::geteuid().as_raw();
        let (name, flags) = ("system.posix_acl_access", rustix::fs::XattrFlags::empty());
        if rustix::fs::setxattr(&path, name, &credential(me), flags).is_err() {
            // Not every file system has such lists.
            return;
        }
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o440);
        assert_eq!(exposed(), None);
    }

    #[test]
    fn what_root_put_into_a_managed_directory_is_not_exposed() {
        let directory = tempfile::tempdir().unwrap();
        let (managed, other) = (directory.path().join("secrets"), directory.path().join("other"));
        fs::create_dir_all(&managed).unwrap();
        fs::create_dir_all(&other).unwrap();
        for place in [&managed, &other] {
            fs::write(place.join("passphrase"), "secret").unwrap();
        }
        let trusts = |path: &Path, owner, mode| {
            is_managed(&path.join("passphrase"), owner, mode, [&*managed].into_iter())
        };
        assert!(trusts(&managed, 0, 0o444));
        assert!(!trusts(&managed, ME, 0o444));
        assert!(!trusts(&managed, 0, 0o464));
        assert!(!trusts(&managed.join("../other"), 0, 0o444));
    }
}
