//! Compares a history with its chain.

use bitcraps_protocol::collections::{SortedMap, SortedSet};
use serde::Serialize;

use super::history::{Demand, History, Outcome, Read, Transfer, Write};

/// A broken guarantee.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
enum Violation {
    #[error("an acknowledged payment is not in the chain")]
    Lost,
    #[error("a payment is in the chain with another height, id or payee than acknowledged")]
    Misreported,
    #[error("a payment was made twice")]
    PaidTwice,
    #[error("a payment was made despite the effect `none`")]
    Denied,
    #[error("a read names no block of the chain")]
    UnknownBlock,
    #[error("a read differs from the block that it names")]
    WrongBalance,
    #[error("a read is older than its `min_height`")]
    BelowMinHeight,
    #[error("a fresh read is stale")]
    Stale,
}

/// How much a history has exercised. Reads count only if they succeeded.
#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct Tally {
    /// The distinct payments that were reported final.
    pub(super) acknowledged: u64,
    pub(super) effect_none: u64,
    pub(super) effect_unknown: u64,
    pub(super) retries: u64,
    pub(super) ordinary_reads: u64,
    pub(super) min_height_reads: u64,
    pub(super) fresh_reads: u64,
}

impl Tally {
    pub(super) fn of(history: &History) -> Self {
        let writes = |counts: fn(&&Write) -> bool| history.writes.iter().filter(counts);
        let answered = history.reads.iter().filter(|read| read.balance.is_some());
        let reads = |counts: fn(&&Read) -> bool| answered.clone().filter(counts).count() as u64;
        let acknowledged = writes(|it| it.height().is_some()).map(|it| it.payment.amount);
        Self {
            acknowledged: acknowledged.collect::<SortedSet<_>>().len() as u64,
            effect_none: writes(|it| it.outcome == Outcome::None).count() as u64,
            effect_unknown: writes(|it| it.outcome == Outcome::Unknown).count() as u64,
            retries: writes(|it| it.payment.retry > 0).count() as u64,
            ordinary_reads: reads(|it| it.demand == Demand::Ordinary),
            min_height_reads: reads(|it| matches!(it.demand, Demand::MinHeight(_))),
            fresh_reads: reads(|it| it.demand == Demand::Fresh),
        }
    }

    /// Names the responses that a check needs, and that the history lacks.
    pub(super) fn gaps(self) -> Vec<&'static str> {
        let needed = [
            (self.acknowledged, "acknowledged payment"),
            (self.effect_none, "error with the effect `none`"),
            (self.retries, "retry"),
            (self.ordinary_reads, "ordinary read"),
            (self.min_height_reads, "read with `min_height`"),
            (self.fresh_reads, "fresh read"),
        ];
        needed.into_iter().filter(|(count, _)| *count == 0).map(|(_, what)| what).collect()
    }
}

/// Describes each broken guarantee with an example, and each check that had nothing to check.
pub(super) fn problems(history: &History) -> Vec<String> {
    let broken = violations(history)
        .into_iter()
        .map(|(violation, cases)| format!("{violation}: {} (1 of {})", cases[0], cases.len()));
    let gaps = Tally::of(history).gaps().into_iter();
    broken.chain(gaps.map(|what| format!("the history has no {what}"))).collect()
}

fn violations(history: &History) -> SortedMap<Violation, Vec<String>> {
    let index = Index::of(history);
    let mut found = SortedMap::<_, Vec<_>>::new();
    let mut payments = SortedMap::<_, Vec<_>>::new();
    for write in &history.writes {
        payments.entry(write.payment.amount).or_default().push(write);
    }
    for (amount, attempts) in payments {
        if let Some(violation) = index.check_payment(amount, &attempts) {
            let case = format!("amount {amount} on {}", attempts[0].span.node);
            found.entry(violation).or_default().push(case);
        }
    }
    for read in &history.reads {
        let Some(balance) = read.balance else { continue };
        let checked = [index.check_block(read, balance), index.check_demand(read, balance)];
        for violation in checked.into_iter().flatten() {
            let case = format!("start_us {} on {}", read.span.start_us, read.span.node);
            found.entry(violation).or_default().push(case);
        }
    }
    found
}

struct Index<'a> {
    history: &'a History,
    /// The chain's transfers with their heights, by amount.
    paid: SortedMap<u64, Vec<(u64, &'a Transfer)>>,
    /// The total that each account has received, by height.
    received: SortedMap<&'a str, SortedMap<u64, u64>>,
    /// The highest block that any response has named, by time.
    reported: SortedMap<u64, u64>,
}

impl<'a> Index<'a> {
    fn of(history: &'a History) -> Self {
        let (paid, received, reported) = Default::default();
        let mut index = Self { history, paid, received, reported };
        for (height, block) in &history.blocks {
            for transfer in &block.transfers {
                index.paid.entry(transfer.amount).or_default().push((*height, transfer));
                let total = index.balance(&transfer.to, *height).saturating_add(transfer.amount);
                index.received.entry(&transfer.to).or_default().insert(*height, total);
            }
        }
        let writes = history.writes.iter().map(|write| (write.span.end_us, write.height()));
        let reads = history.reads.iter().map(|read| (read.span.end_us, read.height));
        let mut highest = 0;
        for (end_us, height) in writes.chain(reads).collect::<SortedSet<_>>() {
            highest = highest.max(height.unwrap_or(0));
            index.reported.insert(end_us, highest);
        }
        index
    }

    /// Returns the balance of an account that only receives.
    fn balance(&self, account: &str, height: u64) -> u64 {
        let last = self.received.get(account).and_then(|it| it.range(..=height).next_back());
        last.map_or(0, |(_, total)| *total)
    }

    fn reported_before(&self, time_us: u64) -> u64 {
        self.reported.range(..time_us).next_back().map_or(0, |(_, height)| *height)
    }

    fn check_payment(&self, amount: u64, attempts: &[&Write]) -> Option<Violation> {
        let mut acknowledged = attempts.iter().filter(|it| it.height().is_some());
        let (height, transfer) = match self.paid.get(&amount).map(Vec::as_slice) {
            None => return acknowledged.next().map(|_| Violation::Lost),
            Some([only]) => *only,
            Some(_) => return Some(Violation::PaidTwice),
        };
        let actual = (Some(height), Some(&transfer.id), &transfer.to);
        if acknowledged.any(|it| (it.height(), it.id.as_ref(), &it.payment.to) != actual) {
            return Some(Violation::Misreported);
        }
        // `none` covers one attempt. Another explains the payment if it began before the block.
        // With the id of the paid transaction, `none` also covers all earlier attempts.
        let denials =
            attempts.iter().filter(|it| it.outcome == Outcome::None && it.id.as_ref() == actual.1);
        let denied_us = denials.map(|it| it.span.start_us).max();
        let explains = |it: &&Write| {
            it.outcome != Outcome::None
                && Some(it.span.start_us) > denied_us
                && self.reported_before(it.span.start_us) < height
        };
        (!attempts.iter().any(explains)).then_some(Violation::Denied)
    }

    fn check_block(&self, read: &Read, balance: u64) -> Option<Violation> {
        let block = read.height.and_then(|height| self.history.blocks.get_key_value(&height));
        let Some((height, _)) = block.filter(|(_, it)| Some(&it.hash) == read.block.as_ref())
        else {
            return Some(Violation::UnknownBlock);
        };
        (balance != self.balance(&read.account, *height)).then_some(Violation::WrongBalance)
    }

    fn check_demand(&self, read: &Read, balance: u64) -> Option<Violation> {
        let (lowest, violation) = match read.demand {
            Demand::Ordinary => return None,
            Demand::MinHeight(height) => (height, Violation::BelowMinHeight),
            Demand::Fresh => (self.reported_before(read.span.start_us), Violation::Stale),
        };
        let is_old = read.height.is_some_and(|height| height < lowest)
            || balance < self.balance(&read.account, lowest);
        is_old.then_some(violation)
    }
}

#[cfg(test)]
mod tests {
    use super::super::history::{Block, Payment, Span};
    use super::Violation::*;
    use super::*;

    fn span(start_us: u64) -> Span {
        Span { node: "light".into(), start_us, end_us: start_us + 5 }
    }

    fn write(start_us: u64, amount: u64, retry: u32, outcome: Outcome) -> Write {
        let payment = Payment { to: "ann".into(), amount, key: Some(amount.to_string()), retry };
        Write { span: span(start_us), payment, outcome, id: Some(amount.to_string()), error: None }
    }

    fn read(start_us: u64, demand: Demand, height: u64, balance: u64) -> Read {
        let (block, height, balance) = (Some(height.to_string()), Some(height), Some(balance));
        let (span, account) = (span(start_us), "ann".into());
        Read { span, account, demand, balance, height, block, error: None }
    }

    fn append(history: &mut History, amounts: &[u64]) {
        let transfer = |it: &u64| Transfer { id: it.to_string(), to: "ann".into(), amount: *it };
        let (height, transfers) = (history.blocks.len(), amounts.iter().map(transfer).collect());
        history.blocks.insert(height as u64, Block { hash: height.to_string(), transfers });
    }

    /// Block 1 pays 10 chips after a retry. 20 are refused, and the outcome of 40 stays unknown.
    fn correct() -> History {
        let writes = vec![
            write(0, 10, 0, Outcome::Unknown),
            write(10, 10, 1, Outcome::Final { height: 1 }),
            write(20, 20, 0, Outcome::None),
            write(20, 40, 0, Outcome::Unknown),
            write(30, 40, 1, Outcome::None),
        ];
        let reads = vec![
            read(12, Demand::Fresh, 0, 0),
            read(20, Demand::Ordinary, 0, 0),
            read(20, Demand::MinHeight(1), 1, 10),
        ];
        let mut history = History { writes, reads, ..History::default() };
        append(&mut history, &[]);
        append(&mut history, &[10]);
        history
    }

    fn after(change: impl FnOnce(&mut History)) -> Vec<Violation> {
        let mut history = correct();
        change(&mut history);
        violations(&history).into_keys().collect()
    }

    #[test]
    fn unknown_payments_may_take_effect_or_not() {
        assert_eq!(problems(&correct()), [""; 0]);
        let pay = |it: &mut History| {
            it.writes[4].id = None;
            append(it, &[40]);
        };
        assert_eq!(after(pay), []);
    }

    #[test]
    fn acknowledgements_must_match_the_chain() {
        assert_eq!(after(|it| it.writes[4].outcome = Outcome::Final { height: 1 }), [Lost]);
        assert_eq!(after(|it| it.writes[1].outcome = Outcome::Final { height: 2 }), [Misreported]);
        assert_eq!(after(|it| it.writes[1].id = Some("other".into())), [Misreported]);
        assert_eq!(after(|it| it.writes[1].payment.to = "ben".into()), [Misreported]);
    }

    #[test]
    fn a_key_must_pay_once() {
        let mut history = correct();
        append(&mut history, &[10]);
        assert_eq!(problems(&history), ["a payment was made twice: amount 10 on light (1 of 1)"]);
    }

    #[test]
    fn none_must_have_no_effect_even_if_a_later_retry_admits_it() {
        assert_eq!(after(|it| append(it, &[20])), [Denied]);
        let denial = Write { id: Some("10".into()), ..write(50, 10, 2, Outcome::None) };
        assert_eq!(after(|it| it.writes.push(denial)), [Denied]);
        let retry_at = |start_us| {
            after(|it| {
                append(it, &[20]);
                it.reads.push(read(40, Demand::Ordinary, 2, 30));
                it.writes.push(write(start_us, 20, 1, Outcome::Final { height: 2 }));
            })
        };
        assert_eq!([retry_at(30), retry_at(50)], [vec![], vec![Denied]]);
    }

    #[test]
    fn reads_must_equal_the_block_that_they_name() {
        assert_eq!(after(|it| it.reads[1].balance = Some(10)), [WrongBalance]);
        assert_eq!(after(|it| it.reads[1].block = Some("fork".into())), [UnknownBlock]);
        assert_eq!(after(|it| it.reads[1] = read(20, Demand::Ordinary, 2, 10)), [UnknownBlock]);
        assert_eq!(after(|it| it.reads[1].height = None), [UnknownBlock]);
    }

    #[test]
    fn reads_must_meet_their_demand() {
        assert_eq!(after(|it| it.reads[2].demand = Demand::MinHeight(2)), [BelowMinHeight]);
        assert_eq!(after(|it| it.reads[1].demand = Demand::Fresh), [Stale]);
        assert_eq!(after(|it| it.reads.push(read(1, Demand::Ordinary, 1, 10))), [Stale]);
        let unnamed = Read { height: None, ..read(20, Demand::Fresh, 0, 0) };
        assert_eq!(after(|it| it.reads.push(unnamed)), [UnknownBlock, Stale]);
    }

    #[test]
    fn a_history_must_exercise_every_check() {
        assert_eq!(problems(&History::default()).len(), 6);
        let mut history = correct();
        history.reads[0].balance = None;
        assert_eq!(problems(&history), ["the history has no fresh read"]);
    }
}
