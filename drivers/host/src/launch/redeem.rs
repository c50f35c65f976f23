//! Redeems an invitation: the ticket's one-time key transfers its whole balance to this node's
//! account. The first claim wins.

use std::pin::pin;
use std::time::Duration;

use bitcraps_api::ticket::Voucher;
use bitcraps_api::{Code, Outcome, RequestError};
use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{Body, Operation, Transaction};
use bitcraps_protocol::event::Command;
use bitcraps_protocol::identity::{Address, PeerId};
use bitcraps_protocol::journal::Entry;
use bitcraps_store::data_dir::{DataDir, DataDirError};

use crate::api;
use crate::api::{Hub, ask};
use crate::runtime::Handle;

/// The interval for polling the chain.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The timeout for an attempt to become final, after which the chain is checked again.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(10);

/// The result of claiming the chips of an invitation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Claim {
    /// There is no invitation with unclaimed chips.
    None,
    /// This many chips were credited to the node's account.
    Received(u64),
    /// The node's account already received this many chips from the invitation.
    ReceivedBefore(u64),
    /// Another account already claimed the chips.
    TakenBefore,
    /// The chips were already claimed, and this light node cannot determine by whom.
    Gone,
}

/// An error in claiming the chips of an invitation.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ClaimError {
    /// The stored invitation cannot be read or removed.
    #[error(transparent)]
    DataDir(#[from] DataDirError),
    /// The node refuses the payment.
    #[error(transparent)]
    Refused(#[from] RequestError),
}

/// Claims the chips of the invitation accepted in `data_dir` for the account `to`, and waits until
/// the transfer is final. `sleep` is the async runtime's timer. Cancel-safe.
pub async fn redeem_ticket<S: Future<Output = ()> + Send>(
    data_dir: &DataDir,
    handle: &Handle,
    hub: &Hub,
    to: Address,
    sleep: impl Fn(Duration) -> S,
) -> Result<Claim, ClaimError> {
    let Some(voucher) = data_dir.ticket()?.and_then(|ticket| ticket.voucher) else {
        return Ok(Claim::None);
    };
    let from = voucher.address().peer;
    let claim = match data_dir.received_from(&from)? {
        Some(amount) => Claim::ReceivedBefore(amount),
        None => redeem(handle, hub, &voucher, to, sleep).await?,
    };
    if let Claim::Received(amount) | Claim::ReceivedBefore(amount) = claim {
        data_dir.note_received(&from, amount)?;
    }
    data_dir.ticket_is_used()?;
    Ok(claim)
}

/// Claims the chips of `voucher` for the account `to`, and waits until this node sees the transfer
/// finalized. Cancel-safe.
async fn redeem<S: Future<Output = ()> + Send>(
    handle: &Handle,
    hub: &Hub,
    voucher: &Voucher,
    to: Address,
    sleep: impl Fn(Duration) -> S,
) -> Result<Claim, RequestError> {
    let from = voucher.address();
    loop {
        let (height, account) = match api::latest_account(handle, from.peer).await {
            Ok((height, Some(account))) => (height, account),
            // A light node has no peer to request proofs from yet.
            Err(failure) if failure.code != Code::Busy => return Err(failure),
            Ok((_, None)) | Err(_) => {
                sleep(POLL_INTERVAL).await;
                continue;
            }
        };
        if account.balance.0 == 0 {
            if handle.status().light {
                return Ok(Claim::Gone);
            }
            let payment = payment_from(handle, from.peer).await?;
            let own = payment.filter(|(payee, _)| *payee == to.peer);
            return Ok(own.map_or(Claim::TakenBefore, |(_, amount)| Claim::ReceivedBefore(amount)));
        }
        let signed = voucher.payment(account, height, to, handle.status().network);
        let id = match ask::submit(handle, Command::Submit(signed.signed().clone())).await {
            Ok(id) => id,
            Err(failure) if failure.code == Code::Busy || failure.code == Code::Refused => {
                // An earlier attempt may still be pending; the next poll shows that.
                tracing::debug!(%failure, "the invitation's chips are not claimed yet");
                sleep(POLL_INTERVAL).await;
                continue;
            }
            Err(failure) => return Err(failure),
        };
        hub.expect(id, None);
        if let Outcome::Final { .. } = hub.settled(id, pin!(sleep(ATTEMPT_TIMEOUT))).await {
            return Ok(Claim::Received(account.balance.0));
        }
    }
}

/// Returns the payee and amount of the transfer from the one-time key `from`, or `None` if this
/// node does not store the block.
async fn payment_from(
    handle: &Handle,
    from: PeerId,
) -> Result<Option<(PeerId, u64)>, RequestError> {
    let mut next = Height(1);
    loop {
        let records = ask::blocks(handle, next).await?;
        let Some((last, _)) = records.last() else { return Ok(None) };
        next = last.next();
        if let Some(payment) = records.iter().find_map(|(_, record)| payment_in(record, from)) {
            return Ok(Some(payment));
        }
    }
}

fn payment_in(record: &[u8], from: PeerId) -> Option<(PeerId, u64)> {
    let Ok(Entry::Decided(decided)) = Entry::from_bytes(record) else { return None };
    let body = Body::of(&decided.block.header, &decided.block.body)?;
    body.transactions.iter().find_map(|signed| match signed.read().ok()? {
        Transaction { sender, operation: Operation::Transfer { to, amount }, .. }
            if sender.peer == from =>
        {
            Some((to.peer, amount.0))
        }
        _ => None,
    })
}
