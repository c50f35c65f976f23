//! Code shared by all kinds of node.

pub(crate) mod compact;
pub(crate) mod newcomer;
pub(crate) mod output;
pub(crate) mod packet;
pub(crate) mod sealing;
pub(crate) mod status;
