//! Logging to standard error: one line per event, as text, JSON or logfmt. Repeated warnings are
//! rate-limited and counted.

mod lines;
mod repeats;

use std::io::{self, IsTerminal as _};
use std::sync::Arc;

use tracing::Subscriber;
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;
use tracing_subscriber::{EnvFilter, fmt, registry};

pub use crate::config::LogFormat as Format;
use crate::config::{Settings, Source};
use crate::sys::output;
use lines::{Lines, SanitizedFields};
use repeats::{RateLimit, Repeats};

/// Libraries that warn about routine events, such as a router that blocks UDP, or that announce a
/// retry which the gateway does in its own way. A filter enables them by naming them.
const QUIET: &str = "iroh=off,noq=off,netwatch=off,n0_dns_resolver=off,tokio_rustls_acme=off";

/// Installs the global logger. `default` replaces the filter if `config` does not set one.
///
/// The thread that logs also writes the line, so a paused terminal or a full pipe blocks the node.
/// [`init_queued`] avoids that.
///
/// # Panics
///
/// Panics if a global logger is already installed.
pub fn init(config: &Settings, default: Option<&str>) {
    let filter = match default {
        Some(default) if config.log.source == Source::Default => default,
        Some(_) | None => &config.log.value,
    };
    let filter =
        EnvFilter::try_new(format!("{QUIET},{filter}")).expect("the configuration checked it");
    subscriber(filter, config.log_format.value, || Writer, is_colourful()).init();
}

/// Like [`init`], but the log and [`output::print`] go through bounded queues, so that a blocked
/// or closed stream only loses lines. It also installs a panic hook that uses them. Call
/// [`output::flush`] before the process exits.
///
/// # Errors
///
/// Fails if a thread cannot be started.
#[doc(hidden)]
pub fn init_queued(config: &Settings, default: Option<&str>) -> io::Result<()> {
    let format = config.log_format.value;
    output::start(move |dropped| lines::dropped_notice(format, dropped))?;
    init(config, default);
    Ok(())
}

/// Standard error. The subscriber writes each event with one call.
struct Writer;

impl io::Write for Writer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        output::log(bytes).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn subscriber<W>(filter: EnvFilter, format: Format, writer: W, ansi: bool) -> impl Subscriber
where
    W: for<'a> MakeWriter<'a> + Send + Sync + 'static,
{
    let repeats = Arc::new(Repeats::default());
    let layer =
        fmt::layer().fmt_fields(SanitizedFields).event_format(Lines::new(format, repeats.clone()));
    // Reporting a failed write to standard error on standard error would panic.
    let layer = layer.with_writer(writer).log_internal_errors(false).with_ansi(ansi);
    // A global filter, because a per-layer filter must not reject an event that it has enabled.
    registry().with(layer).with(RateLimit(repeats)).with(filter)
}

/// Returns whether to use colours: on a terminal, unless disabled (<https://no-color.org>).
fn is_colourful() -> bool {
    let is_refused = std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
    !is_refused && io::stderr().is_terminal()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_warnings_are_rate_limited() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let log = subscriber(EnvFilter::new("info"), Format::Text, file.reopen().unwrap(), false);
        tracing::subscriber::with_default(log, || {
            for number in 0..50 {
                tracing::warn!(number, "again");
                tracing::info!(number, "something else");
                tracing::debug!(number, "nobody asked for it");
            }
        });
        let text = std::fs::read_to_string(file).unwrap();
        let counts = ["again", "something else", "nobody"].map(|it| text.matches(it).count());
        assert_eq!(counts, [10, 50, 0], "{text}");
    }
}
