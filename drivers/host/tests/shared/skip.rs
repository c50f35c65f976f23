//! The report of a test that cannot run on this machine. Each crate that needs it includes this file.

use std::io::{Write as _, stderr};

/// Reports that the calling test, or a part of it, does not run because it `needs` something.
/// `.ci/bare` collects these lines.
pub(crate) fn left_out(needs: &str) {
    let thread = std::thread::current();
    let test = thread.name().unwrap_or_default();
    let line = format!("LEFT OUT: {} {test} needs {needs}\n", env!("CARGO_CRATE_NAME"));
    // Cargo would hide `eprintln`, and other tests could interrupt several writes.
    stderr().write_all(line.as_bytes()).expect("standard error is open");
}
