//! Log line formatting.

use std::fmt;
use std::sync::Arc;

use bitcraps_api::user_text;
use serde::{Serialize, Serializer};
use serde_json::Value;
use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::field::RecordFields;
use tracing_subscriber::fmt::format::{self, FormatEvent, FormatFields, Full, Writer};
use tracing_subscriber::fmt::time::{FormatTime as _, SystemTime};
use tracing_subscriber::fmt::{FmtContext, format as text};
use tracing_subscriber::registry::LookupSpan;

use super::Format;
use super::repeats::Repeats;

pub(super) struct Lines {
    format: Format,
    text: format::Format<Full>,
    repeats: Arc<Repeats>,
}

impl Lines {
    pub(super) fn new(format: Format, repeats: Arc<Repeats>) -> Self {
        Self { format, text: text(), repeats }
    }
}

impl<S, N> FormatEvent<S, N> for Lines
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(
        &self,
        context: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let suppressed = self.repeats.take_suppressed(event);
        if self.format == Format::Text {
            if suppressed > 0 {
                writeln!(writer, "({suppressed} messages like the next were suppressed)")?;
            }
            return self.text.format_event(context, writer, event);
        }
        writer.write_str(&Fields::of(event, suppressed).line(self.format))
    }
}

/// Returns the line that stands in for `dropped` lines. No filter or rate limit applies to it.
pub(super) fn dropped_notice(format: Format, dropped: u64) -> String {
    let message = "the output was blocked, and lines were dropped";
    if format == Format::Text {
        return format!("warning: {message}: {dropped}\n");
    }
    let mut fields = Fields::new(Level::WARN, "bitcraps_host::observe::log");
    fields.put("message", message);
    fields.put("dropped", dropped);
    fields.line(format)
}

/// Formats the fields of a text line, which may contain users' text, as one harmless line.
pub(super) struct SanitizedFields;

impl<'w> FormatFields<'w> for SanitizedFields {
    fn format_fields<R: RecordFields>(&self, mut writer: Writer<'w>, fields: R) -> fmt::Result {
        let mut text = String::new();
        format::DefaultFields::new().format_fields(Writer::new(&mut text), fields)?;
        writer.write_str(&user_text::line(&text))
    }
}

struct Fields(Vec<(String, Value)>);

impl Fields {
    fn new(level: Level, target: &str) -> Self {
        let mut time = String::new();
        // Writing to a string cannot fail.
        let _ = SystemTime.format_time(&mut Writer::new(&mut time));
        let mut fields = Self(Vec::new());
        fields.put("time", time);
        fields.put("level", level.as_str().to_lowercase());
        fields.put("target", target);
        fields
    }

    fn of(event: &Event<'_>, suppressed: u64) -> Self {
        let mut fields = Self::new(*event.metadata().level(), event.metadata().target());
        event.record(&mut fields);
        if suppressed > 0 {
            fields.put("left_out", suppressed);
        }
        fields
    }

    fn put(&mut self, name: &str, value: impl Into<Value>) {
        self.0.push((name.to_owned(), value.into()));
    }

    fn line(&self, format: Format) -> String {
        let line = match format {
            Format::Logfmt => self.logfmt(),
            Format::Text | Format::Json => {
                serde_json::to_string(self).expect("the keys are strings")
            }
        };
        user_text::json(&line) + "\n"
    }

    /// Formats the fields as `name=value` pairs. Ambiguous values are quoted as in JSON.
    fn logfmt(&self) -> String {
        let is_plain = |text: &str| {
            let plain = |letter: char| letter.is_ascii_graphic() && !"\"=\\".contains(letter);
            !text.is_empty() && text.chars().all(plain)
        };
        let pair = |(name, value): &(String, Value)| match value {
            Value::String(text) if is_plain(text) => format!("{name}={text}"),
            value => format!("{name}={value}"),
        };
        self.0.iter().map(pair).collect::<Vec<_>>().join(" ")
    }
}

impl Serialize for Fields {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().map(|(name, value)| (name, value)))
    }
}

impl Visit for Fields {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let text = format!("{value:?}");
        // Heights, views and link ids are numbers recorded through `Display`.
        match text.parse::<u64>() {
            Ok(number) if number.to_string() == text => self.put(field.name(), number),
            _ => self.put(field.name(), text),
        }
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.put(field.name(), value);
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.put(field.name(), value);
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.put(field.name(), value);
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.put(field.name(), value);
    }
}

#[cfg(test)]
mod tests {
    use tracing_subscriber::layer::SubscriberExt as _;
    use tracing_subscriber::{fmt, registry};

    use super::*;

    /// Formats an event whose fields need escaping.
    fn written(format: Format) -> String {
        let file = tempfile::NamedTempFile::new().unwrap();
        let layer = fmt::layer().event_format(Lines::new(format, Arc::default()));
        let layer = layer.with_writer(file.reopen().unwrap()).with_ansi(false);
        tracing::subscriber::with_default(registry().with(layer), || {
            let height = format_args!("7");
            tracing::warn!(%height, table = 3, peer = "a\nb=\"c\"", reason = "", "it is odd");
        });
        std::fs::read_to_string(file).unwrap()
    }

    #[test]
    fn each_event_is_one_machine_readable_line() {
        let json = written(Format::Json);
        let fields: Value = serde_json::from_str(&json).unwrap();
        assert_eq!(json.matches('\n').count(), 1);
        let expected = (&Value::from("warn"), &Value::from(7), &Value::from("a\nb=\"c\""));
        assert_eq!((&fields["level"], &fields["height"], &fields["peer"]), expected);
        assert_eq!(fields["message"], "it is odd");

        let logfmt = written(Format::Logfmt);
        assert_eq!(logfmt.matches('\n').count(), 1);
        for field in ["level=warn", "height=7", "table=3", r#"peer="a\nb=\"c\"""#, r#"reason="""#] {
            assert!(logfmt.contains(&format!(" {field}")), "{logfmt}");
        }
        assert!(logfmt.contains("message=\"it is odd\""), "{logfmt}");
    }
}
