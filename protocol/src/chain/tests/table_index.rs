//! The indexes of open tables agree with a scan, and make a block's cost independent of their
//! number.

use alloc::boxed::Box;
use core::cell::Cell;

use super::*;
use crate::chain::overlay::Writes;
use crate::chain::table_index::Timer;
use crate::craps::{Bet, Moment, Player, Rules, Table};

std::thread_local! {
    static TIMERS_READ: Cell<usize> = const { Cell::new(0) };
}

pub(in crate::chain) fn count_timer() {
    TIMERS_READ.set(TIMERS_READ.get() + 1);
}

/// Compares every query on the state after `block` with a scan of all tables.
pub(super) fn assert_matches_scan(chain: &Chain, block: &BlockHash) {
    let overlay = chain.blocks.overlay(block).unwrap();
    let ids = (0..overlay.meta().next_table.0).map(TableId);
    let open: Vec<_> = ids.filter_map(|id| Some((id, overlay.table(id)?))).collect();
    assert_eq!(*overlay.table_ids(), *Vec::from_iter(open.iter().map(|(id, _)| *id)));
    for timer in Timer::ALL {
        let scan: SortedSet<_> =
            open.iter().filter_map(|(id, entry)| Some((timer.of(entry)?, *id))).collect();
        for from in scan.iter().flat_map(|(at, _)| [*at, at + 1]).chain([0]) {
            assert!(overlay.timers(timer, from).eq(scan.range((from, TableId(0))..).copied()));
        }
    }
    let writes = Writes::new(overlay);
    for (id, entry) in open {
        let seated = entry.table.seats().iter().map(|seat| PeerId(seat.player.0));
        for peer in seated.chain([entry.owner]) {
            assert!(writes.tables_near(peer).any(|found| core::ptr::eq(found, entry)));
        }
        let (key, entry) = (StateKey::Table(id), StateEntry::Table(Box::new(entry.clone())));
        assert_eq!(entry.leaf(&key), Hash::of("bitcraps 2026 state entry", &(key, &entry)));
    }
}

/// A chain with so many tables, each with a bet up and its own deadline.
fn chain_with_tables(count: u32) -> TestChain {
    let mut net = TestChain::new(4, 3);
    let (hash, slot) = net.chain.finalized();
    let all = net.state().entries_from(StateKey::Meta);
    let mut entries: SortedMap<_, _> = all.map(|(key, entry)| (*key, entry.clone())).collect();
    let Some(StateEntry::Meta(meta)) = entries.get_mut(&StateKey::Meta) else { panic!("no meta") };
    (meta.next_table, meta.open_tables) = (TableId(count + 1), count);
    meta.supply.0 += 110 * u64::from(count);
    let (owner, _) = net.state().accounts().max_by_key(|(_, it)| it.balance).unwrap();
    let player = Player(owner.0);
    let mut seated = Table::open(Rules::default(), Player(owner.0), Chips(100), Moment::default());
    seated.as_mut().unwrap().sit(player).unwrap();
    for id in 1..=count {
        let mut table = seated.clone().unwrap();
        let at = Moment { height: slot.height, time: slot.time.plus_millis(id.into()) };
        table.bet(player, Round(1), Bet::Pass, Chips(10), at).unwrap();
        let entry = TableEntry { name: Text::new("table").unwrap(), owner, table };
        entries.insert(StateKey::Table(TableId(id)), StateEntry::Table(Box::new(entry)));
    }
    net.chain.adopt(hash, slot, State::from_entries(entries).unwrap());
    net
}

#[test]
fn house_roll_cost_is_independent_of_table_count() {
    let timers_read = |tables| {
        let mut net = chain_with_tables(tables);
        net.advance(1);
        net.advance(1);
        TIMERS_READ.set(0);
        let wait = Rules::default().shooter_ms - 1;
        let (time, before) = (net.tip.slot.time.plus_millis(wait), net.tip.hash);
        let block = net.chain.next_block(&before, time).unwrap();
        assert_eq!(block.below.tables_by_deadline(time).len(), 2, "the due table and the next");
        assert!(net.chain.has_content(&before, time));
        let rolled = net.advance(wait).effects.rolled;
        assert_eq!(rolled, [(TableId(1), Round(1))]);
        let read = TIMERS_READ.get();
        assert_matches_scan(&net.chain, &net.tip.hash);
        read
    };
    assert_eq!(timers_read(100), timers_read(2));
}
