//! Standard input that does not suspend a background job.

use std::io::{self, IsTerminal as _, Read};
use std::thread;
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::process::getpgrp;
use rustix::termios::tcgetpgrp;

/// The interval at which a background job checks whether it is in the foreground again.
const FOREGROUND_INTERVAL: Duration = Duration::from_millis(200);

/// Standard input. A process that reads its terminal as a background job is suspended, even if the
/// read began before Ctrl-Z and `bg`. So this waits in `poll`, and reads only in the foreground.
pub(crate) struct Input;

impl Read for Input {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let stdin = io::stdin();
        let has_input = |timeout| poll(&mut [PollFd::new(&stdin, PollFlags::IN)], timeout);
        while stdin.is_terminal() {
            has_input(None)?;
            // This fails for a terminal other than the controlling one, which has no job control.
            if tcgetpgrp(&stdin).is_ok_and(|group| group != getpgrp()) {
                thread::sleep(FOREGROUND_INTERVAL);
            } else if has_input(Some(&Timespec { tv_sec: 0, tv_nsec: 0 }))? > 0 {
                // The first input may have been the shell's `fg`.
                break;
            }
        }
        Ok(rustix::io::read(&stdin, buffer)?)
    }
}
