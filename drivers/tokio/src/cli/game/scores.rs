//! This node's verdict on a tournament's scores, as text. The verdict and its sentences come from
//! the core.

use bitcraps_api::GameView;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::night::Check;

const PLACE: &str = "on this computer";
const UNRECORDED: &str = "The scores are the host's word: this computer has not checked them.";
pub(crate) const CLAIMS_HEADING: &str = "These points rest on the host's word:";

/// Returns the warnings, the summary and the claims, one line each.
pub(crate) fn lines(game: &GameView) -> Vec<String> {
    let mut lines = warnings(game);
    lines.extend(summary(game));
    let claims = claims(game);
    if !claims.is_empty() {
        lines.push(CLAIMS_HEADING.into());
        lines.extend(claims.iter().map(|claim| format!("- {claim}")));
    }
    lines
}

/// Returns a line for each point in which the host is wrong.
pub(crate) fn warnings(game: &GameView) -> Vec<String> {
    alarms(game).iter().map(|alarm| format!("WARNING: {alarm}")).collect()
}

/// Describes each point in which the host is wrong.
pub(crate) fn alarms(game: &GameView) -> Vec<String> {
    let alarms = game.score_check.iter().flat_map(|check| &check.alarms);
    alarms.map(|alarm| alarm.describe(&|key| name(game, key))).collect()
}

/// Says whether the scores were checked, unless there is nothing to check yet.
pub(crate) fn summary(game: &GameView) -> Option<String> {
    match &game.score_check {
        Some(check) if has_scores(game) || !check.alarms.is_empty() => Some(check.summary(PLACE)),
        None if has_scores(game) => Some(UNRECORDED.into()),
        Some(_) | None => None,
    }
}

/// Returns the [`summary`] in a few words.
pub(crate) fn mark(game: &GameView) -> Option<&'static str> {
    has_scores(game).then_some(match &game.score_check {
        Some(Check { is_computed: true, .. }) => "Scores checked.",
        Some(_) => "Checking the scores.",
        None => "Scores: the host's word.",
    })
}

/// Describes what rests on the host's word, once the night is over.
pub(crate) fn claims(game: &GameView) -> Vec<String> {
    let Some(check) = &game.score_check else { return Vec::new() };
    // An earlier night's view may be from before its table closed.
    if game.round.is_some() && !check.is_final {
        return Vec::new();
    }
    check.unproved(&|key| name(game, key))
}

/// Whether the table has closed, and this node has yet to check the host's final record.
pub(crate) fn is_pending(game: &GameView) -> bool {
    game.round.is_none() && game.score_check.as_ref().is_some_and(|check| !check.is_final)
}

/// Formats a player's throws in a roll-off: `roll-off 7, 9`.
pub(crate) fn roll_off(totals: &[u8]) -> Option<String> {
    let totals = Vec::from_iter(totals.iter().map(u8::to_string));
    (!totals.is_empty()).then(|| format!("roll-off {}", totals.join(", ")))
}

/// Says why a player with a score has no place.
pub(crate) const fn reason_for_no_place(is_banned: bool) -> &'static str {
    if is_banned { "banned" } else { "skipped too many" }
}

fn has_scores(game: &GameView) -> bool {
    game.tonight.players.iter().any(|row| row.score.is_some())
}

pub(super) fn name(game: &GameView, key: &PeerId) -> String {
    let mut rows = game.overall.players.iter().chain(&game.tonight.players);
    rows.find(|row| row.player.key() == *key)
        .map_or_else(|| key.short(), |row| row.player.called.clone())
}
