//! The idempotency keys that an attachment shares with earlier ones, instead of storing them again.
//!
//! It names two *holders*, either of which has those lines, and stores only the later lines. Holders
//! share nothing themselves, and belong to backups that this one needs anyway, so pruning keeps them
//! without reading any attachment. No clock is involved: the log is restored byte for byte.

use bitcraps_protocol::identity::Keypair;
use bitcraps_protocol::wire::{Hash, decode, encode};
use serde::{Deserialize, Serialize};

use super::attachment::Attachment;
use super::{Backup, BackupError, Target, attachment_name};
use crate::idempotency_log::{FILE, HEADER};

/// The attachment's entry for the [`Reference`]. It is no file of the data directory.
pub(super) const ENTRY: &str = "idempotency-keys.shared";
/// Fewer bytes are stored again.
const MIN_SHARED_BYTES: usize = 4096;

/// The lines that belong between the header of the attached log and its other lines.
#[derive(Serialize, Deserialize)]
struct Reference {
    holders: Vec<Holder>,
    bytes: u32,
    hash: Hash,
}

#[derive(Serialize, Deserialize)]
struct Holder {
    /// The name of the backup.
    name: String,
    /// The position of the lines in its log.
    offset: u32,
}

impl Attachment {
    /// Replaces the first keys with a reference, if two of the `ancestors`, oldest first, have them.
    pub(super) fn share_keys(
        &mut self,
        target: &dyn Target,
        ancestors: &[Backup],
        keypair: &Keypair,
    ) {
        let Some(lines) = self.get(FILE).and_then(|log| log.strip_prefix(HEADER.as_bytes())) else {
            return;
        };
        if lines.len() < MIN_SHARED_BYTES {
            return;
        }
        let logs = read_holders(target, ancestors, keypair);
        let Some(reference) = logs.and_then(|logs| Reference::find(lines, &logs)) else { return };
        let rest = [HEADER.as_bytes(), &lines[reference.bytes as usize..]].concat();
        self.0.extend([(FILE.into(), rest), (ENTRY.into(), encode(&reference))]);
    }

    /// Puts back the keys that this attachment of `backup` shares. If both holders are lost, only the
    /// later keys remain: the other files must still be restored.
    pub(super) fn complete_keys(
        &mut self,
        target: &dyn Target,
        backup: &Backup,
        keypair: &Keypair,
    ) -> Result<(), BackupError> {
        let Some(reference) = self.reference() else { return Ok(()) };
        self.0.remove(ENTRY);
        let mut unreadable = None;
        for Holder { name, offset } in &reference.holders {
            let holder = match Self::read_stored(target, name, backup.origin, keypair) {
                Ok(Some(holder)) => holder,
                Ok(None) | Err(BackupError::Damaged { .. }) => continue,
                Err(error) => {
                    unreadable = Some(error);
                    continue;
                }
            };
            let shared = holder
                .get(FILE)
                .and_then(|log| log.get(*offset as usize..)?.get(..reference.bytes as usize));
            if let Some(shared) = shared.filter(|shared| hash(shared) == reference.hash) {
                let rest = self.get(FILE).and_then(|log| log.get(HEADER.len()..));
                let log = [HEADER.as_bytes(), shared, rest.unwrap_or_default()].concat();
                self.0.insert(FILE.into(), log);
                return Ok(());
            }
        }
        if let Some(error) = unreadable {
            return Err(error);
        }
        let files: Vec<_> =
            reference.holders.iter().map(|holder| attachment_name(&holder.name)).collect();
        tracing::warn!(
            "{} lacks its older idempotency keys; copy an intact {} beside it",
            backup.name,
            files.join(" or ")
        );
        Ok(())
    }

    /// Returns the names of the backups with which it shares keys.
    pub(super) fn holders(&self) -> Vec<String> {
        let holders = self.reference().into_iter().flat_map(|reference| reference.holders);
        holders.map(|holder| holder.name).collect()
    }

    fn reference(&self) -> Option<Reference> {
        let bytes = self.get(ENTRY)?;
        decode(bytes, bytes.len()).ok()
    }
}

impl Reference {
    /// Refers to as many of the first `lines` as all `logs` have, unless most lines are new.
    fn find(lines: &[u8], logs: &[(String, Vec<u8>)]) -> Option<Self> {
        let first = lines.split_inclusive(|byte| *byte == b'\n').next()?;
        let mut shared = lines;
        let mut holders = Vec::new();
        for (name, log) in logs {
            // The oldest keys may have expired since, or have no room any more.
            let offset = memchr::memmem::find(log, first)?;
            let equal = shared.iter().zip(&log[offset..]).take_while(|(new, old)| new == old);
            shared = &shared[..equal.count()];
            holders.push(Holder { name: name.clone(), offset: offset.try_into().ok()? });
        }
        let shared = &shared[..=memchr::memrchr(b'\n', shared)?];
        let bytes = shared.len().try_into().ok()?;
        (shared.len() >= lines.len() / 2).then(|| Self { holders, bytes, hash: hash(shared) })
    }
}

/// Reads the logs of the last ancestor's holders, or else of the last two ancestors, by name. Returns
/// `None` unless both are intact and whole.
fn read_holders(
    target: &dyn Target,
    ancestors: &[Backup],
    keypair: &Keypair,
) -> Option<Vec<(String, Vec<u8>)>> {
    let read = |backup: &Backup| {
        Attachment::read_stored(target, &backup.name, backup.origin, keypair).ok().flatten()
    };
    let [previous, last] = ancestors.last_chunk()?;
    let mut names = read(last)?.holders();
    if names.is_empty() {
        names = vec![previous.name.clone(), last.name.clone()];
    }
    let whole_log = |name: String| {
        let holder = read(ancestors.iter().find(|backup| backup.name == name)?);
        let mut holder = holder.filter(|holder| holder.get(ENTRY).is_none())?;
        Some((name, holder.0.remove(FILE)?))
    };
    names.into_iter().map(whole_log).collect()
}

fn hash(lines: &[u8]) -> Hash {
    Hash::of_bytes("bitcraps 2026 shared keys", lines)
}
