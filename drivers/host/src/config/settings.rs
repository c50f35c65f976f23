//! The table of all settings. [`Config`], [`Layer`], the keys of the configuration file, the
//! `BITCRAPS_*` variables, the defaults, the validation and the listing all follow from it.
//!
//! A row is `name: Type = kind(arguments);`, where the kind is a method of [`Checker`]. Rows are
//! validated and listed in order. A row can use an earlier one by its name, as an
//! `Option<Sourced<Type>>` that is `None` if that setting is invalid.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use bitcraps_api::gateway::Gateway;
use bitcraps_protocol::mesh::Pattern;

use super::check::Checker;
use super::layer::{self, Setting};
use super::profile::Defaults;
use super::{
    AddressRange, DEFAULT_LISTEN, DEFAULT_LOG, DEFAULT_MONITOR, DEFAULT_WEB, History, LogFormat,
    OFF, Plugin, Profile, Security, Sourced, parse,
};

/// Defines the items that have a field or an entry for each row.
macro_rules! settings {
    ($($(#[$doc:meta])+ $name:ident: $type:ty = $kind:ident($($argument:expr),*);)*) => {
        /// The validated settings of a node.
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub struct Config {
            /// The data directory, with the identity, genesis, journal and API socket.
            pub data_dir: Sourced<PathBuf>,
            $($(#[$doc])+ pub $name: Sourced<$type>,)*
        }

        /// Unvalidated settings from a single source.
        #[derive(Clone, Debug, Default, PartialEq, Eq)]
        pub struct Layer {
            $(
                #[doc = concat!("See [`Config::", stringify!($name), "`].")]
                pub $name: Option<settings!(@unchecked $kind)>,
            )*
        }

        /// The settings that a key, a variable or a flag can set.
        pub(super) fn all() -> impl Iterator<Item = Setting> {
            [$(settings!(@setting $kind $name)),*].into_iter().flatten()
        }

        /// Checks every setting; `None` if one is invalid.
        pub(super) fn check(checker: &mut Checker, data_dir: Sourced<PathBuf>) -> Option<Config> {
            $(
                let $name: Option<Sourced<$type>> =
                    checker.$kind(stringify!($name), |layer| &layer.$name, $($argument),*);
            )*
            Some(Config { data_dir, $($name: $name?),* })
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
            put: |target, value| layer::$kind(&mut target.$name, value),
        })
    };
}

settings! {
    /// The kind of machine, which selects other defaults.
    profile: Profile = text("desktop", |text| {
        let reason = "is neither desktop, mobile, server nor testing";
        Defaults::named(text).map(Defaults::machine).ok_or(reason)
    });
    /// Whether to run a light node, which follows headers and proofs only.
    light: bool = text(OFF, parse::switch);
    /// The TCP listen address for peers, if any.
    listen: Option<SocketAddr> = text(default_listen(is_on(&light)), parse::address_or_off);
    /// Bootstrap peers, each `HOST:PORT` or `KEY@GATEWAY`. The node discovers further peers from
    /// these.
    peers: Vec<String> = list(parse::peers);
    /// The gateways through which to play across the internet, or `None` for `off`. See
    /// [`Via`](crate::net::via::Via) for those that a node adds from its data directory.
    via: Option<Vec<Gateway>> = list(parse::gateways);
    /// A PEM file with further root certificates to trust for gateways.
    via_roots: Option<PathBuf> = optional(|text| Ok(text.into()));
    /// The public addresses of this node, each `HOST:PORT`, also included in invitations. Defaults
    /// to the `listen` address.
    advertise: Vec<String> = list(parse::endpoints);
    /// The loopback address on which the API is served in addition to its Unix socket, if any.
    api: Option<SocketAddr> = optional(parse::loopback);
    /// The address of the unauthenticated health and metrics endpoints, if any.
    monitor: Option<SocketAddr> = text(OFF, |text| parse::listener(text, DEFAULT_MONITOR));
    /// The `monitor` addresses of all founders of a new network, including this node, each
    /// `HOST:PORT`. Empty unless the node is founding a network.
    found: Vec<String> = list(|items| {
        let endpoints = parse::endpoints(items)?;
        if !endpoints.is_empty() && monitor.as_ref().is_some_and(|it| it.value.is_none()) {
            return Err(vec!["needs monitor, which serves this node's validator card".into()]);
        }
        Ok(endpoints)
    });
    /// The listen address of the web page, if any.
    web: Option<SocketAddr> = text(OFF, |text| {
        if text != OFF && is_on(&light) {
            return Err("is not supported: the web page needs a full node");
        }
        parse::listener(text, DEFAULT_WEB)
    });
    /// The page's public URL, such as `https://craps.example/`, if it differs from `web`.
    web_url: Option<String> = optional(|text| {
        parse::page_url(text).ok_or("is not a URL such as https://craps.example/")
    });
    /// The reverse proxies whose `X-Forwarded-For` is believed. If empty, those on this machine
    /// are, provided that `web_url` is set.
    trusted_proxies: Vec<AddressRange> = list(parse::each);
    /// The URL of the page that invitation links open if the node has gateways, such as a static
    /// export. The default is `web_url`, or else the first gateway.
    link_page: Option<String> = optional(|text| {
        parse::page_url(text).ok_or("is not a URL such as https://craps.example/")
    });
    /// Whether chat is enabled for this node's player.
    chat: bool = text("on", parse::switch);
    /// The plugins to run. Can be set only in the configuration file.
    plugins: Vec<Plugin> = plugins(is_on(&light));
    /// Whether to announce this node and discover peers on the local network.
    lan: bool = text("on", parse::switch);
    /// Whether to connect to peers over Bluetooth.
    bluetooth: bool = text(OFF, parse::switch);
    /// The system names of the Bluetooth adapters to use; all adapters if empty.
    adapters: Vec<String> = list(Ok);
    /// The maximum Bluetooth frame size in bytes. Lower it for adapters that drop long frames.
    frame: u16 = text("510", |text| {
        parse::number(text, 18..=510).ok_or("is not a number from 18 to 510")
    });
    /// The maximum number of peers, not counting pages and other light nodes.
    links: usize = text("64", |text| {
        parse::number(text, 1..=512).ok_or("is not a number from 1 to 512")
    });
    /// Whether peer address exchange is enabled.
    exchange: bool = text("on", parse::switch);
    /// Key and address patterns of peers that are always admitted and never banned, even if they
    /// match `deny`.
    allow: Vec<Pattern> = list(parse::patterns);
    /// Key and address patterns of peers to reject.
    deny: Vec<Pattern> = list(parse::patterns);
    /// The block retention policy.
    history: History = text("archive", |text| match text {
        "archive" => Ok(History::Archive),
        "full" => Ok(History::Full),
        "light" => Ok(History::Light),
        _ => Err("is neither archive, full nor light"),
    });
    /// The destination of hourly backups, if any: a directory or `s3://BUCKET/PREFIX`.
    backup: Option<String> = optional(|text| {
        if is_on(&light) {
            return Err("is not supported: a light node has nothing to back up");
        }
        Ok(text.to_owned())
    });
    /// The log filter, in `tracing_subscriber::EnvFilter` syntax.
    log: String = text(DEFAULT_LOG, parse::log_filter);
    /// The log output format.
    log_format: LogFormat = text("text", |text| match text {
        "text" => Ok(LogFormat::Text),
        "json" => Ok(LogFormat::Json),
        "logfmt" => Ok(LogFormat::Logfmt),
        _ => Err("is neither text, json nor logfmt"),
    });
    /// The maximum number of open tables that this node's player may own; `None` for the chain's
    /// limit.
    max_games: Option<usize> = text(OFF, |text| parse::limit(text, 1..=usize::MAX));
    /// The maximum lifetime of an inbound connection. The peer may reconnect.
    session_timeout: Option<Duration> = text(OFF, parse::duration_or_off);
    /// The total bandwidth limit of TCP and iroh links in each direction, in megabits per second.
    max_bandwidth_mbps: Option<u32> = text(OFF, |text| parse::limit(text, 1..=100_000));
    /// The security requirements checked at startup.
    security: Security = text(Security::default().name(), |text| {
        Security::named(text).ok_or("is neither development, staging, production nor high")
    });
}

fn is_on(switch: &Option<Sourced<bool>>) -> bool {
    switch.as_ref().is_some_and(|it| it.value)
}

/// A light node does not listen by default, because it has nothing to serve.
const fn default_listen(is_light: bool) -> &'static str {
    if is_light { OFF } else { DEFAULT_LISTEN }
}
