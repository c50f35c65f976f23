//! The switches of the mutants. `fuzz/mutants/run` adds this module to its copy of the core.
//!
//! A mutant is a dropped guard or a planted bug, and has a number. At most one is active. It is
//! *reached* where it would take effect.

use core::sync::atomic::{AtomicU32, Ordering};
use std::io::Write;
use std::sync::{LazyLock, Mutex};
use std::vec::Vec;
use std::{env, format, fs};

/// The active mutant, or 0.
static ACTIVE: LazyLock<AtomicU32> = LazyLock::new(|| {
    let number = env::var("BITCRAPS_MUTANT").map(|text| text.parse().expect("it is a number"));
    AtomicU32::new(number.unwrap_or(0))
});

static REACHED: Mutex<Vec<u32>> = Mutex::new(Vec::new());

/// Activates a mutant, or none with 0.
pub fn activate(mutant: u32) {
    ACTIVE.store(mutant, Ordering::Relaxed);
}

/// Returns the mutants that were reached since the last call.
pub fn take_reached() -> Vec<u32> {
    core::mem::take(&mut REACHED.lock().expect("no holder panics"))
}

/// Whether a planted bug is active.
pub(crate) fn bug(number: u32) -> bool {
    reach(number)
}

/// Returns a condition that refuses a message, or false if the guard is dropped.
pub(crate) fn refuses(guard: u32, condition: bool) -> bool {
    condition && !reach(guard)
}

/// Returns a condition that a message must meet, or true if the guard is dropped.
pub(crate) fn permits(guard: u32, condition: bool) -> bool {
    condition || reach(guard)
}

/// Returns the result of a check without its value, or success if the guard is dropped.
pub(crate) fn checks<T: Fallible>(guard: u32, result: T) -> T::Unit {
    result.forgive_if(|| reach(guard))
}

/// The operand of `?`.
pub(crate) trait Fallible {
    type Unit;

    fn forgive_if(self, forgives: impl FnOnce() -> bool) -> Self::Unit;
}

impl<T, E> Fallible for Result<T, E> {
    type Unit = Result<(), E>;

    fn forgive_if(self, forgives: impl FnOnce() -> bool) -> Self::Unit {
        self.map(drop).or_else(|error| if forgives() { Ok(()) } else { Err(error) })
    }
}

impl<T> Fallible for Option<T> {
    type Unit = Option<()>;

    fn forgive_if(self, forgives: impl FnOnce() -> bool) -> Self::Unit {
        self.map(drop).or_else(|| forgives().then_some(()))
    }
}

/// Notes that a mutant is reached, and returns whether it is active.
fn reach(mutant: u32) -> bool {
    let mut reached = REACHED.lock().expect("no holder panics");
    if !reached.contains(&mutant) {
        reached.push(mutant);
        // A unit test cannot be asked afterwards.
        if cfg!(test)
            && let Some(path) = env::var_os("BITCRAPS_REACHED")
        {
            let file = fs::File::options().append(true).open(path);
            let line = format!("{mutant}\n");
            file.and_then(|mut file| file.write_all(line.as_bytes())).expect("the file exists");
        }
    }
    ACTIVE.load(Ordering::Relaxed) == mutant
}
