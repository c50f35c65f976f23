//! Claims the chips of the page's ticket.

use core::cell::Cell;
use core::time::Duration;

use bitcraps_api::ticket::Voucher;
use bitcraps_api::{Code, Failure, Outcome, proved};
use bitcraps_protocol::event::Command;
use bitcraps_protocol::identity::{Address, NetworkId};
use serde::Serialize;

use crate::bridge::Desk;

/// The pause between two looks at the chain.
const PAUSE: Duration = Duration::from_millis(250);

/// What became of a ticket's chips.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "state", rename_all = "snake_case")]
pub(crate) enum Claim {
    /// There are none.
    None,
    /// So many are in the page's account.
    Received { amount: u64 },
    /// They were claimed before. The page knows whether by itself.
    TakenBefore,
}

/// Claims the chips of `voucher` for `to`, and waits until they are there.
pub(crate) async fn claim(
    desk: &Desk,
    voucher: Option<Voucher>,
    network: NetworkId,
    to: &Cell<Address>,
) -> Result<Claim, Failure> {
    let Some(voucher) = voucher else { return Ok(Claim::None) };
    let prove = |subject| desk.prove(subject);
    loop {
        let (height, account) = match proved::balance(prove, voucher.address().peer).await {
            Ok((header, Some(account))) => (header.height, account),
            Err(failure) if failure.code != Code::Busy => return Err(failure),
            // The payment to it may not be final yet, or there is no link.
            Ok((_, None)) | Err(_) => {
                desk.sleep(PAUSE).await;
                continue;
            }
        };
        if account.balance.0 == 0 {
            return Ok(Claim::TakenBefore);
        }
        let payment = voucher.payment(account, height, to.get(), network);
        match desk.submit(Command::Submit(payment.signed().clone()), None).await {
            Ok(id) => {
                if let Outcome::Final { .. } = desk.settled(id).await {
                    return Ok(Claim::Received { amount: account.balance.0 });
                }
            }
            // An earlier attempt may still be waiting, which the chain will show.
            Err(failure) if matches!(failure.code, Code::Busy | Code::Refused) => {
                desk.sleep(PAUSE).await;
            }
            Err(failure) => return Err(failure),
        }
    }
}
