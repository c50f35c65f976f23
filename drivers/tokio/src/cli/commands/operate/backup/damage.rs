//! Finds the damaged files for `backup verify`.

use std::io;

use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::identity::Keypair;
use bitcraps_store::backup;
use bitcraps_store::backup::{Attached, Backup, BackupError, Catalog, Intact, Target};
use bitcraps_tokio_node::backup::unix_seconds;

use super::read_each;
use crate::cli::exit::No;
use crate::cli::output::plain;

/// Returns the names of the damaged or unreadable files among those of the `intact` chain, or of all
/// the node's files if it `reads_all`.
pub(super) fn find(
    target: &dyn Target,
    intact: &Intact,
    reads_all: bool,
    keypair: &Keypair,
) -> Result<Vec<String>, BackupError> {
    let mut files = intact.chain.clone();
    let mut unreadable = Vec::new();
    if let Some(last) = intact.chain.last().filter(|_| reads_all) {
        let listing = backup::list_with_key(target, keypair, None)?;
        let catalog = Catalog::of(target, listing, last.origin, unix_seconds());
        files = catalog.files().cloned().collect();
        unreadable = catalog.unreadable;
    }
    let fault = |file: &Backup| {
        backup::check(target, file, Some(keypair)).err().or_else(|| {
            let attached = (!file.is_history()).then(|| Attached::of(target, file, Some(keypair)));
            if let Some(Attached::Unreadable(error)) = attached { Some(error) } else { None }
        })
    };
    let faults = read_each(&files, fault);
    let faults = faults.iter().flatten().chain(&unreadable).chain(&intact.skipped);
    let names = faults.filter(|fault| !is_pruned(fault)).filter_map(BackupError::file);
    Ok(Vec::from_iter(names.map(str::to_owned).collect::<SortedSet<_>>()))
}

/// Fails if any files are `damaged`.
pub(super) fn fail(damaged: &[String]) -> anyhow::Result<()> {
    if damaged.is_empty() {
        return Ok(());
    }
    Err(No(format!(
        "these files are damaged or unreadable: {}. Check the disk and their permissions, and verify \
         again. Move those that stay damaged out of the target, and run `bitcraps backup create`",
        plain(&damaged.join(", "))
    ))
    .into())
}

/// Returns whether the file has gone since it was listed, as when the node prunes meanwhile.
pub(super) fn is_pruned(fault: &BackupError) -> bool {
    matches!(fault, BackupError::Io { source, .. } if source.kind() == io::ErrorKind::NotFound)
}
