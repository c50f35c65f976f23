//! A game at its member limit: the advice that every command gives.

use bitcraps_api::{Cause, GameView, RankView};
use bitcraps_protocol::chain::game::{GameRejection, MEMBERS};
use bitcraps_tokio::api_client::ClientError;

use super::find;
use crate::cli::output::{aside, quantity};
use crate::cli::session::Session;

const NEXT_STEP: &str = "to make room, run: bitcraps game forget --absent";
pub(crate) const NEXT_STEP_BY_NAME: &str = "to make room, run: bitcraps game forget PLAYER";

const EFFECTS: &str = "Forgotten members keep their chips, but leave the standings. If they come \
                       back, they join as new players, and the link pays them another buy-in.";

/// Describes a game that is full or nearly full.
pub(crate) fn state(game: &GameView) -> Option<String> {
    game.is_short_of_room().then(|| match game.room() {
        0 => format!("the game is full, at its limit of {MEMBERS} members"),
        room => format!("the game has room for only {room} more, of at most {MEMBERS} members"),
    })
}

/// Like [`state`], with the host's next step.
pub(crate) fn advice(game: &GameView) -> Option<String> {
    Some(format!("{}; {}", state(game)?, next_step(game)))
}

/// Returns the advice if the game has become full since `before`.
pub(crate) fn news(before: Option<&GameView>, now: &GameView) -> Option<String> {
    before.filter(|before| now.is_full && !before.is_full).and_then(|_| advice(now))
}

/// Offers to forget the members who have been away longest, if the game is short of room.
pub(crate) fn offer(game: &GameView) {
    let Some(advice) = advice(game) else { return };
    let members = longest_absent(game, GameView::MIN_ROOM);
    aside(&format!("warning: {advice}"));
    if !members.is_empty() {
        aside(&proposal(&members));
    }
}

/// Adds the next step to a refusal for lack of room.
pub(crate) async fn explain(session: &Session, mut error: anyhow::Error) -> anyhow::Error {
    if let Some(ClientError::Refused(failure)) = error.downcast_mut()
        && failure.cause == Cause::from(&GameRejection::TooManyMembers)
        && let Ok(game) = find::hosted(&session.client).await
    {
        failure.message = format!("{}; {}", failure.message, next_step(&game));
    }
    error
}

fn next_step(game: &GameView) -> &'static str {
    if game.absent().is_empty() { NEXT_STEP_BY_NAME } else { NEXT_STEP }
}

pub(crate) fn longest_absent(game: &GameView, count: usize) -> Vec<&RankView> {
    game.absent().into_iter().take(count).collect()
}

pub(crate) fn proposal(members: &[&RankView]) -> String {
    let row = |member: &&RankView| {
        let night = member.last_night.unwrap_or_default();
        let chips = quantity(member.chips, "chip");
        format!("  {}: last played on night {night}, has {chips}\n", member.player.called)
    };
    format!(
        "Away longest:\n{}{EFFECTS}\nTo forget them, run: bitcraps game forget --absent {} --yes",
        members.iter().map(row).collect::<String>(),
        members.len()
    )
}
