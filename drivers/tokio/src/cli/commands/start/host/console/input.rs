//! Reads the console's lines from standard input, without suspending a background job.

use std::io::{BufRead as _, BufReader, Read as _};
use std::thread;

use tokio::sync::mpsc;

use crate::cli::sys::Input;

/// The maximum length of a line; the rest is read as another line.
const LINE_BYTES: u64 = 4096;

/// Reads standard input on a thread, because a blocking read cannot be cancelled.
pub(super) fn read_lines() -> mpsc::Receiver<String> {
    let (sender, receiver) = mpsc::channel(1);
    thread::spawn(move || {
        let mut input = BufReader::new(Input);
        let mut line = Vec::new();
        while input.by_ref().take(LINE_BYTES).read_until(b'\n', &mut line).is_ok_and(|n| n > 0)
            && sender.blocking_send(String::from_utf8_lossy(&line).into_owned()).is_ok()
        {
            line.clear();
        }
    });
    receiver
}
