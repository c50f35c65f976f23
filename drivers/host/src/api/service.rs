//! Handles the API requests of one running node, with runtime-independent futures.

mod changes;
mod compat;
mod consistent;
mod group;
mod guests;
mod host_tools;
mod keys;
mod night;
mod radio_offer;
mod relayed_keys;
mod short_codes;
mod spending;

use std::path::Path;
use std::pin::pin;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use bitcraps_api::seat::{self, Sight};
use bitcraps_api::{shown, table_not_found};
use bitcraps_protocol::chain::{TableId, TransactionId};
use bitcraps_protocol::craps::Player;
use bitcraps_protocol::event::Command;
use bitcraps_protocol::node::{LightNode, Node, Status};
use bitcraps_store::data_dir::DataDir;
use serde::de::DeserializeOwned;

use self::spending::{parse_spending, parse_transaction};
use super::answer::{Answer, ApiResponse, Body, ErrorBody, Lines, json};
use super::application::Application;
use super::blocking::spawn_blocking;
use super::group_link::GroupLink;
use super::group_terms::{GroupRenewal, Renewals};
use super::guest::Guest;
use super::hand_file::HandFile;
use super::hub::{Hub, Timeout};
use super::invite::Inviter;
use super::labels::Labeller;
use super::night_link::NightLink;
use super::notices::TableOwners;
use super::odds_memory::OddsMemory;
use super::reads::barrier::Barriers;
use super::reads::progress::Progress;
use super::reads::reader::Reader;
use super::request::{ApiRequest, Call, Caller};
use super::route::{GET, OPENAPI, no_path};
use super::stream::{EventStream, Snapshot};
use super::submitter::Submitter;
use super::timeline::keeper::Timekeeper;
use super::{
    CauseCode, ChatView, Code, ConditionView, Effect, EventId, Follow, IdempotencyKey,
    OperationRequest, Outcome, PlayedView, PluginView, RequestError, RolledView, SnapshotView,
    TransactionView, ask, inclusion, light,
};
use crate::observe::audit::Auditor;
use crate::runtime::Handle;
use crate::sys::sync::{Mutex, StdArc, lock};

/// The name of the Unix socket in the data directory.
pub const SOCKET_NAME: &str = "api.sock";

/// The API of one running node.
pub struct Service {
    handle: Handle,
    hub: StdArc<Hub>,
    inviter: Inviter,
    group_link: GroupLink,
    short_codes: short_codes::ShortCodes,
    submitter: Submitter,
    renewals: Renewals,
    progress: StdArc<Progress>,
    barriers: Barriers,
    turns: consistent::Turns,
    timekeeper: StdArc<Mutex<Timekeeper>>,
    labeller: Labeller,
    owners: TableOwners,
    auditor: Auditor,
    odds: StdArc<OddsMemory>,
    application: StdArc<Mutex<Application>>,
    is_light: bool,
    is_relay: bool,
    page: OnceLock<String>,
    /// Replaces `page` once the machine's address has changed.
    moved_page: Mutex<Option<String>>,
    link_page: OnceLock<String>,
    keys: OnceLock<keys::Keys>,
    host_links: Mutex<host_tools::HostLinks>,
    night: NightLink,
    max_games: OnceLock<usize>,
    is_chat_disabled: AtomicBool,
    plugins: Mutex<Vec<(PluginView, StdArc<Guest>)>>,
}

impl Service {
    /// Creates the API of the node behind `handle`. Tickets contain the addresses `hints` and are
    /// recorded in `data_dir`. Refused requests are reported to `auditor`.
    pub fn new(handle: Handle, data_dir: &Path, hints: Vec<String>, auditor: Auditor) -> Self {
        let status = handle.status();
        let hub = Hub::new(status.network, status.height.0, handle.halt_cell(), status.light);
        handle.subscribe(Hub::listener(&hub));
        Self {
            submitter: Submitter::start(handle.clone(), hub.clone(), data_dir),
            renewals: Renewals::new(data_dir),
            progress: Progress::start(&handle),
            barriers: Barriers::default(),
            turns: consistent::Turns::default(),
            timekeeper: Timekeeper::start(&handle, data_dir),
            labeller: Labeller::new(handle.clone()),
            owners: TableOwners::start(&handle),
            handle,
            hub,
            inviter: Inviter::new(data_dir, hints),
            group_link: GroupLink::new(data_dir),
            short_codes: short_codes::ShortCodes::default(),
            auditor,
            odds: StdArc::default(),
            application: StdArc::new(Mutex::new(Application::load(DataDir::new(data_dir)))),
            is_light: status.light,
            is_relay: status.relay.is_some(),
            page: OnceLock::new(),
            moved_page: Mutex::default(),
            link_page: OnceLock::new(),
            keys: OnceLock::new(),
            host_links: Mutex::default(),
            night: NightLink::default(),
            max_games: OnceLock::new(),
            is_chat_disabled: AtomicBool::new(false),
            plugins: Mutex::default(),
        }
    }

    /// Sets the URL of the node's web page, for the status.
    pub fn serves_page_at(&self, url: String) {
        // Later URLs go to `moved_page`.
        let _ = self.page.set(url);
    }

    /// Replaces the URL of the node's web page after the machine's address has changed.
    pub fn moves_page_to(&self, url: String) {
        *lock(&self.moved_page) = Some(url);
    }

    fn current_page(&self) -> Option<String> {
        lock(&self.moved_page).clone().or_else(|| self.page.get().cloned())
    }

    /// Makes invitation links start with `url` instead of the node's own page.
    pub fn links_to_page_at(&self, url: String) {
        // The URL does not change while the node runs.
        let _ = self.link_page.set(url);
    }

    /// Returns the URL with which invitation links start now.
    pub fn current_link_page(&self) -> Option<String> {
        self.link_page.get().cloned().or_else(|| self.current_page())
    }

    /// Returns the value of [`current_link_page`](Self::current_link_page) at startup.
    pub fn link_page(&self) -> Option<&str> {
        self.link_page.get().or(self.page.get()).map(String::as_str)
    }

    /// Limits the number of open tables that the node's player may own.
    pub fn limits_games(&self, most: usize) {
        // It is set once, before the first request.
        let _ = self.max_games.set(most);
    }

    /// Disables sending and receiving chat messages.
    pub fn mutes_chat(&self) {
        self.is_chat_disabled.store(true, Ordering::Relaxed);
    }

    fn admit_chat(&self, request: &ApiRequest) -> Result<(), RequestError> {
        let is_chat = matches!(request, ApiRequest::Say | ApiRequest::Lines(_));
        if !is_chat || !self.is_chat_disabled.load(Ordering::Relaxed) {
            return Ok(());
        }
        let message = "the chat is switched off here: set chat = \"on\" in bitcraps.toml";
        Err(RequestError::new(Code::Refused, CauseCode::CHAT_DISABLED, message))
    }

    /// Refuses a new table if its owner has reached the limit. Only a full node can count tables.
    async fn admit_game(&self, operation: &OperationRequest) -> Result<(), RequestError> {
        let Some(most) = self.max_games.get().copied() else { return Ok(()) };
        if self.is_light || !matches!(operation, OperationRequest::OpenTable { .. }) {
            return Ok(());
        }
        let count = |node: &Node| {
            let me = node.address().peer;
            node.state().tables().filter(|(_, entry)| entry.owner == me).count()
        };
        if ask::query(&self.handle, count).await? < most {
            return Ok(());
        }
        let message = format!(
            "you own {most} open tables, and the setting max_games allows no more: close one first"
        );
        Err(RequestError::new(Code::Refused, CauseCode::MAX_GAMES.with(most), message))
    }

    /// Returns the node's status, with unreachable peers, plugins and web URL.
    fn condition(&self, status: &Status) -> ConditionView {
        let mut view = super::condition::describe(&self.handle, status);
        view.web = self.current_page();
        view.link_page = self.current_link_page();
        let plugins = lock(&self.plugins).clone();
        for (mut plugin, guest) in plugins {
            plugin.left = guest.left();
            view.plugins.push(plugin);
        }
        view
    }

    /// Returns the tracker of transaction outcomes and events.
    pub fn hub(&self) -> &StdArc<Hub> {
        &self.hub
    }

    /// Counts an error response, and writes it to the audit log if the request was a write or was
    /// denied access. Call it for every response, including those that the driver creates.
    pub fn note(&self, method: &str, target: &str, answer: &Answer) {
        let Body::Json(json) = &answer.body else { return };
        if answer.status < 400 {
            return;
        }
        let Ok(ErrorBody { error }) = serde_json::from_slice(json) else { return };
        let code = serde_json::to_value(error.code).ok();
        let code = code.as_ref().and_then(|code| code.as_str()).unwrap_or_default();
        self.handle.registry().counted.api_refused(code);
        let is_about_rights = matches!(answer.status, 401 | 403);
        if method == GET && !is_about_rights {
            return;
        }
        let path = target.split('?').next().unwrap_or_default();
        self.auditor.refused(&format!("{method} {path}"), code, &error.message);
    }

    /// Publishes the lifecycle state if it has changed, advances this node's application to
    /// validate, ends its group link in real time, and has waiting reads check again. The driver
    /// calls this every second.
    pub fn look(&self) {
        self.hub.note_life(&self.handle.life());
        Application::advance(&self.application, &self.handle);
        Timekeeper::advance(&self.timekeeper, &self.handle);
        self.progress.wake();
        self.barriers.wake();
    }

    /// Ends the streams of events. All other requests end with the node.
    pub fn end(&self) {
        self.hub.end();
    }

    /// Handles a request within the caller's rights. One that waits for a transaction responds
    /// without an outcome once `timeout` completes, and a read that waits for a block then fails.
    pub async fn serve(
        &self,
        request: ApiRequest,
        call: Call<'_>,
        timeout: impl Future<Output = ()> + Send,
    ) -> ApiResponse {
        let is_strict = matches!(request, ApiRequest::Consistent(..));
        let reader = Reader::new(&self.handle, &self.progress, is_strict);
        let answer = self.respond_from(&reader, request, call, timeout).await;
        ApiResponse { answer, block: reader.stamp() }
    }

    /// Like [`serve`](Self::serve), without the block that a read shows.
    pub async fn respond(
        &self,
        request: ApiRequest,
        call: Call<'_>,
        timeout: impl Future<Output = ()> + Send,
    ) -> Answer {
        self.serve(request, call, timeout).await.answer
    }

    /// Returns a reader for a response that names no block.
    fn reader(&self) -> Reader<'_> {
        Reader::new(&self.handle, &self.progress, false)
    }

    async fn respond_from(
        &self,
        reader: &Reader<'_>,
        request: ApiRequest,
        call: Call<'_>,
        timeout: impl Future<Output = ()> + Send,
    ) -> Answer {
        self.try_respond(reader, request, call, pin!(timeout)).await.unwrap_or_else(|mut error| {
            if let Some(halt) = self.handle.halted().filter(|_| error.cause.is(CauseCode::HALTED)) {
                error.cause = halt.cause.into();
            }
            super::history::name_outage(&self.handle, error).into()
        })
    }

    async fn try_respond(
        &self,
        reader: &Reader<'_>,
        request: ApiRequest,
        Call { caller, body, key }: Call<'_>,
        timeout: Timeout<'_>,
    ) -> Result<Answer, RequestError> {
        match (caller, request) {
            (caller, ApiRequest::Consistent(request, demand)) => {
                self.read_consistently(reader, *request, demand, caller, timeout).await
            }
            (Caller::Owner, request) => self.dispatch(reader, request, body, key, timeout).await,
            (Caller::Plugin(guest), request) => {
                self.dispatch_guest(reader, guest, request, body, key, timeout).await
            }
            (Caller::Page { address, admit }, ApiRequest::PageKeys) => {
                self.answer_key_request(address.into(), body, admit).await
            }
            (Caller::Page { address, .. }, ApiRequest::ShortCode) => {
                self.short_code(body, address).await
            }
            (Caller::Page { .. }, _) => Err(no_path()),
        }
    }

    async fn dispatch(
        &self,
        reader: &Reader<'_>,
        request: ApiRequest,
        body: &[u8],
        key: Option<&IdempotencyKey>,
        timeout: Timeout<'_>,
    ) -> Result<Answer, RequestError> {
        let request =
            if self.is_relay { request } else { self.labeller.route(reader, request).await? };
        self.admit_chat(&request)?;
        if self.is_light {
            return self.dispatch_light(reader, request, body, key, timeout).await;
        }
        if self.is_relay
            && !matches!(
                request,
                ApiRequest::Status
                    | ApiRequest::Metrics
                    | ApiRequest::Health(_)
                    | ApiRequest::Events(_)
                    | ApiRequest::Night
                    | ApiRequest::OpenApi
                    | ApiRequest::Life
            )
        {
            let message = "this is a relay: it passes on encrypted traffic and knows neither \
                           accounts nor tables; ask a member's node";
            return Err(RequestError::new(Code::Refused, CauseCode::NEEDS_FULL_NODE, message));
        }
        let handle = &self.handle;
        Ok(match request {
            ApiRequest::Status => {
                self.count_budgets().await;
                Answer::of(&self.condition(&*reader.status().await?))
            }
            ApiRequest::Metrics => Answer::metrics(handle.metrics()),
            ApiRequest::Diagnostics => Answer::of(&handle.diagnosis().recent()),
            ApiRequest::Health(probe) => Answer::of(&probe.examine(Some(handle))),
            ApiRequest::Supply => {
                let latest = |node: &Node| (node.header().height, node.state().clone());
                let (height, state) = reader.query(latest).await?;
                Answer::of(
                    &spawn_blocking(move || Ok(super::EscrowedSupply::at(height, &state))).await?,
                )
            }
            ApiRequest::Account(id) => {
                let find = move |node: &Node| super::find_account(node.state(), &id);
                Answer::of(&reader.query(find).await??)
            }
            ApiRequest::Labels(keys) => Answer::of(&self.labeller.read(reader, keys).await?),
            ApiRequest::ByName(..) | ApiRequest::Consistent(..) => return Err(nested()),
            ApiRequest::Tables => Answer::of(&reader.query(hosted_tables).await?),
            ApiRequest::Table(id) => Answer::of(&Self::table(reader, id).await?),
            ApiRequest::Odds(id) => {
                let (rules, odds) = (Self::table(reader, id).await?.table.rules, self.odds.clone());
                Answer::json(200, spawn_blocking(move || Ok(odds.of(rules))).await?)
            }
            ApiRequest::Seat(id, player) => {
                let find = move |node: &Node| {
                    Sight::capture(node, id, player.unwrap_or_else(|| node.address().peer))
                };
                let (sight, thrown) = reader.query(find).await??;
                let player = sight.player;
                let labels = self.labeller.at_table(id, &sight.entry).await?;
                let view = move || Ok(sight.view(thrown.map(|it| seat::result(it, player))));
                let mut view = spawn_blocking(view).await?;
                view.labels = labels;
                Answer::of(&view)
            }
            ApiRequest::Hands(id) => {
                Answer::lines(Lines::Hands(Box::new(HandFile::of(reader, id).await?)))
            }
            ApiRequest::Receipt(table, round, player) => {
                let material = super::receipt::find_material(reader, table, round).await?;
                Answer::of(&spawn_blocking(move || super::build_receipt(material, player)).await?)
            }
            ApiRequest::Games => Answer::of(&super::games::list(reader).await?),
            ApiRequest::Game(host) => Answer::of(&self.game(reader, host).await?),
            ApiRequest::History(query) => Answer::of(&super::history::find(reader, query).await?),
            ApiRequest::HistoryPage(query, cursor) => {
                Answer::of(&super::history::page(reader, query, cursor).await?)
            }
            ApiRequest::Activity(after) => Answer::of(&super::activity::find(reader, after).await?),
            ApiRequest::Header => Answer::of(&reader.query(super::header).await?),
            ApiRequest::Blocks(from) => {
                let records = ask::blocks(handle, from).await?;
                // Queried after the blocks, so that their dice keys are all known.
                let frame = reader.query(super::blocks_frame).await?;
                Answer::of(&spawn_blocking(move || super::fill_blocks(frame, records)).await?)
            }
            ApiRequest::Submit => self.submit(None, parse_transaction(body)?, key, timeout).await?,
            ApiRequest::Transaction { id, wait } => {
                if self.hub.outcome(id) == Outcome::Unknown {
                    // Without the history, the transaction stays unknown.
                    let _ = inclusion::recall(handle, &self.hub, id).await;
                }
                self.transaction(id, wait, timeout).await?
            }
            ApiRequest::Cancel => Answer::of(&self.cancel(timeout).await?),
            ApiRequest::Say => {
                let (room, words) = self.labeller.chat(parse(body)?).await?.into_message()?;
                let id = ask::submit(handle, Command::Say { room, words }).await?;
                Answer::of(&ChatView { id: id.to_string() })
            }
            ApiRequest::Lines(room) => {
                let lines = ask::query(handle, move |node| super::lines(node, room)).await?;
                Answer::of(&self.owners.mark(room, lines).await)
            }
            ApiRequest::Invite => self.invite(parse_spending(body)?, key, timeout).await?,
            ApiRequest::InviteGroup => {
                let invitation =
                    self.invite_group(GroupRenewal::parse(body)?, key, timeout).await?;
                Answer::of(&self.with_short_code(invitation))
            }
            ApiRequest::KeyCopies => Answer::of(&self.key_copies().await?),
            ApiRequest::SetKeyCopies => Answer::of(&self.set_key_copies(parse(body)?).await?),
            ApiRequest::ReturnKey => Answer::of(&self.return_key(parse(body)?).await?),
            ApiRequest::HostLink => Answer::of(&self.host_link(&parse(body)?)?),
            ApiRequest::Rotate => {
                super::rotation::answer(handle, parse(body)?, &self.inviter).await?
            }
            ApiRequest::Changes => Answer::of(&self.changes(reader).await?),
            ApiRequest::Change => Answer::of(&self.change(parse(body)?, timeout).await?),
            ApiRequest::Snapshot => {
                let status = handle.status();
                handle.make_snapshot();
                Answer::json(202, json(&SnapshotView { newest: status.snapshot.map(|it| it.0) }))
            }
            ApiRequest::Night => Answer::of(&self.night.request(parse(body)?, timeout).await?),
            ApiRequest::OpenApi => Answer::json(200, OPENAPI.into()),
            ApiRequest::HostTool => self.host_tool(body, timeout).await?,
            ApiRequest::PageKeys | ApiRequest::ShortCode => return Err(no_path()),
            ApiRequest::Events(follow) => self.follow(follow, true).await?,
            ApiRequest::Life => Answer::lines(Lines::Events(self.hub.watch_life(&handle.life()))),
        })
    }

    /// Handles a request on a light node, from headers and its neighbours' proofs.
    async fn dispatch_light(
        &self,
        reader: &Reader<'_>,
        request: ApiRequest,
        body: &[u8],
        key: Option<&IdempotencyKey>,
        timeout: Timeout<'_>,
    ) -> Result<Answer, RequestError> {
        let handle = &self.handle;
        Ok(match request {
            ApiRequest::Status => Answer::of(&self.condition(&*reader.status().await?)),
            ApiRequest::Metrics => Answer::metrics(handle.metrics()),
            ApiRequest::Diagnostics => Answer::of(&handle.diagnosis().recent()),
            ApiRequest::Health(probe) => Answer::of(&probe.examine(Some(handle))),
            ApiRequest::Account(id) => {
                let key = self.labeller.resolve(&id).await?.to_string();
                Answer::of(&light::account(reader, &key).await?)
            }
            ApiRequest::Labels(keys) => Answer::of(&self.labeller.read(reader, keys).await?),
            ApiRequest::ByName(..) | ApiRequest::Consistent(..) => return Err(nested()),
            ApiRequest::Table(id) => Answer::of(&light::table(reader, id).await?),
            ApiRequest::Odds(id) => {
                let (rules, odds) =
                    (light::table(reader, id).await?.table.rules, self.odds.clone());
                Answer::json(200, spawn_blocking(move || Ok(odds.of(rules))).await?)
            }
            ApiRequest::Seat(id, player) => {
                Answer::of(&light::seat(reader, &self.labeller, id, player).await?)
            }
            ApiRequest::Receipt(table, round, player) => {
                Answer::of(&light::receipt(reader, table, round, player).await?)
            }
            ApiRequest::Header => Answer::of(&light::header(reader).await?),
            ApiRequest::Night => Answer::of(&self.night.request(parse(body)?, timeout).await?),
            ApiRequest::OpenApi => Answer::json(200, OPENAPI.into()),
            ApiRequest::HostTool => self.host_tool(body, timeout).await?,
            ApiRequest::PageKeys | ApiRequest::ShortCode => return Err(no_path()),
            ApiRequest::Events(follow) => self.follow(follow, true).await?,
            ApiRequest::Life => Answer::lines(Lines::Events(self.hub.watch_life(&handle.life()))),
            ApiRequest::Games => Answer::of(&super::games::list(reader).await?),
            ApiRequest::Game(host) => Answer::of(&self.game(reader, host).await?),
            ApiRequest::Supply => return Err(light::refuses("add up all chips")),
            ApiRequest::Tables => Answer::of(&light::tables(reader).await?),
            ApiRequest::Submit => self.submit(None, parse_transaction(body)?, key, timeout).await?,
            ApiRequest::Transaction { id, wait } => self.transaction(id, wait, timeout).await?,
            ApiRequest::Cancel => Answer::of(&self.cancel(timeout).await?),
            ApiRequest::Say => {
                let (room, words) = self.labeller.chat(parse(body)?).await?.into_message()?;
                Answer::of(&light::say(handle, room, words).await?)
            }
            ApiRequest::Lines(room) => {
                let lines = move |node: &LightNode| shown(node.lines(room));
                Answer::of(&self.owners.mark(room, ask::query_light(handle, lines).await?).await)
            }
            ApiRequest::Hands(_) => return Err(light::refuses("export hands")),
            ApiRequest::Blocks(_) => return Err(light::refuses("show blocks")),
            ApiRequest::History(_) | ApiRequest::HistoryPage(..) | ApiRequest::Activity(_) => {
                return Err(light::refuses("keep history"));
            }
            ApiRequest::Invite | ApiRequest::InviteGroup => return Err(light::refuses("invite")),
            ApiRequest::KeyCopies
            | ApiRequest::SetKeyCopies
            | ApiRequest::ReturnKey
            | ApiRequest::HostLink => {
                return Err(light::refuses("serve the web page"));
            }
            ApiRequest::Rotate => return Err(light::refuses("change the network's key")),
            ApiRequest::Changes | ApiRequest::Change => {
                return Err(light::refuses("change validators"));
            }
            ApiRequest::Snapshot => return Err(light::refuses("make snapshots")),
        })
    }

    /// Opens an event stream in the requested format and at the requested position.
    async fn follow(&self, follow: Follow, hears_chat: bool) -> Result<Answer, RequestError> {
        let (events, history) = (self.hub.events(), self.handle.history());
        let hears_chat = hears_chat && !self.is_chat_disabled.load(Ordering::Relaxed);
        let (mut stream, wants_snapshot) = EventStream::new(events, follow, history, hears_chat)?;
        stream.annotate(self.labeller.clone(), self.owners.clone(), self.is_light);
        if wants_snapshot {
            let (snapshot, at) = self.snapshot().await?;
            stream.begin_with(&snapshot, at);
        }
        let form = if follow.server_sent { Lines::ServerSent } else { Lines::Stream };
        Ok(Answer::lines(form(Box::new(stream))))
    }

    /// Returns the node's state and the cursor of the last event that it reflects.
    async fn snapshot(&self) -> Result<(Snapshot, EventId), RequestError> {
        let events = self.hub.events().clone();
        let snapshot = |status: &Status, tables, at: EventId| {
            (Snapshot { r#type: "snapshot", status: super::status(status), tables }, at)
        };
        if self.is_light || self.is_relay {
            return Ok(snapshot(&self.handle.status(), None, events.newest()));
        }
        // Events are added on the node's thread, so none comes between them and the state.
        let find = move |node: &Node| {
            snapshot(&node.status(), Some(super::tables(node.state())), events.newest())
        };
        ask::query(&self.handle, find).await
    }

    async fn table(reader: &Reader<'_>, id: TableId) -> Result<super::HostedTable, RequestError> {
        let find = move |node: &Node| {
            let entry = node.state().table(id).ok_or_else(|| table_not_found(id))?;
            Ok(super::HostedTable::of(id, entry, node.state().is_dealt()))
        };
        reader.query(find).await?
    }

    /// Resolves odds without their flat bet against the table's bets.
    async fn with_odds_named(
        &self,
        operation: OperationRequest,
    ) -> Result<OperationRequest, RequestError> {
        let Some(id) = operation.unnamed_odds() else { return Ok(operation) };
        if self.is_light {
            return light::with_odds_named(&self.handle, id, operation).await;
        }
        let find = move |node: &Node| {
            let table = &node.state().table(id).ok_or_else(|| table_not_found(id))?.table;
            operation.resolve_odds(table, Player(node.status().peer.0))
        };
        ask::query(&self.handle, find).await?
    }

    /// Cancels this node's pending transactions and waits for their outcomes. Some may still be
    /// finalized, because other nodes hold them.
    async fn cancel(&self, mut timeout: Timeout<'_>) -> Result<Vec<TransactionView>, RequestError> {
        self.submitter.before_cancel().await?;
        let withdrawals = if self.is_light {
            ask::query_light(&self.handle, LightNode::withdrawals).await?
        } else {
            ask::query(&self.handle, Node::withdrawals).await?
        };
        let (mut refusal, mut cancelled) = (None, Vec::new());
        for (id, nothing) in withdrawals {
            match ask::submit(&self.handle, Command::Submit(nothing)).await {
                Ok(_) => {}
                // The transaction may be in a block that is about to become final.
                Err(failure) if failure.code == Code::Refused => refusal = Some(failure),
                Err(failure) if cancelled.is_empty() => return Err(failure),
                Err(failure) => return Err(failure.with_effect(Effect::Unknown, None)),
            }
            cancelled.push(id);
        }
        let (mut views, mut has_timed_out) = (Vec::new(), false);
        for id in cancelled {
            let outcome = self.outcome(id, !has_timed_out, timeout.as_mut()).await;
            if outcome == Outcome::Waiting {
                has_timed_out = true;
                if let Some(failure) = refusal {
                    return Err(failure.with_effect(Effect::Unknown, Some(id)));
                }
            }
            let outcome = self.hub.certain(id, outcome);
            views.push(TransactionView::of(id, outcome, &self.handle.status().waiting_for));
        }
        Ok(views)
    }

    async fn transaction(
        &self,
        id: TransactionId,
        wait: bool,
        timeout: Timeout<'_>,
    ) -> Result<Answer, RequestError> {
        let outcome = self.outcome(id, wait, timeout).await;
        if outcome == Outcome::Unknown {
            let message = if self.is_light {
                "this light node does not know the transaction: ask a full node"
            } else {
                "this node does not find the transaction, but other nodes may hold it"
            };
            let error = RequestError::new(Code::NotFound, CauseCode::UNKNOWN_TRANSACTION, message);
            return Err(error.uncertain(Some(id)));
        }
        Ok(self.transaction_response(id, outcome).await)
    }

    async fn outcome(&self, id: TransactionId, wait: bool, timeout: Timeout<'_>) -> Outcome {
        if wait { self.hub.settled(id, timeout).await } else { self.hub.outcome(id) }
    }

    /// Builds the response for a transaction, with status 202 while it has no outcome.
    async fn transaction_response(&self, id: TransactionId, outcome: Outcome) -> Answer {
        let status = if outcome == Outcome::Waiting { 202 } else { 200 };
        let roll = match outcome {
            Outcome::Final { .. } => self.rolled(id).await,
            Outcome::Unknown | Outcome::Waiting | Outcome::Failed { .. } => None,
        };
        let transaction = TransactionView::of(id, outcome, &self.handle.status().waiting_for);
        let mut view = PlayedView::new(transaction, roll);
        view.cause = self.hub.cause(id);
        view.effect = self.hub.effect(id);
        Answer::json(status, json(&view))
    }

    /// Returns this player's result of the roll that a transaction requested.
    async fn rolled(&self, id: TransactionId) -> Option<RolledView> {
        let (table, round) = self.hub.roll(id)?;
        if self.is_light {
            return light::rolled(&self.handle, table, round).await;
        }
        let find = move |node: &Node| {
            let player = node.address().peer;
            let balance = node.state().account(&player).unwrap_or_default().balance;
            Some((node.rolls().thrown(table, round).ok()?, player, balance.0))
        };
        let (thrown, player, balance) = ask::query(&self.handle, find).await.ok()??;
        spawn_blocking(move || Ok(seat::rolled(thrown, player, balance))).await.ok()
    }
}

/// Returns the error for a wrongly nested request, which the router never creates.
fn nested() -> RequestError {
    RequestError::invalid("a request can have only one name and one demand")
}

fn hosted_tables(node: &Node) -> Vec<super::HostedSummary> {
    let (state, is_dealt) = (node.state(), node.state().is_dealt());
    state.tables().map(|(id, entry)| super::HostedSummary::of(id, entry, is_dealt)).collect()
}

fn parse<T: DeserializeOwned>(body: &[u8]) -> Result<T, RequestError> {
    bitcraps_api::user_file::json(body).map_err(RequestError::invalid)
}
