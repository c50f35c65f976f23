//! A chain with many accounts, and blocks with transfers between them.

use bitcraps_protocol::block::{BlockHash, Header, Height, Parent};
use bitcraps_protocol::chain::{
    Chain, Genesis, Nonce, Operation, Slot, Transaction, ValidatorCard, VerifiedTransaction, rules,
};
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::identity::Keypair;
use bitcraps_protocol::testing::TestChain;
use bitcraps_protocol::time::BlockTime;
use bitcraps_protocol::wire::{Hash, Text, encode};
use bytes::Bytes;

use super::{address, keypair};

/// Maximum number of pending transfers of an account.
const PER_ACCOUNT: usize = 64;

/// Accounts with chips, and the genesis that funds them.
pub struct Bank {
    /// A genesis with four validators.
    pub genesis: Genesis,
    accounts: Vec<Keypair>,
}

impl Bank {
    /// Creates a number of accounts, at most 1,024.
    pub fn new(accounts: u16) -> Self {
        let accounts: Vec<Keypair> = (0..accounts).map(|number| keypair(1_000 + number)).collect();
        let genesis = Genesis::new(
            Text::new("benchmark").expect("a short name"),
            (0..4).map(keypair).map(|it| ValidatorCard::new(&it, address(&it).proof)).collect(),
            accounts.iter().map(|it| (address(it), Chips(1_000_000))).collect(),
            BlockTime(1_000_000),
            0,
        );
        Self { genesis: genesis.expect("a good genesis"), accounts }
    }

    /// Returns a chain that has the newest rules and a dice key, and no transfer yet.
    pub fn chain(&self) -> Chain {
        let validators = (0..4).map(keypair).collect();
        let mut start = TestChain::of(self.genesis.clone(), validators, Vec::new());
        start.upgrade(rules::NEWEST);
        start.chain
    }

    /// Returns `count` transfers of one chip, each from one account to the next. At most 64 per
    /// account.
    pub fn transfers(&self, count: usize) -> Vec<VerifiedTransaction> {
        assert!(count <= self.accounts.len() * PER_ACCOUNT, "more than may wait");
        let network = self.genesis.network();
        let transfer = |number: usize| {
            let accounts = self.accounts.len();
            let (from, to) = (number % accounts, (number + 1) % accounts);
            let sender = &self.accounts[from];
            let transaction = Transaction {
                sender: address(sender),
                nonce: Nonce((number / accounts) as u64 + 1),
                expires: Height(1_000),
                operation: Operation::Transfer {
                    to: address(&self.accounts[to]),
                    amount: Chips(1),
                },
            };
            transaction.sign(sender, network)
        };
        (0..count).map(transfer).collect()
    }

    /// Builds blocks of all pending transactions of `chain`, and executes and finalizes them there.
    pub fn blocks(chain: &mut Chain) -> Vec<(Header, Bytes)> {
        let mut blocks = Vec::new();
        while chain.mempool_len() > 0 {
            let block = Self::next(chain);
            execute(chain, &block);
            blocks.push(block);
        }
        blocks
    }

    /// Builds the next block of pending transactions of `chain`, with its state root.
    pub fn next(chain: &mut Chain) -> (Header, Bytes) {
        let (parent, at): (BlockHash, Slot) = chain.finalized();
        let time = at.time.plus_millis(1_000);
        let slot = Slot { view: at.view.next(), height: at.height.next(), time };
        let (body, commitments) =
            chain.build(&parent, slot, Vec::new(), false).expect("its parent is final");
        let header = Header {
            network: chain.network(),
            epoch: chain.state().meta().epoch,
            view: slot.view,
            height: slot.height,
            parent: Parent { view: at.view, hash: parent },
            time,
            body: Hash::default(),
            commitments,
            justification: Hash::default(),
        };
        (header, body)
    }
}

/// Adds transactions to the pending ones.
pub fn submit(chain: &mut Chain, transfers: &[VerifiedTransaction]) {
    for transfer in transfers {
        chain.submit(transfer.clone()).expect("there is room");
    }
}

/// Executes and finalizes a block of another node.
pub fn execute(chain: &mut Chain, (header, body): &(Header, Bytes)) {
    chain.check(header, body).expect("it is valid");
    chain.finalize(&header.hash());
}

/// Returns the encodings of all accounts, one after the other.
pub fn whole(chain: &Chain) -> Vec<u8> {
    chain.state().accounts().flat_map(|account| encode(&account)).collect()
}
