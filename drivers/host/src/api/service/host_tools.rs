//! The host's tools in the web page, and the private links that authorize them.
//!
//! The node signs the operations, so its key never enters a browser. A link's secret exists only
//! in memory, and only once it has been requested.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};

use bitcraps_api::group::GroupRenewal;
use bitcraps_api::names::visible;
use bitcraps_api::ticket::RoutedTicket;
use bitcraps_api::{OperationRequest, PersonView, parse_peer};
use bitcraps_protocol::chain::game::{Game, GameRejection};
use bitcraps_protocol::chain::{Operation, TableAction, TableId};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::{Phase, Player, Table};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::night::{NightId, Stage};
use bitcraps_protocol::node::Node;
use subtle::ConstantTimeEq as _;

use super::keys::no_page;
use super::{Answer, CauseCode, Code, Context, Outcome, RequestError, Service, Timeout, parse};
use crate::api::night_link::{bank_name, own_name};
use crate::api::page::{HostState, HostTool, HostedGame, Shortage};
use crate::api::submitter::Accepted;
use crate::api::{HostLinkRequest, HostLinkView, KeyReturnRequest, NightRequest, ask, hex};
use crate::sys::sync::lock;

const ROLLING: &str = "the dice are rolling, so the shooter keeps them; try again after the roll";

/// The secrets of the host links.
#[derive(Default)]
pub(super) struct HostLinks {
    /// The page's address on this machine, unless it listens only on another interface.
    loopback: Option<SocketAddr>,
    /// Valid only for requests from this machine, so a guest who sees the terminal gains nothing.
    local: Option<String>,
    remote: Option<String>,
}

impl HostLinks {
    fn issue(
        &mut self,
        page: &str,
        request: &HostLinkRequest,
    ) -> Result<HostLinkView, RequestError> {
        // A remote link must be asked for: guests can see the screen that shows the group link.
        if self.loopback.is_none() && !request.remote {
            let message = "the page does not listen on a loopback address, so its host link would \
                           work on any device; to get one, repeat the command with --remote";
            return Err(RequestError::new(Code::Refused, CauseCode::PAGE_NOT_LOCAL, message));
        }
        if request.new_link {
            (self.local, self.remote) = (None, None);
        }
        let (page, slot, remote) = match self.loopback.filter(|_| !request.remote) {
            Some(at) => (format!("http://{at}/"), &mut self.local, false),
            None => (page.to_owned(), &mut self.remote, true),
        };
        let mut fresh = [0; 16];
        getrandom::fill(&mut fresh).map_err(|it| {
            RequestError::new(Code::Failed, CauseCode::INTERNAL_ERROR, it.to_string())
        })?;
        let secret = slot.get_or_insert_with(|| hex(&fresh));
        Ok(HostLinkView { link: format!("{page}#host={secret}"), remote })
    }

    fn accepts(&self, secret: &str, is_local: bool) -> bool {
        let mut valid = self.remote.iter().chain(self.local.iter().filter(|_| is_local));
        valid.any(|valid| valid.as_bytes().ct_eq(secret.as_bytes()).into())
    }
}

impl Service {
    /// Sets the listen address of the web page, for host links.
    pub fn listens_for_pages_on(&self, mut at: SocketAddr) {
        if at.ip().is_unspecified() {
            let is_v4 = at.is_ipv4();
            at.set_ip(if is_v4 { Ipv4Addr::LOCALHOST.into() } else { Ipv6Addr::LOCALHOST.into() });
        }
        lock(&self.host_links).loopback = at.ip().is_loopback().then_some(at);
    }

    /// `POST /v1/host-links`
    pub(super) fn host_link(
        &self,
        request: &HostLinkRequest,
    ) -> Result<HostLinkView, RequestError> {
        lock(&self.host_links).issue(&self.current_page().ok_or_else(no_page)?, request)
    }

    /// Whether `secret` is that of a host link. `is_local` means that the request comes from this
    /// machine.
    pub fn is_host_secret(&self, secret: &str, is_local: bool) -> bool {
        lock(&self.host_links).accepts(secret, is_local)
    }

    /// Returns the state that a host's page shows. The caller must check
    /// [`is_host_secret`](Self::is_host_secret).
    pub async fn host_page_state(&self) -> Result<serde_json::Value, RequestError> {
        let read = |node: &Node| {
            let game = node.state().game(&node.address().peer);
            (game.and_then(|game| game.invitation.clone()), hosted_game(node), host_name(node))
        };
        let (current, mut game, name) = ask::query(&self.handle, read).await?;
        if let Some(link) = game.as_mut().and_then(|game| game.invitation.as_mut()) {
            lock(&self.timekeeper).correct(link);
        }
        let pass = self.group_link.current_pass(self.handle.status().peer, current.as_ref());
        let (ticket, _) = self.inviter.ticket(&self.handle, None, false).await?;
        let state = HostState {
            page: self.current_link_page().ok_or_else(no_page)?,
            is_group_ticket: pass.is_some(),
            ticket: RoutedTicket { pass, ..ticket }.to_string(),
            game,
            returns: self.key_copies().await?.waiting,
            name,
            night: self.night.settings(),
        };
        Ok(serde_json::to_value(state).expect("the state is plain data"))
    }

    /// Runs one of the host's tools, and responds once it is final.
    pub(super) async fn host_tool(
        &self,
        body: &[u8],
        mut timeout: Timeout<'_>,
    ) -> Result<Answer, RequestError> {
        let tool: HostTool = parse(body)?;
        if let Some(request) = tool.night_request() {
            self.night.request(request, timeout).await?;
            return Ok(Answer::of(&()));
        }
        if let HostTool::ReturnKey { player, code } = tool {
            return Ok(Answer::of(&self.return_key(KeyReturnRequest { player, code }).await?));
        }
        // A repeated tap must see the result of the first, or it would pay a second re-buy.
        let game = self.settled_game(timeout.as_mut()).await?;
        let no_game = || {
            RequestError::new(
                Code::Refused,
                &GameRejection::NoGame,
                "start a game with `bitcraps host` first",
            )
        };
        let game = game.ok_or_else(no_game)?;
        if let HostTool::Renew { new_link } = tool {
            let mut renewal = GroupRenewal::default();
            renewal.new_link = new_link;
            self.invite_group(renewal, &Context::new(None), timeout).await?;
            return Ok(Answer::of(&()));
        }
        // In a tournament, the host's program keeps a seat until its stake has had its roll.
        let request = match &tool {
            HostTool::Skip { player } => Some(NightRequest::Skip { player: parse_peer(player)? }),
            HostTool::Remove { player } => {
                Some(NightRequest::Remove { player: parse_peer(player)? })
            }
            _ => None,
        };
        if let Some(request) = request
            && ask::query(&self.handle, runs_tournament).await?
        {
            return Ok(Answer::of(&self.night.request(request, timeout).await?));
        }
        if let HostTool::Skip { player } = tool {
            self.skip_shooter(game.table, parse_peer(&player)?, timeout).await?;
            return Ok(Answer::of(&()));
        }
        // The host's program is about to decline such a request.
        if let HostTool::Rebuy { player } = &tool
            && let Some(state) = self.night.state()
            && let Some((key, member)) = game.members.get_key_value(&parse_peer(player)?)
            && !state.view.plan.allows_rebuy(key, member.bought_tonight.0, game.buy_in.0)
        {
            return Err(RequestError::new(
                Code::Refused,
                CauseCode::REBUY_LIMIT,
                "this player has had all re-buys of the night",
            ));
        }
        let operation = match tool {
            HostTool::TakeName {} => match ask::query(&self.handle, host_name).await? {
                Some(name) => OperationRequest::SetName { name: bank_name(&name) },
                None => return Ok(Answer::of(&())),
            },
            HostTool::Forget { ref player } => {
                self.check_absent(player).await?;
                operation(tool, &game)?
            }
            _ => operation(tool, &game)?,
        };
        let operation = operation.into_operation()?;
        self.announce(&operation).await?;
        let accepted = self.submitter.submit_now(operation).await;
        self.wait_for(accepted, timeout).await?;
        Ok(Answer::of(&()))
    }

    /// Refuses to forget anybody whom the page does not offer, so that a leaked host link cannot
    /// erase the standings.
    async fn check_absent(&self, player: &str) -> Result<(), RequestError> {
        let shortage = ask::query(&self.handle, hosted_game).await?.and_then(|game| game.shortage);
        if shortage.is_some_and(|it| it.absent.iter().any(|member| member.player.peer == player)) {
            return Ok(());
        }
        let message = "the page forgets only the members who have been away longest, while the \
                       game is short of room; for others, run `bitcraps game forget PLAYER`";
        Err(RequestError::new(Code::Refused, CauseCode::NOT_ABSENT, message))
    }

    /// Passes the dice on from `player`. Only the shooter has an operation for that, so the player
    /// is removed and readmitted. Both are queued at once, so that a page that disconnects cannot
    /// leave the player removed.
    async fn skip_shooter(
        &self,
        table: TableId,
        player: PeerId,
        mut timeout: Timeout<'_>,
    ) -> Result<(), RequestError> {
        let shooter = Player(player.0);
        let read = move |node: &Node| node.state().table(table).map(|entry| entry.table.clone());
        let current = ask::query(&self.handle, read).await?;
        if let Some((cause, why)) = skip_refusal(current.as_ref(), shooter) {
            return Err(RequestError::new(Code::Refused, cause, why));
        }
        let [removal, readmission] =
            [TableAction::Remove { player }, TableAction::Readmit { player }]
                .map(|action| self.submitter.submit_now(Operation::Manage { table, action }));
        self.wait_for(removal.await, timeout.as_mut()).await?;
        self.wait_for(readmission.await, timeout).await.map_err(|mut error| {
            error.message.push_str("; if the player stays removed, let them back in");
            error.uncertain(None)
        })?;
        // A table unseats nobody during a roll, and one may have begun meanwhile.
        match ask::query(&self.handle, read).await?.and_then(|table| table.shooter()) {
            Some(now) if now == shooter => {
                Err(RequestError::new(Code::Refused, CauseCode::ROLLING, ROLLING))
            }
            Some(_) | None => Ok(()),
        }
    }

    async fn wait_for(
        &self,
        accepted: Result<Accepted, RequestError>,
        timeout: Timeout<'_>,
    ) -> Result<(), RequestError> {
        let id = accepted?.id;
        match self.hub.settled(id, timeout).await {
            Outcome::Final { .. } => Ok(()),
            Outcome::Failed { reason } => Err(self.hub.failure(id, reason)),
            Outcome::Waiting | Outcome::Unknown => {
                let message = "it is still waiting for the network";
                Err(RequestError::new(Code::Failed, CauseCode::NOT_FINAL, message)
                    .uncertain(Some(id)))
            }
        }
    }
}

/// Whether the node's own game is a tournament whose table is open.
fn runs_tournament(node: &Node) -> bool {
    let host = node.address().peer;
    let game = node.state().game(&host).filter(|game| node.state().table(game.table).is_some());
    let records = game.and_then(|game| node.night_records(NightId { host, started: game.started }));
    records.is_some_and(|records| records.latest().stage != Stage::Ordinary)
}

/// Returns the reason why the dice cannot be passed on from `shooter`, if there is one.
fn skip_refusal(table: Option<&Table>, shooter: Player) -> Option<(CauseCode, &'static str)> {
    let Some(table) = table.filter(|table| table.shooter() == Some(shooter)) else {
        return Some((CauseCode::CANNOT_SKIP, "the dice have already passed on"));
    };
    if matches!(table.phase(), Phase::Rolling { .. }) {
        return Some((CauseCode::ROLLING, ROLLING));
    }
    let is_alone = table.seats().iter().all(|seat| seat.leaving || seat.player == shooter);
    is_alone.then_some((CauseCode::NOBODY_ELSE, "nobody else is seated to take the dice"))
}

fn operation(tool: HostTool, game: &Game) -> Result<OperationRequest, RequestError> {
    let table = game.table.0;
    Ok(match tool {
        HostTool::Admit { player } => OperationRequest::Admit { player },
        HostTool::Decline { player } => OperationRequest::Decline { player },
        HostTool::Rebuy { player } => {
            if !game.members.get(&parse_peer(&player)?).is_some_and(|member| member.wants_rebuy) {
                return Err(RequestError::new(
                    Code::Refused,
                    &GameRejection::NoRequest,
                    "this player is not asking for a re-buy",
                ));
            }
            OperationRequest::Grant { player, amount: game.buy_in.0 }
        }
        HostTool::Give { player } => {
            if !game.members.contains_key(&parse_peer(&player)?) {
                let message = "this player is not in your game: send them the invitation";
                return Err(RequestError::new(Code::Refused, &GameRejection::NotAMember, message));
            }
            OperationRequest::Grant { player, amount: game.buy_in.0 }
        }
        HostTool::Remove { player } => OperationRequest::Remove { table, player },
        HostTool::Readmit { player } => OperationRequest::Readmit { table, player },
        HostTool::Mute { player } => OperationRequest::Mute { table, player },
        HostTool::Unmute { player } => OperationRequest::Unmute { table, player },
        HostTool::Forget { player } => OperationRequest::Forget { player },
        HostTool::Pause {} => OperationRequest::Pause { table },
        HostTool::Resume {} => OperationRequest::Resume { table },
        HostTool::LastHand {} => OperationRequest::LastHand { table },
        HostTool::CancelLastHand {} => OperationRequest::CancelLastHand { table },
        HostTool::Revoke {} => OperationRequest::Revoke {},
        HostTool::Renew { .. }
        | HostTool::ReturnKey { .. }
        | HostTool::Skip { .. }
        | HostTool::SetGoal { .. }
        | HostTool::SetRebuys { .. }
        | HostTool::SetBots { .. }
        | HostTool::SetTournament { .. }
        | HostTool::PlayAgain {}
        | HostTool::Start {}
        | HostTool::Rematch { .. }
        | HostTool::TakeName {} => {
            unreachable!("the caller handles the tools that are not one operation")
        }
    })
}

fn host_name(node: &Node) -> Option<String> {
    let name = visible(&node.state().name(&node.address().peer)?.name);
    own_name(&name).map(str::to_owned)
}

fn hosted_game(node: &Node) -> Option<HostedGame> {
    let (state, host) = (node.state(), node.address().peer);
    let view = bitcraps_api::find_game(state, host, node.header().time).ok()?;
    let labels = bitcraps_api::names::Directory::of(state);
    let table = state.table(state.game(&host)?.table).map(|entry| &entry.table);
    let seats = table.into_iter().flat_map(Table::seats);
    let seated = seats.map(|seat| PeerId(seat.player.0));
    let seated = seated.map(|key| PersonView::new(key, labels.label(&key)));
    let members = view.overall.players.iter().map(|row| &row.player);
    let known = members.chain(&view.removed).chain(&view.muted).cloned().chain(seated);
    let players: SortedMap<_, _> = known
        .filter(|it| it.peer != view.host.peer)
        .map(|it| ((it.called.to_lowercase(), it.peer.clone()), it))
        .collect();
    Some(HostedGame {
        shortage: Shortage::of(&view),
        table: view.table,
        is_open: view.table_name.is_some() && !view.closing,
        paused: view.paused,
        last_hand: view.last_hand,
        buy_in: view.buy_in,
        invitation: view.invitation,
        waiting: view.waiting,
        rebuys: view.rebuys,
        players: players.into_values().collect(),
        shooter: table.and_then(Table::shooter).map(|shooter| PeerId(shooter.0).to_string()),
        removed: view.removed,
        muted: view.muted,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn remote_link_is_issued_only_on_request() {
        let (mut links, page) = (HostLinks::default(), "http://192.0.2.1/");
        let refusal = links.issue(page, &HostLinkRequest::default()).unwrap_err();
        assert_eq!((refusal.code, links.remote.is_none()), (Code::Refused, true));
        let request = HostLinkRequest { new_link: false, remote: true };
        assert!(links.issue(page, &request).unwrap().remote);
    }

    #[test]
    fn local_secret_works_only_on_this_machine_and_a_new_link_ends_all_others() {
        let loopback = Some(SocketAddr::from((Ipv4Addr::LOCALHOST, 7713)));
        let links = &mut HostLinks { loopback, ..HostLinks::default() };
        let issue = |links: &mut HostLinks, new_link, remote, page: &str| {
            let view = links.issue("http://192.0.2.1/", &HostLinkRequest { new_link, remote });
            view.unwrap().link.strip_prefix(&format!("{page}#host=")).unwrap().to_owned()
        };
        assert!(!links.accepts("", true));
        let local = issue(links, false, false, "http://127.0.0.1:7713/");
        assert_eq!(issue(links, false, false, "http://127.0.0.1:7713/"), local);
        assert!(links.accepts(&local, true) && !links.accepts(&local, false));
        assert!(!links.accepts(&local[1..], true) && !links.accepts("", true));
        let remote = issue(links, false, true, "http://192.0.2.1/");
        assert!(links.accepts(&remote, false) && !links.accepts(&local, false));
        let new = issue(links, true, false, "http://127.0.0.1:7713/");
        assert_eq!([&local, &remote, &new].map(|it| links.accepts(it, true)), [false, false, true]);
    }
}
