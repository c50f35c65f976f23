//! `backup list`: the backups in a target, and whether each can be restored.

use bitcraps_host::launch::exit;
use bitcraps_protocol::block::Height;
use bitcraps_protocol::identity::Keypair;
use bitcraps_store::backup;
use bitcraps_store::backup::{Backup, BackupError, Listing, Missing, Records, Target};
use bitcraps_store::data_dir::DataDir;
use serde::Serialize;

use super::attachment::AttachmentView;
use super::{View, damage, describe, read_each};
use crate::cli::exit::No;
use crate::cli::keys::unattended_identity;
use crate::cli::output::{Output, aside, plain};

#[derive(Debug, Serialize)]
struct Row {
    #[serde(flatten)]
    backup: View,
    restorable: bool,
    /// The reason why it is not.
    error: Option<String>,
    /// The first and the last of each run of earlier blocks that no file has.
    missing_blocks: Vec<[u64; 2]>,
    attachment: AttachmentView,
}

pub(super) fn list(data_dir: &DataDir, target: &dyn Target, output: Output) -> anyhow::Result<()> {
    let identity = unattended_identity(data_dir).ok().flatten();
    let keypair = identity.as_ref().map(|identity| &identity.keypair);
    let Listing { backups, history, unreadable } = match keypair {
        Some(keypair) => backup::list_with_key(target, keypair, None)?,
        None => backup::list(target)?,
    };
    if backups.is_empty() && unreadable.is_empty() {
        aside(&format!("there are no backups in {}", describe(target)));
    }
    let checks = read_each(&backups, |backup| backup::check(target, backup, None));
    let intact = backups.iter().zip(&checks).filter(|(_, check)| check.is_ok());
    let usable: Vec<_> = history.iter().chain(intact.map(|(backup, _)| backup)).cloned().collect();
    let attachments = read_each(&backups, |backup| AttachmentView::read(target, backup, keypair));
    let is_shared = backups.iter().any(|backup| backup.origin != backups[0].origin);
    let (mut rows, mut text) = (Vec::new(), String::new());
    for ((backup, check), attachment) in backups.iter().zip(checks).zip(attachments) {
        if check.as_ref().is_err_and(damage::is_pruned) {
            continue;
        }
        let own = keypair.filter(|keypair| keypair.peer() == backup.origin.peer);
        let state = check.and_then(|()| missing_blocks(target, &usable, backup, own));
        let error = state.as_ref().err().map(reason);
        let missing = state.unwrap_or_default();
        let view = View::of(backup);
        let mut parts = vec![view.words()];
        parts.extend(is_shared.then(|| format!("node {}", backup.origin.peer.short())));
        match &error {
            Some(error) => parts.push(format!("CANNOT BE RESTORED: {}", plain(error))),
            None => parts.push(attachment.words()),
        }
        parts.extend((missing.count() > 0).then(|| format!("lacks the old blocks {missing}")));
        text += &(parts.join("; ") + "\n");
        let (restorable, missing_blocks) = (error.is_none(), missing.heights());
        rows.push(Row { backup: view, restorable, error, missing_blocks, attachment });
    }
    if output.json || !rows.is_empty() {
        output.answer(&rows, || text)?;
    }
    let mut faults: Vec<_> = unreadable.iter().map(reason).collect();
    let broken = rows.iter().filter(|row| !row.restorable).count();
    faults.extend((broken > 0).then(|| format!("{broken} of the backups cannot be restored")));
    if faults.is_empty() { Ok(()) } else { Err(No(faults.join("; ")).into()) }
}

/// Returns the blocks that a restore of the intact `backup` would lack, going by the names of `files`.
/// Only a backup of an earlier release can need those blocks, and only its key shows whether it does.
fn missing_blocks(
    target: &dyn Target,
    files: &[Backup],
    backup: &Backup,
    keypair: Option<&Keypair>,
) -> Result<Missing, BackupError> {
    let chain = backup::chain(files, backup);
    let gaps = backup::gaps(&chain);
    if let Some(&(_, height)) = gaps.last().filter(|_| !backup.stands_alone()) {
        let needed = BackupError::Missing { name: backup.name.clone(), height };
        let recent: Vec<_> = chain.into_iter().filter(|file| file.after >= height).collect();
        Records::open(target, &recent, keypair.ok_or(needed)?).finish()?;
    }
    Ok(Missing(gaps.into_iter().map(|(after, last)| (Height(after.0 + 1), last)).collect()))
}

fn reason(error: &BackupError) -> String {
    exit::sentence(anyhow::Chain::new(error))
}
