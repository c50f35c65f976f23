//! The log of events at hosted tables and in games, in the order in which blocks caused them.

use bitcraps_protocol::chain::game::{GameOperation, Movement, MovementKind};
use bitcraps_protocol::chain::{Operation, State, TableAction, TableEffect};
use bitcraps_protocol::craps::{Bet, Chips, Player, TableEvent};
use bitcraps_protocol::identity::PeerId;
use redb::{ReadableTable as _, TableError};
use serde::{Deserialize, Serialize};

use super::store::{ACTIVITY, stored};
use super::{History, HistoryError};

/// An event at a hosted table or in a game.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Activity {
    pub kind: ActivityKind,
    /// The table, for a table's events and for the start of a night.
    pub table: Option<u32>,
    /// The host, for a game's events.
    pub host: Option<PeerId>,
    /// The affected player; the owner for a closed table.
    pub player: Option<PeerId>,
    /// The returned bet.
    pub bet: Option<Bet>,
    /// The chips that moved.
    pub chips: Option<Chips>,
}

/// The kind of an [`Activity`]. It is stored by index, so new variants go at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ActivityKind {
    /// The events of blocks up to this one are unknown, because the node lacks the blocks.
    Missed,
    Away,
    Back,
    Unseated,
    Returned,
    Removed,
    Readmitted,
    Muted,
    Unmuted,
    Paused,
    Resumed,
    LastHand,
    LastHandCancelled,
    LastHandOver,
    Abandoned,
    Closing,
    Closed,
    NightStarted,
    Invited,
    Revoked,
    Waiting,
    Joined,
    RebuyRequested,
    RebuyWithdrawn,
    Granted,
    Declined,
    Forgotten,
}

/// A page of the log. It always ends with a whole block.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct ActivityPage {
    /// The events, oldest first, with their blocks' heights and times in Unix milliseconds.
    pub events: Vec<(u64, u64, Activity)>,
    /// The height up to which the page is complete.
    pub height: u64,
}

impl History {
    /// Reads the events of the blocks after `after`, and stops at the block that reaches `limit`.
    pub fn activity(&self, after: u64, limit: usize) -> Result<ActivityPage, HistoryError> {
        let indexed = self.store.facts()?.map_or(0, |facts| facts.height);
        let mut page = ActivityPage { events: Vec::new(), height: indexed.max(after) };
        if after >= indexed {
            return Ok(page);
        }
        self.store.read(|reading| {
            let log = match reading.open_table(ACTIVITY) {
                Err(TableError::TableDoesNotExist(_)) => return Ok(page),
                log => log?,
            };
            for block in log.range(after + 1..=indexed)? {
                let (height, bytes) = block?;
                let height = height.value();
                let (time, events): (u64, Vec<Activity>) = stored(bytes.value())?;
                page.events.extend(events.into_iter().map(|event| (height, time, event)));
                if page.events.len() >= limit {
                    page.height = height;
                    break;
                }
            }
            Ok(page)
        })
    }
}

impl Activity {
    pub(super) const fn new(kind: ActivityKind) -> Self {
        Self { kind, table: None, host: None, player: None, bet: None, chips: None }
    }

    pub(super) fn of_effect(effect: &TableEffect) -> Self {
        let at_table = |kind| Self { table: Some(effect.table.0), ..Self::new(kind) };
        let of = |kind, player: Player| Self { player: Some(PeerId(player.0)), ..at_table(kind) };
        match effect.event {
            TableEvent::Away { player } => of(ActivityKind::Away, player),
            TableEvent::Back { player } => of(ActivityKind::Back, player),
            TableEvent::Unseated { player, .. } => of(ActivityKind::Unseated, player),
            TableEvent::Returned { player, bet, chips } => {
                Self { bet: Some(bet), chips: Some(chips), ..of(ActivityKind::Returned, player) }
            }
            TableEvent::Resumed => at_table(ActivityKind::Resumed),
            TableEvent::LastHandOver => at_table(ActivityKind::LastHandOver),
            TableEvent::Abandoned => at_table(ActivityKind::Abandoned),
            TableEvent::Closed { owner, bank } => {
                Self { chips: Some(bank), ..of(ActivityKind::Closed, owner) }
            }
        }
    }

    /// Returns the event of an owner's or a game's operation under rules 3. `movements` are the
    /// operation's own, and `state` is the state after its block.
    pub(super) fn of_operation(
        sender: PeerId,
        operation: &Operation,
        movements: &[Movement],
        state: &State,
    ) -> Option<Self> {
        if let Operation::Game(operation) = operation {
            return Self::of_game(sender, operation, movements, state);
        }
        let (kind, player) = match *operation {
            Operation::CloseTable { .. } => (ActivityKind::Closing, None),
            Operation::Manage { action, .. } => match action {
                TableAction::Remove { player } => (ActivityKind::Removed, Some(player)),
                TableAction::Readmit { player } => (ActivityKind::Readmitted, Some(player)),
                TableAction::Mute { player, muted: true } => (ActivityKind::Muted, Some(player)),
                TableAction::Mute { player, muted: false } => (ActivityKind::Unmuted, Some(player)),
                TableAction::Pause { paused: true } => (ActivityKind::Paused, None),
                TableAction::Pause { paused: false } => (ActivityKind::Resumed, None),
                TableAction::LastHand { called: true } => (ActivityKind::LastHand, None),
                TableAction::LastHand { called: false } => (ActivityKind::LastHandCancelled, None),
            },
            _ => return None,
        };
        Some(Self { table: operation.place().map(|(id, _)| id.0), player, ..Self::new(kind) })
    }

    fn of_game(
        sender: PeerId,
        operation: &GameOperation,
        movements: &[Movement],
        state: &State,
    ) -> Option<Self> {
        let of = |kind, host, player| Self { host: Some(host), player, ..Self::new(kind) };
        let own = |kind, player| of(kind, sender, player);
        // A new invitation first refunds the old one.
        let is_revocation = *operation == GameOperation::Revoke;
        let moved = movements.iter().find(|it| is_revocation || it.kind != MovementKind::Refund);
        let chips = Some(moved.map_or(Chips::ZERO, |movement| movement.amount));
        Some(match operation {
            GameOperation::StartNight { table, .. } => {
                Self { table: Some(table.0), ..own(ActivityKind::NightStarted, None) }
            }
            GameOperation::Invite(_) => Self { chips, ..own(ActivityKind::Invited, None) },
            GameOperation::Revoke => Self { chips, ..own(ActivityKind::Revoked, None) },
            GameOperation::Claim(claim) => {
                let invitation = state.invitation(&claim.host);
                if moved.is_none() && invitation.is_some_and(|it| it.terms.needs_approval) {
                    of(ActivityKind::Waiting, claim.host, Some(sender))
                } else {
                    Self { chips, ..of(ActivityKind::Joined, claim.host, Some(sender)) }
                }
            }
            GameOperation::Admit { player } => {
                Self { chips, ..own(ActivityKind::Joined, Some(*player)) }
            }
            GameOperation::RequestRebuy { host, wanted: true } => {
                of(ActivityKind::RebuyRequested, *host, Some(sender))
            }
            GameOperation::RequestRebuy { host, wanted: false } => {
                of(ActivityKind::RebuyWithdrawn, *host, Some(sender))
            }
            GameOperation::Grant { player, .. } => {
                Self { chips, ..own(ActivityKind::Granted, Some(player.peer)) }
            }
            GameOperation::Decline { player } => own(ActivityKind::Declined, Some(*player)),
            GameOperation::Forget { player } => own(ActivityKind::Forgotten, Some(*player)),
            GameOperation::Apply { .. } | GameOperation::RemoveApplicant { .. } => return None,
        })
    }
}
