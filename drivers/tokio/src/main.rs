//! The `bitcraps` command; see [`cli`].

mod cli;
#[cfg(test)]
#[path = "../../host/tests/shared/skip.rs"]
mod skip;

#[cfg(feature = "mimalloc")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    #[cfg(windows)]
    return bitcraps_host::sys::windows::with_main_stack(cli::main);
    #[cfg(not(windows))]
    cli::main()
}
