//! The commands, in the groups of `bitcraps -h`. A command takes its parsed arguments, calls the
//! node or a shared module, and prints the result.

pub(crate) mod account;
pub(crate) mod hosting;
pub(crate) mod network;
pub(crate) mod operate;
pub(crate) mod play;
pub(crate) mod shell;
pub(crate) mod start;
