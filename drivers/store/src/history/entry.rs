//! What the store keeps of an account or a bank, in the form in which it is stored.

use bitcraps_protocol::craps::{Bet, BetResult, Chips};
use bitcraps_protocol::identity::PeerId;
use serde::{Deserialize, Serialize};

/// Whose chips a book counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Owner {
    /// An account.
    Account(PeerId),
    /// The bank of the table with this number.
    Bank(u32),
}

/// The record of one account or bank: its number in the keys of its entries, and the totals.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Book {
    pub id: u32,
    /// The chips after the newest entry.
    pub balance: Chips,
    /// How many entries it has; they are counted from 1.
    pub entries: u64,
    /// How many sessions it has; they are counted from 1.
    pub sessions: u64,
    /// Of a bank: whose table it is, and what the table is called.
    pub table: Option<(PeerId, String)>,
}

/// Something that happened to an account or a bank.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The block that did it.
    pub height: u64,
    /// Its time, in Unix milliseconds.
    pub time: u64,
    /// The table; 0 if it was at none.
    pub table: u32,
    /// The session at the table to which it belongs; 0 if there is none.
    pub session: u64,
    /// The chips that it added or took.
    pub change: i128,
    /// The chips after it.
    pub balance: Chips,
    pub what: What,
}

/// What happened.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum What {
    /// The chips that were there when history begins, or that blocks moved which are not here: all
    /// between these two heights. Chips of genesis came from no block.
    Carried { missing: Option<(u64, u64)> },
    /// The player sat down.
    Sat,
    /// The player left, and removable bets came down.
    Left,
    /// A bet was made or added to.
    Bet { round: u64, bet: Bet, amount: Chips },
    /// A bet was taken down, or a part of it.
    TookDown { round: u64, bet: Bet },
    /// A roll decided bets: those of the player, or any at a bank's table, which are not listed there.
    Rolled { round: u64, dice: [u8; 2], bets: Vec<BetResult> },
    /// Chips were sent to an account.
    Sent { to: PeerId },
    /// Chips came from an account.
    Received { from: PeerId },
    /// A table was opened with this bank.
    Opened,
    /// It was closed, and its bank returned to its owner.
    Closed,
    /// This account added to the bank.
    Funded { by: PeerId },
    /// The owner took chips out of the bank.
    Drew,
}

impl What {
    /// Whether a player did it, or had it done, at a table.
    pub const fn is_play(&self) -> bool {
        match self {
            Self::Sat
            | Self::Left
            | Self::Bet { .. }
            | Self::TookDown { .. }
            | Self::Rolled { .. } => true,
            Self::Carried { .. }
            | Self::Sent { .. }
            | Self::Received { .. }
            | Self::Opened
            | Self::Closed
            | Self::Funded { .. }
            | Self::Drew => false,
        }
    }
}

/// A player's time at a table, from sitting down until the seat is free.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Session {
    pub table: u32,
    /// When it began, in Unix milliseconds.
    pub begun: u64,
    pub ended: Option<u64>,
    /// Whether all of its blocks were here.
    pub whole: bool,
    /// Rolls that decided a bet of the player.
    pub rolls: u64,
    /// What it added to the account so far; chips on the table are counted as taken.
    pub change: i128,
    /// The stakes on the table.
    pub up: Chips,
}
