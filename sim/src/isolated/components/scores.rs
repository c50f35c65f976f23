//! Compares a tournament's scores with the model of `protocol/docs/nights.md`, "The score". Players
//! come, bet and leave at any moment, and the host changes the entry list.

use anyhow::{Context as _, Result};
use bitcraps_protocol::block::Height;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::{
    Bet, Chips, Dice, Moment, Number, Player, RollTicket, Rules, Table,
};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::night::{Score, Tournament};
use bitcraps_protocol::time::BlockTime;
use serde_json::json;

use super::{one_in, pick, same};
use crate::isolated::rng::TestRng;
use crate::oracle::nights::{Entrant, Night};
use crate::report::transcript;

const STEPS: usize = 120;
const OWNER: Player = Player([0; 32]);
/// Enough that some of them come late.
const PLAYERS: [u8; 8] = [1, 2, 3, 4, 5, 6, 7, 8];
const BETS: [Bet; 7] = [
    Bet::Pass,
    Bet::DontPass,
    Bet::PassOdds,
    Bet::Field,
    Bet::AnySeven,
    Bet::Come,
    Bet::Place(Number::Six),
];
/// Below and above the stakes, and above the smaller starting score.
const AMOUNTS: [u64; 4] = [6, 12, 30, 120];
/// A moment at which the house may roll.
const LATER: Moment = Moment { height: Height(1_000), time: BlockTime(1_000_000) };

pub(super) fn test(rng: &mut TestRng) -> Result<()> {
    let rules = Rules::default();
    let terms = Tournament::new(pick(rng, &[500, 100]), pick(rng, &[2, 1, 8]), &rules, 1);
    let night = Night {
        buy_in: terms.chips as i64,
        stakes: terms.stakes.map(|stake| stake as i64),
        come_outs: terms.come_outs,
        admissions: admissions(rng),
        ..Night::default()
    };
    transcript::step(|| format!("{night:?}"));
    let mut tournament = with_entry_list(&terms, &night)?;
    let mut table = Table::open(rules, OWNER, Chips(1_000_000), Moment::default())?;
    let mut rolls = Vec::new();
    for _ in rng.steps(STEPS) {
        if !one_in(rng, 3) {
            act(&mut table, rng);
        } else if table.roll(None, table.round(), LATER, RollTicket::default()).is_ok() {
            let [first, second] = [(); 2].map(|()| 1 + rng.below(6) as u8);
            let dice = Dice::new(first, second).context("a die has six faces")?;
            transcript::step(|| format!("the dice show {first} and {second}"));
            rolls.push((table.clone(), dice));
            tournament.settle(&mut table, dice);
        }
    }
    let results = night.score(&rolls);
    let scores = tournament.scores.iter().map(|(player, score)| {
        let Score { score, missed, skipped, .. } = *score;
        (*player, Entrant { score, missed: missed as i64, skipped })
    });
    same("the decided come-outs", tournament.played, results.played)?;
    same("the scores", SortedMap::from_iter(scores), results.players)
}

/// Lists most players from the start, and draws some later changes.
fn admissions(rng: &mut TestRng) -> Vec<(u64, PeerId, bool)> {
    let mut admissions = PLAYERS.map(|player| (1, PeerId([player; 32]), rng.below(4) < 3)).to_vec();
    for _ in 0..rng.below(4) {
        admissions.push((1 + rng.below(16), PeerId([pick(rng, &PLAYERS); 32]), one_in(rng, 2)));
    }
    admissions.sort_by_key(|(round, ..)| *round);
    admissions
}

/// Adds the admissions through the stored form, because only a director can make them.
fn with_entry_list(tournament: &Tournament, night: &Night) -> Result<Tournament> {
    let admissions = night.admissions.iter().map(|(roll, player, competes)| {
        json!({ "roll": roll, "player": player, "is_excluded": !competes })
    });
    let mut stored = serde_json::to_value(tournament)?;
    stored["has_entry_list"] = true.into();
    stored["admissions"] = admissions.collect();
    Ok(serde_json::from_str(&stored.to_string())?)
}

/// Lets a player leave, or sit down and perhaps bet. The table may refuse that.
fn act(table: &mut Table, rng: &mut TestRng) {
    let player = Player([pick(rng, &PLAYERS); 32]);
    let kind = rng.below(8);
    if kind == 7 {
        let result = table.stand(player, Moment::default());
        return transcript::step(|| format!("{player:?} leaves: {result:?}"));
    }
    if table.sit(player).is_ok() {
        transcript::step(|| format!("{player:?} sits down"));
    }
    if kind < 6 {
        let (bet, amount) = (pick(rng, &BETS), pick(rng, &AMOUNTS));
        let result = table.bet(player, table.round(), bet, Chips(amount), Moment::default());
        transcript::step(|| format!("{player:?} bets {amount} on {bet}: {result:?}"));
    }
}
