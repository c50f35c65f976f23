//! The group Start: `host` and `join`. Its other commands have their own modules: `play` in
//! [`screen`](crate::cli::screen), [`dev`](crate::cli::dev) and [`manual`](crate::cli::manual).

pub(crate) mod host;
pub(crate) mod join;
