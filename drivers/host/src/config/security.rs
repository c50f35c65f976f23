//! Security levels: requirements on a node's settings and keys, checked at startup.

use super::Settings;

/// The requirements that a node checks at startup. Each level includes the previous one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Security {
    /// No requirements.
    #[default]
    Development,
    /// Requires a working audit log.
    Staging,
    /// Requires a sealed identity, a dice key generated without a trusted dealer, and backups.
    Production,
    /// Requires a peer allow list, and forbids the API over TCP and the web page.
    High,
}

impl Security {
    const ALL: [Self; 4] = [Self::Development, Self::Staging, Self::Production, Self::High];

    pub(super) fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|level| level.name() == name)
    }

    /// Returns the name used in settings.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Development => "development",
            Self::Staging => "staging",
            Self::Production => "production",
            Self::High => "high",
        }
    }

    /// Returns the requirements that the settings do not meet, each with its fix.
    pub(super) fn unmet_by_settings(self, config: &Settings) -> Vec<&'static str> {
        let admits_all = config.allow.value.is_empty()
            || !config.deny.value.iter().any(|pattern| pattern.to_string() == ALL_PEERS);
        let requirements = [
            // A light node has nothing to back up.
            (
                Self::Production,
                config.backup.value.is_none() && !config.light.value,
                "backups: set backup to a directory on another disk, or to s3://BUCKET/PREFIX",
            ),
            (
                Self::High,
                admits_all,
                "an allow list: list the peers in allow, and set deny = [\"peer:*\"]",
            ),
            (Self::High, config.api.value.is_some(), "no API over TCP: unset api"),
            (Self::High, config.web.value.is_some(), "no web page: unset web"),
        ];
        let unmet =
            requirements.into_iter().filter(|(level, is_unmet, _)| self >= *level && *is_unmet);
        unmet.map(|(_, _, what)| what).collect()
    }

    /// Returns the requirements that the identity and the genesis do not meet.
    pub(crate) fn unmet_by_keys(self, is_sealed: bool, is_dealt: bool) -> Vec<&'static str> {
        let requirements = [
            (!is_sealed, "a sealed identity: `bitcraps key seal`"),
            (
                is_dealt,
                "dice without a trusted dealer: create the network without --insecure-dealer",
            ),
        ];
        let unmet =
            requirements.into_iter().filter(|(is_unmet, _)| self >= Self::Production && *is_unmet);
        unmet.map(|(_, what)| what).collect()
    }

    pub(crate) fn requires_audit(self) -> bool {
        self >= Self::Staging
    }
}

const ALL_PEERS: &str = "peer:*";
