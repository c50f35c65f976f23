//! The process's environment: its variables, the clock, entropy and the async runtime.

use anyhow::Context as _;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::time::BlockTime;

pub(crate) fn start_runtime() -> std::io::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_multi_thread().enable_all().build()
}

/// Starts a runtime without worker threads, for a command that only talks to the node. Each request
/// would otherwise wake several threads.
pub(crate) fn start_client_runtime() -> std::io::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()
}

/// Returns the environment variables, skipping any that are not UTF-8.
pub(crate) fn variables() -> impl Iterator<Item = (String, String)> {
    std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
}

/// Returns the wall-clock time, for the genesis.
pub(crate) fn now() -> BlockTime {
    // A clock before 1970 is wrong anyway; consensus will correct it.
    BlockTime(bitcraps_host::sys::clock::unix_ms())
}

/// Returns a random number generator seeded by the operating system.
pub(crate) fn entropy() -> anyhow::Result<Rng> {
    let mut seed = [0; 32];
    getrandom::fill(&mut seed).context("cannot get random bytes from the OS")?;
    Ok(Rng::new(seed))
}
