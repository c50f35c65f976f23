//! Checks the history and the rate limits against `drivers/docs/play/table.md`.

use super::{Chat, TOKENS_PER_LINE};
use crate::mesh::Rate;
use crate::self_check::Checked;

/// Eight messages at once, and then one every two seconds.
const AUTHOR_RATE: Rate = Rate { burst: 8 * TOKENS_PER_LINE, per_second: TOKENS_PER_LINE / 2 };

impl Chat {
    pub(crate) fn self_check(&self) -> Checked {
        self.history.self_check()?;
        self.authors.self_check("an author's chat", AUTHOR_RATE)?;
        self.writers.self_check("a peer's direct chat", AUTHOR_RATE)?;
        self.own.self_check("own chat", AUTHOR_RATE)
    }
}
