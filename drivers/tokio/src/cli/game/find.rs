//! Finds the game, table or player that a command refers to.

use std::time::Duration;

use anyhow::{Context as _, bail};
use bitcraps_api::{CauseCode, Code, GameSummary, GameView, PersonView, parse_peer};
use bitcraps_protocol::chain::game::GameRejection;
use bitcraps_tokio::api_client::{Client, ClientError};
use tokio::time::timeout;

use super::condition::Condition;
use crate::cli::exit::{Usage, refusal};
use crate::cli::output::names::short;
use crate::cli::output::plain;

/// The maximum number of hosts that an error lists.
const LISTED_HOSTS: usize = 5;
/// The time that `status` waits for the game, which a light node must fetch from its peers.
pub(super) const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

/// An account that the user has named.
pub(crate) struct Person {
    pub(crate) key: String,
    pub(crate) label: String,
    pub(crate) exists: bool,
}

/// Returns the game of `host`. The default is this account's own game, else the one that it is a
/// member of, else the only one.
pub(crate) async fn game(client: &Client, host: Option<&str>) -> anyhow::Result<GameView> {
    if host.is_none()
        && let Some(game) = own_game(client).await?
    {
        return Ok(game);
    }
    joined(client, host).await
}

/// Like [`game`], but prefers another host's game to this account's own.
pub(crate) async fn joined(client: &Client, host: Option<&str>) -> anyhow::Result<GameView> {
    let host = match host {
        Some(host) => client.account(host).await?.peer,
        None => default_host(&client.games().await?, &client.status().await?.peer)?,
    };
    Ok(client.game(&host).await?)
}

/// Returns this account's own game.
pub(crate) async fn hosted(client: &Client) -> anyhow::Result<GameView> {
    let game = own_game(client).await?;
    game.context(
        "only a game's host can do this, and you host none: start one with `bitcraps host`",
    )
}

/// Returns the table for one of the owner's tools, and this account's game if it has one.
pub(crate) async fn own_table(
    client: &Client,
    table: Option<u32>,
) -> anyhow::Result<(u32, Option<GameView>)> {
    let game = own_game(client).await?;
    let hosted = game.as_ref().filter(|game| game.table_name.is_some()).map(|game| game.table);
    if let Some(table) = table.or(hosted) {
        return Ok((table, game));
    }
    let (own, tables) = (client.status().await?.peer, client.tables().await?);
    let owned: Vec<u32> = tables.iter().filter(|it| it.owner == own).map(|it| it.id).collect();
    match owned[..] {
        [table] => Ok((table, game)),
        [] => bail!(refusal(
            CauseCode::NOT_OWNER,
            "only a table's owner can do this, and you own no open table: ask its host"
        )),
        _ => {
            let owned = owned.iter().map(u32::to_string).collect::<Vec<_>>().join(" or ");
            Err(Usage(format!("you own several tables: add --table {owned}")).into())
        }
    }
}

/// Resolves a name, address or key.
pub(crate) async fn person(
    client: &Client,
    game: Option<&GameView>,
    typed: &str,
) -> anyhow::Result<Person> {
    let mut known = game.into_iter().flat_map(|game| {
        let members = game.overall.players.iter().map(|row| &row.player);
        members.chain(&game.waiting).chain(&game.removed).chain(&game.muted)
    });
    let account = match (client.account(typed).await, without_emoji(known.clone(), typed)) {
        (Err(ClientError::Refused(failure)), Some(person))
            if failure.cause == CauseCode::UNKNOWN_PLAYER.into() =>
        {
            client.account(&person.peer).await?
        }
        (account, _) => account?,
    };
    let label = match known.find(|person| person.peer == account.peer) {
        Some(person) => person.called.clone(),
        None if parse_peer(typed).is_ok() => short(&account.peer).to_owned(),
        None => plain(typed),
    };
    Ok(Person { key: account.peer, label, exists: account.exists })
}

/// Returns the person whose name is `typed` plus emoji, unless anybody else could be meant.
fn without_emoji<'a>(
    people: impl Iterator<Item = &'a PersonView>,
    typed: &str,
) -> Option<&'a PersonView> {
    let is_emoji = |symbol: char| !symbol.is_ascii() && !symbol.is_alphanumeric();
    let words = |text: &str| {
        text.replace(is_emoji, " ").split_whitespace().map(str::to_lowercase).collect::<Vec<_>>()
    };
    let typed = Some(words(typed)).filter(|it| !it.is_empty() && !typed.contains(is_emoji))?;
    let mut found = people.filter(|person| {
        words(person.called.rsplit_once('#').map_or(person.called.as_str(), |(name, _)| name))
            == typed
    });
    let first = found.next().filter(|person| person.called.contains(is_emoji))?;
    found.all(|other| other.peer == first.peer).then_some(first)
}

async fn own_game(client: &Client) -> Result<Option<GameView>, ClientError> {
    match client.game(&client.status().await?.peer).await {
        Ok(game) => Ok(Some(game)),
        Err(ClientError::Refused(failure)) if failure.code == Code::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

/// Returns the host of the only game that the account `own` has joined, or else of the only game.
pub(crate) fn default_host(games: &[GameSummary], own: &str) -> anyhow::Result<String> {
    let mut found: Vec<_> = games.iter().filter(|it| it.is_member && it.host.peer != own).collect();
    if found.is_empty() {
        found = games.iter().collect();
    }
    match found[..] {
        [only] => Ok(only.host.peer.clone()),
        [] => bail!(refusal(
            &GameRejection::NoGame,
            "no game was found: name its host with --host, or run `bitcraps host`"
        )),
        _ => {
            let hosts =
                found.iter().take(LISTED_HOSTS).map(|game| format!("{:?}", game.host.called));
            let (count, hosts) = (found.len(), hosts.collect::<Vec<_>>().join(" or "));
            Err(Usage(format!("there are {count} games: add --host, such as {hosts}")).into())
        }
    }
}

/// Returns the game that the account `own` hosts or has joined, and its night's condition, for
/// commands that must work even if they cannot be fetched.
pub(crate) async fn try_night(client: &Client, own: &str) -> Option<(GameView, Condition)> {
    let game = timeout(STATUS_TIMEOUT, game(client, None)).await.ok()?.ok()?;
    game.overall.players.iter().find(|row| row.player.peer == own)?;
    let condition = timeout(STATUS_TIMEOUT, Condition::fetch(client, &game)).await;
    let condition = condition.unwrap_or_else(|_| Condition::of(&game));
    Some((game, condition))
}

/// Returns this account's game, for commands that must work even if it cannot be fetched.
pub(crate) async fn try_hosted(client: &Client, own: &str) -> Option<GameView> {
    timeout(STATUS_TIMEOUT, client.game(own)).await.ok()?.ok()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn name_without_its_emoji_must_be_unambiguous() {
        let found = |labels: &[&str], typed| {
            let people = labels.iter().map(|label| json!({"peer": label, "called": label}));
            let people: Vec<PersonView> = serde_json::from_value(people.collect()).unwrap();
            without_emoji(people.iter(), typed).is_some()
        };
        assert!(found(&["ben", "Mary Ann 🎲#3fa9", "Mary Ann 🎲#3fa9"], "mary ann"));
        assert!(!found(&["anna🎲#3fa9", "anna🍀#77b0"], "anna"));
        assert!(!found(&["anna🎲#3fa9"], "anna🍀"));
        assert!(!found(&["anna#3fa9"], "anna"));
        assert!(!found(&["🎲#3fa9"], ""));
    }

    #[test]
    fn default_game_is_the_joined_one_or_the_only_one() {
        let found = |games: &[(&str, bool)]| {
            let summary = |(host, is_member): &(&str, bool)| {
                let host = json!({"peer": host, "called": host});
                json!({"host": host, "table": 1, "night": 1, "buy_in": 5, "members": 2,
                       "is_member": is_member})
            };
            let games: Vec<GameSummary> =
                serde_json::from_value(games.iter().map(summary).collect()).unwrap();
            default_host(&games, "me").unwrap_or_else(|error| error.to_string())
        };
        assert_eq!(found(&[("anna", false)]), "anna");
        assert_eq!(found(&[("anna", false), ("bert", true), ("me", true)]), "bert");
        assert_eq!(
            found(&[("anna", true), ("bert", true), ("cleo", false)]),
            "there are 2 games: add --host, such as \"anna\" or \"bert\""
        );
        assert!(found(&[]).starts_with("no game was found"));
    }
}
