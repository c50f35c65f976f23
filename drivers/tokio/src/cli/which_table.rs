//! Finds the table that a command refers to: by number, by name, or by default.

use std::fmt::Display;
use std::str::FromStr;

use anyhow::bail;
use bitcraps_api::{CauseCode, Code, RequestError, TableSummary, TableView};
use bitcraps_host::api::table_named;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_tokio::api_client::{Client, ClientError};

use super::args::TableNames;
use super::exit::Usage;

/// The maximum number of tables that an error lists.
const LISTED_TABLES: usize = 5;

/// The meaning of the words of `bet`, `down`, `on` or `off`.
struct Reading<T> {
    table: Option<u32>,
    call: T,
    /// Whether the name of the table could also be the first word of the call.
    is_ambiguous: bool,
}

/// Returns `table`, or else the one at which this account sits, or else the only open one.
pub(crate) async fn or_default(client: &Client, table: Option<u32>) -> anyhow::Result<u32> {
    match table {
        Some(table) => Ok(table),
        None => default(client, &client.tables().await?).await,
    }
}

/// Returns the numbers of the tables with these names.
pub(crate) async fn numbers(
    client: &Client,
    names: &[String],
) -> anyhow::Result<SortedMap<String, u32>> {
    let tables = client.tables().await?;
    let mut numbers = SortedMap::new();
    for name in names {
        let number = match name.as_str() {
            TableNames::DEFAULT => default(client, &tables).await?,
            name => table_named(&tables, name).map_err(no_such_table)?,
        };
        numbers.insert(name.clone(), number);
    }
    Ok(numbers)
}

/// Parses a call such as `pass 10` or `kitchen pass 10`, and returns it with its table.
pub(super) async fn with_call<T: FromStr<Err: Display>>(
    client: &Client,
    words: &[String],
) -> anyhow::Result<(u32, T)> {
    let tables = match read::<T>(words, &[]) {
        Ok(Reading { table: Some(table), call, .. }) => return Ok((table, call)),
        // Such words are wrong at any table, so the list only improves the message.
        Err(error) if error.is::<Usage>() => client.tables().await.unwrap_or_default(),
        Ok(_) | Err(_) => match (client.tables().await, table_number(&words[0])) {
            // `bet 1 pass` is a usage error even without a node.
            (Err(_), Some(table)) => return Ok((table, parse(&words[1..]).map_err(Usage)?)),
            (tables, _) => tables?,
        },
    };
    let mut reading = read::<T>(words, &tables)?;
    // Anybody can open a table called `place`. Without a seat, a call there cannot be meant.
    if let Some(named) = reading.table.filter(|_| reading.is_ambiguous) {
        let seat = client.seat(named, None).await?;
        if seat.seated || !seat.bets.is_empty() {
            let (first, rest) = (&words[0], words[1..].join(" "));
            bail!(Usage(format!(
                "{first:?} could name table {named} or start the bet: write \"{named} {rest}\" or \
                 \"{named} {first} {rest}\""
            )));
        }
        reading = read(words, &[])?;
    }
    // The list lacks closed tables, which may have the highest numbers.
    if let (None, Some(number)) = (reading.table, plausible_table(words))
        && has_existed(client, number).await?
    {
        bail!(read_as_table(number, "play has ended"));
    }
    let Reading { table, call, .. } = reading;
    match table {
        Some(table) => Ok((table, call)),
        None => Ok((default(client, &tables).await?, call)),
    }
}

/// Decides whether the first word is a table. If the line makes sense that way, it is.
fn read<T: FromStr<Err: Display>>(
    words: &[String],
    tables: &[TableSummary],
) -> anyhow::Result<Reading<T>> {
    // A script's empty variable must not select the default.
    let Some((first, rest)) = words.split_first().filter(|(first, _)| !first.is_empty()) else {
        bail!(Usage("the table is empty: give its number or name, or leave it out".into()));
    };
    let number = table_number(first);
    let named = number.map_or_else(|| table_named(tables, first), Ok);
    let is_open = |id| tables.iter().any(|table| table.id == id);
    let is_known = |id| tables.iter().any(|table| table.id >= id);
    match (named, parse::<T>(rest), parse::<T>(words)) {
        (Ok(table), Ok(call), whole) => Ok(Reading {
            table: Some(table),
            call,
            is_ambiguous: number.is_none() && whole.is_ok(),
        }),
        // `bet 1 pass` lacks its amount, and is no bet of one chip.
        (Ok(table), Err(why), Ok(_)) if plausible_table(words).is_some_and(is_known) => {
            bail!(read_as_table(table, &why))
        }
        (_, _, Ok(call)) => Ok(Reading { table: None, call, is_ambiguous: false }),
        (Ok(table), Err(why), Err(_)) if is_open(table) || tables.is_empty() => bail!(Usage(why)),
        (_, Err(_), Err(why)) => bail!(Usage(why)),
        (Err(unknown), Ok(_), Err(why)) => {
            bail!(no_such_table(format!("{unknown}\nWithout a table, the bet is {why}")))
        }
    }
}

fn parse<T: FromStr<Err: Display>>(words: &[String]) -> Result<T, String> {
    let text = words.join(" ");
    text.parse().map_err(|error| format!("{text:?}: {error}"))
}

fn table_number(word: &str) -> Option<u32> {
    word.parse().ok().filter(|_| !word.starts_with('+'))
}

/// Returns the number that starts a call, if it could be meant as a table. It cannot in `off 6` or
/// `bet 10 on pass`.
fn plausible_table(words: &[String]) -> Option<u32> {
    let [first, second, ..] = words else { return None };
    let continues_bet = ["on", "each"].iter().any(|word| second.eq_ignore_ascii_case(word));
    table_number(first).filter(|_| !continues_bet)
}

/// Returns whether `table` was ever open.
async fn has_existed(client: &Client, table: u32) -> Result<bool, ClientError> {
    // Only the status is read; the node stops the export when the response is dropped.
    match client.hands(table).await {
        Ok(_) => Ok(true),
        Err(ClientError::Refused(error)) if error.code == Code::NotFound => Ok(false),
        // A light node cannot export a table that it knows of.
        Err(ClientError::Refused(error)) if error.code == Code::Refused => Ok(true),
        Err(error) => Err(error),
    }
}

/// Returns the error for a call that is valid only if its first word is not the number of `table`.
fn read_as_table(table: u32, problem: &str) -> Usage {
    Usage(format!(
        "at table {table}, {problem}\nIf {table} is part of the bet, put your table's number before it."
    ))
}

async fn default(client: &Client, tables: &[TableSummary]) -> anyhow::Result<u32> {
    match tables {
        [] => bail!(no_such_table(
            "no table is open; wait for the host, or open one with: bitcraps table open NAME BANK"
                .into()
        )),
        [only] => return Ok(only.id),
        _ => {}
    }
    let seated = seated(client, tables).await?;
    let (problem, choices) = match seated.len() {
        0 => ("several tables are open, and you sit at none", tables.iter().collect()),
        1 => return Ok(seated[0].id),
        _ => ("you sit at several tables", seated),
    };
    let listed = choices.iter().take(LISTED_TABLES).map(|it| format!("{} ({:?})", it.id, it.name));
    let listed = listed.collect::<Vec<_>>().join(" or ");
    bail!(Usage(format!("{problem}: name one after the command, such as {listed}")))
}

/// Returns those of `tables` at which this account has a seat that it is not leaving.
async fn seated<'a>(
    client: &Client,
    tables: &'a [TableSummary],
) -> Result<Vec<&'a TableSummary>, ClientError> {
    let own = client.status().await?.peer;
    let mut seated = Vec::new();
    for table in tables.iter().filter(|table| table.seats > 0) {
        let Some(view) = find(client, table.id).await? else { continue };
        if view.seats.iter().any(|seat| seat.player == own && !seat.leaving) {
            seated.push(table);
        }
    }
    Ok(seated)
}

fn no_such_table(message: String) -> ClientError {
    RequestError::new(Code::BadRequest, CauseCode::NO_SUCH_TABLE, message).into()
}

/// Returns a table, or `None` if it is not open on this node.
pub(crate) async fn find(client: &Client, table: u32) -> Result<Option<TableView>, ClientError> {
    unless_closed(client.table(table).await)
}

/// Converts the error for a table that is not open to `None`.
pub(crate) fn unless_closed<T>(response: Result<T, ClientError>) -> Result<Option<T>, ClientError> {
    match response {
        Err(ClientError::Refused(failure)) if failure.code == Code::NotFound => Ok(None),
        response => response.map(Some),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::args::Stake;

    /// Describes the reading of a `bet` whose arguments are separated by `|`.
    fn bet(line: &str) -> Result<String, String> {
        let tables = [(1, "kitchen"), (2, "hard"), (4, "field"), (5, "lay"), (6, "Lay")];
        let tables = tables.map(|(id, name)| TableSummary {
            id,
            name: name.into(),
            owner: String::new(),
            bank: 0,
            seats: 0,
            round: 1,
            point: None,
            insecure_dealer: false,
            paused: false,
            last_hand: false,
            closing: false,
        });
        let words: Vec<String> = line.split('|').map(Into::into).collect();
        let Reading { table, call, is_ambiguous } =
            read::<Stake>(&words, &tables).map_err(|it| it.to_string())?;
        let Stake::Known(stakes) = call else { panic!("{line} depends on the point") };
        let mut parts = Vec::from_iter(table.map(|table| format!("table {table}")));
        parts.extend(stakes.iter().map(|(bet, amount)| format!("{bet} {}", amount.0)));
        parts.extend(is_ambiguous.then(|| "ambiguous".to_owned()));
        Ok(parts.join(", "))
    }

    #[test]
    fn first_word_is_a_table_whenever_the_rest_is_a_bet() {
        for (line, meaning) in [
            ("1|pass|line|10", "table 1, pass 10"),
            ("1|Pass Line $10", "table 1, pass 10"),
            ("9|pass line|10", "table 9, pass 10"),
            ("Kitchen|place|6|1,200", "table 1, place:6 1200"),
            ("hard|8|12", "table 2, place:8 12, ambiguous"),
            ("hard|8|6", "hard:8 6"),
            ("1|hard|8|6", "table 1, hard:8 6"),
            ("pass|10", "pass 10"),
            ("pass 10", "pass 10"),
            ("10|pass", "pass 10"),
            ("lay|4|40", "lay:4 40"),
            ("field|5", "field 5"),
            ("dont|pass|10", "dont_pass 10"),
            ("buy|4|20", "buy:4 20"),
            ("5|on|field", "field 5"),
            ("6|each|on|6|and|8", "place:6 6, place:8 6"),
            ("12|each|on|6|and|8", "place:6 12, place:8 12"),
        ] {
            assert_eq!(bet(line).as_deref(), Ok(meaning), "{line}");
        }
    }

    #[tokio::test]
    async fn missing_amount_is_a_usage_error_without_a_node() {
        let directory = tempfile::tempdir().unwrap();
        let client = Client::new(directory.path());
        for (words, is_usage) in [(["1", "pass"], true), (["pass", "1"], false)] {
            let error = with_call::<Stake>(&client, &words.map(Into::into)).await.unwrap_err();
            assert_eq!(error.is::<Usage>(), is_usage, "{error}");
        }
    }

    #[test]
    fn mistakes_do_not_become_bets_at_the_default_table() {
        for (line, error) in [
            ("1|pass", "at table 1, \"pass\": "),
            ("3|pass", "at table 3, \"pass\": "),
            ("1|pass|0", "\"pass 0\": "),
            ("kitchen|place|6", "\"place 6\": "),
            ("pas|10", "\"pas 10\": "),
            ("45|inside", "\"45 inside\": 45 does not divide"),
            ("kichen|pass|10", "no open table is called \"kichen\""),
            ("|pass|10", "the table is empty"),
        ] {
            let message = bet(line).unwrap_err();
            assert!(message.starts_with(error), "{line}: {message}");
        }
    }
}
