//! The checks that precede every start of [`Running`](super::Running), and that `doctor` reports:
//! those of [the data directory](bitcraps_host::launch::preflight), then those of this driver's
//! services. They change nothing.

use std::io;
use std::path::Path;

use bitcraps_host::api::SOCKET_NAME;
use bitcraps_host::config::{Settings, Source};
use bitcraps_host::launch::preflight::{FIX_PERMISSIONS, Purpose, Report};
use bitcraps_host::net::tcp::listen;
use bitcraps_host::net::via::Via;
use bitcraps_store::data_dir::{DataDir, DataDirError};
use bitcraps_store::identity::Passphrase;
use bitcraps_store::role::Role;

use super::RunError;
use crate::api::{self, ApiError};
use crate::backup::target::{self, OPEN_ADVICE};
use crate::plugin::{self, PLUGINS_DIR};
use crate::sys::{PORT_IN_USE, check_socket, is_foreign_to_root};
use crate::{internet, radio};

/// Checks everything that can prevent the node of `config` from starting in this `role`.
pub fn check_start(
    config: &Settings,
    role: Role,
    passphrase: Option<&Passphrase>,
    purpose: Purpose,
) -> Report<RunError> {
    let config = &config.for_start();
    let mut report = Report::check(config, role, passphrase, purpose);
    let data_dir = &config.data_dir.value;
    let api = socket(data_dir).and_then(|()| api::check_tcp(data_dir, config.api.value));
    report.require("api", api.map(|()| "can be served".into()), FIX_PERMISSIONS);
    if purpose == Purpose::DryRun {
        report.require("ports", ports(config, role), PORT_IN_USE);
    }
    if config.bluetooth.value {
        let supported = radio::check().map(|()| "supported by this build".into());
        report.require("bluetooth", supported, "install a build with Bluetooth, or turn it off");
    }
    let files = DataDir::new(data_dir);
    if let Err(error) = Via::check_store(config, &files) {
        report.require("via", Err::<String, _>(error), FIX_PERMISSIONS);
    } else if let Some(usable) = internet::preflight(config, &files).transpose() {
        report.require("via", usable, "fix `via` or `via_roots`, or start with --via off");
    }
    if role == Role::Relay {
        return report;
    }
    match (target::check(config), config.backup_target()) {
        (Ok(()), None) => {}
        (Ok(()), Some(place)) => match target::open(&place, data_dir) {
            Err(error) => report.degrade("backup target", error.to_string(), OPEN_ADVICE),
            opened => report.require("backup target", opened.map(|open| open.place()), OPEN_ADVICE),
        },
        (Err(error), _) => {
            let next = "fix the backup settings, or the target's credentials";
            report.require("backup target", Err::<String, _>(error), next);
        }
    }
    plugins(config, purpose, &mut report);
    report
}

fn socket(directory: &Path) -> Result<(), ApiError> {
    let path = directory.join(SOCKET_NAME);
    check_socket(&path).map_err(|source| ApiError::Io { at: path.display().to_string(), source })
}

/// Binds all addresses at once, in the order of a start, so that a port used twice is found too.
fn ports(config: &Settings, role: Role) -> Result<String, RunError> {
    let bind = |at| listen(at).map_err(|source| RunError::Listen { at, source });
    let _monitor = config.monitor.value.map(bind).transpose()?;
    let _peers = config.listen.value.map(bind).transpose()?;
    let api = |at| listen(at).map_err(|source| ApiError::Io { at: at.to_string(), source });
    let _api = config.api.value.map(api).transpose()?;
    config.web.value.filter(|_| role != Role::Relay).map(bind).transpose()?;
    Ok("free".into())
}

fn plugins(config: &Settings, purpose: Purpose, report: &mut Report<RunError>) {
    let enabled: Vec<_> = config.plugins.value.iter().filter(|plugin| plugin.enabled).collect();
    if enabled.is_empty() {
        return;
    }
    // A running node has its own user, whoever asks about it.
    if purpose != Purpose::Restart
        && let Source::File(file) = &config.plugins.source
        && let Err(error) = check_owner(file)
    {
        let next = "run the command as the owner of the configuration file, as a service does";
        return report.require("plugins", Err::<String, _>(error), next);
    }
    let folder = config.data_dir.value.join(PLUGINS_DIR);
    let sockets = enabled.iter().try_for_each(|plugin| socket(&folder.join(&plugin.name)));
    let missing = plugin::missing_programs(config);
    if sockets.is_ok() && !missing.is_empty() {
        let next = "install the program, or fix `run` in the configuration file";
        return report.degrade("plugins", missing.join("; "), next);
    }
    let found = sockets.map(|()| format!("{} enabled", enabled.len()));
    report.require("plugins", found, FIX_PERMISSIONS);
}

/// Fails for root if another user owns the configuration file or the link to it, and could therefore
/// choose the programs that root runs.
fn check_owner(file: &Path) -> Result<(), DataDirError> {
    if !is_foreign_to_root(file) {
        return Ok(());
    }
    let reason = "it belongs to another user, so root does not run its plugins; run the command \
                  as that user";
    Err(DataDirError::Io { path: file.to_owned(), source: io::Error::other(reason) })
}

#[cfg(test)]
mod tests {
    use bitcraps_host::config::{Overrides, Settings};

    use super::*;

    #[test]
    fn directory_in_place_of_a_file_that_a_start_writes_is_refused() {
        let check = |directory: &str| {
            let home = tempfile::tempdir().unwrap();
            std::fs::create_dir(home.path().join(directory)).unwrap();
            let mut flags = Overrides::in_dir(home.path());
            flags.layer.api = Some("127.0.0.1:0".into());
            flags.layer.via = Some(vec!["off".into()]);
            flags.layer.via_roots = Some("roots.pem".into());
            let config = Settings::load(flags, []).unwrap().settings;
            check_start(&config, Role::Relay, None, Purpose::Start).into_result()
        };
        check("unrelated").unwrap();
        let replaced = ["events.token", "via", "via-roots", "peers"];
        let names = replaced.iter().flat_map(|it| [it.to_string(), format!("{it}.unfinished")]);
        for name in names.chain(["api.token".into()]) {
            let error = check(&name).expect_err(&name).to_string();
            assert!(error.contains(&format!("{name}: ")), "{error}");
        }
    }

    #[test]
    #[cfg(unix)]
    fn configuration_of_another_user_is_not_trusted_by_root() {
        let file = tempfile::NamedTempFile::new().unwrap();
        check_owner(file.path()).unwrap();
        // Only root can give a file away, and a user namespace may have no second user.
        if std::os::unix::fs::chown(file.path(), Some(65_534), None).is_err() {
            return crate::skip::left_out("root");
        }
        assert_eq!(check_owner(file.path()).is_err(), rustix::process::geteuid().is_root());
    }
}
