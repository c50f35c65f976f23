//! `POST /v1/group-invitations`: creates or renews the invitation to this node's game.

use bitcraps_api::ticket::RoutedTicket;
use bitcraps_protocol::chain::TableId;
use bitcraps_protocol::chain::game::{Game, GameOperation, InvitationTerms, MEMBERS};
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::node::Node;
use bitcraps_protocol::time::BlockTime;

use super::{Code, Failure, Outcome, Service, Timeout};
use crate::api::submitter::{Accepted, Prepared};
use crate::api::{GroupInvitationRequest, GroupInvitationView, ask};
use crate::sys::clock::unix_ms;

/// The longest lifetime of an invitation: ten years.
const MAX_SECONDS: u64 = 3650 * 24 * 60 * 60;

impl Service {
    /// Sets the invitation's budget aside, and returns its ticket once that is final.
    pub(super) async fn invite_group(
        &self,
        request: GroupInvitationRequest,
        mut timeout: Timeout<'_>,
    ) -> Result<GroupInvitationView, Failure> {
        check(&request)?;
        let keeps = request.keep_current && !request.new_link;
        let read = |node: &Node| node.state().game(&node.address().peer).cloned();
        let game = match ask::query(&self.handle, read).await? {
            // Showing the current link sends nothing, so it works while play has stopped.
            Some(game) if keeps && game.invitation.is_some() => Some(game),
            _ => self.settled_game(timeout.as_mut()).await?,
        };
        let (table, buy_in) = table_and_buy_in(&request, game.as_ref())?;
        if game.is_none() {
            self.finalize(GameOperation::StartNight { table, buy_in }, timeout.as_mut()).await?;
        }
        let status = self.handle.status();
        let current = game.and_then(|game| game.invitation);
        let pass = self.group_link.next_pass(status.peer, current.as_ref(), request.new_link)?;
        let now = BlockTime(unix_ms()).max(status.time);
        let mut terms = InvitationTerms {
            key: pass.keypair().peer(),
            buy_in,
            places: request.places,
            expires: now.plus_millis(request.expires_in_seconds * 1000),
            needs_approval: request.needs_approval,
        };
        match &current {
            Some(current) if keeps && current.terms.key == terms.key => terms = current.terms,
            Some(_) if keeps => {
                let message = "the link was revoked or its secret is lost: create a new one";
                return Err(Failure::new(Code::NotFound, message));
            }
            _ => self.finalize(GameOperation::Invite(terms), timeout).await?,
        }
        // The ticket names no table, so it stays the same when the game moves to another one.
        let (ticket, hints) = self.inviter.ticket(&self.handle, None, false).await?;
        let ticket = RoutedTicket { pass: Some(pass), ..ticket }.to_string();
        let is_new_link = current.is_none_or(|current| current.terms.key != terms.key);
        Ok(GroupInvitationView::new(ticket, table.0, terms, is_new_link, hints))
    }

    /// Returns this node's game once none of its transactions is pending. A pending one may revoke
    /// or replace the link, which must not be reused then.
    pub(super) async fn settled_game(
        &self,
        mut timeout: Timeout<'_>,
    ) -> Result<Option<Game>, Failure> {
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
                return Err(Failure::new(Code::Busy, message));
            }
        }
    }

    async fn finalize(
        &self,
        operation: GameOperation,
        timeout: Timeout<'_>,
    ) -> Result<(), Failure> {
        let prepared = Prepared { operation: operation.into(), reserved: None, invitation: None };
        let Accepted { id, .. } = self.submitter.submit(None, async { Ok(prepared) }).await?;
        let reason = match self.hub.settled(id, timeout).await {
            Outcome::Final { .. } => return Ok(()),
            Outcome::Failed { reason } => reason,
            Outcome::Waiting | Outcome::Unknown => {
                "the invitation is not final yet: check `bitcraps status`, then try again".into()
            }
        };
        Err(Failure::new(Code::Failed, reason))
    }
}

fn check(request: &GroupInvitationRequest) -> Result<(), Failure> {
    let message = if !(1..=MEMBERS).contains(&usize::from(request.places)) {
        format!("an invitation needs between 1 and {MEMBERS} places")
    } else if !(1..=MAX_SECONDS).contains(&request.expires_in_seconds) {
        "an invitation must expire after between one second and ten years".into()
    } else {
        return Ok(());
    };
    Err(Failure::new(Code::BadRequest, message))
}

fn table_and_buy_in(
    request: &GroupInvitationRequest,
    game: Option<&Game>,
) -> Result<(TableId, Chips), Failure> {
    let buy_in = request.buy_in.map(Chips);
    let message = match (game, request.table.map(TableId)) {
        (Some(game), Some(table)) if table != game.table => format!(
            "your game is at table {}: omit the table, or first start a night at table {} with \
             the operation `start_night`",
            game.table.0, table.0
        ),
        (Some(game), _) => return Ok((game.table, buy_in.unwrap_or(game.buy_in))),
        (None, Some(table)) => return Ok((table, buy_in.unwrap_or(Chips::ZERO))),
        (None, None) => "you host no game yet: name one of your tables to start one there".into(),
    };
    Err(Failure::new(Code::Refused, message))
}
