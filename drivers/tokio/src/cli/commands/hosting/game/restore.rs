//! `game restore`.

use std::path::Path;

use bitcraps_api::ticket::RoutedTicket;
use bitcraps_host::api::night_records;
use bitcraps_host::config::Settings;
use bitcraps_protocol::identity::Keypair;
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::data_dir::layout::NIGHT_RECORDS;
use bitcraps_store::lock::Lock;
use bitcraps_store::rescue::{Report, Request, RestoreSource, stored_addresses};
use bitcraps_store::{Identity, backup};
use serde::Serialize;

use crate::cli::args::game::GameRestore;
use crate::cli::exit::Usage;
use crate::cli::output::Output;
use crate::cli::restore::advice::{self, identity};
use crate::cli::restore::{archive, backup_wait, friends};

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
    /// The first and the last of each run of earlier blocks that the backups lack.
    missing_blocks: Vec<[u64; 2]>,
    /// A higher backup, if it is of a branch that the game has left.
    other_branch: Option<String>,
    /// The other files that are restored.
    files: Vec<String>,
    /// Whether the game may have been private, although no network key was found.
    privacy_unknown: bool,
    /// The stored addresses that a start dials; in a dry run, without those that would return.
    peers: Vec<String>,
    warnings: Vec<String>,
    /// The next step, except in a dry run.
    next: Option<String>,
}

/// `game restore`.
pub(crate) async fn run(
    config: &Settings,
    arguments: GameRestore,
    output: Output,
) -> anyhow::Result<()> {
    let GameRestore { target: place, link, peers, set_aside, take_back, dry_run } = arguments;
    let place = place.as_deref();
    let data_dir = DataDir::new(&config.data_dir.value);
    if !dry_run {
        advice::consult(config, |guide| guide.complete_set_aside())?;
    }
    let _lock = Lock::take(data_dir.directory())?;
    let remembered = backup::location::remembered(&data_dir);
    let places = [place.or(config.backup.value.as_deref()), remembered.as_deref()];
    places.into_iter().flatten().for_each(backup_wait::reach);
    let mut source = backup_wait::searching(place, || RestoreSource::find(&data_dir, place))?;
    let keypair = choose_key(config, &mut source, place.unwrap_or_default(), set_aside)?;
    let target = advice::open(config, place.filter(|place| !Path::new(place).is_file()))?;
    let link = link.as_deref().map(str::parse::<RoutedTicket>).transpose();
    let link = link.map_err(|error| Usage(format!("the link {error}")))?;
    let mut fetched = friends::Fetched::default();
    if let Some(link) = link.as_ref().filter(|_| !peers.is_empty()) {
        advice::consult(config, |guide| guide.check_host(link, keypair.peer()))?;
        fetched = friends::fetch(&mut source, link, peers, &keypair).await?;
    }
    let (target, link) = (target.as_deref(), link.as_ref());
    let request = Request { target, source: Some(&source), link, take_back, set_aside };
    let was_moved = data_dir.moved_marker().exists();
    let _progress = backup_wait::show_progress();
    let mut report = advice::consult(config, |guide| match dry_run {
        true => guide.preview(&keypair, request),
        false => guide.restore(&keypair, request),
    })?;
    // The friend may be gone by the time that `host` starts.
    if !dry_run && !fetched.records.is_empty() && night_records::add(&data_dir, fetched.records)? {
        report.restored.files.retain(|file| file != NIGHT_RECORDS);
        report.restored.files.push(NIGHT_RECORDS.into());
    }
    report.warnings.extend(fetched.warnings.into_iter().map(Into::into));
    advice::warn(&report.warnings);
    let mut view = View::of(&report, &data_dir);
    view.changed = !dry_run && (view.changed || was_moved != data_dir.moved_marker().exists());
    output.answer(&view, || report.summary.and(report.next).to_string())
}

/// Returns the key of the game to restore: the directory's, or else that in the `source` at `place`.
/// An export is unpacked into `source`.
fn choose_key(
    config: &Settings,
    source: &mut RestoreSource,
    place: &str,
    set_aside: bool,
) -> anyhow::Result<Keypair> {
    let data_dir = DataDir::new(&config.data_dir.value);
    let mut exported = None;
    if let Some(file) = source.export() {
        let workspace = source.workspace("export")?;
        let (keypair, _) = archive::import_into(&workspace, &data_dir, &file)?;
        let own = Identity::outside(data_dir.directory())?;
        if !set_aside && own.is_some_and(|own| own.address.peer != keypair.peer()) {
            return Err(archive::occupied(&data_dir, &file, keypair.peer()));
        }
        source.add_import(workspace, keypair.peer());
        exported = Some(keypair);
    }
    match (advice::consult(config, |guide| source.identity(guide, set_aside))?, exported) {
        (_, Some(keypair)) => Ok(keypair),
        (Some(copy), None) => archive::unseal(&copy, &data_dir, place),
        (None, None) => Ok(identity(&data_dir)?.keypair),
    }
}

impl View {
    fn of(Report { restored, warnings, next, .. }: &Report, data_dir: &DataDir) -> Self {
        let effect = restored.effect.as_ref();
        Self {
            changed: effect.is_some() || !restored.files.is_empty(),
            height: effect.map(|effect| effect.height.0),
            time_ms: effect.map(|effect| effect.time.as_millis()),
            lost_blocks: effect.map_or(0, |effect| effect.lost_blocks),
            aside: effect.and_then(|effect| Some(effect.aside.as_ref()?.display().to_string())),
            missing_blocks: effect.map(|effect| effect.missing.heights()).unwrap_or_default(),
            other_branch: effect.and_then(|effect| Some(effect.other_branch.clone()?.1)),
            files: restored.files.clone(),
            privacy_unknown: restored.is_privacy_unknown,
            peers: stored_addresses(data_dir),
            warnings: warnings.iter().map(ToString::to_string).collect(),
            next: next.as_ref().map(ToString::to_string),
        }
    }
}
