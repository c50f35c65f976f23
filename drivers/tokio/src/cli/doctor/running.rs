//! What a running node says of itself, its network and its clock.

use std::collections::BTreeMap;

use bitcraps_host::api::{CheckView, ConditionView};
use bitcraps_tokio::client::Client;

use super::super::output::absence;
use super::check;
use crate::cli::metrics;

/// How far the clock may be from the time on which the validators agree, in seconds.
const CLOCK: f64 = 10.0;

type Found = Result<String, (String, &'static str)>;

pub(super) async fn checks(client: &Client, condition: &ConditionView) -> Vec<CheckView> {
    let metrics = metrics::read(client).await.unwrap_or_default();
    let mut checks = match client.health("ready").await {
        Ok(health) => health.checks,
        Err(error) => {
            let next = "restart it, and check the disk: it may wait for a write";
            vec![CheckView::failed("node", error.to_string(), None, next)]
        }
    };
    let reasons = condition.life.iter().flat_map(|life| &life.reasons);
    for reason in reasons.filter(|reason| !["node", "blocks"].contains(&reason.part.as_str())) {
        let state = reason.reason.clone();
        checks.push(CheckView::failed(&reason.part, state, reason.since_ms, &reason.next));
    }
    if condition.status.validators > 0 {
        checks.push(check("quorum", quorum(condition)));
    }
    if let Some(failure) = &condition.build_failure {
        let next = "report this bug; restart the node if transactions stay pending";
        checks.push(check("proposals", Err((failure.clone(), next))));
    }
    if condition.congested || condition.paced {
        checks.push(check("load", Err(load(condition))));
    }
    checks.push(check("peers", peers(condition)));
    if let Some(offset) = metrics.get("bitcraps_clock_offset_seconds") {
        checks.push(check("time", time(*offset)));
    }
    if let Some(reached) = metrics.get("bitcraps_inbound_peers_total") {
        checks.push(check("reachability", reachability(condition, *reached)));
    }
    checks.push(check("version", version(&metrics)));
    checks
}

fn quorum(condition: &ConditionView) -> Found {
    let status = &condition.status;
    let (all, away) = (usize::from(status.validators), condition.away.len());
    let state = format!("{} of {all} validators are there, {} needed", all - away, status.quorum);
    if all - away >= usize::from(status.quorum) {
        return Ok(state);
    }
    let missing = absence::waiting_for(condition);
    let next = "start them, or look at the network between; nothing becomes final until then";
    Err((format!("{state}; {missing}"), next))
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

fn peers(condition: &ConditionView) -> Found {
    let unreachable = absence::unreachable(condition);
    let connected = condition.status.peers.len();
    // A peer that has connected by itself may still be listed as one that could not be dialled.
    let misses_nobody = connected > 0 && condition.away.is_empty();
    if unreachable.is_empty() || misses_nobody {
        return Ok(format!("{connected} are connected"));
    }
    let next = "check the address, and whether that node runs";
    Err((format!("no way to {}", unreachable.join("; no way to ")), next))
}

fn time(offset: f64) -> Found {
    let state = format!("{:.1} s from the time of the validators", offset.abs());
    if offset.abs() <= CLOCK {
        return Ok(state);
    }
    let direction = if offset > 0.0 { "ahead" } else { "behind" };
    let state = format!("this machine's clock is {:.0} s {direction}", offset.abs());
    Err((state, "switch on time synchronisation: `timedatectl set-ntp true`"))
}

/// Nodes that nobody can dial work, as long as others can be dialled.
fn reachability(condition: &ConditionView, reached: f64) -> Found {
    if reached > 0.0 {
        return Ok("others have connected to this node".into());
    }
    let is_alone = condition.status.peers.is_empty();
    if is_alone || condition.status.validator.is_none() || condition.status.validators == 1 {
        return Ok("nobody has connected to this node, and nobody needs to".into());
    }
    let state = "no other node has connected to this validator since it started".into();
    let next = "open the port of `listen` in the firewall or router, and name the address that \
                others can reach in `advertise`";
    Err((state, next))
}

fn version(metrics: &BTreeMap<String, f64>) -> Found {
    let own = env!("CARGO_PKG_VERSION");
    let prefix = "bitcraps_build_info{version=\"";
    let running = metrics.keys().find_map(|name| name.strip_prefix(prefix)?.strip_suffix("\"}"));
    match running {
        Some(running) if running != own => {
            let state = format!("the node runs version {running}, and this program is {own}");
            Err((state, "restart the node with the new program"))
        }
        Some(_) | None => Ok(own.into()),
    }
}
