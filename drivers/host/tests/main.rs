//! The integration tests, in one binary. A file in this directory runs only if it is listed here.

mod golden;
mod layers;
