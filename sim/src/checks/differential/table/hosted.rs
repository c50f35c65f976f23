//! The steps that only a hosted table has: players vanish, timers expire, and lists overflow.

use bitcraps_protocol::chain::{Operation, TableAction, TableId};
use bitcraps_protocol::craps::{self, Bar, Bet, Chips, Player, Ratio, Rules, TableEvent};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::simulation::TableAccess;

use super::{Draws, OWNER, PLAYERS, TablePair};
use crate::oracle::{Table, same};
use crate::report::transcript;

/// Values of `shooter_ms` on both sides of the minimum period and of a third of a day.
const TURNS_MS: [u64; 5] = [1_000, 3_000, 60_000, 90_000, 30_000_000];

impl TablePair {
    /// Converts both tables to rules 3.
    pub(crate) fn host(&mut self) {
        self.note(|| "the table becomes a hosted one".into());
        TableAccess(&mut self.actual).host(self.now);
        self.model.host(self.now);
    }

    pub(super) fn hosted_step(&mut self, draws: &mut Draws<'_>) -> Result<(), String> {
        match draws.below(200) {
            0..126 => self.end_block(),
            126..130 => self.rush(draws),
            130..180 => self.skip_to_timer(draws),
            180..199 => {
                self.absent = draws.below(PLAYERS.len() as u64) as usize;
                Ok(())
            }
            _ => self.fill_lists(draws),
        }
    }

    pub(super) fn after_action(&mut self, player: Player) -> Result<(), String> {
        if !self.actual.is_hosted() {
            return Ok(());
        }
        let mut actual = Vec::from_iter(TableAccess(&mut self.actual).attend(player, self.now));
        actual.extend(TableAccess(&mut self.actual).upkeep(self.now));
        let predicted = self.model.after_action(player, self.now);
        self.follow(actual, &predicted)
    }

    /// Compares the events of an upkeep. If the table is gone, opens another like it.
    pub(super) fn follow(
        &mut self,
        actual: Vec<TableEvent>,
        predicted: &[TableEvent],
    ) -> Result<(), String> {
        actual.iter().for_each(|event| transcript::detail(|| format!("{event:?}")));
        same("the list of events", &actual[..], predicted)?;
        if let Some(TableEvent::Closed { bank, .. }) = actual.last() {
            let (mut rules, bank) = (self.model.rules().clone(), Chips(bank.0.max(500)));
            let turn = TURNS_MS[self.events.len() % TURNS_MS.len()];
            rules.shooter_ms = turn.max(rules.window_ms);
            if self.events.len().is_multiple_of(3) {
                favour_players(&mut rules);
            }
            transcript::detail(|| format!("it reopens with {}", super::rules::describe(&rules)));
            self.model = Table::open(&rules, OWNER, bank, self.now)?;
            self.actual = craps::Table::open(rules, OWNER, bank, self.now)
                .map_err(|why| format!("the table cannot be opened again: {why}"))?;
            self.host();
        } else if !actual.is_empty() {
            self.compare()?;
        }
        self.events.extend(actual);
        Ok(())
    }

    fn end_block(&mut self) -> Result<(), String> {
        self.note(|| "a block ends".into());
        let actual = TableAccess(&mut self.actual).upkeep(self.now);
        let is_due = self.model.is_due(self.now);
        let predicted = if is_due { self.model.upkeep(self.now) } else { Vec::new() };
        self.follow(actual, &predicted).map_err(|why| format!("at the end of a block, {why}"))
    }

    /// Lets the shooters roll as fast as they may, so that roll counts are reached before timers.
    fn rush(&mut self, draws: &mut Draws<'_>) -> Result<(), String> {
        for _ in 0..draws.pick(&[12, 20]) {
            let (Some(shooter), round) = (self.model.shooter, self.model.round) else { break };
            let (table, amount) = (TableId(1), Chips(12));
            self.operate(shooter, &Operation::Bet { table, round, bet: Bet::Pass, amount })?;
            self.close_window();
            self.roll(Some((shooter, round)))?;
            if self.model.opened().is_ok() {
                break;
            }
            self.settle(draws)?;
        }
        self.skip_to_timer(draws)
    }

    /// Ends a block just before a timer expires, by a block or a millisecond, and one as it does.
    fn skip_to_timer(&mut self, draws: &mut Draws<'_>) -> Result<(), String> {
        let mut timers: Vec<_> = self.model.timers().collect();
        timers.sort_by_key(|due| due.time);
        timers.truncate(draws.pick(&[1, 1, 3, usize::MAX]));
        let Some(due) = draws.any(timers.into_iter()) else { return Ok(()) };
        for (blocks, millis) in [draws.pick(&[(1, 0), (0, 1)]), (0, 0)] {
            self.now.height.0 = self.now.height.0.max(due.height.0 - blocks);
            self.now.time.0 = self.now.time.0.max(due.time.0 - millis);
            self.end_block()?;
        }
        Ok(())
    }

    /// Removes or mutes about as many strangers as a list holds, some of them twice.
    fn fill_lists(&mut self, draws: &mut Draws<'_>) -> Result<(), String> {
        let is_muting = draws.rarely(2);
        for stranger in (100..163 + draws.below(3) as u8).chain([120]) {
            let player = PeerId([stranger; 32]);
            let action = if is_muting {
                TableAction::Mute { player, muted: true }
            } else {
                TableAction::Remove { player }
            };
            self.operate(OWNER, &Operation::Manage { table: TableId(1), action })?;
        }
        self.compare()
    }
}

/// Makes many bets worth more than their chips, so that they must play out.
fn favour_players(rules: &mut Rules) {
    (rules.allow_player_edge, rules.bar) = (true, Bar::None);
    let (node, against) = (&mut rules.place, &mut rules.place_to_lose);
    let pays = [
        &mut node.four_ten,
        &mut node.five_nine,
        &mut node.six_eight,
        &mut against.four_ten,
        &mut against.five_nine,
        &mut against.six_eight,
        &mut rules.big,
    ];
    pays.into_iter().for_each(|pay| *pay = Ratio::to(3, 1));
}
