//! Polls the table that the page shows and reports changes.

use alloc::boxed::Box;
use core::time::Duration;

use bitcraps_api::seat::{last_round, next};
use bitcraps_api::{Code, EventView, proved};
use bitcraps_protocol::chain::{TableEntry, TableId};
use bitcraps_protocol::craps::{Player, Round};
use bitcraps_protocol::identity::PeerId;

use crate::bridge::Bridge;

/// The poll interval after a change: short compared with the duration of a roll.
const MIN_POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The maximum poll interval. The interval doubles while nothing changes.
const MAX_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The poll interval for the player's account, which can also receive chips from elsewhere.
const ACCOUNT_POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Polls a table until this future is dropped, and reports changes that the player can see.
pub(crate) async fn watch(bridge: Bridge, id: TableId, player: PeerId) {
    let prove = |subject| bridge.prove(subject);
    let (mut known, mut may_roll, mut account) = (None::<Box<TableEntry>>, None, None);
    // The latest roll, until its receipt with the player's result has arrived.
    let mut unproved = None;
    let (mut pause, mut account_at) = (MIN_POLL_INTERVAL, bridge.now());
    loop {
        let mut has_changed = false;
        let found = proved::table_entry(prove, id).await;
        if found.as_ref().is_err_and(|failure| failure.code == Code::NotFound) {
            // The table has closed.
            has_changed = known.take().is_some();
        }
        if let Ok((header, entry)) = found {
            let at = next(header.height, header.time);
            let may = |by| entry.table.roll_refusal(by, at).is_none();
            let may_roll_now = Some((may(Some(Player(player.0))), may(None)));
            has_changed = core::mem::replace(&mut may_roll, may_roll_now) != may_roll_now;
            if known.as_ref() != Some(&entry) {
                if let Some(known) = &known {
                    emit_rolls(&bridge, id, known.table.round(), &entry);
                }
                unproved = last_round(&entry);
                known = Some(entry);
                has_changed = true;
            }
        }
        if let Some(round) = unproved
            && proved::receipt(prove, id, round, None).await.is_ok()
        {
            unproved = None;
            has_changed = true;
        }
        if bridge.now() >= account_at
            && let Ok((_, newest)) = proved::balance(prove, player).await
        {
            account_at = bridge.now() + ACCOUNT_POLL_INTERVAL;
            has_changed |= account != newest;
            account = newest;
        }
        if has_changed {
            bridge.changed();
        }
        pause = if has_changed { MIN_POLL_INTERVAL } else { MAX_POLL_INTERVAL.min(2 * pause) };
        bridge.sleep(pause).await;
    }
}

fn emit_rolls(bridge: &Bridge, id: TableId, next: Round, entry: &TableEntry) {
    let table = &entry.table;
    let rolled = table.round().0.saturating_sub(next.0);
    let count = table.history().count() as u64;
    let newest = table.history().skip(count.saturating_sub(rolled) as usize);
    for (dice, back) in newest.zip((1..=rolled.min(count)).rev()) {
        let (first, second) = dice.faces();
        let (table, round, dice) = (id.0, table.round().0 - back, [first, second]);
        bridge.emit(EventView::Settled { table, round, dice });
    }
}
