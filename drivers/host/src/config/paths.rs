//! Warnings about path settings that are valid, but probably do not name the intended place.

use bitcraps_store::backup::location::Location;
use bitcraps_store::path_mistake::Mistake;

use super::{Settings, Source};

impl Settings {
    /// Returns the backup target for further checks, if it is a directory.
    #[doc(hidden)]
    pub fn backup_location(&self) -> Option<Location> {
        let is_stored = matches!(self.backup.source, Source::File(_) | Source::Environment);
        Location::new(self.backup.value.as_ref()?, is_stored, &self.data_dir.value)
    }
}

/// Examines the text of every path but `backup`, whose [`Location`] knows more.
pub(super) fn warnings(config: &Settings) -> Vec<String> {
    let mut warnings = Vec::new();
    let mut check = |name: &str, path: &str, source: &Source, must_be_full: bool| {
        if let Some(it) = Mistake::find(path).filter(|it| must_be_full || *it != Mistake::Relative)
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
    fn invalid_escape_gets_advice_on_quotes() {
        let has_advice =
            |file| load("node", file).unwrap_err().to_string().contains("single quotes");
        assert!(has_advice(r#"backup = "C:\Users\Public""#));
        assert!(has_advice("lan = 'off'\nbackup = \"D:\\backups\\\"\nlinks = 3"));
        assert!(!has_advice("backup = 'D:\\backups'\nlinks = "));
    }
}
