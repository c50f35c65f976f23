//! Finds damage in backups without replaying the whole chain. Each pair is replayed before the next
//! one extends it, so an older file only has to be unchanged.

use bitcraps_protocol::block::Height;
use bitcraps_protocol::identity::Keypair;

use super::attachment::Attachment;
use super::file::Reader;
use super::pairs::{Pairs, with_copies};
use super::read::replay_from;
use super::{Backup, BackupError, Catalog, Target, Unusable, attachment_name};

/// The number of pairs at the end of a chain that are replayed. Two show that they fit together.
const REPLAYED_PAIRS: usize = 2;

impl Catalog<'_> {
    /// Reads the files of `backup`, and returns their faults.
    pub fn faults(&self, backup: &Backup, keypair: &Keypair) -> Vec<BackupError> {
        let blocks = authenticate(self.target, backup, keypair);
        let files = Attachment::read_stored(self.target, &backup.name, backup.origin, keypair);
        blocks.err().into_iter().chain(files.err()).collect()
    }

    /// Returns the attachments that have the older idempotency keys of `backup`, but are missing.
    pub fn missing_holders(&self, backup: &Backup, keypair: &Keypair) -> Vec<String> {
        // Damage and read errors are among the faults.
        let files = Attachment::read_stored(self.target, &backup.name, backup.origin, keypair);
        let holders = files.iter().flatten().flat_map(Attachment::holders);
        let missing = holders.filter(|name| matches!(self.target.read_attachment(name), Ok(None)));
        missing.map(|name| attachment_name(&name)).collect()
    }

    /// Returns the last block of a pair in `chain` that has lost a copy, if there is one.
    pub fn lost_copy(&self, chain: &[Backup]) -> Option<Height> {
        let pairs = Pairs::of(&self.backups);
        let last = chain.iter().rfind(|backup| backup.adds_blocks() && pairs.contains(backup))?;
        let Err(BackupError::Missing { height, .. }) = pairs.chain(last) else { return None };
        Some(height)
    }

    /// Like [`verify`](Self::verify), but replays only the last pairs and what follows them.
    pub(super) fn check(
        &mut self,
        last: &Backup,
        keypair: &Keypair,
    ) -> Result<Vec<Backup>, Unusable> {
        let (target, pairs) = (self.target, Pairs::of(&self.backups));
        let check = |chain: &[Backup]| {
            let paired = chain.iter().take_while(|backup| pairs.contains(backup)).count();
            let first = paired.saturating_sub(REPLAYED_PAIRS);
            chain[..first].iter().try_for_each(|old| authenticate(target, old, keypair))?;
            replay_from((target, chain), first, keypair, |_| {})
        };
        self.read(last, check).map(|(chain, ())| chain)
    }

    /// Shortens a `chain` of pairs until both copies of each can be read. Unless it `reads_all`, it
    /// trusts all but the last ones.
    pub(super) fn intact_pairs(
        &self,
        mut chain: Vec<Backup>,
        reads_all: bool,
        keypair: &Keypair,
    ) -> Vec<Backup> {
        let recent = |chain: &[Backup]| chain.len().saturating_sub(REPLAYED_PAIRS);
        let first = if reads_all { 0 } else { recent(&chain) };
        for index in first..chain.len() {
            let copies = with_copies(&self.backups, &chain[index..=index]);
            let read =
                || copies.iter().try_for_each(|copy| authenticate(self.target, copy, keypair));
            // One failed request to a bucket is no reason to upload a year again.
            if let Err(error) = read().or_else(|_| read()) {
                tracing::warn!(%error, "backing up its blocks again; check the target's disk");
                chain.truncate(index);
                break;
            }
        }
        if !chain.is_empty()
            && let Err(error) = replay_from((self.target, &chain), recent(&chain), keypair, |_| {})
        {
            if !reads_all {
                return self.intact_pairs(chain, true, keypair);
            }
            tracing::warn!(%error, "making a new full backup; check the target's disk");
            chain.clear();
        }
        chain
    }
}

/// Decrypts `backup`, which fails if any byte has changed.
fn authenticate(
    target: &dyn Target,
    backup: &Backup,
    keypair: &Keypair,
) -> Result<(), BackupError> {
    let mut reader = Reader::open(target, backup, keypair)?;
    while reader.item()?.is_some() {}
    Ok(())
}
