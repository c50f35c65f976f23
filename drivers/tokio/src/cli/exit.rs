//! Error messages and exit codes of failed commands.

use std::process::ExitCode;

use bitcraps_api::{Cause, CauseCode, Code, Effect, RequestError};
use bitcraps_host::api::ErrorBody;
use bitcraps_host::launch::exit;
use bitcraps_host::launch::exit::{DISK, DISK_FULL, INTERRUPTED, NO, UNREACHABLE, UNSAFE, USAGE};
pub(crate) use bitcraps_host::launch::exit::{Stopped, Usage};
use bitcraps_store::backup::Unusable;
use bitcraps_tokio::api_client::ClientError;
use bitcraps_tokio_node::backup::target::TargetError;
use bitcraps_tokio_node::fetch::FetchError;
use bitcraps_tokio_node::runtime::RunError;

use super::output::{Output, aside};

/// Data is damaged or unsafe to use.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Unsafe(pub(crate) String);

/// A negative result whose details have already been printed.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct No(pub(crate) String);

/// The user interrupted a wait with Ctrl-C; the consequences have already been printed.
#[derive(Debug, thiserror::Error)]
#[error("interrupted")]
pub(crate) struct Interrupted;

/// Returns the error for a request that a command refuses itself, with exit code [`NO`].
pub(crate) fn refusal(cause: impl Into<Cause>, message: impl Into<String>) -> ClientError {
    RequestError::new(Code::Failed, cause, message).with_effect(Effect::None, None).into()
}

/// Prints an error and returns its exit code.
pub(crate) fn report(error: &anyhow::Error, output: Output) -> ExitCode {
    if let Some(error) = error.downcast_ref::<std::io::Error>()
        && error.kind() == std::io::ErrorKind::BrokenPipe
    {
        // The reader closed the pipe, as `head` does.
        return ExitCode::SUCCESS;
    }
    if error.is::<Interrupted>() {
        return ExitCode::from(INTERRUPTED);
    }
    let (code, text) = (exit::code(error.chain(), code_of), sentence(error));
    aside(&format!("error: {text}"));
    if output.json && !error.is::<No>() {
        let failure = match error.downcast_ref() {
            Some(ClientError::Refused(failure)) => failure.clone(),
            Some(other) if other.effect() != Effect::None => {
                RequestError::new(api_code(code), cause(error), text).uncertain(None)
            }
            _ => RequestError::new(api_code(code), cause(error), text),
        };
        // If printing fails, the exit code still reports the error.
        let _ = output.answer(&ErrorBody::from(failure), String::new);
    }
    ExitCode::from(code)
}

/// Prints an error after which the command continues.
pub(crate) fn print_error(error: &anyhow::Error, output: Output) {
    let _ = report(error, output);
}

/// Exits with the parser's help or error. With `--json`, an error is also printed as an object.
pub(crate) fn with_usage(error: &clap::Error) -> ! {
    // The parser may have stopped before that flag.
    let json = std::env::args_os().take_while(|word| word != "--").any(|word| word == "--json");
    if json && error.use_stderr() {
        let failure = RequestError::new(api_code(USAGE), cause_code(USAGE), usage_summary(error));
        // If printing fails, the exit code still reports the error.
        let _ = Output { json, plain: false }.answer(&ErrorBody::from(failure), String::new);
    }
    error.exit()
}

/// Returns the parser's error in one line, without the usage and the tips.
pub(crate) fn usage_summary(error: &clap::Error) -> String {
    let text = error.to_string();
    let lines: Vec<&str> = text.lines().map(str::trim).take_while(|it| !it.is_empty()).collect();
    lines.join(" ").strip_prefix("error: ").unwrap_or("the command is incomplete").into()
}

pub(crate) fn sentence(error: &anyhow::Error) -> String {
    exit::sentence(error.chain())
}

/// Returns the error's own cause, or else that of its exit code.
pub(crate) fn cause(error: &anyhow::Error) -> Cause {
    let refusal = match error.downcast_ref() {
        Some(ClientError::Refused(refusal)) => Some(refusal),
        _ => error.downcast_ref(),
    };
    let own =
        refusal.map(|it| it.cause.clone()).or_else(|| error.downcast_ref().map(Stopped::to_cause));
    own.unwrap_or_else(|| cause_code(exit::code(error.chain(), code_of)).into())
}

fn api_code(code: u8) -> Code {
    match code {
        USAGE => Code::BadRequest,
        UNREACHABLE => Code::Unreachable,
        _ => Code::Failed,
    }
}

fn cause_code(code: u8) -> CauseCode {
    match code {
        USAGE => CauseCode::INVALID_USAGE,
        UNREACHABLE => CauseCode::NODE_UNREACHABLE,
        UNSAFE => CauseCode::UNSAFE_TO_CONTINUE,
        DISK_FULL => CauseCode::DISK_FULL,
        DISK => CauseCode::STORAGE_ERROR,
        _ => CauseCode::COMMAND_FAILED,
    }
}

fn code_of(error: &(dyn std::error::Error + 'static)) -> Option<u8> {
    if let Some(error) = error.downcast_ref::<ClientError>() {
        return Some(match error {
            ClientError::Refused(failure) => match failure.code {
                Code::BadRequest => USAGE,
                Code::Halted | Code::Unreachable => UNREACHABLE,
                _ => NO,
            },
            _ => UNREACHABLE,
        });
    }
    if error.is::<FetchError>() {
        return Some(UNREACHABLE);
    }
    if let Some(error) = error.downcast_ref::<TargetError>() {
        return Some(target(error));
    }
    if error.is::<Unsafe>() {
        return Some(UNSAFE);
    }
    if let Some(error) = error.downcast_ref::<Unusable>() {
        return Some(match error {
            Unusable::Backup(error) => exit::backup(error),
            Unusable::Undecided(_) => USAGE,
            Unusable::Refused { .. } => UNSAFE,
        });
    }
    if let Some(error) = error.downcast_ref::<RunError>() {
        return match error {
            RunError::Launch(error) => exit::code_of(error),
            RunError::Home(_) if error.is_about_gateways() => Some(USAGE),
            RunError::Home(error) => exit::code_of(error),
            RunError::Target(error) => Some(target(error)),
            // After `listen_wait`, the address may still arrive, so a supervisor should retry.
            RunError::Listen { source, .. } if source.kind() == std::io::ErrorKind::TimedOut => {
                None
            }
            RunError::Listen { .. } | RunError::Api(_) | RunError::Radio(_) => Some(USAGE),
        };
    }
    exit::code_of(error)
}

fn target(error: &TargetError) -> u8 {
    match error {
        TargetError::NotBuilt { .. }
        | TargetError::InvalidLocation { .. }
        | TargetError::Settings { .. }
        | TargetError::NoKey { .. }
        | TargetError::Missing { .. } => USAGE,
        TargetError::Exposed { .. } => UNSAFE,
    }
}
