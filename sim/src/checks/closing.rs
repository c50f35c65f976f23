//! Checks that nothing can keep a closing table open: it stays closing, seats nobody, always has a
//! roll due, and is gone after a bounded number of rolls. It does not use the oracle's model. The
//! world's recovery requires that those rolls happen in time.

use bitcraps_protocol::chain::TableId;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::{Phase, Round, Table, TableEvent, Unseated};

use super::{Check, Verdict};

/// Every bet is decided by the end of the hand. Fewer than one hand in 10¹² is longer than this.
const MAX_ROLLS: u64 = 250;

/// The round in which each closing table was first seen closing.
#[derive(Clone, Debug, Default)]
pub(super) struct ClosingTables(SortedMap<TableId, Round>);

impl ClosingTables {
    /// Checks the tables of a final state. States must come in the order of their heights.
    pub(super) fn check<'a>(
        &mut self,
        tables: impl Iterator<Item = (TableId, &'a Table)>,
    ) -> Verdict {
        let before = std::mem::take(&mut self.0);
        for (id, table) in tables.filter(|(id, it)| it.is_closing() || before.contains_key(id)) {
            let since = before.get(&id).copied().unwrap_or(table.round());
            if let Some(why) = obstacle(table, since) {
                return Err(Check::Liveness.broken(format!("table {} must close, but {why}", id.0)));
            }
            self.0.insert(id, since);
        }
        Ok(())
    }
}

fn obstacle(table: &Table, since: Round) -> Option<&'static str> {
    match table.phase() {
        _ if !table.is_closing() => Some("it is open again"),
        _ if table.round().0 - since.0 > MAX_ROLLS => Some("its bets outlast any hand"),
        Phase::Rolling { .. } => None,
        _ if table.seats().iter().any(|seat| !seat.leaving) => Some("a player is seated"),
        Phase::Betting { opened } if table.deadline() != Some(opened.time) => {
            Some("no roll is due")
        }
        Phase::Betting { .. } => None,
    }
}

/// Returns the name under which a run counts an event at a hosted table.
pub(super) const fn counter(event: &TableEvent) -> &'static str {
    match event {
        TableEvent::Away { .. } => "player marked away",
        TableEvent::Back { .. } => "player came back",
        TableEvent::Unseated { why: Unseated::Closing, .. } => "player unseated by closing",
        TableEvent::Unseated { why: Unseated::Removed, .. } => "player removed",
        TableEvent::Unseated { why: Unseated::Absent, .. } => "absent player unseated",
        TableEvent::Returned { .. } => "bet returned",
        TableEvent::Resumed => "pause used up",
        TableEvent::LastHandOver => "last hand over",
        TableEvent::Abandoned => "table abandoned",
        TableEvent::Closed { .. } => "hosted table closed",
    }
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::craps::{Bet, Chips, Dice, Moment, Player, RollTicket, Rules};
    use bitcraps_protocol::simulation::TableAccess;

    use super::*;

    const PLAYER: Player = Player([1; 32]);

    fn roll(table: &mut Table, by: Option<Player>, face: u8) {
        let at = Moment::default();
        table.roll(by, table.round(), at, RollTicket::default()).unwrap();
        TableAccess(table).settle(Dice::new(face, face).unwrap(), at);
    }

    /// A hosted table with a pass bet on a point of 4.
    fn table() -> Table {
        let at = Moment::default();
        let mut table = Table::open(Rules::default(), PLAYER, Chips(1_000), at).unwrap();
        table.sit(PLAYER).unwrap();
        table.bet(PLAYER, Round(1), Bet::Pass, Chips(10), at).unwrap();
        TableAccess(&mut table).host(at);
        roll(&mut table, Some(PLAYER), 2);
        table
    }

    fn check(closing: &mut ClosingTables, table: &Table) -> Option<String> {
        let (_, message) = closing.check([(TableId(1), table)].into_iter()).err()?;
        Some(message.replace("table 1 must close, but ", ""))
    }

    #[test]
    fn a_closing_table_that_keeps_players_reopens_or_is_not_deleted_is_caught() {
        let (closing, mut table) = (&mut ClosingTables::default(), table());
        let open = table.clone();
        assert_eq!(check(closing, &open), None);
        TableAccess(&mut table).close();
        assert_eq!(check(closing, &table).as_deref(), Some("a player is seated"));
        TableAccess(&mut table).upkeep(Moment::default());
        assert_eq!(check(closing, &table), None);
        assert_eq!(check(closing, &open).as_deref(), Some("it is open again"));
        roll(&mut table, None, 2);
        assert_eq!(check(closing, &table).as_deref(), Some("no roll is due"));
    }

    #[test]
    fn a_closing_table_that_rolls_for_ever_is_caught() {
        let (closing, mut table) = (&mut ClosingTables::default(), table());
        TableAccess(&mut table).close();
        TableAccess(&mut table).upkeep(Moment::default());
        for _ in 0..=MAX_ROLLS {
            assert_eq!(check(closing, &table), None);
            roll(&mut table, None, 3);
        }
        assert_eq!(check(closing, &table).as_deref(), Some("its bets outlast any hand"));
    }
}
