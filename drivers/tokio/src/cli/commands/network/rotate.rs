//! `network rotate` and `network endorse`: a new key for a private network, and its member list.

use std::io::{self, IsTerminal as _};

use bitcraps_api::{ConditionView, RotationRequest};
use bitcraps_host::api::{MemberView, NewKeyRequest, NewKeyView};

use crate::cli::output::labels::Labels;
use crate::cli::output::{aside, names};
use crate::cli::session::Session;

/// Proposes a new key. In a terminal the member list must be confirmed first, unless `yes` is set.
pub(crate) async fn propose(
    session: &Session,
    mut request: NewKeyRequest,
    yes: bool,
) -> anyhow::Result<()> {
    let needs_confirmation =
        !yes && !request.dry_run && session.output.is_screen() && io::stdin().is_terminal();
    if needs_confirmation {
        let mut preview = request.clone();
        preview.dry_run = true;
        let view = session.client.new_key(&preview).await?;
        aside(&format!("{}Propose a key for these members? [y/N]", member_list(&view)));
        let reply = tokio::task::spawn_blocking(|| io::stdin().lines().next()).await?;
        let reply = reply.transpose()?.unwrap_or_default().trim().to_lowercase();
        anyhow::ensure!(reply == "y" || reply == "yes", "cancelled; the key is unchanged");
        request.digest = Some(view.digest);
    }
    let view = session.client.new_key(&request).await?;
    let outcome = match &view.id {
        Some(id) => approvals(session, id).await?,
        None => "dry run: no key was proposed".to_owned(),
    };
    let list = if needs_confirmation { String::new() } else { member_list(&view) };
    session.output.answer(&view, || format!("{list}{outcome}"))
}

/// Approves a key that another validator proposed.
pub(crate) async fn endorse(session: &Session, id: String) -> anyhow::Result<()> {
    let rotation = session.client.rotate(&RotationRequest::Endorse(id)).await?;
    let outcome = approvals(session, &rotation.id).await?;
    session.output.answer(&rotation, || outcome)
}

/// Formats the member list for `status`, and how each proposed key would change it.
pub(crate) fn member_status(condition: &ConditionView, labels: &Labels) -> String {
    let Some(members) = &condition.members else { return String::new() };
    let difference = |these: &[String], those: &[String]| {
        let keys: Vec<_> =
            these.iter().filter(|it| !those.contains(it)).map(|it| labels.of(it)).collect();
        if keys.is_empty() { "nobody".to_owned() } else { keys.join(", ") }
    };
    let mut text = format!("the network key was issued to {}\n", difference(members, &[]));
    for key in condition.status.private.iter().flat_map(|private| &private.pending) {
        let (added, removed) =
            (difference(&key.members, members), difference(members, &key.members));
        let id = names::short(&key.id);
        text.push_str(&format!("proposed key {id} adds {added} and removes {removed}\n"));
    }
    text
}

fn member_list(view: &NewKeyView) -> String {
    let line = |it: &MemberView| format!("  {}  {}: {}\n", it.peer, it.called, it.explanation);
    let sections =
        [("members", &view.members), ("excluded (keep one with --with KEY)", &view.left_out)];
    let mut text = String::new();
    for (title, keys) in sections.into_iter().filter(|(_, keys)| !keys.is_empty()) {
        text.push_str(&format!("{title}:\n"));
        text.extend(keys.iter().map(line));
    }
    text
}

async fn approvals(session: &Session, id: &str) -> anyhow::Result<String> {
    let private = session.client.status().await?.private;
    let pending = private.and_then(|it| {
        let key = it.pending.into_iter().find(|pending| pending.id == id)?;
        Some((key.endorsed_by.len(), it.endorsements_needed))
    });
    Ok(match pending {
        Some((by, needed)) => format!(
            "the new key is approved by {by} of the {needed} validators required; others approve \
             it with:\n  bitcraps network endorse {id}"
        ),
        None => "the new key is in use".to_owned(),
    })
}
