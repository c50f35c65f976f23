//! The options of the last `host`, which advice repeats so that a game continues as it was.
//!
//! They travel with backups and exports, so they name no path and no secret. `--backup` is not among
//! them: its place is remembered by itself, and may differ on another computer. No start applies them,
//! but a night that continues accepts an option that is merely repeated.
//!
//! The file has a line for each option: `--flag`, `--flag=value`, or `=name` for the game's name.

use bitcraps_protocol::craps::spoken::odds_multiples;

use crate::backup::location::remembered;
use crate::data_dir::layout::{HOST_OPTIONS, HOST_RULES};
use crate::data_dir::{DataDir, DataDirError};

/// The value of `--rules` that stands for the data directory's copy of a rules file, and its name.
pub const RULES_COPY: &str = HOST_RULES;

/// The settings that no longer exist, stored by 0.8.0 here or in `bitcraps.toml`. Both still open.
pub const RETIRED_SETTINGS: [&str; 3] = ["first_rules", "strict_idempotency", "withdraw_invalid"];

/// The flags that are never stored, nor read from a file.
const OMITTED: [&[&str]; 5] = [
    // They belong to the caller.
    &["data-dir", "config", "json", "log", "log-format"],
    // They are meant for one start.
    &["accept-lost-journal", "new-link", "new-night", "no-approve", "found", "isolated"],
    // The network keeps what its first start has chosen.
    &["private", "public"],
    // They are remembered in other files.
    &["backup", "via", "via-roots", "remove-dealers"],
    // No game starts with them.
    &["light", "help"],
];

/// Returns the unquoted words after `host`, with the game's name first; none if they are unknown.
pub fn stored(data_dir: &DataDir) -> Vec<String> {
    read(data_dir).iter().flat_map(|option| option.words(data_dir)).collect()
}

/// One option of `host`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostOption {
    /// The flag without its dashes; empty for the game's name.
    pub flag: String,
    /// Its value, unless it is a switch.
    pub value: Option<String>,
}

impl HostOption {
    /// Returns an option that has a value.
    pub fn new(flag: &str, value: &str) -> Self {
        Self { flag: flag.into(), value: Some(value.into()) }
    }

    /// Returns whether the option may be stored and printed.
    pub fn is_repeatable(&self) -> bool {
        let Self { flag, value } = self;
        let value = value.as_deref().unwrap_or_default();
        let has_secret = value.contains("token=")
            || value.split_once("://").is_some_and(|(_, rest)| rest.contains('@'));
        let is_valid = match flag.as_str() {
            "" => !value.is_empty() && !value.starts_with('-'),
            flag => flag.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'-'),
        };
        let is_omitted = OMITTED.iter().any(|group| group.contains(&flag.as_str()));
        is_valid && !is_omitted && !has_secret && !value.contains(char::is_control)
    }

    /// Returns whether this is `--rules` with [`RULES_COPY`].
    pub fn is_rules_copy(&self) -> bool {
        self.flag == "rules" && self.value.as_deref() == Some(RULES_COPY)
    }

    /// Returns the unquoted words of the option for a game in `data_dir`.
    pub fn words(&self, data_dir: &DataDir) -> Vec<String> {
        let flag = format!("--{}", self.flag);
        match self.value.clone() {
            None => vec![flag],
            Some(name) if self.flag.is_empty() => vec![name],
            Some(name) if self.is_rules_copy() => vec![flag, full_path(data_dir, &name)],
            // A tournament's length is optional, so it is written as the help shows it.
            Some(value) if value.starts_with('-') || self.flag == "tournament" => {
                vec![format!("{flag}={value}")]
            }
            Some(value) => vec![flag, value],
        }
    }

    fn encode(&self) -> String {
        let dashes = if self.flag.is_empty() { "" } else { "--" };
        let value = self.value.as_ref().map(|value| format!("={value}")).unwrap_or_default();
        format!("{dashes}{}{value}\n", self.flag)
    }

    fn decode(line: &str) -> Option<Self> {
        let line = if line.starts_with('=') { line } else { line.strip_prefix("--")? };
        Some(match line.split_once('=') {
            Some((flag, value)) => Self::new(flag, value),
            None => Self { flag: line.into(), value: None },
        })
    }
}

/// Returns the stored options, without those that cannot be read.
pub fn read(data_dir: &DataDir) -> Vec<HostOption> {
    let text = data_dir.read(HOST_OPTIONS).ok().flatten().unwrap_or_default();
    let mut options: Vec<_> = text.lines().filter_map(HostOption::decode).collect();
    let has_copy = data_dir.directory().join(RULES_COPY).is_file();
    options.retain(|option| option.is_repeatable() && (has_copy || !option.is_rules_copy()));
    // A start refuses an interval without a target.
    options.retain(|option| option.flag != "backup-every" || remembered(data_dir).is_some());
    options.sort_by_key(|option| !option.flag.is_empty());
    upgrade(options)
}

/// Rewrites options stored by 0.7.0 or 0.8.0 that `host` refuses, with the meaning that they had.
fn upgrade(mut options: Vec<HostOption>) -> Vec<HostOption> {
    let has = |options: &[HostOption], flag| options.iter().any(|option| option.flag == flag);
    if has(&options, "fair") && !has(&options, "tournament") {
        options.push(HostOption::new("tournament", "8"));
    }
    let is_tournament = has(&options, "tournament");
    options.retain(|option| match option.flag.as_str() {
        "fair" => false,
        "rolls" | "rebuys" => !is_tournament,
        flag => !RETIRED_SETTINGS.contains(&&*flag.replace('-', "_")),
    });
    for HostOption { flag, value } in &mut options {
        let Some(value) = value else { continue };
        let upgraded = match flag.as_str() {
            "expires" | "session-timeout" | "backup-every" => {
                value.trim().parse().ok().map(|seconds: u64| format!("{seconds}s"))
            }
            "odds" => listed_odds(value),
            _ => None,
        };
        if let Some(upgraded) = upgraded {
            *value = upgraded;
        }
    }
    options
}

/// Spells out the three multiples that 0.8.0 took from `123x` or `2 1/2x`.
fn listed_odds(text: &str) -> Option<String> {
    if odds_multiples(text).is_some() || text.contains(['.', '½']) {
        return None;
    }
    let digits = text.split(|symbol: char| !symbol.is_ascii_digit());
    match digits.filter_map(|part| part.parse().ok()).collect::<Vec<u32>>()[..] {
        [all] => Some(format!("{all}-{all}-{all}x")),
        [four, five, six] => Some(format!("{four}-{five}-{six}x")),
        _ => None,
    }
}

/// Replaces the stored options with those of `options` that are repeatable.
pub fn write(data_dir: &DataDir, options: &[HostOption]) -> Result<(), DataDirError> {
    let lines = options.iter().filter(|option| option.is_repeatable()).map(HostOption::encode);
    update(data_dir, HOST_OPTIONS, &lines.collect::<String>())
}

/// Replaces the file `name`, unless it has `text` already.
pub fn update(data_dir: &DataDir, name: &str, text: &str) -> Result<(), DataDirError> {
    if data_dir.read(name).ok().flatten().as_deref() == Some(text) {
        return Ok(());
    }
    data_dir.write(name, text.as_bytes())
}

/// Returns the path of the file `name` in a form that does not depend on the working directory.
pub fn full_path(data_dir: &DataDir, name: &str) -> String {
    let path = data_dir.directory().join(name);
    std::path::absolute(&path).unwrap_or(path).display().to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    const UNSAFE: &str = "--accept-lost-journal\n--data-dir=/x\n--via=a.example\n=--new-link\n--\n\
        --peers=k@a.example?token=t\n--web-url=https://me:word@a.example/\n--as=\u{1b}[2J\n--a b\n";

    #[test]
    fn words_return_as_they_were_typed() {
        let home = tempfile::tempdir().unwrap();
        let data_dir = DataDir::new(home.path());
        assert_eq!(stored(&data_dir), [""; 0]);
        let lobby = HostOption { flag: "lobby".into(), value: None };
        let [min, player, name] = [("min", "5"), ("as", "-a=b"), ("", "anna's = night")]
            .map(|(flag, value)| HostOption::new(flag, value));
        write(&data_dir, &[min, lobby, player, name]).unwrap();
        assert_eq!(stored(&data_dir), ["anna's = night", "--min", "5", "--lobby", "--as=-a=b"]);
    }

    #[test]
    fn secrets_and_dangerous_flags_are_neither_written_nor_read() {
        let home = tempfile::tempdir().unwrap();
        let data_dir = DataDir::new(home.path());
        let options: Vec<_> = UNSAFE.lines().map(|it| HostOption::decode(it).unwrap()).collect();
        write(&data_dir, &options).unwrap();
        assert_eq!(data_dir.read(HOST_OPTIONS).unwrap().unwrap(), "");
        data_dir.write(HOST_OPTIONS, format!("{UNSAFE}damage\n--lobby\n").as_bytes()).unwrap();
        assert_eq!(stored(&data_dir), ["--lobby"]);
    }

    #[test]
    fn options_stored_by_0_8_0_keep_their_meaning() {
        let home = tempfile::tempdir().unwrap();
        let data_dir = DataDir::new(home.path());
        data_dir.write(HOST_OPTIONS, b"--backup-every=5m\n--lobby\n").unwrap();
        assert_eq!(stored(&data_dir), ["--lobby"]);
        crate::rescue::remember_target(&data_dir, home.path()).unwrap();
        for (file, expected) in [
            ("--fair\n--rolls=50\n--expires=12\n", "--expires 12s --tournament=8"),
            ("--tournament=4\n--fair\n--rebuys=1\n--private\n", "--tournament=4"),
            ("--tournament=8\n=3\n", "3 --tournament=8"),
            ("--rolls=50\n--expires=2d\n", "--rolls 50 --expires 2d"),
            ("--strict-idempotency=on\n--withdraw-invalid=on\n--lobby\n", "--lobby"),
            ("--backup-every=5\n--odds=2 1/2x\n", "--backup-every 5s --odds 2-1-2x"),
            ("--odds=123x\n", "--odds 123-123-123x"),
            ("--odds=2.5x\n", "--odds 2.5x"),
        ] {
            data_dir.write(HOST_OPTIONS, file.as_bytes()).unwrap();
            assert_eq!(stored(&data_dir).join(" "), expected);
        }
    }

    #[test]
    fn rules_file_follows_its_data_directory() {
        let home = tempfile::tempdir().unwrap();
        let [old, new] = ["old", "new"].map(|name| home.path().join(name));
        std::fs::create_dir(&old).unwrap();
        let data_dir = DataDir::new(&old);
        write(&data_dir, &[HostOption::new("rules", RULES_COPY)]).unwrap();
        assert_eq!(stored(&data_dir), [""; 0], "a command without its file would fail");
        update(&data_dir, RULES_COPY, "{}").unwrap();
        std::fs::rename(old, &new).unwrap();
        let copy = new.join(RULES_COPY);
        assert_eq!(stored(&DataDir::new(&new)), ["--rules", copy.to_str().unwrap()]);
    }
}
