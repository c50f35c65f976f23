//! `GET /v1/changes` and `POST /v1/changes`: the validator set, applicants and upgrades.

use bitcraps_api::{Applications, ChangeRequest, ChangesView, Goal, changes};
use bitcraps_protocol::chain::game::GameRejection;
use bitcraps_protocol::chain::{Operation, TransactionId, rules};
use bitcraps_protocol::event::Command;
use bitcraps_protocol::node::Node;

use super::super::application::Phase;
use super::super::ask;
use super::super::hub::Timeout;
use super::super::submitter::partial;
use super::consistent::within;
use super::{CauseCode, Code, Outcome, Reader, RequestError, Service};
use crate::sys::sync::lock;

/// The maximum number of transactions for one request.
const MAX_STEPS: usize = 16;

/// A request's transaction, if the wait ended before it was final.
type Pending = Option<TransactionId>;

impl Service {
    pub(super) async fn changes(&self, reader: &Reader<'_>) -> Result<ChangesView, RequestError> {
        let application = self.application.clone();
        let view = move |node: &Node| {
            let mut view = changes(node);
            view.application = lock(&application).view(node);
            view
        };
        reader.query(view).await
    }

    pub(super) async fn change(
        &self,
        request: ChangeRequest,
        timeout: Timeout<'_>,
    ) -> Result<ChangesView, RequestError> {
        let pending = match request {
            ChangeRequest::Propose { .. } | ChangeRequest::Approve { .. } => {
                let command = move |node: &Node| request.into_command(node.state());
                self.execute(ask::query(&self.handle, command).await??, timeout).await?
            }
            ChangeRequest::Upgrade {} => self.upgrade(timeout).await?,
            ChangeRequest::Withdraw { proposer } => {
                if lock(&self.application).is_wanted() {
                    let message = "an applicant's node would approve again; withdraw the \
                                   application instead: bitcraps network apply --withdraw";
                    return Err(RequestError::new(Code::Refused, CauseCode::HAS_APPLIED, message));
                }
                let operation =
                    self.inspect(move |it| it.plan_withdrawal(proposer.as_deref())).await??;
                self.execute(Command::Operate(operation), timeout).await?
            }
            ChangeRequest::Apply { withdraw: false } => {
                self.inspect(|it| it.check_eligible()).await??;
                let card = self.handle.card().ok_or_else(RequestError::halted)?;
                // Recorded first, or an earlier withdrawal would remove the new application.
                self.request(Phase::New)?;
                let applied = self.pursue(Goal::Apply(Box::new(card)), timeout).await;
                if applied.is_err() {
                    self.request(Phase::Ending)?;
                }
                applied?
            }
            ChangeRequest::Apply { withdraw: true } => {
                let own = self.handle.status().peer;
                let (goal, is_listed) =
                    self.inspect(move |it| (it.plan_removal(own), it.has(&own))).await?;
                let goal = goal?;
                if !is_listed && !lock(&self.application).is_wanted() {
                    return Err(RequestError::new(
                        Code::NotFound,
                        &GameRejection::NoApplication,
                        "this node has not applied",
                    ));
                }
                self.request(Phase::Ending)?;
                self.pursue(goal, timeout).await.map_err(|error| partial(true, error))?
            }
            ChangeRequest::Confirm { applicants } => {
                let goal = self.inspect(move |it| it.plan_confirmation(&applicants)).await??;
                self.pursue(goal, timeout).await?
            }
            ChangeRequest::Decline { applicant } => {
                let goal = self.inspect(move |it| it.plan_decline(&applicant)).await??;
                self.pursue(goal, timeout).await?
            }
        };
        let mut view = self.changes(&self.reader()).await?;
        view.pending = pending.map(|id| id.to_string());
        Ok(view)
    }

    async fn upgrade(&self, timeout: Timeout<'_>) -> Result<Pending, RequestError> {
        let is_done = |node: &Node| node.state().rules() >= rules::NEWEST;
        // A node without a vote has nothing to request, so its request succeeds.
        let has_no_vote = |node: &Node| {
            node.state()
                .reconfiguration()
                .is_some_and(|reconfiguration| !reconfiguration.has(&node.address().peer))
        };
        let id = match ask::submit(&self.handle, Command::Upgrade).await {
            Ok(id) => id,
            Err(_) if ask::query(&self.handle, has_no_vote).await? => return Ok(None),
            // Other validators may already have completed the upgrade.
            Err(_) if ask::query(&self.handle, is_done).await? => return Ok(None),
            Err(failure) => return Err(failure),
        };
        // Under rules 1, or while a change is being prepared, the id belongs to no transaction.
        let is_pending = move |node: &Node| node.withdrawals().iter().any(|(it, _)| *it == id);
        if ask::query(&self.handle, is_pending).await? {
            self.hub.expect(id, None);
        }
        match self.hub.settled(id, timeout).await {
            Outcome::Failed { reason } if !ask::query(&self.handle, is_done).await? => {
                Err(self.hub.failure(id, reason))
            }
            Outcome::Waiting => Ok(Some(id)),
            Outcome::Failed { .. } | Outcome::Final { .. } | Outcome::Unknown => Ok(None),
        }
    }

    /// Sends transactions until this node has done its part of `goal`, or the wait times out.
    async fn pursue(&self, goal: Goal, mut timeout: Timeout<'_>) -> Result<Pending, RequestError> {
        let mut failed: Option<(Operation, RequestError)> = None;
        let mut has_begun = false;
        for _ in 0..MAX_STEPS {
            let goal = goal.clone();
            let Some(operation) = self.inspect(move |it| it.next(&goal)).await? else {
                return Ok(None);
            };
            // A failure counts only if the step is still needed: another node may have raced it.
            if let Some((_, failure)) = failed.take().filter(|(last, _)| *last == operation) {
                return Err(partial(has_begun, failure));
            }
            match self.execute(Command::Operate(operation.clone()), timeout.as_mut()).await {
                Ok(Some(pending)) => return Ok(Some(pending)),
                Ok(None) => has_begun = true,
                Err(failure) => {
                    if let Some(pending) = self.await_application(timeout.as_mut()).await? {
                        return Ok(Some(pending));
                    }
                    failed = Some((operation, failure));
                }
            }
        }
        let message = "the proposals keep changing: repeat the request";
        Err(partial(has_begun, RequestError::new(Code::Busy, CauseCode::OUTDATED_REQUEST, message)))
    }

    /// Waits while the transaction that the node has sent for its application is pending. It may be
    /// the step that a request was about to take, whose own copy is then refused.
    async fn await_application(&self, mut timeout: Timeout<'_>) -> Result<Pending, RequestError> {
        loop {
            let application = self.application.clone();
            let pending = move |node: &Node| {
                lock(&application).pending(node).zip(Some(node.header().height.next()))
            };
            let Some((id, height)) = ask::query(&self.handle, pending).await? else {
                return Ok(None);
            };
            let reached = within(timeout.as_mut(), self.reader().wait_for(height)).await;
            if reached.transpose()?.is_none() {
                return Ok(Some(id));
            }
        }
    }

    /// Submits a transaction and waits for its outcome.
    async fn execute(
        &self,
        command: Command,
        timeout: Timeout<'_>,
    ) -> Result<Pending, RequestError> {
        let id = ask::submit(&self.handle, command).await?;
        self.hub.expect(id, None);
        match self.hub.settled(id, timeout).await {
            Outcome::Failed { reason } => Err(self.hub.failure(id, reason)),
            Outcome::Final { .. } => Ok(None),
            Outcome::Waiting | Outcome::Unknown => Ok(Some(id)),
        }
    }

    async fn inspect<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Applications<'_>) -> T + Send + 'static,
    ) -> Result<T, RequestError> {
        ask::query(&self.handle, |node| read(&Applications::of(node))).await
    }

    fn request(&self, phase: Phase) -> Result<(), RequestError> {
        let stored = lock(&self.application).request(phase);
        stored.map_err(|error| {
            RequestError::new(Code::Failed, CauseCode::STORAGE_ERROR, error.to_string())
        })
    }
}
