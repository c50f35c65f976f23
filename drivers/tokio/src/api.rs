//! The requests and responses of [`Client`](crate::api_client::Client), and the server of the local
//! API, so that a program that embeds a node needs no other driver crate.

pub use bitcraps_api::group::{GroupInvitationView, GroupRenewal, ShortCodeView};
pub use bitcraps_api::{
    AccountView, AdapterView, AwayView, BanView, BetView, BluetoothView, Cause, CauseCode,
    ChatRequest, ChatView, ClosedView, Code, ConditionView, DecidedView, DiceView, Effect,
    EventView, GatewayProblem, GatewayView, HeaderView, HostingView, InvitationRequest, LineView,
    LinesView, NearbyNodeView, OddsView, OperationRequest, Path, PeerView, PendingKeyView,
    PlayedView, PlayerView, PrivateView, ReceiptView, RelayView, RequestError, RolledView,
    RotationRequest, RotationView, SeatView, Share, SnapshotView, StandingView, StatusView,
    SupplyView, TableSummary, TableView, TransactionRequest, TransactionState, TransactionView,
    TrustView, UnreachableView,
};
pub use bitcraps_host::api::{
    ActivityEvent, ActivityView, BlockStamp, BlockView, BlocksView, CheckView, Consistency,
    DiceKeyView, EntryView, ErrorBody, HealthView, HistoryCursor, HistoryPageView, HistoryQuery,
    HistoryView, IdempotencyKey, InvitationView, LedgerView, MemberView, NewKeyRequest, NewKeyView,
    ResultView, SessionView, TableDiceView,
};
pub use bitcraps_practice::hands::HandLine;
pub use bitcraps_tokio_node::api::*;
