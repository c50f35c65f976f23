//! Turns the text of the layers into a checked [`Config`], and knows the defaults.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use bitcraps_api::endpoint::is_endpoint;
use bitcraps_protocol::mesh::Pattern;
use tracing_subscriber::EnvFilter;

use super::plugin::PLUGIN;
use super::profile::Defaults;
use super::{
    Config, DEFAULT_LISTEN, DEFAULT_LOG, DEFAULT_MONITOR, DEFAULT_WEB, History, Layer, LogFormat,
    OFF, Plugin, Security, Source, Sourced,
};

/// The most patterns in `allow` and in `deny`, because each is tried for every link.
const MOST_PATTERNS: usize = 256;

/// Checks the settings of `layers`, of which an earlier one takes precedence over a later one.
/// Fails with everything that is wrong.
pub(super) fn check(
    data_dir: Sourced<PathBuf>,
    layers: &[(Source, Layer)],
) -> Result<Config, Vec<String>> {
    choose(data_dir, layers).0
}

/// Does the same, and tells what was chosen for each setting and where that comes from, whether it
/// is right or not.
pub(super) fn choose(
    data_dir: Sourced<PathBuf>,
    layers: &[(Source, Layer)],
) -> (Result<Config, Vec<String>>, Vec<Chosen>) {
    let layers = layers.to_vec();
    let mut checker = Checker { layers, problems: Vec::new(), chosen: Vec::new() };
    let config = checker.config(data_dir);
    let config = config.filter(|_| checker.problems.is_empty()).ok_or(checker.problems);
    (config, checker.chosen)
}

/// The text that counts for a setting.
pub(super) struct Chosen {
    pub(super) name: &'static str,
    pub(super) value: String,
    pub(super) is_list: bool,
    pub(super) source: Source,
}

struct Checker {
    layers: Vec<(Source, Layer)>,
    problems: Vec<String>,
    chosen: Vec<Chosen>,
}

impl Checker {
    /// The settings; `None` if there are problems.
    fn config(&mut self, data_dir: Sourced<PathBuf>) -> Option<Config> {
        let profile = self.pick(|layer| &layer.profile, "desktop");
        let defaults = Defaults::named(&profile.value);
        let profile = self.parse("profile", profile, |_| {
            let reason = "is neither desktop, mobile, server nor testing";
            defaults.map(Defaults::machine).ok_or(reason)
        });
        self.layers.extend(defaults.map(|defaults| (Source::Default, defaults.layer())));
        let light = self.pick(|layer| &layer.light, OFF);
        let light = self.parse("light", light, on_or_off);
        let is_light = light.as_ref().is_some_and(|it| it.value);
        // Nobody gains anything from dialling a light node.
        let listen = if is_light { OFF } else { DEFAULT_LISTEN };
        let listen = self.pick(|layer| &layer.listen, listen);
        let listen = self.parse("listen", listen, |text| match text {
            OFF => Ok(None),
            text => text.parse().map(Some).map_err(|_| "is neither IP:PORT nor off"),
        });
        let peers = self.endpoints("peers", |layer| &layer.peers);
        let advertise = self.endpoints("advertise", |layer| &layer.advertise);
        let api = self.pick(|layer| &layer.api, "");
        let api = self.parse("api", api, |text| {
            if text.is_empty() {
                return Ok(None);
            }
            let address = text.parse::<SocketAddr>().map_err(|_| "is not IP:PORT")?;
            let is_loopback = address.ip().is_loopback();
            if is_loopback { Ok(Some(address)) } else { Err("is not a loopback address") }
        });
        let monitor = self.pick(|layer| &layer.monitor, OFF);
        let monitor = self.parse("monitor", monitor, |text| match text {
            OFF => Ok(None),
            "on" => Ok(Some(DEFAULT_MONITOR.parse().expect("it is an address"))),
            text => text.parse().map(Some).map_err(|_| "is neither IP:PORT, on nor off"),
        });
        let found = self.endpoints("found", |layer| &layer.found);
        if let (Some(found), Some(monitor)) = (&found, &monitor)
            && !found.value.is_empty()
            && monitor.value.is_none()
        {
            let reason = "needs monitor, where this node offers its card";
            self.problems.push(format!("found: {reason} ({})", found.source));
        }
        let web = self.pick(|layer| &layer.web, OFF);
        let web = self.parse("web", web, |text| match text {
            OFF => Ok(None),
            _ if is_light => Err("is not possible: a page needs a full node"),
            "on" => Ok(Some(DEFAULT_WEB.parse().expect("it is an address"))),
            text => text.parse().map(Some).map_err(|_| "is neither IP:PORT, on nor off"),
        });
        let web_url = self.pick(|layer| &layer.web_url, "");
        let web_url = self.parse("web_url", web_url, |text| match text {
            "" => Ok(None),
            text => page_url(text).map(Some).ok_or("is not like https://craps.example/"),
        });
        let chat = self.pick(|layer| &layer.chat, "on");
        let chat = self.parse("chat", chat, on_or_off);
        let plugins = self.plugins(is_light);
        let lan = self.pick(|layer| &layer.lan, "on");
        let lan = self.parse("lan", lan, on_or_off);
        let bluetooth = self.pick(|layer| &layer.bluetooth, OFF);
        let bluetooth = self.parse("bluetooth", bluetooth, on_or_off);
        let adapters = self.named_list("adapters", |layer| &layer.adapters);
        let frame = self.pick(|layer| &layer.frame, "510");
        let frame = self.parse("frame", frame, |text| {
            let bytes = text.parse().ok().filter(|bytes| (18..=510).contains(bytes));
            bytes.ok_or("is not a number from 18 to 510")
        });
        let links = self.pick(|layer| &layer.links, "64");
        let links = self.parse("links", links, |text| {
            let links = text.parse().ok().filter(|links| (1..=512).contains(links));
            links.ok_or("is not a number from 1 to 512")
        });
        let exchange = self.pick(|layer| &layer.exchange, "on");
        let exchange = self.parse("exchange", exchange, on_or_off);
        let allow = self.patterns("allow", |layer| &layer.allow);
        let deny = self.patterns("deny", |layer| &layer.deny);
        let history = self.pick(|layer| &layer.history, "archive");
        let history = self.parse("history", history, |text| match text {
            "archive" => Ok(History::Archive),
            "full" => Ok(History::Full),
            "light" => Ok(History::Light),
            _ => Err("is neither archive, full nor light"),
        });
        let backup = self.pick(|layer| &layer.backup, "");
        let backup = self.parse("backup", backup, |text| match text {
            "" => Ok(None),
            _ if is_light => Err("is not possible: a light node has nothing to back up"),
            text => Ok(Some(text.to_owned())),
        });
        let log = self.pick(|layer| &layer.log, DEFAULT_LOG);
        let log = self.parse("log", log, |text| {
            EnvFilter::try_new(text).map(|_| text.to_owned()).map_err(|_| "is not a log filter")
        });
        let log_format = self.pick(|layer| &layer.log_format, "text");
        let log_format = self.parse("log_format", log_format, |text| match text {
            "text" => Ok(LogFormat::Text),
            "json" => Ok(LogFormat::Json),
            "logfmt" => Ok(LogFormat::Logfmt),
            _ => Err("is neither text, json nor logfmt"),
        });
        let max_games = self.pick(|layer| &layer.max_games, OFF);
        let max_games = self.parse("max_games", max_games, |text| limit(text, usize::MAX));
        let session_timeout = self.pick(|layer| &layer.session_timeout, OFF);
        let session_timeout = self.parse("session_timeout", session_timeout, |text| match text {
            OFF => Ok(None),
            text => seconds(text).map(Some).ok_or("is neither a time such as 3600 or 12h, nor off"),
        });
        let bandwidth = self.pick(|layer| &layer.max_bandwidth_mbps, OFF);
        let bandwidth = self.parse("max_bandwidth_mbps", bandwidth, |text| limit(text, 100_000));
        let security = self.pick(|layer| &layer.security, Security::default().name());
        let security = self.parse("security", security, |text| {
            Security::named(text).ok_or("is neither development, staging, production nor high")
        });
        let config = Config {
            data_dir,
            profile: profile?,
            listen: listen?,
            peers: peers?,
            advertise: advertise?,
            api: api?,
            monitor: monitor?,
            found: found?,
            web: web?,
            web_url: web_url?,
            chat: chat?,
            plugins,
            lan: lan?,
            bluetooth: bluetooth?,
            adapters,
            frame: frame?,
            links: links?,
            exchange: exchange?,
            allow: allow?,
            deny: deny?,
            history: history?,
            light: light?,
            backup: backup?,
            log: log?,
            log_format: log_format?,
            security: security?,
            max_games: max_games?,
            session_timeout: session_timeout?,
            max_bandwidth_mbps: bandwidth?,
        };
        let Sourced { value: level, source } = &config.security;
        for what in level.lacks(&config) {
            self.problems.push(format!("security: {:?} demands {what} ({source})", level.name()));
        }
        Some(config)
    }

    fn plugins(&mut self, is_light: bool) -> Sourced<Vec<Plugin>> {
        let none = Sourced { value: Vec::new(), source: Source::Default };
        let plugins = self.first(|layer| &layer.plugins).unwrap_or(none);
        for plugin in &plugins.value {
            let (name, source) = (PLUGIN, plugins.source.clone());
            self.chosen.push(Chosen { name, value: plugin.to_string(), is_list: false, source });
            if is_light && plugin.rights.play.is_some() {
                let reason = "play: is not possible: a light node cannot count a budget";
                let problem = format!("{PLUGIN} {}: {reason} ({})", plugin.name, plugins.source);
                self.problems.push(problem);
            }
        }
        plugins
    }

    /// The value of the first layer that has one, or the default.
    fn pick(&self, get: fn(&Layer) -> &Option<String>, default: &str) -> Sourced<String> {
        self.first(get)
            .unwrap_or_else(|| Sourced { value: default.into(), source: Source::Default })
    }

    /// Like [`pick`](Self::pick), for a list; empty by default.
    fn list(&self, get: fn(&Layer) -> &Option<Vec<String>>) -> Sourced<Vec<String>> {
        self.first(get).unwrap_or(Sourced { value: Vec::new(), source: Source::Default })
    }

    /// A list that needs no check.
    fn named_list(
        &mut self,
        name: &'static str,
        get: fn(&Layer) -> &Option<Vec<String>>,
    ) -> Sourced<Vec<String>> {
        let list = self.list(get);
        let (value, source) = (list.value.join(","), list.source.clone());
        self.chosen.push(Chosen { name, value, is_list: true, source });
        list
    }

    fn first<T: Clone>(&self, get: fn(&Layer) -> &Option<T>) -> Option<Sourced<T>> {
        self.layers.iter().find_map(|(source, layer)| {
            Some(Sourced { value: get(layer).clone()?, source: source.clone() })
        })
    }

    fn parse<T>(
        &mut self,
        name: &'static str,
        text: Sourced<String>,
        parse: impl FnOnce(&str) -> Result<T, &'static str>,
    ) -> Option<Sourced<T>> {
        let (value, source) = (text.value.clone(), text.source.clone());
        self.chosen.push(Chosen { name, value, is_list: false, source });
        match parse(&text.value) {
            Ok(value) => Some(Sourced { value, source: text.source }),
            Err(reason) => {
                let Sourced { value, source } = text;
                self.problems.push(format!("{name}: {value:?} {reason} ({source})"));
                None
            }
        }
    }

    fn endpoints(
        &mut self,
        name: &'static str,
        get: fn(&Layer) -> &Option<Vec<String>>,
    ) -> Option<Sourced<Vec<String>>> {
        let list = self.named_list(name, get);
        let bad = list.value.iter().filter(|endpoint| !is_endpoint(endpoint)).collect::<Vec<_>>();
        for bad in &bad {
            self.problems.push(format!("{name}: {bad:?} is not HOST:PORT ({})", list.source));
        }
        bad.is_empty().then_some(list)
    }

    fn patterns(
        &mut self,
        name: &'static str,
        get: fn(&Layer) -> &Option<Vec<String>>,
    ) -> Option<Sourced<Vec<Pattern>>> {
        let Sourced { value, source } = self.named_list(name, get);
        let before = self.problems.len();
        if value.len() > MOST_PATTERNS {
            self.problems.push(format!("{name}: more than {MOST_PATTERNS} patterns ({source})"));
        }
        let mut patterns = Vec::new();
        for text in value {
            match text.parse() {
                Ok(pattern) => patterns.push(pattern),
                Err(error) => self.problems.push(format!("{name}: {text:?} {error} ({source})")),
            }
        }
        (self.problems.len() == before).then_some(Sourced { value: patterns, source })
    }
}

/// A number from 1 to `most`, or none.
fn limit<T: FromStr + PartialOrd + From<u8>>(
    text: &str,
    most: T,
) -> Result<Option<T>, &'static str> {
    if text == OFF {
        return Ok(None);
    }
    let number = text.parse().ok().filter(|number| (T::from(1)..=most).contains(number));
    number.map(Some).ok_or("is neither a number above 0 that makes sense here, nor off")
}

/// A time in seconds, or with a unit: `90`, `30m`, `12h`, `7d`.
fn seconds(text: &str) -> Option<Duration> {
    let units = [("s", 1), ("m", 60), ("h", 60 * 60), ("d", 24 * 60 * 60)];
    let unit = units.iter().find_map(|(unit, long)| Some((text.strip_suffix(unit)?, *long)));
    let (number, long) = unit.unwrap_or((text, 1));
    let seconds = number.trim().parse::<u64>().ok()?.checked_mul(long)?;
    (seconds > 0).then(|| Duration::from_secs(seconds))
}

fn on_or_off(text: &str) -> Result<bool, &'static str> {
    match text {
        "on" | "true" => Ok(true),
        OFF | "false" => Ok(false),
        _ => Err("is neither on nor off"),
    }
}

/// The address of a page, to which a ticket can be added. `None` if it is not one.
fn page_url(text: &str) -> Option<String> {
    let (scheme, rest) = text.split_once("://")?;
    let (host, path) = rest.split_once('/').unwrap_or((rest, ""));
    let has_port = host.rsplit_once(':').is_some_and(|(_, port)| !port.contains(']'));
    let is_host = if has_port { is_endpoint(host) } else { is_endpoint(&format!("{host}:1")) };
    let is_plain = |symbol: char| symbol.is_ascii_alphanumeric() || "-._~/".contains(symbol);
    let is_sound = matches!(scheme, "http" | "https") && is_host && path.chars().all(is_plain);
    let end = if path.is_empty() || path.ends_with('/') { "" } else { "/" };
    is_sound.then(|| format!("{scheme}://{host}/{path}{end}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_address_of_a_page_ends_where_a_ticket_can_follow() {
        let url = |text| page_url(text);
        assert_eq!(url("https://craps.example").as_deref(), Some("https://craps.example/"));
        assert_eq!(url("http://[::1]:80/a").as_deref(), Some("http://[::1]:80/a/"));
        for bad in ["craps.example", "ftp://a/", "https://", "https://a/#b", "https://a b/"] {
            assert_eq!(url(bad), None, "{bad}");
        }
    }
}
