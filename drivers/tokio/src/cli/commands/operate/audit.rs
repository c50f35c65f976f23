//! `audit …`: verifies and reads the node's signed audit log.

use std::io::Write as _;

use bitcraps_host::observe::audit;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_store::Identity;
use bitcraps_store::data_dir::DataDir;
use serde::Serialize;

use crate::cli::args::Audit;
use crate::cli::exit::Usage;
use crate::cli::output::{Output, grouped, quantity};

#[derive(Debug, Default, Serialize)]
struct View {
    entries: u64,
    /// The index of the first entry; nonzero if older files were removed.
    first: u64,
    from_ms: Option<u64>,
    to_ms: Option<u64>,
    events: SortedMap<String, u64>,
}

/// `bitcraps audit …`. Every subcommand verifies what it reads; the node may be running.
pub(crate) fn run(data_dir: &DataDir, command: Audit, output: Output) -> anyhow::Result<()> {
    let outside = Identity::outside(data_dir.directory())?;
    let outside = outside.ok_or_else(|| {
        Usage(format!("there is no identity in {}", data_dir.directory().display()))
    })?;
    let network = data_dir.genesis()?.network();
    let mut view = View::default();
    let mut broken_pipe = Ok(());
    let mut out = std::io::stdout().lock();
    let checked =
        audit::verify(data_dir.directory(), outside.address.peer, network, |entry, line| {
            view.from_ms.get_or_insert(entry.time_ms);
            view.to_ms = Some(entry.time_ms);
            let kind = serde_json::to_value(&entry.event).ok();
            let kind = kind.and_then(|value| Some(value.get("event")?.as_str()?.to_owned()));
            *view.events.entry(kind.unwrap_or_default()).or_default() += 1;
            if matches!(command, Audit::Export) && broken_pipe.is_ok() {
                let text = line.rsplit_once(' ').map_or(line, |(text, _)| text);
                broken_pipe = writeln!(out, "{}", bitcraps_api::user_text::json(text));
            }
        });
    drop(out);
    broken_pipe?;
    (view.entries, view.first) = checked?;
    match command {
        Audit::Export => Ok(()),
        Audit::Verify => output.answer(&view, || view.verdict()),
        Audit::Report => output.answer(&view, || view.words()),
    }
}

impl View {
    fn verdict(&self) -> String {
        let entries = quantity(self.entries, "event");
        match self.first {
            0 => format!("intact: {entries}, all signed by this node, with no gap up to the last"),
            first => format!(
                "intact: {entries}, all signed by this node, with no gap up to the last; the first \
                 {} are not in this directory",
                grouped(first)
            ),
        }
    }

    fn words(&self) -> String {
        let mut lines = vec![self.verdict()];
        for (kind, count) in &self.events {
            lines.push(format!("{kind:<14} {}", grouped(*count)));
        }
        lines.join("\n")
    }
}
