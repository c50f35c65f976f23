//! A chain without consensus: the test decides the blocks, and holds every key.

use alloc::vec::Vec;

use bytes::Bytes;

use super::{CHIPS, GenesisBuilder, address, keypair, keypairs};
use crate::beacon::{CoinId, CoinProof, SealingSecret};
use crate::block::{BlockHash, Commitments, Header, Height, Parent, ValidatorIndex, View};
use crate::chain::{
    Chain, Finalized, Genesis, Nonce, Operation, Rejection, Slot, State, Transaction,
    VerifiedTransaction,
};
use crate::consensus::{Finalization, Notarization, Statement, Vote};
use crate::craps::Chips;
use crate::identity::{Context, Epoch, Keypair};
use crate::wire::{Hash, List};

/// A [`Chain`] with the keys of its validators and players.
#[derive(Debug)]
#[non_exhaustive]
pub struct TestChain {
    /// The genesis.
    pub genesis: Genesis,
    /// The validators of the genesis, in order.
    pub validators: Vec<Keypair>,
    /// The senders of transactions.
    pub players: Vec<Keypair>,
    /// The chain under test.
    pub chain: Chain,
    /// The parent of the next block.
    pub tip: Tip,
}

impl TestChain {
    /// A chain with a dealt dice key, on which each player holds [`CHIPS`].
    pub fn new(validators: usize, players: usize) -> Self {
        let validators: Vec<_> = (0..validators).map(Self::validator).collect();
        let players = keypairs(players);
        let genesis = GenesisBuilder::new(&validators).fund(&players, CHIPS);
        Self::of(genesis.time(1_000_000).dealt(7).build(), validators, players)
    }

    /// A chain with any genesis.
    pub fn of(genesis: Genesis, validators: Vec<Keypair>, players: Vec<Keypair>) -> Self {
        let chain = Chain::new(&genesis);
        let (hash, slot) = chain.finalized();
        Self { genesis, validators, players, chain, tip: Tip { hash, slot } }
    }

    /// The key pair of a validator of [`new`](Self::new).
    pub fn validator(index: usize) -> Keypair {
        keypair(99 + index)
    }

    /// The finalized state.
    pub const fn state(&self) -> &State {
        self.chain.state()
    }

    /// Replaces the state at the tip.
    pub fn adopt(&mut self, state: State) {
        self.chain.adopt(self.tip.hash, self.tip.slot, state);
    }

    /// A player's finalized balance.
    pub fn balance(&self, player: usize) -> u64 {
        self.state().account(&self.players[player].peer()).unwrap().balance.0
    }

    /// Signs a transaction that expires at height `nonce + 1000`.
    pub fn sign(&self, player: usize, nonce: u64, operation: Operation) -> VerifiedTransaction {
        self.sign_as(&self.players[player], nonce, nonce + 1000, operation)
    }

    /// Signs a transaction with any key and expiry height.
    pub fn sign_as(
        &self,
        key: &Keypair,
        nonce: u64,
        expires: u64,
        operation: Operation,
    ) -> VerifiedTransaction {
        let sender = address(key);
        Transaction { sender, nonce: Nonce(nonce), expires: Height(expires), operation }
            .sign(key, self.chain.network())
    }

    /// Signs a transfer between two players.
    pub fn transfer(&self, from: usize, nonce: u64, to: usize, amount: u64) -> VerifiedTransaction {
        let to = address(&self.players[to]);
        self.sign(from, nonce, Operation::Transfer { to, amount: Chips(amount) })
    }

    /// Executes a transaction on the tip without keeping the result.
    pub fn trial(&self, transaction: &VerifiedTransaction) -> Result<(), Rejection> {
        self.chain.trial(&self.tip.hash, self.tip.slot.time, transaction)
    }

    /// Whether a block on the tip would have content at the tip's time.
    pub fn has_content(&mut self) -> bool {
        self.chain.has_content(&self.tip.hash, self.tip.slot.time)
    }

    /// Finalizes a block with everything that is pending, `millis` after the tip.
    pub fn advance(&mut self, millis: u64) -> Finalized {
        let (header, body) = self.propose(self.tip, self.tip.next(millis));
        self.commit(&header, &body)
    }

    /// Builds the block that a leader would propose on `parent`, with all coins of a dealt key.
    pub fn propose(&mut self, parent: Tip, slot: Slot) -> (Header, Bytes) {
        let views = self.chain.unrecorded(&parent.hash).into_iter();
        let views = views.filter(|_| self.genesis.is_insecure());
        let coins = views.map(|view| self.coin(view)).collect();
        let (body, commitments) = self.chain.build(&parent.hash, slot, coins, false).unwrap();
        (Header { body: Header::body_hash(&body), ..self.header(parent, slot, commitments) }, body)
    }

    /// Checks and finalizes a block, and asserts its state root and that chips are conserved.
    pub fn commit(&mut self, header: &Header, body: &Bytes) -> Finalized {
        assert_eq!(self.chain.check(header, body), Ok(()));
        self.tip = Tip::of(header);
        let finalized = self.chain.finalize(&self.tip.hash);
        assert_eq!(self.state().root(), header.commitments.state);
        assert!(self.state().conserved());
        finalized
    }

    /// A header in the current epoch, without the hashes that only consensus checks.
    pub fn header(&self, parent: Tip, slot: Slot, commitments: Commitments) -> Header {
        Header {
            network: self.chain.network(),
            epoch: self.state().meta().epoch,
            view: slot.view,
            height: slot.height,
            parent: Parent { view: parent.slot.view, hash: parent.hash },
            time: slot.time,
            body: Hash::default(),
            commitments,
            justification: Hash::default(),
        }
    }

    /// The coin of `view` under the dealt key.
    pub fn coin(&self, view: View) -> CoinProof {
        self.coin_by(view, 0..self.genesis.dice_threshold())
    }

    /// Like [`coin`](Self::coin), from the shares of these validators.
    pub fn coin_by(&self, view: View, members: impl IntoIterator<Item = u16>) -> CoinProof {
        let dealt = self.genesis.dealt().unwrap();
        let network = self.chain.network();
        let key_version = dealt.key.version;
        let input = CoinId { network, epoch: Epoch(0), key_version, view }.input();
        let shares = members.into_iter().map(ValidatorIndex).map(|index| {
            let secret = SealingSecret::of(&self.validators[usize::from(index.0)]);
            (index, dealt.open_share(index, &secret).unwrap().coin_share(&input))
        });
        CoinProof { view, shares: List::new(shares.collect()).unwrap() }
    }
}

/// A block to build on.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Tip {
    /// The block's hash.
    pub hash: BlockHash,
    /// The block's view, height and time.
    pub slot: Slot,
}

impl Tip {
    /// The block with this header.
    pub fn of(header: &Header) -> Self {
        let Header { view, height, time, .. } = *header;
        Self { hash: header.hash(), slot: Slot { view, height, time } }
    }

    /// The slot of a child, `millis` later.
    pub fn next(self, millis: u64) -> Slot {
        let Slot { view, height, time } = self.slot;
        Slot { view: view.next(), height: height.next(), time: time.plus_millis(millis) }
    }
}

/// A notarization by `signers`, who are the first validators of the context's epoch.
pub fn notarization(header: &Header, context: &Context, signers: &[Keypair]) -> Notarization {
    let block = header.hash();
    let statement = Statement::Notarize { view: header.view, block, time: header.time };
    Notarization::forge(header.view, block, &votes(statement, context, signers)).unwrap()
}

/// A finalization by `signers`, who are the first validators of the context's epoch.
pub fn finalization(header: &Header, context: &Context, signers: &[Keypair]) -> Finalization {
    let block = header.hash();
    let statement = Statement::Finalize { view: header.view, block };
    Finalization::forge(header.view, block, &votes(statement, context, signers)).unwrap()
}

fn votes(statement: Statement, context: &Context, signers: &[Keypair]) -> Vec<Vote> {
    let voters = (0..).map(ValidatorIndex).zip(signers);
    voters.map(|(voter, key)| statement.sign(voter, key, context).into_inner()).collect()
}
