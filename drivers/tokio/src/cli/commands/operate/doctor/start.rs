//! The checks of a start, as `doctor` reports them.

use bitcraps_host::api::CheckView;
use bitcraps_host::config::Settings;
use bitcraps_host::launch::LaunchError;
use bitcraps_host::launch::preflight::{Outcome, Purpose};
use bitcraps_protocol::node::Status;
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::role::Role;
use bitcraps_tokio_node::runtime::{RunError, check_start};

use crate::cli::exit::sentence;
use crate::cli::keys;
use crate::cli::restore::advice;

/// The results of the checks that a start runs.
pub(super) struct Start {
    pub(super) checks: Vec<CheckView>,
    /// The names of the failed checks that prevent a start.
    pub(super) obstacles: Vec<String>,
    /// The status with which a stopped node would start, if it could be loaded.
    pub(super) status: Option<Status>,
}

pub(super) fn check(config: &Settings, role: Role, purpose: Purpose) -> Start {
    let data_dir = DataDir::new(&config.data_dir.value);
    // If the identity itself is at fault, the checks below say so.
    let (passphrase, unusable) = match keys::unattended_passphrase(&data_dir) {
        Ok(passphrase) => (passphrase, None),
        Err(error) => (None, Some(error)),
    };
    let report = check_start(config, role, passphrase.as_ref(), purpose);
    let mut start = Start { checks: Vec::new(), obstacles: Vec::new(), status: report.status };
    for check in report.checks {
        let name = check.name;
        match (check.outcome, unusable.as_ref().filter(|_| name == "identity")) {
            (Outcome::Refused(error), _) => {
                let mut next = check.next.to_owned();
                if let RunError::Launch(LaunchError::Identity(error)) = &error
                    && let Some(step) = advice::identity_step(data_dir.directory(), error)
                {
                    next = format!("{next}\n{step}");
                }
                start.refuse(name, sentence(&error.into()), &next);
            }
            (_, Some(error)) => {
                let next = "fix BITCRAPS_PASSPHRASE_FILE or BITCRAPS_PASSPHRASE";
                start.refuse(name, sentence(error), next);
            }
            (Outcome::Passed(state), None) => start.checks.push(CheckView::passed(name, &state)),
            (Outcome::Degraded(state), None) => {
                start.checks.push(CheckView::failed(name, state, None, check.next));
            }
        }
    }
    start
}

impl Start {
    fn refuse(&mut self, name: &str, state: String, next: &str) {
        self.checks.push(CheckView::failed(name, state, None, next));
        self.obstacles.push(name.into());
    }
}
