//! `bugreport`: collects diagnostics into one archive, without secrets, and lists its contents.

use std::fs;
use std::path::PathBuf;

use bitcraps_host::config::Overrides;
use bitcraps_store::data_dir::DataDir;
use bitcraps_tokio::api_client::Client;
use bitcraps_tokio_node::backup::unix_seconds;
use flate2::Compression;
use flate2::write::GzEncoder;
use serde::Serialize;
use serde_json::json;

use super::doctor::{Diagnosis, diagnose};
use crate::cli::output::{Output, file, grouped};

/// The prefix of a ticket, before its version digit. Tickets grant access and carry chips.
const TICKET: &str = "ticket";

#[derive(Serialize)]
struct View {
    file: String,
    contains: Vec<ArchiveEntry>,
}

#[derive(Serialize)]
struct ArchiveEntry {
    name: &'static str,
    bytes: usize,
    about: &'static str,
}

pub(crate) async fn run(
    flags: Overrides,
    out: Option<PathBuf>,
    output: Output,
) -> anyhow::Result<()> {
    let Diagnosis { health, mut settings, config, condition } = diagnose(flags).await;
    // A plugin's command line may contain a password.
    for plugin in settings.iter_mut().filter(|setting| setting.name == "plugin") {
        plugin.value.truncate(plugin.value.find(':').unwrap_or_default());
    }
    let data_dir = DataDir::new(&config.data_dir.value);
    let client = Client::new(data_dir.directory());
    let mut parts = vec![
        ("doctor.json", "output of `bitcraps doctor`", pretty(&health)),
        ("settings.json", "all settings and their sources", pretty(&settings)),
        ("machine.json", "version, OS, CPU count and memory", pretty(&machine())),
        (
            "files.json",
            "names and sizes of the files in the data directory",
            pretty(&files(&data_dir)),
        ),
    ];
    let responds = condition.is_some();
    if let Some(mut condition) = condition {
        // So may its error output.
        condition.plugins.iter_mut().for_each(|plugin| plugin.reason = None);
        parts.push(("status.json", "the node's view of its network", pretty(&condition)));
    }
    if responds && let Ok(recent) = client.diagnostics().await {
        parts.push(("diagnostics.json", "recent failed views and other events", pretty(&recent)));
    }
    if responds && let Ok(mut lines) = client.metrics().await {
        let mut text = Vec::new();
        while let Ok(Some(line)) = lines.next().await {
            text.extend_from_slice(&line);
        }
        parts.push(("metrics.txt", "the node's metrics", String::from_utf8_lossy(&text).into()));
    }
    let path = out.unwrap_or_else(|| format!("bitcraps-report-{}.tar.gz", unix_seconds()).into());
    let mut archive = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::default()));
    let mut contains = Vec::new();
    for (name, about, text) in parts {
        let text = redact_tickets(&text);
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        header.set_mode(0o600);
        header.set_mtime(unix_seconds());
        archive.append_data(&mut header, format!("bitcraps-report/{name}"), text.as_bytes())?;
        contains.push(ArchiveEntry { name, bytes: text.len(), about });
    }
    let packed = archive.into_inner()?.finish()?;
    file::replace(&path, &packed, is_report)?;
    let view = View { file: path.display().to_string(), contains };
    output.answer(&view, || {
        let line = |part: &ArchiveEntry| {
            format!("  {:<16} {:>8} bytes: {}", part.name, grouped(part.bytes as u64), part.about)
        };
        let lines = view.contains.iter().map(line).collect::<Vec<_>>().join("\n");
        format!(
            "wrote {}, containing:\n{lines}\nIt includes peer addresses but no keys, passphrases \
             or tickets. Please also attach the end of the node's log.",
            view.file
        )
    })
}

/// Returns whether a file with this `start` is a report. An exported game is such an archive too.
fn is_report(start: &[u8]) -> bool {
    let mut archive = tar::Archive::new(flate2::read::GzDecoder::new(start));
    let first = archive.entries().ok().and_then(|mut entries| entries.next()?.ok());
    first.is_some_and(|entry| entry.path().is_ok_and(|path| path.ends_with("doctor.json")))
}

fn pretty(value: &impl Serialize) -> String {
    serde_json::to_string_pretty(value).unwrap_or_default()
}

fn machine() -> serde_json::Value {
    let line = |path: &str| fs::read_to_string(path).ok().map(|text| text.trim().to_owned());
    let memory = line("/proc/meminfo").and_then(|text| text.lines().next().map(str::to_owned));
    json!({
        "version": env!("CARGO_PKG_VERSION"),
        "system": std::env::consts::OS,
        "architecture": std::env::consts::ARCH,
        "kernel": line("/proc/version"),
        "processors": std::thread::available_parallelism().map_or(0, usize::from),
        "memory": memory,
    })
}

fn files(data_dir: &DataDir) -> serde_json::Value {
    let list = |directory: PathBuf| {
        let entries = fs::read_dir(directory).into_iter().flatten().flatten();
        let entry = |entry: fs::DirEntry| {
            let bytes = entry.metadata().ok()?.len();
            Some((entry.file_name().to_string_lossy().into_owned(), bytes.into()))
        };
        entries.filter_map(entry).collect::<serde_json::Map<_, _>>()
    };
    let directory = data_dir.directory();
    json!({ "": list(directory.to_owned()), "journal": list(directory.join("journal")) })
}

fn redact_tickets(text: &str) -> String {
    let mut pieces = text.split(TICKET);
    let mut clean = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        clean.push_str(TICKET);
        let rest = piece.trim_start_matches(|letter: char| letter.is_ascii_alphanumeric());
        let is_ticket = piece.starts_with(|letter: char| letter.is_ascii_digit());
        clean.push_str(if is_ticket { "…" } else { &piece[..piece.len() - rest.len()] });
        clean.push_str(rest);
    }
    clean
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tickets_are_redacted() {
        let text = "join ticket1pgmkhq7, \"ticket2abc\"; a ticket or tickets, ticket1";
        let clean = "join ticket…, \"ticket…\"; a ticket or tickets, ticket…";
        assert_eq!(redact_tickets(text), clean);
        assert_eq!(redact_tickets("http://pi/#ticket3a7bc end"), "http://pi/#ticket… end");
    }
}
