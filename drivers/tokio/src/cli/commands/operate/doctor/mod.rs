//! `doctor`: diagnoses a running or stopped node and its machine, and suggests fixes.

mod address;
mod bluetooth;
mod forecast;
mod gateways;
mod machine;
mod running;
mod stall;
mod start;
mod stopped;

use bitcraps_api::{ConditionView, StatusView};
use bitcraps_host::api::{CheckView, HealthView};
use bitcraps_host::config::{Choice, LoadedSettings, Overrides, Problems, Settings};
use bitcraps_host::launch::preflight::Purpose;
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::role::Role;
use bitcraps_tokio::api_client::{Client, ClientError};

use crate::cli::environment::variables;
use crate::cli::exit::No;
use crate::cli::game::page;
use crate::cli::night::backups;
use crate::cli::output::{Output, abstention};
use crate::cli::restore::advice;
use crate::cli::suspended::Suspended;

/// The results of all checks, and the settings they ran with.
pub(super) struct Diagnosis {
    pub(super) health: HealthView,
    pub(super) settings: Vec<Choice>,
    pub(super) config: Settings,
    /// The node's status, if it responds.
    pub(super) condition: Option<ConditionView>,
}

pub(crate) async fn run(flags: Overrides, output: Output) -> anyhow::Result<()> {
    let Diagnosis { health, .. } = diagnose(flags).await;
    output.answer(&health, || words(&health))?;
    match health.checks.iter().filter(|check| !check.ok).count() {
        0 => Ok(()),
        1 => Err(No("1 check failed".into()).into()),
        failed => Err(No(format!("{failed} checks failed")).into()),
    }
}

pub(super) async fn diagnose(flags: Overrides) -> Diagnosis {
    let (loaded, settings) = Settings::explain(flags, variables());
    let mut checks = Vec::new();
    let has_valid_settings = loaded.is_ok();
    let mut config = match loaded {
        Ok(LoadedSettings { settings: config, ignored, .. }) => {
            let state = if ignored.is_empty() { "valid".into() } else { ignored.join("; ") };
            checks.push(CheckView::passed("settings", &state));
            config
        }
        Err(Problems { problems }) => {
            let next = "fix them; `bitcraps config show` lists the source of each";
            checks.push(CheckView::failed("settings", problems.join("; "), None, next));
            // Run the remaining checks with the defaults and only the data directory set.
            let data_dir = settings.iter().find(|it| it.name == "data_dir");
            let mut config =
                Settings::embedded(data_dir.map(|it| it.value.clone()).unwrap_or_default());
            config.light.value = Role::of(&DataDir::new(&config.data_dir.value)) == Role::Light;
            config
        }
    };
    let data_dir = DataDir::new(&config.data_dir.value);
    config.choose_port(&data_dir);
    let client = Client::new(data_dir.directory()).accepting_stale();
    let suspended = Suspended::find(data_dir.directory());
    let condition = match &suspended {
        Some(found) => Err(ClientError::Broken(found.problem())),
        None => client.condition().await,
    };
    let (role, purpose) = match &condition {
        Ok(condition) => (running_role(&condition.status), Purpose::Restart),
        // It holds its own lock and ports.
        Err(_) if suspended.is_some() => (stopped_role(&config, &data_dir), Purpose::Restart),
        Err(_) => (stopped_role(&config, &data_dir), Purpose::DryRun),
    };
    let mut start = start::check(&config, role, purpose);
    if !has_valid_settings {
        start.obstacles.insert(0, "settings".into());
    }
    if role == Role::Relay {
        checks.push(CheckView::passed("network", "a relay needs no genesis"));
    }
    checks.append(&mut start.checks);
    checks.extend(machine::checks(&config, &data_dir, role, condition.as_ref().ok()));
    if let Some(reminder) = backups::diagnose(&config, condition.is_ok().then_some(&client)).await {
        checks.push(CheckView::passed("second disk", &format!("warning: {reminder}")));
    }
    checks.push(address::addresses(&config));
    match &condition {
        Ok(condition) => {
            let mut more = running::checks(&client, condition).await;
            // The node may report a problem that was also found above.
            more.retain(|new| new.ok || checks.iter().all(|old| old.state != new.state));
            checks.extend(more.into_iter().map(|check| CheckView {
                state: abstention::abstention(&check.state, condition),
                ..check
            }));
            stall::amend(condition, &mut checks);
            checks.extend(advice::warning_checks(&advice::guide(&data_dir).reminders()));
        }
        Err(error) => {
            let more = stopped::checks(&config, role, &start, error, &mut checks).await;
            checks.extend(more);
            advice::amend_checks(&config, &mut checks);
        }
    }
    let condition = condition.ok();
    checks.extend(gateways::checks(condition.as_ref(), &config, &data_dir).await);
    bluetooth::amend(condition.as_ref(), &config, &mut checks).await;
    if condition.is_some()
        && let Some(copies) = page::try_key_copies(&client).await
    {
        let finding = match copies.problem {
            Some(problem) => Err((problem, page::REPAIR)),
            None => Ok(format!("{} stored for web players", copies.players.len())),
        };
        checks.push(check("key copies", finding));
    }
    let health = HealthView { ok: checks.iter().all(|check| check.ok), checks };
    Diagnosis { health, settings, config, condition }
}

fn running_role(status: &StatusView) -> Role {
    match (&status.relay, status.light) {
        (Some(_), _) => Role::Relay,
        (None, true) => Role::Light,
        (None, false) => Role::Full,
    }
}

fn stopped_role(config: &Settings, data_dir: &DataDir) -> Role {
    match (Role::of(data_dir), config.light.value) {
        (Role::Relay, _) => Role::Relay,
        (Role::Full | Role::Light, true) => Role::Light,
        (Role::Full | Role::Light, false) => Role::Full,
    }
}

fn words(health: &HealthView) -> String {
    let line = |CheckView { name, state, next, .. }: &CheckView| {
        let text = match (next, state.strip_prefix("warning: ")) {
            (Some(next), _) => format!("FAIL   {name}: {state}\n{next}"),
            (None, Some(warning)) => format!("warn   {name}: {warning}"),
            (None, None) => format!("ok     {name}: {state}"),
        };
        text.replace('\n', "\n       ")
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
