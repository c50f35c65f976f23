//! The released names of renamed items, which the crate root re-exports.

pub use crate::request::PageRequest as Question;
