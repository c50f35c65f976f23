//! A table as one player sees it, and what a roll did to that player.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{TableEntry, TableId};
use bitcraps_protocol::craps::{
    BetChoice, Moment, Number, Player, RollResult, Round, Rules, Settlement,
};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::ledger::Account;
use bitcraps_protocol::node::Node;
use bitcraps_protocol::receipt::Thrown;
use bitcraps_protocol::seat;
use bitcraps_protocol::time::BlockTime;
use serde::{Deserialize, Serialize};

use crate::table::{name, no_table};
use crate::{Failure, TransactionView};

/// How far the newest block's time can lag on an idle network: two pauses between blocks, and a margin.
const BLOCK_TIME_LAG_MS: u64 = 25_000;

/// `GET /v1/tables/{id}/seat`: a table as one player sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PlayerView {
    /// The table's number.
    pub table: u32,
    /// Its name.
    pub name: String,
    /// The key of the player.
    pub player: String,
    /// Whether the player has a seat.
    pub seated: bool,
    /// The number of the present roll, which bets must name.
    pub round: u64,
    /// Whether the dice are rolling.
    pub rolling: bool,
    /// The point, if the puck is on.
    pub point: Option<u8>,
    /// The key of the player who has the dice.
    pub shooter: Option<String>,
    /// Why this player cannot throw the dice, if they cannot.
    pub cannot_roll: Option<String>,
    /// How long the dice wait for bets, if they wait for anybody.
    pub betting_left_ms: Option<u64>,
    /// After what time the house throws in place of the shooter, if there are bets.
    pub house_throws_in_ms: Option<u64>,
    /// The player's chips that are on no table.
    pub balance: u64,
    /// The player's stakes on this table.
    pub on_table: u64,
    /// The player's bets.
    pub bets: Vec<StandingView>,
    /// The bets that the player can make now or, without a seat, could make with one.
    pub choices: Vec<BetChoice>,
    /// The table's other bets, by the reason for which they cannot be made now.
    pub closed: Vec<ClosedView>,
    /// What the last roll did to the player, if the node still knows.
    pub last_roll: Option<RollResult>,
    /// Whether a single dealer made the dice key and could therefore know every roll in advance.
    pub insecure_dealer: bool,
    /// What those who sit at the table are called, by their keys, as far as they chose a name.
    #[serde(default)]
    pub names: BTreeMap<String, String>,
}

/// A bet of the player on the table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct StandingView {
    /// The kind of bet, such as `place:6`.
    pub bet: String,
    /// The stake.
    pub amount: u64,
    /// Whether it can win or lose on the next roll.
    pub working: bool,
}

/// Bets that cannot be made now.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ClosedView {
    /// The reason, which they share.
    pub why: String,
    /// The kinds of bet.
    pub bets: Vec<String>,
}

/// A transaction, and what its roll did to this node's player.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PlayedView {
    /// The transaction.
    #[serde(flatten)]
    pub transaction: TransactionView,
    /// What the roll did, if it was one and is settled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub roll: Option<RolledView>,
}

/// What a roll did to this node's player.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct RolledView {
    /// The dice, and the player's bets that they decided.
    #[serde(flatten)]
    pub result: RollResult,
    /// The key of the player.
    pub player: String,
    /// The player's chips that are on no table.
    pub balance: u64,
    /// The key of the player who has the dice now.
    pub shooter: Option<String>,
}

impl PlayedView {
    /// A transaction, and what its roll did, if it was one and that is known.
    pub fn new(transaction: TransactionView, roll: Option<RolledView>) -> Self {
        Self { transaction, roll }
    }
}

impl From<TransactionView> for PlayedView {
    /// A transaction of which no more is known.
    fn from(transaction: TransactionView) -> Self {
        Self { transaction, roll: None }
    }
}

/// Everything that the view of a seat is made of.
#[derive(Clone, Debug)]
pub struct Sight {
    /// The table's number.
    pub id: TableId,
    /// The table.
    pub entry: TableEntry,
    /// The player who looks at it.
    pub player: PeerId,
    /// The player's account.
    pub account: Account,
    /// When the next block may come.
    pub at: Moment,
    /// Whether a single dealer made the dice key.
    pub insecure_dealer: bool,
    /// The names of those who sit at the table, as far as they are known.
    pub names: Vec<(PeerId, String)>,
}

impl Sight {
    /// What the node knows. For its thread, so it only copies.
    pub fn of(node: &Node, id: TableId, player: PeerId) -> Result<(Self, Option<Thrown>), Failure> {
        let state = node.state();
        let entry = state.table(id).ok_or_else(|| no_table(id))?.clone();
        let seated = entry.table.seats().iter().map(|seat| PeerId(seat.player.0));
        let names = seated.filter_map(|peer| Some((peer, state.name(&peer)?.name.to_string())));
        let names = names.collect();
        let thrown = last_round(&entry).and_then(|round| node.rolls().thrown(id, round).ok());
        let sight = Self {
            id,
            entry,
            player,
            account: state.account(&player).unwrap_or_default(),
            at: next(node.header().height, node.wall_clock()),
            insecure_dealer: state.is_dealt(),
            names,
        };
        Ok((sight, thrown))
    }

    /// Advances the time of a sight that was proved to a light node by the local clock. A network
    /// sleeps between deadlines, so its newest block's time lags. A clock that is further ahead than
    /// that can explain is wrong, and ignored.
    #[must_use]
    pub fn with_clock(mut self, unix_ms: u64) -> Self {
        if unix_ms.checked_sub(self.at.time.as_millis()).is_some_and(|lag| lag <= BLOCK_TIME_LAG_MS)
        {
            self.at.time = BlockTime(unix_ms);
        }
        self
    }

    /// The view. With many bets on the table this takes a moment.
    pub fn view(self, last_roll: Option<RollResult>) -> PlayerView {
        let Self { id, entry, player, account, at, insecure_dealer, names } = self;
        let view = seat::PlayerView::of(&entry.table, player, account, at);
        let bets = view.bets.iter().map(|up| StandingView {
            bet: up.bet.to_string(),
            amount: up.stake.0,
            working: up.working,
        });
        let closed = view.closed.iter().map(|closed| ClosedView {
            why: closed.why.to_string(),
            bets: closed.bets.iter().map(ToString::to_string).collect(),
        });
        PlayerView {
            table: id.0,
            name: entry.name.to_string(),
            player: player.to_string(),
            seated: view.seated,
            round: view.round.0,
            rolling: view.rolling,
            point: view.point.map(Number::total),
            shooter: view.shooter.map(|shooter| shooter.to_string()),
            cannot_roll: view.cannot_roll.map(|why| why.to_string()),
            betting_left_ms: view.betting_left_ms,
            house_throws_in_ms: view.house_throws_in_ms,
            balance: view.balance.0,
            on_table: view.on_table.0,
            bets: bets.collect(),
            closed: closed.collect(),
            choices: view.choices,
            last_roll,
            insecure_dealer,
            names: names.into_iter().map(|(peer, name)| (peer.to_string(), name)).collect(),
        }
    }
}

/// The newest roll that is settled, if there is one.
pub fn last_round(entry: &TableEntry) -> Option<Round> {
    entry.table.round().0.checked_sub(1).filter(|round| *round > 0).map(Round)
}

/// When the block after this one may come.
pub const fn next(height: Height, time: BlockTime) -> Moment {
    Moment { height: Height(height.0.saturating_add(1)), time }
}

/// What the roll did to `player`.
pub fn result(thrown: Thrown, player: PeerId) -> RollResult {
    let (settlement, rules) = thrown.settle();
    RollResult::of(&settlement, &rules, Player(player.0))
}

/// What the roll did to `player`, whose balance this is.
pub fn rolled(thrown: Thrown, player: PeerId, balance: u64) -> RolledView {
    let (settlement, rules) = thrown.settle();
    rolled_by(&settlement, &rules, player, balance)
}

/// What a settlement did to `player`, whose balance this is.
pub fn rolled_by(
    settlement: &Settlement,
    rules: &Rules,
    player: PeerId,
    balance: u64,
) -> RolledView {
    let result = RollResult::of(settlement, rules, Player(player.0));
    let shooter = settlement.shooter.map(name);
    RolledView { result, player: player.to_string(), balance, shooter }
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::craps::{Chips, Table};
    use bitcraps_protocol::wire::Text;

    use super::*;

    #[test]
    fn a_light_node_counts_down_by_its_clock_unless_that_is_implausible() {
        let (player, at) = (PeerId([1; 32]), next(Height(1), BlockTime(100_000)));
        let table = Table::open(Rules::default(), Player(player.0), Chips(10), at);
        let (table, name) = (table.expect("default rules"), Text::new("table").expect("short"));
        let time = |unix_ms| {
            let entry = TableEntry { name: name.clone(), owner: player, table: table.clone() };
            let (id, account, names) = (TableId(1), Account::default(), Vec::new());
            let sight = Sight { id, entry, player, account, at, insecure_dealer: false, names };
            sight.with_clock(unix_ms).at.time.as_millis()
        };
        assert_eq!([0, 99_000, 118_000, 126_000].map(time), [100_000, 100_000, 118_000, 100_000]);
    }
}
