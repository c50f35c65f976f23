//! What operators type: the flags of a node, and commands for its key, journal, log and backups.

use std::path::PathBuf;

use bitcraps_tokio::backup::UNFINISHED_HOURS;
use bitcraps_tokio::config::Layer;
use clap::{Args, Subcommand};

use super::TicketText;
use super::help::{IMPORT_HELP, REPAIR_HELP, RESTORE_HELP, SEAL_HELP, SNAPSHOT_HELP};

#[derive(Clone, Debug, Default, Args)]
pub(crate) struct NodeFlags {
    /// The kind of machine, which decides other defaults; `config show` tells which. `mobile` turns
    /// Bluetooth on and saves power, and leaves TCP off unless --listen or --peers is given [env:
    /// BITCRAPS_PROFILE=, or BITCRAPS_MOBILE_MODE=true] [default: desktop]
    #[arg(long, value_name = "desktop|mobile|server|testing")]
    pub(crate) profile: Option<String>,
    /// Address on which to accept peers, or off [env: BITCRAPS_LISTEN=] [default: 0.0.0.0:7711,
    /// or after `join` a free port that later starts reuse, or off if mobile]
    #[arg(long, value_name = "IP:PORT")]
    pub(crate) listen: Option<String>,
    /// Peers to connect to at first, separated by commas [env: BITCRAPS_PEERS=]
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',', alias = "peer")]
    pub(crate) peers: Option<Vec<String>>,
    /// Addresses at which others can reach this node, separated by commas; they go into tickets
    /// [env: BITCRAPS_ADVERTISE=] [default: what it listens on]
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',')]
    pub(crate) advertise: Option<Vec<String>>,
    /// Announce this node on the local network and look for others there. A node that listens
    /// on loopback only is never announced [env: BITCRAPS_LAN=] [default: on, or off if mobile]
    #[arg(long, value_name = "on|off")]
    pub(crate) lan: Option<String>,
    /// Connect over Bluetooth LE too; needs a program built with `--features bluetooth` [env:
    /// BITCRAPS_BLUETOOTH=] [default: off, or on if mobile]
    #[arg(long, value_name = "on|off")]
    pub(crate) bluetooth: Option<String>,
    /// Bluetooth adapters to use, separated by commas [env: BITCRAPS_ADAPTERS=] [default: all]
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    pub(crate) adapters: Option<Vec<String>>,
    /// Maximum size of a Bluetooth frame, 18 to 510 bytes; lower it if an adapter loses long
    /// frames [env: BITCRAPS_FRAME=] [default: 510]
    #[arg(long, value_name = "BYTES")]
    pub(crate) frame: Option<String>,
    /// Maximum number of connected peers [env: BITCRAPS_LINKS=] [default: 64]
    #[arg(long, value_name = "N")]
    pub(crate) links: Option<String>,
    /// Exchange the addresses of known nodes with peers [env: BITCRAPS_EXCHANGE=] [default: on]
    #[arg(long, value_name = "on|off")]
    pub(crate) exchange: Option<String>,
    /// Peers and addresses to admit always and never ban, even if --deny matches them;
    /// separated by commas, * matches any text [env: BITCRAPS_ALLOW=]
    #[arg(long, value_name = "peer:HEX|address:HOST", value_delimiter = ',')]
    pub(crate) allow: Option<Vec<String>>,
    /// Peers and addresses to refuse; written like --allow [env: BITCRAPS_DENY=]
    #[arg(long, value_name = "peer:HEX|address:HOST", value_delimiter = ',')]
    pub(crate) deny: Option<Vec<String>>,
    /// Which blocks to keep: all (archive), or at least the newest 131,072 (full) or 4,096
    /// (light). Receipts, statistics and exports reach back no further [env: BITCRAPS_HISTORY=]
    /// [default: archive]
    #[arg(long, value_name = "archive|full|light")]
    pub(crate) history: Option<String>,
    /// Run a light node: it plays without keeping blocks, never votes, and has other nodes prove
    /// accounts and tables [env: BITCRAPS_LIGHT=on]
    #[arg(long)]
    pub(crate) light: bool,
    /// Back up to this directory or s3://BUCKET/PREFIX every hour, in full once a day, and keep
    /// backups for 30 days [env: BITCRAPS_BACKUP=]
    #[arg(long, value_name = "PLACE")]
    pub(crate) backup: Option<String>,
    /// Serve the API on this loopback address too, to clients that send the token in api.token
    /// [env: BITCRAPS_API=]
    #[arg(long, value_name = "IP:PORT")]
    pub(crate) api: Option<String>,
    /// Serve health and metrics on this address, to anybody who can reach it [env:
    /// BITCRAPS_MONITOR=] [default: off; 127.0.0.1:7714 if no address is given]
    #[arg(long, value_name = "IP:PORT", num_args = 0..=1, default_missing_value = "on")]
    pub(crate) monitor: Option<String>,
    /// Found a network with these nodes, itself included, if there is none yet: the address of
    /// --monitor at each, separated by commas. Whoever answers there becomes a validator [env:
    /// BITCRAPS_FOUND=]
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',')]
    pub(crate) found: Option<Vec<String>>,
    /// Serve the page with which people play in a browser, and its links to this node [env:
    /// BITCRAPS_WEB=] [default: off; 0.0.0.0:7713 if no address is given]
    #[arg(long, value_name = "IP:PORT", num_args = 0..=1, default_missing_value = "on")]
    pub(crate) web: Option<String>,
    /// Where others find that page, such as the HTTPS address of a proxy [env:
    /// BITCRAPS_WEB_URL=] [default: its address]
    #[arg(long, value_name = "URL")]
    pub(crate) web_url: Option<String>,
    /// Take part in the chat; without, this node says nothing and shows nothing that others say
    /// [env: BITCRAPS_CHAT=] [default: on]
    #[arg(long, value_name = "on|off")]
    pub(crate) chat: Option<String>,
    /// What to demand before the node starts, such as a sealed identity [env: BITCRAPS_SECURITY=]
    /// [default: development]
    #[arg(long, value_name = "development|staging|production|high")]
    pub(crate) security: Option<String>,
    /// The most open tables that this node's player may own [env: BITCRAPS_MAX_GAMES=] [default:
    /// off]
    #[arg(long, value_name = "N")]
    pub(crate) max_games: Option<String>,
    /// How long a connection that others opened may last, such as 3600 or 12h; they can connect
    /// again [env: BITCRAPS_SESSION_TIMEOUT=] [default: off]
    #[arg(long, value_name = "TIME")]
    pub(crate) session_timeout: Option<String>,
    /// The most that all connections over TCP send, and the most that they receive, in megabits a
    /// second [env: BITCRAPS_MAX_BANDWIDTH_MBPS=] [default: off]
    #[arg(long, value_name = "MBPS")]
    pub(crate) max_bandwidth_mbps: Option<String>,
}

impl NodeFlags {
    /// The same as a layer of the configuration.
    pub(super) fn layer(&self) -> Layer {
        let flags = self.clone();
        Layer {
            profile: flags.profile,
            listen: flags.listen,
            peers: flags.peers,
            advertise: flags.advertise,
            api: flags.api,
            monitor: flags.monitor,
            web: flags.web,
            web_url: flags.web_url,
            chat: flags.chat,
            plugins: None,
            lan: flags.lan,
            bluetooth: flags.bluetooth,
            adapters: flags.adapters,
            frame: flags.frame,
            links: flags.links,
            exchange: flags.exchange,
            allow: flags.allow,
            deny: flags.deny,
            history: flags.history,
            light: flags.light.then(|| "on".to_owned()),
            backup: flags.backup,
            found: flags.found,
            security: flags.security,
            max_games: flags.max_games,
            session_timeout: flags.session_timeout,
            max_bandwidth_mbps: flags.max_bandwidth_mbps,
            log: None,
            log_format: None,
        }
    }
}

#[derive(Debug, Args)]
pub(crate) struct NodeArgs {
    #[command(flatten)]
    pub(crate) flags: NodeFlags,
    /// The network's genesis file, as `network new` writes it; needed only once
    #[arg(long, value_name = "FILE")]
    pub(crate) genesis: Option<PathBuf>,
    /// The key file of a private network, as `network new --private` writes it; needed only
    /// once
    #[arg(long, value_name = "FILE")]
    pub(crate) network_key: Option<PathBuf>,
    /// Vote although this validator's journal was lost, without asking the others how far it
    /// had voted. It may contradict an earlier vote and be punished for that: use it only if
    /// they cannot tell (three validators or fewer, or too many lost journals)
    #[arg(long)]
    pub(crate) accept_lost_journal: bool,
}

#[derive(Debug, Args)]
pub(crate) struct Join {
    #[command(flatten)]
    pub(crate) ticket: TicketText,
    #[command(flatten)]
    pub(crate) flags: NodeFlags,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Key {
    /// Print this node's validator card, creating an identity if there is none
    Card,
    /// Encrypt the identity with a passphrase
    #[command(after_help = SEAL_HELP)]
    Seal {
        #[command(flatten)]
        new: NewPassphrase,
    },
    /// Remove the passphrase; only the file's permissions protect the key then
    Unseal,
    /// Change the passphrase
    Passphrase {
        #[command(flatten)]
        new: NewPassphrase,
    },
    /// Print the recovery phrase: 24 words from which the key can be restored
    Export,
    /// Restore the identity from its recovery phrase
    #[command(after_help = IMPORT_HELP)]
    Import {
        #[command(flatten)]
        new: NewPassphrase,
    },
}

#[derive(Clone, Debug, Default, Args)]
pub(crate) struct NewPassphrase {
    /// File with the new passphrase on its first line, readable by its owner only [default:
    /// ask]
    #[arg(long, value_name = "FILE")]
    pub(crate) new_passphrase_file: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, Subcommand)]
pub(crate) enum Settings {
    /// Show every setting and where its value comes from
    Show,
    /// Check all settings, and name everything that is wrong; exit code 2 if anything is
    Check,
    /// Print a configuration file that explains every setting
    Template,
}

#[derive(Clone, Copy, Debug, Subcommand)]
pub(crate) enum Audit {
    /// Check that this node signed every entry and that none is missing
    Verify,
    /// Count the events of each kind
    Report,
    /// Print all events as lines of JSON
    Export,
}

#[derive(Clone, Debug, Args)]
pub(crate) struct Place {
    /// Where the backups are: a directory, or s3://BUCKET/PREFIX [default: `backup` in the
    /// configuration]
    #[arg(long, value_name = "PLACE")]
    pub(crate) target: Option<String>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Backup {
    /// Back up what is new since the last backup; the node may be running
    Create {
        #[command(flatten)]
        target: Place,
        /// Back up everything, whatever backups there are
        #[arg(long)]
        full: bool,
        /// Only show what would be backed up
        #[arg(long)]
        dry_run: bool,
    },
    /// List the backups, oldest first
    List {
        #[command(flatten)]
        target: Place,
    },
    /// Check a backup and those it builds on, by replaying them as a starting node would
    Verify {
        #[command(flatten)]
        target: Place,
        /// Name of the backup [default: the newest of this identity]
        name: Option<String>,
    },
    /// Verify a backup and write it into the data directory
    #[command(after_help = RESTORE_HELP)]
    Restore {
        #[command(flatten)]
        target: Place,
        /// Name of the backup [default: the newest of this identity]
        name: Option<String>,
        /// Verify only, and write nothing
        #[arg(long)]
        dry_run: bool,
    },
    /// Delete old backups that no newer one needs, and the remains of unfinished ones
    Prune {
        #[command(flatten)]
        target: Place,
        /// Keep backups younger than this many days
        #[arg(long, default_value_t = 30)]
        keep_days: u64,
        /// Keep unfinished backups begun within this many hours: they may still be in progress
        #[arg(long, default_value_t = UNFINISHED_HOURS)]
        unfinished_hours: u64,
        /// Only show what would be deleted
        #[arg(long)]
        dry_run: bool,
    },
}

#[derive(Debug, Subcommand)]
pub(crate) enum Store {
    /// Check the whole journal of a stopped node; changes nothing
    Check,
    /// Repair the journal of a stopped node by keeping the blocks before the damage
    #[command(after_help = REPAIR_HELP)]
    Repair {
        /// Only show what would be done
        #[arg(long)]
        dry_run: bool,
    },
    /// Save the state of the next final block, so that the next start is fast
    #[command(after_help = SNAPSHOT_HELP)]
    Snapshot,
}
