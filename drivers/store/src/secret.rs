//! Checks whether other users can read a secret file.
//!
//! Permission bits alone are not enough. systemd grants a service its credentials through an
//! access control list (ACL), whose mask appears as the group's permissions. The secrets of Docker
//! and Kubernetes are readable by the group or by everybody, but only inside the container, where
//! they cannot be changed. Those are mounts of their own, unlike the files of an ordinary host that
//! a sandbox makes read-only.

use std::fs::Metadata;
use std::path::Path;

/// Returns the permission bits of the file at `path` if users other than root and the current one
/// can read it. Owner-only files are not exposed, nor are the secrets of systemd
/// (`$CREDENTIALS_DIRECTORY`), Docker (`/run/secrets`) and Kubernetes.
#[cfg(unix)]
pub fn exposed(path: &Path, metadata: &Metadata) -> Option<u32> {
    use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
    let mode = metadata.permissions().mode() & 0o777;
    if mode & 0o077 == 0 || acl::admits_only_this_user(path, mode) {
        return None;
    }
    let Ok(path) = path.canonicalize() else { return Some(mode) };
    let groups = rustix::process::getgroups().unwrap_or_default();
    let mut groups = groups.into_iter().chain([rustix::process::getegid()]);
    let mounts = std::fs::read("/proc/self/mountinfo").ok();
    let file = SecretFile {
        path: &path,
        mode,
        is_owned_by_root: metadata.uid() == 0,
        has_own_group: groups.any(|group| group.as_raw() == metadata.gid()),
        is_read_only: is_mounted_read_only(&path),
        mounts: mounts.as_deref(),
    };
    let systemd = std::env::var_os("CREDENTIALS_DIRECTORY");
    let managed = systemd.iter().map(Path::new).chain([Path::new("/run/secrets")]);
    (!file.is_in(managed) && !file.is_from_kubernetes()).then_some(mode)
}

/// Always `None`: there are no permission bits. On Windows, logs a warning if all users can read
/// the file. That is not an error, because some drives have no access control.
#[cfg(not(unix))]
pub fn exposed(path: &Path, _metadata: &Metadata) -> Option<u32> {
    #[cfg(windows)]
    if crate::windows::is_shared(path) {
        tracing::warn!(
            path = %path.display(),
            "other users can read this secret; keep it in your user folder, or remove them under \
             Properties > Security"
        );
    }
    let _ = path;
    None
}

/// Returns the instruction that makes an [`exposed`] file private.
pub fn remedy(path: &Path) -> String {
    if is_mounted_read_only(path) {
        return "make it private where it is mounted from, or mount it in /run/secrets".into();
    }
    format!("run: chmod 600 {}", path.display())
}

fn is_mounted_read_only(path: &Path) -> bool {
    #[cfg(unix)]
    if let Ok(mount) = rustix::fs::statvfs(path) {
        return mount.f_flag.contains(rustix::fs::StatVfsMountFlags::RDONLY);
    }
    let _ = path;
    false
}

/// A file whose permission bits admit other users.
#[cfg(unix)]
#[derive(Clone, Copy)]
struct SecretFile<'a> {
    /// The canonical path.
    path: &'a Path,
    mode: u32,
    is_owned_by_root: bool,
    /// Whether this process is in the file's group.
    has_own_group: bool,
    /// Whether the file is on a read-only mount.
    is_read_only: bool,
    /// The content of `/proc/self/mountinfo`, if it is readable.
    mounts: Option<&'a [u8]>,
}

#[cfg(unix)]
impl SecretFile<'_> {
    /// Returns whether the file is in one of `directories`, and only root can change it. Compose
    /// mounts a file read-only, with the owner and mode that it has on the host.
    fn is_in<'a>(&self, mut directories: impl Iterator<Item = &'a Path>) -> bool {
        const OTHERS_WRITE: u32 = 0o022;
        let contains = |it: &Path| it.canonicalize().is_ok_and(|it| self.path.starts_with(it));
        let is_protected = self.is_owned_by_root && self.mode & OTHERS_WRITE == 0;
        let is_mounted = self.path.ancestors().take(2).any(|it| self.is_read_only_mount(it));
        (is_protected || is_mounted) && directories.any(contains)
    }

    /// Returns whether the file is in a Secret volume, which keeps its files in a directory called
    /// `..TIMESTAMP`, or is mounted from one for the pod's `fsGroup` alone.
    fn is_from_kubernetes(&self) -> bool {
        let is_data =
            |it: &&Path| it.file_name().is_some_and(|it| it.as_encoded_bytes().starts_with(b".."));
        let volume = self.path.ancestors().find(is_data).and_then(Path::parent);
        let is_in_volume = volume.is_some_and(|it| self.is_read_only_mount(it));
        let is_for_group =
            self.has_own_group && self.mode & 0o027 == 0 && self.is_read_only_mount(self.path);
        self.is_owned_by_root && (is_in_volume || is_for_group)
    }

    /// Returns whether the file is read-only and `at` is a mount point. Without a list of mounts,
    /// any path in a container counts as one.
    fn is_read_only_mount(&self, at: &Path) -> bool {
        let is_mount = match self.mounts {
            Some(mounts) => has_mount_point(mounts, at),
            None => ["/.dockerenv", "/run/.containerenv"].iter().any(|it| Path::new(it).exists()),
        };
        self.is_read_only && is_mount
    }
}

/// Returns whether `mountinfo` lists `at`. Mount points are its fifth field, with octal escapes.
#[cfg(unix)]
fn has_mount_point(mountinfo: &[u8], at: &Path) -> bool {
    let mut escaped = Vec::new();
    for &byte in at.as_os_str().as_encoded_bytes() {
        match byte {
            b' ' | b'\t' | b'\n' | b'\\' => escaped.extend(format!("\\{byte:03o}").into_bytes()),
            _ => escaped.push(byte),
        }
    }
    let mut lines = mountinfo.split(|byte| *byte == b'\n');
    lines.any(|line| line.split(|byte| *byte == b' ').nth(4) == Some(escaped.as_slice()))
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
            return crate::skip::left_out("a file system with ACLs");
        }
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o440);
        assert_eq!(exposed(), None);
    }

    fn world_readable(path: &Path) -> SecretFile<'_> {
        let (is_owned_by_root, has_own_group, is_read_only) = (true, false, false);
        let mounts = Some(&b"1 0 8:1 / / ro\n2 1 8:1 /etc /etc ro\n"[..]);
        SecretFile { path, mode: 0o444, is_owned_by_root, has_own_group, is_read_only, mounts }
    }

    fn mount(at: &Path) -> Vec<u8> {
        format!("3 1 0:9 / {} ro\n", at.display().to_string().replace(' ', "\\040")).into_bytes()
    }

    #[test]
    fn protected_file_in_a_managed_directory_is_not_exposed() {
        let directory = tempfile::tempdir().unwrap();
        let managed = directory.path().canonicalize().unwrap();
        let (inside, outside) = (managed.join("passphrase"), managed.with_file_name("passphrase"));
        let trusts = |file: SecretFile<'_>| file.is_in([&*managed].into_iter());
        let swarm = world_readable(&inside);
        assert!(trusts(swarm));
        assert!(!trusts(SecretFile { is_owned_by_root: false, ..swarm }));
        assert!(!trusts(SecretFile { mode: 0o464, ..swarm }));
        let compose =
            SecretFile { mode: 0o664, is_owned_by_root: false, is_read_only: true, ..swarm };
        assert!(!trusts(compose), "an ordinary host's file, made read-only by a sandbox");
        let mounts = [mount(&inside), mount(&managed)];
        assert!(trusts(SecretFile { mounts: Some(&mounts[0]), ..compose }));
        let compose = SecretFile { mounts: Some(&mounts[1]), ..compose };
        assert!(trusts(compose));
        assert!(!trusts(SecretFile { path: &outside, ..compose }));
    }

    #[test]
    fn kubernetes_secret_is_not_exposed_but_other_read_only_files_are() {
        let volume = world_readable(Path::new("/etc/my key/..2026_01_01_00_00_00.1/passphrase"));
        assert!(!volume.is_from_kubernetes());
        let volume = SecretFile { is_read_only: true, ..volume };
        assert!(!volume.is_from_kubernetes());
        let mounts = ["/etc/my key", "/etc/passphrase"].map(|it| mount(Path::new(it)));
        let sandbox = volume.mounts;
        let volume = SecretFile { mounts: Some(&mounts[0]), ..volume };
        assert!(volume.is_from_kubernetes());
        assert!(!SecretFile { is_owned_by_root: false, ..volume }.is_from_kubernetes());
        let plain =
            SecretFile { path: Path::new("/etc/passphrase"), has_own_group: true, ..volume };
        assert!(!plain.is_from_kubernetes());
        assert!(!SecretFile { mode: 0o640, mounts: sandbox, ..plain }.is_from_kubernetes());
        let sub_path = SecretFile { mode: 0o440, mounts: Some(&mounts[1]), ..plain };
        assert!(sub_path.is_from_kubernetes());
        assert!(!SecretFile { has_own_group: false, ..sub_path }.is_from_kubernetes());
    }
}
