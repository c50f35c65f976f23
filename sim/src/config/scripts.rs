//! Scripts: faults and attacks that are triggered by the state of a run, not by its clock.
//!
//! Like [scaled-down limits](super::Scaled), they are named in [`Config::flaws`] and must not make a
//! run fail. A script does nothing in a network that lacks the nodes it needs.

use super::{Config, Scaled};

/// A script that runs after the timed faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Script {
    /// A validator is away during key generation, and returns once a roll is pending under the key.
    StrandedRoll,
    /// The absent node has only a relay, and returns after the validators and the key have changed.
    KeySync,
    /// Both sides of a relay rotate the key while the relay is down.
    KeyFork,
    /// Hostile validators overload the links between honest nodes.
    Overload,
    /// If no roll has been settled by the end of the recovery, a player makes one.
    FirstRoll,
    /// After the recovery, up to three validators go back in time, several times.
    Rollback,
    /// Validators leave the removal of a faulty dealer to their owners.
    ManualRemoval,
}

impl Script {
    const ALL: [Self; 7] = [
        Self::StrandedRoll,
        Self::KeySync,
        Self::KeyFork,
        Self::Overload,
        Self::FirstRoll,
        Self::Rollback,
        Self::ManualRemoval,
    ];

    pub(crate) fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|it| it.name() == name)
    }

    const fn name(self) -> &'static str {
        match self {
            Self::StrandedRoll => "stranded-roll",
            Self::KeySync => "key-sync",
            Self::KeyFork => "key-fork",
            Self::Overload => "overload",
            Self::FirstRoll => "first-roll",
            Self::Rollback => "rollback",
            Self::ManualRemoval => "manual-removal",
        }
    }
}

/// Whether an entry of [`Config::flaws`] names a script or scaled-down limits instead of a flaw.
pub(crate) fn is_setting(name: &str) -> bool {
    Script::named(name).is_some() || Scaled::named(name).is_some()
}

impl Config {
    pub(crate) fn has_script(&self, script: Script) -> bool {
        self.flaws.iter().any(|name| name == script.name())
    }

    pub(crate) fn add_script(&mut self, script: Script) {
        if !self.has_script(script) {
            self.flaws.push(script.name().to_owned());
        }
    }
}
