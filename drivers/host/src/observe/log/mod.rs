//! What a node's process writes to standard error: one line for each event, as text for people or as
//! fields for programs. Warnings that come again and again are counted instead.

mod lines;
mod repeats;

use std::io::IsTerminal as _;
use std::sync::Arc;

use tracing::Subscriber;
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;
use tracing_subscriber::{EnvFilter, fmt, registry};

pub use crate::config::LogFormat as Format;
use crate::config::{Config, Source};
use lines::Lines;
use repeats::{Repeats, Rest};

/// Logs to standard error as `config` says, or by the filter `default` if it does not say what.
///
/// # Panics
///
/// If this process logs already.
pub fn start(config: &Config, default: Option<&str>) {
    let filter = match default {
        Some(default) if config.log.source == Source::Default => default,
        Some(_) | None => &config.log.value,
    };
    let filter = EnvFilter::try_new(filter).expect("the configuration checked it");
    subscriber(filter, config.log_format.value, std::io::stderr, is_colourful()).init();
}

fn subscriber<W>(filter: EnvFilter, format: Format, writer: W, ansi: bool) -> impl Subscriber
where
    W: for<'a> MakeWriter<'a> + Send + Sync + 'static,
{
    let repeats = Arc::new(Repeats::default());
    let layer = fmt::layer().event_format(Lines::new(format, repeats.clone()));
    // It would tell standard error that standard error is gone, and panic.
    let layer = layer.with_writer(writer).log_internal_errors(false).with_ansi(ansi);
    // Not a filter of that layer alone: such ones must not refuse an event that they have let in.
    registry().with(layer).with(Rest(repeats)).with(filter)
}

/// Whether colours help: on a terminal whose user does not refuse them (<https://no-color.org>).
fn is_colourful() -> bool {
    let is_refused = std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
    !is_refused && std::io::stderr().is_terminal()
}

#[cfg(test)]
mod tests {
    use std::io;
    use std::sync::Mutex;

    use super::*;

    #[derive(Clone, Default)]
    pub(super) struct Written(pub(super) Arc<Mutex<Vec<u8>>>);

    impl io::Write for Written {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.lock().unwrap().extend(bytes);
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn a_warning_that_repeats_itself_ends_and_nothing_else_does() {
        let written = Written::default();
        let writer = written.clone();
        let log = subscriber(EnvFilter::new("info"), Format::Text, move || writer.clone(), false);
        tracing::subscriber::with_default(log, || {
            for number in 0..50 {
                tracing::warn!(number, "again");
                tracing::info!(number, "something else");
                tracing::debug!(number, "nobody asked for it");
            }
        });
        let text = String::from_utf8(written.0.lock().unwrap().clone()).unwrap();
        let counts = ["again", "something else", "nobody"].map(|it| text.matches(it).count());
        assert_eq!(counts, [10, 50, 0], "{text}");
    }
}
