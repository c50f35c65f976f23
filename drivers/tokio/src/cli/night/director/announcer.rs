//! Tells the table's chat about one subject: when it changes, on request, and again for newcomers.

use std::collections::BTreeSet;
use std::time::Duration;

use bitcraps_host::runtime::Handle;
use bitcraps_protocol::chain::TableId;
use bitcraps_protocol::chat::{Room, Words};
use bitcraps_protocol::event::Command;
use tokio::sync::oneshot;
use tokio::time::Instant;

/// The minimum interval for repeating a notice to newcomers.
const REPEAT_INTERVAL: Duration = Duration::from_secs(10);
/// The same for a request, so that players cannot use up the host's chat rate.
const REPLY_INTERVAL: Duration = Duration::from_secs(4);

/// The seated players that need repeats, and whether each is linked.
pub(super) type Audience = BTreeSet<(String, bool)>;

/// The notices about one subject.
pub(super) struct Announcer {
    /// The notice that players assume if they get none, so it is not repeated.
    assumed: String,
    notice: String,
    sent_at: Instant,
    /// Those who have had the notice.
    informed: Audience,
    is_requested: bool,
    /// Whether a notice about another subject has followed ours under the same tag.
    is_displaced: bool,
    /// Whether a notice waits for an interval to pass, or for the chat's rate limit.
    is_waiting: bool,
    /// The minimum interval before a changed notice.
    change_interval: Duration,
    repeat_interval: Duration,
}

impl Announcer {
    pub(super) fn new(assumed: String) -> Self {
        let notice = assumed.clone();
        let informed = Audience::new();
        Self {
            assumed,
            notice,
            sent_at: Instant::now(),
            informed,
            is_requested: false,
            is_displaced: false,
            is_waiting: false,
            change_interval: Duration::ZERO,
            repeat_interval: REPEAT_INTERVAL,
        }
    }

    /// Sets one `interval` for repeats and changes, for a subject that players can change at will.
    pub(super) fn throttled(self, interval: Duration) -> Self {
        Self { change_interval: interval, repeat_interval: interval, ..self }
    }

    /// Has the next notice sent even if it is the assumed one, if an earlier run `has_announced`.
    pub(super) fn after_restart(mut self, has_announced: bool) -> Self {
        if has_announced {
            self.notice.clear();
        }
        self
    }

    /// Starts afresh, for another table.
    pub(super) fn reset(&mut self) {
        self.notice.clone_from(&self.assumed);
        self.is_displaced = false;
    }

    /// Whether `notice` is the latest that was posted.
    pub(super) fn has_posted(&self, notice: &str) -> bool {
        self.notice == notice
    }

    /// Has the notice repeated soon.
    pub(super) const fn request(&mut self) {
        self.is_requested = true;
    }

    /// Has the notice repeated at once, because another subject has used its tag. Programs for
    /// 0.6.0 read only the latest message with each tag.
    pub(super) const fn displace(&mut self) {
        self.is_displaced = true;
    }

    pub(super) const fn is_displaced(&self) -> bool {
        self.is_displaced
    }

    /// Returns whether [`announce`](Self::announce) has held back a notice since the last call.
    pub(super) fn take_waiting(&mut self) -> bool {
        std::mem::take(&mut self.is_waiting)
    }

    /// Posts `notice` if it is due, and returns whether it did. If the chat's rate limit refuses
    /// it, the next call tries again.
    pub(super) async fn announce(
        &mut self,
        handle: &Handle,
        table: u32,
        notice: &str,
        audience: &Audience,
    ) -> bool {
        self.informed.retain(|player| audience.contains(player));
        self.is_displaced &= notice != self.assumed;
        let elapsed = self.sent_at.elapsed();
        let is_repeat_due = self.is_displaced
            || self.informed != *audience && elapsed >= self.repeat_interval
            || self.is_requested && elapsed >= REPLY_INTERVAL;
        let may_change = self.notice == self.assumed || elapsed >= self.change_interval;
        let is_due = notice != self.notice && may_change || is_repeat_due && notice != self.assumed;
        if !is_due || !say(handle, table, notice).await {
            let needs_repeat = self.is_displaced || self.informed != *audience || self.is_requested;
            self.is_waiting = notice != self.notice || needs_repeat && notice != self.assumed;
            return false;
        }
        self.notice = notice.into();
        self.sent_at = Instant::now();
        self.informed.clone_from(audience);
        self.is_requested = false;
        self.is_displaced = false;
        true
    }
}

/// Posts a notice in a table's chat, even if the setting `chat` is off. Returns whether it could.
pub(in crate::cli::night) async fn say(handle: &Handle, table: u32, notice: &str) -> bool {
    let words = Words::new(notice).expect("notices are short");
    let (reply, sent) = oneshot::channel();
    let command = Command::Say { room: Room::Table(TableId(table)), words };
    handle.submit(command, move |result| drop(reply.send(result)));
    matches!(sent.await, Ok(Ok(_)))
}
