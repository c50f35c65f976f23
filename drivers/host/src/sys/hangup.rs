//! Decides whether SIGHUP, which a closing terminal sends, is a request to stop.

use std::process::{Command, Stdio};
use std::sync::LazyLock;

/// Returns whether SIGHUP would kill this process, which should then handle it and stop cleanly.
/// Under `nohup` it would not, nor as the first process of a container. The first call must precede
/// the installation of a handler.
pub fn is_fatal() -> bool {
    static IS_FATAL: LazyLock<bool> = LazyLock::new(|| {
        !rustix::process::getpid().is_init()
            && is_ignored_by_procfs().or_else(is_ignored_by_child) == Some(false)
    });
    *IS_FATAL
}

fn is_ignored_by_procfs() -> Option<bool> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"))?;
    // SIGHUP is the lowest bit.
    Some(mask.trim().chars().next_back()?.to_digit(16)? & 1 == 1)
}

/// A child inherits an ignored signal. Asking `sigaction` instead would need unsafe code.
fn is_ignored_by_child() -> Option<bool> {
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", "kill -s HUP $$"]).env_clear();
    shell.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    Some(shell.status().ok()?.success())
}

#[cfg(test)]
mod tests {
    use super::*;

    const IN_CHILD: &str = "BITCRAPS_TEST_IGNORES_HANGUP";

    #[test]
    fn both_methods_recognize_an_ignored_signal() {
        let is_ignored = is_ignored_by_child().unwrap();
        assert!(is_ignored_by_procfs().is_none_or(|found| found == is_ignored));
        if std::env::var_os(IN_CHILD).is_some() {
            return assert!(is_ignored);
        }
        let mut again = Command::new("/bin/sh");
        again.args(["-c", "trap '' HUP; exec \"$0\" --exact \"$1\""]).env(IN_CHILD, "1");
        again.arg(std::env::current_exe().unwrap()).arg(std::thread::current().name().unwrap());
        let output = String::from_utf8(again.output().unwrap().stdout).unwrap();
        assert!(output.contains("ok. 1 passed"), "{output}");
    }
}
