//! Backups under a name that the operator chose. The original name holds the height of the newest
//! block; without it, finding that takes the key.

use std::io::{self, Read as _};

use bitcraps_protocol::identity::Keypair;

use super::read::content_height;
use super::{
    Backup, BackupError, EXTENSION, HEADER_BYTES, Header, Listing, Target, is_listed, list,
};

/// Like [`list`], but also recognizes the renamed backups of `keypair`. `named` is a file to examine
/// whatever its name ends with.
#[doc(hidden)]
pub fn list_with_key(
    target: &dyn Target,
    keypair: &Keypair,
    named: Option<&str>,
) -> Result<Listing, BackupError> {
    let Listing { mut backups, history, unreadable } = list(target)?;
    let mut remaining = Vec::new();
    for error in unreadable {
        let BackupError::NotBackup { name } = &error else {
            remaining.push(error);
            continue;
        };
        // A copy of a history file under another name is no backup.
        match name.ends_with(EXTENSION).then(|| identify(target, name, keypair)).flatten() {
            Some(backup) => backups.push(backup),
            None => remaining.push(error),
        }
    }
    let unlisted = named.filter(|name| !is_listed(name));
    backups.extend(unlisted.and_then(|name| identify(target, name, keypair)));
    backups.sort_by_key(Backup::recency);
    Ok(Listing { backups, history, unreadable: remaining })
}

/// Describes the file `name` from its content, if it is a backup of `keypair`. It is not verified.
fn identify(target: &dyn Target, name: &str, keypair: &Keypair) -> Option<Backup> {
    let mut file = target.open(name).ok()?;
    let mut header = [0; HEADER_BYTES];
    file.read_exact(&mut header).ok()?;
    let Header { origin, created, after, .. } = Header::decode(&header)?;
    if origin.peer != keypair.peer() {
        return None;
    }
    let bytes = HEADER_BYTES as u64 + io::copy(&mut file, &mut io::sink()).ok()?;
    let name = name.to_owned();
    let backup = Backup { name, origin, created, after, newest: after, bytes, tags: None };
    Some(Backup { newest: content_height(target, &backup, keypair)?, ..backup })
}
