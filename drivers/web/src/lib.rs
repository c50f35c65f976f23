#![cfg_attr(target_arch = "wasm32", no_std)]
//! The node of a page in a browser: the core's light node with a key of its own, which follows the
//! chain, has balances and tables proved, claims the chips of a ticket, signs bets and checks
//! receipts.
//!
//! [`Page`] is a state machine like those of the core: events go in, [`Output`]s come out, and time is
//! a parameter. The page's script (`page/node.js`) moves frames between it and one WebSocket, and
//! stores what it keeps. Requests and answers are JSON as in a node's local API.
//!
//! ```text
//!  page/node.js ──► abi.rs (wasm32 only) ──► Page ──► Stage: Mining ─► Joining ─► Following
//!                                             └─────► tasks: one for each question of the page
//! ```

extern crate alloc;

#[cfg(target_arch = "wasm32")]
mod abi;
mod bridge;
mod condition;
mod joining;
mod page;
mod question;
mod setup;
#[cfg(test)]
mod tests;
mod voucher;
mod watch;

pub use condition::Condition;
pub use page::{Happened, Output, Page, seed_of};
pub use question::Question;
pub use setup::{Server, Setup};
