//! Changes of the validators: `network change`, `approve`, `confirm` and their relatives. A command
//! succeeds only once its request is final, and warns before a change lowers the fault tolerance.

use std::io::{self, IsTerminal as _};
use std::time::Duration;

use anyhow::{bail, ensure};
use bitcraps_api::{CauseCode, ChangeRequest, ChangesView, ProposalStage, ProposalView};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_tokio::api_client::Client;
use tokio::time::{Instant, sleep};

use super::show;
use crate::cli::args::Confirm;
use crate::cli::exit::{Usage, refusal};
use crate::cli::output::names::short;
use crate::cli::output::{absence, aside, plain};
use crate::cli::session::Session;

/// The longest wait for an approved change to take effect.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The way to accept a warning.
#[derive(Clone, Copy)]
pub(crate) enum Consent {
    /// The user passed `--yes`.
    Given,
    /// Ask in a terminal, and otherwise continue.
    Prompt,
    /// Fail and ask for `--yes`, because another reader holds standard input.
    Flag,
}

impl Consent {
    pub(crate) const fn unless(self, yes: bool) -> Self {
        if yes { Self::Given } else { self }
    }
}

/// Proposes or approves a change, once any warning is accepted.
pub(crate) async fn vote(
    session: &Session,
    request: ChangeRequest,
    consent: Consent,
) -> anyhow::Result<()> {
    // A vote may be what a halted network needs, and the chain checks it anyway.
    let view = session.client.accepting_stale().changes().await?;
    if let Some(warning) = warning_for(&view, &request) {
        aside(&warning);
        let must_ask = match consent {
            Consent::Given => false,
            Consent::Prompt => session.output.is_screen() && io::stdin().is_terminal(),
            Consent::Flag => bail!(Usage("nothing was sent; to continue, add --yes".into())),
        };
        if must_ask {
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
    let message = format!(
        "the request ({}) is not final, so nothing has changed yet. It may still become final: \
         check with `bitcraps network changes --stale`, or withdraw it with `bitcraps cancel`. \
         {reason}",
        short(id)
    );
    bail!(refusal(CauseCode::NOT_FINAL, message))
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
    let view = send(session, &ChangeRequest::Confirm { applicants: applicants.clone() }).await?;
    let is_decided = |it: &ProposalView| {
        it.stage == ProposalStage::Open
            && it.approvals_missing == 0
            && it.approved_by.iter().any(|validator| validator.peer == own)
    };
    let is_under_way = |view: &ChangesView| {
        view.epoch == before.epoch
            && (view.preparing.is_some() || view.proposals.iter().any(is_decided))
    };
    if view.epoch == before.epoch && !is_under_way(&view) {
        return show(session, &view).await;
    }
    let view = wait_while(client, view, is_under_way).await?;
    ensure!(
        view.epoch > before.epoch,
        "your confirmation is final, but the validators have not changed: a new validator is not \
         ready. Check that its node runs, then see `bitcraps network changes`"
    );
    if let Some(who) = applicants.iter().find(|who| !has_joined(&before, &view, who)) {
        bail!(
            "another change took effect first, and {} is not a validator. See `bitcraps network \
             changes`, then confirm again",
            plain(who)
        );
    }
    show(session, &view).await
}

/// Returns whether the applicant `who` has become a validator.
fn has_joined(before: &ChangesView, after: &ChangesView, who: &str) -> bool {
    let meant = before.applicants.iter().filter(|it| is_meant(who, &it.peer, &it.called));
    let meant: Vec<&String> = meant.map(|it| &it.peer).collect();
    let mut joined = after
        .validators
        .iter()
        .filter(|new| before.validators.iter().all(|it| it.peer != new.peer));
    // The node accepts more spellings of a name, so an unknown one may mean any new validator.
    joined.any(|it| meant.is_empty() || meant.contains(&&it.peer))
}

/// Returns whether `who` is the address, key, key prefix, label or name of an account.
fn is_meant(who: &str, peer: &str, called: &str) -> bool {
    if let Ok(key) = bitcraps_api::parse_peer(who.trim()) {
        return key.to_string() == peer;
    }
    let (who, called) = (who.trim().to_lowercase(), called.to_lowercase());
    let label = called.rsplit_once(" (").map_or(&*called, |(label, _)| label);
    let name = label.rsplit_once('#').map_or(label, |(name, _)| name);
    [&*called, label, name].contains(&&*who) || who.len() >= 4 && peer.starts_with(&who)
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
        let named = remove.iter().map(|who| {
            let found = view.validators.iter().find(|it| is_meant(who, &it.peer, &it.called));
            found.map_or(who, |it| &it.peer)
        });
        let marked = view.marked.iter().map(|mark| &mark.validator.peer);
        let leaving: SortedSet<&String> = named.chain(marked).collect();
        return warning(count, (count + add.len()).saturating_sub(leaving.len()));
    }
    let ChangeRequest::Approve { proposer } = request else { return None };
    let is_named = |it: &&ProposalView| {
        proposer.as_ref().is_some_and(|who| is_meant(who, &it.proposer.peer, &it.proposer.called))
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
    use serde_json::json;

    use super::*;

    /// A view in which each letter is a person called `pLETTER`.
    fn view(validators: &str, marked: &str, applicants: &str) -> ChangesView {
        let people = |letters: &str| -> Vec<_> {
            let person = |it: char| json!({"peer": it.to_string().repeat(64), "called": format!("p{it}"), "expires_ms": 0});
            letters.chars().map(person).collect()
        };
        let marked: Vec<_> =
            people(marked).iter().map(|it| json!({"validator": it, "what": ""})).collect();
        let view = json!({
            "rules": 3, "known_rules": 3, "epoch": 1, "approvals_needed": 1, "proposals": [],
            "validators": people(validators), "marked": marked, "applicants": people(applicants),
        });
        serde_json::from_value(view).unwrap()
    }

    #[test]
    fn named_and_marked_validators_each_leave_once() {
        let warns = |who: &str| {
            let request =
                ChangeRequest::Propose { add: vec![], remove: vec![who.into()], rules: None };
            warning_for(&view("abcde", "a", ""), &request).is_some()
        };
        assert_eq!(["pb", "PA", "aaaa", &"a".repeat(64)].map(warns), [true, false, false, false]);
    }

    #[test]
    fn another_applicants_change_does_not_confirm_this_one() {
        let (before, after) = (view("a", "", "bc"), view("ac", "", "b"));
        assert_eq!(["pb", "pc"].map(|who| has_joined(&before, &after, who)), [false, true]);
    }

    #[test]
    fn only_changes_that_make_the_network_more_fragile_get_a_warning() {
        let warned = [(4, 3), (4, 1), (7, 6), (1, 2), (2, 3)];
        let quiet = [(1, 1), (1, 4), (3, 3), (3, 2), (4, 4), (5, 4), (6, 7), (1, 0)];
        assert_eq!(warned.map(|(before, after)| warning(before, after).is_some()), [true; 5]);
        assert_eq!(quiet.map(|(before, after)| warning(before, after).is_some()), [false; 8]);
    }
}
