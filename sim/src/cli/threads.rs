//! The option `--threads` of `run` and `replay`.

use std::num::NonZero;

use bitcraps_sim::config::RunConfig;
use clap::Args;

/// The most threads by default. The slowest node of each round leaves further ones little to gain.
const MAX_DEFAULT: usize = 8;

#[derive(Debug, Args)]
pub(super) struct Threads {
    /// Threads for a large network; the result is the same for any number [default: one per CPU, up
    /// to 8]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=256))]
    threads: Option<u16>,
}

impl Threads {
    /// Returns the number of threads, and warns if the run cannot use those that were requested.
    pub(super) fn count(&self, config: &RunConfig) -> usize {
        let Some(threads) = self.threads else {
            return std::thread::available_parallelism().map_or(1, NonZero::get).min(MAX_DEFAULT);
        };
        if let Some(reason) = config.why_sequential().filter(|_| threads > 1) {
            super::print_warning(&format!("this run uses one thread, because {reason}"));
        }
        usize::from(threads)
    }
}
