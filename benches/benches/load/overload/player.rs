//! The other player: an ordinary account that bets during the load and times each bet.
//!
//! The player has one transaction in flight at a time. The table's timeout is longer than any
//! phase, so the dice are never thrown and every bet is for the first round.

use std::time::Duration;

use bitcraps_protocol::chain::{Nonce, Operation, TableId, TransactionId};
use bitcraps_protocol::craps::{Bet, Chips, Round, Rules};
use bitcraps_protocol::identity::NetworkId;
use bitcraps_protocol::time::Time;
use bitcraps_protocol::wire::Text;
use serde::Serialize;

use crate::counts::Counts;
use crate::link::Response;
use crate::wallet::{Submission, Wallet};

const BET_INTERVAL: Duration = Duration::from_millis(500);
const RETRY_DELAY: Duration = Duration::from_secs(1);
const TABLE: TableId = TableId(1);

pub(crate) struct Player {
    network: NetworkId,
    wallet: Wallet,
    nonce: Nonce,
    pending: Option<Pending>,
    next_bet_at: Time,
    latencies: Vec<Duration>,
    refused: Counts,
    failed: u64,
}

/// The player's results in one phase. Latency runs from the first submission to finality.
#[derive(Serialize)]
pub(crate) struct PlayerTotals {
    pub(crate) final_bets: usize,
    /// Bets that were rejected, or still pending after the drain period.
    pub(crate) failed_bets: u64,
    /// Both latencies include the wait so far of a bet that is still pending.
    pub(crate) median_ms: Option<u128>,
    pub(crate) max_ms: Option<u128>,
    pub(crate) refused: Counts,
}

struct Pending {
    submission: Submission,
    since: Time,
    send_at: Option<Time>,
    kind: Kind,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    OpenTable,
    Sit,
    Bet,
}

impl Player {
    /// A player who first has the house open a table, and then sits down at it.
    pub(crate) fn new(now: Time, network: NetworkId) -> Self {
        let mut player = Self {
            network,
            wallet: Wallet::player(),
            nonce: Nonce(1),
            pending: None,
            next_bet_at: now,
            latencies: Vec::new(),
            refused: Counts::default(),
            failed: 0,
        };
        player.begin(now, Kind::OpenTable);
        player
    }

    pub(crate) const fn is_idle(&self) -> bool {
        self.pending.is_none()
    }

    pub(crate) const fn is_seated(&self) -> bool {
        self.nonce.0 > 1
    }

    pub(crate) const fn refused(&self) -> &Counts {
        &self.refused
    }

    /// Starts a bet if the previous one has ended and the next is due.
    pub(crate) fn bet_if_due(&mut self, now: Time) {
        if self.is_idle() && now >= self.next_bet_at {
            self.next_bet_at = now + BET_INTERVAL;
            self.begin(now, Kind::Bet);
        }
    }

    pub(crate) fn poll(&mut self, now: Time) -> Option<&Submission> {
        let pending = self.pending.as_mut()?;
        pending.send_at.take_if(|at| *at <= now).map(|_| &pending.submission)
    }

    pub(crate) fn on_response(&mut self, now: Time, id: &TransactionId, response: Response) {
        let Some(pending) = self.pending.as_mut().filter(|it| it.submission.id == *id) else {
            return;
        };
        match response {
            Response::Accepted => {}
            Response::Final(_) => self.on_final(now, id),
            Response::Refused(refusal) => {
                self.refused.add(&refusal.reason);
                if refusal.is_busy {
                    pending.send_at = Some(now + RETRY_DELAY);
                } else {
                    self.pending = None;
                    self.failed += 1;
                }
            }
        }
    }

    /// Records that a transaction, which may be another account's, is final.
    pub(crate) fn on_final(&mut self, now: Time, id: &TransactionId) {
        let Some(pending) = self.pending.take_if(|it| it.submission.id == *id) else { return };
        match pending.kind {
            Kind::OpenTable => return self.begin(now, Kind::Sit),
            Kind::Sit => {}
            Kind::Bet => self.latencies.push(now.since(pending.since)),
        }
        self.nonce.0 += 1;
    }

    pub(crate) fn finish(mut self, now: Time) -> PlayerTotals {
        let final_bets = self.latencies.len();
        if let Some(pending) = self.pending {
            self.latencies.push(now.since(pending.since));
            self.failed += 1;
        }
        self.latencies.sort_unstable();
        PlayerTotals {
            final_bets,
            failed_bets: self.failed,
            median_ms: self.latencies.get(self.latencies.len() / 2).map(Duration::as_millis),
            max_ms: self.latencies.last().map(Duration::as_millis),
            refused: self.refused,
        }
    }

    fn begin(&mut self, now: Time, kind: Kind) {
        let sign = |operation| self.wallet.sign(self.network, self.nonce, operation);
        let submission = match kind {
            Kind::OpenTable => {
                let name = Text::new("load").expect("the name is short");
                let rules = Rules { shooter_ms: Rules::MAX_MILLIS, ..Rules::default() };
                let operation = Operation::OpenTable { name, rules, bank: Chips(1_000_000) };
                Wallet::house().sign(self.network, Nonce(1), operation)
            }
            Kind::Sit => sign(Operation::Sit { table: TABLE }),
            Kind::Bet => {
                let (round, bet, amount) = (Round(1), Bet::Pass, Chips(1));
                sign(Operation::Bet { table: TABLE, round, bet, amount })
            }
        };
        self.pending = Some(Pending { submission, since: now, send_at: Some(now), kind });
    }
}
