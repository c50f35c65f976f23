//! Creating networks, changing the key of a private one, and inviting people.

use std::path::PathBuf;

use bitcraps_host::api::IdempotencyKey;
use clap::{Args, Subcommand};

use super::any_chips;
use super::help::{CHANGE_HELP, NETWORK_EXAMPLES, ROTATE_HELP, UPGRADE_HELP};

#[derive(Debug, Subcommand)]
pub(crate) enum Network {
    /// Create a network from its validators' cards
    #[command(after_help = NETWORK_EXAMPLES)]
    New(NewNetwork),
    /// Print the newest final block header, for checking receipts without the genesis file
    Header,
    /// Propose a new key for a private network, as one of its validators
    #[command(after_help = ROTATE_HELP)]
    Rotate {
        /// Leave out this member, an address or key; validators cannot be left out
        #[arg(long, value_name = "WHO")]
        without: Vec<String>,
        /// Add or keep this member, an address or key
        #[arg(long, value_name = "WHO")]
        with: Vec<String>,
        /// Show the member list without proposing a key
        #[arg(long)]
        dry_run: bool,
        /// Leave out accounts whose origin this node cannot trace
        #[arg(long)]
        without_undecided: bool,
        /// Do not ask for confirmation in a terminal
        #[arg(long)]
        yes: bool,
    },
    /// Approve a network key that another validator proposed; see `status`
    Endorse {
        /// The proposal's id, 64 hexadecimal digits
        rotation: String,
    },
    /// Show who validates, and which changes wait for approval
    Changes,
    /// Propose that validators join or leave, as one of them
    #[command(after_help = CHANGE_HELP)]
    Change {
        /// Let somebody join: the card that `key card` prints there
        #[arg(long = "add", value_name = "CARD")]
        add: Vec<String>,
        /// Let a validator leave: a name, an address, a key or its first digits
        #[arg(long = "remove", value_name = "NAME")]
        remove: Vec<String>,
        /// Go on by newer rules, whose number `network changes` shows
        #[arg(long, value_name = "NUMBER")]
        rules: Option<u32>,
    },
    /// Approve a change that another validator proposed
    Approve {
        /// Who proposed it; not needed if there is one proposal only
        proposer: Option<String>,
    },
    /// Leave the first rules, under which validators cannot change, as the owner of one
    #[command(after_help = UPGRADE_HELP)]
    Upgrade,
}

#[derive(Debug, Args)]
pub(crate) struct NewNetwork {
    /// A validator's card, as `key card` prints it; repeat the flag for each validator
    #[arg(long = "validator", value_name = "CARD", required = true)]
    pub(crate) validators: Vec<String>,
    /// The network's name
    #[arg(long, default_value = "bitcraps")]
    pub(crate) name: String,
    /// Chips for each validator to start with; none are ever added later
    #[arg(long, default_value_t = 1_000_000, value_parser = any_chips)]
    pub(crate) chips: u64,
    /// Where to write the genesis file [default: genesis in the data directory]
    #[arg(long, value_name = "FILE")]
    pub(crate) out: Option<PathBuf>,
    /// Generate the dice key on this machine instead of jointly by the validators: whoever runs
    /// this could know every roll
    #[arg(long)]
    pub(crate) insecure_dealer: bool,
    /// Make the network private: its traffic is encrypted with a key that only invited members
    /// get. The key is written beside the genesis file. Give both files to the other validators,
    /// and keep the key secret
    #[arg(long)]
    pub(crate) private: bool,
}

#[derive(Debug, Args)]
pub(crate) struct Invite {
    /// Chips from this node's account, for whoever redeems the ticket first
    #[arg(long, default_value_t = 0, value_parser = any_chips)]
    pub(crate) chips: u64,
    /// A table to invite to, by number or name
    #[arg(long)]
    pub(crate) table: Option<u32>,
    /// Make a ticket for `bitcraps relay`, without the key of a private network
    #[arg(long)]
    pub(crate) relay: bool,
    /// Print a link with the ticket, for somebody who plays in a browser; the node must serve the page
    /// (`--web`)
    #[arg(long, conflicts_with = "relay")]
    pub(crate) link: bool,
    /// Show the ticket or the link as a QR code too; needs about 70 columns and 36 lines
    #[arg(long)]
    pub(crate) qr: bool,
    /// A name for this request: repeated with the same key within 24 hours, it counts only once
    #[arg(long, value_name = "KEY")]
    pub(crate) idempotency_key: Option<IdempotencyKey>,
}
