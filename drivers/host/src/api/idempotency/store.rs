//! The durable map from idempotency keys to transactions: a log of changes, held in memory and
//! rewritten when most of it is obsolete. Its format is in `protocol/docs/formats.md`.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{Nonce, SignedTransaction, TableId, TransactionId};
use bitcraps_protocol::craps::{Dice, Round};
use bitcraps_protocol::wire::{Hash, decode, encode};
use bitcraps_store::files;
use serde::{Deserialize, Serialize};

use super::ScopedKey;
use crate::api::{InvitationView, hex, unhex};

const HEADER: &str = "bitcraps idempotency keys 1\n";
/// How long a key is kept after its transaction was signed.
const RETENTION_MS: u64 = 24 * 60 * 60 * 1000;
/// How often expired keys are removed while the store is in use.
const SWEEP_INTERVAL_MS: u64 = 60_000;
/// The most keys of the owner, and of each plugin. None is evicted early: new ones are refused.
const OWNER_KEYS: usize = 100_000;
const PLUGIN_KEYS: usize = 20_000;
/// Lines beyond two for each key at which the log is rewritten.
const SLACK_LINES: usize = 256;

pub(super) struct Store {
    path: PathBuf,
    scopes: BTreeMap<Option<String>, BTreeMap<Hash, Record>>,
    /// `None` if the file is missing or may end in a partial line, so that it must be rewritten.
    log: Option<File>,
    lines: usize,
    swept_ms: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Record {
    pub(super) fingerprint: Hash,
    pub(super) created_ms: u64,
    pub(super) id: TransactionId,
    pub(super) invitation: Option<Box<InvitationView>>,
    pub(super) state: State,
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

/// A light node's reason not to infer the outcome from its account's nonce.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Doubt {
    /// The neighbours claim to have refused the transaction.
    Refused,
    /// Another transaction may have been signed with its nonce.
    NonceReused,
}

/// Sets or removes the record of a key.
pub(super) type Change = (ScopedKey, Option<Record>);

impl Store {
    /// Reads the log, ignoring an incomplete last write. Any other damage is an error, because a
    /// forgotten key could pay twice.
    pub(super) fn open(path: &Path) -> io::Result<Self> {
        let mut store =
            Self { path: path.into(), scopes: BTreeMap::new(), log: None, lines: 0, swept_ms: 0 };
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
                return Ok(store);
            }
            store.apply(decode_line(&line).ok_or_else(invalid)?);
        }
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
        self.scopes.values().flat_map(BTreeMap::values).any(|record| record.id == id)
    }

    /// The highest nonce among transactions without a known outcome.
    pub(super) fn highest_open_nonce(&self) -> Nonce {
        let nonces = self.scopes.values().flat_map(BTreeMap::values).filter_map(|record| {
            let State::Signed { transaction, .. } = &record.state else { return None };
            Some(transaction.read().ok()?.nonce)
        });
        nonces.max().unwrap_or_default()
    }

    pub(super) fn has_room_for(&self, key: &ScopedKey) -> bool {
        let limit = if key.plugin.is_some() { PLUGIN_KEYS } else { OWNER_KEYS };
        self.get(key).is_some() || self.scopes.get(&key.plugin).map_or(0, BTreeMap::len) < limit
    }

    pub(super) fn expire(&mut self, now_ms: u64) {
        if now_ms.abs_diff(self.swept_ms) < SWEEP_INTERVAL_MS {
            return;
        }
        self.swept_ms = now_ms;
        for records in self.scopes.values_mut() {
            records.retain(|_, record| now_ms.saturating_sub(record.created_ms) <= RETENTION_MS);
        }
    }

    /// Applies the changes once they are on disk.
    pub(super) fn commit(&mut self, changes: Vec<Change>) -> io::Result<()> {
        if changes.is_empty() {
            return Ok(());
        }
        let keys: usize = self.scopes.values().map(BTreeMap::len).sum();
        // A full log is closed first, because Windows cannot replace an open file.
        let mut log = match self.log.take().filter(|_| self.lines < 2 * keys + SLACK_LINES) {
            Some(log) => log,
            None => {
                let mut text = HEADER.to_owned();
                text.extend(self.iter().map(|(key, it)| encode_line(&[(key, Some(it.clone()))])));
                files::create_whole(&self.path, text.as_bytes())?;
                self.lines = keys;
                files::private().append(true).open(&self.path)?
            }
        };
        log.write_all(encode_line(&changes).as_bytes())?;
        files::sync_data(&log)?;
        self.log = Some(log);
        self.lines += changes.len();
        self.apply(changes);
        Ok(())
    }

    fn apply(&mut self, changes: Vec<Change>) {
        for (key, record) in changes {
            let records = self.scopes.entry(key.plugin).or_default();
            match record {
                Some(record) => records.insert(key.hash, record),
                None => records.remove(&key.hash),
            };
        }
    }
}

fn encode_line(changes: &[Change]) -> String {
    let bytes = encode(&changes);
    format!("{} {}\n", checksum(&bytes), hex(&bytes))
}

fn decode_line(line: &[u8]) -> Option<Vec<Change>> {
    let (sum, payload) = std::str::from_utf8(line).ok()?.trim_end().split_once(' ')?;
    let bytes = unhex(payload).filter(|bytes| checksum(bytes) == sum)?;
    decode(&bytes, bytes.len()).ok()
}

fn checksum(bytes: &[u8]) -> String {
    hex(&Hash::of_bytes("bitcraps 2026 idempotency log", bytes).0[..8])
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::chain::{Operation, Transaction};
    use bitcraps_protocol::identity::{Address, Keypair, NetworkId, ProofOfWork};

    use super::*;
    use crate::api::vectors::vector;
    use crate::api::{IdempotencyKey, OperationRequest};

    const GOLDEN: &str = include_str!("golden-1.txt");

    fn change(plugin: Option<&str>, number: usize, state: State) -> Change {
        let key: IdempotencyKey = number.to_string().parse().unwrap();
        let request = key.of(plugin, &OperationRequest::Sit { table: 1 });
        let invitation = InvitationView { ticket: "t".into(), chips: 5, hints: vec!["h:1".into()] };
        let (fingerprint, invitation) = (request.fingerprint, Some(Box::new(invitation)));
        (
            request.key,
            Some(Record { fingerprint, created_ms: 7, id: Hash([2; 32]), invitation, state }),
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
        store.expire(RETENTION_MS);
        assert!(!store.has_room_for(&extra.0));
        assert!(store.has_room_for(&change(None, 0, State::Cancelled).0));
        store.expire(RETENTION_MS + SWEEP_INTERVAL_MS);
        assert!(store.has_room_for(&extra.0));
        store.commit(vec![extra]).unwrap();
        assert_eq!(Store::open(&path).unwrap().iter().count(), 1);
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
