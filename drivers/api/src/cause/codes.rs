//! The list of cause codes. `drivers/docs/reference/causes.md` explains each, and a test compares
//! the two.

/// The code of a [`Cause`](super::Cause) that this release knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CauseCode(&'static str);

impl CauseCode {
    /// Returns the code as it appears in JSON.
    pub const fn as_str(self) -> &'static str {
        self.0
    }
}

macro_rules! codes {
    ($($name:ident = $code:literal,)+) => {
        impl CauseCode {
            $(
                #[doc = concat!("The code `", $code, "`.")]
                pub const $name: Self = Self($code);
            )+

            /// Every code of this release.
            pub const ALL: &[Self] = &[$(Self::$name),+];
        }
    };
}

codes! {
    // Bets and rolls
    NOT_SEATED = "not_seated",
    ALREADY_SEATED = "already_seated",
    TABLE_FULL = "table_full",
    REMOVED = "removed",
    WRONG_ROUND = "wrong_round",
    ROLLING = "rolling",
    PAUSED = "paused",
    CLOSING = "closing",
    PUCK_ON = "puck_on",
    PUCK_OFF = "puck_off",
    NOT_OFFERED = "not_offered",
    HAND_UNDERWAY = "hand_underway",
    NO_SEVEN_BEFORE = "no_seven_before",
    ONLY_TRAVELS = "only_travels",
    NO_FLAT_BET = "no_flat_bet",
    UNRESOLVED_ODDS = "unresolved_odds",
    NOT_A_MULTIPLE = "not_a_multiple",
    UNDER_MINIMUM = "under_minimum",
    OVER_MAXIMUM = "over_maximum",
    OVER_ODDS_CAP = "over_odds_cap",
    OVER_MAXIMUM_PAYOUT = "over_maximum_payout",
    OVER_MAXIMUM_PAYOUT_OF_ALL = "over_maximum_payout_of_all",
    TOO_MANY_BETS = "too_many_bets",
    BANK_CANNOT_COVER = "bank_cannot_cover",
    NO_CHIPS = "no_chips",
    NO_SUCH_BET = "no_such_bet",
    MORE_THAN_IS_UP = "more_than_is_up",
    TOO_MUCH_OFF = "too_much_off",
    CONTRACT_BET = "contract_bet",
    ALWAYS_ON = "always_on",
    NOT_THE_SHOOTER = "not_the_shooter",
    NOBODY_ELSE = "nobody_else",
    SHOOTER_NEEDS_LINE_BET = "shooter_needs_line_bet",
    BETTING_OPEN = "betting_open",
    SHOOTER_HAS_TIME = "shooter_has_time",
    NOTHING_TO_ROLL = "nothing_to_roll",

    // Tables
    NO_SUCH_TABLE = "no_such_table",
    NOT_OWNER = "not_owner",
    NOT_THE_OWNER = "not_the_owner",
    INVALID_RULES = "invalid_rules",
    EMPTY_BANK = "empty_bank",
    TOO_MANY_CHIPS = "too_many_chips",
    RESERVED = "reserved",
    BETS_UP = "bets_up",
    PAUSE_USED_UP = "pause_used_up",
    TOO_MANY_TABLES = "too_many_tables",
    MAX_GAMES = "max_games",
    TABLE_RATE_LIMIT = "table_rate_limit",
    TABLE_OPEN = "table_open",
    NO_DICE_KEY = "no_dice_key",
    VALIDATORS_CHANGING = "validators_changing",

    // Accounts and transactions
    NO_ACCOUNT = "no_account",
    INSUFFICIENT_FUNDS = "insufficient_funds",
    NOTHING_TO_TRANSFER = "nothing_to_transfer",
    TOO_LITTLE_WORK = "too_little_work",
    NAME_RATE_LIMIT = "name_rate_limit",
    UNKNOWN_PLAYER = "unknown_player",
    AMBIGUOUS_PLAYER = "ambiguous_player",
    NOT_AUTHENTIC = "not_authentic",
    NONCE_USED = "nonce_used",
    NONCE_TOO_FAR = "nonce_too_far",
    NO_ROOM = "no_room",
    MEMPOOL_FULL = "mempool_full",
    EXPIRED = "expired",
    EXPIRY_TOO_FAR = "expiry_too_far",
    WITHDRAWN = "withdrawn",
    NOT_FINAL = "not_final",
    UNKNOWN_TRANSACTION = "unknown_transaction",
    IDEMPOTENCY_KEY_REUSED = "idempotency_key_reused",
    TOO_MANY_IDEMPOTENCY_KEYS = "too_many_idempotency_keys",

    // Games and invitations
    GAME_REFUSED = "game_refused",
    WRONG_TABLE = "wrong_table",
    NO_INVITATION = "no_invitation",
    WRONG_CODE = "wrong_code",
    NO_PAGE = "no_page",
    PAGE_NOT_LOCAL = "page_not_local",
    NOT_HOSTING = "not_hosting",
    NO_BOTS = "no_bots",
    GOAL_PASSED = "goal_passed",
    REBUY_LIMIT = "rebuy_limit",
    BREAKS_OFF = "breaks_off",
    BREAK_REFUSED = "break_refused",
    NO_BREAK = "no_break",
    TABLE_CLOSED = "table_closed",
    NOT_ABSENT = "not_absent",
    CANNOT_SKIP = "cannot_skip",
    NO_KEY_COPY = "no_key_copy",
    KEY_COPY_REFUSED = "key_copy_refused",

    // Chat
    NOT_AT_TABLE = "not_at_table",
    MUTED = "muted",
    CHAT_DISABLED = "chat_disabled",
    CHAT_RATE_LIMIT = "chat_rate_limit",
    TOO_MANY_UNDELIVERED = "too_many_undelivered",
    UNDELIVERED = "undelivered",
    TO_ONESELF = "to_oneself",

    // Validators and network keys
    OLD_RULES = "old_rules",
    NOT_A_VALIDATOR = "not_a_validator",
    NO_SUCH_PROPOSAL = "no_such_proposal",
    AMBIGUOUS_PROPOSAL = "ambiguous_proposal",
    PROPOSAL_EXISTS = "proposal_exists",
    BAD_CHANGE = "bad_change",
    ALREADY_PREPARING = "already_preparing",
    ALREADY_APPROVED = "already_approved",
    NOT_APPROVED = "not_approved",
    HAS_APPLIED = "has_applied",
    NOTHING_TO_PROVE = "nothing_to_prove",
    NOT_PROVED = "not_proved",
    NO_ROTATION = "no_rotation",
    MEMBERS_UNKNOWN = "members_unknown",

    // Receipts, history and proofs
    NO_SUCH_ROLL = "no_such_roll",
    NO_BET = "no_bet",
    NOT_SETTLED = "not_settled",
    BLOCKS_MISSING = "blocks_missing",
    UNKNOWN_CURSOR = "unknown_cursor",
    CATCHING_UP = "catching_up",
    NO_PEER = "no_peer",
    NO_NEW_BLOCKS = "no_new_blocks",
    NO_PROOF = "no_proof",
    PEERS_REFUSED = "peers_refused",

    // Requests
    INVALID_REQUEST = "invalid_request",
    NO_SUCH_PATH = "no_such_path",
    WRONG_METHOD = "wrong_method",
    WRONG_CONTENT_TYPE = "wrong_content_type",
    REQUEST_TOO_LARGE = "request_too_large",
    REQUEST_TOO_SLOW = "request_too_slow",
    INVALID_TOKEN = "invalid_token",
    WRONG_ORIGIN = "wrong_origin",
    MISSING_RIGHT = "missing_right",
    OVER_BUDGET = "over_budget",
    NEEDS_FULL_NODE = "needs_full_node",
    TOO_MANY_REQUESTS = "too_many_requests",
    OUTDATED_REQUEST = "outdated_request",

    // The node and the command line
    HALTED = "halted",
    STORAGE_ERROR = "storage_error",
    INTERNAL_ERROR = "internal_error",
    UNKNOWN = "unknown",
    NODE_UNREACHABLE = "node_unreachable",
    INVALID_USAGE = "invalid_usage",
    UNSAFE_TO_CONTINUE = "unsafe_to_continue",
    DISK_FULL = "disk_full",
    COMMAND_FAILED = "command_failed",
}
