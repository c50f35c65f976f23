//! The fuzz target `settings`: the configuration file and the environment.

use std::fmt::Display;

use bitcraps_api::endpoint::{is_endpoint, is_peer_address};
use bitcraps_api::gateway::Gateway;
use bitcraps_protocol::fuzzing::assert_printable;
use toml::{Table, Value};

use super::load::explain_with;
use super::{LoadedSettings, OFF, Overrides, Plugin, Problems, Security, Settings};

/// Fuzzes the loading of settings. The input is the configuration file and, after a zero byte,
/// `BITCRAPS_*` variables as lines of `NAME=value` without that prefix.
///
/// Accepted settings are within their documented limits and round-trip through a file. Rejected
/// settings come with a reason. Messages have no control characters other than line breaks.
pub fn settings(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else { return };
    let (file, variables) = text.split_once('\0').unwrap_or((text, ""));
    let config = match load(file, variables) {
        Ok(LoadedSettings { settings: config, ignored }) => {
            ignored.iter().for_each(|sentence| assert_printable(sentence));
            config
        }
        Err(error) => {
            assert!(!error.problems.is_empty(), "settings are refused without a reason");
            return assert_printable(&error.to_string().replace('\n', " "));
        }
    };
    check_limits(&config);
    let written = to_file(&config);
    let again = load(&written, "").map(|loaded| to_file(&loaded.settings));
    assert_eq!(again.as_ref(), Ok(&written), "{text:?}");
}

fn load(file: &str, variables: &str) -> Result<LoadedSettings, Problems> {
    let variables = variables.lines().filter_map(|line| line.split_once('='));
    let variables = variables.map(|(name, value)| (format!("BITCRAPS_{name}"), value.into()));
    let environment = variables.chain([("HOME".into(), "/home/player".into())]);
    explain_with(Overrides::default(), environment, &|_| Ok(file.into())).0
}

fn check_limits(config: &Settings) {
    assert!(config.api.value.is_none_or(|api| api.ip().is_loopback()), "the API is exposed");
    assert!((18..=510).contains(&config.frame.value) && (1..=512).contains(&config.links.value));
    assert!(config.max_games.value != Some(0) && config.max_bandwidth_mbps.value != Some(0));
    assert!(config.session_timeout.value.is_none_or(|timeout| !timeout.is_zero()));
    assert!(
        config
            .peers
            .value
            .iter()
            .all(|peer| is_peer_address(&super::addresses::without_zone(peer)))
    );
    let lists = [&config.advertise, &config.found];
    assert!(lists.iter().flat_map(|list| &list.value).all(|endpoint| is_endpoint(endpoint)));
    assert!(config.found.value.is_empty() || config.monitor.value.is_some());
    if let Some(url) = &config.web_url.value {
        // A ticket is appended to it.
        assert!(url.ends_with('/') && !url.contains(['#', '?', '"', '<', ' ']), "{url:?}");
    }
    if config.light.value {
        assert_eq!((config.web.value, &config.backup.value), (None, &None));
    }
    if config.security.value == Security::High {
        assert_eq!((config.api.value, config.web.value), (None, None));
        assert!(!config.allow.value.is_empty() && !config.deny.value.is_empty());
    }
    for (index, plugin) in config.plugins.value.iter().enumerate() {
        // The name becomes a directory.
        assert!(!plugin.name.is_empty() && !plugin.name.contains(['/', '\\', '.']), "{plugin:?}");
        assert!(config.plugins.value[..index].iter().all(|other| other.name != plugin.name));
        assert!(!plugin.run.is_empty() && plugin.rights.play != Some(0), "{plugin:?}");
    }
}

/// Serializes every setting except the data directory.
fn to_file(config: &Settings) -> String {
    fn or(value: Option<impl Display>, absent: &str) -> Value {
        value.map_or(absent.into(), |value| value.to_string().into())
    }
    fn list(items: &[impl Display]) -> Value {
        items.iter().map(ToString::to_string).collect::<Vec<_>>().into()
    }
    // As URLs, because a host may be named `off` or `public`.
    let url =
        |it: &Gateway| it.url() + &it.token().map_or(String::new(), |it| format!("?token={it}"));
    let gateways = |all: &[Gateway]| list(&all.iter().map(url).collect::<Vec<_>>());
    let seconds = |time: std::time::Duration| format!("{}s", time.as_secs());
    let name = |variant: &dyn std::fmt::Debug| format!("{variant:?}").to_lowercase().into();
    let settings: [(&str, Value); 37] = [
        ("profile", name(&config.profile.value)),
        ("listen", or(config.listen.value, OFF)),
        ("listen_wait", or(config.listen_wait.value.map(|it| it.as_secs()), OFF)),
        ("peers", list(&config.peers.value)),
        ("via", config.via.value.as_deref().map_or(OFF.into(), gateways)),
        ("via_roots", or(config.via_roots.value.as_ref().map(|path| path.display()), "")),
        ("advertise", list(&config.advertise.value)),
        ("api", or(config.api.value, "")),
        ("monitor", or(config.monitor.value, OFF)),
        ("web", or(config.web.value, OFF)),
        ("web_url", or(config.web_url.value.as_ref(), "")),
        ("trusted_proxies", list(&config.trusted_proxies.value)),
        ("link_page", or(config.link_page.value.as_ref(), "")),
        ("chat", config.chat.value.into()),
        ("breaks", config.breaks.value.into()),
        ("backup", or(config.backup.value.as_ref(), "")),
        ("backup_every", seconds(config.backup_every.value).into()),
        ("history", name(&config.history.value)),
        ("light", config.light.value.into()),
        ("isolated", config.isolated.value.into()),
        ("lan", config.lan.value.into()),
        ("bluetooth", config.bluetooth.value.into()),
        ("adapters", list(&config.adapters.value)),
        ("frame", config.frame.value.to_string().into()),
        ("links", config.links.value.to_string().into()),
        ("exchange", config.exchange.value.into()),
        ("allow", list(&config.allow.value)),
        ("deny", list(&config.deny.value)),
        ("found", list(&config.found.value)),
        ("security", config.security.value.name().into()),
        ("remove_dealers", config.remove_dealers.value.into()),
        ("max_games", or(config.max_games.value, OFF)),
        ("session_timeout", or(config.session_timeout.value.map(seconds), OFF)),
        ("max_bandwidth_mbps", or(config.max_bandwidth_mbps.value, OFF)),
        ("log", config.log.value.clone().into()),
        ("log_format", name(&config.log_format.value)),
        ("plugin", config.plugins.value.iter().map(plugin_table).collect::<Vec<_>>().into()),
    ];
    let table = Table::from_iter(settings.map(|(name, value)| (name.to_owned(), value)));
    assert!(super::settings::all().all(|it| table.contains_key(it.name)), "a setting is missing");
    table.to_string()
}

fn plugin_table(plugin: &Plugin) -> Table {
    let Plugin { name, run, rights, environment, enabled } = plugin.clone();
    let granted = [("read", rights.read), ("chat", rights.chat), ("play", rights.play.is_some())];
    let granted: Vec<&str> = granted.iter().filter(|it| it.1).map(|it| it.0).collect();
    let keys: [(&str, Value); 5] = [
        ("name", name.into()),
        ("run", run.into()),
        ("rights", granted.into()),
        ("environment", environment.into()),
        ("enabled", enabled.into()),
    ];
    let budget = rights.play.map(|budget| ("budget", budget.to_string().into()));
    keys.into_iter().chain(budget).map(|(key, value)| (key.to_owned(), value)).collect()
}

/// Every setting, in a file or as a variable.
pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let texts = [
        "profile = 'server'\nlisten = '[::]:7711'\npeers = ['a.example:1']\napi = '127.0.0.1:7712'",
        "monitor = true\nfound = 'a:1, b:2'\nweb = 'on'\nweb_url = 'https://craps.example/a'",
        "security = 'high'\nbackup = '~/backups'\nallow = ['peer:ab*']\ndeny = ['peer:*']",
        "light = true\nbluetooth = 'on'\nadapters = ['hci0']\nframe = 100\nlinks = 8\nlan = false",
        "history = 'full'\nlog = 'warn,bitcraps=debug'\nlog_format = 'json'\nchat = 'off'",
        "max_games = 2\nsession_timeout = '12h'\nmax_bandwidth_mbps = 10\nadvertise = '[::1]:1'",
        "[[plugin]]\nname = 'bot'\nrun = ['bot', '-v']\nrights = 'read, play'\nbudget = '1,000'\n\
         environment = { A = 'b' }\nenabled = false",
        "links = 8\0MAX_CONNECTIONS=9\nPORT=7000\nMOBILE_MODE=true\nDEBUG=1\nDB_PATH=~/a",
        "\0CONFIG=a.toml\nDATA_DIR=/a\nEXCHANGE=off\nPEERS=a:1,b:2",
        "\0LISTN=off",
        "lisen = 1",
        "```toml\nHistory\u{a0}= “FULL” # it’s\nlog-format = ‘json’\nlog = 'Warn'\n```",
    ];
    texts.map(Vec::from).into()
}
