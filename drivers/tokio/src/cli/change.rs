//! Changes of the validators: `network change`, `approve`, `confirm` and their relatives. A command
//! succeeds only once its request is final, and warns before a change lowers the fault tolerance.

use std::io::{self, IsTerminal as _};
use std::time::Duration;

use anyhow::{bail, ensure};
use bitcraps_host::api::{ChangeRequest, ChangesView, ProposalStage, ProposalView};
use bitcraps_tokio::client::Client;
use tokio::time::{Instant, sleep};

use super::args::Confirm;
use super::network::show;
use super::output::words::short;
use super::output::{absence, aside};
use super::session::Session;

/// The longest wait for an approved change to take effect.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Proposes or approves a change. In a terminal, a warning must be confirmed unless `yes` is set.
pub(crate) async fn vote(
    session: &Session,
    request: ChangeRequest,
    yes: bool,
) -> anyhow::Result<()> {
    let view = session.client.changes().await?;
    if let Some(warning) = warning_for(&view, &request) {
        aside(&warning);
        if !yes && session.output.is_screen() && io::stdin().is_terminal() {
            aside("Continue? [y/N]");
            let reply = tokio::task::spawn_blocking(|| io::stdin().lines().next()).await?;
            let reply = reply.transpose()?.unwrap_or_default().trim().to_lowercase();
            ensure!(reply == "y" || reply == "yes", "cancelled; nothing was sent");
        }
    }
    run(session, request).await
}

/// Sends a request, and prints the resulting state.
pub(crate) async fn run(session: &Session, request: ChangeRequest) -> anyhow::Result<()> {
    show(session, &send(session, &request).await?).await
}

/// Sends a request, and fails unless it becomes final within the node's wait.
pub(crate) async fn send(
    session: &Session,
    request: &ChangeRequest,
) -> anyhow::Result<ChangesView> {
    let view = tokio::select! {
        view = session.client.change(request) => view?,
        never = session.report_stalls() => match never {},
    };
    let Some(id) = &view.pending else { return Ok(view) };
    let condition = session.client.condition().await?;
    let reason = absence::waiting_for_whom(&session.client, &condition).await;
    bail!(
        "the request ({}) is not final, so nothing has changed yet. It may still become final: \
         check with `bitcraps network changes`, or withdraw it with `bitcraps cancel`. {reason}",
        short(id)
    )
}

/// Confirms applicants. If no other validator's approval is missing, waits for the change to take
/// effect, so that the next confirmation starts from the new validator set.
pub(crate) async fn confirm(session: &Session, arguments: Confirm) -> anyhow::Result<()> {
    let Confirm { applicants } = arguments;
    let (client, own) = (&session.client, session.client.status().await?.peer);
    let before = wait_while(client, client.changes().await?, |it| it.preparing.is_some()).await?;
    if let Some(warning) =
        warning(before.validators.len(), before.validators.len() + applicants.len())
    {
        aside(&warning);
    }
    let view = send(session, &ChangeRequest::Confirm { applicants }).await?;
    let is_decided = |it: &ProposalView| {
        it.stage == ProposalStage::Open
            && it.approvals_missing == 0
            && it.approved_by.iter().any(|validator| validator.peer == own)
    };
    let is_under_way = |view: &ChangesView| {
        view.epoch == before.epoch
            && (view.preparing.is_some() || view.proposals.iter().any(is_decided))
    };
    if !is_under_way(&view) {
        return show(session, &view).await;
    }
    let view = wait_while(client, view, is_under_way).await?;
    ensure!(
        view.epoch > before.epoch,
        "your confirmation is final, but the validators have not changed: a new validator is not \
         ready. Check that its node runs, then see `bitcraps network changes`"
    );
    show(session, &view).await
}

/// Polls the changes while `condition` holds, for at most [`CHANGE_TIMEOUT`].
async fn wait_while(
    client: &Client,
    mut view: ChangesView,
    condition: impl Fn(&ChangesView) -> bool,
) -> anyhow::Result<ChangesView> {
    let deadline = Instant::now() + CHANGE_TIMEOUT;
    if condition(&view) {
        aside("waiting for the new validators' nodes…");
    }
    while condition(&view) && Instant::now() < deadline {
        sleep(POLL_INTERVAL).await;
        view = client.changes().await?;
    }
    Ok(view)
}

/// Warns of the change that a request proposes or approves.
fn warning_for(view: &ChangesView, request: &ChangeRequest) -> Option<String> {
    let count = view.validators.len();
    if let ChangeRequest::Propose { add, remove, .. } = request {
        // Marked validators leave too, whether or not they are among those named.
        let leaving = remove.len().max(view.marked.len());
        return warning(count, (count + add.len()).saturating_sub(leaving));
    }
    let ChangeRequest::Approve { proposer } = request else { return None };
    let is_named = |it: &&ProposalView| {
        let is_meant = |who: &String| {
            it.proposer.called.eq_ignore_ascii_case(who) || it.proposer.peer.starts_with(who)
        };
        proposer.as_ref().is_some_and(is_meant)
    };
    match view.proposals.iter().find(is_named) {
        Some(proposal) => proposal_warning(view, proposal),
        // The node knows more ways to name a proposer, so any proposal may be meant.
        None => view.proposals.iter().find_map(|it| proposal_warning(view, it)),
    }
}

/// Warns of a proposal that would make the network more fragile.
pub(crate) fn proposal_warning(view: &ChangesView, proposal: &ProposalView) -> Option<String> {
    let stays = view.validators.iter().filter(|it| {
        !proposal.leave.contains(it)
            && view.marked.iter().all(|mark| mark.validator.peer != it.peer)
    });
    warning(view.validators.len(), stays.count() + proposal.join.len())
}

/// Warns if `after` validators tolerate fewer faults than `before`, or need more of them online
/// without tolerating any.
fn warning(before: usize, after: usize) -> Option<String> {
    let (had, has) = (before.saturating_sub(1) / 3, after.checked_sub(1)? / 3);
    if has == 0 && (had > 0 || after > before) {
        return Some(format!(
            "warning: after this change, a network of {after} tolerates no faulty validator: it \
             stops if one of them stops or loses its key. Four validators tolerate one"
        ));
    }
    (has < had).then(|| {
        format!("warning: after this change, {after} validators tolerate {has} faulty, not {had}")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_changes_that_make_the_network_more_fragile_get_a_warning() {
        let warned = [(4, 3), (4, 1), (7, 6), (1, 2), (2, 3)];
        let quiet = [(1, 1), (1, 4), (3, 3), (3, 2), (4, 4), (5, 4), (6, 7), (1, 0)];
        assert_eq!(warned.map(|(before, after)| warning(before, after).is_some()), [true; 5]);
        assert_eq!(quiet.map(|(before, after)| warning(before, after).is_some()), [false; 8]);
    }
}
