//! A builder for the genesis of a test network.

use alloc::string::String;
use alloc::vec::Vec;

use super::identities::{WORK_BITS, mine};
use crate::chain::{Genesis, ValidatorCard};
use crate::craps::Chips;
use crate::identity::Keypair;
use crate::rng::Rng;
use crate::time::BlockTime;
use crate::wire::Text;

/// The default genesis time, in Unix milliseconds.
pub const START_MS: u64 = 1_700_000_000_000;
/// The default balance of a funded account.
pub const CHIPS: u64 = 10_000;

/// Builds a [`Genesis`]. By default it has no accounts, and the validators generate the dice key.
#[derive(Clone, Debug)]
#[must_use]
pub struct GenesisBuilder {
    validators: Vec<Keypair>,
    accounts: Vec<(Keypair, Chips)>,
    name: String,
    time: BlockTime,
    work_bits: u8,
    dealer_seed: Option<u8>,
}

impl GenesisBuilder {
    /// Starts a genesis with these validators.
    pub fn new<'a>(validators: impl IntoIterator<Item = &'a Keypair>) -> Self {
        Self {
            validators: validators.into_iter().cloned().collect(),
            accounts: Vec::new(),
            name: "test".into(),
            time: BlockTime(START_MS),
            work_bits: WORK_BITS,
            dealer_seed: None,
        }
    }

    /// Gives each owner an account with this balance.
    pub fn fund<'a>(mut self, owners: impl IntoIterator<Item = &'a Keypair>, chips: u64) -> Self {
        self.accounts.extend(owners.into_iter().map(|owner| (owner.clone(), Chips(chips))));
        self
    }

    /// Sets the network's name.
    pub fn name(self, name: &str) -> Self {
        Self { name: name.into(), ..self }
    }

    /// Sets the genesis time.
    pub fn time(self, unix_ms: u64) -> Self {
        Self { time: BlockTime(unix_ms), ..self }
    }

    /// Sets the proof-of-work difficulty.
    pub fn work_bits(self, work_bits: u8) -> Self {
        Self { work_bits, ..self }
    }

    /// Deals the dice key from `seed`, so that the dice can be rolled at once.
    pub fn dealt(self, seed: u8) -> Self {
        Self { dealer_seed: Some(seed), ..self }
    }

    /// Returns the genesis.
    pub fn build(self) -> Genesis {
        let Self { validators, accounts, name, time, work_bits, dealer_seed } = self;
        let name = Text::new(name).unwrap();
        let card = |key| ValidatorCard::new(key, mine(key, work_bits).proof);
        let cards = validators.iter().map(card).collect();
        let accounts = accounts.iter().map(|(key, chips)| (mine(key, work_bits), *chips)).collect();
        match dealer_seed.map(|seed| Rng::new([seed; 32])) {
            Some(mut rng) => Genesis::insecure(name, cards, accounts, time, work_bits, &mut rng),
            None => Genesis::new(name, cards, accounts, time, work_bits),
        }
        .unwrap()
    }
}
