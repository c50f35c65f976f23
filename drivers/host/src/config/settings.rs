//! The table of all settings. [`Settings`], [`RawSettings`], the keys of the configuration file,
//! the `BITCRAPS_*` variables, the flags, the defaults, the validation and the listing all follow
//! from it, so a new setting is one more row.
//!
//! A row is `name: Type = kind(arguments), flag;`, where the kind is a method of [`Checker`]. The
//! [`Flag`] is left out if the commands that run a node have none of their own. Rows are
//! validated and listed in order. A row can use an earlier one by its name, as an
//! `Option<Sourced<Type>>` that is `None` if that setting is invalid.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use bitcraps_api::gateway::Gateway;
use bitcraps_protocol::mesh::AddressRange;
use bitcraps_protocol::mesh::Pattern;

use super::check::Checker;
use super::flag::Flag;
use super::layer::{self, Setting};
use super::profile::Defaults;
use super::{
    DEFAULT_LISTEN, DEFAULT_LOG, DEFAULT_MONITOR, DEFAULT_WEB, History, LogFormat, OFF, Plugin,
    Profile, Security, Sourced, addresses, parse, paths,
};

/// Defines the items that have a field or an entry for each row.
macro_rules! settings {
    ($($(#[$doc:meta])+ $name:ident: $type:ty = $kind:ident($($argument:expr),*)
        $(, $flag:expr)?;)*) => {
        /// The validated settings of a node.
        #[derive(Clone, Debug, PartialEq, Eq)]
        #[non_exhaustive]
        pub struct Settings {
            /// The data directory, with the identity, genesis, journal and API socket.
            pub data_dir: Sourced<PathBuf>,
            $($(#[$doc])+ pub $name: Sourced<$type>,)*
        }

        /// Unvalidated settings from a single source.
        #[derive(Clone, Debug, Default, PartialEq, Eq)]
        #[non_exhaustive]
        pub struct RawSettings {
            $(
                #[doc = concat!("See [`Settings::", stringify!($name), "`].")]
                pub $name: Option<settings!(@unchecked $kind)>,
            )*
        }

        /// The settings that a key, a variable or a flag can set.
        pub(super) fn all() -> impl Iterator<Item = Setting> {
            [$(settings!(@setting $kind $name)),*].into_iter().flatten()
        }

        /// Returns the flags of the commands that run a node, each with the name of its setting.
        #[doc(hidden)]
        pub fn flags() -> Vec<(&'static str, Flag)> {
            vec![$($((stringify!($name), $flag),)?)*]
        }

        /// Checks every setting; `None` if one is invalid.
        pub(super) fn check(checker: &mut Checker, data_dir: Sourced<PathBuf>) -> Option<Settings> {
            $(
                let $name: Option<Sourced<$type>> =
                    checker.$kind(stringify!($name), |layer| &layer.$name, $($argument),*);
            )*
            Some(Settings { data_dir, $($name: $name?),* })
        }
    };
    (@unchecked text) => { String };
    (@unchecked optional) => { String };
    (@unchecked list) => { Vec<String> };
    (@unchecked plugins) => { Vec<Plugin> };
    // Plugins are `[[plugin]]` tables, which have a parser of their own.
    (@setting plugins $name:ident) => { None };
    (@setting $kind:ident $name:ident) => {
        Some(Setting {
            name: stringify!($name),
            is_list: stringify!($kind) == "list",
            put: |target, value| layer::$kind(&mut target.$name, value),
        })
    };
}

settings! {
    /// The kind of machine, which selects other defaults.
    profile: Profile = text("desktop", |text| {
        let reason = "is neither desktop, mobile, server nor testing";
        Defaults::named(text).map(Defaults::machine).ok_or(reason)
    }),
    Flag::new("desktop|mobile|server|testing").help(
        "A preset for other defaults; see `config show`. `mobile` enables Bluetooth, saves power, \
         and disables TCP unless --listen or --peers is given [env: BITCRAPS_PROFILE=, or \
         BITCRAPS_MOBILE_MODE=true] [default: desktop]"
    );

    /// Whether to run a light node, which follows headers and proofs only.
    light: bool = text(OFF, parse::switch),
    Flag::switch().help(
        "Run a light node: it stores no blocks, never votes, and gets proofs of accounts and \
         tables from other nodes [env: BITCRAPS_LIGHT=on]"
    );

    /// Whether the node stays alone, so that a copy cannot disturb its original. A start then
    /// ignores the settings of all transports, the stored peers and gateways, and `backup`.
    isolated: bool = text(OFF, parse::switch),
    Flag::switch().help(
        "Keep this node alone, such as a restored copy in a test: no links to peers, gateways or \
         pages, no discovery, and no backups to --backup. Overrides those settings, and is not \
         remembered [env: BITCRAPS_ISOLATED=on]"
    );

    /// The TCP listen address for peers, if any.
    listen: Option<SocketAddr> = text(default_listen(is_on(&light)), parse::address_or_off),
    Flag::new("IP:PORT").help(
        "Address to listen on for peers, or off. [::]:7711 serves IPv4 and IPv6, and is the \
         default on a network with only IPv6 [env: BITCRAPS_LISTEN=] [default: 0.0.0.0:7711, or \
         after `join` a free port that later starts reuse, or off if mobile]"
    );

    /// The time for which the `bitcraps` programs wait until the machine has the addresses to
    /// listen on. An embedded node does not wait.
    listen_wait: Option<Duration> = text(OFF, |text| parse::duration_or_off(text, 0)),
    Flag::new("TIME").help(
        "Wait this long, such as 60s, for this computer to get the addresses of --listen, --web \
         and --monitor. Then exit with 1 instead of 2, so that a supervisor retries [env: \
         BITCRAPS_LISTEN_WAIT=] [default: off]"
    );

    /// Bootstrap peers, each `HOST:PORT` or `KEY@GATEWAY`. The node discovers further peers from
    /// these.
    peers: Vec<String> = list(parse::peers),
    Flag::new("HOST:PORT").visible_alias("peer").help(
        "Initial peers to connect to, comma-separated; with --via also KEY@GATEWAY, as their \
         `status` shows it [env: BITCRAPS_PEERS=]"
    );

    /// The gateways through which to play across the internet, or `None` for `off`. See
    /// [`Via`](crate::net::via::Via) for those that a node adds from its data directory.
    via: Option<Vec<Gateway>> = list(parse::gateways),
    Flag::new("GATEWAY|public|off").help(
        "Play across the internet through these gateways, comma-separated, each such as \
         example.org or 'example.org?token=TOKEN'. `public` selects the public relays of iroh's \
         makers, which are for hobby use, rate-limited, and may refuse old versions. `off` selects \
         none. Remembered for later starts [env: BITCRAPS_VIA=] [default: those of the ticket]"
    );

    /// A PEM file with further root certificates to trust for gateways.
    via_roots: Option<PathBuf> = optional(str::parse),
    Flag::new("FILE").help(
        "Also trust the root certificates in this PEM file for gateways. Remembered for later \
         starts, until `off` [env: BITCRAPS_VIA_ROOTS=]"
    );

    /// The public addresses of this node, each `HOST:PORT`, also included in invitations. Defaults
    /// to the `listen` address.
    advertise: Vec<String> = list(parse::endpoints),
    Flag::new("HOST:PORT").help(
        "Public addresses of this node, comma-separated; included in tickets [env: \
         BITCRAPS_ADVERTISE=] [default: the listen address]"
    );

    /// The loopback address on which the API is served in addition to its Unix socket, if any.
    api: Option<SocketAddr> = optional(parse::loopback),
    Flag::new("IP:PORT").help(
        "Also serve the API on this loopback address; clients must send the token in api.token \
         [env: BITCRAPS_API=]"
    );

    /// The address of the unauthenticated health and metrics endpoints, if any.
    monitor: Option<SocketAddr> = text(OFF, |text| parse::listener(text, DEFAULT_MONITOR)),
    Flag::new("IP:PORT").optional_value().help(
        "Serve health checks and metrics on this address, without authentication [env: \
         BITCRAPS_MONITOR=] [default: off; 127.0.0.1:7714 if no address is given]"
    );

    /// The `monitor` addresses of all founders of a new network, including this node, each
    /// `HOST:PORT`. Empty unless the node is founding a network.
    found: Vec<String> = list(|items| {
        let endpoints = parse::endpoints(items)?;
        if !endpoints.is_empty() && monitor.as_ref().is_some_and(|it| it.value.is_none()) {
            return Err(vec!["needs monitor, which serves this node's validator card".into()]);
        }
        Ok(endpoints)
    }),
    Flag::new("HOST:PORT").help(
        "Bootstrap a network with these nodes if there is none yet: the --monitor address of each, \
         including this one, comma-separated. Any node that answers there becomes a validator \
         [env: BITCRAPS_FOUND=]"
    );

    /// The listen address of the web page, if any.
    web: Option<SocketAddr> = text(OFF, |text| {
        if text != OFF && is_on(&light) {
            return Err("is not supported: the web page needs a full node");
        }
        parse::listener(text, DEFAULT_WEB)
    }),
    Flag::new("IP:PORT").optional_value().help(
        "Serve the web page, and accept its WebSocket connections, on this address [env: \
         BITCRAPS_WEB=] [default: off; 0.0.0.0:7713 if no address is given]"
    );

    /// The page's public URL, such as `https://craps.example/`, if it differs from `web`.
    web_url: Option<String> = optional(|text| {
        parse::page_url(text).ok_or("is not a URL such as https://craps.example/")
    }),
    Flag::new("URL").help(
        "Public URL of the web page, such as the HTTPS address of a reverse proxy [env: \
         BITCRAPS_WEB_URL=] [default: the --web address]"
    );

    /// The reverse proxies whose `X-Forwarded-For` is believed. If empty, those on this machine
    /// are, provided that `web_url` is set.
    trusted_proxies: Vec<AddressRange> = list(parse::each),
    Flag::new("RANGE").help(
        "Reverse proxies whose X-Forwarded-For is believed: IP addresses or ranges such as \
         10.0.0.0/8, comma-separated [env: BITCRAPS_TRUSTED_PROXIES=] [default: this machine, with \
         --web-url]"
    );

    /// The URL of the page that invitation links open if the node has gateways, such as a static
    /// export. The default is `web_url`, or else the first gateway.
    link_page: Option<String> = optional(|text| {
        parse::page_url(text).ok_or("is not a URL such as https://craps.example/")
    }),
    Flag::new("URL").help(
        "With --via, the URL of the page that links open, such as a copy from `export-page` [env: \
         BITCRAPS_LINK_PAGE=] [default: --web-url, or else the first gateway]"
    );

    /// Whether chat is enabled for this node's player.
    chat: bool = text("on", parse::switch),
    Flag::new("on|off").help(
        "Send and show chat messages [env: BITCRAPS_CHAT=] [default: on]"
    );

    /// Whether the players at a table of `bitcraps host` can pause it for a break.
    breaks: bool = text("on", parse::switch),
    Flag::new("on|off").help(
        "With `host`, let any seated player pause the table for up to 15 minutes [env: \
         BITCRAPS_BREAKS=] [default: on]"
    );

    /// The plugins to run. Can be set only in the configuration file.
    plugins: Vec<Plugin> = plugins(is_on(&light));

    /// Whether to announce this node and discover peers on the local network.
    lan: bool = text("on", parse::switch),
    Flag::new("on|off").help(
        "Announce this node and discover others on the local network. A node that listens only on \
         loopback is never announced [env: BITCRAPS_LAN=] [default: on, or off if mobile]"
    );

    /// Whether to connect to peers over Bluetooth.
    bluetooth: bool = text(OFF, parse::switch),
    Flag::new("on|off").help(
        "Also connect over Bluetooth LE; requires a build with Bluetooth support [env: \
         BITCRAPS_BLUETOOTH=] [default: off, or on if mobile]"
    );

    /// The system names of the Bluetooth adapters to use; all adapters if empty.
    adapters: Vec<String> = list(parse::adapters),
    Flag::new("NAME").help(
        "Bluetooth adapters to use, comma-separated [env: BITCRAPS_ADAPTERS=] [default: all]"
    );

    /// The maximum Bluetooth frame size in bytes. Lower it for adapters that drop long frames.
    frame: u16 = text("510", |text| {
        parse::number(text, 18..=510).ok_or("is not a number from 18 to 510")
    }),
    Flag::new("BYTES").help(
        "Maximum size of a Bluetooth frame, 18 to 510 bytes; lower it if an adapter loses long \
         frames [env: BITCRAPS_FRAME=] [default: 510]"
    );

    /// The maximum number of peers, not counting pages and other light nodes.
    links: usize = text("64", |text| {
        parse::number(text, 1..=512).ok_or("is not a number from 1 to 512")
    }),
    Flag::new("N").help(
        "Maximum number of connected peers [env: BITCRAPS_LINKS=] [default: 64]"
    );

    /// Whether the node learns, shares and reuses addresses. If not, it dials only its `peers`.
    exchange: bool = text("on", parse::switch),
    Flag::new("on|off").help(
        "Exchange the addresses of known nodes with peers; if off, dial only --peers [env: \
         BITCRAPS_EXCHANGE=] [default: on]"
    );

    /// Key and address patterns of peers that are always admitted and never banned, even if they
    /// match `deny`.
    allow: Vec<Pattern> = list(addresses::allowed),
    Flag::new("peer:HEX|address:HOST").help(
        "Peers and addresses to always accept and never ban, even if --deny matches them; \
         comma-separated, * is a wildcard, and HOST can be a range such as 10.0.0.0/8 \
         [env: BITCRAPS_ALLOW=]"
    );

    /// Key and address patterns of peers to reject.
    deny: Vec<Pattern> = list(addresses::denied),
    Flag::new("peer:HEX|address:HOST").help(
        "Peers and addresses to reject; same syntax as --allow, or the start of a key as the log \
         prints it [env: BITCRAPS_DENY=]"
    );

    /// The block retention policy.
    history: History = text("archive", |text| match text {
        "archive" => Ok(History::Archive),
        "full" => Ok(History::Full),
        "light" => Ok(History::Light),
        _ => Err("is neither archive, full nor light"),
    }),
    Flag::new("archive|full|light").help(
        "Block retention: all (archive), or at least the latest 131,072 (full) or 4,096 (light). \
         Receipts, statistics and exports cover only retained blocks [env: BITCRAPS_HISTORY=] \
         [default: archive]"
    );

    /// The destination of backups: a directory or `s3://BUCKET/PREFIX`. Without it, a node uses the
    /// [remembered one](Settings::backup_target).
    backup: Option<String> = optional(|text| {
        if is_on(&light) && !paths::is_off(text) {
            return Err("is not supported: a light node has nothing to back up");
        }
        Ok(text.to_owned())
    }),
    Flag::new("TARGET").help(
        "Back up to this directory or s3://BUCKET/PREFIX. Each backup can be restored for 30 days. \
         Remembered for later starts and the `backup` commands, until `off` \
         [env: BITCRAPS_BACKUP=]"
    );

    /// The interval between backups to `backup`; at most an hour, on which alerts rely. A hosted
    /// game has [another default](Settings::backup_interval).
    backup_every: Duration = text("1h", |text| {
        let every = parse::duration(text, 59)?;
        if every > Duration::from_hours(1) {
            return Err("is not a duration of up to an hour, such as 5m".to_owned());
        }
        Ok(every)
    }),
    Flag::new("TIME").help(
        "Time between backups to --backup, up to 1h [env: BITCRAPS_BACKUP_EVERY=] [default: 5m for \
         a hosted game, otherwise 1h]"
    );

    /// The log filter, in `tracing_subscriber::EnvFilter` syntax.
    log: String = text(DEFAULT_LOG, parse::log_filter);

    /// The log output format.
    log_format: LogFormat = text("text", |text| match text {
        "text" => Ok(LogFormat::Text),
        "json" => Ok(LogFormat::Json),
        "logfmt" => Ok(LogFormat::Logfmt),
        _ => Err("is neither text, json nor logfmt"),
    });

    /// Whether a validator votes by itself to remove a dealer that has frozen a roll. While its
    /// source is the default, a [remembered](Self::remember_flags) `off` applies.
    remove_dealers: bool = text("on", parse::switch),
    Flag::new("on|off").help(
        "As a validator, vote to remove a validator whose invalid share of the dice key has frozen \
         a roll, without waiting for you. The flag is remembered for later starts [env: \
         BITCRAPS_REMOVE_DEALERS=] [default: on]"
    );

    /// The maximum number of open tables that this node's player may own; `None` for the chain's
    /// limit.
    max_games: Option<usize> = text(OFF, |text| parse::limit(text, 1..=usize::MAX)),
    Flag::new("N").help(
        "Maximum open tables that this node may own [env: BITCRAPS_MAX_GAMES=] [default: off]"
    );

    /// The maximum lifetime of an inbound connection. The peer may reconnect.
    session_timeout: Option<Duration> = text(OFF, |text| parse::duration_or_off(text, 120)),
    Flag::new("TIME").help(
        "Maximum lifetime of an inbound connection, such as 3600 or 12h; the peer can reconnect \
         [env: BITCRAPS_SESSION_TIMEOUT=] [default: off]"
    );

    /// The total bandwidth limit of TCP and iroh links in each direction, in megabits per second.
    max_bandwidth_mbps: Option<u32> = text(OFF, |text| parse::limit(text, 1..=100_000)),
    Flag::new("MBPS").help(
        "Bandwidth limit for all TCP and iroh links together, in megabits per second in each \
         direction [env: BITCRAPS_MAX_BANDWIDTH_MBPS=] [default: off]"
    );

    /// The security requirements checked at startup.
    security: Security = text(Security::default().name(), |text| {
        Security::named(text).ok_or("is neither development, staging, production nor high")
    }),
    Flag::new("development|staging|production|high").help(
        "Security level: requirements checked at startup, such as a sealed identity [env: \
         BITCRAPS_SECURITY=] [default: development]"
    );
}

fn is_on(switch: &Option<Sourced<bool>>) -> bool {
    switch.as_ref().is_some_and(|it| it.value)
}

/// A light node does not listen by default, because it has nothing to serve.
const fn default_listen(is_light: bool) -> &'static str {
    if is_light { OFF } else { DEFAULT_LISTEN }
}
