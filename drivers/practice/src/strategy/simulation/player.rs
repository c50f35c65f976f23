//! Plays sessions of a strategy at a private table, and tallies them.

use std::ops::ControlFlow;

use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::hand::{Hand, RefusalReason};
use bitcraps_protocol::craps::{Bet, Call, Chips, Dice, Rules, Settlement, TableError};
use bitcraps_protocol::rng::Rng;

use super::super::bettor::Bettor;
use super::super::part::origin;
use super::super::{Order, Stakes, Stop, Strategy};
use super::{Kind, Plan, Roll, Tally};
use crate::hands::BadLine;

pub(super) struct Player<'a> {
    strategy: &'a Strategy,
    plan: &'a Plan,
    /// The initial state of the table.
    fresh: Hand,
    rng: Rng,
    /// A cache of the accepted odds by flat bet, which are slow to compute.
    odds: SortedMap<Kind, Option<Stakes>>,
    /// Buffers for the bets that are up, and for those that are missing.
    up: Vec<(Bet, Chips)>,
    missing: Vec<(usize, Bet, Chips)>,
    pub(super) tally: Tally,
}

impl<'a> Player<'a> {
    pub(super) fn new(strategy: &'a Strategy, rules: &Rules, plan: &'a Plan) -> Self {
        let fresh = Hand::new(rules.clone(), Hand::MAX_BANKROLL, Hand::BANK)
            .expect("the rules are valid, and the chips fit");
        let mut seed = [0; 32];
        seed[..8].copy_from_slice(&plan.seed.to_le_bytes());
        Self {
            strategy,
            plan,
            fresh,
            rng: Rng::new(seed),
            odds: SortedMap::new(),
            up: Vec::new(),
            missing: Vec::new(),
            tally: Tally::default(),
        }
    }

    /// Plays one session of at most `hands` hands, unless `trace` breaks.
    pub(super) fn play(
        &mut self,
        session: u64,
        hands: u64,
        mut trace: Option<&mut dyn FnMut(Roll) -> ControlFlow<()>>,
    ) -> Result<ControlFlow<()>, BadLine> {
        let mut dice = self.rng.fork(&format!("session {session}"));
        let mut hand = self.fresh.clone();
        // Without state, rolls that change nothing need no betting, which is much faster.
        let mut bettor = (!self.strategy.is_stateless()).then(|| Bettor::new(self.strategy));
        let (mut before, mut least) = (0, u128::from(Hand::MAX_BANKROLL.0));
        let mut has_changed = true;
        for _ in 0..hands {
            let mut rolls = 0;
            loop {
                if has_changed {
                    match &mut bettor {
                        Some(bettor) => self.follow(bettor, &mut hand)?,
                        None => self.bet_missing(&mut hand)?,
                    }
                    least = least.min(hand.bankroll(None));
                }
                let up = trace.is_some().then(|| bets(&hand).collect());
                let settlement = hand.roll(throw(&mut dice));
                rolls += 1;
                has_changed = self.record(&settlement, bettor.as_mut());
                if let (Some(trace), Some(up)) = (&mut trace, up) {
                    let Settlement { point_before: point, dice, .. } = settlement;
                    if trace(Roll { session: session + 1, point, up, dice, net: net(&hand) })
                        .is_break()
                    {
                        return Ok(ControlFlow::Break(()));
                    }
                }
                if settlement.seven_out {
                    break;
                }
            }
            let now = net(&hand);
            self.tally.rolls += rolls;
            *self.tally.nets.entry(now - before).or_default() += 1;
            *self.tally.lengths.entry(rolls).or_default() += 1;
            before = now;
            if bettor.as_ref().is_some_and(|bettor| bettor.stop().is_some()) {
                break;
            }
        }
        if hands == self.plan.session {
            let spent = u128::from(Hand::MAX_BANKROLL.0) - least;
            let stop = bettor.as_ref().and_then(Bettor::stop);
            // Nothing is bet after a stop, so ruin can only precede it.
            let is_ruined = spent > u128::from(self.plan.bankroll.0);
            self.tally.sessions += 1;
            self.tally.ruined += u64::from(is_ruined);
            self.tally.stops.stop_loss += u64::from(stop == Some(Stop::Loss));
            self.tally.stops.win_goal += u64::from(stop == Some(Stop::Win));
            self.tally.stops.win_goal_before_ruin +=
                u64::from(stop == Some(Stop::Win) && !is_ruined);
        }
        if let Some(bettor) = bettor {
            self.tally.notes.add(bettor.notes);
        }
        Ok(ControlFlow::Continue(()))
    }

    /// Records a roll. Returns whether the strategy may have to change a bet.
    fn record(&mut self, settlement: &Settlement, bettor: Option<&mut Bettor<'_>>) -> bool {
        let Settlement { resolved, moved, point_before: point, .. } = settlement;
        // With state, bets come down undecided, so they are counted when they are decided. Without,
        // they are counted when they are made, and a winner that stays up is made again.
        for bet in resolved.iter().filter(|bet| bet.stays || bettor.is_some()) {
            *self.tally.made.entry((origin(bet.bet), bet.stake, *point)).or_default() += 1;
        }
        if let Some(bettor) = bettor {
            let rules = self.fresh.table().rules();
            let decided = resolved.iter().map(|it| (it.bet, it.result, it.net(rules, *point)));
            bettor.rolled(Call::of(settlement), decided);
            return true;
        }
        // A 7 opens some bets.
        !resolved.is_empty()
            || !moved.is_empty()
            || *point != settlement.point_after
            || settlement.dice.total() == 7
    }

    /// Places every missing bet that is open.
    fn bet_missing(&mut self, hand: &mut Hand) -> Result<(), BadLine> {
        loop {
            self.up.clear();
            self.up.extend(bets(hand));
            self.missing.clear();
            let point = hand.table().point();
            let odds = |bet| stakes(&mut self.odds, hand, &self.up, bet);
            let notes = &mut self.tally.notes;
            self.strategy.list_missing(point, &self.up, odds, notes, &mut self.missing);
            let mut is_done = true;
            for (at, &(part, bet, amount)) in self.missing.iter().enumerate() {
                // As at a real table, the first line makes the bet, and it is then up.
                if self.missing[..at].iter().any(|(_, earlier, _)| *earlier == bet) {
                    continue;
                }
                match hand.bet(bet, amount) {
                    Ok(()) => {
                        *self.tally.made.entry((bet, amount, point)).or_default() += 1;
                        notes.mark_used(part);
                        // Only put bets can take odds immediately.
                        is_done &= !matches!(bet, Bet::Put(_));
                    }
                    Err(RefusalReason::Table(refusal)) if is_early(&refusal) => {}
                    Err(why) => return Err(refused(self.strategy, part, bet, amount, why)),
                }
            }
            if is_done {
                return Ok(());
            }
        }
    }

    /// Executes the orders of a strategy with state.
    fn follow(&mut self, bettor: &mut Bettor<'_>, hand: &mut Hand) -> Result<(), BadLine> {
        let point = hand.table().point();
        loop {
            self.up.clear();
            self.up.extend(bets(hand));
            let stakes = |bet| stakes(&mut self.odds, hand, &self.up, bet);
            let Some((part, order)) = bettor.next(point, &self.up, stakes) else { return Ok(()) };
            let (bet, amount, result) = match order {
                Order::Bet { bet, amount } => (bet, amount, hand.bet(bet, amount)),
                Order::TakeDown { bet, amount } => (bet, amount, hand.take_down(bet, Some(amount))),
            };
            let is_down = matches!(order, Order::TakeDown { .. });
            match (result, part) {
                (Ok(()), _) => {
                    bettor.accepted(part, order);
                    let has_number = matches!(bet, Bet::DontComeOn(_))
                        || bet == Bet::DontPass && point.is_some();
                    self.tally.is_edge_unknown |= is_down && has_number;
                }
                (Err(RefusalReason::Table(TableError::ContractBet { .. })), _) | (Err(_), None) => {
                }
                (Err(RefusalReason::Table(refusal)), _) if is_early(&refusal) => {}
                (Err(why), Some(part)) => {
                    // Name the stake that the line asks for, not the difference.
                    let standing = self.up.iter().find(|(up, _)| *up == bet).map_or(0, |it| it.1.0);
                    let stake = if is_down { standing - amount.0 } else { standing + amount.0 };
                    return Err(refused(self.strategy, part, bet, Chips(stake), why));
                }
            }
        }
    }
}

fn bets(hand: &Hand) -> impl Iterator<Item = (Bet, Chips)> {
    hand.table().bets().map(|(_, bet, stake)| (bet, stake))
}

/// Returns the player's net result, counting the stakes that are up as the player's.
fn net(hand: &Hand) -> i64 {
    let stakes: u128 = bets(hand).map(|(_, stake)| u128::from(stake.0)).sum();
    let worth = u64::try_from(hand.bankroll(None) + stakes).expect("the bank held no more");
    worth.wrapping_sub(Hand::MAX_BANKROLL.0).cast_signed()
}

/// Returns the amounts that the table would add to `bet`, from `cache` if it is an odds bet.
fn stakes(
    cache: &mut SortedMap<Kind, Option<Stakes>>,
    hand: &Hand,
    up: &[(Bet, Chips)],
    bet: Bet,
) -> Option<Stakes> {
    let ask = || {
        let (unit, amounts) = hand.amounts(bet, Hand::MAX_BANKROLL).ok()?;
        Some(Stakes { unit, minimum: *amounts.start(), maximum: *amounts.end() })
    };
    let Some(flat) = bet.flat() else { return ask() };
    let (_, stake) = up.iter().find(|(up, _)| *up == flat)?;
    let point = hand.table().point();
    *cache.entry((bet, *stake, point)).or_insert_with(ask)
}

fn refused(
    strategy: &Strategy,
    part: usize,
    bet: Bet,
    stake: Chips,
    why: RefusalReason,
) -> BadLine {
    let error = format!("{bet} {stake}: {why}");
    BadLine { line: strategy.parts[part].line, field: String::new(), error }
}

/// Returns whether the bet was refused only because it is not open yet.
const fn is_early(refusal: &TableError) -> bool {
    matches!(
        refusal,
        TableError::PuckOn { .. }
            | TableError::PuckOff
            | TableError::HandUnderway
            | TableError::NoSevenBefore
            | TableError::NoFlatBet { .. }
    )
}

fn throw(rng: &mut Rng) -> Dice {
    let outcome = rng.below(36) as u8;
    Dice::new(outcome / 6 + 1, outcome % 6 + 1).expect("both are faces")
}
