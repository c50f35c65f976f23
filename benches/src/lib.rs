//! Code shared by the benchmarks: the cases that are measured, and a clock that counts CPU time
//! only.
//!
//! Each file in `benches/` states its questions in its opening paragraph. `README.md` has the
//! latest answers.

#[cfg(feature = "clock")]
pub mod agreement;
#[cfg(feature = "clock")]
pub mod all_to_all;
pub mod cases;
#[cfg(feature = "clock")]
mod clock;
#[cfg(feature = "clock")]
pub mod networks;

#[cfg(feature = "clock")]
pub use clock::{CpuTime, cpu_time, criterion};
