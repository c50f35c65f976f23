//! Settings as one source states them: text that is not checked yet.

use std::path::PathBuf;

use super::{Layer, OFF, settings};

/// The settings given on the command line.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Flags {
    /// `--data-dir`.
    pub data_dir: Option<PathBuf>,
    /// `--config`.
    pub config: Option<PathBuf>,
    /// Whether the command uses neither a data directory nor the configuration file in it.
    pub without_data_dir: bool,
    /// All other settings.
    pub layer: Layer,
}

/// One setting of a [`Layer`].
pub(super) struct Setting {
    /// Its name in files; in variables it is upper-case.
    pub(super) name: &'static str,
    pub(super) put: fn(&mut Layer, Value) -> Result<(), &'static str>,
}

/// A value from a file, before it is known which of the two the setting needs.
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

/// Sets a text that is empty if there is no such thing.
pub(super) fn optional(slot: &mut Option<String>, value: Value) -> Result<(), &'static str> {
    match value {
        Value::Switch(false) => text(slot, Value::Text(String::new())),
        Value::Switch(true) => Err("must be false or say where"),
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

/// The items of a list that is written as one text.
fn items(text: &str) -> Vec<String> {
    let items = text.split(',').map(str::trim).filter(|item| !item.is_empty());
    items.map(Into::into).collect()
}

impl Setting {
    pub(super) fn named(name: &str) -> Option<Self> {
        settings::all().find(|setting| setting.name == name)
    }

    /// Sets a value from a file.
    pub(super) fn put(&self, layer: &mut Layer, value: Value) -> Result<(), &'static str> {
        (self.put)(layer, value)
    }

    /// Sets a value from one text, in which commas separate the items of a list.
    pub(super) fn parse(&self, layer: &mut Layer, text: String) {
        self.put(layer, Value::Text(text)).expect("any setting can be written as one text");
    }
}

impl Layer {
    /// Sets the setting `name` to `value`, in which commas separate the items of a list. Returns
    /// whether there is such a setting.
    pub fn set(&mut self, name: &str, value: String) -> bool {
        Setting::named(name).map(|setting| setting.parse(self, value)).is_some()
    }
}
