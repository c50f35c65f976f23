//! Path settings that are valid, but probably do not name the intended place, or mean none.

use std::path::Path;

use bitcraps_store::backup::location::Location;
use bitcraps_store::path_mistake::Mistake;

use super::{OFF, Security, Settings, Source};

/// The values that read as "off", in any case.
const OFF_WORDS: [&str; 6] = [OFF, "no", "none", "false", "disabled", "0"];
/// Their opposites, which do not say where.
const ON_WORDS: [&str; 5] = ["on", "yes", "true", "enabled", "1"];
/// Plain and typographic quotation marks.
const QUOTES: [char; 7] = ['"', '\'', '“', '”', '„', '‘', '’'];

impl Settings {
    /// Returns the backup target for further checks, if it is a directory.
    #[doc(hidden)]
    pub fn backup_location(&self) -> Option<Location> {
        let (path, source) = (self.backup.value.as_ref()?, &self.backup.source);
        // The advice to store the full path would keep any stray quotes.
        let is_stored = matches!(source, Source::File(_) | Source::Environment)
            && stray_characters("backup", path, source).is_none();
        Location::new(path, is_stored, &self.data_dir.value)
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

/// Clears the paths that are turned off. Earlier releases took the word as a name, so it stays one
/// if that path exists, or if the node could not start without it. For `backup`, which creates its
/// directory, the synonyms of `off` stay names too.
pub(super) fn apply_off(config: &mut Settings) {
    let Settings { backup, via_roots, light, security, .. } = config;
    via_roots.value.take_if(|path| is_off(&path.to_string_lossy()) && !path.is_file());
    if backup.value.is_none() {
        // An empty value may be an unset shell variable, and must not forget the target.
        backup.source = Source::Default;
    }
    let is_needed =
        |path: &Path| path.is_dir() || path.is_symlink() || security.value >= Security::Production;
    let is_switch = |text: &str| text.eq_ignore_ascii_case(OFF) && !is_needed(Path::new(text));
    backup.value.take_if(|text| if light.value { is_off(text) } else { is_switch(text) });
}

/// Warns of a `backup` that reads like a switch, but is used as a directory.
fn switch_warning(config: &Settings) -> Option<String> {
    let text = config.backup.value.as_ref()?;
    let advice = if is_on(text) {
        "; give the full path of one on another disk"
    } else if !is_off(text) {
        return None;
    } else if config.security.value >= Security::Production {
        ", because `security` requires backups; give a full path, or lower `security`"
    } else if !text.eq_ignore_ascii_case(OFF) {
        "; write off to turn backups off, or give its full path"
    } else {
        ", because it exists; rename it to turn backups off, or give its full path"
    };
    Some(format!("backup: {text:?} is used as a directory{advice} ({})", config.backup.source))
}

/// Examines the text of every path. The [`Location`] of `backup` finds its other mistakes.
pub(super) fn warnings(config: &Settings) -> Vec<String> {
    let mut warnings = Vec::from_iter(switch_warning(config));
    let backup = config.backup.value.as_deref();
    warnings
        .extend(backup.and_then(|path| stray_characters("backup", path, &config.backup.source)));
    let mut check = |name: &str, path: &str, source: &Source, must_be_full: bool| {
        if let Some(warning) = stray_characters(name, path, source) {
            warnings.push(warning);
        } else if let Some(it) =
            Mistake::find(path).filter(|it| must_be_full || *it != Mistake::Relative)
        {
            warnings.push(format!("{name}: {path:?} {}; {} ({source})", it.reason(), it.advice()));
        }
    };
    let Settings { data_dir, via_roots, plugins, .. } = config;
    check("data-dir", &data_dir.value.to_string_lossy(), &data_dir.source, false);
    if let Some(path) = &via_roots.value {
        // The full path of a flag or variable is remembered.
        let is_in_file = matches!(via_roots.source, Source::File(_));
        check("via_roots", &path.to_string_lossy(), &via_roots.source, is_in_file);
    }
    for plugin in plugins.value.iter().filter(|plugin| plugin.enabled) {
        // A relative program is found in the plugin's own directory.
        let program = plugin.run.first().map_or("", String::as_str);
        check(&format!("plugin {}: run", plugin.name), program, &plugins.source, false);
    }
    warnings
}

/// Warns of quotes or spaces around a path, which `docker run --env-file` and `cmd.exe` keep.
fn stray_characters(name: &str, path: &str, source: &Source) -> Option<String> {
    let trimmed = path.trim_matches(' ');
    // A directory may follow the closing quote, as in the default under `XDG_DATA_HOME`.
    let unquoted = match trimmed.strip_prefix(QUOTES).and_then(|rest| rest.rsplit_once(QUOTES)) {
        Some((inside, after)) => format!("{inside}{after}"),
        // Windows reads the argument `"D:\games\"` as `D:\games"`.
        None => trimmed.trim_matches('"').to_owned(),
    };
    let stray = if unquoted == trimmed { "outer spaces" } else { "quotes" };
    let advice = if unquoted.is_empty() {
        "omit the setting".into()
    } else {
        format!("write {unquoted} without them")
    };
    (unquoted != path).then(|| {
        format!("{name}: the {stray} in `{path}` are part of the path; {advice} ({source})")
    })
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
    fn mistaken_paths_load_with_a_warning() {
        let cases = [
            ("smb://nas/node", "", "data-dir: \"smb://nas/node\" looks like the address"),
            ("node", "via_roots = 'roots.pem'", "via_roots: \"roots.pem\" depends on the working"),
            ("node", r#"via_roots = "D:\roots.pem""#, r#"via_roots: "D:\roots.pem" contains a"#),
            (
                "node",
                "[[plugin]]\nname = 'a'\nrun = ['$HOME/a']",
                "plugin a: run: \"$HOME/a\" starts",
            ),
        ];
        for (data_dir, file, start) in cases {
            let warnings = load(data_dir, file).unwrap().warnings;
            assert!(matches!(&warnings[..], [only] if only.starts_with(start)), "{warnings:?}");
        }
        let ordinary = "via_roots = '/roots.pem'\n[[plugin]]\nname = 'a'\nrun = ['./a']";
        assert_eq!(load("node", ordinary).unwrap().warnings, [""; 0]);
    }

    #[test]
    fn quotes_and_spaces_around_a_path_cause_a_warning_with_the_right_form() {
        let warnings = |name: &str, value: &str| {
            let variables = [("HOME".into(), "/home".into()), (name.into(), value.into())];
            let loaded = explain_with(Overrides::default(), variables, &|_| Ok(String::new())).0;
            let LoadedSettings { settings, mut warnings } = loaded.unwrap();
            warnings.extend(settings.backup_location().and_then(|it| it.relative_remark()));
            warnings
        };
        for (name, value, advice) in [
            ("BITCRAPS_DATA_DIR", "\"/a b\"", "write /a b without"),
            ("BITCRAPS_DATA_DIR", "/a\"", "write /a without"),
            ("BITCRAPS_DATA_DIR", "/a ", "write /a without"),
            ("XDG_DATA_HOME", "'/a'", "write /a/bitcraps without"),
            ("BITCRAPS_BACKUP", "“/Sam's”", "write /Sam's without"),
            ("BITCRAPS_BACKUP", "\"\"", "omit the setting"),
            ("BITCRAPS_VIA_ROOTS", "'/a.pem'", "write /a.pem without"),
        ] {
            let warnings = warnings(name, value);
            assert!(matches!(&warnings[..], [only] if only.contains(advice)), "{warnings:?}");
        }
        for path in ["/Sam's game", "/friends'", "'90s"] {
            assert_eq!(warnings("BITCRAPS_DATA_DIR", path), [""; 0]);
        }
    }

    #[test]
    fn switch_is_a_path_only_with_a_warning() {
        for (file, target, is_off) in [
            ("backup = 'off'", None, true),
            ("backup = 'false'", Some("false"), false),
            // For every optional setting, TOML's `false` means unset.
            ("backup = false", None, false),
            ("backup = 'None'", Some("None"), false),
            ("backup = 'off'\nlight = true", None, true),
            ("backup = ''", None, false),
            ("via_roots = 'off'", None, false),
            ("backup = 'on'", Some("on"), false),
            ("backup = 'off'\nsecurity = 'production'", Some("off"), false),
        ] {
            let LoadedSettings { settings, warnings } = load("node", file).unwrap();
            assert_eq!(settings.backup.value.as_deref(), target, "{file}");
            assert_eq!(settings.is_backup_off(), is_off, "{file}");
            assert_eq!(settings.via_roots.value, None);
            assert_eq!(warnings.len(), usize::from(target.is_some()), "{warnings:?}");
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
