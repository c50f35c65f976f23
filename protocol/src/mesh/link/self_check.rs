//! Checks one link's queues, send window, budgets and timeouts.

use super::Link;
use crate::mesh::Config;
use crate::mesh::neighbours::Announcement;
use crate::self_check::{Checked, at_most, counted, due_within, ensure};
use crate::time::Time;

impl Link {
    pub(crate) fn self_check(&self, now: Time, config: &Config, is_client: bool) -> Checked {
        self.lanes.self_check(config.lane_bytes, is_client)?;
        self.check_window(config)?;
        self.budget.self_check(&config.allowance)?;
        for meter in &self.work {
            meter.self_check("a link's work", config.allowance.work)?;
        }
        self.pacer.self_check(now, &config.allowance)?;
        match self.peer {
            None => {
                due_within("a handshake's end", self.check_at, self.up, config.handshake_timeout)
            }
            Some(_) => {
                due_within("a silent link's end", self.check_at, self.heard, config.silence_timeout)
            }
        }
    }

    /// Whether the peer has been sent this neighbour list, or needs none.
    pub(crate) fn has_told(&self, announcement: &mut Announcement) -> bool {
        self.peer.as_ref().is_none_or(|peer| {
            peer.told.is_empty() && announcement.names_nobody_but(peer.address.peer)
                || peer.told == announcement.within(self.session.capacity())
        })
    }

    fn check_window(&self, config: &Config) -> Checked {
        counted("unsent bytes", self.in_flight_bytes, self.in_flight.iter().sum())?;
        if let Some(datagrams) = &self.datagrams {
            at_most("unsent datagrams", self.in_flight.len(), (config.window_frames / 4).max(1))?;
            return datagrams.self_check(self.in_flight.len());
        }
        let may_send =
            self.in_flight.is_empty() && !self.pacer.is_paused() && !self.batching.is_holding();
        ensure!(!may_send || !self.lanes.has_unsent(), "a message waits on an idle link");
        Ok(())
    }
}
