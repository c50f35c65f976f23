//! Idempotency keys: a repeated request takes effect at most once.
//!
//! The signed transaction is stored under its key before the node sees it. A retry submits the same
//! bytes, which the chain executes at most once. Another transaction is signed for a key only if the
//! first was refused, or if final blocks show that it can never execute. A failure notice is not
//! enough for that, because other nodes may still hold the transaction.

mod chain;
mod key;
mod store;

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use bitcraps_protocol::chain::{Rejection, SignedTransaction, TransactionId};
use bitcraps_protocol::event::{Command, CommandError, Notice};
use bitcraps_protocol::node::{EXPIRES_AFTER_BLOCKS, SubmitError};

use self::chain::Search;
pub use self::key::IdempotencyKey;
pub(super) use self::key::{KeyedRequest, ScopedKey};
use self::store::{Change, Doubt, Record, State, Store};
use super::submitter::{Accepted, Prepared, roll_of};
use super::{CauseCode, Code, Hub, Outcome, RequestError, ask};
use crate::runtime::Handle;
use crate::sys::clock::unix_ms;
use crate::sys::sync::StdArc;

const FILE_NAME: &str = "idempotency-keys";

/// Executes keyed requests, one at a time. Blocks on the disk.
pub(super) struct Deduplicator {
    handle: Handle,
    hub: StdArc<Hub>,
    is_light: bool,
    path: PathBuf,
    /// Opened on first use.
    store: Option<Store>,
    /// Transactions that are pending in the node.
    watched: BTreeMap<ScopedKey, TransactionId>,
}

enum Lookup {
    /// No transaction of this key has executed or will execute.
    Free,
    /// The hub knows its transaction.
    Tracked(Record),
    /// Its transaction has to be submitted again.
    Untracked { record: Record, transaction: SignedTransaction, is_nonce_used: bool },
}

impl Deduplicator {
    pub(super) fn new(handle: Handle, hub: StdArc<Hub>, data_dir: &Path) -> Self {
        let (is_light, path) = (handle.status().light, data_dir.join(FILE_NAME));
        Self { handle, hub, is_light, path, store: None, watched: BTreeMap::new() }
    }

    /// Continues an earlier request with this key. Returns `None` if [`Self::submit`] is needed.
    pub(super) async fn resume(
        &mut self,
        request: &KeyedRequest,
    ) -> Result<Option<Accepted>, RequestError> {
        Ok(match self.look_up(request).await? {
            Lookup::Free => None,
            Lookup::Tracked(record) => Some(record.into()),
            // A plugin's bet first has to be counted against its budget again.
            Lookup::Untracked { .. } if request.key.plugin.is_some() => None,
            Lookup::Untracked { record, transaction, is_nonce_used } => {
                Some(self.resend(&request.key, record, transaction, is_nonce_used).await?)
            }
        })
    }

    /// Submits an operation, unless its key already has a transaction.
    pub(super) async fn submit(
        &mut self,
        request: &KeyedRequest,
        mut prepared: Prepared,
    ) -> Result<Accepted, RequestError> {
        let reserved = prepared.reserved.take();
        let accepted = match self.look_up(request).await? {
            Lookup::Free => self.sign_and_send(request, prepared).await?,
            Lookup::Tracked(record) => record.into(),
            Lookup::Untracked { record, transaction, is_nonce_used } => {
                self.resend(&request.key, record, transaction, is_nonce_used).await?
            }
        };
        if let Some(reserved) = reserved {
            reserved.submitted(accepted.id);
        }
        Ok(accepted)
    }

    /// Stores the outcomes that have become known, so that retries need not search for them.
    pub(super) fn store_outcomes(&mut self) {
        let Some(store) = &mut self.store else { return };
        let mut changes = Vec::new();
        self.watched.retain(|key, id| {
            let state = match self.hub.outcome(*id) {
                Outcome::Waiting => return true,
                Outcome::Final { height, table, dice } => {
                    let roll =
                        self.hub.roll(*id).zip(dice).map(|((at, round), dice)| (at, round, dice));
                    State::Final { height, table, roll }
                }
                Outcome::Failed { .. } if self.hub.is_cancelled(*id) => State::Cancelled,
                Outcome::Failed { .. } | Outcome::Unknown => return false,
            };
            let record = store.get(key).filter(|record| record.id == *id).cloned();
            changes.extend(record.map(|record| (key.clone(), Some(Record { state, ..record }))));
            false
        });
        if let Err(error) = store.commit(changes) {
            tracing::warn!(%error, "cannot store the outcomes of idempotent requests; check the disk");
        }
    }

    /// Records that a new transaction may take the nonce of one that is not pending here.
    pub(super) fn before_signing(&mut self) -> Result<(), RequestError> {
        self.mark_nonces_reused(false)
    }

    /// Records that cancellations will take the nonces of pending transactions.
    pub(super) fn before_cancel(&mut self) -> Result<(), RequestError> {
        self.mark_nonces_reused(true)
    }

    fn mark_nonces_reused(&mut self, also_pending: bool) -> Result<(), RequestError> {
        // A full node reads blocks instead, and an unreadable store answers no retries.
        if !self.is_light || self.store().is_err() {
            return Ok(());
        }
        let changes = self.store.iter().flat_map(Store::iter).filter_map(|(key, record)| {
            let State::Signed { doubt, .. } = &record.state else { return None };
            match doubt {
                Some(Doubt::Refused) => Some((key, None)),
                None if also_pending || !self.watched.contains_key(&key) => {
                    Some((key, Some(with_doubt(record, Some(Doubt::NonceReused)))))
                }
                None | Some(Doubt::NonceReused) => None,
            }
        });
        self.commit(changes.collect())
    }

    async fn look_up(&mut self, request: &KeyedRequest) -> Result<Lookup, RequestError> {
        let Some(record) = self.store()?.get(&request.key).cloned() else {
            return Ok(Lookup::Free);
        };
        let id = record.id;
        if record.fingerprint != request.fingerprint {
            if was_refused(&record) {
                return Ok(Lookup::Free);
            }
            let message = format!(
                "this idempotency key belongs to a different request (transaction {id}): repeat that \
                 request exactly, including its round, or use a new key"
            );
            return Err(RequestError::new(
                Code::BadRequest,
                CauseCode::IDEMPOTENCY_KEY_REUSED,
                message,
            ));
        }
        let (signed, after, doubt) = match record.state.clone() {
            State::Cancelled => {
                return Err(RequestError::new(
                    Code::Failed,
                    CauseCode::WITHDRAWN,
                    Rejection::Withdrawn.to_string(),
                ));
            }
            State::Final { height, table, roll } => {
                if let Some((table, round, dice)) = roll {
                    self.hub.restore(&Notice::Settled { table, round, dice });
                }
                self.hub.restore(&Notice::Done { id, height, table });
                self.hub.expect(id, roll.map(|(table, round, _)| (table, round)));
                return Ok(Lookup::Tracked(record));
            }
            State::Signed { .. } if self.watched.contains_key(&request.key) => {
                return Ok(Lookup::Tracked(record));
            }
            State::Signed { transaction, after, doubt } => (*transaction, after, doubt),
        };
        let transaction = signed.read().map_err(|_| outcome_unknown(id))?;
        let (used, height) = chain::used_nonce(&self.handle).await?;
        let is_nonce_used = used >= transaction.nonce;
        if !is_nonce_used && height >= transaction.expires {
            return Ok(Lookup::Free);
        }
        // The light node would conclude from this nonce that the transaction has executed.
        if self.is_light && used == transaction.nonce && doubt == Some(Doubt::NonceReused) {
            return Err(outcome_unknown(id));
        }
        if self.is_light || !is_nonce_used {
            return Ok(Lookup::Untracked { record, transaction: signed, is_nonce_used });
        }
        match chain::search(&self.handle, id, &transaction, after).await? {
            Search::Absent => Ok(Lookup::Free),
            Search::Incomplete => Err(outcome_unknown(id)),
            Search::Found(height) => {
                chain::restore(&self.handle, self.hub.clone(), id, transaction, height).await?;
                self.watched.insert(request.key.clone(), id);
                Ok(Lookup::Tracked(record))
            }
        }
    }

    async fn sign_and_send(
        &mut self,
        request: &KeyedRequest,
        prepared: Prepared,
    ) -> Result<Accepted, RequestError> {
        if !self.store()?.has_room_for(&request.key) {
            let message = "too many idempotency keys were used in 24 hours: wait until some expire";
            return Err(RequestError::new(
                Code::Refused,
                CauseCode::TOO_MANY_IDEMPOTENCY_KEYS,
                message,
            ));
        }
        self.before_signing()?;
        let stored = self.store()?.highest_open_nonce();
        // Equal operations with one nonce and expiry are one transaction. A shorter lifetime keeps
        // this one distinct from later ones without a key, and from those of other keys.
        let mut lifetime = EXPIRES_AFTER_BLOCKS;
        let (signed, after) = loop {
            lifetime = lifetime.checked_sub(1).ok_or(CommandError::MempoolFull)?;
            let (signed, after) =
                chain::sign(&self.handle, prepared.operation.clone(), lifetime, stored).await?;
            if !self.store()?.has_transaction(signed.id()) {
                break (signed, after);
            }
        };
        let record = Record {
            fingerprint: request.fingerprint,
            created_ms: unix_ms(),
            id: signed.id(),
            invitation: prepared.invitation.map(Box::new),
            state: State::Signed { transaction: Box::new(signed.clone()), after, doubt: None },
        };
        self.send_first(&request.key, record, signed).await
    }

    /// Stores and submits a transaction that no other node should hold yet.
    async fn send_first(
        &mut self,
        key: &ScopedKey,
        record: Record,
        signed: SignedTransaction,
    ) -> Result<Accepted, RequestError> {
        self.commit(vec![(key.clone(), Some(with_doubt(&record, None)))])?;
        let Err(refusal) = self.send(key, signed).await else { return Ok(record.into()) };
        if self.is_light && (refusal == SubmitError::Silence || is_nonce_conflict(&refusal)) {
            return Err(undecided(record.id));
        }
        if refusal != SubmitError::Refused(CommandError::Halted) {
            // A full node has sent nothing. A light node has, so its retry repeats these bytes.
            let kept = self.is_light.then(|| with_doubt(&record, Some(Doubt::Refused)));
            self.commit(vec![(key.clone(), kept)])?;
        }
        // The node itself may have signed something in between, such as an accusation.
        Err(if is_nonce_conflict(&refusal) {
            CommandError::MempoolFull.into()
        } else {
            refusal.into()
        })
    }

    async fn resend(
        &mut self,
        key: &ScopedKey,
        record: Record,
        signed: SignedTransaction,
        is_nonce_used: bool,
    ) -> Result<Accepted, RequestError> {
        if was_refused(&record) {
            return self.send_first(key, record, signed).await;
        }
        let Err(refusal) = self.send(key, signed).await else { return Ok(record.into()) };
        let (id, failure) = (record.id, RequestError::from(refusal.clone()));
        Err(if is_nonce_used {
            outcome_unknown(id)
        } else if is_nonce_conflict(&refusal) || failure.retry_after().is_some() {
            undecided(id)
        } else {
            let message =
                format!("{failure} (other nodes may still hold the earlier attempt, {id})");
            RequestError::new(failure.code, failure.cause, message)
        })
    }

    async fn send(
        &mut self,
        key: &ScopedKey,
        signed: SignedTransaction,
    ) -> Result<(), SubmitError> {
        let roll = signed.read().ok().and_then(|it| roll_of(&it.operation));
        self.hub.forget(signed.id());
        let id = ask::try_submit(&self.handle, Command::Submit(signed)).await?;
        self.hub.expect(id, roll);
        self.watched.insert(key.clone(), id);
        Ok(())
    }

    fn commit(&mut self, changes: Vec<Change>) -> Result<(), RequestError> {
        self.store()?.commit(changes).map_err(|error| self.unusable(&error))
    }

    fn store(&mut self) -> Result<&mut Store, RequestError> {
        let mut store = match self.store.take() {
            Some(store) => store,
            None => Store::open(&self.path).map_err(|error| self.unusable(&error))?,
        };
        store.expire(unix_ms());
        Ok(self.store.insert(store))
    }

    fn unusable(&self, error: &io::Error) -> RequestError {
        RequestError::new(
            Code::Refused,
            CauseCode::STORAGE_ERROR,
            format!("cannot use {}: {error}", self.path.display()),
        )
    }
}

impl From<Record> for Accepted {
    fn from(record: Record) -> Self {
        Self { id: record.id, invitation: record.invitation.map(|it| *it) }
    }
}

fn with_doubt(record: &Record, new: Option<Doubt>) -> Record {
    let mut record = record.clone();
    if let State::Signed { doubt, .. } = &mut record.state {
        *doubt = new;
    }
    record
}

fn was_refused(record: &Record) -> bool {
    matches!(record.state, State::Signed { doubt: Some(Doubt::Refused), .. })
}

fn is_nonce_conflict(refusal: &SubmitError) -> bool {
    matches!(refusal, SubmitError::Refused(CommandError::Rejected(Rejection::NonceUsed { .. })))
}

fn undecided(id: TransactionId) -> RequestError {
    let message =
        format!("transaction {id} is not decided yet: retry with the same idempotency key");
    RequestError::new(Code::Busy, CauseCode::NOT_FINAL, message)
}

fn outcome_unknown(id: TransactionId) -> RequestError {
    let message = format!(
        "this node lacks the blocks to tell whether transaction {id} took effect, and will not pay \
         again under this idempotency key: check the account's history on a full node"
    );
    RequestError::new(Code::NotFound, CauseCode::UNKNOWN_TRANSACTION, message)
}
