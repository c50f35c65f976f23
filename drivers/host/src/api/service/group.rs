//! `POST /v1/group-invitations`: creates or renews the invitation to this node's game.

use bitcraps_api::group::{GroupInvitationView, GroupRenewal, looks_like_ms};
use bitcraps_api::ticket::RoutedTicket;
use bitcraps_protocol::chain::game::{Game, GameOperation, InvitationTerms, MEMBERS};
use bitcraps_protocol::chain::{TableId, TransactionId};
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::node::Node;

use super::{CauseCode, Code, Context, Outcome, RequestError, Service, Timeout};
use crate::api::submitter::{Accepted, Prepared, partial};
use crate::api::timeline::keeper::block_time;
use crate::api::{GroupTerms, ask};
use crate::sys::sync::lock;

/// The longest lifetime of an invitation: ten years.
const MAX_SECONDS: u64 = 3650 * 24 * 60 * 60;

impl Service {
    /// Sets the invitation's budget aside, and returns its ticket once that is final. A repeated
    /// idempotency key returns the current invitation.
    pub(super) async fn invite_group(
        &self,
        request: GroupRenewal,
        context: &Context<'_>,
        mut timeout: Timeout<'_>,
    ) -> Result<GroupInvitationView, RequestError> {
        check(&request)?;
        let keeps = request.keep_current && !request.new_link;
        let _guard = if keeps { None } else { Some(self.renewals.begin()?) };
        let read = |node: &Node| node.state().game(&node.address().peer).cloned();
        let mut game = match ask::query(&self.handle, read).await? {
            // Showing the current link sends nothing, so it works while play has stopped.
            Some(game) if keeps && game.invitation.is_some() => Some(game),
            _ => self.settled_game(timeout.as_mut()).await?,
        };
        let table = table(&request, game.as_ref())?;
        if !keeps && let Some((buy_in, game)) = request.buy_in.zip(game.as_ref()) {
            self.check_buy_in(buy_in, game).await?;
        }
        let previous = game.as_ref().and_then(|game| Some(game.invitation.as_ref()?.terms.key));
        let renews = !keeps || previous.is_none();
        let late = |error| partial(renews, error);
        if renews {
            self.renew(request, context, game.as_ref(), table, timeout).await?;
            game = ask::query(&self.handle, read).await?;
        }
        let current = game.and_then(|game| game.invitation);
        let pass = self.group_link.current_pass(self.handle.status().peer, current.as_ref());
        let Some((pass, current)) = pass.zip(current) else {
            let message = "the link was revoked or its secret is lost: create a new one";
            return Err(late(RequestError::new(Code::NotFound, CauseCode::NO_INVITATION, message)));
        };
        // The ticket names no table, so it stays the same when the game moves to another one.
        let (ticket, hints) = self.inviter.ticket(&self.handle, None, false).await.map_err(late)?;
        let ticket = RoutedTicket { pass: Some(pass), ..ticket }.to_string();
        let is_new_link = previous != Some(current.terms.key);
        let terms = lock(&self.timekeeper).real_terms(current.terms);
        Ok(GroupInvitationView::new(ticket, table.0, terms, is_new_link, hints))
    }

    /// Refuses another buy-in while a tournament's table is open, because everybody starts level.
    async fn check_buy_in(&self, buy_in: u64, game: &Game) -> Result<(), RequestError> {
        let state = self.night.state();
        let Some(chips) = state.and_then(|state| Some(state.view.plan.tournament.as_ref()?.chips))
        else {
            return Ok(());
        };
        let table = game.table;
        let is_open = move |node: &Node| node.state().table(table).is_some();
        let current = game.invitation.as_ref().map(|link| link.terms.buy_in.0);
        if buy_in == chips || current == Some(buy_in) || !ask::query(&self.handle, is_open).await? {
            return Ok(());
        }
        let message = format!(
            "in this tournament, everybody starts with {chips}: omit the chips, or quit and start \
             `bitcraps host` with --buy-in {buy_in} --new-night"
        );
        Err(RequestError::new(Code::Refused, CauseCode::TABLE_OPEN, message))
    }

    /// Replaces the invitation with one that has the same terms, except those in `request`.
    async fn renew(
        &self,
        mut request: GroupRenewal,
        context: &Context<'_>,
        game: Option<&Game>,
        table: TableId,
        mut timeout: Timeout<'_>,
    ) -> Result<(), RequestError> {
        let key = context.keyed(None, &request);
        let data_dir = &self.renewals.data_dir;
        let current = game.and_then(|game| game.invitation.as_ref());
        let usual = game.map_or(0, |game| game.buy_in.0);
        if request.wants_usual_buy_in {
            request.buy_in = Some(usual);
        }
        let on_chain = current.map(|it| lock(&self.timekeeper).real_terms(it.terms).into());
        let terms = GroupTerms::current(data_dir, on_chain, usual).renewed(&request);
        let buy_in = Chips(terms.buy_in);
        let (mut is_first_attempt, mut has_started) = (false, false);
        let prepare = async {
            is_first_attempt = true;
            if game.is_none() {
                let start = prepared(GameOperation::StartNight { table, buy_in });
                let Accepted { id, .. } = self.submitter.submit(None, async { Ok(start) }).await?;
                self.expect_final(id, timeout.as_mut()).await?;
                has_started = true;
            }
            let status = self.handle.status();
            let pass = self.group_link.next_pass(status.peer, current, request.new_link)?;
            let now = ask::query(&self.handle, block_time).await?;
            let lifetime_ms = terms.expires_in_seconds.min(MAX_SECONDS) * 1000;
            Ok(prepared(GameOperation::Invite(InvitationTerms {
                key: pass.keypair().peer(),
                buy_in,
                places: terms.places,
                expires: lock(&self.timekeeper).begin_link(now, lifetime_ms),
                needs_approval: terms.needs_approval,
            })))
        };
        let accepted = self.submitter.submit(key, prepare).await;
        let Accepted { id, .. } = accepted.map_err(|error| partial(has_started, error))?;
        self.expect_final(id, timeout).await.map_err(|error| partial(has_started, error))?;
        if is_first_attempt {
            let data_dir = data_dir.clone();
            self.handle
                .links()
                .writes()
                .replace("the link's terms", move || terms.store(&data_dir));
        }
        Ok(())
    }

    /// Returns this node's game once none of its transactions is pending. A pending one may revoke
    /// or replace the link, which must not be reused then.
    pub(super) async fn settled_game(
        &self,
        mut timeout: Timeout<'_>,
    ) -> Result<Option<Game>, RequestError> {
        let read = |node: &Node| {
            let pending = node.withdrawals().pop().map(|(id, _)| id);
            (node.state().game(&node.address().peer).cloned(), pending)
        };
        let mut awaited = None;
        loop {
            let (game, pending) = ask::query(&self.handle, read).await?;
            let Some(id) = pending else { return Ok(game) };
            if awaited.replace(id) == Some(id)
                || self.hub.settled(id, timeout.as_mut()).await == Outcome::Waiting
            {
                let message = "an earlier transaction of this node is not final yet: try again";
                let error = RequestError::new(Code::Busy, CauseCode::NOT_FINAL, message);
                // It may be an earlier attempt of this request.
                return Err(error.uncertain(None));
            }
        }
    }

    async fn expect_final(
        &self,
        id: TransactionId,
        timeout: Timeout<'_>,
    ) -> Result<(), RequestError> {
        match self.hub.settled(id, timeout).await {
            Outcome::Final { .. } => Ok(()),
            Outcome::Failed { reason } => Err(self.hub.failure(id, reason)),
            Outcome::Waiting | Outcome::Unknown => {
                let message =
                    "the invitation is not final yet: check `bitcraps status`, then try again";
                Err(RequestError::new(Code::Failed, CauseCode::NOT_FINAL, message)
                    .uncertain(Some(id)))
            }
        }
    }
}

fn prepared(operation: GameOperation) -> Prepared {
    Prepared { operation: operation.into(), reserved: None, invitation: None }
}

fn check(request: &GroupRenewal) -> Result<(), RequestError> {
    let GroupRenewal { places, expires_in_seconds, .. } = *request;
    let message = if places.is_some_and(|places| !(1..=MEMBERS).contains(&usize::from(places))) {
        format!("an invitation needs between 1 and {MEMBERS} places")
    } else if expires_in_seconds.is_some_and(|seconds| !(1..=MAX_SECONDS).contains(&seconds)) {
        "an invitation must expire after between one second and ten years".into()
    } else if let Some(seconds) = expires_in_seconds.filter(|seconds| looks_like_ms(*seconds)) {
        format!(
            "expires_in_seconds: {seconds} looks like milliseconds: write {} if it is, or {} for \
             about {} days",
            seconds / 1000,
            seconds - 1,
            seconds / (24 * 60 * 60)
        )
    } else {
        return Ok(());
    };
    Err(RequestError::invalid(message))
}

fn table(request: &GroupRenewal, game: Option<&Game>) -> Result<TableId, RequestError> {
    let message = match (game, request.table.map(TableId)) {
        (Some(game), Some(table)) if table != game.table => format!(
            "your game is at table {}: omit the table. Only the API can move a game to table {}, \
             with the operation `start_night`",
            game.table.0, table.0
        ),
        (Some(game), _) => return Ok(game.table),
        (None, Some(table)) => return Ok(table),
        (None, None) => "you host no game yet: name one of your tables to start one there".into(),
    };
    Err(RequestError::new(Code::Refused, CauseCode::WRONG_TABLE, message))
}
