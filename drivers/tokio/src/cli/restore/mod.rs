//! Recovery of a game or a node: advice on the next step, and the sources to restore from. The
//! store's `rescue` module makes the decisions.

pub(crate) mod advice;
pub(crate) mod archive;
pub(crate) mod backup_wait;
pub(crate) mod friends;
pub(crate) mod reset;
