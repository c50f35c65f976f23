//! A joining player's first steps: claiming a place with a group ticket, and setting a name.

use std::io::{self, IsTerminal as _};
use std::time::Duration;

use bitcraps_api::group::ClaimState;
use bitcraps_api::{OperationRequest, TransactionState};
use bitcraps_host::launch::group::GroupClaim;
use bitcraps_tokio::api_client::Client;
use bitcraps_tokio_node::runtime::Running;
use serde_json::json;
use tokio::time::sleep;

use crate::cli::output::{Output, aside, labels, plain};

/// The interval for checking whether the account exists, or the link has been renewed.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
const NO_NAME: &str = "you have no name yet; to choose one, run there: bitcraps name NAME";

/// The steps that remain. A failed one is reported, and does not stop the node.
pub(super) struct Arrival {
    claim: Option<GroupClaim>,
    /// The reason why the claim waits for the host to renew the link.
    obstacle: Option<ClaimState>,
    name: Option<String>,
    client: Client,
    address: String,
    output: Output,
}

impl Arrival {
    /// Takes the steps that need no decision of the host.
    pub(super) async fn begin(running: &Running, name: Option<String>, output: Output) -> Self {
        let claim = running.group_claim().unwrap_or_else(|error| {
            aside(&format!("cannot join the game: {error}"));
            None
        });
        let client = Client::new(running.data_dir()).with_retries(10);
        let address = running.address().to_string();
        let mut arrival = Self { claim, obstacle: None, name, client, address, output };
        arrival.advance_claim().await;
        arrival.set_name().await;
        arrival
    }

    /// Waits for the host's approval or renewal of the link, and for an account to name.
    pub(super) async fn finish(mut self) {
        while let Some(claim) = &mut self.claim {
            if self.obstacle.is_none() || claim.resume().await {
                self.advance_claim().await;
            } else {
                sleep(POLL_INTERVAL).await;
            }
            self.set_name().await;
        }
        while self.name.is_some() {
            sleep(POLL_INTERVAL).await;
            self.set_name().await;
        }
    }

    async fn advance_claim(&mut self) {
        let Some(claim) = &mut self.claim else { return };
        let state = claim.advance(sleep).await.unwrap_or_else(|error| {
            aside(&format!("cannot join the game: {error}; restart the node to try again"));
            None
        });
        let Some(state) = state else {
            self.claim = None;
            return;
        };
        let report = claim.report(state);
        // For scripts, `full` and `expired` are final: a script may give the next place to another
        // player, or restart this one with other options.
        let can_renew = !self.output.json
            && io::stdout().is_terminal()
            && matches!(state, ClaimState::Full | ClaimState::Expired)
            && !report.at_member_limit;
        if std::mem::replace(&mut self.obstacle, can_renew.then_some(state)) == Some(state) {
            return;
        }
        let words = || match state {
            ClaimState::Joined { table, .. } => {
                format!("{state}; in another terminal, play with: bitcraps play {table}")
            }
            // A returning node may not have caught up with tonight's table yet.
            ClaimState::Member { .. } => {
                format!("{state}; in another terminal, play with: bitcraps play")
            }
            ClaimState::Waiting if self.name.is_none() => {
                format!("{state}; show who you are with: bitcraps name NAME")
            }
            _ if can_renew => format!("{report}. Leave this running, and it joins by itself"),
            _ => report.to_string(),
        };
        if let Err(error) = self.output.answer(&json!({ "game": report }), words) {
            tracing::debug!(%error, "cannot write to standard output");
        }
        if state.is_member() && !self.output.json && self.name.is_none() && self.is_unnamed().await
        {
            aside(NO_NAME);
        }
    }

    async fn is_unnamed(&self) -> bool {
        let Ok(status) = self.client.status().await else { return false };
        !labels::has_name(&status.peer, &labels::label(&self.client, &status.peer).await)
    }

    /// Sets the name if the account exists.
    async fn set_name(&mut self) {
        let Some(name) = self.name.clone() else { return };
        if !self.client.account(&self.address).await.is_ok_and(|account| account.exists) {
            return;
        }
        self.name = None;
        let operation = OperationRequest::SetName { name: name.clone() };
        let reason = match self.client.execute(operation, |_| {}).await.map(|view| view.state) {
            Ok(TransactionState::Failed { reason }) => reason,
            Err(error) => error.to_string(),
            Ok(_) => return drop(self.output.words(&format!("your name is {}", plain(&name)))),
        };
        aside(&format!("cannot set your name: {reason}; try again with: bitcraps name NAME"));
    }
}
