//! Unvalidated settings from a single source.

use std::path::PathBuf;

use super::{OFF, RawSettings, settings};

/// The settings given on the command line, or by the program that embeds the node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Overrides {
    /// `--data-dir`.
    pub data_dir: Option<PathBuf>,
    /// `--config`.
    pub config: Option<PathBuf>,
    /// Whether the command needs neither the data directory nor its configuration file.
    pub without_data_dir: bool,
    /// All other settings.
    pub layer: RawSettings,
}

impl Overrides {
    /// Selects the data directory, and nothing else.
    pub fn in_dir(data_dir: impl Into<PathBuf>) -> Self {
        Self { data_dir: Some(data_dir.into()), ..Self::default() }
    }

    /// Selects no data directory, for a command that needs none.
    pub fn without_data_dir() -> Self {
        Self { without_data_dir: true, ..Self::default() }
    }
}

pub(super) struct Setting {
    /// The key in the configuration file. The environment variable uses it in upper case.
    pub(super) name: &'static str,
    pub(super) is_list: bool,
    pub(super) put: fn(&mut RawSettings, Value) -> Result<(), &'static str>,
}

/// A raw value, not yet converted to the type of its setting.
pub(super) enum Value {
    Text(String),
    List(Vec<String>),
    /// `true` or `false`.
    Switch(bool),
}

pub(super) fn text(slot: &mut Option<String>, value: Value) -> Result<(), &'static str> {
    *slot = Some(match value {
        Value::Text(text) => text,
        Value::Switch(is_on) => if is_on { "on" } else { OFF }.to_owned(),
        Value::List(_) => return Err("must be one string, not a list"),
    });
    Ok(())
}

/// Sets an optional string; `false` is stored as the empty string.
pub(super) fn optional(slot: &mut Option<String>, value: Value) -> Result<(), &'static str> {
    match value {
        Value::Switch(false) => text(slot, Value::Text(String::new())),
        Value::Switch(true) => Err("must be false or a location"),
        value => text(slot, value),
    }
}

pub(super) fn list(slot: &mut Option<Vec<String>>, value: Value) -> Result<(), &'static str> {
    *slot = Some(match value {
        Value::List(texts) => texts,
        Value::Text(text) => items(&text),
        Value::Switch(_) => return Err("must be a list of strings"),
    });
    Ok(())
}

/// Splits a comma-separated list.
pub(super) fn items(text: &str) -> Vec<String> {
    let items = text.split(',').map(str::trim).filter(|item| !item.is_empty());
    items.map(Into::into).collect()
}

impl Setting {
    pub(super) fn named(name: &str) -> Option<Self> {
        settings::all().find(|setting| setting.name == name)
    }

    /// Sets a value from a file.
    pub(super) fn put(&self, layer: &mut RawSettings, value: Value) -> Result<(), &'static str> {
        (self.put)(layer, value)
    }

    /// Sets a value from a string. List items are comma-separated.
    pub(super) fn parse(&self, layer: &mut RawSettings, text: String) {
        self.put(layer, Value::Text(text)).expect("every setting accepts a string");
    }
}

impl RawSettings {
    /// Sets the setting `name` to `value`, with list items comma-separated. Returns `false` if
    /// there is no such setting.
    pub fn set(&mut self, name: &str, value: String) -> bool {
        Setting::named(name).map(|setting| setting.parse(self, value)).is_some()
    }
}
