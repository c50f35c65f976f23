//! The genesis of a network: its validators, its first accounts and the source of its dice key. Its
//! hash is the network's id.

use alloc::boxed::Box;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::TableId;
use super::card::{CardError, ValidatorCard};
use super::inheritance::Inheritance;
use super::overlay::{Overlay, Writes};
use super::state::{Meta, State, StateEntry, StateKey};
use crate::beacon::generation::{self, Generation, Member};
use crate::beacon::{Dealt, DiceKey, DiceKeyError, DiceRelease, deal, threshold};
use crate::block::{Commitments, Height, ValidatorIndex};
use crate::collections::SortedSet;
use crate::craps::Chips;
use crate::identity::{Address, Epoch, NetworkId, PeerId};
use crate::ledger::{self, Account};
use crate::rng::Rng;
use crate::time::BlockTime;
use crate::wire::{DecodeError, Hash, List, Text, decode, encode, limits};

/// The initial configuration of a network.
///
/// # Examples
///
/// A network with one validator, who holds all the chips:
///
/// ```
/// use bitcraps_protocol::chain::{Genesis, ValidatorCard};
/// use bitcraps_protocol::craps::Chips;
/// use bitcraps_protocol::identity::{Keypair, ProofOfWork};
/// use bitcraps_protocol::time::BlockTime;
/// use bitcraps_protocol::wire::Text;
///
/// let keypair = Keypair::from_seed([1; 32]); // Use a secret, random seed.
/// let bits = 8;
/// let card = ValidatorCard::new(&keypair, ProofOfWork::mine(keypair.peer(), bits));
/// let chips = vec![(card.address, Chips(1_000))];
/// let time = BlockTime(1_800_000_000_000);
/// let genesis = Genesis::new(Text::new("kitchen")?, vec![card], chips, time, bits)?;
///
/// // Other nodes receive its bytes, and check them against the network's id.
/// let received = Genesis::decode(&genesis.encode())?;
/// received.check()?;
/// assert_eq!(received.network(), genesis.network());
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Genesis {
    /// The network's display name.
    pub name: Text<{ limits::NAME_BYTES }>,
    /// When it was created, which is also the block time before the first block.
    pub time: BlockTime,
    /// Leading zero bits that an identity's proof of work must have.
    pub proof_of_work_bits: u8,
    /// The validators of epoch 0, in index order.
    pub validators: List<ValidatorCard, { limits::VALIDATORS }>,
    /// The initial accounts and balances, apart from inherited ones; see [`Genesis::accounts`].
    pub allocations: List<(Address, Chips), { limits::GENESIS_ALLOCATIONS }>,
    /// The source of epoch 0's dice key.
    pub dice: DiceSetup,
    /// When validators release their shares of a coin.
    pub dice_release: DiceRelease,
}

/// The source of epoch 0's dice key and, for a successor, of its accounts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DiceSetup {
    /// The creator of the genesis dealt the key, and could predict every roll. Only for development
    /// and play money; clients show a warning.
    InsecureDealer(Dealt),
    /// The validators run a distributed key generation (DKG) in the first blocks, so that nobody
    /// knows the key. No dice can be rolled until it completes.
    OnChain,
    /// Like [`OnChain`](Self::OnChain), for a network that continues a halted one. Only releases
    /// with rules 3 can decode it. It is a variant because the fields of a genesis cannot change.
    Successor(Box<Inheritance>),
}

/// The reason why a genesis is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum GenesisError {
    /// It has no validators.
    #[error("a network needs at least one validator")]
    NoValidators,
    /// More validators than [`limits::VALIDATORS`], or accounts than
    /// [`limits::GENESIS_ALLOCATIONS`], or bytes than [`limits::GENESIS_BYTES`].
    #[error(
        "a network starts with at most {} validators, {} accounts and {} bytes",
        limits::VALIDATORS,
        limits::GENESIS_ALLOCATIONS,
        limits::GENESIS_BYTES
    )]
    TooLarge,
    /// Two validators are the same identity.
    #[error("validator {0} is the same identity as an earlier one")]
    SameValidator(ValidatorIndex),
    /// A validator's card is invalid.
    #[error("the card of validator {0}: {1}")]
    Card(ValidatorIndex, CardError),
    /// Two allocations are for the same identity.
    #[error("two allocations are for the account {}", .0.short())]
    SameAccount(PeerId),
    /// An account's address has too little proof of work.
    #[error("the address of the account {} has too little proof of work", .0.short())]
    TooLittleWork(PeerId),
    /// The total supply overflows 64 bits.
    #[error("the total supply overflows 64 bits")]
    TooManyChips,
    /// There are more than [`generation::MEMBERS`] validators, too many for a DKG.
    #[error(
        "more than {} validators cannot generate a dice key together: use fewer, or an insecure \
         dealer",
        generation::MEMBERS
    )]
    TooManyForKeyGeneration,
    /// The dice key does not match the number of validators or their threshold.
    #[error("the dice key does not match the validators")]
    DiceKeySize,
    /// The dice key is invalid.
    #[error(transparent)]
    DiceKey(DiceKeyError),
}

impl Genesis {
    /// Creates a genesis whose validators generate the dice key by DKG in the first blocks.
    pub fn new(
        name: Text<{ limits::NAME_BYTES }>,
        cards: Vec<ValidatorCard>,
        allocations: Vec<(Address, Chips)>,
        time: BlockTime,
        proof_of_work_bits: u8,
    ) -> Result<Self, GenesisError> {
        let genesis = Self {
            name,
            time,
            proof_of_work_bits,
            validators: List::new(cards).map_err(|_| GenesisError::TooLarge)?,
            allocations: List::new(allocations).map_err(|_| GenesisError::TooLarge)?,
            dice: DiceSetup::OnChain,
            dice_release: DiceRelease::default(),
        };
        genesis.check()?;
        Ok(genesis)
    }

    /// Creates a genesis with a dice key dealt by this call; the caller could predict every roll.
    pub fn insecure(
        name: Text<{ limits::NAME_BYTES }>,
        cards: Vec<ValidatorCard>,
        allocations: Vec<(Address, Chips)>,
        time: BlockTime,
        proof_of_work_bits: u8,
        rng: &mut Rng,
    ) -> Result<Self, GenesisError> {
        if cards.is_empty() {
            return Err(GenesisError::NoValidators);
        }
        let validators = List::new(cards).map_err(|_| GenesisError::TooLarge)?;
        let allocations = List::new(allocations).map_err(|_| GenesisError::TooLarge)?;
        let members: Vec<_> =
            validators.iter().map(|card| (card.address.peer, card.sealing)).collect();
        let id = Hash::of("bitcraps 2026 genesis deal", &(&name, time));
        let dealt = deal(&members, threshold(validators.len()), rng, &id);
        let genesis = Self {
            name,
            time,
            proof_of_work_bits,
            validators,
            allocations,
            dice: DiceSetup::InsecureDealer(dealt),
            dice_release: DiceRelease::default(),
        };
        genesis.check()?;
        Ok(genesis)
    }

    /// Deals a new dice key with the given threshold, which [`check`](Self::check) rejects unless
    /// it is n − f.
    #[cfg(feature = "simulation")]
    #[must_use]
    pub fn with_dice_threshold(mut self, threshold: u16, rng: &mut Rng) -> Self {
        let members: Vec<_> =
            self.validators.iter().map(|card| (card.address.peer, card.sealing)).collect();
        let id = Hash::of("bitcraps 2026 genesis deal", &(&self.name, self.time));
        self.dice = DiceSetup::InsecureDealer(deal(&members, threshold, rng, &id));
        self
    }

    /// Fully validates an untrusted genesis. A valid one may still be
    /// [insecure](Self::is_insecure), or that of another [network](Self::network).
    pub fn check(&self) -> Result<(), GenesisError> {
        self.check_validators()?;
        self.check_allocations()?;
        self.check_dice()?;
        if self.encode().len() > limits::GENESIS_BYTES {
            return Err(GenesisError::TooLarge);
        }
        Ok(())
    }

    /// Whether the dice key came from a dealer, who could predict every roll.
    pub const fn is_insecure(&self) -> bool {
        match self.dice {
            DiceSetup::InsecureDealer(_) => true,
            DiceSetup::OnChain | DiceSetup::Successor(_) => false,
        }
    }

    /// The network's id.
    pub fn network(&self) -> NetworkId {
        Hash::of("bitcraps 2026 genesis", self)
    }

    /// Encodes the genesis.
    pub fn encode(&self) -> Vec<u8> {
        encode(self)
    }

    /// Decodes a genesis of at most [`limits::GENESIS_BYTES`] bytes. It still has to be checked.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        decode(bytes, limits::GENESIS_BYTES)
    }

    /// The dealt dice key with its shares, if there was a dealer.
    pub const fn dealt(&self) -> Option<&Dealt> {
        match &self.dice {
            DiceSetup::InsecureDealer(dealt) => Some(dealt),
            DiceSetup::OnChain | DiceSetup::Successor(_) => None,
        }
    }

    /// The accounts taken over from a predecessor, if this is a successor network.
    pub fn inheritance(&self) -> Option<&Inheritance> {
        match &self.dice {
            DiceSetup::Successor(inheritance) => Some(inheritance),
            DiceSetup::InsecureDealer(_) | DiceSetup::OnChain => None,
        }
    }

    /// All initial balances, allocated or inherited. They fix the total supply of chips.
    pub fn accounts(&self) -> impl Iterator<Item = (PeerId, Chips)> + '_ {
        let allocated = self.allocations.iter().map(|(address, chips)| (address.peer, *chips));
        let heirs = self.inheritance().into_iter().flat_map(|inheritance| &inheritance.heirs);
        allocated.chain(heirs.map(|heir| (heir.peer, heir.balance)))
    }

    /// K = n − f, the number of shares needed for a coin.
    pub fn dice_threshold(&self) -> u16 {
        threshold(self.validators.len())
    }

    /// Hash of the validators of epoch 0, to which headers commit.
    pub fn validators_hash(&self) -> Hash {
        let peers: Vec<PeerId> = self.validators.iter().map(|card| card.address.peer).collect();
        Commitments::hash_of_validators(&peers)
    }

    /// The root of the state before the first block.
    pub fn state_root(&self) -> Hash {
        self.state().root()
    }

    /// The state before the first block.
    pub(super) fn state(&self) -> State {
        let supply =
            ledger::total(self.accounts().map(|(_, amount)| amount)).expect("a checked genesis");
        let key = self.dealt().map(|dealt| &dealt.key);
        let meta = Meta {
            supply,
            epoch: Epoch(0),
            validators: self.validators_hash(),
            dice_key: key.map(|key| key.version),
            dice_key_hash: key.map(DiceKey::hash).unwrap_or_default(),
            next_table: TableId(1),
            open_tables: 0,
            pending: List::new(Vec::new()).expect("an empty list fits"),
        };
        let mut state = State::empty();
        let mut writes = Writes::new(Overlay { base: &state, deltas: Vec::new() });
        writes.set(StateKey::Meta, StateEntry::Meta(meta));
        match key {
            Some(key) => {
                let state_key = StateKey::DiceKey(Epoch(0), key.version);
                writes.set(state_key, StateEntry::DiceKey(key.clone()));
            }
            None => writes
                .set(StateKey::Generation, StateEntry::Generation(Box::new(self.generation()))),
        }
        for (peer, amount) in self.accounts() {
            writes.set_account(peer, Account::holding(amount));
        }
        for heir in self.inheritance().iter().flat_map(|inheritance| &inheritance.heirs) {
            if let Some(name) = &heir.name {
                writes.set(StateKey::Name(heir.peer), StateEntry::Name(name.clone()));
            }
        }
        let (delta, _) = writes.finish();
        state.apply(delta);
        state
    }

    /// The first run of the key generation, with the sealing keys of the validators' cards.
    fn generation(&self) -> Generation {
        let member =
            |card: &ValidatorCard| Member { peer: card.address.peer, sealing: card.sealing };
        let members = List::new(self.validators.iter().map(member).collect());
        let members = members.expect("a checked genesis is within the member limit");
        Generation::open(Epoch(0), members, Height(0))
    }

    fn check_dice(&self) -> Result<(), GenesisError> {
        let size = self.validators.len();
        match &self.dice {
            DiceSetup::InsecureDealer(dealt) => {
                let right_size = dealt.key.members.len() == size && dealt.sealed.len() == size;
                if !right_size || dealt.key.threshold != threshold(size) {
                    return Err(GenesisError::DiceKeySize);
                }
                dealt.key.table().map_err(GenesisError::DiceKey)?;
            }
            DiceSetup::OnChain | DiceSetup::Successor(_) if size > generation::MEMBERS => {
                return Err(GenesisError::TooManyForKeyGeneration);
            }
            DiceSetup::OnChain | DiceSetup::Successor(_) => {}
        }
        Ok(())
    }

    fn check_validators(&self) -> Result<(), GenesisError> {
        if self.validators.is_empty() {
            return Err(GenesisError::NoValidators);
        }
        let mut seen = SortedSet::new();
        for (index, card) in (0..).map(ValidatorIndex).zip(self.validators.iter()) {
            if !seen.insert(card.address.peer) {
                return Err(GenesisError::SameValidator(index));
            }
            card.check(self.proof_of_work_bits).map_err(|bad| GenesisError::Card(index, bad))?;
        }
        Ok(())
    }

    fn check_allocations(&self) -> Result<(), GenesisError> {
        let mut seen = SortedSet::new();
        for (address, _) in self.allocations.iter() {
            if !seen.insert(address.peer) {
                return Err(GenesisError::SameAccount(address.peer));
            }
            if !address.is_worth(self.proof_of_work_bits) {
                return Err(GenesisError::TooLittleWork(address.peer));
            }
        }
        let mut heirs = self.inheritance().into_iter().flat_map(|inheritance| &inheritance.heirs);
        if let Some(heir) = heirs.find(|heir| !seen.insert(heir.peer)) {
            return Err(GenesisError::SameAccount(heir.peer));
        }
        ledger::total(self.accounts().map(|(_, amount)| amount))
            .map(|_| ())
            .ok_or(GenesisError::TooManyChips)
    }
}
