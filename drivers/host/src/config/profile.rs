//! Profiles: named sets of defaults, kept as data in `profiles.toml`.

use super::Layer;
use super::layer::Setting;
use super::load::value_of;

/// The profiles and what each sets.
const PROFILES: &str = include_str!("profiles.toml");

/// The kind of machine on which a node runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Profile {
    /// On mains power: TCP, and Bluetooth if it is switched on.
    Desktop,
    /// On battery: Bluetooth with less radio use, and TCP only if it is asked for.
    Mobile,
}

/// A set of defaults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Defaults {
    Desktop,
    Mobile,
    Server,
    Testing,
}

impl Defaults {
    const ALL: [Self; 4] = [Self::Desktop, Self::Mobile, Self::Server, Self::Testing];

    /// The machine for which they are.
    pub(super) const fn machine(self) -> Profile {
        match self {
            Self::Mobile => Profile::Mobile,
            Self::Desktop | Self::Server | Self::Testing => Profile::Desktop,
        }
    }

    /// The profile that is called so.
    pub(super) fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|profile| profile.name() == name)
    }

    /// Its name in settings.
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Desktop => "desktop",
            Self::Mobile => "mobile",
            Self::Server => "server",
            Self::Testing => "testing",
        }
    }

    /// Whether it sets this setting.
    pub(super) fn sets(self, name: &str) -> bool {
        self.settings().contains_key(name)
    }

    fn settings(self) -> toml::Table {
        let mut profiles: toml::Table = PROFILES.parse().expect("a test reads it");
        match profiles.remove(self.name()) {
            Some(toml::Value::Table(settings)) => settings,
            _ => toml::Table::new(),
        }
    }

    /// What it sets.
    pub(super) fn layer(self) -> Layer {
        let mut layer = Layer::default();
        for (name, value) in self.settings() {
            let setting = Setting::named(&name).expect("a test looks for each");
            let put = value_of(value).and_then(|value| setting.put(&mut layer, value));
            put.expect("a test sets each");
        }
        layer
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_data_describe_exactly_the_profiles_that_there_are() {
        let profiles: toml::Table = PROFILES.parse().unwrap();
        let mut names = Defaults::ALL.map(Defaults::name);
        names.sort_unstable();
        assert_eq!(profiles.keys().collect::<Vec<_>>(), names);
        assert_eq!(Defaults::Desktop.layer(), Layer::default());
        assert_eq!(Defaults::Mobile.layer().listen.as_deref(), Some("off"));
        for profile in Defaults::ALL {
            assert_eq!(Defaults::named(profile.name()), Some(profile));
        }
    }
}
