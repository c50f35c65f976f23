//! Craps without a node or a network: [`hands`] replays hands from a file, and [`strategy`] parses
//! betting strategies and simulates them.

pub mod hands;
pub mod strategy;
