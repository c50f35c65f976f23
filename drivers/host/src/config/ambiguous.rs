//! Finds valid settings that have another plausible meaning: mostly keywords that are read as
//! names.

use bitcraps_api::ambiguity::{self, read_as};
use toml::de::{DeTable, DeValue};
use tracing::level_filters::LevelFilter;

use super::check::Chosen;
use super::load::similar;
use super::paths::{is_off, is_on};
use super::{OFF, parse};

const LEVELS: [&str; 5] = ["error", "warn", "info", "debug", "trace"];
/// The crates that log, and whose names could be taken for ordinary words.
const CRATES: [&str; 8] =
    ["bitcraps", "btleplug", "hyper", "iroh", "netwatch", "noq", "rustls", "tokio"];
/// The words that say when to back up, instead of where.
const SCHEDULES: [&str; 6] = ["auto", "hourly", "daily", "nightly", "weekly", "never"];

/// Checks the value of a setting.
pub(super) fn setting(Chosen { name, value, source, .. }: &Chosen) -> Option<String> {
    let word = value.trim().to_lowercase();
    let is_keyword = is_on(&word) || is_off(&word) || ["all", "auto", "default"].contains(&&*word);
    let is_interval = word.ends_with(char::is_alphabetic) && parse::seconds(&word).is_some();
    let warning = match *name {
        "log" => log_filter(value)?,
        "session_timeout" => ambiguity::lifetime(value)?,
        "backup_every" if word.parse().is_ok_and(|seconds: u64| seconds < 60) => {
            read_as(value, "seconds", &format!("write {word}m for minutes"))
        }
        "via" if is_keyword && word != OFF => {
            let advice = "write off for none, or public for the public relays";
            read_as(value, "the host name of a gateway", advice)
        }
        "adapters" if is_keyword && word.contains(char::is_alphabetic) => {
            let advice = "omit the setting to use all, or set bluetooth to off";
            read_as(value, "the name of an adapter", advice)
        }
        "backup" if is_interval || SCHEDULES.contains(&&*word) => {
            read_as(value, "a directory", "backups are hourly, so give a full path, or off")
        }
        _ => return None,
    };
    Some(format!("{name}: {warning} ({source})"))
}

/// Checks a log filter, in which any word but a level names a module, and hides all others.
fn log_filter(filter: &str) -> Option<String> {
    let levels = format!("write one of {} or off for a level", LEVELS.join(", "));
    match filter.trim() {
        "" => return Some(read_as(filter, OFF, &levels)),
        "1" => return Some(read_as(filter, "the level error", &levels)),
        // The commas of a filter on spans do not separate directives.
        _ if filter.contains('[') => return None,
        _ => {}
    }
    let is_level = |text: &str| text.parse::<LevelFilter>().is_ok();
    let directives = || filter.split(',').map(str::trim).filter(|it| !it.is_empty());
    let shows_node = directives().any(|it| is_level(it) || it.starts_with("bitcraps"));
    directives().filter(|it| !is_level(it)).find_map(|directive| {
        let target = directive.split('=').next()?;
        if target.starts_with("bitcraps-") {
            let advice = format!("write {} for that crate", target.replace('-', "_"));
            return Some(read_as(target, "a module that does not exist", &advice));
        }
        let is_module = CRATES.contains(&target) || target.contains('_') || target.contains("::");
        if is_module || shows_node && target != directive {
            return None;
        }
        let word = target.to_lowercase();
        let near = similar(word.split("ing").next()?, LEVELS.into_iter());
        let advice = near.map_or_else(|| levels.clone(), |level| format!("did you mean {level}?"));
        let effect = if shows_node { "" } else { ", so the node logs nothing" };
        Some(read_as(target, &format!("the name of a module{effect}"), &advice))
    })
}

/// Checks the numbers of a configuration file. Once it is parsed, `1.000` cannot be told from 1.
pub(super) fn decimals(file: &str) -> Vec<String> {
    let Ok(root) = DeTable::parse(file) else { return Vec::new() };
    let mut warnings = Vec::new();
    let mut pending: Vec<_> = root.get_ref().iter().collect();
    while let Some((key, value)) = pending.pop() {
        match value.get_ref() {
            DeValue::Float(number) => {
                let warning = ambiguity::decimal(number.as_str());
                warnings.extend(warning.map(|it| format!("{}: {it}", key.get_ref())));
            }
            DeValue::Table(table) => pending.extend(table.iter()),
            DeValue::Array(items) => pending.extend(items.iter().map(|item| (key, item))),
            _ => {}
        }
    }
    warnings
}

#[cfg(test)]
mod tests {
    use super::super::Overrides;
    use super::super::load::explain_with;

    fn warnings(file: &str) -> Vec<String> {
        explain_with(Overrides::in_dir("node"), [], &|_| Ok(file.into())).0.expect(file).warnings
    }

    #[test]
    fn ambiguous_setting_loads_and_names_the_meaning_taken() {
        for (file, part) in [
            ("log = 'Warning'", "did you mean warn?"),
            ("log = 'warn,debgu'", "the name of a module: did you mean debug?"),
            ("log = 'verbose'", "logs nothing: write one of error, warn"),
            ("log = 'level=debug'", "logs nothing"),
            ("log = 'info,bitcraps-host=debug'", "write bitcraps_host"),
            ("log = ''", "is read as off"),
            ("log = 1", "is read as the level error"),
            ("session_timeout = 30", "is read as seconds"),
            ("via = 'none'", "is read as the host name of a gateway"),
            ("adapters = 'all'", "is read as the name of an adapter"),
            ("backup = 'daily'", "is read as a directory"),
            ("backup = '6h'", "is read as a directory"),
            ("max_bandwidth_mbps = 1.000", "is read as 1: write 1000"),
        ] {
            let warnings = warnings(file);
            assert!(matches!(&warnings[..], [only] if only.contains(part)), "{file}: {warnings:?}");
        }
    }

    #[test]
    fn clear_setting_causes_no_warning() {
        for file in [
            "log = 'INFO'",
            "log = 'off'",
            "log = 'iroh'",
            "log = 'warn,bitcraps=debug,h2=off'",
            "log = 'bitcraps_host::runtime'",
            "session_timeout = '30s'\nlisten_wait = 30",
            "via = 'OFF'\nadapters = 'hci0'",
            "links = 10.0 # 1.000",
        ] {
            assert_eq!(warnings(file), [""; 0], "{file}");
        }
    }
}
