//! The subcommands of `game` that ask the running `host` to change a night's plan, or to begin one.

use bitcraps_api::CauseCode;
use bitcraps_host::api::{NightRequest, NightSettings};
use bitcraps_protocol::night::counted;
use bitcraps_tokio::api_client::{Client, ClientError};

use crate::cli::game::condition::Condition;
use crate::cli::game::find;
use crate::cli::output::aside;
use crate::cli::session::Session;

/// The number of requests for a rematch. The node gives each 20 seconds.
const REMATCH_ATTEMPTS: u32 = 6;

/// Sends a request to the running `host`.
pub(super) async fn change(session: &Session, request: NightRequest) -> anyhow::Result<()> {
    let settings = if matches!(request, NightRequest::Rematch { .. }) {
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
        NightRequest::SetTournament { come_outs: Some(come_outs) } => format!(
            "{scope} is a tournament: three rounds of {}\n{}",
            counted(come_outs, "come-out"),
            Condition::of(&game).terms.join("\n")
        ),
        NightRequest::SetTournament { come_outs: None } => format!("{scope} is not a tournament"),
        NightRequest::Start {}
            if game.plan.as_ref().is_some_and(|plan| plan.colours.is_empty()) =>
        {
            format!(
                "night {} has begun at table {}, but nobody has come yet",
                game.night, game.table
            )
        }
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

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::future::ready;

    use bitcraps_api::{Code, RequestError};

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
