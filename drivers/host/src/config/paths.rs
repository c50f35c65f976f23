//! Path settings that the system would accept, but that mean no place or another one.

use std::path::Path;
use std::time::Duration;

use bitcraps_api::duration;
use bitcraps_store::backup::location::{self, Location};
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::local_path;

use super::{OFF, Settings, Source, Sourced};

/// The default of `backup_every` for a hosted game.
const GAME_INTERVAL: Duration = Duration::from_mins(5);
/// The values that read as "off", in any case.
const OFF_WORDS: [&str; 6] = [OFF, "no", "none", "false", "disabled", "0"];
/// Their opposites, which do not say where.
const ON_WORDS: [&str; 5] = ["on", "yes", "true", "enabled", "1"];
/// The words that say when to back up, instead of where. `hourly` is not one: it was
/// stored by 0.1.0 as a directory, whose backups are indeed hourly.
const SCHEDULES: [&str; 6] = ["auto", "daily", "nightly", "weekly", "monthly", "never"];

impl Settings {
    /// Returns the place to which the node backs up: that of `backup`, or else the one that the
    /// data directory remembers. An isolated copy does not inherit the target of its original.
    pub fn backup_target(&self) -> Option<String> {
        self.backup.value.clone().or_else(|| location::remembered(&self.remembering()?))
    }

    /// Returns that target for further checks, if it is a directory.
    #[doc(hidden)]
    pub fn backup_location(&self) -> Option<Location> {
        let Some(path) = &self.backup.value else {
            return Location::remembered(&self.remembering()?);
        };
        let is_stored = matches!(self.backup.source, Source::File(_) | Source::Environment);
        Location::new(path, is_stored, &self.data_dir.value)
    }

    /// Returns the data directory, if its remembered target applies.
    fn remembering(&self) -> Option<DataDir> {
        let applies = !self.is_backup_off() && !self.light.value && !self.isolated.value;
        applies.then(|| DataDir::new(&self.data_dir.value))
    }

    /// Returns the interval between backups to that target. The guests of a hosted game may store
    /// no blocks, so its default is shorter.
    pub fn backup_interval(&self, is_game: bool) -> Duration {
        let Sourced { value, source } = &self.backup_every;
        if is_game && *source == Source::Default { GAME_INTERVAL.min(*value) } else { *value }
    }

    /// Returns whether `backup` is turned off, and not merely unset.
    #[doc(hidden)]
    pub fn is_backup_off(&self) -> bool {
        self.backup.value.is_none() && self.backup.source != Source::Default
    }
}

pub(super) fn is_off(text: &str) -> bool {
    OFF_WORDS.iter().any(|word| text.eq_ignore_ascii_case(word))
}

pub(super) fn is_on(text: &str) -> bool {
    ON_WORDS.iter().any(|word| text.eq_ignore_ascii_case(word))
}

/// Clears the paths that are turned off, and returns the errors about the others.
pub(super) fn check(config: &mut Settings) -> Vec<String> {
    let Settings { backup, via_roots, light, plugins, .. } = config;
    if backup.value.is_none() {
        // An empty value may be an unset shell variable, and must not forget the target.
        backup.source = Source::Default;
    }
    via_roots.value.take_if(|path| is_off(&path.to_string_lossy()) && !path.is_file());
    backup.value.take_if(|text| is_off(text) && (light.value || !exists(text)));

    let mut problems = Vec::new();
    let mut report = |name: &str, path: &str, source: &Source, reason: Option<String>| {
        problems.extend(reason.map(|reason| format!("{name}: {path:?} {reason} ({source})")));
    };
    if let Some(target) = backup.value.as_deref().filter(|target| !target.starts_with("s3://")) {
        let reason = keyword(target).or_else(|| mistake(target)).or_else(|| obstacle(target));
        report("backup", target, &backup.source, reason);
    }
    if let Some(path) = via_roots.value.as_deref().map(Path::to_string_lossy) {
        report("via_roots", &path, &via_roots.source, mistake(&path));
    }
    for plugin in plugins.value.iter().filter(|plugin| plugin.enabled) {
        let program = plugin.run.first().map_or("", String::as_str);
        report(&format!("plugin {}: run", plugin.name), program, &plugins.source, mistake(program));
    }
    problems
}

/// Says why a backup target is not meant as a directory, and how to write either meaning.
fn keyword(target: &str) -> Option<String> {
    let word = target.trim().to_lowercase();
    let is_interval = word.ends_with(char::is_alphabetic) && duration::seconds(&word).is_some();
    let advice = if is_off(target) {
        "could turn backups off, but is also a directory: rename that to turn them off"
    } else if exists(target) {
        return None;
    } else if is_on(&word) || is_interval || SCHEDULES.contains(&&*word) {
        "is not a place: write a full path or off, and the interval in backup_every"
    } else {
        return None;
    };
    Some(format!("{advice}; for a directory of this name, write ./{target}"))
}

/// Names the file that keeps `target` from being a directory.
fn obstacle(target: &str) -> Option<String> {
    let target = Path::new(target);
    let file = target.ancestors().find(|path| path.exists()).filter(|path| !path.is_dir())?;
    let reason = if file == target {
        "is a file".to_owned()
    } else {
        format!("is below the file {:?}", file.display())
    };
    Some(format!("{reason}; name a directory"))
}

/// Says why a path does not name the place that is meant, and what to write instead.
pub(super) fn mistake(path: &str) -> Option<String> {
    if local_path::is_plain(path) {
        return None;
    }
    let reason = format!("{}; {}", local_path::REASON, local_path::ADVICE);
    // Releases up to 0.8.0 used such a path, so it may hold a game or its backups.
    if exists(path) {
        let place = std::path::absolute(path).unwrap_or_else(|_| path.into());
        return Some(format!("{reason}. First move your files there from {:?}", place.display()));
    }
    Some(reason)
}

fn exists(path: &str) -> bool {
    Path::new(path).symlink_metadata().is_ok()
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use super::super::load::explain_with;
    use super::super::{LoadedSettings, Overrides, Problems};

    fn load(data_dir: &str, file: &str) -> Result<LoadedSettings, Problems> {
        let flags = Overrides::in_dir(data_dir);
        explain_with(flags, [], &|_| Ok(file.into())).0
    }

    #[test]
    fn mistaken_paths_are_refused() {
        let cases = [
            ("smb://nas/node", "", "data-dir: \"smb://nas/node\" is not a plain"),
            ("node", "backup = 'smb://nas/a'", "backup: \"smb://nas/a\" is not a plain"),
            ("node", "backup = '$HOME/a'", "backup: \"$HOME/a\" is not a plain"),
            ("node", "backup = 'Daily'", "backup: \"Daily\" is not a place"),
            ("node", "backup = '6h'", "backup: \"6h\" is not a place"),
            ("node", "backup = 'Cargo.toml'", "backup: \"Cargo.toml\" is a file"),
            ("node", "backup = 'Cargo.toml/a'", "backup: \"Cargo.toml/a\" is below the file"),
            ("node", "backup = 'on'", "backup: \"on\" is not a place"),
            (
                "node",
                "backup = 'off'\nsecurity = 'production'",
                "security: \"production\" requires",
            ),
            (
                "node",
                r#"via_roots = "D:\roots.pem""#,
                r#"via_roots: "D:\roots.pem" is not a plain"#,
            ),
            (
                "node",
                "[[plugin]]\nname = 'a'\nrun = ['$HOME/a']",
                "plugin a: run: \"$HOME/a\" is not a plain",
            ),
        ];
        for (data_dir, file, start) in cases {
            let problems = load(data_dir, file).unwrap_err().problems;
            assert!(matches!(&problems[..], [only] if only.starts_with(start)), "{problems:?}");
        }
        let ordinary = "via_roots = '/roots.pem'\n[[plugin]]\nname = 'a'\nrun = ['./a']";
        for file in [ordinary, "backup = './daily'", "backup = 's3://a/b'", "backup = 'backups'"] {
            assert_eq!(load("node", file).err(), None);
        }
    }

    #[test]
    fn quotes_and_spaces_around_a_path_are_refused() {
        let problems = |name: &str, value: &str| {
            let variables = [("HOME".into(), "/home".into()), (name.into(), value.into())];
            let loaded = explain_with(Overrides::default(), variables, &|_| Ok(String::new())).0;
            loaded.err().map(|error| error.problems).unwrap_or_default()
        };
        for (name, value) in [
            ("BITCRAPS_DATA_DIR", "\"/a b\""),
            ("BITCRAPS_DATA_DIR", "/a\""),
            ("BITCRAPS_DATA_DIR", "/a "),
            ("XDG_DATA_HOME", "'/a'"),
            ("BITCRAPS_BACKUP", "“/Sam's”"),
            ("BITCRAPS_BACKUP", "\"\""),
            ("BITCRAPS_VIA_ROOTS", "'/a.pem'"),
        ] {
            let problems = problems(name, value);
            assert!(
                matches!(&problems[..], [only] if only.contains("quotes or spaces")),
                "{problems:?}"
            );
        }
        for path in ["/Sam's game", "/friends'", "'90s"] {
            assert_eq!(problems("BITCRAPS_DATA_DIR", path), [""; 0]);
        }
    }

    #[test]
    fn any_word_for_off_turns_a_path_off() {
        for (file, is_off) in [
            ("backup = 'off'", true),
            ("backup = 'false'", true),
            ("backup = 'None'", true),
            ("backup = 'off'\nlight = true", true),
            // For every optional setting, TOML's `false` means unset.
            ("backup = false", false),
            ("backup = ''", false),
            ("via_roots = 'off'", false),
        ] {
            let settings = load("node", file).unwrap().settings;
            assert_eq!(settings.is_backup_off(), is_off, "{file}");
            assert_eq!((settings.backup.value, settings.via_roots.value), (None, None));
        }
    }

    #[test]
    fn hosted_game_is_backed_up_every_five_minutes_unless_told_otherwise() {
        for (file, minutes) in [("", [60, 5]), ("backup_every = '1h'", [60, 60])] {
            let settings = load("node", file).unwrap().settings;
            let interval = |is_game| settings.backup_interval(is_game).as_secs() / 60;
            assert_eq!([false, true].map(interval), minutes);
        }
    }

    #[test]
    fn invalid_escape_gets_advice_on_quotes() {
        let has_advice =
            |file| load("node", file).unwrap_err().to_string().contains("single quotes");
        assert!(has_advice(r#"backup = "C:\Users\Public""#));
        assert!(has_advice("lan = 'off'\nbackup = \"D:\\backups\\\"\nlinks = 3"));
        assert!(!has_advice("backup = 'D:\\backups'\nlinks = "));
    }
}
