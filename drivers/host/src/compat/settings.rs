//! The settings of releases up to 0.5.0, whose types cannot grow, and the functions that take them.
//! Each converts to [`Settings`], in which newer settings have their defaults.

#![allow(deprecated, reason = "this module defines the deprecated items")]

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use bitcraps_api::gateway::Gateway;
use bitcraps_protocol::mesh::{self, Pattern};
use bitcraps_store::data_dir::{DataDir, DataDirError};
use bitcraps_store::identity::Passphrase;

use crate::config::{
    AddressRange, Choice, History, LoadedSettings, LogFormat, Overrides, Plugin, Problems, Profile,
    RawSettings, Security, Settings, Sourced,
};
use crate::launch::preflight::{Purpose, Report, Role};
use crate::launch::{LaunchError, Launched};
use crate::net::lan::Lan;
use crate::net::tcp::{Addresses, Limits};
use crate::net::via::Via;
use crate::observe::log;
use crate::runtime::Handle;

/// Defines the released types and their conversions from rows of `name: validated, raw;`.
macro_rules! released {
    ($($name:ident: $type:ty, $raw:ty;)*) => {
        /// The names in a listing of the settings.
        const NAMES: &[&str] = &["data_dir", "config", "plugin", $(stringify!($name)),*];

        #[doc(hidden)]
        #[deprecated(since = "0.6.0", note = "use `Settings`")]
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub struct Config {
            pub data_dir: Sourced<PathBuf>,
            $(pub $name: Sourced<$type>,)*
        }

        #[doc(hidden)]
        #[deprecated(since = "0.6.0", note = "use `RawSettings`")]
        #[derive(Clone, Debug, Default, PartialEq, Eq)]
        pub struct Layer {
            $(pub $name: Option<$raw>,)*
        }

        impl From<&Config> for Settings {
            fn from(config: &Config) -> Self {
                let Config { data_dir, $($name),* } = config.clone();
                Self { data_dir, $($name,)* ..Self::embedded("") }
            }
        }

        impl Config {
            fn of(settings: Settings) -> Self {
                Self { data_dir: settings.data_dir, $($name: settings.$name),* }
            }
        }

        impl Layer {
            fn of(raw: RawSettings) -> Self {
                Self { $($name: raw.$name),* }
            }

            fn into_raw(self) -> RawSettings {
                RawSettings { $($name: self.$name,)* ..RawSettings::default() }
            }
        }
    };
}

// Frozen: a new setting belongs in `config/settings.rs` only.
released! {
    profile: Profile, String;
    light: bool, String;
    listen: Option<SocketAddr>, String;
    peers: Vec<String>, Vec<String>;
    via: Option<Vec<Gateway>>, Vec<String>;
    via_roots: Option<PathBuf>, String;
    advertise: Vec<String>, Vec<String>;
    api: Option<SocketAddr>, String;
    monitor: Option<SocketAddr>, String;
    found: Vec<String>, Vec<String>;
    web: Option<SocketAddr>, String;
    web_url: Option<String>, String;
    trusted_proxies: Vec<AddressRange>, Vec<String>;
    link_page: Option<String>, String;
    chat: bool, String;
    plugins: Vec<Plugin>, Vec<Plugin>;
    lan: bool, String;
    bluetooth: bool, String;
    adapters: Vec<String>, Vec<String>;
    frame: u16, String;
    links: usize, String;
    exchange: bool, String;
    allow: Vec<Pattern>, Vec<String>;
    deny: Vec<Pattern>, Vec<String>;
    history: History, String;
    backup: Option<String>, String;
    log: String, String;
    log_format: LogFormat, String;
    max_games: Option<usize>, String;
    session_timeout: Option<Duration>, String;
    max_bandwidth_mbps: Option<u32>, String;
    security: Security, String;
}

#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `Overrides`")]
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Flags {
    pub data_dir: Option<PathBuf>,
    pub config: Option<PathBuf>,
    pub without_data_dir: bool,
    pub layer: Layer,
}

#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `LoadedSettings`")]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Loaded {
    pub config: Config,
    pub warnings: Vec<String>,
}

impl Config {
    pub fn embedded(data_dir: impl Into<PathBuf>) -> Self {
        Self::of(Settings::embedded(data_dir))
    }

    pub fn has_remembered_role(&self) -> bool {
        Settings::from(self).has_remembered_role()
    }
}

impl Layer {
    pub fn set(&mut self, name: &str, value: String) -> bool {
        let mut raw = std::mem::take(self).into_raw();
        let is_set = NAMES.contains(&name) && raw.set(name, value);
        *self = Self::of(raw);
        is_set
    }
}

#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `Settings::load`")]
pub fn load(
    flags: Flags,
    environment: impl IntoIterator<Item = (String, String)>,
) -> Result<Loaded, Problems> {
    explain(flags, environment).0
}

/// Warns of each newer setting that is set, because [`Config`] drops it.
#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `Settings::explain`")]
pub fn explain(
    flags: Flags,
    environment: impl IntoIterator<Item = (String, String)>,
) -> (Result<Loaded, Problems>, Vec<Choice>) {
    let Flags { data_dir, config, without_data_dir, layer } = flags;
    let flags = Overrides { data_dir, config, without_data_dir, layer: layer.into_raw() };
    let (loaded, choices) = Settings::explain(flags, environment);
    let (choices, newer): (Vec<_>, Vec<_>) =
        choices.into_iter().partition(|choice| NAMES.contains(&choice.name.as_str()));
    let loaded = loaded.map(|LoadedSettings { settings, ignored: mut warnings }| {
        // What a start finds in the data directory by itself is not lost.
        let without_file = Overrides {
            config: Some(PathBuf::new()),
            ..Overrides::in_dir(&settings.data_dir.value)
        };
        let (_, applied) = Settings::explain(without_file, []);
        for Choice { name, value, origin, .. } in newer {
            if !applied.iter().any(|it| it.name == name && it.value == value) {
                warnings.push(format!("{name}: this program ignores it ({origin})"));
            }
        }
        Loaded { config: Config::of(settings), warnings }
    });
    (loaded, choices)
}

#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `Settings::mesh_policy`")]
pub fn mesh_policy(config: &Config) -> mesh::Config {
    Settings::from(config).mesh_policy()
}

#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `Settings::choose_port`")]
pub fn choose_port(config: &mut Config, data_dir: &DataDir) {
    let mut settings = Settings::from(&*config);
    settings.choose_port(data_dir);
    *config = Config::of(settings);
}

#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `Settings::role`")]
pub fn role(config: &Config) -> Role {
    Settings::from(config).role()
}

#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `log::init`")]
pub fn start(config: &Config, default: Option<&str>) {
    log::init(&config.into(), default);
}

#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `log::init_queued`")]
pub fn start_queued(config: &Config, default: Option<&str>) -> io::Result<()> {
    log::init_queued(&config.into(), default)
}

impl Launched {
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `start`")]
    pub fn new(
        config: &Config,
        passphrase: Option<&Passphrase>,
        accept_lost_journal: bool,
    ) -> Result<Self, LaunchError> {
        Self::start(&config.into(), passphrase, accept_lost_journal, || {})
    }

    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `start`")]
    pub fn reporting(
        config: &Config,
        passphrase: Option<&Passphrase>,
        accept_lost_journal: bool,
        has_keys: impl FnOnce(),
    ) -> Result<Self, LaunchError> {
        Self::start(&config.into(), passphrase, accept_lost_journal, has_keys)
    }

    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `open_audit_log`")]
    pub fn start_audit(
        &mut self,
        handle: &Handle,
        config: &Config,
        listens_on: Option<SocketAddr>,
    ) -> Result<(), LaunchError> {
        self.open_audit_log(handle, &config.into(), listens_on)
    }
}

impl<E: From<LaunchError>> Report<E> {
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `check`")]
    pub fn of(
        config: &Config,
        role: Role,
        passphrase: Option<&Passphrase>,
        purpose: Purpose,
    ) -> Self {
        Self::check(&config.into(), role, passphrase, purpose)
    }
}

impl Lan {
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `launch`")]
    pub fn join(config: &Config, handle: &Handle, listens_on: SocketAddr) -> Option<Self> {
        Self::launch(&config.into(), handle, listens_on)
    }
}

impl Addresses {
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `prepare`")]
    pub fn of(config: &Config, data_dir: &DataDir) -> Result<Self, DataDirError> {
        Self::prepare(&config.into(), data_dir)
    }

    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `load`")]
    pub fn read(config: &Config, data_dir: &DataDir) -> Result<Self, DataDirError> {
        Self::load(&config.into(), data_dir)
    }
}

impl Limits {
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `from_settings`")]
    pub fn of(config: &Config) -> Self {
        Self::from_settings(&config.into())
    }

    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `reserve_files`")]
    pub fn raise_file_limit(config: &Config) {
        Self::reserve_files(&config.into());
    }
}

impl Via {
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `load`")]
    pub fn of(config: &Config, data_dir: &DataDir) -> Result<Self, DataDirError> {
        Self::load(&config.into(), data_dir, &[])
    }

    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `load`")]
    pub fn with_ticket(
        config: &Config,
        data_dir: &DataDir,
        ticket: &[Gateway],
    ) -> Result<Self, DataDirError> {
        Self::load(&config.into(), data_dir, ticket)
    }

    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `store`")]
    pub fn remember(config: &Config, data_dir: &DataDir) -> Result<(), DataDirError> {
        Self::store(&config.into(), data_dir)
    }

    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `check_store`")]
    pub fn check_remember(config: &Config, data_dir: &DataDir) -> Result<(), DataDirError> {
        Self::check_store(&config.into(), data_dir)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn flags_in(home: &tempfile::TempDir) -> Flags {
        Flags { data_dir: Some(home.path().into()), ..Flags::default() }
    }

    #[test]
    fn released_types_convert_to_the_same_settings() {
        let home = tempfile::tempdir().unwrap();
        let mut released = flags_in(&home);
        let mut current = Overrides::in_dir(home.path());
        for (name, value) in [("links", "7"), ("peers", "a:1,b:2"), ("light", "on")] {
            assert!(
                released.layer.set(name, value.into()) && current.layer.set(name, value.into())
            );
        }
        assert!(!released.layer.set("remove_dealers", "off".into()));
        let config = load(released, []).unwrap().config;
        assert_eq!(Settings::from(&config), Settings::load(current, []).unwrap().settings);
        assert_eq!((mesh_policy(&config).links, role(&config)), (7, Role::Light));
    }

    #[test]
    fn newer_setting_is_dropped_with_a_warning_unless_it_is_remembered() {
        let home = tempfile::tempdir().unwrap();
        let variable = ("BITCRAPS_REMOVE_DEALERS".into(), "off".into());
        let warning =
            "remove_dealers: this program ignores it (the variable BITCRAPS_REMOVE_DEALERS)";
        assert_eq!(load(flags_in(&home), [variable]).unwrap().warnings, [warning]);

        DataDir::new(home.path()).set_removes_dealers(false).unwrap();
        let Loaded { config, warnings } = load(flags_in(&home), []).unwrap();
        assert_eq!(warnings, [""; 0]);
        assert!(!Settings::from(&config).removes_dealers().unwrap());
    }
}
