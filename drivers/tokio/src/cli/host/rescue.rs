//! `game restore`, and what the other commands that replace a journal share with it.

use std::path::Path;

use anyhow::bail;
use bitcraps_host::backup::{self, Target};
use bitcraps_host::journal::Origin;
use bitcraps_host::lock::Lock;
use bitcraps_host::rescue::{self, Key, Problem, Restored, Site, is_game};
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::identity::Keypair;
use bitcraps_tokio::backup::unix_seconds;
use bitcraps_tokio::config::Settings;
use bitcraps_tokio::data_dir::DataDir;
use bitcraps_tokio::ticket::RoutedTicket;
use serde::Serialize;

use super::advice;
use crate::cli::exit::{Unsafe, Usage, sentence};
use crate::cli::operate::backup::identity;
use crate::cli::output::{Output, aside};

const PRIVACY_UNKNOWN: &str = "warning: these backups hold no network key and no link, as is usual \
    up to version 0.4.0. If the game was private, it would now start as a public one. Any guest's \
    copy of its latest link brings both back: bitcraps game restore --link LINK";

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
}

/// `game restore`.
pub(crate) fn run(
    config: &Settings,
    place: Option<&str>,
    link: Option<&str>,
    dry_run: bool,
    output: Output,
) -> anyhow::Result<()> {
    let data_dir = DataDir::new(&config.data_dir.value);
    let keypair = identity(&data_dir)?.keypair;
    let _lock = Lock::take(data_dir.directory())?;
    let target = advice::open(config, place)?;
    let target = target.as_deref();
    let absence = target.map(|target| absence(&data_dir, target, &keypair)).transpose()?.flatten();
    let site = Site::new(&data_dir, target, unix_seconds());
    let Some(genesis) = site.genesis(&keypair)? else {
        bail!(Usage(absence.unwrap_or_else(|| {
            "the game's genesis is missing, and no readable backup was found. Name the backups \
             with: bitcraps game restore --target DIR"
                .into()
        })));
    };
    if let Some(absence) = absence {
        aside(&format!("warning: {absence}"));
    }
    let link = link.map(|link| read_link(link, &genesis)).transpose()?;
    let restored = site.restore(&genesis, &keypair, link.as_ref(), dry_run)?;
    if let Some(trouble @ (Problem::Missing | Problem::Damaged)) = restored.unresolved {
        bail!(Unsafe(advice::no_backup(trouble)));
    }
    let view = View::of(&restored, dry_run);
    let verb = if dry_run { "would restore" } else { "restored" };
    let mut lines = vec![match (&restored.effect, restored.unresolved) {
        (Some(effect), _) => format!("{verb} the game {}", advice::effect(effect)),
        (None, Some(_)) => "no backup continues the journal; it was left as it is".into(),
        (None, None) => {
            "the journal is intact, and no backup continues it; it was left as it is".into()
        }
    }];
    if !view.files.is_empty() {
        lines.push(format!("{verb} these files: {}", view.files.join(", ")));
    }
    if restored.is_privacy_unknown {
        aside(PRIVACY_UNKNOWN);
    }
    if !dry_run {
        // The backups may be known only by `--target`.
        let searched = site.advise(Key::Open(&keypair))?;
        advice::warn(&searched);
        // A new site sees the restored record of the game's target.
        lines.push(advice::words(config, &advice::examine(config, Key::Open(&keypair))?));
    }
    output.answer(&view, || lines.join("\n"))
}

/// Describes a `target` that has no backup of this key.
fn absence(
    data_dir: &DataDir,
    target: &dyn Target,
    keypair: &Keypair,
) -> anyhow::Result<Option<String>> {
    let listing = backup::list(target).map_err(|error| match is_game(data_dir) {
        true => advice::unreachable_target(data_dir, error.into()),
        false => error.into(),
    })?;
    if listing.backups.iter().any(|backup| backup.origin.peer == keypair.peer()) {
        return Ok(None);
    }
    let cause = match (listing.unreadable.into_iter().next(), listing.backups.is_empty()) {
        (Some(error), _) => sentence(&error.into()),
        (None, true) => "check the path, and that its disk is mounted".into(),
        (None, false) => "its backups belong to another recovery phrase".into(),
    };
    Ok(Some(format!("there is no backup of this key in {}: {cause}", target.place())))
}

fn read_link(link: &str, genesis: &Genesis) -> Result<RoutedTicket, Usage> {
    let link: RoutedTicket = link.parse().map_err(|error| Usage(format!("the link {error}")))?;
    if link.invitation.ticket.network != genesis.network() {
        return Err(Usage(
            "the link belongs to another game; use one that this game printed".into(),
        ));
    }
    Ok(link)
}

/// Runs `replace`, which writes the genesis and the journal of `backup restore`, and restores the
/// rest of the node around it.
pub(crate) fn with_secrets(
    config: &Settings,
    (target, genesis, keypair): (&dyn Target, &Genesis, &Keypair),
    dry_run: bool,
    replace: impl FnOnce() -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let data_dir = DataDir::new(&config.data_dir.value);
    let site = Site::new(&data_dir, Some(target), unix_seconds());
    // The keys come first, so that a crash cannot leave a public network behind.
    let restored = site.restore_secrets(genesis, keypair, None, dry_run)?;
    replace()?;
    if dry_run {
        return Ok(());
    }
    site.mark_game(genesis, Origin { network: genesis.network(), peer: keypair.peer() })?;
    if is_game(&data_dir) {
        if restored.is_privacy_unknown {
            aside(PRIVACY_UNKNOWN);
        }
        let next = advice::examine(config, Key::Open(keypair))?;
        if next.trouble == Some(Problem::Behind) {
            aside("note: to keep this older state, start `host` with --accept-lost-journal");
        }
        aside(&advice::words(config, &next));
    }
    Ok(())
}

/// Tells the host how the configured target brings the game back, and records it for the commands
/// that are not given it.
pub(super) fn note_target(config: &Settings) {
    let Ok(Some(target)) = advice::open(config, None) else { return };
    let place = target.place();
    aside(&format!(
        "note: the game is backed up to {place}. Write down your recovery phrase (`bitcraps key \
         export`) in case this disk is lost. {}",
        advice::after_loss(None, &place)
    ));
    let data_dir = DataDir::new(&config.data_dir.value);
    // A bucket needs its credentials, so it is used only while it is configured.
    if !place.contains("://")
        && let Err(error) = rescue::remember_target(&data_dir, Path::new(&place))
    {
        aside(&format!("warning: {error}"));
    }
}

impl View {
    fn of(restored: &Restored, dry_run: bool) -> Self {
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
        }
    }
}
