//! The settings of a node.
//!
//! [`Settings::load`] merges command line flags, `BITCRAPS_*` variables, the configuration file,
//! what the data directory remembers and the defaults, in this order of precedence, and reports all
//! errors at once, each with its setting and source. A program that embeds a node starts from
//! [`Settings::embedded`].

pub(crate) mod addresses;
mod check;
mod flag;
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) mod fuzzing;
mod kubernetes;
mod layer;
mod load;
mod options;
mod parse;
mod paths;
mod plugin;
mod profile;
mod remembered;
mod security;
mod settings;

use std::fmt;
use std::path::PathBuf;

use bitcraps_protocol::mesh;

pub use self::parse::seconds as parse_duration;
#[doc(hidden)]
pub use flag::Flag;
pub use layer::Overrides;
pub use load::{Choice, LoadedSettings, Problems};
pub use options::{History, Options, RelayOptions};
pub use plugin::{Plugin, Rights};
pub use profile::Profile;
pub use security::Security;
#[doc(hidden)]
pub use settings::flags;
pub use settings::{RawSettings, Settings};

/// The default listen address for peers.
pub const DEFAULT_LISTEN: &str = "0.0.0.0:7711";
/// The address of the web page with `web = "on"`.
pub const DEFAULT_WEB: &str = "0.0.0.0:7713";
/// The address of the health and metrics endpoints with `monitor = "on"`.
pub const DEFAULT_MONITOR: &str = "127.0.0.1:7714";
/// The default log filter.
pub const DEFAULT_LOG: &str =
    "warn,bitcraps=info,bitcraps_tokio=info,bitcraps_smol=info,bitcraps_host=info";
/// The name of the configuration file in the data directory.
pub const FILE_NAME: &str = "bitcraps.toml";

/// Disables an address or boolean setting.
const OFF: &str = "off";

/// A value and its source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sourced<T> {
    /// The value.
    pub value: T,
    /// The source of the value.
    pub source: Source,
}

/// The source of a setting's value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Source {
    /// The command line, or the program that embeds the node.
    Flag,
    /// The environment.
    Environment,
    /// The configuration file at this path.
    File(PathBuf),
    /// The default.
    Default,
}

/// The log output format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LogFormat {
    /// Human-readable text.
    #[default]
    Text,
    /// One JSON object per line.
    Json,
    /// `name=value` pairs in the `logfmt` format.
    Logfmt,
}

impl Settings {
    /// Returns the settings for an embedded node: it accepts no network connections, does not
    /// announce itself, and serves its API only on the Unix socket. All other settings have their
    /// defaults. Neither the environment nor a configuration file is read.
    ///
    /// Change a setting through its field:
    ///
    /// ```
    /// use std::net::{Ipv4Addr, SocketAddr};
    ///
    /// use bitcraps_host::config::Settings;
    ///
    /// let mut config = Settings::embedded("/var/lib/game");
    /// config.listen.value = Some(SocketAddr::from((Ipv4Addr::LOCALHOST, 7711)));
    /// config.peers.value = vec!["craps.example:7711".into()];
    /// ```
    pub fn embedded(data_dir: impl Into<PathBuf>) -> Self {
        let data_dir = Sourced { value: data_dir.into(), source: Source::Flag };
        let off = || Some(OFF.to_owned());
        let layer =
            RawSettings { listen: off(), lan: off(), bluetooth: off(), ..RawSettings::default() };
        check::choose(data_dir, &[(Source::Flag, layer)]).0.expect("the defaults are valid")
    }

    /// Returns the settings for a start: if `isolated` is on, without those that reach other nodes
    /// or their backups. These count as defaults, so that the data directory forgets nothing.
    #[doc(hidden)]
    #[must_use]
    pub fn for_start(&self) -> Self {
        fn off<T: Default>() -> Sourced<T> {
            Sourced { value: T::default(), source: Source::Default }
        }
        if !self.isolated.value {
            return self.clone();
        }
        Self {
            listen: off(),
            peers: off(),
            via: off(),
            advertise: off(),
            found: off(),
            web: off(),
            lan: off(),
            bluetooth: off(),
            backup: off(),
            ..self.clone()
        }
    }

    /// Returns the mesh connection policy that the settings describe.
    pub fn mesh_policy(&self) -> mesh::Config {
        let access =
            mesh::Access { allow: self.allow.value.clone(), deny: self.deny.value.clone() };
        mesh::Config {
            links: self.links.value,
            exchanges_contacts: self.exchange.value,
            access,
            ..mesh::Config::default()
        }
    }
}

impl fmt::Display for Source {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Flag => formatter.write_str("from the command line"),
            Self::Environment => formatter.write_str("from the environment"),
            Self::File(path) => write!(formatter, "in {}", path.display()),
            Self::Default => formatter.write_str("default"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn embedded_config_disables_networking_and_keeps_other_defaults() {
        let embedded = Settings::embedded("somewhere");
        assert_eq!(embedded.data_dir.value, PathBuf::from("somewhere"));
        assert_eq!((embedded.listen.value, embedded.api.value), (None, None));
        assert_eq!((embedded.lan.value, embedded.bluetooth.value), (false, false));

        let flags = Overrides { data_dir: Some("somewhere".into()), ..Overrides::default() };
        let loaded = Settings::load(flags, []).unwrap().settings;
        assert!(loaded.listen.value.is_some() && loaded.lan.value);
        let (listen, lan, bluetooth) = (embedded.listen, embedded.lan, embedded.bluetooth);
        let expected = Settings { listen, lan, bluetooth, ..loaded };
        assert_eq!(Settings::embedded("somewhere"), expected);
    }
}
