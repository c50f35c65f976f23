//! The contest as text, for the screen and for line mode.

use std::cmp::Ordering;

use bitcraps_api::{GameView, RankView};

use crate::cli::game::scores;
use crate::cli::output::labels::has_name;
use crate::cli::output::seat::capital;
use crate::cli::output::{grouped, signed};

/// The way to a place for a host in a terminal.
pub(super) const BANK_ADVICE: &str = "The bank's account gets no place. To compete, open your host \
    link, or run `join LINK` and then `play` with another --data-dir.";

/// Describes the place of the account `own`, its gap to the best other player, and its net result:
/// `3rd, 67 behind; net -12`. A tournament goes by the score, and omits the result. Returns `None`
/// before a player's first bet.
pub(in crate::cli::screen) fn race(game: &GameView, own: &str) -> Option<String> {
    let rows = &game.tonight.players;
    let row = rows.iter().find(|row| row.player.peer == own)?;
    let is_bank = game.host.peer == own;
    let has_played = row.has_bet || row.on_table > 0;
    let place = match row.place {
        Some(place) => ordinal(place),
        None if is_bank && has_played => "No place (bank's account)".into(),
        None if row.score.is_some() => {
            format!("No place ({})", scores::reason_for_no_place(row.is_banned))
        }
        None if row.is_late && has_played => "No place (came late)".into(),
        None => return None,
    };
    let result = |row: &RankView| row.score.map_or(row.net, i128::from);
    let rivals = rows.iter().filter(|it| it.place.is_some() && it.player.peer != own);
    let gap = rivals.filter(|it| it.score.is_some() == row.score.is_some()).map(result).max().map(
        |best| {
            let chips = grouped(u64::try_from(result(row).abs_diff(best)).unwrap_or(u64::MAX));
            match result(row).cmp(&best) {
                Ordering::Less => format!(", {chips} behind"),
                Ordering::Equal => ", tied".to_owned(),
                Ordering::Greater => format!(", {chips} ahead"),
            }
        },
    );
    let net = game.tournament().is_none().then(|| format!("; net {}", signed(row.net)));
    Some([place, gap.unwrap_or_default(), net.unwrap_or_default()].concat())
}

fn ordinal(number: u64) -> String {
    let suffix = match (number % 100, number % 10) {
        (11..=13, _) => "th",
        (_, 1) => "st",
        (_, 2) => "nd",
        (_, 3) => "rd",
        _ => "th",
    };
    format!("{number}{suffix}")
}

/// Whether the others see the member `own` only as the digits of a key.
pub(super) fn is_unnamed(game: &GameView, own: &str) -> bool {
    let row = game.overall.players.iter().find(|row| row.player.peer == own);
    row.is_some_and(|row| !has_name(own, &row.player.called))
}

pub(super) fn sentence(text: &str) -> String {
    format!("{}.", capital(text))
}

#[cfg(test)]
mod tests {
    use super::ordinal;

    #[test]
    fn ordinals_follow_the_last_two_digits() {
        let texts = [1, 2, 3, 4, 11, 13, 21, 112].map(ordinal);
        assert_eq!(texts, ["1st", "2nd", "3rd", "4th", "11th", "13th", "21st", "112th"]);
    }
}
