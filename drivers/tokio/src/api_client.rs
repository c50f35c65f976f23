//! A client for a running node's API, over the Unix socket in its data directory, or a named pipe
//! on Windows.
//!
//! The request and response types are in [`api`](crate::api).

mod error;
mod reads;
mod streams;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bitcraps_api::group::{GroupInvitationView, GroupRenewal};
use bitcraps_api::names::Labels;
use bitcraps_api::{
    AccountView, ChangeRequest, ChangesView, ChatRequest, ChatView, Code, ConditionView,
    DiagnosticView, Effect, GameSummary, GameView, HeaderView, InvitationRequest, LinesView,
    OddsView, OperationRequest, PersonView, PlayedView, PlayerView, ReceiptView, RequestError,
    RotationRequest, RotationView, SnapshotView, StatusView, SupplyView, TableSummary, TableView,
    TransactionRequest, TransactionState, TransactionView,
};
use bitcraps_host::api::{
    ActivityView, ApiResponse, BlocksView, HealthView, HistoryCursor, HistoryPageView,
    HistoryQuery, HistoryView, HostLinkRequest, HostLinkView, IdempotencyKey, InvitationView,
    KeyCopiesRequest, KeyCopiesView, KeyReturnRequest, LABEL_KEYS, NIGHT_PATH, NewKeyRequest,
    NewKeyView, NightRequest, NightSettings, SOCKET_NAME, TableDiceView,
};
use bitcraps_host::runtime::old_branch;
use bitcraps_protocol::node::{HaltCause, RESTORED_GAME};
use bitcraps_tokio_node::sys::connect;
use bytes::Bytes;
use http_body_util::{BodyExt as _, Full, LengthLimitError, Limited};
use hyper::body::Incoming;
use hyper::client::conn::http1;
use hyper::header::{CONTENT_TYPE, HOST};
use hyper::{Method, Request, Response};
use hyper_util::rt::TokioIo;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::time::{sleep, timeout};

pub use self::error::ClientError;
use self::error::{broken, failure, unreadable};
pub use self::streams::{Events, Lines};

const MAX_RESPONSE_BYTES: usize = 16 * 1024 * 1024;
/// The default request timeout; longer than the node's own longest wait.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(40);
/// The timeout for odds, which the node may have to compute for new rules.
const ODDS_TIMEOUT: Duration = Duration::from_secs(300);
/// The timeout for a member list, for which the node may read all its blocks.
const NEW_KEY_TIMEOUT: Duration = Duration::from_secs(1800);

/// An API client for one node.
///
/// Opens a connection per request, so it keeps working after the node restarts.
#[derive(Clone, Debug)]
pub struct Client {
    socket: PathBuf,
    key: Option<IdempotencyKey>,
    was_replayed: Arc<AtomicBool>,
    retries: u32,
    reads: reads::Reads,
}

impl Client {
    /// Creates a client for the node with this data directory. Does not connect yet.
    pub fn new(data_dir: &Path) -> Self {
        Self {
            socket: data_dir.join(SOCKET_NAME),
            key: None,
            was_replayed: Arc::default(),
            retries: 0,
            reads: reads::Reads::default(),
        }
    }

    /// Returns a client that sends `key` with its requests, so that a transaction or invitation
    /// takes effect at most once. Use each key for only one operation. Other writes are refused.
    #[must_use]
    pub fn with_idempotency_key(&self, key: Option<IdempotencyKey>) -> Self {
        Self { key, was_replayed: Arc::default(), ..self.clone() }
    }

    /// Returns whether the node has answered this client's key with the transaction of an earlier
    /// request, since [`with_idempotency_key`](Self::with_idempotency_key) set it. Nodes before
    /// 0.8.0 do not say so.
    pub fn was_replayed(&self) -> bool {
        self.was_replayed.load(Ordering::Relaxed)
    }

    /// Returns a client that retries a request up to `retries` times if the node rejects it with a
    /// retry hint, which it omits if a retry could pay twice. Streams are not retried.
    #[must_use]
    pub fn with_retries(&self, retries: u32) -> Self {
        Self { retries, ..self.clone() }
    }

    /// Returns the node's data directory.
    pub fn data_dir(&self) -> &Path {
        self.socket.parent().unwrap_or(&self.socket)
    }

    /// Returns the status of the node and its network.
    pub async fn status(&self) -> Result<StatusView, ClientError> {
        self.get("/v1/status").await
    }

    /// Returns the status with further details, such as unreachable peers and the web URL.
    pub async fn condition(&self) -> Result<ConditionView, ClientError> {
        self.get("/v1/status").await
    }

    /// Returns the node's recent diagnostics, oldest first.
    pub async fn diagnostics(&self) -> Result<Vec<DiagnosticView>, ClientError> {
        self.get("/v1/diagnostics").await
    }

    /// Runs the health check `probe`: `live`, `ready` or `startup`. A failed check is no error.
    pub async fn health(&self, probe: &str) -> Result<HealthView, ClientError> {
        let path = format!("/v1/health/{}", segment(probe));
        let exchange = async { collect(self.send(Method::GET, &path, Bytes::new()).await?).await };
        let answer = timeout(REQUEST_TIMEOUT, exchange).await;
        let answer = answer.map_err(|_| ClientError::Broken("timed out".into()))??;
        serde_json::from_slice(&answer).map_err(|_| failure(&answer))
    }

    /// Returns metrics in the OpenMetrics text format.
    pub async fn metrics(&self) -> Result<Lines, ClientError> {
        self.lines("/v1/metrics").await
    }

    /// Returns the total chips in accounts and on tables.
    pub async fn supply(&self) -> Result<SupplyView, ClientError> {
        self.get("/v1/supply").await
    }

    /// Returns the labels of the accounts with these addresses or keys, by key.
    pub async fn labels(&self, keys: &[&str]) -> Result<Labels, ClientError> {
        let mut labels = Labels::new();
        for keys in keys.chunks(LABEL_KEYS) {
            let keys: Vec<String> = keys.iter().map(|key| segment(key)).collect();
            labels
                .extend(self.get::<Labels>(&format!("/v1/labels?keys={}", keys.join(","))).await?);
        }
        Ok(labels)
    }

    /// Returns an account by its address, key or, on a full node, name.
    pub async fn account(&self, id: &str) -> Result<AccountView, ClientError> {
        self.get(&format!("/v1/accounts/{}", segment(id))).await
    }

    /// Lists the open tables.
    pub async fn tables(&self) -> Result<Vec<TableSummary>, ClientError> {
        self.get("/v1/tables").await
    }

    /// Returns a table with its seats, bets and recent rolls.
    pub async fn table(&self, table: u32) -> Result<TableView, ClientError> {
        self.get(&format!("/v1/tables/{table}")).await
    }

    /// Returns one page of the events at hosted tables and in games, after the block at `after`.
    pub async fn activity(&self, after: u64) -> Result<ActivityView, ClientError> {
        self.get(&format!("/v1/activity?after={after}")).await
    }

    /// Returns a table from the point of view of `player` (an address or key), which defaults to
    /// the node's own account.
    pub async fn seat(&self, table: u32, player: Option<&str>) -> Result<PlayerView, ClientError> {
        let query = player.map_or(String::new(), |id| format!("?player={}", segment(id)));
        self.get(&format!("/v1/tables/{table}/seat{query}")).await
    }

    /// Returns the odds and house edge of every bet that a table offers.
    pub async fn odds(&self, table: u32) -> Result<Vec<OddsView>, ClientError> {
        let path = format!("/v1/tables/{table}/odds");
        self.request(Method::GET, &path, Bytes::new(), ODDS_TIMEOUT).await
    }

    /// Streams the hands played at a table, in the hand file format.
    pub async fn hands(&self, table: u32) -> Result<Lines, ClientError> {
        self.lines(&format!("/v1/tables/{table}/hands")).await
    }

    /// Lists the hosted games. Refused if the network's rules have no games.
    pub async fn games(&self) -> Result<Vec<GameSummary>, ClientError> {
        self.get("/v1/games").await
    }

    /// Returns the game of `host` (an address or key), with its requests and standings.
    pub async fn game(&self, host: &str) -> Result<GameView, ClientError> {
        self.get(&format!("/v1/games/{}", segment(host))).await
    }

    /// Returns the header of the latest final block.
    pub async fn header(&self) -> Result<HeaderView, ClientError> {
        self.get("/v1/header").await
    }

    /// Returns one page of final blocks, starting at height `from`.
    pub async fn blocks(&self, from: u64) -> Result<BlocksView, ClientError> {
        self.get(&format!("/v1/blocks?from={from}")).await
    }

    /// Returns one page of a table's dice, starting at height `from` or where the table opened.
    pub async fn dice(&self, table: u32, from: u64) -> Result<TableDiceView, ClientError> {
        self.get(&format!("/v1/tables/{table}/dice?from={from}")).await
    }

    /// Returns a roll's receipt for the bets of `player` (an address or key), or for all bets.
    pub async fn receipt(
        &self,
        table: u32,
        round: u64,
        player: Option<&str>,
    ) -> Result<ReceiptView, ClientError> {
        let query = player.map_or(String::new(), |id| format!("?player={}", segment(id)));
        self.get(&format!("/v1/tables/{table}/rolls/{round}/receipt{query}")).await
    }

    /// Returns an account's history.
    pub async fn history(&self, query: &HistoryQuery) -> Result<HistoryView, ClientError> {
        let path = format!("/v1/history?{}", history_query(query));
        let json = self.fetch(Method::GET, &path, Bytes::new(), REQUEST_TIMEOUT).await?;
        HistoryView::from_json(&json).map_err(unreadable)
    }

    /// Returns one page of a ledger, for reading all of it from the oldest entry on.
    pub async fn history_page(
        &self,
        query: &HistoryQuery,
        HistoryCursor { bank, from }: HistoryCursor,
    ) -> Result<HistoryPageView, ClientError> {
        let query = history_query(query);
        let path = format!("/v1/history/pages?from={from}&bank={bank}&{query}");
        let json = self.fetch(Method::GET, &path, Bytes::new(), REQUEST_TIMEOUT).await?;
        HistoryPageView::from_json(&json).map_err(unreadable)
    }

    /// Sends a chat message to a table or a peer.
    pub async fn chat(&self, request: &ChatRequest) -> Result<ChatView, ClientError> {
        self.post("/v1/chat", request).await
    }

    /// Returns the recent chat messages of `table`, or else of `peer` (an address or key).
    pub async fn chat_lines(
        &self,
        table: Option<u32>,
        peer: Option<&str>,
    ) -> Result<LinesView, ClientError> {
        let room = match (table, peer) {
            (Some(table), _) => format!("tables/{table}"),
            (None, peer) => format!("peers/{}", segment(peer.unwrap_or_default())),
        };
        self.get(&format!("/v1/{room}/chat")).await
    }

    /// Changes the night that `bitcraps host` runs on this node, and returns its settings.
    pub async fn change_night(&self, request: NightRequest) -> Result<NightSettings, ClientError> {
        self.post(NIGHT_PATH, &request).await
    }

    /// Lists the copies that the node keeps of its web players' keys.
    pub async fn key_copies(&self) -> Result<KeyCopiesView, ClientError> {
        self.get("/v1/key-copies").await
    }

    /// Allows or stops new key copies.
    pub async fn set_key_copies(&self, enabled: bool) -> Result<KeyCopiesView, ClientError> {
        self.post("/v1/key-copies", &KeyCopiesRequest { enabled }).await
    }

    /// Returns a player's key to the page that shows the request's code.
    pub async fn return_key(&self, request: &KeyReturnRequest) -> Result<PersonView, ClientError> {
        self.post("/v1/key-returns", request).await
    }

    /// Returns the private link to the host's tools in the web page.
    pub async fn host_link(&self, request: &HostLinkRequest) -> Result<HostLinkView, ClientError> {
        self.post("/v1/host-links", request).await
    }

    /// Creates a ticket.
    pub async fn invite(&self, request: &InvitationRequest) -> Result<InvitationView, ClientError> {
        self.post("/v1/invitations", request).await
    }

    /// Creates or renews the group invitation to the node's game, and waits until it is final. It
    /// keeps the terms that `renewal` does not name.
    pub async fn renew_group(
        &self,
        renewal: &GroupRenewal,
    ) -> Result<GroupInvitationView, ClientError> {
        self.post("/v1/group-invitations", renewal).await
    }

    /// Returns the current group invitation with its short code. If the node's game has never had
    /// one, this creates it with the default terms.
    pub async fn current_invitation(&self) -> Result<GroupInvitationView, ClientError> {
        let mut request = GroupRenewal::default();
        request.keep_current = true;
        self.post("/v1/group-invitations", &request).await
    }

    /// Proposes a new key for a private network, or approves another validator's proposal.
    pub async fn rotate(&self, request: &RotationRequest) -> Result<RotationView, ClientError> {
        self.post("/v1/rotations", request).await
    }

    /// Proposes a new key for a private network, or previews it, and returns its member list.
    pub async fn new_key(&self, request: &NewKeyRequest) -> Result<NewKeyView, ClientError> {
        let body = serde_json::json!({ "make": request }).to_string();
        self.request(Method::POST, "/v1/rotations", body.into(), NEW_KEY_TIMEOUT).await
    }

    /// Returns the validator set and the pending changes.
    pub async fn changes(&self) -> Result<ChangesView, ClientError> {
        self.get("/v1/changes").await
    }

    /// Proposes or approves a change of validators or rules, and waits until the request is final.
    pub async fn change(&self, request: &ChangeRequest) -> Result<ChangesView, ClientError> {
        self.post("/v1/changes", request).await
    }

    /// Requests a snapshot at the next final block, without waiting for it.
    pub async fn make_snapshot(&self) -> Result<SnapshotView, ClientError> {
        self.request(Method::POST, "/v1/snapshots", Bytes::new(), REQUEST_TIMEOUT).await
    }

    /// Submits a transaction. With `wait`, returns once it is final or the node's wait times out
    /// (see [`TransactionRequest`]).
    pub async fn submit(
        &self,
        operation: OperationRequest,
        wait: bool,
    ) -> Result<TransactionView, ClientError> {
        self.post("/v1/transactions", &TransactionRequest { operation, wait }).await
    }

    /// Returns the state of a transaction, from the chain on a full node. With `wait`, returns once it is
    /// final or has failed, or the node's wait times out.
    pub async fn transaction(&self, id: &str, wait: bool) -> Result<TransactionView, ClientError> {
        self.get(&format!("/v1/transactions/{}?wait={wait}", segment(id))).await
    }

    /// Like [`transaction`](Self::transaction), with the player's result for a settled roll.
    pub async fn played(&self, id: &str, wait: bool) -> Result<PlayedView, ClientError> {
        self.get(&format!("/v1/transactions/{}?wait={wait}", segment(id))).await
    }

    /// Cancels the node's own pending transactions and returns the state of each: failed
    /// (cancelled), final (too late) or still pending.
    pub async fn cancel(&self) -> Result<Vec<TransactionView>, ClientError> {
        self.request(Method::POST, "/v1/cancellations", Bytes::new(), REQUEST_TIMEOUT).await
    }

    /// Submits a transaction and waits, without a timeout, until it is final and, for a roll,
    /// settled. Calls `still_waiting` periodically with the reason for the delay.
    ///
    /// After an error, check its [`effect`](ClientError::effect) before you repeat the operation.
    pub async fn execute(
        &self,
        operation: OperationRequest,
        mut still_waiting: impl FnMut(&str),
    ) -> Result<TransactionView, ClientError> {
        let mut view = self.submit(operation, true).await?;
        while let TransactionState::Waiting { waiting_for } = &view.state {
            still_waiting(waiting_for);
            let played = self.played(&view.id, true).await;
            let played = played.map_err(|error| error.after_submitting(&view.id))?;
            if let Some(error) = played.error().filter(|_| played.effect == Some(Effect::Unknown)) {
                return Err(error.into());
            }
            view = played.transaction;
        }
        Ok(view)
    }

    async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, ClientError> {
        self.request(Method::GET, path, Bytes::new(), REQUEST_TIMEOUT).await
    }

    async fn post<T: DeserializeOwned>(
        &self,
        path: &str,
        body: &impl Serialize,
    ) -> Result<T, ClientError> {
        let body = serde_json::to_vec(body).expect("request types serialize to JSON");
        self.request(Method::POST, path, body.into(), REQUEST_TIMEOUT).await
    }

    async fn request<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Bytes,
        time_limit: Duration,
    ) -> Result<T, ClientError> {
        serde_json::from_slice(&self.fetch(method, path, body, time_limit).await?)
            .map_err(unreadable)
    }

    async fn fetch(
        &self,
        method: Method,
        path: &str,
        body: Bytes,
        time_limit: Duration,
    ) -> Result<Bytes, ClientError> {
        let exchange = || async {
            let response = self.send(method.clone(), path, body.clone()).await?;
            let is_success = response.status().is_success();
            let answer = collect(response).await?;
            if is_success { Ok(answer) } else { Err(failure(&answer)) }
        };
        let mut retries = self.retries;
        loop {
            let answer = timeout(time_limit, exchange()).await;
            let delay = match answer.map_err(|_| ClientError::Broken("timed out".into()))? {
                Err(ClientError::Refused(why)) if retries > 0 => why.retry_after().ok_or(why)?,
                answer => return answer,
            };
            retries -= 1;
            sleep(delay).await;
        }
    }

    async fn send(
        &self,
        method: Method,
        path: &str,
        body: Bytes,
    ) -> Result<Response<Incoming>, ClientError> {
        let unreachable = |source| {
            let data_dir = self.data_dir().to_owned();
            if old_branch::is_marked(&data_dir) {
                return RequestError::new(Code::Halted, HaltCause::GameRestored, RESTORED_GAME)
                    .with_effect(Effect::None, None)
                    .into();
            }
            ClientError::Unreachable { data_dir, source }
        };
        let stream = connect(&self.socket).await.map_err(unreachable)?;
        let (mut sender, connection) =
            http1::handshake(TokioIo::new(stream)).await.map_err(broken)?;
        // Drives the connection; its errors surface through the response.
        tokio::spawn(connection);
        let demanding = self.reads.demanding(&method, path);
        let path = demanding.as_deref().unwrap_or(path);
        let mut request = Request::builder().method(method).uri(path).header(HOST, "localhost");
        if !body.is_empty() {
            request = request.header(CONTENT_TYPE, "application/json");
        }
        if let Some(key) = &self.key {
            request = request.header(IdempotencyKey::HEADER, key.as_str());
        }
        let request = request.body(Full::new(body)).map_err(broken)?;
        let response = sender.send_request(request).await.map_err(broken)?;
        if response.headers().contains_key(ApiResponse::REPLAYED) {
            self.was_replayed.store(true, Ordering::Relaxed);
        }
        self.reads.check(&response, demanding.is_some())?;
        Ok(response)
    }
}

/// Percent-encodes an id or name for use in a path or query.
fn segment(text: &str) -> String {
    utf8_percent_encode(text, NON_ALPHANUMERIC).to_string()
}

fn history_query(HistoryQuery { table, last, since, player }: &HistoryQuery) -> String {
    let pairs = [
        table.map(|table| format!("table={table}")),
        last.map(|last| format!("last={last}")),
        since.map(|since| format!("since={since}")),
        player.map(|player| format!("player={player}")),
    ];
    pairs.into_iter().flatten().collect::<Vec<_>>().join("&")
}

async fn collect(response: Response<Incoming>) -> Result<Bytes, ClientError> {
    let collected = Limited::new(response.into_body(), MAX_RESPONSE_BYTES).collect().await;
    let collected = collected.map_err(|error| match error.is::<LengthLimitError>() {
        true => ClientError::Broken("the response is too large".into()),
        false => ClientError::Broken(error.to_string()),
    })?;
    Ok(collected.to_bytes())
}
