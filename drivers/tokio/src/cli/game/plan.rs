//! The commands for a night's goal, tournament, limit, bots and breaks, and the news of them.

use std::time::Duration;

use anyhow::{bail, ensure};
use bitcraps_host::api::night::{BACK, BREAK, Hold, HoldKind, NightPlan, counted};
use bitcraps_host::api::{CauseCode, ChatRequest, GameView, NightRequest, NightSettings};
use bitcraps_tokio::api_client::{Client, ClientError};
use tokio::time::{Instant, sleep};

use super::condition::{Condition, describe_hold};
use super::{find, scores, tournament};
use crate::cli::args::game::Break;
use crate::cli::exit::refusal;
use crate::cli::output::aside;
use crate::cli::session::Session;

/// How long a player waits for the host's program to pause or resume.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(15);
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The number of requests for a rematch. The node gives each 20 seconds.
const REMATCH_ATTEMPTS: u32 = 6;
const BREAK_RULES: &str = "There is one break per roll, and each player gets one in 30 minutes. \
                           The host must be running `bitcraps host`, 0.5 or later";
pub(crate) const NO_BREAKS: &str =
    "the host has turned breaks off; ask the host to pause the table";
pub(crate) const TOURNAMENT_REST: &str = "play rests: over half of the players are offline. It \
                                          goes on when they return, or when the host resumes";
pub(crate) const LOBBY: &str = "waiting in the lobby until the host says that everybody is in";
pub(crate) const HOW_TO_START: &str = "When everybody is in, type: start";

/// Sends a request to the running `host`.
pub(crate) async fn change(session: &Session, request: NightRequest) -> anyhow::Result<()> {
    let settings = if matches!(request, NightRequest::PlayAgain {} | NightRequest::Rematch { .. }) {
        rematch(&session.client, request).await?
    } else {
        session.client.change_night(request).await?
    };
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
        NightRequest::SetTournament { come_outs: Some(count) } => {
            format!("{scope} is a tournament: three rounds of {}", counted(count, "come-out"))
        }
        NightRequest::SetFairTournament { come_outs } => format!(
            "{scope} is a tournament with the fair terms: three rounds of {}\n{}",
            counted(come_outs, "come-out"),
            Condition::of(&game).terms.join("\n")
        ),
        NightRequest::SetTournament { come_outs: None } => format!("{scope} is not a tournament"),
        _ if game.is_in_lobby() => format!(
            "night {} waits in the lobby at table {}\n{}\nWhen everybody is in, run: bitcraps \
             game start",
            game.night,
            game.table,
            Condition::of(&game).terms.join("\n")
        ),
        _ => format!("night {} has begun at table {}", game.night, game.table),
    })
}

/// Begins the next night. That takes several blocks, for which one request may be too short.
async fn rematch(client: &Client, request: NightRequest) -> Result<NightSettings, ClientError> {
    let night = async || find::hosted(client).await.ok().map(|game| game.night);
    // The request reports what is wrong.
    let Some(last) = night().await else { return client.change_night(request).await };
    let has_begun = || async { night().await > Some(last) };
    match repeat_rematch(|| client.change_night(request), has_begun).await? {
        Some(settings) => Ok(settings),
        None => client.change_night(NightRequest::Show {}).await,
    }
}

/// Repeats `send` while it times out. Returns `None` if a request that timed out has taken effect.
///
/// The host drops such a request unless it has started on it, and refuses the next one if it has
/// succeeded, because the new table is open.
async fn repeat_rematch<T, Sent, Begun>(
    mut send: impl FnMut() -> Sent,
    mut has_begun: impl FnMut() -> Begun,
) -> Result<Option<T>, ClientError>
where
    Sent: Future<Output = Result<T, ClientError>>,
    Begun: Future<Output = bool>,
{
    let mut attempt = 1;
    loop {
        let error = match send().await {
            Ok(response) => return Ok(Some(response)),
            Err(error) => error,
        };
        let has_timed_out =
            matches!(&error, ClientError::Refused(error) if error.cause.is(CauseCode::NOT_FINAL));
        if (has_timed_out || attempt > 1) && has_begun().await {
            return Ok(None);
        }
        if !has_timed_out || attempt == REMATCH_ATTEMPTS {
            return Err(error);
        }
        if attempt == 1 {
            aside("the next night is still waiting for the network; trying for up to two minutes");
        }
        attempt += 1;
    }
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
        (true, false) if is_tournament_resting(&game) => {
            bail!(refusal(CauseCode::PAUSED, TOURNAMENT_REST))
        }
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

/// Returns the break or rest, if the table is paused for one.
pub(crate) fn hold(game: &GameView) -> Option<&Hold> {
    game.plan.as_ref()?.hold.as_ref().filter(|_| game.paused)
}

/// Whether a fair tournament rests for players who are offline. No guest can end that.
pub(crate) fn is_tournament_resting(game: &GameView) -> bool {
    game.tournament().is_some_and(|tournament| tournament.is_fair)
        && hold(game).is_some_and(|hold| hold.kind == HoldKind::Rest)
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

/// Explains why a player [`is_out_of_rebuys`].
pub(crate) fn no_rebuys(game: &GameView) -> &'static str {
    match game.tournament() {
        Some(_) => {
            "a tournament has no re-buys; if you run out, you get the stake at each come-out"
        }
        None => "you have had all re-buys that the host allows tonight",
    }
}

/// Describes, for the host's console, what the host's program has done between two views.
pub(crate) fn news(before: &GameView, now: &GameView) -> Vec<String> {
    let is_reached = |plan: &NightPlan| {
        plan.goal.zip(now.round).is_some_and(|(goal, round)| goal.left(round) <= 1)
    };
    let mut lines = Vec::new();
    let [old, new] = [before, now].map(Condition::of);
    if before.night == now.night && before.tournament().is_some() != now.tournament().is_some() {
        lines.extend(new.terms.iter().cloned());
    }
    if now.is_in_lobby() && !before.is_in_lobby() {
        lines.push(format!("in the lobby: {} so far. {HOW_TO_START}", new.attendance()));
    } else if now.is_in_lobby() && new.players.len() > old.players.len() {
        lines.push(format!("in the lobby: {} so far", new.attendance()));
    } else if before.is_in_lobby() && !now.paused && now.round.is_some() {
        lines.push("everybody is in: bets are open".into());
    }
    lines.extend(tournament::round_news(before, now));
    let known = scores::warnings(before);
    lines.extend(scores::warnings(now).into_iter().filter(|warning| !known.contains(warning)));
    // On other nights, phones come and go without consequence.
    if now.is_in_lobby() || now.tournament().is_some() {
        lines.extend(connection_news(&old, &new, now));
    }
    // A game that is full needs other advice than a new link.
    let links = old.link.zip(new.link).filter(|_| !now.is_full);
    lines.extend(links.and_then(|(old, new)| new.news(&old)));
    match (hold(before), hold(now)) {
        (None, Some(hold)) => {
            lines.push(format!("{}; to play on, type: resume", describe_hold(now, hold)))
        }
        (Some(_), None) if !now.paused && now.round.is_some() => lines.push("play goes on".into()),
        _ => {}
    }
    if now.last_hand && !before.last_hand && now.plan.as_ref().is_some_and(is_reached) {
        lines.push("the rolls are running out: this is the last hand".into());
    }
    lines
}

fn connection_news(before: &Condition, now: &Condition, game: &GameView) -> Vec<String> {
    let changed = now.players.iter().filter(|player| {
        before.players.iter().any(|it| it.peer == player.peer && it.offline != player.offline)
            && game.muted.iter().all(|muted| muted.peer != player.peer)
    });
    let state = |is_offline| if is_offline { "offline" } else { "back" };
    changed.map(|player| format!("{} is {}", player.called, state(player.offline))).collect()
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::future::ready;

    use bitcraps_host::api::{Code, RequestError};

    use super::*;

    #[tokio::test]
    async fn rematch_is_repeated_only_while_it_times_out_and_the_night_has_not_begun() {
        const NEVER: u32 = u32::MAX;
        // After its timeouts, the host refuses because a table is open.
        for (timeouts, begins_after, expected) in [
            (0, 1, (1, false)),
            (1, 1, (1, true)),
            (2, 3, (3, true)),
            (2, NEVER, (3, false)),
            (NEVER, NEVER, (6, false)),
        ] {
            let sent = Cell::new(0);
            let send = || {
                sent.set(sent.get() + 1);
                let is_timeout = sent.get() <= timeouts;
                let cause = if is_timeout { CauseCode::NOT_FINAL } else { CauseCode::TABLE_OPEN };
                ready(Err::<(), _>(RequestError::new(Code::Failed, cause, "no").into()))
            };
            let result = repeat_rematch(send, || ready(sent.get() >= begins_after)).await;
            assert_eq!((sent.get(), result.is_ok()), expected, "{timeouts} {begins_after}");
        }
    }
}
