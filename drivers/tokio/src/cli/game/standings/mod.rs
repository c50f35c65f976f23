//! A game's standings as text: the ranking, and who has won.

pub(crate) mod stored;

use bitcraps_api::{GameView, RankView, StandingsView};
use ratatui::text::Span;

use super::{honours, scores, tournament};
use crate::cli::output::{grouped, signed};

/// The name of a host who has none. It is reserved, so no player's label equals it.
const HOST: &str = "host";
/// The shortest label of an account without a name.
const KEY_DIGITS: usize = 8;
const EQUAL_CHIPS: &str =
    "The host tops players up to equal chips; buy-ins are only what it has added.";
const SCORED: &str =
    "Every score began level, whatever the chips; buy-ins are only what the host added.";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Period {
    Tonight,
    Overall,
}

/// Returns the lines about a tournament's scores that follow the [`lines`] of `period`.
pub(crate) fn verdict(game: &GameView, period: Period) -> Vec<String> {
    match period {
        Period::Tonight => [honours::awards(game), scores::lines(game)].concat(),
        Period::Overall => Vec::from_iter(honours::wins(game).map(|wins| format!("Wins: {wins}."))),
    }
}

impl Period {
    pub(crate) fn title(self, game: &GameView) -> String {
        match (self, game.night) {
            (Self::Tonight, night) => format!("Tonight (night {night})"),
            (Self::Overall, 1) => "Overall (1 night)".to_owned(),
            (Self::Overall, nights) => format!("Overall ({nights} nights)"),
        }
    }

    pub(crate) const fn of(self, game: &GameView) -> &StandingsView {
        match self {
            Self::Tonight => &game.tonight,
            Self::Overall => &game.overall,
        }
    }

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Tonight => "tonight",
            Self::Overall => "overall",
        }
    }
}

/// Formats one period as aligned lines, starting with the header. Only players have a place or a
/// dash, so no name can pass for the bank.
pub(crate) fn lines(game: &GameView, period: Period) -> Vec<String> {
    let view = period.of(game);
    let mut rows =
        vec![["#", "player", "buy-ins", "chips", "net", "score", "missed", ""].map(str::to_owned)];
    for row in view.shown() {
        let name = name(game, row);
        let role = match (row.player.peer == game.host.peer, row.is_guest) {
            (true, _) if name == HOST => "",
            (true, _) => HOST,
            (false, _) if row.is_late && row.score.is_some() => {
                scores::reason_for_no_place(row.is_banned)
            }
            (false, _) if row.is_late && (row.has_bet || row.on_table > 0) => "late",
            (false, true) => "guest",
            (false, false) => "",
        };
        let mut notes = Vec::from_iter((!role.is_empty()).then(|| role.to_owned()));
        notes.extend(scores::roll_off(&row.roll_off));
        notes.extend((row.received > 0).then(|| format!("received {}", grouped(row.received))));
        let (bought_in, chips) = (grouped(row.bought_in), grouped(row.chips));
        rows.push([
            row.place.map_or("-".to_owned(), |place| place.to_string()),
            name.into(),
            bought_in,
            chips,
            signed(row.net),
            row.score.map(tournament::score).unwrap_or_default(),
            row.missed.map(grouped).unwrap_or_default(),
            notes.join("  "),
        ]);
    }
    let mut unranked = |name: &str, chips: &str, net: i128| {
        rows.push(["", name, "", chips, &signed(net), "", "", ""].map(str::to_owned));
    };
    if view.others_net != 0 {
        unranked("others", "", view.others_net);
    }
    unranked("bank", &grouped(view.bank_chips), view.bank_net);
    let players: i128 = view.players.iter().map(|row| row.net).sum();
    unranked("total", "", players + view.others_net + view.bank_net);

    let width = |text: &str| Span::raw(text).width();
    let widest = |column: usize| rows.iter().map(|row| width(&row[column])).max().unwrap_or(0);
    let [ranks, names, buy_ins, balances, nets, scores, misses] = [0, 1, 2, 3, 4, 5, 6].map(widest);
    let line = |[rank, name, bought_in, chips, net, score, missed, notes]: &[String; 8]| {
        let gap = " ".repeat(names - width(name));
        let numbers = format!("{bought_in:>buy_ins$}  {chips:>balances$}  {net:>nets$}");
        let numbers = if is_scored(view) {
            format!("{numbers}  {score:>scores$}  {missed:>misses$}")
        } else {
            numbers
        };
        format!("{rank:>ranks$}  {name}{gap}  {numbers}  {notes}").trim_end().to_owned()
    };
    let has_equal_chips = game.plan.as_ref().is_some_and(|plan| plan.equal_chips.is_some());
    let note = match period {
        Period::Tonight if is_scored(view) => Some(SCORED.to_owned()),
        Period::Tonight if has_equal_chips && game.tournament().is_none() => {
            Some(EQUAL_CHIPS.to_owned())
        }
        Period::Tonight | Period::Overall => None,
    };
    rows.iter().map(line).chain(note).collect()
}

pub(crate) fn is_scored(view: &StandingsView) -> bool {
    view.players.iter().any(|row| row.score.is_some())
}

pub(crate) fn name<'a>(game: &GameView, row: &'a RankView) -> &'a str {
    let label = &row.player.called;
    // An account without a name is labelled with the start of its key.
    let is_unnamed = label.len() >= KEY_DIGITS && row.player.peer.starts_with(label);
    if is_unnamed && row.player.peer == game.host.peer { HOST } else { label }
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::identity::PeerId;
    use bitcraps_protocol::night::{NightResults, NightView};
    use serde_json::json;

    use super::*;

    const UNNAMED_HOST: &str = "87acb39d";

    /// A label, buy-ins and net winnings.
    type Row = (&'static str, u64, i64);

    /// Returns a key that starts with the label.
    fn key(label: &str) -> PeerId {
        let digits = format!("{label:0<64}").parse();
        digits.unwrap_or_else(|_| {
            PeerId(std::array::from_fn(|index| *label.as_bytes().get(index).unwrap_or(&0)))
        })
    }

    pub(super) fn game(tonight: &[Row], overall: &[Row]) -> GameView {
        let person = |label: &str| json!({"peer": key(label), "called": label});
        let standings = |rows: &[Row]| {
            let players = rows.iter().zip(1..).map(|((label, bought_in, net), rank)| {
                json!({"rank": rank, "player": person(label), "bought_in": bought_in, "chips": 7,
                       "on_table": 0, "net": net, "is_guest": false})
            });
            let net: i64 = rows.iter().map(|row| row.2).sum();
            json!({"players": players.collect::<Vec<_>>(), "others_net": 0, "bank_net": -net,
                   "bank_chips": 0})
        };
        let view = json!({
            "host": person(UNNAMED_HOST), "table": 1, "table_name": null, "paused": false,
            "last_hand": false, "closing": false, "removed": [], "muted": [], "night": 2,
            "started_ms": 0, "buy_in": 500, "invitation": null, "waiting": [], "rebuys": [],
            "tonight": standings(tonight), "overall": standings(overall),
        });
        let mut game: GameView = serde_json::from_value(view).unwrap();
        game.rank(&NightResults::default(), &NightResults::default());
        game
    }

    fn ranked(game: &GameView, period: Period) -> Vec<String> {
        let lines = lines(game, period);
        let rows = lines[1..lines.len() - 2].iter();
        rows.map(|row| row.split_whitespace().collect::<Vec<_>>().join(" ")).collect()
    }

    #[test]
    fn host_is_listed_only_after_playing_and_never_has_a_place() {
        let tonight = [("anna", 500, 5), (UNNAMED_HOST, 0, 0), ("ben", 500, -5)];
        let game = game(&tonight, &[(UNNAMED_HOST, 0, 9), ("anna", 500, 5), ("ben", 500, -5)]);
        assert_eq!(ranked(&game, Period::Tonight), ["1 anna 500 7 +5", "2 ben 500 7 -5"]);
        let overall = ["1 anna 500 7 +5", "2 ben 500 7 -5", "- host 0 7 +9"];
        assert_eq!(ranked(&game, Period::Overall), overall);
    }

    #[test]
    fn buy_ins_of_a_night_with_equal_chips_are_explained() {
        let mut game = game(&[("anna", 37, 5)], &[("anna", 537, 5)]);
        game.plan = serde_json::from_value(json!({"equal_chips": 500})).unwrap();
        let has_note = |period| lines(&game, period).last().unwrap() == EQUAL_CHIPS;
        assert_eq!([Period::Tonight, Period::Overall].map(has_note), [true, false]);
    }

    #[test]
    fn latecomer_has_no_place_tonight_and_received_chips_follow_the_released_columns() {
        let rows = [("ben", 500, -1), ("maya", 500, -101)];
        let mut game = game(&rows, &rows);
        let contenders = Some([key("maya")].into());
        let received = [(key("maya"), 499)].into();
        let results = NightResults { contenders, received, ..NightResults::default() };
        game.apply(NightView { results, ..NightView::default() });
        assert_eq!(
            ranked(&game, Period::Tonight),
            ["1 maya 500 7 -101 received 499", "- ben 500 7 -1 late"]
        );
        assert_eq!(ranked(&game, Period::Overall), ["1 ben 500 7 -1", "2 maya 500 7 -101"]);
    }

    #[test]
    fn breaking_even_wins_only_with_a_bet_and_a_closed_night_takes_no_latecomers() {
        let rows = [("anna", 500, 0), ("ben", 500, 0), ("late", 500, 0), ("maya", 1_000, -5)];
        let mut game = game(&rows, &rows);
        let closed = ["anna", "ben", "maya"].map(|label| (key(label), 500));
        let bettors = [key("ben")].into();
        let results =
            NightResults { bettors, closed: Some(closed.into()), ..NightResults::default() };
        game.apply(NightView { results, ..NightView::default() });
        let tonight = ["1 ben 500 7 0", "2 maya 500 7 -5", "- anna 500 7 0"];
        assert_eq!(ranked(&game, Period::Tonight), tonight);
        let ranks = game.tonight.players.iter().map(|row| (row.rank, row.place));
        assert_eq!(ranks.collect::<Vec<_>>(), [(1, None), (1, Some(1)), (3, Some(2))]);
        assert_eq!(game.overall.players.len(), 4);
    }
}
