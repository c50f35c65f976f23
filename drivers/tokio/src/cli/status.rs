//! `status`: the state of the node and its network.

use bitcraps_host::api::ReasonView;

use super::exit::Stopped;
use super::labels::Labels;
use super::output::{absence, words};
use super::session::Session;

/// Prints the node's status, and fails if the node has halted.
pub(crate) async fn run(session: &Session) -> anyhow::Result<()> {
    let condition = session.client.condition().await?;
    let (peers, private) = (&condition.status.peers, &condition.status.private);
    let proposed = private.iter().flat_map(|it| &it.pending).flat_map(|key| &key.members);
    let keys = peers.iter().map(|it| &it.peer).chain(condition.members.iter().flatten());
    let labels = Labels::fetch(&session.client, keys.chain(proposed)).await;
    let waiting_for = absence::waiting_for_whom(&session.client, &condition).await;
    session.output.answer(&condition, || {
        let mut status = condition.status.clone();
        status.waiting_for = waiting_for;
        let mut text = words::status(&status, &labels);
        for peer in absence::unreachable(&condition) {
            text.push_str(&format!("cannot reach {peer}\n"));
        }
        text.push_str(&super::rotate::member_status(&condition, &labels));
        for marked in &condition.marked {
            text.push_str(&format!("{}\n", words::mark(marked)));
        }
        if let Some(leaving) = &condition.leaving {
            text.push_str(&format!("{}\n", leaving.state));
        }
        if let Some(failure) = &condition.build_failure {
            text.push_str(&format!("{failure}; this is a bug, please report it\n"));
        }
        if condition.congested {
            text.push_str("the network is congested: busy clients are asked to retry\n");
        }
        for plugin in &condition.plugins {
            text.push_str(&format!("{}\n", words::plugin(plugin)));
        }
        let reasons = condition.life.iter().flat_map(|life| &life.reasons);
        // Stalled blocks and plugins are reported above.
        let is_reported = |part: &str| matches!(part, "blocks" | "plugins");
        for ReasonView { part, reason, next, .. } in reasons.filter(|it| !is_reported(&it.part)) {
            text.push_str(&format!("{part} is failing: {reason}; {next}\n"));
        }
        text
    })?;
    match condition.status.halted {
        Some(reason) => Err(Stopped::halted(reason).into()),
        None => Ok(()),
    }
}
