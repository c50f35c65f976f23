//! Checks that do not need the node: its disk, its backups and the system clock.

use std::fs;
use std::time::{Duration, SystemTime};

use bitcraps_api::ConditionView;
use bitcraps_host::api::CheckView;
use bitcraps_host::config::Settings;
use bitcraps_protocol::night::counted;
use bitcraps_store::backup::location::Concern;
use bitcraps_store::backup::{Catalog, Directory, EVERY};
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::journal::Origin;
use bitcraps_store::role::Role;
use bitcraps_store::{Identity, backup, journal};
use bitcraps_tokio_node::backup::{target, unix_seconds};

use super::{Finding, check, forecast};
use crate::cli::exit::sentence;
use crate::cli::restore::backup_wait;

/// The minimum free disk space; a month of play can use this much.
const MIN_FREE_BYTES: u64 = 2_000_000_000;
/// The same for a light node or relay, which stores no blocks.
const MIN_FREE_BYTES_WITHOUT_BLOCKS: u64 = 50_000_000;
/// How far in the future a modification time may be, since file systems round timestamps.
const MTIME_TOLERANCE: Duration = Duration::from_secs(5);
/// The maximum age of the newest backup, and of the last verification.
const MAX_BACKUP_AGE_SECS: u64 = 2 * EVERY.as_secs();
const VERIFIED_DAYS: u64 = 35;
const DAY_SECS: u64 = 86_400;

pub(super) fn checks(
    config: &Settings,
    data_dir: &DataDir,
    role: Role,
    running: Option<&ConditionView>,
) -> Vec<CheckView> {
    let mut checks = vec![check("disk", disk(data_dir, role)), check("clock", clock(data_dir))];
    if role == Role::Full
        && let Some(place) = config.backup_target()
    {
        checks.push(check("backups", backups(config, &place, data_dir, running)));
    }
    if let Some(origin) = origin(data_dir).filter(|_| data_dir.game_backups().exists()) {
        checks.push(check("game backups", game_backups(data_dir, origin)));
    }
    if role == Role::Full {
        let warnings = forecast::warnings(config, data_dir);
        checks.extend(warnings.into_iter().map(|warning| check("disk space", Ok(warning))));
    }
    checks
}

fn origin(data_dir: &DataDir) -> Option<Origin> {
    let peer = Identity::outside(data_dir.directory()).ok()??.address.peer;
    Some(Origin { network: data_dir.genesis().ok()?.network(), peer })
}

fn game_backups(data_dir: &DataDir, origin: Origin) -> Finding {
    let next = "check the directory `game-backups`";
    let target = Directory::new(&data_dir.game_backups());
    let catalog = Catalog::open(&target, origin, unix_seconds());
    let catalog = catalog.map_err(|error| (sentence(&error.into()), next))?;
    let state = format!(
        "{}, up to block {}",
        counted(catalog.backups.len() as u64, "backup"),
        catalog.height()
    );
    catalog.problem().map_or(Ok(state), |problem| Err((problem, next)))
}

fn disk(data_dir: &DataDir, role: Role) -> Finding {
    let directory = data_dir.directory();
    if directory.is_symlink() && !directory.exists() {
        return Err((format!("the link {} is broken", directory.display()), "mount its disk"));
    }
    if matches!(directory.try_exists(), Ok(false)) {
        return Ok(format!("{} does not exist yet", directory.display()));
    }
    let free = data_dir.free_bytes();
    let state = format!("{} MB free", free / 1_000_000);
    if free < if role == Role::Full { MIN_FREE_BYTES } else { MIN_FREE_BYTES_WITHOUT_BLOCKS } {
        return Err((state, "free up space: a node stops when its disk is full"));
    }
    Ok(state)
}

/// Detects a clock that was set back, from modification times in the future.
fn clock(data_dir: &DataDir) -> Finding {
    let directories = [data_dir.directory().to_owned(), journal::directory(data_dir.directory())];
    let files = directories.iter().filter_map(|place| fs::read_dir(place).ok()).flatten().flatten();
    let newest = files.filter_map(|file| file.metadata().ok()?.modified().ok()).max();
    match newest.map(|newest| newest.duration_since(SystemTime::now())) {
        Some(Ok(ahead)) if ahead > MTIME_TOLERANCE => {
            let state = format!(
                "the node's files have timestamps in the future: either the clock was ahead \
                 earlier, or it is now at least {} s behind",
                ahead.as_secs()
            );
            let next = "if this machine's date and time are right, leave them. Otherwise enable \
                        time synchronisation: `timedatectl set-ntp true`";
            Err((state, next))
        }
        _ => Ok("no file has a timestamp in the future".into()),
    }
}

fn backups(
    config: &Settings,
    place: &str,
    data_dir: &DataDir,
    running: Option<&ConditionView>,
) -> Finding {
    // A running node may have another working directory, and knows whether that has changed.
    let life = running.and_then(|condition| condition.life.as_ref());
    let is_in_place = life.is_some_and(|it| it.reasons.iter().all(|it| it.part != "backup-target"));
    backup_wait::reach(place);
    let location =
        config.backup_location().map(|it| if is_in_place { it.as_recorded() } else { it });
    if let Some(Concern { reason, next }) = location.as_ref().and_then(|it| it.concern()) {
        return Err((reason, next));
    }
    let broken = "fix the `backup` setting, or the target's permissions";
    let failed = |error: anyhow::Error| (sentence(&error), broken);
    let directory = location.as_ref().and_then(|it| it.directory().to_str());
    let place = directory.unwrap_or(place);
    let target = target::open(place, data_dir.directory()).map_err(|it| failed(it.into()))?;
    let listing = backup::list(&*target).map_err(|it| failed(it.into()))?;
    let catalog = origin(data_dir).map(|own| Catalog::of(&*target, listing, own, unix_seconds()));
    if let Some(problem) = catalog.as_ref().and_then(Catalog::problem) {
        return Err((problem, "see `bitcraps backup list`"));
    }
    let backups = catalog.map(|catalog| catalog.backups).unwrap_or_default();
    let Some(newest) = backups.last() else {
        let state = format!("no backup of this node in {}", target.place());
        return Err((state, "start the node, or run `bitcraps backup create`"));
    };
    let age = unix_seconds().saturating_sub(newest.created);
    if age > MAX_BACKUP_AGE_SECS {
        let state = format!("the newest, {}, is {} old", newest.name, counted(age / 3600, "hour"));
        return Err((state, "start the node, or run `bitcraps backup create`"));
    }
    let oldest = backups.first().unwrap_or(newest);
    let days = |at| unix_seconds().saturating_sub(at) / DAY_SECS;
    let state = verification(data_dir.verified_at().map(days), days(oldest.created))?;
    let same_disk = location.as_ref().filter(|it| it.shares_disk());
    let same_disk = same_disk.map(|_| "they are on the same disk as the data directory".into());
    let missing = location.as_ref().and_then(|it| it.missing_disk());
    let missing = missing.map(|Concern { reason, next }| format!("warning: {reason}; {next}"));
    let parts = [missing.or(Some(state)), same_disk, location.and_then(|it| it.relative_remark())];
    Ok(parts.into_iter().flatten().collect::<Vec<_>>().join("; "))
}

/// Judges the days since the last verification, given the age of the oldest backup in days.
fn verification(days: Option<u64>, oldest_days: u64) -> Finding {
    let next = "run `bitcraps backup verify`, which replays the newest one";
    match days {
        Some(days @ ..=VERIFIED_DAYS) => {
            Ok(format!("up to date, verified {} ago", counted(days, "day")))
        }
        Some(days) => Err((format!("up to date, but last verified {days} days ago"), next)),
        None if oldest_days == 0 => Ok(format!("up to date, not verified yet; {next}")),
        None => Err(("up to date, but never verified".into(), next)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backups_need_a_verification_after_their_first_day() {
        let problem = |days, oldest| verification(days, oldest).err().map(|(state, _)| state);
        assert_eq!(problem(None, 0), None);
        assert_eq!(problem(None, 1).unwrap(), "up to date, but never verified");
        assert_eq!(problem(Some(35), 30), None);
        assert_eq!(problem(Some(36), 30).unwrap(), "up to date, but last verified 36 days ago");
    }
}
