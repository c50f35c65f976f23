//! Maps each request to its handler, on full nodes, relays and light nodes.

use std::sync::atomic::Ordering;

use bitcraps_api::reads::{self, Source as _};
use bitcraps_api::{CauseCode, ChatView, Code, RequestError, SnapshotView, TableView, shown};
use bitcraps_protocol::chain::TableId;
use bitcraps_protocol::event::Command;
use bitcraps_protocol::node::{Node, Status};

use super::spending::parse_transaction;
use super::{Context, Reader, Service, Timeout, parse};
use crate::api;
use crate::api::answer::json;
use crate::api::blocking::spawn_blocking;
use crate::api::group_terms::parse_renewal;
use crate::api::hand_file::HandFile;
use crate::api::reads::source::read;
use crate::api::route::{OPENAPI, no_path};
use crate::api::stream::Snapshot;
use crate::api::{Answer, ApiRequest, EventId, EventStream, Follow, Lines, ask, light};

impl Service {
    /// Handles a request that its caller may make. A read of the chain needs a current node.
    pub(super) async fn dispatch(
        &self,
        reader: &Reader<'_>,
        request: ApiRequest,
        body: &[u8],
        context: &Context<'_>,
        mut timeout: Timeout<'_>,
    ) -> Result<Answer, RequestError> {
        if self.is_too_stale_for(reader, &request) {
            // A receipt holds for ever. Only its absence can be out of date.
            if !self.is_light && matches!(request, ApiRequest::Receipt(..)) {
                let found = self.run(reader, request.clone(), body, context, timeout.as_mut());
                if let Ok(receipt) = found.await {
                    return Ok(receipt);
                }
                reader.reset();
            }
            self.await_current().await?;
        }
        self.run(reader, request, body, context, timeout).await
    }

    async fn run(
        &self,
        reader: &Reader<'_>,
        request: ApiRequest,
        body: &[u8],
        context: &Context<'_>,
        timeout: Timeout<'_>,
    ) -> Result<Answer, RequestError> {
        let request =
            if self.is_relay { request } else { self.labeller.route(reader, request).await? };
        self.admit_chat(&request)?;
        if self.is_light {
            light::admit(reader, &request).await?;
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
            ApiRequest::Health(probe) => probe.examine(Some(handle)).into(),
            ApiRequest::Supply => {
                let latest = |node: &Node| (node.header().height, node.state().clone());
                let (height, state) = reader.query(latest).await?;
                Answer::of(
                    &spawn_blocking(move || Ok(bitcraps_api::SupplyView::at(height, &state)))
                        .await?,
                )
            }
            ApiRequest::Account(id) => {
                self.labeller.admit_label(&id)?;
                Answer::of(&read!(reader, |source| reads::account(source, &id))?)
            }
            ApiRequest::Labels(keys) => Answer::of(&self.labeller.read(reader, keys).await?),
            ApiRequest::ByName(..) | ApiRequest::Consistent(..) => return Err(nested()),
            ApiRequest::Tables => {
                let insecure_dealer = handle.status().insecure_dealer;
                Answer::of(&read!(reader, |source| source.open_tables(insecure_dealer))?)
            }
            ApiRequest::Table(id) => Answer::of(&Self::table(reader, id).await?),
            ApiRequest::Odds(id) => {
                let (rules, odds) = (Self::table(reader, id).await?.rules, self.odds.clone());
                Answer::json(200, spawn_blocking(move || Ok(odds.of(rules))).await?)
            }
            ApiRequest::Seat(id, player) => {
                Answer::of(&api::seat::find(reader, &self.labeller, id, player).await?)
            }
            ApiRequest::Hands(id) => {
                Answer::lines(Lines::Hands(Box::new(HandFile::of(reader, id).await?)))
            }
            ApiRequest::Dice(id, from) => Answer::of(&api::dice::find(reader, id, from).await?),
            ApiRequest::Receipt(table, round, player) => {
                Answer::of(&api::receipt::find(reader, table, round, player).await?)
            }
            ApiRequest::Games => Answer::of(&api::games::list(reader).await?),
            ApiRequest::Game(host) => Answer::of(&self.game(reader, host).await?),
            ApiRequest::History(query) => Answer::of(&api::history::find(reader, query).await?),
            ApiRequest::HistoryPage(query, cursor) => {
                Answer::of(&api::history::page(reader, query, cursor).await?)
            }
            ApiRequest::Activity(after) => Answer::of(&api::activity::find(reader, after).await?),
            ApiRequest::Header => Answer::of(&read!(reader, |source| reads::header(source))?),
            ApiRequest::Blocks(from) => {
                let records = ask::blocks(handle, from).await?;
                // Queried after the blocks, so that their dice keys are all known.
                let frame = reader.query(api::blocks_frame).await?;
                Answer::of(&spawn_blocking(move || api::fill_blocks(frame, records)).await?)
            }
            ApiRequest::Submit => {
                self.submit(None, parse_transaction(body)?, context, timeout).await?
            }
            ApiRequest::Transaction { id, wait } => self.look_up(id, wait, timeout).await?,
            ApiRequest::Cancel => Answer::of(&self.cancel(timeout).await?),
            ApiRequest::Say => {
                let (room, words) = self.labeller.chat(parse(body)?).await?.into_message()?;
                if self.is_light {
                    light::may_speak(handle, room).await?;
                }
                let id = ask::submit(handle, Command::Say { room, words }).await?;
                Answer::of(&ChatView { id: id.to_string() })
            }
            ApiRequest::Lines(room) => {
                Answer::of(&ask::query_any(handle, move |node| shown(node.lines(room))).await?)
            }
            ApiRequest::Invite => self.invite(parse(body)?, context, timeout).await?,
            ApiRequest::InviteGroup => {
                let invitation = self.invite_group(parse_renewal(body)?, context, timeout).await?;
                Answer::of(&self.with_short_code(invitation))
            }
            ApiRequest::KeyCopies => Answer::of(&self.key_copies().await?),
            ApiRequest::SetKeyCopies => Answer::of(&self.set_key_copies(parse(body)?).await?),
            ApiRequest::ReturnKey => Answer::of(&self.return_key(parse(body)?).await?),
            ApiRequest::HostLink => Answer::of(&self.host_link(&parse(body)?)?),
            ApiRequest::Rotate => {
                api::rotation::answer(handle, parse(body)?, &self.inviter).await?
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

    /// Opens an event stream in the requested format and at the requested position.
    pub(super) async fn follow(
        &self,
        follow: Follow,
        hears_chat: bool,
    ) -> Result<Answer, RequestError> {
        let (events, history) = (self.hub.events(), self.handle.history());
        let hears_chat = hears_chat && !self.is_chat_disabled.load(Ordering::Relaxed);
        let (mut stream, wants_snapshot) = EventStream::new(events, follow, history, hears_chat)?;
        stream.annotate(self.labeller.clone(), self.is_light);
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
            (Snapshot { r#type: "snapshot", status: bitcraps_api::status(status), tables }, at)
        };
        if self.is_light || self.is_relay {
            return Ok(snapshot(&self.handle.status(), None, events.newest()));
        }
        // Events are added on the node's thread, so none comes between them and the state.
        let find = move |node: &Node| {
            let tables = bitcraps_api::tables(node.state()).into_iter().map(Into::into).collect();
            snapshot(&node.status(), Some(tables), events.newest())
        };
        ask::query(&self.handle, find).await
    }

    async fn table(reader: &Reader<'_>, id: TableId) -> Result<TableView, RequestError> {
        let insecure_dealer = reader.handle.status().insecure_dealer;
        read!(reader, |source| reads::table(source, id, insecure_dealer))
    }

    fn admit_chat(&self, request: &ApiRequest) -> Result<(), RequestError> {
        let is_chat = matches!(request, ApiRequest::Say | ApiRequest::Lines(_));
        if !is_chat || !self.is_chat_disabled.load(Ordering::Relaxed) {
            return Ok(());
        }
        let message = "the chat is switched off here: set chat = \"on\" in bitcraps.toml";
        Err(RequestError::new(Code::Refused, CauseCode::CHAT_DISABLED, message))
    }
}

/// Returns the error for a wrongly nested request, which the router never creates.
fn nested() -> RequestError {
    RequestError::invalid("a request can have only one name and one demand")
}
