//! Becoming a validator: `join --validate`, and the progress that a running node prints.

use std::convert::Infallible;
use std::time::Duration;

use bitcraps_api::{ApplicantView, Applications, ChangesView, ProposalView, StatusView, TrustView};
use bitcraps_host::config::Settings;
use bitcraps_host::runtime::Handle;
use bitcraps_protocol::identity::Epoch;
use bitcraps_store::data_dir::DataDir;
use bitcraps_tokio::api_client::Client;
use bitcraps_tokio_node::runtime::Running;

use crate::cli::exit::Usage;
use crate::cli::output::names::short;
use crate::cli::output::{Output, absence, aside, labels};

/// A warning for both sides of an application, before it is confirmed.
const FEW_VALIDATORS: &str = "with two or three validators, all must be online for play to continue, \
                              and none can be removed without its own approval";

/// Checks that a node with these settings can validate.
pub(crate) fn check_settings(config: &Settings) -> Result<(), Usage> {
    if config.light.value {
        return Err(Usage("a light node cannot validate: remove --light or --validate".into()));
    }
    aside(&format!("note: {FEW_VALIDATORS}"));
    if config.listen.value.is_none() {
        aside(
            "warning: `listen` is off, so other validators cannot connect to this one over TCP, \
             and play may stop when the host goes offline; set --listen 0.0.0.0:0",
        );
    }
    Ok(())
}

/// Prints the progress of this node's application, a validator's pending decisions, and the trust
/// assumptions whenever they differ from the last ones `shown`.
pub(crate) async fn report(
    running: &Running,
    mut shown: Option<TrustView>,
    output: Output,
) -> Infallible {
    let (client, own) = (Client::new(running.data_dir()), running.address().peer.to_string());
    let status = running.handle().status();
    let is_full = !status.light;
    // The first pass finds an application that is not on the chain yet.
    let (mut printed, mut is_active) = (Vec::new(), is_full);
    let mut has_applicants = false;
    loop {
        let before = trust_inputs(running.handle());
        if (is_active || has_applicants)
            && let Ok(view) = client.changes().await
        {
            let application = view.application.as_ref();
            let mut lines = Vec::from_iter(application.map(|it| it.state.clone()));
            lines.extend(decisions(&view, &own));
            lines.iter().filter(|line| !printed.contains(*line)).for_each(|line| say(output, line));
            is_active = !view.applicants.is_empty() || application.is_some_and(|it| it.is_open());
            printed = lines;
        }
        let current = trust(running);
        if let Some(trust) = current.as_ref().filter(|_| current != shown) {
            say(output, &sentences(trust));
        }
        shown = current;
        let handle = running.handle().clone();
        let news = running.handle().wait_for(move |node| {
            let applicants =
                node.is_some_and(|node| Applications::of(node).cards().next().is_some());
            (is_active || applicants || trust_inputs(&handle) != before).then_some(applicants)
        });
        has_applicants = news.await;
    }
}

/// Returns what [`trust`] depends on, without reading a file.
fn trust_inputs(handle: &Handle) -> (Epoch, Option<TrustView>) {
    let status = handle.status();
    (status.epoch, bitcraps_api::status(&status).trust())
}

/// Lists the applications on which the validator `own` has yet to decide, each with its command.
pub(crate) fn decisions(view: &ChangesView, own: &str) -> Vec<String> {
    if view.preparing.is_some() || view.validators.iter().all(|it| it.peer != own) {
        return Vec::new();
    }
    let applicant = |peer: &str| view.applicants.iter().find(|it| it.peer == peer);
    let is_admission = |it: &&ProposalView| {
        let only_adds = it.leave.is_empty() && it.rules.is_none() && !it.join.is_empty();
        let is_backed = it.approvals_missing < view.approvals_needed;
        only_adds && is_backed && it.join.iter().all(|it| applicant(&it.peer).is_some())
    };
    let admissions: Vec<&ProposalView> = view.proposals.iter().filter(is_admission).collect();
    let mut lines = Vec::new();
    for it in &admissions {
        if it.approvals_missing > 0 && it.approved_by.iter().all(|it| it.peer != own) {
            let joiners = it.join.iter().filter_map(|it| applicant(&it.peer));
            let (names, words): (Vec<_>, Vec<_>) =
                joiners.map(|it| (it.called.as_str(), word(it))).unzip();
            lines.push(format!(
                "{} has confirmed {}; agree with: bitcraps network confirm {}",
                it.proposer.called,
                names.join(", "),
                words.join(" ")
            ));
        }
    }
    let is_proposed =
        |peer: &str| admissions.iter().flat_map(|it| &it.join).any(|it| it.peer == peer);
    let new: Vec<_> = view.applicants.iter().filter(|it| !is_proposed(&it.peer)).collect();
    lines.extend(new.iter().map(|it| {
        format!(
            "{} wants to validate; agree with: bitcraps network confirm {}",
            it.called,
            word(it)
        )
    }));
    if !new.is_empty() && view.applicants.len() > 1 {
        let count = view.applicants.len();
        let words = view.applicants.iter().map(word).collect::<Vec<_>>().join(" ");
        lines.push(format!("add all {count} applicants at once: bitcraps network confirm {words}"));
    }
    if !lines.is_empty() && view.validators.len() < 3 {
        lines.push(FEW_VALIDATORS.into());
    }
    lines
}

/// Returns an applicant as an argument of a command. Its description also has the key, which the
/// validator compares with the one on the applicant's screen.
fn word(applicant: &ApplicantView) -> String {
    let key = format!(" ({})", short(&applicant.peer));
    let label = applicant.called.strip_suffix(&key).unwrap_or(&applicant.called);
    labels::argument(&applicant.peer, label)
}

/// Tells a stopping validator if play cannot continue without it.
pub(crate) async fn warn_if_needed(running: &Running) {
    let client = Client::new(running.data_dir());
    let Ok(condition) = client.condition().await else { return };
    let status = &condition.status;
    let is_voting = status.validator.is_some() && status.abstains.is_none();
    if is_voting && status.validators > 1 && absence::spare_votes(&condition) == 0 {
        let own = labels::argument(&status.peer, &labels::label(&client, &status.peer).await);
        aside(&format!(
            "warning: play stops for everybody until this validator is back. To leave for good, \
             start it again and run: bitcraps network change --remove {own}"
        ));
    }
}

/// Describes an available upgrade of the rules. The first block needs none.
pub(crate) fn upgrade(view: &ChangesView, status: &StatusView) -> Option<String> {
    let ChangesView { rules, known_rules, .. } = view;
    (rules < known_rules && status.height > 0).then(|| {
        format!(
            "the network has rules {rules}, and rules {known_rules} are available; once all nodes \
             are updated, each validator runs `network upgrade`"
        )
    })
}

/// Returns the validators and applicants, unless the node is not a full node or is unresponsive.
pub(crate) async fn try_changes(client: &Client) -> Option<ChangesView> {
    tokio::time::timeout(Duration::from_secs(2), client.changes()).await.ok()?.ok()
}

/// Returns the trust assumptions, unless the node knows that its validator set is outdated.
pub(crate) fn trust(running: &Running) -> Option<TrustView> {
    let status = running.handle().status();
    let milestone = DataDir::new(running.data_dir()).milestone().ok().flatten();
    if milestone.is_some_and(|milestone| status.epoch < milestone.epoch) {
        return None;
    }
    bitcraps_api::status(&status).trust()
}

pub(crate) fn sentences(trust: &TrustView) -> String {
    format!("{} {}", trust.dice, trust.availability)
}

/// Prints a line. With `--json` it goes to standard error, after the one object on standard output.
fn say(output: Output, text: &str) {
    if output.json {
        aside(text);
    } else if let Err(error) = output.words(text) {
        tracing::debug!(%error, "cannot write to standard output");
    }
}
