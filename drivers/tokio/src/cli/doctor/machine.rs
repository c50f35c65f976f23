//! Checks that do not need the node: its files, disk, backups and the system clock.

use std::fs;
use std::time::{Duration, SystemTime};

use bitcraps_host::api::CheckView;
use bitcraps_host::backup::{self, Listing};
use bitcraps_host::identity::{IdentityError, given_passphrase};
use bitcraps_host::{Identity, exit, journal};
use bitcraps_tokio::backup::{EVERY, target, unix_seconds};
use bitcraps_tokio::config::Config;
use bitcraps_tokio::data_dir::{DataDir, DataDirError};

use super::{Finding, check};
use crate::cli::exit::sentence;

/// The minimum free disk space; a month of play can use this much.
const MIN_FREE_BYTES: u64 = 2_000_000_000;
/// How far in the future a modification time may be, since file systems round timestamps.
const MTIME_TOLERANCE: Duration = Duration::from_secs(5);
/// The maximum age of the newest backup, and of the last verification.
const MAX_BACKUP_AGE_SECS: u64 = 2 * EVERY.as_secs();
const VERIFIED_DAYS: u64 = 35;

pub(super) fn checks(config: &Config, data_dir: &DataDir) -> Vec<CheckView> {
    let mut checks = vec![
        check("identity", identity(data_dir)),
        check("network", network(data_dir)),
        check("disk", disk(data_dir)),
        check("clock", clock(data_dir)),
    ];
    if config.backup.value.is_some() {
        checks.push(check("backups", backups(config, data_dir)));
    }
    checks
}

fn identity(data_dir: &DataDir) -> Finding {
    let next = "see the error; `bitcraps key import` restores it from its recovery phrase";
    match Identity::outside(data_dir.directory()) {
        Ok(None) => Ok("none yet; the first start creates one".into()),
        Ok(Some(outside)) if !outside.is_sealed => Ok("not sealed; see `bitcraps key seal`".into()),
        Ok(Some(_)) => match given_passphrase() {
            Ok(Some(passphrase)) => match Identity::load(data_dir.directory(), Some(&passphrase)) {
                Ok(_) => Ok("sealed, and the passphrase is correct".into()),
                Err(error) => Err((error.to_string(), next)),
            },
            Ok(None) => Ok("sealed; the passphrase is needed at startup".into()),
            Err(error) => {
                let next = "fix BITCRAPS_PASSPHRASE_FILE or BITCRAPS_PASSPHRASE";
                Err((exit::sentence(anyhow::Chain::new(&error)), next))
            }
        },
        Err(error @ IdentityError::Exposed { .. }) => {
            Err((error.to_string(), "if anyone else has read it, create a new identity instead"))
        }
        Err(error) => Err((error.to_string(), next)),
    }
}

fn network(data_dir: &DataDir) -> Finding {
    match data_dir.genesis() {
        Ok(genesis) => Ok(format!("\"{}\", {}", genesis.name, genesis.network().short())),
        Err(error @ DataDirError::NoNetwork { .. }) => {
            Err((error.to_string(), "join a network, or check --data-dir"))
        }
        Err(error) => {
            Err((error.to_string(), "copy the file `genesis` from another node of the network"))
        }
    }
}

fn disk(data_dir: &DataDir) -> Finding {
    let directory = data_dir.directory();
    if matches!(directory.try_exists(), Ok(false)) {
        return Ok(format!("{} does not exist yet", directory.display()));
    }
    let probe = directory.join("doctor");
    let written = fs::write(&probe, "written");
    if let Err(error) = written.and_then(|()| fs::remove_file(&probe)) {
        let state = format!("cannot write to {}: {error}", directory.display());
        return Err((state, "fix the data directory's permissions, or use another --data-dir"));
    }
    let free = data_dir.free_bytes();
    let state = format!("{} MB free", free / 1_000_000);
    if free < MIN_FREE_BYTES {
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
                "at least {} s behind: the node's files have timestamps in the future",
                ahead.as_secs()
            );
            Err((state, "enable time synchronisation: `timedatectl set-ntp true`"))
        }
        _ => Ok("no file has a timestamp in the future".into()),
    }
}

fn backups(config: &Config, data_dir: &DataDir) -> Finding {
    let place = config.backup.value.as_deref().unwrap_or_default();
    let broken = "fix the `backup` setting, or the target's permissions";
    let failed = |error: anyhow::Error| (sentence(&error), broken);
    let target = target::open(place, data_dir.directory()).map_err(|it| failed(it.into()))?;
    let Listing { backups, unreadable } = backup::list(&*target).map_err(|it| failed(it.into()))?;
    if let Some(error) = unreadable.first() {
        let next = "remove it; old backups are not pruned until then";
        return Err((exit::sentence(anyhow::Chain::new(error)), next));
    }
    let own = Identity::outside(data_dir.directory()).ok().flatten().map(|it| it.address.peer);
    let newest = backups.iter().rfind(|backup| Some(backup.origin.peer) == own);
    let Some(newest) = newest else {
        let state = format!("no backup of this node in {}", target.place());
        return Err((state, "start the node, or run `bitcraps backup create`"));
    };
    let age = unix_seconds().saturating_sub(newest.created);
    if age > MAX_BACKUP_AGE_SECS {
        let state = format!("the newest, {}, is {} hours old", newest.name, age / 3600);
        return Err((state, "start the node, or run `bitcraps backup create`"));
    }
    let verified = data_dir.verified_at().map(|at| unix_seconds().saturating_sub(at) / 86_400);
    match verified {
        Some(days) if days <= VERIFIED_DAYS => Ok(format!("up to date, verified {days} days ago")),
        Some(_) | None => {
            let state = format!("up to date, but not verified in the last {VERIFIED_DAYS} days");
            Err((state, "run `bitcraps backup verify`, which replays the newest one"))
        }
    }
}
