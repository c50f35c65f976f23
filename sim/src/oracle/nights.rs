//! The model of a tournament's scores and places (`drivers/docs/reference/nights.md`, "The score").
//! It shares no code with `protocol::night`, and reads the bets from the chain's tables.

use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::craps::{Bet, Dice, Moment, Phase, Player, Table};
use bitcraps_protocol::identity::PeerId;

/// A tournament's terms, and the host's decisions.
#[derive(Clone, Debug, Default)]
pub(crate) struct Night {
    pub(crate) buy_in: i64,
    pub(crate) stakes: [i64; 3],
    pub(crate) come_outs: u32,
    /// The line bets that were seen on the chain before their come-out, by round and player. They count
    /// whatever the host has done with them.
    pub(crate) line_bets: SortedMap<(u64, PeerId), i64>,
    /// Each change of the entry list, with its first round.
    pub(crate) admissions: Vec<(u64, PeerId, bool)>,
    pub(crate) banned: SortedSet<PeerId>,
}

/// The results of a tournament that has ended.
#[derive(Clone, Debug, Default)]
pub(crate) struct Results {
    pub(crate) players: SortedMap<PeerId, Entrant>,
    /// The number of decided come-outs.
    pub(crate) played: u32,
    /// The number of rolls that count.
    pub(crate) rolls: u64,
    /// The names of the rules that have changed a score.
    pub(crate) applied: SortedSet<&'static str>,
    /// The players whose bets did not count, for lack of an entry.
    pub(crate) ignored: SortedSet<PeerId>,
    listed: SortedSet<PeerId>,
    /// The line bets that were returned before their roll, and are not decided.
    returned: SortedMap<PeerId, i64>,
    /// The line bets that the last roll has left on the table, without a point. Nobody has made them anew.
    left_over: SortedMap<PeerId, i64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Entrant {
    pub(crate) score: i64,
    pub(crate) missed: i64,
    pub(crate) skipped: u32,
}

/// A player's stakes and net winnings on one roll: on the line, and elsewhere.
#[derive(Clone, Copy, Debug, Default)]
struct Play {
    line: i64,
    stakes: [i64; 2],
    nets: [i64; 2],
}

impl Night {
    /// Scores the rolls of a table with the standard rules, from the first one on. Each is given
    /// by the table while the dice were in the air.
    pub(crate) fn score(&self, rolls: &[(Table, Dice)]) -> Results {
        let mut results = Results::default();
        for (table, dice) in rolls {
            if results.played == 3 * self.come_outs {
                break;
            }
            self.admit(&mut results);
            self.score_roll(&mut results, table, *dice);
            results.rolls += 1;
        }
        self.admit(&mut results);
        results
    }

    /// Returns the best and the worst place that a player can have. They differ if a roll-off decides.
    pub(crate) fn places(&self, results: &Results, player: PeerId) -> Option<(u64, u64)> {
        let mut contenders = results.players.clone();
        contenders
            .retain(|key, own| !self.banned.contains(key) && 2 * own.skipped <= results.played);
        let own = contenders.get(&player)?.score;
        let ahead = contenders.values().filter(|other| other.score > own).count() as u64;
        let level = contenders.values().filter(|other| other.score == own).count() as u64;
        Some((ahead + 1, ahead + level))
    }

    /// Applies the admissions of the next round.
    fn admit(&self, results: &mut Results) {
        let next = 1 + results.rolls;
        for &(_, player, competes) in self.admissions.iter().filter(|(round, ..)| *round == next) {
            if competes {
                results.listed.insert(player);
            } else {
                results.listed.remove(&player);
                results.players.remove(&player);
            }
        }
    }

    fn score_roll(&self, results: &mut Results, table: &Table, dice: Dice) {
        let point = table.point().map(|point| point.total());
        let mut settled = table.clone();
        let mut plays = plays(&mut settled, dice);
        // A close has returned the line bets, and the table rolls only for the others.
        let is_run_out = table.is_closing() && plays.values().all(|play| play.stakes[0] == 0);
        let is_come_out = point.is_none() && !is_run_out;
        let decision = line_decision(point, dice.total()).filter(|_| !is_run_out);
        let made = self.line_bets.iter().filter(|((round, player), line)| {
            is_come_out && *round == table.round().0 && results.left_over.get(player) != Some(*line)
        });
        let made = Vec::from_iter(made.map(|((_, player), line)| (*player, *line)));
        results.returned.extend(made);
        results.left_over =
            plays.keys().map(|player| (*player, line_bet(&settled, *player))).collect();
        results.returned.retain(|player, _| plays.get(player).is_none_or(|own| own.stakes[0] == 0));
        for (player, &line) in &results.returned {
            let play = plays.entry(*player).or_default();
            let (pass, dont_pass) = decision.unwrap_or_default();
            (play.line, play.stakes[0]) = (line, line.abs());
            play.nets[0] = line.abs() * if line < 0 { dont_pass } else { pass };
        }
        for (player, play) in &plays {
            let takes_part =
                is_come_out || play.nets != [0, 0] || results.returned.contains_key(player);
            if takes_part && results.listed.contains(player) {
                self.enter(results, *player, results.played + u32::from(!is_come_out));
            } else if takes_part && play.stakes != [0, 0] {
                results.ignored.insert(*player);
            }
        }
        let stake = self.stake(results.played);
        for (player, entrant) in &mut results.players {
            let Play { line, stakes, nets } = plays.get(player).copied().unwrap_or_default();
            let limits = [entrant.score.max(stake), (entrant.score - stakes[0]).max(0)];
            for ((stakes, net), limit) in stakes.into_iter().zip(nets).zip(limits) {
                let is_capped = net > 0 && stakes > limit;
                entrant.score += if is_capped { net * limit / stakes } else { net };
                results.applied.extend(is_capped.then_some("winnings above the limit dropped"));
            }
            if is_come_out {
                let missed = (stake - line.abs()).max(0);
                entrant.score -= missed;
                entrant.missed += missed;
                entrant.skipped += u32::from(line == 0);
            }
        }
        if decision.is_some() {
            results.played += 1;
            results.returned.clear();
        }
    }

    fn enter(&self, results: &mut Results, player: PeerId, skipped: u32) {
        if results.players.contains_key(&player) {
            return;
        }
        let missed = (0..skipped).map(|come_out| self.stake(come_out)).sum();
        let score = self.buy_in - missed;
        results.applied.extend((skipped > 0).then_some("latecomer entered"));
        results.players.insert(player, Entrant { score, missed, skipped });
    }

    fn stake(&self, come_out: u32) -> i64 {
        self.stakes[(come_out / self.come_outs).min(2) as usize]
    }
}

/// Returns a player's stake on the pass line, minus that on don't pass.
pub(crate) fn line_bet(table: &Table, player: PeerId) -> i64 {
    let bets = table.bets().filter(|(owner, ..)| *owner == Player(player.0));
    let signs = bets.map(|(_, bet, stake)| {
        (i64::from(bet == Bet::Pass) - i64::from(bet == Bet::DontPass)) * stake.0 as i64
    });
    signs.sum()
}

/// Whether a player has a line bet up, and its come-out is not thrown yet.
pub(crate) fn awaits_come_out(table: &Table, player: PeerId) -> bool {
    let is_betting = matches!(table.phase(), Phase::Betting { .. });
    is_betting && table.point().is_none() && line_bet(table, player) != 0
}

/// Returns the net winnings of one chip on pass and of one on don't pass, if the roll decides them.
const fn line_decision(point: Option<u8>, total: u8) -> Option<(i64, i64)> {
    match (point, total) {
        (None, 7 | 11) => Some((1, -1)),
        (None, 2 | 3) | (Some(_), 7) => Some((-1, 1)),
        (None, 12) => Some((-1, 0)),
        (Some(point), _) if point == total => Some((1, -1)),
        _ => None,
    }
}

/// Settles a roll, and lists everybody who had a seat. The model of craps checks the payouts, and no bet has a vig.
fn plays(table: &mut Table, dice: Dice) -> SortedMap<PeerId, Play> {
    let group = |bet| usize::from(!matches!(bet, Bet::Pass | Bet::DontPass));
    let seats = table.seats().iter().map(|seat| PeerId(seat.player.0));
    let play = |player| (player, Play { line: line_bet(table, player), ..Play::default() });
    let mut plays = SortedMap::from_iter(seats.map(play));
    for (player, bet, stake) in table.bets() {
        plays.entry(PeerId(player.0)).or_default().stakes[group(bet)] += stake.0 as i64;
    }
    for bet in table.settle(dice, Moment::default()).resolved {
        let spent = if bet.stays { 0 } else { bet.stake.0 as i64 };
        let play = plays.entry(PeerId(bet.player.0)).or_default();
        play.nets[group(bet.bet)] += bet.credited.0 as i64 - spent;
    }
    plays
}
