//! Signs transactions for the store, and looks up the fate of stored ones on the chain.

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{
    Body, Nonce, Operation, Rejection, SignedTransaction, Transaction, TransactionId,
};
use bitcraps_protocol::event::{CommandError, Notice};
use bitcraps_protocol::journal::Entry;
use bitcraps_protocol::node::Node;
use bitcraps_protocol::wire::limits;

use crate::api::submitter::roll_of;
use crate::api::{Hub, RequestError, ask, latest_account};
use crate::runtime::Handle;
use crate::sys::sync::StdArc;

/// The result of searching the final blocks for a transaction.
pub(super) enum Search {
    Found(Height),
    Absent,
    /// This node lacks a block that may contain it.
    Incomplete,
}

/// Signs an operation without sending it. Also returns a height that was final before.
///
/// A light node infers outcomes from nonces, so it signs above `stored` if that is allowed.
pub(super) async fn sign(
    handle: &Handle,
    operation: Operation,
    lifetime: u64,
    stored: Nonce,
) -> Result<(SignedTransaction, Height), RequestError> {
    if !handle.status().light {
        let sign =
            move |node: &Node| Ok((node.presign(operation, lifetime)?, node.header().height));
        return ask::query(handle, sign).await?;
    }
    // Read first: a pending transaction may become final just after the account is proved.
    let after_pending = ask::query_light(handle, |node| node.next_nonce(Nonce(0))).await?;
    let (used, height) = used_nonce(handle).await?;
    let is_allowed = stored.0 < used.0.saturating_add(limits::NONCE_GAP);
    let least = if is_allowed { after_pending.max(Nonce(stored.0 + 1)) } else { after_pending };
    ask::query_light(handle, move |node| {
        (node.presign(operation, node.next_nonce(used).max(least), lifetime), height)
    })
    .await
}

/// The last nonce that this node's account has used, as of the returned final block.
pub(super) async fn used_nonce(handle: &Handle) -> Result<(Nonce, Height), RequestError> {
    let (height, account) = latest_account(handle, handle.status().peer).await?;
    Ok((account.ok_or(CommandError::Rejected(Rejection::NoAccount))?.nonce, height))
}

/// Searches a full node's blocks above `after` for the one that used or skipped the nonce of `wanted`.
pub(super) async fn search(
    handle: &Handle,
    id: TransactionId,
    wanted: &Transaction,
    mut after: Height,
) -> Result<Search, RequestError> {
    let passes_nonce = |signed: &&SignedTransaction| {
        signed
            .read()
            .is_ok_and(|it| it.sender.peer == wanted.sender.peer && it.nonce >= wanted.nonce)
    };
    while after < wanted.expires {
        let page = ask::blocks(handle, after.next()).await?;
        if page.is_empty() {
            return Ok(Search::Incomplete);
        }
        for (height, bytes) in page {
            let Ok(Entry::Decided(decided)) = Entry::from_bytes(&bytes) else {
                return Ok(Search::Incomplete);
            };
            let body = Body::of(&decided.block.header, &decided.block.body);
            let Some(body) = body.filter(|_| height == after.next()) else {
                return Ok(Search::Incomplete);
            };
            if let Some(first) = body.transactions.iter().find(passes_nonce) {
                return Ok(if first.id() == id { Search::Found(height) } else { Search::Absent });
            }
            after = height;
        }
    }
    Ok(Search::Absent)
}

/// Tells the hub of a transaction that [`search`] found, with the table that it opened or the dice
/// that it threw if the state still shows them.
pub(super) async fn restore(
    handle: &Handle,
    hub: StdArc<Hub>,
    id: TransactionId,
    transaction: Transaction,
    height: Height,
) -> Result<(), RequestError> {
    ask::query(handle, move |node| {
        let Transaction { sender, operation, .. } = transaction;
        let mut table = None;
        if let Operation::OpenTable { name, .. } = &operation {
            let mut own =
                node.state().tables().filter(|(_, it)| it.owner == sender.peer && it.name == *name);
            table = own.next().filter(|_| own.next().is_none()).map(|(id, _)| id);
        }
        let roll = roll_of(&operation).and_then(|(table, round)| {
            let state = &node.state().table(table)?.table;
            // Otherwise the dice are still to be settled, and the hub will hear of it.
            if let Some(later_rolls) = state.round().0.checked_sub(round.0 + 1) {
                let history: Vec<_> = state.history().collect();
                let dice = history.into_iter().nth_back(usize::try_from(later_rolls).ok()?)?;
                hub.restore(&Notice::Settled { table, round, dice });
            }
            Some((table, round))
        });
        hub.expect(id, roll);
        hub.restore(&Notice::Done { id, height, table });
    })
    .await
}
