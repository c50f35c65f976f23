//! Idempotency keys: a repeated request takes effect at most once.
//!
//! The signed transaction is stored under its key before the node sees it. A retry submits the same
//! bytes, which the chain executes at most once. Another transaction is signed for a key only if the
//! first can never execute. A stored outcome is only a hint: the chain may have been restored to an
//! earlier block, so after a start it is checked before it is reported.

mod chain;
mod expiry;
mod key;
mod recall;
mod store;

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bitcraps_api::{CauseCode, Code, Effect, Outcome, RequestError};
use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{Rejection, SignedTransaction, TransactionId};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::event::{CommandError, Notice};
use bitcraps_protocol::node::EXPIRES_AFTER_BLOCKS;
use bitcraps_protocol::time::Time;
use bitcraps_store::idempotency_log::FILE;

use self::chain::{Fate, absent_until, proves_absence};
use self::expiry::{Expiry, Now};
pub use self::key::IdempotencyKey;
pub(super) use self::key::{KeyedRequest, ScopedKey};
pub(super) use self::recall::Stored;
use self::store::{Change, Doubt, Evidence, Record, State, Store};
use super::submitter::{Accepted, Prepared, is_overload, pending_id, roll_of};
use super::{Hub, ask, inclusion};
use crate::runtime::Handle;
use crate::sys::clock::{Clock, unix_ms};
use crate::sys::sync::StdArc;

/// How often one request is signed before it fails as `busy`.
const MAX_SIGNINGS: u32 = 4;
const COMPACTION_INTERVAL: Duration = Duration::from_secs(60 * 60);

/// Executes keyed requests, one at a time. Blocks on the disk.
pub(super) struct Deduplicator {
    handle: Handle,
    hub: StdArc<Hub>,
    is_light: bool,
    expiry: Expiry,
    path: PathBuf,
    /// Opened on first use.
    store: Option<Store>,
    /// Transactions that are pending in the node.
    watched: SortedMap<ScopedKey, TransactionId>,
    /// Unlike `Instant`, it advances during suspend, which would otherwise look like a jump.
    monotonic: Clock,
    /// The height up to which the node has continued the chain on which it stored its outcomes. It
    /// would have halted on another.
    continued: Height,
    compact_at: Time,
}

/// The result of [`Deduplicator::resume`].
pub(super) enum Resumed {
    Accepted(Accepted),
    /// No transaction of this key has executed or will execute.
    Free,
    /// A plugin's transaction has to be counted against its budget before it is sent again.
    NeedsBudget(TransactionId),
}

enum Lookup {
    /// No transaction of this key has executed or will execute.
    Free,
    /// The hub knows its transaction.
    Tracked(Record),
    /// Its transaction has to be submitted again.
    Untracked(Record, Attempt),
}

/// A stored transaction that the node does not track.
struct Attempt {
    signed: SignedTransaction,
    /// A final block before it.
    after: Height,
    /// Whether only its proof is missing, which a light node gets by submitting it.
    is_nonce_used: bool,
}

impl Deduplicator {
    pub(super) fn new(handle: Handle, hub: StdArc<Hub>, data_dir: &Path) -> Self {
        let (is_light, path) = (handle.status().light, data_dir.join(FILE));
        let continued = if was_reset(data_dir) { Height(0) } else { handle.status().height };
        Self {
            handle,
            hub,
            is_light,
            path,
            store: None,
            watched: SortedMap::new(),
            monotonic: Clock::start(),
            expiry: Expiry::new(unix_ms()),
            continued,
            compact_at: Time::ZERO,
        }
    }

    /// Continues an earlier request with this key. Unless that is accepted, call [`Self::submit`].
    pub(super) async fn resume(&mut self, request: &KeyedRequest) -> Result<Resumed, RequestError> {
        Ok(match self.look_up(request).await? {
            Lookup::Free => Resumed::Free,
            Lookup::Tracked(record) => Resumed::Accepted(replay(request, record)),
            Lookup::Untracked(record, _) if request.key.plugin.is_some() => {
                Resumed::NeedsBudget(record.id)
            }
            Lookup::Untracked(record, attempt) => {
                let resent = self.retry(request, record, attempt).await?;
                resent.map_or(Resumed::Free, Resumed::Accepted)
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
        let earlier = match self.look_up(request).await? {
            Lookup::Free => None,
            Lookup::Tracked(record) => Some(Ok(replay(request, record))),
            Lookup::Untracked(record, attempt) => {
                self.retry(request, record, attempt).await.transpose()
            }
        };
        let result = match earlier {
            Some(result) => result,
            None => self.sign_and_send(request, &prepared).await,
        };
        if let Some((reserved, id)) =
            reserved.zip(result.as_ref().map_or_else(pending_id, |it| Some(it.id)))
        {
            reserved.submitted(id);
        }
        result
    }

    /// Stores the outcomes that have become known, so that retries need not search for them.
    pub(super) fn store_outcomes(&mut self) {
        let Some(store) = &mut self.store else { return };
        let mut changes = Vec::new();
        self.watched.retain(|key, id| {
            let Some(record) = store.get(key).filter(|record| record.id == *id) else {
                return false;
            };
            let record = match self.hub.certain(*id, self.hub.outcome(*id)) {
                Outcome::Waiting => return true,
                Outcome::Final { height, table, dice } => {
                    let roll =
                        self.hub.roll(*id).zip(dice).map(|((at, round), dice)| (at, round, dice));
                    Record {
                        // It may have been signed long ago, or while both clocks were behind.
                        created_ms: record.created_ms.max(self.handle.status().time.as_millis()),
                        state: State::Final { height, table, roll },
                        evidence: Evidence::Included,
                        ..record.clone()
                    }
                }
                Outcome::Failed { .. } if self.hub.is_cancelled(*id) => {
                    Record { state: State::Cancelled, ..record.clone() }
                }
                Outcome::Failed { .. } => refused(record.clone()),
                Outcome::Unknown => return false,
            };
            changes.push((key.clone(), Some(record)));
            false
        });
        if let Err(error) = store.commit(changes) {
            tracing::warn!(%error, "cannot store the outcomes of idempotent requests; check the disk");
        }
    }

    /// Keeps a jump of the wall clock from ageing the keys. Block time is no safeguard on a sole
    /// validator, where it follows that clock.
    pub(super) fn watch_clock(&mut self) {
        if let Some(jump) = self.expiry.advance(self.monotonic.now(), unix_ms())
            && let Ok(store) = open(&mut self.store, &self.path)
            && let Err(error) = store.discount(jump)
        {
            tracing::warn!(%error, "cannot store the ages of idempotency keys; check the disk");
        }
    }

    /// Drops expired records and merged copies from the file, of which each backup takes a copy.
    pub(super) fn compact_if_due(&mut self) {
        let monotonic = self.monotonic.now();
        if monotonic < self.compact_at {
            return;
        }
        self.compact_at = monotonic + COMPACTION_INTERVAL;
        // Real block time even on a sole validator: a brief start with a wrong clock keeps its keys.
        let status = self.handle.status();
        let now = Now { block_ms: status.time.as_millis(), ..self.now() };
        if self.path.exists()
            && let Ok(store) = open(&mut self.store, &self.path)
            && let Err(error) =
                store.compact(now, status.height, |key| self.watched.contains_key(key))
        {
            tracing::warn!(%error, "cannot remove expired idempotency keys; check the disk");
        }
    }

    /// Expires keys, and returns whether only a newer block can tell a retry with `key` from a new
    /// request that reuses it.
    pub(super) fn awaits_block_time(&mut self, key: &ScopedKey) -> bool {
        self.watch_clock();
        let now = self.now();
        let Ok(store) = open(&mut self.store, &self.path) else { return false };
        if self.expiry.begin_sweep(now) {
            store.sweep(now, self.handle.status().height, |key| self.watched.contains_key(key));
        }
        store.get(key).is_some_and(|record| self.expiry.awaits_block(record.created_ms, now))
            && !self.watched.contains_key(key)
    }

    /// Notes that the node has a block that was made after the [monotonic](Self::monotonic) time `since`.
    pub(super) fn confirm_block_time(&mut self, since: Time) {
        self.expiry.confirm_block_time(since);
    }

    /// Returns the monotonic time.
    pub(super) fn monotonic(&self) -> Time {
        self.monotonic.now()
    }

    /// Returns the last reading of the clock, and block time. That of a sole validator follows its
    /// clock, so no block is needed.
    fn now(&self) -> Now {
        let (status, clock_ms) = (self.handle.status(), self.expiry.clock_ms());
        let is_sole = status.validators == 1 && status.validator.is_some();
        Now { clock_ms, block_ms: status.time.as_millis().max(if is_sole { clock_ms } else { 0 }) }
    }

    async fn look_up(&mut self, request: &KeyedRequest) -> Result<Lookup, RequestError> {
        self.store_outcomes();
        if self.awaits_block_time(&request.key) {
            let message = "cannot tell whether this idempotency key has expired, because the network \
                           has confirmed no recent block: check `bitcraps status` and this \
                           computer's clock, then retry";
            let error = RequestError::new(Code::Busy, CauseCode::CATCHING_UP, message);
            // Without the id, whose outcome a client would take for that of this request.
            return Err(error.with_effect(Effect::Unknown, None));
        }
        let store = self.store().map_err(|error| error.uncertain(None))?;
        let Some(record) = store.get(&request.key).cloned() else { return Ok(Lookup::Free) };
        let id = record.id;
        if record.fingerprint != request.fingerprint {
            // A full node keeps no key of a refused request.
            if self.is_light && record.was_refused() {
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
        if record.state == State::Cancelled {
            request.mark_replay();
            let error = RequestError::new(
                Code::Failed,
                CauseCode::WITHDRAWN,
                Rejection::Withdrawn.to_string(),
            );
            return Err(error.with_effect(Effect::None, Some(id)));
        }
        if self.watched.contains_key(&request.key) {
            return Ok(Lookup::Tracked(record));
        }
        let found = self.ask_chain(&request.key, record).await;
        if matches!(found, Ok(Lookup::Free)) {
            self.hub.remove_undecided(id);
        }
        found.map_err(|error| error.with_effect(Effect::Unknown, Some(id)))
    }

    /// Finds out what has become of a transaction that is not pending here.
    async fn ask_chain(&mut self, key: &ScopedKey, record: Record) -> Result<Lookup, RequestError> {
        let id = record.id;
        let mut may_be_final = false;
        if let State::Final { height, table, .. } = record.state {
            let fate = if record.evidence == Evidence::Included {
                Fate::Included(height, table)
            } else if self.is_light {
                Fate::Unknown
            } else {
                chain::confirm(&self.handle, id, height).await?
            };
            may_be_final = !matches!(fate, Fate::Absent);
            // A record stored by 0.6.0 or earlier may lack the transaction, which leaves
            // nothing more to check.
            let is_only_evidence = may_be_final && record.transaction().is_none();
            let is_continued = matches!(fate, Fate::Unknown) && height <= self.continued;
            if is_only_evidence
                || is_continued
                || matches!(fate, Fate::Included(at, _) if at == height)
            {
                restore_final(&self.hub, &record);
                return Ok(Lookup::Tracked(record));
            }
        }
        let (signed, after) = record.transaction().ok_or_else(|| outcome_unknown(id))?;
        let transaction = signed.read().map_err(|_| outcome_unknown(id))?;
        let (used, tip) = chain::used_nonce(&self.handle).await?;
        let is_nonce_used = used >= transaction.nonce;
        if !is_nonce_used && tip >= transaction.expires {
            let may_be_final =
                may_be_final || chain::may_be_removed(after, tip) && !record.is_ruled_out();
            return if may_be_final { Err(outcome_unknown(id)) } else { Ok(Lookup::Free) };
        }
        if self.is_light && is_nonce_used && self.store()?.stays_ruled_out(&record) {
            return Ok(Lookup::Free);
        }
        if self.is_light || !is_nonce_used {
            return Ok(Lookup::Untracked(
                record,
                Attempt { signed, after: after.min(tip), is_nonce_used },
            ));
        }
        match chain::search(&self.handle, id, &transaction, (after, tip)).await? {
            Fate::Absent => Ok(Lookup::Free),
            Fate::Unknown => Err(outcome_unknown(id)),
            Fate::Included(height, table) => {
                inclusion::restore(
                    &self.handle,
                    self.hub.clone(),
                    id,
                    transaction,
                    (height, table),
                )
                .await?;
                self.watched.insert(key.clone(), id);
                Ok(Lookup::Tracked(record))
            }
        }
    }

    async fn sign_and_send(
        &mut self,
        request: &KeyedRequest,
        prepared: &Prepared,
    ) -> Result<Accepted, RequestError> {
        for _ in 0..MAX_SIGNINGS {
            if let Some(accepted) = self.try_sign_and_send(request, prepared).await? {
                return Ok(accepted);
            }
        }
        Err(CommandError::MempoolFull.into())
    }

    /// Returns `None` if a full node has used the nonce while the transaction was being stored, as
    /// it does for an accusation or a no-op. It has then sent nothing.
    async fn try_sign_and_send(
        &mut self,
        request: &KeyedRequest,
        prepared: &Prepared,
    ) -> Result<Option<Accepted>, RequestError> {
        if !self.store()?.has_room_for(&request.key) {
            let message = "too many idempotency keys were used in 24 hours: wait until some expire";
            return Err(RequestError::new(
                Code::Refused,
                CauseCode::TOO_MANY_IDEMPOTENCY_KEYS,
                message,
            ));
        }
        // Equal operations with one nonce and expiry are one transaction. A shorter lifetime keeps
        // this one distinct from later ones without a key, and from those of other keys.
        let mut lifetime = EXPIRES_AFTER_BLOCKS;
        let (signed, after) = loop {
            lifetime = lifetime.checked_sub(1).ok_or(CommandError::MempoolFull)?;
            let (signed, after) =
                chain::sign(&self.handle, prepared.operation.clone(), lifetime).await?;
            if !self.store()?.has_transaction(signed.id()) {
                break (signed, after);
            }
        };
        let record = Record {
            fingerprint: request.fingerprint,
            created_ms: Now { clock_ms: unix_ms(), ..self.now() }.date(),
            id: signed.id(),
            invitation: prepared.invitation.clone().map(Box::new),
            state: State::Signed { transaction: Box::new(signed.clone()), after, doubt: None },
            sent: None,
            evidence: Evidence::None,
        };
        let key = &request.key;
        self.commit(vec![(key.clone(), Some(record.clone()))])?;
        let Err(error) = self.send(key, signed, None).await else { return Ok(Some(record.into())) };
        if self.is_light || error.code == Code::Halted {
            return Err(self.conclude(key, record, error));
        }
        // A full node has sent nothing.
        self.commit(vec![(key.clone(), None)])?;
        if error.cause.is(CauseCode::NONCE_USED) { Ok(None) } else { Err(error) }
    }

    /// Calls [`Self::resend`], and marks a replay. After a refusal, it is a new attempt instead.
    async fn retry(
        &mut self,
        request: &KeyedRequest,
        record: Record,
        attempt: Attempt,
    ) -> Result<Option<Accepted>, RequestError> {
        let (was_refused, is_nonce_used) = (record.was_refused(), attempt.is_nonce_used);
        let resent = self.resend(&request.key, record, attempt).await;
        let is_replay = match &resent {
            Ok(None) => false,
            // With a used nonce, it was final already, whatever the record says.
            Ok(Some(_)) => !was_refused || is_nonce_used,
            Err(_) => !was_refused,
        };
        if is_replay {
            request.mark_replay();
        }
        resent
    }

    /// Submits a stored transaction again. Returns `None` if blocks prove that it cannot execute.
    async fn resend(
        &mut self,
        key: &ScopedKey,
        record: Record,
        Attempt { signed, after, is_nonce_used }: Attempt,
    ) -> Result<Option<Accepted>, RequestError> {
        let (id, was_refused) = (record.id, record.is_ruled_out());
        if is_nonce_used {
            return match self.send(key, signed, absent_until(after, self.continued)).await {
                Ok(()) => {
                    restore_dice(&self.hub, &record);
                    Ok(Some(record.into()))
                }
                Err(error) if proves_absence(&error) => {
                    self.hub.remove_undecided(id);
                    self.commit(vec![(key.clone(), Some(refused(record)))]).map(|()| None)
                }
                Err(error) if error.code == Code::Halted => Err(error.uncertain(Some(id))),
                Err(error) if is_overload(&error) || pending_id(&error).is_some() => {
                    Err(undecided(id))
                }
                Err(_) => Err(outcome_unknown(id)),
            };
        }
        let state = State::Signed { transaction: Box::new(signed.clone()), after, doubt: None };
        let record = Record { state, sent: None, evidence: Evidence::None, ..record };
        self.commit(vec![(key.clone(), Some(record.clone()))])
            .map_err(|error| error.uncertain(Some(id)))?;
        let Err(mut error) = self.send(key, signed, None).await else {
            return Ok(Some(record.into()));
        };
        let is_open = is_overload(&error) || error.cause.is(CauseCode::NONCE_USED);
        // Otherwise a refusal does not rule out the copies that other nodes hold.
        if was_refused {
            return Err(self.conclude(key, record, error));
        }
        if is_open {
            return Err(undecided(id));
        }
        error.message = format!("{error} (other nodes may still hold the earlier attempt)");
        Err(error.uncertain(Some(id)))
    }

    /// Returns the error for a transaction that other nodes may have seen. Its key keeps it.
    fn conclude(&mut self, key: &ScopedKey, record: Record, error: RequestError) -> RequestError {
        let id = record.id;
        if error.effect() == Effect::None {
            let stored = self.commit(vec![(key.clone(), Some(refused(record)))]);
            stored.err().unwrap_or(error).with_effect(Effect::None, Some(id))
        } else if error.cause.is(CauseCode::NONCE_USED) {
            undecided(id)
        } else {
            error.uncertain(Some(id))
        }
    }

    async fn send(
        &mut self,
        key: &ScopedKey,
        signed: SignedTransaction,
        absent_until: Option<Height>,
    ) -> Result<(), RequestError> {
        let (id, roll) = (signed.id(), signed.read().ok().and_then(|it| roll_of(&it.operation)));
        // A request by its id may be waiting for the same search.
        if self.hub.outcome(id) != Outcome::Waiting {
            self.hub.forget(id);
        }
        let (reply, result) = ask::callback();
        chain::submit(&self.handle, signed, absent_until, reply);
        let result = result.await.unwrap_or_else(|_| Err(CommandError::Halted.into()));
        if result.as_ref().err().is_none_or(|error| pending_id(error).is_some()) {
            self.hub.expect(id, roll);
            self.watched.insert(key.clone(), id);
        } else if self.hub.outcome(id) == Outcome::Waiting {
            self.hub.forget(id);
        }
        if result.as_ref().is_err_and(|error| error.effect() != Effect::None) {
            self.hub.add_undecided(id, unix_ms());
        }
        result.map(drop)
    }

    fn commit(&mut self, changes: Vec<Change>) -> Result<(), RequestError> {
        self.store()?.commit(changes).map_err(|error| unusable(&self.path, &error))
    }

    fn store(&mut self) -> Result<&mut Store, RequestError> {
        let path = &self.path;
        open(&mut self.store, path).map_err(|error| unusable(path, &error))
    }
}

impl From<Record> for Accepted {
    fn from(record: Record) -> Self {
        Self { id: record.id, invitation: record.invitation.map(|it| *it) }
    }
}

fn replay(request: &KeyedRequest, record: Record) -> Accepted {
    request.mark_replay();
    record.into()
}

/// Returns the store in `slot`, which is opened on first use.
fn open<'a>(slot: &'a mut Option<Store>, path: &Path) -> io::Result<&'a mut Store> {
    let store = slot.take().map_or_else(|| Store::open(path), Ok)?;
    Ok(slot.insert(store))
}

fn unusable(path: &Path, error: &io::Error) -> RequestError {
    let message = format!("cannot use {}: {error}", path.display());
    RequestError::new(Code::Refused, CauseCode::STORAGE_ERROR, message)
}

/// Tells the hub of a stored success.
fn restore_final(hub: &Hub, record: &Record) {
    if let State::Final { height, table, roll } = record.state {
        restore_dice(hub, record);
        hub.restore(&Notice::Done { id: record.id, transaction: record.id, height, table });
        hub.expect(record.id, roll.map(|(table, round, _)| (table, round)));
    }
}

fn restore_dice(hub: &Hub, record: &Record) {
    if let State::Final { roll: Some((table, round, dice)), .. } = record.state {
        hub.restore(&Notice::Settled { table, round, dice });
    }
}

fn refused(mut record: Record) -> Record {
    if let State::Signed { doubt, .. } = &mut record.state {
        *doubt = Some(Doubt::Refused);
        record.evidence = Evidence::RuledOut;
    }
    record
}

/// Whether the node's chain has ever been set aside, so that a stored outcome may be of another.
fn was_reset(data_dir: &Path) -> bool {
    let mut entries = std::fs::read_dir(data_dir).into_iter().flatten().flatten();
    entries.any(|entry| entry.file_name().to_string_lossy().starts_with("journal.replaced-"))
}

fn undecided(id: TransactionId) -> RequestError {
    let message =
        format!("transaction {id} is not decided yet: retry with the same idempotency key");
    RequestError::new(Code::Busy, CauseCode::NOT_FINAL, message).uncertain(Some(id))
}

fn outcome_unknown(id: TransactionId) -> RequestError {
    let message = format!(
        "this node lacks the blocks to tell whether transaction {id} took effect, and will not pay \
         again under this idempotency key: check the account's history on a full node"
    );
    RequestError::new(Code::NotFound, CauseCode::UNKNOWN_TRANSACTION, message).uncertain(Some(id))
}
