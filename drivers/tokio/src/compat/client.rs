//! The client of [`api_client`], with errors that have no cause.

use std::io;
use std::path::{Path, PathBuf};

use bitcraps_host::api::names::Labels;
use bitcraps_host::api::{
    AccountView, ActivityView, BlocksView, ChangeRequest, ChangesView, ChatRequest, ChatView,
    ConditionView, EventView, Failure, GameSummary, GameView, GroupInvitationRequest,
    GroupInvitationView, GroupRenewal, HeaderView, HealthView, HistoryCursor, HistoryPageView,
    HistoryQuery, HistoryView, HostLinkRequest, HostLinkView, HostedSummary, HostedTable,
    IdempotencyKey, InvitationRequest, InvitationView, InvitationWithCode, KeyCopiesView,
    KeyReturnRequest, LinesView, NewKeyRequest, NewKeyView, NightRequest, NightSettings, OddsView,
    OperationRequest, PersonView, PlayedView, PlayerView, ReceiptView, RotationRequest,
    RotationView, SnapshotView, StatusView, SupplyView, TableSummary, TableView, TransactionView,
};
use bitcraps_host::sys::path_argument;
use bytes::Bytes;

use crate::api_client;

/// The predecessor of [`api_client::Client`].
#[derive(Clone, Debug)]
pub struct Client(api_client::Client);

/// An error from a [`Client`] request.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// The node's socket cannot be reached.
    #[error(
        "no node is running in {at} ({source}); start one with: bitcraps node --data-dir {argument}",
        at = data_dir.display(),
        argument = path_argument(data_dir)
    )]
    Unreachable {
        /// The data directory.
        data_dir: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
    /// The node rejected the request.
    #[error(transparent)]
    Refused(#[from] Failure),
    /// The connection failed or timed out, or the response was malformed.
    #[error("request to the node failed: {0}")]
    Broken(String),
}

/// The predecessor of [`api_client::Events`].
pub struct Events(api_client::Events);

/// The predecessor of [`api_client::Lines`].
pub struct Lines(api_client::Lines);

impl From<api_client::ClientError> for ClientError {
    fn from(error: api_client::ClientError) -> Self {
        match error {
            api_client::ClientError::Unreachable { data_dir, source } => {
                Self::Unreachable { data_dir, source }
            }
            api_client::ClientError::Refused(error) => Self::Refused(error.into()),
            api_client::ClientError::Broken(reason) => Self::Broken(reason),
        }
    }
}

impl Client {
    pub fn new(data_dir: &Path) -> Self {
        Self(api_client::Client::new(data_dir))
    }

    #[must_use]
    pub fn with_idempotency_key(&self, key: Option<IdempotencyKey>) -> Self {
        Self(self.0.with_idempotency_key(key))
    }

    #[must_use]
    pub fn with_retries(&self, retries: u32) -> Self {
        Self(self.0.with_retries(retries))
    }

    pub fn data_dir(&self) -> &Path {
        self.0.data_dir()
    }

    pub async fn metrics(&self) -> Result<Lines, ClientError> {
        Ok(Lines(self.0.metrics().await?))
    }

    pub async fn hands(&self, table: u32) -> Result<Lines, ClientError> {
        Ok(Lines(self.0.hands(table).await?))
    }

    pub async fn events(&self) -> Result<Events, ClientError> {
        Ok(Events(self.0.events().await?))
    }

    pub async fn events_after(&self, id: &str) -> Result<Events, ClientError> {
        Ok(Events(self.0.events_after(id).await?))
    }

    pub async fn carry_out(
        &self,
        operation: OperationRequest,
        still_waiting: impl FnMut(&str),
    ) -> Result<TransactionView, ClientError> {
        self.execute(operation, still_waiting).await
    }
}

/// Defines methods that call their successors and convert the error.
macro_rules! forward {
    ($($name:ident($($argument:ident: $type:ty),*) -> $output:ty;)+) => {
        impl Client {
            $(pub async fn $name(&self, $($argument: $type),*) -> Result<$output, ClientError> {
                Ok(self.0.$name($($argument),*).await?)
            })+
        }
    };
}

forward! {
    status() -> StatusView;
    condition() -> ConditionView;
    health(probe: &str) -> HealthView;
    supply() -> SupplyView;
    labels(keys: &[&str]) -> Labels;
    account(id: &str) -> AccountView;
    tables() -> Vec<TableSummary>;
    table(table: u32) -> TableView;
    hosted_tables() -> Vec<HostedSummary>;
    hosted_table(table: u32) -> HostedTable;
    activity(after: u64) -> ActivityView;
    seat(table: u32, player: Option<&str>) -> PlayerView;
    odds(table: u32) -> Vec<OddsView>;
    games() -> Vec<GameSummary>;
    game(host: &str) -> GameView;
    header() -> HeaderView;
    blocks(from: u64) -> BlocksView;
    receipt(table: u32, round: u64, player: Option<&str>) -> ReceiptView;
    history(query: &HistoryQuery) -> HistoryView;
    history_page(query: &HistoryQuery, cursor: HistoryCursor) -> HistoryPageView;
    chat(request: &ChatRequest) -> ChatView;
    lines_of(table: Option<u32>, peer: Option<&str>) -> LinesView;
    change_night(request: NightRequest) -> NightSettings;
    key_copies() -> KeyCopiesView;
    set_key_copies(enabled: bool) -> KeyCopiesView;
    return_key(request: &KeyReturnRequest) -> PersonView;
    host_link(request: &HostLinkRequest) -> HostLinkView;
    invite(request: &InvitationRequest) -> InvitationView;
    invite_group(request: &GroupInvitationRequest) -> GroupInvitationView;
    renew_group(renewal: &GroupRenewal) -> GroupInvitationView;
    current_invitation() -> InvitationWithCode;
    rotate(request: &RotationRequest) -> RotationView;
    new_key(request: &NewKeyRequest) -> NewKeyView;
    changes() -> ChangesView;
    change(request: &ChangeRequest) -> ChangesView;
    make_snapshot() -> SnapshotView;
    submit(operation: OperationRequest, wait: bool) -> TransactionView;
    transaction(id: &str, wait: bool) -> TransactionView;
    played(id: &str, wait: bool) -> PlayedView;
    cancel() -> Vec<TransactionView>;
    execute(operation: OperationRequest, still_waiting: impl FnMut(&str)) -> TransactionView;
}

impl Events {
    pub async fn next(&mut self) -> Result<Option<EventView>, ClientError> {
        Ok(self.0.next().await?)
    }

    pub fn last_id(&self) -> Option<&str> {
        self.0.last_id()
    }
}

impl Lines {
    pub async fn next(&mut self) -> Result<Option<Bytes>, ClientError> {
        Ok(self.0.next().await?)
    }
}
