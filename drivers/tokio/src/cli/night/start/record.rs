//! Records the options and the house rules of a start. The chain forgets a table's rules when it
//! closes.

use bitcraps_api::house::House;
use bitcraps_protocol::craps::Rules;
use bitcraps_store::data_dir::layout::NIGHT_RULES;
use bitcraps_store::data_dir::{DataDir, DataDirError};
use bitcraps_store::host_options;
use bitcraps_store::host_options::{HostOption, RULES_COPY};

use super::HouseRules;
use crate::cli::args::Host;
use crate::cli::house_rules::has_rules_file;

/// The flags of [`HouseOptions`](crate::cli::args::HouseOptions).
const HOUSE: [&str; 5] = ["min", "max", "odds", "betting-time", "rules"];
/// The name, and the flags that say nothing about the game. A start with only these is a bare one.
const INCIDENTAL: [&str; 5] = ["", "no-qr", "open", "peers", "backup-every"];

/// The contents of the files that record a start.
pub(super) struct Record {
    data_dir: DataDir,
    rules: Rules,
    /// Whether the start has named a rules file, of which the game keeps a copy.
    has_file: bool,
    options: Vec<HostOption>,
}

impl Record {
    pub(super) fn new(data_dir: &DataDir, host: &Host, house: &HouseRules) -> Self {
        let has_file = has_rules_file(&host.house);
        let mut typed = host.typed.clone();
        for option in typed.iter_mut().filter(|option| option.flag == "rules" && has_file) {
            option.value = Some(RULES_COPY.into());
        }
        typed.retain(HostOption::is_repeatable);
        let is_bare = typed.iter().all(|option| INCIDENTAL.contains(&option.flag.as_str()));
        let mut options = host_options::read(data_dir);
        options.retain(|old| {
            let is_house = HOUSE.contains(&old.flag.as_str());
            let lasts = if is_house { host.house.rules.is_none() } else { is_bare };
            lasts && typed.iter().all(|option| option.flag != old.flag)
        });
        options.extend(typed);
        options.sort_by_key(|option| !option.flag.is_empty());
        Self { data_dir: data_dir.clone(), rules: house.rules.clone(), has_file, options }
    }

    /// Writes the files that differ.
    pub(super) fn write(&self) -> Result<(), DataDirError> {
        let json = serde_json::to_string_pretty(&House::of(&self.rules));
        let json = json.expect("rules are plain data") + "\n";
        if self.has_file {
            host_options::update(&self.data_dir, RULES_COPY, &json)?;
        }
        host_options::update(&self.data_dir, NIGHT_RULES, &json)?;
        host_options::write(&self.data_dir, &self.options)
    }
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use bitcraps_protocol::craps::Chips;
    use clap::Args as _;

    use super::*;
    use crate::cli::args::{Cli, Command, HouseOptions};

    /// A game without a node, whose table closes after each start.
    struct Game(tempfile::TempDir);

    impl Game {
        fn new() -> Self {
            Self(tempfile::tempdir().unwrap())
        }

        /// Begins a night, and returns its house rules.
        fn host(&self, line: &str) -> HouseRules {
            let words = shlex::split(&format!("bitcraps host {line}")).unwrap();
            let matches = Cli::definition().try_get_matches_from(words).unwrap();
            let Command::Host(host) = Cli::of(matches).unwrap().command else { panic!("{line}") };
            let data_dir = DataDir::new(self.0.path());
            let named = HouseRules::named(&host.house).unwrap();
            let last = HouseRules::last(&data_dir, None);
            let house = HouseRules::choose(named, last, &host.house).unwrap();
            Record::new(&data_dir, &host, &house).write().unwrap();
            house
        }

        fn stored(&self) -> String {
            host_options::stored(&DataDir::new(self.0.path())).join(" ")
        }
    }

    #[test]
    fn house_flags_are_those_of_the_parser() {
        let command = HouseOptions::augment_args(clap::Command::new("house"));
        assert_eq!(Vec::from_iter(command.get_arguments().filter_map(|it| it.get_long())), HOUSE);
    }

    #[test]
    fn options_replace_the_stored_ones_unless_the_start_is_bare() {
        let game = Game::new();
        game.host("--min=5 --new-link friday --peer a:1 --json --peers b:2 --lobby --web");
        assert_eq!(game.stored(), "friday --min 5 --peers a:1,b:2 --lobby --web on");
        game.host("--backup usb --peers c:3 --accept-lost-journal");
        assert_eq!(game.stored(), "friday --min 5 --lobby --web on --peers c:3");
        game.host("--bots 2");
        assert_eq!(game.stored(), "--min 5 --bots 2");
        game.host("--rules standard");
        assert_eq!(game.stored(), "--rules standard");
    }

    #[test]
    fn house_rules_last_until_others_are_named() {
        let game = Game::new();
        for (line, meant) in [
            ("--rules crapless --min 5", "--rules crapless --min 5"),
            ("", "--rules crapless --min 5"),
            ("--bots 2 --tournament", "--rules crapless --min 5"),
            ("--betting-time 7 --odds 2x", "--rules crapless --min 5 --betting-time 7 --odds 2x"),
            ("--min 2 --odds 10x", "--rules crapless --min 2 --betting-time 7 --odds 10x"),
            ("--rules standard --max 100", "--max 100"),
            ("--betting-time 0", "--max 100 --betting-time 0"),
            ("--betting-time 90", "--max 100 --betting-time 90"),
            ("--rules standard", ""),
        ] {
            let expected = Game::new().host(meant);
            assert_eq!(game.host(line), expected, "{line}");
            assert_eq!(Game::new().host(&game.stored()), expected, "advice after {line}");
        }
    }

    #[test]
    fn rules_of_a_file_outlast_it_exactly() {
        let (game, file) = (Game::new(), tempfile::NamedTempFile::new().unwrap());
        let text = r#"{"max_seats": 5, "limits": {"sides": {"max_win": 7000}}}"#;
        std::fs::write(file.path(), text).unwrap();
        let first = game.host(&format!("--rules {}", file.path().display()));
        drop(file);
        assert_eq!(game.host("--bots 1"), first);
        let HouseRules { rules, is_exact } = game.host("--min 5");
        let (minimum, most) = (rules.limits.line.min, rules.limits.sides.max_win);
        assert_eq!((is_exact, rules.max_seats, minimum, most), (true, 5, Chips(5), Chips(7000)));
    }
}
