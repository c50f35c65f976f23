//! The shared radio medium, which determines the duration of each transmission.
//!
//! A radio sends or receives one frame at a time, and all radios in range share a number of
//! channels, among which transmissions hop at random. Both are modelled as queues: every frame adds
//! its airtime to the backlog of its sender, its receiver and the air around the sender, and is
//! sent when the longest backlog is done. Collisions are not modelled; they are part of the
//! configured losses.

use bitcraps_protocol::time::Time;

use crate::topology::Links;

/// The backlogs of all radios and of the channels around them.
#[derive(Debug)]
pub struct Air {
    channels: u64,
    /// The radios in range of each radio, itself included.
    near: Vec<Vec<usize>>,
    radios: Vec<Nanos>,
    /// When the channels around each radio are free, taken together.
    around: Vec<Nanos>,
}

/// Time since the simulation began. A frame's share of a channel can be less than a microsecond.
type Nanos = u64;

impl Air {
    /// Creates an idle medium for `nodes` radios; those with `links` are in range of each other.
    pub fn new(nodes: usize, links: &Links, channels: u16) -> Self {
        let mut near: Vec<Vec<usize>> = (0..nodes).map(|node| vec![node]).collect();
        for (one, other) in links {
            near[*one].push(*other);
            near[*other].push(*one);
        }
        let channels = u64::from(channels.max(1));
        Self { channels, near, radios: vec![0; nodes], around: vec![0; nodes] }
    }

    /// Sends a frame that takes `airtime` microseconds. Returns the time at which it ends.
    pub fn say(&mut self, now: Time, from: usize, to: usize, airtime: u64) -> Time {
        let (now, airtime) = (now.as_micros() * 1_000, airtime * 1_000);
        let free = [self.radios[from], self.radios[to], self.around[from], self.around[to]];
        let begins = free.into_iter().fold(now, Nanos::max);
        for radio in [from, to] {
            self.radios[radio] = self.radios[radio].max(now) + airtime;
        }
        for &node in &self.near[from] {
            self.around[node] = self.around[node].max(now) + airtime / self.channels;
        }
        Time::from_micros((begins + airtime).div_ceil(1_000))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: Time = Time::from_micros(1_000);

    fn said(air: &mut Air, pairs: &[(usize, usize)]) -> Vec<u64> {
        let ends = pairs.iter().map(|(from, to)| air.say(START, *from, *to, 100).as_micros());
        ends.collect()
    }

    #[test]
    fn a_radio_does_one_thing_at_a_time() {
        let links = [(0, 1), (1, 2), (3, 4)].into();
        let mut air = Air::new(5, &links, u16::MAX);
        assert_eq!(said(&mut air, &[(0, 1), (2, 1), (3, 4)]), [1_100, 1_200, 1_100]);
    }

    #[test]
    fn radios_in_range_share_the_channels() {
        let links: Links = (0..6).flat_map(|one| (0..one).map(move |other| (other, one))).collect();
        let pairs = [(0, 1), (2, 3), (4, 5)];
        assert_eq!(said(&mut Air::new(6, &links, 1), &pairs), [1_100, 1_200, 1_300]);
        assert_eq!(said(&mut Air::new(6, &links, 2), &pairs), [1_100, 1_150, 1_200]);
        let apart = [(0, 1), (2, 3), (4, 5)].into();
        assert_eq!(said(&mut Air::new(6, &apart, 1), &pairs), [1_100, 1_100, 1_100]);
    }
}
