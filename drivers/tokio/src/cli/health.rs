//! `health`: reports the node's health through the exit code.

use bitcraps_host::api::HealthView;

use super::args::Probe;
use super::session::Session;

/// Prints the checks, and fails if any of them failed.
pub(crate) async fn run(session: &Session, probe: Probe) -> anyhow::Result<()> {
    let name = probe.name();
    let health = session.client.health(name).await?;
    session.output.answer(&health, || words(&health))?;
    if health.ok { Ok(()) } else { Err(anyhow::anyhow!("health check `{name}` failed")) }
}

fn words(health: &HealthView) -> String {
    let line = |check: &bitcraps_host::api::CheckView| {
        let next = check.next.as_ref().map_or(String::new(), |next| format!("\n  {next}"));
        format!("{}: {}{next}\n", check.name, check.state)
    };
    health.checks.iter().map(line).collect()
}
