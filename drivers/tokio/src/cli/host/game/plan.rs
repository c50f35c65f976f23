//! The commands for a night's goal, limit, bots and breaks, and their description as text.

use std::time::Duration;

use anyhow::{bail, ensure};
use bitcraps_host::api::night::{BACK, BREAK, Hold, HoldKind, NightPlan, counted};
use bitcraps_host::api::{CauseCode, ChatRequest, GameView, NightRequest};
use tokio::time::{Instant, sleep};

use super::find;
use crate::cli::args::game::Break;
use crate::cli::exit::refusal;
use crate::cli::output::grouped;
use crate::cli::session::Session;

/// How long a player waits for the host's program to pause or resume.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(15);
const POLL_INTERVAL: Duration = Duration::from_millis(250);
const BREAK_RULES: &str = "There is one break per roll, and each player gets one in 30 minutes. \
                           The host must be running `bitcraps host`, 0.5 or later";
pub(crate) const NO_BREAKS: &str =
    "the host has turned breaks off; ask the host to pause the table";
pub(crate) const LOBBY: &str = "waiting in the lobby until the host says that everybody is in";
pub(crate) const HOW_TO_START: &str = "When everybody is in, type: start";
pub(crate) const NO_REBUYS: &str = "you have had all re-buys that the host allows tonight";

/// Sends a request to the running `host`.
pub(super) async fn change(session: &Session, request: NightRequest) -> anyhow::Result<()> {
    let settings = session.client.change_night(request).await?;
    let game = find::hosted(&session.client).await?;
    let scope = if game.round.is_some() { "tonight" } else { "the next night" };
    session.output.answer(&settings, || match request {
        NightRequest::SetGoal { rolls: Some(rolls) } => {
            format!("{scope} ends with the hand of roll number {rolls}")
        }
        NightRequest::SetGoal { rolls: None } => format!("{scope} has no goal"),
        NightRequest::SetRebuys { limit: Some(limit) } => {
            format!("{scope} allows each player one buy-in and {}", counted(limit, "re-buy"))
        }
        NightRequest::SetRebuys { limit: None } => format!("{scope} has no limit on re-buys"),
        NightRequest::SetBots { count } => format!("{scope} has {}", counted(count, "bot")),
        _ if game.is_in_lobby() => format!(
            "night {} waits in the lobby at table {}\n{}\nWhen everybody is in, run: bitcraps \
             game start",
            game.night,
            game.table,
            terms(&game)
        ),
        _ => format!("night {} has begun at table {}", game.night, game.table),
    })
}

/// Asks for a break or ends it, and waits until the table shows that.
pub(crate) async fn take_break(session: &Session, arguments: Break) -> anyhow::Result<()> {
    let client = &session.client;
    let game = find::joined(client, arguments.game.host.as_deref()).await?;
    ensure!(game.round.is_some(), refusal(CauseCode::TABLE_CLOSED, "the table has closed"));
    let is_seated = client.seat(game.table, None).await?.seated;
    if !is_seated {
        let message = format!("only seated players can do this: run `bitcraps sit {}`", game.table);
        bail!(refusal(CauseCode::NOT_SEATED, message));
    }
    ensure!(!game.is_in_lobby(), refusal(CauseCode::PAUSED, format!("the table is {LOBBY}")));
    let wants_pause = !arguments.end;
    match (game.paused, wants_pause) {
        (true, true) => bail!(refusal(CauseCode::PAUSED, "the table is already paused")),
        (false, false) => bail!(refusal(CauseCode::NO_BREAK, "there is no break")),
        (false, true) if are_breaks_off(&game) => bail!(refusal(CauseCode::BREAKS_OFF, NO_BREAKS)),
        (true, false) | (false, true) => {}
    }
    client
        .chat(&ChatRequest::at(game.table, if wants_pause { BREAK } else { BACK }.into()))
        .await?;
    let deadline = Instant::now() + ANSWER_TIMEOUT;
    loop {
        let table = client.hosted_table(game.table).await?;
        if table.hosting.as_ref().is_some_and(|hosting| hosting.paused == wants_pause) {
            return session.output.answer(&table, || match wants_pause {
                true => "the table takes a break of up to 15 minutes; to end it, run: bitcraps \
                         break --end"
                    .into(),
                false => "play continues".into(),
            });
        }
        // A player who has just sat down learns it only from the host's reply.
        if wants_pause && are_breaks_off(&client.game(&game.host.peer).await?) {
            bail!(refusal(CauseCode::BREAKS_OFF, NO_BREAKS));
        }
        match (Instant::now() >= deadline, wants_pause) {
            (true, true) => {
                let message = format!("the table has not paused. {BREAK_RULES}");
                bail!(refusal(CauseCode::BREAK_REFUSED, message))
            }
            (true, false) => {
                bail!(refusal(
                    CauseCode::PAUSED,
                    "the table is still paused: only the host can end its own pause"
                ))
            }
            (false, _) => sleep(POLL_INTERVAL).await,
        }
    }
}

/// Describes how the night is won, its re-buys and its equal chips, in one line.
pub(crate) fn terms(game: &GameView) -> String {
    let plan = game.plan.clone().unwrap_or_default();
    let goal =
        plan.goal.map(|it| format!(" after {} and the last hand", counted(it.rolls, "roll")));
    let winner = format!("The best net result{} wins", goal.unwrap_or_default());
    let rebuys = plan.rebuys.map(|it| format!("{} each", counted(it.limit, "re-buy")));
    let chips = plan.equal_chips.map(|it| format!("everybody is topped up to {}", grouped(it)));
    [Some(winner), rebuys, chips].into_iter().flatten().collect::<Vec<_>>().join("; ") + "."
}

/// Whether the night has terms that players should know before they bet.
pub(crate) fn is_contest(game: &GameView) -> bool {
    game.plan.as_ref().is_some_and(|plan| {
        plan.lobby || plan.goal.is_some() || plan.rebuys.is_some() || plan.equal_chips.is_some()
    })
}

/// Says who has come to the lobby.
pub(super) fn attendance(game: &GameView) -> String {
    let names = arrivals(game);
    format!("{} so far", if names.is_empty() { "nobody".into() } else { names.join(", ") })
}

fn arrivals(game: &GameView) -> Vec<&str> {
    let has_come = |key: &String| game.plan.as_ref().is_some_and(|it| it.arrivals.contains(key));
    let rows = game.overall.players.iter().filter(|row| has_come(&row.player.peer));
    rows.map(|row| row.player.called.as_str()).collect()
}

/// Describes the lobby or any break, the goal and the limit, as parts of one line.
pub(crate) fn summary(game: &GameView) -> String {
    let Some(plan) = &game.plan else { return String::new() };
    let goal = plan.goal.zip(game.round).map(|(goal, round)| match goal.left(round) {
        0 => "the last hand is being played".to_owned(),
        left => format!("{left} of {} left", counted(goal.rolls, "roll")),
    });
    let rebuys = plan.rebuys.map(|it| format!("{} each", counted(it.limit, "re-buy")));
    let breaks = plan.breaks_off.then(|| "no breaks".into());
    let lobby = game.is_in_lobby().then(|| LOBBY.into());
    let chips = plan.equal_chips.map(|chips| format!("equal chips of {}", grouped(chips)));
    let parts = [lobby, hold(game).map(|hold| describe(game, hold)), goal, rebuys, chips, breaks];
    parts.into_iter().flatten().collect::<Vec<_>>().join("; ")
}

/// Returns the break or rest, if the table is paused for one.
pub(crate) fn hold(game: &GameView) -> Option<&Hold> {
    game.plan.as_ref()?.hold.as_ref().filter(|_| game.paused)
}

/// Whether the host's program would ignore a request for a break.
pub(crate) fn are_breaks_off(game: &GameView) -> bool {
    game.plan.as_ref().is_some_and(|plan| plan.breaks_off)
}

/// Whether the host's program would decline a re-buy for `player`.
pub(crate) fn is_out_of_rebuys(game: &GameView, player: &str) -> bool {
    let row = game.tonight.players.iter().find(|row| row.player.peer == player);
    let bought_in = row.map_or(0, |row| row.bought_in);
    game.plan.as_ref().is_some_and(|plan| !plan.allows_rebuy(player, bought_in, game.buy_in))
}

/// Describes, for the host's console, what the host's program has done between two views.
pub(crate) fn news(before: &GameView, now: &GameView) -> Vec<String> {
    let is_reached = |plan: &NightPlan| {
        plan.goal.zip(now.round).is_some_and(|(goal, round)| goal.left(round) <= 1)
    };
    let mut lines = Vec::new();
    if now.is_in_lobby() && (!before.is_in_lobby() || arrivals(now).len() > arrivals(before).len())
    {
        lines.push(format!("in the lobby: {}. {HOW_TO_START}", attendance(now)));
    } else if before.is_in_lobby() && !now.paused && now.round.is_some() {
        lines.push("everybody is in: bets are open".into());
    }
    match (hold(before), hold(now)) {
        (None, Some(hold)) => {
            lines.push(format!("{}; to play on, type: resume", describe(now, hold)))
        }
        (Some(_), None) if !now.paused && now.round.is_some() => lines.push("play goes on".into()),
        _ => {}
    }
    if now.last_hand && !before.last_hand && now.plan.as_ref().is_some_and(is_reached) {
        lines.push("the rolls are running out: this is the last hand".into());
    }
    lines
}

pub(crate) fn describe(game: &GameView, hold: &Hold) -> String {
    let mut players = game.overall.players.iter().map(|row| &row.player);
    match (hold.kind, players.find(|player| Some(&player.peer) == hold.by.as_ref())) {
        (HoldKind::Break, Some(player)) => format!("{} has called a break", player.called),
        (HoldKind::Break, None) => "a player has called a break".into(),
        (HoldKind::Rest, _) => "play rests: everybody with bets is away".into(),
    }
}
