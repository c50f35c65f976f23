//! Puts the [`Advice`] for a stopped game into words. Every command that can meet a lost journal or
//! an outdated directory prints it from here, so that all name the same next step.

use std::path::Path;

use anyhow::bail;
use bitcraps_host::Identity;
use bitcraps_host::api::{CauseCode, CheckView, Code, ConditionView, RequestError};
use bitcraps_host::backup::Target;
use bitcraps_host::config::Source;
use bitcraps_host::journal::REPAIR_ADVICE;
use bitcraps_host::launch::preflight::Role;
use bitcraps_host::lock::{Lock, LockError};
use bitcraps_host::rescue::{Advice, Effect, Key, Move, Problem, Site, Start, Step, is_game};
use bitcraps_protocol::identity::Keypair;
use bitcraps_protocol::node::Abstention;
use bitcraps_tokio::api_client::ClientError;
use bitcraps_tokio::backup::{target, unix_seconds};
use bitcraps_tokio::config::Settings;
use bitcraps_tokio::data_dir::{DataDir, DataDirError};
use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::cli::exit::{Unsafe, Usage, sentence};
use crate::cli::operate::key;
use crate::cli::output::{aside, grouped};
use crate::cli::{shell, sys};

const ACCEPT_FLAG: &str = "--accept-lost-journal";
const NO_BACKUP: &str = "and no usable backup was found.";

/// The way out for a founder without blocks. Its last resort is right for a new network too.
const FIND_BACKUP: &str = "If there is a backup elsewhere, run `bitcraps game restore --target \
    DIR`. If other nodes have the blocks, fetch them with `bitcraps node`, after `bitcraps store \
    repair` if it refuses. Otherwise the chips are lost: `bitcraps node --accept-lost-journal` \
    begins again from genesis";

/// What a sole validator's operator should know before the first start after a restore.
pub(super) const ASK_FRIENDS: &str = "If friends play on their own nodes, ask them to start these \
    now: for 20 seconds, the game takes back any later blocks that they have.";

/// Fails if the game is moving. Call it before an identity is created, which would block an import.
pub(crate) fn check_move(data_dir: &DataDir) -> Result<(), Unsafe> {
    Move::of(data_dir).map_or(Ok(()), |moved| Err(Unsafe(moved.to_string())))
}

/// Fails if `start` would abandon blocks that can be restored, or make a private game public.
pub(crate) fn check_start(
    config: &Settings,
    keypair: &Keypair,
    start: Start,
) -> anyhow::Result<()> {
    if !start.hosts && !applies(config) {
        return Ok(());
    }
    let _lock = Lock::take(&config.data_dir.value)?;
    let advice = examine(config, Key::Open(keypair))?;
    warn(&advice);
    let Some(trouble) = advice.trouble else { return Ok(()) };
    let text = words(config, &advice);
    match trouble {
        Problem::NoGenesis if !start.hosts => bail!(Usage(text)),
        _ if advice.refuses(start) => bail!(Unsafe(text)),
        // The operator has chosen this journal.
        Problem::Behind if start.accepts_loss => {}
        Problem::OtherKey if !start.hosts => {}
        _ => aside(&format!("warning: {text}")),
    }
    Ok(())
}

/// Returns the advice for a stopped game, or `None` for other nodes. It needs no prompt, and leaves
/// errors to the command that asks.
pub(crate) fn if_stopped(config: &Settings) -> Option<Advice> {
    let home = &config.data_dir.value;
    // The journal of a running node is not read.
    if !applies(config) || matches!(Lock::check(home), Err(LockError::Held { .. })) {
        return None;
    }
    let data_dir = DataDir::new(&config.data_dir.value);
    let outside = Identity::outside(data_dir.directory()).ok()?;
    let passphrase = key::unattended_passphrase(&data_dir).ok().flatten();
    let identity = Identity::load(data_dir.directory(), passphrase.as_ref()).ok().flatten();
    let key = match (&identity, outside) {
        (Some(identity), _) => Key::Open(&identity.keypair),
        (None, Some(outside)) => Key::Sealed(outside.address.peer),
        (None, None) => Key::Missing,
    };
    examine(config, key).ok()
}

/// Returns whether the directory has a game, or a sole validator whose backups are the only copy of
/// its chain. Other nodes get their blocks back from the network.
fn applies(config: &Settings) -> bool {
    let data_dir = DataDir::new(&config.data_dir.value);
    let is_alone = || match data_dir.genesis() {
        Ok(genesis) => genesis.validators.len() == 1,
        Err(_) => config.found.value.is_empty(),
    };
    let has_game = is_game(&data_dir) || Move::of(&data_dir).is_some();
    !config.light.value && (has_game || config.backup.value.is_some() && is_alone())
}

/// Examines the data directory of `config` with its configured backup target.
pub(super) fn examine(config: &Settings, key: Key<'_>) -> anyhow::Result<Advice> {
    let data_dir = DataDir::new(&config.data_dir.value);
    // The start reports a setting that is invalid.
    let target = open(config, None).unwrap_or_default();
    Ok(Site::new(&data_dir, target.as_deref(), unix_seconds()).advise(key)?)
}

/// Opens `place`, or else the configured target.
pub(super) fn open(
    config: &Settings,
    place: Option<&str>,
) -> anyhow::Result<Option<Box<dyn Target>>> {
    let place = place.or(config.backup.value.as_deref());
    Ok(place.map(|place| target::open(place, &config.data_dir.value)).transpose()?)
}

/// Prints the facts that do not change the next step.
pub(crate) fn warn(advice: &Advice) {
    for error in &advice.unreachable {
        aside(&format!("warning: cannot compare the game with its backups: {error}"));
    }
    if let Some((place, backup)) = &advice.stray {
        aside(&format!(
            "warning: a backup up to block {} is damaged, or of another branch of this game. See \
             what switching to it would lose with: {} --dry-run",
            grouped(backup.newest.0),
            switch_command(place, &backup.name)
        ));
    }
}

/// Describes the trouble, if any, and ends with the next step.
pub(crate) fn words(config: &Settings, advice: &Advice) -> String {
    match problem(advice) {
        Some(problem) => format!("{problem}\n{}", next_step(config, advice)).trim_end().to_owned(),
        None => next_step(config, advice),
    }
}

/// Describes `trouble` that no known backup resolves, and the way out.
pub(super) fn no_backup(trouble: Problem) -> String {
    format!("{trouble}, {NO_BACKUP}\n{FIND_BACKUP}")
}

fn problem(advice: &Advice) -> Option<String> {
    let trouble = advice.trouble?;
    Some(match (&advice.step, &advice.effect) {
        (Step::FindBackup, _) => format!("{trouble}, {NO_BACKUP}"),
        (Step::ImportGame, _) => trouble.to_string(),
        (_, Some(restore)) => format!("{trouble}. A restore returns {}", effect(restore)),
        (_, None) => format!("{trouble}."),
    })
}

fn next_step(config: &Settings, advice: &Advice) -> String {
    match &advice.step {
        Step::Start(start) => start_words(config, advice, *start),
        Step::Restore(place) => {
            format!("Restore it with: bitcraps game restore{}", flag("--target", place.as_deref()))
        }
        Step::FindBackup => FIND_BACKUP.into(),
        Step::ImportKey if advice.trouble == Some(Problem::OtherKey) => other_key(config),
        Step::ImportKey => "Restore it from its recovery phrase with: bitcraps key import".into(),
        // The trouble names the step.
        Step::ImportGame => String::new(),
    }
}

fn start_words(config: &Settings, advice: &Advice, Start { hosts, accepts_loss }: Start) -> String {
    let preparation = match advice.validators {
        Some(1) => format!("{ASK_FRIENDS}\n"),
        Some(_) if accepts_loss => {
            "Make sure that the other validators are online, and that this key runs nowhere else.\n"
                .into()
        }
        Some(_) | None => String::new(),
    };
    let command = if hosts { "host" } else { "node" };
    let accept = if accepts_loss { format!(" {ACCEPT_FLAG}") } else { String::new() };
    let given = config.backup.value.as_ref().filter(|_| config.backup.source == Source::Flag);
    let backup = flag("--backup", given.or(advice.unconfigured.as_ref()).map(String::as_str));
    format!("{preparation}Continue with: bitcraps {command}{accept}{backup}")
}

/// Advises an unused directory whose target is in use. One that has a new key cannot take another.
fn other_key(config: &Settings) -> String {
    let mut home = config.data_dir.value.clone();
    if Identity::outside(&home).is_ok_and(|outside| outside.is_some()) {
        let mut name = home.file_name().unwrap_or_default().to_owned();
        name.push("-restored");
        home.set_file_name(name);
    }
    let place = config.backup.value.as_deref().unwrap_or_default();
    format!("If they are your game's, do not play here. {}", after_loss(Some(&home), place))
}

/// Says how to get a game back from `place` into an unused directory, by default the current one.
pub(super) fn after_loss(home: Option<&Path>, place: &str) -> String {
    let start = home.map_or("bitcraps".into(), |home| shell::start(Some(home)));
    format!(
        "Restore the game from your recovery phrase with `{start} key import`, and then `{start} \
         game restore{}`",
        flag("--target", Some(place))
    )
}

/// Describes the state to which a restore returns, as the rest of a sentence.
pub(super) fn effect(effect: &Effect) -> String {
    let height = grouped(effect.height.0);
    let time = Timestamp::from_millisecond(effect.time.as_millis().cast_signed());
    let time = time.unwrap_or_default().to_zoned_datetime(TimeZone::system());
    let time = time.strftime("%Y-%m-%d %H:%M:%S");
    let lost = match effect.lost_blocks {
        0 => "No later block is known; any bets and payments after that time are lost".into(),
        blocks => format!(
            "Bets and payments after that time are lost (final blocks: at least {})",
            grouped(blocks)
        ),
    };
    let kept = effect.aside.as_ref();
    let kept = kept.map(|path| format!(" The old journal is kept in {}.", path.display()));
    let other = effect.other_branch.as_ref().map(|(place, name)| {
        format!(
            " The game was last played on another, lower branch, which this undoes. To keep that \
             one instead, run `{}`.",
            switch_command(place, name)
        )
    });
    let notes: String = kept.into_iter().chain(other).collect();
    format!("to block {height} of {time}. {lost}.{notes}")
}

fn switch_command(place: &str, name: &str) -> String {
    format!("bitcraps backup restore --replace{} {name}", flag("--target", Some(place)))
}

fn flag(name: &str, value: Option<&str>) -> String {
    value.and_then(sys::quote).map(|value| format!(" {name} {value}")).unwrap_or_default()
}

/// Replaces the hint to start a `node` in the error of a stopped game, or of a new directory.
pub(crate) fn explain_stopped(config: &Settings, error: anyhow::Error) -> anyhow::Error {
    let home = &config.data_dir.value;
    let is_stopped = matches!(
        error.downcast_ref(),
        Some(ClientError::Unreachable { data_dir, .. }) if data_dir == home
    );
    match is_stopped.then(|| stopped_game(config).or_else(|| no_network(config))).flatten() {
        Some(text) => ClientError::Refused(RequestError::new(
            Code::Unreachable,
            CauseCode::NODE_UNREACHABLE,
            text,
        ))
        .into(),
        None => error,
    }
}

fn stopped_game(config: &Settings) -> Option<String> {
    let home = &config.data_dir.value;
    let advice = if_stopped(config)?;
    if advice.trouble.is_none() && !is_game(&DataDir::new(home)) {
        return None;
    }
    let separator = if advice.trouble.is_some() { ", and " } else { ". " };
    Some(format!("no node is running in {}{separator}{}", home.display(), words(config, &advice)))
}

/// Names the commands that lead to a game, if `node` would fail for want of a network.
fn no_network(config: &Settings) -> Option<String> {
    let data_dir = DataDir::new(&config.data_dir.value);
    let needs_genesis = config.found.value.is_empty() && Role::of(&data_dir) != Role::Relay;
    let error = data_dir.genesis().err().filter(|_| needs_genesis)?;
    matches!(error, DataDirError::NoNetwork { .. })
        .then(|| format!("no node is running, and {error}"))
}

/// Adds the trouble of a stopped game to the `checks` of `doctor`, and gives its step to the failed
/// checks that have the same cause.
pub(crate) fn amend_checks(config: &Settings, checks: &mut Vec<CheckView>) {
    let Some(advice) = if_stopped(config).filter(|it| it.trouble != Some(Problem::OtherKey)) else {
        return;
    };
    let Some(problem) = problem(&advice) else { return };
    let step = Some(next_step(config, &advice)).filter(|step| !step.is_empty());
    let step = step.unwrap_or_else(|| "run the game on one computer only".into());
    let related: &[_] = match advice.step {
        Step::ImportKey => &["identity"],
        _ => &["network", "invitation", "journal"],
    };
    checks.retain(|check| check.name != "game");
    for check in checks.iter_mut() {
        if check.name == "node" && check.ok {
            let state = "not running, and should not start: see game".into();
            *check = CheckView::failed("node", state, None, &step);
        } else if !check.ok && related.contains(&check.name.as_str()) {
            check.state = without_hint(&check.state);
            check.next = Some(step.clone());
        }
    }
    checks.push(CheckView::failed("game", problem, None, &step));
}

/// Removes the hint to run `store repair` from the description of a journal's `damage`, because a
/// game has a better step.
pub(crate) fn without_hint(damage: &str) -> String {
    damage.replace(&format!(". {REPAIR_ADVICE}"), "")
}

/// Corrects the core's advice in `text` for a validator that abstains with
/// [`Abstention::JournalLost`]. The core knows no backups, and its flag would make a sole validator
/// without blocks begin again from genesis.
pub(crate) fn lost_journal(text: &str, validators: u16, height: u64) -> String {
    if validators > 1 || height > 0 {
        return text.to_owned();
    }
    let advice = format!("its journal was lost, and it has no blocks. {FIND_BACKUP}");
    text.replace(Abstention::JournalLost.reason(), &advice)
}

/// Corrects the core's advice in `text`, which describes the node that has `condition`.
pub(crate) fn abstention(text: &str, condition: &ConditionView) -> String {
    match condition.abstains_for(Abstention::JournalLost) {
        true => lost_journal(text, condition.status.validators, condition.status.height),
        false => text.to_owned(),
    }
}

/// Formats an error of `game restore` that only the configured target causes.
pub(super) fn unreachable_target(data_dir: &DataDir, error: anyhow::Error) -> anyhow::Error {
    let local = data_dir.game_backups().display().to_string();
    let command = format!("bitcraps game restore{}", flag("--target", Some(&local)));
    let text = format!("{}; `{command}` uses only the local backups", sentence(&error));
    error.context(text)
}
