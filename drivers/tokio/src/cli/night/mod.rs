//! The tasks that run a hosted game inside `bitcraps host`: the start of a night, the director's
//! driver, the bots, and the reports to the host. The rules of a night are in the core.

pub(crate) mod announce;
pub(crate) mod backups;
pub(crate) mod bots;
pub(crate) mod director;
pub(crate) mod fast_clock;
pub(crate) mod halt;
mod key_requests;
pub(crate) mod news;
pub(crate) mod reach;
mod received;
mod signal;
pub(crate) mod start;
pub(crate) mod stop;
pub(crate) mod stored;
