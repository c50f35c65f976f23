//! The condition of a night: its rules, its players, whom the table waits for, and its link. The
//! console, `game show`, `play`, `status` and `doctor` all describe a night with it.

use bitcraps_api::{GameView, HostingView, TableView};
use bitcraps_protocol::craps::Rules;
use bitcraps_protocol::night::{Check, Hold, HoldKind, counted};
use bitcraps_tokio::api_client::Client;
use serde::Serialize;

use super::link::Link;
use super::plan::{TOURNAMENT_REST, hold, is_tournament_resting};
use super::{honours, scores, tournament};
use crate::cli::output::grouped;
use crate::cli::output::hosting::LOBBY;
use crate::cli::output::names::short;

/// The condition of a night, which is also the key `night` of `status --json`.
#[derive(Debug, Serialize)]
pub(crate) struct Condition {
    number: u32,
    table: u32,
    phase: Phase,
    pub(crate) house_rules: Option<String>,
    /// How the night is won, in sentences. It is empty for open play.
    pub(crate) terms: Vec<String>,
    /// The lobby or any break, and what is left to play.
    pub(crate) progress: String,
    /// Tonight's players, those with a seat first.
    pub(crate) players: Vec<Player>,
    pub(crate) link: Option<Link>,
    #[serde(skip_serializing_if = "Option::is_none")]
    score_check: Option<Check>,
    /// The keys of the players who have asked for a rematch.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    rematch: Vec<String>,
    /// The same verdict, the wins and the requests for a rematch, as labels and texts.
    #[serde(skip)]
    verdict: Vec<(&'static str, String)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
enum Phase {
    Lobby,
    Playing,
    Paused,
    Closed,
}

#[derive(Debug, Serialize)]
pub(crate) struct Player {
    pub(crate) peer: String,
    pub(crate) called: String,
    /// Whether this node knows that the player has lost the connection to the host.
    pub(crate) offline: bool,
    away: bool,
    /// The action for which the table waits.
    awaited: Option<Action>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
enum Action {
    Stake,
    Ready,
    Roll,
}

impl Condition {
    /// Returns the condition without the house rules and the seats, which only the table has.
    pub(crate) fn of(game: &GameView) -> Self {
        Self::new(game, None)
    }

    /// Reads the game's table. If that fails, the rest is still described.
    pub(crate) async fn fetch(client: &Client, game: &GameView) -> Self {
        let table = client.table(game.table).await.ok();
        Self::new(game, table.as_ref().and_then(|it| Some((it, it.hosting.as_ref()?))))
    }

    pub(crate) fn new(game: &GameView, table: Option<(&TableView, &HostingView)>) -> Self {
        let phase = match game.table_name {
            None => Phase::Closed,
            Some(_) if game.is_in_lobby() => Phase::Lobby,
            Some(_) if game.paused => Phase::Paused,
            Some(_) => Phase::Playing,
        };
        let is_open = phase != Phase::Closed;
        Self {
            number: game.night,
            table: game.table,
            phase,
            house_rules: table.map(|(table, _)| house_rules(&table.rules)),
            terms: if is_open { terms(game) } else { Vec::new() },
            progress: progress(game),
            players: if is_open { players(game, table) } else { Vec::new() },
            link: game.invitation.as_ref().map(Link::of),
            score_check: game.score_check.clone(),
            rematch: game
                .plan
                .iter()
                .flat_map(|plan| &plan.rematch)
                .map(ToString::to_string)
                .collect(),
            verdict: verdict(game),
        }
    }

    /// Calls the player with the key `own` "you".
    pub(crate) fn seen_by(mut self, own: &str) -> Self {
        if let Some(player) = self.players.iter_mut().find(|player| player.peer == own) {
            player.called = "you".into();
        }
        self
    }

    /// Lists the players: `anna, ben (offline)`.
    pub(crate) fn attendance(&self) -> String {
        if self.players.is_empty() { "nobody".into() } else { list(self.players.iter()) }
    }

    /// Says whom the table waits for, and why: `ben to bet the stake; anna to be ready`.
    pub(crate) fn awaited(&self) -> String {
        let actions =
            [(Action::Stake, "bet the stake"), (Action::Ready, "be ready"), (Action::Roll, "roll")];
        let parts = actions.into_iter().filter_map(|(action, verb)| {
            let names = list(self.players.iter().filter(|it| it.awaited == Some(action)));
            (!names.is_empty()).then(|| format!("{names} to {verb}"))
        });
        parts.collect::<Vec<_>>().join("; ")
    }

    /// Returns all that is known, as labels and texts. The host also gets the next commands.
    pub(crate) fn rows(&self, is_host: bool) -> Vec<(&'static str, String)> {
        let hint = |text: &'static str| if is_host { text } else { "" };
        let mut rows = vec![("tonight", self.progress.clone())];
        rows.extend(self.verdict.iter().cloned());
        rows.extend(self.terms.iter().map(|sentence| ("terms", sentence.clone())));
        rows.extend(self.house_rules.clone().map(|rules| ("house", rules)));
        match self.phase {
            Phase::Lobby => {
                let start = hint("; when everybody is in: bitcraps game start");
                rows.push(("lobby", format!("{} so far{start}", self.attendance())));
            }
            Phase::Playing | Phase::Paused => rows.push(("players", self.attendance())),
            Phase::Closed => {}
        }
        rows.push(("waits for", self.awaited()));
        let link = self.link.as_ref().map_or("none".into(), |link| {
            let renew = hint("; to admit new players: bitcraps invite --group");
            format!("{link}{}", if link.is_open() { "" } else { renew })
        });
        rows.push(("link", link));
        rows.retain(|(_, text)| !text.is_empty());
        rows
    }
}

/// Returns the house rules that players notice first, each with the words before its value.
fn main_rules(rules: &Rules) -> [(&'static str, String); 5] {
    let odds = [rules.odds.four_ten, rules.odds.five_nine, rules.odds.six_eight];
    let odds = odds.map(|odds| odds.to_string().trim_end_matches(":1").to_owned());
    let is_uniform = odds.iter().all(|it| *it == odds[0]);
    [
        ("", if rules.crapless { "crapless" } else { "standard" }.to_owned()),
        ("minimum ", grouped(rules.limits.line.min.0)),
        ("maximum ", grouped(rules.limits.line.max.0)),
        ("odds ", if is_uniform { odds[0].clone() } else { odds.join("-") } + "x"),
        ("betting time ", format!("{} s", rules.window_ms / 1000)),
    ]
}

pub(crate) fn describe_hold(game: &GameView, hold: &Hold) -> String {
    match (hold.kind, hold.by.as_ref().and_then(|key| label(game, &key.to_string()))) {
        (HoldKind::Break, Some(player)) => format!("{player} has called a break"),
        (HoldKind::Break, None) => "a player has called a break".into(),
        (HoldKind::Rest, _) if is_tournament_resting(game) => TOURNAMENT_REST.into(),
        (HoldKind::Rest, _) => "play rests: everybody with bets is away".into(),
    }
}

fn house_rules(rules: &Rules) -> String {
    let text = main_rules(rules).map(|(term, value)| format!("{term}{value}")).join(", ");
    // Casinos take these for one chip, whatever the table's minimum.
    match rules.limits.hardways.min.0.min(rules.limits.props.min.0) {
        0 | 1 => text,
        minimum => format!("{text}; hardways and propositions from {}", grouped(minimum)),
    }
}

fn verdict(game: &GameView) -> Vec<(&'static str, String)> {
    let mut rows = Vec::from_iter(scores::alarms(game).into_iter().map(|alarm| ("WARNING", alarm)));
    rows.extend(scores::summary(game).map(|summary| ("scores", summary)));
    let claims = scores::claims(game);
    rows.extend(claims.iter().map(|claim| ("scores", format!("On the host's word: {claim}"))));
    rows.extend(honours::wins(game).map(|wins| ("wins", wins)));
    rows.extend(honours::rematch(game).map(|asking| ("rematch", asking)));
    rows
}

fn terms(game: &GameView) -> Vec<String> {
    let Some(plan) = &game.plan else { return Vec::new() };
    if let Some(tournament) = &plan.tournament {
        let length = tournament::round_length(tournament.come_outs);
        return tournament.rules().into_iter().chain([length]).collect();
    }
    if !plan.lobby && plan.goal.is_none() && plan.rebuys.is_none() && plan.equal_chips.is_none() {
        return Vec::new();
    }
    let goal = match plan.goal.map(|it| it.rolls) {
        None => "Win the most chips by the end of the night.".to_owned(),
        Some(1) => "Win the most chips in one shooter's turn.".to_owned(),
        Some(rolls) => {
            format!("Win the most chips in {rolls} rolls, plus the shooter's last turn.")
        }
    };
    let rebuys = plan.rebuys.map(|it| match it.limit {
        0 => "No extra chips if you run out.".to_owned(),
        1 => "You can get more chips once.".to_owned(),
        limit => format!("You can get more chips {limit} times."),
    });
    let chips = plan.equal_chips.map(|it| format!("All are topped up to {} chips.", grouped(it)));
    vec![[Some(goal), rebuys, chips].into_iter().flatten().collect::<Vec<_>>().join(" ")]
}

fn progress(game: &GameView) -> String {
    let Some(plan) = &game.plan else { return String::new() };
    let mut parts = Vec::from_iter(game.is_in_lobby().then(|| LOBBY.to_owned()));
    parts.extend(hold(game).map(|hold| describe_hold(game, hold)));
    match &plan.tournament {
        Some(_) if game.round.is_none() => parts.extend(tournament::winner(game)),
        Some(_) if game.is_in_lobby() => {}
        Some(tournament) => parts.push(tournament::progress(tournament)),
        None => {
            parts.extend(plan.goal.zip(game.round).map(|(goal, round)| match goal.left(round) {
                0 => "the last hand is being played".to_owned(),
                left => format!("{left} of {} left", counted(goal.rolls, "roll")),
            }));
            parts.extend(plan.rebuys.map(|it| format!("{} each", counted(it.limit, "re-buy"))));
            parts.extend(plan.equal_chips.map(|it| format!("equal chips of {}", grouped(it))));
        }
    }
    parts.extend(plan.breaks_off.then(|| "no breaks".into()));
    parts.join("; ")
}

fn players(game: &GameView, table: Option<(&TableView, &HostingView)>) -> Vec<Player> {
    let seats = table.iter().flat_map(|(table, _)| &table.seats).filter(|seat| !seat.leaving);
    let seated: Vec<_> = seats.map(|seat| &seat.player).collect();
    let plan = game.plan.as_ref();
    let has_come = |key: &String| {
        game.tonight.players.iter().any(|row| row.player.peer == *key)
            || plan.is_some_and(|plan| key.parse().is_ok_and(|key| plan.arrivals.contains(&key)))
    };
    let is_offline = |key: &String| plan.is_some_and(|plan| super::plan::is_offline(plan, key));
    // A player who is offline is removed for a moment, to free the seat.
    let is_banned =
        |key: &String| game.removed.iter().any(|it| it.peer == *key) && !is_offline(key);
    let members = game.overall.players.iter().map(|row| &row.player.peer);
    let others = members.filter(|key| {
        **key != game.host.peer && !seated.contains(key) && has_come(key) && !is_banned(key)
    });
    let player = |key: &String| Player {
        peer: key.clone(),
        called: label(game, key).unwrap_or_else(|| short(key)).to_owned(),
        offline: is_offline(key),
        away: table.is_some_and(|(_, hosting)| hosting.away.contains(key)),
        awaited: table.and_then(|(table, hosting)| awaited(game, table, hosting, key)),
    };
    seated.iter().copied().chain(others).map(player).collect()
}

fn awaited(
    game: &GameView,
    table: &TableView,
    hosting: &HostingView,
    key: &String,
) -> Option<Action> {
    let is_shooter = table.shooter.as_ref() == Some(key);
    if hosting.paused || table.rolling || !(is_shooter || hosting.waiting_for.contains(key)) {
        return None;
    }
    let line = tournament::line(table, key);
    let due = game.tournament().map_or(0, |tournament| tournament.due(line, table.point.is_some()));
    // The bank's account does not compete.
    if due > 0 && *key != table.owner {
        return Some(Action::Stake);
    }
    Some(if is_shooter { Action::Roll } else { Action::Ready })
}

fn label<'a>(game: &'a GameView, key: &str) -> Option<&'a str> {
    let row = game.overall.players.iter().find(|row| row.player.peer == key)?;
    Some(&row.player.called)
}

/// No name can imitate a mark, because the label of one with parentheses ends with key digits.
fn list<'a>(players: impl Iterator<Item = &'a Player>) -> String {
    let names = players.map(|player| match (player.offline, player.away) {
        (true, _) => format!("{} (offline)", player.called),
        (false, true) => format!("{} (away)", player.called),
        (false, false) => player.called.clone(),
    });
    names.collect::<Vec<_>>().join(", ")
}
