//! Loads the settings from the command line, the environment and the configuration file.

use std::fmt;
use std::path::{Path, PathBuf};

use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_store::host_options::RETIRED_SETTINGS;
use bitcraps_store::tilde::{HOME_VARIABLE, expand};
use serde::Serialize;
use toml::de::{DeTable, DeValue};

use super::check::Chosen;
use super::kubernetes::is_service_variable;
use super::layer::{Setting, Value};
use super::parse::hide_tokens;
use super::plugin::{self, PLUGIN};
use super::profile::Defaults;
use super::{
    FILE_NAME, Overrides, RawSettings, Settings, Source, Sourced, paths, remembered, settings,
};
use bitcraps_api::{saved_text, user_file, user_text};

const PREFIX: &str = "BITCRAPS_";
const DATA_DIR: &str = "DATA_DIR";
const CONFIG: &str = "CONFIG";
/// `true` selects the `mobile` profile.
const MOBILE_MODE: &str = "MOBILE_MODE";
/// `true` selects the `debug` log level.
const DEBUG: &str = "DEBUG";
/// The `listen` port, on all interfaces.
const PORT: &str = "PORT";
/// Aliases of the data directory and of `links`.
const DB_PATH: &str = "DB_PATH";
const MAX_CONNECTIONS: &str = "MAX_CONNECTIONS";
/// Read where a passphrase is needed, and never stored in a configuration.
const PASSPHRASE: &str = "PASSPHRASE";
const PASSPHRASE_FILE: &str = "PASSPHRASE_FILE";
/// Read by the store, in tests of power cuts.
const DISK_TRACE: &str = "DISK_TRACE";
/// The words that people append to a setting's name, as in `BACKUP_DIR` or `LOG_LEVEL`.
const SUFFIXES: [&str; 10] =
    ["ADDR", "ADDRESS", "DIR", "ENABLED", "FILE", "LEVEL", "LIST", "PATH", "PORT", "TARGET"];
const RETIRED: &str = "this setting no longer exists";

/// The loaded settings.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct LoadedSettings {
    /// The settings.
    pub settings: Settings,
    /// A sentence about each retired key of the file, and each variable that resembles no setting.
    pub ignored: Vec<String>,
}

/// All errors in the settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problems {
    /// The error messages. Each names the setting and its source.
    pub problems: Vec<String>,
}

/// The effective value of a setting and its source.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Choice {
    /// The key in the configuration file.
    pub name: String,
    /// The value as text. List items are comma-separated.
    pub value: String,
    /// Whether it is a list.
    pub is_list: bool,
    /// A description of the value's source.
    pub origin: String,
}

impl Settings {
    /// Merges `flags`, the variables in `environment`, the configuration file, what the data
    /// directory remembers and the defaults, in this order of precedence.
    ///
    /// The configuration file is the one named by `--config` or `BITCRAPS_CONFIG`, which must
    /// exist, or else `bitcraps.toml` in the data directory, which may be missing.
    pub fn load(
        flags: Overrides,
        environment: impl IntoIterator<Item = (String, String)>,
    ) -> Result<LoadedSettings, Problems> {
        Self::explain(flags, environment).0
    }

    /// Like [`load`](Self::load), but also returns the effective value and source of each setting,
    /// even if invalid.
    pub fn explain(
        flags: Overrides,
        environment: impl IntoIterator<Item = (String, String)>,
    ) -> (Result<LoadedSettings, Problems>, Vec<Choice>) {
        explain_with(flags, environment, &|path| {
            user_file::read_text(path, user_file::TEXT_BYTES).map_err(|error| error.cause)
        })
    }
}

/// Like [`Settings::explain`], with `read` for the configuration file.
pub(super) fn explain_with(
    flags: Overrides,
    environment: impl IntoIterator<Item = (String, String)>,
    read: &dyn Fn(&Path) -> std::io::Result<String>,
) -> (Result<LoadedSettings, Problems>, Vec<Choice>) {
    let mut environment = Environment::read(environment);
    let mut problems = std::mem::take(&mut environment.problems);
    let data_dir = first([
        (flags.without_data_dir.then(PathBuf::new), Source::Default),
        (flags.data_dir, Source::Flag),
        (environment.data_dir.clone(), Source::Environment),
        (default_data_dir(&environment), Source::Default),
    ]);
    let mut data_dir = data_dir.unwrap_or_else(|| {
        problems.push("data-dir: not given, and there is no home directory".into());
        Sourced { value: PathBuf::new(), source: Source::Default }
    });
    let home = environment.home.as_deref();
    expand_path("data-dir", &mut data_dir, home, &mut problems);
    let text = data_dir.value.to_string_lossy();
    if let Some(reason) = paths::mistake(&text) {
        problems.push(format!("data-dir: {text:?} {reason} ({})", data_dir.source));
    }
    let named = first([(flags.config, Source::Flag), (environment.config, Source::Environment)]);
    let named = named.map(|mut named| {
        expand_path("config", &mut named, home, &mut problems);
        named
    });
    let file = named.unwrap_or_else(|| {
        let nowhere = data_dir.value.as_os_str().is_empty();
        let value = if nowhere { PathBuf::new() } else { data_dir.value.join(FILE_NAME) };
        Sourced { value, source: Source::Default }
    });
    let mut ignored = environment.ignored;
    let from_file = if file.value.as_os_str().is_empty() {
        RawSettings::default()
    } else {
        let named = Some(file.source.clone()).filter(|source| *source != Source::Default);
        read_file(read, &file.value, named, &mut problems, &mut ignored)
    };
    let path = |name: &'static str, path: &Sourced<PathBuf>| Chosen {
        name,
        value: path.value.display().to_string(),
        is_list: false,
        source: path.source.clone(),
    };
    let paths = [path("data_dir", &data_dir), path("config", &file)];
    let layers = [
        (Source::Flag, flags.layer),
        (Source::Environment, environment.layer),
        (Source::File(file.value), from_file),
    ];
    let (checked, chosen) = remembered::choose(data_dir, &layers);
    let profile = chosen.iter().find(|it| it.name == "profile");
    let profile = profile.and_then(|it| Defaults::named(&it.value));
    let all = paths.into_iter().chain(chosen);
    let choices = all.map(|it| it.explained(profile, &environment.names)).collect();
    let checked = checked.map(|mut config| {
        expand_backup(&mut config.backup, home, &mut problems);
        if let Some(roots) = &mut config.via_roots.value {
            let mut path =
                Sourced { value: roots.clone(), source: config.via_roots.source.clone() };
            expand_path("via_roots", &mut path, home, &mut problems);
            *roots = path.value;
        }
        config
    });
    let loaded = match checked {
        Ok(config) if problems.is_empty() => {
            Ok(LoadedSettings { settings: config, ignored: printable(&ignored) })
        }
        Ok(_) => Err(Problems { problems: printable(&problems) }),
        Err(mut more) => {
            more.iter_mut().for_each(|problem| name_variable(problem, &environment.names));
            problems.extend(more);
            Err(Problems { problems: printable(&problems) })
        }
    };
    (loaded, choices)
}

fn printable(messages: &[String]) -> Vec<String> {
    messages.iter().map(|message| user_text::excerpt(&hide_tokens(message))).collect()
}

/// Names the variable in an error about a setting that was set through an alias.
fn name_variable(problem: &mut String, names: &SortedMap<&str, String>) {
    let setting = problem.split(':').next().unwrap_or_default();
    let source = format!("({})", Source::Environment);
    if let Some(name) = names.get(setting)
        && let Some(rest) = problem.strip_suffix(&source)
    {
        *problem = format!("{rest}(the variable {PREFIX}{name})");
    }
}

impl Chosen {
    fn explained(self, profile: Option<Defaults>, variables: &SortedMap<&str, String>) -> Choice {
        let Self { name, value, is_list, source } = self;
        let origin = match (source, profile.filter(|profile| profile.sets(name))) {
            (Source::Environment, _) => {
                let variable = variables.get(name).cloned().unwrap_or_else(|| name.to_uppercase());
                format!("the variable {PREFIX}{variable}")
            }
            (Source::Default, Some(profile)) => format!("the profile {}", profile.name()),
            (Source::Flag, _) => "the command line".into(),
            (Source::File(path), _) => path.display().to_string(),
            (Source::Default, None) => "default".into(),
        };
        Choice { name: name.into(), value, is_list, origin }
    }
}

/// Expands a leading `~` in the path setting `name`.
fn expand_path(
    name: &str,
    path: &mut Sourced<PathBuf>,
    home: Option<&Path>,
    problems: &mut Vec<String>,
) {
    match expand(&path.value, home) {
        Ok(expanded) => path.value = expanded,
        Err(reason) => {
            let Sourced { value, source } = path;
            problems.push(format!("{name}: {:?}: {reason} ({source})", value.display()));
        }
    }
}

/// Expands a leading `~` in the backup location, which may also be a bucket URL.
fn expand_backup(
    backup: &mut Sourced<Option<String>>,
    home: Option<&Path>,
    problems: &mut Vec<String>,
) {
    let Some(location) = backup.value.as_mut().filter(|location| location.starts_with('~')) else {
        return;
    };
    let mut path = Sourced { value: PathBuf::from(&*location), source: backup.source.clone() };
    expand_path("backup", &mut path, home, problems);
    match path.value.into_os_string().into_string() {
        Ok(expanded) => *location = expanded,
        Err(_) => problems.push("backup: the home directory's name is not valid UTF-8".into()),
    }
}

/// The variable with the directory for the data of programs, and its default in the home directory.
const DATA_HOME_VARIABLE: &str = if cfg!(windows) { "LOCALAPPDATA" } else { "XDG_DATA_HOME" };
const DEFAULT_DATA_HOME: &str = if cfg!(windows) { r"AppData\Local" } else { ".local/share" };

#[derive(Default)]
struct Environment {
    data_dir: Option<PathBuf>,
    config: Option<PathBuf>,
    /// [`DATA_HOME_VARIABLE`].
    data_home: Option<PathBuf>,
    /// [`HOME_VARIABLE`].
    home: Option<PathBuf>,
    layer: RawSettings,
    /// Settings set by their canonical variable.
    own: SortedSet<&'static str>,
    /// Settings set through an alias, with the alias.
    names: SortedMap<&'static str, String>,
    problems: Vec<String>,
    ignored: Vec<String>,
}

impl Environment {
    /// An empty variable counts as unset, as is usual in service files.
    fn read(variables: impl IntoIterator<Item = (String, String)>) -> Self {
        let mut read = Self::default();
        for (name, value) in variables.into_iter().filter(|(_, value)| !value.is_empty()) {
            // Windows ignores the case of these names.
            let name = if cfg!(windows) { name.to_ascii_uppercase() } else { name };
            match name.as_str() {
                HOME_VARIABLE => read.home = Some(value.into()),
                DATA_HOME_VARIABLE => read.data_home = Some(value.into()),
                _ => {
                    if let Some(setting) = name.strip_prefix(PREFIX)
                        && !is_service_variable(setting, &value)
                    {
                        read.put(setting, value);
                    }
                }
            }
        }
        read
    }

    fn put(&mut self, name: &str, value: String) {
        match name {
            DATA_DIR => {
                self.data_dir = Some(value.into());
                self.names.remove("data_dir");
            }
            CONFIG => self.config = Some(value.into()),
            PASSPHRASE | PASSPHRASE_FILE | DISK_TRACE => {}
            MOBILE_MODE => {
                let profile = |is_on| Some(if is_on { "mobile" } else { "desktop" });
                self.put_switch(name, &value, "profile", profile);
            }
            DEBUG => self.put_switch(name, &value, "log", |is_on| is_on.then_some("debug")),
            PORT => self.put_alias(name, "listen", format!("0.0.0.0:{value}")),
            MAX_CONNECTIONS => self.put_alias(name, "links", value),
            DB_PATH => {
                if self.data_dir.is_none() {
                    self.data_dir = Some(value.into());
                    self.names.insert("data_dir", name.into());
                }
            }
            _ => match settings::all().find(|setting| setting.name.to_uppercase() == name) {
                Some(setting) => {
                    setting.parse(&mut self.layer, value);
                    self.names.remove(setting.name);
                    self.own.insert(setting.name);
                }
                None => match misnamed(name) {
                    Some(reason) => self.problems.push(format!("{PREFIX}{name}: {reason}")),
                    // Tests and users' scripts have variables of their own.
                    None => self.ignored.push(format!("{PREFIX}{name}: no such setting")),
                },
            },
        }
    }

    /// Sets `setting` through the alias `name`. The canonical variable takes precedence.
    fn put_alias(&mut self, name: &str, setting: &'static str, value: String) {
        if !self.own.contains(setting) {
            self.layer.set(setting, value);
            self.names.insert(setting, name.into());
        }
    }

    /// Sets `setting` through a boolean alias.
    fn put_switch(
        &mut self,
        name: &str,
        value: &str,
        setting: &'static str,
        meaning: impl Fn(bool) -> Option<&'static str>,
    ) {
        let is_on = match value.trim().to_lowercase().as_str() {
            "true" | "1" | "on" => true,
            "false" | "0" | "off" => false,
            _ => return self.problems.push(format!("{PREFIX}{name}: must be true or false")),
        };
        if let Some(value) = meaning(is_on) {
            self.put_alias(name, setting, value.into());
        }
    }
}

/// Returns the error for an unknown variable, if it is meant as a setting.
fn misnamed(name: &str) -> Option<String> {
    let name = name.to_uppercase();
    if RETIRED_SETTINGS.contains(&&*name.to_lowercase()) {
        return Some(format!("{RETIRED}; delete the variable"));
    }
    let settings = settings::all().map(|setting| setting.name.to_uppercase());
    let others = [
        DATA_DIR,
        CONFIG,
        MOBILE_MODE,
        DEBUG,
        PORT,
        DB_PATH,
        MAX_CONNECTIONS,
        PASSPHRASE,
        PASSPHRASE_FILE,
    ];
    let others = others.map(Into::into);
    let known = settings.chain(others).collect::<Vec<String>>();
    let is_meant = |known: &&String| {
        // Two edits turn any short word into another.
        let edits = if name.len() <= 4 { 1 } else { 2 };
        let suffix = name.strip_prefix(*known).and_then(|rest| rest.strip_prefix('_'));
        strsim::damerau_levenshtein(known, &name) <= edits
            || suffix.is_some_and(|suffix| SUFFIXES.contains(&suffix))
            || known.rsplit_once('_').is_some_and(|(start, _)| start == name)
    };
    let meant = known.iter().filter(is_meant);
    let meant = meant.min_by_key(|known| strsim::damerau_levenshtein(known, &name))?;
    Some(format!("no such setting; did you mean {PREFIX}{meant}?"))
}

/// Returns the known name closest to `name`, if within an edit distance of 2.
pub(super) fn similar<'a>(name: &str, known: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let distance = |known: &&str| strsim::damerau_levenshtein(known, name);
    known.min_by_key(distance).filter(|best| distance(best) <= 2)
}

fn default_data_dir(environment: &Environment) -> Option<PathBuf> {
    let home = || environment.home.as_ref().map(|home| home.join(DEFAULT_DATA_HOME));
    environment.data_home.clone().or_else(home).map(|directory| directory.join("bitcraps"))
}

/// Reads a configuration file. It may be missing unless it was `named` explicitly.
fn read_file(
    read: &dyn Fn(&Path) -> std::io::Result<String>,
    path: &Path,
    named: Option<Source>,
    problems: &mut Vec<String>,
    ignored: &mut Vec<String>,
) -> RawSettings {
    let mut layer = RawSettings::default();
    let text = match read(path) {
        Ok(text) => text,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound && named.is_none() => {
            return layer;
        }
        Err(error) => {
            let source = named.map_or(String::new(), |source| format!(" ({source})"));
            problems.push(format!("config: cannot read {}: {error}{source}", path.display()));
            return layer;
        }
    };
    let plain = String::from_utf8_lossy(&saved_text::plain(text.as_bytes())).into_owned();
    // The repair would change a valid string of several lines.
    let table = match text.parse::<toml::Table>().or_else(|_| plain.parse()) {
        Ok(table) => table,
        Err(error) => {
            let mut reason = error.to_string().trim_end().to_owned();
            // The message quotes the line.
            if reason.lines().any(|line| line.split('"').nth(1).is_some_and(|it| it.contains('\\')))
            {
                reason.push_str(
                    "\nin double quotes, a backslash starts an escape: write a Windows path in \
                     single quotes, as in 'D:\\backups', or with forward slashes",
                );
            }
            problems.push(format!("config: {} is not TOML: {reason}", path.display()));
            return layer;
        }
    };
    for problem in grouped_decimals(&plain) {
        problems.push(format!("{problem} (in {})", path.display()));
    }
    let mut seen = SortedSet::new();
    for (name, value) in table {
        let name = name.to_lowercase().replace('-', "_");
        if !seen.insert(name.clone()) {
            problems.push(format!("{name}: set twice; remove one (in {})", path.display()));
            continue;
        }
        if name == PLUGIN {
            let (plugins, errors) = plugin::read(value);
            layer.plugins = Some(plugins);
            let location = path.display();
            problems.extend(errors.into_iter().map(|problem| format!("{problem} (in {location})")));
            continue;
        }
        let Some(setting) = Setting::named(&name) else {
            if RETIRED_SETTINGS.contains(&&*name) {
                ignored.push(format!("{name}: {RETIRED}; the line can go (in {})", path.display()));
                continue;
            }
            let known = settings::all().map(|setting| setting.name).chain([PLUGIN]);
            let hint = similar(&name, known);
            let hint = hint.map_or(String::new(), |hint| format!("; did you mean {hint}?"));
            problems.push(format!("{name}: no such setting{hint} (in {})", path.display()));
            continue;
        };
        let put = value_of(value).and_then(|value| setting.put(&mut layer, value));
        if let Err(reason) = put {
            problems.push(format!("{name}: {reason} (in {})", path.display()));
        }
    }
    layer
}

/// Returns the errors about numbers such as `1.000`, which cannot be told from 1 once parsed.
fn grouped_decimals(file: &str) -> Vec<String> {
    let Ok(root) = DeTable::parse(file) else { return Vec::new() };
    let mut problems = Vec::new();
    let mut pending: Vec<_> = root.get_ref().iter().collect();
    while let Some((key, value)) = pending.pop() {
        match value.get_ref() {
            DeValue::Float(number) => {
                let reason = saved_text::grouped_decimal(number.as_str());
                problems.extend(reason.map(|reason| format!("{}: {reason}", key.get_ref())));
            }
            DeValue::Table(table) => pending.extend(table.iter()),
            DeValue::Array(items) => pending.extend(items.iter().map(|item| (key, item))),
            _ => {}
        }
    }
    problems
}

pub(super) fn value_of(value: toml::Value) -> Result<Value, &'static str> {
    const REASON: &str = "must be one value or a list of values";
    match value {
        toml::Value::Boolean(is_on) => Ok(Value::Switch(is_on)),
        toml::Value::Array(items) => {
            let texts = items.into_iter().map(|item| text_of(item).ok_or(REASON));
            texts.collect::<Result<_, _>>().map(Value::List)
        }
        single => text_of(single).map(Value::Text).ok_or(REASON),
    }
}

/// Converts a string or an unquoted number to text.
fn text_of(value: toml::Value) -> Option<String> {
    match value {
        toml::Value::String(text) => Some(text),
        toml::Value::Integer(number) => Some(number.to_string()),
        toml::Value::Float(number) => Some(number.to_string()),
        toml::Value::Boolean(_)
        | toml::Value::Datetime(_)
        | toml::Value::Array(_)
        | toml::Value::Table(_) => None,
    }
}

/// Returns the first candidate that is set.
fn first<T, const N: usize>(candidates: [(Option<T>, Source); N]) -> Option<Sourced<T>> {
    let mut candidates = candidates.into_iter();
    candidates.find_map(|(value, source)| value.map(|value| Sourced { value, source }))
}

impl fmt::Display for Problems {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.problems.join("\n"))
    }
}

impl std::error::Error for Problems {}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::mesh::Pattern;

    use super::super::{DEFAULT_LISTEN, Profile};
    use super::*;

    fn variables(pairs: &[(&str, &str)]) -> Vec<(String, String)> {
        pairs.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect()
    }

    fn directory_with(file: Option<&str>) -> tempfile::TempDir {
        let directory = tempfile::tempdir().unwrap();
        if let Some(text) = file {
            std::fs::write(directory.path().join(FILE_NAME), text).unwrap();
        }
        directory
    }

    fn flags_in(directory: &tempfile::TempDir) -> Overrides {
        Overrides::in_dir(directory.path())
    }

    fn load_text(text: &str) -> Result<LoadedSettings, Problems> {
        Settings::load(flags_in(&directory_with(Some(text))), [])
    }

    #[test]
    fn precedence_is_flag_variable_file_default() {
        let file = "listen = '127.0.0.1:3'";
        let cases = [
            (Some("127.0.0.1:1"), Some("127.0.0.1:2"), Some(file), "127.0.0.1:1", 0),
            (None, Some("127.0.0.1:2"), Some(file), "127.0.0.1:2", 1),
            (None, Some(""), Some(file), "127.0.0.1:3", 2),
            (None, None, Some(file), "127.0.0.1:3", 2),
            (None, None, None, DEFAULT_LISTEN, 3),
        ];
        for (flag, variable, file, expected, source) in cases {
            let directory = directory_with(file);
            let sources = [
                Source::Flag,
                Source::Environment,
                Source::File(directory.path().join(FILE_NAME)),
                Source::Default,
            ];
            let layer = RawSettings { listen: flag.map(Into::into), ..RawSettings::default() };
            let flags = Overrides { layer, ..flags_in(&directory) };
            let environment = variable.map(|value| ("BITCRAPS_LISTEN".into(), value.into()));
            let loaded = Settings::load(flags, environment).unwrap();
            let value = Some(expected.parse().unwrap());
            let expected = Sourced { value, source: sources[source].clone() };
            assert_eq!(loaded.settings.listen, expected);
        }
    }

    #[test]
    fn patterns_are_parsed_and_invalid_ones_are_reported() {
        let config = load_text("allow = ['peer:1f*']\ndeny = ['address:10.*', 'peer:*']").unwrap();
        let texts = |list: &Sourced<Vec<Pattern>>| {
            list.value.iter().map(ToString::to_string).collect::<Vec<_>>()
        };
        assert_eq!(texts(&config.settings.allow), ["peer:1f*"]);
        assert_eq!(texts(&config.settings.deny), ["address:10.*", "peer:*"]);
        let [problem] = &load_text("deny = ['10.1.2.3']").unwrap_err().problems[..] else {
            panic!("there is one problem");
        };
        let expected =
            "deny: \"10.1.2.3\" is neither peer:HEX nor address:HOST, with * for any text";
        assert!(problem.starts_with(expected), "{problem}");
    }

    #[test]
    fn all_problems_are_reported_at_once_with_setting_and_source() {
        let directory =
            directory_with(Some("lisen = 'x'\npeers = true\nadvertise = ['b', 'c:1']\nlog = {}"));
        let path = directory.path().join(FILE_NAME);
        let path = path.display();
        let layer = RawSettings { api: Some("192.0.2.1:80".into()), ..RawSettings::default() };
        let flags = Overrides { layer, ..flags_in(&directory) };
        let environment =
            variables(&[("BITCRAPS_LISTEN", "nowhere"), ("BITCRAPS_LISTN", "nowhere")]);
        let Problems { problems } = Settings::load(flags, environment).unwrap_err();
        assert_eq!(
            problems,
            [
                "BITCRAPS_LISTN: no such setting; did you mean BITCRAPS_LISTEN?".into(),
                format!("lisen: no such setting; did you mean listen? (in {path})"),
                format!("log: must be one value or a list of values (in {path})"),
                format!("peers: must be a list of strings (in {path})"),
                "listen: \"nowhere\" is neither IP:PORT nor off (from the environment)".into(),
                format!("advertise: \"b\" is not HOST:PORT (in {path})"),
                "api: \"192.0.2.1:80\" is not a loopback address (from the command line)".into(),
            ]
        );
    }

    #[test]
    fn numbers_switches_and_single_items_need_no_quotes_or_brackets() {
        let text = "links = 12\nframe = 100\nlan = false\nexchange = true\nlisten = false\n\
                    backup = false\napi = false\npeers = 'a:1, b:2'";
        let config = load_text(text).unwrap().settings;
        assert_eq!((config.links.value, config.frame.value), (12, 100));
        assert_eq!((config.lan.value, config.exchange.value), (false, true));
        assert_eq!((config.listen.value, config.api.value), (None, None));
        assert_eq!((config.backup.value, config.peers.value.len()), (None, 2));
        let problems = load_text("links = 0.5\nbackup = true").unwrap_err().problems;
        assert!(problems[0].starts_with("backup: "), "{problems:?}");
        assert!(problems[1].starts_with("links: \"0.5\" is not a number from"), "{problems:?}");
    }

    #[test]
    fn pasted_settings_equal_their_plain_form() {
        let values = |text: &str| {
            let flags = Overrides { data_dir: Some("node".into()), ..Overrides::default() };
            let (loaded, choices) = explain_with(flags, [], &|_| Ok(text.into()));
            (loaded.unwrap().settings, choices)
        };
        let plain = "profile = 'mobile'\nhistory = 'full'\nlog_format = 'json'\nchat = 'off'\n\
                     session_timeout = '12h'\nweb_url = 'https://a.org/Craps'";
        let pasted = "```toml\nProfile\u{a0}=\u{a0}“Mobile”\nhistory = \"FULL\"\n\
                      log-format = ‘JSON’\nchat = 'Off '\nsession_timeout = '12H'\n\
                      web_url = ' https://a.org/Craps'\n```\n";
        assert_eq!(values(pasted), values(plain));
        for (text, problem) in [
            ("chat = 'on'\nChat = 'off'", "chat: set twice; remove one"),
            ("history = 'FULLY'", "history: \"FULLY\" is neither archive, full nor light"),
            ("web_url = 'HTTPS://a.org/Craps'", "web_url: \"HTTPS://a.org/Craps\" is not a URL"),
        ] {
            let problems = load_text(text).unwrap_err().problems;
            assert!(problems[0].starts_with(problem), "{problems:?}");
        }
    }

    #[test]
    fn aliases_yield_to_canonical_variables_and_are_named_in_errors() {
        let load = |pairs: &[(&str, &str)]| {
            let home = variables(&[("HOME", "/home/player"), ("BITCRAPS_DB_PATH", "/data")]);
            Settings::load(Overrides::default(), home.into_iter().chain(variables(pairs)))
        };
        let own = ("BITCRAPS_LINKS", "9");
        for other in
            [[("BITCRAPS_MAX_CONNECTIONS", "7"), own], [own, ("BITCRAPS_MAX_CONNECTIONS", "7")]]
        {
            let config = load(&other).unwrap().settings;
            assert_eq!((config.links.value, config.data_dir.value), (9, PathBuf::from("/data")));
        }
        let problems = load(&[("BITCRAPS_MAX_CONNECTIONS", "1000")]).unwrap_err().problems;
        let expected = "links: \"1000\" is not a number from 1 to 512 (the variable \
                        BITCRAPS_MAX_CONNECTIONS)";
        assert_eq!(problems, [expected]);
    }

    #[test]
    fn tilde_is_expanded_in_every_path_setting() {
        let home = directory_with(None);
        let at = |path: &str| home.path().join(path);
        let all = |pairs: &[(&str, &str)]| {
            let own = ("HOME".to_owned(), home.path().display().to_string());
            Settings::load(Overrides::default(), variables(pairs).into_iter().chain([own]))
        };
        std::fs::create_dir(at("node")).unwrap();
        std::fs::write(at("node/bitcraps.toml"), "backup = '~/backups'").unwrap();
        let config = all(&[("BITCRAPS_DATA_DIR", "~/node")]).unwrap().settings;
        assert_eq!(config.data_dir.value, at("node"));
        assert_eq!(config.backup.value, Some(at("backups").display().to_string()));
        let named = [("BITCRAPS_CONFIG", "~/node/bitcraps.toml"), ("BITCRAPS_BACKUP", "~bob")];
        let problems = all(&named).unwrap_err().problems;
        assert_eq!(problems.len(), 1, "{problems:?}");
        assert!(problems[0].starts_with("backup: \"~bob\": "), "{problems:?}");
    }

    #[test]
    fn variable_that_resembles_a_setting_is_refused() {
        let load = |name: &str| {
            Settings::load(Overrides::without_data_dir(), [(format!("{PREFIX}{name}"), "1".into())])
        };
        for (name, meant) in [
            ("PEER", "PEERS"),
            ("BAKUP", "BACKUP"),
            ("backup", "BACKUP"),
            ("BACKUP_DIR", "BACKUP"),
            ("LOG_LEVEL", "LOG"),
            ("MAX_BANDWIDTH", "MAX_BANDWIDTH_MBPS"),
            ("PASSPHASE", "PASSPHRASE"),
        ] {
            let expected =
                format!("{PREFIX}{name}: no such setting; did you mean {PREFIX}{meant}?");
            assert_eq!(load(name).unwrap_err().problems, [expected]);
        }
        let of_others = "ACTIONS COME_OUTS COMMIT DRAW EXHAUSTIVE MODEL_MISTAKEN MUTANT PAGE PYTHON \
            REACHED RELEASED ROLLS S3_ADDRESS S3_SERVER SEED SERVE_MANUAL SHOTS SIM \
            SIM_NETWORK_ONLY SUPERVISED TEST_NODE UPDATE_OPENAPI VM_SECONDS WEB_BUILT API_TOKEN \
            BIN HOST VERSION";
        for name in of_others.split_whitespace() {
            assert_eq!(
                load(name).expect(name).ignored,
                [format!("{PREFIX}{name}: no such setting")]
            );
        }
    }

    #[test]
    fn retired_setting_is_skipped_in_a_file_and_refused_as_a_variable() {
        for name in RETIRED_SETTINGS {
            let loaded = load_text(&format!("{name} = 'on'\nlinks = 7")).unwrap();
            assert_eq!((loaded.settings.links.value, loaded.ignored.len()), (7, 1));
            let variable = format!("{PREFIX}{}", name.to_uppercase());
            let expected = format!("{variable}: {RETIRED}; delete the variable");
            let loaded = Settings::load(Overrides::without_data_dir(), [(variable, "on".into())]);
            assert_eq!(loaded.unwrap_err().problems, [expected]);
        }
    }

    #[test]
    fn variables_give_lists_and_the_default_data_directory() {
        let environment = variables(&[("HOME", "/home/player"), ("BITCRAPS_PEERS", "a:1, b:2")]);
        let settings = Settings::load(Overrides::default(), environment).unwrap().settings;
        assert_eq!(settings.peers.value, ["a:1", "b:2"]);
        assert_eq!(settings.data_dir.value, PathBuf::from("/home/player/.local/share/bitcraps"));
    }

    #[test]
    fn mobile_profile_enables_bluetooth_and_disables_tcp_by_default() {
        let load = |pairs: &[(&str, &str)]| {
            let home = variables(&[("HOME", "/home/player")]);
            let loaded =
                Settings::load(Overrides::default(), home.into_iter().chain(variables(pairs)));
            let Settings { profile, listen, lan, bluetooth, .. } = loaded.unwrap().settings;
            (profile.value, listen.value, lan.value, bluetooth.value)
        };
        let address = |text: &str| Some(text.parse().unwrap());
        assert_eq!(load(&[]), (Profile::Desktop, address(DEFAULT_LISTEN), true, false));
        for mobile in [("BITCRAPS_MOBILE_MODE", "true"), ("BITCRAPS_PROFILE", "mobile")] {
            assert_eq!(load(&[mobile]), (Profile::Mobile, None, false, true));
            let listen = ("BITCRAPS_LISTEN", "127.0.0.1:7711");
            let expected = (Profile::Mobile, address("127.0.0.1:7711"), false, true);
            assert_eq!(load(&[mobile, listen]), expected);
        }
        let off = load(&[("BITCRAPS_LISTEN", "off"), ("BITCRAPS_BLUETOOTH", "on")]);
        assert_eq!(off, (Profile::Desktop, None, true, true));
    }

    #[test]
    fn only_a_command_that_uses_a_data_directory_needs_a_home() {
        let problems = Settings::load(Overrides::default(), []).unwrap_err().problems;
        assert_eq!(problems, ["data-dir: not given, and there is no home directory"]);
        assert!(Settings::load(Overrides::without_data_dir(), []).is_ok());
    }

    #[test]
    fn explicit_config_file_must_exist() {
        let directory = directory_with(None);
        let missing = directory.path().join("other.toml");
        let flags = Overrides { config: Some(missing.clone()), ..flags_in(&directory) };
        let problems = Settings::load(flags, []).unwrap_err().problems;
        assert_eq!(problems.len(), 1, "{problems:?}");
        let start = format!("config: cannot read {}: ", missing.display());
        assert!(
            problems[0].starts_with(&start) && problems[0].ends_with("(from the command line)")
        );
    }
}
