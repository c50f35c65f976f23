//! The director's view of the game, and how it is read from the chain's state.

use crate::chain::State;
use crate::collections::{SortedMap, SortedSet};
use crate::craps::{self, Bet};
use crate::identity::PeerId;
use crate::time::BlockTime;

/// The game after one block. The [`NightHost`](crate::night::NightHost) adds what the chain does not show.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Scene {
    /// The game's host.
    pub host: PeerId,
    /// The host's wall clock.
    pub now_ms: u64,
    /// The time of the block.
    pub block_ms: u64,
    /// The block time at which the night started, which identifies it.
    pub started_ms: u64,
    /// The night's number.
    pub night: u32,
    /// The id of the night's table, which may have closed.
    pub table_id: u32,
    /// Whether the game's link needs the host's approval; `None` if it admits nobody.
    pub link_needs_approval: Option<bool>,
    /// The usual number of chips in a re-buy.
    pub buy_in: u64,
    /// The chips that the game's link pays; 0 without one.
    pub link_buy_in: u64,
    /// The balance of the host's account.
    pub host_chips: u64,
    /// The game's table; `None` once it has closed.
    pub table: Option<Table>,
    /// The rounds of the host's other open tables.
    pub other_tables: SortedMap<u32, u64>,
    /// The game's members.
    pub members: SortedMap<PeerId, Member>,
    /// The host's bots.
    pub bots: SortedSet<PeerId>,
    /// Whether the host has turned breaks off.
    pub breaks_off: bool,
    /// How far block time was ahead of the host's clock when the night started.
    pub lead_ms: u64,
    /// The players who have lost their connection to the host.
    pub offline: SortedSet<PeerId>,
}

/// The game's table in a [`Scene`].
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Table {
    /// The round of the next roll, or of the roll in progress.
    pub round: u64,
    /// Whether the puck is on.
    pub has_point: bool,
    /// Whether the table is paused.
    pub is_paused: bool,
    /// Whether the table closes after this hand.
    pub is_last_hand: bool,
    /// Whether the table closes once its bets are decided.
    pub is_closing: bool,
    /// Whether a roll is in progress.
    pub is_rolling: bool,
    /// The block time at which the betting time ends, once a bet has started it.
    pub betting_ends_ms: Option<u64>,
    /// The house rules.
    pub rules: craps::Rules,
    /// The keys that may not sit down.
    pub removed: SortedSet<PeerId>,
    /// The keys that may not chat.
    pub muted: SortedSet<PeerId>,
    /// The player who has the dice.
    pub shooter: Option<PeerId>,
    /// The seats.
    pub seats: SortedMap<PeerId, Seat>,
}

/// A seat at the [`Table`].
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct Seat {
    /// Whether the player has left, and only waits for bets to play out.
    pub is_leaving: bool,
    /// Whether the table no longer waits for the player.
    pub is_away: bool,
    /// Whether the player agrees to the next roll.
    pub is_ready: bool,
    /// Whether the player has stakes up.
    pub has_bets: bool,
    /// The stake on the pass line, minus that on don't pass.
    pub line: i64,
    /// Whether the player has either of those bets.
    pub has_line: bool,
    /// Whether the player's link to the host is a page's; `None` without a link.
    pub is_page: Option<bool>,
}

/// A member's figures for tonight.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct Member {
    /// Whether the member has joined, asked for chips or had a bet decided.
    pub takes_part: bool,
    /// Whether the member has had a bet decided. The chain does not show one that broke even.
    pub has_bet: bool,
    /// The buy-ins and re-buys.
    pub bought_in: u64,
    /// Whether the member asks for a re-buy.
    pub wants_rebuy: bool,
    /// Whether the member is invited, and is neither the host's account nor removed.
    pub is_player: bool,
    /// The balance plus the stakes on the table.
    pub chips: u64,
    /// The net winnings.
    pub net: i128,
    /// Whether the net winnings of all nights are other than zero.
    pub has_season_net: bool,
    /// The chips from outside the game, once they are known.
    pub received: Option<u64>,
}

impl Scene {
    /// Reads the game of `host` from the state after the block of this `time`. Returns `None` if
    /// there is none.
    pub fn of(state: &State, time: BlockTime, host: PeerId) -> Option<Self> {
        let game = state.game(&host)?;
        let table = state.table(game.table).map(|entry| &entry.table);
        let balance = |key: &PeerId| state.account(key).unwrap_or_default().balance.0;
        let mut stakes = SortedMap::<PeerId, u64>::new();
        for (player, _, stake) in table.into_iter().flat_map(craps::Table::bets) {
            *stakes.entry(PeerId(player.0)).or_default() += stake.0;
        }
        let members = game.members.iter().map(|(key, member)| {
            let is_removed = table.is_some_and(|table| table.is_removed(craps::Player(key.0)));
            let member = Member {
                takes_part: member.last_night == game.night || member.wants_rebuy,
                has_bet: member.net.tonight != 0,
                bought_in: member.bought_tonight.0,
                wants_rebuy: member.wants_rebuy,
                is_player: *key != host && !member.is_guest && !is_removed,
                chips: balance(key).saturating_add(stakes.get(key).copied().unwrap_or(0)),
                net: member.net.tonight,
                has_season_net: member.net.overall != 0,
                received: None,
            };
            (*key, member)
        });
        let open_link = game.invitation.as_ref().filter(|link| {
            !link.is_revoked && time < link.terms.expires && link.taken < link.terms.places
        });
        let others = state.tables().filter(|(id, entry)| entry.owner == host && *id != game.table);
        Some(Self {
            host,
            other_tables: others.map(|(id, entry)| (id.0, entry.table.round().0)).collect(),
            block_ms: time.as_millis(),
            night: game.night,
            table_id: game.table.0,
            link_needs_approval: open_link.map(|link| link.terms.needs_approval),
            started_ms: game.started.as_millis(),
            buy_in: game.buy_in.0,
            host_chips: balance(&host),
            link_buy_in: game.invitation.as_ref().map_or(0, |link| link.terms.buy_in.0),
            table: table.map(Table::of),
            members: members.collect(),
            ..Self::default()
        })
    }

    /// Returns the score with which a tournament would start.
    pub fn starting_score(&self) -> u64 {
        self.buy_in.max(self.link_buy_in)
    }

    /// Returns the round of one of the host's tables, unless it has closed.
    pub(in crate::night) fn round_of(&self, table: u32) -> Option<u64> {
        if table == self.table_id {
            return Some(self.table.as_ref()?.round);
        }
        self.other_tables.get(&table).copied()
    }

    /// Anybody can sit down, but only invited members compete. A removal may be brief.
    pub(super) fn may_compete(&self, key: &PeerId) -> bool {
        let is_removed = self.table.as_ref().is_some_and(|table| table.removed.contains(key));
        self.members.get(key).is_some_and(|member| member.is_player || is_removed)
    }
}

impl Table {
    /// Returns the seat of a player who has not left.
    pub fn seated(&self, player: &PeerId) -> Option<&Seat> {
        self.seats.get(player).filter(|seat| !seat.is_leaving)
    }

    /// Whether a player has a line bet that awaits its come-out roll, which a removal would return.
    pub(in crate::night) fn holds_stake(&self, player: &PeerId) -> bool {
        !self.has_point && self.seated(player).is_some_and(|seat| seat.has_line)
    }

    pub(in crate::night) fn of(table: &craps::Table) -> Self {
        let bettors: SortedSet<_> = table.bets().map(|(player, ..)| player).collect();
        let lines = table.bets().filter(|(_, bet, _)| matches!(bet, Bet::Pass | Bet::DontPass));
        let lines: SortedSet<_> = lines.map(|(player, ..)| player).collect();
        let seats = table.seats().iter().map(|seat| {
            let key = PeerId(seat.player.0);
            let seat = Seat {
                line: crate::night::line_of(table, seat.player),
                has_line: lines.contains(&seat.player),
                is_leaving: seat.leaving,
                is_ready: seat.ready,
                is_away: table.is_away(seat.player),
                has_bets: bettors.contains(&seat.player),
                is_page: None,
            };
            (key, seat)
        });
        let betting_ends_ms = match table.phase() {
            craps::Phase::Betting { opened } if !bettors.is_empty() => {
                Some(opened.time.plus_millis(table.rules().window_ms).as_millis())
            }
            craps::Phase::Betting { .. } | craps::Phase::Rolling { .. } => None,
        };
        Self {
            betting_ends_ms,
            round: table.round().0,
            has_point: table.point().is_some(),
            is_paused: table.is_paused(),
            is_last_hand: table.is_last_hand(),
            is_closing: table.is_closing(),
            is_rolling: matches!(table.phase(), craps::Phase::Rolling { .. }),
            rules: table.rules().clone(),
            removed: table.removed().iter().map(|player| PeerId(player.0)).collect(),
            muted: table.muted().iter().map(|player| PeerId(player.0)).collect(),
            shooter: table.shooter().map(|player| PeerId(player.0)),
            seats: seats.collect(),
        }
    }
}

impl Member {
    /// Returns the chips apart from tonight's buy-ins and winnings.
    pub fn surplus(&self) -> i128 {
        i128::from(self.chips) - i128::from(self.bought_in) - self.net
    }
}
