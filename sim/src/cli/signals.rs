//! Ends the program on SIGINT and SIGTERM, after a report if the command has one.
//!
//! Most commands need no handler. But Linux drops these signals for the first process of a
//! container unless it has one.

use std::ffi::c_int;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use std::{io, process, thread};

use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::{flag, low_level};

const SIGNALS: [c_int; 2] = [SIGINT, SIGTERM];

/// `signal_hook` has no blocking wait on Windows.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The time that a report may take, for example on a full pipe. `docker stop` waits ten seconds.
const REPORT_TIMEOUT: Duration = Duration::from_secs(8);

/// Whether the handler of the first process exits at once. It is set only in that process.
static EXITS_AT_ONCE: OnceLock<Arc<AtomicBool>> = OnceLock::new();

/// Makes the signals end the program if it is the first process of a container.
pub(super) fn handle_as_first_process() -> io::Result<()> {
    if process::id() != 1 {
        return Ok(());
    }
    let exits = EXITS_AT_ONCE.get_or_init(|| Arc::new(AtomicBool::new(true)));
    for signal in SIGNALS {
        flag::register_conditional_shutdown(signal, exit_code(signal), Arc::clone(exits))?;
    }
    Ok(())
}

/// Calls `report` with the name of a signal when one arrives, on another thread, and then ends the
/// program. Further signals do not cut the report short: `timeout` sends each one twice.
pub(super) fn on_stop(report: impl FnOnce(&str) + Send + 'static) -> io::Result<()> {
    let received = Arc::new(AtomicUsize::new(0));
    for signal in SIGNALS {
        flag::register_usize(signal, Arc::clone(&received), signal as usize)?;
    }
    if let Some(exits) = EXITS_AT_ONCE.get() {
        exits.store(false, Ordering::SeqCst);
    }
    thread::Builder::new().name("signals".into()).spawn(move || {
        while received.load(Ordering::SeqCst) == 0 {
            thread::sleep(POLL_INTERVAL);
        }
        let signal = received.load(Ordering::SeqCst) as c_int;
        let name = low_level::signal_name(signal).unwrap_or("a signal");
        // Without the thread, the program still ends after the report.
        let _ = thread::Builder::new().spawn(move || {
            thread::sleep(REPORT_TIMEOUT);
            terminate(signal);
        });
        report(name);
        terminate(signal);
    })?;
    Ok(())
}

/// Ends the program as if it had no handler, so that a shell also stops its script after Ctrl-C.
fn terminate(signal: c_int) {
    if cfg!(unix) && process::id() != 1 {
        let _ = low_level::emulate_default_handler(signal);
    }
    low_level::exit(exit_code(signal));
}

/// Returns the status that shells report for a process that a signal has ended.
const fn exit_code(signal: c_int) -> c_int {
    128 + signal
}
