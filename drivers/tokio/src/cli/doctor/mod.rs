//! `doctor`: diagnoses a running or stopped node and its machine, and suggests fixes.

mod gateways;
mod machine;
mod running;
mod stopped;

use bitcraps_host::api::{CheckView, HealthView};
use bitcraps_tokio::client::Client;
use bitcraps_tokio::config::{self, Choice, Config, Flags, Loaded, Problems};
use bitcraps_tokio::data_dir::DataDir;

use super::exit::No;
use super::output::Output;
use super::variables;

/// The results of all checks, and the settings they ran with.
pub(super) struct Diagnosis {
    pub(super) health: HealthView,
    pub(super) settings: Vec<Choice>,
    pub(super) config: Config,
}

pub(crate) async fn run(flags: Flags, output: Output) -> anyhow::Result<()> {
    let Diagnosis { health, .. } = diagnose(flags).await;
    output.answer(&health, || words(&health))?;
    match health.checks.iter().filter(|check| !check.ok).count() {
        0 => Ok(()),
        1 => Err(No("1 check failed".into()).into()),
        failed => Err(No(format!("{failed} checks failed")).into()),
    }
}

pub(super) async fn diagnose(flags: Flags) -> Diagnosis {
    let (loaded, settings) = config::explain(flags, variables());
    let mut checks = Vec::new();
    let config = match loaded {
        Ok(Loaded { config, warnings }) => {
            let state = if warnings.is_empty() { "valid".into() } else { warnings.join("; ") };
            checks.push(CheckView::passed("settings", &state));
            config
        }
        Err(Problems { problems, .. }) => {
            let next = "fix them; `bitcraps config show` lists the source of each";
            checks.push(CheckView::failed("settings", problems.join("; "), None, next));
            // Run the remaining checks with the defaults and only the data directory set.
            let data_dir = settings.iter().find(|it| it.name == "data_dir");
            Config::embedded(data_dir.map(|it| it.value.clone()).unwrap_or_default())
        }
    };
    let data_dir = DataDir::new(&config.data_dir.value);
    checks.extend(machine::checks(&config, &data_dir));
    let client = Client::new(data_dir.directory());
    match client.condition().await {
        Ok(condition) => checks.extend(running::checks(&client, &condition).await),
        Err(error) => checks.extend(stopped::checks(&config, &data_dir, &error).await),
    }
    checks.extend(gateways::checks(&client, &config, &data_dir).await);
    if let Ok(copies) = client.key_copies().await {
        let finding = match copies.problem {
            Some(problem) => Err((problem, super::game::page::REPAIR)),
            None => Ok(format!("{} stored for web players", copies.players.len())),
        };
        checks.push(check("key copies", finding));
    }
    let health = HealthView { ok: checks.iter().all(|check| check.ok), checks };
    Diagnosis { health, settings, config }
}

fn words(health: &HealthView) -> String {
    let line = |check: &CheckView| match &check.next {
        None => format!("ok     {}: {}", check.name, check.state),
        Some(next) => format!("FAIL   {}: {}\n       {next}", check.name, check.state),
    };
    health.checks.iter().map(line).collect::<Vec<_>>().join("\n")
}

/// The state if a check passed; otherwise the problem and a suggested fix.
type Finding = Result<String, (String, &'static str)>;

fn check(name: &str, finding: Finding) -> CheckView {
    match finding {
        Ok(state) => CheckView::passed(name, &state),
        Err((state, next)) => CheckView::failed(name, state, None, next),
    }
}
