//! Text for players: roll results, their position, and a one-screen view of the table.

use bitcraps_api::{PlayerView, RolledView, SeatView, TableView};
use bitcraps_protocol::craps::{Bet, BetChoice, BetResult, Call, Chips, Dice, Outcome, RollResult};

use super::labels::Labels;
use super::names::{spoken_name, who};
use super::words::{INSECURE, ROLLS, seat_line};
use super::{grouped, hosting};

/// The width of a standard terminal.
const COLUMNS: usize = 80;
/// The height of a standard terminal, less one line for the prompt.
const LINES: usize = 23;
const LABEL: usize = 10;
/// The maximum number of lines for seats; further seats are only counted.
const SEATS: usize = 5;

/// Formats a roll's result: `5-2 = 7, seven out. You lose 54 (pass 10, odds 20, place 6 24).`
pub(crate) fn rolled(result: &RollResult) -> String {
    let mut text = match (result.call, result.point) {
        (Call::PointSet, Some(point)) => format!("{}, the point is {point}", dice(result.dice)),
        (Call::PointStays, _) => dice(result.dice),
        (call, _) => format!("{}, {call}", dice(result.dice)),
    };
    let decided = result.bets.iter().filter(|bet| bet.result != Outcome::Push);
    let decided: Vec<&BetResult> = decided.collect();
    let mixed = decided.iter().any(|bet| bet.net > 0) && decided.iter().any(|bet| bet.net < 0);
    let list = |bets: &[&BetResult]| {
        let each = bets.iter().map(|bet| {
            let sign = if !mixed {
                ""
            } else if bet.net < 0 {
                "-"
            } else {
                "+"
            };
            format!("{} {sign}{}", spoken_name(bet.bet), grouped(bet.net.unsigned_abs()))
        });
        each.collect::<Vec<_>>().join(", ")
    };
    let sum = grouped(result.net.unsigned_abs());
    text += &match result.net {
        _ if decided.is_empty() => ".".to_owned(),
        0 => format!(". You break even ({}).", list(&decided)),
        1.. => format!(". You win {sum} ({}).", list(&decided)),
        _ => format!(". You lose {sum} ({}).", list(&decided)),
    };
    for bet in result.bets.iter().filter(|bet| bet.result == Outcome::Push) {
        text += &format!(" {} {} is returned.", capital(&spoken_name(bet.bet)), chips(bet.stake));
    }
    for moved in &result.moved {
        let (from, stake) = (capital(&spoken_name(moved.from)), chips(moved.stake));
        let number = moved.to.to_string();
        let number = number.rsplit(':').next().unwrap_or_default();
        text += &format!(" {from} {stake} goes to the {number}.");
    }
    text
}

/// Formats the output of `roll`: the result, the balance, and the next shooter if that changed.
pub(crate) fn after_roll(view: &RolledView, labels: &Labels) -> String {
    let text = format!("{} Balance {}.", rolled(&view.result), grouped(view.balance));
    match &view.shooter {
        Some(next) if *next != view.player => format!("{text} Dice to {}.", labels.of(next)),
        Some(_) | None => text,
    }
}

/// Formats a player's position: `You have 34 on the table and 876 off it. 12 s left to bet.`
pub(crate) fn standing(view: &PlayerView) -> String {
    let (on, off) = (grouped(view.on_table), grouped(view.balance));
    let next = capital(&time(view, &roll(view), &sit(view)));
    // No full stop after a command, so that it can be copied to the end of the line.
    let stop = if next.contains(": bitcraps ") { "" } else { "." };
    format!("You have {on} on the table and {off} off it. {next}{stop}")
}

/// Returns the command that rolls the dice.
fn roll(view: &PlayerView) -> String {
    format!("bitcraps roll {}", view.table)
}

/// Returns the command that takes a seat.
pub(crate) fn sit(view: &PlayerView) -> String {
    format!("bitcraps sit {}", view.table)
}

/// Describes what the table is waiting for. `roll` and `sit` are the commands or keys that roll the
/// dice and take a seat.
pub(crate) fn time(view: &PlayerView, roll: &str, sit: &str) -> String {
    let text = hosting::obstacle(view, sit).unwrap_or_else(|| next_step(view, roll));
    let is_last_hand = view.hosting.as_ref().is_some_and(|hosting| hosting.last_hand);
    if is_last_hand { format!("last hand; {text}") } else { text }
}

/// Returns the view with its countdowns as they are `age_ms` later.
pub(crate) fn aged(view: &PlayerView, age_ms: u64) -> PlayerView {
    let mut view = view.clone();
    for left in [&mut view.betting_left_ms, &mut view.house_throws_in_ms] {
        *left = left.map(|left| left.saturating_sub(age_ms));
    }
    view
}

/// Returns the time left on the countdown that [`time`] shows `age_ms` later, if one still runs.
pub(crate) fn countdown_ms(view: &PlayerView, age_ms: u64) -> Option<u64> {
    let ends = [view.betting_left_ms, view.house_throws_in_ms].into_iter().flatten();
    ends.map(|end| end.saturating_sub(age_ms)).find(|left| *left > 0)
}

/// Returns the time until a running countdown shows the next second.
pub(crate) const fn next_second_ms(left_ms: u64) -> u64 {
    left_ms.saturating_sub(1) % 1000 + 1
}

fn next_step(view: &PlayerView, roll: &str) -> String {
    let seconds = |ms: u64| ms.div_ceil(1000);
    let has_dice = view.shooter.as_ref() == Some(&view.player);
    match (view.betting_left_ms, view.house_throws_in_ms, &view.cannot_roll) {
        _ if view.rolling => "the dice are in the air".to_owned(),
        (Some(ms @ 1..), ..) => match hosting::awaited(view) {
            Some(players) => format!("{} s left to bet; not ready: {players}", seconds(ms)),
            None => format!("{} s left to bet", seconds(ms)),
        },
        (.., Some(why)) if has_dice => why.clone(),
        (.., None) if has_dice => format!("the dice are yours: {roll}"),
        (_, None, _) => "place your bets".to_owned(),
        (_, Some(0), _) => "the house is rolling".to_owned(),
        (_, Some(ms), _) => {
            format!("waiting for the shooter; auto-roll in {} s", seconds(ms))
        }
    }
}

/// Formats the player's view of the table for an 80×24 screen, less `reserved_lines`.
pub(crate) fn screen(
    table: &TableView,
    view: &PlayerView,
    waiting_for: &str,
    reserved_lines: usize,
) -> String {
    let whose = |key: &str| who(view, key);
    let puck = match table.point {
        Some(point) => format!("the point is {point}"),
        None => "come-out roll".to_owned(),
    };
    let mut lines = Vec::new();
    let mut add =
        |label: &str, text: &str, max_lines| lines.extend(paragraph(label, text, max_lines));
    add("table", &format!("{} \"{}\"", table.id, table.name), 1);
    add("roll", &format!("{}, {puck}; {}", table.round, time(view, &roll(view), &sit(view))), 2);
    let mut bank = format!(
        "{}, owned by {}, {} reserved for bets",
        grouped(table.bank),
        whose(&table.owner),
        grouped(table.reserved)
    );
    if let Some(hosting) = view.hosting.as_ref().filter(|_| table.owner == view.player) {
        bank += &format!("; you can draw {}", grouped(hosting.drawable));
    }
    add("bank", &bank, 2);
    if table.insecure_dealer {
        add("dice", INSECURE, 2);
    }
    add("shooter", &table.shooter.as_deref().map_or("nobody".into(), whose), 1);
    let seats = seats(table, view);
    let shown = if seats.len() > SEATS { SEATS - 1 } else { seats.len() };
    for (index, (_, seat)) in seats.iter().take(shown).enumerate() {
        add(if index == 0 { "seats" } else { "" }, seat, if shown < 3 { 2 } else { 1 });
    }
    if shown < seats.len() {
        add("", &format!("and {} more", seats.len() - shown), 1);
    }
    let newest = table.history.len().saturating_sub(ROLLS);
    let rolls = table.history[newest..].iter().map(|[first, second]| format!("{first}-{second}"));
    if !table.history.is_empty() {
        add("rolled", &rolls.collect::<Vec<_>>().join("  "), 1);
    }
    if let Some(last) = &view.last_roll {
        add("last", &rolled(last), 2);
    }
    let chips =
        format!("{} on the table, {} off it", grouped(view.on_table), grouped(view.balance));
    add("chips", &chips, 1);
    if !waiting_for.is_empty() {
        add("waiting", waiting_for, 1);
    }
    let room = LINES.saturating_sub(lines.len() + reserved_lines);
    lines.extend(choices(view, room));
    lines.join("\n")
}

/// Returns each seat's player key and a line with their bets.
pub(crate) fn seats(table: &TableView, view: &PlayerView) -> Vec<(String, String)> {
    let line = |seat: &SeatView| {
        let labels = hosting::labels(view, &seat.player);
        let labels: String = labels.into_iter().flat_map(|label| [", ", label]).collect();
        seat_line(table, seat, &(who(view, &seat.player) + &labels))
    };
    table.seats.iter().map(|seat| (seat.player.clone(), line(seat))).collect()
}

/// Lists the common bets available to the player, grouped by equal terms, and counts the rest.
fn choices(view: &PlayerView, room: usize) -> Vec<String> {
    if view.choices.is_empty() || room < 2 {
        return Vec::new();
    }
    let (usual, others): (Vec<&BetChoice>, Vec<&BetChoice>) =
        view.choices.iter().partition(|choice| is_common(choice.bet));
    let mut groups: Vec<(&BetChoice, Vec<String>)> = Vec::new();
    for choice in &usual {
        let terms = |it: &BetChoice| (it.unit, it.minimum, it.maximum, it.pays.clone());
        match groups.iter_mut().find(|(first, _)| terms(first) == terms(choice)) {
            Some((_, bets)) => bets.push(choice.bet.to_string()),
            None => groups.push((choice, vec![choice.bet.to_string()])),
        }
    }
    let mut lines = Vec::new();
    let mut left = others.len();
    for (index, (terms, bets)) in groups.iter().enumerate() {
        if index + 1 >= room {
            left += bets.len();
            continue;
        }
        let by = if terms.unit.0 > 1 { format!(" by {}", terms.unit) } else { String::new() };
        let amount = format!("{} to {}{by}", chips(terms.minimum), chips(terms.maximum));
        let text = format!("{:<26} {amount:<20} {}", bets.join(" "), terms.pays);
        lines.extend(paragraph(if index == 0 { "bets" } else { "" }, &text, 1));
    }
    let more = format!("and {left} more: bitcraps table odds {}", view.table);
    lines.extend(paragraph("", &more, 1));
    lines
}

const fn is_common(bet: Bet) -> bool {
    matches!(
        bet,
        Bet::Pass
            | Bet::DontPass
            | Bet::Come
            | Bet::DontCome
            | Bet::PassOdds
            | Bet::DontPassOdds
            | Bet::ComeOdds(_)
            | Bet::DontComeOdds(_)
            | Bet::Field
            | Bet::Place(_)
            | Bet::Hard(_)
    )
}

/// Word-wraps `text` next to its label, truncated to `max_lines` lines.
pub(crate) fn paragraph(label: &str, text: &str, max_lines: usize) -> Vec<String> {
    let width = COLUMNS - LABEL;
    let mut rest = text.trim_end();
    let mut lines = Vec::new();
    while !rest.is_empty() || lines.is_empty() {
        let label = if lines.is_empty() { label } else { "" };
        let is_last = lines.len() + 1 == max_lines;
        let end = match rest.char_indices().nth(width) {
            None => rest.len(),
            Some((end, _)) if is_last => {
                // Room for the ellipsis.
                let end = rest[..end].char_indices().next_back().map_or(0, |(last, _)| last);
                lines.push(format!("{label:<LABEL$}{}…", &rest[..end]));
                return lines;
            }
            Some((end, _)) => rest[..end].rfind(' ').filter(|space| *space > 0).unwrap_or(end),
        };
        lines.push(format!("{label:<LABEL$}{}", &rest[..end]).trim_end().to_owned());
        rest = rest[end..].trim_start();
    }
    lines
}

fn chips(chips: Chips) -> String {
    grouped(chips.0)
}

/// Formats dice with their total: `5-2 = 7`.
fn dice(dice: Dice) -> String {
    format!("{dice} = {}", dice.total())
}

pub(crate) fn capital(text: &str) -> String {
    let mut letters = text.chars();
    letters
        .next()
        .map_or(String::new(), |first| first.to_uppercase().collect::<String>() + letters.as_str())
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::block::Height;
    use bitcraps_protocol::craps::{Moment, Player, RollTicket, Rules, Table};
    use bitcraps_protocol::time::BlockTime;
    use serde_json::json;

    use super::*;

    const ANNA: Player = Player([1; 32]);

    /// Bets, and the dice thrown after them.
    type Step<'a> = (&'a [(&'a str, u64)], (u8, u8));

    /// Plays `steps` as Anna and returns the text for the last roll.
    fn play(steps: &[Step<'_>]) -> String {
        let at = Moment { height: Height(1), time: BlockTime(1) };
        let owner = Player([9; 32]);
        let mut table = Table::open(Rules::default(), owner, Chips(10_000), at).unwrap();
        table.sit(ANNA).unwrap();
        let mut text = String::new();
        for (bets, (first, second)) in steps {
            for (bet, amount) in *bets {
                let bet = bet.parse().unwrap();
                table.bet(ANNA, table.round(), bet, Chips(*amount), at).unwrap();
            }
            table.roll(Some(ANNA), table.round(), at, RollTicket::default()).unwrap();
            let settlement = table.settle(Dice::new(*first, *second).unwrap(), at);
            text = rolled(&RollResult::of(&settlement, table.rules(), ANNA));
        }
        text
    }

    #[test]
    fn roll_results_are_formatted_as_sentences() {
        let (pass, point) = (("pass", 10), (&[("pass", 10)][..], (2, 2)));
        let behind = &[("odds:pass", 20), ("place:6", 24)][..];
        let out = "5-2 = 7, seven out. You lose 54 (pass 10, odds 20, place 6 24).";
        assert_eq!(play(&[point, (behind, (5, 2))]), out);
        assert_eq!(play(&[point]), "2-2 = 4, the point is 4.");
        let mixed = "5-1 = 6. You win 23 (field -5, place 6 +28).";
        assert_eq!(play(&[point, (&[("place:6", 24), ("field", 5)], (5, 1))]), mixed);
        let even = "1-1 = 2, craps. You break even (pass -10, field +10).";
        assert_eq!(play(&[(&[pass, ("field", 5)], (1, 1))]), even);
        let barred = "6-6 = 12, craps. Don't pass 10 is returned.";
        assert_eq!(play(&[(&[("dont_pass", 10)], (6, 6))]), barred);
        let travels = "4-5 = 9. Come 5 goes to the 9.";
        assert_eq!(play(&[point, (&[("come", 5)], (4, 5))]), travels);
    }

    #[test]
    fn a_full_table_fits_a_screen() {
        let key = |seat: u8| format!("{seat:02x}").repeat(32);
        let seats =
            (0..20).map(|seat| json!({"player": key(seat), "ready": true, "leaving": false}));
        let all = || Bet::all().map(|bet| bet.to_string());
        let bets = all().take(32).flat_map(|bet| {
            let up = move |seat| json!({"player": key(seat), "bet": bet, "amount": 1_000_000, "working": false});
            (0..20).map(up)
        });
        let table = json!({
            "id": 4096, "name": "x".repeat(200), "owner": key(0), "rules": Rules::default(),
            "bank": u64::MAX, "reserved": u64::MAX, "round": u64::MAX, "rolling": false, "point": 10,
            "shooter": key(3), "window_ends_ms": 1, "deadline_ms": 2,
            "seats": seats.collect::<Vec<_>>(), "bets": bets.collect::<Vec<_>>(),
            "history": vec![[6, 6]; 32], "insecure_dealer": true,
        });
        let choices = all().enumerate().map(|(maximum, bet)| {
            json!({"bet": bet, "unit": 5, "minimum": 5, "minimum_price": 5, "maximum": maximum,
                   "pays": "24 to 1 up to 999 to 1, less commission"})
        });
        let seat = json!({
            "table": 4096, "name": "x", "player": key(1), "seated": true, "round": 9, "rolling": false,
            "point": 10, "shooter": key(3), "cannot_roll": "no", "betting_left_ms": 11_001,
            "house_throws_in_ms": 51_000, "balance": u64::MAX, "on_table": u64::MAX, "bets": [],
            "choices": choices.collect::<Vec<_>>(), "closed": [], "last_roll": null,
            "insecure_dealer": true,
        });
        let table: TableView = serde_json::from_value(table).unwrap();
        let seat: PlayerView = serde_json::from_value(seat).unwrap();
        let waiting = "waiting for a block of view 9 from validator 2, to which there is no link";
        let text = screen(&table, &seat, waiting, 4);
        assert!(text.lines().count() <= LINES - 4, "{text}");
        assert!(text.lines().all(|line| line.chars().count() <= COLUMNS), "{text}");
        assert!(text.contains("12 s left to bet") && text.contains("and 16 more"), "{text}");
    }
}
