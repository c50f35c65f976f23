//! Tables across the upgrade to rules 3, and their upkeep in blocks.

use super::*;

impl Epochs {
    /// Upgrades to the rules with hosted tables.
    fn host_tables(&mut self) {
        while self.net.state().meta().dice_key.is_none() {
            self.execute(&Deed::Blocks { count: 1, asleep: vec![], cheats: vec![] });
        }
        let (leave, join) = (List::new(vec![]).unwrap(), List::new(vec![]).unwrap());
        let change = Box::new(Change { leave, join, rules: Some(rules::HOSTED) });
        self.submit(0, Operation::Propose { change }).unwrap();
        self.block();
        (1..4).for_each(|who| self.execute(&Deed::Approve { who, proposer: 0 }));
        self.settle();
        assert_eq!(self.net.state().rules(), rules::HOSTED);
    }

    /// Executes a block `millis` after the last one, and returns its events at tables.
    fn table_effects(&mut self, millis: u64) -> Vec<TableEffect> {
        let slot = Slot { time: self.net.tip.slot.time.plus_millis(millis), ..self.slot() };
        let (header, body) = self.net.propose(self.net.tip, slot);
        self.net.commit(&header, &body).effects.tables
    }

    fn operate(&mut self, who: usize, operation: Operation) -> Vec<TableEffect> {
        self.submit(who, operation).unwrap();
        self.table_effects(1000)
    }

    fn rejection(&self, who: usize, operation: Operation) -> Option<Rejection> {
        let nonce = self.net.chain.next_nonce(&self.peer(who)).unwrap();
        let transaction = self.net.sign(who, nonce.0, operation);
        self.net.trial(&transaction).err()
    }
}

#[test]
fn upgraded_table_closes_despite_an_off_bet() {
    use craps::{Player, TableEvent, Unseated};
    let (mut epochs, table, round) = (Epochs::new(), TableId(1), Round(1));
    let (bet, chips) = ("hard:6".parse().unwrap(), Chips(50));
    epochs.operate(4, open(1000));
    epochs.operate(5, Operation::Sit { table });
    epochs.operate(5, Operation::Bet { table, round, bet, amount: chips });
    epochs.operate(5, Operation::SetWorking { table, round, bet, on: false });
    let pause = Operation::Manage { table, action: TableAction::Pause { paused: true } };
    let close = Operation::CloseTable { table };
    assert_eq!(epochs.submit(4, pause.clone()), Err(MempoolError::Rejected(Rejection::OldRules)));
    assert_eq!(epochs.rejection(4, pause.clone()), Some(Rejection::OldRules));
    assert_eq!(epochs.rejection(4, close.clone()), Some(craps::TableError::BetsUp.into()));

    epochs.host_tables();
    assert_eq!(epochs.rejection(5, pause), Some(Rejection::NotOwner));
    assert_eq!(epochs.rejection(5, close.clone()), Some(Rejection::NotOwner));
    let (owner, player) = (Player(epochs.peer(4).0), Player(epochs.peer(5).0));
    let expected = [
        TableEvent::Unseated { player, why: Unseated::Closing },
        TableEvent::Returned { player, bet, chips },
        TableEvent::Closed { owner, bank: Chips(1000) },
    ];
    let caused = |event| TableEffect { table, cause: Cause::Transaction(0), event };
    assert_eq!(epochs.operate(4, close), expected.map(caused));
    let state = epochs.net.state();
    assert_eq!((state.meta().open_tables, state.account(&epochs.peer(4)).unwrap().tables), (0, 0));
    assert_eq!([4, 5].map(|who| epochs.net.balance(who)), [CHIPS; 2]);
}

#[test]
fn empty_blocks_run_the_timers_of_every_table_in_turn() {
    let mut epochs = Epochs::new();
    epochs.host_tables();
    for number in 1..=17 {
        epochs.operate(4 + number as usize % 2, open(10));
        epochs.operate(6, Operation::Sit { table: TableId(number) });
    }
    (0..15).for_each(|_| assert_eq!(epochs.table_effects(1), []));
    let turns = [300_000, 1].map(|millis| epochs.table_effects(millis));
    assert_eq!(SortedSet::from_iter(turns.iter().map(Vec::len)), [1, 16].into());
    let event = craps::TableEvent::Away { player: craps::Player(epochs.peer(6).0) };
    let mut effects = turns.concat();
    effects.sort_by_key(|effect| effect.table);
    let away = |number| TableEffect { table: TableId(number), cause: Cause::Time, event };
    assert_eq!(effects, Vec::from_iter((1..=17).map(away)));
}
