//! Checks penalty points and bans against `drivers/docs/reference/limits.md`.

use core::time::Duration;

use super::{Record, Reputation};
use crate::self_check::{Checked, at_most, due_within, ensure};
use crate::time::Time;

const MAX_RECORDS: usize = 1024;
const BANNED_AT: u32 = 100;
const FIRST_BAN: Duration = Duration::from_secs(60);
const LONGEST_BAN: Duration = Duration::from_secs(3600);

impl Reputation {
    pub(crate) fn self_check(&self, now: Time) -> Checked {
        at_most("penalised peers", self.peers.len(), MAX_RECORDS)?;
        at_most("penalised addresses", self.hosts.len(), MAX_RECORDS)?;
        for (peer, record) in &self.peers {
            let points = record.points;
            ensure!(points < BANNED_AT, "a peer has {points} penalty points without a ban");
            ensure!(!self.access.allows_peer(*peer), "an allowed peer is penalised");
            record.check_ban(now)?;
        }
        // A shared address may have more points than a ban takes.
        for (host, record) in &self.hosts {
            ensure!(!self.access.allows_host(host), "an allowed address is penalised");
            record.check_ban(now)?;
        }
        Ok(())
    }
}

impl Record {
    fn check_ban(&self, now: Time) -> Checked {
        if self.until <= now {
            return Ok(());
        }
        ensure!(self.bans > 0, "a ban is not counted towards the next one");
        let doubled = FIRST_BAN.saturating_mul(2_u32.saturating_pow(self.bans - 1));
        due_within("the end of a ban", Some(self.until), now, doubled.min(LONGEST_BAN))
    }
}
