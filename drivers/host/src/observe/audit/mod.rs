//! The audit log: a tamper-evident record of a node's security-relevant events.
//!
//! Each line is an event that the node signed together with the hash of the previous line, so
//! lines cannot be forged, changed, removed or reordered. The log alone does not reveal truncation
//! at its end. Long logs are rotated, and the hash chain continues across files.

mod auditor;
mod event;
mod line;
mod log;
mod verify;
mod writer;

use std::fs;
use std::io;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::mpsc::TrySendError;

use bitcraps_protocol::identity::{Keypair, NetworkId, PeerId};

pub use auditor::{Auditor, Waiting};
use bitcraps_store::data_dir::AUDIT_DIRECTORY;
pub use event::Event;
pub use line::Entry;
pub use verify::verify;
pub(crate) use writer::{Writer, report};

use crate::runtime::Handle;

const LINE_BYTES: u64 = 64 * 1024;
/// The capacity of the event queue. Further events are dropped and counted.
const QUEUE_CAPACITY: usize = 4096;

/// An error in reading, writing or verifying the audit log.
#[derive(Debug, thiserror::Error)]
pub enum AuditError {
    /// A file could not be read or written.
    #[error("cannot use {path}: {source}", path = .path.display())]
    Io {
        /// The file.
        path: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
    /// A line failed verification.
    #[error(
        "{path}, line {line}: {what}; nothing from there on can be trusted",
        path = .path.display()
    )]
    Broken {
        /// The file.
        path: PathBuf,
        /// The line number, starting at 1.
        line: u64,
        /// The reason.
        what: &'static str,
    },
}

fn failed(path: &Path) -> impl FnOnce(io::Error) -> AuditError + use<> {
    let path = path.to_owned();
    move |source| AuditError::Io { path, source }
}

/// The port of the most recent logged start that accepted peers. Signatures are not verified.
pub(crate) fn last_port(data_dir: &Path) -> Option<u16> {
    let paths = log_files(&data_dir.join(AUDIT_DIRECTORY)).ok()?;
    let port = |text: &str| {
        let Event::Started { listen, .. } = line::Signed::parse(text).ok()?.entry.event else {
            return None;
        };
        listen.rsplit_once(':')?.1.parse().ok()
    };
    paths.iter().rev().find_map(|path| fs::read_to_string(path).ok()?.lines().rev().find_map(port))
}

pub(crate) const AUDIT_ADVICE: &str = "check the disk and the permissions of `audit/` in the data \
    directory, or move a damaged `audit/` away; a running node retries within a minute";

/// Fails if [`start`] could not continue the log. It changes nothing.
pub(crate) fn check(data_dir: &Path, peer: PeerId, network: NetworkId) -> Result<(), AuditError> {
    log::End::find(data_dir, peer, network).map(drop)
}

/// Logs `first`, then the notices of the node behind `handle` and the events from `auditor`. The
/// writer thread exits when the node has stopped and every [`Auditor`] is dropped.
pub fn start(
    data_dir: &Path,
    keypair: Keypair,
    network: NetworkId,
    handle: &Handle,
    events: (&Auditor, Waiting),
    first: Event,
) -> Result<(), AuditError> {
    let mut writer = Writer::new(data_dir, keypair, network, first);
    writer.flush()?;
    handle.services().works("audit");
    spawn(writer, handle, events);
    Ok(())
}

/// Starts the writer thread, which also retries a log that could not be opened.
pub(crate) fn spawn(
    writer: Writer,
    handle: &Handle,
    (auditor, Waiting(receiver)): (&Auditor, Waiting),
) {
    let sender = auditor.sender.clone();
    let mut missed = 0;
    handle.subscribe(move |notice| {
        if missed > 0 && sender.try_send(Event::Missed { events: missed }).is_ok() {
            missed = 0;
        }
        match Event::of(notice).map_or(Ok(()), |event| sender.try_send(event)) {
            Ok(()) => ControlFlow::Continue(()),
            Err(TrySendError::Full(_)) => {
                missed += 1;
                ControlFlow::Continue(())
            }
            Err(TrySendError::Disconnected(_)) => ControlFlow::Break(()),
        }
    });
    let links = handle.links();
    std::thread::spawn(move || writer.run(&receiver, &links));
}

/// The files of the log, oldest first.
fn log_files(directory: &Path) -> Result<Vec<PathBuf>, AuditError> {
    let mut files = bitcraps_store::files::entries(directory).map_err(failed(directory))?;
    // Others are not ours, such as a Mac's `._NAME` or a sync tool's conflict copy.
    let number =
        |path: &Path| path.file_name()?.to_str()?.strip_suffix(".log")?.parse::<u64>().ok();
    files.retain(|path| number(path).is_some());
    files.sort();
    Ok(files)
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::wire::Hash;

    use super::log::Log;
    use super::*;

    const NETWORK: NetworkId = Hash([5; 32]);

    fn keypair() -> Keypair {
        Keypair::from_seed([6; 32])
    }

    fn event(height: u64) -> Event {
        Event::Done { transaction: "00".into(), height, table: None }
    }

    /// A log of `count` events in files of a few lines each.
    fn written(data_dir: &Path, count: u64) {
        let mut log = Log::open(data_dir, keypair(), NETWORK).unwrap();
        log.file_bytes = 700;
        for height in 0..count {
            log.append(1_800_000_000_000, event(height)).unwrap();
        }
    }

    fn read(data_dir: &Path) -> Result<(u64, u64), AuditError> {
        verify(data_dir, keypair().peer(), NETWORK, |_, _| {})
    }

    #[test]
    fn files_of_other_programs_are_ignored() {
        let directory = tempfile::tempdir().unwrap();
        written(directory.path(), 3);
        for name in ["._00000000000000000000.log", "00000000000000000000 (1).log", "notes.log"] {
            fs::write(directory.path().join(AUDIT_DIRECTORY).join(name), "\0\u{5}Mac OS X\n")
                .unwrap();
        }
        written(directory.path(), 1);
        assert_eq!(read(directory.path()).unwrap(), (4, 0));
    }

    #[test]
    fn log_continues_across_files_and_restarts() {
        let directory = tempfile::tempdir().unwrap();
        assert_eq!(read(directory.path()).unwrap(), (0, 0));
        written(directory.path(), 7);
        written(directory.path(), 5);
        assert!(log_files(&directory.path().join(AUDIT_DIRECTORY)).unwrap().len() > 2);
        assert_eq!(read(directory.path()).unwrap(), (12, 0));
        let mut heights = Vec::new();
        verify(directory.path(), keypair().peer(), NETWORK, |entry, _| {
            if let Event::Done { height, .. } = entry.event {
                heights.push(height);
            }
        })
        .unwrap();
        assert_eq!(heights, [0, 1, 2, 3, 4, 5, 6, 0, 1, 2, 3, 4]);
    }

    #[test]
    fn changed_removed_or_reordered_lines_are_detected() {
        let directory = tempfile::tempdir().unwrap();
        written(directory.path(), 3);
        let path = log_files(&directory.path().join(AUDIT_DIRECTORY)).unwrap().remove(0);
        let bytes = fs::read(&path).unwrap();
        for position in 0..bytes.len() {
            let mut changed = bytes.clone();
            changed[position] ^= 0x01;
            fs::write(&path, changed).unwrap();
            assert!(read(directory.path()).is_err(), "byte {position}");
        }
        let text = String::from_utf8(bytes).unwrap();
        let lines: Vec<&str> = text.lines().collect();
        for order in [vec![1, 0, 2], vec![0, 2], vec![1, 2], vec![0, 0, 1, 2]] {
            let shuffled: String = order.iter().map(|at| format!("{}\n", lines[*at])).collect();
            fs::write(&path, shuffled).unwrap();
            assert!(read(directory.path()).is_err(), "{order:?}");
        }
        fs::write(&path, &text).unwrap();
        let stranger = Keypair::from_seed([7; 32]).peer();
        assert!(verify(directory.path(), stranger, NETWORK, |_, _| {}).is_err());
        let elsewhere = verify(directory.path(), keypair().peer(), Hash([1; 32]), |_, _| {});
        assert!(elsewhere.is_err());
    }

    #[test]
    fn partial_line_is_truncated_on_open() {
        let directory = tempfile::tempdir().unwrap();
        written(directory.path(), 2);
        let path = log_files(&directory.path().join(AUDIT_DIRECTORY)).unwrap().remove(0);
        let bytes = fs::read(&path).unwrap();
        fs::write(&path, &bytes[..bytes.len() - 9]).unwrap();
        assert!(read(directory.path()).is_err());
        written(directory.path(), 1);
        assert_eq!(read(directory.path()).unwrap(), (2, 0));
    }

    #[test]
    #[cfg(unix)]
    fn log_continues_after_every_power_cut() {
        let parent = tempfile::tempdir().unwrap();
        let home = parent.path().join("node");
        fs::create_dir(&home).unwrap();
        let mut trace = bitcraps_store::files::crash::Trace::begin(&home).unwrap();
        trace.record(|trace| {
            let mut log = Log::open(&home, keypair(), NETWORK).unwrap();
            log.file_bytes = 5000;
            for _ in 0..4 {
                (0..10).for_each(|height| log.append(0, event(height)).unwrap());
                log.sync().unwrap();
                trace.acknowledge().unwrap();
            }
        });
        for crash in trace.crashes(100, None).unwrap() {
            crash.state.write_to(&home).unwrap();
            written(&home, 1);
            let (count, first) = read(&home).unwrap();
            assert!(count > 10 * crash.acknowledged as u64 && first == 0, "{crash:?}");
        }
    }

    #[test]
    fn stray_zero_is_damage_and_drops_nothing() {
        let directory = tempfile::tempdir().unwrap();
        written(directory.path(), 3);
        let path = log_files(&directory.path().join(AUDIT_DIRECTORY)).unwrap().remove(0);
        let mut bytes = fs::read(&path).unwrap();
        bytes[511] = 0;
        fs::write(&path, &bytes).unwrap();
        assert!(Log::open(directory.path(), keypair(), NETWORK).is_err());
        assert_eq!(fs::read(&path).unwrap(), bytes);
    }

    #[test]
    fn opening_verifies_only_the_last_line_and_its_link() {
        for (line, can_continue) in [(0, true), (7, true), (8, false), (9, false)] {
            let directory = tempfile::tempdir().unwrap();
            let open = || Log::open(directory.path(), keypair(), NETWORK);
            let mut log = open().unwrap();
            (0..10).for_each(|height| log.append(0, event(height)).unwrap());
            let path = log_files(&directory.path().join(AUDIT_DIRECTORY)).unwrap().remove(0);
            let text = fs::read_to_string(&path).unwrap();
            fs::write(&path, text.replace(&format!("\"height\":{line}"), "\"height\":77")).unwrap();
            let is_named =
                |error| matches!(error, AuditError::Broken { line: at, .. } if at == line + 1);
            assert_eq!(open().map(drop).map_err(is_named), can_continue.then_some(()).ok_or(true));
            assert!(read(directory.path()).is_err_and(is_named), "line {line}");
        }
    }

    #[test]
    fn pruned_log_reports_its_first_entry() {
        let directory = tempfile::tempdir().unwrap();
        written(directory.path(), 12);
        let all = log_files(&directory.path().join(AUDIT_DIRECTORY)).unwrap();
        fs::remove_file(&all[0]).unwrap();
        let (count, first) = read(directory.path()).unwrap();
        assert!(first > 0 && first + count == 12);
        fs::remove_file(&all[2]).unwrap();
        assert!(read(directory.path()).is_err() || all.len() == 3, "a gap is no beginning");
    }
}
