//! Signs transactions for the store, and looks up the fate of stored ones on the chain.

use bitcraps_api::{CauseCode, Effect, RequestError};
use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{
    Nonce, Operation, Rejection, SignedTransaction, TableId, Transaction, TransactionId,
};
use bitcraps_protocol::event::{Command, CommandError};
use bitcraps_protocol::ledger::Account;
use bitcraps_protocol::node::{EXPIRES_AFTER_BLOCKS, Node};
use bitcraps_protocol::wire::limits;

use crate::api::inclusion::{self, Search};
use crate::api::{ask, latest_account};
use crate::runtime::Handle;

/// The inclusion status of one of a full node's own transactions.
pub(super) enum Fate {
    /// It is in this block, with the table that it opened if that is known.
    Included(Height, Option<TableId>),
    Absent,
    /// This node lacks a block that may contain it.
    Unknown,
}

/// Signs an operation without sending it. Also returns a height that was final before.
pub(super) async fn sign(
    handle: &Handle,
    operation: Operation,
    lifetime: u64,
) -> Result<(SignedTransaction, Height), RequestError> {
    if !handle.status().light {
        let sign =
            move |node: &Node| Ok((node.presign(operation, lifetime)?, node.header().height));
        return ask::query(handle, sign).await?;
    }
    // Read first: a pending transaction may become final just after the account is proved.
    let (after_pending, is_idle) =
        ask::query_light(handle, |node| (node.next_nonce(Nonce(0)), node.withdrawals().is_empty()))
            .await?;
    let (account, height) = own_account(handle).await?;
    let used = account.nonce;
    // Without a chip, no no-op could confirm the peers' refusal.
    if account.balance.0 == 0
        && is_idle
        && let Some(amount) = operation.spending()
    {
        account.covers(amount).map_err(|error| CommandError::Rejected(error.into()))?;
    }
    ask::query_light(handle, move |node| {
        (node.presign(operation, node.next_nonce(used).max(after_pending), lifetime), height)
    })
    .await
}

/// The last nonce that this node's account has used, as of the returned final block.
pub(super) async fn used_nonce(handle: &Handle) -> Result<(Nonce, Height), RequestError> {
    own_account(handle).await.map(|(account, height)| (account.nonce, height))
}

async fn own_account(handle: &Handle) -> Result<(Account, Height), RequestError> {
    let (height, account) = latest_account(handle, handle.status().peer).await?;
    Ok((account.ok_or(CommandError::Rejected(Rejection::NoAccount))?, height))
}

/// Whether an account can have been removed between these blocks. Its nonces restart if it is
/// created again, so that an unused nonce proves nothing.
pub(super) const fn may_be_removed(after: Height, tip: Height) -> bool {
    tip.0.saturating_sub(after.0) >= limits::EXPIRY_BLOCKS
}

/// Submits a stored transaction. If its nonce is used, a light node searches the blocks above
/// `absent_until` for it.
pub(super) fn submit(
    handle: &Handle,
    signed: SignedTransaction,
    absent_until: Option<Height>,
    reply: impl FnOnce(Result<TransactionId, RequestError>) + Send + 'static,
) {
    handle.submit_absent(Command::Submit(signed), absent_until, reply);
}

/// Returns a height up to which no block has a transaction that was signed after the block `after`,
/// unless the search from there is too long. Above `continued`, the chain may have been replaced.
pub(super) fn absent_until(after: Height, continued: Height) -> Option<Height> {
    Some(after.min(continued)).filter(|height| after.0 - height.0 <= EXPIRES_AFTER_BLOCKS)
}

/// Whether a light node's search has ruled a transaction out. Any other confirmed refusal covers
/// only the copy that was just sent.
pub(super) fn proves_absence(error: &RequestError) -> bool {
    error.effect() == Effect::None && error.cause.is(CauseCode::NONCE_USED)
}

/// Checks whether the block at `height` still has a transaction.
pub(super) async fn confirm(
    handle: &Handle,
    id: TransactionId,
    height: Height,
) -> Result<Fate, RequestError> {
    if height > inclusion::tip(handle).await? {
        return Ok(Fate::Absent);
    }
    match inclusion::in_block(handle, id, height).await? {
        Search::Found(..) => Ok(Fate::Included(height, None)),
        Search::Absent => Ok(Fate::Absent),
        Search::Incomplete => indexed_or(handle, id, height, Fate::Unknown).await,
    }
}

/// Searches for a transaction that was signed after the block `after`, and whose nonce was used or
/// skipped by the block `tip`.
pub(super) async fn search(
    handle: &Handle,
    id: TransactionId,
    wanted: &Transaction,
    (after, tip): (Height, Height),
) -> Result<Fate, RequestError> {
    let passes_nonce = |signed: &SignedTransaction| {
        signed
            .read()
            .is_ok_and(|it| it.sender.peer == wanted.sender.peer && it.nonce >= wanted.nonce)
    };
    match inclusion::search(handle, after, tip.min(wanted.expires), passes_nonce).await? {
        Search::Found(height, first) if first.id() == id => Ok(Fate::Included(height, None)),
        // After a restore, it can be in a block below `after`.
        Search::Found(..) | Search::Absent => indexed_or(handle, id, after, Fate::Absent).await,
        Search::Incomplete => {
            // Only blocks up to a snapshot can be missing.
            let missing = handle.status().snapshot.unwrap_or(tip);
            indexed_or(handle, id, missing, Fate::Unknown).await
        }
    }
}

/// Asks the history, which outlasts pruned blocks. It never waits, because all submissions would.
async fn indexed_or(
    handle: &Handle,
    id: TransactionId,
    needed: Height,
    otherwise: Fate,
) -> Result<Fate, RequestError> {
    let found = inclusion::locate(handle, id, needed).await?;
    Ok(found.map_or(otherwise, |(height, table)| Fate::Included(height, table)))
}
