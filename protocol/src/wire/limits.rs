//! Limits that all nodes of a network must share. Changing one needs a new
//! [`VERSION`](super::VERSION).

/// Maximum validators per epoch. More than 100 are not recommended, but are tested in simulation.
pub const VALIDATORS: usize = 512;

/// Maximum size of a block body, in bytes.
pub const BODY_BYTES: usize = 256 * 1024;

/// Body size, in bytes, above which an honest leader adds no more transactions, unless a fast
/// network has a backlog.
pub const BODY_TARGET_BYTES: usize = 64 * 1024;

/// The size to which that target grows under a backlog. It holds [`BLOCK_TRANSACTIONS`] bets, and
/// leaves room for house rolls. Unlike the other limits, it is local policy.
pub(crate) const BODY_GROWN_BYTES: usize = 3 * BODY_TARGET_BYTES;

/// Maximum size of a session message before fragmentation, in bytes: a body, the two certificates
/// that justify it, two certificates of its own, and framing.
pub const MESSAGE_BYTES: usize = BODY_BYTES + 4 * VALIDATORS * 80 + 8192;

/// Maximum size of a journal record, in bytes, for both writers and readers. New records fit in
/// [`MESSAGE_BYTES`]; earlier releases wrote state buckets of up to this size.
pub const RECORD_BYTES: usize = 4 * 1024 * 1024;

/// Maximum size of a transaction, in bytes.
pub const TRANSACTION_BYTES: usize = 8 * 1024;

/// Maximum size of a transaction with evidence against a validator, in bytes: enough for two dice
/// key deals among 128 validators.
pub const ACCUSATION_BYTES: usize = 24 * 1024;

/// Maximum transactions per block.
pub const BLOCK_TRANSACTIONS: usize = 1024;

/// Maximum transactions per account per block.
pub const BLOCK_TRANSACTIONS_PER_ACCOUNT: usize = 64;

/// Maximum accounts created per block.
pub const BLOCK_NEW_ACCOUNTS: usize = 64;

/// Maximum gap between a nonce and the account's last one.
pub const NONCE_GAP: u64 = 64;

/// Maximum number of blocks until a transaction's expiry.
pub const EXPIRY_BLOCKS: u64 = 100_000;

/// The number of future views for which a validator stores votes.
pub const VIEW_WINDOW: u64 = 64;

/// The number of unfinalized blocks above which leaders propose empty ones.
pub const UNFINALIZED_BLOCKS: usize = 64;

/// Maximum neighbours in one announcement. Equal to the validator limit, so that nothing is
/// relayed in a full mesh.
pub const NEIGHBOURS: usize = VALIDATORS;

/// Maximum length of a network or table name, in bytes.
pub const NAME_BYTES: usize = 64;

/// Maximum size of an encoded genesis, in bytes.
pub const GENESIS_BYTES: usize = 256 * 1024;

/// Maximum accounts funded by a genesis.
pub const GENESIS_ALLOCATIONS: usize = 1024;
