//! Finds the outcome of a stored transaction by its id, without ever making it take effect.
//!
//! A light node has no blocks in which to look up an id, so it also stores the transactions that
//! came without a key.

use bitcraps_api::RequestError;
use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{Nonce, Rejection, TransactionId};

use super::chain::{self, Fate, absent_until, proves_absence};
use super::store::{Evidence, Record, State};
use super::{Deduplicator, ScopedKey, restore_dice, restore_final, unusable};
use crate::api::submitter::{pending_id, roll_of};
use crate::api::{Hub, ask, inclusion};
use crate::runtime::Handle;
use crate::sys::clock::unix_ms;
use crate::sys::sync::StdArc;

/// A copy of a record, so that the search for it holds up no submission.
pub(in crate::api) struct Stored {
    record: Record,
    continued: Height,
}

impl Deduplicator {
    /// Lists in the status what earlier runs have left without an outcome.
    pub(in crate::api) fn list_undecided(&mut self) {
        if !self.path.exists() {
            return;
        }
        let hub = self.hub.clone();
        // Requests report an unreadable store.
        let Ok(store) = self.store() else { return };
        for (_, record) in store.iter().filter(|(_, record)| record.is_undecided()) {
            hub.add_undecided(record.id, record.created_ms);
        }
    }

    /// Stores a transaction that the light node has just signed for a request without a key.
    pub(in crate::api) async fn remember(&mut self, id: TransactionId) -> Result<(), RequestError> {
        let signed = ask::query_light(&self.handle, move |node| node.recently_signed(id)).await?;
        let Some((signed, after)) = signed else { return Ok(()) };
        let record = Record {
            fingerprint: id,
            created_ms: unix_ms().max(self.handle.status().time.as_millis()),
            id,
            invitation: None,
            state: State::Signed { transaction: Box::new(signed), after, doubt: None },
            sent: None,
            evidence: Evidence::None,
        };
        self.store()?.add_keyless(record).map_err(|error| unusable(&self.path, &error))?;
        self.watched.insert(ScopedKey::keyless(id), id);
        Ok(())
    }

    pub(in crate::api) fn find(
        &mut self,
        id: TransactionId,
    ) -> Result<Option<Stored>, RequestError> {
        let store = self.store()?;
        let mut record = store.find(id).map(|(_, record)| record.clone());
        if let Some(record) = &mut record
            && record.is_ruled_out()
            && !store.stays_ruled_out(record)
        {
            record.evidence = Evidence::None;
        }
        Ok(record.map(|record| Stored { record, continued: self.continued }))
    }

    /// Has the hub's outcome of a transaction stored, unless the store has one.
    pub(in crate::api) fn watch(&mut self, id: TransactionId) {
        if let Some((key, record)) = self.store.as_ref().and_then(|store| store.find(id))
            && record.is_undecided()
        {
            self.watched.insert(key, id);
        }
    }
}

impl Stored {
    /// Tells the hub the outcome, unless the transaction can still execute or blocks are missing.
    /// While a light node searches, the hub has it as waiting.
    pub(in crate::api) async fn recall(
        self,
        handle: &Handle,
        hub: &StdArc<Hub>,
    ) -> Result<(), RequestError> {
        let Self { record, continued } = self;
        let (id, is_light) = (record.id, handle.status().light);
        match record.state {
            State::Cancelled => hub.rule_out(id, Rejection::Withdrawn),
            State::Final { height, .. }
                if is_light && (record.evidence == Evidence::Included || height <= continued) =>
            {
                restore_final(hub, &record);
            }
            State::Final { .. } | State::Signed { .. } => {
                ask_chain(handle, hub, &record, continued).await?
            }
        }
        Ok(())
    }
}

async fn ask_chain(
    handle: &Handle,
    hub: &StdArc<Hub>,
    record: &Record,
    continued: Height,
) -> Result<(), RequestError> {
    let id = record.id;
    let Some((signed, after)) = record.transaction() else { return Ok(()) };
    let Ok(transaction) = signed.read() else { return Ok(()) };
    let (used, tip) = chain::used_nonce(handle).await?;
    let displaced = Rejection::NonceUsed { next: Nonce(used.0.saturating_add(1)) };
    if used < transaction.nonce {
        let may_be_final =
            !matches!(record.state, State::Signed { .. }) || chain::may_be_removed(after, tip);
        if tip >= transaction.expires && !may_be_final {
            hub.rule_out(id, Rejection::Expired { expires: transaction.expires });
        }
    } else if !handle.status().light {
        match chain::search(handle, id, &transaction, (after, tip)).await? {
            Fate::Absent => hub.rule_out(id, displaced),
            Fate::Unknown => {}
            Fate::Included(height, table) => {
                inclusion::restore(handle, hub.clone(), id, transaction, (height, table)).await?;
            }
        }
    } else if record.is_ruled_out() {
        hub.rule_out(id, displaced);
    } else {
        if hub.effect(id).is_some() {
            hub.forget(id);
        }
        restore_dice(hub, record);
        hub.expect(id, roll_of(&transaction.operation));
        let hub = hub.clone();
        // Its nonce is used, so sending it only asks for a proof.
        chain::submit(handle, signed, absent_until(after, continued), move |result| match result {
            Err(error) if proves_absence(&error) => hub.rule_out(id, displaced),
            Err(error) if pending_id(&error).is_none() => hub.forget(id),
            Ok(_) | Err(_) => {}
        });
    }
    Ok(())
}
