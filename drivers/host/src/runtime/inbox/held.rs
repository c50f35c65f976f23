//! Flow control for clients that ignore refusals. Their frames are held here until the node has
//! capacity. Their links are not read meanwhile, so backpressure reaches the sender.

use std::collections::VecDeque;
use std::time::Duration;

use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::event::LinkId;
use bitcraps_protocol::time::Time;
use bytes::Bytes;

/// The timeout for a link without progress. Its frames are then delivered and refused, so that a
/// client still gets responses while the network is stalled. After 3.5 s it would assume a dead link.
const TIMEOUT: Duration = Duration::from_secs(3);

/// The frames that are held back, by link. Each link has at most as many as its credit allowed.
#[derive(Default)]
pub(crate) struct HeldFrames(SortedMap<LinkId, Backlog>);

struct Backlog {
    frames: VecDeque<Bytes>,
    timeout_at: Time,
}

impl HeldFrames {
    pub(crate) fn contains(&self, link: LinkId) -> bool {
        self.0.contains_key(&link)
    }

    pub(crate) fn deadline(&self) -> Option<Time> {
        self.0.values().map(|backlog| backlog.timeout_at).min()
    }

    pub(crate) fn links(&self) -> Vec<LinkId> {
        self.0.keys().copied().collect()
    }

    pub(crate) fn push(&mut self, now: Time, link: LinkId, frame: Bytes) {
        let empty = || Backlog { frames: VecDeque::new(), timeout_at: now + TIMEOUT };
        self.0.entry(link).or_insert_with(empty).frames.push_back(frame);
    }

    /// The link's next frame, if the node has room for it or the link has timed out.
    pub(crate) fn pop(&mut self, now: Time, link: LinkId, has_room: bool) -> Option<Bytes> {
        let backlog = self.0.get_mut(&link)?;
        if has_room {
            backlog.timeout_at = now + TIMEOUT;
        } else if now < backlog.timeout_at {
            return None;
        }
        let frame = backlog.frames.pop_front();
        if backlog.frames.is_empty() {
            self.0.remove(&link);
        }
        frame
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_wait_for_room_until_the_link_has_made_no_progress_for_too_long() {
        let (link, at) = (LinkId(1), |seconds| Time::ZERO + Duration::from_secs(seconds));
        let [a, b, c] = [b"a", b"b", b"c"].map(|it| Bytes::from_static(it));
        let mut held = HeldFrames::default();
        [&a, &b, &c].into_iter().for_each(|frame| held.push(at(0), link, frame.clone()));
        assert_eq!(held.pop(at(1), link, false), None);
        assert_eq!(held.pop(at(1), link, true), Some(a));
        assert_eq!((held.pop(at(3), link, false), held.deadline()), (None, Some(at(4))));
        assert_eq!([0; 3].map(|_| held.pop(at(4), link, false)), [Some(b), Some(c), None]);
        assert!(!held.contains(link));
    }
}
