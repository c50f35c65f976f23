//! The bots in a tournament. Each keeps to one of the three ways to bet the stake, and raises when
//! it trails. They bet only after the visitor's first stake, so no timer runs until then.

use alloc::vec;
use alloc::vec::Vec;
use core::time::Duration;

use bitcraps_protocol::chain::{Operation, SignedTransaction, TableId};
use bitcraps_protocol::craps::{Bet, Chips, Moment, Phase, Player, Table};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::night::{Chase, Tournament, line_of};
use bitcraps_protocol::node::Node;
use bitcraps_protocol::rng::Rng;

use crate::bots::{BOTS, Bots};

const WAYS: [Way; BOTS] = [Way::Cautious, Way::Bold, Way::Contrary];
/// The odds of the bold way, as a multiple of the stake.
const ODDS: u64 = 2;
/// A raise, as a multiple of the stake.
const RAISE: u64 = 4;
/// The pause before a throw while the tournament is late.
const SHORT_PAUSE: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Way {
    Cautious,
    Bold,
    Contrary,
}

/// The host's input to the bots at each step.
pub(crate) struct Cue<'a> {
    pub(crate) table: TableId,
    pub(crate) tournament: &'a Tournament,
    /// The time since the last roll.
    pub(crate) waited: Duration,
    /// Whether the tournament is taking long.
    pub(crate) is_late: bool,
}

pub(crate) struct Rivals {
    rng: Rng,
}

/// One bot's view of the table.
struct Turn<'a> {
    cue: &'a Cue<'a>,
    table: &'a Table,
    player: Player,
    chips: Chips,
}

impl Rivals {
    pub(crate) fn new(rng: &Rng) -> Self {
        Self { rng: rng.fork("rivals") }
    }

    pub(crate) fn act(
        &mut self,
        node: &Node,
        bots: &mut Bots,
        cue: &Cue,
    ) -> Vec<SignedTransaction> {
        let Some(entry) = node.state().table(cue.table) else { return Vec::new() };
        let mut transactions = Vec::new();
        for bot in 0..BOTS {
            let peer = bots.peer(bot);
            let chips = node.state().account(&peer).map_or(Chips::ZERO, |account| account.balance);
            let turn = Turn { cue, table: &entry.table, player: Player(peer.0), chips };
            let operations = self.decide(bot, node, bots, &turn);
            transactions.extend(bots.sign(bot, node, operations));
        }
        transactions
    }

    fn decide(&mut self, bot: usize, node: &Node, bots: &Bots, turn: &Turn) -> Vec<Operation> {
        let Turn { cue, table, player, .. } = *turn;
        let round = table.round();
        if table.is_closing() || !matches!(table.phase(), Phase::Betting { .. }) {
            return vec![];
        }
        let visitor = table.seats().iter().map(|seat| seat.player).find(|own| !bots.is_bot(*own));
        let Some(seat) = table.seats().iter().find(|seat| seat.player == player) else {
            // With the second seat, the visitor gets the dice after the first seven-out.
            let is_next = bot == 0 || visitor.is_some();
            return if is_next { bots.sit(bot, node, cue.table) } else { vec![] };
        };
        let is_come_out = table.point().is_none();
        let is_first = is_come_out && cue.tournament.played == 0;
        let is_awaited = is_first && visitor.is_none_or(|visitor| line_of(table, visitor) == 0);
        let is_scored = cue.tournament.next_roll == Some(round.0) && !cue.tournament.is_over();
        if table.is_paused() || !is_scored || is_awaited || bots.pace.needs_visitor {
            return vec![];
        }
        let usual = Duration::from_millis(bots.pace.roll_pause_ms.into());
        let pause = if cue.is_late { usual.min(SHORT_PAUSE) } else { usual };
        // A decided come-out takes a pause to show, and so do the new bets, which come one by one.
        let (bet_after, roll_after) = match (is_first, is_come_out) {
            (true, _) => (Duration::ZERO, Duration::ZERO),
            (false, true) => (pause * (4 + bot as u32) / 5, 2 * pause),
            (false, false) => (Duration::ZERO, pause),
        };
        if cue.waited < bet_after {
            return vec![];
        }
        let bet = if is_come_out { self.stake(WAYS[bot], turn) } else { odds(WAYS[bot], turn) };
        let ready = (!seat.ready).then_some(Operation::Ready { table: cue.table, round });
        if bet.is_some() || ready.is_some() {
            return bet.into_iter().chain(ready).collect();
        }
        let now = Moment { height: node.header().height, time: node.header().time };
        let may_roll = cue.waited >= roll_after && table.roll_refusal(Some(player), now).is_none();
        Vec::from_iter(may_roll.then_some(Operation::Roll { table: cue.table, round }))
    }

    /// Returns the line bet, unless it is up.
    fn stake(&mut self, way: Way, turn: &Turn) -> Option<Operation> {
        let tournament = turn.cue.tournament;
        if line_of(turn.table, turn.player) != 0 {
            return None;
        }
        let bet = if way == Way::Contrary { Bet::DontPass } else { Bet::Pass };
        let key = PeerId(turn.player.0);
        let own = tournament.position(&key, false);
        let (score, stake) = (own.result.score, tournament.stake());
        let most = turn.table.rules().limits.line.max.0.min(own.limit);
        let rivals = tournament.scores.iter().filter(|(rival, _)| **rival != key);
        let best = rivals.map(|(_, rival)| rival.score).max().unwrap_or(score);
        let amount = if tournament.come_outs_left() == 1 {
            match tournament.chase(score, best, most, true) {
                Chase::Safe | Chase::Cover => stake,
                Chase::Outbid(amount) => amount,
                _ => most,
            }
        } else if score < best && self.rng.below(2) == 0 {
            most.min(RAISE * stake)
        } else {
            stake
        };
        turn.bet(bet, amount)
    }
}

/// Returns the odds of the bold way, unless they are up.
fn odds(way: Way, turn: &Turn) -> Option<Operation> {
    let bet = "odds:pass".parse().expect("the name of a bet");
    let is_up = turn.table.bets().any(|(owner, own, _)| (owner, own) == (turn.player, bet));
    if way != Way::Bold || is_up {
        return None;
    }
    turn.bet(bet, ODDS * turn.cue.tournament.stake())
}

impl Turn<'_> {
    /// Returns the largest bet of at most `wanted` chips that the table and the balance allow.
    fn bet(&self, bet: Bet, wanted: u64) -> Option<Operation> {
        let choice = self.table.choice_of(self.player, bet, self.chips).ok()?;
        let most = wanted.min(choice.maximum.0).min(self.chips.0);
        let amount = Chips(most - most % choice.unit.0);
        let (table, round) = (self.cue.table, self.table.round());
        (amount >= choice.minimum).then_some(Operation::Bet { table, round, bet, amount })
    }
}
