//! Operating system facilities: clocks, memory limits, local sockets and locks.

pub mod clock;
pub(crate) mod memory;
pub(crate) mod process;
pub mod socket;
pub(crate) mod sync;
