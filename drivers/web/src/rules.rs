//! The rules of a night for the page's script (`page/night/rules.js`), which has no copy of them.
//! Each call is a pure function of `protocol::night`.

use alloc::string::String;
use alloc::vec::Vec;

use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::night::{
    self, Award, NightResults, RebuyLimit, Tournament, is_request, standings,
};
use serde::Deserialize;
use serde_json::{Value, json};

/// A call with its arguments. Tuples take less code to parse than named fields.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Call {
    /// The usual number of come-outs in a round.
    ComeOuts,
    /// The words of an award that a browser has stored.
    Award(Award),
    /// Whether a chat line is a request to the host's program.
    IsRequest(String),
    /// Whether a player who has had so many chips tonight may get so many more.
    AllowsRebuy(RebuyLimit, u64, u64),
    /// The round, the stake and the standings.
    Progress(Tournament),
    /// A player's figures.
    Position(Tournament, Seat),
    /// The bet that a player needs on the last come-out, given the largest line bet that the table and
    /// the balance allow, and whether the table has Don't pass.
    Chase(Tournament, Seat, u64, bool),
    /// The rows to show of a host's game, given the chain's rows of a period and its results.
    Places(PeerId, Vec<Row>, NightResults),
}

/// A player's key, whether the table has a point, the stake on the pass line minus that on don't
/// pass, and all the player's chips on the table.
#[derive(Deserialize)]
pub(crate) struct Seat(PeerId, bool, i64, u64);

/// A player's key, the buy-ins, the net winnings, and whether they have stakes up.
#[derive(Deserialize)]
pub(crate) struct Row(PeerId, u64, f64, bool);

impl Call {
    pub(crate) fn answer(self) -> Value {
        match self {
            Self::ComeOuts => json!(Tournament::COME_OUTS),
            Self::Award(award) => crate::scores::award(&award),
            Self::IsRequest(text) => json!(is_request(&text)),
            Self::AllowsRebuy(limit, bought_in, amount) => json!(limit.allows(bought_in, amount)),
            Self::Progress(tournament) => progress(&tournament),
            Self::Position(tournament, seat) => position(&tournament, &seat),
            Self::Chase(tournament, seat, allowed, has_dont_pass) => {
                chase(&tournament, &seat, allowed, has_dont_pass).unwrap_or_default()
            }
            Self::Places(host, rows, results) => places(host, &rows, &results),
        }
    }
}

fn progress(tournament: &Tournament) -> Value {
    let standings = tournament.standings().into_iter();
    let standings = standings
        .map(|row| json!({ "key": row.key, "score": row.result.score, "place": row.place }));
    json!({
        "round": tournament.round(),
        "come_out": tournament.come_out(),
        "left": tournament.come_outs_left(),
        "stake": tournament.stake(),
        "standings": Value::from_iter(standings),
    })
}

fn position(tournament: &Tournament, Seat(key, has_point, line, on_table): &Seat) -> Value {
    let position = tournament.position(key, *has_point);
    json!({
        "score": position.result.score,
        "skipped": position.result.skipped,
        "limit": position.limit,
        "room": position.own_limit().saturating_sub(*on_table),
        "has_place": position.has_place,
        "is_new": position.is_new,
        "risk": tournament.risk(position.result.score, *on_table),
        "has_entered": tournament.score(key).is_some(),
        "due": tournament.due(*line, *has_point),
    })
}

/// Returns `None` before the last come-out, and unless the player and a rival can get a place.
fn chase(
    tournament: &Tournament,
    Seat(key, has_point, _, on_table): &Seat,
    allowed: u64,
    has_dont_pass: bool,
) -> Option<Value> {
    let own = tournament.position(key, *has_point);
    if tournament.come_outs_left() != 1 || !own.has_place {
        return None;
    }
    let mut standings = tournament.standings().into_iter();
    let rival = standings.find(|row| row.place.is_some() && row.key != *key)?;
    let (score, theirs) = (own.result.score, rival.result.score);
    let maximum = own.limit.saturating_sub(*on_table).min(allowed);
    Some(json!({
        "rival": rival.key,
        "lead": score.saturating_sub(theirs),
        "to_overtake": theirs.saturating_sub(score).saturating_add(1),
        "chase": tournament.chase(score, theirs, maximum, has_dont_pass),
    }))
}

/// Lists the players by place. Those without one come last.
fn places(host: PeerId, rows: &[Row], results: &NightResults) -> Value {
    let rows = rows.iter().map(|&Row(key, bought_in, net, has_stakes)| {
        night::Row::new(key, bought_in, net as i128, has_stakes)
    });
    let shown = standings(host, rows.collect(), results).into_iter().filter(|row| !row.is_hidden);
    Value::from_iter(shown.map(|row| {
        json!({
            "key": row.key,
            "place": row.place,
            "bought_in": row.bought_in,
            "net": row.net as f64,
            "received": row.received,
            "score": row.score,
            "missed": row.missed,
            "roll_off": row.roll_off,
            "is_late": row.is_late && (row.has_bet || row.has_stakes || row.score.is_some()) && row.key != host,
            "is_banned": row.is_banned,
        })
    }))
}
