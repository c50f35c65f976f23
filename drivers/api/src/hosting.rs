//! The state that tables have from rules 3 on.

use alloc::string::String;
use alloc::vec::Vec;

use bitcraps_protocol::craps::{Player, Table};
use serde::{Deserialize, Serialize};

use crate::table::name;

/// The state of a table under rules 3. Players are given by their public keys.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct HostingView {
    /// Whether the owner has paused bets and rolls.
    pub paused: bool,
    /// Whether the table starts closing at the next seven-out.
    pub last_hand: bool,
    /// Whether the table closes as soon as its remaining bets are decided.
    pub closing: bool,
    /// The seated players who are away: they are skipped as shooter, and not waited for.
    pub away: Vec<String>,
    /// The players who must be ready before the shooter can roll early.
    pub waiting_for: Vec<String>,
    /// The players whom the owner has muted in the table's chat.
    pub muted: Vec<String>,
    /// The players whom the owner has removed.
    pub removed: Vec<String>,
    /// The chips that the owner can withdraw from the bank now.
    pub drawable: u64,
}

impl HostingView {
    /// Returns the state of a hosted table, or `None` under rules 1 and 2.
    pub fn of(table: &Table) -> Option<Self> {
        let names = |players: &[Player]| players.iter().copied().map(name).collect();
        let seated = table.seats().iter().map(|seat| seat.player);
        table.is_hosted().then(|| Self {
            paused: table.is_paused(),
            last_hand: table.is_last_hand(),
            closing: table.is_closing(),
            away: seated.filter(|player| table.is_away(*player)).map(name).collect(),
            waiting_for: table.waiting_for().map(name).collect(),
            muted: names(table.muted()),
            removed: names(table.removed()),
            drawable: table.drawable().0,
        })
    }
}
