//! The limit on wrong guesses at a spoken code, per address and over all addresses.
//!
//! It allows 4,380 guesses in 12 hours and 31.5 million in ten years. With 21⁸ codes, a guesser's
//! chance is 1 in 8.6 million and 1 in 1,199. A restart allows one more burst.

use std::net::IpAddr;
use std::time::{Duration, Instant};

use bitcraps_api::{CauseCode, Code, RequestError};
use bitcraps_protocol::collections::SortedMap;

use crate::net::client::limit_key;

const TOTAL: Rate = Rate { burst: 60, interval: Duration::from_secs(10) };
/// A sixth of the total, so that one address cannot block the others.
const PER_ADDRESS: Rate = Rate { burst: 10, interval: Duration::from_secs(60) };
/// The minimum time between two warnings to the host.
const WARNING_INTERVAL: Duration = Duration::from_secs(600);

/// Token buckets for wrong guesses. Each is stored as the time at which it is full again.
#[derive(Default)]
pub(in crate::api) struct GuessLimit {
    total: Option<Instant>,
    /// Only counted guesses add an entry, so [`TOTAL`] bounds the size.
    addresses: SortedMap<IpAddr, Instant>,
    warned: Option<Instant>,
}

impl GuessLimit {
    /// Counts a guess unless it `is_right`. Beyond the limit, it refuses right and wrong guesses
    /// alike, because any difference would let guessing continue.
    pub(in crate::api) fn admit(
        &mut self,
        source: IpAddr,
        is_right: bool,
        now: Instant,
    ) -> Result<(), RequestError> {
        let source = limit_key(source);
        self.addresses.retain(|_, full_at| *full_at > now);
        let own = PER_ADDRESS.take(self.addresses.get(&source).copied(), now);
        let (Some(own), Some(total)) = (own, TOTAL.take(self.total, now)) else {
            self.warn(source, now);
            let message = "too many wrong codes were tried: wait a minute, scan the QR code, or \
                           ask the host for the link";
            return Err(RequestError::new(Code::Busy, CauseCode::TOO_MANY_REQUESTS, message));
        };
        if !is_right {
            self.addresses.insert(source, own);
            self.total = Some(total);
        }
        Ok(())
    }

    fn warn(&mut self, source: IpAddr, now: Instant) {
        if self.warned.is_none_or(|warned| now.duration_since(warned) >= WARNING_INTERVAL) {
            self.warned = Some(now);
            tracing::warn!(
                %source,
                "someone may be guessing the short code; the link and the QR code still work"
            );
        }
    }
}

/// A token bucket's size, and the time in which it gains one token.
struct Rate {
    burst: u32,
    interval: Duration,
}

impl Rate {
    /// Returns the time at which a bucket is full after taking a token, or `None` if it is empty.
    fn take(&self, full_at: Option<Instant>, now: Instant) -> Option<Instant> {
        let full_at = full_at.map_or(now, |full_at| full_at.max(now)) + self.interval;
        (full_at <= now + self.interval * self.burst).then_some(full_at)
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    const TWELVE_HOURS: u32 = 12 * 60 * 60;

    fn address(number: u32) -> IpAddr {
        Ipv4Addr::from(number).into()
    }

    #[test]
    fn any_number_of_addresses_gets_the_documented_number_of_guesses() {
        let (mut limit, start, mut admitted) = (GuessLimit::default(), Instant::now(), 0);
        for second in 0..=TWELVE_HOURS {
            let now = start + Duration::from_secs(second.into());
            while limit.admit(address(admitted), false, now).is_ok() {
                admitted += 1;
            }
            assert!(limit.admit(address(u32::MAX), true, now).is_err());
            assert!(limit.addresses.len() <= 2 * TOTAL.burst as usize);
        }
        assert_eq!(admitted, 4380);
    }

    #[test]
    fn remote_ipv6_network_counts_as_one_address() {
        let mut limit = GuessLimit::default();
        let now = Instant::now();
        let sources = (1..50).map(|host| IpAddr::from([0x2001, 0xdb8, 9, 9, 0, 0, 0, host]));
        assert_eq!(sources.filter(|it| limit.admit(*it, false, now).is_ok()).count(), 10);
    }

    #[test]
    fn one_address_cannot_block_another() {
        let (mut limit, start, mut admitted) = (GuessLimit::default(), Instant::now(), 0);
        for second in 0..=TWELVE_HOURS {
            let now = start + Duration::from_secs(second.into());
            while limit.admit(address(1), false, now).is_ok() {
                admitted += 1;
            }
            assert_eq!(limit.admit(address(2), true, now), Ok(()));
        }
        assert_eq!(admitted, 730);
    }
}
