//! Compares two traces and shows the first event in which they differ.

use std::fmt::Write as _;
use std::path::Path;

use anyhow::{Context as _, ensure};

use crate::recorder::{ENTRY_BYTES, Happening, Kind, MAGIC};

/// Number of common events shown before the first difference.
const CONTEXT: usize = 5;
/// The size limit of a trace, which is compared in memory.
const TRACE_BYTES: usize = 3 << 30;

/// Reads a trace file.
pub fn read(path: &Path) -> anyhow::Result<Vec<Happening>> {
    let entries = bitcraps_api::user_file::read_after(MAGIC.as_slice(), path, TRACE_BYTES)?;
    let entries = entries.with_context(|| format!("{} is not a trace", path.display()))?;
    let (entries, rest) = entries.as_chunks::<ENTRY_BYTES>();
    ensure!(rest.is_empty(), "{} ends within an event", path.display());
    let all: Option<Vec<Happening>> = entries.iter().map(Happening::from_bytes).collect();
    all.with_context(|| format!("{} holds an unknown kind of event", path.display()))
}

/// Returns the index of the first event that differs, found by bisection.
pub fn first_difference(one: &[Happening], other: &[Happening]) -> Option<usize> {
    let common = one.len().min(other.len());
    // Every event contains the digest of all events before it, so equal events have equal pasts.
    let equal = |index: usize| one[index] == other[index];
    let (mut low, mut high) = (0, common);
    while low < high {
        let middle = low.midpoint(high);
        if equal(middle) { low = middle + 1 } else { high = middle }
    }
    (low < common || one.len() != other.len()).then_some(low)
}

/// Describes the first difference of two traces, or returns `None` if they are equal.
pub fn describe(one: &[Happening], other: &[Happening]) -> Option<String> {
    let index = first_difference(one, other)?;
    let mut text = format!("the traces differ from event {index} on\n");
    for happening in &one[index.saturating_sub(CONTEXT)..index] {
        let _ = writeln!(text, "  both  {}", line(happening));
    }
    for (name, trace) in [("one", one), ("other", other)] {
        let what = trace.get(index).map_or_else(|| "end of the trace".to_owned(), line);
        let _ = writeln!(text, "  {name:<5} {what}");
    }
    Some(text)
}

fn line(happening: &Happening) -> String {
    let Happening { at, kind, node, what, digest } = happening;
    match kind {
        Kind::Checkpoint => format!("{:>12} µs  checkpoint {what:016x}{digest:016x}", at),
        _ => format!("{at:>12} µs  node {node:<3} {kind:?} {what} [{digest:016x}]"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn trace(length: u64, wrong_from: u64) -> Vec<Happening> {
        let digest = |at: u64| if at >= wrong_from { at + 1_000 } else { at };
        (0..length)
            .map(|at| Happening { at, kind: Kind::Tick, node: 0, what: 0, digest: digest(at) })
            .collect()
    }

    #[test]
    fn the_first_event_that_differs_is_found() {
        let right = trace(100, 1_000);
        for from in [0, 1, 50, 99] {
            assert_eq!(first_difference(&right, &trace(100, from)), Some(from as usize));
        }
        assert_eq!(first_difference(&right, &trace(100, 1_000)), None);
        assert_eq!(first_difference(&right, &trace(70, 1_000)), Some(70));
        let text = describe(&right, &trace(100, 50)).unwrap();
        assert!(text.contains("event 50"), "{text}");
    }
}
