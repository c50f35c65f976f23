//! The stored records of accounts and banks.

use bitcraps_protocol::craps::{Bet, BetResult, Chips};
use bitcraps_protocol::identity::PeerId;
use serde::{Deserialize, Serialize};

/// The owner of a book.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Owner {
    /// An account.
    Account(PeerId),
    /// The bank of the table with this number.
    Bank(u32),
}

/// The ledger of one account or bank: the id that keys its entries, and its totals.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Book {
    pub id: u32,
    /// The balance after the newest entry.
    pub balance: Chips,
    /// The number of entries, which are numbered from 1.
    pub entries: u64,
    /// The number of sessions, which are numbered from 1.
    pub sessions: u64,
    /// For a bank: the table's owner and name.
    pub table: Option<(PeerId, String)>,
}

/// An event in the history of an account or a bank.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The height of its block.
    pub height: u64,
    /// The block's time, in Unix milliseconds.
    pub time: u64,
    /// The table, or 0 for none.
    pub table: u32,
    /// The session that it belongs to, or 0 for none.
    pub session: u64,
    /// The change in balance.
    pub change: i128,
    /// The balance after it.
    pub balance: Chips,
    pub what: EntryKind,
}

/// The kind of an entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum EntryKind {
    /// An opening balance, or the net effect of unavailable blocks. `missing` is their inclusive
    /// range of heights, or `None` for chips from the genesis.
    Carried { missing: Option<(u64, u64)> },
    /// The player sat down.
    Sat,
    /// The player left, and removable bets came down.
    Left,
    /// A bet was placed or increased.
    Bet { round: u64, bet: Bet, amount: Chips },
    /// A bet was taken down, fully or in part.
    TookDown { round: u64, bet: Bet },
    /// A roll decided bets. `bets` lists the player's, and is empty for a bank.
    Rolled { round: u64, dice: [u8; 2], bets: Vec<BetResult> },
    /// Chips were sent to an account.
    Sent { to: PeerId },
    /// Chips were received from an account.
    Received { from: PeerId },
    /// A table was opened with this bank.
    Opened,
    /// The table was closed, and its bank returned to the owner.
    Closed,
    /// This account added to the bank.
    Funded { by: PeerId },
    /// The owner withdrew chips from the bank.
    Drew,
    /// The table returned a bet without deciding it.
    Returned { bet: Bet },
    /// The player lost the seat.
    Unseated,
    /// The host set chips aside for an invitation.
    Escrowed,
    /// An invitation's unused chips went back to the host.
    Refunded,
    /// The player received a buy-in or re-buy in the game of `host`.
    BoughtIn { host: PeerId },
    /// The host paid a buy-in or re-buy from the account.
    Granted { to: PeerId },
}

impl EntryKind {
    /// Returns whether this is part of a player's play at a table.
    pub const fn is_play(&self) -> bool {
        match self {
            Self::Sat
            | Self::Left
            | Self::Bet { .. }
            | Self::TookDown { .. }
            | Self::Rolled { .. }
            | Self::Returned { .. }
            | Self::Unseated => true,
            Self::Carried { .. }
            | Self::Sent { .. }
            | Self::Received { .. }
            | Self::Opened
            | Self::Closed
            | Self::Funded { .. }
            | Self::Drew
            | Self::Escrowed
            | Self::Refunded
            | Self::BoughtIn { .. }
            | Self::Granted { .. } => false,
        }
    }
}

/// A player's time at a table, from sitting down until the seat is free.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Session {
    pub table: u32,
    /// The start time, in Unix milliseconds.
    pub begun: u64,
    pub ended: Option<u64>,
    /// Whether all of its blocks were available.
    pub whole: bool,
    /// The number of rolls that decided one of the player's bets.
    pub rolls: u64,
    /// The net change in balance so far. Stakes on the table count as spent.
    pub change: i128,
    /// The stakes on the table.
    pub up: Chips,
}
