//! Checks of a running node, its network and its clock.

use bitcraps_api::ConditionView;
use bitcraps_host::api::CheckView;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_tokio::api_client::Client;

use super::{Finding, address, check};
use crate::cli::game::{self, find, room};
use crate::cli::node::{founding, metrics, validators};
use crate::cli::output::{absence, diagnosis, words};

/// The maximum offset from the validators' agreed time, in seconds.
const MAX_CLOCK_OFFSET_SECS: f64 = 10.0;

pub(super) async fn checks(client: &Client, condition: &ConditionView) -> Vec<CheckView> {
    let metrics = metrics::read(client).await.unwrap_or_default();
    let mut checks = match client.health("ready").await {
        Ok(health) => health.checks,
        Err(error) => {
            let next = match &condition.stall {
                Some(stall) if stall.is_disk() => "restart it, and check the disk",
                Some(_) | None => "check the machine's CPU load and memory, and restart the node",
            };
            vec![CheckView::failed("node", error.to_string(), None, next)]
        }
    };
    let reasons = condition.life.iter().flat_map(|life| &life.reasons);
    for reason in reasons.filter(|reason| !["node", "blocks"].contains(&reason.part.as_str())) {
        let state = reason.reason.clone();
        checks.push(match reason.part.as_str() {
            // The operator has asked for it.
            "isolation" => check("isolation", Ok(format!("{state}; {}", reason.next))),
            // These resume by themselves, so they do not change the exit code.
            part @ ("history" | "state-files") => {
                check(part, Ok(format!("warning: {state}\n{}", reason.next)))
            }
            part => CheckView::failed(part, state, reason.since_ms, &reason.next),
        });
    }
    // A light node talks only to its own peers, and a relay does not know the validators.
    if condition.status.validators > 0 && !condition.status.light {
        checks.push(check("quorum", quorum(client, condition).await));
        checks.push(check("dice", dice(condition)));
    }
    for silent in absence::silent(client, condition).await {
        checks.push(check("votes", Err((silent, absence::SILENT_ADVICE))));
    }
    // Not a failure, because play goes on, and the fault may be another machine's.
    for leader in &condition.skipped_leaders {
        let advice = format!("{}; if that lasts, run `doctor` on its machine", leader.description);
        checks.push(check("leaders", Ok(advice)));
    }
    if let Some(trust) = condition.status.trust() {
        checks.push(check("trust", Ok(validators::sentences(&trust))));
    }
    if let Some(changes) = validators::try_changes(client).await {
        let lines = founding::rules(client, condition, &changes).await;
        checks.extend((!lines.is_empty()).then(|| check("rules", Ok(lines.join("; ")))));
    }
    // This is advice rather than a failure, because the members play on.
    if let Some((game, night)) = find::try_night(client, &condition.status.peer).await {
        let is_host = game.host.peer == condition.status.peer;
        checks.extend(room::advice(&game).filter(|_| is_host).map(|it| check("game", Ok(it))));
        let rows = game::text::night(&night, is_host);
        checks.push(check("night", Ok(format!("number {}\n{}", game.night, rows.trim_end()))));
    }
    if let Some(failure) = &condition.build_failure {
        let next = "report this bug; restart the node if transactions stay pending";
        checks.push(check("proposals", Err((failure.clone(), next))));
    }
    if condition.congested || condition.paced {
        checks.push(check("load", Err(load(condition))));
    }
    if let Some([state, next]) = condition.undecided.as_ref().map(diagnosis::undecided) {
        checks.push(check("transactions", Ok(format!("warning: {state}\n{next}"))));
    }
    checks.push(check("peers", peers(condition)));
    if let Some(offset) = metrics.get("bitcraps_clock_offset_seconds") {
        checks.push(check("time", time(*offset)));
    }
    if let Some(inbound) = metrics.get("bitcraps_inbound_peers_total") {
        checks.push(check("reachability", reachability(condition, *inbound)));
    }
    checks.extend(address::link(condition, &metrics));
    checks.push(check("version", version(&metrics)));
    checks
}

async fn quorum(client: &Client, condition: &ConditionView) -> Finding {
    let status = &condition.status;
    let all = usize::from(status.validators);
    let reachable = all.saturating_sub(condition.away.len());
    let state = format!("{reachable} of {all} validators are reachable, {} needed", status.quorum);
    if reachable >= usize::from(status.quorum) {
        return Ok(state);
    }
    let mut reasons = condition.life.iter().flat_map(|life| &life.reasons);
    if reasons.clone().any(|reason| reason.part == "isolation") {
        return Err((state, "nothing becomes final while this node is isolated"));
    }
    // Blocks can reach a player over more hops than it keeps track of.
    if status.validator.is_none() && reasons.all(|reason| reason.part != "blocks") {
        return Ok(format!("{reachable} of {all} validators are nearby, and blocks are recent"));
    }
    let missing = absence::waiting_for_whom(client, condition).await;
    let next = "start them or check connectivity; nothing becomes final until then. If their keys \
                are lost, see `bitcraps network successor --help`";
    let next = if status.light {
        absence::LIGHT_ADVICE
    } else if absence::is_founding(condition) {
        absence::FOUNDING_ADVICE
    } else {
        next
    };
    Err((if missing.is_empty() { state } else { format!("{state}; {missing}") }, next))
}

fn dice(condition: &ConditionView) -> Finding {
    let next = "if the roll stays stuck, ask the validators' operators to do so; the table's bets \
                stay locked until then";
    let state = &words::dice_key(&condition.status.dice);
    match (&condition.stranded_rolls, &condition.dice_wait) {
        (Some(rolls), _) => Err((rolls.clone(), next)),
        (None, Some(wait)) => Ok(format!("{state}; {}", wait.description)),
        (None, None) => Ok(state.clone()),
    }
}

fn load(condition: &ConditionView) -> (String, &'static str) {
    if condition.paced {
        let state = "this account is rate-limited, so its transactions are delayed";
        return (state.into(), "check your bots and plugins; more chips raise the limit");
    }
    let pending = condition.status.waiting_transactions;
    let state = format!("the network is congested: {pending} transactions are pending");
    (state, "send less, or give the validators more CPU; occasional bets still get through")
}

fn peers(condition: &ConditionView) -> Finding {
    let unreachable = absence::unreachable(condition);
    let connected = condition.status.peers.len();
    // A peer with an inbound connection may still be listed as a failed dial.
    let is_well_connected = connected > 0 && (condition.away.is_empty() || condition.status.light);
    if unreachable.is_empty() || is_well_connected {
        return Ok(format!("{connected} connected"));
    }
    let next = "check the address, and that the peer is running";
    Err((format!("cannot reach {}", unreachable.join("; cannot reach ")), next))
}

fn time(offset: f64) -> Finding {
    let state = format!("{:.1} s offset from the validators' time", offset.abs());
    if offset.abs() <= MAX_CLOCK_OFFSET_SECS {
        return Ok(state);
    }
    let direction = if offset > 0.0 { "ahead" } else { "behind" };
    let state = format!("this machine's clock is {:.0} s {direction}", offset.abs());
    Err((state, "enable time synchronisation: `timedatectl set-ntp true`"))
}

/// A node without inbound connections still works, as long as it can dial others.
fn reachability(condition: &ConditionView, inbound: f64) -> Finding {
    if inbound > 0.0 {
        return Ok("has accepted inbound connections".into());
    }
    if condition.gateways.iter().any(|gateway| gateway.connected) {
        return Ok("reachable through a gateway".into());
    }
    let is_alone = condition.status.peers.is_empty();
    if is_alone || condition.status.validator.is_none() || condition.away.is_empty() {
        return Ok("no inbound connections, and none are needed".into());
    }
    let state = "no other node has connected to this validator since it started".into();
    let next = "open the `listen` port in the firewall or router, and set `advertise` to the \
                node's public address";
    Err((state, next))
}

fn version(metrics: &SortedMap<String, f64>) -> Finding {
    let own = env!("CARGO_PKG_VERSION");
    let prefix = "bitcraps_build_info{version=\"";
    let running = metrics.keys().find_map(|name| name.strip_prefix(prefix)?.strip_suffix("\"}"));
    match running {
        Some(running) if running != own => {
            let state = format!("the node runs version {running}, but this command is {own}");
            Err((state, "restart the node with the new binary"))
        }
        Some(_) | None => Ok(own.into()),
    }
}
