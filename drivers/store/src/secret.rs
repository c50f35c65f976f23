//! Checks whether other users can read a secret file.
//!
//! Permission bits alone are not enough. systemd grants a service its credentials through an
//! access control list (ACL), whose mask appears as the group's permissions. Docker secrets are
//! world-readable, but only inside the container.

use std::fs::Metadata;
use std::path::Path;

/// Returns the permission bits of the file at `path` if users other than root and the current one
/// can read it. Owner-only files are not exposed, nor are files managed by systemd
/// (`$CREDENTIALS_DIRECTORY`) or Docker (`/run/secrets`).
#[cfg(unix)]
pub fn exposed(path: &Path, metadata: &Metadata) -> Option<u32> {
    use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
    let mode = metadata.permissions().mode() & 0o777;
    if mode & 0o077 == 0 || acl::admits_only_this_user(path, mode) {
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

/// Returns whether the file is in one of `directories`, and owned and writable only by root.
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
    let contains = |directory: &Path| directory.canonicalize().is_ok_and(|it| path.starts_with(it));
    owner == ROOT && mode & OTHERS_WRITE == 0 && directories.any(contains)
}

/// Linux ACLs (`linux/posix_acl_xattr.h`): a version, then entries of tag, permissions and id.
#[cfg(target_os = "linux")]
mod acl {
    use std::path::Path;

    const NAME: &str = "system.posix_acl_access";
    const VERSION: u32 = 2;
    const USER: u16 = 0x02;
    const GROUP_OWNER: u16 = 0x04;
    const GROUP: u16 = 0x08;
    const OTHER: u16 = 0x20;
    /// Large enough for any ACL that names a few users.
    const BYTES: usize = 1024;

    /// Returns whether the file has an ACL that admits only its owner, root and the current user.
    pub(super) fn admits_only_this_user(path: &Path, mode: u32) -> bool {
        let mut list = [0; BYTES];
        let length = rustix::fs::getxattr(path, NAME, &mut list);
        let list = length.ok().and_then(|length| list.get(..length));
        let me = rustix::process::geteuid().as_raw();
        mode & 0o007 == 0 && list.is_some_and(|list| admits_only(list, me))
    }

    /// Returns whether the ACL grants nothing to groups, others or users except `me` and root. The
    /// mask is ignored.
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
mod acl {
    /// On other systems the permission bits do not reflect ACLs.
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

    /// Encodes an ACL from entries of tag, permissions and user or group id.
    fn list(entries: &[(u16, u16, u32)]) -> Vec<u8> {
        let mut bytes = 2_u32.to_le_bytes().to_vec();
        for (tag, rights, id) in entries {
            bytes.extend([tag.to_le_bytes(), rights.to_le_bytes()].concat());
            bytes.extend(id.to_le_bytes());
        }
        bytes
    }

    /// The ACL that systemd sets: only the owner and one user may read.
    fn credential(user: u32) -> Vec<u8> {
        let nobody = u32::MAX;
        list(&[(1, 4, nobody), (2, 4, user), (4, 0, nobody), (16, 4, nobody), (32, 0, nobody)])
    }

    #[test]
    fn acl_for_only_this_user_is_private() {
        assert!(acl::admits_only(&credential(ME), ME));
        assert!(!acl::admits_only(&credential(ME + 1), ME));
        for open in [(4, 4, u32::MAX), (8, 4, 7), (32, 4, u32::MAX)] {
            let open = [credential(ME), list(&[open])[4..].to_vec()].concat();
            assert!(!acl::admits_only(&open, ME));
        }
        for length in 0..credential(ME).len() {
            let is_whole = length > 4 && length % 8 == 4;
            assert_eq!(acl::admits_only(&credential(ME)[..length], ME), is_whole, "{length}");
        }
    }

    #[test]
    fn group_readable_file_is_exposed_unless_its_acl_is_private() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("passphrase");
        fs::write(&path, "secret").unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o440)).unwrap();
        let exposed = || exposed(&path, &fs::metadata(&path).unwrap());
        assert_eq!(exposed(), Some(0o440));
        let me = rustix::process::geteuid().as_raw();
        let (name, flags) = ("system.posix_acl_access", rustix::fs::XattrFlags::empty());
        if rustix::fs::setxattr(&path, name, &credential(me), flags).is_err() {
            // Not every file system supports ACLs.
            return;
        }
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o440);
        assert_eq!(exposed(), None);
    }

    #[test]
    fn root_owned_file_in_a_managed_directory_is_not_exposed() {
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
