//! Checks the routes, the rate limits and the queues of direct messages.

use super::DirectMessages;
use crate::mesh::Rate;
use crate::self_check::{Checked, OpenLinks, at_most};
use crate::time::Time;

const SENDER_RATE: Rate = Rate { burst: 64, per_second: 4 };
const MAX_LINKS: usize = 128;

impl DirectMessages {
    pub(crate) fn self_check(&self, now: Time, open: &OpenLinks) -> Checked {
        open.equal("an entry for direct messages", self.links.keys().copied())?;
        open.include("a route", self.authors.routes())?;
        self.authors.self_check("a sender's direct messages", SENDER_RATE)?;
        self.budget.self_check("own direct messages", SENDER_RATE)?;
        let (floods, forwards) =
            (Rate { burst: 64, per_second: 16 }, Rate { burst: 2048, per_second: 250 });
        self.floods.self_check("flooded direct messages", floods, MAX_LINKS)?;
        self.forwards.self_check("forwarded direct messages", forwards, MAX_LINKS)?;
        at_most("correspondents", self.correspondents.len(), 64)?;
        self.correspondents.values().try_for_each(|correspondent| correspondent.self_check(now))
    }
}
