//! Merges the layers, and collects each setting's value, source and errors.

use std::fmt::Display;
use std::path::PathBuf;

use super::parse::hide_tokens;
use super::plugin::PLUGIN;
use super::profile::Defaults;
use super::{OFF, Plugin, RawSettings, Settings, Source, Sourced, parse, paths, settings};

/// Validates the settings in `layers`; earlier layers take precedence. Returns the configuration
/// or all errors, and the effective text of each setting, valid or not.
pub(super) fn choose(
    data_dir: Sourced<PathBuf>,
    layers: &[(Source, RawSettings)],
) -> (Result<Settings, Vec<String>>, Vec<Chosen>) {
    let mut checker = Checker { layers: layers.to_vec(), problems: Vec::new(), chosen: Vec::new() };
    let profile = checker.first(|layer| &layer.profile);
    let defaults =
        profile.map_or(Some(Defaults::Desktop), |it| Defaults::named(&normalized(&it.value)));
    // Without the exchange of addresses, a node looks for peers only if it is told to.
    let exchange = checker.first(|layer| &layer.exchange);
    if exchange.is_some_and(|it| parse::switch(&normalized(&it.value)) == Ok(false)) {
        let off = || Some(OFF.to_owned());
        let layer = RawSettings { lan: off(), bluetooth: off(), ..RawSettings::default() };
        checker.layers.push((Source::Default, layer));
    }
    checker.layers.extend(defaults.map(|defaults| (Source::Default, defaults.layer())));
    let mut config = settings::check(&mut checker, data_dir);
    let Checker { mut problems, chosen, .. } = checker;
    if let Some(config) = &mut config {
        problems.extend(paths::check(config));
        let Sourced { value: level, source } = &config.security;
        for what in level.unmet_by_settings(config) {
            problems.push(format!("security: {:?} requires {what} ({source})", level.name()));
        }
    }
    (config.filter(|_| problems.is_empty()).ok_or(problems), chosen)
}

/// The effective value of a setting, as text.
pub(super) struct Chosen {
    pub(super) name: &'static str,
    pub(super) value: String,
    pub(super) is_list: bool,
    pub(super) source: Source,
}

/// Validates settings. Each kind of setting has a method that returns `None` for an invalid value.
pub(super) struct Checker {
    layers: Vec<(Source, RawSettings)>,
    problems: Vec<String>,
    chosen: Vec<Chosen>,
}

/// Selects a setting in a layer.
type Field<T> = fn(&RawSettings) -> &Option<T>;

impl Checker {
    pub(super) fn text<T, E: Display>(
        &mut self,
        name: &'static str,
        field: Field<String>,
        default: &str,
        parse: impl Fn(&str) -> Result<T, E>,
    ) -> Option<Sourced<T>> {
        let Sourced { value: mut text, source } = self.first_or(field, default.into());
        let mut parsed = parse(&text);
        if let Err(reason) = &parsed {
            let reason = reason.to_string();
            let normalized = normalized(&text);
            parsed = parse(&normalized);
            match parsed {
                Ok(_) => text = normalized,
                Err(_) => self.problems.push(format!("{name}: {text:?} {reason} ({source})")),
            }
        }
        self.chosen.push(Chosen { name, value: text, is_list: false, source: source.clone() });
        Some(Sourced { value: parsed.ok()?, source })
    }

    /// A single value that is `None` if unset, empty or `false`.
    pub(super) fn optional<T, E: Display>(
        &mut self,
        name: &'static str,
        field: Field<String>,
        parse: impl Fn(&str) -> Result<T, E>,
    ) -> Option<Sourced<Option<T>>> {
        self.text(name, field, "", |text| (!text.is_empty()).then(|| parse(text)).transpose())
    }

    /// A list that is empty by default.
    pub(super) fn list<T>(
        &mut self,
        name: &'static str,
        field: Field<Vec<String>>,
        parse: impl FnOnce(Vec<String>) -> Result<T, Vec<String>>,
    ) -> Option<Sourced<T>> {
        let Sourced { value: items, source } = self.first_or(field, Vec::new());
        let value = hide_tokens(&items.join(","));
        self.chosen.push(Chosen { name, value, is_list: true, source: source.clone() });
        let parsed = parse(items).inspect_err(|errors| {
            self.problems.extend(errors.iter().map(|error| format!("{name}: {error} ({source})")));
        });
        Some(Sourced { value: parsed.ok()?, source })
    }

    /// The plugins. Each is listed separately under the `[[plugin]]` table name.
    pub(super) fn plugins(
        &mut self,
        _name: &'static str,
        field: Field<Vec<Plugin>>,
        is_light: bool,
    ) -> Option<Sourced<Vec<Plugin>>> {
        let plugins = self.first_or(field, Vec::new());
        for plugin in &plugins.value {
            let (name, source) = (PLUGIN, plugins.source.clone());
            self.chosen.push(Chosen { name, value: plugin.to_string(), is_list: false, source });
            if is_light && plugin.rights.play.is_some() {
                let reason = "play: not supported on a light node, which cannot track a budget";
                let problem = format!("{PLUGIN} {}: {reason} ({})", plugin.name, plugins.source);
                self.problems.push(problem);
            }
        }
        Some(plugins)
    }

    fn first_or<T: Clone>(&self, field: Field<T>, default: T) -> Sourced<T> {
        self.first(field).unwrap_or(Sourced { value: default, source: Source::Default })
    }

    /// The value of the first layer that has one.
    fn first<T: Clone>(&self, field: Field<T>) -> Option<Sourced<T>> {
        self.layers.iter().find_map(|(source, layer)| {
            Some(Sourced { value: field(layer).clone()?, source: source.clone() })
        })
    }
}

/// Trims a value, and converts a single word to lower case. The case of a path or URL matters.
fn normalized(text: &str) -> String {
    let text = text.trim();
    if text.chars().all(char::is_alphanumeric) { text.to_lowercase() } else { text.into() }
}
