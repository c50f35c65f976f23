//! Craps tables with few and with many bets, ready to settle a roll.

use bitcraps_protocol::craps::{
    Bet, Chips, Dice, Moment, Player, RollTicket, Rules, Settlement, Table,
};
use bitcraps_protocol::simulation::TableAccess;

/// Bets and stakes of a player at a small table, besides a pass bet.
pub const SMALL: [(&str, u64); 2] = [("odds:pass", 20), ("place:6", 12)];

/// Bets and stakes of a player at a full table with the point 4, besides a pass bet.
pub const FULL: [(&str, u64); 24] = [
    ("come", 10),
    ("dont_come", 10),
    ("odds:pass", 20),
    ("place:5", 10),
    ("place:6", 12),
    ("place:8", 12),
    ("place:9", 10),
    ("buy:4", 20),
    ("buy:10", 20),
    ("lay:6", 24),
    ("lay:9", 30),
    ("hard:4", 2),
    ("hard:6", 2),
    ("hard:8", 2),
    ("hard:10", 2),
    ("big6", 5),
    ("field", 5),
    ("any7", 1),
    ("yo", 1),
    ("horn", 4),
    ("hop:2-3", 1),
    ("yes:8", 10),
    ("no:5", 10),
    ("next:6", 10),
];

/// Returns a hosted table with the point 4, at which each player has a pass bet and these bets.
pub fn table(players: u8, bets: &[(&str, u64)]) -> Table {
    let at = Moment::default();
    let rules = Rules { window_ms: 0, ..Rules::default() };
    let owner = Player([255; 32]);
    let mut table = Table::open(rules, owner, Chips(1 << 40), at).expect("the rules are good");
    TableAccess(&mut table).host(at);
    let all = (1..=players).map(|index| Player([index; 32]));
    let bet = |table: &mut Table, player, key: &str, amount| {
        let key: Bet = key.parse().expect("the key of a bet");
        let bet = table.bet(player, table.round(), key, Chips(amount), at);
        bet.expect("the bet is open");
    };
    for player in all.clone() {
        table.sit(player).expect("there is a seat");
        bet(&mut table, player, "pass", 10);
    }
    let point = roll(&mut table, Dice::new(2, 2).expect("two faces"));
    assert!(point.resolved.is_empty());
    for player in all {
        for (key, amount) in bets {
            bet(&mut table, player, key, *amount);
        }
    }
    table
}

/// Returns a time at which all time limits are over, so that the house throws.
fn late() -> Moment {
    let mut at = Moment::default();
    at.height.0 = 1000;
    at.time = at.time.plus_millis(1_000_000);
    at
}

fn roll(table: &mut Table, dice: Dice) -> Settlement {
    thrown(table);
    table.settle(dice, Moment::default())
}

/// Orders a roll, whose dice are not known yet.
pub fn thrown(table: &mut Table) {
    let thrown = table.roll(None, table.round(), late(), RollTicket::default());
    thrown.expect("the shooter's time is up");
}
