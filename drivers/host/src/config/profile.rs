//! Profiles: named sets of defaults, defined in `profiles.toml`.

use std::sync::LazyLock;

use super::RawSettings;
use super::layer::Setting;
use super::load::value_of;

static PROFILES: LazyLock<toml::Table> =
    LazyLock::new(|| include_str!("profiles.toml").parse().expect("profiles.toml is valid TOML"));

/// The kind of machine on which a node runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Profile {
    /// Mains-powered: uses TCP, and Bluetooth if enabled.
    Desktop,
    /// Battery-powered: uses Bluetooth with less radio time, and TCP only if enabled.
    Mobile,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Defaults {
    Desktop,
    Mobile,
    Server,
    Testing,
}

impl Defaults {
    const ALL: [Self; 4] = [Self::Desktop, Self::Mobile, Self::Server, Self::Testing];

    /// Returns the kind of machine that these defaults target.
    pub(super) const fn machine(self) -> Profile {
        match self {
            Self::Mobile => Profile::Mobile,
            Self::Desktop | Self::Server | Self::Testing => Profile::Desktop,
        }
    }

    pub(super) fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|profile| profile.name() == name)
    }

    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Desktop => "desktop",
            Self::Mobile => "mobile",
            Self::Server => "server",
            Self::Testing => "testing",
        }
    }

    /// Returns whether the profile sets the setting `name`.
    pub(super) fn sets(self, name: &str) -> bool {
        self.settings().is_some_and(|settings| settings.contains_key(name))
    }

    fn settings(self) -> Option<&'static toml::Table> {
        PROFILES.get(self.name())?.as_table()
    }

    pub(super) fn layer(self) -> RawSettings {
        let mut layer = RawSettings::default();
        for (name, value) in self.settings().into_iter().flatten() {
            let setting = Setting::named(name).expect("profiles.toml has only known settings");
            let put = value_of(value.clone()).and_then(|value| setting.put(&mut layer, value));
            put.expect("profiles.toml has only valid values");
        }
        layer
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn profiles_toml_defines_exactly_the_known_profiles() {
        let mut names = Defaults::ALL.map(Defaults::name);
        names.sort_unstable();
        assert_eq!(PROFILES.keys().collect::<Vec<_>>(), names);
        assert_eq!(Defaults::Desktop.layer(), RawSettings::default());
        assert_eq!(Defaults::Mobile.layer().listen.as_deref(), Some("off"));
        for profile in Defaults::ALL {
            assert_eq!(Defaults::named(profile.name()), Some(profile));
        }
    }
}
