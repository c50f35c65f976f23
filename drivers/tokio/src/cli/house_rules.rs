//! Reads house rules from a preset or a file, and applies the options that override them.

use std::path::Path;

use bitcraps_api::house::{BadField, House};
use bitcraps_api::user_file;
use bitcraps_protocol::craps::Rules;

use super::args::HouseOptions;
use super::exit::Usage;

/// Returns the validated rules of a preset or a file, or the standard rules.
pub(crate) fn rules(named: Option<&Path>) -> anyhow::Result<Rules> {
    let house = house(named)?;
    Ok(house.rules("").map_err(|bad| invalid_rules(named, &bad))?)
}

/// Returns the preset that `--rules` names, if it is one.
fn preset(named: &Path) -> Option<House> {
    named.to_str().map(House::preset).filter(|house| house.unchecked("").is_ok())
}

/// Like [`rules`], but not validated yet, so that options can override them.
fn house(named: Option<&Path>) -> anyhow::Result<House> {
    let Some(path) = named else { return Ok(House::default()) };
    if let Some(preset) = preset(path) {
        if path.is_file() {
            let name = path.display();
            anyhow::bail!(Usage(format!(
                "--rules {name} is both a file and a preset: write ./{name} for the file, or rename it"
            )));
        }
        return Ok(preset);
    }
    let text = user_file::read_text(path, user_file::TEXT_BYTES).map_err(|error| {
        let presets = Rules::PRESETS.join(" or ");
        Usage(format!("{error}; give a file, or {presets}"))
    })?;
    Ok(House::parse(text.as_bytes()).map_err(|bad| invalid_rules(named, &bad))?)
}

/// Creates a usage error for invalid house rules, naming their file.
fn invalid_rules(named: Option<&Path>, bad: &BadField) -> Usage {
    Usage(match named {
        Some(path) => format!("{}: {bad}", path.display()),
        None => bad.reason.clone(),
    })
}

/// Returns the named rules, overridden by the other options.
pub(crate) fn house_rules(options: &HouseOptions) -> anyhow::Result<Rules> {
    overridden(house(options.rules.as_deref())?, options)
}

/// Returns the rules of `house`, overridden by the options other than `--rules`.
pub(crate) fn overridden(mut house: House, options: &HouseOptions) -> anyhow::Result<Rules> {
    let HouseOptions { min, max, odds, betting_time, rules } = options;
    if min.is_some() || max.is_some() {
        house.set_limits(*min, *max);
    }
    if let Some(odds) = odds {
        house.set_odds(odds);
    }
    if let Some(seconds) = betting_time {
        house.set_window(u64::from(*seconds) * 1000);
    }
    Ok(house.rules("").map_err(|bad| invalid_rules(rules.as_deref(), &bad))?)
}

/// Whether `--rules` names a file rather than a preset.
pub(crate) fn has_rules_file(options: &HouseOptions) -> bool {
    options.rules.as_deref().is_some_and(|named| preset(named).is_none())
}
