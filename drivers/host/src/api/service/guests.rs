//! Handles the requests of plugins, which have restricted rights; see [`Guest`].

use std::sync::atomic::Ordering;
use std::time::Duration;

use bitcraps_api::{PluginView, table_not_found};
use bitcraps_protocol::chain::TableId;
use bitcraps_protocol::craps::{Bet, Chips, Player};
use bitcraps_protocol::node::Node;

use super::super::blocking::spawn_blocking;
use super::super::purse::{Reserved, Wanted};
use super::super::{After, EventId, EventStream, Follow, ask};
use super::spending::parse_transaction;
use super::{
    Answer, ApiRequest, CauseCode, Code, Context, Guest, Reader, RequestError, Service, Timeout,
};
use crate::sys::sync::{StdArc, lock};

/// How long a bet waits for the history before the budget is checked without the newest blocks.
const HISTORY_TIMEOUT: Duration = Duration::from_secs(1);

impl Service {
    /// Updates a plugin's entry in the node's status.
    pub fn note_plugin(&self, view: PluginView, guest: &StdArc<Guest>) {
        let mut plugins = lock(&self.plugins);
        match plugins.iter_mut().find(|(known, _)| known.name == view.name) {
            Some((known, _)) => *known = view,
            None => plugins.push((view, guest.clone())),
        }
    }

    /// Handles a plugin's request, within its rights.
    pub(super) async fn dispatch_guest(
        &self,
        reader: &Reader<'_>,
        guest: &Guest,
        request: ApiRequest,
        body: &[u8],
        context: &Context<'_>,
        timeout: Timeout<'_>,
    ) -> Result<Answer, RequestError> {
        guest.admit(request.policy().permission)?;
        match request {
            ApiRequest::Events(follow) => self.follow(follow, guest.hears_chat()).await,
            ApiRequest::Submit => {
                self.submit(Some(guest), parse_transaction(body)?, context, timeout).await
            }
            // Searching the history is not throttled, and its results evict the owner's outcomes.
            ApiRequest::Transaction { id, wait } if !self.is_relay => {
                self.transaction(id, wait, timeout).await
            }
            other => self.dispatch(reader, other, body, context, timeout).await,
        }
    }

    /// Opens a plugin's event stream, which resumes after `after` if that is possible.
    pub fn events_for(&self, guest: &Guest, after: Option<EventId>) -> EventStream {
        let hears_chat = guest.hears_chat() && !self.is_chat_disabled.load(Ordering::Relaxed);
        let follow = Follow { after: after.map(After::Event), ..Follow::default() };
        let events = self.hub.events();
        let stream = EventStream::new(events, follow, None, hears_chat);
        let mut stream = stream
            .map_or_else(|_| EventStream::from_now_on(events, hears_chat), |(stream, _)| stream);
        stream.annotate(self.labeller.clone(), self.is_light);
        stream
    }

    /// Reserves chips of a plugin's budget for a bet.
    pub(super) async fn reserve(
        &self,
        guest: &Guest,
        id: TableId,
        bet: Bet,
        amount: Chips,
    ) -> Result<Reserved, RequestError> {
        let (purse, history) =
            guest.purse().cloned().zip(self.handle.history()).ok_or_else(|| {
                RequestError::new(
                    Code::Refused,
                    CauseCode::NEEDS_FULL_NODE,
                    "only a full node can count the budget of a plugin",
                )
            })?;
        let find = move |node: &Node| {
            let table = &node.state().table(id).ok_or_else(|| table_not_found(id))?.table;
            let (player, height) = (node.address().peer, node.header().height.0);
            let me = Player(player.0);
            let price = table.price(me, bet, amount);
            let price =
                price.map_err(|why| RequestError::new(Code::Refused, &why, why.to_string()))?.0;
            let own = table.bets().filter(|(whose, ..)| *whose == me);
            let stakes = own.map(|(.., stake)| stake.0).sum();
            Ok::<_, RequestError>(Wanted { player, table: id.0, price, stakes, height })
        };
        let wanted = ask::query(&self.handle, find).await??;
        let reserve = || {
            let (purse, history, hub) = (purse.clone(), history.clone(), self.hub.clone());
            spawn_blocking(move || purse.reserve(&wanted, &history, &hub))
        };
        history.catch_up_within(wanted.height, HISTORY_TIMEOUT).await;
        match reserve().await {
            Err(failure) if failure.code == Code::Busy => {
                history.catch_up(wanted.height).await;
                reserve().await
            }
            reserved => reserved,
        }
    }

    /// Updates the plugins' remaining budgets from the history, as far as it is indexed.
    pub(super) async fn count_budgets(&self) {
        // The history is on the same disk, and the status must not wait for it.
        if self.handle.diagnosis().findings().stall.is_some_and(|stall| stall.is_disk()) {
            return;
        }
        let purses: Vec<_> =
            lock(&self.plugins).iter().filter_map(|(_, guest)| guest.purse().cloned()).collect();
        let Some(history) = self.handle.history().filter(|_| !purses.is_empty()) else { return };
        let (status, hub) = (self.handle.status(), self.hub.clone());
        let (player, height) = (status.peer, status.height.0);
        history.request(height);
        let count =
            move || purses.iter().try_for_each(|it| it.count(player, height, &history, &hub));
        // The status must not depend on the history; it then shows the previous count.
        if let Err(failure) = spawn_blocking(count).await {
            tracing::debug!(error = failure.message, "cannot count the plugins' budgets");
        }
    }
}
