//! Arguments for operators: node flags, and the commands for keys, journal, audit log and backups.

use std::path::PathBuf;

use bitcraps_host::api::{Failure, OperationRequest};
use bitcraps_tokio::backup::UNFINISHED_HOURS;
use bitcraps_tokio::config::Layer;
use clap::{Args, Subcommand};

use super::TicketText;
use super::help::{IMPORT_HELP, REPAIR_HELP, RESTORE_HELP, SEAL_HELP, SNAPSHOT_HELP};

#[derive(Clone, Debug, Default, Args)]
pub(crate) struct NodeFlags {
    /// A preset for other defaults; see `config show`. `mobile` enables Bluetooth, saves power, and
    /// disables TCP unless --listen or --peers is given [env: BITCRAPS_PROFILE=, or
    /// BITCRAPS_MOBILE_MODE=true] [default: desktop]
    #[arg(long, value_name = "desktop|mobile|server|testing")]
    pub(crate) profile: Option<String>,
    /// Address to listen on for peers, or off [env: BITCRAPS_LISTEN=] [default: 0.0.0.0:7711,
    /// or after `join` a free port that later starts reuse, or off if mobile]
    #[arg(long, value_name = "IP:PORT")]
    pub(crate) listen: Option<String>,
    /// Initial peers to connect to, comma-separated; with --via also KEY@GATEWAY, as their `status`
    /// shows it [env: BITCRAPS_PEERS=]
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',', alias = "peer")]
    pub(crate) peers: Option<Vec<String>>,
    /// Play across the internet through these gateways, comma-separated, each such as example.org
    /// or 'example.org?token=TOKEN'. `public` selects the public relays of iroh's makers, which are
    /// for hobby use, rate-limited, and may refuse old versions. `off` selects none. Remembered for
    /// later starts [env: BITCRAPS_VIA=] [default: those of the ticket]
    #[arg(long, value_name = "GATEWAY|public|off", value_delimiter = ',')]
    pub(crate) via: Option<Vec<String>>,
    /// Also trust the root certificates in this PEM file for gateways. Remembered for later starts
    /// [env: BITCRAPS_VIA_ROOTS=]
    #[arg(long, value_name = "FILE")]
    pub(crate) via_roots: Option<String>,
    /// Public addresses of this node, comma-separated; included in tickets [env:
    /// BITCRAPS_ADVERTISE=] [default: the listen address]
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',')]
    pub(crate) advertise: Option<Vec<String>>,
    /// Announce this node and discover others on the local network. A node that listens only on
    /// loopback is never announced [env: BITCRAPS_LAN=] [default: on, or off if mobile]
    #[arg(long, value_name = "on|off")]
    pub(crate) lan: Option<String>,
    /// Also connect over Bluetooth LE; requires a build with `--features bluetooth` [env:
    /// BITCRAPS_BLUETOOTH=] [default: off, or on if mobile]
    #[arg(long, value_name = "on|off")]
    pub(crate) bluetooth: Option<String>,
    /// Bluetooth adapters to use, comma-separated [env: BITCRAPS_ADAPTERS=] [default: all]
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
    /// Peers and addresses to always accept and never ban, even if --deny matches them;
    /// comma-separated, * is a wildcard [env: BITCRAPS_ALLOW=]
    #[arg(long, value_name = "peer:HEX|address:HOST", value_delimiter = ',')]
    pub(crate) allow: Option<Vec<String>>,
    /// Peers and addresses to reject; same syntax as --allow [env: BITCRAPS_DENY=]
    #[arg(long, value_name = "peer:HEX|address:HOST", value_delimiter = ',')]
    pub(crate) deny: Option<Vec<String>>,
    /// Block retention: all (archive), or at least the latest 131,072 (full) or 4,096 (light).
    /// Receipts, statistics and exports cover only retained blocks [env: BITCRAPS_HISTORY=]
    /// [default: archive]
    #[arg(long, value_name = "archive|full|light")]
    pub(crate) history: Option<String>,
    /// Run a light node: it stores no blocks, never votes, and gets proofs of accounts and tables
    /// from other nodes [env: BITCRAPS_LIGHT=on]
    #[arg(long)]
    pub(crate) light: bool,
    /// Back up to this directory or s3://BUCKET/PREFIX: incrementally every hour, in full once a
    /// day. Backups are retained for 30 days [env: BITCRAPS_BACKUP=]
    #[arg(long, value_name = "TARGET")]
    pub(crate) backup: Option<String>,
    /// Also serve the API on this loopback address; clients must send the token in api.token [env:
    /// BITCRAPS_API=]
    #[arg(long, value_name = "IP:PORT")]
    pub(crate) api: Option<String>,
    /// Serve health checks and metrics on this address, without authentication [env:
    /// BITCRAPS_MONITOR=] [default: off; 127.0.0.1:7714 if no address is given]
    #[arg(long, value_name = "IP:PORT", num_args = 0..=1, default_missing_value = "on")]
    pub(crate) monitor: Option<String>,
    /// Bootstrap a network with these nodes if there is none yet: the --monitor address of each,
    /// including this one, comma-separated. Any node that answers there becomes a validator [env:
    /// BITCRAPS_FOUND=]
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',')]
    pub(crate) found: Option<Vec<String>>,
    /// Serve the web page, and accept its WebSocket connections, on this address [env:
    /// BITCRAPS_WEB=] [default: off; 0.0.0.0:7713 if no address is given]
    #[arg(long, value_name = "IP:PORT", num_args = 0..=1, default_missing_value = "on")]
    pub(crate) web: Option<String>,
    /// Public URL of the web page, such as the HTTPS address of a reverse proxy [env:
    /// BITCRAPS_WEB_URL=] [default: the --web address]
    #[arg(long, value_name = "URL")]
    pub(crate) web_url: Option<String>,
    /// Reverse proxies whose X-Forwarded-For is believed: IP addresses or ranges such as
    /// 10.0.0.0/8, comma-separated [env: BITCRAPS_TRUSTED_PROXIES=] [default: this machine, with
    /// --web-url]
    #[arg(long, value_name = "RANGE", value_delimiter = ',')]
    pub(crate) trusted_proxies: Option<Vec<String>>,
    /// With --via, the URL of the page that links open, such as a copy from `export-page` [env:
    /// BITCRAPS_LINK_PAGE=] [default: --web-url, or else the first gateway]
    #[arg(long, value_name = "URL")]
    pub(crate) link_page: Option<String>,
    /// Send and show chat messages [env: BITCRAPS_CHAT=] [default: on]
    #[arg(long, value_name = "on|off")]
    pub(crate) chat: Option<String>,
    /// Security level: requirements checked at startup, such as a sealed identity [env:
    /// BITCRAPS_SECURITY=] [default: development]
    #[arg(long, value_name = "development|staging|production|high")]
    pub(crate) security: Option<String>,
    /// As a validator, vote to remove a validator whose invalid share of the dice key has frozen a
    /// roll, without waiting for you. Remembered for later starts [default: on]
    #[arg(long, value_name = "on|off", value_parser = ["on", "off"], hide_possible_values = true)]
    pub(crate) remove_dealers: Option<String>,
    /// Maximum open tables that this node may own [env: BITCRAPS_MAX_GAMES=] [default: off]
    #[arg(long, value_name = "N")]
    pub(crate) max_games: Option<String>,
    /// Maximum lifetime of an inbound connection, such as 3600 or 12h; the peer can reconnect [env:
    /// BITCRAPS_SESSION_TIMEOUT=] [default: off]
    #[arg(long, value_name = "TIME")]
    pub(crate) session_timeout: Option<String>,
    /// Bandwidth limit for all TCP and iroh links together, in megabits per second in each direction
    /// [env: BITCRAPS_MAX_BANDWIDTH_MBPS=] [default: off]
    #[arg(long, value_name = "MBPS")]
    pub(crate) max_bandwidth_mbps: Option<String>,
}

impl NodeFlags {
    /// Converts the flags to a configuration layer.
    pub(super) fn layer(&self) -> Layer {
        let flags = self.clone();
        Layer {
            profile: flags.profile,
            listen: flags.listen,
            peers: flags.peers,
            via: flags.via,
            via_roots: flags.via_roots,
            advertise: flags.advertise,
            api: flags.api,
            monitor: flags.monitor,
            web: flags.web,
            web_url: flags.web_url,
            trusted_proxies: flags.trusted_proxies,
            link_page: flags.link_page,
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
    /// The genesis file written by `network new`; needed only on the first start
    #[arg(long, value_name = "FILE")]
    pub(crate) genesis: Option<PathBuf>,
    /// The key file written by `network new --private`; needed only on the first start
    #[arg(long, value_name = "FILE")]
    pub(crate) network_key: Option<PathBuf>,
    /// Vote even though this validator's journal was lost, without asking its peers how far it had
    /// voted. It may contradict an earlier vote and be penalized. Use only if the peers cannot
    /// answer (three validators or fewer, or too many lost journals)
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

/// Checks a name before the node starts.
fn player_name(name: &str) -> Result<String, Failure> {
    OperationRequest::SetName { name: name.to_owned() }.operation().map(|_| name.to_owned())
}

#[derive(Debug, Args)]
pub(crate) struct JoinAs {
    /// The name that the host and the other players see; it is set once the account exists
    #[arg(long, value_parser = player_name)]
    pub(crate) name: Option<String>,
    /// Apply to become a validator; the current validators confirm with `network confirm`
    #[arg(long)]
    pub(crate) validate: bool,
    #[command(flatten)]
    pub(crate) join: Join,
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
    /// Remove the passphrase; the key is then protected only by file permissions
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
    /// Read the new passphrase from the first line of this file, which only its owner may read
    /// [default: prompt]
    #[arg(long, value_name = "FILE")]
    pub(crate) new_passphrase_file: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, Subcommand)]
pub(crate) enum Settings {
    /// Show every setting and where its value comes from
    Show,
    /// Validate the configuration and list all problems; exit code 2 if there are any
    Check,
    /// Print a commented configuration file with every setting
    Template,
}

#[derive(Clone, Copy, Debug, Subcommand)]
pub(crate) enum Audit {
    /// Check that this node signed every entry and that none is missing
    Verify,
    /// Count the events of each kind
    Report,
    /// Print all events as JSON lines
    Export,
}

#[derive(Clone, Debug, Args)]
pub(crate) struct BackupTarget {
    /// Backup location: a directory, or s3://BUCKET/PREFIX [default: the `backup` setting]
    #[arg(long, value_name = "TARGET")]
    pub(crate) target: Option<String>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Backup {
    /// Create an incremental backup; the node may be running
    Create {
        #[command(flatten)]
        target: BackupTarget,
        /// Create a full backup, even if earlier backups exist
        #[arg(long)]
        full: bool,
        /// Only show what would be backed up
        #[arg(long)]
        dry_run: bool,
    },
    /// List the backups, oldest first
    List {
        #[command(flatten)]
        target: BackupTarget,
    },
    /// Verify a backup and those it depends on by replaying them as a starting node would
    Verify {
        #[command(flatten)]
        target: BackupTarget,
        /// Name of the backup [default: the newest of this identity]
        name: Option<String>,
    },
    /// Verify a backup and restore it into the data directory
    #[command(after_help = RESTORE_HELP)]
    Restore {
        #[command(flatten)]
        target: BackupTarget,
        /// Name of the backup [default: the newest of this identity]
        name: Option<String>,
        /// Move an existing journal aside, even if it has blocks that the backup lacks
        #[arg(long)]
        replace: bool,
        /// Only run the checks; write nothing
        #[arg(long)]
        dry_run: bool,
    },
    /// Delete this node's old backups that a verified one replaces, and incomplete backups
    Prune {
        #[command(flatten)]
        target: BackupTarget,
        /// Keep backups younger than this many days
        #[arg(long, default_value_t = 30)]
        keep_days: u64,
        /// Keep incomplete backups started within this many hours, which may still be in progress
        #[arg(long, default_value_t = UNFINISHED_HOURS)]
        unfinished_hours: u64,
        /// Only show what would be deleted
        #[arg(long)]
        dry_run: bool,
    },
}

#[derive(Debug, Subcommand)]
pub(crate) enum Store {
    /// Check the whole journal of a stopped node, without modifying it
    Check,
    /// Repair the journal of a stopped node from its intact blocks and snapshots
    #[command(after_help = REPAIR_HELP)]
    Repair {
        /// Take the blocks from this earlier journal, such as journal.damaged-1
        #[arg(long, value_name = "DIR")]
        from: Option<PathBuf>,
        /// Only show what would be done
        #[arg(long)]
        dry_run: bool,
    },
    /// Set a stopped node's blocks aside, to follow a game that was restored from a backup
    Reset {
        /// Only show what would be done
        #[arg(long)]
        dry_run: bool,
    },
    /// Take a snapshot at the next final block, to speed up the next start
    #[command(after_help = SNAPSHOT_HELP)]
    Snapshot,
}
