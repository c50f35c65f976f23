//! Limits that all nodes of a network must share. Changing one needs a new
//! [`VERSION`](super::VERSION).

/// Validators in one epoch. More than 100 are not recommended, but the simulator tests them.
pub const VALIDATORS: usize = 512;

/// Bytes of a block's body.
pub const BODY_BYTES: usize = 256 * 1024;

/// Bytes of a block's body above which an honest leader adds no more transactions.
pub const BODY_TARGET_BYTES: usize = 64 * 1024;

/// Bytes of one message in a session, before it is split into records: a body, the two certificates
/// that justify it, two certificates of its own, and framing.
pub const MESSAGE_BYTES: usize = BODY_BYTES + 4 * VALIDATORS * 80 + 8192;

/// Bytes of one journal record, for writers and readers alike. New records fit into
/// [`MESSAGE_BYTES`]; earlier releases wrote state buckets of up to this size.
pub const RECORD_BYTES: usize = 4 * 1024 * 1024;

/// Bytes of one transaction.
pub const TRANSACTION_BYTES: usize = 8 * 1024;

/// Bytes of one transaction that proves something against a validator: more than two deals of a dice
/// key among 128.
pub const ACCUSATION_BYTES: usize = 24 * 1024;

/// Transactions in one block.
pub const BLOCK_TRANSACTIONS: usize = 1024;

/// Transactions of one account in one block.
pub const BLOCK_TRANSACTIONS_PER_ACCOUNT: usize = 64;

/// Accounts that one block may create.
pub const BLOCK_NEW_ACCOUNTS: usize = 64;

/// How far a nonce may be above the account's last one.
pub const NONCE_GAP: u64 = 64;

/// How many blocks ahead a transaction's expiry may lie.
pub const EXPIRY_BLOCKS: u64 = 100_000;

/// How many views ahead of its own a validator keeps votes.
pub const VIEW_WINDOW: u64 = 64;

/// Unfinalized blocks above which leaders propose empty ones.
pub const UNFINALIZED_BLOCKS: usize = 64;

/// Neighbours that one announcement may name: as many as there can be validators, so that nothing
/// is relayed in a full mesh.
pub const NEIGHBOURS: usize = VALIDATORS;

/// Bytes of a network's or a table's name.
pub const NAME_BYTES: usize = 64;

/// Bytes of an encoded genesis.
pub const GENESIS_BYTES: usize = 256 * 1024;

/// Accounts that a genesis may fund.
pub const GENESIS_ALLOCATIONS: usize = 1024;
