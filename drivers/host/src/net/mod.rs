//! Network code that every driver shares, whichever async runtime it uses.

mod adapters;
#[doc(hidden)]
pub mod client;
pub mod forwarded;
pub mod interfaces;
pub mod lan;
pub mod tcp;
pub mod via;
