//! Waits for listen addresses that the machine gets late, such as that of a VPN at boot.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Waits until the machine has all `addresses`, for at most `limit` in total.
///
/// # Errors
///
/// Returns the first missing address. The error's kind is [`ErrorKind::TimedOut`] if there is a
/// limit, and [`ErrorKind::AddrNotAvailable`] otherwise.
pub async fn wait_for_addresses<F: Future>(
    addresses: &[Option<SocketAddr>],
    limit: Option<Duration>,
    sleep: impl Fn(Duration) -> F,
) -> Result<(), (SocketAddr, io::Error)> {
    let began = Instant::now();
    for address in addresses {
        let Some(at) = address.filter(|at| is_missing(*at)) else { continue };
        let Some(limit) = limit else {
            let reason = "this computer lacks that address (if it arrives late, set `listen_wait`)";
            return Err((at, io::Error::new(ErrorKind::AddrNotAvailable, reason)));
        };
        let seconds = limit.as_secs();
        tracing::warn!(
            "waiting up to {seconds} s for this computer to get the address {}",
            at.ip()
        );
        while is_missing(at) {
            if began.elapsed() >= limit {
                let reason = format!("this computer still lacks that address after {seconds} s");
                return Err((at, io::Error::new(ErrorKind::TimedOut, reason)));
            }
            sleep(POLL_INTERVAL).await;
        }
    }
    Ok(())
}

/// Tries to bind, because a new IPv6 address is listed before it is usable.
fn is_missing(mut address: SocketAddr) -> bool {
    address.set_port(0);
    super::bind(address).is_err_and(|error| error.kind() == ErrorKind::AddrNotAvailable)
}
