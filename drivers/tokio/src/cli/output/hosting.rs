//! Text about a hosted table's state, and about the steps that it takes by itself. It needs only a
//! player's views, so it works on light nodes too.

use bitcraps_api::{PlayerView, StandingView, TableSummary};

use super::grouped;
use super::names::{bet_name, who};

/// The maximum number of players named in a list; the rest are counted.
const NAMED: usize = 3;
pub(crate) const LOBBY: &str = "waiting in the lobby until the host says that everybody is in";

/// Returns a table's state for a list, if it is not simply open.
pub(crate) const fn state(table: &TableSummary) -> Option<&'static str> {
    match (table.closing, table.paused, table.last_hand) {
        (true, ..) => Some("closing"),
        (_, true, true) => Some("paused, last hand"),
        (_, true, false) => Some("paused"),
        (_, false, true) => Some("last hand"),
        (_, false, false) => None,
    }
}

/// Returns the labels of a seat: `away`, `muted` or both.
pub(crate) fn labels(view: &PlayerView, player: &str) -> Vec<&'static str> {
    let lists = view.hosting.iter().flat_map(|it| [("away", &it.away), ("muted", &it.muted)]);
    lists.filter(|(_, list)| list.iter().any(|it| it == player)).map(|(label, _)| label).collect()
}

/// Describes why the player cannot simply play on. `sit` is the command or key that takes a seat.
pub(crate) fn obstacle(view: &PlayerView, sit: &str) -> Option<String> {
    let hosting = view.hosting.as_ref()?;
    Some(if hosting.closing {
        "the table closes once its remaining bets are decided".to_owned()
    } else if hosting.removed.contains(&view.player) {
        "the table's owner has removed you".to_owned()
    } else if hosting.paused {
        "play is paused".to_owned()
    } else if view.away {
        format!("you are marked away; to come back: {sit}")
    } else {
        return None;
    })
}

/// Lists the players whom an early roll waits for, if any: `anna, bert and you`.
pub(crate) fn awaited(view: &PlayerView) -> Option<String> {
    let waiting_for = &view.hosting.as_ref()?.waiting_for;
    let mut names: Vec<String> = waiting_for.iter().take(NAMED).map(|key| who(view, key)).collect();
    if waiting_for.len() > NAMED {
        names.push(format!("{} more", waiting_for.len() - NAMED));
    }
    let last = names.pop()?;
    Some(if names.is_empty() { last } else { format!("{} and {last}", names.join(", ")) })
}

/// Describes what changed for the player between two views of a table, one sentence each.
pub(crate) fn changes(before: &PlayerView, now: &PlayerView, sit: &str) -> Vec<String> {
    let (Some(old), Some(new)) = (&before.hosting, &now.hosting) else { return Vec::new() };
    let is_listed = |list: &[String]| list.contains(&now.player);
    let has_lost_seat = before.seated && !now.seated;
    let (was_muted, is_muted) = (is_listed(&old.muted), is_listed(&new.muted));
    let (was_removed, is_removed) = (is_listed(&old.removed), is_listed(&new.removed));
    let is_absent = before.away && has_lost_seat && !new.closing && !is_removed;
    // The owner passes the dice on by freeing the seat, which looks the same as standing up.
    let was_shooter = before.shooter.as_ref() == Some(&now.player);
    let has_lost_dice = was_shooter && has_lost_seat && !new.closing && !is_removed;
    let sentences = [
        (!old.paused && new.paused, "Play is paused."),
        (old.paused && !new.paused && !new.closing, "Play has resumed."),
        (!old.last_hand && new.last_hand, "Last hand: the table closes after the next seven-out."),
        (old.last_hand && !new.last_hand && !new.closing, "The last hand is cancelled."),
        (!old.closing && new.closing, "The table closes once its remaining bets are decided."),
        (!was_muted && is_muted, "The table's owner has muted you in the chat."),
        (was_muted && !is_muted, "You can chat again."),
        (!was_removed && is_removed, "The table's owner has removed you."),
    ];
    let sentences = sentences.into_iter().filter(|(applies, _)| *applies);
    let mut sentences: Vec<String> = sentences.map(|(_, text)| text.to_owned()).collect();
    let returned = returned(before, now, is_absent || has_lost_dice || new.closing || is_removed);
    if !returned.is_empty() {
        sentences.push(format!("Returned to your account: {}.", returned.join(", ")));
    }
    // No full stop after a command, so that it can be copied to the end of the line.
    if is_absent {
        sentences.push(format!("You were away and lost your seat. To play again: {sit}"));
    } else if has_lost_dice {
        sentences
            .push(format!("The dice have passed on, and your seat is free. To play again: {sit}"));
    } else if was_removed && !is_removed {
        sentences.push(format!("The table's owner has readmitted you. To play again: {sit}"));
    } else if now.away && !before.away {
        sentences.push(format!("You are marked away and will be skipped. To come back: {sit}"));
    }
    sentences
}

/// Lists the bets that came down undecided: all of them if the player `is_unseated`, and otherwise
/// those that were off.
fn returned(before: &PlayerView, now: &PlayerView, is_unseated: bool) -> Vec<String> {
    let roll = match &now.last_roll {
        _ if now.round == before.round => None,
        Some(roll) if roll.round.0 == before.round => Some(roll),
        // A roll that this player has not seen may have decided them.
        Some(_) | None => return Vec::new(),
    };
    let is_returned = |up: &&StandingView| {
        let decided = roll.iter().flat_map(|it| &it.bets).filter(|it| !it.stays).map(|it| it.bet);
        let moved = roll.iter().flat_map(|it| &it.moved).map(|it| it.from);
        (is_unseated || !up.working)
            && now.bets.iter().all(|still| still.bet != up.bet)
            && decided.chain(moved).all(|bet| bet.to_string() != up.bet)
    };
    let describe = |up: &StandingView| format!("{} {}", bet_name(&up.bet), grouped(up.amount));
    before.bets.iter().filter(is_returned).map(describe).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// Returns Anna's view, with changes to its own fields and to those of `hosting`.
    fn view(seat: Value, hosting: Value) -> PlayerView {
        let mut view = json!({
            "table": 1, "name": "x", "player": "anna", "seated": true, "round": 9, "rolling": false,
            "balance": 0, "on_table": 22, "choices": [], "closed": [], "insecure_dealer": false,
            "bets": [{"bet": "pass", "amount": 10, "working": true},
                     {"bet": "place:6", "amount": 12, "working": true}],
            "hosting": {"paused": false, "last_hand": false, "closing": false, "away": [],
                        "waiting_for": [], "muted": [], "removed": [], "drawable": 0},
        });
        for (path, changes) in [("", seat), ("/hosting", hosting)] {
            let Value::Object(changes) = changes else { panic!("an object") };
            view.pointer_mut(path).unwrap().as_object_mut().unwrap().extend(changes);
        }
        serde_json::from_value(view).unwrap()
    }

    #[test]
    fn absent_player_gets_notices_with_a_rejoin_hint() {
        let (here, away) = (view(json!({}), json!({})), view(json!({"away": true}), json!({})));
        assert_eq!(changes(&here, &here, "sit"), [""; 0]);
        assert_eq!(
            changes(&here, &away, "sit"),
            ["You are marked away and will be skipped. To come back: sit"]
        );
        let contract = json!([{"bet": "pass", "amount": 10, "working": true}]);
        let unseated = json!({"seated": false, "bets": contract});
        let returned = "Returned to your account: place 6 12.";
        assert_eq!(
            changes(&away, &view(unseated.clone(), json!({})), "sit"),
            [returned, "You were away and lost your seat. To play again: sit"]
        );
        assert_eq!(
            changes(&here, &view(unseated.clone(), json!({"removed": ["anna"]})), "sit"),
            ["The table's owner has removed you.", returned]
        );
        let shooting = view(json!({"shooter": "anna"}), json!({}));
        assert_eq!(
            changes(&shooting, &view(unseated.clone(), json!({})), "sit"),
            [returned, "The dice have passed on, and your seat is free. To play again: sit"]
        );
        assert_eq!(changes(&here, &view(unseated, json!({})), "sit"), [""; 0], "she stood up");
        let later = view(json!({"seated": false, "bets": [], "round": 12}), json!({}));
        assert_eq!(changes(&away, &later, "sit").len(), 1, "rolls may have decided her bets");
    }

    #[test]
    fn long_lists_of_awaited_players_are_counted() {
        let awaited = |keys: &[&str]| awaited(&view(json!({}), json!({"waiting_for": keys})));
        assert_eq!(awaited(&[]), None);
        assert_eq!(awaited(&["bert", "anna"]).unwrap(), "bert and you");
        assert_eq!(awaited(&["a", "b", "c", "d", "e"]).unwrap(), "a, b, c and 2 more");
    }
}
