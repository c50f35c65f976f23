//! The group Host: `game`, `table`, `invite` and `standings`. The command `host` is in
//! [`start`](super::start).

pub(crate) mod game;
pub(crate) mod invite;
pub(crate) mod standings;
pub(crate) mod table;
