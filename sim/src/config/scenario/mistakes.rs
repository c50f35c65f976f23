//! Advice on options that probably do not mean what was intended.

use super::NetworkOptions;
use super::units::Amount;
use crate::canary;
use crate::config::{MILLION, RunConfig};

/// The Jaro-Winkler similarity from which a name counts as mistyped.
const SIMILAR: f64 = 0.85;

/// Suggests the flaw that an unknown name resembles, or lists all flaws.
#[doc(hidden)]
pub fn suggest_flaw(name: &str) -> String {
    let names: Vec<_> = canary::all().map(|it| it.name).collect();
    let scores = names.iter().map(|known| (strsim::jaro_winkler(name, known), known));
    match scores.max_by(|one, other| one.0.total_cmp(&other.0)) {
        Some((score, near)) if score >= SIMILAR => format!("did you mean {near}?"),
        Some(_) | None => format!("the names are {}", names.join(", ")),
    }
}

/// Like the configuration's own check of its flaws, with a suggestion.
pub(super) fn check_flaws(config: &RunConfig) -> anyhow::Result<()> {
    match config.injected_flaws().find(|name| canary::all().all(|it| it.name != name.as_str())) {
        Some(name) => anyhow::bail!("there is no flaw {name:?}: {}", suggest_flaw(name)),
        None => Ok(()),
    }
}

impl NetworkOptions {
    /// Returns a warning if a share of hostile validators is nobody in `config`.
    #[doc(hidden)]
    pub fn share_warning(&self, config: &RunConfig) -> Option<String> {
        let Some(Amount::Share(ppm @ 1..)) = self.byzantine else { return None };
        (config.byzantine == 0).then(|| {
            format!(
                "no validator is hostile, because {}% of {} is rounded down to 0: use --byzantine \
                 1, or at least {} validators",
                f64::from(ppm) / 1e4,
                config.nodes,
                MILLION.div_ceil(ppm)
            )
        })
    }
}
