//! The display names of keys, players and bets.

use bitcraps_api::PlayerView;
use bitcraps_protocol::craps::{Bet, Number};

use super::plain;

/// Returns the first eight digits of a key or hash.
pub(crate) fn short(id: &str) -> &str {
    id.get(..8).unwrap_or(id)
}

/// Returns a player's display name: "you" or their label.
pub(crate) fn who(view: &PlayerView, key: &str) -> String {
    if key == view.player {
        return "you".into();
    }
    view.labels
        .get(key)
        .or_else(|| view.names.get(key))
        .map_or_else(|| short(key).to_owned(), |name| plain(name))
}

/// Returns a bet's spoken name: `place 6`, or `odds` for pass line odds.
pub(crate) fn spoken_name(bet: Bet) -> String {
    match bet {
        Bet::PassOdds => "odds".to_owned(),
        // `no 4` is also the call for a lay.
        Bet::No(on) if Number::POINTS.contains(&on) => bet.to_string(),
        other => other.to_string().replace([':', '_'], " ").replace("dont", "don't"),
    }
}

/// Returns the [`spoken_name`] of a bet as the API writes it, or that text if the bet is unknown.
pub(crate) fn bet_name(bet: &str) -> String {
    bet.parse().map_or_else(|_| bet.to_owned(), spoken_name)
}
