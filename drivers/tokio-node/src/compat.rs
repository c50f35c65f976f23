//! The released functions that take [`Config`], as conversions.

#![allow(deprecated, reason = "this module defines the deprecated items")]

use bitcraps_host::Identity;
use bitcraps_host::config::Config;
use bitcraps_host::identity::Passphrase;
use bitcraps_host::launch::preflight::{Purpose, Report, Role};
use bitcraps_host::ticket::Ticket;

use crate::plugin::missing_programs;
use crate::runtime::{RunError, Running, check_start};

impl Running {
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `launch`")]
    pub async fn start(
        config: &Config,
        passphrase: Option<Passphrase>,
        accept_lost_journal: bool,
    ) -> Result<Self, RunError> {
        Self::launch(&config.into(), passphrase, accept_lost_journal).await
    }

    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `launch_relay`")]
    pub async fn relay(
        config: &Config,
        ticket: &Ticket,
        identity: Identity,
    ) -> Result<Self, RunError> {
        Self::launch_relay(&config.into(), ticket, identity).await
    }
}

#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `check_start`")]
pub fn preflight(
    config: &Config,
    role: Role,
    passphrase: Option<&Passphrase>,
    purpose: Purpose,
) -> Report<RunError> {
    check_start(&config.into(), role, passphrase, purpose)
}

#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `missing_programs`")]
pub fn missing(config: &Config) -> Vec<String> {
    missing_programs(&config.into())
}
