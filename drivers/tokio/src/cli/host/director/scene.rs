//! The director's view of the game, and how it is read from the host's node.

use std::collections::{BTreeMap, BTreeSet};

use bitcraps_host::clock::unix_ms;
use bitcraps_host::runtime::Handle;
use bitcraps_protocol::chain::State;
use bitcraps_protocol::craps;
use bitcraps_protocol::identity::PeerId;
use tokio::sync::oneshot;

use super::presence::Linked;

/// The game after one block.
#[derive(Clone, Debug, Default)]
pub(super) struct Scene {
    pub(super) now_ms: u64,
    pub(super) started_ms: u64,
    pub(super) buy_in: u64,
    pub(super) link_buy_in: u64,
    pub(super) host_chips: u64,
    /// `None` once it has closed.
    pub(super) table: Option<Table>,
    pub(super) members: BTreeMap<String, Member>,
    pub(super) bots: BTreeSet<String>,
    /// Whether the setting `breaks` is off.
    pub(super) breaks_off: bool,
    /// The players who have lost their connection to the host.
    pub(super) offline: BTreeSet<String>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Table {
    pub(super) round: u64,
    pub(super) has_point: bool,
    pub(super) is_paused: bool,
    pub(super) is_last_hand: bool,
    pub(super) is_closing: bool,
    pub(super) is_rolling: bool,
    pub(super) rules: craps::Rules,
    pub(super) removed: BTreeSet<String>,
    pub(super) seats: BTreeMap<String, Seat>,
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Seat {
    /// Whether the player has left, and only waits for bets to play out.
    pub(super) is_leaving: bool,
    pub(super) is_away: bool,
    pub(super) is_ready: bool,
    pub(super) has_bets: bool,
    /// The stake on the pass line, minus that on don't pass.
    pub(super) line: i64,
    /// Whether the player's link to the host is a page's; `None` without one.
    pub(super) is_page: Option<bool>,
}

/// A member's figures for tonight.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Member {
    pub(super) takes_part: bool,
    pub(super) has_bet: bool,
    pub(super) bought_in: u64,
    pub(super) wants_rebuy: bool,
    /// Whether the member is invited, and is neither the host's account nor removed.
    pub(super) is_player: bool,
    /// The balance plus the stakes on the table.
    pub(super) chips: u64,
    pub(super) net: i128,
    /// The chips from outside the game, once they are known.
    pub(super) received: Option<u64>,
}

impl Member {
    /// Returns the chips apart from tonight's buy-ins and winnings.
    pub(super) fn surplus(&self) -> i128 {
        i128::from(self.chips) - i128::from(self.bought_in) - self.net
    }
}

impl Table {
    pub(super) fn seated(&self, player: &str) -> Option<&Seat> {
        self.seats.get(player).filter(|seat| !seat.is_leaving)
    }
}

/// The keys that are barred from a table or its chat, which a rematch keeps.
#[derive(Clone, Debug, Default)]
pub(in crate::cli::host) struct Bans {
    pub(in crate::cli::host) removed: Vec<String>,
    pub(in crate::cli::host) muted: Vec<String>,
}

pub(super) struct Reading {
    pub(super) scene: Scene,
    pub(super) table: u32,
    /// `None` once the table has closed.
    pub(super) bans: Option<Bans>,
}

/// Returns `None` if the node has stopped or has no game.
pub(super) async fn read(handle: &Handle, bots: BTreeSet<String>) -> Option<Reading> {
    let status = handle.status();
    let links = handle.links();
    let pages = status.peers.iter().map(|it| (it.peer, links.is_page(it.link, it.transport)));
    let pages: BTreeMap<_, _> = pages.collect();
    let (reply, reading) = oneshot::channel();
    handle.query(move |node| {
        // Sending fails only if the program is stopping.
        let _ = reply.send(of_state(node.state(), node.address().peer, &pages, bots));
    });
    reading.await.ok()?
}

/// Returns the host's links. Pages send heartbeats only `in_tournament`.
pub(super) fn linked(handle: &Handle, in_tournament: bool) -> Linked {
    let links = handle.links();
    let age = |link| links.heartbeat_age(link).filter(|_| in_tournament);
    handle.status().peers.iter().map(|it| (it.peer.to_string(), age(it.link))).collect()
}

fn of_state(
    state: &State,
    host: PeerId,
    pages: &BTreeMap<PeerId, bool>,
    bots: BTreeSet<String>,
) -> Option<Reading> {
    let game = state.game(&host)?;
    let table = state.table(game.table).map(|entry| &entry.table);
    let balance = |key: &PeerId| state.account(key).unwrap_or_default().balance.0;
    let mut stakes = BTreeMap::<PeerId, u64>::new();
    for (player, _, stake) in table.into_iter().flat_map(craps::Table::bets) {
        *stakes.entry(PeerId(player.0)).or_default() += stake.0;
    }
    let members = game.members.iter().map(|(key, member)| {
        let is_removed = table.is_some_and(|it| it.removed().contains(&craps::Player(key.0)));
        let member = Member {
            takes_part: member.last_night == game.night || member.wants_rebuy,
            has_bet: member.net.tonight != 0,
            bought_in: member.bought_tonight.0,
            wants_rebuy: member.wants_rebuy,
            is_player: *key != host && !member.is_guest && !is_removed,
            chips: balance(key).saturating_add(stakes.get(key).copied().unwrap_or(0)),
            net: member.net.tonight,
            received: None,
        };
        (key.to_string(), member)
    });
    let scene = Scene {
        now_ms: unix_ms(),
        started_ms: game.started.as_millis(),
        buy_in: game.buy_in.0,
        host_chips: balance(&host),
        link_buy_in: game.invitation.as_ref().map_or(0, |link| link.terms.buy_in.0),
        table: table.map(|table| of_table(table, pages)),
        members: members.collect(),
        breaks_off: false,
        offline: BTreeSet::new(),
        bots,
    };
    let keys =
        |players: &[craps::Player]| players.iter().map(|it| PeerId(it.0).to_string()).collect();
    let bans = table.map(|it| Bans { removed: keys(it.removed()), muted: keys(it.muted()) });
    Some(Reading { scene, table: game.table.0, bans })
}

fn of_table(table: &craps::Table, pages: &BTreeMap<PeerId, bool>) -> Table {
    let bettors: BTreeSet<_> = table.bets().map(|(player, ..)| player).collect();
    let seats = table.seats().iter().map(|seat| {
        let key = PeerId(seat.player.0);
        let stake = |line| {
            let bet = table.bets().find(|(player, bet, _)| (*player, *bet) == (seat.player, line));
            bet.map_or(0, |(.., stake)| i64::try_from(stake.0).unwrap_or(i64::MAX))
        };
        let seat = Seat {
            line: stake(craps::Bet::Pass) - stake(craps::Bet::DontPass),
            is_leaving: seat.leaving,
            is_ready: seat.ready,
            is_away: table.is_away(seat.player),
            has_bets: bettors.contains(&seat.player),
            is_page: pages.get(&key).copied(),
        };
        (key.to_string(), seat)
    });
    Table {
        round: table.round().0,
        has_point: table.point().is_some(),
        is_paused: table.is_paused(),
        is_last_hand: table.is_last_hand(),
        is_closing: table.is_closing(),
        is_rolling: matches!(table.phase(), craps::Phase::Rolling { .. }),
        rules: table.rules().clone(),
        removed: table.removed().iter().map(|it| PeerId(it.0).to_string()).collect(),
        seats: seats.collect(),
    }
}
