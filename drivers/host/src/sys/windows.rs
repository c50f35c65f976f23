//! Facilities that only Windows needs: memory counters and a larger main stack.

use std::{panic, thread};

use winsafe::{HPROCESS, co};

/// The stack size of a main thread on Linux and macOS. On Windows it is 1 MiB.
const MAIN_STACK_BYTES: usize = 8 * 1024 * 1024;

/// Runs `main` on a thread with as large a stack as it has on other systems.
///
/// # Panics
///
/// If the thread cannot be created, or if `main` panics.
pub fn with_main_stack<T: Send + 'static>(main: fn() -> T) -> T {
    let thread = thread::Builder::new().name("main".into()).stack_size(MAIN_STACK_BYTES);
    let thread = thread.spawn(main).expect("a new process can create a thread");
    thread.join().unwrap_or_else(|payload| panic::resume_unwind(payload))
}

/// Returns the working set of a process in bytes.
pub fn resident_bytes(process: u32) -> Option<u64> {
    let access = co::PROCESS::QUERY_LIMITED_INFORMATION | co::PROCESS::VM_READ;
    let process = HPROCESS::OpenProcess(access, false, process).ok()?;
    Some(process.GetProcessMemoryInfo().ok()?.WorkingSetSize as u64)
}

/// Returns the machine's available physical memory in bytes.
pub(crate) fn available_bytes() -> Option<u64> {
    Some(winsafe::GlobalMemoryStatusEx().ok()?.ullAvailPhys)
}

/// Returns the number of open handles of this process.
pub(crate) fn open_handles() -> Option<u64> {
    HPROCESS::GetCurrentProcess().GetProcessHandleCount().ok().map(u64::from)
}
