//! The rate limit for guesses: searches by name, and requests that yield a new return code.
//!
//! A guesser cannot be told from a returning player, so the overall limit never refuses a source's
//! first guess of a window. A flood then slows other sources down, but does not lock them out.

use std::net::IpAddr;

use bitcraps_api::gateway::RelayKey;
use bitcraps_api::{CauseCode, Code, RequestError};
use bitcraps_protocol::collections::SortedMap;

use crate::net::client::limit_key;

/// Shorter than the time for which a page retries a refused request.
const WINDOW_SECONDS: u64 = 5;
const PER_SOURCE: u32 = 20;
/// The number of guesses per window after which each source gets only one.
const OVERALL: u32 = 100;
/// The number of sources that are counted per window. It exceeds the new links that the page
/// endpoints at four gateways admit in that time.
const MAX_SOURCES: usize = 1024;

/// The sender of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::api) enum Source {
    /// The bits of a [`limit_key`].
    Network(u128),
    /// A connection to a gateway, which hides the address.
    Relayed(RelayKey),
    /// Any unknown sender, or one beyond [`MAX_SOURCES`].
    Other,
}

impl From<IpAddr> for Source {
    fn from(address: IpAddr) -> Self {
        Self::Network(match limit_key(address) {
            IpAddr::V4(address) => address.to_ipv6_mapped().to_bits(),
            IpAddr::V6(address) => address.to_bits(),
        })
    }
}

/// Counts guesses in fixed windows.
#[derive(Default)]
pub(super) struct GuessLimit {
    window: u64,
    total: u32,
    counts: SortedMap<Source, u32>,
}

impl GuessLimit {
    /// Counts a guess at `now`, in seconds, or refuses it.
    pub(super) fn admit(&mut self, source: Source, now: u64) -> Result<(), RequestError> {
        let window = now / WINDOW_SECONDS;
        if window > self.window {
            *self = Self { window, ..Self::default() };
        }
        let has_room = self.counts.len() < MAX_SOURCES || self.counts.contains_key(&source);
        let count = self.counts.entry(if has_room { source } else { Source::Other }).or_default();
        let allowance = if self.total < OVERALL { PER_SOURCE } else { 1 };
        if *count >= allowance {
            let message = "too many requests for spare keys; try again in a few seconds";
            return Err(RequestError::new(Code::Busy, CauseCode::TOO_MANY_REQUESTS, message));
        }
        *count += 1;
        self.total += 1;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns how many of 50 guesses are admitted.
    fn flood(limit: &mut GuessLimit, source: Source, now: u64) -> usize {
        (0..50).filter(|_| limit.admit(source, now).is_ok()).count()
    }

    #[test]
    fn one_source_is_limited_until_the_next_window() {
        let limit = &mut GuessLimit::default();
        let mut guess = |address: &str, now| {
            flood(limit, Source::from(address.parse::<IpAddr>().unwrap()), now)
        };
        assert_eq!([guess("192.0.2.1", 0), guess("::ffff:192.0.2.1", 4)], [20, 0]);
        assert_eq!([guess("2001:db8::1", 4), guess("2001:db8::2", 4)], [20, 0]);
        assert_eq!([guess("192.0.2.1", 5), guess("192.0.2.1", 4)], [20, 0]);
    }

    #[test]
    fn many_sources_share_a_limit_that_leaves_a_newcomer_one_guess() {
        let limit = &mut GuessLimit::default();
        let admitted: usize =
            (0..1000).map(|number| flood(limit, Source::Network(number), 0)).sum();
        assert_eq!(admitted, 100 + 995);
        assert_eq!(flood(limit, Source::Relayed(RelayKey([1; 32])), 0), 1);
        (1000..5000).for_each(|number| drop(limit.admit(Source::Network(number), 0)));
        assert_eq!((limit.total, limit.counts.len()), (1120, MAX_SOURCES + 1));
    }
}
