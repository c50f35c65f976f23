//! Arguments of `network` and `invite`.

use std::path::PathBuf;

use bitcraps_host::api::IdempotencyKey;
use clap::{Args, Subcommand};

use super::any_chips;
use super::help::{CHANGE_HELP, NETWORK_EXAMPLES, ROTATE_HELP, SUCCESSOR_HELP, UPGRADE_HELP};

#[derive(Debug, Subcommand)]
#[command(defer = true)]
pub(crate) enum Network {
    /// Create a network from its validators' cards
    #[command(after_help = NETWORK_EXAMPLES)]
    New(NewNetwork),
    /// Print the latest final block header, for verifying receipts without the genesis file
    Header,
    /// Propose a new key for a private network (validators only)
    #[command(after_help = ROTATE_HELP)]
    Rotate {
        /// Exclude this member (a name, address or key); validators cannot be excluded
        #[arg(long, value_name = "MEMBER")]
        without: Vec<String>,
        /// Add or keep this member (a name, address or key)
        #[arg(long, value_name = "MEMBER")]
        with: Vec<String>,
        /// Show the member list without proposing a key
        #[arg(long)]
        dry_run: bool,
        /// Exclude accounts whose origin this node cannot trace
        #[arg(long)]
        without_undecided: bool,
        /// Skip the confirmation prompt
        #[arg(long)]
        yes: bool,
    },
    /// Approve a network key that another validator proposed; see `status`
    Endorse {
        /// The proposal's id, 64 hexadecimal digits
        rotation: String,
    },
    /// Show the validators, the applicants and the changes that await approval
    Changes,
    /// Propose adding or removing validators (validators only)
    #[command(after_help = CHANGE_HELP)]
    Change {
        /// Add a validator: the card that `key card` prints on its node
        #[arg(long = "add", value_name = "CARD")]
        add: Vec<String>,
        /// Remove a validator: a name, an address, a key or a key prefix
        #[arg(long = "remove", value_name = "NAME")]
        remove: Vec<String>,
        /// Switch to this version of the protocol rules; see `network changes`
        #[arg(long, value_name = "NUMBER")]
        rules: Option<u32>,
        /// Skip the confirmation prompt when the change lowers the fault tolerance
        #[arg(long)]
        yes: bool,
    },
    /// Approve a change that another validator proposed
    Approve {
        /// The proposer; optional if there is only one proposal
        proposer: Option<String>,
        /// Skip the confirmation prompt when the change lowers the fault tolerance
        #[arg(long)]
        yes: bool,
    },
    /// Withdraw this node's approval of a change, or its own proposal
    Withdraw {
        /// The proposer; optional if this node has approved only one proposal
        proposer: Option<String>,
    },
    /// Apply to make this node a validator
    Apply {
        /// Withdraw the application
        #[arg(long)]
        withdraw: bool,
    },
    /// Agree that applicants become validators (validators only)
    Confirm(Confirm),
    /// Remove an application to become a validator (validators only)
    Decline {
        /// The applicant: a name, an address, a key or a key prefix
        applicant: String,
    },
    /// Vote to upgrade to the newest protocol rules (validators only)
    #[command(after_help = UPGRADE_HELP)]
    Upgrade,
    /// Continue a network that has lost too many validators, with the same balances and names
    #[command(subcommand, after_help = SUCCESSOR_HELP)]
    Successor(Successor),
}

#[derive(Debug, Subcommand)]
#[command(defer = true)]
pub(crate) enum Successor {
    /// Found a successor on this full node's last final state, and write it to a file
    Found(FoundSuccessor),
    /// Verify a successor file against the old network
    Verify {
        #[command(flatten)]
        source: SuccessorFile,
        /// Show this account (an address or key) instead of your own
        #[arg(long, value_name = "ADDRESS")]
        account: Option<String>,
    },
    /// Verify a successor file, and set up a data directory for it with your key
    Join(JoinSuccessor),
}

#[derive(Debug, Args)]
pub(crate) struct FoundSuccessor {
    /// A new validator's card, from `key card`; repeat the flag for each validator
    #[arg(long = "validator", value_name = "CARD", required = true)]
    pub(crate) validators: Vec<String>,
    /// The successor's name [default: the old network's]
    #[arg(long)]
    pub(crate) name: Option<String>,
    /// Where to write the successor file
    #[arg(long, value_name = "FILE", default_value = "network.successor")]
    pub(crate) out: PathBuf,
    /// Make the successor private, with a new key in FILE.key [default: if the old network is]
    #[arg(long)]
    pub(crate) private: bool,
    /// Leave out the smallest accounts if not all fit in the genesis; their chips are lost
    #[arg(long)]
    pub(crate) drop_smallest: bool,
}

#[derive(Debug, Args)]
pub(crate) struct SuccessorFile {
    /// The file from `network successor found`
    pub(crate) file: PathBuf,
    /// The old network: its id, its genesis file or any of its tickets [default: this node's]
    #[arg(long, value_name = "OLD")]
    pub(crate) network: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct JoinSuccessor {
    #[command(flatten)]
    pub(crate) source: SuccessorFile,
    /// The new data directory; required if the current one has a network
    #[arg(long, value_name = "DIR")]
    pub(crate) into: Option<PathBuf>,
    /// The key file of a private successor
    #[arg(long, value_name = "FILE")]
    pub(crate) network_key: Option<PathBuf>,
    /// Join even if this node has a later or different final block, or the successor is no longer
    /// private
    #[arg(long)]
    pub(crate) force: bool,
}

#[derive(Debug, Args)]
pub(crate) struct Confirm {
    /// The applicants: names, addresses, keys or key prefixes; see `network changes`
    #[arg(value_name = "NAME", required = true)]
    pub(crate) applicants: Vec<String>,
}

#[derive(Debug, Args)]
pub(crate) struct NewNetwork {
    /// A validator's card, from `key card`; repeat the flag for each validator
    #[arg(long = "validator", value_name = "CARD", required = true)]
    pub(crate) validators: Vec<String>,
    /// The network's name
    #[arg(long, default_value = "bitcraps")]
    pub(crate) name: String,
    /// Initial chips for each validator; the total supply is fixed
    #[arg(long, default_value_t = 1_000_000, value_parser = any_chips)]
    pub(crate) chips: u64,
    /// Where to write the genesis file [default: genesis in the data directory]
    #[arg(long, value_name = "FILE")]
    pub(crate) out: Option<PathBuf>,
    /// Generate the dice key on this machine, which more than 128 validators need. Insecure: whoever
    /// runs this could predict their rolls. Fewer validators replace the key before the first roll
    #[arg(long)]
    pub(crate) insecure_dealer: bool,
    /// Make the network private: its traffic is encrypted with a key that only invited members get.
    /// The key is written next to the genesis file. Give both files to the other validators, and
    /// keep the key secret
    #[arg(long)]
    pub(crate) private: bool,
}

#[derive(Debug, Args)]
pub(crate) struct Invite {
    /// Chips to attach from this node's account; whoever redeems the ticket first gets them. With
    /// --group, each player's buy-in, by default as before, or the game's [default: 0]
    #[arg(long, value_parser = any_chips)]
    pub(crate) chips: Option<u64>,
    /// The table to invite to, by number or name
    #[arg(long)]
    pub(crate) table: Option<u32>,
    /// Create a ticket for `bitcraps relay`; it omits a private network's key
    #[arg(long)]
    pub(crate) relay: bool,
    /// Print a link for playing in a browser; the node must run with `--web` or `--via`
    #[arg(long, conflicts_with = "relay")]
    pub(crate) link: bool,
    /// Also show the ticket or link as a QR code; needs about 70 columns and 36 lines
    #[arg(long)]
    pub(crate) qr: bool,
    /// Idempotency key: requests that repeat it within 24 hours are executed only once
    #[arg(long, value_name = "KEY", value_parser = IdempotencyKey::parse)]
    pub(crate) idempotency_key: Option<IdempotencyKey>,
    /// Create one ticket for a whole group, or renew it: each player gets the buy-in once. Starts a
    /// game at --table if you host none
    #[arg(long, conflicts_with = "relay")]
    pub(crate) group: bool,
    /// Maximum number of new players, up to 128; renewals keep it [default: 8]
    #[arg(long, value_name = "N", requires = "group")]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=128))]
    pub(crate) players: Option<u16>,
    /// Time after which the group ticket admits no new players, such as 90m or 7d; renewals keep
    /// it [default: 12h]
    #[arg(long, value_name = "TIME", requires = "group", value_parser = lifetime)]
    pub(crate) expires: Option<u64>,
    /// Let players in only after you admit them with `bitcraps game admit`; stays on until --no-approve
    #[arg(long, requires = "group")]
    pub(crate) approve: bool,
    /// Let in everybody who has the ticket, without your approval
    #[arg(long, requires = "group", conflicts_with = "approve")]
    pub(crate) no_approve: bool,
    /// Invalidate the current group ticket instead of renewing it
    #[arg(long, requires = "group")]
    pub(crate) new_link: bool,
}

/// Parses a link's lifetime, such as `12h`, to seconds.
pub(super) fn lifetime(text: &str) -> Result<u64, String> {
    /// The most that the API accepts.
    const TEN_YEARS: u64 = 3650 * 24 * 60 * 60;
    if let Ok(number) = text.trim().parse::<u64>() {
        return Err(format!(
            "give a unit: {number}h for hours, {number}m for minutes, or {number}s for seconds"
        ));
    }
    match bitcraps_host::config::parse_duration(text).map(|duration| duration.as_secs()) {
        Some(seconds @ 1..=TEN_YEARS) => Ok(seconds),
        Some(_) => Err("a link lasts between one second and ten years".into()),
        None => Err("expected a duration such as 90m, 12h or 7d".into()),
    }
}
