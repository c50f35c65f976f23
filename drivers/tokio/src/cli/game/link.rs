//! The group link's part of a night's condition: its places and its expiry.

use std::fmt;

use bitcraps_api::GameInvitationView;
use serde::Serialize;

use crate::cli::output::quantity;
use crate::cli::output::words::local_time;

#[derive(Debug, Serialize)]
pub(crate) struct Link {
    state: State,
    places: u16,
    taken: u16,
    buy_in: u64,
    expires_ms: u64,
    needs_approval: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
enum State {
    Open,
    Full,
    Expired,
    Revoked,
}

impl Link {
    pub(super) const fn of(view: &GameInvitationView) -> Self {
        let GameInvitationView { places, taken, buy_in, expires_ms, needs_approval, .. } = *view;
        let state = match (view.revoked, view.expired) {
            (true, _) => State::Revoked,
            (false, true) => State::Expired,
            (false, false) if taken >= places => State::Full,
            (false, false) => State::Open,
        };
        Self { state, places, taken, buy_in, expires_ms, needs_approval }
    }

    pub(crate) fn is_open(&self) -> bool {
        self.state == State::Open
    }

    /// Tells the host's console why the link admits nobody, and what to type.
    pub(crate) fn advice(&self) -> Option<String> {
        let obstacle = match self.state {
            State::Open => return None,
            State::Full => "is full",
            State::Expired => "has expired",
            State::Revoked => "was revoked",
        };
        Some(format!("The link {obstacle}. To admit new players, type: invite"))
    }

    /// Returns the advice if the link has filled or expired since `before`.
    pub(crate) fn news(&self, before: &Self) -> Option<String> {
        // A renewal and its last claim can fall between two views.
        let was_open = before.is_open() || before.expires_ms < self.expires_ms;
        self.advice().filter(|_| was_open && self.state != State::Revoked)
    }
}

impl fmt::Display for Link {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let time = local_time(self.expires_ms);
        let taken = format!("{} of {} taken", self.taken, quantity(self.places.into(), "place"));
        match self.state {
            State::Open => write!(
                formatter,
                "{} left, {} each, until {time}{}",
                quantity((self.places - self.taken).into(), "place"),
                quantity(self.buy_in, "chip"),
                if self.needs_approval { ", with approval" } else { "" }
            ),
            State::Full => write!(formatter, "full, {taken}"),
            State::Expired => write!(formatter, "expired {time}, {taken}"),
            State::Revoked => write!(formatter, "revoked, {taken}"),
        }
    }
}
