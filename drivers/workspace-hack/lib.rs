//! Makes `cargo run` at the root and `cargo test` share their compiled crates.
//!
//! Cargo compiles a crate again for each set of features, and only tests enable those of
//! dev-dependencies. This empty crate enables the same features on ordinary dependencies. Nothing
//! depends on it, so `cargo install` and any build with `--package` are not affected.
//! `.ci/features` checks both.
