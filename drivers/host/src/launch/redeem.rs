//! Claims the chips of an invitation: the one-time key in the ticket pays its whole balance to this
//! node's account. The first to claim them gets them.

use std::pin::pin;
use std::time::Duration;

use bitcraps_api::ticket::Voucher;
use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{Body, Operation, Transaction};
use bitcraps_protocol::event::Command;
use bitcraps_protocol::identity::{Address, PeerId};
use bitcraps_protocol::journal::Entry;
use bitcraps_protocol::ledger::Account;
use bitcraps_store::data_dir::{DataDir, DataDirError};

use crate::api::{self, Code, Failure, Hub, Outcome, ask};
use crate::runtime::Handle;

/// The pause between two looks at the chain.
const PAUSE: Duration = Duration::from_millis(100);
/// How long an attempt may take to become final before the chain is checked again.
const ATTEMPT: Duration = Duration::from_secs(10);

/// The result of claiming the chips of an invitation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Chips {
    /// There is no invitation with chips, or they were claimed earlier.
    None,
    /// So many chips are in the node's account.
    Received(u64),
    /// They were claimed before. [`claim`] says by whom.
    TakenBefore,
}

/// What became of the chips of an invitation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Claim {
    /// There is no invitation with chips that are still to be claimed.
    None,
    /// So many chips are in the node's account.
    Received(u64),
    /// The node's account received so many chips from this invitation before.
    ReceivedBefore(u64),
    /// Somebody else has claimed them before.
    TakenBefore,
    /// They were claimed before, and this light node cannot tell by whom.
    Gone,
}

/// Why the chips of an invitation cannot be claimed.
#[derive(Debug, thiserror::Error)]
pub enum TakeError {
    /// The stored invitation cannot be read or removed.
    #[error(transparent)]
    Home(#[from] DataDirError),
    /// The node refuses the payment.
    #[error(transparent)]
    Failure(#[from] Failure),
}

/// Like [`claim`], for callers that need not know who claimed the chips before.
pub async fn take_chips<S: Future<Output = ()> + Send>(
    data_dir: &DataDir,
    handle: &Handle,
    hub: &Hub,
    to: Address,
    sleep: impl Fn(Duration) -> S,
) -> Result<Chips, TakeError> {
    Ok(match claim(data_dir, handle, hub, to, sleep).await? {
        Claim::None => Chips::None,
        Claim::Received(amount) => Chips::Received(amount),
        Claim::ReceivedBefore(_) | Claim::TakenBefore | Claim::Gone => Chips::TakenBefore,
    })
}

/// Claims the chips of the invitation accepted in `data_dir` for the account `to`. Waits until the
/// chain shows them. `sleep` is that of the async runtime. May be cancelled and called again.
pub async fn claim<S: Future<Output = ()> + Send>(
    data_dir: &DataDir,
    handle: &Handle,
    hub: &Hub,
    to: Address,
    sleep: impl Fn(Duration) -> S,
) -> Result<Claim, TakeError> {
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

/// Claims the chips of `voucher` for the account `to`. Waits until the chain, as far as this node
/// has it, shows them. May be cancelled and called again.
async fn redeem<S: Future<Output = ()> + Send>(
    handle: &Handle,
    hub: &Hub,
    voucher: &Voucher,
    to: Address,
    sleep: impl Fn(Duration) -> S,
) -> Result<Claim, Failure> {
    let from = voucher.address();
    loop {
        let (height, account) = match look(handle, from.peer).await {
            Ok((height, Some(account))) => (height, account),
            // Nobody can prove anything to a light node yet.
            Err(failure) if failure.code != Code::Busy => return Err(failure),
            Ok((_, None)) | Err(_) => {
                sleep(PAUSE).await;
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
                // An earlier attempt may still be waiting, which the chain will show.
                tracing::debug!(%failure, "the invitation's chips are not claimed yet");
                sleep(PAUSE).await;
                continue;
            }
            Err(failure) => return Err(failure),
        };
        hub.expect(id, None);
        if let Outcome::Final { .. } = hub.settled(id, pin!(sleep(ATTEMPT))).await {
            return Ok(Claim::Received(account.balance.0));
        }
    }
}

/// The newest height that this node knows, and an account there.
async fn look(handle: &Handle, peer: PeerId) -> Result<(Height, Option<Account>), Failure> {
    if handle.status().light {
        return api::proved_account(handle, peer).await;
    }
    ask::query(handle, move |node| (node.status().height, node.state().account(&peer))).await
}

/// Whom the one-time key `from` has paid, and how much. `None` if this node does not keep the block.
async fn payment_from(handle: &Handle, from: PeerId) -> Result<Option<(PeerId, u64)>, Failure> {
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
