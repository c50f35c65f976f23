//! Operating system facilities: clocks, memory and file limits, local sockets and locks.

pub mod clock;
pub(crate) mod memory;
pub mod open_files;
pub(crate) mod process;
pub mod socket;
pub(crate) mod sync;
