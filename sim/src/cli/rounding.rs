//! Reports files whose numbers were rounded by JavaScript or jq, and so describe another run.

use std::path::Path;

use anyhow::ensure;
use bitcraps_sim::config::RunConfig;

/// Fails if a number in `file` looks rounded and the run does not have the recorded digest. Only
/// warns if another `version` recorded it, whose digests differ anyway.
pub(super) fn check(
    file: &Path,
    config: &RunConfig,
    version: Option<&str>,
    has_recorded_digest: impl FnOnce() -> bool,
) -> anyhow::Result<()> {
    if version != Some(bitcraps_sim::VERSION) {
        warn(file, config);
        return Ok(());
    }
    let Some(cause) = config.rounded_number() else { return Ok(()) };
    ensure!(
        has_recorded_digest(),
        "{}: the run differs from the recorded one, and {cause}: copy the exact number from the \
         original file",
        file.display()
    );
    Ok(())
}

/// Warns if a number in `file` looks rounded, where no digest can confirm it.
pub(super) fn warn(file: &Path, config: &RunConfig) {
    if let Some(cause) = config.rounded_number() {
        super::print_warning(&format!(
            "{}: {cause}; if it was, this run differs from the original",
            file.display()
        ));
    }
}
