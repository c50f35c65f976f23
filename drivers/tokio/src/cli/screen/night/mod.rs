//! The game that is hosted at the table: its lobby, re-buys, standings and rematch, and the owner's
//! tools.
//!
//! Their state and keys are in [`model::night`](super::model::night). [`draw`] renders them,
//! [`feed`] fetches the game, and [`plain`] offers the same in line mode.

pub(super) mod draw;
pub(super) mod feed;
pub(super) mod plain;
pub(super) mod text;
