//! Checks of a node's gateways and of its links through them.

use bitcraps_api::{ConditionView, GatewayProblem, GatewayView, PeerView};
use bitcraps_host::api::CheckView;
use bitcraps_host::config::Settings;
use bitcraps_host::net::via::Via;
use bitcraps_store::data_dir::DataDir;
use bitcraps_tokio_node::internet;

const GATEWAY: &str = "gateway";

/// Reports what a running node sees, or else connects to each gateway. Empty without gateways.
pub(super) async fn checks(
    condition: Option<&ConditionView>,
    config: &Settings,
    data_dir: &DataDir,
) -> Vec<CheckView> {
    match condition {
        Some(condition) => {
            condition.gateways.iter().map(observed).chain(links(condition)).collect()
        }
        None => probe(config, data_dir).await,
    }
}

fn observed(view: &GatewayView) -> CheckView {
    let gateway = &view.gateway;
    match &view.problem {
        Some(problem) => failed(gateway, problem),
        None if view.connected => CheckView::passed(GATEWAY, &format!("{gateway}: connected")),
        None => {
            let next = "run `bitcraps doctor` again in a few seconds";
            CheckView::failed(GATEWAY, format!("{gateway}: still connecting"), None, next)
        }
    }
}

/// Lists the links by route. A relayed link is slower, but not a fault.
fn links(condition: &ConditionView) -> Option<CheckView> {
    let name = |peer: &PeerView| match peer.validator {
        Some(index) => format!("validator {index}"),
        None => peer.peer.chars().take(8).collect(),
    };
    let group = |(is_direct, label): (bool, &str)| {
        let peers = condition.status.peers.iter().filter(|peer| {
            condition.routes.iter().any(|it| it.is_of(peer) && it.is_direct() == is_direct)
        });
        let names: Vec<_> = peers.map(name).collect();
        (!names.is_empty()).then(|| format!("{label}: {}", names.join(", ")))
    };
    let routes = [(true, "direct"), (false, "relayed by a gateway")];
    let groups: Vec<_> = routes.into_iter().filter_map(group).collect();
    (!groups.is_empty()).then(|| CheckView::passed("internet links", &groups.join("; ")))
}

async fn probe(config: &Settings, data_dir: &DataDir) -> Vec<CheckView> {
    let unusable = |reason: String| {
        vec![CheckView::failed(GATEWAY, reason, None, "fix that, or start with --via off")]
    };
    let via = match Via::load(config, data_dir, &[]) {
        Ok(via) => via,
        Err(error) => return unusable(error.to_string()),
    };
    let mut checks = Vec::new();
    for gateway in &via.gateways {
        checks.push(match internet::check(gateway, via.roots.as_deref()).await {
            Ok(None) => CheckView::passed(GATEWAY, &format!("{gateway}: reachable")),
            Ok(Some(problem)) => failed(&gateway.to_string(), &problem),
            Err(error) => return unusable(error.to_string()),
        });
    }
    checks
}

fn failed(gateway: &str, problem: &GatewayProblem) -> CheckView {
    CheckView::failed(GATEWAY, format!("{gateway}: {}", problem.reason), None, &problem.next)
}
