//! The state of a hosted table, its owner's tools, and its players' presence
//! (`protocol/docs/craps.md`, "Hosted tables"). `upkeep` acts on them.

use bitcraps_protocol::chain::TableAction;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::{Moment, Phase, Player, TableEvent};
use serde::{Deserialize, Serialize};

use super::table::Table;
use crate::oracle::{Illegal, require};

/// The length of the lists of removed and muted keys.
const LISTED: usize = 64;
const PAUSE_MS: u64 = 3_600_000;
const SHORT_PAUSE_MS: u64 = 100;
const MS_PER_BLOCK: u64 = 20_000;
/// The idle rolls of a player who is away.
pub(super) const AWAY_ROLLS: u32 = 5;

/// The additional state of a hosted table. The fields are in the order of the stored format.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Hosting {
    pub(super) ending: Ending,
    pub(super) paused: bool,
    pub(super) pause_timer: Option<Timer>,
    /// Runs since the opening, the last settlement or the last bet on an empty layout.
    pub(super) play_timer: Timer,
    /// The seated players.
    pub(super) players: SortedMap<Player, Presence>,
    pub(super) removed: Vec<Player>,
    muted: Vec<Player>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Ending {
    Open,
    LastHand,
    Closing,
}

/// The values of "Absent players" for one seated player.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Presence {
    pub(super) away: bool,
    pub(super) idle_timer: Timer,
    pub(super) idle_rolls: u32,
    pub(super) rolls_without_bets: u32,
    /// The off timer and the off rolls, while they run.
    pub(super) off: Option<(Timer, u32)>,
}

/// The start of a timer, which needs both time and blocks to pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Timer(pub(super) Moment);

impl Timer {
    /// The first moment at which the timer is past `millis`.
    pub(super) const fn past(self, millis: u64) -> Moment {
        let mut moment = self.0;
        moment.height.0 += millis / MS_PER_BLOCK;
        moment.time.0 += millis;
        moment
    }
}

/// Whether both the block and the time of `due` have come.
pub(super) const fn has_come(due: Moment, at: Moment) -> bool {
    at.height.0 >= due.height.0 && at.time.0 >= due.time.0
}

/// Queries. They are false at a table that is not hosted.
impl Table {
    pub(crate) const fn is_hosted(&self) -> bool {
        self.hosting.is_some()
    }

    pub(crate) fn is_paused(&self) -> bool {
        self.hosting.as_ref().is_some_and(|it| it.paused)
    }

    pub(crate) fn is_closing(&self) -> bool {
        self.hosting.as_ref().is_some_and(|it| it.ending == Ending::Closing)
    }

    pub(crate) fn is_removed(&self, player: Player) -> bool {
        self.hosting.as_ref().is_some_and(|it| it.removed.contains(&player))
    }

    pub(super) fn is_away(&self, player: Player) -> bool {
        self.hosting.as_ref().and_then(|it| it.players.get(&player)).is_some_and(|it| it.away)
    }

    /// The moment at which this round's pause is used up; `None` if it never is.
    pub(super) fn pause_limit(&self) -> Option<Moment> {
        let timer = self.hosting.as_ref()?.pause_timer?;
        let limit = if self.has_short_timers { SHORT_PAUSE_MS } else { PAUSE_MS };
        self.layout.keys().any(|key| self.must_play_out(*key)).then(|| timer.past(limit))
    }

    fn has_bet_called_off(&self, player: Player) -> bool {
        self.bets_of(player).any(|bet| self.layout[&(player, bet)].is_called_off())
    }
}

/// "The owner's tools".
impl Table {
    /// Makes the table hosted, as if it opened now and its players had just acted.
    pub(crate) fn host(&mut self, at: Moment) {
        self.hosting = Some(Hosting {
            ending: Ending::Open,
            paused: false,
            pause_timer: None,
            play_timer: Timer(at),
            players: SortedMap::new(),
            removed: Vec::new(),
            muted: Vec::new(),
        });
        for seat in self.seats.clone() {
            self.attend(seat.player, at);
        }
    }

    /// Records the owner's request to close a hosted table.
    pub(crate) fn request_close(&mut self, by: Player) -> Result<(), Illegal> {
        require(by == self.owner, "it is somebody else's table")?;
        self.begin_closing();
        Ok(())
    }

    pub(crate) fn manage(
        &mut self,
        by: Player,
        action: TableAction,
        at: Moment,
    ) -> Result<(), Illegal> {
        require(by == self.owner, "it is somebody else's table")?;
        let is_used_up = self.pause_limit().is_some_and(|limit| has_come(limit, at));
        let hosting = self.hosting.as_mut().ok_or("it needs rules 3")?;
        match action {
            TableAction::Remove { player } => list(&mut hosting.removed, Player(player.0), true),
            TableAction::Readmit { player } => list(&mut hosting.removed, Player(player.0), false),
            TableAction::Mute { player, muted } => {
                list(&mut hosting.muted, Player(player.0), muted);
            }
            TableAction::Pause { .. } | TableAction::LastHand { .. }
                if hosting.ending == Ending::Closing =>
            {
                return Err("the table is closing");
            }
            TableAction::Pause { paused: true } => {
                require(hosting.paused || !is_used_up, "the pause is used up")?;
                hosting.paused = true;
                hosting.pause_timer.get_or_insert(Timer(at));
            }
            TableAction::Pause { paused: false } if hosting.paused => self.resume(at),
            TableAction::Pause { paused: false } => {}
            TableAction::LastHand { called } => {
                hosting.ending = if called { Ending::LastHand } else { Ending::Open };
            }
        }
        Ok(())
    }

    pub(super) fn begin_closing(&mut self) {
        let hosting = self.hosted();
        (hosting.ending, hosting.paused) = (Ending::Closing, false);
    }

    pub(super) fn resume(&mut self, at: Moment) {
        if self.opened().is_ok() {
            (self.phase, self.turn) = (Phase::Betting { opened: at }, at.time.0);
        }
        let hosting = self.hosted();
        hosting.paused = false;
        for presence in hosting.players.values_mut() {
            presence.idle_timer = Timer(at);
            presence.off = presence.off.map(|(_, rolls)| (Timer(at), rolls));
        }
    }

    pub(super) const fn hosted(&mut self) -> &mut Hosting {
        self.hosting.as_mut().expect("the table is hosted")
    }
}

/// "Absent players".
impl Table {
    /// Updates the values of a player who has acted.
    pub(super) fn attend(&mut self, player: Player, at: Moment) -> Option<TableEvent> {
        let before = self.hosted().players.remove(&player);
        self.seat(player).ok()?;
        let started = self.has_bet_called_off(player).then_some((Timer(at), 0));
        let presence = Presence {
            away: false,
            idle_timer: Timer(at),
            idle_rolls: 0,
            rolls_without_bets: 0,
            off: before.and_then(|it| it.off).or(started),
        };
        self.hosted().players.insert(player, presence);
        before.is_some_and(|it| it.away).then_some(TableEvent::Back { player })
    }

    /// Updates every seated player's values for the roll that is about to be settled.
    pub(super) fn count_roll(&mut self) {
        for (player, mut presence) in self.hosted().players.clone() {
            presence.idle_rolls += 1;
            if self.house_throws && self.shooter == Some(player) {
                presence.idle_rolls = presence.idle_rolls.max(AWAY_ROLLS);
            }
            presence.rolls_without_bets += u32::from(self.bets_of(player).next().is_none());
            let off = presence.off.filter(|_| self.has_bet_called_off(player));
            presence.off = off.map(|(timer, rolls)| (timer, rolls + 1));
            self.hosted().players.insert(player, presence);
        }
    }

    /// Passes the dice from a shooter who is away to a player who is not.
    pub(super) fn skip_absent_shooter(&mut self, at: Moment) {
        let is_away = |player: Option<Player>| player.is_some_and(|it| self.is_away(it));
        if self.opened().is_ok() && is_away(self.shooter) && !is_away(self.next_shooter()) {
            (self.shooter, self.turn) = (self.next_shooter(), at.time.0);
        }
    }
}

/// Adds a key to the end of a list, which keeps the newest, or removes it.
fn list(keys: &mut Vec<Player>, key: Player, is_listed: bool) {
    keys.retain(|it| *it != key);
    keys.extend(is_listed.then_some(key));
    keys.drain(..keys.len().saturating_sub(LISTED));
}
