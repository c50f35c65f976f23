//! `backup …`: creates, lists, verifies, restores and prunes backups.

mod attachment;
mod damage;

use std::path::Path;

use bitcraps_host::api::night::counted;
use bitcraps_host::backup::location::{Concern, Location};
use bitcraps_host::backup::{
    self, Backup, BackupError, Catalog, Directory, Intact, Listing, Restore, Retention, Subject,
    Target,
};
use bitcraps_host::journal::Origin;
use bitcraps_host::lock::Lock;
use bitcraps_host::rescue::Restorer;
use bitcraps_host::{Identity, exit};
use bitcraps_protocol::block::Height;
use bitcraps_protocol::identity::Keypair;
use bitcraps_tokio::backup::{hours_ago, target, unix_seconds};
use bitcraps_tokio::config::Settings;
use bitcraps_tokio::data_dir::DataDir;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde::Serialize;

use self::attachment::AttachmentView;
use crate::cli::args::{Backup as Command, BackupTarget};
use crate::cli::exit::{No, Usage, sentence};
use crate::cli::keys::unattended_identity;
use crate::cli::output::{Output, aside, grouped};
use crate::cli::restore::advice::{self, identity};
use crate::cli::restore::backup_wait;

/// The number of backups that are read at once. A bucket has hundreds.
const CONCURRENT_READS: usize = 16;

#[derive(Debug, Serialize)]
struct View {
    name: String,
    created: u64,
    /// Whether it covers everything up to `height`, not only the blocks after `after`.
    full: bool,
    after: u64,
    height: u64,
    bytes: u64,
    network: String,
    peer: String,
    /// Its `.files`, which only `list` reads.
    #[serde(skip_serializing_if = "Option::is_none")]
    attachment: Option<AttachmentView>,
}

#[derive(Debug, Serialize)]
struct PrunedView {
    removed: Vec<View>,
    /// Leftovers of incomplete backups.
    unfinished: Vec<String>,
    /// The `.files` without a backup.
    orphans: Vec<String>,
}

#[derive(Debug, Serialize)]
struct VerifiedView {
    backup: String,
    files: usize,
    height: u64,
    state_root: String,
    restored: bool,
    /// The final blocks of a replaced journal that the backup lacks.
    lost_blocks: u64,
    /// The directory to which that journal is moved.
    aside: Option<String>,
    attachment: AttachmentView,
    /// The other files that are damaged or unreadable. Only `verify` without a name looks for them.
    #[serde(skip_serializing_if = "Option::is_none")]
    damaged: Option<Vec<String>>,
}

pub(crate) fn run(config: &Settings, command: Command, output: Output) -> anyhow::Result<()> {
    let data_dir = DataDir::new(&config.data_dir.value);
    match command {
        Command::Create { target, full, dry_run } => {
            let location = match &target.target {
                Some(place) => Location::new(place, false, data_dir.directory()),
                None => config.backup_location(),
            };
            if let Some(location) = &location {
                backup_wait::reach(&location.directory().to_string_lossy());
            }
            if let Some(Concern { reason, next }) = location.and_then(|found| found.absence()) {
                return Err(Usage(format!("{reason}; {next}")).into());
            }
            create(&data_dir, &*target_of(config, &target)?, full, dry_run, output)
        }
        Command::List { target } => list(&data_dir, &*target_of(config, &target)?, output),
        Command::Verify { target, name } => {
            let target = target_of(config, &target)?;
            let keypair = identity(&data_dir)?.keypair;
            let _progress = backup_wait::show_progress();
            let intact = select(&data_dir, &*target, &keypair, name.as_deref())?;
            if let Err(error) = data_dir.note_verified(unix_seconds()) {
                aside(&format!("warning: cannot record the verification for metrics: {error}"));
            }
            let damaged = name.is_none().then(|| damage::report(&*target, &intact.chain, &keypair));
            print_verified(&intact, (&*target, &keypair), None, false, damaged.transpose()?, output)
        }
        Command::Restore { target, name, replace, dry_run } => {
            let target = target_of(config, &target)?;
            let keypair = identity(&data_dir)?.keypair;
            let _lock = Lock::take(data_dir.directory())?;
            let _progress = backup_wait::show_progress();
            let intact = select(&data_dir, &*target, &keypair, name.as_deref())?;
            let genesis = &intact.verified.genesis;
            data_dir.check_network(genesis.network())?;
            let backups = (&*target, &intact.chain[..]);
            let plan = Restore::plan(data_dir.directory(), backups, &keypair, replace)?;
            // An existing genesis is the same, and may be a file that is mounted read-only.
            if !data_dir.has_genesis() {
                data_dir.check_write("genesis")?;
            }
            let restorer = Restorer::new(&data_dir, Some(&*target), unix_seconds());
            if dry_run {
                advice::warn(&restorer.check_secrets(genesis, &keypair, backups)?);
                let source = (&*target, &keypair);
                return print_verified(&intact, source, Some(&plan), false, None, output);
            }
            let warnings = restorer.restore_secrets(genesis, &keypair, backups)?;
            advice::warn(&warnings);
            if !data_dir.has_genesis() {
                data_dir.adopt(genesis)?;
            }
            plan.run()?;
            print_verified(&intact, (&*target, &keypair), Some(&plan), true, None, output)?;
            restorer.mark_game(genesis, &keypair)?;
            let mut next =
                advice::consult(config, |guide| guide.after_replacement(&keypair, &*target))?;
            next.warnings.retain(|warning| !warnings.contains(warning));
            advice::warn(&next.warnings);
            aside(&next.to_string());
            Ok(())
        }
        Command::Prune { target, keep_days, unfinished_hours, dry_run } => {
            let target = target_of(config, &target)?;
            let Listing { backups, unreadable } = backup::list(&*target)?;
            if !unreadable.is_empty() {
                // An unreadable backup may depend on any of the others.
                return Err(anyhow::Error::msg(reasons(&unreadable)).context("nothing was deleted"));
            }
            let obsolete = obsolete(&data_dir, &*target, &backups, keep_days)?;
            let unfinished = target.leftovers(hours_ago(unfinished_hours))?;
            if dry_run && !(obsolete.is_empty() && unfinished.is_empty()) {
                target.check_writable()?;
            }
            if !dry_run {
                obsolete.iter().rev().try_for_each(|it| target.remove(&it.name))?;
                unfinished.iter().try_for_each(|it| target.remove_leftover(it))?;
            }
            let removed = obsolete.iter().map(View::of).collect();
            let is_orphan = |name: &String| name.ends_with(backup::ATTACHMENT_EXTENSION);
            let (orphans, unfinished) = unfinished.into_iter().partition(is_orphan);
            let view = PrunedView { removed, unfinished, orphans };
            let verb = if dry_run { "would delete" } else { "deleted" };
            let words = || {
                let removed = view.removed.len();
                let unfinished = counted(view.unfinished.len() as u64, "incomplete one");
                let all = counted(backups.len() as u64, "backup");
                let rest = match view.orphans.len() {
                    0 => String::new(),
                    count => format!(", and {count} .files without a backup"),
                };
                format!("{verb} {removed} of {all} and {unfinished}{rest}")
            };
            output.answer(&view, words)
        }
    }
}

fn list(data_dir: &DataDir, target: &dyn Target, output: Output) -> anyhow::Result<()> {
    let identity = unattended_identity(data_dir).ok().flatten();
    let keypair = identity.as_ref().map(|identity| &identity.keypair);
    let Listing { backups, unreadable } = match keypair {
        Some(keypair) => backup::list_with_key(target, keypair, None)?,
        None => backup::list(target)?,
    };
    if backups.is_empty() && unreadable.is_empty() {
        aside(&format!("there are no backups in {}", describe(target)));
    }
    let attachments = read_each(&backups, |backup| AttachmentView::read(target, backup, keypair));
    let view = |(backup, attachment)| View { attachment: Some(attachment), ..View::of(backup) };
    let views: Vec<View> = backups.iter().zip(attachments).map(view).collect();
    if output.json || !views.is_empty() {
        output.answer(&views, || views.iter().map(|view| view.words() + "\n").collect())?;
    }
    all_readable(&unreadable)
}

/// Returns the results of `read` for each of `backups`, in order.
fn read_each<T: Send>(backups: &[Backup], read: impl Fn(&Backup) -> T + Sync) -> Vec<T> {
    let read_share = &|share: &[Backup]| share.iter().map(&read).collect::<Vec<_>>();
    std::thread::scope(|scope| {
        let shares = backups.chunks(backups.len().div_ceil(CONCURRENT_READS).max(1));
        let threads: Vec<_> = shares.map(|share| scope.spawn(move || read_share(share))).collect();
        threads.into_iter().flat_map(|thread| thread.join().expect("errors are returned")).collect()
    })
}

/// Names a target in which nothing was found, and says so if it is a missing directory.
fn describe(target: &dyn Target) -> String {
    let place = target.place();
    if place.starts_with("s3://") || Path::new(&place).exists() {
        return place;
    }
    format!("{place}: the directory does not exist. Check its name, and that its disk is mounted")
}

fn create(
    data_dir: &DataDir,
    target: &dyn Target,
    full: bool,
    dry_run: bool,
    output: Output,
) -> anyhow::Result<()> {
    let genesis = data_dir.genesis()?;
    let keypair = identity(data_dir)?.keypair;
    let subject = Subject::new(data_dir.directory(), &genesis, &keypair);
    let damage = subject.damage()?;
    // A full backup needs no permission to list the target.
    let listing = backup::list(target).or_else(|error| full.then(Listing::default).ok_or(error))?;
    let mut catalog = Catalog::of(target, listing, subject.origin(), unix_seconds());
    let base = if full { None } else { subject.base(&mut catalog, None)? };
    if dry_run {
        target.check_writable()?;
        let after = base.map(|base| format!(" after height {}", base.newest)).unwrap_or_default();
        output.words(&format!("would back up everything{after} to {}", target.place()))?;
        return damage.map_or(Ok(()), |damage| Err(damage.into()));
    }
    let created = subject.create(&mut catalog, base.as_ref())?;
    if let Some(damage) = damage {
        let stored = format!("backed up only the readable blocks, up to {}", created.newest);
        return Err(anyhow::Error::new(damage).context(stored));
    }
    for warning in catalog.shortfall(&created).into_iter().chain(catalog.problem()) {
        aside(&format!("warning: {warning}"));
    }
    output.answer(&View::of(&created), || View::of(&created).words())
}

/// Returns the backups of this identity that can be deleted. Without an identity, as on a backup
/// server, each node's backups are judged separately.
fn obsolete(
    data_dir: &DataDir,
    target: &dyn Target,
    backups: &[Backup],
    keep_days: u64,
) -> anyhow::Result<Vec<Backup>> {
    let own = Identity::outside(data_dir.directory())?;
    let identity = unattended_identity(data_dir)?;
    let keypair = identity.as_ref().map(|identity| &identity.keypair);
    let retention = Retention::Seconds(keep_days.saturating_mul(24 * 60 * 60));
    let mut origins: Vec<Origin> = backups.iter().map(|backup| backup.origin).collect();
    origins.retain(|origin| own.is_none_or(|own| own.address.peer == origin.peer));
    origins.sort_by_key(|origin| (origin.network, origin.peer));
    origins.dedup();
    let mut obsolete = Vec::new();
    for origin in origins {
        let listing = Listing { backups: backups.to_vec(), unreadable: Vec::new() };
        let mut catalog = Catalog::of(target, listing, origin, unix_seconds());
        obsolete.extend(catalog.obsolete(retention, keypair)?);
    }
    Ok(obsolete)
}

/// Fails if any backup was unreadable. Called after the listing is printed.
fn all_readable(unreadable: &[BackupError]) -> anyhow::Result<()> {
    if unreadable.is_empty() { Ok(()) } else { Err(No(reasons(unreadable)).into()) }
}

fn reasons(unreadable: &[BackupError]) -> String {
    let each = |error: &BackupError| exit::sentence(anyhow::Chain::new(error));
    unreadable.iter().map(each).collect::<Vec<_>>().join("; ")
}

/// Returns a warning if `flag`, or else the `backup` setting, may not lead to the intended place.
pub(super) fn target_warning(config: &Settings, flag: Option<&str>) -> Option<String> {
    let location = match flag {
        Some(place) => Location::new(place, false, &config.data_dir.value),
        None => config.backup_location(),
    };
    let location = location?;
    let concern = location.concern().map(|Concern { reason, next }| format!("{reason}; {next}"));
    Some(format!("backup: {}", concern.or_else(|| location.remark())?))
}

/// Prints the [`target_warning`], if any.
pub(crate) fn warn_of_target(config: &Settings, flag: Option<&str>) {
    if let Some(warning) = target_warning(config, flag) {
        aside(&format!("warning: {warning}"));
    }
}

fn target_of(config: &Settings, place: &BackupTarget) -> anyhow::Result<Box<dyn Target>> {
    let given = place.target.as_deref();
    let own = config.backup_target();
    let place = given.or(own.as_deref()).inspect(|it| backup_wait::reach(it));
    warn_of_target(config, given);
    let of_game = DataDir::new(&config.data_dir.value).game_backups();
    if place.is_none() && of_game.exists() {
        return Ok(Box::new(Directory::new(&of_game)));
    }
    let place = place.ok_or_else(|| {
        Usage(
            "no backup target is configured: use --target DIR, or start the node once with \
             --backup DIR"
                .into(),
        )
    })?;
    Ok(target::open(place, &config.data_dir.value)?)
}

/// Returns the name or path of the file that `error` concerns.
fn file_of(error: &BackupError) -> Option<&str> {
    match error {
        BackupError::NotBackup { name: file }
        | BackupError::Foreign { name: file, .. }
        | BackupError::Damaged { name: file, .. }
        | BackupError::Missing { name: file, .. }
        | BackupError::Io { place: file, .. } => Some(file),
        BackupError::Journal(_) | BackupError::Exists { .. } => None,
    }
}

/// Verifies the backup `name`, or else this node's highest, with the backups it depends on.
fn select(
    data_dir: &DataDir,
    target: &dyn Target,
    keypair: &Keypair,
    name: Option<&str>,
) -> anyhow::Result<Intact> {
    let mut listing = backup::list_with_key(target, keypair, name)?;
    let network = data_dir.genesis().ok().map(|genesis| genesis.network());
    let wanted = listing.backups.iter().filter(|backup| match name {
        Some(name) => backup.name == name,
        None => backup.origin.peer == keypair.peer(),
    });
    // Without a genesis, the key's most recent backup determines the network.
    let Some(found) = wanted.max_by_key(|backup| Some(backup.origin.network) == network).cloned()
    else {
        if let Some(name) = name {
            listing
                .unreadable
                .retain(|error| file_of(error).is_some_and(|file| file.contains(name)));
        }
        let name = name.map_or("of this identity".to_owned(), |name| format!("named {name}"));
        let missing = Usage(format!("there is no backup {name} in {}", describe(target)));
        return Err(listing.unreadable.pop().map_or(missing.into(), Into::into));
    };
    let mut catalog = Catalog::of(target, listing, found.origin, unix_seconds());
    let highest = catalog.height();
    let intact =
        if name.is_some() { catalog.verify(&found, keypair)? } else { best(catalog, keypair)? };
    if highest > intact.verified.height {
        let blocks = grouped(highest.0 - intact.verified.height.0);
        aside(&format!("warning: another backup has more final blocks: {blocks} beyond this one"));
    }
    Ok(intact)
}

fn best(catalog: Catalog<'_>, keypair: &Keypair) -> anyhow::Result<Intact> {
    let choice = catalog.choose(keypair)?;
    for warning in choice.warnings {
        aside(&format!("warning: {}", sentence(&warning.into())));
    }
    let Some(obstacle) = choice.obstacle else {
        return choice.intact.ok_or_else(|| Usage("there is no usable backup".into()).into());
    };
    if let Some(last) = choice.intact.as_ref().and_then(|intact| intact.chain.last()) {
        let height = grouped(last.newest.0);
        aside(&format!(
            "to use the highest intact backup, of height {height}, name it: {}",
            last.name
        ));
    }
    Err(obstacle.into())
}

fn print_verified(
    Intact { chain, verified }: &Intact,
    (target, keypair): (&dyn Target, &Keypair),
    plan: Option<&Restore<'_>>,
    restored: bool,
    damaged: Option<Vec<String>>,
    output: Output,
) -> anyhow::Result<()> {
    let last = chain.last().expect("a verified chain has a backup");
    let attachment = AttachmentView::read(target, last, Some(keypair));
    // A restore also uses the secrets of other backups, and gives its own advice.
    if let Some(warning) = attachment.warning().filter(|_| plan.is_none()) {
        aside(&warning);
    }
    let view = VerifiedView {
        attachment,
        damaged,
        backup: last.name.clone(),
        files: chain.len(),
        height: verified.height.0,
        state_root: verified.state_root.to_string(),
        restored,
        lost_blocks: plan.map_or(0, |plan| plan.lost_blocks),
        aside: plan.and_then(|plan| plan.aside.as_ref()).map(|path| path.display().to_string()),
    };
    output.answer(&view, || {
        let VerifiedView { backup, files, height, state_root, .. } = &view;
        let height = grouped(*height);
        let mut lines = vec![format!(
            "{backup} is intact: height {height}, state {state_root}, files read: {files}"
        )];
        lines.push(view.attachment.words());
        if let Some(aside) = &view.aside {
            let verb = if restored { "moved" } else { "would move" };
            let lost = grouped(view.lost_blocks);
            lines.push(format!(
                "{verb} the journal to {aside}; final blocks that the backup lacks: {lost}"
            ));
        }
        if restored {
            lines.push("restored".into());
        }
        lines.join("\n")
    })
}

impl View {
    fn of(backup: &Backup) -> Self {
        Self {
            name: backup.name.clone(),
            created: backup.created,
            full: backup.after == Height(0),
            after: backup.after.0,
            height: backup.newest.0,
            bytes: backup.bytes,
            network: backup.origin.network.to_string(),
            peer: backup.origin.peer.to_string(),
            attachment: None,
        }
    }

    fn words(&self) -> String {
        let (height, bytes) = (grouped(self.height), grouped(self.bytes));
        let what = match self.full {
            true => "full".into(),
            false => format!("after height {}", grouped(self.after)),
        };
        let time = Timestamp::from_second(self.created.cast_signed()).unwrap_or(Timestamp::MAX);
        let time =
            time.to_zoned_datetime(TimeZone::system()).strftime("%Y-%m-%d %H:%M:%S").to_string();
        let name = &self.name;
        let secrets = self.attachment.as_ref().map(|files| format!("; {}", files.words()));
        let secrets = secrets.unwrap_or_default();
        format!("{name:<32} up to height {height}, {what}, {bytes} bytes, made {time}{secrets}")
    }
}
