//! Looks at the table that the page shows, and tells what happened there.

use alloc::boxed::Box;
use core::time::Duration;

use bitcraps_api::seat::{last_round, next};
use bitcraps_api::{EventView, proved};
use bitcraps_protocol::chain::{TableEntry, TableId};
use bitcraps_protocol::craps::{Player, Round};
use bitcraps_protocol::identity::PeerId;

use crate::bridge::Desk;

/// The pause between two looks after something has changed: short beside the time that a roll takes.
const SHORTEST_PAUSE: Duration = Duration::from_millis(250);
/// The longest pause. It is doubled while nothing changes.
const LONGEST_PAUSE: Duration = Duration::from_secs(1);
/// How often the player's account is looked at: chips may come from elsewhere.
const ACCOUNT_PAUSE: Duration = Duration::from_secs(2);

/// Follows a table until this future is dropped, and says when a player sees something new there.
pub(crate) async fn watch(desk: Desk, id: TableId, player: PeerId) {
    let prove = |subject| desk.prove(subject);
    let (mut known, mut may_roll, mut account) = (None::<Box<TableEntry>>, None, None);
    // The newest roll, until its receipt is there: it says what the roll did to the player.
    let mut unproved = None;
    let (mut pause, mut account_at) = (SHORTEST_PAUSE, desk.now());
    loop {
        let mut is_news = false;
        if let Ok((header, entry)) = proved::table_entry(prove, id).await {
            let at = next(header.height, header.time);
            let may = |by| entry.table.roll_refusal(by, at).is_none();
            let may_roll_now = Some((may(Some(Player(player.0))), may(None)));
            is_news = core::mem::replace(&mut may_roll, may_roll_now) != may_roll_now;
            if known.as_ref() != Some(&entry) {
                if let Some(known) = &known {
                    tell_rolls(&desk, id, known.table.round(), &entry);
                }
                unproved = last_round(&entry);
                known = Some(entry);
                is_news = true;
            }
        }
        if let Some(round) = unproved
            && proved::receipt(prove, id, round, None).await.is_ok()
        {
            unproved = None;
            is_news = true;
        }
        if desk.now() >= account_at
            && let Ok((_, newest)) = proved::balance(prove, player).await
        {
            account_at = desk.now() + ACCOUNT_PAUSE;
            is_news |= account != newest;
            account = newest;
        }
        if is_news {
            desk.changed();
        }
        pause = if is_news { SHORTEST_PAUSE } else { LONGEST_PAUSE.min(2 * pause) };
        desk.sleep(pause).await;
    }
}

/// Tells the rolls from `next` on that are settled.
fn tell_rolls(desk: &Desk, id: TableId, next: Round, entry: &TableEntry) {
    let table = &entry.table;
    let rolled = table.round().0.saturating_sub(next.0);
    let count = table.history().count() as u64;
    let newest = table.history().skip(count.saturating_sub(rolled) as usize);
    for (dice, back) in newest.zip((1..=rolled.min(count)).rev()) {
        let (first, second) = dice.faces();
        let (table, round, dice) = (id.0, table.round().0 - back, [first, second]);
        desk.tell(EventView::Settled { table, round, dice });
    }
}
