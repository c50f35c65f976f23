//! Finds the damaged files that `backup verify` did not need. Each is a lost reserve: the second copy
//! of old blocks, or an earlier state.

use std::io;

use bitcraps_host::backup::{self, Backup, BackupError, Catalog, Target, attachment_name};
use bitcraps_protocol::identity::Keypair;
use bitcraps_tokio::backup::unix_seconds;

use super::{file_of, read_each};
use crate::cli::output::{aside, grouped, plain};

/// Reads all files of the node to which the verified `chain` belongs. Warns of those that are damaged
/// or unreadable, and returns their names.
pub(super) fn report(
    target: &dyn Target,
    chain: &[Backup],
    keypair: &Keypair,
) -> Result<Vec<String>, BackupError> {
    let Some(last) = chain.last() else { return Ok(Vec::new()) };
    let listing = backup::list_with_key(target, keypair, None)?;
    let catalog = Catalog::of(target, listing, last.origin, unix_seconds());
    let faults = read_each(&catalog.backups, |backup| catalog.faults(backup, keypair));
    let faults = faults.iter().flatten().chain(&catalog.unreadable);
    let mut names: Vec<String> =
        faults.filter(|fault| !is_pruned(fault)).filter_map(file_of).map(str::to_owned).collect();
    // That one has a warning of its own.
    names.retain(|name| !name.ends_with(&attachment_name(&last.name)));
    if !names.is_empty() {
        aside(&format!(
            "warning: other files are damaged or unreadable: {}. Check the disk and their \
             permissions, and verify again. Move those that stay damaged out of the target; a \
             running node then replaces those that it needs",
            plain(&names.join(", "))
        ));
    } else if let Some(height) = catalog.lost_copy(chain) {
        aside(&format!(
            "warning: the backup up to height {} has lost its second copy; a running node \
             replaces it within an hour",
            grouped(height.0)
        ));
    }
    let holders = catalog.missing_holders(last, keypair);
    if !holders.is_empty() {
        aside(&format!(
            "warning: files with this backup's older idempotency keys are missing: {}. Copy them \
             back, or run `bitcraps backup create`",
            plain(&holders.join(", "))
        ));
    }
    Ok(names)
}

/// Returns whether the file has gone since it was listed, as when the node prunes meanwhile.
fn is_pruned(fault: &BackupError) -> bool {
    matches!(fault, BackupError::Io { source, .. } if source.kind() == io::ErrorKind::NotFound)
}
