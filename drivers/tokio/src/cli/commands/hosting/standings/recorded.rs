//! The results that the chain does not show: those in the host's file `nights`, and the signed
//! records, which every node keeps.

use bitcraps_api::GameView;
use bitcraps_host::api::night_records::{self, StoredNight};
use bitcraps_protocol::night::{Audit, NightView, Report, Tournament};
use bitcraps_store::data_dir::DataDir;

use crate::cli::game::standings::stored;
use crate::cli::night;
use crate::cli::output::aside;

/// Adds the recorded results to the games that have no plan yet.
pub(super) fn complete(data_dir: &DataDir, games: &mut [GameView]) -> anyhow::Result<()> {
    // `host` reports a damaged file.
    let director = night::stored::load(data_dir).unwrap_or_default();
    let records = night_records::load(data_dir).unwrap_or_else(|error| {
        aside(&format!("warning: {error}"));
        Vec::new()
    });
    for game in games.iter_mut().filter(|game| game.plan.is_none()) {
        let own = director.results().rfind(|results| results.started_ms == game.started_ms);
        let signed = records.iter().find(|night| is_record_of(night, game));
        if own.is_none() && signed.is_none() {
            continue;
        }
        let mut report = signed.and_then(report);
        let mut view =
            signed.map_or_else(NightView::default, |night| night.dossier.view(report.as_ref()));
        view.season_bettors.extend(director.season_bettors());
        if let Some(own) = own {
            let scores = own.tournament.as_ref();
            report.take_if(|report| {
                report.check.alarms.is_empty()
                    && scores.is_some_and(|own| is_ahead(own, &report.tournament))
            });
            let checked = report.as_ref().map(|report| report.tournament.clone());
            view.results.clone_from(own);
            view.set_tournament(checked.or_else(|| scores.cloned()));
        }
        game.apply(view);
        if let Some(Report { check, awards, .. }) = report {
            (game.score_check, game.awards) = (Some(check), awards);
        }
    }
    stored::describe_forgotten(data_dir, games)
}

pub(super) fn is_record_of(night: &StoredNight, game: &GameView) -> bool {
    let record = night.dossier.latest();
    let is_night = record.night.started.as_millis() == game.started_ms;
    is_night && (record.night.host, record.table.0) == (game.host.key(), game.table)
}

/// Returns the node's audit or, without one, the scores that the host has signed.
fn report(night: &StoredNight) -> Option<Report> {
    night.report.clone().or_else(|| Audit::new(night.dossier.clone(), None).report())
}

/// Whether the host's node has stopped before its audit had caught up with its `own` scores.
fn is_ahead(own: &Tournament, audited: &Tournament) -> bool {
    (own.next_roll, own.has_ended) > (audited.next_roll, audited.has_ended)
}
