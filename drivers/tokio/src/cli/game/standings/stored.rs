//! Standings from the journal: those of earlier nights, and those of a node that is not running.

use bitcraps_api::names::Directory;
use bitcraps_api::{GameView, RankView, StandingsView};
use bitcraps_host::launch::successor::last_final;
use bitcraps_protocol::night::NightResults;
use bitcraps_protocol::time::BlockTime;
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::history::{LastFinal, night_starts};
use bitcraps_store::{Identity, journal};

use crate::cli::game::find::default_host;

/// Returns the game that [`find::game`](crate::cli::game::find::game) would, as of the last
/// stored block. Returns `None` if the journal has no game.
pub(crate) fn game(data_dir: &DataDir, host: Option<&str>) -> anyhow::Result<Option<GameView>> {
    if !data_dir.has_genesis() {
        return Ok(None);
    }
    let last = last_final(data_dir, &data_dir.genesis()?)?;
    let last = last.filter(|last| last.state.games().next().is_some());
    let identity = Identity::outside(data_dir.directory())?;
    let (Some(LastFinal { header, state, .. }), Some(identity)) = (last, identity) else {
        return Ok(None);
    };
    let own = identity.address.peer;
    let host = match host {
        Some(host) => Directory::of(&state).find(host)?,
        None if state.game(&own).is_some() => own,
        None => bitcraps_api::parse_peer(&default_host(
            &bitcraps_api::list_games(&state, own)?,
            &own.to_string(),
        )?)?,
    };
    Ok(Some(bitcraps_api::find_game(&state, host, header.time)?))
}

/// Names the players whom the host has forgotten, and adds their chips as of the last stored block.
pub(crate) fn describe_forgotten(data_dir: &DataDir, games: &mut [GameView]) -> anyhow::Result<()> {
    if games.iter_mut().any(|game| game.tonight.forgotten().next().is_some())
        && let Some(LastFinal { state, .. }) = last_final(data_dir, &data_dir.genesis()?)?
    {
        for game in games {
            game.tonight.describe_forgotten(&state);
        }
    }
    Ok(())
}

/// Returns the game at the end of each earlier night that the journal has, oldest first. Only
/// `tonight` is exact.
pub(crate) fn earlier_nights(data_dir: &DataDir, game: &GameView) -> anyhow::Result<Vec<GameView>> {
    let host = bitcraps_api::parse_peer(&game.host.peer)?;
    let journal = journal::directory(data_dir.directory());
    let mut nights = Vec::new();
    night_starts(&journal, &data_dir.genesis()?, host, |before, after| {
        // The time only decides whether the invitation has expired.
        let view = |state| bitcraps_api::find_game(state, host, BlockTime(0)).ok();
        let ended = view(before).zip(view(after)).filter(|(before, _)| before.night < game.night);
        nights.extend(ended.map(|(before, after)| complete(before, &after)));
    })?;
    Ok(nights)
}

/// Adds what the block that started the next night did before that: it may have settled a roll or
/// paid a buy-in. The overall results have those, and the next night's do not.
fn complete(mut night: GameView, next: &GameView) -> GameView {
    let totals = |view: &StandingsView, row: &RankView| {
        let found = view.players.iter().find(|other| other.player.peer == row.player.peer);
        found.map_or((0, 0), |row| (row.bought_in, row.net))
    };
    let rows = &mut night.tonight.players;
    for row in &next.overall.players {
        let (bought_before, net_before) = totals(&night.overall, row);
        let (bought_after, net_after) = totals(&next.tonight, row);
        let bought_in = row.bought_in.saturating_sub(bought_before.saturating_add(bought_after));
        let net = row.net - net_before - net_after;
        if (bought_in, net) != (0, 0) {
            let mut completed = row.clone();
            let earlier = rows.iter().position(|other| other.player.peer == row.player.peer);
            let earlier = earlier.map(|index| rows.remove(index));
            completed.bought_in = bought_in + earlier.as_ref().map_or(0, |row| row.bought_in);
            completed.net = net + earlier.map_or(0, |row| row.net);
            rows.push(completed);
        }
    }
    let players: i128 = rows.iter().map(|row| row.net).sum();
    night.tonight.bank_net +=
        next.overall.bank_net - night.overall.bank_net - next.tonight.bank_net;
    night.tonight.others_net = -players - night.tonight.bank_net;
    night.rank(&NightResults::default(), &NightResults::default());
    night
}

#[cfg(test)]
mod tests {
    use super::super::tests::game;
    use super::*;

    #[test]
    fn results_from_the_block_that_starts_the_next_night_count_for_the_earlier_one() {
        let before = game(&[("anna", 500, 10), ("ben", 0, 5)], &[("anna", 900, 40), ("ben", 0, 5)]);
        // Ben wins 20 and Cleo joins; then the night starts, and Anna gets a re-buy.
        let overall = [("anna", 1_000, 40), ("ben", 0, 25), ("cleo", 500, 0)];
        let after = game(&[("anna", 100, 0)], &overall);
        let expected = game(&[("ben", 0, 25), ("anna", 500, 10), ("cleo", 500, 0)], &[]);
        assert_eq!(complete(before, &after).tonight, expected.tonight);
    }
}
