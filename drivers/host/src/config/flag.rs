//! The description of a setting's command line flag, for any argument parser.

use super::RawSettings;
use super::layer::{Setting, Value};

/// A flag. Its name is that of its setting, with `-` for `_`.
#[derive(Clone, Copy, Debug, Default)]
#[doc(hidden)]
pub struct Flag {
    /// The placeholder for the value; `None` if the flag takes none, and means `on`.
    pub value_name: Option<&'static str>,
    /// Whether the flag means `on` if its value is left out.
    pub is_value_optional: bool,
    pub visible_alias: Option<&'static str>,
    pub help: &'static str,
}

impl Flag {
    pub(super) fn new(value_name: &'static str) -> Self {
        Self { value_name: Some(value_name), ..Self::default() }
    }

    pub(super) fn switch() -> Self {
        Self::default()
    }

    pub(super) const fn optional_value(self) -> Self {
        Self { is_value_optional: true, ..self }
    }

    pub(super) const fn visible_alias(self, alias: &'static str) -> Self {
        Self { visible_alias: Some(alias), ..self }
    }

    pub(super) const fn help(self, help: &'static str) -> Self {
        Self { help, ..self }
    }
}

impl RawSettings {
    /// Returns whether the setting `name` is a list.
    #[doc(hidden)]
    pub fn is_list(name: &str) -> bool {
        Setting::named(name).is_some_and(|setting| setting.is_list)
    }

    /// Sets the list `name` to exactly `items`. Returns `false` if there is no such list.
    #[doc(hidden)]
    pub fn set_list(&mut self, name: &str, items: Vec<String>) -> bool {
        Setting::named(name).is_some_and(|setting| setting.put(self, Value::List(items)).is_ok())
    }
}
