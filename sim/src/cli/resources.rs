//! The CPU time and memory that this process has used.

use serde::Serialize;

#[cfg(windows)]
use super::windows::{cpu_us, peak_memory_bytes};

/// The note beside the times of a debug build.
pub(super) const DEBUG_BUILD: &str =
    "debug build: for real speed, use `cargo run --release -p bitcraps-sim -- …`";

pub(super) fn is_debug_build() -> bool {
    env!("BUILD_PROFILE") == "debug"
}

/// Resource usage. A value is `None` where the operating system does not report it.
#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct Resources {
    /// User and system time, in microseconds.
    pub(super) cpu_us: Option<u64>,
    /// Largest resident set size.
    pub(super) peak_memory_bytes: Option<u64>,
    /// Whether these figures come from a debug build.
    pub(super) debug_build: bool,
}

impl Resources {
    pub(super) fn used() -> Self {
        Self {
            cpu_us: cpu_us(),
            peak_memory_bytes: peak_memory_bytes(),
            debug_build: is_debug_build(),
        }
    }
}

#[cfg(any(target_os = "linux", target_os = "macos"))]
fn cpu_us() -> Option<u64> {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::ProcessCPUTime);
    u64::try_from(time.tv_sec * 1_000_000 + time.tv_nsec / 1_000).ok()
}

#[cfg(not(any(target_os = "linux", target_os = "macos", windows)))]
fn cpu_us() -> Option<u64> {
    None
}

#[cfg(not(windows))]
fn peak_memory_bytes() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
    Some(line.strip_suffix("kB")?.trim().parse::<u64>().ok()? * 1_024)
}
