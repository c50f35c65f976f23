//! How much memory is left, as Linux tells it: on the machine, or in the control groups by which
//! systemd and containers limit a process (`Documentation/admin-guide/cgroup-v2.rst` and
//! `cgroup-v1/memory.rst` of the kernel).

use std::fs;
use std::path::Path;

/// Where a version of control groups keeps its figures.
struct Layout {
    directory: &'static str,
    limits: &'static [&'static str],
    /// The line of `memory.stat` with what cannot be freed. Cached files can, and fill any limit.
    used: &'static str,
}

const FIRST: Layout = Layout {
    directory: "sys/fs/cgroup/memory",
    limits: &["memory.limit_in_bytes"],
    used: "total_rss",
};
const SECOND: Layout =
    Layout { directory: "sys/fs/cgroup", limits: &["memory.max", "memory.high"], used: "anon" };

/// Bytes of memory that the process holds.
pub(crate) fn resident_bytes() -> Option<u64> {
    Some(figure(Path::new("/proc/self/status"), "VmRSS:")? * 1024)
}

/// Bytes of memory that are left on the system whose files are under `root`.
pub(crate) fn left_bytes(root: &Path) -> Option<u64> {
    let machine = figure(&root.join("proc/meminfo"), "MemAvailable:").map(|left| left * 1024);
    let groups = fs::read_to_string(root.join("proc/self/cgroup")).unwrap_or_default();
    groups.lines().filter_map(|line| left_in_group(root, line)).chain(machine).min()
}

/// What is left in the group that `line` names, and in those around it.
fn left_in_group(root: &Path, line: &str) -> Option<u64> {
    let (controllers, group) = line.split_once(':')?.1.split_once(":/")?;
    let layout = match controllers {
        "memory" => FIRST,
        "" => SECOND,
        _ => return None,
    };
    let left = |group| {
        let directory = root.join(layout.directory).join(group);
        let read = |name| fs::read_to_string(directory.join(name)).ok()?.trim().parse().ok();
        let limit: u64 = layout.limits.iter().filter_map(read).min()?;
        Some(limit.saturating_sub(figure(&directory.join("memory.stat"), layout.used)?))
    };
    Path::new(group).ancestors().filter_map(left).min()
}

/// The number after `name` in a file of such lines.
fn figure(path: &Path, name: &str) -> Option<u64> {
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
        // A container sees its own group at the top, whatever that is called.
        put(root, "proc/self/cgroup", "5:cpu,cpuacct:/docker/1\n4:memory:/docker/1\n");
        put(root, "sys/fs/cgroup/memory/memory.limit_in_bytes", "600\n");
        put(root, "sys/fs/cgroup/memory/memory.stat", "rss 1\ntotal_rss 400\n");
        assert_eq!(left_bytes(root), Some(200));
    }
}
