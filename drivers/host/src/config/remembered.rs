//! The settings that a data directory remembers from earlier runs. They rank below the
//! configuration file, and above the defaults.

use std::path::PathBuf;

use bitcraps_store::data_dir::{DataDir, DataDirError};
use bitcraps_store::dealer_removal;
use bitcraps_store::role::{self, Role};

use super::check::{self, Chosen};
use super::{OFF, RawSettings, Settings, Source, Sourced};

impl Settings {
    /// Stores `remove_dealers` for later starts, if its flag has set it.
    pub fn remember_flags(&self) -> Result<(), DataDirError> {
        let Sourced { value, source: Source::Flag } = self.remove_dealers else { return Ok(()) };
        DataDir::new(&self.data_dir.value).set_removes_dealers(value)
    }

    /// Returns whether `light` is on only because the last run in the data directory was light.
    pub fn has_remembered_role(&self) -> bool {
        self.light.source == Source::File(self.data_dir.value.join(role::FILE))
    }

    /// Returns the value of `remove_dealers` for a start. A default yields to the data directory,
    /// which embedded settings have not read, and whose errors [`Settings::load`] ignores.
    pub(crate) fn removes_dealers(&self) -> Result<bool, DataDirError> {
        match self.remove_dealers {
            Sourced { value: true, source: Source::Default } => {
                DataDir::new(&self.data_dir.value).removes_dealers()
            }
            Sourced { value, .. } => Ok(value),
        }
    }
}

/// Like [`check::choose`], with the remembered settings below `layers`. A light node stays one,
/// unless a setting says otherwise or needs a full node.
pub(super) fn choose(
    data_dir: Sourced<PathBuf>,
    layers: &[(Source, RawSettings)],
) -> (Result<Settings, Vec<String>>, Vec<Chosen>) {
    if data_dir.value.as_os_str().is_empty() {
        return check::choose(data_dir, layers);
    }
    let files = DataDir::new(&data_dir.value);
    let source = |file| Source::File(files.directory().join(file));
    let mut layers = layers.to_vec();
    // An unreadable file must stop only a start, not every command.
    if files.removes_dealers().is_ok_and(|removes| !removes) {
        let off = RawSettings { remove_dealers: Some(OFF.into()), ..RawSettings::default() };
        layers.push((source(dealer_removal::FILE), off));
    }
    if Role::of(&files) == Role::Light {
        let light = RawSettings { light: Some("on".into()), ..RawSettings::default() };
        let layers = [&layers[..], &[(source(role::FILE), light)]].concat();
        if let chosen @ (Ok(_), _) = check::choose(data_dir.clone(), &layers) {
            return chosen;
        }
    }
    check::choose(data_dir, &layers)
}

#[cfg(test)]
mod tests {
    use super::super::Overrides;
    use super::*;

    #[test]
    fn embedded_settings_keep_a_remembered_off_unless_they_name_a_source() {
        let home = tempfile::tempdir().unwrap();
        let mut settings = Settings::embedded(home.path());
        assert!(settings.removes_dealers().unwrap());
        DataDir::new(home.path()).set_removes_dealers(false).unwrap();
        assert!(!settings.removes_dealers().unwrap());
        settings.remove_dealers.source = Source::Flag;
        assert!(settings.removes_dealers().unwrap());
    }

    #[test]
    fn unreadable_choice_stops_only_a_start() {
        let home = tempfile::tempdir().unwrap();
        std::fs::create_dir(home.path().join(dealer_removal::FILE)).unwrap();
        let settings = Settings::load(Overrides::in_dir(home.path()), []).unwrap().settings;
        assert!(settings.removes_dealers().is_err());
    }
}
