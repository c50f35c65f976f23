//! The checks that precede every start, and that `doctor` reports. They change nothing.
//!
//! Everything that can prevent a start needs a check here or in the driver's list, which extends
//! this one. Slow steps, such as replaying the journal, are not done twice: a start performs them
//! after the checks, and a [dry run](Purpose::DryRun) calls the same functions.

use std::io;

use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::node::Status;
use bitcraps_store::Identity;
use bitcraps_store::data_dir::{DataDir, DataDirError};
use bitcraps_store::identity::{IdentityError, Outside, Passphrase};
use bitcraps_store::journal::{self, JournalError, Origin};
use bitcraps_store::lock::Lock;
use bitcraps_store::rescue::{Move, privacy_problem};
use bitcraps_store::role::Role;
use bitcraps_store::{access, mount};

use super::{LaunchError, audit_error, options, security_error};
use crate::config::Settings;
use crate::net::tcp::Addresses;
use crate::observe::audit;
use crate::runtime::{Host, StartError, check_light_key};

/// The suggested fix for a file that cannot be written.
pub const FIX_PERMISSIONS: &str =
    "fix the owner and permissions of the data directory, or use another --data-dir";
const FIX_IDENTITY: &str =
    "restore the file from a copy, or from its recovery phrase with `bitcraps key import`";
const FIX_JOURNAL: &str = "if `identity` or `genesis` was replaced, put it back; otherwise run \
    `bitcraps store check`, which shows what is intact and how to recover it";
const FIX_LINK: &str = "once the link leads to your files again, nothing needs a repair";
const FIX_READ_ONLY: &str = "a system makes a disk read-only after errors: check its log, and run \
    `bitcraps store check`. Then remount the disk, or move the data directory to a healthy one";
const FIX_TICKET: &str = "fix the file's permissions, or move it away and join with a new ticket";

/// The reason for running the checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// The node is about to start, and performs the slow steps itself.
    Start,
    /// The node is stopped. Every step is tried.
    DryRun,
    /// The node is running, so its lock, journal and ports are in use and are left out.
    Restart,
}

/// The results of the checks, in the order of a start.
#[derive(Debug)]
#[non_exhaustive]
pub struct Report<E> {
    /// The results.
    pub checks: Vec<Check<E>>,
    /// The status with which the node would start, if a dry run could load it.
    pub status: Option<Status>,
}

/// The result of one check.
#[derive(Debug)]
#[non_exhaustive]
pub struct Check<E> {
    /// The name, such as `identity`.
    pub name: &'static str,
    /// The result.
    pub outcome: Outcome<E>,
    /// The suggested fix, unless it passed.
    pub next: &'static str,
}

/// The effect of a check's result on a start.
#[derive(Debug)]
pub enum Outcome<E> {
    /// All is well; the text describes what was found.
    Passed(String),
    /// The node starts, but one of its parts fails for this reason.
    Degraded(String),
    /// The node does not start.
    Refused(E),
}

impl Settings {
    /// Returns the role of the node that these settings start, which is never a relay.
    pub fn role(&self) -> Role {
        if self.light.value { Role::Light } else { Role::Full }
    }
}

impl<E> Report<E> {
    /// Adds a check whose failure prevents a start.
    pub fn require(
        &mut self,
        name: &'static str,
        result: Result<String, impl Into<E>>,
        next: &'static str,
    ) {
        let outcome = result.map_or_else(|error| Outcome::Refused(error.into()), Outcome::Passed);
        self.checks.push(Check { name, outcome, next });
    }

    /// Adds a failure that does not prevent a start.
    pub fn degrade(&mut self, name: &'static str, reason: String, next: &'static str) {
        self.checks.push(Check { name, outcome: Outcome::Degraded(reason), next });
    }

    /// Returns the first error that prevents a start, if any.
    pub fn into_result(self) -> Result<(), E> {
        self.checks.into_iter().try_for_each(|check| match check.outcome {
            Outcome::Passed(_) | Outcome::Degraded(_) => Ok(()),
            Outcome::Refused(error) => Err(error),
        })
    }

    fn has_refusal(&self) -> bool {
        self.checks.iter().any(|check| matches!(check.outcome, Outcome::Refused(_)))
    }
}

impl<E: From<LaunchError>> Report<E> {
    /// Checks the data directory of `config` for a node of this `role`.
    pub fn check(
        config: &Settings,
        role: Role,
        passphrase: Option<&Passphrase>,
        purpose: Purpose,
    ) -> Self {
        let data_dir = DataDir::new(&config.data_dir.value);
        let mut report = Self { checks: Vec::new(), status: None };
        let journal = journal::directory(data_dir.directory());
        // The other checks would take the files behind a broken link for lost.
        let deepest = if role == Role::Full { &journal } else { data_dir.directory() };
        if let Err(source) = mount::check_links(deepest) {
            let error = DataDirError::Io { path: data_dir.directory().to_owned(), source };
            report.add("data directory", Err(error), FIX_LINK);
            return report;
        }
        let advice = |path, usual| match access::directory(path) {
            Err(error) if error.kind() == io::ErrorKind::ReadOnlyFilesystem => FIX_READ_ONLY,
            Ok(()) | Err(_) => usual,
        };
        let genesis = (role != Role::Relay).then(|| report.network(config, &data_dir)).flatten();
        let key = report.identity(&data_dir, passphrase, purpose);
        if purpose != Purpose::Restart {
            let free = Lock::check(data_dir.directory()).map(|()| "free".into());
            let next = "stop the process that holds it, or fix the file's owner and permissions";
            report.add("lock", free.map_err(StartError::from), advice(data_dir.directory(), next));
        }
        if let Some(moved) = Move::of(&data_dir) {
            let next = "run the game on one computer only";
            let reason = format!("{moved}; `bitcraps status` prints the next step");
            report.add("game", Err(StartError::Refused(reason)), next);
        } else if let Some(problem) = privacy_problem(&data_dir) {
            let next = "restore its keys, or declare it public";
            let reason = format!("{problem}; `bitcraps status` prints the next step");
            report.add("game", Err(StartError::Refused(reason)), next);
        }
        report.add("invitation", invitation(config, &data_dir, role), FIX_TICKET);
        let (Some(genesis), Some(key)) = (genesis, key) else { return report };
        let can_load = purpose == Purpose::DryRun && !report.has_refusal();
        report.security(config, &genesis, key.is_sealed(passphrase));
        let peer = key.peer();
        if purpose != Purpose::Restart {
            let loaded = load(config, &genesis, key, can_load).map(|(state, status)| {
                report.status = status;
                state
            });
            match role {
                Role::Full => report.add("journal", loaded, advice(&journal, FIX_JOURNAL)),
                Role::Light | Role::Relay => {
                    report.add("role", loaded, "check the `light` setting and --data-dir");
                }
            }
        }
        if purpose == Purpose::DryRun {
            report.audit(config, &genesis, peer);
        }
        report
    }

    fn add(
        &mut self,
        name: &'static str,
        result: Result<String, impl Into<LaunchError>>,
        next: &'static str,
    ) {
        self.require(name, result.map_err(Into::<LaunchError>::into), next);
    }

    fn network(&mut self, config: &Settings, data_dir: &DataDir) -> Option<Genesis> {
        let founds = !config.found.value.is_empty() && config.monitor.value.is_some();
        let (result, next) = match data_dir.genesis() {
            Ok(genesis) => {
                let state = format!("\"{}\", {}", genesis.name, genesis.network().short());
                self.add("network", Ok::<_, LaunchError>(state), "");
                return Some(genesis);
            }
            Err(DataDirError::NoNetwork { .. }) if founds => {
                (Ok("none yet; the first start founds it".into()), "")
            }
            Err(error @ DataDirError::NoNetwork { .. }) => {
                (Err(error), "run one of these commands, or check the data directory's path")
            }
            Err(error) => (Err(error), "copy the file `genesis` from another node of the network"),
        };
        self.add("network", result, next);
        None
    }

    fn identity(
        &mut self,
        data_dir: &DataDir,
        passphrase: Option<&Passphrase>,
        purpose: Purpose,
    ) -> Option<Key> {
        match Key::read(data_dir, passphrase, purpose) {
            Ok(key) => {
                self.add("identity", Ok::<_, LaunchError>(key.describe().into()), "");
                Some(key)
            }
            Err(error) => {
                let next = if let IdentityError::Exposed { .. } = error {
                    "if anyone else has read it, create a new identity instead"
                } else if let IdentityError::WrongPassphrase { .. } = error {
                    "fix BITCRAPS_PASSPHRASE_FILE or BITCRAPS_PASSPHRASE"
                } else if let IdentityError::Invalid { .. } | IdentityError::Tampered { .. } = error
                {
                    "restore the file from a copy"
                } else {
                    FIX_IDENTITY
                };
                self.add("identity", Err(error), next);
                None
            }
        }
    }

    fn security(&mut self, config: &Settings, genesis: &Genesis, is_sealed: bool) {
        let security = &config.security;
        let result = match security.value.unmet_by_keys(is_sealed, genesis.is_insecure()).first() {
            Some(what) => Err(security_error(security, what)),
            None => Ok(security.value.name().into()),
        };
        self.add("security", result, "meet the requirement, or lower the `security` setting");
    }

    fn audit(&mut self, config: &Settings, genesis: &Genesis, peer: Option<PeerId>) {
        // A key that does not exist yet has signed nothing.
        let peer = peer.unwrap_or(PeerId([0; 32]));
        match audit::check(&config.data_dir.value, peer, genesis.network()) {
            Ok(()) => self.add("audit", Ok::<_, LaunchError>("can be continued".into()), ""),
            Err(error) if config.security.value.requires_audit() => {
                self.add("audit", Err(audit_error(config, &error)), audit::AUDIT_ADVICE);
            }
            Err(error) => self.degrade("audit", error.to_string(), audit::AUDIT_ADVICE),
        }
    }
}

/// The identity, as far as it could be read.
enum Key {
    /// A start creates one.
    Missing,
    /// The secret was not read: a start reads it itself, or there is no passphrase.
    Unopened(Outside),
    Opened(Outside, Box<Identity>),
}

impl Key {
    fn read(
        data_dir: &DataDir,
        passphrase: Option<&Passphrase>,
        purpose: Purpose,
    ) -> Result<Self, IdentityError> {
        let directory = data_dir.directory();
        let Some(outside) = Identity::outside(directory)? else {
            return Identity::check_creation(directory).map(|()| Self::Missing);
        };
        if purpose == Purpose::Start || outside.is_sealed && passphrase.is_none() {
            return Ok(Self::Unopened(outside));
        }
        let identity = Identity::load(directory, passphrase)?;
        Ok(identity.map_or(Self::Missing, |identity| Self::Opened(outside, Box::new(identity))))
    }

    fn peer(&self) -> Option<PeerId> {
        match self {
            Self::Missing => None,
            Self::Unopened(outside) | Self::Opened(outside, _) => Some(outside.address.peer),
        }
    }

    fn is_sealed(&self, passphrase: Option<&Passphrase>) -> bool {
        match self {
            Self::Missing => passphrase.is_some(),
            Self::Unopened(outside) | Self::Opened(outside, _) => outside.is_sealed,
        }
    }

    fn describe(&self) -> &'static str {
        match self {
            Self::Missing => "none yet; the first start creates one",
            Self::Unopened(outside) | Self::Opened(outside, _) if !outside.is_sealed => {
                "not sealed; see `bitcraps key seal`"
            }
            Self::Unopened(_) => "sealed; the passphrase is needed at startup",
            Self::Opened(..) => "sealed, and the passphrase is correct",
        }
    }
}

/// Checks the files that come from tickets: peers, network keys and the milestone.
fn invitation(config: &Settings, data_dir: &DataDir, role: Role) -> Result<String, DataDirError> {
    if role == Role::Relay {
        // A relay stores its ticket's peers at every start, and has no keys or milestone.
        data_dir.check_write("peers")?;
    } else {
        data_dir.keys()?;
        data_dir.milestone()?;
        Addresses::load(config, data_dir)?;
    }
    Ok("the stored peers and network keys are readable".into())
}

/// Checks that the journal is writable, or that a light node may use the key. With `replay`, also
/// loads the node as a start does.
fn load(
    config: &Settings,
    genesis: &Genesis,
    key: Key,
    replay: bool,
) -> Result<(String, Option<Status>), StartError> {
    let is_light = config.light.value;
    if is_light {
        key.peer().map_or(Ok(()), |peer| check_light_key(genesis, peer))?;
    } else {
        journal::check_access(&journal::directory(&config.data_dir.value))?;
    }
    let status = match key {
        Key::Opened(_, identity) if replay => {
            Some(Host::dry_run(options(config, genesis, *identity))?)
        }
        Key::Unopened(outside) if replay && !is_light => {
            replay_without_key(config, genesis, outside.address.peer)?;
            return Ok(("its blocks replay; its votes need the passphrase".into(), None));
        }
        Key::Missing | Key::Unopened(_) | Key::Opened(..) => None,
    };
    let state = match &status {
        _ if is_light => "a light node".into(),
        Some(status) => format!("replays to block {}", status.height),
        None => "writable".into(),
    };
    Ok((state, status))
}

/// Replays as much of the journal of `peer` as is possible without its secret key.
fn replay_without_key(
    config: &Settings,
    genesis: &Genesis,
    peer: PeerId,
) -> Result<(), JournalError> {
    let data_dir = DataDir::new(&config.data_dir.value);
    let origin = Origin { network: genesis.network(), peer };
    journal::replay(&journal::directory(data_dir.directory()), origin, genesis)
}
