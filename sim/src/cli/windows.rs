//! Windows support of the command.

use winsafe::{HPROCESS, HSTD, co};

/// Returns the user and system time of this process, in microseconds.
pub(super) fn cpu_us() -> Option<u64> {
    let (_, _, system, user) = HPROCESS::GetCurrentProcess().GetProcessTimes().ok()?;
    // The unit is 100 ns.
    Some((u64::from(system) + u64::from(user)) / 10)
}

pub(super) fn peak_memory_bytes() -> Option<u64> {
    Some(HPROCESS::GetCurrentProcess().GetProcessMemoryInfo().ok()?.PeakWorkingSetSize as u64)
}

/// Makes the console of standard error interpret escape sequences. Returns whether it does.
pub(super) fn enable_escape_sequences() -> bool {
    // The handle is not this function's to close.
    let Ok(console) = HSTD::GetStdHandle(co::STD_HANDLE::ERROR).map(|mut guard| guard.leak())
    else {
        return false;
    };
    let wanted = co::CONSOLE::ENABLE_VIRTUAL_TERMINAL_PROCESSING;
    console.GetConsoleMode().and_then(|mode| console.SetConsoleMode(mode | wanted)).is_ok()
}

/// Returns a path as one argument for PowerShell.
pub(super) fn quote(path: &str) -> String {
    if path.chars().all(|symbol| symbol.is_alphanumeric() || r"\/:._-".contains(symbol)) {
        return path.into();
    }
    // PowerShell treats the typographic single quotes like the ASCII one.
    let doubled = ["'", "\u{2018}", "\u{2019}", "\u{201a}", "\u{201b}"]
        .iter()
        .fold(path.to_owned(), |text, quote| text.replace(quote, &quote.repeat(2)));
    format!("'{doubled}'")
}
