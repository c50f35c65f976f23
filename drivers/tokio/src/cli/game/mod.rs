//! A hosted game as any member's node sees it: lookups, operations and text. The commands, the
//! screen and the running [`night`](super::night) share them.

pub(crate) mod condition;
pub(crate) mod find;
pub(crate) mod honours;
pub(crate) mod invitation;
mod link;
pub(crate) mod operation;
pub(crate) mod page;
pub(crate) mod plan;
pub(crate) mod progress;
pub(crate) mod room;
pub(crate) mod scores;
pub(crate) mod standings;
pub(crate) mod text;
pub(crate) mod tournament;
pub(crate) mod unseat;
