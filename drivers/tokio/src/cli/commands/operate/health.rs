//! `health`: reports the node's health through the exit code.

use bitcraps_api::ReasonView;
use bitcraps_host::api::{CheckView, HealthView};
use serde::Serialize;

use crate::cli::args::Probe;
use crate::cli::exit::No;
use crate::cli::session::Session;

#[derive(Serialize)]
struct View {
    #[serde(flatten)]
    health: HealthView,
    /// The failing parts that do not affect readiness, such as backups and plugins.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    failing: Vec<ReasonView>,
}

/// Prints the checks, and fails if any of them failed.
pub(crate) async fn run(session: &Session, probe: Probe) -> anyhow::Result<()> {
    let name = probe.name();
    let health = session.client.health(name).await?;
    let mut failing = Vec::new();
    if matches!(probe, Probe::Ready)
        && let Ok(condition) = session.client.condition().await
    {
        failing.extend(condition.life.into_iter().flat_map(|life| life.reasons));
        failing.retain(|reason| health.checks.iter().all(|check| check.name != reason.part));
    }
    let view = View { health, failing };
    session.output.answer(&view, || words(&view))?;
    if view.health.ok { Ok(()) } else { Err(No(format!("health check `{name}` failed")).into()) }
}

fn words(view: &View) -> String {
    let check = |check: &CheckView| {
        let next = check.next.as_ref().map_or(String::new(), |next| format!("\n  {next}"));
        format!("{}: {}{next}\n", check.name, check.state)
    };
    let part = |ReasonView { part, reason, next, .. }: &ReasonView| {
        format!("{part}: failing, which does not affect readiness: {reason}\n  {next}\n")
    };
    view.health.checks.iter().map(check).chain(view.failing.iter().map(part)).collect()
}
