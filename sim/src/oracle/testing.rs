//! A chain without consensus that an oracle follows, for tests and fuzz targets.

use bitcraps_protocol::beacon::ShareSecret;
use bitcraps_protocol::beacon::generation::{Participant, Step};
use bitcraps_protocol::block::{Header, Height, Parent, ValidatorIndex};
use bitcraps_protocol::chain::game::{Claim, GameOperation, InvitationTerms};
use bitcraps_protocol::chain::{
    Chain, Genesis, Operation, Slot, TableId, Transaction, TransactionId,
};
use bitcraps_protocol::consensus::{Block, Decided, Justification, Notarization};
use bitcraps_protocol::craps::{Bet, Chips, Round, Rules};
use bitcraps_protocol::identity::{Context, Epoch, Keypair, ProofOfWork};
use bitcraps_protocol::testing::{GenesisBuilder, finalization, keypairs, notarization};
use bitcraps_protocol::time::BlockTime;
use bitcraps_protocol::wire::Text;

use super::{Finding, Oracle};
use crate::checks::differential::Actor;
use crate::workload::games::link;

const WORK_BITS: u8 = 1;

/// Six actors, of whom the last has no account, on a chain with a dealt dice key.
pub(crate) struct Network {
    pub(crate) genesis: Genesis,
    pub(crate) actors: Vec<Actor>,
    pub(crate) chain: Chain,
    pub(crate) oracle: Oracle,
}

impl Network {
    pub(crate) fn new(validators: usize) -> Self {
        let keys = keypairs(6);
        let actor = |key| Actor::new(key, ProofOfWork::mine(key.peer(), WORK_BITS));
        let actors = keys.iter().map(actor).collect();
        let genesis = GenesisBuilder::new(&keys[..validators]).fund(&keys[..5], 100_000);
        let genesis = genesis.name("").time(1_000).work_bits(WORK_BITS).dealt(0).build();
        Self { chain: Chain::new(&genesis), oracle: Oracle::new(&genesis, None), genesis, actors }
    }

    /// Adds a block in which actor 0 opens table 1, sits down and bets 10 on the pass line.
    pub(crate) fn open_table(&mut self) {
        let (table, rules) =
            (TableId(1), Rules { window_ms: 0, shooter_ms: 3_000, ..Rules::default() });
        self.submit(0, Operation::OpenTable { name: Text::default(), rules, bank: Chips(50_000) });
        self.submit(0, Operation::Sit { table });
        self.submit(
            0,
            Operation::Bet { table, round: Round(1), bet: Bet::Pass, amount: Chips(10) },
        );
        self.advance();
    }

    /// Starts a chain of one validator under these rules, with a game and an invitation at the table of
    /// [`open_table`](Self::open_table). Returns the validator's share of the dice key.
    pub(crate) fn start_night(&mut self, rules: u32) -> ShareSecret {
        self.upgrade(rules);
        let share = self.generate_dice_key();
        self.open_table();
        let (key, buy_in, expires) = (link(0).peer(), Chips(600), BlockTime(u64::MAX));
        let terms = InvitationTerms { key, buy_in, places: 3, expires, needs_approval: false };
        self.submit(0, GameOperation::StartNight { table: TableId(1), buy_in }.into());
        self.submit(0, GameOperation::Invite(terms).into());
        self.advance();
        share
    }

    /// Replaces that invitation by one with a single place and approval, which three actors claim.
    pub(crate) fn overbook(&mut self) {
        let (key, buy_in, expires) = (link(0).peer(), Chips(600), BlockTime(u64::MAX));
        let terms = InvitationTerms { key, buy_in, places: 1, expires, needs_approval: true };
        self.submit(0, GameOperation::Invite(terms).into());
        self.advance();
        for guest in 1..=3 {
            let [host, peer] = [0, guest].map(|actor| self.actors[actor].address.peer);
            let claim = Claim::sign(&link(0), self.chain.network(), host, peer);
            self.submit(guest, GameOperation::Claim(claim).into());
        }
        self.advance();
    }

    fn generate_dice_key(&mut self) -> ShareSecret {
        let keypair = &self.actors[0].keypair;
        let mut member = Participant::new(self.chain.network(), ValidatorIndex(0), keypair);
        let mut share = None;
        for _ in 0..16 {
            let state = self.chain.state().clone();
            if let Some(share) = share.take_if(|_| state.meta().dice_key.is_some()) {
                return share;
            }
            let run = state.generation().expect("a new epoch generates its key");
            match member.step(run, &|version, dealer| state.deal(version, dealer), |_| false) {
                Step::Say(record) => self.chain.submit_record(record).expect("it is valid"),
                Step::Share(_, secret) => share = Some(secret),
                Step::Opened | Step::Idle => {}
            }
            self.advance();
        }
        panic!("one validator does not generate a dice key")
    }

    fn advance(&mut self) {
        let block = self.build(self.oracle.model.epoch);
        self.finalize(&block);
    }

    /// Ends epoch 0 of a chain without blocks, and opens epoch 1 under these rules.
    pub(crate) fn upgrade(&mut self, rules: u32) {
        self.chain.want_start_with(rules);
        let block = self.build(Epoch(0));
        let context = Context { network: self.chain.network(), epoch: Epoch(0) };
        let finalization = Some(finalization(&block.header, &context, &self.quorum()));
        let notarization = self.notarize(&block.header);
        self.chain.end_epoch(Decided { block, notarization, finalization });
        let opening = self.build(Epoch(1));
        self.finalize(&opening);
    }

    pub(crate) fn transaction(&self, actor: usize, operation: Operation) -> Transaction {
        let sender = self.actors[actor].address;
        let nonce = self.chain.next_nonce(&sender.peer).unwrap_or_default();
        Transaction { sender, nonce, expires: Height(100), operation }
    }

    pub(crate) fn submit(&mut self, actor: usize, operation: Operation) -> TransactionId {
        let transaction = self.transaction(actor, operation);
        let signed = transaction.sign(&self.actors[actor].keypair, self.chain.network());
        let id = signed.id();
        self.chain.submit(signed).expect("it is admitted");
        id
    }

    /// The next block, as an honest leader builds it.
    pub(crate) fn build(&mut self, epoch: Epoch) -> Block {
        let (hash, before) = self.chain.finalized();
        let (view, height, time) =
            (before.view.next(), before.height.next(), before.time.plus_millis(1));
        let built = self.chain.build(&hash, Slot { view, height, time }, Vec::new(), false);
        let (body, commitments) = built.expect("the tip is known");
        let parent = self.oracle.header(before.height).map(|header| self.notarize(header));
        let justification = Justification { parent, skipped: None };
        let header = Header {
            network: self.chain.network(),
            epoch,
            view,
            height,
            parent: Parent { view: before.view, hash },
            time,
            body: Header::body_hash(&body),
            commitments,
            justification: justification.hash(),
        };
        Block { header, body, justification }
    }

    /// Makes a valid block final.
    pub(crate) fn finalize(&mut self, block: &Block) {
        self.chain.check(&block.header, &block.body).expect("the block is valid");
        self.chain.finalize(&block.hash());
        self.show(block).expect("the oracle accepts the block");
        let compared = self.oracle.state(0, block.header.height, self.chain.state(), false);
        assert_eq!(compared, Ok(true));
    }

    /// Reports a block as final to the oracle only.
    pub(crate) fn show(&mut self, block: &Block) -> Result<(), Finding> {
        self.oracle.candidate(block);
        self.oracle.finalized(&block.header);
        self.oracle.advance().map(|_| ()).map_err(|(_, finding)| finding)
    }

    fn notarize(&self, header: &Header) -> Notarization {
        let context = Context { network: self.chain.network(), epoch: header.epoch };
        notarization(header, &context, &self.quorum())
    }

    fn quorum(&self) -> Vec<Keypair> {
        keypairs(self.genesis.dice_threshold().into())
    }
}
