//! `backup …`: creates, lists, verifies, restores and prunes backups.

mod attachment;
mod damage;
mod listing;
mod prune;

use std::path::Path;

use bitcraps_host::config::Settings;
use bitcraps_protocol::block::Height;
use bitcraps_protocol::identity::Keypair;
use bitcraps_store::backup;
use bitcraps_store::backup::location::{Concern, Location};
use bitcraps_store::backup::{
    Backup, Catalog, Created, Directory, Intact, Kind, Listing, Restore, Retention, Subject,
    Target, Unusable,
};
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::lock::Lock;
use bitcraps_store::rescue::Restorer;
use bitcraps_tokio_node::backup::{target, unix_seconds};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde::Serialize;

use self::attachment::AttachmentView;
use crate::cli::args::{Backup as Command, BackupTarget};
use crate::cli::exit::{Usage, sentence};
use crate::cli::output::{Output, aside, grouped, plain};
use crate::cli::restore::advice::{self, identity};
use crate::cli::restore::backup_wait;

/// The number of backups that are read at once. A bucket has hundreds.
const CONCURRENT_READS: usize = 16;

#[derive(Debug, Serialize)]
struct View {
    name: String,
    created: u64,
    /// Whether it has all blocks up to `height`, not only those after `after`.
    full: bool,
    after: u64,
    height: u64,
    bytes: u64,
    network: String,
    peer: String,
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
    /// The first and the last of each run of earlier blocks that the files lack.
    missing_blocks: Vec<[u64; 2]>,
    /// The directory to which that journal is moved.
    aside: Option<String>,
    attachment: AttachmentView,
    /// The files that are damaged or unreadable, which only `verify` lists.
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
                backup_wait::reach_names(&location.directory().to_string_lossy());
            }
            if let Some(Concern { reason, next }) = location.and_then(|found| found.absence()) {
                return Err(Usage(format!("{reason}; {next}")).into());
            }
            create(config, &*open_target(config, &target)?, full, dry_run, output)
        }
        Command::List { target } => listing::list(&data_dir, &*target_of(config, &target)?, output),
        Command::Verify { target, name } => {
            let target = target_of(config, &target)?;
            let keypair = identity(&data_dir)?.keypair;
            let _progress = backup_wait::show_progress();
            let intact = select(&data_dir, &*target, &keypair, name.as_deref())?;
            let damaged = damage::find(&*target, &intact, name.is_none(), &keypair)?;
            if damaged.is_empty()
                && let Err(error) = data_dir.note_verified(unix_seconds())
            {
                aside(&format!("warning: cannot record the verification for metrics: {error}"));
            }
            let source = (&*target, &keypair);
            print_verified(&intact, source, None, false, Some(damaged.clone()), output)?;
            damage::fail(&damaged)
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
                advice::warn(&restorer.check_secrets(&intact.verified, &keypair, backups)?);
                let source = (&*target, &keypair);
                return print_verified(&intact, source, Some(&plan), false, None, output);
            }
            let warnings = restorer.restore_secrets(&intact.verified, &keypair, backups)?;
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
            let retention = retention(config, keep_days);
            let limits = prune::Limits { retention, unfinished_hours };
            prune::prune(&data_dir, &*target_of(config, &target)?, limits, dry_run, output)
        }
    }
}

fn retention(config: &Settings, days: u64) -> Retention {
    Retention { seconds: days.saturating_mul(24 * 60 * 60), blocks: config.history.value.blocks() }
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
    config: &Settings,
    target: &dyn Target,
    full: bool,
    dry_run: bool,
    output: Output,
) -> anyhow::Result<()> {
    let data_dir = DataDir::new(&config.data_dir.value);
    let genesis = data_dir.genesis()?;
    let keypair = identity(&data_dir)?.keypair;
    let subject = Subject::new(data_dir.directory(), &genesis, &keypair);
    let (origin, now) = (subject.origin(), unix_seconds());
    // A full backup needs no permission to list the target.
    let unlisted = || Catalog::of(target, Listing::default(), origin, now);
    let mut catalog =
        Catalog::of_names(target, origin, now).or_else(|error| full.then(unlisted).ok_or(error))?;
    if dry_run {
        let damage = subject.damage()?;
        target.check_writable()?;
        output.words(&format!("would back up everything to {}", target.place()))?;
        return damage.map_or(Ok(()), |damage| Err(damage.into()));
    }
    let subject = subject.private(catalog.is_private(&keypair));
    let kind = if full { Kind::Full } else { Kind::Requested };
    let Created { backup, fault } = subject.create(&mut catalog, kind)?;
    let _progress = backup_wait::show_progress();
    let stored = |what| format!("backed up only {what}, up to block {}", grouped(backup.newest.0));
    let gap = subject.add_history(&mut catalog, &backup, retention(config, backup::KEPT_DAYS));
    if let Some(fault) = fault {
        return Err(anyhow::Error::new(fault).context(stored("what can be read")));
    }
    let gap =
        gap.map_err(|error| anyhow::Error::new(error).context(stored("the newest blocks")))?;
    for warning in catalog.shortfall(&backup, &keypair).into_iter().chain(gap) {
        aside(&format!("warning: {warning}"));
    }
    output.answer(&View::of(&backup), || View::of(&backup).words())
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
    place.target.clone().or_else(|| config.backup_target()).inspect(|it| backup_wait::reach(it));
    open_target(config, place)
}

fn open_target(config: &Settings, place: &BackupTarget) -> anyhow::Result<Box<dyn Target>> {
    let given = place.target.as_deref();
    let own = config.backup_target();
    let place = given.or(own.as_deref());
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

/// Verifies the backup or history file `name`, or else the node's default backup.
fn select(
    data_dir: &DataDir,
    target: &dyn Target,
    keypair: &Keypair,
    name: Option<&str>,
) -> anyhow::Result<Intact> {
    let mut listing = backup::list_with_key(target, keypair, name)?;
    let network = data_dir.genesis().ok().map(|genesis| genesis.network());
    let history = listing.history.iter().filter(|_| name.is_some());
    let wanted = listing.backups.iter().chain(history).filter(|backup| match name {
        Some(name) => backup.name == name,
        None => backup.origin.peer == keypair.peer(),
    });
    // Without a genesis, the key's most recent backup determines the network.
    let Some(found) = wanted.max_by_key(|backup| Some(backup.origin.network) == network).cloned()
    else {
        if let Some(name) = name {
            listing.unreadable.retain(|error| error.file().is_some_and(|file| file.contains(name)));
        }
        let name = name.map_or("of this identity".to_owned(), |name| format!("named {name}"));
        let missing = Usage(format!("there is no backup {name} in {}", describe(target)));
        return Err(listing.unreadable.pop().map_or(missing.into(), Into::into));
    };
    let mut catalog = Catalog::of(target, listing, found.origin, unix_seconds());
    let highest = catalog.height();
    let intact = match name {
        Some(_) => catalog.verify(&found, keypair)?,
        None => best(data_dir, catalog, keypair)?,
    };
    let skipped = intact.skipped.iter().map(ToString::to_string);
    for warning in skipped.chain(intact.verified.missing.warning()) {
        aside(&format!("warning: {}", plain(&warning)));
    }
    if highest > intact.verified.height {
        let blocks = grouped(highest.0 - intact.verified.height.0);
        aside(&format!("warning: another backup has more final blocks: {blocks} beyond this one"));
    }
    Ok(intact)
}

fn best(data_dir: &DataDir, catalog: Catalog<'_>, keypair: &Keypair) -> anyhow::Result<Intact> {
    let choice = match catalog.choose(keypair) {
        Err(Unusable::Undecided(branches)) => {
            let question = advice::guide(data_dir).branch_question(&*branches);
            return Err(Usage(question.to_string()).into());
        }
        choice => choice?,
    };
    for warning in choice.warnings {
        aside(&format!("warning: {}", sentence(&warning.into())));
    }
    let Some(obstacle) = choice.obstacle else {
        return choice.intact.ok_or_else(|| Usage("there is no usable backup".into()).into());
    };
    if let Some(last) = choice.intact.as_ref().and_then(|intact| intact.chain.last()) {
        let height = grouped(last.newest.0);
        aside(&format!(
            "to use the last intact backup, of height {height}, name it: {}",
            last.name
        ));
    }
    Err(obstacle.into())
}

fn print_verified(
    Intact { chain, verified, .. }: &Intact,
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
        missing_blocks: verified.missing.heights(),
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
        }
    }

    fn words(&self) -> String {
        let (height, bytes) = (grouped(self.height), grouped(self.bytes));
        let what = match self.full {
            true => "full".into(),
            false => format!("with the blocks after {}", grouped(self.after)),
        };
        let time = Timestamp::from_second(self.created.cast_signed()).unwrap_or(Timestamp::MAX);
        let time =
            time.to_zoned_datetime(TimeZone::system()).strftime("%Y-%m-%d %H:%M:%S").to_string();
        let name = plain(&self.name);
        format!("{name:<32} up to height {height}, {what}, {bytes} bytes, made {time}")
    }
}
