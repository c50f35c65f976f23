//! What would keep a node that is not running from starting or from finding others.

use std::net::SocketAddr;
use std::time::Duration;

use bitcraps_host::api::CheckView;
use bitcraps_host::journal;
use bitcraps_host::launch::choose_port;
use bitcraps_host::lock::{Lock, LockError};
use bitcraps_host::tcp::{Places, listen, unreachable};
use bitcraps_tokio::client::ClientError;
use bitcraps_tokio::config::Config;
use bitcraps_tokio::data_dir::DataDir;
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::check;

/// How much of a journal is read in a few seconds.
const QUICK: u64 = 512 * 1024 * 1024;
/// How long a peer may take to accept a connection.
const PATIENCE: Duration = Duration::from_secs(5);

type Found = Result<String, (String, &'static str)>;

pub(super) async fn checks(
    config: &Config,
    data_dir: &DataDir,
    error: &ClientError,
) -> Vec<CheckView> {
    let lock = match Lock::take(data_dir.directory()) {
        Ok(lock) => lock,
        Err(held @ LockError::Held { .. }) => {
            let state = format!("{held}; its API does not answer: {error}");
            let next = "wait if it has just started; otherwise stop that process, and start the \
                        node again";
            return vec![CheckView::failed("node", state, None, next)];
        }
        Err(error) => {
            let next = "give the node's user the data directory, or name another one";
            return vec![CheckView::failed("node", error.to_string(), None, next)];
        }
    };
    let mut checks = vec![
        CheckView::passed("node", "not running"),
        check("journal", read(data_dir)),
        check("ports", ports(config, data_dir)),
    ];
    drop(lock);
    if let Ok(places) = Places::of(config, data_dir) {
        let peers = places.tcp(None).peers;
        if !peers.is_empty() {
            checks.push(check("peers", reach(&peers).await));
        }
    }
    checks
}

fn read(data_dir: &DataDir) -> Found {
    let directory = journal::directory(data_dir.directory());
    let length = journal::bytes(&directory);
    if length > QUICK {
        let size = length / 1_000_000;
        return Ok(format!("{size} MB, not read here: `bitcraps store check` does that"));
    }
    let next = "run `bitcraps store check`, which says what is left and how to keep it";
    match journal::check_start(data_dir, |_| {}) {
        Ok(findings) => match findings.damage {
            None => Ok(format!("{} blocks, all intact", findings.blocks)),
            Some(damage) => Err((damage.to_string(), next)),
        },
        Err(error) => Err((error.to_string(), next)),
    }
}

/// Whether the node could listen where it is told to.
fn ports(config: &Config, data_dir: &DataDir) -> Found {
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
    let next = "stop what uses the port (`ss -ltnp` names it), or choose another address";
    Err((taken.join("; "), next))
}

/// Whether anybody whom the node would look for is there.
async fn reach(peers: &[String]) -> Found {
    let mut reasons = Vec::new();
    for peer in peers {
        let reason = match timeout(PATIENCE, TcpStream::connect(peer.as_str())).await {
            Ok(Ok(_)) => return Ok(format!("{peer} answers")),
            Ok(Err(error)) => unreachable(&error),
            Err(_) => "no answer".into(),
        };
        reasons.push(format!("{peer}: {reason}"));
    }
    let next = "check their addresses, whether those nodes run, and this machine's network";
    Err((reasons.join("; "), next))
}
