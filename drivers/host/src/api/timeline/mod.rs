//! Converts block time to this machine's time, after a fast clock has left block time ahead.
//!
//! Block time never decreases. While it is ahead, it runs at 90 % speed and stands still when the
//! validators are stopped, so no single offset converts it. The node therefore records the points
//! at which the two times diverge. Without any, the conversion changes nothing.

pub(super) mod keeper;
#[cfg(test)]
mod tests;

use bitcraps_store::data_dir::{DataDir, DataDirError};
use serde::{Deserialize, Serialize};

use crate::sys::clock::MIN_CLOCK_MS;

/// The file's name. It has the line [`HEADER`], and then the timeline as JSON.
const FILE: &str = "timeline";
const HEADER: &str = "bitcraps timeline 1";
/// Block time counts as ahead from this lead on. Less is ordinary clock skew.
const MIN_LEAD_MS: u64 = 60_000;
/// The maximum number of segments, about one per start. The oldest but one is dropped.
const MAX_SEGMENTS: usize = 256;
/// The maximum number of links, which include rejected renewals. The oldest are dropped.
const MAX_LINKS: usize = 16;

/// The recorded relation of block time to this machine's clock. Times are Unix milliseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct Timeline {
    /// Oldest first.
    segments: Vec<Segment>,
    links: Vec<Link>,
}

/// Simultaneous readings of both times.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Reading {
    block_ms: u64,
    local_ms: u64,
}

/// The reading that converts the block times after `after_ms`, up to the next segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Segment {
    after_ms: u64,
    reading: Reading,
}

/// The real lifetime of one of this node's group invitations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Link {
    /// Its expiry in block time, which identifies it.
    expires_ms: u64,
    created_ms: u64,
    ends_ms: u64,
    /// The places that were taken before this invitation replaced another in order to end it.
    taken: u16,
}

impl Timeline {
    /// Reads a node's timeline. A missing or damaged one is empty.
    pub fn load(data_dir: &DataDir) -> Self {
        let text = data_dir.read(FILE).ok().flatten().unwrap_or_default();
        let json = text.split_once('\n').filter(|(header, _)| *header == HEADER);
        json.and_then(|(_, json)| serde_json::from_str(json).ok()).unwrap_or_default()
    }

    /// Returns how far `block_ms` is ahead of `local_ms`, if that is more than clock skew.
    pub fn lead_ms(block_ms: u64, local_ms: u64) -> Option<u64> {
        block_ms.checked_sub(local_ms).filter(|lead| *lead > MIN_LEAD_MS)
    }

    /// Converts a block time. For a future one, it assumes that the network keeps running.
    pub fn local_ms(&self, block_ms: u64) -> u64 {
        let segment = self.segments.iter().rfind(|segment| segment.after_ms < block_ms);
        segment.map_or(block_ms, |segment| segment.reading.to_local(block_ms))
    }

    /// Returns the earliest block time that is not before `local_ms`.
    pub fn block_ms(&self, local_ms: u64) -> u64 {
        let mut earliest = local_ms;
        for segment in &self.segments {
            if earliest <= segment.after_ms {
                break;
            }
            earliest = segment.reading.to_block(local_ms).max(segment.after_ms + 1);
        }
        earliest
    }

    fn store(&self, data_dir: &DataDir) -> Result<(), DataDirError> {
        let json = serde_json::to_string(self).expect("the timeline is plain data");
        data_dir.write(FILE, format!("{HEADER}\n{json}\n").as_bytes())
    }

    /// Records `now`, unless the timeline predicts it within `tolerance_ms`. `previous_ms` is the
    /// block time of the previous reading.
    fn observe(&mut self, previous_ms: u64, now: Reading, tolerance_ms: u64) {
        let Reading { block_ms, local_ms } = now;
        let predicted = self.local_ms(block_ms.saturating_add(1));
        let is_ahead = Self::lead_ms(block_ms, local_ms).is_some();
        let is_ordinary = !is_ahead && predicted > block_ms;
        if is_ordinary || local_ms < MIN_CLOCK_MS || predicted.abs_diff(local_ms) <= tolerance_ms {
            return;
        }
        // The clock has jumped to block time, so it was the clock that was wrong.
        if local_ms.abs_diff(previous_ms) <= MIN_LEAD_MS
            && Self::lead_ms(local_ms, predicted).is_some()
        {
            *self = Self::default();
            return;
        }
        // Whatever seems to lie in the future was recorded with a fast clock.
        let after_ms = self.block_ms(local_ms).min(previous_ms).min(block_ms);
        self.links.retain(|link| link.created_ms <= local_ms);
        self.segments.retain(|segment| segment.after_ms < after_ms);
        self.segments.push(Segment { after_ms, reading: now });
        if self.segments.len() > MAX_SEGMENTS {
            // The first one marks where the times diverged.
            self.segments.remove(1);
        }
    }

    /// Returns the link that expires at a block time. An unknown one is derived from its lifetime.
    fn link(&mut self, expires_ms: u64, lifetime_ms: impl FnOnce() -> u64) -> Option<Link> {
        if self.segments.is_empty() {
            return None;
        }
        let known = self.links.iter().rfind(|link| link.expires_ms == expires_ms).copied();
        known.or_else(|| {
            let lifetime_ms = lifetime_ms();
            let created_ms = self.local_ms(expires_ms.saturating_sub(lifetime_ms));
            let ends_ms = created_ms.saturating_add(lifetime_ms);
            self.add_link(Link { expires_ms, created_ms, ends_ms, taken: 0 });
            self.links.last().copied()
        })
    }

    fn add_link(&mut self, link: Link) {
        if !self.segments.is_empty() {
            self.links.push(link);
            self.links.drain(..self.links.len().saturating_sub(MAX_LINKS));
        }
    }
}

impl Reading {
    fn to_local(self, block_ms: u64) -> u64 {
        let local_ms = match block_ms.checked_sub(self.block_ms) {
            Some(later) => self.local_ms.saturating_add(later).saturating_add(later / 9),
            None => self.local_ms.saturating_sub(self.block_ms - block_ms),
        };
        local_ms.min(block_ms)
    }

    fn to_block(self, local_ms: u64) -> u64 {
        let block_ms = match local_ms.checked_sub(self.local_ms) {
            Some(later) => self.block_ms.saturating_add(later - later / 10),
            None => self.block_ms.saturating_sub(self.local_ms - local_ms),
        };
        block_ms.max(local_ms)
    }
}
