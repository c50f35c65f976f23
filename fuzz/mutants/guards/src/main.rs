//! Rewrites source files of the core in place, so that each guard of a message handler can be
//! switched off at run time: `bitcraps-guards FILE…`. Prints the id and name of each guard.
//!
//! `../README.md` defines handlers and guards, and `../switches.rs` has the switches.

mod finder;
#[cfg(test)]
mod tests;

use std::{env, fs};

use finder::{Guard, Shape};

fn main() -> Result<(), String> {
    for path in env::args().skip(1) {
        let source = fs::read_to_string(&path).map_err(|error| format!("{path}: {error}"))?;
        let guards = finder::find(&path, &source).map_err(|error| format!("{path}: {error}"))?;
        for guard in &guards {
            println!("{}\t{}", id_of(guard), guard.name);
        }
        fs::write(&path, with_switches(&source, &guards))
            .map_err(|error| format!("{path}: {error}"))?;
    }
    Ok(())
}

/// The FNV-1a hash of the name. Unlike a count, it does not change with other guards, so rebuilds
/// stay incremental. The top bit keeps it apart from the numbers of the planted bugs.
fn id_of(guard: &Guard) -> u32 {
    let mix = |hash: u32, byte: u8| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
    guard.name.bytes().fold(0x811c_9dc5, mix) | 1 << 31
}

/// Inserts the switches. Line numbers do not change.
fn with_switches(source: &str, guards: &[Guard]) -> String {
    let mut insertions = Vec::new();
    for guard in guards {
        let id = id_of(guard);
        let call = |switch| (format!("crate::mutants::{switch}({id}, "), ")".to_owned());
        let (before, after) = match guard.shape {
            Shape::Refuses => call("refuses"),
            Shape::Permits => call("permits"),
            Shape::Checks => call("checks"),
            Shape::RefusesIfLet => {
                (String::new(), format!(" && crate::mutants::refuses({id}, true)"))
            }
        };
        insertions.extend([(guard.range.start, before), (guard.range.end, after)]);
    }
    insertions.sort_by_key(|(offset, _)| *offset);
    let mut rewritten = source.to_owned();
    for (offset, text) in insertions.iter().rev() {
        rewritten.insert_str(*offset, text);
    }
    rewritten
}
