//! Available memory on Linux: of the machine, and of the cgroups through which systemd and
//! containers limit a process (see `Documentation/admin-guide/cgroup-v2.rst` and
//! `cgroup-v1/memory.rst` in the kernel). Windows reports only that of the machine.

#![cfg_attr(all(windows, not(test)), expect(dead_code, reason = "Windows has no cgroups"))]

use std::fs;
use std::path::Path;

struct Layout {
    directory: &'static str,
    limits: &'static [&'static str],
    /// The `memory.stat` key for unreclaimable memory. The page cache is excluded, because it is
    /// reclaimable and fills any limit.
    used: &'static str,
}

const CGROUP_V1: Layout = Layout {
    directory: "sys/fs/cgroup/memory",
    limits: &["memory.limit_in_bytes"],
    used: "total_rss",
};
const CGROUP_V2: Layout =
    Layout { directory: "sys/fs/cgroup", limits: &["memory.max", "memory.high"], used: "anon" };

/// Returns the resident memory of the process in bytes.
pub(crate) fn resident_bytes() -> Option<u64> {
    #[cfg(windows)]
    return super::windows::resident_bytes(std::process::id());
    #[cfg(not(windows))]
    Some(read_value(Path::new("/proc/self/status"), "VmRSS:")? * 1024)
}

/// Returns the available memory in bytes.
pub(crate) fn available_bytes() -> Option<u64> {
    #[cfg(windows)]
    return super::windows::available_bytes();
    #[cfg(not(windows))]
    left_bytes(Path::new("/"))
}

/// Returns the available memory in bytes, reading `proc` and `sys` under `root`.
fn left_bytes(root: &Path) -> Option<u64> {
    let machine = read_value(&root.join("proc/meminfo"), "MemAvailable:").map(|left| left * 1024);
    let groups = fs::read_to_string(root.join("proc/self/cgroup")).unwrap_or_default();
    groups.lines().filter_map(|line| left_in_group(root, line)).chain(machine).min()
}

/// Returns the minimum available memory of the cgroup in `line` and its ancestors.
fn left_in_group(root: &Path, line: &str) -> Option<u64> {
    let (controllers, group) = line.split_once(':')?.1.split_once(":/")?;
    let layout = match controllers {
        "memory" => CGROUP_V1,
        "" => CGROUP_V2,
        _ => return None,
    };
    let left = |group| {
        let directory = root.join(layout.directory).join(group);
        let read = |name| fs::read_to_string(directory.join(name)).ok()?.trim().parse().ok();
        let limit: u64 = layout.limits.iter().filter_map(read).min()?;
        Some(limit.saturating_sub(read_value(&directory.join("memory.stat"), layout.used)?))
    };
    Path::new(group).ancestors().filter_map(left).min()
}

/// Returns the number after the key `name` in a key-value file.
fn read_value(path: &Path, name: &str) -> Option<u64> {
    let text = fs::read_to_string(path).ok()?;
    let mut words = text.split_whitespace().skip_while(|word| *word != name);
    words.nth(1)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn put(root: &Path, path: &str, text: &str) {
        let path = root.join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    #[test]
    fn the_tightest_limit_counts_and_cached_files_do_not() {
        let root = tempfile::tempdir().unwrap();
        let root = root.path();
        assert_eq!(left_bytes(root), None);
        put(root, "proc/meminfo", "MemFree:  1 kB\nMemAvailable:   1000 kB\n");
        put(root, "proc/self/cgroup", "0::/system.slice/a.service\n");
        put(root, "sys/fs/cgroup/system.slice/a.service/memory.max", "max\n");
        put(root, "sys/fs/cgroup/system.slice/a.service/memory.stat", "anon 100\nfile 800\n");
        assert_eq!(left_bytes(root), Some(1_024_000));
        put(root, "sys/fs/cgroup/system.slice/a.service/memory.high", "900\n");
        assert_eq!(left_bytes(root), Some(800));
        put(root, "sys/fs/cgroup/system.slice/memory.max", "5000\n");
        put(root, "sys/fs/cgroup/system.slice/memory.stat", "anon_thp 7\nanon 4700\n");
        assert_eq!(left_bytes(root), Some(300));
        // A container sees its own cgroup at the root, regardless of its name.
        put(root, "proc/self/cgroup", "5:cpu,cpuacct:/docker/1\n4:memory:/docker/1\n");
        put(root, "sys/fs/cgroup/memory/memory.limit_in_bytes", "600\n");
        put(root, "sys/fs/cgroup/memory/memory.stat", "rss 1\ntotal_rss 400\n");
        assert_eq!(left_bytes(root), Some(200));
    }
}
