//! Tells the program the kind of build. `debug_assertions` does not: the profile `dev` has none.

use std::env;

fn main() -> Result<(), env::VarError> {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-env=BUILD_PROFILE={}", env::var("PROFILE")?);
    Ok(())
}
