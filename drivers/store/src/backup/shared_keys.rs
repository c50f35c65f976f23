//! Reads the idempotency keys that an attachment of 0.8.0 shares with earlier ones.
//!
//! It names two *holders*, either of which has those lines, and has only the later lines itself.

use bitcraps_protocol::identity::Keypair;
use bitcraps_protocol::wire::{Hash, decode};
use serde::{Deserialize, Serialize};

use super::attachment::Attachment;
use super::{Backup, BackupError, Target, attachment_name};
use crate::idempotency_log::{FILE, HEADER};

/// The attachment's entry for the [`Reference`]. It is no file of the data directory.
pub(super) const ENTRY: &str = "idempotency-keys.shared";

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
            let holder = match Self::read_separate(target, name, backup.origin, keypair) {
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

    fn reference(&self) -> Option<Reference> {
        let bytes = self.get(ENTRY)?;
        decode(bytes, bytes.len()).ok()
    }
}

fn hash(lines: &[u8]) -> Hash {
    Hash::of_bytes("bitcraps 2026 shared keys", lines)
}
