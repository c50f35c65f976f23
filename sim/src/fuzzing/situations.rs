//! Scripts that bring a network into the situations of later rules, which random steps hardly ever
//! reach: a game night, a new epoch, and a stranded or frozen roll. They panic if they do not get
//! there.

use bitcraps_protocol::beacon::generation::{Participant, Record, SignedRecord, Statement, Step};
use bitcraps_protocol::block::ValidatorIndex;
use bitcraps_protocol::chain::game::{Claim, GameOperation, InvitationTerms};
use bitcraps_protocol::chain::{Change, Operation, State, rules};
use bitcraps_protocol::craps::{Bet, Chips, Round};
use bitcraps_protocol::event::Command;
use bitcraps_protocol::mesh::Attempt;
use bitcraps_protocol::simulation::{Outgoing, Packet, To};
use bitcraps_protocol::time::BlockTime;
use bitcraps_protocol::wire::List;

use super::driver::{DEALER, SIGNATURES};
use super::hostile::open_table;
use super::node::{Net, TABLE, VICTIM};
use crate::adversary;
use crate::oracle::FREEZE_VIEWS;
use crate::workload::games::link;
use crate::workload::owners::empty_change;

/// The validator that gets an invalid share from the faulty dealer.
const CHEATED: usize = 2;
/// Maximum number of rounds for one stage of a script.
const MAX_ROUNDS: usize = 20_000;
/// Maximum number of rounds to wait for a proposal, which the faults of an input may prevent.
const PROPOSAL_ROUNDS: usize = 64;

impl Net {
    /// Returns the final state of the node under test.
    pub(super) fn state(&self) -> &State {
        self.victim().node().state()
    }

    /// Returns the round of the first table.
    pub(super) fn round(&self) -> Round {
        self.state().table(TABLE).map_or(Round(1), |entry| entry.table.round())
    }

    /// Runs without faults until the final state of the node under test satisfies `is_done`.
    fn wait_for(&mut self, what: &str, is_done: impl Fn(&State) -> bool) {
        self.wait_with(what, |net| is_done(net.state()));
    }

    fn wait_with(&mut self, what: &str, mut is_done: impl FnMut(&mut Self) -> bool) {
        for _ in 0..MAX_ROUNDS {
            if is_done(self) {
                return;
            }
            self.advance();
        }
        panic!("timed out waiting for {what}: {}", self.victim().node().waiting_for());
    }

    /// Submits an operation, and waits until it is final at its sender and the node under test.
    fn execute(&mut self, sender: usize, operation: Operation) {
        let peer = self.peer(sender);
        let nonce = move |state: &State| state.account(&peer).unwrap_or_default().nonce;
        let height = self.victim().node().status().height;
        self.wait_with("the sender", |net| net.node(sender).status().height >= height);
        let before = nonce(self.state());
        let outcome = self.ask(sender, Command::Operate(operation.clone()));
        assert!(outcome.is_ok(), "{operation:?}: {outcome:?}");
        self.wait_for("an operation", |state| nonce(state) > before);
    }

    /// Waits until the network has its configured rules and a dice key.
    pub(super) fn await_dice_key(&mut self) {
        let version = self.founded.rules;
        self.wait_for("a dice key", |it| it.rules() == version && it.meta().dice_key.is_some());
    }

    /// Opens a table at which the node under test has a pass line bet.
    pub(super) fn open_table_with_bet(&mut self) {
        self.execute(VICTIM, open_table(Chips(5_000)));
        self.execute(VICTIM, Operation::Sit { table: TABLE });
        let round = self.round();
        let bet = Operation::Bet { table: TABLE, round, bet: Bet::Pass, amount: Chips(10) };
        self.execute(VICTIM, bet);
    }

    /// Under rules 3 and later, starts a game night whose invitation the last node claims.
    pub(super) fn start_night(&mut self) {
        if self.state().rules() < rules::HOSTED {
            return;
        }
        let buy_in = Chips(600);
        let key = link(0);
        let terms = InvitationTerms {
            key: key.peer(),
            buy_in,
            places: 3,
            expires: BlockTime(u64::MAX),
            needs_approval: false,
        };
        self.execute(VICTIM, GameOperation::StartNight { table: TABLE, buy_in }.into());
        self.execute(VICTIM, GameOperation::Invite(terms).into());
        // In a private network, it lacks the key.
        if self.founded.key.is_none() {
            let guest = self.founded.identities.len() - 1;
            let network = self.founded.genesis.network();
            let claim = Claim::sign(&key, network, self.peer(VICTIM), self.peer(guest));
            self.execute(guest, GameOperation::Claim(claim).into());
        }
    }

    /// Rolls at the first table, and waits for the settlement.
    pub(super) fn roll(&mut self) {
        let round = self.round();
        self.execute(VICTIM, Operation::Roll { table: TABLE, round });
        self.wait_with("a settlement", |net| net.round() > round);
    }

    /// Lets all validators request the newest rules.
    pub(super) fn request_upgrade(&mut self) {
        for index in 0..self.founded.genesis.validators.len() {
            _ = self.ask(index, Command::Upgrade);
        }
    }

    /// Proposes a change at the node under test. All nodes approve it once they know the proposal.
    pub(super) fn approve(&mut self, change: Change) {
        let approval = Operation::Approve { proposer: self.peer(VICTIM), change: change.hash() };
        let proposal = Operation::Propose { change: change.clone().into() };
        if self.ask(VICTIM, Command::Operate(proposal)).is_err() {
            return;
        }
        for _ in 0..PROPOSAL_ROUNDS {
            let knows =
                |index| self.node(index).state().proposals().any(|(_, it)| it.change == change);
            if (0..self.founded.genesis.validators.len()).all(knows) {
                break;
            }
            self.advance();
        }
        for index in 1..self.founded.identities.len() {
            _ = self.ask(index, Command::Operate(approval.clone()));
        }
    }

    /// Begins the next epoch: by an upgrade, or under the newest rules by an empty change.
    pub(super) fn change_epoch(&mut self) {
        let epoch = self.state().meta().epoch;
        if self.state().rules() < rules::NEWEST {
            self.request_upgrade();
        } else {
            self.approve(empty_change());
        }
        self.wait_for("an epoch", |it| it.meta().epoch > epoch && it.meta().dice_key.is_some());
    }

    /// In a new network with a faulty dealer, rolls under a key that a late complaint then retires.
    pub(super) fn strand_roll(&mut self) {
        self.unplug(CHEATED);
        self.deal_invalid_share();
        self.open_table_with_bet();
        // The dealer has no share to send, so the coin is one share short.
        self.execute(VICTIM, Operation::Roll { table: TABLE, round: self.round() });
        self.connect(CHEATED);
        self.wait_for("a stranded roll", |state| state.stranded_rolls().count() == 1);
    }

    /// Waits until the stranded roll is frozen.
    pub(super) fn freeze_roll(&mut self) {
        let rolled = self.state().meta().pending[0].view;
        let is_frozen = |net: &mut Self| net.node(VICTIM).status().view.0 > rolled.0 + FREEZE_VIEWS;
        self.wait_with("a frozen roll", is_frozen);
    }

    /// Frees the stranded roll with a new epoch, and waits for its settlement.
    pub(super) fn redraw_roll(&mut self) {
        self.change_epoch();
        self.wait_for("a redraw", |state| state.meta().pending.is_empty());
    }

    /// Takes part in the first key generation in the name of the dealer, whose node does not.
    fn deal_invalid_share(&mut self) {
        let network = self.founded.genesis.network();
        let keypair = SIGNATURES.equip(&self.founded.identities[DEALER].0);
        let mut dealer = Participant::new(network, ValidatorIndex(DEALER as u16), &keypair);
        let mut sent = Vec::new();
        self.wait_for("the first epoch", |state| state.reconfiguration().is_some());
        self.wait_with("the faulty dice key", |net| {
            let state = net.state();
            let generation = state.generation().expect("the first epoch generates its key");
            let deals = |version, author| state.deal(version, author);
            let step = dealer.step(generation, &deals, |kind| sent.contains(&kind));
            if let Step::Say(signed) = step {
                let record = adversary::read(&signed).expect("it is well-formed");
                sent.push(record.statement.kind());
                net.publish(DEALER, with_invalid_share(record).sign(&keypair, network));
            }
            net.state().meta().dice_key.is_some()
        });
    }

    fn publish(&mut self, author: usize, record: SignedRecord) {
        let to = To::Everybody { attempt: Attempt(0) };
        self.release(author, Outgoing::new(to, &Packet::KeyGeneration(record)));
    }
}

/// Replaces the share of [`CHEATED`] with another member's, if the record is a deal.
pub(super) fn with_invalid_share(mut record: Record) -> Record {
    if let Statement::Deal(deal) = &mut record.statement {
        let mut sealed = deal.sealed.to_vec();
        sealed[CHEATED] = sealed[0];
        deal.sealed = List::new(sealed).expect("the length is unchanged");
    }
    record
}
