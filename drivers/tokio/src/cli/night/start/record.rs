//! Records the options and the house rules of a start, and reports rules that differ from the last
//! night's. The chain forgets a table's rules when it closes.

use bitcraps_host::data_dir::layout::NIGHT_RULES;
use bitcraps_host::host_options::{self, HostOption, RULES_COPY};
use bitcraps_protocol::craps::Rules;
use bitcraps_tokio::data_dir::{DataDir, DataDirError};
use bitcraps_tokio::house::House;
use clap::Parser;

use super::plan::without_additions;
use crate::cli::args::{Host, HouseOptions};
use crate::cli::game::condition::main_rules;
use crate::cli::house_rules::{has_rules_file, house_rules};
use crate::cli::shell;

/// The flags of [`HouseOptions`].
const HOUSE: [&str; 5] = ["min", "max", "odds", "betting-time", "rules"];
/// The name, and the flags that say nothing about the game. A start with only these is a bare one.
const INCIDENTAL: [&str; 5] = ["", "no-qr", "open", "peers", "backup-every"];

/// A start of `host` that has its table.
pub(super) struct Record<'a> {
    pub(super) data_dir: &'a DataDir,
    pub(super) host: &'a Host,
    /// The rules that the options ask for.
    pub(super) wanted: &'a Rules,
    /// The rules of tonight's table.
    pub(super) table: &'a Rules,
    /// The number of the game's night before this start.
    pub(super) last_night: Option<u32>,
    /// The rules of that night's table, if it was still open.
    pub(super) open_table: Option<&'a Rules>,
}

/// The files that record a start.
pub(super) struct Files {
    data_dir: DataDir,
    /// The names and contents of rules files, in the order in which they must be written.
    rules: Vec<(String, Rules)>,
    options: Vec<HostOption>,
}

#[derive(Parser)]
struct HouseCommand {
    #[command(flatten)]
    house: HouseOptions,
}

impl Record<'_> {
    /// Returns the files to write, and a warning if the rules have changed.
    pub(super) fn prepare(&self) -> (Files, Option<String>) {
        let stored = host_options::read(self.data_dir);
        let options = self.options(&stored);
        let mut rules = Vec::new();
        let warning = self.change(&stored, &options, &mut rules);
        if has_rules_file(&self.host.house) {
            rules.push((RULES_COPY.into(), self.wanted.clone()));
        }
        rules.push((NIGHT_RULES.into(), self.table.clone()));
        (Files { data_dir: self.data_dir.clone(), rules, options }, warning)
    }

    /// Returns the options to store. A bare start keeps the `stored` ones, and so does a table that
    /// keeps its rules.
    fn options(&self, stored: &[HostOption]) -> Vec<HostOption> {
        let Host { typed, house, .. } = self.host;
        let mut typed: Vec<_> = typed.clone();
        for option in typed.iter_mut().filter(|it| it.flag == "rules" && has_rules_file(house)) {
            option.value = Some(RULES_COPY.into());
        }
        typed.retain(HostOption::is_repeatable);
        let is_bare = typed.iter().all(|option| INCIDENTAL.contains(&option.flag.as_str()));
        let keeps_rules = *house == HouseOptions::default() && self.open_table.is_some();
        let mut kept = stored.to_vec();
        kept.retain(|old| {
            (is_bare || keeps_rules && is_house(old)) && typed.iter().all(|it| it.flag != old.flag)
        });
        let mut options = [kept, typed].concat();
        options.sort_by_key(|option| !option.flag.is_empty());
        options
    }

    /// Returns the warning if the rules have changed, and then adds the last night's to `files`.
    fn change(
        &self,
        stored: &[HostOption],
        options: &[HostOption],
        files: &mut Vec<(String, Rules)>,
    ) -> Option<String> {
        let night = self.last_night?;
        let last = self.open_table.cloned().or_else(|| self.read(NIGHT_RULES))?;
        // Only a file sets what a plan would otherwise add.
        let is_exact =
            has_rules_file(&self.host.house) || self.read(RULES_COPY).as_ref() == Some(&last);
        let comparable = |it: &Rules| if is_exact { it.clone() } else { without_additions(it) };
        let is_tonight = |rules: &Rules| comparable(rules) == comparable(self.table);
        let follows_advice = self.open_table.is_some()
            && self.read(&file_of(night.saturating_sub(1))).is_some_and(|it| is_tonight(&it));
        if is_tonight(&last) || follows_advice {
            return None;
        }
        let changes = differences(&last, self.table);
        let warning = format!("warning: the house rules differ from the last night's: {changes}.");
        files.push((file_of(night), last.clone()));
        let mut house: Vec<_> = stored.iter().filter(|option| is_house(option)).cloned().collect();
        if house.is_empty() {
            // Without any, an open table would keep its rules.
            house.push(HostOption::new("rules", Rules::PRESETS[0]));
        }
        if self.rules_of(&house).is_none_or(|it| without_additions(&it) != without_additions(&last))
            || without_additions(&last) == without_additions(self.table)
        {
            let path = host_options::full_path(self.data_dir, &file_of(night));
            house = vec![HostOption::new("rules", &path)];
        }
        if self.host.bots > 0 {
            // Bots take part at once, and a night that has begun keeps its rules.
            house.push(HostOption { flag: "new-night".into(), value: None });
        }
        let backup = self.host.typed.iter().filter(|option| option.flag == "backup");
        let all = options.iter().filter(|option| !is_house(option)).chain(&house).chain(backup);
        let command = shell::host_command(all.flat_map(|option| option.words(self.data_dir)));
        Some(format!("{warning}\nTo bring them back, type quit, and start again with: {command}"))
    }

    /// Returns the rules of `house`, unless they come from a file, which this start may replace.
    fn rules_of(&self, house: &[HostOption]) -> Option<Rules> {
        let words = house.iter().flat_map(|option| option.words(self.data_dir));
        let parsed = HouseCommand::try_parse_from(std::iter::once("host".into()).chain(words));
        house_rules(&parsed.ok().filter(|it| !has_rules_file(&it.house))?.house).ok()
    }

    fn read(&self, name: &str) -> Option<Rules> {
        read_rules(self.data_dir, name)
    }
}

/// Returns the house rules of the game's latest night, if they are stored.
pub(super) fn night_rules(data_dir: &DataDir) -> Option<Rules> {
    read_rules(data_dir, NIGHT_RULES)
}

fn read_rules(data_dir: &DataDir, name: &str) -> Option<Rules> {
    House::read(data_dir.read(name).ok()??.as_bytes()).ok()
}

impl Files {
    /// Writes those that differ. It stops at an error, so that no rules are replaced without a copy.
    pub(super) fn write(&self) -> Result<(), DataDirError> {
        for (name, rules) in &self.rules {
            let json =
                serde_json::to_string_pretty(&House::of(rules)).expect("rules are plain data");
            host_options::update(&self.data_dir, name, &(json + "\n"))?;
        }
        host_options::write(&self.data_dir, &self.options)
    }
}

fn is_house(option: &HostOption) -> bool {
    HOUSE.contains(&option.flag.as_str())
}

/// Returns the name of the file with the rules of a `night` whose successor had others.
fn file_of(night: u32) -> String {
    format!("night-rules-{night}.json")
}

/// Names the changes that players notice first.
fn differences(old: &Rules, new: &Rules) -> String {
    let changed = main_rules(old).into_iter().zip(main_rules(new)).filter(|(old, new)| old != new);
    let changes: Vec<_> =
        changed.map(|((term, old), (_, new))| format!("{term}{new} (was {old})")).collect();
    if changes.is_empty() { "other payouts or limits".into() } else { changes.join(", ") }
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;
    use crate::cli::args::{Cli, Command};

    /// A game without a node.
    struct Game {
        home: tempfile::TempDir,
        night: Option<u32>,
        table: Option<Rules>,
    }

    impl Game {
        fn new() -> Self {
            Self { home: tempfile::tempdir().unwrap(), night: None, table: None }
        }

        /// Begins a night, and returns the changes and the options that its warning names.
        fn host(&mut self, line: &str) -> Option<[String; 2]> {
            let words = shlex::split(&format!("bitcraps host {line}")).unwrap();
            let matches = Cli::command().try_get_matches_from(words).unwrap();
            let Command::Host(host) = Cli::of(matches).unwrap().command else { panic!("{line}") };
            let wanted = house_rules(&host.house).unwrap();
            let kept = self.table.clone().filter(|_| host.house == HouseOptions::default());
            let table = kept.unwrap_or_else(|| wanted.clone());
            let record = Record {
                data_dir: &DataDir::new(self.home.path()),
                host: &host,
                wanted: &wanted,
                table: &table,
                last_night: self.night,
                open_table: self.table.as_ref(),
            };
            let (files, warning) = record.prepare();
            files.write().unwrap();
            self.night = Some(self.night.unwrap_or(0) + 1);
            self.table = Some(table);
            let (changes, command) = warning.as_ref()?.split_once(".\n").unwrap();
            let parts = [changes.split_once("night's: "), command.split_once(" host ")];
            Some(parts.map(|part| part.unwrap().1.to_owned()))
        }

        fn stored(&self) -> String {
            host_options::stored(&DataDir::new(self.home.path())).join(" ")
        }
    }

    #[test]
    fn house_flags_are_those_of_the_parser() {
        let command = HouseCommand::command();
        assert_eq!(Vec::from_iter(command.get_arguments().filter_map(|it| it.get_long())), HOUSE);
    }

    #[test]
    fn options_replace_the_stored_ones_unless_the_start_is_bare() {
        let mut game = Game::new();
        game.host("--min=5 --new-link friday --peer a:1 --json --peers b:2 --lobby --web");
        assert_eq!(game.stored(), "friday --min 5 --peers a:1,b:2 --lobby --web on");
        game.host("--backup usb --peers c:3 --accept-lost-journal");
        assert_eq!(game.stored(), "friday --min 5 --lobby --web on --peers c:3");
        game.host("--bots 2");
        assert_eq!(game.stored(), "--min 5 --bots 2", "the open table has kept its minimum");
        game.table = None;
        game.host("--bots 3");
        assert_eq!(game.stored(), "--bots 3");
    }

    #[test]
    fn warning_names_the_changes_and_the_usual_command() {
        let mut game = Game::new();
        assert_eq!(game.host("'a b' --rolls 50 --rules crapless --min 5 --odds 10x"), None);
        game.table = None;
        let expected = [
            "standard (was crapless), minimum 1 (was 5), odds 3-4-5x (was 10x)",
            "'a b' --rolls 50 --rules crapless --min 5 --odds 10x --backup usb",
        ];
        assert_eq!(game.host("--backup usb").unwrap(), expected);
        game.table = None;
        assert_eq!(game.host(""), None);
    }

    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn printed_command_brings_back_any_rules_without_their_files() {
        let files = tempfile::tempdir().unwrap();
        let path = files.path().join("rules.json");
        let starts = ["", "--min 5", "--rules crapless", r#"{"max_seats": 5}"#, r#"{"odds": 2}"#];
        for number in 0..starts.len().pow(3) {
            let lines = [0, 1, 2].map(|at| starts[number / starts.len().pow(at) % starts.len()]);
            let mut game = Game::new();
            let [.., (last, warning)] = lines.map(|line| {
                std::fs::write(&path, line).unwrap();
                let file = format!("--rules {}", path.display());
                (game.table.take(), game.host(if line.starts_with('{') { &file } else { line }))
            });
            std::fs::remove_file(&path).unwrap();
            assert_eq!(warning.is_some(), lines[1] != lines[2], "{lines:?}");
            let command = warning.map_or_else(|| game.stored(), |[_, command]| command);
            if lines[1..] != [""; 2] {
                assert_eq!((game.host(&command), &game.table), (None, &last), "{lines:?}");
            }
        }
    }
}
