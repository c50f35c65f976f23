//! Sets a node's chain aside, so that it can follow a game that was restored from a
//! backup. It deletes nothing.

use anyhow::{Context as _, bail};
use bitcraps_host::launch::successor::last_final;
use bitcraps_host::runtime::old_branch;
use bitcraps_protocol::chain::Finality;
use bitcraps_protocol::identity::PeerId;
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::lock::Lock;
use bitcraps_store::{Identity, journal};
use serde::Serialize;

use crate::cli::exit::Unsafe;

/// The files besides the journal that depend on the old branch. `idempotency-keys` stays, so that a
/// retry cannot repeat a payment that survived the restore.
const FILES: [&str; 7] =
    ["history.redb", "light", "milestone", "received", "faults", "game-backups", old_branch::FILE];

/// The result of `store reset`.
#[derive(Debug, Serialize)]
pub(crate) struct Reset {
    /// The number of blocks that are set aside.
    pub(crate) blocks: u64,
    /// The other files that are set aside.
    files: Vec<&'static str>,
    /// The directory that receives them; `None` if there is nothing to set aside.
    pub(crate) aside: Option<String>,
    changed: bool,
}

/// Sets the chain of a stopped node aside.
pub(crate) fn reset(data_dir: &DataDir, dry_run: bool) -> anyhow::Result<Reset> {
    let home = data_dir.directory();
    // Taking the lock would create a mistyped directory.
    data_dir.genesis()?;
    let _lock = Lock::take(home)?;
    let identity = Identity::outside(home)?.context("this data directory has no identity")?;
    let peer = identity.address.peer;
    let validators = validator_sets(data_dir)?;
    if validators.last().is_some_and(|current| *current == [peer]) {
        bail!(Unsafe(
            "this node is the network's only validator, so a reset would discard everybody's \
             chips; run it on the players' nodes instead"
                .into()
        ));
    }
    let directory = journal::directory(home);
    let findings = journal::check(&directory, |_| {})?;
    let files: Vec<_> = FILES.into_iter().filter(|name| home.join(name).exists()).collect();
    if findings.segments == 0 && files.is_empty() {
        return Ok(Reset { blocks: 0, files, aside: None, changed: false });
    }
    let is_complete = match findings.segments {
        0 => journal::is_prepared_for(&directory, peer)?,
        _ => !findings.after_loss,
    };
    let aside = journal::replaced_path(&directory);
    let context = || format!("cannot move the chain to {}", aside.display());
    journal::check_move_aside(&directory, &files).with_context(context)?;
    if !dry_run {
        journal::move_aside(&directory, &files, &aside).with_context(context)?;
        // A key that may have voted must treat its journal as lost.
        if is_complete && !validators.iter().any(|set| set.contains(&peer)) {
            journal::prepare_for(&directory, peer)?;
        }
    }
    let aside = Some(aside.display().to_string());
    Ok(Reset { blocks: findings.blocks, files, aside, changed: !dry_run })
}

/// Returns the validators of each epoch that the journal has reached, oldest first.
fn validator_sets(data_dir: &DataDir) -> anyhow::Result<Vec<Vec<PeerId>>> {
    let genesis = data_dir.genesis()?;
    let mut sets = vec![genesis.validators.iter().map(|card| card.address.peer).collect()];
    if let Some(last) = last_final(data_dir, &genesis)? {
        let newest = match &last.finality {
            Finality::Ended(end) => Some(&**end),
            Finality::Finalized(..) => None,
        };
        let closings = last.state.ends().chain(newest).filter_map(|end| end.as_end());
        sets.extend(closings.map(|closing| closing.validators.to_vec()));
    }
    Ok(sets)
}
