//! Custom argument parsers: multi-word bets, formatted amounts, table names and rolls.

use std::ffi::OsStr;
use std::ops::Deref;
use std::str::FromStr;
use std::sync::{Arc, Mutex, PoisonError};

use bitcraps_practice::strategy::calls;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::spoken::{self, ParseError, Typed};
use bitcraps_protocol::craps::{Chips, Number};
use clap::builder::TypedValueParser;
use clap::error::ErrorKind;
use clap::{Arg, ArgAction, ArgMatches, Args, Command, Error, FromArgMatches};

/// The bets of one call and their stakes, written as `pass 10`, `place 6 12` or `44 inside`.
#[derive(Debug)]
pub(crate) enum Stake {
    /// A call whose bets are the same at any table.
    Known(Vec<(Typed, Chips)>),
    /// A call such as `27 across`, whose bets depend on the table's point.
    ByPoint(String),
}

/// A bet with an optional amount.
#[derive(Debug)]
pub(crate) struct PartialStake {
    pub(crate) bet: String,
    pub(crate) amount: Option<u64>,
}

/// A bet without an amount.
#[derive(Debug)]
pub(crate) struct BetName(pub(crate) String);

/// A ticket, which may have been pasted with spaces or line breaks.
#[derive(Debug)]
pub(crate) struct TicketText(String);

impl Deref for TicketText {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0
    }
}

impl Args for TicketText {
    fn augment_args(command: Command) -> Command {
        let words = Arg::new("words")
            .value_name("TICKET")
            .help("A link or a `ticket…` string; for `join`, also a Bluetooth code");
        // Flags may appear between the words.
        command.arg(words.num_args(1..).action(ArgAction::Append).required(true))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for TicketText {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, Error> {
        let words = matches.get_many::<String>("words").unwrap_or_default();
        Ok(Self(words.map(String::as_str).collect::<Vec<_>>().join(" ")))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl FromStr for Stake {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let fits = |point: &Number| calls::parse_with_point(text, Some(*point)).is_ok();
        match calls::parse(text) {
            Err(_) if Number::POINTS.iter().any(fits) => Ok(Self::ByPoint(text.to_owned())),
            stakes => Ok(Self::Known(stakes?)),
        }
    }
}

impl FromStr for PartialStake {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Self, ParseError> {
        let (bet, amount) = spoken::part(text)?;
        let amount = amount.map(spoken::some).transpose()?;
        Ok(Self { bet: bet.to_string(), amount: amount.map(|Chips(amount)| amount) })
    }
}

impl FromStr for BetName {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Self, ParseError> {
        Ok(Self(spoken::bet(text)?.to_string()))
    }
}

/// Parses a positive number of chips, such as `1,000` or `$10`.
pub(super) fn chips(text: &str) -> Result<u64, ParseError> {
    spoken::chips(text).and_then(spoken::some).map(|Chips(number)| number)
}

/// Parses a number of chips that may be zero.
pub(super) fn any_chips(text: &str) -> Result<u64, ParseError> {
    spoken::chips(text).map(|Chips(number)| number)
}

/// Resolves table names on a command line.
///
/// Only a node can map names to numbers, and the command line selects the node. A line with names
/// is therefore parsed twice: first to collect them, then with their numbers.
#[derive(Clone, Debug, Default)]
pub(crate) struct TableNames {
    numbers: SortedMap<String, u32>,
    unknown: Arc<Mutex<Vec<String>>>,
}

impl TableNames {
    /// The name that stands for the default table. A user cannot give it.
    pub(crate) const DEFAULT: &str = "";

    /// Creates a resolver from a map of names to numbers.
    pub(crate) fn new(numbers: SortedMap<String, u32>) -> Self {
        Self { numbers, unknown: Arc::default() }
    }

    /// Returns the names that could not be resolved.
    pub(crate) fn unknown(&self) -> Vec<String> {
        self.unknown.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns the number for `name`, or notes it as unknown and returns 0.
    fn number(&self, name: &str) -> u32 {
        self.numbers.get(name).copied().unwrap_or_else(|| {
            self.unknown.lock().unwrap_or_else(PoisonError::into_inner).push(name.to_owned());
            0
        })
    }

    /// Makes every table argument of `command` accept a name.
    pub(super) fn attach_to(&self, command: Command) -> Command {
        command.mut_args(|argument| match argument.get_id().as_str() {
            "table" => argument.value_parser(self.clone()),
            "roll" => argument.value_parser(RollParser(self.clone())),
            _ => argument,
        })
    }
}

/// One roll of one table, written as `1:17`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Roll {
    pub(crate) table: u32,
    pub(crate) round: u64,
}

impl Roll {
    const FORM: &str = "expected TABLE:ROLL, such as 1:17";
}

impl FromStr for Roll {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let wrong = Self::FORM;
        let (table, round) = text.split_once(':').ok_or(wrong)?;
        let (table, round) = (table.parse().map_err(|_| wrong)?, round.parse().map_err(|_| wrong)?);
        Ok(Self { table, round })
    }
}

/// Parses a roll whose table may be given by name: `kitchen:17`.
#[derive(Clone)]
struct RollParser(TableNames);

impl TypedValueParser for RollParser {
    type Value = Roll;

    fn parse_ref(
        &self,
        command: &Command,
        argument: Option<&Arg>,
        value: &OsStr,
    ) -> Result<Roll, Error> {
        let text = value.to_string_lossy();
        // `verify --roll` checks a claim, and so does not complete it.
        if let Ok(round) = text.parse()
            && argument.is_some_and(Arg::is_positional)
        {
            return Ok(Roll { table: self.0.number(TableNames::DEFAULT), round });
        }
        if let Some((table, round)) = text.rsplit_once(':')
            && let Ok(round) = round.parse()
            && !table.is_empty()
        {
            let table = self.0.parse_ref(command, argument, OsStr::new(table))?;
            return Ok(Roll { table, round });
        }
        let error = Error::raw(ErrorKind::ValueValidation, format!("{text:?}: {}", Roll::FORM));
        Err(error.with_cmd(command))
    }
}

impl TypedValueParser for TableNames {
    type Value = u32;

    fn parse_ref(
        &self,
        command: &Command,
        argument: Option<&Arg>,
        value: &OsStr,
    ) -> Result<u32, Error> {
        let text = value.to_string_lossy();
        let is_number = text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'-');
        if is_number {
            let number = clap::value_parser!(u32);
            return number.parse_ref(command, argument, value);
        }
        Ok(self.number(&text))
    }
}
