//! The state that tables have from rules 3 on, and the views that include it.

use alloc::string::String;
use alloc::vec::Vec;

use bitcraps_protocol::chain::{TableEntry, TableId};
use bitcraps_protocol::craps::{Player, Table};
use serde::{Deserialize, Serialize};

use crate::table::name;
use crate::{TableSummary, TableView};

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

/// A table with its state under rules 3.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct HostedTable {
    /// The table.
    #[serde(flatten)]
    pub table: TableView,
    /// Absent under rules 1 and 2.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hosting: Option<HostingView>,
}

/// A summary of an open table, with its state under rules 3.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct HostedSummary {
    /// The summary.
    #[serde(flatten)]
    pub summary: TableSummary,
    /// Whether the owner has paused bets and rolls.
    #[serde(default)]
    pub paused: bool,
    /// Whether the table starts closing at the next seven-out.
    #[serde(default)]
    pub last_hand: bool,
    /// Whether the table closes as soon as its remaining bets are decided.
    #[serde(default)]
    pub closing: bool,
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

impl HostedTable {
    /// Converts a table to its JSON form.
    pub fn of(id: TableId, entry: &TableEntry, insecure_dealer: bool) -> Self {
        let table = TableView::of(id, entry, insecure_dealer);
        Self { table, hosting: HostingView::of(&entry.table) }
    }
}

impl HostedSummary {
    /// Summarizes a table.
    pub fn of(id: TableId, entry: &TableEntry, insecure_dealer: bool) -> Self {
        Self {
            summary: TableSummary::of(id, entry, insecure_dealer),
            paused: entry.table.is_paused(),
            last_hand: entry.table.is_last_hand(),
            closing: entry.table.is_closing(),
        }
    }
}
