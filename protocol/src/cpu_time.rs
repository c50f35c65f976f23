//! CPU time for tests that print measurements; unaffected by other programs on the machine.

use core::time::Duration;

use rustix::time::{ClockId, clock_gettime};

/// The CPU time used by this process.
pub(crate) fn cpu_time() -> Duration {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    let nanoseconds = u32::try_from(time.tv_nsec).expect("less than a second");
    Duration::new(time.tv_sec.unsigned_abs(), nanoseconds)
}

/// The CPU time used by this thread.
pub(crate) fn thread_time() -> Duration {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    let nanoseconds = u32::try_from(time.tv_nsec).expect("less than a second");
    Duration::new(time.tv_sec.unsigned_abs(), nanoseconds)
}

/// Runs `work` repeatedly and returns the result and CPU time of the fastest run. The minimum is
/// the best estimate, because other load only adds time.
pub(crate) fn least<T>(times: u32, work: impl Fn() -> T) -> (T, Duration) {
    let once = || {
        let start = cpu_time();
        let result = work();
        (result, cpu_time() - start)
    };
    (1..times).fold(once(), |least, _| {
        let next = once();
        if next.1 < least.1 { next } else { least }
    })
}
