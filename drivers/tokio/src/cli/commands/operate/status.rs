//! `status`: the state of the node and its network.

use bitcraps_api::{
    ApplicantView, ApplicationView, CauseCode, ConditionView, DiagnosticView, ReasonView,
};
use bitcraps_store::data_dir::DataDir;
use jiff::ZonedDateTime;
use serde::Serialize;

use crate::cli::commands::network::{self, rotate};
use crate::cli::exit::Stopped;
use crate::cli::game::condition::Condition;
use crate::cli::game::{self, find, text};
use crate::cli::node::{founding, validators};
use crate::cli::output::labels::Labels;
use crate::cli::output::{absence, diagnosis, radio, words};
use crate::cli::restore::advice;
use crate::cli::session::Session;

#[derive(Serialize)]
struct View<'a> {
    #[serde(flatten)]
    condition: &'a ConditionView,
    applicants: &'a [ApplicantView],
    application: Option<&'a ApplicationView>,
    /// The rules version to which the validators can upgrade.
    upgrade: Option<u32>,
    diagnostics: &'a [DiagnosticView],
    /// The risks to a game's backups and privacy, with their remedies.
    warnings: &'a [String],
    /// The night of the game that this account hosts or has joined.
    #[serde(skip_serializing_if = "Option::is_none")]
    night: Option<&'a Condition>,
    /// The account's chips, including those on that game's table.
    #[serde(skip_serializing_if = "Option::is_none")]
    chips: Option<u64>,
}

/// Prints the node's status, and fails if the node has halted.
pub(crate) async fn run(session: &Session) -> anyhow::Result<()> {
    let condition = session.client.condition().await?;
    let own = &condition.status.peer;
    let night = find::try_night(&session.client, own).await;
    let requests = match session.output.json {
        true => String::new(),
        false => game::page::status(&session.client).await,
    };
    let changes = validators::try_changes(&session.client).await;
    let changes = changes.as_ref();
    // Relays have none.
    let diagnostics = session.client.diagnostics().await.unwrap_or_default();
    let warnings = advice::reminders(&DataDir::new(session.client.data_dir()));
    let view = View {
        warnings: &warnings,
        night: night.as_ref().map(|(_, night)| night),
        chips: night.as_ref().and_then(|(game, _)| text::chips(game, own)),
        diagnostics: &diagnostics,
        condition: &condition,
        applicants: changes.map(|it| it.applicants.as_slice()).unwrap_or_default(),
        application: changes.and_then(|it| it.application.as_ref()),
        upgrade: changes.filter(|it| it.rules < it.known_rules).map(|it| it.known_rules),
    };
    let (peers, private) = (&condition.status.peers, &condition.status.private);
    let proposed = private.iter().flat_map(|it| &it.pending).flat_map(|key| &key.members);
    let keys = peers.iter().map(|it| &it.peer).chain(condition.members.iter().flatten());
    let labels = Labels::fetch(&session.client, keys.chain(proposed)).await;
    let waiting_for = absence::waiting_for_whom(&session.client, &condition).await;
    let silent = absence::silent(&session.client, &condition).await;
    let rules = match changes {
        Some(changes) => founding::rules(&session.client, &condition, changes).await,
        None => Vec::new(),
    };
    session.output.answer(&view, || {
        let mut status = condition.status.clone();
        status.waiting_for = waiting_for;
        if condition.stall.as_ref().is_some_and(|stall| stall.description == status.waiting_for) {
            status.waiting_for.clear();
        }
        let mut text = words::status(&status, &condition.routes, &labels);
        text.push_str(&diagnosis::waits(&condition, &status.waiting_for));
        text.push_str(&diagnosis::faults(&diagnostics, &ZonedDateTime::now()));
        text.push_str(&words::gateways(&condition.gateways));
        text.extend(condition.bluetooth.iter().map(|view| radio::status(view, &status.network)));
        if condition.light_clients > 0 {
            let (all, subscribed) = (condition.light_clients, condition.subscribers);
            text.push_str(&format!("pages and light nodes: {all}, subscribed: {subscribed}\n"));
        }
        for peer in absence::unreachable(&condition) {
            text.push_str(&format!("cannot reach {peer}\n"));
        }
        for validator in silent {
            text.push_str(&format!("{validator}; {}\n", absence::SILENT_ADVICE));
        }
        text.push_str(&absence::advice(&condition));
        text.push_str(&rotate::member_status(&condition, &labels));
        text.extend(night.iter().map(|(game, night)| text::status(game, night, own)));
        text.push_str(&requests);
        if let Some(changes) = changes {
            let applicants = network::applicants(changes, &status.peer);
            for line in applicants.iter().chain(&rules) {
                text.push_str(&format!("{line}\n"));
            }
        }
        for marked in &condition.marked {
            text.push_str(&format!("{}\n", words::mark(marked)));
        }
        if let Some(rolls) =
            condition.stranded_rolls.as_ref().filter(|it| **it != status.waiting_for)
        {
            text.push_str(&format!("{rolls}\n"));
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
        // Stalled blocks, plugins and the radio are reported above.
        let is_reported = |part: &str| {
            matches!(part, "blocks" | "plugins")
                || (part == "bluetooth" && condition.bluetooth.is_some())
        };
        for ReasonView { part, reason, next, .. } in reasons.filter(|it| !is_reported(&it.part)) {
            if part != "isolation" {
                text.push_str(&format!("{part} is failing: "));
            }
            text.push_str(&format!("{reason}; {next}\n"));
        }
        text.extend(warnings.iter().map(|warning| format!("warning: {warning}\n")));
        text
    })?;
    let cause = condition.halt_cause.map(|name| CauseCode::HALTED.with(name));
    match condition.status.halted {
        Some(reason) => Err(Stopped::halted(reason).because(cause).into()),
        None => Ok(()),
    }
}
