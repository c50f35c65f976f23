//! Joining a game without a network: a guest fetches its ticket and genesis from any node in range.
//!
//! The guest has no node yet, so the exchange runs on a bare connection, without a link. Both sides
//! derive a key from the guest's [`Credential`] with SPAKE2. The guest proves that it has the key,
//! and only then does the node send its encrypted answer. Either side can test one guess per
//! exchange, and a listener none.
//!
//! [`Search`] is the guest's side, a pure state machine, and [`find`] runs it on a radio. The node's
//! side is part of its [transport](crate::transport). `drivers/docs/host/bluetooth.md` has the
//! security bounds, and `protocol/docs/formats.md` the format.

mod exchange;
mod frame;
mod keys;
mod search;
mod server;
#[cfg(test)]
mod tests;

use std::panic::{self, AssertUnwindSafe};
use std::pin::pin;
use std::time::{Duration, Instant};

use bitcraps_api::ticket::{Invitation, RoutedTicket, Ticket};
use bitcraps_host::api::RadioCode;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::time::Time;
use bitcraps_protocol::wire::List;
use tokio::runtime::Builder;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

pub use self::search::{Output, Progress, Search};
pub(crate) use self::server::Server;
use crate::radio::Radio;

/// The capacity of the channels to and from the radio.
const QUEUE: usize = 256;
/// The time for the radio to disconnect, so that the node can connect to the same device.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// A guest's proof of an invitation.
#[derive(Clone, Debug)]
pub enum Credential {
    /// The code of a group link, which is exchanged for the ticket and the genesis.
    Code(RadioCode),
    /// A ticket of any kind, for which only the genesis is missing.
    Ticket(Box<RoutedTicket>),
}

/// A ticket, and the verified genesis of its network.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    /// The ticket.
    pub ticket: RoutedTicket,
    /// The genesis.
    pub genesis: Genesis,
}

/// Reduces a ticket to the fields on which its code depends. Any guest could falsify the others.
fn covered_by_code(routed: &RoutedTicket, genesis: &Genesis) -> RoutedTicket {
    let ticket = Ticket {
        network: routed.invitation.ticket.network,
        key: routed.invitation.ticket.key.clone(),
        name: genesis.name.clone(),
        work_bits: genesis.proof_of_work_bits,
        hints: List::new(Vec::new()).expect("it is empty"),
        table: None,
        voucher: None,
    };
    let invitation = Invitation { ticket, milestone: None };
    RoutedTicket { invitation, pass: routed.pass.clone(), routes: Default::default() }
}

/// The reason why a search or one of its attempts has failed, from the least to the most telling.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum JoinError {
    /// No node of the network was seen.
    #[error(
        "the game is not in Bluetooth range. Move closer to the host, or to a guest on Linux. The \
         host must run Linux, and start with --bluetooth on"
    )]
    NotFound,
    /// A node was seen, but no connection lasted.
    #[error(
        "cannot connect to the game over Bluetooth ({0}). Move closer, and try again. Linux \
         computers with BlueZ 5.66 or older may need `Channels = 1` under [GATT] in \
         /etc/bluetooth/main.conf, and then `systemctl restart bluetooth`"
    )]
    Unreachable(String),
    /// A node has not completed the exchange.
    #[error(
        "the node in Bluetooth range does not answer. It needs release 0.8.0 or later; if it has \
         that, move closer and try again"
    )]
    NoAnswer,
    /// A node's answer was not authentic.
    #[error("a Bluetooth device poses as the game. Move closer to the host, and try again")]
    Forged,
    /// A node has nothing to offer for this kind of credential.
    #[error(
        "the node in Bluetooth range has no open invitation. Move closer to the host, and ask \
         whether the link was revoked"
    )]
    NoOffer,
    /// A node has another secret.
    #[error(
        "the code or link is out of date, or only another game is in Bluetooth range. Ask the host \
         for the current one"
    )]
    WrongSecret,
    /// The code is right, but its link has expired.
    #[error("this code has expired. Ask the host to renew the invitation")]
    Expired,
    /// This machine's radio cannot be used; holds the cause and a suggested fix.
    #[error("cannot use Bluetooth: {0}")]
    Radio(String),
}

/// Runs a `search` that starts at [`Time::ZERO`] on `radio`, and blocks until it ends.
///
/// It has a runtime of its own, so that no task of the radio's libraries outlives it.
pub fn find(
    radio: impl Radio,
    search: Search,
    report: impl FnMut(Progress),
) -> Result<Found, JoinError> {
    let runtime = Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| JoinError::Radio(error.to_string()))?;
    let result =
        panic::catch_unwind(AssertUnwindSafe(|| runtime.block_on(run(radio, search, report))));
    runtime.shutdown_timeout(CLOSE_TIMEOUT);
    result.unwrap_or_else(|_| {
        Err(JoinError::Radio("the driver has crashed, which is a bug; try again".into()))
    })
}

async fn run(
    mut radio: impl Radio,
    mut search: Search,
    mut report: impl FnMut(Progress),
) -> Result<Found, JoinError> {
    let (commander, commands) = mpsc::channel(QUEUE);
    let (reporter, mut events) = mpsc::channel(QUEUE);
    let mut running = pin!(radio.run(commands, reporter));
    let began = Instant::now();
    let now = || Time::ZERO + began.elapsed();
    let result = loop {
        match search.poll() {
            // A dropped command times out like a lost frame.
            Some(Output::Radio(command)) => drop(commander.try_send(command)),
            Some(Output::Progress(progress)) => report(progress),
            Some(Output::Done(result)) => break *result,
            None => tokio::select! {
                reason = &mut running => return Err(JoinError::Radio(reason)),
                Some(event) = events.recv() => search.handle(now(), event),
                () = sleep(search.deadline().since(now())) => search.tick(now()),
            },
        }
    };
    drop((commander, events));
    drop(timeout(CLOSE_TIMEOUT, running).await);
    result
}
