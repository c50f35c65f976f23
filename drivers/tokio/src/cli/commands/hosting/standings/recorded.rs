//! The results that the chain does not show: those in the host's file `nights`, and the signed
//! records of tournaments, which every node keeps.

use bitcraps_host::api::GameView;
use bitcraps_host::api::night::{NightResults, Tournament};
use bitcraps_host::api::night_records::{self, StoredNight};
use bitcraps_protocol::night::{Audit, Report};
use bitcraps_tokio::data_dir::DataDir;

use crate::cli::night;
use crate::cli::output::aside;

/// Adds the recorded results to games that were read from the journal.
pub(super) fn complete(data_dir: &DataDir, games: &mut [GameView]) {
    // `host` reports a damaged file.
    let director = night::stored::load(data_dir).unwrap_or_default();
    let records = night_records::load(data_dir).unwrap_or_else(|error| {
        aside(&format!("warning: {error}"));
        Vec::new()
    });
    for game in games {
        for row in &mut game.overall.players {
            row.has_bet |= director.season_bettors().contains(&row.player.peer);
        }
        let mut own = None;
        let started_ms = game.started_ms;
        for results in director.results().filter(|results| results.started_ms == started_ms) {
            game.apply(results);
            own = results.tournament.as_ref();
        }
        let report = records.iter().find(|night| is_record_of(night, game)).and_then(report);
        if let Some(Report { tournament, check, awards, .. }) = report
            && !(check.alarms.is_empty() && own.is_some_and(|own| is_ahead(own, &tournament)))
        {
            let tournament = Some(tournament);
            game.apply(&NightResults { started_ms, tournament, ..NightResults::default() });
            (game.score_check, game.awards) = (Some(check), awards);
        }
        game.rank_players();
    }
}

/// Returns the numbers of the nights of which this computer has no record.
pub(super) fn missing(data_dir: &DataDir, games: &[GameView]) -> Vec<u32> {
    let director = night::stored::load(data_dir).unwrap_or_default();
    let is_recorded = |game: &GameView| {
        game.score_check.is_some()
            || director.results().any(|results| results.started_ms == game.started_ms)
    };
    games.iter().filter(|game| !is_recorded(game)).map(|game| game.night).collect()
}

/// Returns the numbers of the closed nights whose record lacks the end of their tournament.
pub(super) fn unfinished(data_dir: &DataDir, games: &[GameView]) -> Vec<u32> {
    let records = night_records::load(data_dir).unwrap_or_default();
    let is_unfinished = |game: &&GameView| {
        let record = records.iter().find(|night| is_record_of(night, game));
        // The file can lag behind the verdict of a running node.
        game.round.is_none()
            && game.score_check.as_ref().is_some_and(|check| !check.is_final)
            && record.is_some_and(|night| !night.dossier.latest().is_final())
    };
    games.iter().filter(is_unfinished).map(|game| game.night).collect()
}

pub(super) fn is_record_of(night: &StoredNight, game: &GameView) -> bool {
    let id = night.dossier.night();
    id.started.as_millis() == game.started_ms && id.host.to_string() == game.host.peer
}

/// Returns the node's audit or, without one, the scores that the host has signed.
fn report(night: &StoredNight) -> Option<Report> {
    night.report.clone().or_else(|| Audit::new(night.dossier.clone(), None).report(None))
}

/// Whether the host's node has stopped before its audit had caught up with its `own` scores.
fn is_ahead(own: &Tournament, audited: &Tournament) -> bool {
    (own.next_roll, own.has_ended) > (audited.next_roll, audited.has_ended)
}
