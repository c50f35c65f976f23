//! `break`: asks the host's program for a break, or ends it.

use std::time::Duration;

use anyhow::{bail, ensure};
use bitcraps_api::{CauseCode, ChatRequest};
use bitcraps_protocol::night::{BACK, BREAK};
use tokio::time::{Instant, sleep};

use crate::cli::args::game::Break;
use crate::cli::exit::refusal;
use crate::cli::game::find;
use crate::cli::game::plan::{NO_BREAKS, TOURNAMENT_REST, are_breaks_off, is_tournament_resting};
use crate::cli::output::hosting::LOBBY;
use crate::cli::session::Session;

/// How long a player waits for the host's program to pause or resume.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(15);
const POLL_INTERVAL: Duration = Duration::from_millis(250);
const BREAK_RULES: &str = "There is one break per roll, and each player gets one in 30 minutes. \
                           The host must be running `bitcraps host`, 0.5 or later";

/// Asks for a break or ends it, and waits until the table shows that.
pub(crate) async fn run(session: &Session, arguments: Break) -> anyhow::Result<()> {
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
        let table = client.table(game.table).await?;
        if table.hosting.as_ref().is_some_and(|hosting| hosting.paused == wants_pause) {
            return session.output.answer(&table, || match wants_pause {
                true => "the table takes a break of up to 15 minutes; to end it, run: bitcraps \
                         break --end"
                    .into(),
                false => "play continues".into(),
            });
        }
        // The host's record may have arrived only now.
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
