//! Connects commands to the store's [`Guide`], which chooses every next step.

use std::fmt::Display;
use std::io::ErrorKind;
use std::path::Path;

use bitcraps_api::{CauseCode, Code, RequestError};
use bitcraps_host::api::CheckView;
use bitcraps_host::config::{Settings, Source};
use bitcraps_host::launch::LaunchError;
use bitcraps_host::runtime::StartError;
use bitcraps_protocol::identity::Keypair;
use bitcraps_store::Identity;
use bitcraps_store::backup::Target;
use bitcraps_store::data_dir::{DataDir, DataDirError};
use bitcraps_store::identity::IdentityError;
use bitcraps_store::journal::REPAIR_ADVICE;
use bitcraps_store::lock::{Lock, LockError};
use bitcraps_store::rescue::{
    Diagnosis, Guide, Key, Move, Notice, Privacy, Problem, Refusal, Start, is_game,
};
use bitcraps_store::role::Role;
use bitcraps_tokio::api_client::ClientError;
use bitcraps_tokio_node::backup::{target, unix_seconds};
use bitcraps_tokio_node::runtime::RunError;

use super::backup_wait;
use crate::cli::exit::{Unsafe, Usage, cause, sentence};
use crate::cli::output::aside;
use crate::cli::suspended::Suspended;
use crate::cli::{keys, shell};

/// Returns a guide that knows no settings.
pub(crate) fn guide(data_dir: &DataDir) -> Guide<'_> {
    let shell = shell::notation();
    Guide {
        data_dir,
        backup: None,
        backup_flag: None,
        peers_flag: None,
        typed_host: None,
        has_peers: false,
        is_isolated: false,
        replays: true,
        now: unix_seconds(),
        shell,
    }
}

/// Passes the guide for `config` to `ask`, and gives a refusal its exit code.
pub(crate) fn consult<T, E: Into<Refusal>>(
    config: &Settings,
    ask: impl FnOnce(&Guide<'_>) -> Result<T, E>,
) -> anyhow::Result<T> {
    let data_dir = DataDir::new(&config.data_dir.value);
    // The guide reads a remembered directory itself, but cannot open a bucket.
    let bucket = config.backup_target().filter(|place| place.starts_with("s3://"));
    // The start reports a target that cannot be opened.
    let target = open(config, bucket.as_deref()).unwrap_or_default();
    let has_peers = !config.peers.value.is_empty();
    let backup_flag = (config.backup.source == Source::Flag || config.is_backup_off())
        .then(|| config.backup.value.clone().unwrap_or_else(|| "off".into()));
    let peers_flag =
        (config.peers.source == Source::Flag && has_peers).then(|| config.peers.value.join(","));
    let guide = Guide {
        backup: target.as_deref(),
        backup_flag,
        peers_flag,
        has_peers,
        is_isolated: config.isolated.value,
        ..guide(&data_dir)
    };
    ask(&guide).map_err(|refusal| match refusal.into() {
        Refusal::Usage(text) => Usage(text.to_string()).into(),
        Refusal::Unsafe(text) => Unsafe(text.to_string()).into(),
        Refusal::Unreachable { source, step } => with_step(source.into(), &step),
        Refusal::Identity(error) => error.into(),
        Refusal::Unusable(error) => error.into(),
    })
}

/// Opens `place`, or else the configured target.
pub(crate) fn open(
    config: &Settings,
    place: Option<&str>,
) -> anyhow::Result<Option<Box<dyn Target>>> {
    let place = place.or(config.backup.value.as_deref());
    Ok(place.map(|place| target::open(place, &config.data_dir.value)).transpose()?)
}

/// Fails if the game is moving. Call it before an identity is created, which would block an import.
pub(crate) fn check_move(config: &Settings) -> anyhow::Result<()> {
    consult(config, |guide| guide.check_move())
}

/// Fails if the node must not start, and prints the warnings of one that does.
pub(crate) fn start(
    config: &Settings,
    keypair: &Keypair,
    start: Start,
    declared: Option<Privacy>,
) -> anyhow::Result<()> {
    if start.hosts || applies(config) {
        let _lock = Lock::take(&config.data_dir.value)?;
        let typed_host = shell::typed_without("--accept-lost-journal").filter(|_| start.hosts);
        let warnings = consult(config, |guide| {
            // If the node then rejects its journal, `explain` gives the next step.
            Guide { typed_host, replays: false, ..guide.clone() }.start(keypair, start, declared)
        })?;
        warn(&warnings);
        let data_dir = DataDir::new(&config.data_dir.value);
        if start.hosts && !data_dir.has_genesis() && warnings.is_empty() {
            aside(&guide(&data_dir).new_game_note().to_string());
        }
    }
    Ok(())
}

/// Returns the warnings that also apply while the node runs.
pub(crate) fn reminders(data_dir: &DataDir) -> Vec<String> {
    guide(data_dir).reminders().iter().map(ToString::to_string).collect()
}

pub(crate) fn warn(warnings: &[impl Display]) {
    for warning in warnings {
        aside(&format!("warning: {warning}"));
    }
}

/// Returns the next step of a stopped game or a new directory, or `None` for other nodes. It needs
/// no prompt, and leaves errors to the command that asks.
pub(crate) fn if_stopped(config: &Settings) -> Option<Notice> {
    examine(config, true)
}

/// Like [`if_stopped`]. Unless it `replays` the journal, it verifies only the checksums.
fn examine(config: &Settings, replays: bool) -> Option<Notice> {
    let home = &config.data_dir.value;
    // The journal of a running node is not read.
    if matches!(Lock::check(home), Err(LockError::Held { .. })) || !applies(config) {
        return None;
    }
    let outside = Identity::outside(home).ok()?;
    let passphrase = keys::unattended_passphrase(&DataDir::new(home)).ok().flatten();
    let identity = Identity::load(home, passphrase.as_ref()).ok().flatten();
    let key = match (&identity, outside) {
        (Some(identity), _) => Key::Open(&identity.keypair),
        (None, Some(outside)) => Key::Sealed(outside.address.peer),
        (None, None) => Key::Missing,
    };
    let next = |guide: &Guide<'_>| Guide { replays, ..guide.clone() }.next(key);
    backup_wait::comparing(config, || consult(config, next)).ok()
}

fn applies(config: &Settings) -> bool {
    let data_dir = DataDir::new(&config.data_dir.value);
    let may_have_game = || needs_genesis(config) && guide(&data_dir).may_have_game();
    !config.light.value && (depends_on_backups(config) || may_have_game())
}

/// Returns whether the directory has a game, or a sole validator with a backup target.
fn depends_on_backups(config: &Settings) -> bool {
    let data_dir = DataDir::new(&config.data_dir.value);
    let is_alone = || match data_dir.genesis() {
        Ok(genesis) => genesis.validators.len() == 1,
        Err(_) => needs_genesis(config),
    };
    let has_game = is_game(&data_dir) || Move::of(&data_dir).is_some();
    has_game || config.backup.value.is_some() && is_alone()
}

/// Returns whether a start fails without a genesis.
fn needs_genesis(config: &Settings) -> bool {
    let data_dir = DataDir::new(&config.data_dir.value);
    data_dir.has_genesis() || config.found.value.is_empty() && Role::of(&data_dir) != Role::Relay
}

/// Adds the next step to the error of a stopped node, of a game whose journal is rejected, or of an
/// identity that cannot be opened.
pub(crate) fn explain(config: &Settings, error: anyhow::Error) -> anyhow::Error {
    let home = &config.data_dir.value;
    if let Some(step) = error.downcast_ref().and_then(|error| identity_step(home, error)) {
        return with_step(error, &step);
    }
    if let Some(RunError::Launch(LaunchError::Start(StartError::Refused(_)))) = error.downcast_ref()
        && let Some(notice) = if_stopped(config).filter(|it| it.problem() == Some(Problem::Damaged))
    {
        return Unsafe(notice.to_string()).into();
    }
    // The latter is the cause when the data directory is in use.
    let causes = [CauseCode::NODE_UNREACHABLE, CauseCode::UNSAFE_TO_CONTINUE];
    if causes.into_iter().any(|code| cause(&error).is(code))
        && let Some(found) = Suspended::find(home)
    {
        return with_step(error, &found);
    }
    let source = match error.downcast_ref() {
        Some(ClientError::Unreachable { data_dir, source }) if data_dir == home => source,
        _ => return error,
    };
    let Some(mut text) = describe_stopped(config) else { return error };
    if source.kind() == ErrorKind::PermissionDenied {
        text = format!("{text}\nwarning: cannot connect to the node's API: {source}");
    }
    ClientError::Refused(RequestError::new(Code::Unreachable, CauseCode::NODE_UNREACHABLE, text))
        .into()
}

/// Returns the step for an `error` of the identity in `home` that its recovery phrase resolves.
pub(crate) fn identity_step(home: &Path, error: &IdentityError) -> Option<String> {
    use IdentityError::{Invalid, NeedsPassphrase, Tampered, WrongPassphrase};
    let data_dir = DataDir::new(home);
    let (path, step) = match error {
        WrongPassphrase { path } | NeedsPassphrase { path } => {
            (path, guide(&data_dir).locked_out())
        }
        Invalid { path, .. } | Tampered { path } => (path, guide(&data_dir).damaged_identity()),
        _ => return None,
    };
    (path.parent() == Some(home)).then(|| step.to_string())
}

pub(super) fn with_step(error: anyhow::Error, step: &impl Display) -> anyhow::Error {
    let text = format!("{}\n{step}", sentence(&error));
    error.context(text)
}

fn describe_stopped(config: &Settings) -> Option<String> {
    let home = &config.data_dir.value;
    if let Err(error) = Identity::outside(home)
        && let Some(step) = identity_step(home, &error)
    {
        return Some(format!("no node is running, and {error}\n{step}"));
    }
    let Some(Notice { warnings, diagnosis, steps }) = if_stopped(config) else {
        let error = DataDir::new(home).genesis().err().filter(|_| needs_genesis(config))?;
        return matches!(error, DataDirError::NoNetwork { .. })
            .then(|| format!("no node is running, and {error}"));
    };
    let place = match diagnosis.as_ref().map(|it| it.problem) {
        Some(Problem::NoNetwork | Problem::NotRestored) => String::new(),
        _ => format!(" in {}", home.display()),
    };
    let problem = diagnosis.map_or(".".into(), |it| format!(", and {}", it.description));
    let mut lines = vec![format!("no node is running{place}{problem}")];
    lines.extend(warnings.iter().map(|warning| format!("warning: {warning}")));
    lines.push(steps.to_string());
    Some(lines.join("\n"))
}

/// Returns a check of `doctor` for each warning. They pass, so that its exit code stays.
pub(crate) fn warning_checks(warnings: &[impl Display]) -> impl Iterator<Item = CheckView> {
    warnings.iter().map(|warning| CheckView::passed("recovery", &format!("warning: {warning}")))
}

/// Adds the next step of a stopped game to the `checks` of `doctor`, and gives it to the failed
/// checks that have the same cause.
pub(crate) fn amend_checks(config: &Settings, checks: &mut Vec<CheckView>) {
    let can_start = checks.iter().any(|check| check.name == "node" && check.ok);
    let Some(notice) = examine(config, !can_start) else { return };
    checks.extend(warning_checks(&notice.warnings));
    let step = &notice.steps.to_string();
    let Some(Diagnosis { problem, description }) = &notice.diagnosis else {
        if can_start {
            checks.push(CheckView::passed("next step", step));
        }
        return;
    };
    let has_game = depends_on_backups(config)
        && !matches!(problem, Problem::NoNetwork | Problem::NotRestored | Problem::OtherKey);
    if !has_game {
        match checks.iter_mut().find(|check| check.name == "network" && !check.ok) {
            Some(check) => {
                *check = CheckView::failed("network", description.to_string(), None, step)
            }
            None => checks.extend(warning_checks(&[notice.to_string()])),
        }
        return;
    }
    let related: &[_] = match problem {
        Problem::NoIdentity => &["identity", "network"],
        _ => &["network", "invitation", "journal"],
    };
    checks.retain(|check| check.name != "game");
    for check in checks.iter_mut() {
        if check.name == "node" && check.ok {
            let state = "not running, and should not start: see game".into();
            *check = CheckView::failed("node", state, None, step);
        } else if !check.ok && related.contains(&check.name.as_str()) {
            // Further lines are advice for a directory without a game.
            check.state = without_hint(check.state.lines().next().unwrap_or_default());
            check.next = Some(step.clone());
        }
    }
    checks.push(CheckView::failed("game", description.to_string(), None, step));
}

/// Removes the hint to run `store repair` from the description of a journal's `damage`, because a
/// game has a better step.
pub(crate) fn without_hint(damage: &str) -> String {
    damage.replace(&format!(". {REPAIR_ADVICE}"), "")
}

/// Loads the identity. If there is none, the error says what to do next.
pub(crate) fn identity(data_dir: &DataDir) -> anyhow::Result<Identity> {
    let loaded = Identity::load(data_dir.directory(), keys::passphrase(data_dir)?.as_ref())?;
    loaded.ok_or_else(|| Usage(guide(data_dir).missing_identity().to_string()).into())
}
