//! The transfers that make up the load, and the state of each.
//!
//! An account retries a transaction that was refused as busy before it uses a new nonce. It does
//! not wait for responses, because the load would then no longer be an open loop.

use std::collections::HashMap;
use std::time::Duration;

use bitcraps_protocol::chain::{Nonce, Operation, TransactionId};
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::identity::NetworkId;
use bitcraps_protocol::time::Time;
use bitcraps_protocol::wire::limits;
use serde::Serialize;

use crate::counts::Counts;
use crate::link::Response;
use crate::wallet::{SENDERS, Submission, Wallet};

pub(crate) struct Transfers {
    network: NetworkId,
    accounts: Vec<Account>,
    /// The account and position of every signed transfer.
    by_id: HashMap<TransactionId, (usize, usize)>,
    in_flight: usize,
    totals: TransferTotals,
}

/// The outcomes of a phase's transfers, including its drain period.
#[derive(Default, Serialize)]
pub(crate) struct TransferTotals {
    /// Submissions that were refused without being accepted, by reason.
    pub(crate) refused: Counts,
    /// Accepted, and later refused, by reason.
    pub(crate) dropped: Counts,
    /// Accepted, but neither final nor refused.
    pub(crate) unanswered: u64,
    /// Those of the unanswered that cannot become final, because a later nonce is.
    pub(crate) lost: u64,
    /// Submitted, but never accepted, refused or final.
    pub(crate) no_response: u64,
    /// Signed during the phase, because too few were presigned.
    pub(crate) signed_late: u64,
}

/// Which transfers an account may submit.
#[derive(Clone, Copy)]
pub(crate) struct Policy {
    /// The time between a busy refusal and the retry.
    pub(crate) retry_delay: Duration,
    /// Whether to submit only the retries that a later nonce in flight is waiting for.
    pub(crate) only_fill_gaps: bool,
}

struct Account {
    wallet: Wallet,
    /// The transfer at position `n` has the nonce `n + 1`.
    transfers: Vec<Transfer>,
    submitted: usize,
    /// The highest nonce that is known to be final, from a response or a block.
    finalized: usize,
    /// The highest nonce seen in a block. All blocks before that one have been seen too.
    in_block: usize,
}

struct Transfer {
    submission: Submission,
    state: State,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Unsent,
    Sent,
    Accepted,
    Busy { since: Time },
    Rejected,
    Final,
}

impl Transfers {
    /// Presigns at least `count` transfers, spread evenly over the accounts.
    pub(crate) fn presign(network: NetworkId, count: usize) -> Self {
        let mut transfers = Self {
            network,
            accounts: (0..SENDERS).map(|index| Account::new(Wallet::sender(index))).collect(),
            by_id: HashMap::new(),
            in_flight: 0,
            totals: TransferTotals::default(),
        };
        for index in 0..count.next_multiple_of(SENDERS) {
            transfers.sign_next(index % SENDERS);
        }
        transfers
    }

    /// The number of transfers that were submitted and are neither final nor refused.
    pub(crate) const fn in_flight(&self) -> usize {
        self.in_flight
    }

    /// Returns an account's next submission, if it has one, and marks it as sent.
    pub(crate) fn next(&mut self, now: Time, sender: usize, policy: Policy) -> Option<&Submission> {
        let position = self.accounts[sender].next_position(now, policy)?;
        if position == self.accounts[sender].transfers.len() {
            self.sign_next(sender);
            self.totals.signed_late += 1;
        }
        self.set_state(sender, position, State::Sent);
        let account = &mut self.accounts[sender];
        account.submitted = account.submitted.max(position + 1);
        Some(&account.transfers[position].submission)
    }

    pub(crate) fn on_response(&mut self, now: Time, id: &TransactionId, response: Response) {
        let Some(&(sender, position)) = self.by_id.get(id) else { return };
        let transfer = &self.accounts[sender].transfers[position];
        let state = match (transfer.state, response) {
            (State::Final, _) | (_, Response::Final(_)) => State::Final,
            (_, Response::Accepted) => State::Accepted,
            (before, Response::Refused(refusal)) => {
                let TransferTotals { refused, dropped, .. } = &mut self.totals;
                let counts = if before == State::Accepted { dropped } else { refused };
                counts.add(&refusal.reason);
                if refusal.is_busy { State::Busy { since: now } } else { State::Rejected }
            }
        };
        self.set_state(sender, position, state);
    }

    /// Records a transaction of a final block. Blocks must be passed in order.
    pub(crate) fn on_included(&mut self, id: &TransactionId) {
        let Some(&(sender, position)) = self.by_id.get(id) else { return };
        self.accounts[sender].in_block = position + 1;
        self.set_state(sender, position, State::Final);
    }

    /// Counts the transfers that are still in flight and returns the totals.
    pub(crate) fn finish(mut self) -> TransferTotals {
        for account in &self.accounts {
            for (position, transfer) in account.transfers.iter().enumerate() {
                match transfer.state {
                    State::Sent => self.totals.no_response += 1,
                    State::Accepted => {
                        self.totals.unanswered += 1;
                        self.totals.lost += u64::from(position < account.in_block);
                    }
                    State::Unsent | State::Busy { .. } | State::Rejected | State::Final => {}
                }
            }
        }
        self.totals
    }

    fn sign_next(&mut self, sender: usize) {
        let position = self.accounts[sender].transfers.len();
        // Never the sender itself: such a transfer does nothing.
        let payee = (sender + 1 + position % (SENDERS - 1)) % SENDERS;
        let to = self.accounts[payee].wallet.address();
        let operation = Operation::Transfer { to, amount: Chips(1) };
        let account = &mut self.accounts[sender];
        let submission = account.wallet.sign(self.network, Nonce(position as u64 + 1), operation);
        self.by_id.insert(submission.id, (sender, position));
        account.transfers.push(Transfer { submission, state: State::Unsent });
    }

    fn set_state(&mut self, sender: usize, position: usize, state: State) {
        let account = &mut self.accounts[sender];
        let before = std::mem::replace(&mut account.transfers[position].state, state);
        self.in_flight += usize::from(state.is_in_flight());
        self.in_flight -= usize::from(before.is_in_flight());
        if state == State::Final {
            account.finalized = account.finalized.max(position + 1);
        }
    }
}

impl Account {
    const fn new(wallet: Wallet) -> Self {
        Self { wallet, transfers: Vec::new(), submitted: 0, finalized: 0, in_block: 0 }
    }

    fn next_position(&self, now: Time, policy: Policy) -> Option<usize> {
        let open = &self.transfers[self.finalized..self.submitted];
        for (offset, transfer) in open.iter().enumerate() {
            let State::Busy { since } = transfer.state else { continue };
            let is_due = now.since(since) >= policy.retry_delay;
            let is_wanted = !policy.only_fill_gaps
                || open[offset..].iter().any(|later| later.state.is_in_flight());
            return (is_due && is_wanted).then_some(self.finalized + offset);
        }
        let has_nonce = (open.len() as u64) < limits::NONCE_GAP;
        (has_nonce && !policy.only_fill_gaps).then_some(self.submitted)
    }
}

impl State {
    const fn is_in_flight(self) -> bool {
        matches!(self, Self::Sent | Self::Accepted)
    }
}
