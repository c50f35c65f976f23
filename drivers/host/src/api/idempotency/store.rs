//! The durable map from idempotency keys to transactions: a log of changes, held in memory and
//! rewritten when most of it is obsolete. Its format is in `protocol/docs/formats.md`.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{SignedTransaction, TableId, TransactionId};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::craps::{Dice, Round};
use bitcraps_protocol::wire::{Hash, decode, encode};
use bitcraps_store::files;
use bitcraps_store::idempotency_log::HEADER;
use serde::{Deserialize, Serialize};

use super::ScopedKey;
use super::expiry::{Jump, Now};
use crate::api::{InvitationView, hex, unhex};

/// The most keys of the owner, and of each plugin. None is evicted early: new ones are refused.
const OWNER_KEYS: usize = 100_000;
const PLUGIN_KEYS: usize = 20_000;
/// The most transactions without a key. The oldest is evicted.
const KEYLESS: usize = 4096;
/// Lines beyond two for each key at which the log is rewritten.
const SLACK_LINES: usize = 256;

pub(super) struct Store {
    path: PathBuf,
    scopes: SortedMap<Option<String>, SortedMap<Hash, Record>>,
    /// `None` if the file is missing or may end in a partial line, so that it must be rewritten.
    log: Option<File>,
    lines: usize,
    /// Whether the file has expired keys, or the copies of a restore.
    has_excess: bool,
    /// The refusals of earlier runs, which have not changed since.
    old_refusals: SortedSet<TransactionId>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Record {
    pub(super) fingerprint: Hash,
    /// The date from [`Now::date`], as corrected by [`Jump::date_after`] and by the final block.
    pub(super) created_ms: u64,
    pub(super) id: TransactionId,
    pub(super) invitation: Option<Box<InvitationView>>,
    pub(super) state: State,
    /// The transaction and `after` of a final record. The log has them in the preceding change.
    #[serde(skip)]
    pub(super) sent: Option<(Box<SignedTransaction>, Height)>,
    #[serde(skip)]
    pub(super) evidence: Evidence,
}

/// What confirms the [`State`] of a record.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Evidence {
    #[default]
    None,
    /// This run of the node has seen the transaction in a final block. It is not stored.
    Included,
    /// Some run has seen it ruled out. The log marks that by repeating the change.
    RuledOut,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum State {
    /// Signed after the block `after`, and possibly sent.
    Signed {
        transaction: Box<SignedTransaction>,
        after: Height,
        doubt: Option<Doubt>,
    },
    Final {
        height: Height,
        table: Option<TableId>,
        roll: Option<(TableId, Round, Dice)>,
    },
    Cancelled,
}

/// A reason to expect that a transaction has not executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Doubt {
    /// It was refused or has failed, after it was sent.
    Refused,
    /// Another transaction may have been signed with its nonce. It is ignored, and only
    /// stored by 0.6.0 and earlier.
    NonceReused,
}

/// Sets or removes the record of a key.
pub(super) type Change = (ScopedKey, Option<Record>);

impl Record {
    /// Returns the transaction, and a block that was final before it was sent.
    pub(super) fn transaction(&self) -> Option<(SignedTransaction, Height)> {
        match &self.state {
            State::Signed { transaction, after, .. } => Some(((**transaction).clone(), *after)),
            State::Final { .. } | State::Cancelled => {
                self.sent.clone().map(|(transaction, after)| (*transaction, after))
            }
        }
    }

    pub(super) const fn was_refused(&self) -> bool {
        matches!(self.state, State::Signed { doubt: Some(Doubt::Refused), .. })
    }

    /// Whether its refusal is confirmed. One stored by 0.6.0 or earlier may not be.
    pub(super) const fn is_ruled_out(&self) -> bool {
        matches!(self.evidence, Evidence::RuledOut) && self.was_refused()
    }

    pub(super) const fn is_undecided(&self) -> bool {
        matches!(self.state, State::Signed { .. }) && !self.is_ruled_out()
    }

    /// Whether a block after `tip` can still include the transaction, of which a peer may have a copy.
    fn may_execute_after(&self, tip: Height) -> bool {
        let is_valid =
            |signed: &SignedTransaction| signed.read().is_ok_and(|read| tip < read.expires);
        self.is_undecided() && self.transaction().is_some_and(|(signed, _)| is_valid(&signed))
    }

    /// Returns the changes that recreate this record.
    fn changes(&self, key: &ScopedKey) -> Vec<Change> {
        let signed = self.sent.clone().map(|(transaction, after)| Self {
            state: State::Signed { transaction, after, doubt: None },
            ..self.clone()
        });
        signed.into_iter().chain([self.clone()]).map(|it| (key.clone(), Some(it))).collect()
    }

    /// Orders two copies' records of one key: the later attempt wins, then the safer state.
    const fn rank(&self) -> (u64, u8) {
        let progress = match self.state {
            State::Signed { doubt: Some(Doubt::Refused), .. } => 0,
            State::Signed { .. } => 1,
            State::Cancelled => 2,
            State::Final { .. } => 3,
        };
        (self.created_ms, progress)
    }
}

impl Store {
    /// Reads the log, ignoring an incomplete last write. Any other damage is an error, because a
    /// forgotten key could pay twice. Copies that a restore has appended are merged.
    pub(super) fn open(path: &Path) -> io::Result<Self> {
        let empty = || Self {
            path: path.into(),
            scopes: SortedMap::new(),
            log: None,
            lines: 0,
            has_excess: false,
            old_refusals: SortedSet::new(),
        };
        let (mut store, mut copies) = (empty(), Vec::new());
        let mut reader = match File::open(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(store),
            file => BufReader::new(file?),
        };
        let invalid = || {
            let message = "it is damaged or from a newer version; deleting it forgets all keys";
            io::Error::new(io::ErrorKind::InvalidData, message)
        };
        let mut line = Vec::new();
        reader.read_until(b'\n', &mut line)?;
        if line != HEADER.as_bytes() {
            return Err(invalid());
        }
        loop {
            line.clear();
            reader.read_until(b'\n', &mut line)?;
            // A power cut can leave zeros in place of unsynced data.
            let is_torn = !line.ends_with(b"\n") || line.contains(&0);
            if is_torn && reader.fill_buf()?.is_empty() {
                break;
            }
            if line == HEADER.as_bytes() {
                copies.push(empty());
                store.has_excess = true;
            } else if let Some(copy) = copies.last_mut() {
                // Damage in an old copy must not lock the directory's own keys.
                copy.apply(decode_line(&line).unwrap_or_default());
            } else {
                store.apply(decode_line(&line).ok_or_else(invalid)?);
            }
        }
        for (key, record) in copies.iter().flat_map(Self::iter) {
            if store.get(&key).is_none_or(|own| own.rank() < record.rank()) {
                store.apply(record.changes(&key));
            }
        }
        let refused = store.iter().filter(|(_, record)| record.was_refused());
        store.old_refusals = refused.map(|(_, record)| record.id).collect();
        Ok(store)
    }

    /// Whether a transaction was ruled out, and has not been sent since. The file cannot show that:
    /// it may be a copy from before a retry that paid.
    pub(super) fn stays_ruled_out(&self, record: &Record) -> bool {
        record.is_ruled_out() && !self.old_refusals.contains(&record.id)
    }

    pub(super) fn get(&self, key: &ScopedKey) -> Option<&Record> {
        self.scopes.get(&key.plugin)?.get(&key.hash)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (ScopedKey, &Record)> {
        self.scopes.iter().flat_map(|(plugin, records)| {
            records.iter().map(|(hash, it)| (ScopedKey { plugin: plugin.clone(), hash: *hash }, it))
        })
    }

    pub(super) fn has_transaction(&self, id: TransactionId) -> bool {
        self.scopes.values().flat_map(SortedMap::values).any(|record| record.id == id)
    }

    pub(super) fn find(&self, id: TransactionId) -> Option<(ScopedKey, &Record)> {
        self.iter().find(|(_, record)| record.id == id)
    }

    /// Stores a transaction that came without a key.
    pub(super) fn add_keyless(&mut self, record: Record) -> io::Result<()> {
        let key = ScopedKey::keyless(record.id);
        let full = self.scopes.get(&key.plugin).filter(|records| records.len() >= KEYLESS);
        let oldest = full.and_then(|records| records.values().min_by_key(|it| it.created_ms));
        let evicted = oldest.map(|it| (ScopedKey::keyless(it.id), None));
        self.commit(evicted.into_iter().chain([(key, Some(record))]).collect())
    }

    pub(super) fn has_room_for(&self, key: &ScopedKey) -> bool {
        let limit = if key.plugin.is_some() { PLUGIN_KEYS } else { OWNER_KEYS };
        self.get(key).is_some() || self.scopes.get(&key.plugin).map_or(0, SortedMap::len) < limit
    }

    /// Removes the expired keys from memory, except those whose transaction `is_pending` here, or
    /// was left undecided by an earlier run and may yet execute.
    pub(super) fn sweep(&mut self, now: Now, tip: Height, is_pending: impl Fn(&ScopedKey) -> bool) {
        for (plugin, records) in &mut self.scopes {
            let before = records.len();
            records.retain(|hash, record| {
                !now.has_expired(record.created_ms)
                    || record.may_execute_after(tip)
                    || is_pending(&ScopedKey { plugin: plugin.clone(), hash: *hash })
            });
            self.has_excess |= records.len() < before;
        }
    }

    /// Sweeps, and rewrites the log if that makes it shorter.
    pub(super) fn compact(
        &mut self,
        now: Now,
        tip: Height,
        is_pending: impl Fn(&ScopedKey) -> bool,
    ) -> io::Result<()> {
        self.sweep(now, tip, is_pending);
        if self.has_excess {
            self.log = None;
            self.log = Some(self.rewrite()?);
        }
        Ok(())
    }

    /// Stores the dates that the keys have after a jump of the clock.
    pub(super) fn discount(&mut self, jump: Jump) -> io::Result<()> {
        if self.scopes.is_empty() {
            return Ok(());
        }
        for record in self.scopes.values_mut().flat_map(SortedMap::values_mut) {
            record.created_ms = jump.date_after(record.created_ms);
        }
        self.log = None;
        self.log = Some(self.rewrite()?);
        Ok(())
    }

    /// Applies the changes once they are on disk.
    pub(super) fn commit(&mut self, changes: Vec<Change>) -> io::Result<()> {
        if changes.is_empty() {
            return Ok(());
        }
        let keys: usize = self.scopes.values().map(SortedMap::len).sum();
        // A full log is closed first, because Windows cannot replace an open file.
        let mut log = match self.log.take().filter(|_| self.lines < 2 * keys + SLACK_LINES) {
            Some(log) => log,
            None => self.rewrite()?,
        };
        log.write_all(encode_line(&changes).as_bytes())?;
        files::sync_data(&log)?;
        self.log = Some(log);
        self.lines += changes.len();
        self.apply(changes);
        Ok(())
    }

    /// Replaces the log, with the newest keys last, because a backup may have room only for its end.
    fn rewrite(&mut self) -> io::Result<File> {
        let mut records: Vec<_> = self.iter().collect();
        records.sort_by_key(|(_, record)| record.created_ms);
        let mut text = HEADER.to_owned();
        text.extend(records.iter().map(|(key, record)| encode_line(&record.changes(key))));
        files::create_whole(&self.path, text.as_bytes())?;
        self.lines = records.len();
        self.has_excess = false;
        files::private().append(true).open(&self.path)
    }

    fn apply(&mut self, changes: Vec<Change>) {
        for (key, record) in changes {
            let records = self.scopes.entry(key.plugin).or_default();
            match record {
                Some(mut record) => {
                    self.old_refusals.remove(&record.id);
                    let is_final = matches!(record.state, State::Final { .. });
                    let earlier =
                        records.get(&key.hash).filter(|it| is_final && it.id == record.id);
                    record.sent = earlier
                        .and_then(Record::transaction)
                        .map(|(signed, after)| (Box::new(signed), after));
                    records.insert(key.hash, record)
                }
                None => records.remove(&key.hash),
            };
        }
    }
}

fn encode_line(changes: &[Change]) -> String {
    let copies =
        |change: &Change| 1 + usize::from(change.1.as_ref().is_some_and(Record::is_ruled_out));
    let changes: Vec<_> =
        changes.iter().flat_map(|it| std::iter::repeat_n(it, copies(it))).collect();
    let bytes = encode(&changes);
    format!("{} {}\n", checksum(&bytes), hex(&bytes))
}

fn decode_line(line: &[u8]) -> Option<Vec<Change>> {
    let (sum, payload) = std::str::from_utf8(line).ok()?.trim_end().split_once(' ')?;
    let bytes = unhex(payload).filter(|bytes| checksum(bytes) == sum)?;
    let mut changes: Vec<Change> = decode(&bytes, bytes.len()).ok()?;
    changes.dedup_by(|next, first| {
        let is_repeated = next == first;
        if is_repeated
            && let Some(record) = &mut first.1
            && record.was_refused()
        {
            record.evidence = Evidence::RuledOut;
        }
        is_repeated
    });
    Some(changes)
}

fn checksum(bytes: &[u8]) -> String {
    hex(&Hash::of_bytes("bitcraps 2026 idempotency log", bytes).0[..8])
}

#[cfg(test)]
mod tests {
    use bitcraps_api::OperationRequest;
    use bitcraps_protocol::chain::{Nonce, Operation, Transaction};
    use bitcraps_protocol::identity::{Address, Keypair, NetworkId, ProofOfWork};

    use super::super::expiry::RETENTION_MS;
    use super::*;
    use crate::api::IdempotencyKey;
    use crate::api::vectors::vector;

    const GOLDEN: &str = include_str!("golden-1.txt");

    const LATE: Now = Now { clock_ms: 2 * RETENTION_MS, block_ms: 2 * RETENTION_MS };

    fn change(plugin: Option<&str>, number: usize, state: State) -> Change {
        let key: IdempotencyKey = number.to_string().parse().unwrap();
        let request = key.of(plugin, &OperationRequest::Sit { table: 1 });
        let invitation = InvitationView { ticket: "t".into(), chips: 5, hints: vec!["h:1".into()] };
        let (fingerprint, invitation) = (request.fingerprint, Some(Box::new(invitation)));
        (
            request.key,
            Some(Record {
                fingerprint,
                created_ms: 7,
                id: Hash([2; 32]),
                invitation,
                state,
                sent: None,
                evidence: Evidence::None,
            }),
        )
    }

    fn golden_changes() -> [Change; 3] {
        let keypair = Keypair::from_seed([1; 32]);
        let sender = Address { peer: keypair.peer(), proof: ProofOfWork::mine(keypair.peer(), 0) };
        let operation = Operation::Sit { table: TableId(1) };
        let transaction = Transaction { sender, nonce: Nonce(1), expires: Height(9), operation };
        let network: NetworkId = decode(&[3; 32], 32).unwrap();
        let transaction = Box::new(transaction.sign(&keypair, network).signed().clone());
        let roll = Some((TableId(1), Round(2), Dice::new(3, 4).unwrap()));
        [
            change(
                None,
                0,
                State::Signed { transaction, after: Height(3), doubt: Some(Doubt::NonceReused) },
            ),
            change(None, 1, State::Final { height: Height(4), table: Some(TableId(5)), roll }),
            change(Some("molly"), 0, State::Cancelled),
        ]
    }

    #[test]
    fn a_log_cut_at_any_byte_keeps_its_complete_lines() {
        let directory = tempfile::tempdir().unwrap();
        let (path, changes) = (directory.path().join("keys"), golden_changes());
        let mut store = Store::open(&path).unwrap();
        changes.iter().for_each(|change| store.commit(vec![change.clone()]).unwrap());
        assert_eq!(std::fs::read_to_string(&path).unwrap(), GOLDEN);
        for cut in HEADER.len()..=GOLDEN.len() {
            std::fs::write(&path, &GOLDEN[..cut]).unwrap();
            let store = Store::open(&path).unwrap();
            let complete = GOLDEN[HEADER.len()..cut].matches('\n').count();
            for (index, (key, record)) in changes.iter().enumerate() {
                assert_eq!(store.get(key), record.as_ref().filter(|_| index < complete), "{cut}");
            }
        }
        std::fs::write(&path, &GOLDEN[..GOLDEN.len() - 9]).unwrap();
        Store::open(&path).unwrap().commit(vec![changes[2].clone()]).unwrap();
        assert_eq!(Store::open(&path).unwrap().iter().count(), 3);
        for damaged in [GOLDEN.replacen("0202", "0203", 1), GOLDEN.replace("keys 1", "keys 2")] {
            std::fs::write(&path, damaged).unwrap();
            assert!(Store::open(&path).is_err());
        }
    }

    #[test]
    fn a_full_scope_refuses_new_keys_until_old_ones_expire() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("keys");
        let mut store = Store::open(&path).unwrap();
        let of_plugin = |number| change(Some("molly"), number, State::Cancelled);
        store.commit((0..PLUGIN_KEYS).map(of_plugin).collect()).unwrap();
        let extra = of_plugin(PLUGIN_KEYS);
        store.sweep(Now { clock_ms: RETENTION_MS, block_ms: RETENTION_MS }, Height(0), |_| false);
        assert!(!store.has_room_for(&extra.0));
        assert!(store.has_room_for(&change(None, 0, State::Cancelled).0));
        store.sweep(LATE, Height(0), |_| false);
        assert!(store.has_room_for(&extra.0));
        store.commit(vec![extra]).unwrap();
        assert_eq!(Store::open(&path).unwrap().iter().count(), 1);
    }

    #[test]
    fn corrected_date_survives_a_restart() {
        let directory = tempfile::tempdir().unwrap();
        let (path, (key, record)) =
            (directory.path().join("keys"), change(None, 0, State::Cancelled));
        let mut store = Store::open(&path).unwrap();
        store.commit(vec![(key.clone(), record)]).unwrap();
        store.discount(Jump { step_ms: 100, clock_ms: 200 }).unwrap();
        assert_eq!(Store::open(&path).unwrap().get(&key).unwrap().created_ms, 107);
    }

    #[test]
    fn compaction_drops_expired_records_unless_they_are_pending() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("keys");
        let (key, record) = change(None, 0, State::Cancelled);
        let mut store = Store::open(&path).unwrap();
        store.commit(vec![(key.clone(), record.clone())]).unwrap();
        store.add_keyless(record.unwrap()).unwrap();
        store.compact(LATE, Height(0), |pending| *pending == key).unwrap();
        let restarted = Store::open(&path).unwrap();
        assert!(restarted.get(&key).is_some() && restarted.iter().count() == 1);
        store.compact(LATE, Height(0), |_| false).unwrap();
        assert_eq!(std::fs::read_to_string(&path).unwrap(), HEADER);
    }

    #[test]
    fn key_from_an_earlier_run_lasts_while_its_transaction_may_execute() {
        let directory = tempfile::tempdir().unwrap();
        let (path, [signed, ..]) = (directory.path().join("keys"), golden_changes());
        Store::open(&path).unwrap().commit(vec![signed.clone()]).unwrap();
        let mut restarted = Store::open(&path).unwrap();
        for (tip, is_kept) in [(8, true), (9, false)] {
            restarted.sweep(LATE, Height(tip), |_| false);
            assert_eq!(restarted.get(&signed.0).is_some(), is_kept, "at block {tip}");
        }
    }

    #[test]
    fn final_key_keeps_its_transaction_through_a_rewrite_but_not_its_confirmation() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("keys");
        let [(key, signed), (_, done), _] = golden_changes();
        let done = Record { evidence: Evidence::Included, ..done.unwrap() };
        let mut store = Store::open(&path).unwrap();
        store
            .commit(vec![(key.clone(), signed.clone()), (key.clone(), Some(done.clone()))])
            .unwrap();
        drop(store);
        Store::open(&path).unwrap().rewrite().unwrap();
        let read = Store::open(&path).unwrap().get(&key).unwrap().clone();
        assert_eq!(read.transaction(), signed.unwrap().transaction());
        assert_eq!((read.state, read.evidence), (done.state, Evidence::None));
    }

    #[test]
    fn refusal_is_read_as_confirmed_only_if_it_was() {
        let [(key, signed), ..] = golden_changes();
        let refused = super::super::refused(signed.unwrap());
        for evidence in [Evidence::None, Evidence::RuledOut] {
            let changes = Record { evidence, ..refused.clone() }.changes(&key);
            assert_eq!(decode_line(encode_line(&changes).as_bytes()), Some(changes));
        }
    }

    #[test]
    fn transaction_without_a_key_evicts_only_the_oldest_of_its_kind() {
        let directory = tempfile::tempdir().unwrap();
        let mut store = Store::open(&directory.path().join("keys")).unwrap();
        let keyed = change(None, 0, State::Cancelled);
        let record = |number: usize| {
            let created_ms = 100 + number as u64;
            Record {
                created_ms,
                id: Hash::of("bitcraps test", &created_ms),
                ..keyed.1.clone().unwrap()
            }
        };
        let keyless = (0..KEYLESS).map(record).map(|it| (ScopedKey::keyless(it.id), Some(it)));
        store.apply(keyless.chain([keyed.clone()]).collect());
        store.add_keyless(record(KEYLESS)).unwrap();
        assert_eq!((store.iter().count(), store.find(record(0).id)), (KEYLESS + 1, None));
    }

    #[test]
    fn merged_copies_keep_the_later_attempt_in_any_order() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("keys");
        let [(key, first), other, _] = golden_changes();
        let second = Record { created_ms: 8, id: Hash([3; 32]), ..first.clone().unwrap() };
        let new = encode_line(&[(key.clone(), Some(second.clone()))]);
        for old in [first, None].map(|it| encode_line(&[(key.clone(), it), other.clone()])) {
            for parts in [[HEADER, &old, HEADER, &new], [HEADER, &new, HEADER, &old]] {
                std::fs::write(&path, parts.concat()).unwrap();
                let store = Store::open(&path).unwrap();
                assert_eq!(
                    (store.get(&key), store.get(&other.0)),
                    (Some(&second), other.1.as_ref())
                );
            }
        }
    }

    #[test]
    fn hashes_are_as_specified() {
        let key: IdempotencyKey = "first-seat".parse().unwrap();
        let request = key.of(None, &OperationRequest::Sit { table: 1 });
        assert_eq!(request.key.hash.0, vector("idempotency_key"));
        assert_eq!(request.fingerprint.0, vector("fingerprint"));
        assert_eq!(checksum(&[0]), hex(&vector::<8>("line_checksum")));
    }
}
