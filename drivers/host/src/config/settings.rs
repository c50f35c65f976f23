//! The table of all settings. [`Config`], [`Layer`], the keys of the configuration file, the
//! `BITCRAPS_*` variables, the defaults, the validation and the listing all follow from it.
//!
//! A row is `name: Type = kind(arguments);`, where the kind is a method of [`Checker`]. Rows are
//! validated and listed in order. A row can use an earlier one by its name, as an
//! `Option<Sourced<Type>>` that is `None` if that setting is invalid.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use bitcraps_protocol::mesh::Pattern;

use super::check::Checker;
use super::layer::{self, Setting};
use super::profile::Defaults;
use super::{
    DEFAULT_LISTEN, DEFAULT_LOG, DEFAULT_MONITOR, DEFAULT_WEB, History, LogFormat, OFF, Plugin,
    Profile, Security, Sourced, parse,
};

/// Defines the items that have a field or an entry for each row.
macro_rules! settings {
    ($($(#[$doc:meta])+ $name:ident: $type:ty = $kind:ident($($argument:expr),*);)*) => {
        /// All settings of a node, checked.
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub struct Config {
            /// The data directory, with the identity, genesis, journal and API socket.
            pub data_dir: Sourced<PathBuf>,
            $($(#[$doc])+ pub $name: Sourced<$type>,)*
        }

        /// Settings from one source, not checked yet.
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
    /// The kind of machine, which decides other defaults.
    profile: Profile = text("desktop", |text| {
        let reason = "is neither desktop, mobile, server nor testing";
        Defaults::named(text).map(Defaults::machine).ok_or(reason)
    });
    /// Whether to run a light node, which follows headers and proofs only.
    light: bool = text(OFF, parse::switch);
    /// The address on which peers are accepted over TCP, if any.
    listen: Option<SocketAddr> = text(default_listen(is_on(&light)), parse::address_or_off);
    /// The first peers to connect to, each `HOST:PORT`; the node finds further ones by itself.
    peers: Vec<String> = list(parse::endpoints);
    /// The addresses at which others can reach this node, each `HOST:PORT`; they also go into
    /// invitations. If empty, the address of `listen` is used.
    advertise: Vec<String> = list(parse::endpoints);
    /// The loopback address on which the API is served in addition to its Unix socket, if any.
    api: Option<SocketAddr> = optional(parse::loopback);
    /// The address on which health and metrics are served to anybody, if any.
    monitor: Option<SocketAddr> = text(OFF, |text| parse::listener(text, DEFAULT_MONITOR));
    /// The addresses of `monitor` at all nodes with which this one founds a network, itself included,
    /// each `HOST:PORT`; empty if it founds none.
    found: Vec<String> = list(|items| {
        let endpoints = parse::endpoints(items)?;
        if !endpoints.is_empty() && monitor.as_ref().is_some_and(|it| it.value.is_none()) {
            return Err(vec!["needs monitor, where this node offers its card".into()]);
        }
        Ok(endpoints)
    });
    /// The address on which the page for browsers is served, if any.
    web: Option<SocketAddr> = text(OFF, |text| {
        if text != OFF && is_on(&light) {
            return Err("is not possible: a page needs a full node");
        }
        parse::listener(text, DEFAULT_WEB)
    });
    /// Where others find that page, if that is not its address: `https://craps.example/`.
    web_url: Option<String> = optional(|text| {
        parse::page_url(text).ok_or("is not like https://craps.example/")
    });
    /// Whether this node's player takes part in the chat.
    chat: bool = text("on", parse::switch);
    /// The programs that the node runs beside itself. Only the configuration file has them.
    plugins: Vec<Plugin> = plugins(is_on(&light));
    /// Whether the node announces itself on the local network and looks for others there.
    lan: bool = text("on", parse::switch);
    /// Whether the node connects to others over Bluetooth.
    bluetooth: bool = text(OFF, parse::switch);
    /// The Bluetooth adapters to use, by the system's names; all of them if empty.
    adapters: Vec<String> = list(Ok);
    /// The size of the longest Bluetooth frame in bytes; smaller for adapters that lose long
    /// frames.
    frame: u16 = text("510", |text| {
        parse::number(text, 18..=510).ok_or("is not a number from 18 to 510")
    });
    /// The most peers that the node connects to.
    links: usize = text("64", |text| {
        parse::number(text, 1..=512).ok_or("is not a number from 1 to 512")
    });
    /// Whether the node exchanges the addresses of other nodes with its peers.
    exchange: bool = text("on", parse::switch);
    /// Peers that are always admitted and never banned, even if `deny` matches them: patterns of
    /// keys and addresses.
    allow: Vec<Pattern> = list(parse::patterns);
    /// Peers that are not admitted.
    deny: Vec<Pattern> = list(parse::patterns);
    /// How many blocks the node keeps.
    history: History = text("archive", |text| match text {
        "archive" => Ok(History::Archive),
        "full" => Ok(History::Full),
        "light" => Ok(History::Light),
        _ => Err("is neither archive, full nor light"),
    });
    /// Where hourly backups are written, if anywhere: a directory, or `s3://BUCKET/PREFIX`.
    backup: Option<String> = optional(|text| {
        if is_on(&light) {
            return Err("is not possible: a light node has nothing to back up");
        }
        Ok(text.to_owned())
    });
    /// What is logged, in the syntax of `tracing_subscriber::EnvFilter`.
    log: String = text(DEFAULT_LOG, parse::log_filter);
    /// How each line of the log is written.
    log_format: LogFormat = text("text", |text| match text {
        "text" => Ok(LogFormat::Text),
        "json" => Ok(LogFormat::Json),
        "logfmt" => Ok(LogFormat::Logfmt),
        _ => Err("is neither text, json nor logfmt"),
    });
    /// The most open tables that this node's player may own; `None` for as many as the chain takes.
    max_games: Option<usize> = text(OFF, |text| parse::limit(text, 1..=usize::MAX));
    /// How long a connection that others opened may last. They can connect again.
    session_timeout: Option<Duration> = text(OFF, parse::duration_or_off);
    /// The most that all connections over TCP receive, and the most that they send, in megabits a
    /// second.
    max_bandwidth_mbps: Option<u32> = text(OFF, |text| parse::limit(text, 1..=100_000));
    /// What the node demands before it starts.
    security: Security = text(Security::default().name(), |text| {
        Security::named(text).ok_or("is neither development, staging, production nor high")
    });
}

fn is_on(switch: &Option<Sourced<bool>>) -> bool {
    switch.as_ref().is_some_and(|it| it.value)
}

/// Nobody gains anything from dialling a light node.
const fn default_listen(is_light: bool) -> &'static str {
    if is_light { OFF } else { DEFAULT_LISTEN }
}
