//! Checks of a stopped node: whether it could start and reach its peers.

use std::time::Duration;

use bitcraps_host::api::CheckView;
use bitcraps_host::config::Settings;
use bitcraps_host::net::tcp::{Addresses, unreachable};
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::journal;
use bitcraps_store::lock::{Lock, LockError};
use bitcraps_store::role::Role;
use bitcraps_tokio::api_client::ClientError;
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::start::Start;
use super::{Finding, check};
use crate::cli::suspended::Suspended;

/// The largest journal that is read in full here; that takes a few seconds.
const MAX_JOURNAL_BYTES: u64 = 512 * 1024 * 1024;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns the remaining checks, and completes the check `journal` among the `earlier` ones.
pub(super) async fn checks(
    config: &Settings,
    role: Role,
    start: &Start,
    error: &ClientError,
    earlier: &mut Vec<CheckView>,
) -> Vec<CheckView> {
    let data_dir = DataDir::new(&config.data_dir.value);
    if let Some(found) = Suspended::find(data_dir.directory()) {
        return vec![CheckView::failed("node", found.problem(), None, &found.remedy())];
    }
    if let Err(held @ LockError::Held { .. }) = Lock::check(data_dir.directory()) {
        let state = format!("{held}; its API is not responding: {error}");
        let next = "wait if it has just started; otherwise stop that process, and start the node \
                    again";
        return vec![CheckView::failed("node", state, None, next)];
    }
    merge(earlier, check("journal", stored_blocks(&data_dir)));
    let mut checks = Vec::new();
    if bitcraps_host::runtime::old_branch::is_marked(data_dir.directory()) {
        let next = "`bitcraps store reset --dry-run` shows what a reset would set aside";
        checks.push(check("chain", Err((error.to_string(), next))));
    }
    // The only validator needs nobody, so its former peers may be offline.
    let is_alone = start.status.as_ref().is_some_and(|it| it.validator.is_some() && it.quorum == 1);
    let peers = match Addresses::load(config, &data_dir) {
        Ok(addresses) if !is_alone => addresses.tcp(None).peers,
        Ok(_) | Err(_) => config.peers.value.clone(),
    };
    if !peers.is_empty() && !config.isolated.value {
        checks.push(check("peers", reach(&peers).await));
    }
    checks.push(check("node", verdict(role, start)));
    checks
}

/// Adds `new`, or combines it with the check of the same name. The first failure wins.
fn merge(checks: &mut Vec<CheckView>, new: CheckView) {
    match checks.iter_mut().find(|it| it.name == new.name) {
        None => checks.push(new),
        Some(old) if old.ok && new.ok => old.state = format!("{}; {}", old.state, new.state),
        Some(old) if old.ok => *old = new,
        Some(_) => {}
    }
}

fn verdict(role: Role, start: &Start) -> Finding {
    if !start.obstacles.is_empty() {
        let state = format!("not running, and cannot start: see {}", start.obstacles.join(", "));
        return Err((state, "fix that, then run `bitcraps doctor` again"));
    }
    let role = match (role, &start.status) {
        (Role::Full, Some(status)) if status.validator.is_some() => "a validator",
        (Role::Full, Some(_)) => "a player",
        (Role::Full, None) => "a full node",
        (Role::Light, _) => "a light node",
        (Role::Relay, _) => "a relay",
    };
    Ok(format!("not running; can start as {role}"))
}

/// Verifies the checksums of the whole journal. A start reads it only from its newest snapshot.
fn stored_blocks(data_dir: &DataDir) -> Finding {
    let directory = journal::directory(data_dir.directory());
    let length = journal::bytes(&directory);
    if length == 0 {
        return Ok("no stored blocks".into());
    }
    if length > MAX_JOURNAL_BYTES {
        let size = length / 1_000_000;
        return Ok(format!("{size} MB, too large to check here; run `bitcraps store check`"));
    }
    let next = "run `bitcraps store check`, which shows what is intact and how to recover it";
    match journal::check(&directory, |_| {}) {
        Ok(findings) => match findings.damage {
            None => Ok(format!("{} stored blocks, all intact", findings.blocks)),
            Some(damage) => Err((damage.to_string(), next)),
        },
        Err(error) => Err((error.to_string(), next)),
    }
}

/// Checks that at least one known peer accepts a connection.
async fn reach(peers: &[String]) -> Finding {
    let mut reasons = Vec::new();
    for peer in peers {
        let reason = match timeout(CONNECT_TIMEOUT, TcpStream::connect(peer.as_str())).await {
            Ok(Ok(_)) => return Ok(format!("{peer} is reachable")),
            Ok(Err(error)) => unreachable(&error),
            Err(_) => "timed out".into(),
        };
        reasons.push(format!("{peer}: {reason}"));
    }
    let next = "check their addresses, that they are running, and this machine's network";
    Err((reasons.join("; "), next))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn damaged_old_block_fails_a_journal_that_replays() {
        let mut checks = vec![check("journal", Ok("replays".into()))];
        merge(&mut checks, check("journal", Err(("damaged".into(), "repair it"))));
        merge(&mut checks, check("journal", Ok("intact".into())));
        let found: Vec<_> = checks.iter().map(|it| (it.ok, it.state.as_str())).collect();
        assert_eq!(found, [(false, "damaged")]);
    }
}
