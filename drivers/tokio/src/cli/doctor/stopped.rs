//! Checks of a stopped node: whether it could start and reach its peers.

use std::net::SocketAddr;
use std::time::Duration;

use bitcraps_host::api::CheckView;
use bitcraps_host::journal;
use bitcraps_host::launch::choose_port;
use bitcraps_host::lock::{Lock, LockError};
use bitcraps_host::net::tcp::{Addresses, listen, unreachable};
use bitcraps_tokio::client::ClientError;
use bitcraps_tokio::config::Config;
use bitcraps_tokio::data_dir::DataDir;
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::{Finding, check};

/// The largest journal that is checked here; reading it takes a few seconds.
const MAX_JOURNAL_BYTES: u64 = 512 * 1024 * 1024;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) async fn checks(
    config: &Config,
    data_dir: &DataDir,
    error: &ClientError,
) -> Vec<CheckView> {
    let lock = match Lock::take(data_dir.directory()) {
        Ok(lock) => lock,
        Err(held @ LockError::Held { .. }) => {
            let state = format!("{held}; its API is not responding: {error}");
            let next = "wait if it has just started; otherwise stop that process, and start the \
                        node again";
            return vec![CheckView::failed("node", state, None, next)];
        }
        Err(error) => {
            let next = "fix the data directory's permissions, or use another --data-dir";
            return vec![CheckView::failed("node", error.to_string(), None, next)];
        }
    };
    let mut checks = vec![
        CheckView::passed("node", "not running"),
        check("journal", read(data_dir)),
        check("ports", ports(config, data_dir)),
    ];
    drop(lock);
    if let Ok(addresses) = Addresses::of(config, data_dir) {
        let peers = addresses.tcp(None).peers;
        if !peers.is_empty() {
            checks.push(check("peers", reach(&peers).await));
        }
    }
    checks
}

fn read(data_dir: &DataDir) -> Finding {
    let directory = journal::directory(data_dir.directory());
    let length = journal::bytes(&directory);
    if length > MAX_JOURNAL_BYTES {
        let size = length / 1_000_000;
        return Ok(format!("{size} MB, too large to check here; run `bitcraps store check`"));
    }
    let next = "run `bitcraps store check`, which shows what is intact and how to recover it";
    match journal::check_start(data_dir, |_| {}) {
        Ok(findings) => match findings.damage {
            None => Ok(format!("{} blocks, all intact", findings.blocks)),
            Some(damage) => Err((damage.to_string(), next)),
        },
        Err(error) => Err((error.to_string(), next)),
    }
}

/// Checks that the configured addresses can be bound.
fn ports(config: &Config, data_dir: &DataDir) -> Finding {
    let mut config = config.clone();
    choose_port(&mut config, data_dir);
    let wanted = [
        ("listen", config.listen.value),
        ("monitor", config.monitor.value),
        ("web", config.web.value),
        ("api", config.api.value),
    ];
    let taken = |(name, at): (&str, Option<SocketAddr>)| {
        let error = listen(at?).err()?;
        Some(format!("{name}: cannot listen on {}: {error}", at?))
    };
    let taken: Vec<String> = wanted.into_iter().filter_map(taken).collect();
    if taken.is_empty() {
        return Ok("free".into());
    }
    let next = "stop the process using the port (see `ss -ltnp`), or choose another address";
    Err((taken.join("; "), next))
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
