//! The rules of a night for the page's script (`page/night/rules.js`), which has no copy of them.
//! Each call is a pure function of `protocol::night`.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use bitcraps_protocol::night::{
    BREAKS_OFF, BREAKS_ON, Contestant, HostChat, NightPlan, NightResults, RebuyLimit, STOPPED,
    Term, Tournament, is_signal, rank,
};
use serde::Deserialize;
use serde_json::{Value, json};

/// A call with its arguments. Tuples take less code to parse than named fields.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Call {
    /// The usual number of come-outs in a round.
    ComeOuts,
    /// The meaning of a chat line, and whether the host has written it.
    Line(String, bool),
    /// Whether a player who has had so many chips tonight may get so many more.
    AllowsRebuy(RebuyLimit, u64, u64),
    /// The round, the stake and the standings.
    Progress(Tournament),
    /// A player's figures.
    Position(Tournament, Seat),
    /// The bet that a player needs on the last come-out, given the largest line bet that the table and
    /// the balance allow, and whether the table has Don't pass.
    Chase(Tournament, Seat, u64, bool),
    /// The places of a period's players, who are sorted by net winnings, with the night's
    /// tournament and its contenders.
    Places(Vec<Row>, Option<Tournament>, Option<BTreeSet<String>>),
}

/// A player's key, whether the table has a point, the stake on the pass line minus that on don't
/// pass, and all the player's chips on the table.
#[derive(Deserialize)]
pub(crate) struct Seat(String, bool, i64, u64);

/// A player's key, the net winnings, whether they have bet, and whether the account is the bank's.
#[derive(Deserialize)]
pub(crate) struct Row(String, f64, bool, bool);

/// One message of the host. The script does not know the game's buy-in.
struct Message;

impl Call {
    pub(crate) fn answer(self) -> Value {
        match self {
            Self::ComeOuts => json!(Tournament::COME_OUTS),
            Self::Line(text, is_from_host) => json!({
                "is_signal": is_signal(&text, is_from_host),
                "terms": if is_from_host { terms_of(&text) } else { Value::Null },
                "is_stop": is_from_host && text == STOPPED,
            }),
            Self::AllowsRebuy(limit, bought_in, amount) => json!(limit.allows(bought_in, amount)),
            Self::Progress(tournament) => progress(&tournament),
            Self::Position(tournament, seat) => position(&tournament, &seat),
            Self::Chase(tournament, seat, allowed, has_dont_pass) => {
                chase(&tournament, &seat, allowed, has_dont_pass).unwrap_or_default()
            }
            Self::Places(rows, tournament, contenders) => {
                places(&rows, &NightResults { tournament, contenders, ..NightResults::default() })
            }
        }
    }
}

impl HostChat for Message {
    type Line = String;

    fn host_texts<'a>(&self, lines: &'a [String]) -> Vec<&'a str> {
        lines.iter().map(String::as_str).collect()
    }

    fn buy_in(&self) -> u64 {
        0
    }

    fn link_buy_in(&self) -> u64 {
        0
    }
}

/// Returns the terms that a message sets, with the names of the host's response; `null` if none.
fn terms_of(text: &str) -> Value {
    if [BREAKS_OFF, BREAKS_ON].contains(&text) {
        return json!({ "breaks_off": text == BREAKS_OFF });
    }
    match Term::parse(text) {
        Some(Term::Lobby(is_open)) => json!({ "lobby": is_open }),
        Some(Term::EqualChips(chips)) => json!({ "equal_chips": chips }),
        Some(Term::Contenders(keys)) => json!({ "contenders": keys }),
        Some(Term::Received(chips)) => json!({ "received": chips }),
        Some(Term::Tournament(tournament)) => json!({ "tournament": tournament }),
        Some(Term::Offline(keys)) => json!({ "offline": keys }),
        None => NightPlan::from_chat(&Message, &[text.into()]).map_or(Value::Null, |plan| {
            json!({
                "goal": plan.goal,
                "rebuys": plan.rebuys.map(|rebuys| json!({ "limit": rebuys.limit })),
                "hold": plan.hold.map(|hold| json!({ "kind": hold.kind })),
            })
        }),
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
        "freed_line": tournament.freed_line(key),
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
    let rival = standings.find(|row| row.place.is_some() && !key.starts_with(&row.key))?;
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
fn places(rows: &[Row], results: &NightResults) -> Value {
    let tournament = results.tournament.as_ref();
    let score = |key: &str| tournament?.score(key);
    let contestants = Vec::from_iter(rows.iter().map(|Row(key, net, has_bet, is_bank)| {
        let mut contestant = Contestant::default();
        contestant.net = *net as i128;
        contestant.score = score(key).map(|own| own.score);
        contestant.roll_off = tournament.map(|all| all.roll_off(key)).unwrap_or_default();
        contestant.has_bet = *has_bet;
        contestant.is_barred = *is_bank || results.is_late(key);
        contestant
    }));
    let (placed, others): (Vec<_>, Vec<_>) =
        rank(&contestants).into_iter().partition(|place| place.place.is_some());
    Value::from_iter(placed.iter().chain(&others).map(|place| {
        let (Row(key, _, has_bet, is_bank), own) = (&rows[place.index], &contestants[place.index]);
        json!({
            "index": place.index,
            "rank": place.rank,
            "place": place.place,
            "score": own.score,
            "missed": score(key).map(|own| own.missed),
            "roll_off": own.roll_off,
            "is_late": (*has_bet || own.score.is_some()) && !is_bank && results.is_late(key),
            "is_banned": tournament.is_some_and(|tournament| tournament.banned.contains(key)),
        })
    }))
}
