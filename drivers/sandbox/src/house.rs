//! The house: opens the table, invites the visitor, and pays buy-ins and re-buys. In a tournament,
//! `night.rs` decides for it once the table is open.

use alloc::string::{String, ToString as _};
use alloc::vec;
use alloc::vec::Vec;

use bitcraps_api::ticket::{GroupPass, GroupTicket, Invitation, Ticket};
use bitcraps_protocol::chain::game::{GameOperation, InvitationTerms};
use bitcraps_protocol::chain::{Operation, SignedTransaction, State, TableAction, TableId, rules};
use bitcraps_protocol::craps::{Chips, Rules};
use bitcraps_protocol::identity::{Address, Keypair, PeerId, ProofOfWork};
use bitcraps_protocol::night::fair_rules;
use bitcraps_protocol::node::Node;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::wire::{List, Text};

use crate::Phase;
use crate::bots::Bots;
use crate::wallet::{WORK_BITS, Wallet};

pub(crate) const TABLE: TableId = TableId(1);
const BUY_IN: Chips = Chips(1_000);
/// A bot with fewer chips gets a re-buy.
const REBUY_BELOW: Chips = Chips(100);
const BANK: Chips = Chips(1_000_000);
const FUNDS: Chips = Chips(1_000_000_000);
const INVITATION_MS: u64 = 365 * 24 * 60 * 60 * 1000;

pub(crate) struct House {
    wallet: Wallet,
    pass: GroupPass,
    phase: Phase,
}

impl House {
    pub(crate) fn new(rng: &Rng) -> Self {
        let mut rng = rng.fork("house");
        let wallet = Wallet::new(&mut rng);
        let mut pass = GroupPass { host: wallet.address().peer, secret: [0; 16] };
        rng.fill(&mut pass.secret);
        Self { wallet, pass, phase: Phase::KeyGeneration }
    }

    /// Returns the house's account in the genesis.
    pub(crate) const fn funds(&self) -> (Address, Chips) {
        (self.wallet.address(), FUNDS)
    }

    pub(crate) const fn phase(&self) -> Phase {
        self.phase
    }

    pub(crate) const fn peer(&self) -> PeerId {
        self.pass.host
    }

    pub(crate) const fn keypair(&self) -> &Keypair {
        self.wallet.keypair()
    }

    pub(crate) fn latest_transactions(&self) -> &[SignedTransaction] {
        self.wallet.latest_transactions()
    }

    pub(crate) fn is_busy(&self, node: &Node) -> bool {
        self.wallet.is_pending(node)
    }

    /// Returns whether the chain can roll dice, and notes the end of the key generation.
    pub(crate) fn can_open(&mut self, node: &Node) -> bool {
        let state = node.state();
        let has_dice = state.rules() >= rules::NEWEST && state.meta().dice_key.is_some();
        if has_dice && self.phase == Phase::KeyGeneration {
            self.phase = Phase::Opening;
        }
        has_dice
    }

    /// Runs the open table.
    pub(crate) fn act(&mut self, node: &Node, bots: &Bots) -> Vec<SignedTransaction> {
        if !self.can_open(node) {
            return Vec::new();
        }
        let mut operations = self.opening(node);
        operations.extend(self.grants(node.state(), bots));
        self.sign(node, operations)
    }

    /// Begins a night in the lobby of a new table with the fair limits.
    pub(crate) fn open_tournament(&mut self, node: &Node, bots: &Bots) -> Vec<SignedTransaction> {
        let state = node.state();
        let mut operations = Vec::new();
        // An attempt that expired halfway may have left a table.
        let left = state.tables().find(|(_, entry)| entry.owner == self.peer());
        let table = left.map_or(state.meta().next_table, |(table, _)| table);
        if left.is_none() {
            operations.extend(open_table(fair_rules(Rules::default(), BUY_IN.0)));
        }
        operations.push(Operation::Manage { table, action: TableAction::Pause { paused: true } });
        operations.push(GameOperation::StartNight { table, buy_in: BUY_IN }.into());
        operations.extend(self.admissions(node, bots));
        self.sign(node, operations)
    }

    /// Returns the invitation and the bots' first buy-ins, as far as they are missing.
    pub(crate) fn admissions(&self, node: &Node, bots: &Bots) -> Vec<Operation> {
        let newcomers = bots.addresses().filter(|bot| node.state().account(&bot.peer).is_none());
        let grants = newcomers.map(|player| GameOperation::Grant { player, amount: BUY_IN }.into());
        grants.chain(self.invitation(node)).collect()
    }

    pub(crate) fn sign(
        &mut self,
        node: &Node,
        operations: Vec<Operation>,
    ) -> Vec<SignedTransaction> {
        self.wallet.sign(node, operations)
    }

    /// Returns the visitor's ticket, once.
    pub(crate) fn take_ticket(&mut self, node: &Node) -> Option<String> {
        if self.phase != Phase::Opening {
            return None;
        }
        node.state().invitation(&self.pass.host)?;
        self.phase = Phase::Playing;
        let ticket = Ticket {
            network: node.header().network,
            name: node.genesis().name.clone(),
            hints: List::new(Vec::new()).expect("an empty list"),
            table: Some(TABLE),
            voucher: None,
            key: None,
            work_bits: WORK_BITS,
        };
        let invitation = Invitation { ticket, milestone: None };
        Some(GroupTicket { invitation, pass: self.pass.clone() }.to_string())
    }

    /// Returns the steps of the opening that are still missing.
    fn opening(&self, node: &Node) -> Vec<Operation> {
        let state = node.state();
        let host = &self.pass.host;
        let mut operations = vec![];
        if state.table(TABLE).is_none() {
            operations.extend(open_table(Rules::default()));
        }
        if state.game(host).is_none() {
            operations.push(GameOperation::StartNight { table: TABLE, buy_in: BUY_IN }.into());
        }
        operations.extend(self.invitation(node));
        operations
    }

    /// Returns the invitation with the visitor's one place, unless it exists.
    fn invitation(&self, node: &Node) -> Option<Operation> {
        if node.state().invitation(&self.pass.host).is_some() {
            return None;
        }
        let terms = InvitationTerms {
            key: self.pass.keypair().peer(),
            buy_in: BUY_IN,
            places: 1,
            expires: node.header().time.plus_millis(INVITATION_MS),
            needs_approval: false,
        };
        Some(GameOperation::Invite(terms).into())
    }

    fn grants(&self, state: &State, bots: &Bots) -> impl Iterator<Item = Operation> {
        let is_short = |bot: &Address| {
            state.account(&bot.peer).is_none_or(|account| account.balance < REBUY_BELOW)
        };
        let members = state.game(&self.pass.host).into_iter().flat_map(|game| &game.members);
        // Only a new account needs its proof of work.
        let requests = members
            .filter(|(_, member)| member.wants_rebuy)
            .map(|(peer, _)| Address { peer: *peer, proof: ProofOfWork(0) });
        let players = bots.addresses().filter(is_short).chain(requests);
        players.map(|player| GameOperation::Grant { player, amount: BUY_IN }.into())
    }
}

fn open_table(rules: Rules) -> [Operation; 2] {
    let name = |name| Text::new(name).expect("a short name");
    [
        Operation::SetName { name: name("Casino") },
        Operation::OpenTable { name: name("Sandbox"), rules, bank: BANK },
    ]
}
