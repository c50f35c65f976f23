//! What can be seen from outside of the node: its files, its disk, its backups and the clock.

use std::fs;
use std::time::{Duration, SystemTime};

use bitcraps_host::api::CheckView;
use bitcraps_host::backup::{self, Listing};
use bitcraps_host::identity::{IdentityError, given_passphrase};
use bitcraps_host::{Identity, exit, journal};
use bitcraps_tokio::backup::target;
use bitcraps_tokio::backup::{EVERY, unix_seconds};
use bitcraps_tokio::config::Config;
use bitcraps_tokio::data_dir::{DataDir, DataDirError};

use super::check;

/// Less than this is used up by a month of play.
const ROOM: u64 = 2_000_000_000;
/// How far a file may be from the future, because disks round times.
const ROUNDING: Duration = Duration::from_secs(5);
/// How old the newest backup may be, and the last verification.
const STALE: u64 = 2 * EVERY.as_secs();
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

type Found = Result<String, (String, &'static str)>;

fn identity(data_dir: &DataDir) -> Found {
    let said = "the message says what to do; `bitcraps key import` restores it from its 24 words";
    match Identity::outside(data_dir.directory()) {
        Ok(None) => Ok("none yet; the first start makes one".into()),
        Ok(Some(outside)) if !outside.is_sealed => Ok("not sealed: `bitcraps key seal`".into()),
        Ok(Some(_)) => match given_passphrase() {
            Ok(Some(passphrase)) => match Identity::load(data_dir.directory(), Some(&passphrase)) {
                Ok(_) => Ok("sealed, and the passphrase fits".into()),
                Err(error) => Err((error.to_string(), said)),
            },
            Ok(None) => Ok("sealed; a start asks for its passphrase".into()),
            Err(error) => {
                let next = "correct BITCRAPS_PASSPHRASE_FILE or BITCRAPS_PASSPHRASE";
                Err((exit::sentence(anyhow::Chain::new(&error)), next))
            }
        },
        Err(error @ IdentityError::Exposed { .. }) => {
            Err((error.to_string(), "if somebody has read it, make a new identity instead"))
        }
        Err(error) => Err((error.to_string(), said)),
    }
}

fn network(data_dir: &DataDir) -> Found {
    match data_dir.genesis() {
        Ok(genesis) => Ok(format!("\"{}\", {}", genesis.name, genesis.network().short())),
        Err(error @ DataDirError::NoNetwork { .. }) => {
            Err((error.to_string(), "join a network, or name the right --data-dir"))
        }
        Err(error) => {
            Err((error.to_string(), "copy the file `genesis` from another node of the network"))
        }
    }
}

fn disk(data_dir: &DataDir) -> Found {
    let directory = data_dir.directory();
    if matches!(directory.try_exists(), Ok(false)) {
        return Ok(format!("{} does not exist yet", directory.display()));
    }
    let probe = directory.join("doctor");
    let written = fs::write(&probe, "written");
    if let Err(error) = written.and_then(|()| fs::remove_file(&probe)) {
        let state = format!("cannot write into {}: {error}", directory.display());
        return Err((state, "give the node's user the data directory, or name another one"));
    }
    let free = data_dir.free_bytes();
    let state = format!("{} MB are free", free / 1_000_000);
    if free < ROOM {
        return Err((state, "make room: a node stops when its disk is full"));
    }
    Ok(state)
}

/// A clock that was set back shows itself by files from the future.
fn clock(data_dir: &DataDir) -> Found {
    let places = [data_dir.directory().to_owned(), journal::directory(data_dir.directory())];
    let files = places.iter().filter_map(|place| fs::read_dir(place).ok()).flatten().flatten();
    let newest = files.filter_map(|file| file.metadata().ok()?.modified().ok()).max();
    match newest.map(|newest| newest.duration_since(SystemTime::now())) {
        Some(Ok(ahead)) if ahead > ROUNDING => {
            let state = format!(
                "it is at least {} s behind: the node has written files later than that",
                ahead.as_secs()
            );
            Err((state, "switch on time synchronisation: `timedatectl set-ntp true`"))
        }
        _ => Ok("later than all files".into()),
    }
}

fn backups(config: &Config, data_dir: &DataDir) -> Found {
    let place = config.backup.value.as_deref().unwrap_or_default();
    let broken = "correct `backup` in the settings, or the permissions there";
    let target = match target::open(place, data_dir.directory()) {
        Ok(target) => target,
        Err(error) => return Err((exit::sentence(anyhow::Chain::new(&error)), broken)),
    };
    let Listing { backups, unreadable } = match backup::list(&*target) {
        Ok(listing) => listing,
        Err(error) => return Err((exit::sentence(anyhow::Chain::new(&error)), broken)),
    };
    if let Some(error) = unreadable.first() {
        let next = "remove it: until then no old backup is deleted";
        return Err((exit::sentence(anyhow::Chain::new(error)), next));
    }
    let own = Identity::outside(data_dir.directory()).ok().flatten().map(|it| it.address.peer);
    let newest = backups.iter().rfind(|backup| Some(backup.origin.peer) == own);
    let Some(newest) = newest else {
        let state = format!("there is none of this node in {}", target.place());
        return Err((state, "start the node, or run `bitcraps backup create`"));
    };
    let age = unix_seconds().saturating_sub(newest.created);
    if age > STALE {
        let state = format!("the newest, {}, is {} hours old", newest.name, age / 3600);
        return Err((state, "start the node, or run `bitcraps backup create`"));
    }
    let verified = data_dir.verified_at().map(|at| unix_seconds().saturating_sub(at) / 86_400);
    match verified {
        Some(days) if days <= VERIFIED_DAYS => Ok(format!("fresh, and verified {days} days ago")),
        Some(_) | None => {
            let state = format!("fresh, but none was verified for {VERIFIED_DAYS} days");
            Err((state, "run `bitcraps backup verify`: it replays the newest one"))
        }
    }
}
