//! The state that a table has from rules 3 on, and its owner's tools (`docs/craps.md`, "Hosted
//! tables"). The tools only record requests, so they are safe while the dice are in the air;
//! `upkeep` carries them out.

use alloc::boxed::Box;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize, Serializer};

use super::super::{Moment, Player, TableError};
use super::presence::Presence;
use super::upkeep::Timeouts;
use super::{HandStage, Phase, Table};
use crate::collections::SortedMap;
use crate::wire::List;

/// The stage of the hand, and the state of a hosted table. They share a field so that tables of
/// rules 1 and 2 keep their encoding.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(from = "EncodedHand")]
pub(super) struct Hand {
    pub(super) stage: HandStage,
    pub(super) hosting: Option<Box<Hosting>>,
    /// See [`Table::faulty_dealers`]. Only a hosted table has any.
    pub(super) faulty_dealers: Vec<Player>,
}

/// The variants of [`HandStage`], one for hosted tables, and one for those with a redrawn roll.
#[derive(Deserialize)]
enum EncodedHand {
    New,
    AfterSeven,
    Underway,
    Hosted((HandStage, Box<Hosting>)),
    Redrawn((HandStage, Box<Hosting>, Vec<Player>)),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Hosting {
    pub(super) ending: Ending,
    pub(super) paused: bool,
    /// The start of this round's first pause.
    pub(super) first_pause: Option<Moment>,
    /// The last settlement, or the first bet on an empty layout.
    pub(super) played: Moment,
    /// One entry for each player who is seated and has not left.
    pub(super) players: SortedMap<Player, Presence>,
    removed: Listed,
    muted: Listed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Ending {
    Open,
    LastHand,
    Closing,
}

/// Players in the order in which they were listed. A full list drops its oldest entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Listed(List<Player, { Table::LISTED }>);

/// Queries of hosted tables. At other tables they are all false.
impl Table {
    /// The number of removed players, and of muted ones, that a table remembers.
    pub const LISTED: usize = 64;

    /// Whether the table follows rules 3 or later.
    pub const fn is_hosted(&self) -> bool {
        self.hand.hosting.is_some()
    }

    /// Whether the owner has removed `player`, who cannot sit until readmitted.
    pub fn is_removed(&self, player: Player) -> bool {
        self.removed().contains(&player)
    }

    /// Whether the owner has muted `player` in the table's chat.
    pub fn is_muted(&self, player: Player) -> bool {
        self.muted().contains(&player)
    }

    /// The removed players, oldest first.
    pub fn removed(&self) -> &[Player] {
        self.hosting().map_or(&[], |hosting| &hosting.removed.0)
    }

    /// The muted players, oldest first.
    pub fn muted(&self) -> &[Player] {
        self.hosting().map_or(&[], |hosting| &hosting.muted.0)
    }

    /// Whether the owner has paused bets and rolls.
    pub fn is_paused(&self) -> bool {
        self.hosting().is_some_and(|hosting| hosting.paused)
    }

    /// Whether the table starts closing at the end of this hand.
    pub fn is_last_hand(&self) -> bool {
        self.hosting().is_some_and(|hosting| hosting.ending == Ending::LastHand)
    }

    /// Whether the table closes as soon as its remaining bets are decided.
    pub fn is_closing(&self) -> bool {
        self.hosting().is_some_and(|hosting| hosting.ending == Ending::Closing)
    }
}

/// The owner's tools. The caller checks that the table is hosted and that the owner asks, and
/// calls [`Table::upkeep`] afterwards.
impl Table {
    /// Converts the table to rules 3. Its timers start at `at`.
    pub(crate) fn host(&mut self, at: Moment) {
        let seated = self.seats.iter().filter(|seat| !seat.leaving);
        let presence = |player| Presence::new(at, self.has_bets_called_off(player));
        let hosting = Hosting {
            ending: Ending::Open,
            paused: false,
            first_pause: None,
            played: at,
            players: seated.map(|seat| (seat.player, presence(seat.player))).collect(),
            removed: Listed::of(Vec::new()),
            muted: Listed::of(Vec::new()),
        };
        self.hand.hosting = Some(Box::new(hosting));
    }

    /// Starts the wind-down, which ends any pause and cannot be undone.
    pub(crate) fn begin_closing(&mut self) {
        let hosting = self.hosting_mut();
        (hosting.ending, hosting.paused) = (Ending::Closing, false);
    }

    pub(crate) fn set_removed(&mut self, player: Player, removed: bool) {
        self.hosting_mut().removed.set(player, removed);
    }

    pub(crate) fn set_muted(&mut self, player: Player, muted: bool) {
        self.hosting_mut().muted.set(player, muted);
    }

    pub(crate) fn set_last_hand(&mut self, called: bool) -> Result<(), TableError> {
        self.expect_not_closing()?;
        self.hosting_mut().ending = if called { Ending::LastHand } else { Ending::Open };
        Ok(())
    }

    pub(crate) fn set_paused(
        &mut self,
        paused: bool,
        at: Moment,
        timeouts: Timeouts,
    ) -> Result<(), TableError> {
        self.expect_not_closing()?;
        match (self.is_paused(), paused) {
            (false, true) if self.is_pause_used_up(at, timeouts) => {
                return Err(TableError::PauseUsedUp);
            }
            (false, true) => {
                let hosting = self.hosting_mut();
                hosting.paused = true;
                hosting.first_pause.get_or_insert(at);
            }
            (true, false) => self.resume(at),
            (false, false) | (true, true) => {}
        }
        Ok(())
    }
}

impl Table {
    /// Ends a pause. The betting window, the shooter's time and the players' timers start again.
    pub(super) fn resume(&mut self, at: Moment) {
        if let Phase::Betting { opened } = &mut self.phase {
            (*opened, self.turn) = (at, at.time);
        }
        let hosting = self.hosting_mut();
        hosting.paused = false;
        hosting.players.values_mut().for_each(|presence| presence.restart_timers(at));
    }

    pub(super) fn expect_not_closing(&self) -> Result<(), TableError> {
        if self.is_closing() { Err(TableError::Closing) } else { Ok(()) }
    }

    pub(super) fn expect_not_paused(&self) -> Result<(), TableError> {
        if self.is_paused() { Err(TableError::Paused) } else { Ok(()) }
    }

    /// Checks that `player` may sit down and bet.
    pub(super) fn expect_welcome(&self, player: Player) -> Result<(), TableError> {
        self.expect_not_closing()?;
        if self.is_removed(player) { Err(TableError::Removed) } else { Ok(()) }
    }

    pub(super) fn hosting(&self) -> Option<&Hosting> {
        self.hand.hosting.as_deref()
    }

    pub(super) fn hosting_mut(&mut self) -> &mut Hosting {
        self.hand.hosting.as_mut().expect("the caller has checked that the table is hosted")
    }
}

impl Listed {
    fn of(mut players: Vec<Player>) -> Self {
        players.drain(..players.len().saturating_sub(Table::LISTED));
        Self(List::new(players).expect("cut to the limit"))
    }

    fn set(&mut self, player: Player, listed: bool) {
        let others = self.0.iter().copied().filter(|other| *other != player);
        *self = Self::of(others.chain(listed.then_some(player)).collect());
    }
}

impl Serialize for Hand {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match &self.hosting {
            None => self.stage.serialize(serializer),
            Some(hosting) if !self.faulty_dealers.is_empty() => {
                let content = (self.stage, hosting, &self.faulty_dealers);
                serializer.serialize_newtype_variant("EncodedHand", 4, "Redrawn", &content)
            }
            Some(hosting) => {
                let content = (self.stage, hosting);
                serializer.serialize_newtype_variant("EncodedHand", 3, "Hosted", &content)
            }
        }
    }
}

impl From<EncodedHand> for Hand {
    fn from(encoded: EncodedHand) -> Self {
        let (stage, hosting) = match encoded {
            EncodedHand::New => (HandStage::New, None),
            EncodedHand::AfterSeven => (HandStage::AfterSeven, None),
            EncodedHand::Underway => (HandStage::Underway, None),
            EncodedHand::Hosted((stage, hosting)) => (stage, Some(hosting)),
            EncodedHand::Redrawn((stage, hosting, faulty_dealers)) => {
                return Self { stage, hosting: Some(hosting), faulty_dealers };
            }
        };
        Self { stage, hosting, faulty_dealers: Vec::new() }
    }
}
