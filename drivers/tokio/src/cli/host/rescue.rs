//! `game restore`, and what the other commands that replace a journal share with it.

use bitcraps_host::backup::{self, Target};
use bitcraps_host::journal::Origin;
use bitcraps_host::lock::Lock;
use bitcraps_host::rescue::{Report, Request, Site};
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::identity::Keypair;
use bitcraps_tokio::backup::unix_seconds;
use bitcraps_tokio::config::Settings;
use bitcraps_tokio::data_dir::DataDir;
use bitcraps_tokio::ticket::RoutedTicket;
use serde::Serialize;

use super::advice;
use crate::cli::exit::Usage;
use crate::cli::operate::backup::identity;
use crate::cli::operate::backup_wait;
use crate::cli::output::{Output, aside};

/// The result of `game restore`.
#[derive(Debug, Serialize)]
struct View {
    changed: bool,
    /// The last restored block; `None` if the journal is left as it is.
    height: Option<u64>,
    time_ms: Option<u64>,
    lost_blocks: u64,
    /// The directory to which the old journal is moved.
    aside: Option<String>,
    /// The most recent backup, if it is of another branch.
    other_branch: Option<String>,
    /// The other files that are restored.
    files: Vec<String>,
    /// Whether the game may have been private, although no network key was found.
    privacy_unknown: bool,
    warnings: Vec<String>,
    /// The next step, except in a dry run.
    next: Option<String>,
}

/// `game restore`.
pub(crate) fn run(
    config: &Settings,
    place: Option<&str>,
    link: Option<&str>,
    take_back: bool,
    dry_run: bool,
    output: Output,
) -> anyhow::Result<()> {
    let data_dir = DataDir::new(&config.data_dir.value);
    let keypair = identity(&data_dir)?.keypair;
    let _lock = Lock::take(data_dir.directory())?;
    let remembered = backup::location::remembered(&data_dir);
    let places = [place.or(config.backup.value.as_deref()), remembered.as_deref()];
    places.into_iter().flatten().for_each(backup_wait::reach);
    let target = advice::open(config, place)?;
    let link = link.map(str::parse::<RoutedTicket>).transpose();
    let link = link.map_err(|error| Usage(format!("the link {error}")))?;
    let request = Request { target: target.as_deref(), link: link.as_ref(), take_back, dry_run };
    let was_moved = data_dir.moved_marker().exists();
    let report = advice::consult(config, |guide| guide.restore(&keypair, request))?;
    advice::warn(&report.warnings);
    let mut view = View::of(&report, dry_run);
    view.changed |= was_moved != data_dir.moved_marker().exists();
    output.answer(&view, || report.text)
}

/// Runs `replace`, which writes the genesis and the journal of `backup restore`, and restores the
/// rest of the node around it.
pub(crate) fn with_secrets(
    config: &Settings,
    (target, chain, genesis, keypair): (&dyn Target, &[backup::Backup], &Genesis, &Keypair),
    dry_run: bool,
    replace: impl FnOnce() -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let data_dir = DataDir::new(&config.data_dir.value);
    let site = Site::new(&data_dir, Some(target), unix_seconds());
    // The keys come first, so that a crash cannot leave a public network behind.
    site.restore_secrets(genesis, keypair, None, Some((target, chain)), dry_run)?;
    replace()?;
    if dry_run {
        return Ok(());
    }
    site.mark_game(genesis, Origin { network: genesis.network(), peer: keypair.peer() })?;
    let notice = advice::consult(config, |guide| guide.after_replacement(keypair, target))?;
    advice::warn(&notice.warnings);
    aside(&notice.to_string());
    Ok(())
}

impl View {
    fn of(Report { restored, warnings, next, .. }: &Report, dry_run: bool) -> Self {
        let effect = restored.effect.as_ref();
        Self {
            changed: !dry_run && (effect.is_some() || !restored.files.is_empty()),
            height: effect.map(|effect| effect.height.0),
            time_ms: effect.map(|effect| effect.time.as_millis()),
            lost_blocks: effect.map_or(0, |effect| effect.lost_blocks),
            aside: effect.and_then(|effect| Some(effect.aside.as_ref()?.display().to_string())),
            other_branch: effect.and_then(|effect| Some(effect.other_branch.clone()?.1)),
            files: restored.files.clone(),
            privacy_unknown: restored.is_privacy_unknown,
            warnings: warnings.clone(),
            next: next.clone(),
        }
    }
}
