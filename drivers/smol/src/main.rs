//! The `bitcraps-smol` command: runs a node on small machines. The `bitcraps` command controls it
//! like any other node.

mod flags;

use std::io;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use async_signal::{Signal, Signals};
use bitcraps_api::user_text;
use bitcraps_host::config::{Problems, Settings, Source};
use bitcraps_host::launch::exit;
use bitcraps_host::launch::exit::{Stopped, USAGE};
use bitcraps_host::launch::redeem::Claim;
use bitcraps_host::net::tcp::wait_for_addresses;
use bitcraps_host::observe::log;
use bitcraps_host::sys::output::{self, Stream};
use bitcraps_smol::runtime::{Executor, RunError, Running};
use bitcraps_store::Identity;
use bitcraps_store::data_dir::{DataDir, read_genesis};
use bitcraps_store::identity::{Passphrase, given_passphrase};
use smol::Timer;
use smol::future::or;
use smol::stream::StreamExt as _;

use crate::flags::{Arguments, Invocation};

/// How long startup waits for an invitation's chips before it reports readiness.
const CLAIM_TIMEOUT: Duration = Duration::from_secs(30);

fn main() -> ExitCode {
    let code = run().map_or_else(|error| report(&error), |()| ExitCode::SUCCESS);
    output::flush();
    code
}

fn run() -> anyhow::Result<()> {
    let arguments = match flags::read(std::env::args_os().skip(1))? {
        Invocation::Node(arguments) => *arguments,
        Invocation::Text(text) => return Ok(print(&text)?),
    };
    let Arguments { flags, genesis, network_key, accept_lost_journal } = arguments;
    let variables = std::env::vars_os().filter_map(|(name, value)| {
        // Variables that are not valid UTF-8 are not settings.
        Some((name.into_string().ok()?, value.into_string().ok()?))
    });
    let mut config = Settings::load(flags, variables)?.settings;
    check_supported(&config.for_start())?;
    log::init_queued(&config, None)?;
    config.remember_flags()?;
    let data_dir = DataDir::new(&config.data_dir.value);
    if let Some(path) = genesis {
        data_dir.adopt(&read_genesis(&path)?)?;
    }
    if let Some(path) = network_key {
        data_dir.adopt_key_in(&path)?;
    }
    config.choose_port(&data_dir);
    let passphrase = passphrase(&data_dir)?;
    // Before `serve` installs its handlers, so that a signal ends the wait.
    smol::block_on(wait_for_addresses(
        &[config.for_start().listen.value],
        config.listen_wait.value,
        Timer::after,
    ))
    .map_err(|(at, source)| RunError::Listen { at, source })?;
    let executor = Arc::new(Executor::new());
    let serving = serve(&executor, &config, passphrase.as_ref(), accept_lost_journal);
    smol::block_on(executor.run(serving))
}

/// Refuses the settings that only `bitcraps` implements. A profile's defaults ask for nothing.
fn check_supported(config: &Settings) -> Result<(), Problems> {
    let Settings { api, backup, bluetooth, found, max_games, monitor, plugins, via, web, .. } =
        config;
    let settings = [
        ("api", api.value.is_some(), &api.source),
        ("backup", backup.value.is_some(), &backup.source),
        ("backup_every", true, &config.backup_every.source),
        ("bluetooth", bluetooth.value, &bluetooth.source),
        ("found", !found.value.is_empty(), &found.source),
        ("max_games", max_games.value.is_some(), &max_games.source),
        ("monitor", monitor.value.is_some(), &monitor.source),
        ("plugin", plugins.value.iter().any(|plugin| plugin.enabled), &plugins.source),
        ("via", via.value.as_ref().is_some_and(|gateways| !gateways.is_empty()), &via.source),
        ("web", web.value.is_some(), &web.source),
    ];
    let mut problems: Vec<String> = settings
        .into_iter()
        .filter(|(_, is_set, source)| *is_set && **source != Source::Default)
        .map(|(name, _, source)| {
            format!("{name}: not supported by bitcraps-smol; remove it, or use bitcraps ({source})")
        })
        .collect();
    if backup.value.is_none()
        && let Some(place) = config.backup_target()
    {
        problems.push(format!(
            "backup: this node is backed up to {place}, which bitcraps-smol cannot do; use \
             bitcraps, or set BITCRAPS_BACKUP=off"
        ));
    }
    if problems.is_empty() { Ok(()) } else { Err(Problems { problems }) }
}

/// Returns the passphrase if the identity is sealed or does not exist yet.
fn passphrase(data_dir: &DataDir) -> anyhow::Result<Option<Passphrase>> {
    let outside = Identity::outside(data_dir.directory())?;
    let passphrase = match outside {
        Some(outside) if !outside.is_sealed => None,
        Some(_) | None => given_passphrase()?,
    };
    if passphrase.is_none() {
        print_stderr(
            "warning: the identity is not sealed; anybody who can read its file can use its key and \
             spend its chips. Seal it with: bitcraps key seal",
        );
    }
    Ok(passphrase)
}

/// Runs the node until a signal arrives or the node fails.
async fn serve(
    executor: &Arc<Executor>,
    config: &Settings,
    passphrase: Option<&Passphrase>,
    accept_lost_journal: bool,
) -> anyhow::Result<()> {
    let mut signals = Signals::new([Signal::Int, Signal::Term])?;
    #[cfg(unix)]
    if bitcraps_host::sys::hangup::is_fatal() {
        signals.add_signals([Signal::Hup])?;
    }
    let running = Running::launch(executor, config, passphrase, accept_lost_journal)?;
    let signalled = async {
        signals.next().await;
        Ok(())
    };
    let ended = async {
        Err(Stopped::check(running.ended().await)
            .err()
            .map_or_else(|| anyhow::anyhow!("the node has stopped"), Into::into))
    };
    let played = or(ended, or(signalled, play(&running, config))).await;
    let printed = print("stopping");
    let stopped = Stopped::check(running.stop().await);
    // The reason for the stop matters more than an output error.
    played?;
    stopped?;
    Ok(printed?)
}

/// Claims the invitation's chips and reports readiness. Returns only on error.
async fn play(running: &Running, config: &Settings) -> anyhow::Result<()> {
    let in_time = async {
        take_chips(running).await;
        true
    };
    let late = async {
        Timer::after(CLAIM_TIMEOUT).await;
        false
    };
    let taken = or(in_time, late).await;
    print_ready(running, config)?;
    if !taken {
        print_stderr("the chips of the invitation have not arrived yet; still waiting for them");
        take_chips(running).await;
    }
    if let Err(error) = join_game(running).await {
        print_stderr(&format!("cannot join the game: {error}; restart the node to try again"));
    }
    std::future::pending().await
}

/// Resumes the claim of a group ticket that `bitcraps join` stored.
async fn join_game(running: &Running) -> anyhow::Result<()> {
    let Some(mut claim) = running.group_claim()? else { return Ok(()) };
    let sleep = |duration| async move {
        Timer::after(duration).await;
    };
    while let Some(state) = claim.advance(sleep).await? {
        if let Err(error) = print(&claim.report(state).to_string()) {
            tracing::debug!(%error, "cannot write to standard output");
        }
    }
    Ok(())
}

async fn take_chips(running: &Running) {
    let printed = match running.redeem_ticket().await {
        Ok(Claim::Received(amount)) => print(&format!("received {amount} chips")),
        Ok(Claim::ReceivedBefore(amount)) => {
            print(&format!("you have already received its {amount} chips"))
        }
        Ok(Claim::TakenBefore) => {
            print("somebody else has already claimed the chips of this invitation")
        }
        Ok(Claim::Gone) => print("the chips of this invitation have already been claimed"),
        Ok(_) => Ok(()),
        Err(error) => print(&format!("cannot claim the chips of the invitation: {error}")),
    };
    if let Err(error) = printed {
        tracing::debug!(%error, "cannot write to standard output");
    }
}

fn print_ready(running: &Running, config: &Settings) -> io::Result<()> {
    let status = running.handle().status();
    if let Some(reason) = &status.abstains {
        print_stderr(&format!("this validator does not vote: {reason}"));
    }
    if running.voted_without_journal() {
        print_stderr(
            "WARNING: this validator votes although its journal was lost (--accept-lost-journal); \
             a vote that contradicts an earlier one is evidence against it",
        );
    }
    let role = match status.validator {
        Some(index) => format!("validator {index} (of {}, counted from 0)", status.validators),
        None => "player".into(),
    };
    print(&format!(
        "ready: {} on \"{}\" ({}), {role}, listening on {}, data in {}",
        status.peer.short(),
        status.name,
        status.network.short(),
        running.listens_on().map_or("off".to_owned(), |address| address.to_string()),
        config.data_dir.value.display()
    ))
}

/// Prints an error and returns its exit code.
fn report(error: &anyhow::Error) -> ExitCode {
    if let Some(error) = error.downcast_ref::<io::Error>()
        && error.kind() == io::ErrorKind::BrokenPipe
    {
        // The reader closed the pipe, as `head` does.
        return ExitCode::SUCCESS;
    }
    print_stderr(&format!("error: {}", exit::sentence(error.chain())));
    ExitCode::from(exit::code(error.chain(), code_of))
}

fn code_of(error: &(dyn std::error::Error + 'static)) -> Option<u8> {
    match error.downcast_ref::<RunError>() {
        Some(RunError::Launch(error)) => exit::code_of(error),
        Some(RunError::Home(error)) => exit::code_of(error),
        // After `listen_wait`, the address may still arrive, so a supervisor should retry.
        Some(RunError::Listen { source, .. }) if source.kind() == io::ErrorKind::TimedOut => None,
        Some(RunError::Listen { .. } | RunError::Api { .. }) => Some(USAGE),
        None => exit::code_of(error),
    }
}

fn print_stderr(text: &str) {
    // If even standard error is closed, nothing can be reported.
    let _ = output::print(Stream::Stderr, (user_text::lines(text) + "\n").as_bytes());
}

fn print(text: &str) -> io::Result<()> {
    output::print(Stream::Stdout, (user_text::lines(text) + "\n").as_bytes())
}
