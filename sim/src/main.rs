//! The `bitcraps-sim` command.

mod cli;

use std::process::ExitCode;

#[cfg(all(feature = "mimalloc", not(feature = "fuzzing-peer")))]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The main thread's stack has 1 MiB on Windows, so this runs with the 8 MiB of other systems.
#[cfg(windows)]
fn main() -> ExitCode {
    let thread = std::thread::Builder::new().name("main".into()).stack_size(8 << 20).spawn(run);
    let ended = thread.expect("a new process can create a thread").join();
    ended.unwrap_or_else(|payload| std::panic::resume_unwind(payload))
}

#[cfg(not(windows))]
fn main() -> ExitCode {
    run()
}

fn run() -> ExitCode {
    match cli::Cli::read().and_then(cli::Cli::run) {
        Ok(code) => ExitCode::from(code),
        Err(error) => {
            cli::print_error(&error);
            ExitCode::from(2)
        }
    }
}
