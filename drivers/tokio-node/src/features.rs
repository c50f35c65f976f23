//! Advice for installing an optional feature. `cargo install` replaces the features of the
//! installed program, so the advice repeats those of the running build.

/// The optional features, and whether to name each in order to get this build.
const FEATURES: [(&str, bool); 4] = [
    ("internet", cfg!(feature = "internet")),
    ("s3", cfg!(feature = "s3")),
    ("bluetooth", cfg!(all(feature = "bluetooth", not(feature = "bluetooth-vendored")))),
    ("bluetooth-vendored", cfg!(feature = "bluetooth-vendored")),
];

/// Returns the command that installs this build's features and the `missing` one.
pub fn install_command(missing: &str) -> String {
    let built = FEATURES.into_iter().filter_map(|(name, is_built)| is_built.then_some(name));
    let mut features: Vec<&str> = built.collect();
    features.push(missing);
    format!("cargo install --locked --path drivers/tokio --features {}", features.join(","))
}
