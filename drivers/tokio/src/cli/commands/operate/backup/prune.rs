//! `backup prune`.

use bitcraps_protocol::night::counted;
use bitcraps_store::backup::{Catalog, Retention, Target};
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::journal::Origin;
use bitcraps_store::{Identity, backup};
use bitcraps_tokio_node::backup::{hours_ago, unix_seconds};
use serde::Serialize;

use super::View;
use crate::cli::keys::unattended_identity;
use crate::cli::output::{Output, aside, plain};

/// The ages up to which files stay.
#[derive(Clone, Copy)]
pub(super) struct Limits {
    pub(super) retention: Retention,
    pub(super) unfinished_hours: u64,
}

#[derive(Debug, Default, Serialize)]
struct PrunedView {
    removed: Vec<View>,
    /// The names of the history files that others replace.
    removed_history: Vec<String>,
    /// Leftovers of incomplete backups.
    unfinished: Vec<String>,
    /// The `.files` without a backup.
    orphans: Vec<String>,
    /// The number of backups that stay although they are older than the limit.
    spared: usize,
}

/// Prunes the backups of this identity. Without an identity, as on a backup server, each node's
/// backups are judged separately.
pub(super) fn prune(
    data_dir: &DataDir,
    target: &dyn Target,
    Limits { retention, unfinished_hours }: Limits,
    dry_run: bool,
    output: Output,
) -> anyhow::Result<()> {
    let own = Identity::outside(data_dir.directory())?;
    let identity = unattended_identity(data_dir)?;
    let keypair = identity.as_ref().map(|identity| &identity.keypair);
    // This computer's setting says nothing about the blocks that other nodes want.
    let retention = Retention { blocks: retention.blocks.filter(|_| own.is_some()), ..retention };
    let listing = backup::list(target)?;
    for error in &listing.unreadable {
        aside(&format!("warning: {}", plain(&error.to_string())));
    }
    let mut origins: Vec<Origin> = listing.backups.iter().map(|backup| backup.origin).collect();
    origins.retain(|origin| own.is_none_or(|own| own.address.peer == origin.peer));
    origins.sort_by_key(|origin| (origin.network, origin.peer));
    origins.dedup();
    let mut view = PrunedView::default();
    for origin in origins {
        let catalog = Catalog::open(target, origin, unix_seconds())?;
        let plan = catalog.plan_pruning(retention, keypair)?;
        if !dry_run {
            catalog.prune(&plan, keypair)?;
        }
        for file in plan.removed.iter().chain(&plan.converted) {
            match file.is_history() {
                true => view.removed_history.push(file.name.clone()),
                false => view.removed.push(View::of(file)),
            }
        }
        view.spared += plan.spared;
    }
    let leftovers = target.leftovers(hours_ago(unfinished_hours))?;
    if !dry_run {
        leftovers.iter().try_for_each(|name| target.remove_leftover(name))?;
    } else if !(view.removed.is_empty() && view.removed_history.is_empty() && leftovers.is_empty())
    {
        target.check_writable()?;
    }
    let is_orphan = |name: &String| name.ends_with(backup::ATTACHMENT_EXTENSION);
    (view.orphans, view.unfinished) = leftovers.into_iter().partition(is_orphan);
    output.answer(&view, || view.words(dry_run, listing.backups.len()))
}

impl PrunedView {
    fn words(&self, dry_run: bool, backups: usize) -> String {
        let mut text = format!(
            "{} {} of {} and {}",
            if dry_run { "would delete" } else { "deleted" },
            self.removed.len(),
            counted(backups as u64, "backup"),
            counted(self.unfinished.len() as u64, "incomplete one")
        );
        if !self.orphans.is_empty() {
            text += &format!(", and {} .files without a backup", self.orphans.len());
        }
        if self.spared > 0 {
            text += &format!(
                "\nolder ones that stay: {}. The newest always does, and so does one whose blocks no \
                 intact file is known to have. In case the clock is wrong, a pause between two backups \
                 counts as at most a quarter of --keep-days",
                self.spared
            );
        }
        text
    }
}
