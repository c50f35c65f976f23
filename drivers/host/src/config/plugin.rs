//! `[[plugin]]` tables in the configuration file: child processes of the node.

use std::collections::BTreeMap;
use std::fmt;

use bitcraps_store::files::check_name;

use super::layer::{Setting, Value, items};
use super::load::{similar, value_of};

const MAX_PLUGINS: usize = 32;
/// The maximum length of a plugin's name, which is used as a directory name.
const MAX_NAME_BYTES: usize = 32;
/// The name of the plugin tables in the configuration file.
pub(super) const PLUGIN: &str = "plugin";

/// A child process that receives the node's events and has limited access to its API.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Plugin {
    /// The name, which also names its directory under `plugins` in the data directory.
    pub name: String,
    /// The program and its arguments.
    pub run: Vec<String>,
    /// The permissions.
    pub rights: Rights,
    /// The environment variables.
    pub environment: BTreeMap<String, String>,
    /// Whether the node starts the plugin.
    pub enabled: bool,
}

/// The permissions of a plugin.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Rights {
    /// Allows reading tables, accounts and the node's status.
    pub read: bool,
    /// Allows reading and sending chat messages.
    pub chat: bool,
    /// Allows sitting at tables and betting, up to this loss limit in chips.
    pub play: Option<u64>,
}

impl fmt::Display for Rights {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let play = self.play.map(|budget| format!("play with {budget} chips"));
        let names = [self.read.then(|| "read".into()), self.chat.then(|| "chat".into()), play];
        let names: Vec<String> = names.into_iter().flatten().collect();
        formatter.write_str(if names.is_empty() { "no rights" } else { "" })?;
        formatter.write_str(&names.join(", "))
    }
}

impl fmt::Display for Plugin {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, run, rights, enabled, .. } = self;
        let off = if *enabled { "" } else { ", off" };
        write!(formatter, "{name}: {} ({rights}{off})", run.join(" "))
    }
}

/// Parses the `[[plugin]]` tables. Returns the valid plugins and all errors.
pub(super) fn read(value: toml::Value) -> (Vec<Plugin>, Vec<String>) {
    let tables = match value {
        toml::Value::Array(tables) => tables,
        // Accept `[plugin]`, a common typo for `[[plugin]]`.
        table @ toml::Value::Table(_) => vec![table],
        _ => return (Vec::new(), vec![format!("{PLUGIN}: begin each one with [[{PLUGIN}]]")]),
    };
    let (mut plugins, mut problems) = (Vec::<Plugin>::new(), Vec::new());
    if tables.len() > MAX_PLUGINS {
        problems.push(format!("{PLUGIN}: at most {MAX_PLUGINS} plugins are allowed"));
    }
    for (number, table) in (1..).zip(tables) {
        let toml::Value::Table(table) = table else {
            problems.push(format!("{PLUGIN} {number}: begin it with [[{PLUGIN}]]"));
            continue;
        };
        let name = table.get("name").and_then(|name| name.as_str()).map(Into::into);
        let label = name.unwrap_or_else(|| number.to_string());
        match plugin(table) {
            Ok(plugin)
                if plugins.iter().any(|other| is_same_directory(&other.name, &plugin.name)) =>
            {
                problems.push(format!("{PLUGIN} {label}: duplicate name"));
            }
            Ok(plugin) => plugins.push(plugin),
            Err(reasons) => {
                problems.extend(reasons.iter().map(|why| format!("{PLUGIN} {label}: {why}")));
            }
        }
    }
    (plugins, problems)
}

fn is_same_directory(one: &str, other: &str) -> bool {
    if cfg!(windows) { one.eq_ignore_ascii_case(other) } else { one == other }
}

fn plugin(table: toml::Table) -> Result<Plugin, Vec<String>> {
    let mut plugin = Plugin {
        name: String::new(),
        run: Vec::new(),
        rights: Rights { read: true, ..Rights::default() },
        environment: BTreeMap::new(),
        enabled: true,
    };
    let (mut plays, mut budget, mut problems) = (false, None, Vec::new());
    for (key, value) in table {
        let read = match key.as_str() {
            "name" => text(value).and_then(|name| {
                let is_plain = |it: char| it.is_ascii_alphanumeric() || matches!(it, '-' | '_');
                if name.is_empty() || name.len() > MAX_NAME_BYTES || !name.chars().all(is_plain) {
                    return Err(format!("must be 1 to {MAX_NAME_BYTES} letters, digits, - or _"));
                }
                check_name(name.as_ref()).map_err(|error| error.to_string())?;
                plugin.name = name;
                Ok(())
            }),
            "run" => words(value, "run").map(|run| plugin.run = run),
            "rights" => list(value).and_then(|names| {
                plugin.rights = Rights::default();
                for name in names {
                    match name.as_str() {
                        "read" => plugin.rights.read = true,
                        "chat" => plugin.rights.chat = true,
                        "play" => plays = true,
                        _ => return Err(format!("{name:?} is neither read, chat nor play")),
                    }
                }
                Ok(())
            }),
            "budget" => text(value).and_then(|text| {
                budget = Some(chips(&text).ok_or(format!("{text:?} is not a number of chips"))?);
                Ok(())
            }),
            "environment" => variables(value).map(|all| plugin.environment = all),
            "enabled" => match value_of(value) {
                Ok(Value::Switch(is_on)) => Ok(is_on),
                Ok(Value::Text(text)) if text == "on" || text == "off" => Ok(text == "on"),
                _ => Err("must be true or false".into()),
            }
            .map(|is_on| plugin.enabled = is_on),
            _ if Setting::named(&key).is_some() => {
                Err(format!("is a node setting: move it above the first [[{PLUGIN}]]"))
            }
            _ => {
                let known = ["name", "run", "rights", "budget", "environment", "enabled"];
                let hint = similar(&key, known.into_iter());
                let hint = hint.map_or(String::new(), |hint| format!("; did you mean {hint}?"));
                Err(format!("unknown key{hint}"))
            }
        };
        if let Err(reason) = read {
            problems.push(format!("{key}: {reason}"));
        }
    }
    if plugin.name.is_empty() && problems.iter().all(|it| !it.starts_with("name:")) {
        problems.push("name: is missing".into());
    }
    if plugin.run.is_empty() && problems.iter().all(|it| !it.starts_with("run:")) {
        problems.push("run: is missing: the program and its arguments".into());
    }
    match (plays, budget) {
        (true, Some(chips)) => plugin.rights.play = Some(chips),
        (true, None) if problems.is_empty() => {
            problems.push("budget: is missing: set the maximum chips it may lose".into());
        }
        (false, Some(_)) => problems.push("budget: requires play in rights".into()),
        (true, None) | (false, None) => {}
    }
    if problems.is_empty() { Ok(plugin) } else { Err(problems) }
}

/// Parses a positive amount whose digits may be grouped. In `10,50`, the comma is a decimal point.
fn chips(text: &str) -> Option<u64> {
    let text = text.replace(['_', ' ', '$'], "");
    let groups: Vec<&str> = text.split(',').filter(|group| !group.is_empty()).collect();
    let is_whole = !matches!(groups[..], [_, .., last] if last.len() < 3);
    groups.concat().parse().ok().filter(|chips| is_whole && *chips > 0)
}

fn text(value: toml::Value) -> Result<String, String> {
    match value_of(value) {
        Ok(Value::Text(text)) => Ok(text),
        _ => Err("must be a string".into()),
    }
}

fn list(value: toml::Value) -> Result<Vec<String>, String> {
    match value_of(value) {
        Ok(Value::List(texts)) => Ok(texts),
        Ok(Value::Text(text)) => Ok(items(&text)),
        _ => Err("must be a list of strings".into()),
    }
}

/// Parses a command given as a list, or as a string without quotes or backslashes.
fn words(value: toml::Value, key: &str) -> Result<Vec<String>, String> {
    let words = match value_of(value) {
        Ok(Value::List(words)) => words,
        Ok(Value::Text(text)) if text.contains(['"', '\'', '\\']) => {
            return Err(format!("use a list: {key} = [\"program\", \"an argument\"]"));
        }
        Ok(Value::Text(text)) => text.split_whitespace().map(Into::into).collect(),
        _ => return Err("must be a list of strings".into()),
    };
    if words.first().is_none_or(String::is_empty) || words.iter().any(|it| it.contains('\0')) {
        return Err("must name a program".into());
    }
    Ok(words)
}

fn variables(value: toml::Value) -> Result<BTreeMap<String, String>, String> {
    let toml::Value::Table(table) = value else {
        return Err("must be a table such as { NAME = \"value\" }".into());
    };
    let pair = |(name, value): (String, toml::Value)| {
        if name.is_empty() || name.contains(['=', '\0']) {
            return Err(format!("{name:?} is not a valid variable name"));
        }
        match text(value) {
            Ok(value) if !value.contains('\0') => Ok((name, value)),
            _ => Err(format!("{name} must be a string")),
        }
    };
    table.into_iter().map(pair).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_decimal_comma_does_not_multiply_a_budget() {
        let budgets = ["$ 1,050", "1,00,000", "10,50", "1,5", "0"].map(chips);
        assert_eq!(budgets, [Some(1050), Some(100_000), None, None, None]);
    }

    #[test]
    fn other_separators_group_a_budget_freely() {
        assert_eq!(["10_00", "1 00 00", "5_0$"].map(chips), [Some(1000), Some(10_000), Some(50)]);
    }

    fn read_all(text: &str) -> (Vec<Plugin>, Vec<String>) {
        read(text.parse::<toml::Table>().unwrap().remove(PLUGIN).unwrap())
    }

    #[test]
    fn plugins_are_parsed_leniently() {
        let (plugins, problems) = read_all(
            "[[plugin]]\nname = 'ledger'\nrun = 'python3 ledger.py'\n\
             [[plugin]]\nname = 'molly'\nrun = ['play it', 'x y']\nrights = 'read, play'\n\
             budget = '1,000'\nenabled = false\nenvironment = { A = 1 }",
        );
        assert_eq!(problems, Vec::<String>::new());
        let shown = plugins.iter().map(ToString::to_string).collect::<Vec<_>>();
        assert_eq!(
            shown,
            [
                "ledger: python3 ledger.py (read)",
                "molly: play it x y (read, play with 1000 chips, off)"
            ]
        );
        assert_eq!(plugins[1].run, ["play it", "x y"]);
        assert_eq!(plugins[1].environment["A"], "1");
        assert_eq!(read_all("[plugin]\nname = 'a'\nrun = 'b'").0.len(), 1);
    }

    #[test]
    fn each_invalid_key_has_a_specific_error() {
        let cases = [
            ("name = 'a'", "plugin a: run: is missing: the program and its arguments"),
            ("run = 'a'", "plugin 1: name: is missing"),
            (
                "name = '../a'\nrun = 'a'",
                "plugin ../a: name: must be 1 to 32 letters, digits, - or _",
            ),
            (
                "name = 'a'\nrun = \"a 'b c'\"",
                "plugin a: run: use a list: run = [\"program\", \"an argument\"]",
            ),
            (
                "name = 'a'\nrun = 'a'\nright = 'read'",
                "plugin a: right: unknown key; did you mean rights?",
            ),
            (
                "name = 'a'\nrun = 'a'\nlan = false",
                "plugin a: lan: is a node setting: move it above the first [[plugin]]",
            ),
            (
                "name = 'a'\nrun = 'a'\nrights = ['pay']",
                "plugin a: rights: \"pay\" is neither read, chat nor play",
            ),
            (
                "name = 'a'\nrun = 'a'\nrights = ['play']",
                "plugin a: budget: is missing: set the maximum chips it may lose",
            ),
            ("name = 'a'\nrun = 'a'\nbudget = 5", "plugin a: budget: requires play in rights"),
        ];
        for (text, expected) in cases {
            assert_eq!(
                read_all(&format!("[[plugin]]\n{text}")),
                (Vec::new(), vec![expected.into()])
            );
        }
        let twice = "[[plugin]]\nname = 'a'\nrun = 'a'\n".repeat(2);
        assert_eq!(read_all(&twice).1, ["plugin a: duplicate name"]);
    }
}
